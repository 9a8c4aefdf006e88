//! `streams/verdict`: every verdict matches a reference window that sees only the arrivals.
//!
//! A reference window of each stream reads arrivals (sequence and digest: no timestamp, no relay, no other stream) in
//! the order of admission, with the outcome that each was answered with. A failed or refused admission never was. After
//! a restart the reference begins from what the open has read. An
//! abandoned admission is in the window, unless a disk error may have failed its batch: then both may be true, until a
//! verdict tells.
//!
//! A stream begins anew with a transaction that arrives when all that it accepted is spent by the clock at that admission.
//! Where only the clock of another admission was past that, both may be true.

use super::prelude::*;
use crate::plan::DiskOperation;
use smallvec::{SmallVec, smallvec};
use std::collections::VecDeque;

/// States that a stream may be in at once; beyond these it is no longer judged until its node's next life.
const MOST_CANDIDATES: usize = 8;

struct Arrival {
    sequence: u64,
    word: u64,
    /// When it is spent.
    spent: WallMs,
    /// The clock at its admission.
    wall: WallMs,
    /// The latest reading at an admission of this life so far.
    latest: WallMs,
    passage: Passage,
    errors: u32,
    /// How it ended, where that is known; nobody was told of what was not scheduled.
    answer: Option<Answer>,
}

/// A window that a stream may have, and when all in it is spent.
#[derive(Clone, Default, PartialEq, Eq)]
struct Candidate {
    window: Box<ReferenceWindow>,
    spent: WallMs,
}

impl Candidate {
    fn is_retained(&self) -> bool {
        self.window.high().is_some()
    }

    fn observe(&mut self, arrival: &Arrival) -> VerdictKind {
        let verdict = self.window.observe(arrival.sequence, arrival.word);
        if verdict.admits() {
            self.spent = self.spent.max(arrival.spent);
        }
        verdict
    }
}

/// One window over the arrivals that it judged.
pub(super) struct Stream {
    life: Life,
    /// What the stream may be; none when it is not judged.
    candidates: SmallVec<[Candidate; 1]>,
    /// The record was there and not whole: nothing may be judged by it.
    torn: bool,
    queue: VecDeque<Arrival>,
}

/// A verdict that no candidate gives.
pub(super) struct Mismatch {
    pub(super) sequence: u64,
    pub(super) told: VerdictKind,
    pub(super) expected: Option<VerdictKind>,
}

impl Stream {
    fn begin(life: Life, image: &RecordImage, of: &StreamKey) -> Self {
        // What is filed under the name of another stream is not this stream's window.
        let candidate = match read_record(image).filter(|read| read.key() == of) {
            Some(Stored::Receiver { window, spent, .. }) => {
                Some(Candidate { window: Box::new(ReferenceWindow::read(&window)), spent })
            }
            None if *image == RecordImage::Absent => Some(Candidate::default()),
            _ => None,
        };
        let torn = candidate.is_none();
        Self { life, candidates: candidate.into_iter().collect(), torn, queue: VecDeque::new() }
    }

    /// A window that is never written and begins empty; nothing in it is ever spent.
    pub(super) fn unwritten(life: Life) -> Self {
        let candidates = smallvec![Candidate::default()];
        Self { life, candidates, torn: false, queue: VecDeque::new() }
    }

    /// A transaction comes to a window that nothing makes forget.
    pub(super) fn comes(&mut self, sequence: u64, word: u64, passage: Passage) {
        let (spent, wall, latest) = (WallMs(u64::MAX), WallMs(0), WallMs(0));
        let (errors, answer) = (0, None);
        self.queue.push_back(Arrival { sequence, word, spent, wall, latest, passage, errors, answer });
    }

    /// Notes how an arrival ended: the first open one of this passage, or else of this transaction.
    pub(super) fn ended(&mut self, sequence: u64, word: u64, passage: Option<Passage>, answer: Answer) {
        let is_open = |arrival: &Arrival| {
            arrival.answer.is_none() && (arrival.sequence, arrival.word) == (sequence, word)
        };
        let exact = self.queue.iter().position(|arrival| {
            // A caller that gives up is the workload's, and gives up the first copy.
            let passes = passage.map_or(arrival.passage.copy == 0, |passage| arrival.passage == passage);
            is_open(arrival) && passes
        });
        if let Some(place) = exact.or_else(|| self.queue.iter().position(is_open)) {
            self.queue[place].answer = Some(answer);
        }
    }

