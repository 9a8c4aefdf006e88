//! Checks `guard/true-refusal`: the observed history justifies the reason that a guard gives for each
//! refusal.
//!
//! `TrueRefusal::assess` compares the facts in a [`Decision`] with the reason. Some false refusals cannot be
//! avoided, and count as tolerated deviations. Refusals that depend on state which the history lacks are left
//! to `guard/verdict`.

use super::history::{Decision, FILTER_CAPACITY, History};
use super::records::GuardRecord;
use super::shared_history::SharedHistory;
use crate::guard::calls::Call;
use crate::guard::excuse::RefusalKind;
use crate::guard::excuse::RefusalKind::*;
use crate::guard::format::CURRENT_VERSION;
use crate::guard::inherited;
use groundhog_core::accounts::SigningAccount;
use groundhog_core::program::prelude::*;

/// How long a guard may hold a message before it judges its age, beyond the delays that its load and its
/// clock explain.
const SLACK_MS: u64 = 1_000;

/// The deviation in which the filter causes the refusal of a new message: by a false positive, or by a
/// rotation that raises the floor over it.
const FILTER_REFUSED_NEW_MESSAGE: &str = "taken-for-copy";

#[derive(Debug, Default)]
pub(super) struct TrueRefusal {
    pub history: SharedHistory,
    /// For each receiver, the timestamps that were higher than all before them, each with the arrival of its message.
    highest_stamps: SortedMap<NodeId, Vec<(u64, SimTime)>>,
}

/// What the history shows about a refusal.
enum Assessment {
    Justified,
    /// The refusal is false but unavoidable, and counts as the deviation with this id.
    Tolerated(&'static str),
    Unjustified,
}

impl Assessment {
    fn justified_if(condition: bool) -> Self {
        if condition { Self::Justified } else { Self::Unjustified }
    }
}

impl TrueRefusal {
    pub fn new(history: SharedHistory) -> Self {
        Self { history, ..Self::default() }
    }

    fn note_stamp(&mut self, decision: &Decision) {
        let stamps = self.highest_stamps.entry(decision.node).or_default();
        // A failed batch can leave its records too.
        let may_be_stored = matches!(decision.refusal, None | Some("not-durable"));
        if may_be_stored
            && stamps.last().is_none_or(|(highest_ms, _)| decision.signed.stamped_ms > *highest_ms)
        {
            stamps.push((decision.signed.stamped_ms, decision.arrived_at));
        }
    }

    /// Whether the guard may have forgotten a message with this timestamp or a later one. It removes a peer only after
    /// its idle time, and only if its clock then shows the peer's messages as stale. So a clock that is ahead for less
    /// than the idle time explains nothing.
    fn may_be_forgotten(&self, decision: &Decision, now_ms: u64, found: &Found<'_>) -> bool {
        let Decision { node, life, signed, .. } = *decision;
        let config = &self.history.config;
        let clocks = found.view.clock_span(node, SimTime(0), found.at);
        // A migration forgets messages before the idle time. Edge calls and crashes hide some acceptances.
        if config.checks_counters(node, life) || config.unobserved_peers(node) > 0 || life > Life(0) {
            return clocks.lost_ms > 0 || clocks.most_elapsed_ns(found.at.0) > found.at.0;
        }
        let stamps = self.highest_stamps.get(&node).map_or(&[][..], Vec::as_slice);
        let first = stamps.get(stamps.partition_point(|(stamped_ms, _)| *stamped_ms < signed.stamped_ms));
        let Some((_, arrived_at)) = first else { return false };
        let idle_at = arrived_at
            .plus_ns(clocks.shortest_ns(config.limits.max_peer_age_ms * 1_000_000).saturating_sub(1));
        idle_at <= found.at && {
            let highest_ms = now_ms + found.view.clock_span(node, idle_at, found.at).lost_ms;
            highest_ms > signed.stamped_ms + config.limits.max_age_ms
        }
    }

