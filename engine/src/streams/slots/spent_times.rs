//! Counts each introducer's spent streams without visiting them.
//!
//! Spent streams stay in the table until admissions retire them, but count against no share. A new stream or connection
//! needs these counts, which the lazy [`SpentIndex`](super::SpentIndex) could only give by a scan.

use crate::streams::record::Introducer;
use crate::units::WallMs;
use std::collections::{BTreeMap, VecDeque};

/// The spent times of the streams of each introducer that has any.
#[derive(Debug, Default)]
pub struct SpentTimes(BTreeMap<Introducer, Times>);

#[derive(Debug, Default)]
struct Times {
    /// A new time is usually the latest, and a retired one the earliest.
    sorted: VecDeque<WallMs>,
    /// Each new stream asks about all introducers, of which few have changed since the previous one.
    latest_split: Option<Split>,
}

/// How one reading of the clock divides the streams of an introducer.
#[derive(Clone, Copy, Debug)]
struct Split {
    at: WallMs,
    spent_streams: usize,
    next_spent: Option<WallMs>,
}

impl Times {
    fn split(&self, now: WallMs) -> Split {
        if let Some(split) = self.latest_split
            && split.at <= now
            && split.next_spent.is_none_or(|next| now <= next)
        {
            return split;
        }
        let spent_streams = self.sorted.partition_point(|time| now > *time);
        Split { at: now, spent_streams, next_spent: self.sorted.get(spent_streams).copied() }
    }

    fn change(&mut self) -> &mut VecDeque<WallMs> {
        self.latest_split = None;
        &mut self.sorted
    }
}

impl SpentTimes {
    pub fn insert(&mut self, introducer: Introducer, spent: WallMs) {
        let times = self.0.entry(introducer).or_default().change();
        times.insert(times.partition_point(|time| *time <= spent), spent);
    }

    pub fn remove(&mut self, introducer: Introducer, spent: WallMs) {
        let times = self.0.get_mut(&introducer).expect("the introducer has a stream").change();
        let removed = times.remove(times.partition_point(|time| *time < spent));
        assert_eq!(removed, Some(spent), "a stream is listed under its spent time");
        if times.is_empty() {
            self.0.remove(&introducer);
        }
    }

    pub fn replace(&mut self, introducer: Introducer, old: WallMs, new: WallMs) {
        if old != new {
            self.insert(introducer, new);
            self.remove(introducer, old);
        }
    }

    /// The earliest time of the streams that are not spent at `now`. It remembers the splits for later calls.
    pub fn next_spent(&mut self, now: WallMs) -> Option<WallMs> {
        let next_of = |times: &mut Times| times.latest_split.insert(times.split(now)).next_spent;
        self.0.values_mut().filter_map(next_of).min()
    }

    /// The introducers that have spent streams at `now`, each with their number.
    pub fn count_spent(&self, now: WallMs) -> impl Iterator<Item = (Introducer, usize)> {
        let counts =
            self.0.iter().map(move |(introducer, times)| (*introducer, times.split(now).spent_streams));
        counts.filter(|(_, spent_streams)| *spent_streams > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_counts_after_its_current_spent_time() {
        let mut times = SpentTimes::default();
        for spent in [30, 10, 10, 10] {
            times.insert(Introducer::Own, WallMs(spent));
        }
        times.replace(Introducer::Own, WallMs(10), WallMs(20));
        assert_eq!(times.count_spent(WallMs(10)).count(), 0);
        for (now, spent_streams) in [(11, 2), (20, 2), (21, 3), (31, 4), (11, 2)] {
            assert!(times.count_spent(WallMs(now)).eq([(Introducer::Own, spent_streams)]));
        }
        assert_eq!(times.next_spent(WallMs(11)), Some(WallMs(20)));
        times.insert(Introducer::Own, WallMs(15));
        assert_eq!(times.next_spent(WallMs(11)), Some(WallMs(15)));
    }
}
