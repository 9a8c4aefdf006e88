//! The size of a plan in the terms that people read. The shrinker itself compares plans by `Weight`.

use crate::plan::Plan;
use serde::Serialize;

/// The size of a plan, as shown in reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Size {
    /// The number of actions.
    pub actions: usize,
    /// The number of messages that they send, not counting copies.
    pub messages: u64,
    /// The number of faults.
    pub faults: usize,
    /// The number of nodes.
    pub nodes: usize,
    /// Simulated time that it covers, in microseconds.
    pub covered_us: u64,
}

impl Size {
    /// The size of a plan.
    pub fn of(plan: &Plan) -> Self {
        Self {
            actions: plan.actions.len(),
            messages: plan.actions.iter().map(|action| action.act.common().count).sum(),
            faults: plan.faults.len(),
            nodes: plan.nodes.len(),
            covered_us: plan.end_us,
        }
    }
}
