//! Invalid mail from a hostile carrier.

use super::HostilePeer;
use crate::protections::streams::model::lifespan::CLOCK_TOLERANCE_MS;
use bytes::Bytes;
use groundhog_engine::identity::Did;
use groundhog_engine::identity::delegation::Signer;
use groundhog_engine::streams::inbox::HeldMail;
use groundhog_engine::streams::key::{Class, NetworkId};
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::units::WallMs;

/// What a destination does with a mail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MailVerdict {
    /// It leaves the mail for a later pass.
    Deferred,
    /// It rejects the mail for the reason with this id.
    Rejected(&'static str),
    Verified,
}

impl HostilePeer {
    /// Returns a mail and the verdict that it must get at `now`.
    pub fn mail(&mut self, now: WallMs) -> (Bytes, MailVerdict) {
        const UNDECODABLE: MailVerdict = MailVerdict::Rejected("undecodable");
        let mut held = self.pick(&[now, now.plus_ms(CLOCK_TOLERANCE_MS)]);
        let mut draft = self.next_draft(held);
        let mut kind = MessageKind::Custom;
        let mut holder_network = self.network_id;
        let mut holder_delegation = *self.signer.delegation();
        let verdict = match self.dice.below(6) {
            0 => {
                kind = MessageKind::plain(Class::Control);
                MailVerdict::Rejected("not-mail")
            }
            1 => {
                draft.destination = Did([0; 20]);
                MailVerdict::Rejected("not-destination")
            }
            2 => {
                holder_network = NetworkId(!self.network_id.0);
                MailVerdict::Rejected("holder-signature")
            }
            3 => {
                held = now.plus_ms(CLOCK_TOLERANCE_MS + 1);
                MailVerdict::Deferred
            }
            4 => {
                holder_delegation.signature.0[0] ^= 1;
                MailVerdict::Rejected("holder-delegation")
            }
            _ => UNDECODABLE,
        };
        let holder = Signer::new(self.signer.key().clone(), holder_delegation);
        let mail = HeldMail::sign(self.sign_message(draft, kind), held, &holder, holder_network, self.crypto);
        let bytes =
            if verdict == UNDECODABLE { self.resize(mail.encoded(), 0) } else { mail.encoded().clone() };
        (bytes, verdict)
    }
}
