//! Judges the log of a node that uses streams.

use crate::builtin::store::charged_to;
use crate::runner::judge::{Answer, Answering, Judge, Opening, hashed};
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::delegation::{Delegation, Signer};
use groundhog_engine::identity::signing::{Crypto, KeyPair};
use groundhog_engine::store::frame;
use groundhog_engine::store::name::{marker_path, record_name, record_path};
use groundhog_engine::streams::key::{Class, NetworkId, StreamKey, Table};
use groundhog_engine::streams::link_local::{Delegates, Namespace, Namespaces};
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::quota::{LaneQuota, QuotaConfig};
use groundhog_engine::streams::record::{Introducer, Stored, decode, storage_key};
use groundhog_engine::streams::slots::{SlotLease, SlotLimits};
use groundhog_engine::streams::transaction::{
    DATA_MAX_BYTES, DEFAULT_LIFETIME_MS, Draft, DraftError, Transaction, TransactionId,
};
use groundhog_engine::streams::verify::Verifier;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{AdmitError, Arrival, Refusal, Reservation, Storage, StreamsConfig};
use groundhog_engine::units::{Sequence, WallMs};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;

/// The streams and connections of a node.
pub struct Streams {
    machine: Arc<MemoryMachine>,
    streams: groundhog_engine::streams::Streams,
    verifier: Verifier,
    signers: Signers,
    me: String,
    connections: BTreeMap<String, SlotLease>,
}

/// An action in the log.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Line {
    /// A connection to a peer is admitted.
    Connect { peer: String },
    /// A connection is retired.
    Disconnect { peer: String },
    /// A transaction arrives.
    Admit(Arriving),
    /// The application takes mail.
    Taken { origin: String, destination: String, class: Class, sequence: u64 },
    /// The node reserves sequence numbers.
    Reserve { destination: String, class: Class, count: NonZeroU64 },
    /// The next flush of a file fails.
    FailFlush {},
    /// A record is damaged. The node notices this and the next two actions at its next start.
    Corrupt(RecordKey),
    /// A record disappears from the disk.
    LoseRecord(RecordKey),
    /// An operator clears a stream.
    Clear(RecordKey),
}

/// A transaction and its route.
#[derive(Deserialize)]
pub struct Arriving {
    origin: String,
    destination: String,
    class: Class,
    sequence: u64,
    /// The transaction's identity, in any notation. No other field decides between a replay and a fork.
    digest: String,
    /// Length of its data.
    #[serde(default)]
    bytes: u32,
    /// When it was issued, by its origin's clock.
    stamp_ms: u64,
    #[serde(default = "lifetime")]
    ttl_ms: u64,
    /// The peer that delivered it, `inbox` or `self`. The default is its origin.
    via: Option<String>,
    /// Whether the application handles replay protection itself.
    #[serde(default)]
    link_local: bool,
}

const fn lifetime() -> u64 {
    DEFAULT_LIFETIME_MS
}

/// Identifies a stored record.
#[derive(Deserialize)]
pub struct RecordKey {
    origin: String,
    destination: String,
    class: Class,
    #[serde(default = "receiver")]
    table: Table,
}

const fn receiver() -> Table {
    Table::Receiver
}

fn root() -> DiskPath {
    DiskPath::new("transaction-replay")
}

/// The namespace of all link-local traffic.
fn namespace() -> Namespace {
    let delegates = Delegates { replay: true, message_limit: false };
    Namespace::new("link-local", delegates).expect("the name fits")
}

impl Judge for Streams {
    type Line = Line;
    type Config = Limits;
    const ORIGIN: &'static str = "origin";

    fn open(machine: &Arc<MemoryMachine>, name: &str, limits: &Limits) -> Opening<Self> {
        let machine = Arc::clone(machine);
        let me = name.to_owned();
        let mut signers = Signers::default();
        let config = limits.config(signers.signer(name).account());
        Box::pin(async move {
            let config = config?;
            let opened = groundhog_engine::streams::Streams::open(&machine.host(), root(), config).await;
            let mut namespaces = Namespaces::default();
            namespaces.declare(namespace()).expect("it is the only one");
            let streams = opened.map_err(|error| error.to_string())?.declaring(namespaces);
            let verifier = Verifier::new(NETWORK, CRYPTO, config.bugs);
            Ok(Self { machine, streams, verifier, signers, me, connections: BTreeMap::new() })
        })
    }

