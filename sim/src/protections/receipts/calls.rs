//! Wraps the engine's public interface and shows the calls in both directions to the invariants.

use crate::program::Peer;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, select_biased};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::deferred::GaveUp;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::waits::NoPlace;
use groundhog_engine::receipts::{
    Attempt, Cause, Counters, Delivery, Device, Dropped, Handled, Jitter, Message, MessageId, Receipts,
    ReceiptsConfig, Received, SendError, Sender,
};
use std::sync::Arc;

/// The start or end of a call between a device and its engine. A `frame` is `None` if it is malformed.
#[derive(Clone)]
pub(super) enum Call {
    Send {
        to: Did,
        message: Message,
        jitter: Jitter,
    },
    SendEnded {
        to: Did,
        id: MessageId,
        result: SendResult,
    },
    Receive {
        from: Sender,
        frame: Option<Frame>,
        verdict: Result<Received, Dropped>,
    },
    Write {
        to: Did,
        frame: Option<Frame>,
    },
    /// `message` is `None` for a receipt or the notice of an opening.
    WriteEnded {
        to: Did,
        message: Option<MessageId>,
        result: WriteResult,
    },
    OpeningArrived {
        at: Did,
        id: MessageId,
    },
    Handle {
        from: Did,
        message: Message,
    },
    HandlerEnded {
        copy: CopyTag,
        result: Handled,
    },
    Audit {
        attempt: Attempt,
        reason: GaveUp,
    },
    AuditFailed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendResult {
    Acknowledged { attempt: u32 },
    Sent,
    TimedOut { attempts: u32 },
    NotSent,
    Refused(NoPlace),
    Cancelled,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteResult {
    Written,
    Failed,
    /// The engine stopped waiting for the write.
    Dropped,
}

/// Identifies one received copy of a message. It travels at the end of the payload, because nothing else in a handler's
/// arguments distinguishes the copies.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CopyTag(pub u64);

impl CopyTag {
    pub fn appended_to(self, frame: &[u8]) -> Bytes {
        [frame, &self.0.to_be_bytes()].concat().into()
    }

    pub fn of(message: &Message) -> Self {
        Self(message.body.last_chunk().copied().map_or(0, u64::from_be_bytes))
    }
}

pub(super) struct ObservedReceipts {
    peer: Peer,
    receipts: Receipts,
}

impl ObservedReceipts {
    pub fn new(peer: &Peer, device: impl Device, config: ReceiptsConfig) -> Self {
        let device = ObservedDevice { peer: Arc::new(peer.clone()), device };
        Self { peer: peer.clone(), receipts: Receipts::new(peer.host(), Arc::new(device), config) }
    }

    pub fn counters(&self) -> Counters {
        self.receipts.counters()
    }

    /// Sends a message, and drops the send if `cancellation` completes first.
    pub async fn send(
        &self,
        to: Did,
        message: Message,
        jitter: Jitter,
        cancellation: impl Future<Output = ()>,
    ) -> SendResult {
        let id = message.id;
        self.peer.observe(&Call::Send { to, message: message.clone(), jitter });
        let result = select_biased! {
            result = self.receipts.send(to, message, jitter).fuse() => match result {
                Ok(Delivery::Acknowledged { attempt }) => SendResult::Acknowledged { attempt },
                Ok(Delivery::Sent) => SendResult::Sent,
                Err(SendError::TimedOut { attempts }) => SendResult::TimedOut { attempts },
                Err(SendError::NotSent(_)) => SendResult::NotSent,
                Err(SendError::NoPlace(reason)) => SendResult::Refused(reason),
            },
            () = cancellation.fuse() => SendResult::Cancelled,
        };
        self.peer.observe(&Call::SendEnded { to, id, result });
        result
    }

    /// Passes `bytes` to the engine. `frame` is their content, or `None` if the caller has corrupted them.
    pub fn receive(&self, from: Sender, bytes: &Bytes, frame: Option<Frame>) -> Result<Received, Dropped> {
        let verdict = self.receipts.receive(from, bytes);
        self.peer.observe(&Call::Receive { from, frame, verdict });
        verdict
    }
}

struct ObservedDevice<D> {
    /// Each call clones this, which is cheaper than cloning the peer.
    peer: Arc<Peer>,
    device: D,
}

impl<D: Device> Device for ObservedDevice<D> {
    fn send(&self, to: Did, bytes: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        let frame = Frame::decode(&bytes).ok();
        let message = match &frame {
            Some(Frame::Message { message, .. }) => Some(message.id),
            _ => None,
        };
        self.peer.observe(&Call::Write { to, frame });
        let write = PendingWrite { peer: Arc::clone(&self.peer), to, message, result: WriteResult::Dropped };
        self.device.send(to, bytes).inspect(|result| write.complete(result.is_ok())).boxed()
    }

    fn handle(&self, from: Did, message: Message) -> BoxFuture<'static, Handled> {
        let peer = Arc::clone(&self.peer);
        let copy = CopyTag::of(&message);
        peer.observe(&Call::Handle { from, message: message.clone() });
        let handler = self.device.handle(from, message);
        handler.inspect(move |&result| peer.observe(&Call::HandlerEnded { copy, result })).boxed()
    }

    fn opening_arrived(&self, at: Did, id: MessageId) {
        self.peer.observe(&Call::OpeningArrived { at, id });
        self.device.opening_arrived(at, id);
    }

    fn audit(&self, attempt: Attempt, reason: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        let peer = Arc::clone(&self.peer);
        peer.observe(&Call::Audit { attempt, reason });
        let audit = self.device.audit(attempt, reason);
        async move { audit.await.inspect_err(|_| peer.observe(&Call::AuditFailed)) }.boxed()
    }
}

/// Reports the end of a write, even if the engine drops it.
struct PendingWrite {
    peer: Arc<Peer>,
    to: Did,
    message: Option<MessageId>,
    result: WriteResult,
}

impl PendingWrite {
    fn complete(mut self, is_written: bool) {
        self.result = if is_written { WriteResult::Written } else { WriteResult::Failed };
    }
}

impl Drop for PendingWrite {
    fn drop(&mut self) {
        self.peer.observe(&Call::WriteEnded { to: self.to, message: self.message, result: self.result });
    }
}
