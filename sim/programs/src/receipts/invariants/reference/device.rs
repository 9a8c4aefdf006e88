//! The reference model of one receipts engine. [`DeviceModel`] passes each call between the engine and its
//! device to the sub-model that predicts it.

use super::admission::IntroductionAllowance;
use super::answering::{AnswerModel, AnsweredCopies, WayBack};
use super::handling::HandlerModel;
use super::sending::SenderModel;
use super::{
    AUDIT_FAILED, CheckResult, MALFORMED_DROPPED, NO_RECEIPT, RATE_LIMITED, SEEN_EVICTED, STRAY_RECEIPT,
    UNBOUND_DROPPED,
};
use crate::receipts::Config;
use crate::receipts::calls::{AnswerKey, Call, Connections, CopyTag, FailureCounts, WriteResult};
use crate::receipts::recent::RecentAttempts;
use groundhog_core::units::NodeId;
use groundhog_core::words::plain;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{Attempt, Dropped, Handled, Kind, Message, MessageId, Received, Sender};
use std::time::Duration;

/// The model of one engine during one boot.
#[derive(Default)]
pub struct DeviceModel {
    sends: SenderModel,
    handlers: HandlerModel,
    introduction_rate_limit: IntroductionAllowance,
    seen_table: RecentAttempts,
    answers: AnswerModel,
    /// The peer and message of the latest `Call::OpeningArrived`. The engine makes that call while it
    /// receives the notice's frame, so the model sees it before the `Call::Receive` that it belongs to.
    notice: Option<(Did, MessageId)>,
    /// The audit records that are being written.
    audits: usize,
    /// The latest instant at which duplicates have arrived that ask for no answer, and their number. Each is in the
    /// backlog until its task first runs.
    idle_duplicates: (Duration, usize),
    pub expected_counters: FailureCounts,
    /// After the first difference, the model no longer describes the device.
    pub has_diverged: bool,
}

impl DeviceModel {
    pub fn new(config: &Config, node: NodeId) -> Self {
        let answers_at_once = !config.timing.is_receipt_after_handler();
        Self {
            sends: SenderModel::new(config.reads_receipts(node)),
            answers: AnswerModel::new(answers_at_once),
            ..Self::default()
        }
    }

    /// Compares one call with the model, and applies it.
    pub fn check(&mut self, config: &Config, call: &Call, now: Duration) -> CheckResult {
        // If the engine has given up on a message, it must audit that before any other call.
        if !matches!(call, Call::Audit { .. }) {
            self.handlers.check_no_audit_pending()?;
        }
        match *call {
            Call::Send { to, ref message } => self.sends.begin(config, to, message, now)?,
            Call::SendWithoutReceipt { to, ref message } => {
                self.sends.begin_without_receipt(to, message, now)?
            }
            Call::SendEnded { to, id, result } => return self.sends.end(config, (to, id), result, now),
            Call::Receive { from, ref frame, verdict } => {
                return self.receive(config, from, frame.as_ref(), verdict, now);
            }
            Call::Busy { max_backlog } => self.check_full_backlog(max_backlog, now)?,
            Call::Write { to, ref frame, connections } => {
                self.write(config, to, frame.as_ref(), connections, now)?
            }
            Call::WriteEnded { to, frame: Some(ref frame), began, result } => {
                self.write_ended(to, frame, began, result, now)?
            }
            // A malformed frame is reported when its write begins.
            Call::WriteEnded { frame: None, .. } => {}
            Call::CountersRead(counters) => self.check_progress(config, counters, now)?,
            Call::OpeningArrived { receiver, id } => self.notice = Some((receiver, id)),
            Call::Handle { from, ref message } => return self.handlers.start(config, from, message, now),
            Call::HandlerEnded { copy, result } => {
                self.expected_counters.handlers_failed += u64::from(result == Handled::Failed);
                self.handlers.end(config, copy, result, now);
            }
            Call::Audit { attempt, reason } => {
                self.expected_counters.given_up += 1;
                self.audits += 1;
                return self.handlers.audit(attempt, reason);
            }
            Call::AuditEnded { is_written } => {
                self.audits = self.audits.saturating_sub(1);
                self.expected_counters.audits_lost += u64::from(!is_written);
                return Ok((!is_written).then_some(AUDIT_FAILED));
            }
        }
        Ok(None)
    }

