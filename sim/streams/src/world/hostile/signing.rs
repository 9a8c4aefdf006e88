//! Lets a hostile peer sign arbitrary fields, including those that the engine refuses to sign.
//!
//! It uses the checkers' own implementation of the wire format.

use super::HostilePeer;
use crate::conformance::verification::claims::{Claim, Domain};
use crate::conformance::verification::wire::{WirePayload, WireTransaction, sha256};
use groundhog_engine::identity::delegation::Delegation;
use groundhog_engine::identity::signing::{KeyPair, Signature};
use groundhog_engine::streams::transaction::Seal;
use groundhog_engine::units::WallMs;

/// Data lengths: the shortest, those around 128, where the length prefix grows to two bytes, and the longest.
/// Each is capped at the message size of the plan's action that this peer carries out.
const DATA_BYTES: &[usize] = &[1, 2, 127, 128, usize::MAX];

impl HostilePeer {
    /// The network and signature scheme of the victim, which is the node that this peer attacks.
    pub(super) const fn domain(&self) -> Domain {
        Domain { network_id: self.network_id, crypto: self.crypto }
    }

    pub(super) fn new_key(&mut self) -> KeyPair {
        KeyPair::from_seed(&sha256(&[&self.dice.bits().to_le_bytes()]))
    }

    /// Lets the peer's key sign for `account` from `issued_ms` to `expires_ms`.
    pub(super) fn delegation(&self, account: &KeyPair, issued_ms: u64, expires_ms: u64) -> Delegation {
        let mut delegation = Delegation {
            delegator: *account.public(),
            delegatee: *self.signer.key().public(),
            issued: WallMs(issued_ms),
            expires: WallMs(expires_ms),
            signature: Signature([0; 64]),
        };
        delegation.signature = self.domain().sign(account, &Claim::of_delegator(&delegation));
        delegation
    }

    /// A seal of the peer's own account, without a signature yet.
    pub(super) fn blank_seal(&self) -> Seal {
        Seal { delegation: *self.signer.delegation(), signature: Signature([0; 64]) }
    }

    /// An unsigned message to the victim, with a new id and sequence number. `kind` is the message kind,
    /// which is stored as the first byte of the data.
    pub(super) fn next_payload(&mut self, kind: u8, now: WallMs) -> WirePayload {
        let draft = self.next_draft(now);
        let data_bytes = self.pick(DATA_BYTES).min(self.message_bytes);
        let mut data = vec![0; data_bytes];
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

    /// Signs as the hop only, and leaves the origin's seal unchanged.
    pub(super) fn sign_as_hop(&self, payload: &mut WirePayload) {
        let claim = Claim::of_origin(&payload.transaction).by_hop();
        payload.hop.signature = self.domain().sign(self.signer.key(), &claim);
    }

    /// Flips one bit in the first byte, the last byte or a random one. A change in the last byte exposes a
    /// comparison or hash that stops early.
    pub(super) fn flip_a_bit(&mut self, bytes: &mut [u8]) {
        let random_index = self.dice.below(bytes.len() as u64) as usize;
        let index = self.pick(&[0, random_index, bytes.len() - 1]);
        bytes[index] ^= 1 << self.dice.below(8);
    }
}
