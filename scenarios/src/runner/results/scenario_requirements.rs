//! Reports the requirements that scenarios state for each of their seeds.

use super::seeds::SeedResults;
use crate::process::external::with_program;
use crate::process::invocation::quote;
use crate::process::print::text;
use crate::runner::campaign::required::{JudgedSeed, JudgedSeeds, Standing};
use groundhog_reports::internal::one_line;
use groundhog_reports::internal::requirement::RequirementResult;
use groundhog_reports::{Exit, Failure, Part};
use groundhog_sim::internal::words::{count, counted};

const PART: &str = "scenario requirements";

/// One requirement of one target.
struct Row {
    target: usize,
    text: String,
    /// `None` if no seed was judged.
    seeds: Option<JudgedSeeds>,
}

impl Row {
    fn standing(&self) -> Option<Standing> {
        self.seeds.as_ref().map(|seeds| seeds.worst.standing)
    }

    fn describe(&self) -> String {
        let Some(JudgedSeeds { counts, worst }) = &self.seeds else { return String::new() };
        let JudgedSeed { standing, seed, observed, .. } = worst;
        let judged = counted(counts.values().sum(), "seed");
        match standing {
            Standing::Met if counts[standing] == 1 => observed.clone(),
            Standing::Met => format!("at worst {observed} in {judged}"),
            Standing::Invalid => observed.clone(),
            Standing::Known | Standing::Missed => {
                format!("{observed} in seed {seed}; missed in {} of {judged}", count(counts[standing]))
            }
        }
    }
}

/// The requirements of the targets that have run a seed.
pub struct ScenarioRequirements<'r> {
    seeds: &'r SeedResults<'r>,
    is_nightly: bool,
    rows: Vec<Row>,
}

impl<'r> ScenarioRequirements<'r> {
    pub(super) fn new(seeds: &'r SeedResults<'r>, is_nightly: bool) -> Self {
        let mut rows = Vec::new();
        for (index, (target, results)) in seeds.targets.iter().zip(&seeds.tally().by_target).enumerate() {
            if target.checks_requirements && results.totals.seeds > 0 {
                for requirement in &target.requirements.of_each_seed {
                    let seeds = results.required.0.get(&requirement.text).cloned();
                    rows.push(Row { target: index, text: requirement.text.clone(), seeds });
                }
            }
        }
        Self { seeds, is_nightly, rows }
    }

    /// Names the scenario too, if there are several.
    fn describe_row(&self, row: &Row) -> String {
        let mut text = row.describe();
        if self.is_nightly && matches!(row.standing(), Some(Standing::Known | Standing::Missed)) {
            text += " that ran as written";
        }
        match self.seeds.targets {
            [_] => text,
            targets => format!("in {}, {text}", one_line(targets[row.target].scenario_name())),
        }
    }

    /// A failure for each requirement whose worst seed has this standing.
    pub(super) fn failures(&self, standing: Standing) -> Vec<Failure> {
        let mut failures = Vec::new();
        for row in self.rows.iter().filter(|row| row.standing() == Some(standing)) {
            let seed = row.seeds.as_ref().expect("the row has a standing").worst.seed;
            let exit = if standing == Standing::Invalid { Exit::Wrong } else { Exit::Slow };
            let mut repeat = (self.seeds.repeat)(row.target, seed);
            // A built-in scenario has no requirements under the settings of a nightly run's seed.
            if self.seeds.targets[row.target].pristine && self.is_nightly {
                let options = repeat.strip_suffix(&with_program(String::new())).unwrap_or(&repeat);
                repeat = with_program(format!("{options} --require {}", quote(&row.text)));
            }
            failures.push(Failure::new(exit, &row.text, self.describe_row(row)).repeat(repeat));
        }
        failures
    }

    pub(super) fn part(&self) -> Option<Part> {
        let standings = Vec::from_iter(self.rows.iter().filter_map(Row::standing));
        let verdict = match standings.iter().max()? {
            Standing::Met | Standing::Known => Exit::Passed,
            Standing::Missed => Exit::Slow,
            Standing::Invalid => Exit::Wrong,
        };
        let passed = standings.iter().filter(|standing| **standing == Standing::Met).count() as u64;
        Some(Part { what: PART, passed, of: standings.len() as u64, verdict })
    }

    /// The rows of the report's table. Known misses are listed elsewhere.
    pub(super) fn table(&self) -> Vec<RequirementResult> {
        let mut results = Vec::new();
        // A nightly run's table has only the misses, so that it fits on a screen.
        let is_shown =
            |standing| standing == Standing::Missed || (standing == Standing::Met && !self.is_nightly);
        for row in self.rows.iter().filter(|row| row.standing().is_some_and(is_shown)) {
            let scenario = self.seeds.targets[row.target].scenario_name();
            let is_met = row.standing() == Some(Standing::Met);
            results.push(RequirementResult::new(scenario, &row.text, &row.describe(), is_met));
        }
        results
    }

    pub fn describe_met(&self) -> Vec<String> {
        let met = self.rows.iter().filter(|row| row.standing() == Some(Standing::Met));
        met.map(|row| format!("{}: {}", row.text, self.describe_row(row))).collect()
    }

    /// A violation has its own failure, so only scenarios with a passing seed are named.
    pub(super) fn note_unchecked(&self) {
        for row in self.rows.iter().filter(|row| row.seeds.is_none()) {
            if self.seeds.tally().by_target[row.target].totals.passed > 0 {
                let requirement =
                    one_line(&format!("{} of {}", row.text, self.seeds.targets[row.target].scenario_name()));
                text::err(format_args!(
                    "note: {requirement} was not checked, because random settings changed every seed\n"
                ));
            }
        }
    }
}
