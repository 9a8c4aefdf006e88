//! The top-level plan fields of a program, which are stored in [`Plan::own`].

use super::guarantee::Guarantee;
use crate::plan::{Plan, is_default};
use crate::units::NodeId;
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PlanFields {
    #[serde(skip_serializing_if = "is_default")]
    pub(super) guarantee: Guarantee,
    /// Whether the plan waits for a node that is starting, because the disk operations of a boot take no simulated time.
    #[serde(skip_serializing_if = "is_default")]
    pub instant_boots: bool,
    /// The node that runs the server of an external program.
    #[serde(skip_serializing_if = "is_default")]
    pub server: Option<NodeId>,
    /// The longest time that a call to that server or a reply takes.
    #[serde(skip_serializing_if = "is_default")]
    pub call_latency_us: u64,
}

impl PlanFields {
    /// The fields of a checked plan.
    pub fn of(plan: &Plan) -> Self {
        // A direct implementation of `Protection` has other plan fields, and may still use the default invariants.
        plan.own.read().unwrap_or_default()
    }
}
