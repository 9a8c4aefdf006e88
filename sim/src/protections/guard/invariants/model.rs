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

/// A filter of accepted numbers is replaced after this many insertions.
pub(super) const FILTER_CAPACITY: usize = 8_000;

/// One decision: a node acts on a message, or refuses it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Decision {
    pub node: NodeId,
    pub life: Life,
    /// The receiver's record of the sender.
    pub record: GuardRecord,
    pub message: MessageId,
    /// Why it is refused, if it is.
    pub refused: Option<&'static str>,
    /// Who signed the message, under which number, and when by its own clock.
    pub signed: Signed,
    /// What the receiver's clock said when the message came.
    pub came_ms: u64,
    /// When the earliest copy that is still undecided arrived.
    pub came_at: SimTime,
    /// The longest that the receiver's processors can have delayed the message.
    pub busy_ns: u64,
    /// Whether the receiver's wall clock was set while the message waited.
    pub was_clock_set: bool,
    /// Whether an earlier copy of the message was refused as a replay by this boot.
    pub was_taken_for_copy: bool,
    /// The number of other senders that the receiver may remember.
    pub other_senders: usize,
    /// When this life of the receiver was ready.
    pub ready: SimTime,
    /// When the same node acted on the message before.
    pub before: Option<Acceptance>,
    /// Whether this life has accepted the message, or may be about to: another copy of it came, and is not refused.
    pub is_known: bool,
    /// Whether no copy of it came to this node before.
    pub is_first: bool,
    /// Whether an attacker sent it again.
    pub is_replayed: bool,
    /// The highest number out of the same counter that came to earlier lives of the receiver, and to this one if it was
    /// accepted.
    pub highest_before: Option<u64>,
    /// Whether a higher number has been accepted, or has arrived and its verdict is not released yet.
    pub is_overtaken: bool,
    /// Numbers out of the same counter that this boot may have accepted since this one was overtaken. They can be lower ones.
    pub newer: usize,
    /// Whether an operation of the receiver's disk has failed in this life.
    pub disk_failed: bool,
    /// When the latest boot was ready that found `record` damaged by a fault.
    pub damaged_at: Option<SimTime>,
    /// Whether the receiver must judge the number by those of another counter, which had come further.
    pub begins_anew: bool,
    /// Whether the sender may have to wait until all is stale that this or an earlier release had accepted, and since when.
    pub may_wait: bool,
    pub waits_since: SimTime,
}

/// An act on a message.
#[derive(Clone, Copy, Debug)]
pub struct Acceptance {
    pub at: SimTime,
    pub life: Life,
    /// When the accepted copy arrived.
    pub came_at: SimTime,
}

/// What a message says of itself.
#[derive(Clone, Copy, Debug)]
pub struct Signed {
    pub by: NodeId,
    pub sequence: u64,
    pub stamped_ms: u64,
    /// The life that the number's counter is of; `None` for the durable one.
    pub counter_of: Option<Life>,
}

/// The observed history of all nodes.
#[derive(Debug, Default)]
pub struct Book {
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
    /// What came out of each counter of each sender.
    counters: BTreeMap<(NodeId, Option<Life>), Numbers>,
    /// When this life learned that a sender has a durable counter.
    durable_since: BTreeMap<NodeId, MigrationWait>,
    /// When each sender was first seen to be accepted after its wait for a change of releases.
    wait_ended: BTreeMap<NodeId, SimTime>,
    /// See [`Decision::damaged_at`].
    damaged_at: BTreeMap<NodeId, SimTime>,
    messages: FxHashMap<MessageId, Copies>,
    /// For each sender, its arrivals that were not refused because the table was full.
    senders: BTreeMap<NodeId, u64>,
}

/// The wait of a sender that has moved to a durable counter.
#[derive(Debug)]
struct MigrationWait {
    /// The latest time at which it can have begun.
    since: SimTime,
    /// Whether the sender may still have been serving the wait that began at the receiver's boot.
    may_restart: bool,
}

/// The numbers out of one counter at one receiver.
#[derive(Debug, Default)]
struct Numbers {
    /// The highest that came to the receiver's earlier release, and to this one.
    came_to: [Option<u64>; 2],
    came_before: Option<u64>,
    highest_accepted: Option<u64>,
    /// Accepted or still undecided. The verdicts of one batch are reported in any order.
    maybe_accepted: FxHashSet<u64>,
    /// The highest number so far, after each addition to `maybe_accepted`.
    running_highest: Vec<u64>,
}

/// The copies of one message at one receiver.
#[derive(Debug, Default)]
struct Copies {
    came: u32,
    came_at: SimTime,
    busy_ns: u64,
    was_taken_for_copy: bool,
    came_ms: u64,
    /// Not decided about yet.
    open: u32,
    is_accepted: bool,
    acted: Option<Acceptance>,
}

impl Book {
    /// That of a run that begins.
    pub fn of(plan: &Plan) -> Self {
        let config: Config = plan.config.said();
        Self {
            config,
            work_ns: plan.profile.work_ns((1, 1), packet_bytes(plan)) * config.load_factor(),
            record_names: peer_record_names(plan),
            ..Self::default()
        }
    }

