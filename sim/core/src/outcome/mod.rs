//! The result of a run: violations, message counts and metrics.

#[doc(hidden)]
pub mod account;
#[doc(hidden)]
pub mod measurements;
#[doc(hidden)]
pub mod values;

use crate::figures::{ByName, Figure};
use crate::units::{FaultId, Life, NodeId, SimTime};
use crate::words::count;
use account::MessageAccount;
use measurements::{Measurements, RunPeriods};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// One violation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The invariant's id, such as `streams/at-most-once`.
    pub invariant: &'static str,
    /// True simulated time.
    #[serde(rename = "at_ns")]
    pub at: SimTime,
    /// The node involved, if there is a single one.
    pub node: Option<NodeId>,
    /// What the invariant saw, in one line.
    pub saw: String,
}

/// Why a run ended before its plan did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cut {
    /// The run used up its budget of task polls.
    Polls {
        /// The budget.
        limit: u64,
        /// The poll at which it was used up.
        last: Option<LastPoll>,
    },
    /// Tasks kept waking each other without simulated time advancing.
    Livelock {
        /// The limit on polls at one instant.
        limit: u64,
        /// The poll at which it was reached.
        last: Option<LastPoll>,
    },
    /// The run exceeded its memory limit.
    Memory {
        /// The limit.
        limit_bytes: u64,
    },
    /// The run exceeded its limit on real time.
    Watchdog {
        /// The limit.
        limit_ms: u64,
    },
    /// Interrupted from outside.
    Interrupted,
}

impl fmt::Display for Cut {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Polls { limit, .. } => write!(out, "more than {} polls", count(limit)),
            Self::Livelock { limit, .. } => {
                write!(out, "{} polls without advancing simulated time", count(limit))
            }
            Self::Memory { limit_bytes } => write!(out, "more than {} bytes of memory", count(limit_bytes)),
            Self::Watchdog { limit_ms } => write!(out, "more than {} ms of real time", count(limit_ms)),
            Self::Interrupted => out.write_str("interrupted"),
        }
    }
}

/// A poll of one task of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastPoll {
    /// The node.
    pub node: NodeId,
    /// The node's incarnation.
    pub life: Life,
    /// The task's name.
    pub task: String,
}

/// The interval in which a fault was active.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FaultSpan {
    /// The fault's id in the plan.
    pub fault: FaultId,
    /// Its kind, such as `power-failure`.
    pub kind: &'static str,
    /// A label such as `power failure, node 3`.
    pub label: String,
    /// The start.
    pub from: SimTime,
    /// The end. Equal to `from` for an instantaneous fault.
    pub until: SimTime,
}

impl FaultSpan {
    /// The kind of a disk error that followed an injected one. It has the id of the fault that caused the
    /// first error, but no entry of its own in the plan.
    #[doc(hidden)]
    pub const SECOND_DISK_ERROR: &'static str = "second-disk-error";
}

/// The result of one run. The serialised names of its fields are the labels in [`values`](Self::values).
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Outcome {
    /// SHA-256 over all events.
    #[serde(skip)]
    pub fingerprint: [u8; 32],
    /// A digest after every 1,024 events, used to find where two runs diverge.
    #[serde(skip)]
    pub checkpoints: Vec<[u8; 8]>,
    /// The number of events.
    pub events: u64,
    /// The events of the repeat that probed the recoveries, if there was one.
    #[doc(hidden)]
    #[serde(skip)]
    pub probing_events: u64,
    /// Simulated time covered.
    #[serde(rename = "simulated time")]
    pub covered: SimTime,
    /// The violations, in order of time.
    #[serde(rename = "violation")]
    pub violations: Vec<Violation>,
    /// Counts of tolerated deviations, by id.
    #[serde(rename = "deviation")]
    pub deviations: BTreeMap<&'static str, u64>,
    /// Counts of coverage points, by id.
    #[serde(rename = "point")]
    pub coverage: BTreeMap<&'static str, u64>,
    /// The faults that took effect, in order of their start.
    #[serde(rename = "fault")]
    pub fault_spans: Vec<FaultSpan>,
    /// Messages that the workload offered.
    #[serde(rename = "messages intended")]
    pub intended: u64,
    /// Messages dispatched at least once.
    #[serde(rename = "messages dispatched")]
    pub dispatched: u64,
    /// Messages lost, by cause.
    #[serde(rename = "lost by")]
    pub losses: BTreeMap<&'static str, u64>,
    /// Those messages in detail. It is empty if the protection has no instrument.
    #[doc(hidden)]
    pub account: MessageAccount,
    /// Arrivals that the protection decided on or held for an absent node. If zero, the run did not test the
    /// protection.
    pub arrived: u64,
    /// The length of the intervals into which each time series divides the run.
    #[serde(rename = "length of a slice")]
    pub slice_ns: u64,
    /// All other metrics, by id.
    #[serde(rename = "figure")]
    pub figures: ByName<Figure>,
    #[doc(hidden)]
    pub measurements: Measurements,
    #[doc(hidden)]
    pub periods: RunPeriods,
    /// Why the run ended early, if it did.
    #[serde(rename = "why it was cut")]
    pub cut: Option<Cut>,
}

impl Outcome {
    /// Whether the run completed without a violation.
    pub fn has_passed(&self) -> bool {
        self.violations.is_empty() && self.cut.is_none()
    }
}
