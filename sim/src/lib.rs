//! The world that nodes live in: it knows the engine, and nothing of scenarios or reports.
//!
//! Promise: `plan -> outcome` is a function. The same plan gives the same events, bit for bit, in any process.

pub mod accounts;
pub mod cases;
mod compat;
pub mod draw;
pub mod executor;
pub mod explore;
pub mod figures;
pub mod invariants;
pub mod latency;
pub mod ledger;
pub mod metrics;
pub mod outcome;
pub mod plan;
pub mod program;
pub mod protection;
pub mod protections;
mod recovery;
pub mod run;
pub mod units;
pub mod words;
pub mod world;

#[doc(hidden)]
pub use crate::compat::modules::ring;
#[cfg(feature = "streams")]
#[doc(hidden)]
pub use crate::compat::paths::root::*;
pub use plan::traffic;
#[cfg(feature = "guard")]
pub use protections::guard;
#[cfg(feature = "receipts")]
pub use protections::receipts;
#[cfg(feature = "registry")]
pub use protections::registry;
#[cfg(feature = "streams")]
pub use protections::streams;
