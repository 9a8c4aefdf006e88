//! Checks the requirements of `run --require` against the seeds of each scenario. Together they form one row
//! of the report.

use super::Results;
use crate::input::targets::Target;
use crate::requirements::column::{Aggregate, Unit};
use crate::requirements::judgement::Judgement;
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::{Check, Requirement, Side};
use crate::runner::campaign::tally::{Tally, TargetResults};
use groundhog_core::latency::LADDER;
use groundhog_core::program::survey::direct::DirectVerdict;
use groundhog_reports::requirement::{Charted, RequirementResult, Standing};
use groundhog_reports::text::one_line;
use groundhog_reports::{Exit, Failure, Part, exit};

/// Whether a requirement does not fit the metrics so far, and no later seed can change that. Returns `None`
/// until each scenario has completed a seed.
pub fn has_unknown_metric(tally: &Tally, requirements: &[Requirement]) -> Option<bool> {
    let mut all_totals = tally.by_target.iter().map(|results| &results.totals);
    if all_totals.any(|totals| totals.seeds == 0 || !totals.cuts.is_empty()) {
        return None;
    }
    let metrics = Vec::from_iter(tally.by_target.iter().map(TargetResults::metrics));
    let runs = Vec::from_iter(&metrics);
    Some(requirements.iter().any(|requirement| requirement.cannot_resolve(&runs)))
}

/// Adds a failure for each requirement that a scenario misses or cannot show, and returns a description of each one that
/// is met.
pub fn check(results: &Results<'_>, requirements: &[Requirement]) -> Vec<String> {
    let targets = results.seeds.targets;
    if requirements.is_empty() {
        return Vec::new();
    }
    // A scenario whose runs were stopped early has its own failure, and no metrics to judge.
    let mut measured: Vec<(TargetResults, Metrics, &Target)> = Vec::new();
    for (target_results, target) in results.tally().by_target.iter().zip(targets) {
        let totals = &target_results.totals;
        if totals.seeds > 0 && totals.cuts.is_empty() {
            measured.push((target_results.clone(), target_results.metrics(), target));
        }
    }
    if measured.is_empty() {
        return Vec::new();
    }
    let samples: Vec<&Metrics> = measured.iter().map(|(_, metrics, _)| metrics).collect();
    let mut rows = Vec::new();
    let mut met = Vec::new();
    let mut failures = Vec::new();
    for (index, requirement) in requirements.iter().enumerate() {
        let check = match requirement.resolve(&samples) {
            Ok(check) => check,
            Err(why) => {
                failures.push(Failure::new(Exit::Wrong, "--require", why));
                continue;
            }
        };
        for (target_results, metrics, target) in &measured {
            let scenario = &target_results.totals.scenario;
            let seeds = target_results.totals.seeds;
            let worst_seed =
                target_results.worst_seeds.get(index).filter(|_| seeds > 1 && !requirement.needs_survey());
            let mut judgement = Judgement::of(&check, metrics, seeds);
            if let Some((_, worst)) = worst_seed
                && check.is_of_each_seed()
            {
                judgement.standing = judgement.standing.max(worst.standing);
            }
            let judgement = judgement
                .unless(|| target.doubt(&check, metrics))
                .unless(|| target.samples(&check, metrics)?.doubt(seeds));
            let mut standing = judgement.standing;
            let mut observed = judgement.to_string();
            if let Some(test) =
                results.survey.get().and_then(|survey| survey.direct_tests.get(&requirement.text))
            {
                observed =
                    format!("{} by the search; in a direct test, {}", judgement.observed, test.description);
                standing = match test.verdict {
                    DirectVerdict::Held if requirement.side() == Some(Side::Lower) => Standing::Met,
                    DirectVerdict::Held | DirectVerdict::HeldWithReplays => standing,
                    DirectVerdict::Missed => Standing::Missed,
                };
            }
            if standing != Standing::NotJudged {
                observed += &worst_seed_clause(&check, &judgement, worst_seed);
            }
            let mut result = RequirementResult::new(scenario, &requirement.text, &observed, standing);
            result.line = charted_quantity(&check).map(|quantity| (quantity, requirement.threshold));
            rows.push(result);
            if targets.len() > 1 {
                observed = format!("in {}, {observed}", one_line(scenario));
            }
            if standing == Standing::Met {
                met.push(format!("{}: {observed}", requirement.text));
            } else {
                let failure = Failure::new(standing.exit(), &requirement.text, observed);
                failures.push(failure.repeat(&results.repeat_all_command));
            }
        }
    }
    results.required.get_or_init(|| rows);
    let total = (requirements.len() * measured.len()) as u64;
    results.add_part(
        Part { what: "requirements", passed: met.len() as u64, of: total, verdict: exit(&failures) },
        failures,
    );
    met
}

/// The clause that names the worst seed. It is empty if the mean shows that all seeds are alike.
fn worst_seed_clause(check: &Check, combined: &Judgement, worst: Option<&(u64, Judgement)>) -> String {
    match worst {
        Some((seed, worst)) if worst.value != combined.value => {
            format!(", worst {} in seed {seed}", worst.observed)
        }
        Some((seed, _)) if check.column.aggregate != Aggregate::Mean => format!(", worst in seed {seed}"),
        _ => String::new(),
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
