//! How [`Measurements`] are stored among the figures of an outcome and of totals.
//!
//! The ids and layouts are part of stored results, and never change. An id that begins with `groundhog-` holds what a
//! documented figure has no room for.

pub mod account;
mod effects;

pub(crate) use effects::{effect_name, lockout_figure, metric_id, recovery_name};

use crate::cases::{CHECKED, SKIPPED, UNSERVED};
use crate::figures::{ByName, Cell, Figure, Shape};
use crate::metrics::*;
use crate::outcome::Outcome;
use crate::plan::Resource;
use crate::plan::script::INEFFECTIVE;
use crate::untested::Tested;
use std::collections::BTreeMap;
use std::sync::LazyLock;

const INTERNAL_PREFIX: &str = "groundhog-";

pub(crate) const LATENCY_SAMPLES: &str = "groundhog-latency-samples";
pub const LARGEST_FLOOD: &str = "groundhog-largest-flood";

/// For each kind of fault or burst in a plan with `[traffic]`, how many affected the measured traffic.
pub(crate) const MET_TRAFFIC: &str = "groundhog-met-traffic";

/// The lowest backlog in each of the [`QUARTERS`] of the measured time.
pub(crate) const BACKLOG_TROUGHS: &str = "groundhog-backlog-troughs";

pub(crate) const RISING_GAUGES: &str = "groundhog-rising-gauges";
pub(crate) const FAULT_SIZES: &str = "groundhog-fault-sizes";
pub(crate) const ENDED_EARLY: &str = "groundhog-ended-early";
pub(crate) const UNMET_ENTRIES: &str = "groundhog-unmet-entries";
const OUT_OF_SERVICE: &str = "groundhog-out-of-service";
const BOTTLENECK: &str = "groundhog-bottleneck";
const REPEATED_WINDOW: &str = "size of the lane window";

/// A class follows this. Its table has a row for each group of [`TimeSpent`], with the sums of its stages in
/// microseconds, and the number of its messages.
pub const STAGES_PREFIX: &str = "groundhog-stages-of-";
const STAGE_MESSAGES: &str = "messages";
static STAGE_COLUMNS: LazyLock<Vec<&str>> = LazyLock::new(|| [&Stage::NAMES[..], &[STAGE_MESSAGES]].concat());

/// For each metric that is only a lower bound, by its name in a requirement, the number of runs in which it is one.
pub const LOWER_BOUNDS: &str = "groundhog-lower-bounds";

/// The name of a time in a requirement follows this.
pub const RANGE_PREFIX: &str = "groundhog-range-of-";

/// A kind of fault follows each of these.
pub const REMOVAL_PREFIX: &str = "groundhog-without-";
pub(crate) const PERIODS_PREFIX: &str = "groundhog-periods-of-";
pub(crate) const RECOVERIES_PREFIX: &str = "groundhog-recoveries-from-";

pub(crate) const REFUTED_EXCUSES: &str = "refuted-excuses";

/// The names of the counts of [`BACKLOG_TROUGHS`], in order of time.
pub(crate) const QUARTERS: [&str; 4] = ["first", "second", "third", "fourth"];

/// The names of the counts of [`THROUGHPUT`], in the order of the fields of [`Throughput`].
const THROUGHPUT_COUNTS: [&str; 5] = ["offered", "delivered", "refused", "completed", "window-us"];

/// Whether a figure only carries a part of the [`Measurements`], and is no metric of its own.
pub fn is_internal(id: &str) -> bool {
    id.starts_with(INTERNAL_PREFIX)
}

/// Whether a figure is about costs or classes that each seed may or may not have.
pub fn is_cost(id: &str) -> bool {
    let prefixes = [EFFECT_PREFIX, REMOVAL_PREFIX, RANGE_PREFIX, STAGES_PREFIX, by_node::PREFIX];
    prefixes.iter().any(|prefix| id.starts_with(prefix))
}

/// The figure that marks the metrics with these names as lower bounds.
pub fn lower_bounds(names: impl IntoIterator<Item = &'static str>) -> (&'static str, Figure) {
    let counts = names.into_iter().map(|name| (name, 1));
    (LOWER_BOUNDS, Figure::new("Durations that are lower bounds", "runs", Shape::Counts(counts.collect())))
}

