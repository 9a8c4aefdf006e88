//! The scenario keys that protections share, each declared once with its properties.

mod environment;
mod faults;
pub mod program;
pub mod properties;

pub use environment::*;
pub use faults::*;

use super::check::MAX_ACTIONS;
use super::scenario::COUNT;
use super::{Key, Scenario, Section};

/// The sections that all protections share.
pub const SHARED: &[Section] = &[
    TimeKeys::SECTION,
    MachineKeys::SECTION,
    LinkKeys::SECTION,
    TrafficKeys::SECTION,
    CrashKeys::SECTION,
    DiskKeys::SECTION,
    NetworkKeys::SECTION,
    ClockKeys::SECTION,
];

/// A value that turns a key on, as `--set` accepts it.
pub(crate) fn example_value(key: &Key) -> String {
    if let Some(example) = key.example {
        return example.to_owned();
    }
    let is_small_unit = ["_per_mille", "_ppm", "_ms", "_us"].iter().any(|unit| key.path.ends_with(unit));
    let value = if is_small_unit { 1_000 } else { (*key.range.start()).max(0) + 1 };
    key.format(value.min(*key.range.end()))
}

/// An error if the bursts alone exceed the actions that a plan can have. Generating them to find that out would
/// take seconds.
pub fn too_many_bursts(scenario: &Scenario) -> Option<(&'static str, String)> {
    // With a period, the counts are rates.
    if scenario.draws.keys().any(|path| path.ends_with(".period_ms")) {
        return None;
    }
    let is_burst_count = |key: &&Key| key.sends && key.range == COUNT;
    let fewest = |key: &Key| scenario.for_nodes(scenario.distribution(key).bounds().0.unsigned_abs());
    let keys = Vec::from_iter(scenario.protection.vocabulary().keys().filter(is_burst_count));
    let bursts: u64 = keys.iter().map(|key| fewest(key)).sum();
    let largest = keys.iter().max_by_key(|key| fewest(key)).filter(|_| bursts > MAX_ACTIONS as u64)?;
    Some((
        largest.path,
        format!("{bursts} bursts in all are more than {MAX_ACTIONS} actions, the limit of a plan"),
    ))
}
