//! `groundhog judge receipts`: runs the log of a real device through the receipts engine.
//!
//! Retries and timeouts happen between records, so [`RecordingDevice`] collects them, and they are attached
//! to the answer of the next record.

use crate::judge::{Answer, Answering, Judge, Opening, id_from_name};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::host::Host;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{
    self, Attempt, Cause, Device, GaveUp, Handled, Jitter, Kind, Message, MessageId, NoPlace, ReceiptsConfig,
    Received, SendError, Sender,
};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The receipts engine of the device that wrote the log.
pub struct Receipts {
    engine: receipts::Receipts,
    host: Host,
    /// The recipient of each message, because the record of a receipt does not name its sender.
    recipients: BTreeMap<MessageId, Did>,
    device: RecordingDevice,
}

/// An action in the log.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Line {
    /// A message arrives from an authenticated sender.
    Receive { from: String, message: String, attempt: u32 },
    /// The device sends a message and waits for its receipt.
    Send { to: String, message: String },
    /// A receipt arrives.
    Receipt { message: String, attempt: u32 },
    /// Time passes.
    Tick {},
}

impl Judge for Receipts {
    type Line = Line;
    type Config = ReceiptsConfig;
    const ORIGIN: &'static str = "from";
    const VERDICTS: &'static [&'static str] = &[
        "recorded",
        "duplicate",
        "acknowledged",
        "sent",
        "timed-out",
        "not-sent",
        "waits-full",
        "already-waiting",
        "nobody-waits",
        "introduction-rate-exhausted",
        "not-bound",
        "malformed",
        "unscheduled",
        "busy",
    ];

    fn open(machine: &Arc<MemoryMachine>, _name: &str, config: &ReceiptsConfig) -> Opening<Self> {
        let host = machine.host();
        let device = RecordingDevice::default();
        // A log does not show when handlers end, so the backlog has no limit.
        let config = ReceiptsConfig { max_backlog: usize::MAX, ..*config };
        let engine = receipts::Receipts::new(&host, Arc::new(device.clone()), config);
        ready(Ok(Self { engine, host, recipients: BTreeMap::new(), device })).boxed()
    }

    fn judge(&mut self, line: Line) -> Answering {
        let mut timer_events = self.device.take_events().into_iter();
        let answer = match line {
            Line::Receive { from, message, attempt } => {
                let frame = Frame::Message { message: message_named(Kind::Ordinary, message), attempt };
                self.receive(Did(id_from_name(&from)), &frame)
            }
            Line::Send { to, message } => self.send(&to, message),
            Line::Receipt { message, attempt } => {
                let id = MessageId(id_from_name(&message));
                // If the message was never sent, the receipt is refused regardless of its sender.
                let from = self.recipients.get(&id).copied().unwrap_or(Did(id_from_name("")));
                self.receive(from, &Frame::Receipt { id, attempt })
            }
            // A tick has no verdict of its own, so the first retry or timeout becomes its answer.
            Line::Tick {} => timer_events.next().unwrap_or_else(Answer::done),
        };
        Answer { also: timer_events.collect(), ..answer }.into_ready()
    }
}

impl Receipts {
    /// Delivers a frame from the authenticated sender `from`.
    fn receive(&self, from: Did, frame: &Frame) -> Answer {
        match self.engine.receive(Sender::Bound(from), &frame.encode()) {
            Ok(Received::Recorded) => Answer::new("recorded"),
            Ok(Received::Duplicate) => Answer::new("duplicate"),
            Ok(Received::Acknowledged) => Answer::new("acknowledged"),
            Ok(Received::OpeningArrived) => {
                unreachable!("a log has no action that produces this kind of frame")
            }
            Err(reason) => Answer::refused(reason.id()),
        }
    }

    /// Sends `text` and waits for its receipt. It is sent as a `Kind::Reply`, so the receipt window of
    /// introductions applies.
    fn send(&mut self, to: &str, text: String) -> Answer {
        let to = Did(id_from_name(to));
        let message = message_named(Kind::Reply, text.clone());
        self.recipients.insert(message.id, to);
        let engine = self.engine.clone();
        let mut sending = async move { engine.send(to, message, Jitter::default()).await }.boxed();
        // Poll once, because an immediate refusal belongs in the answer to this record.
        if let Some(result) = (&mut sending).now_or_never() {
            return immediate_answer(result.err());
        }
        // The send now waits for its receipt in the background.
        let device = self.device.clone();
        let report_timeout = async move {
            if let Err(SendError::TimedOut { attempts }) = sending.await {
                device.add_event(Answer::new("timed-out").with("message", text).with("attempts", attempts));
            }
        };
        self.host.spawn("send", report_timeout).expect("the machine is never going down");
        Answer::new("sent")
    }
}

/// The answer for a send that finished without waiting, with its error if it failed.
fn immediate_answer(error: Option<SendError>) -> Answer {
    let Some(error) = error else { return Answer::new("sent") };
    let refused = Answer::refused(error.id());
    match error {
        // The table of sends that wait for a receipt is full.
        SendError::NoPlace(NoPlace::WaitsFull { limit }) => refused.with("limit", limit),
        _ => refused,
    }
}

/// A device with reliable connections and no-op handlers. Collects retries and timeouts between records.
#[derive(Clone, Default)]
struct RecordingDevice {
    /// The retries and timeouts since the last record.
    events: Arc<Mutex<Vec<Answer>>>,
}

impl RecordingDevice {
    fn add_event(&self, answer: Answer) {
        self.events.lock().unwrap_or_else(PoisonError::into_inner).push(answer);
    }

    fn take_events(&self) -> Vec<Answer> {
        std::mem::take(&mut self.events.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Device for RecordingDevice {
    fn send(&self, _: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        // Only retries are recorded: the first attempt is already the answer to the `send` record.
        if let Ok(Frame::Message { message, attempt: attempt @ 2.. }) = Frame::decode(&frame) {
            let message = String::from_utf8_lossy(&message.body).into_owned();
            self.add_event(Answer::new("sent").with("message", message).with("attempt", attempt));
        }
        ready(Ok(())).boxed()
    }

    fn handle(&self, _: Did, _: Message) -> BoxFuture<'static, Handled> {
        ready(Handled::Done).boxed()
    }

    // A log cannot describe introductions or failing handlers, so these two callbacks have nothing to do.
    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        ready(Ok(())).boxed()
    }
}

/// A message whose body is its name in the log.
fn message_named(kind: Kind, text: String) -> Message {
    Message { kind, id: MessageId(id_from_name(&text)), body: text.into() }
}
