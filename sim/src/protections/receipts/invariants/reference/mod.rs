//! Checks `receipts/matches-model` with a reference model of the rules in `docs/receipts.md`.
//!
//! The model sees only the calls between a device and its engine. [`DeviceModel`] passes each call to the
//! part that predicts it: admission, answers, handlers or sends. An *answer* is a receipt, or the notice that
//! an introduction's opening has arrived. A call that differs from the prediction is a violation. The model
//! uses the node's monotonic clock, so its deadlines also hold during drifts and pauses.
//!
//! A *device* is the application and transport around one engine. A node has one engine for the workload,
//! and may have a second for probes; an [`Instance`] says which. When the engine gives up on handling a
//! message, it must *audit* that by reporting it to the application.
//!
//! A *copy* is one arrival of a message. Retries and duplicates make a message arrive several times, so each
//! copy carries a `CopyTag` in its payload. The model uses it to match a handler call with its arrival.

mod admission;
mod answering;
mod handling;
mod sending;
#[cfg(test)]
mod tests;

use crate::program::prelude::*;
use crate::protections::receipts::Config;
use crate::protections::receipts::calls::{AnswerKey, Call, CopyTag, Instance, ObservedCall, WriteResult};
use crate::protections::receipts::probes::CheckedCase;
use crate::sorted::SortedMap;
use admission::{IntroductionAllowance, RecentAttempts};
use answering::{AnswerModel, AnsweredCopies};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{
    self as engine, Attempt, Counters, Dropped, Handled, Kind, Received, Sender,
};
use handling::HandlerModel;
use sending::SenderModel;
use std::any::Any;
use std::time::Duration;

// The ids of the coverage points. The parent module describes them.
pub const MALFORMED_DROPPED: &str = "receipts/malformed-dropped";
pub const UNBOUND_DROPPED: &str = "receipts/unbound-dropped";
pub const RATE_LIMITED: &str = "receipts/rate-limited";
pub const STRAY_RECEIPT: &str = "receipts/stray-receipt";
pub const SEEN_EVICTED: &str = "receipts/seen-evicted";
pub const SEND_REPEATED: &str = "receipts/send-repeated";
pub const SEND_TIMED_OUT: &str = "receipts/send-timed-out";
pub const SEND_CANCELLED: &str = "receipts/send-cancelled";
pub const WRITE_FAILED: &str = "receipts/write-failed";
pub const HANDLERS_BUSY: &str = "receipts/handlers-busy";
pub const DEFERRAL_REFUSED: &str = "receipts/deferral-refused";
pub const DEFERRAL_EXPIRED: &str = "receipts/deferral-expired";
pub const INTRODUCTION_FAILED: &str = "receipts/introduction-failed";
pub const AUDIT_FAILED: &str = "receipts/audit-failed";

/// The attempt number that asks for no receipt.
const NO_RECEIPT: u32 = 0;

/// How late a timer may fire. A clock that runs fast advances by more than 1 ns in some simulated
/// nanoseconds, so it may never show the exact deadline.
const TIMER_SLACK: Duration = Duration::from_micros(1);

/// `Ok` with the coverage point that a call reached, if any, or `Err` with how the call differs from the
/// model.
type CheckResult = Result<Option<&'static str>, String>;

/// Runs a [`DeviceModel`] beside each engine. A crash discards the node's models.
#[derive(Default)]
pub struct MatchesModel {
    config: Option<Config>,
    devices: SortedMap<(NodeId, Instance), DeviceModel>,
}

impl Judge for MatchesModel {
    const ID: &'static str = "receipts/matches-model";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Every verdict, written frame, handler call, deadline and failure counter matches a \
         reference model. No limit is exceeded or enforced early.";

    fn begin(&mut self, plan: &Plan) {
        self.config = Some(plan.config.read_validated());
    }

