//! The JSON summary, as described by `docs/summary.schema.json`. Equal outcomes produce identical bytes, except for
//! `real_ms`.

use crate::VERSION;
use crate::failure::{Exit, Failure};
use crate::format::hex;
use crate::report::{Part, PointRate, Report, ScenarioFacts};
use crate::totals::Totals;
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::Adjustment;
use groundhog_sim::plan::swarm::{Levels, PerKind};
use serde::Serialize;

/// The format version of the JSON summary.
pub const FORMAT: u32 = 3;

/// Violations listed one by one; the invariants' counts cover the rest.
const MOST_VIOLATIONS: usize = 1_000;

#[derive(Serialize)]
struct Summary<'a> {
    format: u32,
    kind: &'static str,
    groundhog: &'a str,
    real_ms: u64,
    failures: &'a [Failure],
    verdict: Exit,
    exit_code: u8,
    #[serde(flatten)]
    of: Of<'a>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Of<'a> {
    Run {
        seed: u64,
        schedule_seed: u64,
        /// For readers that store numbers as doubles.
        schedule_seed_exact: String,
        repeat: &'a str,
        /// What the seed had of each kind of fault, under swarm.
        #[serde(skip_serializing_if = "Levels::is_empty")]
        swarm: &'a Levels,
        fingerprint: String,
        #[serde(flatten)]
        totals: Box<Totals>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        adjusted: Vec<Adjustment>,
        violations_listed: &'a [Violation],
    },
    Campaign {
        command: &'a str,
        /// Checks other than seeds, such as regression cases.
        parts: &'a [Part],
        scenarios: Vec<ScenarioSummary<'a>>,
    },
}

#[derive(Serialize)]
struct ScenarioSummary<'a> {
    verdict: Exit,
    exit_code: u8,
    #[serde(flatten)]
    totals: &'a Totals,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    adjusted: Vec<Adjustment>,
    point_rates: Vec<PointRate<'a>>,
    /// `null` where they are judged.
    coverage_not_judged: Option<&'a str>,
    /// What is judged a failure.
    coverage_missed: Vec<PointRate<'a>>,
}

/// The summary, as JSON.
pub fn summary(report: &Report<'_>) -> String {
    let Report { command, scenarios, parts, failures, exit, .. } = *report;
    let of = match report.run {
        Some((plan, outcome)) => Of::Run {
            seed: plan.seed,
            schedule_seed: plan.schedule_seed,
            schedule_seed_exact: plan.schedule_seed.to_string(),
            repeat: command,
            swarm: &plan.swarm,
            fingerprint: hex(&outcome.fingerprint),
            // A run has its levels, and no number of seeds for each.
            totals: Box::new(Totals { swarm: PerKind::default(), ..scenarios[0].totals.clone() }),
            adjusted: scenarios[0].totals.adjustments(),
            violations_listed: &outcome.violations[..outcome.violations.len().min(MOST_VIOLATIONS)],
        },
        None => Of::Campaign { command, parts, scenarios: scenarios.iter().map(of_scenario).collect() },
    };
    let summary = Summary {
        format: FORMAT,
        kind: if report.run.is_some() { "run" } else { "campaign" },
        groundhog: VERSION,
        real_ms: u64::try_from(report.real.as_millis()).unwrap_or(u64::MAX),
        failures,
        verdict: exit,
        exit_code: exit.code(),
        of,
    };
    serde_json::to_string_pretty(&summary).expect("every part of a summary has a form in JSON") + "\n"
}

fn of_scenario(scenario: &ScenarioFacts) -> ScenarioSummary<'_> {
    ScenarioSummary {
        verdict: scenario.exit(),
        exit_code: scenario.exit().code(),
        totals: &scenario.totals,
        adjusted: scenario.totals.adjustments(),
        point_rates: scenario.point_rates(),
        coverage_not_judged: scenario.not_judged.as_deref(),
        coverage_missed: scenario.missed(),
    }
}
