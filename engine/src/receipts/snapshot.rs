//! A copy of what a device holds, for a developer to look at.

use super::{Attempt, ReceiptsConfig};
use crate::identity::Did;
use crate::units::MonotonicNs;

/// The tables of one device.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// The sends that wait for a receipt.
    pub waits: Vec<Wait>,
    /// The seen table, most recent first.
    pub seen: Vec<Attempt>,
    /// The number of messages of each sender whose receipt or handler has not ended. `None` stands for all unproven
    /// senders.
    pub backlog: Vec<(Option<Did>, usize)>,
    /// The number of messages that wait for their sender's introduction.
    pub deferred: usize,
    /// The device's settings.
    pub config: ReceiptsConfig,
}

/// A send that waits for a receipt.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Wait {
    /// Its latest attempt.
    pub attempt: Attempt,
    /// True during the window of that attempt, and false during the delay after it.
    pub is_window_open: bool,
    /// When that window or delay ends.
    pub deadline: MonotonicNs,
}
