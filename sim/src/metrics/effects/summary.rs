//! Stores the effect of each kind of fault as a metric, so that the results of several seeds can be merged.
//! Only this module knows the layout of those metrics.

use super::causes::Family;
use super::periods::{Period, Periods};
use crate::figures::{Cell, Figure, Shape, Span};
use crate::metrics::TIMELINE;
use crate::outcome::Outcome;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FaultId, SimTime};
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// The id of a metric that [`FaultEffect::read`] reads is this, followed by the kind of fault.
pub const EFFECT_PREFIX: &str = "effect-of-";

/// Likewise for the metric that lists when the faults of that kind were in effect.
const PERIODS_PREFIX: &str = "groundhog-periods-of-";

/// What one kind of fault or attack did in one or more runs. Of several runs, it has the sum of each count and
/// the longest of each time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FaultEffect {
    /// The faults that struck.
    pub struck: u64,
    /// Those of them that no message met.
    pub idle: u64,
    /// The packets that an attacker sent.
    pub packets: u64,
    /// The messages that met one of them.
    pub met: u64,
    /// The messages that arrived late.
    pub delayed: u64,
    /// The delayed messages that arrived after a newer one from the same sender.
    pub overtaken: u64,
    /// The messages that were refused and never arrived.
    pub refused: u64,
    /// The messages that were lost after they had been sent.
    pub lost: u64,
    /// The messages that were never sent, because their sender was down.
    pub unsent: u64,
    /// The messages that were still in flight at the end.
    pub waiting: u64,
    /// The faults from which their node had not recovered at the end.
    pub unrecovered: u64,
    /// The latency of the slowest delayed message.
    pub longest_latency_ns: u64,
    /// The longest time from the end of a fault until its node was ready and it cost no more messages.
    pub recovery_ns: u64,
    /// How long an attack continued after the faults had ended.
    pub overrun_ns: u64,
}

const COUNT_COLUMNS: usize = 11;

/// The counts, and then the times, in the order of [`FaultEffect::fields`].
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
];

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
        ]
    }

    /// The kind of fault and its effect, if the metric with this id holds one.
    pub fn read(id: &'static str, figure: &Figure) -> Option<(&'static str, Self)> {
        let kind = id.strip_prefix(EFFECT_PREFIX)?;
        let Shape::Table { columns: COLUMNS, rows } = &figure.shape else { return None };
        let mut effect = Self::default();
        for (field, cell) in effect.fields().into_iter().zip(rows.get(&0)?) {
            *field = cell.number();
        }
        Some((kind, effect))
    }

    /// Each kind of fault that struck in a run, and when it was in effect, in order of time.
    pub fn periods(outcome: &Outcome) -> impl Iterator<Item = (&'static str, &[Span])> {
        outcome.figures.iter().filter_map(|(id, figure)| {
            let Shape::Spans(spans) = &figure.shape else { return None };
            Some((id.strip_prefix(PERIODS_PREFIX)?, spans.as_slice()))
        })
    }

    /// The messages that never arrived.
    pub const fn undelivered(&self) -> u64 {
        self.refused + self.lost + self.unsent + self.waiting
    }

    fn figure(mut self) -> Figure {
        let cell = |(column, value): (usize, &mut u64)| {
            if column < COUNT_COLUMNS { Cell::Count(*value) } else { Cell::Longest { ns: *value } }
        };
        let rows = [(0, self.fields().into_iter().enumerate().map(cell).collect())].into();
        Figure::new("What a kind of fault did", "", Shape::Table { columns: COLUMNS, rows })
    }

    fn add_period(&mut self, period: &Period, faults_end: SimTime) {
        let Period { cause, ended_at, closed_at, last_cost_at, .. } = period;
        if cause.is_counted {
            self.struck += 1;
            self.idle += u64::from(!period.has_met_message);
        }
        match (*ended_at, *closed_at) {
            (Some(ended_at), Some(closed_at)) => {
                self.recovery_ns = self.recovery_ns.max(closed_at.max(*last_cost_at).0 - ended_at.0);
                if cause.family == Family::Flood {
                    self.overrun_ns = self.overrun_ns.max(ended_at.0.saturating_sub(faults_end.0));
                }
            }
            // The node has booted, but is not ready.
            (Some(_), None) => self.unrecovered += 1,
            // A node that has left for good, or a run that was stopped, is no failure to recover.
            (None, _) => self.unrecovered += u64::from(cause.family == Family::Custody),
        }
    }
}

/// Joins a prefix and a kind. The id of a metric must be `'static`, so each distinct result is leaked once.
fn metric_id(prefix: &str, kind: &str) -> &'static str {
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

/// Completes `effects`, which hold the costs of each kind, and builds the metrics.
pub(super) fn figures(
    mut effects: SortedMap<&'static str, FaultEffect>,
    periods: Periods,
    end: SimTime,
    idle_faults: &SortedSet<FaultId>,
) -> Vec<(&'static str, Figure)> {
    let mut spans: SortedMap<&'static str, Vec<Span>> = SortedMap::new();
    for period in periods.all {
        if period.cause.fault.is_some_and(|fault| idle_faults.contains(&fault)) {
            continue;
        }
        let kind = period.cause.kind;
        effects.entry(kind).or_default().add_period(&period, periods.quiesce);
        let until = period.ended_at.unwrap_or(end);
        spans.entry(kind).or_default().push(Span {
            label: period.cause.into_label(),
            from: period.from,
            until,
        });
    }
    let mut figures = Vec::new();
    for (kind, spans) in spans {
        figures.push((metric_id(PERIODS_PREFIX, kind), Figure::new("Faults", TIMELINE, Shape::Spans(spans))));
    }
    figures
        .extend(effects.into_iter().map(|(kind, effect)| (metric_id(EFFECT_PREFIX, kind), effect.figure())));
    figures
}
