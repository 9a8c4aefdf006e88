//! Passing and violating call histories for the reference model of receipts.

use super::*;
use crate::protections::receipts::calls::SendResult;
use groundhog_engine::receipts::deferred::GaveUp;
use groundhog_engine::receipts::waits::NoPlace;
use groundhog_engine::receipts::{Jitter, Message};

const PEER: Did = Did([1; 20]);
const RECORDED: Result<Received, Dropped> = Ok(Received::Recorded);
const DUPLICATE: Result<Received, Dropped> = Ok(Received::Duplicate);

/// A call and its time in milliseconds.
type Timed = (u64, Call);

fn config() -> Config {
    let config = serde_json::json!({
        "handler_ms": 0, "failing_per_mille": 0, "hanging_per_mille": 0, "openings_per_mille": 0,
        "ordinary_per_mille": 0, "mobile_nodes": 0, "handlers": 1, "waits": 1, "seen_capacity": 2,
        "deferred_capacity": 1, "deferred_ceiling_ms": 500, "introductions_per_s": 2, "introduction_burst": 1,
    });
    serde_json::from_value(config).unwrap()
}

fn message(n: u8) -> Message {
    Message { kind: Kind::Ordinary, id: engine::MessageId([n; 16]), body: CopyTag(n.into()).appended_to(&[]) }
}

fn first_attempt(n: u8) -> Attempt {
    Attempt { peer: PEER, message: message(n).id, number: 1 }
}

fn send(n: u8) -> Call {
    Call::Send { to: PEER, message: message(n), jitter: Jitter([u16::MAX, 0]) }
}

fn write(message: Message, attempt: u32) -> Call {
    Call::Write { to: PEER, frame: Some(Frame::Message { message, attempt }) }
}

fn receive(frame: Frame, verdict: Result<Received, Dropped>) -> Call {
    Call::Receive { from: Sender::Bound(PEER), frame: Some(frame), verdict }
}

fn arrive(n: u8, verdict: Result<Received, Dropped>) -> Call {
    receive(Frame::Message { message: message(n), attempt: 1 }, verdict)
}

fn write_receipt(n: u8) -> Call {
    Call::Write { to: PEER, frame: Some(Frame::Receipt { id: message(n).id, attempt: 1 }) }
}

fn receipt_ended(n: u8, began_ms: u64, result: WriteResult) -> Call {
    let frame = Some(Frame::Receipt { id: message(n).id, attempt: 1 });
    Call::WriteEnded { to: PEER, frame, began: Duration::from_millis(began_ms), result }
}

/// A message arrives, and its receipt is written at once.
fn answered(n: u8, ms: u64) -> [Timed; 3] {
    [arrive(n, RECORDED), write_receipt(n), receipt_ended(n, ms, WriteResult::Written)].map(|call| (ms, call))
}

fn handle(n: u8) -> Call {
    Call::Handle { from: PEER, message: message(n) }
}

fn not_yet(n: u8) -> Call {
    Call::HandlerEnded { copy: CopyTag(n.into()), result: Handled::NotYet }
}

fn model_after(history: &[Timed]) -> DeviceModel {
    let mut model = DeviceModel::new(&config(), NodeId(0));
    for (ms, call) in history {
        model.check(&config(), call, Duration::from_millis(*ms)).unwrap();
    }
    model
}

/// After `history`, the model must accept `right` and reject `wrong`.
#[track_caller]
fn assert_expects(history: &[Timed], right: Timed, wrong: Timed) {
    let check = |(ms, call)| model_after(history).check(&config(), &call, Duration::from_millis(ms));
    check(right).unwrap();
    check(wrong).unwrap_err();
}

#[test]
fn the_wait_table_is_full_until_a_send_ends() {
    let ended = |n, result| (0, Call::SendEnded { to: PEER, id: message(n).id, result });
    let refused = ended(2, SendResult::Refused(NoPlace::WaitsFull { limit: 1 }));
    let mut history = vec![(0, send(1)), (0, write(message(1), 1)), (0, send(2))];
    assert_expects(&history, refused.clone(), (0, write(message(2), 1)));
    history.insert(2, ended(1, SendResult::Cancelled));
    assert_expects(&history, (0, write(message(2), 1)), refused);
}

