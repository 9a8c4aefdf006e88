//! Checks the invariant `recovery/ready`: once all faults have ended, every node becomes ready.
//!
//! A node is excused if the plan stopped it, live records fill its disk, or it has read data that a fault corrupted.

use super::World;
use super::lifecycle::REOPEN_AFTER_US;
use crate::cases::{self, CaseCounts};
use crate::invariants::{MOST_VIOLATIONS_PER_INVARIANT, View};
use crate::outcome::{Outcome, Violation};
use crate::recovery::{KEEPS_EXPIRED, READY, has_read_corruption, stored_state_subject};
use crate::units::{NodeId, SimTime};
use crate::words::counted;

/// A run does not continue past its planned end for a node that has restarted this often since the faults
/// ended.
const MAX_AWAITED_RESTARTS: u32 = 3;

/// A node that cannot start on its full disk waits this fraction of the time for which it has been trying.
const BACKOFF_DIVISOR: u64 = 16;

impl World {
    /// The nodes that should be running. A node that has left the network is not among them.
    pub(super) fn expected_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.plan.nodes.iter().map(|node| node.id).filter(|node| self.protection().boots(self, *node))
    }

    /// The number of nodes that are not ready and may only need more time.
    pub(super) fn recovering_nodes(&self) -> u64 {
        let starting = self.expected_nodes().filter(|node| !self.is_ready(*node));
        starting.filter(|node| self.recovery.node(*node).restarts < MAX_AWAITED_RESTARTS).count() as u64
    }

    /// How long a node waits after a failed start. A disk can stay full for days, so the wait then grows, as that of a
    /// service manager does.
    pub(super) fn reopen_delay_us(&self, node: NodeId) -> u64 {
        let recovery = self.recovery.node(node);
        REOPEN_AFTER_US.max(recovery.failing_for_space_ns(self.now()) / 1_000 / BACKOFF_DIVISOR)
    }

    fn start_lacked_space_at(&self, node: NodeId) -> Option<SimTime> {
        let recovery = self.recovery.node(node);
        // A start that has not failed may be waiting for space.
        let is_waiting = recovery.open_failure.is_none() && recovery.has_lacked_space(self.now());
        if is_waiting { Some(self.now()) } else { recovery.open_lacked_space_at }
    }

    pub(super) fn may_be_unready(&self, node: NodeId) -> bool {
        let recovery = self.recovery.node(node);
        // The node is down without having failed to open. Either the plan stopped it after the faults had
        // ended, or it panicked, which another invariant reports.
        let was_stopped = !self.is_up(node) && recovery.open_failure.is_none();
        let view = self.view();
        let has_cause = match self.start_lacked_space_at(node) {
            Some(at) => self.recovery.is_full_of_live_records(&self.plan, &view, node, at, self.now()),
            None => has_read_corruption(&view, node),
        };
        was_stopped || has_cause
    }

    /// Adds a violation for each node that is not ready at the end of the run.
    pub(super) fn check_readiness(&self, outcome: &mut Outcome) {
        let view = self.view();
        let mut counts = CaseCounts::default();
        let mut violations = Vec::new();
        for node in self.expected_nodes() {
            let recovery = self.recovery.node(node);
            if self.is_ready(node) {
                counts.checked += 1;
                continue;
            }
            if self.may_be_unready(node) {
                counts.skipped += 1;
                continue;
            }
            counts.checked += 1;
            let symptom = match recovery.open_failure {
                _ if self.start_lacked_space_at(node).is_some() => KEEPS_EXPIRED.to_owned(),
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
