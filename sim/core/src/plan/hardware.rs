//! The simulated hardware of a plan: the nodes with their clocks, the speed of their disks and processors,
//! and the links between them.

use super::{NodeRole, is_default};
use crate::units::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct NodePlan {
    /// Its id, equal to its index.
    pub id: NodeId,
    /// Processor cores.
    pub cores: u8,
    /// The errors of its clocks.
    pub clock: ClockPlan,
    /// Only the plans of a scenario with flows or groups, or of one whose requirements name a group, have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<NodeRole>,
}

/// A node's clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct ClockPlan {
    /// Wall clock minus true time when the run begins.
    pub offset_ms: i64,
    /// The rate error of both the wall clock and the monotonic clock, in parts per million.
    pub drift_ppm: i32,
    /// The wall clock's error after each boot of the machine, until it is corrected.
    pub wrong_at_boot_ms: i64,
    /// The time from a boot until the correction; 0 if the clock is correct at boot.
    #[schemars(range(min = 1), extend("default" = 1_000_000))]
    pub corrected_after_us: u64,
}

/// The machines of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct Profile {
    /// Which unflushed changes can survive a power failure.
    pub disk: DiskProfile,
    /// The latencies of disk operations.
    pub disk_latency: DiskLatency,
    /// The processor time of each kind of work.
    pub costs: Costs,
    /// Space on each disk in bytes; 0 is unlimited.
    pub disk_capacity_bytes: u64,
    /// Names on the disks are compared ignoring case, as on a default APFS volume.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disk_ignores_case: bool,
}

/// Which unflushed changes can survive a power failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskProfile {
    /// Each name change, size change and sector survives or is lost independently.
    #[default]
    Strict,
    /// Like ext4 with `data=ordered`.
    Ordered,
}

/// The base latency of each kind of disk operation, in nanoseconds, and the random jitter that is added to
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct DiskLatency {
    /// Create, open, rename, remove, list, length, create directory, lock.
    pub metadata_ns: u64,
    /// Read or write, for each started 4 KiB.
    pub transfer_ns: u64,
    /// Flush of a file.
    pub flush_ns: u64,
    /// Flush of a directory.
    pub flush_directory_ns: u64,
    /// The maximum random extra latency, in thousandths of the base latency.
    pub jitter_per_mille: u32,
}

/// Processor costs in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct Costs {
    /// One signature made.
    pub signature_ns: u64,
    /// One signature verified.
    pub verification_ns: u64,
    /// 1,024 bytes hashed.
    pub hash_kib_ns: u64,
    /// 1,024 bytes encoded or decoded.
    pub code_kib_ns: u64,
    /// One message handled by the application.
    pub handler_ns: u64,
}

/// A link, which can carry a connection. Several links can join the same two nodes, and a link can join a
/// node to itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct LinkPlan {
    /// One end, the lower id.
    pub a: NodeId,
    /// The other end.
    pub b: NodeId,
    /// Distinguishes links between the same two nodes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub number: u8,
    /// Minimum one-way latency.
    pub latency_us: u64,
    /// Maximum random extra latency, sampled for each frame.
    pub jitter_us: u64,
    /// Bandwidth of each direction; 0 is unlimited.
    pub bandwidth_bytes_per_s: u64,
    /// The number of channels per connection, 1 to 4.
    pub channels: u8,
    /// Whether each channel delivers in order.
    pub ordered: bool,
    /// Share of frames lost throughout the run, per 1,000.
    pub loss_per_mille: u16,
    /// Share of frames duplicated throughout the run, per 1,000.
    pub duplicate_per_mille: u16,
}

impl LinkPlan {
    /// An ordered link with one channel, and without jitter, loss or a limit on its bandwidth.
    pub const fn plain(a: NodeId, b: NodeId, latency_us: u64) -> Self {
        Self {
            a,
            b,
            number: 0,
            latency_us,
            jitter_us: 0,
            bandwidth_bytes_per_s: 0,
            channels: 1,
            ordered: true,
            loss_per_mille: 0,
            duplicate_per_mille: 0,
        }
    }
}
