//! Swarm testing: each seed sets each kind of fault to off, light or heavy.
//!
//! A run with a little of everything finds few bugs, because one kind of fault hides the effects of another.
//! For example, if nodes crash constantly, none runs long enough to fill a table.
//!
//! A *kind* of fault is declared by a scenario key, together with the factor by which heavy multiplies it.
//! Light uses the scenario's own value. Swarm never adds a kind that the scenario's author has left out.
//!
//! A level depends only on the seed and the kind, and does not change the random values of other kinds.
//! Without swarm, every kind is light.

use super::dice::Dice;
use super::keys::LINKS;
use super::scenario::{Key, Scenario};
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};

/// How much of one kind of fault a seed has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// The fault is disabled.
    Off,
    /// The amount that the scenario specifies.
    Light,
    /// Several times as much. A sampled count of 0 still gives some faults.
    Heavy,
}

/// A map from the id of each kind of fault to a value, in the order of the kinds.
pub type PerKind<T> = IndexMap<String, T, FxBuildHasher>;

/// The level of each kind of fault in a scenario, for one seed. Empty without swarm.
pub type Levels = PerKind<Level>;

/// The relative frequency of each level.
const WEIGHTS: [(Level, u32); 3] = [(Level::Off, 1), (Level::Light, 1), (Level::Heavy, 2)];

/// A heavy level does not raise a count beyond this, because the size of a plan is limited.
const MAX_HEAVY_COUNT: u64 = 10_000;

/// A heavy level does not raise a [thin share](Intensity::thin_share), which must leave some cases
/// unaffected, beyond this.
const MAX_HEAVY_THIN_PER_MILLE: u64 = 500;

/// A heavy level does not raise a number of copies beyond this.
const MAX_HEAVY_COPIES: u32 = 100;

/// Some faults affect every Nth case, where an N of 0 means never. A heavy level replaces that 0 with this N.
const HEAVY_DEFAULT_INTERVAL: u32 = 4;

/// The levels that one seed of a scenario has under swarm.
pub fn levels(scenario: &Scenario, seed: u64) -> Levels {
    let keys = scenario.protection.vocabulary().keys().filter(|key| can_occur(scenario, key));
    let kinds = keys.filter_map(|key| key.kind.as_ref());
    kinds.map(|kind| (kind.id.to_owned(), sample_level(seed, kind.id))).collect()
}

fn sample_level(seed: u64, kind: &str) -> Level {
    // Keyed by name, so that adding a kind does not change the levels of the others.
    Dice::new(seed, &format!("swarm {kind}"), 0).weighted(&WEIGHTS)
}

/// Whether a key is enabled in some seed of the scenario, together with one of the keys that it depends on.
fn can_occur(scenario: &Scenario, key: &Key) -> bool {
    // The value that means no fault is the lowest one in the key's range that is not negative: usually 0, and
    // 1 for a number of copies. The exception is the share of ordered channels, where the fault is a lack of
    // order.
    let off_value =
        if key.path == LINKS.ordered_per_mille.path { 1_000 } else { (*key.range.start()).max(0) };
    let is_always_off = scenario.distribution(key).bounds() == (off_value, off_value);
    if is_always_off {
        return false;
    }
    let dependencies = key.kind.as_ref().map_or(&[][..], |kind| kind.with);
    let is_enabled_dependency =
        |other: &Key| dependencies.contains(&other.path) && can_occur(scenario, other);
    dependencies.is_empty() || scenario.protection.vocabulary().keys().any(is_enabled_dependency)
}

/// Scales the sampled values of one kind of fault by its swarm level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Intensity {
    level: Level,
    /// The factor that applies at the heavy level.
    heavy_factor: u64,
}

impl Intensity {
    /// The intensity of the kind of fault that a key controls.
    pub(super) fn for_key(levels: &Levels, key: &Key) -> Self {
        let kind = key.kind.as_ref().unwrap_or_else(|| panic!("{} is not a fault count", key.path));
        let level = levels.get(kind.id).copied().unwrap_or(Level::Light);
        Self { level, heavy_factor: kind.heavy.into() }
    }

    /// Whether this kind of fault is disabled.
    pub(crate) fn is_off(self) -> bool {
        self.level == Level::Off
    }

    /// Returns `off`, the sampled value or its heavy form, depending on the level.
    fn scale<T>(self, sampled: T, off: T, make_heavy: impl FnOnce(T) -> T) -> T {
        match self.level {
            Level::Off => off,
            Level::Light => sampled,
            Level::Heavy => make_heavy(sampled),
        }
    }

    /// Scales a count. Heavy gives at least one fault, and never fewer than were sampled.
    pub fn count(self, sampled: u64) -> u64 {
        self.scale(sampled, 0, |count| {
            let multiplied = count.max(1).saturating_mul(self.heavy_factor);
            multiplied.min(MAX_HEAVY_COUNT).max(count)
        })
    }

    /// Scales the share of cases that a fault affects, per 1,000. Heavy divides the unaffected share by its
    /// factor: with a factor of 3, a share of 100 becomes 700, because the other 900 become 300.
    pub fn share(self, per_mille: u64) -> u64 {
        self.scale(per_mille, 0, |per_mille| {
            let unaffected = 1_000_u64.saturating_sub(per_mille);
            1_000 - unaffected / self.heavy_factor
        })
    }

    /// Scales a share per 1,000 that must not cover all cases. Heavy multiplies it, but does not raise it
    /// above 500.
    pub fn thin_share(self, per_mille: u64) -> u64 {
        self.scale(per_mille, 0, |share| {
            let multiplied = share.max(1).saturating_mul(self.heavy_factor);
            multiplied.min(share.max(MAX_HEAVY_THIN_PER_MILLE))
        })
    }

    /// Scales a signed magnitude.
    pub fn size(self, sampled: i64) -> i64 {
        self.scale(sampled, 0, |sampled| sampled.saturating_mul(self.heavy_factor.cast_signed()))
    }

    /// Scales a number of copies. The first copy is not a fault, so off gives 1.
    pub fn copies(self, sampled: u32) -> u32 {
        self.scale(sampled, 1, |copies| {
            let multiplied = copies.max(2).saturating_mul(self.heavy_factor as u32);
            multiplied.min(copies.max(MAX_HEAVY_COPIES))
        })
    }

    /// Scales the N of a fault that affects every Nth case, where 0 means none. Heavy never lowers N to 1, so
    /// that some cases stay unaffected.
    pub fn every(self, sampled: u32) -> u32 {
        self.scale(sampled, 0, |interval| match interval {
            0 => HEAVY_DEFAULT_INTERVAL,
            _ => (interval / self.heavy_factor as u32).max(2).min(interval),
        })
    }
}

/// Scales the ceiling of a tolerated deviation. Heavy faults may cause it more often, so the ceiling grows by
/// the largest factor among the heavy kinds. A ceiling of 0 stays 0.
pub(super) fn scale_ceiling(scenario: &Scenario, levels: &Levels, ceiling: u64) -> u64 {
    let kinds = scenario.protection.vocabulary().keys().filter_map(|key| key.kind.as_ref());
    let heavy_kinds = kinds.filter(|kind| levels.get(kind.id) == Some(&Level::Heavy));
    let largest_factor = heavy_kinds.map(|kind| kind.heavy).max().unwrap_or(1);
    ceiling.saturating_mul(largest_factor.into())
}

#[cfg(test)]
#[path = "swarm_tests.rs"]
mod tests;
