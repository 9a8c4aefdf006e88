//! Sums the stages of delivered messages by their latency, so that the typical and the slowest can be selected at the
//! end of a run without a record of each.

use crate::figures::ByName;
use crate::outcome::measurements::{GroupTotal, Stage, StageTimes, StageTotals, TimeSpent};
use std::collections::BTreeMap;
use std::ops::Range;

/// Latencies that agree in this many leading bits share a bucket. They differ by less than 2 %.
const SIGNIFICANT_BITS: u32 = 7;

/// The ranks of each group, in percent.
const TYPICAL: Range<u64> = 40..60;
const SLOWEST: Range<u64> = 99..100;

#[derive(Clone, Copy, Default)]
struct Sums {
    messages: u64,
    ns: [u128; Stage::COUNT],
}

/// By class, and then by the lowest latency of each bucket.
#[derive(Default)]
pub(crate) struct Groups(ByName<BTreeMap<u64, Box<Sums>>>);

impl Groups {
    pub fn add(&mut self, class: &'static str, times: StageTimes) {
        let latency_ns = times.total_ns();
        let shift = (u64::BITS - latency_ns.leading_zeros()).saturating_sub(SIGNIFICANT_BITS);
        for class in [TimeSpent::ALL_CLASSES, class] {
            let sums = self.0.entry(class).or_default().entry(latency_ns >> shift << shift).or_default();
            sums.messages += 1;
            sums.ns.iter_mut().zip(times.0).for_each(|(sum, ns)| *sum += u128::from(ns));
        }
    }

    pub fn totals(&self) -> BTreeMap<&'static str, StageTotals> {
        let totals =
            |buckets| StageTotals { typical: select(buckets, TYPICAL), slowest: select(buckets, SLOWEST) };
        self.0.iter().map(|(class, buckets)| (*class, totals(buckets))).collect()
    }
}

/// The sums of the messages with these ranks, which are at least one. A bucket at an edge contributes in proportion.
fn select(buckets: &BTreeMap<u64, Box<Sums>>, percent: Range<u64>) -> GroupTotal {
    let messages: u64 = buckets.values().map(|sums| sums.messages).sum();
    let ranks = messages * percent.start / 100..(messages * percent.end).div_ceil(100);
    let mut selected_ns = [0; Stage::COUNT];
    let mut rank = 0;
    for sums in buckets.values() {
        let taken = (rank + sums.messages).min(ranks.end).saturating_sub(rank.max(ranks.start));
        rank += sums.messages;
        for (sum, ns) in selected_ns.iter_mut().zip(sums.ns) {
            *sum += ns * u128::from(taken) / u128::from(sums.messages);
        }
    }
    let us = selected_ns.map(|ns: u128| u64::try_from(ns / 1_000).unwrap_or(u64::MAX));
    GroupTotal { messages: ranks.end - ranks.start, us }
}
