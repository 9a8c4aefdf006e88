//! The simulator's scenario keys, each declared once with its [`Properties`].
//!
//! They are all here, because the code that reads a property must not import the protections. A built-in
//! program whose keys have no properties declares them itself, as a third party does.

mod environment;
mod faults;
#[cfg(feature = "guard")]
pub(crate) mod guard;
pub mod program;
pub(crate) mod properties;
pub mod streams;

pub use environment::*;
pub use faults::*;
pub(crate) use properties::Properties;

use super::series::keys::SeriesKeys;

/// The properties of the sections that all protections share.
pub(crate) const SHARED: &[&[Properties]] = &[
    TimeKeys::PROPERTIES,
    MachineKeys::PROPERTIES,
    LinkKeys::PROPERTIES,
    TrafficKeys::PROPERTIES,
    CrashKeys::PROPERTIES,
    DiskKeys::PROPERTIES,
    NetworkKeys::PROPERTIES,
    ClockKeys::PROPERTIES,
];

const PROGRAM: &[&[Properties]] = &[
    program::LoadKeys::PROPERTIES,
    program::StoreKeys::PROPERTIES,
    program::GuaranteeKeys::PROPERTIES,
    program::AttackKeys::PROPERTIES,
    program::ExecKeys::PROPERTIES,
    program::ServerKeys::PROPERTIES,
    #[cfg(feature = "guard")]
    guard::GuardKeys::PROPERTIES,
];

/// The properties of every key that the simulator declares.
pub(crate) fn all() -> impl Iterator<Item = &'static Properties> {
    let sections = [SHARED, PROGRAM, streams::PROPERTIES].into_iter().flatten().copied();
    sections.chain(SeriesKeys::all().iter().map(|keys| keys.properties)).flatten()
}

/// Whether a scenario that enables the key with this path sends messages.
pub fn sends_messages(path: &str) -> bool {
    all().any(|properties| properties.sends && properties.key.path == path)
}
