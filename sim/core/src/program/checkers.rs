//! The [`EventReader`] of a program, which receives every event of a run.
//!
//! It passes the events to the program's invariants, and at the end builds the run's [`Outcome`] with
//! its latency and refusal metrics.

use super::attacks::forgeries::{Forgery, ForgeryStage};
use super::drills;
use super::invariants::is_declaration;
use super::metrics::ProgramInstrument;
use super::prelude::*;
use super::tested_topics::{TestedTopics, TopicReport};
use crate::invariants::View;
use crate::invariants::checker::Checkers;
use crate::latency::Latency;
use crate::ledger::EventReader;
use crate::ledger::paged_map::PagedMap;
use crate::ledger::totals::RunTotals;
use crate::metrics::Instrument;
use crate::outcome::{Outcome, Violation};
use crate::units::ActionId;
use std::any::Any;
use std::mem::take;
use std::sync::Arc;

pub struct ProgramMonitor {
    plan: Arc<Plan>,
    checkers: Checkers<Box<dyn Invariant>>,
    /// Violations found in observations. They are reported with the next event, which gives them a line in
    /// the timeline.
    unreported: Vec<Violation>,
    totals: RunTotals,
    /// The messages that have a latency.
    timed: PagedMap<MessageId, ()>,
    /// The messages that are neither decided nor lost. This reuses the bookkeeping of the [`Explained`]
    /// invariant, and runs whether or not that invariant is selected.
    backlog: Explained,
    /// The number of refused packets, by reason.
    refusals_by_reason: BTreeMap<&'static str, u64>,
    /// The latency of each message's first delivery, by its class.
    latencies: SortedMap<&'static str, Latency>,
    /// The actions whose messages are not of the class `packet`.
    pub classes: SortedMap<ActionId, &'static str>,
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
            timed: PagedMap::default(),
            backlog: Explained::default(),
            refusals_by_reason: BTreeMap::new(),
            latencies: [("packet", Latency::default())].into(),
            classes: SortedMap::new(),
            drills: drills::actions_of(plan),
            tested_topics,
        }
    }

    /// Updates the counts if the event is a node's decision about a packet.
    fn count_decision(&mut self, at: SimTime, event: &Event<'_>) {
        match event.seen::<NodeEvent>() {
            Some(NodeEvent::Acted { message, intended_ns, sent_ns, .. }) => {
                self.totals.arrived += 1;
                let is_first_delivery = self.timed.insert(message, ()).is_none();
                if is_first_delivery && !self.drills.contains(&message.action) {
                    let SimTime(now_ns) = at;
                    let class = self.classes.get(&message.action).unwrap_or(&"packet");
                    self.latencies.entry(class).or_default().record(now_ns - intended_ns, now_ns - sent_ns);
                }
            }
            Some(NodeEvent::Refused { why, .. }) => {
                self.totals.arrived += 1;
                *self.refusals_by_reason.entry(why).or_default() += 1;
            }
            Some(_) => {}
            None => {
                // A forgery belongs to no message, so it has an event type of its own.
                if let Some(Forgery { stage: ForgeryStage::Refused(why), .. }) = event.seen() {
                    *self.refusals_by_reason.entry(why).or_default() += 1;
                }
            }
        }
    }
}

impl EventReader for ProgramMonitor {
    fn instrument(&self) -> Option<Box<dyn Any>> {
        let instrument: Box<dyn Instrument> = Box::new(ProgramInstrument { custom: None });
        Some(Box::new(instrument))
    }

    fn outlasts_work(&self) -> bool {
        true
    }

    fn backlog(&self) -> u64 {
        self.backlog.unresolved()
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, violations: &mut Vec<Violation>) {
        self.backlog.track(event);
        self.totals.event(event);
        if let Some(tested_topics) = &mut self.tested_topics {
            tested_topics.event(event);
        }
        self.count_decision(at, event);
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
        let mut outcome = self.totals.finish(at);
        // These two metrics come first in reports.
        let latency = Shape::Latency(take(&mut self.latencies).into_iter().collect());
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
