//! `streams/verdict`: every verdict matches a reference window that sees only the arrivals.
//!
//! Each stream's reference window reads the sequence and digest of its arrivals in admission order.
//! Timestamps, relays and other streams play no part. Failed and refused admissions leave it unchanged, and
//! after a restart it starts from the record that the node has read. It is emptied if the stream is spent
//! when a transaction arrives.
//!
//! In two cases the window is ambiguous, and the model keeps both candidates until a verdict rules one out:
//!
//! - An admission is *abandoned* if its caller stops waiting, so that its result is never observed. It still
//!   takes effect, unless a disk error has failed its batch.
//! - Any admission can retire a spent stream, and a wall clock can be set back. If an earlier admission read
//!   a time at which the stream was spent, and the current one does not, the stream may or may not have been
//!   retired.
//!
//! A transaction *arrives* when it is submitted for admission, and is *answered* when the result is returned.
//! Answers can come in another order than arrivals, so each stream queues its arrivals and checks them from
//! the front as their answers become known.
//!
//! A `Passage` describes how an arrival was delivered, including which copy of the message it is. The model
//! uses `Answer::Unscheduled` as the answer of an abandoned admission.

use super::prelude::*;
use crate::plan::DiskOperation;
use smallvec::{SmallVec, smallvec};
use std::collections::VecDeque;

/// The most candidate windows for one stream. Beyond this, the stream is not checked until its node restarts.
const MAX_CANDIDATES: usize = 8;

/// An arrival that the reference window has not processed yet.
struct Arrival {
    sequence: u64,
    /// The first 64 bits of its digest.
    digest_word: u64,
    /// The wall time after which the transaction is spent, so that no copy of it can be valid.
    spent: WallMs,
    /// The clock at its admission.
    wall: WallMs,
    /// The highest clock reading at any admission of this incarnation so far.
    highest_wall: WallMs,
    /// Which copy it is, and how it was delivered.
    passage: Passage,
    /// The node's count of events that may have failed a batch, at the time of this arrival. If the count has
    /// risen since, this arrival's batch may have failed.
    error_count: u32,
    /// Its answer, once known. `Unscheduled` means that the caller never got a result.
    answer: Option<Answer>,
}

/// One possible state of a stream: its window and its spent time.
#[derive(Clone, Default, PartialEq, Eq)]
struct Candidate {
    window: Box<ReferenceWindow>,
    spent: WallMs,
}

impl Candidate {
    /// False if the stream has never started, or was retired.
    fn has_window(&self) -> bool {
        self.window.high().is_some()
    }

    /// Returns the verdict for the arrival, and applies it if it is admitted.
    fn observe(&mut self, arrival: &Arrival) -> VerdictKind {
        let verdict = self.window.observe(arrival.sequence, arrival.digest_word);
        if verdict.admits() {
            self.spent = self.spent.max(arrival.spent);
        }
        verdict
    }
}

/// The model of one stream's window in one incarnation.
pub(super) struct WindowModel {
    life: Life,
    /// The possible states of the stream. Empty if it is not being checked, or if its record is damaged.
    candidates: SmallVec<[Candidate; 1]>,
    /// Whether the record was damaged or misfiled at the open, so that any verdict is a violation.
    is_damaged: bool,
    /// The arrivals that are not checked yet, in admission order.
    queue: VecDeque<Arrival>,
}

/// A verdict that no candidate gives.
pub(super) struct Mismatch {
    pub(super) sequence: u64,
    pub(super) actual: VerdictKind,
    /// The verdict of the first candidate, or `None` if the record is damaged.
    pub(super) expected: Option<VerdictKind>,
}

impl WindowModel {
    /// Starts from the version of the stream's record that the open has read.
    fn from_record(life: Life, image: &RecordImage, stream: &StreamKey) -> Self {
        // A misfiled record of another stream is not this stream's window.
        let candidate = match read_record(image).filter(|stored| stored.key() == stream) {
            Some(Stored::Receiver { window, spent, .. }) => {
                Some(Candidate { window: Box::new(ReferenceWindow::read(&window)), spent })
            }
            None if *image == RecordImage::Absent => Some(Candidate::default()),
            _ => None,
        };
        let is_damaged = candidate.is_none();
        Self { life, candidates: candidate.into_iter().collect(), is_damaged, queue: VecDeque::new() }
    }

