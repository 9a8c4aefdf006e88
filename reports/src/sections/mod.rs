//! Converts metrics to tables for both the terminal and the HTML report.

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
    pub id: &'static str,
    pub title: &'static str,
    pub note: String,
    pub head: Vec<&'static str>,
    pub rows: Vec<Vec<StyledCell>>,
    /// Whether each row is just a name and its count, perhaps with its share.
    is_tally: bool,
    /// Whether the terminal shows it without `--verbose`.
    pub is_main: bool,
}

impl Section {
    pub(crate) fn of(head: Vec<&'static str>, rows: Vec<Vec<String>>) -> Self {
        let plain = |row: Vec<String>| row.into_iter().map(StyledCell::from).collect();
        Self::styled(head, rows.into_iter().map(plain).collect())
    }

    pub(crate) fn styled(head: Vec<&'static str>, rows: Vec<Vec<StyledCell>>) -> Self {
        Self { head, rows, ..Self::default() }
    }

    pub(crate) fn text_rows(&self) -> Vec<Vec<String>> {
        self.rows.iter().map(|row| row.iter().map(|cell| cell.text.clone()).collect()).collect()
    }

    pub(crate) fn named(self, id: &'static str, title: &'static str) -> Self {
        Self { id, title, ..self }
    }

    pub(crate) fn noted(self, note: impl Into<String>) -> Self {
        Self { note: note.into(), ..self }
    }

    /// Whether the terminal shows it inline instead of as a table.
    pub(crate) fn is_small(&self) -> bool {
        self.rows.is_empty() || self.is_tally
    }
}

/// The tables of all metrics except coverage and faults.
pub(crate) fn sections(totals: &Totals) -> Vec<Section> {
    let mut sections = vec![counts("messages", &totals.losses).named("not delivered", "Lost, by cause")];
    sections.extend(totals.figures.iter().filter_map(|(id, total)| of_figure(id, total)));
    for section in &mut sections {
        if let Some(excluded) = overview::excluded(totals, section.id) {
            section.note = format!("{excluded} {}", section.note).trim_end().to_owned();
        }
        // The latency of the whole run would include the warm-up.
        if section.id == "latency" && totals.figures.contains_key(STEADY_LATENCY) {
            section.is_main = false;
        }
    }
    let limits = totals.figures.values().filter_map(|total| limit(total, totals.seeds)).collect();
    sections.push(Section::styled(vec!["", "peak", "limit", "used"], limits).named("limits", "Limits"));
    sections.extend(cases::section(totals));
    let deviation = |met: &DeviationUse| {
        let ceiling = met.ceiling.map_or_else(|| "none".to_owned(), count);
        vec![met.deviation.to_owned(), count(met.times), count(met.seeds), count(met.most), ceiling]
    };
    let head = vec!["deviation", "times", "seeds", "max per seed", "ceiling per seed"];
    let tolerated = Section::of(head, totals.deviations.values().map(deviation).collect());
    sections.push(tolerated.named("tolerated", "Tolerated deviations").noted(
        "Known exceptions to an invariant, each caused by an action or fault in the plan. Exceeding the \
         ceiling violates the invariant.",
    ));
    sections
}

/// A table of the number of seeds in which each fault kind had each swarm level.
pub(crate) fn swarm(totals: &Totals) -> Section {
    let row = |(kind, seeds): (&String, &BTreeMap<Level, u64>)| {
        std::iter::once(kind.clone()).chain(seeds.values().map(|seeds| count(*seeds))).collect()
    };
    Section::of(vec!["kind", "off", "light", "heavy"], totals.swarm.iter().map(row).collect())
        .named("swarm", "Swarm")
        .noted(
            "Number of seeds in which each fault kind was off, light (the scenario's rate) or heavy (a \
         multiple of it).",
        )
}

/// How often the seeds of a scenario reached each coverage point.
pub(crate) fn coverage_of(scenario: &ScenarioFacts) -> Section {
    let row = |point: &PointRate<'_>| {
        let due = point.due_per_thousand.map_or_else(|| "-".to_owned(), count);
        let missing = match point.standing {
            CoverageStatus::Unreached => StyledCell::coloured("not reached", Tone::Incomplete),
            CoverageStatus::BelowShare => StyledCell::coloured("below target", Tone::Incomplete),
            CoverageStatus::Reached | CoverageStatus::NotDue => StyledCell::default(),
        };
        StyledCell::row([point.id.to_owned(), count(point.reached), point.rate(), due], missing)
    };
    let why_not = scenario.not_judged.iter().map(|why| format!("; {why}")).collect::<String>();
    let seeds = counted(scenario.totals.seeds, "seed");
    let head = vec!["point", "times", "in 1,000 seeds", "target per 1,000", ""];
    let rows = scenario.point_rates().iter().map(row).collect();
    Section::styled(head, rows).named("coverage", "Coverage points").noted(format!(
        "States that the seeds must reach for a pass to be meaningful. Counted over {seeds}{why_not}."
    ))
}

