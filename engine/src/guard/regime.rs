//! Where a peer's sequences come from, and how it passes from one kind of counter to the other.
//!
//! A counter in memory begins anew at each start of its node, a durable one never does. A peer that moves to a durable counter
//! begins anew once more, and would be refused by the numbers of the old one. So the old numbers are given up, but only after a
//! wait in which everything captured under them goes stale, and only on the word of the connection that is there then.
//!
//! Promise: no number out of one kind of counter ever judges a number out of the other.

use serde::Deserialize;

/// What is believed of a peer's counter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Regime {
    /// Nobody showed that it is durable: it may begin anew.
    #[default]
    Unproven = 0,
    /// It is durable.
    Durable = 1,
    /// The peer said that it is durable, and what was accepted before may still be fresh.
    Migrates = 2,
}

/// What the authenticated connection to a peer says of the peer's counter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shown {
    /// It is durable.
    Durable,
    /// Nothing.
    #[default]
    Unproven,
}
