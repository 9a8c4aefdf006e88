//! Decides whether one build delivers clearly fewer messages of a plan than another, or takes clearly longer.
//!
//! Any change of the code can reorder tasks, and so move messages into or out of a fault. A difference therefore
//! counts only if every task order in one build is clearly worse than every order in the other.

use super::times::Times;
use crate::input::targets::reordered;
use crate::process::clock::Instant;
use crate::runner::campaign::check::OlderBuild;
use crate::runner::simulate::{RunSettings, simulate_unchecked};
use groundhog_core::words::{count, counted};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Chance separates two samples of this size in at most one of 12,870 noisy plans, even without a minimum difference.
pub const ORDERS: u64 = 8;

/// A clear difference has at least this many messages, and this share of those that were offered.
pub const MIN_MESSAGES: u64 = 3;
const MIN_PERCENT: u64 = 2;

/// The number of other intervals between passes over mail with which a worse plan is tried.
const OTHER_INTERVALS: u64 = 4;

/// These causes of loss only sum up the reasons of refusals.
const REFUSAL_CAUSES: [&str; 2] = ["refused", "verdict"];

pub enum Comparison {
    /// `here` and `there` are the results with the plan's own task order.
    NoWorse {
        is_better: bool,
        here: Delivery,
        there: Delivery,
    },
    /// Neither build delivers a message.
    NothingDelivered,
    Worse(Shortfall),
    /// The older build gave no usable result, for this reason.
    Unanswered(String),
    /// A run was stopped, or reached its work limit in this build.
    Unfinished,
}

/// The results of a plan that is clearly worse in this build. Both lists start with the plan's own task order.
pub struct Shortfall {
    pub here: Vec<Delivery>,
    pub there: Vec<Delivery>,
    /// The name of a time that is clearly longer, if this build delivers enough.
    pub slower: Option<String>,
    /// The real time that all these runs took.
    pub cost: Duration,
}

/// What became of the messages of one run.
pub struct Delivery {
    pub offered: u64,
    pub delivered: u64,
    /// The mail that was still waiting for its application at the end.
    pub untaken: u64,
    /// The undelivered messages by the reason of their refusal or loss, and by the kind of fault that cost them.
    pub reasons: BTreeMap<String, u64>,
    pub faults: BTreeMap<String, u64>,
    pub times: Times,
}

impl Delivery {
    /// It shares the reader of the older build, so that both sides count and round alike.
    fn of(outcome: &Outcome) -> Self {
        Self::read(&outcome.values()).expect("an outcome counts its messages")
    }

    /// A build that is offered fewer messages, as in a closed loop, delivers fewer without losing any. So the
    /// difference must show in the undelivered messages too.
    ///
    /// Mail that waits for its application is not lost. A build that has saved more of it may have spent the
    /// origin's quota on that, so the difference must exceed that surplus.
    fn is_clearly_below(&self, other: &Self) -> bool {
        let undelivered = |run: &Self| run.offered.saturating_sub(run.delivered);
        let surplus = self.untaken.saturating_sub(other.untaken);
        let difference = surplus + MIN_MESSAGES.max((self.offered * MIN_PERCENT).div_ceil(100));
        self.delivered + difference <= other.delivered && undelivered(other) + difference <= undelivered(self)
    }
}

impl fmt::Display for Delivery {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} of {}", count(self.delivered), counted(self.offered, "message"))
    }
}

impl Shortfall {
    /// The reasons that more messages have here than in the older build, the largest increase first.
    pub fn additional_reasons(&self) -> Vec<(&str, u64)> {
        let mut reasons = increases(&self.here[0].reasons, &self.there[0].reasons);
        reasons.retain(|(reason, _)| !REFUSAL_CAUSES.contains(reason));
        reasons
    }

    /// Likewise for the kinds of fault.
    pub fn additional_faults(&self) -> Vec<(&str, u64)> {
        increases(&self.here[0].faults, &self.there[0].faults)
    }

    /// Messages without a reason were still waiting at the end.
    pub fn main_reason(&self) -> &str {
        let loss = self.additional_reasons().first().map_or("waiting", |(reason, _)| reason);
        self.slower.as_deref().unwrap_or(loss)
    }
}

fn increases<'a>(here: &'a BTreeMap<String, u64>, there: &BTreeMap<String, u64>) -> Vec<(&'a str, u64)> {
    let mut increases = Vec::new();
    for (name, messages) in here {
        let earlier = there.get(name).copied().unwrap_or(0);
        if *messages > earlier {
            increases.push((name.as_str(), messages - earlier));
        }
    }
    increases.sort_by_key(|(_, messages)| Reverse(*messages));
    increases
}

fn are_all_below(lower: &[Delivery], higher: &[Delivery]) -> bool {
    lower.iter().all(|low| higher.iter().all(|high| low.is_clearly_below(high)))
}

/// A time that is clearly longer in every run of `here` than in every run of `there`.
fn slower_time<'a>(here: &'a [Delivery], there: &[Delivery]) -> Option<&'a String> {
    let is_slower =
        |run: &Delivery, name: &str| there.iter().all(|other| run.times.is_clearly_above(&other.times, name));
    here[0].times.names().find(|name| here.iter().all(|run| is_slower(run, name)))
}

