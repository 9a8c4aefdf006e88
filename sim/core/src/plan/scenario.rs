//! Scenarios and their keys.
//!
//! A scenario describes a family of runs. Its *keys* are integer settings, which are grouped into *sections*.
//! The scenario gives each key a fixed value or a distribution (a `Draw`). To generate a plan, these are
//! sampled with seeded random streams (`Dice`).

use super::check::MAX_WAIT_US;
use super::dice::{Dice, Draw};
use super::groups::Network;
use super::keys::program::{ATTACKS, LOAD};
use super::keys::properties::{Absence, DurationPart, ExecSupport, Subject, Topology};
use super::message_limits::MAX_MESSAGE_BYTES;
use super::script::Script;
use super::stalls::Stalls;
use super::traffic::Flow;
use super::traffic::log::Log;
use super::{Crypto, DiskProfile, Notation};
use crate::protection::Protected;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, PoisonError};

/// One key of a section.
pub struct Key {
    /// Its section and its name, such as `links.channels`.
    pub path: &'static str,
    /// Its description.
    pub about: &'static str,
    /// The allowed values.
    pub range: RangeInclusive<i64>,
    /// The value used if a scenario omits the key.
    pub default: i64,
    /// Describes the default, if omitting the key is not always the same as setting it to `default`.
    #[doc(hidden)]
    pub varying_default: Option<&'static str>,
    /// The kind of fault whose amount it sets, for swarm testing.
    pub kind: Option<Kind>,
    /// How its value is written.
    pub notation: Notation,
    /// It is reported as unused unless one of these keys is on, or a fault occurs that `lasts` by it. The
    /// report suggests the first.
    #[doc(hidden)]
    pub needs: &'static [&'static Key],
    /// A second list, of which one key must be on as well.
    #[doc(hidden)]
    pub also_needs: &'static [&'static Key],
    /// A value that turns it on, if [`example_value`](super::keys::example_value) would not find a useful one.
    #[doc(hidden)]
    pub example: Option<&'static str>,
    /// It is reported as unused in any other network.
    #[doc(hidden)]
    pub topology: Topology,
    /// What the faults or bursts that it counts are aimed at under steady traffic.
    #[doc(hidden)]
    pub aim: Subject,
    /// The parts that add up to the duration of one aimed fault or burst. The run is lengthened to hold it.
    #[doc(hidden)]
    pub lasts: &'static [DurationPart],
    /// If it counts the waves of a flood: the number of attackers, without whom none occurs. Waves do not scale with the nodes.
    #[doc(hidden)]
    pub flooders: Option<&'static Key>,
    /// If it counts periods in which a node is away.
    #[doc(hidden)]
    pub absence: Option<Absence>,
    /// Whether enabling it makes a scenario send messages.
    pub sends: bool,
    /// Whether it may be positive for an external program.
    #[doc(hidden)]
    pub exec: ExecSupport,
    /// Why it has no swarm kind. A test requires either of every key in a section of faults.
    #[doc(hidden)]
    pub no_swarm: &'static str,
}

impl Key {
    /// Creates an integer key. [`section!`](crate::section) calls this.
    pub const fn new(
        path: &'static str,
        about: &'static str,
        range: RangeInclusive<i64>,
        default: i64,
        kind: Option<Kind>,
    ) -> Self {
        Self {
            path,
            about,
            range,
            default,
            varying_default: None,
            kind,
            notation: Notation::Integer,
            needs: &[],
            also_needs: &[],
            example: None,
            topology: Topology::Any,
            aim: Subject::Unplaced,
            lasts: &[],
            flooders: None,
            absence: None,
            sends: false,
            exec: ExecSupport::Always,
            no_swarm: "",
        }
    }

    /// The key of a field in a list of entries, such as `script.4.down_us`. A key must be `'static`, so each
    /// distinct one is leaked once.
    pub(crate) fn of_entry(path: String, range: RangeInclusive<i64>, notation: Notation) -> &'static Self {
        static KEYS: Mutex<BTreeMap<(String, i64, i64), &Key>> = Mutex::new(BTreeMap::new());
        let mut keys = KEYS.lock().unwrap_or_else(PoisonError::into_inner);
        keys.entry((path, *range.start(), *range.end())).or_insert_with_key(|(path, ..)| {
            Box::leak(Box::new(Self { notation, ..Self::new(path.clone().leak(), "", range, 0, None) }))
        })
    }

    /// Formats a stored value the way `--set` accepts it, such as `5.55` or `poisson`.
    pub fn format(&self, value: i64) -> String {
        self.notation.format(value)
    }

    /// Whether setting it confines the random clock faults. The keys of a third party have no properties, so the
    /// name decides.
    pub fn is_clock_tolerance(&self) -> bool {
        self.path.ends_with(".clock_tolerance_ms")
    }

    /// Whether setting it to its default never changes a run.
    pub fn has_fixed_default(&self) -> bool {
        self.varying_default.is_none() && !self.is_clock_tolerance()
    }

    /// What applies if a scenario omits it.
    pub fn describe_default(&self) -> String {
        match self.varying_default {
            Some(description) => description.to_owned(),
            None if self.is_clock_tolerance() => "unset".to_owned(),
            None => self.format(self.default),
        }
    }
}

/// Keys refer to each other, so this shows only the path.
impl fmt::Debug for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.path)
    }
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

impl Section {
    /// The keys that are declared before `key`.
    #[doc(hidden)]
    pub const fn before(self, key: &Key) -> Self {
        let mut index = 0;
        // `==` on strings is not `const`.
        while !self.keys[index].path.eq_ignore_ascii_case(key.path) {
            index += 1;
        }
        Self { keys: self.keys.split_at(index).0, ..self }
    }

