//! Predicts the next step of every send, and its time.

use super::super::{MAX_JITTER, RETRY_DELAYS};
use super::{
    Comparison, Config, NO_RECEIPT, SEND_CANCELLED, SEND_REPEATED, SEND_TIMED_OUT, TIMER_SLACK, WRITE_FAILED,
    timing_error,
};
use crate::protections::receipts::calls::{SendResult, WriteResult};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::waits::NoPlace;
use groundhog_engine::receipts::{Attempt, Dropped, Jitter, Kind, Message, MessageId, Received};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

type SendKey = (Did, MessageId);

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
            Self::Return(result) => write!(out, "the result {result:?}"),
        }
    }
}

struct ActiveSend {
    message: Message,
    jitter: Jitter,
    /// Whether it occupies the wait table.
    is_waiting: bool,
    /// The latest attempt that asked for a receipt, and when its window closes.
    window: Option<(u32, Duration)>,
    next: SendStep,
    due: Duration,
}

impl ActiveSend {
    fn schedule(&mut self, next: SendStep, due: Duration) {
        self.next = next;
        self.due = due;
    }

    fn missing_step(&self) -> String {
        format!("did not produce {} for message {}", self.next, self.message.id)
    }

    fn compare(&self, step: SendStep, now: Duration) -> Result<(), String> {
        let id = self.message.id;
        if step != self.next {
            return Err(format!("produced {step} for message {id}; the model expects {}", self.next));
        }
        match timing_error(now, self.due, self.due) {
            Some(error) => Err(format!("produced {step} for message {id} {error}")),
            None => Ok(()),
        }
    }
}

#[derive(Default)]
pub struct SenderModel {
    reads_receipts: bool,
    sends: BTreeMap<SendKey, ActiveSend>,
    waiting: usize,
    /// A send that must be refused at once. It may have the same key as one in `sends`.
    refused: Option<ActiveSend>,
}

impl SenderModel {
    pub fn new(reads_receipts: bool) -> Self {
        Self { reads_receipts, ..Self::default() }
    }

    pub fn begin(
        &mut self,
        config: &Config,
        to: Did,
        message: &Message,
        jitter: Jitter,
        now: Duration,
    ) -> Result<(), String> {
        self.check_refused()?;
        let is_waiting = self.reads_receipts && message.kind != Kind::Opening;
        let next = SendStep::Write { attempt: 1 };
        let send = ActiveSend { message: message.clone(), jitter, is_waiting, window: None, next, due: now };
        let reason = if is_waiting && self.sends.contains_key(&(to, message.id)) {
            NoPlace::AlreadyWaiting { message: message.id }
        } else if is_waiting && self.waiting == config.waits {
            NoPlace::WaitsFull { limit: config.waits }
        } else {
            self.waiting += usize::from(is_waiting);
            self.sends.insert((to, message.id), send);
            return Ok(());
        };
        let next = SendStep::Return(SendResult::Refused(reason));
        self.refused = Some(ActiveSend { is_waiting: false, next, ..send });
        Ok(())
    }

    pub fn begin_without_receipt(&mut self, to: Did, message: &Message, now: Duration) -> Result<(), String> {
        self.check_refused()?;
        let send = ActiveSend {
            message: message.clone(),
            jitter: Jitter::default(),
            is_waiting: false,
            window: None,
            next: SendStep::Write { attempt: NO_RECEIPT },
            due: now,
        };
        self.sends.insert((to, message.id), send);
        Ok(())
    }

    pub fn write(
        &mut self,
        config: &Config,
        to: Did,
        message: &Message,
        attempt: u32,
        now: Duration,
    ) -> Result<(), String> {
        let id = message.id;
        let Some(send) = self.refused.as_mut().or_else(|| self.sends.get_mut(&(to, id))) else {
            return Err(format!("wrote message {id}, which its application is not sending to that device"));
        };
        send.compare(SendStep::Write { attempt }, now)?;
        if *message != send.message {
            return Err(format!("changed the kind or payload of message {id} when writing it"));
        }
        let closes = now + config.timing.window(message.kind);
        if !send.is_waiting {
            send.schedule(SendStep::Return(SendResult::NotSent), closes);
            return Ok(());
        }
        send.window = Some((attempt, closes));
        match config.timing.retry_after(attempt).map(|retry| (RETRY_DELAYS[retry], send.jitter.0[retry])) {
            Some((delay, random)) => {
                let jitter = MAX_JITTER * random.into() / u16::MAX.into();
                send.schedule(SendStep::Write { attempt: attempt + 1 }, closes + delay + jitter);
            }
            None => send.schedule(SendStep::Return(SendResult::TimedOut { attempts: attempt }), closes),
        }
        Ok(())
    }

    /// The result of a write matters only to a send that expects no receipt.
    pub fn write_ended(&mut self, key: SendKey, result: WriteResult, now: Duration) {
        let Some(send @ ActiveSend { window: None, .. }) = self.sends.get_mut(&key) else { return };
        match result {
            WriteResult::Written => send.schedule(SendStep::Return(SendResult::Sent), now),
            WriteResult::Failed => send.schedule(SendStep::Return(SendResult::NotSent), now),
            WriteResult::Dropped => {}
        }
    }

    /// The expected verdict for a receipt.
    pub fn receipt(&mut self, receipt: Attempt, now: Duration) -> Result<Received, Dropped> {
        if let Some(send) = self.sends.get_mut(&(receipt.peer, receipt.message))
            && let Some((attempt, closes)) = send.window
            && send.is_waiting
            && attempt == receipt.number
            && now < closes
        {
            send.is_waiting = false;
            self.waiting -= 1;
            send.schedule(SendStep::Return(SendResult::Acknowledged { attempt }), now);
            return Ok(Received::Acknowledged);
        }
        Err(Dropped::NobodyWaits(receipt))
    }

    pub fn end(&mut self, key: SendKey, result: SendResult, now: Duration) -> Comparison {
        let send = self
            .refused
            .take()
            .or_else(|| self.sends.remove(&key))
            .expect("a send ends once, after it began");
        self.waiting -= usize::from(send.is_waiting);
        // A cancellation does not excuse a refusal that is missing or a step that is overdue.
        let must_refuse = matches!(send.next, SendStep::Return(SendResult::Refused(_)));
        if result == SendResult::Cancelled && !must_refuse && now <= send.due + TIMER_SLACK {
            return Ok(Some(SEND_CANCELLED));
        }
        send.compare(SendStep::Return(result), now)?;
        Ok(match result {
            SendResult::Refused(NoPlace::AlreadyWaiting { .. }) => Some(SEND_REPEATED),
            SendResult::TimedOut { .. } => Some(SEND_TIMED_OUT),
            SendResult::NotSent => Some(WRITE_FAILED),
            _ => None,
        })
    }

    fn check_refused(&self) -> Result<(), String> {
        self.refused.as_ref().map_or(Ok(()), |send| Err(send.missing_step()))
    }

    pub fn check_end(&self, now: Duration) -> Result<(), String> {
        self.check_refused()?;
        let overdue = self.sends.values().find(|send| now > send.due + TIMER_SLACK);
        overdue.map_or(Ok(()), |send| Err(send.missing_step()))
    }
}
