//! The limits of the streams engines in a run: the plan's `config`, which is sampled from the `[config]`
//! scenario keys.

mod options;

use super::model::specified;
use super::workload::{link_features, mail};
use super::{LinksPlan, MailPlan};
use crate::keys::CONFIG;
use groundhog_core::invariants::retention::RETENTION_MS;
use groundhog_core::plan::{Draft, is_default};
use groundhog_engine::streams::quota::{LaneQuota, QuotaConfig, ZeroLimit};
use groundhog_engine::streams::slots::SlotLimits;
use serde::{Deserialize, Serialize};

const DAY_MS: u64 = 86_400_000;

/// The limits of streams. A plan stores all of them, so changing a default does not affect existing plans.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The id of the overlay network, which is part of each stream's key.
    pub network_id: u32,
    /// Hard limit of each table, in streams.
    pub stream_capacity: u32,
    /// Budget of the record store in bytes.
    pub store_budget_bytes: u64,
    /// Lifetime of a delegation, in milliseconds of the delegator's wall clock.
    pub delegation_lifetime_ms: u64,
    /// Lifetime of a transaction, in milliseconds.
    pub transaction_lifetime_ms: u64,
    /// The shrinker keeps any two clocks within this many milliseconds if they were. The engine's tolerance is fixed.
    pub clock_tolerance_ms: u64,
    /// How long spent streams and mail are kept, in milliseconds. The plans of releases up to 0.1.14 keep none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub retention_ms: u64,
    /// The rate limits of each origin, or `None` for no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quota: Option<Quota>,
    /// Limits of connection slots; absent for the production values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slots: Option<SlotLimits>,
    /// The optional features of connections.
    #[serde(default, skip_serializing_if = "is_default")]
    pub links: LinksPlan,
    /// The settings of mail for offline nodes, or `None` if no mail is held.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mail: Option<MailPlan>,
    /// Further limits and settings.
    #[serde(default, deserialize_with = "options::read", skip_serializing_if = "is_default")]
    pub options: options::Options,
}

/// The defaults of the scenario keys.
impl Default for Config {
    fn default() -> Self {
        Self {
            network_id: 1,
            stream_capacity: specified::STREAM_CAPACITY,
            store_budget_bytes: specified::STORE_BUDGET_BYTES,
            delegation_lifetime_ms: 30 * DAY_MS,
            transaction_lifetime_ms: specified::DEFAULT_LIFETIME_MS,
            clock_tolerance_ms: 3_000,
            retention_ms: RETENTION_MS,
            quota: Some(specified::QUOTA),
            slots: None,
            links: LinksPlan::default(),
            mail: None,
            options: options::Options::default(),
        }
    }
}

impl Config {
    /// The limits of every node's slots: production values unless the plan overrides them.
    pub fn slot_limits(&self) -> SlotLimits {
        self.slots.unwrap_or(specified::SLOTS)
    }
}

/// The rate limits of each origin and class at a node, measured by the node's monotonic clock. No field may
/// be zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Quota {
    /// The refill rate, in messages per second.
    pub messages_per_s: u64,
    /// The maximum burst, in messages.
    pub message_burst: u64,
    /// The refill rate, in bytes of data per second.
    pub bytes_per_s: u64,
    /// The maximum burst, in bytes of data.
    pub byte_burst: u64,
    /// The maximum number of origins per class whose token buckets a node keeps at one time.
    pub records: u32,
}

impl Quota {
    /// The engine's configuration: the same limits for every class.
    ///
    /// # Errors
    /// [`ZeroLimit`] names a limit that is zero.
    pub fn config(&self) -> Result<QuotaConfig, ZeroLimit> {
        let Self { messages_per_s, message_burst, bytes_per_s, byte_burst, records } = *self;
        let records = records as usize;
        let quota_per_class = LaneQuota { messages_per_s, message_burst, bytes_per_s, byte_burst, records };
        const CLASS_COUNT: usize = 4;
        QuotaConfig::new([quota_per_class; CLASS_COUNT])
    }
}

/// Samples the limits of one seed.
pub(super) fn sample(draft: &Draft) -> Config {
    let mut dice = draft.dice("engines", 0);
    let mail = mail::sample_settings(draft);
    Config {
        network_id: draft.roll(&CONFIG.network_id, &mut dice),
        stream_capacity: draft.roll(&CONFIG.stream_capacity, &mut dice),
        store_budget_bytes: draft.roll(&CONFIG.store_budget_bytes, &mut dice),
        delegation_lifetime_ms: draft.roll(&CONFIG.delegation_lifetime_ms, &mut dice),
        transaction_lifetime_ms: draft.roll(&CONFIG.transaction_lifetime_ms, &mut dice),
        clock_tolerance_ms: draft.roll(&CONFIG.clock_tolerance_ms, &mut dice),
        retention_ms: draft.roll(&CONFIG.retention_ms, &mut draft.dice(CONFIG.retention_ms.path, 0)),
        quota: sample_quota(draft),
        slots: sample_slot_limits(draft),
        links: link_features::sample_settings(draft),
        mail,
        options: options::sample(draft, mail.is_some()),
    }
}

/// Samples the limits of slots. Returns `None` if every limit has its production value.
fn sample_slot_limits(draft: &Draft) -> Option<SlotLimits> {
    let mut dice = draft.dice("slots", 0);
    // By default, a node has two slots for each neighbour that it can have in the Chord ring. The neighbours
    // include its successors, so their number determines the number of slots.
    let derived_limits = specified::slots(draft.roll(&CONFIG.successors, &mut dice));
    let slots = draft.roll(&CONFIG.slots, &mut dice);
    // An explicit number of slots overrides the derived one, so report `successors` as ignored.
    if slots > 0 {
        draft.report_unused(&[CONFIG.successors.path], "set config.slots=0");
    }
    let limits = SlotLimits {
        slots: if slots == 0 { derived_limits.slots } else { slots },
        floor: draft.roll(&CONFIG.slot_floor, &mut dice),
        pool: draft.roll(&CONFIG.slot_pool, &mut dice),
        inbox: draft.roll(&CONFIG.inbox_share, &mut dice),
        self_share: draft.roll(&CONFIG.self_share, &mut dice),
    };
    (limits != specified::SLOTS).then_some(limits)
}

/// Samples the quota. Returns `None` if the message rate is 0, which disables it.
fn sample_quota(draft: &Draft) -> Option<Quota> {
    let mut dice = draft.dice("quota", 0);
    let quota = Quota {
        messages_per_s: draft.roll(&CONFIG.quota_messages_per_s, &mut dice),
        message_burst: draft.roll(&CONFIG.quota_message_burst, &mut dice),
        bytes_per_s: draft.roll(&CONFIG.quota_bytes_per_s, &mut dice),
        byte_burst: draft.roll(&CONFIG.quota_byte_burst, &mut dice),
        records: draft.roll(&CONFIG.quota_records, &mut dice),
    };
    (quota.messages_per_s > 0).then_some(quota)
}
