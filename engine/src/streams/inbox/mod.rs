//! The relay inbox: mail that others hold for a node that is away.
//!
//! Promise: held mail is judged as of the instant at which its holder took it, by the holder's own signature over that
//! instant; a carrier keeps what it took until it is fetched, spent or named as pushed out, and refuses what it has no room
//! for.

mod carrier;
mod held;

pub use carrier::{Carrier, CarrierConfig, Fetched, HoldRefused, PushedOut, RELAY_INBOX_MAX_ELEMENTS};
pub use held::{HeldMail, WitnessError};

use crate::bugs::{Bug, Bugs};

/// How many carriers hold each mail: the owner of the node's place on the ring and its successors.
pub const RELAY_INBOX_COPIES: usize = 3;

/// [`RELAY_INBOX_COPIES`], as a node with these injected bugs has it.
pub const fn copies(bugs: Bugs) -> usize {
    if bugs.has(Bug::SingleCopyRelayInbox) { 1 } else { RELAY_INBOX_COPIES }
}
