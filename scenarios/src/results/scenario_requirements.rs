//! Reports the requirements that scenarios state for each of their seeds.

use super::seeds::SeedResults;
use crate::process::external::with_program;
use crate::process::invocation::quote;
use crate::results::slowdowns;
use crate::runner::campaign::required::{JudgedSeed, JudgedSeeds};
use groundhog_core::words::{count, counted};
use groundhog_reports::requirement::{RequirementResult, Standing};
use groundhog_reports::text::one_line;
use groundhog_reports::{Failure, Part};

const PART: &str = "scenario requirements";

/// One requirement of one target.
struct Row {
    target: usize,
    text: String,
    /// `None` if no seed was judged.
    seeds: Option<JudgedSeeds>,
    /// If every seed has met it, but with too few messages in all: a clause with the remedy.
    doubt: Option<String>,
}

impl Row {
    fn standing(&self) -> Standing {
        match &self.seeds {
            Some(seeds) if self.doubt.is_none() => seeds.worst.standing,
            _ => Standing::NotJudged,
        }
    }

    fn describe(&self) -> String {
        let Some(JudgedSeeds { counts, worst, .. }) = &self.seeds else {
            return "not judged, because random settings changed every seed; leave them out, or set 'require=[]'".to_owned();
        };
        let JudgedSeed { standing, seed, observed, .. } = worst;
        let judged = counted(counts.values().sum(), "seed");
        let text = match standing {
            Standing::Met if counts[standing] == 1 => observed.clone(),
            Standing::Met => format!("at worst {observed} in {judged}"),
            Standing::Invalid => observed.clone(),
            Standing::NotJudged => format!("in seed {seed}, {observed}"),
            Standing::Known | Standing::Missed => {
                format!("{observed} in seed {seed}; missed in {} of {judged}", count(counts[standing]))
            }
        };
        match &self.doubt {
            Some(doubt) => format!("{text}, but not judged: {doubt}"),
            None => text,
        }
    }
}

fn too_few_samples(seeds: &JudgedSeeds, is_nightly: bool) -> Option<String> {
    let samples = seeds.samples.filter(|_| seeds.worst.standing == Standing::Met)?;
    if is_nightly {
        // Only some of its seeds run as the scenario is written.
        let growth = samples.growth().ceil();
        return Some(format!("{}; make traffic.duration_ms {growth} times as long", samples.shortage()?));
    }
    samples.doubt(seeds.counts.values().sum())
}

/// The requirements of the targets that have run a seed.
pub struct ScenarioRequirements<'r> {
    seeds: &'r SeedResults<'r>,
    is_nightly: bool,
    rows: Vec<Row>,
}

impl<'r> ScenarioRequirements<'r> {
    /// `has_all_seeds` is false for some of the shards of a nightly run.
    pub(super) fn new(seeds: &'r SeedResults<'r>, is_nightly: bool, has_all_seeds: bool) -> Self {
        let mut rows = Vec::new();
        for (index, (target, results)) in seeds.targets.iter().zip(&seeds.tally().by_target).enumerate() {
            if target.checks_requirements && results.totals.seeds > 0 {
                for requirement in &target.requirements.of_each_seed {
                    let seeds = results.required.0.get(&requirement.text).cloned();
                    // A violation has its own failure, and in a nightly run the first seed judges it, in whichever shard.
                    if seeds.is_some() || (results.totals.passed > 0 && !is_nightly) {
                        let doubt = match &seeds {
                            Some(seeds) if has_all_seeds => too_few_samples(seeds, is_nightly),
                            _ => None,
                        };
                        rows.push(Row { target: index, text: requirement.text.clone(), seeds, doubt });
                    }
                }
            }
        }
        Self { seeds, is_nightly, rows }
    }

    /// Names the scenario too, if there are several.
    fn describe_row(&self, row: &Row) -> String {
        let mut text = row.describe();
        if self.is_nightly && matches!(row.standing(), Standing::Known | Standing::Missed) {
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
        for row in self.rows.iter().filter(|row| row.standing() == standing) {
            let failure = Failure::new(standing.exit(), &row.text, self.describe_row(row));
            let Some(seeds) = &row.seeds else {
                failures.push(failure);
                continue;
            };
            let target = &self.seeds.targets[row.target];
            let mut repeat = if seeds.worst.is_of_baseline {
                slowdowns::repeat_command(target, seeds.worst.seed)
            } else {
                (self.seeds.repeat)(row.target, seeds.worst.seed)
            };
            // A built-in scenario has no requirements under the settings of a nightly run's seed.
            if target.pristine && self.is_nightly {
                let options = repeat.strip_suffix(&with_program(String::new())).unwrap_or(&repeat);
                repeat = with_program(format!("{options} --require {}", quote(&row.text)));
            }
            failures.push(failure.repeat(repeat));
        }
        failures
    }

    pub(super) fn part(&self) -> Option<Part> {
        let standings = Vec::from_iter(self.rows.iter().map(Row::standing));
        let verdict = standings.iter().max()?.exit();
        let passed = standings.iter().filter(|standing| **standing == Standing::Met).count() as u64;
        Some(Part { what: PART, passed, of: standings.len() as u64, verdict })
    }

    pub(super) fn table(&self) -> Vec<RequirementResult> {
        let result = |row: &Row| {
            let scenario = self.seeds.targets[row.target].scenario_name();
            RequirementResult::new(scenario, &row.text, &row.describe(), row.standing())
        };
        self.rows.iter().map(result).collect()
    }

    pub fn describe_met(&self) -> Vec<String> {
        let met = self.rows.iter().filter(|row| row.standing() == Standing::Met);
        met.map(|row| format!("{}: {}", row.text, self.describe_row(row))).collect()
    }
}
