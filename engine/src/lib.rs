//! What a node runs: replay protections that know a [`host::Host`] and never the simulator.
//!
//! Promise: nothing in this crate reads real time, draws randomness, starts a thread or iterates a randomly ordered
//! map, except the native host, which is the real machine. The same inputs through the same host give the same outputs.

pub mod bugs;
pub mod commit;
mod compat;
pub mod guard;
pub mod host;
pub mod identity;
mod named;
pub mod receipts;
pub mod registry;
pub mod reserve;
pub mod store;
pub mod streams;
pub mod units;

#[doc(hidden)]
#[expect(deprecated, reason = "this exports the deprecated name")]
pub use compat::flaws;
pub(crate) use named::named;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks, whatever became of who held the lock before: for what no panic can leave half changed, and to let go of it.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
