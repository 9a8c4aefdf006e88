//! The chapters of the HTML report that show a scenario's metrics as tables and charts.

use super::Chapter;
use super::elements::section;
use super::network::drawing;
use crate::effects::effects;
use crate::format::duration;
use crate::plot::{self, Charts, LatencySeries, MAX_SERIES, TimeCharts};
use crate::report::Run;
use crate::sections::network::{FLOWS, GROUPS, flow_table, group_table};
use crate::sections::{Section, counts_with_shares, latency_table, sections};
use crate::totals::Totals;
use groundhog_core::figures::{ByName, Shape};
use groundhog_core::latency::Latency;
use groundhog_core::metrics::STEADY_LATENCY;
use groundhog_core::outcome::measurements::TimeSpent;
use groundhog_core::units::SimTime;
use hdrhistogram::Histogram;
use maud::{Html, html};

/// Two latencies look alike on a logarithmic axis if, at each quantile, they differ by at most one part in its
/// divisor. The tail may differ more, because it consists of a few samples.
const ALIKE_DIVISORS: [(f64, u64); 5] = [(0.5, 10), (0.9, 10), (0.99, 10), (0.999, 2), (1.0, 2)];

/// The chapters of all metrics, in this order: limits, latencies, time series of a single run, counters and
/// the remaining tables.
pub(super) fn metric_chapters(
    totals: &Totals,
    run: Option<Run<'_>>,
    charts: &mut Charts,
) -> Vec<Chapter<'static>> {
    // Sections that are empty or only list counts (`is_inline`) share the chapter "Counters".
    let (counters, tables): (Vec<_>, Vec<_>) = sections(totals).into_iter().partition(Section::is_inline);
    let mut chapters: Vec<Chapter<'static>> = Vec::new();
    let mut other_tables = Vec::new();
    for table in &tables {
        match totals.figures.get(table.id).map(|total| &total.figure.shape) {
            Some(Shape::Latency(latencies)) => {
                // The chart of the steady traffic stands for that of all messages, unless they differ.
                let is_repeated = table.id != STEADY_LATENCY
                    && totals
                        .readings()
                        .steady_latency
                        .is_some_and(|steady| are_alike(corrected(steady), corrected(latencies)));
                chapters.push((table.title, latency_chapter(table, latencies, is_repeated, charts)))
            }
            _ if table.id == "limits" => {
                chapters.insert(0, (table.title, html! { div.bars { (section(table)) } }))
            }
            _ if [FLOWS, GROUPS].contains(&table.id) => {}
            _ => other_tables.push(table),
        }
    }
    if let Some(run) = run {
        chapters.push(("Other metrics over time", other_metrics(run, charts)));
    }
    chapters.push(("Counters", counter_columns(&counters, totals)));
    for table in other_tables {
        chapters.push((table.title, section(table)));
    }
    chapters
}

/// The chapters of a scenario's flows and groups.
pub(super) fn network_chapters(totals: &Totals) -> Vec<Chapter<'static>> {
    let measured = &totals.readings();
    let flows = flow_table(measured).map(|table| (table.title, section(&table)));
    let groups =
        group_table(measured).map(|table| (table.title, html! { (drawing(measured)) (section(&table)) }));
    flows.into_iter().chain(groups).collect()
}

/// The tables of counters that are not empty, and the table of faults, side by side.
fn counter_columns(counters: &[Section], totals: &Totals) -> Html {
    let faults =
        counts_with_shares("faults", &totals.faults).with_id_and_title("faults", "Faults that struck");
    let tables = counters.iter().chain([&faults]).filter(|table| !table.rows.is_empty());
    html! {
        div.columns {
            @for table in tables { div { h3 { (table.title) } (section(table)) } }
        }
    }
}

/// The histograms from the intended send time.
fn corrected(latencies: &ByName<Latency>) -> Vec<&Histogram<u64>> {
    latencies.values().map(|latency| &latency.from_intended).collect()
}

/// Whether the charts of two lists of histograms would look the same.
fn are_alike(mut left: Vec<&Histogram<u64>>, mut right: Vec<&Histogram<u64>>) -> bool {
    let is_alike = |(one, other): (&&Histogram<u64>, &&Histogram<u64>)| {
        ALIKE_DIVISORS.iter().all(|&(quantile, divisor)| {
            let [one, other] = [one, other].map(|histogram| histogram.value_at_quantile(quantile));
            one.abs_diff(other) <= one.max(other) / divisor
        })
    };
    left.retain(|histogram| !histogram.is_empty());
    right.retain(|histogram| !histogram.is_empty());
    left.len() == right.len() && left.iter().zip(&right).all(is_alike)
}

