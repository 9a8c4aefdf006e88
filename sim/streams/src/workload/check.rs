//! Validates the streams-specific parts of a plan: its limits, ring, links, actions and faults. Plans can be
//! written by hand, so each error names the entry that is wrong and the reason.

use super::acts::{Act, ActionContext};
use crate::{ChunksPlan, HOP_BUDGET, LinkTemplate, LinksPlan, OwnFault, Plan, ReferencesPlan, RingPlan};
use groundhog_core::plan::PlanError;
use groundhog_core::plan::check::{
    MAX_CALENDAR_SPAN_MS, MAX_WAIT_US, SHARE_TOO_HIGH, ensure, ensure_in_range,
};
use groundhog_core::plan::message_limits::MessageTotal;
use groundhog_core::sorted::SortedSet;
use groundhog_core::units::NodeId;
use groundhog_engine::streams::chunks::{CHUNK_DATA_MAX_BYTES, CHUNK_DATA_MIN_BYTES};
use groundhog_engine::streams::transaction::LIFETIME_MAX_MS;

const MAX_STREAM_CAPACITY: u64 = 1 << 20;

/// The smallest budget of a store: 1 KiB.
const MIN_BUDGET_BYTES: u64 = 1 << 10;

/// The largest budget of a store: 1 TiB.
const MAX_BUDGET_BYTES: u64 = 1 << 40;

/// The maximum size of a table that caches delegations, so that later frames can refer to them.
const MAX_REFERENCES: u32 = 65_536;

/// The space that a chunk's frame needs in addition to the chunk's data.
const CHUNK_OVERHEAD_BYTES: usize = 2_048;

/// The limit on both `ring.maintenance_ms` and `ring.hand_off_ms`: a day.
const MAX_MAINTENANCE_MS: u64 = 86_400_000;

/// The longest successor list on a ring. Each successor adds two connection slots, and each slot is
/// guaranteed a floor of streams. With 15 successors, the floors, the pool and the shares of the inbox and of
/// signalling exactly fill the default table of 16,384 streams.
const MAX_SUCCESSORS: u64 = 15;

const MAX_CHANNELS: u64 = 4;

impl Plan {
    /// Validates the constraints that the types do not enforce.
    pub(crate) fn check(&self) -> Result<(), PlanError> {
        self.check_config()?;
        if let Some(ring) = &self.ring {
            self.check_ring(ring)?;
        }
        self.check_slots()?;
        self.check_actions()?;
        self.check_faults()
    }

    fn check_config(&self) -> Result<(), PlanError> {
        let config = &self.config;
        config.check_options()?;
        ensure_in_range("config.stream_capacity", config.stream_capacity.into(), 1, MAX_STREAM_CAPACITY)?;
        ensure_in_range(
            "config.store_budget_bytes",
            config.store_budget_bytes,
            MIN_BUDGET_BYTES,
            MAX_BUDGET_BYTES,
        )?;
        ensure_in_range(
            "config.delegation_lifetime_ms",
            config.delegation_lifetime_ms,
            1,
            MAX_CALENDAR_SPAN_MS,
        )?;
        ensure_in_range(
            "config.transaction_lifetime_ms",
            config.transaction_lifetime_ms,
            1,
            LIFETIME_MAX_MS,
        )?;
        if let Some(quota) = config.quota {
            quota.config().map_err(|zero_limit| PlanError::wrong("config", zero_limit))?;
        }
        if let Some(mail) = config.mail {
            mail.check()?;
        }
        for node in &self.config.options.nodes_without_store {
            self.node_exists(*node, format_args!("config.options.nodes_without_store"))?;
        }
        check_link_features(&config.links)
    }

    fn check_ring(&self, ring: &RingPlan) -> Result<(), PlanError> {
        ensure_in_range("ring.successors", ring.successors.into(), 1, MAX_SUCCESSORS)?;
        ensure_in_range("ring.maintenance_ms", ring.maintenance_ms, 1, MAX_MAINTENANCE_MS)?;
        ensure_in_range("ring.hand_off_ms", ring.hand_off_ms, 0, MAX_MAINTENANCE_MS)?;
        ensure_in_range("ring.hop_budget", ring.hop_budget.into(), 1, HOP_BUDGET.into())?;
        check_link_template(&ring.links)?;
        let all_exist = ring.outside.iter().all(|node| node.index() < self.nodes.len());
        let is_strictly_sorted = ring.outside.is_sorted_by(|one, next| one < next);
        let problem = "a node in `outside` does not exist, is out of order, or is listed twice";
        ensure(all_exist && is_strictly_sorted, "ring", problem)
    }

