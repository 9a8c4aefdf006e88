//! Converts metrics to tables for both the terminal and the HTML report.
//!
//! A [`Section`] holds formatted cells and no layout. [`sections`] builds one for each metric (a
//! `figure`), according to the [`Shape`] of its data.

pub(crate) mod adjusted;
pub(crate) mod cases;
pub(crate) mod style;

use crate::format::{count, counted, duration};
use crate::overview;
use crate::report::{CoverageStatus, PointRate, ScenarioFacts};
use crate::totals::{DeviationUse, FigureTotal, Totals};
use groundhog_sim::figures::{ByName, Cell, LimitUse, Shape};
use groundhog_sim::latency::{LADDER, Latency, percentile};
use groundhog_sim::metrics::{BACKLOG_TROUGHS, FOOTPRINT, MET_TRAFFIC, RECOVERY, STEADY_LATENCY};
use groundhog_sim::outcome::FaultSpan;
use groundhog_sim::plan::swarm::Level;
use groundhog_sim::units::SimTime;
use hdrhistogram::Histogram;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use style::{StyledCell, Tone};

/// A table of results. The first column holds names, and the others hold numbers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Section {
    /// Usually the id of the metric. The terminal uses it as a label.
    pub id: &'static str,
    pub title: &'static str,
    /// An explanation of the table. It may be empty.
    pub note: String,
    pub headings: Vec<&'static str>,
    pub rows: Vec<Vec<StyledCell>>,
    /// Whether each row is just a name and its count, perhaps with its share.
    is_tally: bool,
    /// Whether the terminal shows it without `--verbose`.
    pub is_shown_by_default: bool,
}

impl Section {
    /// A table whose cells have no colour or bar.
    pub(crate) fn plain(headings: Vec<&'static str>, rows: Vec<Vec<String>>) -> Self {
        let unstyled = |row: Vec<String>| row.into_iter().map(StyledCell::from).collect();
        Self::styled(headings, rows.into_iter().map(unstyled).collect())
    }

    pub(crate) fn styled(headings: Vec<&'static str>, rows: Vec<Vec<StyledCell>>) -> Self {
        Self { headings, rows, ..Self::default() }
    }

    pub(crate) fn text_rows(&self) -> Vec<Vec<String>> {
        self.rows.iter().map(|row| row.iter().map(|cell| cell.text.clone()).collect()).collect()
    }

    pub(crate) fn with_id_and_title(self, id: &'static str, title: &'static str) -> Self {
        Self { id, title, ..self }
    }

    pub(crate) fn with_note(self, note: impl Into<String>) -> Self {
        Self { note: note.into(), ..self }
    }

    /// Whether it is empty or only a list of counts. The terminal shows such a section on one line.
    pub(crate) fn is_inline(&self) -> bool {
        self.rows.is_empty() || self.is_tally
    }
}

/// The tables of all metrics except coverage and faults.
pub(crate) fn sections(totals: &Totals) -> Vec<Section> {
    let mut sections = vec![
        counts_with_shares("messages", &totals.losses).with_id_and_title("not delivered", "Lost, by cause"),
    ];
    sections.extend(totals.figures.iter().filter_map(|(id, total)| metric_section(id, total)));
    for section in &mut sections {
        // A latency covers only the delivered messages, so its note mentions the others.
        if let Some(excluded) = overview::excluded_messages_note(totals, section.id) {
            section.note = format!("{excluded} {}", section.note).trim_end().to_owned();
        }
        // If there is a steady latency, show only that. The latency of the whole run includes the warm-up.
        if section.id == "latency" && totals.figures.contains_key(STEADY_LATENCY) {
            section.is_shown_by_default = false;
        }
    }
    let limits = totals.figures.values().filter_map(|total| limit_row(total, totals.seeds)).collect();
    sections.push(
        Section::styled(vec!["", "peak", "limit", "used"], limits).with_id_and_title("limits", "Limits"),
    );
    sections.extend(cases::section(totals));
    let deviation_row = |used: &DeviationUse| {
        let ceiling = used.ceiling.map_or_else(|| "none".to_owned(), count);
        let max_per_seed = count(used.most);
        vec![used.deviation.to_owned(), count(used.times), count(used.seeds), max_per_seed, ceiling]
    };
    let headings = vec!["deviation", "times", "seeds", "max per seed", "ceiling per seed"];
    let tolerated = Section::plain(headings, totals.deviations.values().map(deviation_row).collect());
    sections.push(tolerated.with_id_and_title("tolerated", "Tolerated deviations").with_note(
        "Known exceptions to an invariant, each caused by an action or fault in the plan. Exceeding the \
         ceiling violates the invariant.",
    ));
    sections
}

/// A table of the number of seeds in which each fault kind had each swarm level.
pub(crate) fn swarm_table(totals: &Totals) -> Section {
    let row = |(kind, seeds): (&String, &BTreeMap<Level, u64>)| {
        std::iter::once(kind.clone()).chain(seeds.values().map(|seeds| count(*seeds))).collect()
    };
    Section::plain(vec!["kind", "off", "light", "heavy"], totals.swarm.iter().map(row).collect())
        .with_id_and_title("swarm", "Swarm")
        .with_note(
            "Number of seeds in which each fault kind was off, light (the scenario's rate) or heavy (a \
         multiple of it).",
        )
}