    /// A link-local window, which starts empty and is never stored or retired.
    pub(super) fn in_memory(life: Life) -> Self {
        let candidates = smallvec![Candidate::default()];
        Self { life, candidates, is_damaged: false, queue: VecDeque::new() }
    }

    /// Queues an arrival at a link-local window.
    pub(super) fn push_in_memory(&mut self, sequence: u64, digest_word: u64, passage: Passage) {
        // It is never spent, so the clock readings do not matter.
        self.queue.push_back(Arrival {
            sequence,
            digest_word,
            spent: WallMs(u64::MAX),
            wall: WallMs(0),
            highest_wall: WallMs(0),
            passage,
            error_count: 0,
            answer: None,
        });
    }

    /// Attaches an answer to the first unanswered arrival of the transaction, preferring one with the same
    /// passage.
    pub(super) fn record_answer(
        &mut self,
        sequence: u64,
        digest_word: u64,
        passage: Option<Passage>,
        answer: Answer,
    ) {
        let awaits_answer = |arrival: &Arrival| {
            arrival.answer.is_none() && (arrival.sequence, arrival.digest_word) == (sequence, digest_word)
        };
        let with_same_passage = self.queue.iter().position(|arrival| {
            // An abandoned admission has no passage. The workload only ever abandons the original copy.
            let is_same_passage =
                passage.map_or(arrival.passage.copy == 0, |passage| arrival.passage == passage);
            awaits_answer(arrival) && is_same_passage
        });
        if let Some(index) = with_same_passage.or_else(|| self.queue.iter().position(awaits_answer)) {
            self.queue[index].answer = Some(answer);
        }
    }

    /// Counts the verdicts that still wait for the result of an earlier arrival, which will never come.
    pub(super) fn skip_waiting_verdicts(&self, findings: &mut Found) {
        let waiting = self.queue.iter().filter(|arrival| matches!(arrival.answer, Some(Answer::Verdict(_))));
        waiting.for_each(|_| findings.skipped());
    }

    /// Processes the queue up to the first arrival without an answer, and stops at the first mismatch.
    /// `error_count` is the node's current error count.
    pub(super) fn check_answers(&mut self, error_count: u32, findings: &mut Found) -> Option<Mismatch> {
        while let Some(front) = self.queue.front() {
            let sequence = front.sequence;
            let digest_word = front.digest_word;
            // The `?` stops here if the front arrival has no answer yet.
            match front.answer? {
                // These leave the window unchanged.
                Answer::FailedBatch | Answer::Refused(_) => {}
                Answer::Unscheduled => {
                    // The admission was abandoned, and its batch may still be in flight and fail. Batches end
                    // in order, so wait until a later admission of the stream has the result of its batch. By
                    // then, `error_count` includes any error that failed this one.
                    let is_batch_result =
                        |answer| matches!(answer, Some(Answer::Verdict(_) | Answer::FailedBatch));
                    if !self.queue.iter().skip(1).any(|later| is_batch_result(later.answer)) {
                        return None;
                    }
                    self.apply_unanswered(error_count);
                }
                Answer::Verdict(actual) => {
                    self.retire_spent();
                    if !self.explains(sequence, digest_word, actual) {
                        // The verdict may belong to an identical copy that is further back in the queue. If
                        // such a copy has no answer yet, the `?` stops the check until it has one.
                        let has_swapped = self.swap_with_identical_copy(sequence, digest_word)?;
                        if has_swapped {
                            // Check the front arrival again, with its new answer.
                            continue;
                        }
                    }
                    // The verdict counts as skipped if the stream is no longer being checked.
                    findings.checked_if(!self.candidates.is_empty() || self.is_damaged);
                    if let Some(mismatch) = self.apply_verdict(actual) {
                        self.queue.pop_front();
                        return Some(mismatch);
                    }
                }
            }
            self.queue.pop_front();
        }
        None
    }

    /// Whether any candidate gives the `actual` verdict.
    fn explains(&self, sequence: u64, digest_word: u64, actual: VerdictKind) -> bool {
        self.candidates.iter().any(|candidate| candidate.window.classify(sequence, digest_word) == actual)
    }

