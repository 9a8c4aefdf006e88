//! Destination-scoped streams: a retained destination dispatches an exact signed transaction at most once, across
//! crashes. See `docs/streams.md`.

pub mod bugs;
pub mod chunks;
pub mod custody;
mod engine;
mod error;
pub mod events;
pub mod evidence;
#[cfg(test)]
mod fixtures;
pub mod inbox;
pub mod inspect;
pub mod key;
pub mod lanes;
pub mod link_local;
pub mod message;
pub mod node;
pub mod payload;
pub mod quota;
pub mod record;
pub mod references;
pub mod slots;
mod tables;
pub mod transaction;
mod tuning;
pub mod verify;
mod waits;
pub mod window;
pub mod wire;

pub use crate::compat::streams::*;

pub use engine::{Arrival, SEQUENCE_LEASE, STREAM_CAPACITY, Storage, Streams, StreamsConfig};
pub use error::{AdmitError, OpenError, Refusal, ReserveError, TakeError};
pub use tables::{BadStream, Counters, RefusedByLimit, SWEPT_AT_A_TIME, StateDigest, TableUse, Unrestorable};
pub use transaction::{RELAY_INBOX_MAX_MS, spent};
pub use tuning::Tuning;
pub use waits::{Admitting, Reservation, Reserving, Taking, Waiting};
