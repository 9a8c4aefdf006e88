//! Retires spent streams before each admission.
//!
//! A sweep retires at most [`SWEPT_AT_A_TIME`] spent streams: first the arriving transaction's own stream,
//! then those of its introducer, then the earliest of all. They are removed in the admission's batch, and
//! restored with their charges if it fails.

use super::state::Undo;
use super::{ArrivingTransaction, ReceiverStream, Tables};
use crate::bugs::Bug;
use crate::commit::Staging;
use crate::host::observe::RecordName;
use crate::streams::events::EngineEvent;
use crate::streams::key::StreamKey;
use crate::units::WallMs;

/// The maximum number of streams that one admission retires.
pub const SWEPT_AT_A_TIME: usize = 64;

impl Tables {
    /// Retires streams that are spent at `arriving.now`, and returns the events to report.
    pub fn sweep(
        &mut self,
        arriving: &ArrivingTransaction<'_>,
        staging: &mut Staging<'_, Self>,
    ) -> Vec<EngineEvent> {
        let mut retired = Vec::new();
        while retired.len() < SWEPT_AT_A_TIME
            && let Some(stream) = self.next_spent(arriving)
        {
            let receiver = self.remove_receiver(&stream).expect("a spent stream is in the table");
            self.counters.retired += 1;
            let key = receiver.record_id.key;
            let ReceiverStream { introducer, spent, .. } = *receiver;
            staging.stage(key, Undo::Retired(receiver));
            let event = EngineEvent::Retired {
                transition: staging.transition(),
                stream,
                record: key.name,
                introducer,
                spent,
                staged: staging.batch(),
            };
            retired.push(event);
        }
        retired
    }

    /// The records of all streams that are spent at `now`.
    pub fn spent_records(&self, now: WallMs) -> Vec<RecordName> {
        let spent = self.receivers.values().filter(|receiver| now > receiver.spent);
        spent.map(|receiver| receiver.record_id.key.name).collect()
    }

    /// The next stream to retire. Those that could make this admission fail come first, because a sweep is
    /// limited.
    fn next_spent(&mut self, arriving: &ArrivingTransaction<'_>) -> Option<StreamKey> {
        if self.config.bugs.has(Bug::NeverRetired) {
            return None;
        }
        let ArrivingTransaction { stream, introducer, now, .. } = *arriving;
        if self.receivers.get(stream).is_some_and(|receiver| now > receiver.spent) {
            return Some(*stream);
        }
        // The index may list a stream under an earlier time than its actual one. `first_spent` therefore
        // calls `reindex` to get the actual time, and lists the stream under that time.
        let receivers = &mut self.receivers;
        let mut reindex = |stream: &StreamKey| {
            let receiver = receivers.get_mut(stream).expect("an indexed stream is in the table");
            receiver.indexed_time = receiver.spent;
            receiver.spent
        };
        let index = &mut self.spent_index;
        let from_same_introducer = index.first_spent(Some(introducer), now, &mut reindex);
        from_same_introducer.or_else(|| index.first_spent(None, now, &mut reindex))
    }
}
