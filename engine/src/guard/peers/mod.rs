//! The guard's committed state: the peer table and this node's sequence counter.
//!
//! `Guard` calls these methods under the lock of its group commit, each as one transition.
//!
//! A peer's storage key contains its DID. The peer's *canonical* record uses the current spelling of the DID.
//! Its *aliases* are records that earlier releases stored under other spellings. They are deleted when the
//! canonical record is written.

mod forgetting;

use super::events::{Decision, GuardEvent};
use super::peer::{Admission, Peer, PeerUndo, quarantine_left_ms};
use super::record::{self, OWN_KEY};
use super::regime::{Regime, Shown};
use super::restore::{merge_records, restore_own_counter, restore_peer};
use super::snapshot::{PeerSnapshot, Snapshot};
use super::table::PeerTable;
use super::window::{Place, Seen, Window};
use super::{GuardConfig, IssueError, Message, Refusal};
use crate::bugs::Bug;
use crate::commit::{Staging, State};
use crate::host::Host;
use crate::host::observe::{RecordName, Table};
use crate::reserve::{Counter, Reserved};
use crate::retention::{ClockHistory, RETENTION_MS};
use crate::store::name::record_name;
use crate::store::{Expired, Record, Scan, Watermark};
use crate::units::{MonotonicNs, Sequence, WallMs};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::hash::{Hash as _, Hasher};
use std::num::NonZeroU64;
use std::sync::Arc;

/// The default minimum number of sequences that one lease write covers.
pub const SEQUENCE_LEASE: NonZeroU64 = NonZeroU64::new(1_000).unwrap();

/// The minimum interval between scans for idle peers. An arriving message or a new lease triggers the scan.
pub const CLEANUP_MS: u64 = 60_000;

/// A message that is authentic and fresh.
#[derive(Clone, Debug)]
pub(super) struct Arriving {
    pub(super) message: Message,
    /// The key of the sender's record.
    pub(super) storage_key: Arc<str>,
    pub(super) now: MonotonicNs,
}

/// The state of all peers and of this node's counter, keyed by record name.
pub(super) struct Peers {
    host: Host,
    config: GuardConfig,
    /// For the injected bug `WallClockBarrier`: messages with an earlier timestamp are refused.
    barrier: Option<WallMs>,
    peers: PeerTable,
    /// The forgotten messages have earlier timestamps.
    watermark: WallMs,
    clock: ClockHistory,
    /// This node's sequence counter, or `None` if its record is unusable.
    own_counter: Option<Counter>,
    /// The name of the record that holds this node's lease.
    lease_name: RecordName,
    /// When idle peers were last removed.
    cleaned_at: MonotonicNs,
    /// When the disk was last full. The peers that were idle by then may have no record any more.
    gave_up_at: Option<MonotonicNs>,
    /// The messages of those peers have earlier timestamps.
    given_up_before: WallMs,
    /// When the quarantine of all peers began, including unknown ones.
    all_quarantined_since: Option<MonotonicNs>,
}

impl Peers {
    /// Restores the state from a scan of the store.
    pub(super) fn restore(host: &Host, config: GuardConfig, scan: &Scan) -> Self {
        let lease_name = record_name(OWN_KEY);
        let now = host.monotonic_now();
        let mut peers = BTreeMap::new();
        for (name, records) in merge_records(&config, scan, lease_name) {
            let peer = restore_peer(host, &config, name, records, now);
            peers.insert(name, Box::new(peer));
        }
        let peers = PeerTable::restored(peers, config.max_dormant_peers);
        let own_counter = restore_own_counter(&config, scan, lease_name);
        let barrier = config.bugs.has(Bug::WallClockBarrier).then(|| host.wall_now());
        Self {
            host: host.clone(),
            config,
            barrier,
            peers,
            watermark: scan.watermark.issued,
            clock: ClockHistory::new(RETENTION_MS, host),
            own_counter,
            lease_name,
            cleaned_at: now,
            gave_up_at: None,
            given_up_before: WallMs(0),
            all_quarantined_since: None,
        }
    }

