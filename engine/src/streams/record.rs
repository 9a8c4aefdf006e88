//! The format of a stream's record and of its storage key.
//!
//! A record always has all its fields, and never exceeds the sizes declared below. A value that does not
//! decode completely, or whose window is invalid, gives a specific error.
//!
//! A sender record holds its stream and the end of its lease. A receiver record holds its stream, window and
//! custody entries, and its *charge*: the introducer that the stream is charged to, and the time after which
//! it is spent. The latest issue time of its transactions follows, except in records up to release 0.1.13.

use super::key::{StreamKey, Table};
use super::slots::SlotIndex;
use super::transaction::spent_after_expiry_ms;
use super::window::{Digest, InvalidWindow, WINDOW_SLOTS, Window};
use super::wire::{put_did, put_number};
use crate::host::observe::Encode;
use crate::units::{Sequence, WallMs};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// The prefix of every storage key. Each record is stored with its key, so a longer prefix makes a full store
/// larger, and that must still fit the store's budget.
pub(crate) const STORAGE_KEY_PREFIX: &str = "groundhog:transaction-replay:streams";

/// The storage key under which earlier builds kept one snapshot of all streams. Such a snapshot is not
/// converted.
pub const SHARED_SNAPSHOT_KEY: &str = "groundhog:transaction-replay";

/// The default limit on custody entries in the whole store, and the most that one record can hold.
pub const CUSTODY_MAX_ENTRIES: usize = 64;

/// The maximum length of an encoded stream key, in bytes: the network id (5), two accounts (43 each) and the
/// class (1).
pub const KEY_MAX_BYTES: usize = 92;

/// The maximum length of an encoded window, in bytes: the highest sequence (10), and 32 optional digests (33
/// each).
pub(crate) const WINDOW_MAX_BYTES: usize = 1_066;

/// The maximum length of an encoded custody entry, in bytes: a sequence (10), a digest (32) and a time (19,
/// as a 128-bit varint).
pub(crate) const CUSTODY_ENTRY_MAX_BYTES: usize = 61;

/// The maximum length of an encoded charge, in bytes: the introducer's tag (1), its slot index (3), and
/// the spent time and the issue time (10 each).
pub(crate) const CHARGE_MAX_BYTES: usize = 24;

/// The maximum length of a sender record, in bytes: the tag, the key and a 64-bit varint.
pub(crate) const SENDER_RECORD_MAX_BYTES: usize = 1 + KEY_MAX_BYTES + 10;

/// The maximum length of a receiver record in bytes. For sizing the store, it also allows two bytes for a
/// length prefix, which `encode_receiver` does not write.
pub(crate) const RECEIVER_RECORD_MAX_BYTES: usize = 2 // length prefix
    + 1 // tag
    + KEY_MAX_BYTES
    + WINDOW_MAX_BYTES
    + 1 // number of custody entries
    + CUSTODY_MAX_ENTRIES * CUSTODY_ENTRY_MAX_BYTES
    + CHARGE_MAX_BYTES;

/// The maximum length of a record's file without its value: the frame and the storage key.
const FILE_OVERHEAD_MAX_BYTES: usize =
    crate::store::frame::OVERHEAD_BYTES + STORAGE_KEY_PREFIX.len() + ":receiver:".len() + 2 * KEY_MAX_BYTES;

/// The maximum length of a sender record's file.
pub(super) const SENDER_FILE_MAX_BYTES: usize = FILE_OVERHEAD_MAX_BYTES + SENDER_RECORD_MAX_BYTES;

/// The maximum length of a receiver record's file, without its custody entries.
pub(super) const RECEIVER_FILE_MAX_BYTES: usize =
    FILE_OVERHEAD_MAX_BYTES + RECEIVER_RECORD_MAX_BYTES - CUSTODY_MAX_ENTRIES * CUSTODY_ENTRY_MAX_BYTES;

/// The first byte of a sender record: the index of its variant in [`Layout`].
const SENDER_TAG: u8 = 0;

/// The first byte of a receiver record.
const RECEIVER_TAG: u8 = 1;

/// The source through which a stream entered the receiver table, and to which it is charged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Introducer {
    /// The slot of the authenticated connection that delivered its first transaction.
    Slot(SlotIndex),
    /// Mail out of this node's own relay inbox.
    Inbox,
    /// This node itself, for out-of-band connection signalling.
    Own,
    /// A sender without a slot. It has no floor, and uses only the pool.
    Slotless,
}

