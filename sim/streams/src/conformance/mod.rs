//! Reference models of the engine's link components.
//!
//! The ledger does not record the calls to these components, so each model runs beside its component and
//! compares every result. The run's [`Audit`] queues the differences, and the checkers receive them after the
//! next event.

mod audit;
pub mod carrier;
pub mod defaults;
pub mod drain;
pub mod framing;
pub mod limits;
pub mod namespace;
pub mod reassembly;
pub mod references;
pub mod scheduler;
pub mod verification;

pub use audit::{Audit, AuditResult, Auditor, Component};
