//! Decides how many faults and bursts there are, and when and where each one strikes.
//!
//! A *series* is all the occurrences of one kind of fault or burst in a scenario, such as its timed crashes.
//! One key sets their count, which is a rate if the section also sets `period_ms`.
//!
//! Without steady traffic, the occurrences are scattered over the whole network, to find bugs. With it they
//! are part of a capacity question, so they are *placed*: each falls within the measured time and is aimed at
//! the measured nodes.

mod aim;
pub(crate) mod delay;
mod fault_period;
mod fit;
pub mod keys;
mod limits;
mod rates;
mod timing;
mod unused_keys;

pub(crate) use aim::{Aim, Steady};
pub use fault_period::fit_given_durations;
pub use fit::fitted_duration_us;
pub(crate) use fit::{fitting_spreads_counts, longest_us};
pub(crate) use limits::conflict;

use super::keys::properties::{DurationPart, Subject};
use super::keys::{CRASHES, NETWORK};
use super::scenario::COUNT;
use super::{Key, Scenario};
use keys::{SeriesKeys, Target};

/// The stored value of an `arrivals` key that is set to `poisson`.
const POISSON_ARRIVALS: u64 = 1;

/// One kind of fault or burst in a scenario.
#[derive(Clone, Copy)]
pub struct Series<'a> {
    scenario: &'a Scenario,
    count_key: &'static Key,
    /// The `period_ms`, `target` and `arrivals` keys of its section.
    section_keys: &'static SeriesKeys,
    subject: Subject,
    duration: &'static [DurationPart],
}

impl<'a> Series<'a> {
    /// The series that can occur in any seed of the scenario.
    pub fn all(scenario: &'a Scenario) -> Vec<Self> {
        let candidates = scenario.protection.vocabulary().keys().filter_map(|key| Self::new(scenario, key));
        candidates.filter(|series| series.max_count() > 0).collect()
    }

    /// The series that `key` counts, or `None` if it does not count faults or bursts.
    fn new(scenario: &'a Scenario, key: &'static Key) -> Option<Self> {
        let section_keys = SeriesKeys::for_path(key.path)?;
        // A key that declares no `aim` counts faults if swarm testing scales it (it has a `kind`) and it has
        // the range of a count. The keys of `[load]` count the workload instead.
        let counts_faults = key.kind.is_some() && key.range == COUNT && !key.path.starts_with("load.");
        (key.aim != Subject::Unplaced || counts_faults).then_some(Self {
            scenario,
            count_key: key,
            section_keys,
            subject: key.aim,
            duration: key.lasts,
        })
    }

    /// Like [`Self::new`], for the key with this path.
    fn for_path(scenario: &'a Scenario, path: &str) -> Option<Self> {
        Self::new(scenario, find_key(scenario, path)?)
    }