    /// The events that [`event`](Self::event) reads.
    pub const EVENT_KINDS: EventMask = event_kinds![Ready, Died, ClockSet, Intended, DiskAnswered, Seen];

    /// The decision that an event is, if it is one.
    pub(super) fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View) -> Option<Decision> {
        match *event {
            Event::Ready { node, life } => {
                let receiver = self.receivers.entry(node).or_default();
                receiver.note_damage(node, &self.record_names, at, view);
                receiver.ready = at;
                receiver.life = life;
            }
            Event::Died { node, .. } => self.receivers.entry(node).or_default().dies(),
            Event::ClockSet { node, .. } => self.receivers.entry(node).or_default().clock_set_at = Some(at),
            Event::Intended { node, .. } => self.receivers.entry(node).or_default().works(at, self.work_ns),
            Event::DiskAnswered { node, error: Some(_), .. } => {
                self.receivers.entry(node).or_default().disk_failed = true;
            }
            _ => {}
        }
        match event.seen::<Observed>() {
            Some(Observed::Signed { message, node, life, sequence, stamped }) => {
                let counter_of = self.config.is_earlier(node, life).then_some(life);
                let signed = Signed { by: node, sequence: sequence.0, stamped_ms: stamped.0, counter_of };
                self.signed.insert(message, signed);
            }
            Some(Observed::Arrived { message, node, life, copy, now }) => {
                let (signed, is_earlier) = (self.signed[&message], self.config.is_earlier(node, life));
                let receiver = self.receivers.entry(node).or_default();
                receiver.works(at, self.work_ns);
                if self.config.tampering(message, copy).is_none() {
                    receiver.arrives(message, &signed, at, now.0, is_earlier);
                }
            }
            None => {}
        }
        let seen = event.seen::<Seen>()?;
        let refused = match seen {
            Seen::Acted { .. } => None,
            // A tampered copy must be refused, and leaves no trace.
            Seen::Refused { message, copy, .. } if self.config.tampering(message, copy).is_some() => {
                return None;
            }
            Seen::Refused { why, .. } => Some(why),
            _ => return None,
        };
        Some(self.decided(at, &seen, refused, view))
    }

    fn decided(
        &mut self,
        at: SimTime,
        seen: &Seen,
        refused: Option<&'static str>,
        view: &dyn View,
    ) -> Decision {
        let (message, node, life, copy) = seen.subjects();
        let (signed, config) = (self.signed[&message], self.config);
        let receiver = self.receivers.entry(node).or_default();
        let (is_earlier, asks) = (config.is_earlier(node, receiver.life), config.asks(node, receiver.life));
        let changes = asks || (config.earlier_lives > 0 && !is_earlier);
        let came_at = receiver.messages.get(&message).map_or(at, |copies| copies.came_at);
        // A wait can end within a batch, whose verdicts are reported in any order.
        let came_after_wait = receiver.wait_ended.get(&signed.by).is_some_and(|ended| *ended <= came_at);
        let may_wait = changes && !came_after_wait;
        // An attacker's connection does not show a durable counter, so until the sender has waited its old numbers apply.
        let separates_counters = asks && !(copy == REPLAYED && may_wait);
        let begins_anew = receiver.begins_anew(&signed, is_earlier, separates_counters);
        // These refusals leave the sender's record unchanged, so they start no wait.
        let reached_record = !matches!(refused, Some("stale" | "future" | "full" | "not-durable"));
        let shows_durable = asks && reached_record && signed.counter_of.is_none() && copy != REPLAYED;
        if shows_durable && receiver.durable_since.get(&signed.by).is_none_or(|wait| wait.may_restart) {
            let clocks = view.clock_span(node, receiver.ready, at);
            receiver.sees_durable(signed.by, came_at, at, config.limits.quarantine_ns(), clocks);
        }
        let waits_since = match receiver.durable_since.get(&signed.by) {
            Some(wait) => wait.since,
            None => receiver.ready,
        };
        let numbers = receiver.counters.entry((signed.by, signed.counter_of)).or_default();
        let copies = receiver.messages.entry(message).or_default();
        copies.open = copies.open.saturating_sub(1);
        let overtaken_at = numbers.running_highest.partition_point(|highest| *highest < signed.sequence);
        let newer = (numbers.running_highest.len() - overtaken_at).min(numbers.maybe_accepted.len());
        let is_overtaken = numbers.highest_accepted > Some(signed.sequence)
            || numbers.running_highest[overtaken_at..]
                .iter()
                .any(|highest| *highest > signed.sequence && numbers.maybe_accepted.contains(highest));
        let decision = Decision {
            node,
            life,
            record: GuardRecord::of_peer(node, signed.by, self.record_names[signed.by.index()]),
            message,
            refused,
            signed,
            came_ms: copies.came_ms,
            came_at: copies.came_at,
            busy_ns: copies.busy_ns,
            was_clock_set: receiver.clock_set_at >= Some(copies.came_at),
            was_taken_for_copy: copies.was_taken_for_copy,
            other_senders: receiver.senders.len().saturating_sub(1),
            ready: receiver.ready,
            before: copies.acted,
            is_known: copies.is_accepted || copies.open > 0,
            is_first: copies.came == 1,
            is_replayed: copy == REPLAYED,
            highest_before: numbers.came_before,
            is_overtaken,
            newer,
            disk_failed: receiver.disk_failed,
            damaged_at: receiver.damaged_at.get(&signed.by).copied(),
            begins_anew,
            may_wait,
            waits_since,
        };
        // Duplicates can arrive before the first copy is decided.
        let is_first_decided = copies.came == copies.open + 1;
        copies.was_taken_for_copy |= refused == Some("replay") && is_first_decided;
        if refused.is_some() && !decision.is_known {
            numbers.maybe_accepted.remove(&signed.sequence);
        }
        if refused.is_none() {
            let is_shown = signed.counter_of.is_none() && copy != REPLAYED;
            if !is_earlier && (is_shown || !asks) {
                receiver.wait_ended.entry(signed.by).or_insert(at);
            }
            numbers.highest_accepted = numbers.highest_accepted.max(Some(signed.sequence));
            copies.is_accepted = true;
            copies.acted = Some(Acceptance { at, life, came_at: copies.came_at });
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
    /// Notes what faults have done to the records since the previous boot that became ready.
    fn note_damage(&mut self, node: NodeId, record_names: &[RecordName], now: SimTime, view: &dyn View) {
        for &peer in self.senders.keys() {
            let record = GuardRecord::of_peer(node, peer, record_names[peer.index()]);
            if self.damaged_at.get(&peer) == Some(&self.ready) || record.was_struck(view, self.life) {
                // The record may no longer show that the peer has served its wait.
                self.wait_ended.remove(&peer);
                if view.loaded_record(node, record.name).is_bad() {
                    self.damaged_at.insert(peer, now);
                }
            }
        }
    }

    fn arrives(&mut self, message: MessageId, signed: &Signed, at: SimTime, now_ms: u64, is_earlier: bool) {
        let numbers = self.counters.entry((signed.by, signed.counter_of)).or_default();
        if numbers.maybe_accepted.insert(signed.sequence) {
            let highest = numbers.running_highest.last().copied().unwrap_or(0);
            numbers.running_highest.push(highest.max(signed.sequence));
        }
        let came = &mut numbers.came_to[usize::from(!is_earlier)];
        *came = (*came).max(Some(signed.sequence));
        let copies = self.messages.entry(message).or_default();
        copies.came += 1;
        copies.open += 1;
        copies.came_ms = now_ms;
        copies.busy_ns = copies.busy_ns.max(self.busy_until.0 - at.0);
        if copies.open == 1 {
            copies.came_at = at;
        }
        *self.senders.entry(signed.by).or_default() += 1;
    }

    /// Who waits because of an earlier release's record shows its durable counter only after that, and then waits once more.
    fn sees_durable(
        &mut self,
        by: NodeId,
        came_at: SimTime,
        decided_at: SimTime,
        quarantine_ns: u64,
        clocks: ClockSpan,
    ) {
        let may_restart = came_at <= self.ready.plus_ns(clocks.longest_ns(quarantine_ns));
        let may_have_waited = decided_at >= self.ready.plus_ns(clocks.shortest_ns(quarantine_ns));
        if may_have_waited || !self.durable_since.contains_key(&by) {
            self.durable_since.insert(by, MigrationWait { since: decided_at, may_restart });
        }
    }

    fn works(&mut self, at: SimTime, work_ns: u64) {
        self.busy_until = self.busy_until.max(at).plus_ns(work_ns);
    }

    /// Whether another counter of the sender has reached this number. If `separates_counters`, only counters of the same kind
    /// count. Each release forgets what the earlier one knew.
    fn begins_anew(&self, signed: &Signed, is_earlier: bool, separates_counters: bool) -> bool {
        let of_sender = self.counters.range((signed.by, None)..=(signed.by, Some(Life(u32::MAX))));
        let mut others = of_sender.filter(|((_, counter_of), _)| *counter_of != signed.counter_of);
        let is_mixed = |counter_of: Option<Life>| {
            !separates_counters || counter_of.is_some() == signed.counter_of.is_some()
        };
        others.any(|((_, counter_of), numbers)| {
            is_mixed(*counter_of) && numbers.came_to[usize::from(!is_earlier)] >= Some(signed.sequence)
        })
    }

    fn dies(&mut self) {
        self.disk_failed = false;
        self.durable_since.clear();
        for numbers in self.counters.values_mut() {
            numbers.came_before = numbers.came_to[0].max(numbers.came_to[1]);
            numbers.highest_accepted = None;
            numbers.maybe_accepted.clear();
            numbers.running_highest.clear();
        }
        for copies in self.messages.values_mut() {
            (copies.open, copies.is_accepted) = (0, false);
            copies.was_taken_for_copy = false;
        }
    }
}
