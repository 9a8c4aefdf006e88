//! The guard of one node: opens the store, checks received messages and issues sequence numbers.
//!
//! A message is accepted only once its acceptance is durable, and a sequence is issued only once its lease
//! is. If the write fails, the operation has no effect and no peer is penalised.
//!
//! `Peers` holds every peer's replay state and this node's own counter, and makes the decisions under the
//! lock of the group commit.

use super::conduct::{Conduct, Standing};
use super::counters::Counters;
use super::envelope::Envelope;
use super::error::{IssueError, OpenError, Refusal, Refused};
use super::events::GuardEvent;
use super::lease;
use super::limits::Limits;
use super::peers::{Arriving, Peers, SEQUENCE_LEASE};
use super::record::{OWN_KEY, SEMANTICS, peer_key, spelled_key};
use super::regime::Shown;
use super::snapshot::Snapshot;
use super::storage::{JournalOptions, OpenStore};
use super::table::MAX_DORMANT_PEERS;
use super::window::Place;
use crate::bugs::{Bug, Bugs};
use crate::commit::{CommitError, GroupCommit};
use crate::host::Host;
use crate::host::disk::DiskPath;
use crate::host::observe::CommitEvent;
use crate::identity::signing::Crypto;
use crate::identity::{Did, NetworkId};
use crate::locked;
use crate::store::name::{JOURNAL, record_name};
use crate::units::{MonotonicNs, Sequence, WallMs, count};
use futures_util::future::BoxFuture;
use futures_util::future::OptionFuture;
use std::num::NonZeroU64;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

/// How a node's guard is set up.
#[derive(Clone, Copy, Debug)]
pub struct GuardConfig {
    /// The network.
    pub network_id: NetworkId,
    /// This node's account. Messages that claim to come from it are refused.
    pub account: Did,
    /// How envelopes are signed.
    pub crypto: Crypto,
    /// Limits on message age, peer age and the number of peers.
    pub limits: Limits,
    /// The number of idle peers whose regime is kept.
    pub max_dormant_peers: usize,
    /// Sequence numbers that one write reserves, and that one crash may skip.
    pub lease_length: NonZeroU64,
    /// The version that records are written with. Keep the default, except to simulate another release.
    pub semantics: u32,
    /// The enabled injected bugs.
    pub bugs: Bugs,
}

impl GuardConfig {
    /// The production configuration.
    pub const fn new(network_id: NetworkId, account: Did) -> Self {
        Self {
            network_id,
            account,
            crypto: Crypto::Ed25519,
            limits: Limits::DEFAULT,
            max_dormant_peers: MAX_DORMANT_PEERS,
            lease_length: SEQUENCE_LEASE,
            semantics: SEMANTICS,
            bugs: Bugs::NONE,
        }
    }
}

/// The current state of an authenticated connection.
#[derive(Clone, Copy, Debug)]
pub struct Connection {
    /// The peer's identity.
    pub peer: Did,
    /// The kind of counter that the peer declares, or `None` to skip the check of regimes. The peer then
    /// keeps the kind that it has declared before.
    ///
    /// Set it only while migrating from in-memory to durable counters, because a peer that first declares a
    /// durable one is quarantined, for ten minutes by default.
    pub shown: Option<Shown>,
}

/// The header of a message whose signature has been verified.
#[derive(Clone, Copy, Debug)]
pub struct Message {
    /// The sender.
    pub from: Did,
    /// The message's number, from the sender's counter.
    pub sequence: Sequence,
    /// When it was signed, by the sender's clock.
    pub stamped: WallMs,
    /// The kind of counter that the sender declares; see [`Connection::shown`].
    pub shown: Option<Shown>,
}

/// The sequence numbers `first..=last`, reserved for the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Issued {
    /// The first reserved sequence.
    pub first: Sequence,
    /// The last reserved sequence, inclusive.
    pub last: Sequence,
}

