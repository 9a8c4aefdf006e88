//! The sending side of the receipt protocol: attempts, retries and waiting for a receipt.
//!
//! A send ends within the windows of its attempts and the delays between them. It reports arrival only if the
//! receiver acknowledged the message.
//!
//! The wait table (`waits.rs`) holds each send's attempt number and next deadline. The future of a send
//! writes its frames and sleeps until that deadline, and an arriving receipt wakes it through a oneshot
//! channel.

use super::device::ConnectionId;
use super::engine::{Inner, Receipts, Received, Sender, Tables};
use super::error::{Dropped, SendError};
use super::events::ReceiptEvent;
use super::frame::{Attempt, Frame, Kind, Message, MessageId, NO_RECEIPT};
use super::waits::{Begins as AttemptStart, Due, Jitter};
use crate::bugs::Bug;
use crate::identity::Did;
use crate::units::{MonotonicNs, count};
use futures_util::future::Fuse;
use futures_util::{FutureExt, select_biased};
use std::time::Duration;
use tokio::sync::oneshot;

/// Identifies a send in the wait table: its destination and its message.
type SendKey = (Did, MessageId);

/// A send in the wait table.
pub(super) struct Waiter {
    serial: u64,
    kind: Kind,
    /// The connection that carries the current attempt.
    connection: Option<ConnectionId>,
    notify: oneshot::Sender<()>,
}

/// Identifies one call of [`Receipts::send`]. A receipt frees the key before the send's future notices it, so
/// the entry under that key may already belong to a newer send.
#[derive(Clone, Copy)]
struct SendId {
    key: SendKey,
    serial: u64,
}

impl SendId {
    fn is_waiting(self, tables: &Tables) -> bool {
        tables.waits.notifier(self.key).is_some_and(|waiter| waiter.serial == self.serial)
    }
}

/// The number of the first attempt.
const FIRST_ATTEMPT: u32 = 1;

/// The result of a successful send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// The message arrived and was recorded. It may not have been handled.
    Acknowledged {
        /// Which attempt arrived.
        attempt: u32,
    },
    /// The message was written. Its arrival is unconfirmed.
    Sent,
}

impl Receipts {
    /// Sends a message, by default with up to three attempts until a receipt arrives. `jitter` adds a random
    /// delay to each retry. An opening does not wait for a receipt, and no message does if this device cannot
    /// read receipts. Dropping the future cancels the send.
    pub async fn send(&self, to: Did, message: Message, jitter: Jitter) -> Result<Delivery, SendError> {
        let inner = &*self.0;
        if message.kind == Kind::Opening || !inner.config.reads_receipts {
            return inner.send_unproven(to, message, FIRST_ATTEMPT).await;
        }
        // This injected bug waits for room in the wait table, instead of refusing the send.
        while inner.config.bugs.has(Bug::FullWaitsBlock) && inner.locked().waits.is_full() {
            inner.host.sleep(Duration::from_millis(100)).await;
        }
        let key = (to, message.id);
        let timing = (inner.config.window(message.kind), jitter);
        let (notify, receipt) = oneshot::channel();
        let connection = inner.connection_for(to, message.kind);
        // Enter the send in the wait table.
        let (send, first) = {
            let mut tables = inner.locked();
            tables.last_send += 1;
            let serial = tables.last_send;
            let waiter = Waiter { serial, kind: message.kind, connection, notify };
            let first = tables.waits.begin(key, timing, waiter, inner.host.monotonic_now());
            let event = match first {
                Ok(started) => attempt_began(key, started, tables.waits.len()),
                Err(refusal) => {
                    ReceiptEvent::SendRefused { peer: to, message: message.id, reason: refusal.id() }
                }
            };
            inner.host.report(&event);
            tables.counters.sends_refused += u64::from(first.is_err());
            (SendId { key, serial }, first?)
        };
        let cancel_on_drop = CancelOnDrop { inner, send };
        let result = inner.attempt_until_receipt(send, message, first, connection, receipt).await;
        // The send completed, so there is nothing to cancel.
        std::mem::forget(cancel_on_drop);
        result
    }

    /// Writes a message once and asks for no receipt. It takes no entry in the wait table and is never
    /// retried.
    ///
    /// # Errors
    /// [`SendError::NotSent`] if the write fails or takes a whole window.
    pub async fn send_without_receipt(&self, to: Did, message: Message) -> Result<Delivery, SendError> {
        self.0.send_unproven(to, message, NO_RECEIPT).await
    }
}

/// Removes a send from the wait table if its future is dropped.
struct CancelOnDrop<'a> {
    inner: &'a Inner,
    send: SendId,
}

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        let (peer, message) = self.send.key;
        let mut tables = self.inner.locked();
        let owns_entry =
            self.send.is_waiting(&tables) || self.inner.config.bugs.has(Bug::CancelRemovesNewerSend);
        if owns_entry && tables.waits.give_up(self.send.key) {
            self.inner.host.report(&ReceiptEvent::Abandoned { peer, message });
        }
    }
}

impl Inner {
    /// Only a reply must stay on one connection. The transport may route any other message as it likes.
    fn connection_for(&self, to: Did, kind: Kind) -> Option<ConnectionId> {
        if kind == Kind::Reply { self.device.connection_to(to) } else { None }
    }

