//! Payloads and mail with one thing wrong: a field that was altered after signing, or a time at the edge of validity.

use super::{Form, HostilePeer};
use crate::protections::streams::conformance::verification::claims::{Claim, Domain};
use crate::protections::streams::conformance::verification::wire::{
    CHUNK, CUSTOM, LOOKUPS, MAIL_MARKER, PAYLOAD_MARKER, WireMail, WirePayload, WireTransaction, class_of,
};
use crate::protections::streams::model::lifespan::{CLOCK_TOLERANCE_MS, RELAY_INBOX_MAX_MS};
use crate::protections::streams::model::specified::MAX_LIFETIME_MS;
use bytes::Bytes;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::delegation::Delegation;
use groundhog_engine::identity::signing::{PublicKey, Signature};
use groundhog_engine::streams::transaction::Seal;
use groundhog_engine::units::WallMs;

/// A timestamp can hit the edge of its validity if the frame arrives within this time.
const MAX_TRANSIT_MS: u64 = 2;

/// A delegation of this length expires while the receiver has it cached.
const SHORT_DELEGATION_MS: u64 = 20;

const KINDS: u64 = 20;

impl HostilePeer {
    pub(super) fn frame_with_odd_field(&mut self, now: WallMs) -> (Bytes, Form) {
        let arrival = now.plus_ms(self.dice.between(0, MAX_TRANSIT_MS));
        let kind = self.whole_kind();
        self.payload_with_odd_field(kind, arrival)
    }

    /// Returns a mail for a victim whose clock shows `now`. It may be valid.
    pub fn mail_with_odd_field(&mut self, now: WallMs) -> Bytes {
        let ahead = now.0 + CLOCK_TOLERANCE_MS;
        let expired = now.0.saturating_sub(self.lifetime_ms + 1);
        let held = self.pick(&[now.0, ahead, ahead + 1, expired, now.0.saturating_sub(RELAY_INBOX_MAX_MS)]);
        let is_payload_odd = self.dice.per_mille(500);
        let other_kind = self.dice.below(KINDS) as u8;
        let kind = self.dice.weighted(&[(CUSTOM, 9), (CHUNK, 1), (other_kind, 1)]);
        let payload = if is_payload_odd {
            self.payload_with_odd_field(kind, WallMs(held)).0
        } else {
            self.valid_payload(kind, WallMs(held)).encode().into()
        };
        let mut mail = WireMail { payload, held, holder: self.blank_seal() };
        if self.dice.per_mille(300) {
            mail.holder.delegation = self.delegation_at_edge(held);
        }
        let claim = Claim::of_holder(&mail);
        mail.holder.signature = self.domain().sign(self.signer.key(), &claim);
        if is_payload_odd {
            return mail.encode().into();
        }
        match self.dice.below(6) {
            0 => mail.held ^= 1,
            1 => mail.payload = self.valid_payload(CUSTOM, WallMs(held)).encode().into(),
            2 | 3 => self.forge_seal(&mut mail.holder, &claim),
            4 => return self.with_other_marker(mail.encode(), MAIL_MARKER),
            _ => {}
        }
        mail.encode().into()
    }

    /// Any kind of message except a chunk.
    fn whole_kind(&mut self) -> u8 {
        let kind = self.dice.below(KINDS) as u8;
        if kind == CHUNK { CUSTOM } else { kind }
    }

    fn valid_payload(&mut self, kind: u8, now: WallMs) -> WirePayload {
        let mut payload = self.next_payload(kind, now);
        self.sign_payload(&mut payload);
        payload
    }

    fn payload_with_odd_field(&mut self, kind: u8, now: WallMs) -> (Bytes, Form) {
        let mut payload = self.next_payload(kind, now);
        match self.dice.below(10) {
            0..=3 => return (self.forged(payload).encode().into(), Form::BadSignature),
            4 => return (self.undecodable(payload), Form::UndecodablePayload),
            5 | 6 => self.move_lifetime_to_edge(&mut payload.transaction, now.0),
            7 => payload.transaction.seal.delegation = self.delegation_at_edge(now.0),
            8 => payload.hop.delegation = self.delegation_at_edge(now.0),
            _ if self.dice.per_mille(400) && !LOOKUPS.contains(&kind) => {
                self.flip_a_bit(&mut payload.transaction.destination.0);
            }
            _ => self.latest_valid = Some(payload.clone()),
        }
        self.sign_payload(&mut payload);
        (payload.encode().into(), Form::WellFormed)
    }

    fn move_lifetime_to_edge(&mut self, transaction: &mut WireTransaction, now: u64) {
        let beyond = self.dice.below(2);
        match self.dice.below(6) {
            0 | 1 => transaction.issued = now + CLOCK_TOLERANCE_MS + beyond,
            2 | 3 => transaction.issued = now.saturating_sub(transaction.lifetime_ms + beyond),
            4 => transaction.lifetime_ms = MAX_LIFETIME_MS + beyond,
            _ => {
                let wrapped = [1 << 32, 1 << 63, u64::MAX];
                let field = if beyond == 0 { &mut transaction.issued } else { &mut transaction.lifetime_ms };
                *field = field.saturating_add(self.pick(&wrapped));
            }
        }
    }

