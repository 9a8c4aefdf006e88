//! Checks `program/accepted` with its exceptions. A node may refuse a new packet that arrives in order if the
//! guarantee permits that, if the program has declared the reason, or if a shared server explains it.
//!
//! A *rival request* is another request for the same message, which may have recorded it and is still
//! undecided. If that request goes on to accept the message, a refusal meanwhile was right.

use super::accepted::{Accepted, Refusal, report_refusal};
use super::forgery_log::ForgeryLog;
use super::lost_retries::LostRetries;
use super::server_requests::ServerRequests;
use crate::program::CHALLENGE;
use crate::program::event::RETRY_REQUESTED;
use crate::program::guarantee::{Guarantee, NewPackets, Scope};
use crate::program::prelude::*;
use crate::program::service_events::{Fact, Finding};
use std::any::Any;

#[doc(hidden)]
pub const REFUSES_AFTER_DISK_ERROR: Deviation = Deviation {
    id: "refuses-after-disk-error",
    means: "The program refused a new packet although none of its disk calls for that packet had failed. Some correct stores stop after a disk error until they are restarted.",
    invariants: &[Accepted::ID],
};

/// Replaces [`Accepted`] in a run with a guarantee, or whose program declares `Abilities` such as expected
/// refusals. The exceptions need state, which that unit struct cannot hold.
#[derive(Default)]
pub(in crate::program) struct AcceptedAsGuaranteed {
    guarantee: Guarantee,
    /// Messages that have not been acted on.
    pending: SortedMap<MessageId, Route>,
    boots: SortedMap<NodeId, BootHistory>,
    /// The forged packets so far. A violation mentions them as a likely cause of the refusal.
    forgeries: ForgeryLog,
    server_requests: ServerRequests,
    /// Refusals that cannot be judged until their rival requests have ended.
    postponed: Vec<Refusal>,
    /// The refusals by a service that an effect may still disprove.
    unconfirmed: SortedMap<MessageId, Refusal>,
    lost_retries: LostRetries,
}

#[derive(Clone, Copy)]
struct Route {
    sender: NodeId,
    receiver: NodeId,
}

/// What a node has done since it booted.
#[derive(Default)]
struct BootHistory {
    /// The senders from which it has accepted a packet. It has no need to challenge them again.
    accepted_senders: SortedSet<NodeId>,
    /// The messages for which it has requested a retry with a token.
    challenged: SortedSet<MessageId>,
}

impl Judge for AcceptedAsGuaranteed {
    const ID: &'static str = Accepted::ID;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = Accepted::STATES;

    fn begin(&mut self, plan: &Plan) {
        self.guarantee = Guarantee::of(plan);
        self.server_requests = ServerRequests::new(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        self.forgeries.track(found.at, event);
        self.track(event);
        self.check_decision(event, found);
        // The request ends only now, because judging its decision needs the faults that it met. Its end may
        // be what a postponed refusal has been waiting for.
        self.server_requests.end_request(event);
        self.check_postponed(found);
        self.check_unconfirmed(event, found);
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, _: &mut Found<'_>) {
        self.server_requests.observe(node, value);
        self.lost_retries.observe(value);
    }
}

impl AcceptedAsGuaranteed {
    /// Updates `pending` and `boots`.
    fn track(&mut self, event: &Event<'_>) {
        match (*event, event.seen::<NodeEvent>()) {
            (Event::Intended { message, node, to, .. }, _) => {
                self.pending.insert(message, Route { sender: node, receiver: to });
            }
            (Event::Died { node, .. }, _) => {
                self.boots.remove(&node);
            }
            (_, Some(NodeEvent::Noted { message, node, what: RETRY_REQUESTED, .. })) => {
                self.boots.entry(node).or_default().challenged.insert(message);
            }
            // The token has been used, so a redelivery may be challenged again.
            (_, Some(NodeEvent::Refused { message, node, in_order: true, why, .. })) if why != CHALLENGE => {
                self.boots.entry(node).or_default().challenged.remove(&message);
            }
            (_, Some(NodeEvent::Acted { message, node, .. })) => {
                let Some(route) = self.pending.get(&message).copied() else { return };
                self.boots.entry(node).or_default().accepted_senders.insert(route.sender);
                // With group scope, an act by any node settles the message.
                if node == route.receiver || self.guarantee.scope == Scope::Group {
                    self.pending.remove(&message);
                    self.lost_retries.record_act(message);
                }
            }
            _ => {}
        }
    }

