//! Finds the streams that the reports of one node's engine concern.
//!
//! A transition's report names its stream, its record, and the batch in which its change is staged. The later
//! reports of the group commit name only the transition or the batch, so their streams are remembered here.

use crate::model::prelude::*;
use groundhog_core::ledger::names::AccountOf;
use groundhog_core::ledger::observer::Subject;

/// How many of a node's batches to remember: those that can still be written, and a few that have ended.
const BATCHES_KEPT: u64 = 8;

/// The streams of the records, transitions and batches that one node's engine has reported.
#[derive(Debug, Default)]
pub(super) struct EngineStreams {
    records: SortedMap<RecordName, Subject>,
    transitions: SortedMap<TransitionNumber, Subject>,
    batches: SortedMap<BatchNumber, Vec<Subject>>,
}

impl EngineStreams {
    /// Appends the streams that an engine's report concerns to `event_streams`.
    pub(super) fn collect_streams(
        &mut self,
        event: &Report<'_>,
        account_of: &AccountOf,
        event_streams: &mut Vec<Subject>,
    ) {
        match *event {
            // An event of the streams engine itself, as opposed to one of the group commit.
            Report::Own(event) => event_streams.extend(self.stream_of(&event, account_of)),
            // A transition ends when its result is returned, or when its caller gives up.
            Report::Commit(CommitEvent::Released { transition, .. })
            | Report::Commit(CommitEvent::CallerGone { transition }) => {
                event_streams.extend(self.transitions.remove(&transition));
            }
            Report::Commit(CommitEvent::BatchClosed { batch, records, .. }) => {
                // The batch after a failed one also writes the failed one's records again. No transition
                // named this batch for them, so look up the stream of every record.
                let written = records.iter().filter_map(|(record, _)| self.records.get(record));
                let streams = self.batches.entry(batch).or_default();
                streams.extend(written);
                streams.sort_unstable();
                streams.dedup();
                event_streams.extend(&*streams);
                self.forget_old_batches(batch);
            }
            Report::Commit(CommitEvent::Step { batch, .. })
            | Report::Commit(CommitEvent::BatchDurable { batch })
            | Report::Commit(CommitEvent::BatchFailed { batch, .. }) => {
                event_streams.extend(self.streams_of_batch(batch));
            }
            Report::Commit(CommitEvent::Opened { .. }) | Report::Commit(CommitEvent::LoadFailed { .. }) => {}
        }
    }

    /// The streams whose records a batch writes. Empty if the batch is unknown.
    pub(super) fn streams_of_batch(&self, batch: BatchNumber) -> impl Iterator<Item = &Subject> {
        self.batches.get(&batch).into_iter().flatten()
    }

    fn forget_old_batches(&mut self, latest: BatchNumber) {
        let oldest_kept = BatchNumber(latest.0.saturating_sub(BATCHES_KEPT));
        while self.batches.first_key_value().is_some_and(|(first, _)| *first < oldest_kept) {
            self.batches.pop_first();
        }
    }

    /// Returns the stream that an event names, and remembers it for the event's record, transition and batch.
    fn stream_of(&mut self, event: &EngineEvent, account_of: &AccountOf) -> Option<Subject> {
        match *event {
            EngineEvent::Transition { transition, stream, record, staged, .. } => {
                let stream = subject_of(&stream, account_of)?;
                self.records.insert(record, stream);
                self.transitions.insert(transition, stream);
                if let Some(batch) = staged {
                    self.batches.entry(batch).or_default().push(stream);
                }
                Some(stream)
            }
            EngineEvent::Retired { stream, record, staged, .. } => {
                let stream = subject_of(&stream, account_of)?;
                self.records.insert(record, stream);
                self.batches.entry(staged).or_default().push(stream);
                Some(stream)
            }
            EngineEvent::LinkLocal { transition, stream, .. } => {
                let stream = subject_of(&stream, account_of)?;
                self.transitions.insert(transition, stream);
                Some(stream)
            }
            EngineEvent::Quota { stream, .. } | EngineEvent::Custody { stream, .. } => {
                subject_of(&stream, account_of)
            }
            EngineEvent::Unrestorable { record, spells: readable_storage_key, .. } => {
                let (_table, stream) = readable_storage_key?;
                let stream = subject_of(&stream, account_of)?;
                self.records.insert(record, stream);
                Some(stream)
            }
            EngineEvent::UnavailableRefused { record, .. } => self.records.get(&record).copied(),
            EngineEvent::LimitMet { .. }
            | EngineEvent::TableUse { .. }
            | EngineEvent::CustodyStall { .. } => None,
        }
    }
}

/// Converts a stream key to a subject. Returns `None` unless both accounts belong to nodes.
pub(super) fn subject_of(stream: &StreamKey, account_of: &AccountOf) -> Option<Subject> {
    let origin = account_of(&stream.origin)?;
    let destination = account_of(&stream.destination)?;
    Some(Subject { origin, destination, lane: stream.class.into() })
}
