//! Passes each event of a run to everything that follows the run: the ledger, which hashes the event and
//! checks the invariants, and the trackers of recovery, crash points and metrics.

use super::World;
use super::checks::view::DiskView;
use crate::ledger::event::{Event, Observation};
use crate::metrics::{CapacityMeter, Gauge, MessageLog, Meter, UnseenRecovery};
use crate::units::NodeId;
use std::any::Any;

pub(crate) struct Meters {
    /// Measures throughput and latency, if the protection supports that.
    pub(super) messages: Option<Meter>,
    /// Measures restarts, the backlog, and the use of cores and disks.
    pub(super) capacity: CapacityMeter,
    /// What a second run could probe. It is filled when the outcome is taken.
    pub unseen_recoveries: Vec<UnseenRecovery>,
    /// Set at the end of a run that keeps it.
    pub message_log: Option<MessageLog>,
}

impl World {
    /// Records an event. Events after the end of the run, such as those from destructors, are ignored.
    pub fn record(&mut self, event: &Event<'_>) {
        if self.end.has_come {
            return;
        }
        if matches!(event, Event::NotSent { .. } | Event::ReplayMissed { .. }) {
            self.faults.ineffective.is_current_action = true;
        }
        self.liveness.recovery.event(self.timeline.now(), event);
        if let Some(audit) = &mut self.audits.restarts {
            audit.event(event);
        }
        self.note_result(event);
        if let Some(lister) = &mut self.lister {
            lister.event(self.timeline.now(), event);
            self.track_history(event);
        }
        let view = DiskView::of_world(&self.storage, &self.nodes, &self.links, &self.audits);
        self.ledger.record(self.timeline.now(), event, &self.tasks.actor, &view);
        self.update_metrics(event);
        self.follow_routes(event);
    }

    #[inline]
    fn update_metrics(&mut self, event: &Event<'_>) {
        let wall_now = |node: NodeId| self.nodes[node.index()].clock.wall_now(self.timeline.now());
        let clock_difference_ms = |node, peer| wall_now(node).0.abs_diff(wall_now(peer).0);
        self.meters.capacity.event(
            self.timeline.now(),
            event,
            self.meters.messages.as_ref().map(Meter::spans),
            clock_difference_ms,
        );
        let intended_at = self.intended_at();
        if let Some(meter) = &mut self.meters.messages {
            // A message is settled once it has been delivered or lost. A closed-loop sender then sends
            // another in its place.
            for settled in meter.event(self.timeline.now(), event, intended_at) {
                self.pacer.replace_settled(settled, &mut self.timeline);
            }
            self.meters.capacity.set_backlog(self.timeline.now(), meter.backlog());
        }
    }

    /// Records the current value of a gauge that no event reports. This does not change the fingerprint.
    pub fn sample(&mut self, gauge: Gauge, node: NodeId, value: u64) {
        if let Some(metrics) = self.metrics() {
            metrics.sample_on(gauge, Some(node), value);
        }
    }

    /// Records a protection-specific observation.
    pub fn record_event(&mut self, event: &dyn Observation) {
        self.record(&Event::Seen { event });
    }

    /// Shows a value to the checkers and the instrument without recording an event.
    pub(crate) fn observe(&mut self, node: NodeId, value: &dyn Any) {
        if !self.end.has_come {
            let view = DiskView::of_world(&self.storage, &self.nodes, &self.links, &self.audits);
            self.ledger.observe(self.timeline.now(), node, value, &view);
            if let Some(meter) = &mut self.meters.messages {
                meter.observe(self.timeline.now(), node, value);
            }
        }
    }
}