    fn assess(&self, decision: &Decision, reason: RefusalKind, found: &Found<'_>) -> Assessment {
        let Decision { node, signed, arrived_ms, .. } = *decision;
        let now_ms = found.view.wall_clock(node, found.at).map_or(arrived_ms, |wall| wall.0);
        let limits = self.history.config.limits;
        let is_justified = match reason {
            Replay | Floor => return assess_replay_refusal(decision, reason, found),
            // The peer table can be full only if the receiver may remember enough other senders to fill it.
            Full => decision.other_entries >= limits.max_peers,
            Own => signed.sender == SigningAccount::own(node),
            Stale => now_ms > signed.stamped_ms + limits.max_age_ms && self.is_age_explained(decision, found),
            Future => signed.stamped_ms > now_ms + limits.max_skew_ms,
            Forgotten => self.may_be_forgotten(decision, now_ms, found),
            NotDurable => decision.disk_failed || decision.may_have_met_full_batch,
            Quarantined => {
                // Both fields identify a boot by the time at which it became ready.
                let this_boot_read_damage = decision.damaged_at == Some(decision.ready_at);
                this_boot_read_damage || decision.may_be_in_upgrade_quarantine
            }
            // This reason means that the sender is known to have a durable counter, but the message came over
            // a connection that declares none. Only an attacker's replay arrives that way.
            Unproven => decision.is_replayed,
            Unsupported => false,
        };
        Assessment::justified_if(is_justified)
    }

    /// Whether the message was stale on arrival, or may have become so through load, pauses or clock changes.
    /// Otherwise the guard itself has held it back until it was stale.
    fn is_age_explained(&self, decision: &Decision, found: &Found<'_>) -> bool {
        let limits = self.history.config.limits;
        let clocks = found.view.clock_span(decision.node, decision.arrived_at, found.at);
        // With serial flushes, a message is judged only when its turn comes.
        let queued_ns = if limits.serial_flush == 1 {
            found.at.0 - decision.arrived_at.0
        } else {
            let processed_at = Call::current(found.view, decision.node).map(|call| call.processed_at);
            processed_at.map_or(0, |at| at.0.saturating_sub(decision.arrived_at.0)) + clocks.paused_ns
        };
        // The receiver's clock may have run fast while the message was queued.
        let latest_judged_ms = decision.arrived_ms + clocks.most_elapsed_ns(queued_ns) / 1_000_000;
        let stale_after_ms = decision.signed.stamped_ms + limits.max_age_ms;
        latest_judged_ms + SLACK_MS > stale_after_ms || decision.was_clock_set
    }

    /// Whether inherited records, edge calls or an eviction could justify a refusal. Such refusals are left to
    /// `guard/verdict`.
    fn needs_reference_model(&self, decision: &Decision) -> bool {
        let config = &self.history.config;
        let inherits = config.inherits(decision.node, decision.signed.sender.node);
        let free_entries = config.limits.max_peers.saturating_sub(decision.other_entries);
        match decision.refusal.and_then(RefusalKind::of) {
            Some(Full) => {
                config.makes_edge_calls(decision.node)
                    || (1..=config.unobserved_peers(decision.node)).contains(&free_entries)
            }
            Some(Floor) => inherits && decision.signed.sequence <= inherited::MAX_SEQUENCE,
            Some(Quarantined) if decision.may_be_evicted => true,
            Some(Quarantined | Unsupported | Unproven) => inherits,
            _ => false,
        }
    }
}

impl Judge for TrueRefusal {
    const ID: &'static str = "guard/true-refusal";
    const EVENT_KINDS: EventMask = History::EVENT_KINDS;
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Every refusal has a true reason. For example, a message is refused as a replay only if it was accepted before, and as stale only if it is too old. After a restart, a sender's floor is not above the highest sequence number that was received from it. A clock that was ahead for less than the idle time of a peer causes no later refusal.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.history.event(event, found) else { return };
        self.note_stamp(&decision);
        let Some(reason) = decision.refusal else { return };
        let can_judge = !self.needs_reference_model(&decision);
        if !found.checked_if(can_judge) {
            return;
        }
        let assessment = RefusalKind::of(reason).map(|kind| self.assess(&decision, kind, found));
        match assessment.unwrap_or(Assessment::Unjustified) {
            Assessment::Justified => {}
            Assessment::Tolerated(deviation) => found.tolerated(deviation),
            Assessment::Unjustified => report_unjustified(&decision, reason, found),
        }
    }
}

