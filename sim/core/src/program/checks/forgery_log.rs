//! Remembers the forged packets of a run. Any of them can be why a node refuses genuine packets later, so the
//! invariants that report such a refusal list them as possible causes.

use crate::program::attacks::forgeries::{Forgery, ForgeryStage, describe_number};
use crate::program::prelude::*;

/// Replaces the advice to declare a refusal as expected, which would hide a forgery that blocks genuine
/// packets.
pub(super) const FORGERY_HINT: &str = "a forgery must not block genuine packets (to confirm that cause, check that the run passes with attacks.forgeries=0)";

#[derive(Clone, Copy)]
struct SentForgery {
    at: SimTime,
    /// The sender that it names.
    from: NodeId,
    /// How much higher its number is than that of the genuine packet.
    ahead: u64,
    is_early: bool,
}

#[derive(Default)]
pub(super) struct ForgeryLog {
    /// By receiver.
    sent: SortedMap<NodeId, Vec<SentForgery>>,
    /// The nodes that have decided a forgery.
    reached: SortedSet<NodeId>,
}

impl ForgeryLog {
    /// Records the event if it is about a forgery.
    pub fn track(&mut self, at: SimTime, event: &Event<'_>) {
        let Some(Forgery { from, to, stage }) = event.seen() else { return };
        match stage {
            ForgeryStage::Sent { ahead, is_early } => {
                self.sent.entry(to).or_default().push(SentForgery { at, from, ahead, is_early })
            }
            ForgeryStage::Accepted | ForgeryStage::Refused(_) => _ = self.reached.insert(to),
        }
    }

    /// Whether the node has accepted or refused a forgery.
    pub fn has_reached(&self, node: NodeId) -> bool {
        self.reached.contains(&node)
    }

    /// Adds the forgeries that were sent to the subject's node to the causes of a violation, if the node has
    /// decided any.
    pub fn add_as_causes(&self, mut subject: ViolationSubject) -> ViolationSubject {
        let node = subject.node;
        if !self.has_reached(node) {
            return subject;
        }
        for &SentForgery { at, from, ahead, is_early } in self.sent.get(&node).into_iter().flatten() {
            let number = describe_number(ahead);
            let verb = if is_early { "preceded" } else { "followed" };
            let sentence = format!(
                "an attacker {verb} a packet from {from} to {node} with a forgery that had {number} (t={at})"
            );
            subject = subject.with_attack(at, sentence);
        }
        subject
    }
}
