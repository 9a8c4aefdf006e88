//! A node's in-memory tables: the sender's leases and the receiver's windows.
//!
//! This file defines [`Tables`], its entries and their shared helpers. The submodules add the operations.
//!
//! A transition either changes memory and stages the change for the next batch, or changes nothing. Every
//! staged effect can be undone exactly, in case the batch fails. A transition that only reads a record
//! declares that it depends on the record, and its result waits until the record is durable.
//!
//! The stream of a bad record is refused. Such a record is also called unrestorable.

mod admit;
pub mod counters;
mod custody;
mod reserve;
mod restore;
pub mod snapshot;
mod state;
mod sweep;

pub(super) use admit::ArrivingTransaction;
pub use counters::{Counters, RefusedByLimit, TableUse};
pub(super) use restore::decode_stream;
pub use restore::{BadStream, Unrestorable};
pub use snapshot::Snapshot;
#[cfg(test)]
pub use state::StateDigest;
#[cfg(test)]
pub use sweep::SWEPT_AT_A_TIME;
pub(super) use sweep::Sweep;

use super::StreamsConfig;
use super::custody::{CustodyIndex, HeldDelivery};
use super::error::Refusal;
use super::key::{StreamKey, Table};
use super::quota::{OriginQuota, QuotaCharge, QuotaEviction};
use super::record::{self, CustodyEntry, Introducer};
use super::slots::{Charges, SpentIndex, SpentTimes};
use super::window::Window;
use crate::bugs::Bug;
use crate::commit::Staging;
use crate::host::Host;
use crate::host::observe::{BatchNumber, RecordName};
use crate::reserve::Counter;
use crate::retention::ClockHistory;
use crate::store::Watermark;
use crate::store::name::record_name;
use crate::streams::events::Decision;
use crate::units::{Sequence, WallMs};
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use state::Undo;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Identifies a record to group commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RecordKey {
    pub(super) name: RecordName,
    table: Table,
    stream: StreamKey,
}

impl Hash for RecordKey {
    /// Hashes only the name, which is itself a hash of the other fields.
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

/// A record's key, and its storage key: the table and stream as text. Both are cached because a stream is
/// written repeatedly.
#[derive(Clone)]
pub(super) struct RecordId {
    key: RecordKey,
    storage_key: Arc<str>,
}

impl RecordId {
    fn new(table: Table, stream: &StreamKey) -> Self {
        let storage_key = record::storage_key(table, stream);
        Self { key: RecordKey { name: record_name(&storage_key), table, stream: *stream }, storage_key }
    }
}

/// An entry of the sender table.
struct SenderStream {
    record_id: RecordId,
    /// The last used sequence and the end of the lease.
    counter: Counter,
    /// If the node has admitted and forgotten transactions of this stream itself, none had a higher sequence.
    forgotten_through: Option<Sequence>,
}

/// An entry of the receiver table.
#[derive(Clone)]
pub(super) struct ReceiverStream {
    record_id: RecordId,
    window: Window,
    custody: Vec<CustodyEntry>,
    introducer: Introducer,
    /// The time after which all its transactions are spent, so that it can be retired.
    spent: WallMs,
    /// The latest issue time of its transactions.
    issued: WallMs,
    /// The time under which [`SpentIndex`] lists it. An admission raises `spent` without updating the index,
    /// so this time may be earlier than `spent`, but never later.
    indexed_time: WallMs,
}

/// A transition's result for its caller, and the details for its events.
pub(super) struct TransitionOutcome<T, E> {
    /// The stream's record. `None` for link-local traffic, which only its connection's in-memory window
    /// checks.
    pub(super) record: Option<RecordName>,
    /// The result in the form in which events record it.
    pub(super) decision: Decision,
    /// The batch that will write the record; `None` if the transition wrote nothing.
    pub(super) staged: Option<BatchNumber>,
    /// The attempt to charge the quota, if there was one.
    pub(super) charge: Option<QuotaCharge>,
    pub(super) result: Result<T, E>,
}

type StreamMap<T> = IndexMap<StreamKey, T, FxBuildHasher>;

/// Both tables of one node.
pub(super) struct Tables {
    pub(super) config: StreamsConfig,
    senders: StreamMap<SenderStream>,
    /// Boxed, so that the map's spare capacity does not reserve memory for whole streams.
    receivers: StreamMap<Box<ReceiverStream>>,
    /// The number of receiver streams of each introducer.
    charges: Charges,
    /// The receiver streams by the time at which they are spent, to find those that can be retired.
    spent_index: SpentIndex,
    spent_times: SpentTimes,
    /// Covers the transactions of every retired stream.
    watermark: Watermark,
    clock: ClockHistory,
    /// The custody entries of all receiver streams together.
    custody: CustodyIndex,
    /// Whether custody was full before the current transition.
    pub(super) was_stalled: bool,
    /// `None` if there is no quota.
    quota: Option<OriginQuota>,
    pub(super) unreported_eviction: Option<QuotaEviction>,
    /// The bad records, each with its defect.
    unrestorable: BTreeMap<RecordName, Unrestorable>,
    /// The newest stream of each table, indexed by [`Table`]. Once its record is durable, so are those of all
    /// older streams, and no failed batch can make the table smaller.
    newest_streams: [Option<RecordKey>; 2],
    counters: Counters,
    reported_use: Option<TableUse>,
    /// The readings of the clock at which `reported_use` holds. `None` once the tables have changed.
    use_holds_during: Option<RangeInclusive<WallMs>>,
}

impl Tables {
    pub(super) fn new(config: StreamsConfig, host: &Host) -> Self {
        // The retention would hide these injected bugs.
        let bugs = [Bug::RetiredAtOnce, Bug::RetiredTooEarly];
        let retention_ms =
            if bugs.into_iter().any(|bug| config.bugs.has(bug)) { 0 } else { config.retention_ms };
        Self {
            config,
            senders: StreamMap::default(),
            receivers: StreamMap::default(),
            charges: Charges::new(config.slots),
            spent_index: SpentIndex::default(),
            spent_times: SpentTimes::default(),
            watermark: Watermark::default(),
            clock: ClockHistory::new(retention_ms, host),
            custody: CustodyIndex::default(),
            was_stalled: false,
            quota: config.quota.as_ref().map(OriginQuota::new),
            unreported_eviction: None,
            unrestorable: BTreeMap::new(),
            newest_streams: [None; 2],
            counters: Counters::default(),
            reported_use: None,
            use_holds_during: None,
        }
    }