/// The guard of one node. Clones share it, and dropping the last one closes the store.
#[derive(Clone, Debug)]
pub struct Guard {
    host: Host,
    config: GuardConfig,
    commit: GroupCommit<Peers>,
    /// The highest of this node's sequences that a durable lease is known to cover.
    durable_lease_end: Arc<AtomicU64>,
    /// The path of the lease, if the open could not read it.
    unread_lease_path: Option<DiskPath>,
    counters: Arc<Mutex<Counters>>,
    /// The peers' reputation scores.
    conduct: Arc<Mutex<Conduct>>,
    /// Serialises messages for the injected bug `OneFlushAtATime`. Unused otherwise.
    serial_lock: Arc<tokio::sync::Mutex<()>>,
}

impl Guard {
    /// Opens the store in `root`, which has one file per peer, and restores every peer's highest sequence. A
    /// damaged record quarantines only its peer. Fails if `root` holds a [journal](Self::open_journal).
    ///
    /// # Errors
    /// See [`OpenError`]. The call can be retried.
    pub async fn open(host: &Host, root: DiskPath, config: GuardConfig) -> Result<Self, OpenError> {
        Self::open_store(host, root, config, None).await
    }

    /// Like [`open`](Self::open), but keeps all peers in one journal, so that a commit takes one write and one
    /// flush. A damaged journal quarantines every peer.
    ///
    /// If `root` holds a store of files, it is imported. That is safe at any crash, and cannot be undone.
    ///
    /// # Errors
    /// See [`OpenError`]. The call can be retried.
    pub async fn open_journal(
        host: &Host,
        root: DiskPath,
        config: GuardConfig,
        options: JournalOptions,
    ) -> Result<Self, OpenError> {
        Self::open_store(host, root, config, Some(options)).await
    }

