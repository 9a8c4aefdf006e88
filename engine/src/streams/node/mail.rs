//! Delivery of the mail that carriers held while this node was absent.
//!
//! The caller fetches the mail from the carriers and passes it to [`Node::drain_inbox`]. One such call is a
//! *drain pass*. Admitted mail is dispatched and stays in custody, and with its carriers, until the
//! application calls [`Node::take_mail`]. Later passes fetch it again in the meantime, so the node remembers
//! this *untaken* mail in memory, and dispatches it only once per boot.

use super::drain::DrainPass;
use super::{Application, Node};
use crate::locked;
use crate::streams::key::StreamKey;
use crate::streams::verify::Verified;
use crate::streams::window::Digest;
use crate::streams::{TakeError, spent};
use crate::units::Sequence;
use bytes::Bytes;

/// One mail, as read from a carrier. Its contents are untrusted. `Tag` is the caller's own data about it,
/// which the node passes back to the callbacks.
#[derive(Debug)]
pub struct Mail<Tag> {
    pub(super) digest: Digest,
    pub(super) bytes: Bytes,
    pub(super) tag: Tag,
}

impl<Tag> Mail<Tag> {
    /// Creates a mail from an encoded [`HeldMail`](crate::streams::inbox::HeldMail) and its digest at the carrier.
    pub const fn new(digest: Digest, bytes: Bytes, tag: Tag) -> Self {
        Self { digest, bytes, tag }
    }
}

impl Node {
    /// Verifies, admits and dispatches mail, that of each stream in the order of its sequences.
    ///
    /// Call it as soon as the node has opened, and then periodically. A direct message moves its origin's window, which
    /// then refuses mail that is 32 sequences behind. One message is enough if the origin has restarted or has sent
    /// that much mail. While this call admits mail, such a message waits in its lane. If later mail would make the
    /// waiting message stale, the call first pauses to let the lane catch up, for at most 100 ms in total. Each pause
    /// also costs one more batch.
    ///
    /// Mail that fits into custody shares its batches, and is dispatched once all of it is durable. After a failed
    /// write, the mail is tried again. At a limit, the stream waits for the next call. If custody is full, all new mail
    /// does. Mail needs no message tokens. After two calls were cancelled before their first dispatch finished, mail is
    /// admitted and dispatched one at a time, and direct messages do not wait for it. This lasts until a call dispatches
    /// mail and finishes.
    ///
    /// Dispatched mail stays in custody and is dispatched again after a restart. The application must
    /// therefore act on it only after [`Node::take_mail`] has succeeded.
    ///
    /// `discard` is called for mail that can never be delivered, which the carriers can delete.
    pub async fn drain_inbox<Tag>(
        &self,
        inbox: Vec<Mail<Tag>>,
        application: &impl Application<Tag>,
        discard: impl FnMut(Tag),
    ) {
        if inbox.is_empty() {
            // Has no effect unless `Bug::CustodyDroppedOnAbsentCarrier` is injected.
            return self.streams.drained(&[]);
        }
        DrainPass::new(self, inbox, application, discard).run().await;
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
        // Later drain passes must handle the mail again, even if the caller is cancelled.
        scopeguard::defer!(self.forget_untaken(digest));
        self.streams.taken(stream, sequence, digest).await
    }

    pub(super) fn is_untaken(&self, digest: &Digest) -> bool {
        locked(&self.untaken_mail).contains_key(digest)
    }

    pub(super) fn forget_untaken(&self, digest: &Digest) {
        locked(&self.untaken_mail).remove(digest);
    }

    /// Records the mail as untaken, and returns `false` if it already was.
    ///
    /// Also forgets other mail that is spent, which admission refuses anyway. What remains is in custody, so
    /// the limit on custody also bounds this table.
    pub(super) fn record_untaken(&self, message: &Verified) -> bool {
        let now = self.streams.host.wall_now();
        let mut untaken = locked(&self.untaken_mail);
        let spent_time = spent(message.transaction());
        let is_new = untaken.insert(*message.digest(), spent_time).is_none();
        untaken.retain(|digest, spent_at| now <= *spent_at || digest == message.digest());
        is_new
    }
}