    /// Begins a transition of the receiver table, and returns its reading of the wall clock.
    pub(super) fn read_clock(&mut self, host: &Host) -> WallMs {
        self.was_stalled = self.is_stalled();
        self.clock.read(host)
    }

    /// The latest result of [`Self::read_clock`].
    pub(super) const fn now(&self) -> WallMs {
        self.clock.now()
    }

    /// Refuses a stream whose record is bad: counts the refusal, and returns it with the record's name.
    /// Returns `None` for any other stream. With [`Bug::BadRecordFailsTheStore`], one bad record refuses
    /// every stream.
    fn refuse_if_unavailable(
        &mut self,
        table: Table,
        stream: &StreamKey,
        staging: &mut Staging<'_, Self>,
    ) -> Option<(RecordName, Refusal)> {
        let refuses_every_stream = self.config.bugs.has(Bug::BadRecordFailsTheStore);
        // Rule out the common cases first, because computing a record's name is expensive: there is no bad
        // record, or the stream is in its table and so its record is good.
        if self.unrestorable.is_empty() || (!refuses_every_stream && self.contains_stream(table, stream)) {
            return None;
        }
        let record = RecordId::new(table, stream).key.name;
        if !refuses_every_stream && !self.unrestorable.contains_key(&record) {
            return None;
        }
        self.increment_counter(|counters| &mut counters.unavailable_stream, staging);
        Some((record, Refusal::StreamUnavailable { stream: *stream, record }))
    }

    fn contains_stream(&self, table: Table, stream: &StreamKey) -> bool {
        match table {
            Table::Sender => self.senders.contains_key(stream),
            Table::Receiver => self.receivers.contains_key(stream),
        }
    }

    /// Whether a table has room for another stream. A bad record may not reveal which table it belongs to, so
    /// each counts against both.
    fn has_room(&self, table: Table) -> bool {
        self.stream_count(table) + self.unrestorable.len() < self.config.capacity
    }

    /// Whether the receiver table has room for `stream`, which may take the place of its own spent entry.
    fn has_room_for(&self, stream: &StreamKey) -> bool {
        let others = self.receivers.len() - usize::from(self.receivers.contains_key(stream));
        others + self.unrestorable.len() < self.config.capacity
    }

    /// Makes the result wait until the table's size is durable. The refusal of a new stream needs this,
    /// because a failed batch could remove the streams that filled the table.
    fn depend_on_stream_count(&self, table: Table, staging: &mut Staging<'_, Self>) {
        if let Some(newest) = self.newest_streams[table as usize] {
            staging.depend_on(newest);
        }
    }

