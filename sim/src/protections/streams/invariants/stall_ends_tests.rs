//! Tests of `streams/stall-ends`.

use super::*;
use crate::invariants::EffectCause;
use crate::protections::streams::event::Observed;
use crate::protections::streams::event::transaction::{MailStep, Passage, Transaction};
use crate::protections::streams::invariants::fake::{Image, Ledger, receiver_record, transaction};
use crate::protections::streams::model::lifespan::spent;
use crate::units::NodeId;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::WallMs;

const INBOX: Passage = Passage::FROM_INBOX;

fn mail(sequence: u8, expires: u64) -> Transaction {
    let mut mail = transaction(1, 3, sequence.into(), sequence);
    mail.expires = WallMs(expires);
    mail
}

fn deliver(ledger: &mut Ledger, wall: u64, mail: &Transaction, answer: Answer) {
    ledger.arrived_at(3, WallMs(wall), mail, INBOX);
    ledger.answered(3, mail, INBOX, answer);
}

/// Puts `held` mails in custody, of which the first expires earliest, and takes one if `taken` is set. One
/// more mail then gets `answer` at `wall`. Returns the number of violations.
fn after(held: u8, taken: bool, wall: u64, answer: Answer) -> usize {
    let mut ledger = Ledger::checking(StallEnds::ID, Ledger::plan());
    for sequence in 1..=held {
        let expires = if sequence == 1 { 1_000 } else { 2_000 };
        deliver(&mut ledger, 0, &mail(sequence, expires), Answer::Verdict(VerdictKind::Advance));
    }
    if taken {
        let message = None;
        let node = NodeId(3);
        let life = ledger.life(3);
        for step in [MailStep::Taking, MailStep::Taken] {
            ledger.event(&Event::Seen(Observed::Mail {
                message,
                node,
                life,
                transaction: mail(2, 2_000),
                step,
            }));
        }
    }
    deliver(&mut ledger, wall, &mail(200, 9_000_000_000), answer);
    ledger.finish().len()
}

#[test]
fn a_refusal_needs_64_deliveries_that_may_be_in_custody() {
    let full = Answer::Refused(CUSTODY_FULL);
    assert_eq!(after(64, false, 0, full), 0);
    assert_eq!(after(63, false, 0, full), 1);
    assert_eq!(after(64, true, 0, full), 1, "one of them was taken");
    assert_eq!(after(64, false, 0, Answer::Refused("message-rate-exhausted")), 0);
}

#[test]
fn a_65th_mail_may_not_enter_custody() {
    let first = Answer::Verdict(VerdictKind::First);
    assert_eq!(after(63, false, 0, first), 0);
    assert_eq!(after(64, false, 0, first), 1);
    assert_eq!(after(64, true, 0, first), 0);
}

#[test]
fn a_stall_ends_when_the_earliest_mail_is_spent() {
    let last = spent(&mail(1, 1_000)).0;
    let full = Answer::Refused(CUSTODY_FULL);
    let first = Answer::Verdict(VerdictKind::First);
    assert_eq!((after(64, false, last, full), after(64, false, last, first)), (0, 1));
    assert_eq!((after(64, false, last + 1, full), after(64, false, last + 1, first)), (1, 0));
}

#[test]
fn a_lost_record_ends_a_stall_at_the_next_boot() {
    let full = Answer::Refused(CUSTODY_FULL);
    let first = Answer::Verdict(VerdictKind::First);
    for (origin, left, restarts, expected) in [
        (1, Image::Absent, true, (1, 0)),
        (1, Image::Torn, true, (1, 0)),
        (2, Image::Absent, true, (0, 1)),
        (1, Image::Absent, false, (0, 1)),
    ] {
        let violations = |answer| {
            let mut ledger = Ledger::checking(StallEnds::ID, Ledger::plan());
            ledger.restarted(3);
            for sequence in 1..=64 {
                let advance = Answer::Verdict(VerdictKind::Advance);
                deliver(&mut ledger, 0, &mail(sequence, 2_000), advance);
            }
            ledger.apply_fault(3, receiver_record(origin, 3), EffectCause::Operator, left.clone());
            if restarts {
                ledger.restarted(3);
            }
            deliver(&mut ledger, 0, &mail(200, 2_000), answer);
            ledger.finish().len()
        };
        assert_eq!((violations(full), violations(first)), expected, "{origin} {left:?} {restarts}");
    }
}
