//! How the costs of faults, their experiments and the ranges of times are stored: each as a table with one row.

use super::{OUT_OF_SERVICE, RANGE_PREFIX, RECOVERIES_PREFIX, REMOVAL_PREFIX, lower_bounds};
use crate::figures::{Cell, Figure, Shape, Span};
use crate::metrics::*;
use crate::outcome::Outcome;
use crate::units::NodeId;
use std::array::from_fn;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

/// Added to the id of a [`Removal`], it names the figure of [`KindEffect::shortened`].
const SHORTENED_SUFFIX: &str = "-shortens";

const RANGE_COLUMNS: &[&str] = &["at-least", "at-most", "probed", "never-served"];

/// The columns that hold times. The others hold counts.
const TIME_COLUMNS: Range<usize> = 11..14;

/// In the order of [`FaultEffect::fields`]. Results of earlier releases lack the last ones.
const COLUMNS: &[&str] = &[
    "struck",
    "idle",
    "packets",
    "met",
    "delayed",
    "overtaken",
    "refused",
    "lost",
    "unsent",
    "waiting",
    "unrecovered",
    "latency",
    "recovery",
    "overrun",
    "duplicated",
    "untraced",
    "untraced-late",
    "links",
];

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

/// Joins a prefix and a kind. The id of a metric must be `'static`, so each distinct result is leaked once.
pub(crate) fn metric_id(prefix: &str, kind: &str) -> &'static str {
    static IDS: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let id = format!("{prefix}{kind}");
    let mut ids = IDS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = ids.get(id.as_str()) {
        return known;
    }
    let id = id.leak();
    ids.insert(id);
    id
}

/// The name in a requirement of one of the costs of a kind of fault.
pub(crate) fn effect_name(kind: &str, cost: &str) -> &'static str {
    metric_id(EFFECT_PREFIX, &format!("{kind}.{cost}"))
}

/// Likewise for its recovery, or for the lockout if there is no kind.
pub(crate) fn recovery_name(kind: Option<&str>) -> &'static str {
    kind.map_or("lockout.longest", |kind| effect_name(kind, RECOVERY))
}

/// The numbers of a table with these columns. Earlier releases lack the last ones, which are then zero.
fn read_row<const N: usize>(shape: &Shape, expected: &[&str]) -> Option<[u64; N]> {
    let Shape::Table { columns, rows } = shape else { return None };
    let row = rows.get(&0).filter(|_| expected.starts_with(columns))?;
    Some(from_fn(|index| row.get(index).map_or(0, Cell::number)))
}

pub(super) fn read_range(id: &'static str, shape: &Shape) -> Option<(&'static str, TimeRange)> {
    let name = id.strip_prefix(RANGE_PREFIX)?;
    let [at_least_ns, at_most_ns, probed, never_served] = read_row(shape, RANGE_COLUMNS)?;
    Some((
        name,
        TimeRange { at_least_ns, at_most_ns, is_probed: probed > 0, is_never_served: never_served > 0 },
    ))
}

pub(crate) fn lockout_figure(ns: u64) -> Figure {
    let rows = [(0, vec![Cell::Longest { ns }])].into();
    Figure::new("Refused for no fault", "", Shape::Table { columns: &["longest"], rows })
}

impl FaultEffect {
    const fn fields(&mut self) -> [&mut u64; COLUMNS.len()] {
        [
            &mut self.struck,
            &mut self.idle,
            &mut self.packets,
            &mut self.met,
            &mut self.delayed,
            &mut self.overtaken,
            &mut self.refused,
            &mut self.lost,
            &mut self.unsent,
            &mut self.waiting,
            &mut self.unrecovered,
            &mut self.longest_latency_ns,
            &mut self.recovery_ns,
            &mut self.overrun_ns,
            &mut self.duplicated,
            &mut self.untraced,
            &mut self.untraced_late,
            &mut self.links,
        ]
    }

    fn read(shape: &Shape) -> Option<Self> {
        let mut effect = Self::default();
        for (field, number) in effect.fields().into_iter().zip(read_row::<{ COLUMNS.len() }>(shape, COLUMNS)?)
        {
            *field = number;
        }
        Some(effect)
    }

    pub(crate) fn figure(mut self) -> Figure {
        let cell = |(column, value): (usize, &mut u64)| {
            if TIME_COLUMNS.contains(&column) { Cell::Longest { ns: *value } } else { Cell::Count(*value) }
        };
        let rows = [(0, self.fields().into_iter().enumerate().map(cell).collect())].into();
        Figure::new("What a kind of fault did", "", Shape::Table { columns: COLUMNS, rows })
    }
}

impl Removal {
    fn read(shape: &Shape) -> Option<Self> {
        let numbers: [u64; REMOVAL_COLUMNS.len()] = read_row(shape, REMOVAL_COLUMNS)?;
        let (fewer, rest) = numbers.split_at_checked(Self::COUNTS.len())?;
        let (more, &[sooner_ns, lower_bounds, skipped, failed, faster, faster_ns, slower, slower_ns]) =
            rest.split_at_checked(Self::COUNTS.len())?
        else {
            return None;
        };
        Some(Self {
            fewer: from_fn(|index| fewer[index].cast_signed() - more[index].cast_signed()),
            sooner_ns,
            is_lower_bound: lower_bounds > 0,
            is_skipped: skipped > 0,
            has_failed: failed > 0,
            faster: Delays { messages: faster, longest_ns: faster_ns },
            slower: Delays { messages: slower, longest_ns: slower_ns },
        })
    }

