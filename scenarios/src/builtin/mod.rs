//! Commands and output specific to the four built-in protections. It builds on `support` and `runner`.

pub mod guard;
pub mod receipts;
pub mod registry;
pub mod streams;

/// Installs the hooks through which the lower layers call this one.
pub fn register() {
    crate::runner::timeline::DESCRIBER.get_or_init(|| streams::timeline::describe);
}
