//! Passes the `reply` of a verdict to the sender's retry, or loses it.
//!
//! A program may rely on its replies unless it declares `lossy_replies`. Without that declaration, replies are lost
//! only once a sender has stopped retrying because of one, which shows that its retries stand for timeouts. They are
//! also lost only after an acceptance, so that a second acceptance is all that the loss can be blamed for.

use super::ProgramNode;
use crate::external::boot::event::Step;
use crate::external::boot::with_world;
use crate::plan::Dice;
use crate::program::Message;
use crate::program::plan_fields::{LostReplies, PlanFields};
use crate::program::tested_topics::TopicReport;
use crate::untested::Topic;
use crate::world::run_state::Part;
use serde_json::Value;

const LOST_PER_MILLE: u64 = 500;

/// What a sender gets of the reply to the previous packet of its message.
#[derive(PartialEq)]
pub enum Reply {
    Absent,
    Passed(Value),
    /// It is lost, although the program may rely on it. The sender may then fail in any way.
    LostUndeclared,
}

/// Whether a sender of the run has withheld the retry of an accepted message when it got the reply.
#[derive(Default)]
struct HasAcknowledgements(bool);

impl ProgramNode {
    pub(super) fn record_acknowledgement(&self) {
        with_world(&self.peer, |world| Part::of(world).with(|known| *known = HasAcknowledgements(true)));
    }

    pub(super) fn take_reply(&self, message: &Message) -> Reply {
        let Some(bytes) = self.peer.take_reply(message) else { return Reply::Absent };
        let is_declared = self.declarations.lossy_replies;
        let is_exempt = !is_declared && !message.is_repeat;
        let report = if is_exempt { TopicReport::Unavailable } else { TopicReport::Applies };
        self.peer.observe(&report(Topic::LostAcknowledgements));
        if is_exempt || !self.is_reply_lost(message) {
            return Reply::Passed(serde_json::from_slice(&bytes).expect("a reply is stored as JSON"));
        }
        self.boot.report(Step::RetriedWithoutReply(message.id));
        self.peer.observe(&TopicReport::Tried(Topic::LostAcknowledgements));
        if is_declared { Reply::Absent } else { Reply::LostUndeclared }
    }

    fn is_reply_lost(&self, &Message { id, copy, .. }: &Message) -> bool {
        with_world(&self.peer, |world| {
            let lost_replies = PlanFields::of(&world.plan).lost_replies;
            let has_acknowledgements = Part::of(world).with(|known: &mut HasAcknowledgements| known.0);
            let applies = (self.declarations.lossy_replies && lost_replies != LostReplies::Never)
                || (has_acknowledgements && lost_replies == LostReplies::IfAcknowledging);
            // The choice depends only on the message and the step of its exchange, so shrinking keeps it.
            let index = u64::from(id.action.0) << 40 | u64::from(id.ordinal) << 8 | u64::from(copy);
            let is_struck = Dice::new(world.plan.seed, "lost-reply", index).per_mille(LOST_PER_MILLE);
            applies && is_struck && world.now().as_us() < world.plan.quiesce_us
        })
    }
}
