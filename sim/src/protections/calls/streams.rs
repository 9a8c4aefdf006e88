//! Calls a streams node: its lanes, its drain and its sender.

use super::call::{Input, Verb};
use super::caller::{Caller, Repeatable, locked};
use super::engine::{Argument, Engine, FLIPPED_BIT, NETWORK, Opener, ReadSetting, STALL, Target, Unit};
use crate::world::DATA_DIRECTORY;
use bytes::Bytes;
use futures_util::future::BoxFuture;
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
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// One of each class. The second is a lookup.
const KINDS: [MessageKind; 4] = [Custom, SearchEntry, ProbeRequest, StreamFrame];

const KIND: Argument = ("kind", Unit::UpTo(KINDS.len() as u64 - 1));
const BYTES: Argument = ("bytes", Unit::Bytes);

const DEFAULT_LIFETIME_MS: u64 = 600_000;
const RELAY_INBOX_MS: u64 = 604_800_000;

pub const ENGINE: Engine = Engine {
    content: &[
        BYTES,
        ("more_chunks", Unit::UpTo(15)),
        KIND,
        ("ahead_ms", Unit::Ms),
        ("behind_ms", Unit::Ms),
        ("lifetime_ms", Unit::Ms),
        ("for_other_node", Unit::Choice),
    ],
    delivery: &[
        FLIPPED_BIT,
        ("relay", Unit::UpTo(7)),
        ("other_network", Unit::Flag),
        ("mail", Unit::Choice),
        ("held_ahead_ms", Unit::Ms),
        ("hold", Unit::Flag),
        ("wrong_route", Unit::Flag),
        ("slotless", Unit::Flag),
        ("disconnects", Unit::Flag),
        ("lost_frames", Unit::UpTo(15)),
        ("handler_ms", STALL),
    ],
    other_calls: &[(Verb::Send, &[BYTES, KIND]), (Verb::Tend, &[("leaves_mail", Unit::Flag)])],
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

fn configure(read: ReadSetting<'_>) -> Opener {
    let quota = LaneQuota {
        messages_per_s: read("messages_per_s", Unit::Count, 8),
        message_burst: read("message_burst", Unit::Count, 32),
        bytes_per_s: read("bytes_per_s", Unit::Bytes, 4 << 20),
        byte_burst: read("byte_burst", Unit::Bytes, 64 << 20),
        records: read("quota_records", Unit::Count, 1_024) as usize,
    };
    let mut config = StreamsConfig::new(NETWORK, Did([0; 20]));
    let is_unmetered = read("unmetered", Unit::Flag, 0) == 1;
    config.quota = if is_unmetered { None } else { QuotaConfig::new([quota; 4]).ok() };
    config.storage = Storage::Authoritative { capacity_bytes: read("store_bytes", Unit::Bytes, 40 << 20) };
    config.capacity = read("capacity", Unit::Count, 16_384) as usize;
    config.slots.slots = read("slots", Unit::Count, 328) as u16;
    config.slots.floor = read("floor", Unit::Count, 32) as u32;
    config.slots.pool = read("pool", Unit::Count, 3_328) as u32;
    config.slots.inbox = read("inbox", Unit::Count, 768) as u32;
    config.lease_length = read("lease_length", Unit::Count, 64).try_into().expect("it is not 0");
    config.custody_entries = (read("custody", Unit::Count, 64) as usize).try_into().expect("it is not 0");
    let mut reassembly = ReassemblyLimits::DEFAULT;
    reassembly.pending_messages = read("pending_messages", Unit::Count, 512) as usize;
    reassembly.message_bytes = read("message_bytes", Unit::Bytes, 60_000_000) as usize;
    reassembly.cost_bytes = read("cost_bytes", Unit::Bytes, 240_000_000) as usize;
    reassembly.peer_cost_bytes = read("peer_cost_bytes", Unit::Bytes, 67_500_000) as usize;
    reassembly.tombstones = read("tombstones", Unit::Count, 1_024) as usize;
    let chunk_bytes = read("chunk_bytes", Unit::Bytes, 64_512) as usize;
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
    vec![KINDS[step.get("kind") as usize] as u8; step.get("bytes") as usize + 1]
}

fn draft_of<'a>(input: &Input, destination: Did, data: &'a [u8]) -> Draft<'a> {
    Draft {
        destination,
        id: TransactionId(input.unique_bytes()),
        sequence: Sequence(input.sequence),
        reply_via: None,
        data,
        issued: input.stamped,
        lifetime_ms: input.step.get_or("lifetime_ms", DEFAULT_LIFETIME_MS),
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
        self.stall(input.step.get("handler_ms")).await;
    }

    fn observe(&self, (input, ..): &mut Tag, step: Step<'_>) {
        self.note(input, step);
    }

    fn admission_timeout(&self, (input, ..): &Tag) -> Option<Duration> {
        input.step.has("cancel_us").then(|| Duration::from_micros(input.step.get("cancel_us")))
    }
}

