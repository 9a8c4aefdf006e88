//! Opens and closes connections. A connection is open while both ends are ready, until either end crashes or
//! closes it, or a fault drops it.
//!
//! Two nodes can have several links, and each link carries at most one connection at a time.
//!
//! When a connection closes, each of its frames is lost exactly once, whether it was in flight or held by a
//! stalled channel.

use super::Network;
use super::frame::{Frame, LinkGeneration};
use super::link::Link;
use crate::ledger::loss::LossCause;
use crate::plan::{LinkFault, LinkPlan};
use crate::sorted::SharedSort;
use crate::units::{NodeId, SimTime};

/// A connection, as one end sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connection {
    /// The other end.
    pub peer: NodeId,
    /// The number of its link among those between the two nodes.
    pub number: u8,
    /// Distinguishes it from other connections between the two nodes.
    pub generation: LinkGeneration,
    /// The number of channels.
    pub channels: u8,
}

impl Connection {
    /// Returns the peer, and the connection as the peer sees it. `node` is this end.
    #[must_use]
    pub fn other_end(self, node: NodeId) -> (NodeId, Self) {
        let is_loopback = node == self.peer;
        let generation = self.generation.at_other_end(is_loopback);
        (self.peer, Self { peer: node, generation, ..self })
    }
}

/// The connections and frames that a crash ends.
#[derive(Clone, Debug, Default)]
pub struct Closed {
    /// The connections, as the crashed node saw them, sorted by peer.
    pub connections: Vec<Connection>,
    /// Each frame that was in flight or held, with the cause of its loss, in send order. Duplicates are
    /// omitted.
    pub lost: Vec<(Frame, LossCause)>,
}

impl Link {
    /// The latest connection, as `node` sees it. The two ends of a loopback connection have consecutive
    /// generations, and this returns the end with the lower one.
    fn seen_by(&self, node: NodeId) -> Connection {
        let LinkPlan { a, b, number, channels, .. } = self.plan;
        let peer = if node == a { b } else { a };
        Connection { peer, number, generation: self.generation, channels }
    }

    /// Whether a fault prevents a connection.
    fn has_drop_fault(&self) -> bool {
        self.faults.iter().any(|active| active.fault == LinkFault::DropConnection)
    }
}

impl Network {
    /// Marks a node as ready and connects it to every ready peer, in order of peer.
    ///
    /// # Panics
    /// If the node is already ready.
    pub fn ready(&mut self, node: NodeId) -> Vec<Connection> {
        assert!(!self.ready[node.index()], "{node} is ready already");
        self.ready[node.index()] = true;
        let peer_links = self.peers[node.index()].clone();
        peer_links.into_iter().filter_map(|link| self.connect_automatically(node, link.index)).collect()
    }

    /// Connects all linked nodes that are ready and not connected, unless a fault prevents it. Returns one
    /// end of each new connection, and the connection as that end sees it.
    pub(crate) fn connect_ready(&mut self) -> Vec<(NodeId, Connection)> {
        let links = 0..u32::try_from(self.links.len()).expect("links are bounded by the plan");
        let opened = links.filter_map(|link_index| {
            let node = self.links[link_index as usize].plan.a;
            Some((node, self.connect_automatically(node, link_index)?))
        });
        opened.collect()
    }

    /// Like [`Network::connect_over`], but skips links that connect only on demand.
    fn connect_automatically(&mut self, node: NodeId, link_index: u32) -> Option<Connection> {
        if self.links[link_index as usize].on_demand { None } else { self.connect_over(node, link_index) }
    }

    /// Opens a connection over a link, if both ends are ready, it has none, and no fault prevents it.
    fn connect_over(&mut self, node: NodeId, link_index: u32) -> Option<Connection> {
        let link = &self.links[link_index as usize];
        let LinkPlan { a, b, .. } = link.plan;
        if link.up || link.has_drop_fault() || !self.ready[a.index()] || !self.ready[b.index()] {
            return None;
        }
        let last_generation = self.links_between(a, b).map(|(_, link)| link.generation.0).max().unwrap_or(0);
        let link = &mut self.links[link_index as usize];
        link.up = true;
        // A loopback connection uses two generations, one for each end.
        let increment = if link.is_loop() { 2 } else { 1 };
        link.generation = LinkGeneration(last_generation + increment);
        Some(link.seen_by(node))
    }

