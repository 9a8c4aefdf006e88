//! Tests of `streams/mail`.
//!
//! Each test plays the history of one mail from `SENDER`, which is also its holder, to `RECEIVER`.
//!
//! A mail is accounted for if it was dispatched or taken, if a carrier still has it at the end of the run
//! (`STORED`), or if it is gone for an acceptable reason.

use super::*;
use crate::invariants::fake::*;
use groundhog_core::plan::{ClockPlan, NodePlan};

/// Labels an arrival as coming from the relay inbox.
const INBOX: Passage = Passage::FROM_INBOX;
const FIRST: Answer = Answer::Verdict(VerdictKind::First);
const REPLAY: Answer = Answer::Verdict(VerdictKind::Replay);
const STALE: Answer = Answer::Verdict(VerdictKind::Stale);
const REDELIVERED: Answer = Answer::Verdict(VerdictKind::Redelivered);

/// One step in the history of a mail for the receiver.
enum Action {
    Mail(MailStep),
    /// It arrives from the inbox and gets this answer.
    Delivered(Answer),
    /// It arrives, and the process crashes before answering.
    Unanswered,
    /// A copy arrives without passing through the inbox.
    ArrivesDirectly,
    /// The receiver's clock moves to this time, in milliseconds.
    ClockAt(u64),
}

use Action::{ArrivesDirectly, ClockAt, Delivered, Unanswered};

const ONE_CARRIER: u8 = 1;
const THREE_CARRIERS: u8 = 3;

/// The holder (`owner`) has asked `asked` carriers to store the mail, and one has done so.
fn held(asked: u8) -> Action {
    Action::Mail(MailStep::Held { owner: NodeId(SENDER), copies: 1, asked })
}

fn gone(why: MailGone) -> Action {
    Action::Mail(MailStep::Gone { why })
}

/// The application begins to take the mail.
const TAKING: Action = Action::Mail(MailStep::Taking);
const TAKEN: Action = Action::Mail(MailStep::Taken);
const STORED: Action = Action::Mail(MailStep::Stored);

/// The mail of every test. It expires, so that a test can move the clock past its spent time.
fn expiring_mail() -> Transaction {
    Transaction { expires: WallMs(1_000), ..sample_transaction() }
}

fn violations(history: &[Action]) -> Vec<String> {
    violations_with_holder(true, history)
}

/// Replays a history and returns the violations. `has_admitted` is whether the holder's record shows the
/// mail.
fn violations_with_holder(has_admitted: bool, history: &[Action]) -> Vec<String> {
    let mut plan = Ledger::plan();
    plan.nodes = (0..4)
        .map(|id| NodePlan { id: NodeId(id), cores: 1, clock: ClockPlan::default(), role: None })
        .collect();
    let mut ledger = Ledger::checking(Mail::ID, plan);
    // Make nodes 0 to 2, which are all but the receiver, available as carriers. The invariant counts only
    // nodes that are ready, and `restarted` reports a node as ready.
    (0..=2).for_each(|carrier| ledger.restarted(carrier));
    if has_admitted {
        // Put the mail into the holder's durable window. The two values must match `sample_transaction`. The
        // tag is the byte from which the fake builds the transaction's digest.
        let sequence = 41;
        let digest_tag = 7;
        ledger.view.set_durable(
            SENDER,
            receiver_record(SENDER, RECEIVER),
            Image::window(1, &[(sequence, digest_tag)]),
        );
    }
    let sent = expiring_mail();
    let mut wall = WallMs(0);
    for action in history {
        match action {
            Action::Mail(step) => ledger.mail_step(&sent, *step),
            Delivered(answer) => {
                ledger.arrived_at(RECEIVER, wall, &sent, INBOX);
                ledger.answered(RECEIVER, &sent, INBOX, *answer);
            }
            Unanswered => {
                ledger.arrived_at(RECEIVER, wall, &sent, INBOX);
                ledger.crashed(RECEIVER, Death::Process);
            }
            ArrivesDirectly => ledger.arrived_at(RECEIVER, wall, &sent, RETRANSMITTED),
            ClockAt(clock_ms) => wall = WallMs(*clock_ms),
        }
    }
    ledger.finish()
}

#[track_caller]
fn assert_legal(history: &[Action]) {
    assert_eq!(violations(history), Vec::<String>::new());
}