    fn judge(&mut self, line: Line) -> Answering {
        match line {
            Line::Connect { peer } => self.connect(peer).at_once(),
            Line::Disconnect { peer } => {
                self.connections.remove(&peer);
                Answer::done().at_once()
            }
            Line::Admit(arriving) => {
                self.admit(&arriving).unwrap_or_else(|why| Answer::refused(why).at_once())
            }
            Line::Taken { origin, destination, class, sequence } => {
                let stream = self.stream(&origin, &destination, class);
                self.taken(&stream, Sequence(sequence))
            }
            Line::Reserve { destination, class, count } => {
                let (me, to) = (self.signers.signer(&self.me), self.signers.signer(&destination).account());
                let reserving = self.streams.reserve(&me, to, class, count);
                Box::pin(async move {
                    match reserving.await {
                        Ok(Reservation { first, last, .. }) => {
                            Answer::new("reserved").with("first", first.0).with("last", last.0)
                        }
                        Err(error) => Answer::refused(error.id()),
                    }
                })
            }
            Line::FailFlush {} => {
                self.machine.fail("flush", "", DiskErrorKind::Io);
                Answer::done().at_once()
            }
            Line::Corrupt(key) => self.change(&key, |mut record| {
                if let Some(last) = record.last_mut() {
                    *last ^= 1;
                }
                Some(record)
            }),
            Line::LoseRecord(key) => self.change(&key, |_| None),
            Line::Clear(key) => {
                let marker = marker_path(&root(), self.record(&key));
                self.machine.put(&marker, None);
                self.change(&key, |_| None)
            }
        }
    }
}

impl Streams {
    fn connect(&mut self, peer: String) -> Answer {
        let account = self.signers.signer(&peer).account();
        // A new connection replaces the old one.
        self.connections.remove(&peer);
        let Ok(lease) = self.streams.connected(account) else { return Answer::refused("no-free-slot") };
        self.connections.insert(peer, lease);
        Answer::done()
    }

    /// Starts to admit a transaction, or returns the reason why it is refused before admission.
    fn admit(&mut self, arriving: &Arriving) -> Result<Answering, &'static str> {
        let now = self.machine.host().wall_now();
        // Only application traffic has namespaces. Other classes always use the durable window.
        let is_link_local = arriving.link_local && arriving.class == Class::Application;
        let namespace = is_link_local.then(namespace);
        let prefix = namespace.as_ref().map(Namespace::prefix);
        let payload = self.signers.sends(arriving, prefix)?;
        let verified = self.verifier.verify(payload, now).map_err(|error| error.id())?;
        let verified = verified.with_recorded_digest(hashed(&arriving.digest));
        // A connected peer may be called `Inbox` or `Self`.
        let is_keyword = |via: &str, keyword: &str| {
            via == keyword || (via.eq_ignore_ascii_case(keyword) && !self.connections.contains_key(via))
        };
        let (introducer, link) = match arriving.via.as_deref() {
            Some(via) if is_keyword(via, "inbox") => (Introducer::Inbox, None),
            Some(via) if is_keyword(via, "self") => (Introducer::Own, None),
            via => {
                let lease = self.connections.get(via.unwrap_or(&arriving.origin)).ok_or("not-connected")?;
                (Introducer::Slot(lease.slot()), Some(&**lease.link()))
            }
        };
        let witness = &self.signers.signer(&self.me);
        let admitting = self.streams.admit(&verified, Arrival { introducer, link, witness });
        Ok(Box::pin(async move { admitted(admitting.await) }))
    }

    /// The log omits the mail's digest, so it is read from the stored record.
    fn taken(&self, stream: &StreamKey, sequence: Sequence) -> Answering {
        let name = record_name(&storage_key(Table::Receiver, stream));
        let frame =
            self.machine.content(&record_path(&root(), name)).and_then(|file| frame::decode(&file).ok());
        let held = frame.and_then(|frame| match decode(&frame.record.value) {
            Ok(Stored::Receiver { custody, .. }) => {
                custody.iter().find(|mail| mail.sequence == sequence).copied()
            }
            _ => None,
        });
        let digest = held.map(|mail| mail.digest).unwrap_or_default();
        let taking = self.streams.taken(stream, sequence, &digest);
        Box::pin(async move {
            taking.await.map_or_else(|error| Answer::refused(error.id()), |()| Answer::new("taken"))
        })
    }

    fn stream(&mut self, origin: &str, destination: &str, class: Class) -> StreamKey {
        let [origin, destination] = [origin, destination].map(|name| self.signers.signer(name).account());
        StreamKey { network_id: NETWORK, origin, destination, class }
    }

    fn record(&mut self, key: &RecordKey) -> RecordName {
        let stream = self.stream(&key.origin, &key.destination, key.class);
        record_name(&storage_key(key.table, &stream))
    }

    /// Replaces or deletes a stored record.
    fn change(&mut self, key: &RecordKey, how: fn(Vec<u8>) -> Option<Vec<u8>>) -> Answering {
        let path = record_path(&root(), self.record(key));
        let Some(record) = self.machine.content(&path) else { return Answer::refused("no-record").at_once() };
        self.machine.put(&path, how(record.to_vec()).map(Into::into));
        Answer::done().at_once()
    }
}

fn admitted(result: Result<VerdictKind, AdmitError>) -> Answer {
    let verdict = |id, dispatches: bool| Answer::new(id).with("dispatch", dispatches);
    match result {
        Ok(kind) => verdict(kind.id(), true),
        Err(error @ (AdmitError::Replay { .. } | AdmitError::Fork { .. } | AdmitError::Stale { .. })) => {
            verdict(error.id(), false)
        }
        Err(AdmitError::Refused(Refusal::StreamCapacityExceeded { introducer, limit, .. })) => {
            let refused = Answer::refused("stream-capacity-exceeded").with("limit", limit.id());
            refused.with("introducer", charged_to(introducer))
        }
        Err(error) => Answer::refused(error.id()),
    }
}