    /// Closes the connections of a crashed node, losing the frames in flight or held on them. Does nothing if
    /// the node was not ready.
    pub(crate) fn disconnect_crashed(&mut self, node: NodeId) -> Closed {
        let mut closed = Closed::default();
        let was_ready = std::mem::replace(&mut self.ready[node.index()], false);
        if !was_ready {
            return closed;
        }
        let cause = |frame: &Frame| match frame.sent.from == node {
            true => LossCause::SENDER_CRASH,
            false => LossCause::RECEIVER_CRASH,
        };
        for link in self.peers[node.index()].clone() {
            self.close(link.index, node, &mut closed, cause);
        }
        closed.lost.order_by_key(|(frame, _)| frame.number);
        closed
    }

    /// Closes a link's connection, if it is open, and adds it and its frames to `closed`. `node` is one of
    /// its ends.
    fn close(
        &mut self,
        link_index: u32,
        node: NodeId,
        closed: &mut Closed,
        cause: impl Fn(&Frame) -> LossCause,
    ) {
        let link = &mut self.links[link_index as usize];
        let was_up = std::mem::replace(&mut link.up, false);
        if !was_up {
            return;
        }
        closed.connections.push(link.seen_by(node));
        for direction in &mut link.directions {
            // The next connection must not wait for the transmissions of this one.
            direction.busy_until = SimTime(0);
            // Duplicates are discarded without counting as lost, because their originals were delivered.
            while let Some(slot) = direction.duplicates.front().copied() {
                self.frames.remove(&mut direction.duplicates, slot);
            }
            for channel in &mut direction.channels {
                channel.last_deliver_at = SimTime(0);
                // `chain` lists the channel's frames by their index (`slot`) in `self.frames`.
                while let Some(slot) = channel.chain.front().copied() {
                    let frame = self.frames.remove(&mut channel.chain, slot).frame;
                    let cause = cause(&frame);
                    closed.lost.push((frame, cause));
                }
            }
        }
    }

    /// Closes a connection between running nodes. Returns the frames that were in flight or held, in send
    /// order, or `None` if it was already closed.
    pub fn disconnect(&mut self, node: NodeId, connection: &Connection) -> Option<Vec<(Frame, LossCause)>> {
        let link_index = self.connected_link(node, connection.peer, connection.generation)?;
        let mut closed = Closed::default();
        let cause = self.disconnection_cause(node, connection.peer);
        self.close(link_index, node, &mut closed, |_| cause);
        closed.lost.order_by_key(|(frame, _)| frame.number);
        Some(closed.lost)
    }

    /// Connects two nodes over the first link that has no connection and can have one. Returns the connection
    /// as `node` sees it.
    pub fn connect(&mut self, node: NodeId, peer: NodeId) -> Option<Connection> {
        let links: Vec<u32> = self.links_between(node, peer).map(|(link_index, _)| link_index).collect();
        links.into_iter().find_map(|link_index| self.connect_over(node, link_index))
    }

    /// Adds a link that connects only on request, unless the two nodes are already linked.
    ///
    /// # Panics
    /// If an end of the link is not a node of the network.
    pub(crate) fn on_demand(&mut self, plan: LinkPlan) {
        if !self.are_linked(plan.a, plan.b) {
            self.add(Link { on_demand: true, ..Link::new(plan) });
        }
    }

    /// Why a message is lost if there is no connection from one node to another.
    pub fn disconnection_cause(&self, from: NodeId, to: NodeId) -> LossCause {
        let mut directions = self.links_between(from, to).flat_map(|(_, link)| &link.directions);
        if !self.ready[from.index()] {
            LossCause::NOT_READY
        } else if !self.ready[to.index()] {
            LossCause::RECEIVER_NOT_READY
        } else if directions.any(|direction| direction.conditions.partition) {
            LossCause::PARTITION
        } else {
            LossCause::CONNECTION_CLOSED
        }
    }

    /// Whether a fault cuts either direction of a link between two nodes, or keeps them from being connected.
    pub fn is_cut(&self, node: NodeId, peer: NodeId) -> bool {
        // A fast path: if either node has no fault on any of its links, none is between them.
        if self.fault_counts[node.index()] == 0 || self.fault_counts[peer.index()] == 0 {
            return false;
        }
        self.links_between(node, peer).any(|(_, link)| {
            link.has_drop_fault() || link.directions.iter().any(|direction| direction.conditions.partition)
        })
    }

    /// The open connections between two nodes, as `from` sees them, in order of link number.
    pub fn connections(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = Connection> + '_ {
        self.links_between(from, to).filter(|(_, link)| link.up).map(move |(_, link)| link.seen_by(from))
    }
}
