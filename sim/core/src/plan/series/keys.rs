//! Declares the three keys that a scenario section of faults or bursts has in addition to its own:
//! `period_ms`, `target` and `arrivals`.
//!
//! They apply to every series of the section. A macro declares them once per section, so that
//! `crashes.period_ms` and `disks.period_ms` are separate keys.

use crate::plan::{Key, Section};

/// The values of a `target` key, in the order of [`Target::ALL`].
const TARGETS: &[&str] = &["auto", "receiver", "senders", "all-senders", "any"];

/// Which nodes of the steady traffic a fault or burst is aimed at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// The default for the kind of fault.
    Auto,
    /// The node that receives the traffic.
    Receiver,
    /// One sender at a time, in turn.
    Senders,
    /// Every sender at once.
    AllSenders,
    /// A random node or link, as without steady traffic.
    Any,
}

impl Target {
    /// Indexed by the value of a `target` key.
    pub const ALL: [Self; 5] = [Self::Auto, Self::Receiver, Self::Senders, Self::AllSenders, Self::Any];
}

/// The series keys of one section. A section whose faults choose their own place and time has only
/// `period_ms`.
pub struct SeriesKeys {
    /// A section that lists only these keys, under the name of the section that they extend.
    pub section: Section,
    pub period_ms: &'static Key,
    pub target: Option<&'static Key>,
    pub arrivals: Option<&'static Key>,
}

/// For each section name, declares a module of that name with the keys, and lists them in the static `ALL`.
/// An `aimed` section gets all three keys. An `unaimed` one, whose faults choose their own place and time,
/// gets only `period_ms`.
macro_rules! series_keys {
    (aimed: $($aimed:ident)*; unaimed: $($unaimed:ident)*;) => {
        $(mod $aimed {
            use crate::plan::keys::properties::prelude::*;

            declare! {
                /// The rate, target and timing of a section's faults or bursts.
                KEYS Keys $aimed {
                    /// If not 0, the counts of this section are rates: that many in each period of this many milliseconds.
                    period_ms = 0, TIME_MS;
                    /// With steady traffic, what this section's faults or bursts are aimed at.
                    target = 0, 0..=4, notation: Words(super::TARGETS);
                    /// With steady traffic, whether this section's faults or bursts are evenly spaced or independent.
                    arrivals = 0, 0..=1, notation: Words(crate::plan::keys::ARRIVALS);
                }
            }
        })*
        $(mod $unaimed {
            use crate::plan::keys::properties::prelude::*;

            declare! {
                /// The rate of a section's faults.
                KEYS Keys $unaimed {
                    /// If not 0, the fault counts of this section are rates: that many in each period of this many milliseconds.
                    period_ms = 0, TIME_MS;
                }
            }
        })*

        static ALL: &[SeriesKeys] = &[
            $(SeriesKeys {
                section: $aimed::Keys::SECTION,
                period_ms: &$aimed::KEYS.period_ms,
                target: Some(&$aimed::KEYS.target),
                arrivals: Some(&$aimed::KEYS.arrivals),
            },)*
            $(SeriesKeys {
                section: $unaimed::Keys::SECTION,
                period_ms: &$unaimed::KEYS.period_ms,
                target: None,
                arrivals: None,
            },)*
        ];
    };
}

// These are the names of sections in a scenario file, such as `[crashes]`.
series_keys! {
    aimed: crashes disks network clocks load stores handlers scenes peers adversaries;
    unaimed: store mail ring;
}

impl SeriesKeys {
    pub fn all() -> &'static [Self] {
        ALL
    }

    /// The keys of the section that `path` belongs to.
    pub(crate) fn for_path(path: &str) -> Option<&'static Self> {
        let name = path.split('.').next()?;
        ALL.iter().find(|keys| keys.section.name == name)
    }
}

/// Returns `sections`, followed by the section of series keys of each one that has such keys.
pub fn with_series_keys(sections: &[Section]) -> Vec<Section> {
    let is_listed = |extension: &Section| sections.iter().any(|section| section.name == extension.name);
    let extensions = ALL.iter().map(|keys| keys.section).filter(is_listed);
    sections.iter().copied().chain(extensions).collect()
}