/// How often the seeds of a scenario reached each coverage point.
pub(crate) fn scenario_coverage_table(scenario: &ScenarioFacts) -> Section {
    let row = |point: &PointRate<'_>| {
        let target = point.due_per_thousand.map_or_else(|| "-".to_owned(), count);
        let shortfall = match point.standing {
            CoverageStatus::Unreached => StyledCell::coloured("not reached", Tone::Incomplete),
            CoverageStatus::BelowShare => StyledCell::coloured("below target", Tone::Incomplete),
            CoverageStatus::Reached | CoverageStatus::NotDue => StyledCell::default(),
        };
        StyledCell::row([point.id.to_owned(), count(point.reached), point.rate(), target], shortfall)
    };
    let not_enforced = match &scenario.not_judged {
        Some(reason) => format!("; {reason}"),
        None => String::new(),
    };
    let seeds = counted(scenario.totals.seeds, "seed");
    let headings = vec!["point", "times", "in 1,000 seeds", "target per 1,000", ""];
    let rows = scenario.point_rates().iter().map(row).collect();
    Section::styled(headings, rows).with_id_and_title("coverage", "Coverage points").with_note(format!(
        "States that the seeds must reach for a pass to be meaningful. Counted over {seeds}{not_enforced}."
    ))
}

/// The coverage points that a single run reached, without targets.
pub(crate) fn run_coverage_table(totals: &Totals) -> Section {
    let reached = totals.coverage.iter().filter(|(_, times)| **times > 0);
    let rows = reached.map(|(point, times)| vec![(*point).to_owned(), count(*times)]).collect();
    Section::plain(vec!["point", "times"], rows)
        .with_note("States that this run reached. Coverage targets are checked only over many seeds.")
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
fn limit_row(total: &FigureTotal, seeds: u64) -> Option<Vec<StyledCell>> {
    let figure = &total.figure;
    let Shape::Limit { used: LimitUse { most: peak, limit }, .. } = figure.shape else { return None };
    let name = match total.seed {
        Some(seed) if seeds > 1 => format!("{} (seed {seed})", figure.title),
        _ => figure.title.to_owned(),
    };
    let limit_with_unit = format!("{} {}", count(limit), figure.unit);
    Some(StyledCell::row([name, count(peak), limit_with_unit], StyledCell::percentage(peak, limit)))
}

/// Metrics that only carry data for other parts of Groundhog, and are never shown as tables.
const INTERNAL_METRICS: [&str; 3] = [crate::totals::adjusted::ADJUSTMENTS_ID, MET_TRAFFIC, BACKLOG_TROUGHS];

/// The table of one metric, or `None` if the metric is internal or is shown elsewhere.
fn metric_section(id: &'static str, total: &FigureTotal) -> Option<Section> {
    let figure = &total.figure;
    if cases::covers_metric(id) || overview::covers_metric(id, figure) || INTERNAL_METRICS.contains(&id) {
        return None;
    }
    // These built-in tables have a single row, so its key means nothing. A table's unit names its keys, so a
    // `RECOVERY` table that has a unit has meaningful keys.
    let is_single_row = id == FOOTPRINT || (id == RECOVERY && figure.unit.is_empty());
    let section = match &figure.shape {
        // Limits share one table, and time series appear only in charts.
        Shape::Limit { .. } | Shape::Rates(_) | Shape::Longest(_) => return None,
        Shape::Counts(counts) if PARTITIONS.contains(&id) => counts_with_shares(figure.unit, counts),
        Shape::Counts(counts) => counts_without_shares(figure.unit, counts),
        Shape::Sizes(sizes) => Section::styled(vec![figure.unit, "times", "share"], power_of_two_rows(sizes)),
        Shape::Latency(latencies) => latency_table(latencies, |latency| &latency.from_intended),
        Shape::Spans(spans) => {
            span_table(figure.unit, spans.iter().map(|span| (&span.label, span.from, span.until)))
        }
        Shape::Table { columns, rows } if is_single_row => {
            let row = |cells: &Vec<Cell>| cells.iter().map(format_cell).collect();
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
    let is_verbose_only = [FOOTPRINT, RECOVERY].contains(&id);
    let is_shown_by_default = is_latency_or_table && !is_verbose_only;
    Some(Section {
        is_shown_by_default,
        ..section.with_id_and_title(id, figure.title).with_note(figure.note)
    })
}

fn format_cell(cell: &Cell) -> String {
    match cell {
        // A limit of 0 means that there is none, so only the peak is shown.
        Cell::Count(number) | Cell::Limit(LimitUse { most: number, limit: 0 }) => count(*number),
        Cell::Limit(LimitUse { most, limit }) => format!("{} of {}", count(*most), count(*limit)),
        Cell::Longest { ns: 0 } => "-".to_owned(),
        Cell::Longest { ns } => duration(*ns),
    }
}

fn span_length(from: SimTime, until: SimTime) -> String {
    if from == until { "instantaneous".to_owned() } else { duration(until.0 - from.0) }
}

/// Describes a fault in one line, with its duration and start.
pub(crate) fn describe_fault_span(span: &FaultSpan) -> String {
    format!("{}, {} from {}", span.label, span_length(span.from, span.until), span.from)
}

/// A row for each period, given as its label, start and end. `unit` is the heading of the labels.
pub(crate) fn span_table<'s>(
    unit: &'static str,
    spans: impl Iterator<Item = (&'s String, SimTime, SimTime)>,
) -> Section {
    let row = |(label, from, until): (&String, _, _)| {
        vec![label.clone(), span_length(from, until), from.to_string()]
    };
    Section::plain(vec![unit, "for", "from"], spans.map(row).collect())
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
    // `LADDER` lists the percentiles that reports may show. `percentile` is `None` if there are too few
    // samples.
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
    use groundhog_sim::figures::Figure;

    #[test]
    fn only_the_parts_of_a_whole_have_shares() {
        let shape = Shape::Counts([("one", 3), ("other", 1)].into());
        let total = FigureTotal { figure: Figure::new("", "things", shape), seed: None };
        let first_row = |id| metric_section(id, &total).expect("counts have a table").text_rows().remove(0);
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
