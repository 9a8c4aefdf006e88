//! Replays the packets that a node has accepted, as soon as the node is idle.
//!
//! [`History`] keeps each sender's first and latest accepted packets. An action of the plan arms a replay of
//! a [`ReplaySelection`] of them, which then waits until the node has no work and is connected to those
//! senders.

use super::respelling::Spelling;
use crate::program::transport;
use crate::program::transport::Transport;
use crate::program::work::{CapturedPacket, Packet, Tampering};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{ActionId, NodeId};
use crate::world::World;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

/// The number of each sender's first packets that are always kept.
const OLDEST_KEPT: usize = 4;

/// The number of packets that are kept for each sender. The largest replay window that is tested has 4,096
/// packets. This leaves room for the packets just beyond its edge and for the `OLDEST_KEPT` first ones.
const CAPACITY: usize = 4_200;

/// A frame's random delay and loss are derived from its route, its number and a salt. A replay has the number
/// of the original, so it needs its own salt to be delayed or lost independently. This value is far from the
/// small salts of the plan's other replays.
const SALT: u64 = 1 << 62;

/// Which of each sender's accepted packets are replayed.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplaySelection {
    /// The number of most recent packets to replay.
    pub latest: u32,
    /// Whether to add the oldest packets, and those at the edges of likely replay windows. The size of the
    /// node's window is unknown, so every power of two is tried.
    #[serde(default)]
    pub older: bool,
    /// Whether the unsigned parts of the packets are altered.
    #[serde(default)]
    pub altered: bool,
    /// How the signatures of HTTP requests are spelled, if not as in the originals.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spelling: Option<Spelling>,
}

impl ReplaySelection {
    /// This many of the most recent packets, unchanged.
    pub const fn latest(latest: u32) -> Self {
        Self { latest, older: false, altered: false, spelling: None }
    }

    /// Indices into a history of `length` packets, oldest first.
    fn indices(self, length: usize) -> SortedSet<usize> {
        let mut indices: SortedSet<usize> = (length.saturating_sub(self.latest as usize)..length).collect();
        if self.older {
            indices.extend(0..length.min(OLDEST_KEPT));
            // A packet's age is the number of packets after it. Add the ages around each window size.
            let windows = (0..=CAPACITY.ilog2()).map(|power| 1_usize << power);
            let ages = windows.flat_map(|window| [window - 1, window, window + 1]);
            indices.extend(ages.filter_map(|age| length.checked_sub(age + 1)));
        }
        indices
    }
}

/// A replay that waits for its target to become idle.
struct ArmedReplay {
    action: ActionId,
    target: NodeId,
    selection: ReplaySelection,
}

/// The packets that each node has accepted, and the replays that wait for them.
#[derive(Default)]
pub(in crate::program) struct History {
    /// Packets are kept only if the plan replays them.
    pub is_enabled: bool,
    /// The accepted packets, by receiver and by the neighbour that can deliver them again.
    accepted: SortedMap<NodeId, SortedMap<NodeId, VecDeque<CapturedPacket>>>,
    armed: Vec<ArmedReplay>,
    /// Whether a restart ends the guarantee, so that the oldest packets of a run may test nothing.
    pub may_forget: bool,
    /// If so, the first new packets that each receiver has accepted from each sender since it lost its state.
    first_since_restart: SortedMap<(NodeId, NodeId), Vec<CapturedPacket>>,
}

impl History {
    /// Remembers a packet that `node` has accepted.
    pub fn record(&mut self, node: NodeId, packet: &Packet) {
        if !self.is_enabled {
            return;
        }
        // Choose the neighbour that will replay the packet. This is normally its original sender. If the
        // packet was addressed to another node, that sender may have no link to this one, so use the
        // neighbour that delivered it.
        let from = if packet.sent.message.to == node { packet.sent.sender } else { packet.from };
        let packets = self.accepted.entry(node).or_default().entry(from).or_default();
        if packets.len() == CAPACITY {
            // Drop the oldest packet apart from those that are always kept.
            packets.remove(OLDEST_KEPT);
        }
        packets.push_back(packet.capture());
        if self.may_forget && packet.in_order {
            let first = self.first_since_restart.entry((node, from)).or_default();
            if first.len() < OLDEST_KEPT {
                first.push(packet.capture());
            }
        }
    }

    pub fn record_crash(&mut self, node: NodeId, is_server: bool) {
        self.first_since_restart.retain(|(receiver, _), _| !is_server && *receiver != node);
    }

    fn packets_by_sender(&self, node: NodeId) -> impl Iterator<Item = (&NodeId, &VecDeque<CapturedPacket>)> {
        self.accepted.get(&node).into_iter().flatten()
    }
}

/// Replays a selection of the packets that `target` has accepted, now or as soon as it is idle.
pub(in crate::program) fn replay_when_idle(
    world: &mut World,
    action: ActionId,
    target: NodeId,
    selection: ReplaySelection,
) {
    world.protection_state_mut::<Transport>().history.armed.push(ArmedReplay { action, target, selection });
    replay_to_idle_nodes(world);
}

/// Carries out the armed replays whose target is idle and connected to all of its senders.
pub(in crate::program) fn replay_to_idle_nodes(world: &mut World) {
    let waiting = std::mem::take(&mut world.protection_state_mut::<Transport>().history.armed);
    for armed in waiting {
        let target = armed.target;
        let transport = world.protection_state::<Transport>();
        let is_connected = transport
            .history
            .packets_by_sender(target)
            .all(|(from, _)| world.connection(*from, target).is_some());
        if is_connected && transport.is_idle(target) && !transport.holds_replays {
            replay(world, armed);
        } else {
            world.protection_state_mut::<Transport>().history.armed.push(armed);
        }
    }
}

fn replay(world: &mut World, armed: ArmedReplay) {
    let ArmedReplay { action, target, selection } = armed;
    let transport = world.protection_state::<Transport>();
    let mut replays = Vec::new();
    for (from, packets) in transport.history.packets_by_sender(target) {
        let mut selected: Vec<_> =
            selection.indices(packets.len()).iter().map(|index| &packets[*index]).collect();
        if selection.older && packets.len() > selection.latest as usize {
            selected
                .extend(transport.history.first_since_restart.get(&(target, *from)).into_iter().flatten());
        }
        for mut packet in selected.into_iter().cloned() {
            if let Some(spelling) = selection.spelling {
                Arc::make_mut(&mut packet.sent).tampering = Some(Tampering::Respelled(spelling));
            }
            replays.push((*from, if selection.altered { transport.altered(packet) } else { packet }));
        }
    }
    for (from, packet) in replays {
        transport::replay(world, from, target, SALT + u64::from(action.0), packet);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_packets_are_the_first_ones_and_those_at_the_edges_of_windows() {
        let latest = ReplaySelection::latest(2);
        assert_eq!(latest.indices(1_000), [998, 999].into());

        // Age 0 is the latest packet. Ages 63 to 65 and 511 to 513 are the edges of windows of 64 and 512.
        // Ages 996 to 999 are the first four packets. The selection must still be small.
        let older = ReplaySelection { older: true, ..latest };
        let ages: SortedSet<usize> = older.indices(1_000).iter().map(|index| 999 - index).collect();
        assert!(SortedSet::from([0, 63, 64, 65, 511, 512, 513, 996, 999]).is_subset(&ages), "{ages:?}");
        assert!(ages.len() < 40, "{ages:?}");
        assert_eq!(older.indices(0), [].into());
    }
}
