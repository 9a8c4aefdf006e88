//! Measures what a program remembers: for how long, through how many newer packets, and across a restart.
//!
//! A survey runs a few *experiments*, in which one node sends packets to another and an attacker replays them.
//! `search` chooses them, `experiment` builds their plans, `observations` runs them, and `summary` words the result.

#[cfg(feature = "external")]
pub(crate) mod cause;
mod experiment;
mod ladder;
mod observations;
mod search;
mod summary;

use super::guarantee::Guarantee;
use crate::plan::Plan;
use crate::run::RunError;
use experiment::Bench;
use search::Search;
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
    restarts: Limit,
    full: Option<Full>,
    /// The lead of the sender's clock that the limit in time needs.
    lead_us: u64,
    /// The age of the oldest timestamp that was accepted, if an older one was refused.
    fresh_for_us: Option<u64>,
    has_real_clock: bool,
    budget: u64,
    is_budget_spent: bool,
    /// The guarantee that the program was tested against.
    stated: Guarantee,
    /// What ended the survey early, and in which plan.
    error: Option<(RunError, Plan)>,
}

impl Survey {
    /// The id of its metric.
    #[doc(hidden)]
    pub const METRIC: &'static str = crate::tested::SURVEY;

    #[doc(hidden)]
    pub const DEFAULT_BUDGET: u64 = DEFAULT_BUDGET;

    /// Surveys the program of `base`, with that plan's configuration and hardware. `budget` limits the newer
    /// packets, and the work that they cause in an external program. Setting `stop` ends the survey early.
    #[doc(hidden)]
    pub fn run(base: &Plan, budget: u64, stop: &Arc<AtomicBool>) -> Self {
        let survey = Self { budget, stated: Guarantee::of(base), ..Self::default() };
        let Some(bench) = Bench::new(base) else { return survey };
        let mut search = Search { bench, stop, survey, usual_answer: None };
        search.run();
        search.survey
    }

    /// The age up to which replays were refused. It is at most 7 days, and at most 10 % below the program's limit.
    pub fn time(&self) -> Duration {
        Duration::from_micros(self.time.refused.unwrap_or(0))
    }

    /// The number of newer packets up to which replays were refused.
    pub fn packets(&self) -> u64 {
        self.packets.refused.unwrap_or(0)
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

    /// The plans that show the results, named `time`, `packets`, `restarts` and `capacity`. A plan that could not
    /// be run to its end is named `aborted`.
    pub fn plans(&self) -> Vec<(&'static str, &Plan)> {
        let plans = [
            ("time", self.time.plan.as_ref()),
            ("packets", self.packets.plan.as_ref()),
            ("restarts", self.restarts.plan.as_ref()),
            ("capacity", self.full.as_ref().map(|full| &full.plan)),
            ("aborted", self.error.as_ref().map(|(_, plan)| plan)),
        ];
        plans.into_iter().filter_map(|(name, plan)| Some((name, plan?))).collect()
    }

    /// Whether the program accepted a replay, filled up, or could not be run.
    #[doc(hidden)]
    pub fn has_findings(&self) -> bool {
        let forgets =
            [&self.time, &self.packets, &self.restarts].iter().any(|limit| limit.accepted.is_some());
        forgets || self.full.is_some() || self.error.is_some()
    }

    /// Whether the work of the packets, and not their number, has ended the search for a limit.
    #[doc(hidden)]
    pub fn is_budget_spent(&self) -> bool {
        self.is_budget_spent && self.packets() < self.budget
    }
}
