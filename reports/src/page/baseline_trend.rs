//! The latency and throughput of the baselines over the nightly runs.
//!
//! Their seeds are fixed, so a value changes only with the code or the scenario. Each such *step* is shown
//! with its commit.

use super::elements::section;
use crate::compat::history_text::{BASELINE_P50, BASELINE_P99, BASELINE_THROUGHPUT};
use crate::format::{count, counted, duration};
use crate::history::{NightlyRun, figure_words};
use crate::plot::{self, Charts, NightlySeries};
use crate::sections::Section;
use maud::{Markup, html};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The number of steps that the table lists.
const MAX_STEPS: usize = 20;

/// With more scenarios than this, the charts of those without a step start collapsed.
const MAX_OPEN_SCENARIOS: usize = 4;

/// One of a scenario's two charts.
struct ChartKind {
    title: &'static str,
    /// The name of each line, and the key of its metric in the history.
    lines: &'static [(&'static str, &'static str)],
    label: fn(u64) -> String,
}

const CHART_KINDS: [ChartKind; 2] = [
    ChartKind { title: "Latency", lines: &[("p50", BASELINE_P50), ("p99", BASELINE_P99)], label: duration },
    ChartKind { title: "Throughput", lines: &[("messages per minute", BASELINE_THROUGHPUT)], label: count },
];

/// The value of a metric in the nightly run with the index `night`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Sample {
    night: usize,
    value: u64,
}

/// Each pair of successive samples that differ. A run that did not measure the metric has no sample.
fn steps(values: &[Option<u64>]) -> Vec<(Sample, Sample)> {
    let sample = |(night, value): (usize, &Option<u64>)| Some(Sample { night, value: (*value)? });
    let samples = || values.iter().enumerate().filter_map(sample);
    samples().zip(samples().skip(1)).filter(|(before, after)| before.value != after.value).collect()
}

/// A table of the latest steps, and two charts for each scenario. `nights` is sorted oldest first.
pub(super) fn render(nights: &[NightlyRun], charts: &mut Charts) -> Markup {
    let days: Vec<&str> = nights.iter().map(NightlyRun::day).collect();
    let scenarios: BTreeSet<&String> = nights.iter().flat_map(|night| night.scenarios.keys()).collect();
    let mut rendered_charts = Vec::new();
    let mut step_rows = Vec::new();
    for scenario in scenarios {
        let earlier_steps = step_rows.len();
        let mut own_charts = Vec::new();
        for kind in &CHART_KINDS {
            let mut series = Vec::new();
            let mut commits = BTreeSet::new();
            for (name, metric) in kind.lines {
                let values: Vec<_> = nights.iter().map(|night| night.value(scenario, metric)).collect();
                for (before, after) in steps(&values) {
                    commits.insert((after.night, nights[after.night].short_commit()));
                    step_rows.push((Reverse(after.night), step_row(nights, scenario, metric, before, after)));
                }
                if values.iter().any(Option::is_some) {
                    series.push(NightlySeries { name, values });
                }
            }
            if !series.is_empty() {
                let title = format!("{} of {scenario}", kind.title);
                let chart = plot::by_night(&title, &days, &series, kind.label);
                own_charts.push(charts.add(&chart.with_commits(&Vec::from_iter(commits))));
            }
        }
        if !own_charts.is_empty() {
            rendered_charts.push((scenario, step_rows.len() - earlier_steps, own_charts));
        }
    }
    step_rows.sort();
    let rows: Vec<_> = step_rows.into_iter().take(MAX_STEPS).map(|(_, row)| row).collect();
    let table = Section::plain(vec!["", "before", "after", "date", "commits"], rows).with_note(
        "These seeds are fixed, so each step comes from the commits in its range. Latencies are in simulated time.",
    );
    html! {
        @if !table.rows.is_empty() { h3 { "Steps in latency and throughput" } (section(&table)) }
        @for (scenario, steps, own_charts) in &rendered_charts {
            details open[*steps > 0 || rendered_charts.len() <= MAX_OPEN_SCENARIOS] {
                summary { "Baseline of " (scenario) ": " (counted(*steps as u64, "step")) }
                @for chart in own_charts { (chart) }
            }
        }
    }
}

fn step_row(
    nights: &[NightlyRun],
    scenario: &str,
    metric: &str,
    before: Sample,
    after: Sample,
) -> Vec<String> {
    let last_before = &nights[before.night];
    let first_after = &nights[after.night];
    let commits = match (&last_before.commit, &first_after.commit) {
        (Some(_), Some(_)) => format!("{}..{}", last_before.short_commit(), first_after.short_commit()),
        _ => "unknown".to_owned(),
    };
    vec![
        format!("{scenario}: {metric}"),
        figure_words(metric, before.value),
        figure_words(metric, after.value),
        first_after.day().to_owned(),
        commits,
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_spans_the_runs_that_skipped_the_baseline() {
        let values = [None, Some(5), Some(5), None, Some(7), None, Some(7)];
        assert_eq!(steps(&values), [(Sample { night: 2, value: 5 }, Sample { night: 4, value: 7 })]);
    }
}
