//! Sample events of a message, from its origin to its handler.
//!
//! Each group varies one field at a time, so that an encoding that omits a field makes two samples equal. The
//! values have no other meaning. A test fixes the fingerprint of all samples, so their order matters.

use super::*;
use crate::event::loss;
use crate::event::{Freed, World};

/// The events of a message until it reaches its destination.
pub(super) fn sending_events() -> Vec<Event<'static>> {
    let mut all = intended_sends();
    all.extend(reservations());
    all.extend(frames());
    all.extend(relays_and_connections());
    // A signed transaction leaves its sender for the first time.
    let exposed = |message, transaction| {
        Event::Seen(Observed::Exposed { message, node: NODE, life: BOOT, transaction })
    };
    all.extend(transactions().map(|transaction| exposed(message(0), *transaction)));
    all.push(exposed(message(1), TRANSACTION));
    all
}

/// The workload asks for a message, or the message is dropped before it is sent.
fn intended_sends() -> Vec<Event<'static>> {
    let intended = |message, node, to, class: Class| {
        Event::World(World::Intended { message, node, to, lane: class.into() })
    };
    vec![
        intended(message(0), NODE, OTHER_NODE, Class::E2e),
        intended(message(1), NODE, OTHER_NODE, Class::E2e),
        intended(message(0), OTHER_NODE, OTHER_NODE, Class::E2e),
        intended(message(0), NODE, NODE, Class::E2e),
        intended(message(0), NODE, OTHER_NODE, Class::Storage),
        Event::World(World::NotSent { message: message(0), node: NODE, cause: loss::CALLER_GONE }),
        Event::World(World::NotSent { message: message(1), node: NODE, cause: loss::CALLER_GONE }),
        Event::World(World::NotSent { message: message(0), node: OTHER_NODE, cause: loss::CALLER_GONE }),
        Event::World(World::NotSent { message: message(0), node: NODE, cause: LossCause::LANE_FULL }),
    ]
}

/// A sender gets a sequence number, or a refusal.
fn reservations() -> Vec<Event<'static>> {
    let reserve = |message: Option<MessageId>, node, life, answer, refusal| {
        let message = message.expect("a reservation belongs to a message");
        Event::Seen(Observed::ReserveAnswered { message, node, life, answer, refusal })
    };
    vec![
        reserve(MESSAGE, NODE, BOOT, Some(Sequence(0)), None),
        reserve(MAX_MESSAGE, NODE, BOOT, Some(Sequence(0)), None),
        reserve(MESSAGE, OTHER_NODE, BOOT, Some(Sequence(0)), None),
        reserve(MESSAGE, NODE, OTHER_BOOT, Some(Sequence(0)), None),
        reserve(MESSAGE, NODE, BOOT, Some(Sequence(1)), None),
        reserve(MESSAGE, NODE, BOOT, None, None),
        reserve(MESSAGE, NODE, BOOT, None, Some("exhausted")),
        reserve(MESSAGE, NODE, BOOT, None, Some("unscheduled")),
    ]
}

