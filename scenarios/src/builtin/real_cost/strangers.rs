//! The paths of each protection that a stranger can drive. Every visitor has an identity of its own.

use super::measure::{Path, Visit};
use super::nodes::{
    GuardNode, ReceiptsNode, RegistryNode, SenderKeys, StreamsNode, did_of, digest_of, signer_of,
};
use crate::builtin::streams::bench::admissions::node::{CRYPTO, NETWORK, NODE, PEER, sign_payload};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::ready;
use groundhog_engine::guard::{self, envelope::Envelope};
use groundhog_engine::host::Machine;
use groundhog_engine::identity::delegation::Signer;
use groundhog_engine::receipts::{self, Jitter, Kind, Receipts, SendError, Sender};
use groundhog_engine::registry::{self, Certificate};
use groundhog_engine::streams::chunks::Chunk;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::node::{Frame, Route};
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::{Draft, LIFETIME_MAX_MS, Transaction, TransactionId};
use groundhog_engine::units::{Sequence, WallMs};
use std::time::Duration;

/// Makes the last byte of a signature wrong.
fn forged(frame: &Bytes) -> Bytes {
    let mut bytes = frame.to_vec();
    *bytes.last_mut().expect("a frame is not empty") ^= 1;
    bytes.into()
}

pub(super) const STREAMS: &[Path<StreamsNode>] = &[
    Path { name: "refusals", prepare: StreamsNode::refusals },
    Path { name: "floods", prepare: StreamsNode::flood },
    Path { name: "unfinished chunks", prepare: StreamsNode::chunk },
    Path { name: "reconnects", prepare: StreamsNode::reconnect },
];

impl StreamsNode {
    /// The visitor connects, sends `frames` and leaves. The outcomes must be `expected`, in any order.
    fn visit(&self, visitor: u64, frames: Vec<Bytes>, expected: &'static [&str]) -> Visit<'_> {
        let peer = did_of(visitor);
        Box::new(move || {
            let connection = self.node.connect(peer)?;
            let frames = frames.into_iter().map(|bytes| Frame::new(bytes, Route::Local, connection.source()));
            let outcomes = self.run_lane(peer, frames.collect())?;
            Ok(outcomes.len() == expected.len() && expected.iter().all(|id| outcomes.contains(id)))
        })
    }

    fn frame(origin: &Signer, sequence: u64, id: u64, issued: WallMs) -> Bytes {
        sign_payload(origin, Class::Storage, Sequence(sequence), id.into(), issued, CRYPTO).encoded().clone()
    }

    fn refusals(&self, visitor: u64) -> Visit<'_> {
        const ACCEPTED: u64 = 1_000;
        let now = self.machine.wall_now();
        let replay = Self::frame(&PEER, ACCEPTED, 0, now);
        let fork = Self::frame(&PEER, ACCEPTED, visitor, now);
        let stale = Self::frame(&PEER, 0, visitor, now);
        // No time passes, so the first visitors use up this origin's quota.
        let over_quota = Self::frame(&NODE, visitor, visitor, now);
        let frames = vec![fork.slice(..40), forged(&fork), replay, fork, stale, over_quota];
        let expected = &["undecodable", "bad-signature", "replay", "fork", "stale", "message-rate-exhausted"];
        self.visit(visitor, frames, expected)
    }

    fn flood(&self, visitor: u64) -> Visit<'_> {
        // Until the stream table is full, time must pass for the quota to replace its records.
        if self.node.streams().counters().stream_capacity_exceeded.of_receivers() == 0 {
            self.machine.pass(Duration::from_millis(1));
        }
        let origin = signer_of(SenderKeys::derive(visitor));
        let frame = Self::frame(&origin, 1, visitor, self.machine.wall_now());
        self.visit(visitor, vec![frame], &["stream-capacity-exceeded"])
    }

    /// Leaves a chunk that soon expires, a chunk that outlasts the measurement, or a tombstone that does.
    fn chunk(&self, visitor: u64) -> Visit<'_> {
        self.machine.pass(Duration::from_millis(10));
        let kinds = [
            (2, 2_000, &["waits"]),
            (2, LIFETIME_MAX_MS, &["waits"]),
            (1, LIFETIME_MAX_MS, &["undecodable"]),
        ];
        let (total, lifetime_ms, expected) = kinds[visitor as usize % kinds.len()];
        let draft = Draft {
            destination: NODE.account(),
            id: TransactionId(u128::from(visitor).to_be_bytes()),
            sequence: Sequence(visitor),
            reply_via: None,
            data: &Chunk { position: 0, total, data: Bytes::from_static(&[0]) }.encode(),
            issued: self.machine.wall_now(),
            lifetime_ms,
        };
        let transaction =
            Transaction::sign(&draft, &PEER, NETWORK, CRYPTO).expect("the draft is within its limits");
        let frame = Payload::sign(transaction, &PEER, NETWORK, CRYPTO).encoded().clone();
        self.visit(visitor, vec![frame], expected)
    }

    /// All streams are soon spent, and no admission retires them.
    fn reconnect(&self, visitor: u64) -> Visit<'_> {
        self.machine.pass(Duration::from_hours(1));
        self.visit(visitor, Vec::new(), &[])
    }
}

pub(super) const GUARD: &[Path<GuardNode>] = &[
    Path { name: "refusals", prepare: GuardNode::refusals },
    Path { name: "forgeries", prepare: GuardNode::forgery },
    Path { name: "floods", prepare: GuardNode::flood },
];

impl GuardNode {
    fn refuses(&self, sender: u64, stamped: WallMs, reason: &str) -> crate::error::Result<bool> {
        let message = guard::Message { from: did_of(sender), sequence: Sequence(1), stamped, shown: None };
        let verdict = self.machine.finish(self.guard.judge(message))?;
        Ok(verdict.is_err_and(|refused| refused.reason.id() == reason))
    }

