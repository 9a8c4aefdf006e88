//! Tests that events produce the expected metrics and coverage points. Each test feeds a list of events to a
//! ledger without invariants, and inspects the outcome.
//!
//! This file has the shared set-up, and functions that build one event each at `NODE`.

mod batch_coverage;
mod coverage_points;
mod measurements;

use crate::event::{Event, Observed, Report, World};
use crate::samples::{
    EMPTY_STORE, OTHER_RECORD, RECORD, STREAM, TRANSACTION, TestLedger as Ledger, message, plan,
};
use groundhog_core::invariants::View;
use groundhog_core::ledger::LedgerOptions;
use groundhog_core::outcome::Outcome;
use groundhog_core::plan::{Death, FaultKind, Plan};
use groundhog_core::units::{Life, NodeId, SimTime};
use groundhog_engine::RecordName;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::host::observe::{BatchNumber, Roles, Step, TransitionNumber};
use groundhog_engine::streams::events::{Decision, EngineEvent};
use groundhog_engine::streams::key::Table;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::WallMs;

const NODE: NodeId = NodeId(1);

fn two_node_plan(faults: Vec<FaultKind>) -> Plan {
    plan(2, 8, faults)
}

/// Records each event at its time in microseconds. `view` is what the stores contain.
fn run_timed_events(plan: &Plan, view: &dyn View, events: &[(u64, Event<'_>)]) -> Outcome {
    let mut ledger = Ledger::new(plan, vec![], LedgerOptions::default());
    for (at, event) in events {
        ledger.record(SimTime::from_us(*at), event, view);
    }
    ledger.finish(SimTime::from_us(plan.end_us), view)
}

/// Records all events at the same time, in a plan without faults.
fn run_events(events: &[Event<'_>]) -> Outcome {
    let timed: Vec<_> = events.iter().map(|event| (1, *event)).collect();
    run_timed_events(&two_node_plan(vec![]), &EMPTY_STORE, &timed)
}

fn engine_event(event: Report<'_>) -> Event<'_> {
    Event::Engine { node: NODE, life: Life(0), event }
}

/// A change to a record of `table` is staged in `batch`.
fn change_staged(batch: BatchNumber, table: Table) -> Event<'static> {
    // The batch model ignores the decision.
    let decision = Decision::Refused { reason: "none" };
    engine_event(Report::Own(EngineEvent::Transition {
        transition: TransitionNumber(0),
        stream: STREAM,
        table,
        record: RECORD,
        decision,
        staged: Some(batch),
    }))
}

/// A batch stops gathering. Each record comes with its size in bytes, or `None` if it is removed.
fn batch_closed(batch: BatchNumber, records: &[(RecordName, Option<u32>)]) -> Event<'_> {
    engine_event(Report::Commit(CommitEvent::BatchClosed { batch, records, transitions: 1 }))
}

fn commit_step(batch: BatchNumber, step: Step) -> Event<'static> {
    engine_event(Report::Commit(CommitEvent::Step { step, batch, roles: Roles::default() }))
}

fn batch_durable(batch: BatchNumber) -> Event<'static> {
    engine_event(Report::Commit(CommitEvent::BatchDurable { batch }))
}

fn batch_failed(batch: BatchNumber) -> Event<'static> {
    engine_event(Report::Commit(CommitEvent::BatchFailed { batch, undone: 2, state_digest: [0; 32] }))
}

fn crashed(death: Death) -> Event<'static> {
    Event::World(World::Died {
        node: NODE,
        life: Life(0),
        death,
        during: None,
        gathering: false,
        fault: None,
    })
}

/// The node boots with its wall clock at `wall`.
fn booted(life: Life, wall: WallMs) -> Event<'static> {
    Event::World(World::Booted { node: NODE, life, wall })
}

/// The dispatch of message 0 in the first incarnation, for tests that ignore its latency.
fn dispatched() -> Event<'static> {
    dispatched_with_times(0, 0)
}

fn dispatched_with_times(intended_ns: u64, sent_ns: u64) -> Event<'static> {
    Event::Seen(Observed::Dispatched {
        message: Some(message(0)),
        node: NODE,
        life: Life(0),
        transaction: TRANSACTION,
        verdict: VerdictKind::First,
        intended_ns,
        sent_ns,
    })
}

/// Two records to write. Their size of 92 bytes is arbitrary.
const TWO_RECORDS: &[(RecordName, Option<u32>)] = &[(RECORD, Some(92)), (OTHER_RECORD, Some(92))];
