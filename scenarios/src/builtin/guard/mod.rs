//! Command-line support for the guard protection.

pub mod judge;
