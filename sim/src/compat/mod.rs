//! Compatibility with releases 84f2efc, 90409bd and 7f357194.

mod methods;
#[doc(hidden)]
pub mod modules;
#[cfg(feature = "streams")]
#[doc(hidden)]
pub mod paths;
pub mod plan_format_1;
#[doc(hidden)]
pub mod renamed;
#[cfg(feature = "streams")]
mod streams_model;
pub mod text;
