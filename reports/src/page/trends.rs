//! The latency, the throughput and the requirements of each scenario over the nightly runs.
//!
//! The first two come from fixed seeds, so a value changes only with the code or the scenario. Each such *step* is shown
//! with its commit.

use super::elements::section;
use crate::format::{counted, duration};
use crate::history::NightlyRun;
use crate::history::names::{
    BASELINE_P50, BASELINE_P99, BASELINE_THROUGHPUT, class_and_percentile, requirement_of,
};
use crate::plot::{self, Charts, NightlySeries};
use crate::sections::Section;
use crate::unit::Unit;
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The number of steps that the table lists.
const MAX_STEPS: usize = 20;

/// With more scenarios than this, a chart of fixed seeds is drawn only if it has one of the listed steps.
const FEW_SCENARIOS: usize = 4;

/// The value of a metric in the nightly run with the index `night`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Sample {
    night: usize,
    value: u64,
}

/// Each pair of successive samples that differ by enough to show in their `label`. A run that did not measure the metric has no sample.
fn steps(values: &[Option<u64>], label: fn(u64) -> String) -> Vec<(Sample, Sample)> {
    let sample = |(night, value): (usize, &Option<u64>)| Some(Sample { night, value: (*value)? });
    let samples = || values.iter().enumerate().filter_map(sample);
    samples()
        .zip(samples().skip(1))
        .filter(|(before, after)| label(before.value) != label(after.value))
        .collect()
}

struct Trend {
    title: String,
    series: Vec<NightlySeries>,
    label: fn(u64) -> String,
    has_fixed_seeds: bool,
}

impl Trend {
    /// The steps of each series, with its name. A change between other seeds is no step.
    fn steps(&self) -> impl Iterator<Item = (&str, Sample, Sample)> {
        let fixed_series = if self.has_fixed_seeds { &self.series[..] } else { &[] };
        fixed_series.iter().flat_map(|NightlySeries { name, values }| {
            steps(values, self.label).into_iter().map(|(before, after)| (name.as_str(), before, after))
        })
    }
}

/// The charts of a scenario that have a value.
fn trends_of(nights: &[NightlyRun], scenario: &str) -> Vec<Trend> {
    let series = |name: &str, key: &str| NightlySeries {
        name: name.to_owned(),
        values: nights.iter().map(|night| night.value(scenario, key)).collect(),
    };
    let results = nights.iter().filter_map(|night| night.scenarios.get(scenario));
    let keys = BTreeSet::from_iter(results.flat_map(|results| results.figures.keys()));
    let of_fixed_seeds = |title: &str, series, label| Trend {
        title: format!("{title} of {scenario}"),
        series,
        label,
        has_fixed_seeds: true,
    };

    let mut trends = Vec::new();
    for (percentile, of_all) in [("p99", BASELINE_P99), ("p50", BASELINE_P50)] {
        let of_class = |key: &&String| {
            Some(series(class_and_percentile(key).filter(|name| name.ends_with(percentile))?, key))
        };
        let mut classes = Vec::from_iter(keys.iter().filter_map(of_class));
        classes.push(series(&format!("all {percentile}"), of_all));
        trends.push(of_fixed_seeds(
            &format!("Latency at {percentile}"),
            classes,
            duration as fn(u64) -> String,
        ));
    }
    let mut throughput = series("messages delivered", BASELINE_THROUGHPUT);
    for per_minute in throughput.values.iter_mut().flatten() {
        *per_minute = per_minute.saturating_mul(1_000) / 60;
    }
    trends.push(of_fixed_seeds("Throughput", vec![throughput], Unit::PerSecond.formatter()));
    for key in keys {
        if let Some((text, unit, threshold)) = requirement_of(key) {
            let series = vec![series("worst seed", key), series("threshold", &threshold)];
            trends.push(Trend {
                title: format!("{text} in {scenario}"),
                series,
                label: unit.formatter(),
                has_fixed_seeds: false,
            });
        }
    }
    for trend in &mut trends {
        trend.series.retain(|series| series.values.iter().any(Option::is_some));
    }
    trends.retain(|trend| !trend.series.is_empty());
    trends
}

