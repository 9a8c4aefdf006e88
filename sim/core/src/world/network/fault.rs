//! Starts and ends link faults. Simultaneous faults combine, and none remains after quiescence.
//!
//! When a fault ends, the frames that it slowed or held are rescheduled, never for later than before. A
//! backlog therefore cannot prolong the fault.

use super::Network;
use super::frame::{Frame, Frames, Scheduled};
use super::link::{ActiveFault, Conditions, Direction, Link, MAX_CHANNELS};
use crate::plan::LinkFault;
use crate::sorted::SharedSort;
use crate::units::{FaultId, NodeId, SimTime};

impl Network {
    /// Starts a fault on link `number` between two nodes, or on all their links if it is `None`. With
    /// `one_way`, only `from -> to` is affected. Frames in flight keep their delivery times.
    ///
    /// # Panics
    /// If there is no such link, or the fault is already active.
    pub(crate) fn begin_fault(
        &mut self,
        id: FaultId,
        (from, to): (NodeId, NodeId),
        number: Option<u8>,
        one_way: bool,
        fault: LinkFault,
    ) {
        let selected = self
            .links_between(from, to)
            .filter(|(_, link)| number.is_none_or(|number| number == link.plan.number));
        let link_indices: Vec<u32> = selected.map(|(index, _)| index).collect();
        assert!(!link_indices.is_empty(), "a valid plan has faults only on existing links");
        for index in &link_indices {
            let link = &mut self.links[*index as usize];
            // `side` needs the generation only on a loopback link, whose two ends are the same node.
            let reverse_side = 1 - link.side(from, link.generation);
            let mut affects_side = [true; 2];
            affects_side[reverse_side] = !one_way;
            link.faults.push(ActiveFault { id, affects_side, fault });
            for end in [link.plan.a, link.plan.b] {
                self.fault_counts[end.index()] += 1;
            }
            for side in [0, 1] {
                link.directions[side].conditions = link.compute_conditions(side);
            }
        }
        let previous = self.faults.insert(id, link_indices);
        assert!(previous.is_none(), "a fault begins once");
    }

    /// Ends a fault, if it is active. Returns new delivery times for the frames that it held or slowed, which
    /// the caller must schedule.
    pub(crate) fn end_fault(&mut self, now: SimTime, id: FaultId) -> Vec<Scheduled> {
        let mut scheduled = Vec::new();
        for index in self.faults.remove(&id).unwrap_or_default() {
            let link = &mut self.links[index as usize];
            link.faults.retain(|active| active.id != id);
            for end in [link.plan.a, link.plan.b] {
                self.fault_counts[end.index()] -= 1;
            }
            for side in [0, 1] {
                relax_conditions(link, side, &mut self.frames, now, &mut scheduled);
            }
        }
        scheduled
    }

    /// Whether a fault stalls the receiver of a frame that its transport has already accepted.
    pub(crate) fn is_receiver_stalled(&self, frame: &Frame) -> bool {
        let direction = &self.links[frame.link as usize].directions[frame.side];
        direction.conditions.stalls_receiver(frame.sent.channel)
    }

    /// Whether a fault affects all channels of a link between two nodes.
    pub(in crate::world) fn is_impaired(&self, node: NodeId, peer: NodeId) -> bool {
        if self.fault_counts[node.index()] == 0 {
            return false;
        }
        let affects_one_channel =
            |fault| matches!(fault, LinkFault::StallChannel { .. } | LinkFault::StallReceiver { .. });
        let mut faults = self.links_between(node, peer).flat_map(|(_, link)| &link.faults);
        faults.any(|active| !affects_one_channel(active.fault))
    }

    /// Whether no fault is active and no frame is held.
    pub(crate) fn is_healed(&self) -> bool {
        self.faults.is_empty() && self.links.iter().all(|link| self.is_link_healed(link))
    }

    fn is_link_healed(&self, link: &Link) -> bool {
        let planned = Conditions::from_plan(&link.plan);
        let holds_frames = |direction: &Direction| direction.slots().any(|slot| self.frames.at(slot).held);
        let is_healed = |direction: &Direction| direction.conditions == planned && !holds_frames(direction);
        link.faults.is_empty() && link.directions.iter().all(is_healed)
    }
}

/// Recomputes the conditions of one direction after a fault has ended. Appends the deliveries that are now
/// due earlier to `scheduled`.
fn relax_conditions(
    link: &mut Link,
    side: usize,
    frames: &mut Frames,
    now: SimTime,
    scheduled: &mut Vec<Scheduled>,
) {
    let after = link.compute_conditions(side);
    let direction = &mut link.directions[side];
    let before = std::mem::replace(&mut direction.conditions, after);
    if before.stalled != after.stalled {
        scheduled.extend(release_held(direction, frames, now));
    }
    // Ending a fault cannot slow the link down, so any change makes it faster.
    let is_faster =
        before.delay_ns != after.delay_ns || before.bandwidth_bytes_per_s != after.bandwidth_bytes_per_s;
    if is_faster {
        scheduled.extend(reschedule_in_flight(direction, frames, link.plan.ordered, now));
    }
}

/// Schedules the held frames of channels that are no longer stalled, in send order.
fn release_held(direction: &Direction, frames: &mut Frames, now: SimTime) -> Vec<Scheduled> {
    let mut scheduled = Vec::new();
    for slot in direction.slots() {
        let transit = frames.at_mut(slot);
        if transit.held && !direction.conditions.stalls(transit.frame.sent.channel) {
            transit.held = false;
            transit.deliver_at = now;
            scheduled.push(Scheduled { handle: frames.restamp(slot), deliver_at: now });
        }
    }
    scheduled
}

/// Recomputes the delivery time of each frame in flight with the current bandwidth and delay. A frame that is
/// partly transmitted is timed as if none of it had left yet. No frame becomes due later than before.
fn reschedule_in_flight(
    direction: &mut Direction,
    frames: &mut Frames,
    ordered: bool,
    now: SimTime,
) -> Vec<Scheduled> {
    let conditions = direction.conditions;
    let mut scheduled = Vec::new();
    let mut slots: Vec<u32> = direction.channels.iter().flat_map(|channel| &channel.chain).copied().collect();
    slots.order_by_key(|slot| frames.at(*slot).frame.number);
    let mut busy_until = now;
    let mut last_delivery_by_channel = [SimTime(0); MAX_CHANNELS as usize];
    for slot in slots {
        let transit = frames.at_mut(slot);
        // A frame that has not left the sender yet queues again, in send order, at the current bandwidth.
        if transit.transmitted_at > now {
            let cost_ns = conditions.transmission_ns(transit.frame.sent.bytes.len());
            transit.transmitted_at = transit.transmitted_at.min(busy_until.plus_ns(cost_ns));
            busy_until = transit.transmitted_at;
        }
        let recomputed =
            transit.transmitted_at.plus_ns(transit.latency_ns).plus_ns(conditions.delay_ns).max(now);
        let mut due = recomputed.min(transit.deliver_at);
        let last_delivery = &mut last_delivery_by_channel[usize::from(transit.frame.sent.channel)];
        if ordered {
            // It must not overtake the previous frame of its channel.
            due = due.max(*last_delivery);
        }
        *last_delivery = due;
        if !transit.held && due < transit.deliver_at {
            transit.deliver_at = due;
            scheduled.push(Scheduled { handle: frames.restamp(slot), deliver_at: due });
        }
    }
    direction.busy_until = direction.busy_until.min(busy_until);
    for (channel, last_delivery) in direction.channels.iter_mut().zip(last_delivery_by_channel) {
        channel.last_deliver_at = last_delivery;
    }
    scheduled
}
