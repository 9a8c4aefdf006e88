//! Tests of the guard on a disk whose operations can be blocked, failed and interrupted by a crash.

#[cfg(feature = "bugs")]
mod bugs;
mod crashes;
mod issuing;
mod receiving;
mod records;
mod regimes;
mod waits;

use super::*;
use crate::guard::events::{GuardKind, Hold};
use crate::guard::record;
use crate::guard::regime::Regime;
use crate::host::disk::DiskErrorKind;
use crate::host::observe::{BatchNumber, RecordName, Reported};
use crate::host::test_machine::TestMachine;
use crate::identity::signing::KeyPair;
use crate::store::name::{record_name, record_path};
use crate::store::{Record, frame};
use crate::units::MonotonicNs;
use futures_util::FutureExt;
use std::any::Any;

const ALICE: Did = Did([0xaa; 20]);
const BOB: Did = Did([0xbb; 20]);
const ME: Did = Did([0xcc; 20]);
/// The reading of both clocks at the start of each test.
const BEGIN_MS: u64 = 10_000_000;
const HORIZON_MS: u64 = 600_000;

/// A node that can be restarted on the same disk.
struct Node {
    machine: Arc<TestMachine>,
    reports: Arc<Mutex<Vec<GuardEvent>>>,
    config: GuardConfig,
    now_ms: u64,
    /// Whether connections declare their peer's kind of counter.
    regimes: bool,
    guard: Guard,
}

fn root() -> DiskPath {
    DiskPath::new("data/guard")
}

fn record_of(peer: Did) -> RecordName {
    record_name(&peer_key(&peer))
}

fn config(bugs: Bugs) -> GuardConfig {
    GuardConfig { crypto: Crypto::KeyedHash, bugs, ..GuardConfig::new(NetworkId(1), ME) }
}

impl Node {
    async fn start() -> Self {
        Self::start_with(config(Bugs::NONE)).await
    }

    async fn start_with(config: GuardConfig) -> Self {
        let reports = Arc::new(Mutex::new(Vec::new()));
        let kept = Arc::clone(&reports);
        let machine = TestMachine::listening(move |event: &dyn Reported| {
            let event: &dyn Any = event;
            kept.lock().unwrap().push(*event.downcast_ref().expect("a guard reports its own events"));
        });
        machine.set_wall(WallMs(BEGIN_MS));
        machine.set_monotonic(MonotonicNs(BEGIN_MS * 1_000_000));
        let guard = Guard::open(&machine.host(), root(), config).await.unwrap();
        Self { machine, reports, config, now_ms: BEGIN_MS, regimes: false, guard }
    }

    /// Removes and returns the events reported so far.
    fn take_reports(&self) -> Vec<GuardEvent> {
        std::mem::take(&mut self.reports.lock().unwrap())
    }

    /// Advances both clocks.
    fn wait_ms(&mut self, duration_ms: u64) {
        self.now_ms += duration_ms;
        self.machine.set_wall(WallMs(self.now_ms));
        self.machine.set_monotonic(MonotonicNs(self.now_ms * 1_000_000));
    }

    /// Crashes the process and reopens the guard.
    async fn restart(&mut self) {
        self.machine.crash();
        self.guard = Guard::open(&self.machine.host(), root(), self.config).await.unwrap();
    }

    fn message(&self, from: Did, sequence: u64) -> Message {
        Message {
            from,
            sequence: Sequence(sequence),
            stamped: WallMs(self.now_ms),
            shown: self.regimes.then_some(Shown::Unproven),
        }
    }

    async fn receives(&self, from: Did, sequence: u64) -> &'static str {
        verdict(&self.guard.judge(self.message(from, sequence)).await)
    }

    /// Like `receives`, over a connection that declares a durable counter.
    async fn receives_proven(&self, from: Did, sequence: u64) -> &'static str {
        verdict(
            &self
                .guard
                .judge(Message {
                    shown: self.regimes.then_some(Shown::Durable),
                    ..self.message(from, sequence)
                })
                .await,
        )
    }

    async fn issues(&self, count: u64) -> (u64, u64) {
        let issued = self.guard.issue(NonZeroU64::new(count).unwrap()).await.unwrap();
        (issued.first.0, issued.last.0)
    }

    /// The peer's record as stored on disk.
    fn stored(&self, peer: Did) -> Option<record::Row> {
        let bytes = self.machine.content(&record_path(&root(), record_of(peer)))?;
        record::decode(&frame::decode(&bytes).ok()?.record.value, SEMANTICS, Bugs::NONE)
    }

    /// Writes a record directly, as another release might have. The next restart reads it.
    fn put_record(&self, did: &str, value: Vec<u8>) {
        let record = Record { storage_key: spelled_key(did), value: value.into() };
        let name = record_name(&record.storage_key);
        self.machine
            .put(&record_path(&root(), name), &frame::encode(BatchNumber(1), BatchNumber(0), &record));
    }
}

fn verdict(result: &Result<Place, Refused>) -> &'static str {
    match result {
        Ok(Place::Advance) => "accept",
        Ok(Place::Late) => "late",
        Err(refused) => refused.reason.id(),
    }
}

/// Yields often enough for every task to finish or block.
async fn settle() {
    for _ in 0..400 {
        tokio::task::yield_now().await;
    }
}
