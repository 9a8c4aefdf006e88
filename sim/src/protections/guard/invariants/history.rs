//! Pairs every decision of a node with the observed history before it.
//!
//! [`History`] follows each signature, arrival, crash and fault, without reading the engine's reports. When a
//! node accepts or refuses a message, it returns a [`Decision`] with the facts that `guard/acted-once`,
//! `guard/true-refusal` and `guard/wait-ends` need. It cannot see inside the guard, so many of these facts
//! are bounds or possibilities.
//!
//! A sender has one durable counter, and a separate in-memory counter for each boot in which it runs the
//! *legacy* release. An *upgrade quarantine* is the one that follows a change from that release to the
//! current one, at the sender or at the receiver.
//!
//! A node *checks counters* if it asks each peer to declare whether its counter is durable. A sender's first
//! such declaration *migrates* it, which starts a quarantine. The `View` tells what faults have really done
//! to a node's clocks and files.

use super::records::{GuardRecord, peer_record_names};
use crate::invariants::{ClockSpan, View};
use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::event::EventContext;
use crate::program::prelude::*;
use crate::program::settle_time::packet_bytes;
use crate::protections::guard::{Config, Observed};
use crate::sorted::SortedMap;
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
    pub refusal: Option<&'static str>,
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
    /// Whether this boot has refused the first copy to be decided as a replay. If that was a false positive
    /// of the filter, later copies test the same bits and are refused too.
    pub was_refused_as_replay: bool,
    /// The number of other senders that the receiver may remember.
    pub other_senders: usize,
    /// When the receiver's current incarnation became ready.
    pub ready_at: SimTime,
    /// The receiver's previous acceptance of this message, if any.
    pub previous_acceptance: Option<Acceptance>,
    /// Whether this incarnation has accepted the message, or has another copy that is still undecided.
    pub is_accepted_or_pending: bool,
    /// Whether this is the only copy that has arrived at the receiver so far.
    pub is_only_copy: bool,
    /// Whether this copy is an attacker's replay.
    pub is_replayed: bool,
    /// The highest sequence from the same counter that reached earlier incarnations of the receiver.
    pub highest_before_boot: Option<u64>,
    /// Whether a higher number has been accepted, or has arrived and its verdict is not released yet.
    pub is_overtaken: bool,
    /// The number of sequences from the same counter that this boot may have accepted since this one was
    /// overtaken. They include lower sequences.
    pub accepted_since_overtaken: usize,
    /// Whether a disk operation has failed in the receiver's current incarnation.
    pub disk_failed: bool,
    /// The ready time of the latest boot that found `record` damaged by a fault.
    pub damaged_at: Option<SimTime>,
    /// Whether another counter of the sender has already reached this sequence, and the receiver cannot tell
    /// the two counters apart.
    pub overlaps_other_counter: bool,
    /// Whether an upgrade may have quarantined the sender until all previously accepted messages are stale.
    pub may_be_in_upgrade_quarantine: bool,
    /// Whether the receiver may have had more dormant peers than it keeps, and so may treat the sender as
    /// new.
    pub may_be_evicted: bool,
    /// The latest time at which the sender's quarantine can have begun.
    pub quarantined_since: SimTime,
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
    pub sender: NodeId,
    pub sequence: u64,
    pub stamped_ms: u64,
    /// The incarnation whose in-memory counter issued the sequence, or `None` for the durable counter.
    pub legacy_boot: Option<Life>,
}

/// The observed history of all nodes.
#[derive(Debug, Default)]
pub struct History {
    config: Config,
    signed: FxHashMap<MessageId, Signed>,
    receivers: FxHashMap<NodeId, Receiver>,
    /// An upper bound on the processor time for one message.
    message_work_ns: u64,
    /// The name of each node's record in its peers' stores, by node index.
    record_names: Vec<RecordName>,
}

/// A sender, and the [`Signed::legacy_boot`] that selects one of its counters.
type CounterId = (NodeId, Option<Life>);

