//! Remembers valid Ed25519 signatures on one thread, for simulations.
//!
//! A simulation runs the signer and every verifier of a message on one thread, so it repeats most of its curve arithmetic. The
//! memo is keyed by the exact public key, statement and signature, so anything altered is verified. It is compiled only with the
//! `signature-memo` feature, and is off until a thread enables it.

use super::signing::{PublicKey, Signature, Statement};
use rustc_hash::FxHashMap;
use std::cell::RefCell;

/// Bounds the memo at a few megabytes. A forgotten signature costs one verification.
const MAX_ENTRIES: usize = 16_384;

type ValidSignatures = FxHashMap<Signature, (PublicKey, Statement)>;

thread_local! {
    static MEMO: RefCell<Option<ValidSignatures>> = const { RefCell::new(None) };
}

/// Enables the memo until the current thread ends.
pub fn enable_on_this_thread() {
    MEMO.set(Some(ValidSignatures::default()));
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
