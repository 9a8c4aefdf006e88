//! Tests on the simulated disk that the engine's store is durable even if its first two opens are
//! interrupted.
//!
//! Each disk operation of the first open, combined with each of the second, fails or has a crash just before
//! or after it. Each of those boots ends in a process crash or a power failure. The third open is
//! undisturbed, and the record of its first batch must survive any power failure.

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending, ready};
use groundhog_core::plan::fault::disk::DiskFault;
use groundhog_core::world::disk::{Disk, DiskConfig, RecordContent};
use groundhog_engine::StoreOpenError;
use groundhog_engine::bugs::{Bug, Bugs};
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskPath, DiskRequest, FileHandle};
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::host::observe::{BatchNumber, Reported};
use groundhog_engine::host::{Host, Machine, Unscheduled, Work};
use groundhog_engine::store::frame;
use groundhog_engine::store::name::{record_name, record_path};
use groundhog_engine::store::{FileStore, Put, Record, StoreConfig};
use groundhog_engine::streams::key::Table;
use groundhog_engine::units::{MonotonicNs, WallMs};
use groundhog_sim::plan::DiskProfile;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// The fault injected at one operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OperationFault {
    /// It fails.
    Failure,
    /// The node crashes before the operation takes effect.
    CrashBefore,
    /// The node crashes after the operation takes effect.
    CrashAfter,
}

/// How a boot ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BootEnd {
    /// A process crash, which keeps the page cache.
    Process,
    /// A power failure. The bit mask selects the pending changes that survive.
    Power { survivor_mask: u64 },
}

/// A process crash, and power failures that keep no change, every change, every other one, and every other
/// pair.
const BOOT_ENDS: [BootEnd; 5] = [
    BootEnd::Process,
    BootEnd::Power { survivor_mask: 0 },
    BootEnd::Power { survivor_mask: u64::MAX },
    BootEnd::Power { survivor_mask: 0x5555_5555_5555_5555 },
    BootEnd::Power { survivor_mask: 0xCCCC_CCCC_CCCC_CCCC },
];

/// A fault, and the number within its boot of the disk operation that it strikes.
#[derive(Clone, Copy, Debug)]
struct Injection {
    operation: u64,
    fault: OperationFault,
}

/// A boot that opens the store with one fault, and then crashes.
#[derive(Clone, Copy, Debug)]
struct FaultyBoot {
    injection: Injection,
    end: BootEnd,
}

/// The disk of a [`DiskMachine`], and the state of its current boot.
struct Node {
    disk: Disk,
    /// The number of operations in this boot so far.
    operations: u64,
    injected: Option<Injection>,
    crashed: bool,
}

/// A machine that answers every operation at its first poll.
struct DiskMachine(Mutex<Node>);

impl DiskMachine {
    fn new(profile: DiskProfile) -> Arc<Self> {
        // The disk identifies each version of a record by the generation in its header.
        let tag = |file: &[u8]| {
            frame::decode(&Bytes::copy_from_slice(file)).ok().map(|frame| frame.header.generation.0)
        };
        let directories = vec![DiskPath::new("data")];
        let disk = Disk::new(DiskConfig { profile, capacity_bytes: None, directories, tag });
        Arc::new(Self(Mutex::new(Node { disk, operations: 0, injected: None, crashed: false })))
    }

    fn node(&self) -> MutexGuard<'_, Node> {
        self.0.lock().expect("no test panics while it holds the node")
    }

    fn begin_boot(&self, injected: Option<Injection>) {
        let mut node = self.node();
        node.disk.prepare_boot();
        node.operations = 0;
        node.injected = injected;
        node.crashed = false;
    }

    fn end_boot(&self, end: BootEnd) {
        let mut node = self.node();
        match end {
            BootEnd::Process => node.disk.process_crash(),
            BootEnd::Power { survivor_mask } => {
                let mut change_number = 0;
                node.disk.power_failure(&mut |_| {
                    change_number += 1;
                    let bit = 1_u64 << (change_number % 64);
                    survivor_mask & bit != 0
                });
            }
        }
    }
}

impl Node {
    /// Performs an operation. Returns `None` if the node has crashed.
    fn perform(&mut self, request: &DiskRequest) -> Option<Result<DiskAnswer, DiskError>> {
        let number = self.operations;
        self.operations += 1;
        let injected = match self.injected {
            Some(Injection { operation, fault }) if operation == number => Some(fault),
            _ => None,
        };
        self.crashed |= injected == Some(OperationFault::CrashBefore);
        if self.crashed {
            return None;
        }
        let fault = (injected == Some(OperationFault::Failure)).then_some(match request {
            DiskRequest::Flush { .. } => DiskFault::FailedFlush.into(),
            DiskRequest::FlushDirectory { .. } => DiskFault::FailedDirectoryFlush { read_only: false }.into(),
            _ => DiskFault::Error.into(),
        });
        let answer = self.disk.apply(request, fault.as_ref());
        self.crashed |= injected == Some(OperationFault::CrashAfter);
        (!self.crashed).then_some(answer)
    }
}

impl Machine for DiskMachine {
    fn wall_now(&self) -> WallMs {
        WallMs(0)
    }

