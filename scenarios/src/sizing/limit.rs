//! The limits of the built-in protections: the key of each, how its use is measured, and what that depends on.

use super::experiment::{key_of, max_value};
use super::other_limit::reasons_of;
use crate::input::scenario_file::Setting;
use crate::requirements::metrics::{Metric, Metrics};
use crate::sizing::levels::{History, Series};
use groundhog_engine::registry::{DEFAULT_MAX_ENTRIES, DEFAULT_MAX_LIFETIME_S};
use groundhog_sim::plan::Scenario;

/// A needed value is at least this far above the peak.
pub const HEADROOM_PERCENT: u64 = 25;

/// A small table that fills at random needs more: this many standard deviations, up to the maximum below.
const HEADROOM_DEVIATIONS: f64 = 4.0;
const MAX_HEADROOM_PERCENT: u64 = 75;

/// A disk without a capacity has no gauge, so it is lifted to this.
const MAX_LIFTED: u64 = 1 << 40;

pub const DISK: &str = "machines.disk_capacity_bytes";
pub const IDS: &str = "registry.max_entries";
pub const PEERS: &str = "guard.max_peers";
pub const DORMANT_PEERS: &str = "guard.max_dormant_peers";
pub const PEER_AGE: &str = "guard.max_peer_age_ms";
pub const STREAMS: &str = "config.stream_capacity";
pub const STORE_BUDGET: &str = "config.store_budget_bytes";
pub const SLOTS: &str = "config.slots";
pub const FLOOR: &str = "config.slot_floor";
pub const POOL: &str = "config.slot_pool";
pub const INBOX_SHARE: &str = "config.inbox_share";
pub const SELF_SHARE: &str = "config.self_share";
pub const SEEN_TABLE: &str = "receipts.seen_capacity";
pub const DEFERRED: &str = "receipts.deferred_capacity";
pub const INTRODUCTION_BURST: &str = "receipts.introduction_burst";
pub const BACKLOG: &str = "max_backlog";
const PEER_REASSEMBLY: &str = "peers.peer_reassembly_bytes";

