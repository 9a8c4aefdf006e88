//! Wraps the receipts engine so that the reference model sees every call between a device and its engine.
//!
//! [`ObservedReceipts`] reports the calls into the engine, and [`ObservedDevice`] the engine's calls back to
//! the device. Each becomes a [`Call`]. These are observations, not events, so they change neither the
//! timeline nor the fingerprint.

use super::Config;
use super::recent::RecentAttempts;
use super::wire;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, select_biased};
use groundhog_core::program::Peer;
use groundhog_engine::host::Host;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{
    Attempt, Cause, ConnectionId, Counters, Delivery, Device, Dropped, GaveUp, Handled, Jitter, Message,
    MessageId, NoPlace, Receipts, ReceiptsConfig, Received, SendError, Sender,
};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// One of a node's engines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Instance {
    /// The engine that carries the workload's messages.
    Workload,
    /// An engine that only gets random calls, with its number in this boot.
    Extra(u32),
}

/// The value that invariants receive for each call.
pub(super) struct ObservedCall {
    pub instance: Instance,
    pub config: Arc<Config>,
    pub call: Call,
}

/// The observation that a device passes a message of the workload to its engine. A busy device does so later
/// than the workload intended.
pub(super) struct SendBegan(pub groundhog_core::units::MessageId);

/// The observation of how many messages count against `max_backlog`, after the workload's engine has taken one.
pub(super) struct BacklogLength(pub u64);

/// Reports the calls of one engine to the invariants.
#[derive(Clone)]
pub(super) struct Observer {
    /// In an `Arc` because each call clones the observer.
    peer: Arc<Peer>,
    instance: Instance,
    config: Arc<Config>,
}

impl Observer {
    pub fn new(peer: &Peer, instance: Instance, config: Config) -> Self {
        Self { peer: Arc::new(peer.clone()), instance, config: Arc::new(config) }
    }

    pub fn observe(&self, call: Call) {
        self.peer.observe(&ObservedCall { instance: self.instance, config: Arc::clone(&self.config), call });
    }
}

/// Identifies an *answer*: a receipt, or the notice that an introduction's opening has arrived. The
/// reference model tracks answers by this key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AnswerKey {
    pub to: Did,
    pub id: MessageId,
    /// `None` for the notice of an opening.
    pub attempt: Option<u32>,
}

/// The start or end of a call between a device and its engine. A `frame` is `None` if it is malformed.
#[derive(Clone)]
pub(super) enum Call {
    /// The application starts a send that asks for a receipt.
    Send {
        to: Did,
        message: Message,
    },
    /// The application starts a send that asks for none.
    SendWithoutReceipt {
        to: Did,
        message: Message,
    },
    /// Either kind of send has returned or was cancelled.
    SendEnded {
        to: Did,
        id: MessageId,
        result: SendResult,
    },
    /// The device has passed a frame to the engine, which returned `verdict`.
    Receive {
        from: Sender,
        frame: Option<Frame>,
        verdict: Result<Received, Dropped>,
    },
    /// The engine has dropped a message, because its backlog of this size is full.
    Busy {
        max_backlog: usize,
    },
    /// The engine starts to write a frame to a connection.
    Write {
        to: Did,
        frame: Option<Frame>,
        connections: Connections,
    },
    WriteEnded {
        to: Did,
        frame: Option<Frame>,
        /// When the write began, by the node's monotonic clock.
        began: Duration,
        result: WriteResult,
    },
    /// The engine notifies the application that the opening which it sent has reached `receiver`.
    OpeningArrived {
        receiver: Did,
        id: MessageId,
    },
    /// The engine calls the handler of a message.
    Handle {
        from: Did,
        message: Message,
    },
    HandlerEnded {
        copy: CopyTag,
        result: Handled,
    },
    /// The engine asks the application to log that an acknowledged message was abandoned.
    Audit {
        attempt: Attempt,
        reason: GaveUp,
    },
    AuditEnded {
        is_written: bool,
    },
    /// The application has read the counters.
    CountersRead(FailureCounts),
}

/// The connections to a peer at the start of a write.
#[derive(Clone, Copy, Default)]
pub(super) struct Connections {
    /// The one that the engine has chosen, if any.
    pub chosen: Option<ConnectionId>,
    /// The one that the device names for the next frame.
    pub current: Option<ConnectionId>,
}

/// How a send ended: the engine's result, or a cancellation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendResult {
    Acknowledged {
        attempt: u32,
    },
    /// The message was written, and no receipt was expected.
    Sent,
    TimedOut {
        attempts: u32,
    },
    /// The write of a message that expects no receipt failed.
    NotSent,
    /// The wait table is full, or the same message is already waiting.
    Refused(NoPlace),
    Cancelled,
}

