//! Durable sliding windows per origin, destination and traffic class. A destination that keeps its store
//! dispatches each signed transaction at most once, across crashes.
//!
//! Open [`Streams`] and pass it to [`node::Node`]. See `docs/streams.md` and `docs/embedding.md`.

#[doc(hidden)]
pub mod bugs;
pub mod chunks;
mod config;
pub mod custody;
mod engine;
mod error;
#[doc(hidden)]
pub mod events;
pub mod evidence;
#[cfg(test)]
mod fixtures;
pub mod inbox;
#[doc(hidden)]
pub mod inspect;
pub mod key;
pub mod lanes;
pub mod link_local;
pub mod message;
pub mod node;
pub mod payload;
pub mod quota;
#[doc(hidden)]
pub mod record;
pub mod references;
pub mod slots;
#[doc(hidden)]
pub mod tables;
pub mod transaction;
pub mod verify;
mod waits;
pub mod window;
pub(crate) mod wire;

pub use config::{SEQUENCE_LEASE, STREAM_CAPACITY, Storage, StreamsConfig};
pub use engine::{Arrival, Streams};
pub use error::{AdmitError, OpenError, Refusal, ReserveError, TakeError};
#[doc(inline)]
pub use record::Introducer;
pub(crate) use tables::TableUse;
pub use tables::{Counters, RefusedByLimit};
pub(crate) use transaction::spent;
pub use waits::{Admitting, Reservation, Reserving, Taking, Waiting};
#[doc(inline)]
pub use wire::WireError;
