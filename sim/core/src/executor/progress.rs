//! Lets a watchdog see whether the runs that a thread has started are advancing.
//!
//! Unlike `RunOptions::reached_us`, this is not shared between parallel runs, and it covers the further runs that
//! test excuses or probe recoveries.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

thread_local! {
    static PROGRESS: RefCell<Arc<AtomicU64>> = RefCell::default();
}

/// A value that changes whenever simulated time advances in a run of the calling thread.
pub fn of_this_thread() -> Arc<AtomicU64> {
    PROGRESS.with_borrow(Arc::clone)
}

/// Makes the thread of a run report to the thread that has started it.
pub(crate) fn report_to(progress: Arc<AtomicU64>) {
    PROGRESS.set(progress);
}