    fn event(&mut self, event: &Event<'_>, _: &mut Found<'_>) {
        if let Event::Died { node, .. } = event {
            self.devices.retain(|(owner, _), _| owner != node);
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        // A scripted probe brings its own expected result.
        if let Some(CheckedCase { case, actual, expected }) = value.downcast_ref() {
            found.checked();
            if actual != expected {
                let difference = format!("classified {case} as {actual}; the model expects {expected}");
                found.violation_about(subject(node, Instance::Probed), difference);
            }
        }
        let Some(&ObservedCall { instance, ref call }) = value.downcast_ref::<ObservedCall>() else { return };
        let config = self.config.as_ref().expect("the run has begun");
        let model = self.devices.entry((node, instance)).or_insert_with(|| DeviceModel::new(config, node));
        // A diverged model cannot judge the call, which then counts as skipped.
        if !found.checked_if(!model.has_diverged) {
            return;
        }
        match model.check(config, call, monotonic_time(node, found)) {
            Ok(Some(point)) => found.reached(point),
            Ok(None) => {}
            Err(difference) => {
                model.has_diverged = true;
                found.violation_about(subject(node, instance), difference);
            }
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        let config = self.config.as_ref().expect("the run has begun");
        for (&(node, instance), model) in &self.devices {
            let counters = match instance {
                Instance::Workload => published_counters(node, found),
                // A probed engine's counters are compared at each `Call::CountersRead` instead. Passing the
                // model's own counters makes `check_progress` look only for overdue work.
                Instance::Probed => Some(model.counters),
            };
            if let Some(counters) = counters
                && found.checked_if(!model.has_diverged)
                && let Err(difference) = model.check_progress(config, counters, monotonic_time(node, found))
            {
                found.violation_about(subject(node, instance), difference);
            }
        }
    }
}

/// The counters of a node's workload engine, or `None` if the node is not running.
fn published_counters(node: NodeId, found: &Found<'_>) -> Option<Counters> {
    // `asked` returns the state that a node publishes for the invariants.
    let state = found.view.asked(node)?;
    let counters = state.downcast::<Counters>().ok()?;
    Some(*counters)
}

/// The node's monotonic clock now, or the simulated time if that is not available.
fn monotonic_time(node: NodeId, found: &Found<'_>) -> Duration {
    Duration::from_nanos(found.view.monotonic_clock(node, found.at).map_or(found.at.0, |now| now.0))
}

fn subject(node: NodeId, instance: Instance) -> ViolationSubject {
    let which = if instance == Instance::Probed { "probed " } else { "" };
    ViolationSubject::new(node, format!("the {which}receipts of {node}"))
}

/// Describes by how much `now` misses an interval, if it does.
fn timing_error(now: Duration, earliest: Duration, latest: Duration) -> Option<String> {
    if now < earliest {
        Some(format!("{:?} early", earliest - now))
    } else if now > latest + TIMER_SLACK {
        Some(format!("{:?} late", now - latest))
    } else {
        None
    }
}

/// The model of one engine during one boot.
#[derive(Default)]
struct DeviceModel {
    sender: SenderModel,
    handlers: HandlerModel,
    introductions: IntroductionAllowance,
    seen: RecentAttempts,
    answers: AnswerModel,
    /// The peer and message of the arrival notice that the application got during the current call to
    /// `receive`. That call is reported only when it returns.
    notice: Option<(Did, engine::MessageId)>,
    /// The expected failure counters.
    counters: Counters,
    /// After the first difference, the model no longer describes the device.
    has_diverged: bool,
}

impl DeviceModel {
    fn new(config: &Config, node: NodeId) -> Self {
        let answers_at_once = !config.timing.is_receipt_after_handler();
        Self {
            sender: SenderModel::new(config.reads_receipts(node)),
            answers: AnswerModel::new(answers_at_once),
            ..Self::default()
        }
    }

    /// Compares one call with the model, and applies it.
    fn check(&mut self, config: &Config, call: &Call, now: Duration) -> CheckResult {
        // If the engine has given up on a message, it must audit that before any other call.
        if !matches!(call, Call::Audit { .. }) {
            self.handlers.check_no_audit_pending()?;
        }
        match *call {
            Call::Send { to, ref message, jitter } => self.sender.begin(config, to, message, jitter, now)?,
            Call::SendWithoutReceipt { to, ref message } => {
                self.sender.begin_without_receipt(to, message, now)?
            }
            Call::SendEnded { to, id, result } => return self.sender.end((to, id), result, now),
            Call::Receive { from, ref frame, verdict } => {
                return self.receive(config, from, frame.as_ref(), verdict, now);
            }
            Call::Write { to, ref frame } => match *frame {
                Some(Frame::Message { ref message, attempt }) => {
                    self.sender.write(config, to, message, attempt, now)?
                }
                Some(Frame::Receipt { id, attempt }) => {
                    self.answers.write(AnswerKey { to, id, attempt: Some(attempt) }, now)?
                }
                Some(Frame::OpeningArrived { id }) => {
                    self.answers.write(AnswerKey { to, id, attempt: None }, now)?
                }
                None => return Err("wrote a malformed frame".to_owned()),
            },
            Call::WriteEnded { to, ref frame, began, result } => match *frame {
                Some(Frame::Message { ref message, .. }) => {
                    self.sender.write_ended((to, message.id), result, now)
                }
                Some(Frame::Receipt { id, attempt }) => {
                    self.answer_write_ended(AnswerKey { to, id, attempt: Some(attempt) }, began, result, now)?
                }
                Some(Frame::OpeningArrived { id }) => {
                    self.answer_write_ended(AnswerKey { to, id, attempt: None }, began, result, now)?
                }
                None => {}
            },
            Call::CountersRead(counters) => self.check_progress(config, counters, now)?,
            Call::OpeningArrived { receiver, id } => self.notice = Some((receiver, id)),
            Call::Handle { from, ref message } => return self.handlers.start(config, from, message, now),
            Call::HandlerEnded { copy, result } => {
                self.counters.handlers_failed += u64::from(result == Handled::Failed);
                self.handlers.end(config, copy, result, now);
            }
            Call::Audit { attempt, reason } => {
                self.counters.given_up += 1;
                return self.handlers.audit(attempt, reason);
            }
            Call::AuditFailed => {
                self.counters.audits_lost += 1;
                return Ok(Some(AUDIT_FAILED));
            }
        }
        Ok(None)
    }

    /// Checks that no work is overdue, and compares the counters.
    fn check_progress(&self, config: &Config, counters: Counters, now: Duration) -> Result<(), String> {
        self.sender.check_progress(now)?;
        self.answers.check_overdue(now)?;
        self.handlers.check_progress(config, now)?;
        if counters != self.counters {
            return Err(format!("reports {counters:?}; the model expects {:?}", self.counters));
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
        let peer = from.identity();
        let was_seen_table_full = self.seen.len() == config.seen_capacity.get();
        let (frame_name, id, expected) = match frame {
            None if matches!(verdict, Err(Dropped::Malformed(_))) => return Ok(Some(MALFORMED_DROPPED)),
            None => return Err(format!("classified a malformed frame as {}", verdict_name(verdict))),
            Some(&Frame::Message { ref message, attempt: number }) => {
                let attempt = Attempt { peer, message: message.id, number };
                ("a copy", message.id, self.admit(config, from, attempt, message, now))
            }
            Some(&Frame::Receipt { id, attempt: number }) => {
                ("a receipt", id, self.sender.receive_receipt(Attempt { peer, message: id, number }, now))
            }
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
        message: &engine::Message,
        now: Duration,
    ) -> Result<Received, Dropped> {
        // An ordinary message needs a connection that proves its sender. An introduction cannot have one, and
        // is rate-limited instead.
        if message.kind == Kind::Ordinary {
            if let Sender::Claimed(_) = from {
                return Err(Dropped::NotBound);
            }
        } else if !self.introductions.try_take(config, now) {
            return Err(Dropped::IntroductionRateExhausted);
        }
        let is_new = self.seen.insert(attempt, config.seen_capacity.get());
        let wants_answer = attempt.number != NO_RECEIPT;
        if wants_answer {
            let window = config.timing.window(message.kind);
            // An opening is answered with a notice, which names no attempt.
            let answered_attempt = if message.kind == Kind::Opening { None } else { Some(attempt.number) };
            let answer = AnswerKey { to: attempt.peer, id: message.id, attempt: answered_attempt };
            let new_copy = is_new.then(|| CopyTag::read_from(message));
            self.answers.expect_answer(answer, new_copy, window, now);
        }
        if !is_new {
            return Ok(Received::Duplicate);
        }
        self.handlers.enqueue(config, attempt, message, now);
        if !wants_answer {
            // A handler is due once its copy has been answered. This copy needs no answer, so it is marked as
            // answered at once.
            let answered =
                AnsweredCopies { copies: vec![CopyTag::read_from(message)], are_all_answered: true };
            self.handlers.mark_answered(&answered, now);
        }
        Ok(Received::Recorded)
    }

    /// Checks the end of an answer's write. Whatever its result, the handler is then due.
    fn answer_write_ended(
        &mut self,
        answer: AnswerKey,
        began: Duration,
        result: WriteResult,
        now: Duration,
    ) -> Result<(), String> {
        self.counters.answers_not_sent += u64::from(result != WriteResult::Written);
        let answered = self.answers.write_ended(answer, began, result, now)?;
        self.handlers.mark_answered(&answered, now);
        Ok(())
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