    /// Quarantines every sender, because the store cannot tell whose state it has lost.
    pub(super) fn quarantine_all(&mut self) {
        self.all_quarantined_since = Some(self.host.monotonic_now());
    }

    /// The last sequence of this node's lease, or 0 if there is none.
    pub(super) fn lease(&self) -> u64 {
        self.own_counter.as_ref().and_then(Counter::lease).unwrap_or_default()
    }

    /// Whether this node's lease is known.
    pub(super) const fn has_lease(&self) -> bool {
        self.own_counter.is_some()
    }

    /// The numbers of active and of dormant peers.
    pub(super) fn active_and_dormant_counts(&self) -> (usize, usize) {
        (self.peers.active_count(), self.peers.dormant_count())
    }

    pub(super) fn snapshot(&self, now: MonotonicNs) -> Snapshot {
        let peers = self.peers.iter().map(|(name, peer)| PeerSnapshot::new(name, peer, now, &self.config));
        Snapshot {
            peers: peers.collect(),
            max_peers: self.config.limits.max_peers,
            quarantine_of_all_left_ms: quarantine_left_ms(self.all_quarantined_since, now, &self.config),
            lease: self.has_lease().then(|| self.lease()),
        }
    }

    /// Starts the counter after `lease`, which was unreadable when the guard opened and has now been read.
    /// Does nothing if a concurrent send has read the lease too and already started the counter.
    pub(super) fn resume_lease(&mut self, lease: u64, count: NonZeroU64) -> Result<(), IssueError> {
        if self.own_counter.is_none() {
            // The reservation of `count` sequences follows in the same transition. Check now that it cannot
            // overflow, because a transition that fails must change nothing.
            lease.checked_add(count.get()).ok_or(IssueError::Exhausted { count: count.get() })?;
            self.own_counter = Some(Counter::resume(lease));
        }
        Ok(())
    }

    /// Judges a message, records it if it is accepted, and reports the verdict. Removes idle peers first if
    /// that is due. The returned `Place` tells whether the message raised the peer's highest sequence or was
    /// late.
    pub(super) fn receive(
        &mut self,
        arriving: &Arriving,
        staging: &mut Staging<'_, Self>,
    ) -> Result<Place, Refusal> {
        self.clock.read(&self.host);
        if let Some(gave_up_at) = self.gave_up_at {
            let sender = self.peers.get(&record_name(&arriving.storage_key));
            // Its window would accept a late message without writing the record again.
            let may_lack_record = sender.is_some_and(|sender| sender.is_idle(gave_up_at, &self.config));
            // A batch that finds no space is undone with its cleanup, so idle peers may be what fills the table.
            let may_have_room = gave_up_at >= self.cleaned_at && self.is_full();
            if may_lack_record || may_have_room {
                self.remove_idle(arriving.now.max(gave_up_at), staging);
            }
        }
        self.remove_idle_if_due(arriving.now, staging);
        let admission = self.admit(arriving, staging);
        let writes_record =
            matches!(admission, Ok(Admission::Migrate | Admission::Accept { writes_record: true, .. }));
        let staged_batch = writes_record.then(|| staging.batch());
        let result = admission.and_then(|admission| match admission {
            Admission::Accept { place, .. } => Ok(place),
            // The message that starts a migration is the first that the quarantine refuses.
            Admission::Migrate => Err(Refusal::Quarantined { left_ms: self.config.limits.wait_ms() }),
        });
        let Message { from, sequence, .. } = arriving.message;
        let transition = staging.transition();
        let decision = match &result {
            Ok(place) => Decision::Accepted(*place),
            Err(refusal) => Decision::Refused { reason: refusal.id() },
        };
        self.host.report(&GuardEvent::Judged { transition, from, sequence, decision, staged: staged_batch });
        result
    }

