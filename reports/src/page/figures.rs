//! The metric tables and charts of the HTML report.

use super::Chapter;
use super::frame::section;
use crate::plot::{self, Charts};
use crate::sections::{Section, counts, latency_table, sections};
use crate::totals::Totals;
use groundhog_sim::figures::{ByName, Shape};
use groundhog_sim::latency::Latency;
use groundhog_sim::outcome::Outcome;
use hdrhistogram::Histogram;
use maud::{Markup, html};

pub(super) fn figures(totals: &Totals, run: Option<&Outcome>, charts: &mut Charts) -> Vec<Chapter<'static>> {
    let (small, large): (Vec<_>, Vec<_>) = sections(totals).into_iter().partition(Section::is_small);
    let latencies = |one: &Section| match totals.figures.get(one.id).map(|total| &total.figure.shape) {
        Some(Shape::Latency(latencies)) => Some(latencies),
        _ => None,
    };
    let chapter = |one: &Section, charts: &mut Charts| {
        (one.title, latencies(one).map_or_else(|| section(one), |latencies| latency(one, latencies, charts)))
    };
    let (first, rest): (Vec<_>, Vec<_>) = large.iter().partition(|one| latencies(one).is_some());
    let (limits, rest): (Vec<_>, Vec<_>) = rest.into_iter().partition(|one| one.id == "limits");
    let faults = counts("faults", &totals.faults).named("faults", "Faults that took effect");
    let counted = small.iter().chain([&faults]).filter(|one| !one.rows.is_empty());
    let counted = html! { div.columns { @for one in counted { div { h3 { (one.title) } (section(one)) } } } };
    let mut chapters: Vec<Chapter<'_>> = first.into_iter().map(|one| chapter(one, charts)).collect();
    chapters.extend(run.map(|outcome| ("Metrics over time", over_time(outcome, charts))));
    chapters.extend(limits.into_iter().map(|one| chapter(one, charts)));
    chapters.push(("Counters", counted));
    chapters.extend(rest.into_iter().map(|one| chapter(one, charts)));
    chapters
}

/// Charts and tables of corrected and uncorrected latency.
fn latency(from_intended: &Section, latencies: &ByName<Latency>, charts: &mut Charts) -> Markup {
    let mut plot = |caption: &str, side: fn(&Latency) -> &Histogram<u64>| {
        let all = latencies.iter().enumerate().map(|(colour, (name, both))| (colour, *name, side(both)));
        let histograms: Vec<_> = all.filter(|(_, _, all)| !all.is_empty()).collect();
        charts.add(&plot::latency(&format!("{} {caption}", from_intended.title), &histograms))
    };
    html! {
        p.note {
            "Times are simulated: they come from the protocol and the disk, network and CPU models. "
            "Both axes of the plots are logarithmic; the horizontal one shows 1 / (1 \u{2212} percentile). "
            "A line ends when fewer than ten samples are above it; the dot to its right is the maximum."
        }
        (plot("from the intended send time (corrected)", |latency| &latency.from_intended))
        (section(from_intended))
        (plot("from the actual send time (uncorrected)", |latency| &latency.from_sent))
        (section(&latency_table(latencies, |latency| &latency.from_sent)))
    }
}

fn over_time(outcome: &Outcome, charts: &mut Charts) -> Markup {
    let plots = plot::over_time(outcome);
    html! {
        @if plots.is_empty() { p.none { "No data." } }
        @for plot in plots { (charts.add(&plot)) }
    }
}
