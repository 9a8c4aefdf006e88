//! Connections: up while both ends live and are ready, closed when either dies, closes them, or a fault tears them down.
//!
//! Promise: what was in flight on a connection is lost with it, each frame once; the next one is another generation.

use super::Network;
use super::frame::{Frame, LinkGeneration};
use super::link::Link;
use crate::ledger::loss::LossCause;
use crate::plan::{LinkFault, LinkPlan};
use crate::units::{NodeId, SimTime};

/// A connection, as one end sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connection {
    /// The other end.
    pub peer: NodeId,
    /// Which of the links between the two it is made over.
    pub number: u8,
    /// Which connection of the two.
    pub generation: LinkGeneration,
    /// Channels of its pool.
    pub channels: u8,
}

impl Connection {
    /// Its other end, and how that sees it, `node` being this one.
    #[must_use]
    pub fn other_end(self, node: NodeId) -> (NodeId, Self) {
        let generation = self.generation.at_other_end(node == self.peer);
        (self.peer, Self { peer: node, generation, ..self })
    }
}

/// What a death closes.
#[derive(Clone, Debug, Default)]
pub struct Closed {
    /// Connections, as the dead end saw them, in order of peers.
    pub connections: Vec<Connection>,
    /// Frames in flight and held, each exactly once, in order of sending, and why each is lost; second deliveries are no
    /// loss.
    pub lost: Vec<(Frame, LossCause)>,
}

impl Link {
    /// Its last connection, as `node` sees it; the first end where both are that node.
    fn seen_by(&self, node: NodeId) -> Connection {
        let LinkPlan { a, b, number, channels, .. } = self.plan;
        let peer = if node == a { b } else { a };
        Connection { peer, number, generation: self.generation, channels }
    }

    /// Whether a fault keeps the two from being connected.
    fn is_torn_down(&self) -> bool {
        self.faults.iter().any(|active| active.fault == LinkFault::DropConnection)
    }
}

impl Network {
    /// The node's engines are open: connections with every ready peer are made, in order of peers.
    ///
    /// # Panics
    /// When the node is ready already.
    pub fn ready(&mut self, node: NodeId) -> Vec<Connection> {
        assert!(!self.ready[node.index()], "{node} is ready already");
        self.ready[node.index()] = true;
        let links = self.peers[node.index()].clone();
        links.into_iter().filter_map(|(_, index)| self.connect_unasked(node, index)).collect()
    }

    /// Connects every two nodes that are linked, ready and not connected, unless a fault keeps them apart: each new
    /// connection with one of its ends, as that end sees it.
    pub fn connect_ready(&mut self) -> Vec<(NodeId, Connection)> {
        let links = 0..u32::try_from(self.links.len()).expect("links are bounded by the plan");
        let made = links.filter_map(|index| {
            let node = self.links[index as usize].plan.a;
            Some((node, self.connect_unasked(node, index)?))
        });
        made.collect()
    }

    /// A connection is made over a link, if that needs nobody to ask for it.
    fn connect_unasked(&mut self, node: NodeId, index: u32) -> Option<Connection> {
        if self.links[index as usize].on_demand { None } else { self.connect_over(node, index) }
    }

    /// A connection is made over a link, if both ends are ready, none stands, and no fault keeps them apart.
    fn connect_over(&mut self, node: NodeId, index: u32) -> Option<Connection> {
        let link = &self.links[index as usize];
        let LinkPlan { a, b, .. } = link.plan;
        if link.up || link.is_torn_down() || !self.ready[a.index()] || !self.ready[b.index()] {
            return None;
        }
        let last = self.between(a, b).map(|(_, link)| link.generation.0).max();
        let link = &mut self.links[index as usize];
        link.up = true;
        link.generation = LinkGeneration(last.unwrap_or(0) + if link.is_loop() { 2 } else { 1 });
        Some(link.seen_by(node))
    }

