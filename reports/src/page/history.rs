//! The HTML report of the nightly history: failures, trends and stale coverage.
//!
//! Every function takes `nights`, the nightly runs sorted oldest first.

use super::elements::{page, section, verdict_line};
use super::headline::{self, Headline};
use super::{scenarios, trends};
use crate::failure::Exit;
use crate::format::{count, counted, simulated};
use crate::history::{
    FailurePeriod, KnownPeriod, NightlyRun, ScenarioResults, figure_words as format_metric, metric_label,
};
use crate::plot::{self, Charts, NightlySeries};
use crate::sections::Section;
use crate::sections::style::{StyledCell, Tone};
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A scenario or coverage point is stale after this many runs without it.
const STALE_AFTER_RUNS: usize = 3;

/// The number of earlier runs with which the latest one is compared.
const COMPARED_RUNS: usize = 14;

/// The length of the two rankings: metric changes and slowest detections.
const MAX_ROWS: usize = 20;

/// Computes the report's age in the browser, because a nightly job that has stopped cannot update it.
/// It warns after 1.5 days; 864e5 is the number of milliseconds in a day.
const AGE_SCRIPT: &str = "const age = document.getElementById('age'), days = (Date.now() - Date.parse(age.dataset.at)) / 864e5;\
    if (days > 1.5) age.textContent = `No nightly run for ${Math.round(days)} days.`;";

pub(crate) fn history_page(nights: &[NightlyRun], known: &[KnownPeriod<'_>], charts: &mut Charts) -> String {
    let runs = counted(nights.len() as u64, "nightly run");
    let Some(last) = nights.last() else { return page(&runs, &html! { h1 { (runs) } }) };
    let title = title(last);
    let all_results = || nights.iter().flat_map(|night| night.scenarios.values());
    let commits: BTreeSet<_> = nights.iter().filter_map(|night| night.commit.as_ref()).collect();
    let since = format!("since {}", nights[0].day());
    let headlines = [
        Headline::new("Nightly runs", count(nights.len() as u64), since),
        Headline::new("Commits", count(commits.len() as u64), "tested"),
        Headline::new("Seeds", count(sum_of(all_results(), |results| results.seeds)), "in all runs"),
        Headline::new(
            "Simulated",
            simulated(sum_of(all_results(), |results| results.simulated_ms)),
            "in all runs",
        ),
    ];
    let unless_empty = |title: &str, table: Section| html! { @if !table.rows.is_empty() { h2 { (title) } (section(&table)) } };
    let body = html! {
        header {
            h1 { (title) }
            (verdict_line(&stored_verdict(last), "in the latest run"))
            // `AGE_SCRIPT` fills in this warning.
            p.verdict.failed #age data-at=(last.at) {}
            (headline::row(&headlines))
        }
        main {
            (unless_empty("Failures", failure_periods(nights)))
            (unless_empty("Known failures", known_periods(known)))
            @if nights.len() > 1 { h2 { "Trend" } (trends(nights, charts)) }
            h2 { "Scenarios" } (scenario_totals(nights))
            (unless_empty("Largest metric changes", largest_changes(nights)))
            (unless_empty("Coverage points", missed_coverage(nights)))
            (unless_empty("Slowest detections", slowest_detections(nights)))
        }
        script { (Html::from_already_escaped_const(AGE_SCRIPT)) }
    };
    page(&title, &body)
}

/// Names a nightly run by its date and commit.
pub(super) fn title(night: &NightlyRun) -> String {
    let commit = if night.commit.is_some() { "commit " } else { "" };
    format!("Nightly run of {}, {commit}{}", night.day(), night.short_commit())
}

/// Adds up one field of several results.
fn sum_of<'r>(results: impl Iterator<Item = &'r ScenarioResults>, field: fn(&ScenarioResults) -> u64) -> u64 {
    results.map(field).fold(0, u64::saturating_add)
}

/// Colours a verdict, which the history stores as text. Any but `PASSED` and `FAILED` counts as incomplete.
fn stored_verdict(night: &NightlyRun) -> StyledCell {
    let exit = [Exit::Passed, Exit::Broken].into_iter().find(|exit| exit.verdict() == night.verdict);
    StyledCell::coloured(&night.verdict, exit.map_or(Tone::Incomplete, Tone::for_exit))
}

