//! How [`Measurements`] are stored among the figures of the released [`Outcome`] and of totals.
//!
//! The ids and layouts are part of stored results, and never change. An id that begins with `groundhog-` holds what a
//! released figure has no room for.

mod effects;
mod values;

pub(crate) use effects::{effect_name, lockout_figure, metric_id, recovery_name};
pub use values::flatten;

use crate::cases::{CHECKED, SKIPPED, UNSERVED};
use crate::figures::{Figure, Shape};
use crate::metrics::*;
use crate::outcome::Outcome;
use crate::untested::Tested;

const INTERNAL_PREFIX: &str = "groundhog-";

pub(crate) const OUTCOMES: &str = "groundhog-outcomes";
pub(crate) const REASONS: &str = "groundhog-reasons";
pub(crate) const UNDELIVERED_CLASSES: &str = "groundhog-undelivered-classes";
pub(crate) const LATENCY_SAMPLES: &str = "groundhog-latency-samples";
pub(crate) const LARGEST_FLOOD: &str = "groundhog-largest-flood";
pub(crate) const MET_TRAFFIC: &str = "groundhog-met-traffic";
pub(crate) const BACKLOG_TROUGHS: &str = "groundhog-backlog-troughs";
pub(crate) const RISING_GAUGES: &str = "groundhog-rising-gauges";
pub(crate) const FAULT_SIZES: &str = "groundhog-fault-sizes";
pub(crate) const ENDED_EARLY: &str = "groundhog-ended-early";
pub(crate) const UNMET_ENTRIES: &str = "groundhog-unmet-entries";
pub(crate) const WARMUP: &str = "groundhog-warm-up";
pub(crate) const WARMUP_REFUSALS: &str = "groundhog-warm-up-refusals";

/// For each metric that is only a lower bound, by its name in a requirement, the number of runs in which it is one.
pub const LOWER_BOUNDS: &str = "groundhog-lower-bounds";

/// The name of a time in a requirement follows this.
pub const RANGE_PREFIX: &str = "groundhog-range-of-";

/// A kind of fault follows each of these.
pub const REMOVAL_PREFIX: &str = "groundhog-without-";
pub(crate) const PERIODS_PREFIX: &str = "groundhog-periods-of-";
pub(crate) const RECOVERIES_PREFIX: &str = "groundhog-recoveries-from-";

pub(crate) const REFUTED_EXCUSES: &str = "refuted-excuses";

/// The id of the table of [`Measurements::ineffective_items`], and the name of its column.
pub(crate) const INEFFECTIVE: &str = "without-target";

/// The names of the counts of [`BACKLOG_TROUGHS`], in order of time.
pub(crate) const QUARTERS: [&str; 4] = ["first", "second", "third", "fourth"];

/// The names of the counts of [`THROUGHPUT`], in the order of the fields of [`Throughput`].
const THROUGHPUT_COUNTS: [&str; 5] = ["offered", "delivered", "refused", "completed", "window-us"];

/// The count of [`OUTCOMES`] that is not among [`Removal::COUNTS`].
pub(crate) const ADMITTED_MAIL: &str = "admitted-mail";

/// Whether a figure only carries a part of the [`Measurements`], and is no metric of its own.
pub fn is_internal(id: &str) -> bool {
    id.starts_with(INTERNAL_PREFIX)
}

/// Whether a figure is about costs that each seed may or may not have.
pub fn is_cost(id: &str) -> bool {
    let prefixes = [EFFECT_PREFIX, REMOVAL_PREFIX, RANGE_PREFIX, REASONS, UNDELIVERED_CLASSES];
    prefixes.iter().any(|prefix| id.starts_with(prefix))
}

/// The figure that marks the metrics with these names as lower bounds.
pub(crate) fn lower_bounds(names: impl IntoIterator<Item = &'static str>) -> (&'static str, Figure) {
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

impl Outcome {
    #[doc(hidden)]
    pub fn measurements(&self) -> Measurements<'_> {
        Measurements::read(self.figures.iter().map(|(id, figure)| (*id, figure)))
    }

    pub(crate) fn tested(&self) -> Tested {
        Tested::from_figures(|id| self.figures.get(id))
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
            (_, shape) => self.ranges.extend(effects::read_range(id, shape)),
        }
    }

    fn read_counts(&mut self, id: &str, counts: Counts<'a>) {
        match id {
            REFUSED_MESSAGES => self.refused = counts,
            WARMUP => {
                self.warmup.offered = counts.of("offered");
                self.warmup.undelivered = counts.of("undelivered");
            }
            WARMUP_REFUSALS => self.warmup.refused = counts,
            ENDED_EARLY => self.ended_early_after_us = Some(counts.of("traffic-us")),
            REASONS => self.undelivered_by_reason = counts,
            UNDELIVERED_CLASSES => self.undelivered_by_class = counts,
            OTHER_CAUSES => self.other_causes = counts,
            OUTCOMES => {
                self.outcomes = Removal::COUNTS.map(|outcome| counts.of(outcome));
                self.admitted_mail = counts.of(ADMITTED_MAIL);
            }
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
