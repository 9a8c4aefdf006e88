//! Counts the time for which each link, processor and disk has been busy. The difference of two readings is the part of
//! a wait in which that resource was at work.

use crate::units::{NodeId, SimTime};
use rustc_hash::FxHashMap;

/// A sending node and a receiving node.
pub(crate) type Ends = (NodeId, NodeId);

#[derive(Clone, Copy, Default)]
pub(crate) struct LinkTime {
    /// The time in which one direction transmits, including that from now until `until`.
    pub busy_ns: u64,
    pub until: SimTime,
}

impl LinkTime {
    pub const fn read(self, now: SimTime) -> u64 {
        self.busy_ns - self.until.0.saturating_sub(now.0)
    }
}

#[derive(Clone, Copy, Default)]
pub(super) struct NodeTime {
    /// The time in which any core was busy.
    pub processor_ns: u64,
    /// The time in which a disk call was open, and no core was busy.
    pub disk_ns: u64,
    counted_until: SimTime,
    processor_until: SimTime,
    open_calls: u32,
}

impl NodeTime {
    fn advance(&mut self, now: SimTime) {
        let idle_from = self.processor_until.clamp(self.counted_until, now);
        self.processor_ns += idle_from.0 - self.counted_until.0;
        if self.open_calls > 0 {
            self.disk_ns += now.0 - idle_from.0;
        }
        self.counted_until = now;
    }
}

pub struct BusyTimes {
    nodes: Vec<NodeTime>,
    /// Only the links whose bandwidth has been limited.
    links: FxHashMap<Ends, LinkTime>,
}

impl BusyTimes {
    pub fn new(nodes: usize) -> Self {
        Self { nodes: vec![NodeTime::default(); nodes], links: FxHashMap::default() }
    }

    fn node_at(&mut self, now: SimTime, node: NodeId) -> &mut NodeTime {
        let time = &mut self.nodes[node.index()];
        time.advance(now);
        time
    }

    /// Records when the last queued byte will leave. The end of a fault can make that earlier.
    pub fn set_link(&mut self, now: SimTime, ends: Ends, until: SimTime) {
        if until > now || self.links.contains_key(&ends) {
            let link = self.links.entry(ends).or_default();
            *link = LinkTime { busy_ns: link.read(now) + until.0.saturating_sub(now.0), until };
        }
    }

    /// Records when the last core will be free.
    pub fn set_processor(&mut self, now: SimTime, node: NodeId, until: SimTime) {
        self.node_at(now, node).processor_until = until;
    }

    /// A call can outlast a crash, which has reset the count.
    pub fn add_disk_calls(&mut self, now: SimTime, node: NodeId, change: i32) {
        let time = self.node_at(now, node);
        time.open_calls = time.open_calls.saturating_add_signed(change);
    }

    pub fn crash(&mut self, now: SimTime, node: NodeId) {
        let time = self.node_at(now, node);
        time.processor_until = now;
        time.open_calls = 0;
    }

    pub(super) fn node(&self, now: SimTime, node: NodeId) -> NodeTime {
        let mut time = self.nodes[node.index()];
        time.advance(now);
        time
    }

    pub(super) fn link(&self, ends: Ends) -> LinkTime {
        self.links.get(&ends).copied().unwrap_or_default()
    }
}
