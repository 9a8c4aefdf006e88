//! Checks the invariant `recovery/ready`: once all faults have ended, every node becomes ready.

use super::nodes::NodeRecovery;
use super::stored_state_subject;
use crate::invariants::of_world::READY;
use crate::plan::Plan;
use crate::units::{NodeId, SimTime};
use crate::words::counted;
use crate::world::World;
use crate::world::nodes::lifecycle::REOPEN_AFTER_US;

/// A run does not continue past its planned end for a node that has restarted this often since the faults
/// ended.
const MAX_AWAITED_RESTARTS: u32 = 3;

/// A node that cannot start on its full disk waits this fraction of the time for which it has been trying.
const BACKOFF_DIVISOR: u64 = 16;

/// Each start of an external program costs real time, so after this many restarts they become rare.
const MAX_PROMPT_RESTARTS: u32 = 8;

impl NodeRecovery {
    /// How long a node waits after a failed start. A disk can stay full for days, so the wait then grows, as that of a
    /// service manager does.
    pub(in crate::world) fn reopen_delay_us(&self, plan: &Plan, now: SimTime) -> u64 {
        if plan.protection.is_external() && self.restarts > MAX_PROMPT_RESTARTS {
            // The last one still comes just before the end.
            let remaining_us = plan.end_us.saturating_sub(now.as_us());
            return REOPEN_AFTER_US.max(remaining_us / 2);
        }
        REOPEN_AFTER_US.max(self.failing_for_space_ns(now) / 1_000 / BACKOFF_DIVISOR)
    }

    fn unready_symptom(&self) -> String {
        match self.open_failure {
            Some(reason) if self.restarts > 0 => {
                format!("it failed to start {} ({reason})", counted(self.restarts.into(), "time"))
            }
            _ => "it never finished starting".to_owned(),
        }
    }
}

impl World {
    /// The nodes that should be running. A node that has left the network is not among them.
    pub(super) fn expected_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.plan.nodes.iter().map(|node| node.id).filter(|node| self.protection().boots(self, *node))
    }

    /// The number of nodes that are not ready and may only need more time.
    pub(in crate::world) fn recovering_nodes(&self) -> u64 {
        let starting = self.expected_nodes().filter(|node| !self.is_ready(*node));
        starting.filter(|node| self.liveness.recovery.node(*node).restarts < MAX_AWAITED_RESTARTS).count()
            as u64
    }

    pub(super) fn check_readiness(&mut self) {
        for node in Vec::from_iter(self.expected_nodes()) {
            if self.is_ready(node) {
                self.liveness.count(READY, None);
            } else if let Some(reason) = self.reason_to_be_unready(node) {
                self.liveness.count(READY, Some(reason));
            } else {
                let symptom = self.liveness.recovery.node(node).unready_symptom();
                let saw = format!("{node} did not become ready after all faults had ended: {symptom}");
                self.report_violation(READY, self.now(), stored_state_subject(&self.view(), node), saw);
            }
        }
    }

    /// Lists the nodes that have not started even by the end of the aftermath.
    pub(super) fn excuse_unready_nodes(&mut self) {
        let unready = self.expected_nodes().filter(|node| !self.is_ready(*node));
        let excused =
            Vec::from_iter(unready.filter_map(|node| Some((node, self.reason_to_be_unready(node)?))));
        self.liveness.excused.extend(excused);
    }
}
