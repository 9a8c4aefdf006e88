//! The main loop. It takes one due entry from the queue, then polls the woken tasks until none is ready.

use super::clock::{Clock, EPOCH_MS};
use super::timeline::Due;
use super::{Shared, World};
use crate::executor::{self, StdClocks};
use crate::ledger::actor::Actor;
use crate::outcome::Cut;
use crate::units::SimTime;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

/// The number of events between two progress reports.
const BATCH_EVENTS: u64 = 10_000;
/// Removing finished tasks from the executor visits every task. It waits one batch for each this many nodes, which keeps its
/// cost per event constant.
const NODES_PER_PRUNE_BATCH: usize = 100;

/// Runs a world to its end.
pub async fn drive(shared: &Shared, stop: &AtomicBool, reached_us: &AtomicU64) -> Option<Cut> {
    let ready = shared.with(|world| Arc::clone(&world.ready));
    let batches_per_prune = shared.with(|world| world.nodes.len()).div_ceil(NODES_PER_PRUNE_BATCH);
    let mut batches: usize = 0;
    let mut handled: u64 = 0;
    let std_clocks = StdClocks::starting_at(SystemTime::UNIX_EPOCH + Duration::from_millis(EPOCH_MS));
    let mut last_polled_at = SimTime(0);
    ready.time_moved();
    loop {
        // Handle entries that wake no task in one go, without unlocking the world or yielding to the
        // executor.
        let (now, ended) = shared.with(|world| {
            while !world.ended && !ready.any() && handled < BATCH_EVENTS {
                handled += world.process_instant(stop);
            }
            (world.now(), world.ended)
        });
        if handled >= BATCH_EVENTS && stop.load(Ordering::Relaxed) {
            // The tasks of an unfinished instant must not run.
            return Some(Cut::Interrupted);
        }
        if ready.any() {
            if now > last_polled_at {
                ready.time_moved();
            }
            last_polled_at = now;
            std_clocks.advance_to(Duration::from_nanos(now.0));
            ready.idle().await;
        }
        if let Some(cut) = ready.cut() {
            return Some(cut);
        }
        if handled >= BATCH_EVENTS {
            handled = 0;
            batches += 1;
            if batches.is_multiple_of(batches_per_prune) {
                executor::prune();
            }
            reached_us.store(now.as_us(), Ordering::Relaxed);
        }
        if stop.load(Ordering::Relaxed) {
            return Some(Cut::Interrupted);
        }
        if ended {
            return None;
        }
    }
}

/// Kills every node and waits for the executor to drop their tasks, so that nothing outlives the run.
pub async fn stop_all_nodes(shared: &Shared) {
    shared.with(World::kill_all);
    executor::drop_killed_tasks().await;
}

impl World {
    /// Handles all entries of the next instant before any task runs, so that the executor chooses among all
    /// the tasks that they wake. Returns the number of entries.
    ///
    /// One instant can hold a whole workload, so a request to stop ends it early.
    fn process_instant(&mut self, stop: &AtomicBool) -> u64 {
        let mut processed = 0;
        while processed == 0 || !self.ended && self.timeline.is_due() {
            let due = self.timeline.pop().expect("the end is always due");
            self.process_entry(due);
            processed += 1;
            if processed >= BATCH_EVENTS && stop.load(Ordering::Relaxed) {
                break;
            }
        }
        processed
    }

    /// Handles one entry of the queue.
    fn process_entry(&mut self, due: Due) {
        if self.ready.tracks_task {
            self.actor = Actor::World(due.word());
        }
        if let Some(node) = self.node_of(due)
            && self.node(node).clock.is_paused()
        {
            // Entries for a paused machine wait until it resumes.
            return self.node(node).held.push(due);
        }
        match due {
            Due::Disk(key) => self.complete_disk(key),
            Due::Timer(key) => self.complete_timer(key),
            Due::Deliver { frame, .. } => self.deliver(frame),
            Due::Notice { key, .. } => self.notice_now(key),
            Due::Own { number, .. } => self.protection().due(self, number),
            // The workload stops at the planned end. Only its backlog is processed after that.
            Due::Act { .. } if self.drain.is_some() => {}
            Due::Act { index, ordinal } => {
                self.pacer.advance(index, &mut self.timeline);
                self.protection().act(self, index, ordinal);
            }
            Due::FaultBegin(index) => self.begin_fault(index as usize),
            Due::FaultEnd(index) => self.end_fault(index as usize),
            Due::Boot(node) => self.boot(node),
            Due::CorrectClock(node) => self.change_clock(node, Clock::correct),
            Due::Quiesce => {
                self.audit_resources();
                self.quiesce();
            }
            Due::End => self.end_or_drain(),
        }
    }
}
