//! Scenarios and their keys.
//!
//! A scenario describes a family of runs. Its *keys* are integer settings, which are grouped into *sections*.
//! The scenario gives each key a fixed value or a distribution (a `Draw`). To generate a plan, these are
//! sampled with seeded random streams (`Dice`).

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
    /// Its description.
    pub about: &'static str,
    /// The allowed values.
    pub range: RangeInclusive<i64>,
    /// The value used if a scenario omits the key.
    pub default: i64,
    /// The kind of fault whose amount it sets, for swarm testing.
    #[doc(hidden)]
    pub kind: Option<Kind>,
}

/// A kind of fault that swarm testing switches off in some seeds, and multiplies in others (the *heavy*
/// seeds).
#[derive(Debug)]
pub struct Kind {
    /// Its id.
    pub id: &'static str,
    /// What it is, in one sentence.
    pub about: &'static str,
    /// The factor by which a heavy seed multiplies it.
    pub heavy: u32,
    /// The paths of other keys, of which one must be enabled for this fault to occur. Empty if it needs none.
    pub with: &'static [&'static str],
}

/// A section of a scenario file. Declare one with [`section!`](crate::section).
#[derive(Clone, Copy, Debug)]
pub struct Section {
    /// Its name.
    pub name: &'static str,
    /// Its description.
    pub about: &'static str,
    /// Its keys.
    pub keys: &'static [&'static Key],
}

#[cfg(any(feature = "guard", feature = "registry", feature = "receipts", feature = "external"))]
impl Section {
    /// The keys that are declared before `key`.
    pub(crate) const fn before(self, key: &Key) -> Self {
        let mut index = 0;
        // `==` on strings is not `const`.
        while !self.keys[index].path.eq_ignore_ascii_case(key.path) {
            index += 1;
        }
        Self { keys: self.keys.split_at(index).0, ..self }
    }

    /// `key` and the keys that are declared after it.
    pub(crate) const fn starting_at(self, key: &Key) -> Self {
        Self { keys: self.keys.split_at(self.before(key).keys.len()).1, ..self }
    }
}

/// Joins sections of the same name, such as a shared section and a protection's extension of it.
pub(crate) fn merge_sections(sections: impl IntoIterator<Item = Section>) -> Vec<Section> {
    let mut merged: Vec<Section> = Vec::new();
    for section in sections {
        match merged.iter_mut().find(|earlier| earlier.name == section.name) {
            // The joined list is leaked because a section's keys must be `'static`.
            Some(earlier) => earlier.keys = [earlier.keys, section.keys].concat().leak(),
            None => merged.push(section),
        }
    }
    merged
}

/// The distributions from which plans are generated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// Its name.
    pub name: String,
    /// A one-sentence description.
    pub about: String,
    /// The protection that its nodes run.
    pub protection: Protected,
    /// The number of nodes.
    pub nodes: u32,
    /// The number of nodes for which the scenario's counts were written, such as those of bursts, extra links
    /// and faults. If `nodes` differs from it, those counts are scaled in proportion.
    pub counts_for: u32,
    /// Signature schemes, with weights.
    pub crypto: Vec<(Crypto, u32)>,
    /// Disk profiles, with weights.
    pub disk: Vec<(DiskProfile, u32)>,
    /// The value or distribution of each key that the scenario sets, by path. Other keys have their defaults.
    pub draws: BTreeMap<&'static str, Draw>,
    /// When several scenarios are run together, how many of 1,000 seeds this one gets.
    pub seeds_per_thousand: u32,
    /// How often each tolerated deviation may occur in one run.
    pub deviations: BTreeMap<String, u64>,
    /// The percentage by which each metric, such as `p99` or `flushes`, may rise when two versions of the
    /// code are compared. It does not affect runs.
    pub may_rise_percent: BTreeMap<String, u64>,
}

