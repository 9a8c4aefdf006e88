//! Pairs every decision of a node with the observed history before it.

use super::records::{GuardRecord, peer_record_names};
use crate::invariants::{ClockSpan, View};
use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::prelude::*;
use crate::program::settle_time::packet_bytes;
use crate::protections::guard::{Config, Observed};
use crate::world::network::REPLAYED;
use groundhog_engine::host::observe::RecordName;
use rustc_hash::{FxHashMap, FxHashSet};

/// The number of insertions after which a guard rotates its filter of accepted sequences.
pub(super) const FILTER_CAPACITY: usize = 8_000;

/// A node's decision to accept or refuse a message, with the history needed to check it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Decision {
    pub node: NodeId,
    pub life: Life,
    /// The receiver's record of the sender.
    pub record: GuardRecord,
    pub message: MessageId,
    /// The refusal reason, or `None` if the message was accepted.
    pub refused: Option<&'static str>,
    /// The message's sender, sequence and timestamp.
    pub signed: Signed,
    /// The receiver's wall clock when the latest copy arrived.
    pub arrived_ms: u64,
    /// When the earliest copy that is still undecided arrived.
    pub arrived_at: SimTime,
    /// The longest that the receiver's processors can have delayed the message.
    pub busy_ns: u64,
    /// Whether the receiver's wall clock was set while the message waited.
    pub was_clock_set: bool,
    /// Whether an earlier copy of the message was refused as a replay by this boot.
    pub was_refused_as_replay: bool,
    /// The number of other senders that the receiver may remember.
    pub other_senders: usize,
    /// When the receiver's current incarnation became ready.
    pub ready: SimTime,
    /// The receiver's previous acceptance of this message, if any.
    pub before: Option<Acceptance>,
    /// Whether this incarnation has accepted the message, or has another copy that is still undecided.
    pub is_known: bool,
    /// Whether this is the only copy that has arrived at the receiver so far.
    pub is_first: bool,
    /// Whether this copy is an attacker's replay.
    pub is_replayed: bool,
    /// The highest sequence from the same counter that reached earlier incarnations of the receiver.
    pub highest_before: Option<u64>,
    /// Whether a higher number has been accepted, or has arrived and its verdict is not released yet.
    pub is_overtaken: bool,
    /// The number of sequences from the same counter that this boot may have accepted since this one was
    /// overtaken. They include lower sequences.
    pub newer: usize,
    /// Whether a disk operation has failed in the receiver's current incarnation.
    pub disk_failed: bool,
    /// The ready time of the latest boot that found `record` damaged by a fault.
    pub damaged_at: Option<SimTime>,
    /// Whether the receiver must compare the sequence with an earlier or later counter of the sender that has
    /// already reached it.
    pub overlaps_other_counter: bool,
    /// Whether a change of release may have quarantined the sender until all previously accepted messages are
    /// stale.
    pub may_wait: bool,
    /// Whether the receiver may have had more dormant peers than it keeps, and so may treat the sender as new.
    pub may_be_evicted: bool,
    /// The latest time at which the sender's quarantine can have begun.
    pub waits_since: SimTime,
}

/// A node's acceptance of a message.
#[derive(Clone, Copy, Debug)]
pub struct Acceptance {
    pub at: SimTime,
    pub life: Life,
    /// When the accepted copy arrived.
    pub arrived_at: SimTime,
}

/// The sender, sequence and timestamp of a signed message.
#[derive(Clone, Copy, Debug)]
pub struct Signed {
    pub by: NodeId,
    pub sequence: u64,
    pub stamped_ms: u64,
    /// The incarnation whose in-memory counter issued the sequence, or `None` for the durable counter.
    pub counter_of: Option<Life>,
}

/// The observed history of all nodes.
#[derive(Debug, Default)]
pub struct History {
    config: Config,
    signed: FxHashMap<MessageId, Signed>,
    receivers: FxHashMap<NodeId, Receiver>,
    /// An upper bound on the processor time for one message.
    work_ns: u64,
    record_names: Vec<RecordName>,
}

