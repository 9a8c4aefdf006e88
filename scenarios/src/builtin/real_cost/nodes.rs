//! The production nodes of the four protections, each under the same traffic.
//!
//! Every second message comes from a new sender, which never returns, and the others from a few that stay. State
//! that is kept for each sender and for each message therefore both grow if they leak. Time passes just so fast
//! that expiry keeps the table nearly full.

use super::measure::{BURST_MESSAGES, Subject};
use crate::builtin::diskless::DisklessMachine;
use crate::builtin::streams::bench::admissions::node::{CRYPTO, NETWORK, NODE, PEER, sign_payload};
use crate::error::Result;
use bytes::Bytes;
use futures_util::future::{BoxFuture, ready, try_join_all};
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::limits::Limits;
use groundhog_engine::guard::{self, Guard, GuardConfig, JournalOptions};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{KeyPair, sha256};
use groundhog_engine::receipts::{self, Attempt, Cause, Device, GaveUp, Handled, Receipts, ReceiptsConfig};
use groundhog_engine::registry::{self, Certificate, Registry, RegistryConfig};
use groundhog_engine::streams::chunks::Reassembled;
use groundhog_engine::streams::key::{Class, Table};
use groundhog_engine::streams::node::{Application, Connection, Frame, Node, Route, Source, Step, Transport};
use groundhog_engine::streams::slots::{DEFAULT_SUCCESSORS, SlotLimits};
use groundhog_engine::streams::transaction::LIFETIME_MAX_MS;
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{Streams, StreamsConfig};
use groundhog_engine::units::{Sequence, WallMs};
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const STAYING_SENDERS: u64 = 8;

/// The share of a table's capacity that the traffic uses. The rest allows for late evictions.
const FILL_PERCENT: u64 = 90;

/// A small table needs this much more room for the staying senders and one burst.
const SPARE_ENTRIES: u64 = 2 * BURST_MESSAGES;

/// The sender of the message with this number, and the sequence that it gives to the message.
const fn sender_and_sequence(number: u64) -> (u64, Sequence) {
    let pair = number / 2;
    if number.is_multiple_of(2) {
        (pair % STAYING_SENDERS, Sequence(1 + pair / STAYING_SENDERS))
    } else {
        (STAYING_SENDERS + pair, Sequence(1))
    }
}

pub(super) fn digest_of(number: u64) -> [u8; 32] {
    sha256(&[&number.to_be_bytes()])
}

pub(super) fn did_of(number: u64) -> Did {
    Did(*digest_of(number).first_chunk().expect("a digest has 32 bytes"))
}

pub(super) fn signer_of(key: KeyPair) -> Signer {
    let always_valid = (WallMs(0), WallMs(u64::MAX));
    let delegation = Delegation::sign(&key, *key.public(), always_valid, NETWORK, CRYPTO);
    Signer::new(key, delegation)
}

/// The keys of the senders. Deriving one takes as long as receiving a message, so those that stay are kept.
pub(super) struct SenderKeys(Vec<KeyPair>);

impl SenderKeys {
    fn new() -> Self {
        Self((0..STAYING_SENDERS).map(Self::derive).collect())
    }

    pub fn derive(sender: u64) -> KeyPair {
        KeyPair::from_seed(&digest_of(sender))
    }

    pub fn get(&self, sender: u64) -> KeyPair {
        self.0.get(sender as usize).cloned().unwrap_or_else(|| Self::derive(sender))
    }
}

/// The times at which bursts arrive.
#[derive(Clone, Copy)]
struct Pace {
    interval_ms: u64,
}

impl Pace {
    /// `messages` is the number of messages whose entries fit in the table, where each stays for `lifetime_ms`.
    const fn new(messages: u64, lifetime_ms: u64) -> Self {
        Self { interval_ms: lifetime_ms * BURST_MESSAGES * 100 / (messages * FILL_PERCENT) }
    }

    const fn arrival_time(self, number: u64) -> WallMs {
        WallMs(number / BURST_MESSAGES * self.interval_ms)
    }

    const fn interval(self) -> Duration {
        Duration::from_millis(self.interval_ms)
    }
}

pub(super) struct StreamsNode {
    pub node: Node,
    /// They are used in turn because each slot limits its number of streams.
    connections: Vec<Connection>,
    pub keys: SenderKeys,
    pub machine: DisklessMachine,
    pace: Pace,
}

impl StreamsNode {
    /// The most streams that connections can introduce.
    pub const CAPACITY: u64 = {
        let SlotLimits { slots, floor, pool, .. } = SlotLimits::for_successors(DEFAULT_SUCCESSORS);
        slots as u64 * floor as u64 + pool as u64
    };

