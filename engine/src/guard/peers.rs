//! What a node remembers of its peers, and of its own sequences.
//!
//! Promise: a transition changes memory and stages what it changed, or changes nothing; every effect can be taken back exactly.
//! After a restart a peer's floor is the highest sequence that its records hold, exactly. A record that cannot be believed shows
//! that there was a peer: it waits, and the others do not.

use super::events::{Decision, GuardEvent, Hold};
use super::peer::{Admission, Found, Peer, PeerUndo};
use super::record::{self, OWN_KEY, Remembered, Row};
use super::regime::{Regime, Shown};
use super::window::{Place, Seen, Window};
use super::{GuardConfig, IssueError, Message, Refusal};
use crate::bugs::Bug;
use crate::commit::{Staging, State};
use crate::host::Host;
use crate::host::observe::{BatchNumber, RecordName, Table};
use crate::reserve::{Counter, Reserved};
use crate::store::name::record_name;
use crate::store::{BadReason, BadRecord, Record, Scan};
use crate::units::{MonotonicNs, Sequence, WallMs};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::hash::{Hash as _, Hasher};
use std::num::NonZeroU64;
use std::sync::Arc;

/// Sequences that a written lease covers at least.
pub const SEQUENCE_LEASE: NonZeroU64 = NonZeroU64::new(1_000).unwrap();

/// How often silent peers are looked for: once a minute, when a message arrives.
pub const CLEANUP_MS: u64 = 60_000;

/// A message that is authentic and fresh.
#[derive(Clone, Debug)]
pub(super) struct Arriving {
    pub(super) message: Message,
    /// What the sender is filed under.
    pub(super) storage_key: Arc<str>,
    pub(super) now: MonotonicNs,
}

/// See the module.
pub(super) struct Peers {
    host: Host,
    rules: GuardConfig,
    /// Messages of before are refused, as only an engine with an injected bug does.
    barrier: Option<WallMs>,
    peers: BTreeMap<RecordName, Box<Peer>>,
    /// `None` where the record of it cannot be believed.
    own: Option<Counter>,
    own_name: RecordName,
    cleaned_at: MonotonicNs,
}

impl Peers {
    /// The peers that a store holds.
    pub(super) fn restore(host: &Host, rules: GuardConfig, scan: &Scan) -> Self {
        let own_name = record_name(OWN_KEY);
        let now = host.monotonic_now();
        let peers = found(&rules, scan, own_name).into_iter().map(|(name, found)| {
            let must_wait = found.remembered.must_wait(rules.bugs);
            let peer = Peer::restored(found, now, &rules);
            host.report(&GuardEvent::Restored {
                record: name,
                peer: record::filed_for(&peer.storage_key),
                floor: peer.window.floor(),
                regime: peer.regime,
                hold: match () {
                    () if peer.is_unsupported => Hold::Unsupported,
                    () if must_wait => Hold::Quarantine,
                    () => Hold::None,
                },
            });
            if let Some(wait_ms) = peer.waits_ms(now, &rules) {
                tracing::debug!("quarantines the peer of record {} for {wait_ms} ms", name.short());
            }
            (name, Box::new(peer))
        });
        let (peers, own) = (peers.collect(), own_counter(&rules, scan, own_name));
        let barrier = rules.bugs.has(Bug::WallClockBarrier).then(|| host.wall_now());
        Self { host: host.clone(), rules, barrier, peers, own, own_name, cleaned_at: now }
    }

    /// The last own sequence that the store covers.
    pub(super) fn lease(&self) -> u64 {
        self.own.as_ref().and_then(Counter::lease).unwrap_or_default()
    }