/// The history of one node as a receiver.
#[derive(Debug, Default)]
struct Receiver {
    ready_at: SimTime,
    life: Life,
    /// When one core would finish all work that has arrived so far.
    busy_until: SimTime,
    /// When the wall clock was last set.
    clock_set_at: Option<SimTime>,
    disk_failed: bool,
    /// The sequences received from each counter of each sender.
    counters: SortedMap<CounterId, Sequences>,
    /// The quarantine of each sender that has declared a durable counter to this boot.
    migrations: SortedMap<NodeId, MigrationQuarantine>,
    /// When each sender was first accepted after its upgrade quarantine.
    quarantine_ended_at: SortedMap<NodeId, SimTime>,
    /// See [`Decision::damaged_at`].
    damaged_at: SortedMap<NodeId, SimTime>,
    messages: FxHashMap<MessageId, Copies>,
    /// For each sender, its arrivals that were not refused because the table was full.
    arrivals_by_sender: SortedMap<NodeId, u64>,
}

/// The quarantine of a sender that has moved to a durable counter.
#[derive(Debug)]
struct MigrationQuarantine {
    /// The latest time at which it can have begun.
    since: SimTime,
    /// Whether `since` may still move later. A guard ignores a declaration while the sender is quarantined
    /// from the receiver's boot. If this declaration may have been ignored, a later one may be the start.
    may_restart: bool,
}

/// The sequences that one receiver has seen from one counter.
#[derive(Debug, Default)]
struct Sequences {
    /// The highest sequence that arrived while the receiver ran the legacy release.
    highest_under_legacy: Option<u64>,
    /// The highest sequence that arrived while the receiver ran the current release.
    highest_under_current: Option<u64>,
    /// The highest sequence that arrived before the receiver's last crash.
    highest_before_boot: Option<u64>,
    highest_accepted: Option<u64>,
    /// Accepted or still undecided. The verdicts of one batch are reported in any order.
    maybe_accepted: FxHashSet<u64>,
    /// One entry per addition to `maybe_accepted`: the highest sequence added up to then. It never decreases,
    /// so a binary search finds when a sequence was overtaken.
    running_highest: Vec<u64>,
}

/// The copies of one message at one receiver. Fields without a comment are as in [`Decision`].
#[derive(Debug, Default)]
struct Copies {
    /// The number of copies that have arrived, in any boot.
    arrived: u32,
    arrived_at: SimTime,
    busy_ns: u64,
    was_refused_as_replay: bool,
    arrived_ms: u64,
    /// The number of copies that have arrived and have no verdict yet.
    undecided: u32,
    /// Whether the current boot has accepted a copy.
    is_accepted: bool,
    /// The latest acceptance, in any boot.
    last_acceptance: Option<Acceptance>,
}