/// The coverage points that a single run reached, without targets.
pub(crate) fn coverage_of_run(totals: &Totals) -> Section {
    let reached = totals.coverage.iter().filter(|(_, times)| **times > 0);
    let rows = reached.map(|(point, times)| vec![(*point).to_owned(), count(*times)]).collect();
    Section::of(vec!["point", "times"], rows)
        .noted("States that this run reached. Coverage targets are checked only over many seeds.")
}

/// The metrics whose counts are parts of one whole. Other counts can overlap or have different units, so they
/// get no shares.
const PARTITIONS: [&str; 4] = ["verdicts", "refusals", "refused", "deaths"];

/// Counts without shares, the highest first.
fn unrelated_counts(unit: &'static str, all: &BTreeMap<&'static str, u64>) -> Section {
    let mut section = counts(unit, all);
    section.head.truncate(2);
    section.rows.iter_mut().for_each(|row| row.truncate(2));
    section
}

/// The parts of one whole with their shares, the largest first.
pub(crate) fn counts(unit: &'static str, counts: &BTreeMap<&'static str, u64>) -> Section {
    let all = counts.values().sum();
    let mut sorted: Vec<_> = counts.iter().filter(|(_, number)| **number > 0).collect();
    sorted.sort_by_key(|(name, number)| (Reverse(**number), **name));
    let row = |(name, number): (&&str, &u64)| {
        StyledCell::row([(*name).to_owned(), count(*number)], StyledCell::percentage(*number, all))
    };
    Section {
        is_tally: true,
        ..Section::styled(vec!["", unit, "share"], sorted.into_iter().map(row).collect())
    }
}

fn limit(FigureTotal { figure, seed }: &FigureTotal, seeds: u64) -> Option<Vec<StyledCell>> {
    let Shape::Limit { used: LimitUse { most, limit }, .. } = figure.shape else { return None };
    let seed = seed.filter(|_| seeds > 1).map_or_else(String::new, |seed| format!(" (seed {seed})"));
    let of = format!("{} {}", count(limit), figure.unit);
    Some(StyledCell::row(
        [format!("{}{seed}", figure.title), count(most), of],
        StyledCell::percentage(most, limit),
    ))
}

fn of_figure(id: &'static str, FigureTotal { figure, .. }: &FigureTotal) -> Option<Section> {
    let section = match &figure.shape {
        _ if cases::shows(id) || overview::shows(id, figure) => return None,
        _ if [crate::totals::adjusted::ENTRY, MET_TRAFFIC, BACKLOG_TROUGHS].contains(&id) => return None,
        Shape::Limit { .. } | Shape::Rates(_) | Shape::Longest(_) => return None,
        Shape::Counts(all) if PARTITIONS.contains(&id) => counts(figure.unit, all),
        Shape::Counts(all) => unrelated_counts(figure.unit, all),
        Shape::Sizes(sizes) => Section::styled(vec![figure.unit, "times", "share"], doublings(sizes)),
        Shape::Latency(latencies) => latency_table(latencies, |latency| &latency.from_intended),
        Shape::Spans(all) => spans(figure.unit, all.iter().map(|span| (&span.label, span.from, span.until))),
        Shape::Table { columns, rows } if id == FOOTPRINT || (id == RECOVERY && figure.unit.is_empty()) => {
            Section::of(columns.to_vec(), rows.values().map(|row| row.iter().map(cell).collect()).collect())
        }
        Shape::Table { columns, rows } => {
            let row = |(key, row): (&u64, &Vec<Cell>)| {
                std::iter::once(count(*key)).chain(row.iter().map(cell)).collect()
            };
            Section::of([&[figure.unit], *columns].concat(), rows.iter().map(row).collect())
        }
    };
    let is_main = matches!(figure.shape, Shape::Latency(_) | Shape::Table { .. })
        && ![FOOTPRINT, RECOVERY].contains(&id);
    Some(Section { is_main, ..section.named(id, figure.title).noted(figure.note) })
}

