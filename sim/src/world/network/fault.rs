//! Faults of links: several at once compose, each ends, and at quiescence nothing is left on.
//!
//! Promise: what a fault slowed or held is scheduled anew when the fault ends, never later than it was due before; so
//! that no fault outlasts its end by a queue.

use super::Network;
use super::frame::{Frame, Frames, Scheduled};
use super::link::{ActiveFault, Direction, Effective, MAX_CHANNELS};
use crate::plan::LinkFault;
use crate::units::{FaultId, NodeId, SimTime};

impl Network {
    /// A fault begins, of the link of this number or of all between two nodes; with `one_way` only `from -> to` is touched.
    /// Frames already on their way keep their times.
    ///
    /// # Panics
    /// When there is no such link, or the fault is on already.
    pub fn begin_fault(
        &mut self,
        id: FaultId,
        (from, to): (NodeId, NodeId),
        number: Option<u8>,
        one_way: bool,
        fault: LinkFault,
    ) {
        let links = self.between(from, to);
        let named = links.filter(|(_, link)| number.is_none_or(|number| number == link.plan.number));
        let links: Vec<u32> = named.map(|(index, _)| index).collect();
        assert!(!links.is_empty(), "a plan is checked: its link faults name links that it has");
        for index in &links {
            let link = &mut self.links[*index as usize];
            let mut touches = [true; 2];
            touches[1 - link.side(from, link.generation)] = !one_way;
            link.faults.push(ActiveFault { id, touches, fault });
            for end in [link.plan.a, link.plan.b] {
                self.faults_at[end.index()] += 1;
            }
            for side in [0, 1] {
                link.directions[side].effective = link.effective(side);
            }
        }
        assert!(self.faults.insert(id, links).is_none(), "a fault begins once");
    }

    /// A fault ends: deliveries that it held or slowed are to be scheduled at the times given. One that is not on ends
    /// without effect.
    pub fn end_fault(&mut self, now: SimTime, id: FaultId) -> Vec<Scheduled> {
        let mut scheduled = Vec::new();
        for index in self.faults.remove(&id).unwrap_or_default() {
            let (link, frames) = (&mut self.links[index as usize], &mut self.frames);
            link.faults.retain(|active| active.id != id);
            for end in [link.plan.a, link.plan.b] {
                self.faults_at[end.index()] -= 1;
            }
            // Both directions come to the faults that are still on. What is due earlier by that is scheduled anew.
            for side in [0, 1] {
                let effective = link.effective(side);
                let direction = &mut link.directions[side];
                let before = std::mem::replace(&mut direction.effective, effective);
                if before.stalled != effective.stalled {
                    scheduled.extend(release_held(direction, frames, now));
                }
                if before.delay_ns != effective.delay_ns
                    || before.bandwidth_bytes_per_s != effective.bandwidth_bytes_per_s
                {
                    scheduled.extend(hasten(direction, frames, link.plan.ordered, now));
                }
            }
        }
        scheduled
    }

    /// Whether the receiver of a frame is stalled behind its transport, which has the frame.
    pub fn is_receiver_stalled(&self, frame: &Frame) -> bool {
        let direction = &self.links[frame.link as usize].directions[frame.side];
        direction.effective.receiver_stalled >> frame.sent.channel & 1 == 1
    }

    /// Whether a fault affects all channels of a link between two nodes.
    pub(in crate::world) fn is_impaired(&self, one: NodeId, other: NodeId) -> bool {
        let is_stall =
            |fault| matches!(fault, LinkFault::StallChannel { .. } | LinkFault::StallReceiver { .. });
        self.faults_at[one.index()] > 0
            && self
                .between(one, other)
                .flat_map(|(_, link)| &link.faults)
                .any(|active| !is_stall(active.fault))
    }

    /// Whether every link is as the plan has it, and nothing is held.
    pub fn is_healed(&self) -> bool {
        self.faults.is_empty()
            && self.links.iter().all(|link| {
                let base = Effective::of_plan(&link.plan);
                link.faults.is_empty()
                    && link.directions.iter().all(|direction| {
                        direction.effective == base
                            && direction.slots().all(|slot| !self.frames.at(slot).held)
                    })
            })
    }
}

/// Schedules what channels that no longer stall held, in order of sending.
fn release_held(direction: &Direction, frames: &mut Frames, now: SimTime) -> Vec<Scheduled> {
    let mut scheduled = Vec::new();
    for slot in direction.slots() {
        let transit = frames.at_mut(slot);
        if transit.held && !direction.effective.stalls(transit.frame.sent.channel) {
            transit.held = false;
            transit.deliver_at = now;
            scheduled.push(Scheduled { handle: frames.restamp(slot), deliver_at: now });
        }
    }
    scheduled
}

/// Works out anew when each frame in flight is due: bytes not yet sent go at the bandwidth of now, a delay that has ended
/// no longer counts. A frame half sent is sent from its start.
fn hasten(direction: &mut Direction, frames: &mut Frames, ordered: bool, now: SimTime) -> Vec<Scheduled> {
    let (effective, mut scheduled) = (direction.effective, Vec::new());
    let mut slots: Vec<u32> = direction.channels.iter().flat_map(|channel| &channel.chain).copied().collect();
    slots.sort_unstable_by_key(|slot| frames.at(*slot).frame.number);
    let mut busy_until = now;
    let mut last = [SimTime(0); MAX_CHANNELS as usize];
    for slot in slots {
        let transit = frames.at_mut(slot);
        if transit.transmitted_at > now {
            let cost_ns = effective.transmission_ns(transit.frame.sent.bytes.len());
            transit.transmitted_at = transit.transmitted_at.min(busy_until.plus_ns(cost_ns));
            busy_until = transit.transmitted_at;
        }
        let due = transit.transmitted_at.plus_ns(transit.latency_ns).plus_ns(effective.delay_ns).max(now);
        let last = &mut last[usize::from(transit.frame.sent.channel)];
        let due = due.min(transit.deliver_at).max(if ordered { *last } else { SimTime(0) });
        *last = due;
        if !transit.held && due < transit.deliver_at {
            transit.deliver_at = due;
            scheduled.push(Scheduled { handle: frames.restamp(slot), deliver_at: due });
        }
    }
    direction.busy_until = direction.busy_until.min(busy_until);
    for (channel, last) in direction.channels.iter_mut().zip(last) {
        channel.last_deliver_at = last;
    }
    scheduled
}
