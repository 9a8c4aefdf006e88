//! Leaves out drain passes that would only repeat the previous one, so that an idle week costs little.
//!
//! Passes become rarer while a node's mail does not change. They resume at once when it changes, when a carrier may
//! have become reachable, and when a mail in custody is spent.

use crate::model::lifespan::spent;
use crate::world::prelude::*;

/// Any other change is noticed late by at most the time without a change, divided by this.
const IDLE_DIVISOR: u64 = 64;

impl StreamsWorld<'_> {
    /// How long the node can do without a pass, unless one is requested. `None` if that saves no pass.
    pub fn time_without_passes_ns(&mut self, node: NodeId, period_ns: u64) -> Option<u64> {
        let now = self.now();
        self.volatile(node).drain_requests.waiting.clear();
        let RunState { plan, nodes, known_mail, .. } = self.streams();
        let NodeState { mail_changed_at, mails_waiting, unreachable, .. } = &nodes[node.index()];
        let idle_ns = now.0 - mail_changed_at.0;
        let mut skipped_ns = self.slowed_period_ns(period_ns).min(idle_ns);
        if plan.ending.skips_idle_passes {
            skipped_ns = skipped_ns.max(idle_ns / IDLE_DIVISOR);
        }
        if skipped_ns > period_ns && *mails_waiting > 0 {
            let wall = self.wall_now(node);
            let own_mail = known_mail.iter().filter(|((destination, _), _)| *destination == node);
            let until_spent_ms =
                own_mail.filter_map(|(_, mail)| spent(&mail.mail_id.transaction).0.checked_sub(wall.0));
            let changes_ns = until_spent_ms.map(|ms| ms.saturating_mul(1_000_000));
            skipped_ns = changes_ns.chain(unreachable.until.0.checked_sub(now.0)).fold(skipped_ns, u64::min);
        }
        (skipped_ns > period_ns).then_some(skipped_ns)
    }

    pub(super) fn resume_passes(&mut self, node: NodeId) {
        // On a ring, maintenance requests the passes.
        if self.streams().plan.ring.is_none() {
            self.node_state(node).mail_changed_at = self.now();
            self.volatile(node).drain_requests.push(());
        }
    }

    /// Resumes the passes of each node for which mail waits.
    pub fn resume_all_passes(&mut self) {
        if self.streams().known_mail.is_empty() {
            return;
        }
        for node in (0..).map(NodeId).take(self.streams().nodes.len()) {
            if self.node_state(node).mails_waiting > 0 {
                self.resume_passes(node);
            }
        }
    }
}