#[test]
fn windows_retries_and_payloads_are_exact() {
    let history = [(0, send(1)), (0, write(message(1), 1))];
    let receipt = receive(Frame::Receipt { id: message(1).id, attempt: 1 }, Ok(Received::Acknowledged));
    assert_expects(&history, (4_999, receipt.clone()), (5_000, receipt));
    let retry = |ms| (ms, write(message(1), 2));
    let altered = write(Message { body: "altered".into(), ..message(1) }, 2);
    for wrong in [retry(7_199), retry(7_201), (7_200, altered)] {
        assert_expects(&history, retry(7_200), wrong);
    }
}

#[test]
fn the_rate_limit_is_neither_exceeded_nor_enforced_early() {
    let reply = |n, verdict| {
        receive(Frame::Message { message: Message { kind: Kind::Reply, ..message(n) }, attempt: 1 }, verdict)
    };
    let history = [(0, reply(1, RECORDED))];
    let limited = Err(Dropped::IntroductionRateExhausted);
    assert_expects(&history, (499, reply(2, limited)), (499, reply(2, RECORDED)));
    assert_expects(&history, (500, reply(2, RECORDED)), (500, reply(2, limited)));
}

#[test]
fn the_least_recently_seen_attempt_is_evicted() {
    let history = [(1, RECORDED), (2, RECORDED), (1, DUPLICATE), (3, RECORDED)]
        .map(|(n, verdict)| (0, arrive(n, verdict)));
    assert_expects(&history, (0, arrive(1, DUPLICATE)), (0, arrive(1, RECORDED)));
    assert_expects(&history, (0, arrive(2, RECORDED)), (0, arrive(2, DUPLICATE)));
}

#[test]
fn handlers_and_deferrals_stay_within_their_limits() {
    let audit = |n, reason| Call::Audit { attempt: first_attempt(n), reason };
    let full = audit(2, GaveUp::QueueFull { capacity: 1 });
    let mut history = answered(1, 0).to_vec();
    history.push((0, handle(1)));
    assert_expects(&[&history[..], &answered(2, 0)].concat(), (0, not_yet(1)), (0, handle(2)));
    history.push((0, not_yet(1)));
    assert_expects(&history, (500, handle(1)), (1_000, handle(1)));
    let overflow = [&history[..], &answered(2, 0), &[(0, handle(2)), (0, not_yet(2))]].concat();
    assert_expects(&overflow, (0, full.clone()), (500, handle(2)));
    let expired = audit(1, GaveUp::Expired { ceiling: Duration::from_millis(500) });
    history.extend([handle(1), not_yet(1), expired].map(|call| (500, call)));
    history.extend(answered(2, 500));
    history.extend([(500, handle(2)), (500, not_yet(2))]);
    assert_expects(&history, (1_000, handle(2)), (500, full));
}

#[test]
fn the_end_of_a_run_reveals_stuck_work_and_wrong_counters() {
    let passes = |call, counters| {
        model_after(&[(0, call)]).check_end(&config(), counters, Duration::from_secs(6)).is_ok()
    };
    assert!(passes(Call::AuditFailed, Counters { audits_lost: 1, ..Counters::default() }));
    for call in [Call::AuditFailed, send(1), arrive(1, RECORDED)] {
        assert!(!passes(call, Counters::default()));
    }
}

#[test]
fn a_receipt_is_written_at_once_and_given_up_after_one_window() {
    let history = [(0, arrive(1, RECORDED)), (0, write_receipt(1))];
    assert_expects(&history[..1], (0, write_receipt(1)), (1, write_receipt(1)));
    let given_up = |ms| (ms, receipt_ended(1, 0, WriteResult::Dropped));
    for wrong_ms in [4_999, 5_001] {
        assert_expects(&history, given_up(5_000), given_up(wrong_ms));
    }
}

#[test]
fn a_handler_starts_as_soon_as_its_receipt_is_written() {
    let history = answered(1, 0);
    assert_expects(&history, (0, handle(1)), (1, handle(1)));
    assert_expects(&history[..2], history[2].clone(), (0, handle(1)));
}

#[test]
fn queued_handlers_start_in_order() {
    let done = |n: u8| (9, Call::HandlerEnded { copy: CopyTag(n.into()), result: Handled::Done });
    let queued =
        [&answered(1, 0)[..], &[(0, handle(1))], &answered(2, 1), &answered(3, 2), &[done(1)]].concat();
    let after = |first| model_after(&[&queued[..], &[(9, handle(first)), done(first)]].concat());
    let now = Duration::from_millis(9);
    after(2).check(&config(), &handle(3), now).unwrap();
    assert!(after(3).check(&config(), &handle(2), now).unwrap_err().contains("overtake"));
}