impl History {
    /// Creates the empty history of a run.
    pub fn new(plan: &Plan) -> Self {
        let config: Config = plan.config.read_validated();
        // One message costs a frame and a verification. `load_factor` allows for the probes that can be
        // queued before it.
        let frames = 1;
        let verifications = 1;
        Self {
            config,
            message_work_ns: plan.profile.processor_time_ns(frames, verifications, packet_bytes(plan))
                * config.load_factor(),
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
                receiver.record_damage(node, &self.record_names, at, view);
                receiver.ready_at = at;
                receiver.life = life;
            }
            Event::Died { node, .. } => self.receivers.entry(node).or_default().record_crash(),
            Event::ClockSet { node, .. } => self.receivers.entry(node).or_default().clock_set_at = Some(at),
            // The workload asks the node to send a message, which costs it a signature.
            Event::Intended { node, .. } => {
                self.receivers.entry(node).or_default().add_work(at, self.message_work_ns)
            }
            Event::DiskAnswered { node, error: Some(_), .. } => {
                self.receivers.entry(node).or_default().disk_failed = true;
            }
            _ => {}
        }
        match event.seen::<Observed>() {
            Some(Observed::Signed { message, node, life, sequence, stamped }) => {
                let legacy_boot = self.config.is_legacy(node, life).then_some(life);
                let signed =
                    Signed { sender: node, sequence: sequence.0, stamped_ms: stamped.0, legacy_boot };
                self.signed.insert(message, signed);
            }
            Some(Observed::Arrived { message, node, life, copy, now }) => {
                let signed = self.signed[&message];
                let is_legacy = self.config.is_legacy(node, life);
                let receiver = self.receivers.entry(node).or_default();
                receiver.add_work(at, self.message_work_ns);
                // A copy that an attacker has altered costs processor time, but does not count as an arrival.
                if self.config.tampering(message, copy).is_none() {
                    receiver.record_arrival(message, &signed, at, now.0, is_legacy);
                }
            }
            None => {}
        }
        let node_event = event.seen::<NodeEvent>()?;
        let refusal = match node_event {
            NodeEvent::Acted { .. } => None,
            // A tampered copy must be refused, and leaves no trace.
            NodeEvent::Refused { message, copy, .. } if self.config.tampering(message, copy).is_some() => {
                return None;
            }
            NodeEvent::Refused { why, .. } => Some(why),
            _ => return None,
        };
        Some(self.record_decision(at, &node_event, refusal, view))
    }

    /// Builds the decision from the history so far, and then adds it to the history.
    fn record_decision(
        &mut self,
        at: SimTime,
        node_event: &NodeEvent,
        refusal: Option<&'static str>,
        view: &dyn View,
    ) -> Decision {
        let EventContext { message, node, life, copy } = node_event.context();
        let signed = self.signed[&message];
        let config = self.config;
        let receiver = self.receivers.entry(node).or_default();
        let is_legacy = config.is_legacy(node, receiver.life);
        let checks_counters = config.checks_counters(node, receiver.life);
        let is_replayed = copy == REPLAYED;
        // An attacker's connection never declares a durable counter.
        let declares_durable = signed.legacy_boot.is_none() && !is_replayed;

        // A receiver has two reasons for an upgrade quarantine: the sender declares a durable counter, or the
        // receiver itself has upgraded and finds records of the legacy release.
        let run_has_legacy_boots = config.earlier_lives > 0;
        let receiver_may_have_upgraded = run_has_legacy_boots && !is_legacy;
        let may_impose_quarantine = checks_counters || receiver_may_have_upgraded;
        let arrived_at = receiver.messages.get(&message).map_or(at, |copies| copies.arrived_at);
        // A quarantine can end within a batch, whose verdicts are reported in any order, so compare arrivals.
        let arrived_after_quarantine =
            receiver.quarantine_ended_at.get(&signed.sender).is_some_and(|ended| *ended <= arrived_at);
        let may_be_in_upgrade_quarantine = may_impose_quarantine && !arrived_after_quarantine;
        // Probes and inherited records add peers that never appear as arrivals.
        let possible_peers = receiver.arrivals_by_sender.len() + config.unobserved_peers(node);
        let may_be_evicted = checks_counters && possible_peers > config.limits.max_dormant_peers;
        // A guard that checks counters discards the sequences of a sender's in-memory counter when the sender
        // migrates, so the two kinds do not collide. A replay declares no durable counter, so it can still
        // meet the old sequences until the quarantine ends, or if the sender was evicted.
        let may_meet_old_sequences = is_replayed && (may_be_in_upgrade_quarantine || may_be_evicted);
        let separates_counters = checks_counters && !may_meet_old_sequences;
        let overlaps_other_counter = receiver.overlaps_other_counter(&signed, is_legacy, separates_counters);

        // Find the latest time at which the sender's quarantine can have begun. The refusals listed here
        // leave the sender's record unchanged, so they start no quarantine.
        let reached_record = !matches!(refusal, Some("stale" | "future" | "full" | "not-durable"));
        let may_start_quarantine = checks_counters && reached_record && declares_durable;
        if may_start_quarantine
            && receiver.migrations.get(&signed.sender).is_none_or(|quarantine| quarantine.may_restart)
        {
            let clocks = view.clock_span(node, receiver.ready_at, at);
            receiver.record_durable_counter(
                signed.sender,
                arrived_at,
                at,
                config.limits.quarantine_ns(),
                clocks,
            );
        }
        let quarantined_since = match receiver.migrations.get(&signed.sender) {
            Some(quarantine) => quarantine.since,
            // Without a migration, a quarantine can only have begun at the boot.
            None => receiver.ready_at,
        };

        let sequences = receiver.counters.entry((signed.sender, signed.legacy_boot)).or_default();
        let copies = receiver.messages.entry(message).or_default();
        copies.undecided = copies.undecided.saturating_sub(1);
        let decision = Decision {
            node,
            life,
            record: GuardRecord::of_peer(node, signed.sender, self.record_names[signed.sender.index()]),
            message,
            refusal,
            signed,
            arrived_ms: copies.arrived_ms,
            arrived_at: copies.arrived_at,
            busy_ns: copies.busy_ns,
            was_clock_set: receiver.clock_set_at >= Some(copies.arrived_at),
            was_refused_as_replay: copies.was_refused_as_replay,
            other_senders: receiver.arrivals_by_sender.len().saturating_sub(1),
            ready_at: receiver.ready_at,
            previous_acceptance: copies.last_acceptance,
            is_accepted_or_pending: copies.is_accepted || copies.undecided > 0,
            is_only_copy: copies.arrived == 1,
            is_replayed,
            highest_before_boot: sequences.highest_before_boot,
            is_overtaken: sequences.is_overtaken(signed.sequence),
            accepted_since_overtaken: sequences.count_since_overtaken(signed.sequence),
            disk_failed: receiver.disk_failed,
            damaged_at: receiver.damaged_at.get(&signed.sender).copied(),
            overlaps_other_counter,
            may_be_in_upgrade_quarantine,
            may_be_evicted,
            quarantined_since,
        };

        // Add the decision to the history. This copy is the first to be decided if all others still wait.
        let is_first_decided = copies.arrived == copies.undecided + 1;
        copies.was_refused_as_replay |= refusal == Some("replay") && is_first_decided;
        // No copy was accepted and none is pending, so this boot has not accepted the sequence.
        if refusal.is_some() && !decision.is_accepted_or_pending {
            sequences.maybe_accepted.remove(&signed.sequence);
        }
        if refusal.is_none() {
            // The acceptance shows that any upgrade quarantine is over, unless the sender may still have to
            // declare its durable counter.
            if !is_legacy && (declares_durable || !checks_counters) {
                receiver.quarantine_ended_at.entry(signed.sender).or_insert(at);
            }
            sequences.highest_accepted = sequences.highest_accepted.max(Some(signed.sequence));
            copies.is_accepted = true;
            copies.last_acceptance = Some(Acceptance { at, life, arrived_at: copies.arrived_at });
        }
        // A message that is refused as `full` takes no entry in the peer table. Undo the count of its
        // arrival, and forget the sender if it has no other.
        if refusal == Some("full")
            && let Some(arrivals) = receiver.arrivals_by_sender.remove(&signed.sender)
            && arrivals > 1
        {
            receiver.arrivals_by_sender.insert(signed.sender, arrivals - 1);
        }
        decision
    }
}

