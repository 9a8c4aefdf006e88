//! Reference models of the engine's link components.
//!
//! The ledger does not record the calls to these components, so each model runs beside its component and compares
//! every result. Differences go to the run's [`Audit`], which reports them as violations at the next event.

mod audit;
pub mod carrier;
pub mod defaults;
pub mod drain;
pub mod framing;
pub mod namespace;
pub mod reassembly;
pub mod references;
pub mod scheduler;
pub mod verification;

pub use audit::{Audit, Auditor, Component};
