//! Numbers the streams, records and transactions of a run from 0, so that monitors can keep their state in
//! vectors instead of hash maps.
//!
//! A number is stable for the run. Records and transactions are numbered per node, even if two nodes share an
//! account.
//!
//! Before the monitors see an event, the [`Interner`] looks up the numbers of what it names. They stay
//! *current* until the next event, so no monitor has to repeat the lookup.

use super::prelude::*;
use super::transactions::TransactionTable;
use groundhog_core::ledger::paged_map::PagedKey;
use indexmap::IndexSet;
use std::marker::PhantomData;

/// An id that counts up from 0, and can therefore index a vector.
pub trait Number: Copy {
    /// Converts the number to a vector index.
    fn index(self) -> usize;
    /// Converts a vector index to a number.
    fn nth(index: usize) -> Self;
}

macro_rules! numbers {
    ($($(#[$text:meta])* $Number:ident,)*) => {$(
        $(#[$text])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $Number(pub u32);

        impl Number for $Number {
            fn index(self) -> usize {
                self.0 as usize
            }

            fn nth(index: usize) -> Self {
                Self(u32::try_from(index).expect("a run has fewer than 2^32 streams, records or transactions"))
            }
        }
    )*};
}

numbers! {
    /// A stream.
    StreamNumber,
    /// The record that a node has of a stream, as its sender or as its receiver.
    RecordNumber,
    /// A transaction at the node that receives it.
    TransactionNumber,
}

impl PagedKey for TransactionNumber {
    fn split(self) -> (Self, u32) {
        let (_, offset) = u64::from(self.0).split();
        (Self(self.0 - offset), offset)
    }

    fn plus(self, offset: u32) -> Self {
        Self(self.0 + offset)
    }
}

impl Number for NodeId {
    fn index(self) -> usize {
        usize::from(self.0)
    }

    fn nth(index: usize) -> Self {
        Self(u16::try_from(index).expect("nodes are numbered by u16"))
    }
}

/// A map from numbers to values, which are created with their default on first access.
#[derive(Clone, Debug, Default)]
pub struct DenseMap<N, T>(Vec<T>, PhantomData<N>);

/// One value for each node.
pub type PerNode<T> = DenseMap<NodeId, T>;

impl<N: Number, T: Default> DenseMap<N, T> {
    /// The value for `number`, which is created if necessary.
    #[inline]
    pub fn at(&mut self, number: N) -> &mut T {
        if self.0.len() <= number.index() {
            self.0.resize_with(number.index() + 1, T::default);
        }
        &mut self.0[number.index()]
    }

    /// The value for `number`, or `None` if the map has not grown that far.
    #[inline]
    pub fn get(&self, number: N) -> Option<&T> {
        self.0.get(number.index())
    }

    /// The numbers that have a value.
    pub fn numbers(&self) -> impl Iterator<Item = N> + use<N, T> {
        (0..self.0.len()).map(N::nth)
    }
}

/// The stream, record and transaction that one event refers to.
#[derive(Clone, Copy, Debug, Default)]
struct EventNumbers {
    stream: Option<StreamNumber>,
    record: Option<RecordNumber>,
    transaction: Option<TransactionNumber>,
}

/// The numbers assigned so far, and those that the current event refers to.
#[derive(Debug, Default)]
pub struct Interner {
    streams: IndexSet<StreamKey, FxBuildHasher>,
    /// The numbers for the record that a node has of a stream in a table.
    records: FxHashMap<(NodeId, Table, StreamKey), (StreamNumber, RecordNumber)>,
    record_names: Vec<RecordName>,
    /// The table and stream of each record, by its number.
    record_identities: Vec<(Table, StreamNumber)>,
    receiver_records: PerNode<Vec<RecordNumber>>,
    records_by_name: FxHashMap<(NodeId, RecordName), RecordNumber>,
    /// The node of each record, by its number.
    record_nodes: Vec<NodeId>,
    pub(super) transactions: TransactionTable,
    /// What the current event refers to.
    current: EventNumbers,
}

impl Interner {
    /// The receiver records that events have named at a node.
    pub(crate) fn receiver_records(&self, node: NodeId) -> impl Iterator<Item = RecordNumber> {
        self.receiver_records.get(node).into_iter().flatten().copied()
    }

    /// Assigns numbers to what the event refers to, and makes them current until the next event.
    #[inline]
    pub(crate) fn event(&mut self, event: &Event<'_>) {
        self.current = match event {
            Event::Seen(Observed::Arrived { node, transaction, .. })
            | Event::Seen(Observed::Answered { node, transaction, .. })
            | Event::Seen(Observed::AdmissionAbandoned { node, transaction, .. })
            | Event::Seen(Observed::Dispatched { node, transaction, .. })
            | Event::Seen(Observed::Mail { node, transaction, .. }) => {
                self.intern_transaction_event(*node, transaction)
            }
            // A signed transaction leaves its sender. It gets a number only at its receiver.
            Event::Seen(Observed::Exposed { node, transaction, .. }) => {
                self.intern_record_event(*node, Table::Sender, &transaction.stream)
            }
            Event::Engine { node, event: Report::Own(event), .. } => match event {
                EngineEvent::Retired { stream, .. } => {
                    self.intern_record_event(*node, Table::Receiver, stream)
                }
                EngineEvent::Transition { stream, decision: Decision::Reserved { .. }, .. } => {
                    self.intern_record_event(*node, Table::Sender, stream)
                }
                _ => EventNumbers::default(),
            },
            _ => EventNumbers::default(),
        };
    }

    /// Clears the current numbers when the run ends.
    pub(crate) fn forget_event(&mut self) {
        self.current = EventNumbers::default();
    }

    /// Returns the numbers of a transaction that `node` has received, and assigns them if it is new.
    fn intern_transaction_event(&mut self, node: NodeId, transaction: &Transaction) -> EventNumbers {
        let number = self.transaction_with_digest(node, &transaction.digest).unwrap_or_else(|| {
            let (_, record) = self.intern_record(node, Table::Receiver, &transaction.stream);
            self.transactions.add(DigestKey::of(&transaction.digest), record)
        });
        let record = self.transactions.record(number);
        let (_, stream) = self.identity(record);
        EventNumbers { stream: Some(stream), record: Some(record), transaction: Some(number) }
    }

    /// Returns the numbers for an event that names only a record, and assigns them if the record is new.
    fn intern_record_event(&mut self, node: NodeId, table: Table, key: &StreamKey) -> EventNumbers {
        let (stream, record) = self.intern_record(node, table, key);
        EventNumbers { stream: Some(stream), record: Some(record), transaction: None }
    }

    /// Returns the numbers of a stream and of its record in the node's table, and assigns them if they are
    /// new.
    pub(super) fn intern_record(
        &mut self,
        node: NodeId,
        table: Table,
        key: &StreamKey,
    ) -> (StreamNumber, RecordNumber) {
        *self.records.entry((node, table, *key)).or_insert_with(|| {
            let (stream_index, _) = self.streams.insert_full(*key);
            let stream = StreamNumber::nth(stream_index);
            let record = RecordNumber::nth(self.record_names.len());
            let name = record_name_of(table, key);
            self.record_names.push(name);
            self.record_nodes.push(node);
            self.record_identities.push((table, stream));
            self.records_by_name.insert((node, name), record);
            if table == Table::Receiver {
                self.receiver_records.at(node).push(record);
            }
            (stream, record)
        })
    }

    /// The stream that the event names.
    ///
    /// # Panics
    /// If the event names no stream. [`Interner::record`] and [`Interner::transaction`] panic likewise.
    pub fn stream(&self) -> StreamNumber {
        self.current.stream.expect("the event names a stream")
    }

    /// The record that the event names.
    pub fn record(&self) -> RecordNumber {
        self.current.record.expect("the event names a record")
    }

    /// The transaction that the event names, at the node that receives it.
    pub fn transaction(&self) -> TransactionNumber {
        self.current.transaction.expect("the event names a transaction at its receiver")
    }

    /// The name of a record's file.
    pub fn name(&self, record: RecordNumber) -> RecordName {
        self.record_names[record.index()]
    }

    /// The record of this name, if an event has named its stream.
    pub(crate) fn of_name(&self, node: NodeId, name: RecordName) -> Option<RecordNumber> {
        self.records_by_name.get(&(node, name)).copied()
    }

    /// The table and stream that a record belongs to.
    pub(crate) fn identity(&self, record: RecordNumber) -> (Table, StreamNumber) {
        self.record_identities[record.index()]
    }

    /// The file name of the record that the event refers to, if any.
    pub(crate) fn named_record(&self) -> Option<RecordName> {
        self.current.record.map(|record| self.name(record))
    }

    /// The transaction with this digest, if it has arrived at the node.
    pub(crate) fn transaction_with_digest(
        &self,
        node: NodeId,
        digest: &[u8; 32],
    ) -> Option<TransactionNumber> {
        self.transactions.find(DigestKey::of(digest), |record| self.record_nodes[record.index()] == node)
    }

    /// The key of a stream.
    pub fn key(&self, stream: StreamNumber) -> &StreamKey {
        &self.streams[stream.index()]
    }
}
