//! Chooses the experiments of a survey, each from the results of the earlier ones.
//!
//! Each limit is first measured with the first packets of a process. [`WorstCase`] then lowers it.

use super::bench::SHORTEST_INTERVAL_US;
use super::experiment::{Experiment, PlannedReplay, Traffic};
use super::lab::{Hit, Lab, Results};
use super::ladder::{self, HOUR_US, MINUTE_US, SECOND_US, WEEK_US};
use super::observations::MessageRecord;
use super::worst_case::{Room, WorstCase};
use super::{Limit, Survey};
use crate::program::attacks::guarantee::round_durations_us;

/// With this many ages in a run, a second run reaches the precision of the ladder.
const AGES_PER_RUN: u64 = 16;

/// With this many replays at once, three runs find a millisecond within a minute.
const MAX_OVERLAP: u64 = 40;

/// The number of replays in a patrol is within these limits. Each takes an action in its plan.
const MIN_LINKS: u64 = 16;
pub(super) const MAX_LINKS: u64 = 100_000;

/// A patrol through the uptime gets the budget divided by this.
const UPTIME_BUDGET_DIVISOR: u64 = 4;

/// A patrol through a second burst gets the budget divided by this, but a small budget is not divided.
const BURST_BUDGET_DIVISOR: u64 = 8;
const MIN_BURST_WORK: u64 = 2_000;

/// The shortest interval between requests that leave work to a worker.
const WORKER_INTERVAL_US: u64 = 20_000;

/// A replay at the end of a timestamp's window follows this many packets.
const PACKETS_AT_WINDOW_END: u64 = 3;

/// How wrong a timestamp may be.
#[derive(Clone, Copy)]
struct Freshness {
    lag_us: u64,
    lead_us: u64,
}

/// A little less than `limit_us`, because a timestamp may be cut to seconds, and ages in flight.
fn just_within_us(limit_us: u64) -> u64 {
    limit_us - (limit_us / 8).min(2 * SECOND_US)
}

