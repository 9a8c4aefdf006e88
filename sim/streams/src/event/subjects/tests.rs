//! Tests that `Subjects` finds the stream of an event that names only a message, frame, transition or batch.

use super::*;
use crate::samples;
use crate::samples::{TRANSACTION, message};
use groundhog_core::plan::Action;
use groundhog_core::units::ActionId;
use groundhog_engine::host::observe::{Roles, Step};

const NODE: NodeId = NodeId(0);
const LIFE: Life = Life(0);

fn sample_plan() -> groundhog_core::plan::Plan {
    const NODES: u16 = 4;
    const MESSAGES: u32 = 8;
    samples::plan(NODES, MESSAGES, vec![])
}

/// Maps each account to the node whose number is the account's first byte.
fn accounts() -> AccountOf {
    Box::new(|did| Some(NodeId(u16::from(did.0[0]))))
}

fn engine_event(event: Report<'_>) -> Event<'_> {
    Event::Engine { node: NODE, life: LIFE, event }
}

#[test]
fn every_event_of_a_message_has_its_stream() {
    let mut subjects = Subjects::new(&samples::parse_plan(sample_plan()));
    let accounts = accounts();
    let message = message(1);
    let to = NodeId(1);
    let class = Class::Application;
    let stream = Subject { origin: NODE, destination: to, lane: class.into() };
    let intended = Event::World(World::Intended { message, node: NODE, to, lane: class.into() });
    assert_eq!(subjects.streams_of(SimTime(1), &intended, &accounts), [stream]);
    // Later events name only the message.
    let frame = FrameNumber(0);
    for event in [
        Event::World(World::FrameDelivered { frame, message: Some(message), to, duplicate: false }),
        Event::Seen(Observed::Handled { message: Some(message), node: to, life: LIFE, class }),
    ] {
        assert_eq!(subjects.streams_of(SimTime(2), &event, &accounts), [stream], "{event:?}");
    }
}

#[test]
fn a_batch_has_its_staged_streams_until_the_node_crashes() {
    let mut subjects = Subjects::new(&samples::parse_plan(sample_plan()));
    let accounts = accounts();
    let stream = subject_of(&TRANSACTION.stream, &accounts).expect("every account belongs to a node");
    const BATCH: BatchNumber = BatchNumber(3);
    // Only the transition names the stream. The other events name its batch or its number.
    let transition = Report::Own(EngineEvent::Transition {
        transition: TransitionNumber(0),
        stream: TRANSACTION.stream,
        table: Table::Receiver,
        record: RecordName([7; 20]),
        decision: Decision::Refused { reason: "capacity" },
        staged: Some(BATCH),
    });
    let step = Report::Commit(CommitEvent::Step {
        step: Step::TemporaryFlushed,
        batch: BATCH,
        roles: Roles::of([Table::Receiver]),
    });
    let released = Report::Commit(CommitEvent::Released { transition: TransitionNumber(0), depends: &[] });
    for event in [transition, step, Report::Commit(CommitEvent::BatchDurable { batch: BATCH }), released] {
        assert_eq!(subjects.streams_of(SimTime(1), &engine_event(event), &accounts), [stream], "{event:?}");
    }
    // A crash during the batch concerns its stream, and makes the batch unknown afterwards.
    let last_step = Some(LastStep(Step::Marked, BATCH, Roles::default()));
    let crashed = Event::World(World::Died {
        node: NODE,
        life: LIFE,
        death: groundhog_core::plan::Death::Power,
        during: last_step,
        gathering: false,
        fault: None,
    });
    assert_eq!(subjects.streams_of(SimTime(2), &crashed, &accounts), [stream]);
    assert_eq!(subjects.streams_of(SimTime(3), &engine_event(step), &accounts), []);
}

#[test]
fn a_replayed_frame_has_the_stream_that_the_plan_names() {
    let mut plan = sample_plan();
    const REPLAY_AT_US: u64 = 5;
    let adversary = NodeId(3);
    let origin = NodeId(2);
    let destination = NodeId(1);
    let class = Class::Control;
    let frame = FrameName { origin, destination, class, sequence: 0, copy: 0 };
    let act = Act::Replay(Replay::of(frame, destination, None));
    plan.actions.push(Action { id: ActionId(9), at_us: REPLAY_AT_US, node: adversary, act: act.into() });
    let mut subjects = Subjects::new(&samples::parse_plan(plan));
    let accounts = accounts();
    // The frame matches the planned replay by its time, sender and receiver.
    let frame = FrameNumber(4);
    let sent = Event::World(World::FrameSent {
        frame,
        message: None,
        copy: groundhog_core::world::network::REPLAYED,
        from: adversary,
        to: destination,
        lane: class.into(),
        channel: 0,
        bytes: 9,
    });
    let stream = Subject { origin, destination, lane: class.into() };
    assert_eq!(subjects.streams_of(SimTime::from_us(REPLAY_AT_US), &sent, &accounts), [stream]);
    let delivered =
        Event::World(World::FrameDelivered { frame, message: None, to: destination, duplicate: false });
    assert_eq!(subjects.streams_of(SimTime::from_us(9), &delivered, &accounts), [stream]);
    assert_eq!(subjects.streams_of(SimTime::from_us(9), &sent, &accounts), [], "the plan names it once");
}

#[test]
fn a_stream_of_unknown_accounts_has_no_subject() {
    let mut subjects = Subjects::new(&samples::parse_plan(sample_plan()));
    let accounts: AccountOf = Box::new(|_| None);
    // Any event that names its stream by accounts would do.
    let event = Event::Seen(Observed::Exposed {
        message: message(1),
        node: NODE,
        life: LIFE,
        transaction: TRANSACTION,
    });
    assert_eq!(subjects.streams_of(SimTime(1), &event, &accounts), []);
}
