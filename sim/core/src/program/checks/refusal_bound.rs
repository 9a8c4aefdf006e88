//! Checks `program/refusal-bound`: the share of new messages that are refused and never acted on stays within
//! `guarantee.max_refused_percent`.
//!
//! The checker keeps the latest decision about each message, and compares the share at the end of the run. It
//! reports the share as a metric even if the guarantee sets no bound.

use crate::figures::LimitUse;
use crate::invariants::Explanation;
use crate::plan::Notation;
use crate::plan::keys::program::HUNDRED_PERCENT;
use crate::program::drills;
use crate::program::event::{EventContext, RETRY_REQUESTED};
use crate::program::guarantee::Guarantee;
use crate::program::prelude::*;
use crate::units::ActionId;
use crate::words::{count, counted};
use crate::world::network::REPLAYED;

/// The id of the metric that `guarantee.max_refused_percent` bounds. It is a gauge, so several seeds report
/// the worst run.
pub const REFUSED_NEW: &str = "refused-new";

/// The latest decision about a message. `Acted` is final.
#[derive(Clone, Copy)]
enum Decision {
    Acted,
    Refused {
        reason: &'static str,
    },
    /// This copy was challenged, and the retry has not been decided.
    Challenged {
        copy: u32,
    },
}

/// Bounds the share of messages that reach their receiver and are never acted on.
#[derive(Default)]
pub(in crate::program) struct RefusalBound {
    /// The bound, in millionths of a percent.
    max_micropercent: i64,
    decisions: SortedMap<MessageId, Decision>,
    /// Their messages are meant to be refused, so they do not count.
    drills: SortedSet<ActionId>,
}

impl RefusalBound {
    /// Whether refusing or challenging this copy can no longer change the decision about its message.
    fn is_settled(&self, message: MessageId, copy: u32) -> bool {
        match self.decisions.get(&message) {
            Some(Decision::Acted) => true,
            // Refusing a duplicate of the challenged copy does not decide the retry.
            Some(Decision::Challenged { copy: challenged }) => copy <= *challenged,
            Some(Decision::Refused { .. }) | None => false,
        }
    }

    /// The messages that have been refused and not acted on, each with the reason.
    fn refusals(&self) -> impl Iterator<Item = (MessageId, &'static str)> {
        self.decisions.iter().filter_map(|(message, decision)| match decision {
            Decision::Refused { reason } => Some((*message, *reason)),
            Decision::Acted | Decision::Challenged { .. } => None,
        })
    }

    /// The number of refused messages (`most`) out of all decided ones (`limit`).
    fn refused_share(&self) -> LimitUse {
        let decided =
            self.decisions.values().filter(|decision| !matches!(decision, Decision::Challenged { .. }));
        LimitUse { most: self.refusals().count() as u64, limit: decided.count() as u64 }
    }
}

impl Judge for RefusalBound {
    const ID: &'static str = "program/refusal-bound";
    const STATES: &'static str = "Of the messages that reach their receiver and get a verdict in one run, at \
        most guarantee.max_refused_percent are refused. A message that is acted on at any time does not \
        count as refused.";

    fn begin(&mut self, plan: &Plan) {
        self.max_micropercent = Guarantee::of(plan).max_refused_micropercent;
        self.drills = drills::actions_of(plan);
    }

    fn event(&mut self, event: &Event<'_>, _: &mut Found<'_>) {
        let Some(node_event) = event.seen::<NodeEvent>() else { return };
        let EventContext { message, copy, .. } = node_event.context();
        let decision = match node_event {
            _ if self.drills.contains(&message.action) => return,
            NodeEvent::Acted { .. } => Decision::Acted,
            _ if self.is_settled(message, copy) => return,
            // Refusing an attacker's copy is not a refusal of the message.
            NodeEvent::Refused { why, .. } if copy != REPLAYED => Decision::Refused { reason: why },
            NodeEvent::Noted { what: RETRY_REQUESTED, .. } => Decision::Challenged { copy },
            _ => return,
        };
        self.decisions.insert(message, decision);
    }

    fn end(&mut self, found: &mut Found<'_>) {
        let LimitUse { most: refused, limit: decided } = self.refused_share();
        // A bound of 100% means that there is none.
        if self.max_micropercent == HUNDRED_PERCENT || !found.checked_if(decided > 0) {
            return;
        }
        let allowed = decided * self.max_micropercent.unsigned_abs() / HUNDRED_PERCENT.unsigned_abs();
        if refused > allowed
            && let Some((message, why)) = self.refusals().next()
        {
            let message = found.name(message);
            let text = format!(
                "receivers refused {} of {}, such as {message} ({why}); the guarantee allows {} %",
                count(refused),
                counted(decided, "new message"),
                Notation::Decimal.format(self.max_micropercent),
            );
            // The violation belongs to no single node, and has no faults to list as its cause.
            found.violation(None::<NodeId>, text);
            found.attach_explanation(Explanation::new("the refused messages".to_owned(), Vec::new()));
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        let shape = Shape::Limit { used: self.refused_share(), over_time: Vec::new() };
        vec![(REFUSED_NEW, Figure::new("New messages refused", "messages", shape))]
    }
}
