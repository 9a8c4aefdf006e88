//! The work that a nightly run had no time for.
//!
//! A nightly run consists of phases, each of which works through a list of named items. The skipped items of
//! all phases wait in one queue, with which the next run starts. Short runs therefore take turns through all
//! the work.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, PartialEq, Eq)]
struct SkippedItem {
    phase: String,
    name: String,
}

/// The skipped items, in the order in which they are due.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredBacklog", into = "StoredBacklog")]
pub struct Backlog(Vec<SkippedItem>);

impl Backlog {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The phases that have skipped items.
    pub fn phases(&self) -> BTreeSet<&str> {
        self.0.iter().map(|item| item.phase.as_str()).collect()
    }

    /// The number of items that `phase` has skipped.
    pub fn skipped(&self, phase: &str) -> usize {
        self.0.iter().filter(|item| item.phase == phase).count()
    }

    pub fn contains(&self, phase: &str, name: &str) -> bool {
        self.0.iter().any(|item| item.phase == phase && item.name == name)
    }

    /// The items that `phase` has skipped, in the order in which they are due.
    pub fn names(&self, phase: &str) -> Vec<&str> {
        self.0.iter().filter(|item| item.phase == phase).map(|item| item.name.as_str()).collect()
    }

    /// The queue, divided wherever the phase changes. Each piece is a phase and the names of its items.
    pub fn by_phase(&self) -> impl Iterator<Item = (&str, Vec<&str>)> {
        let pieces = self.0.chunk_by(|one, next| one.phase == next.phase);
        pieces.map(|items| (items[0].phase.as_str(), items.iter().map(|item| item.name.as_str()).collect()))
    }

    /// Replaces the skipped items of `phase`.
    pub fn set(&mut self, phase: &str, skipped: Vec<String>) {
        self.0.retain(|item| item.phase != phase);
        self.0.extend(skipped.into_iter().map(|name| SkippedItem { phase: phase.to_owned(), name }));
    }

    /// Moves the items that the `previous` run had skipped too to the front, in their previous order.
    pub fn keep_order_of(&mut self, previous: &Self) {
        self.0.sort_by_cached_key(|item| match previous.0.iter().position(|earlier| earlier == item) {
            // The first item had a whole run to itself and did not finish. It must not block the others.
            Some(0) => usize::MAX,
            Some(index) => index,
            None => previous.0.len(),
        });
    }

    /// Appends the items of another shard or run.
    pub fn merge(&mut self, other: Self) {
        for item in other.0 {
            if !self.0.contains(&item) {
                self.0.push(item);
            }
        }
    }
}

/// The released format: the names of the skipped items by phase.
#[derive(Serialize, Deserialize)]
struct StoredBacklog(BTreeMap<String, Vec<String>>);

/// The key of a [`StoredBacklog`] that lists the phase of each item in the queue. Earlier releases ignore it,
/// because they have no such phase. Without it, the phases are due in alphabetical order.
const ORDER: &str = "order";

impl From<Backlog> for StoredBacklog {
    fn from(Backlog(items): Backlog) -> Self {
        let mut stored: BTreeMap<String, Vec<String>> = BTreeMap::new();
        if !items.is_sorted_by_key(|item| &item.phase) {
            stored.insert(ORDER.to_owned(), items.iter().map(|item| item.phase.clone()).collect());
        }
        for SkippedItem { phase, name } in items {
            stored.entry(phase).or_default().push(name);
        }
        Self(stored)
    }
}

impl From<StoredBacklog> for Backlog {
    fn from(StoredBacklog(mut stored): StoredBacklog) -> Self {
        let order = stored.remove(ORDER).unwrap_or_default();
        let mut names: BTreeMap<_, _> =
            stored.into_iter().map(|(phase, names)| (phase, names.into_iter())).collect();
        let mut items = Vec::new();
        for phase in order {
            if let Some(name) = names.get_mut(&phase).and_then(Iterator::next) {
                items.push(SkippedItem { phase, name });
            }
        }
        for (phase, unordered) in names {
            items.extend(unordered.map(|name| SkippedItem { phase: phase.clone(), name }));
        }
        Self(items)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is an item, and its case is its phase.
    fn phase_of(item: char) -> &'static str {
        if item.is_lowercase() { "lower" } else { "capital" }
    }

    /// The items that each of five runs finishes. A run has time for two items, but never for the item `x`.
    fn finished_in_five_runs(items: &str) -> Vec<String> {
        let mut stored = "{}".to_owned();
        let run = |_| {
            let previous: Backlog = serde_json::from_str(&stored).unwrap();
            let due: String = previous.by_phase().flat_map(|(_, names)| names).collect();
            let order = due.chars().chain(items.chars().filter(|item| !due.contains(*item)));
            let finished: String = order.take(2).take_while(|item| *item != 'x').collect();
            let mut backlog = Backlog::default();
            for phase in ["lower", "capital"] {
                let skipped =
                    items.chars().filter(|item| phase_of(*item) == phase && !finished.contains(*item));
                backlog.set(phase, skipped.map(String::from).collect());
            }
            backlog.keep_order_of(&previous);
            stored = serde_json::to_string(&backlog).unwrap();
            finished
        };
        (0..5).map(run).collect()
    }

    #[test]
    fn no_item_is_repeated_before_those_of_all_phases_have_had_their_turn() {
        assert_eq!(finished_in_five_runs("abcDEFG"), ["ab", "cD", "EF", "Ga", "bc"]);
    }

    #[test]
    fn an_item_that_never_fits_does_not_starve_the_others() {
        assert_eq!(finished_in_five_runs("xabC"), ["", "", "ab", "C", ""]);
    }

    #[test]
    fn the_released_format_is_read_and_written_unchanged() {
        let released = r#"{"baselines":["b","a"],"self-test":["c"]}"#;
        let backlog: Backlog = serde_json::from_str(released).unwrap();
        assert_eq!(
            Vec::from_iter(backlog.by_phase()),
            [("baselines", vec!["b", "a"]), ("self-test", vec!["c"])]
        );
        assert_eq!(serde_json::to_string(&backlog).unwrap(), released);
    }
}
