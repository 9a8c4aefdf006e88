//! Receipts: a receiver records a message, sends its receipt, and only then runs the handler, so that slow
//! work never looks like a lost message. See `docs/receipts.md`.
//!
//! Implement [`Device`] and create a [`Receipts`]. Send with [`Receipts::send`], and pass each arriving frame
//! to [`Receipts::receive`].

mod backlog;
#[doc(hidden)]
pub mod bugs;
mod config;
pub(crate) mod deferred;
mod device;
mod engine;
#[cfg(test)]
mod engine_tests;
mod error;
#[doc(hidden)]
pub mod events;
pub mod frame;
pub mod introduction;
pub(crate) mod rate_limit;
pub(crate) mod seen;
mod sending;
#[doc(hidden)]
pub mod snapshot;
#[doc(hidden)]
pub mod waits;

pub use config::ReceiptsConfig;
#[doc(inline)]
pub use deferred::GaveUp;
pub use device::{Cause, ConnectionId, Device, Handled};
pub use engine::{Counters, Receipts, Received, Sender};
pub use error::{Dropped, SendError, Stalled};
#[doc(inline)]
pub use frame::{Attempt, Kind, Message, MessageId};
pub use sending::Delivery;
#[doc(inline)]
pub use waits::{Jitter, NoPlace};
