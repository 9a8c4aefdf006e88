//! The optional features of connections: link-local namespaces, delegation references and chunks.
//!
//! This file defines their settings in a plan, and generates the `[peers]` section: the settings, bursts that
//! use the features, and dropped connections. Each burst and fault has its own random stream.

use super::draft::prelude::*;
use crate::plan::is_default;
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

// A key is declared as `name = default, range`. The suffix `=> "kind" x 3` names its kind of fault in swarm
// testing, which may switch that kind off or multiply it by 3.
section! {
    /// Link-local namespaces, delegation references, chunking and dropped connections.
    PEERS Peers peers {
        /// Bursts of a namespace with its own replay protection; with 0 there is no such namespace.
        namespace_bursts = 0, COUNT;
        /// Messages per namespace burst.
        namespace_messages = 6, 1..=1_000_000;
        /// Interval between the messages of a namespace burst, in microseconds.
        namespace_every_us = 500, TIME_US;
        /// Share of namespace bursts that go through a relay, if one exists, per 1,000.
        namespace_relayed_per_mille = 0, PER_MILLE;
        /// Number of times that each namespace message is sent.
        namespace_copies = 1, 1..=100;
        /// Interval between the copies of a namespace message, in microseconds.
        namespace_copy_every_us = 300_000, TIME_US;
        /// How many messages carry the same payload of the namespace.
        envelopes = 1, 1..=1_000;
        /// Share of seeds in which the namespace enforces its own message rate limit, per 1,000.
        message_limit_per_mille = 0, PER_MILLE;
        /// Connections that are dropped and opened again while both nodes are up.
        dropped_connections = 0, COUNT => "dropped-connections" x 3;
        /// Time until a dropped connection reopens, in milliseconds.
        dropped_ms = 50, TIME_MS;
        /// Delegations that a sender can refer to on one connection; with 0 every frame carries its own.
        references_sent = 0, 0..=65_536;
        /// Delegations that a receiver keeps for one connection.
        references_received = 128, 1..=65_536;
        /// Chunk size for long messages, in bytes: at least 1,024, or 0 to disable chunking.
        chunk_bytes = 0, 0..=62_464;
        /// Messages of one peer that may wait for missing chunks.
        pending_messages = 512, 1..=65_536;
        /// Maximum memory for all incomplete chunked messages, in bytes.
        reassembly_bytes = 240_000_000, 1..=1_000_000_000;
        /// Maximum memory for one peer's incomplete chunked messages, in bytes.
        peer_reassembly_bytes = 67_500_032, 1..=1_000_000_000;
        /// Messages of one peer that are remembered as complete.
        tombstones = 1_024, 0..=65_536;
        /// Bursts of messages that are sent in chunks.
        long_bursts = 0, COUNT;
        /// Messages per chunked burst.
        long_messages = 2, 1..=1_000_000;
        /// Interval between the messages of a chunked burst, in microseconds.
        long_every_us = 5_000, TIME_US;
        /// Payload size of each chunked message, in bytes.
        long_bytes = 100_000, 0..=59_000_000;
        /// Number of times that each chunked message is sent.
        long_copies = 1, 1..=100;
        /// Interval between the copies of a chunked message, in microseconds.
        long_copy_every_us = 300_000, TIME_US;
        /// Messages of a class that may wait for the application; 0 for no limit.
        mailbox_messages = 0, COUNT;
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
        let sender_neighbours = draft.neighbours(from);
        let common_neighbours: Vec<NodeId> =
            draft.neighbours(to).into_iter().filter(|node| sender_neighbours.contains(node)).collect();
        let via =
            if dice.per_mille(relayed_per_mille) { dice.pick(&common_neighbours).copied() } else { None };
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
    use crate::protections::streams::model::specified::REASSEMBLY;

    /// Reports take the default of each of these keys to be its production value.
    #[test]
    fn the_reassembly_keys_default_to_the_production_limits() {
        assert_eq!(PEERS.pending_messages.default, REASSEMBLY.pending_messages as i64);
        assert_eq!(PEERS.reassembly_bytes.default, REASSEMBLY.cost_bytes as i64);
        assert_eq!(PEERS.peer_reassembly_bytes.default, REASSEMBLY.peer_cost_bytes as i64);
        assert_eq!(PEERS.tombstones.default, REASSEMBLY.tombstones as i64);
    }
}
