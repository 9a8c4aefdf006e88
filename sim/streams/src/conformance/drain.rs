//! A model of how a node drains its relay inbox, for the invariant `streams/mail-drain`.
//!
//! The simulated node notes what happens to each mail of a pass in a [`DrainedMail`]. [`check_pass`] then
//! checks that the pass had a reason for every mail that it skipped or deleted. A pass must never risk many mails
//! to save one, so unless a limit refuses a whole stream, each refusal and each mail that is not due lets at most one
//! more mail of its stream wait.

use super::Auditor;
use super::verification::mail::is_held_ahead;
use super::verification::wire::{WireMail, WirePayload};
use crate::model::Wait;
use bytes::Bytes;
use groundhog_engine::CommitError;
use groundhog_engine::identity::signing::PublicKey;
use groundhog_engine::streams::node::Step;
use groundhog_engine::streams::quota::QuotaError;
use groundhog_engine::streams::{AdmitError, Refusal};
use groundhog_engine::units::WallMs;
use std::collections::{BTreeMap, BTreeSet};

/// The result of a pass's attempt to deliver one mail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    /// The pass has not tried to deliver the mail.
    NotTried,
    /// It was delivered, or is spent.
    Keep,
    /// Its commit failed, so another attempt may deliver it.
    Failed,
    /// It exceeds the byte quota, which smaller mail may not.
    TooLarge,
    /// Any other new mail of its stream would be refused too.
    StreamRefused,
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
    /// The latest one.
    attempt: Attempt,
    /// The refusals that did not concern its whole stream.
    refusals: usize,
    is_retried_in_vain: bool,
    pub is_deleted: bool,
}

impl DrainedMail {
    pub const fn new(bytes: Bytes, awaits_application: bool) -> Self {
        Self {
            bytes,
            awaits_application,
            attempt: Attempt::NotTried,
            refusals: 0,
            is_retried_in_vain: false,
            is_deleted: false,
        }
    }

    /// A mail is not due while it awaits the application, or while its hold time is too far ahead of the node's
    /// clock. If `clock_at_start` is `None`, that cannot be ruled out.
    fn is_skipped_although_due(&self, clock_at_start: Option<WallMs>) -> bool {
        self.is_skipped() && clock_at_start.is_some_and(|now| !is_held_ahead(&self.bytes, now))
    }

    fn is_skipped(&self) -> bool {
        self.attempt == Attempt::NotTried && !self.awaits_application
    }

    fn origin_and_sequence(&self) -> Option<(PublicKey, u64)> {
        let (payload, _) = WirePayload::decode(&WireMail::decode(&self.bytes)?.payload)?;
        Some((payload.transaction.seal.delegation.delegator, payload.transaction.sequence))
    }

    fn origin(&self) -> Option<PublicKey> {
        self.origin_and_sequence().map(|(origin, _)| origin)
    }

    /// Records the result of a step that the engine reports for this mail. Custody that is full below the node's
    /// `custody_limit` is that of one stream.
    pub fn note(&mut self, step: &Step<'_>, custody_limit: usize) {
        self.is_retried_in_vain |= matches!(self.attempt, Attempt::TooLarge | Attempt::StreamRefused);
        self.attempt = match step {
            // The mail has failed verification.
            Step::Rejected(_) => Attempt::Delete,
            // Admission has refused it.
            Step::Answered { result: Err(error), .. } => match error {
                AdmitError::Replay { .. } | AdmitError::Fork { .. } | AdmitError::Stale { .. } => {
                    Attempt::Delete
                }
                AdmitError::Refused(Refusal::RelayCustodyFull { held, .. }) if *held >= custody_limit => {
                    Attempt::CustodyFull
                }
                AdmitError::Refused(Refusal::Unscheduled(_) | Refusal::Commit(CommitError::Unscheduled)) => {
                    Attempt::Unscheduled
                }
                AdmitError::Spent { .. } | AdmitError::Forgotten { .. } => Attempt::Keep,
                AdmitError::Refused(Refusal::Commit(_)) => Attempt::Failed,
                AdmitError::Refused(Refusal::Quota(QuotaError::ByteRateExhausted { .. })) => {
                    Attempt::TooLarge
                }
                _ => Attempt::StreamRefused,
            },
            _ => Attempt::Keep,
        };
        self.refusals += usize::from(matches!(self.attempt, Attempt::Failed | Attempt::TooLarge));
    }
}

