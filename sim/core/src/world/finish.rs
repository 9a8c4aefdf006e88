//! Builds the outcome of a run that has ended: runs the final checks, adds the metrics, and explains the
//! violations.

use super::World;
use super::checks::view::DiskView;
use super::cluster::Cluster;
use crate::ledger::effects::Explanation;
use crate::ledger::totals::cryptography_figure;
use crate::outcome::{Cut, Outcome, Violation};
use crate::sorted::SharedSort;
use crate::units::NodeId;
use groundhog_engine::identity::tally::TALLY;

impl World {
    /// The outcome without what the checks of liveness add. `cut` is why the run ended early, if it did.
    pub(super) fn outcome_of_work(&mut self, cut: Option<Cut>) -> Outcome {
        let cryptography = cryptography_figure(TALLY.get());
        // Let the protection record its final events, which `record` would ignore after the end.
        self.end.has_come = false;
        self.protection().over(self);
        self.end.has_come = true;
        let view = DiskView::of_world(&self.storage, &self.nodes, &self.links, &self.audits);
        // End-of-run checks would misjudge a run that stopped with work in progress.
        let is_complete = cut.is_none() && !self.end.is_abandoned;
        let mut outcome = Outcome { cut, ..self.ledger.finish(self.timeline.now(), &view, is_complete) };
        if let Some(metrics) = self.metrics() {
            metrics.messages.conclude(&mut outcome, metrics.lanes);
            let causes = metrics.causes();
            outcome.fault_spans = causes.spans.of_planned_faults(causes.now);
        }
        // Omit the faults that began but never had an effect.
        outcome.fault_spans.retain(|span| !self.faults.without_effect.contains(&span.fault));
        if is_complete {
            self.audit_resources();
            let idle = self.idle_nodes();
            if let Some(audit) = &mut self.audits.restarts {
                let cluster = Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage);
                idle.into_iter().for_each(|node| audit.compare_store(node, cluster));
            }
            self.faults.ineffective.report(&self.plan, &mut outcome);
        }
        self.audits.report(&mut outcome);
        if let Some(drain) = &self.end.drain {
            drain.report(&mut outcome);
        }
        if self.end.is_abandoned {
            // Attribute the unresolved messages to the backlog, instead of reporting them as lost without a
            // cause.
            outcome.losses.remove("unexplained");
            let resolved = outcome.dispatched + outcome.losses.values().sum::<u64>();
            outcome.losses.insert("backlog", outcome.intended.saturating_sub(resolved));
        }
        if let Some(nondeterminism) = &self.faults.nondeterminism {
            nondeterminism.alter_outcome(&mut outcome);
        }
        for node in (0..).map(NodeId).take(self.nodes.len()) {
            let has_left = !self.protection().boots(self, node);
            if let Some(causes) = self.causes() {
                causes.node_mut(node).has_left = has_left;
            }
        }
        let cluster = Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage);
        self.meters.finish(&mut outcome, &self.faults.without_effect, cluster);
        outcome.figures.extend(cryptography);
        outcome.fault_spans.extend(self.storage.take_second_errors());
        outcome.fault_spans.order_by_key(|span| span.from);
        outcome
    }

    /// Explains each violation of the run's outcome.
    pub(crate) fn explain(&self, outcome: &Outcome) -> Vec<Explanation> {
        let explanations = self.audits.explanations.borrow();
        let explanation_of = |violation: &Violation| {
            let entry = explanations.iter().find(|(explained, _)| explained == violation);
            entry.map_or_else(Explanation::default, |(_, explanation)| explanation.clone())
        };
        outcome.violations.iter().map(explanation_of).collect()
    }
}
