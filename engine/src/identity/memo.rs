//! Remembers valid Ed25519 signatures and SHA-256 digests on one thread, for simulations.
//!
//! A simulation runs the signer, every verifier and the checkers of a message on one thread, so it repeats most of its
//! cryptography. A result is reused only for exactly the same input, so anything altered is computed again. The memo is compiled
//! only with the `signature-memo` feature, and is off until a thread enables it.

use super::signing::{PublicKey, Signature, Statement};
use rustc_hash::{FxBuildHasher, FxHashMap};
use sha2::{Digest, Sha256};
use std::cell::RefCell;
use std::hash::BuildHasher;
use std::ops::Range;

/// Bounds the memo at a few megabytes. A forgotten signature costs one verification.
const MAX_ENTRIES: usize = 16_384;

/// Most inputs recur soon, so a small memo that stays in the processor's cache is the fastest.
const MAX_DIGESTS: usize = 7_000;
const MAX_INPUT_BYTES: usize = 2 << 20;

type ValidSignatures = FxHashMap<Signature, (PublicKey, Statement)>;

thread_local! {
    static MEMO: RefCell<Option<ValidSignatures>> = const { RefCell::new(None) };
    static DIGESTS: RefCell<Option<Digests>> = const { RefCell::new(None) };
}

/// Enables the memo until the current thread ends.
pub fn enable_on_this_thread() {
    MEMO.set(Some(ValidSignatures::default()));
    DIGESTS.set(Some(Digests::default()));
}

/// Recent inputs of SHA-256 and their digests.
#[derive(Default)]
struct Digests {
    /// The inputs, concatenated.
    inputs: Vec<u8>,
    /// The range in `inputs` and the digest of each input, by a fast hash of it.
    entries: FxHashMap<u64, (Range<usize>, [u8; 32])>,
}

impl Digests {
    fn sha256(&mut self, parts: &[&[u8]]) -> [u8; 32] {
        let mut start = self.inputs.len();
        for part in parts {
            self.inputs.extend_from_slice(part);
        }
        let input = &self.inputs[start..];
        let key = FxBuildHasher.hash_one(input);
        if let Some((range, digest)) = self.entries.get(&key)
            && self.inputs[range.clone()] == *input
        {
            self.inputs.truncate(start);
            return *digest;
        }
        let digest = Sha256::digest(input).into();
        if self.entries.len() == MAX_DIGESTS || start > MAX_INPUT_BYTES {
            self.entries.clear();
            self.inputs.drain(..start);
            start = 0;
        }
        self.entries.insert(key, (start..self.inputs.len(), digest));
        digest
    }
}

/// SHA-256 of the concatenated parts, or `None` if the memo is off.
pub(super) fn sha256(parts: &[&[u8]]) -> Option<[u8; 32]> {
    // A destructor can hash while the thread exits.
    DIGESTS.try_with(|digests| Some(digests.borrow_mut().as_mut()?.sha256(parts))).ok()?
}

pub(super) fn contains(key: &PublicKey, statement: &Statement, signature: &Signature) -> bool {
    MEMO.with_borrow(|memo| {
        let entry = memo.as_ref().and_then(|memo| memo.get(signature));
        entry.is_some_and(|(signer, signed)| signer == key && signed.as_bytes() == statement.as_bytes())
    })
}

pub(super) fn insert(key: &PublicKey, statement: &Statement, signature: &Signature) {
    MEMO.with_borrow_mut(|memo| {
        let Some(memo) = memo else { return };
        if memo.len() == MAX_ENTRIES {
            memo.clear();
        }
        memo.insert(*signature, (*key, *statement));
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::NetworkId;
    use crate::identity::signing::{Crypto, KeyPair, Purpose};

    fn statement(number: u64) -> Statement {
        Statement::new(Purpose::Payload, NetworkId(1), &[7; 32], [number, 0])
    }

    #[test]
    fn digests_are_correct_on_first_use_on_reuse_and_after_eviction() {
        let short = (0..=MAX_DIGESTS).map(|number| number.to_le_bytes().to_vec());
        let long = (0..3).map(|extra| vec![0; MAX_INPUT_BYTES / 2 + extra]);
        let mut digests = Digests::default();
        for input in short.chain(long).chain([Vec::new(), Vec::new()]) {
            let expected: [u8; 32] = Sha256::digest(&input).into();
            let (head, tail) = input.split_at(input.len() / 2);
            assert_eq!(digests.sha256(&[head, tail]), expected);
            let stored_bytes = digests.inputs.len();
            assert_eq!(digests.sha256(&[&input]), expected);
            assert_eq!(digests.inputs.len(), stored_bytes, "the second call reuses the digest");
        }
        assert!(digests.inputs.len() < MAX_INPUT_BYTES);
    }

    #[test]
    fn inputs_with_the_same_fast_hash_are_distinguished() {
        let mut digests = Digests::default();
        digests.sha256(&[b"one"]);
        let entry = digests.entries[&FxBuildHasher.hash_one(&b"one"[..])].clone();
        digests.entries.insert(FxBuildHasher.hash_one(&b"two"[..]), entry);
        assert_eq!(digests.sha256(&[b"two"]), <[u8; 32]>::from(Sha256::digest(b"two")));
    }

    #[test]
    fn only_the_exact_key_statement_and_signature_are_remembered() {
        let alice = KeyPair::from_seed(&[1; 32]);
        let bob = KeyPair::from_seed(&[2; 32]);
        let earlier = alice.sign(Crypto::Ed25519, &statement(0));
        assert!(!contains(alice.public(), &statement(0), &earlier), "the memo is off by default");

        enable_on_this_thread();
        assert!(alice.public().verifies(Crypto::Ed25519, &statement(0), &earlier));
        let signature = alice.sign(Crypto::Ed25519, &statement(1));
        assert!(contains(alice.public(), &statement(1), &signature));
        assert!(alice.public().verifies(Crypto::Ed25519, &statement(1), &signature));
        assert!(!alice.public().verifies(Crypto::Ed25519, &statement(2), &signature));
        assert!(!alice.public().verifies(Crypto::KeyedHash, &statement(1), &signature));
        assert!(!bob.public().verifies(Crypto::Ed25519, &statement(1), &signature));
        for index in 0..64 {
            let mut altered = signature;
            altered.0[index] ^= 1;
            assert!(!alice.public().verifies(Crypto::Ed25519, &statement(1), &altered));
        }
    }
}