    fn idle_duplicates_at(&self, now: Duration) -> usize {
        let (arrived_at, count) = self.idle_duplicates;
        if arrived_at == now { count } else { 0 }
    }

    /// A message is in the backlog until its answer, its handler and its audit have ended.
    fn check_full_backlog(&self, max_backlog: usize, now: Duration) -> Result<(), String> {
        let most = self.answers.len() + self.handlers.len() + self.audits + self.idle_duplicates_at(now);
        if most < max_backlog {
            return Err(format!(
                "dropped a message as busy, with at most {most} of {max_backlog} in its backlog"
            ));
        }
        Ok(())
    }

    /// Checks the start of a write. `frame` is `None` if the written bytes cannot be decoded.
    fn write(
        &mut self,
        config: &Config,
        to: Did,
        frame: Option<&Frame>,
        connections: Connections,
        now: Duration,
    ) -> Result<(), String> {
        match frame {
            Some(Frame::Message { message, attempt }) => {
                self.sends.write(config, to, message, *attempt, connections, now)
            }
            Some(&Frame::Receipt { id, attempt }) => {
                self.answers.write(AnswerKey { to, id, attempt: Some(attempt) }, connections.chosen, now)
            }
            Some(&Frame::OpeningArrived { id }) => {
                self.answers.write(AnswerKey { to, id, attempt: None }, connections.chosen, now)
            }
            None => Err("wrote a malformed frame".to_owned()),
        }
    }

    /// Checks the end of a write that started at `began`. After an answer, the handler is due even if the
    /// write failed.
    fn write_ended(
        &mut self,
        to: Did,
        frame: &Frame,
        began: Duration,
        result: WriteResult,
        now: Duration,
    ) -> Result<(), String> {
        let answer = match *frame {
            Frame::Message { ref message, .. } => {
                self.sends.write_ended((to, message.id), result, now);
                return Ok(());
            }
            Frame::Receipt { id, attempt } => AnswerKey { to, id, attempt: Some(attempt) },
            Frame::OpeningArrived { id } => AnswerKey { to, id, attempt: None },
        };
        self.expected_counters.answers_not_sent += u64::from(result != WriteResult::Written);
        let answered = self.answers.write_ended(answer, began, result, now)?;
        self.handlers.mark_answered(&answered, now);
        Ok(())
    }

    /// Checks that no work is overdue, and compares the engine's failure counters with the expected ones.
    pub fn check_progress(
        &self,
        config: &Config,
        counters: FailureCounts,
        now: Duration,
    ) -> Result<(), String> {
        self.sends.check_progress(now)?;
        self.answers.check_overdue(now)?;
        self.handlers.check_progress(config, now)?;
        if counters != self.expected_counters {
            return Err(format!(
                "reports {}; the model expects {}",
                plain(&counters),
                plain(&self.expected_counters)
            ));
        }
        Ok(())
    }

