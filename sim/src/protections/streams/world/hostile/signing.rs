//! Signs arbitrary fields, including those that the engine refuses to sign.

use super::HostilePeer;
use crate::protections::streams::conformance::verification::claims::{Claim, Domain};
use crate::protections::streams::conformance::verification::wire::{WirePayload, WireTransaction, sha256};
use groundhog_engine::identity::delegation::Delegation;
use groundhog_engine::identity::signing::{KeyPair, Signature};
use groundhog_engine::streams::transaction::Seal;
use groundhog_engine::units::WallMs;

/// Lengths of data around the point where their encoding grows.
const DATA_BYTES: &[usize] = &[1, 2, 127, 128, usize::MAX];

impl HostilePeer {
    pub(super) const fn domain(&self) -> Domain {
        Domain { network_id: self.network_id, crypto: self.crypto }
    }

    pub(super) fn new_key(&mut self) -> KeyPair {
        KeyPair::from_seed(&sha256(&[&self.dice.bits().to_le_bytes()]))
    }

    /// Lets the peer's key sign for `account` from `issued` to `expires`.
    pub(super) fn delegation(&self, account: &KeyPair, issued: u64, expires: u64) -> Delegation {
        let mut delegation = Delegation {
            delegator: *account.public(),
            delegatee: *self.signer.key().public(),
            issued: WallMs(issued),
            expires: WallMs(expires),
            signature: Signature([0; 64]),
        };
        delegation.signature = self.domain().sign(account, &Claim::of_delegator(&delegation));
        delegation
    }

    /// A seal of the peer's own account, without a signature yet.
    pub(super) fn blank_seal(&self) -> Seal {
        Seal { delegation: *self.signer.delegation(), signature: Signature([0; 64]) }
    }

    /// An unsigned message to the victim, with a new id and sequence number.
    pub(super) fn next_payload(&mut self, kind: u8, now: WallMs) -> WirePayload {
        let draft = self.next_draft(now);
        let mut data = vec![0; self.pick(DATA_BYTES).min(self.message_bytes)];
        data[0] = kind;
        let transaction = WireTransaction {
            destination: draft.destination,
            id: draft.id.0,
            sequence: draft.sequence.0,
            reply_via: draft.reply_via,
            data: data.into(),
            issued: now.0,
            lifetime_ms: draft.lifetime_ms,
            seal: self.blank_seal(),
        };
        WirePayload { transaction, hop: self.blank_seal() }
    }

    /// Signs as the origin and as the hop.
    pub(super) fn sign_payload(&self, payload: &mut WirePayload) {
        let claim = Claim::of_origin(&payload.transaction);
        payload.transaction.seal.signature = self.domain().sign(self.signer.key(), &claim);
        self.sign_as_hop(payload);
    }

    pub(super) fn sign_as_hop(&self, payload: &mut WirePayload) {
        let claim = Claim::of_origin(&payload.transaction).by_hop();
        payload.hop.signature = self.domain().sign(self.signer.key(), &claim);
    }

    pub(super) fn flip_a_bit(&mut self, bytes: &mut [u8]) {
        // Comparisons and hashes that stop early miss the last byte.
        let any = self.dice.below(bytes.len() as u64) as usize;
        let index = self.pick(&[0, any, bytes.len() - 1]);
        bytes[index] ^= 1 << self.dice.below(8);
    }
}
