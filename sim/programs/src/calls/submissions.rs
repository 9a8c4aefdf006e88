//! The messages that a node with a store may have accepted: all that were submitted to it, and not refused since.

use groundhog_core::units::{Life, MessageId};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Identifies one submission to the window `W`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket<W> {
    window: W,
    sequence: u64,
    number: u64,
}

pub struct Submission {
    pub id: MessageId,
    pub life: Life,
    /// Whether its batch has failed. A later boot may still find it on the disk.
    has_failed: bool,
}

impl Submission {
    pub fn may_count_in(&self, life: Life) -> bool {
        !self.has_failed || self.life < life
    }
}

pub struct Submissions<W> {
    unrefused: BTreeMap<Ticket<W>, Submission>,
    total: u64,
}

impl<W> Default for Submissions<W> {
    fn default() -> Self {
        Self { unrefused: BTreeMap::new(), total: 0 }
    }
}

impl<W: Copy + Ord> Submissions<W> {
    pub fn add(&mut self, window: W, sequence: u64, id: MessageId, life: Life) -> Ticket<W> {
        let ticket = Ticket { window, sequence, number: self.total };
        self.total += 1;
        self.unrefused.insert(ticket, Submission { id, life, has_failed: false });
        ticket
    }

    /// A refusal changes no window, unless it is the failure of a batch.
    pub fn refuse(&mut self, ticket: Ticket<W>, has_batch_failed: bool) {
        let submission = self.unrefused.remove(&ticket).expect("a submission has one result");
        if has_batch_failed {
            self.unrefused.insert(ticket, Submission { has_failed: true, ..submission });
        }
    }

    pub fn within(&self, window: W, sequences: RangeInclusive<u64>) -> impl Iterator<Item = &Submission> {
        let first = Ticket { window, sequence: *sequences.start(), number: 0 };
        let last = Ticket { window, sequence: *sequences.end(), number: u64::MAX };
        self.unrefused.range(first..=last).map(|(_, submission)| submission)
    }

    /// Whether there were enough submissions to fill a batch.
    pub const fn may_have_filled_batch(&self) -> bool {
        const BATCH_LIMIT: u64 = 65_536;
        self.total >= BATCH_LIMIT
    }
}
