//! Connects the monitors of streams to the ledger, which records the events of a run.
//!
//! A [`Monitor`] is an invariant, a metric or a counter of coverage points. For each event,
//! [`StreamsMonitor`] updates the model that the monitors share, and then passes the event to them through
//! the generic `Checkers` runner. It also forwards the findings of the *audit*, which compares link
//! components with reference models.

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

/// The invariant id of a monitor that only counts metrics or coverage points.
const NO_INVARIANT: &str = "";

/// Adapts a [`Monitor`] to [`Checker`].
struct MonitorChecker {
    monitor: Box<dyn Monitor>,
    /// The kinds of events that the monitor receives.
    event_kinds: EventMask,
    /// Whether events of link-local transactions are withheld from the monitor.
    skips_link_local: bool,
    /// What the monitor has found: its cases, deviations, coverage points and unreported violations.
    findings: Found,
}

impl MonitorChecker {
    fn new(plan: &Plan, invariant: &'static str, mut monitor: Box<dyn Monitor>) -> Self {
        // A namespace that limits its own message rate is exempt from the quota for link-local traffic.
        let namespace_limits_rate =
            plan.config.links.namespace.is_some_and(|namespace| namespace.delegates_message_limit);
        let skips_link_local = DURABLE_WINDOW_INVARIANTS.contains(&invariant)
            || (namespace_limits_rate && invariant == OriginRate::ID);
        let applies_to_plan = monitor.begin(plan);
        let event_kinds = if applies_to_plan { monitor.reads() } else { EventMask::NONE };
        Self { monitor, event_kinds, skips_link_local, findings: Found::new(invariant) }
    }

    /// Reports the violations that the monitor has just found. Each gets an explanation from the history of
    /// its *subject*, the record that it concerns. `checked_before` is the number of checked cases before the
    /// event.
    #[cold]
    fn report(&mut self, checked_before: u64, now: &Now<'_>, violations: &mut Vec<Violation>) {
        // A case that ended in a tolerated deviation is *excused*, and counts as skipped instead of checked.
        // A monitor can also tolerate a deviation without having counted a case. The minimum keeps such a
        // deviation from uncounting the case of an earlier event.
        let cases = &mut self.findings.cases;
        let checked_in_this_event = cases.checked - checked_before;
        let excused = std::mem::take(&mut self.findings.excused).min(checked_in_this_event);
        cases.checked -= excused;
        cases.skipped += excused;
        for (violation, subject) in std::mem::take(&mut self.findings.pending) {
            let subject = subject.or_else(|| subject_of_event(violation.node?, now));
            if let Some(subject) = subject {
                let explanation = subject.explain(now, now.view, now.at);
                now.view.explain(&violation, explanation);
            }
            violations.push(violation);
        }
    }
}

/// The default subject of a violation: the record that the current event refers to. Its history includes the
/// previous boot, whose crash decided what the current boot read from disk.
fn subject_of_event(node: NodeId, now: &Now<'_>) -> Option<Subject> {
    let record = now.numbers.named_record()?;
    Some(Subject::in_current_boot(node, record, now).since_previous_boot())
}

impl Checker for MonitorChecker {
    type Event<'a> = Event<'a>;
    /// The time of the event, and the shared model.
    type Context<'a> = Now<'a>;
    type Observation<'a> = AuditResult;

    #[inline]
    fn kind(event: &Event<'_>) -> u8 {
        event.number()
    }

    fn event_kinds(&self) -> EventMask {
        self.event_kinds
    }

    #[inline]
    fn check(&mut self, event: &Event<'_>, now: &Self::Context<'_>, violations: &mut Vec<Violation>) {
        // `now.link` is set if the event is about a transaction that a connection's in-memory window decides.
        let is_link_local = now.link.is_some();
        if self.skips_link_local && is_link_local {
            return;
        }
        self.findings.at = now.at;
        let checked_before = self.findings.cases.checked;
        self.monitor.event(event, now, &mut self.findings);
        if !self.findings.pending.is_empty() || self.findings.excused > 0 {
            self.report(checked_before, now, violations);
        }
    }

    /// Takes over the results of the audit that belong to this invariant.
    fn observe(&mut self, result: &AuditResult, now: &Self::Context<'_>, violations: &mut Vec<Violation>) {
        match *result {
            AuditResult::Mismatch { invariant, node, ref description }
                if invariant == self.findings.invariant =>
            {
                violations.push(Violation {
                    invariant,
                    at: now.at,
                    node: Some(node),
                    saw: description.clone(),
                });
            }
            AuditResult::Compared { invariant, count } if invariant == self.findings.invariant => {
                self.findings.cases.checked += count;
            }
            _ => {}
        }
    }

    fn check_end(&mut self, now: &Self::Context<'_>, violations: &mut Vec<Violation>) {
        self.findings.at = now.at;
        let checked_before = self.findings.cases.checked;
        self.monitor.end(now, &mut self.findings);
        self.report(checked_before, now, violations);
    }

