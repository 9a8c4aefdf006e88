//! Tests of the coverage points for store acts.

use super::*;
use crate::plan::{Fault, When};
use crate::protections::streams::invariants::fake::{Ledger, record, transaction};
use crate::protections::streams::{OwnFault, RecordOf};
use crate::units::FaultId;
use groundhog_engine::host::observe::TransitionNumber;
use groundhog_engine::streams::key::Class;

const RECORD: RecordOf =
    RecordOf { origin: NodeId(1), destination: NodeId(3), class: Class::Application, table: Table::Receiver };

/// A ledger whose plan has one fault: `act` on the store of `node`.
fn ledger(node: u16, act: StoreAct) -> Ledger {
    let mut plan = Ledger::plan();
    let kind = OwnFault::Store { node: NodeId(node), act, stopped_us: 1 }.into();
    plan.faults.push(Fault { id: FaultId(7), at: When::Time { us: 0 }, until_us: None, kind });
    Ledger::checking("none", plan)
}

const ACT_BEGAN: Event<'_> = Event::World(World::FaultBegan { fault: FaultId(7) });

/// The `store/` coverage counts after `act` has begun and node 3 has reported `events`.
fn reached(act: StoreAct, events: &[Report<'_>]) -> Vec<(&'static str, u64)> {
    let mut ledger = ledger(3, act);
    ledger.event(&ACT_BEGAN);
    events.iter().for_each(|event| ledger.engine(3, *event));
    ledger.outcome().coverage.into_iter().filter(|(point, _)| point.starts_with("store/")).collect()
}

#[test]
fn an_act_counts_once_when_its_effect_is_observed() {
    let unrestorable =
        |reason| Report::Own(EngineEvent::Unrestorable { record: record(1), reason, spells: None });
    let refused = |number| {
        let transition = TransitionNumber(1);
        let refused = 1;
        Report::Own(EngineEvent::UnavailableRefused { transition, record: record(number), refused })
    };
    let removed = StoreAct::RemoveRecord { of: RECORD };
    let events = [unrestorable("missing"), unrestorable("missing"), refused(1), refused(2)];
    assert_eq!(reached(removed, &events), [("store/missing-refused", 1), ("store/record-removed", 1)]);
    assert_eq!(reached(removed, &[unrestorable("misfiled"), refused(1)]), []);
    let swapped = StoreAct::Swap { of: RECORD, with: RECORD };
    assert_eq!(reached(swapped, &[unrestorable("misfiled")]), [("store/records-swapped", 1)]);
    let opened = |restored| {
        Report::Commit(CommitEvent::Opened { restored, unrestorable: 0, next_batch: BatchNumber(1) })
    };
    let events = [opened(1), opened(0), opened(0)];
    assert_eq!(reached(StoreAct::RemoveStore, &events), [("store/store-removed", 1)]);
    assert_eq!(reached(StoreAct::Clear { of: RECORD }, &[opened(0)]), []);
}

#[test]
fn a_sender_restart_counts_only_for_the_cleared_stream() {
    let began_again = |of: RecordOf| {
        let mut ledger = ledger(1, StoreAct::Clear { of });
        ledger.exposed(1, &transaction(1, 3, 0, 1));
        ledger.event(&ACT_BEGAN);
        ledger.exposed(1, &transaction(1, 3, 0, 1));
        ledger.outcome().coverage.get("store/sender-began-again-after-clear").copied()
    };
    let sender = RecordOf { table: Table::Sender, ..RECORD };
    assert_eq!(began_again(sender), Some(1));
    assert_eq!(began_again(RecordOf { class: Class::E2e, ..sender }), None);
    assert_eq!(began_again(RECORD), None, "only the receiver's record was cleared");
}
