//! Swarm: in each seed each kind of fault is off, light or heavy, for a run that does a little of everything finds little.
//! What one kind does hides what another would have shown: where nodes die all the time, no life is long enough for a
//! marker to be lost in it.
//!
//! A kind is a key of the scenario, and what it is scaled by stands beside it. Light is what the scenario says. Swarm adds
//! no kind that the scenario does not have: that a scenario leaves one out is a decision of its author's.
//!
//! Promise: a level is drawn by seed and kind alone, and nothing else is drawn by it: one kind's level moves no other
//! kind's draws. Without swarm every kind is light, and a plan is what it was before there was swarm.

use super::dice::Dice;
use super::scenario::{Key, Scenario};
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};

/// How much of one kind of fault a seed has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// None.
    Off,
    /// What the scenario says.
    Light,
    /// Several times as much, and never none.
    Heavy,
}

/// Something of each kind of fault, by the words for the kinds and in their order.
pub type PerKind<T> = IndexMap<String, T, FxBuildHasher>;

/// What a seed has of each kind of fault that its scenario has; empty without swarm.
pub type Levels = PerKind<Level>;

/// How often each level is drawn.
const WEIGHTS: [(Level, u32); 3] = [(Level::Off, 1), (Level::Light, 1), (Level::Heavy, 2)];

/// A count that a scenario drives this far is made no heavier: a plan has a most of everything.
const MOST: u64 = 10_000;

/// The levels that one seed of a scenario has under swarm.
pub fn levels(scenario: &Scenario, seed: u64) -> Levels {
    let keys = scenario.protection.vocabulary().keys().filter(|key| occurs(scenario, key));
    let kinds = keys.filter_map(|key| key.kind.as_ref());
    kinds.map(|kind| (kind.id.to_owned(), level(seed, kind.id))).collect()
}

fn level(seed: u64, kind: &str) -> Level {
    // By name, so that a new kind moves no level of another.
    Dice::new(seed, &format!("swarm {kind}"), 0).weighted(&WEIGHTS)
}

/// Whether some seed of the scenario has any of what a key counts, and of one of the keys that it needs.
fn occurs(scenario: &Scenario, key: &Key) -> bool {
    // Most counts begin at 0, and copies at the first one; of channels the key counts those that keep their order.
    let none = if key.path == "links.ordered_per_mille" { 1_000 } else { (*key.range.start()).max(0) };
    let with = key.kind.as_ref().map_or(&[][..], |kind| kind.with);
    let is_there = |other: &Key| with.contains(&other.path) && occurs(scenario, other);
    scenario.draw(key).bounds() != (none, none)
        && (with.is_empty() || scenario.protection.vocabulary().keys().any(is_there))
}

/// What one seed makes of what is drawn for one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Intensity {
    level: Level,
    heavy: u64,
}

impl Intensity {
    /// What these levels make of the kind that a key counts.
    pub(super) fn of(levels: &Levels, key: &Key) -> Self {
        let kind = key.kind.as_ref().unwrap_or_else(|| panic!("{} is not a fault count", key.path));
        let level = levels.get(kind.id).copied().unwrap_or(Level::Light);
        Self { level, heavy: kind.heavy.into() }
    }

    /// Whether there is none of it.
    pub fn is_off(self) -> bool {
        self.level == Level::Off
    }

    /// What is drawn, unless there is none of it, or several times as much.
    fn of_drawn<T>(self, drawn: T, off: T, heavy: impl FnOnce(T) -> T) -> T {
        match self.level {
            Level::Off => off,
            Level::Light => drawn,
            Level::Heavy => heavy(drawn),
        }
    }

    /// Of things that are counted.
    pub fn count(self, drawn: u64) -> u64 {
        self.of_drawn(drawn, 0, |drawn| drawn.max(1).saturating_mul(self.heavy).min(MOST).max(drawn))
    }

    /// Of a share in thousandths that strikes: heavy spares so many times fewer.
    pub fn share(self, per_mille: u64) -> u64 {
        self.of_drawn(per_mille, 0, |per_mille| 1_000 - 1_000_u64.saturating_sub(per_mille) / self.heavy)
    }

    /// Of a share in thousandths of which everything would be too much.
    pub fn thin_share(self, per_mille: u64) -> u64 {
        let heavy = |share: u64| share.max(1).saturating_mul(self.heavy).min(share.max(500));
        self.of_drawn(per_mille, 0, heavy)
    }

    /// Of a size in either direction.
    pub fn size(self, drawn: i64) -> i64 {
        self.of_drawn(drawn, 0, |drawn| drawn.saturating_mul(self.heavy.cast_signed()))
    }

    /// Of copies of which the first is no fault.
    pub fn copies(self, drawn: u32) -> u32 {
        let heavy = |copies: u32| copies.max(2).saturating_mul(self.heavy as u32).min(copies.max(100));
        self.of_drawn(drawn, 1, heavy)
    }

    /// Of what strikes every this-many-th, 0 for none. Heavy never strikes all: somebody has to wait for an answer.
    pub fn every(self, drawn: u32) -> u32 {
        self.of_drawn(drawn, 0, |every| match every {
            0 => 4,
            every => (every / self.heavy as u32).max(2).min(every),
        })
    }
}

/// The ceiling of a tolerated deviation in a seed with these levels: where a kind is heavy, what it licenses may be met
/// as many times as often. What must never be met may not be met here either.
pub(super) fn ceiling(scenario: &Scenario, levels: &Levels, drawn: u64) -> u64 {
    let kinds = scenario.protection.vocabulary().keys().filter_map(|key| key.kind.as_ref());
    let heavy = kinds.filter(|kind| levels.get(kind.id) == Some(&Level::Heavy)).map(|kind| kind.heavy);
    drawn.saturating_mul(heavy.max().unwrap_or(1).into())
}

#[cfg(all(test, feature = "streams"))]
#[path = "swarm_tests.rs"]
mod tests;