    /// Judges a message, and accepts it if nothing speaks against it.
    pub(super) fn receive(
        &mut self,
        arriving: &Arriving,
        staging: &mut Staging<'_, Self>,
    ) -> Result<Place, Refusal> {
        let is_due = arriving.now.since(self.cleaned_at).as_millis() >= CLEANUP_MS.into();
        if is_due && !self.rules.bugs.has(Bug::NeverForgets) {
            self.forget_silent(arriving.now, staging);
        }
        let mut staged = None;
        let result = self.admit(arriving, staging, &mut staged);
        let Message { from, sequence, .. } = arriving.message;
        let transition = staging.transition();
        let decision = match &result {
            Ok(place) => Decision::Accepted(*place),
            Err(refusal) => Decision::Refused { reason: refusal.id() },
        };
        self.host.report(&GuardEvent::Judged { transition, from, sequence, decision, staged });
        result
    }

    fn admit(
        &mut self,
        arriving: &Arriving,
        staging: &mut Staging<'_, Self>,
        staged: &mut Option<BatchNumber>,
    ) -> Result<Place, Refusal> {
        let Arriving { message: Message { from, sequence, stamped, .. }, now, .. } = *arriving;
        let rules = self.rules;
        let name = record_name(&arriving.storage_key);
        staging.depend_on(name);
        self.misbehave(name, arriving, staging);
        if self.barrier.is_some_and(|barrier| stamped < barrier) {
            return Err(Seen::Floor { floor: sequence }.into());
        }
        let known = self.peers.get(&name);
        let is_new = known.is_none();
        if is_new && self.peers.len() >= rules.limits.max_peers {
            return Err(Refusal::Full { peers: rules.limits.max_peers });
        }
        let met = Peer::met(Arc::clone(&arriving.storage_key), now, &rules);
        let peer = known.map_or(&met, |known| known);
        match peer.judge(arriving, &rules)? {
            Admission::Migrate => {
                let highest = peer.window.highest();
                let migrating = peer.migrating(Arc::clone(&arriving.storage_key), now, &rules);
                self.replace(name, Some(migrating), staging);
                *staged = Some(staging.batch());
                let (transition, peer) = (staging.transition(), from);
                self.host.report(&GuardEvent::Migrates { transition, peer, highest });
                Err(Refusal::Quarantined { left_ms: rules.limits.wait_ms() })
            }
            Admission::Accept(place) => {
                if is_new {
                    self.replace(name, Some(met), staging);
                }
                let peer = self.peers.get_mut(&name).expect("it is known by now");
                let undo = Undo::Accepted { name, peer: peer.accept(arriving, rules.bugs) };
                if place == Place::Late {
                    staging.stage_unwritten(undo);
                    return Ok(place);
                }
                peer.storage_key = Arc::clone(&arriving.storage_key);
                staging.stage(name, undo);
                for alias in peer.aliases.drain(..) {
                    staging.stage(alias, Undo::Alias { name, alias });
                }
                *staged = Some(staging.batch());
                Ok(place)
            }
        }
    }

    /// What an engine with an injected bug does before it judges.
    fn misbehave(&mut self, name: RecordName, arriving: &Arriving, staging: &mut Staging<'_, Self>) {
        let (bugs, rules) = (self.rules.bugs, self.rules);
        if bugs.has(Bug::AcceptedFromBuffer) {
            staging.buffer();
        }
        let Some(peer) = self.peers.get_mut(&name) else { return };
        if bugs.has(Bug::WaitEndsAtFloorZero) {
            peer.forget_number_after_wait(arriving.now, &rules);
        }
        let is_unproven = peer.regime == Regime::Durable && arriving.message.shown == Some(Shown::Unproven);
        if is_unproven && bugs.has(Bug::ForgetsUnprovenPeer) {
            self.replace(name, None, staging);
        }
    }

    /// Every floor is raised and stored so, as only an engine with an injected bug does.
    pub(super) fn raise_floors(&mut self, staging: &mut Staging<'_, Self>) {
        for (name, peer) in self.peers.iter_mut().filter(|(_, peer)| peer.window.highest() > Sequence(0)) {
            peer.window = Window::restored(Sequence(peer.window.highest().0.saturating_add(1_000)));
            staging.stage(*name, Undo::Nothing);
        }
    }

