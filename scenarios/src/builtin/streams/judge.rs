//! `groundhog judge streams`: runs the log of a real node through the streams engine.
//!
//! Each log record is parsed as a [`Line`] and applied to an engine on an in-memory disk. The engine's
//! verdict becomes the record's [`Answer`]. The engine needs signed transactions, but a log has only names,
//! so [`Signers`] derives a key from each name and signs on its behalf.

use crate::builtin::store::introducer_name;
use crate::runner::judge::{Answer, Answering, Judge, Opening, id_from_name};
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

/// The streams and connections of a node. It wraps the engine's type of the same name.
pub struct Streams {
    machine: Arc<MemoryMachine>,
    streams: groundhog_engine::streams::Streams,
    verifier: Verifier,
    signers: Signers,
    own_name: String,
    /// The open connections, by the peer's name. Dropping a lease frees its slot.
    connections: BTreeMap<String, SlotLease>,
}

/// An action in the log.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Line {
    /// A connection to a peer opens, and takes a slot.
    Connect { peer: String },
    /// A connection closes.
    Disconnect { peer: String },
    /// A transaction arrives.
    Admit(Arriving),
    /// The application takes mail.
    Taken { origin: String, destination: String, class: Class, sequence: u64 },
    /// The node reserves sequence numbers.
    Reserve { destination: String, class: Class, count: NonZeroU64 },
    /// The next flush of a file fails.
    FailFlush {},
    /// A record is damaged. As with `LoseRecord` and `Clear`, the node notices at its next start.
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
    /// Its lifetime.
    #[serde(default = "default_ttl_ms")]
    ttl_ms: u64,
    /// The peer that delivered it, `inbox` or `self`. The default is its origin.
    via: Option<String>,
    /// Whether the application handles replay protection itself.
    #[serde(default)]
    link_local: bool,
}

const fn default_ttl_ms() -> u64 {
    DEFAULT_LIFETIME_MS
}

/// Identifies a stored record.
#[derive(Deserialize)]
pub struct RecordKey {
    origin: String,
    destination: String,
    class: Class,
    #[serde(default = "default_table")]
    table: Table,
}

const fn default_table() -> Table {
    Table::Receiver
}

fn store_directory() -> DiskPath {
    DiskPath::new("transaction-replay")
}

/// The namespace of all link-local traffic.
fn namespace() -> Namespace {
    // The application takes over replay protection, but not the limit on its message rate.
    let delegates = Delegates { replay: true, message_limit: false };
    Namespace::new("link-local", delegates).expect("the name fits")
}

impl Judge for Streams {
    type Line = Line;
    type Config = Limits;
    const ORIGIN: &'static str = "origin";

    fn open(machine: &Arc<MemoryMachine>, name: &str, limits: &Limits) -> Opening<Self> {
        let machine = Arc::clone(machine);
        let own_name = name.to_owned();
        let mut signers = Signers::default();
        let config = limits.config(signers.signer(name).account());
        Box::pin(async move {
            let config = config?;
            let opened =
                groundhog_engine::streams::Streams::open(&machine.host(), store_directory(), config).await;
            let mut namespaces = Namespaces::default();
            namespaces.declare(namespace()).expect("no other namespace is declared");
            let streams = opened.map_err(|error| error.to_string())?.declaring(namespaces);
            let verifier = Verifier::new(NETWORK, CRYPTO, config.bugs);
            Ok(Self { machine, streams, verifier, signers, own_name, connections: BTreeMap::new() })
        })
    }

