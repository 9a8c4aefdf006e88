//! Coverage points for store acts, retirement, and streams that start again afterwards.
//!
//! An act may have no effect, so it counts only when its node reports the expected effect.

use crate::invariants::prelude::*;
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::events::CustodyStall;

#[derive(Default)]
struct NodeStore {
    /// Acts that have begun, but whose effect has not been observed yet.
    pending_acts: Vec<StoreAct>,
    /// Records that this incarnation has reported as missing after an act removed one.
    missing: SortedSet<RecordName>,
    custody_is_full: bool,
    /// Whether the store was removed while custody was full, and no mail has been admitted since.
    was_removed_while_custody_full: bool,
    /// Batches that retire streams and are not durable yet.
    retiring_batches: SortedSet<BatchNumber>,
}

/// Counts the coverage points of store acts and retirement.
#[derive(Default)]
pub struct Stores {
    nodes: PerNode<NodeStore>,
    /// Whether a transaction has been signed under each sender record.
    has_signed: DenseMap<RecordNumber, bool>,
    /// Whether each transaction has been admitted.
    was_admitted: DenseMap<TransactionNumber, bool>,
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
                let Some(change) = now.acts.get(&fault) else { return };
                let state = self.nodes.at(change.node);
                state.pending_acts.push(change.act);
                if change.act == StoreAct::RemoveStore {
                    state.was_removed_while_custody_full = std::mem::take(&mut state.custody_is_full);
                }
            }
            Event::World(World::Booted { node, .. }) => self.nodes.at(node).missing.clear(),
            Event::World(World::Died { node, .. }) => {
                let retiring_batches = std::mem::take(&mut self.nodes.at(node).retiring_batches);
                // The crash has interrupted a batch that retires streams.
                found.reached_if(!retiring_batches.is_empty(), Point::RetirementCut);
            }
            Event::World(World::OpenFailed { node, .. }) => self.nodes.at(node).count_effect(event, found),
            Event::Engine { node, event: ref report, .. } => {
                let state = self.nodes.at(node);
                state.note_report(report, found);
                state.count_effect(event, found);
            }
            // The remaining points count streams and custody that a store act has reset. Skip their
            // bookkeeping if the run has no such acts.
            _ if now.acts.is_empty() => {}
            Event::Seen(Observed::Exposed { node, transaction, .. }) => {
                self.count_sent(node, &transaction, now, found);
            }
            Event::Seen(Observed::Answered { node, transaction, passage, answer, .. }) if answer.admits() => {
                if passage.is_from_inbox() {
                    // Full custody had stalled the mail, and removing the store has let it through again.
                    let ends_stall = std::mem::take(&mut self.nodes.at(node).was_removed_while_custody_full);
                    found.reached_if(ends_stall, Point::CustodyReset);
                }
                self.count_admitted(node, &transaction, now, found);
            }
            _ => {}
        }
    }
}

impl Stores {
    /// Counts a sender that signs sequence 0 again because a store act has reset its stream.
    fn count_sent(&mut self, node: NodeId, transaction: &Transaction, now: &Now<'_>, found: &mut Found) {
        let sender_record = now.record();
        let signed_before = std::mem::replace(self.has_signed.at(sender_record), true);
        if signed_before && transaction.sequence.0 == 0 {
            let resets = now.reset_count(node, &transaction.stream, Table::Sender);
            found.reached_if(resets > 0, Point::SenderBeganAgain);
        }
    }

    /// Counts a receiver that admits a transaction again because a store act has reset its stream.
    fn count_admitted(&mut self, node: NodeId, transaction: &Transaction, now: &Now<'_>, found: &mut Found) {
        let admitted_before = std::mem::replace(self.was_admitted.at(now.transaction()), true);
        if admitted_before {
            let resets = now.reset_count(node, &transaction.stream, Table::Receiver);
            found.reached_if(resets > 0, Point::AdmittedAgain);
        }
    }
}

impl NodeStore {
    /// Follows custody and retiring batches, and counts the points that one engine report reaches.
    fn note_report(&mut self, event: &Report<'_>, found: &mut Found) {
        match *event {
            Report::Own(EngineEvent::UnavailableRefused { record, .. }) => {
                found.reached_if(self.missing.contains(&record), Point::MissingRefused);
            }
            Report::Own(EngineEvent::CustodyStall { stall, .. }) => {
                // The other two states, `Full` and `Refused`, both mean that custody is at its limit.
                self.custody_is_full = !matches!(stall, CustodyStall::Over);
            }
            // A retirement is not final until the batch that removes the stream's record is durable.
            Report::Own(EngineEvent::Retired { staged: batch, .. }) => {
                _ = self.retiring_batches.insert(batch)
            }
            Report::Commit(CommitEvent::BatchDurable { batch }) => _ = self.retiring_batches.remove(&batch),
            Report::Commit(CommitEvent::BatchFailed { batch, .. }) => {
                found.reached_if(self.retiring_batches.remove(&batch), Point::RetirementUndone);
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
        // Remember which record is missing, so that `note_report` can count the refusals that it causes.
        if point == Point::RecordRemoved
            && let Event::Engine { event: Report::Own(report), .. } = event
            && let EngineEvent::Unrestorable { record, .. } = report
        {
            self.missing.insert(*record);
        }
    }
}

/// The coverage point of `act`, if `event` is its expected effect.
fn point_of_effect(act: &StoreAct, event: &Event<'_>) -> Option<Point> {
    match event {
        Event::World(World::OpenFailed { reason, .. })
        | Event::Engine { event: Report::Own(EngineEvent::Unrestorable { reason, .. }), .. } => {
            point_of_failure(act, reason)
        }
        Event::Engine { event: Report::Commit(event), .. } => match (act, event) {
            (StoreAct::RemoveStore, CommitEvent::Opened { restored: 0, unrestorable: 0, .. }) => {
                Some(Point::StoreRemoved)
            }
            (StoreAct::RemoveMarker { .. }, CommitEvent::Step { step: Step::OpenMarked, .. }) => {
                Some(Point::MarkerRemoved)
            }
            _ => None,
        },
        _ => None,
    }
}

/// The coverage point of `act`, if it explains the `reason` for which a record or the store failed to load.
fn point_of_failure(act: &StoreAct, reason: &str) -> Option<Point> {
    Some(match (act, reason) {
        (StoreAct::RemoveRecord { .. }, "missing") => Point::RecordRemoved,
        (StoreAct::Rename { .. }, "misfiled") => Point::RecordRenamed,
        // The store does not recognise a file name in upper case, so the record seems to be missing.
        (StoreAct::UpperCase { .. }, "missing") => Point::RecordInUpperCase,
        (StoreAct::Swap { .. }, "misfiled") => Point::RecordsSwapped,
        (StoreAct::Truncate { .. }, "undecodable") => Point::RecordTruncated,
        (StoreAct::FlipBit { .. }, "undecodable") => Point::BitFlipped,
        (StoreAct::Unreadable { .. }, "unreadable") => Point::RecordUnreadable,
        (StoreAct::WithoutCharge { .. }, "without-charge") => Point::RecordWithoutCharge,
        (StoreAct::SharedSnapshot, "shared-snapshot") => Point::SharedSnapshot,
        (StoreAct::LowerBudget { .. }, "budget-lowered") => Point::BudgetLowered,
        _ => return None,
    })
}

#[cfg(test)]
#[path = "stores_tests.rs"]
mod tests;
