//! Tests of [`Streams`] on real files, and on a test disk that can pause, fail and crash.
//!
//! This file has the helpers that the test modules share. A [`TestNode`] is a [`Streams`] on the test disk.
//! Reservations and admissions take effect in memory when they are called, and their futures complete once
//! their batch is durable. A test can therefore start several calls, block or fail the batch, and then await
//! the results. Most results are compared by their id, such as `first`, `replay` or `persistence`.

mod admission;
mod bad_records;
#[cfg(feature = "bugs")]
mod bugs;
mod counters;
mod custody;
mod failure;
mod link_local;
mod native;
mod quota;
mod reservation;
mod retirement;
mod slots;

use super::*;
use crate::bugs::Bugs;
use crate::host::disk::DiskErrorKind;
use crate::host::observe::{RecordName, Reported};
use crate::host::test_machine::{RecordedCommitEvent, TestMachine};
use crate::streams::config::{SEQUENCE_LEASE, STREAM_CAPACITY};
use crate::streams::error::ReserveError;
use crate::streams::events::{Decision, EngineEvent};
use crate::streams::fixtures::{self, receiver, signer, transaction};
use crate::streams::key::NetworkId;
use crate::streams::slots::SlotIndex;
use crate::streams::tables::{StateDigest, TableUse, Unrestorable};
use crate::streams::transaction::{Transaction, spent};
use crate::streams::window::VerdictKind;
use crate::units::{Sequence, WallMs};
use futures_util::FutureExt;
use std::any::Any;
use std::ops::RangeInclusive;
use std::sync::Mutex;

// An origin is identified by the seed of its account key.
const ALICE: u8 = 1;
const BOB: u8 = 3;
const CAROL: u8 = 5;

/// The seed of the delegated key that every origin signs with, unless a test chooses another.
const DELEGATEE: u8 = 2;

/// The byte of data in a test transaction.
const CONTENT: u8 = 0;

/// Gives a transaction another digest than [`CONTENT`] does, so that reusing a sequence is a fork.
const OTHER_CONTENT: u8 = 1;

/// The introducer of [`TestNode::admit`], to which its new streams are charged. The slot is arbitrary.
const DEFAULT_INTRODUCER: Introducer = slot(3);

/// The destination of the sequences that a [`TestNode`] reserves.
const REMOTE_NODE: Did = Did([9; 20]);

/// The state digest of empty tables.
const EMPTY_STATE_DIGEST: [u8; 32] = [0; 32];

/// The length of a record file's name. The names of all other files in a store have other lengths.
const RECORD_NAME_LENGTH: usize = 40;

const fn slot(index: u16) -> Introducer {
    Introducer::Slot(SlotIndex::new(index))
}

fn signer_of(origin: u8) -> Signer {
    signer(origin, DELEGATEE)
}

/// An application transaction for the test node. The same arguments always give the same transaction.
fn transaction_from(origin: u8, sequence: u64) -> Transaction {
    transaction(&signer_of(origin), sequence, CONTENT)
}

/// Like [`transaction_from`], with other content. The two transactions together are a fork.
fn conflicting_from(origin: u8, sequence: u64) -> Transaction {
    transaction(&signer_of(origin), sequence, OTHER_CONTENT)
}

fn stream_of(transaction: &Transaction) -> StreamKey {
    *fixtures::verified(transaction.clone(), Bugs::NONE).stream()
}

/// Test accessors for the tables, including changes that are not durable yet.
impl Streams {
    /// The number of mails in custody.
    fn custody_len(&self) -> usize {
        self.read(|tables| tables.custody().len()).unwrap_or(0)
    }

    /// The introducer that a stream is charged to, if it is in the table.
    fn introducer(&self, stream: &StreamKey) -> Option<Introducer> {
        self.read(|tables| tables.introducer(stream)).flatten()
    }

    /// Every record that could not be restored, with the reason.
    fn unrestorable(&self) -> Vec<(RecordName, Unrestorable)> {
        self.read(|tables| tables.unrestorable().iter().map(|(name, reason)| (*name, *reason)).collect())
            .unwrap_or_default()
    }

    /// The time at which all transactions of a stream are spent, if it is in the table.
    fn spent_time(&self, stream: &StreamKey) -> Option<WallMs> {
        self.read(|tables| tables.spent_time(stream)).flatten()
    }

    /// Every quota record, encoded and in order.
    fn quota_records(&self) -> Option<Vec<Vec<u8>>> {
        self.read(Tables::quota_records)
    }

    /// A hash of both tables and the quota, with which tests check that a call or rollback left no change.
    fn state_digest(&self) -> [u8; 32] {
        use crate::commit::State;
        self.read(Tables::digest).unwrap_or_else(|| StateDigest::default().to_bytes())
    }
}

/// A node that can be restarted on the same disk.
struct TestNode {
    machine: Arc<TestMachine>,
    /// The events that `streams` has reported.
    events: Arc<Mutex<Vec<EngineEvent>>>,
    config: StreamsConfig,
    streams: Streams,
}

fn store_root() -> DiskPath {
    DiskPath::new("data/transaction-replay")
}

impl TestNode {
    async fn start() -> Self {
        Self::start_with(fixtures::config(Bugs::NONE)).await
    }

