//! Receipts: a message is recorded, then answered, then handled, so that slow work never looks like a lost message.

#[doc(hidden)]
pub mod bugs;
mod config;
#[doc(hidden)]
pub mod deferred;
mod device;
mod engine;
#[cfg(test)]
mod engine_tests;
mod error;
#[doc(hidden)]
pub mod events;
#[doc(hidden)]
pub mod frame;
#[doc(hidden)]
pub mod rate_limit;
#[doc(hidden)]
pub mod seen;
mod sending;
#[doc(hidden)]
pub mod waits;

pub use config::ReceiptsConfig;
pub use device::{Cause, Device, Handled};
pub use engine::{Counters, Receipts, Received, Sender};
pub use error::{Dropped, SendError, Stalled};
#[doc(inline)]
pub use frame::{Attempt, Kind, Message, MessageId};
pub use sending::Delivery;
#[doc(inline)]
pub use waits::Jitter;
