//! Keys and signatures.
//!
//! What is signed is always a `Statement`. It starts with a *domain*, made of a purpose tag and a network
//! id, so a signature is valid for only one purpose and one network.

use super::{Did, NetworkId};
use ed25519_dalek::{Signer as _, SigningKey, VerifyingKey};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::fmt;

/// How a node signs and verifies. The choice affects only signatures, not keys or account ids.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Crypto {
    /// Ed25519, for production.
    #[default]
    Ed25519,
    /// A fast, insecure substitute for simulations: SHA-256 over domain, public key and message. It detects
    /// altered data, but anyone can forge it.
    KeyedHash,
}

crate::named! {
    /// What a signature is for. The string after each variant is its `id()`, which is the tag of the signing
    /// domain.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Purpose {
        /// An origin's signature over its transaction.
        Transaction = "groundhog:transaction",
        /// A hop's signature over the payload that carries a transaction.
        Payload = "groundhog:payload",
        /// A delegator's signature over its delegatee's key.
        Delegation = "groundhog:delegation",
        /// A destination's signature over a fork: the digests of two transactions with the same sequence.
        ForkEvidence = "groundhog:fork-evidence",
        /// A holder's signature over mail and the instant at which it began to hold it.
        HeldMail = "groundhog:held-mail",
        /// A sender's signature over an envelope's sequence, time and content.
        Envelope = "groundhog:envelope",
    }
}

/// The length of a statement without its domain: the 32-byte body and two 8-byte numbers.
pub(crate) const STATEMENT_BYTES: usize = 48;

/// The length of the longest purpose tag.
const TAG_MAX_BYTES: usize = 23;

/// The length of the longest domain: a length byte, the tag and the network id.
const DOMAIN_MAX_BYTES: usize = 1 + TAG_MAX_BYTES + size_of::<u32>();

/// The bytes that are signed: a purpose, a network id, a 32-byte body and two numbers. The purpose determines
/// what the body and the numbers mean.
///
/// The tag is length-prefixed and the other fields have fixed lengths, so different statements have different
/// bytes.
#[derive(Clone, Copy)]
pub struct Statement {
    bytes: [u8; DOMAIN_MAX_BYTES + STATEMENT_BYTES],
    /// The number of `bytes` in use.
    length: usize,
}

impl Statement {
    /// The statement of `body` and two numbers in the domain of `purpose` and `network_id`.
    pub fn new(purpose: Purpose, network_id: NetworkId, body: &[u8; 32], numbers: [u64; 2]) -> Self {
        Self::tagged(purpose.id(), network_id, body, numbers)
    }

    /// Like [`Self::new`], for a purpose that [`Purpose`] does not list. The tag has at most 23 bytes.
    pub(crate) fn tagged(tag: &str, network_id: NetworkId, body: &[u8; 32], numbers: [u64; 2]) -> Self {
        let tag = tag.as_bytes();
        let mut bytes = [0; DOMAIN_MAX_BYTES + STATEMENT_BYTES];
        bytes[0] = u8::try_from(tag.len()).expect("a tag is short");
        let mut length = 1;
        for part in
            [tag, &network_id.0.to_be_bytes(), body, &numbers[0].to_be_bytes(), &numbers[1].to_be_bytes()]
        {
            bytes[length..length + part.len()].copy_from_slice(part);
            length += part.len();
        }
        Self { bytes, length }
    }

    /// The signed bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.length]
    }
}

/// A public key: an account's, or that of a *delegatee*, which signs on behalf of an account.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PublicKey(pub [u8; 32]);

impl PublicKey {
    /// The key's account id, or DID (decentralised identifier): the last 20 bytes of its SHA-256. Each call
    /// hashes again, so keep the result.
    pub fn did(&self) -> Did {
        Did(*sha256(&[&self.0]).last_chunk().expect("a hash has 32 bytes"))
    }

    /// Whether `signature` is this key's signature of `statement`. Ed25519 is verified strictly, so a third
    /// party cannot turn a valid signature into another valid one.
    #[doc(hidden)]
    pub fn verifies(&self, crypto: Crypto, statement: &Statement, signature: &Signature) -> bool {
        #[cfg(feature = "signature-memo")]
        super::tally::count(|tally| tally.verifications += 1);
        match crypto {
            // A simulation skips the verification of signatures that this thread has made itself.
            #[cfg(feature = "signature-memo")]
            Crypto::Ed25519 if super::memo::contains(self, statement, signature) => true,
            Crypto::Ed25519 => VerifyingKey::from_bytes(&self.0).is_ok_and(|key| {
                key.verify_strict(statement.as_bytes(), &ed25519_dalek::Signature::from_bytes(&signature.0))
                    .is_ok()
            }),
            Crypto::KeyedHash => keyed_hash(self, statement) == *signature,
        }
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// A signature.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Signature(pub [u8; 64]);

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0[..8].iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// A key pair: an account's or a delegatee's.
#[derive(Clone)]
pub struct KeyPair {
    signing: SigningKey,
    public: PublicKey,
}

impl KeyPair {
    /// The key pair of a seed. The same seed gives the same keys on every machine.
    pub fn from_seed(seed: &[u8; 32]) -> Self {
        let signing = SigningKey::from_bytes(seed);
        let public = PublicKey(signing.verifying_key().to_bytes());
        Self { signing, public }
    }

    /// The public key.
    pub const fn public(&self) -> &PublicKey {
        &self.public
    }

    /// Signs `statement`. The same statement gives the same signature each time.
    pub fn sign(&self, crypto: Crypto, statement: &Statement) -> Signature {
        #[cfg(feature = "signature-memo")]
        super::tally::count(|tally| tally.signatures += 1);
        match crypto {
            Crypto::Ed25519 => {
                let signature = Signature(self.signing.sign(statement.as_bytes()).to_bytes());
                #[cfg(feature = "signature-memo")]
                super::memo::insert(&self.public, statement, &signature);
                signature
            }
            Crypto::KeyedHash => keyed_hash(&self.public, statement),
        }
    }
}

impl fmt::Debug for KeyPair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KeyPair({:?})", self.public)
    }
}