    async fn start_with(config: StreamsConfig) -> Self {
        let events = Arc::new(Mutex::new(Vec::new()));
        let listener_events = Arc::clone(&events);
        let machine = TestMachine::with_listener(move |event: &dyn Reported| {
            let event: &dyn Any = event;
            listener_events
                .lock()
                .unwrap()
                .push(*event.downcast_ref().expect("streams report their own events"));
        });
        let streams = Streams::open(&machine.host(), store_root(), config).await.unwrap();
        Self { machine, events, config, streams }
    }

    /// Takes the events reported so far.
    fn take_events(&self) -> Vec<EngineEvent> {
        std::mem::take(&mut self.events.lock().unwrap())
    }

    /// The last reported use of the receiver table, and the number of such reports.
    fn last_table_use_and_report_count(&self) -> (TableUse, usize) {
        let events = self.events.lock().unwrap();
        let used = events.iter().filter_map(|event| match event {
            EngineEvent::TableUse { used } => Some(*used),
            _ => None,
        });
        (used.clone().next_back().unwrap_or_default(), used.count())
    }

    fn set_wall_clock(&self, now: WallMs) {
        self.machine.set_wall(now);
    }

    /// Crashes the process and reopens the streams.
    async fn restart(&mut self) {
        self.machine.crash();
        self.streams = Streams::open(&self.machine.host(), store_root(), self.config).await.unwrap();
    }

    /// Takes the events that the group commit has reported so far.
    fn take_commit_events(&self) -> Vec<RecordedCommitEvent> {
        self.machine.take_commit_events()
    }

    /// Takes the log of disk operations, with one `OPERATION PATH` line for each.
    fn take_disk_log(&self) -> Vec<String> {
        self.machine.take_disk_log()
    }

    /// Lets the node finish its writes, and counts its disk operations since the log was last taken.
    async fn count_disk_operations(&self) -> u32 {
        run_until_idle().await;
        u32::try_from(self.take_disk_log().len()).unwrap()
    }

    /// Blocks each batch at its directory flush, so that none becomes durable until
    /// [`Self::unblock_commits`].
    fn block_commits(&self) {
        self.machine.block_operation("flush directory");
    }

    fn unblock_commits(&self) {
        self.machine.unblock();
    }

    /// Makes the next disk operation of this kind, such as `rename`, fail with an I/O error.
    fn fail_next_disk_operation(&self, operation: &'static str) {
        self.machine.fail(operation, "", DiskErrorKind::Io);
    }

    /// Removes the injected failures that have not fired.
    fn clear_disk_failures(&self) {
        // Each call removes one failure, and returns false if none was left.
        while self.machine.take_failure() {}
    }

    fn stream_count(&self, table: Table) -> usize {
        self.streams.streams(table)
    }

    fn streams_charged_to(&self, introducer: Introducer) -> u32 {
        self.streams.charges().of(introducer)
    }

    /// Starts an admission through [`DEFAULT_INTRODUCER`].
    fn admit(&self, transaction: Transaction) -> Admitting {
        self.admit_via(DEFAULT_INTRODUCER, transaction)
    }

    /// Starts an admission that is not link-local.
    fn admit_via(&self, introducer: Introducer, transaction: Transaction) -> Admitting {
        self.admit_over(None, introducer, transaction)
    }

    /// Starts an admission. `link` is the open connection that delivered the transaction, if any.
    fn admit_over(&self, link: Option<&Link>, introducer: Introducer, transaction: Transaction) -> Admitting {
        let arrival = Arrival { introducer, link, witness: &receiver() };
        self.streams.admit(&fixtures::verified(transaction, self.config.bugs), arrival)
    }

    /// Admits a transaction, waits for the result, and returns its [`outcome_id`].
    async fn verdict(&self, transaction: Transaction) -> &'static str {
        outcome_id(self.admit(transaction).await)
    }

    /// Like [`Self::verdict`], through `introducer`.
    async fn verdict_via(&self, introducer: Introducer, transaction: Transaction) -> &'static str {
        outcome_id(self.admit_via(introducer, transaction).await)
    }

    /// Starts to reserve `count` sequences of the stream from `signer` to [`REMOTE_NODE`] in `class`.
    fn reserve_as(&self, signer: &Signer, class: Class, count: u64) -> Reserving {
        self.streams.reserve(signer, REMOTE_NODE, class, NonZeroU64::new(count).unwrap())
    }

    /// Starts to reserve `count` sequences of Alice's application stream.
    fn reserve(&self, count: u64) -> Reserving {
        self.reserve_as(&signer_of(ALICE), Class::Application, count)
    }

    /// Like [`Self::reserve`], but waits and returns the reserved sequences.
    async fn reserve_range(&self, count: u64) -> RangeInclusive<u64> {
        let reservation = self.reserve(count).await.unwrap();
        reservation.first.0..=reservation.last.0
    }
}

/// Lets all other tasks become idle. It does not detect that they are, but yields a fixed, generous number of
/// times.
async fn run_until_idle() {
    for _ in 0..400 {
        tokio::task::yield_now().await;
    }
}

/// The id of an admission's verdict or error.
fn outcome_id(result: Result<VerdictKind, AdmitError>) -> &'static str {
    match result {
        Ok(verdict) => verdict.id(),
        Err(error) => error.id(),
    }
}