impl fmt::Display for Introducer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Introducer::Slot(slot) => slot.fmt(f),
            Introducer::Inbox => f.write_str("the inbox"),
            Introducer::Own => f.write_str("this node itself"),
            Introducer::Slotless => f.write_str("a sender without a slot"),
        }
    }
}

/// One delivery of mail that is admitted and not yet taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CustodyEntry {
    /// Its sequence.
    pub sequence: Sequence,
    /// Its digest.
    pub digest: Digest,
    /// When its transaction can no longer be delivered.
    pub spent: WallMs,
}

impl CustodyEntry {
    /// Whether this entry is for the given transaction.
    pub fn is(&self, sequence: Sequence, digest: &Digest) -> bool {
        self.sequence == sequence && self.digest == *digest
    }
}

/// A decoded record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stored {
    /// A sender's lease.
    Sender {
        /// Its stream.
        key: StreamKey,
        /// The last leased sequence.
        leased: Sequence,
    },
    /// A receiver's window.
    Receiver {
        /// Its stream.
        key: StreamKey,
        /// The window.
        window: Window,
        /// Mail that is admitted and not yet taken.
        custody: Vec<CustodyEntry>,
        /// The introducer that the stream is charged to.
        introducer: Introducer,
        /// When nothing that the stream admitted can be delivered any more.
        spent: WallMs,
        /// No transaction that it admitted was issued later.
        issued: WallMs,
    },
}

impl Stored {
    /// The record's table.
    pub const fn table(&self) -> Table {
        match self {
            Stored::Sender { .. } => Table::Sender,
            Stored::Receiver { .. } => Table::Receiver,
        }
    }

    /// The record's stream.
    pub const fn key(&self) -> &StreamKey {
        match self {
            Stored::Sender { key, .. } | Stored::Receiver { key, .. } => key,
        }
    }
}

crate::named! {
    /// Why bytes are not a record.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    pub enum RecordError {
        /// The value does not decode, or has trailing bytes.
        #[error("the record cannot be decoded completely")]
        Undecodable = "undecodable",
        /// The value is from an earlier build that did not charge streams to an introducer.
        #[error("the record was written by an older build and has no expiry time")]
        WithoutCharge = "without-charge",
        /// The window is invalid.
        #[error(transparent)]
        InvalidWindow(#[from] InvalidWindow) = "invalid-window",
        /// It has more custody entries than a record may hold.
        #[error("{entries} custody entries exceed the limit of {CUSTODY_MAX_ENTRIES}")]
        CustodyTooLong {
            /// The number of entries.
            entries: usize,
        } = "undecodable",
    }
}

/// The postcard layout of a record.
///
/// A stored time is a varint, which the format allows to have up to 128 bits. `WallMs` has 64. A time that
/// fits is encoded the same in both widths, and a larger one makes the record undecodable.
#[derive(Serialize, Deserialize)]
enum Layout {
    /// The stream, and the last leased sequence.
    Sender(StreamKey, Sequence),
    /// The fields of [`Stored::Receiver`], in the same order, up to the spent time.
    Receiver(StreamKey, Box<LayoutWindow>, Vec<CustodyEntry>, Introducer, WallMs),
}

/// The postcard layout of a window. `accepted` has one element for each sequence, in ascending order up to
/// the highest, `high`.
#[derive(Serialize, Deserialize)]
struct LayoutWindow {
    high: Sequence,
    accepted: [Option<Digest>; WINDOW_SLOTS as usize],
}

/// Reads a record's value.
pub fn decode(value: &[u8]) -> Result<Stored, RecordError> {
    let (layout, rest) = match postcard::take_from_bytes::<Layout>(value) {
        Ok(decoded) => decoded,
        Err(_) if is_without_charge(value) => return Err(RecordError::WithoutCharge),
        Err(_) => return Err(RecordError::Undecodable),
    };
    match layout {
        Layout::Sender(..) if !rest.is_empty() => Err(RecordError::Undecodable),
        Layout::Sender(key, leased) => Ok(Stored::Sender { key, leased }),
        Layout::Receiver(key, window, custody, introducer, spent) => {
            let issued = match postcard::take_from_bytes(rest) {
                Ok((issued, [])) => issued,
                // No transaction was issued after the latest expiry.
                _ if rest.is_empty() => WallMs(spent.0.saturating_sub(spent_after_expiry_ms(key.class))),
                _ => return Err(RecordError::Undecodable),
            };
            let window = Window::restore(window.high, &window.accepted)?;
            if custody.len() > CUSTODY_MAX_ENTRIES {
                return Err(RecordError::CustodyTooLong { entries: custody.len() });
            }
            Ok(Stored::Receiver { key, window, custody, introducer, spent, issued })
        }
    }
}

