//! Keeps the packets that each node accepted last. A crash is most likely to make the node forget these, so
//! an attacker replays them afterwards.

use crate::plan::{FaultKind, Plan};
use crate::sorted::SortedMap;
use crate::units::NodeId;
use std::collections::VecDeque;

/// The last `capacity` accepted packets of each node. The protection chooses the packet type `T`.
pub struct RecentlyAccepted<T> {
    capacity: usize,
    packets: SortedMap<NodeId, VecDeque<T>>,
}

impl<T> Default for RecentlyAccepted<T> {
    fn default() -> Self {
        Self { capacity: 0, packets: SortedMap::new() }
    }
}

impl<T: Clone> RecentlyAccepted<T> {
    /// Keeps packets only for the nodes that the plan crashes.
    pub fn new(plan: &Plan) -> Self {
        let capacity = plan.crashes.recent_replays as usize;
        let mut packets = SortedMap::new();
        for fault in &plan.faults {
            if let FaultKind::Crash { node, .. } = fault.kind
                && capacity > 0
            {
                packets.insert(node, VecDeque::new());
            }
        }
        Self { capacity, packets }
    }

    /// Adds a packet, evicting the oldest if necessary. `make_packet` is called only if the node's packets
    /// are kept.
    pub fn record(&mut self, node: NodeId, make_packet: impl FnOnce() -> T) {
        let Some(packets) = self.packets.get_mut(&node) else { return };
        if packets.len() == self.capacity {
            packets.pop_front();
        }
        packets.push_back(make_packet());
    }

    /// A node's packets, oldest first.
    pub fn packets_of(&self, node: NodeId) -> Vec<T> {
        self.packets.get(&node).into_iter().flatten().cloned().collect()
    }
}
