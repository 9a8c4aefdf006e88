//! Tracks what has arrived at one node, and turns each of its verdicts into a [`Decision`].

use super::decision::{Acceptance, Decision, Signed};
use super::quarantines::{BootQuarantineEnd, UpgradeQuarantines};
use super::sequences::Sequences;
use crate::guard::Config;
use crate::guard::invariants::BATCH_LIMIT;
use crate::guard::invariants::records::{GuardRecord, PeerRecordNames, has_journal_fault_effect};
use groundhog_core::accounts::SigningAccount;
use groundhog_core::invariants::View;
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::{Life, MessageId, NodeId, SimTime};

/// A node's acceptance or refusal of one copy at the time `at`. The other fields are as in [`Decision`].
#[derive(Clone, Copy)]
pub(super) struct Verdict {
    pub at: SimTime,
    pub node: NodeId,
    pub life: Life,
    pub message: MessageId,
    pub signed: Signed,
    pub record: GuardRecord,
    pub refusal: Option<&'static str>,
    pub is_replayed: bool,
}

impl Verdict {
    /// Whether the copy's connection declares a durable counter. An attacker's connection never does.
    fn declares_durable(&self) -> bool {
        self.signed.legacy_boot.is_none() && !self.is_replayed
    }

    /// Whether the copy can have changed the receiver's record of its sender. It cannot if it was refused for
    /// its timestamp, if the peer table had no room for the sender, or if the write failed.
    fn may_change_record(&self) -> bool {
        !matches!(self.refusal, Some("stale" | "future" | "full" | "not-durable"))
    }
}

/// A sender, and the [`Signed::legacy_boot`] that selects one of its counters.
type CounterId = (SigningAccount, Option<Life>);

/// The history of one node as a receiver.
#[derive(Debug, Default)]
pub(super) struct Receiver {
    /// When the boot `life` became ready. It is the latest boot that did.
    ready_at: SimTime,
    life: Life,
    /// The peers whose inherited records declare a durable counter. `None` until the first boot is ready.
    pub inherited_durable: Option<Vec<NodeId>>,
    /// The bad records that the current boot found under other spellings of a peer's name. If the key in one is
    /// illegible, the guard cannot merge it with its peer, so it takes an entry of its own.
    pub damaged_aliases: usize,
    /// When the wall clock was last set.
    pub clock_set_at: Option<SimTime>,
    /// Whether a disk operation has failed in this boot.
    pub disk_failed: bool,
    /// The copies of all messages that have arrived and have no verdict yet.
    undecided: usize,
    /// The node's own messages that wait for a sequence. Their calls share a batch with those copies.
    pub unsigned: usize,
    /// The latest time at which these two were more than a batch holds.
    overloaded_at: Option<SimTime>,
    /// The sequences received from each counter of each sender.
    counters: SortedMap<CounterId, Sequences>,
    quarantines: UpgradeQuarantines,
    /// For each peer, the `ready_at` of the latest boot that found its record damaged by a fault.
    damaged_at: SortedMap<SigningAccount, SimTime>,
    /// Whether a fault has left the journal incomplete, and no message has been accepted since. Each boot then
    /// quarantines all peers.
    is_journal_incomplete: bool,
    messages: PagedMap<MessageId, Copies>,
    /// For each sender, its arrivals that were not refused because the table was full.
    arrivals_by_sender: SortedMap<SigningAccount, u64>,
}

/// The copies of one message at one receiver. Fields without a comment are as in [`Decision`].
#[derive(Debug, Default)]
struct Copies {
    /// The number of copies that have arrived, in any boot.
    arrived: u32,
    arrived_at: SimTime,
    was_refused_as_replay: bool,
    arrived_ms: u64,
    /// The number of copies that have arrived and have no verdict yet.
    undecided: u32,
    /// Whether the current boot has accepted a copy.
    is_accepted: bool,
    /// The latest acceptance, in any boot.
    last_acceptance: Option<Acceptance>,
}

