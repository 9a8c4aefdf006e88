//! Finds the first event whose encoding differs between two runs, to locate nondeterminism.
//!
//! A checkpoint is a short hash of all events so far, taken every [`CHECKPOINT_EVENTS`] events.
//! [`first_differing_interval`] compares checkpoints to narrow the search to one interval, and [`Lockstep`]
//! then compares single events.

use super::fingerprint::CHECKPOINT_EVENTS;
use super::observer::Line;
use crate::units::{Life, NodeId, SimTime};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// One recorded event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedEvent {
    /// Its index in the run, from 0.
    pub index: u64,
    /// True simulated time.
    pub at: SimTime,
    /// The node that the event names, or else the node of the running task.
    pub node: Option<NodeId>,
    /// The node's incarnation, if known.
    pub life: Option<Life>,
    /// The running task, or what the world was handling if there was none.
    pub task: String,
    /// Its encoding.
    pub encoded: Vec<u8>,
    /// Its line in a timeline.
    pub line: String,
}

impl RecordedEvent {
    /// Makes an owned copy of a timeline line.
    pub fn of(line: &Line<'_>) -> Self {
        let (node, life) = line.place();
        let Line { index, at, doer: actor, encoded, text, .. } = *line;
        Self { index, at, node, life, task: actor.task(), encoded: encoded.to_vec(), line: text.to_owned() }
    }
}

/// The first event that differs between two runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// Its index in both runs, from 0.
    pub index: u64,
    /// The event in the first run, or `None` if that run had ended.
    pub left: Option<RecordedEvent>,
    /// The event in the second run, or `None` if that run had ended.
    pub right: Option<RecordedEvent>,
}

/// The range of event indices in which two runs first differ, or `None` if their checkpoints are equal. Each
/// checkpoint covers all earlier events, so the first unequal one gives the range.
pub fn first_differing_interval(left: &[[u8; 8]], right: &[[u8; 8]]) -> Option<Range<u64>> {
    let equal_checkpoints = left.iter().zip(right).take_while(|(left, right)| left == right).count();
    if equal_checkpoints == left.len().max(right.len()) {
        return None;
    }
    let first_event = equal_checkpoints as u64 * CHECKPOINT_EVENTS;
    Some(first_event..first_event + CHECKPOINT_EVENTS)
}

/// Compares the events of a run in progress (left) with the recorded events of another run (right).
#[derive(Debug)]
pub struct Lockstep<E> {
    right_events: E,
    divergence: Option<Divergence>,
}

impl<E: Iterator<Item = RecordedEvent>> Lockstep<E> {
    /// Creates a comparison with the other run's events, which must be in order.
    pub const fn beside(right_events: E) -> Self {
        Self { right_events, divergence: None }
    }

    /// Compares this run's next event, and returns whether the runs are still equal. Comparison stops at the
    /// first difference.
    pub fn event(&mut self, line: &Line<'_>) -> bool {
        if self.divergence.is_some() {
            return false;
        }
        let right = self.right_events.next();
        if right.as_ref().is_some_and(|right| right.encoded == line.encoded) {
            return true;
        }
        self.divergence = Some(Divergence { index: line.index, left: Some(RecordedEvent::of(line)), right });
        false
    }

    /// Ends the comparison, and returns the first difference, if any.
    #[must_use]
    pub fn end(mut self) -> Option<Divergence> {
        self.divergence.or_else(|| {
            // All events so far were equal, but the other run may have more.
            let right = self.right_events.next()?;
            Some(Divergence { index: right.index, left: None, right: Some(right) })
        })
    }
}
