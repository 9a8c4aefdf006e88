//! Passing and violating call histories for the reference model of receipts.
//!
//! A history is a list of calls, each with its time in milliseconds. All frames come from `PEER`, whose
//! identity is proven (`Sender::Bound`).
//!
//! The helpers that build calls take a message number, which determines the message's id and its [`CopyTag`].
//! All messages are ordinary unless a test changes that, so their receipt window is 5 s.

use super::device::DeviceModel;
use crate::receipts::Config;
use crate::receipts::calls::{Call, Connections, CopyTag, FailureCounts, SendResult, WriteResult};
use groundhog_core::units::NodeId;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{
    Attempt, ConnectionId, Dropped, GaveUp, Handled, Kind, Message, MessageId, NoPlace, Received, Sender,
};
use std::time::Duration;

const PEER: Did = Did([1; 20]);
const RECORDED: Result<Received, Dropped> = Ok(Received::Recorded);
const DUPLICATE: Result<Received, Dropped> = Ok(Received::Duplicate);

/// A call and its time in milliseconds.
type TimedCall = (u64, Call);

/// Small limits: one handler, one send in the wait table, two attempts in the seen table, one deferred
/// message for up to 500 ms, and one introduction every 500 ms.
fn config() -> Config {
    let config = serde_json::json!({
        "handler_ms": 0, "failing_per_mille": 0, "hanging_per_mille": 0, "openings_per_mille": 0,
        "ordinary_per_mille": 0, "mobile_nodes": 0, "handlers": 1, "waits": 1, "seen_capacity": 2,
        "deferred_capacity": 1, "deferred_ceiling_ms": 500, "introductions_per_s": 2, "introduction_burst": 1,
    });
    serde_json::from_value(config).unwrap()
}

fn message(number: u8) -> Message {
    Message {
        kind: Kind::Ordinary,
        id: MessageId([number; 16]),
        body: CopyTag(number.into()).appended_to(&[]),
    }
}

fn first_attempt(number: u8) -> Attempt {
    Attempt { peer: PEER, message: message(number).id, number: 1 }
}

fn send(number: u8) -> Call {
    Call::Send { to: PEER, message: message(number) }
}

fn write_attempt(message: Message, attempt: u32) -> Call {
    Call::Write {
        to: PEER,
        frame: Some(Frame::Message { message, attempt }),
        connections: Connections::default(),
    }
}

fn receive(frame: Frame, verdict: Result<Received, Dropped>) -> Call {
    Call::Receive { from: Sender::Bound(PEER), frame: Some(frame), verdict }
}

/// The first attempt of a message arrives, and the engine returns `verdict`.
fn arrive(number: u8, verdict: Result<Received, Dropped>) -> Call {
    receive(Frame::Message { message: message(number), attempt: 1 }, verdict)
}

fn write_receipt(number: u8) -> Call {
    let frame = Some(Frame::Receipt { id: message(number).id, attempt: 1 });
    Call::Write { to: PEER, frame, connections: Connections::default() }
}

fn receipt_write_ended(number: u8, began_ms: u64, result: WriteResult) -> Call {
    let frame = Some(Frame::Receipt { id: message(number).id, attempt: 1 });
    Call::WriteEnded { to: PEER, frame, began: Duration::from_millis(began_ms), result }
}

/// A message arrives, and its receipt is written at once.
fn arrive_and_answer(number: u8, ms: u64) -> [TimedCall; 3] {
    [arrive(number, RECORDED), write_receipt(number), receipt_write_ended(number, ms, WriteResult::Written)]
        .map(|call| (ms, call))
}

fn start_handler(number: u8) -> Call {
    Call::Handle { from: PEER, message: message(number) }
}

fn handler_defers(number: u8) -> Call {
    Call::HandlerEnded { copy: CopyTag(number.into()), result: Handled::NotYet }
}

/// The model after `history`. Panics if it rejects a call.
fn model_after(history: &[TimedCall]) -> DeviceModel {
    let mut model = DeviceModel::new(&config(), NodeId(0));
    for (ms, call) in history {
        model.check(&config(), call, Duration::from_millis(*ms)).unwrap();
    }
    model
}

