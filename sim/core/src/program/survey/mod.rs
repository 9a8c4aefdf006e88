//! Measures what a program remembers: for how long, through how many newer packets, and across a restart.
//!
//! A survey runs a few *experiments*, in which one node sends packets to another and an attacker replays them.
//! `search`, `worst_case` and `window_end` choose them, `bench` builds their plans, `lab` runs them, and `summary`
//! words the result. `direct` adds experiments for what the user requires.

mod bench;
pub mod cause;
pub mod direct;
mod experiment;
mod lab;
mod ladder;
mod observations;
mod search;
mod summary;
mod window_end;
mod worst_case;

use super::guarantee::Guarantee;
use crate::plan::Plan;
use crate::run::RunError;
use bench::Bench;
pub use direct::{DirectTest, RequiredMemory};
use lab::Lab;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

const DEFAULT_BUDGET: u64 = 20_000;

/// The two sides of one limit. A side is `None` if no replay has shown it.
#[derive(Clone, Debug, Default)]
struct Limit {
    /// The highest value below `accepted` at which a replay was refused.
    refused: Option<u64>,
    /// The lowest value at which one was accepted.
    accepted: Option<u64>,
    /// The plan that ends with the accepted replay, or else with the last refused one.
    plan: Option<Plan>,
    /// The accepted replay, if there is one.
    replay: Replay,
    /// Whether the first packets of a process were remembered beyond `accepted`.
    is_lower_later: bool,
    /// The last tick at which the program had forgotten nothing, if it did so later.
    intact_until: u64,
    /// The ticks through which new packets kept being sent and replayed.
    searched: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Replay {
    /// The number of packets before its original.
    earlier_packets: u64,
    sent_us: u64,
    /// The end of the replay's tick, by which it has been decided.
    replayed_us: u64,
    /// The age of the original when the replay was sent.
    least_age_us: u64,
}

impl Replay {
    const fn age_us(self) -> u64 {
        self.replayed_us - self.sent_us
    }
}

/// The new packets that a program has refused without being full.
#[derive(Clone, Debug)]
struct Refusals {
    /// Whether each packet had another sender.
    has_many_senders: bool,
    count: u64,
    sent: u64,
    /// The number of packets before the first of them.
    preceding: u64,
    reason: &'static str,
    plan: Plan,
}

/// The point from which a program refuses new packets.
#[derive(Clone, Debug)]
struct Full {
    packets: u64,
    reason: &'static str,
    plan: Plan,
}

/// What a program remembers. Its `Display` form also says which values are only lower bounds.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Survey {
    /// In microseconds.
    time: Limit,
    packets: Limit,
    /// In newer packets that each have another sender. It is empty unless it is lower than `packets`.
    senders: Limit,
    restarts: Limit,
    /// The first replay that was accepted in a direct test.
    required: Limit,
    direct_tests: Vec<(RequiredMemory, DirectTest)>,
    full: Option<Full>,
    refusals: Option<Refusals>,
    searched_uptime_us: u64,
    /// The lead of the sender's clock that the limit in time needs.
    lead_us: u64,
    /// How long after a whole second a packet must be stamped for the limit in time, if that matters.
    stamp_fraction_ms: Option<u64>,
    /// The age of the oldest timestamp that was accepted, if an older one was refused.
    fresh_for_us: Option<u64>,
    has_real_clock: bool,
    budget: u64,
    /// The guarantee that the program was tested against.
    stated: Guarantee,
    /// What ended the survey early, and in which plan.
    error: Option<(RunError, Plan)>,
}

impl Survey {
    /// The id of its metric.
    pub const METRIC: &'static str = crate::untested::SURVEY;

    pub const DEFAULT_BUDGET: u64 = DEFAULT_BUDGET;

    /// Surveys the program of `base`, with that plan's configuration and hardware. `budget` limits the newer
    /// packets, and the work that they cause in an external program. Setting `stop` ends the survey early.
    pub fn run(base: &Plan, budget: u64, stop: &Arc<AtomicBool>) -> Self {
        Self::run_with_requirements(base, budget, &[], stop)
    }

    /// Like [`Self::run`], and then tests each requirement [directly](Self::direct_test), whatever the budget is.
    pub fn run_with_requirements(
        base: &Plan,
        budget: u64,
        required: &[RequiredMemory],
        stop: &Arc<AtomicBool>,
    ) -> Self {
        let survey = Self { budget, stated: Guarantee::of(base), ..Self::default() };
        let Some(bench) = Bench::new(base) else { return survey };
        let mut lab = Lab::new(bench, survey, stop);
        lab.search();
        lab.test_directly(required);
        lab.survey
    }

    /// The age up to which all replays were refused. It is at most 7 days, and at most 10 % below the shortest memory
    /// that was seen.
    pub fn time(&self) -> Duration {
        Duration::from_micros(self.time.refused.unwrap_or(0))
    }

    /// The number of newer packets up to which all replays were refused, from one sender or from many.
    pub fn packets(&self) -> u64 {
        self.fewest_packets().refused.unwrap_or(0)
    }

    fn fewest_packets(&self) -> &Limit {
        let is_lower = self.senders.accepted.is_some() && self.senders.refused <= self.packets.refused;
        if is_lower { &self.senders } else { &self.packets }
    }

    /// Whether a replay was refused after a restart. `None` if the survey could not tell.
    pub const fn survives_restart(&self) -> Option<bool> {
        match self.restarts {
            Limit { accepted: Some(_), .. } => Some(false),
            Limit { refused: Some(_), .. } => Some(true),
            _ => None,
        }
    }

    /// The number of new packets after which the program refused more, if it did.
    pub fn capacity(&self) -> Option<u64> {
        self.full.as_ref().map(|full| full.packets)
    }

    /// The plans that show the results, named `time`, `packets`, `senders`, `restarts`, `capacity` and `refusals`. A
    /// plan that could not be run to its end is named `aborted`, and one that misses a requirement `required`.
    pub fn plans(&self) -> Vec<(&'static str, &Plan)> {
        let plans = [
            ("time", self.time.plan.as_ref()),
            ("packets", self.packets.plan.as_ref()),
            ("senders", self.senders.plan.as_ref()),
            ("restarts", self.restarts.plan.as_ref()),
            ("capacity", self.full.as_ref().map(|full| &full.plan)),
            ("refusals", self.refusals.as_ref().map(|refusals| &refusals.plan)),
            ("required", self.required.plan.as_ref()),
            ("aborted", self.error.as_ref().map(|(_, plan)| plan)),
        ];
        plans.into_iter().filter_map(|(name, plan)| Some((name, plan?))).collect()
    }

    /// Whether the program accepted a replay, refused a new packet, or could not be run.
    pub fn has_findings(&self) -> bool {
        let limits = [&self.time, &self.packets, &self.senders, &self.restarts, &self.required];
        let forgets = limits.iter().any(|limit| limit.accepted.is_some());
        forgets || self.full.is_some() || self.refusals.is_some() || self.error.is_some()
    }

    /// Whether the budget has ended the search. Only a program that forgets at once leaves nothing to search for.
    pub fn is_budget_spent(&self) -> bool {
        let forgets_at_once = self.packets.accepted.is_some_and(|packets| packets <= 1);
        self.packets.plan.is_some() && !forgets_at_once && self.error.is_none()
    }
}
