//! Decides which seeds of a target must meet the requirements of its file.

use super::Target;
use crate::process::print::text;
use crate::requirements::requirement::Requirement;
use groundhog_reports::internal::one_line;
use groundhog_sim::internal::plan::Dice;
use groundhog_sim::plan::Plan;

/// Swarm testing would otherwise leave hardly a seed of a nightly run as its scenario describes it.
const PLAIN_ONE_IN: u64 = 4;

impl Target {
    /// Makes campaigns check the requirements, except those that the command line has `given` for a single seed.
    pub fn check_requirements(&mut self, given: &[Requirement]) {
        let is_given = |requirement: &Requirement| given.iter().any(|other| other.text == requirement.text);
        self.requirements.of_each_seed.retain(|requirement| !is_given(requirement));
        self.checks_requirements = true;
    }

    /// Prints the requirements of `[question]` that neither the file nor the command line repeats.
    pub fn note_unchecked_question(&self, given: &[Requirement]) {
        let checked = || given.iter().chain(&self.requirements.of_each_seed);
        for Requirement { text: unchecked, .. } in &self.requirements.of_question {
            if checked().all(|other| other.text != *unchecked) {
                let note = format!("{unchecked} in [question] of {} is only for `size`", self.argument);
                text::err(format_args!(
                    "note: {}, and is not checked; a top-level `require` is\n",
                    one_line(&note)
                ));
            }
        }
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

    pub fn is_swarm_seed(&self, seed: u64) -> bool {
        let is_plain =
            |first: u64| seed == first || Dice::new(seed, "plain seed", 0).below(PLAIN_ONE_IN) == 0;
        self.swarm && !self.first_plain_seed.is_some_and(is_plain)
    }
}
