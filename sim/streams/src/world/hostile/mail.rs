//! Builds the invalid mail that a hostile carrier gives to its victim, the destination. Each mail has one
//! defect, and comes with the verdict that the victim must reach.
//!
//! The hostile peer signs both the message and the holder's proof.

use super::HostilePeer;
use crate::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::world::prelude::*;
use groundhog_engine::streams::inbox::HeldMail;

/// What a destination does with a mail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MailVerdict {
    /// It leaves the mail at the carrier until it next fetches its relay inbox.
    Deferred,
    /// It rejects the mail for the reason with this id.
    Rejected(&'static str),
    /// It accepts the mail's signatures and goes on to admit it. No mail from this module may get this
    /// verdict.
    Verified,
}

#[derive(Clone, Copy)]
enum MailDefect {
    WrongClass,
    WrongDestination,
    HolderSignsForOtherNetwork,
    HeldBeyondClockTolerance,
    ForgedHolderDelegation,
    WrongLength,
}

const MAIL_DEFECTS: &[MailDefect] = &[
    MailDefect::WrongClass,
    MailDefect::WrongDestination,
    MailDefect::HolderSignsForOtherNetwork,
    MailDefect::HeldBeyondClockTolerance,
    MailDefect::ForgedHolderDelegation,
    MailDefect::WrongLength,
];

impl HostilePeer {
    /// Returns a mail and the verdict that it must get at `now`.
    pub fn invalid_mail(&mut self, now: WallMs) -> (Bytes, MailVerdict) {
        const UNDECODABLE: MailVerdict = MailVerdict::Rejected("undecodable");
        // Start from the parts of a valid mail, then spoil one.
        let mut held_at = self.pick(&[now, now.plus_ms(CLOCK_TOLERANCE_MS)]);
        let mut draft = self.next_draft(held_at);
        let mut kind = MessageKind::Custom;
        let mut holder_network = self.network_id;
        let mut holder_delegation = *self.signer.delegation();
        let verdict = match self.pick(MAIL_DEFECTS) {
            MailDefect::WrongClass => {
                // Only application messages can be mail, so use a kind of another class.
                kind = MessageKind::plain(Class::Control);
                MailVerdict::Rejected("not-mail")
            }
            MailDefect::WrongDestination => {
                draft.destination = Did([0; 20]);
                MailVerdict::Rejected("not-destination")
            }
            MailDefect::HolderSignsForOtherNetwork => {
                holder_network = NetworkId(!self.network_id.0);
                MailVerdict::Rejected("holder-signature")
            }
            MailDefect::HeldBeyondClockTolerance => {
                held_at = now.plus_ms(CLOCK_TOLERANCE_MS + 1);
                MailVerdict::Deferred
            }
            MailDefect::ForgedHolderDelegation => {
                holder_delegation.signature.0[0] ^= 1;
                MailVerdict::Rejected("holder-delegation")
            }
            // This defect is applied below, once the mail is encoded.
            MailDefect::WrongLength => UNDECODABLE,
        };
        let holder = Signer::new(self.signer.key().clone(), holder_delegation);
        let mail =
            HeldMail::sign(self.sign_message(draft, kind), held_at, &holder, holder_network, self.crypto);
        let bytes = if verdict == UNDECODABLE {
            self.truncate_or_pad(mail.encoded(), 0)
        } else {
            mail.encoded().clone()
        };
        (bytes, verdict)
    }
}
