//! The guard's signed messages: their wire format, signing and verification.
//!
//! The sender is named by its DID (decentralised identifier), which is derived from its public key and
//! written in hex. The signature does not cover that text, so copies of a message may spell it in upper or
//! lower case.

use crate::host::Work;
use crate::identity::signing::{Crypto, KeyPair, PublicKey, Purpose, Signature, Statement, sha256};
use crate::identity::{Did, NetworkId};
use crate::units::{Sequence, WallMs, count};
use bytes::Bytes;

/// A signed message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// The sender's DID as text.
    pub from: Box<str>,
    /// The sender's public key.
    pub key: PublicKey,
    /// The message's number, from the sender's counter.
    pub sequence: Sequence,
    /// When it was signed, by the sender's clock.
    pub stamped: WallMs,
    /// The application's payload type.
    pub kind: u8,
    /// The payload.
    pub payload: Bytes,
    /// The sender's signature.
    pub signature: Signature,
}

/// The envelope was not signed by its named sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the signature does not match the sender")]
pub struct InvalidSignature;

/// The bytes are not an encoded [`Envelope`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid envelope of {length} bytes")]
#[non_exhaustive]
pub struct Malformed {
    /// The length of the input in bytes.
    pub length: usize,
}

/// The length of a DID as text: `0x` and 40 digits.
const DID_TEXT_BYTES: usize = 42;

impl Envelope {
    /// Encodes the sender's DID as 42 characters, the key, the signature, the sequence and timestamp as
    /// big-endian 64-bit integers, the kind and the payload. If `from` has another length, the result does
    /// not verify.
    pub fn encode(&self) -> Bytes {
        let Self { from, key, sequence, stamped, kind, payload, signature } = self;
        let numbers = [sequence.0, stamped.0].map(u64::to_be_bytes);
        [from.as_bytes(), &key.0, &signature.0, numbers.as_flattened(), &[*kind], payload].concat().into()
    }

    /// Decodes an envelope without verifying it. The payload shares the memory of `bytes`.
    ///
    /// # Errors
    /// If the bytes are too short, or the sender's name is not UTF-8.
    pub fn decode(bytes: &Bytes) -> Result<Self, Malformed> {
        Self::parse_fields(bytes).ok_or(Malformed { length: bytes.len() })
    }

    fn parse_fields(bytes: &Bytes) -> Option<Self> {
        let (from, rest) = bytes.split_at_checked(DID_TEXT_BYTES)?;
        let (key, rest) = rest.split_first_chunk()?;
        let (signature, rest) = rest.split_first_chunk()?;
        let (sequence, rest) = rest.split_first_chunk()?;
        let (stamped, rest) = rest.split_first_chunk()?;
        let (kind, payload) = rest.split_first()?;
        Some(Self {
            from: std::str::from_utf8(from).ok()?.into(),
            key: PublicKey(*key),
            sequence: Sequence(u64::from_be_bytes(*sequence)),
            stamped: WallMs(u64::from_be_bytes(*stamped)),
            kind: *kind,
            payload: bytes.slice_ref(payload),
            signature: Signature(*signature),
        })
    }

    /// Signs a message.
    pub fn sign(
        key: &KeyPair,
        (sequence, stamped): (Sequence, WallMs),
        (kind, payload): (u8, Bytes),
        network_id: NetworkId,
        crypto: Crypto,
    ) -> Self {
        let public = *key.public();
        let from = public.did().to_string().into();
        let placeholder = Signature([0; 64]);
        let envelope = Self { from, key: public, sequence, stamped, kind, payload, signature: placeholder };
        Self { signature: key.sign(crypto, &envelope.statement(network_id)), ..envelope }
    }

    /// What the signature covers: the network, the kind and payload, the sequence and the timestamp.
    fn statement(&self, network_id: NetworkId) -> Statement {
        let content_digest = sha256(&[&[self.kind], &self.payload]);
        Statement::new(Purpose::Envelope, network_id, &content_digest, [self.sequence.0, self.stamped.0])
    }

    /// The processor work that [`verify`](Self::verify) costs, which a simulation turns into time.
    pub fn verifying_work(&self) -> Work {
        Work { verifications: 1, hashed_bytes: count(self.payload.len()), ..Work::default() }
    }

    /// Verifies the signature and returns the sender. It does not detect a replay; `Guard::receive` does.
    ///
    /// An envelope that is nested in the payload of another needs only this check, because the outer
    /// envelope's sequence number already prevents its replay.
    ///
    /// # Errors
    /// If the signature is not the named sender's.
    pub fn verify(&self, network_id: NetworkId, crypto: Crypto) -> Result<Did, InvalidSignature> {
        let is_signed = || self.key.verifies(crypto, &self.statement(network_id), &self.signature);
        match &Did::parse(&self.from) {
            Some(did) if *did == self.key.did() && is_signed() => Ok(*did),
            _ => Err(InvalidSignature),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAYLOAD_KIND: u8 = 1;

    #[test]
    fn an_envelope_round_trips_and_a_truncated_header_is_malformed() {
        let key = KeyPair::from_seed(&[1; 32]);
        let header = (Sequence(u64::MAX), WallMs(9));
        let envelope =
            Envelope::sign(&key, header, (PAYLOAD_KIND, Bytes::from("hi")), NetworkId(1), Crypto::KeyedHash);
        let bytes = envelope.encode();
        assert_eq!(Envelope::decode(&bytes), Ok(envelope));
        for length in 0..bytes.len() - "hi".len() {
            assert_eq!(Envelope::decode(&bytes.slice(..length)), Err(Malformed { length }));
        }
    }

    #[test]
    fn the_signature_covers_every_field_but_not_the_spelling_of_the_sender() {
        let network = NetworkId(1);
        let crypto = Crypto::Ed25519;
        let (alice, bob) = (KeyPair::from_seed(&[1; 32]), KeyPair::from_seed(&[2; 32]));
        let sign = |key| {
            Envelope::sign(key, (Sequence(7), WallMs(9)), (PAYLOAD_KIND, Bytes::from("hi")), network, crypto)
        };
        let envelope = sign(&alice);
        let is_valid_after = |change: &dyn Fn(&mut Envelope)| {
            let mut changed = envelope.clone();
            change(&mut changed);
            changed.verify(network, crypto) == Ok(alice.public().did())
        };
        assert!(is_valid_after(&|_| {}));
        assert!(is_valid_after(
            &|envelope| envelope.from = format!("0x{}", envelope.from[2..].to_uppercase()).into()
        ));
        assert!(!is_valid_after(&|envelope| envelope.from = bob.public().did().to_string().into()));
        assert!(!is_valid_after(&|envelope| envelope.from = "alice".into()));
        assert!(!is_valid_after(&|envelope| envelope.key = *bob.public()));
        assert!(!is_valid_after(&|envelope| envelope.sequence.0 += 1));
        assert!(!is_valid_after(&|envelope| envelope.stamped.0 += 1));
        assert!(!is_valid_after(&|envelope| envelope.kind += 1));
        assert!(!is_valid_after(&|envelope| envelope.payload = Bytes::from("ho")));
        assert_eq!(envelope.verify(NetworkId(2), crypto), Err(InvalidSignature));
        assert_eq!(sign(&bob).verify(network, crypto), Ok(bob.public().did()));
    }
}
