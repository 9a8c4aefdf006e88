//! A send of receipts whose message is still in flight. The hostile peer knows its id and reaches both devices.

use super::{Attack, Honest, Link, Setup, Subject};
use crate::error::Result;
use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{
    Attempt, Cause, Device, GaveUp, Handled, Jitter, Kind, Message, MessageId, Receipts, ReceiptsConfig,
    Sender,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const SENDER: Did = Did([1; 20]);
const RECIPIENT: Did = Did([2; 20]);
const HOSTILE: Did = Did([3; 20]);
const ID: MessageId = MessageId([0; 16]);
const MAX_BACKLOG: usize = 16;

fn message(kind: Kind) -> Message {
    Message { kind, id: ID, body: Bytes::new() }
}

fn first_attempt(kind: Kind) -> Bytes {
    Frame::Message { message: message(kind), attempt: 1 }.encode()
}

pub(super) struct Arrival {
    from: Sender,
    to: Did,
    frame: Bytes,
}

pub(super) struct Exchange {
    sender: Receipts,
    recipient: Receipts,
    has_arrived: Arc<AtomicBool>,
}

impl Subject for Exchange {
    type Frame = Arrival;

    fn honest_messages() -> Vec<Honest<Arrival>> {
        let arrival =
            Arrival { from: Sender::Bound(SENDER), to: RECIPIENT, frame: first_attempt(Kind::Ordinary) };
        vec![Honest { name: "an ordinary send".to_owned(), frames: vec![arrival], shared_limits: &[] }]
    }

    fn attacks() -> Vec<Attack<Arrival>> {
        let frames = [
            ("a receipt", Frame::Receipt { id: ID, attempt: 1 }.encode()),
            ("the notice of an opening", Frame::OpeningArrived { id: ID }.encode()),
            ("an opening", first_attempt(Kind::Opening)),
            ("a reply", first_attempt(Kind::Reply)),
            ("an ordinary message", first_attempt(Kind::Ordinary)),
        ];
        let mut attacks = Vec::new();
        for (device, to, other) in [("sender", SENDER, RECIPIENT), ("recipient", RECIPIENT, SENDER)] {
            for (whose, from) in [("its own", Sender::Bound(HOSTILE)), ("a claimed", Sender::Claimed(other))]
            {
                attacks.extend(frames.iter().map(|(name, frame)| Attack {
                    name: format!("{name} with its id, to the {device} under {whose} identity,"),
                    frames: vec![Arrival { from, to, frame: frame.clone() }],
                }));
            }
        }
        attacks
    }

    fn open(setup: &Setup) -> Result<Self> {
        let host = setup.machine.host();
        let config = ReceiptsConfig { max_backlog: MAX_BACKLOG, bugs: setup.bugs, ..ReceiptsConfig::DEFAULT };
        let sender = Receipts::new(&host, Arc::new(Wire { sender: None }), config);
        let recipient = Receipts::new(&host, Arc::new(Wire { sender: Some(sender.clone()) }), config);
        let exchange = Self { sender: sender.clone(), recipient, has_arrived: Arc::default() };
        let has_arrived = Arc::clone(&exchange.has_arrived);
        let recorder = setup.clone();
        host.spawn("send", async move {
            let result = sender.send(RECIPIENT, message(Kind::Ordinary), Jitter::default()).await;
            if result.is_ok() && has_arrived.load(Ordering::Relaxed) {
                recorder.record("acknowledged after its arrival", &ID.0);
            }
        })?;
        setup.machine.pass(Duration::ZERO);
        Ok(exchange)
    }

    fn receive(&self, over: Link, arrival: &Arrival) -> BoxFuture<'static, Option<&'static str>> {
        self.has_arrived.fetch_or(over == Link::Honest, Ordering::Relaxed);
        let device = if arrival.to == SENDER { &self.sender } else { &self.recipient };
        let verdict = device.receive(arrival.from, &arrival.frame);
        Box::pin(ready(verdict.err().map(|reason| reason.id())))
    }
}

/// Delivers the recipient's answers to the sender, and discards all other frames.
struct Wire {
    /// `None` on the sender's own device.
    sender: Option<Receipts>,
}

impl Device for Wire {
    fn send(&self, to: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        if let Some(sender) = &self.sender
            && to == SENDER
        {
            _ = sender.receive(Sender::Bound(RECIPIENT), &frame);
        }
        Box::pin(ready(Ok(())))
    }

    fn handle(&self, _: Did, _: Message) -> BoxFuture<'static, Handled> {
        Box::pin(ready(Handled::Done))
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        Box::pin(ready(Ok(())))
    }
}