impl Throughput {
    /// `count` returns the stored count with a name. A third party's figure with the same id has no window.
    pub fn read(count: impl Fn(&str) -> Option<u64>) -> Option<Self> {
        count("window-us")?;
        let [offered, delivered, refused, completed, window_us] =
            THROUGHPUT_COUNTS.map(|name| count(name).unwrap_or(0));
        Some(Self { offered, delivered, refused, completed, window_us })
    }

    pub(crate) fn figure(self) -> Figure {
        let counts = [self.offered, self.delivered, self.refused, self.completed, self.window_us];
        Figure::new(
            "Throughput",
            "messages",
            Shape::Counts(THROUGHPUT_COUNTS.into_iter().zip(counts).collect()),
        )
    }
}

pub(crate) fn stages_figure(class: &str, groups: [StageSums; 2]) -> (&'static str, Figure) {
    let row = |sums: StageSums| {
        let times_us = sums.ns.map(|ns| u64::try_from(ns / 1_000).unwrap_or(u64::MAX));
        times_us.into_iter().chain([sums.messages]).map(Cell::Count).collect()
    };
    let table = Shape::Table { columns: &STAGE_COLUMNS, rows: (0..).zip(groups.map(row)).collect() };
    (metric_id(STAGES_PREFIX, class), Figure::new("Stages in microseconds", "group", table))
}

impl TimeSpent {
    /// `cell` returns the stored number in a row and a column.
    pub fn read(cell: impl Fn(u64, &str) -> Option<u64>) -> Option<Self> {
        let means = |row: u64| {
            let messages = cell(row, STAGE_MESSAGES).filter(|messages| *messages > 0)?;
            let mean_ns = |column| u128::from(cell(row, column).unwrap_or(0)) * 1_000 / u128::from(messages);
            Some(StageTimes(Stage::NAMES.map(|column| u64::try_from(mean_ns(column)).unwrap_or(u64::MAX))))
        };
        Some(Self { typical: means(0)?, slowest: means(1)? })
    }
}

impl Bottleneck {
    /// The note of its figure names the resource that helps most.
    pub fn store(&self, figures: &mut ByName<Figure>) {
        let counts = self.completed.iter().map(|(resource, messages)| (resource.name(), *messages));
        let counts = counts.chain(self.lane_window.map(|window| (REPEATED_WINDOW, window)));
        let figure =
            Figure::new("Delivered with twice the resource", "messages", Shape::Counts(counts.collect()));
        figures.insert(BOTTLENECK, Figure { note: self.resource.map_or("", Resource::name), ..figure });
    }

    fn read(note: &str, counts: &BTreeMap<&str, u64>) -> Self {
        let completed = |resource: Resource| Some((resource, *counts.get(resource.name())?));
        Self {
            resource: Resource::ALL.into_iter().find(|resource| resource.name() == note),
            completed: Resource::ALL.into_iter().filter_map(completed).collect(),
            lane_window: counts.get(REPEATED_WINDOW).copied(),
        }
    }
}

impl Floods {
    fn read(table: &Shape) -> Option<Self> {
        let sum = |column: &str| table.column_sum(column, None);
        Some(Self {
            opened: sum("streams opened")?,
            refused: sum("streams refused")?,
            most_streams: sum("fullest table and its limit")?,
            honest_refused: [sum("honest refused below floor")?, sum("honest refused above floor")?],
        })
    }
}

impl<'a> Measurements<'a> {
    /// A third party's figure with a built-in id is ignored, unless it has the built-in shape too.
    pub fn read(figures: impl Iterator<Item = (&'static str, &'a Figure)> + Clone) -> Self {
        let mut measured = Self::default();
        for (id, figure) in figures.clone() {
            measured.read_figure(id, figure);
        }
        measured.read_effects(figures);
        [measured.disk_space, measured.busiest_connection, measured.mail_in_custody, measured.reconnection] =
            ["disk-space", "busiest-connection", "mail-in-custody", "reconnection"]
                .map(|id| measured.gauges.get(id).copied());
        measured
    }

