//! Sums up the effect of each kind of fault at the end of a run.

use super::{FaultEffects, UnseenRecovery, recoveries, unmet_entries};
use crate::figures::{Figure, Shape, Span};
use crate::ledger::causes::Causes;
use crate::ledger::spans::{CommonFault, Lifetime, Period, counted_kind};
use crate::metrics::stored::metric_id;
use crate::outcome::Outcome;
use crate::sorted::{SharedSort, SortedSet};
use crate::units::{FaultId, SimTime};
use std::collections::BTreeMap;

/// The id of the metric of a [`FaultEffect`] is this, followed by the kind of fault.
pub const EFFECT_PREFIX: &str = "effect-of-";

/// Counts of the undelivered messages that are traced to no fault, by the reason of their first failure.
pub const OTHER_CAUSES: &str = "other-causes";

/// What one kind of fault or attack did in one or more runs. Of several runs, it has the sum of each count and
/// the longest of each time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FaultEffect {
    /// The faults that struck.
    pub struck: u64,
    /// Those of them that no message met.
    pub idle: u64,
    /// The packets that an attacker sent.
    pub packets: u64,
    /// The messages that met one of them.
    pub met: u64,
    /// The messages that arrived late.
    pub delayed: u64,
    /// The delayed messages that arrived after a newer one from the same sender.
    pub overtaken: u64,
    /// The messages that were refused and never arrived.
    pub refused: u64,
    /// The messages that were lost after they had been sent.
    pub lost: u64,
    /// The messages that were never sent, because their sender was down.
    pub unsent: u64,
    /// The messages that were still in flight at the end.
    pub waiting: u64,
    /// The faults from which their node had not recovered at the end.
    pub unrecovered: u64,
    /// The latency of the slowest delayed message.
    pub longest_latency_ns: u64,
    /// The longest time from the end of a fault until its node was ready and it cost no more messages.
    pub recovery_ns: u64,
    /// How long an attack continued after the faults had ended.
    pub overrun_ns: u64,
    /// The times that a message was acted on again.
    pub duplicated: u64,
    /// The messages that met one of the faults and never arrived, and that are traced to no fault.
    pub untraced: u64,
    /// Likewise for the messages that arrived late.
    pub untraced_late: u64,
    /// Those of the faults that struck a link. An entry of a script can strike every link of a node.
    pub links: u64,
}

impl FaultEffect {
    /// The messages that never arrived.
    pub const fn undelivered(&self) -> u64 {
        self.refused + self.lost + self.unsent + self.waiting
    }

    /// `last_cost_at` is `None` if no message has met the fault. Returns when the recovery ended, unless the period has
    /// none or is itself the recovery.
    fn add_period(
        &mut self,
        period: &Period,
        last_cost_at: Option<SimTime>,
        causes: &Causes,
    ) -> Option<SimTime> {
        self.packets += period.packets;
        if period.packets == 0 && period.parent.is_none() {
            self.struck += 1;
            self.links += u64::from(matches!(period.effect(), Some(CommonFault::Link { .. })));
            self.idle += u64::from(last_cost_at.is_none());
        }
        if period.lifetime == Lifetime::UntilUndone && period.closed_at.is_none() {
            self.unrecovered += u64::from(self.waiting + self.delayed > 0);
        }
        // A node that has left for good, or a run that was stopped, is no failure to recover.
        let since = period.recovering_since()?;
        // The period is still open if its node has booted without becoming ready, or if custody is still full.
        self.unrecovered += u64::from(period.closed_at.is_none());
        let recovered_at = period.closed_at.unwrap_or(causes.now).max(last_cost_at.unwrap_or_default());
        self.recovery_ns =
            self.recovery_ns.max(period.exact_recovery_ns().unwrap_or(recovered_at.0 - since.0));
        if period.lifetime == Lifetime::Flood {
            let faults_end = SimTime::from_us(causes.plan.quiesce_us);
            self.overrun_ns = self.overrun_ns.max(since.0.saturating_sub(faults_end.0));
        }
        (period.lifetime != Lifetime::UntilRecovery).then_some(recovered_at)
    }
}

impl FaultEffects {
    /// Adds the metrics to the outcome of a run. `idle_faults` began but had no effect.
    pub fn finish(self, idle_faults: &SortedSet<FaultId>, outcome: &mut Outcome) -> Vec<UnseenRecovery> {
        let Self { causes, mut costs, last_cost_at, outages, stalled_links, .. } = self;
        // A kind that never struck is reported too.
        for fault in causes.plan.faults.iter().filter(|fault| causes.spans.of_fault(fault.id).is_none()) {
            costs.entry(counted_kind(&causes.plan, fault)).or_default();
        }
        let attacks =
            causes.plan.actions.iter().filter_map(|action| causes.plan.protection.fault_kind_of(&action.act));
        for kind in attacks {
            costs.entry(kind).or_default();
        }
        let mut spans: BTreeMap<&'static str, Vec<Span>> = BTreeMap::new();
        let mut recovery_spans: BTreeMap<&'static str, Vec<Span>> = BTreeMap::new();
        for (id, period) in causes.spans.iter() {
            let effect = costs.entry(period.kind).or_default();
            if period.planned.as_ref().is_some_and(|planned| idle_faults.contains(&planned.id)) {
                continue;
            }
            let recovered_at = effect.add_period(period, last_cost_at.get(&id).copied(), &causes);
            let probed_at = outages.probe_served_at.get(&id).copied();
            if let (Some(from), Some(until)) = (period.recovering_since(), recovered_at.max(probed_at))
                && from < until
            {
                let label = format!("recovery from {}", period.span(until).label);
                recovery_spans.entry(period.kind).or_default().push(Span { label, from, until });
            }
            spans.entry(period.kind).or_default().push(period.span(causes.now));
        }
        let other_causes = Shape::Counts(outcome.account.other_causes());
        let other_causes = Figure::new("Not delivered, and traced to no fault", "messages", other_causes);
        let mut figures = vec![(OTHER_CAUSES, other_causes)];
        if let Some(stalled_links) = stalled_links {
            let met = last_cost_at.keys().map(|id| causes.spans.get(*id).parent.unwrap_or(*id)).collect();
            outcome.measurements.unmet_entries =
                unmet_entries::find(&causes, &met, idle_faults, &stalled_links);
        }
        for spans in spans.values_mut().chain(recovery_spans.values_mut()) {
            spans.order_by_key(|span| span.from);
        }
        outcome.periods.faults = spans;
        outcome.periods.recoveries = recovery_spans;
        let unseen = recoveries::report(outages, &causes, &mut costs, outcome);
        figures.extend(costs.iter().map(|(kind, effect)| (metric_id(EFFECT_PREFIX, kind), effect.figure())));
        for (id, figure) in figures {
            outcome.figures.entry(id).or_insert(figure);
        }
        unseen
    }
}
