//! Calls a streams node: its lanes, its drain and its sender.

use super::arguments::ARG;
use super::call::{Input, Verb};
use super::caller::{Caller, Repeatable, locked};
use super::engine::{Engine, NETWORK, Opener, Target, Unit};
use super::settings::{Setting, Settings};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::{Did, NetworkId, signing::KeyPair};
use groundhog_engine::streams::chunks::{CHUNK_DATA_MAX_BYTES, CHUNK_DATA_MIN_BYTES, ReassemblyLimits, cut};
use groundhog_engine::streams::message::MessageKind::{self, Custom, ProbeRequest, SearchEntry, StreamFrame};
use groundhog_engine::streams::node::{self, Application, Frame, Mail, Node, Route, Source, Step, Transport};
use groundhog_engine::streams::quota::{LaneQuota, QuotaConfig};
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::window::{Digest, VerdictKind};
use groundhog_engine::streams::{
    Storage, Streams, StreamsConfig, inbox::HeldMail, payload::Payload, verify::Verified,
};
use groundhog_engine::units::{Sequence, WallMs};
use groundhog_streams::keys::{CONFIG, PEERS};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// One of each class. The second is a lookup.
const KINDS: [MessageKind; ARG.kind.unit.largest() as usize + 1] =
    [Custom, SearchEntry, ProbeRequest, StreamFrame];

const DEFAULT_LIFETIME_MS: u64 = 600_000;
const RELAY_INBOX_MS: u64 = 604_800_000;

pub const ENGINE: Engine = Engine {
    opening: Verb::OpenStreams,
    content: &[
        ARG.bytes,
        ARG.more_chunks,
        ARG.kind,
        ARG.ahead_ms,
        ARG.behind_ms,
        ARG.lifetime_ms,
        ARG.for_other_node,
    ],
    delivery: &[
        ARG.flipped_bit,
        ARG.relay,
        ARG.other_network,
        ARG.mail,
        ARG.held_ahead_ms,
        ARG.hold,
        ARG.wrong_route,
        ARG.slotless,
        ARG.disconnects,
        ARG.lost_frames,
        ARG.handler_ms,
    ],
    other_calls: &[(Verb::Send, &[ARG.bytes, ARG.kind]), (Verb::Tend, &[ARG.leaves_mail])],
    // The window, the clock tolerance, the times for which a message is valid, and the backlog of a lane.
    constants: &[
        (Unit::Count, 32),
        (Unit::Ms, 3_000),
        (Unit::Ms, DEFAULT_LIFETIME_MS),
        (Unit::Ms, RELAY_INBOX_MS),
        (Unit::Bytes, 4 << 20),
    ],
    configure,
};

pub type CarriedMail = (Digest, Bytes, Input);

fn configure(settings: &mut Settings) -> Opener {
    let quota = LaneQuota {
        messages_per_s: settings.key_as("messages_per_s", &CONFIG.quota_messages_per_s),
        message_burst: settings.key_as("message_burst", &CONFIG.quota_message_burst),
        bytes_per_s: settings.key_as("bytes_per_s", &CONFIG.quota_bytes_per_s),
        byte_burst: settings.key_as("byte_burst", &CONFIG.quota_byte_burst),
        records: settings.key(&CONFIG.quota_records),
    };
    let mut config = StreamsConfig::new(NETWORK, Did([0; 20]));
    // As in a scenario, a rate of 0 turns the quota off too.
    config.quota = if settings.flag("unmetered") { None } else { QuotaConfig::new([quota; 4]).ok() };
    let capacity_bytes = settings.key_as("store_bytes", &CONFIG.store_budget_bytes);
    config.storage = Storage::Authoritative { capacity_bytes };
    config.capacity = settings.key_as("capacity", &CONFIG.stream_capacity);
    config.slots.slots = settings.read(Setting::new("slots", config.slots.slots.into()));
    config.slots.floor = settings.key_as("floor", &CONFIG.slot_floor);
    config.slots.pool = settings.key_as("pool", &CONFIG.slot_pool);
    config.slots.inbox = settings.key_as("inbox", &CONFIG.inbox_share);
    config.lease_length = settings.key(&CONFIG.lease_length);
    config.custody_entries = settings.key_as("custody", &CONFIG.custody_entries);
    let mut reassembly = ReassemblyLimits::DEFAULT;
    reassembly.pending_messages = settings.key(&PEERS.pending_messages);
    reassembly.message_bytes = settings.read(Setting::new("message_bytes", reassembly.message_bytes as i64));
    reassembly.cost_bytes = settings.key_as("cost_bytes", &PEERS.reassembly_bytes);
    reassembly.peer_cost_bytes = settings.key_as("peer_cost_bytes", &PEERS.peer_reassembly_bytes);
    reassembly.tombstones = settings.key(&PEERS.tombstones);
    let chunk_bytes = settings.read(Setting::new("chunk_bytes", CHUNK_DATA_MAX_BYTES as i64));
    Box::new(move |caller| {
        Box::pin(async move {
            let peer = &caller.peer;
            let signer = caller.signer(peer.key_pair(), NETWORK);
            let config = StreamsConfig {
                account: signer.account(),
                crypto: peer.crypto(),
                bugs: peer.bugs(),
                ..config
            };
            let streams = Streams::open(peer.host(), DiskPath::new(DATA_DIRECTORY), config).await;
            let node = Node::new(streams.ok()?, move || Arc::clone(&signer));
            let node = Arc::new(node.with_reassembly_limits(reassembly).with_chunk_bytes(chunk_bytes));
            Some(Arc::new(OpenNode { caller, node, links: Mutex::default(), untaken: Mutex::default() }) as _)
        })
    })
}

