//! Generates hostile mail, to test how the victim verifies it.
//!
//! The victim checks the payload and the holder's seal against the hold time instead of its own clock, so
//! they are generated for that time.
//!
//! The hold time and the holder's delegation may be at the edge of their validity. In addition, either the
//! payload gets an odd field, or the mail may be altered after it was signed.

use super::KIND_COUNT;
use crate::conformance::verification::claims::Claim;
use crate::conformance::verification::wire::{CHUNK, CUSTOM, MAIL_MARKER, WireMail, WirePayload};
use crate::model::lifespan::{CLOCK_TOLERANCE_MS, RELAY_INBOX_MAX_MS};
use crate::world::hostile::HostilePeer;
use bytes::Bytes;
use groundhog_engine::units::WallMs;

/// What happens to a mail after its holder has signed it.
#[derive(Clone, Copy)]
enum MailChange {
    HoldTime,
    /// Another valid payload replaces the signed one.
    Payload,
    HolderSeal,
    /// The fixed prefix of the encoding is damaged.
    Marker,
    Nothing,
}

/// Each change with its relative weight.
const MAIL_CHANGES: &[(MailChange, u32)] = &[
    (MailChange::HoldTime, 1),
    (MailChange::Payload, 1),
    (MailChange::HolderSeal, 2),
    (MailChange::Marker, 1),
    (MailChange::Nothing, 1),
];

impl HostilePeer {
    /// Returns a mail for a victim whose clock shows `now`. It may be valid.
    pub fn mail_with_odd_field(&mut self, now: WallMs) -> Bytes {
        let held_at_ms = self.hold_time_ms(now);
        let is_payload_odd = self.dice.per_mille(500);
        // Mostly use `CUSTOM`, an application's own message, because no other kind is valid as mail.
        let any_kind = self.dice.below(KIND_COUNT) as u8;
        let kind = self.dice.weighted(&[(CUSTOM, 9), (CHUNK, 1), (any_kind, 1)]);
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
        // The claim is what the holder signs, and the domain is the network and signature scheme.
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

    /// Picks a hold time: either `now`, or a time at the edge of a limit.
    fn hold_time_ms(&mut self, now: WallMs) -> u64 {
        // A hold time may be ahead of the victim's clock by the tolerance. Later mail must wait.
        let latest_valid_ms = now.0 + CLOCK_TOLERANCE_MS;
        // The payload has expired on the victim's clock, but was valid when it was held.
        let beyond_lifetime_ms = now.0.saturating_sub(self.lifetime_ms + 1);
        // The mail has been in the relay inbox for as long as is allowed.
        let longest_held_ms = now.0.saturating_sub(RELAY_INBOX_MAX_MS);
        self.pick(&[now.0, latest_valid_ms, latest_valid_ms + 1, beyond_lifetime_ms, longest_held_ms])
    }

    fn valid_payload(&mut self, kind: u8, now: WallMs) -> WirePayload {
        let mut payload = self.next_payload(kind, now);
        self.sign_payload(&mut payload);
        payload
    }
}
