//! Traces a plan's actions and faults back to the entries of its script, to report those that did not happen as
//! they were written.

use super::SECTION;
use crate::figures::{Cell, Figure, Shape};
use crate::outcome::{FaultSpan, Outcome};
use crate::plan::crash_model::Point;
use crate::plan::{Adjustment, ClockFault, Death, Fault, FaultKind, Plan, PlanError, When, is_default};
use crate::units::{ActionId, FaultId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The id of the metric that counts the [`IneffectiveItems`] of each entry, and the name of its column.
pub(crate) const INEFFECTIVE: &str = "without-target";

/// What one entry has become.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EntryTrace {
    #[serde(rename = "do")]
    pub kind: String,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) actions: Vec<ActionId>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) faults: Vec<FaultId>,
    /// The number of nodes whose clock it has set.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) clocks: usize,
    /// Why it cannot be applied. Generation cannot fail, so this makes the plan invalid instead.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) problem: Option<String>,
}

impl EntryTrace {
    pub(super) fn new(kind: &str) -> Self {
        Self { kind: kind.to_owned(), ..Self::default() }
    }

    fn size(&self) -> u64 {
        (self.actions.len() + self.faults.len() + self.clocks) as u64
    }
}

/// The actions and faults of a run that found nothing to act on.
#[derive(Debug, Default)]
pub struct IneffectiveItems {
    /// Whether that is true of the repetition of an action that is being performed.
    pub is_current_action: bool,
    /// By index in the plan, whether any repetition of an action had an effect.
    has_effect: Vec<bool>,
    pub faults: BTreeSet<FaultId>,
}

impl IneffectiveItems {
    /// Call this after each repetition of the action at `index`.
    pub fn end_action(&mut self, index: usize) {
        if self.has_effect.len() <= index {
            self.has_effect.resize(index + 1, false);
        }
        self.has_effect[index] |= !self.is_current_action;
    }

    /// Adds a metric to the outcome if any of them belongs to the plan's script.
    pub fn report(&self, plan: &Plan, outcome: &mut Outcome) {
        let is_ineffective = |id: &&ActionId| {
            let index = plan.actions.binary_search_by_key(*id, |action| action.id);
            index.is_ok_and(|index| self.has_effect.get(index) != Some(&true))
        };
        let mut rows = BTreeMap::new();
        for (trace, index) in plan.script.iter().zip(0..) {
            let faults = trace.faults.iter().filter(|id| self.faults.contains(id)).count();
            let count = faults + trace.actions.iter().filter(is_ineffective).count();
            if count > 0 {
                rows.insert(index, vec![Cell::Count(count as u64)]);
            }
        }
        if !rows.is_empty() {
            let table = Shape::Table { columns: &[INEFFECTIVE], rows };
            outcome.figures.insert(
                INEFFECTIVE,
                Figure::new("Script entries that found nothing to act on", "entry", table),
            );
        }
    }
}

impl Plan {
    pub(in crate::plan) fn check_script(&self) -> Result<(), PlanError> {
        for (index, trace) in self.script.iter().enumerate() {
            if let Some(problem) = &trace.problem {
                return Err(PlanError::wrong(format_args!("{SECTION}.{index}"), problem));
            }
        }
        Ok(())
    }

    /// The faults that come from its script.
    pub fn scripted_faults(&self) -> BTreeSet<FaultId> {
        self.script.iter().flat_map(|trace| &trace.faults).copied().collect()
    }

    pub fn has_script(&self) -> bool {
        !self.script.is_empty()
    }

    pub(crate) fn is_part_of_entry(&self, fault: FaultId, kind: &str) -> bool {
        self.script.iter().any(|trace| trace.kind == kind && trace.faults.contains(&fault))
    }

    /// Whether its script has an entry of this kind.
    pub fn has_scripted(&self, kind: &str) -> bool {
        self.script.iter().any(|trace| trace.kind == kind)
    }

    /// One note for each way in which a run departed from an entry of the script. A run that was cut short has
    /// none.
    pub fn missed_entries(&self, outcome: &Outcome) -> Vec<Adjustment> {
        let traces = &self.script;
        if traces.is_empty() || outcome.cut.is_some() {
            return Vec::new();
        }
        let run = FinishedRun::new(self, outcome);
        let mut notes = Vec::new();
        for (trace, index) in traces.iter().zip(0..) {
            let total = trace.size();
            let mut misses = run.missed_faults(trace);
            let ineffective = run.ineffective_items.get(&index).copied().unwrap_or(0);
            if ineffective > 0 || total == 0 {
                let miss =
                    "never struck, because a node was down or the packet, mail, record or link did not exist";
                misses.insert(miss.to_owned(), ineffective);
            }
            for (miss, count) in misses {
                let extent = if count < total { "a part of " } else { "" };
                notes.push(Adjustment::note(
                    &format!("{SECTION}.{index}"),
                    &format!("{extent}{} {miss}", trace.kind),
                ));
            }
        }
        notes
    }

