//! The receiving side of the receipt protocol: a message is recorded, then acknowledged, then handled.
//!
//! To *answer* an attempt is to write its receipt. The opening of an introduction is answered with a notice
//! instead. The sending side is in `sending.rs`.
//!
//! A receipt waits only for the connection, never for a handler. Every copy of an attempt is answered, unless
//! its sender asked for no receipt. A copy is not handled if the seen table still remembers the attempt. The
//! handler starts once the write of the receipt has succeeded or failed. The handler's result is never sent:
//! failures and abandoned messages are only counted.
//!
//! A handler can defer a message whose sender is still being introduced, and is then run again later. If the
//! message is abandoned instead, the device is asked to write an *audit record* of that.

use super::backlog::{Backlog, Room};
use super::deferred::{Deferred, GaveUp, Held};
use super::events::ReceiptEvent;
use super::frame::{Frame, NO_RECEIPT, encode_answer, is_receipt_of_reply};
use super::rate_limit::RateLimit;
use super::seen::{Seen, SeenKey};
use super::sending::Waiter;
use super::snapshot::Snapshot;
use super::waits::Waits;
use super::{Attempt, Cause, ConnectionId, Device, Dropped, Handled, Kind, Message, ReceiptsConfig, Stalled};
use crate::bugs::Bug;
use crate::host::Host;
use crate::identity::Did;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, select_biased};
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::Semaphore;

/// The sender of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    /// The frame is cryptographically bound to this identity.
    Bound(Did),
    /// The frame arrived on this connection, and claims this identity without proof. That suffices only for an
    /// introduction, and for its receipt if the connection has carried the attempt.
    ClaimedOn(Did, ConnectionId),
    /// The same, on a transport that does not tell its connections apart.
    Claimed(Did),
}

impl Sender {
    /// The identity, proven or not.
    pub const fn identity(self) -> Did {
        match self {
            Sender::Bound(did) | Sender::ClaimedOn(did, _) | Sender::Claimed(did) => did,
        }
    }

    pub(super) const fn connection(self) -> Option<ConnectionId> {
        if let Sender::ClaimedOn(_, connection) = self { Some(connection) } else { None }
    }
}

/// The classification of an accepted frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Received {
    /// A message that is new: it is answered, then handled.
    Recorded,
    /// A copy of an attempt that was recorded before: it is answered again.
    Duplicate,
    /// The receipt that a send was waiting for.
    Acknowledged,
    /// A notice that the opening of an introduction has arrived.
    OpeningArrived,
}

/// Counts of a device's traffic since it started, and the work that is in progress.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counters {
    /// Attempts received for the first time.
    pub recorded: u64,
    /// Copies of attempts in the seen table.
    pub duplicates: u64,
    /// Frames dropped, by [`Dropped::id`].
    pub dropped: BTreeMap<&'static str, u64>,
    /// Sends that got their receipt.
    pub acknowledged: u64,
    /// Sends that waited for no receipt.
    pub sent_unproven: u64,
    /// Attempts after the first.
    pub retries: u64,
    /// Sends whose last attempt got no receipt.
    pub timed_out: u64,
    /// Sends that the wait table refused.
    pub sends_refused: u64,
    /// Receipts that could not be sent.
    pub answers_not_sent: u64,
    /// Handlers that failed.
    pub handlers_failed: u64,
    /// Messages abandoned after their receipt was sent.
    pub given_up: u64,
    /// Audit records that could not be written.
    pub audits_lost: u64,
    /// Sends that are now waiting for a receipt.
    pub waiting: usize,
    /// Received messages whose receipt or handler has not ended yet.
    pub backlog: usize,
}

/// The receipt protocol of one device. Clones share it. A restart loses all state, including messages that
/// were acknowledged but not yet handled.
#[derive(Clone)]
pub struct Receipts(pub(super) Arc<Inner>);

/// The state that the clones of a [`Receipts`] and its background tasks share.
pub(super) struct Inner {
    pub(super) host: Host,
    pub(super) device: Arc<dyn Device>,
    pub(super) config: ReceiptsConfig,
    /// Limits the number of concurrent handlers.
    handler_permits: Semaphore,
    tables: Mutex<Tables>,
}