#[derive(Debug, Default)]
struct Receiver {
    ready: SimTime,
    life: Life,
    /// When one core would finish all work that has arrived so far.
    busy_until: SimTime,
    clock_set_at: Option<SimTime>,
    disk_failed: bool,
    /// The sequences received from each counter of each sender.
    counters: BTreeMap<(NodeId, Option<Life>), Sequences>,
    /// The senders that have shown a durable counter to this incarnation.
    durable_since: BTreeMap<NodeId, MigrationWait>,
    /// When each sender was first accepted after its quarantine for a change of release.
    wait_ended: BTreeMap<NodeId, SimTime>,
    /// See [`Decision::damaged_at`].
    damaged_at: BTreeMap<NodeId, SimTime>,
    messages: FxHashMap<MessageId, Copies>,
    /// For each sender, its arrivals that were not refused because the table was full.
    senders: BTreeMap<NodeId, u64>,
}

/// The quarantine of a sender that has moved to a durable counter.
#[derive(Debug)]
struct MigrationWait {
    /// The latest time at which it can have begun.
    since: SimTime,
    /// Whether the quarantine from the receiver's boot may still have been running, so that this one can
    /// start again.
    may_restart: bool,
}

/// The sequences that one receiver has seen from one counter.
#[derive(Debug, Default)]
struct Sequences {
    /// The highest sequence that arrived while the receiver ran the legacy release, and the current release.
    highest_by_release: [Option<u64>; 2],
    /// The highest sequence that arrived before the receiver's last crash.
    highest_before_boot: Option<u64>,
    highest_accepted: Option<u64>,
    /// Accepted or still undecided. The verdicts of one batch are reported in any order.
    maybe_accepted: FxHashSet<u64>,
    /// The highest sequence so far, after each addition to `maybe_accepted`.
    running_highest: Vec<u64>,
}

/// The copies of one message at one receiver.
#[derive(Debug, Default)]
struct Copies {
    arrived: u32,
    arrived_at: SimTime,
    busy_ns: u64,
    was_refused_as_replay: bool,
    arrived_ms: u64,
    /// The number of copies that have arrived and have no verdict yet.
    undecided: u32,
    is_accepted: bool,
    acted: Option<Acceptance>,
}

impl History {
    /// Creates the empty history of a run.
    pub fn new(plan: &Plan) -> Self {
        let config: Config = plan.config.read_validated();
        Self {
            config,
            work_ns: plan.profile.work_ns((1, 1), packet_bytes(plan)) * config.load_factor(),
            record_names: peer_record_names(plan),
            ..Self::default()
        }
    }

    /// The events that [`event`](Self::event) reads.
    pub const EVENT_KINDS: EventMask = event_kinds![Ready, Died, ClockSet, Intended, DiskAnswered, Seen];

