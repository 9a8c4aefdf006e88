//! The faults of a plan. Each has a start ([`When`]), an effect ([`FaultKind`]), and possibly an end.

pub mod clock;
mod description;
pub mod disk;
mod json;
pub mod link;

pub use clock::ClockFault;
pub use disk::{DiskFault, DiskOperation};
pub use json::check_fault_kind;
pub use link::LinkFault;

use super::Entry;
use super::crash_model::Trigger;
use crate::units::{FaultId, Life, NodeId};
use groundhog_engine::host::observe::Step;
pub use groundhog_engine::streams::key::Table;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Fault {
    /// Its id, which stays the same when the shrinker removes other faults.
    pub id: FaultId,
    /// When it begins.
    pub at: When,
    /// What it does.
    #[serde(flatten)]
    pub kind: FaultKind,
    /// When it ends, if it has a duration. All faults end by the plan's `quiesce_us`. If a crash waits for a
    /// trigger, such as a step of a commit, this is the deadline at which it strikes anyway.
    pub until_us: Option<u64>,
    /// What a crash waits for between its time and `until_us`. Any other fault ignores it.
    #[serde(skip)]
    pub trigger: Option<Trigger>,
}

impl Fault {
    /// Creates a fault that waits for no trigger.
    pub const fn new(id: FaultId, at: When, kind: FaultKind, until_us: Option<u64>) -> Self {
        Self { id, at, kind, until_us, trigger: None }
    }
}

/// When a fault begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "`at` must be {time_us}, {node, life, operation, phase}, {node, life, step, table, count} or {node, life, poll}"
)]
#[doc(hidden)]
pub enum When {
    /// At a true simulated time.
    Time {
        /// The time.
        #[serde(rename = "time_us")]
        us: u64,
    },
    /// At one disk operation of one incarnation. Operations are numbered from 0 in order of submission.
    Operation {
        /// The node that owns the disk.
        node: NodeId,
        /// The node's incarnation.
        life: Life,
        /// The operation's number.
        operation: u64,
        /// The point within the operation.
        phase: Phase,
    },
    /// When the engine of one incarnation reports a step for the `count`-th time. If `table` is given, only
    /// steps that touch it are counted.
    Step {
        /// The node that runs the engine.
        node: NodeId,
        /// The node's incarnation.
        life: Life,
        /// The step of a commit or of opening the store, such as `renamed`.
        step: Step,
        /// Only steps that touch this table.
        table: Option<Table>,
        /// Which occurrence of the step, from 1.
        count: u32,
    },
    /// After one result of an incarnation. Results are numbered from 0.
    Result {
        /// The node that reports the result.
        node: NodeId,
        /// The node's incarnation.
        life: Life,
        /// The result's number.
        #[serde(rename = "poll", with = "json::result_as_poll")]
        number: u64,
    },
    /// At one poll of an incarnation's tasks. Polls are numbered from 0.
    Poll {
        /// The node that runs the tasks.
        node: NodeId,
        /// The node's incarnation.
        life: Life,
        /// The poll's number.
        poll: u64,
    },
}

impl When {
    /// The node and incarnation that it refers to, or `None` for a time.
    pub const fn life(&self) -> Option<(NodeId, Life)> {
        match *self {
            Self::Time { .. } => None,
            Self::Operation { node, life, .. }
            | Self::Step { node, life, .. }
            | Self::Result { node, life, .. }
            | Self::Poll { node, life, .. } => Some((node, life)),
        }
    }
}

/// The point within a disk operation at which a crash happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[doc(hidden)]
pub enum Phase {
    /// The operation has no effect.
    Before,
    /// A write takes effect in part. Any other operation may or may not take effect.
    Partly,
    /// The operation takes full effect, but does not return.
    After,
}

/// The kind of crash that ends an incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[doc(hidden)]
pub enum Death {
    /// The process crashes. The kernel, its page cache and the wall clock are unaffected.
    Process,
    /// The machine loses power.
    Power,
}

/// Fixes the random choices of a crash, and so selects one surviving disk image.
///
/// Each choice keeps or loses one change. The list of choices does not depend on their outcomes, so each has
/// a fixed index, in this order:
///
/// 1. the changes of the operation that the crash interrupts;
/// 2. those of each other operation in flight, in order of submission;
/// 3. in a power failure, the unflushed changes: name changes in order of issue, then sizes and sectors by
///    file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct Survivors {
    /// The number of choices that are specified. Any further change is lost.
    pub of: u32,
    /// The indices of the changes that survive or take effect, from 0 and ascending. The others are lost.
    pub kept: Vec<u32>,
}

// With `remote = "Self"`, serde derives inherent functions instead of its traits. The module `json`
// implements the traits: it calls those functions for the built-in kinds, and handles `Own` itself.
/// What a fault does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields, remote = "Self")]
#[doc(hidden)]
pub enum FaultKind {
    /// Crashes the node, which boots again after `down_us`.
    Crash {
        /// The node that crashes.
        node: NodeId,
        /// The kind of crash.
        death: Death,
        /// How long the node is down.
        #[schemars(extend("default" = 50_000))]
        down_us: u64,
        /// The disk changes that survive. If omitted, they are sampled from the seed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schemars(skip)]
        survivors: Option<Survivors>,
    },
    /// The node's disk misbehaves.
    Disk {
        /// The node that owns the disk.
        node: NodeId,
        /// The kind of disk fault.
        fault: DiskFault,
        /// The kinds of operation that it affects. Empty means all that it can affect.
        #[schemars(extend("default" = []))]
        operations: Vec<DiskOperation>,
        /// The number of matching operations to skip first.
        #[schemars(extend("default" = 0))]
        skip: u32,
        /// The number of operations that it affects; 0 for all until it ends.
        #[schemars(extend("default" = 0))]
        count: u32,
    },
    /// A link misbehaves, in one direction or both.
    Link {
        /// One end; with `one_way`, the sending one.
        from: NodeId,
        /// The other end.
        to: NodeId,
        /// Selects one of the links between the two nodes. If omitted, all are affected.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schemars(skip)]
        number: Option<u8>,
        /// Whether only `from -> to` is affected.
        #[schemars(extend("default" = false))]
        one_way: bool,
        /// The kind of link fault.
        fault: LinkFault,
    },
    /// A node's clock misbehaves.
    Clock {
        /// The affected node.
        node: NodeId,
        /// The kind of clock fault.
        fault: ClockFault,
    },
    /// The node's processors are slower while this lasts.
    SlowProcessor {
        /// The affected node.
        node: NodeId,
        /// How many times slower, at least 2.
        #[schemars(range(min = 2, max = 100_000), extend("default" = 8))]
        factor: u32,
    },
    /// A protection-specific fault, as JSON.
    #[serde(skip)]
    Own(Entry),
}

impl FaultKind {
    /// The affected nodes. A protection-specific fault names its node in the field `node`.
    pub fn nodes(&self) -> Vec<NodeId> {
        match self {
            Self::Crash { node, .. }
            | Self::Disk { node, .. }
            | Self::Clock { node, .. }
            | Self::SlowProcessor { node, .. } => vec![*node],
            Self::Link { from, to, .. } => vec![*from, *to],
            Self::Own(own) => vec![own.common().node],
        }
    }
}

impl Death {
    /// The id under which this kind of crash is counted.
    pub const fn id(self) -> &'static str {
        match self {
            Death::Process => "process-crash",
            Death::Power => "power-failure",
        }
    }
}
