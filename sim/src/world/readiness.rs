//! Checks the invariant `recovery/ready`: once all faults have ended, every node becomes ready.
//!
//! A node is excused if the plan stopped it, its disk is full, or it has read data that a fault corrupted.

use super::World;
use super::view::DiskView;
use crate::cases::{self, CaseCounts};
use crate::invariants::{MOST_VIOLATIONS_PER_INVARIANT, View};
use crate::outcome::{Outcome, Violation};
use crate::recovery::{READY, has_read_corruption, stored_state_subject};
use crate::units::NodeId;
use crate::words::counted;

/// A run does not continue past its planned end for a node that has restarted this often since the faults
/// ended.
const MAX_AWAITED_RESTARTS: u32 = 3;

impl World {
    /// The nodes that should be running. A node that has left the network is not among them.
    fn expected_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.plan.nodes.iter().map(|node| node.id).filter(|node| self.protection().boots(self, *node))
    }

    /// The number of nodes that are not ready and may only need more time.
    pub(super) fn recovering_nodes(&self) -> u64 {
        let starting = self.expected_nodes().filter(|node| !self.is_ready(*node));
        starting.filter(|node| self.recovery.node(*node).restarts < MAX_AWAITED_RESTARTS).count() as u64
    }

    /// Adds a violation for each node that is not ready at the end of the run.
    pub(super) fn check_readiness(&self, outcome: &mut Outcome) {
        let view = DiskView::new(&self.disks, &self.nodes, &self.store_root)
            .with_fault_record(&self.link_delays, &self.explanations);
        let mut counts = CaseCounts::default();
        let mut violations = Vec::new();
        for node in self.expected_nodes() {
            let recovery = self.recovery.node(node);
            // The node is down without having failed to open. Either the plan stopped it after the faults had
            // ended, or it panicked, which another invariant reports.
            let was_stopped = !self.is_up(node) && recovery.open_failure.is_none();
            if self.is_ready(node) {
                counts.checked += 1;
                continue;
            }
            let is_excused = was_stopped || recovery.is_disk_full || has_read_corruption(&view, node);
            if is_excused {
                counts.skipped += 1;
                continue;
            }
            counts.checked += 1;
            let symptom = match recovery.open_failure {
                Some(reason) if recovery.restarts > 0 => {
                    format!("it failed to start {} ({reason})", counted(recovery.restarts.into(), "time"))
                }
                _ => "it never finished starting".to_owned(),
            };
            let description = format!("{node} did not become ready after all faults had ended: {symptom}");
            let violation =
                Violation { invariant: READY.id, at: self.now(), node: Some(node), saw: description };
            // Attach the faults that affected the node's files as the possible cause.
            view.explain(&violation, stored_state_subject(&view, node).explain(&view, self.now()));
            violations.push(violation);
        }
        violations.truncate(MOST_VIOLATIONS_PER_INVARIANT);
        outcome.violations.extend(violations);
        cases::add_to_outcome(outcome, READY.id, counts);
    }
}
