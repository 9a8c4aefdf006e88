//! A scope is measured from the records of messages, and a metric without one from the counters of a run.

use super::column::Selector;
use super::metrics::{Metric, Metrics};
use super::scope::ScopedMetric;
use crate::input::arguments::parse_setting;
use crate::input::targets;
use groundhog_core::metrics::effects::experiment::Removal;
use groundhog_reports::Totals;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run_recorded};

const STEADY: &str = "traffic.warmup_ms=0 traffic.duration_ms=1s traffic.rate_per_s=60 crashes.at_time=1";

/// Scenarios of each protection that refuse, lose and delay messages, with their settings.
const SCENARIOS: [(&str, &str); 12] = [
    ("steady-streams", STEADY),
    ("steady-guard", STEADY),
    ("steady-registry", STEADY),
    ("steady-receipts", STEADY),
    ("crash-mid-batch", ""),
    ("late-mail", ""),
    ("tight-custody", ""),
    ("restart-rejoin", ""),
    ("handler-rejects", ""),
    ("registry-edges", ""),
    ("retry-storm", ""),
    ("lost-receipts", ""),
];

/// Returns the differences, and the number of values above zero that were compared.
fn compare_scopes(plan: &Plan) -> (Vec<String>, usize) {
    let (outcome, _, log) = run_recorded(plan, RunOptions::default()).unwrap();
    let totals = Totals::of_run(plan, &outcome, false);
    let plain = Metrics::of(&totals);
    let everything = |name: &str| ScopedMetric::parse(&format!("{name}{{at=0..}}")).ok().flatten();
    let value =
        |metrics: &Metrics, name: &str| Selector::parse(name).ok()?.resolve(&[metrics]).ok()?.value(metrics);

    let mut expected = Vec::new();
    for (name, metric) in plain.iter().filter(|(name, _)| everything(name).is_some()) {
        match metric {
            // With a scope, `offered` is a count.
            Metric::Rate(_) => expected.push((name, "", Some(plain.messages))),
            Metric::Count { .. } => {
                expected.extend(["", "%"].map(|unit| (name, unit, value(&plain, &format!("{name}{unit}")))));
            }
            _ => expected.push((name, "", value(&plain, name))),
        }
    }
    // Without a scope, these are measured from the records too, so the run's own counts stand for them.
    let outcomes = Removal::COUNTS
        .into_iter()
        .map(|name| (name, outcome.account.undelivered(|loss| loss.outcome.id() == name)));
    expected.extend(
        outcomes
            .filter(|(name, _)| everything(name).is_some())
            .map(|(name, count)| (name, "", Some(count as f64))),
    );

    let scoped =
        expected.iter().map(|(name, ..)| everything(name).unwrap().measure(plan, &log, outcome.covered));
    let scoped = Metrics::with_scoped(&totals, &Vec::from_iter(scoped));
    let mut differences = Vec::new();
    for (name, unit, expected) in &expected {
        let found = value(&scoped, &format!("{name}{{at=0..}}{unit}"));
        if found != *expected {
            differences.push(format!(
                "{} seed {}: {name}{unit} is {expected:?}, but {found:?}",
                plan.scenario, plan.seed
            ));
        }
    }
    (differences, expected.iter().filter(|(.., value)| *value > Some(0.0)).count())
}

#[test]
fn a_scope_over_everything_equals_no_scope_without_a_warm_up() {
    let mut differences = Vec::new();
    for (scenario, settings) in SCENARIOS {
        let settings =
            Vec::from_iter(settings.split_whitespace().map(|setting| parse_setting(setting).unwrap()));
        let target = &targets::find(scenario, &settings).unwrap()[0];
        for seed in 0..3 {
            let (found, compared) = compare_scopes(&target.plan(seed, &[]));
            assert!(compared >= 10, "{scenario} seed {seed}: only {compared} values");
            differences.extend(found);
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
