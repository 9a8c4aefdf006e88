//! The relay inbox: mail that other nodes hold for an absent node.
//!
//! A holder wraps a message in a [`HeldMail`], which adds the current time and the holder's signature. The
//! destination later verifies the mail as of that time. In between, a [`Carrier`] stores it until it is
//! fetched, expires or is reported as displaced. A carrier refuses mail that it has no room for.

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
