//! What the simulator knows about a key besides its default and range, and the macro that declares both.

use crate::plan::{Key, Notation};

/// The imports of a file that declares keys.
pub(in crate::plan) mod prelude {
    pub(crate) use super::DurationPart::*;
    pub(crate) use super::ExecSupport::*;
    pub(crate) use super::Subject::*;
    pub(crate) use super::Topology::*;
    pub(crate) use super::{DETAIL, declare};
    pub(crate) use crate::plan::Notation::*;
    pub(crate) use crate::plan::scenario::{COUNT, PER_MILLE, SIZE, TIME_MS, TIME_US, WAIT_US};
}

/// The properties of one key. Except for `notation`, they also apply to a third party's key with the same
/// path.
pub(crate) struct Properties {
    pub key: &'static Key,
    /// How its value is written.
    pub notation: Notation,
    /// It is reported as unused unless one of these keys is on, or a fault occurs that `lasts` by it. The
    /// report suggests the first.
    pub needs: &'static [&'static Key],
    /// A second list, of which one key must be on as well.
    pub also_needs: &'static [&'static Key],
    /// A value that turns it on, if [`example_value`](super::example_value) would not find a useful one.
    pub example: Option<&'static str>,
    /// It is reported as unused in any other network.
    pub topology: Topology,
    /// What the faults or bursts that it counts are aimed at under steady traffic.
    pub aim: Subject,
    /// The parts that add up to the duration of one aimed fault or burst. The run is lengthened to hold it.
    pub lasts: &'static [DurationPart],
    /// Whether enabling it makes a scenario send messages.
    pub sends: bool,
    /// Whether it may be positive for an external program.
    #[cfg_attr(not(feature = "external"), allow(dead_code))]
    pub exec: ExecSupport,
    /// Why it has no swarm kind. A test requires either of every key in a section of faults.
    #[cfg_attr(not(all(test, feature = "streams")), allow(dead_code))]
    pub no_swarm: &'static str,
}

impl Properties {
    /// The properties of a key that declares none.
    pub const fn plain(key: &'static Key) -> Self {
        Self {
            key,
            notation: Notation::Integer,
            needs: &[],
            also_needs: &[],
            example: None,
            topology: Topology::Any,
            aim: Subject::Unplaced,
            lasts: &[],
            sends: false,
            exec: ExecSupport::Always,
            no_swarm: "",
        }
    }
}

/// The usual reason for having no swarm kind.
pub(crate) const DETAIL: &str = "it sets a detail of faults whose amount another key sets";

/// The networks in which a key has an effect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Topology {
    Any,
    Hubs,
    NoRing,
}

/// What the generator must choose for one fault or burst to act on.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    Node,
    Link,
    /// Extra messages from a sender to the receiver.
    Burst,
    /// An attack on the receiver. Only its time is chosen in advance.
    Attack,
    /// Not aimed at steady traffic: its generator chooses both target and time.
    Unplaced,
}

/// One part of the duration of a fault or burst.
#[derive(Clone, Copy)]
pub(crate) enum DurationPart {
    /// A time in milliseconds.
    Ms(&'static Key),
    /// A time in microseconds.
    Us(&'static Key),
    /// A number of messages times their interval in microseconds.
    Messages(&'static Key, &'static Key),
}

impl DurationPart {
    pub fn uses(self, key: &Key) -> bool {
        match self {
            Self::Ms(time) | Self::Us(time) => time.path == key.path,
            Self::Messages(count, interval) => count.path == key.path || interval.path == key.path,
        }
    }
}

/// Whether a key works with an external program.
#[derive(Clone, Copy)]
#[cfg_attr(not(feature = "external"), allow(dead_code))]
pub(crate) enum ExecSupport {
    Always,
    /// It needs the simulated disk, which is not used without tracing.
    IfTraced,
    /// Holds the reason, as the error message gives it.
    Never(&'static str),
}

pub(crate) const NO_DISK_ERRORS: &str = "an external program gets disk errors only from disks.errors, no_space, failed_flushes and failed_directory_flushes";
pub(crate) const NO_CASE_FOLDING: &str =
    "an external program sees the case sensitivity of the real file system";

/// Like [`section!`](crate::section), but a key can end with fields of [`Properties`], such as
/// `, aim: Node, lasts: &[Ms(lasts_ms)]`. In them, the name of a key of the same section is a `&Key`.
macro_rules! declare {
    (
        #[doc = $about:literal] $static_name:ident $type:ident $section:ident {
            $(
                #[doc = $key_about:literal]
                $key:ident = $default:expr, $range:expr
                    $(=> $kind:literal x $heavy:literal $($kind_about:literal)? $(with $($with:ident)+)?)?
                    $(, $property:ident: $value:expr)*;
            )*
        }
    ) => {
        $crate::section! {
            #[doc = $about] #[non_exhaustive] $static_name $type $section {
                $(
                    #[doc = $key_about]
                    $key = $default, $range $(=> $kind x $heavy $($kind_about)? $(with $($with)+)?)?;
                )*
            }
        }

        impl $type {
            pub(crate) const PROPERTIES: &[$crate::plan::keys::Properties] = {
                use $crate::plan::keys::Properties;
                let $type { $($key,)* } = &$static_name;
                // `section!` only turns these names into strings, so check that they exist.
                $($($($(let _ = $with;)+)?)?)*
                &[$( Properties { $($property: $value,)* ..Properties::plain($key) }, )*]
            };
        }
    };
}
pub(crate) use declare;
