//! Judges the log of a device that uses receipts.

use crate::runner::judge::{Answer, Answering, Judge, Opening, hashed};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::host::Host;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::deferred::GaveUp;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::waits::NoPlace;
use groundhog_engine::receipts::{
    self, Attempt, Cause, Device, Handled, Jitter, Kind, Message, MessageId, ReceiptsConfig, Received,
    SendError, Sender,
};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The receipts of a device.
pub struct Receipts {
    receipts: receipts::Receipts,
    host: Host,
    /// The recipient of each message, because the record of a receipt does not name its sender.
    sent: BTreeMap<MessageId, Did>,
    due: Due,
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

    fn open(machine: &Arc<MemoryMachine>, _: &str, config: &ReceiptsConfig) -> Opening<Self> {
        let host = machine.host();
        let due = Due::default();
        let receipts = receipts::Receipts::new(&host, Arc::new(due.clone()), *config);
        ready(Ok(Self { receipts, host, sent: BTreeMap::new(), due })).boxed()
    }

    fn judge(&mut self, line: Line) -> Answering {
        let mut due = self.due.take().into_iter();
        let answer = match line {
            Line::Receive { from, message, attempt } => {
                let frame = Frame::Message { message: named(Kind::Ordinary, message), attempt };
                self.arrives(Did(hashed(&from)), &frame)
            }
            Line::Send { to, message } => self.send(&to, message),
            Line::Receipt { message, attempt } => {
                let id = MessageId(hashed(&message));
                // If the message was never sent, the receipt is refused regardless of its sender.
                let from = self.sent.get(&id).copied().unwrap_or(Did(hashed("")));
                self.arrives(from, &Frame::Receipt { id, attempt })
            }
            Line::Tick {} => due.next().unwrap_or_else(Answer::done),
        };
        Answer { also: due.collect(), ..answer }.at_once()
    }
}

impl Receipts {
    fn arrives(&self, from: Did, frame: &Frame) -> Answer {
        match self.receipts.receive_within(usize::MAX, Sender::Bound(from), &frame.encode()) {
            Ok(Received::Recorded) => Answer::new("recorded"),
            Ok(Received::Duplicate) => Answer::new("duplicate"),
            Ok(Received::Acknowledged) => Answer::new("acknowledged"),
            Ok(Received::OpeningArrived) => unreachable!("no line is the signal of an opening"),
            Err(reason) => Answer::refused(reason.id()),
        }
    }

    /// Sends a reply, the kind of message that waits for a receipt.
    fn send(&mut self, to: &str, text: String) -> Answer {
        let to = Did(hashed(to));
        let message = named(Kind::Reply, text.clone());
        self.sent.insert(message.id, to);
        let receipts = self.receipts.clone();
        let mut sending = async move { receipts.send(to, message, Jitter::default()).await }.boxed();
        if let Some(ended) = (&mut sending).now_or_never() {
            let Err(error) = ended else { return Answer::new("sent") };
            let refused = Answer::refused(error.id());
            return match error {
                SendError::NoPlace(NoPlace::WaitsFull { limit }) => refused.with("limit", limit),
                _ => refused,
            };
        }
        let due = self.due.clone();
        let ends = async move {
            if let Err(SendError::TimedOut { attempts }) = sending.await {
                due.add(Answer::new("timed-out").with("message", text).with("attempts", attempts));
            }
        };
        self.host.spawn("send", ends).expect("the machine is never going down");
        Answer::new("sent")
    }
}

/// A device with reliable connections and no-op handlers. Collects retries and timeouts between records.
#[derive(Clone, Default)]
struct Due(Arc<Mutex<Vec<Answer>>>);

impl Due {
    fn add(&self, answer: Answer) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(answer);
    }

    fn take(&self) -> Vec<Answer> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Device for Due {
    fn send(&self, _: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        if let Ok(Frame::Message { message, attempt: attempt @ 2.. }) = Frame::decode(&frame) {
            let message = String::from_utf8_lossy(&message.body).into_owned();
            self.add(Answer::new("sent").with("message", message).with("attempt", attempt));
        }
        ready(Ok(())).boxed()
    }

    fn handle(&self, _: Did, _: Message) -> BoxFuture<'static, Handled> {
        ready(Handled::Done).boxed()
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        ready(Ok(())).boxed()
    }
}

/// A message whose body is its name in the log.
fn named(kind: Kind, text: String) -> Message {
    Message { kind, id: MessageId(hashed(&text)), body: text.into() }
}
