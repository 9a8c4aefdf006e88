//! Converts metrics to tables.
//!
//! [`sections`] builds a [`Section`] for each metric, according to the [`Shape`] of its data.

use super::network::{flow_table, group_table};
use super::style::StyledCell;
use super::{Section, cases, span_table};
use crate::format::{count, duration};
use crate::overview;
use crate::totals::{ATTACKERS, CUSTODY_STALLS, DeviationUse, FigureTotal, Totals};
use groundhog_core::figures::{ByName, Cell, CellValue, LimitUse, Shape};
use groundhog_core::latency::{LADDER, Latency, percentile};
use groundhog_core::metrics::FOOTPRINT;
use groundhog_core::metrics::Readings;
use groundhog_core::metrics::STEADY_LATENCY;
use groundhog_core::metrics::capacity::RECOVERY;
use groundhog_core::metrics::effects::recoveries::LOCKOUT;
use groundhog_core::metrics::effects::summary::{EFFECT_PREFIX, OTHER_CAUSES};
use groundhog_core::program::survey::Survey;
use hdrhistogram::Histogram;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The tables of lost messages, of each metric, of limits, of cases by invariant, and of deviations.
pub(crate) fn sections(totals: &Totals) -> Vec<Section> {
    let measured = &totals.readings();
    let mut sections = vec![
        counts_with_shares("messages", &overview::undelivered_by_reason(totals))
            .with_id_and_title("not delivered", "Not delivered, by reason"),
    ];
    sections.extend(totals.figures.iter().filter_map(|(id, total)| metric_section(measured, id, total)));
    for section in &mut sections {
        // A latency covers only the delivered messages, so its note mentions the others.
        if let Some(excluded) = overview::excluded_messages_note(totals, section.id) {
            section.note = format!("{excluded} {}", section.note).trim_end().to_owned();
        }
        // If there is a steady latency, show only that. The latency of the whole run includes the warm-up.
        if section.id == "latency" && measured.steady_latency.is_some() {
            section.is_shown_by_default = false;
        }
        // The table of flows has the same messages.
        if section.id == STEADY_LATENCY && measured.flow_latency.is_some() {
            section.is_shown_by_default = false;
        }
    }
    sections.extend(flow_table(measured));
    sections.extend(group_table(measured));
    sections.push(limits_table(totals));
    sections.extend(cases::section(totals));
    sections.push(deviations_table(totals));
    sections
}

fn limits_table(totals: &Totals) -> Section {
    let limits = totals.limits_fullest_first();
    let rows = limits.into_iter().map(|(_, total, used)| limit_row(total, used, totals.seeds)).collect();
    Section::styled(vec!["", "peak", "limit", "used"], rows).with_id_and_title("limits", "Limits")
}

fn deviations_table(totals: &Totals) -> Section {
    let deviation_row = |used: &DeviationUse| {
        let ceiling = used.ceiling.map_or_else(|| "none".to_owned(), count);
        let max_per_seed = count(used.most);
        vec![used.deviation.to_owned(), count(used.times), count(used.seeds), max_per_seed, ceiling]
    };
    let headings = vec!["deviation", "times", "seeds", "max per seed", "ceiling per seed"];
    let tolerated = Section::plain(headings, totals.deviations.values().map(deviation_row).collect());
    tolerated.with_id_and_title("tolerated", "Tolerated deviations").with_note(
        "Known exceptions to an invariant, each caused by an action or fault in the plan. Exceeding the \
         ceiling violates the invariant.",
    )
}

/// The metrics whose counts are parts of one whole. Other counts can overlap or have different units, so they
/// get no shares.
const PARTITIONS: [&str; 4] = ["verdicts", "refusals", "refused", "deaths"];

/// Counts without shares, the highest first.
fn counts_without_shares(unit: &'static str, counts: &BTreeMap<&'static str, u64>) -> Section {
    let mut section = counts_with_shares(unit, counts);
    // Drop the last column, which holds the shares.
    section.headings.pop();
    for row in &mut section.rows {
        row.pop();
    }
    section
}

