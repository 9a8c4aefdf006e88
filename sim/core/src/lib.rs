//! The simulator itself, without any protection. A [`plan`] describes one run, the `world` plays it on simulated clocks,
//! links and disks, and the [`ledger`] hashes each event and passes it to the [`invariants`] and the [`metrics`]. The
//! code under test joins through [`protection::Protection`], or through the simpler [`program::Program`]. Start reading
//! at [`run::run`].
//!
//! Users import the documented modules from `groundhog_sim`. The hidden items serve Groundhog's other crates, and any release can
//! change them.

#[doc(hidden)]
pub mod accounts;
pub mod cases;
#[doc(hidden)]
pub mod executor;
#[doc(hidden)]
pub mod explore;
pub mod figures;
pub mod invariants;
#[doc(hidden)]
pub mod latency;
pub mod ledger;
pub mod metrics;
pub mod outcome;
pub mod plan;
pub mod program;
pub mod protection;
pub mod protections;
#[doc(hidden)]
pub mod quantity;
#[doc(hidden)]
pub mod random;
pub mod run;
#[cfg(test)]
mod samples;
#[doc(hidden)]
pub mod secrets;
#[doc(hidden)]
pub mod sorted;
pub mod units;
#[doc(hidden)]
pub mod untested;
#[doc(hidden)]
pub mod words;
#[doc(hidden)]
pub mod world;
