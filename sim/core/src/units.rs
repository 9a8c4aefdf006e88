//! Simulated time, and the ids of nodes, incarnations, messages and frames.

use groundhog_engine::streams::key::Class;
use serde::{Deserialize, Serialize};
use std::fmt;

/// True simulated time in nanoseconds since the run began. Nodes cannot read it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SimTime(pub u64);

impl SimTime {
    /// Converts from microseconds, the unit used in plans.
    pub const fn from_us(us: u64) -> Self {
        Self(us.saturating_mul(1_000))
    }

    /// Whole microseconds, rounded down.
    pub const fn as_us(self) -> u64 {
        self.0 / 1_000
    }

    /// This instant moved forward, saturating.
    #[must_use]
    pub const fn plus_ns(self, ns: u64) -> Self {
        Self(self.0.saturating_add(ns))
    }
}

impl fmt::Display for SimTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.as_us() / 1_000_000;
        let micros = self.as_us() % 1_000_000;
        write!(f, "{seconds}.{micros:06} s")
    }
}

/// A node's index in the plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub u16);

impl NodeId {
    /// The id as an index into per-node lists.
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {}", self.0)
    }
}

/// The number of an incarnation of a node, which lasts from boot to crash. The first is 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Life(pub u32);

/// An action of the plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ActionId(pub u32);

/// A fault of the plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FaultId(pub u32);

/// Identifies a message of the workload. It stays the same if the shrinker removes other actions or later
/// messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageId {
    /// The action that sends it.
    pub action: ActionId,
    /// Its index in the action's burst.
    pub ordinal: u32,
}

/// Why a message is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MessageKind {
    Workload,
    /// It measures when a node serves its sender again, in a second run of the plan.
    Probe,
    /// It checks that its route is served, after the work of the run.
    Retry,
}

/// The messages of one lane from one sender to one receiver.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[doc(hidden)]
pub struct Route {
    pub from: NodeId,
    pub to: NodeId,
    pub lane: Lane,
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.action.0, self.ordinal)
    }
}

/// Identifies a frame in events. Frames are numbered in the order of sending.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FrameNumber(pub u64);

/// The traffic class of a frame. Each protection names its own lanes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lane(pub u8);

/// The copy number of a message that an attacker replayed or forged. Genuine copies are numbered from 0.
pub const REPLAYED: u32 = u32::MAX;

/// The copy number of mail that a node fetched from a carrier.
#[doc(hidden)]
pub const FETCHED: u32 = REPLAYED - 1;

/// True wall time when a run begins: 2026-01-01 00:00:00 UTC, in milliseconds since the Unix epoch.
pub const EPOCH_MS: u64 = 1_767_225_600_000;

/// The most that a clock can run fast or slow, in parts per million. It limits the sum of the clock's planned
/// drift and its drift faults.
pub(crate) const MAX_DRIFT_PPM: i64 = 500_000;

// Events encode only the ordinal of a message, so each kind has its own range of them.
const FIRST_PROBE: u32 = 1 << 31;
const FIRST_RETRY: u32 = 3_000_000_000;

impl MessageKind {
    const fn first_ordinal(self) -> u32 {
        match self {
            Self::Workload => 0,
            Self::Probe => FIRST_PROBE,
            Self::Retry => FIRST_RETRY,
        }
    }
}

impl MessageId {
    /// The message of this kind and index that repeats the action of `self`.
    pub(crate) const fn repeated_as(self, kind: MessageKind, index: usize) -> Self {
        Self { ordinal: kind.first_ordinal() + index as u32, ..self }
    }

    pub(crate) const fn kind(self) -> MessageKind {
        match self.ordinal {
            ..FIRST_PROBE => MessageKind::Workload,
            FIRST_PROBE..FIRST_RETRY => MessageKind::Probe,
            FIRST_RETRY.. => MessageKind::Retry,
        }
    }

    /// The index that [`Self::repeated_as`] was given.
    pub(crate) const fn index(self) -> usize {
        (self.ordinal - self.kind().first_ordinal()) as usize
    }

    pub(crate) const fn is_probe(self) -> bool {
        matches!(self.kind(), MessageKind::Probe)
    }

    /// Whether it was sent after the work of its run, to check that its route is served.
    #[doc(hidden)]
    pub const fn is_retry(self) -> bool {
        matches!(self.kind(), MessageKind::Retry)
    }
}

/// The network knows a class only as the index of its lane.
impl From<Class> for Lane {
    fn from(class: Class) -> Self {
        Self(class as u8)
    }
}

impl From<Lane> for Class {
    fn from(Lane(number): Lane) -> Self {
        Self::ALL[usize::from(number)]
    }
}
