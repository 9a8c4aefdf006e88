//! The work that a nightly run had no time for. The next run starts each phase with it.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The names of the skipped items of each phase, in the order in which they are due.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backlog(BTreeMap<String, Vec<String>>);

impl Backlog {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Moves the skipped items of `phase` to the front. The others keep their order.
    pub fn prioritise<T>(&self, phase: &str, items: &mut [T], name: impl Fn(&T) -> String) {
        let Some(skipped) = self.0.get(phase) else { return };
        items.sort_by_cached_key(|item| {
            let name = name(item);
            skipped.iter().position(|skipped| *skipped == name).unwrap_or(usize::MAX)
        });
    }

    /// Records the items of `phase` that are left out of `total`, in the order in which they would have run.
    pub fn set(&mut self, phase: &str, mut skipped: Vec<String>, total: usize) {
        if skipped.is_empty() {
            self.0.remove(phase);
            return;
        }
        // An item that takes longer than the whole phase must not block the others forever.
        if skipped.len() == total {
            skipped.rotate_left(1);
        }
        self.0.insert(phase.to_owned(), skipped);
    }

    /// Appends the items of another shard or run.
    pub fn merge(&mut self, other: Self) {
        for (phase, skipped) in other.0 {
            let known = self.0.entry(phase).or_default();
            for name in skipped {
                if !known.contains(&name) {
                    known.push(name);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The items that each of four runs finishes in two units of time. The item `x` takes three units.
    fn finished(items: &str) -> Vec<String> {
        let mut backlog = Backlog::default();
        let run = |_| {
            let mut order: Vec<char> = items.chars().collect();
            backlog.prioritise("phase", &mut order, char::to_string);
            let done: String = order.iter().take(2).take_while(|item| **item != 'x').collect();
            backlog.set("phase", order[done.len()..].iter().map(char::to_string).collect(), order.len());
            done
        };
        (0..4).map(run).collect()
    }

    #[test]
    fn short_runs_take_turns_through_all_items() {
        assert_eq!(finished("abcde"), ["ab", "cd", "ea", "bc"]);
    }

    #[test]
    fn an_item_that_never_fits_does_not_starve_the_others() {
        assert_eq!(finished("xabc"), ["", "ab", "c", ""]);
    }
}