/// The table of a latency, with a chart unless that `is_repeated`. The uncorrected latency follows if it differs.
fn latency_chapter(
    table: &Section,
    latencies: &ByName<Latency>,
    is_repeated: bool,
    charts: &mut Charts,
) -> Html {
    let corrected_title = format!("{} from the intended send time (corrected)", table.title);
    let uncorrected_title = format!("{} from the actual send time (uncorrected)", table.title);
    let uncorrected = latencies.values().map(|latency| &latency.from_sent).collect();
    let shows_uncorrected = !are_alike(corrected(latencies), uncorrected);
    html! {
        @if !is_repeated {
            p.note {
                "Times are simulated: they come from the protocol and the disk, network and CPU models. "
                "Both axes of the plots are logarithmic; the horizontal one shows 1 / (1 \u{2212} percentile). "
                "A line ends when fewer than ten samples are above it; the dot to its right is the maximum."
            }
            (latency_charts(&corrected_title, latencies, |latency| &latency.from_intended, charts))
        }
        (section(table))
        @if shows_uncorrected {
            @if !is_repeated { (latency_charts(&uncorrected_title, latencies, |latency| &latency.from_sent, charts)) }
            @if is_repeated { h3 { (uncorrected_title) } }
            (section(&latency_table(latencies, |latency| &latency.from_sent)))
        }
    }
}

/// Draws one histogram of each message class, in as many charts as it takes to give each its own colour.
fn latency_charts(
    title: &str,
    latencies: &ByName<Latency>,
    histogram_of: fn(&Latency) -> &Histogram<u64>,
    charts: &mut Charts,
) -> Html {
    let mut series = Vec::new();
    for (colour_index, (name, latency)) in latencies.iter().enumerate() {
        series.push(LatencySeries { colour_index, name, histogram: histogram_of(latency) });
    }
    html! {
        @for group in series.chunks(MAX_SERIES) {
            @let group: Vec<_> = group.iter().copied().filter(|line| !line.histogram.is_empty()).collect();
            @if !group.is_empty() {
                @let plot = plot::latency(title, &group, &charts.requirements);
                (charts.add(&plot))
            }
        }
    }
}

/// The first chapter of a single run.
pub(super) fn throughput_and_latency(totals: &Totals, run: Run<'_>, charts: &mut Charts) -> Chapter<'static> {
    let note = "Each dot is a message, at the time of its delivery and with its latency from the offer. Of similar \
                messages, only the slowest is drawn. A percentile is drawn only over a short interval that has ten \
                deliveries above it. In the stack, a delivered message counts when it arrived, and any other when it was \
                offered. A gap under the offered load is therefore a delay, and a peak above it catches up. A kind of \
                fault to which no cost is traced has grey bars.";
    let time_charts = plot::messages_over_time(run, &effects(totals), &charts.requirements);
    ("Throughput and latency", over_time(run, &time_charts, note, charts))
}

/// The stages of the typical and the slowest messages of each class.
pub(super) fn time_spent(totals: &Totals, charts: &mut Charts) -> Option<Chapter<'static>> {
    let mut groups = Vec::new();
    for (class, TimeSpent { typical, slowest }) in totals.measurements.time_spent() {
        if class != TimeSpent::ALL_CLASSES && slowest.total_ns() > 0 {
            groups
                .extend([(format!("{class}, typical"), typical), (format!("{class}, slowest 1%"), slowest)]);
        }
    }
    if groups.is_empty() {
        return None;
    }
    let markup = html! {
        (charts.add(&plot::stage_bars("Stages of the latency", &groups)))
        p.note {
            "Times are means of delivered messages, without a warm-up. The typical ones are between p40 and p60. "
            "Flow control is a wait at the sender until earlier messages have arrived and been handled, so an "
            "overloaded receiver shows there. The longest stage need not be the bottleneck."
        }
    };
    Some(("Where the time goes", markup))
}

fn other_metrics(run: Run<'_>, charts: &mut Charts) -> Html {
    let note = "Limits show the highest use on any node. A limit drawn as dots was read only at those times.";
    over_time(run, &plot::metrics_over_time(run), note, charts)
}

/// Renders charts over simulated time, followed by `note`, and by a remark if they end before the run did.
fn over_time((_, outcome): Run<'_>, time_charts: &TimeCharts, note: &str, charts: &mut Charts) -> Html {
    let SimTime(run_length_ns) = outcome.covered;
    if time_charts.plots.is_empty() {
        return html! { p.none { "No data." } };
    }
    html! {
        @for plot in &time_charts.plots { (charts.add(plot)) }
        p.note {
            (note)
            @if time_charts.until_ns < run_length_ns {
                " The charts show the first " (duration(time_charts.until_ns)) " of " (duration(run_length_ns)) "."
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rare_long_delay_makes_two_latencies_differ() {
        let with_maximum = |maximum| {
            let mut histogram = Histogram::<u64>::new(3).unwrap();
            histogram.record_n(100, 9_999).unwrap();
            histogram.record(maximum).unwrap();
            histogram
        };
        assert!(are_alike(vec![&with_maximum(100)], vec![&with_maximum(150)]));
        assert!(!are_alike(vec![&with_maximum(100)], vec![&with_maximum(1_000)]));
    }
}
