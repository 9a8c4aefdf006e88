//! A registry of message ids: one delivery of a live id reaches the handler, over all connections of a server. See `docs/registry.md`.
//!
//! Promise: a message is checked in this order: lifetime, authentication, lifetime again, then, in one step, duplicate, limit,
//! certificate and reservation; only then its handler runs. What is refused changes nothing. The registry is kept in
//! memory: a restart forgets it, and so does a wall clock that steps forward and back.

pub mod bugs;
mod config;
mod engine;
mod error;
pub mod events;
mod message;
mod reservations;
#[cfg(test)]
mod tests;

pub use config::{RegistryConfig, USUAL_ENTRIES, USUAL_LIFETIME_S, WhenRejected};
pub use engine::Registry;
pub use error::{NotReserved, Rejection};
pub use message::{Certificate, Message, MessageId};
