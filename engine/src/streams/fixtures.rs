//! Signers, configurations and transactions for the unit tests of streams.

use super::config::StreamsConfig;
use super::key::{Class, NetworkId};
use super::message::MessageKind;
use super::payload::Payload;
use super::transaction::{DEFAULT_LIFETIME_MS, Draft, Transaction, TransactionId};
use super::verify::{Verified, Verifier};
use crate::bugs::Bugs;
use crate::identity::Did;
use crate::identity::delegation::{Delegation, Signer};
use crate::identity::signing::{Crypto, KeyPair};
use crate::units::{Sequence, WallMs};
use std::sync::Arc;

pub(super) const NETWORK: NetworkId = NetworkId(1);
pub(super) const NOW: WallMs = WallMs(10_000_000);
/// A cheap stand-in for real signatures.
pub(super) const CRYPTO: Crypto = Crypto::KeyedHash;

/// A signer whose keys are derived from the `account` and `delegatee` seeds, and whose delegation never
/// expires.
pub(super) fn signer(account: u8, delegatee: u8) -> Signer {
    signer_expiring_at(account, delegatee, WallMs(u64::MAX), NETWORK, CRYPTO)
}

/// Like [`signer`], with a delegation that is valid from time zero until `until`.
pub(super) fn signer_expiring_at(
    account: u8,
    delegatee: u8,
    until: WallMs,
    network_id: NetworkId,
    crypto: Crypto,
) -> Signer {
    let account_key = KeyPair::from_seed(&[account; 32]);
    let delegated_key = KeyPair::from_seed(&[delegatee; 32]);
    let validity = (WallMs(0), until);
    let delegation = Delegation::sign(&account_key, *delegated_key.public(), validity, network_id, crypto);
    Signer::new(delegated_key, delegation)
}

/// The signer of the usual origin of a transaction.
pub(super) fn origin_signer() -> Signer {
    signer(1, 2)
}

/// The signer of a relay, which has another account than [`origin_signer`].
pub(super) fn hop_signer() -> Signer {
    signer(3, 4)
}

/// The receiving node's signer.
pub(super) fn receiver() -> Arc<Signer> {
    Arc::new(signer(200, 201))
}

/// The receiving node's configuration, without a quota. It has no retention, so a test can retire a stream by setting
/// the wall clock.
pub(super) fn config(bugs: Bugs) -> StreamsConfig {
    StreamsConfig {
        crypto: CRYPTO,
        quota: None,
        retention_ms: 0,
        bugs,
        ..StreamsConfig::new(NETWORK, receiver().account())
    }
}

/// An application transaction to the receiver. `content` distinguishes transactions with the same sequence.
pub(super) fn transaction(origin: &Signer, sequence: u64, content: u8) -> Transaction {
    sign(origin, receiver().account(), Class::Application, sequence, content, (NOW, DEFAULT_LIFETIME_MS))
}

/// A transaction whose data is a message kind of `class`, followed by `content`.
pub(super) fn sign(
    origin: &Signer,
    destination: Did,
    class: Class,
    sequence: u64,
    content: u8,
    (issued, lifetime_ms): (WallMs, u64),
) -> Transaction {
    let draft = Draft {
        destination,
        id: TransactionId([8; 16]),
        sequence: Sequence(sequence),
        reply_via: None,
        data: &[MessageKind::plain(class) as u8, content],
        issued,
        lifetime_ms,
    };
    Transaction::sign(&draft, origin, NETWORK, CRYPTO).unwrap()
}

/// Wraps a transaction in a payload and verifies it at [`NOW`]. A payload is signed by the node that sent it
/// last. Here that is always `origin_signer`, whoever signed the transaction.
pub(super) fn verified(transaction: Transaction, bugs: Bugs) -> Verified {
    let payload = Payload::sign(transaction, &origin_signer(), NETWORK, CRYPTO);
    Verifier::new(NETWORK, CRYPTO, bugs).verify(payload, NOW).unwrap()
}
