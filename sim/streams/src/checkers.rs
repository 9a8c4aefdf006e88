//! Connects the monitors of streams to the ledger, which records the events of a run.
//!
//! For each event, [`StreamsMonitor`] updates the model that the monitors share, and then passes the event to
//! them through the generic `Checkers` runner. It also forwards the findings of the [`Audit`].

mod adapter;

use super::Plan;
use super::conformance::Audit;
use super::coverage;
use super::event::Event;
use super::metrics::{self, Collector};
use super::model::deliveries::DeliveryStatus;
use super::model::prelude::Names;
use super::model::reference_quota::DueCharge;
use super::model::store_budget::OpenedWithBudget;
use super::model::{DrainPass, LacksSlot, LatestPass, SharedModel};
use super::monitor::{Monitor, Now};
use adapter::MonitorChecker;
use groundhog_core::cases::CHECKED;
use groundhog_core::invariants::checker::Checkers;
use groundhog_core::invariants::{About, InvariantSelection, View};
use groundhog_core::ledger;
use groundhog_core::ledger::event::Event as LedgerEvent;
use groundhog_core::ledger::totals::CRASHES;
use groundhog_core::outcome::{Outcome, Violation};
use groundhog_core::units::{NodeId, SimTime};
use groundhog_engine::streams::quota::lane::QuotaEviction;
use std::any::Any;
use std::sync::Arc;

/// Receives the events of a streams run from the ledger, and produces its outcome.
pub struct StreamsMonitor {
    model: SharedModel,
    /// Collects the run's totals and metrics. It creates the outcome, to which the checkers then add.
    collector: Collector,
    checkers: Checkers<MonitorChecker>,
    audit: Arc<Audit>,
    is_finished: bool,
}

impl StreamsMonitor {
    /// Prepares the selected `invariants`, the metrics and the coverage points for one run.
    pub fn new(
        plan: &Arc<Plan>,
        names: &Names,
        invariants: Vec<(About, Option<Box<dyn Monitor>>)>,
        selection: &InvariantSelection,
    ) -> Self {
        let invariants = invariants.into_iter().filter(|(about, _)| selection.takes(about.id, about.kind));
        let invariants = invariants.map(|(about, monitor)| MonitorChecker::new(plan, about.id, monitor));
        let counters = metrics::monitors().into_iter().chain(coverage::monitors());
        let counters = counters.map(|monitor| MonitorChecker::without_invariant(plan, monitor));
        Self {
            model: SharedModel::new(Arc::clone(plan), names.clone()),
            collector: Collector::default(),
            checkers: Checkers::new(invariants.chain(counters)),
            // This audit checks nothing. `with_audit` replaces it.
            audit: Audit::new(&InvariantSelection::None),
            is_finished: false,
        }
    }

    /// For a run in a world. Also reports the findings of the reference models that use `audit`.
    pub(super) fn with_audit(mut self, audit: &Arc<Audit>) -> Self {
        self.collector.is_in_world = true;
        Self { audit: Arc::clone(audit), ..self }
    }
}

impl ledger::EventReader for StreamsMonitor {
    fn outlasts_work(&self) -> bool {
        true
    }

    fn backlog(&self) -> u64 {
        // A message that is neither dispatched nor lost for a known cause would be `Unexplained`, and so is
        // in the backlog.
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
        let event = &Event::of(event);
        // The model is updated in two steps. `before_monitors` adds what the monitors need in order to read
        // this event, such as the record that it refers to. `after_monitors` updates the state that they
        // check the event against, such as custody, which they must see as it was before the event.
        self.model.before_monitors(at, event, view);
        let now = Now { at, view, model: &self.model };
        if !self.is_finished {
            self.collector.event(event, &now);
        }
        self.checkers.event(event, &now, violations);
        if self.audit.has_mismatches() {
            for mismatch in self.audit.take_mismatches() {
                self.checkers.observe(&mismatch, &now, violations);
            }
        }
        self.model.after_monitors(at, event);
    }

