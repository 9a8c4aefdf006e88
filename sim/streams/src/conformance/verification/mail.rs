//! Predicts whether a node must accept or reject a mail from its relay inbox, and checks the engine's
//! verdict.
//!
//! A mail has three signatures: the origin's, the last hop's and the holder's. All are verified as of the
//! hold time, however much later the mail is fetched. The [`Oracle`] lists a mail's *defects*: the ids of all
//! errors that the engine may return.

use super::claims::Claim;
use super::wire::{CUSTOM, WireMail, WirePayload};
use super::{
    ADMITTED, Auditor, Defects, Facts, Oracle, UNDECODABLE, expected_defect, is_ahead, unmet_requirements,
};
use bytes::Bytes;
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::units::WallMs;

/// The defect of a mail whose hold time is too far ahead of the node's clock. Such a mail stays in the inbox.
const HELD_AHEAD: &str = "held-ahead";

/// Whether a mail must wait, because its hold time is too far after `now`.
pub fn is_held_ahead(bytes: &Bytes, now: WallMs) -> bool {
    WireMail::decode(bytes).is_some_and(|mail| is_ahead(mail.held_at_ms, now.0))
}

/// The hold time of a mail that can be decoded.
pub(crate) fn held_at(bytes: &Bytes) -> Option<WallMs> {
    WireMail::decode(bytes).map(|mail| WallMs(mail.held_at_ms))
}

impl Oracle {
    /// Whether the mail can be delivered now or later.
    pub fn is_valid_mail(&mut self, bytes: &Bytes) -> bool {
        self.predict_mail(bytes).is_ok()
    }

    /// Checks the engine's verdict on a mail, and reports any difference to `auditor`. `verdict` is what the
    /// engine verified, or the id of its error.
    ///
    /// `now` is the latest time that the node's clock can have shown, or `None` if that is unknown. A mail
    /// that is held ahead of even this time must not be admitted.
    pub fn check_mail(
        &mut self,
        bytes: &Bytes,
        verdict: Result<&Verified, &'static str>,
        now: Option<WallMs>,
        auditor: &Auditor,
    ) {
        let mut prediction = self.predict_mail(bytes);
        if now.is_some_and(|now| is_held_ahead(bytes, now)) {
            let mut defects = prediction.err().unwrap_or_default();
            defects.push(HELD_AHEAD);
            prediction = Err(defects);
        }
        let actual = verdict.err().unwrap_or(ADMITTED);
        // The engine may name any one of the defects.
        let expected = match &prediction {
            Ok(_) => ADMITTED,
            Err(defects) => expected_defect(defects, actual),
        };
        auditor.compare("the verdict on a mail", actual, expected);
        if let (Ok(facts), Ok(verified)) = (prediction, verdict) {
            // Both accept the mail, so compare what the engine passes to admission with the prediction.
            facts.check(verified, auditor);
        }
    }

    /// Returns what admission must receive for a valid mail, or all defects of an invalid one.
    fn predict_mail(&mut self, bytes: &Bytes) -> Result<Facts, Defects> {
        let mail = WireMail::decode(bytes).ok_or_else(|| vec![UNDECODABLE])?;
        let (payload, _) = WirePayload::decode(&mail.payload).ok_or_else(|| vec![UNDECODABLE])?;
        let transaction = &payload.transaction;
        // Each pair is a requirement, and the defect if it is not met.
        let mut defects = unmet_requirements([
            // Only application messages, whose kind is `CUSTOM`, can be mail.
            (transaction.kind() == CUSTOM, "not-mail"),
            (transaction.destination == self.account, "not-destination"),
        ]);
        // A seal is a signature with its delegation, and a `Claim` is the content that it signs. The engine
        // has separate error ids for the holder's signature and delegation.
        for defect in self.seal_defects(&mail.holder, &Claim::of_holder(&mail), mail.held_at_ms) {
            defects.push(if defect == "bad-signature" { "holder-signature" } else { "holder-delegation" });
        }
        defects.extend(self.payload_defects(&payload, mail.held_at_ms));
        if defects.is_empty() { Ok(self.facts(transaction, mail.held_at_ms)) } else { Err(defects) }
    }
}
