//! Tests the reasons of nodes whose state is hidden. A fault is an excuse only if the node serves without it.

use super::{Excused, Reason};
use crate::figures::{Figure, Shape};
use crate::invariants::of_world::{DELIVERS, READY};
use crate::metrics::stored::REFUTED_EXCUSES;
use crate::metrics::{FULL_DISK, plan_without};
use crate::outcome::{Outcome, Violation};
use crate::plan::{DiskFault, FaultKind, Plan};

/// The plan in which a node has failed without its excuses, if `outcome` has such a violation.
pub fn plan_without_excuses(original: &Plan, outcome: &Outcome) -> Option<Plan> {
    let refuted = outcome.readings().refuted_excuses;
    let mut plan = None;
    for reason in [Reason::NoSpace, Reason::Damaged, Reason::Clock, Reason::DiskError] {
        if refuted.of(reason.id()) > 0 {
            let experiment = Experiment::new(plan.as_ref().unwrap_or(original), reason);
            plan = experiment.map(|experiment| experiment.plan).or(plan);
        }
    }
    plan
}

pub(crate) struct Experiment {
    /// The plan without the cause of `reason`.
    pub plan: Plan,
    reason: Reason,
    removed: &'static str,
}

impl Experiment {
    /// One experiment for each of the reasons that needs one.
    pub fn all(plan: &Plan, excused: &Excused) -> Vec<Self> {
        if plan.protection.can_check_rest() {
            return Vec::new();
        }
        let reasons = crate::sorted::SortedSet::from_iter(excused.iter().map(|(_, reason)| *reason));
        reasons.into_iter().filter_map(|reason| Self::new(plan, reason)).collect()
    }

    fn new(original: &Plan, reason: Reason) -> Option<Self> {
        let faults = original.faults.iter().filter(|fault| reason_from(&fault.kind) == Some(reason));
        let mut kinds = Vec::from_iter(faults.map(|fault| original.describe_fault(fault).kind));
        let removed = match reason {
            Reason::Damaged => "the faults that damage data",
            Reason::DiskError => "the disk errors",
            Reason::Clock => {
                kinds.extend(original.initial_clock_faults().iter().map(|fault| fault.kind));
                "the errors of the clocks"
            }
            Reason::NoSpace => {
                kinds.push(FULL_DISK);
                "the limit on disk space"
            }
            _ => return None,
        };
        Some(Self { plan: plan_without(original, &kinds)?, reason, removed })
    }

    /// The metric for a run whose excuse this has refuted. `repeat` may have refuted further ones.
    pub fn figure(&self, repeat: &Outcome) -> (&'static str, Figure) {
        let refuted = repeat.readings().refuted_excuses;
        let further = Reason::IDS.iter().copied().filter(|id| refuted.of(id) > 0);
        let counts = further.chain([self.reason.id()]).map(|id| (id, 1)).collect();
        (
            REFUTED_EXCUSES,
            Figure::new("Excuses that a run without their cause refuted", "runs", Shape::Counts(counts)),
        )
    }

    /// The violation to report for the original plan, if one of this experiment refutes an excuse.
    pub(crate) fn refutation(&self, violation: &Violation, excused: &Excused) -> Option<Violation> {
        let was_excused = excused.contains(&(violation.node?, self.reason));
        let saw = format!("even without {}, {}", self.removed, violation.saw);
        (was_excused && [READY.id, DELIVERS.id].contains(&violation.invariant))
            .then_some(Violation { saw, ..*violation })
    }
}

const fn reason_from(fault: &FaultKind) -> Option<Reason> {
    use DiskFault::{FlippedBit, LyingFlush, MisdirectedWrite};
    match fault {
        FaultKind::Disk { fault: FlippedBit | LyingFlush | MisdirectedWrite, .. } => Some(Reason::Damaged),
        FaultKind::Disk { .. } => Some(Reason::DiskError),
        FaultKind::Clock { .. } => Some(Reason::Clock),
        _ => None,
    }
}
