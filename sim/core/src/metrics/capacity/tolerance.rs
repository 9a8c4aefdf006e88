//! Decides that a run has lost more messages than a requirement can tolerate, so that it need not continue.

use crate::metrics::Meter;
use crate::plan::Plan;
use crate::plan::traffic::schedule::Arrivals;
use crate::plan::traffic::schedule_of;
use crate::units::SimTime;

const MILLION: u128 = 1_000_000;

/// The most messages that a run of steady traffic may fail to deliver, including those of its warm-up.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Tolerance {
    /// Whether only refused messages count, and not lost ones.
    pub only_refusals: bool,
    /// A number of messages. The larger of this and the share applies.
    pub messages: u64,
    /// A share of all messages of the plan.
    pub per_million: u64,
    /// See [`Protection::retry_time_s`](crate::protection::Protection::retry_time_s).
    pub retry_time_us: u64,
}

/// A [`Tolerance`] as it applies to one plan.
pub(crate) struct LossLimit {
    only_refusals: bool,
    messages: u64,
    /// A refusal or loss is final once its message is this old.
    final_after_ns: u64,
    traffic_start_us: u64,
    is_exceeded: bool,
}

impl LossLimit {
    /// `None` unless the plan has only steady traffic. A fault can delay a retry, and an attacker's replay can
    /// deliver a message that was refused long ago.
    pub fn new(tolerance: Tolerance, plan: &Plan) -> Option<Self> {
        if !plan.faults.is_empty() {
            return None;
        }
        let mut planned_messages: u128 = 0;
        for action in &plan.actions {
            let is_closed_loop = schedule_of(action)?.arrivals == Arrivals::ClosedLoop;
            if is_closed_loop && tolerance.per_million > 0 {
                // The number of its messages is not known in advance.
                return None;
            }
            planned_messages += u128::from(action.act.common().count);
        }
        let share = (planned_messages * u128::from(tolerance.per_million)).div_ceil(MILLION);
        // The plan allows this time for all work that is still queued when its traffic ends.
        let settle_us = plan.end_us.saturating_sub(plan.quiesce_us);
        Some(Self {
            only_refusals: tolerance.only_refusals,
            messages: tolerance.messages.max(share.try_into().ok()?),
            final_after_ns: settle_us.saturating_add(tolerance.retry_time_us).saturating_mul(1_000),
            traffic_start_us: plan.actions.iter().map(|action| action.at_us).min()?,
            is_exceeded: false,
        })
    }

    /// Returns whether the run has exceeded the limit by `now`.
    pub fn check(&mut self, now: SimTime, meter: &Meter) -> bool {
        let offered_before = SimTime(now.0.saturating_sub(self.final_after_ns));
        self.is_exceeded = meter.count_failed(offered_before, self.only_refusals) > self.messages;
        self.is_exceeded
    }

    /// How long the traffic ran, if the limit has ended the run.
    pub fn ended_after_us(&self, end: SimTime) -> Option<u64> {
        self.is_exceeded.then(|| end.as_us().saturating_sub(self.traffic_start_us))
    }
}