impl Sequences {
    /// The part of `running_highest` from the first arrival of `sequence` or a higher one.
    fn running_highest_from(&self, sequence: u64) -> &[u64] {
        let start = self.running_highest.partition_point(|highest| *highest < sequence);
        &self.running_highest[start..]
    }

    /// See [`Decision::is_overtaken`].
    fn is_overtaken(&self, sequence: u64) -> bool {
        let may_overtake = |highest: &u64| *highest > sequence && self.maybe_accepted.contains(highest);
        self.highest_accepted > Some(sequence) || self.running_highest_from(sequence).iter().any(may_overtake)
    }

    /// See [`Decision::accepted_since_overtaken`]. Both lengths are upper bounds, so the lower one applies:
    /// `running_highest` still counts refused sequences, and `maybe_accepted` also holds earlier arrivals.
    fn count_since_overtaken(&self, sequence: u64) -> usize {
        self.running_highest_from(sequence).len().min(self.maybe_accepted.len())
    }
}

impl Receiver {
    /// Records the damage that faults have done to the peer records since the previous boot that became
    /// ready. `self.life` and `self.ready_at` must still describe that previous boot.
    fn record_damage(&mut self, node: NodeId, record_names: &[RecordName], now: SimTime, view: &dyn View) {
        for &peer in self.arrivals_by_sender.keys() {
            let record = GuardRecord::of_peer(node, peer, record_names[peer.index()]);
            // A record stays damaged until it is rewritten, so check it again even without a new fault.
            let was_damaged_at_previous_boot = self.damaged_at.get(&peer) == Some(&self.ready_at);
            if was_damaged_at_previous_boot || record.has_fault_effect(view, self.life) {
                // The record may no longer show that the peer has completed its quarantine.
                self.quarantine_ended_at.remove(&peer);
                if view.loaded_record(node, record.name).is_bad() {
                    self.damaged_at.insert(peer, now);
                }
            }
        }
    }

