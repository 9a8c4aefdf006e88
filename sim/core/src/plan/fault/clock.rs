//! The kinds of clock fault, and the words that describe them.

use crate::units::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How a clock misbehaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[doc(hidden)]
pub enum ClockFault {
    /// The wall clock steps at once, and stays wrong until all faults end.
    Step {
        /// Forwards, or backwards when negative.
        by_ms: i64,
    },
    /// Both the wall clock and the monotonic clock run at a wrong rate while this lasts.
    Drift {
        /// Parts per million.
        ppm: i32,
    },
    /// The wall clock is frozen while this lasts, and then steps to where it would have been.
    Freeze,
    /// The machine is paused while this lasts: the wall clock moves on, the monotonic clock and the node's
    /// tasks do not.
    Pause,
    /// After the node's next power failure, the wall clock is behind by `by_ms` (a restored snapshot).
    BehindAtBoot {
        /// The lag, in milliseconds.
        by_ms: u64,
    },
}

impl ClockFault {
    /// The id under which this kind of fault is counted.
    pub(super) const fn id(self) -> &'static str {
        match self {
            Self::Step { .. } => "clock-step",
            Self::Drift { .. } => "clock-drift",
            Self::Freeze => "clock-frozen",
            Self::Pause => "machine-paused",
            Self::BehindAtBoot { .. } => "clock-behind-at-boot",
        }
    }

    pub(super) fn describe(self, node: NodeId) -> String {
        match self {
            Self::Step { by_ms } => format!("the wall clock of {node} jumps by {by_ms} ms"),
            Self::Drift { ppm } => format!("the clocks of {node} run {ppm:+} ppm off"),
            Self::Freeze => format!("the wall clock of {node} is frozen"),
            Self::Pause => format!("the machine of {node} is paused"),
            Self::BehindAtBoot { by_ms } => {
                format!("the wall clock of {node} is {by_ms} ms behind at its first boot")
            }
        }
    }
}
