//! Checks the invariant `engine/resources`: an idle node has no file open, and its engine has no more tasks
//! than when the node became ready.
//!
//! The check runs when the faults end and when the run ends. Nodes that are busy at that moment are skipped.
//! An engine that has closed, or has failed to open, must not even hold a lock or a task. One that has opened its
//! store or writes a batch must hold its lock.

use crate::cases;
use crate::cases::CaseCounts;
use crate::invariants::MOST_VIOLATIONS_PER_INVARIANT;
use crate::invariants::of_world::RESOURCES;
use crate::outcome::{Outcome, Violation};
use crate::sorted::SortedSet;
use crate::units::{NodeId, SimTime};
use crate::words::counted;
use crate::world::World;
use crate::world::disk::Disk;
use crate::world::nodes::NodeState;
use groundhog_engine::store::name::{JOURNAL, is_note};

#[derive(Default)]
pub(in crate::world) struct ResourceAudit {
    counts: CaseCounts,
    violations: Vec<Violation>,
}

impl ResourceAudit {
    fn add_violation(&mut self, node: NodeId, at: SimTime, saw: String) {
        self.violations.push(Violation { invariant: RESOURCES.id, at, node: Some(node), saw });
    }

    /// Checks that a second owner would be refused the store that the node is using.
    pub fn check_store_lock(&mut self, node: NodeId, disk: &Disk, now: SimTime) {
        if !disk.has_lock() && self.violations.is_empty() {
            self.counts.count(true);
            let saw = format!("{node} uses its store without the lock, so a second owner could open it");
            self.add_violation(node, now, saw);
        }
    }

    pub(super) fn report(self, outcome: &mut Outcome) {
        outcome.violations.extend(self.violations.into_iter().take(MOST_VIOLATIONS_PER_INVARIANT));
        cases::add_to_outcome(outcome, RESOURCES.id, self.counts);
    }
}

impl World {
    /// The ready nodes that wait for neither their disk nor their processor. Only a timer or the network can
    /// wake them.
    pub fn idle_nodes(&self) -> SortedSet<NodeId> {
        // While tasks are runnable or have been stopped by a poll limit, any node may be in the middle of its
        // work.
        if self.tasks.ready.exceeded_limit().is_some() || self.tasks.ready.any_ready() {
            return SortedSet::new();
        }
        let nodes = self.plan.nodes.iter().map(|node| node.id);
        let mut idle: SortedSet<NodeId> = nodes.filter(|node| self.is_ready(*node)).collect();
        // A pending disk call makes its node busy. So does a pending timer that is not a sleep, because it
        // represents work in progress, such as a computation.
        for call in self.storage.open_calls() {
            idle.remove(&call.node);
        }
        for timer in self.timers.iter().filter(|timer| !timer.is_sleep()) {
            idle.remove(&timer.node);
        }
        idle
    }

    /// Exempts one engine task from the check, because it has called an application handler that will never
    /// return.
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
        for timer in self.timers.iter() {
            sleeps[timer.node.index()] += 1;
        }
        for node in self.plan.nodes.iter().map(|node| node.id) {
            let is_idle = idle.contains(&node);
            // A node that is not idle counts as a skipped case.
            audit.counts.count(is_idle);
            if is_idle
                && let Some(leak) =
                    describe_leak(self.disk(node), &self.nodes[node.index()], sleeps[node.index()])
            {
                audit.add_violation(node, self.now(), format!("{node} is idle, but {leak}"));
            }
        }
        self.audits.resources = Some(audit);
    }

    /// Checks that the node's engine holds nothing, so that the same process could open it again. `state`
    /// continues a sentence that starts with the node's name.
    pub fn audit_closed_engine(&mut self, node: NodeId, state: &str) {
        let at = self.now();
        let Some(audit) = &mut self.audits.resources else { return };
        audit.counts.count(true);
        let tasks = self.nodes[node.index()].incarnation.engine_tasks();
        let leak = match self.storage.disk(node).open_files_and_locks().next() {
            Some(path) => format!("holds {path}"),
            None if tasks > 0 => format!("runs {}", counted(tasks, "engine task")),
            None => return,
        };
        audit.add_violation(node, at, format!("{node} {state}, but still {leak}"));
    }
}

/// Describes what an idle node has leaked, if anything. `sleeps` is the number of its pending sleeps.
fn describe_leak(disk: &Disk, state: &NodeState, sleeps: u64) -> Option<String> {
    let mut open_files: Vec<_> = disk.open_files().collect();
    // One handle of a journal, or of a store's note, stays open.
    if let Some(index) = open_files.iter().position(|path| path.name() == JOURNAL || is_note(path.name())) {
        open_files.remove(index);
    }
    if let Some(path) = open_files.first() {
        let count = open_files.len() as u64;
        return Some(format!("has {} open, starting with {path}", counted(count, "file")));
    }
    let mut held = SortedSet::new();
    if let Some(path) = disk.open_files_and_locks().find(|path| !held.insert(*path)) {
        return Some(format!("holds two locks of {path}"));
    }
    let extra_tasks = state.incarnation.engine_tasks().saturating_sub(state.expected_engine_tasks);
    // Extra tasks are no leak while any task sleeps: it will wake by itself, and the others may be
    // waiting for it.
    (extra_tasks > 0 && sleeps == 0)
        .then(|| format!("has {} more than when it became ready", counted(extra_tasks, "task")))
}