/// After `history`, the model must accept `accepted` and reject `rejected`.
#[track_caller]
fn assert_accepts_and_rejects(history: &[TimedCall], accepted: TimedCall, rejected: TimedCall) {
    let check = |(ms, call)| model_after(history).check(&config(), &call, Duration::from_millis(ms));
    check(accepted).unwrap();
    check(rejected).unwrap_err();
}

#[test]
fn the_wait_table_is_full_until_a_send_ends() {
    let send_ends = |number, result| Call::SendEnded { to: PEER, id: message(number).id, result };
    let refused = (0, send_ends(2, SendResult::Refused(NoPlace::WaitsFull { limit: 1 })));
    // Message 1 fills the wait table, so message 2 must be refused.
    let mut history = vec![(0, send(1)), (0, write_attempt(message(1), 1)), (0, send(2))];
    assert_accepts_and_rejects(&history, refused.clone(), (0, write_attempt(message(2), 1)));
    // If message 1 is cancelled before that send, message 2 must be written.
    history.insert(2, (0, send_ends(1, SendResult::Cancelled)));
    assert_accepts_and_rejects(&history, (0, write_attempt(message(2), 1)), refused);
}

#[test]
fn windows_retries_and_payloads_are_exact() {
    let history = [(0, send(1)), (0, write_attempt(message(1), 1))];
    // The window closes at 5,000 ms.
    let receipt = receive(Frame::Receipt { id: message(1).id, attempt: 1 }, Ok(Received::Acknowledged));
    assert_accepts_and_rejects(&history, (4_999, receipt.clone()), (5_000, receipt));
    // The retry follows the window, a delay of 2 s, and up to 200 ms of jitter.
    let retry = |ms| (ms, write_attempt(message(1), 2));
    let altered = write_attempt(Message { body: "altered".into(), ..message(1) }, 2);
    for (accepted_ms, rejected) in [(7_000, retry(6_999)), (7_200, retry(7_201)), (7_100, (7_100, altered))] {
        assert_accepts_and_rejects(&history, retry(accepted_ms), rejected);
    }
}

#[test]
fn a_full_table_may_refuse_a_repeated_send_for_either_reason() {
    let history = [(0, send(1)), (0, write_attempt(message(1), 1)), (0, send(1))];
    let id = message(1).id;
    for refusal in [NoPlace::AlreadyWaiting { message: id }, NoPlace::WaitsFull { limit: 1 }] {
        let refused = Call::SendEnded { to: PEER, id, result: SendResult::Refused(refusal) };
        assert_accepts_and_rejects(&history, (0, refused), (0, write_attempt(message(1), 1)));
    }
}

#[test]
fn the_rate_limit_is_neither_exceeded_nor_enforced_early() {
    let reply = |number, verdict| {
        receive(
            Frame::Message { message: Message { kind: Kind::Reply, ..message(number) }, attempt: 1 },
            verdict,
        )
    };
    // The first reply takes the only token, which is refilled after 500 ms.
    let history = [(0, reply(1, RECORDED))];
    let limited = Err(Dropped::IntroductionRateExhausted);
    assert_accepts_and_rejects(&history, (499, reply(2, limited)), (499, reply(2, RECORDED)));
    assert_accepts_and_rejects(&history, (500, reply(2, RECORDED)), (500, reply(2, limited)));
}

#[test]
fn the_least_recently_seen_attempt_is_evicted() {
    // The duplicate renews message 1, so message 3 evicts message 2.
    let history = [arrive(1, RECORDED), arrive(2, RECORDED), arrive(1, DUPLICATE), arrive(3, RECORDED)]
        .map(|call| (0, call));
    assert_accepts_and_rejects(&history, (0, arrive(1, DUPLICATE)), (0, arrive(1, RECORDED)));
    assert_accepts_and_rejects(&history, (0, arrive(2, RECORDED)), (0, arrive(2, DUPLICATE)));
}

