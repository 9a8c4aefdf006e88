//! Reference models of the engine's link components.
//!
//! The ledger does not record the calls to these components, so each model runs beside its component and
//! compares every result. The run's [`Audit`] queues the differences, and the checkers receive them after the
//! next event.

mod audit;
pub(crate) mod carrier;
pub(crate) mod defaults;
pub(crate) mod drain;
pub(crate) mod framing;
pub(crate) mod limits;
pub(crate) mod namespace;
pub mod reassembly;
pub(crate) mod references;
pub(crate) mod scheduler;
pub(crate) mod verification;

pub use audit::{Audit, AuditResult, Auditor, Component};
