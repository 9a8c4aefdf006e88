//! Converts [`Measurements`] to the figures that a file holds, and back.

use super::effects::{metric_id, read_row};
use crate::figures::{ByName, Cell, Figure, Shape};
use crate::metrics::Removal;
use crate::metrics::capacity::fault_size::QUANTITIES;
use crate::outcome::measurements::RangeTotal;
use crate::outcome::measurements::RemovalTotal;
use crate::outcome::measurements::{Bottleneck, Delays, Measurements, Stage, TimeSpent};
use crate::outcome::measurements::{FaultSizes, Largest};
use crate::outcome::measurements::{GroupTotal, StageTotals};
use crate::outcome::measurements::{Resource, Upgrade};
use crate::units::NodeId;
use serde::{Serialize, Serializer};
use std::array::from_fn;
use std::collections::BTreeMap;
use std::sync::LazyLock;

const INTERNAL_PREFIX: &str = "groundhog-";

const BACKLOG_TROUGHS: &str = "groundhog-backlog-troughs";
const BOTTLENECK: &str = "groundhog-bottleneck";
const ENDED_EARLY: &str = "groundhog-ended-early";
const FAULT_SIZES: &str = "groundhog-fault-sizes";
const LARGEST_FLOOD: &str = "groundhog-largest-flood";
pub const LOWER_BOUNDS: &str = "groundhog-lower-bounds";
const MET_TRAFFIC: &str = "groundhog-met-traffic";
const OUT_OF_SERVICE: &str = "groundhog-out-of-service";
const RISING_GAUGES: &str = "groundhog-rising-gauges";
const UNMET_ENTRIES: &str = "groundhog-unmet-entries";

/// The name of a time in a requirement follows this.
pub const RANGE_PREFIX: &str = "groundhog-range-of-";

/// A kind of fault follows this, and in a second figure also [`SHORTENED_SUFFIX`].
pub const REMOVAL_PREFIX: &str = "groundhog-without-";
const SHORTENED_SUFFIX: &str = "-shortens";

/// A class follows this. The table has a row for the typical messages, and one for the slowest.
pub const STAGES_PREFIX: &str = "groundhog-stages-of-";
const STAGE_MESSAGES: &str = "messages";
static STAGE_COLUMNS: LazyLock<Vec<&str>> = LazyLock::new(|| [&Stage::NAMES[..], &[STAGE_MESSAGES]].concat());

const CHANNELS: &[&str] = &["channel-0", "channel-1", "channel-2", "channel-3"];
const QUARTERS: [&str; 4] = ["first", "second", "third", "fourth"];
const RANGE_COLUMNS: &[&str] = &["at-least", "at-most", "probed", "never-served"];
const REPEATED_WINDOW: &str = "size of the lane window";

/// Results of earlier releases lack the last four.
const REMOVAL_COLUMNS: &[&str] = &[
    "fewer-refused",
    "fewer-lost",
    "fewer-unsent",
    "fewer-waiting",
    "fewer-duplicated",
    "more-refused",
    "more-lost",
    "more-unsent",
    "more-waiting",
    "more-duplicated",
    "sooner",
    "lower-bounds",
    "skipped",
    "failed",
    "faster",
    "faster-by",
    "slower",
    "slower-by",
];

type Rows = BTreeMap<u64, Vec<Cell>>;

/// Whether a stored figure only carries a part of the [`Measurements`], and is no metric of its own.
pub fn is_internal(id: &str) -> bool {
    id.starts_with(INTERNAL_PREFIX)
}

fn counts(title: &'static str, unit: &'static str, counts: impl Into<BTreeMap<&'static str, u64>>) -> Figure {
    Figure::new(title, unit, Shape::Counts(counts.into()))
}

fn table(title: &'static str, unit: &'static str, columns: &'static [&str], rows: impl Into<Rows>) -> Figure {
    Figure::new(title, unit, Shape::Table { columns, rows: rows.into() })
}

impl Serialize for Measurements {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_figures().serialize(serializer)
    }
}

