//! Finds plans that pass, but in which this build delivers fewer messages than an older one, or takes longer.
//!
//! An invariant excuses a loss by rules, which can be wrong in the same way as the engine. This check needs none.
//! `experiment` tells a difference from chance, `finding` describes and shrinks one, and `tally` counts the results.

mod experiment;
mod finding;
mod tally;
mod times;

pub use experiment::{Comparison, Delivery, compare};
pub use finding::Finding;
pub use tally::DeliveryTally;
pub use times::Times;

use crate::runner::campaign::check::OlderBuild;
use crate::runner::simulate::RunSettings;
use groundhog_core::plan::dice::Dice;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use std::sync::Mutex;

/// Compares some of the runs of a nightly run, and records the results.
#[derive(Clone, Copy)]
pub struct Comparer<'a> {
    pub older: &'a OlderBuild,
    pub tally: &'a Mutex<DeliveryTally>,
    /// It compares the runs of this seed, and one in `one_in` of the others.
    pub first_seed: u64,
    pub one_in: u64,
}

impl Comparer<'_> {
    /// Does nothing unless the run has passed and is one of the sample.
    pub fn offer(&self, plan: &Plan, outcome: &Outcome, run_settings: &RunSettings) {
        let mut dice = Dice::new(plan.seed, &format!("comparison of {}", plan.scenario), 0);
        let is_sampled = plan.seed == self.first_seed || dice.below(self.one_in) == 0;
        if is_sampled && outcome.has_passed() {
            let comparison = compare(self.older, plan, outcome, run_settings);
            self.tally.lock().expect("counting does not panic").record(comparison, plan, self.older);
        }
    }
}
