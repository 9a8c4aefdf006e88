//! Adapts one [`Monitor`] of streams to [`Checker`], the trait through which the invariants of all
//! protections are run.
//!
//! The adapter decides which events the monitor receives, adds an explanation to each violation that it
//! finds, and returns its counts at the end of the run.

use crate::Plan;
use crate::conformance::AuditResult;
use crate::event::Event;
use crate::invariants::at_most_once::AtMostOnce;
use crate::invariants::catalogue::INVARIANTS;
use crate::invariants::markers::Markers;
use crate::invariants::old_or_new::OldOrNew;
use crate::invariants::origin_rate::OriginRate;
use crate::invariants::refusal_ends::RefusalEnds;
use crate::invariants::refusal_true::RefusalTrue;
use crate::invariants::refusals_change_nothing::RefusalsChangeNothing;
use crate::invariants::slots::Slots;
use crate::invariants::store_limits::StoreLimits;
use crate::invariants::verdict::Verdict;
use crate::monitor::{Found, Monitor, Now};
use crate::subject::Subject;
use groundhog_core::cases::CaseCounts;
use groundhog_core::invariants::checker::{Checker, CheckerCounts};
use groundhog_core::ledger::mask::EventMask;
use groundhog_core::outcome::Violation;
use groundhog_core::outcome::measurements::Measurements;
use groundhog_core::units::NodeId;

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

pub(super) struct MonitorChecker {
    /// `None` for an invariant whose results all come from the audit.
    monitor: Option<Box<dyn Monitor>>,
    /// The kinds of events that the monitor receives.
    event_kinds: EventMask,
    /// Whether events of link-local transactions are withheld from the monitor.
    skips_link_local: bool,
    /// What the monitor has found: its cases, deviations, coverage points and unreported violations.
    findings: Found,
}

impl MonitorChecker {
    pub fn new(plan: &Plan, invariant: &'static str, mut monitor: Option<Box<dyn Monitor>>) -> Self {
        // A namespace that limits its own message rate is exempt from the quota for link-local traffic.
        let namespace_limits_rate =
            plan.config.links.namespace.is_some_and(|namespace| namespace.delegates_message_limit);
        let skips_link_local = DURABLE_WINDOW_INVARIANTS.contains(&invariant)
            || (namespace_limits_rate && invariant == OriginRate::ID);
        let mut event_kinds = EventMask::NONE;
        if let Some(monitor) = &mut monitor
            && monitor.begin(plan)
        {
            event_kinds = monitor.reads();
        }
        Self { monitor, event_kinds, skips_link_local, findings: Found::new(invariant) }
    }

    /// Wraps a monitor that only counts metrics or coverage points.
    pub fn without_invariant(plan: &Plan, monitor: Box<dyn Monitor>) -> Self {
        Self::new(plan, NO_INVARIANT, Some(monitor))
    }

    /// Processes what the monitor has just found. Each violation gets an explanation from the history of its
    /// subject.
    #[cold]
    fn report(&mut self, now: &Now<'_>, violations: &mut Vec<Violation>) {
        for (violation, subject) in std::mem::take(&mut self.findings.pending) {
            let subject = subject.or_else(|| subject_of_event(violation.node?, now));
            if let Some(subject) = subject {
                let explanation = subject.explain(now.model, now.view, now.at);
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
        let is_link_local = now.link.is_some();
        if self.skips_link_local && is_link_local {
            return;
        }
        let Some(monitor) = &mut self.monitor else { return };
        self.findings.at = now.at;
        let checked_before = self.findings.core.cases.checked;
        monitor.event(event, now, &mut self.findings);
        self.findings.core.end_event(checked_before);
        if !self.findings.pending.is_empty() {
            self.report(now, violations);
        }
    }

    /// Takes a result of the audit. Results that belong to other invariants are ignored.
    fn observe(&mut self, result: &AuditResult, now: &Self::Context<'_>, violations: &mut Vec<Violation>) {
        match *result {
            AuditResult::Mismatch { invariant, node, ref description }
                if invariant == self.findings.core.invariant =>
            {
                violations.push(Violation {
                    invariant,
                    at: now.at,
                    node: Some(node),
                    saw: description.clone(),
                });
            }
            AuditResult::Reached { invariant, point } if invariant == self.findings.core.invariant => {
                self.findings.reached(point);
            }
            AuditResult::Compared { invariant, count } if invariant == self.findings.core.invariant => {
                self.findings.core.cases.checked += count;
            }
            _ => {}
        }
    }

    fn check_end(&mut self, now: &Self::Context<'_>, violations: &mut Vec<Violation>) {
        let Some(monitor) = &mut self.monitor else { return };
        self.findings.at = now.at;
        let checked_before = self.findings.core.cases.checked;
        monitor.end(now, &mut self.findings);
        self.findings.core.end_event(checked_before);
        self.report(now, violations);
    }

    fn counts(&mut self, now: &Self::Context<'_>) -> CheckerCounts {
        let mut findings = self.findings.core.clone();
        findings.coverage.extend(self.findings.coverage());
        // Built-in invariants all count their cases, so a count of zero is meaningful for them.
        let is_built_in = INVARIANTS.iter().any(|entry| entry.about.id == findings.invariant);
        let counts_cases = is_built_in || findings.cases != CaseCounts::default();
        let mut measurements = Measurements::default();
        let mut figures = Vec::new();
        if let Some(monitor) = &mut self.monitor {
            monitor.measure(&mut measurements);
            figures = monitor.figures(now);
        }
        CheckerCounts { findings, counts_cases, figures, measurements }
    }
}