    pub fn open(capacity: u64) -> Result<Self> {
        let machine = DisklessMachine::default();
        let pace = Pace::new(2 * capacity, LIFETIME_MAX_MS);
        let capacity = (capacity + SPARE_ENTRIES).try_into()?;
        let config =
            StreamsConfig { crypto: CRYPTO, capacity, ..StreamsConfig::new(NETWORK, NODE.account()) };
        let streams = machine.finish(Streams::open(&machine.host(), DiskPath::new("store"), config))??;
        let node = Node::new(streams, || Arc::clone(&NODE));
        // One slot stays free for visitors.
        let connections =
            (1..config.slots.slots).map(|_| node.connect(PEER.account())).collect::<Result<_, _>>()?;
        Ok(Self { node, connections, keys: SenderKeys::new(), machine, pace })
    }

    /// Returns the ids of the frames' outcomes.
    pub fn run_lane(&self, peer: Did, frames: Vec<Frame<Source>>) -> Result<Vec<&'static str>> {
        let lane = BurstLane { frames: Mutex::new(frames.into_iter()), outcomes: Mutex::default() };
        self.machine.finish(self.node.run_lane(peer, &lane, &lane))?;
        Ok(lane.outcomes.into_inner().expect("recording does not panic"))
    }
}

impl Subject for StreamsNode {
    type Message = Frame<Source>;

    fn message(&self, number: u64) -> Self::Message {
        let (sender, sequence) = sender_and_sequence(number);
        let origin = signer_of(self.keys.get(sender));
        let now = self.pace.arrival_time(number);
        // Streams of this class are retired soon after their last message has expired.
        let payload = sign_payload(&origin, Class::Storage, sequence, number.into(), now, CRYPTO);
        let connection = &self.connections[sender as usize % self.connections.len()];
        Frame::new(payload.encoded().clone(), Route::Local, connection.source())
    }

    fn receive(&mut self, burst: Vec<Frame<Source>>) -> Result<()> {
        let outcomes = self.run_lane(PEER.account(), burst)?;
        self.machine.pass(self.pace.interval());
        if outcomes != ["dispatched"; BURST_MESSAGES as usize] {
            return Err(format!("a burst of honest messages ended as {}", outcomes.join(", ")).into());
        }
        Ok(())
    }

    fn entries(&self) -> u64 {
        self.node.streams().streams(Table::Receiver) as u64
    }
}

/// The transport and the application of a lane that closes after one burst. A frame's tag is its source.
struct BurstLane {
    frames: Mutex<std::vec::IntoIter<Frame<Source>>>,
    outcomes: Mutex<Vec<&'static str>>,
}

impl BurstLane {
    fn record(&self, outcome: &'static str) {
        self.outcomes.lock().expect("recording does not panic").push(outcome);
    }
}

impl Transport for BurstLane {
    type Tag = Source;

    async fn receive(&self) -> Option<Frame<Source>> {
        self.frames.lock().expect("taking a frame does not panic").next()
    }

    fn source(&self, source: &Source) -> Source {
        source.clone()
    }

    fn release(&self, _: Source) {}
}

impl Application<Source> for BurstLane {
    async fn dispatch(&self, _: &Source, _: &Verified, _: VerdictKind) {
        self.record("dispatched");
    }

    fn observe(&self, _: &mut Source, step: Step<'_>) {
        match step {
            Step::Rejected(error) => self.record(error.id()),
            Step::Answered { result: Err(error), .. } => self.record(error.id()),
            Step::Chunk { result: Ok(Reassembled::Waits), .. } => self.record("waits"),
            _ => {}
        }
    }
}

pub(super) struct GuardNode {
    pub guard: Guard,
    pub keys: SenderKeys,
    pub machine: DisklessMachine,
    pace: Pace,
}

impl GuardNode {
    /// A scan of the default table would take less time than the rest of a message.
    pub const CAPACITY: u64 = 4 * Limits::DEFAULT.max_peers as u64;

    pub fn with_files(capacity: u64) -> Result<Self> {
        Self::open(capacity, None)
    }

    pub fn with_journal(capacity: u64) -> Result<Self> {
        Self::open(capacity, Some(JournalOptions::default()))
    }

    fn open(capacity: u64, journal: Option<JournalOptions>) -> Result<Self> {
        let machine = DisklessMachine::default();
        let pace = Pace::new(2 * capacity, Limits::DEFAULT.max_peer_age_ms);
        let host = machine.host();
        let root = DiskPath::new("store");
        let mut config = GuardConfig { crypto: CRYPTO, ..GuardConfig::new(NETWORK, NODE.account()) };
        config.limits.max_peers = (capacity + SPARE_ENTRIES).try_into()?;
        let guard = match journal {
            Some(options) => machine.finish(Guard::open_journal(&host, root, config, options))??,
            None => machine.finish(Guard::open(&host, root, config))??,
        };
        Ok(Self { guard, keys: SenderKeys::new(), machine, pace })
    }
}

impl Subject for GuardNode {
    type Message = Envelope;

    fn message(&self, number: u64) -> Envelope {
        let (sender, sequence) = sender_and_sequence(number);
        let key = self.keys.get(sender);
        let body = Bytes::from_static(&[0; 64]);
        Envelope::sign(&key, (sequence, self.pace.arrival_time(number)), (0, body), NETWORK, CRYPTO)
    }

