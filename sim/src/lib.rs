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
#[cfg(feature = "guard")]
pub mod guard;
pub mod invariants;
pub mod latency;
pub mod ledger;
pub mod metrics;
pub mod outcome;
pub mod plan;
pub mod program;
pub mod protection;
#[cfg(feature = "receipts")]
pub mod receipts;
mod recovery;
#[cfg(feature = "registry")]
pub mod registry;
pub mod ring;
pub mod run;
#[cfg(feature = "streams")]
pub mod streams;
pub mod traffic;
pub mod units;
pub mod words;
pub mod world;

#[cfg(feature = "streams")]
#[doc(hidden)]
pub use crate::compat::paths::root::*;
