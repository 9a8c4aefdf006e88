//! Builds the engine's configuration for `groundhog judge`, from the limits in the `config` record of a
//! traffic log.

use super::{CRYPTO, NETWORK};
use groundhog_engine::identity::Did;
use groundhog_engine::streams::quota::{LaneQuota, QuotaConfig};
use groundhog_engine::streams::slots::SlotLimits;
use groundhog_engine::streams::{Storage, StreamsConfig};
use serde::Deserialize;

/// The limits, named as in scenario files. The defaults are those of a real node.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Limits {
    stream_capacity: Option<usize>,
    store_budget_bytes: Option<u64>,
    /// 0 for no quota at all.
    quota_messages_per_s: Option<u64>,
    quota_message_burst: Option<u64>,
    quota_bytes_per_s: Option<u64>,
    quota_byte_burst: Option<u64>,
    quota_records: Option<usize>,
    /// The length of the node's successor list on the ring, from which the default slot limits follow.
    successors: Option<u8>,
    /// The number of slots. 0 selects the default, which follows from `successors`.
    slots: Option<u16>,
    slot_floor: Option<u32>,
    slot_pool: Option<u32>,
    inbox_share: Option<u32>,
    self_share: Option<u32>,
}

impl Limits {
    /// Builds the engine's configuration.
    ///
    /// # Errors
    /// Fails if a quota would admit nothing.
    pub fn config(&self, account: Did) -> Result<StreamsConfig, String> {
        let mut config = StreamsConfig { crypto: CRYPTO, ..StreamsConfig::new(NETWORK, account) };
        config.capacity = self.stream_capacity.unwrap_or(config.capacity);
        if let Some(capacity_bytes) = self.store_budget_bytes {
            config.storage = Storage::Authoritative { capacity_bytes };
        }
        config.quota = self.quota()?;
        config.slots = self.slot_limits(config.slots);
        Ok(config)
    }

    /// The quota of all lanes, or `None` if it is turned off.
    fn quota(&self) -> Result<Option<QuotaConfig>, String> {
        if self.quota_messages_per_s == Some(0) {
            return Ok(None);
        }
        let default_quota = LaneQuota::DEFAULT;
        let quota = LaneQuota {
            messages_per_s: self.quota_messages_per_s.unwrap_or(default_quota.messages_per_s),
            message_burst: self.quota_message_burst.unwrap_or(default_quota.message_burst),
            bytes_per_s: self.quota_bytes_per_s.unwrap_or(default_quota.bytes_per_s),
            byte_burst: self.quota_byte_burst.unwrap_or(default_quota.byte_burst),
            records: self.quota_records.unwrap_or(default_quota.records),
        };
        // All four lanes get the same quota.
        QuotaConfig::new([quota; 4]).map(Some).map_err(|error| error.to_string())
    }

    fn slot_limits(&self, engine_defaults: SlotLimits) -> SlotLimits {
        let defaults = self.successors.map_or(engine_defaults, SlotLimits::for_successors);
        SlotLimits {
            slots: self.slots.filter(|slots| *slots > 0).unwrap_or(defaults.slots),
            floor: self.slot_floor.unwrap_or(defaults.floor),
            pool: self.slot_pool.unwrap_or(defaults.pool),
            inbox: self.inbox_share.unwrap_or(defaults.inbox),
            self_share: self.self_share.unwrap_or(defaults.self_share),
        }
    }
}