    fn read_figure(&mut self, id: &'static str, figure: &'a Figure) {
        match (id, &figure.shape) {
            (THROUGHPUT, Shape::Counts(counts)) => {
                self.throughput = Throughput::read(|name| counts.get(name).copied())
            }
            (BACKLOG, Shape::Counts(counts)) => self.final_backlog = counts.get("at-end").copied(),
            (BOTTLENECK, Shape::Counts(counts)) => {
                self.bottleneck = Some(Bottleneck::read(figure.note, counts))
            }
            (_, Shape::Counts(counts)) => self.read_counts(id, Counts(Some(counts))),
            ("latency", Shape::Latency(classes)) => self.latency = Some(classes),
            (STEADY_LATENCY, Shape::Latency(classes)) => self.steady_latency = Some(classes),
            (PEAK_BACKLOG, shape) => self.peak_backlog = shape.column_sum("peak", None),
            (LARGEST_FLOOD, shape) => self.largest_flood = shape.column_sum("accounts", None),
            ("attackers", shape) => self.floods = Floods::read(shape),
            (FAULT_SIZES, shape) => self.fault_sizes = FaultSize::read(shape),
            (UNMET_ENTRIES, Shape::Table { rows, .. }) => self.unmet_entries = Some(rows),
            (INEFFECTIVE, Shape::Table { rows, .. }) => {
                let counts = rows.iter().filter_map(|(entry, cells)| Some((*entry, cells.first()?.number())));
                self.ineffective_items = counts.collect();
            }
            (_, Shape::Table { rows, .. }) if id.starts_with(by_node::PREFIX) => self.by_node.read(id, rows),
            (OUT_OF_SERVICE, Shape::Table { rows, .. }) => {
                self.out_of_service = rows.keys().map(|node| crate::units::NodeId(*node as u16)).collect();
            }
            (UNSERVED, Shape::Table { columns, rows }) => self.unserved = Some((columns, rows)),
            ("custody-stalls", Shape::Spans(stalls)) => self.custody_stalls = Some((stalls, figure.note)),
            (_, Shape::Limit { used, .. }) => _ = self.gauges.insert(id, *used),
            (FOOTPRINT, shape) => {
                let columns = shape.column_sum("records", None).zip(shape.column_sum("memory", None));
                self.footprint = columns.map(|(records, memory_bytes)| Footprint { records, memory_bytes });
            }
            (THROUGHPUT_OVER_TIME, _) => self.series.throughput = Some(figure),
            (LATENCY_OVER_TIME, _) => self.series.latency = Some(figure),
            (BACKLOG_OVER_TIME, _) => self.series.backlog = Some(figure),
            (GAUGE_SAMPLES, _) => self.series.gauge_samples = Some(figure),
            (LATENCY_SAMPLES, Shape::Spans(messages)) => self.series.messages = messages,
            (_, Shape::Spans(spans)) if let Some(kind) = id.strip_prefix(PERIODS_PREFIX) => {
                self.series.faults.insert(kind, spans);
            }
            (_, Shape::Spans(spans)) if let Some(kind) = id.strip_prefix(RECOVERIES_PREFIX) => {
                self.series.recoveries.insert(kind, spans);
            }
            (_, shape) if let Some(class) = id.strip_prefix(STAGES_PREFIX) => {
                let time_spent = TimeSpent::read(|row, column| shape.column_sum(column, Some(row)));
                self.time_spent.extend(time_spent.map(|time_spent| (class, time_spent)));
            }
            (_, shape) => self.ranges.extend(effects::read_range(id, shape)),
        }
    }

    fn read_counts(&mut self, id: &str, counts: Counts<'a>) {
        match id {
            ENDED_EARLY => self.ended_early_after_us = Some(counts.of("traffic-us")),
            BACKLOG_TROUGHS => self.backlog_troughs = QUARTERS.map(|quarter| counts.of(quarter)),
            MET_TRAFFIC => self.met_traffic = counts,
            RISING_GAUGES => self.rising_gauges = counts,
            LOWER_BOUNDS => self.lower_bounds = counts,
            DISK_OPERATIONS => self.disk_operations = counts,
            CHECKED => self.checked = counts,
            SKIPPED => self.skipped = counts,
            REFUTED_EXCUSES => self.refuted_excuses = counts,
            "refusals" => self.refusals = counts,
            "refused" => self.refused_packets = counts,
            "verdicts" => self.verdicts = counts,
            "necessary-losses" => self.necessary_losses = counts,
            "mail" => self.mail = counts,
            "redeliveries" => self.redeliveries = counts,
            "timeouts" => self.timeouts = counts,
            "exits" => self.exits = counts,
            _ => {}
        }
    }
}

impl Outcome {
    #[doc(hidden)]
    pub fn measurements(&self) -> Measurements<'_> {
        Measurements::read(self.figures.iter().map(|(id, figure)| (*id, figure)))
    }

    pub(crate) fn tested(&self) -> Tested {
        Tested::from_figures(|id| self.figures.get(id))
    }
}
