//! The records of a streams node's log, as `groundhog judge streams` reads them.
//!
//! A log refers to accounts by name: `peer`, `origin` and `destination` are arbitrary strings.

use groundhog_engine::streams::key::{Class, Table};
use groundhog_engine::streams::transaction::DEFAULT_LIFETIME_MS;
use serde::Deserialize;
use std::num::NonZeroU64;

/// An action in the log.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Line {
    /// A connection to a peer opens, and takes a slot.
    Connect { peer: String },
    /// A connection closes.
    Disconnect { peer: String },
    /// A transaction arrives.
    Admit(Arriving),
    /// The application takes mail.
    Taken { origin: String, destination: String, class: Class, sequence: u64 },
    /// The node reserves sequence numbers.
    Reserve { destination: String, class: Class, count: NonZeroU64 },
    /// The next flush of a file fails.
    FailFlush {},
    /// A stream's file is damaged. As with `LoseRecord` and `Clear`, the node notices at its next start.
    Corrupt(RecordKey),
    /// A stream's file disappears from the disk.
    LoseRecord(RecordKey),
    /// An operator clears a stream.
    Clear(RecordKey),
}

/// A transaction and its route.
#[derive(Deserialize)]
pub struct Arriving {
    pub origin: String,
    pub destination: String,
    pub class: Class,
    pub sequence: u64,
    /// The transaction's identity, in any notation. No other field decides between a replay and a fork.
    pub digest: String,
    /// Length of its data.
    #[serde(default)]
    pub bytes: u32,
    /// When it was issued, by its origin's clock.
    pub stamp_ms: u64,
    /// Its lifetime.
    #[serde(default = "default_ttl_ms")]
    pub ttl_ms: u64,
    /// The peer that delivered it, `inbox` or `self`. The default is its origin.
    pub via: Option<String>,
    /// Whether the application handles replay protection itself.
    #[serde(default)]
    pub link_local: bool,
}

const fn default_ttl_ms() -> u64 {
    DEFAULT_LIFETIME_MS
}

/// Identifies a stream's file in the node's store.
#[derive(Deserialize)]
pub struct RecordKey {
    pub origin: String,
    pub destination: String,
    pub class: Class,
    #[serde(default = "default_table")]
    pub table: Table,
}

const fn default_table() -> Table {
    Table::Receiver
}
