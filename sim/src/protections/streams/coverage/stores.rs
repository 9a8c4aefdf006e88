//! Coverage points for acts on stores, retirement, and streams that start again afterwards.
//!
//! An act counts only when its effect is observed at its node.

use crate::protections::streams::invariants::prelude::*;
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::events::CustodyStall;

#[derive(Default)]
struct NodeStore {
    /// Acts that have begun, but whose effect has not been observed yet.
    pending_acts: Vec<StoreAct>,
    /// Records that this incarnation has reported as missing after an act removed one.
    missing: BTreeSet<RecordName>,
    custody_is_full: bool,
    /// The store was removed while custody was full.
    was_reset: bool,
    /// Batches that retire streams and are not durable yet.
    retiring: BTreeSet<BatchNumber>,
}

/// Counts the coverage points of store acts and retirement.
#[derive(Default)]
pub struct Stores {
    nodes: PerNode<NodeStore>,
    signed: DenseMap<RecordNumber, bool>,
    admitted: DenseMap<TransactionNumber, bool>,
}

impl Monitor for Stores {
    reads!(
        World { FaultBegan Booted Died OpenFailed }
        Seen { Exposed Answered }
        Commit { Opened Step BatchDurable BatchFailed }
        Engine { Unrestorable UnavailableRefused CustodyStall Retired }
    );

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            Event::World(World::FaultBegan { fault }) => {
                let Some(touch) = now.acts.get(&fault) else { return };
                let state = self.nodes.at(touch.node);
                state.pending_acts.push(touch.act);
                if touch.is_of_all() {
                    state.was_reset = std::mem::take(&mut state.custody_is_full);
                }
            }
            Event::World(World::Booted { node, .. }) => self.nodes.at(node).missing.clear(),
            Event::World(World::Died { node, .. }) => {
                let retiring = std::mem::take(&mut self.nodes.at(node).retiring);
                found.reached_if(!retiring.is_empty(), Point::RetirementCut);
            }
            Event::World(World::OpenFailed { node, .. }) => self.nodes.at(node).count_effect(event, found),
            Event::Engine { node, event: ref report, .. } => {
                let state = self.nodes.at(node);
                state.engine(report, found);
                state.count_effect(event, found);
            }
            _ if now.acts.is_empty() => {}
            Event::Seen(Observed::Exposed { node, transaction, .. }) => {
                let again = std::mem::replace(self.signed.at(now.record()), true);
                let is_first = again && transaction.sequence.0 == 0;
                let began_again = || now.begun_again(node, &transaction.stream, Table::Sender) > 0;
                found.reached_if(is_first && began_again(), Point::SenderBeganAgain);
            }
            Event::Seen(Observed::Answered { node, transaction, passage, answer, .. }) if answer.admits() => {
                if passage.is_from_inbox() {
                    let was_reset = std::mem::take(&mut self.nodes.at(node).was_reset);
                    found.reached_if(was_reset, Point::CustodyReset);
                }
                let again = std::mem::replace(self.admitted.at(now.transaction()), true);
                let began_again = || now.begun_again(node, &transaction.stream, Table::Receiver) > 0;
                found.reached_if(again && began_again(), Point::AdmittedAgain);
            }
            _ => {}
        }
    }
}

impl NodeStore {
    fn engine(&mut self, event: &Report<'_>, found: &mut Found) {
        match *event {
            Report::Own(EngineEvent::UnavailableRefused { record, .. }) => {
                found.reached_if(self.missing.contains(&record), Point::MissingRefused);
            }
            Report::Own(EngineEvent::CustodyStall { stall, .. }) => {
                self.custody_is_full = !matches!(stall, CustodyStall::Over);
            }
            Report::Own(EngineEvent::Retired { staged, .. }) => _ = self.retiring.insert(staged),
            Report::Commit(CommitEvent::BatchDurable { batch }) => _ = self.retiring.remove(&batch),
            Report::Commit(CommitEvent::BatchFailed { batch, .. }) => {
                found.reached_if(self.retiring.remove(&batch), Point::RetirementUndone);
            }
            _ => {}
        }
    }

    /// Counts the first pending act whose effect this event shows. Each act counts once.
    fn count_effect(&mut self, event: &Event<'_>, found: &mut Found) {
        let matched = self
            .pending_acts
            .iter()
            .enumerate()
            .find_map(|(index, act)| Some((index, point_of_effect(act, event)?)));
        let Some((index, point)) = matched else { return };
        self.pending_acts.remove(index);
        found.reached(point);
        if let (Point::RecordRemoved, Event::Engine { event: Report::Own(report), .. }) = (point, event)
            && let EngineEvent::Unrestorable { record, .. } = report
        {
            self.missing.insert(*record);
        }
    }
}

/// The coverage point of `act`, if `event` is its expected effect.
fn point_of_effect(act: &StoreAct, event: &Event<'_>) -> Option<Point> {
    let reason = match event {
        Event::World(World::OpenFailed { reason, .. }) => *reason,
        Event::Engine { event: Report::Own(EngineEvent::Unrestorable { reason, .. }), .. } => *reason,
        Event::Engine { event: Report::Commit(event), .. } => match event {
            CommitEvent::Opened { restored: 0, unrestorable: 0, .. } => "nothing",
            CommitEvent::Step { step: Step::OpenMarked, .. } => "unmarked",
            _ => return None,
        },
        _ => return None,
    };
    Some(match (act, reason) {
        (StoreAct::RemoveRecord { .. }, "missing") => Point::RecordRemoved,
        (StoreAct::Rename { .. }, "misfiled") => Point::RecordRenamed,
        (StoreAct::UpperCase { .. }, "missing") => Point::RecordInUpperCase,
        (StoreAct::Swap { .. }, "misfiled") => Point::RecordsSwapped,
        (StoreAct::Truncate { .. }, "undecodable") => Point::RecordTruncated,
        (StoreAct::FlipBit { .. }, "undecodable") => Point::BitFlipped,
        (StoreAct::Unreadable { .. }, "unreadable") => Point::RecordUnreadable,
        (StoreAct::WithoutCharge { .. }, "without-charge") => Point::RecordWithoutCharge,
        (StoreAct::SharedSnapshot, "shared-snapshot") => Point::SharedSnapshot,
        (StoreAct::RemoveStore, "nothing") => Point::StoreRemoved,
        (StoreAct::RemoveMarker { .. }, "unmarked") => Point::MarkerRemoved,
        (StoreAct::LowerBudget { .. }, "budget-lowered") => Point::BudgetLowered,
        _ => return None,
    })
}

#[cfg(test)]
#[path = "stores_tests.rs"]
mod tests;