    /// Records that a copy has arrived. `now_ms` and `is_legacy` describe the receiver.
    fn record_arrival(
        &mut self,
        message: MessageId,
        signed: &Signed,
        at: SimTime,
        now_ms: u64,
        is_legacy: bool,
    ) {
        let sequences = self.counters.entry((signed.sender, signed.legacy_boot)).or_default();
        if sequences.maybe_accepted.insert(signed.sequence) {
            let highest = sequences.running_highest.last().copied().unwrap_or(0);
            sequences.running_highest.push(highest.max(signed.sequence));
        }
        let highest_arrived = if is_legacy {
            &mut sequences.highest_under_legacy
        } else {
            &mut sequences.highest_under_current
        };
        *highest_arrived = (*highest_arrived).max(Some(signed.sequence));
        let copies = self.messages.entry(message).or_default();
        copies.arrived += 1;
        copies.undecided += 1;
        copies.arrived_ms = now_ms;
        copies.busy_ns = copies.busy_ns.max(self.busy_until.0 - at.0);
        if copies.undecided == 1 {
            copies.arrived_at = at;
        }
        *self.arrivals_by_sender.entry(signed.sender).or_default() += 1;
    }

    /// Records that a sender has declared a durable counter, which starts a quarantine.
    ///
    /// A legacy record may already have quarantined the sender at boot. The guard then notices the counter
    /// only after that boot quarantine, and starts a second one. `clocks` bounds the receiver's drift and
    /// pauses, and so the true time at which the boot quarantine ends.
    fn record_durable_counter(
        &mut self,
        sender: NodeId,
        arrived_at: SimTime,
        decided_at: SimTime,
        quarantine_ns: u64,
        clocks: ClockSpan,
    ) {
        // If the message arrived before the latest possible end of the boot quarantine, the guard may have
        // ignored this declaration. A later declaration may then start the second quarantine.
        let may_restart = arrived_at <= self.ready_at.plus_ns(clocks.longest_ns(quarantine_ns));
        let boot_quarantine_may_be_over =
            decided_at >= self.ready_at.plus_ns(clocks.shortest_ns(quarantine_ns));
        // The first declaration always counts, because there may be no boot quarantine. A later one can move
        // the start only once the boot quarantine may be over.
        if boot_quarantine_may_be_over || !self.migrations.contains_key(&sender) {
            self.migrations.insert(sender, MigrationQuarantine { since: decided_at, may_restart });
        }
    }

    /// Adds the processor time for one message to the node's backlog.
    fn add_work(&mut self, at: SimTime, message_work_ns: u64) {
        self.busy_until = self.busy_until.max(at).plus_ns(message_work_ns);
    }

    /// Whether another counter of the sender has reached this sequence. If `separates_counters`, only
    /// counters of the same kind (in-memory or durable) count. Only arrivals under the release that the
    /// receiver runs now (`is_legacy`) count, because an upgrade discards the others.
    fn overlaps_other_counter(&self, signed: &Signed, is_legacy: bool, separates_counters: bool) -> bool {
        let counters_of_sender = (signed.sender, None)..=(signed.sender, Some(Life(u32::MAX)));
        self.counters.range(counters_of_sender).any(|(&(_, legacy_boot), sequences)| {
            let is_other_counter = legacy_boot != signed.legacy_boot;
            let is_same_kind = legacy_boot.is_some() == signed.legacy_boot.is_some();
            let is_compared = is_same_kind || !separates_counters;
            let highest =
                if is_legacy { sequences.highest_under_legacy } else { sequences.highest_under_current };
            is_other_counter && is_compared && highest >= Some(signed.sequence)
        })
    }

    /// Forgets what the guard kept only in memory.
    fn record_crash(&mut self) {
        self.disk_failed = false;
        self.migrations.clear();
        for sequences in self.counters.values_mut() {
            sequences.highest_before_boot =
                sequences.highest_under_legacy.max(sequences.highest_under_current);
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
