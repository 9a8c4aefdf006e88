//! [`Streams`]: opens a node's tables, reserves sequence numbers and admits transactions.
//!
//! Reservations and admissions take effect when they are called, in call order. A result is returned once all
//! the state that it depends on is durable. Dropping the future only abandons the wait.
//!
//! Each such call runs as one transition on the [`Tables`], which make the decision. This file starts the
//! transitions and reports their events to the host.

use super::config::{Storage, StreamsConfig};
use super::custody::HeldDelivery;
use super::error::{AdmitError, OpenError, Refusal, ReserveError};
use super::events::{CustodyChange, CustodyStall, EngineEvent};
use super::key::{Class, StreamKey, Table};
use super::link_local::{Link, Namespaces};
use super::message::MessageKind;
use super::quota::{MessageLimit, payer};
use super::record::Introducer;
use super::slots::{Charges, NoFreeSlot, Occupancy, SlotLease};
use super::tables::{ArrivingTransaction, BadStream, Counters, Snapshot, Sweep, Tables, TransitionOutcome};
use super::transaction::spent_with_bugs;
use super::verify::{Verified, apply_key_bugs};
use super::waits::{Admitting, PendingVerdict, Reserving, Taking, Waiting};
use super::window::{Digest, Verdict};
use crate::bugs::Bug;
use crate::commit::{GroupCommit, Staging};
use crate::host::Host;
use crate::host::disk::DiskPath;
use crate::host::observe::CommitEvent;
use crate::identity::Did;
use crate::identity::delegation::Signer;
use crate::store::{self, FileStore, StoreConfig};
use crate::units::{MonotonicNs, Sequence, WallMs, count};
use futures_util::future::BoxFuture;
use std::num::NonZeroU64;
use std::sync::Arc;

/// The context in which a transaction arrived for admission.
#[derive(Clone, Copy, Debug)]
pub struct Arrival<'a> {
    /// The introducer to charge if the stream is new.
    pub introducer: Introducer,
    /// The authenticated connection that delivered it, whole or in chunks. `None` if there was none, or if it
    /// has closed.
    pub link: Option<&'a Link>,
    /// The key that signs fork evidence.
    pub witness: &'a Arc<Signer>,
}

/// The sender and receiver tables of one node. Clones share them, and dropping the last one closes the store.
#[derive(Clone, Debug)]
pub struct Streams {
    pub(super) host: Host,
    pub(super) config: StreamsConfig,
    namespaces: Arc<Namespaces>,
    /// Which slots have a connection.
    pub(super) occupancy: Occupancy,
    /// Owns the tables and the store. `None` with [`Storage::Unavailable`].
    commit: Option<GroupCommit<Tables>>,
}

