use super::*;
use crate::metrics::CapacityMeter;
use crate::plan::disk_model::DiskModel;
use crate::plan::{DiskFault, Fault, FaultKind, When};
use crate::samples;
use crate::units::{FaultId, Life, SimTime};
use crate::world::completions::SlotKey;
use crate::world::disk::{EffectOrigin, Request};
use crate::world::processor::Processor;
use crate::world::timeline::{QueueEntry, Timeline};
use groundhog_engine::host::disk::DiskRequest;
use std::task::Waker;

const NODE: NodeId = NodeId(0);
const FAULT: FaultId = FaultId(7);

/// Any plan will do: only its disk profile and its faults are used.
fn plan() -> Plan {
    let mut plan = samples::plan();
    plan.profile.disk_latency.jitter_per_mille = 0;
    plan
}

fn plan_with(fault: DiskFault) -> Plan {
    let kind = FaultKind::Disk { node: NODE, fault, operations: Vec::new(), skip: 0, count: 0 };
    Plan { faults: vec![Fault::new(FAULT, When::Time { us: 0 }, kind, None)], ..plan() }
}

fn path(name: &str) -> DiskPath {
    DiskPath::new(DATA_DIRECTORY).join(name)
}

/// The storage with one node's surroundings.
struct Bench {
    storage: Storage,
    timeline: Timeline,
    processor: Processor,
    capacity: CapacityMeter,
    next_number: u64,
}

impl Bench {
    fn new(plan: Plan) -> Self {
        Self {
            capacity: CapacityMeter::new(&plan, None),
            storage: Storage::new(&Arc::new(plan), path("store")),
            timeline: Timeline::default(),
            processor: Processor::new(1),
            next_number: 0,
        }
    }

    fn parts(&mut self) -> (&mut Storage, ServiceContext<'_>) {
        let Self { storage, timeline, processor, capacity, .. } = self;
        (storage, ServiceContext { timeline, processor, capacity, is_node_ready: true })
    }

    fn create(&mut self, name: &str) -> (SlotKey, Strikes) {
        let request = Request::Basic(DiskRequest::Create { path: path(name) });
        let mut call = self.storage.new_call(NODE, Life(0), self.next_number, request);
        self.next_number += 1;
        let strikes = self.storage.apply_faults(&mut call, self.timeline.now());
        let key = self.storage.open(call);
        let (storage, mut context) = self.parts();
        storage.begin_service(key, &mut context);
        (key, strikes)
    }

    fn complete(&mut self, key: SlotKey) {
        let (storage, mut context) = self.parts();
        assert!(storage.end_service(key, &mut context));
        let (answer, _) = storage.execute(key, EffectOrigin::default());
        storage.answer(key, answer);
    }

    /// Completes all scheduled calls, and returns them with their times.
    fn run(&mut self) -> Vec<(SlotKey, SimTime)> {
        let mut completed = Vec::new();
        while let Some(QueueEntry::Disk(key)) = self.timeline.pop() {
            self.complete(key);
            completed.push((key, self.timeline.now()));
        }
        completed
    }

    fn has_succeeded(&mut self, key: SlotKey) -> bool {
        self.storage.take_answer(key, Waker::noop()).expect("the call has completed").is_ok()
    }
}

#[test]
fn a_queue_of_depth_one_serves_calls_in_turn() {
    let mut plan = plan();
    plan.disk_model = Some(DiskModel { queue_depth: 1, ..DiskModel::default() });
    let latency_ns = plan.profile.disk_latency.metadata_ns;
    let mut bench = Bench::new(plan);
    let (first, _) = bench.create("first");
    let (second, _) = bench.create("second");
    assert_eq!(bench.run(), [(first, SimTime(latency_ns)), (second, SimTime(2 * latency_ns))]);
}

#[test]
fn a_fault_skips_calls_and_then_fails_its_count() {
    let mut bench = Bench::new(plan_with(DiskFault::Error));
    bench.storage.begin_fault(NODE, 0, 1, 1);
    let calls = ["skipped", "failed", "later"].map(|name| bench.create(name));
    let (_, strikes) = &calls[1];
    assert_eq!(strikes.struck, [FAULT]);
    assert_eq!(strikes.used_up, [0]);
    bench.run();
    assert_eq!(calls.map(|(key, _)| bench.has_succeeded(key)), [true, false, true]);
}

#[test]
fn a_stuck_disk_holds_a_call_until_its_release() {
    let mut bench = Bench::new(plan_with(DiskFault::Stuck { fails: true }));
    bench.storage.begin_fault(NODE, 0, 0, 0);
    let (key, strikes) = bench.create("file");
    assert_eq!(strikes.held_by, Some(FAULT));
    assert_eq!(bench.run(), []);
    assert_eq!(bench.storage.calls_held_by(0), [key]);
    bench.storage.release(key, Some(FAULT));
    bench.complete(key);
    assert!(!bench.has_succeeded(key));
}

#[test]
fn an_abandoned_call_takes_effect_and_leaves_no_open_file() {
    let mut bench = Bench::new(plan());
    let (key, _) = bench.create("file");
    bench.storage.abandon(key);
    bench.run();
    assert!(bench.storage.disk(NODE).visible(&path("file")).is_some());
    assert_eq!(bench.storage.disk(NODE).open_files().count(), 0);
    assert!(!bench.storage.is_busy(NODE));
}

#[test]
fn a_file_takes_as_long_to_read_as_to_write() {
    let plan = Arc::new(plan());
    let mut storage = Storage::new(&plan, path("store"));
    let mut open = |request| match storage.disk_mut(NODE).apply(&request, None) {
        Ok(DiskAnswer::File(file)) => file,
        other => panic!("{other:?}"),
    };
    let writer = open(DiskRequest::Create { path: path("file") });
    let reader = open(DiskRequest::Open { path: path("file") });
    // The latency is `transfer_ns` for each started unit of 4,096 bytes.
    let file_bytes = 10_000;
    let transfer_units = 3;
    let write = DiskRequest::Write { file: writer, offset: 0, bytes: vec![1; file_bytes].into() };
    storage.disk_mut(NODE).apply(&write, None).expect("there is room");
    for request in [write, DiskRequest::Read { file: reader }] {
        let call = storage.new_call(NODE, Life(0), 0, Request::Basic(request));
        let latency_ns = call.latency_ns(&plan, storage.disk(NODE));
        assert_eq!(latency_ns, transfer_units * plan.profile.disk_latency.transfer_ns);
    }
}
