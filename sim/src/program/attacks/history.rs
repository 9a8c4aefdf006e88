//! Replays the packets that a node has accepted, as soon as the node is idle.

use crate::program::transport::{self, Transport};
use crate::program::work::{OnWire, Packet};
use crate::units::{ActionId, NodeId};
use crate::world::World;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The number of each sender's first packets that are always kept.
const OLDEST: usize = 4;

/// The number of packets that are kept for each sender, which covers a window of 4,096.
const CAPACITY: usize = 4_200;

/// Distinguishes the random link behaviour of these replays from that of other frames with the same number.
const SALT: u64 = 1 << 62;

/// Which of each sender's accepted packets are replayed.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Selection {
    /// The number of most recent packets to replay.
    pub latest: u32,
    /// Whether to add the oldest packets, and those at the edge of each window whose size is a power of two.
    #[serde(default)]
    pub older: bool,
    /// Whether the unsigned parts of the packets are altered.
    #[serde(default)]
    pub altered: bool,
}

impl Selection {
    /// Indices into a history of `length` packets, oldest first.
    fn indices(self, length: usize) -> BTreeSet<usize> {
        let mut indices: BTreeSet<usize> = (length.saturating_sub(self.latest as usize)..length).collect();
        if self.older {
            indices.extend(0..length.min(OLDEST));
            let windows = (0..=CAPACITY.ilog2()).map(|power| 1_usize << power);
            let ages = windows.flat_map(|window| [window - 1, window, window + 1]);
            indices.extend(ages.filter_map(|age| length.checked_sub(age + 1)));
        }
        indices
    }
}

#[derive(Default)]
pub(in crate::program) struct History {
    /// Packets are kept only if the plan replays them.
    pub is_kept: bool,
    /// The accepted packets, by receiver and by the neighbour that can deliver them again.
    accepted: BTreeMap<NodeId, BTreeMap<NodeId, VecDeque<OnWire>>>,
    armed: Vec<(ActionId, NodeId, Selection)>,
}

impl History {
    pub fn record(&mut self, node: NodeId, packet: &Packet) {
        if !self.is_kept {
            return;
        }
        let from = if packet.sent.message.to == node { packet.sent.by } else { packet.from };
        let packets = self.accepted.entry(node).or_default().entry(from).or_default();
        if packets.len() == CAPACITY {
            packets.remove(OLDEST);
        }
        packets.push_back(packet.on_wire());
    }

    fn senders(&self, node: NodeId) -> impl Iterator<Item = (&NodeId, &VecDeque<OnWire>)> {
        self.accepted.get(&node).into_iter().flatten()
    }
}

pub(in crate::program) fn arm(world: &mut World, action: ActionId, node: NodeId, selection: Selection) {
    world.protection_state_mut::<Transport>().history.armed.push((action, node, selection));
    replay_to_idle_nodes(world);
}

/// Carries out the armed replays whose target is idle and connected to all of its senders.
pub(in crate::program) fn replay_to_idle_nodes(world: &mut World) {
    for (action, node, selection) in
        std::mem::take(&mut world.protection_state_mut::<Transport>().history.armed)
    {
        let transport = world.protection_state::<Transport>();
        let is_connected =
            transport.history.senders(node).all(|(from, _)| world.connection(*from, node).is_some());
        if is_connected && transport.is_idle(node) {
            replay(world, action, node, selection);
        } else {
            world.protection_state_mut::<Transport>().history.armed.push((action, node, selection));
        }
    }
}

fn replay(world: &mut World, action: ActionId, node: NodeId, selection: Selection) {
    let transport = world.protection_state::<Transport>();
    let mut replays = Vec::new();
    for (from, packets) in transport.history.senders(node) {
        for index in selection.indices(packets.len()) {
            let packet = packets[index].clone();
            replays.push((*from, if selection.altered { transport.altered(packet) } else { packet }));
        }
    }
    for (from, packet) in replays {
        transport::replay(world, (from, node), SALT + u64::from(action.0), packet);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_packets_are_the_first_ones_and_those_at_the_edges_of_windows() {
        let latest = Selection { latest: 2, older: false, altered: false };
        assert_eq!(latest.indices(1_000), [998, 999].into());
        let older = Selection { older: true, ..latest };
        let ages: BTreeSet<usize> = older.indices(1_000).iter().map(|index| 999 - index).collect();
        assert!(ages.is_superset(&[0, 63, 64, 65, 511, 512, 513, 996, 999].into()), "{ages:?}");
        assert!(ages.len() < 40, "{ages:?}");
        assert_eq!(older.indices(0), [].into());
    }
}
