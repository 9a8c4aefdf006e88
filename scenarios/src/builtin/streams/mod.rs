//! Command-line support for the streams protection.

pub mod bench;
pub mod judge;
#[cfg(test)]
mod loss_tests;
pub mod size;
