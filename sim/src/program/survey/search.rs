//! Chooses the experiments of a survey, each from the results of the earlier ones.

use super::experiment::{Bench, Experiment, Probe, SHORTEST_INTERVAL_US};
use super::ladder::{self, HOUR_US, MINUTE_US, SECOND_US};
use super::observations::{MessageRecord, Observations, ReplayResult};
use super::{DEFAULT_BUDGET, Full, Limit, Survey};
use crate::program::attacks::guarantee::round_durations_us;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// With this many ages in a run, a second run reaches the precision of the ladder.
const AGES_PER_RUN: u64 = 16;

/// A program is full if it refuses this many new packets in a row. Fewer may be the false positives of a filter.
const REFUSALS_IF_FULL: usize = 8;

/// The shortest interval between requests that leave work to a worker.
const WORKER_INTERVAL_US: u64 = 20_000;

/// How wrong a timestamp may be.
#[derive(Clone, Copy)]
struct Freshness {
    lag_us: u64,
    lead_us: u64,
}

pub(super) struct Search<'a> {
    pub bench: Bench,
    pub stop: &'a Arc<AtomicBool>,
    pub survey: Survey,
    /// How the program answers a packet that it accepts.
    pub usual_answer: Option<&'static str>,
}

impl Search<'_> {
    pub fn run(&mut self) {
        let Some(restart_age_us) = self.find_pace_and_restart() else { return };
        let distance_age_us = self.find_distance();
        if self.survey.packets.accepted == Some(0) {
            self.survey.restarts = Limit::default();
            return;
        }
        self.find_age();
        // A limit in time or in packets also explains an acceptance in another experiment.
        let Survey { time, packets, restarts, lead_us, has_real_clock, .. } = &mut self.survey;
        let may_have_expired =
            |age_us| *lead_us == 0 && time.accepted.is_some() && time.refused < Some(age_us);
        if may_have_expired(distance_age_us) {
            packets.accepted = None;
        }
        if may_have_expired(restart_age_us) || matches!(packets.accepted, Some(1 | 2)) {
            restarts.accepted = None;
        }
        if *has_real_clock && time.accepted.is_none() {
            *time = Limit::default();
        }
    }

    fn observe(&mut self, experiment: &Experiment, budget: u64) -> Observations {
        // A program that hangs would cost a timeout in every experiment.
        if self.survey.error.is_some() {
            return Observations::default();
        }
        let mut seen = Observations::of(&self.bench, experiment, budget, self.stop);
        self.survey.has_real_clock |= seen.has_real_clock;
        self.survey.error = seen.error.take().map(|error| (error, self.bench.plan(experiment)));
        seen
    }

    /// Runs an experiment of a few packets. Its budget only guards against a program that is never idle.
    fn observe_small(&mut self, experiment: &Experiment) -> Observations {
        self.observe(experiment, self.survey.budget.max(DEFAULT_BUDGET))
    }

    /// Narrows `limit` with the probes up to the first that was accepted.
    fn narrow(&self, limit: &mut Limit, experiment: &Experiment, seen: &Observations) {
        let mut shown_at_us = None;
        for probe in &experiment.probes {
            match seen.replay_of(probe.original) {
                ReplayResult::Unknown => {}
                ReplayResult::Refused => {
                    limit.refused = Some(probe.rung);
                    if limit.accepted.is_none() {
                        shown_at_us = Some(probe.at_us);
                    }
                }
                ReplayResult::Accepted => {
                    limit.accepted = Some(probe.rung);
                    shown_at_us = Some(probe.at_us);
                    break;
                }
            }
        }
        if let Some(at_us) = shown_at_us {
            limit.plan = Some(self.bench.plan(&experiment.until(at_us)));
        }
    }

    /// Times a few packets, and replays one after a restart. Returns its age, unless the program refuses them.
    fn find_pace_and_restart(&mut self) -> Option<u64> {
        const ORIGINALS: u32 = 3;
        let short_wait_us = if self.bench.has_late_effects { 2 * SECOND_US } else { SECOND_US / 10 };
        // The second attempt is for a program that is slow, or has a quarantine after its start.
        for (start_us, interval_us) in [(SECOND_US, short_wait_us), (20 * MINUTE_US, 30 * SECOND_US)] {
            self.bench.start_us = start_us;
            self.bench.interval_us = interval_us;
            let mut experiment = self.bench.burst(ORIGINALS);
            experiment.restart_us = Some(experiment.sent_us(ORIGINALS));
            // The first packet has answered any challenge, and the crash cannot precede its write.
            let probe = Probe { rung: 1, original: 0, at_us: experiment.sent_us(ORIGINALS + 1) };
            experiment.probes.push(probe);
            let mut seen = self.observe_small(&experiment);
            let &[first, second, third] = seen.originals() else { continue };
            let originals = [first, second, third];
            if originals.iter().any(|original| original.effects == 0) {
                continue;
            }
            self.usual_answer = third.answer;
            if first.challenges > 0 {
                self.bench.first_challenges = first.challenges;
                self.bench.later_challenges = third.challenges;
                seen = self.observe_small(&experiment);
            }
            // If the restart has lost effects, the count cannot show a second one.
            if seen.originals().iter().all(MessageRecord::has_effect) {
                let mut restarts = Limit::default();
                self.narrow(&mut restarts, &experiment, &seen);
                self.survey.restarts = restarts;
            }
            let slowest_us = originals.iter().filter_map(|original| original.latency_us).max()?;
            let shortest_us =
                if self.bench.has_late_effects { WORKER_INTERVAL_US } else { SHORTEST_INTERVAL_US };
            self.bench.interval_us = (2 * slowest_us).next_multiple_of(SHORTEST_INTERVAL_US).max(shortest_us);
            return Some(probe.at_us - experiment.sent_us(probe.original));
        }
        None
    }

    /// Finds how many newer packets make the program forget or fill up. Returns the greatest age of a packet.
    fn find_distance(&mut self) -> u64 {
        let budget = self.survey.budget;
        let most_packets = budget.min(ladder::WEEK_US / self.bench.interval_us);
        let experiment = self.bench.at_distances(&ladder::distances(most_packets));
        // The replays and their originals come on top.
        let allowed_work = budget + 2 * experiment.probes.len() as u64;
        let seen = self.observe(&experiment, allowed_work);
        let mut packets = Limit::default();
        self.narrow(&mut packets, &experiment, &seen);
        self.survey.is_budget_spent = seen.work > allowed_work && packets.accepted.is_none();
        self.survey.packets = self.correct_distance(packets, experiment.probes.clone());
        let is_refused = |new: &MessageRecord| new.answer.is_some() && new.answer != self.usual_answer;
        let originals = seen.originals();
        if let Some(first) = originals.windows(REFUSALS_IF_FULL).position(|row| row.iter().all(is_refused)) {
            self.survey.full = Some(Full {
                packets: first as u64,
                reason: originals[first].answer.expect("a refusal has a reason"),
                plan: self.bench.plan(&experiment.until(experiment.sent_us(first as u32))),
            });
        }
        seen.end_us.saturating_sub(experiment.start_us)
    }

    /// The originals of the other probes take room too, which matters in a small cache. This repeats the experiment
    /// with only the probes near the limit, until the limit stays.
    fn correct_distance(&mut self, mut limit: Limit, mut probes: Vec<Probe>) -> Limit {
        while let Some(&Probe { rung, original, .. }) =
            probes.iter().find(|probe| Some(probe.rung) == limit.accepted)
            && u64::from(original) > rung / 10
        {
            let mut distances = ladder::distances(2 * (rung + u64::from(original)));
            distances.retain(|distance| *distance >= rung);
            let experiment = self.bench.at_distances(&distances);
            let seen = self.observe_small(&experiment);
            let mut corrected = Limit { refused: limit.refused, ..Limit::default() };
            self.narrow(&mut corrected, &experiment, &seen);
            if corrected.accepted.is_none() {
                break;
            }
            limit = corrected;
            probes = experiment.probes;
        }
        limit
    }

    /// Sends new packets from a clock that steps from far behind to far ahead. Returns `None` unless the program
    /// refuses old timestamps.
    fn find_freshness(&mut self) -> Option<Freshness> {
        let errors_us: Vec<u64> = round_durations_us(u64::MAX).collect();
        // A timestamp may be cut to seconds, and ages in flight.
        let just_within_ms = |error_us: &u64| ((error_us - (error_us / 8).min(2 * SECOND_US)) / 1_000) as i64;
        let lags_ms = errors_us.iter().rev().map(|error_us| -just_within_ms(error_us));
        let mut experiment = self.bench.burst(2 * errors_us.len() as u32);
        // A program may also refuse what was stamped before its start.
        experiment.start_us += HOUR_US;
        for (original, lead_ms) in (0..).zip(lags_ms.chain(errors_us.iter().map(just_within_ms))) {
            experiment.leads_ms.push((experiment.sent_us(original) - 1, lead_ms));
        }
        let seen = self.observe_small(&experiment);
        let (lagging, leading) = seen.originals().split_at_checked(errors_us.len())?;
        let is_accepted = |new: &MessageRecord| new.has_effect() && new.answer == self.usual_answer;
        let refused = lagging.iter().position(is_accepted).filter(|refused| *refused > 0)?;
        let lag_us = errors_us[errors_us.len() - 1 - refused];
        // Some programs accept any lead, but no real clock is days ahead.
        let lead_us = leading.iter().rposition(is_accepted).map_or(0, |index| errors_us[index].min(lag_us));
        Some(Freshness { lag_us, lead_us: just_within_ms(&lead_us).unsigned_abs() * 1_000 })
    }

    /// Finds the least age at which a replay is accepted.
    fn find_age(&mut self) {
        let freshness = self.find_freshness();
        self.survey.fresh_for_us = freshness.map(|freshness| freshness.lag_us);
        self.survey.time = self.search_ages(0, u64::MAX);
        if let Some(Freshness { lag_us, lead_us: lead_us @ 1.. }) = freshness
            && self.survey.time.accepted.is_none()
        {
            // The real limit of the lag is less than twice the round one.
            let leading = self.search_ages(lead_us, 2 * lag_us + lead_us);
            if leading.accepted.is_some() {
                self.survey.time = leading;
                self.survey.lead_us = lead_us;
            }
        }
    }

    /// Some programs drop old entries only when they add one, and others only if their sender is silent.
    fn search_ages(&mut self, lead_us: u64, below_us: u64) -> Limit {
        let busy = self.climb_ages(lead_us, below_us, /* is_busy */ true);
        // Only new messages show that a worker is still running.
        if self.bench.has_late_effects {
            return busy;
        }
        let silent = self.climb_ages(lead_us, busy.accepted.unwrap_or(below_us), /* is_busy */ false);
        if silent.accepted.is_some() { silent } else { busy }
    }

    /// Tries some of the ages, and then those between the last that was refused and the first that was accepted.
    fn climb_ages(&mut self, lead_us: u64, below_us: u64, is_busy: bool) -> Limit {
        let Survey { packets, full, fresh_for_us, .. } = &self.survey;
        // The packets of an experiment must not evict each other.
        let capacity = packets.accepted.into_iter().chain(full.as_ref().map(|full| full.packets)).min();
        let per_run =
            capacity.map_or(AGES_PER_RUN, |capacity| (capacity / 4).clamp(1, AGES_PER_RUN)) as usize;
        let is_busy = is_busy && capacity != Some(1);
        // If an entry expires before its timestamp, the replay at this age is accepted, and older ones are not.
        let last_fresh_us = fresh_for_us.and_then(|lag_us| ladder::age_within(lag_us + lead_us));
        let mut untried = ladder::ages_us();
        untried.retain(|age_us| (self.bench.least_age_us(per_run + 1)..below_us).contains(age_us));
        let mut limit = Limit::default();
        while !untried.is_empty() {
            let spread = ladder::thinned(&untried, per_run);
            let mut ages_us = untried.clone();
            ages_us
                .retain(|age_us| spread.contains(age_us) || (per_run > 1 && Some(*age_us) == last_fresh_us));
            let experiment = Experiment { is_busy, ..self.bench.at_ages(&ages_us, (lead_us / 1_000) as i64) };
            let seen = self.observe_small(&experiment);
            self.narrow(&mut limit, &experiment, &seen);
            untried.retain(|age_us| {
                Some(*age_us) > limit.refused && *age_us < limit.accepted.unwrap_or(u64::MAX)
            });
            let has_unknown_result = ages_us.iter().any(|age_us| untried.contains(age_us));
            let is_new_limit = limit.accepted.is_some_and(|age_us| ages_us.contains(&age_us));
            if has_unknown_result && !is_new_limit {
                break;
            }
        }
        limit
    }
}
