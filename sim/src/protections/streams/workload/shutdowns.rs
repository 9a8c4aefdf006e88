//! Clean shutdowns of nodes under load.

use super::draft::prelude::*;
use crate::plan::keys::streams::STORE;
use crate::plan::{Entry, FaultDescription};
use crate::words::time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The node drops its engine, waits until the engine has closed the store, and exits. A node that is not
/// ready ignores it.
///
/// The process is killed if it is still closing when all faults end, or at an `until_us` that a plan gives.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Shutdown {
    kind: ShutdownKind,
    /// The node that shuts down.
    pub node: NodeId,
    /// How long the node stays down after it has exited, in microseconds.
    #[schemars(extend("default" = 50_000))]
    pub stopped_us: u64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum ShutdownKind {
    Shutdown,
}

impl Shutdown {
    pub const KIND: &str = "shutdown";

    /// Whether the entry is meant to be a shutdown, even if it is not a valid one.
    pub fn is_kind_of(entry: &Entry) -> bool {
        entry.fields().get("kind").is_some_and(|kind| kind == Self::KIND)
    }

    pub fn describe(&self) -> FaultDescription {
        let Self { node, stopped_us, .. } = *self;
        let sentence = format!("{node} shuts down cleanly, and stays down for {}", time(stopped_us));
        FaultDescription { lasts: false, ..FaultDescription::lasting(Self::KIND, node, sentence) }
    }
}

/// The time in which a burst's last message usually reaches the receiver's disk.
const LAST_MESSAGE_US: u64 = 3_000;

/// Adds shutdowns, each during a burst at its destination, which is the most likely time for pending
/// changes. Returns whether there are any.
pub(super) fn generate(draft: &mut Draft<'_>) -> bool {
    let faults = draft.each_fault(&STORE.shutdowns, "shutdown");
    if faults.is_empty() {
        return false;
    }
    let bursts: Vec<PlannedBurst> = draft.bursts().filter(|planned| planned.at_us < draft.chaos_us).collect();
    for mut dice in faults {
        let (node, at_us) = match dice.pick(&bursts) {
            Some(PlannedBurst { at_us, burst, .. }) => {
                let length_us = u64::from(burst.count).saturating_mul(burst.every_us);
                let end_us = at_us.saturating_add(length_us).saturating_add(LAST_MESSAGE_US);
                (burst.to, dice.between(*at_us, end_us.min(draft.chaos_us - 1)))
            }
            None => (draft.busy_node(&mut dice), draft.start_us(&mut dice, draft.chaos_us, NO_DURATION)),
        };
        let stopped_us = draft.roll(&STORE.stopped_us, &mut dice);
        let stopped_us =
            draft.limit_and_report(&STORE.stopped_us, stopped_us, draft.chaos_us / 20, LONGER_CHAOS);
        let shutdown = Shutdown { kind: ShutdownKind::Shutdown, node, stopped_us };
        draft.fault(When::Time { us: at_us }, None, FaultKind::Own(Entry::of(&shutdown)));
    }
    true
}
