//! Describes a plan that delivers fewer messages or takes longer than in an older build, and shrinks it while that holds.

use super::experiment::{Comparison, Delivery, MIN_MESSAGES, ORDERS, Shortfall, compare};
use crate::error::Result;
use crate::process::invocation::command;
use crate::runner::campaign::check::{self, OlderBuild};
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::campaign::signals;
use crate::runner::explanation::{MINIMAL_CASE, SETTINGS, changed_settings};
use crate::runner::shrinking::{Budget, Criterion, FirstRun, shrink_from};
use crate::runner::simulate::{RunSettings, simulate};
use groundhog_core::words::count;
use groundhog_reports::format::duration;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The shrinker's name for what it preserves.
const FEWER_DELIVERIES: &str = "fewer or later deliveries";

/// Shrinking repeats the experiment this often to confirm its first and its last plan, even after its deadline.
const CONFIRMATIONS: u32 = 5;

/// A plan that is still larger than this after shrinking is only saved.
const MAX_LISTED_ITEMS: usize = 12;

#[derive(Clone, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Finding {
    pub failure: Failure,
    /// As JSON.
    pub plan: String,
    /// The reason that most of the additional losses have.
    pub reason: String,
    /// Whether shrinking has been tried.
    pub is_final: bool,
    #[serde(default)]
    is_slower: bool,
    older: PathBuf,
    offered: u64,
    cost: Duration,
}

impl Finding {
    pub fn new(plan: &Plan, shortfall: &Shortfall, older: &OlderBuild) -> Self {
        let Shortfall { here, there, slower, cost } = shortfall;
        let plan = &older.adapted(plan).unwrap_or_else(|| plan.clone());
        let difference = match slower {
            Some(name) => {
                let [here, there] = [here, there].map(|runs| duration(runs[0].times.ns(name)));
                format!("has a {name} of {here}, but {there}")
            }
            None => format!("delivers {}, but {}", here[0], there[0]),
        };
        let description = format!("{} seed {} {difference} in the older build", plan.scenario, plan.seed);
        let ranges =
            format!("{} in this build and {} in the older one", describe_range(here), describe_range(there));
        let mut failure =
            Failure::new(Exit::Slow, format!("deliveries of {}", plan.protection.id()), description)
                .detail("older build", older.name())
                .detail("delivered", format!("{ranges}, over {ORDERS} task orders each"));
        let losses = [
            ("more losses", shortfall.additional_reasons()),
            ("their faults", shortfall.additional_faults()),
        ];
        for (label, increases) in losses {
            let list = increases.iter().map(|(name, messages)| format!("{} {name}", count(*messages)));
            if !increases.is_empty() {
                failure = failure.detail(label, Vec::from_iter(list).join(", "));
            }
        }
        Self {
            failure,
            plan: plan.to_json(),
            reason: shortfall.main_reason().to_owned(),
            is_final: false,
            is_slower: slower.is_some(),
            older: older.program().to_owned(),
            offered: here[0].offered,
            cost: *cost,
        }
    }

    /// The lowest is the best example of its kind. The choice must not depend on timing or on shards.
    pub fn rank(&self) -> (bool, u64, &str) {
        (!self.is_final, self.offered, &self.plan)
    }

    /// The command that repeats the comparison, if the plan is in `file`.
    pub fn repeat_command(&self, file: &Path) -> String {
        command(["compare", &file.to_string_lossy(), "--with", &self.older.to_string_lossy()])
    }

    pub fn add_first_difference(&mut self, plan: &Plan, older: &OlderBuild) {
        let plan = &older.adapted(plan).unwrap_or_else(|| plan.clone());
        let text = match check::event_by_event(older.program(), plan, &RunSettings::default()) {
            Ok(Some(difference)) => {
                let details = difference.details.iter().filter(|(label, _)| *label != check::USUAL_CAUSES);
                let lines = details.map(|(label, text)| format!("{label}: {text}"));
                Vec::from_iter(lines).join("\n")
            }
            Ok(None) => return,
            Err(error) => format!("unknown, because {error}"),
        };
        self.failure.details.push(("first change", text));
    }

    /// The finding with its minimal case, or with the reason why it has none.
    pub fn shrunk(mut self, older: &OlderBuild, budget: &Budget, on_forced_exit: OnForcedExit<'_>) -> Self {
        match self.minimal_case(older, budget, on_forced_exit) {
            Ok(minimal) => self = minimal,
            // The signal has ended a run of the older build, so the error says nothing about the plan.
            Err(_) if signals::is_interrupted() => return self,
            Err(error) => self.failure.details.push((MINIMAL_CASE, format!("none: {error}"))),
        }
        Self { is_final: true, ..self }
    }

    fn minimal_case(
        &self,
        older: &OlderBuild,
        budget: &Budget,
        on_forced_exit: OnForcedExit<'_>,
    ) -> Result<Self> {
        let time = budget.time.checked_sub(self.cost * CONFIRMATIONS).ok_or("too little time was left")?;
        let shortfall_of = |plan: &Plan, outcome: &Outcome, run_settings: &RunSettings| {
            // Most candidates lose nothing, which saves starting the older build.
            let loses_nothing = outcome.intended < outcome.dispatched + MIN_MESSAGES;
            if !outcome.has_passed() || (loses_nothing && !self.is_slower) {
                return None;
            }
            match compare(older, plan, outcome, run_settings) {
                Comparison::Worse(shortfall) if shortfall.main_reason() == self.reason => Some(shortfall),
                _ => None,
            }
        };
        let is_worse = |plan: &Plan, outcome: &Outcome, run_settings: &RunSettings| {
            shortfall_of(plan, outcome, run_settings).is_some()
        };
        let criterion = Criterion::Other { name: FEWER_DELIVERIES, holds: &is_worse };
        let first_run = FirstRun { fingerprint: None, recording: None };
        let original = Plan::from_json(&self.plan)?;
        let budget = Budget { time, ..*budget };
        let minimal =
            shrink_from(&original, FEWER_DELIVERIES, first_run, criterion, &budget, on_forced_exit)?;

        let plan = Plan { shows: None, ..minimal.shrunk.plan.clone() };
        let run_settings = RunSettings::default();
        let shortfall = shortfall_of(&plan, &simulate(&plan, &run_settings)?, &run_settings);
        let mut finding = Self::new(&plan, &shortfall.ok_or("the difference did not repeat")?, older);
        finding.failure.saw.insert_str(0, "the minimal case of ");
        let details = &mut finding.failure.details;
        details.push((MINIMAL_CASE, minimal.summary()));
        if minimal.shrunk.to.actions + minimal.shrunk.to.faults <= MAX_LISTED_ITEMS {
            details.push((Failure::PLAN, plan.sentences().join("\n")));
        }
        let settings = changed_settings(&plan);
        if !settings.is_empty() {
            details.push((SETTINGS, settings.join(", ")));
        }
        finding.add_first_difference(&plan, older);
        Ok(finding)
    }
}

fn describe_range(runs: &[Delivery]) -> String {
    let delivered = || runs.iter().map(|run| run.delivered);
    let fewest = count(delivered().min().unwrap_or(0));
    let most = count(delivered().max().unwrap_or(0));
    if fewest == most { fewest } else { format!("{fewest} to {most}") }
}
