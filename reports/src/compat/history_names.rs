//! The released names of the types and methods in [`crate::history`].

pub use crate::history::{
    FailurePeriod as Trouble, NightlyRun as Night, RecordedFailure as Seen, ScenarioResults as OfScenario,
};

#[doc(hidden)]
impl Night {
    #[deprecated(note = "use `short_commit`")]
    pub fn commit_words(&self) -> &str {
        self.short_commit()
    }
}