/// The message arrives and is answered, and its handler starts and defers it, all at `ms`.
fn arrive_and_defer(number: u8, ms: u64) -> Vec<TimedCall> {
    let mut history = arrive_and_answer(number, ms).to_vec();
    history.extend([(ms, start_handler(number)), (ms, handler_defers(number))]);
    history
}

/// The engine gives up on a message because the deferred queue, which holds one message, is full.
fn audit_queue_full(number: u8) -> Call {
    Call::Audit { attempt: first_attempt(number), reason: GaveUp::QueueFull { capacity: 1 } }
}

#[test]
fn a_second_handler_waits_for_the_running_one() {
    // The only permitted handler is busy with message 1 when message 2 arrives.
    let mut history = arrive_and_answer(1, 0).to_vec();
    history.push((0, start_handler(1)));
    history.extend(arrive_and_answer(2, 0));
    assert_accepts_and_rejects(&history, (0, handler_defers(1)), (0, start_handler(2)));
}

#[test]
fn a_deferred_handler_runs_again_at_the_time_limit() {
    // The limit of 500 ms comes before the usual interval of one second has passed.
    let history = arrive_and_defer(1, 0);
    assert_accepts_and_rejects(&history, (500, start_handler(1)), (1_000, start_handler(1)));
}

#[test]
fn a_message_is_abandoned_if_the_deferred_queue_is_full() {
    // Message 1 fills the queue, so message 2 must be abandoned at once instead of running again at 500 ms.
    let history = [arrive_and_defer(1, 0), arrive_and_defer(2, 0)].concat();
    assert_accepts_and_rejects(&history, (0, audit_queue_full(2)), (500, start_handler(2)));
}

#[test]
fn an_expired_message_frees_its_place_in_the_deferred_queue() {
    // Message 1 is deferred at 0 ms. At its limit of 500 ms, its handler defers it once more, so it expires.
    let mut history = arrive_and_defer(1, 0);
    let reason = GaveUp::Expired { ceiling: Duration::from_millis(500) };
    let expired = Call::Audit { attempt: first_attempt(1), reason };
    history.extend([start_handler(1), handler_defers(1), expired].map(|call| (500, call)));
    // Message 2 is deferred at 500 ms and finds room, so it runs again at its own limit, 500 ms later.
    history.extend(arrive_and_defer(2, 500));
    assert_accepts_and_rejects(&history, (1_000, start_handler(2)), (500, audit_queue_full(2)));
}

#[test]
fn the_end_of_a_run_reveals_stuck_work_and_wrong_counters() {
    // The run ends after one call and 6 s, which is longer than a window.
    let passes = |call, counters| {
        model_after(&[(0, call)]).check_progress(&config(), counters, Duration::from_secs(6)).is_ok()
    };
    assert!(passes(
        Call::AuditEnded { is_written: false },
        FailureCounts { audits_lost: 1, ..FailureCounts::default() }
    ));
    // These leave an uncounted failure, a send that was never written, and a message without a receipt.
    for call in [Call::AuditEnded { is_written: false }, send(1), arrive(1, RECORDED)] {
        assert!(!passes(call, FailureCounts::default()));
    }
}

#[test]
fn a_receipt_is_written_at_once_and_given_up_after_one_window() {
    let history = [(0, arrive(1, RECORDED)), (0, write_receipt(1))];
    // After the arrival alone, the write must start at 0 ms. A delay of 1 ms is too long.
    assert_accepts_and_rejects(&history[..1], (0, write_receipt(1)), (1, write_receipt(1)));
    // A write that hangs must be given up exactly one window after it began.
    let given_up = |ms| (ms, receipt_write_ended(1, 0, WriteResult::Dropped));
    for rejected_ms in [4_999, 5_001] {
        assert_accepts_and_rejects(&history, given_up(5_000), given_up(rejected_ms));
    }
}

#[test]
fn a_handler_starts_as_soon_as_its_receipt_is_written() {
    let history = arrive_and_answer(1, 0);
    assert_accepts_and_rejects(&history, (0, start_handler(1)), (1, start_handler(1)));
    // The handler must not start while the write of the receipt is still in progress.
    let [arrival, write_starts, write_ends] = history;
    assert_accepts_and_rejects(&[arrival, write_starts], write_ends, (0, start_handler(1)));
}

