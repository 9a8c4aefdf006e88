//! The JSON summary, as described by `docs/summary.schema.json`. Equal outcomes produce identical bytes,
//! except for `real_ms`.

use crate::VERSION;
use crate::failure::{Exit, Failure};
use crate::format::hex;
use crate::report::{Part, Report};
use crate::requirement::RequirementResult;
use crate::scenario_facts::{PointRate, ScenarioFacts};
use crate::totals::Totals;
use crate::untested;
use groundhog_core::outcome::Violation;
use groundhog_core::plan::Adjustment;
use groundhog_core::plan::swarm::{Levels, PerKind};
use groundhog_core::untested::Untested;
use serde::Serialize;

/// The format version of the JSON summary.
pub const FORMAT: u32 = 3;

/// The maximum number of violations listed individually. The counts by invariant cover the rest.
const MAX_VIOLATIONS: usize = 1_000;

#[derive(Serialize)]
struct Summary<'a> {
    format: u32,
    kind: &'static str,
    /// The version of Groundhog.
    groundhog: &'a str,
    real_ms: u64,
    failures: &'a [Failure],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    known_failures: &'a [Failure],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    requirements: &'a [RequirementResult],
    verdict: Exit,
    exit_code: u8,
    #[serde(flatten)]
    body: SummaryBody<'a>,
}

/// The remaining fields, which differ between a single run and a campaign of several seeds or scenarios.
#[derive(Serialize)]
#[serde(untagged)]
enum SummaryBody<'a> {
    Run {
        seed: u64,
        schedule_seed: u64,
        /// The schedule seed as text, for readers that store numbers as doubles and would round it.
        schedule_seed_exact: String,
        /// The command that reproduces the run.
        repeat: &'a str,
        /// The level of each fault kind in this seed, under swarm testing.
        #[serde(skip_serializing_if = "Levels::is_empty")]
        swarm: &'a Levels,
        fingerprint: String,
        #[serde(flatten)]
        totals: Box<Totals>,
        /// The settings that the plan generator had to change.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        adjusted: Vec<Adjustment>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        not_tested: Vec<Untested>,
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
    #[serde(skip_serializing_if = "Vec::is_empty")]
    not_tested: Vec<Untested>,
    /// How often each coverage point was reached.
    point_rates: Vec<PointRate<'a>>,
    /// Why coverage targets are not enforced, or `null` if they are.
    coverage_not_judged: Option<&'a str>,
    /// The coverage points that missed an enforced target.
    coverage_missed: Vec<PointRate<'a>>,
}

/// Renders the JSON summary.
pub fn summary(report: &Report<'_>) -> String {
    let Report { command, scenarios, parts, failures, known: known_failures, exit, .. } = *report;
    // The report of a single run has exactly one scenario.
    let body = match report.run {
        Some((plan, outcome)) => SummaryBody::Run {
            seed: plan.seed,
            schedule_seed: plan.schedule_seed,
            schedule_seed_exact: plan.schedule_seed.to_string(),
            repeat: command,
            swarm: &plan.swarm,
            fingerprint: hex(&outcome.fingerprint),
            // A single run reports its swarm levels instead of seed counts per level.
            totals: Box::new(Totals { swarm: PerKind::default(), ..scenarios[0].totals.clone() }),
            adjusted: scenarios[0].totals.adjustments(),
            not_tested: untested::not_tested_in_scenario(&scenarios[0].totals),
            violations_listed: &outcome.violations[..outcome.violations.len().min(MAX_VIOLATIONS)],
        },
        None => SummaryBody::Campaign {
            command,
            parts,
            scenarios: scenarios.iter().map(scenario_summary).collect(),
        },
    };
    let summary = Summary {
        format: FORMAT,
        kind: if report.run.is_some() { "run" } else { "campaign" },
        groundhog: VERSION,
        real_ms: u64::try_from(report.real.as_millis()).unwrap_or(u64::MAX),
        failures,
        known_failures,
        requirements: report.requirements,
        verdict: exit,
        exit_code: exit.code(),
        body,
    };
    serde_json::to_string_pretty(&summary).expect("a summary serializes to JSON") + "\n"
}

fn scenario_summary(scenario: &ScenarioFacts) -> ScenarioSummary<'_> {
    ScenarioSummary {
        verdict: scenario.exit(),
        exit_code: scenario.exit().code(),
        totals: &scenario.totals,
        adjusted: scenario.totals.adjustments(),
        not_tested: untested::not_tested_in_scenario(&scenario.totals),
        point_rates: scenario.point_rates(),
        coverage_not_judged: scenario.not_judged.as_deref(),
        coverage_missed: scenario.missed(),
    }
}
