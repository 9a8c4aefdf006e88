//! The limits of the built-in protections: the key of each, how its use is measured, and whether it may be lowered.

use crate::cli::size::experiment::{key_of, max_value};
use crate::support::scenario_file::Setting;
use crate::support::sizing::metrics::{Metric, Metrics};
use groundhog_engine::registry::DEFAULT_MAX_ENTRIES;
use groundhog_sim::plan::keys::MACHINES;
use groundhog_sim::plan::{Key, Scenario};

/// A needed value is at least this far above the peak.
pub const HEADROOM_PERCENT: u64 = 25;

/// A disk without a capacity has no gauge, so it is lifted to this.
const MAX_LIFTED: u64 = 1 << 40;

/// How the use of a limit is found.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Usage {
    /// The peak of a gauge while the limit is lifted.
    Lifted(&'static str),
    /// The peak of a gauge that the limit does not cut off. Lifting it would change the links or another gauge.
    Unlifted(&'static str),
    /// It has no gauge of its own. If it causes `refusal`, it is lifted, and `gauge` is an upper bound.
    AtMost { gauge: &'static str, refusal: &'static str },
    /// The mean rate that a bucket must refill. Below it, no burst allowance is enough.
    Refill(Tokens),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Tokens {
    MessagesOfStream,
    BytesOfStream,
    Introductions,
}

/// What a limit has room for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Only the load, so it may be lowered.
    Load,
    /// Also faults, such as a backlog after an outage.
    Reserve,
    /// It confines a flood, which would take any room. So it is sized for the honest senders.
    FloodDefence,
}

const LIMITS: [(&str, Usage, Purpose); 26] = {
    use {Purpose::*, Tokens::*, Usage::*};
    [
        ("registry.max_entries", Lifted("held-ids"), Load),
        ("guard.max_peers", Lifted("peers"), Load),
        ("receipts.waits", Lifted("waits"), Reserve),
        ("receipts.handlers", Lifted("running-handlers"), Reserve),
        ("receipts.deferred_capacity", Lifted("deferred"), Reserve),
        ("receipts.introductions_per_s", Refill(Introductions), Reserve),
        ("receipts.introduction_burst", Lifted("introduction-burst"), Reserve),
        ("config.stream_capacity", Lifted("fullest-table"), Reserve),
        ("config.store_budget_bytes", Lifted("largest-store"), Reserve),
        ("config.slots", Unlifted("connection-slots"), Reserve),
        ("config.slot_floor", Unlifted("busiest-connection"), FloodDefence),
        ("config.slot_pool", Lifted("shared-pool"), FloodDefence),
        ("config.inbox_share", Lifted("relay-inbox"), FloodDefence),
        ("config.self_share", Lifted("own-signalling"), FloodDefence),
        ("config.quota_messages_per_s", Refill(MessagesOfStream), Reserve),
        ("config.quota_message_burst", Lifted("quota-messages"), FloodDefence),
        ("config.quota_bytes_per_s", Refill(BytesOfStream), Reserve),
        ("config.quota_byte_burst", Lifted("quota-bytes"), FloodDefence),
        (
            "config.quota_records",
            AtMost { gauge: "fullest-table", refusal: "quota-table-capacity-exhausted" },
            Reserve,
        ),
        ("config.custody_entries", Lifted("mail-in-custody"), Reserve),
        ("mail.carrier_bytes", Lifted("carrier-bytes"), Reserve),
        ("peers.mailbox_messages", Lifted("mailbox"), Reserve),
        ("peers.pending_messages", Lifted("pending-messages"), Reserve),
        ("peers.reassembly_bytes", Lifted("reassembly-bytes"), Reserve),
        ("peers.peer_reassembly_bytes", Lifted("peer-reassembly-bytes"), Reserve),
        ("machines.disk_capacity_bytes", Lifted("disk-space"), Load),
    ]
};

/// With 0, these keys turn their limit off.
const OPTIONAL: [&str; 2] = ["receipts.handlers", "peers.mailbox_messages"];

/// A limit of one scenario.
#[derive(Clone)]
pub struct Limit {
    pub key: &'static Key,
    pub usage: Usage,
    pub purpose: Purpose,
    /// `None` if it is unlimited.
    pub present: Option<u64>,
    pub peak: u64,
    /// The peak of a refill rate before it was rounded up.
    pub mean_rate: Option<f64>,
    /// Whether the runs that measure the peaks lift it.
    pub is_lifted: bool,
    /// Whether its peak is known, so that those runs use its recommended value.
    pub is_settled: bool,
}

impl Limit {
    pub fn all(scenario: &Scenario) -> Vec<Self> {
        let is_off = |path: &str| max_value(scenario, path) == 0;
        let mut limits = Vec::new();
        for (path, usage, mut purpose) in LIMITS {
            let Some(key) = key_of(scenario, path) else { continue };
            let is_disk = path == MACHINES.disk_capacity_bytes.path;
            if (OPTIONAL.contains(&path) && is_off(path))
                || (path.starts_with("config.quota_") && is_off("config.quota_messages_per_s"))
                || (is_disk && scenario.protection.is_external())
            {
                continue;
            }
            if is_disk && key_of(scenario, "config.slot_pool").is_some() {
                // The streams of a flood need disk space too.
                purpose = Purpose::Reserve;
            }
            let present = match scenario.distribution(key).bounds().0 {
                0 if is_disk => None,
                0 if path == "registry.max_entries" => Some(DEFAULT_MAX_ENTRIES as u64),
                lowest => Some(lowest.max(0).unsigned_abs()),
            };
            let is_lifted = matches!(usage, Usage::Lifted(_));
            limits.push(Self {
                key,
                usage,
                purpose,
                present,
                peak: 0,
                mean_rate: None,
                is_lifted,
                is_settled: false,
            });
        }
        limits
    }

    pub const fn gauge(&self) -> Option<&'static str> {
        match self.usage {
            Usage::Lifted(gauge) | Usage::Unlifted(gauge) => Some(gauge),
            Usage::AtMost { gauge, .. } if self.is_lifted => Some(gauge),
            Usage::AtMost { .. } | Usage::Refill(_) => None,
        }
    }

    /// Raises the peak to that of some runs.
    pub fn observe(&mut self, metrics: &Metrics) {
        let Some(Metric::Gauge(used)) = self.gauge().and_then(|gauge| metrics.get(gauge)) else { return };
        self.peak = self.peak.max(used.most);
        if self.key.path == "config.slots" {
            // Other keys determine its default.
            self.present = Some(used.limit);
        }
    }

    /// Whether runs at the recommended value used all of it.
    pub fn is_full(&self, metrics: &Metrics) -> bool {
        let Some(Metric::Gauge(used)) = self.gauge().and_then(|gauge| metrics.get(gauge)) else {
            return false;
        };
        self.recommended().is_some_and(|value| used.most >= value.max(1))
    }

    pub fn highest(&self) -> u64 {
        self.key.range.end().unsigned_abs().min(MAX_LIFTED)
    }

    /// The peak and its headroom, rounded up to two digits.
    pub fn needed(&self) -> u64 {
        let exact = (self.peak * (100 + HEADROOM_PERCENT)).div_ceil(100);
        exact.next_multiple_of(10_u64.pow(exact.max(10).ilog10() - 1))
    }

    /// `None` if it should stay unlimited.
    pub fn recommended(&self) -> Option<u64> {
        let needed = self.needed().min(self.highest());
        if self.purpose == Purpose::Load && self.peak > 0 {
            return Some(needed);
        }
        self.present.map(|present| present.max(needed))
    }

    /// The setting for the recommended value, unless that is the present one.
    pub fn change(&self) -> Option<Setting> {
        self.recommended().filter(|value| Some(*value) != self.present).map(|value| self.setting(value))
    }

    /// The setting for the runs that measure the peaks.
    pub fn while_measuring(&self) -> Option<Setting> {
        if self.is_settled { self.change() } else { self.is_lifted.then(|| self.setting(self.highest())) }
    }

    fn setting(&self, value: u64) -> Setting {
        Setting { key: self.key.path.to_owned(), value: value.to_string() }
    }
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use crate::support::keys;

    #[test]
    fn every_key_exists() {
        let keys = keys::all();
        for (path, ..) in LIMITS {
            assert!(keys.iter().any(|shared| shared.key.path == path), "{path}");
        }
    }
}
