//! Commands and output specific to the four built-in protections.

#[cfg(test)]
mod codec_fuzz_tests;
mod diskless;
pub mod guard;
pub mod isolation;
#[cfg(test)]
mod judge_fuzz_tests;
pub mod real_cost;
pub mod receipts;
pub mod registry;
pub mod state;
pub mod store;
pub mod streams;
