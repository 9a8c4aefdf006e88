//! The model of a node's watermark. A rollback does not lower it.

use super::Call;
use crate::invariants::prelude::*;
use crate::invariants::tables::contents::{Contents, Receiver};
use groundhog_core::invariants::RecordImage;
use groundhog_core::ledger::effects::Watermarks;
use groundhog_engine::store::watermark::Watermark;

#[derive(Default)]
pub struct Forgotten {
    account: Option<Did>,
    pub(super) watermark: Watermark,
    /// For each sender record, the highest sequence that an earlier boot may have used, or that a retired stream of
    /// this boot had admitted.
    old_sequences: FxHashMap<RecordName, u64>,
}

impl Forgotten {
    /// The state of a boot that has loaded `watermark` and `contents`.
    pub fn new(account: Did, watermark: Watermark, contents: &Contents) -> Self {
        Self { account: Some(account), watermark, old_sequences: contents.senders.clone() }
    }

    pub(super) fn retire(&mut self, stream: &StreamKey, receiver: Receiver) {
        let mut bounds = Watermark::default();
        if Some(stream.origin) == self.account {
            bounds.own_spent = receiver.spent.plus_ms(1);
            let old = self.old_sequences.entry(record_name_of(Table::Sender, stream)).or_default();
            *old = receiver.high.max(*old);
        } else {
            bounds.issued = receiver.issued.plus_ms(1);
            bounds.spent = receiver.spent.plus_ms(1);
        }
        self.watermark = Watermarks::join(self.watermark, bounds);
    }

    /// A new sender stream has used no sequence yet.
    pub(super) fn start_sender(&mut self, record: RecordName) {
        self.old_sequences.remove(&record);
    }

    pub(super) fn covers(&self, call: &Call, contents: &Contents) -> bool {
        let Transaction { stream, sequence, issued, .. } = call.transaction;
        if Some(stream.origin) != self.account {
            return issued < self.watermark.issued && call.spent < self.watermark.spent;
        }
        call.spent < self.watermark.own_spent && {
            let sender = record_name_of(Table::Sender, &stream);
            !contents.senders.contains_key(&sender) || self.old_sequences.get(&sender) >= Some(&sequence.0)
        }
    }
}

/// A full disk deletes the records of all spent streams outside any batch, so the durable watermark must cover those
/// that are gone. The earliest one that it does not cover stands for the others.
pub(super) fn check_deleted_records(contents: &Contents, node: NodeId, now: &Now<'_>) -> Result<(), String> {
    let Some(stored) = now.view.watermarks(node) else { return Ok(()) };
    let is_covered = |receiver: &Receiver| {
        let spent = receiver.spent.plus_ms(1);
        stored.has_flushed(Watermark { issued: receiver.issued.plus_ms(1), spent, ..Watermark::default() })
            || stored.has_flushed(Watermark { own_spent: spent, ..Watermark::default() })
    };
    let uncovered = contents.settled_spent_streams().find(|(_, receiver)| !is_covered(receiver));
    match uncovered {
        Some((record, _))
            if now.view.visible_image(node, record) == RecordImage::Absent
                // An operator can remove a file too.
                && !now.view.effects(node, Life(0)).iter().any(|effect| effect.cause.is_unavoidable()) =>
        {
            Err(format!("deleted {} before its watermark was durable", now.record_title(node, record)))
        }
        _ => Ok(()),
    }
}
