//! The options of a run that are not part of its plan.

use super::nondeterminism::Nondeterminism;
use crate::ledger::LedgerOptions;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// The default limit on task polls in a run, far above what any built-in scenario needs.
pub const POLL_BUDGET: u64 = 200_000_000;

/// Limits and observers for a run. They do not change its events.
pub struct RunOptions {
    /// The invariants to check, whether to hash events, and the sink that receives the timeline.
    pub ledger: LedgerOptions,
    /// The maximum number of task polls.
    pub poll_budget: u64,
    /// Set from outside to interrupt the run.
    pub stop: Arc<AtomicBool>,
    /// Updated with the run's progress, in simulated microseconds.
    pub reached_us: Arc<AtomicU64>,
    /// Nondeterminism to inject, to test the determinism check. Unlike the other options, it can change
    /// events.
    #[doc(hidden)]
    pub plant: Option<Nondeterminism>,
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
