//! Remembers forgeries, because any of them can be why a node refuses genuine packets later.

use crate::program::attacks::forgeries::{Forgery, ForgeryStep, describe_number};
use crate::program::prelude::*;

/// Replaces the advice to declare a refusal as expected, which would hide a forgery that blocks genuine packets.
pub(super) const FORGERY_HINT: &str =
    "a forgery must not block genuine packets (to rule that out, set attacks.forgeries=0)";

#[derive(Default)]
pub(super) struct ForgeryLog {
    /// By receiver: when each forgery was sent, the sender that it names, and how far its number is ahead.
    sent: BTreeMap<NodeId, Vec<(SimTime, NodeId, u64)>>,
    /// The nodes that have decided a forgery.
    reached: BTreeSet<NodeId>,
}

impl ForgeryLog {
    pub fn follow(&mut self, at: SimTime, event: &Event<'_>) {
        let Some(Forgery { from, to, step }) = event.seen() else { return };
        match step {
            ForgeryStep::Sent { ahead } => self.sent.entry(to).or_default().push((at, from, ahead)),
            ForgeryStep::Accepted | ForgeryStep::Refused(_) => _ = self.reached.insert(to),
        }
    }

    pub fn has_reached(&self, node: NodeId) -> bool {
        self.reached.contains(&node)
    }

    /// Adds the forgeries that were sent to the subject's node, if it has decided any.
    pub fn add_to(&self, mut subject: ViolationSubject) -> ViolationSubject {
        let node = subject.node;
        if !self.has_reached(node) {
            return subject;
        }
        for &(at, from, ahead) in self.sent.get(&node).into_iter().flatten() {
            let number = describe_number(ahead);
            let sentence = format!(
                "an attacker preceded a packet from {from} to {node} with a forgery that had {number} (t={at})"
            );
            subject = subject.with_attack(at, sentence);
        }
        subject
    }
}
