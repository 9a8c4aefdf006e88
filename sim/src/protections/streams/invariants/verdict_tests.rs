//! Tests of `streams/verdict`.

use super::*;
use crate::invariants::EffectCause;
use crate::plan::DiskOperation;
use crate::protections::streams::event::{Observed, World};
use crate::protections::streams::invariants::fake::{
    COPY, HONEST, Image, Ledger, receiver_record, record_of, short_lived, transaction,
};
use groundhog_engine::host::disk::DiskErrorKind;

fn ledger() -> Ledger {
    Ledger::checking(Verdict::ID, Ledger::plan())
}

fn sent(sequence: u64) -> Transaction {
    transaction(1, 3, sequence, u8::try_from(sequence + 1).unwrap())
}

fn judged(ledger: &mut Ledger, sequence: u64, verdict: VerdictKind) {
    ledger.admitted(3, &sent(sequence), COPY, verdict);
}

fn disk_error(ledger: &mut Ledger) {
    let node = NodeId(3);
    let life = ledger.life(3);
    let error = Some(DiskErrorKind::Io);
    let operation = DiskOperation::Flush;
    ledger.event(&Event::World(World::DiskAnswered {
        node,
        life,
        number: 0,
        operation,
        bytes: 0,
        error,
        injected: true,
    }));
}

fn abandoned(ledger: &mut Ledger, sequence: u64) {
    let node = NodeId(3);
    let life = ledger.life(3);
    ledger.event(&Event::Seen(Observed::AdmissionAbandoned {
        message: None,
        node,
        life,
        transaction: sent(sequence),
    }));
}

#[test]
fn verdicts_follow_from_what_arrived() {
    let mut good = ledger();
    judged(&mut good, 5, VerdictKind::First);
    judged(&mut good, 7, VerdictKind::Advance);
    judged(&mut good, 6, VerdictKind::Late);
    judged(&mut good, 6, VerdictKind::Replay);
    good.admitted(3, &transaction(1, 3, 6, 99), COPY, VerdictKind::Fork);
    judged(&mut good, 90, VerdictKind::Advance);
    judged(&mut good, 7, VerdictKind::Stale);
    assert_eq!(good.finish(), Vec::<String>::new());

    let mut bad = ledger();
    judged(&mut bad, 5, VerdictKind::First);
    judged(&mut bad, 5, VerdictKind::Advance);
    judged(&mut bad, 5, VerdictKind::Advance);
    assert_eq!(
        bad.finish(),
        ["node 3 judged n1->n3/application#5 as advance, but earlier arrivals make it replay"]
    );
}

#[test]
fn failed_and_refused_admissions_leave_the_window_unchanged() {
    for (answer, is_violation) in
        [(Answer::FailedBatch, false), (Answer::Refused("stream-unavailable"), false)]
    {
        for (verdict, is_violation) in [(VerdictKind::Advance, is_violation), (VerdictKind::Replay, true)] {
            let mut ledger = ledger();
            judged(&mut ledger, 5, VerdictKind::First);
            ledger.arrived(3, &sent(6), HONEST);
            ledger.answered(3, &sent(6), HONEST, answer);
            judged(&mut ledger, 6, verdict);
            assert_eq!(ledger.finish().len(), usize::from(is_violation), "{answer:?} {verdict:?}");
        }
    }
}

#[test]
fn answers_may_come_in_another_order_than_arrivals() {
    let mut ledger = ledger();
    for sequence in [5, 6, 7] {
        ledger.arrived(3, &sent(sequence), HONEST);
    }
    ledger.answered(3, &sent(7), HONEST, Answer::Verdict(VerdictKind::Advance));
    ledger.answered(3, &sent(5), HONEST, Answer::Verdict(VerdictKind::First));
    ledger.answered(3, &sent(6), HONEST, Answer::Verdict(VerdictKind::Advance));
    ledger.arrived(3, &sent(8), COPY);
    ledger.arrived(3, &sent(8), COPY);
    ledger.answered(3, &sent(8), COPY, Answer::Verdict(VerdictKind::Replay));
    ledger.answered(3, &sent(8), COPY, Answer::Verdict(VerdictKind::Advance));
    assert_eq!(ledger.finish(), Vec::<String>::new());
}

#[test]
fn an_abandoned_admission_counts_unless_the_disk_had_an_error() {
    for (error, again, is_violation) in [
        (false, VerdictKind::Replay, false),
        (false, VerdictKind::Late, true),
        (true, VerdictKind::Replay, false),
        (true, VerdictKind::Late, false),
        (true, VerdictKind::Stale, true),
    ] {
        let mut ledger = ledger();
        judged(&mut ledger, 5, VerdictKind::First);
        ledger.arrived(3, &sent(6), HONEST);
        abandoned(&mut ledger, 6);
        if error {
            disk_error(&mut ledger);
        }
        judged(&mut ledger, 7, VerdictKind::Advance);
        judged(&mut ledger, 6, again);
        assert_eq!(ledger.finish().len(), usize::from(is_violation), "{error} {again:?}");
    }
}

