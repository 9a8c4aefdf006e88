//! Ring membership, connections between members, and routing.
//!
//! A member is *present* from when it is ready until it crashes or announces its departure. A periodic
//! *maintenance pass* refreshes its view.
//!
//! A *hand-off* moves held mail to the member that becomes responsible for it: from the successor to a node
//! that joins, or from a node that leaves to its successor. It runs after the planned delay, and only if the
//! member that takes over the mail is still present.
//!
//! A member routes using only its own view and connections. It learns of a change when a connection fails, a
//! peer announces its departure, or a maintenance pass finds it. A connection opens and closes at both ends
//! at once, and stays open while either end wants it.
//!
//! An unannounced departure looks like a crash. After an announced one, the node handles frames in flight for
//! [`LEAVES_AFTER_US`].

use super::prelude::*;
use crate::event::loss;
use crate::model::LacksSlot;
use crate::ring::{View, next_hop as closest_preceding_peer};
use groundhog_core::metrics::Site;
use groundhog_core::plan::Dice;
use groundhog_engine::units::MonotonicNs;

/// How long a member keeps running after it announces its departure.
const LEAVES_AFTER_US: u64 = 1_000_000;

#[derive(Clone, Copy)]
enum MembershipChange {
    Join,
    Leave,
}

#[derive(Debug, Default)]
pub(super) struct Member {
    /// Whether it is ready and has not announced its departure. A partition does not change this.
    pub present: bool,
    /// The members that it knows.
    pub view: View,
    /// The value of `RunState::ring_changes` when the view was last refreshed. That counter rises whenever
    /// reachability changes anywhere in the run. While the two are equal, the view is up to date and a
    /// maintenance pass need not refresh it.
    changes_seen: u64,
    /// The peers that it has a ring connection to.
    connected: SortedSet<NodeId>,
}

