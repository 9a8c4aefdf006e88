//! An in-memory registry of message ids, shared by all connections of a server. See `docs/registry.md`.
//!
//! Only one delivery of an unexpired id reaches the handler. The checks run in this order: lifetime,
//! authentication, and then atomically lifetime again, watermark, duplicate, capacity and certificate. A refusal
//! changes nothing. A restart empties the registry.

#[doc(hidden)]
pub mod bugs;
mod certificates;
mod config;
mod counters;
mod engine;
mod error;
#[doc(hidden)]
pub mod events;
#[doc(hidden)]
pub mod memory;
mod message;
#[doc(hidden)]
pub mod reservations;
#[cfg(test)]
mod tests;

pub use config::{DEFAULT_MAX_ENTRIES, DEFAULT_MAX_LIFETIME_S, RegistryConfig, WhenRejected};
pub use counters::Counters;
pub use engine::Registry;
pub use error::{NotReserved, Rejection};
pub use message::{Certificate, Message, MessageId};