/// Frames are sent, lost and delivered.
fn frames() -> Vec<Event<'static>> {
    let sent = |frame, message, copy, from, to, class: Class, channel, bytes| {
        Event::World(World::FrameSent {
            frame: FrameNumber(frame),
            message,
            copy,
            from,
            to,
            lane: class.into(),
            channel,
            bytes,
        })
    };
    let lost =
        |frame, message, cause| Event::World(World::FrameLost { frame: FrameNumber(frame), message, cause });
    let delivered = |frame, message, to, duplicate| {
        Event::World(World::FrameDelivered { frame: FrameNumber(frame), message, to, duplicate })
    };
    vec![
        // The arguments are the frame, message, copy, sender, receiver, class, channel and length in bytes.
        sent(0, MESSAGE, 0, NODE, OTHER_NODE, Class::E2e, 0, 64),
        sent(1, MESSAGE, 0, NODE, OTHER_NODE, Class::E2e, 0, 64),
        sent(0, None, 0, NODE, OTHER_NODE, Class::E2e, 0, 64),
        sent(0, ZERO_MESSAGE, 0, NODE, OTHER_NODE, Class::E2e, 0, 64),
        sent(0, MESSAGE, 1, NODE, OTHER_NODE, Class::E2e, 0, 64),
        sent(0, MESSAGE, 0, OTHER_NODE, OTHER_NODE, Class::E2e, 0, 64),
        sent(0, MESSAGE, 0, NODE, NODE, Class::E2e, 0, 64),
        sent(0, MESSAGE, 0, NODE, OTHER_NODE, Class::Control, 0, 64),
        sent(0, MESSAGE, 0, NODE, OTHER_NODE, Class::E2e, 1, 64),
        sent(0, MESSAGE, 0, NODE, OTHER_NODE, Class::E2e, 0, 65),
        sent(u64::MAX, MAX_MESSAGE, u32::MAX, OTHER_NODE, OTHER_NODE, Class::Application, u8::MAX, u32::MAX),
        lost(0, MESSAGE, LossCause::LINK_LOSS),
        lost(1, MESSAGE, LossCause::LINK_LOSS),
        lost(0, None, LossCause::LINK_LOSS),
        lost(0, MESSAGE, LossCause::PARTITION),
        // The last argument is whether the network duplicated the frame.
        delivered(0, MESSAGE, NODE, false),
        delivered(1, MESSAGE, NODE, false),
        delivered(0, None, NODE, false),
        delivered(0, MESSAGE, OTHER_NODE, false),
        delivered(0, MESSAGE, NODE, true),
        delivered(u64::MAX, MAX_MESSAGE, OTHER_NODE, true),
    ]
}

/// A node relays a message, and connections take and free their slots. `under_way` counts the frames and
/// messages that were lost with a connection.
fn relays_and_connections() -> Vec<Event<'static>> {
    let admitted = |node, life, peer, slot| {
        Event::Seen(Observed::ConnectionAdmitted { node, life, peer, slot: slot_index(slot) })
    };
    let retired = |slot, under_way| {
        let freed = Freed { slot: slot_index(slot), under_way };
        Event::Seen(Observed::ConnectionRetired { node: NODE, life: BOOT, peer: OTHER_NODE, freed })
    };
    vec![
        Event::Seen(Observed::Relayed { message: MESSAGE, node: NODE, life: BOOT }),
        Event::Seen(Observed::Relayed { message: None, node: NODE, life: BOOT }),
        admitted(NODE, BOOT, OTHER_NODE, 0),
        admitted(OTHER_NODE, BOOT, OTHER_NODE, 0),
        admitted(NODE, OTHER_BOOT, OTHER_NODE, 0),
        admitted(NODE, BOOT, NODE, 0),
        admitted(NODE, BOOT, OTHER_NODE, 1),
        retired(0, 0),
        retired(1, 0),
        retired(0, 2),
        Event::Seen(Observed::Relayed { message: MESSAGE, node: OTHER_NODE, life: BOOT }),
        Event::Seen(Observed::Relayed { message: MESSAGE, node: NODE, life: OTHER_BOOT }),
    ]
}

/// The sample transaction, followed by its variations.
fn transactions() -> impl Iterator<Item = &'static Transaction> {
    std::iter::once(&TRANSACTION).chain(&OTHER_TRANSACTIONS)
}

/// The events of a message at its destination.
pub(super) fn admission_events() -> Vec<Event<'static>> {
    let wall = WallMs(7);
    let first = Answer::Verdict(VerdictKind::First);
    let late = VerdictKind::Late;
    let mut all = failed_verifications();
    all.extend(arrivals());
    all.extend(answers());
    all.extend(dispatches());
    all.extend(mail_steps());
    // Vary the transaction in each event that carries one.
    for transaction in transactions() {
        all.push(Event::Seen(Observed::Arrived {
            message: MESSAGE,
            node: NODE,
            life: BOOT,
            wall,
            transaction: *transaction,
            passage: HONEST,
            introducer: Introducer::Inbox,
        }));
        all.push(Event::Seen(Observed::Answered {
            message: MESSAGE,
            node: NODE,
            life: BOOT,
            transaction: *transaction,
            record: RECORD,
            passage: HONEST,
            answer: first,
        }));
        all.push(abandoned(MESSAGE, *transaction));
        all.push(Event::Seen(Observed::Dispatched {
            message: MESSAGE,
            node: NODE,
            life: BOOT,
            transaction: *transaction,
            verdict: late,
            intended_ns: 1,
            sent_ns: 2,
        }));
    }
    all
}

