//! An example namespace with its own replay protection, which the simulator also uses.
//!
//! It acts on a payload at most once, even if copies arrive on different connections, in different
//! transactions or after a restart.
//!
//! Each incarnation of the receiving application has a new epoch. A payload names the epoch that it is for,
//! so payloads for earlier incarnations are refused without any record of them. This file stores nothing on
//! disk, because the caller supplies the epoch, which it can derive from `next_incarnation`.
//!
//! Within an epoch, a payload is identified by its origin, its sender's incarnation and its number in that
//! incarnation. For each origin, the receiver keeps the highest incarnation and a window of
//! [`REMEMBERED_NUMBERS`] numbers. It refuses anything older, and any origin beyond [`ORIGINS_MAX`]. Nothing
//! is evicted within an epoch, so the memory limits can cause refusals but never a duplicate.
//!
//! A payload consists of the namespace's prefix, the epoch (16 bytes), the sender's incarnation and the
//! number (8 big-endian bytes each), and the content.

use super::{Delegates, Namespace, NamespaceError};
use crate::identity::Did;
use bytes::Bytes;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

/// The size of each origin's window, within which numbers may arrive out of order.
pub const REMEMBERED_NUMBERS: u64 = 64;

/// The maximum number of origins per epoch.
pub const ORIGINS_MAX: usize = 1_024;

/// Identifies one incarnation of a receiving application. The caller must never reuse an epoch, so generate
/// it randomly or from a durable counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Epoch(pub [u8; 16]);

crate::named! {
    /// Why a payload is not acted on.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum NotActed {
        /// It belongs to another namespace, or is truncated.
        #[error("the data is not a payload of this namespace")]
        Malformed = "malformed-payload",
        /// It is for another incarnation of this application.
        #[error("the payload is meant for another epoch")]
        OtherEpoch = "other-epoch",
        /// A later incarnation of its sender has already been seen.
        #[error("the payload is from incarnation {life} of its sender, but incarnation {newest} has already started")]
        EarlierLife { life: u64, newest: u64 } = "earlier-life",
        /// Its number was acted on.
        #[error("number {number} was already acted on")]
        AlreadyActed { number: u64 } = "already-acted",
        /// Its number is below the window, so it may already have been acted on.
        #[error("number {number} is too old: {lowest} is the lowest that is remembered")]
        TooOld { number: u64, lowest: u64 } = "payload-too-old",
        /// Its origin is new, and this epoch already has the maximum number of origins.
        #[error("this epoch already serves {ORIGINS_MAX} origins, and this is a new one")]
        TooManyOrigins = "too-many-origins",
    }
}

/// The numbers acted on for one origin's latest incarnation.
#[derive(Clone, Copy, Debug)]
struct OriginWindow {
    incarnation: u64,
    /// The highest number that was acted on.
    highest: u64,
    /// Bit `n` is set if number `highest - n` was acted on.
    acted_bitmap: u64,
}

/// The bit of [`OriginWindow::acted_bitmap`] for the highest number.
const HIGHEST_NUMBER_BIT: u64 = 1;

/// The receiving side of the namespace, for one incarnation of its application.
#[derive(Debug)]
pub struct ReferenceNamespace {
    namespace: Namespace,
    epoch: Epoch,
    origins: IndexMap<Did, OriginWindow, FxBuildHasher>,
}

impl ReferenceNamespace {
    /// Opens the namespace with an `epoch` that has never been used.
    pub fn open(name: &str, epoch: Epoch) -> Result<Self, NamespaceError> {
        // The namespace takes over both the replay check and the quota's message limit from the engine.
        let namespace = Namespace::new(name, Delegates { replay: true, message_limit: true })?;
        Ok(Self { namespace, epoch, origins: IndexMap::default() })
    }

