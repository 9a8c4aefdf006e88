//! Shrinks a failing sequence by removing steps and lowering values.

use crate::promise::Promise;
use crate::run::{run, Failure, Make, Step};
use crate::Item;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The budget for shrinking, in items offered.
const MAX_OFFERS: usize = 100_000;

/// Runs sequences that might fail in the same way.
pub(crate) struct Shrinker<'a, 'm, 'f> {
    promise: &'a Promise,
    make: &'a Make<'m, 'f>,
    /// Attempts per candidate. More than one if the filter is nondeterministic.
    tries: usize,
    offers: usize,
    best: Failure,
}

/// The number of runs used to measure how reliably a sequence fails.
pub(crate) const TRIES: usize = 20;

/// Returns the shrunk failure and the number of runs, out of [`TRIES`], that reproduce it.
pub(crate) fn shrink(promise: &Promise, make: &Make<'_, '_>, found: Failure) -> (Failure, usize) {
    let failing = |failure: &Failure| {
        let steps = steps_of(failure);
        (0..TRIES).filter(|_| run(promise, make, &steps).is_err()).count()
    };
    let tries = if failing(&found) == TRIES { 1 } else { TRIES };
    let mut search = Shrinker { promise, make, tries, offers: 0, best: found };
    while search.remove_steps() | search.lower() {}
    let times = failing(&search.best);
    (search.best, times)
}

/// The steps of a failure, without their expected answers.
fn steps_of(failure: &Failure) -> Vec<Step> {
    failure.steps.iter().map(|(step, _)| *step).collect()
}

impl Shrinker<'_, '_, '_> {
    /// Adopts the candidate if it fails in the same way.
    fn try_adopt(&mut self, steps: &[Step]) -> bool {
        for _ in 0..self.tries {
            self.offers += steps.len();
            if self.offers > MAX_OFFERS {
                return false;
            }
            match run(self.promise, self.make, steps) {
                Err(failure) if failure.wrong.is_like(&self.best.wrong) => {
                    self.best = failure;
                    return true;
                }
                _ => {}
            }
        }
        false
    }

    /// Removes chunks of steps from the end, doubling the chunk after each success. Returns whether any were removed.
    fn remove_steps(&mut self) -> bool {
        let before = self.best.steps.len();
        let mut end = before;
        let mut length = 1;
        while end > 0 {
            let start = end.saturating_sub(length);
            let mut steps = steps_of(&self.best);
            steps.drain(start..end);
            if self.try_adopt(&steps) {
                end = start.min(self.best.steps.len());
                length *= 2;
            } else if length > 1 {
                length /= 2;
            } else {
                end = start;
            }
        }
        self.best.steps.len() < before
    }

    /// Lowers positions, epochs, times and senders without reordering them. Returns whether any changed.
    fn lower(&mut self) -> bool {
        let start_ms = self.promise.start_ms();
        let unit_ms = self.promise.lifetime.map_or(1, |lifetime| lifetime.unit_ms);
        let positions = self.lower_column(Column::Position, self.promise.first, 1);
        let epochs = self.lower_column(Column::Epoch, 0, 1);
        let times = self.lower_column(Column::Time, start_ms, unit_ms);
        let senders = self.lower_column(Column::Sender, 0, 1);
        senders || positions || epochs || times || self.renumber()
    }

    /// Renumbers items in order of arrival, which works if the filter ignores the order of numbers.
    fn renumber(&mut self) -> bool {
        let mut seen = Vec::new();
        let steps = self.with_items(|_, item| {
            let index = seen.iter().position(|known| *known == item.position).unwrap_or(seen.len());
            if index == seen.len() {
                seen.push(item.position);
            }
            self.promise.moved(item, self.promise.first + index as u64)
        });
        steps != steps_of(&self.best) && self.try_adopt(&steps)
    }

    /// Moves each value towards the next lower one in multiples of `unit`, alone or together with all higher values.
    fn lower_column(&mut self, column: Column, least: u64, unit: u64) -> bool {
        let mut values = self.values(column);
        let mut index = 0;
        let mut changed = false;
        while let Some(value) = values.get(index).copied() {
            let below = if index == 0 { least } else { values[index - 1] };
            let distance = value.saturating_sub(below) / unit;
            // Times may merge, but distinct messages must stay distinct.
            let mut by = if index > 0 && column != Column::Time { distance - 1 } else { distance };
            while by > 0
                && !self.try_adopt(&self.lowered(column, value..=u64::MAX, by * unit))
                && !self.try_adopt(&self.lowered(column, value..=value, by * unit))
            {
                by /= 2;
            }
            if by > 0 {
                values = self.values(column);
                changed = true;
            } else {
                index += 1;
            }
        }
        changed
    }

    /// The distinct values of a column, sorted.
    fn values(&self, column: Column) -> Vec<u64> {
        let mut values = BTreeSet::new();
        self.with_values(column, |value| {
            values.insert(value);
            value
        });
        values.into_iter().collect()
    }

    fn lowered(&self, column: Column, moved: RangeInclusive<u64>, by: u64) -> Vec<Step> {
        self.with_values(column, |value| if moved.contains(&value) { value - by } else { value })
    }

    /// The best sequence with one column mapped.
    fn with_values(&self, column: Column, mut other: impl FnMut(u64) -> u64) -> Vec<Step> {
        self.with_items(|sender, item| match column {
            Column::Sender => {
                *sender = other((*sender).into()) as u32;
                item
            }
            Column::Position => self.promise.moved(item, other(item.position)),
            Column::Epoch => Item { epoch: other(item.epoch.into()) as u32, ..item },
            Column::Time => Item { issued_ms: other(item.issued_ms), now_ms: other(item.now_ms), ..item },
        })
    }

    fn with_items(&self, mut other: impl FnMut(&mut u32, Item) -> Item) -> Vec<Step> {
        let mut steps = steps_of(&self.best);
        for step in &mut steps {
            if let Step::Offer(sender, item) = step {
                *item = other(sender, *item);
            }
        }
        steps
    }
}

/// A field of an offer that the shrinker lowers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Column {
    Sender,
    Position,
    Epoch,
    Time,
}
