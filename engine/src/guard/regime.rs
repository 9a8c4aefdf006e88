//! The kinds of sequence counter that a peer can have, and the migration between them.
//!
//! An in-memory counter resets at each boot, and a durable one never does. A peer that migrates to a durable
//! counter resets one last time, so its old floor would refuse its new messages. The old floor is therefore
//! discarded. The peer is accepted again only after a quarantine in which all its earlier messages become
//! stale, and not over a connection that is asked and no longer declares a durable counter.
//!
//! A sequence from one kind of counter is never compared with one from the other.

use serde::Deserialize;

/// The kind of counter that a peer is known to have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Regime {
    /// The peer has not declared a durable counter, so its sequences may reset.
    #[default]
    Unproven = 0,
    /// The peer has a durable counter, whose sequences never reset.
    Durable = 1,
    /// The peer has declared a durable counter, but messages from its old counter may still be fresh.
    Migrates = 2,
}

/// The kind of counter that a peer declares on its authenticated connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shown {
    /// A durable counter.
    Durable,
    /// No durable counter is declared.
    #[default]
    Unproven,
}
