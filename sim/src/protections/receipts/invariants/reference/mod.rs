//! Checks `receipts/matches-model` with a reference model of the rules in `docs/receipts.md`.
//!
//! The model sees only the calls between a device and its engine. It uses the node's monotonic clock, so its deadlines also
//! hold during drifts and pauses.

mod admission;
mod answering;
mod handling;
mod sending;
#[cfg(test)]
mod tests;

use crate::program::prelude::*;
use crate::protections::receipts::Config;
use crate::protections::receipts::calls::{Answer, Call, CopyTag, Instance, WriteResult};
use crate::protections::receipts::probes::CheckedCase;
use admission::{IntroductionAllowance, RecentAttempts};
use answering::{AnswerModel, Answered};
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::frame::Frame;
use groundhog_engine::receipts::{
    self as engine, Attempt, Counters, Dropped, Handled, Kind, Received, Sender,
};
use handling::HandlerModel;
use sending::SenderModel;
use std::any::Any;
use std::time::Duration;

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

/// A fast clock skips some nanoseconds, so a timer can fire just after its deadline.
const TIMER_SLACK: Duration = Duration::from_micros(1);

/// The coverage point that a call reached, or how it differs from the model.
type Comparison = Result<Option<&'static str>, String>;

#[derive(Default)]
pub struct MatchesModel {
    config: Option<Config>,
    devices: BTreeMap<(NodeId, Instance), DeviceModel>,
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
        if let Some(CheckedCase { case, actual, expected }) = value.downcast_ref() {
            found.checked();
            if actual != expected {
                let difference = format!("classified {case} as {actual}; the model expects {expected}");
                found.violated(subject(node, Instance::Probed), difference);
            }
        }
        let Some(&(instance, ref call)) = value.downcast_ref::<(Instance, Call)>() else { return };
        let config = self.config.as_ref().expect("the run has begun");
        let model = self.devices.entry((node, instance)).or_insert_with(|| DeviceModel::new(config, node));
        if !found.checked_if(!model.has_diverged) {
            return;
        }
        match model.check(config, call, uptime(node, found)) {
            Ok(Some(point)) => found.reached(point),
            Ok(None) => {}
            Err(difference) => {
                model.has_diverged = true;
                found.violated(subject(node, instance), difference);
            }
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        let config = self.config.as_ref().expect("the run has begun");
        for (&(node, instance), model) in &self.devices {
            let counters = match instance {
                Instance::Workload => found.view.asked(node).and_then(|state| Some(*state.downcast().ok()?)),
                // Its counters are compared whenever the prober reads them.
                Instance::Probed => Some(model.counters),
            };
            if let Some(counters) = counters
                && found.checked_if(!model.has_diverged)
                && let Err(difference) = model.check_end(config, counters, uptime(node, found))
            {
                found.violated(subject(node, instance), difference);
            }
        }
    }
}

fn uptime(node: NodeId, found: &Found<'_>) -> Duration {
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
    } else {
        (now > latest + TIMER_SLACK).then(|| format!("{:?} late", now - latest))
    }
}

/// One incarnation of a device.
#[derive(Default)]
struct DeviceModel {
    sender: SenderModel,
    handlers: HandlerModel,
    introductions: IntroductionAllowance,
    seen: RecentAttempts,
    answers: AnswerModel,
    /// The notice that the application got during the current call to `receive`.
    notice: Option<(Did, engine::MessageId)>,
    counters: Counters,
    /// After the first difference, the model no longer describes the device.
    has_diverged: bool,
}

impl DeviceModel {
    fn new(config: &Config, node: NodeId) -> Self {
        Self {
            sender: SenderModel::new(config.reads_receipts(node)),
            answers: AnswerModel::new(!config.timing.is_receipt_after_handler()),
            ..Self::default()
        }
    }

