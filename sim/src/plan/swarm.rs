//! Swarm testing: each seed sets each kind of fault to off, light or heavy.
//!
//! A run with a little of everything finds few bugs, because one kind of fault hides the effects of another.
//! For example, if nodes crash constantly, no incarnation lasts long enough to lose a marker.
//!
//! A kind is a scenario key that declares a scaling factor. Light uses the scenario's own value. Swarm never
//! adds a kind that the scenario's author has left out.
//!
//! A level depends only on the seed and the kind, and does not change the random values of other kinds.
//! Without swarm, every kind is light.

use super::dice::Dice;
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
    /// Several times as much, and never none.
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

/// The levels that one seed of a scenario has under swarm.
pub fn levels(scenario: &Scenario, seed: u64) -> Levels {
    let keys = scenario.protection.vocabulary().keys().filter(|key| occurs(scenario, key));
    let kinds = keys.filter_map(|key| key.kind.as_ref());
    kinds.map(|kind| (kind.id.to_owned(), level(seed, kind.id))).collect()
}

fn level(seed: u64, kind: &str) -> Level {
    // Keyed by name, so that adding a kind does not change the levels of the others.
    Dice::new(seed, &format!("swarm {kind}"), 0).weighted(&WEIGHTS)
}

/// Whether a key is enabled in some seed of the scenario, together with one of the keys that it depends on.
fn occurs(scenario: &Scenario, key: &Key) -> bool {
    // The value that means no fault is usually 0. For copies it is 1, and for the share of ordered channels
    // it is 1,000.
    let none = if key.path == "links.ordered_per_mille" { 1_000 } else { (*key.range.start()).max(0) };
    let with = key.kind.as_ref().map_or(&[][..], |kind| kind.with);
    let is_enabled = |other: &Key| with.contains(&other.path) && occurs(scenario, other);
    scenario.draw(key).bounds() != (none, none)
        && (with.is_empty() || scenario.protection.vocabulary().keys().any(is_enabled))
}

/// Scales the sampled values of one kind of fault by its swarm level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Intensity {
    level: Level,
    heavy: u64,
}

impl Intensity {
    /// The intensity of the kind of fault that a key controls.
    pub(super) fn of(levels: &Levels, key: &Key) -> Self {
        let kind = key.kind.as_ref().unwrap_or_else(|| panic!("{} is not a fault count", key.path));
        let level = levels.get(kind.id).copied().unwrap_or(Level::Light);
        Self { level, heavy: kind.heavy.into() }
    }

    /// Whether this kind of fault is disabled.
    pub fn is_off(self) -> bool {
        self.level == Level::Off
    }

    /// Returns `off`, the sampled value or its heavy form, depending on the level.
    fn scale<T>(self, drawn: T, off: T, heavy: impl FnOnce(T) -> T) -> T {
        match self.level {
            Level::Off => off,
            Level::Light => drawn,
            Level::Heavy => heavy(drawn),
        }
    }

    /// Scales a count.
    pub fn count(self, drawn: u64) -> u64 {
        self.scale(drawn, 0, |drawn| drawn.max(1).saturating_mul(self.heavy).min(MAX_HEAVY_COUNT).max(drawn))
    }

    /// Scales a share per 1,000. Heavy divides the unaffected share by its factor.
    pub fn share(self, per_mille: u64) -> u64 {
        self.scale(per_mille, 0, |per_mille| 1_000 - 1_000_u64.saturating_sub(per_mille) / self.heavy)
    }

    /// Scales a share per 1,000 that must not cover all cases. Heavy multiplies it, but does not raise it
    /// above 500.
    pub fn thin_share(self, per_mille: u64) -> u64 {
        let heavy = |share: u64| share.max(1).saturating_mul(self.heavy).min(share.max(500));
        self.scale(per_mille, 0, heavy)
    }

    /// Scales a signed magnitude.
    pub fn size(self, drawn: i64) -> i64 {
        self.scale(drawn, 0, |drawn| drawn.saturating_mul(self.heavy.cast_signed()))
    }

    /// Scales a number of copies. The first copy is not a fault, so off gives 1.
    pub fn copies(self, drawn: u32) -> u32 {
        let heavy = |copies: u32| copies.max(2).saturating_mul(self.heavy as u32).min(copies.max(100));
        self.scale(drawn, 1, heavy)
    }

    /// Scales the N of a fault that affects every Nth case, where 0 means none. Heavy never lowers N to 1, so
    /// that some callers still wait for their answers.
    pub fn every(self, drawn: u32) -> u32 {
        self.scale(drawn, 0, |every| match every {
            0 => 4,
            every => (every / self.heavy as u32).max(2).min(every),
        })
    }
}

/// Scales the ceiling of a tolerated deviation by the largest factor among the heavy kinds, which may cause
/// it that much more often. A ceiling of 0 stays 0.
pub(super) fn ceiling(scenario: &Scenario, levels: &Levels, drawn: u64) -> u64 {
    let kinds = scenario.protection.vocabulary().keys().filter_map(|key| key.kind.as_ref());
    let heavy = kinds.filter(|kind| levels.get(kind.id) == Some(&Level::Heavy)).map(|kind| kind.heavy);
    drawn.saturating_mul(heavy.max().unwrap_or(1).into())
}

#[cfg(all(test, feature = "streams"))]
#[path = "swarm_tests.rs"]
mod tests;