impl Receiver {
    /// Records that the boot `life` has become ready, and the damage that faults have done to the peer records
    /// since the previous boot that did.
    pub fn record_ready(
        &mut self,
        node: NodeId,
        life: Life,
        record_names: &PeerRecordNames,
        now: SimTime,
        view: &dyn View,
    ) {
        self.is_journal_incomplete = view.has_loaded_incomplete_journal(node)
            && (self.is_journal_incomplete || has_journal_fault_effect(view, node, self.life));
        if self.is_journal_incomplete {
            for &peer in record_names.keys() {
                self.quarantines.forget_end(peer);
                self.damaged_at.insert(peer, now);
            }
        }
        for &peer in self.arrivals_by_sender.keys() {
            let record = GuardRecord::of_peer(node, peer, record_names[&peer]);
            // A record stays damaged until it is rewritten, so check it again even without a new fault.
            let was_damaged_at_previous_boot = self.damaged_at.get(&peer) == Some(&self.ready_at);
            if was_damaged_at_previous_boot || record.has_fault_effect(view, self.life) {
                // The record may no longer show that the peer has completed its quarantine.
                self.quarantines.forget_end(peer);
                if view.loaded_record(node, record.name).is_bad() {
                    self.damaged_at.insert(peer, now);
                }
            }
        }
        self.ready_at = now;
        self.life = life;
    }

    /// Forgets what the guard kept only in memory.
    pub fn record_crash(&mut self) {
        self.disk_failed = false;
        self.undecided = 0;
        self.unsigned = 0;
        self.quarantines.record_crash();
        for sequences in self.counters.values_mut() {
            sequences.record_crash();
        }
        for copies in self.messages.values_mut() {
            copies.undecided = 0;
            copies.is_accepted = false;
            copies.was_refused_as_replay = false;
        }
    }

    /// Records that a copy has arrived. `now_ms` and `is_legacy` describe the receiver.
    pub fn record_arrival(
        &mut self,
        message: MessageId,
        signed: &Signed,
        at: SimTime,
        now_ms: u64,
        is_legacy: bool,
    ) {
        let sequences = self.counters.entry((signed.sender, signed.legacy_boot)).or_default();
        sequences.record_arrival(signed.sequence, is_legacy);
        let copies = self.messages.get_or_default(message);
        copies.arrived += 1;
        copies.undecided += 1;
        self.undecided += 1;
        copies.arrived_ms = now_ms;
        if copies.undecided == 1 {
            copies.arrived_at = at;
        }
        *self.arrivals_by_sender.entry(signed.sender).or_default() += 1;
    }

    /// Describes a verdict with the history before it, and then adds it to the history.
    pub fn record_verdict(&mut self, verdict: &Verdict, config: &Config, view: &dyn View) -> Decision {
        self.record_possible_migration(verdict, config, view);
        self.record_load(verdict.at);
        self.undecided = self.undecided.saturating_sub(1);
        let decision = self.take_undecided_copy(verdict, config);
        match verdict.refusal {
            None => self.record_acceptance(verdict, config),
            Some(reason) => self.record_refusal(&decision, reason),
        }
        decision
    }

    /// Records that one of the node's own messages has got a sequence, or never will.
    pub fn record_issue_ended(&mut self, at: SimTime) {
        self.record_load(at);
        self.unsigned = self.unsigned.saturating_sub(1);
    }

    /// Call it before the number of unanswered calls falls.
    const fn record_load(&mut self, at: SimTime) {
        if self.undecided + self.unsigned > BATCH_LIMIT {
            self.overloaded_at = Some(at);
        }
    }

    /// When the earliest undecided copy of the verdict's message arrived.
    fn arrival_time(&self, verdict: &Verdict) -> SimTime {
        self.messages.get(verdict.message).map_or(verdict.at, |copies| copies.arrived_at)
    }