    /// Judges a message and stages its effects.
    fn admit(&mut self, arriving: &Arriving, staging: &mut Staging<'_, Self>) -> Result<Admission, Refusal> {
        let Arriving { message: Message { from, sequence, stamped, .. }, now, .. } = *arriving;
        let config = self.config;
        let name = record_name(&arriving.storage_key);
        // Even a refusal may rest on a write of this record that is not durable yet.
        staging.depend_on(name);
        self.apply_injected_bugs(name, arriving, staging);
        // Only the injected bug `WallClockBarrier` sets a barrier. It refuses as if by the floor.
        if self.barrier.is_some_and(|barrier| stamped < barrier) {
            return Err(Seen::Floor { floor: sequence }.into());
        }
        if let Some(left_ms) = quarantine_left_ms(self.all_quarantined_since, now, &config) {
            return Err(Refusal::Quarantined { left_ms });
        }
        let known_peer = self.peers.get(&name);
        let is_new = known_peer.is_none();
        let is_full = self.is_full();
        let full = Refusal::Full { peers: config.limits.max_peers };
        if is_new && is_full {
            return Err(full);
        }
        let new_peer = Peer::unknown(Arc::clone(&arriving.storage_key), now, &config);
        let peer = known_peer.unwrap_or(&new_peer);
        let admission = peer.judge(arriving, &config)?;
        match admission {
            // The peer declares a durable counter for the first time: discard its window and quarantine it.
            Admission::Migrate => {
                let highest = peer.window.highest();
                let migrating = peer.migrating(Arc::clone(&arriving.storage_key), now, &config);
                self.replace(name, Some(migrating), staging);
                let transition = staging.transition();
                self.host.report(&GuardEvent::Migrates { transition, peer: from, highest });
            }
            // A dormant peer needs a free entry to become active again.
            Admission::Accept { .. } if peer.is_dormant && is_full => return Err(full),
            Admission::Accept { writes_record, .. } => {
                // A migration has discarded the peer's window. Its messages were still fresh then, so the watermark
                // rises only now that the quarantine has ended. Timestamps that are still ahead prolong the
                // quarantine, because in the watermark they would refuse every other peer too.
                if peer.regime == Regime::Migrates {
                    let ahead_of = |now: WallMs| peer.stamped_before.0.saturating_sub(now.0);
                    // However low a reading of the clock was, the peer is told to wait at most the retention.
                    let doubt_ms = ahead_of(self.clock.earliest_now()).min(RETENTION_MS);
                    let left_ms = ahead_of(self.clock.now()).max(doubt_ms);
                    if left_ms > 0 && !self.forgets_at_any_time() {
                        return Err(Refusal::Quarantined { left_ms });
                    }
                    self.raise_watermark(peer.stamped_before);
                }
                if stamped < self.watermark {
                    return Err(Refusal::Forgotten { watermark: self.watermark });
                }
                if is_new {
                    self.replace(name, Some(new_peer), staging);
                }
                self.record_acceptance(name, arriving, writes_record, staging);
            }
        }
        Ok(admission)
    }

    /// Adds an accepted message to the window of the peer `name`, which must be in the table. A write of the
    /// peer's canonical record deletes its aliases in the same batch.
    fn record_acceptance(
        &mut self,
        name: RecordName,
        arriving: &Arriving,
        writes_record: bool,
        staging: &mut Staging<'_, Self>,
    ) {
        const EXISTS: &str = "the peer is in the table";
        let bugs = self.config.bugs;
        let peer_undo = self.peers.update(name, |peer| peer.accept(arriving, bugs));
        let undo = Undo::Accepted { name, peer: peer_undo.expect(EXISTS) };
        // The change in memory must still be undone if a pending batch fails.
        if !writes_record {
            staging.stage_unwritten(undo);
            return;
        }
        let aliases = self.peers.update(name, |peer| {
            peer.storage_key = Arc::clone(&arriving.storage_key);
            std::mem::take(&mut peer.aliases)
        });
        staging.stage(name, undo);
        for alias in aliases.expect(EXISTS) {
            staging.stage(alias, Undo::Alias { name, alias });
        }
    }

