//! The states that one stream's window can be in, given the admissions so far.
//!
//! There is usually one candidate. In two cases the state is ambiguous, and both candidates are kept until a
//! verdict rules one out:
//!
//! - An abandoned admission's result is never observed. It still takes effect, unless a disk error has failed
//!   its batch or a limit has refused it.
//! - Once an admission has read a time at which the stream was spent, it may or may not have been retired. If it was
//!   not, its next transaction is `first` too, but the window keeps what it has, in case the clock is set back.

use super::window_model::Arrival;
use crate::invariants::prelude::*;

/// The most candidate windows for one stream. Beyond this, the stream is not checked until its node restarts.
const MAX_CANDIDATES: usize = 8;

/// The same for the candidates that differ only in how often the stream was retired, which each new sequence can add.
const MAX_RENEWED_CANDIDATES: usize = 64;

#[derive(Clone, Default, PartialEq, Eq)]
struct Candidate {
    window: Box<ReferenceWindow>,
    /// The wall time after which no copy of an admitted transaction is valid, so the stream can be retired.
    spent: WallMs,
}

impl Candidate {
    /// False if the stream has never started, or was retired.
    fn has_window(&self) -> bool {
        self.window.high().is_some()
    }

    /// Returns the verdict for the arrival, without changing the window.
    fn classify(&self, arrival: &Arrival) -> VerdictKind {
        if arrival.wall > self.spent {
            VerdictKind::First
        } else {
            self.window.classify(arrival.sequence, arrival.digest_word)
        }
    }

    /// Returns the verdict for the arrival, and applies it if it is admitted.
    fn observe(&mut self, arrival: &Arrival) -> VerdictKind {
        let verdict = self.classify(arrival);
        if verdict.admits() {
            self.window.observe(arrival.sequence, arrival.digest_word);
            self.spent = self.spent.max(arrival.spent);
        }
        verdict
    }
}

/// A verdict that no candidate gives.
pub(crate) struct Mismatch {
    pub(crate) sequence: u64,
    pub(crate) actual: VerdictKind,
    /// The verdict of the first candidate, or `None` if the record is damaged.
    pub(crate) expected: Option<VerdictKind>,
}

pub(super) struct Candidates {
    /// Empty if the stream is no longer being checked, or if its record is damaged.
    states: SmallVec<Candidate, 1>,
    /// Whether the record was damaged or misfiled when the node booted, so that any verdict is a violation.
    is_damaged: bool,
}

impl Candidates {
    /// Starts from the version of the stream's record that the node read when it booted.
    pub(super) fn from_record(image: &RecordImage, stream: &StreamKey) -> Self {
        // A misfiled record of another stream is not this stream's window.
        let candidate = match read_record(image).filter(|stored| stored.key() == stream) {
            Some(Stored::Receiver { window, spent, .. }) => {
                Some(Candidate { window: Box::new(ReferenceWindow::read(&window)), spent })
            }
            None if *image == RecordImage::Absent => Some(Candidate::default()),
            _ => None,
        };
        // There is no candidate if the record exists but is not a valid window of this stream.
        let is_damaged = candidate.is_none();
        Self { states: candidate.into_iter().collect(), is_damaged }
    }

    /// Starts from a stream that has admitted nothing.
    pub(super) fn new_stream() -> Self {
        Self { states: SmallVec::from([Candidate::default()]), is_damaged: false }
    }

    /// False after a mismatch, and after the stream has had too many candidates.
    pub(super) fn is_being_checked(&self) -> bool {
        !self.states.is_empty() || self.is_damaged
    }

    /// Whether any candidate gives this verdict for the arrival.
    pub(super) fn allows(&self, arrival: &Arrival, verdict: VerdictKind) -> bool {
        self.states.iter().any(|candidate| candidate.classify(arrival) == verdict)
    }

    /// Whether any candidate admits the arrival.
    pub(super) fn may_admit(&self, arrival: &Arrival) -> bool {
        self.states.iter().any(|candidate| candidate.classify(arrival).admits())
    }

    /// Models the retirement that precedes the arrival's admission. A spent candidate is certainly retired if its
    /// window is in the way, or if there is no retention. Any other that is or was spent may have been retired, so it
    /// stays and an empty candidate is added.
    pub(super) fn retire_spent(&mut self, arrival: &Arrival) {
        let mut may_be_retired = false;
        for candidate in self.states.iter_mut().filter(|candidate| candidate.has_window()) {
            let is_in_the_way = || !candidate.window.classify(arrival.sequence, arrival.digest_word).admits();
            if arrival.wall > candidate.spent && (!arrival.has_retention || is_in_the_way()) {
                *candidate = Candidate::default();
            } else {
                may_be_retired |= arrival.highest_wall > candidate.spent;
            }
        }
        if may_be_retired {
            self.states.push(Candidate::default());
        }
        self.keep_one_empty_candidate();
    }

    fn keep_one_empty_candidate(&mut self) {
        let mut has_empty = false;
        self.states.retain(|candidate| {
            if candidate.has_window() {
                return true;
            }
            let is_first_empty = !has_empty;
            has_empty = true;
            is_first_empty
        });
    }

    /// Applies the arrival, and keeps the candidates that give the `actual` verdict. A mismatch ends the
    /// checking of the stream until the next restart, so that one mistake is reported once.
    pub(super) fn apply_verdict(&mut self, arrival: &Arrival, actual: VerdictKind) -> Option<Mismatch> {
        if !self.is_being_checked() {
            return None;
        }
        let expected = self.states.first().map(|first| first.classify(arrival));
        self.states.retain_mut(|candidate| candidate.observe(arrival) == actual);
        // A damaged record, too, is reported only for its first verdict.
        self.is_damaged = false;
        let mismatch =
            self.states.is_empty().then_some(Mismatch { sequence: arrival.sequence, actual, expected });
        // Older candidates become equal first, as their differences leave the window.
        self.states.dedup();
        if self.states.len() > MAX_RENEWED_CANDIDATES {
            self.states = SmallVec::new();
        }
        mismatch
    }

    /// Applies an abandoned admission. A candidate also remains as it was if the admission may have failed or been
    /// refused.
    pub(super) fn apply_abandoned(&mut self, arrival: &Arrival, may_have_failed: bool) {
        let mut without_effect = if may_have_failed { self.states.clone() } else { SmallVec::new() };
        self.retire_spent(arrival);
        for candidate in &mut self.states {
            // A new stream needs room in the table and in its introducer's share.
            if arrival.is_limited || candidate.classify(arrival) == VerdictKind::First {
                without_effect.push(candidate.clone());
            }
            candidate.observe(arrival);
        }
        for candidate in without_effect {
            if !self.states.contains(&candidate) {
                self.states.push(candidate);
            }
        }
        if self.states.len() > MAX_CANDIDATES {
            self.states = SmallVec::new();
        }
    }
}
