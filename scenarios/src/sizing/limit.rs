//! The declared limits of a scenario, each with its measured use and its recommended value.

use super::experiment::max_value;
use crate::input::scenario_file::Setting;
use crate::requirements::metrics::Metrics;
use crate::sizing::levels::{History, Series};
use groundhog_core::protection::limit::{Content, Facts, Zero};
use groundhog_sim::plan::Scenario;
use groundhog_sim::protection::{Limit, Usage};

/// A needed value is at least this far above the peak.
pub const HEADROOM_PERCENT: u64 = 25;

/// A small table that fills at random needs more: this many standard deviations, up to the maximum below.
const HEADROOM_DEVIATIONS: f64 = 4.0;
const MAX_HEADROOM_PERCENT: u64 = 75;

/// A disk without a capacity has no gauge, so it is lifted to this.
const MAX_LIFTED: u64 = 1 << 40;

// The limits whose recommended values depend on each other.
pub const DISK: &str = "machines.disk_capacity_bytes";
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
pub const DEFERRED: &str = "receipts.deferred_capacity";
pub const INTRODUCTION_BURST: &str = "receipts.introduction_burst";
pub const BACKLOG: &str = "max_backlog";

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
pub struct SizedLimit {
    pub path: &'static str,
    pub usage: Usage,
    pub facts: Facts,
    /// `None` if it is unlimited.
    pub present: Option<u64>,
    /// `None` if it should stay unlimited.
    pub recommended: Option<u64>,
    pub highest: u64,
    /// The highest use in any run.
    pub measured: u64,
    /// The group of the node that had it, unless all groups use as much.
    pub group: Option<&'static str>,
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
    /// Whether the runs leave out messages that would use more of it.
    pub is_partly_used: bool,
    /// Whether the runs that measure the peaks lift it.
    pub is_lifted: bool,
    /// Whether its peak is known, so that those runs use its recommended value.
    pub is_settled: bool,
}

impl SizedLimit {
    /// The limits that the scenario has, and that can be sized.
    pub fn all(scenario: &Scenario) -> Vec<Self> {
        let mut limits = scenario.protection.all_limits();
        limits.retain(|limit| limit.usage() != Usage::Unsized);
        limits.retain(|limit| limit.facts.switch.is_none_or(|key| max_value(scenario, key.path) != 0));
        limits.into_iter().map(|limit| Self::new(limit, scenario)).collect()
    }

    fn new(limit: Limit, scenario: &Scenario) -> Self {
        let usage = limit.usage();
        let (present, highest) = match (limit.key, usage) {
            (Some(key), _) => {
                let present = match (scenario.distribution(key).bounds().0, limit.facts.zero) {
                    (0, Zero::Unlimited) => None,
                    (0, Zero::Means(value)) => Some(value),
                    (lowest, _) => Some(lowest.max(0).unsigned_abs()),
                };
                (present, key.range.end().unsigned_abs().min(MAX_LIFTED))
            }
            (None, Usage::Fixed(value, _)) => (Some(value), value),
            (None, _) => (None, MAX_LIFTED),
        };
        Self {
            path: limit.name,
            usage,
            facts: limit.facts,
            present,
            recommended: present,
            highest,
            is_lifted: usage == Usage::Lifted,
            is_settled: matches!(usage, Usage::Refill(_) | Usage::Searched | Usage::Derived),
            ..Self::default()
        }
    }

    /// The metric whose peak is its use.
    pub fn gauge(&self) -> Option<&'static str> {
        match self.usage {
            Usage::Lifted | Usage::Unlifted => self.facts.gauges.first().map(|gauge| gauge.id()),
            Usage::Argument(metric) => Some(metric),
            Usage::AtMost(gauge) if self.is_lifted => Some(gauge.id()),
            _ => None,
        }
    }

    /// Whether it has an entry for each of some senders.
    pub const fn holds_senders(&self) -> bool {
        matches!(self.facts.content, Content::Senders | Content::SomeSenders)
    }

    fn peak_in(&self, metrics: &Metrics) -> Option<u64> {
        metrics.peak(self.gauge()?)
    }

    /// Raises the peak to that of some runs.
    pub fn observe(&mut self, metrics: &Metrics, series_of_runs: &[Series]) {
        let Some(gauge) = self.gauge() else { return };
        if let Some(peak) = self.peak_in(metrics).filter(|peak| *peak > self.measured) {
            self.measured = peak;
            self.group = metrics.network.group_with_peak(gauge);
            let mut histories = series_of_runs.iter().filter_map(|series| series.gauges.get(gauge));
            // Every simulated sender connects at boot, whenever the real one did.
            if self.path != SLOTS {
                self.history = histories.find(|history| history.values.contains(&peak)).cloned();
            }
        }
        if let (SLOTS, Some(0), Some(used)) = (self.path, self.present, metrics.use_of(gauge)) {
            // Other keys determine its default.
            self.present = Some(used.limit);
        }
    }

    /// Whether runs at the recommended value used all of it.
    pub fn is_full(&self, metrics: &Metrics) -> bool {
        self.recommended.is_some_and(|value| self.peak_in(metrics) >= Some(value.max(1)))
    }

    /// The share of the messages that runs have lost for a reason that this limit can be behind.
    pub fn losses(&self, metrics: &Metrics) -> f64 {
        self.facts.reasons.iter().map(|reason| metrics.lost_share(reason)).sum()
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

    /// Whether the runs show only that the load would use more than they have measured.
    pub fn is_lower_bound(&self) -> bool {
        self.usage == Usage::Evicts
            || self.is_partly_used
            || (self.lost_share > 0.0 && Some(self.measured) <= self.present)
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

pub fn find<'l>(limits: &'l [SizedLimit], path: &str) -> Option<&'l SizedLimit> {
    limits.iter().find(|limit| limit.path == path)
}

pub fn find_mut<'l>(limits: &'l mut [SizedLimit], path: &str) -> Option<&'l mut SizedLimit> {
    limits.iter_mut().find(|limit| limit.path == path)
}

/// The table that has a record for each remembered sender, if the protection has one.
pub fn sender_table(limits: &[SizedLimit]) -> Option<&SizedLimit> {
    limits.iter().find(|limit| limit.facts.content == Content::Senders)
}

pub fn with_headroom(peak: u64) -> u64 {
    rounded_up((peak * (100 + HEADROOM_PERCENT)).div_ceil(100), 2)
}

pub fn rounded_up(value: u64, significant_digits: u32) -> u64 {
    let digits = value.max(1).ilog10() + 1;
    value.next_multiple_of(10_u64.pow(digits.saturating_sub(significant_digits)))
}