/// How the use of a limit is found.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Usage {
    /// The peak of a gauge while the limit is lifted.
    Lifted(&'static str),
    /// The peak of a gauge that the limit does not cut off. Lifting it would change the links or another gauge.
    Unlifted(&'static str),
    /// It has no gauge of its own. If it refuses messages, it is lifted, and this gauge is an upper bound.
    AtMost(&'static str),
    /// The mean rate that a bucket must refill. Below it, no burst allowance is enough.
    Refill(Tokens),
    /// It has no gauge. If it loses messages, runs search for a value that loses none.
    Searched,
    /// No key sets it, so it is listed only if it loses messages for this reason.
    Fixed(&'static str),
    /// No key sets it, because runs leave it unlimited. This metric has its peak.
    Argument(&'static str),
    /// Only other limits require a value of it.
    #[default]
    Derived,
    /// A full table evicts an entry and refuses nothing, so it is only listed.
    Evicts,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Tokens {
    MessagesOfStream,
    BytesOfStream,
    Introductions,
}

/// The most detailed property of the load that decides the use of a limit.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Driver {
    #[default]
    Messages,
    /// Who sends each message.
    Senders,
    /// Which connection carries each sender.
    Relays,
}

/// Each ends with what sets it in the engine, if anything does. A refill rate comes just before its burst.
const LIMITS: [(&str, Usage, Driver, &str); 38] = {
    use {Driver::*, Tokens::*, Usage::*};
    [
        (IDS, Lifted("held-ids"), Messages, "RegistryConfig::max_entries"),
        ("registry.max_lifetime_s", Searched, Messages, "RegistryConfig::max_lifetime_s"),
        ("registry.valid_for_s", Searched, Messages, "Message::expires_at_s"),
        (PEERS, Lifted("peers"), Senders, "GuardConfig::limits.max_peers"),
        (DORMANT_PEERS, Evicts, Senders, "JournalOptions::max_dormant_peers"),
        ("guard.max_age_ms", Searched, Messages, "GuardConfig::limits.max_age_ms"),
        ("guard.max_skew_ms", Searched, Messages, "GuardConfig::limits.max_skew_ms"),
        (PEER_AGE, Derived, Messages, "GuardConfig::limits.max_peer_age_ms"),
        ("receipts.waits", Lifted("waits"), Senders, "ReceiptsConfig::waits"),
        ("receipts.handlers", Lifted("running-handlers"), Messages, "ReceiptsConfig::handlers"),
        (DEFERRED, Lifted("deferred"), Messages, "ReceiptsConfig::deferred_capacity"),
        ("receipts.deferred_ceiling_ms", Searched, Messages, "ReceiptsConfig::deferred_ceiling_ms"),
        (
            "receipts.introductions_per_s",
            Refill(Introductions),
            Messages,
            "ReceiptsConfig::introductions_per_s",
        ),
        (INTRODUCTION_BURST, Lifted("introduction-burst"), Messages, "ReceiptsConfig::introduction_burst"),
        (SEEN_TABLE, Evicts, Messages, "ReceiptsConfig::seen_capacity"),
        (STREAMS, Lifted("fullest-table"), Senders, "StreamsConfig::capacity"),
        (STORE_BUDGET, Lifted("largest-store"), Senders, "StreamsConfig::storage"),
        (SLOTS, Unlifted("connection-slots"), Relays, "StreamsConfig::slots.slots"),
        (FLOOR, Unlifted("busiest-connection"), Relays, "StreamsConfig::slots.floor"),
        (POOL, Lifted("shared-pool"), Relays, "StreamsConfig::slots.pool"),
        (INBOX_SHARE, Lifted("relay-inbox"), Senders, "StreamsConfig::slots.inbox"),
        (SELF_SHARE, Lifted("own-signalling"), Senders, "StreamsConfig::slots.self_share"),
        ("config.quota_messages_per_s", Refill(MessagesOfStream), Senders, "LaneQuota::messages_per_s"),
        ("config.quota_message_burst", Lifted("quota-messages"), Senders, "LaneQuota::message_burst"),
        ("config.quota_bytes_per_s", Refill(BytesOfStream), Senders, "LaneQuota::bytes_per_s"),
        ("config.quota_byte_burst", Lifted("quota-bytes"), Senders, "LaneQuota::byte_burst"),
        ("config.quota_records", AtMost("fullest-table"), Senders, "LaneQuota::records"),
        ("config.transaction_lifetime_ms", Searched, Messages, "Draft::lifetime_ms"),
        ("config.delegation_lifetime_ms", Searched, Messages, "Delegation::sign"),
        ("config.custody_entries", Lifted("mail-in-custody"), Messages, "Tuning::custody_entries"),
        ("mail.carrier_bytes", Lifted("carrier-bytes"), Messages, "CarrierConfig::budget_bytes"),
        ("mail.lifetime_ms", Searched, Messages, "CarrierConfig::lifetime_ms"),
        ("peers.mailbox_messages", Lifted("mailbox"), Messages, ""),
        ("peers.references_received", Searched, Messages, "ReceivedReferences::new"),
        (
            "peers.pending_messages",
            Lifted("pending-messages"),
            Messages,
            "ReassemblyLimits::pending_messages",
        ),
        ("peers.reassembly_bytes", Lifted("reassembly-bytes"), Messages, "ReassemblyLimits::cost_bytes"),
        (PEER_REASSEMBLY, Lifted("peer-reassembly-bytes"), Messages, "ReassemblyLimits::peer_cost_bytes"),
        (DISK, Lifted("disk-space"), Senders, ""),
    ]
};

/// The limits of streams that no key sets: a name, the value, and the reason of the losses.
const FIXED_LIMITS: [(&str, u64, &str); 3] = [
    ("relay-inbox-mails", 64, "pushed-out"),
    ("clock-tolerance-ms", 3_000, "from-the-future"),
    ("calls-in-a-batch", 65_536, "overloaded"),
];

/// These confine a flood, which would take any room. So they are sized for the honest senders.
const FLOOD_DEFENCES: [&str; 6] =
    [FLOOR, POOL, INBOX_SHARE, SELF_SHARE, "config.quota_message_burst", "config.quota_byte_burst"];

/// With 0, these keys turn their limit off.
const OPTIONAL: [&str; 3] = ["receipts.handlers", "peers.mailbox_messages", "mail.lifetime_ms"];

/// A level that keeps rising after the end of a log. The times are seconds from the log's start.
#[derive(Clone, Copy)]
pub struct Rise {
    pub from_s: f64,
    pub until_s: f64,
    /// The level at `from_s`. It is negative if another limit must fill first.
    pub level: f64,
    pub per_s: f64,
    /// The number of new entries from which `per_s` was computed.
    pub samples: u64,
}

impl Rise {
    pub fn level_at(self, time_s: f64) -> u64 {
        (self.level + self.per_s * (time_s - self.from_s)).round() as u64
    }

    /// When it would have this level, if it never ended.
    pub fn time_of(self, level: u64) -> f64 {
        self.from_s + (level as f64 - self.level) / self.per_s
    }
}

/// A limit of one scenario.
#[derive(Clone, Default)]
pub struct Limit {
    pub path: &'static str,
    pub usage: Usage,
    pub driver: Driver,
    /// What sets it in the engine.
    pub field: Option<&'static str>,
    /// `None` if it is unlimited.
    pub present: Option<u64>,
    /// `None` if it should stay unlimited.
    pub recommended: Option<u64>,
    pub highest: u64,
    /// The highest use in any run.
    pub measured: u64,
    /// The use over time, in the run with that peak.
    pub history: Option<History>,
    pub rise: Option<Rise>,
    /// Whether its entries come and go at random, so that a log shows only one sample of its peak.
    pub has_turnover: bool,
    /// The peak of a refill rate before it was rounded up.
    pub mean_rate: Option<f64>,
    /// The share of the messages that a limit without a gauge loses at its present value.
    pub lost_share: f64,
    /// When a limit without a gauge first lost a message, in seconds from the start of the traffic.
    pub first_loss_s: Option<f64>,
    /// If its use depends on senders or relays that the simulator has invented: the key that supplies them.
    pub missing_key: Option<&'static str>,
    /// Whether the runs that measure the peaks lift it.
    pub is_lifted: bool,
    /// Whether its peak is known, so that those runs use its recommended value.
    pub is_settled: bool,
}

impl Limit {
    pub fn all(scenario: &Scenario) -> Vec<Self> {
        let is_off = |path: &str| max_value(scenario, path) == 0;
        let mut limits = Vec::new();
        for (path, usage, driver, field) in LIMITS {
            let Some(key) = key_of(scenario, path) else { continue };
            if (OPTIONAL.contains(&path) && is_off(path))
                || (path.starts_with("config.quota_") && is_off("config.quota_messages_per_s"))
                || (path == DISK && scenario.protection.is_external())
            {
                continue;
            }
            let present = match (scenario.distribution(key).bounds().0, path) {
                (0, DISK) => None,
                (0, IDS) => Some(DEFAULT_MAX_ENTRIES as u64),
                (0, "registry.max_lifetime_s") => Some(DEFAULT_MAX_LIFETIME_S.into()),
                (lowest, _) => Some(lowest.max(0).unsigned_abs()),
            };
            let highest = key.range.end().unsigned_abs().min(MAX_LIFTED);
            let field = (!field.is_empty()).then_some(field);
            limits.push(Self { driver, field, ..Self::new(path, usage, present, highest) });
        }
        if key_of(scenario, POOL).is_some() {
            let fixed = |(name, value, reason)| Self::new(name, Usage::Fixed(reason), Some(value), value);
            limits.extend(FIXED_LIMITS.map(fixed));
        }
        if key_of(scenario, DEFERRED).is_some() {
            let backlog = Self::new(BACKLOG, Usage::Argument("device-backlog.peak"), None, MAX_LIFTED);
            limits.push(Self { field: Some("Receipts::receive_within"), ..backlog });
        }
        limits
    }

    fn new(path: &'static str, usage: Usage, present: Option<u64>, highest: u64) -> Self {
        let is_lifted = matches!(usage, Usage::Lifted(_));
        let is_settled = matches!(usage, Usage::Refill(_) | Usage::Searched | Usage::Derived);
        Self { path, usage, present, recommended: present, highest, is_lifted, is_settled, ..Self::default() }
    }

    pub const fn gauge(&self) -> Option<&'static str> {
        match self.usage {
            Usage::Lifted(gauge) | Usage::Unlifted(gauge) | Usage::Argument(gauge) => Some(gauge),
            Usage::AtMost(gauge) if self.is_lifted => Some(gauge),
            _ => None,
        }
    }

    pub fn is_flood_defence(&self) -> bool {
        FLOOD_DEFENCES.contains(&self.path)
    }

    /// Raises the peak to that of some runs.
    pub fn observe(&mut self, metrics: &Metrics, series_of_runs: &[Series]) {
        let Some(gauge) = self.gauge() else { return };
        if let Some(peak) = metrics.peak(gauge).filter(|peak| *peak > self.measured) {
            self.measured = peak;
            let mut histories = series_of_runs.iter().filter_map(|series| series.gauges.get(gauge));
            self.history = histories.find(|history| history.values.contains(&peak)).cloned();
        }
        if let (SLOTS, Some(0), Some(Metric::Gauge(used))) = (self.path, self.present, metrics.get(gauge)) {
            // Other keys determine its default.
            self.present = Some(used.limit);
        }
    }

    /// Whether runs at the recommended value used all of it.
    pub fn is_full(&self, metrics: &Metrics) -> bool {
        let peak = self.gauge().and_then(|gauge| metrics.peak(gauge));
        self.recommended.is_some_and(|value| peak >= Some(value.max(1)))
    }

    /// The share of the messages that runs have lost for a reason that this limit can be behind.
    pub fn losses(&self, metrics: &Metrics) -> f64 {
        let share = |reason| {
            metrics.share(&format!("refused-messages.{reason}")) + metrics.share(&format!("losses.{reason}"))
        };
        match self.usage {
            Usage::Fixed(reason) => share(reason),
            _ => reasons_of(self.path).map(share).sum(),
        }
    }

    /// The measured peak, or the end of a rise that continues it.
    pub fn peak(&self) -> u64 {
        self.rise.map_or(self.measured, |rise| rounded_up(rise.level_at(rise.until_s), 3))
    }

    pub fn needed(&self) -> u64 {
        let peak = self.peak();
        if !self.has_turnover {
            return with_headroom(peak);
        }
        // The variance of a count of independent arrivals is that count.
        let added = peak.saturating_sub(self.measured) as f64;
        let variance = peak as f64 + self.rise.map_or(0.0, |rise| added * added / rise.samples as f64);
        let margin = ((HEADROOM_DEVIATIONS * variance.sqrt()) as u64).min(peak * MAX_HEADROOM_PERCENT / 100);
        with_headroom(peak).max(rounded_up(peak + margin, 2))
    }

    /// Whether the runs show only that the load would use more than the present value.
    pub fn is_lower_bound(&self) -> bool {
        self.usage == Usage::Evicts || (self.lost_share > 0.0 && Some(self.measured) <= self.present)
    }

    /// Whether the recommended value lacks some of the headroom.
    pub fn is_held_back(&self) -> bool {
        self.recommended.is_some_and(|value| value < self.needed())
    }

    pub fn is_raised(&self) -> bool {
        self.present.is_some() && self.recommended > self.present
    }

    /// The setting for the recommended value, unless that is the present one.
    pub fn change(&self) -> Option<Setting> {
        let is_change = self.recommended != self.present && !matches!(self.usage, Usage::Argument(_));
        if is_change { self.recommended.map(|value| self.setting(value)) } else { None }
    }

    /// The setting for the runs that measure the peaks.
    pub fn while_measuring(&self) -> Option<Setting> {
        if self.is_settled { self.change() } else { self.is_lifted.then(|| self.setting(self.highest)) }
    }

    fn setting(&self, value: u64) -> Setting {
        Setting { key: self.path.to_owned(), value: value.to_string() }
    }
}

pub fn find<'l>(limits: &'l [Limit], path: &str) -> Option<&'l Limit> {
    limits.iter().find(|limit| limit.path == path)
}

pub fn find_mut<'l>(limits: &'l mut [Limit], path: &str) -> Option<&'l mut Limit> {
    limits.iter_mut().find(|limit| limit.path == path)
}

pub fn with_headroom(peak: u64) -> u64 {
    rounded_up((peak * (100 + HEADROOM_PERCENT)).div_ceil(100), 2)
}

pub fn rounded_up(value: u64, significant_digits: u32) -> u64 {
    let digits = value.max(1).ilog10() + 1;
    value.next_multiple_of(10_u64.pow(digits.saturating_sub(significant_digits)))
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use crate::input::keys;
    use crate::names;

    #[test]
    fn every_key_and_reason_exists() {
        let keys = keys::all();
        for (path, usage, ..) in LIMITS {
            assert!(keys.iter().any(|shared| shared.key.path == path), "{path}");
            let has_gauge = !matches!(usage, Usage::Searched | Usage::AtMost(_));
            assert!(has_gauge || reasons_of(path).next().is_some(), "{path}");
        }
        let terms = names::all_terms();
        for (_, _, reason) in FIXED_LIMITS {
            assert!(terms.iter().any(|term| term.name == reason), "{reason}");
        }
    }
}
