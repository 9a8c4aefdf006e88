//! The members of the ring in one run: who is there, what each believes, which connections they keep, and which way messages
//! go.
//!
//! Promise: a member routes by its own view and its own connections alone; nobody knows of a change before a connection
//! fails, a member says so, or a maintenance pass finds it. A connection is admitted and retired at both ends at once, and
//! stands for as long as either end wants it and neither fails. A leave without a word looks like a crash to everybody; one
//! with hand-off is known to every connected peer at once, and the node goes on handling what is under way for
//! [`LEAVES_AFTER_US`]. A hand-off comes as late as the plan says, whatever its giver is by then, and only to a member that is
//! there; it takes what its giver has of it at that time.

use super::prelude::*;
use crate::plan::{Death, Dice};
use crate::protections::streams::ring::{View, next_hop};
use crate::world::Status;
use groundhog_engine::units::MonotonicNs;
use std::collections::BTreeSet;

/// How long a member that said that it leaves stays, for what is under way to it.
const LEAVES_AFTER_US: u64 = 1_000_000;

/// One node, as the ring knows it.
#[derive(Debug, Default)]
pub(super) struct Member {
    /// Whether it can be reached now: ready, and not about to leave.
    pub present: bool,
    /// What it believes.
    pub view: View,
    /// The change up to which it has looked.
    seen: u64,
    /// The peers that it has a connection of the ring to.
    connected: BTreeSet<NodeId>,
}

impl World {
    fn member(&self, node: NodeId) -> &Member {
        &self.streams().nodes[node.index()].member
    }

    fn member_mut(&mut self, node: NodeId) -> &mut Member {
        &mut self.of_node(node).member
    }

    /// Opens a connection for a first contact, unless one stands. Whether one stands then.
    pub(super) fn contact(&mut self, node: NodeId, peer: NodeId) -> bool {
        if self.member(node).present && self.member(peer).present && !self.network.is_cut(node, peer) {
            self.admit_connection(node, peer);
        }
        self.connection(node, peer).is_some()
    }

    /// Admits a connection, unless one stands or an end has no slot left for it. Two that the plan does not link get a link
    /// as the ring's template has it.
    fn admit_connection(&mut self, node: NodeId, peer: NodeId) {
        let plan = &self.streams().plan;
        let Some(ring) = &plan.ring else { return };
        let most = usize::from(plan.config.slot_limits().slots);
        let has_slot = |end: NodeId| self.member(end).connected.len() < most;
        if self.connection(node, peer).is_some() || !has_slot(node) || !has_slot(peer) {
            return;
        }
        let ends = (node.min(peer), node.max(peer));
        if !plan.links.iter().any(|link| (link.a, link.b) == ends) {
            let link = ring.links.link(plan.seed, node, peer);
            self.network.on_demand(link);
        }
        if self.connect(node, peer).is_some() {
            self.member_mut(node).connected.insert(peer);
            self.member_mut(peer).connected.insert(node);
        }
    }

    /// Two members have no connection any more.
    pub(super) fn members_disconnected(&mut self, node: NodeId, peer: NodeId) {
        self.member_mut(node).connected.remove(&peer);
        self.member_mut(peer).connected.remove(&node);
    }

    /// A connection has failed, or is given up: it is retired, and neither end believes in the other any more.
    fn lose_peer(&mut self, node: NodeId, peer: NodeId) {
        self.retire_connection(node, peer);
        self.member_mut(node).view.drop_member(peer);
        self.member_mut(peer).view.drop_member(node);
    }

    /// Every connection of a node has failed, or is given up.
    pub(super) fn lose_all_peers(&mut self, node: NodeId) {
        for peer in self.member(node).connected.clone() {
            self.lose_peer(node, peer);
        }
    }

    fn schedule_pass(&mut self, node: NodeId, life: Life, in_ns: u64) {
        let now = self.now();
        let clock = &self.nodes[node.index()].clock;
        let deadline = MonotonicNs(clock.monotonic_now(now).0.saturating_add(in_ns));
        // A machine that is paused when its engines open is one whose clock stands: it looks when it goes on.
        let at = clock.monotonic_reaches(now, deadline).unwrap_or_else(|| now.plus_ns(in_ns));
        self.later(at, Some(node), Due::Maintain { node, life });
    }

    /// A member's maintenance pass, by its own clock. One that has nothing new to see costs a comparison.
    pub(super) fn maintain(&mut self, node: NodeId, life: Life) {
        let Kept { plan, changes_of_ring, .. } = self.streams();
        let Some(ring) = &plan.ring else { return };
        let Member { present, seen, .. } = *self.member(node);
        let looks = present && seen != *changes_of_ring;
        self.schedule_pass(node, life, ring.maintenance_ms * 1_000_000);
        if looks {
            self.look_around(node);
        }
        if self.can_be_reached(node) {
            self.drain_at_maintenance(node);
        }
    }

