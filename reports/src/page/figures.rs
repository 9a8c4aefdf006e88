//! The metric tables and charts of the HTML report.

use super::Chapter;
use super::frame::section;
use crate::format::duration;
use crate::plot::{self, Charts, MAX_SERIES, TimeCharts};
use crate::report::Run;
use crate::sections::{Section, counts, latency_table, sections};
use crate::totals::Totals;
use groundhog_sim::figures::{ByName, Shape};
use groundhog_sim::latency::Latency;
use hdrhistogram::Histogram;
use maud::{Markup, html};

pub(super) fn figures(totals: &Totals, run: Option<Run<'_>>, charts: &mut Charts) -> Vec<Chapter<'static>> {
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
    chapters.extend(run.map(|run| ("Other metrics over time", other_metrics(run, charts))));
    chapters.extend(limits.into_iter().map(|one| chapter(one, charts)));
    chapters.push(("Counters", counted));
    chapters.extend(rest.into_iter().map(|one| chapter(one, charts)));
    chapters
}

/// Charts and tables of corrected and uncorrected latency.
fn latency(from_intended: &Section, latencies: &ByName<Latency>, charts: &mut Charts) -> Markup {
    let mut plot = |caption: &str, side: fn(&Latency) -> &Histogram<u64>| {
        let title = format!("{} {caption}", from_intended.title);
        let all = latencies.iter().enumerate().map(|(colour, (name, both))| (colour, *name, side(both)));
        let histograms: Vec<_> = all.collect();
        html! { @for group in histograms.chunks(MAX_SERIES) {
            @let group: Vec<_> = group.iter().copied().filter(|(.., histogram)| !histogram.is_empty()).collect();
            @if !group.is_empty() { (charts.add(&plot::latency(&title, &group))) }
        } }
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

/// The first chapter of a single run.
pub(super) fn throughput_and_latency(run: Run<'_>, charts: &mut Charts) -> Chapter<'static> {
    let mut note = "Messages that never arrived are counted when they were offered, and have no latency. Latency is from \
                    the offer, and is shown at the time of delivery."
        .to_owned();
    if !run.1.fault_spans.is_empty() {
        note += " Each fault is labelled with its node or link; \"n3 +4\" stands for faults at node 3 and four other nodes.";
    }
    ("Throughput and latency", over_time(run, &plot::messages_over_time(run), &note, charts))
}

fn other_metrics(run: Run<'_>, charts: &mut Charts) -> Markup {
    let note = "Limits show the highest use on any node. A limit drawn as dots was read only at those times.";
    over_time(run, &plot::metrics_over_time(run), note, charts)
}

fn over_time((_, outcome): Run<'_>, shown: &TimeCharts, note: &str, charts: &mut Charts) -> Markup {
    if shown.plots.is_empty() {
        return html! { p.none { "No data." } };
    }
    html! {
        @for plot in &shown.plots { (charts.add(plot)) }
        p.note {
            (note)
            @if shown.until_ns < outcome.covered.0 {
                " The charts show the first " (duration(shown.until_ns)) " of " (duration(outcome.covered.0)) "."
            }
        }
    }
}