fn is_worse(here: &[Delivery], there: &[Delivery]) -> bool {
    are_all_below(here, there) || slower_time(here, there).is_some()
}

/// The results of `plan` in this build, unless that is `known`, and in the older one. An error ends the comparison.
fn run_both(
    older: &OlderBuild,
    plan: &Plan,
    known: Option<&Outcome>,
    events: u64,
    run_settings: &RunSettings,
) -> Result<[Delivery; 2], Box<Comparison>> {
    let here = match known {
        Some(outcome) => Delivery::of(outcome),
        None => match simulate_unchecked(plan, run_settings) {
            Ok((outcome, ..)) if outcome.cut.is_none() => Delivery::of(&outcome),
            _ => return Err(Comparison::Unfinished.into()),
        },
    };
    match older.passing_values(plan, events, run_settings).map(|values| Delivery::read(&values)) {
        Ok(Some(there)) => Ok([here, there]),
        _ if run_settings.stop.load(Ordering::Relaxed) => Err(Comparison::Unfinished.into()),
        Ok(None) => Err(Comparison::Unanswered("does not count its messages".to_owned()).into()),
        Err(why) => Err(Comparison::Unanswered(why).into()),
    }
}

/// Whether a shortfall is gone for most slightly longer intervals between passes over mail. A pass that takes longer
/// delays all later ones, which can then meet a message by chance, whatever the order of the tasks.
fn is_due_to_timing(
    older: &OlderBuild,
    plan: &Plan,
    events: u64,
    run_settings: &RunSettings,
) -> Result<bool, Box<Comparison>> {
    let config: Value = plan.config.read().expect("any entry is JSON");
    let Some(interval_us) = config["mail"]["drain_every_us"].as_u64() else { return Ok(false) };
    let mut shortfalls = 0;
    for percent in 1..=OTHER_INTERVALS {
        let longer_us = interval_us + interval_us * percent / 100;
        let mut variant = plan.clone();
        variant.config.change(|config: &mut Value| config["mail"]["drain_every_us"] = longer_us.into());
        let [here, there] = run_both(older, &variant, None, events, run_settings)?;
        shortfalls += u64::from(is_worse(&[here], &[there]));
    }
    Ok(shortfalls < OTHER_INTERVALS / 2)
}

/// `outcome` is the result of `plan` in this build. Most plans need only one run in the older build.
pub fn compare(older: &OlderBuild, plan: &Plan, outcome: &Outcome, run_settings: &RunSettings) -> Comparison {
    let began = Instant::now();
    // Both builds must run the same plan.
    let adapted = older.adapted(plan);
    let plan = adapted.as_ref().unwrap_or(plan);
    let mut here = Vec::new();
    let mut there = Vec::new();
    for order in 0..ORDERS {
        let variant = reordered(plan.clone(), order);
        let known = (order == 0 && adapted.is_none()).then_some(outcome);
        match run_both(older, &variant, known, outcome.events, run_settings) {
            Ok([own, other]) => {
                here.push(own);
                there.push(other);
            }
            Err(comparison) => return *comparison,
        }
        if !is_worse(&here, &there) && !are_all_below(&there, &here) {
            break;
        }
    }
    if is_worse(&here, &there) {
        let slower = if are_all_below(&here, &there) { None } else { slower_time(&here, &there).cloned() };
        match is_due_to_timing(older, plan, outcome.events, run_settings) {
            Ok(false) => return Comparison::Worse(Shortfall { here, there, slower, cost: began.elapsed() }),
            Ok(true) => {}
            Err(comparison) => return *comparison,
        }
    }
    if here[0].delivered == 0 && there[0].delivered == 0 {
        return Comparison::NothingDelivered;
    }
    let is_better = are_all_below(&there, &here);
    Comparison::NoWorse { is_better, here: here.swap_remove(0), there: there.swap_remove(0) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs(offered: u64, delivered: &[u64]) -> Vec<Delivery> {
        let run = |&delivered| Delivery {
            offered,
            delivered,
            untaken: 0,
            reasons: [].into(),
            faults: [].into(),
            times: Times::default(),
        };
        delivered.iter().map(run).collect()
    }

    #[test]
    fn a_difference_must_be_clear_between_all_orders() {
        assert!(are_all_below(&runs(100, &[50, 87]), &runs(100, &[90, 100])));
        assert!(!are_all_below(&runs(100, &[50, 88]), &runs(100, &[90, 100])));
        assert!(!are_all_below(&runs(1_000, &[981]), &runs(1_000, &[1_000])));
        assert!(!are_all_below(&runs(50, &[50]), &runs(100, &[100])), "nothing is lost");
    }

    #[test]
    fn untaken_mail_excuses_only_as_many_losses_as_a_build_has_more_of_it() {
        let run = |delivered, untaken| Delivery { untaken, ..runs(77, &[delivered]).remove(0) };
        assert!(!run(52, 14).is_clearly_below(&run(60, 4)));
        assert!(run(47, 14).is_clearly_below(&run(60, 4)));
        assert!(run(52, 14).is_clearly_below(&run(60, 14)));
    }
}
