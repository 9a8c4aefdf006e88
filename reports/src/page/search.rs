//! The HTML report of a capacity search: the answer, charts of the metrics and a table of the trials.
//!
//! With `--by`, there is one search for each value of a second key, and the report adds a table of their
//! answers and a heat map.

use super::elements::{facts, page, table};
use crate::failure::Exit;
use crate::format::round_duration;
use crate::plot::{self, Charts};
use crate::sections::style::{StyledCell, Tone};
use crate::sizing::{FLAT_PERCENT, Metric, Search, SearchReport, TableReport, Trial};
use maud::{Html, html};

/// More metrics than this do not fit side by side, and continue in another table.
const METRICS_PER_TABLE: usize = 6;

pub(crate) fn search_page(report: &SearchReport, charts: &mut Charts) -> String {
    let metrics: Vec<&Metric> = report.measured_metrics().collect();
    let flat_metrics = metrics.iter().filter(|metric| report.is_flat(metric));
    let flat_names: Vec<&str> = flat_metrics.map(|metric| metric.name.as_str()).collect();
    let mut entries = Vec::from_iter(report.profile.iter().map(|profile| ("Machine", html! { (profile) })));
    entries.push(("Repeat", html! { code { (report.repeat) } }));
    let body = html! {
        header {
            h1 { (report.title) }
            @for sentence in report.answer.lines() { p.verdict { (sentence) } }
            @for note in &report.notes { p { (note) } }
            (facts(&entries))
        }
        main {
            @if let Some(second_key) = &report.by {
                h2 { "Answers" }
                (answers_table(second_key, report))
            }
            @if let Some(heat_map) = plot::heat_map(report) {
                (charts.add(&heat_map))
                p.note { "Only the marked values were simulated. Each cell has the colour of the nearest trial." }
            }
            h2 { "Metrics" }
            @for plot in plot::metric_charts(report) { (charts.add(&plot)) }
            @if !flat_names.is_empty() {
                p.note { "Not charted, because all trials are within " (FLAT_PERCENT) " %: " (flat_names.join(", ")) "." }
            }
            h2 { "Trials" }
            @for search in &report.searches {
                @if report.by.is_some() { h3 { (report.name_of(search)) } }
                // Without metrics, the loop below adds no table, but the trials must still be listed.
                @if metrics.is_empty() { (trials_table(&report.varied_key, search, &[])) }
                @for metrics in metrics.chunks(METRICS_PER_TABLE) {
                    (trials_table(&report.varied_key, search, metrics))
                }
            }
            @if report.trials().any(|trial| !trial.sparse.is_empty()) {
                p.note { "~ marks a percentile with fewer than ten samples above it." }
            }
        }
    };
    page(&report.title, &body)
}

pub(crate) fn table_page(report: &TableReport, charts: &mut Charts) -> String {
    let styled = |rows: &[Vec<String>]| {
        Vec::from_iter(rows.iter().map(|row| row.iter().cloned().map(StyledCell::from).collect()))
    };
    let plain = |(label, text): &(&'static str, String)| (*label, html! { (text) });
    let mut advice = Vec::from_iter(report.warnings.iter().map(plain));
    advice.extend(report.commands.iter().map(|(label, text)| (*label, html! { code { (text) } })));
    let body = html! {
        header {
            h1 { (report.title) }
            p.verdict { (report.answer) }
        }
        main {
            (table(report.headings, &styled(&report.rows)))
            (facts(&advice))
            @if !report.charts.is_empty() {
                h2 { "Load and limits over time" }
                @if let Some(load) = &report.load { p { (load) } }
                (table(&["key", "exceeded after", "peak after"], &styled(&report.times)))
                p.note {
                    "Times count from the start of the traffic, and can be off by " (round_duration(report.slice_ns)) ". "
                    "Each assumes that no other limit refuses messages."
                }
                @for chart in &report.charts { (charts.add(&plot::sizing_chart(chart))) }
            }
            h2 { "Details" }
            (facts(&Vec::from_iter(report.details.iter().map(plain))))
        }
    };
    page(&report.title, &body)
}

/// A row for each search, with the passing and the failing value that are nearest to its boundary.
fn answers_table(second_key: &str, report: &SearchReport) -> Html {
    let cell =
        |value: Option<f64>| value.map_or_else(|| "none".to_owned(), |value| report.label_of(value)).into();
    let row =
        |search: &Search| vec![search.label.clone().into(), cell(search.last_good), cell(search.first_bad)];
    table(&[second_key, "last good", "first bad"], &report.searches.iter().map(row).collect::<Vec<_>>())
}

/// A row for each trial, sorted by the varied key, with a column for each of `metrics`.
fn trials_table(varied_key: &str, search: &Search, metrics: &[&Metric]) -> Html {
    let mut headings = vec![varied_key, "result"];
    let shows_seeds = search.trials.iter().any(|trial| trial.seeds > 0);
    if shows_seeds {
        headings.push("seeds");
    }
    headings.extend(metrics.iter().map(|metric| metric.name.as_str()));
    let row = |trial: &Trial| {
        let suffix = if trial.is_confirmation { " (confirmation)" } else { "" };
        let result = match trial {
            Trial { is_overloaded: true, .. } => StyledCell::coloured("overloaded", Tone::Failed),
            Trial { passed: true, .. } => Exit::Passed.into(),
            Trial { is_unsure: true, .. } => StyledCell::coloured("unsure", Tone::Incomplete),
            // A missed requirement has the same verdict as a slowdown.
            _ => Exit::Slow.into(),
        };
        let mut cells = vec![format!("{}{suffix}", trial.label).into(), result];
        if shows_seeds {
            cells.push(trial.seeds.to_string().into());
        }
        for metric in metrics {
            let text =
                trial.get(metric).map_or_else(|| "-".to_owned(), |value| metric.unit.format_round(value));
            let mark = if trial.sparse.contains(&metric.name) { "~" } else { "" };
            cells.push(format!("{mark}{text}").into());
        }
        cells
    };
    let mut sorted: Vec<&Trial> = search.trials.iter().collect();
    sorted.sort_by(|left, right| left.value.total_cmp(&right.value));
    table(&headings, &sorted.into_iter().map(row).collect::<Vec<_>>())
}