    /// Applies the injected bugs that act before a message is judged.
    fn apply_injected_bugs(
        &mut self,
        name: RecordName,
        arriving: &Arriving,
        staging: &mut Staging<'_, Self>,
    ) {
        let (bugs, config) = (self.config.bugs, self.config);
        // `write_behind` returns the result before it is durable, and delays the write.
        if bugs.has(Bug::AcceptedFromBuffer) {
            staging.write_behind();
        }
        if bugs.has(Bug::WaitEndsAtFloorZero) {
            self.peers.update(name, |peer| peer.reset_window_after_quarantine(arriving.now, &config));
        }
        let Some(peer) = self.peers.get(&name) else { return };
        let is_downgrade = peer.regime == Regime::Durable && arriving.message.shown == Some(Shown::Unproven);
        if is_downgrade && bugs.has(Bug::ForgetsUnprovenPeer) {
            self.replace(name, None, staging);
        }
    }

    /// Implements the injected bug `RestartGap`: raises every floor by 1,000 and stores it, so that a peer's
    /// new messages are refused. The change is not undone if its batch fails.
    pub(super) fn raise_floors(&mut self, staging: &mut Staging<'_, Self>) {
        for name in &self.peers.names_where(|peer| peer.window.highest() > Sequence(0)) {
            self.peers.update(*name, |peer| {
                peer.window = Window::restored(Sequence(peer.window.highest().0.saturating_add(1_000)));
            });
            staging.stage(*name, Undo::Nothing);
        }
    }

    /// Replaces a peer, or removes it with `None`. The previous peer's alias records are removed too.
    fn replace(&mut self, name: RecordName, peer: Option<Peer>, staging: &mut Staging<'_, Self>) {
        let before = self.peers.set(name, peer.map(Box::new));
        let aliases = before.as_ref().map_or_else(Vec::new, |before| before.aliases.clone());
        staging.stage(name, Undo::Replaced { name, before });
        // An alias is not in the table, so staging it deletes its record.
        for alias in aliases {
            staging.stage(alias, Undo::Nothing);
        }
    }

    /// Reserves this node's next `count` sequences. `covered` is the last sequence of a lease that is known
    /// to be durable. Sequences up to `covered` are returned without waiting for a commit.
    pub(super) fn reserve(
        &mut self,
        count: NonZeroU64,
        lease_length: NonZeroU64,
        covered: Sequence,
        staging: &mut Staging<'_, Self>,
    ) -> Result<Reserved, IssueError> {
        let own = self.own_counter.as_mut().ok_or(IssueError::Unreadable)?;
        let before = *own;
        if self.config.bugs.has(Bug::IssuedFromBuffer) {
            staging.write_behind();
        }
        let exhausted = IssueError::Exhausted { count: count.get() };
        let reserved = own.reserve(count, lease_length).ok_or(exhausted)?;
        if reserved.writes {
            // The lease has grown, so it must be written first.
            staging.stage(self.lease_name, Undo::Reserved(before));
            // A journal on a full disk may have no space for the lease beside its idle peers.
            self.remove_idle_if_due(self.host.monotonic_now(), staging);
        } else if reserved.last <= covered.0 {
            // A durable lease already covers these sequences, so the result need not wait.
            staging.release_early();
        } else {
            // An earlier call has staged the lease that covers these sequences. Wait for that write.
            staging.depend_on(self.lease_name);
        }
        let transition = staging.transition();
        let staged = reserved.writes.then(|| staging.batch());
        let [first, last, lease] = [reserved.first, reserved.last, reserved.lease].map(Sequence);
        self.host.report(&GuardEvent::Reserved { transition, first, last, lease, staged });
        Ok(reserved)
    }
}

/// The information needed to revert one change.
pub(super) enum Undo {
    /// A peer was added, removed or replaced.
    Replaced { name: RecordName, before: Option<Box<Peer>> },
    /// A peer's message was accepted.
    Accepted { name: RecordName, peer: PeerUndo },
    /// The record `alias` of the peer `name` was removed.
    Alias { name: RecordName, alias: RecordName },
    /// There is nothing to revert. The deletion of a replaced peer's alias uses this, because the `Replaced`
    /// entry restores the peer together with its aliases.
    Nothing,
    /// This node reserved sequences. Holds its counter before that.
    Reserved(Counter),
}

