//! Receipts: a message is recorded, then answered, then handled, so that slow work never looks like a lost message.

pub mod bugs;
mod config;
pub mod deferred;
mod device;
mod engine;
#[cfg(test)]
mod engine_tests;
mod error;
pub mod events;
pub mod frame;
pub mod rate_limit;
pub mod seen;
mod sending;
pub mod waits;

pub use config::ReceiptsConfig;
pub use device::{Cause, Device, Handled};
pub use engine::{Counters, Receipts, Received, Sender};
pub use error::{Dropped, SendError, Stalled};
pub use frame::{Attempt, Kind, Message, MessageId};
pub use sending::Delivery;
pub use waits::Jitter;
