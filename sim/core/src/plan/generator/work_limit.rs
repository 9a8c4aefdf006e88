//! Stops the generation of a plan that turns out too large.
//!
//! Generators have no way to fail, and a protection brings its own. So reaching the limit unwinds the stack,
//! without running the panic hook.

use crate::plan::PlanError;
use crate::plan::check::{MAX_ACTIONS, MAX_FAULTS};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU64, Ordering};

/// Counts the steps of one generation. A step is a requested item, a random stream or an action.
#[derive(Debug)]
pub struct WorkLimit {
    /// Atomic because values are sampled through shared references.
    remaining_steps: AtomicU64,
    /// Whether a caller catches the unwinding. If not, nothing is limited.
    is_enforced: bool,
}

struct LimitReached(String);

impl WorkLimit {
    pub(super) const fn none() -> Self {
        Self { remaining_steps: AtomicU64::new(u64::MAX), is_enforced: false }
    }

    /// Runs `generate`. Fails as soon as it has spent more than `max_steps`, or produced more than a plan may
    /// hold.
    pub(super) fn enforce<T>(max_steps: u64, generate: impl FnOnce(Self) -> T) -> Result<T, PlanError> {
        let limit = Self { remaining_steps: AtomicU64::new(max_steps), is_enforced: true };
        catch_unwind(AssertUnwindSafe(|| generate(limit))).map_err(|payload| {
            match payload.downcast::<LimitReached>() {
                Ok(reached) => PlanError::wrong("plan", reached.0),
                Err(panic) => resume_unwind(panic),
            }
        })
    }

    pub fn spend(&self, steps: u64) {
        match self.remaining_steps.load(Ordering::Relaxed) {
            u64::MAX => {}
            remaining if remaining < steps => stop("generating it takes too many steps".to_owned()),
            remaining => self.remaining_steps.store(remaining - steps, Ordering::Relaxed),
        }
    }

    /// Stops if a plan cannot hold `count` actions.
    pub fn check_actions(&self, count: usize) {
        self.check(count, MAX_ACTIONS, "actions");
    }

    /// Stops if a plan cannot hold `count` faults.
    pub fn check_faults(&self, count: usize) {
        self.check(count, MAX_FAULTS, "faults");
    }

    /// Stops if a plan cannot hold `count` occurrences of one fault or burst.
    pub fn check_occurrences(&self, count: u64) {
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        self.check(count, MAX_ACTIONS.max(MAX_FAULTS), "actions or faults");
    }

    fn check(&self, count: usize, limit: usize, items: &str) {
        if self.is_enforced && count > limit {
            stop(format!("more than {limit} {items}"));
        }
    }
}

fn stop(reason: String) -> ! {
    resume_unwind(Box::new(LimitReached(reason)))
}
