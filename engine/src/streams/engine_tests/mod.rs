//! Tests of [`Streams`] on real files, and on a test disk that can pause, fail and crash.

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
use crate::host::observe::{RecordName, Reported};
use crate::host::test_machine::{Seen, TestMachine};
use crate::streams::error::ReserveError;
use crate::streams::events::{Decision, EngineEvent};
use crate::streams::fixtures::{self, receiver, signer, transaction};
use crate::streams::slots::SlotIndex;
use crate::streams::transaction::{Transaction, spent};
use crate::streams::window::VerdictKind;
use crate::streams::{StateDigest, TableUse, Unrestorable};
use crate::units::{Sequence, WallMs};
use futures_util::FutureExt;
use std::any::Any;
use std::sync::Mutex;

/// Test accessors for the tables, including staged effects.
impl Streams {
    /// How many deliveries are in relay custody, staged ones included.
    fn custody(&self) -> usize {
        self.read(|tables| tables.custody().len()).unwrap_or(0)
    }

    /// The introducer that a retained stream is charged to.
    fn introducer(&self, stream: &StreamKey) -> Option<Introducer> {
        self.read(|tables| tables.introducer(stream)).flatten()
    }

    /// Every record that could not be restored, with the reason.
    fn unrestorable(&self) -> Vec<(RecordName, Unrestorable)> {
        self.read(|tables| tables.unrestorable().iter().map(|(name, why)| (*name, *why)).collect())
            .unwrap_or_default()
    }

    /// The spent time of a retained stream.
    fn spent(&self, stream: &StreamKey) -> Option<WallMs> {
        self.read(|tables| tables.spent(stream)).flatten()
    }

    /// Every quota record, encoded and in order.
    fn quota_records(&self) -> Option<Vec<Vec<u8>>> {
        self.read(Tables::quota_records)
    }

    /// The digest of both tables, and of the quota, as they are in memory: see [`StateDigest`].
    fn state_digest(&self) -> [u8; 32] {
        use crate::commit::State;
        self.read(Tables::digest).unwrap_or_else(|| StateDigest::default().to_bytes())
    }
}

/// A node that can be restarted on the same disk.
struct Node {
    machine: Arc<TestMachine>,
    reports: Arc<Mutex<Vec<EngineEvent>>>,
    config: StreamsConfig,
    streams: Streams,
}

fn root() -> DiskPath {
    DiskPath::new("data/transaction-replay")
}

impl Node {
    async fn start() -> Self {
        Self::start_with(fixtures::config(Bugs::NONE)).await
    }

    async fn start_with(config: StreamsConfig) -> Self {
        let reports = Arc::new(Mutex::new(Vec::new()));
        let kept = Arc::clone(&reports);
        let machine = TestMachine::listening(move |event: &dyn Reported| {
            let event: &dyn Any = event;
            kept.lock().unwrap().push(*event.downcast_ref().expect("streams report their own events"));
        });
        let streams = Streams::open(&machine.host(), root(), config).await.unwrap();
        Self { machine, reports, config, streams }
    }

    /// Takes the events reported so far.
    fn take_reports(&self) -> Vec<EngineEvent> {
        std::mem::take(&mut self.reports.lock().unwrap())
    }

    /// The last reported use of the receiver table, and the number of such reports.
    fn table_use(&self) -> (TableUse, usize) {
        let reports = self.reports.lock().unwrap();
        let used = reports.iter().filter_map(|event| match event {
            EngineEvent::TableUse { used } => Some(*used),
            _ => None,
        });
        (used.clone().next_back().unwrap_or_default(), used.count())
    }

    /// Sets the wall clock.
    fn at(&self, now: WallMs) {
        self.machine.set_wall(now);
    }

    /// Crashes the process and reopens the streams.
    async fn restart(&mut self) {
        self.machine.crash();
        self.streams = Streams::open(&self.machine.host(), root(), self.config).await.unwrap();
    }

    fn admit(&self, transaction: Transaction) -> Admitting {
        self.admit_by(Introducer::Slot(SlotIndex::new(3)), transaction)
    }

    fn admit_by(&self, introducer: Introducer, transaction: Transaction) -> Admitting {
        self.admit_over(None, introducer, transaction)
    }

    fn admit_over(&self, link: Option<&Link>, introducer: Introducer, transaction: Transaction) -> Admitting {
        let arrival = Arrival { introducer, link, witness: &receiver() };
        self.streams.admit(&fixtures::verified(transaction, self.config.bugs), arrival)
    }

    async fn verdict(&self, transaction: Transaction) -> &'static str {
        outcome_id(self.admit(transaction).await)
    }

    fn reserve_of(&self, signer: &Signer, class: Class, count: u64) -> Reserving {
        self.streams.reserve(signer, Did([9; 20]), class, NonZeroU64::new(count).unwrap())
    }

    fn reserve(&self, count: u64) -> Reserving {
        self.reserve_of(&signer(1, 2), Class::Application, count)
    }

    async fn reserved(&self, count: u64) -> (u64, u64) {
        let reservation = self.reserve(count).await.unwrap();
        (reservation.first.0, reservation.last.0)
    }
}

/// Yields often enough for all other tasks to become idle.
async fn settle() {
    for _ in 0..400 {
        tokio::task::yield_now().await;
    }
}

fn outcome_id(result: Result<VerdictKind, AdmitError>) -> &'static str {
    match result {
        Ok(verdict) => verdict.id(),
        Err(error) => error.id(),
    }
}
