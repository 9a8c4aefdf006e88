//! Checks the requirements of `run --require` against the seeds of each scenario. Together they form one row
//! of the report.

use super::Results;
use crate::support::sizing::metrics::Metrics;
use crate::support::sizing::requirement::Requirement;
use groundhog_reports::{Exit, Failure, Part, exit};

impl Results<'_> {
    /// Adds a failure for each requirement that a scenario misses, and returns a description of each one that
    /// is met.
    pub fn check_requirements(&self, requirements: &[Requirement]) -> Vec<String> {
        if requirements.is_empty() {
            return Vec::new();
        }
        // A scenario whose runs were stopped early has its own failure, and no metrics to judge.
        let mut measured: Vec<(String, Metrics)> = Vec::new();
        for target_results in &self.tally().by_target {
            let totals = &target_results.totals;
            if totals.seeds > 0 && totals.cuts.is_empty() {
                measured.push((totals.scenario.clone(), Metrics::of(totals)));
            }
        }
        if measured.is_empty() {
            return Vec::new();
        }
        let samples: Vec<&Metrics> = measured.iter().map(|(_, metrics)| metrics).collect();
        let mut met = Vec::new();
        let mut failures = Vec::new();
        for requirement in requirements {
            let check = match requirement.resolve(&samples) {
                Ok(check) => check,
                Err(why) => {
                    failures.push(Failure::new(Exit::Wrong, "--require", why));
                    continue;
                }
            };
            for (scenario, metrics) in &measured {
                let mut observed = format!("{} in {scenario}", check.describe_observed(metrics));
                if check.column.is_sparse(metrics) {
                    observed += " (fewer than ten samples are above it)";
                } else if metrics.get(&check.column.name).is_none() {
                    observed += " (never counted)";
                }
                if check.holds(metrics) {
                    met.push(format!("{}: {observed}", requirement.text));
                } else {
                    let failure = Failure::new(Exit::Slow, &requirement.text, observed);
                    failures.push(failure.repeat(&self.repeat_all_command));
                }
            }
        }
        let total = (requirements.len() * measured.len()) as u64;
        self.add_part(
            Part { what: "requirements", passed: met.len() as u64, of: total, verdict: exit(&failures) },
            failures,
        );
        met
    }
}
