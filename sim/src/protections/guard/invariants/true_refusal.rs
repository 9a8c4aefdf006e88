//! Checks `guard/true-refusal`: the observed history justifies the reason that a guard gives for each
//! refusal.
//!
//! The `match` in [`TrueRefusal`]'s `event` has the rule for each reason. Some false refusals cannot be
//! avoided, and count as tolerated deviations. Refusals that depend on state which the history lacks are left
//! to `guard/verdict`.
//!
//! A [`Decision`] is one verdict, with what the history knew about its message. A message is *overtaken* if
//! a higher sequence of its sender came first. A *legacy* sender keeps its counter only in memory.
//! *Inherited* records are those that the scenario puts in a node's store before it starts.

use super::history::{Decision, FILTER_CAPACITY, History};
use super::records::GuardRecord;
use super::shared_history::SharedHistory;
use crate::ledger::mask::EventMask;
use crate::program::prelude::*;
use crate::protections::guard::format::CURRENT_VERSION;
use crate::protections::guard::inherited;

/// How long a guard may hold a message before it judges its age, beyond the delays that its load and its
/// clock explain.
const SLACK_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub(super) struct TrueRefusal {
    pub history: SharedHistory,
}

impl TrueRefusal {
    /// Whether load, pauses or clock changes explain a `stale` refusal. False if the guard itself held the
    /// message back.
    fn is_age_explained(&self, decision: &Decision, found: &Found<'_>) -> bool {
        let limits = self.history.config.limits;
        let clocks = found.view.clock_span(decision.node, decision.arrived_at, found.at);
        // With serial flushes, a message is judged only when its turn comes.
        let queued_ns = if limits.serial_flush == 1 {
            found.at.0 - decision.arrived_at.0
        } else {
            decision.busy_ns + clocks.paused_ns
        };
        // The receiver's clock may have run fast while the message was queued.
        let latest_judged_ms = decision.arrived_ms + clocks.most_elapsed_ns(queued_ns) / 1_000_000;
        let stale_after_ms = decision.signed.stamped_ms + limits.max_age_ms;
        latest_judged_ms + SLACK_MS > stale_after_ms || decision.was_clock_set
    }

    /// Whether inherited records, probes or an eviction could justify a refusal. Such refusals are left to
    /// `guard/verdict`.
    fn needs_reference_model(&self, decision: &Decision) -> bool {
        let config = &self.history.config;
        let inherits = config.inherits(decision.node, decision.signed.sender);
        match decision.refusal {
            Some("full") => config.inherited_peers > 0 || config.is_probed(decision.node),
            Some("floor") => inherits && decision.signed.sequence <= inherited::MAX_SEQUENCE,
            Some("quarantined") if decision.may_be_evicted => true,
            Some("quarantined" | "unsupported" | "unproven") => inherits,
            _ => false,
        }
    }
}

impl Judge for TrueRefusal {
    const ID: &'static str = "guard/true-refusal";
    const EVENT_KINDS: EventMask = History::EVENT_KINDS;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Every refusal is justified: a replay was accepted before, a stale message is too old, and the floor after a restart does not exceed the highest sequence received.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.history.event(event, found) else { return };
        let Some(reason) = decision.refusal else { return };
        let can_judge = !self.needs_reference_model(&decision);
        if !found.checked_if(can_judge) {
            return;
        }
        let Decision { node, message, signed, arrived_ms, previous_acceptance, highest_before_boot, .. } =
            decision;
        let now_ms = found.view.wall_clock(node, found.at).map_or(arrived_ms, |wall| wall.0);
        // The Bloom filter can report a new message as a replay, but only an overtaken message is looked up
        // in it. That excuses the refusal of the first copy. It excuses a later copy only if an earlier one
        // was refused too, because all copies test the same bits.
        let may_be_false_positive = !decision.is_accepted_or_pending
            && decision.is_overtaken
            && (decision.is_only_copy || decision.was_refused_as_replay);
        // A rotation of the filter can raise the floor above a sequence that enough others have overtaken.
        let may_have_left_filter = decision.accepted_since_overtaken >= FILTER_CAPACITY;
        let limits = self.history.config.limits;
        // A sender reuses a sequence if a fault, in any of its boots, destroyed the version of its lease that
        // covered the sequence. The receiver then rightly takes the new message for a replay.
        let is_sequence_reused = || {
            let lease = GuardRecord::lease(signed.sender);
            let has_durable_counter = signed.legacy_boot.is_none();
            let first_boot = Life(0);
            has_durable_counter && lease.has_lost(found.view, first_boot, signed.sequence, CURRENT_VERSION)
        };
        let is_justified = match reason {
            // The peer table can be full only if the receiver may remember enough other senders to fill it.
            "full" => decision.other_senders >= limits.max_peers,
            "own" => signed.sender == node,
            "stale" => {
                now_ms > signed.stamped_ms + limits.max_age_ms && self.is_age_explained(&decision, found)
            }
            "future" => signed.stamped_ms > now_ms + limits.max_skew_ms,
            "replay" | "floor" if previous_acceptance.is_some() => true,
            "replay" | "floor" if is_sequence_reused() => return found.tolerated("number-used-again"),
            // A legacy sender restarts its counter at each boot, and so repeats sequences.
            "replay" | "floor" if decision.overlaps_other_counter => {
                return found.tolerated("counted-from-one-again");
            }
            "replay" if may_be_false_positive => {
                return found.tolerated("taken-for-copy");
            }
            "replay" => decision.is_accepted_or_pending,
            // A restart sets the floor to the highest sequence, which also excludes late messages below it.
            "floor" if highest_before_boot >= Some(signed.sequence) => {
                return found.tolerated("refused-late-after-restart");
            }
            "floor" if may_have_left_filter && decision.is_accepted_or_pending => true,
            // A new message that the raised floor excludes is mistaken for a copy.
            "floor" if may_have_left_filter => return found.tolerated("taken-for-copy"),
            "not-durable" => decision.disk_failed,
            "quarantined" => {
                // `damaged_at` is the ready time of the latest boot that read the record damaged. A sender is
                // also quarantined when it upgrades to a durable counter.
                let this_boot_read_damage = decision.damaged_at == Some(decision.ready_at);
                this_boot_read_damage || decision.may_be_in_upgrade_quarantine
            }
            // This reason means that the sender is known to have a durable counter, but the message came over
            // a connection that declares none. Only an attacker's replay arrives that way.
            "unproven" => decision.is_replayed,
            _ => false,
        };
        if is_justified {
            return;
        }
        let evidence = match (reason, highest_before_boot) {
            ("replay", _) => "the message was never accepted".to_owned(),
            ("floor", Some(highest)) => {
                format!("the highest sequence received before this boot was {highest}")
            }
            ("floor", None) => "nothing from that sender arrived before this boot".to_owned(),
            _ => "nothing that was observed justifies that reason".to_owned(),
        };
        let sender = signed.sender;
        let sequence = signed.sequence;
        let did = format!(
            "refused message {message} (sequence {sequence} of {sender}) as {reason}, but {evidence}"
        );
        // The subject selects the faults that the report lists as causes: those of the clocks for a refused
        // timestamp, and otherwise those of the sender's record.
        let start_of_run = SimTime(0);
        let subject = match reason {
            "stale" | "future" => ViolationSubject::message(node, message).with_clocks(decision.arrived_at),
            _ => decision.record.subject(found.view, start_of_run),
        };
        found.violation_about(subject, did);
    }
}
