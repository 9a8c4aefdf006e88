//! Shrinks a failing sequence of steps to a minimal one.
//!
//! The shrinker alternates between removing steps and lowering the values in them. It adopts each candidate
//! that fails in the same way, until nothing changes or its budget is spent.

use crate::Item;
use crate::promise::Promise;
use crate::run::{Failure, MakeFilter, Step, run};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The budget for shrinking, in items offered.
const MAX_OFFERS: usize = 100_000;

/// Runs sequences that might fail in the same way.
pub(crate) struct Shrinker<'a, 'm, 'f> {
    promise: &'a Promise,
    /// Creates a fresh filter for each run.
    make: &'a MakeFilter<'m, 'f>,
    /// Attempts per candidate. More than one if the filter is nondeterministic.
    runs_per_candidate: usize,
    /// The part of [`MAX_OFFERS`] that has been used.
    offers_spent: usize,
    /// The smallest failure so far.
    best: Failure,
}

/// The number of runs used to measure how reliably a sequence fails.
pub(crate) const RELIABILITY_RUNS: usize = 20;

/// Returns the shrunk failure and the number of runs, out of [`RELIABILITY_RUNS`], that reproduce it.
pub(crate) fn shrink(promise: &Promise, make: &MakeFilter<'_, '_>, original: Failure) -> (Failure, usize) {
    let count_failing_runs = |failure: &Failure| {
        let steps = steps_of(failure);
        (0..RELIABILITY_RUNS).filter(|_| run(promise, make, &steps).is_err()).count()
    };
    // If the original does not fail every time, one passing run does not rule out a candidate.
    let runs_per_candidate =
        if count_failing_runs(&original) == RELIABILITY_RUNS { 1 } else { RELIABILITY_RUNS };
    let mut shrinker = Shrinker { promise, make, runs_per_candidate, offers_spent: 0, best: original };
    loop {
        let removed = shrinker.remove_steps();
        let lowered = shrinker.lower_values();
        if !removed && !lowered {
            break;
        }
    }
    let failing_runs = count_failing_runs(&shrinker.best);
    (shrinker.best, failing_runs)
}

/// The steps of a failure, without their expected answers.
fn steps_of(failure: &Failure) -> Vec<Step> {
    failure.steps.iter().map(|executed| executed.step).collect()
}

