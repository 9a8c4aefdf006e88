//! Metrics for capacity planning: recovery time, utilisation, overload, and whether faults overlapped with
//! the traffic and how large they were.
//!
//! The world passes its events and the use of its disks and cores to one [`CapacityMeter`]. Recovery time is
//! measured in every run. The other metrics need steady traffic, and cover the measured time after its
//! warm-up.

mod exposure;
pub mod fault_size;
mod restarts;
mod rising;
mod size_meter;
pub mod tolerance;
mod troughs;
mod utilisation;

pub use fault_size::FaultSize;
pub(crate) use tolerance::LossLimit;
pub use tolerance::Tolerance;

use super::Meter;
use super::slices::Slices;
use crate::ledger::event::Event;
use crate::ledger::mask::event_kinds;
use crate::ledger::spans::FaultSpans;
use crate::outcome::Outcome;
use crate::plan::Plan;
use crate::sorted::SortedSet;
use crate::units::{FaultId, NodeId, SimTime};
use restarts::Restarts;
use size_meter::SizeMeter;
use std::collections::BTreeMap;
use std::ops::Range;
use troughs::Troughs;
use utilisation::Utilisation;

/// A table with one row: the number of `restarts`, and the `longest` time from a restart until the node was ready.
pub const RECOVERY: &str = "recovery";

/// Gauges of the busiest node or link, in percent of the measured time. Only runs with `[traffic]` have them.
pub const UTILISATION: [&str; 3] = ["disk-utilisation", "cpu-utilisation", "link-utilisation"];

/// Reads the events of a run. It records none, so it does not affect the fingerprint.
pub(crate) struct CapacityMeter {
    restarts: Restarts,
    /// `None` if the plan has no steady traffic.
    steady: Option<Box<SteadyMeters>>,
    /// Ends the run early, if its caller has asked for that.
    pub loss_limit: Option<LossLimit>,
}

struct SteadyMeters {
    window: Range<SimTime>,
    sizes: SizeMeter,
    /// Finds the lowest backlogs, which show overload.
    troughs: Troughs,
    utilisation: Utilisation,
}

impl CapacityMeter {
    /// `window` is the measured time, if the plan has steady traffic.
    pub fn new(plan: &Plan, window: Option<Range<SimTime>>) -> Self {
        let steady = window.map(|window| SteadyMeters {
            window: window.clone(),
            sizes: SizeMeter::new(plan, window.clone()),
            troughs: Troughs::new(window.clone()),
            utilisation: Utilisation::new(plan, window),
        });
        Self { restarts: Restarts::default(), steady: steady.map(Box::new), loss_limit: None }
    }

    pub(crate) const fn has_steady_traffic(&self) -> bool {
        self.steady.is_some()
    }

    /// `clock_difference_ms` returns how far apart the wall clocks of two nodes are now.
    #[inline]
    pub fn event(
        &mut self,
        now: SimTime,
        event: &Event<'_>,
        spans: Option<&FaultSpans>,
        clock_difference_ms: impl Fn(NodeId, NodeId) -> u64,
    ) {
        // These are most of the events of a run, and none of the meters reads them.
        if event_kinds![DiskAnswered, Commit, Engine, Seen].holds(event.kind() as u8) {
            return;
        }
        self.restarts.event(now, event);
        let (Some(steady), Some(spans)) = (&mut self.steady, spans) else { return };
        steady.sizes.event(now, event, spans, &clock_difference_ms);
    }

    /// Records the number of messages in flight after an event.
    #[inline]
    pub(crate) fn set_backlog(&mut self, now: SimTime, backlog: u64) {
        if let Some(steady) = &mut self.steady {
            steady.troughs.set_backlog(now, backlog);
        }
    }

    /// Records that a node's disk serves an operation during `time`. Calls must be in order of `time.start`.
    pub(crate) fn use_disk(&mut self, node: NodeId, time: Range<SimTime>) {
        if let Some(steady) = &mut self.steady {
            steady.utilisation.use_disk(node, time);
        }
    }

    /// Records that one of a node's cores is busy during `time`.
    pub(crate) fn use_core(&mut self, node: NodeId, time: Range<SimTime>) {
        if let Some(steady) = &mut self.steady {
            steady.utilisation.use_core(node, time);
        }
    }

    /// Records when the last queued byte will leave on one direction of a link.
    pub(crate) fn use_link(&mut self, now: SimTime, ends: (NodeId, NodeId), until: SimTime) {
        if let Some(steady) = &mut self.steady {
            steady.utilisation.use_link(now, ends, until);
        }
    }

    /// Counts the faults and bursts that met the traffic. `idle_faults` holds the disk faults that hit no operation.
    pub fn exposure(
        &self,
        plan: &Plan,
        meter: &Meter,
        idle_faults: &SortedSet<FaultId>,
    ) -> Option<BTreeMap<&'static str, u64>> {
        let SteadyMeters { sizes, window, .. } = self.steady.as_deref()?;
        Some(exposure::count(sizes.exposed.clone(), plan, meter, window, idle_faults))
    }

    /// Adds the other metrics to `outcome`.
    pub fn finish(&mut self, plan: &Plan, end: SimTime, outcome: &mut Outcome) {
        let mut new_figures = Vec::new();
        let measurements = &mut outcome.measurements;
        if let Some(figure) = self.restarts.figure(end) {
            new_figures.push((RECOVERY, figure));
            for metric in [RECOVERY, "recovery.longest"] {
                measurements.set_lower_bound(metric, self.restarts.is_unfinished());
            }
        }
        if let Some(mut steady) = self.steady.take() {
            if let Some(traffic_us) = self.loss_limit.as_ref().and_then(|limit| limit.ended_after_us(end)) {
                measurements.runs_ended_early = 1;
                measurements.ended_early_after_us = Some(traffic_us);
                steady.utilisation.end_at(end);
            }
            measurements.rising_gauges =
                rising::gauges(&outcome.figures, Slices::for_plan(plan), &steady.window);
            measurements.backlog_troughs = Some(steady.troughs.finish());
            measurements.fault_sizes = steady.sizes.finish(&outcome.fault_spans);
            steady.utilisation.add_to(&mut measurements.network, plan);
            new_figures.extend(steady.utilisation.figures(plan));
        }
        for (id, figure) in new_figures {
            // Do not overwrite a third-party protection's metric with the same id.
            outcome.figures.entry(id).or_insert(figure);
        }
    }
}
