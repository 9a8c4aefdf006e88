//! The options of a run that are not part of its plan.

use super::plants::Plant;
use crate::ledger::LedgerOptions;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// Polls of tasks that a run may use: far beyond any plan of the catalogue, and seconds of real time.
pub const POLL_BUDGET: u64 = 200_000_000;

/// How a run is made, apart from what its plan says. None of it changes an event, but for a plant.
pub struct RunOptions {
    /// What the ledger checks and keeps.
    pub ledger: LedgerOptions,
    /// Polls that the run may use.
    pub poll_budget: u64,
    /// Set from outside to interrupt the run.
    pub stop: Arc<AtomicBool>,
    /// Told how far the run is, in simulated microseconds.
    pub reached_us: Arc<AtomicU64>,
    /// What is planted in it to examine the examination; nothing unless that is asked for. This alone may change events.
    pub plant: Option<Plant>,
}

impl Default for RunOptions {
    fn default() -> Self {
        Self {
            ledger: LedgerOptions::default(),
            poll_budget: POLL_BUDGET,
            stop: Arc::default(),
            reached_us: Arc::default(),
            plant: None,
        }
    }
}