    fn refusals(&self, visitor: u64) -> Visit<'_> {
        Box::new(move || {
            Ok(self.refuses(0, self.machine.wall_now(), "replay")?
                && self.refuses(visitor, WallMs(0), "stale")?
                && self.refuses(visitor, WallMs(u64::MAX), "future")?)
        })
    }

    fn forgery(&self, visitor: u64) -> Visit<'_> {
        let header = (Sequence(0), self.machine.wall_now());
        let mut envelope = Envelope::sign(&self.keys.get(0), header, (0, Bytes::new()), NETWORK, CRYPTO);
        envelope.sequence = Sequence(visitor);
        let connection = guard::Connection { peer: did_of(visitor), shown: None };
        Box::new(move || {
            let verdict = self.machine.finish(self.guard.receive(&envelope, connection))?;
            Ok(verdict.is_err_and(|refused| refused.violation.is_some()))
        })
    }

    fn flood(&self, visitor: u64) -> Visit<'_> {
        Box::new(move || self.refuses(visitor, self.machine.wall_now(), "full"))
    }
}

pub(super) const REGISTRY: &[Path<RegistryNode>] = &[
    Path { name: "refusals", prepare: RegistryNode::refusals },
    Path { name: "floods", prepare: RegistryNode::flood },
];

impl RegistryNode {
    /// Submits a message, and returns why it was refused.
    fn refusal(
        &self,
        id: [u8; 32],
        expires_at_s: u32,
        certificate: Result<Certificate, ()>,
    ) -> Option<&'static str> {
        let message = registry::Message { id: registry::MessageId(id), expires_at_s };
        let submitted = self.registry.submit(message, ready(certificate.map(Some)), ready(Ok(())));
        Some(submitted.now_or_never()?.err()?.id())
    }

    fn now_s(&self) -> u32 {
        (self.machine.wall_now().0 / 1_000) as u32
    }

    fn refusals(&self, visitor: u64) -> Visit<'_> {
        const KNOWN: [u8; 32] = [0; 32];
        let id = digest_of(visitor);
        let now_s = self.now_s();
        let certificate = |number| Ok(Certificate { signer: KNOWN, number });
        Box::new(move || {
            Ok(self.refusal(KNOWN, now_s, certificate(1)) == Some("already-received")
                && self.refusal(id, now_s, certificate(0)) == Some("old-certificate")
                && self.refusal(id, 0, certificate(1)) == Some("expired")
                && self.refusal(id, u32::MAX, certificate(1)) == Some("too-far")
                && self.refusal(id, now_s, Err(())) == Some("invalid"))
        })
    }

    fn flood(&self, visitor: u64) -> Visit<'_> {
        let id = digest_of(visitor);
        Box::new(move || {
            Ok(self.refusal(id, self.now_s(), Ok(Certificate { signer: id, number: 1 })) == Some("full"))
        })
    }
}

pub(super) const RECEIPTS: &[Path<ReceiptsNode>] = &[
    Path { name: "refusals", prepare: ReceiptsNode::refusals },
    Path { name: "unanswered sends", prepare: ReceiptsNode::unanswered_send },
    Path { name: "floods", prepare: ReceiptsNode::flood },
];

impl ReceiptsNode {
    /// A message that the device defers.
    fn empty_message(visitor: u64, kind: Kind) -> receipts::Message {
        receipts::Message {
            kind,
            id: receipts::MessageId(u128::from(visitor).to_le_bytes()),
            body: Bytes::new(),
        }
    }

    fn frame(visitor: u64, kind: Kind) -> Bytes {
        receipts::frame::Frame::Message { message: Self::empty_message(visitor, kind), attempt: 1 }.encode()
    }

    fn refusals(&self, visitor: u64) -> Visit<'_> {
        let peer = did_of(visitor);
        let id = Self::empty_message(visitor, Kind::Ordinary).id;
        let unproven = Self::frame(visitor, Kind::Ordinary);
        let unsolicited = receipts::frame::Frame::Receipt { id, attempt: 1 }.encode();
        Box::new(move || {
            let refuses =
                |receipts: &Receipts, frame| receipts.receive(Sender::Claimed(peer), frame).is_err();
            Ok(refuses(&self.busy, &unproven)
                && [&unproven, &unsolicited, &Bytes::new()]
                    .iter()
                    .all(|frame| refuses(&self.receipts, frame)))
        })
    }

    /// One send is cancelled, and one times out.
    fn unanswered_send(&self, visitor: u64) -> Visit<'_> {
        let peer = did_of(visitor);
        let send =
            move || self.receipts.send(peer, Self::empty_message(visitor, Kind::Ordinary), Jitter([0; _]));
        Box::new(move || {
            let is_cancelled = send().now_or_never().is_none();
            let result = self.machine.finish_in_steps(Duration::from_secs(5), send())?;
            Ok(is_cancelled && matches!(result, Err(SendError::TimedOut { .. })))
        })
    }

    /// Exceeds the rate of introductions, and overflows the deferred queue with a message and its duplicate.
    fn flood(&self, visitor: u64) -> Visit<'_> {
        let from = Sender::Bound(did_of(visitor));
        let frames = [Kind::Opening, Kind::Ordinary, Kind::Ordinary].map(|kind| Self::frame(visitor, kind));
        Box::new(move || {
            let given_up = self.receipts.counters().given_up;
            let is_taken = frames.map(|frame| self.receipts.receive(from, &frame).is_ok());
            self.machine.pass(Duration::ZERO);
            Ok(is_taken == [false, true, true] && self.receipts.counters().given_up > given_up)
        })
    }
}
