//! The guard: after a restart a peer's floor is the highest sequence that was accepted from it, exactly. See `docs/guard.md`.
//!
//! A node numbers what it signs, for all its peers together, and remembers for each peer the highest number that it accepted.
//! That number is durable before the message is acted on, and so is the end of the block that own numbers are taken from. So a
//! crash forgets nothing that was accepted, and refuses nothing that is new.

pub mod bugs;
pub mod conduct;
mod engine;
pub mod envelope;
mod error;
pub mod events;
pub mod limits;
mod peer;
mod peers;
pub mod recent;
pub mod record;
pub mod regime;
pub mod window;

pub use engine::{Connection, Guard, GuardConfig, Issued, Message};
pub use error::{IssueError, OpenError, Refusal, Refused};
pub use peers::{CLEANUP_MS, SEQUENCE_LEASE};
