//! Lets several invariants share one [`History`], which pairs each verdict of a guard with the events before
//! it. Each event is then recorded once instead of once per invariant.

use super::history::{Decision, History};
use crate::guard::Config;
use groundhog_core::program::prelude::*;
use std::sync::{Arc, Mutex};

const NEVER_POISONED: &str = "a panic in an invariant ends the run";

#[derive(Debug, Default)]
struct SharedState {
    history: History,
    /// The number of events that `history` has recorded.
    events_applied: u64,
    /// The decision in the last of those events, if any.
    decision: Option<Decision>,
}

/// One invariant's handle. Any invariant can be deselected or stopped, so whichever clone first gets an event
/// records it, and the others reuse the result.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedHistory {
    pub config: Config,
    /// The number of events that this handle has been given.
    events_read: u64,
    shared: Arc<Mutex<SharedState>>,
}

impl SharedHistory {
    pub fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
        *self.shared.lock().expect(NEVER_POISONED) =
            SharedState { history: History::new(plan), ..SharedState::default() };
    }

    /// Returns the decision in this event, if any. All handles must read an event before any reads the next.
    pub fn event(&mut self, event: &Event<'_>, found: &Found<'_>) -> Option<Decision> {
        // Successful disk operations are frequent, and do not affect the history.
        if matches!(event, Event::DiskAnswered { error: None, .. }) {
            return None;
        }
        self.events_read += 1;
        let mut shared = self.shared.lock().expect(NEVER_POISONED);
        if shared.events_applied < self.events_read {
            shared.events_applied = self.events_read;
            shared.decision = shared.history.event(found.at, event, found.view);
        }
        shared.decision
    }
}
