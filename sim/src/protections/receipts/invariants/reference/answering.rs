//! Predicts when each receipt is written, and how long its write may take.

use super::{TIMER_SLACK, timing_error};
use crate::protections::receipts::calls::{Answer, CopyTag, WriteResult};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// A time at which a copy arrived or a write began, and the window of its message.
#[derive(Clone, Copy)]
struct Pending {
    since: Duration,
    window: Duration,
}

/// The copies that need the same answer. Their writes are indistinguishable.
#[derive(Default)]
struct Copies {
    unanswered: VecDeque<Pending>,
    writing: Vec<Pending>,
    /// The copies that are not duplicates, and so have a handler to start.
    recorded: Vec<CopyTag>,
}

/// The copies that a finished receipt write may have answered, so that their handlers may start.
pub struct Answered {
    pub copies: Vec<CopyTag>,
    /// Whether all of the copies are answered now. Otherwise one is, but the model cannot tell which.
    pub is_last: bool,
}

#[derive(Default)]
pub struct AnswerModel {
    /// False if receipts are configured to follow their handlers.
    is_prompt: bool,
    answers: BTreeMap<Answer, Copies>,
}

impl AnswerModel {
    pub fn new(is_prompt: bool) -> Self {
        Self { is_prompt, ..Self::default() }
    }

    pub fn arrived(&mut self, answer: Answer, recorded: Option<CopyTag>, window: Duration, now: Duration) {
        let copies = self.answers.entry(answer).or_default();
        copies.unanswered.push_back(Pending { since: now, window });
        copies.recorded.extend(recorded);
    }

    pub fn write(&mut self, answer: Answer, now: Duration) -> Result<(), String> {
        let (_, id, _) = answer;
        let copies = self.answers.entry(answer).or_default();
        let Some(Pending { since, window }) = copies.unanswered.pop_front() else {
            return Err(format!("wrote a receipt for message {id} that matches no unanswered copy"));
        };
        copies.writing.push(Pending { since: now, window });
        match timing_error(now, since, since) {
            Some(error) if self.is_prompt => Err(format!("wrote the receipt for message {id} {error}")),
            _ => Ok(()),
        }
    }

    pub fn write_ended(
        &mut self,
        answer: Answer,
        began: Duration,
        result: WriteResult,
        now: Duration,
    ) -> Result<Answered, String> {
        let copies = self.answers.get_mut(&answer).expect("a write ends after it began");
        let index = copies.writing.iter().position(|write| write.since == began);
        let deadline = began + copies.writing.swap_remove(index.expect("a write ends once")).window;
        let earliest = if result == WriteResult::Dropped { deadline } else { began };
        if let Some(error) = timing_error(now, earliest, deadline) {
            return Err(format!(
                "stopped waiting for the write of a receipt for message {} {error}",
                answer.1
            ));
        }
        let is_last = copies.unanswered.is_empty() && copies.writing.is_empty();
        let answered = Answered { copies: copies.recorded.clone(), is_last };
        if is_last {
            self.answers.remove(&answer);
        }
        Ok(answered)
    }

    pub fn check_overdue(&self, now: Duration) -> Result<(), String> {
        for ((_, id, _), copies) in &self.answers {
            if self.is_prompt && copies.unanswered.iter().any(|copy| now > copy.since + TIMER_SLACK) {
                return Err(format!("never wrote the receipt for a copy of message {id}"));
            }
            if copies.writing.iter().any(|write| now > write.since + write.window + TIMER_SLACK) {
                return Err(format!("waited more than a window for the write of a receipt for message {id}"));
            }
        }
        Ok(())
    }
}
