//! Sample events of a message, from its origin to its handler.

use super::*;
use crate::protections::streams::event::{Freed, World};

#[rustfmt::skip]
pub(super) fn journey() -> Vec<Event<'static>> {
    let reserve = |message: Option<MessageId>, node, life, answer, refusal| {
        Event::Seen(Observed::ReserveAnswered { message: message.expect("one"), node, life, answer, refusal })
    };
    let sent = |frame, message, copy, from, to, class: Class, channel, bytes| {
        Event::World(World::FrameSent { frame: FrameNumber(frame), message, copy, from, to, lane: class.into(), channel, bytes })
    };
    let lost = |frame, message, cause| Event::World(World::FrameLost { frame: FrameNumber(frame), message, cause });
    let delivered = |frame, message, to, duplicate| Event::World(World::FrameDelivered { frame: FrameNumber(frame), message, to, duplicate });
    let mut all = vec![
        Event::World(World::Intended { message: message(0), node: N, to: N2, lane: Class::E2e.into() }),
        Event::World(World::Intended { message: message(1), node: N, to: N2, lane: Class::E2e.into() }),
        Event::World(World::Intended { message: message(0), node: N2, to: N2, lane: Class::E2e.into() }),
        Event::World(World::Intended { message: message(0), node: N, to: N, lane: Class::E2e.into() }),
        Event::World(World::Intended { message: message(0), node: N, to: N2, lane: Class::Storage.into() }),
        Event::World(World::NotSent { message: message(0), node: N, cause: LossCause::CALLER_GONE }),
        Event::World(World::NotSent { message: message(1), node: N, cause: LossCause::CALLER_GONE }),
        Event::World(World::NotSent { message: message(0), node: N2, cause: LossCause::CALLER_GONE }),
        Event::World(World::NotSent { message: message(0), node: N, cause: LossCause::LANE_FULL }),
        reserve(M, N, L, Some(Sequence(0)), None), reserve(M2, N, L, Some(Sequence(0)), None),
        reserve(M, N2, L, Some(Sequence(0)), None), reserve(M, N, L2, Some(Sequence(0)), None),
        reserve(M, N, L, Some(Sequence(1)), None), reserve(M, N, L, None, None),
        reserve(M, N, L, None, Some("exhausted")), reserve(M, N, L, None, Some("unscheduled")),
        sent(0, M, 0, N, N2, Class::E2e, 0, 64), sent(1, M, 0, N, N2, Class::E2e, 0, 64),
        sent(0, None, 0, N, N2, Class::E2e, 0, 64), sent(0, M3, 0, N, N2, Class::E2e, 0, 64),
        sent(0, M, 1, N, N2, Class::E2e, 0, 64), sent(0, M, 0, N2, N2, Class::E2e, 0, 64),
        sent(0, M, 0, N, N, Class::E2e, 0, 64), sent(0, M, 0, N, N2, Class::Control, 0, 64),
        sent(0, M, 0, N, N2, Class::E2e, 1, 64), sent(0, M, 0, N, N2, Class::E2e, 0, 65),
        sent(u64::MAX, M2, u32::MAX, N2, N2, Class::Application, u8::MAX, u32::MAX),
        lost(0, M, LossCause::LINK_LOSS), lost(1, M, LossCause::LINK_LOSS), lost(0, None, LossCause::LINK_LOSS),
        lost(0, M, LossCause::PARTITION),
        delivered(0, M, N, false), delivered(1, M, N, false), delivered(0, None, N, false), delivered(0, M, N2, false),
        delivered(0, M, N, true), delivered(u64::MAX, M2, N2, true),
        Event::Seen(Observed::Relayed { message: M, node: N, life: L }), Event::Seen(Observed::Relayed { message: None, node: N, life: L }),
        Event::Seen(Observed::ConnectionAdmitted { node: N, life: L, peer: N2, slot: slot_of(0) }),
        Event::Seen(Observed::ConnectionAdmitted { node: N2, life: L, peer: N2, slot: slot_of(0) }),
        Event::Seen(Observed::ConnectionAdmitted { node: N, life: L2, peer: N2, slot: slot_of(0) }),
        Event::Seen(Observed::ConnectionAdmitted { node: N, life: L, peer: N, slot: slot_of(0) }),
        Event::Seen(Observed::ConnectionAdmitted { node: N, life: L, peer: N2, slot: slot_of(1) }),
        Event::Seen(Observed::ConnectionRetired { node: N, life: L, peer: N2, freed: Freed { slot: slot_of(0), under_way: 0 } }),
        Event::Seen(Observed::ConnectionRetired { node: N, life: L, peer: N2, freed: Freed { slot: slot_of(1), under_way: 0 } }),
        Event::Seen(Observed::ConnectionRetired { node: N, life: L, peer: N2, freed: Freed { slot: slot_of(0), under_way: 2 } }),
        Event::Seen(Observed::Relayed { message: M, node: N2, life: L }), Event::Seen(Observed::Relayed { message: M, node: N, life: L2 }),
    ];
    all.extend(transactions().map(|transaction| Event::Seen(Observed::Exposed { message: message(0), node: N, life: L, transaction: *transaction })));
    all.push(Event::Seen(Observed::Exposed { message: message(1), node: N, life: L, transaction: TRANSACTION }));
    all
}

fn transactions() -> impl Iterator<Item = &'static Transaction> {
    std::iter::once(&TRANSACTION).chain(&OTHERS)
}