    /// Stages the record of a stream that was just added to its table.
    fn stage_new_stream(&mut self, key: RecordKey, staging: &mut Staging<'_, Self>) {
        let newest = &mut self.newest_streams[key.table as usize];
        let newest_before = newest.replace(key);
        staging.stage(key, Undo::Created { key, newest_before });
        assert!(self.stream_count(key.table) <= self.config.capacity, "a table stays within its limit");
    }

    /// Inserts a receiver stream, and adds it to the charges, the spent index and the custody index.
    fn insert_receiver(&mut self, mut receiver: Box<ReceiverStream>) {
        let stream = receiver.record_id.key.stream;
        let introducer = receiver.introducer;
        receiver.indexed_time = receiver.spent;
        self.use_holds_during = None;
        self.charges.add(introducer);
        self.spent_index.insert(receiver.spent, stream);
        self.spent_times.insert(introducer, receiver.spent);
        receiver.custody.iter().for_each(|entry| self.custody.insert(HeldDelivery { stream, entry: *entry }));
        let replaced = self.receivers.insert(stream, receiver);
        assert!(replaced.is_none(), "a stream joins its table once");
    }

    /// The inverse of [`Self::insert_receiver`].
    fn remove_receiver(&mut self, stream: &StreamKey) -> Option<Box<ReceiverStream>> {
        let receiver = self.receivers.swap_remove(stream)?;
        self.use_holds_during = None;
        self.charges.remove(receiver.introducer);
        self.spent_index.remove(receiver.indexed_time, *stream);
        self.spent_times.remove(receiver.introducer, receiver.spent);
        for entry in &receiver.custody {
            self.custody.remove(HeldDelivery { stream: *stream, entry: *entry });
        }
        Some(receiver)
    }

    /// How many streams a table holds, bad records not counted.
    pub(super) fn stream_count(&self, table: Table) -> usize {
        match table {
            Table::Sender => self.senders.len(),
            Table::Receiver => self.receivers.len(),
        }
    }

    pub(super) const fn counters(&self) -> &Counters {
        &self.counters
    }

    pub(super) const fn custody(&self) -> &CustodyIndex {
        &self.custody
    }

    #[cfg(test)]
    pub(super) const fn charges(&self) -> &Charges {
        &self.charges
    }

    pub(super) const fn unrestorable(&self) -> &BTreeMap<RecordName, Unrestorable> {
        &self.unrestorable
    }

    /// The encoded buckets of the quota, sorted.
    #[cfg(test)]
    pub(super) fn quota_records(&self) -> Vec<Vec<u8>> {
        let mut records: Vec<_> = self.quota.iter().flat_map(OriginQuota::encoded).collect();
        records.sort_unstable();
        records
    }

    /// The time after which nothing that a stream admitted can be delivered.
    #[cfg(test)]
    pub(super) fn spent_time(&self, stream: &StreamKey) -> Option<WallMs> {
        self.receivers.get(stream).map(|receiver| receiver.spent)
    }

    /// The introducer that a stream is charged to.
    #[cfg(test)]
    pub(super) fn introducer(&self, stream: &StreamKey) -> Option<Introducer> {
        self.receivers.get(stream).map(|receiver| receiver.introducer)
    }

    /// Encodes the value of a sender's record: the last sequence of the lease, after which a restart resumes.
    /// The injected bug stores the last used sequence instead.
    fn encode_sender_value(&self, sender: &SenderStream) -> bytes::Bytes {
        let counter = &sender.counter;
        let last =
            if self.config.bugs.has(Bug::ResumedAtLastUsed) { counter.last_used() } else { counter.lease() };
        let last = last.expect("a sender stream begins with a reservation");
        record::encode_sender(&sender.record_id.key.stream, Sequence(last))
    }
}

impl ReceiverStream {
    /// Encodes the value of the stream's record.
    fn encode_value(&self) -> bytes::Bytes {
        let ReceiverStream { record_id, window, custody, introducer, spent, issued, indexed_time: _ } = self;
        record::encode_receiver(&record_id.key.stream, window, custody, *introducer, *spent, *issued)
    }
}

/// The outcome of a transition that fails with `error` and writes nothing. `reason` is the error's id.
fn error_outcome<T, E>(
    record: Option<RecordName>,
    reason: &'static str,
    error: E,
) -> TransitionOutcome<T, E> {
    let decision = Decision::Refused { reason };
    TransitionOutcome { record, decision, staged: None, charge: None, result: Err(error) }
}

/// Like [`error_outcome`], for an error that all operations share.
fn refusal_outcome<T, E: From<Refusal>>(
    record: Option<RecordName>,
    refusal: Refusal,
) -> TransitionOutcome<T, E> {
    error_outcome(record, refusal.id(), refusal.into())
}
