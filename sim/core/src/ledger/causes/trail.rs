//! Where a message has been, and which faults it has met there.

use super::Causes;
use crate::ledger::spans::{Lifetime, PeriodId, Periods, Site};
use crate::units::{Lane, NodeId, Route, SimTime};
use smallvec::SmallVec;

/// A link that a message has used.
#[derive(Clone, Copy)]
pub struct Hop {
    pub from: NodeId,
    pub to: NodeId,
    channel: u8,
    /// When its first frame left.
    pub sent_at: SimTime,
    /// An `Option` would add 8 bytes to each undelivered message.
    has_arrived: bool,
    arrived_at: SimTime,
}

impl Hop {
    /// When its first frame arrived.
    pub(super) fn arrived_at(&self) -> Option<SimTime> {
        self.has_arrived.then_some(self.arrived_at)
    }
}

pub struct Trail {
    /// When the workload meant to send it. A paused sender [gets it later](Self::handed_over_at).
    pub offered_at: SimTime,
    pub sender: NodeId,
    pub receiver: NodeId,
    pub lane: Lane,
    pub hops: SmallVec<Hop, 1>,
    /// Whether carriers hold it until its receiver fetches it.
    pub is_mail: bool,
}

impl Causes {
    /// Records that a sender gets a message now that was due at `offered_at`.
    pub fn record_late_handover(&mut self, sender: NodeId, offered_at: SimTime) {
        let now = self.now;
        let overdue = &mut self.node_mut(sender).overdue;
        let earlier = overdue.pop_if(|wait| wait.end == now);
        overdue.push(earlier.map_or(offered_at, |wait| wait.start.min(offered_at))..now);
    }
}

impl Trail {
    pub const fn route(&self) -> Route {
        Route { from: self.sender, to: self.receiver, lane: self.lane }
    }

    pub fn new(offered_at: SimTime, sender: NodeId, receiver: NodeId, lane: Lane) -> Self {
        Self { offered_at, sender, receiver, lane, hops: SmallVec::new(), is_mail: false }
    }

    /// When its sender got it. Storing that would add 8 bytes to each undelivered message.
    pub fn handed_over_at(&self, causes: &Causes) -> SimTime {
        let mut waits = causes.node(self.sender).overdue.iter();
        waits.rfind(|wait| wait.contains(&self.offered_at)).map_or(self.offered_at, |wait| wait.end)
    }

    pub fn send(&mut self, now: SimTime, from: NodeId, to: NodeId, channel: u8) {
        if !self.hops.iter().any(|hop| hop.from == from && hop.to == to) {
            self.hops.push(Hop { from, to, channel, sent_at: now, has_arrived: false, arrived_at: now });
        }
    }

    pub fn arrive(&mut self, now: SimTime, node: NodeId) {
        if let Some(hop) = self.hops.iter_mut().rfind(|hop| hop.to == node)
            && !hop.has_arrived
        {
            hop.has_arrived = true;
            hop.arrived_at = now;
        }
    }

    /// The faults that the message has met so far. Every message depends on the server.
    pub fn met(&self, causes: &Causes) -> Periods {
        let mut met = Periods::new();
        let handed_over_at = self.handed_over_at(causes);
        let mut visit = |site, sender, channel| {
            let since = if site == Site::Node(self.sender) { self.offered_at } else { handed_over_at };
            causes.spans.visit(site, since, |id, period| {
                if period.struck_at.is_some() && period.applies_to(sender, channel) && !met.contains(&id) {
                    met.push(id);
                }
            });
        };
        let relays = self.hops.iter().map(|hop| hop.to).filter(|node| *node != self.receiver);
        for node in [self.sender, self.receiver].into_iter().chain(causes.server).chain(relays) {
            visit(Site::Node(node), self.sender, None);
        }
        if self.is_mail {
            visit(Site::Inbox(self.receiver), self.sender, None);
        }
        if self.hops.is_empty() {
            visit(Site::link(self.sender, self.receiver), self.sender, None);
        }
        for hop in &self.hops {
            visit(Site::link(hop.from, hop.to), hop.from, Some(hop.channel));
        }
        met
    }

    /// What a restart has erased, or what a flood or damage has left, can fail a message long afterwards.
    pub fn lingering(&self, causes: &Causes) -> impl Iterator<Item = PeriodId> {
        [self.sender, self.receiver].into_iter().chain(causes.server).flat_map(|node| {
            let is_flood = |id: &PeriodId| causes.spans.get(*id).lifetime == Lifetime::Flood;
            let floods = causes.spans.latest_at(Site::Node(node)).filter(is_flood);
            floods.chain(causes.node(node).stop).chain(causes.node(node).latest_damage)
        })
    }
}
