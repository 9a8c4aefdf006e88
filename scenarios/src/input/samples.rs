//! Decides how many messages of steady traffic it takes to judge a percentile or a share.
//!
//! `p99.9` of 41 messages is only their maximum, and says little about the slowest of a thousand.

use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::Check;
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::MACHINES;
use groundhog_core::plan::traffic;
use groundhog_core::words::count;
use groundhog_sim::plan::{Draw, Scenario};
use serde::{Deserialize, Serialize};

/// A requirement needs so many messages that it allows this many of them to fail. If it is only just missed, fewer
/// than 1 % of such samples have no failure.
const MIN_ALLOWED_FAILURES: f64 = 5.0;

/// A wide margin divides the number of messages by at most this.
const MAX_MARGIN: f64 = 20.0;

/// Further seeds can have fewer messages than their mean.
const SPARE_FACTOR: f64 = 1.1;

/// The number of messages that show that at most `allowed_percent` of them fail.
pub fn needed_messages(allowed_percent: f64) -> f64 {
    // Rounding undoes the error of a percentage such as 100 - 99.9.
    (MIN_ALLOWED_FAILURES * 100.0 / allowed_percent).round()
}

/// Whether a key is a chance for each message, such as `links.loss_per_mille`.
pub fn has_chance_per_message(scenario: &Scenario) -> bool {
    scenario.draws.iter().any(|(path, draw)| {
        // In these sections, a `_per_mille` key is the fraction of the nodes that are affected.
        let is_share_of_nodes = ["machines.", "clocks."].iter().any(|section| path.starts_with(section));
        let is_never_or_always = matches!(draw, Draw::Fixed(0 | 1_000));
        path.ends_with("_per_mille") && !is_share_of_nodes && !is_never_or_always
    })
}

/// The messages behind one requirement, in some seeds.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Samples {
    messages: u64,
    /// How many are needed at the margin that these seeds have shown.
    needed: u64,
    /// How many are needed whatever further seeds show.
    sufficient: u64,
}

impl Samples {
    /// `None` if any number of messages will do. A log or a fixed period asks about exactly its own messages.
    pub fn of(scenario: &Scenario, check: &Check, metrics: &Metrics) -> Option<Self> {
        if !traffic::is_used(scenario) || scenario.log.is_some() || check.column.has_fixed_period() {
            return None;
        }
        let share = check.failing_share(metrics).filter(|share| share.messages > 0)?;
        let sufficient = needed_messages(share.allowed_percent);
        let may_fail = share.observed_percent > 0.0 || has_chance_per_message(scenario);
        let margin = if may_fail { 1.0 } else { margin(scenario, check, metrics) };
        let needed = (sufficient / margin).ceil() as u64;
        Some(Self { messages: share.messages, needed, sufficient: sufficient as u64 })
    }

    pub fn merged(self, other: Self) -> Self {
        Self { messages: self.messages + other.messages, needed: self.needed.max(other.needed), ..self }
    }

    /// Whether `factor` times as many would be enough at any margin.
    pub const fn would_suffice(self, factor: u64) -> bool {
        self.messages.saturating_mul(factor) >= self.sufficient
    }

    /// By how much the seeds or their length must be multiplied to have enough messages for sure.
    pub fn growth(self) -> f64 {
        let messages = self.messages as f64;
        // These seeds may have had two standard deviations more messages than the mean.
        let mean = (messages - 2.0 * messages.sqrt()).max(0.5);
        SPARE_FACTOR * self.sufficient as f64 / mean
    }

    /// If there are too few: the clause that says so.
    pub fn shortage(self) -> Option<String> {
        (self.messages < self.needed).then(|| {
            format!("it needs {} messages, and has only {}", count(self.needed), count(self.messages))
        })
    }

    /// Like [`Self::shortage`], with the remedy for a command that has run this number of `seeds`.
    pub fn doubt(self, seeds: u64) -> Option<String> {
        let shortage = self.shortage()?;
        Some(format!("{shortage}; pass --seeds {}", (seeds as f64 * self.growth()).ceil()))
    }
}

/// How far messages of which none has failed are from failing, as a factor. It relies on a latency that is N times
/// as long being at most 1/N as likely. The rare delays of the disk break that rule, so they count as observed.
fn margin(scenario: &Scenario, check: &Check, metrics: &Metrics) -> f64 {
    let percentile = check.column.measurement(metrics);
    let Some(slowest_ns) = percentile.and_then(|percentile| percentile.latency_exceeded_by(0.0)) else {
        return MAX_MARGIN;
    };
    let load = Load::of(scenario);
    let longest_flush_us = load.value(&MACHINES.flush_max_us).max(load.value(&MACHINES.flush_p99_us))
        + load.value(&MACHINES.flush_directory_max_us).max(load.value(&MACHINES.flush_directory_p99_us));
    let rare_delay_ns = longest_flush_us * 1e3 + scenario.stalls.longest_ns() as f64;
    (check.requirement.threshold / (slowest_ns + rare_delay_ns).max(1.0)).clamp(1.0, MAX_MARGIN)
}
