//! Predicts when each recorded copy is handled, deferred and abandoned.

use super::answering::Answered;
use super::{
    Comparison, Config, DEFERRAL_EXPIRED, DEFERRAL_REFUSED, HANDLERS_BUSY, INTRODUCTION_FAILED, TIMER_SLACK,
    timing_error,
};
use crate::protections::receipts::calls::CopyTag;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::deferred::GaveUp;
use groundhog_engine::receipts::{Attempt, Handled, Message};
use std::collections::BTreeMap;
use std::time::Duration;

/// The specified interval between the handler calls for a deferred message.
const DEFERRED_RETRY: Duration = Duration::from_secs(1);

/// A recorded copy that is neither handled nor abandoned yet.
struct Job {
    attempt: Attempt,
    message: Message,
    /// The interval in which its handler must start, unless too many are running.
    earliest: Duration,
    latest: Duration,
    /// When its time in the deferred queue ends, if it is deferred.
    deferred_until: Option<Duration>,
}

#[derive(Default)]
pub struct HandlerModel {
    queued: BTreeMap<CopyTag, Job>,
    running: BTreeMap<CopyTag, Job>,
    deferred: usize,
    /// The last time at which the number of running handlers fell from its limit.
    saturated_until: Duration,
    /// The latest time at which any started handler became ready to start. Used to detect overtaking.
    latest_ready: Duration,
    /// How many more handlers could have run when that one started. Earlier messages may have held those turns already.
    spare_turns: usize,
    /// The audit record that must be written next.
    abandoned: Option<(Attempt, GaveUp)>,
}

impl HandlerModel {
    fn is_saturated(&self, config: &Config) -> bool {
        config.handlers > 0 && self.running.len() == config.handlers as usize
    }

    pub fn enqueue(&mut self, config: &Config, attempt: Attempt, message: &Message, now: Duration) {
        // The handler follows the write of the receipt, which is given up after one window.
        let due = if config.timing.is_receipt_after_handler() {
            now
        } else {
            now + config.timing.window(message.kind)
        };
        let job = Job { attempt, message: message.clone(), earliest: due, latest: due, deferred_until: None };
        self.queued.insert(CopyTag::of(message), job);
    }

    pub fn answered(&mut self, answered: &Answered, now: Duration) {
        for copy in &answered.copies {
            if let Some(job @ Job { deferred_until: None, .. }) = self.queued.get_mut(copy) {
                job.earliest = job.earliest.min(now);
                if answered.is_last {
                    job.latest = job.latest.min(now);
                }
            }
        }
    }

    pub fn start(&mut self, config: &Config, from: Did, message: &Message, now: Duration) -> Comparison {
        let id = message.id;
        let copy = CopyTag::of(message);
        let Some(job) = self.queued.remove(&copy) else {
            return Err(format!("started a handler for a copy of message {id} that was not waiting for one"));
        };
        if job.attempt.peer != from || job.message != *message {
            return Err(format!("changed the sender or content of message {id} before handling it"));
        }
        if self.is_saturated(config) {
            return Err(format!("exceeded its handler limit of {} with message {id}", config.handlers));
        }
        if let Some(error) = timing_error(now, job.earliest, job.latest.max(self.saturated_until)) {
            return Err(format!("started the handler of message {id} {error}"));
        }
        if job.latest + TIMER_SLACK < self.latest_ready {
            // Handlers that get their turns together are separate tasks, which may start in any order.
            if self.spare_turns == 0 {
                return Err(format!("let a later message overtake message {id} in the queue for a handler"));
            }
            self.spare_turns -= 1;
        } else if job.earliest > self.latest_ready {
            self.latest_ready = job.earliest;
            self.spare_turns = (config.handlers as usize).saturating_sub(self.running.len() + 1);
        }
        self.running.insert(copy, job);
        Ok(self.is_saturated(config).then_some(HANDLERS_BUSY))
    }

    pub fn end(&mut self, config: &Config, copy: CopyTag, result: Handled, now: Duration) {
        if self.is_saturated(config) {
            self.saturated_until = now;
        }
        let job = self.running.remove(&copy).expect("a handler ends once, after it started");
        self.deferred -= usize::from(job.deferred_until.is_some());
        let capacity = config.deferred_capacity;
        let ceiling = Duration::from_millis(config.timing.deferred_ceiling_ms);
        let deadline = job.deferred_until.unwrap_or(now + ceiling);
        let reason = match result {
            Handled::Done | Handled::Failed => return,
            Handled::Abandoned => GaveUp::Abandoned,
            Handled::NotYet if self.deferred == capacity => GaveUp::QueueFull { capacity },
            Handled::NotYet if now >= deadline => GaveUp::Expired { ceiling },
            Handled::NotYet => {
                let due = deadline.min(now + DEFERRED_RETRY);
                self.queued
                    .insert(copy, Job { earliest: due, latest: due, deferred_until: Some(deadline), ..job });
                self.deferred += 1;
                return;
            }
        };
        self.abandoned = Some((job.attempt, reason));
    }

    pub fn audit(&mut self, attempt: Attempt, reason: GaveUp) -> Comparison {
        let expected = self.abandoned.take();
        if expected != Some((attempt, reason)) {
            let expected = expected.map_or("no abandonment", |(_, reason)| reason.id());
            return Err(format!(
                "abandoned message {} as {}; the model expects {expected}",
                attempt.message,
                reason.id()
            ));
        }
        Ok(Some(match reason {
            GaveUp::Abandoned => INTRODUCTION_FAILED,
            GaveUp::Expired { .. } => DEFERRAL_EXPIRED,
            GaveUp::QueueFull { .. } => DEFERRAL_REFUSED,
        }))
    }

    pub fn check_audited(&self) -> Result<(), String> {
        let Some((attempt, reason)) = &self.abandoned else { return Ok(()) };
        Err(format!("did not abandon message {}, although {reason}", attempt.message))
    }

    pub fn check_end(&self, config: &Config, now: Duration) -> Result<(), String> {
        self.check_audited()?;
        match self.queued.values().find(|job| now > job.latest.max(self.saturated_until) + TIMER_SLACK) {
            Some(job) if !self.is_saturated(config) => {
                Err(format!("never started the handler of message {}", job.message.id))
            }
            _ => Ok(()),
        }
    }
}
