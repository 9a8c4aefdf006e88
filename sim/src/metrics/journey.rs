//! Decides what became of a message. All counts, costs and charts of messages follow from this rule:
//!
//! - A message is delivered if any of its copies was.
//! - Otherwise its first failure decides, because later copies mostly fail as its consequence: they are replays, or
//!   have expired. Only a routine failure that no fault has caused gives way to a later one.
//! - A message without a failure is waiting.

use crate::ledger::causes::{Causes, Route};
use crate::ledger::loss::{LossCause, STILL_HELD, UNEXPLAINED};
use crate::ledger::spans::{PeriodId, Periods};
use crate::sorted::SharedSort;
use crate::units::SimTime;

/// The reason of a message that its sender has declined to send.
pub(crate) const WITHHELD: &str = "withheld";

/// The outcome of a message that was not delivered. Each is a column of [`FaultEffect`](super::FaultEffect).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    Refused,
    Lost,
    Unsent,
    Waiting,
}

/// Why a copy of a message was not delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Failure {
    pub kind: FailureKind,
    pub reason: &'static str,
    /// The coarser name under which [`Outcome::losses`](crate::outcome::Outcome::losses) counts it.
    pub loss: &'static str,
    /// Whether copies fail like this in the normal course of a delivery.
    pub(crate) is_routine: bool,
}

impl Failure {
    pub(crate) const fn refusal(cause: LossCause, reason: &'static str) -> Self {
        Self { kind: FailureKind::Refused, reason, loss: cause.id(), is_routine: false }
    }

    pub(crate) fn of_loss(cause: LossCause) -> Self {
        let refusal = Self::refusal(cause, cause.id());
        match cause {
            LossCause::REFUSED => Self { reason: WITHHELD, is_routine: true, ..refusal },
            // A full lane is a capacity limit.
            LossCause::LANE_FULL => refusal,
            LossCause::NOT_READY | LossCause::SENDER_CRASH => Self { kind: FailureKind::Unsent, ..refusal },
            _ => Self { kind: FailureKind::Lost, is_routine: cause == LossCause::LINK_LOSS, ..refusal },
        }
    }
}

/// The failure that decides the outcome of a message, unless another copy is delivered.
#[derive(Clone)]
pub(super) struct Setback {
    pub failure: Failure,
    pub fault: Option<PeriodId>,
    pub at: SimTime,
    /// The faults that the message had met by its latest failure.
    pub met: Periods,
}

/// What has happened to an undelivered message.
pub(super) struct Journey {
    pub route: Route,
    /// The fault behind the failure that is about to be recorded.
    pub traced: Option<PeriodId>,
    /// The fault because of which it became mail.
    pub diverted_by: Option<PeriodId>,
    pub setback: Option<Box<Setback>>,
}

impl Journey {
    pub const fn new(route: Route) -> Self {
        Self { route, traced: None, diverted_by: None, setback: None }
    }

    pub fn failed_by(&self) -> Option<PeriodId> {
        self.setback.as_ref()?.fault
    }

    /// Records that a copy fails now, and returns the failure that counts.
    pub fn fail(&mut self, failure: Failure, fault: Option<PeriodId>, causes: &Causes) -> &Setback {
        let new = Setback { failure, fault, at: causes.now, met: Periods::new() };
        let setback = self.setback.get_or_insert_with(|| Box::new(new.clone()));
        if setback.failure.is_routine && setback.fault.is_none() {
            **setback = Setback { met: std::mem::take(&mut setback.met), ..new };
        }
        setback.met.extend(self.route.met(causes));
        if setback.fault.is_none() {
            setback.met.extend(self.route.lingering(causes));
        }
        setback.met.order();
        setback.met.dedup();
        setback
    }

    /// Why the message is undelivered if the run ends now.
    pub fn conclusion(&self, causes: &Causes) -> Setback {
        let route = &self.route;
        let (loss, fault) = match &self.setback {
            Some(setback) => return Setback::clone(setback),
            None if route.is_mail => (STILL_HELD, causes.custody_stall(route.receiver).or(self.diverted_by)),
            None => (UNEXPLAINED, causes.delay(route)),
        };
        let failure = Failure { kind: FailureKind::Waiting, reason: "in-flight", loss, is_routine: false };
        Setback { failure, fault, at: causes.now, met: route.met(causes) }
    }
}