    /// Records an event, and returns a decision if it accepts or refuses a message.
    pub(super) fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View) -> Option<Decision> {
        match *event {
            Event::Ready { node, life } => {
                let receiver = self.receivers.entry(node).or_default();
                receiver.note_damage(node, &self.record_names, at, view);
                receiver.ready = at;
                receiver.life = life;
            }
            Event::Died { node, .. } => self.receivers.entry(node).or_default().record_crash(),
            Event::ClockSet { node, .. } => self.receivers.entry(node).or_default().clock_set_at = Some(at),
            Event::Intended { node, .. } => {
                self.receivers.entry(node).or_default().add_work(at, self.work_ns)
            }
            Event::DiskAnswered { node, error: Some(_), .. } => {
                self.receivers.entry(node).or_default().disk_failed = true;
            }
            _ => {}
        }
        match event.seen::<Observed>() {
            Some(Observed::Signed { message, node, life, sequence, stamped }) => {
                let counter_of = self.config.is_legacy(node, life).then_some(life);
                let signed = Signed { by: node, sequence: sequence.0, stamped_ms: stamped.0, counter_of };
                self.signed.insert(message, signed);
            }
            Some(Observed::Arrived { message, node, life, copy, now }) => {
                let signed = self.signed[&message];
                let is_legacy = self.config.is_legacy(node, life);
                let receiver = self.receivers.entry(node).or_default();
                receiver.add_work(at, self.work_ns);
                if self.config.tampering(message, copy).is_none() {
                    receiver.record_arrival(message, &signed, at, now.0, is_legacy);
                }
            }
            None => {}
        }
        let seen = event.seen::<NodeEvent>()?;
        let refused = match seen {
            NodeEvent::Acted { .. } => None,
            // A tampered copy must be refused, and leaves no trace.
            NodeEvent::Refused { message, copy, .. } if self.config.tampering(message, copy).is_some() => {
                return None;
            }
            NodeEvent::Refused { why, .. } => Some(why),
            _ => return None,
        };
        Some(self.decided(at, &seen, refused, view))
    }

    /// Builds the decision from the history so far, and then adds it to the history.
    fn decided(
        &mut self,
        at: SimTime,
        seen: &NodeEvent,
        refused: Option<&'static str>,
        view: &dyn View,
    ) -> Decision {
        let (message, node, life, copy) = seen.subjects();
        let signed = self.signed[&message];
        let config = self.config;
        let receiver = self.receivers.entry(node).or_default();
        let is_legacy = config.is_legacy(node, receiver.life);
        let checks_counters = config.checks_counters(node, receiver.life);
        let may_change_release = checks_counters || (config.earlier_lives > 0 && !is_legacy);
        let arrived_at = receiver.messages.get(&message).map_or(at, |copies| copies.arrived_at);
        // A wait can end within a batch, whose verdicts are reported in any order.
        let arrived_after_wait =
            receiver.wait_ended.get(&signed.by).is_some_and(|ended| *ended <= arrived_at);
        let may_wait = may_change_release && !arrived_after_wait;
        let possible_peers = receiver.senders.len() + config.unobserved_peers(node);
        let may_be_evicted = checks_counters && possible_peers > config.limits.max_dormant_peers;
        // An attacker's connection does not show a durable counter, so the sender's old sequences apply until
        // its quarantine ends.
        let separates_counters = checks_counters && !(copy == REPLAYED && (may_wait || may_be_evicted));
        let overlaps_other_counter = receiver.overlaps_other_counter(&signed, is_legacy, separates_counters);
        // These refusals leave the sender's record unchanged, so they start no wait.
        let reached_record = !matches!(refused, Some("stale" | "future" | "full" | "not-durable"));
        let shows_durable =
            checks_counters && reached_record && signed.counter_of.is_none() && copy != REPLAYED;
        if shows_durable && receiver.durable_since.get(&signed.by).is_none_or(|wait| wait.may_restart) {
            let clocks = view.clock_span(node, receiver.ready, at);
            receiver.record_durable_counter(signed.by, arrived_at, at, config.limits.quarantine_ns(), clocks);
        }
        let waits_since = match receiver.durable_since.get(&signed.by) {
            Some(wait) => wait.since,
            None => receiver.ready,
        };
        let sequences = receiver.counters.entry((signed.by, signed.counter_of)).or_default();
        let copies = receiver.messages.entry(message).or_default();
        copies.undecided = copies.undecided.saturating_sub(1);
        let overtaken_at = sequences.running_highest.partition_point(|highest| *highest < signed.sequence);
        let newer = (sequences.running_highest.len() - overtaken_at).min(sequences.maybe_accepted.len());
        let is_overtaken = sequences.highest_accepted > Some(signed.sequence)
            || sequences.running_highest[overtaken_at..]
                .iter()
                .any(|highest| *highest > signed.sequence && sequences.maybe_accepted.contains(highest));
        let decision = Decision {
            node,
            life,
            record: GuardRecord::of_peer(node, signed.by, self.record_names[signed.by.index()]),
            message,
            refused,
            signed,
            arrived_ms: copies.arrived_ms,
            arrived_at: copies.arrived_at,
            busy_ns: copies.busy_ns,
            was_clock_set: receiver.clock_set_at >= Some(copies.arrived_at),
            was_refused_as_replay: copies.was_refused_as_replay,
            other_senders: receiver.senders.len().saturating_sub(1),
            ready: receiver.ready,
            before: copies.acted,
            is_known: copies.is_accepted || copies.undecided > 0,
            is_first: copies.arrived == 1,
            is_replayed: copy == REPLAYED,
            highest_before: sequences.highest_before_boot,
            is_overtaken,
            newer,
            disk_failed: receiver.disk_failed,
            damaged_at: receiver.damaged_at.get(&signed.by).copied(),
            overlaps_other_counter,
            may_wait,
            may_be_evicted,
            waits_since,
        };
        // Duplicates can arrive before the first copy is decided.
        let is_first_decided = copies.arrived == copies.undecided + 1;
        copies.was_refused_as_replay |= refused == Some("replay") && is_first_decided;
        if refused.is_some() && !decision.is_known {
            sequences.maybe_accepted.remove(&signed.sequence);
        }
        if refused.is_none() {
            let is_shown = signed.counter_of.is_none() && copy != REPLAYED;
            if !is_legacy && (is_shown || !checks_counters) {
                receiver.wait_ended.entry(signed.by).or_insert(at);
            }
            sequences.highest_accepted = sequences.highest_accepted.max(Some(signed.sequence));
            copies.is_accepted = true;
            copies.acted = Some(Acceptance { at, life, arrived_at: copies.arrived_at });
        }
        if refused == Some("full")
            && let Some(arrivals @ 2..) = receiver.senders.remove(&signed.by)
        {
            receiver.senders.insert(signed.by, arrivals - 1);
        }
        decision
    }
}