    fn check(&mut self, config: &Config, call: &Call, now: Duration) -> Comparison {
        if !matches!(call, Call::Audit { .. }) {
            self.handlers.check_audited()?;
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
                Some(Frame::Receipt { id, attempt }) => self.answers.write((to, id, Some(attempt)), now)?,
                Some(Frame::OpeningArrived { id }) => self.answers.write((to, id, None), now)?,
                None => return Err("wrote a malformed frame".to_owned()),
            },
            Call::WriteEnded { to, ref frame, began, result } => match *frame {
                Some(Frame::Message { ref message, .. }) => {
                    self.sender.write_ended((to, message.id), result, now)
                }
                Some(Frame::Receipt { id, attempt }) => {
                    self.answered((to, id, Some(attempt)), began, result, now)?
                }
                Some(Frame::OpeningArrived { id }) => self.answered((to, id, None), began, result, now)?,
                None => {}
            },
            Call::Counted(counters) => self.check_end(config, counters, now)?,
            Call::OpeningArrived { at, id } => self.notice = Some((at, id)),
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
    fn check_end(&self, config: &Config, counters: Counters, now: Duration) -> Result<(), String> {
        self.sender.check_end(now)?;
        self.answers.check_overdue(now)?;
        self.handlers.check_end(config, now)?;
        if counters != self.counters {
            return Err(format!("reports {counters:?}; the model expects {:?}", self.counters));
        }
        Ok(())
    }

    fn receive(
        &mut self,
        config: &Config,
        from: Sender,
        frame: Option<&Frame>,
        verdict: Result<Received, Dropped>,
        now: Duration,
    ) -> Comparison {
        let (Sender::Bound(peer) | Sender::Claimed(peer)) = from;
        let was_full = self.seen.len() == config.seen_capacity.get();
        let (subject, id, expected) = match frame {
            None if matches!(verdict, Err(Dropped::Malformed(_))) => return Ok(Some(MALFORMED_DROPPED)),
            None => return Err(format!("classified a malformed frame as {}", describe(verdict))),
            Some(&Frame::Message { ref message, attempt: number }) => {
                let attempt = Attempt { peer, message: message.id, number };
                ("a copy", message.id, self.admit(config, from, attempt, message, now))
            }
            Some(&Frame::Receipt { id, attempt: number }) => {
                ("a receipt", id, self.sender.receipt(Attempt { peer, message: id, number }, now))
            }
            Some(&Frame::OpeningArrived { id }) => {
                if self.notice.take() != Some((peer, id)) {
                    return Err(format!("did not notify its application that opening {id} had arrived"));
                }
                ("the arrival notice", id, Ok(Received::OpeningArrived))
            }
        };
        if verdict != expected {
            let [verdict, expected] = [verdict, expected].map(describe);
            return Err(format!(
                "classified {subject} of message {id} as {verdict}; the model expects {expected}"
            ));
        }
        Ok(match expected {
            Ok(Received::Recorded) if was_full => Some(SEEN_EVICTED),
            Err(Dropped::NotBound) => Some(UNBOUND_DROPPED),
            Err(Dropped::IntroductionRateExhausted) => Some(RATE_LIMITED),
            Err(Dropped::NobodyWaits(_)) => Some(STRAY_RECEIPT),
            _ => None,
        })
    }

    fn admit(
        &mut self,
        config: &Config,
        from: Sender,
        attempt: Attempt,
        message: &engine::Message,
        now: Duration,
    ) -> Result<Received, Dropped> {
        if message.kind == Kind::Ordinary {
            if let Sender::Claimed(_) = from {
                return Err(Dropped::NotBound);
            }
        } else if !self.introductions.take(config, now) {
            return Err(Dropped::IntroductionRateExhausted);
        }
        let number = (message.kind != Kind::Opening).then_some(attempt.number);
        let is_new = self.seen.insert(attempt, config.seen_capacity.get());
        let recorded = is_new.then(|| CopyTag::of(message));
        let wants_answer = attempt.number != NO_RECEIPT;
        if wants_answer {
            let window = config.timing.window(message.kind);
            self.answers.arrived((attempt.peer, message.id, number), recorded, window, now);
        }
        if !is_new {
            return Ok(Received::Duplicate);
        }
        self.handlers.enqueue(config, attempt, message, now);
        if !wants_answer {
            self.handlers.answered(&Answered { copies: vec![CopyTag::of(message)], is_last: true }, now);
        }
        Ok(Received::Recorded)
    }

    fn answered(
        &mut self,
        answer: Answer,
        began: Duration,
        result: WriteResult,
        now: Duration,
    ) -> Result<(), String> {
        self.counters.answers_not_sent += u64::from(result != WriteResult::Written);
        let answered = self.answers.write_ended(answer, began, result, now)?;
        self.handlers.answered(&answered, now);
        Ok(())
    }
}

fn describe(verdict: Result<Received, Dropped>) -> &'static str {
    match verdict {
        Ok(Received::Recorded) => "recorded",
        Ok(Received::Duplicate) => "duplicate",
        Ok(Received::Acknowledged) => "acknowledged",
        Ok(Received::OpeningArrived) => "opening-arrived",
        Err(dropped) => dropped.id(),
    }
}
