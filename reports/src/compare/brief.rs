//! Selects the rows of a comparison that fit on one screen: delivery first, and then one row for each large change.

use super::render::relative_change;
use super::{Comparison, Measured, Pair, ScenarioPair};
use crate::compare::metric_key::Breakdown;
use crate::format::{count, percentage};
use serde_json::Value;
use std::cmp::Reverse;

const MAX_CHANGES: usize = 10;

/// At most this many of the changes are those behind the headline, so that other large ones have room.
const MAX_HEADLINE_ROWS: usize = 5;

/// A relative change is divided by the smaller value plus this number. Otherwise a count that goes from 1 to
/// 3 would lead the list.
const SMALL_COUNT: u128 = 100;

impl Comparison<'_> {
    /// The rows of the most important changes in some of the scenarios.
    pub(crate) fn largest_changes(&self, scenarios: &[&ScenarioPair<'_>]) -> Vec<Vec<String>> {
        let mut headline_rows = self.headline_rows();
        headline_rows.retain(|(name, _)| scenarios.iter().any(|pair| pair.scenario == *name));
        headline_rows.truncate(MAX_HEADLINE_ROWS);
        let mut changes = Vec::from_iter(scenarios.iter().flat_map(|scenario| scenario.distinct_changes()));
        changes.sort_by_key(|change| Reverse(change.rank));

        let mut rows = Vec::from_iter(delivery_row(scenarios));
        rows.extend(handlers_row(scenarios));
        let other_rows = changes.into_iter().map(|change| (change.scenario, change.row));
        for (scenario, mut row) in headline_rows.into_iter().chain(other_rows) {
            if scenarios.len() > 1 {
                // The first cell is the metric's label, which is ambiguous among several scenarios.
                row[0] = format!("{scenario} {}", row[0]);
            }
            if rows.len() < MAX_CHANGES && rows.iter().all(|shown| shown[0] != row[0]) {
                rows.push(row);
            }
        }
        rows
    }
}

/// The share of the messages of all `scenarios` that each side delivered.
pub(super) fn delivery_row(scenarios: &[&ScenarioPair<'_>]) -> Option<Vec<String>> {
    let totals = |messages: fn(&Measured) -> Option<u64>| {
        let add = |total: u64, side: &Measured| total.checked_add(messages(side)?);
        scenarios.iter().try_fold([0, 0], |[before, after], pair| {
            Some([add(before, pair.before)?, add(after, pair.after)?])
        })
    };
    let delivered = totals(Measured::delivered)?;
    let offered = totals(Measured::offered)?;
    let [before, after] = [0, 1].map(|side| {
        let share = percentage(delivered[side], offered[side]);
        if offered[0] == offered[1] { share } else { format!("{share} of {}", count(offered[side])) }
    });
    let change = match delivered {
        [before, after] if before == after || offered[0] != offered[1] => String::new(),
        [before, after] if before < after => format!("{} more", count(after - before)),
        [before, after] => format!("{} fewer", count(before - after)),
    };
    Some(vec!["delivered messages".to_owned(), before, after, change])
}

/// The handlers that began in all minutes, if their number has changed. It shows work that was done twice.
fn handlers_row(scenarios: &[&ScenarioPair<'_>]) -> Option<Vec<String>> {
    let minutes = || {
        scenarios.iter().flat_map(|scenario| &scenario.metrics).filter(|pair| pair.key().counts_handlers())
    };
    let before = minutes().filter_map(|pair| pair.before.as_u64()).fold(0, u64::saturating_add);
    let after = minutes().filter_map(|pair| pair.after.as_u64()).fold(0, u64::saturating_add);
    (before != after).then(|| {
        vec!["handlers begun".to_owned(), count(before), count(after), relative_change(before, after)]
    })
}

struct RankedChange<'a> {
    scenario: &'a str,
    rank: ChangeRank,
    row: Vec<String>,
}

/// How important a changed metric is. The fields are compared in order, and a greater rank is listed first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ChangeRank {
    is_bug_or_violation: bool,
    /// Whether baselines keep the metric, or it counts refusals or the cost of a fault.
    is_main_metric: bool,
    /// The change in millionths of its base, which is the smaller value plus [`SMALL_COUNT`].
    relative_change: u128,
}

impl<'a> ScenarioPair<'a> {
    /// The differences, without those that restate another.
    fn distinct_changes(&self) -> Vec<RankedChange<'a>> {
        let harms = Vec::from_iter(self.differences().filter(|pair| pair.key().harm().is_some()));
        let mut changes = Vec::new();
        for pair in self.differences() {
            let key = pair.key();
            if key.is_detail() || harms.iter().any(|other| pair.restates(other)) {
                continue;
            }
            let (values, row) = match self.latency(pair) {
                Some(latency) if latency.before_ns == latency.after_ns => continue,
                // Leaving out the slowest messages lowers the tail, which is no improvement.
                Some(latency) if latency.among_fastest.is_some() && !latency.is_up_to_p99() => continue,
                Some(latency) => (Some((latency.before_ns, latency.after_ns)), latency.row()),
                // Only one side has enough samples for this percentile.
                None if self.percentile_label(pair).is_some() => continue,
                None => (pair.counts(), pair.row()),
            };
            let relative_change = values.map_or(0, |(before, after)| {
                u128::from(before.abs_diff(after)) * 1_000_000 / (u128::from(before.min(after)) + SMALL_COUNT)
            });
            let is_main_metric = key.is_in_baselines() || key.harm().is_some() || key.is_recovery();
            let rank = ChangeRank {
                is_bug_or_violation: key.is_bug_or_violation(),
                is_main_metric,
                relative_change,
            };
            changes.push(RankedChange { scenario: self.scenario, rank, row });
        }
        changes
    }
}

impl Pair<'_> {
    /// Like [`as_integers`](Self::as_integers), with zero for a count that a summary omits. Of estimates, these are the
    /// nearest values that they allow, and there are none if they overlap.
    pub(super) fn counts(&self) -> Option<(u64, u64)> {
        if let Some(estimates) = self.estimates {
            return match estimates.map(|estimate| estimate.bounds()) {
                [(_, Some(before)), (after, _)] if before < after => Some((before, after)),
                [(before, _), (_, Some(after))] if after < before => Some((before, after)),
                _ => None,
            };
        }
        let key = self.key();
        let as_integer = |value: &Value| match value {
            Value::Null if key.is_omitted_when_zero() || key.harm().is_some() => Some(0),
            value => value.as_u64(),
        };
        as_integer(self.before).zip(as_integer(self.after))
    }

    /// Whether `other` has the same numbers of harmed messages, and tells more about them.
    fn restates(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|pair| (pair.key().harm(), pair.key().id()));
        // Each kind of fault has a metric of its own, and no two of them count the same message.
        let are_two_faults = [own.0, others.0] == [Some(Breakdown::Fault); 2];
        own.0.is_some() && own < others && !are_two_faults && self.counts() == other.counts()
    }
}