/// The limits, named as in scenario files. The defaults are those of a real node.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Limits {
    stream_capacity: Option<usize>,
    store_budget_bytes: Option<u64>,
    /// 0 for no quota at all.
    quota_messages_per_s: Option<u64>,
    quota_message_burst: Option<u64>,
    quota_bytes_per_s: Option<u64>,
    quota_byte_burst: Option<u64>,
    quota_records: Option<usize>,
    successors: Option<u8>,
    /// 0 to compute them from the successors.
    slots: Option<u16>,
    slot_floor: Option<u32>,
    slot_pool: Option<u32>,
    inbox_share: Option<u32>,
    self_share: Option<u32>,
}

impl Limits {
    /// Builds the engine's configuration.
    ///
    /// # Errors
    /// Fails if a quota would admit nothing.
    fn config(&self, account: Did) -> Result<StreamsConfig, String> {
        let mut config = StreamsConfig { crypto: CRYPTO, ..StreamsConfig::new(NETWORK, account) };
        config.capacity = self.stream_capacity.unwrap_or(config.capacity);
        if let Some(capacity_bytes) = self.store_budget_bytes {
            config.storage = Storage::Authoritative { capacity_bytes };
        }
        let seed = LaneQuota::DEFAULT;
        let quota = LaneQuota {
            messages_per_s: self.quota_messages_per_s.unwrap_or(seed.messages_per_s),
            message_burst: self.quota_message_burst.unwrap_or(seed.message_burst),
            bytes_per_s: self.quota_bytes_per_s.unwrap_or(seed.bytes_per_s),
            byte_burst: self.quota_byte_burst.unwrap_or(seed.byte_burst),
            records: self.quota_records.unwrap_or(seed.records),
        };
        config.quota = match self.quota_messages_per_s {
            Some(0) => None,
            _ => Some(QuotaConfig::new([quota; 4]).map_err(|error| error.to_string())?),
        };
        let defaults = self.successors.map_or(config.slots, SlotLimits::for_successors);
        config.slots = SlotLimits {
            slots: self.slots.filter(|slots| *slots > 0).unwrap_or(defaults.slots),
            floor: self.slot_floor.unwrap_or(defaults.floor),
            pool: self.slot_pool.unwrap_or(defaults.pool),
            inbox: self.inbox_share.unwrap_or(defaults.inbox),
            self_share: self.self_share.unwrap_or(defaults.self_share),
        };
        Ok(config)
    }
}

/// The network of every log.
const NETWORK: NetworkId = NetworkId(1);
/// Logs contain no signatures, so a fast substitute suffices.
const CRYPTO: Crypto = Crypto::KeyedHash;

/// A signer for each name that has appeared in the log.
#[derive(Default)]
struct Signers(BTreeMap<String, Arc<Signer>>);

impl Signers {
    /// The signer of this name.
    fn signer(&mut self, name: &str) -> Arc<Signer> {
        if let Some(signer) = self.0.get(name) {
            return Arc::clone(signer);
        }
        let key = |what: &str| KeyPair::from_seed(&hashed(&format!("{what} {name}")));
        let (account, delegated) = (key("account"), key("delegated"));
        let always = (WallMs(0), WallMs(u64::MAX));
        let delegation = Delegation::sign(&account, *delegated.public(), always, NETWORK, CRYPTO);
        let signer = Arc::new(Signer::new(delegated, delegation));
        self.0.insert(name.to_owned(), Arc::clone(&signer));
        signer
    }

    /// Builds the signed payload. `prefix` identifies its namespace, if it has one.
    ///
    /// # Errors
    /// Returns the reason, in kebab case, if the transaction cannot be signed.
    fn sends(&mut self, arriving: &Arriving, prefix: Option<&[u8]>) -> Result<Payload, &'static str> {
        let from = self.signer(&arriving.origin);
        let kind = [MessageKind::plain(arriving.class) as u8];
        let mut data = prefix.unwrap_or(&kind).to_vec();
        data.resize(data.len().max((arriving.bytes as usize).min(DATA_MAX_BYTES + 1)), 0);
        let draft = Draft {
            destination: self.signer(&arriving.destination).account(),
            id: TransactionId(hashed(&arriving.digest)),
            sequence: Sequence(arriving.sequence),
            reply_via: None,
            data: &data,
            issued: WallMs(arriving.stamp_ms),
            lifetime_ms: arriving.ttl_ms,
        };
        let transaction = Transaction::sign(&draft, &from, NETWORK, CRYPTO).map_err(|error| match error {
            DraftError::LifetimeTooLong { .. } => "lifetime-too-long",
            DraftError::DataTooLong { .. } => "data-too-long",
            DraftError::InvalidMessage(_) => "invalid-message",
        })?;
        Ok(Payload::sign(transaction, &from, NETWORK, CRYPTO))
    }
}