/// Whether `value` is a complete receiver record from a build before streams were charged: the variant tag,
/// key and window, optionally followed by custody.
fn is_without_charge(value: &[u8]) -> bool {
    let head = postcard::take_from_bytes::<(u8, StreamKey, Box<LayoutWindow>)>(value);
    let Ok(((tag, _key, _window), after_window)) = head else { return false };
    let custody = postcard::take_from_bytes::<Vec<CustodyEntry>>(after_window);
    let ends_after_custody = custody.is_ok_and(|(_entries, after_custody)| after_custody.is_empty());
    tag == RECEIVER_TAG && (after_window.is_empty() || ends_after_custody)
}

/// The value of a sender record.
pub fn encode_sender(key: &StreamKey, leased: Sequence) -> Bytes {
    let mut out = Vec::with_capacity(SENDER_RECORD_MAX_BYTES);
    out.push(SENDER_TAG);
    put_key(&mut out, key);
    put_number(&mut out, leased.0);
    out.into()
}

/// The value of a receiver record. It is encoded without serde for speed, because every admission writes one.
pub fn encode_receiver(
    key: &StreamKey,
    window: &Window,
    custody: &[CustodyEntry],
    introducer: Introducer,
    spent: WallMs,
    issued: WallMs,
) -> Bytes {
    assert!(custody.len() <= CUSTODY_MAX_ENTRIES, "custody is bounded for each stream");
    let unused_bytes = (CUSTODY_MAX_ENTRIES - custody.len()) * CUSTODY_ENTRY_MAX_BYTES;
    let mut out = Vec::with_capacity(RECEIVER_RECORD_MAX_BYTES - unused_bytes);
    out.push(RECEIVER_TAG);
    put_key(&mut out, key);
    put_number(&mut out, window.high().0);
    for digest in window.slots() {
        // As postcard encodes an option: a presence byte, and then any value.
        out.push(u8::from(digest.is_some()));
        if let Some(digest) = digest {
            out.extend_from_slice(digest);
        }
    }
    put_number(&mut out, custody.len() as u64);
    for entry in custody {
        put_number(&mut out, entry.sequence.0);
        out.extend_from_slice(&entry.digest);
        put_number(&mut out, entry.spent.0);
    }
    // `encode` is meant for events, but for an introducer it writes the same bytes as postcard.
    introducer.encode(&mut out);
    put_number(&mut out, spent.0);
    put_number(&mut out, issued.0);
    out.into()
}

fn put_key(out: &mut Vec<u8>, key: &StreamKey) {
    put_number(out, u64::from(key.network_id.0));
    put_did(out, &key.origin);
    put_did(out, &key.destination);
    out.push(key.class as u8);
}

/// The storage key of a stream's record: the prefix, the table, and the encoded stream key in lower-case hex.
pub fn storage_key(table: Table, key: &StreamKey) -> Arc<str> {
    let table = match table {
        Table::Sender => ":sender:",
        Table::Receiver => ":receiver:",
    };
    let mut encoded = Vec::with_capacity(KEY_MAX_BYTES);
    put_key(&mut encoded, key);
    let mut text = String::with_capacity(STORAGE_KEY_PREFIX.len() + table.len() + 2 * encoded.len());
    text.push_str(STORAGE_KEY_PREFIX);
    text.push_str(table);
    text.push_str(&const_hex::encode(encoded));
    text.into()
}

/// The inverse of [`storage_key`]. Returns `None` if `text` is not the key of a stream's record.
pub fn parse_storage_key(text: &str) -> Option<(Table, StreamKey)> {
    let rest = text.strip_prefix(STORAGE_KEY_PREFIX)?;
    let (table, digits) = [(Table::Sender, ":sender:"), (Table::Receiver, ":receiver:")]
        .into_iter()
        .find_map(|(table, label)| Some((table, rest.strip_prefix(label)?)))?;
    let encoded = const_hex::decode(digits).ok()?;
    let (key, rest) = postcard::take_from_bytes::<StreamKey>(&encoded).ok()?;
    // Accept only the text that `storage_key` writes, so that no stream has two keys.
    let is_canonical = rest.is_empty() && *storage_key(table, &key) == *text;
    is_canonical.then_some((table, key))
}

#[cfg(test)]
#[path = "record_tests.rs"]
mod tests;