struct OpenNode {
    caller: Caller,
    node: Arc<Node>,
    /// By the peer's account.
    links: Mutex<BTreeMap<Did, Link>>,
    untaken: Mutex<Vec<(Verified, Input)>>,
}

/// A connection, unless no slot was free, and its lane for each kind. Dropping it closes them.
type Link = (Option<node::Connection>, BTreeMap<u64, UnboundedSender<Frame<Tag>>>);

/// A call ends when the last sender in its tags is dropped.
type Tag = (Input, Source, UnboundedSender<()>);

struct Lane(tokio::sync::Mutex<UnboundedReceiver<Frame<Tag>>>, Caller);

fn data_of(Input { step, .. }: &Input) -> Vec<u8> {
    vec![KINDS[step.with.kind as usize] as u8; step.with.bytes as usize + 1]
}

fn draft_of<'a>(input: &Input, destination: Did, data: &'a [u8]) -> Draft<'a> {
    Draft {
        destination,
        id: TransactionId(input.unique_bytes()),
        sequence: Sequence(input.sequence),
        reply_via: None,
        data,
        issued: input.stamped,
        lifetime_ms: input.step.with.lifetime_ms.unwrap_or(DEFAULT_LIFETIME_MS),
    }
}

impl Caller {
    fn signer(&self, keys: KeyPair, network: NetworkId) -> Arc<Signer> {
        let validity = (WallMs(0), WallMs(u64::MAX));
        let delegation = Delegation::sign(&keys, *keys.public(), validity, network, self.peer.crypto());
        Arc::new(Signer::new(keys, delegation))
    }

    fn note(&self, input: &Input, step: Step<'_>) {
        match step {
            Step::Rejected(error) => self.refused(input, error.id()),
            Step::Answered { result: Err(error), .. } => self.refused(input, error.id()),
            _ => {}
        }
    }
}

impl Application<Tag> for Caller {
    async fn dispatch(&self, (input, ..): &Tag, _: &Verified, _: VerdictKind) {
        self.acted(input, Repeatable::Never);
        self.stall(input.step.with.handler_ms).await;
    }

    fn observe(&self, (input, ..): &mut Tag, step: Step<'_>) {
        self.note(input, step);
    }

    fn admission_timeout(&self, (input, ..): &Tag) -> Option<Duration> {
        input.step.with.cancel_us.map(Duration::from_micros)
    }
}

impl Application<Input> for OpenNode {
    async fn dispatch(&self, input: &Input, mail: &Verified, _: VerdictKind) {
        locked(&self.untaken).push((mail.clone(), input.clone()));
        self.caller.stall(input.step.with.handler_ms).await;
    }

    fn observe(&self, input: &mut Input, step: Step<'_>) {
        self.caller.note(input, step);
    }
}

impl Transport for Lane {
    type Tag = Tag;

    async fn receive(&self) -> Option<Frame<Tag>> {
        self.0.lock().await.recv().await
    }

    fn source(&self, (_, source, _): &Tag) -> Source {
        source.clone()
    }

    fn release(&self, _: Tag) {}

    fn forward(&self, (input, ..): &Tag, _: Payload) {
        self.1.delivered(input, input.step.is_forged());
    }

    fn hold(&self, (input, ..): &Tag, _: &Verified) {
        self.1.acted(input, Repeatable::Never);
    }
}

