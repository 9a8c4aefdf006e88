//! The relay inbox: mail that other nodes hold for an absent node.
//!
//! Held mail is verified as of the time at which its holder took it in, which the holder signs. A carrier
//! keeps mail until it is fetched, expires or is reported as displaced, and refuses mail that it has no room
//! for.

mod carrier;
mod held;

pub use carrier::{Carrier, CarrierConfig, Fetched, HoldRefused, PushedOut, RELAY_INBOX_MAX_ELEMENTS};
pub use held::{HeldMail, WitnessError};

use crate::bugs::{Bug, Bugs};

/// The number of carriers for each mail: the owner of the destination's ring position, and its successors.
pub const RELAY_INBOX_COPIES: usize = 3;

/// [`RELAY_INBOX_COPIES`], unless an injected bug changes it.
pub const fn copies(bugs: Bugs) -> usize {
    if bugs.has(Bug::SingleCopyRelayInbox) { 1 } else { RELAY_INBOX_COPIES }
}
