//! Decides which recovery times are only lower bounds, and replaces them with those of a run with probes.

use super::outages::{Outage, Outages};
use super::range::TimeRange;
use super::summary::{EFFECT_PREFIX, FaultEffect, metric_id};
use crate::figures::{Cell, Figure, Shape};
use crate::ledger::causes::Causes;
use crate::metrics::lower_bounds;
use crate::outcome::Outcome;
use crate::sorted::SortedMap;
use crate::units::{NodeId, SimTime};

/// A table with one cell: the `longest` time for which a sender was refused for a reason that is traced to no fault.
/// Only runs that probe their recoveries have it.
pub const LOCKOUT: &str = "lockout";

const LONGEST_LOCKOUT: &str = "lockout.longest";

/// An outage that may have lasted longer than any other of its kind.
pub(crate) struct UnseenRecovery {
    pub outage: Outage,
    pub since: SimTime,
    /// The longest recovery that was seen from that kind.
    pub seen_ns: u64,
}

/// The longest recovery of a run from one kind of fault.
#[derive(Clone, Copy)]
pub(super) struct Recovery {
    /// `None` for a [`LOCKOUT`].
    pub kind: Option<&'static str>,
    pub ns: u64,
    pub range: TimeRange,
    pub is_lower_bound: bool,
}

pub(super) fn all(outcome: &Outcome) -> Vec<Recovery> {
    let recovery = |(id, figure): (&&'static str, &Figure)| {
        let (kind, ns) = match FaultEffect::read(id, figure) {
            Some((kind, effect)) => (Some(kind), effect.recovery_ns),
            None if *id == LOCKOUT => (None, lockout_ns(figure)?),
            None => return None,
        };
        let metric = kind.map_or(LONGEST_LOCKOUT, recovery_metric);
        let range = TimeRange::of(outcome, metric).unwrap_or(TimeRange::between(ns, ns));
        Some(Recovery { kind, ns, range, is_lower_bound: lower_bounds::contains(outcome, metric) })
    };
    outcome.figures.iter().filter_map(recovery).collect()
}

fn recovery_metric(kind: &str) -> &'static str {
    metric_id(EFFECT_PREFIX, &format!("{kind}.recovery"))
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
        lower_bounds::set(outcome, recovery_metric(kind), effect.unrecovered > 0);
        lower_bounds::set(outcome, metric_id(EFFECT_PREFIX, &format!("{kind}.latency")), effect.waiting > 0);
    }
    let Outages { longest_untraced_ns: lockout_ns, has_probes, .. } = outages;
    if causes.plan.ending().probes_recovery {
        outcome.figures.entry(LOCKOUT).or_insert_with(|| lockout_figure(lockout_ns));
    }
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
            lower_bounds::set(outcome, kind.map_or(LONGEST_LOCKOUT, recovery_metric), true);
        }
        ranges.entry(kind).or_default().is_never_served |= has_probes && outage.is_open();
        unseen.push(UnseenRecovery { outage, since, seen_ns });
    }
    if causes.plan.ending().probes_recovery {
        for (kind, range) in ranges {
            range.store(outcome, kind.map_or(LONGEST_LOCKOUT, recovery_metric));
        }
    }
    unseen
}

fn lockout_figure(ns: u64) -> Figure {
    let rows = [(0, vec![Cell::Longest { ns }])].into();
    Figure::new("Refused for no fault", "", Shape::Table { columns: &["longest"], rows })
}

/// The time in a metric with the id [`LOCKOUT`], unless a third-party protection has used that id.
pub fn lockout_ns(figure: &Figure) -> Option<u64> {
    let Shape::Table { columns: ["longest"], rows } = &figure.shape else { return None };
    Some(rows.get(&0)?.first()?.number())
}

/// Takes the recovery times from a run of the same plan with probes. Nothing else of that run is counted.
pub(crate) fn adopt_recoveries(outcome: &mut Outcome, probed: &Outcome) {
    for (id, probed_figure) in &probed.figures {
        let Some(figure) = outcome.figures.get_mut(id) else { continue };
        let metric = if let Some((kind, mut effect)) = FaultEffect::read(id, figure)
            && let Some((_, probed_effect)) = FaultEffect::read(id, probed_figure)
        {
            effect.recovery_ns = effect.recovery_ns.max(probed_effect.recovery_ns);
            *figure = effect.figure();
            recovery_metric(kind)
        } else if *id == LOCKOUT
            && let Some(ns) = lockout_ns(figure).max(lockout_ns(probed_figure))
        {
            *figure = lockout_figure(ns);
            LONGEST_LOCKOUT
        } else {
            continue;
        };
        let was_unseen = lower_bounds::contains(outcome, metric);
        lower_bounds::set(outcome, metric, lower_bounds::contains(probed, metric));
        if let Some((seen, range)) = TimeRange::of(outcome, metric).zip(TimeRange::of(probed, metric)) {
            let adopted = TimeRange {
                at_least_ns: range.at_least_ns.max(seen.at_least_ns),
                at_most_ns: range.at_most_ns.max(seen.at_least_ns),
                is_probed: was_unseen && range.at_least_ns > seen.at_most_ns,
                ..range
            };
            adopted.store(outcome, metric);
        }
    }
}
