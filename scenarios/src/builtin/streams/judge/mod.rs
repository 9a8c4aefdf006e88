//! `groundhog judge streams`: runs the log of a real node through the streams engine.

mod limits;
mod line;
mod signers;

use crate::builtin::store::introducer_name;
use crate::judge::{Answer, Answering, Divergence, Judge, Opening, id_from_name};
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::{DiskErrorKind, DiskPath};
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::signing::Crypto;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::{marker_path, record_name, record_path};
use groundhog_engine::streams::key::{Class, StreamKey, Table};
use groundhog_engine::streams::link_local::{Delegates, Namespace, Namespaces};
use groundhog_engine::streams::record::{Stored, decode, storage_key};
use groundhog_engine::streams::slots::SlotLease;
use groundhog_engine::streams::verify::Verifier;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::streams::{AdmitError, Arrival, Introducer, Refusal, Reservation, Streams as Engine};
use groundhog_engine::units::Sequence;
use limits::Limits;
use line::{Arriving, Line, RecordKey};
use signers::Signers;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;

/// The network of every log.
const NETWORK: NetworkId = NetworkId(1);
/// Logs contain no signatures, so a fast substitute suffices.
const CRYPTO: Crypto = Crypto::KeyedHash;

/// The node that wrote the log: its engine, its disk and its connections.
pub struct Streams {
    machine: Arc<MemoryMachine>,
    engine: Engine,
    verifier: Verifier,
    signers: Signers,
    own_name: String,
    /// The open connections, by the peer's name. Each `SlotLease` occupies a slot until it is dropped.
    connections: BTreeMap<String, SlotLease>,
}

fn store_directory() -> DiskPath {
    DiskPath::new("transaction-replay")
}

/// The namespace of all link-local traffic.
fn link_local_namespace() -> Namespace {
    // The application takes over replay protection, but not the limit on its message rate.
    let delegates = Delegates { replay: true, message_limit: false };
    Namespace::new("link-local", delegates).expect("the name fits")
}

impl Judge for Streams {
    type Line = Line;
    type Config = Limits;
    const ORIGIN: &'static str = "origin";
    const VERDICTS: &'static [&'static str] = &[
        "first",
        "advance",
        "late",
        "redelivered",
        "replay",
        "fork",
        "stale",
        "spent",
        "forgotten",
        "expired",
        "from-the-future",
        "lifetime-too-long",
        "data-too-long",
        "invalid-message",
        "bad-signature",
        "delegation-expired",
        "delegation-not-yet",
        "delegation-forged",
        "not-destination",
        "chunk-envelope",
        "not-connected",
        "no-free-slot",
        "storage-unavailable",
        "stream-unavailable",
        "stream-capacity-exceeded",
        "relay-custody-full",
        "message-rate-exhausted",
        "byte-rate-exhausted",
        "quota-table-capacity-exhausted",
        "quota-clock-regressed",
        "persistence",
        "overloaded",
        "unscheduled",
        "reserved",
        "sequence-exhausted",
        "taken",
        "not-in-custody",
        "no-record",
    ];
    const AFTER_UNLOGGED_ADMISSION: &'static [Divergence] = &[
        // The node's window already holds this sequence, or has moved past it. The engine checks its quota
        // only because it takes the transaction for a new one.
        Divergence {
            engine: &[
                "first",
                "advance",
                "late",
                "redelivered",
                "message-rate-exhausted",
                "byte-rate-exhausted",
            ],
            node: &["replay", "fork", "stale", "reject"],
            needs_old_message: true,
        },
        Divergence { engine: &["replay", "fork"], node: &["stale"], needs_old_message: true },
        Divergence {
            engine: &["first", "advance", "late"],
            node: &["late", "redelivered"],
            needs_old_message: true,
        },
        // All earlier transactions of the stream are unlogged.
        Divergence { engine: &["first"], node: &["advance"], needs_old_message: false },
    ];

    fn open(machine: &Arc<MemoryMachine>, name: &str, limits: &Limits) -> Opening<Self> {
        let machine = Arc::clone(machine);
        let own_name = name.to_owned();
        let mut signers = Signers::default();
        let config = limits.config(signers.signer(name).account());
        Box::pin(async move {
            let config = config?;
            let opened = Engine::open(&machine.host(), store_directory(), config).await;
            let mut namespaces = Namespaces::default();
            namespaces.declare(link_local_namespace()).expect("no other namespace is declared");
            let engine = opened.map_err(|error| error.to_string())?.declaring(namespaces);
            let verifier = Verifier::new(NETWORK, CRYPTO, config.bugs);
            Ok(Self { machine, engine, verifier, signers, own_name, connections: BTreeMap::new() })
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
            Line::Reserve { destination, class, count } => self.reserve(&destination, class, count),
            Line::FailFlush {} => {
                self.machine.fail("flush", "", DiskErrorKind::Io);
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
        let Ok(lease) = self.engine.connected(account) else { return Answer::refused("no-free-slot") };
        self.connections.insert(peer, lease);
        Answer::done()
    }

    /// Starts to admit a transaction, or returns the reason why it is refused before admission.
    fn admit(&mut self, arriving: &Arriving) -> Result<Answering, &'static str> {
        let now = self.machine.host().wall_now();
        // Only application traffic has namespaces. Other classes always use the durable window.
        let is_link_local = arriving.link_local && arriving.class == Class::Application;
        let namespace = is_link_local.then(link_local_namespace);
        let prefix = namespace.as_ref().map(Namespace::prefix);
        let payload = self.signers.sign_payload(arriving, prefix)?;
        let verified = self.verifier.verify(payload, now).map_err(|error| error.id())?;
        // Only the logged digest may distinguish a replay from a fork, so an id derived from it replaces the
        // computed digest.
        let verified = verified.with_recorded_digest(id_from_name(&arriving.digest));
        let (introducer, link) = match arriving.via.as_deref() {
            Some(via) if self.is_keyword(via, "inbox") => (Introducer::Inbox, None),
            Some(via) if self.is_keyword(via, "self") => (Introducer::Own, None),
            via => {
                let lease = self.connections.get(via.unwrap_or(&arriving.origin)).ok_or("not-connected")?;
                (Introducer::Slot(lease.slot()), Some(&**lease.link()))
            }
        };
        let witness = &self.signers.signer(&self.own_name);
        let admitting = self.engine.admit(&verified, Arrival { introducer, link, witness });
        Ok(Box::pin(async move { admission_answer(admitting.await) }))
    }

    /// Whether the `via` of a transaction is this keyword and not a peer's name. Keywords ignore case, unless
    /// that would hide a connected peer with a name such as `Inbox`.
    fn is_keyword(&self, via: &str, keyword: &str) -> bool {
        via == keyword || (via.eq_ignore_ascii_case(keyword) && !self.connections.contains_key(via))
    }

    fn reserve(&mut self, destination: &str, class: Class, count: NonZeroU64) -> Answering {
        let own_signer = self.signers.signer(&self.own_name);
        let destination = self.signers.signer(destination).account();
        let reserving = self.engine.reserve(&own_signer, destination, class, count);
        Box::pin(async move {
            match reserving.await {
                Ok(Reservation { first, last, .. }) => {
                    Answer::new("reserved").with("first", first.0).with("last", last.0)
                }
                Err(error) => Answer::refused(error.id()),
            }
        })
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
        let taking = self.engine.taken(stream, sequence, &digest);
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
