//! Decides what became of a message. All counts, costs and charts of messages follow from this rule:
//!
//! - A message is delivered if any of its copies was. Mail is delivered when the application takes it.
//! - Otherwise its first failure decides, because later copies mostly fail as its consequence: they are replays, or
//!   have expired. Only a routine failure that no fault has caused gives way to a later one.
//! - A message without a failure is waiting, and so is [mail that is safe](Keeper) whatever becomes of other copies.

use super::backlog::CountedUntil;
use super::stages::progress::Progress;
use super::{BusyTimes, StageTimes};
use crate::ledger::causes::{Causes, Trail};
use crate::ledger::loss::{LossCause, STILL_HELD, UNEXPLAINED};
use crate::ledger::spans::{PeriodId, Periods};
use crate::outcome::account::FailureKind;
use crate::sorted::SharedSort;
use crate::units::SimTime;
use std::sync::{Mutex, PoisonError};

/// The reason of a message that its sender has declined to send.
#[doc(hidden)]
pub const WITHHELD: &str = "withheld";

/// Why a copy of a message was not delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Failure {
    pub kind: FailureKind,
    pub reason: &'static str,
    /// The coarser name under which [`Outcome::losses`](crate::outcome::Outcome::losses) counts it.
    pub loss: &'static str,
    /// Whether copies fail like this in the normal course of a delivery.
    #[doc(hidden)]
    pub is_routine: bool,
}

impl Failure {
    /// The one stored copy of this failure. There are few kinds, and millions of messages may have one.
    fn interned(self) -> &'static Self {
        static KNOWN: Mutex<Vec<&Failure>> = Mutex::new(Vec::new());
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        let index = known.iter().position(|failure| **failure == self).unwrap_or_else(|| {
            known.push(Box::leak(Box::new(self)));
            known.len() - 1
        });
        known[index]
    }

    #[doc(hidden)]
    pub const fn refusal(cause: LossCause, reason: &'static str) -> Self {
        Self { kind: FailureKind::Refused, reason, loss: cause.id(), is_routine: false }
    }

    #[doc(hidden)]
    pub fn of_loss(cause: LossCause) -> Self {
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
    pub failure: &'static Failure,
    pub fault: Option<PeriodId>,
    pub at: SimTime,
    /// When and why its latest copy failed.
    pub latest_at: SimTime,
    pub latest_failure: &'static Failure,
    /// The faults that the message had met by its latest failure.
    pub met: Periods,
}

impl Setback {
    fn new(failure: Failure, fault: Option<PeriodId>, at: SimTime, met: Periods) -> Self {
        let failure = failure.interned();
        Self { failure, fault, at, latest_at: at, latest_failure: failure, met }
    }
}

/// Who has a mail that the application has not taken yet.
#[derive(Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub enum Keeper {
    /// Only its receiver can still refuse it.
    Carriers,
    /// It has been admitted, so it can only be lost.
    Receiver,
}

/// What has happened to an undelivered message.
pub(super) struct Journey {
    pub trail: Trail,
    /// The fault behind the failure that is about to be recorded.
    pub traced: Option<PeriodId>,
    /// The fault because of which it became mail.
    pub diverted_by: Option<PeriodId>,
    pub setback: Option<Box<Setback>>,
    pub keeper: Option<Keeper>,
    /// `None` until it has settled.
    pub counted_until: Option<CountedUntil>,
    /// `None` while [`Self::resumed_progress`] stands for it.
    pub progress: Option<Box<Progress>>,
}

impl Journey {
    pub const fn new(trail: Trail) -> Self {
        Self {
            trail,
            traced: None,
            diverted_by: None,
            setback: None,
            keeper: None,
            counted_until: None,
            progress: None,
        }
    }

    pub(crate) fn resumed_progress(&self) -> Progress {
        Progress::resume(&self.trail, self.setback.is_some())
    }

    pub(crate) fn stages_at(&self, now: SimTime, busy: &BusyTimes) -> StageTimes {
        match &self.progress {
            Some(progress) => progress.times_at(now, busy),
            None => self.resumed_progress().times_at(now, busy),
        }
    }

    pub fn failed_by(&self) -> Option<PeriodId> {
        self.setback.as_ref()?.fault
    }

    /// Whether it makes no difference to the message that `node` refuses a copy.
    pub(crate) fn survives_refusal_by(&self, node: crate::units::NodeId) -> bool {
        match self.keeper {
            Some(Keeper::Carriers) => node != self.trail.receiver,
            Some(Keeper::Receiver) => true,
            None => false,
        }
    }

    /// Records that a copy fails now, and returns the failure that counts.
    pub fn fail(&mut self, failure: Failure, fault: Option<PeriodId>, causes: &Causes) -> &Setback {
        let new = Setback::new(failure, fault, causes.now, Periods::new());
        let setback = self.setback.get_or_insert_with(|| Box::new(new.clone()));
        if setback.failure.is_routine && setback.fault.is_none() {
            **setback = Setback { met: std::mem::take(&mut setback.met), ..new };
        }
        setback.latest_at = causes.now;
        setback.latest_failure = new.failure;
        setback.met.extend(self.trail.met(causes));
        if setback.fault.is_none() {
            setback.met.extend(self.trail.lingering(causes));
        }
        setback.met.order();
        setback.met.dedup();
        setback
    }

    /// Why the message is undelivered if the run ends now.
    pub fn conclusion(&self, causes: &Causes) -> Setback {
        let trail = &self.trail;
        let (loss, fault) = match &self.setback {
            Some(setback) if self.keeper != Some(Keeper::Receiver) => return Setback::clone(setback),
            _ if trail.is_mail => {
                let is_admitted = self.keeper == Some(Keeper::Receiver);
                let application = if is_admitted { causes.slow_application(trail.receiver) } else { None };
                (STILL_HELD, application.or(causes.custody_stall(trail.receiver)).or(self.diverted_by))
            }
            _ => (UNEXPLAINED, causes.delay(trail)),
        };
        let failure = Failure { kind: FailureKind::Waiting, reason: "in-flight", loss, is_routine: false };
        Setback::new(failure, fault, causes.now, trail.met(causes))
    }
}