impl SendResult {
    fn from_engine(result: Result<Delivery, SendError>) -> Self {
        match result {
            Ok(Delivery::Acknowledged { attempt }) => Self::Acknowledged { attempt },
            Ok(Delivery::Sent) => Self::Sent,
            Err(SendError::TimedOut { attempts }) => Self::TimedOut { attempts },
            Err(SendError::NotSent(_)) => Self::NotSent,
            Err(SendError::NoPlace(reason)) => Self::Refused(reason),
        }
    }
}

/// How the write of a frame ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteResult {
    Written,
    Failed,
    /// The engine stopped waiting for the write.
    Dropped,
}

/// Identifies one received copy of a message. The simulator appends it to the payload before the engine sees
/// the frame, because nothing else in a handler's arguments distinguishes the copies.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CopyTag(pub u64);

impl CopyTag {
    /// Appends the tag to a payload, or to a frame that ends with its payload.
    pub fn appended_to(self, bytes: &[u8]) -> Bytes {
        [bytes, &self.0.to_be_bytes()].concat().into()
    }

    /// A payload or a frame without its tag.
    pub fn removed_from(bytes: &Bytes) -> Bytes {
        bytes.slice(..bytes.len().saturating_sub(size_of::<u64>()))
    }

    /// The tag at the end of a message's payload, or 0 if the payload is too short to hold one.
    pub fn read_from(message: &Message) -> Self {
        Self(message.body.last_chunk().copied().map_or(0, u64::from_be_bytes))
    }
}

/// A receipts engine whose calls are reported to the invariants.
pub(super) struct ObservedReceipts {
    observer: Observer,
    receipts: Receipts,
    /// The attempts that the engine must remember.
    recent: Mutex<RecentAttempts>,
    max_backlog: usize,
}

impl ObservedReceipts {
    pub fn new(host: &Host, observer: Observer, device: impl Device, config: ReceiptsConfig) -> Self {
        let device = ObservedDevice { observer: observer.clone(), device };
        Self {
            observer,
            receipts: Receipts::new(host, Arc::new(device), config),
            recent: Mutex::default(),
            max_backlog: config.max_backlog,
        }
    }

    /// Lets the reference model compare the engine's failure counters with its own.
    pub fn report_counters(&self) {
        self.observer.observe(Call::CountersRead(self.counters().into()));
    }

    pub fn snapshot(&self) -> groundhog_engine::receipts::snapshot::Snapshot {
        self.receipts.snapshot()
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
        self.observer.observe(Call::Send { to, message: message.clone() });
        self.await_send(to, message.id, self.receipts.send(to, message, jitter), cancellation).await
    }

    /// Drops the future of an unfinished [`Self::send`] without polling it again.
    pub fn drop_send(&self, to: Did, id: MessageId, send: impl Future) {
        drop(send);
        self.observer.observe(Call::SendEnded { to, id, result: SendResult::Cancelled });
    }

    /// Like [`Self::send`].
    pub async fn send_without_receipt(
        &self,
        to: Did,
        message: Message,
        cancellation: impl Future<Output = ()>,
    ) -> SendResult {
        self.observer.observe(Call::SendWithoutReceipt { to, message: message.clone() });
        self.await_send(to, message.id, self.receipts.send_without_receipt(to, message), cancellation).await
    }

    async fn await_send(
        &self,
        to: Did,
        id: MessageId,
        send: impl Future<Output = Result<Delivery, SendError>>,
        cancellation: impl Future<Output = ()>,
    ) -> SendResult {
        let result = select_biased! {
            result = send.fuse() => SendResult::from_engine(result),
            () = cancellation.fuse() => SendResult::Cancelled,
        };
        self.observer.observe(Call::SendEnded { to, id, result });
        result
    }

    pub fn receive(&self, from: Sender, bytes: &Bytes) -> Result<Received, Dropped> {
        let mut frame = wire::decode(bytes);
        let retagged = frame.as_ref().and_then(|frame| self.retag_duplicate(from, frame, bytes));
        if let Some(retagged) = &retagged {
            frame = wire::decode(retagged);
        }
        let bytes = retagged.as_ref().unwrap_or(bytes);
        let verdict = self.receipts.receive(from, bytes);
        if verdict == Err(Dropped::Busy) && matches!(frame, Some(Frame::Message { .. })) {
            self.observer.observe(Call::Busy { max_backlog: self.max_backlog });
            return verdict;
        }
        if let (Ok(_), Some(Frame::Message { message, attempt: number })) = (verdict, &frame) {
            let attempt = Attempt { peer: from.identity(), message: message.id, number: *number };
            self.recent().insert(attempt, message, self.observer.config.seen_capacity.get());
            if matches!(self.observer.instance, Instance::Workload) {
                self.observer.peer.observe(&BacklogLength(self.counters().backlog as u64));
            }
        }
        self.observer.observe(Call::Receive { from, frame, verdict });
        verdict
    }