/// All mutable state, under one lock.
pub(super) struct Tables {
    /// The sends that wait for a receipt.
    pub(super) waits: Waits<Waiter>,
    /// The serial number of the latest send.
    pub(super) last_send: u64,
    /// Recently received attempts, for detecting duplicates.
    seen: Seen,
    /// The token bucket for introductions, shared by all senders.
    introduction_limit: RateLimit,
    /// The slots of messages that wait for their sender's introduction.
    deferred: Deferred,
    backlog: Backlog,
    /// Its `waiting` and `backlog` stay 0 here; [`Receipts::counters`] fills them in.
    pub(super) counters: Counters,
}

impl std::fmt::Debug for Receipts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Receipts").field("config", &self.0.config).finish_non_exhaustive()
    }
}

impl Receipts {
    /// Starts the protocol with empty tables.
    pub fn new(host: &Host, device: Arc<dyn Device>, config: ReceiptsConfig) -> Self {
        let tables = Tables {
            waits: Waits::new(config.waits, config.attempts, config.bugs),
            last_send: 0,
            seen: Seen::new(config.seen_capacity, config.bugs),
            introduction_limit: RateLimit::new(config.introductions_per_s, config.introduction_burst),
            deferred: Deferred::new(config),
            backlog: Backlog::default(),
            counters: Counters::default(),
        };
        let handler_permits = Semaphore::new((config.handlers.get() as usize).min(Semaphore::MAX_PERMITS));
        let host = host.clone();
        Self(Arc::new(Inner { host, device, config, handler_permits, tables: Mutex::new(tables) }))
    }

    /// Records an arriving frame immediately. Its receipt and handler run in the background.
    ///
    /// The sender of a dropped message gets no receipt, and so retries. Receipts for this device's own sends need no
    /// room in [the backlog](ReceiptsConfig::max_backlog), which concurrent calls can exceed by one message each.
    ///
    /// # Errors
    /// If the frame is dropped.
    pub fn receive(&self, from: Sender, frame: &Bytes) -> Result<Received, Dropped> {
        let peer = from.identity();
        let received = match Frame::decode(frame) {
            Err(malformed) => Err(malformed.into()),
            Ok(Frame::Message { message, attempt }) => {
                let room = self.0.locked().backlog.room_for(from, self.0.config.max_backlog);
                room.ok_or(Dropped::Busy).and_then(|room| self.receive_message(from, message, attempt, room))
            }
            Ok(Frame::Receipt { id, attempt: number }) => {
                self.0.complete_send(from, Attempt { peer, message: id, number }, is_receipt_of_reply(frame))
            }
            Ok(Frame::OpeningArrived { id }) => {
                self.0.device.opening_arrived(peer, id);
                Ok(Received::OpeningArrived)
            }
        };
        received.inspect_err(|dropped| self.0.count_dropped(peer, dropped.id()))
    }

    /// The counts so far.
    pub fn counters(&self) -> Counters {
        let tables = self.0.locked();
        Counters { waiting: tables.waits.len(), backlog: tables.backlog.total(), ..tables.counters.clone() }
    }

    /// Copies the tables.
    #[doc(hidden)]
    pub fn snapshot(&self) -> Snapshot {
        let tables = self.0.locked();
        Snapshot {
            waits: tables.waits.iter().collect(),
            seen: tables.seen.newest_first().collect(),
            backlog: tables.backlog.shares().collect(),
            deferred: tables.deferred.occupied(),
            config: self.0.config,
        }
    }