#[test]
fn after_a_restart_the_window_is_the_one_on_disk() {
    for (image, verdict, is_violation) in [
        (Image::Window(1, (1, 3), vec![(5, 6)]), VerdictKind::Replay, false),
        (Image::Window(1, (1, 3), vec![(5, 6)]), VerdictKind::First, true),
        (Image::Absent, VerdictKind::First, false),
        (Image::Torn, VerdictKind::First, true),
    ] {
        let mut ledger = ledger();
        judged(&mut ledger, 5, VerdictKind::First);
        ledger.arrived(3, &sent(6), HONEST);
        ledger.view.set_durable(3, receiver_record(1, 3), image.clone());
        ledger.restarted(3);
        judged(&mut ledger, 5, verdict);
        assert_eq!(ledger.finish().len(), usize::from(is_violation), "{image:?} {verdict:?}");
    }
}

/// A stream that is spent after 4,000 ms admits sequence 5. The node reads `clocks` at later admissions, and
/// at the last one gives `verdict` to the long-lived sequence 6. Returns the number of violations.
fn next_of_a_spent_stream(clocks: &[u64], verdict: VerdictKind) -> usize {
    let mut ledger = ledger();
    ledger.admitted(3, &short_lived(1, 3, 5), COPY, VerdictKind::First);
    let (last, before) = clocks.split_last().unwrap();
    before.iter().for_each(|clock| ledger.clock_shows(*clock));
    let next = Transaction { expires: WallMs(50_000), ..short_lived(1, 3, 6) };
    ledger.arrived_at(3, WallMs(*last), &next, COPY);
    ledger.answered(3, &next, COPY, Answer::Verdict(verdict));
    // Whether or not the stream started again, sequence 6 is now in its window.
    ledger.arrived_at(3, WallMs(*last), &next, COPY);
    ledger.answered(3, &next, COPY, Answer::Verdict(VerdictKind::Replay));
    ledger.finish().len()
}

#[test]
fn a_stream_starts_again_once_it_is_spent() {
    for (clocks, verdict, expected_violations) in [
        (&[4_000][..], VerdictKind::Advance, 0),
        (&[4_000], VerdictKind::First, 1),
        (&[4_001], VerdictKind::First, 0),
        (&[4_001], VerdictKind::Advance, 1),
        (&[4_001, 4_000], VerdictKind::First, 0),
        (&[4_001, 4_000], VerdictKind::Advance, 0),
        (&[4_001, 4_000], VerdictKind::Late, 1),
    ] {
        assert_eq!(next_of_a_spent_stream(clocks, verdict), expected_violations, "{clocks:?} {verdict:?}");
    }
}

#[test]
fn a_restored_stream_keeps_its_spent_time() {
    for (clock, verdict, expected_violations) in [
        (4_000, VerdictKind::Replay, 0),
        (4_000, VerdictKind::First, 1),
        (4_001, VerdictKind::First, 0),
        (4_001, VerdictKind::Replay, 1),
    ] {
        let mut ledger = ledger();
        let sent = short_lived(1, 3, 5);
        ledger.view.set_durable(3, record_of(&sent), Image::ShortLived(1, (1, 3), vec![(5, 5)]));
        ledger.arrived_at(3, WallMs(clock), &sent, COPY);
        ledger.answered(3, &sent, COPY, Answer::Verdict(verdict));
        assert_eq!(ledger.finish().len(), expected_violations, "{clock} {verdict:?}");
    }
}

#[test]
fn a_failed_retirement_is_rolled_back() {
    let mut ledger = ledger();
    ledger.admitted(3, &short_lived(1, 3, 5), COPY, VerdictKind::First);
    let next = Transaction { expires: WallMs(50_000), ..short_lived(1, 3, 6) };
    ledger.arrived_at(3, WallMs(4_001), &next, COPY);
    ledger.answered(3, &next, COPY, Answer::FailedBatch);
    // The clock was set back meanwhile.
    ledger.admitted(3, &next, COPY, VerdictKind::Advance);
    assert_eq!(ledger.finish(), Vec::<String>::new());
}

#[test]
fn a_boot_is_judged_by_what_it_read_whatever_happens_to_the_record_later() {
    for (left, restarts, verdict, violations) in [
        (Image::Absent, false, VerdictKind::Replay, 0),
        (Image::Absent, false, VerdictKind::First, 1),
        (Image::Absent, true, VerdictKind::First, 0),
        (Image::Torn, false, VerdictKind::Replay, 0),
        (Image::Torn, false, VerdictKind::First, 1),
        (Image::Torn, true, VerdictKind::Replay, 1),
    ] {
        let mut ledger = ledger();
        ledger.view.set_durable(3, receiver_record(1, 3), Image::Window(1, (1, 3), vec![(5, 6)]));
        ledger.restarted(3);
        ledger.apply_fault(3, receiver_record(1, 3), EffectCause::Operator, left.clone());
        if restarts {
            ledger.restarted(3);
        }
        judged(&mut ledger, 5, verdict);
        assert_eq!(ledger.finish().len(), violations, "{left:?} {restarts} {verdict:?}");
    }
}