/// A cell that shows how many runs ago `condition` last held.
fn runs_since(nights: &[NightlyRun], condition: impl Fn(&NightlyRun) -> bool) -> StyledCell {
    match nights.iter().rev().position(condition) {
        None => StyledCell::coloured("stale: never", Tone::Failed),
        Some(0) => "latest run".to_owned().into(),
        Some(runs) if runs < STALE_AFTER_RUNS => format!("{} ago", counted(runs as u64, "run")).into(),
        Some(runs) => StyledCell::coloured(format!("stale: {runs} runs ago"), Tone::Failed),
    }
}

/// A row for each failure that ever occurred, with the commits that bracket its start. The latest comes
/// first.
fn failure_periods(nights: &[NightlyRun]) -> Section {
    let names: BTreeSet<&str> =
        nights.iter().flat_map(NightlyRun::findings).map(|failure| failure.what.as_str()).collect();
    let mut periods: Vec<_> =
        names.into_iter().filter_map(|name| Some((name, FailurePeriod::find(nights, name)?))).collect();
    periods.sort_by_key(|(_, period)| Reverse(&period.last.at));
    let mut rows = Vec::new();
    for (name, period) in periods {
        let FailurePeriod { last: last_failing, since: first_failing, without: last_good } = period;
        let latest_failure = last_failing.saw(name);
        let repeat_command = latest_failure.and_then(|failure| failure.repeat.clone()).unwrap_or_default();
        rows.push(vec![
            format!("{name}: {repeat_command}"),
            last_failing.day().to_owned(),
            first_failing.short_commit().to_owned(),
            last_good.map_or("none", NightlyRun::short_commit).to_owned(),
        ]);
    }
    Section::plain(vec!["failure and repeat command", "last", "first bad commit", "last good"], rows)
        .with_note("The first bad commit is the first one with the failure after the last one without it.")
}

fn known_periods(known: &[KnownPeriod<'_>]) -> Section {
    let row = |KnownPeriod { failure, last, since }: &KnownPeriod<'_>| {
        let repeat = failure.repeat.as_deref().unwrap_or_default();
        vec![format!("{}: {repeat}", failure.what), last.day().to_owned(), since.date_and_commit()]
    };
    Section::plain(vec!["failure and repeat command", "last", "since"], known.iter().map(row).collect())
}

/// Charts of latency, throughput, requirements, seeds, failures and coverage points, with one value for each nightly run.
pub(super) fn trends(nights: &[NightlyRun], charts: &mut Charts) -> Html {
    let series = |name: &'static str, value_of: fn(&NightlyRun) -> u64| NightlySeries {
        name: name.to_owned(),
        values: nights.iter().map(value_of).map(Some).collect(),
    };
    let seeds = series("seeds", |night| sum_of(night.scenarios.values(), |results| results.seeds));
    let failed_seeds =
        series("failed seeds", |night| sum_of(night.scenarios.values(), |results| results.failed));
    let distinct_failures = series("causes", |night| night.findings().count() as u64);
    let reached =
        series("reached", |night| night.coverage.values().filter(|times| **times > 0).count() as u64);
    let missed =
        series("missed", |night| night.coverage.values().filter(|times| **times == 0).count() as u64);
    let days: Vec<&str> = nights.iter().map(NightlyRun::day).collect();
    html! {
        (trends::render(nights, charts))
        (charts.add(&plot::by_night("Seeds per nightly run", &days, &[seeds], count)))
        (charts.add(&plot::by_night("Failures per nightly run", &days, &[failed_seeds, distinct_failures], count)))
        (charts.add(&plot::by_night("Coverage points per nightly run", &days, &[reached, missed], count)))
    }
}

/// The metrics of the latest run that differ most from the median of the earlier runs.
fn largest_changes(nights: &[NightlyRun]) -> Section {
    let (latest, earlier) = nights.split_last().expect("the history is not empty");
    let earlier = &earlier[earlier.len().saturating_sub(COMPARED_RUNS)..];
    let mut changes = Vec::new();
    for (scenario, results) in &latest.scenarios {
        for (metric, latest_value) in &results.figures {
            let Some(label) = metric_label(metric).filter(|_| results.is_comparable(metric)) else {
                continue;
            };
            let median = median_of_metric(earlier, scenario, metric);
            if median == 0 {
                continue;
            }
            let ratio_per_mille = u128::from(*latest_value) * 1_000 / u128::from(median);
            let change_per_mille = ratio_per_mille.abs_diff(1_000);
            if change_per_mille == 0 {
                continue;
            }
            let hundredths = (ratio_per_mille + 5) / 10;
            let ratio = format!("{}.{:02}", hundredths / 100, hundredths % 100);
            let row = vec![
                format!("{scenario}: {label}"),
                format_metric(metric, *latest_value),
                format_metric(metric, median),
                ratio,
            ];
            changes.push((Reverse(change_per_mille), row));
        }
    }
    changes.sort();
    let rows = changes.into_iter().take(MAX_ROWS).map(|(_, row)| row).collect();
    Section::plain(vec!["", "now", "before", "ratio"], rows).with_note(format!(
        "The latest run compared with the median of up to {COMPARED_RUNS} earlier runs. A requirement has other \
         seeds each night, so its change can be chance. Latencies are in simulated time."
    ))
}

