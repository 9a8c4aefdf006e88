//! The built-in protections, each behind the Cargo feature of the same name, and the list that resolves their ids.
//!
//! A scenario or plan holds its protection as a value, and a run uses only that value. Tests can therefore run different
//! protections in parallel without registering them. The process-wide list is for commands, which read ids from files.

#[cfg(any(feature = "registry", feature = "receipts"))]
mod calls;
#[cfg(any(feature = "guard", feature = "registry", feature = "receipts"))]
mod edge_calls;
#[cfg(any(feature = "registry", feature = "receipts"))]
mod extra_host;
#[cfg(feature = "guard")]
pub(crate) mod guard;
#[cfg(feature = "receipts")]
pub(crate) mod receipts;
#[cfg(any(feature = "streams", feature = "guard", feature = "registry"))]
mod refusal_kinds;
pub(crate) mod registered;
#[cfg(feature = "registry")]
pub(crate) mod registry;
mod resolve;
#[cfg(any(feature = "streams", feature = "guard", feature = "registry"))]
mod retention;
#[cfg(feature = "streams")]
pub mod streams;

pub use registered::{all, register};

use crate::protection::Protected;

/// The id of the protection that makes random calls of the engines.
pub const RANDOM_CALLS: &str = "calls";

/// The protections enabled in this build.
pub fn built_in() -> Vec<Protected> {
    vec![
        #[cfg(feature = "streams")]
        streams::Streams.into(),
        #[cfg(feature = "guard")]
        crate::program::protected(guard::Guard),
        #[cfg(feature = "registry")]
        crate::program::protected(registry::Registry),
        #[cfg(feature = "receipts")]
        crate::program::protected(receipts::Receipts),
    ]
}
