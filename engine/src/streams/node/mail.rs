//! Delivery of the mail that carriers held while this node was absent.
//!
//! The caller fetches the mail from the carriers and passes it to [`Node::drain_inbox`]. One such call is a
//! *drain pass*. Admitted mail is dispatched and stays in custody, and with its carriers, until the
//! application calls [`Node::take_mail`]. Later passes fetch it again in the meantime, so the node remembers
//! this *untaken* mail in memory, and dispatches it only once per boot.

use super::{Application, Node, ReceiveError, Step};
use crate::commit::CommitError;
use crate::locked;
use crate::streams::inbox::{HeldMail, WitnessError};
use crate::streams::key::StreamKey;
use crate::streams::record::Introducer;
use crate::streams::verify::Verified;
use crate::streams::window::Digest;
use crate::streams::{AdmitError, Arrival, Refusal, TakeError, spent};
use crate::units::Sequence;
use bytes::Bytes;
use scopeguard::ScopeGuard;

/// One mail, as read from a carrier. Its contents are untrusted. `Tag` is the caller's own data about it,
/// which the node passes back to the callbacks.
#[derive(Debug)]
pub struct Mail<Tag> {
    digest: Digest,
    bytes: Bytes,
    tag: Tag,
}

impl<Tag> Mail<Tag> {
    /// Creates a mail from an encoded [`HeldMail`] and the digest that the carrier stores it under.
    pub const fn new(digest: Digest, bytes: Bytes, tag: Tag) -> Self {
        Self { digest, bytes, tag }
    }
}

/// What a drain pass does after trying to deliver a mail.
enum Disposition {
    /// Leaves it with its carriers, until it is taken or for another attempt.
    Keep,
    /// Deletes it, because it can never be delivered.
    Discard,
    /// Leaves it and ends the pass, because later mail would be refused too.
    Stop,
}

impl Node {
    /// Verifies, admits and dispatches mail in order. Stops early if custody is full.
    ///
    /// Dispatched mail stays in custody and is dispatched again after a restart. The application must
    /// therefore act on it only after [`Node::take_mail`] has succeeded.
    ///
    /// `discard` is called for mail that can never be delivered, which the carriers can delete.
    pub async fn drain_inbox<Tag>(
        &self,
        inbox: Vec<Mail<Tag>>,
        application: &impl Application<Tag>,
        mut discard: impl FnMut(Tag),
    ) {
        if inbox.is_empty() {
            // Has no effect unless `Bug::CustodyDroppedOnAbsentCarrier` is injected.
            self.streams.drained(&[]);
        }
        for Mail { digest, bytes, mut tag } in inbox {
            if locked(&self.untaken_mail).contains_key(&digest) {
                continue;
            }
            match self.deliver_mail(bytes, &mut tag, application).await {
                Disposition::Keep => {}
                Disposition::Discard => discard(tag),
                Disposition::Stop => return,
            }
        }
    }

    /// Durably removes dispatched mail from custody. This succeeds at most once per mail. Afterwards the
    /// application can act on the mail, and the carriers can delete it.
    ///
    /// # Errors
    /// [`TakeError`]. If the mail is still in custody, the next drain pass dispatches it again.
    pub async fn take_mail(
        &self,
        stream: &StreamKey,
        sequence: Sequence,
        digest: &Digest,
    ) -> Result<(), TakeError> {
        let _forget = self.forget_untaken_on_drop(*digest);
        self.streams.taken(stream, sequence, digest).await
    }

    /// Returns a guard that lets later drain passes handle the mail again, even if the caller is cancelled.
    fn forget_untaken_on_drop(&self, digest: Digest) -> ScopeGuard<Digest, impl FnOnce(Digest)> {
        scopeguard::guard(digest, |digest| _ = locked(&self.untaken_mail).remove(&digest))
    }

    /// Verifies, admits and dispatches one mail.
    async fn deliver_mail<Tag>(
        &self,
        bytes: Bytes,
        tag: &mut Tag,
        application: &impl Application<Tag>,
    ) -> Disposition {
        let message = match self.verify_mail(bytes).await {
            Ok(message) => message,
            // The holder's clock is ahead of ours, so a later pass may succeed.
            Err(ReceiveError::Mail(WitnessError::HeldAhead { .. })) => return Disposition::Keep,
            Err(error) => {
                application.observe(tag, Step::Rejected(&error));
                return Disposition::Discard;
            }
        };
        let introducer = Introducer::Inbox;
        // `connected` is false because mail comes from the inbox, and not over an open connection.
        application.observe(tag, Step::Admitting { message: &message, introducer, connected: false });
        // The witness key signs the evidence if the mail is a fork.
        let admission =
            self.streams.admit(&message, Arrival { introducer, link: None, witness: &(self.signer)() });
        // The name of the stream's record, which is needed only to report the result.
        let record = admission.record();
        let result = admission.await;
        application.observe(tag, Step::Answered { message: &message, record, result: &result });
        match result {
            Ok(verdict) => {
                // `drain_inbox` checked for untaken mail by the carrier's digest, which may be wrong, so
                // check again by the verified one.
                if self.record_untaken(&message) {
                    let if_cancelled = self.forget_untaken_on_drop(*message.digest());
                    application.dispatch(tag, &message, verdict).await;
                    ScopeGuard::into_inner(if_cancelled);
                }
                Disposition::Keep
            }
            Err(AdmitError::Replay { .. } | AdmitError::Fork { .. } | AdmitError::Stale { .. }) => {
                Disposition::Discard
            }
            Err(AdmitError::Refused(
                Refusal::RelayCustodyFull { .. }
                | Refusal::Unscheduled(_)
                | Refusal::Commit(CommitError::Unscheduled),
            )) => Disposition::Stop,
            // Other refusals, such as the quota or a failed write, can be temporary.
            Err(_) => Disposition::Keep,
        }
    }

    /// Records the mail as untaken, and returns `false` if it already was.
    ///
    /// Also forgets other mail that is spent, which admission refuses anyway. What remains is in custody, so
    /// the limit on custody also bounds this table.
    fn record_untaken(&self, message: &Verified) -> bool {
        let now = self.streams.host.wall_now();
        let mut untaken = locked(&self.untaken_mail);
        let spent_time = spent(message.transaction());
        let is_new = untaken.insert(*message.digest(), spent_time).is_none();
        untaken.retain(|digest, spent_at| now <= *spent_at || digest == message.digest());
        is_new
    }

    /// Decodes held mail, and verifies it as of the time at which its holder accepted it.
    async fn verify_mail(&self, bytes: Bytes) -> Result<Verified, ReceiveError> {
        let held = HeldMail::decode(bytes)?;
        let account = self.streams.config.account;
        let now = self.streams.host.wall_now();
        // The processor time to charge. The argument is the number of signatures to create.
        let decoding_work = held.work(0);
        Ok(self.with_verifier(decoding_work, |verifier| held.witness(account, now, verifier)).await?)
    }
}