/// The parts of one whole with their shares, the largest first.
pub(crate) fn counts_with_shares(unit: &'static str, counts: &BTreeMap<&'static str, u64>) -> Section {
    let total = counts.values().sum();
    let mut sorted: Vec<_> = counts.iter().filter(|(_, number)| **number > 0).collect();
    sorted.sort_by_key(|(name, number)| (Reverse(**number), **name));
    let row = |(name, number): (&&str, &u64)| {
        StyledCell::row([(*name).to_owned(), count(*number)], StyledCell::percentage(*number, total))
    };
    Section {
        is_tally: true,
        ..Section::styled(vec!["", unit, "share"], sorted.into_iter().map(row).collect())
    }
}

/// The row of a metric that is the peak use of a limit. Among several seeds, it names the one with the peak.
fn limit_row(total: &FigureTotal, used: LimitUse, seeds: u64) -> Vec<StyledCell> {
    let figure = &total.figure;
    let LimitUse { most: peak, limit } = used;
    let name = match total.seed {
        Some(seed) if seeds > 1 => format!("{} (seed {seed})", figure.title),
        _ => figure.title.to_owned(),
    };
    let limit_with_unit = format!("{} {}", count(limit), figure.unit);
    StyledCell::row([name, count(peak), limit_with_unit], StyledCell::percentage(peak, limit))
}

/// The table of one metric, or `None` if the metric is shown elsewhere.
fn metric_section(measured: &Readings<'_>, id: &'static str, total: &FigureTotal) -> Option<Section> {
    let figure = &total.figure;
    let is_shown_elsewhere = cases::covers_metric(id)
        || overview::covers_metric(measured, id, figure)
        || id == OTHER_CAUSES
        || (id == LOCKOUT && measured.lockout.is_some())
        || id.strip_prefix(EFFECT_PREFIX).is_some_and(|kind| measured.effect(kind).is_some());
    if is_shown_elsewhere {
        return None;
    }
    let section = match &figure.shape {
        // Limits share one table, and time series appear only in charts.
        Shape::Limit { .. } | Shape::Rates(_) | Shape::Longest(_) => return None,
        Shape::Counts(counts) if PARTITIONS.contains(&id) => counts_with_shares(figure.unit, counts),
        Shape::Counts(counts) => counts_without_shares(figure.unit, counts),
        Shape::Sizes(sizes) => Section::styled(vec![figure.unit, "times", "share"], power_of_two_rows(sizes)),
        Shape::Latency(latencies) => latency_table(latencies, |latency| &latency.from_intended),
        Shape::Spans(spans) => span_table(figure.unit, spans),
        Shape::Table { columns, rows } if is_single_row_table(id, figure.unit) => {
            let describe = |(column, cell): (&&str, &Cell)| {
                let is_lower_bound =
                    measured.estimate(&format!("{id}.{column}"), cell.number()).is_lower_bound;
                if is_lower_bound && cell.number() > 0 {
                    format!("over {}", format_cell(cell))
                } else {
                    format_cell(cell)
                }
            };
            let row = |cells: &Vec<Cell>| columns.iter().zip(cells).map(describe).collect();
            Section::plain(columns.to_vec(), rows.values().map(row).collect())
        }
        Shape::Table { columns, rows } => {
            // The first column holds the row's key, which the metric's unit names.
            let row = |(key, cells): (&u64, &Vec<Cell>)| {
                std::iter::once(count(*key)).chain(cells.iter().map(format_cell)).collect()
            };
            let headings = [&[figure.unit], *columns].concat();
            Section::plain(headings, rows.iter().map(row).collect())
        }
    };
    let is_latency_or_table = matches!(figure.shape, Shape::Latency(_) | Shape::Table { .. });
    let is_verbose_only = [ATTACKERS, FOOTPRINT, RECOVERY, Survey::METRIC].contains(&id);
    let is_shown_by_default = is_latency_or_table && !is_verbose_only;
    // That note says why there are none, and a total can have one seed's note and another's stalls.
    let note = if id == CUSTODY_STALLS { "" } else { figure.note };
    Some(Section { is_shown_by_default, ..section.with_id_and_title(id, figure.title).with_note(note) })
}