    /// The node's life has ended: its connections close, and what was in flight and held on them is lost. Nothing closes
    /// when the node was not ready.
    pub fn die(&mut self, node: NodeId) -> Closed {
        let mut closed = Closed::default();
        if !std::mem::replace(&mut self.ready[node.index()], false) {
            return closed;
        }
        let cause = |frame: &Frame| match frame.sent.from == node {
            true => LossCause::SENDER_CRASH,
            false => LossCause::RECEIVER_CRASH,
        };
        for (_, index) in self.peers[node.index()].clone() {
            self.close(index, node, &mut closed, cause);
        }
        closed.lost.sort_unstable_by_key(|(frame, _)| frame.number);
        closed
    }

    /// The connection of a link closes, if it stands; `node` is one of its ends.
    fn close(&mut self, index: u32, node: NodeId, closed: &mut Closed, cause: impl Fn(&Frame) -> LossCause) {
        let link = &mut self.links[index as usize];
        if !std::mem::replace(&mut link.up, false) {
            return;
        }
        closed.connections.push(link.seen_by(node));
        for direction in &mut link.directions {
            direction.busy_until = SimTime(0);
            while let Some(slot) = direction.duplicates.front().copied() {
                self.frames.remove(&mut direction.duplicates, slot);
            }
            for channel in &mut direction.channels {
                channel.last_deliver_at = SimTime(0);
                while let Some(slot) = channel.chain.front().copied() {
                    let frame = self.frames.remove(&mut channel.chain, slot).frame;
                    let cause = cause(&frame);
                    closed.lost.push((frame, cause));
                }
            }
        }
    }

    /// A connection is closed while both ends live: gives what was in flight and held on it, in order of sending; `None`
    /// when it does not stand any more.
    pub fn disconnect(&mut self, node: NodeId, connection: &Connection) -> Option<Vec<(Frame, LossCause)>> {
        let index = self.standing(node, connection.peer, connection.generation)?;
        let mut closed = Closed::default();
        let cause = self.disconnection_cause(node, connection.peer);
        self.close(index, node, &mut closed, |_| cause);
        closed.lost.sort_unstable_by_key(|(frame, _)| frame.number);
        Some(closed.lost)
    }

    /// A connection between two nodes is made over the first link that has none and can have one; as the first node sees it.
    pub fn connect(&mut self, node: NodeId, peer: NodeId) -> Option<Connection> {
        let links: Vec<u32> = self.between(node, peer).map(|(index, _)| index).collect();
        links.into_iter().find_map(|index| self.connect_over(node, index))
    }

    /// There is a link between two nodes from now on, that connections are made over one by one.
    ///
    /// # Panics
    /// When `plan` is no link of the network's nodes.
    pub fn on_demand(&mut self, plan: LinkPlan) {
        if !self.are_linked(plan.a, plan.b) {
            self.add(Link { on_demand: true, ..Link::new(plan) });
        }
    }

    /// Why a message is lost if there is no connection from one node to another.
    pub fn disconnection_cause(&self, from: NodeId, to: NodeId) -> LossCause {
        let mut directions = self.between(from, to).flat_map(|(_, link)| &link.directions);
        if !self.ready[from.index()] {
            LossCause::NOT_READY
        } else if !self.ready[to.index()] {
            LossCause::RECEIVER_NOT_READY
        } else if directions.any(|direction| direction.effective.partition) {
            LossCause::PARTITION
        } else {
            LossCause::CONNECTION_CLOSED
        }
    }

    /// Whether a fault cuts either direction of a link between two nodes, or keeps them from being connected.
    pub fn is_cut(&self, one: NodeId, other: NodeId) -> bool {
        self.faults_at[one.index()] > 0
            && self.faults_at[other.index()] > 0
            && self.between(one, other).any(|(_, link)| {
                link.is_torn_down() || link.directions.iter().any(|direction| direction.effective.partition)
            })
    }

    /// The connections that stand between two nodes, as the first sees them, in order of their links.
    pub fn connections(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = Connection> + '_ {
        self.between(from, to).filter(|(_, link)| link.up).map(move |(_, link)| link.seen_by(from))
    }
}
