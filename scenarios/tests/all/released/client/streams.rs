//! A node of streams at the limits of its quota, its window and its tombstones.

use super::{Results, finish, tally};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::streams::chunks::{CHUNK_DATA_MIN_BYTES, Chunk, cut};
use groundhog_engine::streams::link_local::{Delegates, Namespace, Namespaces};
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::node::{Application, Frame, Node, Route, Source, Step, Transport};
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::transaction::{DEFAULT_LIFETIME_MS, Draft, Transaction, TransactionId};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{Streams, StreamsConfig};
use groundhog_engine::units::{Sequence, WallMs};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

const NETWORK: NetworkId = NetworkId(1);
const CRYPTO: Crypto = Crypto::KeyedHash;
const ABSENT: Did = Did([1; 20]);
const PLAIN_DATA: &[u8] = &[MessageKind::Custom as u8];

fn signer(number: u8) -> Signer {
    let account = KeyPair::from_seed(&[number; 32]);
    let delegatee = KeyPair::from_seed(&[!number; 32]);
    let always = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&account, *delegatee.public(), always, NETWORK, CRYPTO);
    Signer::new(delegatee, delegation)
}

fn sign(origin: &Signer, destination: Did, number: u64, data: &[u8]) -> Payload {
    let id = TransactionId(u128::from(number).to_be_bytes());
    let sequence = Sequence(number);
    let lifetime_ms = DEFAULT_LIFETIME_MS;
    let draft = Draft { destination, id, sequence, reply_via: None, data, issued: WallMs(0), lifetime_ms };
    Payload::sign(Transaction::sign(&draft, origin, NETWORK, CRYPTO).unwrap(), origin, NETWORK, CRYPTO)
}

fn exempt_namespace() -> Namespace {
    Namespace::new("exempt", Delegates { replay: true, message_limit: true }).unwrap()
}

#[derive(Default)]
struct Lane {
    frames: Mutex<VecDeque<Frame<Source>>>,
    outcomes: Mutex<Vec<&'static str>>,
}

impl Lane {
    fn record(&self, outcome: &'static str) {
        self.outcomes.lock().unwrap().push(outcome);
    }
}

impl Transport for Lane {
    type Tag = Source;

    async fn receive(&self) -> Option<Frame<Source>> {
        self.frames.lock().unwrap().pop_front()
    }

    fn source(&self, source: &Source) -> Source {
        source.clone()
    }

    fn release(&self, _: Source) {}

    fn forward(&self, _: &Source, _: Payload) {
        self.record("forwarded");
    }

    fn hold(&self, _: &Source, _: &Verified) {
        self.record("held");
    }
}

impl Application<Source> for Lane {
    async fn dispatch(&self, _: &Source, _: &Verified, _: VerdictKind) {
        self.record("dispatched");
    }

    fn observe(&self, _: &mut Source, step: Step<'_>) {
        match step {
            Step::Rejected(error) => self.record(error.id()),
            Step::Answered { result: Err(error), .. } => self.record(error.id()),
            _ => {}
        }
    }
}

struct Receiver {
    machine: Arc<MemoryMachine>,
    node: Node,
    account: Did,
}

impl Receiver {
    fn start() -> Self {
        let machine = MemoryMachine::new();
        let signer = Arc::new(signer(0));
        let account = signer.account();
        let config = StreamsConfig { crypto: CRYPTO, ..StreamsConfig::new(NETWORK, account) };
        let streams = finish(&machine, Streams::open(&machine.host(), DiskPath::new("store"), config));
        let mut namespaces = Namespaces::default();
        namespaces.declare(exempt_namespace()).unwrap();
        let node = Node::new(streams.unwrap().declaring(namespaces), move || Arc::clone(&signer));
        Self { machine, node, account }
    }

