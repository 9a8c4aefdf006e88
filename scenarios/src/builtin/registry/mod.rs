//! Command-line support for the registry protection.

pub mod judge;
