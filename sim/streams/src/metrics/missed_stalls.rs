//! Follows the mail that should fill a node's custody, to say why a planned stall did not happen.

use super::*;
use crate::keys::MAIL;
use crate::{Action, MailAct};
use groundhog_core::plan::traffic;
use groundhog_engine::identity::delegation::CLOCK_TOLERANCE_MS;

/// The errors of a verification that a wrong clock causes.
const CLOCK_ERRORS: [&str; 4] = ["from-the-future", "expired", "delegation-not-yet", "delegation-expired"];

/// Why a mail did not enter custody.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mishap {
    Timestamp,
    HolderAhead,
    /// Other mail evicted it, or newer messages made it stale.
    Displaced,
    Refused,
    NotFetched,
}

#[derive(Default)]
pub(super) struct MissedStalls {
    /// The nodes for which the plan has a stall, and that have had none so far.
    awaited: Vec<NodeId>,
    /// The hold time of each mail that its destination has not answered yet.
    unanswered: SortedMap<MessageId, WallMs>,
    mishaps: SortedMap<(NodeId, Mishap), u64>,
}

impl MissedStalls {
    pub fn new(plan: &Plan) -> Self {
        // A stall that did not fit into the run has its own remedy.
        if plan.adjustments().iter().any(|adjustment| adjustment.key == MAIL.stalls.path) {
            return Self::default();
        }
        let nodes_with_act = |is_wanted: fn(&MailAct) -> bool| {
            let is_match = |action: &Action| matches!(&action.act, Act::Mail(act) if is_wanted(act));
            Vec::from_iter(plan.actions.iter().filter(|action| is_match(action)).map(|action| action.node))
        };
        // A stall requires that a node leaves its mail untaken while the carriers lose it.
        let losing = nodes_with_act(|act| matches!(act, MailAct::Lose {}));
        let mut awaited = nodes_with_act(|act| matches!(act, MailAct::Taking { after_us: None }));
        awaited.retain(|node| losing.contains(node));
        Self { awaited, ..Self::default() }
    }

    pub fn record_stall(&mut self, node: NodeId) {
        self.awaited.retain(|awaited| *awaited != node);
    }

    pub fn observe(&mut self, observed: &Observed, now: &Now<'_>) {
        if !self.awaited.is_empty()
            && let Some(node_and_mishap) = self.follow_mail(observed, now)
        {
            *self.mishaps.entry(node_and_mishap).or_default() += 1;
        }
    }

    /// Returns the destination and the mishap if this event keeps a mail out of custody.
    fn follow_mail(&mut self, observed: &Observed, now: &Now<'_>) -> Option<(NodeId, Mishap)> {
        match *observed {
            // The holder verifies a mail too, while its destination is down.
            Observed::Unverified { message: Some(message), reason, .. } => {
                let (_, burst) = now.burst(message)?;
                let is_mail = self.unanswered.remove(&message).is_some() || !now.ready.contains(&burst.to);
                let mishap = if CLOCK_ERRORS.contains(&reason) { Mishap::Timestamp } else { Mishap::Refused };
                is_mail.then_some((burst.to, mishap))
            }
            Observed::Answered { message: Some(message), node, passage, answer, .. }
                if passage.is_from_inbox() =>
            {
                self.unanswered.remove(&message)?;
                match answer {
                    _ if answer.dispatches() => None,
                    Answer::Verdict(_) => Some((node, Mishap::Displaced)),
                    _ => Some((node, Mishap::Refused)),
                }
            }
            Observed::Mail { message: Some(message), node, step, .. } => {
                Some((node, self.follow_step(message, node, step, now)?))
            }
            _ => None,
        }
    }

    fn follow_step(
        &mut self,
        message: MessageId,
        node: NodeId,
        step: MailStep,
        now: &Now<'_>,
    ) -> Option<Mishap> {
        match step {
            MailStep::Held { owner: holder, .. } => {
                self.unanswered.insert(message, now.view.wall_clock(holder, now.at)?);
                None
            }
            MailStep::HoldRefused { .. } => Some(Mishap::Refused),
            MailStep::Gone { why } => {
                let held = self.unanswered.remove(&message)?;
                // The engine leaves such a mail in the inbox, and reports nothing.
                let is_ahead = |wall: WallMs| held.0 > wall.0.saturating_add(CLOCK_TOLERANCE_MS);
                Some(match why {
                    MailGone::PushedOut => Mishap::Displaced,
                    _ if now.view.wall_clock(node, now.at).is_some_and(is_ahead) => Mishap::HolderAhead,
                    _ => Mishap::NotFetched,
                })
            }
            _ => None,
        }
    }

    /// The most frequent mishap at a node that had no stall, with its remedy. Empty if every planned stall happened.
    pub fn explain(&self, plan: &Plan) -> &'static str {
        if self.awaited.is_empty() {
            return "";
        }
        let mishaps = self.mishaps.iter().filter(|((node, _), _)| self.awaited.contains(node));
        let Some((&(node, mishap), _)) = mishaps.max_by_key(|(_, count)| **count) else {
            return "custody refused no mail, although no mail was turned away; a stall needs its senders to be up, \
                and room for 64 mails in custody and no more";
        };
        match mishap {
            Mishap::Timestamp => {
                "custody refused no mail, because the mail that should fill it was refused for its timestamps; check \
                 the clocks of its senders, its holder and its receiver"
            }
            Mishap::HolderAhead => {
                "custody refused no mail, because the node ignored the mail that should fill it; the clock of the \
                 mail's holder was ahead of the node's"
            }
            Mishap::Displaced if traffic::receiver(plan) == Some(node) => {
                "custody refused no mail; steady traffic keeps it from filling, so set links.hubs=2"
            }
            Mishap::Displaced => {
                "custody refused no mail, because other messages displaced the mail that should fill it; stall a node \
                 that receives nothing else meanwhile"
            }
            Mishap::Refused => {
                "custody refused no mail, because a carrier or the node refused the mail that should fill it for another \
                 reason; `replay` shows which"
            }
            Mishap::NotFetched => {
                "custody refused no mail, because the node had not fetched the mail that should fill it in time; raise \
                 mail.drain_every_ms and mail.away_ms"
            }
        }
    }
}