    /// Connects `peer` for as long as it takes to receive its frames, and returns their outcomes.
    fn receive(
        &self,
        peer: &Signer,
        route: Route,
        payloads: impl IntoIterator<Item = Payload>,
    ) -> Vec<&'static str> {
        let connection = self.node.connect(peer.account()).unwrap();
        let frame = |payload: Payload| Frame::new(payload.encoded().clone(), route, connection.source());
        let lane = Lane { frames: Mutex::new(payloads.into_iter().map(frame).collect()), ..Lane::default() };
        finish(&self.machine, self.node.run_lane(peer.account(), &lane, &lane));
        lane.outcomes.into_inner().unwrap()
    }
}

/// Peer 1 delivers 60 messages at once, which `origin` has signed.
fn burst(origin: u8, route: Route, data: &[u8]) -> String {
    let receiver = Receiver::start();
    let origin = signer(origin);
    let destination = if route == Route::Hold { ABSENT } else { receiver.account };
    let payloads = (0..60).map(|number| sign(&origin, destination, number, data));
    tally(receiver.receive(&signer(1), route, payloads))
}

fn reordered(sequences: &[u64]) -> String {
    let receiver = Receiver::start();
    let peer = signer(1);
    let payloads = sequences.iter().map(|number| sign(&peer, receiver.account, *number, PLAIN_DATA));
    receiver.receive(&peer, Route::Local, payloads).join(", ")
}

fn own_message_after_relayed_mail() -> String {
    let receiver = Receiver::start();
    let origin = signer(1);
    receiver.receive(
        &signer(2),
        Route::Hold,
        (0..60).map(|number| sign(&origin, ABSENT, number, PLAIN_DATA)),
    );
    tally(receiver.receive(&origin, Route::Local, [sign(&origin, receiver.account, 0, PLAIN_DATA)]))
}

/// A peer sends one chunk and leaves. It sends the rest after 65 others have completed 1,024 messages each.
fn reconnection_at_full_tombstones() -> String {
    let receiver = Receiver::start();
    let peer = signer(1);
    let message = sign(&peer, receiver.account, 0, &PLAIN_DATA.repeat(CHUNK_DATA_MIN_BYTES));
    let chunks = cut(&message, CHUNK_DATA_MIN_BYTES).unwrap();
    let mut payloads = chunks.map(|chunk| sign(&peer, receiver.account, 0, &chunk.encode()));
    receiver.receive(&peer, Route::Local, payloads.next());

    // Each message is a single chunk, and each origin stays within its quota.
    let mut flood = Vec::new();
    for origin in (100..132).map(signer) {
        for number in 0..32 {
            let data = sign(&origin, receiver.account, number, PLAIN_DATA).encoded().clone();
            flood.push(sign(
                &origin,
                receiver.account,
                number,
                &Chunk { position: 0, total: 1, data }.encode(),
            ));
        }
    }
    let mut connections = Vec::new();
    for other in (2..67).map(signer) {
        connections.push(receiver.node.connect(other.account()).unwrap());
        receiver.receive(&other, Route::Local, flood.clone());
    }
    let tombstones_of =
        |peer| receiver.node.read_reassembly(|buffers| buffers.tombstones_of(&signer(peer).account()));
    let tombstones: usize = (2..67).map(tombstones_of).sum();
    let outcome = receiver.receive(&peer, Route::Local, payloads).pop().unwrap_or("lost");
    // 0.1.9 has no limit on the tombstones of all peers.
    format!("{outcome} among {} tombstones", tombstones.min(65_536))
}

pub fn results() -> Results {
    let exempt = exempt_namespace();
    vec![
        ("60 messages", burst(1, Route::Local, PLAIN_DATA)),
        ("60 exempt messages", burst(1, Route::Local, exempt.prefix())),
        ("60 mails to hold", burst(1, Route::Hold, PLAIN_DATA)),
        ("60 exempt mails to hold", burst(1, Route::Hold, exempt.prefix())),
        ("60 exempt mails to hold from a relay", burst(2, Route::Hold, exempt.prefix())),
        ("a message after a relay has brought its origin's mail", own_message_after_relayed_mail()),
        ("sequences 40, 9, 9, 8", reordered(&[40, 9, 9, 8])),
        ("a message across a reconnection at full tombstones", reconnection_at_full_tombstones()),
    ]
}
