//! What changes in runs without one kind of fault.

use super::add_each;
use crate::figures::add_counts;
use std::collections::BTreeMap;

/// The messages that are slower in one run than in another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Delays {
    /// Their number.
    pub messages: u64,
    /// The largest difference of one of them.
    pub longest_ns: u64,
}

impl Delays {
    fn add(&mut self, other: Self) {
        self.messages += other.messages;
        self.longest_ns = self.longest_ns.max(other.longest_ns);
    }
}

/// The sums over one or more runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RemovalTotal {
    /// The falls and the rises of the refused, lost, unsent, waiting and duplicated messages.
    pub fewer: [u64; 5],
    pub more: [u64; 5],
    pub sooner_ns: u64,
    pub lower_bound_runs: u64,
    pub skipped_runs: u64,
    pub failed_runs: u64,
    pub faster: Delays,
    pub slower: Delays,
    /// For each other kind, or the lockout, the runs in which its recovery was the one that ended sooner.
    pub shortened: BTreeMap<&'static str, u64>,
}

impl RemovalTotal {
    pub fn add(&mut self, other: &Self) {
        add_each(&mut self.fewer, &other.fewer);
        add_each(&mut self.more, &other.more);
        self.sooner_ns = self.sooner_ns.max(other.sooner_ns);
        self.lower_bound_runs += other.lower_bound_runs;
        self.skipped_runs += other.skipped_runs;
        self.failed_runs += other.failed_runs;
        self.faster.add(other.faster);
        self.slower.add(other.slower);
        add_counts(&mut self.shortened, &other.shortened);
    }
}