    pub(crate) fn figure(&self) -> Figure {
        let mut cells = Vec::from(self.fewer.map(|fewer| Cell::Count(fewer.max(0).unsigned_abs())));
        cells.extend(self.fewer.map(|fewer| Cell::Count(fewer.min(0).unsigned_abs())));
        cells.push(Cell::Longest { ns: self.sooner_ns });
        cells
            .extend([self.is_lower_bound, self.is_skipped, self.has_failed].map(|is| Cell::Count(is.into())));
        for Delays { messages, longest_ns } in [self.faster, self.slower] {
            cells.extend([Cell::Count(messages), Cell::Longest { ns: longest_ns }]);
        }
        let table = Shape::Table { columns: REMOVAL_COLUMNS, rows: [(0, cells)].into() };
        Figure::new("What changes without a kind of fault", "", table)
    }
}

impl<'a> Measurements<'a> {
    /// The ranges and lower bounds must have been read.
    pub(super) fn read_effects(&mut self, figures: impl Iterator<Item = (&'static str, &'a Figure)> + Clone) {
        let shape = |prefix: &str, rest: &str| {
            figures
                .clone()
                .find(|(id, _)| id.strip_prefix(prefix) == Some(rest))
                .map(|(_, figure)| &figure.shape)
        };
        let lockout = shape(LOCKOUT, "").and_then(|shape| read_row(shape, &["longest"]));
        self.lockout = lockout.map(|[ns]| self.estimate(recovery_name(None), ns));
        for (id, figure) in figures.clone() {
            let Some(kind) = id.strip_prefix(EFFECT_PREFIX) else { continue };
            let Some(traced) = FaultEffect::read(&figure.shape) else { continue };
            let estimate = |cost: &str, ns: u64| self.estimate(&format!("{id}.{cost}"), ns);
            let mut effect = KindEffect {
                kind,
                traced,
                recovery: estimate(RECOVERY, traced.recovery_ns),
                slowest: estimate("latency", traced.longest_latency_ns),
                removal: shape(REMOVAL_PREFIX, kind).and_then(Removal::read),
                ..KindEffect::default()
            };
            // Results of earlier releases list no lower bounds.
            effect.recovery.is_lower_bound |= traced.unrecovered > 0 && !self.lower_bounds.is_measured();
            if let Some(Removal { sooner_ns, is_lower_bound, .. }) = effect.removal {
                effect.saved_recovery =
                    Estimate { is_lower_bound, ..estimate("recovery-by-experiment", sooner_ns) };
                if let Some(Shape::Counts(others)) =
                    shape(REMOVAL_PREFIX, &format!("{kind}{SHORTENED_SUFFIX}"))
                {
                    effect.shortened = Counts(Some(others));
                }
            }
            self.effects.push(effect);
        }
    }
}

impl Outcome {
    /// `name` is that of a metric in a requirement.
    pub(crate) fn set_lower_bound(&mut self, name: &'static str, is_lower_bound: bool) {
        let (id, empty) = lower_bounds([]);
        if (is_lower_bound || self.figures.contains_key(id))
            && let Shape::Counts(names) = &mut self.figures.entry(id).or_insert(empty).shape
        {
            if is_lower_bound {
                names.insert(name, 1);
            } else {
                names.remove(name);
            }
        }
    }

    pub(crate) fn store_range(&mut self, name: &str, range: TimeRange) {
        let mut cells = Vec::from([range.at_least_ns, range.at_most_ns].map(|ns| Cell::Longest { ns }));
        cells.extend([range.is_probed, range.is_never_served].map(|is| Cell::Count(is.into())));
        let table = Shape::Table { columns: RANGE_COLUMNS, rows: [(0, cells)].into() };
        self.figures.insert(metric_id(RANGE_PREFIX, name), Figure::new("The range of a time", "", table));
    }

    /// Stores that the recovery from `other` is shorter without the faults of `kind`.
    pub(crate) fn store_saved_recovery(&mut self, kind: &str, other: &'static str, saved: TimeRange) {
        let figure = Figure::new("Recoveries that are shorter", "runs", Shape::Counts([(other, 1)].into()));
        self.figures.insert(metric_id(REMOVAL_PREFIX, &format!("{kind}{SHORTENED_SUFFIX}")), figure);
        self.store_range(effect_name(kind, "recovery-by-experiment"), saved);
    }

    /// Replaces one of [`Measurements::recoveries`].
    pub(crate) fn replace_recovery(&mut self, kind: Option<&str>, recovery: Estimate) {
        let figure = &mut self.figures[kind.map_or(LOCKOUT, |kind| metric_id(EFFECT_PREFIX, kind))];
        *figure = match FaultEffect::read(&figure.shape) {
            Some(effect) => FaultEffect { recovery_ns: recovery.value, ..effect }.figure(),
            None => lockout_figure(recovery.value),
        };
        self.set_lower_bound(recovery_name(kind), recovery.is_lower_bound);
        if let Some(range) = recovery.range {
            self.store_range(recovery_name(kind), range);
        }
    }

    /// Replaces [`Measurements::out_of_service`].
    pub(crate) fn store_out_of_service(&mut self, nodes: impl Iterator<Item = NodeId>) {
        let rows = BTreeMap::from_iter(nodes.map(|node| (node.0.into(), vec![Cell::Count(1)])));
        if !rows.is_empty() {
            let table = Shape::Table { columns: &["runs"], rows };
            self.figures.insert(OUT_OF_SERVICE, Figure::new("Out of service", "node", table));
        }
    }

    pub(crate) fn replace_recovery_periods(&mut self, kind: &str, periods: &[Span]) {
        let figure = Figure::new("Faults", TIMELINE, Shape::Spans(periods.to_vec()));
        self.figures.insert(metric_id(RECOVERIES_PREFIX, kind), figure);
    }
}
