//! The simulated network: links, the connections over them, and frames in flight.
//!
//! Each frame is either delivered once (twice if duplicated) or lost once with one cause. An ordered channel
//! never reorders. Each frame has its own random key (its *identity*), from which its latency, loss and
//! duplication are derived, so removing one message does not change them for any other. A node's cost depends
//! on its own links, not on the size of the network.
//!
//! The network schedules nothing itself. It returns the time of each delivery, and the world calls it again
//! then.
//!
//! This file stores the links and finds those between two nodes. `transmission` sends and delivers frames,
//! `connection` opens and closes connections, `fault` applies link faults, and `signal` carries flow control.

mod connection;
mod fault;
mod frame;
mod link;
mod signal;
#[cfg(test)]
mod tests;
mod transmission;

pub use connection::Connection;
pub use frame::{
    Frame, FrameHandle, FrameMetadata, LinkGeneration, Outgoing, REPLAYED, ReturnPath, Scheduled,
};
#[cfg(test)]
pub use signal::IDLE_TIMEOUT_NS;
pub use signal::{RETRY_NS, Signal, SignalArrival, SignalKind, UnnoticedClose};
#[cfg(test)]
pub use transmission::MAX_FRAMES_PER_DIRECTION;
pub use transmission::{Delivery, Sent};

use crate::plan::LinkPlan;
use crate::random::RandomSource;
use crate::sorted::SortedMap;
use crate::units::{FaultId, NodeId};
use frame::Frames;
use link::Link;

/// An entry in a node's list of links.
#[derive(Clone, Debug)]
struct PeerLink {
    peer: NodeId,
    /// Its number among the links to that peer.
    number: u8,
    /// Its index in [`Network::links`].
    index: u32,
}

/// All links and all frames in flight.
#[derive(Debug)]
pub struct Network {
    random: RandomSource,
    links: Vec<Link>,
    /// For each node, its links in order of peers and numbers.
    peers: Vec<Vec<PeerLink>>,
    /// Whether each node has finished starting and can be connected.
    ready: Vec<bool>,
    frames: Frames,
    next_frame_number: u64,
    /// The links that each fault touches.
    faults: SortedMap<FaultId, Vec<u32>>,
    /// For each node, the number of active faults on its links. If it is zero, no fault can have cut them, so
    /// they need not be inspected.
    fault_counts: Vec<u32>,
    /// Whether links that are added get no loss, jitter or duplication.
    is_perfect: bool,
}

impl Network {
    /// Creates the network of a plan with `nodes` nodes. None is ready or connected yet.
    pub fn new(seed: u64, nodes: usize, plan: &[LinkPlan]) -> Self {
        let mut network = Self {
            random: RandomSource::new(seed),
            links: Vec::with_capacity(plan.len()),
            peers: vec![Vec::new(); nodes],
            ready: vec![false; nodes],
            frames: Frames::new(),
            next_frame_number: 0,
            faults: SortedMap::new(),
            fault_counts: vec![0; nodes],
            is_perfect: false,
        };
        plan.iter().for_each(|link| network.add(Link::new(link.clone())));
        network
    }

    /// Ends the ordinary loss, jitter and duplication of all links. Frames in flight are not affected.
    pub(in crate::world) fn make_perfect(&mut self) {
        self.is_perfect = true;
        self.links.iter_mut().for_each(Link::make_perfect);
    }

    fn add(&mut self, mut link: Link) {
        if self.is_perfect {
            link.make_perfect();
        }
        let LinkPlan { a, b, number, .. } = link.plan;
        assert!(a <= b, "the ends of a link are in order");
        let index = u32::try_from(self.links.len()).expect("links are bounded by the plan");
        for (node, peer) in [(a, b), (b, a)] {
            let links = &mut self.peers[node.index()];
            // A loopback link is listed once, not once per end.
            if let Err(position) =
                links.binary_search_by_key(&(peer, number), |link| (link.peer, link.number))
            {
                links.insert(position, PeerLink { peer, number, index });
            }
        }
        self.links.push(link);
    }

    /// The receiver of a frame in flight, or `None` if the handle is stale.
    pub fn receiver(&self, handle: FrameHandle) -> Option<NodeId> {
        self.outgoing(handle).map(|sent| sent.to)
    }

    pub(in crate::world) fn outgoing(&self, handle: FrameHandle) -> Option<&Outgoing> {
        self.frames.find(handle).map(|slot| &self.frames.at(slot).frame.sent)
    }

    /// Whether there is a link between two nodes.
    pub(crate) fn are_linked(&self, node: NodeId, peer: NodeId) -> bool {
        self.links_between(node, peer).next().is_some()
    }

    /// The links between two nodes in order of number, each with its index in `links`.
    fn links_between(&self, node: NodeId, peer: NodeId) -> impl Iterator<Item = (u32, &Link)> + '_ {
        let links = &self.peers[node.index()];
        let first = links.partition_point(|link| link.peer < peer);
        let links = links[first..].iter().take_while(move |link| link.peer == peer);
        links.map(|link| (link.index, &self.links[link.index as usize]))
    }

    /// The index of the link with the open connection that `node` knows by this generation.
    fn connected_link(&self, node: NodeId, peer: NodeId, generation: LinkGeneration) -> Option<u32> {
        self.links_between(node, peer).find(|(_, link)| link.is_open(generation)).map(|(index, _)| index)
    }
}
