//! Tests of `streams/stall-ends`.
//!
//! Each test fills the receiver's custody, whose limit is 64 mails, and then admits or refuses one more mail.

use super::*;
use crate::invariants::fake::*;

/// A `Passage` is the way by which a transaction reaches admission. Mail comes from the relay inbox.
const INBOX: Passage = Passage::FROM_INBOX;

/// The sequence of the mail that arrives last, which is above all those in custody.
const EXTRA_SEQUENCE: u8 = 200;

/// A mail from `SENDER` to `RECEIVER`.
fn mail(sequence: u8, expires_ms: u64) -> Transaction {
    let mut mail = with_sequence(sequence);
    mail.expires = WallMs(expires_ms);
    mail
}

/// Records that `mail` arrives when the receiver's clock shows `clock_ms`, and that admission gives `answer`.
fn deliver(ledger: &mut Ledger, clock_ms: u64, mail: &Transaction, answer: Answer) {
    ledger.arrived_at(RECEIVER, WallMs(clock_ms), mail, INBOX);
    ledger.answered(RECEIVER, mail, INBOX, answer);
}

/// The state of custody when one more mail arrives.
#[derive(Clone, Copy)]
struct Custody {
    /// The number of mails that entered at time 0. The first expires earliest.
    admitted: u8,
    /// Whether the application has taken one of them.
    is_one_taken: bool,
    /// The receiver's clock.
    clock_ms: u64,
}

const FULL: Custody = Custody { admitted: 64, is_one_taken: false, clock_ms: 0 };
const ONE_FREE: Custody = Custody { admitted: 63, ..FULL };
const ONE_TAKEN: Custody = Custody { is_one_taken: true, ..FULL };

/// The number of violations if one more mail gets `answer`.
fn violations(custody: Custody, answer: Answer) -> usize {
    let mut ledger = Ledger::checking(StallEnds::ID, Ledger::plan());
    for sequence in 1..=custody.admitted {
        let expires_ms = if sequence == 1 { 1_000 } else { 2_000 };
        deliver(&mut ledger, 0, &mail(sequence, expires_ms), Answer::Verdict(VerdictKind::Advance));
    }
    if custody.is_one_taken {
        for step in [MailStep::Taking, MailStep::Taken] {
            ledger.mail_step(&mail(2, 2_000), step);
        }
    }
    let far_future_ms = 9_000_000_000;
    deliver(&mut ledger, custody.clock_ms, &mail(EXTRA_SEQUENCE, far_future_ms), answer);
    ledger.finish().len()
}

#[test]
fn a_refusal_needs_64_deliveries_that_may_be_in_custody() {
    let refusal = Answer::Refused(CUSTODY_FULL);
    assert_eq!(violations(FULL, refusal), 0);
    assert_eq!(violations(ONE_FREE, refusal), 1);
    assert_eq!(violations(ONE_TAKEN, refusal), 1, "one of them was taken");
    // A refusal for another reason does not concern this invariant.
    assert_eq!(violations(FULL, Answer::Refused("message-rate-exhausted")), 0);
}

#[test]
fn a_refusal_is_judged_by_the_custody_at_its_arrival() {
    // An answer can wait for a batch, during which the application takes a mail.
    for (admitted, arrives_again, expected) in [(64, false, 0), (63, false, 1), (64, true, 1)] {
        let mut ledger = Ledger::checking(StallEnds::ID, Ledger::plan());
        for sequence in 1..=admitted {
            deliver(&mut ledger, 0, &mail(sequence, 2_000), Answer::Verdict(VerdictKind::Advance));
        }
        let refused = mail(EXTRA_SEQUENCE, 2_000);
        ledger.arrived_at(RECEIVER, WallMs(0), &refused, INBOX);
        for step in [MailStep::Taking, MailStep::Taken] {
            ledger.mail_step(&mail(2, 2_000), step);
        }
        ledger.answered(RECEIVER, &refused, INBOX, Answer::Refused(CUSTODY_FULL));
        if arrives_again {
            deliver(&mut ledger, 0, &refused, Answer::Refused(CUSTODY_FULL));
        }
        assert_eq!(ledger.finish().len(), expected, "{admitted} {arrives_again}");
    }
}

