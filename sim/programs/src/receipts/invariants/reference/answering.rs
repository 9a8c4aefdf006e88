//! The part of the reference model that predicts when each answer is written, and how long its write may
//! take.
//!
//! Each copy of a message that is admitted needs an answer. Its write must start as the copy arrives, and the
//! engine must give it up after one receipt window.

use super::{TIMER_SLACK, timing_error};
use crate::receipts::calls::{AnswerKey, CopyTag, WriteResult};
use groundhog_core::sorted::SortedMap;
use groundhog_engine::receipts::ConnectionId;
use std::collections::VecDeque;
use std::time::Duration;

/// A time at which a copy arrived or a write began, and the window of its message.
#[derive(Clone, Copy)]
struct Pending {
    since: Duration,
    window: Duration,
}

/// The connection of a copy. The receipt of a reply must use it, and any other answer may.
#[derive(Clone, Copy)]
pub struct WayBack {
    pub arrived_on: Option<ConnectionId>,
    pub is_required: bool,
}

/// The copies that need the same answer. Their writes are indistinguishable.
#[derive(Default)]
struct PendingCopies {
    /// The copies whose answers are not being written yet, in order of arrival.
    unanswered: VecDeque<(Pending, WayBack)>,
    /// The writes in progress.
    writing: Vec<Pending>,
    /// The copies that are not duplicates, and so have a handler to start.
    recorded: Vec<CopyTag>,
}

/// The copies that a finished receipt write may have answered, so that their handlers may start.
pub struct AnsweredCopies {
    pub copies: Vec<CopyTag>,
    /// Whether all of the copies are answered now. Otherwise one is, but the model cannot tell which.
    pub are_all_answered: bool,
}

/// The answers that one device still owes or is writing.
#[derive(Default)]
pub struct AnswerModel {
    /// False if receipts are configured to follow their handlers.
    answers_at_once: bool,
    answers: SortedMap<AnswerKey, PendingCopies>,
}

impl AnswerModel {
    pub fn new(answers_at_once: bool) -> Self {
        Self { answers_at_once, ..Self::default() }
    }

    /// The number of answers that are owed or being written.
    pub fn len(&self) -> usize {
        self.answers.values().map(|copies| copies.unanswered.len() + copies.writing.len()).sum()
    }

    /// Records that an admitted copy needs an answer. `new_copy` is its tag, or `None` if it is a duplicate.
    pub fn expect_answer(
        &mut self,
        answer: AnswerKey,
        new_copy: Option<CopyTag>,
        way_back: WayBack,
        window: Duration,
        now: Duration,
    ) {
        let copies = self.answers.entry(answer).or_default();
        copies.unanswered.push_back((Pending { since: now, window }, way_back));
        copies.recorded.extend(new_copy);
    }

    /// Checks that a write which starts now answers a copy, and is on time.
    pub fn write(
        &mut self,
        answer: AnswerKey,
        connection: Option<ConnectionId>,
        now: Duration,
    ) -> Result<(), String> {
        let id = answer.id;
        let copies = self.answers.entry(answer).or_default();
        if copies.unanswered.is_empty() {
            return Err(format!("wrote a receipt for message {id} that matches no unanswered copy"));
        }
        let ways_back = || copies.unanswered.iter().map(|(_, way_back)| way_back);
        let on_same_connection = ways_back().position(|way_back| way_back.arrived_on == connection);
        let on_any = ways_back().position(|way_back| connection.is_none() && !way_back.is_required);
        let Some((Pending { since, window }, _)) =
            on_same_connection.or(on_any).and_then(|index| copies.unanswered.remove(index))
        else {
            return Err(format!("did not answer message {id} on the connection that had carried it"));
        };
        copies.writing.push(Pending { since: now, window });
        // The write is due exactly when the copy arrived.
        match timing_error(now, since, since) {
            Some(error) if self.answers_at_once => Err(format!("wrote the receipt for message {id} {error}")),
            _ => Ok(()),
        }
    }

    /// Checks the time at which a write ends, and returns the copies that it may have answered.
    pub fn write_ended(
        &mut self,
        answer: AnswerKey,
        began: Duration,
        result: WriteResult,
        now: Duration,
    ) -> Result<AnsweredCopies, String> {
        let copies = self.answers.get_mut(&answer).expect("a write ends after it began");
        let index = copies.writing.iter().position(|write| write.since == began);
        let write = copies.writing.swap_remove(index.expect("a write ends once"));
        let deadline = began + write.window;
        // A write may complete at any time until its deadline, but the engine may drop it only then.
        let earliest = if result == WriteResult::Dropped { deadline } else { began };
        if let Some(error) = timing_error(now, earliest, deadline) {
            return Err(format!(
                "stopped waiting for the write of a receipt for message {} {error}",
                answer.id
            ));
        }
        let are_all_answered = copies.unanswered.is_empty() && copies.writing.is_empty();
        let answered = AnsweredCopies { copies: copies.recorded.clone(), are_all_answered };
        if are_all_answered {
            self.answers.remove(&answer);
        }
        Ok(answered)
    }

    /// Checks that no write should have started or been given up by now.
    pub fn check_overdue(&self, now: Duration) -> Result<(), String> {
        for (AnswerKey { id, .. }, copies) in &self.answers {
            if self.answers_at_once
                && copies.unanswered.iter().any(|(copy, _)| now > copy.since + TIMER_SLACK)
            {
                return Err(format!("never wrote the receipt for a copy of message {id}"));
            }
            if copies.writing.iter().any(|write| now > write.since + write.window + TIMER_SLACK) {
                return Err(format!("waited more than a window for the write of a receipt for message {id}"));
            }
        }
        Ok(())
    }
}