    fn monotonic_now(&self) -> MonotonicNs {
        MonotonicNs(0)
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        Box::pin(ready(()))
    }

    fn spawn(&self, _: &'static str, _: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        Err(Unscheduled)
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        match self.node().perform(&request) {
            Some(answer) => Box::pin(ready(answer)),
            None => Box::pin(pending()),
        }
    }

    fn close(&self, file: FileHandle) {
        self.node().disk.close(file);
    }

    fn charge(&self, _: Work) -> BoxFuture<'static, ()> {
        Box::pin(ready(()))
    }

    fn observe(&self, _: CommitEvent<'_>) {}

    fn report(&self, _: &dyn Reported) {}
}

fn store_root() -> DiskPath {
    DiskPath::new("data/node/transaction-replay")
}

/// Opens the store. Returns `None` if the node crashed meanwhile, because its disk then never answers.
fn open_store(machine: &Arc<DiskMachine>, bugs: Bugs) -> Option<Result<FileStore, StoreOpenError>> {
    let host = Host::new(Arc::clone(machine) as Arc<dyn Machine>);
    let config = StoreConfig { bugs, ..StoreConfig::default() };
    FileStore::open(&host, store_root(), config).now_or_never().map(|opened| opened.map(|(store, _)| store))
}

/// Opens the store without faults and commits a record. Returns the states in which a power failure could
/// leave that record.
fn commit_without_faults(machine: &Arc<DiskMachine>, bugs: Bugs) -> Vec<RecordContent> {
    machine.begin_boot(None);
    let mut store = open_store(machine, bugs).expect("no crash is injected").expect("the store opens");
    let name = record_name("key");
    let record = Record { storage_key: "key".into(), value: Bytes::from_static(b"value") };
    let put = Put { name, table: Table::Receiver, record };
    let written =
        store.write_batch(BatchNumber(1), &[put], &[]).now_or_never().expect("no crash is injected");
    written.expect("the batch is written");
    machine.node().disk.possible_contents(record_path(&store_root(), name).as_str()).into_vec()
}

/// Runs one boot that opens the store with this fault. Returns whether the faulty operation was reached.
fn run_faulty_boot(machine: &Arc<DiskMachine>, boot: FaultyBoot) -> bool {
    machine.begin_boot(Some(boot.injection));
    drop(open_store(machine, Bugs::NONE));
    let reached = machine.node().operations > boot.injection.operation;
    machine.end_boot(boot.end);
    reached
}

/// Every faulty boot whose fault is at this operation.
fn boots_at(operation: u64) -> impl Iterator<Item = FaultyBoot> {
    let faults =
        [OperationFault::Failure, OperationFault::CrashBefore, OperationFault::CrashAfter].into_iter();
    faults.flat_map(move |fault| {
        BOOT_ENDS.map(|end| FaultyBoot { injection: Injection { operation, fault }, end })
    })
}

/// Checks histories, which are pairs of faulty first and second boots, and returns their number. It takes one
/// in `stride` of the first boots, and every second boot.
fn check_histories(profile: DiskProfile, stride: usize) -> usize {
    let mut histories = 0;
    let assert_record_survives = |machine: &Arc<DiskMachine>, boots: &[FaultyBoot]| {
        let possible_contents = commit_without_faults(machine, Bugs::NONE);
        // The only possible content is the one that was committed.
        assert_eq!(possible_contents, [RecordContent::Generation(1)], "{profile:?}, after {boots:?}");
    };
    for operation in 0.. {
        let machine = DiskMachine::new(profile);
        // Stop at the first operation number that the open does not reach.
        let injection = Injection { operation, fault: OperationFault::Failure };
        if !run_faulty_boot(&machine, FaultyBoot { injection, end: BootEnd::Process }) {
            return histories;
        }
        for first in boots_at(operation).skip(operation as usize % stride).step_by(stride) {
            for second_operation in 0.. {
                let mut reached = false;
                for second in boots_at(second_operation) {
                    let machine = DiskMachine::new(profile);
                    run_faulty_boot(&machine, first);
                    reached |= run_faulty_boot(&machine, second);
                    assert_record_survives(&machine, &[first, second]);
                    histories += 1;
                }
                if !reached {
                    break;
                }
            }
        }
    }
    unreachable!("an open has finitely many operations")
}

#[test]
fn a_record_is_durable_after_a_sample_of_faults_in_the_first_two_opens() {
    assert_record_is_durable(7);
}

#[test]
#[ignore = "exhaustive: tries every pair of faults"]
fn exhaustive_a_record_is_durable_after_any_faults_in_the_first_two_opens() {
    assert_record_is_durable(1);
}

fn assert_record_is_durable(stride: usize) {
    for profile in [DiskProfile::Strict, DiskProfile::Ordered] {
        let histories = check_histories(profile, stride);
        assert!(histories > 10_000 / stride, "only {histories} histories");
    }
}

#[test]
fn a_store_that_does_not_flush_its_ancestors_is_detected() {
    let machine = DiskMachine::new(DiskProfile::Strict);
    let possible_contents = commit_without_faults(&machine, Bugs::NONE.with(Bug::AncestorsNotFlushed));
    assert!(possible_contents.len() > 1, "{possible_contents:?}");
}