    /// Stores a value that the world passes to the model without recording an event.
    fn observation(&mut self, at: SimTime, node: NodeId, value: &dyn Any, _: &dyn View) {
        if let Some(budget) = value.downcast_ref::<OpenedWithBudget>() {
            self.model.budget.opened(node, budget);
        } else if let Some(charge) = value.downcast_ref::<DueCharge>() {
            *self.model.due_charges.at(node) = Some(*charge);
        } else if let Some(eviction) = value.downcast_ref::<QuotaEviction>() {
            self.model.quotas.at(node).chosen_victim = Some(eviction.stream);
        } else if let Some(LacksSlot(lacks_slot)) = value.downcast_ref() {
            *self.model.lacks_slot.at(node) = *lacks_slot;
        } else if let Some(pass) = value.downcast_ref() {
            match pass {
                &DrainPass::Began { life, inbox_len, early_cancellations, ref fetched, ref ahead } => {
                    let earlier_takes = self.model.custody.take_count(node);
                    *self.model.latest_pass.at(node) = LatestPass {
                        began: at,
                        runs_in: Some(life),
                        inbox_len,
                        earlier_takes,
                        early_cancellations,
                    };
                    self.model.fetched_mail.at(node).clone_from(fetched);
                    self.model.mail_ahead.at(node).clone_from(ahead);
                    // This pass may admit what the previous one has left.
                    self.model.waiting_mail.at(node).clear();
                }
                DrainPass::Ended { waiting } => {
                    self.model.latest_pass.at(node).runs_in = None;
                    self.model.waiting_mail.at(node).clone_from(waiting);
                }
                DrainPass::Cancelled => self.model.latest_pass.at(node).runs_in = None,
            }
        }
    }

    fn finish(
        &mut self,
        at: SimTime,
        view: &dyn View,
        is_complete: bool,
        violations: &mut Vec<Violation>,
    ) -> Outcome {
        // Clear the current numbers, so that the final checks do not attribute a violation to the record of
        // the last event.
        self.model.numbers.forget_event();
        let now = Now { at, view, model: &self.model };
        let mut outcome = self.collector.finish(&now);
        self.is_finished = true;
        for result in self.audit.take_mismatches().into_iter().chain(self.audit.totals()) {
            self.checkers.observe(&result, &now, violations);
        }
        self.checkers.finish(&now.plan, &now, is_complete, violations, &mut outcome);
        move_crashes_before_case_counts(&mut outcome);
        outcome
    }
}

/// Reports show metrics in order. The crashes belong after the monitors' metrics, just before the counts of
/// checked cases.
fn move_crashes_before_case_counts(outcome: &mut Outcome) {
    if let Some(crashes_index) = outcome.figures.get_index_of(CRASHES)
        && let Some(checked_index) = outcome.figures.get_index_of(CHECKED)
    {
        // The crashes come earlier, so taking them out moves the case counts down by one index.
        outcome.figures.move_index(crashes_index, checked_index - 1);
    }
}

#[cfg(test)]
mod tests {
    use crate::NamespacePlan;
    use crate::event::transaction::Passage;
    use crate::invariants::fake::{HONEST, Ledger, transaction};
    use groundhog_engine::streams::window::VerdictKind;

    const ORIGIN: u16 = 1;
    const DESTINATION: u16 = 3;
    const SEQUENCE: u64 = 41;
    const DIGEST_TAG: u8 = 7;

    /// Counts the violations of `streams/at-most-once` if one transaction is dispatched twice. Each element
    /// is the connection whose in-memory window admits it, or `None` for the durable window.
    fn violations(links: [Option<u32>; 2]) -> usize {
        // Traffic can be link-local only if the plan has a namespace.
        let mut ledger = Ledger::configured("streams/at-most-once", |config| {
            config.links.namespace = Some(NamespacePlan { delegates_message_limit: false })
        });
        for link in links {
            let sent = transaction(ORIGIN, DESTINATION, SEQUENCE, DIGEST_TAG);
            ledger.arrived_and_judged(DESTINATION, &sent, Passage { link, ..HONEST }, VerdictKind::First);
            ledger.dispatched(DESTINATION, &sent);
        }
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