    /// Forgets every silent peer.
    pub(super) fn forget_silent(&mut self, now: MonotonicNs, staging: &mut Staging<'_, Self>) {
        self.cleaned_at = now;
        let silent = self.peers.iter().filter(|(_, peer)| peer.is_silent(now, &self.rules));
        for name in silent.map(|(name, _)| *name).collect::<Vec<_>>() {
            let peer = &self.peers[&name];
            let (highest, left) = (peer.window.highest(), peer.forgotten(&self.rules));
            let transition = staging.transition();
            self.host.report(&GuardEvent::Forgotten { transition, record: name, highest });
            self.replace(name, left, staging);
        }
    }

    /// Puts another peer, or none, in the place of one. The records of other spellings go with the one that was there.
    fn replace(&mut self, name: RecordName, peer: Option<Peer>, staging: &mut Staging<'_, Self>) {
        let before = match peer {
            Some(peer) => self.peers.insert(name, Box::new(peer)),
            None => self.peers.remove(&name),
        };
        let aliases = before.as_ref().map_or_else(Vec::new, |before| before.aliases.clone());
        staging.stage(name, Undo::Replaced { name, before });
        aliases.into_iter().for_each(|alias| staging.stage(alias, Undo::Nothing));
    }

    /// Reserves this node's next `count` sequences. What `covered`, a lease that is known to be durable, reaches waits for
    /// nothing.
    pub(super) fn reserve(
        &mut self,
        count: NonZeroU64,
        lease_length: NonZeroU64,
        covered: Sequence,
        staging: &mut Staging<'_, Self>,
    ) -> Result<Reserved, IssueError> {
        let own = self.own.as_mut().ok_or(IssueError::Unreadable)?;
        let before = *own;
        if self.rules.bugs.has(Bug::IssuedFromBuffer) {
            staging.buffer();
        }
        let exhausted = IssueError::Exhausted { count: count.get() };
        let reserved = own.reserve(count, lease_length).ok_or(exhausted)?;
        if reserved.writes {
            staging.stage(self.own_name, Undo::Reserved(before));
        } else if reserved.last <= covered.0 {
            staging.release_early();
        } else {
            staging.depend_on(self.own_name);
        }
        let (transition, staged) = (staging.transition(), reserved.writes.then(|| staging.batch()));
        let [first, last, lease] = [reserved.first, reserved.last, reserved.lease].map(Sequence);
        self.host.report(&GuardEvent::Reserved { transition, first, last, lease, staged });
        Ok(reserved)
    }
}

/// Takes back one effect.
pub(super) enum Undo {
    /// A peer was met, forgotten, or put in the place of another.
    Replaced { name: RecordName, before: Option<Box<Peer>> },
    /// A peer's message was accepted.
    Accepted { name: RecordName, peer: PeerUndo },
    /// The record of another spelling was given up.
    Alias { name: RecordName, alias: RecordName },
    /// What is taken back with another effect.
    Nothing,
    /// Own sequences were reserved.
    Reserved(Counter),
}

impl State for Peers {
    type Key = RecordName;
    type Undo = Undo;

    fn table(&self, name: RecordName) -> Table {
        if name == self.own_name { Table::Sender } else { Table::Receiver }
    }

    fn name(&self, name: RecordName) -> RecordName {
        name
    }

    fn encode(&self, name: RecordName) -> Option<Record> {
        if name == self.own_name {
            let value = record::encode_own(self.rules.semantics, self.own.as_ref()?.lease()?);
            return Some(Record { storage_key: OWN_KEY.into(), value });
        }
        // A damaged record whose key is unknown cannot be rewritten after a failed batch. It is removed instead, which is
        // safe because no batch touches it until its quarantine has ended.
        let peer = self.peers.get(&name).filter(|peer| !peer.storage_key.is_empty())?;
        tracing::debug!("stores #{} as a peer's highest sequence", peer.window.highest());
        let value = record::encode(self.rules.semantics, peer.regime, peer.window.highest());
        Some(Record { storage_key: Arc::clone(&peer.storage_key), value })
    }

