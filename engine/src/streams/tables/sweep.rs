//! What is spent leaves before an admission is judged.
//!
//! Promise: the stream of the transaction at hand leaves first if it is spent, then those of the transaction's introducer,
//! then the earliest of all, at most [`SWEPT_AT_A_TIME`]. They leave with the admission's own batch, and come back with
//! their charges where it fails.

use super::*;
use crate::streams::events::EngineEvent;

/// Streams that one admission retires at most.
pub const SWEPT_AT_A_TIME: usize = 64;

impl Tables {
    /// Retires what is spent when `arriving` comes to its admission; gives what is to be reported of it.
    pub fn sweep(&mut self, arriving: &Arriving<'_>, staging: &mut Staging<'_, Self>) -> Vec<EngineEvent> {
        let mut retired = Vec::new();
        while retired.len() < SWEPT_AT_A_TIME
            && let Some(stream) = self.next_spent(arriving)
        {
            let receiver = self.give_up(&stream).expect("a spent stream is in the table");
            self.counters.retired += 1;
            let ReceiverStream { filed: Filed { key, .. }, introducer, spent, .. } = *receiver;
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
        let mut place = |stream: &StreamKey| {
            let receiver = receivers.get_mut(stream).expect("a stream that will be spent is in the table");
            receiver.stands = receiver.spent;
            receiver.spent
        };
        let index = &mut self.spent_index;
        index
            .first_spent(Some(introducer), now, &mut place)
            .or_else(|| index.first_spent(None, now, &mut place))
    }
}
