//! Checks `program/accepted`: a node does not refuse a new packet that arrives in order.
//!
//! This file has the plain rule and the text of a violation. `accepted_as_guaranteed` adds the exceptions.

use super::forgery_log::{FORGERY_HINT, ForgeryLog};
use crate::program::CHALLENGE;
use crate::program::prelude::*;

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
    let remark = if follows_forgery { ", but after a forged packet" } else { "" };
    let name = found.name(message);
    let mut text = if copy > 0 {
        format!("refused the retry of message {name}, which was never acted on and is lost{remark}: {why}")
    } else {
        format!("refused message {name}, which had arrived first and in order{remark}: {why}")
    };
    if why == CHALLENGE {
        text += "; if that is by design, set guarantee.new_packets=challenge for challenges after a boot, or \
            always-challenge";
    } else if follows_forgery {
        text += &format!("; {FORGERY_HINT}");
    } else if let Some(hint) = found.external_refusal_hint(why) {
        text += &format!("; if that is by design, {hint}");
    }
    // The causes are damage to the node's files and its latest crash, however long ago, and any forgeries.
    let mut damage = found.view.effects(node, Life(0));
    damage.retain(|effect| effect.cause.is_unavoidable());
    let subject = ViolationSubject::message(node, message).with_paths(&damage).with_crash(SimTime(0));
    found.violation_about(forgeries.add_as_causes(subject), text);
}
