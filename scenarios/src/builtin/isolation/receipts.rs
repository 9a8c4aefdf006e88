//! Receipts. Nothing in a frame is signed, and a peer can claim any identity that its connection does not prove.

use super::{Attack, FLOOD_FRAMES, Honest, Link, Setup, Subject};
use crate::error::Result;
use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{
    Attempt, Cause, Device, GaveUp, Handled, Kind, Message, MessageId, Receipts, ReceiptsConfig, Received,
    Sender,
};
use std::sync::Arc;

const HONEST: Did = Did([1; 20]);
const HOSTILE: Did = Did([2; 20]);
const HONEST_BODY: &[u8] = b"honest";
const HOSTILE_BODY: &[u8] = b"hostile";
const MAX_BACKLOG: usize = 16;

/// The index of a kind is the id of the honest message that has it.
const KINDS: [Kind; 3] = [Kind::Opening, Kind::Reply, Kind::Ordinary];

fn frame(kind: Kind, id: u8, attempt: u32, body: &'static [u8]) -> Bytes {
    Frame::Message { message: Message { kind, id: MessageId([id; 16]), body: body.into() }, attempt }.encode()
}

pub(super) struct Receiver(Receipts);

impl Subject for Receiver {
    type Frame = (Sender, Bytes);

    fn honest_messages() -> Vec<Honest<Self::Frame>> {
        let describe = |(id, kind): (u8, Kind)| {
            let is_introduction = kind.is_introduction();
            let sender = if is_introduction { Sender::Claimed(HONEST) } else { Sender::Bound(HONEST) };
            Honest {
                name: format!("message {id} ({kind:?})"),
                frames: vec![(sender, frame(kind, id, 1, HONEST_BODY))],
                shared_limits: if is_introduction { &["introduction-rate-exhausted", "busy"] } else { &[] },
            }
        };
        (0..).zip(KINDS).map(describe).collect()
    }

    fn attacks() -> Vec<Attack<Self::Frame>> {
        let mut attacks = Vec::new();
        for (whose, sender) in [("its own", Sender::Bound(HOSTILE)), ("the honest", Sender::Claimed(HONEST))]
        {
            for kind in KINDS {
                let mut add = |name: &str, frames: Vec<Bytes>| {
                    let frames = frames.into_iter().map(|frame| (sender, frame)).collect();
                    attacks.push(Attack {
                        name: format!("{name}, as {kind:?} under {whose} identity,"),
                        frames,
                    });
                };
                let flood = || 0..FLOOD_FRAMES as u8;
                add("one frame many times", flood().map(|_| frame(kind, u8::MAX, 1, HOSTILE_BODY)).collect());
                add("new messages", flood().map(|id| frame(kind, u8::MAX - id, 1, HOSTILE_BODY)).collect());
                for (content, body) in [("the honest", HONEST_BODY), ("another", HOSTILE_BODY)] {
                    for attempt in 0..=2 {
                        let frames =
                            (0..KINDS.len() as u8).map(|id| frame(kind, id, attempt, body)).collect();
                        add(&format!("attempt {attempt} of the honest ids with {content} body"), frames);
                    }
                }
            }
        }
        attacks
    }

    fn open(setup: &Setup) -> Result<Self> {
        let config = ReceiptsConfig { max_backlog: MAX_BACKLOG, bugs: setup.bugs, ..ReceiptsConfig::DEFAULT };
        Ok(Self(Receipts::new(&setup.machine.host(), Arc::new(RecordingDevice(setup.clone())), config)))
    }

    fn receive(&self, _: Link, (sender, frame): &Self::Frame) -> BoxFuture<'static, Option<&'static str>> {
        let refusal = match self.0.receive(*sender, frame) {
            Ok(Received::Duplicate) => Some("duplicate"),
            result => result.err().map(|reason| reason.id()),
        };
        Box::pin(ready(refusal))
    }
}

/// Its effects are idempotent, because each copy is answered and each attempt is handled.
struct RecordingDevice(Setup);

impl Device for RecordingDevice {
    fn send(&self, to: Did, frame: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        let setup = self.0.clone();
        Box::pin(async move {
            if to == HOSTILE {
                setup.serve_hostile_peer().await;
            }
            setup.record_idempotent("answered", &[&to.0, &frame[..]].concat());
            Ok(())
        })
    }

    fn handle(&self, from: Did, message: Message) -> BoxFuture<'static, Handled> {
        let setup = self.0.clone();
        Box::pin(async move {
            let Message { kind, id, body } = message;
            setup.record_idempotent("handled", &[&from.0[..], &[kind as u8], &id.0, &body].concat());
            if body == HOSTILE_BODY {
                setup.serve_hostile_peer().await;
            }
            Handled::Done
        })
    }

    fn opening_arrived(&self, _: Did, _: MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        Box::pin(ready(Ok(())))
    }
}