    /// Corrects an answer that was attached to the wrong one of two identical arrivals. `record_answer`
    /// cannot distinguish arrivals with the same sequence, digest and passage, and their answers can come in
    /// either order.
    ///
    /// If a later copy of the front arrival has a verdict that fits the window, swaps the two answers and
    /// returns `Some(true)`. Returns `Some(false)` if no copy has one, and `None` if the search reaches a
    /// copy that has no answer yet.
    fn swap_with_identical_copy(&mut self, sequence: u64, digest_word: u64) -> Option<bool> {
        let identity = |arrival: &Arrival| (arrival.sequence, arrival.digest_word, arrival.passage);
        for later in 1..self.queue.len() {
            if identity(&self.queue[later]) != identity(&self.queue[0]) {
                continue;
            }
            match self.queue[later].answer? {
                Answer::Verdict(actual) if self.explains(sequence, digest_word, actual) => {
                    let front_answer = self.queue[0].answer.replace(Answer::Verdict(actual));
                    self.queue[later].answer = front_answer;
                    return Some(true);
                }
                _ => {}
            }
        }
        Some(false)
    }

    /// Models the retirement that precedes the front arrival's admission. A candidate that is spent by the
    /// clock of this admission is certainly retired, and becomes empty. A candidate that is spent only by a
    /// higher, earlier clock reading may have been retired, so it stays and an empty candidate is added.
    fn retire_spent(&mut self) {
        let Some(Arrival { wall, highest_wall, .. }) = self.queue.front() else { return };
        let mut may_be_retired = false;
        for candidate in self.candidates.iter_mut().filter(|candidate| candidate.has_window()) {
            if *wall > candidate.spent {
                *candidate = Candidate::default();
            } else {
                may_be_retired |= *highest_wall > candidate.spent;
            }
        }
        if may_be_retired {
            self.candidates.push(Candidate::default());
        }
        // Keep at most one empty candidate.
        let mut has_empty = false;
        self.candidates.retain(|candidate| {
            if candidate.has_window() {
                return true;
            }
            let is_first_empty = !has_empty;
            has_empty = true;
            is_first_empty
        });
    }

    /// Applies the front arrival, and keeps the candidates that give the `actual` verdict.
    fn apply_verdict(&mut self, actual: VerdictKind) -> Option<Mismatch> {
        if self.candidates.is_empty() && !self.is_damaged {
            return None;
        }
        let arrival = self.queue.front()?;
        let sequence = arrival.sequence;
        let expected =
            self.candidates.first().map(|first| first.window.classify(sequence, arrival.digest_word));
        self.candidates.retain(|candidate| candidate.observe(arrival) == actual);
        // With no candidates left, the stream is not checked until the next restart, so one mistake is
        // reported once.
        let mismatch = self.candidates.is_empty().then_some(Mismatch { sequence, actual, expected });
        // For the same reason, a damaged record is reported only for its first verdict.
        self.is_damaged = false;
        mismatch
    }

    /// Applies the front arrival, whose result is unknown. If its batch may have failed, the previous
    /// candidates remain too.
    fn apply_unanswered(&mut self, error_count: u32) {
        let may_have_failed = self.queue.front().is_some_and(|arrival| error_count != arrival.error_count);
        let candidates_if_failed = may_have_failed.then(|| self.candidates.clone());
        self.retire_spent();
        let Some(arrival) = self.queue.front() else { return };
        for candidate in &mut self.candidates {
            candidate.observe(arrival);
        }
        for candidate in candidates_if_failed.into_iter().flatten() {
            if !self.candidates.contains(&candidate) {
                self.candidates.push(candidate);
            }
        }
        if self.candidates.len() > MAX_CANDIDATES {
            self.candidates = smallvec![];
        }
    }
}

/// Compares each verdict of a durable window with its reference window.
#[derive(Default)]
pub struct Verdict {
    streams: DenseMap<RecordNumber, Option<WindowModel>>,
    /// Counts the events at each node that may have failed a batch.
    error_count: PerNode<u32>,
    /// Whether a batch may be cleaning up after a disk error. An error sets this, and the next successful
    /// directory flush clears it.
    is_failing: PerNode<bool>,
}

