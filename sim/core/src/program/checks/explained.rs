//! Checks `program/explained`: no message disappears.
//!
//! A message is unresolved from when the workload requests it until it is acted on, refused or lost. None may
//! be unresolved when the run ends.

use crate::invariants::Explanation;
use crate::program::event::RETRY_REQUESTED;
use crate::program::prelude::*;
use crate::world::network::REPLAYED;
use rustc_hash::FxHashSet;

/// Checks that every message is acted on, refused, or lost for a known cause.
#[derive(Debug, Default)]
pub struct Explained(FxHashSet<MessageId>);

impl Explained {
    /// Updates the set of messages that are neither decided nor lost.
    pub(in crate::program) fn track(&mut self, event: &Event<'_>) {
        let Self(unresolved) = self;
        match (*event, event.seen::<NodeEvent>()) {
            // A challenge leaves the message unresolved until the retry is decided.
            (Event::Intended { message, .. }, _)
            | (_, Some(NodeEvent::Noted { message, what: RETRY_REQUESTED, .. })) => {
                unresolved.insert(message);
            }
            (Event::NotSent { message, .. } | Event::FrameLost { message: Some(message), .. }, _) => {
                unresolved.remove(&message);
            }
            // A decision about an attacker's copy does not explain what became of the original.
            (_, Some(NodeEvent::Acted { message, copy, .. } | NodeEvent::Refused { message, copy, .. }))
                if copy != REPLAYED =>
            {
                unresolved.remove(&message);
            }
            _ => {}
        }
    }

    /// The number of messages that are neither decided nor lost.
    pub(in crate::program) fn unresolved(&self) -> u64 {
        self.0.len() as u64
    }
}

impl Judge for Explained {
    const ID: &'static str = "program/explained";
    const EVENT_KINDS: EventMask = event_kinds![Intended, NotSent, FrameLost, Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Each message is acted on, refused for a reason, or lost for a known cause.";

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        if let Event::Intended { .. } = event {
            found.checked();
        }
        self.track(event);
    }

    fn end(&mut self, found: &mut Found<'_>) {
        let Self(unresolved) = self;
        if let Some(first) = unresolved.iter().min() {
            let total = unresolved.len();
            let first = found.name(*first);
            let text =
                format!("message {first} was not acted on, refused or lost ({total} unresolved in total)");
            // The violation belongs to no single node, and has no faults to list as its cause.
            found.violation(None::<NodeId>, text);
            found.attach_explanation(Explanation::new(format!("message {first}"), Vec::new()));
        }
    }
}
