//! Makes a signature of a payload invalid, by altering a signed field or forging a seal.
//!
//! A hostile peer delegates to its own key, so `signer.key()` signs both its messages and its delegation.
//!
//! Each constant below lists the choices of one random decision, with their weights.

use crate::conformance::verification::claims::{Claim, Domain};
use crate::conformance::verification::wire::{CUSTOM, WirePayload, WireTransaction};
use crate::world::hostile::HostilePeer;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::signing::{PublicKey, Signature};
use groundhog_engine::streams::transaction::Seal;

/// How one of a payload's signatures is made invalid.
#[derive(Clone, Copy)]
enum Forgery {
    OriginSeal,
    HopSeal,
    /// One seal gets the other's signature.
    CopiedSignature,
    AlteredField,
}

const FORGERIES: &[(Forgery, u32)] = &[
    (Forgery::OriginSeal, 2),
    (Forgery::HopSeal, 2),
    (Forgery::CopiedSignature, 1),
    (Forgery::AlteredField, 4),
];

#[derive(Clone, Copy)]
enum Field {
    Destination,
    Id,
    Sequence,
    ReplyAccount,
    ReplyPresence,
    IssueTime,
    Lifetime,
    Data,
    Kind,
}

const FIELDS: &[(Field, u32)] = &[
    (Field::Destination, 1),
    (Field::Id, 1),
    (Field::Sequence, 1),
    (Field::ReplyAccount, 1),
    (Field::ReplyPresence, 1),
    (Field::IssueTime, 1),
    (Field::Lifetime, 1),
    (Field::Data, 1),
    (Field::Kind, 1),
];

#[derive(Clone, Copy)]
enum SealForgery {
    Signature,
    DelegationSignature,
    Delegator,
    DelegationStart,
    DelegationEnd,
    /// Another key puts itself into the delegation and signs.
    StolenDelegation,
    SignedForOtherNetwork,
    DelegatedForOtherNetwork,
    NeutralPointKey,
}

const SEAL_FORGERIES: &[(SealForgery, u32)] = &[
    (SealForgery::Signature, 1),
    (SealForgery::DelegationSignature, 1),
    (SealForgery::Delegator, 1),
    (SealForgery::DelegationStart, 1),
    (SealForgery::DelegationEnd, 1),
    (SealForgery::StolenDelegation, 1),
    (SealForgery::SignedForOtherNetwork, 1),
    (SealForgery::DelegatedForOtherNetwork, 1),
    (SealForgery::NeutralPointKey, 1),
];

impl HostilePeer {
    /// Returns a signed payload with one invalid signature. It is based either on `fresh`, or on the latest
    /// valid payload, which the victim may already have verified.
    pub(super) fn forged(&mut self, fresh: WirePayload) -> WirePayload {
        let mut payload = match &self.latest_valid {
            Some(valid) if self.dice.per_mille(300) => valid.clone(),
            _ => fresh,
        };
        self.sign_payload(&mut payload);
        let claim = Claim::of_origin(&payload.transaction);
        match self.dice.weighted(FORGERIES) {
            Forgery::OriginSeal => self.forge_seal(&mut payload.transaction.seal, &claim),
            Forgery::HopSeal => self.forge_seal(&mut payload.hop, &claim.by_hop()),
            Forgery::CopiedSignature if self.dice.per_mille(500) => {
                payload.hop.signature = payload.transaction.seal.signature
            }
            Forgery::CopiedSignature => payload.transaction.seal.signature = payload.hop.signature,
            Forgery::AlteredField => {
                self.alter_field(&mut payload.transaction);
                // A relay can renew the hop's signature, but not the origin's.
                self.sign_as_hop(&mut payload);
            }
        }
        payload
    }

    fn alter_field(&mut self, transaction: &mut WireTransaction) {
        let mut data = transaction.data.to_vec();
        match (self.dice.weighted(FIELDS), &mut transaction.reply_via) {
            (Field::Destination, _) => self.flip_a_bit(&mut transaction.destination.0),
            (Field::Id, _) => self.flip_a_bit(&mut transaction.id),
            (Field::Sequence, _) => transaction.sequence ^= 1 << self.dice.below(u64::BITS.into()),
            (Field::ReplyAccount, Some(via)) => self.flip_a_bit(&mut via.0),
            (Field::ReplyAccount | Field::ReplyPresence, via) => *via = via.xor(Some(self.victim)),
            (Field::IssueTime, _) => transaction.issued ^= 1,
            (Field::Lifetime, _) => transaction.lifetime_ms ^= 1,
            // The first byte is the kind, which is a field of its own here.
            (Field::Data, _) if data.len() > 1 => self.flip_a_bit(&mut data[1..]),
            (Field::Data, _) => data.push(0),
            // `CUSTOM` is the kind that can be held as mail. Either branch changes the kind.
            (Field::Kind, _) => data[0] = if data[0] == CUSTOM { 0 } else { CUSTOM },
        }
        transaction.data = data.into();
    }

    /// Turns a valid seal over `claim` into an invalid one.
    pub(super) fn forge_seal(&mut self, seal: &mut Seal, claim: &Claim) {
        let other_network = NetworkId(self.network_id.0 ^ (1 << self.dice.below(u32::BITS.into())));
        let other_domain = Domain { network_id: other_network, ..self.domain() };
        let delegation = &mut seal.delegation;
        match self.dice.weighted(SEAL_FORGERIES) {
            SealForgery::Signature => self.flip_a_bit(&mut seal.signature.0),
            SealForgery::DelegationSignature => self.flip_a_bit(&mut delegation.signature.0),
            SealForgery::Delegator => self.flip_a_bit(&mut delegation.delegator.0),
            SealForgery::DelegationStart => delegation.issued.0 ^= 1,
            SealForgery::DelegationEnd => delegation.expires.0 ^= 1,
            SealForgery::StolenDelegation => {
                let thief = self.new_key();
                delegation.delegatee = *thief.public();
                seal.signature = self.domain().sign(&thief, claim);
            }
            SealForgery::SignedForOtherNetwork => {
                seal.signature = other_domain.sign(self.signer.key(), claim)
            }
            SealForgery::DelegatedForOtherNetwork => {
                delegation.signature = other_domain.sign(self.signer.key(), &Claim::of_delegator(delegation))
            }
            SealForgery::NeutralPointKey => {
                // For the curve's neutral point, this signature fits every message unless verification is
                // strict. Its first half encodes that point, and also serves as the key.
                let mut signature = [0; 64];
                signature[0] = 1;
                delegation.delegatee = PublicKey(*signature.first_chunk().expect("a point has 32 bytes"));
                delegation.signature =
                    self.domain().sign(self.signer.key(), &Claim::of_delegator(delegation));
                seal.signature = Signature(signature);
            }
        }
    }
}
