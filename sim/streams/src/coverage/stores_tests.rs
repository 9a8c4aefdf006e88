//! Tests of the coverage points for store acts.
//!
//! An act's point is reached when the node reports the kind of damage that the act causes, such as `missing`.
//! The record's name is not compared, so the tests report arbitrary records.

use super::*;
use crate::invariants::fake::{Ledger, record, transaction};
use crate::{OwnFault, RecordOf};
use groundhog_core::plan::{Fault, When};

const SENDER: u16 = 1;
const RECEIVER: u16 = 3;
const ACT_FAULT: FaultId = FaultId(7);

/// The receiver's record of the application stream between the two nodes.
const RECORD: RecordOf = RecordOf {
    origin: NodeId(SENDER),
    destination: NodeId(RECEIVER),
    class: Class::Application,
    table: Table::Receiver,
};

/// A ledger whose plan has one fault: `act` on the store of `node`.
fn ledger(node: u16, act: StoreAct) -> Ledger {
    let mut plan = Ledger::plan();
    let kind = OwnFault::Store { node: NodeId(node), act, stopped_us: 1 }.into();
    plan.faults.push(Fault::new(ACT_FAULT, When::Time { us: 0 }, kind, None));
    // No invariant has this id, so none runs.
    Ledger::checking("none", plan)
}

const ACT_BEGAN: Event<'_> = Event::World(World::FaultBegan { fault: ACT_FAULT });

/// The `store/` coverage counts after `act` has begun and the receiver has reported `events`.
fn points_reached(act: StoreAct, events: &[Report<'_>]) -> Vec<(&'static str, u64)> {
    let mut ledger = ledger(RECEIVER, act);
    ledger.event(&ACT_BEGAN);
    events.iter().for_each(|event| ledger.engine_reported(RECEIVER, *event));
    ledger.outcome().coverage.into_iter().filter(|(point, _)| point.starts_with("store/")).collect()
}

#[test]
fn an_act_counts_once_when_its_effect_is_observed() {
    // The receiver reports that it could not load record 1, or that it refused a call for a missing record.
    let unrestorable =
        |reason| Report::Own(EngineEvent::Unrestorable { record: record(1), reason, spells: None });
    let refused = |record_number| {
        let transition = TransitionNumber(1);
        // The field `refused` counts such refusals so far. The coverage points ignore it.
        Report::Own(EngineEvent::UnavailableRefused { transition, record: record(record_number), refused: 1 })
    };
    // Record 1 is reported missing twice, but the act counts once. Record 2 is not missing, so its refusal
    // does not count.
    let removed = StoreAct::RemoveRecord { of: RECORD };
    let events = [unrestorable("missing"), unrestorable("missing"), refused(1), refused(2)];
    assert_eq!(points_reached(removed, &events), [("store/missing-refused", 1), ("store/record-removed", 1)]);
    // A misfiled record is the effect of a swap, not of a removal.
    assert_eq!(points_reached(removed, &[unrestorable("misfiled"), refused(1)]), []);
    let swapped = StoreAct::Swap { of: RECORD, with: RECORD };
    assert_eq!(points_reached(swapped, &[unrestorable("misfiled")]), [("store/records-swapped", 1)]);
    // A removed store counts at the first open that restores no records.
    let opened = |restored| {
        Report::Commit(CommitEvent::Opened { restored, unrestorable: 0, next_batch: BatchNumber(1) })
    };
    let events = [opened(1), opened(0), opened(0)];
    assert_eq!(points_reached(StoreAct::RemoveStore, &events), [("store/store-removed", 1)]);
    // Clearing a record has no point for its effect on the next open.
    assert_eq!(points_reached(StoreAct::Clear { of: RECORD }, &[opened(0)]), []);
}

#[test]
fn a_sender_restart_counts_only_for_the_cleared_stream() {
    let sequence = 0;
    let first_transaction = transaction(SENDER, RECEIVER, sequence, 1);
    // The sender sends (`exposed`) sequence 0 before and after the record `cleared` is cleared.
    let restart_count = |cleared: RecordOf| {
        let mut ledger = ledger(SENDER, StoreAct::Clear { of: cleared });
        ledger.exposed(SENDER, &first_transaction);
        ledger.event(&ACT_BEGAN);
        ledger.exposed(SENDER, &first_transaction);
        ledger.outcome().coverage.get("store/sender-began-again-after-clear").copied()
    };
    let sender = RecordOf { table: Table::Sender, ..RECORD };
    assert_eq!(restart_count(sender), Some(1));
    assert_eq!(restart_count(RecordOf { class: Class::E2e, ..sender }), None);
    assert_eq!(restart_count(RECORD), None, "only the receiver's record was cleared");
}
