//! Tests of the group commit's invariants, on a disk whose operations can be paused or made to fail.
//!
//! This file holds the fixture: a [`Node`] runs a group commit over a map from keys to numbers. Each of its
//! operations is one transition. Batches are numbered from 1 and transitions from 0.

mod failures;
#[cfg(feature = "bugs")]
mod injected_bugs;
mod memory_only;
mod property;
mod release;

use super::*;
use crate::host::disk::{DiskErrorKind, DiskPath};
use crate::host::test_machine::{RecordedCommitEvent, TestMachine};
use crate::store::name::{record_name, record_path};
use crate::store::{FileStore, Scan, StoreConfig, StoreError, frame};
use bytes::Bytes;
use futures_util::FutureExt;
use std::collections::BTreeMap;

const KEY_A: u8 = 1;
const KEY_B: u8 = 2;
const KEY_C: u8 = 3;

/// The length of every stored value, which is a `u64`.
const VALUE_BYTES: u32 = 8;

// Parts of paths, which select the operation that `TestMachine::fail` fails.
const ANY_PATH: &str = "";
const STORE_DIRECTORY: &str = "numbers";
const TEMPORARY_FILE: &str = "tmp";

/// The undo entry that restores the previous value of a key, or removes the key if it had none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct KeyUndo {
    key: u8,
    previous: Option<u64>,
}

/// A test state that maps one-byte keys to numbers, and logs its undos.
#[derive(Default, Debug)]
struct Numbers {
    values: BTreeMap<u8, u64>,
    undo_log: Vec<KeyUndo>,
}

fn storage_key(key: u8) -> String {
    format!("number {key}")
}

fn name_of_key(key: u8) -> RecordName {
    record_name(&storage_key(key))
}

fn root() -> DiskPath {
    DiskPath::new("data/numbers")
}

impl State for Numbers {
    type Key = u8;
    type Undo = KeyUndo;

    /// The split is arbitrary: a record's table affects none of the behaviour that is tested here.
    fn table(&self, key: u8) -> Table {
        if key < 128 { Table::Receiver } else { Table::Sender }
    }

    fn name(&self, key: u8) -> RecordName {
        name_of_key(key)
    }

    fn encode(&self, key: u8) -> Option<Record> {
        let value = Bytes::copy_from_slice(&self.values.get(&key)?.to_le_bytes());
        Some(Record { storage_key: storage_key(key).into(), value })
    }

    fn undo(&mut self, undo: KeyUndo) {
        self.undo_log.push(undo);
        match undo.previous {
            Some(previous) => self.values.insert(undo.key, previous),
            None => self.values.remove(&undo.key),
        };
    }

    /// A weak hash of the values, which is enough to tell the states of one test apart.
    fn digest(&self) -> [u8; 32] {
        let mut digest = [0; 32];
        for (key, value) in &self.values {
            digest[usize::from(key % 32)] ^= key.wrapping_add(1) ^ (*value as u8);
        }
        digest
    }
}

/// One boot of a group commit over [`Numbers`].
struct Node {
    machine: Arc<TestMachine>,
    commit: GroupCommit<Numbers>,
}

async fn open_store(machine: &Arc<TestMachine>, bugs: Bugs) -> (FileStore, Scan) {
    let config = StoreConfig { bugs, ..StoreConfig::default() };
    FileStore::open(&machine.host(), root(), config).await.expect("the store opens")
}

impl Node {
    /// Starts a node on a new machine with an empty disk.
    async fn start() -> Self {
        Self::boot(&TestMachine::new(), Bugs::NONE).await
    }

    /// Starts a node with the values in the machine's store, and discards the events and the log of that
    /// start.
    async fn boot(machine: &Arc<TestMachine>, bugs: Bugs) -> Self {
        let (store, scan) = open_store(machine, bugs).await;
        assert!(scan.bad.is_empty(), "{:?}", scan.bad);
        let mut numbers = Numbers::default();
        let mut restored = Vec::new();
        for stored in scan.records {
            let key: u8 = stored.record.storage_key["number ".len()..].parse().expect("our key");
            let value = u64::from_le_bytes(stored.record.value[..].try_into().expect("our value"));
            numbers.values.insert(key, value);
            // A record's generation is the number of the batch that wrote it.
            restored.push((key, stored.generation));
        }
        let commit = GroupCommit::open(&machine.host(), store, numbers, restored, bugs)
            .expect("the group commit is running");
        machine.take_commit_events();
        machine.take_disk_log();
        Self { machine: Arc::clone(machine), commit }
    }

    /// Sets a key. The result is the number of the batch that writes it.
    fn set(&self, key: u8, value: u64) -> Ticket<BatchNumber> {
        let ticket = self.commit.transact(|numbers, staging| {
            let previous = numbers.values.insert(key, value);
            // Queue the key's record for the next batch, with the undo to apply if that batch fails.
            staging.stage(key, KeyUndo { key, previous });
            staging.batch()
        });
        ticket.expect("the group commit is running")
    }

    fn remove(&self, key: u8) -> Ticket<()> {
        let ticket = self.commit.transact(|numbers, staging| {
            let previous = numbers.values.remove(&key);
            staging.stage(key, KeyUndo { key, previous });
        });
        ticket.expect("the group commit is running")
    }

    /// Reads a key in a transition that writes nothing.
    fn read_key(&self, key: u8) -> Ticket<Option<u64>> {
        let ticket = self.commit.transact(|numbers, staging| {
            // Delay the result until the value that it reads is durable.
            staging.depend_on(key);
            numbers.values.get(&key).copied()
        });
        ticket.expect("the group commit is running")
    }

    /// The values in memory, including those that are not durable yet.
    fn values(&self) -> BTreeMap<u8, u64> {
        self.commit.read(|numbers| numbers.values.clone())
    }

    /// Blocks the last step of writing a batch, which keeps that batch in flight until the test calls
    /// `machine.unblock()`.
    fn block_directory_flush(&self) {
        self.machine.block_operation("flush directory");
    }

    fn value_on_disk(&self, key: u8) -> Option<u64> {
        self.on_disk(key).map(|(value, _)| value)
    }

    /// The value in the key's file and the batch that wrote it, whether or not the file is durable.
    fn on_disk(&self, key: u8) -> Option<(u64, BatchNumber)> {
        let bytes = self.machine.content(&record_path(&root(), name_of_key(key)))?;
        let frame = frame::decode(&bytes).expect("a valid record");
        let value = u64::from_le_bytes(frame.record.value[..].try_into().expect("our value"));
        Some((value, frame.header.generation))
    }
}

/// Lets all other tasks run until they are idle. This does not detect idleness, but yields a generous number
/// of times.
async fn run_until_idle() {
    const YIELDS: u32 = 400;
    for _ in 0..YIELDS {
        tokio::task::yield_now().await;
    }
}

fn is_pending<T>(ticket: &mut Ticket<T>) -> bool {
    ticket.now_or_never().is_none()
}

/// Gives the results of different operations one type.
fn discard_value<T>(result: Result<T, CommitError>) -> Result<(), CommitError> {
    result.map(|_| ())
}
