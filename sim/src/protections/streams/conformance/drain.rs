//! A model of how a node drains its relay inbox, for the invariant `streams/mail-drain`.
//!
//! The simulated node notes what happens to each mail of a pass in a [`DrainedMail`]. [`check_pass`] then
//! checks that the pass had a reason for every mail that it skipped or deleted.

use super::Auditor;
use super::verification::mail::is_held_ahead;
use bytes::Bytes;
use groundhog_engine::commit::CommitError;
use groundhog_engine::streams::node::Step;
use groundhog_engine::streams::{AdmitError, Refusal};
use groundhog_engine::units::WallMs;

/// The result of a pass's attempt to deliver one mail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    /// The pass has not tried to deliver the mail.
    NotTried,
    /// It was delivered, or may be delivered by a later pass.
    Keep,
    /// It can never be delivered.
    Delete,
    /// The rest of the inbox would be refused too.
    EndPass,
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

    /// Whether a pass that has not ended yet must try to deliver this mail. It may skip a mail that awaits
    /// the application. It may also skip one whose hold time, which its holder stamped on it, is too far
    /// ahead of the node's clock. If `clock_at_start` is `None`, that cannot be ruled out, so no attempt is
    /// required.
    fn must_be_attempted(&self, clock_at_start: Option<WallMs>) -> bool {
        !self.awaits_application && clock_at_start.is_some_and(|now| !is_held_ahead(&self.bytes, now))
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
                // Custody is full, or the engine could not start a task.
                AdmitError::Refused(
                    Refusal::RelayCustodyFull { .. }
                    | Refusal::Unscheduled(_)
                    | Refusal::Commit(CommitError::Unscheduled),
                ) => Attempt::EndPass,
                _ => Attempt::Keep,
            },
            _ => Attempt::Keep,
        };
    }
}

/// Checks a finished pass. `clock_at_start` is the node's clock at its start, or `None` if a clock was
/// adjusted meanwhile.
pub fn check_pass<'a>(
    mails: impl IntoIterator<Item = &'a DrainedMail>,
    clock_at_start: Option<WallMs>,
    auditor: &Auditor,
) {
    let mut has_ended = false;
    for mail in mails {
        let is_attempted = mail.attempt != Attempt::NotTried;
        if has_ended {
            auditor.require(!is_attempted, "the node went on delivering mail after its custody was full");
        } else if mail.must_be_attempted(clock_at_start) {
            auditor.require(is_attempted, "the node skipped a waiting mail");
        }
        auditor.require_deletion("a mail", mail.is_deleted, mail.attempt == Attempt::Delete);
        has_ended |= mail.attempt == Attempt::EndPass;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::conformance::Component;
    use crate::protections::streams::conformance::audit::violated_by;

    /// A mail that the pass has left in the inbox.
    fn left(attempt: Attempt) -> DrainedMail {
        DrainedMail { bytes: Bytes::new(), awaits_application: false, attempt, is_deleted: false }
    }

    fn deleted(attempt: Attempt) -> DrainedMail {
        DrainedMail { is_deleted: true, ..left(attempt) }
    }

    fn is_violation(mails: &[DrainedMail]) -> bool {
        !violated_by(Component::MailDrain, |auditor| check_pass(mails, Some(WallMs(0)), &auditor)).is_empty()
    }

    #[test]
    fn mail_is_skipped_only_after_custody_is_full() {
        assert!(!is_violation(&[left(Attempt::EndPass), left(Attempt::NotTried)]));
        assert!(is_violation(&[left(Attempt::Keep), left(Attempt::NotTried)]));
        assert!(is_violation(&[left(Attempt::EndPass), left(Attempt::Keep)]));
    }

    #[test]
    fn mail_is_deleted_exactly_if_it_can_never_be_delivered() {
        assert!(!is_violation(&[deleted(Attempt::Delete), left(Attempt::Keep)]));
        assert!(is_violation(&[deleted(Attempt::Keep)]));
        assert!(is_violation(&[left(Attempt::Delete)]));
    }
}
