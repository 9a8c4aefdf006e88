//! Decides which seeds of a target must meet the requirements of its file, and whether they can show that.

use super::Target;
use crate::input::samples::Samples;
use crate::input::{invented_senders, short_runs, steady_state, traffic_log};
use crate::process::print::text;
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::{Check, Requirement};
use groundhog_core::plan::dice::Dice;
use groundhog_reports::text::one_line;
use groundhog_sim::plan::Plan;
use std::slice::from_ref;

/// Swarm testing would otherwise leave hardly a seed of a nightly run as its scenario describes it.
const PLAIN_ONE_IN: u64 = 4;

impl Target {
    /// Makes campaigns check the requirements, except those that the command line has `given` for a single seed.
    pub fn check_requirements(&mut self, given: &[Requirement]) {
        let is_given = |requirement: &Requirement| given.iter().any(|other| other.text == requirement.text);
        self.requirements.of_each_seed.retain(|requirement| !is_given(requirement));
        self.checks_requirements = true;
    }

    /// Prints the requirements that do not apply, unless the file or the command line repeats them.
    pub fn note_unchecked_requirements(&self, given: &[Requirement]) {
        let name = &self.argument;
        let note_each = |requirements: &[Requirement], remark: &str| {
            for Requirement { text: unchecked, .. } in requirements {
                if given.iter().chain(&self.requirements.of_each_seed).all(|other| other.text != *unchecked) {
                    text::err(format_args!("note: {}\n", one_line(&format!("{unchecked} {remark}"))));
                }
            }
        };
        note_each(
            &self.requirements.of_question,
            &format!(
                "in [question] of {name} is only for `size`, and is not checked; a top-level `require` is"
            ),
        );
        note_each(
            &self.requirements.waived,
            &format!("is not checked, because {name} has other settings; add it with --require"),
        );
    }

    /// The requirements that a run of `plan` must meet. It has none if random settings have changed the scenario.
    pub fn requirements_of(&self, plan: &Plan) -> &[Requirement] {
        let requirements = &self.requirements.of_each_seed;
        let applies = self.checks_requirements
            && !requirements.is_empty()
            && plan.swarm.is_empty()
            && self.small_limits(plan.seed).is_empty();
        if applies { requirements } else { &[] }
    }

    /// Why runs with these metrics do not show that `check` holds for the real load, as a clause with a remedy.
    pub fn doubt(&self, check: &Check, metrics: &Metrics) -> Option<String> {
        if let Some(departure) = self.departure(check, metrics) {
            return Some(departure);
        }
        let scenario = self.as_scenario()?;
        let is_set = |path: &str| self.set_keys.iter().any(|key| key == path);
        if invented_senders::are_used(&self.argument, scenario, is_set)
            && invented_senders::affect(scenario, from_ref(&check.requirement))
        {
            return Some(invented_senders::OBJECTION.to_owned());
        }
        if traffic_log::is_doubtful(scenario) {
            return Some(traffic_log::OBJECTION.to_owned());
        }
        let check = steady_state::without_late_end(check, scenario);
        if check.column.has_fixed_period() {
            return None;
        }
        short_runs::doubt(scenario, from_ref(&check), metrics)?;
        // One remedy must serve all requirements, or following each would undo the other.
        let others = self.requirements.of_each_seed.iter().chain(&self.requirements.of_command_line);
        let mut checks = Vec::from_iter(others.filter_map(|other| other.resolve(&[metrics]).ok()));
        checks.push(check);
        let doubt = short_runs::doubt(scenario, &checks, metrics)?;
        Some(format!("the run ends before the steady state, because {doubt}"))
    }

    /// The messages behind `check` in runs with these metrics, if it needs a number of them.
    pub fn samples(&self, check: &Check, metrics: &Metrics) -> Option<Samples> {
        let scenario = self.as_scenario()?;
        Samples::of(scenario, &steady_state::without_late_end(check, scenario), metrics)
    }

    pub fn is_swarm_seed(&self, seed: u64) -> bool {
        let is_plain =
            |first: u64| seed == first || Dice::new(seed, "plain seed", 0).below(PLAIN_ONE_IN) == 0;
        self.swarm && !self.first_plain_seed.is_some_and(is_plain)
    }
}
