//! Stops the generation of a plan that turns out too large.
//!
//! Generators have no way to fail, and a protection brings its own. So reaching the limit unwinds the stack,
//! without running the panic hook.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU64, Ordering};

/// Counts the steps of one generation. A step is a requested item, a random stream or an action.
#[derive(Debug)]
pub(crate) struct WorkLimit {
    /// Atomic because values are sampled through shared references.
    remaining_steps: AtomicU64,
}

struct LimitReached;

impl WorkLimit {
    pub(super) const fn none() -> Self {
        Self { remaining_steps: AtomicU64::new(u64::MAX) }
    }

    /// Runs `generate`. Returns `None` if it spends more than `max_steps`.
    pub(super) fn enforce<T>(max_steps: u64, generate: impl FnOnce(Self) -> T) -> Option<T> {
        let limit = Self { remaining_steps: AtomicU64::new(max_steps) };
        match catch_unwind(AssertUnwindSafe(|| generate(limit))) {
            Ok(generated) => Some(generated),
            Err(payload) if payload.is::<LimitReached>() => None,
            Err(panic) => resume_unwind(panic),
        }
    }

    pub fn spend(&self, steps: u64) {
        match self.remaining_steps.load(Ordering::Relaxed) {
            u64::MAX => {}
            remaining if remaining < steps => resume_unwind(Box::new(LimitReached)),
            remaining => self.remaining_steps.store(remaining - steps, Ordering::Relaxed),
        }
    }
}
