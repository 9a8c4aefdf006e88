//! How the costs of a kind of fault are stored: as a table with one row.

use crate::figures::{Cell, Figure, Shape};
use crate::metrics::*;
use crate::outcome::Outcome;
use crate::words::interned;
use std::array::from_fn;
use std::ops::Range;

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

pub(crate) fn metric_id(prefix: &str, kind: &str) -> &'static str {
    interned(&format!("{prefix}{kind}"))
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
pub(super) fn read_row<const N: usize>(shape: &Shape, expected: &[&str]) -> Option<[u64; N]> {
    let Shape::Table { columns, rows } = shape else { return None };
    let row = rows.get(&0).filter(|_| expected.starts_with(columns))?;
    Some(from_fn(|index| row.get(index).map_or(0, Cell::number)))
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

impl<'a> Readings<'a> {
    pub(super) fn read_effects(
        &mut self,
        figures: impl Iterator<Item = (&'static str, &'a Figure)>,
        measurements: &'a Measurements,
    ) {
        for (id, figure) in figures {
            if id == LOCKOUT {
                let lockout = read_row(&figure.shape, &["longest"]);
                self.lockout = lockout.map(|[ns]| measurements.estimate(recovery_name(None), ns));
            }
            let Some(kind) = id.strip_prefix(EFFECT_PREFIX) else { continue };
            let Some(traced) = FaultEffect::read(&figure.shape) else { continue };
            let estimate = |cost: &str, ns: u64| measurements.estimate(&format!("{id}.{cost}"), ns);
            let mut effect = KindEffect {
                kind,
                traced,
                recovery: estimate(RECOVERY, traced.recovery_ns),
                slowest: estimate("latency", traced.longest_latency_ns),
                ..KindEffect::default()
            };
            // Results of earlier releases list no lower bounds.
            effect.recovery.is_lower_bound |= traced.unrecovered > 0 && measurements.lower_bounds.is_none();
            if let Some(total) = measurements.removals.get(kind) {
                let removal @ Removal { sooner_ns, is_lower_bound, .. } = total.removal();
                effect.removal = Some(removal);
                effect.saved_recovery =
                    Estimate { is_lower_bound, ..estimate("recovery-by-experiment", sooner_ns) };
                effect.shortened = Counts(Some(&total.shortened));
            }
            self.effects.push(effect);
        }
    }
}

impl Outcome {
    /// Replaces one of [`Readings::recoveries`].
    pub(crate) fn replace_recovery(&mut self, kind: Option<&str>, recovery: Estimate) {
        let figure = &mut self.figures[kind.map_or(LOCKOUT, |kind| metric_id(EFFECT_PREFIX, kind))];
        *figure = match FaultEffect::read(&figure.shape) {
            Some(effect) => FaultEffect { recovery_ns: recovery.value, ..effect }.figure(),
            None => lockout_figure(recovery.value),
        };
        self.measurements.set_lower_bound(recovery_name(kind), recovery.is_lower_bound);
        if let Some(range) = recovery.range {
            self.measurements.set_range(recovery_name(kind), range);
        }
    }
}