    /// Opens a journal if there are options for one, and otherwise a store of files.
    fn open_store(
        host: &Host,
        root: DiskPath,
        config: GuardConfig,
        journal: Option<JournalOptions>,
    ) -> BoxFuture<'_, Result<Self, OpenError>> {
        Box::pin(async move {
            let bugs = config.bugs;
            let mut limits = config.limits;
            // This bug shortens quarantines. The freshness check still uses `config.limits`.
            if bugs.has(Bug::OneSidedHorizon) {
                limits.max_skew_ms = 0;
            }
            if !bugs.has(Bug::PeerAgeUnchecked) {
                limits.check()?;
            }

            let opened = match journal {
                Some(options) => OpenStore::journal(host, root.clone(), options, limits, bugs).await,
                None => OpenStore::files(host, root.clone(), bugs).await,
            };
            let OpenStore { store, scan, is_incomplete } =
                opened.inspect_err(|error| host.observe(CommitEvent::LoadFailed { reason: error.id() }))?;

            let mut peers = Peers::restore(host, GuardConfig { limits, ..config }, &scan);
            if is_incomplete {
                peers.quarantine_all();
                tracing::error!(
                    topic = "bad-journal",
                    "{} has lost data, so every peer is quarantined until its earlier messages are stale",
                    root.join(JOURNAL)
                );
            }
            let restored = count(scan.records.len());
            // An incomplete journal has lost an unknown number of records, and at least one.
            let unrestorable = count(scan.bad.len().max(is_incomplete.into()));
            host.observe(CommitEvent::Opened { restored, unrestorable, next_batch: store.next_batch() });
            if !peers.has_lease() {
                let record = record_name(OWN_KEY);
                tracing::error!(topic = "bad-lease", %record, "{}", IssueError::Unreadable);
            }
            let durable_lease_end = Arc::new(AtomicU64::new(peers.lease()));

            // A record's generation is the number of the batch that wrote it.
            let generations = scan.records.iter().map(|record| (record.name, record.generation));
            let commit = GroupCommit::open_on(host, store, peers, generations, bugs)?;
            if bugs.has(Bug::RestartGap) {
                // The result is ignored; the bug shows in the verdicts of later messages.
                let _ = commit.transact(|peers, staging| peers.raise_floors(staging))?.await;
            }
            let host = host.clone();
            Ok(Self {
                host,
                config,
                commit,
                durable_lease_end,
                unread_lease_path: lease::unread_path(&root, &scan),
                counters: Arc::default(),
                conduct: Arc::default(),
                serial_lock: Arc::default(),
            })
        })
    }

    /// Checks an envelope's signature, age and sequence number, in that order, and returns once acceptance is
    /// durable. If cancelled, the message may still be recorded as accepted. `over` is the connection on
    /// which it arrived. The returned [`Place`] distinguishes a new highest sequence from a late one.
    ///
    /// # Errors
    /// If the message must not be acted on.
    pub async fn receive(&self, envelope: &Envelope, over: Connection) -> Result<Place, Refused> {
        let Envelope { sequence, stamped, .. } = *envelope;
        if self.is_this_node(&over.peer) {
            return Err(self.report_and_refuse(over.peer, sequence, Refusal::Own));
        }
        // In a simulation, this takes the processor time that the verification would cost.
        self.host.charge(envelope.verifying_work()).await;
        let from = envelope
            .verify(self.config.network_id, self.config.crypto)
            .map_err(|invalid| self.report_and_refuse(over.peer, sequence, invalid.into()))?;
        // If the message was relayed, the connection declares the relay's counter and not the sender's. The
        // sender's counter is then unproven: it is not known to be durable.
        let shown = over.shown.map(|shown| if over.peer == from { shown } else { Shown::Unproven });
        let message = Message { from, sequence, stamped, shown };
        // One account can be written in several letter cases. This bug gives each its own replay state.
        let is_keyed_by_spelling = self.config.bugs.has(Bug::KeyedBySpelling);
        let storage_key = if is_keyed_by_spelling { spelled_key(&envelope.from) } else { peer_key(&from) };
        self.judge_with_key(message, storage_key).await
    }

    /// Like [`receive`](Self::receive), for a message whose signature is already verified.
    ///
    /// # Errors
    /// If the message must not be acted on.
    pub async fn judge(&self, message: Message) -> Result<Place, Refused> {
        self.judge_with_key(message, peer_key(&message.from)).await
    }

    /// Judges a message against the peer state stored under `storage_key`.
    async fn judge_with_key(&self, message: Message, storage_key: Arc<str>) -> Result<Place, Refused> {
        let Message { from, sequence, stamped, .. } = message;
        if self.is_this_node(&from) {
            return Err(self.report_and_refuse(from, sequence, Refusal::Own));
        }
        OptionFuture::from(self.host.charge_admission()).await;
        let bugs = self.config.bugs;
        let _serial_guard =
            if bugs.has(Bug::OneFlushAtATime) { Some(self.serial_lock.lock().await) } else { None };
        if let Err(not_fresh) = self.config.limits.freshness(stamped, self.host.wall_now()) {
            return Err(self.report_and_refuse(from, sequence, not_fresh.into()));
        }
        let arriving = Arriving { message, storage_key, now: self.host.monotonic_now() };
        let committed = match self.commit.transact(|peers, staging| peers.receive(&arriving, staging)) {
            Ok(ticket) => ticket.await,
            Err(_shutting_down) => Err(CommitError::Unscheduled),
        };
        let place = match committed {
            Ok(verdict) => verdict.map_err(|refusal| self.refuse(from, sequence, refusal))?,
            Err(CommitError::Failed(_)) if bugs.has(Bug::FailedWriteAccepted) => Place::Advance,
            Err(error) => return Err(self.report_and_refuse(from, sequence, error.into())),
        };
        locked(&self.counters).accepted += 1;
        Ok(place)
    }

    /// Issues the next `count` sequences of this node. If the open could not read the lease, each call reads
    /// it again until that succeeds.
    ///
    /// # Errors
    /// See [`IssueError`]. Nothing may be sent after an error.
    pub async fn issue(&self, count: NonZeroU64) -> Result<Issued, IssueError> {
        let result = self.reserve(count).await;
        let mut counters = locked(&self.counters);
        match &result {
            Ok(_) => counters.issued = counters.issued.saturating_add(count.get()),
            Err(error) => *counters.not_issued.entry(error.id()).or_default() += 1,
        }
        result
    }

    /// Does the work of [`issue`](Self::issue), without updating the counters.
    async fn reserve(&self, count: NonZeroU64) -> Result<Issued, IssueError> {
        let reread_lease = self.reread_lease_if_unknown().await;
        let durable_lease_end = Sequence(self.durable_lease_end.load(Ordering::SeqCst));
        let ticket = self.commit.transact(|peers, staging| {
            if let Some(lease) = reread_lease {
                peers.resume_lease(lease, count)?;
            }
            peers.reserve(count, self.config.lease_length, durable_lease_end, staging)
        });
        let ticket = ticket.map_err(|_| CommitError::Unscheduled)?;
        // The outer error is a failed commit, and the inner one a refused reservation.
        let reserved = ticket.await??;
        self.durable_lease_end.fetch_max(reserved.lease, Ordering::SeqCst);
        Ok(Issued { first: Sequence(reserved.first), last: Sequence(reserved.last) })
    }

    /// Retries the read of a lease that the open could not read, and returns the lease's last sequence.
    /// Returns `None` if no retry is needed, or if this one fails too.
    async fn reread_lease_if_unknown(&self) -> Option<u64> {
        match &self.unread_lease_path {
            // Boxed, so that this rare path does not enlarge the future of every `issue` call.
            Some(path) if !self.commit.read(Peers::has_lease) => {
                Box::pin(lease::read(&self.host, path, self.config.semantics)).await
            }
            _ => None,
        }
    }

    /// Removes inactive peers. Arriving messages and new leases also trigger this once a minute.
    ///
    /// # Errors
    /// If the removal cannot be stored. No peer is removed then.
    pub async fn clean_up(&self) -> Result<(), CommitError> {
        let now = self.host.monotonic_now();
        let ticket = self.commit.transact(|peers, staging| peers.remove_idle(now, staging));
        ticket.map_err(|_| CommitError::Unscheduled)?.await
    }

    /// The counters since the open.
    pub fn counters(&self) -> Counters {
        let (active_peers, dormant_peers) = self.commit.read(Peers::active_and_dormant_counts);
        let failed_batches = self.commit.persistence_failures();
        Counters { active_peers, dormant_peers, failed_batches, ..locked(&self.counters).clone() }
    }

    /// Copies the peers, with their quarantines as of `now`.
    #[doc(hidden)]
    pub fn snapshot(&self, now: MonotonicNs) -> Snapshot {
        self.commit.read(|peers| peers.snapshot(now))
    }

    /// How to treat a peer's connections, given its recorded violations.
    pub fn standing(&self, peer: &Did) -> Standing {
        locked(&self.conduct).standing(peer, self.host.monotonic_now())
    }

    /// Whether `peer` is this node. A node keeps no window or score for itself, even if its messages are
    /// echoed back.
    fn is_this_node(&self, peer: &Did) -> bool {
        *peer == self.config.account && !self.config.bugs.has(Bug::OwnNameAdmitted)
    }

    /// Like [`Self::refuse`], and also reports the refusal as an event. Use it for refusals that `Peers` has
    /// not decided, because `Peers` reports its own.
    fn report_and_refuse(&self, peer: Did, sequence: Sequence, reason: Refusal) -> Refused {
        self.host.report(&GuardEvent::Dropped { peer, sequence, reason: reason.id() });
        self.refuse(peer, sequence, reason)
    }

    /// Builds a refusal, and lowers the peer's score if the reason proves a violation.
    fn refuse(&self, peer: Did, sequence: Sequence, reason: Refusal) -> Refused {
        *locked(&self.counters).refused.entry(reason.id()).or_default() += 1;
        let violation = reason.violation(self.config.bugs);
        if let Some(violation) = violation {
            let mut conduct = locked(&self.conduct);
            let standing = conduct.violated(peer, violation, self.host.monotonic_now());
            self.host.report(&GuardEvent::Scored { peer, violation, standing });
        }
        Refused { peer, sequence, reason, violation }
    }
}

#[cfg(test)]
#[path = "engine_tests/mod.rs"]
mod tests;
