//! Signed messages. The signature does not cover the spelling of the sender's DID, so copies may differ in
//! it.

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
    /// The sender's number for it.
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
const NAME_BYTES: usize = 42;

impl Envelope {
    /// Encodes the sender's DID as 42 characters, the key, the signature, the sequence and timestamp as big-endian
    /// 64-bit integers, the kind and the payload. If `from` has another length, the result does not verify.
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
        Self::read(bytes).ok_or(Malformed { length: bytes.len() })
    }

    fn read(bytes: &Bytes) -> Option<Self> {
        let (from, rest) = bytes.split_at_checked(NAME_BYTES)?;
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
        let unsigned = Signature([0; 64]);
        let envelope = Self { from, key: public, sequence, stamped, kind, payload, signature: unsigned };
        Self { signature: key.sign(crypto, &envelope.statement(network_id)), ..envelope }
    }

    /// The statement that the sender signs.
    fn statement(&self, network_id: NetworkId) -> Statement {
        let content = sha256(&[&[self.kind], &self.payload]);
        Statement::new(Purpose::Envelope, network_id, &content, [self.sequence.0, self.stamped.0])
    }

    /// The processor work of verifying it.
    pub fn verifying_work(&self) -> Work {
        Work { verifications: 1, hashed_bytes: count(self.payload.len()), ..Work::default() }
    }

    /// Verifies the signature and returns the sender. A nested envelope needs only this check, because the
    /// outer sequence number covers it.
    ///
    /// # Errors
    /// If the signature is not the named sender's.
    pub fn verify(&self, network_id: NetworkId, crypto: Crypto) -> Result<Did, InvalidSignature> {
        let is_signed = || self.key.verifies(crypto, &self.statement(network_id), &self.signature);
        Did::parse(&self.from).filter(|did| *did == self.key.did() && is_signed()).ok_or(InvalidSignature)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_envelope_round_trips_and_a_truncated_header_is_malformed() {
        let key = KeyPair::from_seed(&[1; 32]);
        let header = (Sequence(u64::MAX), WallMs(9));
        let envelope = Envelope::sign(&key, header, (1, Bytes::from("hi")), NetworkId(1), Crypto::KeyedHash);
        let bytes = envelope.encode();
        assert_eq!(Envelope::decode(&bytes), Ok(envelope));
        for length in 0..bytes.len() - "hi".len() {
            assert_eq!(Envelope::decode(&bytes.slice(..length)), Err(Malformed { length }));
        }
    }

    #[test]
    fn the_signature_covers_every_field_but_not_the_spelling_of_the_sender() {
        let (network, crypto) = (NetworkId(1), Crypto::Ed25519);
        let (alice, bob) = (KeyPair::from_seed(&[1; 32]), KeyPair::from_seed(&[2; 32]));
        let sign =
            |key| Envelope::sign(key, (Sequence(7), WallMs(9)), (1, Bytes::from("hi")), network, crypto);
        let envelope = sign(&alice);
        let is_valid = |change: &dyn Fn(&mut Envelope)| {
            let mut changed = envelope.clone();
            change(&mut changed);
            changed.verify(network, crypto) == Ok(alice.public().did())
        };
        assert!(is_valid(&|_| {}));
        assert!(is_valid(&|it| it.from = format!("0x{}", it.from[2..].to_uppercase()).into()));
        assert!(!is_valid(&|it| it.from = bob.public().did().to_string().into()));
        assert!(!is_valid(&|it| it.from = "alice".into()));
        assert!(!is_valid(&|it| it.key = *bob.public()));
        assert!(!is_valid(&|it| it.sequence.0 += 1));
        assert!(!is_valid(&|it| it.stamped.0 += 1));
        assert!(!is_valid(&|it| it.kind += 1));
        assert!(!is_valid(&|it| it.payload = Bytes::from("ho")));
        assert_eq!(envelope.verify(NetworkId(2), crypto), Err(InvalidSignature));
        assert_eq!(sign(&bob).verify(network, crypto), Ok(bob.public().did()));
    }
}
