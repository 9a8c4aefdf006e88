//! Calls a streams node: its lanes, its drain and its sender.

mod lane;
mod mail;
mod reasons;

pub(super) use mail::CarriedMail;
pub(super) use reasons::Reasons;

use super::arguments::ARG;
use super::call::{Input, Verb};
use super::caller::{Caller, locked};
use super::engine::{Engine, NETWORK, Opener, Target, Unit};
use super::machine::MachineOptions;
use super::settings::{Setting, Settings};
use futures_util::future::BoxFuture;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::{Did, NetworkId, signing::KeyPair};
use groundhog_engine::streams::chunks::{CHUNK_DATA_MAX_BYTES, CHUNK_DATA_MIN_BYTES, ReassemblyLimits, cut};
use groundhog_engine::streams::message::MessageKind::{self, Custom, ProbeRequest, SearchEntry, StreamFrame};
use groundhog_engine::streams::node::Node;
use groundhog_engine::streams::quota::{LaneQuota, QuotaConfig};
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::streams::{
    ReserveError, Storage, Streams, StreamsConfig, inbox::HeldMail, payload::Payload,
};
use groundhog_engine::units::{Sequence, WallMs};
use groundhog_streams::keys::{CONFIG, PEERS};
use lane::Links;
use mail::Inbox;
use reasons::Limits;
use std::sync::Arc;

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
        ARG.out_of_band,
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
    let machine = MachineOptions::read(settings);
    let limits = Limits {
        quota: config.quota.map(|_| quota),
        slots: config.slots,
        capacity: config.capacity,
        custody: config.custody_entries.get(),
        store_bytes: capacity_bytes,
    };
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
            let streams = Streams::open(&machine.host(&caller), DiskPath::new(DATA_DIRECTORY), config).await;
            let node = Node::new(streams.ok()?, move || Arc::clone(&signer));
            let node = node.with_reassembly_limits(reassembly).with_chunk_bytes(chunk_bytes);
            let receiver = Arc::new(Receiver { caller, node, limits });
            let links = Links::new(Arc::clone(&receiver), reassembly);
            Some(Arc::new(OpenNode { inbox: Inbox::new(Arc::clone(&receiver)), links, receiver }) as _)
        })
    })
}

/// What the lanes and the drain passes of one boot share.
struct Receiver {
    caller: Caller,
    node: Node,
    limits: Limits,
}

struct OpenNode {
    receiver: Arc<Receiver>,
    links: Links,
    inbox: Inbox,
}

/// The hold time of a mail.
fn held_at(Input { step, .. }: &Input) -> WallMs {
    step.wall.plus_ms(step.with.held_ahead_ms)
}

fn lifetime_ms(Input { step, .. }: &Input) -> u64 {
    step.with.lifetime_ms.unwrap_or(DEFAULT_LIFETIME_MS)
}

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
        lifetime_ms: lifetime_ms(input),
    }
}

impl Caller {
    fn signer(&self, keys: KeyPair, network: NetworkId) -> Arc<Signer> {
        let validity = (WallMs(0), WallMs(u64::MAX));
        let delegation = Delegation::sign(&keys, *keys.public(), validity, network, self.peer.crypto());
        Arc::new(Signer::new(keys, delegation))
    }
}

impl OpenNode {
    async fn receive(&self, input: &Input) -> Result<(), &'static str> {
        let step = &input.step;
        let caller = &self.receiver.caller;
        let crypto = caller.peer.crypto();
        let origin = caller.signer(caller.keys_of(input.account), step.network());
        let sign = |draft: &Draft<'_>| -> Result<Payload, &'static str> {
            let transaction =
                Transaction::sign(draft, &origin, step.network(), crypto).or(Err("not-signed"))?;
            Ok(Payload::sign(transaction, &origin, step.network(), crypto))
        };
        let destination = if step.with.for_other_node { Did([0; 20]) } else { caller.account };
        let payload = sign(&draft_of(input, destination, &data_of(input)))?;
        if step.with.mail {
            let digest = payload.transaction.digest();
            let held = HeldMail::sign(payload, held_at(input), &origin, step.network(), crypto);
            locked(&caller.history).mail.push((digest, step.tampered(held.encoded()), input.clone()));
            return Ok(());
        }
        let chunk_bytes = payload.encoded().len().div_ceil(1 + step.with.more_chunks as usize);
        let chunks = cut(&payload, chunk_bytes.clamp(CHUNK_DATA_MIN_BYTES, CHUNK_DATA_MAX_BYTES));
        let frames = match chunks.or(Err("not-signed"))? {
            chunks if chunks.len() == 1 => Ok(vec![payload.clone()]),
            chunks => chunks.map(|chunk| sign(&draft_of(input, destination, &chunk.encode()))).collect(),
        };
        self.links.transmit(input, &frames?).recv().await;
        Ok(())
    }

    async fn send(&self, input: &Input) -> Result<(), &'static str> {
        let Receiver { caller, node, .. } = &*self.receiver;
        let to = caller.keys_of(input.account).public().did();
        let kind = input.step.with.kind;
        locked(&caller.history).streams.add_own_stream(input);
        let reserved = node.reserve(to, KINDS[kind as usize].class()).await.map_err(|error| {
            let is_confirmed =
                matches!(&error, ReserveError::Refused(refusal) if self.receiver.confirms_for_store(refusal));
            caller.justify("a sequence", error.id(), is_confirmed);
            error.id()
        })?;
        let sequence = reserved.first;
        let data = data_of(input);
        let draft = Draft { sequence, ..draft_of(input, to, &data) };
        node.sign(&draft).await.or(Err("not-signed"))?;
        caller.issued(input, [input.account, kind], sequence.0, sequence.0);
        Ok(())
    }
}

impl Target for OpenNode {
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(async move {
            match input.step.verb {
                Verb::Receive | Verb::Repeat => self.receive(&input).await?,
                Verb::Send => self.send(&input).await?,
                Verb::Tend => self.inbox.drain(!input.step.with.leaves_mail).await,
                _ => unreachable!("only the first action opens an engine"),
            }
            Ok(())
        })
    }
}
