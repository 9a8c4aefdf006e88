//! Checks `program/accepted`.

use crate::program::CHALLENGE;
use crate::program::event::RETRY_REQUESTED;
use crate::program::guarantee::{Guarantee, NewPackets, Scope};
use crate::program::prelude::*;

/// Checks that new packets are accepted if they arrive in order. A scenario relaxes this with `guarantee.new_packets`.
#[derive(Debug, Default)]
pub struct Accepted;

impl Judge for Accepted {
    const ID: &'static str = "program/accepted";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A node does not refuse a message that arrives for the first time and in order, across \
        crashes and restarts, unless the scenario's guarantee allows it.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Some(Seen::Acted { .. } | Seen::Refused { .. }) = event.seen::<Seen>() {
            found.checked();
        }
        if let Some(Seen::Refused { message, node, copy, in_order: true, why, .. }) = event.seen::<Seen>() {
            let retry = if copy > 0 { "the retry of " } else { "" };
            let mut text =
                format!("refused {retry}message {message}, which had arrived first and in order: {why}");
            if why == CHALLENGE {
                text += "; if that is by design, set guarantee.new_packets=challenge";
            }
            found.violated(ViolationSubject::message(node, message).with_crash(SimTime(0)), text);
        }
    }
}

/// Replaces [`Accepted`] in a run with a guarantee. The exceptions need state, which that unit struct cannot hold.
#[derive(Default)]
pub(in crate::program) struct AcceptedAsGuaranteed {
    guarantee: Guarantee,
    /// Messages that have not been acted on.
    pending: BTreeMap<MessageId, Route>,
    boots: BTreeMap<NodeId, Boot>,
}

#[derive(Clone, Copy)]
struct Route {
    sender: NodeId,
    receiver: NodeId,
}

/// What a node has done since it booted.
#[derive(Default)]
struct Boot {
    accepted_senders: BTreeSet<NodeId>,
    challenged: BTreeSet<MessageId>,
}

impl AcceptedAsGuaranteed {
    fn track(&mut self, event: &Event<'_>) {
        match (*event, event.seen::<Seen>()) {
            (Event::Intended { message, node, to, .. }, _) => {
                self.pending.insert(message, Route { sender: node, receiver: to });
            }
            (Event::Died { node, .. }, _) => {
                self.boots.remove(&node);
            }
            (_, Some(Seen::Noted { message, node, what: RETRY_REQUESTED, .. })) => {
                self.boots.entry(node).or_default().challenged.insert(message);
            }
            (_, Some(Seen::Acted { message, node, .. })) => {
                let Some(route) = self.pending.get(&message).copied() else { return };
                self.boots.entry(node).or_default().accepted_senders.insert(route.sender);
                if node == route.receiver || self.guarantee.scope == Scope::Group {
                    self.pending.remove(&message);
                }
            }
            _ => {}
        }
    }
}

impl Boot {
    /// Describes what is wrong with a challenge, if anything.
    fn needless_challenge(&self, message: MessageId, copy: u32, sender: NodeId) -> Option<String> {
        if self.challenged.contains(&message) {
            return Some(format!(
                "challenged the retry of message {message}, which answered its last challenge"
            ));
        }
        // Any other retry carries the token of an earlier boot.
        if copy == 0 && self.accepted_senders.contains(&sender) {
            return Some(format!(
                "challenged message {message} although it had accepted a packet from {sender} since it booted"
            ));
        }
        None
    }
}

impl Judge for AcceptedAsGuaranteed {
    const ID: &'static str = Accepted::ID;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = Accepted::STATES;

    fn begin(&mut self, plan: &Plan) {
        self.guarantee = Guarantee::of(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        self.track(event);
        let Some(Seen::Refused { message, node, copy, in_order: true, why, .. }) = event.seen::<Seen>()
        else {
            return Accepted.event(event, found);
        };
        // If an attacker's copy was acted on first, this one must be refused.
        let Some(route) = self.pending.get(&message) else { return found.checked() };
        match self.guarantee.new_packets {
            NewPackets::MayRefuse => found.skipped(),
            NewPackets::Challenge if why == CHALLENGE => {
                found.checked();
                let boot = self.boots.entry(node).or_default();
                if let Some(text) = boot.needless_challenge(message, copy, route.sender) {
                    found.violated(ViolationSubject::message(node, message), text);
                }
            }
            NewPackets::Challenge | NewPackets::Accept => Accepted.event(event, found),
        }
    }
}
