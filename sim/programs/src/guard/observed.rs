//! The events that a guard node records outside the engine, so that the invariants need not trust the engine.

use groundhog_core::ledger::event::{Copy as CopyLabel, Observation};
use groundhog_core::units::{EPOCH_MS, Life, MessageId, NodeId};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::identity::NodeLookup;
use groundhog_engine::units::{Sequence, WallMs};
use std::fmt;

groundhog_engine::events! {
    /// The signing and arrival of messages, as observed outside the engine.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    Observed,
    /// The kind of an [`Observed`] event.
    ObservedKind;

    /// A node has signed a message, so its sequence may now be known to others. `stamped` is the node's wall
    /// clock.
    Signed = 46 "sign" { message: MessageId, node: NodeId, life: Life, sequence: Sequence, stamped: WallMs, };
    /// A packet has arrived at its receiver, whose wall clock reads `now`.
    Arrived = 47 "arrive" { message: MessageId, node: NodeId, life: Life, copy: u32, now: WallMs, };
}

impl Observation for Observed {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        match *self {
            Self::Signed { node, life, .. } | Self::Arrived { node, life, .. } => (Some(node), Some(life)),
        }
    }
}

impl Reported for Observed {
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        match *self {
            Self::Signed { message, sequence, stamped, .. } => {
                write!(out, "message {message} as #{sequence}, stamped {}", ClockReading(stamped))
            }
            Self::Arrived { message, copy, now, .. } => {
                write!(out, "message {message}{}, clock {}", CopyLabel(copy), ClockReading(now))
            }
        }
    }
}

/// A wall time, shown in seconds since the true start of the run so that it can be compared with the time of
/// an event.
struct ClockReading(WallMs);

impl fmt::Display for ClockReading {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(WallMs(wall_ms)) = *self;
        let sign = if wall_ms < EPOCH_MS { "-" } else { "" };
        let ms = wall_ms.abs_diff(EPOCH_MS);
        write!(out, "{sign}{}.{:03} s", ms / 1_000, ms % 1_000)
    }
}
