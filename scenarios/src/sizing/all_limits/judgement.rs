//! Decides whether the runs of a study confirm its recommended values.

use super::study::{Runs, SUBJECT, Stop, Study};
use super::ungauged;
use crate::input::invented_senders;
use crate::input::{short_runs, steady_state, traffic_log};
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::Check;
use crate::sizing::limit::{FLOOR, POOL, SLOTS, SizedLimit, find};
use crate::sizing::objections::fault_name;
use groundhog_core::protection::limit::LimitRefusal;
use groundhog_reports::format::measurement;
use groundhog_reports::sections::adjusted::adjustment_lines;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::metrics::FLOOD;
use groundhog_sim::protection::Usage;

impl Study<'_> {
    /// Judges the runs at the recommended values, which may still have a `shortage`.
    pub fn judge(&self, shortage: Option<String>) -> Result<(), Stop> {
        let runs = self.at_recommended.as_ref().expect("the recommended values have run");
        if self.invents_senders && invented_senders::affect(&self.scenario, &self.question.require) {
            let cause = format!("the requirements were not judged, because {}", invented_senders::OBJECTION);
            return Err(Stop::Failed(vec![Failure::new(Exit::Incomplete, SUBJECT, cause)]));
        }
        let shortage = shortage.map(|shortage| {
            format!("{shortage} at the recommended values; raise --seeds, or search with --vary")
        });
        match self.shortfall(runs).or(shortage) {
            Some(cause) => Err(failure(Exit::Slow, &cause, runs)),
            None => self.check_peaks(self.measured.as_ref().expect("the peaks were measured")),
        }
    }

    /// Why the runs at the recommended values do not prove them, although no sized limit has lost a message.
    pub fn doubts(&self) -> Vec<String> {
        let Some(Runs { metrics, adjustments, .. }) = &self.at_recommended else { return Vec::new() };
        let mut doubts = self.held_back_limits();
        if !self.asks_only_about_rates() {
            doubts.extend(self.unknown_senders());
        }
        doubts.extend(self.unknown_connections());
        let mut unsized_limits = self.scenario.protection.all_limits();
        unsized_limits.retain(|limit| limit.usage() == Usage::Unsized);
        // A requirement on losses says how many are acceptable. No limit can prevent what a link or a fault loses.
        if !self.checks.iter().any(Check::limits_losses) {
            let refused = metrics.account.by_reason(|loss| loss.is_refusal() && loss.fault.is_none());
            if let Some(refusal) =
                metrics.binding_limit(unsized_limits).filter(|refusal| !refusal.is_due_to_faults)
            {
                doubts
                    .push(format!("messages are still refused at {}; size it with --vary", refusal.names()));
            } else if let Some((reason, _)) = refused.iter().max_by_key(|(_, messages)| **messages) {
                doubts.push(format!(
                    "messages are still refused, most often as {reason}; to accept some, pass --require 'undelivered<N%'"
                ));
            }
        }
        let mut adjustments = adjustments.clone();
        adjustments.retain(|adjusted| !adjusted.harmless && find(&self.limits, &adjusted.key).is_none());
        if !adjustments.is_empty() {
            doubts.push(format!(
                "settings were not applied as requested: {}",
                adjustment_lines(&adjustments).join("; ")
            ));
        }
        // A script can play in the warm-up of a long run, during which the gauges are read too.
        if !steady_state::has_script(&self.scenario) {
            for (kind, _) in metrics.met_traffic.iter().filter(|(_, touched)| !**touched) {
                doubts.push(format!("no {} touched the measured traffic", fault_name(kind)));
            }
        }
        doubts.extend(self.checks.iter().filter_map(|check| check.untraced_doubt(metrics)));
        if traffic_log::is_doubtful(&self.scenario) {
            doubts.push(traffic_log::OBJECTION.to_owned());
        }
        doubts
    }

    /// Why the values of settled runs do not serve the load, with a remedy.
    pub fn shortfall(&self, Runs { metrics, ending, missing_headroom, .. }: &Runs) -> Option<String> {
        let mut causes = ending.symptoms();
        let mut declared = self.scenario.protection.all_limits();
        declared.retain(|limit| find(&self.limits, limit.name).is_some());
        let refusal =
            metrics.binding_limit(declared).filter(|refusal| !self.is_beside_attacker(refusal, metrics));
        let refusing = refusal.map_or_else(Vec::new, |refusal| refusal.limits);
        let losing = refusing.iter().filter_map(|limit| find(&self.limits, limit.name));
        // Several limits can refuse for the same reason. A floor refuses only once the pool has.
        let losing = losing.max_by_key(|limit| is_short(limit));
        if let Some(limit) = losing {
            let percent = measurement(100.0 * limit.losses(metrics));
            let share = if self.excerpt.is_some() { String::new() } else { format!("{percent}% of the ") };
            causes.insert(0, format!("{} still loses {share}messages", limit.path));
        }
        causes.extend(missed(&self.checks, metrics));
        causes.extend(missing_headroom.clone());
        let remedy = match losing.or_else(|| find(&self.limits, ending.overflow?.key)) {
            Some(SizedLimit { missing_key: Some(key), .. }) => format!("; set {key} to size it"),
            Some(SizedLimit { usage: Usage::Fixed(..), .. }) => {
                "; no key changes it, so lower the load or the faults".into()
            }
            Some(SizedLimit { path: SLOTS, .. }) => {
                "; each sender keeps its own connection, so set traffic.relays if they share some".into()
            }
            Some(_) if !self.alternatives.is_empty() => "; the alternative prevents that".into(),
            Some(_) => "; no tested value prevents that, so lower the load or the faults".into(),
            None if ending.is_overloaded => "; the machine or its links cannot carry this load".into(),
            None if missing_headroom.is_some() => "; --confirm-seeds 0 judges only the log itself".into(),
            None => String::new(),
        };
        (!causes.is_empty()).then(|| causes.join(", and ") + &remedy)
    }

    /// Whether only the senders that share the connection of a flood were refused, which no limit prevents. A floor
    /// that holds the accounts of its flows protects every other connection.
    pub fn is_beside_attacker(&self, refusal: &LimitRefusal, metrics: &Metrics) -> bool {
        let is_enough = |floor: &SizedLimit| floor.recommended >= Some(floor.peak());
        self.has_flood
            && !self.scenario.flows.is_empty()
            && metrics.account.undelivered(|loss| loss.reason == refusal.reason && loss.fault != Some(FLOOD))
                == 0
            && refusal.limits.iter().all(|limit| [FLOOR, POOL].contains(&limit.name))
            && find(&self.limits, FLOOR).is_some_and(is_enough)
    }

    /// Fails if the real peaks may be higher than those of these runs.
    fn check_peaks(&self, runs: &Runs) -> Result<(), Stop> {
        let is_cut_off = |limit: &&SizedLimit| limit.gauge().is_some() && limit.measured >= limit.highest;
        if let Some(limit) = self.limits.iter().find(is_cut_off) {
            return Err(failure(Exit::Slow, &format!("even the highest {} is full", limit.path), runs));
        }
        match short_runs::doubt(&runs.scenario, &self.gauge_checks(), &runs.metrics) {
            Some(doubt) => {
                Err(failure(Exit::NothingChecked, &format!("there is no steady state: {doubt}"), runs))
            }
            None => Ok(()),
        }
    }

    /// Why runs at the recommended values call for higher ones, as a clause.
    pub fn shortage(&self, metrics: &Metrics) -> Option<String> {
        let binds = |limit: &&SizedLimit| {
            let is_free = !limit.is_settled && !limit.is_held_back() && limit.missing_key.is_none();
            (is_free && limit.is_full(metrics)) || ungauged::needs_raise(limit, metrics)
        };
        if let Some(limit) = self.limits.iter().find(binds) {
            return Some(format!("{} is reached", limit.path));
        }
        // A limit in bytes refuses before it is quite full, and the gauges of a flood's limits are full anyway.
        let lifted = &self.measured.as_ref().expect("the peaks were measured").metrics;
        let refuses_anew = metrics.refused_share > 0.0 && lifted.refused_share <= 0.0;
        let is_expected = self.limits.iter().any(|limit| is_short(limit) && limit.losses(metrics) > 0.0);
        (refuses_anew && !is_expected).then(|| "messages are refused".to_owned())
    }
}

/// Fails unless `runs` meet the checks, and are long enough to show that.
pub fn judge_checks(checks: &[Check], runs: &Runs) -> Result<(), Stop> {
    if let Some(cause) = missed(checks, &runs.metrics).next() {
        return Err(failure(Exit::Slow, &cause, runs));
    }
    match short_runs::doubt(&runs.scenario, checks, &runs.metrics) {
        Some(doubt) => Err(failure(Exit::Incomplete, &format!("a requirement is not judged: {doubt}"), runs)),
        None => Ok(()),
    }
}

/// A clause for each check that is missed.
fn missed(checks: &[Check], metrics: &Metrics) -> impl Iterator<Item = String> {
    let missed = checks.iter().filter(|check| !check.holds(metrics));
    missed.map(|check| format!("{} is missed: {}", check.requirement.text, check.describe_observed(metrics)))
}

fn failure(exit: Exit, cause: &str, runs: &Runs) -> Stop {
    Stop::Failed(vec![Failure::new(exit, SUBJECT, cause).repeat(&runs.repeat)])
}

/// Whether the measured load exceeds the recommended value.
fn is_short(limit: &SizedLimit) -> bool {
    limit.gauge().is_some() && limit.recommended.is_some_and(|value| value < limit.measured)
}
