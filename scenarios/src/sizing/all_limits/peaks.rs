//! Measures the peak of each limit, with and without the faults and floods of the scenario.

use super::advice;
use super::study::{Runs, Stop, Study, too_short};
use super::variant::Variant;
use crate::input::short_runs;
use crate::input::steady_state::{self, Lengths};
use crate::requirements::requirement::Check;
use crate::sizing::experiment::scenario_of;
use crate::sizing::limit::SizedLimit;
use crate::sizing::rise;
use crate::sizing::runs::Runner;
use groundhog_core::plan::cycles::Load;
use std::ops::Range;

impl Study<'_> {
    /// Raises the peak of each limit to its use in these seeds.
    pub fn measure(&mut self, runner: &Runner<'_>, seeds: Range<u64>) -> Result<(), Stop> {
        let target = self.target(&[])?;
        // The plan of the first seed has been inspected already.
        for offset in seeds.clone().filter(|offset| *offset > 0) {
            self.inspect(&target.plan(self.first_seed() + offset, &[]));
        }
        if self.has_flood {
            self.settle_flood_defences(runner, &seeds)?;
        }
        let runs = self.run_raising_ungauged(runner, seeds.clone())?;
        self.observe(&runs);
        if !self.has_flood {
            self.observe_without_faults(runner, &seeds)?;
        }
        self.note_evictions(&runs.metrics);
        rise::estimate(&mut self.limits, &runs.scenario);
        advice::recommend(&mut self.limits, &self.scenario);
        self.measured_seeds += runs.seeds;
        self.resolve_requirements(&runs.metrics)?;
        self.measured = Some(runs);
        Ok(())
    }

    /// Sizes the limits that confine a flood in runs without it.
    fn settle_flood_defences(&mut self, runner: &Runner<'_>, seeds: &Range<u64>) -> Result<(), Stop> {
        let is_defence = |limit: &&mut SizedLimit| limit.facts.confines_floods;
        self.limits.iter_mut().filter(is_defence).for_each(|limit| limit.is_settled = false);
        self.observe_variant(runner, seeds, Variant::WithoutFloods)?;
        self.observe_without_faults(runner, seeds)?;
        self.limits.iter_mut().filter(is_defence).for_each(|limit| limit.is_settled = true);
        advice::recommend(&mut self.limits, &self.scenario);
        Ok(())
    }

    fn observe_without_faults(&mut self, runner: &Runner<'_>, seeds: &Range<u64>) -> Result<(), Stop> {
        if let Some(calm) = self.even_run.clone() {
            runner.progress.describe("counting the senders".to_owned());
            let own = Lengths::of(&Load::of(scenario_of(&self.target(&[])?)));
            let lengths = std::mem::replace(&mut self.lengths, calm.settings(own, /* is_even */ true));
            let of_senders = self.limits.iter().filter(|limit| limit.holds_senders());
            let checks = Vec::from_iter(of_senders.filter_map(SizedLimit::gauge).map(Check::on_peak));
            let covering = steady_state::covering_lengths(
                &Load::of(scenario_of(&self.target(&self.lifted())?)),
                &checks,
            );
            self.lengths = calm.settings(covering, /* is_even */ true);
            let runs = self.run_seeds(runner, &self.lifted(), seeds.start..seeds.start + 1, Variant::Calm);
            self.lengths = lengths;
            let runs = runs?;
            if let Some(doubt) = short_runs::uncovered_without_faults(&runs.scenario, &checks) {
                return Err(too_short(&doubt));
            }
            self.observe(&runs);
        }
        if self.has_faults {
            self.observe_variant(runner, seeds, Variant::Calm)?;
        }
        Ok(())
    }

    fn observe_variant(
        &mut self,
        runner: &Runner<'_>,
        seeds: &Range<u64>,
        variant: Variant,
    ) -> Result<(), Stop> {
        let removed = if variant == Variant::Calm { "faults" } else { "floods" };
        runner.progress.describe(format!("measuring the peaks without {removed}"));
        let runs = self.run_seeds(runner, &self.lifted(), seeds.clone(), variant)?;
        self.observe(&runs);
        Ok(())
    }

    fn observe(&mut self, runs: &Runs) {
        for limit in self.limits.iter_mut().filter(|limit| !limit.is_settled) {
            limit.observe(&runs.metrics, &runs.series);
        }
    }
}