    /// Completes the send that waits for this receipt.
    pub(super) fn complete_send(
        &self,
        from: Sender,
        attempt: Attempt,
        is_of_reply: bool,
    ) -> Result<Received, Dropped> {
        let mut tables = self.locked();
        if let Some(send) = tables.waits.notifier((attempt.peer, attempt.message)) {
            // A reply is sent before its recipient can prove anything, so its connection must do instead.
            let is_way_back = send.kind == Kind::Reply && from.connection() == send.connection;
            if !is_way_back && !matches!(from, Sender::Bound(_)) {
                return Err(Dropped::NotBound);
            }
            if is_of_reply && send.kind == Kind::Ordinary {
                return Err(Dropped::NobodyWaits(attempt));
            }
        }
        let waiter = tables.waits.receipt(attempt, self.host.monotonic_now());
        let Waiter { notify, .. } = waiter.ok_or(Dropped::NobodyWaits(attempt))?;
        tables.counters.acknowledged += 1;
        self.host.report(&ReceiptEvent::Acknowledged { attempt });
        // If the caller has just cancelled the send, there is nobody to notify.
        let _ = notify.send(());
        Ok(Received::Acknowledged)
    }

    /// Writes a message once, without waiting for a receipt, so its arrival stays unproven. The receiver
    /// still answers it, unless `attempt` is `NO_RECEIPT`.
    async fn send_unproven(&self, to: Did, message: Message, attempt: u32) -> Result<Delivery, SendError> {
        let id = message.id;
        let window = self.config.window(message.kind);
        let frame = Frame::Message { message, attempt };
        self.write_frame(to, None, frame.encode(), window).await.map_err(SendError::NotSent)?;
        self.locked().counters.sent_unproven += 1;
        self.host.report(&ReceiptEvent::SentUnproven { peer: to, message: id });
        if self.config.bugs.has(Bug::SentReportedAsProven) {
            return Ok(Delivery::Acknowledged { attempt: FIRST_ATTEMPT });
        }
        Ok(Delivery::Sent)
    }

    /// Writes each attempt, until a receipt arrives or the last window closes.
    async fn attempt_until_receipt(
        &self,
        send: SendId,
        message: Message,
        first_attempt: AttemptStart,
        mut connection: Option<ConnectionId>,
        mut receipt: oneshot::Receiver<()>,
    ) -> Result<Delivery, SendError> {
        let (to, _) = send.key;
        let AttemptStart { mut number, closes: mut deadline } = first_attempt;
        let write_attempt = |attempt, connection| {
            let frame = Frame::Message { message: message.clone(), attempt };
            self.start_write(to, connection, frame.encode()).fuse()
        };
        let mut writing = write_attempt(number, connection);
        loop {
            select_biased! {
                notified = (&mut receipt).fuse() => {
                    notified.expect("removing a wait from the table notifies its sender");
                    return Ok(Delivery::Acknowledged { attempt: number });
                }
                // The write's result is ignored: a failed write is treated like a lost frame. The future is
                // fused, so it is not selected again.
                _ = writing => continue,
                () = self.sleep_until(deadline).fuse() => {}
            }
            // The deadline has been reached: a window or a retry delay has ended.
            connection = self.connection_for(to, message.kind);
            match self.advance_at_deadline(send, connection) {
                Some(Due::Again(started)) => {
                    number = started.number;
                    deadline = started.closes;
                    writing = write_attempt(number, connection);
                }
                Some(Due::TimedOut { next: Some(retry_at), .. }) => {
                    deadline = retry_at;
                    // Cancel the write of the attempt that has timed out, if it is still pending.
                    writing = Fuse::terminated();
                }
                Some(Due::TimedOut { next: None, number }) => {
                    return Err(SendError::TimedOut { attempts: number });
                }
                // The receipt has just ended the send. Disable the timer; the next iteration returns.
                None => deadline = MonotonicNs(u64::MAX),
            }
        }
    }

    /// Closes the window or begins the next attempt on `connection`, whichever is due, and counts and reports
    /// that. Returns `None` if nothing is due or the send has ended.
    fn advance_at_deadline(&self, send: SendId, connection: Option<ConnectionId>) -> Option<Due> {
        let mut tables = self.locked();
        if !send.is_waiting(&tables) {
            return None;
        }
        let key = send.key;
        let due = tables.waits.due(key, self.host.monotonic_now())?;
        match due {
            Due::Again(_) => {
                tables.counters.retries += 1;
                tables.waits.notifier_mut(key).expect("the send is waiting").connection = connection;
            }
            Due::TimedOut { next: None, .. } => tables.counters.timed_out += 1,
            Due::TimedOut { .. } => {}
        }
        let event = match due {
            Due::Again(started) => attempt_began(key, started, tables.waits.len()),
            Due::TimedOut { number, next } => {
                ReceiptEvent::TimedOut { attempt: attempt_of(key, number), is_last: next.is_none() }
            }
        };
        self.host.report(&event);
        Some(due)
    }

    /// Sleeps until the monotonic clock has reached `instant`, even if a sleep ends early.
    async fn sleep_until(&self, instant: MonotonicNs) {
        while self.host.monotonic_now() < instant {
            self.host.sleep(instant.since(self.host.monotonic_now())).await;
        }
    }
}

const fn attempt_of((peer, message): SendKey, number: u32) -> Attempt {
    Attempt { peer, message, number }
}

fn attempt_began(key: SendKey, started: AttemptStart, waits: usize) -> ReceiptEvent {
    ReceiptEvent::AttemptBegan { attempt: attempt_of(key, started.number), waits: count(waits) }
}
