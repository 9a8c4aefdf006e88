//! Tests of `streams/honest`. Each necessary loss has a history that it excuses, and a similar one that it does not.

use super::*;
use crate::invariants::fake::*;
use crate::model::DrainPass;
use Step::*;
use VerdictKind::{Advance, Fork, Replay, Stale};

const INBOX: Passage = Passage::FROM_INBOX;
const HELD: MailStep = MailStep::Held { owner: NodeId(0), copies: 3, asked: 3 };
const DELETED: MailStep = MailStep::Gone { why: MailGone::Fetched };

/// The steps without a sequence concern sequence 0.
#[derive(Clone, Copy)]
enum Step {
    Arrive(u8, Passage),
    Respond(Passage, Answer),
    /// It arrives and is refused.
    Refuse(Passage, VerdictKind),
    /// It arrives and is admitted.
    Admit(Passage),
    Dispatch,
    DropAtMailbox,
    Abandon,
    Mail(MailStep),
    Fetch,
    /// It is fetched after this many cancelled passes.
    FetchAfter(u32),
    /// It is fetched while it is held ahead of the clock, with these mails that are due.
    FetchAheadOf(&'static [u8]),
    /// A mail arrives and gets this answer.
    AnswerMail(u8, Answer),
    Leave(Wait),
    /// The record with this transaction replaces the old one.
    Rename,
    /// An operator removes the record.
    Clear,
    Restart,
}

fn numbered(sequence: u8) -> Transaction {
    transaction(SENDER, RECEIVER, sequence.into(), sequence + 1)
}

fn apply(ledger: &mut Ledger, step: Step) {
    let message = Some(message(0));
    let node = NodeId(RECEIVER);
    let life = ledger.life(RECEIVER);
    let transaction = numbered(0);
    let observed = match step {
        Arrive(sequence, passage) => return ledger.arrived(RECEIVER, &numbered(sequence), passage),
        Respond(passage, answer) => Observed::Answered {
            message,
            node,
            life,
            transaction,
            record: record_of(&transaction),
            passage,
            answer,
        },
        Refuse(passage, verdict) => {
            apply(ledger, Arrive(0, passage));
            return apply(ledger, Respond(passage, Answer::Verdict(verdict)));
        }
        Admit(passage) => return apply(ledger, Refuse(passage, Advance)),
        Dispatch => return ledger.dispatched(RECEIVER, &transaction),
        DropAtMailbox => Observed::Link { node, life, event: LinkEvent::Dropped { message } },
        Abandon => Observed::AdmissionAbandoned { message, node, life, transaction },
        Mail(step) => Observed::Mail { message, node, life, transaction, step },
        Fetch => return apply(ledger, FetchAfter(0)),
        FetchAfter(early_cancellations) => {
            let (fetched, ahead) = (vec![transaction], Vec::new());
            let began = DrainPass::Began { life, inbox_len: 1, early_cancellations, fetched, ahead };
            return ledger.observe(RECEIVER, &began);
        }
        FetchAheadOf(due) => {
            let fetched = due.iter().copied().map(numbered).collect();
            let ahead = vec![(transaction, WallMs(u64::MAX))];
            let inbox_len = due.len() + 1;
            let began = DrainPass::Began { life, inbox_len, early_cancellations: 0, fetched, ahead };
            return ledger.observe(RECEIVER, &began);
        }
        AnswerMail(sequence, answer) => {
            apply(ledger, Arrive(sequence, INBOX));
            let transaction = numbered(sequence);
            let record = record_of(&transaction);
            Observed::Answered { message: None, node, life, transaction, record, passage: INBOX, answer }
        }
        Leave(wait) => {
            return ledger.observe(RECEIVER, &DrainPass::Ended { waiting: vec![(transaction.digest, wait)] });
        }
        Rename => {
            let image = Image::window(1, &[(0, 1)]);
            return ledger.view.set_surviving(RECEIVER, record_of(&transaction), &[image]);
        }
        Clear => {
            return ledger.apply_fault(
                RECEIVER,
                record_of(&transaction),
                EffectCause::Operator,
                Image::Absent,
            );
        }
        Restart => return ledger.restarted(RECEIVER),
    };
    ledger.event(&Event::Seen(observed));
}

fn holds(steps: &[Step]) -> bool {
    let mut ledger = Ledger::checking(Honest::ID, Ledger::plan());
    ledger.stop_time();
    steps.iter().for_each(|step| apply(&mut ledger, *step));
    ledger.finish().is_empty()
}

const ADMIT_32: Step = AnswerMail(32, Answer::Verdict(Advance));
const RETRY_IS_REPLAY: Step = Refuse(RETRANSMITTED, Replay);

#[test]
fn only_a_message_that_was_acted_on_is_a_duplicate() {
    for verdict in [Replay, Fork, Stale] {
        assert!(!holds(&[Refuse(HONEST, verdict)]));
        assert!(holds(&[Admit(RETRANSMITTED), Dispatch, Refuse(HONEST, verdict)]));
    }
    assert!(!holds(&[Arrive(0, HONEST), Respond(HONEST, Answer::Refused("quota")), RETRY_IS_REPLAY]));
    assert!(!holds(&[Admit(HONEST), RETRY_IS_REPLAY]));
    assert!(holds(&[Admit(HONEST), DropAtMailbox, RETRY_IS_REPLAY]));
    assert!(holds(&[Arrive(0, HONEST), Abandon, RETRY_IS_REPLAY]));
}

#[test]
fn a_copy_that_is_answered_first_waits_for_the_other() {
    let first = [Arrive(0, HONEST), RETRY_IS_REPLAY];
    assert!(holds(&[&first[..], &[Respond(HONEST, Answer::Verdict(Advance)), Dispatch]].concat()));
    assert!(!holds(&[&first[..], &[Respond(HONEST, Answer::FailedBatch)]].concat()));
}

#[test]
fn a_crash_or_a_failed_batch_excuses_only_what_it_can_have_recorded() {
    assert!(holds(&[Arrive(0, HONEST), Restart, RETRY_IS_REPLAY]));
    assert!(!holds(&[Arrive(1, HONEST), Restart, RETRY_IS_REPLAY]));
    let failed = Respond(HONEST, Answer::FailedBatch);
    assert!(holds(&[Arrive(0, HONEST), Rename, failed, Restart, RETRY_IS_REPLAY]));
    assert!(!holds(&[Arrive(0, HONEST), failed, Restart, RETRY_IS_REPLAY]));
    assert!(!holds(&[Arrive(0, HONEST), Rename, failed, RETRY_IS_REPLAY]));
}

#[test]
fn only_a_whole_window_that_the_protection_did_not_reorder_makes_a_copy_stale() {
    assert!(holds(&[Arrive(32, RETRANSMITTED), Refuse(HONEST, Stale)]));
    assert!(holds(&[Arrive(32, HONEST), Refuse(RETRANSMITTED, Stale)]));
    assert!(!holds(&[Arrive(31, RETRANSMITTED), Refuse(HONEST, Stale)]));
    assert!(!holds(&[Arrive(32, RETRANSMITTED), Refuse(HONEST, Fork)]));
    assert!(!holds(&[Arrive(99, HONEST), Refuse(HONEST, Stale)]));
    assert!(holds(&[Mail(HELD), Arrive(32, INBOX), Fetch, Refuse(INBOX, Stale), Mail(DELETED)]));
    assert!(!holds(&[Mail(HELD), Fetch, ADMIT_32, Refuse(INBOX, Stale)]));
}

#[test]
fn admitted_mail_may_become_stale_only_if_a_fault_removes_it_from_custody() {
    // The model notices a fault only between two opens, so each history begins with one.
    let in_order = [Restart, Mail(HELD), Fetch, Admit(INBOX), Dispatch, ADMIT_32];
    let reordered = [Restart, Mail(HELD), Fetch, ADMIT_32];
    let stale = [Restart, Arrive(33, HONEST), Refuse(INBOX, Stale)];
    assert!(holds(&[&in_order[..], &[Clear], &stale].concat()));
    assert!(!holds(&[&in_order[..], &stale].concat()));
    assert!(!holds(&[&reordered[..], &[Clear], &stale].concat()));
}

#[test]
fn mail_may_be_deleted_only_once_a_take_has_begun() {
    let after_dispatch = |steps: &[Step]| holds(&[&[Mail(HELD), Admit(INBOX), Dispatch], steps].concat());
    assert!(after_dispatch(&[RETRY_IS_REPLAY, Mail(MailStep::Taking), Mail(MailStep::Taken), Mail(DELETED)]));
    assert!(after_dispatch(&[Mail(MailStep::Taking), Restart, Refuse(INBOX, Replay), Mail(DELETED)]));
    assert!(!after_dispatch(&[Restart, Refuse(INBOX, Replay)]));
    assert!(!after_dispatch(&[Mail(DELETED)]));
    let rejected = |reason| holds(&[Mail(HELD), Mail(MailStep::NotTaken { reason }), Mail(DELETED)]);
    assert!(rejected("delegation-expired"));
    assert!(!rejected("expired"));
}

#[test]
fn an_eviction_does_not_make_a_retry_a_duplicate() {
    let evicted = Mail(MailStep::Gone { why: MailGone::PushedOut });
    assert!(holds(&[Mail(HELD), evicted]));
    assert!(!holds(&[Mail(HELD), evicted, RETRY_IS_REPLAY]));
}

#[test]
fn fetched_mail_may_wait_only_for_room() {
    let overtaken = [Arrive(32, HONEST), Refuse(INBOX, Stale)];
    let expired = [Mail(MailStep::Gone { why: MailGone::Expired })];
    for ending in [&overtaken[..], &expired, &[Mail(MailStep::Stored)]] {
        let after = |wait| holds(&[&[Mail(HELD), Fetch, Leave(wait)], ending].concat());
        assert!(after(Wait::Refused) && after(Wait::Behind) && !after(Wait::Neglected));
    }
    assert!(!holds(&[
        Mail(HELD),
        Admit(INBOX),
        Dispatch,
        Restart,
        Leave(Wait::Behind),
        Mail(MailStep::Stored)
    ]));
}

#[test]
fn a_direct_message_may_overtake_only_mail_that_is_not_fetched_yet() {
    assert!(holds(&[Mail(HELD), Arrive(32, HONEST), Fetch, Refuse(INBOX, Stale), Mail(DELETED)]));
    assert!(!holds(&[Mail(HELD), Fetch, Arrive(32, HONEST), Refuse(INBOX, Stale), Mail(DELETED)]));
}

#[test]
fn a_direct_message_may_overtake_fetched_mail_only_after_two_cancelled_passes() {
    let after =
        |passes, overtaking| holds(&[Mail(HELD), FetchAfter(passes), overtaking, Refuse(INBOX, Stale)]);
    assert!(!after(1, Arrive(32, HONEST)));
    assert!(after(2, Arrive(32, HONEST)));
    assert!(!after(2, ADMIT_32));
}

#[test]
fn only_mail_that_is_too_large_may_be_passed_over() {
    let passed_over = |reason| {
        let refused = [Mail(HELD), Fetch, Arrive(0, INBOX), Respond(INBOX, Answer::Refused(reason))];
        holds(&[&refused[..], &[ADMIT_32, Refuse(INBOX, Stale)]].concat())
    };
    assert!(passed_over("byte-rate-exhausted") && !passed_over("message-rate-exhausted"));
}

#[test]
fn mail_that_is_held_ahead_may_be_given_up_only_for_more_mail() {
    let after =
        |due, overtaking| holds(&[Mail(HELD), FetchAheadOf(due), overtaking, Fetch, Refuse(INBOX, Stale)]);
    assert!(after(&[32, 33], ADMIT_32));
    assert!(after(&[32], Arrive(33, HONEST)));
    assert!(!after(&[32], ADMIT_32));
    assert!(!after(&[1, 32, 32], ADMIT_32));
}

#[test]
fn mail_that_a_limit_refuses_passes_over_nothing() {
    let too_large = AnswerMail(32, Answer::Refused("byte-rate-exhausted"));
    let overtaken = [Leave(Wait::Behind), Arrive(33, HONEST), Refuse(INBOX, Stale)];
    assert!(holds(&[&[Mail(HELD), Fetch, too_large], &overtaken[..]].concat()));
    assert!(!holds(&[&[Mail(HELD), Fetch, ADMIT_32], &overtaken[..]].concat()));
}
