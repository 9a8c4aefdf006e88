//! How results are laid out as figures. The ids and layouts are part of stored results, and never change.
//!
//! [`Readings`] decode the documented figures. In a file, [`Measurements`] are figures too, with ids that begin with
//! `groundhog-`.

pub mod account;
mod effects;
mod groups;
mod measurements;

pub(crate) use effects::{effect_name, lockout_figure, metric_id, recovery_name};
pub use groups::{GROUP_PREFIX, LINKS_PREFIX};
pub use measurements::{LOWER_BOUNDS, RANGE_PREFIX, REMOVAL_PREFIX, STAGES_PREFIX, is_internal};

use crate::cases::{CHECKED, SKIPPED, UNSERVED};
use crate::figures::{Figure, Shape};
use crate::metrics::*;
use crate::outcome::Outcome;
use crate::plan::script::INEFFECTIVE;
use crate::untested::Tested;
use std::borrow::Cow;

pub(crate) const REFUTED_EXCUSES: &str = "refuted-excuses";

/// The names of the counts of [`THROUGHPUT`], in the order of the fields of [`Throughput`].
const THROUGHPUT_COUNTS: [&str; 5] = ["offered", "delivered", "refused", "completed", "window-us"];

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

impl<'a> Readings<'a> {
    /// A third party's figure with a built-in id is ignored, unless it has the built-in shape too.
    pub fn read(
        figures: impl Iterator<Item = (&'static str, &'a Figure)> + Clone,
        measurements: &'a Measurements,
    ) -> Self {
        let mut measured = Self { measurements: Cow::Borrowed(measurements), ..Self::default() };
        for (id, figure) in figures.clone() {
            measured.read_figure(id, figure);
        }
        measured.read_effects(figures, measurements);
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
            (FLOW_LATENCY, Shape::Latency(flows)) => self.flow_latency = Some(flows),
            (PEAK_BACKLOG, shape) => self.peak_backlog = shape.column_sum("peak", None),
            ("attackers", shape) => self.floods = Floods::read(shape),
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
            _ => {}
        }
    }

    fn read_counts(&mut self, id: &str, counts: Counts<'a>) {
        match id {
            DISK_OPERATIONS => self.disk_operations = counts,
            FLOW_OFFERED => self.flow_offered = counts,
            FLOW_DELIVERED => self.flow_delivered = counts,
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
    pub fn readings(&self) -> Readings<'_> {
        Readings::read(self.figures.iter().map(|(id, figure)| (*id, figure)), &self.measurements)
    }

    pub(crate) fn tested(&self) -> Tested {
        Tested::from_figures(|id| self.figures.get(id))
    }
}