/// Assesses a refusal whose `reason` is `replay` or `floor`. Both claim that the message may have been
/// accepted before.
///
/// A pending copy can justify the refusal too, because the guard enters a message in its filter at once, but
/// accepts it only once it is durable.
fn assess_replay_refusal(decision: &Decision, reason: RefusalKind, found: &Found<'_>) -> Assessment {
    if decision.previous_acceptance.is_some() {
        return Assessment::Justified;
    }
    if is_sequence_reused(decision, found) {
        return Assessment::Tolerated("number-used-again");
    }
    // A legacy sender restarts its counter at each boot, and so repeats sequences.
    if decision.overlaps_other_counter {
        return Assessment::Tolerated("counted-from-one-again");
    }
    if reason == Floor {
        assess_floor(decision)
    } else if may_be_false_positive(decision) {
        Assessment::Tolerated(FILTER_REFUSED_NEW_MESSAGE)
    } else {
        Assessment::justified_if(decision.is_accepted_or_pending)
    }
}

/// Assesses whether the floor can have reached the sequence of a message that has no earlier acceptance.
fn assess_floor(decision: &Decision) -> Assessment {
    // A restart sets the floor to the highest sequence, which also excludes late messages below it.
    if decision.highest_before_boot >= Some(decision.signed.sequence) {
        return Assessment::Tolerated("refused-late-after-restart");
    }
    // Otherwise only a rotation raises the floor, over the filter that it discards. For that, at least a
    // filter's worth of messages must have been accepted since this one was overtaken.
    if decision.accepted_since_overtaken < FILTER_CAPACITY {
        return Assessment::Unjustified;
    }
    if decision.is_accepted_or_pending {
        Assessment::Justified
    } else {
        Assessment::Tolerated(FILTER_REFUSED_NEW_MESSAGE)
    }
}

/// Whether a fault, in any boot of the sender, destroyed the version of its lease that covered the sequence.
/// The sender then reuses the sequence, and the receiver rightly takes the new message for a replay.
fn is_sequence_reused(decision: &Decision, found: &Found<'_>) -> bool {
    let signed = decision.signed;
    let lease = GuardRecord::lease(signed.sender.node);
    let has_durable_counter = signed.legacy_boot.is_none();
    has_durable_counter && lease.has_lost(found.view, Life(0), signed.sequence, CURRENT_VERSION)
}

/// Whether the Bloom filter may have reported a new message as a replay. Only an overtaken message is looked
/// up in the filter. All copies of a message test the same bits, so a later copy can be a false positive only
/// if an earlier one was refused too.
fn may_be_false_positive(decision: &Decision) -> bool {
    !decision.is_accepted_or_pending
        && decision.is_overtaken
        && (decision.is_only_copy || decision.was_refused_as_replay)
}

fn report_unjustified(decision: &Decision, reason: &str, found: &mut Found<'_>) {
    let Decision { node, message, signed, highest_before_boot, .. } = *decision;
    let kind = RefusalKind::of(reason);
    let evidence = match (kind, highest_before_boot) {
        (Some(Replay), _) => "the message was never accepted".to_owned(),
        (Some(Floor), Some(highest)) => {
            format!("the highest sequence received before this boot was {highest}")
        }
        (Some(Forgotten), _) => {
            "its clock was never wrong for long enough to forget such a message".to_owned()
        }
        (Some(Floor), None) => "nothing from that sender arrived before this boot".to_owned(),
        _ => "nothing that was observed justifies that reason".to_owned(),
    };
    let sender = signed.sender;
    let sequence = signed.sequence;
    let description =
        format!("refused message {message} (sequence {sequence} of {sender}) as {reason}, but {evidence}");
    // The subject selects the faults that the report lists as causes: those of the clocks for a refused
    // timestamp, and otherwise those of the sender's record.
    let subject = match kind {
        Some(Stale | Future | Forgotten) => {
            ViolationSubject::message(node, message).with_clocks(decision.arrived_at)
        }
        _ => decision.record.subject(found.view, SimTime(0)),
    };
    found.violation_about(subject, description);
}
