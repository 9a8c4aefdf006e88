//! Checks the verdicts of one stream against a model of its replay window.
//!
//! The model must apply transactions in order of arrival, but answers can come in another order. The arrivals
//! therefore wait in a queue, and are checked from the front as their answers become known.
//!
//! The window's state is not always certain, so the model keeps every possible one as a candidate. A verdict
//! that no candidate gives is a mismatch.

use super::candidates::{Candidates, Mismatch};
use crate::invariants::prelude::*;
use std::collections::VecDeque;

/// An arrival that has not been applied to the candidates yet.
pub(super) struct Arrival {
    pub(super) sequence: u64,
    /// The first 64 bits of its digest.
    pub(super) digest_word: u64,
    /// The wall time after which the transaction is spent, so that no copy of it can be valid.
    pub(super) spent: WallMs,
    /// The wall clock at its admission.
    pub(super) wall: WallMs,
    /// The highest wall clock at any admission of this boot so far. It exceeds `wall` if the clock has been
    /// set back. That earlier admission may then have retired the stream, even if it is not spent at `wall`.
    pub(super) highest_wall: WallMs,
    pub(super) has_retention: bool,
    pub(super) passage: Passage,
    /// Whether a quota or the room in custody can refuse it, even if its stream exists.
    pub(super) is_limited: bool,
    /// The node's count of events that may have failed a batch, at the time of this arrival. If the count has
    /// risen since, this arrival's batch may have failed.
    pub(super) error_count: u32,
    /// Its answer, once known. An abandoned admission has no real answer. It is stored as `Unscheduled`,
    /// which an engine returns when it is shutting down.
    pub(super) answer: Option<Answer>,
}

/// The result of `swap_with_identical_copy`.
enum CopySearch {
    Swapped,
    /// The search has reached a copy that has no answer yet.
    AwaitsAnswer,
    NotFound,
}

/// The model of one stream's window in one boot.
pub(crate) struct WindowModel {
    pub(super) life: Life,
    candidates: Candidates,
    /// The arrivals that are not checked yet, in admission order.
    queue: VecDeque<Arrival>,
}

impl WindowModel {
    /// A durable window, which starts from the version of its record that the node read when it booted.
    pub(super) fn from_record(life: Life, image: &RecordImage, stream: &StreamKey) -> Self {
        Self { life, candidates: Candidates::from_record(image, stream), queue: VecDeque::new() }
    }

    /// A link-local window, which starts empty and is never stored or retired.
    pub(crate) fn in_memory(life: Life) -> Self {
        Self { life, candidates: Candidates::new_stream(), queue: VecDeque::new() }
    }

    pub(super) fn push(&mut self, arrival: Arrival) {
        self.queue.push_back(arrival);
    }

    /// Queues an arrival at a link-local window.
    pub(crate) fn push_in_memory(&mut self, sequence: u64, digest_word: u64, passage: Passage) {
        // It is never spent, so the clock readings do not matter.
        self.queue.push_back(Arrival {
            sequence,
            digest_word,
            spent: WallMs(u64::MAX),
            wall: WallMs(0),
            highest_wall: WallMs(0),
            has_retention: false,
            passage,
            is_limited: false,
            error_count: 0,
            answer: None,
        });
    }

    /// Attaches an answer to the first unanswered arrival of the transaction, preferring one with the same
    /// passage.
    pub(crate) fn record_answer(
        &mut self,
        sequence: u64,
        digest_word: u64,
        passage: Option<Passage>,
        answer: Answer,
    ) {
        let is_copy = |arrival: &Arrival| (arrival.sequence, arrival.digest_word) == (sequence, digest_word);
        let awaits_answer = |arrival: &Arrival| arrival.answer.is_none() && is_copy(arrival);
        let with_same_passage = self.queue.iter().position(|arrival| {
            // `passage` is `None` for an abandoned admission. The workload abandons only the original copy
            // and mail from the relay inbox.
            let can_be_abandoned = arrival.passage.copy == 0 || arrival.passage.is_from_inbox();
            let is_same_passage = passage.map_or(can_be_abandoned, |passage| arrival.passage == passage);
            awaits_answer(arrival) && is_same_passage
        });
        let Some(index) = with_same_passage.or_else(|| self.queue.iter().position(awaits_answer)) else {
            return;
        };
        self.queue[index].answer = Some(answer);
        // If both of those were waiting, the wrong one may have been taken for the abandoned one.
        let is_mistaken = |arrival: &Arrival| {
            is_copy(arrival)
                && Some(arrival.passage) == passage
                && matches!(arrival.answer, Some(Answer::Unscheduled))
        };
        if with_same_passage.is_none()
            && let Some(mistaken) = self.queue.iter().position(is_mistaken)
        {
            self.queue[index].answer = self.queue[mistaken].answer.replace(answer);
        }
    }