    /// Counts the verdicts that still wait for the result of an earlier arrival, which will never come.
    pub(super) fn skip_waiting(&self, found: &mut Found) {
        let waiting = self.queue.iter().filter(|arrival| matches!(arrival.answer, Some(Answer::Verdict(_))));
        waiting.for_each(|_| found.skipped());
    }

    /// Judges every arrival whose ending, and whose predecessors' endings, are known.
    pub(super) fn judge(&mut self, errors: u32, found: &mut Found) -> Option<Mismatch> {
        while let Some(front) = self.queue.front() {
            let (sequence, word) = (front.sequence, front.word);
            match front.answer? {
                Answer::FailedBatch | Answer::Refused(_) => {}
                Answer::Unscheduled => {
                    // Whether its batch failed is settled once a later transition of the stream has its result.
                    let settles = |answer| matches!(answer, Some(Answer::Verdict(_) | Answer::FailedBatch));
                    if !self.queue.iter().skip(1).any(|later| settles(later.answer)) {
                        return None;
                    }
                    self.take_untold(errors);
                }
                Answer::Verdict(told) => {
                    self.forget();
                    if !self.explains(sequence, word, told) && self.twins_may_explain(sequence, word)? {
                        continue;
                    }
                    found.checked_if(!self.candidates.is_empty() || self.torn);
                    if let Some(mismatch) = self.take(told) {
                        self.queue.pop_front();
                        return Some(mismatch);
                    }
                }
            }
            self.queue.pop_front();
        }
        None
    }

    fn explains(&self, sequence: u64, word: u64, told: VerdictKind) -> bool {
        self.candidates.iter().any(|candidate| candidate.window.classify(sequence, word) == told)
    }

    /// Copies that nothing tells apart may have been answered in another order: exchanges endings with one that fits.
    /// `None` while one of them has no ending yet.
    fn twins_may_explain(&mut self, sequence: u64, word: u64) -> Option<bool> {
        let told_apart_by = |arrival: &Arrival| (arrival.sequence, arrival.word, arrival.passage);
        for later in 1..self.queue.len() {
            if told_apart_by(&self.queue[later]) != told_apart_by(&self.queue[0]) {
                continue;
            }
            match self.queue[later].answer? {
                Answer::Verdict(told) if self.explains(sequence, word, told) => {
                    let mine = self.queue[0].answer.replace(Answer::Verdict(told));
                    self.queue[later].answer = mine;
                    return Some(true);
                }
                _ => {}
            }
        }
        Some(false)
    }

    /// What is spent at the admission of the first arrival is forgotten, and may be where only an earlier admission of the
    /// node was past it.
    fn forget(&mut self) {
        let Some(Arrival { wall, latest, .. }) = self.queue.front() else { return };
        let mut may_be_forgotten = false;
        for candidate in self.candidates.iter_mut().filter(|candidate| candidate.is_retained()) {
            if *wall > candidate.spent {
                *candidate = Candidate::default();
            } else {
                may_be_forgotten |= *latest > candidate.spent;
            }
        }
        if may_be_forgotten {
            self.candidates.push(Candidate::default());
        }
        let mut forgotten = 0;
        self.candidates.retain(|candidate| {
            forgotten += u32::from(!candidate.is_retained());
            candidate.is_retained() || forgotten == 1
        });
    }

    fn take(&mut self, told: VerdictKind) -> Option<Mismatch> {
        if self.candidates.is_empty() && !self.torn {
            return None;
        }
        let arrival = self.queue.front()?;
        let sequence = arrival.sequence;
        let expected = self.candidates.first().map(|first| first.window.classify(sequence, arrival.word));
        self.candidates.retain(|candidate| candidate.observe(arrival) == told);
        // Once it is told the stream is not judged until the next life, so that one slip is one violation.
        let mismatch = self.candidates.is_empty().then_some(Mismatch { sequence, told, expected });
        self.torn = false;
        mismatch
    }

