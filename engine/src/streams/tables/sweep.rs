//! Retires spent streams before each admission.
//!
//! A sweep retires at most [`SWEPT_AT_A_TIME`] spent streams: first the arriving transaction's own stream,
//! then those of its introducer, then the earliest of all. They are removed in the admission's batch, and
//! restored with their charges if it fails.

use super::*;
use crate::streams::events::EngineEvent;

/// The maximum number of streams that one admission retires.
pub const SWEPT_AT_A_TIME: usize = 64;

impl Tables {
    /// Retires streams that are spent at `arriving.now`, and returns the events to report.
    pub fn sweep(&mut self, arriving: &Arriving<'_>, staging: &mut Staging<'_, Self>) -> Vec<EngineEvent> {
        let mut retired = Vec::new();
        while retired.len() < SWEPT_AT_A_TIME
            && let Some(stream) = self.next_spent(arriving)
        {
            let receiver = self.remove_receiver(&stream).expect("a spent stream is in the table");
            self.counters.retired += 1;
            let ReceiverStream { filed: RecordId { key, .. }, introducer, spent, .. } = *receiver;
            staging.stage(key, Undo::Retired(receiver));
            let (transition, record, staged) = (staging.transition(), key.name, staging.batch());
            retired.push(EngineEvent::Retired { transition, stream, record, introducer, spent, staged });
        }
        retired
    }

    fn next_spent(&mut self, arriving: &Arriving<'_>) -> Option<StreamKey> {
        if self.config.bugs.has(Bug::NeverRetired) {
            return None;
        }
        let Arriving { stream, introducer, now, .. } = *arriving;
        if self.receivers.get(stream).is_some_and(|receiver| now > receiver.spent) {
            return Some(*stream);
        }
        let receivers = &mut self.receivers;
        let mut reindex = |stream: &StreamKey| {
            let receiver = receivers.get_mut(stream).expect("an indexed stream is in the table");
            receiver.indexed = receiver.spent;
            receiver.spent
        };
        let index = &mut self.spent_index;
        index
            .first_spent(Some(introducer), now, &mut reindex)
            .or_else(|| index.first_spent(None, now, &mut reindex))
    }
}
