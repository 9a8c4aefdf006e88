//! The [random calls](crate::calls) of the receipts engine and its introductions, which reference models check.

mod device;
mod introductions;

use super::Config;
use super::calls::{CopyTag, Instance, ObservedReceipts, Observer, SendResult};
use super::edge_calls::CheckedCase;
use super::keys::RECEIPTS;
use super::timing::Timing;
use super::wire;
use crate::calls::arguments::{ARG, Argument};
use crate::calls::call::{Input, Step, Verb};
use crate::calls::caller::locked;
use crate::calls::engine::{Engine, Opener, Target, Unit};
use crate::calls::settings::{Setting, Settings};
use bytes::Bytes;
use device::{CalledDevice, OTHER_CONNECTION};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either, maybe_done, pending, ready, select};
use groundhog_engine::identity::{Did, signing::sha256};
use groundhog_engine::receipts::introduction::{Introductions, Nonce};
use groundhog_engine::receipts::waits::{MAX_JITTER, RETRY_DELAYS};
use groundhog_engine::receipts::{
    Attempt, Dropped, Jitter, Kind, Message, MessageId, ReceiptsConfig, Received, Sender, frame::Frame,
};
use std::num::NonZeroU64;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

pub const ENGINE: Engine = Engine {
    opening: Verb::OpenReceipts,
    content: &[BYTES, ARG.opening, ARG.reply, ARG.no_receipt],
    delivery: &[
        ARG.flipped_bit,
        ARG.other_network,
        ARG.defers,
        ARG.handler_ms,
        ARG.fails,
        ARG.deferrals,
        ARG.panics,
        ARG.panics_at_once,
        LOOKALIKE_BIT,
        ARG.connection,
        ARG.malformed,
        ARG.write_ms,
        ARG.write_fails,
        ARG.reconnects,
        ARG.shuts_down,
    ],
    other_calls: &[(
        Verb::Send,
        &[
            BYTES,
            ARG.opening,
            ARG.reply,
            ARG.no_receipt,
            ARG.jitter,
            ARG.write_ms,
            ARG.write_fails,
            ARG.resends,
            ARG.reconnects,
            ARG.lost_attempts,
            // These describe the receipt.
            ARG.flipped_bit,
            ARG.delay_ms,
            ARG.at_window_end,
            ARG.later_attempts,
            ARG.notice,
            LOOKALIKE_BIT,
            ARG.connection,
            ARG.malformed,
        ],
    )],
    // The lifetime and the number of invitations.
    constants: &[(Unit::Ms, 600_000), (Unit::Count, 256)],
    configure,
};

const BYTES: Argument = Argument { unit: Unit::UpTo(4_095), ..ARG.bytes };

/// The peer, the id and the number of an attempt.
const LOOKALIKE_BIT: Argument = Argument { unit: Unit::Bit(160 + 128 + 32), ..ARG.lookalike_bit };

/// This many consecutive sequences are the attempts of one id.
const ATTEMPTS: u64 = 3;

fn configure(settings: &mut Settings) -> Opener {
    let mut timing = Timing::default();
    timing.introduction_window_ms = settings.key(&RECEIPTS.introduction_window_ms);
    timing.ordinary_window_ms = settings.key(&RECEIPTS.ordinary_window_ms);
    timing.introduction_burst = settings.key(&RECEIPTS.introduction_burst);
    timing.deferred_ceiling_ms = settings.key(&RECEIPTS.deferred_ceiling_ms);
    timing.attempts = settings.key(&RECEIPTS.attempts);
    let config = Config {
        seen_capacity: settings.key(&RECEIPTS.seen_capacity),
        waits: settings.key(&RECEIPTS.waits),
        introductions_per_s: settings.key(&RECEIPTS.introductions_per_s),
        deferred_capacity: settings.key(&RECEIPTS.deferred_capacity),
        handlers: settings.read(Setting { range: 0..=4_096, ..Setting::new("handlers", 1_024) }),
        mobile_nodes: if settings.flag("mobile") { u32::MAX } else { 0 },
        timing,
        // Only the workload reads the rest.
        handler_ms: 0,
        failing_per_mille: 0,
        hanging_per_mille: 0,
        openings_per_mille: 0,
        ordinary_per_mille: 0,
        faults: Default::default(),
    };
    let max_backlog = settings.read(Setting::new("max_backlog", ReceiptsConfig::DEFAULT.max_backlog as i64));
    let names_connections = !settings.flag("unnamed_connections");
    Box::new(move |caller| {
        let observer = Observer::new(&caller.peer, Instance::Extra(caller.extra.unwrap_or(0)), config);
        let engine_config = ReceiptsConfig { max_backlog, ..config.engine_config(&caller.peer) };
        let host = caller.host();
        let device =
            CalledDevice::new(caller, observer.clone(), config.seen_capacity.get(), names_connections);
        let receipts = ObservedReceipts::new(&host, observer, device.clone(), engine_config);
        Box::pin(ready(Some(Arc::new(CalledReceipts { receipts, device, timing, copies: 0.into() }) as _)))
    })
}

