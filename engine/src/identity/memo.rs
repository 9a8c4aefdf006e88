//! Remembers valid Ed25519 signatures and SHA-256 digests on one thread, for simulations.
//!
//! A simulation runs the signer, every verifier and the checkers of a message on one thread, so it repeats
//! most of its cryptography. A result is reused only for exactly the same input, so anything altered is
//! computed again. The memo is compiled only with the `signature-memo` feature, and is off until a thread
//! enables it.

use super::signing::{PublicKey, Signature, Statement};
use rustc_hash::{FxBuildHasher, FxHashMap};
use sha2::{Digest, Sha256};
use std::cell::RefCell;
use std::hash::BuildHasher;
use std::ops::Range;

/// Bounds the memo at a few megabytes. A forgotten signature costs one verification.
const MAX_SIGNATURES: usize = 16_384;

/// Most inputs recur soon, so a small memo that stays in the processor's cache is the fastest.
const MAX_DIGESTS: usize = 7_000;
/// The digest memo is also cleared when its stored inputs exceed this size.
const MAX_INPUT_BYTES: usize = 2 * 1024 * 1024;

/// The key and the statement of each signature that was made on this thread.
type ValidSignatures = FxHashMap<Signature, (PublicKey, Statement)>;

// Both are `None` while the memo is off.
thread_local! {
    static SIGNATURES: RefCell<Option<ValidSignatures>> = const { RefCell::new(None) };
    static DIGESTS: RefCell<Option<Digests>> = const { RefCell::new(None) };
}

/// Enables the memo until the current thread ends.
pub fn enable_on_this_thread() {
    SIGNATURES.set(Some(ValidSignatures::default()));
    DIGESTS.set(Some(Digests::default()));
}

/// Recent inputs of SHA-256 and their digests.
#[derive(Default)]
struct Digests {
    /// The inputs, concatenated.
    inputs: Vec<u8>,
    /// One entry for each input, keyed by a fast hash of the input.
    entries: FxHashMap<u64, DigestEntry>,
}

#[derive(Clone)]
struct DigestEntry {
    /// Where the input is stored in [`Digests::inputs`].
    input_range: Range<usize>,
    digest: [u8; 32],
}

impl Digests {
    fn sha256(&mut self, parts: &[&[u8]]) -> [u8; 32] {
        // Concatenate the parts at the end of `inputs`. On a hit they are removed again.
        let mut start = self.inputs.len();
        for part in parts {
            self.inputs.extend_from_slice(part);
        }
        let input = &self.inputs[start..];
        let fast_hash = FxBuildHasher.hash_one(input);
        // Fast hashes can collide, so a hit also needs the same bytes.
        if let Some(entry) = self.entries.get(&fast_hash)
            && self.inputs[entry.input_range.clone()] == *input
        {
            self.inputs.truncate(start);
            return entry.digest;
        }
        let digest = Sha256::digest(input).into();
        if self.entries.len() == MAX_DIGESTS || start > MAX_INPUT_BYTES {
            // The memo is full. Forget everything except the new input.
            self.entries.clear();
            self.inputs.drain(..start);
            start = 0;
        }
        self.entries.insert(fast_hash, DigestEntry { input_range: start..self.inputs.len(), digest });
        digest
    }
}

/// SHA-256 of the concatenated parts, or `None` if the memo is off.
pub(super) fn sha256(parts: &[&[u8]]) -> Option<[u8; 32]> {
    // `try_with` is needed because a destructor can hash while the thread exits, after `DIGESTS` is dropped.
    let lookup = DIGESTS.try_with(|memo| memo.borrow_mut().as_mut().map(|digests| digests.sha256(parts)));
    lookup.ok().flatten()
}

/// Whether `signature` is remembered as `key`'s signature of `statement`.
pub(super) fn contains(key: &PublicKey, statement: &Statement, signature: &Signature) -> bool {
    SIGNATURES.with_borrow(|memo| {
        let entry = memo.as_ref().and_then(|memo| memo.get(signature));
        entry.is_some_and(|(signer, signed)| signer == key && signed.as_bytes() == statement.as_bytes())
    })
}

/// Remembers a valid signature, if the memo is on. A full memo is cleared first.
pub(super) fn insert(key: &PublicKey, statement: &Statement, signature: &Signature) {
    SIGNATURES.with_borrow_mut(|memo| {
        let Some(memo) = memo else { return };
        if memo.len() == MAX_SIGNATURES {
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

    /// A different statement for each `number`.
    fn statement(number: u64) -> Statement {
        Statement::new(Purpose::Payload, NetworkId(1), &[7; 32], [number, 0])
    }

    #[test]
    fn digests_are_correct_on_first_use_on_reuse_and_after_eviction() {
        // The short inputs overflow `MAX_DIGESTS`, and the long ones `MAX_INPUT_BYTES`.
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
        // Fake a collision: store the entry of "one" under the fast hash of "two".
        let entry = digests.entries[&FxBuildHasher.hash_one(&b"one"[..])].clone();
        digests.entries.insert(FxBuildHasher.hash_one(&b"two"[..]), entry);
        assert_eq!(digests.sha256(&[b"two"]), <[u8; 32]>::from(Sha256::digest(b"two")));
    }

    #[test]
    fn only_the_exact_key_statement_and_signature_are_remembered() {
        let alice = KeyPair::from_seed(&[1; 32]);
        let bob = KeyPair::from_seed(&[2; 32]);
        // Signing adds a signature to the memo only while the memo is on. `earlier` is never added, so it
        // must be verified by computation.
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
        for index in 0..signature.0.len() {
            let mut altered = signature;
            altered.0[index] ^= 1;
            assert!(!alice.public().verifies(Crypto::Ed25519, &statement(1), &altered));
        }
    }
}