impl Streams {
    /// Opens the store in `root` and restores both tables. A damaged record is kept, and only its stream is
    /// refused.
    ///
    /// # Errors
    /// See [`OpenError`]. The call can be retried.
    pub fn open(
        host: &Host,
        root: DiskPath,
        config: StreamsConfig,
    ) -> BoxFuture<'_, Result<Self, OpenError>> {
        Box::pin(async move {
            let occupancy = Occupancy::new(config.slots.slots);
            let namespaces = Arc::default();
            let mut streams = Self { host: host.clone(), config, namespaces, occupancy, commit: None };
            let Storage::Authoritative { capacity_bytes } = config.storage else { return Ok(streams) };
            let bugs = config.bugs;
            let opened = FileStore::open_even_if_full(host, root, StoreConfig { capacity_bytes, bugs }).await;
            let report_failure =
                |error: &store::OpenError| host.observe(CommitEvent::LoadFailed { reason: error.id() });
            let (mut store, scan) = opened.inspect_err(report_failure)?;
            let mut tables = Tables::new(config, host);
            // Separate the usable records from those that are missing or damaged.
            let (restored, bad) = tables.restore(scan);
            store.finish_open(&|| tables.spent_records(host.wall_now())).await.inspect_err(report_failure)?;
            for BadStream { record, why, spells } in &bad {
                host.report(&EngineEvent::Unrestorable {
                    record: *record,
                    reason: why.id(),
                    spells: *spells,
                });
            }
            let unrestorable = count(tables.unrestorable().len());
            let next_batch = store.next_batch();
            host.observe(CommitEvent::Opened { restored: count(restored.len()), unrestorable, next_batch });
            tables.read_clock(host);
            if let Some(used) = tables.table_use_if_changed() {
                host.report(&EngineEvent::TableUse { used });
            }
            streams.commit = Some(GroupCommit::open(host, store, tables, restored, bugs)?);
            Ok(streams)
        })
    }

    /// Declares application namespaces that have their own replay protection. Call it before receiving
    /// anything.
    #[must_use]
    pub fn declaring(self, namespaces: Namespaces) -> Self {
        Self { namespaces: Arc::new(namespaces), ..self }
    }

    /// Reserves `count` sequences for what `signer` sends to `destination` in `class`.
    pub fn reserve(&self, signer: &Signer, destination: Did, class: Class, count: NonZeroU64) -> Reserving {
        let StreamsConfig { network_id, bugs, .. } = self.config;
        let stream = StreamKey { network_id, origin: signer.account(), destination, class };
        let stream = apply_key_bugs(stream, signer.delegation(), bugs);
        self.transact(|tables, staging| {
            let outcome = tables.reserve(&stream, count, staging);
            if let Err(ReserveError::Refused(refusal)) = &outcome.result {
                self.report_refusal_details(refusal, tables, staging);
            }
            self.report_transition(Table::Sender, &stream, &outcome, tables, staging);
            outcome.result
        })
    }

    /// Admits a verified transaction if this node is its destination and its stream's window accepts it.
    pub fn admit(&self, verified: &Verified, arrival: Arrival<'_>) -> Admitting {
        let destination = verified.transaction().destination;
        let account = self.config.account;
        if destination != account {
            return Admitting::refused(AdmitError::NotDestination { destination, account });
        }
        self.admit_here(verified, arrival)
    }

    /// Like [`admit`](Self::admit), but accepts any destination. It is for messages whose route ends here
    /// although they were signed for another node: mail to hold, and lookups. Messages that this node only
    /// forwards are not admitted at all.
    pub(crate) fn admit_here(&self, verified: &Verified, arrival: Arrival<'_>) -> Admitting {
        self.admit_in_series(None, verified, arrival)
    }

    /// Like [`admit_here`](Self::admit_here), but fails if a batch has failed since [`Self::failed_batches`] returned
    /// `failed_batches`.
    pub(super) fn admit_in_series(
        &self,
        failed_batches: Option<u64>,
        verified: &Verified,
        arrival: Arrival<'_>,
    ) -> Admitting {
        let transaction = verified.transaction();
        let stream = *verified.stream();
        let sequence = transaction.sequence;
        let bugs = self.config.bugs;
        if transaction.kind() == MessageKind::Chunk && !bugs.has(Bug::ChunkEnvelopesAdmitted) {
            return Admitting::refused(AdmitError::ChunkEnvelope { stream, sequence });
        }
        // The name of the stream's record. The transition sets it, unless the transaction is link-local.
        let mut record = None;
        // A declared namespace can exempt the transaction from the durable window and from the message quota.
        let mut treatment = self.namespaces.treatment(&stream, transaction.data(), arrival.link, bugs);
        if transaction.destination != self.config.account {
            // A link has one window, for the peer's stream to this node. The sequences of mail would collide with it.
            treatment.link_local = None;
        }
        if arrival.introducer == Introducer::Inbox {
            treatment.limit = MessageLimit::Mail;
        }
        // This stays true if the transition does not run.
        let mut meets_limit = true;
        let mut dispatches = false;
        let verdict = self.transact_in_series(failed_batches, |tables, staging| {
            let older_digest = verified.older_digest_among(tables.digests_at(&stream, sequence));
            let arriving = ArrivingTransaction {
                stream: &stream,
                sequence,
                digest: older_digest.as_ref().unwrap_or(verified.digest()),
                data_bytes: transaction.data().len() as u64,
                issued: transaction.issued,
                spent: spent_with_bugs(transaction, bugs),
                introducer: arrival.introducer,
                treatment,
                now: tables.read_clock(&self.host),
                monotonic_now: self.quota_clock(verified),
            };
            let outcome = self.admit_and_report(&arriving, tables, staging);
            record = outcome.record;
            meets_limit = matches!(outcome.result, Err(AdmitError::Refused(_)));
            let verdict = outcome.result?;
            dispatches = verdict.kind().dispatches();
            // For a fork, this also keeps what is needed to sign the evidence.
            PendingVerdict::new(verdict, verified, arrival.witness, &self.config)
        });
        Admitting { record, meets_limit, dispatches, verdict }
    }

    /// The part of an admission that changes the tables. It first removes spent mail and retires spent
    /// streams (`sweep`), so that they cannot cause a refusal. It then decides on `arriving`, and reports the
    /// events.
    fn admit_and_report(
        &self,
        arriving: &ArrivingTransaction<'_>,
        tables: &mut Tables,
        staging: &mut Staging<'_, Tables>,
    ) -> TransitionOutcome<Verdict, AdmitError> {
        let custody_before = tables.custody().len();
        let Sweep { expired, retired } = tables.sweep(arriving, staging);
        for retirement_event in &retired {
            self.host.report(retirement_event);
        }

        let outcome = tables.admit(arriving, staging);

        let custody_after_expiry = custody_before - expired.len();
        let entered_custody = tables.custody().len() > custody_after_expiry;
        let change = match &outcome.result {
            Ok(Verdict::Redelivered) => Some(CustodyChange::Redelivered),
            Ok(_) if entered_custody => Some(CustodyChange::TakenIn { spent: arriving.spent }),
            _ => None,
        };
        // A change is reported with the custody entry that it affects.
        let change = change.map(|change| (arriving.held_delivery(), change));
        self.report_custody(custody_before, &expired, change, tables, staging);

        if let Err(AdmitError::Refused(refusal)) = &outcome.result {
            self.report_refusal_details(refusal, tables, staging);
        }
        self.report_transition(Table::Receiver, arriving.stream, &outcome, tables, staging);
        outcome
    }

    /// The time at which the quota charges `verified`. Call it under the lock, so that successive admissions
    /// never see time go backwards.
    fn quota_clock(&self, verified: &Verified) -> MonotonicNs {
        const NS_PER_MS: u64 = 1_000_000;
        if self.config.bugs.has(Bug::QuotaClockBeforeLock) {
            // The bug uses a wall clock reading from verification, before the lock was taken.
            let verified_at_ms = verified.at().0;
            return MonotonicNs(verified_at_ms.saturating_mul(NS_PER_MS));
        }
        self.host.monotonic_now()
    }

    /// Removes dispatched mail from custody. The application may take the mail once the future succeeds,
    /// which happens at most once per mail and only after the removal is durable.
    #[doc(hidden)]
    pub fn taken(&self, stream: &StreamKey, sequence: Sequence, digest: &Digest) -> Taking {
        self.transact(|tables, staging| {
            let custody_before = tables.custody().len();
            tables.read_clock(&self.host);
            let expired = tables.expire_custody(tables.forget_before(), staging);
            let outcome = tables.take(stream, sequence, digest, staging);
            let change = outcome.result.as_ref().ok().map(|held| (*held, CustodyChange::Taken));
            self.report_custody(custody_before, &expired, change, tables, staging);
            self.report_transition(Table::Receiver, stream, &outcome, tables, staging);
            outcome.result.map(drop)
        })
    }

    /// Called after a pass over the relay inbox, with the mail that it read and that was admitted earlier.
    ///
    /// A correct engine does nothing here. Mail that was not read must stay in custody, because the pass may
    /// have asked a newly appointed carrier that does not have the mail yet. An injected bug empties
    /// custody if `read` is empty.
    #[doc(hidden)]
    pub fn drained(&self, read: &[(StreamKey, Sequence, Digest)]) {
        if self.config.bugs.has(Bug::CustodyDroppedOnAbsentCarrier) && read.is_empty() {
            let dropped: Waiting<(), Refusal> = self.transact(|tables, staging| {
                for held in tables.drop_unread(staging) {
                    // Report custody as previously empty, so that no stall event follows.
                    let change = Some((held, CustodyChange::Dropped));
                    self.report_custody(0, &[], change, tables, staging);
                }
                Ok(())
            });
            // The transition has already taken effect, and nobody waits for it to be durable.
            drop(dropped);
        }
    }

    /// Runs `run` as one transition, and returns a future that yields its result once that is durable.
    fn transact<T, E: From<Refusal>>(
        &self,
        run: impl FnOnce(&mut Tables, &mut Staging<'_, Tables>) -> Result<T, E>,
    ) -> Waiting<T, E> {
        self.transact_in_series(None, run)
    }

    fn transact_in_series<T, E: From<Refusal>>(
        &self,
        failed_batches: Option<u64>,
        run: impl FnOnce(&mut Tables, &mut Staging<'_, Tables>) -> Result<T, E>,
    ) -> Waiting<T, E> {
        let started = match &self.commit {
            Some(commit) => commit.transact_in_series(failed_batches, run).map_err(Refusal::from),
            None => Err(Refusal::StorageUnavailable),
        };
        // The error is in an `Option` so that the future can move it out when it is polled.
        Waiting(started.map_err(|refusal| Some(refusal.into())))
    }

    /// Reports the details of a refusal, if its kind has an event of its own. Call it before
    /// `report_transition`.
    fn report_refusal_details(&self, refusal: &Refusal, tables: &Tables, staging: &Staging<'_, Tables>) {
        let transition = staging.transition();
        let event = match *refusal {
            Refusal::RelayCustodyFull { until, held, .. } => {
                let stall = CustodyStall::Refused { until };
                EngineEvent::CustodyStall { transition, stall, held: count(held) }
            }
            Refusal::StreamCapacityExceeded { introducer, limit, .. } => {
                EngineEvent::LimitMet { transition, introducer, limit }
            }
            Refusal::StreamUnavailable { record, .. } => {
                let refused_so_far = tables.counters().unavailable_stream;
                EngineEvent::UnavailableRefused { transition, record, refused: refused_so_far }
            }
            _ => return,
        };
        self.host.report(&event);
    }

    /// Reports a transition's events in order: its quota charge, its decision, and any change in how much of
    /// the receiver table's limits is used.
    fn report_transition<T, E>(
        &self,
        table: Table,
        stream: &StreamKey,
        outcome: &TransitionOutcome<T, E>,
        tables: &mut Tables,
        staging: &Staging<'_, Tables>,
    ) {
        let transition = staging.transition();
        let stream = *stream;
        let TransitionOutcome { record, decision, staged, charge, .. } = *outcome;
        if let Some(eviction) = tables.unreported_eviction.take() {
            self.host.report_choice(&eviction);
        }
        if let Some(charge) = charge {
            let payer = payer(&stream, self.config.account);
            self.host.report(&EngineEvent::Quota { transition, stream: payer, charge });
        }
        // Only a link-local transaction is decided without a record.
        let event = match record {
            Some(record) => EngineEvent::Transition { transition, stream, table, record, staged, decision },
            None => EngineEvent::LinkLocal { transition, stream, decision },
        };
        self.host.report(&event);
        if table == Table::Receiver
            && let Some(used) = tables.table_use_if_changed()
        {
            self.host.report(&EngineEvent::TableUse { used });
        }
    }

    /// Assigns the least used free slot to a new connection to `peer`, until the `SlotLease` is dropped.
    /// Transactions from the connection are admitted with that slot as their [`Introducer::Slot`].
    ///
    /// # Errors
    /// [`NoFreeSlot`]. The caller must then refuse the connection.
    pub fn connected(&self, peer: Did) -> Result<SlotLease, NoFreeSlot> {
        // A slot's use is the number of its unspent streams, counted only up to its floor.
        let all_unused = || vec![0; usize::from(self.config.slots.slots)];
        let floor_use_by_slot = || {
            if self.config.bugs.has(Bug::AnyFreeSlot) {
                return all_unused();
            }
            let now = self.host.wall_now();
            self.read(|tables| tables.used_floors(now)).unwrap_or_else(all_unused)
        };
        self.occupancy.take(peer, floor_use_by_slot)
    }

    /// How many streams each introducer has, staged ones included.
    #[cfg(test)]
    pub(in crate::streams) fn charges(&self) -> Charges {
        self.read(|tables| tables.charges().clone()).expect("a test has a store")
    }

    /// The counters since the open.
    pub fn counters(&self) -> Counters {
        self.commit.as_ref().map_or_else(Counters::default, |commit| Counters {
            persistence_failure: commit.persistence_failures(),
            ..commit.read(|tables| *tables.counters())
        })
    }

    /// Returns a function that reads the counters without blocking or keeping the store open. The function
    /// returns `None` while the tables are locked and after they are closed.
    pub fn watch_counters(&self) -> impl Fn() -> Option<Counters> + use<> {
        let reader_for = |commit: &GroupCommit<Tables>| {
            commit.watch(|tables, persistence_failure| Counters { persistence_failure, ..*tables.counters() })
        };
        let reader = self.commit.as_ref().map(reader_for);
        move || match &reader {
            Some(read_counters) => read_counters(),
            // A node without a store counts nothing.
            None => Some(Counters::default()),
        }
    }

    /// How many streams a table holds, staged ones included.
    pub fn streams(&self, table: Table) -> usize {
        self.read(|tables| tables.stream_count(table)).unwrap_or(0)
    }

    pub(super) fn failed_batches(&self) -> u64 {
        self.commit.as_ref().map_or(0, GroupCommit::persistence_failures)
    }

    pub(super) fn has_in_custody(&self, is_wanted: impl Fn(HeldDelivery) -> bool) -> bool {
        self.read(|tables| tables.custody().iter().any(&is_wanted)).unwrap_or(false)
    }

    /// Whether `limit` is the node's limit on custody, and not the lower one of a stream.
    pub(super) fn is_custody_limit(&self, limit: usize) -> bool {
        self.read(|tables| limit >= tables.config.custody_entries.get()).unwrap_or(true)
    }

    /// Whether the window of its stream would admit `message` now.
    pub(super) fn fits_window(&self, message: &Verified) -> bool {
        let sequence = message.transaction().sequence;
        self.read(|tables| tables.fits_window(message.stream(), sequence)).unwrap_or(false)
    }

    /// Copies the tables. Returns `None` if the node has no store.
    #[doc(hidden)]
    pub fn snapshot(&self) -> Option<Snapshot> {
        let connections = self.occupancy.connections();
        self.read(|tables| tables.snapshot(connections))
    }

    /// What each introducer has of its share at `now`. Returns `None` if the node has no store.
    #[doc(hidden)]
    pub fn unspent_charges(&self, now: WallMs) -> Option<Charges> {
        self.read(|tables| tables.unspent_charges(now))
    }

    /// Calls `read` with the tables locked. Returns `None` if the node has no store.
    pub(super) fn read<T>(&self, read: impl FnOnce(&Tables) -> T) -> Option<T> {
        self.commit.as_ref().map(|commit| commit.read(read))
    }
}

#[cfg(test)]
#[path = "engine_tests/mod.rs"]
mod tests;