#[rustfmt::skip]
pub(super) fn admission() -> Vec<Event<'static>> {
    let transaction = &TRANSACTION;
    let wall = WallMs(7);
    let arrived = |message, node, life, wall, passage| Event::Seen(Observed::Arrived { message, node, life, wall, transaction: *transaction, passage, introducer: Introducer::Inbox });
    let answered = |message, node, life, record, passage, answer| {
        Event::Seen(Observed::Answered { message, node, life, transaction: *transaction, record, passage, answer })
    };
    let first = Answer::Verdict(VerdictKind::First);
    let dispatched = |message, node, life, verdict, intended_ns, sent_ns| {
        Event::Seen(Observed::Dispatched { message, node, life, transaction: *transaction, verdict, intended_ns, sent_ns })
    };
    let late = VerdictKind::Late;
    let mail = |message, node, life, step| Event::Seen(Observed::Mail { message, node, life, transaction: *transaction, step });
    let mut all = vec![
        Event::Seen(Observed::Unverified { message: M, node: N, life: L, reason: "delegation-expired" }),
        Event::Seen(Observed::Unverified { message: None, node: N, life: L, reason: "delegation-expired" }),
        Event::Seen(Observed::Unverified { message: M, node: N2, life: L, reason: "delegation-expired" }),
        Event::Seen(Observed::Unverified { message: M, node: N, life: L2, reason: "delegation-expired" }),
        Event::Seen(Observed::Unverified { message: M, node: N, life: L, reason: "bad-signature" }),
        arrived(None, N, L, wall, P), arrived(M, N2, L, wall, P), arrived(M, N, L2, wall, P), arrived(M, N, L, WallMs(8), P),
        arrived(M, N, L, wall, P2), arrived(M, N, L, wall, P3), arrived(M2, N2, L2, WallMs(u64::MAX), P3),
        answered(None, N, L, RECORD, P, first), answered(M, N2, L, RECORD, P, first), answered(M, N, L2, RECORD, P, first),
        answered(M, N, L, OTHER_RECORD, P, first), answered(M, N, L, RECORD, P2, first), answered(M, N, L, RECORD, P3, first),
        answered(M, N, L, RECORD, P, Answer::Verdict(VerdictKind::Stale)),
        answered(M, N, L, RECORD, P, Answer::Refused("stream-capacity-exceeded")),
        answered(M, N, L, RECORD, P, Answer::Refused("unscheduled")),
        answered(M, N, L, RECORD, P, Answer::FailedBatch), answered(M, N, L, RECORD, P, Answer::Unscheduled),
        dispatched(None, N, L, late, 1, 2), dispatched(M, N2, L, late, 1, 2), dispatched(M, N, L2, late, 1, 2),
        dispatched(M, N, L, VerdictKind::First, 1, 2), dispatched(M, N, L, late, 2, 2), dispatched(M, N, L, late, 1, 1),
        Event::Seen(Observed::AdmissionAbandoned { message: None, node: N, life: L, transaction: *transaction }),
        Event::Seen(Observed::Handled { message: M, node: N, life: L, class: Class::E2e }),
        Event::Seen(Observed::Handled { message: None, node: N, life: L, class: Class::E2e }),
        Event::Seen(Observed::Handled { message: M, node: N2, life: L, class: Class::E2e }),
        Event::Seen(Observed::Handled { message: M, node: N, life: L2, class: Class::E2e }),
        Event::Seen(Observed::Handled { message: M, node: N, life: L, class: Class::Control }),
        mail(None, N, L, MailStep::Taken), mail(M, N, L, MailStep::Taken), mail(M, N2, L, MailStep::Taken),
        mail(M, N, L2, MailStep::Taken), mail(M, N, L, MailStep::Taking), mail(M, N, L, MailStep::Stored),
        mail(M, N, L, MailStep::Held { owner: N, copies: 3, asked: 3 }), mail(M, N, L, MailStep::Held { owner: N2, copies: 3, asked: 3 }),
        mail(M, N, L, MailStep::Held { owner: N, copies: 3, asked: 4 }),
        mail(M, N, L, MailStep::Held { owner: N, copies: 1, asked: 3 }), mail(M, N, L, MailStep::HoldRefused { reason: "no-room" }),
        mail(M, N, L, MailStep::HoldRefused { reason: "no-carrier" }), mail(M, N, L, MailStep::NotTaken { reason: "no-room" }),
        mail(M, N, L, MailStep::Gone { why: MailGone::Fetched }), mail(M, N, L, MailStep::Gone { why: MailGone::PushedOut }),
        mail(M, N, L, MailStep::Gone { why: MailGone::Expired }), mail(M, N, L, MailStep::Gone { why: MailGone::LostEverywhere }),
        mail(M, N, L, MailStep::Gone { why: MailGone::CarrierLost }),
        answered(M, N, L, RECORD, Passage::FROM_INBOX, Answer::Verdict(VerdictKind::Redelivered)),
    ];
    for transaction in transactions() {
        all.push(Event::Seen(Observed::Arrived { message: M, node: N, life: L, wall, transaction: *transaction, passage: P, introducer: Introducer::Inbox }));
        all.push(Event::Seen(Observed::Answered { message: M, node: N, life: L, transaction: *transaction, record: RECORD, passage: P, answer: first }));
        all.push(Event::Seen(Observed::AdmissionAbandoned { message: M, node: N, life: L, transaction: *transaction }));
        all.push(Event::Seen(Observed::Dispatched { message: M, node: N, life: L, transaction: *transaction, verdict: late, intended_ns: 1, sent_ns: 2 }));
    }
    all
}
