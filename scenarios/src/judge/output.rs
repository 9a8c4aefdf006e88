//! Writes the answers of `groundhog judge` in the order of their log records, or counts them for the summary.
//!
//! The engine may answer a later record first, so records wait in a queue until all earlier ones have their
//! answers.

use super::diagnostics::Diagnostics;
use super::summary::Summary;
use super::unlogged::{MessageTimes, UnloggedAdmissions};
use super::{Answer, Judge};
use crate::input::logs::{keywords, quoted, spellings};
use serde_json::Value;
use std::collections::VecDeque;
use tokio::sync::oneshot::{Receiver, error::TryRecvError};

const BUFFER_BYTES: usize = 1 << 16;

/// A record whose answer has not been written yet.
pub struct Pending {
    /// The position of the record in the log.
    pub line: u64,
    /// The sender, if the action has one.
    pub origin: Option<String>,
    /// The verdict that the real node logged, if any.
    pub observed: Option<String>,
    /// How far the record's time is before that of the previous record, or 0 if time did not run backwards.
    pub stepped_back_ms: u64,
    /// Present if the action has a signed message.
    pub times: Option<MessageTimes>,
    pub answer: Receiver<Answer>,
}

pub struct AnswerWriter<'a> {
    pub pending: VecDeque<Pending>,
    /// Present with `--summary`, which prints no individual answers.
    summary: Option<Summary>,
    /// See [`Judge::VERDICTS`].
    verdicts: &'static [&'static str],
    unlogged: UnloggedAdmissions,
    buffer: String,
    write: &'a mut dyn FnMut(&str),
}

impl<'a> AnswerWriter<'a> {
    pub fn new<J: Judge>(is_summary: bool, write: &'a mut dyn FnMut(&str)) -> Self {
        Self {
            pending: VecDeque::new(),
            summary: is_summary.then(Summary::default),
            verdicts: J::VERDICTS,
            unlogged: UnloggedAdmissions::new(J::AFTER_UNLOGGED_ADMISSION),
            buffer: String::new(),
            write,
        }
    }

    /// Writes or counts the answers up to the first that is not available yet. Records in `diagnostics` where
    /// time ran backwards, and whether the real node's verdict agrees with the engine's.
    pub fn drain(&mut self, diagnostics: &mut Diagnostics) {
        while let Some((record, mut answer)) = self.pop_answered() {
            if record.stepped_back_ms > 0 {
                answer = answer.with("clock_stepped_back_ms", record.stepped_back_ms);
                diagnostics.backward_steps.add(record.line, record.stepped_back_ms);
            }
            answer = self.compare(&record, answer, diagnostics);
            if let Some(summary) = &mut self.summary {
                summary.count(record.origin, &answer);
                continue;
            }
            answer.line = Some(record.line);
            self.buffer += &serde_json::to_string(&answer).expect("all keys are strings");
            self.buffer.push('\n');
            if self.buffer.len() >= BUFFER_BYTES {
                self.flush();
            }
        }
    }

    /// Adds the real node's verdict to `answer`, and whether it agrees.
    fn compare(&mut self, record: &Pending, answer: Answer, diagnostics: &mut Diagnostics) -> Answer {
        let message = record.origin.as_deref().zip(record.times);
        if let Some((sender, times)) = message
            && let Some(observed) = record.observed.as_deref()
            && !answer.agrees_with(observed)
            && self.unlogged.can_cause(sender, times, &answer, observed)
        {
            diagnostics.unexplained.add(record.line, observed, &answer);
            return answer.with("observed", observed).with("agrees", Value::Null).with("unexplained", true);
        }
        if let Some((sender, times)) = message
            && answer.accepts()
        {
            self.unlogged.note_accepted(sender, times);
        }
        let Some(observed) = record.observed.as_deref() else { return answer };
        // The engine has applied the record anyway, so its later verdicts are right.
        if answer.verdict != Answer::UNANSWERED && !answer.agrees_with(observed) && !self.is_verdict(observed)
        {
            let found = quoted(observed);
            let expected = self.verdicts.join("`, `");
            let cause = format!(
                "`observed`: unknown verdict {found}, expected a word such as `ok` or `reject`, or one of `{expected}`"
            );
            let malformed = Answer { also: answer.also, ..Answer::malformed(&cause) };
            diagnostics.unknown_verdicts.add(record.line, cause);
            return malformed;
        }
        let agrees = diagnostics.compare(record.line, observed, &answer);
        answer.with("observed", observed).with("agrees", agrees)
    }

    fn is_verdict(&self, word: &str) -> bool {
        spellings::outcome(word).is_some()
            || keywords::is_same(word, Answer::DONE)
            || keywords::find(word, self.verdicts).is_some()
    }

    fn pop_answered(&mut self) -> Option<(Pending, Answer)> {
        let answer = match self.pending.front_mut()?.answer.try_recv() {
            Ok(answer) => answer,
            Err(TryRecvError::Empty) => return None,
            // A crash or the end of the log dropped the task that would have answered.
            Err(TryRecvError::Closed) => Answer::new(Answer::UNANSWERED),
        };
        Some((self.pending.pop_front()?, answer))
    }

    pub fn flush(&mut self) {
        if !self.buffer.is_empty() {
            (self.write)(&self.buffer);
            self.buffer.clear();
        }
    }

    /// Writes the buffered answers, or the summary. `origin_field` is the name of the log's field that
    /// identifies the sender, and heads the summary's first column.
    pub fn finish(mut self, origin_field: &str) {
        self.flush();
        if let Some(summary) = self.summary {
            (self.write)(&summary.table(origin_field));
        }
    }
}
