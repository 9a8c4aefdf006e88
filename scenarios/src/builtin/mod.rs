//! Commands and output specific to the four built-in protections. It builds on `support` and `runner`.

#[cfg(test)]
mod codec_fuzz_tests;
pub mod guard;
#[cfg(test)]
mod judge_fuzz_tests;
pub mod receipts;
pub mod registry;
pub mod streams;

/// Installs the hooks through which the lower layers call this one.
pub fn register() {
    crate::runner::timeline::DESCRIBER.get_or_init(|| streams::timeline::describe);
}