impl Lab<'_> {
    pub fn search(&mut self) {
        if !self.find_pace_and_restart() {
            return;
        }
        let freshness = self.find_freshness();
        self.survey.fresh_for_us = freshness.map(|freshness| freshness.lag_us);
        self.survey.packets = self.find_distance();
        if self.survey.packets.accepted != Some(0) {
            self.find_age(freshness);
            self.find_senders();
        }
        self.attribute_acceptances();
    }

    /// A limit in time or in packets also explains an acceptance in another experiment.
    fn attribute_acceptances(&mut self) {
        let Survey { time, packets, senders, restarts, lead_us, has_real_clock, .. } = &mut self.survey;
        // Two newer packets precede the restart.
        if packets.accepted.is_some_and(|accepted| accepted <= 2) && packets.intact_until <= 2 {
            restarts.accepted = None;
        }
        let intact_until_us = self.bench.time_us(time.intact_until);
        for other in [packets, senders, restarts] {
            let may_have_expired = *lead_us == 0
                && time.accepted.is_some()
                && time.refused < Some(other.replay.age_us())
                && intact_until_us < other.replay.replayed_us;
            if may_have_expired {
                other.accepted = None;
            }
        }
        if *has_real_clock && time.accepted.is_none() {
            *time = Limit::default();
        }
        let Survey { packets, senders, .. } = &mut self.survey;
        if senders.accepted.is_none() || packets.accepted.is_some() && packets.accepted <= senders.accepted {
            *senders = Limit { searched: senders.searched, ..Limit::default() };
        }
    }

    /// The limit that one run shows.
    fn limit_of(&self, experiment: &Experiment, results: &Results) -> Limit {
        let highest = results.refused.iter().max_by_key(|replay| replay.rung);
        let mut limit = Limit {
            refused: highest.map(|replay| replay.rung),
            plan: highest.map(|replay| self.bench.plan(&experiment.until(replay.at))),
            ..Limit::default()
        };
        if let Some(hit) = &results.hit {
            self.record(hit, &mut limit);
        }
        limit
    }

    /// Times a few packets, and replays one after a restart. Returns false if the program refuses them.
    fn find_pace_and_restart(&mut self) -> bool {
        const ORIGINALS: u64 = 3;
        let mut experiment =
            Experiment { burst: ORIGINALS, restart_at: Some(ORIGINALS), ..Experiment::default() };
        // The first packet has answered any challenge, and the crash cannot precede its write.
        experiment.add(PlannedReplay { rung: 1, original: 0, at: ORIGINALS + 1 });
        let short_wait_us = if self.bench.has_late_effects { 2 * SECOND_US } else { SECOND_US / 10 };
        // The second attempt is for a program that is slow, or has a quarantine after its start.
        for (start_us, interval_us) in [(SECOND_US, short_wait_us), (20 * MINUTE_US, 30 * SECOND_US)] {
            self.bench.start_us = start_us;
            self.bench.interval_us = interval_us;
            let mut seen = self.observe(&experiment);
            let &[first, second, third] = seen.originals() else { continue };
            let originals = [first, second, third];
            if originals.iter().any(|original| original.effects == 0) {
                continue;
            }
            self.usual_answer = third.answer;
            if first.challenges > 0 {
                self.bench.first_challenges = first.challenges;
                self.bench.later_challenges = third.challenges;
                seen = self.observe(&experiment);
            }
            // If the restart has lost effects, the count cannot show a second one.
            if seen.originals().iter().all(MessageRecord::has_effect) {
                self.survey.restarts = self.limit_of(&experiment, &Results::of(&experiment, &seen));
            }
            let Some(slowest_us) = originals.iter().filter_map(|original| original.latency_us).max() else {
                return false;
            };
            let shortest_us =
                if self.bench.has_late_effects { WORKER_INTERVAL_US } else { SHORTEST_INTERVAL_US };
            self.bench.interval_us = (2 * slowest_us).next_multiple_of(SHORTEST_INTERVAL_US).max(shortest_us);
            return true;
        }
        false
    }

    /// Sends new packets from a clock that steps from far behind to far ahead. Returns `None` unless the program
    /// refuses old timestamps.
    fn find_freshness(&mut self) -> Option<Freshness> {
        let errors_us: Vec<u64> = round_durations_us(u64::MAX).collect();
        let leads_ms = errors_us.iter().map(|error_us| (just_within_us(*error_us) / 1_000) as i64);
        let first_leads_ms: Vec<i64> =
            leads_ms.clone().rev().map(|lead_ms| -lead_ms).chain(leads_ms).collect();
        let experiment =
            Experiment { burst: first_leads_ms.len() as u64, first_leads_ms, ..Experiment::default() };
        // A program may also refuse what was stamped before its start.
        self.bench.start_us += HOUR_US;
        let seen = self.observe(&experiment);
        self.bench.start_us -= HOUR_US;
        let (lagging, leading) = seen.originals().split_at_checked(errors_us.len())?;
        let is_accepted = |new: &MessageRecord| self.is_accepted(new);
        let refused = lagging.iter().position(is_accepted).filter(|refused| *refused > 0)?;
        let lag_us = errors_us[errors_us.len() - 1 - refused];
        // Some programs accept any lead, but no real clock is days ahead.
        let lead_us = leading.iter().rposition(is_accepted).map_or(0, |index| errors_us[index].min(lag_us));
        Some(Freshness { lag_us, lead_us: just_within_us(lead_us) })
    }

    /// The ticks for which a packet stays fresh, if its sender's clock has this lead.
    pub fn fresh_ticks(&self, lead_us: u64) -> u64 {
        let Some(lag_us) = self.survey.fresh_for_us else { return u64::MAX };
        (just_within_us(lag_us) + lead_us) / self.bench.interval_us
    }

    /// Finds how many newer packets make the program forget or fill up.
    fn find_distance(&mut self) -> Limit {
        let most_packets = self.survey.budget.min(WEEK_US / self.bench.interval_us);
        let experiment = Experiment::at_distances(&ladder::distances(most_packets));
        let results = self.run_within_budget(&experiment);
        let first = self.limit_of(&experiment, &results);
        let fresh_ticks = self.fresh_ticks(0);
        // The experiment is a patrol already, unless its oldest packets were refused for their timestamps.
        let is_complete = results.hit.is_none() && first.refused <= Some(fresh_ticks);
        let scanned = if results.hit.is_none() { first.refused.unwrap_or(0) } else { 0 };
        let mut limit = first;
        if !is_complete {
            let budget = self.survey.budget;
            let work = (budget / BURST_BUDGET_DIVISOR).max(budget.min(MIN_BURST_WORK));
            let room = Room {
                last_tick: most_packets.min(work / self.work_per_packet),
                links: MAX_LINKS,
                overlap: MAX_OVERLAP,
                has_round_uptimes: false,
                fresh_ticks,
            };
            let empty = Experiment::new(Traffic::Burst);
            limit = WorstCase { lab: self, room, empty }.find(limit, results.hit);
        }
        if limit.accepted.is_none() {
            limit.searched = scanned;
        }
        limit
    }

    /// Finds how many packets from other senders make the program forget, or refuse a new sender.
    fn find_senders(&mut self) {
        let senders = self.bench.senders(Traffic::ManySenders).len() as u64;
        let empty = Experiment::new(Traffic::ManySenders);
        let mut experiment = empty.clone();
        experiment.add_traffic(senders - 1);
        let newest_first = (0..senders).map(|rung| PlannedReplay {
            rung,
            original: senders - 1 - rung,
            at: senders - 1 + rung,
        });
        experiment.replays.extend(newest_first);
        let seen = self.observe(&experiment);
        if self.survey.refusals.is_none() && self.survey.capacity().is_none_or(|packets| packets >= senders) {
            self.survey.refusals = self.refusals(&experiment, seen.originals());
        }
        let results = Results::of(&experiment, &seen);
        let is_measured = results.hit.is_some() || !results.refused.is_empty();
        let mut limit = Limit::default();
        if let Some(mut hit) = results.hit {
            hit.replay.at = senders - 1;
            hit.experiment.replays = vec![hit.replay];
            let room =
                Room { last_tick: 0, links: 0, overlap: senders, has_round_uptimes: false, fresh_ticks: 0 };
            limit = WorstCase { lab: self, room, empty }.find(limit, Some(hit));
        }
        self.survey.senders = Limit { searched: if is_measured { senders } else { 0 }, ..limit };
    }

    /// Finds the least age at which a replay is accepted.
    fn find_age(&mut self, freshness: Option<Freshness>) {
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
        if self.survey.time.searched > 0 {
            self.survey.searched_uptime_us = self.bench.time_us(self.survey.time.searched).min(WEEK_US);
        }
        let (spare, _) = self.spare_packets();
        if let Some(Freshness { lag_us, .. }) = freshness
            && self.survey.time.accepted.is_none()
            && spare > PACKETS_AT_WINDOW_END
        {
            self.search_window_end(2 * lag_us + SECOND_US);
        }
    }

    /// The number of packets that an experiment may have in flight without evicting one, and whether that also limits
    /// their total.
    fn spare_packets(&self) -> (u64, bool) {
        let packets = &self.survey.packets;
        let capacity = self.survey.capacity().unwrap_or(u64::MAX);
        if packets.accepted.is_none() {
            return (capacity, false);
        }
        let newer = packets.refused.unwrap_or(0);
        // A cache that drops nearly all its ids at once is safe only until it first does so.
        let limits_total = newer < AGES_PER_RUN && newer < packets.intact_until / 4;
        (capacity.min(if limits_total { packets.intact_until } else { newer + 1 }), limits_total)
    }

    fn search_ages(&mut self, lead_us: u64, below_us: u64) -> Limit {
        // Some programs drop old entries only when they add one, and others only if their sender is silent.
        let (mut first, mut hit) = self.climb_ages(lead_us, below_us, Traffic::Busy);
        // Only new messages show that a worker is still running.
        if !self.bench.has_late_effects
            && let (silent, Some(earlier)) =
                self.climb_ages(lead_us, first.accepted.unwrap_or(below_us), Traffic::Silent)
        {
            first = silent;
            hit = Some(earlier);
        }
        if self.survey.has_real_clock && hit.is_none() {
            return first;
        }
        let (spare, limits_total) = self.spare_packets();
        // A link is a new packet and a replay.
        let affordable = self.survey.budget / UPTIME_BUDGET_DIVISOR / (self.work_per_packet + 1);
        let links = affordable.clamp(MIN_LINKS, MAX_LINKS);
        let before_drop = spare.max(self.survey.packets.replay.earlier_packets);
        let room = Room {
            last_tick: WEEK_US / self.bench.interval_us,
            links: if limits_total { links.min(before_drop / 8) } else { links },
            overlap: MAX_OVERLAP.min(spare / 8),
            has_round_uptimes: !limits_total || before_drop / 8 > MAX_OVERLAP,
            fresh_ticks: self.fresh_ticks(lead_us),
        };
        let empty = Experiment { lead_ms: (lead_us / 1_000) as i64, ..Experiment::new(Traffic::Busy) };
        WorstCase { lab: self, room, empty }.find(first, hit)
    }

    /// Tries some of the ages, and then those between the last that was refused and the first that was accepted.
    fn climb_ages(&mut self, lead_us: u64, below_us: u64, traffic: Traffic) -> (Limit, Option<Hit>) {
        let (spare, _) = self.spare_packets();
        let per_run = (spare / 4).clamp(1, AGES_PER_RUN) as usize;
        let traffic = if spare > 1 { traffic } else { Traffic::Silent };
        // If an entry expires before its timestamp, the replay at this age is accepted, and older ones are not.
        let last_fresh_us = self.survey.fresh_for_us.and_then(|lag_us| ladder::age_within(lag_us + lead_us));
        let mut untried = ladder::ages_us();
        untried.retain(|age_us| (self.bench.least_age_us(per_run + 1)..below_us).contains(age_us));
        let mut limit = Limit::default();
        let mut hit = None;
        let mut intact_until = 0;
        while !untried.is_empty() {
            let spread = ladder::thinned(&untried, per_run);
            let mut ages_us = untried.clone();
            ages_us
                .retain(|age_us| spread.contains(age_us) || (per_run > 1 && Some(*age_us) == last_fresh_us));
            let experiment = self.bench.at_ages(&ages_us, (lead_us / 1_000) as i64, traffic);
            let results = self.run(&experiment);
            let shown = self.limit_of(&experiment, &results);
            let refused = shown.refused.or(limit.refused);
            let is_new_limit = shown.accepted.is_some();
            if is_new_limit || (hit.is_none() && shown.plan.is_some()) {
                limit = shown;
            }
            limit.refused = refused;
            intact_until = results.refused.last().map_or(intact_until, |replay| replay.at);
            hit = results.hit.or(hit);
            untried.retain(|age_us| {
                Some(*age_us) > limit.refused && *age_us < limit.accepted.unwrap_or(u64::MAX)
            });
            let has_unknown_result = ages_us.iter().any(|age_us| untried.contains(age_us));
            if has_unknown_result && !is_new_limit {
                break;
            }
        }
        (limit, hit.map(|hit| Hit { intact_until, ..hit }))
    }
}