/// The charts of each scenario, and a table of the latest steps. `nights` is sorted oldest first.
pub(super) fn render(nights: &[NightlyRun], charts: &mut Charts) -> Html {
    let days: Vec<&str> = nights.iter().map(NightlyRun::day).collect();
    let scenarios: BTreeSet<&String> = nights.iter().flat_map(|night| night.scenarios.keys()).collect();
    let mut trends = Vec::from_iter(scenarios.iter().map(|scenario| (scenario, trends_of(nights, scenario))));
    trends.retain(|(_, trends)| !trends.is_empty());
    let mut latest_steps = Vec::new();
    for (scenario, own_trends) in &trends {
        for trend in own_trends {
            for (name, before, after) in trend.steps() {
                let row = step_row(nights, format!("{scenario}: {name}"), trend.label, [before, after]);
                latest_steps.push((Reverse(after.night), row, &trend.title));
            }
        }
    }
    latest_steps.sort();
    latest_steps.truncate(MAX_STEPS);

    let has_few_scenarios = trends.len() <= FEW_SCENARIOS;
    let is_drawn = |trend: &&Trend| {
        has_few_scenarios
            || !trend.has_fixed_seeds
            || latest_steps.iter().any(|(_, _, title)| **title == trend.title)
    };
    let mut rendered_charts = Vec::new();
    for (scenario, own_trends) in &trends {
        let mut own_charts = Vec::new();
        for trend in own_trends.iter().filter(is_drawn) {
            let commit = |(_, _, after): (_, _, Sample)| (after.night, nights[after.night].short_commit());
            let commits = BTreeSet::from_iter(trend.steps().map(commit));
            let chart = plot::by_night(&trend.title, &days, &trend.series, trend.label);
            own_charts.push(charts.add(&chart.with_commits(&Vec::from_iter(commits))));
        }
        if !own_charts.is_empty() {
            rendered_charts.push((scenario, own_trends.iter().flat_map(Trend::steps).count(), own_charts));
        }
    }
    let rows = latest_steps.into_iter().map(|(_, row, _)| row).collect();
    let table = Section::plain(vec!["", "before", "after", "date", "commits"], rows).with_note(
        "These seeds are fixed, so each step comes from the commits in its range. Latencies are in simulated time.",
    );
    html! {
        @if !has_few_scenarios {
            p { "Latency and throughput are drawn where they changed last. " code { "groundhog history" } " prints them for any scenario." }
        }
        @for (scenario, steps, own_charts) in &rendered_charts {
            details open[*steps > 0 || has_few_scenarios] {
                summary { (scenario) ": " (counted(*steps as u64, "step")) }
                @for chart in own_charts { (chart) }
            }
        }
        @if !table.rows.is_empty() { h3 { "Steps in latency and throughput" } (section(&table)) }
    }
}

fn step_row(
    nights: &[NightlyRun],
    name: String,
    label: fn(u64) -> String,
    [before, after]: [Sample; 2],
) -> Vec<String> {
    let last_before = &nights[before.night];
    let first_after = &nights[after.night];
    let commits = match (&last_before.commit, &first_after.commit) {
        (Some(_), Some(_)) => format!("{}..{}", last_before.short_commit(), first_after.short_commit()),
        _ => "unknown".to_owned(),
    };
    vec![name, label(before.value), label(after.value), first_after.day().to_owned(), commits]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_year_of_many_scenarios_draws_only_the_chart_that_has_a_step() {
        let night = |day: u64| {
            let scenario = |index: u64| {
                let latency_ns = if index == 7 && day >= 200 { 2_000_000 } else { 1_000_000 };
                let figures = [(BASELINE_P50.to_owned(), latency_ns)].into();
                (format!("s{index}"), crate::history::ScenarioResults { figures, ..Default::default() })
            };
            NightlyRun { scenarios: (0..60).map(scenario).collect(), ..NightlyRun::default() }
        };
        let html = render(&Vec::from_iter((0..365).map(night)), &mut Charts::default()).into_string();
        assert!(html.contains("Latency at p50 of s7"));
        assert_eq!(html.matches("<figure>").count(), 1);
        // Both ends of both levels, in the wide and in the narrow layout.
        assert_eq!(html.matches("<circle").count(), 8);
    }

    #[test]
    fn a_step_spans_the_runs_that_skipped_the_baseline() {
        let values = [None, Some(5), Some(5), None, Some(7), None, Some(7)];
        assert_eq!(
            steps(&values, duration),
            [(Sample { night: 2, value: 5 }, Sample { night: 4, value: 7 })]
        );
        assert_eq!(steps(&[Some(2_130_000_000), Some(2_130_000_001)], duration), []);
    }
}