    /// `key` and the keys that are declared after it.
    #[doc(hidden)]
    pub const fn starting_at(self, key: &Key) -> Self {
        Self { keys: self.keys.split_at(self.before(key).keys.len()).1, ..self }
    }
}

/// Joins sections of the same name, such as a shared section and a protection's extension of it.
pub fn merge_sections(sections: impl IntoIterator<Item = Section>) -> Vec<Section> {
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
    /// The actions and faults at given nodes and times.
    pub script: Script,
    /// Who sends to whom in `traffic.flows`. Their numbers are in `draws`.
    pub flows: Vec<Flow>,
    /// Its groups, and the links between them.
    #[doc(hidden)]
    pub network: Network,
    /// Whether its plans mark the group of each node.
    pub records_roles: bool,
    /// Whether `time.fit_faults` is on only because a setting gives the duration of a fault.
    pub is_fitting_implied: bool,
    /// The value of `machines.stalls_us`.
    pub stalls: Stalls,
    /// The log that is its load.
    pub log: Option<Arc<Log>>,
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
            script: Script::default(),
            flows: Vec::new(),
            network: Network::default(),
            records_roles: false,
            is_fitting_implied: false,
            stalls: Default::default(),
            log: None,
            seeds_per_thousand: 1_000,
            deviations: BTreeMap::new(),
            may_rise_percent: BTreeMap::new(),
        }
    }

    /// The distribution of a key, or its default.
    pub fn distribution(&self, key: &Key) -> Draw {
        self.get(key.path).cloned().unwrap_or(Draw::Fixed(key.default))
    }

    /// The value that it gives a key, or a field of its script such as `script.4.down_us`.
    pub fn get(&self, path: &str) -> Option<&Draw> {
        self.draws.get(path).or_else(|| self.script.value(path))
    }

    /// Turns off each kind of random load that it does not ask for, because it describes its own load.
    pub(crate) fn drop_random_load(&mut self) {
        for load in [&LOAD.bursts, &LOAD.after_quiesce_bursts, &LOAD.replays, &ATTACKS.number_gaps_every] {
            if self.protection.vocabulary().keys().any(|key| key.path == load.path) {
                self.draws.entry(load.path).or_insert(Draw::Fixed(0));
            }
        }
    }

    /// Scales a count from `counts_for` nodes to this scenario's number of nodes. A positive count never
    /// becomes zero.
    pub fn for_nodes(&self, count: u64) -> u64 {
        let scaled = u128::from(count) * u128::from(self.nodes) / u128::from(self.counts_for.max(1));
        let scaled = u64::try_from(scaled).unwrap_or(u64::MAX);
        if count == 0 { 0 } else { scaled.max(1) }
    }

    /// Samples a key.
    ///
    /// # Panics
    /// If the sampled value does not fit into `T`.
    pub fn roll<T: TryFrom<i64>>(&self, key: &Key, dice: &mut Dice) -> T {
        let value = self.draws.get(key.path).map_or(key.default, |distribution| distribution.roll(dice));
        T::try_from(value).unwrap_or_else(|_| panic!("{} is {value}", key.path))
    }
}

// Ranges that many keys share.
pub const COUNT: RangeInclusive<i64> = 0..=1_000_000;
pub const PER_MILLE: RangeInclusive<i64> = 0..=1_000;
/// Seven days.
pub const TIME_MS: RangeInclusive<i64> = 0..=604_800_000;
/// Seven days.
pub const TIME_US: RangeInclusive<i64> = 0..=604_800_000_000;
/// The range of the latency of one frame or one disk operation.
pub const WAIT_US: RangeInclusive<i64> = 0..=MAX_WAIT_US as i64;
pub const MESSAGE_BYTES: RangeInclusive<i64> = 1..=MAX_MESSAGE_BYTES as i64;
/// The range of a size that has no upper limit.
pub const SIZE: RangeInclusive<i64> = 0..=i64::MAX;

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
        #[doc = $about:literal] $static_name:ident $type:ident $section:ident {
            $(
                #[doc = $key_about:literal]
                $key:ident = $default:expr, $range:expr
                    $(=> $kind:literal x $heavy:literal $($kind_about:literal)? $(with $($with:ident)+)?)?;
            )*
        }
    ) => {
        $crate::section!(@type $about $static_name $type $section $($key_about $key)*);

        #[doc = $about]
        pub static $static_name: $type = $type {
            $( $key: $crate::section!(
                @key $section $key $key_about $default, $range, $($kind $heavy [$($kind_about)?] $($($with)+)?)?
            ), )*
        };
    };
    (@type $about:literal $static_name:ident $type:ident $section:ident $($key_about:literal $key:ident)*) => {
        #[doc = $about]
        #[derive(Debug)]
        pub struct $type {
            $( #[doc = $key_about] pub $key: $crate::plan::Key, )*
        }

        impl $type {
            /// The section.
            pub const SECTION: $crate::plan::Section = $crate::plan::Section {
                name: stringify!($section),
                about: $about.trim_ascii(),
                keys: &[$( &$static_name.$key, )*],
            };
        }
    };
    (@key $section:ident $key:ident $about:literal $default:expr, $range:expr, $($kind:tt)*) => {
        $crate::plan::Key::new(
            concat!(stringify!($section), ".", stringify!($key)),
            $about.trim_ascii(),
            $range,
            $default,
            $crate::section!(@kind $section $about, $($kind)*),
        )
    };
    // `@about` is a kind's description, which defaults to that of its key.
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
