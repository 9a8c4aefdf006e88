//! The HTML report of a comparison: latency, throughput and the costs of faults of both sides.

use super::elements::{facts, page, section, verdict_line};
use crate::compare::{Comparison, ScenarioPair, Side};
use crate::effects::{COST_COLUMNS, label};
use crate::failure::Exit;
use crate::format::count;
use crate::overview::{capitalised, per_second};
use crate::plot::{self, BarPair, Charts, LatencySeries};
use crate::sections::Section;
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::BTreeSet;

const SIDES: [&str; 2] = ["before", "after"];

/// `sides` has both sides of each scenario of the comparison.
pub(crate) fn comparison_page(
    comparison: &Comparison<'_>,
    sides: &[[Side<'_>; 2]],
    exit: Exit,
    charts: &mut Charts,
) -> String {
    let title = match &comparison.scenarios[..] {
        [only] => format!("Comparison of {}", only.scenario),
        _ => "Comparison".to_owned(),
    };
    let body = html! {
        header {
            h1 { (title) }
            (verdict_line(&exit.into(), &comparison.headline()))
        }
        main {
            @for (pair, sides) in comparison.scenarios.iter().zip(sides) {
                @if !pair.is_unchanged() || comparison.scenarios.len() == 1 {
                    section { (scenario(comparison, pair, sides, charts)) }
                }
            }
        }
    };
    page(&title, &body)
}

fn scenario(
    comparison: &Comparison<'_>,
    pair: &ScenarioPair<'_>,
    sides: &[Side<'_>; 2],
    charts: &mut Charts,
) -> Html {
    pair.scenario.clone_into(&mut charts.prefix);
    let [before, after] = sides.each_ref().map(|side| html! { code { (side.metrics.command) } });
    let flows = Section::plain(crate::compare::FLOW_COLUMNS.into(), pair.flow_rows());
    let changes = Section::plain(vec!["", "before", "after", "change"], comparison.largest_changes(&[pair]));
    html! {
        h2 { (pair.scenario) }
        (facts(&[("Before", before), ("After", after)]))
        @if !pair.is_unchanged() { p.note { (capitalised(&pair.divergence())) "." } }
        @if pair.has_same_seeds {
            @if !flows.rows.is_empty() { h3 { "Flows" } (section(&flows)) }
            h3 { "Largest changes" }
            (section(&changes))
            (latency(sides, charts))
            @if sides.iter().any(|side| side.metrics.is_baseline()) {
                p.none { "A baseline keeps neither the throughput nor the costs of faults." }
            } @else {
                (throughput(sides, charts))
                (costs(sides, charts))
            }
        }
    }
}

fn latency(sides: &[Side<'_>; 2], charts: &mut Charts) -> Html {
    let mut series = Vec::new();
    let mut missing = Vec::new();
    for (colour_index, (name, side)) in SIDES.into_iter().zip(sides).enumerate() {
        match &side.latency {
            Some(histogram) => series.push(LatencySeries { colour_index, name, histogram }),
            None => missing.push(name),
        }
    }
    html! {
        @if !series.is_empty() { (charts.add(&plot::latency("Latency of the delivered messages", &series, &[]))) }
        @if !missing.is_empty() { p.none { "No latency histogram was saved for: " (missing.join(", ")) "." } }
    }
}

fn throughput(sides: &[Side<'_>; 2], charts: &mut Charts) -> Html {
    // Bars hold whole numbers, and a rate per second can be below one.
    const S_PER_HOUR: f64 = 3_600.0;
    let [Some(before), Some(after)] = sides.each_ref().map(|side| side.metrics.throughput()?.rates()) else {
        return html! { p.none { "One side has not measured its throughput." } };
    };
    let pairs = [("Offered", 0), ("Delivered", 1)].map(|(label, index)| BarPair {
        label: label.to_owned(),
        values: [before, after].map(|rates| (rates[index] * S_PER_HOUR) as u64),
    });
    charts.add(&plot::bar_pairs("Throughput", SIDES, &pairs, |rate| per_second(rate as f64 / S_PER_HOUR)))
}

/// A pair of bars for each kind of fault that had a cost on either side, and a table with the details.
fn costs(sides: &[Side<'_>; 2], charts: &mut Charts) -> Html {
    let kinds: BTreeSet<&str> = sides.iter().flat_map(|side| side.metrics.kinds_of_fault()).collect();
    let cost = |kind: &str, column: &str| sides.each_ref().map(|side| side.metrics.cost(kind, column));
    let total = |kind: &str| {
        [0, 1].map(|side| {
            COST_COLUMNS.iter().map(|(column, _)| cost(kind, column)[side]).fold(0, u64::saturating_add)
        })
    };
    let mut kinds = Vec::from_iter(kinds.into_iter().filter(|kind| total(kind) != [0, 0]));
    kinds.sort_by_key(|kind| Reverse(total(kind).into_iter().max()));

    let mut columns = Vec::from_iter(COST_COLUMNS.map(|(column, _)| column));
    columns.retain(|column| kinds.iter().any(|kind| cost(kind, column) != [0, 0]));
    let row = |kind: &&str| {
        let cells = columns.iter().map(|column| change(cost(kind, column)));
        std::iter::once(capitalised(&label(kind))).chain(cells).collect()
    };
    let table = Section::plain([&["fault"], &columns[..]].concat(), kinds.iter().map(row).collect());
    let pairs = Vec::from_iter(
        kinds.iter().map(|kind| BarPair { label: capitalised(&label(kind)), values: total(kind) }),
    );
    let others = sides.each_ref().map(|side| side.metrics.untraced_messages());
    html! {
        @if pairs.is_empty() { p.none { "No cost is traced to a fault on either side." } } @else {
            (charts.add(&plot::bar_pairs("Messages that each fault cost", SIDES, &pairs, count)))
            (section(&table))
        }
        @if others != [0, 0] { p.note { "Not delivered, and traced to no fault: " (change(others)) "." } }
    }
}

fn change([before, after]: [u64; 2]) -> String {
    if before == after { count(after) } else { format!("{} \u{2192} {}", count(before), count(after)) }
}
