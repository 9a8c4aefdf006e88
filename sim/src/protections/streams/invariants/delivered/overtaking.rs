//! Decides whether a window rightly refused a message because later ones of its stream had overtaken it.
//!
//! A lane keeps a stream in order, well within the window. So one of the two messages must have made a
//! *detour*: it was relayed, held as mail or sent again.

use crate::protections::streams::invariants::prelude::*;
use crate::protections::streams::model::stored_records::WINDOW_SLOTS;

/// The highest sequences of one stream that have arrived at one node.
#[derive(Default)]
struct Highest {
    by_any_route: u64,
    by_detour: u64,
}

#[derive(Default)]
pub(super) struct Overtaking {
    relayed: FxHashSet<MessageId>,
    highest: FxHashMap<(NodeId, StreamKey), Highest>,
    /// The messages that arrived a whole window behind another one, after a detour of either.
    overtaken: FxHashSet<MessageId>,
    /// For each message that a window refused as stale or as a fork, whether overtaking explains every such
    /// refusal.
    is_explained: FxHashMap<MessageId, bool>,
}

impl Overtaking {
    pub(super) fn observe(&mut self, event: &Event<'_>, now: &Now<'_>) {
        let Event::Seen(event) = event else { return };
        match *event {
            Observed::Relayed { message: Some(message), .. } => _ = self.relayed.insert(message),
            Observed::Arrived { message: Some(message), node, transaction, passage, .. } => {
                let is_destination = now.burst(message).is_some_and(|(_, burst)| burst.to == node);
                let is_direct = is_destination && passage.copy == 0 && !self.relayed.contains(&message);
                let sequence = transaction.sequence.0;
                let highest = self.highest.entry((node, transaction.stream)).or_default();
                let overtaker = if is_direct { highest.by_detour } else { highest.by_any_route };
                if overtaker.saturating_sub(sequence) >= WINDOW_SLOTS {
                    self.overtaken.insert(message);
                }
                highest.by_any_route = highest.by_any_route.max(sequence);
                if !is_direct {
                    highest.by_detour = highest.by_detour.max(sequence);
                }
            }
            // The verdict `Replay` loses nothing by itself, because an earlier copy was admitted.
            Observed::Answered {
                message: Some(message),
                answer: Answer::Verdict(verdict @ (VerdictKind::Stale | VerdictKind::Fork)),
                ..
            } => {
                *self.is_explained.entry(message).or_insert(true) &=
                    verdict == VerdictKind::Stale && self.overtaken.contains(&message);
            }
            _ => {}
        }
    }

    pub(super) fn explains_refusal_of(&self, message: MessageId) -> bool {
        self.is_explained.get(&message) == Some(&true)
    }
}
