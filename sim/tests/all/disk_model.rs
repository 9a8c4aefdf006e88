//! Disk queues, merged flushes and latency percentiles, as a third-party protection sees them.
//!
//! Each test runs a small program on node 0, which sends its measurements to the test through a channel.
//! Without jitter, the times are exact: by default a create takes 1 us and a flush 1,000 us.

use crate::support::{crash_of, disk_fault_of, fault_during, open_ended_fault, outcome_of};
use futures_util::future::join_all;
use groundhog_core::plan::fault::disk::{DiskFault, DiskOperation};
use groundhog_core::plan::fault::{Death, FaultKind};
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::host::disk::{DiskPath, OpenOptions};
use groundhog_sim::plan::{Draw, Scenario, generate};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::protected;
use groundhog_sim::units::FaultId;
use serde_json::{Value, json};
use std::sync::mpsc::{Receiver, Sender, channel};

/// At each boot, node 0 creates, and then flushes, several files at once. It reports when each flush ends.
struct Flusher {
    file_count: usize,
    finish_times_us: Sender<u64>,
}

impl Program for Flusher {
    const ID: &'static str = "flusher";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let file_count = if peer.id() == NodeId(0) { self.file_count } else { 0 };
        let finish_times_us = self.finish_times_us.clone();
        Box::pin(async move {
            peer.ready();
            let host = peer.host();
            let boot_time = host.monotonic_now();
            let finish_times_us = &finish_times_us;
            let flush = |number: usize| async move {
                let file =
                    host.create(&DiskPath::new(DATA_DIRECTORY).join(&number.to_string())).await.unwrap();
                host.flush(file).await.unwrap();
                finish_times_us.send((host.monotonic_now().0 - boot_time.0) / 1_000).unwrap();
            };
            join_all((0..file_count).map(flush)).await;
        })
    }
}

/// Scenario keys and their values.
type Settings<'a> = &'a [(&'static str, i64)];

/// A plan that runs a [`Flusher`], and the channel on which it reports.
fn flusher_plan(file_count: usize, settings: Settings<'_>) -> (Plan, Receiver<u64>) {
    let (finish_times_us, receiver) = channel();
    (plan_for(Flusher { file_count, finish_times_us }, settings), receiver)
}

fn plan_for(program: impl Program, settings: Settings<'_>) -> Plan {
    let defaults =
        [("machines.metadata_us", 1), ("machines.flush_us", 1_000), ("machines.disk_jitter_per_mille", 0)];
    let scenario = Scenario {
        draws: defaults.iter().chain(settings).map(|(key, value)| (*key, Draw::Fixed(*value))).collect(),
        ..Scenario::new("flushes", protected(program), 2)
    };
    Plan { actions: Vec::new(), ..generate(&scenario, 1) }
}

/// Runs the plan, and returns the times that its program reported.
fn reported_times_us((plan, receiver): (Plan, Receiver<u64>)) -> Vec<u64> {
    let outcome = outcome_of(&plan);
    assert!(outcome.violations.is_empty(), "{:?}", outcome.violations);
    receiver.try_iter().collect()
}

/// One flush runs at a time.
const SERIAL: Settings<'_> = &[("machines.flush_depth", 1)];
/// Flushes that wait for the same running flush are merged. Each further flush adds 50 us to the merged one.
const MERGED: Settings<'_> = &[("machines.merge_flushes", 1), ("machines.merged_flush_us", 50)];
/// One create runs at a time, and takes 100 us.
const QUEUED_CREATES: Settings<'_> = &[("machines.queue_depth", 1), ("machines.create_us", 100)];
/// A long-tailed distribution of flush latencies, from the minimum to the maximum.
const NFS: Settings<'_> = &[
    ("machines.flush_us", 3_680),
    ("machines.flush_p50_us", 4_984),
    ("machines.flush_p95_us", 6_305),
    ("machines.flush_p99_us", 18_882),
    ("machines.flush_max_us", 26_333),
];

#[test]
fn operations_queue_and_waiting_flushes_merge() {
    for (settings, expected) in [
        (&[][..], [1_001; 4]),
        (SERIAL, [1_001, 2_001, 3_001, 4_001]),
        (&[("machines.flush_depth", 2)], [1_001, 1_001, 2_001, 2_001]),
        (MERGED, [1_001, 2_101, 2_101, 2_101]),
        (QUEUED_CREATES, [1_100, 1_200, 1_300, 1_400]),
    ] {
        assert_eq!(reported_times_us(flusher_plan(4, settings)), expected, "{settings:?}");
    }
}

#[test]
fn latencies_follow_the_percentiles() {
    let times_us = reported_times_us(flusher_plan(4_000, NFS));
    // Three standard deviations of each binomial count.
    for (limit_us, expected, tolerance) in
        [(3_680, 0, 0), (4_984, 2_000, 95), (6_305, 3_800, 42), (18_882, 3_960, 19), (26_334, 4_000, 0)]
    {
        let count_below = times_us.iter().filter(|us| **us <= limit_us).count();
        assert!(count_below.abs_diff(expected) <= tolerance, "{count_below} took up to {limit_us} us");
    }
    let mean_us = times_us.iter().sum::<u64>() / 4_000;
    assert!(mean_us.abs_diff(5_288) < 110, "{mean_us}");
}

#[test]
fn the_latency_bound_covers_a_full_queue() {
    for settings in [SERIAL, MERGED, QUEUED_CREATES, NFS, &[NFS, SERIAL].concat()] {
        let (plan, receiver) = flusher_plan(32, settings);
        let bound = plan.disk_latency_bound();
        let last_us = reported_times_us((plan, receiver))[31];
        assert!(last_us * 1_000 <= bound.metadata_ns + bound.flush_ns, "{settings:?}");
    }
}

#[test]
fn a_crash_empties_the_queue() {
    let (mut plan, receiver) = flusher_plan(3, SERIAL);
    let crash = crash_of(NodeId(0), Death::Process, 10);
    plan.faults = vec![open_ended_fault(FaultId(0), 1_500, crash)];
    // One flush ends before the crash. The three of the next boot, timed from that boot, do not wait for the
    // other two.
    assert_eq!(reported_times_us((plan, receiver)), [1_001, 1_001, 2_001, 3_001]);
}

#[test]
fn the_model_is_stored_in_the_plan_and_hidden_from_the_protection() {
    let (plain_plan, _) = flusher_plan(1, &[("machines.block_bytes", 512)]);
    assert!(!plain_plan.to_json().contains("disk_model"));
    let (original, receiver) = flusher_plan(2, SERIAL);
    let mut read_back = Plan::from_json_of(&original.to_json(), &[original.protection]).unwrap();
    assert_eq!(read_back, original);
    // Editing `own` must keep the disk model.
    assert_eq!(json!(read_back.own), json!({}));
    read_back.own.change(|own: &mut Value| assert_eq!(*own, json!({})));
    assert_eq!(reported_times_us((read_back, receiver)), [1_001, 2_001]);

    let misspelled = original.to_json().replace("flush_depth", "flush_dept");
    let error = Plan::from_json_of(&misspelled, &[original.protection]).unwrap_err();
    assert!(error.to_string().contains("unknown field `flush_dept`"), "{error}");
}

#[test]
fn a_slow_disk_delays_its_queue_only_until_faults_end() {
    let (mut plan, receiver) = flusher_plan(3, SERIAL);
    let slow = disk_fault_of(NodeId(0), DiskFault::Slow { factor: 100 }, &[DiskOperation::Flush], 3);
    plan.quiesce_us = 150_000;
    plan.faults = vec![fault_during(FaultId(0), 0..plan.quiesce_us, slow)];
    // The first flush takes 100 ms. The second is sped up when faults end at 150 ms, and the third is normal.
    assert_eq!(reported_times_us((plan, receiver)), [100_001, 151_000, 152_000]);
}

const APPENDED_BYTE: u8 = 7;
/// Values of `machines.evict_failed_pages`. Once its page is evicted, the appended byte reads as zero.
const EVICT_NEVER: i64 = 0;
const EVICT_IMMEDIATELY: i64 = 2;

/// Node 0 appends one byte with `O_DSYNC`. It reports the time taken in microseconds and the byte that it
/// reads back.
struct Appender(Sender<(u64, u8)>);

impl Program for Appender {
    const ID: &'static str = "appender";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let results = self.0.clone();
        Box::pin(async move {
            peer.ready();
            if peer.id() != NodeId(0) {
                return;
            }
            let host = peer.host();
            let path = DiskPath::new(DATA_DIRECTORY).join("log");
            let file = host.open_with(&path, OpenOptions::new().create_new(true).dsync(true)).await.unwrap();
            let start = host.monotonic_now();
            host.append(file, vec![APPENDED_BYTE].into()).await.expect_err("the flush fails");
            let elapsed_us = (host.monotonic_now().0 - start.0) / 1_000;
            results.send((elapsed_us, host.read_at(file, 0, 1).await.unwrap()[0])).unwrap();
        })
    }
}

