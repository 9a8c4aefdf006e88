//! Checks `recovery/ready`.

use super::World;
use super::view::DiskView;
use crate::cases::{self, CaseCounts};
use crate::invariants::{MOST_VIOLATIONS_PER_INVARIANT, View};
use crate::outcome::{Outcome, Violation};
use crate::recovery::{READY, has_read_corruption, stored_state};
use crate::units::NodeId;
use crate::words::counted;

/// A run does not continue past its planned end for a node that has restarted this often since the faults ended.
const MAX_AWAITED_RESTARTS: u32 = 3;

impl World {
    /// The nodes that should be running. A node that has left the network is not among them.
    fn expected_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.plan.nodes.iter().map(|node| node.id).filter(|node| self.protection().boots(self, *node))
    }

    /// The number of nodes that are not ready and may only need more time.
    pub(super) fn recovering_nodes(&self) -> u64 {
        let starting = self.expected_nodes().filter(|node| !self.is_ready(*node));
        starting.filter(|node| self.recovery.of(*node).restarts < MAX_AWAITED_RESTARTS).count() as u64
    }

    /// Adds a violation for each node that is not ready at the end of the run.
    pub(super) fn check_readiness(&self, outcome: &mut Outcome) {
        let view = DiskView::new(&self.disks, &self.nodes, &self.store_root)
            .with_record(&self.link_delays, &self.explanations);
        let mut counts = CaseCounts::default();
        let mut violations = Vec::new();
        for node in self.expected_nodes() {
            let recovery = self.recovery.of(node);
            // The plan can stop a node after the faults have ended, and a panic has its own invariant.
            let was_stopped = !self.is_up(node) && recovery.gave_up.is_none();
            if self.is_ready(node) {
                counts.checked += 1;
            } else if counts
                .count(!was_stopped && !recovery.is_disk_full && !has_read_corruption(&view, node))
            {
                let state = match recovery.gave_up {
                    Some(reason) if recovery.restarts > 0 => {
                        format!("it failed to start {} ({reason})", counted(recovery.restarts.into(), "time"))
                    }
                    _ => "it never finished starting".to_owned(),
                };
                let saw = format!("{node} did not become ready after all faults had ended: {state}");
                let violation = Violation { invariant: READY.id, at: self.now(), node: Some(node), saw };
                view.explain(&violation, stored_state(&view, node).explain(&view, self.now()));
                violations.push(violation);
            }
        }
        violations.truncate(MOST_VIOLATIONS_PER_INVARIANT);
        outcome.violations.extend(violations);
        cases::add(outcome, READY.id, counts);
    }
}