#[test]
fn mail_that_a_carrier_still_stores_is_no_violation() {
    assert_legal(&[held(THREE_CARRIERS), STORED]);
    assert_legal(&[held(THREE_CARRIERS), Delivered(FIRST), STORED]);
    // The admission became durable before the crash, so the mail is in custody when it arrives again.
    assert_legal(&[held(THREE_CARRIERS), Unanswered, Delivered(REDELIVERED), STORED]);
}

#[test]
fn the_receiver_may_delete_mail_that_it_has_taken() {
    assert_legal(&[held(THREE_CARRIERS), Delivered(FIRST), TAKING, TAKEN, gone(MailGone::Fetched)]);
    assert_legal(&[
        held(THREE_CARRIERS),
        Delivered(FIRST),
        Delivered(REDELIVERED),
        TAKING,
        TAKEN,
        gone(MailGone::Fetched),
    ]);
}

#[test]
fn the_receiver_may_delete_mail_that_it_has_rightly_refused() {
    // The mail was never in custody, so the window may have moved past it.
    assert_legal(&[held(THREE_CARRIERS), Delivered(STALE), gone(MailGone::Fetched)]);
    // A direct copy came first, so the mail really is a replay.
    assert_legal(&[held(THREE_CARRIERS), ArrivesDirectly, Delivered(REPLAY), gone(MailGone::Fetched)]);
    // A take removes the mail from custody as soon as it starts, so a later delivery is a replay.
    assert_legal(&[
        held(THREE_CARRIERS),
        Delivered(FIRST),
        TAKING,
        Delivered(REPLAY),
        gone(MailGone::Fetched),
    ]);
}

#[test]
fn mail_may_be_lost_for_a_known_cause() {
    // A fault removed the mail from every carrier.
    assert_legal(&[held(THREE_CARRIERS), gone(MailGone::LostEverywhere)]);
    // Newer mail for the same inbox evicted it.
    assert_legal(&[held(THREE_CARRIERS), gone(MailGone::PushedOut)]);
    assert_legal(&[held(ONE_CARRIER), gone(MailGone::Expired)]);
    // A fault removed the only copy. The holder is not to blame, because it had asked other carriers too.
    assert_legal(&[held(THREE_CARRIERS), gone(MailGone::CarrierLost)]);
}

#[test]
fn mail_taken_twice_or_unaccounted_for_is_a_violation() {
    let bad: [(&[Action], &str); 8] = [
        (&[held(THREE_CARRIERS), Delivered(FIRST), TAKING, TAKEN, TAKEN, STORED], "taken twice"),
        (&[held(THREE_CARRIERS), TAKEN, STORED], "without being delivered"),
        (&[held(THREE_CARRIERS)], "no cause is known"),
        (&[held(THREE_CARRIERS), gone(MailGone::Fetched)], "without taking or refusing it"),
        (&[held(ONE_CARRIER), gone(MailGone::CarrierLost)], "no other had been asked"),
        (
            &[held(THREE_CARRIERS), Delivered(FIRST), Delivered(REPLAY), STORED],
            "as a replay, though nobody had taken it",
        ),
        (
            &[held(THREE_CARRIERS), Unanswered, Delivered(REPLAY), STORED],
            "as a replay, though nobody had taken it",
        ),
        (
            &[held(THREE_CARRIERS), Delivered(FIRST), Delivered(STALE), STORED],
            "as stale, though it was in custody",
        ),
    ];
    for (history, expected_text) in bad {
        let descriptions = violations(history);
        assert_eq!(descriptions.len(), 1, "{expected_text}: {descriptions:?}");
        assert!(descriptions[0].contains(expected_text), "{expected_text}: {descriptions:?}");
    }
}

#[test]
fn spent_mail_may_be_forgotten() {
    let spent_ms = spent(&expiring_mail()).0;
    // Mail in custody may be refused as stale only after its spent time.
    for (wall, expected_violations) in [(spent_ms, 1), (spent_ms + 1, 0)] {
        let history = [held(THREE_CARRIERS), Delivered(FIRST), ClockAt(wall), Delivered(STALE), STORED];
        assert_eq!(violations(&history).len(), expected_violations, "{wall}");
    }
}

#[test]
fn holding_unadmitted_mail_is_a_violation() {
    let descriptions = violations_with_holder(false, &[held(THREE_CARRIERS), STORED]);
    assert!(
        descriptions.len() == 1 && descriptions[0].contains("its holder has not admitted it"),
        "{descriptions:?}"
    );
}