/// Checks a finished pass, and returns why each mail still waits, if it is due and does. `clock_at_start` is the
/// node's clock at its start, or `None` if a clock was adjusted meanwhile.
pub fn check_pass(
    mails: &[&DrainedMail],
    clock_at_start: Option<WallMs>,
    auditor: &Auditor,
) -> Vec<Option<Wait>> {
    for mail in mails {
        auditor.require_deletion("a mail", mail.is_deleted, mail.attempt == Attempt::Delete);
        auditor.require(!mail.is_retried_in_vain, "a pass tried a mail again that a limit still refused");
    }
    let count = |attempt| mails.iter().filter(|mail| mail.attempt == attempt).count();
    let is_going_down = count(Attempt::Unscheduled) > 0;
    let has_gone_on = count(Attempt::CustodyFull) > 1 && !is_going_down;
    auditor.require(!has_gone_on, "the node went on with new mail after its custody was full");
    let is_node_full = is_going_down || count(Attempt::CustodyFull) > 0;
    let neglected = if is_node_full { Vec::new() } else { neglected_origins(mails, clock_at_start) };
    auditor.require(neglected.is_empty(), "the node left more mail of a stream waiting than it had to");
    let wait_of = |mail: &&DrainedMail| match mail.attempt {
        Attempt::Failed | Attempt::TooLarge | Attempt::StreamRefused | Attempt::CustodyFull => {
            Some(Wait::Refused)
        }
        _ if !mail.is_skipped_although_due(clock_at_start) => None,
        _ if !neglected.is_empty() && neglected.contains(&mail.origin()) => Some(Wait::Neglected),
        _ => Some(Wait::Behind),
    };
    mails.iter().map(wait_of).collect()
}

/// The origins that have more skipped mail than reasons to skip one. Copies of a sequence count once.
fn neglected_origins(mails: &[&DrainedMail], clock_at_start: Option<WallMs>) -> Vec<Option<PublicKey>> {
    let mut skipped = BTreeMap::<_, usize>::new();
    let mut reasons = BTreeMap::<_, usize>::new();
    let mut counted = BTreeSet::new();
    for mail in mails.iter().filter(|mail| mail.is_skipped() || mail.refusals > 0) {
        if mail.is_skipped_although_due(clock_at_start) {
            let is_copy = mail.origin_and_sequence().is_some_and(|claim| !counted.insert(claim));
            *skipped.entry(mail.origin()).or_default() += usize::from(!is_copy);
        } else {
            *reasons.entry(mail.origin()).or_default() += mail.refusals.max(1);
        }
    }
    for mail in mails.iter().filter(|mail| mail.attempt == Attempt::StreamRefused) {
        skipped.remove(&mail.origin());
    }
    skipped.retain(|origin, skipped| *skipped > reasons.get(origin).copied().unwrap_or(0));
    skipped.into_keys().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conformance::Component;
    use crate::conformance::audit::violated_by;

    /// A mail that the pass has left in the inbox. All these belong to one stream.
    fn left(attempt: Attempt) -> DrainedMail {
        let refusals = usize::from(attempt == Attempt::Failed);
        DrainedMail { attempt, refusals, ..DrainedMail::new(Bytes::new(), false) }
    }

    fn deleted(attempt: Attempt) -> DrainedMail {
        DrainedMail { is_deleted: true, ..left(attempt) }
    }

    fn is_violation(mails: &[DrainedMail]) -> bool {
        let mails = Vec::from_iter(mails);
        !violated_by(Component::MailDrain, |auditor| drop(check_pass(&mails, Some(WallMs(0)), &auditor)))
            .is_empty()
    }

    #[test]
    fn a_refusal_lets_one_more_mail_wait_and_full_custody_all() {
        let skipped = || left(Attempt::NotTried);
        assert!(is_violation(&[skipped()]));
        assert!(!is_violation(&[left(Attempt::Failed), skipped()]));
        assert!(is_violation(&[left(Attempt::Failed), skipped(), skipped()]));
        assert!(!is_violation(&[left(Attempt::CustodyFull), skipped(), skipped()]));
        assert!(is_violation(&[left(Attempt::CustodyFull), left(Attempt::CustodyFull)]));
    }

    #[test]
    fn a_limit_lets_its_stream_wait_and_is_not_tried_again() {
        let skipped = || left(Attempt::NotTried);
        assert!(!is_violation(&[left(Attempt::StreamRefused), skipped(), skipped()]));
        assert!(is_violation(&[left(Attempt::TooLarge), skipped(), skipped()]));
        for (attempt, may_retry) in [(Attempt::Failed, true), (Attempt::StreamRefused, false)] {
            let mut retried = left(attempt);
            retried.note(&Step::TimedOut, 1);
            assert_eq!(is_violation(&[retried]), !may_retry);
        }
    }

    #[test]
    fn mail_is_deleted_exactly_if_it_can_never_be_delivered() {
        assert!(!is_violation(&[deleted(Attempt::Delete), left(Attempt::Failed)]));
        assert!(is_violation(&[deleted(Attempt::Failed)]));
        assert!(is_violation(&[left(Attempt::Delete)]));
    }
}