    /// Checks and records attempt `number` of a message, and spawns the task that answers and handles it.
    /// If the machine is shutting down, spawning fails and the message is dropped.
    fn receive_message(
        &self,
        from: Sender,
        message: Message,
        number: u32,
        room: Room,
    ) -> Result<Received, Dropped> {
        let Inner { host, config, .. } = &*self.0;
        let attempt = Attempt { peer: from.identity(), message: message.id, number };
        let kind = message.kind;
        let key = SeenKey::new(attempt, &message);
        let mut tables = self.0.locked();
        if let Err(dropped) = self.0.check_sender_and_rate(from, kind, &mut tables.introduction_limit) {
            if config.bugs.has(Bug::DroppedMessageAnswered) {
                let inner = Arc::clone(&self.0);
                host.spawn("receipt", async move { inner.answer(from, attempt, kind).await })?;
            }
            return Err(dropped);
        }
        let is_new = if config.bugs.has(Bug::ReceiptBeforeRecord) {
            // With this bug, `answer_and_handle` records the attempt after it has written the receipt.
            !tables.seen.remembers_key(key)
        } else {
            tables.seen.record_key(key)
        };
        host.report(&ReceiptEvent::Recorded { attempt, kind, is_new });
        tables.counters.recorded += u64::from(is_new);
        tables.counters.duplicates += u64::from(!is_new);
        tables.backlog.add(from, room);
        drop(tables);
        let backlog_entry = BacklogEntry { inner: Arc::clone(&self.0), from, room };
        host.spawn("message", async move {
            backlog_entry.inner.answer_and_handle(from, attempt, message, is_new).await;
            drop(backlog_entry)
        })?;
        Ok(if is_new { Received::Recorded } else { Received::Duplicate })
    }
}

/// Counts a message as backlog until its task ends or is dropped.
struct BacklogEntry {
    inner: Arc<Inner>,
    from: Sender,
    room: Room,
}

impl Drop for BacklogEntry {
    fn drop(&mut self) {
        crate::locked(&self.inner.tables).backlog.remove(self.from, self.room);
    }
}

impl Inner {
    /// Checks whether a message may be recorded. An introduction that passes takes a token from `limit`.
    fn check_sender_and_rate(&self, from: Sender, kind: Kind, limit: &mut RateLimit) -> Result<(), Dropped> {
        let is_introduction = kind.is_introduction();
        // An introduction cannot prove its sender's identity, because its purpose is to establish it.
        let needs_proof = !is_introduction || self.config.bugs.has(Bug::IntroductionNeedsTrust);
        if needs_proof && !matches!(from, Sender::Bound(_)) {
            return Err(Dropped::NotBound);
        }
        if is_introduction && !limit.passes(self.host.monotonic_now()) {
            return Err(Dropped::IntroductionRateExhausted);
        }
        Ok(())
    }

    fn count_dropped(&self, peer: Did, reason: &'static str) {
        *self.locked().counters.dropped.entry(reason).or_default() += 1;
        self.host.report(&ReceiptEvent::Dropped { peer, reason });
    }

    pub(super) fn locked(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().expect("nothing panics while it holds the tables")
    }

