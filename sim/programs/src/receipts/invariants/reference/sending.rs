//! The part of the reference model that predicts the next step of every send, and its time.
//!
//! A send always has exactly one expected [`SendStep`]: the write of its next attempt, or the return of its
//! result. Each write schedules what must happen if no receipt arrives, and a receipt replaces that with an
//! immediate result. A send that expects no receipt ends as `Sent` (the manual's `unproven`), or as `NotSent`
//! if its write fails.

use super::super::{MAX_JITTER, RETRY_DELAYS};
use super::{
    CheckResult, Config, NO_RECEIPT, SEND_CANCELLED, SEND_REPEATED, SEND_TIMED_OUT, TIMER_SLACK,
    WRITE_FAILED, timing_error,
};
use crate::receipts::calls::{Connections, SendResult, WriteResult};
use groundhog_core::sorted::SortedMap;
use groundhog_core::words::plain;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::{
    Attempt, ConnectionId, Dropped as DroppedFrame, Kind, Message, MessageId, NoPlace as WaitRefusal,
    Received, Sender,
};
use std::fmt;
use std::time::Duration;

/// The recipient and the id of a message.
type SendKey = (Did, MessageId);

/// What the engine does next for a send.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SendStep {
    Write { attempt: u32 },
    Return(SendResult),
}

impl fmt::Display for SendStep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write { attempt } => write!(out, "attempt {attempt}"),
            Self::Return(SendResult::Refused(reason)) => {
                write!(out, "the refusal {} ({reason})", reason.id())
            }
            Self::Return(result) => write!(out, "the result {}", plain(result)),
        }
    }
}

/// The time in which the receipt of one attempt counts.
#[derive(Clone, Copy)]
struct ReceiptWindow {
    attempt: u32,
    closes_at: Duration,
    /// The connection that has carried the attempt, if the device names it.
    connection: Option<ConnectionId>,
}

/// A send that has begun and not returned yet.
struct ActiveSend {
    message: Message,
    is_in_wait_table: bool,
    /// The window of the latest attempt. `None` before the first write, and if the send expects no receipt.
    window: Option<ReceiptWindow>,
    next_step: SendStep,
    /// The time of the next step. A retry may come earlier, by using less than the most jitter.
    due_at: Duration,
}

impl ActiveSend {
    /// A send that must write this attempt now.
    fn new(message: &Message, attempt: u32, now: Duration) -> Self {
        let next_step = SendStep::Write { attempt };
        Self { message: message.clone(), is_in_wait_table: false, window: None, next_step, due_at: now }
    }

    fn schedule(&mut self, next_step: SendStep, due_at: Duration) {
        self.next_step = next_step;
        self.due_at = due_at;
    }

    fn describe_missing_step(&self) -> String {
        format!("did not produce {} for message {}", self.next_step, self.message.id)
    }

    fn is_overdue(&self, now: Duration) -> bool {
        now > self.due_at + TIMER_SLACK
    }

    /// Checks that `step` is the expected one, and that it is due now.
    fn check_step(&self, step: SendStep, now: Duration) -> Result<(), String> {
        let id = self.message.id;
        if step != self.next_step {
            return Err(format!("produced {step} for message {id}; the model expects {}", self.next_step));
        }
        let is_retry = matches!(step, SendStep::Write { .. }) && self.window.is_some();
        let earliest = if is_retry { self.due_at - MAX_JITTER } else { self.due_at };
        match timing_error(now, earliest, self.due_at) {
            Some(error) => Err(format!("produced {step} for message {id} {error}")),
            None => Ok(()),
        }
    }
}

/// The expected state of one device's sends.
#[derive(Default)]
pub struct SenderModel {
    /// False for a device that cannot read receipts, and so never waits for one.
    reads_receipts: bool,
    sends: SortedMap<SendKey, ActiveSend>,
    /// Sends that have their receipt and have not returned yet, although a newer send has taken their key.
    superseded: SortedMap<SendKey, ActiveSend>,
    /// The number of sends in the wait table.
    waiting: usize,
    /// A send that must be refused at once. It is kept outside `sends`, because it may be refused for
    /// repeating a send that is still waiting there under the same key.
    pending_refusal: Option<ActiveSend>,
}