    /// Judges the event if it refuses a new packet that arrived in order. A permitted refusal counts as a
    /// skipped case, except for a challenge, which has rules of its own.
    fn check_decision(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let Some(NodeEvent::Refused { message, node, copy, in_order: true, why, .. }) =
            event.seen::<NodeEvent>()
        else {
            // Other decisions are only counted.
            return Accepted.event(event, found);
        };
        // The refusal is right if the message was already acted on, such as through an attacker's copy.
        let Some(route) = self.pending.get(&message).copied() else { return found.checked() };
        let refusal = Refusal { node, message, copy, why };
        let is_permitted = why == CHALLENGE
            || found.is_expected(node, why)
            || self.guarantee.new_packets == NewPackets::MayRefuse;
        if !is_permitted && copy > 0 && self.server_requests.excuses(node, message) {
            self.lost_retries.record(refusal, self.server_requests.facts(node, message), found);
        }
        match self.guarantee.new_packets {
            _ if why != CHALLENGE
                && !found.is_expected(node, why)
                && self.server_requests.has_stopped(node, message) =>
            {
                found.checked();
                found.tolerated(REFUSES_AFTER_DISK_ERROR.id);
            }
            NewPackets::MayRefuse => found.skipped(),
            NewPackets::Challenge | NewPackets::AlwaysChallenge if why == CHALLENGE => {
                found.checked();
                self.check_challenge(route, refusal, found);
            }
            // The program has declared this reason, or a fault hit a request to the shared server.
            _ if found.is_expected(node, why) || self.server_requests.excuses(node, message) => {
                found.skipped()
            }
            // It is judged once this request and its rivals have ended.
            _ => self.postponed.push(refusal),
        }
    }

    /// Reports a challenge that the guarantee does not permit.
    fn check_challenge(&self, route: Route, challenge: Refusal, found: &mut Found<'_>) {
        let Refusal { node, message, copy, .. } = challenge;
        let Some(boot) = self.boots.get(&node) else { return };
        let name = found.name(message);
        let sender = route.sender;
        // Challenging an original is wrong once this boot has accepted a packet from its sender. Challenging
        // a retry is wrong only if this boot asked for it, since it may carry the token of an earlier boot.
        let is_original = copy == 0;
        let is_needless = is_original && boot.accepted_senders.contains(&sender);
        let text = if boot.challenged.contains(&message) {
            format!("challenged the retry of message {name}, which answered its last challenge")
        } else if is_needless && self.guarantee.new_packets != NewPackets::AlwaysChallenge {
            format!(
                "challenged message {name} although it had accepted a packet from {sender} since it booted; if \
                 that is by design, set guarantee.new_packets=always-challenge"
            )
        } else {
            return;
        };
        found.violation_about(ViolationSubject::message(node, message), text);
    }

    /// Judges the postponed refusals that no longer have a rival request.
    fn check_postponed(&mut self, found: &mut Found<'_>) {
        let is_due = |refusal: &mut Refusal| !self.server_requests.has_rival_request(refusal.message);
        for refusal in self.postponed.extract_if(.., is_due) {
            if !self.pending.contains_key(&refusal.message) {
                // A rival accepted the message, so the refusal was right.
                found.checked();
            } else if self.server_requests.is_in_doubt(refusal.message) {
                // A fault interrupted a rival, which may have recorded the message.
                found.skipped();
            } else if found.has_late_effects(refusal.node) {
                self.unconfirmed.insert(refusal.message, refusal);
            } else {
                found.checked();
                report_refusal(found, refusal, &self.forgeries);
            }
        }
    }

    /// Judges the refusal by a service if the event shows whether its message has an effect.
    fn check_unconfirmed(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if self.unconfirmed.is_empty() {
            return;
        }
        match (event.seen(), event.seen()) {
            (Some(NodeEvent::Acted { message, .. }), _) if self.unconfirmed.remove(&message).is_some() => {
                found.checked();
            }
            (_, Some(Finding { message, fact: Fact::Refused, .. })) => {
                let Some(refusal) = self.unconfirmed.remove(&message) else { return };
                found.checked();
                report_refusal(found, refusal, &self.forgeries);
            }
            (_, Some(Finding { message, fact: Fact::Excused | Fact::Lost { .. }, .. }))
                if self.unconfirmed.remove(&message).is_some() =>
            {
                found.skipped();
            }
            _ => {}
        }
    }
}
