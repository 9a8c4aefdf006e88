//! The send path: reserve a sequence number, sign, and split into frames.
//!
//! A payload that exceeds the chunk size is cut into chunks, each sent in an envelope. The processor cost of
//! signing and splitting is summed in a [`Work`] and charged to the host.

use super::{Node, add_work};
use crate::host::Work;
use crate::identity::Did;
use crate::identity::delegation::Signer;
use crate::streams::chunks::{CutError, cut};
use crate::streams::key::Class;
use crate::streams::payload::Payload;
use crate::streams::transaction::{Draft, DraftError, Transaction};
use crate::streams::{Reserving, StreamsConfig};
use bytes::Bytes;
use smallvec::SmallVec;
use std::num::NonZeroU64;

/// A message that is ready to send. To retry, send the same frames again.
#[derive(Clone, Debug)]
pub struct Signed {
    transaction: Transaction,
    frames: SmallVec<Bytes, 1>,
}

impl Signed {
    /// The signed transaction.
    pub const fn transaction(&self) -> &Transaction {
        &self.transaction
    }

    /// The frames to send: the whole payload, or one frame per chunk.
    pub fn frames(&self) -> &[Bytes] {
        &self.frames
    }
}

/// Why a message could not be signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SignError {
    /// The draft is invalid.
    #[error(transparent)]
    Draft(#[from] DraftError),
    /// The message cannot be split into chunks.
    #[error(transparent)]
    Chunks(#[from] CutError),
}

impl Node {
    /// Reserves the next sequence number for `destination` and `class`.
    ///
    /// Numbers are assigned in call order. The future completes when the reservation is durable.
    pub fn reserve(&self, destination: Did, class: Class) -> Reserving {
        let one_sequence = NonZeroU64::MIN;
        self.streams.reserve(&(self.signer)(), destination, class, one_sequence)
    }

    /// Signs a message. Its sequence number must come from [`Node::reserve`] and must be used only once.
    ///
    /// Send the messages of a stream in sequence order, or the receiver may refuse them as stale.
    ///
    /// # Errors
    /// [`SignError`] if the draft or the chunk size is invalid.
    pub async fn sign(&self, draft: &Draft<'_>) -> Result<Signed, SignError> {
        let signer = (self.signer)();
        let mut work = Work::default();
        let payload = self.sign_payload(draft, &signer, &mut work)?;
        let frames = match self.split(&payload, draft.destination, &signer, &mut work)? {
            Some(envelopes) => envelopes.iter().map(|envelope| envelope.encoded().clone()).collect(),
            None => SmallVec::from([payload.encoded().clone()]),
        };
        self.streams.host.charge(work).await;
        Ok(Signed { transaction: payload.transaction, frames })
    }

    /// Splits a payload into chunk envelopes for `destination`. Returns `None` if it fits the chunk size.
    pub(super) fn split(
        &self,
        payload: &Payload,
        destination: Did,
        signer: &Signer,
        work: &mut Work,
    ) -> Result<Option<Vec<Payload>>, SignError> {
        let chunk_bytes = match self.chunk_bytes {
            Some(chunk_bytes) if payload.encoded().len() > chunk_bytes => chunk_bytes,
            _ => return Ok(None),
        };
        // An envelope repeats the message's sequence number, so it needs no reservation.
        let Transaction { id, sequence, reply_via, issued, lifetime_ms, .. } = payload.transaction;
        let mut envelopes = Vec::new();
        for chunk in cut(payload, chunk_bytes)? {
            let draft =
                Draft { destination, id, sequence, reply_via, data: &chunk.encode(), issued, lifetime_ms };
            envelopes.push(self.sign_payload(&draft, signer, work)?);
        }
        Ok(Some(envelopes))
    }

    /// Signs a draft twice: as its origin and as its first hop.
    fn sign_payload(
        &self,
        draft: &Draft<'_>,
        signer: &Signer,
        work: &mut Work,
    ) -> Result<Payload, DraftError> {
        let StreamsConfig { network_id, crypto, .. } = self.streams.config;
        let transaction = Transaction::sign(draft, signer, network_id, crypto)?;
        add_work(work, transaction.signing_work());
        let payload = Payload::sign(transaction, signer, network_id, crypto);
        add_work(work, payload.signing_work());
        Ok(payload)
    }
}
