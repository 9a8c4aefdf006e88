//! The built-in protections, each behind the Cargo feature of the same name.

#[cfg(feature = "guard")]
pub mod guard;
#[cfg(feature = "receipts")]
pub mod receipts;
#[cfg(feature = "registry")]
pub mod registry;
#[cfg(feature = "streams")]
pub mod streams;
