//! The load on each group of nodes, and on the links between two groups.

use crate::figures::LimitUse;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Shares of the measured time are in thousandths.
pub const PER_MILLE: u64 = 1_000;

/// Each share and each peak is the highest of any node of the group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupUse {
    /// Its place in the order of the scenario's groups.
    pub rank: u64,
    pub nodes: u64,
    pub cores: u64,
    /// The deliveries to its nodes in the measured time.
    pub received: u64,
    /// The index of the node that has the highest share of any kind, and that share.
    pub busiest: u64,
    pub(crate) busiest_share: u64,
    pub processor: u64,
    pub disk: u64,
    /// `None` if none of its links has a limited bandwidth.
    pub link: Option<u64>,
    /// By gauge.
    pub peaks: BTreeMap<&'static str, LimitUse>,
}

impl GroupUse {
    /// Records that its node `index` has used this share of something.
    pub(crate) fn consider(&mut self, index: u64, share: u64) {
        if (share, Reverse(index)) > (self.busiest_share, Reverse(self.busiest)) {
            self.busiest = index;
            self.busiest_share = share;
        }
    }

    /// The gauge that came closest to its limit, or the first of several.
    pub fn fullest(&self) -> Option<(&'static str, LimitUse)> {
        let gauges = self.peaks.iter().map(|(gauge, used)| (*gauge, *used));
        gauges.min_by(|(_, left), (_, right)| right.cmp_share_used(left))
    }

    fn add(&mut self, other: Self) {
        self.rank = self.rank.max(other.rank);
        self.nodes = self.nodes.max(other.nodes);
        self.cores = self.cores.max(other.cores);
        self.received += other.received;
        self.consider(other.busiest, other.busiest_share);
        self.processor = self.processor.max(other.processor);
        self.disk = self.disk.max(other.disk);
        self.link = self.link.max(other.link);
        for (gauge, used) in other.peaks {
            self.peaks.entry(gauge).or_insert(used).keep_fuller(used);
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkUse {
    pub links: u64,
    /// Those sent in the measured time, in both directions.
    pub frames: u64,
    /// The share of the busiest direction of any of them. `None` if none has a limited bandwidth.
    pub busiest: Option<u64>,
}

/// Only plans whose nodes have groups measure it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NetworkUse {
    pub groups: BTreeMap<&'static str, GroupUse>,
    /// By the two groups, in alphabetical order.
    pub links: BTreeMap<[&'static str; 2], LinkUse>,
}

impl NetworkUse {
    pub(super) fn add(&mut self, other: Self) {
        for (name, group) in other.groups {
            self.groups.entry(name).or_default().add(group);
        }
        for (ends, used) in other.links {
            let total = self.links.entry(ends).or_default();
            total.links = total.links.max(used.links);
            total.frames += used.frames;
            total.busiest = total.busiest.max(used.busiest);
        }
    }

    pub(crate) fn links_mut(&mut self, one: &'static str, other: &'static str) -> &mut LinkUse {
        self.links.entry([one.min(other), one.max(other)]).or_default()
    }

    /// The groups in the order of the scenario.
    pub fn in_order(&self) -> Vec<(&'static str, &GroupUse)> {
        let by_rank = self.groups.iter().map(|(name, group)| ((group.rank, *name), group));
        BTreeMap::from_iter(by_rank).into_iter().map(|((_, name), group)| (name, group)).collect()
    }

    /// The group in which a gauge has its highest peak, unless all groups have the same.
    pub fn group_with_peak(&self, gauge: &str) -> Option<&'static str> {
        let peak = |group: &GroupUse| group.peaks.get(gauge).map_or(0, |used| used.most);
        let (name, highest) = self.in_order().into_iter().min_by_key(|(_, group)| Reverse(peak(group)))?;
        self.groups.values().any(|group| peak(group) < peak(highest)).then_some(name)
    }
}
