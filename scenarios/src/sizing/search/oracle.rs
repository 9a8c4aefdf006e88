//! What a search asks of the code that runs its trials.

use super::{Boundary, Goal, Reading, WorstCase};
use serde::Serialize;

/// The part of the search that a trial belongs to. Confirmations have longer runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    Search,
    Confirm,
    /// The long run of an answer. In JSON it counts as a confirmation.
    #[serde(rename = "confirm")]
    Long,
}

/// Whether a trial has had the messages to decide its requirements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// It had nothing to measure, so its verdict says nothing.
    None,
    /// Its messages meet the requirements, but are too few for a proof.
    Weak,
    Enough,
}

/// Runs the trials of a search.
pub trait Oracle {
    type Error;

    /// Whether each value meets the requirements.
    fn test(&mut self, values: &[i64], phase: Phase, goal: Goal) -> Result<Vec<bool>, Self::Error>;

    /// What the most thorough trial of `value` measured. `None` if that says nothing about the distance to
    /// the answer, such as a count of 0.
    fn reading(&self, value: i64) -> Option<Reading>;

    /// What the most thorough trial of `value` rests on.
    fn support(&self, _value: i64) -> Support {
        Support::Enough
    }

    /// If the varied key is a limit: the peak use of it in the most thorough trial of `value`.
    fn peak_use(&self, value: i64) -> Option<i64>;

    /// The hardest value that the gauges of passing trials expect to pass, if `boundary` includes it.
    fn estimate(&mut self, _boundary: Boundary) -> Option<i64> {
        None
    }

    /// Whether every requirement allows a share of the messages to fail.
    fn allows_losses(&self) -> bool {
        false
    }

    /// Whether a trial of `value` has failed by more than noise can explain.
    fn fails_clearly(&self, value: i64) -> bool;

    /// Describes how the good value passed, if the bad one failed a worst-case requirement. Otherwise no
    /// safety margin is needed.
    fn worst_case(&self, boundary: Boundary) -> Option<WorstCase>;

    /// Tests each value in a long run, and returns those that fail.
    fn misses_long_run(&mut self, _values: &[i64]) -> Result<Vec<i64>, Self::Error> {
        Ok(Vec::new())
    }

    /// Makes later trials long enough to show why `value` failed its long run.
    fn lengthen_trials(&mut self, _value: i64) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Whether the trials so far fail because of a limit that no value of the varied key relieves.
    fn is_bound_by_other_limit(&self) -> bool {
        false
    }

    /// Whether the runs of `value` are so large that another proof is not worth a small gain.
    fn has_large_runs(&self, _value: i64) -> bool {
        false
    }

    /// Whether time is so short that the search should confirm what it has.
    fn must_hurry(&self) -> bool {
        false
    }

    /// Receives the state of the search before each trial.
    fn set_outlook(&mut self, _outlook: Outlook) {}
}

/// The state of a running search.
#[derive(Clone, Copy, Debug, Default)]
pub struct Outlook {
    pub bracket: Option<Boundary>,
    /// An estimate of the trials before the confirmation.
    pub search_trials_left: u32,
}
