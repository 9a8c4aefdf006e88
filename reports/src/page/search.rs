//! The HTML report of a capacity search.

use super::frame::{facts, page, table};
use crate::failure::Exit;
use crate::format::decimal;
use crate::plot::{self, Charts};
use crate::sizing::{Metric, Search, SearchReport, Trial};
use maud::{Markup, html};

/// More metrics than this do not fit side by side, and continue in another table.
const METRICS_PER_TABLE: usize = 6;

pub(crate) fn search_page(report: &SearchReport, charts: &mut Charts) -> String {
    let metrics: Vec<&Metric> = report.measured_metrics().collect();
    let body = html! {
        header {
            h1 { (report.title) }
            @for sentence in report.answer.lines() { p.verdict { (sentence) } }
            @for note in &report.notes { p { (note) } }
            (facts(&[("Repeat", html! { code { (report.repeat) } })]))
        }
        main {
            @if let Some(by) = &report.by {
                h2 { "Answers" }
                (answers(by, &report.searches))
            }
            @if let Some(heat_map) = plot::heat_map(report) {
                (charts.add(&heat_map))
                p.note { "Only the marked values were simulated. Each cell has the colour of the nearest trial." }
            }
            h2 { "Metrics" }
            @for plot in plot::metric_charts(report) { (charts.add(&plot)) }
            h2 { "Trials" }
            @for search in &report.searches {
                @if report.by.is_some() { h3 { (report.name_of(search)) } }
                @if metrics.is_empty() { (trials(&report.varied_key, search, &[])) }
                @for metrics in metrics.chunks(METRICS_PER_TABLE) { (trials(&report.varied_key, search, metrics)) }
            }
        }
    };
    page(&report.title, &body)
}

fn answers(by: &str, searches: &[Search]) -> Markup {
    let cell = |value: Option<f64>| value.map_or_else(|| "none".to_owned(), decimal).into();
    let row =
        |search: &Search| vec![search.label.clone().into(), cell(search.last_good), cell(search.first_bad)];
    table(&[by, "last good", "first bad"], &searches.iter().map(row).collect::<Vec<_>>())
}

fn trials(varied_key: &str, search: &Search, metrics: &[&Metric]) -> Markup {
    let mut head = vec![varied_key, "result"];
    head.extend(metrics.iter().map(|metric| metric.name.as_str()));
    let row = |trial: &Trial| {
        let kind = if trial.is_confirmation { " (confirmation)" } else { "" };
        let result = if trial.passed { Exit::Passed } else { Exit::Slow };
        let mut cells = vec![format!("{}{kind}", decimal(trial.value)).into(), result.into()];
        for metric in metrics {
            cells.push(
                trial.get(metric).map_or_else(|| "-".to_owned(), |value| metric.unit.format(value)).into(),
            );
        }
        cells
    };
    let mut sorted: Vec<&Trial> = search.trials.iter().collect();
    sorted.sort_by(|one, other| one.value.total_cmp(&other.value));
    table(&head, &sorted.into_iter().map(row).collect::<Vec<_>>())
}
