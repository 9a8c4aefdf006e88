//! Compatibility with releases 84f2efc and 90409bd.

pub mod key_notations;
#[doc(hidden)]
pub mod modules;
#[cfg(feature = "streams")]
#[doc(hidden)]
pub mod paths;
pub mod plan_format_1;