    /// Checks that a node has at most one link to each peer, and a slot for each link unless it only relays.
    fn check_slots(&self) -> Result<(), PlanError> {
        // A link with a number above 0 is a further link between the same two nodes.
        let invalid_link = self.links.iter().position(|link| link.a == link.b || link.number > 0);
        let problem = "streams keeps one connection with each peer, and none with itself";
        ensure(invalid_link.is_none(), format_args!("link {}", invalid_link.unwrap_or(0)), problem)?;
        let slots = self.config.slot_limits().slots;
        let pure_relays = self.pure_relays();
        let mut links_per_node = vec![0; self.nodes.len()];
        for (index, link) in self.links.iter().enumerate() {
            for node in [link.a, link.b] {
                links_per_node[node.index()] += 1;
                let problem = format_args!("{node} has more links than its {slots} connection slots");
                let has_room = links_per_node[node.index()] <= slots || pure_relays.contains(&node);
                ensure(has_room, format_args!("link {index}"), problem)?;
            }
        }
        Ok(())
    }

    /// The relays that certainly admit nothing. Only an admission is charged to a slot, so the receiver's number of
    /// slots need not limit their links.
    fn pure_relays(&self) -> SortedSet<NodeId> {
        if self.ring.is_some() || self.config.links.chunks.is_some() || self.config.mail.is_some() {
            return SortedSet::new();
        }
        let mut relays = SortedSet::new();
        let mut destinations = SortedSet::new();
        for action in &self.actions {
            let (via, to) = match &action.act {
                Act::Send(burst) => (burst.via, burst.to),
                Act::Flood(flood) => (flood.via, flood.to),
                Act::Reconnect { .. } => continue,
                _ => return SortedSet::new(),
            };
            relays.extend(via);
            destinations.insert(to);
        }
        relays.iter().copied().filter(|relay| !destinations.contains(relay)).collect()
    }

    /// Checks each action, and the limit on the total number of messages. Each copy of a message counts.
    fn check_actions(&self) -> Result<(), PlanError> {
        let links = self.links.iter().map(|link| (link.a, link.b)).collect();
        let mut messages = MessageTotal::default();
        for action in &self.actions {
            let locate = |error: PlanError| error.in_action(action.id);
            action.act.check(&ActionContext { plan: self, action, links: &links }).map_err(locate)?;
            messages.add(action.id, action.act.min_frames()).map_err(locate)?;
        }
        Ok(())
    }

    /// Checks that each streams-specific fault names existing nodes, and only records in its own node's store.
    fn check_faults(&self) -> Result<(), PlanError> {
        for (id, fault) in &self.own_faults {
            let entry = format_args!("fault {}", id.0);
            let (node, records) = match fault {
                OwnFault::StallHandler { node, .. } => (*node, Vec::new()),
                OwnFault::Shutdown { node, .. } => (*node, Vec::new()),
                OwnFault::Store { node, act, .. } => (*node, act.records()),
            };
            self.node_exists(node, entry)?;
            for record in records {
                self.node_exists(record.origin, entry)?;
                self.node_exists(record.destination, entry)?;
                let problem = format_args!("{node} does not hold that record, {} does", record.holder());
                ensure(record.holder() == node, entry, problem)?;
            }
        }
        Ok(())
    }
}

/// Checks the sizes of the delegation reference tables and of chunks.
fn check_link_features(links: &LinksPlan) -> Result<(), PlanError> {
    if let Some(ReferencesPlan { sent, received }) = links.references {
        for entries in [sent, received] {
            let problem = format_args!("{entries} delegations, but 1 to {MAX_REFERENCES} are allowed");
            ensure((1..=MAX_REFERENCES).contains(&entries), "config.links.references", problem)?;
        }
    }
    if let Some(ChunksPlan { chunk_bytes, .. }) = links.chunks {
        let least = CHUNK_DATA_MIN_BYTES;
        let most = CHUNK_DATA_MAX_BYTES - CHUNK_OVERHEAD_BYTES;
        let problem = format_args!("{chunk_bytes} bytes per chunk, but {least} to {most} are allowed");
        ensure((least..=most).contains(&(chunk_bytes as usize)), "config.links.chunks", problem)?;
    }
    Ok(())
}