    fn take_untold(&mut self, errors: u32) {
        let may_have_failed = self.queue.front().is_some_and(|arrival| errors != arrival.errors);
        let without = may_have_failed.then(|| self.candidates.clone());
        self.forget();
        let Some(arrival) = self.queue.front() else { return };
        for candidate in &mut self.candidates {
            candidate.observe(arrival);
        }
        for candidate in without.into_iter().flatten() {
            if !self.candidates.contains(&candidate) {
                self.candidates.push(candidate);
            }
        }
        if self.candidates.len() > MOST_CANDIDATES {
            self.candidates = smallvec![];
        }
    }
}

/// See the module.
#[derive(Default)]
pub struct Verdict {
    streams: Each<RecordNumber, Option<Stream>>,
    errors: PerNode<u32>,
    /// Whether a disk error has occurred since the last directory flush.
    is_failing: PerNode<bool>,
}

impl Monitor for Verdict {
    reads!(World { DiskAnswered } Seen { Arrived Answered AdmissionAbandoned });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let (node, life, transaction, passage, answer) = match event {
            Event::Seen(Seen::Arrived { node, life, wall, transaction, passage, .. }) => {
                let state = self.streams.at(now.record());
                let state = match state {
                    Some(state) if state.life == *life => state,
                    _ => {
                        if let Some(earlier) = state {
                            earlier.skip_waiting(found);
                        }
                        let image = now.view.loaded_record(*node, now.numbers.name(now.record())).image;
                        state.insert(Stream::begin(*life, &image, &transaction.stream))
                    }
                };
                return state.queue.push_back(Arrival {
                    sequence: transaction.sequence.0,
                    word: DigestKey::word(&transaction.digest),
                    spent: spent(transaction),
                    wall: *wall,
                    latest: now.lifespans.latest_since_boot(*node).max(*wall),
                    passage: *passage,
                    errors: *self.errors.at(*node),
                    answer: None,
                });
            }
            Event::Seen(Seen::Answered { node, life, transaction, passage, answer, .. }) => {
                let answer = match answer {
                    // The window was not asked.
                    Answer::Verdict(kind @ VerdictKind::Redelivered) => Answer::Refused(kind.id()),
                    _ => *answer,
                };
                (*node, *life, transaction, Some(*passage), answer)
            }
            Event::Seen(Seen::AdmissionAbandoned { node, life, transaction, .. }) => {
                // A batch can also fail for lack of budget, which no disk error shows.
                *self.errors.at(*node) += u32::from(now.budget.may_exceed(*node, now.view));
                (*node, *life, transaction, None, Answer::Unscheduled)
            }
            Event::World(World::DiskAnswered { node, error: Some(_), .. }) => {
                *self.is_failing.at(*node) = true;
                return *self.errors.at(*node) += 1;
            }
            // A batch fails only after removing its files, so it also undoes what arrived after the error.
            Event::World(World::DiskAnswered { node, operation: DiskOperation::Remove, .. }) => {
                return *self.errors.at(*node) += u32::from(*self.is_failing.at(*node));
            }
            Event::World(World::DiskAnswered { node, operation: DiskOperation::FlushDirectory, .. }) => {
                return *self.is_failing.at(*node) = false;
            }
            _ => return,
        };
        let state = self.streams.at(now.record()).as_mut().filter(|state| state.life == life);
        let Some(state) = state else { return };
        state.ended(transaction.sequence.0, DigestKey::word(&transaction.digest), passage, answer);
        let Some(Mismatch { sequence, told, expected }) = state.judge(*self.errors.at(node), found) else {
            return;
        };
        let (stream, told) = (now.names.stream(&transaction.stream), told.id());
        let expected = expected.map_or("unavailable, because its record is damaged", |kind| kind.id());
        let saw = format!("as {told}, but earlier arrivals make it {expected}");
        found.broken(node, format!("{node} judged {stream}#{sequence} {saw}"));
    }

    fn end(&mut self, _: &Now<'_>, found: &mut Found) {
        let streams = self.streams.numbers().filter_map(|record| self.streams.get(record)?.as_ref());
        streams.for_each(|stream| stream.skip_waiting(found));
    }
}

#[cfg(test)]
#[path = "verdict_tests.rs"]
mod tests;