impl State for Peers {
    type Key = RecordName;
    type Undo = Undo;

    fn table(&self, name: RecordName) -> Table {
        if name == self.lease_name { Table::Sender } else { Table::Receiver }
    }

    fn name(&self, name: RecordName) -> RecordName {
        name
    }

    fn watermark(&self) -> Watermark {
        Watermark { issued: self.watermark, ..Watermark::default() }
    }

    fn give_up_expired(&mut self, host: &Host, pending: &[&Undo]) -> Expired {
        let now = host.monotonic_now();
        self.gave_up_at = Some(now);
        let stale_before = self.stale_before(host.wall_now());
        let replaced = pending.iter().filter_map(|undo| match undo {
            Undo::Replaced { name, before } => Some((*name, before.as_deref()?)),
            _ => None,
        });
        let mut expired = Expired { names: Vec::new(), watermark: self.watermark() };
        for (name, peer) in self.peers.iter().chain(replaced) {
            // A pending cleanup has evicted it from a full table of dormant peers.
            let is_evicted = peer.is_dormant && self.peers.get(&name).is_none();
            if is_evicted || (peer.is_expired(now, &self.config) && peer.stamped_before <= stale_before) {
                expired.names.push(name);
                expired.names.extend(&peer.aliases);
                expired.watermark.issued = expired.watermark.issued.max(peer.stamped_before);
            }
        }
        self.given_up_before = self.given_up_before.max(expired.watermark.issued);
        expired
    }

    /// The record to write for `name`, or `None` to delete it.
    fn encode(&self, name: RecordName) -> Option<Record> {
        if name == self.lease_name {
            let value = record::encode_own(self.config.semantics, self.own_counter.as_ref()?.lease()?);
            return Some(Record { storage_key: OWN_KEY.into(), value });
        }
        // After a failed batch, its records are written again from memory. A peer that is known only from a
        // damaged record may have no storage key to write, so its record is deleted instead. That cannot
        // allow a replay, because no batch touches the record until the peer's quarantine has ended.
        let peer = self.peers.get(&name).filter(|peer| !peer.storage_key.is_empty())?;
        tracing::debug!("stores #{} as a peer's highest sequence", peer.window.highest());
        let value =
            record::encode(self.config.semantics, peer.regime, peer.window.highest(), peer.stamped_before);
        Some(Record { storage_key: Arc::clone(&peer.storage_key), value })
    }

    fn undo(&mut self, undo: Undo) {
        const IN_ORDER: &str = "changes are undone in reverse order";
        let bugs = self.config.bugs;
        let skips_undo = bugs.has(Bug::FailedWriteAccepted) || bugs.has(Bug::FailedWriteRemembered);
        // These two injected bugs keep the changes that a failed batch made to peers.
        if skips_undo && !matches!(undo, Undo::Reserved(_)) {
            return;
        }
        match undo {
            Undo::Replaced { name, before } => _ = self.peers.set(name, before),
            Undo::Accepted { name, peer: undo } => {
                self.peers.update(name, |peer| peer.undo(undo)).expect(IN_ORDER)
            }
            Undo::Alias { name, alias } => {
                self.peers.update(name, |peer| peer.aliases.insert(0, alias)).expect(IN_ORDER)
            }
            Undo::Nothing => {}
            Undo::Reserved(counter) => self.own_counter = Some(counter),
        }
    }

    /// Hashes the peers and the lease, so that an observer can check that a failed batch has restored them.
    /// The counter's next sequence is left out, because a reservation within the lease has no undo. If the
    /// batch that it waits for fails, its sequences are skipped.
    fn digest(&self) -> [u8; 32] {
        let mut hasher = Sha256Hasher(Sha256::new());
        self.peers.hash(&mut hasher);
        self.own_counter.as_ref().map(Counter::lease).hash(&mut hasher);
        hasher.0.finalize().into()
    }
}

/// Feeds `Hash` output into SHA-256.
struct Sha256Hasher(Sha256);

impl Hasher for Sha256Hasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(&self) -> u64 {
        unreachable!("only the full SHA-256 digest is read")
    }
}
