//! Streams. No signature covers a frame's route, and any peer can sign a frame as its last hop or split it.

use super::{Attack, FLOOD_FRAMES, Honest, Link, Manner, Setup, Subject};
use crate::builtin::streams::bench::admissions::node::{CRYPTO, NETWORK, NODE, PEER, signer};
use crate::error::Result;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::delegation::Signer;
use groundhog_engine::streams::chunks::{CHUNK_DATA_MIN_BYTES, ReassemblyLimits, cut};
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::node::{Application, Connection, Frame, Node, Route, Source, Step, Transport};
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::slots::SlotLimits;
use groundhog_engine::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{Streams, StreamsConfig};
use groundhog_engine::units::{Sequence, WallMs};
use std::sync::{Arc, LazyLock, Mutex, OnceLock};

pub(super) static HOSTILE: LazyLock<Signer> = LazyLock::new(|| signer(0, 0, CRYPTO));

/// The destination of the honest messages that are not for the node.
const ABSENT: Did = Did([1; 20]);

/// The destination of the honest peer's other traffic, which only the hostile peer brings to the node.
const ELSEWHERE: Did = Did([2; 20]);

const SHORT_BYTES: usize = 10;
const LONG_BYTES: usize = 2 * CHUNK_DATA_MIN_BYTES;

/// A kind of each class, and both kinds of lookup.
fn kinds() -> impl Iterator<Item = MessageKind> {
    let lookups = [MessageKind::FindSuccessorRequest, MessageKind::SearchEntry];
    Class::ALL.map(MessageKind::plain).into_iter().chain(lookups)
}

/// Signs a message whose id and sequence are `number`.
pub(super) fn sign(origin: &Signer, destination: Did, number: u64, data: &[u8]) -> Payload {
    let draft = Draft {
        destination,
        id: TransactionId(u128::from(number).to_be_bytes()),
        sequence: Sequence(number),
        reply_via: None,
        data,
        issued: WallMs(0),
        lifetime_ms: DEFAULT_LIFETIME_MS,
    };
    let transaction =
        Transaction::sign(&draft, origin, NETWORK, CRYPTO).expect("the draft is within its limits");
    Payload::sign(transaction, origin, NETWORK, CRYPTO)
}

fn split(payload: &Payload, signer: &Signer, destination: Did) -> Vec<Payload> {
    let chunks = cut(payload, CHUNK_DATA_MIN_BYTES).expect("the chunk size is valid");
    chunks.map(|chunk| sign(signer, destination, payload.transaction.sequence.0, &chunk.encode())).collect()
}

/// The frames in which the honest peer sends a message.
fn frames_of(payload: &Payload) -> Vec<Payload> {
    if payload.encoded().len() <= CHUNK_DATA_MIN_BYTES {
        return vec![payload.clone()];
    }
    split(payload, &PEER, payload.transaction.destination)
}

fn honest_payloads() -> Vec<(Payload, Route)> {
    let node = NODE.account();
    let mut messages: Vec<_> = kinds().map(|kind| (kind, SHORT_BYTES, node, Route::Local)).collect();
    messages.extend([
        (MessageKind::Custom, LONG_BYTES, node, Route::Local),
        (MessageKind::Custom, SHORT_BYTES, ABSENT, Route::Hold),
        (MessageKind::Custom, LONG_BYTES, ABSENT, Route::Hold),
        (MessageKind::Custom, SHORT_BYTES, ABSENT, Route::Forward),
        (MessageKind::SearchEntry, SHORT_BYTES, ABSENT, Route::Local),
    ]);
    let signed = (0..).zip(messages).map(|(number, (kind, bytes, destination, route))| {
        (sign(&PEER, destination, number, &vec![kind as u8; bytes]), route)
    });
    signed.collect()
}

/// What the hostile peer has seen or can sign.
fn hostile_payloads() -> Vec<(String, Vec<Payload>)> {
    let node = NODE.account();
    let honest = honest_payloads();
    let whole = || honest.iter().map(|(payload, _)| payload);
    let flood = |sign: &dyn Fn(u64) -> Payload| (0..FLOOD_FRAMES).map(sign).collect();
    let custom = [MessageKind::Custom as u8];
    let first_chunk =
        |number| split(&sign(&HOSTILE, node, number, &[custom[0]; LONG_BYTES]), &HOSTILE, node).remove(0);
    let mut payloads = vec![
        ("copies of the honest frames".to_owned(), whole().flat_map(frames_of).collect()),
        ("its own messages".to_owned(), flood(&|number| sign(&HOSTILE, node, number, &custom))),
        ("new origins".to_owned(), flood(&|number| sign(&signer(number, 0, CRYPTO), node, 0, &custom))),
        ("unfinished chunks".to_owned(), flood(&first_chunk)),
    ];
    for (name, destination) in [("the node", node), ("itself", HOSTILE.account()), ("another node", ABSENT)] {
        let chunks = whole().flat_map(|payload| split(payload, &HOSTILE, destination));
        payloads.push((format!("the honest messages in chunks that it signs for {name}"), chunks.collect()));
    }
    for kind in kinds() {
        let overheard = flood(&|number| sign(&PEER, ELSEWHERE, number, &[kind as u8]));
        payloads
            .push((format!("{kind:?} messages that the honest peer has signed for another node"), overheard));
    }
    payloads
}

