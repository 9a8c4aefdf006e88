//! `streams/mail-drain`: a pass over the relay inbox has a reason for every mail that it leaves or deletes.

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
    None,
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
    /// Whether it was waiting for the application when the pass began.
    is_untaken: bool,
    attempt: Attempt,
    pub is_deleted: bool,
}

impl DrainedMail {
    pub const fn new(bytes: Bytes, is_untaken: bool) -> Self {
        Self { bytes, is_untaken, attempt: Attempt::None, is_deleted: false }
    }

    /// Records the result of a step that the engine reports for this mail.
    pub const fn note(&mut self, step: &Step<'_>) {
        self.attempt = match step {
            Step::Rejected(_) => Attempt::Delete,
            Step::Answered { result: Err(error), .. } => match error {
                AdmitError::Replay { .. } | AdmitError::Fork { .. } | AdmitError::Stale { .. } => {
                    Attempt::Delete
                }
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

/// Checks a finished pass. `earliest` is the node's clock at its start, or `None` if a clock was adjusted meanwhile.
pub fn check_pass<'a>(
    mails: impl IntoIterator<Item = &'a DrainedMail>,
    earliest: Option<WallMs>,
    auditor: &Auditor,
) {
    let mut has_ended = false;
    for mail in mails {
        let is_attempted = mail.attempt != Attempt::None;
        if has_ended {
            auditor.compare("an attempt to deliver mail after custody was full", is_attempted, false);
        } else if !mail.is_untaken && earliest.is_some_and(|now| !is_held_ahead(&mail.bytes, now)) {
            auditor.compare("an attempt to deliver a waiting mail", is_attempted, true);
        }
        auditor.compare("deletion of a mail", mail.is_deleted, mail.attempt == Attempt::Delete);
        has_ended |= mail.attempt == Attempt::EndPass;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::conformance::Component;
    use crate::protections::streams::conformance::audit::violated_by;

    fn is_violation(mails: &[(Attempt, bool)]) -> bool {
        let mail = |&(attempt, is_deleted)| DrainedMail {
            attempt,
            is_deleted,
            ..DrainedMail::new(Bytes::new(), false)
        };
        let mails: Vec<DrainedMail> = mails.iter().map(mail).collect();
        !violated_by(Component::MailDrain, |auditor| check_pass(&mails, Some(WallMs(0)), &auditor)).is_empty()
    }

    #[test]
    fn mail_is_skipped_only_after_custody_is_full() {
        assert!(!is_violation(&[(Attempt::EndPass, false), (Attempt::None, false)]));
        assert!(is_violation(&[(Attempt::Keep, false), (Attempt::None, false)]));
        assert!(is_violation(&[(Attempt::EndPass, false), (Attempt::Keep, false)]));
    }

    #[test]
    fn mail_is_deleted_exactly_if_it_can_never_be_delivered() {
        assert!(!is_violation(&[(Attempt::Delete, true), (Attempt::Keep, false)]));
        assert!(is_violation(&[(Attempt::Keep, true)]));
        assert!(is_violation(&[(Attempt::Delete, false)]));
    }
}
