//! Finds the retries that a program took for duplicates, although it had failed to store their messages.
//!
//! After a disk error, a program may refuse a retry because the write has landed anyway, or because it has stopped.
//! Its files show whether anything has landed. Its reasons tell the other two cases apart: a stopped program
//! refuses new messages for the same reason, and only one that sees a duplicate keeps that reason for duplicates.

use super::accepted::Refusal;
use crate::program::prelude::*;
use crate::sorted::SortedSet;

#[derive(Default)]
pub(super) struct UnstoredRetries {
    /// The refused retries of messages that no file can hold.
    pub refusals: Vec<Refusal>,
    reasons_for_duplicates: SortedSet<&'static str>,
    reasons_for_new_messages: SortedSet<&'static str>,
}

impl UnstoredRetries {
    /// Learns how the program uses its reasons.
    pub fn observe(&mut self, event: &Event<'_>, is_acted_on: impl Fn(MessageId) -> bool) {
        let Some(NodeEvent::Refused { message, copy, in_order, why, .. }) = event.seen() else { return };
        if is_acted_on(message) {
            self.reasons_for_duplicates.insert(why);
        } else if copy == 0 && in_order {
            self.reasons_for_new_messages.insert(why);
        }
    }

    /// The refusals whose reason the whole run has shown to mean a duplicate.
    pub fn taken_for_duplicates(&self) -> impl Iterator<Item = Refusal> {
        self.refusals.iter().copied().filter(|Refusal { why, .. }| {
            self.reasons_for_duplicates.contains(why) && !self.reasons_for_new_messages.contains(why)
        })
    }
}
