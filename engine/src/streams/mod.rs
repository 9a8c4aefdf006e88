//! Durable sliding windows per origin, destination and traffic class. A destination that keeps its store
//! dispatches each signed transaction at most once, across crashes.
//!
//! Open [`Streams`] and pass it to [`node::Node`]. See `docs/streams.md` and `docs/embedding.md`.

#[doc(hidden)]
pub mod bugs;
#[doc(hidden)]
pub mod chunks;
#[doc(hidden)]
pub mod custody;
mod engine;
mod error;
#[doc(hidden)]
pub mod events;
#[doc(hidden)]
pub mod evidence;
#[cfg(test)]
mod fixtures;
#[doc(hidden)]
pub mod inbox;
#[doc(hidden)]
pub mod inspect;
pub mod key;
#[doc(hidden)]
pub mod lanes;
#[doc(hidden)]
pub mod link_local;
pub mod message;
pub mod node;
#[doc(hidden)]
pub mod payload;
#[doc(hidden)]
pub mod quota;
#[doc(hidden)]
pub mod record;
#[doc(hidden)]
pub mod references;
#[doc(hidden)]
pub mod slots;
mod tables;
pub mod transaction;
mod tuning;
pub mod verify;
mod waits;
pub mod window;
#[doc(hidden)]
pub mod wire;

pub use crate::compat::streams::*;

pub use engine::{Arrival, SEQUENCE_LEASE, STREAM_CAPACITY, Storage, Streams, StreamsConfig};
pub use error::{AdmitError, OpenError, Refusal, ReserveError, TakeError};
#[doc(hidden)]
pub use tables::{BadStream, Counters, RefusedByLimit, SWEPT_AT_A_TIME, StateDigest, TableUse, Unrestorable};
#[doc(hidden)]
pub use transaction::{RELAY_INBOX_MAX_MS, spent};
pub use tuning::Tuning;
pub use waits::Reservation;
#[doc(hidden)]
pub use waits::{Admitting, Reserving, Taking, Waiting};
