//! Counts each introducer's spent streams without visiting them.
//!
//! Spent streams stay in the table until admissions retire them, but count against no share. A new stream or connection
//! needs these counts, which the lazy [`SpentIndex`](super::SpentIndex) could only give by a scan.

use crate::streams::record::Introducer;
use crate::units::WallMs;
use std::collections::{BTreeMap, VecDeque};

/// The sorted spent times of the streams of each introducer that has any. A new time is usually the latest, and a
/// retired one the earliest.
#[derive(Debug, Default)]
pub struct SpentTimes(BTreeMap<Introducer, VecDeque<WallMs>>);

impl SpentTimes {
    pub fn insert(&mut self, introducer: Introducer, spent: WallMs) {
        let times = self.0.entry(introducer).or_default();
        times.insert(times.partition_point(|time| *time <= spent), spent);
    }

    pub fn remove(&mut self, introducer: Introducer, spent: WallMs) {
        let times = self.0.get_mut(&introducer).expect("the introducer has a stream");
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

    /// The earliest time of the streams that are not spent at `now`.
    pub fn next_spent(&self, now: WallMs) -> Option<WallMs> {
        self.0
            .values()
            .filter_map(|times| times.get(times.partition_point(|time| now > *time)))
            .min()
            .copied()
    }

    /// The introducers that have spent streams at `now`, each with their number.
    pub fn count_spent(&self, now: WallMs) -> impl Iterator<Item = (Introducer, usize)> {
        let with_spent = self.0.iter().filter(move |(_, times)| now > times[0]);
        with_spent.map(move |(introducer, times)| (*introducer, times.partition_point(|time| now > *time)))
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
        for (now, spent_streams) in [(11, 2), (21, 3), (31, 4)] {
            assert!(times.count_spent(WallMs(now)).eq([(Introducer::Own, spent_streams)]));
        }
    }
}