    fn receive(&mut self, burst: Vec<Envelope>) -> Result<()> {
        let connection = guard::Connection { peer: PEER.account(), shown: None };
        let verdicts = burst.iter().map(|envelope| self.guard.receive(envelope, connection));
        self.machine.finish(try_join_all(verdicts))??;
        self.machine.pass(self.pace.interval());
        Ok(())
    }

    fn entries(&self) -> u64 {
        self.guard.counters().active_peers as u64
    }
}

pub(super) struct RegistryNode {
    pub registry: Registry,
    pub machine: DisklessMachine,
    pace: Pace,
}

impl RegistryNode {
    pub const CAPACITY: u64 = registry::DEFAULT_MAX_ENTRIES as u64;

    pub fn open(capacity: u64) -> Result<Self> {
        let machine = DisklessMachine::default();
        let pace = Pace::new(capacity, u64::from(registry::DEFAULT_MAX_LIFETIME_S) * 1_000);
        let config = RegistryConfig { max_entries: capacity.try_into()?, ..RegistryConfig::default() };
        Ok(Self { registry: Registry::new(&machine.host(), config), machine, pace })
    }
}

impl Subject for RegistryNode {
    type Message = (registry::Message, Certificate);

    fn message(&self, number: u64) -> Self::Message {
        let (sender, _) = sender_and_sequence(number);
        let now_s = (self.pace.arrival_time(number).0 / 1_000) as u32;
        let id = registry::MessageId(digest_of(number));
        let message = registry::Message { id, expires_at_s: now_s + registry::DEFAULT_MAX_LIFETIME_S };
        (message, Certificate { signer: digest_of(sender), number: 1 })
    }

    fn receive(&mut self, burst: Vec<Self::Message>) -> Result<()> {
        for (message, certificate) in burst {
            let submitted =
                self.registry.submit::<Infallible>(message, ready(Ok(Some(certificate))), ready(Ok(())));
            self.machine.finish(submitted)??;
        }
        self.machine.pass(self.pace.interval());
        Ok(())
    }

    fn entries(&self) -> u64 {
        self.registry.stored_ids() as u64
    }
}

/// Its seen table evicts by use, so no time has to pass.
pub(super) struct ReceiptsNode {
    pub receipts: Receipts,
    /// A device whose backlog is always full.
    pub busy: Receipts,
    pub machine: DisklessMachine,
    capacity: u64,
}

impl ReceiptsNode {
    /// The default table is so small that a scan of it would stay within the margin for noise.
    pub const CAPACITY: u64 = 16 * ReceiptsConfig::DEFAULT.seen_capacity.get() as u64;

    pub fn open(capacity: u64) -> Result<Self> {
        let machine = DisklessMachine::default();
        let seen_capacity = usize::try_from(capacity)?.try_into()?;
        // With this limit, a message is refused if the previous bursts were not answered and handled.
        let max_backlog = BURST_MESSAGES as usize + ReceiptsConfig::DEFAULT.deferred_capacity;
        let config = ReceiptsConfig { seen_capacity, max_backlog, ..ReceiptsConfig::DEFAULT };
        let start = |config| Receipts::new(&machine.host(), Arc::new(IdleDevice), config);
        let busy = start(ReceiptsConfig { max_backlog: 0, ..config });
        Ok(Self { receipts: start(config), busy, machine, capacity })
    }
}

impl Subject for ReceiptsNode {
    type Message = (Did, Bytes);

    fn message(&self, number: u64) -> Self::Message {
        let (sender, _) = sender_and_sequence(number);
        let from = did_of(sender);
        let id = receipts::MessageId(u128::from(number).to_le_bytes());
        let message =
            receipts::Message { kind: receipts::Kind::Ordinary, id, body: Bytes::from_static(&[0; 64]) };
        (from, receipts::frame::Frame::Message { message, attempt: 1 }.encode())
    }

    fn receive(&mut self, burst: Vec<Self::Message>) -> Result<()> {
        for (from, frame) in burst {
            let received = self.receipts.receive(receipts::Sender::Bound(from), &frame)?;
            if received != receipts::Received::Recorded {
                return Err("a new message was not recorded".into());
            }
        }
        self.machine.pass(Duration::ZERO);
        Ok(())
    }

    /// The engine does not report the size of its table, which has an entry for each recent message.
    fn entries(&self) -> u64 {
        self.receipts.counters().recorded.min(self.capacity)
    }
}

/// A device whose writes and handlers succeed at once, except that it defers empty messages.
struct IdleDevice;

impl Device for IdleDevice {
    fn send(&self, _: Did, _: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        Box::pin(ready(Ok(())))
    }

    fn handle(&self, _: Did, message: receipts::Message) -> BoxFuture<'static, Handled> {
        Box::pin(ready(if message.body.is_empty() { Handled::NotYet } else { Handled::Done }))
    }

    fn opening_arrived(&self, _: Did, _: receipts::MessageId) {}

    fn audit(&self, _: Attempt, _: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        Box::pin(ready(Ok(())))
    }
}