    /// The key that sets the number of occurrences.
    pub const fn key(&self) -> &'static Key {
        self.count_key
    }

    /// The period that its count refers to, or `None` if the count is per run.
    pub fn period_ms(&self) -> Option<u64> {
        let period_ms = self.max_value(self.section_keys.period_ms);
        if period_ms > 0 { Some(period_ms) } else { None }
    }

    /// The key that makes its count a rate.
    pub const fn period_key(&self) -> &'static Key {
        self.section_keys.period_ms
    }

    /// Whether it can occur more than once.
    pub fn is_repeated(&self) -> bool {
        self.period_ms().is_some() || self.max_count() > 1
    }

    /// Whether an occurrence is a replay, which costs no more than a message.
    pub fn is_replay(&self) -> bool {
        self.count_key.kind.as_ref().is_some_and(|kind| kind.id == "replays")
    }

    /// Whether an occurrence is a burst or a flood of new messages.
    pub(crate) fn sends_messages(&self) -> bool {
        let is_load =
            ["load.", "adversaries."].iter().any(|section| self.count_key.path.starts_with(section));
        is_load && !self.is_replay()
    }

    /// If it crashes the only receiver of steady traffic again and again: the longest time between two crashes, in
    /// milliseconds. `measured_ms` is the length of the measured time.
    pub fn receiver_crash_interval_ms(&self, measured_ms: u64) -> Option<u64> {
        let crashes_receiver = self.count_key.path == CRASHES.at_time.path
            && self.scenario.flows.is_empty()
            && matches!(self.target(), Target::Auto | Target::Receiver);
        let (fewest, _) = self.scenario.distribution(self.count_key).bounds();
        let fewest = self.scenario.for_nodes(fewest.max(0).cast_unsigned());
        let recurs = fewest > u64::from(self.period_ms().is_none());
        // Independent crashes leave gaps of any length.
        (crashes_receiver && recurs && !self.is_poisson())
            .then(|| self.period_ms().unwrap_or(measured_ms) / fewest)
    }

    /// The highest number of occurrences per millisecond, or 0 if the count is per run.
    pub fn per_ms(&self) -> f64 {
        self.period_ms().map_or(0.0, |period_ms| self.max_count() as f64 / period_ms as f64)
    }

    /// Whether, under steady traffic, the occurrences fall in the measured time and are aimed at the measured
    /// nodes.
    pub fn is_placed(&self) -> bool {
        self.subject != Subject::Unplaced
    }

    /// Whether the occurrences are independent instead of evenly spaced.
    pub fn is_poisson(&self) -> bool {
        self.section_keys.arrivals.is_some_and(|key| self.max_value(key) == POISSON_ARRIVALS)
    }

    /// Whether the affected node or link is chosen at random.
    pub fn is_anywhere(&self) -> bool {
        !super::traffic::is_used(self.scenario) || self.target() == Target::Any
    }

    /// Describes the affected nodes or links under steady traffic.
    pub fn describe_target(&self) -> &'static str {
        match (self.subject, self.target()) {
            (Subject::Unplaced, _) => "at places of its own",
            (Subject::Attack, _) => "against the receiver",
            (_, Target::Any) => "anywhere",
            (Subject::Burst, Target::AllSenders) => "from all senders at once",
            (Subject::Burst, _) => "from one sender at a time",
            (Subject::Link, Target::Senders) => "on one sender's link at a time",
            (Subject::Link, Target::AllSenders) => "on every sender's link",
            (Subject::Link, _) => "on all links of the receiver",
            (Subject::Node, Target::Senders) => "at one sender at a time",
            (Subject::Node, Target::AllSenders) => "at all senders at once",
            (Subject::Node, _) => "at the receiver",
        }
    }

    fn target(&self) -> Target {
        section_target(self.scenario, self.count_key.path)
    }

    /// The highest value that a key can have in any seed, but at least 0.
    fn max_value(&self, key: &Key) -> u64 {
        let distribution = self.scenario.distribution(key);
        let (_, max) = distribution.bounds();
        max.max(0).cast_unsigned()
    }

    /// Like [`Self::max_value`], for the key with this path. Returns 0 if the protection has no such key.
    fn max_value_at(&self, path: &str) -> u64 {
        find_key(self.scenario, path).map_or(0, |key| self.max_value(key))
    }

    /// The highest count in any seed. A scenario gives its counts for a reference number of nodes, so they
    /// are scaled to the actual number. Flood waves are not scaled, and occur only if the scenario has
    /// attackers (*parties*) to send them.
    fn max_count(&self) -> u64 {
        match self.count_key.flooders {
            None => self.scenario.for_nodes(self.max_value(self.count_key)),
            Some(flooders) if self.max_value(flooders) > 0 => self.max_value(self.count_key),
            Some(_) => 0,
        }
    }

    /// The longest that one occurrence lasts.
    pub fn length_us(&self) -> u64 {
        let part_us = |part: &DurationPart| match *part {
            DurationPart::Ms(key) => self.max_value_at(key.path) * 1_000,
            DurationPart::Us(key) => self.max_value_at(key.path),
            DurationPart::Messages(count, interval_us) => {
                self.max_value_at(count.path).saturating_mul(self.max_value_at(interval_us.path))
            }
        };
        let added_us = if self.is_delay() { delay::added_period_ms(self.scenario) * 1_000 } else { 0 };
        self.duration.iter().map(part_us).fold(added_us, u64::saturating_add)
    }

    fn is_delay(&self) -> bool {
        self.count_key.path == NETWORK.delays.path
    }

    /// Whether `key` sets a part of its duration.
    pub(crate) fn lasts_by(&self, key: &Key) -> bool {
        self.duration.iter().any(|part| part.uses(key))
    }

    /// The number of occurrences in `time_us`, given the sampled count. A rate is rounded up.
    fn count_in(&self, count: u64, time_us: u64) -> u64 {
        let Some(period_ms) = self.period_ms() else { return count };
        let total = (u128::from(count) * u128::from(time_us)).div_ceil(u128::from(period_ms) * 1_000);
        u64::try_from(total).unwrap_or(u64::MAX)
    }
}

/// Whether a key belongs to a section of faults or bursts.
pub fn is_fault_key(path: &str) -> bool {
    SeriesKeys::for_path(path).is_some()
}

/// The target of the section that `path` belongs to.
fn section_target(scenario: &Scenario, path: &str) -> Target {
    let Some(target_key) = SeriesKeys::for_path(path).and_then(|keys| keys.target) else {
        return Target::Any;
    };
    // A `target` key must have a single value, so both bounds are equal.
    let (_, index) = scenario.distribution(target_key).bounds();
    match Target::ALL[index as usize] {
        // Flows have no single receiver.
        Target::Auto if !scenario.flows.is_empty() => Target::Any,
        target => target,
    }
}

fn find_key(scenario: &Scenario, path: &str) -> Option<&'static Key> {
    scenario.protection.vocabulary().keys().find(|key| key.path == path)
}