    /// The kind of each entry of the script, and whether any part of that entry struck in a finished run.
    pub fn struck_entries(&self, outcome: &Outcome) -> Vec<(&str, bool)> {
        let run = FinishedRun::new(self, outcome);
        let mut entries = Vec::new();
        for (trace, index) in self.script.iter().zip(0..) {
            let faults = trace.faults.iter().filter_map(|id| run.faults.get(id));
            let missed = faults.filter(|fault| run.why_never_struck(fault).is_some()).count() as u64;
            let ineffective = run.ineffective_items.get(&index).copied().unwrap_or(0);
            entries.push((trace.kind.as_str(), missed + ineffective < trace.size()));
        }
        entries
    }
}

struct FinishedRun<'a> {
    plan: &'a Plan,
    faults: BTreeMap<FaultId, &'a Fault>,
    spans: BTreeMap<FaultId, &'a FaultSpan>,
    ineffective_items: BTreeMap<u64, u64>,
}

impl<'a> FinishedRun<'a> {
    fn new(plan: &'a Plan, outcome: &'a Outcome) -> Self {
        Self {
            plan,
            faults: plan.faults.iter().map(|fault| (fault.id, fault)).collect(),
            // A fault can have several spans, of which the first is kept.
            spans: outcome.fault_spans.iter().rev().map(|span| (span.fault, span)).collect(),
            ineffective_items: outcome.readings().ineffective_items,
        }
    }

    /// Counts the faults of an entry by how they departed from it.
    fn missed_faults(&self, trace: &EntryTrace) -> BTreeMap<String, u64> {
        let faults = trace.faults.iter().filter_map(|id| self.faults.get(id).copied());
        let mut misses = BTreeMap::new();
        for repetition in Vec::from_iter(faults).chunk_by(|fault, next| fault.at == next.at) {
            let spans = repetition.iter().filter_map(|fault| self.spans.get(&fault.id));
            let first_us = spans.map(|span| span.from.as_us()).min().unwrap_or(0);
            for miss in repetition.iter().filter_map(|fault| self.describe_miss(fault, first_us)) {
                *misses.entry(miss).or_default() += 1;
            }
        }
        misses
    }

    /// The reason as the end of a sentence, which is empty if it is unknown. `None` if the fault has struck.
    fn why_never_struck(&self, fault: &Fault) -> Option<&'static str> {
        match (self.spans.get(&fault.id), &fault.kind) {
            (None, FaultKind::Disk { .. }) => Some(", because it met no disk operation that it affects"),
            (None, FaultKind::Crash { .. }) => Some(", because its node was down"),
            (None, _) => Some(""),
            (Some(span), FaultKind::Clock { node, fault: ClockFault::BehindAtBoot { .. } }) => {
                let reboots_machine = |other: &&Fault| {
                    matches!(other.kind, FaultKind::Crash { node: crashed, death: Death::Power, .. } if crashed == *node)
                        && self.spans.get(&other.id).is_some_and(|outage| outage.until >= span.from)
                };
                let has_boot = self.faults.values().any(reboots_machine);
                (!has_boot).then_some(", because no power failure followed")
            }
            (Some(_), _) => None,
        }
    }

    /// `first_us` is when the first fault of the same repetition struck.
    fn describe_miss(&self, fault: &Fault, first_us: u64) -> Option<String> {
        if let Some(reason) = self.why_never_struck(fault) {
            return Some(format!("never struck{reason}"));
        }
        let span = self.spans[&fault.id];
        let When::Time { us: at_us } = fault.at else { return None };
        let FaultKind::Crash { down_us, .. } = fault.kind else { return None };
        let trigger = self.plan.trigger(fault);
        let due_us = if trigger.is_some() { first_us } else { at_us };
        if let Some(trigger) = trigger
            && Some(first_us) >= fault.until_us
        {
            let point = match trigger.on {
                Point::Step { step, .. } => format!("step `{}`", step.id()),
                _ => "disk operation".to_owned(),
            };
            Some(format!("missed its {point}, and struck at the end of its wait"))
        } else if span.from.as_us() > due_us {
            Some("struck late, because its node was down".to_owned())
        } else {
            let is_cut_short = span.until.as_us() < due_us.saturating_add(down_us);
            is_cut_short.then(|| "ended early, because its node was restarted".to_owned())
        }
    }
}