    fn judge(&mut self, line: Line) -> Answering {
        match line {
            Line::Connect { peer } => self.connect(peer).into_ready(),
            Line::Disconnect { peer } => {
                self.connections.remove(&peer);
                Answer::done().into_ready()
            }
            Line::Admit(arriving) => {
                self.admit(&arriving).unwrap_or_else(|reason| Answer::refused(reason).into_ready())
            }
            Line::Taken { origin, destination, class, sequence } => {
                let stream = self.stream_key(&origin, &destination, class);
                self.taken(&stream, Sequence(sequence))
            }
            Line::Reserve { destination, class, count } => {
                let own_signer = self.signers.signer(&self.own_name);
                let destination = self.signers.signer(&destination).account();
                let reserving = self.streams.reserve(&own_signer, destination, class, count);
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
                let any_path = "";
                self.machine.fail("flush", any_path, DiskErrorKind::Io);
                Answer::done().into_ready()
            }
            Line::Corrupt(key) => self.rewrite_record(&key, |mut record| {
                // One flipped bit makes the checksum fail.
                if let Some(last) = record.last_mut() {
                    *last ^= 1;
                }
                Some(record)
            }),
            Line::LoseRecord(key) => self.rewrite_record(&key, |_| None),
            Line::Clear(key) => {
                // Unlike a loss, clearing also removes the presence marker.
                let marker = marker_path(&store_directory(), self.record_file_name(&key));
                self.machine.put(&marker, None);
                self.rewrite_record(&key, |_| None)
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
        let payload = self.signers.sign_payload(arriving, prefix)?;
        let verified = self.verifier.verify(payload, now).map_err(|error| error.id())?;
        // Only the logged digest may distinguish a replay from a fork, so it replaces the computed one.
        let verified = verified.with_recorded_digest(id_from_name(&arriving.digest));
        // `via` is a peer's name or one of the keywords `inbox` and `self`. Keywords ignore case, unless that
        // would hide a connected peer with a name such as `Inbox`.
        let is_keyword = |via: &str, keyword: &str| {
            via == keyword || (via.eq_ignore_ascii_case(keyword) && !self.connections.contains_key(via))
        };
        // The introducer is the slot or share whose limit a new stream counts against.
        let (introducer, link) = match arriving.via.as_deref() {
            Some(via) if is_keyword(via, "inbox") => (Introducer::Inbox, None),
            Some(via) if is_keyword(via, "self") => (Introducer::Own, None),
            via => {
                let lease = self.connections.get(via.unwrap_or(&arriving.origin)).ok_or("not-connected")?;
                (Introducer::Slot(lease.slot()), Some(&**lease.link()))
            }
        };
        // The witness signs the evidence if the transaction is a fork.
        let witness = &self.signers.signer(&self.own_name);
        let admitting = self.streams.admit(&verified, Arrival { introducer, link, witness });
        Ok(Box::pin(async move { admission_answer(admitting.await) }))
    }

    /// Reads the digest of mail in custody from the stream's stored record.
    fn digest_in_custody(&self, stream: &StreamKey, sequence: Sequence) -> Option<[u8; 32]> {
        let name = record_name(&storage_key(Table::Receiver, stream));
        let file = self.machine.content(&record_path(&store_directory(), name))?;
        let frame = frame::decode(&file).ok()?;
        let Ok(Stored::Receiver { custody, .. }) = decode(&frame.record.value) else { return None };
        custody.iter().find(|mail| mail.sequence == sequence).map(|mail| mail.digest)
    }

    /// Reports to the engine that the application has taken mail. The engine needs its digest, which the log
    /// omits.
    fn taken(&self, stream: &StreamKey, sequence: Sequence) -> Answering {
        // If the mail is not in custody, any digest will do.
        let digest = self.digest_in_custody(stream, sequence).unwrap_or_default();
        let taking = self.streams.taken(stream, sequence, &digest);
        Box::pin(async move {
            taking.await.map_or_else(|error| Answer::refused(error.id()), |()| Answer::new("taken"))
        })
    }

    fn stream_key(&mut self, origin: &str, destination: &str, class: Class) -> StreamKey {
        let [origin, destination] = [origin, destination].map(|name| self.signers.signer(name).account());
        StreamKey { network_id: NETWORK, origin, destination, class }
    }

    fn record_file_name(&mut self, key: &RecordKey) -> RecordName {
        let stream = self.stream_key(&key.origin, &key.destination, key.class);
        record_name(&storage_key(key.table, &stream))
    }

    /// Replaces a record's file with the result of `rewrite`, or deletes it if that is `None`.
    fn rewrite_record(&mut self, key: &RecordKey, rewrite: fn(Vec<u8>) -> Option<Vec<u8>>) -> Answering {
        let path = record_path(&store_directory(), self.record_file_name(key));
        let Some(record) = self.machine.content(&path) else {
            return Answer::refused("no-record").into_ready();
        };
        self.machine.put(&path, rewrite(record.to_vec()).map(Into::into));
        Answer::done().into_ready()
    }
}

fn admission_answer(result: Result<VerdictKind, AdmitError>) -> Answer {
    match result {
        Ok(kind) => Answer::new(kind.id()).with("dispatch", true),
        Err(error @ (AdmitError::Replay { .. } | AdmitError::Fork { .. } | AdmitError::Stale { .. })) => {
            Answer::new(error.id()).with("dispatch", false)
        }
        Err(AdmitError::Refused(Refusal::StreamCapacityExceeded { introducer, limit, .. })) => {
            let refused = Answer::refused("stream-capacity-exceeded").with("limit", limit.id());
            refused.with("introducer", introducer_name(introducer))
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
    /// The length of the node's successor list on the ring, from which the default slot limits follow.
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
        let default_quota = LaneQuota::DEFAULT;
        let quota = LaneQuota {
            messages_per_s: self.quota_messages_per_s.unwrap_or(default_quota.messages_per_s),
            message_burst: self.quota_message_burst.unwrap_or(default_quota.message_burst),
            bytes_per_s: self.quota_bytes_per_s.unwrap_or(default_quota.bytes_per_s),
            byte_burst: self.quota_byte_burst.unwrap_or(default_quota.byte_burst),
            records: self.quota_records.unwrap_or(default_quota.records),
        };
        config.quota = match self.quota_messages_per_s {
            Some(0) => None,
            // All four lanes get the same quota.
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
struct Signers {
    by_name: BTreeMap<String, Arc<Signer>>,
}

impl Signers {
    /// The signer of this name, which is created on first use.
    fn signer(&mut self, name: &str) -> Arc<Signer> {
        if let Some(signer) = self.by_name.get(name) {
            return Arc::clone(signer);
        }
        let key = |role: &str| KeyPair::from_seed(&id_from_name(&format!("{role} {name}")));
        let account = key("account");
        let delegated = key("delegated");
        let always_valid = (WallMs(0), WallMs(u64::MAX));
        let delegation = Delegation::sign(&account, *delegated.public(), always_valid, NETWORK, CRYPTO);
        let signer = Arc::new(Signer::new(delegated, delegation));
        self.by_name.insert(name.to_owned(), Arc::clone(&signer));
        signer
    }

    /// Builds the signed payload. `prefix` identifies its namespace, if it has one.
    ///
    /// # Errors
    /// Returns the reason, in kebab case, if the transaction cannot be signed.
    fn sign_payload(&mut self, arriving: &Arriving, prefix: Option<&[u8]>) -> Result<Payload, &'static str> {
        let from = self.signer(&arriving.origin);
        // The data starts with the namespace's prefix, or else with one byte for the kind of message.
        let kind = [MessageKind::plain(arriving.class) as u8];
        let mut data = prefix.unwrap_or(&kind).to_vec();
        // Pad to the logged length. One byte over the limit is enough to be refused, so allocate no more.
        let padded_length = (arriving.bytes as usize).min(DATA_MAX_BYTES + 1);
        data.resize(data.len().max(padded_length), 0);
        let draft = Draft {
            destination: self.signer(&arriving.destination).account(),
            id: TransactionId(id_from_name(&arriving.digest)),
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
