//! The meters of a run, which follow its events without changing them.

use super::cluster::Cluster;
use super::nodes::NodeState;
use super::pacer::Pacer;
use super::timeline::Timeline;
use crate::figures::{ByName, Figure};
use crate::ledger::causes::Causes;
use crate::ledger::event::Event;
use crate::metrics::{
    BusyTimes, CapacityMeter, LossLimit, MessageLog, Meter, Metrics, Tolerance, UnseenRecovery,
};
use crate::outcome::Outcome;
use crate::plan::Plan;
use crate::sorted::SortedSet;
use crate::units::{FaultId, NodeId, SimTime};

pub struct Meters {
    /// Measures throughput and latency, if the protection supports that.
    pub(super) messages: Option<Meter>,
    /// Measures restarts, the backlog, and the use of cores and disks.
    pub(super) capacity: CapacityMeter,
    /// What a second run could probe. It is filled when the outcome is taken.
    pub unseen_recoveries: Vec<UnseenRecovery>,
    /// Set at the end of a run that keeps it.
    pub message_log: Option<MessageLog>,
}

impl Meters {
    /// `None` if the protection has no instrument.
    pub(super) fn metrics(&mut self, now: SimTime) -> Option<&mut Metrics> {
        Some(self.messages.as_mut()?.metrics_at(now))
    }

    pub(super) fn causes(&mut self, now: SimTime) -> Option<&mut Causes> {
        self.metrics(now).map(Metrics::causes)
    }

    pub(super) fn busy_times(&mut self) -> Option<&mut BusyTimes> {
        Some(&mut self.messages.as_mut()?.metrics.messages.busy)
    }

    /// Keeps the record of each message, and optionally the readings of gauges. Call it before the run.
    pub(crate) fn keep_message_log(&mut self, with_gauges: bool) {
        if let Some(metrics) = self.metrics(SimTime(0)) {
            metrics.messages.log.get_or_insert_default().gauges = with_gauges.then(Default::default);
        }
    }

    /// Makes the run end early once it exceeds `tolerance`, if its plan allows that.
    pub(crate) fn limit_losses(&mut self, plan: &Plan, tolerance: Tolerance) {
        self.capacity.loss_limit = LossLimit::new(tolerance, plan);
    }

    pub(super) fn exceeds_loss_limit(&mut self, plan: &Plan, now: SimTime) -> bool {
        let (Some(limit), Some(meter)) = (&mut self.capacity.loss_limit, &self.messages) else {
            return false;
        };
        // Once the traffic has ended, little time is left to save.
        now < SimTime::from_us(plan.quiesce_us) && limit.check(now, meter)
    }

    #[inline]
    pub(super) fn event(
        &mut self,
        event: &Event<'_>,
        nodes: &[NodeState],
        pacer: &mut Pacer,
        timeline: &mut Timeline,
    ) {
        let now = timeline.now();
        let wall_now = |node: NodeId| nodes[node.index()].clock.wall_now(now);
        let clock_difference_ms = |node, peer| wall_now(node).0.abs_diff(wall_now(peer).0);
        self.capacity.event(now, event, self.messages.as_ref().map(Meter::spans), clock_difference_ms);
        let intended_at = pacer.intended_at(now);
        if let Some(meter) = &mut self.messages {
            // A message is settled once it has been delivered or lost. A closed-loop sender then sends
            // another in its place.
            for settled in meter.event(now, event, intended_at) {
                pacer.replace_settled(settled, timeline);
            }
            self.capacity.set_backlog(now, meter.backlog());
        }
    }

    /// Adds the metrics to the outcome. `idle_faults` began but had no effect.
    pub(super) fn finish(
        &mut self,
        outcome: &mut Outcome,
        idle_faults: &SortedSet<FaultId>,
        cluster: Cluster<'_>,
    ) {
        if let Some(mut meter) = self.messages.take() {
            self.message_log = meter.metrics.messages.log.take();
            outcome.measurements.met_traffic = self.capacity.exposure(cluster.plan, &meter, idle_faults);
            let footprint = |memory_per_record, figures: &ByName<Figure>| {
                let most_held = cluster.plan.protection.most_records(|gauge| gauge.use_in(figures));
                cluster.storage.footprint(memory_per_record, most_held)
            };
            self.unseen_recoveries = meter.finish(outcome, idle_faults, footprint);
        }
        self.capacity.finish(cluster.plan, cluster.now, outcome);
    }
}
