//! An example namespace with its own replay protection, which the simulator also uses.
//!
//! It acts on a payload at most once, across connections, generations, envelopes and restarts.
//!
//! It stores nothing on disk. Each incarnation of the receiving application has a new *epoch*, and a payload
//! names the epoch that it is for, so payloads for earlier incarnations are refused without any stored state.
//!
//! Within an epoch, a payload is identified by its origin, its sender's incarnation and its number in that
//! incarnation. For each origin, the receiver keeps the highest incarnation and a window of
//! [`REMEMBERED_NUMBERS`] numbers. It refuses anything older, and any origin beyond [`ORIGINS_MAX`]. Nothing
//! is evicted within an epoch, so the memory limits can cause refusals but never a duplicate.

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
    life: u64,
    highest: u64,
    /// Bit `n` is set if number `highest - n` was acted on.
    below: u64,
}

/// The receiving side of the namespace, for one incarnation of its application.
#[derive(Debug)]
pub struct ReferenceNamespace {
    namespace: Namespace,
    epoch: Epoch,
    origins: IndexMap<Did, OriginWindow, FxBuildHasher>,
}

impl ReferenceNamespace {
    /// Opens the namespace with an `epoch` that has never been used.
    ///
    /// # Errors
    /// [`NamespaceError::Name`].
    pub fn open(name: &str, epoch: Epoch) -> Result<Self, NamespaceError> {
        let namespace = Namespace::new(name, Delegates { replay: true, message_limit: true })?;
        Ok(Self { namespace, epoch, origins: IndexMap::default() })
    }

    /// The namespace, to be declared.
    pub const fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    /// The epoch that senders must put in their payloads.
    #[cfg(test)]
    pub(super) const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Returns the content of a dispatched transaction's data, at most once per payload.
    ///
    /// # Errors
    /// [`NotActed`].
    pub fn act(&mut self, origin: Did, data: &Bytes) -> Result<Bytes, NotActed> {
        let (epoch, life, number, content) =
            read(data, self.namespace.prefix()).ok_or(NotActed::Malformed)?;
        if epoch != self.epoch {
            return Err(NotActed::OtherEpoch);
        }
        let fresh = OriginWindow { life, highest: number, below: 1 };
        let full = self.origins.len() == ORIGINS_MAX;
        match self.origins.get_mut(&origin) {
            None if full => return Err(NotActed::TooManyOrigins),
            None => {
                self.origins.insert(origin, fresh);
            }
            Some(acted) if life > acted.life => *acted = fresh,
            Some(acted) if life < acted.life => {
                return Err(NotActed::EarlierLife { life, newest: acted.life });
            }
            Some(acted) => acted.act(number)?,
        }
        Ok(content)
    }
}

impl OriginWindow {
    fn act(&mut self, number: u64) -> Result<(), NotActed> {
        if number > self.highest {
            let gap = number - self.highest;
            self.below = if gap < REMEMBERED_NUMBERS { self.below << gap | 1 } else { 1 };
            self.highest = number;
            return Ok(());
        }
        let below = self.highest - number;
        if below >= REMEMBERED_NUMBERS {
            let lowest = self.highest - (REMEMBERED_NUMBERS - 1);
            return Err(NotActed::TooOld { number, lowest });
        }
        if self.below & (1 << below) != 0 {
            return Err(NotActed::AlreadyActed { number });
        }
        self.below |= 1 << below;
        Ok(())
    }
}

/// Parses a payload into its epoch, sender incarnation, number and content.
fn read(data: &Bytes, prefix: &[u8]) -> Option<(Epoch, u64, u64, Bytes)> {
    let rest = data.strip_prefix(prefix)?;
    let (epoch, rest) = rest.split_first_chunk::<16>()?;
    let (life, rest) = rest.split_first_chunk::<8>()?;
    let (number, content) = rest.split_first_chunk::<8>()?;
    let content = data.slice(data.len() - content.len()..);
    Some((Epoch(*epoch), u64::from_be_bytes(*life), u64::from_be_bytes(*number), content))
}

/// The sending side of the namespace, for one incarnation of its application.
#[derive(Debug)]
pub struct ReferenceSender {
    namespace: Namespace,
    life: u64,
    next: u64,
}

impl ReferenceSender {
    /// Opens a sender. `life` is its incarnation, which must be higher than all earlier ones.
    ///
    /// # Errors
    /// [`NamespaceError::Name`].
    pub fn open(name: &str, life: u64) -> Result<Self, NamespaceError> {
        let namespace = Namespace::new(name, Delegates::default())?;
        Ok(Self { namespace, life, next: 0 })
    }

    /// Builds a transaction's data for the receiver incarnation that has `epoch`. Copies of the result count
    /// as the same payload, even in different transactions.
    pub fn payload(&mut self, epoch: Epoch, content: &[u8]) -> Vec<u8> {
        let mut data = self.namespace.prefix().to_vec();
        data.extend_from_slice(&epoch.0);
        data.extend_from_slice(&self.life.to_be_bytes());
        data.extend_from_slice(&self.next.to_be_bytes());
        data.extend_from_slice(content);
        self.next += 1;
        data
    }
}