    /// Records the copy's declaration of a durable counter, if that can have started a migration.
    fn record_possible_migration(&mut self, verdict: &Verdict, config: &Config, view: &dyn View) {
        let sender = verdict.signed.sender;
        let is_declared = config.checks_counters(verdict.node, self.life) && verdict.declares_durable();
        if is_declared && verdict.may_change_record() && self.quarantines.may_start_migration(sender) {
            let clocks = view.clock_span(verdict.node, self.ready_at, verdict.at);
            let boot_quarantine_end =
                BootQuarantineEnd::new(self.ready_at, config.limits.quarantine_ns(), clocks);
            let arrived_at = self.arrival_time(verdict);
            self.quarantines.record_declaration(sender, arrived_at, verdict.at, boot_quarantine_end);
        }
    }

    /// Counts the verdict's copy as decided, and returns what the history knows about it.
    fn take_undecided_copy(&mut self, verdict: &Verdict, config: &Config) -> Decision {
        let Verdict { node, life, message, signed, record, refusal, is_replayed, .. } = *verdict;
        let may_be_in_upgrade_quarantine = self.may_be_in_upgrade_quarantine(verdict, config);
        let may_be_evicted = self.may_have_evicted_peers(node, config);
        let overlaps_other_counter = self.overlaps_other_counter(verdict, config);
        let other_entries = self.possible_entries().saturating_sub(1);
        let sequences = self.counters.entry((signed.sender, signed.legacy_boot)).or_default();
        let copies = self.messages.get_or_default(message);
        copies.undecided = copies.undecided.saturating_sub(1);
        Decision {
            node,
            life,
            record,
            message,
            refusal,
            signed,
            arrived_ms: copies.arrived_ms,
            arrived_at: copies.arrived_at,
            // `None`, for a clock that was never set, is less than any `Some`.
            was_clock_set: self.clock_set_at >= Some(copies.arrived_at),
            was_refused_as_replay: copies.was_refused_as_replay,
            other_entries,
            ready_at: self.ready_at,
            previous_acceptance: copies.last_acceptance,
            is_accepted_or_pending: copies.is_accepted || copies.undecided > 0,
            is_only_copy: copies.arrived == 1,
            is_replayed,
            highest_before_boot: sequences.highest_before_boot,
            is_overtaken: sequences.is_overtaken(signed.sequence),
            accepted_since_overtaken: sequences.count_since_overtaken(signed.sequence),
            disk_failed: self.disk_failed,
            may_have_met_full_batch: self.overloaded_at >= Some(copies.arrived_at),
            damaged_at: self.damaged_at.get(&signed.sender).copied(),
            overlaps_other_counter,
            may_be_in_upgrade_quarantine,
            may_be_evicted,
            // Without a migration, a quarantine can only have begun at the boot.
            quarantined_since: self.quarantines.migration_start(signed.sender).unwrap_or(self.ready_at),
        }
    }

    fn may_be_in_upgrade_quarantine(&self, verdict: &Verdict, config: &Config) -> bool {
        let sender_may_migrate = config.checks_counters(verdict.node, self.life);
        let run_has_legacy_boots = config.earlier_lives > 0;
        let receiver_may_have_upgraded = run_has_legacy_boots && !config.is_legacy(verdict.node, self.life);
        // A quarantine can end within a batch, whose verdicts are reported in any order, so compare arrivals.
        let arrived_after_quarantine =
            self.quarantines.had_ended_by(verdict.signed.sender, self.arrival_time(verdict));
        (sender_may_migrate || receiver_may_have_upgraded) && !arrived_after_quarantine
    }

    /// The entries of the peer table that arrivals and damage can explain.
    fn possible_entries(&self) -> usize {
        self.arrivals_by_sender.len() + self.damaged_aliases
    }

    /// Whether the node may have had more dormant peers than it keeps.
    fn may_have_evicted_peers(&self, node: NodeId, config: &Config) -> bool {
        // Edge calls and inherited records add peers that never appear as arrivals.
        let possible_peers = self.possible_entries() + config.unobserved_peers(node);
        config.checks_counters(node, self.life) && possible_peers > config.limits.max_dormant_peers
    }