    fn counts(&mut self, now: &Self::Context<'_>) -> CheckerCounts {
        let Found { invariant, cases, .. } = self.findings;
        // Built-in invariants all count their cases, so a count of zero is meaningful for them.
        let is_built_in = INVARIANTS.iter().any(|entry| entry.about.id == invariant);
        CheckerCounts {
            invariant,
            deviations: self.findings.deviations.clone(),
            coverage: self.findings.coverage().chain(self.monitor.coverage()).collect(),
            cases: (is_built_in || cases != CaseCounts::default()).then_some(cases),
            figures: self.monitor.figures(now),
        }
    }
}

/// Receives the events of a streams run from the ledger, and produces its outcome.
pub struct StreamsMonitor {
    model: SharedModel,
    /// Collects the totals and metrics that start the outcome.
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
        let counters = counters.map(|monitor| MonitorChecker::new(plan, NO_INVARIANT, monitor));
        Self {
            model: SharedModel::new(Arc::clone(plan), names.clone()),
            collector: Collector::default(),
            checkers: Checkers::new(invariants.chain(counters)),
            // This audit checks nothing. `with_audit` replaces it.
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
        // The backlog is the number of messages that are neither dispatched nor lost for a known cause.
        // `fates` tracks the delivery of each message, and `endings` gives the status that each would have if
        // the run ended now. The status of a message in the backlog would be `Unexplained`.
        let statuses = self.model.fates.endings().map(|(_, status)| status);
        statuses.filter(|status| *status == DeliveryStatus::Unexplained).count() as u64
    }

    #[inline]
    fn event(
        &mut self,
        at: SimTime,
        event: &LedgerEvent<'_>,
        view: &dyn View,
        violations: &mut Vec<Violation>,
    ) {
        // Convert the ledger's generic event to the typed event of streams.
        let event = &Event::of(event);
        // The model is updated in two steps. `before_monitors` adds what the monitors need in order to read
        // this event, such as the record that it refers to. `after_monitors` updates the state that they
        // check the event against, such as custody, which they must see as it was before the event.
        self.model.before_monitors(event, view);
        let now = Now { at, view, model: &self.model };
        self.collector.event(event, &now);
        self.checkers.event(event, &now, violations);
        if self.audit.has_mismatches() {
            for mismatch in self.audit.take_mismatches() {
                self.checkers.observe(&mismatch, &now, violations);
            }
        }
        self.model.after_monitors(at, event);
    }

    /// Stores a value that the world passes to the model without recording an event.
    fn observation(&mut self, _: SimTime, node: NodeId, value: &dyn Any, _: &dyn View) {
        // Either the budget with which a node opened its store, or the quota charge that is expected next.
        if let Some(budget) = value.downcast_ref::<OpenedWithBudget>() {
            self.model.budget.opened(node, budget);
        } else if let Some(charge) = value.downcast_ref::<DueCharge>() {
            *self.model.due_charges.at(node) = Some(*charge);
        }
    }

    fn finish(
        &mut self,
        at: SimTime,
        view: &dyn View,
        is_complete: bool,
        violations: &mut Vec<Violation>,
    ) -> Outcome {
        // The final checks must not attribute a violation to the record of the last event.
        self.model.numbers.forget_event();
        let now = Now { at, view, model: &self.model };
        let mut outcome = self.collector.finish(&now);
        for result in self.audit.take_mismatches().into_iter().chain(self.audit.totals()) {
            self.checkers.observe(&result, &now, violations);
        }
        self.checkers.finish(&now.plan, &now, is_complete, violations, &mut outcome);
        // Reports show metrics in order. The crashes belong after the monitors' metrics, just before the
        // counts of checked cases.
        if let Some(crashes_index) = outcome.figures.get_index_of(CRASHES)
            && let Some(checked_index) = outcome.figures.get_index_of(CHECKED)
        {
            outcome.figures.move_index(crashes_index, checked_index - 1);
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

    const ORIGIN: u16 = 1;
    const DESTINATION: u16 = 3;
    const SEQUENCE: u64 = 41;
    const DIGEST_TAG: u8 = 7;

    /// Counts the violations of `streams/at-most-once` if one transaction is dispatched twice. Each element
    /// is the connection whose in-memory window admits it, or `None` for the durable window.
    fn violations(links: [Option<u32>; 2]) -> usize {
        let mut plan = Ledger::plan();
        // Traffic can be link-local only if the plan has a namespace.
        plan.config.change(|config: &mut Config| {
            config.links.namespace = Some(NamespacePlan { delegates_message_limit: false })
        });
        let mut ledger = Ledger::checking("streams/at-most-once", plan);
        for link in links {
            let sent = transaction(ORIGIN, DESTINATION, SEQUENCE, DIGEST_TAG);
            // A `Passage` describes how a copy travelled. `HONEST` is the original, delivered directly.
            ledger.arrived_and_judged(DESTINATION, &sent, Passage { link, ..HONEST }, VerdictKind::First);
            ledger.dispatched(DESTINATION, &sent);
        }
        // `finish` returns the violations.
        ledger.finish().len()
    }

    #[test]
    fn durable_window_invariants_skip_link_local_traffic() {
        let durable = None;
        let link_local = Some(1);
        assert_eq!(violations([durable, durable]), 1);
        assert_eq!(violations([link_local, durable]), 0);
        assert_eq!(violations([link_local, link_local]), 0);
    }
}
