//! Tests of `streams/mail`.
//!
//! Each test plays the history of one mail from `SENDER`, which is also its holder, to `RECEIVER`.
//!
//! A mail is accounted for if it was dispatched or taken, if a carrier still has it at the end of the run
//! (`STORED`), or if it is gone for an acceptable reason. `Fetched` means that the receiver deleted it.

use super::*;
use crate::plan::{ClockPlan, Death, NodePlan};
use crate::protections::streams::event::transaction::Passage;
use crate::protections::streams::invariants::fake::{
    Image, Ledger, RECEIVER, RETRANSMITTED, SENDER, receiver_record, sample_transaction,
};
use groundhog_engine::units::WallMs;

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

/// The holder has asked `asked` carriers to store the mail, and one has done so.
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

/// The mail. It expires, so that a test can move the clock past its spent time.
fn sent() -> Transaction {
    Transaction { expires: WallMs(1_000), ..sample_transaction() }
}

fn violations(history: &[Action]) -> Vec<String> {
    let has_admitted = true;
    violations_with_holder(has_admitted, history)
}

/// Replays a history and returns the violations. `has_admitted` is whether the holder's record shows the
/// mail.
fn violations_with_holder(has_admitted: bool, history: &[Action]) -> Vec<String> {
    let mut plan = Ledger::plan();
    plan.nodes =
        (0..4).map(|id| NodePlan { id: NodeId(id), cores: 1, clock: ClockPlan::default() }).collect();
    let mut ledger = Ledger::checking(Mail::ID, plan);
    // Only a node that is ready counts as a possible carrier, and a restart makes it ready. Node 3 is the
    // receiver.
    (0..=2).for_each(|carrier| ledger.restarted(carrier));
    if has_admitted {
        // The sequence and digest tag are those of `sample_transaction`.
        ledger.view.set_durable(
            SENDER,
            receiver_record(SENDER, RECEIVER),
            Image::Window { generation: 1, ends: (SENDER, RECEIVER), sequences_and_tags: vec![(41, 7)] },
        );
    }
    let sent = sent();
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

#[test]
fn stored_taken_or_explicably_lost_mail_is_no_violation() {
    let good: [&[Action]; 12] = [
        &[held(THREE_CARRIERS), STORED],
        &[held(THREE_CARRIERS), Delivered(FIRST), TAKING, TAKEN, gone(MailGone::Fetched)],
        &[held(THREE_CARRIERS), Delivered(FIRST), STORED],
        &[
            held(THREE_CARRIERS),
            Delivered(FIRST),
            Delivered(REDELIVERED),
            TAKING,
            TAKEN,
            gone(MailGone::Fetched),
        ],
        &[held(THREE_CARRIERS), gone(MailGone::LostEverywhere)],
        &[held(THREE_CARRIERS), gone(MailGone::PushedOut)],
        &[held(ONE_CARRIER), gone(MailGone::Expired)],
        &[held(THREE_CARRIERS), gone(MailGone::CarrierLost)],
        &[held(THREE_CARRIERS), Delivered(STALE), gone(MailGone::Fetched)],
        // A replay is legal after a direct copy, or once a take has started.
        &[held(THREE_CARRIERS), ArrivesDirectly, Delivered(REPLAY), gone(MailGone::Fetched)],
        &[held(THREE_CARRIERS), Delivered(FIRST), TAKING, Delivered(REPLAY), gone(MailGone::Fetched)],
        &[held(THREE_CARRIERS), Unanswered, Delivered(REDELIVERED), STORED],
    ];
    for (case, history) in good.iter().enumerate() {
        assert_eq!(violations(history), Vec::<String>::new(), "case {case}");
    }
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
    let spent_ms = spent(&sent()).0;
    // Mail in custody may be refused as stale only after its spent time.
    for (wall, expected_violations) in [(spent_ms, 1), (spent_ms + 1, 0)] {
        let history = [held(THREE_CARRIERS), Delivered(FIRST), ClockAt(wall), Delivered(STALE), STORED];
        assert_eq!(violations(&history).len(), expected_violations, "{wall}");
    }
}

#[test]
fn holding_unadmitted_mail_is_a_violation() {
    let has_admitted = false;
    let descriptions = violations_with_holder(has_admitted, &[held(THREE_CARRIERS), STORED]);
    assert!(
        descriptions.len() == 1 && descriptions[0].contains("its holder has not admitted it"),
        "{descriptions:?}"
    );
}
