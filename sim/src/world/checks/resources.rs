//! Checks the invariant `engine/resources`: an idle node has no file open, and its engine has no more tasks
//! than when the node became ready.
//!
//! The check runs when the faults end and when the run ends. Nodes that are busy at that moment are skipped.
//! An engine that has closed, or has failed to open, must not even hold a lock or a task. One that has opened its
//! store or writes a batch must hold its lock.

use crate::world::World;
use crate::cases::{self, CaseCounts};
use crate::invariants::MOST_VIOLATIONS_PER_INVARIANT;
use crate::invariants::of_world::RESOURCES;
use crate::outcome::{Outcome, Violation};
use crate::sorted::SortedSet;
use crate::units::NodeId;
use crate::words::counted;
use groundhog_engine::store::name::{JOURNAL, is_note};

#[derive(Default)]
pub(in crate::world) struct ResourceAudit {
    counts: CaseCounts,
    violations: Vec<Violation>,
}

impl World {
    /// The ready nodes that wait for neither their disk nor their processor. Only a timer or the network can
    /// wake them.
    pub(crate) fn idle_nodes(&self) -> SortedSet<NodeId> {
        // While tasks are runnable or have been stopped by a poll limit, any node may be in the middle of its
        // work.
        if self.tasks.ready.exceeded_limit().is_some() || self.tasks.ready.any_ready() {
            return SortedSet::new();
        }
        let nodes = self.plan.nodes.iter().map(|node| node.id);
        let mut idle: SortedSet<NodeId> = nodes.filter(|node| self.is_ready(*node)).collect();
        // A pending disk call makes its node busy. So does a pending timer that is not a sleep, because it
        // represents work in progress, such as a computation.
        for (_, call) in self.storage.calls.open_slots() {
            idle.remove(&call.node);
        }
        for (_, timer) in self.timers.open_slots().filter(|(_, timer)| !timer.is_sleep()) {
            idle.remove(&timer.node);
        }
        idle
    }

    /// Exempts one engine task from the check, because it has called an application handler that will never
    /// return.
    #[cfg(feature = "receipts")]
    pub(crate) fn engine_task_hangs(&mut self, node: NodeId) {
        self.nodes[node.index()].expected_engine_tasks += 1;
    }

    /// Checks every idle node for leaks now.
    pub(in crate::world) fn audit_resources(&mut self) {
        // There is no audit if this run does not check the invariant.
        let Some(mut audit) = self.audits.resources.take() else { return };
        let idle = self.idle_nodes();
        // All timers of an idle node are sleeps.
        let mut sleeps = vec![0; self.nodes.len()];
        for (_, timer) in self.timers.open_slots() {
            sleeps[timer.node.index()] += 1;
        }
        for node in self.plan.nodes.iter().map(|node| node.id) {
            let is_idle = idle.contains(&node);
            // A node that is not idle counts as a skipped case.
            audit.counts.count(is_idle);
            if is_idle && let Some(leak) = self.describe_leak(node, sleeps[node.index()]) {
                let description = format!("{node} is idle, but {leak}");
                audit.violations.push(Violation {
                    invariant: RESOURCES.id,
                    at: self.now(),
                    node: Some(node),
                    saw: description,
                });
            }
        }
        self.audits.resources = Some(audit);
    }

    /// Checks that the node's engine holds nothing, so that the same process could open it again. `state`
    /// continues a sentence that starts with the node's name.
    #[cfg(feature = "streams")]
    pub(crate) fn audit_closed_engine(&mut self, node: NodeId, state: &str) {
        let at = self.now();
        let Some(audit) = &mut self.audits.resources else { return };
        audit.counts.count(true);
        let tasks = self.nodes[node.index()].incarnation.engine_tasks();
        let leak = match self.storage.disks[node.index()].open_files_and_locks().next() {
            Some(path) => format!("holds {path}"),
            None if tasks > 0 => format!("runs {}", counted(tasks, "engine task")),
            None => return,
        };
        let saw = format!("{node} {state}, but still {leak}");
        audit.violations.push(Violation { invariant: RESOURCES.id, at, node: Some(node), saw });
    }

    /// Checks that a second owner would be refused the store that the node is using.
    pub(in crate::world) fn audit_store_lock(&mut self, node: NodeId) {
        let at = self.now();
        let Some(audit) = &mut self.audits.resources else { return };
        if !self.storage.disks[node.index()].has_lock() && audit.violations.is_empty() {
            audit.counts.count(true);
            let saw = format!("{node} uses its store without the lock, so a second owner could open it");
            audit.violations.push(Violation { invariant: RESOURCES.id, at, node: Some(node), saw });
        }
    }

    /// Describes what an idle node has leaked, if anything. `sleeps` is the number of its pending sleeps.
    fn describe_leak(&self, node: NodeId, sleeps: u64) -> Option<String> {
        let mut open_files: Vec<_> = self.storage.disks[node.index()].open_files().collect();
        // One handle of a journal, or of a store's note, stays open.
        if let Some(index) = open_files.iter().position(|path| path.name() == JOURNAL || is_note(path.name()))
        {
            open_files.remove(index);
        }
        if let Some(path) = open_files.first() {
            let count = open_files.len() as u64;
            return Some(format!("has {} open, starting with {path}", counted(count, "file")));
        }
        let mut held = SortedSet::new();
        if let Some(path) =
            self.storage.disks[node.index()].open_files_and_locks().find(|path| !held.insert(*path))
        {
            return Some(format!("holds two locks of {path}"));
        }
        let state = &self.nodes[node.index()];
        let extra_tasks = state.incarnation.engine_tasks().saturating_sub(state.expected_engine_tasks);
        // Extra tasks are no leak while any task sleeps: it will wake by itself, and the others may be
        // waiting for it.
        (extra_tasks > 0 && sleeps == 0)
            .then(|| format!("has {} more than when it became ready", counted(extra_tasks, "task")))
    }

    pub(in crate::world) fn report_resources(&mut self, outcome: &mut Outcome) {
        let Some(ResourceAudit { counts, mut violations }) = self.audits.resources.take() else { return };
        violations.truncate(MOST_VIOLATIONS_PER_INVARIANT);
        outcome.violations.extend(violations);
        cases::add_to_outcome(outcome, RESOURCES.id, counts);
    }
}