impl Shrinker<'_, '_, '_> {
    /// Adopts the candidate if it fails in the same way, and returns whether it did.
    fn try_adopt(&mut self, steps: &[Step]) -> bool {
        for _ in 0..self.runs_per_candidate {
            self.offers_spent += steps.len();
            if self.offers_spent > MAX_OFFERS {
                return false;
            }
            match run(self.promise, self.make, steps) {
                Err(failure) if failure.violation.is_same_kind(&self.best.violation) => {
                    self.best = failure;
                    return true;
                }
                _ => {}
            }
        }
        false
    }

    /// Tries to remove chunks of steps, working from the last step to the first. The chunk doubles after a
    /// success and halves after a failure. Returns whether any were removed.
    fn remove_steps(&mut self) -> bool {
        let original_length = self.best.steps.len();
        let mut end = original_length;
        let mut chunk_length = 1;
        while end > 0 {
            let start = end.saturating_sub(chunk_length);
            let mut steps = steps_of(&self.best);
            steps.drain(start..end);
            if self.try_adopt(&steps) {
                // A failure keeps only the steps that ran, so the new best may be shorter than `steps`.
                end = start.min(self.best.steps.len());
                chunk_length *= 2;
            } else if chunk_length > 1 {
                chunk_length /= 2;
            } else {
                end = start;
            }
        }
        self.best.steps.len() < original_length
    }

    /// Lowers positions, epochs, times and senders without reordering them. If none can be lowered, tries
    /// renumbering, which does reorder positions. Returns whether any changed.
    fn lower_values(&mut self) -> bool {
        let lowered_positions = self.lower_field(Field::Position);
        let lowered_epochs = self.lower_field(Field::Epoch);
        let lowered_times = self.lower_field(Field::Time);
        let lowered_senders = self.lower_field(Field::Sender);
        lowered_senders || lowered_positions || lowered_epochs || lowered_times || self.renumber()
    }

    /// Renumbers items in order of arrival, which works if the filter ignores the order of numbers. Returns
    /// whether the result was adopted.
    fn renumber(&mut self) -> bool {
        let mut arrival_order = Vec::new();
        let steps = self.map_items(|_, item| {
            let known_index = arrival_order.iter().position(|known| *known == item.position);
            let index = known_index.unwrap_or(arrival_order.len());
            if known_index.is_none() {
                arrival_order.push(item.position);
            }
            self.promise.with_position(item, self.promise.first + index as u64)
        });
        steps != steps_of(&self.best) && self.try_adopt(&steps)
    }

    /// Moves each value of `field` towards the next lower one, alone or together with all higher values. The
    /// lowest value moves towards the field's minimum. Returns whether any changed.
    fn lower_field(&mut self, field: Field) -> bool {
        let minimum = field.minimum(self.promise);
        let unit = field.unit(self.promise);
        let mut values = self.values(field);
        let mut index = 0;
        let mut changed = false;
        while let Some(value) = values.get(index).copied() {
            let next_lower = if index == 0 { minimum } else { values[index - 1] };
            let gap_units = value.saturating_sub(next_lower) / unit;
            // Two times may become equal. Equal values in another field could turn two different items into
            // duplicates, so those stay at least one unit apart.
            let must_stay_distinct = index > 0 && field != Field::Time;
            let max_units = if must_stay_distinct { gap_units - 1 } else { gap_units };
            if self.try_lower(field, value, max_units, unit) {
                values = self.values(field);
                changed = true;
            } else {
                index += 1;
            }
        }
        changed
    }

    /// Tries to lower `value` by `max_units` times `unit`, then by half as many units, and so on. Returns
    /// whether a candidate was adopted.
    fn try_lower(&mut self, field: Field, value: u64, max_units: u64, unit: u64) -> bool {
        let mut units = max_units;
        while units > 0 {
            // First lower all higher values with it, which keeps their distances, and then the value alone.
            for range in [value..=u64::MAX, value..=value] {
                let candidate = self.lowered(field, range, units * unit);
                if self.try_adopt(&candidate) {
                    return true;
                }
            }
            units /= 2;
        }
        false
    }

    /// The distinct values of a field in the best sequence, sorted.
    fn values(&self, field: Field) -> Vec<u64> {
        let mut values = BTreeSet::new();
        // `map_values` serves only to visit the values, so its result is dropped.
        self.map_values(field, |value| {
            values.insert(value);
            value
        });
        values.into_iter().collect()
    }

    /// The best sequence with `decrement` subtracted from each value of `field` that is in `range`.
    fn lowered(&self, field: Field, range: RangeInclusive<u64>, decrement: u64) -> Vec<Step> {
        self.map_values(field, |value| if range.contains(&value) { value - decrement } else { value })
    }

    /// The best sequence with `map` applied to one field of each offer.
    fn map_values(&self, field: Field, mut map: impl FnMut(u64) -> u64) -> Vec<Step> {
        self.map_items(|sender, item| match field {
            Field::Sender => {
                *sender = map((*sender).into()) as u32;
                item
            }
            Field::Position => self.promise.with_position(item, map(item.position)),
            Field::Epoch => Item { epoch: map(item.epoch.into()) as u32, ..item },
            Field::Time => Item { issued_ms: map(item.issued_ms), now_ms: map(item.now_ms), ..item },
        })
    }

    /// The best sequence with `map` applied to each item. `map` can also change the item's sender.
    fn map_items(&self, mut map: impl FnMut(&mut u32, Item) -> Item) -> Vec<Step> {
        let mut steps = steps_of(&self.best);
        for step in &mut steps {
            if let Step::Offer { sender, item } = step {
                *item = map(sender, *item);
            }
        }
        steps
    }
}

/// A field of an offer that the shrinker lowers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Field {
    Sender,
    Position,
    Epoch,
    Time,
}

impl Field {
    fn minimum(self, promise: &Promise) -> u64 {
        match self {
            Self::Position => promise.first,
            Self::Time => promise.start_ms(),
            Self::Sender | Self::Epoch => 0,
        }
    }

    /// The field changes in multiples of this. For a time, it is the resolution of the filter's clock.
    fn unit(self, promise: &Promise) -> u64 {
        match (self, promise.lifetime) {
            (Self::Time, Some(lifetime)) => lifetime.unit_ms,
            _ => 1,
        }
    }
}