/// Whether a metric is a built-in table with a single row, which is shown without its key column. The
/// built-in `RECOVERY` has no unit, so a table with that id and a unit is another metric.
fn is_single_row_table(id: &str, unit: &str) -> bool {
    id == FOOTPRINT || ([RECOVERY, Survey::METRIC].contains(&id) && unit.is_empty())
}

fn format_cell(cell: &Cell) -> String {
    match cell.value() {
        CellValue::Count(number) | CellValue::Maximum(number) => count(number),
        CellValue::Limit(LimitUse { most, limit }) => format!("{} of {}", count(most), count(limit)),
        CellValue::LongestNs(0) => "-".to_owned(),
        CellValue::LongestNs(ns) => duration(ns),
    }
}

/// A row for each message class, with the percentiles that any of them has enough samples for. `histogram_of`
/// selects the latency from the intended or from the actual send time.
pub(crate) fn latency_table(
    latencies: &ByName<Latency>,
    histogram_of: fn(&Latency) -> &Histogram<u64>,
) -> Section {
    let histograms = || {
        let by_class = latencies.iter().map(|(class, latency)| (class, histogram_of(latency)));
        by_class.filter(|(_, histogram)| !histogram.is_empty())
    };
    let has_enough_samples = |step| histograms().any(|(_, histogram)| percentile(histogram, step).is_some());
    let steps: Vec<_> = LADDER.into_iter().filter(|step| has_enough_samples(*step)).collect();
    let row = |(class, histogram): (&&str, &Histogram<u64>)| {
        let mut row = vec![(*class).to_owned(), count(histogram.len())];
        for step in &steps {
            row.push(percentile(histogram, *step).map_or_else(|| "-".to_owned(), duration));
        }
        row.push(duration(histogram.max()));
        row
    };
    let mut headings = vec!["class", "samples"];
    headings.extend(steps.iter().map(|step| step.label));
    headings.push("max");
    Section::plain(headings, histograms().map(row).collect())
}

/// Groups sizes into the ranges 0, 1, 2, 3 to 4, 5 to 8 and so on, with a row for each range that occurred.
fn power_of_two_rows(sizes: &BTreeMap<u32, u64>) -> Vec<Vec<StyledCell>> {
    // A range is identified by its largest size.
    let mut times_by_range: BTreeMap<u64, u64> = BTreeMap::new();
    for (size, times) in sizes {
        let size = u64::from(*size);
        let largest = if size == 0 { 0 } else { size.next_power_of_two() };
        *times_by_range.entry(largest).or_default() += times;
    }
    let total = times_by_range.values().sum();
    let mut rows = Vec::new();
    for (largest, times) in times_by_range {
        let range = if largest <= 2 {
            count(largest)
        } else {
            format!("{}\u{2013}{}", count(largest / 2 + 1), count(largest))
        };
        rows.push(StyledCell::row([range, count(times)], StyledCell::percentage(times, total)));
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_core::figures::Figure;

    #[test]
    fn only_the_parts_of_a_whole_have_shares() {
        let shape = Shape::Counts([("one", 3), ("other", 1)].into());
        let total = FigureTotal { figure: Figure::new("", "things", shape), seed: None };
        let first_row = |id| {
            metric_section(&Readings::default(), id, &total)
                .expect("counts have a table")
                .text_rows()
                .remove(0)
        };
        // Only "verdicts" is in `PARTITIONS`, so only its row has a third column, the share.
        assert_eq!(first_row("leases"), ["one", "3"]);
        assert_eq!(first_row("verdicts").len(), 3);
    }

    #[test]
    fn every_size_is_counted_in_exactly_one_range() {
        // Each pair is a size and how often it occurred.
        let sizes =
            BTreeMap::from([(0, 2), (1, 5), (2, 4), (3, 3), (4, 3), (5, 1), (64, 9), (65, 1), (u32::MAX, 1)]);
        let rows: Vec<String> =
            power_of_two_rows(&sizes).iter().map(|row| format!("{} {}", row[0].text, row[1].text)).collect();
        let expected =
            ["0 2", "1 5", "2 4", "3\u{2013}4 6", "5\u{2013}8 1", "33\u{2013}64 9", "65\u{2013}128 1"];
        assert_eq!(rows[..7], expected);
        // The eighth row holds `u32::MAX`.
        assert_eq!(rows.len(), 8);
    }
}
