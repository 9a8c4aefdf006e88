//! Declares each configured limit, so that reports can name those that differ from production.
//!
//! For most keys, the default is the production value, and `Metrics::limit` assumes that. The other keys use
//! `Metrics::limit_against`, whose last argument is the production value.

use crate::Config;
use crate::keys::{CONFIG, MAIL, PEERS};
use groundhog_core::metrics::Metrics;
use groundhog_engine::streams::quota::LaneQuota;
use groundhog_engine::streams::transaction::RELAY_INBOX_MAX_MS;

pub(super) fn declare(config: &Config, metrics: &mut Metrics) {
    let slots = config.slot_limits();
    metrics.limit(&CONFIG.stream_capacity, config.stream_capacity.into());
    metrics.limit(&CONFIG.store_budget_bytes, config.store_budget_bytes);
    metrics.limit(&CONFIG.delegation_lifetime_ms, config.delegation_lifetime_ms);
    metrics.limit(&CONFIG.transaction_lifetime_ms, config.transaction_lifetime_ms);
    metrics.limit_against(&CONFIG.slots, slots.slots.into(), Config::default().slot_limits().slots.into());
    metrics.limit(&CONFIG.slot_floor, slots.floor.into());
    metrics.limit(&CONFIG.slot_pool, slots.pool.into());
    metrics.limit(&CONFIG.inbox_share, slots.inbox.into());
    metrics.limit(&CONFIG.self_share, slots.self_share.into());
    metrics.limit(&CONFIG.lane_window, config.options.lane_window.get());
    metrics.limit(&CONFIG.lease_length, config.options.lease_length.get());
    metrics.limit(&CONFIG.custody_entries, config.options.custody_entries.get() as u64);
    metrics.limit(&CONFIG.retention_ms, config.retention_ms);
    let rate = config.quota.map_or(0, |quota| quota.messages_per_s);
    metrics.limit_against(&CONFIG.quota_messages_per_s, rate, LaneQuota::DEFAULT.messages_per_s);
    if let Some(quota) = config.quota {
        metrics.limit(&CONFIG.quota_message_burst, quota.message_burst);
        metrics.limit(&CONFIG.quota_bytes_per_s, quota.bytes_per_s);
        metrics.limit(&CONFIG.quota_byte_burst, quota.byte_burst);
        metrics.limit(&CONFIG.quota_records, quota.records.into());
    }
    if let Some(references) = config.links.references {
        metrics.limit(&PEERS.references_received, references.received.into());
    }
    if let Some(chunks) = config.links.chunks {
        metrics.limit(&PEERS.pending_messages, chunks.pending_messages.into());
        metrics.limit(&PEERS.reassembly_bytes, chunks.cost_bytes);
        metrics.limit(&PEERS.peer_reassembly_bytes, chunks.peer_cost_bytes);
        metrics.limit(&PEERS.tombstones, chunks.tombstones.into());
    }
    metrics.limit(&PEERS.mailbox_messages, config.links.mailbox_messages.into());
    if let Some(mail) = config.mail {
        metrics.limit_against(&MAIL.lifetime_ms, mail.lifetime_ms, RELAY_INBOX_MAX_MS);
        metrics.limit(&MAIL.carrier_bytes, mail.carrier_bytes);
    }
}