    /// Passes a frame to the engine while its machine shuts down, which the model does not follow.
    pub fn receive_unobserved(&self, from: Sender, bytes: &Bytes) -> Result<Received, Dropped> {
        self.receipts.receive(from, bytes)
    }

    /// The engine compares the bodies of introductions, so a duplicate needs the tag of its first copy. Returns the
    /// frame with that tag, or `None` if it can keep its own.
    fn retag_duplicate(&self, from: Sender, frame: &Frame, bytes: &Bytes) -> Option<Bytes> {
        let Frame::Message { message, attempt: number } = frame else { return None };
        if !message.kind.is_introduction() {
            return None;
        }
        let attempt = Attempt { peer: from.identity(), message: message.id, number: *number };
        let first_tag = self.recent().first_tag(attempt, message)?;
        (first_tag != CopyTag::read_from(message))
            .then(|| first_tag.appended_to(&CopyTag::removed_from(bytes)))
    }

    fn recent(&self) -> MutexGuard<'_, RecentAttempts> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reports each call of the engine, and forwards it to `device`.
struct ObservedDevice<D> {
    observer: Observer,
    device: D,
}

impl<D: Device> ObservedDevice<D> {
    fn write(
        &self,
        chosen: Option<ConnectionId>,
        to: Did,
        bytes: Bytes,
    ) -> BoxFuture<'static, Result<(), Cause>> {
        let frame = wire::decode(&bytes);
        let connections = Connections { chosen, current: self.device.connection_to(to) };
        self.observer.observe(Call::Write { to, frame: frame.clone(), connections });
        let began = Duration::from_nanos(self.observer.peer.host().monotonic_now().0);
        let write =
            PendingWrite { observer: self.observer.clone(), to, frame, began, result: WriteResult::Dropped };
        let writing = match chosen {
            Some(connection) => self.device.send_on(connection, to, bytes),
            None => self.device.send(to, bytes),
        };
        writing.inspect(|result| write.complete(result.is_ok())).boxed()
    }
}

impl<D: Device> Device for ObservedDevice<D> {
    fn send(&self, to: Did, bytes: Bytes) -> BoxFuture<'static, Result<(), Cause>> {
        self.write(None, to, bytes)
    }

    fn connection_to(&self, to: Did) -> Option<ConnectionId> {
        self.device.connection_to(to)
    }

    fn send_on(
        &self,
        connection: ConnectionId,
        to: Did,
        bytes: Bytes,
    ) -> BoxFuture<'static, Result<(), Cause>> {
        self.write(Some(connection), to, bytes)
    }

    fn handle(&self, from: Did, message: Message) -> BoxFuture<'static, Handled> {
        let observer = self.observer.clone();
        let copy = CopyTag::read_from(&message);
        observer.observe(Call::Handle { from, message: message.clone() });
        let handler = self.device.handle(from, message);
        handler.inspect(move |&result| observer.observe(Call::HandlerEnded { copy, result })).boxed()
    }

    fn opening_arrived(&self, receiver: Did, id: MessageId) {
        self.observer.observe(Call::OpeningArrived { receiver, id });
        self.device.opening_arrived(receiver, id);
    }

    fn audit(&self, attempt: Attempt, reason: GaveUp) -> BoxFuture<'static, Result<(), Cause>> {
        let observer = self.observer.clone();
        observer.observe(Call::Audit { attempt, reason });
        let audit = self.device.audit(attempt, reason);
        audit.inspect(move |result| observer.observe(Call::AuditEnded { is_written: result.is_ok() })).boxed()
    }
}

/// Reports the end of a write when it is dropped. Its result is `Dropped` unless the write completed first.
struct PendingWrite {
    observer: Observer,
    to: Did,
    frame: Option<Frame>,
    began: Duration,
    result: WriteResult,
}

impl PendingWrite {
    /// Sets the result. This consumes the write, so `drop` reports it at once.
    fn complete(mut self, is_written: bool) {
        self.result = if is_written { WriteResult::Written } else { WriteResult::Failed };
    }
}

impl Drop for PendingWrite {
    fn drop(&mut self) {
        self.observer.observe(Call::WriteEnded {
            to: self.to,
            frame: self.frame.take(),
            began: self.began,
            result: self.result,
        });
    }
}

/// The counters of the engine that the reference model predicts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct FailureCounts {
    pub answers_not_sent: u64,
    pub handlers_failed: u64,
    pub given_up: u64,
    pub audits_lost: u64,
}

impl From<Counters> for FailureCounts {
    fn from(Counters { answers_not_sent, handlers_failed, given_up, audits_lost, .. }: Counters) -> Self {
        Self { answers_not_sent, handlers_failed, given_up, audits_lost }
    }
}