    /// Compares the engine's verdict on a frame with the expected one.
    fn receive(
        &mut self,
        config: &Config,
        from: Sender,
        frame: Option<&Frame>,
        verdict: Result<Received, Dropped>,
        now: Duration,
    ) -> CheckResult {
        if let Some((_, id)) = self.notice
            && !matches!(frame, Some(Frame::OpeningArrived { .. }))
        {
            return Err(format!("notified its application that opening {id} had arrived, without a notice"));
        }
        let peer = from.identity();
        let was_seen_table_full = self.seen_table.len() == config.seen_capacity.get();
        let (frame_name, id, expected) = match frame {
            None if matches!(verdict, Err(Dropped::Malformed(_))) => return Ok(Some(MALFORMED_DROPPED)),
            None => return Err(format!("classified a malformed frame as {}", verdict_name(verdict))),
            Some(&Frame::Message { ref message, attempt: number }) => {
                let attempt = Attempt { peer, message: message.id, number };
                ("a copy", message.id, self.admit(config, from, attempt, message, now))
            }
            Some(&Frame::Receipt { id, attempt: number }) => (
                "a receipt",
                id,
                self.sends.receive_receipt(from, Attempt { peer, message: id, number }, now),
            ),
            Some(&Frame::OpeningArrived { id }) => {
                if self.notice.take() != Some((peer, id)) {
                    return Err(format!("did not notify its application that opening {id} had arrived"));
                }
                ("the arrival notice", id, Ok(Received::OpeningArrived))
            }
        };
        if verdict != expected {
            let [verdict, expected] = [verdict, expected].map(verdict_name);
            return Err(format!(
                "classified {frame_name} of message {id} as {verdict}; the model expects {expected}"
            ));
        }
        Ok(match expected {
            // Recording a new attempt in a full table evicts an old one.
            Ok(Received::Recorded) if was_seen_table_full => Some(SEEN_EVICTED),
            Err(Dropped::NotBound) => Some(UNBOUND_DROPPED),
            Err(Dropped::IntroductionRateExhausted) => Some(RATE_LIMITED),
            Err(Dropped::NobodyWaits(_)) => Some(STRAY_RECEIPT),
            _ => None,
        })
    }

    /// Returns the expected verdict for a message, and schedules its answer and its handler.
    fn admit(
        &mut self,
        config: &Config,
        from: Sender,
        attempt: Attempt,
        message: &Message,
        now: Duration,
    ) -> Result<Received, Dropped> {
        // An ordinary message needs a connection that is bound to its sender; a `Claimed` identity is not
        // enough. An introduction cannot have such a connection, and is rate-limited instead.
        if message.kind == Kind::Ordinary {
            if !matches!(from, Sender::Bound(_)) {
                return Err(Dropped::NotBound);
            }
        } else if !self.introduction_rate_limit.try_take(config, now) {
            return Err(Dropped::IntroductionRateExhausted);
        }
        let is_new = self.seen_table.insert(attempt, message, config.seen_capacity.get());
        let wants_answer = attempt.number != NO_RECEIPT;
        if wants_answer {
            let window = config.timing.window(message.kind);
            // An opening is answered with a notice, which names no attempt.
            let answered_attempt = if message.kind == Kind::Opening { None } else { Some(attempt.number) };
            let answer = AnswerKey { to: attempt.peer, id: message.id, attempt: answered_attempt };
            // A duplicate is answered too, but no handler waits for its answer.
            let copy_to_handle = is_new.then(|| CopyTag::read_from(message));
            let arrived_on =
                if let Sender::ClaimedOn(_, connection) = from { Some(connection) } else { None };
            let way_back = WayBack { arrived_on, is_required: message.kind == Kind::Reply };
            self.answers.expect_answer(answer, copy_to_handle, way_back, window, now);
        }
        if !is_new {
            self.idle_duplicates = (now, self.idle_duplicates_at(now) + usize::from(!wants_answer));
            return Ok(Received::Duplicate);
        }
        self.handlers.enqueue(config, attempt, message, now);
        if !wants_answer {
            // This copy needs no answer, so treat it as answered. That makes its handler due at once.
            let answered =
                AnsweredCopies { copies: vec![CopyTag::read_from(message)], are_all_answered: true };
            self.handlers.mark_answered(&answered, now);
        }
        Ok(Received::Recorded)
    }
}

fn verdict_name(verdict: Result<Received, Dropped>) -> &'static str {
    match verdict {
        Ok(Received::Recorded) => "recorded",
        Ok(Received::Duplicate) => "duplicate",
        Ok(Received::Acknowledged) => "acknowledged",
        Ok(Received::OpeningArrived) => "opening-arrived",
        Err(dropped) => dropped.id(),
    }
}
