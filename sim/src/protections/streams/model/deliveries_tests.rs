//! Tests of delivery accounting.

use super::*;
use crate::plan::Death;
use crate::protections::streams::event::Observed;
use crate::protections::streams::event::transaction::Passage;
use crate::protections::streams::samples::{RECORD, STREAM, TRANSACTION, message, plan, read};
use crate::units::{ActionId, FrameNumber};
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::WallMs;

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);
const PASSAGE: Passage = Passage { honest: true, copy: 0, link: None };

fn boot(node: NodeId, life: u32) -> Event<'static> {
    Event::World(World::Booted { node, life: Life(life), wall: WallMs(0) })
}
fn crash(node: NodeId, life: u32) -> Event<'static> {
    let life = Life(life);
    let death = Death::Process;
    Event::World(World::Died { node, life, death, during: None, gathering: false, fault: None })
}
fn intended() -> Event<'static> {
    Event::World(World::Intended {
        message: message(0),
        node: SENDER,
        to: RECEIVER,
        lane: STREAM.class.into(),
    })
}
fn sent(copy: u32) -> Event<'static> {
    let frame = FrameNumber(u64::from(copy));
    let message = Some(message(0));
    let class = STREAM.class;
    Event::World(World::FrameSent {
        frame,
        message,
        copy,
        from: SENDER,
        to: RECEIVER,
        lane: class.into(),
        channel: 0,
        bytes: 64,
    })
}
fn lost(cause: LossCause) -> Event<'static> {
    Event::World(World::FrameLost { frame: FrameNumber(0), message: Some(message(0)), cause })
}
fn delivered(to: NodeId) -> Event<'static> {
    Event::World(World::FrameDelivered {
        frame: FrameNumber(0),
        message: Some(message(0)),
        to,
        duplicate: false,
    })
}
fn answered(answer: Answer) -> Event<'static> {
    let message = Some(message(0));
    let transaction = &TRANSACTION;
    let record = RECORD;
    Event::Seen(Observed::Answered {
        message,
        node: RECEIVER,
        life: Life(0),
        transaction: *transaction,
        record,
        passage: PASSAGE,
        answer,
    })
}
fn dispatched(life: u32) -> Event<'static> {
    Event::Seen(Observed::Dispatched {
        message: Some(message(0)),
        node: RECEIVER,
        life: Life(life),
        transaction: TRANSACTION,
        verdict: VerdictKind::First,
        intended_ns: 0,
        sent_ns: 0,
    })
}
const FIRST: Answer = Answer::Verdict(VerdictKind::First);
const REPLAY: Answer = Answer::Verdict(VerdictKind::Replay);

