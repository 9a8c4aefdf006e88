//! The types of the properties of a key, and the macro that declares the simulator's own keys.

use crate::plan::Key;

/// The imports of a file that declares keys.
pub mod prelude {
    pub use super::DurationPart::*;
    pub use super::ExecSupport::*;
    pub use super::Subject::*;
    pub use super::Topology::*;
    pub use super::{Absence, DETAIL, declare};
    pub use crate::plan::Notation::*;
    pub use crate::plan::scenario::{COUNT, MESSAGE_BYTES, PER_MILLE, SIZE, TIME_MS, TIME_US, WAIT_US};
}

/// The usual reason for having no swarm kind.
pub const DETAIL: &str = "it sets a detail of faults whose amount another key sets";

/// The networks in which a key has an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    Any,
    Hubs,
    NoRing,
}

/// What the generator must choose for one fault or burst to act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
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
#[derive(Clone, Copy, Debug)]
pub enum DurationPart {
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

/// The keys that decide how long a node is away, and how soon it then fetches what it has missed.
#[derive(Clone, Copy, Debug)]
pub struct Absence {
    pub away_ms: &'static Key,
    pub fetch_every_ms: &'static Key,
}

/// Whether a key works with an external program.
#[derive(Clone, Copy, Debug)]
pub enum ExecSupport {
    Always,
    /// It needs the simulated disk, which is not used without tracing.
    IfTraced,
    /// Holds the reason, as the error message gives it.
    Never(&'static str),
}

pub const NO_DISK_ERRORS: &str = "an external program gets disk errors only from disks.errors, no_space, failed_flushes and failed_directory_flushes";
pub const NO_CASE_FOLDING: &str = "an external program sees the case sensitivity of the real file system";

/// Like [`section!`](crate::section), but a key can end with fields of [`Key`], such as
/// `, aim: Node, lasts: &[Ms(lasts_ms)]`. In them, the name of a key of the same section is a `&Key`.
#[doc(hidden)]
#[macro_export]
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
        $crate::section!(@type $about $static_name $type $section $($key_about $key)*);

        #[doc = $about]
        #[allow(unused_variables, reason = "few keys are named by others")]
        pub static $static_name: $type = {
            let $type { $($key,)* } = &$static_name;
            // `section!` only turns these names into strings, so check that they exist.
            $($($($(let _ = $with;)+)?)?)*
            $type {
                $( $key: $crate::plan::Key {
                    $($property: $value,)*
                    ..$crate::section!(
                        @key $section $key $key_about $default, $range, $($kind $heavy [$($kind_about)?] $($($with)+)?)?
                    )
                }, )*
            }
        };
    };
}
pub use declare;