/// SHA-256 of the concatenated parts. A simulation may take the digest from a cache.
pub fn sha256(parts: &[&[u8]]) -> [u8; 32] {
    #[cfg(feature = "signature-memo")]
    super::tally::count(|tally| tally.digests += 1);
    uncounted_sha256(parts)
}

fn uncounted_sha256(parts: &[&[u8]]) -> [u8; 32] {
    #[cfg(feature = "signature-memo")]
    if let Some(digest) = super::memo::sha256(parts) {
        return digest;
    }
    let mut hash = Sha256::new();
    for part in parts {
        hash.update(part);
    }
    hash.finalize().into()
}

/// The insecure signature of [`Crypto::KeyedHash`]: a digest, padded to 64 bytes with its complement.
fn keyed_hash(key: &PublicKey, statement: &Statement) -> Signature {
    let digest = uncounted_sha256(&[&key.0, statement.as_bytes()]);
    let halves = [digest, digest.map(|byte| !byte)];
    Signature(halves.as_flattened().try_into().expect("two halves of 32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PURPOSES: [Purpose; 6] = [
        Purpose::Transaction,
        Purpose::Payload,
        Purpose::Delegation,
        Purpose::ForkEvidence,
        Purpose::HeldMail,
        Purpose::Envelope,
    ];

    const NETWORK: NetworkId = NetworkId(7);
    const BODY: [u8; 32] = [9; 32];
    const NUMBERS: [u64; 2] = [5, 6];

    /// A statement of `BODY` and `NUMBERS` on `NETWORK`, with its signature.
    struct Signed {
        crypto: Crypto,
        purpose: Purpose,
        key: PublicKey,
        statement: Statement,
        signature: Signature,
    }

    /// One signed statement for each kind of cryptography and each purpose.
    fn signed_statements() -> Vec<Signed> {
        let keys = KeyPair::from_seed(&[1; 32]);
        let mut all = Vec::new();
        for crypto in [Crypto::Ed25519, Crypto::KeyedHash] {
            for purpose in PURPOSES {
                let statement = Statement::new(purpose, NETWORK, &BODY, NUMBERS);
                let signature = keys.sign(crypto, &statement);
                all.push(Signed { crypto, purpose, key: *keys.public(), statement, signature });
            }
        }
        all
    }

    #[test]
    fn a_signature_is_valid_only_for_its_key() {
        let other_key = *KeyPair::from_seed(&[2; 32]).public();
        for Signed { crypto, key, statement, signature, .. } in signed_statements() {
            assert!(key.verifies(crypto, &statement, &signature));
            assert!(!other_key.verifies(crypto, &statement, &signature));
        }
    }

    #[test]
    fn a_signature_is_valid_only_for_its_purpose() {
        for Signed { crypto, purpose, key, signature, .. } in signed_statements() {
            for other in PURPOSES {
                let statement = Statement::new(other, NETWORK, &BODY, NUMBERS);
                assert_eq!(key.verifies(crypto, &statement, &signature), other == purpose);
            }
        }
    }

    #[test]
    fn a_signature_is_invalid_if_the_network_the_body_or_one_number_differs() {
        for Signed { crypto, purpose, key, signature, .. } in signed_statements() {
            for altered in [
                Statement::new(purpose, NetworkId(8), &BODY, NUMBERS),
                Statement::new(purpose, NETWORK, &[8; 32], NUMBERS),
                Statement::new(purpose, NETWORK, &BODY, [NUMBERS[0] - 1, NUMBERS[1]]),
                Statement::new(purpose, NETWORK, &BODY, [NUMBERS[0], NUMBERS[1] + 1]),
            ] {
                assert!(!key.verifies(crypto, &altered, &signature));
            }
        }
    }

    #[test]
    fn a_signature_with_a_flipped_bit_is_invalid() {
        for Signed { crypto, key, statement, signature, .. } in signed_statements() {
            // These are the first and the last byte of each half of the signature.
            for index in [0, 31, 32, 63] {
                let mut altered = signature;
                altered.0[index] ^= 1;
                assert!(!key.verifies(crypto, &statement, &altered), "byte {index}");
            }
        }
    }

    #[test]
    fn keys_and_dids_come_from_the_seed_alone() {
        let key = KeyPair::from_seed(&[0; 32]);
        assert_eq!(
            format!("{:?}", key.public()),
            "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29",
            "the Ed25519 public key of the all-zero seed"
        );
        let digest = sha256(&[&key.public().0]);
        assert_eq!(key.public().did().0, digest[12..]);
    }

    #[test]
    fn every_tag_fits_the_domain() {
        let longest = PURPOSES.iter().map(|purpose| purpose.id().len()).max();
        assert_eq!(longest, Some(TAG_MAX_BYTES));
    }
}