/// The ending of message 0 after all three nodes have booted and `events` have occurred.
fn ending(events: &[Event<'_>]) -> DeliveryStatus {
    let mut fates = Deliveries::new(&read(plan(3, 2, vec![])));
    [boot(SENDER, 0), boot(RECEIVER, 0), boot(NodeId(2), 0)].iter().chain(events).for_each(|event| {
        fates.event(event);
    });
    assert_eq!(fates.ending(message(1)), DeliveryStatus::NotIntended);
    fates.ending(message(0))
}

#[test]
fn a_dispatch_of_any_copy_is_final() {
    assert_eq!(ending(&[]), DeliveryStatus::NotIntended);
    assert_eq!(ending(&[intended()]), DeliveryStatus::Unexplained);
    let path = [intended(), sent(0), delivered(RECEIVER), answered(FIRST), dispatched(0)];
    assert_eq!(ending(&path), DeliveryStatus::Dispatched);
    let second =
        [intended(), sent(0), lost(LossCause::LINK_LOSS), sent(1), delivered(RECEIVER), dispatched(0)];
    assert_eq!(ending(&second), DeliveryStatus::Dispatched);
    let after = [&path[..], &[answered(REPLAY), crash(RECEIVER, 0), lost(LossCause::PARTITION)]].concat();
    assert_eq!(ending(&after), DeliveryStatus::Dispatched);
}

#[test]
fn the_root_cause_of_a_loss_takes_precedence() {
    let cases: [(&[Event<'_>], LossCause); 7] = [
        (&[sent(0), lost(LossCause::LINK_LOSS)], LossCause::LINK_LOSS),
        (&[sent(0), lost(LossCause::LINK_LOSS), sent(1), lost(LossCause::PARTITION)], LossCause::LINK_LOSS),
        (
            &[
                sent(0),
                lost(LossCause::LINK_LOSS),
                sent(1),
                delivered(RECEIVER),
                answered(Answer::Refused("full")),
            ],
            LossCause::REFUSED,
        ),
        (&[delivered(RECEIVER), answered(Answer::FailedBatch), answered(REPLAY)], LossCause::FAILED_BATCH),
        (
            &[delivered(RECEIVER), answered(FIRST), lost(LossCause::DROP_AFTER_ADMISSION), answered(REPLAY)],
            LossCause::DROP_AFTER_ADMISSION,
        ),
        (&[answered(Answer::Unscheduled)], LossCause::RECEIVER_CRASH),
        (
            &[Event::World(World::NotSent {
                message: message(0),
                node: SENDER,
                cause: LossCause::LANE_FULL,
            })],
            LossCause::LANE_FULL,
        ),
    ];
    for (events, cause) in cases {
        assert_eq!(ending(&[&[intended()], events].concat()), DeliveryStatus::Lost(cause), "{events:?}");
    }
}

#[test]
fn a_crash_loses_the_messages_that_the_node_holds() {
    let sender = DeliveryStatus::Lost(LossCause::SENDER_CRASH);
    let receiver = DeliveryStatus::Lost(LossCause::RECEIVER_CRASH);
    assert_eq!(ending(&[intended(), crash(SENDER, 0)]), sender);
    assert_eq!(ending(&[intended(), crash(SENDER, 0), boot(SENDER, 1)]), sender);
    assert_eq!(ending(&[intended(), crash(RECEIVER, 0)]), DeliveryStatus::Unexplained);
    assert_eq!(ending(&[intended(), sent(0), crash(SENDER, 0)]), DeliveryStatus::Unexplained);
    assert_eq!(ending(&[intended(), sent(0), delivered(RECEIVER), crash(RECEIVER, 0)]), receiver);
    let answered_first = [intended(), sent(0), delivered(RECEIVER), answered(FIRST), crash(RECEIVER, 0)];
    assert_eq!(ending(&answered_first), receiver);
}

#[test]
fn a_crash_is_not_blamed_for_messages_already_discarded() {
    let refused =
        [intended(), sent(0), delivered(RECEIVER), answered(Answer::Refused("full")), crash(RECEIVER, 0)];
    assert_eq!(ending(&refused), DeliveryStatus::Lost(LossCause::REFUSED));
    let cancelled =
        Event::World(World::NotSent { message: message(0), node: SENDER, cause: LossCause::CALLER_GONE });
    assert_eq!(
        ending(&[intended(), cancelled, crash(SENDER, 0)]),
        DeliveryStatus::Lost(LossCause::CALLER_GONE)
    );
}

#[test]
fn a_relay_that_sent_a_message_on_no_longer_holds_it() {
    let relay = NodeId(2);
    let held = [intended(), sent(0), delivered(relay)];
    assert_eq!(
        ending(&[&held[..], &[crash(relay, 0)]].concat()),
        DeliveryStatus::Lost(LossCause::RECEIVER_CRASH)
    );
    let relayed = Event::Seen(Observed::Relayed { message: Some(message(0)), node: relay, life: Life(0) });
    assert_eq!(ending(&[&held[..], &[relayed, crash(relay, 0)]].concat()), DeliveryStatus::Unexplained);
}

#[test]
fn each_message_is_tallied_once_and_its_first_dispatch_is_reported() {
    let mut fates = Deliveries::new(&read(plan(2, 3, vec![])));
    let events = [boot(SENDER, 0), boot(RECEIVER, 0), intended()];
    assert!(events.iter().all(|event| !fates.event(event)));
    assert!(fates.event(&dispatched(0)));
    assert!(!fates.event(&dispatched(0)), "the second dispatch is not the first");
    assert_eq!(fates.dispatched_by(message(0)), Some((RECEIVER, Life(0))));
    fates.event(&Event::World(World::Intended {
        message: message(1),
        node: SENDER,
        to: RECEIVER,
        lane: STREAM.class.into(),
    }));
    assert_eq!(fates.tally(), (1, [("unexplained", 1)].into()));
    let unknown = MessageId { action: ActionId(99), ordinal: 0 };
    assert_eq!(
        (fates.ending(unknown), fates.ending(message(3))),
        (DeliveryStatus::NotIntended, DeliveryStatus::NotIntended)
    );
}