impl Receiver {
    /// Records the damage that faults have done to the peer records since the previous boot that became
    /// ready.
    fn note_damage(&mut self, node: NodeId, record_names: &[RecordName], now: SimTime, view: &dyn View) {
        for &peer in self.senders.keys() {
            let record = GuardRecord::of_peer(node, peer, record_names[peer.index()]);
            if self.damaged_at.get(&peer) == Some(&self.ready) || record.has_fault_effect(view, self.life) {
                // The record may no longer show that the peer has served its wait.
                self.wait_ended.remove(&peer);
                if view.loaded_record(node, record.name).is_bad() {
                    self.damaged_at.insert(peer, now);
                }
            }
        }
    }

    fn record_arrival(
        &mut self,
        message: MessageId,
        signed: &Signed,
        at: SimTime,
        now_ms: u64,
        is_legacy: bool,
    ) {
        let sequences = self.counters.entry((signed.by, signed.counter_of)).or_default();
        if sequences.maybe_accepted.insert(signed.sequence) {
            let highest = sequences.running_highest.last().copied().unwrap_or(0);
            sequences.running_highest.push(highest.max(signed.sequence));
        }
        let arrived = &mut sequences.highest_by_release[usize::from(!is_legacy)];
        *arrived = (*arrived).max(Some(signed.sequence));
        let copies = self.messages.entry(message).or_default();
        copies.arrived += 1;
        copies.undecided += 1;
        copies.arrived_ms = now_ms;
        copies.busy_ns = copies.busy_ns.max(self.busy_until.0 - at.0);
        if copies.undecided == 1 {
            copies.arrived_at = at;
        }
        *self.senders.entry(signed.by).or_default() += 1;
    }

    /// Records that a sender has shown a durable counter. If a legacy record has quarantined it at boot, the
    /// guard notices the counter only after that quarantine, and then starts a second one.
    fn record_durable_counter(
        &mut self,
        by: NodeId,
        arrived_at: SimTime,
        decided_at: SimTime,
        quarantine_ns: u64,
        clocks: ClockSpan,
    ) {
        let may_restart = arrived_at <= self.ready.plus_ns(clocks.longest_ns(quarantine_ns));
        let may_have_waited = decided_at >= self.ready.plus_ns(clocks.shortest_ns(quarantine_ns));
        if may_have_waited || !self.durable_since.contains_key(&by) {
            self.durable_since.insert(by, MigrationWait { since: decided_at, may_restart });
        }
    }

    /// Adds the processor time for one message to the node's backlog.
    fn add_work(&mut self, at: SimTime, work_ns: u64) {
        self.busy_until = self.busy_until.max(at).plus_ns(work_ns);
    }

    /// Whether another counter of the sender has reached this sequence. If `separates_counters`, only
    /// counters of the same kind count. Arrivals under the receiver's other release are ignored, because an
    /// upgrade discards them.
    fn overlaps_other_counter(&self, signed: &Signed, is_legacy: bool, separates_counters: bool) -> bool {
        let of_sender = self.counters.range((signed.by, None)..=(signed.by, Some(Life(u32::MAX))));
        let mut others = of_sender.filter(|((_, counter_of), _)| *counter_of != signed.counter_of);
        let is_mixed = |counter_of: Option<Life>| {
            !separates_counters || counter_of.is_some() == signed.counter_of.is_some()
        };
        others.any(|((_, counter_of), sequences)| {
            is_mixed(*counter_of)
                && sequences.highest_by_release[usize::from(!is_legacy)] >= Some(signed.sequence)
        })
    }

    fn record_crash(&mut self) {
        self.disk_failed = false;
        self.durable_since.clear();
        for sequences in self.counters.values_mut() {
            sequences.highest_before_boot =
                sequences.highest_by_release[0].max(sequences.highest_by_release[1]);
            sequences.highest_accepted = None;
            sequences.maybe_accepted.clear();
            sequences.running_highest.clear();
        }
        for copies in self.messages.values_mut() {
            copies.undecided = 0;
            copies.is_accepted = false;
            copies.was_refused_as_replay = false;
        }
    }
}