fn kind_of(step: &Step) -> Kind {
    match (step.with.opening, step.with.reply) {
        (true, _) => Kind::Opening,
        (false, true) => Kind::Reply,
        (false, false) => Kind::Ordinary,
    }
}

fn lookalike(step: &Step, Attempt { mut peer, mut message, number }: Attempt) -> Attempt {
    let mut number = number.to_be_bytes();
    step.make_lookalike(&mut [&mut peer.0, &mut message.0, &mut number]);
    Attempt { peer, message, number: u32::from_be_bytes(number) }
}

/// A frame with an unknown type, with an unknown kind or a trailing byte, or truncated. `nth` selects which.
fn malformed(frame: &Frame, nth: u64) -> Bytes {
    const UNKNOWN_TAG: u8 = 3;
    let mut bytes = wire::encode(frame).to_vec();
    let body_length = if let Frame::Message { message, .. } = frame { message.body.len() } else { 0 };
    match (nth, frame) {
        (1, _) => bytes[0] = UNKNOWN_TAG,
        (2, Frame::Message { .. }) => bytes[1] = UNKNOWN_TAG,
        (2, _) => bytes.push(0),
        _ => bytes.truncate(nth as usize % (bytes.len() - body_length)),
    }
    bytes.into()
}

struct CalledReceipts {
    receipts: ObservedReceipts,
    device: CalledDevice,
    timing: Timing,
    /// The number of received messages.
    copies: AtomicU64,
}

impl CalledReceipts {
    fn sender(&self, step: &Step, from: Did) -> Sender {
        match step.with.connection.map(NonZeroU64::get) {
            Some(_) if !self.device.names_connections => Sender::Claimed(from),
            Some(1) => Sender::ClaimedOn(from, self.device.connection(from)),
            Some(_) => Sender::ClaimedOn(from, OTHER_CONNECTION),
            None if step.is_forged() => Sender::Claimed(from),
            None => Sender::Bound(from),
        }
    }

    /// A message arrives while the machine shuts down. No task can answer it, so the engine must drop it.
    fn shut_down(&self, input: &Input, from: Did, frame: &Frame) {
        let caller = &self.device.caller;
        caller.shut_down();
        let verdict = self.receipts.receive_unobserved(self.sender(&input.step, from), &wire::encode(frame));
        let actual = if verdict.is_ok() { "taken" } else { "dropped" };
        caller.peer.observe(&CheckedCase {
            case: "a message during a shutdown",
            actual,
            expected: "dropped",
        });
        caller.peer.exit_and_restart("shut-down");
    }

    fn deliver(&self, step: &Step, from: Did, frame: &Frame) -> Result<Received, Dropped> {
        let sender = self.sender(step, from);
        if let Some(nth) = step.with.malformed {
            let _ = self.receipts.receive(sender, &malformed(frame, nth.get()));
        }
        self.receipts.receive(sender, &wire::encode(frame))
    }