    fn delegation_at_edge(&mut self, now: u64) -> Delegation {
        let beyond = self.dice.below(2);
        let (issued, expires) = match self.dice.below(3) {
            0 => (now + CLOCK_TOLERANCE_MS + beyond, u64::MAX),
            1 => (0, now.saturating_sub(beyond)),
            // The same delegation is used before and after it expires.
            _ => (0, now - now % (2 * SHORT_DELEGATION_MS) + SHORT_DELEGATION_MS),
        };
        self.delegation(self.signer.key(), issued, expires)
    }

    /// Invalidates one signature. The original may be one that the victim has already verified.
    fn forged(&mut self, fresh: WirePayload) -> WirePayload {
        let mut payload = match &self.latest_valid {
            Some(valid) if self.dice.per_mille(300) => valid.clone(),
            _ => fresh,
        };
        self.sign_payload(&mut payload);
        let claim = Claim::of_origin(&payload.transaction);
        match self.dice.below(9) {
            0 | 1 => self.forge_seal(&mut payload.transaction.seal, &claim),
            2 | 3 => self.forge_seal(&mut payload.hop, &claim.by_hop()),
            4 if self.dice.per_mille(500) => payload.hop.signature = payload.transaction.seal.signature,
            4 => payload.transaction.seal.signature = payload.hop.signature,
            _ => {
                self.alter_field(&mut payload.transaction);
                // A relay can renew the hop's signature, but not the origin's.
                self.sign_as_hop(&mut payload);
            }
        }
        payload
    }

    fn alter_field(&mut self, transaction: &mut WireTransaction) {
        let mut data = transaction.data.to_vec();
        match (self.dice.below(9), &mut transaction.reply_via) {
            (0, _) => self.flip_a_bit(&mut transaction.destination.0),
            (1, _) => self.flip_a_bit(&mut transaction.id),
            (2, _) => transaction.sequence ^= 1 << self.dice.below(u64::BITS.into()),
            (3, Some(via)) => self.flip_a_bit(&mut via.0),
            (3 | 4, via) => *via = via.xor(Some(self.victim)),
            (5, _) => transaction.issued ^= 1,
            (6, _) => transaction.lifetime_ms ^= 1,
            (7, _) if data.len() > 1 => self.flip_a_bit(&mut data[1..]),
            (7, _) => data.push(0),
            _ => data[0] = if data[0] == CUSTOM { 0 } else { CUSTOM },
        }
        transaction.data = data.into();
    }

    fn forge_seal(&mut self, seal: &mut Seal, claim: &Claim) {
        let other_network = NetworkId(self.network_id.0 ^ (1 << self.dice.below(u32::BITS.into())));
        let other_domain = Domain { network_id: other_network, ..self.domain() };
        let delegation = &mut seal.delegation;
        match self.dice.below(9) {
            0 => self.flip_a_bit(&mut seal.signature.0),
            1 => self.flip_a_bit(&mut delegation.signature.0),
            2 => self.flip_a_bit(&mut delegation.delegator.0),
            3 => delegation.issued.0 ^= 1,
            4 => delegation.expires.0 ^= 1,
            5 => {
                let thief = self.new_key();
                delegation.delegatee = *thief.public();
                seal.signature = self.domain().sign(&thief, claim);
            }
            6 => seal.signature = other_domain.sign(self.signer.key(), claim),
            7 => {
                delegation.signature = other_domain.sign(self.signer.key(), &Claim::of_delegator(delegation))
            }
            _ => {
                // For the curve's neutral point, this signature fits every message unless verification is strict.
                let mut signature = [0; 64];
                signature[0] = 1;
                delegation.delegatee = PublicKey(*signature.first_chunk().expect("a point has 32 bytes"));
                delegation.signature =
                    self.domain().sign(self.signer.key(), &Claim::of_delegator(delegation));
                seal.signature = Signature(signature);
            }
        }
    }

    /// A correctly signed payload with a wrong marker, an unknown kind or no data.
    fn undecodable(&mut self, mut payload: WirePayload) -> Bytes {
        let kind = self.pick(&[0, KINDS as u8, 0x80 | CUSTOM, u8::MAX]);
        if class_of(kind).is_some() {
            self.sign_payload(&mut payload);
            return self.with_other_marker(payload.encode(), PAYLOAD_MARKER);
        }
        payload.transaction.data = vec![kind; self.pick(&[0, 1, 1])].into();
        self.sign_payload(&mut payload);
        payload.encode().into()
    }

    fn with_other_marker(&mut self, mut bytes: Vec<u8>, marker: &[u8]) -> Bytes {
        self.flip_a_bit(&mut bytes[..marker.len()]);
        bytes.into()
    }
}
