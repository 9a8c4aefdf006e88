//! Hostile payloads and mail with at most one defect: a field that was altered after signing, a forged
//! signature, a wrong marker, or a time at the edge of validity.
//!
//! A [`Seal`] is a delegation and a signature by the delegated key. A payload has one from its origin and one
//! from its last hop, and mail adds one from its holder. A [`Claim`] is the content that a signature covers,
//! and a *marker* is the fixed prefix of an encoding. The tables in this file pair each choice with its
//! weight.
//!
//! `self.dice` is the peer's seeded random stream. `per_mille(n)` is true with a probability of n in 1,000,
//! and `below(n)` returns a number from 0 to n - 1.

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

/// The number of message kinds. A kind is the first byte of the data; `CUSTOM` is an application message.
const KIND_COUNT: u64 = 20;

/// What happens to a mail after its holder has signed it.
#[derive(Clone, Copy)]
enum MailChange {
    HoldTime,
    Payload,
    HolderSeal,
    Marker,
    Nothing,
}

const MAIL_CHANGES: &[(MailChange, u32)] = &[
    (MailChange::HoldTime, 1),
    (MailChange::Payload, 1),
    (MailChange::HolderSeal, 2),
    (MailChange::Marker, 1),
    (MailChange::Nothing, 1),
];

#[derive(Clone, Copy)]
enum PayloadDefect {
    Forged,
    Undecodable,
    LifetimeAtEdge,
    OriginDelegationAtEdge,
    HopDelegationAtEdge,
    /// Either the payload is signed for another destination, or it has no defect.
    MisaddressedOrNone,
}

const PAYLOAD_DEFECTS: &[(PayloadDefect, u32)] = &[
    (PayloadDefect::Forged, 4),
    (PayloadDefect::Undecodable, 1),
    (PayloadDefect::LifetimeAtEdge, 2),
    (PayloadDefect::OriginDelegationAtEdge, 1),
    (PayloadDefect::HopDelegationAtEdge, 1),
    (PayloadDefect::MisaddressedOrNone, 1),
];

/// The limit at which a transaction's times are placed.
#[derive(Clone, Copy)]
enum LifetimeEdge {
    LatestIssue,
    Expiry,
    LongestLifetime,
    /// A time that is valid only if it is truncated or wraps around.
    IntegerOverflow,
}

const LIFETIME_EDGES: &[(LifetimeEdge, u32)] = &[
    (LifetimeEdge::LatestIssue, 2),
    (LifetimeEdge::Expiry, 2),
    (LifetimeEdge::LongestLifetime, 1),
    (LifetimeEdge::IntegerOverflow, 1),
];

/// The limit at which a delegation's times are placed.
#[derive(Clone, Copy)]
enum DelegationEdge {
    LatestIssue,
    Expiry,
    ExpiryWhileCached,
}

const DELEGATION_EDGES: &[(DelegationEdge, u32)] =
    &[(DelegationEdge::LatestIssue, 1), (DelegationEdge::Expiry, 1), (DelegationEdge::ExpiryWhileCached, 1)];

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

