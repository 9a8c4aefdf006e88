//! Checks `program/accepted`: a node does not refuse a new packet that arrives in order.
//!
//! This file has the plain rule and the text of a violation. `accepted_as_guaranteed` adds the exceptions.

use super::forgery_log::{FORGERY_HINT, ForgeryLog};
use crate::program::CHALLENGE;
use crate::program::prelude::*;
use crate::program::transport::arrivals::RefusedCopy;

/// Checks that new packets are accepted if they arrive in order. A scenario relaxes this with
/// `guarantee.new_packets`.
#[derive(Debug, Default)]
pub struct Accepted;

impl Judge for Accepted {
    const ID: &'static str = "program/accepted";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node does not refuse a message that arrives for the first time and in order, across \
        crashes and restarts, unless the scenario's guarantee allows it or the program declares the reason.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(NodeEvent::Acted { .. } | NodeEvent::Refused { .. }) = event.seen::<NodeEvent>() {
            found.checked();
        }
        if let Some(NodeEvent::Refused { message, node, copy, in_order: true, why, .. }) =
            event.seen::<NodeEvent>()
        {
            report_refusal(found, Refusal { node, message, copy, why }, &ForgeryLog::default());
        }
    }
}

/// A node's refusal of a new packet that arrived in order.
#[derive(Clone, Copy)]
pub(super) struct Refusal {
    pub node: NodeId,
    pub message: MessageId,
    /// 0 for the original, and higher for a retry.
    pub copy: u32,
    pub why: &'static str,
}

/// Reports a refusal as a violation, with a hint at its likely cause or at the setting that would permit it.
pub(super) fn report_refusal(found: &mut Found<'_>, refusal: Refusal, forgeries: &ForgeryLog) {
    let Refusal { node, message, copy, why } = refusal;
    let follows_forgery = forgeries.has_reached(node);
    // A program that has refused the same bytes for the same reason would refuse the original anyway.
    let refused_copy = found.refused_copy(message).filter(|early| early.is_altered || early.why != why);
    let remark = match refused_copy {
        Some(early) if early.is_altered => ", but after an altered copy",
        Some(_) => ", but after a copy",
        None if follows_forgery => ", but after a forged packet",
        None => "",
    };
    let name = found.name(message);
    let mut text = if copy > 0 {
        format!("refused the retry of message {name}, which was never acted on and is lost{remark}: {why}")
    } else if remark.is_empty() {
        format!("refused message {name}, which had arrived first and in order: {why}")
    } else {
        format!("refused message {name}, which had arrived in order{remark}: {why}")
    };
    if why == CHALLENGE {
        text += "; if that is by design, set guarantee.new_packets=challenge for challenges after a boot, or \
            always-challenge";
    } else if refused_copy.is_some() {
        text += "; a refused copy must not block its original";
    } else if follows_forgery {
        text += &format!("; {FORGERY_HINT}");
    } else if let Some(hint) = found.lost_writes_hint() {
        text += &format!("; {hint}");
    } else if let Some(hint) = found.external_refusal_hint(why) {
        text += &format!("; if that is by design, {hint}");
    }
    // The causes are damage to the node's files and its latest crash, however long ago, and any forgeries.
    let mut damage = found.view.effects(node, Life(0));
    damage.retain(|effect| effect.cause.is_unavoidable());
    let mut subject = ViolationSubject::message(node, message).with_paths(&damage).with_crash(SimTime(0));
    if let Some(RefusedCopy { at, why, .. }) = refused_copy {
        let sentence = format!("{node} refused an attacker's copy of the message first (t={at}): {why}");
        subject = subject.with_attack(at, sentence);
    }
    found.violation_about(forgeries.add_as_causes(subject), text);
}