impl Verdict {
    /// Counts the disk operations that may have failed a batch.
    fn note_disk_operation(&mut self, node: NodeId, operation: DiskOperation, has_failed: bool) {
        let is_failing = self.is_failing.at(node);
        if has_failed {
            *is_failing = true;
            *self.error_count.at(node) += 1;
        } else if operation == DiskOperation::Remove && *is_failing {
            // After an error, a batch removes its files and only then reports its failure. Admissions that
            // arrive in between fail with it, so each removal counts as another possible failure.
            *self.error_count.at(node) += 1;
        } else if operation == DiskOperation::FlushDirectory {
            *is_failing = false;
        }
    }

    /// Queues an arrival. A stream's first arrival in each boot starts a new model of its window.
    fn queue_arrival(
        &mut self,
        node: NodeId,
        life: Life,
        stream: &StreamKey,
        arrival: Arrival,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        let entry = self.streams.at(now.record());
        let model = match entry {
            Some(model) if model.life == life => model,
            _ => {
                if let Some(earlier) = entry {
                    earlier.skip_waiting_verdicts(findings);
                }
                let image = now.view.loaded_record(node, now.numbers.name(now.record())).image;
                entry.insert(WindowModel::from_record(life, &image, stream))
            }
        };
        model.queue.push_back(arrival);
    }
}

impl Monitor for Verdict {
    reads!(World { DiskAnswered } Seen { Arrived Answered AdmissionAbandoned });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let (node, life, transaction, passage, answer) = match event {
            Event::Seen(Observed::Arrived { node, life, wall, transaction, passage, .. }) => {
                let arrival = Arrival {
                    sequence: transaction.sequence.0,
                    digest_word: DigestKey::word(&transaction.digest),
                    spent: spent(transaction),
                    wall: *wall,
                    highest_wall: now.lifespans.latest_since_boot(*node).max(*wall),
                    passage: *passage,
                    error_count: *self.error_count.at(*node),
                    answer: None,
                };
                return self.queue_arrival(*node, *life, &transaction.stream, arrival, now, findings);
            }
            Event::Seen(Observed::Answered { node, life, transaction, passage, answer, .. }) => {
                let answer = match answer {
                    // A redelivery from custody bypasses the window, so it is treated like a refusal.
                    Answer::Verdict(kind @ VerdictKind::Redelivered) => Answer::Refused(kind.id()),
                    _ => *answer,
                };
                (*node, *life, transaction, Some(*passage), answer)
            }
            Event::Seen(Observed::AdmissionAbandoned { node, life, transaction, .. }) => {
                // A batch can also fail for lack of budget, which no disk error shows.
                if now.budget.may_exceed(*node, now.view) {
                    *self.error_count.at(*node) += 1;
                }
                (*node, *life, transaction, None, Answer::Unscheduled)
            }
            Event::World(World::DiskAnswered { node, operation, error, .. }) => {
                return self.note_disk_operation(*node, *operation, error.is_some());
            }
            _ => return,
        };
        let model = self.streams.at(now.record()).as_mut().filter(|model| model.life == life);
        let Some(model) = model else { return };
        model.record_answer(transaction.sequence.0, DigestKey::word(&transaction.digest), passage, answer);
        let mismatch = model.check_answers(*self.error_count.at(node), findings);
        let Some(Mismatch { sequence, actual, expected }) = mismatch else { return };
        let stream = now.names.stream(&transaction.stream);
        let actual = actual.id();
        let expected = expected.map_or("unavailable, because its record is damaged", |kind| kind.id());
        let detail = format!("as {actual}, but earlier arrivals make it {expected}");
        findings.violation(node, format!("{node} judged {stream}#{sequence} {detail}"));
    }

    fn end(&mut self, _: &Now<'_>, findings: &mut Found) {
        let streams = self.streams.numbers().filter_map(|record| self.streams.get(record)?.as_ref());
        streams.for_each(|stream| stream.skip_waiting_verdicts(findings));
    }
}

#[cfg(test)]
#[path = "verdict_tests.rs"]
mod tests;