impl Measurements {
    /// The figures that stand for them in a file.
    pub fn to_figures(&self) -> ByName<Figure> {
        let mut figures = ByName::default();
        if let Some(traffic_us) = self.ended_early_after_us {
            let runs = [("runs", self.runs_ended_early), ("traffic-us", traffic_us)];
            figures.insert(ENDED_EARLY, counts("Ended early", "runs", runs));
        }
        if let Some(troughs) = self.backlog_troughs {
            let troughs = BTreeMap::from_iter(QUARTERS.into_iter().zip(troughs));
            figures.insert(BACKLOG_TROUGHS, counts("Lowest backlog, by quarter", "messages", troughs));
        }
        if let Some(bottleneck) = &self.bottleneck {
            figures.insert(BOTTLENECK, bottleneck.figure());
        }
        if let Some(met) = self.met_traffic.clone() {
            figures.insert(MET_TRAFFIC, counts("Faults and bursts that met the traffic", "times", met));
        }
        if !self.rising_gauges.is_empty() {
            let rising = self.rising_gauges.clone();
            figures.insert(RISING_GAUGES, counts("Gauges that kept rising", "runs", rising));
        }
        if !self.fault_sizes.0.is_empty() {
            figures.insert(FAULT_SIZES, self.fault_sizes.figure());
        }
        if !self.unmet_entries.is_empty() {
            let row = |(entry, frames): (&u64, &[u64; 4])| (*entry, frames.map(Cell::Count).into());
            let rows = Rows::from_iter(self.unmet_entries.iter().map(row));
            figures
                .insert(UNMET_ENTRIES, table("Script entries that met no message", "entry", CHANNELS, rows));
        }
        if !self.out_of_service.is_empty() {
            let row = |(node, runs): (&NodeId, &u64)| (node.0.into(), vec![Cell::Count(*runs)]);
            let rows = Rows::from_iter(self.out_of_service.iter().map(row));
            figures.insert(OUT_OF_SERVICE, table("Out of service", "node", &["runs"], rows));
        }
        if let Some(accounts) = self.largest_flood {
            let row = [(0, vec![Cell::maximum(accounts)])];
            figures.insert(LARGEST_FLOOD, table("Largest flood", "", &["accounts"], row));
        }
        if let Some(runs) = self.lower_bounds.clone() {
            figures.insert(LOWER_BOUNDS, counts("Durations that are lower bounds", "runs", runs));
        }
        self.network.add_figures(&mut figures);
        for (name, range) in &self.ranges {
            figures.insert(metric_id(RANGE_PREFIX, name), range.figure());
        }
        for (class, stages) in &self.stages {
            figures.insert(metric_id(STAGES_PREFIX, class), stages.figure());
        }
        for (kind, removal) in &self.removals {
            let id = metric_id(REMOVAL_PREFIX, kind);
            figures.insert(id, removal.figure());
            if !removal.shortened.is_empty() {
                let shortened = counts("Recoveries that are shorter", "runs", removal.shortened.clone());
                figures.insert(metric_id(id, SHORTENED_SUFFIX), shortened);
            }
        }
        figures
    }

    /// Reads one figure of a file. Returns whether it was a part of the measurements.
    pub fn read_figure(&mut self, id: &'static str, figure: &Figure) -> bool {
        match &figure.shape {
            Shape::Counts(counts) => self.read_counts(id, figure.note, counts),
            shape @ Shape::Table { rows, .. } => self.read_table(id, shape, rows),
            _ => None,
        }
        .is_some()
    }

    fn read_counts(
        &mut self,
        id: &'static str,
        note: &str,
        counts: &BTreeMap<&'static str, u64>,
    ) -> Option<()> {
        let count = |name: &str| counts.get(name).copied().unwrap_or(0);
        match id {
            ENDED_EARLY => {
                self.runs_ended_early = count("runs");
                self.ended_early_after_us = Some(count("traffic-us"));
            }
            BACKLOG_TROUGHS => self.backlog_troughs = Some(QUARTERS.map(count)),
            BOTTLENECK => self.bottleneck = Some(Bottleneck::read(note, counts)),
            MET_TRAFFIC => self.met_traffic = Some(counts.clone()),
            RISING_GAUGES => self.rising_gauges = counts.clone(),
            LOWER_BOUNDS => self.lower_bounds = Some(counts.clone()),
            _ if self.network.read(id, counts).is_some() => {}
            _ => {
                let kind = id.strip_circumfix(REMOVAL_PREFIX, SHORTENED_SUFFIX)?;
                self.removals.entry(kind).or_default().shortened = counts.clone();
            }
        }
        Some(())
    }

    fn read_table(&mut self, id: &'static str, shape: &Shape, rows: &Rows) -> Option<()> {
        let cell = |cells: &[Cell], index: usize| cells.get(index).map_or(0, Cell::number);
        match id {
            FAULT_SIZES => self.fault_sizes = FaultSizes::read(rows),
            LARGEST_FLOOD => self.largest_flood = shape.column_sum("accounts", None),
            UNMET_ENTRIES => {
                let entries = rows.iter().map(|(entry, cells)| (*entry, from_fn(|index| cell(cells, index))));
                self.unmet_entries = entries.collect();
            }
            OUT_OF_SERVICE => {
                let nodes = rows.iter().map(|(node, cells)| (NodeId(*node as u16), cell(cells, 0)));
                self.out_of_service = nodes.collect();
            }
            _ if let Some(name) = id.strip_prefix(RANGE_PREFIX) => {
                self.ranges.insert(name, RangeTotal::read(shape)?);
            }
            _ if let Some(class) = id.strip_prefix(STAGES_PREFIX) => {
                self.stages
                    .insert(class, StageTotals::read(|row, column| shape.column_sum(column, Some(row))));
            }
            _ => {
                let kind = id.strip_prefix(REMOVAL_PREFIX)?;
                let removal = RemovalTotal::read(shape)?;
                self.removals.entry(kind).or_default().add(&removal);
            }
        }
        Some(())
    }
}