    /// The member asks the members that it can reach, renews its view, and admits and retires connections accordingly.
    fn look_around(&mut self, node: NodeId) {
        let mut view = std::mem::take(&mut self.member_mut(node).view);
        let (Kept { plan, order, nodes, changes_of_ring, .. }, network) = (self.streams(), &self.network);
        let successors = plan.ring.as_ref().map_or(0, |ring| ring.successors.into());
        view.refresh(order, node, successors, |peer| {
            nodes[peer.index()].member.present && !network.is_cut(node, peer)
        });
        let (peers, seen) = (view.peers().to_vec(), *changes_of_ring);
        let member = self.member_mut(node);
        (member.view, member.seen) = (view, seen);
        for peer in member.connected.clone() {
            let (member, other) = (self.member(node), self.member(peer));
            let is_wanted = !other.present || member.view.holds(peer) || other.view.holds(node);
            if self.network.is_cut(node, peer) {
                self.lose_peer(node, peer);
            } else if !is_wanted {
                self.retire_connection(node, peer);
            }
        }
        for peer in peers {
            self.admit_connection(node, peer);
        }
    }

    /// The node becomes a member: it boots.
    pub(super) fn join(&mut self, node: NodeId) {
        if !std::mem::replace(&mut self.of_node(node).belongs, true) {
            self.see(&Seen::Joined { node });
            let now = self.now();
            self.boot_at(now, node);
        }
    }

    /// The node stops being a member.
    pub(super) fn leave(&mut self, node: NodeId, hand_off: bool) {
        if !std::mem::replace(&mut self.of_node(node).belongs, false) {
            return;
        }
        let (life, status) = (self.nodes[node.index()].life, self.nodes[node.index()].status);
        self.see(&Seen::Left { node, life, hand_off });
        match status {
            Status::Down => {}
            Status::Ready if hand_off => self.say_farewell(node, life),
            Status::Ready | Status::Opening => self.die(node, Death::Process, 0),
        }
    }

    /// Every connected peer drops it from its view, and it hands over what it holds.
    fn say_farewell(&mut self, node: NodeId, life: Life) {
        let member = self.member_mut(node);
        member.present = false;
        for peer in member.connected.clone() {
            self.member_mut(peer).view.drop_member(node);
        }
        self.streams_mut().changes_of_ring += 1;
        self.hand_off(node, false);
        let at = self.now().plus_ns(LEAVES_AFTER_US * 1_000);
        self.later(at, Some(node), Due::Gone { node, life });
    }

    /// The node's engines are open: it finds its place, and looks after it from now on.
    pub(super) fn enter_ring(&mut self, node: NodeId) {
        let (seed, life) = (self.streams().plan.seed, self.nodes[node.index()].life);
        let Some(ring) = &self.streams().plan.ring else { return };
        let period_ns = ring.maintenance_ms * 1_000_000;
        self.member_mut(node).present = true;
        self.streams_mut().changes_of_ring += 1;
        self.look_around(node);
        self.hand_off(node, true);
        // The first pass of a life is somewhere in the first period, so that members do not all look at once.
        let place = u64::from(node.0) << 32 | u64::from(life.0);
        self.schedule_pass(node, life, Dice::new(seed, "maintenance phase", place).below(period_ns));
    }

    /// The node's life has ended: its connections have failed, which its peers see at once.
    pub(super) fn fall_off_ring(&mut self, node: NodeId) {
        self.lose_all_peers(node);
        let member = self.member_mut(node);
        member.present = false;
        member.view = View::default();
        self.streams_mut().changes_of_ring += 1;
    }

    /// What a member answers for begins to go over to its first successor, as it leaves with a word; or, as it joins, from
    /// that to the member.
    fn hand_off(&mut self, node: NodeId, joins: bool) {
        let Some(ring) = &self.streams().plan.ring else { return };
        let Some(successor) = self.member(node).view.successors().first().copied() else { return };
        let (from, to) = if joins { (successor, node) } else { (node, successor) };
        let at = self.now().plus_ns(ring.hand_off_ms * 1_000_000);
        self.later(at, None, Due::HandOff { from, to });
    }

    /// It has come.
    pub(super) fn handed_off(&mut self, from: NodeId, to: NodeId) {
        if self.member(to).present {
            let mails = self.hand_mail_over(from, to);
            self.see(&Seen::HandedOff { from, to, mails });
        }
    }

    /// Where a member sends what is for another: straight to it where a connection stands, else to the connected member that
    /// is nearest before it.
    pub(super) fn hop_towards(&self, node: NodeId, to: NodeId) -> Option<NodeId> {
        let direct = self.connection(node, to).map(|_| to);
        direct.or_else(|| {
            let Kept { order, nodes, .. } = self.streams();
            let connected = nodes[node.index()].member.connected.iter().copied();
            // Who said that it leaves relays nothing any more.
            let candidates = connected.filter(|peer| nodes[peer.index()].member.present);
            next_hop(order, node, order.position(to), candidates)
        })
    }

    /// The next hop of a message that has taken `hops` so far.
    ///
    /// # Errors
    /// Why there is none.
    pub(super) fn next_hop(
        &mut self,
        node: NodeId,
        message: Option<MessageId>,
        to: NodeId,
        hops: u8,
    ) -> Result<NodeId, LossCause> {
        let next = self.hop_towards(node, to).ok_or(LossCause::NO_ROUTE)?;
        let Kept { plan, changes_of_ring, .. } = self.streams();
        if hops >= plan.ring.as_ref().map_or(0, |ring| ring.hop_budget) {
            return Err(LossCause::HOP_BUDGET);
        }
        let stale = self.member(node).seen != *changes_of_ring;
        self.see(&Seen::Routed { message, node, next, hops: hops + 1, stale });
        Ok(next)
    }
}
