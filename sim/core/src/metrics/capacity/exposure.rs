//! Counts the faults, bursts and attacks that affected the steady traffic during the measured time.
//!
//! `groundhog size` uses the counts to reject a trial whose faults all missed the traffic.

use crate::ledger::spans::{Lifetime, counted_kind};
use crate::metrics::Meter;
use crate::plan::{NodePlan, Plan};
use crate::sorted::SortedSet;
use crate::units::{FaultId, SimTime};
use std::collections::BTreeMap;
use std::ops::Range;

pub(super) const BURST: &str = "burst";
pub(super) const FLOOD: &str = "flood";
pub(super) const REPLAY: &str = "replay";

/// The kinds of error that a node's clock has from the start.
pub(super) fn clock_errors(NodePlan { clock, .. }: &NodePlan) -> Vec<&'static str> {
    let is_skewed = clock.offset_ms != 0 || clock.drift_ppm != 0;
    let kinds = [("clock-skew", is_skewed), ("clock-wrong-at-boot", clock.wrong_at_boot_ms != 0)];
    kinds.into_iter().filter_map(|(kind, has_error)| has_error.then_some(kind)).collect()
}

/// Adds the faults and attacks to `counts`, which has an entry for each kind of action in the plan.
pub(super) fn count(
    mut counts: BTreeMap<&'static str, u64>,
    plan: &Plan,
    meter: &Meter,
    window: &Range<SimTime>,
    idle_faults: &SortedSet<FaultId>,
) -> BTreeMap<&'static str, u64> {
    counts.extend(plan.faults.iter().map(|fault| (counted_kind(plan, fault), 0)));
    let spans = meter.spans();
    let met = meter.metrics.messages.met_in_window.iter().map(|id| spans.get(*id).parent.unwrap_or(*id));
    let met = SortedSet::from_iter(met);
    for (id, period) in spans.iter() {
        let kind = match (&period.planned, period.lifetime) {
            (Some(fault), _) if met.contains(&id) && !idle_faults.contains(&fault.id) => period.kind,
            // A flood counts even before the measured time, because the entries that it leaves remain.
            (_, Lifetime::Flood) if period.from < window.end => FLOOD,
            (_, Lifetime::Packets) if period.from < window.end && period.closed_at >= Some(window.start) => {
                REPLAY
            }
            _ => continue,
        };
        counts.entry(kind).and_modify(|count| *count += period.packets.max(1));
    }
    counts
}
