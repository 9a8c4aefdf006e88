//! A crash that a sweep adds to a plan. The result is an ordinary plan, which can be run, shrunk and stored
//! without the sweep.

use crate::plan::{Death, Fault, FaultKind, Phase, Plan, Survivors, When};
use crate::units::{FaultId, Life, NodeId};
use crate::world::disk::State;
use serde::{Deserialize, Serialize};
use std::fmt;

/// How long a node stays down after a crash that a sweep adds, in microseconds.
const DOWN_US: u64 = 20_000;

/// A crash that a sweep adds to a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SweptCrash {
    /// Where it strikes.
    pub at: When,
    /// The kind of crash.
    pub death: Death,
    /// The number of unflushed disk changes, and which of them survive.
    pub survivors: Survivors,
    /// A hash of the disk image that this crash should leave, as predicted by the run that found the crash
    /// point. The sweep compares it with the image that the crash really leaves.
    pub state: State,
    /// The plan's own crashes at the same point, which this one replaces.
    pub instead_of: Vec<FaultId>,
}

impl SweptCrash {
    /// The node and incarnation that it ends.
    pub(super) fn incarnation(&self) -> (NodeId, Life) {
        self.at.life().expect("a swept crash has a trigger in an incarnation")
    }
}

impl fmt::Display for SweptCrash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, Life(boot)) = self.incarnation();
        let kind = self.death.id().replace('-', " ");
        write!(f, "{kind} of {node} in boot {boot} ")?;
        match self.at {
            When::Operation { operation, phase, .. } => {
                let phase = match phase {
                    Phase::Before => "before",
                    Phase::Partly => "within",
                    Phase::After => "after",
                };
                write!(f, "{phase} operation {operation}")?;
            }
            When::Step { step, count, .. } => write!(f, "at step {} {count}", step.id())?,
            When::Result { number, .. } => write!(f, "after result {}", number + 1)?,
            When::Time { .. } | When::Poll { .. } => {
                unreachable!("a sweep strikes at operations, steps and results")
            }
        }
        match self.survivors.of {
            0 => Ok(()),
            total => write!(f, ", keeping {} of {total} changes", self.survivors.kept.len()),
        }
    }
}

/// Returns the plan with these crashes added.
pub(super) fn struck(plan: &Plan, crashes: &[SweptCrash]) -> Plan {
    let ids = first_free_id(plan)..;
    let mut plan = plan.clone();
    plan.faults.retain(|fault| !crashes.iter().any(|crash| crash.instead_of.contains(&fault.id)));
    for (crash, id) in crashes.iter().zip(ids) {
        let (node, _) = crash.incarnation();
        let survivors = Some(crash.survivors.clone());
        let kind = FaultKind::Crash { node, death: crash.death, down_us: DOWN_US, survivors };
        plan.faults.push(Fault::new(FaultId(id), crash.at, kind, None));
    }
    plan
}

/// An id above those of all faults in the plan.
pub(super) fn first_free_id(plan: &Plan) -> u32 {
    plan.faults.iter().map(|fault| fault.id.0.saturating_add(1)).max().unwrap_or(0)
}
