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

impl Envelope {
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
