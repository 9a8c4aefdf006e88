//! Defines what each kind of signature covers, independently of the engine.
//!
//! A [`Claim`] is the content of a signature, and a [`Domain`] signs and verifies claims for one network. The
//! signed bytes are the length and text of a tag, the network id, a 32-byte body and two numbers. Only
//! SHA-256 and the Ed25519 arithmetic are the engine's.

use super::wire::{WireEvidence, WireMail, WireTransaction, sha256};
use groundhog_core::ledger::totals::uncounted;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::delegation::Delegation;
use groundhog_engine::identity::signing::{Crypto, KeyPair, PublicKey, Purpose, Signature, Statement};

/// The content of one signature, without its network.
#[derive(Clone, Copy)]
pub struct Claim {
    /// The engine's name for `tag`.
    purpose: Purpose,
    /// Separates the kinds of signature, so that one cannot be passed off as another.
    tag: &'static str,
    /// The hash or key that is signed.
    body: [u8; 32],
    /// Two values, mostly times, whose meaning depends on the kind of signature.
    numbers: [u64; 2],
}

impl Claim {
    /// What the origin of a transaction signs.
    pub fn of_origin(transaction: &WireTransaction) -> Self {
        Self {
            purpose: Purpose::Transaction,
            tag: "groundhog:transaction",
            body: transaction.signed_hash(),
            numbers: [transaction.issued, transaction.lifetime_ms],
        }
    }

    /// What the sender of one hop signs: the same content as the origin, under another tag.
    pub const fn by_hop(self) -> Self {
        Self { purpose: Purpose::Payload, tag: "groundhog:payload", ..self }
    }

    /// What an account signs to delegate to another key.
    pub const fn of_delegator(delegation: &Delegation) -> Self {
        Self {
            purpose: Purpose::Delegation,
            tag: "groundhog:delegation",
            body: delegation.delegatee.0,
            numbers: [delegation.issued.0, delegation.expires.0],
        }
    }

    /// What a node signs when it holds a payload as mail.
    pub fn of_holder(mail: &WireMail) -> Self {
        Self {
            purpose: Purpose::HeldMail,
            tag: "groundhog:held-mail",
            body: sha256(&[&mail.payload]),
            numbers: [mail.held_at_ms, 0],
        }
    }

    /// What a destination signs when it has received two transactions with the same sequence.
    pub fn of_witness(evidence: &WireEvidence) -> Self {
        Self {
            purpose: Purpose::ForkEvidence,
            tag: "groundhog:fork-evidence",
            body: sha256(&[&evidence.accepted, &evidence.incoming_hash()]),
            numbers: [evidence.incoming.sequence, evidence.witnessed],
        }
    }
}

/// A network and its signature scheme.
#[derive(Clone, Copy)]
pub struct Domain {
    pub network_id: NetworkId,
    pub crypto: Crypto,
}

impl Domain {
    pub fn sign(self, key: &KeyPair, claim: &Claim) -> Signature {
        key.sign(self.crypto, &self.statement(claim))
    }

    pub fn verifies(self, key: &PublicKey, claim: &Claim, signature: &Signature) -> bool {
        let tag_length = [claim.tag.len() as u8];
        let network = self.network_id.0.to_be_bytes();
        let [first, second] = claim.numbers.map(u64::to_be_bytes);
        let key_and_message: [&[u8]; 7] =
            [&key.0, &tag_length, claim.tag.as_bytes(), &network, &claim.body, &first, &second];
        match self.crypto {
            Crypto::KeyedHash => {
                // In this cheap scheme for simulations, a signature is the hash followed by its bitwise
                // complement.
                let hash = sha256(&key_and_message);
                signature.0[..32] == hash && signature.0[32..] == hash.map(|byte| !byte)
            }
            Crypto::Ed25519 => {
                // The engine verifies only its own `Statement`, so check that this has the specified bytes.
                let statement = self.statement(claim);
                let message_parts = &key_and_message[1..];
                statement.as_bytes() == message_parts.concat()
                    && uncounted(|| key.verifies(self.crypto, &statement, signature))
            }
        }
    }

    /// The engine's encoding of a claim.
    fn statement(self, claim: &Claim) -> Statement {
        Statement::new(claim.purpose, self.network_id, &claim.body, claim.numbers)
    }
}
