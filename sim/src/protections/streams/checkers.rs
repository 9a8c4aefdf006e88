//! Runs the monitors of streams as checkers, and keeps the model that they share up to date.

#[doc(hidden)]
pub use crate::compat::renamed::streams::checkers::*;

use super::conformance::{Audit, AuditResult};
use super::coverage;
use super::invariants::at_most_once::AtMostOnce;
use super::invariants::catalogue::INVARIANTS;
use super::invariants::markers::Markers;
use super::invariants::old_or_new::OldOrNew;
use super::invariants::origin_rate::OriginRate;
use super::invariants::prelude::*;
use super::invariants::refusal_ends::RefusalEnds;
use super::invariants::refusal_true::RefusalTrue;
use super::invariants::refusals_change_nothing::RefusalsChangeNothing;
use super::invariants::slots::Slots;
use super::invariants::store_limits::StoreLimits;
use super::invariants::verdict::Verdict;
use super::metrics::{self, Collector};
use super::model::SharedModel;
use super::model::deliveries::DeliveryStatus;
use super::model::reference_quota::DueCharge;
use super::model::store_budget::OpenedWithBudget;
use crate::cases::{CHECKED, CaseCounts};
use crate::invariants::checker::{Checker, CheckerCounts, Checkers};
use crate::invariants::{About, InvariantSelection};
use crate::ledger;
use crate::ledger::event::Event as LedgerEvent;
use crate::ledger::mask::EventMask;
use crate::ledger::totals::CRASHES;
use crate::outcome::{Outcome, Violation};
use std::any::Any;
use std::sync::Arc;

/// The invariants of durable windows. They skip messages decided by a connection's in-memory window, which
/// `streams/link-local` checks.
const DURABLE_WINDOW_INVARIANTS: &[&str] = &[
    AtMostOnce::ID,
    OldOrNew::ID,
    Verdict::ID,
    RefusalTrue::ID,
    RefusalsChangeNothing::ID,
    Markers::ID,
    StoreLimits::ID,
    Slots::ID,
    RefusalEnds::ID,
];

/// Adapts a [`Monitor`] to [`Checker`].
struct MonitorChecker {
    monitor: Box<dyn Monitor>,
    reads: EventMask,
    skips_link_local: bool,
    found: Found,
}

impl MonitorChecker {
    fn new(plan: &Plan, invariant: &'static str, mut monitor: Box<dyn Monitor>) -> Self {
        let delegates =
            plan.config.links.namespace.is_some_and(|namespace| namespace.delegates_message_limit);
        let skips_link_local =
            DURABLE_WINDOW_INVARIANTS.contains(&invariant) || delegates && invariant == OriginRate::ID;
        let reads = if monitor.begin(plan) { monitor.reads() } else { EventMask::NONE };
        Self { monitor, reads, skips_link_local, found: Found::new(invariant) }
    }

    /// Reports and explains the pending violations, and moves the excused cases from checked to skipped.
    /// `checked_before` is the count before the event.
    #[cold]
    fn report(&mut self, checked_before: u64, now: &Now<'_>, violations: &mut Vec<Violation>) {
        let cases = &mut self.found.cases;
        let excused = std::mem::take(&mut self.found.excused).min(cases.checked - checked_before);
        cases.checked -= excused;
        cases.skipped += excused;
        for (violation, subject) in std::mem::take(&mut self.found.pending) {
            if let Some(subject) = subject.or_else(|| subject_of_event(violation.node?, now)) {
                now.view.explain(&violation, subject.explain(now, now.view, now.at));
            }
            violations.push(violation);
        }
    }
}

/// The default subject of a violation: the record that the current event refers to.
fn subject_of_event(node: NodeId, now: &Now<'_>) -> Option<Subject> {
    Some(Subject::of(node, now.numbers.named_record()?, now).since_previous_boot())
}

impl Checker for MonitorChecker {
    type Event<'a> = Event<'a>;
    type Context<'a> = Now<'a>;
    type Observation<'a> = AuditResult;

    #[inline]
    fn kind(event: &Event<'_>) -> u8 {
        event.number()
    }

    fn reads(&self) -> EventMask {
        self.reads
    }

    #[inline]
    fn check(&mut self, event: &Event<'_>, now: &Self::Context<'_>, violations: &mut Vec<Violation>) {
        if self.skips_link_local && now.link.is_some() {
            return;
        }
        self.found.at = now.at;
        let checked_before = self.found.cases.checked;
        self.monitor.event(event, now, &mut self.found);
        if !self.found.pending.is_empty() || self.found.excused > 0 {
            self.report(checked_before, now, violations);
        }
    }

    fn observe(&mut self, result: &AuditResult, now: &Self::Context<'_>, violations: &mut Vec<Violation>) {
        match *result {
            AuditResult::Mismatch { invariant, node, ref description }
                if invariant == self.found.invariant =>
            {
                violations.push(Violation {
                    invariant,
                    at: now.at,
                    node: Some(node),
                    saw: description.clone(),
                });
            }
            AuditResult::Compared { invariant, count } if invariant == self.found.invariant => {
                self.found.cases.checked += count;
            }
            _ => {}
        }
    }

