//! Tests of `streams/counters`.
//!
//! Each test makes the receiver return some results, sets the counters that it publishes in
//! `ledger.view.counters`, and counts the violations.

use super::*;
use crate::invariants::fake::{HONEST, Ledger, RECEIVER, with_sequence};
use groundhog_engine::streams::quota::QuotaCounters;

/// Selects one counter.
type Counter = fn(&mut EngineCounters) -> &mut u64;

fn ledger() -> Ledger {
    Ledger::checking(Counters::ID, Ledger::plan())
}

/// A transaction arrives, and gets `answer` if there is one.
fn request(ledger: &mut Ledger, sequence: u8, answer: Option<Answer>) {
    let transaction = with_sequence(sequence);
    ledger.arrived(RECEIVER, &transaction, HONEST);
    if let Some(answer) = answer {
        ledger.answered(RECEIVER, &transaction, HONEST, answer);
    }
}

/// Counts the violations if the receiver gives `answers` and then reports `counted`. `None` is an unanswered
/// arrival.
fn violations(answers: &[Option<Answer>], counted: EngineCounters) -> usize {
    let mut ledger = ledger();
    // The boot ensures that the counters are checked even if there are no answers.
    ledger.restarted(RECEIVER);
    (0..).zip(answers).for_each(|(sequence, answer)| request(&mut ledger, sequence, *answer));
    ledger.view.counters.insert(NodeId(RECEIVER), counted);
    ledger.finish().len()
}

const REPLAY: Option<Answer> = Some(Answer::Verdict(VerdictKind::Replay));

fn counters_with_replays(replay: u64) -> EngineCounters {
    EngineCounters { replay, ..EngineCounters::default() }
}

#[test]
fn a_counter_may_exceed_the_returned_results_only_by_pending_calls() {
    for (returned, pending, min_count, max_count) in [(0, 0, 0, 0), (2, 0, 2, 2), (2, 1, 2, 3), (0, 3, 0, 3)]
    {
        let answers: Vec<_> = [vec![REPLAY; returned], vec![None; pending]].concat();
        for counted in 0..5 {
            let is_in_range = (min_count..=max_count).contains(&counted);
            assert_eq!(
                violations(&answers, counters_with_replays(counted)),
                usize::from(!is_in_range),
                "{returned} {pending} {counted}"
            );
        }
    }
}

#[test]
fn a_failed_batch_counts_only_as_a_persistence_failure() {
    let answers = [Some(Answer::FailedBatch)];
    let failed = EngineCounters { persistence_failure: 1, ..EngineCounters::default() };
    assert_eq!(violations(&answers, failed), 0);
    assert_eq!(violations(&answers, EngineCounters { replay: 1, ..failed }), 1);
    assert_eq!(violations(&answers, EngineCounters::default()), 1, "no failure");
}

#[test]
fn each_reason_has_a_counter_and_quota_reasons_have_one_per_lane() {
    // The test transactions are of the application class, so only that lane's counter may rise.
    let mut of_application = QuotaCounters::default();
    of_application.byte_rate_exhausted[Class::Application.index()] = 1;
    let mut of_control = QuotaCounters::default();
    of_control.byte_rate_exhausted[Class::Control.index()] = 1;
    let answers = [Some(Answer::Refused("byte-rate-exhausted"))];
    assert_eq!(
        violations(&answers, EngineCounters { quota: of_application, ..EngineCounters::default() }),
        0
    );
    assert_eq!(violations(&answers, EngineCounters { quota: of_control, ..EngineCounters::default() }), 1);
    // Each other answer is a violation until its own counter is incremented.
    let cases: [(Answer, Counter); 8] = [
        (Answer::Verdict(VerdictKind::Fork), |counted| &mut counted.fork),
        (Answer::Verdict(VerdictKind::Stale), |counted| &mut counted.stale),
        (Answer::Verdict(VerdictKind::Redelivered), |counted| &mut counted.custody.redelivered),
        (Answer::Refused(SPENT), |counted| &mut counted.spent),
        (Answer::Refused(UNAVAILABLE), |counted| &mut counted.unavailable_stream),
        // `claim` counts refusals at a slot's share of the pool, which is one of the limits on capacity.
        (Answer::Refused(CAPACITY), |counted| &mut counted.stream_capacity_exceeded.claim),
        (Answer::Refused(CUSTODY_FULL), |counted| &mut counted.custody.refused_full),
        (Answer::Refused("quota-clock-regressed"), |counted| {
            &mut counted.quota.arithmetic_failure[Class::Application.index()]
        }),
    ];
    for (answer, counter) in cases {
        let mut counted = EngineCounters::default();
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
        for count in [0, 1] {
            let mut ledger = ledger();
            ledger.reservation_refused(RECEIVER, refusal);
            let mut counted = EngineCounters::default();
            *counter(&mut counted) += count;
            ledger.view.counters.insert(NodeId(RECEIVER), counted);
            assert_eq!(ledger.finish().len(), usize::from(count == 0), "{refusal:?} counted {count}");
        }
    }
}

#[test]
fn mail_that_is_taken_is_counted_once() {
    let steps = [MailStep::Taking, MailStep::Taken];
    // A take that has only started may or may not be counted yet.
    for (steps_done, min_count, max_count) in [(0, 0, 0), (1, 0, 1), (2, 1, 1)] {
        for taken in 0..3 {
            let mut ledger = ledger();
            for step in &steps[..steps_done] {
                ledger.mail_step(&with_sequence(1), *step);
            }
            let mut counted = EngineCounters::default();
            counted.custody.taken = taken;
            ledger.view.counters.insert(NodeId(RECEIVER), counted);
            // The checker reads the counters only of nodes that it has seen, so add an arrival.
            request(&mut ledger, 9, Some(Answer::Verdict(VerdictKind::First)));
            let is_in_range = (min_count..=max_count).contains(&taken);
            assert_eq!(
                ledger.finish().len(),
                usize::from(!is_in_range),
                "{steps_done} steps, counted {taken}"
            );
        }
    }
}

#[test]
fn counters_are_checked_at_a_crash_and_restart_from_zero() {
    // One replay is refused before the crash and none after it, so the counter must show 1 and then 0.
    for (count_at_crash, count_at_end, expected_violations) in [(1, 0, 0), (0, 0, 1), (1, 1, 1), (2, 1, 2)] {
        let mut ledger = ledger();
        request(&mut ledger, 1, REPLAY);
        ledger.view.counters.insert(NodeId(RECEIVER), counters_with_replays(count_at_crash));
        ledger.crashed(RECEIVER, Death::Process);
        ledger.view.counters.insert(NodeId(RECEIVER), counters_with_replays(count_at_end));
        assert_eq!(ledger.finish().len(), expected_violations, "{count_at_crash}, then {count_at_end}");
    }
}

#[test]
fn counters_are_checked_when_faults_end_and_a_mismatch_is_reported_once() {
    let mut ledger = ledger();
    request(&mut ledger, 1, REPLAY);
    ledger.view.counters.insert(NodeId(RECEIVER), counters_with_replays(0));
    // The counter should be 1. It is wrong both when the faults end and, with another value, when the run
    // ends.
    ledger.event(&Event::World(World::Quiesced));
    ledger.view.counters.insert(NodeId(RECEIVER), counters_with_replays(5));
    assert_eq!(ledger.finish().len(), 1);
}