/// A signed field of a transaction.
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
    /// Returns a frame for a victim whose clock shows `now`. The `Form` specifies whether the victim must
    /// find the frame undecodable, wrongly signed or well-formed.
    pub(super) fn frame_with_odd_field(&mut self, now: WallMs) -> (Bytes, Form) {
        let arrival = now.plus_ms(self.dice.between(0, MAX_TRANSIT_MS));
        let kind = self.kind_other_than_chunk();
        self.payload_with_odd_field(kind, arrival)
    }

    /// Returns a mail for a victim whose clock shows `now`. It may be valid.
    pub fn mail_with_odd_field(&mut self, now: WallMs) -> Bytes {
        let latest_valid_ms = now.0 + CLOCK_TOLERANCE_MS;
        let beyond_lifetime_ms = now.0.saturating_sub(self.lifetime_ms + 1);
        let longest_held_ms = now.0.saturating_sub(RELAY_INBOX_MAX_MS);
        // The time at which the holder claims to have stored the mail: now, or at the edge of a limit.
        let held_at_ms =
            self.pick(&[now.0, latest_valid_ms, latest_valid_ms + 1, beyond_lifetime_ms, longest_held_ms]);
        // The defect is either in the payload or in the mail around it.
        let is_payload_odd = self.dice.per_mille(500);
        let other_kind = self.dice.below(KIND_COUNT) as u8;
        let kind = self.dice.weighted(&[(CUSTOM, 9), (CHUNK, 1), (other_kind, 1)]);
        let payload = if is_payload_odd {
            let (bytes, _form) = self.payload_with_odd_field(kind, WallMs(held_at_ms));
            bytes
        } else {
            self.valid_payload(kind, WallMs(held_at_ms)).encode().into()
        };
        let mut mail = WireMail { payload, held_at_ms, holder: self.blank_seal() };
        if self.dice.per_mille(300) {
            mail.holder.delegation = self.delegation_at_edge(held_at_ms);
        }
        let claim = Claim::of_holder(&mail);
        mail.holder.signature = self.domain().sign(self.signer.key(), &claim);
        // The payload may already have a defect, so do not alter the mail as well.
        if is_payload_odd {
            return mail.encode().into();
        }
        match self.dice.weighted(MAIL_CHANGES) {
            MailChange::HoldTime => mail.held_at_ms ^= 1,
            MailChange::Payload => {
                mail.payload = self.valid_payload(CUSTOM, WallMs(held_at_ms)).encode().into()
            }
            MailChange::HolderSeal => self.forge_seal(&mut mail.holder, &claim),
            MailChange::Marker => return self.with_other_marker(mail.encode(), MAIL_MARKER),
            MailChange::Nothing => {}
        }
        mail.encode().into()
    }

    /// Any kind of message except a chunk.
    fn kind_other_than_chunk(&mut self) -> u8 {
        let kind = self.dice.below(KIND_COUNT) as u8;
        if kind == CHUNK { CUSTOM } else { kind }
    }

    fn valid_payload(&mut self, kind: u8, now: WallMs) -> WirePayload {
        let mut payload = self.next_payload(kind, now);
        self.sign_payload(&mut payload);
        payload
    }

    /// Returns an encoded payload and its `Form`. Odd times and destinations count as [`Form::WellFormed`],
    /// because the payload still decodes and its signatures match.
    fn payload_with_odd_field(&mut self, kind: u8, now: WallMs) -> (Bytes, Form) {
        let mut payload = self.next_payload(kind, now);
        match self.dice.weighted(PAYLOAD_DEFECTS) {
            PayloadDefect::Forged => return (self.forged(payload).encode().into(), Form::BadSignature),
            PayloadDefect::Undecodable => return (self.undecodable(payload), Form::UndecodablePayload),
            PayloadDefect::LifetimeAtEdge => self.move_lifetime_to_edge(&mut payload.transaction, now.0),
            PayloadDefect::OriginDelegationAtEdge => {
                payload.transaction.seal.delegation = self.delegation_at_edge(now.0)
            }
            PayloadDefect::HopDelegationAtEdge => payload.hop.delegation = self.delegation_at_edge(now.0),
            PayloadDefect::MisaddressedOrNone => {
                // A lookup may end at a node that it was not signed for, so it cannot be misaddressed.
                if self.dice.per_mille(400) && !LOOKUPS.contains(&kind) {
                    self.flip_a_bit(&mut payload.transaction.destination.0);
                } else {
                    // This payload has no defect. Keep it, so that `forged` can send an altered copy later.
                    self.latest_valid = Some(payload.clone());
                }
            }
        }
        self.sign_payload(&mut payload);
        (payload.encode().into(), Form::WellFormed)
    }

    /// Puts the transaction's times exactly at a limit, or 1 ms beyond it.
    fn move_lifetime_to_edge(&mut self, transaction: &mut WireTransaction, now_ms: u64) {
        let beyond_ms = self.dice.below(2);
        match self.dice.weighted(LIFETIME_EDGES) {
            LifetimeEdge::LatestIssue => transaction.issued = now_ms + CLOCK_TOLERANCE_MS + beyond_ms,
            LifetimeEdge::Expiry => {
                transaction.issued = now_ms.saturating_sub(transaction.lifetime_ms + beyond_ms)
            }
            LifetimeEdge::LongestLifetime => transaction.lifetime_ms = MAX_LIFETIME_MS + beyond_ms,
            LifetimeEdge::IntegerOverflow => {
                let overflowing_offsets = [1 << 32, 1 << 63, u64::MAX];
                // This case has no edge to step over, so the random 0 or 1 selects the field instead.
                let alters_issue_time = beyond_ms == 0;
                let field =
                    if alters_issue_time { &mut transaction.issued } else { &mut transaction.lifetime_ms };
                *field = field.saturating_add(self.pick(&overflowing_offsets));
            }
        }
    }

    /// A delegation of the peer's account that is exactly at a limit, 1 ms beyond it, or short-lived.
    fn delegation_at_edge(&mut self, now_ms: u64) -> Delegation {
        let beyond_ms = self.dice.below(2);
        let (issued_ms, expires_ms) = match self.dice.weighted(DELEGATION_EDGES) {
            DelegationEdge::LatestIssue => (now_ms + CLOCK_TOLERANCE_MS + beyond_ms, u64::MAX),
            DelegationEdge::Expiry => (0, now_ms.saturating_sub(beyond_ms)),
            DelegationEdge::ExpiryWhileCached => {
                // The victim must first cache the delegation, and then see the same one after it has expired.
                // Time is therefore divided into periods. All frames of a period carry the same delegation,
                // which expires in the middle of that period.
                let period_start_ms = now_ms - now_ms % (2 * SHORT_DELEGATION_MS);
                (0, period_start_ms + SHORT_DELEGATION_MS)
            }
        };
        self.delegation(self.signer.key(), issued_ms, expires_ms)
    }

    /// Returns a signed payload with one invalid signature. It is based either on `fresh`, or on the latest
    /// valid payload, which the victim may already have verified.
    fn forged(&mut self, fresh: WirePayload) -> WirePayload {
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
            // `xor` removes the reply path if there is one, and adds one otherwise.
            (Field::ReplyAccount | Field::ReplyPresence, via) => *via = via.xor(Some(self.victim)),
            (Field::IssueTime, _) => transaction.issued ^= 1,
            (Field::Lifetime, _) => transaction.lifetime_ms ^= 1,
            // The first byte is the kind, which is a field of its own here.
            (Field::Data, _) if data.len() > 1 => self.flip_a_bit(&mut data[1..]),
            (Field::Data, _) => data.push(0),
            (Field::Kind, _) => data[0] = if data[0] == CUSTOM { 0 } else { CUSTOM },
        }
        transaction.data = data.into();
    }

    /// Turns a valid seal over `claim` into an invalid one.
    fn forge_seal(&mut self, seal: &mut Seal, claim: &Claim) {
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

    /// A correctly signed payload with a wrong marker, an unknown kind or no data.
    fn undecodable(&mut self, mut payload: WirePayload) -> Bytes {
        // One random choice selects the defect. The valid kind stands for a wrong marker, and the other three
        // are unknown kinds.
        let valid_kind = 0;
        let kind = self.pick(&[valid_kind, KIND_COUNT as u8, 0x80 | CUSTOM, u8::MAX]);
        let is_known_kind = class_of(kind).is_some();
        if is_known_kind {
            self.sign_payload(&mut payload);
            return self.with_other_marker(payload.encode(), PAYLOAD_MARKER);
        }
        // The data is either empty or, twice as often, just the unknown kind.
        let data_bytes = self.pick(&[0, 1, 1]);
        payload.transaction.data = vec![kind; data_bytes].into();
        self.sign_payload(&mut payload);
        payload.encode().into()
    }

    fn with_other_marker(&mut self, mut bytes: Vec<u8>, marker: &[u8]) -> Bytes {
        self.flip_a_bit(&mut bytes[..marker.len()]);
        bytes.into()
    }
}
