//! Configures a node's engine. A limit that the plan leaves at its documented value keeps the engine's own
//! default, so that scenarios run what production runs.

use crate::model::specified;
use crate::model::store_budget::OpenedWithBudget;
use crate::world::prelude::*;
use groundhog_core::invariants::retention::RETENTION_MS;
use groundhog_engine::streams::chunks::ReassemblyLimits;
use groundhog_engine::streams::{Storage, StreamsConfig};

impl StreamsWorld<'_> {
    /// Returns the configuration of a booting node, and notes whether a fault has lowered its store budget.
    pub(super) fn configure_boot(&mut self, node: NodeId) -> StreamsConfig {
        let RunState { plan, nodes, bugs, .. } = self.streams_mut();
        let planned = &plan.config;
        let state = &mut nodes[node.index()];
        state.has_low_budget = state.lowered_budget_bytes.is_some();
        let capacity_bytes = state.lowered_budget_bytes.unwrap_or(planned.store_budget_bytes);

        let mut config = StreamsConfig::new(NetworkId(planned.network_id), state.identity.did);
        config.crypto = plan.crypto;
        config.bugs = *bugs;
        if plan.config.options.nodes_without_store.contains(&node) {
            config.storage = Storage::Unavailable;
        } else if capacity_bytes != specified::STORE_BUDGET_BYTES {
            config.storage = Storage::Authoritative { capacity_bytes };
        }
        if planned.stream_capacity != specified::STREAM_CAPACITY {
            config.capacity = planned.stream_capacity as usize;
        }
        // `None` switches the quota off.
        if planned.quota != Some(specified::QUOTA) {
            config.quota =
                planned.quota.map(|quota| quota.config().expect("a checked plan has no limit of zero"));
        }
        if let Some(slots) = planned.slots {
            config.slots = slots;
        }
        if planned.options.lease_length != specified::LEASE_LENGTH {
            config.lease_length = planned.options.lease_length;
        }
        if planned.options.custody_entries != specified::CUSTODY_ENTRIES {
            config.custody_entries = planned.options.custody_entries;
        }
        if planned.retention_ms != RETENTION_MS {
            config.retention_ms = planned.retention_ms;
        }
        self.volatile(node).budget_bytes = capacity_bytes;
        // Pass the budget to the invariants. This records no event.
        self.observe(node, &OpenedWithBudget(capacity_bytes));
        config
    }
}

/// The plan's limits on chunk reassembly, or the documented ones if it sets none.
pub(super) fn reassembly_limits(plan: &Plan) -> ReassemblyLimits {
    let Some(chunks) = plan.config.links.chunks else { return specified::REASSEMBLY };
    ReassemblyLimits {
        pending_messages: chunks.pending_messages as usize,
        cost_bytes: chunks.cost_bytes as usize,
        peer_cost_bytes: chunks.peer_cost_bytes as usize,
        tombstones: chunks.tombstones as usize,
        ..specified::REASSEMBLY
    }
}