impl SenderModel {
    pub fn new(reads_receipts: bool) -> Self {
        Self { reads_receipts, ..Self::default() }
    }

    /// Starts a send that asks for a receipt. It must be refused if it needs the wait table and cannot enter
    /// it.
    pub fn begin(
        &mut self,
        config: &Config,
        to: Did,
        message: &Message,
        now: Duration,
    ) -> Result<(), String> {
        self.check_no_refusal_pending()?;
        // The message that opens an introduction gets an arrival notice instead of a receipt, so its send
        // does not wait.
        let needs_wait_table = self.reads_receipts && message.kind != Kind::Opening;
        let send = ActiveSend::new(message, 1, now);
        let key = (to, message.id);
        if needs_wait_table && let Some(refusal) = self.wait_table_refusal(config, key) {
            let next_step = SendStep::Return(SendResult::Refused(refusal));
            self.pending_refusal = Some(ActiveSend { next_step, ..send });
            return Ok(());
        }
        self.waiting += usize::from(needs_wait_table);
        let send = ActiveSend { is_in_wait_table: needs_wait_table, ..send };
        if let Some(acknowledged) = self.sends.insert(key, send) {
            self.superseded.insert(key, acknowledged);
        }
        Ok(())
    }

    /// The reason why a new send cannot enter the wait table, or `None` if it can.
    fn wait_table_refusal(&self, config: &Config, key: SendKey) -> Option<WaitRefusal> {
        let (_, message) = key;
        if self.sends.get(&key).is_some_and(|send| send.is_in_wait_table) {
            Some(WaitRefusal::AlreadyWaiting { message })
        } else if self.waiting == config.waits {
            Some(WaitRefusal::WaitsFull { limit: config.waits })
        } else {
            None
        }
    }

    /// Starts a send that asks for no receipt. Its only write has the special attempt number `NO_RECEIPT`.
    pub fn begin_without_receipt(&mut self, to: Did, message: &Message, now: Duration) -> Result<(), String> {
        self.check_no_refusal_pending()?;
        self.sends.insert((to, message.id), ActiveSend::new(message, NO_RECEIPT, now));
        Ok(())
    }

    /// Checks the write of an attempt, and schedules the next step.
    pub fn write(
        &mut self,
        config: &Config,
        to: Did,
        message: &Message,
        attempt: u32,
        Connections { chosen, current }: Connections,
        now: Duration,
    ) -> Result<(), String> {
        let id = message.id;
        // A pending refusal must be returned before anything is written.
        self.check_no_refusal_pending()?;
        let Some(send) = self.sends.get_mut(&(to, id)) else {
            return Err(format!("wrote message {id}, which its application is not sending to that device"));
        };
        send.check_step(SendStep::Write { attempt }, now)?;
        if *message != send.message {
            return Err(format!("changed the kind or payload of message {id} when writing it"));
        }
        let needs_connection = message.kind == Kind::Reply && send.is_in_wait_table;
        if chosen != current && (chosen.is_some() || needs_connection) {
            return Err(format!(
                "did not write attempt {attempt} of message {id} on the device's current connection"
            ));
        }
        let closes_at = now + config.timing.window(message.kind);
        if !send.is_in_wait_table {
            // A write that takes a whole window fails. `write_ended` replaces this step if it ends sooner.
            send.schedule(SendStep::Return(SendResult::NotSent), closes_at);
            return Ok(());
        }
        send.window = Some(ReceiptWindow { attempt, closes_at, connection: chosen });
        // Schedule what must happen if no receipt arrives: the next attempt, or a timeout after the last one.
        match config.timing.retry_index_after(attempt) {
            Some(retry) => {
                let retry_at = closes_at + RETRY_DELAYS[retry] + MAX_JITTER;
                send.schedule(SendStep::Write { attempt: attempt + 1 }, retry_at);
            }
            None => send.schedule(SendStep::Return(SendResult::TimedOut { attempts: attempt }), closes_at),
        }
        Ok(())
    }

