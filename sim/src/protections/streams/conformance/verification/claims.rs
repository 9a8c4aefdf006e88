//! What each signature covers. Only SHA-256 and the Ed25519 arithmetic are the engine's.

use super::wire::{WireEvidence, WireMail, WireTransaction, sha256};
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::delegation::Delegation;
use groundhog_engine::identity::signing::{Crypto, KeyPair, PublicKey, Purpose, Signature, Statement};

/// The content of one signature, without its network.
#[derive(Clone, Copy)]
pub struct Claim {
    purpose: Purpose,
    tag: &'static str,
    body: [u8; 32],
    numbers: [u64; 2],
}

impl Claim {
    pub fn of_origin(transaction: &WireTransaction) -> Self {
        Self {
            purpose: Purpose::Transaction,
            tag: "groundhog:transaction",
            body: transaction.signed_hash(),
            numbers: [transaction.issued, transaction.lifetime_ms],
        }
    }

    /// A hop signs the same content as the origin, in another domain.
    pub const fn by_hop(self) -> Self {
        Self { purpose: Purpose::Payload, tag: "groundhog:payload", ..self }
    }

    pub const fn of_delegator(delegation: &Delegation) -> Self {
        Self {
            purpose: Purpose::Delegation,
            tag: "groundhog:delegation",
            body: delegation.delegatee.0,
            numbers: [delegation.issued.0, delegation.expires.0],
        }
    }

    pub fn of_holder(mail: &WireMail) -> Self {
        Self {
            purpose: Purpose::HeldMail,
            tag: "groundhog:held-mail",
            body: sha256(&[&mail.payload]),
            numbers: [mail.held, 0],
        }
    }

    pub fn of_witness(evidence: &WireEvidence) -> Self {
        Self {
            purpose: Purpose::ForkEvidence,
            tag: "groundhog:fork-evidence",
            body: sha256(&[&evidence.accepted, &evidence.incoming_digest()]),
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
        let keyed: [&[u8]; 7] =
            [&key.0, &tag_length, claim.tag.as_bytes(), &network, &claim.body, &first, &second];
        match self.crypto {
            Crypto::KeyedHash => {
                let hash = sha256(&keyed);
                signature.0[..32] == hash && signature.0[32..] == hash.map(|byte| !byte)
            }
            Crypto::Ed25519 => {
                let statement = self.statement(claim);
                statement.as_bytes() == keyed[1..].concat()
                    && key.verifies(self.crypto, &statement, signature)
            }
        }
    }

    fn statement(self, claim: &Claim) -> Statement {
        Statement::new(claim.purpose, self.network_id, &claim.body, claim.numbers)
    }
}