    fn undo(&mut self, undo: Undo) {
        const IN_ORDER: &str = "effects are taken back in reverse order";
        let bugs = self.rules.bugs;
        let is_kept = bugs.has(Bug::FailedWriteAccepted) || bugs.has(Bug::FailedWriteRemembered);
        if is_kept && !matches!(undo, Undo::Reserved(_)) {
            return;
        }
        match undo {
            Undo::Replaced { name, before: Some(before) } => _ = self.peers.insert(name, before),
            Undo::Replaced { name, before: None } => _ = self.peers.remove(&name).expect(IN_ORDER),
            Undo::Accepted { name, peer } => self.peers.get_mut(&name).expect(IN_ORDER).undo(peer),
            Undo::Alias { name, alias } => {
                self.peers.get_mut(&name).expect(IN_ORDER).aliases.insert(0, alias)
            }
            Undo::Nothing => {}
            Undo::Reserved(counter) => self.own = Some(counter),
        }
    }

    /// This node's own sequences count with their lease, not with what was used of it: sequences that were reserved and failed
    /// are skipped.
    fn digest(&self) -> [u8; 32] {
        let mut hasher = Hashes(Sha256::new());
        self.peers.hash(&mut hasher);
        self.own.as_ref().map(Counter::lease).hash(&mut hasher);
        hasher.0.finalize().into()
    }
}

struct Hashes(Sha256);

impl Hasher for Hashes {
    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(&self) -> u64 {
        unreachable!("the whole digest is asked for")
    }
}

/// The counter of own sequences; `None` where its record cannot be believed.
fn own_counter(rules: &GuardConfig, scan: &Scan, own_name: RecordName) -> Option<Counter> {
    if !rules.bugs.has(Bug::CounterInMemory) {
        if let Some(own) = scan.records.iter().find(|record| record.name == own_name) {
            return record::decode_own(&own.record.value, rules.semantics).map(Counter::resume);
        }
        if scan.bad.iter().any(|bad| bad.name == own_name) {
            return None;
        }
    }
    // The first sequence is one: zero is below every floor.
    Some(if rules.bugs.has(Bug::FirstSequenceZero) { Counter::default() } else { Counter::resume(0) })
}

/// What the records say of each peer, by the name of the record that is or will be its own.
fn found(rules: &GuardConfig, scan: &Scan, own_name: RecordName) -> BTreeMap<RecordName, Found> {
    let whole =
        scan.records.iter().map(|one| (one.name, Some(&one.record.storage_key), Some(&one.record.value)));
    // A misfiled record tells whose it is, and not whose was there before.
    let spelled = |one: &BadRecord| one.reason != BadReason::Misfiled;
    let bad = scan.bad.iter().map(|one| (one.name, one.storage_key.as_ref().filter(|_| spelled(one)), None));
    let mut found: BTreeMap<RecordName, Found> = BTreeMap::new();
    for (name, spelled, value) in whole.chain(bad).filter(|(name, ..)| *name != own_name) {
        let storage_key = match spelled.and_then(|key| record::filed_for(key)) {
            Some(_) if rules.bugs.has(Bug::KeyedBySpelling) => spelled.cloned(),
            did => did.as_ref().map(record::peer_key),
        };
        let row = match value {
            Some(_) if storage_key.is_none() => Some(Row::Unsupported),
            value => value.and_then(|value| record::decode(value, rules.semantics, rules.bugs)),
        };
        let filed = storage_key.as_deref().map_or(name, record_name);
        let peer = found.entry(filed).or_default();
        peer.storage_key = storage_key.unwrap_or_else(|| Arc::clone(&peer.storage_key));
        let before =
            if rules.bugs.has(Bug::LastRecordWins) { Remembered::default() } else { peer.remembered };
        peer.remembered = before.and(row);
        peer.aliases.extend((filed != name).then_some(name));
    }
    found
}
