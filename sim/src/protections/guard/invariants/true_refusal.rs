//! Checks `guard/true-refusal`.

use super::model::{Decision, FILTER_CAPACITY, History};
use super::records::GuardRecord;
use super::shared_history::SharedHistory;
use crate::ledger::mask::EventMask;
use crate::program::prelude::*;
use crate::protections::guard::format::CURRENT_VERSION;
use crate::protections::guard::inherited;

/// How long a guard may hold a message before it judges its age, beyond the delays that its load and its clock explain.
const SLACK_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub(super) struct TrueRefusal(pub SharedHistory);

impl TrueRefusal {
    /// Whether load, pauses or clock changes explain a `stale` refusal. False if the guard itself held the
    /// message back.
    fn is_age_explained(&self, decision: &Decision, found: &Found<'_>) -> bool {
        let limits = self.0.config.limits;
        let clocks = found.view.clock_span(decision.node, decision.arrived_at, found.at);
        // With serial flushes, a message is judged only when its turn comes.
        let queued_ns = if limits.serial_flush == 1 {
            found.at.0 - decision.arrived_at.0
        } else {
            decision.busy_ns + clocks.paused_ns
        };
        let judged_ms = decision.arrived_ms + clocks.most_elapsed_ns(queued_ns) / 1_000_000;
        judged_ms + SLACK_MS > decision.signed.stamped_ms + limits.max_age_ms || decision.was_clock_set
    }

    /// Whether inherited records, probes or an eviction could justify a refusal. Such refusals are left to
    /// `guard/verdict`.
    fn needs_reference_model(&self, decision: &Decision) -> bool {
        let config = &self.0.config;
        let inherits = config.inherits(decision.node, decision.signed.by);
        match decision.refused {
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
        self.0.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(decision) = self.0.event(event, found) else { return };
        let Some(why) = decision.refused else { return };
        if !found.checked_if(!self.needs_reference_model(&decision)) {
            return;
        }
        let Decision { node, message, signed, arrived_ms, before, highest_before, .. } = decision;
        let now_ms = found.view.wall_clock(node, found.at).map_or(arrived_ms, |wall| wall.0);
        let is_late = decision.is_overtaken;
        let limits = self.0.config.limits;
        let is_number_reused = || {
            let lease = GuardRecord::lease(signed.by);
            signed.counter_of.is_none()
                && lease.has_lost(found.view, Life(0), signed.sequence, CURRENT_VERSION)
        };
        let is_true = match why {
            "full" => decision.other_senders >= limits.max_peers,
            "own" => signed.by == node,
            "stale" => {
                now_ms > signed.stamped_ms + limits.max_age_ms && self.is_age_explained(&decision, found)
            }
            "future" => signed.stamped_ms > now_ms + limits.max_skew_ms,
            "replay" | "floor" if before.is_some() => true,
            "replay" | "floor" if is_number_reused() => return found.tolerated("number-used-again"),
            "replay" | "floor" if decision.overlaps_other_counter => {
                return found.tolerated("counted-from-one-again");
            }
            "replay"
                if !decision.is_known && is_late && (decision.is_first || decision.was_refused_as_replay) =>
            {
                return found.tolerated("taken-for-copy");
            }
            "replay" => decision.is_known,
            "floor" if highest_before >= Some(signed.sequence) => {
                return found.tolerated("refused-late-after-restart");
            }
            "floor" if decision.newer >= FILTER_CAPACITY && decision.is_known => true,
            "floor" if decision.newer >= FILTER_CAPACITY => return found.tolerated("taken-for-copy"),
            "not-durable" => decision.disk_failed,
            "quarantined" => decision.damaged_at == Some(decision.ready) || decision.may_wait,
            // An attacker's connection does not show the sender's kind of counter.
            "unproven" => decision.is_replayed,
            _ => false,
        };
        if is_true {
            return;
        }
        let evidence = match (why, highest_before) {
            ("replay", _) => "the message was never accepted".to_owned(),
            ("floor", Some(highest)) => {
                format!("the highest sequence received before this boot was {highest}")
            }
            ("floor", None) => "nothing from that sender arrived before this boot".to_owned(),
            _ => "nothing that was observed justifies that reason".to_owned(),
        };
        let (by, sequence) = (signed.by, signed.sequence);
        let did = format!("refused message {message} (sequence {sequence} of {by}) as {why}, but {evidence}");
        let subject = match why {
            "stale" | "future" => ViolationSubject::message(node, message).with_clocks(decision.arrived_at),
            _ => decision.record.subject(found.view, SimTime(0)),
        };
        found.violated(subject, did);
    }
}