    pub(super) fn start_write(
        &self,
        to: Did,
        connection: Option<ConnectionId>,
        frame: Bytes,
    ) -> BoxFuture<'static, Result<(), Cause>> {
        match connection {
            Some(connection) => self.device.send_on(connection, to, frame),
            None => self.device.send(to, frame),
        }
    }

    /// Writes a frame to the connection, and fails if that takes the whole `window`.
    pub(super) async fn write_frame(
        &self,
        to: Did,
        connection: Option<ConnectionId>,
        frame: Bytes,
        window: Duration,
    ) -> Result<(), Cause> {
        select_biased! {
            sent = self.start_write(to, connection, frame).fuse() => sent,
            // The async block avoids creating a timer if the write completes immediately.
            () = async { self.host.sleep(window).await }.fuse() => Err(Stalled { window }.into()),
        }
    }

    /// Sends the receipt, and then runs the handler if the attempt is new. Only injected bugs change that.
    async fn answer_and_handle(&self, from: Sender, attempt: Attempt, message: Message, is_new: bool) {
        let bugs = self.config.bugs;
        let kind = message.kind;
        let is_answered_late = bugs.has(Bug::ReceiptAfterHandler);
        let is_answered = is_new || !bugs.has(Bug::DuplicateNotAnswered);
        if is_answered && !is_answered_late {
            self.answer(from, attempt, kind).await;
        }
        if bugs.has(Bug::ReceiptBeforeRecord) {
            self.locked().seen.record_key(SeenKey::new(attempt, &message));
        }
        if is_new {
            self.handle(attempt, message).await;
        }
        if is_answered && is_answered_late {
            self.answer(from, attempt, kind).await;
        }
    }

    /// Writes the receipt, or the arrival notice of an opening, unless the sender asked for none.
    async fn answer(&self, from: Sender, attempt: Attempt, kind: Kind) {
        let Attempt { peer, message: id, number } = attempt;
        if number == NO_RECEIPT {
            return;
        }
        let answer = encode_answer(kind, id, number);
        let is_sent =
            self.write_frame(peer, from.connection(), answer, self.config.window(kind)).await.is_ok();
        self.locked().counters.answers_not_sent += u64::from(!is_sent);
        self.host.report(&ReceiptEvent::Answered { attempt, is_sent });
    }

    /// Runs the handler, and reruns it while the message is deferred.
    async fn handle(&self, attempt: Attempt, message: Message) {
        // The message's slot in the deferred queue, once it has been deferred.
        let mut held = None;
        let mut run = 1;
        // The loop yields the reason for abandoning the message, or `None` if the handler finished with it.
        let given_up = loop {
            match self.run_handler(attempt, &message, run).await {
                Handled::Done | Handled::Failed => break None,
                Handled::Abandoned => break Some(GaveUp::Abandoned),
                Handled::NotYet => match self.delay_before_rerun(&mut held) {
                    Ok(delay) => self.host.sleep(delay).await,
                    Err(reason) => break Some(reason),
                },
            }
            run += 1;
        };
        if let Some(held) = held {
            // Free the message's slot in the deferred queue.
            self.locked().deferred.leaves(held);
            if self.config.bugs.has(Bug::DeferredSendsReceipt) {
                self.answer(Sender::Bound(attempt.peer), attempt, message.kind).await;
            }
        }
        if let Some(reason) = given_up {
            self.give_up(attempt, reason).await;
        }
    }

    /// Runs the handler once, as soon as a permit is free. `run` counts from 1. A panic counts as a failure.
    async fn run_handler(&self, attempt: Attempt, message: &Message, run: u32) -> Handled {
        let _permit = self.handler_permits.acquire().await.expect("the semaphore is never closed");
        self.host.report(&ReceiptEvent::HandlerStarted { attempt, run });
        let work = async { self.device.handle(attempt.peer, message.clone()).await };
        let handled = AssertUnwindSafe(work).catch_unwind().await.unwrap_or(Handled::Failed);
        self.locked().counters.handlers_failed += u64::from(handled == Handled::Failed);
        self.host.report(&ReceiptEvent::HandlerEnded { attempt, handled });
        handled
    }

    /// Returns the delay before the handler's next run. On a message's first deferral, this takes a slot in
    /// the deferred queue and stores it in `held`. Fails if the queue is full or the time limit is reached.
    fn delay_before_rerun(&self, held: &mut Option<Held>) -> Result<Duration, GaveUp> {
        let now = self.host.monotonic_now();
        let deferred = &mut self.locked().deferred;
        let held = match held {
            Some(held) => held,
            None => held.insert(deferred.hold(now)?),
        };
        deferred.again_after(held, now)
    }

    /// Counts and audits a message that is abandoned, by its handler or because it cannot be deferred
    /// further.
    async fn give_up(&self, attempt: Attempt, reason: GaveUp) {
        if !self.config.bugs.has(Bug::GiveUpNotCounted) {
            let total = &mut self.locked().counters.given_up;
            *total += 1;
            self.host.report(&ReceiptEvent::GaveUp { attempt, reason: reason.id(), total: *total });
        }
        if self.device.audit(attempt, reason).await.is_err() {
            self.locked().counters.audits_lost += 1;
            self.host.report(&ReceiptEvent::AuditLost { attempt });
        }
    }
}
