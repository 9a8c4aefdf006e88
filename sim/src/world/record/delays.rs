//! Records until when faults have delayed a node's work or a link's frames.

use crate::units::{NodeId, SimTime};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(in crate::world) struct NodeDelays {
    until: Option<SimTime>,
    /// Disk operations in flight that a fault has struck. Their end is not known yet.
    struck_operations: u32,
}

impl NodeDelays {
    pub fn extend(&mut self, until: SimTime) {
        self.until = self.until.max(Some(until));
    }

    pub const fn start_operation(&mut self) {
        self.struck_operations += 1;
    }

    pub fn end_operation(&mut self, now: SimTime) {
        self.struck_operations -= 1;
        self.extend(now);
    }

    /// The crash ends all work in progress.
    pub fn crash(&mut self, now: SimTime) {
        *self = Self { until: Some(now), struck_operations: 0 };
    }

    pub const fn until(&self) -> Option<SimTime> {
        if self.struck_operations > 0 { Some(SimTime(u64::MAX)) } else { self.until }
    }
}

/// By pair of nodes, the lower one first.
#[derive(Debug, Default)]
pub(crate) struct LinkDelays(BTreeMap<(NodeId, NodeId), SimTime>);

impl LinkDelays {
    pub fn extend(&mut self, a: NodeId, b: NodeId, until: SimTime) {
        let known = self.0.entry((a.min(b), a.max(b))).or_default();
        *known = until.max(*known);
    }

    pub fn until(&self, a: NodeId, b: NodeId) -> Option<SimTime> {
        self.0.get(&(a.min(b), a.max(b))).copied()
    }
}
