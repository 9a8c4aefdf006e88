//! Four replay protections that run unchanged in production and in Groundhog's simulator.
//!
//! | Module | Mechanism | Survives a restart |
//! |---|---|---|
//! | [`streams`] | A sliding window of digests per stream | Yes |
//! | [`guard`] | Timestamps and a high-water mark per peer | Yes |
//! | [`registry`] | A set of unexpired message ids | No |
//! | [`receipts`] | Acknowledgements and a table of recent attempts | No |
//!
//! Each reaches clocks, tasks and the disk only through a [`host::Host`], and is otherwise deterministic.
//!
//! # Example
//!
//! A guard on real files refuses a replay after a restart. `examples/tcp_node` runs all four over TCP.
//!
//! ```
//! use groundhog_engine::guard::{Guard, GuardConfig, Message, Refusal};
//! use groundhog_engine::host::disk::DiskPath;
//! use groundhog_engine::host::native::NativeMachine;
//! use groundhog_engine::identity::{Did, NetworkId};
//! use groundhog_engine::units::Sequence;
//!
//! let directory = tempfile::tempdir()?;
//!
//! // Starts a node, receives one authenticated message and shuts down.
//! let boot_and_receive = |sequence| {
//!     tokio::runtime::Runtime::new().unwrap().block_on(async {
//!         let host = NativeMachine::new(directory.path()).unwrap().host();
//!         let config = GuardConfig::new(NetworkId(1), Did([1; 20]));
//!         let guard = Guard::open(&host, DiskPath::new("store"), config).await.unwrap();
//!         let message = Message { from: Did([2; 20]), sequence, stamped: host.wall_now(), shown: None };
//!         guard.judge(message).await.map_err(|refused| refused.reason)
//!     })
//! };
//!
//! assert!(boot_and_receive(Sequence(7)).is_ok());
//! assert!(matches!(boot_and_receive(Sequence(7)), Err(Refusal::Seen(_))));
//! assert!(boot_and_receive(Sequence(8)).is_ok());
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! These pages are the supported API. Lower layers, such as the record store and the wire formats, are public
//! for the simulator, and are documented in the source.
//!
//! # Features
//!
//! `bugs` compiles in the injected [`bugs`], and `signature-memo` speeds up simulations. Leave both off in
//! production.

pub mod bugs;
#[doc(hidden)]
pub mod commit;
pub mod guard;
pub mod host;
pub mod identity;
mod named;
pub mod receipts;
pub mod registry;
mod reserve;
mod retention;
mod self_assert;
pub mod store;
pub mod streams;
pub mod units;

#[doc(inline)]
pub use commit::CommitError;
#[doc(inline)]
pub use host::observe::RecordName;
pub(crate) use named::named;
pub(crate) use self_assert::self_assert;
#[doc(inline)]
pub use store::error::{BatchError, OpenError as StoreOpenError, StoreError};

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks `mutex` even if it is poisoned. Use it for data that a panic cannot leave half updated, and for
/// cleanup.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
