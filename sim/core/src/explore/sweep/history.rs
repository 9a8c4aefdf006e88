//! The faults that a sweep adds to a plan, and what the runs with them have found.

use super::crash::{SweptCrash, first_free_id, struck};
use super::{JobResult, Survey, Tally};
use crate::outcome::{Cut, Violation};
use crate::plan::{DiskFault, DiskOperation, Fault, FaultKind, Plan, When};
use crate::run::RunError;
use crate::sorted::{SharedSort, SortedSet};
use crate::units::{FaultId, Life, NodeId};
use crate::world::probe::ObservedCrash;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// A disk call that a sweep makes fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SweptError {
    pub at: When,
    pub operation: DiskOperation,
    pub fault: DiskFault,
}

impl SweptError {
    fn incarnation(&self) -> (NodeId, Life) {
        self.at.life().expect("a swept error has a trigger in an incarnation")
    }
}

impl fmt::Display for SweptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let When::Operation { node, life: Life(boot), operation: number, .. } = self.at else {
            unreachable!("a sweep fails operations");
        };
        let kind = self.operation.id().replace('-', " ");
        write!(f, "error of {node} in boot {boot} at operation {number} ({kind})")
    }
}

/// The crashes and disk errors of one node, each in order of occurrence.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct History {
    pub(super) crashes: Vec<SweptCrash>,
    /// Only a [`Tally`] is stored, and its histories have no errors.
    #[serde(skip)]
    pub(super) errors: Vec<SweptError>,
}

impl History {
    /// Returns the plan with these faults added. The errors get the ids after those of the crashes.
    pub fn added_to(&self, plan: &Plan) -> Plan {
        let ids = first_free_id(plan) + self.crashes.len() as u32..;
        let mut plan = struck(plan, &self.crashes);
        for (error, id) in self.errors.iter().zip(ids) {
            let (node, _) = error.incarnation();
            let operations = vec![error.operation];
            let kind = FaultKind::Disk { node, fault: error.fault, operations, skip: 0, count: 1 };
            plan.faults.push(Fault::new(FaultId(id), error.at, kind, None));
        }
        plan
    }

    /// The id that [`Self::added_to`] gives to the fault that occurs last.
    pub(super) fn last_fault(&self, plan: &Plan) -> Option<FaultId> {
        let last_error = self.errors.last().map(SweptError::incarnation);
        let ends_with_error = last_error > self.crashes.last().map(SweptCrash::incarnation);
        let count = self.crashes.len() + if ends_with_error { self.errors.len() } else { 0 };
        count.checked_sub(1).map(|index| FaultId(first_free_id(plan) + index as u32))
    }

    /// Whether every crash occurred and left the predicted state.
    fn matches_crashes(&self, plan: &Plan, observed: &[ObservedCrash]) -> bool {
        let first_id = first_free_id(plan);
        let observed = observed.iter().filter(|crash| crash.fault >= FaultId(first_id)).copied();
        let predicted = self.crashes.iter().zip((first_id..).map(FaultId)).map(|(crash, fault)| {
            let SweptCrash { survivors, state, .. } = crash;
            ObservedCrash { fault, of: survivors.of, state: *state }
        });
        if plan.protection.is_external() {
            // An external program's files may contain random bytes, so states cannot be compared between
            // runs. Compare only the number of unflushed changes (`of`).
            let without_state = |crash: ObservedCrash| (crash.fault, crash.of);
            return predicted.map(without_state).eq(observed.map(without_state));
        }
        predicted.eq(observed)
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let errors = self.errors.iter().map(|error| (error.incarnation(), error.to_string()));
        let crashes = self.crashes.iter().map(|crash| (crash.incarnation(), crash.to_string()));
        let mut faults: Vec<_> = errors.chain(crashes).collect();
        // The sort is stable, so the errors of a boot stay before the crash that ends it.
        faults.order_by_key(|(incarnation, _)| *incarnation);
        let descriptions: Vec<String> = faults.into_iter().map(|(_, description)| description).collect();
        f.write_str(&descriptions.join(", then "))
    }
}

/// A problem that a sweep found, with the number of runs that had it and one example.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Example {
    /// The number of runs that had the problem.
    pub runs: u64,
    /// The faults of the first such run.
    #[serde(rename = "deaths")]
    pub history: History,
    /// A one-line description of what that run showed.
    pub saw: String,
}

/// The problems that a sweep has found. The fields are those of [`Tally`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Findings {
    /// The violated invariants, by id.
    pub broken: BTreeMap<String, Example>,
    /// Runs that a limit cut short.
    pub cut: Option<Example>,
    /// Runs in which Groundhog itself failed, or a fault did not occur as predicted.
    pub failed: Option<Example>,
}

impl Findings {
    /// The findings of a sweep without disk errors.
    pub fn of_tally(tally: Tally) -> Self {
        Self { broken: tally.broken, cut: tally.cut, failed: tally.failed }
    }

    /// Adds the problems of a run of `plan` with `history`. Returns its result if it had none. Any other history
    /// gets no further faults.
    pub(super) fn add_run(
        &mut self,
        plan: &Plan,
        survey: &Survey,
        history: &History,
        result: Result<JobResult, RunError>,
    ) -> Option<JobResult> {
        let result = match result {
            Ok(result) => result,
            Err(error) => {
                count_run(&mut self.failed, history, error.to_string());
                return None;
            }
        };
        let has_new_violation = self.add_violations(survey, history, &result.violations);
        if let Some(cut) = &result.cut {
            count_run(&mut self.cut, history, describe_cut(cut));
            return None;
        }
        if !history.matches_crashes(plan, &result.probed.deaths) {
            self.add_misprediction(history);
            return None;
        }
        (!has_new_violation).then_some(result)
    }

    pub(super) fn add_misprediction(&mut self, history: &History) {
        let description = "a planned fault did not occur, or left an unexpected disk image";
        count_run(&mut self.failed, history, description.to_owned());
    }

    /// Counts a run once for each invariant that it violated, and returns whether there was one. Invariants
    /// that the survey already violates are ignored, because the added faults are not their cause.
    fn add_violations(&mut self, survey: &Survey, history: &History, violations: &[Violation]) -> bool {
        let mut counted = SortedSet::new();
        for violation in violations {
            if survey.breaks(violation.invariant) || !counted.insert(violation.invariant) {
                continue;
            }
            let new_example = || {
                let saw = format!("{} at {}", violation.saw, violation.at);
                Example { runs: 0, history: history.clone(), saw }
            };
            self.broken.entry(violation.invariant.to_owned()).or_insert_with(new_example).runs += 1;
        }
        !counted.is_empty()
    }
}

fn count_run(example: &mut Option<Example>, history: &History, saw: String) {
    example.get_or_insert_with(|| Example { runs: 0, history: history.clone(), saw }).runs += 1;
}

fn describe_cut(cut: &Cut) -> String {
    match cut {
        Cut::Polls { limit, .. } => format!("a run used more than {limit} polls"),
        Cut::Livelock { limit, .. } => format!("a run used more than {limit} polls at one instant"),
        Cut::Memory { limit_bytes } => format!("the process held more than {limit_bytes} bytes"),
        Cut::Watchdog { limit_ms } => format!("a run took more than {limit_ms} ms of real time"),
        Cut::Interrupted => "it was interrupted".to_owned(),
    }
}
