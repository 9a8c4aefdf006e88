//! The part of the reference model that predicts when each message is handled, deferred and abandoned.
//!
//! When the receiver records a copy in its seen table, the copy becomes a [`Job`]. The job becomes due when
//! its receipt is written, and then needs one of `config.handlers` slots to run its handler.
//!
//! If the handler returns `NotYet`, the job is deferred and becomes due again later. It is abandoned instead
//! if too many jobs are deferred, or if it has reached the time limit for deferrals. The engine must then
//! audit it.

use super::answering::AnsweredCopies;
use super::{
    CheckResult, Config, DEFERRAL_EXPIRED, DEFERRAL_REFUSED, HANDLERS_BUSY, INTRODUCTION_FAILED, TIMER_SLACK,
    timing_error,
};
use crate::receipts::calls::CopyTag;
use groundhog_core::sorted::SortedMap;
use groundhog_engine::identity::Did;
use groundhog_engine::receipts::{Attempt, GaveUp, Handled, Message};
use std::time::Duration;

/// The specified interval between the handler calls for a deferred message.
const DEFERRED_RETRY: Duration = Duration::from_secs(1);

/// A recorded copy that is neither handled nor abandoned yet.
struct Job {
    attempt: Attempt,
    message: Message,
    /// The job becomes due at some time between these two. Its handler must start then, unless no slot is
    /// free.
    earliest_start: Duration,
    latest_start: Duration,
    /// When it reaches the time limit for deferrals. `None` if it has never been deferred.
    deferral_deadline: Option<Duration>,
}

/// The jobs of one device.
#[derive(Default)]
pub struct HandlerModel {
    /// The jobs that wait for their receipt, for a slot or for their next call after a deferral.
    queued: SortedMap<CopyTag, Job>,
    running: SortedMap<CopyTag, Job>,
    /// The number of deferred jobs, including those whose handlers are running again.
    deferred_count: usize,
    /// The end of the latest period in which all slots were in use.
    saturated_until: Duration,
    /// The highest `earliest_start` among the jobs that have started. A job that was due before this time and
    /// starts only now has been overtaken.
    latest_due_of_started: Duration,
    /// How many more overtaken jobs may start without a violation. `check_order` explains why any may.
    overtakes_allowed: usize,
    /// The audit record that must be written next.
    pending_audit: Option<(Attempt, GaveUp)>,
}

impl HandlerModel {
    /// Whether the number of running handlers is at its limit. A limit of 0 means unlimited.
    fn is_saturated(&self, config: &Config) -> bool {
        config.handlers > 0 && self.running.len() == config.handlers as usize
    }

    /// The time by which a job's handler must start. A job may wait for as long as all slots are in use.
    fn start_deadline(&self, job: &Job) -> Duration {
        job.latest_start.max(self.saturated_until)
    }

    pub fn len(&self) -> usize {
        self.queued.len() + self.running.len()
    }

    /// Queues a newly recorded copy.
    pub fn enqueue(&mut self, config: &Config, attempt: Attempt, message: &Message, now: Duration) {
        // The handler is normally due when the write of its receipt ends. Assume the latest case for now: the
        // write is given up after one window. `mark_answered` corrects this if the write ends sooner.
        let due = if config.timing.is_receipt_after_handler() {
            now
        } else {
            now + config.timing.window(message.kind)
        };
        let job = Job {
            attempt,
            message: message.clone(),
            earliest_start: due,
            latest_start: due,
            deferral_deadline: None,
        };
        self.queued.insert(CopyTag::read_from(message), job);
    }

    /// Called when the write of a receipt has ended. The handlers of the copies that it answers become due.
    /// Duplicates get identical receipts, so the model cannot tell which copy a write belongs to. Until all
    /// of those writes have ended, the handlers therefore may start but need not.
    pub fn mark_answered(&mut self, answered: &AnsweredCopies, now: Duration) {
        for copy in &answered.copies {
            if let Some(job) = self.queued.get_mut(copy)
                && job.deferral_deadline.is_none()
            {
                job.earliest_start = job.earliest_start.min(now);
                if answered.are_all_answered {
                    job.latest_start = job.latest_start.min(now);
                }
            }
        }
    }