impl Application<Input> for OpenNode {
    async fn dispatch(&self, input: &Input, mail: &Verified, _: VerdictKind) {
        locked(&self.untaken).push((mail.clone(), input.clone()));
        self.caller.stall(input.step.get("handler_ms")).await;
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
        let destination = if step.has("for_other_node") { Did([0; 20]) } else { self.caller.account };
        let payload = sign(&draft_of(input, destination, &data_of(input)))?;
        if step.has("mail") {
            let digest = payload.transaction.digest();
            let held_at = step.wall.plus_ms(step.get("held_ahead_ms"));
            let held = HeldMail::sign(payload, held_at, &origin, step.network(), crypto);
            locked(&self.caller.history).mail.push((digest, step.tampered(held.encoded()), input.clone()));
            return Ok(());
        }
        let chunk_bytes = payload.encoded().len().div_ceil(1 + step.get("more_chunks") as usize);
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
        let from = self.caller.keys_of(input.account + step.get("relay")).public().did();
        let mut links = locked(&self.links);
        let (connection, lanes) =
            links.entry(from).or_insert_with(|| (self.node.connect(from).ok(), BTreeMap::new()));
        let source = connection
            .as_ref()
            .filter(|_| !step.has("slotless"))
            .map_or(Source::SLOTLESS, node::Connection::source);
        let lane = lanes.entry(step.get("kind")).or_insert_with(|| {
            let (sender, frames) = unbounded_channel();
            let node = Arc::clone(&self.node);
            let lane = Lane(frames.into(), self.caller.clone());
            self.caller.peer.start("lane", async move { node.run_lane(from, &lane, &lane.1).await });
            sender
        });
        let route = match (step.has("hold"), step.has("for_other_node") != step.has("wrong_route")) {
            (true, _) => Route::Hold,
            (false, true) => Route::Forward,
            (false, false) => Route::Local,
        };
        let (unreleased, released) = unbounded_channel();
        for payload in &frames[..frames.len() - step.get("lost_frames") as usize % frames.len()] {
            let tag = (input.clone(), source.clone(), unreleased.clone());
            // Only a panic ends an open lane.
            let _ = lane.send(Frame::new(step.tampered(payload.encoded()), route, tag));
        }
        if step.has("disconnects") {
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
                    let kind = input.step.get("kind");
                    let reserved = self.node.reserve(to, KINDS[kind as usize].class()).await;
                    let sequence = reserved.map_err(|error| error.id())?.first;
                    let data = data_of(&input);
                    let draft = Draft { sequence, ..draft_of(&input, to, &data) };
                    self.node.sign(&draft).await.or(Err("not-signed"))?;
                    self.caller.issued(&input, [input.account, kind], sequence.0, sequence.0);
                }
                Verb::Tend => self.drain(!input.step.has("leaves_mail")).await,
                _ => unreachable!("only the first action opens an engine"),
            }
            Ok(())
        })
    }
}
