//! What a scenario says: the distributions that plans are drawn from. Each key stands once, where it is drawn, with its
//! meaning, its default, its range and the kind of fault that it counts.
//!
//! Promise: every key has a range, so that no drawn value can be refused by the plan's format.

use super::check::MAX_WAIT_US;
use super::dice::{Dice, Draw};
use super::{Crypto, DiskProfile};
use crate::protection::Protected;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// One key of a section.
#[derive(Debug)]
pub struct Key {
    /// Its section and its name, such as `links.channels`.
    pub path: &'static str,
    /// What it means.
    pub about: &'static str,
    /// Which values it may take.
    pub range: RangeInclusive<i64>,
    /// What it is where a file leaves it out.
    pub default: i64,
    /// The kind of fault that it says the amount of.
    pub kind: Option<Kind>,
}

/// A kind of fault that swarm switches off or makes heavy.
#[derive(Debug)]
pub struct Kind {
    /// The word for it.
    pub id: &'static str,
    /// What it is, in one sentence.
    pub about: &'static str,
    /// How many times as much of it a heavy seed has.
    pub heavy: u32,
    /// Keys by their paths, of which one must say more than nothing for there to be any of it.
    pub with: &'static [&'static str],
}

/// Keys that belong together.
#[derive(Clone, Copy, Debug)]
pub struct Section {
    /// Its name.
    pub name: &'static str,
    /// What it is about.
    pub about: &'static str,
    /// Its keys.
    pub keys: &'static [&'static Key],
}

/// Joins sections of the same name. A released section cannot gain keys, so later keys are declared separately.
pub(crate) fn merged(sections: impl IntoIterator<Item = Section>) -> Vec<Section> {
    let mut merged: Vec<Section> = Vec::new();
    for section in sections {
        match merged.iter_mut().find(|earlier| earlier.name == section.name) {
            Some(earlier) => earlier.keys = [earlier.keys, section.keys].concat().leak(),
            None => merged.push(section),
        }
    }
    merged
}

/// One scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// Its name.
    pub name: String,
    /// What it is for, in one sentence.
    pub about: String,
    /// The protection that its nodes run.
    pub protection: Protected,
    /// How many nodes.
    pub nodes: u32,
    /// The number of nodes that the counts of bursts, hubs, chords and faults are written for; another number of nodes
    /// scales them in proportion.
    pub counts_for: u32,
    /// Whether signatures are real.
    pub crypto: Vec<(Crypto, u32)>,
    /// How disks keep what is not flushed.
    pub disk: Vec<(DiskProfile, u32)>,
    /// What it says of keys, by their paths; of every other the default holds.
    pub draws: BTreeMap<&'static str, Draw>,
    /// When several scenarios are run together, how many of 1,000 seeds this one gets.
    pub seeds_per_thousand: u32,
    /// How often each tolerated deviation may occur in one run.
    pub deviations: BTreeMap<String, u64>,
    /// By how many per cent a latency may rise from one version to the next, by percentile. Changes no run.
    pub may_rise_percent: BTreeMap<String, u64>,
}

impl Scenario {
    /// What it says of a key.
    pub fn draw(&self, key: &Key) -> Draw {
        self.draws.get(key.path).cloned().unwrap_or(Draw::Fixed(key.default))
    }

    /// A count of the file for this scenario's number of nodes: never zero where the file's is not.
    pub fn for_nodes(&self, count: u64) -> u64 {
        let scaled = u128::from(count) * u128::from(self.nodes) / u128::from(self.counts_for.max(1));
        u64::try_from(scaled).unwrap_or(u64::MAX).max(count.min(1))
    }

    /// One value of a key.
    ///
    /// # Panics
    /// When the type has no room for the key's range.
    pub fn roll<T: TryFrom<i64>>(&self, key: &Key, dice: &mut Dice) -> T {
        let value = self.draws.get(key.path).map_or(key.default, |draw| draw.roll(dice));
        T::try_from(value).unwrap_or_else(|_| panic!("{} is {value}", key.path))
    }
}

pub(crate) const COUNT: RangeInclusive<i64> = 0..=1_000_000;
pub(crate) const PER_MILLE: RangeInclusive<i64> = 0..=1_000;
/// Seven days.
pub(crate) const TIME_MS: RangeInclusive<i64> = 0..=604_800_000;
pub(crate) const TIME_US: RangeInclusive<i64> = 0..=604_800_000_000;
/// What one frame or one disk operation may take.
pub(crate) const WAIT_US: RangeInclusive<i64> = 0..=MAX_WAIT_US as i64;
pub(crate) const SIZE: RangeInclusive<i64> = 0..=i64::MAX;

/// A section: its keys with their meanings, defaults and ranges, and the kinds of fault that they count: the word, how many
/// times as much a heavy seed has, and what it is unless that is what the key means.
#[macro_export]
macro_rules! section {
    (
        #[doc = $about:literal] $list:ident $type:ident $section:ident {
            $(
                #[doc = $key_about:literal]
                $key:ident = $default:literal, $range:expr
                    $(=> $kind:literal x $heavy:literal $($kind_about:literal)? $(with $($with:ident)+)?)?;
            )*
        }
    ) => {
        #[doc = $about]
        #[derive(Debug)]
        pub struct $type {
            $( #[doc = $key_about] pub $key: $crate::plan::Key, )*
        }

        #[doc = $about]
        pub static $list: $type = $type {
            $( $key: $crate::plan::Key {
                path: concat!(stringify!($section), ".", stringify!($key)),
                about: $key_about.trim_ascii(),
                range: $range,
                default: $default,
                kind: $crate::section!(@kind $section $key_about, $($kind $heavy [$($kind_about)?] $($($with)+)?)?),
            }, )*
        };

        impl $type {
            /// The section.
            pub const SECTION: $crate::plan::Section = $crate::plan::Section {
                name: stringify!($section),
                about: $about.trim_ascii(),
                keys: &[$( &$list.$key, )*],
            };
        }
    };
    (@about $key_about:literal) => { $key_about.trim_ascii() };
    (@about $key_about:literal $about:literal) => { $about };
    (@kind $section:ident $key_about:literal,) => { None };
    (@kind $section:ident $key_about:literal, $id:literal $heavy:literal [$($about:literal)?] $($with:ident)*) => {
        Some($crate::plan::Kind {
            id: $id,
            about: $crate::section!(@about $key_about $($about)?),
            heavy: $heavy,
            with: &[$( concat!(stringify!($section), ".", stringify!($with)) ),*],
        })
    };
}