    /// Checks a handler call that starts now.
    pub fn start(&mut self, config: &Config, from: Did, message: &Message, now: Duration) -> CheckResult {
        let id = message.id;
        let copy = CopyTag::read_from(message);
        let Some(job) = self.queued.remove(&copy) else {
            return Err(format!("started a handler for a copy of message {id} that was not waiting for one"));
        };
        if job.attempt.peer != from || job.message != *message {
            return Err(format!("changed the sender or content of message {id} before handling it"));
        }
        if self.is_saturated(config) {
            return Err(format!("exceeded its handler limit of {} with message {id}", config.handlers));
        }
        if let Some(error) = timing_error(now, job.earliest_start, self.start_deadline(&job)) {
            return Err(format!("started the handler of message {id} {error}"));
        }
        self.check_order(config, &job)?;
        self.running.insert(copy, job);
        Ok(self.is_saturated(config).then_some(HANDLERS_BUSY))
    }

    /// Checks that jobs get their slots in the order in which they became due.
    ///
    /// The model sees only when a handler starts, not when it gets its slot. Jobs that get their slots
    /// together are separate tasks, and may start in any order. So when the newest job starts, each slot that
    /// looks free may already belong to an older job. That number of older jobs may still start after it, and
    /// one more is a violation.
    fn check_order(&mut self, config: &Config, job: &Job) -> Result<(), String> {
        let later_job_started_first = job.latest_start + TIMER_SLACK < self.latest_due_of_started;
        if later_job_started_first {
            if self.overtakes_allowed == 0 {
                let id = job.message.id;
                return Err(format!("let a later message overtake message {id} in the queue for a handler"));
            }
            self.overtakes_allowed -= 1;
        } else if job.earliest_start > self.latest_due_of_started {
            self.latest_due_of_started = job.earliest_start;
            // This job takes a slot too, but is not in `running` yet.
            self.overtakes_allowed = (config.handlers as usize).saturating_sub(self.running.len() + 1);
        }
        Ok(())
    }

    /// Applies the result of a handler: its job is finished, deferred or abandoned.
    pub fn end(&mut self, config: &Config, copy: CopyTag, result: Handled, now: Duration) {
        if self.is_saturated(config) {
            self.saturated_until = now;
        }
        let job = self.running.remove(&copy).expect("a handler ends once, after it started");
        // `defer_or_abandon` counts the job again if it is deferred once more.
        if job.deferral_deadline.is_some() {
            self.deferred_count -= 1;
        }
        match result {
            Handled::Done | Handled::Failed => {}
            Handled::Abandoned => self.pending_audit = Some((job.attempt, GaveUp::Abandoned)),
            Handled::NotYet => self.defer_or_abandon(config, copy, job, now),
        }
    }

    /// Defers a job, unless too many are deferred or the job has reached its time limit.
    fn defer_or_abandon(&mut self, config: &Config, copy: CopyTag, job: Job, now: Duration) {
        let capacity = config.deferred_capacity;
        let ceiling = Duration::from_millis(config.timing.deferred_ceiling_ms);
        // The time limit counts from the job's first deferral.
        let deadline = job.deferral_deadline.unwrap_or(now + ceiling);
        if self.deferred_count == capacity {
            self.pending_audit = Some((job.attempt, GaveUp::QueueFull { capacity }));
        } else if now >= deadline {
            self.pending_audit = Some((job.attempt, GaveUp::Expired { ceiling }));
        } else {
            // The interval may count from any time between the previous call's due time and its end.
            let earliest_start = (job.earliest_start + DEFERRED_RETRY).clamp(now, deadline);
            let latest_start = deadline.min(now + DEFERRED_RETRY);
            let job = Job { earliest_start, latest_start, deferral_deadline: Some(deadline), ..job };
            self.queued.insert(copy, job);
            self.deferred_count += 1;
        }
    }

    /// Checks that the engine audits the expected abandonment.
    pub fn audit(&mut self, attempt: Attempt, reason: GaveUp) -> CheckResult {
        let expected = self.pending_audit.take();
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

    /// Fails if the engine still owes the audit of an abandoned message.
    pub fn check_no_audit_pending(&self) -> Result<(), String> {
        let Some((attempt, reason)) = &self.pending_audit else { return Ok(()) };
        Err(format!("did not abandon message {}, although {reason}", attempt.message))
    }

    /// Checks that no audit is missing, and that no handler is overdue while a slot is free.
    pub fn check_progress(&self, config: &Config, now: Duration) -> Result<(), String> {
        self.check_no_audit_pending()?;
        if self.is_saturated(config) {
            return Ok(());
        }
        for job in self.queued.values() {
            if now > self.start_deadline(job) + TIMER_SLACK {
                return Err(format!("never started the handler of message {}", job.message.id));
            }
        }
        Ok(())
    }
}
