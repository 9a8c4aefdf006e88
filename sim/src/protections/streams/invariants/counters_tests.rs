//! Tests of `streams/counters`.

use super::*;
use crate::plan::Death;
use crate::protections::streams::event::{Observed, World};
use crate::protections::streams::invariants::fake::{HONEST, Ledger, message, transaction};
use crate::units::NodeId;
use groundhog_engine::streams::quota::QuotaCounters;
use groundhog_engine::streams::window::VerdictKind;

/// Selects one counter.
type Counter = fn(&mut Counted) -> &mut u64;

fn ledger() -> Ledger {
    Ledger::checking(Counters::ID, Ledger::plan())
}

fn request(ledger: &mut Ledger, sequence: u8, answer: Option<Answer>) {
    let transaction = transaction(1, 3, sequence.into(), sequence);
    ledger.arrived(3, &transaction, HONEST);
    if let Some(answer) = answer {
        ledger.answered(3, &transaction, HONEST, answer);
    }
}

/// Counts the violations if node 3 gives `answers` and then reports `counted`. `None` is an unanswered
/// arrival.
fn violations(answers: &[Option<Answer>], counted: Counted) -> usize {
    let mut ledger = ledger();
    // The boot ensures that the counters are checked even if there are no answers.
    ledger.restarted(3);
    (0..).zip(answers).for_each(|(sequence, answer)| request(&mut ledger, sequence, *answer));
    ledger.view.counters.insert(NodeId(3), counted);
    ledger.finish().len()
}

const REPLAY: Option<Answer> = Some(Answer::Verdict(VerdictKind::Replay));

fn replays(replay: u64) -> Counted {
    Counted { replay, ..Counted::default() }
}

#[test]
fn a_counter_may_exceed_the_returned_results_only_by_pending_calls() {
    for (returned, pending, least, most) in [(0, 0, 0, 0), (2, 0, 2, 2), (2, 1, 2, 3), (0, 3, 0, 3)] {
        let answers: Vec<_> = [vec![REPLAY; returned], vec![None; pending]].concat();
        for counted in 0..5 {
            let holds = (least..=most).contains(&counted);
            assert_eq!(
                violations(&answers, replays(counted)),
                usize::from(!holds),
                "{returned} {pending} {counted}"
            );
        }
    }
}

#[test]
fn a_failed_batch_counts_only_as_a_persistence_failure() {
    let answers = [Some(Answer::FailedBatch)];
    let failed = Counted { persistence_failure: 1, ..Counted::default() };
    assert_eq!(violations(&answers, failed), 0);
    assert_eq!(violations(&answers, Counted { replay: 1, ..failed }), 1);
    assert_eq!(violations(&answers, Counted::default()), 1, "no failure");
}

#[test]
fn each_reason_has_a_counter_and_quota_reasons_have_one_per_lane() {
    let mut of_application = QuotaCounters::default();
    of_application.byte_rate_exhausted[Class::Application.index()] = 1;
    let mut of_control = QuotaCounters::default();
    of_control.byte_rate_exhausted[Class::Control.index()] = 1;
    let answers = [Some(Answer::Refused("byte-rate-exhausted"))];
    assert_eq!(violations(&answers, Counted { quota: of_application, ..Counted::default() }), 0);
    assert_eq!(violations(&answers, Counted { quota: of_control, ..Counted::default() }), 1);
    let cases: [(Answer, Counter); 8] = [
        (Answer::Verdict(VerdictKind::Fork), |counted| &mut counted.fork),
        (Answer::Verdict(VerdictKind::Stale), |counted| &mut counted.stale),
        (Answer::Verdict(VerdictKind::Redelivered), |counted| &mut counted.custody.redelivered),
        (Answer::Refused(SPENT), |counted| &mut counted.spent),
        (Answer::Refused(UNAVAILABLE), |counted| &mut counted.unavailable_stream),
        (Answer::Refused(CAPACITY), |counted| &mut counted.stream_capacity_exceeded.claim),
        (Answer::Refused(CUSTODY_FULL), |counted| &mut counted.custody.refused_full),
        (Answer::Refused("quota-clock-regressed"), |counted| &mut counted.quota.arithmetic_failure[3]),
    ];
    for (answer, counter) in cases {
        let mut counted = Counted::default();
        assert_eq!(violations(&[Some(answer)], counted), 1, "{answer:?}: not counted");
        *counter(&mut counted) += 1;
        assert_eq!(violations(&[Some(answer)], counted), 0, "{answer:?}");
    }
}

#[test]
fn refused_reservations_are_counted() {
    let cases: [(&str, Counter); 3] = [
        (EXHAUSTED, |counted| &mut counted.sequence_exhausted),
        (CAPACITY, |counted| &mut counted.stream_capacity_exceeded.sender_table),
        (UNAVAILABLE, |counted| &mut counted.unavailable_stream),
    ];
    for (refusal, counter) in cases {
        for counts in [0, 1] {
            let mut ledger = ledger();
            let life = ledger.life(3);
            let refusal = Some(refusal);
            let message = message(0);
            let node = NodeId(3);
            ledger.event(&Event::Seen(Observed::ReserveAnswered {
                message,
                node,
                life,
                answer: None,
                refusal,
            }));
            let mut counted = Counted::default();
            *counter(&mut counted) += counts;
            ledger.view.counters.insert(node, counted);
            assert_eq!(ledger.finish().len(), usize::from(counts == 0), "{refusal:?} counted {counts}");
        }
    }
}

#[test]
fn mail_that_is_taken_is_counted_once() {
    let steps = [MailStep::Taking, MailStep::Taken];
    for (returned, least, most) in [(0, 0, 0), (1, 0, 1), (2, 1, 1)] {
        for taken in 0..3 {
            let mut ledger = ledger();
            let life = ledger.life(3);
            let transaction = &transaction(1, 3, 1, 1);
            for step in &steps[..returned] {
                let step = *step;
                ledger.event(&Event::Seen(Observed::Mail {
                    message: None,
                    node: NodeId(3),
                    life,
                    transaction: *transaction,
                    step,
                }));
            }
            let mut counted = Counted::default();
            counted.custody.taken = taken;
            ledger.view.counters.insert(NodeId(3), counted);
            // The checker reads the counters only of nodes that it has seen, so add an arrival.
            request(&mut ledger, 9, Some(Answer::Verdict(VerdictKind::First)));
            let holds = (least..=most).contains(&taken);
            assert_eq!(ledger.finish().len(), usize::from(!holds), "{returned} steps, counted {taken}");
        }
    }
}

#[test]
fn counters_are_checked_at_a_crash_and_restart_from_zero() {
    for (before, after, expected_violations) in [(1, 0, 0), (0, 0, 1), (1, 1, 1), (2, 1, 2)] {
        let mut ledger = ledger();
        request(&mut ledger, 1, REPLAY);
        ledger.view.counters.insert(NodeId(3), replays(before));
        ledger.crashed(3, Death::Process);
        ledger.view.counters.insert(NodeId(3), replays(after));
        assert_eq!(ledger.finish().len(), expected_violations, "{before}, then {after}");
    }
}

#[test]
fn counters_are_checked_when_faults_end_and_a_mismatch_is_reported_once() {
    let mut ledger = ledger();
    request(&mut ledger, 1, REPLAY);
    ledger.view.counters.insert(NodeId(3), replays(0));
    ledger.event(&Event::World(World::Quiesced));
    ledger.view.counters.insert(NodeId(3), replays(5));
    assert_eq!(ledger.finish().len(), 1);
}
