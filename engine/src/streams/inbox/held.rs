//! The signed format in which a carrier stores mail for an absent node.
//!
//! A message may expire while its destination is absent. Its holder therefore signs the whole payload
//! together with the current time, the *hold time*. The destination verifies the mail as of that time with
//! [`HeldMail::witness`]. It delivers the mail only if three proofs were valid then: the origin's, the last
//! hop's and the holder's.
//!
//! The encoding is [`HELD_MAIL_MARKER`], the length-prefixed payload, the hold time and the holder's proof.

use crate::host::Work;
use crate::identity::Did;
use crate::identity::delegation::{CLOCK_TOLERANCE_MS, DelegationError, Signer};
use crate::identity::signing::{Crypto, Purpose, Statement, sha256};
use crate::streams::key::NetworkId;
use crate::streams::message::MessageKind;
use crate::streams::payload::Payload;
use crate::streams::transaction::{DecodeError, Seal};
use crate::streams::verify::{Verified, Verifier, VerifyError};
use crate::streams::wire::{Reader, put_number, put_slice};
use crate::units::{WallMs, count};
use bytes::Bytes;

/// The prefix of encoded held mail.
pub const HELD_MAIL_MARKER: &[u8; 19] = b"GROUNDHOG-HELD-MAIL";

/// The maximum length of a held payload's encoding, in bytes. It is 1 KiB above the longest payload that can
/// be split into chunks.
const PAYLOAD_MAX_BYTES: usize = 60_001_024;

/// The maximum length of a `u64` that is encoded as a varint.
const VARINT_MAX_BYTES: usize = 10;

/// One mail as a carrier stores it. Cheap to clone.
#[derive(Clone, Debug)]
pub struct HeldMail {
    encoded: Bytes,
    /// The mail as its last hop signed it.
    pub payload: Payload,
    /// The hold time: when the holder accepted the mail, by the holder's clock.
    pub held: WallMs,
    /// The holder's proof: its signature and delegation.
    pub seal: Seal,
}

crate::named! {
    /// Why held mail is not delivered.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum WitnessError {
        /// It is not an application message.
        #[error("the mail carries {kind:?}, but only application messages can be held")]
        NotMail { kind: MessageKind } = "not-mail",
        /// It is for another node.
        #[error("the mail is for {destination}")]
        NotDestination { destination: Did } = "not-destination",
        /// Its hold time is further in the future than the clock tolerance allows. It may be delivered later.
        #[error("the mail's hold time {held} is more than {CLOCK_TOLERANCE_MS} ms after {now}")]
        HeldAhead { held: WallMs, now: WallMs } = "held-ahead",
        /// The holder's delegation was invalid at the hold time.
        #[error("the holder: {0}")]
        Delegation(DelegationError) = "holder-delegation",
        /// The holder's signature is invalid.
        #[error("the signature of the holder does not match this mail and time")]
        BadSignature = "holder-signature",
        /// A proof of the payload was invalid at the hold time.
        #[error(transparent)]
        Payload(VerifyError) => VerifyError::id,
    }
}

impl WitnessError {
    /// Whether the mail can never be delivered, so that carriers may delete it.
    #[cfg(test)]
    pub(in crate::streams) const fn is_final(&self) -> bool {
        !matches!(self, WitnessError::HeldAhead { .. })
    }
}

impl HeldMail {
    /// Signs `payload` as mail that `holder` accepted at the hold time `held`.
    pub fn sign(
        payload: Payload,
        held: WallMs,
        holder: &Signer,
        network_id: NetworkId,
        crypto: Crypto,
    ) -> Self {
        let seal = Seal::sign(holder, crypto, &statement(&payload, held, network_id));
        // The two varints are the payload's length and the hold time.
        let max_length =
            HELD_MAIL_MARKER.len() + payload.encoded().len() + 2 * VARINT_MAX_BYTES + Seal::MAX_BYTES;
        let mut out = Vec::with_capacity(max_length);
        out.extend_from_slice(HELD_MAIL_MARKER);
        put_slice(&mut out, payload.encoded());
        put_number(&mut out, held.0);
        seal.put(&mut out);
        Self { encoded: Bytes::from(out), payload, held, seal }
    }

    /// Decodes held mail without verifying it.
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        // Checks the marker and starts reading after it.
        let mut reader = Reader::behind(HELD_MAIL_MARKER, &bytes).ok_or(DecodeError::NoMarker)?;
        let encoded_payload = reader.slice("payload", PAYLOAD_MAX_BYTES)?;
        let held = WallMs(reader.number("hold instant")?);
        let seal = Seal::read(&mut reader, "holder's signature")?;
        reader.end()?;
        let payload = Payload::decode(encoded_payload)?;
        Ok(Self { encoded: bytes, payload, held, seal })
    }

    /// The encoding that a carrier stores.
    pub const fn encoded(&self) -> &Bytes {
        &self.encoded
    }

    /// Verifies mail at its `destination`, whose clock reads `now`. Checks its kind and destination, that its
    /// hold time is not ahead by more than the clock tolerance, and all three proofs as of the hold time.
    /// Admit the result with [`Introducer::Inbox`](crate::streams::record::Introducer::Inbox).
    pub fn witness(
        self,
        destination: Did,
        now: WallMs,
        verifier: &mut Verifier,
    ) -> Result<Verified, WitnessError> {
        let transaction = &self.payload.transaction;
        if transaction.kind() != MessageKind::Custom {
            return Err(WitnessError::NotMail { kind: transaction.kind() });
        }
        if transaction.destination != destination {
            return Err(WitnessError::NotDestination { destination: transaction.destination });
        }
        let held = self.held;
        if held > now.plus_ms(CLOCK_TOLERANCE_MS) {
            return Err(WitnessError::HeldAhead { held, now });
        }
        verifier.check_holder(&self)?;
        verifier.verify(self.payload, held).map_err(WitnessError::Payload)
    }

    /// The processor work to charge for this mail. Pass 1 as `signatures` for signing it, or 0 for decoding.
    pub fn work(&self, signatures: u32) -> Work {
        let bytes = count(self.encoded.len());
        Work { signatures, verifications: 0, hashed_bytes: bytes, coded_bytes: bytes }
    }

    /// What the holder signed.
    pub(in crate::streams) fn statement(&self, network_id: NetworkId) -> Statement {
        statement(&self.payload, self.held, network_id)
    }
}

/// The data that a holder signs: the payload's hash and the hold time. A [`Statement`] has room for two
/// numbers, and the second is unused here.
fn statement(payload: &Payload, held: WallMs, network_id: NetworkId) -> Statement {
    Statement::new(Purpose::HeldMail, network_id, &sha256(&[payload.encoded()]), [held.0, 0])
}

#[cfg(test)]
#[path = "held_tests.rs"]
mod tests;
