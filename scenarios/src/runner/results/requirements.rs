//! Checks the requirements of `run --require` against the seeds of each scenario. Together they form one row
//! of the report.

use super::Results;
use crate::runner::campaign::tally::TargetResults;
use crate::support::print::text;
use crate::support::sizing::column::{Column, Unit};
use crate::support::sizing::metrics::{Metric, Metrics};
use crate::support::sizing::requirement::{Check, Requirement, Side};
use crate::support::sizing::steady_state;
use crate::support::targets::Target;
use groundhog_reports::requirement::{Charted, RequirementResult};
use groundhog_reports::{Exit, Failure, LADDER, Part, exit, one_line};
use groundhog_sim::metrics::{EFFECT_PREFIX, RECOVERY};
use groundhog_sim::program::{DirectVerdict, Survey};

impl Results<'_> {
    /// Whether a requirement does not fit the metrics so far, and no later seed can change that. Returns `None`
    /// until each scenario has completed a seed.
    pub fn has_unknown_metric(&self, requirements: &[Requirement]) -> Option<bool> {
        let tally = self.tally();
        let mut all_totals = tally.by_target.iter().map(|results| &results.totals);
        if all_totals.any(|totals| totals.seeds == 0 || !totals.cuts.is_empty()) {
            return None;
        }
        let metrics = Vec::from_iter(tally.by_target.iter().map(TargetResults::metrics));
        let runs = Vec::from_iter(&metrics);
        Some(requirements.iter().any(|requirement| requirement.cannot_resolve(&runs)))
    }

    /// Adds a failure for each requirement that a scenario misses, and returns a description of each one that
    /// is met. Warns if the runs were too short to show that it stays met.
    pub fn check_requirements(&self, requirements: &[Requirement], targets: &[Target]) -> Vec<String> {
        if requirements.is_empty() {
            return Vec::new();
        }
        // A scenario whose runs were stopped early has its own failure, and no metrics to judge.
        let mut measured: Vec<(String, Metrics, &Target)> = Vec::new();
        for (target_results, target) in self.tally().by_target.iter().zip(targets) {
            let totals = &target_results.totals;
            if totals.seeds > 0 && totals.cuts.is_empty() {
                measured.push((totals.scenario.clone(), target_results.metrics(), target));
            }
        }
        if measured.is_empty() {
            return Vec::new();
        }
        let samples: Vec<&Metrics> = measured.iter().map(|(_, metrics, _)| metrics).collect();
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
            for (scenario, metrics, target) in &measured {
                let mut remark = remark(&check.column, metrics).to_owned();
                let mut holds = check.holds(metrics);
                if let Some(test) = self.other_results().direct_tests.get(&requirement.text) {
                    remark = format!(" by the search; in a direct test, {}", test.description);
                    holds = match test.verdict {
                        DirectVerdict::Held => holds || requirement.side() == Some(Side::Lower),
                        DirectVerdict::HeldWithReplays => holds,
                        DirectVerdict::Missed => false,
                    };
                }
                let mut value = check.describe_observed(metrics);
                if let Some(doubt) = check.untraced_doubt(metrics) {
                    value += " or more";
                    let warning = format!(
                        "warning: {} may not hold in {}: {doubt}",
                        requirement.text,
                        one_line(scenario)
                    );
                    text::err(text::wrapped(&warning, text::width(), 0) + "\n");
                }
                let mut result =
                    RequirementResult::new(scenario, &requirement.text, &format!("{value}{remark}"), holds);
                result.line = charted_quantity(&check).map(|quantity| (quantity, requirement.threshold));
                self.other_results().requirements.push(result);
                let observed = format!("{value} in {}{remark}", one_line(scenario));
                if holds {
                    met.push(format!("{}: {observed}", requirement.text));
                    warn_if_unsteady(target, &check, metrics);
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

/// What a reader must know to interpret the value of a metric.
fn remark(column: &Column, metrics: &Metrics) -> &'static str {
    let has_cost = |effect: &str| {
        let costs =
            ["refused", "lost", "unsent", "waiting", "delayed"].map(|cost| format!("{effect}.{cost}"));
        costs.iter().any(|cost| matches!(metrics.get(cost), Some(Metric::Count { count, .. }) if count > 0.0))
    };
    match column.name.split_once('.') {
        _ if column.is_sparse(metrics) => " (fewer than ten samples are above it)",
        _ if metrics.get(&column.name).is_none() => " (never counted)",
        Some((Survey::METRIC, "packets" | "capacity")) if column.is_lower_bound(metrics) => {
            " (the survey went no further; raise --survey-budget)"
        }
        Some((Survey::METRIC, "time" | "packets")) if !column.is_lower_bound(metrics) => {
            " (the program's limit can be up to 10 % higher)"
        }
        _ if column.is_lower_bound(metrics) => " (its end was not seen)",
        _ if column.name == RECOVERY => " (restarts only; effect-of-KIND.recovery covers senders)",
        Some((effect, RECOVERY)) if effect.starts_with(EFFECT_PREFIX) && !has_cost(effect) => {
            " (no message is traced to that fault, so no sender was probed for it)"
        }
        _ => "",
    }
}

/// The quantity of the charts that show a requirement's metric.
fn charted_quantity(check: &Check) -> Option<Charted> {
    let is_latency = |name: &str| name == "max" || LADDER.iter().any(|percentile| percentile.label == name);
    match (check.column.name.as_str(), check.column.unit) {
        (name, Unit::Nanoseconds) if is_latency(name) || name.starts_with("latency.") => {
            Some(Charted::Latency)
        }
        ("goodput" | "offered" | "delivered", Unit::PerSecond) => Some(Charted::MessageRate),
        ("peak-backlog.peak", Unit::Number) => Some(Charted::Backlog),
        _ => None,
    }
}

fn warn_if_unsteady(target: &Target, check: &Check, metrics: &Metrics) {
    let Some(scenario) = target.as_scenario() else { return };
    if let Some(doubt) = steady_state::doubt(scenario, std::slice::from_ref(check), metrics) {
        let warning = format!(
            "warning: {} may not hold in the steady state of {}: {doubt}",
            check.requirement.text,
            one_line(&scenario.name)
        );
        text::err(text::wrapped(&warning, text::width(), 0) + "\n");
    }
}
