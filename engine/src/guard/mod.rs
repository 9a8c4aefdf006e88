//! Per-peer sequence numbers with a durable high-water mark. See `docs/guard.md`.
//!
//! A node numbers its messages from one counter, reserved in durable blocks. It stores the highest number
//! accepted from each peer before the message is acted on. After a restart it refuses numbers up to that
//! mark.

#[doc(hidden)]
pub mod bugs;
pub mod conduct;
mod counters;
mod engine;
pub mod envelope;
mod error;
#[doc(hidden)]
pub mod events;
#[doc(hidden)]
pub mod inspect;
mod lease;
pub mod limits;
mod peer;
mod peers;
#[doc(hidden)]
pub mod recent;
#[doc(hidden)]
pub mod record;
pub mod regime;
mod restore;
#[doc(hidden)]
pub mod snapshot;
mod storage;
mod table;
pub mod window;

pub use counters::Counters;
pub use engine::{Connection, Guard, GuardConfig, Issued, Message};
pub use error::{IssueError, OpenError, Refusal, Refused};
pub use peers::{CLEANUP_MS, SEQUENCE_LEASE};
pub use storage::JournalOptions;
pub use table::MAX_DORMANT_PEERS;