#[test]
fn a_dsync_write_has_the_latency_and_the_faults_of_a_flush() {
    for (eviction, byte) in [(EVICT_NEVER, APPENDED_BYTE), (EVICT_IMMEDIATELY, 0)] {
        let (sender, results) = channel();
        let mut plan = plan_for(Appender(sender), &[("machines.evict_failed_pages", eviction)]);
        let operations = vec![DiskOperation::Flush];
        let failure =
            FaultKind::Disk { node: NodeId(0), fault: DiskFault::FailedFlush, operations, skip: 0, count: 1 };
        plan.faults = vec![fault_during(FaultId(0), 0..plan.quiesce_us, failure)];
        let plan = Plan::from_json_of(&plan.to_json(), &[plan.protection]).unwrap();
        outcome_of(&plan);
        // 8 us for the write, and 1,000 us for the flush.
        assert_eq!(results.try_recv(), Ok((1_008, byte)));
    }
}

/// Node 0 creates three files, renames one and removes one. It reports how long each of two directory flushes
/// takes.
struct Renamer(Sender<u64>);

impl Program for Renamer {
    const ID: &'static str = "renamer";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let took_us = self.0.clone();
        Box::pin(async move {
            peer.ready();
            if peer.id() != NodeId(0) {
                return;
            }
            let host = peer.host();
            let directory = DiskPath::new(DATA_DIRECTORY);
            for name in ["a", "b", "c"] {
                host.create(&directory.join(name)).await.unwrap();
            }
            host.rename(&directory.join("a"), &directory.join("d")).await.unwrap();
            host.remove(&directory.join("b")).await.unwrap();
            for _ in 0..2 {
                let started = host.monotonic_now();
                host.flush_directory(&directory).await.unwrap();
                took_us.send((host.monotonic_now().0 - started.0) / 1_000).unwrap();
            }
        })
    }
}

#[test]
fn each_changed_name_adds_to_the_next_directory_flush_only() {
    let (took_us, receiver) = channel();
    let settings = [("machines.flush_directory_us", 700), ("machines.flush_name_us", 10)];
    // The five name changes add 10 us each to the first flush.
    assert_eq!(reported_times_us((plan_for(Renamer(took_us), &settings), receiver)), [750, 700]);
}