    fn check_end(&mut self, now: &Self::Context<'_>, violations: &mut Vec<Violation>) {
        self.found.at = now.at;
        let checked_before = self.found.cases.checked;
        self.monitor.end(now, &mut self.found);
        self.report(checked_before, now, violations);
    }

    fn counts(&mut self, now: &Self::Context<'_>) -> CheckerCounts {
        let Found { invariant, cases, .. } = self.found;
        // Built-in invariants all count their cases, so a count of zero is meaningful for them.
        let is_built_in = INVARIANTS.iter().any(|entry| entry.about.id == invariant);
        CheckerCounts {
            invariant,
            deviations: self.found.deviations.clone(),
            coverage: self.found.coverage().chain(self.monitor.coverage()).collect(),
            cases: (is_built_in || cases != CaseCounts::default()).then_some(cases),
            figures: self.monitor.figures(now),
        }
    }
}

/// Receives the events of a streams run from the ledger, and produces its outcome.
pub struct StreamsMonitor {
    known: SharedModel,
    collector: Collector,
    checkers: Checkers<MonitorChecker>,
    audit: Arc<Audit>,
}

impl StreamsMonitor {
    /// Prepares the selected `invariants`, the metrics and the coverage points for one run.
    pub fn new(
        plan: &Arc<Plan>,
        names: &Names,
        invariants: Vec<(About, Box<dyn Monitor>)>,
        selection: &InvariantSelection,
    ) -> Self {
        let invariants = invariants.into_iter().filter(|(about, _)| selection.takes(about.id, about.kind));
        let invariants = invariants.map(|(about, monitor)| MonitorChecker::new(plan, about.id, monitor));
        let counters = metrics::monitors().into_iter().chain(coverage::monitors());
        let counters = counters.map(|monitor| MonitorChecker::new(plan, "", monitor));
        Self {
            known: SharedModel::new(Arc::clone(plan), names.clone()),
            collector: Collector::default(),
            checkers: Checkers::new(invariants.chain(counters)),
            audit: Audit::new(&InvariantSelection::None),
        }
    }

    /// Also reports the findings of the reference models that use `audit`.
    pub(super) fn with_audit(self, audit: &Arc<Audit>) -> Self {
        Self { audit: Arc::clone(audit), ..self }
    }
}

impl ledger::Monitor for StreamsMonitor {
    fn backlog(&self) -> u64 {
        self.known.fates.endings().filter(|(_, ending)| *ending == DeliveryStatus::Unexplained).count() as u64
    }

    #[inline]
    fn event(
        &mut self,
        at: SimTime,
        event: &LedgerEvent<'_>,
        view: &dyn View,
        violations: &mut Vec<Violation>,
    ) {
        let event = &Event::of(event);
        self.known.before(event, view);
        let now = Now { at, view, known: &self.known };
        self.collector.event(event, &now);
        self.checkers.event(event, &now, violations);
        if self.audit.has_mismatches() {
            for mismatch in self.audit.take_mismatches() {
                self.checkers.observe(&mismatch, &now, violations);
            }
        }
        self.known.after(at, event);
    }

    fn observation(&mut self, _: SimTime, node: NodeId, value: &dyn Any, _: &dyn View) {
        if let Some(budget) = value.downcast_ref::<OpenedWithBudget>() {
            self.known.budget.opened(node, budget);
        } else if let Some(charge) = value.downcast_ref::<DueCharge>() {
            *self.known.due_charges.at(node) = Some(*charge);
        }
    }

    fn finish(
        &mut self,
        at: SimTime,
        view: &dyn View,
        is_complete: bool,
        violations: &mut Vec<Violation>,
    ) -> Outcome {
        self.known.numbers.forget_event();
        let now = Now { at, view, known: &self.known };
        let mut outcome = self.collector.finish(&now);
        for result in self.audit.take_mismatches().into_iter().chain(self.audit.totals()) {
            self.checkers.observe(&result, &now, violations);
        }
        self.checkers.finish(&now.plan, &now, is_complete, violations, &mut outcome);
        // Reports show metrics in order, and the crashes belong after those of the monitors.
        if let [Some(crashes), Some(cases)] = [CRASHES, CHECKED].map(|id| outcome.figures.get_index_of(id)) {
            outcome.figures.move_index(crashes, cases - 1);
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use crate::protections::streams::event::transaction::Passage;
    use crate::protections::streams::invariants::fake::{HONEST, Ledger, transaction};
    use crate::protections::streams::{Config, NamespacePlan};
    use groundhog_engine::streams::window::VerdictKind;

    /// Counts the violations of `streams/at-most-once` if one transaction is dispatched twice. Each element
    /// is the connection whose in-memory window admits it, or `None` for the durable window.
    fn violations(links: [Option<u32>; 2]) -> usize {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.links.namespace = Some(NamespacePlan { delegates_message_limit: false })
        });
        let mut ledger = Ledger::checking("streams/at-most-once", plan);
        for link in links {
            let sent = transaction(1, 3, 41, 7);
            ledger.admitted(3, &sent, Passage { link, ..HONEST }, VerdictKind::First);
            ledger.dispatched(3, &sent);
        }
        ledger.finish().len()
    }

    #[test]
    fn durable_window_invariants_skip_link_local_traffic() {
        assert_eq!(
            (violations([None, None]), violations([Some(1), None]), violations([Some(1), Some(1)])),
            (1, 0, 0)
        );
    }
}
