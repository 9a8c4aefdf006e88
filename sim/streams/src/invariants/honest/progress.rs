//! How far one node has come with one transaction, which decides whether it may take a copy for a duplicate.

use super::NecessaryLoss;
use crate::invariants::prelude::*;

/// Mail that is admitted from the inbox is in custody, so only its take is an operation that can lose it.
#[derive(Default)]
pub(super) struct Progress {
    /// Whether the node has acted on it or stored it as mail, or a violation has been reported for it.
    pub is_settled: bool,
    /// Why the node may remember it without having acted on it.
    pub interruption: Option<NecessaryLoss>,
    /// The boot that the remaining fields describe.
    life: Life,
    pub unanswered_admissions: u32,
    pub is_being_taken: bool,
    /// Whether a failed batch has left its change on the disk. It is undone in memory, so it explains nothing before
    /// the next boot.
    pub has_failed_batch: bool,
}

impl Progress {
    /// Applies the end of the previous boot, if `life` is a later one.
    pub fn enter(&mut self, life: Life) {
        if self.life == life {
            return;
        }
        if self.unanswered_admissions > 0 || self.is_being_taken {
            self.interruption = Some(NecessaryLoss::Crash);
        } else if self.has_failed_batch {
            self.interruption = Some(NecessaryLoss::FailedBatch);
        }
        *self =
            Self { is_settled: self.is_settled, interruption: self.interruption, life, ..Self::default() };
    }
}
