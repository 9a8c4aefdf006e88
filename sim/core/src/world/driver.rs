//! The *driver*: the main loop of a run.
//!
//! It alternates between two phases: the world handles the entries of its event queue that are due at the
//! next instant, and then the executor polls the tasks that they woke until none is ready. After each
//! batch of entries, the loop reports its progress.

use super::clock::{Clock, EPOCH_MS};
use super::cluster::Cluster;
use super::timeline::QueueEntry;
use super::{Shared, Status, World};
use crate::executor;
use crate::executor::StdClocks;
use crate::ledger::actor::Actor;
use crate::outcome::Cut;
use crate::units::{NodeId, SimTime};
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
                if !world.begin_faults_at_result() {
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
            if shared.with(|world| world.meters.exceeds_loss_limit(&world.plan, world.timeline.now())) {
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
    shared.with(|world| {
        for state in &mut world.nodes {
            state.status = Status::Down;
            state.incarnation.mark_ended();
            world.tasks.executor.kill(state.executor);
        }
    });
    executor::drop_killed_tasks().await;
}

impl World {
    /// Handles all entries of the next instant before any task runs, so that the executor chooses among all
    /// the tasks that they wake. Returns the number of entries.
    ///
    /// One instant can hold a whole workload, so a request to stop ends it early.
    fn process_instant(&mut self, stop: &AtomicBool) -> u64 {
        if let Some(audit) = &mut self.audits.restarts {
            audit.compare_due_stores(Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage));
        }
        let mut processed = 0;
        // The first entry advances time. The others are those that are due at that same time.
        while processed == 0 || (!self.end.has_come && self.timeline.is_due()) {
            let previous = self.now();
            // The queue is never empty, because it holds an `End`, `Retry`, `Visit` or `Probe` until the run has ended.
            let entry = self.timeline.pop().expect("the end is always due");
            self.end.count_idle_time(previous, &self.timeline);
            if let Some(copier) = &mut self.node_copier {
                copier.copy_if_due(Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage));
            }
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
            QueueEntry::Timer(key) => self.timers.complete(key, &self.nodes, &mut self.timeline),
            QueueEntry::Deliver { frame, .. } => self.deliver(frame),
            QueueEntry::Notice { key, .. } => {
                let unnoticed = self.links.take_unnoticed_close(key);
                self.check_unnoticed_close(unnoticed);
            }
            // The protection has scheduled this entry for itself.
            QueueEntry::Own { number, .. } => self.protection().due(self, number),
            // `drain` is set once the run has passed its planned end with work in progress. The workload has
            // stopped by then, and only its backlog is processed.
            QueueEntry::Act { .. } if self.end.drain.is_some() || self.liveness.is_in_aftermath() => {}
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
            QueueEntry::Sabotage(node) => {
                if self.liveness.is_start_sabotaged(node, self.now()) && self.is_up(node) {
                    self.crash_and_reboot(node, 0);
                }
            }
            QueueEntry::Visit => self.start_or_abandon_visits(),
            QueueEntry::Probe(index) => self.continue_probes(index),
        }
    }

    /// The node that a queue entry runs on, if any. The entry must wait while a fault pauses that node.
    fn node_whose_pause_delays(&self, entry: QueueEntry) -> Option<NodeId> {
        match entry {
            QueueEntry::Timer(key) => self.timers.node_of(key),
            QueueEntry::Disk(key) => self.storage.node_of(key),
            QueueEntry::Deliver { to, .. } => Some(to),
            QueueEntry::Notice { node, .. } => Some(node),
            QueueEntry::Own { node, .. } => node,
            QueueEntry::Boot(node) => Some(node),
            QueueEntry::Act { index, .. } => Some(self.plan.actions[index as usize].node),
            _ => None,
        }
    }
}