/// The median of a scenario's metric over the nightly runs that measured it, or 0 if none did.
fn median_of_metric(nights: &[NightlyRun], scenario: &str, metric: &str) -> u64 {
    let mut values: Vec<u64> = nights.iter().filter_map(|night| night.value(scenario, metric)).collect();
    values.sort_unstable();
    values.get(values.len() / 2).copied().unwrap_or(0)
}

/// A row for each coverage point that the latest run missed, with the last run that reached it.
fn missed_coverage(nights: &[NightlyRun]) -> Section {
    let latest_coverage = nights.last().into_iter().flat_map(|night| &night.coverage);
    let mut rows = Vec::new();
    for (point, _) in latest_coverage.filter(|(_, times)| **times == 0) {
        let last_reached =
            runs_since(nights, |night| night.coverage.get(point).is_some_and(|times| *times > 0));
        rows.push(StyledCell::row([point.clone()], last_reached));
    }
    Section::styled(vec!["point", "last reached"], rows)
        .with_note("Coverage points that the latest run missed.")
}

/// The number of seeds that it took to detect one injected bug.
#[derive(Default)]
struct SeedsToDetect {
    latest: u64,
    max: u64,
}

/// A row for each of the injected bugs that have needed the most seeds to be detected.
fn slowest_detections(nights: &[NightlyRun]) -> Section {
    let mut by_bug: BTreeMap<&str, SeedsToDetect> = BTreeMap::new();
    for (bug, seeds) in nights.iter().flat_map(|night| &night.detected_after) {
        let needed = by_bug.entry(bug).or_default();
        needed.latest = *seeds;
        needed.max = needed.max.max(*seeds);
    }
    let mut slowest_first = Vec::from_iter(by_bug);
    slowest_first.sort_by_key(|(bug, needed)| (Reverse(needed.max), *bug));
    let mut rows = Vec::new();
    for (bug, needed) in slowest_first.into_iter().take(MAX_ROWS) {
        rows.push(vec![bug.to_owned(), count(needed.latest), count(needed.max)]);
    }
    Section::plain(vec!["injected bug", "latest", "max"], rows)
        .with_note("Number of seeds needed to detect each injected bug.")
}

/// A row for each scenario, with its totals over all nightly runs. Those that ran in the latest one and never
/// failed are folded into one line.
fn scenario_totals(nights: &[NightlyRun]) -> Html {
    let names: BTreeSet<&String> = nights.iter().flat_map(|night| night.scenarios.keys()).collect();
    let mut passing_rows = Vec::new();
    let mut passing_seeds = 0_u64;
    let mut other_rows = Vec::new();
    for name in names {
        let all_results = || nights.iter().filter_map(|night| night.scenarios.get(name));
        let seeds = sum_of(all_results(), |results| results.seeds);
        let failed = sum_of(all_results(), |results| results.failed);
        let simulated_ms = sum_of(all_results(), |results| results.simulated_ms);
        let has_run = |night: &NightlyRun| night.scenarios.contains_key(name);
        let texts = [name.clone(), count(seeds), count(failed), simulated(simulated_ms)];
        let row = StyledCell::row(texts, runs_since(nights, has_run));
        if failed == 0 && nights.last().is_some_and(has_run) {
            passing_rows.push(row);
            passing_seeds = passing_seeds.saturating_add(seeds);
        } else {
            other_rows.push(row);
        }
    }
    let table =
        |rows| section(&Section::styled(vec!["scenario", "seeds", "failed", "simulated", "last run"], rows));
    html! {
        @if !other_rows.is_empty() || passing_rows.is_empty() { (table(other_rows)) }
        @if !passing_rows.is_empty() { (scenarios::passing(passing_rows.len(), passing_seeds, &table(passing_rows))) }
    }
}
