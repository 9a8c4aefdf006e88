//! The *driver*: the main loop of a run.
//!
//! It alternates between two phases: the world handles the entries of its event queue that are due at the
//! next instant, and then the executor polls the tasks that they woke until none is ready. After each
//! batch of entries, the loop reports its progress.

use super::clock::{Clock, EPOCH_MS};
use super::timeline::QueueEntry;
use super::{Shared, World};
use crate::executor::{self, StdClocks};
use crate::ledger::actor::Actor;
use crate::metrics::{LossLimit, Tolerance};
use crate::outcome::Cut;
use crate::units::SimTime;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

/// The number of queue entries between two progress reports.
const ENTRIES_PER_BATCH: u64 = 10_000;

/// Pruning finished tasks from the executor visits every task, so it costs more in a larger network. To keep
/// its cost per entry constant, the interval between two prunes grows by one batch per this many nodes.
const NODES_PER_PRUNE_BATCH: usize = 100;

/// Runs a world to its end. Returns why it stopped early, if it did.
///
/// Setting `stop` interrupts the run. `reached_us` receives its progress in simulated microseconds.
pub async fn drive(shared: &Shared, stop: &AtomicBool, reached_us: &AtomicU64) -> Option<Cut> {
    let ready_tasks = shared.with(|world| Arc::clone(&world.tasks.ready));
    let batches_per_prune = shared.with(|world| world.nodes.len()).div_ceil(NODES_PER_PRUNE_BATCH);
    let progress = executor::progress::of_this_thread();
    let mut batches: usize = 0;
    let mut entries_in_batch: u64 = 0;
    // What `Instant` and `SystemTime` show to node code, if the executor simulates them.
    let std_clocks = StdClocks::starting_at(SystemTime::UNIX_EPOCH + Duration::from_millis(EPOCH_MS));
    let mut last_polled_at = SimTime(0);
    // Too many polls without time advancing count as a livelock.
    ready_tasks.reset_limit_per_instant();
    loop {
        // Handle entries that wake no task in one go, without unlocking the world or yielding to the
        // executor.
        let (now, ended) = shared.with(|world| {
            while !world.end.has_come && !ready_tasks.any_ready() && entries_in_batch < ENTRIES_PER_BATCH {
                if !world.count_result() {
                    entries_in_batch += world.process_instant(stop);
                }
            }
            (world.now(), world.end.has_come)
        });
        progress.store(now.0, Ordering::Relaxed);
        let is_batch_full = entries_in_batch >= ENTRIES_PER_BATCH;
        if is_batch_full && stop.load(Ordering::Relaxed) {
            // `process_instant` may have stopped early, and the tasks of an unfinished instant must not run.
            return Some(Cut::Interrupted);
        }
        if ready_tasks.any_ready() {
            if now > last_polled_at {
                ready_tasks.reset_limit_per_instant();
            }
            last_polled_at = now;
            std_clocks.advance_to(Duration::from_nanos(now.0));
            ready_tasks.wait_until_idle().await;
        }
        if let Some(cut) = ready_tasks.exceeded_limit() {
            return Some(cut);
        }
        if is_batch_full {
            entries_in_batch = 0;
            batches += 1;
            if batches.is_multiple_of(batches_per_prune) {
                executor::prune();
            }
            reached_us.store(now.as_us(), Ordering::Relaxed);
            if shared.with(World::exceeds_loss_limit) {
                return Some(Cut::Interrupted);
            }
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
    /// Makes the run end early once it exceeds `tolerance`, if its plan allows that.
    pub(crate) fn limit_losses(&mut self, tolerance: Tolerance) {
        self.meters.capacity.loss_limit = LossLimit::new(tolerance, &self.plan);
    }

    fn exceeds_loss_limit(&mut self) -> bool {
        let now = self.now();
        let (Some(limit), Some(meter)) = (&mut self.meters.capacity.loss_limit, &self.meters.messages) else {
            return false;
        };
        // Once the traffic has ended, little time is left to save.
        now < SimTime::from_us(self.plan.quiesce_us) && limit.check(now, meter)
    }

    /// Handles all entries of the next instant before any task runs, so that the executor chooses among all
    /// the tasks that they wake. Returns the number of entries.
    ///
    /// One instant can hold a whole workload, so a request to stop ends it early.
    fn process_instant(&mut self, stop: &AtomicBool) -> u64 {
        self.compare_due_stores();
        let mut processed = 0;
        // The first entry advances time. The others are those that are due at that same time.
        while processed == 0 || (!self.end.has_come && self.timeline.is_due()) {
            let previous = self.now();
            // The queue is never empty, because it holds an `End`, `Retry`, `Visit` or `Probe` until the run has ended.
            let entry = self.timeline.pop().expect("the end is always due");
            self.count_idle_time(previous);
            self.copy_node_if_due();
            self.process_entry(entry);
            processed += 1;
            if processed >= ENTRIES_PER_BATCH && stop.load(Ordering::Relaxed) {
                break;
            }
        }
        processed
    }

    fn process_entry(&mut self, entry: QueueEntry) {
        // The actor is shown as the cause of each event. It is kept only if the run tracks its tasks.
        if self.tasks.ready.tracks_task {
            self.tasks.actor = Actor::World(entry.description());
        }
        if let Some(node) = self.node_whose_pause_delays(entry)
            && self.node(node).clock.is_paused()
        {
            // Entries for a paused machine wait until it resumes.
            self.node(node).held_while_paused.push(entry);
            if let QueueEntry::Act { index, ordinal } = entry {
                self.pacer.overdue.add(index, ordinal, self.timeline.now());
            }
            return;
        }
        match entry {
            QueueEntry::Disk(key) => self.complete_disk_call(key),
            QueueEntry::Timer(key) => self.complete_timer(key),
            QueueEntry::Deliver { frame, .. } => self.deliver(frame),
            QueueEntry::Notice { key, .. } => self.recheck_unnoticed_close(key),
            // The protection has scheduled this entry for itself.
            QueueEntry::Own { number, .. } => self.protection().due(self, number),
            // `drain` is set once the run has passed its planned end with work in progress. The workload has
            // stopped by then, and only its backlog is processed.
            QueueEntry::Act { .. } if self.end.drain.is_some() || self.is_in_aftermath() => {}
            QueueEntry::Act { index, ordinal } => {
                self.pacer.overdue.begin_action(index, ordinal);
                // The pacer queues the action's later messages, and the protection performs this one.
                self.pacer.schedule_next(index, &mut self.timeline);
                self.faults.ineffective.is_current_action = false;
                self.protection().act(self, index, ordinal);
                self.faults.ineffective.end_action(index as usize);
                self.pacer.overdue.end_action();
            }
            QueueEntry::FaultBegin(index) => self.begin_fault(index as usize),
            QueueEntry::FaultEnd(index) => self.end_fault(index as usize),
            QueueEntry::Boot(node) => self.boot(node),
            QueueEntry::CorrectClock(node) => self.change_clock(node, Clock::correct),
            QueueEntry::Quiesce => {
                // Check each idle node for leaked files and tasks.
                self.audit_resources();
                self.quiesce();
            }
            QueueEntry::End => self.end_or_drain(),
            QueueEntry::Retry => self.continue_retries(),
            QueueEntry::Sabotage(node) => self.begin_sabotage(node),
            QueueEntry::Visit => self.start_or_abandon_visits(),
            QueueEntry::Probe(index) => self.continue_probes(index),
        }
    }
}