impl Bottleneck {
    /// The note of the figure names the upgrade that helps most.
    fn figure(&self) -> Figure {
        let completed = self.completed.iter().map(|(upgrade, messages)| (upgrade.id(), *messages));
        let mut numbers = BTreeMap::from_iter(completed);
        numbers.extend(self.lane_window.map(|window| (REPEATED_WINDOW, window)));
        let note = self.best.map_or("", Upgrade::id);
        Figure { note, ..counts("Delivered with twice the resource", "messages", numbers) }
    }

    fn read(note: &str, counts: &BTreeMap<&'static str, u64>) -> Self {
        let tried = counts.iter().filter_map(|(id, messages)| Some((Upgrade::from_id(id)?, *messages)));
        let of_resource = |resource| tried.clone().filter(move |(upgrade, _)| upgrade.resource == resource);
        Self {
            best: tried.clone().map(|(upgrade, _)| upgrade).find(|upgrade| upgrade.id() == note),
            completed: Resource::ALL.into_iter().flat_map(of_resource).collect(),
            lane_window: counts.get(REPEATED_WINDOW).copied(),
        }
    }
}

impl FaultSizes {
    /// Every size is stored as if it were a duration, even a number of messages.
    fn figure(&self) -> Figure {
        let rows = self.0.iter().map(|(quantity, Largest { planned, real })| {
            (*quantity as u64, vec![Cell::Longest { ns: *planned }, Cell::Longest { ns: *real }])
        });
        table("Sizes of faults and bursts", "quantity", &["planned", "real"], Rows::from_iter(rows))
    }

    fn read(rows: &Rows) -> Self {
        let sizes = QUANTITIES.into_iter().filter_map(|(quantity, _)| {
            let [planned, real] = rows.get(&(quantity as u64))?.as_slice() else { return None };
            Some((quantity, Largest { planned: planned.number(), real: real.number() }))
        });
        Self(sizes.collect())
    }
}

impl RangeTotal {
    fn figure(&self) -> Figure {
        let mut cells = Vec::from([self.at_least_ns, self.at_most_ns].map(|ns| Cell::Longest { ns }));
        cells.extend([self.probed_runs, self.never_served_runs].map(Cell::Count));
        table("The range of a time", "", RANGE_COLUMNS, [(0, cells)])
    }

    fn read(shape: &Shape) -> Option<Self> {
        let [at_least_ns, at_most_ns, probed_runs, never_served_runs] = read_row(shape, RANGE_COLUMNS)?;
        Some(Self { at_least_ns, at_most_ns, probed_runs, never_served_runs })
    }
}

impl StageTotals {
    fn figure(&self) -> Figure {
        let row = |group: GroupTotal| group.us.into_iter().chain([group.messages]).map(Cell::Count).collect();
        let rows = [(0, row(self.typical)), (1, row(self.slowest))];
        table("Stages in microseconds", "group", &STAGE_COLUMNS, rows)
    }

    fn read(cell: impl Fn(u64, &str) -> Option<u64>) -> Self {
        let group = |row: u64| GroupTotal {
            messages: cell(row, STAGE_MESSAGES).unwrap_or(0),
            us: Stage::NAMES.map(|column| cell(row, column).unwrap_or(0)),
        };
        Self { typical: group(0), slowest: group(1) }
    }
}

impl TimeSpent {
    /// `cell` returns the stored number in a row and a column.
    pub fn read(cell: impl Fn(u64, &str) -> Option<u64>) -> Option<Self> {
        StageTotals::read(cell).means()
    }
}

impl RemovalTotal {
    fn figure(&self) -> Figure {
        let mut cells = Vec::from_iter(self.fewer.into_iter().chain(self.more).map(Cell::Count));
        cells.push(Cell::Longest { ns: self.sooner_ns });
        cells.extend([self.lower_bound_runs, self.skipped_runs, self.failed_runs].map(Cell::Count));
        for Delays { messages, longest_ns } in [self.faster, self.slower] {
            cells.extend([Cell::Count(messages), Cell::Longest { ns: longest_ns }]);
        }
        table("What changes without a kind of fault", "", REMOVAL_COLUMNS, [(0, cells)])
    }

    fn read(shape: &Shape) -> Option<Self> {
        let numbers: [u64; REMOVAL_COLUMNS.len()] = read_row(shape, REMOVAL_COLUMNS)?;
        let (fewer, rest) = numbers.split_first_chunk::<{ Removal::COUNTS.len() }>()?;
        let (more, rest) = rest.split_first_chunk()?;
        let [sooner_ns, lower_bound_runs, skipped_runs, failed_runs, faster, faster_ns, slower, slower_ns] =
            *rest.as_array()?;
        Some(Self {
            fewer: *fewer,
            more: *more,
            sooner_ns,
            lower_bound_runs,
            skipped_runs,
            failed_runs,
            faster: Delays { messages: faster, longest_ns: faster_ns },
            slower: Delays { messages: slower, longest_ns: slower_ns },
            shortened: BTreeMap::new(),
        })
    }
}
