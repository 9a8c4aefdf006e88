//! Passes each event of a run to everything that follows the run: the ledger, which hashes the event and
//! checks the invariants, and the trackers of recovery, crash points and metrics.

use super::World;
use super::checks::view::DiskView;
use super::cluster::Cluster;
use crate::ledger::event::{Event, Observation};
use crate::metrics::Gauge;
use crate::units::NodeId;
use groundhog_engine::host::observe::commit::CommitEvent;
use std::any::Any;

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
        if let Some(results) = &mut self.faults.results {
            results.event(event, &self.nodes);
        }
        if let Some(lister) = &mut self.lister {
            lister.event(self.timeline.now(), event);
            lister.track_history(event, Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage));
        }
        if let Event::Commit { node, event: CommitEvent::BatchClosed { records, .. }, .. } = *event
            && records.iter().any(|(_, length)| length.is_none())
        {
            self.storage.measure_before_removal(node, self.timeline.now());
        }
        let view = DiskView::of_world(&self.storage, &self.nodes, &self.links, &self.audits);
        self.ledger.record(self.timeline.now(), event, &self.tasks.actor, &view);
        self.meters.event(event, &self.nodes, &mut self.pacer, &mut self.timeline);
        self.follow_routes(event);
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
    pub fn observe(&mut self, node: NodeId, value: &dyn Any) {
        if !self.end.has_come {
            let view = DiskView::of_world(&self.storage, &self.nodes, &self.links, &self.audits);
            self.ledger.observe(self.timeline.now(), node, value, &view);
            if let Some(meter) = &mut self.meters.messages {
                meter.observe(self.timeline.now(), node, value);
            }
        }
    }
}