    /// Counts the queued verdicts as skipped. They wait for an earlier arrival's answer, which will never
    /// come.
    pub(crate) fn skip_waiting_verdicts(&self, findings: &mut Found) {
        let waiting = self.queue.iter().filter(|arrival| matches!(arrival.answer, Some(Answer::Verdict(_))));
        waiting.for_each(|_| findings.skipped());
    }

    /// Processes the queue up to the first arrival without an answer, and stops at the first mismatch.
    /// `error_count` is the current value of the count in `Arrival::error_count`.
    pub(crate) fn check_answers(&mut self, error_count: u32, findings: &mut Found) -> Option<Mismatch> {
        while let Some(front) = self.queue.front()
            && let Some(answer) = front.answer
        {
            match answer {
                // A failed batch is rolled back, and a refusal changes nothing.
                Answer::FailedBatch | Answer::Refused(_) => {}
                Answer::Unscheduled => {
                    // The admission was abandoned. Only the error count shows whether its batch may have
                    // failed, so wait until that batch has ended.
                    if !self.has_front_batch_ended() {
                        return None;
                    }
                    self.candidates.apply_abandoned(front, error_count != front.error_count);
                }
                Answer::Verdict(actual) => {
                    if actual.admits() && front.is_limited {
                        // The window comes before the quota, so a copy that follows an admitted one never reaches it.
                        match self.swap_with_identical_copy(|_, answer| is_over_rate(answer)) {
                            CopySearch::Swapped => continue,
                            CopySearch::AwaitsAnswer => return None,
                            CopySearch::NotFound => {}
                        }
                    }
                    let front = &self.queue[0];
                    self.candidates.retire_spent(front);
                    let is_allowed = self.candidates.allows(front, actual);
                    // If the candidates disagree, even a refusal that fits may belong to a later copy.
                    if !is_allowed || (!actual.admits() && self.candidates.may_admit(front)) {
                        let fits =
                            |model: &Self, answer| model.fits_front(answer, /* must_admit */ is_allowed);
                        match self.swap_with_identical_copy(fits) {
                            // Check the front arrival again, with its new answer.
                            CopySearch::Swapped => continue,
                            CopySearch::AwaitsAnswer => return None,
                            CopySearch::NotFound => {}
                        }
                    }
                    // The verdict counts as skipped if the model has lost track of the window, after a
                    // mismatch or too many candidates.
                    findings.checked_if(self.candidates.is_being_checked());
                    if let Some(mismatch) = self.candidates.apply_verdict(&self.queue[0], actual) {
                        self.queue.pop_front();
                        return Some(mismatch);
                    }
                }
            }
            self.queue.pop_front();
        }
        None
    }

    /// Whether the batch of the front arrival has certainly ended, so that the node's error count includes
    /// any error that failed it. Batches end in order, so the result of a later arrival's batch proves this.
    fn has_front_batch_ended(&self) -> bool {
        let mut later_answers = self.queue.iter().skip(1).map(|later| later.answer);
        later_answers.any(|answer| matches!(answer, Some(Answer::Verdict(_) | Answer::FailedBatch)))
    }

    /// Corrects an answer that was attached to the wrong one of two identical arrivals. `record_answer`
    /// cannot distinguish arrivals with the same sequence, digest and passage, and their answers can come in
    /// either order.
    ///
    /// If a later copy of the front arrival has an answer that `fits`, swaps the two answers.
    fn swap_with_identical_copy(&mut self, fits: impl Fn(&Self, Answer) -> bool) -> CopySearch {
        let identity = |arrival: &Arrival| (arrival.sequence, arrival.digest_word, arrival.passage);
        for later in 1..self.queue.len() {
            if identity(&self.queue[later]) != identity(&self.queue[0]) {
                continue;
            }
            let Some(answer) = self.queue[later].answer else { return CopySearch::AwaitsAnswer };
            if fits(self, answer) {
                self.queue[later].answer = self.queue[0].answer.replace(answer);
                return CopySearch::Swapped;
            }
        }
        CopySearch::NotFound
    }

    /// Whether the front arrival can have this answer. With `must_admit`, a refusal does not count.
    fn fits_front(&self, answer: Answer, must_admit: bool) -> bool {
        match answer {
            Answer::Verdict(verdict) => {
                (verdict.admits() || !must_admit) && self.candidates.allows(&self.queue[0], verdict)
            }
            // A limit refuses whatever the window holds. The verdict is then checked at the later copy.
            Answer::Refused(_) => !must_admit && self.queue[0].is_limited,
            Answer::FailedBatch | Answer::Unscheduled => false,
        }
    }
}

fn is_over_rate(answer: Answer) -> bool {
    matches!(answer, Answer::Refused("message-rate-exhausted" | "byte-rate-exhausted"))
}
