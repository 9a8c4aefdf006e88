//! A model of how a node drains its relay inbox, for the invariant `streams/mail-drain`.
//!
//! The simulated node notes what happens to each mail of a pass in a [`DrainedMail`]. [`check_pass`] then
//! checks that the pass had a reason for every mail that it skipped or deleted.

use super::Auditor;
use super::verification::mail::is_held_ahead;
use super::verification::wire::{WireMail, WirePayload};
use bytes::Bytes;
use groundhog_engine::commit::CommitError;
use groundhog_engine::identity::signing::PublicKey;
use groundhog_engine::streams::node::Step;
use groundhog_engine::streams::{AdmitError, Refusal};
use groundhog_engine::units::WallMs;

/// The result of a pass's attempt to deliver one mail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    /// The pass has not tried to deliver the mail.
    NotTried,
    /// It was delivered, or is spent.
    Keep,
    /// A later pass may deliver it.
    Refused,
    /// It can never be delivered.
    Delete,
    /// Any other new mail would be refused too.
    CustodyFull,
    /// The node is shutting down.
    Unscheduled,
}

/// One mail of a pass.
pub struct DrainedMail {
    pub bytes: Bytes,
    /// Whether it was already admitted, and waiting for the application to take it, when the pass began.
    awaits_application: bool,
    attempt: Attempt,
    pub is_deleted: bool,
}

impl DrainedMail {
    pub const fn new(bytes: Bytes, awaits_application: bool) -> Self {
        Self { bytes, awaits_application, attempt: Attempt::NotTried, is_deleted: false }
    }

    /// A mail is not due while it awaits the application, or while its hold time is too far ahead of the node's
    /// clock. If `clock_at_start` is `None`, that cannot be ruled out.
    pub fn is_skipped_although_due(&self, clock_at_start: Option<WallMs>) -> bool {
        self.is_skipped() && clock_at_start.is_some_and(|now| !is_held_ahead(&self.bytes, now))
    }

    fn is_skipped(&self) -> bool {
        self.attempt == Attempt::NotTried && !self.awaits_application
    }

    fn origin_and_sequence(&self) -> Option<(PublicKey, u64)> {
        let (payload, _) = WirePayload::decode(&WireMail::decode(&self.bytes)?.payload)?;
        Some((payload.transaction.seal.delegation.delegator, payload.transaction.sequence))
    }

    /// Records the result of a step that the engine reports for this mail.
    pub const fn note(&mut self, step: &Step<'_>) {
        self.attempt = match step {
            // The mail has failed verification.
            Step::Rejected(_) => Attempt::Delete,
            // Admission has refused it.
            Step::Answered { result: Err(error), .. } => match error {
                AdmitError::Replay { .. } | AdmitError::Fork { .. } | AdmitError::Stale { .. } => {
                    Attempt::Delete
                }
                AdmitError::Refused(Refusal::RelayCustodyFull { .. }) => Attempt::CustodyFull,
                AdmitError::Refused(Refusal::Unscheduled(_) | Refusal::Commit(CommitError::Unscheduled)) => {
                    Attempt::Unscheduled
                }
                AdmitError::Spent { .. } => Attempt::Keep,
                _ => Attempt::Refused,
            },
            _ => Attempt::Keep,
        };
    }
}

/// Checks a finished pass. `clock_at_start` is the node's clock at its start, or `None` if a clock was
/// adjusted meanwhile.
pub fn check_pass(mails: &[&DrainedMail], clock_at_start: Option<WallMs>, auditor: &Auditor) {
    for mail in mails {
        auditor.require_deletion("a mail", mail.is_deleted, mail.attempt == Attempt::Delete);
    }
    let count = |attempt| mails.iter().filter(|mail| mail.attempt == attempt).count();
    if count(Attempt::Unscheduled) > 0 {
        return;
    }
    if count(Attempt::CustodyFull) > 0 {
        let has_gone_on = count(Attempt::CustodyFull) > 1;
        return auditor.require(!has_gone_on, "the node went on with new mail after its custody was full");
    }
    let (skipped, others): (Vec<&DrainedMail>, Vec<_>) =
        mails.iter().copied().partition(|mail| mail.is_skipped_although_due(clock_at_start));
    if skipped.is_empty() {
        return;
    }
    let waiting = others.iter().filter(|mail| mail.attempt == Attempt::Refused || mail.is_skipped());
    let waiting: Vec<_> = waiting.filter_map(|mail| mail.origin_and_sequence()).collect();
    for mail in skipped {
        let is_behind_another = mail.origin_and_sequence().is_some_and(|(origin, sequence)| {
            waiting.iter().any(|(other_origin, earlier)| *other_origin == origin && *earlier <= sequence)
        });
        auditor.require(is_behind_another, "the node skipped a waiting mail");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::conformance::Component;
    use crate::protections::streams::conformance::audit::violated_by;

    /// A mail that the pass has left in the inbox. It belongs to no stream.
    fn left(attempt: Attempt) -> DrainedMail {
        DrainedMail { bytes: Bytes::new(), awaits_application: false, attempt, is_deleted: false }
    }

    fn deleted(attempt: Attempt) -> DrainedMail {
        DrainedMail { is_deleted: true, ..left(attempt) }
    }

    fn is_violation(mails: &[DrainedMail]) -> bool {
        let mails = Vec::from_iter(mails);
        !violated_by(Component::MailDrain, |auditor| check_pass(&mails, Some(WallMs(0)), &auditor)).is_empty()
    }

    #[test]
    fn other_streams_are_skipped_only_after_custody_is_full() {
        assert!(!is_violation(&[left(Attempt::CustodyFull), left(Attempt::NotTried)]));
        assert!(is_violation(&[left(Attempt::Refused), left(Attempt::NotTried)]));
        assert!(is_violation(&[left(Attempt::CustodyFull), left(Attempt::CustodyFull)]));
    }

    #[test]
    fn mail_is_deleted_exactly_if_it_can_never_be_delivered() {
        assert!(!is_violation(&[deleted(Attempt::Delete), left(Attempt::Refused)]));
        assert!(is_violation(&[deleted(Attempt::Refused)]));
        assert!(is_violation(&[left(Attempt::Delete)]));
    }
}
