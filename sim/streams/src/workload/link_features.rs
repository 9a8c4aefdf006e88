//! The optional features of connections: link-local namespaces, delegation references and chunks.
//!
//! This file defines their settings in a plan, and generates the `[peers]` section: the settings, bursts that
//! use the features, and dropped connections. Each burst and fault has its own random stream.

use super::acts::FRAME_LIMIT;
use super::draft::prelude::*;
use crate::keys::{LOAD, PEERS};
use groundhog_core::plan::{Draw, Scenario, is_default, traffic};
use serde::{Deserialize, Serialize};

/// The optional features of connections. An omitted feature has no effect, so plans that predate it run
/// unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinksPlan {
    /// The namespace that has its own replay protection, or `None` if none is declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<NamespacePlan>,
    /// The sizes of the delegation reference tables, or `None` if every frame carries its delegations inline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub references: Option<ReferencesPlan>,
    /// The chunking settings, or `None` if every message must fit into one frame.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chunks: Option<ChunksPlan>,
    /// The maximum number of dispatched but unhandled messages per class; 0 is unlimited. Further messages
    /// are dropped after admission.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mailbox_messages: u32,
}

/// An application namespace that uses its own key to act on each payload at most once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NamespacePlan {
    /// Whether it also limits its own message rate. If so, messages that arrive directly from their origin
    /// use no message quota.
    pub delegates_message_limit: bool,
}

/// The sizes of the delegation reference tables, per connection and direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReferencesPlan {
    /// The number of delegations that a sender can refer to.
    pub sent: u32,
    /// The number of delegations that a receiver caches.
    pub received: u32,
}

/// The settings for splitting long messages into chunks and reassembling them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChunksPlan {
    /// The chunk size in bytes. A message is split if its encoding is longer.
    pub chunk_bytes: u32,
    /// The maximum number of incomplete messages per peer.
    pub pending_messages: u32,
    /// The maximum memory for all incomplete messages, in bytes.
    pub cost_bytes: u64,
    /// The maximum memory for one peer's incomplete messages, in bytes.
    pub peer_cost_bytes: u64,
    /// The number of completed messages that are remembered per peer.
    pub tombstones: u32,
}

/// Chooses the largest chunks if a message can exceed a frame, unless the scenario sets their size.
pub(crate) fn enable_needed_chunks(scenario: &mut Scenario) {
    let highest = |key: &Key| scenario.distribution(key).bounds().1.unsigned_abs();
    let long_bytes = if highest(&PEERS.long_bursts) > 0 { highest(&PEERS.long_bytes) } else { 0 };
    let largest_of_each_load = [
        highest(&LOAD.bytes),
        long_bytes,
        traffic::largest_message_bytes(scenario),
        scenario.script.largest_message_bytes(),
    ];
    if largest_of_each_load.iter().any(|bytes| *bytes > u64::from(FRAME_LIMIT.max_bytes)) {
        let key = &PEERS.chunk_bytes;
        scenario.draws.entry(key.path).or_insert(Draw::Fixed(*key.range.end()));
    }
}

/// Samples the link features for the plan's configuration.
pub(crate) fn sample_settings(draft: &plan::Draft) -> LinksPlan {
    let mut dice = draft.dice("peers", 0);
    // The namespace exists in every seed of a scenario that may use it.
    let (_, max_namespace_bursts) = draft.scenario.distribution(&PEERS.namespace_bursts).bounds();
    let has_namespace = max_namespace_bursts > 0;
    let delegates_message_limit = draft.chance(&PEERS.message_limit_per_mille, &mut dice);
    let sent = draft.roll(&PEERS.references_sent, &mut dice);
    let received = draft.roll(&PEERS.references_received, &mut dice);
    let chunks = ChunksPlan {
        chunk_bytes: draft.roll(&PEERS.chunk_bytes, &mut dice),
        pending_messages: draft.roll(&PEERS.pending_messages, &mut dice),
        cost_bytes: draft.roll(&PEERS.reassembly_bytes, &mut dice),
        peer_cost_bytes: draft.roll(&PEERS.peer_reassembly_bytes, &mut dice),
        tombstones: draft.roll(&PEERS.tombstones, &mut dice),
    };
    LinksPlan {
        namespace: has_namespace.then_some(NamespacePlan { delegates_message_limit }),
        references: (sent > 0).then_some(ReferencesPlan { sent, received }),
        chunks: (chunks.chunk_bytes > 0).then_some(chunks),
        mailbox_messages: draft.roll(&PEERS.mailbox_messages, &mut dice),
    }
}

