//! The [`Monitor`] of a program, which receives every event of a run.
//!
//! It passes the events to the program's invariants, tracks whether each message was delivered or lost, and
//! at the end builds the run's [`Outcome`] with its latency and refusal metrics.

use super::attacks::forgeries::{Forgery, ForgeryStage};
use super::drills;
use super::invariants::is_declaration;
use super::prelude::*;
use super::service_events::Finding;
use super::tested_topics::{TestedTopics, TopicReport};
use crate::invariants::View;
use crate::invariants::checker::Checkers;
use crate::latency::Latency;
use crate::ledger::Monitor;
use crate::ledger::deliveries::{DeliveryStatus, StatusIndex, StatusTable};
use crate::ledger::loss::LossCause;
use crate::ledger::paged_map::PagedMap;
use crate::ledger::totals::RunTotals;
use crate::outcome::{Outcome, Violation};
use crate::sorted::SortedSet;
use crate::units::{ActionId, REPLAYED};
use std::any::Any;
use std::mem::take;
use std::sync::Arc;

/// No event has this cause, so it can share the number of a refusal.
const NO_EFFECT: LossCause = LossCause::new(6, 8, "no-effect");

pub(super) struct ProgramMonitor {
    plan: Arc<Plan>,
    checkers: Checkers<Box<dyn Invariant>>,
    /// Violations found in observations. They are reported with the next event, which gives them a line in
    /// the timeline.
    unreported: Vec<Violation>,
    totals: RunTotals,
    /// Whether each message has been delivered, or why it was lost.
    statuses: PagedMap<MessageId, StatusIndex>,
    status_table: StatusTable,
    /// The messages that are neither decided nor lost. This reuses the bookkeeping of the [`Explained`]
    /// invariant, and runs whether or not that invariant is selected.
    backlog: Explained,
    /// The number of refused packets, by reason.
    refusals_by_reason: BTreeMap<&'static str, u64>,
    /// The latency of each message's first delivery.
    latency: Latency,
    /// Their messages are meant to wait, so they have no part in the latency.
    drills: SortedSet<ActionId>,
    /// `None` unless the run reports its topics.
    tested_topics: Option<TestedTopics>,
}

impl ProgramMonitor {
    pub fn new(
        plan: &Arc<Plan>,
        mut invariants: Vec<Box<dyn Invariant>>,
        tested_topics: Option<TestedTopics>,
    ) -> Self {
        invariants.iter_mut().for_each(|invariant| invariant.begin(plan));
        Self {
            plan: Arc::clone(plan),
            checkers: Checkers::new(invariants),
            unreported: Vec::new(),
            totals: RunTotals::default(),
            statuses: PagedMap::default(),
            status_table: StatusTable::default(),
            backlog: Explained::default(),
            refusals_by_reason: BTreeMap::new(),
            latency: Latency::default(),
            drills: drills::actions_of(plan),
            tested_topics,
        }
    }

    fn record_loss(&mut self, message: MessageId, cause: LossCause) {
        if let Some(status) = self.statuses.get_mut(message) {
            self.status_table.update(status, |status| status.lose(cause));
        }
    }

    /// Updates the counts if the event is a node's decision about a packet.
    fn count_decision(&mut self, at: SimTime, event: &Event<'_>) {
        match event.seen::<NodeEvent>() {
            Some(NodeEvent::Acted { message, intended_ns, sent_ns, .. }) => {
                self.totals.arrived += 1;
                let status = self.statuses.get_mut(message);
                let is_first_delivery =
                    status.is_some_and(|status| self.status_table.update(status, DeliveryStatus::dispatch));
                if is_first_delivery && !self.drills.contains(&message.action) {
                    let SimTime(now_ns) = at;
                    self.latency.record(now_ns - intended_ns, now_ns - sent_ns);
                }
            }
            Some(NodeEvent::Refused { message, copy, why, .. }) => {
                self.totals.arrived += 1;
                *self.refusals_by_reason.entry(why).or_default() += 1;
                // Refusing an attacker's replay loses no message.
                if copy != REPLAYED {
                    self.record_loss(message, LossCause::REFUSED);
                }
            }
            Some(_) => {}
            None => {
                // A forgery belongs to no message, so it has an event type of its own.
                if let Some(Forgery { stage: ForgeryStage::Refused(why), .. }) = event.seen() {
                    *self.refusals_by_reason.entry(why).or_default() += 1;
                }
                // The response of a service counted as a delivery only until the effects were known.
                if let Some(Finding { message, fact, .. }) = event.seen()
                    && fact.is_absence()
                    && let Some(status) = self.statuses.get_mut(message)
                    && self.status_table.get(*status) == DeliveryStatus::Dispatched
                {
                    self.status_table.update(status, |status| *status = DeliveryStatus::Lost(NO_EFFECT));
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
        self.totals.event(event);
        if let Some(tested_topics) = &mut self.tested_topics {
            tested_topics.event(event);
        }
        match *event {
            Event::Intended { message, .. } => {
                let status = self.statuses.get_or_default(message);
                self.status_table.update(status, |status| *status = DeliveryStatus::Unexplained);
            }
            Event::NotSent { message, cause, .. }
            | Event::FrameLost { message: Some(message), cause, .. } => self.record_loss(message, cause),
            _ => self.count_decision(at, event),
        }
        self.checkers.event(event, &(at, view), violations);
        if !self.unreported.is_empty() {
            violations.append(&mut self.unreported);
        }
    }

    fn observation(&mut self, at: SimTime, node: NodeId, value: &dyn Any, view: &dyn View) {
        match (&mut self.tested_topics, value.downcast_ref::<TopicReport>()) {
            (Some(tested_topics), Some(report)) => tested_topics.report(at, node, report),
            _ if is_declaration(value) => {
                self.checkers.observe_all(&(node, value), &(at, view), &mut self.unreported)
            }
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
        let statuses = self.statuses.values().map(|status| self.status_table.get(*status));
        let mut outcome = self.totals.finish(at, statuses);
        // These two metrics come first in reports.
        let latency = Shape::Latency([("packet", take(&mut self.latency))].into_iter().collect());
        outcome.figures.shift_insert(0, "latency", Figure::new("Latency", "messages", latency));
        let refused = Shape::Counts(take(&mut self.refusals_by_reason));
        outcome.figures.shift_insert(1, "refused", Figure::new("Refused packets", "packets", refused));
        self.checkers.finish(&self.plan, &(at, view), is_complete, violations, &mut outcome);
        if let Some(tested_topics) = self.tested_topics.take() {
            tested_topics.finish(view, &mut outcome);
        }
        outcome
    }
}