fn cell(cell: &Cell) -> String {
    match cell {
        Cell::Count(number) | Cell::Limit(LimitUse { most: number, limit: 0 }) => count(*number),
        Cell::Limit(LimitUse { most, limit }) => format!("{} of {}", count(*most), count(*limit)),
        Cell::Longest { ns: 0 } => "-".to_owned(),
        Cell::Longest { ns } => duration(*ns),
    }
}

fn lasted(from: SimTime, until: SimTime) -> String {
    if from == until { "instantaneous".to_owned() } else { duration(until.0 - from.0) }
}

/// Describes a fault in one line, with its duration and start.
pub(crate) fn span_words(span: &FaultSpan) -> String {
    format!("{}, {} from {}", span.label, lasted(span.from, span.until), span.from)
}

pub(crate) fn spans<'s>(
    unit: &'static str,
    spans: impl Iterator<Item = (&'s String, SimTime, SimTime)>,
) -> Section {
    let row =
        |(label, from, until): (&String, _, _)| vec![label.clone(), lasted(from, until), from.to_string()];
    Section::of(vec![unit, "for", "from"], spans.map(row).collect())
}

/// A row for each class, with the percentiles that any of them has enough samples for.
pub(crate) fn latency_table(latencies: &ByName<Latency>, side: fn(&Latency) -> &Histogram<u64>) -> Section {
    let all =
        || latencies.iter().map(|(name, latency)| (name, side(latency))).filter(|(_, all)| !all.is_empty());
    let has_any = |step| all().any(|(_, histogram)| percentile(histogram, step).is_some());
    let steps: Vec<_> = LADDER.into_iter().filter(|step| has_any(*step)).collect();
    let row = |(name, histogram): (&&str, &Histogram<u64>)| {
        let mut row = vec![(*name).to_owned(), count(histogram.len())];
        let at = |step: &_| percentile(histogram, *step).map_or_else(|| "-".to_owned(), duration);
        row.extend(steps.iter().map(at));
        row.push(duration(histogram.max()));
        row
    };
    let labels: Vec<&str> = steps.iter().map(|step| step.label).collect();
    Section::of([&["class", "samples"], &labels[..], &["max"]].concat(), all().map(row).collect())
}

/// Groups sizes into ranges that end at powers of two, with a row for each range.
fn doublings(sizes: &BTreeMap<u32, u64>) -> Vec<Vec<StyledCell>> {
    let mut doublings: BTreeMap<(u64, u64), u64> = BTreeMap::new();
    for (size, times) in sizes {
        let until = u64::from(*size).next_power_of_two();
        let size = u64::from(*size);
        *doublings.entry(if size < 3 { (size, size) } else { (until / 2 + 1, until) }).or_default() += times;
    }
    let all = doublings.values().sum();
    let row = |((from, until), times): (&(u64, u64), &u64)| {
        let range =
            if from == until { count(*from) } else { format!("{}\u{2013}{}", count(*from), count(*until)) };
        StyledCell::row([range, count(*times)], StyledCell::percentage(*times, all))
    };
    doublings.iter().map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::figures::Figure;

    #[test]
    fn only_the_parts_of_a_whole_have_shares() {
        let shape = Shape::Counts([("one", 3), ("other", 1)].into());
        let total = FigureTotal { figure: Figure::new("", "things", shape), seed: None };
        let first_row = |id| of_figure(id, &total).expect("counts have a table").text_rows().remove(0);
        assert_eq!(first_row("leases"), ["one", "3"]);
        assert_eq!(first_row("verdicts").len(), 3);
    }

    #[test]
    fn every_size_is_in_one_doubling() {
        let sizes =
            BTreeMap::from([(0, 2), (1, 5), (2, 4), (3, 3), (4, 3), (5, 1), (64, 9), (65, 1), (u32::MAX, 1)]);
        let rows: Vec<String> =
            doublings(&sizes).iter().map(|row| format!("{} {}", row[0].text, row[1].text)).collect();
        let expected =
            ["0 2", "1 5", "2 4", "3\u{2013}4 6", "5\u{2013}8 1", "33\u{2013}64 9", "65\u{2013}128 1"];
        assert_eq!(rows[..7], expected);
        assert_eq!(rows.len(), 8);
    }
}