    /// Schedules the result of a send that the end of its write implies.
    pub fn write_ended(&mut self, key: SendKey, result: WriteResult, now: Duration) {
        let Some(send) = self.sends.get_mut(&key) else { return };
        if let Some(window) = send.window {
            // While the window is open, only a receipt or a cancellation lets the engine drop the write.
            let is_dropped_early =
                result == WriteResult::Dropped && send.is_in_wait_table && now < window.closes_at;
            // The write may belong to a superseded send with the same key.
            if is_dropped_early && !self.superseded.contains_key(&key) {
                send.schedule(SendStep::Return(SendResult::Cancelled), now);
            }
            return;
        }
        match result {
            WriteResult::Written => send.schedule(SendStep::Return(SendResult::Sent), now),
            WriteResult::Failed => send.schedule(SendStep::Return(SendResult::NotSent), now),
            // The engine has stopped waiting for the write. `Self::write` has already scheduled `NotSent` for
            // the end of the window, so that step stays.
            WriteResult::Dropped => {}
        }
    }

    /// Returns the expected verdict for a receipt. It ends its send only if it is for the latest attempt and
    /// the window is still open. It must provably come from the recipient, or return on the connection of a reply.
    pub fn receive_receipt(
        &mut self,
        from: Sender,
        receipt: Attempt,
        now: Duration,
    ) -> Result<Received, DroppedFrame> {
        let send = self.sends.get_mut(&(receipt.peer, receipt.message)).filter(|send| send.is_in_wait_table);
        let Some(send) = send else { return Err(DroppedFrame::NobodyWaits(receipt)) };
        let is_way_back = |connection| {
            send.message.kind == Kind::Reply
                && send.window.is_some_and(|window| window.connection == connection)
        };
        let is_credible = match from {
            Sender::Bound(_) => true,
            Sender::ClaimedOn(_, connection) => is_way_back(Some(connection)),
            Sender::Claimed(_) => is_way_back(None),
        };
        if !is_credible {
            return Err(DroppedFrame::NotBound);
        }
        if let Some(ReceiptWindow { attempt, closes_at, .. }) = send.window
            && attempt == receipt.number
            && now < closes_at
        {
            send.is_in_wait_table = false;
            self.waiting -= 1;
            send.schedule(SendStep::Return(SendResult::Acknowledged { attempt }), now);
            return Ok(Received::Acknowledged);
        }
        Err(DroppedFrame::NobodyWaits(receipt))
    }

    /// Checks the result of a send and its time, and returns the coverage point that it reaches, if any.
    pub fn end(&mut self, config: &Config, key: SendKey, result: SendResult, now: Duration) -> CheckResult {
        if self.pending_refusal.as_ref().is_some_and(|refused| refused.message.id != key.1) {
            self.check_no_refusal_pending()?;
        }
        let mut send = self
            .pending_refusal
            .take()
            .or_else(|| self.superseded.remove(&key))
            .or_else(|| self.sends.remove(&key))
            .expect("a send ends once, after it began");
        self.waiting -= usize::from(send.is_in_wait_table);
        // A cancellation does not excuse a refusal that is missing or a step that is overdue.
        let must_refuse = matches!(send.next_step, SendStep::Return(SendResult::Refused(_)));
        if result == SendResult::Cancelled && !must_refuse && !send.is_overdue(now) {
            return Ok(Some(SEND_CANCELLED));
        }
        // A full table may refuse a repeated send for either reason.
        let as_full = SendResult::Refused(WaitRefusal::WaitsFull { limit: config.waits });
        if must_refuse && result == as_full && self.waiting == config.waits {
            send.next_step = SendStep::Return(as_full);
        }
        send.check_step(SendStep::Return(result), now)?;
        Ok(match result {
            SendResult::Refused(WaitRefusal::AlreadyWaiting { .. }) => Some(SEND_REPEATED),
            SendResult::TimedOut { .. } => Some(SEND_TIMED_OUT),
            SendResult::NotSent => Some(WRITE_FAILED),
            _ => None,
        })
    }

    /// Fails if a send that had to be refused at once has not returned yet.
    fn check_no_refusal_pending(&self) -> Result<(), String> {
        self.pending_refusal.as_ref().map_or(Ok(()), |send| Err(send.describe_missing_step()))
    }

    /// Checks that no step of any send is overdue.
    pub fn check_progress(&self, now: Duration) -> Result<(), String> {
        self.check_no_refusal_pending()?;
        let overdue = self.sends.values().chain(self.superseded.values()).find(|send| send.is_overdue(now));
        overdue.map_or(Ok(()), |send| Err(send.describe_missing_step()))
    }
}