/// Generates bursts of namespace payloads, direct or relayed, and bursts of chunked messages.
pub(crate) fn generate_bursts(draft: &mut Draft<'_>) {
    // A burst starts in the first three quarters of the fault period. It may outlast that period, so its
    // start is sampled with `NO_DURATION`.
    let latest_us = draft.chaos_us * 3 / 4;
    add_namespace_bursts(draft, latest_us);
    add_chunked_bursts(draft, latest_us);
}

fn add_namespace_bursts(draft: &mut Draft<'_>, latest_us: u64) {
    let count = draft.count(&PEERS.namespace_bursts, "namespace");
    // Each burst uses a random link, which `busy_link` usually picks at a node with many neighbours.
    for mut dice in draft.occurrence_streams(&PEERS.namespace_bursts, count, "namespace") {
        let (from, to) = draft.busy_link(&mut dice);
        let relayed_per_mille = draft.roll(&PEERS.namespace_relayed_per_mille, &mut dice);
        let mut via = None;
        if dice.per_mille(relayed_per_mille) {
            let mut common_neighbours = draft.neighbours(to);
            common_neighbours.retain(|node| draft.are_linked(from, *node));
            via = dice.pick(&common_neighbours).copied();
        }
        let burst = Burst {
            via,
            count: draft.roll(&PEERS.namespace_messages, &mut dice),
            every_us: draft.roll(&PEERS.namespace_every_us, &mut dice),
            copies: draft.roll(&PEERS.namespace_copies, &mut dice),
            copy_every_us: draft.roll(&PEERS.namespace_copy_every_us, &mut dice),
            envelopes: draft.roll(&PEERS.envelopes, &mut dice),
            ..draft.one_message(to, Class::Application)
        };
        let at_us = draft.start_us(&mut dice, latest_us + 1, NO_DURATION);
        draft.add_action(at_us, from, Act::Send(burst));
    }
}

fn add_chunked_bursts(draft: &mut Draft<'_>, latest_us: u64) {
    let count = draft.count(&PEERS.long_bursts, "long-messages");
    for mut dice in draft.occurrence_streams(&PEERS.long_bursts, count, "long-messages") {
        let (from, to) = draft.busy_link(&mut dice);
        let burst = Burst {
            count: draft.roll(&PEERS.long_messages, &mut dice),
            every_us: draft.roll(&PEERS.long_every_us, &mut dice),
            bytes: draft.roll(&PEERS.long_bytes, &mut dice),
            copies: draft.roll(&PEERS.long_copies, &mut dice),
            copy_every_us: draft.roll(&PEERS.long_copy_every_us, &mut dice),
            ..draft.one_message(to, any_class(&mut dice))
        };
        let at_us = draft.start_us(&mut dice, latest_us + 1, NO_DURATION);
        draft.add_action(at_us, from, Act::Send(burst));
    }
}

/// Generates dropped connections. Call it after the links and traffic have been generated.
pub(crate) fn generate_dropped_connections(draft: &mut Draft<'_>) {
    for mut dice in draft.each_fault(&PEERS.dropped_connections, "dropped-connection") {
        let ends = draft.busy_link(&mut dice);
        let span = draft.sample_span(&PEERS.dropped_ms, &mut dice);
        draft.link_fault(ends, false, span, LinkFault::DropConnection);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::specified::REASSEMBLY;

    /// Reports take the default of each of these keys to be its production value.
    #[test]
    fn the_reassembly_keys_default_to_the_production_limits() {
        assert_eq!(PEERS.pending_messages.default, REASSEMBLY.pending_messages as i64);
        assert_eq!(PEERS.reassembly_bytes.default, REASSEMBLY.cost_bytes as i64);
        assert_eq!(PEERS.peer_reassembly_bytes.default, REASSEMBLY.peer_cost_bytes as i64);
        assert_eq!(PEERS.tombstones.default, REASSEMBLY.tombstones as i64);
    }
}