/// Checks the distributions from which the links of a ring are sampled.
fn check_link_template(links: &LinkTemplate) -> Result<(), PlanError> {
    // Each property is sampled between two bounds, which must be ordered and within the allowed range.
    for (name, (least, most), (min_allowed, max_allowed)) in [
        ("latency_us", links.latency_us, (0, MAX_WAIT_US)),
        ("jitter_us", links.jitter_us, (0, MAX_WAIT_US)),
        ("bandwidth_bytes_per_s", links.bandwidth_bytes_per_s, (0, u64::MAX)),
        ("channels", links.channels, (1, MAX_CHANNELS)),
    ] {
        let problem = format_args!("the lowest {name}, {least}, is above the highest, {most}");
        ensure(least <= most, "ring", problem)?;
        ensure_in_range(format_args!("ring.links.{name}"), least, min_allowed, max_allowed)?;
        ensure_in_range(format_args!("ring.links.{name}"), most, min_allowed, max_allowed)?;
    }
    let probabilities = [links.ordered_per_mille, links.loss_per_mille, links.duplicate_per_mille];
    ensure(probabilities.iter().all(|per_mille| *per_mille <= 1_000), "ring", SHARE_TOO_HIGH)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::benchmark_plans;
    use crate::{Config, NamespacePlan};
    use groundhog_core::plan::Crypto;
    use groundhog_engine::streams::key::Class;

    const MESSAGES_PER_STREAM: u32 = 1;

    /// A message size that fits into one frame.
    const SMALL_BYTES: u32 = 64;

    /// A message size that needs chunks.
    const LONG_BYTES: u32 = 100_000;

    /// The value of `Burst::envelopes` in a burst that does not use the namespace.
    const NO_ENVELOPES: u32 = 0;

    /// The validation error, if any, of a plan with these link features, whose bursts have this class and
    /// message size. `envelopes` is the number of consecutive messages that carry the same namespace payload,
    /// or 0 if the bursts do not use the namespace.
    fn validation_error(links: LinksPlan, class: Class, bytes: u32, envelopes: u32) -> Option<String> {
        let mut plan = benchmark_plans::admissions(
            benchmark_plans::FEWEST_NODES,
            MESSAGES_PER_STREAM,
            Crypto::KeyedHash,
        );
        plan.config.change(|config: &mut Config| config.links = links);
        for action in &mut plan.actions {
            action.act.change(|act: &mut Act| {
                if let Act::Send(burst) = act {
                    burst.class = class;
                    burst.bytes = bytes;
                    burst.envelopes = envelopes;
                }
            });
        }
        plan.check().err().map(|error| error.to_string())
    }

    fn with_chunks(chunk_bytes: u32) -> LinksPlan {
        let chunks = ChunksPlan {
            chunk_bytes,
            pending_messages: 1,
            cost_bytes: 1 << 20,
            peer_cost_bytes: 1 << 20,
            tombstones: 1,
        };
        LinksPlan { chunks: Some(chunks), ..LinksPlan::default() }
    }

    fn with_namespace() -> LinksPlan {
        LinksPlan { namespace: Some(NamespacePlan { delegates_message_limit: true }), ..LinksPlan::default() }
    }

    #[track_caller]
    fn assert_rejected(error: Option<String>, expected: &str) {
        let error = error.expect("the plan is invalid");
        assert!(error.contains(expected), "{error}");
    }

    #[test]
    fn a_message_must_fit_into_a_frame_or_into_chunks() {
        let error_with = |links, bytes| validation_error(links, Class::Application, bytes, NO_ENVELOPES);
        assert_eq!(error_with(LinksPlan::default(), SMALL_BYTES), None);
        assert_rejected(error_with(LinksPlan::default(), LONG_BYTES), "`peers.chunk_bytes`, a frame holds");
        assert_eq!(error_with(with_chunks(1_024), LONG_BYTES), None);
        assert_rejected(error_with(with_chunks(1_024), 60_000_000), "a message sent in chunks holds at most");
    }

    #[test]
    fn tiny_chunks_and_empty_reference_tables_are_rejected() {
        let error_with = |links| validation_error(links, Class::Application, SMALL_BYTES, NO_ENVELOPES);
        assert_rejected(error_with(with_chunks(1)), "1 bytes per chunk");
        let references = Some(ReferencesPlan { sent: 0, received: 1 });
        assert_rejected(error_with(LinksPlan { references, ..LinksPlan::default() }), "0 delegations");
    }

    #[test]
    fn envelopes_need_a_namespace_and_the_application_class() {
        let error_with = |links, class, envelopes| validation_error(links, class, SMALL_BYTES, envelopes);
        assert_eq!(error_with(with_namespace(), Class::Application, 2), None);
        assert_rejected(error_with(LinksPlan::default(), Class::Application, 1), "declares none");
        assert_rejected(error_with(with_namespace(), Class::Control, 1), "must be of class application");
    }

    #[test]
    fn unused_link_features_are_not_serialized() {
        let plan = benchmark_plans::admissions(
            benchmark_plans::FEWEST_NODES,
            MESSAGES_PER_STREAM,
            Crypto::KeyedHash,
        );
        let text = plan.to_json();
        // The link features are the object `config.links`. The plan's own `links` is an array.
        assert!(!text.contains("\"links\": {") && !text.contains("envelopes"), "{text}");
    }
}
