//! The top-level fields that a program adds to a plan. [`Plan::own`] stores them as JSON.

use super::guarantee::Guarantee;
use crate::plan::{Plan, is_default};
use crate::units::NodeId;
use serde::{Deserialize, Serialize};

/// Fields that have their default are omitted from the plan.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PlanFields {
    #[serde(skip_serializing_if = "is_default")]
    pub(super) guarantee: Guarantee,
    /// Whether the disk operations of a boot take no simulated time. In effect, the plan's actions and faults
    /// then wait for a node that is starting.
    #[serde(skip_serializing_if = "is_default")]
    pub instant_boots: bool,
    /// Makes the timers of an idle external program fire ever more rarely until the faults end. They start again
    /// at their own pace at this time.
    #[serde(skip_serializing_if = "is_default")]
    pub coarse_timers_from_us: Option<u64>,
    /// Whether only node 0 runs an external program, unless that numbers its own packets. The other nodes can then
    /// only send.
    #[serde(skip_serializing_if = "is_default")]
    pub runs_only_receiver: bool,
    /// The node that runs the server of an external program.
    #[serde(skip_serializing_if = "is_default")]
    pub server: Option<NodeId>,
    /// The longest time that a call to that server or a reply takes.
    #[serde(skip_serializing_if = "is_default")]
    pub call_latency_us: u64,
    /// The time that a replica may take to recover from a failed connection to that server. With 0, recovery
    /// is not timed, and a replica may refuse only the request that met the failure.
    #[serde(skip_serializing_if = "is_default")]
    pub recovery_ms: u64,
    /// The time that an HTTP service gets for its background work, before its effects are counted.
    #[serde(skip_serializing_if = "is_default")]
    pub settle_ms: u64,
    /// How long a missing effect of an HTTP service is awaited after `recovery_ms`.
    #[serde(skip_serializing_if = "is_default")]
    pub overtime_ms: u64,
    /// Whether an effect that comes in that time is no violation.
    #[serde(skip_serializing_if = "is_default")]
    pub may_be_late: bool,
    /// Whether a worker is watched for repeated effects only for `recovery_ms`, without `overtime_ms`.
    #[serde(skip_serializing_if = "is_default")]
    pub watches_briefly: bool,
    /// Whether a message that is due waits until its sending node is ready. The senders of an HTTP service are not
    /// really part of it.
    #[serde(skip_serializing_if = "is_default")]
    pub sends_wait: bool,
    /// Whether a failed flush of an external program reaches the simulated disk.
    #[serde(skip_serializing_if = "is_default")]
    pub drops_failed_pages: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub lost_replies: LostReplies,
    /// In an experiment: the sender whose numbers an external program sees shifted, so that no other sender has them.
    #[serde(skip_serializing_if = "is_default")]
    pub renumbered_sender: Option<NodeId>,
}

/// Which external programs lose some of the replies of their verdicts.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LostReplies {
    #[default]
    Never,
    /// Those that declare `lossy_replies`.
    IfDeclared,
    /// Also those whose sender takes a reply for an acknowledgement.
    IfAcknowledging,
}

impl PlanFields {
    /// Reads the fields of a plan that has passed `Plan::check`.
    pub fn of(plan: &Plan) -> Self {
        // A direct implementation of `Protection` has other plan fields, and may still use the default
        // invariants.
        plan.own.read().unwrap_or_default()
    }
}
