//! Finds expired mail without visiting every carrier.
//!
//! Mail expires by its carrier's wall clock. Each carrier that holds mail is indexed by a simulated time
//! before which none of it can expire. That prediction is valid until a clock is adjusted; then every indexed
//! carrier is checked again.

use super::prelude::*;
use groundhog_engine::streams::inbox::PushedOut;

/// The time of the next check of each carrier that holds mail, indexed both ways.
#[derive(Default)]
pub(super) struct ExpiryIndex {
    by_time: SortedSet<(SimTime, NodeId)>,
    by_carrier: SortedMap<NodeId, SimTime>,
    /// The world's number of clock changes when the index was last used.
    clock_changes: u64,
}

impl ExpiryIndex {
    /// Schedules an immediate check of a carrier. New mail may expire sooner than was predicted.
    pub fn invalidate(&mut self, carrier: NodeId) {
        self.schedule(carrier, SimTime(0));
    }

    fn schedule(&mut self, carrier: NodeId, at: SimTime) {
        if let Some(previous) = self.by_carrier.insert(carrier, at) {
            self.by_time.remove(&(previous, carrier));
        }
        self.by_time.insert((at, carrier));
    }

    /// Removes and returns the carriers that need a check.
    fn take_due(&mut self, now: SimTime, clock_changes: u64) -> SortedSet<NodeId> {
        let clocks_changed = self.clock_changes != clock_changes;
        self.clock_changes = clock_changes;
        let mut due = SortedSet::new();
        while let Some(&(at, carrier)) = self.by_time.first()
            && (clocks_changed || at <= now)
        {
            self.by_time.pop_first();
            self.by_carrier.remove(&carrier);
            due.insert(carrier);
        }
        due
    }
}

impl StreamsWorld<'_> {
    /// Removes expired mail from all carriers, and returns it in the order of the carriers. `PushedOut`
    /// identifies one removed mail.
    pub(super) fn take_expired_mail(&mut self) -> Vec<PushedOut> {
        let now = self.now();
        let clock_changes = self.clock_changes();
        let mut expired = Vec::new();
        for node in self.streams_mut().mail_expiry.take_due(now, clock_changes) {
            let wall_now = self.wall_now(node);
            let carrier = &mut self.node_state(node).carrier;
            expired.append(&mut carrier.expire(wall_now));
            let Some(next_expiry) = carrier.earliest_expiry() else { continue };
            let wait_ms = next_expiry.0 - wall_now.0;
            let mut wait_ns = wait_ms.saturating_mul(1_000_000);
            // A fast clock reaches the expiry sooner, so shorten the wait until it cannot be late.
            while self.clock(node).wall_now(now.plus_ns(wait_ns)) > next_expiry {
                wait_ns /= 2;
            }
            self.streams_mut().mail_expiry.schedule(node, now.plus_ns(wait_ns));
        }
        expired
    }
}
