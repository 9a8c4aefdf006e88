//! Compatibility with release 84f2efc.

#[cfg(feature = "streams")]
#[doc(hidden)]
pub mod paths;
pub mod plan_format_1;