pub(super) struct Receiver {
    setup: Setup,
    node: Arc<Node>,
    honest: Connection,
    hostile: Vec<Connection>,
}

impl Subject for Receiver {
    type Frame = (Bytes, Route);

    fn honest_messages() -> Vec<Honest<Self::Frame>> {
        let describe = |(payload, route): (Payload, Route)| {
            let transaction = &payload.transaction;
            let is_for_node = transaction.destination == NODE.account();
            Honest {
                name: format!("message {} ({:?}, {route:?})", transaction.sequence, transaction.kind()),
                frames: frames_of(&payload).iter().map(|frame| (frame.encoded().clone(), route)).collect(),
                shared_limits: if is_for_node { &[] } else { &["message-rate-exhausted"] },
            }
        };
        honest_payloads().into_iter().map(describe).collect()
    }

    fn attacks() -> Vec<Attack<Self::Frame>> {
        let relay = |payload: Payload| Payload::sign(payload.transaction, &HOSTILE, NETWORK, CRYPTO);
        let mut attacks = Vec::new();
        for (name, payloads) in hostile_payloads() {
            let relayed: Vec<_> = payloads.into_iter().map(relay).collect();
            for route in [Route::Local, Route::Forward, Route::Hold] {
                let frames = relayed.iter().map(|payload| (payload.encoded().clone(), route)).collect();
                attacks.push(Attack { name: format!("{name}, with the route {route:?},"), frames });
            }
        }
        attacks
    }

    fn open(setup: &Setup) -> Result<Self> {
        let slots = SlotLimits { slots: 3, floor: 8, pool: 8, inbox: 0, self_share: 0 };
        let defaults = StreamsConfig::new(NETWORK, NODE.account());
        let config = StreamsConfig { crypto: CRYPTO, slots, capacity: 32, bugs: setup.bugs, ..defaults };
        let host = setup.machine.host();
        let streams = setup.machine.finish(Streams::open(&host, DiskPath::new("store"), config))??;
        let limits =
            ReassemblyLimits { cost_bytes: 40_000, peer_cost_bytes: 20_000, ..ReassemblyLimits::DEFAULT };
        let node = Node::new(streams, || Arc::clone(&NODE)).with_reassembly_limits(limits);
        let hostile = (0..Manner::MAX_CONNECTIONS)
            .map(|_| node.connect(HOSTILE.account()))
            .collect::<Result<_, _>>()?;
        let honest = node.connect(PEER.account())?;
        Ok(Self { setup: setup.clone(), node: Arc::new(node), honest, hostile })
    }

    fn receive(&self, over: Link, (bytes, route): &Self::Frame) -> BoxFuture<'static, Option<&'static str>> {
        let (peer, connection) = match over {
            Link::Honest => (PEER.account(), &self.honest),
            Link::Hostile(index) => (HOSTILE.account(), &self.hostile[index]),
        };
        let frame = Frame::new(bytes.clone(), *route, connection.source());
        let lane = OneFrameLane {
            setup: self.setup.clone(),
            frame: Mutex::new(Some(frame)),
            refusal: OnceLock::new(),
        };
        let node = Arc::clone(&self.node);
        Box::pin(async move {
            node.run_lane(peer, &lane, &lane).await;
            lane.refusal.into_inner()
        })
    }
}

struct OneFrameLane {
    setup: Setup,
    frame: Mutex<Option<Frame<Source>>>,
    refusal: OnceLock<&'static str>,
}

impl Transport for OneFrameLane {
    type Tag = Source;

    async fn receive(&self) -> Option<Frame<Source>> {
        self.frame.lock().expect("taking a frame does not panic").take()
    }

    fn source(&self, source: &Source) -> Source {
        source.clone()
    }

    fn release(&self, _: Source) {}

    fn forward(&self, _: &Source, payload: Payload) {
        self.setup.record_idempotent("forwarded", payload.transaction.encoded());
    }

    fn hold(&self, _: &Source, mail: &Verified) {
        self.setup.record("held", mail.digest());
    }
}

impl Application<Source> for OneFrameLane {
    async fn dispatch(&self, _: &Source, message: &Verified, _: VerdictKind) {
        self.setup.record("dispatched", message.digest());
        if message.stream().origin != PEER.account() {
            self.setup.serve_hostile_peer().await;
        }
    }

    fn observe(&self, _: &mut Source, step: Step<'_>) {
        match step {
            Step::Rejected(error) => _ = self.refusal.set(error.id()),
            Step::Answered { result: Err(error), .. } => _ = self.refusal.set(error.id()),
            _ => {}
        }
    }
}
