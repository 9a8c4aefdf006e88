//! The faults that only streams has: shutdowns, stalled handlers and changes to a store. They are stored in
//! [`FaultKind::Own`].
//!
//! This file also generates the `[handlers]` section: stalled handlers and slow processors.

use super::draft::prelude::*;
use crate::keys::HANDLERS;
use groundhog_core::plan::script::ClassName;
use groundhog_core::plan::{Entry, FaultDescription, Span};
use groundhog_core::words::time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A fault that is specific to streams.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields, remote = "Self")]
pub enum OwnFault {
    /// The node drops its engine, waits until the engine has closed the store, and exits. A node that is not
    /// ready ignores it.
    ///
    /// The process is killed if it is still closing when all faults end, or at an `until_us` that a plan gives.
    Shutdown {
        /// The node that shuts down.
        node: NodeId,
        /// How long the node stays down after it has exited, in microseconds.
        #[schemars(extend("default" = 50_000))]
        stopped_us: u64,
    },
    /// A node's handler of one class finishes nothing while this lasts.
    StallHandler {
        /// The affected node.
        node: NodeId,
        /// The stalled class.
        #[schemars(with = "ClassName", extend("default" = "application"))]
        class: Class,
    },
    /// An operator action on the node's store, or damage to it.
    Store {
        /// The affected node.
        node: NodeId,
        /// The change to the store.
        act: StoreAct,
        /// How long the node is stopped for the change, in microseconds; 0 changes the store while the node
        /// runs. A node that is already down boots at its planned time.
        #[schemars(extend("default" = 50_000))]
        stopped_us: u64,
    },
}

impl OwnFault {
    /// The `kind` of each variant in a plan.
    pub(crate) const KINDS: [&str; 3] = ["shutdown", "stall-handler", "store"];

    /// Describes the fault for reports. `end_phrase` is the text for its end time.
    pub fn describe(&self, end_phrase: &str) -> FaultDescription {
        match self {
            Self::StallHandler { node, class } => {
                let sentence_start = format!("the {class} handler of {node} is stalled");
                FaultDescription {
                    whom: format!("{node} {class}"),
                    ..FaultDescription::lasting("stalled-handler", *node, sentence_start)
                }
            }
            Self::Shutdown { node, stopped_us } => {
                let sentence = format!("{node} shuts down cleanly, and stays down for {}", time(*stopped_us));
                FaultDescription { lasts: false, ..FaultDescription::lasting("shutdown", *node, sentence) }
            }
            Self::Store { node, act, stopped_us } => {
                let (kind, sentence_start) = act.kind_and_description(*node);
                let label_suffix =
                    act.records().first().map_or_else(String::new, |record| format!(": {record}"));
                let sentence_end = if act.has_duration() {
                    end_phrase.to_owned()
                } else if *stopped_us == 0 {
                    ", while it runs".to_owned()
                } else {
                    format!(", with {node} stopped for {}", time(*stopped_us))
                };
                // `lasts: false` omits the usual start and end from the sentence.
                FaultDescription {
                    detail: label_suffix,
                    more: sentence_end,
                    lasts: false,
                    ..FaultDescription::lasting(kind, *node, sentence_start)
                }
            }
        }
    }
}

impl From<OwnFault> for FaultKind {
    fn from(fault: OwnFault) -> Self {
        Self::Own(Entry::of(&fault))
    }
}

/// Generates stalled handlers and slow processors. Each fault samples from its own random stream, `dice`.
pub(crate) fn generate(draft: &mut Draft<'_>) {
    for mut dice in draft.each_fault(&HANDLERS.stalls, "stalled-handler") {
        let (node, span) = pick_node_and_span(draft, &mut dice);
        let class = any_class(&mut dice);
        draft.fault_within(span, OwnFault::StallHandler { node, class }.into());
    }
    for mut dice in draft.each_fault(&HANDLERS.slow_processors, "slow-processor") {
        let (node, span) = pick_node_and_span(draft, &mut dice);
        let factor = draft.roll(&HANDLERS.slow_factor, &mut dice);
        draft.fault_within(span, FaultKind::SlowProcessor { node, factor });
    }
}

/// Picks a node that has traffic, and the period of its fault.
fn pick_node_and_span(draft: &Draft<'_>, dice: &mut Dice) -> (NodeId, Span) {
    let node = draft.busy_node(dice);
    (node, draft.sample_span(&HANDLERS.lasts_ms, dice))
}