    /// The namespace's name and the checks that it takes over, which the caller declares to the engine.
    pub const fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    /// The epoch that senders must put in their payloads.
    #[cfg(test)]
    pub(super) const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Parses the `data` of a dispatched transaction, and returns the content that the application may act
    /// on. This succeeds at most once per payload.
    pub fn act(&mut self, origin: Did, data: &Bytes) -> Result<Bytes, NotActed> {
        let ParsedPayload { epoch, incarnation, number, content } =
            read(data, self.namespace.prefix()).ok_or(NotActed::Malformed)?;
        if epoch != self.epoch {
            return Err(NotActed::OtherEpoch);
        }
        let new_window = OriginWindow { incarnation, highest: number, acted_bitmap: HIGHEST_NUMBER_BIT };
        let is_full = self.origins.len() == ORIGINS_MAX;
        match self.origins.get_mut(&origin) {
            None if is_full => return Err(NotActed::TooManyOrigins),
            None => {
                self.origins.insert(origin, new_window);
            }
            // The sender has restarted, so its numbers start again.
            Some(window) if incarnation > window.incarnation => *window = new_window,
            Some(window) if incarnation < window.incarnation => {
                return Err(NotActed::EarlierLife { life: incarnation, newest: window.incarnation });
            }
            Some(window) => window.record_acted(number)?,
        }
        Ok(content)
    }
}

impl OriginWindow {
    /// Records `number` as acted on, unless it already is or is below the window.
    fn record_acted(&mut self, number: u64) -> Result<(), NotActed> {
        if number > self.highest {
            // Slide the window up to `number`, forgetting the numbers that fall out of it.
            let advance = number - self.highest;
            let kept_bits = if advance < REMEMBERED_NUMBERS { self.acted_bitmap << advance } else { 0 };
            self.acted_bitmap = kept_bits | HIGHEST_NUMBER_BIT;
            self.highest = number;
            return Ok(());
        }
        let distance = self.highest - number;
        if distance >= REMEMBERED_NUMBERS {
            let lowest = self.highest - (REMEMBERED_NUMBERS - 1);
            return Err(NotActed::TooOld { number, lowest });
        }
        if self.acted_bitmap & (1 << distance) != 0 {
            return Err(NotActed::AlreadyActed { number });
        }
        self.acted_bitmap |= 1 << distance;
        Ok(())
    }
}

/// The fields of a payload that follow the namespace's prefix.
struct ParsedPayload {
    epoch: Epoch,
    /// The sender's incarnation.
    incarnation: u64,
    number: u64,
    content: Bytes,
}

/// Parses a payload. Returns `None` if it is truncated or does not start with `prefix`.
fn read(data: &Bytes, prefix: &[u8]) -> Option<ParsedPayload> {
    let rest = data.strip_prefix(prefix)?;
    let (epoch, rest) = rest.split_first_chunk::<16>()?;
    let (incarnation, rest) = rest.split_first_chunk::<8>()?;
    let (number, content) = rest.split_first_chunk::<8>()?;
    Some(ParsedPayload {
        epoch: Epoch(*epoch),
        incarnation: u64::from_be_bytes(*incarnation),
        number: u64::from_be_bytes(*number),
        content: data.slice(data.len() - content.len()..),
    })
}

/// The sending side of the namespace, for one incarnation of its application.
#[derive(Debug)]
pub struct ReferenceSender {
    namespace: Namespace,
    incarnation: u64,
    next_number: u64,
}

impl ReferenceSender {
    /// Opens a sender. `incarnation` must be higher than that of all its earlier boots.
    pub fn open(name: &str, incarnation: u64) -> Result<Self, NamespaceError> {
        // A sender uses only the namespace's prefix, so it takes over no checks.
        let namespace = Namespace::new(name, Delegates::default())?;
        Ok(Self { namespace, incarnation, next_number: 0 })
    }

    /// Builds a transaction's data for the receiver incarnation that has `epoch`. Copies of the result count
    /// as the same payload, even in different transactions.
    pub fn payload(&mut self, epoch: Epoch, content: &[u8]) -> Vec<u8> {
        let mut data = self.namespace.prefix().to_vec();
        data.extend_from_slice(&epoch.0);
        data.extend_from_slice(&self.incarnation.to_be_bytes());
        data.extend_from_slice(&self.next_number.to_be_bytes());
        data.extend_from_slice(content);
        self.next_number += 1;
        data
    }
}
