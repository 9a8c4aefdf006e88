//! The HTML report of the nightly history: failures, trends and stale coverage.

use super::frame::{facts, page, section, verdict_line};
use crate::failure::Exit;
use crate::format::{count, counted, simulated};
use crate::history::{FailurePeriod, NightlyRun, ScenarioResults, figure_words};
use crate::plot::{self, Charts};
use crate::sections::Section;
use crate::sections::style::{StyledCell, Tone};
use maud::{Markup, PreEscaped, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A scenario or coverage point is stale after this many runs without it.
const STALE_NIGHTS: usize = 3;

/// The number of earlier runs with which the latest one is compared.
const COMPARED_RUNS: usize = 14;

const MAX_ROWS: usize = 20;

/// Computes the report's age in the browser, because a nightly job that has stopped cannot update it.
const AGE_SCRIPT: &str = "const age = document.getElementById('age'), days = (Date.now() - Date.parse(age.dataset.at)) / 864e5;\
    if (days > 1.5) age.textContent = `No nightly run for ${Math.round(days)} days.`;";

/// Renders the HTML report of these nightly runs, which must be sorted oldest first.
pub fn of_nights(nights: &[NightlyRun]) -> String {
    history_page(nights, &mut Charts::default())
}

pub(crate) fn history_page(nights: &[NightlyRun], charts: &mut Charts) -> String {
    let title = counted(nights.len() as u64, "nightly run");
    let Some(last) = nights.last() else { return page(&title, &html! { h1 { (title) } }) };
    let all = || nights.iter().flat_map(|night| night.scenarios.values());
    let sum = |of: fn(&ScenarioResults) -> u64| all().map(of).fold(0_u64, u64::saturating_add);
    let commits: BTreeSet<_> = nights.iter().filter_map(|night| night.commit.as_ref()).collect();
    let known = [
        ("Last", html! { (last.day()) ", " (last.commit_words()) }),
        ("Total seeds", html! { (count(sum(|scenario| scenario.seeds))) }),
        ("Total simulated time", html! { (simulated(sum(|scenario| scenario.simulated_ms))) }),
        ("Commits", html! { (count(commits.len() as u64)) }),
    ];
    let body = html! {
        header {
            h1 { (title) }
            (verdict_line(&stored_verdict(last), "in the latest run"))
            p.verdict.failed #age data-at=(last.at) {}
            (facts(&known))
        }
        main {
            h2 { "Failures" } (section(&failure_periods(nights)))
            h2 { "Trends" } (trends(nights, charts))
            h2 { "Largest metric changes" } (section(&changes(nights)))
            h2 { "Coverage points" } (section(&coverage(nights)))
            h2 { "Slowest detections" } (section(&detections(nights)))
            h2 { "Scenarios" } (section(&scenarios(nights)))
        }
        script { (PreEscaped(AGE_SCRIPT)) }
    };
    page(&title, &body)
}

fn stored_verdict(night: &NightlyRun) -> StyledCell {
    let exit = [Exit::Passed, Exit::Broken].into_iter().find(|exit| exit.verdict() == night.verdict);
    StyledCell::coloured(&night.verdict, exit.map_or(Tone::Incomplete, Tone::of))
}

/// How many runs ago a condition last held.
fn ago(nights: &[NightlyRun], condition: impl Fn(&NightlyRun) -> bool) -> StyledCell {
    match nights.iter().rev().position(condition) {
        None => StyledCell::coloured("stale: never", Tone::Failed),
        Some(0) => "latest run".to_owned().into(),
        Some(ago) if ago < STALE_NIGHTS => format!("{} ago", counted(ago as u64, "run")).into(),
        Some(ago) => StyledCell::coloured(format!("stale: {ago} runs ago"), Tone::Failed),
    }
}

fn failure_periods(nights: &[NightlyRun]) -> Section {
    let names: BTreeSet<&str> =
        nights.iter().flat_map(NightlyRun::findings).map(|seen| seen.what.as_str()).collect();
    let mut found: Vec<_> =
        names.into_iter().filter_map(|what| Some((what, FailurePeriod::find(nights, what)?))).collect();
    found.sort_by_key(|(_, period)| Reverse(&period.last.at));
    let row = |(what, FailurePeriod { last, since, without }): &(&str, FailurePeriod<'_>)| {
        let repeat = last.saw(what).and_then(|seen| seen.repeat.clone()).unwrap_or_default();
        let without = without.map_or("none", NightlyRun::commit_words).to_owned();
        vec![format!("{what}: {repeat}"), last.day().to_owned(), since.commit_words().to_owned(), without]
    };
    let head = vec!["failure and repeat command", "last", "first bad commit", "last good"];
    Section::of(head, found.iter().map(row).collect())
        .noted("The first bad commit is the first one with the failure after the last one without it.")
}

fn trends(nights: &[NightlyRun], charts: &mut Charts) -> Markup {
    let line =
        |name: &str, of: &dyn Fn(&NightlyRun) -> u64| (name.to_owned(), nights.iter().map(of).collect());
    let all = |of: fn(&ScenarioResults) -> u64| {
        move |night: &NightlyRun| night.scenarios.values().map(of).fold(0, u64::saturating_add)
    };
    let reached = |night: &NightlyRun| night.coverage.values().filter(|times| **times > 0).count() as u64;
    let days: Vec<&str> = nights.iter().map(NightlyRun::day).collect();
    let mut chart = |title, lines| charts.add(&plot::by_night(title, &days, lines));
    html! {
        (chart("Seeds per nightly run", vec![line("seeds", &all(|scenario| scenario.seeds))]))
        (chart("Failures per nightly run", vec![
            line("failed seeds", &all(|scenario| scenario.failed)),
            line("causes", &|night| night.findings().count() as u64),
        ]))
        (chart("Coverage points per nightly run", vec![
            line("reached", &reached), line("required", &|night| night.coverage.len() as u64),
        ]))
    }
}

/// The metrics of the latest run that differ most from the median of the earlier runs.
fn changes(nights: &[NightlyRun]) -> Section {
    let (last, before) = nights.split_last().expect("the history is not empty");
    let before = &before[before.len().saturating_sub(COMPARED_RUNS)..];
    let mut changes = Vec::new();
    for (scenario, facts) in &last.scenarios {
        for (figure, now) in &facts.figures {
            let value = |night: &NightlyRun| night.scenarios.get(scenario)?.figures.get(figure).copied();
            let mut values: Vec<u64> = before.iter().filter_map(value).collect();
            values.sort_unstable();
            let Some(median) = values.get(values.len() / 2).copied().filter(|one| *one > 0) else { continue };
            let per_mille = u128::from(*now) * 1_000 / u128::from(median);
            let times = format!("{}.{:02}", per_mille / 1_000, per_mille % 1_000 / 10);
            let [now, before] = [*now, median].map(|value| figure_words(figure, value));
            let row = vec![format!("{scenario}: {figure}"), now, before, times];
            changes.push((Reverse(per_mille.abs_diff(1_000)), row));
        }
    }
    changes.retain(|(by, _)| by.0 > 0);
    changes.sort();
    let rows = changes.into_iter().take(MAX_ROWS).map(|(_, row)| row).collect();
    Section::of(vec!["", "now", "before", "ratio"], rows).noted(format!(
        "The latest run compared with the median of up to {COMPARED_RUNS} earlier runs. Latencies are in \
         simulated time."
    ))
}

fn coverage(nights: &[NightlyRun]) -> Section {
    let last = nights.last().map(|night| &night.coverage);
    let reached = |point: &String| ago(nights, |night| night.coverage.get(point) > Some(&0));
    let missed = last.into_iter().flatten().filter(|(_, times)| **times == 0);
    let rows = missed.map(|(point, _)| vec![point.clone().into(), reached(point)]).collect();
    Section::styled(vec!["point", "last reached"], rows).noted("Coverage points that the latest run missed.")
}

fn detections(nights: &[NightlyRun]) -> Section {
    let mut seeds: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
    for (bug, after) in nights.iter().flat_map(|night| &night.detected_after) {
        let (last, most) = seeds.entry(bug).or_default();
        *last = *after;
        *most = *after.max(most);
    }
    let mut seeds: Vec<_> = seeds.into_iter().collect();
    seeds.sort_by_key(|(bug, (_, most))| (Reverse(*most), *bug));
    let row = |(bug, (last, most)): &(&str, (u64, u64))| vec![(*bug).to_owned(), count(*last), count(*most)];
    let rows = seeds.iter().take(MAX_ROWS).map(row).collect();
    Section::of(vec!["injected bug", "latest", "max"], rows)
        .noted("Number of seeds needed to detect each injected bug.")
}

fn scenarios(nights: &[NightlyRun]) -> Section {
    let names: BTreeSet<&String> = nights.iter().flat_map(|night| night.scenarios.keys()).collect();
    let row = |name: &String| {
        let all = || nights.iter().filter_map(|night| night.scenarios.get(name));
        let sum = |of: fn(&ScenarioResults) -> u64| all().map(of).fold(0, u64::saturating_add);
        let run = ago(nights, |night| night.scenarios.contains_key(name));
        let seeds = sum(|scenario| scenario.seeds);
        let failed = sum(|scenario| scenario.failed);
        StyledCell::row(
            [name.clone(), count(seeds), count(failed), simulated(sum(|scenario| scenario.simulated_ms))],
            run,
        )
    };
    Section::styled(
        vec!["scenario", "seeds", "failed", "simulated", "last run"],
        names.into_iter().map(row).collect(),
    )
}
