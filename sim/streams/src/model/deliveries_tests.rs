//! Tests of `Deliveries`.
//!
//! The helpers build events about message 0, which `SENDER` sends to `RECEIVER`.

use super::*;
use crate::event::loss;
use crate::samples::{RECORD, STREAM, TRANSACTION, message, parse_plan, plan};
use groundhog_core::units::ActionId;

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);
/// How the frame reached admission: as the original copy, directly from its origin, and not link-local.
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
    Event::Seen(Observed::Answered {
        message,
        node: RECEIVER,
        life: Life(0),
        transaction: TRANSACTION,
        record: RECORD,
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

/// The status of message 0 after all three nodes have booted and `events` have occurred.
fn final_status(events: &[Event<'_>]) -> DeliveryStatus {
    let mut deliveries = Deliveries::new(&parse_plan(plan(3, 2, vec![])));
    [boot(SENDER, 0), boot(RECEIVER, 0), boot(NodeId(2), 0)].iter().chain(events).for_each(|event| {
        deliveries.event(event);
    });
    // The events must not affect the other message of the plan.
    assert_eq!(deliveries.ending(message(1)), DeliveryStatus::NotIntended);
    deliveries.ending(message(0))
}

#[test]
fn a_dispatch_of_any_copy_is_final() {
    assert_eq!(final_status(&[]), DeliveryStatus::NotIntended);
    assert_eq!(final_status(&[intended()]), DeliveryStatus::Unexplained);
    let dispatched_once = [intended(), sent(0), delivered(RECEIVER), answered(FIRST), dispatched(0)];
    assert_eq!(final_status(&dispatched_once), DeliveryStatus::Dispatched);
    let retransmitted =
        [intended(), sent(0), lost(LossCause::LINK_LOSS), sent(1), delivered(RECEIVER), dispatched(0)];
    assert_eq!(final_status(&retransmitted), DeliveryStatus::Dispatched);
    let losses_after_dispatch =
        [&dispatched_once[..], &[answered(REPLAY), crash(RECEIVER, 0), lost(LossCause::PARTITION)]].concat();
    assert_eq!(final_status(&losses_after_dispatch), DeliveryStatus::Dispatched);
}

/// Asserts that message 0 counts as lost to `cause`, if it is intended and then `events` occur.
#[track_caller]
fn assert_lost_to(cause: LossCause, events: &[Event<'_>]) {
    assert_eq!(final_status(&[&[intended()], events].concat()), DeliveryStatus::Lost(cause));
}

#[test]
fn the_first_loss_in_the_network_counts() {
    assert_lost_to(LossCause::LINK_LOSS, &[sent(0), lost(LossCause::LINK_LOSS)]);
    let lost_twice = [sent(0), lost(LossCause::LINK_LOSS), sent(1), lost(LossCause::PARTITION)];
    assert_lost_to(LossCause::LINK_LOSS, &lost_twice);
}

#[test]
fn a_refusal_outranks_the_loss_of_an_earlier_copy() {
    let refused = answered(Answer::Refused("full"));
    let events = [sent(0), lost(LossCause::LINK_LOSS), sent(1), delivered(RECEIVER), refused];
    assert_lost_to(LossCause::REFUSED, &events);
}

#[test]
fn an_earlier_loss_at_the_receiver_outranks_a_replay_verdict() {
    // A later copy is refused as a replay, but the cause is what happened to the first copy.
    let batch_failed = [delivered(RECEIVER), answered(Answer::FailedBatch), answered(REPLAY)];
    assert_lost_to(loss::FAILED_BATCH, &batch_failed);
    let dropped = [delivered(RECEIVER), answered(FIRST), lost(loss::DROP_AFTER_ADMISSION), answered(REPLAY)];
    assert_lost_to(loss::DROP_AFTER_ADMISSION, &dropped);
}

#[test]
fn an_admission_during_shutdown_counts_as_a_receiver_crash() {
    let shutting_down = answered(Answer::Unscheduled);
    assert_lost_to(LossCause::RECEIVER_CRASH, &[shutting_down]);
}

#[test]
fn an_unsent_message_is_lost_to_the_reported_cause() {
    let not_sent = World::NotSent { message: message(0), node: SENDER, cause: LossCause::LANE_FULL };
    assert_lost_to(LossCause::LANE_FULL, &[Event::World(not_sent)]);
}

#[test]
fn a_crash_loses_the_messages_that_the_node_holds() {
    let lost_at_sender = DeliveryStatus::Lost(LossCause::SENDER_CRASH);
    let lost_at_receiver = DeliveryStatus::Lost(LossCause::RECEIVER_CRASH);
    assert_eq!(final_status(&[intended(), crash(SENDER, 0)]), lost_at_sender);
    assert_eq!(final_status(&[intended(), crash(SENDER, 0), boot(SENDER, 1)]), lost_at_sender);
    // In these two cases, the crashed node does not hold the message.
    assert_eq!(final_status(&[intended(), crash(RECEIVER, 0)]), DeliveryStatus::Unexplained);
    assert_eq!(final_status(&[intended(), sent(0), crash(SENDER, 0)]), DeliveryStatus::Unexplained);
    assert_eq!(
        final_status(&[intended(), sent(0), delivered(RECEIVER), crash(RECEIVER, 0)]),
        lost_at_receiver
    );
    let answered_first = [intended(), sent(0), delivered(RECEIVER), answered(FIRST), crash(RECEIVER, 0)];
    assert_eq!(final_status(&answered_first), lost_at_receiver);
}

#[test]
fn a_crash_is_not_blamed_for_messages_already_discarded() {
    let refused =
        [intended(), sent(0), delivered(RECEIVER), answered(Answer::Refused("full")), crash(RECEIVER, 0)];
    assert_eq!(final_status(&refused), DeliveryStatus::Lost(LossCause::REFUSED));
    let cancelled =
        Event::World(World::NotSent { message: message(0), node: SENDER, cause: loss::CALLER_GONE });
    assert_eq!(
        final_status(&[intended(), cancelled, crash(SENDER, 0)]),
        DeliveryStatus::Lost(loss::CALLER_GONE)
    );
}

#[test]
fn a_relay_that_sent_a_message_on_no_longer_holds_it() {
    let relay = NodeId(2);
    // The crash of a relay that holds the message also counts as `RECEIVER_CRASH`.
    let at_relay = [intended(), sent(0), delivered(relay)];
    assert_eq!(
        final_status(&[&at_relay[..], &[crash(relay, 0)]].concat()),
        DeliveryStatus::Lost(LossCause::RECEIVER_CRASH)
    );
    let relayed = Event::Seen(Observed::Relayed { message: Some(message(0)), node: relay, life: Life(0) });
    assert_eq!(
        final_status(&[&at_relay[..], &[relayed, crash(relay, 0)]].concat()),
        DeliveryStatus::Unexplained
    );
}

#[test]
fn each_message_is_tallied_once_and_its_first_dispatch_is_reported() {
    let messages = 3;
    let mut deliveries = Deliveries::new(&parse_plan(plan(2, messages, vec![])));
    let events = [boot(SENDER, 0), boot(RECEIVER, 0), intended()];
    assert!(events.iter().all(|event| !deliveries.event(event)));
    assert!(deliveries.event(&dispatched(0)));
    assert!(!deliveries.event(&dispatched(0)), "the second dispatch is not the first");
    assert_eq!(deliveries.dispatched_by(message(0)), Some((RECEIVER, Life(0))));
    // Message 1 is intended but never sent, so nothing explains its loss.
    deliveries.event(&Event::World(World::Intended {
        message: message(1),
        node: SENDER,
        to: RECEIVER,
        lane: STREAM.class.into(),
    }));
    let lost_by_cause = [("unexplained", 1)];
    assert_eq!(deliveries.tally(), (1, lost_by_cause.into()));
    // Neither of these messages is in the plan.
    let unknown = MessageId { action: ActionId(99), ordinal: 0 };
    assert_eq!(
        (deliveries.ending(unknown), deliveries.ending(message(3))),
        (DeliveryStatus::NotIntended, DeliveryStatus::NotIntended)
    );
}