    /// Whether the guard keeps this copy's sequence apart from those of the sender's other kind of counter
    /// (in-memory or durable).
    ///
    /// Only a guard that checks counters separates them: it discards the in-memory sequences when the sender
    /// migrates. A replay declares no durable counter, so the guard can still compare it with the old
    /// sequences until the quarantine ends, or if the sender was evicted. A sender does not migrate at all if an
    /// inherited record says that it already has.
    fn separates_counter_kinds(&self, verdict: &Verdict, config: &Config) -> bool {
        let may_meet_old_sequences = verdict.is_replayed
            && (self.may_be_in_upgrade_quarantine(verdict, config)
                || self.may_have_evicted_peers(verdict.node, config));
        let may_skip_migration = self
            .inherited_durable
            .iter()
            .flatten()
            .any(|peer| SigningAccount::own(*peer) == verdict.signed.sender);
        config.checks_counters(verdict.node, self.life) && !may_meet_old_sequences && !may_skip_migration
    }

    /// Whether another counter of the sender has reached this sequence, so that the guard can mistake a new
    /// message for a replay. Only arrivals under the release that the receiver runs now count, because an
    /// upgrade discards the others.
    fn overlaps_other_counter(&self, verdict: &Verdict, config: &Config) -> bool {
        let signed = verdict.signed;
        let is_legacy = config.is_legacy(verdict.node, self.life);
        let separates_kinds = self.separates_counter_kinds(verdict, config);
        let counters_of_sender = (signed.sender, None)..=(signed.sender, Some(Life(u32::MAX)));
        self.counters.range(counters_of_sender).any(|(&(_, legacy_boot), sequences)| {
            let is_other_counter = legacy_boot != signed.legacy_boot;
            let is_same_kind = legacy_boot.is_some() == signed.legacy_boot.is_some();
            let can_collide = is_same_kind || !separates_kinds;
            is_other_counter && can_collide && sequences.highest_arrived(is_legacy) >= Some(signed.sequence)
        })
    }

    fn record_acceptance(&mut self, verdict: &Verdict, config: &Config) {
        let Verdict { at, node, life, message, signed, .. } = *verdict;
        self.is_journal_incomplete = false;
        // The acceptance shows that any upgrade quarantine is over, unless one may still be ahead.
        let receiver_may_yet_upgrade = config.is_legacy(node, self.life);
        let sender_may_yet_migrate = config.checks_counters(node, self.life) && !verdict.declares_durable();
        if !receiver_may_yet_upgrade && !sender_may_yet_migrate {
            self.quarantines.record_end(signed.sender, at);
        }
        self.counters
            .entry((signed.sender, signed.legacy_boot))
            .or_default()
            .record_accepted(signed.sequence);
        let copies = self.messages.get_or_default(message);
        copies.is_accepted = true;
        copies.last_acceptance = Some(Acceptance { at, life, arrived_at: copies.arrived_at });
    }

    fn record_refusal(&mut self, decision: &Decision, reason: &str) {
        let Signed { sender, sequence, legacy_boot, .. } = decision.signed;
        let copies = self.messages.get_or_default(decision.message);
        // This copy is the first to be decided if all others still wait.
        let is_first_decided = copies.arrived == copies.undecided + 1;
        copies.was_refused_as_replay |= reason == "replay" && is_first_decided;
        if !decision.is_accepted_or_pending {
            self.counters.entry((sender, legacy_boot)).or_default().record_all_copies_refused(sequence);
        }
        // A message that is refused as `full` takes no entry in the peer table. Undo the count of its
        // arrival, and forget the sender if it has no other.
        if reason == "full"
            && let Some(arrivals) = self.arrivals_by_sender.remove(&sender)
            && arrivals > 1
        {
            self.arrivals_by_sender.insert(sender, arrivals - 1);
        }
    }
}