#[test]
fn queued_handlers_start_in_order() {
    // Messages 2 and 3 queue up behind the handler of message 1, which ends at 9 ms.
    let done = |number: u8| (9, Call::HandlerEnded { copy: CopyTag(number.into()), result: Handled::Done });
    let queued = [
        &arrive_and_answer(1, 0)[..],
        &[(0, start_handler(1))],
        &arrive_and_answer(2, 1),
        &arrive_and_answer(3, 2),
        &[done(1)],
    ]
    .concat();
    let model_after_handling =
        |number| model_after(&[&queued[..], &[(9, start_handler(number)), done(number)]].concat());
    // The model notices a wrong order only when the handler that was overtaken starts.
    let now = Duration::from_millis(9);
    model_after_handling(2).check(&config(), &start_handler(3), now).unwrap();
    assert!(
        model_after_handling(3).check(&config(), &start_handler(2), now).unwrap_err().contains("overtake")
    );
}

#[test]
fn the_second_before_a_rerun_may_include_the_previous_run() {
    let mut config = config();
    config.timing.deferred_ceiling_ms = 5_000;
    let mut history = arrive_and_answer(1, 0).to_vec();
    history.extend([(0, start_handler(1)), (100, handler_defers(1))]);
    for (rerun_ms, is_allowed) in [(999, false), (1_000, true), (1_100, true), (1_101, false)] {
        let mut model = DeviceModel::new(&config, NodeId(0));
        for (ms, call) in &history {
            model.check(&config, call, Duration::from_millis(*ms)).unwrap();
        }
        let result = model.check(&config, &start_handler(1), Duration::from_millis(rerun_ms));
        assert_eq!(result.is_ok(), is_allowed, "{rerun_ms}");
    }
}

fn reply() -> Message {
    Message { kind: Kind::Reply, ..message(1) }
}

fn write_on(chosen: Option<u64>, current: u64, frame: Frame) -> Call {
    let connections = Connections { chosen: chosen.map(ConnectionId), current: Some(ConnectionId(current)) };
    Call::Write { to: PEER, frame: Some(frame), connections }
}

fn receive_on(connection: u64, frame: Frame, verdict: Result<Received, Dropped>) -> Call {
    Call::Receive { from: Sender::ClaimedOn(PEER, ConnectionId(connection)), frame: Some(frame), verdict }
}

#[test]
fn the_retry_of_a_reply_and_its_receipt_use_the_new_connection() {
    let attempt = |attempt| Frame::Message { message: reply(), attempt };
    let mut history =
        vec![(0, Call::Send { to: PEER, message: reply() }), (0, write_on(Some(0), 0, attempt(1)))];
    let retry = |chosen| (12_000, write_on(chosen, 7, attempt(2)));
    assert_accepts_and_rejects(&history, retry(Some(7)), retry(Some(0)));
    assert_accepts_and_rejects(&history, retry(Some(7)), retry(None));
    history.push(retry(Some(7)));
    let receipt = Frame::Receipt { id: reply().id, attempt: 2 };
    let acknowledged_on =
        |connection| (12_001, receive_on(connection, receipt.clone(), Ok(Received::Acknowledged)));
    assert_accepts_and_rejects(&history, acknowledged_on(7), acknowledged_on(0));
}

#[test]
fn a_reply_is_answered_on_the_connection_that_has_carried_it() {
    let history = [(0, receive_on(3, Frame::Message { message: reply(), attempt: 1 }, RECORDED))];
    let answer = |chosen| (0, write_on(chosen, 7, Frame::Receipt { id: reply().id, attempt: 1 }));
    assert_accepts_and_rejects(&history, answer(Some(3)), answer(Some(7)));
    assert_accepts_and_rejects(&history, answer(Some(3)), answer(None));
}

#[test]
fn a_message_is_busy_only_while_others_can_fill_the_backlog() {
    let busy = |max_backlog| (0, Call::Busy { max_backlog });
    assert_accepts_and_rejects(&arrive_and_answer(1, 0), busy(1), busy(2));
}
