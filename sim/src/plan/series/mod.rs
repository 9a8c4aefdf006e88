//! Faults and bursts as series: how many there are, and when and where each one strikes.
//!
//! Without steady traffic they are scattered over the whole network, to find bugs. With it they are part of a capacity
//! question, so each falls within the measured time and is aimed at the measured nodes.

mod aim;
mod fit;
pub(crate) mod keys;
mod kinds;
mod timing;

pub(crate) use aim::{Aim, Steady};
pub(crate) use fit::{FIT_SECTION, conflict, longest_us};
pub use fit::{fit_given_durations, fitted_duration_us};

use super::scenario::COUNT;
use super::{Key, Scenario};
use keys::{SeriesKeys, TARGETS, Target};
use kinds::{FLOOD_WAVES, KINDS, Kinds, Length, OTHERS, Subject};

/// One kind of fault or burst in a scenario.
#[derive(Clone, Copy)]
pub struct Series<'a> {
    scenario: &'a Scenario,
    key: &'static Key,
    keys: &'static SeriesKeys,
    kinds: &'static Kinds,
}

impl<'a> Series<'a> {
    /// The series that can occur in any seed of the scenario.
    pub fn all(scenario: &'a Scenario) -> Vec<Self> {
        let all = scenario.protection.vocabulary().keys().filter_map(|key| Self::new(scenario, key));
        all.filter(|series| series.max_count() > 0).collect()
    }

    fn new(scenario: &'a Scenario, key: &'static Key) -> Option<Self> {
        let keys = SeriesKeys::of(key.path)?;
        let listed = KINDS.iter().find(|kinds| kinds.counts.contains(&key.path));
        let counts_faults = key.kind.is_some() && key.range == COUNT && !key.path.starts_with("load.");
        let kinds = listed.or(counts_faults.then_some(&OTHERS))?;
        Some(Self { scenario, key, keys, kinds })
    }

    fn of(scenario: &'a Scenario, path: &str) -> Option<Self> {
        Self::new(scenario, key_of(scenario, path)?)
    }

    /// The key that sets the number of occurrences.
    pub const fn key(&self) -> &'static Key {
        self.key
    }

    /// The period that its count refers to, or `None` if the count is per run.
    pub fn period_ms(&self) -> Option<u64> {
        Some(self.max(self.keys.period_ms)).filter(|ms| *ms > 0)
    }

    /// Whether, under steady traffic, the occurrences fall in the measured time and are aimed at the measured nodes.
    pub fn is_placed(&self) -> bool {
        self.kinds.subject != Subject::Unplaced
    }

    /// Whether the occurrences are independent instead of evenly spaced.
    pub fn is_poisson(&self) -> bool {
        self.keys.arrivals.is_some_and(|key| self.max(key) == 1)
    }

    /// Whether the affected node or link is chosen at random.
    pub fn is_anywhere(&self) -> bool {
        !super::traffic::is_used(self.scenario) || self.target() == Target::Any
    }

    /// Describes the affected nodes or links under steady traffic.
    pub fn describe_target(&self) -> &'static str {
        match (self.kinds.subject, self.target()) {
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
        target_of(self.scenario, self.key.path)
    }

    fn max(&self, key: &Key) -> u64 {
        self.scenario.draw(key).bounds().1.max(0).cast_unsigned()
    }

    fn max_of(&self, path: &str) -> u64 {
        key_of(self.scenario, path).map_or(0, |key| self.max(key))
    }

    fn max_count(&self) -> u64 {
        if self.key.path != FLOOD_WAVES.0 {
            self.scenario.for_nodes(self.max(self.key))
        } else if self.max_of(FLOOD_WAVES.1) > 0 {
            self.max(self.key)
        } else {
            0
        }
    }

    /// The longest that one occurrence lasts.
    pub fn length_us(&self) -> u64 {
        let part_us = |length: &Length| match *length {
            Length::Ms(path) => self.max_of(path) * 1_000,
            Length::Us(path) => self.max_of(path),
            Length::Messages(count, every_us) => self.max_of(count).saturating_mul(self.max_of(every_us)),
        };
        self.kinds.lengths.iter().map(part_us).fold(0, u64::saturating_add)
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
    SeriesKeys::of(path).is_some()
}

/// The target of the section that `path` belongs to.
fn target_of(scenario: &Scenario, path: &str) -> Target {
    let key = SeriesKeys::of(path).and_then(|keys| keys.target);
    key.map_or(Target::Any, |key| Target::ALL[scenario.draw(key).bounds().1 as usize])
}

fn key_of(scenario: &Scenario, path: &str) -> Option<&'static Key> {
    scenario.protection.vocabulary().keys().find(|key| key.path == path)
}

/// The allowed values of a `target` or `arrivals` key, or `None` for any other key.
pub(super) fn words_of(key: &Key) -> Option<&'static [&'static str]> {
    let keys = SeriesKeys::of(key.path)?;
    let is = |other: Option<&Key>| other.is_some_and(|other| std::ptr::eq(other, key));
    if is(keys.target) { Some(TARGETS) } else { is(keys.arrivals).then_some(super::traffic::ARRIVALS) }
}
