//! Feeds a program's events to its invariants and to the delivery accounting.

use super::attacks::forgeries::{Forgery, ForgeryStep};
use super::prelude::*;
use super::tried::{TestedTopics, TopicReport};
use crate::invariants::View;
use crate::invariants::checker::Checkers;
use crate::latency::Latency;
use crate::ledger::Monitor;
use crate::ledger::deliveries::{DeliveryStatus, PerMessage};
use crate::ledger::loss::LossCause;
use crate::ledger::totals::RunTotals;
use crate::outcome::{Outcome, Violation};
use crate::units::REPLAYED;
use std::any::Any;
use std::mem::take;
use std::sync::Arc;

pub(super) struct ProgramMonitor {
    plan: Arc<Plan>,
    checkers: Checkers<Box<dyn Invariant>>,
    /// Violations found in observations. They are reported with the next event, which gives them a line in the timeline.
    unreported: Vec<Violation>,
    totals: RunTotals,
    statuses: PerMessage<DeliveryStatus>,
    /// Tracks the backlog, whether or not the invariant is selected.
    backlog: Explained,
    refused: BTreeMap<&'static str, u64>,
    latency: Latency,
    tried: Option<TestedTopics>,
}

impl ProgramMonitor {
    pub fn new(
        plan: &Arc<Plan>,
        mut invariants: Vec<Box<dyn Invariant>>,
        tried: Option<TestedTopics>,
    ) -> Self {
        invariants.iter_mut().for_each(|invariant| invariant.begin(plan));
        Self {
            plan: Arc::clone(plan),
            checkers: Checkers::new(invariants),
            unreported: Vec::new(),
            totals: RunTotals::default(),
            statuses: PerMessage::default(),
            backlog: Explained::default(),
            refused: BTreeMap::new(),
            latency: Latency::default(),
            tried,
        }
    }

    fn lose(&mut self, message: MessageId, cause: LossCause) {
        if let Some(status) = self.statuses.get_mut(message) {
            status.lose(cause);
        }
    }

    fn count_decision(&mut self, at: SimTime, event: &Event<'_>) {
        match event.seen::<NodeEvent>() {
            Some(NodeEvent::Acted { message, intended_ns, sent_ns, .. }) => {
                self.totals.arrived += 1;
                if self.statuses.get_mut(message).is_some_and(DeliveryStatus::dispatch) {
                    self.latency.record(at.0 - intended_ns, at.0 - sent_ns);
                }
            }
            Some(NodeEvent::Refused { message, copy, why, .. }) => {
                self.totals.arrived += 1;
                *self.refused.entry(why).or_default() += 1;
                if copy != REPLAYED {
                    self.lose(message, LossCause::REFUSED);
                }
            }
            Some(_) => {}
            None => {
                if let Some(Forgery { step: ForgeryStep::Refused(why), .. }) = event.seen() {
                    *self.refused.entry(why).or_default() += 1;
                }
            }
        }
    }
}

impl Monitor for ProgramMonitor {
    fn backlog(&self) -> u64 {
        self.backlog.unresolved()
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, violations: &mut Vec<Violation>) {
        self.backlog.track(event);
        self.totals.event(at, event, &self.plan);
        if let Some(tried) = &mut self.tried {
            tried.event(event);
        }
        match *event {
            Event::Intended { message, .. } => *self.statuses.entry(message) = DeliveryStatus::Unexplained,
            Event::NotSent { message, cause, .. }
            | Event::FrameLost { message: Some(message), cause, .. } => self.lose(message, cause),
            _ => self.count_decision(at, event),
        }
        self.checkers.event(event, &(at, view), violations);
        if !self.unreported.is_empty() {
            violations.append(&mut self.unreported);
        }
    }

    fn observation(&mut self, at: SimTime, node: NodeId, value: &dyn Any, view: &dyn View) {
        match (&mut self.tried, value.downcast_ref::<TopicReport>()) {
            (Some(tried), Some(report)) => tried.report(node, report),
            _ => self.checkers.observe(&(node, value), &(at, view), &mut self.unreported),
        }
    }

    fn finish(
        &mut self,
        at: SimTime,
        view: &dyn View,
        is_complete: bool,
        violations: &mut Vec<Violation>,
    ) -> Outcome {
        violations.append(&mut self.unreported);
        let mut outcome = self.totals.finish(at, self.statuses.iter().map(|(_, status)| *status));
        let latency = Shape::Latency([("packet", take(&mut self.latency))].into_iter().collect());
        outcome.figures.shift_insert(0, "latency", Figure::new("Latency", "messages", latency));
        let refused = Shape::Counts(take(&mut self.refused));
        outcome.figures.shift_insert(1, "refused", Figure::new("Refused packets", "packets", refused));
        self.checkers.finish(&self.plan, &(at, view), is_complete, violations, &mut outcome);
        if let Some(tried) = self.tried.take() {
            tried.finish(view, &mut outcome);
        }
        outcome
    }
}
