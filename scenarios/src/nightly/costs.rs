//! Orders the scenarios of a nightly run by their estimated cost, and predicts whether a long one can finish.
//!
//! The cost of a scenario is the number of simulated events in its baseline.

use crate::process::clock::Instant;
use std::time::Duration;

/// A scenario's work in one phase.
#[derive(Clone)]
pub struct Item {
    /// The scenario's index among the targets of the nightly run.
    pub target: usize,
    pub name: String,
    /// The number of events in its baseline's runs, if it has one.
    pub events: Option<u64>,
    /// The number of runs that have these events.
    pub runs: u64,
}

/// Work with fewer events takes a few seconds at most, so starting it never wastes much time.
const LONG_EVENTS: u64 = 400_000;

impl Item {
    /// Whether the item could take the time of many others.
    pub fn is_long(&self) -> bool {
        self.events.is_some_and(|events| events >= LONG_EVENTS)
    }
}

/// Puts the cheapest items first. One without a baseline counts as the most expensive.
pub fn sort_by_cost(items: &mut [Item]) {
    items.sort_by_key(|item| item.events.unwrap_or(u64::MAX));
}

/// The speed of this machine, as the time that a number of simulated events took on one of its `jobs` workers.
#[derive(Clone, Copy, Default)]
pub struct Pace {
    pub time: Duration,
    pub events: u64,
    pub jobs: usize,
}

impl Pace {
    /// Leaves out the long items that will probably not finish by `deadline`.
    pub fn that_fit(self, mut items: Vec<Item>, deadline: Instant) -> Vec<Item> {
        let time_left = deadline.saturating_duration_since(Instant::now());
        items.retain(|item| self.allows(item, time_left));
        items
    }

    /// What remains of `time_left` after those of `items` that can finish in it.
    pub fn spare_time(self, items: &[Item], time_left: Duration) -> Duration {
        let fitting = items.iter().filter(|item| self.allows(item, time_left));
        time_left.saturating_sub(self.time_for(fitting).unwrap_or_default())
    }

    /// Whether to start `item`. A long item that would be stopped halfway wastes time that other work can
    /// use. If no event has been measured yet, every item is allowed.
    fn allows(self, item: &Item, time_left: Duration) -> bool {
        !item.is_long() || self.time_for([item]).is_none_or(|expected| expected <= time_left)
    }

    /// The expected time of `items`, unless no event has been measured yet.
    pub fn time_for<'i>(self, items: impl IntoIterator<Item = &'i Item>) -> Option<Duration> {
        let mut all_events = 0;
        let mut longest_run = 0;
        for item in items {
            let events = u128::from(item.events.unwrap_or(0));
            all_events += events;
            longest_run = longest_run.max(events / u128::from(item.runs.max(1)));
        }
        // One run cannot use several workers.
        let events = longest_run.max(all_events / self.jobs as u128);
        let expected_ns = (events * self.time.as_nanos()).checked_div(self.events.into())?;
        Some(Duration::from_nanos(expected_ns.try_into().unwrap_or(u64::MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(name: &str, events: Option<u64>) -> Item {
        Item { target: 0, name: name.to_owned(), events, runs: 1 }
    }

    #[test]
    fn cheap_items_come_first_and_those_without_a_baseline_last() {
        let mut items = [item("file", None), item("costly", Some(90)), item("cheap", Some(1))];
        sort_by_cost(&mut items);
        assert_eq!(items.map(|item| item.name), ["cheap", "costly", "file"]);
    }

    #[test]
    fn a_long_item_starts_only_if_it_can_finish() {
        // At 100,000 events per second, "week" takes 70 seconds, however many workers there are.
        let pace = Pace { time: Duration::from_secs(10), events: 1_000_000, jobs: 32 };
        let week = item("week", Some(7_000_000));
        assert!(pace.allows(&week, Duration::from_secs(70)));
        assert!(!pace.allows(&week, Duration::from_secs(69)));
        assert!(pace.allows(&item("cheap", Some(1_000)), Duration::ZERO));
    }

    #[test]
    fn time_is_set_aside_only_for_an_item_that_can_finish() {
        let pace = Pace { time: Duration::from_secs(10), events: 1_000_000, jobs: 2 };
        let week = [item("week", Some(7_000_000))];
        let spare_s = |items, left_s| pace.spare_time(items, Duration::from_secs(left_s)).as_secs();
        assert_eq!([spare_s(&week, 100), spare_s(&week, 69), spare_s(&[], 100)], [30, 69, 100]);
    }
}