/// A message fails verification.
fn failed_verifications() -> Vec<Event<'static>> {
    let unverified =
        |message, node, life, reason| Event::Seen(Observed::Unverified { message, node, life, reason });
    vec![
        unverified(MESSAGE, NODE, BOOT, "delegation-expired"),
        unverified(None, NODE, BOOT, "delegation-expired"),
        unverified(MESSAGE, OTHER_NODE, BOOT, "delegation-expired"),
        unverified(MESSAGE, NODE, OTHER_BOOT, "delegation-expired"),
        unverified(MESSAGE, NODE, BOOT, "bad-signature"),
    ]
}

/// A transaction arrives for admission.
fn arrivals() -> Vec<Event<'static>> {
    let wall = WallMs(7);
    let arrived = |message, node, life, wall, passage| {
        Event::Seen(Observed::Arrived {
            message,
            node,
            life,
            wall,
            transaction: TRANSACTION,
            passage,
            introducer: Introducer::Inbox,
        })
    };
    vec![
        arrived(None, NODE, BOOT, wall, HONEST),
        arrived(MESSAGE, OTHER_NODE, BOOT, wall, HONEST),
        arrived(MESSAGE, NODE, OTHER_BOOT, wall, HONEST),
        arrived(MESSAGE, NODE, BOOT, WallMs(8), HONEST),
        arrived(MESSAGE, NODE, BOOT, wall, DISHONEST),
        arrived(MESSAGE, NODE, BOOT, wall, LAST_COPY),
        arrived(MAX_MESSAGE, OTHER_NODE, OTHER_BOOT, WallMs(u64::MAX), LAST_COPY),
    ]
}

/// An admission returns a verdict or a refusal.
fn answers() -> Vec<Event<'static>> {
    let answered = |message, node, life, record, passage, answer| {
        Event::Seen(Observed::Answered {
            message,
            node,
            life,
            transaction: TRANSACTION,
            record,
            passage,
            answer,
        })
    };
    let first = Answer::Verdict(VerdictKind::First);
    vec![
        answered(None, NODE, BOOT, RECORD, HONEST, first),
        answered(MESSAGE, OTHER_NODE, BOOT, RECORD, HONEST, first),
        answered(MESSAGE, NODE, OTHER_BOOT, RECORD, HONEST, first),
        answered(MESSAGE, NODE, BOOT, OTHER_RECORD, HONEST, first),
        answered(MESSAGE, NODE, BOOT, RECORD, DISHONEST, first),
        answered(MESSAGE, NODE, BOOT, RECORD, LAST_COPY, first),
        answered(MESSAGE, NODE, BOOT, RECORD, HONEST, Answer::Verdict(VerdictKind::Stale)),
        answered(MESSAGE, NODE, BOOT, RECORD, HONEST, Answer::Refused("stream-capacity-exceeded")),
        answered(MESSAGE, NODE, BOOT, RECORD, HONEST, Answer::Refused("unscheduled")),
        answered(MESSAGE, NODE, BOOT, RECORD, HONEST, Answer::FailedBatch),
        answered(MESSAGE, NODE, BOOT, RECORD, HONEST, Answer::Unscheduled),
    ]
}

fn abandoned(message: Option<MessageId>, transaction: Transaction) -> Event<'static> {
    Event::Seen(Observed::AdmissionAbandoned { message, node: NODE, life: BOOT, transaction })
}

