//! Tests of `streams/mail`.

use super::*;
use crate::plan::{ClockPlan, Death, NodePlan};
use crate::protections::streams::event::Observed;
use crate::protections::streams::invariants::fake::{COPY, Image, Ledger, receiver_record, transaction};
use groundhog_engine::units::WallMs;

const INBOX: crate::protections::streams::event::transaction::Passage =
    crate::protections::streams::event::transaction::Passage::FROM_INBOX;
const FIRST: Answer = Answer::Verdict(VerdictKind::First);
const REPLAY: Answer = Answer::Verdict(VerdictKind::Replay);
const STALE: Answer = Answer::Verdict(VerdictKind::Stale);
const REDELIVERED: Answer = Answer::Verdict(VerdictKind::Redelivered);

/// One step in the history of a mail for node 3.
enum Action {
    Mail(MailStep),
    Delivered(Answer),
    /// It arrives, and the process crashes before answering.
    Unanswered,
    Direct,
    Later(u64),
}

use Action::{Delivered, Direct, Later, Unanswered};

fn held(asked: u8) -> Action {
    Action::Mail(MailStep::Held { owner: NodeId(1), copies: 1, asked })
}

fn gone(why: MailGone) -> Action {
    Action::Mail(MailStep::Gone { why })
}

const TAKING: Action = Action::Mail(MailStep::Taking);
const TAKEN: Action = Action::Mail(MailStep::Taken);
const STORED: Action = Action::Mail(MailStep::Stored);

fn sent() -> Transaction {
    Transaction { expires: WallMs(1_000), ..transaction(1, 3, 41, 7) }
}

fn violations(history: &[Action]) -> Vec<String> {
    violations_with_holder(true, history)
}

/// Replays a history and returns the violations. `has_admitted` is whether the holder's record shows the
/// mail.
fn violations_with_holder(has_admitted: bool, history: &[Action]) -> Vec<String> {
    let mut plan = Ledger::plan();
    plan.nodes =
        (0..4).map(|id| NodePlan { id: NodeId(id), cores: 1, clock: ClockPlan::default() }).collect();
    let mut ledger = Ledger::checking(Mail::ID, plan);
    (0..=2).for_each(|carrier| ledger.restarted(carrier));
    if has_admitted {
        ledger.view.set_durable(1, receiver_record(1, 3), Image::Window(1, (1, 3), vec![(41, 7)]));
    }
    let sent = sent();
    let mut wall = WallMs(0);
    for action in history {
        let message = None;
        let node = NodeId(3);
        let life = ledger.life(3);
        match action {
            Action::Mail(step) => {
                ledger.event(&Event::Seen(Observed::Mail {
                    message,
                    node,
                    life,
                    transaction: sent,
                    step: *step,
                }));
            }
            Delivered(answer) => {
                ledger.arrived_at(3, wall, &sent, INBOX);
                ledger.answered(3, &sent, INBOX, *answer);
            }
            Unanswered => {
                ledger.arrived_at(3, wall, &sent, INBOX);
                ledger.crashed(3, Death::Process);
            }
            Direct => ledger.arrived_at(3, wall, &sent, COPY),
            Later(until) => wall = WallMs(*until),
        }
    }
    ledger.finish()
}

#[test]
fn stored_taken_or_explicably_lost_mail_is_no_violation() {
    let good: [&[Action]; 12] = [
        &[held(3), STORED],
        &[held(3), Delivered(FIRST), TAKING, TAKEN, gone(MailGone::Fetched)],
        &[held(3), Delivered(FIRST), STORED],
        &[held(3), Delivered(FIRST), Delivered(REDELIVERED), TAKING, TAKEN, gone(MailGone::Fetched)],
        &[held(3), gone(MailGone::LostEverywhere)],
        &[held(3), gone(MailGone::PushedOut)],
        &[held(1), gone(MailGone::Expired)],
        &[held(3), gone(MailGone::CarrierLost)],
        &[held(3), Delivered(STALE), gone(MailGone::Fetched)],
        &[held(3), Direct, Delivered(REPLAY), gone(MailGone::Fetched)],
        &[held(3), Delivered(FIRST), TAKING, Delivered(REPLAY), gone(MailGone::Fetched)],
        &[held(3), Unanswered, Delivered(REDELIVERED), STORED],
    ];
    for (case, history) in good.iter().enumerate() {
        assert_eq!(violations(history), Vec::<String>::new(), "case {case}");
    }
}

#[test]
fn mail_taken_twice_or_unaccounted_for_is_a_violation() {
    let bad: [(&[Action], &str); 8] = [
        (&[held(3), Delivered(FIRST), TAKING, TAKEN, TAKEN, STORED], "taken twice"),
        (&[held(3), TAKEN, STORED], "without being delivered"),
        (&[held(3)], "no cause is known"),
        (&[held(3), gone(MailGone::Fetched)], "without taking or refusing it"),
        (&[held(1), gone(MailGone::CarrierLost)], "no other had been asked"),
        (&[held(3), Delivered(FIRST), Delivered(REPLAY), STORED], "as a replay, though nobody had taken it"),
        (&[held(3), Unanswered, Delivered(REPLAY), STORED], "as a replay, though nobody had taken it"),
        (&[held(3), Delivered(FIRST), Delivered(STALE), STORED], "as stale, though it was in custody"),
    ];
    for (history, why) in bad {
        let saw = violations(history);
        assert_eq!(saw.len(), 1, "{why}: {saw:?}");
        assert!(saw[0].contains(why), "{why}: {saw:?}");
    }
}

#[test]
fn spent_mail_may_be_forgotten() {
    let last = spent(&sent()).0;
    for (wall, expected_violations) in [(last, 1), (last + 1, 0)] {
        let history = [held(3), Delivered(FIRST), Later(wall), Delivered(STALE), STORED];
        assert_eq!(violations(&history).len(), expected_violations, "{wall}");
    }
}

#[test]
fn holding_unadmitted_mail_is_a_violation() {
    let saw = violations_with_holder(false, &[held(3), STORED]);
    assert!(saw.len() == 1 && saw[0].contains("its holder has not admitted it"), "{saw:?}");
}