#[test]
fn a_65th_mail_may_not_enter_custody() {
    let admission = Answer::Verdict(VerdictKind::First);
    assert_eq!(violations(ONE_FREE, admission), 0);
    assert_eq!(violations(FULL, admission), 1);
    assert_eq!(violations(ONE_TAKEN, admission), 0);
}

#[test]
fn a_stall_ends_when_the_earliest_mail_is_spent() {
    // This is the first mail in custody. Once the clock is past its spent time, its entry is free.
    let spent_ms = spent(&mail(1, 1_000)).0;
    let before_spent = Custody { clock_ms: spent_ms, ..FULL };
    let after_spent = Custody { clock_ms: spent_ms + 1, ..FULL };
    let refusal = Answer::Refused(CUSTODY_FULL);
    let admission = Answer::Verdict(VerdictKind::First);
    assert_eq!((violations(before_spent, refusal), violations(before_spent, admission)), (0, 1));
    assert_eq!((violations(after_spent, refusal), violations(after_spent, admission)), (1, 0));
}

#[test]
fn setting_the_clock_back_does_not_return_spent_mail_to_custody() {
    let spent_ms = spent(&mail(1, 1_000)).0;
    // Only the first mail is ever spent, so custody has room for at most one more.
    for (highest_ms, later_mails, expected) in [(spent_ms + 1, 1, 0), (spent_ms + 1, 2, 1), (spent_ms, 1, 1)]
    {
        let mut ledger = Ledger::checking(StallEnds::ID, Ledger::plan());
        let advance = Answer::Verdict(VerdictKind::Advance);
        for sequence in 1..=64 {
            deliver(&mut ledger, 0, &mail(sequence, if sequence == 1 { 1_000 } else { 2_000 }), advance);
        }
        deliver(&mut ledger, highest_ms, &mail(2, 2_000), advance);
        for index in 0..later_mails {
            deliver(&mut ledger, 0, &mail(EXTRA_SEQUENCE + index, 2_000), advance);
        }
        assert_eq!(ledger.finish().len(), expected, "{highest_ms} {later_mails}");
    }
}

#[test]
fn a_lost_record_ends_a_stall_at_the_next_boot() {
    let refusal = Answer::Refused(CUSTODY_FULL);
    let admission = Answer::Verdict(VerdictKind::First);
    // A fault replaces the record of `origin`. All mail in custody is from `SENDER`, so only the loss of that
    // record frees custody, and only once a restart has read the store. `expected` is the number of
    // violations if the next mail is refused, and the number if it is admitted.
    for (origin, replacement, restarts, expected) in [
        (SENDER, Image::Absent, true, (1, 0)),
        (SENDER, Image::Torn, true, (1, 0)),
        (OTHER_SENDER, Image::Absent, true, (0, 1)),
        (SENDER, Image::Absent, false, (0, 1)),
    ] {
        let violations_with = |answer| {
            let mut ledger = Ledger::checking(StallEnds::ID, Ledger::plan());
            // A new ledger has recorded no boot, so this is the first time that the receiver opens its store.
            ledger.restarted(RECEIVER);
            for sequence in 1..=64 {
                let advance = Answer::Verdict(VerdictKind::Advance);
                deliver(&mut ledger, 0, &mail(sequence, 2_000), advance);
            }
            ledger.apply_fault(
                RECEIVER,
                receiver_record(origin, RECEIVER),
                EffectCause::Operator,
                replacement.clone(),
            );
            if restarts {
                ledger.restarted(RECEIVER);
            }
            deliver(&mut ledger, 0, &mail(EXTRA_SEQUENCE, 2_000), answer);
            ledger.finish().len()
        };
        assert_eq!(
            (violations_with(refusal), violations_with(admission)),
            expected,
            "{origin} {replacement:?} {restarts}"
        );
    }
}