/// A message is dispatched and handled, or its admission is abandoned.
fn dispatches() -> Vec<Event<'static>> {
    let dispatched = |message, node, life, verdict, intended_ns, sent_ns| {
        Event::Seen(Observed::Dispatched {
            message,
            node,
            life,
            transaction: TRANSACTION,
            verdict,
            intended_ns,
            sent_ns,
        })
    };
    let late = VerdictKind::Late;
    vec![
        // The last two arguments are the times at which the message was due and was sent.
        dispatched(None, NODE, BOOT, late, 1, 2),
        dispatched(MESSAGE, OTHER_NODE, BOOT, late, 1, 2),
        dispatched(MESSAGE, NODE, OTHER_BOOT, late, 1, 2),
        dispatched(MESSAGE, NODE, BOOT, VerdictKind::First, 1, 2),
        dispatched(MESSAGE, NODE, BOOT, late, 2, 2),
        dispatched(MESSAGE, NODE, BOOT, late, 1, 1),
        abandoned(None, TRANSACTION),
        Event::Seen(Observed::Handled { message: MESSAGE, node: NODE, life: BOOT, class: Class::E2e }),
        Event::Seen(Observed::Handled { message: None, node: NODE, life: BOOT, class: Class::E2e }),
        Event::Seen(Observed::Handled { message: MESSAGE, node: OTHER_NODE, life: BOOT, class: Class::E2e }),
        Event::Seen(Observed::Handled { message: MESSAGE, node: NODE, life: OTHER_BOOT, class: Class::E2e }),
        Event::Seen(Observed::Handled { message: MESSAGE, node: NODE, life: BOOT, class: Class::Control }),
    ]
}

/// The steps of a mail, from its holder to its redelivery.
fn mail_steps() -> Vec<Event<'static>> {
    let mail = |message, node, life, step| {
        Event::Seen(Observed::Mail { message, node, life, transaction: TRANSACTION, step })
    };
    vec![
        mail(None, NODE, BOOT, MailStep::Taken),
        mail(MESSAGE, NODE, BOOT, MailStep::Taken),
        mail(MESSAGE, OTHER_NODE, BOOT, MailStep::Taken),
        mail(MESSAGE, NODE, OTHER_BOOT, MailStep::Taken),
        mail(MESSAGE, NODE, BOOT, MailStep::Taking),
        mail(MESSAGE, NODE, BOOT, MailStep::Stored),
        mail(MESSAGE, NODE, BOOT, MailStep::Held { owner: NODE, copies: 3, asked: 3 }),
        mail(MESSAGE, NODE, BOOT, MailStep::Held { owner: OTHER_NODE, copies: 3, asked: 3 }),
        mail(MESSAGE, NODE, BOOT, MailStep::Held { owner: NODE, copies: 3, asked: 4 }),
        mail(MESSAGE, NODE, BOOT, MailStep::Held { owner: NODE, copies: 1, asked: 3 }),
        mail(MESSAGE, NODE, BOOT, MailStep::HoldRefused { reason: "no-room" }),
        mail(MESSAGE, NODE, BOOT, MailStep::HoldRefused { reason: "no-carrier" }),
        mail(MESSAGE, NODE, BOOT, MailStep::NotTaken { reason: "no-room" }),
        mail(MESSAGE, NODE, BOOT, MailStep::Gone { why: MailGone::Fetched }),
        mail(MESSAGE, NODE, BOOT, MailStep::Gone { why: MailGone::PushedOut }),
        mail(MESSAGE, NODE, BOOT, MailStep::Gone { why: MailGone::Expired }),
        mail(MESSAGE, NODE, BOOT, MailStep::Gone { why: MailGone::LostEverywhere }),
        mail(MESSAGE, NODE, BOOT, MailStep::Gone { why: MailGone::CarrierLost }),
        Event::Seen(Observed::Answered {
            message: MESSAGE,
            node: NODE,
            life: BOOT,
            transaction: TRANSACTION,
            record: RECORD,
            passage: Passage::FROM_INBOX,
            answer: Answer::Verdict(VerdictKind::Redelivered),
        }),
    ]
}