impl Scenario {
    /// Creates a scenario with default keys, strict disks and a keyed hash in place of signatures.
    pub fn new(name: &str, protection: Protected, nodes: u32) -> Self {
        Self {
            name: name.to_owned(),
            about: String::new(),
            protection,
            nodes,
            counts_for: nodes,
            crypto: vec![(Crypto::KeyedHash, 1)],
            disk: vec![(DiskProfile::Strict, 1)],
            draws: BTreeMap::new(),
            seeds_per_thousand: 1_000,
            deviations: BTreeMap::new(),
            may_rise_percent: BTreeMap::new(),
        }
    }

    /// The distribution of a key, or its default.
    pub fn distribution(&self, key: &Key) -> Draw {
        self.draws.get(key.path).cloned().unwrap_or(Draw::Fixed(key.default))
    }

    /// Scales a count from `counts_for` nodes to this scenario's number of nodes. A positive count never
    /// becomes zero.
    #[doc(hidden)]
    pub fn for_nodes(&self, count: u64) -> u64 {
        let scaled = u128::from(count) * u128::from(self.nodes) / u128::from(self.counts_for.max(1));
        let scaled = u64::try_from(scaled).unwrap_or(u64::MAX);
        if count == 0 { 0 } else { scaled.max(1) }
    }

    /// Samples a key.
    ///
    /// # Panics
    /// If the sampled value does not fit into `T`.
    #[doc(hidden)]
    pub fn roll<T: TryFrom<i64>>(&self, key: &Key, dice: &mut Dice) -> T {
        let value = self.draws.get(key.path).map_or(key.default, |distribution| distribution.roll(dice));
        T::try_from(value).unwrap_or_else(|_| panic!("{} is {value}", key.path))
    }
}

// Ranges that many keys share.
pub(crate) const COUNT: RangeInclusive<i64> = 0..=1_000_000;
pub(crate) const PER_MILLE: RangeInclusive<i64> = 0..=1_000;
/// Seven days.
pub(crate) const TIME_MS: RangeInclusive<i64> = 0..=604_800_000;
/// Seven days.
pub(crate) const TIME_US: RangeInclusive<i64> = 0..=604_800_000_000;
/// The range of the latency of one frame or one disk operation.
pub(crate) const WAIT_US: RangeInclusive<i64> = 0..=MAX_WAIT_US as i64;
/// The range of a size that has no upper limit.
pub(crate) const SIZE: RangeInclusive<i64> = 0..=i64::MAX;

/// Declares a section of scenario keys, each with a one-line description, a default and a range.
///
/// In the example, `WINDOW` is a static that holds the keys, `WindowKeys` is its type, and `window` is the
/// section's name in scenario files.
///
/// A key that sets the amount of a fault can add `=> "kind" x 4` after its range: swarm testing then
/// disables it or multiplies it by 4. A description of the kind may follow, and then `with KEY...` if the
/// fault also needs one of these keys of the same section.
///
/// ```
/// groundhog_sim::section! {
///     /// The replay window.
///     WINDOW WindowKeys window {
///         /// Packets between two saves.
///         save_every = 1, 0..=1_000;
///     }
/// }
///
/// assert_eq!(WINDOW.save_every.path, "window.save_every");
/// assert_eq!(WindowKeys::SECTION.keys.len(), 1);
/// ```
#[macro_export]
macro_rules! section {
    (
        #[doc = $about:literal] $(#[$attribute:ident])? $static_name:ident $type:ident $section:ident {
            $(
                #[doc = $key_about:literal]
                $key:ident = $default:expr, $range:expr
                    $(=> $kind:literal x $heavy:literal $($kind_about:literal)? $(with $($with:ident)+)?)?;
            )*
        }
    ) => {
        #[doc = $about]
        #[derive(Debug)]
        $(#[$attribute])?
        pub struct $type {
            $( #[doc = $key_about] pub $key: $crate::plan::Key, )*
        }

        #[doc = $about]
        pub static $static_name: $type = $type {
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
                keys: &[$( &$static_name.$key, )*],
            };
        }
    };
    // Internal rules. `@about` is a kind's description, which defaults to that of its key.
    (@about $key_about:literal) => { $key_about.trim_ascii() };
    (@about $key_about:literal $about:literal) => { $about };
    // `@kind` is the value of `Key::kind`: `None` unless the key has a `=> "kind"` part.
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