impl StreamsWorld<'_> {
    fn member(&self, node: NodeId) -> &Member {
        &self.streams().nodes[node.index()].member
    }

    fn member_mut(&mut self, node: NodeId) -> &mut Member {
        &mut self.node_state(node).member
    }

    /// Opens a connection if there is none and the nodes can reach each other. Returns whether the nodes are
    /// connected.
    pub(super) fn try_connect(&mut self, node: NodeId, peer: NodeId) -> bool {
        if self.member(node).present && self.member(peer).present && !self.network().is_cut(node, peer) {
            self.connect_if_slots_are_free(node, peer);
        }
        self.connection(node, peer).is_some()
    }

    /// Connects two nodes if both have a free slot. If the plan lists no link between them, one is generated
    /// from the ring's link settings.
    fn connect_if_slots_are_free(&mut self, node: NodeId, peer: NodeId) {
        let plan = &self.streams().plan;
        let Some(ring) = &plan.ring else { return };
        let max_slots = usize::from(plan.config.slot_limits().slots);
        let has_slot = |end: NodeId| self.member(end).connected.len() < max_slots;
        if self.connection(node, peer).is_some() {
            return;
        }
        if !has_slot(node) || !has_slot(peer) {
            return self.observe(node, &LacksSlot(true));
        }
        let ends = (node.min(peer), node.max(peer));
        if !plan.links.iter().any(|link| (link.a, link.b) == ends) {
            let link = ring.links.link(plan.seed, node, peer);
            self.add_link(link);
        }
        if self.connect(node, peer).is_some() {
            self.member_mut(node).connected.insert(peer);
            self.member_mut(peer).connected.insert(node);
        }
    }

    /// Records that two members are no longer connected.
    pub(super) fn members_disconnected(&mut self, node: NodeId, peer: NodeId) {
        self.member_mut(node).connected.remove(&peer);
        self.member_mut(peer).connected.remove(&node);
    }

    /// Closes a connection with `retire_connection`, and also removes each end from the other's view.
    fn lose_peer(&mut self, node: NodeId, peer: NodeId) {
        self.retire_connection(node, peer);
        self.member_mut(node).view.drop_member(peer);
        self.member_mut(peer).view.drop_member(node);
    }

    /// Disconnects a node from all its peers.
    pub(super) fn lose_all_peers(&mut self, node: NodeId) {
        for peer in self.member(node).connected.clone() {
            self.lose_peer(node, peer);
        }
    }

    /// Schedules a maintenance pass of the boot `life`, after `delay_ns` by the node's own clock.
    fn schedule_maintenance(&mut self, node: NodeId, life: Life, delay_ns: u64) {
        let now = self.now();
        let clock = self.clock(node);
        let deadline = MonotonicNs(clock.monotonic_now(now).0.saturating_add(delay_ns));
        // A paused clock cannot predict when it reaches the deadline, so the delay then counts in true time.
        // The event names `node`, so the world holds it back for as long as that machine is paused.
        let at = clock.monotonic_reaches(now, deadline).unwrap_or_else(|| now.plus_ns(delay_ns));
        self.schedule_event(at, Some(node), ScheduledEvent::Maintain { node, life });
    }

    /// Runs a maintenance pass and schedules the next one by the member's own clock.
    pub(super) fn maintain(&mut self, node: NodeId, life: Life) {
        let RunState { plan, ring_changes, .. } = self.streams();
        let Some(ring) = &plan.ring else { return };
        let Member { present, changes_seen, .. } = *self.member(node);
        let is_stale = present && changes_seen != *ring_changes;
        self.schedule_maintenance(node, life, self.slowed_period_ns(ring.maintenance_ms * 1_000_000));
        if is_stale {
            self.refresh_view(node);
        }
        // A present member also fetches any mail that waits for it in the relay inbox. On a ring,
        // `can_be_reached` is the same as `present`.
        if self.can_be_reached(node) {
            self.drain_at_maintenance(node);
        }
    }

    /// Rebuilds a member's view from the present members that no partition cuts it off from, and opens and
    /// closes connections to match.
    fn refresh_view(&mut self, node: NodeId) {
        // Take the view out, so that the rest of the state can be borrowed while it is refreshed.
        let mut view = std::mem::take(&mut self.member_mut(node).view);
        let RunState { plan, ring_order, nodes, ring_changes, .. } = self.streams();
        let network = self.network();
        let successor_count = plan.ring.as_ref().map_or(0, |ring| ring.successors.into());
        view.refresh(ring_order, node, successor_count, |peer| {
            nodes[peer.index()].member.present && !network.is_cut(node, peer)
        });
        let wanted_peers = view.peers().to_vec();
        let changes_seen = *ring_changes;
        let member = self.member_mut(node);
        member.view = view;
        member.changes_seen = changes_seen;
        for peer in member.connected.clone() {
            if self.network().is_cut(node, peer) {
                self.lose_peer(node, peer);
            } else if !self.is_connection_wanted(node, peer) {
                self.retire_connection(node, peer);
            }
        }
        self.observe(node, &LacksSlot(false));
        for peer in wanted_peers {
            self.connect_if_slots_are_free(node, peer);
        }
    }

    /// Whether `node` keeps its connection to `peer`. It does if either has the other in its view. A leaving
    /// peer also keeps its connections until it stops, for the frames in flight.
    fn is_connection_wanted(&self, node: NodeId, peer: NodeId) -> bool {
        let this_end = self.member(node);
        let peer_end = self.member(peer);
        let is_peer_leaving = !peer_end.present;
        is_peer_leaving || this_end.view.holds(peer) || peer_end.view.holds(node)
    }

    /// Makes the node a member and boots it, unless it is a member already.
    pub(super) fn join(&mut self, node: NodeId) {
        let was_member = std::mem::replace(&mut self.node_state(node).should_run, true);
        self.faults.ineffective.is_current_action = was_member;
        if !was_member {
            self.record_observed(&Observed::Joined { node });
            let now = self.now();
            self.boot_at(now, node);
        }
    }

    /// Removes the node from the ring. With `hand_off`, a ready node announces its departure and hands off
    /// its mail. Otherwise it crashes.
    pub(super) fn leave(&mut self, node: NodeId, hand_off: bool) {
        let was_member = std::mem::replace(&mut self.node_state(node).should_run, false);
        self.faults.ineffective.is_current_action = !was_member;
        if !was_member {
            return;
        }
        let life = self.life(node);
        self.count_attack(super::attacks::DEPARTURE, Site::Node(node));
        self.record_stopping(node, super::attacks::DEPARTURE);
        self.record_observed(&Observed::Left { node, life, hand_off });
        if hand_off && self.is_ready(node) {
            self.announce_departure(node, life);
        } else if self.is_up(node) {
            // The node does not boot again, because `should_run` is now false.
            self.crash_without_downtime(node);
        }
    }

    /// Removes a leaving member from its peers' views and starts its hand-off.
    fn announce_departure(&mut self, node: NodeId, life: Life) {
        let member = self.member_mut(node);
        member.present = false;
        for peer in member.connected.clone() {
            self.member_mut(peer).view.drop_member(node);
        }
        self.streams_mut().ring_changes += 1;
        self.schedule_hand_off(node, MembershipChange::Leave);
        let at = self.now().plus_ns(LEAVES_AFTER_US * 1_000);
        self.schedule_event(at, Some(node), ScheduledEvent::FinishLeaving { node, life });
    }

    /// Adds a ready node to the ring and starts its maintenance passes.
    pub(super) fn enter_ring(&mut self, node: NodeId) {
        let seed = self.streams().plan.seed;
        let life = self.life(node);
        let Some(ring) = &self.streams().plan.ring else { return };
        let period_ns = ring.maintenance_ms * 1_000_000;
        self.member_mut(node).present = true;
        self.streams_mut().ring_changes += 1;
        self.refresh_view(node);
        self.schedule_hand_off(node, MembershipChange::Join);
        // A random phase keeps members from all running their passes at once.
        let node_and_boot = u64::from(node.0) << 32 | u64::from(life.0);
        let phase_ns = Dice::new(seed, "maintenance phase", node_and_boot).below(period_ns);
        self.schedule_maintenance(node, life, phase_ns);
    }

    /// Removes a crashed node from the ring. Its peers notice immediately.
    pub(super) fn remove_from_ring(&mut self, node: NodeId) {
        self.lose_all_peers(node);
        let member = self.member_mut(node);
        member.present = false;
        member.view = View::default();
        self.streams_mut().ring_changes += 1;
    }

    /// Schedules a hand-off: from the node's successor if the node joins, or to the successor if it leaves.
    fn schedule_hand_off(&mut self, node: NodeId, change: MembershipChange) {
        let Some(ring) = &self.streams().plan.ring else { return };
        let Some(successor) = self.member(node).view.successors().first().copied() else { return };
        let (from, to) = match change {
            MembershipChange::Join => (successor, node),
            MembershipChange::Leave => (node, successor),
        };
        let at = self.now().plus_ns(ring.hand_off_ms * 1_000_000);
        self.schedule_event(at, None, ScheduledEvent::HandOff { from, to });
    }

    /// Moves held mail from `from` to `to`, unless `to` is no longer present.
    pub(super) fn run_hand_off(&mut self, from: NodeId, to: NodeId) {
        if self.member(to).present {
            let mails = self.transfer_mail(from, to);
            self.record_observed(&Observed::HandedOff { from, to, mails });
        }
    }

    /// The next hop from `node`: `to` itself if the two are connected, or else the connected peer that most
    /// closely precedes `to` on the ring.
    pub(super) fn hop_towards(&self, node: NodeId, to: NodeId) -> Option<NodeId> {
        if self.connection(node, to).is_some() {
            return Some(to);
        }
        let RunState { ring_order, nodes, .. } = self.streams();
        let connected = nodes[node.index()].member.connected.iter().copied();
        // A leaving member no longer relays.
        let candidates = connected.filter(|peer| nodes[peer.index()].member.present);
        closest_preceding_peer(ring_order, node, ring_order.position(to), candidates)
    }

    /// Selects and records the next hop of a message that has taken `hops` so far, or returns why it is lost.
    pub(super) fn next_hop(
        &mut self,
        node: NodeId,
        message: Option<MessageId>,
        to: NodeId,
        hops: u8,
    ) -> Result<NodeId, LossCause> {
        let next = self.hop_towards(node, to).ok_or(loss::NO_ROUTE)?;
        let RunState { plan, ring_changes, .. } = self.streams();
        if hops >= plan.ring.as_ref().map_or(0, |ring| ring.hop_budget) {
            return Err(loss::HOP_BUDGET);
        }
        let stale = self.member(node).changes_seen != *ring_changes;
        self.record_observed(&Observed::Routed { message, node, next, hops: hops + 1, stale });
        Ok(next)
    }
}