impl OpenNode {
    async fn receive(&self, input: &Input) -> Result<(), &'static str> {
        let step = &input.step;
        let crypto = self.caller.peer.crypto();
        let origin = self.caller.signer(self.caller.keys_of(input.account), step.network());
        let sign = |draft: &Draft<'_>| -> Result<Payload, &'static str> {
            let transaction =
                Transaction::sign(draft, &origin, step.network(), crypto).or(Err("not-signed"))?;
            Ok(Payload::sign(transaction, &origin, step.network(), crypto))
        };
        let destination = if step.with.for_other_node { Did([0; 20]) } else { self.caller.account };
        let payload = sign(&draft_of(input, destination, &data_of(input)))?;
        if step.with.mail {
            let digest = payload.transaction.digest();
            let held_at = step.wall.plus_ms(step.with.held_ahead_ms);
            let held = HeldMail::sign(payload, held_at, &origin, step.network(), crypto);
            locked(&self.caller.history).mail.push((digest, step.tampered(held.encoded()), input.clone()));
            return Ok(());
        }
        let chunk_bytes = payload.encoded().len().div_ceil(1 + step.with.more_chunks as usize);
        let chunks = cut(&payload, chunk_bytes.clamp(CHUNK_DATA_MIN_BYTES, CHUNK_DATA_MAX_BYTES));
        let frames = match chunks.or(Err("not-signed"))? {
            chunks if chunks.len() == 1 => Ok(vec![payload.clone()]),
            chunks => chunks.map(|chunk| sign(&draft_of(input, destination, &chunk.encode()))).collect(),
        };
        self.transmit(input, &frames?).recv().await;
        Ok(())
    }

    /// Queues frames in their lane, but for the lost ones at the end. The result closes when all have been released.
    fn transmit(&self, input: &Input, frames: &[Payload]) -> UnboundedReceiver<()> {
        let step = &input.step;
        let from = self.caller.keys_of(input.account + step.with.relay).public().did();
        let mut links = locked(&self.links);
        let (connection, lanes) =
            links.entry(from).or_insert_with(|| (self.node.connect(from).ok(), BTreeMap::new()));
        let source = connection
            .as_ref()
            .filter(|_| !step.with.slotless)
            .map_or(Source::SLOTLESS, node::Connection::source);
        let lane = lanes.entry(step.with.kind).or_insert_with(|| {
            let (sender, frames) = unbounded_channel();
            let node = Arc::clone(&self.node);
            let lane = Lane(frames.into(), self.caller.clone());
            self.caller.peer.start("lane", async move { node.run_lane(from, &lane, &lane.1).await });
            sender
        });
        let route = match (step.with.hold, step.with.for_other_node != step.with.wrong_route) {
            (true, _) => Route::Hold,
            (false, true) => Route::Forward,
            (false, false) => Route::Local,
        };
        let (unreleased, released) = unbounded_channel();
        for payload in &frames[..frames.len() - step.with.lost_frames as usize % frames.len()] {
            let tag = (input.clone(), source.clone(), unreleased.clone());
            // Only a panic ends an open lane.
            let _ = lane.send(Frame::new(step.tampered(payload.encoded()), route, tag));
        }
        if step.with.disconnects {
            links.remove(&from);
        }
        released
    }

    async fn drain(&self, takes_mail: bool) {
        let history = &self.caller.history;
        let fetch = |(digest, bytes, input): CarriedMail| Mail::new(digest, bytes, input);
        let inbox = locked(history).mail.iter().cloned().map(fetch).collect();
        let key = |input: &Input| (input.id, input.step.action);
        let discard =
            |discarded: Input| locked(history).mail.retain(|(.., input)| key(input) != key(&discarded));
        self.node.drain_inbox(inbox, self, discard).await;
        while takes_mail && let Some((mail, input)) = { locked(&self.untaken).pop() } {
            if self.node.take_mail(mail.stream(), Sequence(input.sequence), mail.digest()).await.is_ok() {
                self.caller.acted(&input, Repeatable::Never);
                discard(input);
            }
        }
    }
}

impl Target for OpenNode {
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(async move {
            match input.step.verb {
                Verb::Receive | Verb::Repeat => self.receive(&input).await?,
                Verb::Send => {
                    let to = self.caller.keys_of(input.account).public().did();
                    let kind = input.step.with.kind;
                    let reserved = self.node.reserve(to, KINDS[kind as usize].class()).await;
                    let sequence = reserved.map_err(|error| error.id())?.first;
                    let data = data_of(&input);
                    let draft = Draft { sequence, ..draft_of(&input, to, &data) };
                    self.node.sign(&draft).await.or(Err("not-signed"))?;
                    self.caller.issued(&input, [input.account, kind], sequence.0, sequence.0);
                }
                Verb::Tend => self.drain(!input.step.with.leaves_mail).await,
                _ => unreachable!("only the first action opens an engine"),
            }
            Ok(())
        })
    }
}
