//! Decides which recovery times are only lower bounds, and replaces them with those of a run with probes.

use super::outages::{Outage, Outages};
use super::summary::FaultEffect;
use crate::ledger::causes::Causes;
use crate::metrics::stored::{effect_name, lockout_figure, recovery_name};
use crate::outcome::Outcome;
use crate::outcome::measurements::{Estimate, TimeRange};
use crate::sorted::SortedMap;
use crate::units::{NodeId, SimTime};

/// A table with one cell: the `longest` time for which a sender was refused for a reason that is traced to no fault.
/// Only runs that probe their recoveries have it.
pub const LOCKOUT: &str = "lockout";

/// An outage that may have lasted longer than any other of its kind.
pub struct UnseenRecovery {
    pub outage: Outage,
    pub since: SimTime,
    /// The longest recovery that was seen from that kind.
    pub seen_ns: u64,
}

/// Extends the times in `costs` to the probes that were served, and records their ranges and which are lower bounds.
/// Returns the outages that probes could measure.
pub(super) fn report(
    mut outages: Outages,
    causes: &Causes,
    costs: &mut SortedMap<&'static str, FaultEffect>,
    outcome: &mut Outcome,
) -> Vec<UnseenRecovery> {
    let served = std::mem::take(&mut outages.served);
    let mut ranges = SortedMap::new();
    let mut extend = |kind: Option<&'static str>, ns: &mut u64| {
        let served = served.get(&kind).copied().unwrap_or_default();
        ranges.insert(kind, TimeRange::between(*ns, served.after_ns));
        *ns = served.after_probes_ns.max(*ns);
    };
    extend(None, &mut outages.longest_untraced_ns);
    for (kind, effect) in costs.iter_mut() {
        extend(Some(*kind), &mut effect.recovery_ns);
        outcome.measurements.set_lower_bound(recovery_name(Some(kind)), effect.unrecovered > 0);
        outcome.measurements.set_lower_bound(effect_name(kind, "latency"), effect.waiting > 0);
    }
    let Outages { longest_untraced_ns: lockout_ns, has_probes, .. } = outages;
    if causes.plan.ending.probes_recovery {
        outcome.figures.entry(LOCKOUT).or_insert_with(|| lockout_figure(lockout_ns));
    }
    outcome.measurements.out_of_service = outages.out_of_service.iter().map(|node| (*node, 1)).collect();
    // A node that has left for good is no failure to recover.
    let has_left = |node: NodeId| causes.node(node).has_left;
    let mut unseen = Vec::new();
    for outage in outages.into_unseen() {
        let Some(since) = outage.recovering_since(causes) else { continue };
        let kind = outage.fault.map(|fault| causes.spans.get(fault).kind);
        let seen_ns = kind.map_or(lockout_ns, |kind| costs[&kind].recovery_ns);
        if outage.ends_within(seen_ns, since)
            || has_left(outage.flow.route.from)
            || has_left(outage.flow.route.to)
        {
            continue;
        }
        if outage.is_open() || outage.is_end_hidden || !(has_probes || outage.has_ended_with_fault(causes)) {
            outcome.measurements.set_lower_bound(recovery_name(kind), true);
        }
        ranges.entry(kind).or_default().is_never_served |= has_probes && outage.is_open();
        unseen.push(UnseenRecovery { outage, since, seen_ns });
    }
    if causes.plan.ending.probes_recovery {
        for (kind, range) in ranges {
            outcome.measurements.set_range(recovery_name(kind), range);
        }
    }
    unseen
}

/// Takes the recovery times from a run of the same plan with probes. Nothing else of that run is counted.
pub(crate) fn adopt_recoveries(outcome: &mut Outcome, probed: &Outcome) {
    let measured = probed.readings();
    outcome.measurements.out_of_service.extend(&measured.out_of_service);
    for (kind, seen) in Vec::from_iter(outcome.readings().recoveries()) {
        let Some((_, found)) = measured.recoveries().find(|(other, _)| *other == kind) else { continue };
        let range = seen.range.zip(found.range).map(|(seen_range, range)| TimeRange {
            at_least_ns: range.at_least_ns.max(seen_range.at_least_ns),
            at_most_ns: range.at_most_ns.max(seen_range.at_least_ns),
            is_probed: seen.is_lower_bound && range.at_least_ns > seen_range.at_most_ns,
            ..range
        });
        outcome
            .replace_recovery(kind, Estimate::new(seen.value.max(found.value), range, found.is_lower_bound));
        if let Some((kind, periods)) = kind.and_then(|kind| probed.periods.recoveries.get_key_value(kind))
            && found.value > seen.value
        {
            outcome.periods.recoveries.insert(kind, periods.clone());
        }
    }
}
