//! Tests the reasons of nodes whose state is hidden. A fault is an excuse only if the node serves without it.

use super::{Excused, Reason};
use crate::invariants::of_world::{DELIVERS, READY};
use crate::outcome::Violation;
use crate::plan::{ClockPlan, DiskFault, FaultKind, Plan};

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
        let mut plan = original.clone();
        plan.faults.retain(|fault| reason_from(&fault.kind) != Some(reason));
        let removed = match reason {
            Reason::Damaged => "the faults that damage data",
            Reason::DiskError => "the disk errors",
            Reason::Clock => {
                plan.nodes.iter_mut().for_each(|node| node.clock = ClockPlan::default());
                "the errors of the clocks"
            }
            Reason::NoSpace => {
                plan.profile.disk_capacity_bytes = 0;
                "the limit on disk space"
            }
            _ => return None,
        };
        (plan != *original).then_some(Self { plan, reason, removed })
    }

    /// The violation to report for the original plan, if one of this experiment refutes an excuse.
    pub fn refutation(&self, violation: &Violation, excused: &Excused) -> Option<Violation> {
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
