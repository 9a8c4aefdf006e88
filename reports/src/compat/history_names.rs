//! The released names of the types in [`crate::history`].

pub use crate::history::{
    FailurePeriod as Trouble, NightlyRun as Night, RecordedFailure as Seen, ScenarioResults as OfScenario,
};
