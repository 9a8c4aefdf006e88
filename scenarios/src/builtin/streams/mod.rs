//! Command-line support for the streams protection.

pub mod bench;
pub mod judge;
pub mod size;
pub mod timeline;
