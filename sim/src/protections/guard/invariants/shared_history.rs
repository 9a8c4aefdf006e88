//! Lets several invariants share one [`History`].

use super::model::{Decision, History};
use crate::program::prelude::*;
use crate::protections::guard::Config;
use std::sync::{Arc, Mutex};

const NEVER_POISONED: &str = "a panic in an invariant ends the run";

#[derive(Debug, Default)]
struct Latest {
    history: History,
    events: u64,
    decision: Option<Decision>,
}

/// One invariant's handle. Any invariant can be deselected or stopped, so whichever clone first gets an event
/// records it, and the others reuse the result.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedHistory {
    pub config: Config,
    events: u64,
    latest: Arc<Mutex<Latest>>,
}

impl SharedHistory {
    pub fn begin(&mut self, plan: &Plan) {
        self.config = plan.config.read_validated();
        *self.latest.lock().expect(NEVER_POISONED) =
            Latest { history: History::new(plan), ..Latest::default() };
    }

    pub fn event(&mut self, event: &Event<'_>, found: &Found<'_>) -> Option<Decision> {
        // Successful disk operations are frequent and do not affect the history.
        if let Event::DiskAnswered { error: None, .. } = event {
            return None;
        }
        self.events += 1;
        let mut latest = self.latest.lock().expect(NEVER_POISONED);
        if latest.events < self.events {
            latest.events = self.events;
            latest.decision = latest.history.event(found.at, event, found.view);
        }
        latest.decision
    }
}