    fn receive(&self, input: &Input) -> Result<(), &'static str> {
        let Input { step, account, sequence, .. } = input;
        let caller = &self.device.caller;
        let keys = caller.keys_of(*account);
        let kind = kind_of(step);
        // The device finds a call by its body, so a forgery and a lookalike each need their own.
        let bit = step.with.lookalike_bit.map_or(0, |bit| bit.get() as u16).to_be_bytes();
        let padding = vec![0; step.with.bytes as usize];
        let mut body =
            Bytes::from([&input.unique_bytes()[..], &[step.is_forged().into()], &bit, &padding].concat());
        if kind == Kind::Reply {
            let nonce = Nonce(locked(&caller.history).invitations.answered_by(input).to_be_bytes());
            let invited = Introductions::new(keys.public().did(), step.network(), caller.peer.crypto());
            body = step.tampered(&invited.reply(&keys, caller.account, nonce, &body));
        }
        let body = match self.copies.fetch_add(1, Ordering::Relaxed) {
            // A missing tag reads as 0, so this copy can test an empty body.
            0 if kind == Kind::Ordinary => Bytes::new(),
            copy => CopyTag(copy).appended_to(&body),
        };
        let message = MessageId(u128::from(sequence / ATTEMPTS).to_be_bytes());
        let number = if step.with.no_receipt { 0 } else { (sequence % ATTEMPTS) as u32 + 1 };
        let Attempt { peer, message: id, number } =
            lookalike(step, Attempt { peer: keys.public().did(), message, number });
        self.device.state().writers.insert(id, Arc::clone(step));
        let frame = Frame::Message { message: Message { kind, id, body: body.clone() }, attempt: number };
        if step.with.reconnects {
            self.device.reconnect(peer);
        }
        if step.with.shuts_down {
            self.shut_down(input, peer, &frame);
            return Ok(());
        }
        if self.deliver(step, peer, &frame).map_err(|reason| reason.id())? != Received::Recorded {
            return Err("duplicate");
        }
        self.device.state().recorded.insert(CopyTag::removed_from(&body), input.clone());
        Ok(())
    }

    /// Delivers a lookalike of a receipt, if the call has one, and a copy on the previous connection, if there is one.
    /// Then come the receipt and a duplicate. Returns whether the receipt has ended its send.
    fn answer(&self, step: &Step, receipt: Attempt) -> bool {
        let deliver = |Attempt { peer, message: id, number }| {
            let frame = if step.with.notice {
                Frame::OpeningArrived { id }
            } else {
                Frame::Receipt { id, attempt: number }
            };
            self.deliver(step, peer, &frame) == Ok(Received::Acknowledged)
        };
        if step.with.lookalike_bit.is_some() {
            deliver(lookalike(step, receipt));
        }
        let on_previous =
            self.device.previous_connection(receipt.peer).filter(|_| self.device.names_connections);
        let mut is_acknowledged = on_previous.is_some_and(|connection| {
            let frame = wire::encode(&Frame::Receipt { id: receipt.message, attempt: receipt.number });
            self.receipts.receive(Sender::ClaimedOn(receipt.peer, connection), &frame).is_ok()
        });
        is_acknowledged |= deliver(receipt);
        deliver(receipt);
        is_acknowledged
    }

    async fn send_and_answer(&self, step: &Step, to: Did, message: Message) -> SendResult {
        let caller = &self.device.caller;
        let with = &step.with;
        let number = 1 + (with.lost_attempts + with.later_attempts) as u32;
        let receipt = Attempt { peer: to, message: message.id, number };
        let jitter = Jitter([u16::try_from(with.jitter).unwrap_or(u16::MAX); 2]);
        let mut delay = match with.at_window_end {
            Some(nth) => self.timing.window(message.kind) - Duration::from_nanos(nth.get() - 1),
            None => Duration::from_millis(with.delay_ms),
        };
        for retry_delay in &RETRY_DELAYS[..with.lost_attempts as usize] {
            delay += self.timing.window(message.kind) + *retry_delay + MAX_JITTER;
        }
        let mut first =
            Box::pin(maybe_done(self.receipts.send(to, message.clone(), jitter, caller.cancellation(step))));
        first.as_mut().now_or_never();
        if with.reconnects {
            self.device.reconnect(to);
        }
        // The delay is polled first, so that a receipt can arrive before the send notices the end of its window.
        if let Either::Right(((), rest_of_delay)) = select(pin!(caller.stall_for(delay)), &mut first).await {
            rest_of_delay.await;
        }
        if self.answer(step, receipt)
            && let Some(nth) = with.resends
        {
            // The first send has its receipt and has not returned. Its end must not affect the second.
            let mut second = pin!(maybe_done(self.receipts.send(to, message, jitter, pending())));
            second.as_mut().now_or_never();
            if nth.get() == 1 {
                self.receipts.drop_send(to, receipt.message, first);
            } else {
                first.await;
            }
            self.answer(step, receipt);
            second.as_mut().await;
            return second.take_output().expect("it has ended");
        }
        first.as_mut().await;
        first.as_mut().take_output().expect("it has ended")
    }

    async fn send(&self, input: &Input) -> Result<(), &'static str> {
        let Input { step, account, sequence, .. } = input;
        let caller = &self.device.caller;
        let to = caller.keys_of(*account).public().did();
        let kind = kind_of(step);
        if kind == Kind::Opening {
            self.device.state().introductions.invite(to, *account)?;
        }
        // The ids of one call are alike, and its accounts share them. No lookalike has the id of another call.
        let digest = sha256(&[&step.action.0.to_be_bytes()]);
        let id = MessageId(
            (u128::from_be_bytes(*digest.first_chunk().expect("it has 32 bytes")) ^ u128::from(*sequence))
                .to_be_bytes(),
        );
        self.device.state().writers.insert(id, Arc::clone(step));
        let message = Message { kind, id, body: vec![id.0[0]; step.with.bytes as usize].into() };
        let result = if step.with.no_receipt {
            self.receipts.send_without_receipt(to, message, caller.cancellation(step)).await
        } else {
            self.send_and_answer(step, to, message).await
        };
        match result {
            // Only the receipt of an ordinary message is authenticated.
            SendResult::Acknowledged { .. } => {
                caller.delivered(input, kind == Kind::Ordinary && step.is_forged())
            }
            SendResult::Sent => caller.delivered(input, /* is_forged */ false),
            SendResult::Cancelled => {}
            SendResult::TimedOut { .. } => return Err("timed-out"),
            SendResult::NotSent => return Err("not-sent"),
            SendResult::Refused(reason) => return Err(reason.id()),
        }
        Ok(())
    }
}

impl Target for CalledReceipts {
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(async move {
            if input.id.ordinal == 0 {
                self.receipts.report_counters();
            }
            if input.step.verb == Verb::Send { self.send(&input).await } else { self.receive(&input) }
        })
    }

    fn cancels_its_calls(&self) -> bool {
        true
    }
}
