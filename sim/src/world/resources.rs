//! Checks `engine/resources` when the faults end and when the run ends.

use super::World;
use crate::cases::{self, CaseCounts};
use crate::invariants::MOST_VIOLATIONS_PER_INVARIANT;
use crate::outcome::{Outcome, Violation};
use crate::recovery::RESOURCES;
use crate::units::NodeId;
use crate::words::counted;
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct ResourceAudit {
    counts: CaseCounts,
    violations: Vec<Violation>,
}

impl World {
    /// The ready nodes that wait for neither their disk nor their processor. Only a timer or the network can
    /// wake them.
    pub(crate) fn idle_nodes(&self) -> BTreeSet<NodeId> {
        if self.ready.cut().is_some() || self.ready.any() {
            return BTreeSet::new();
        }
        let nodes = self.plan.nodes.iter().map(|node| node.id);
        let mut idle: BTreeSet<NodeId> = nodes.filter(|node| self.is_ready(*node)).collect();
        for (_, call) in self.disk_answers.open_slots() {
            idle.remove(&call.node);
        }
        for (_, timer) in self.timers.open_slots().filter(|(_, timer)| !timer.is_sleep()) {
            idle.remove(&timer.node);
        }
        idle
    }

    /// The application will never return from the call that one of the engine's tasks has just made.
    #[cfg(feature = "receipts")]
    pub(crate) fn engine_task_hangs(&mut self, node: NodeId) {
        self.nodes[node.index()].lasting_engine_tasks += 1;
    }

    pub(super) fn audit_resources(&mut self) {
        let Some(mut audit) = self.resource_audit.take() else { return };
        let idle = self.idle_nodes();
        let mut sleeps = vec![0; self.nodes.len()];
        for (_, timer) in self.timers.open_slots() {
            sleeps[timer.node.index()] += 1;
        }
        for node in self.plan.nodes.iter().map(|node| node.id) {
            if audit.counts.count(idle.contains(&node))
                && let Some(leak) = self.leak(node, sleeps[node.index()])
            {
                let saw = format!("{node} is idle, but {leak}");
                audit.violations.push(Violation {
                    invariant: RESOURCES.id,
                    at: self.now(),
                    node: Some(node),
                    saw,
                });
            }
        }
        self.resource_audit = Some(audit);
    }

    fn leak(&self, node: NodeId, sleeps: u64) -> Option<String> {
        let mut open_files = self.disks[node.index()].open_files();
        if let Some(path) = open_files.next() {
            let count = 1 + open_files.count() as u64;
            return Some(format!("has {} open, starting with {path}", counted(count, "file")));
        }
        let state = &self.nodes[node.index()];
        let added = state.state.engine_tasks().saturating_sub(state.lasting_engine_tasks);
        // A task that sleeps will go on by itself, and others may be queued behind it.
        (added > 0 && sleeps == 0)
            .then(|| format!("has {} more than when it became ready", counted(added, "task")))
    }

    pub(super) fn report_resources(&mut self, outcome: &mut Outcome) {
        let Some(ResourceAudit { counts, mut violations }) = self.resource_audit.take() else { return };
        violations.truncate(MOST_VIOLATIONS_PER_INVARIANT);
        outcome.violations.extend(violations);
        cases::add(outcome, RESOURCES.id, counts);
    }
}
