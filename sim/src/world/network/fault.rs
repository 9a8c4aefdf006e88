//! Starts and ends link faults. Simultaneous faults combine, and none remains after quiescence.
//!
//! When a fault ends, the frames that it slowed or held are rescheduled, never for later than before. A
//! backlog therefore cannot prolong the fault.

use super::Network;
use super::frame::{Frame, Frames, Scheduled};
use super::link::{ActiveFault, Conditions, Direction, MAX_CHANNELS};
use crate::plan::LinkFault;
use crate::units::{FaultId, NodeId, SimTime};

impl Network {
    /// Starts a fault on link `number` between two nodes, or on all their links if it is `None`. With
    /// `one_way`, only `from -> to` is affected. Frames in flight keep their delivery times.
    ///
    /// # Panics
    /// If there is no such link, or the fault is already active.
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
        assert!(!links.is_empty(), "a valid plan has faults only on existing links");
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

    /// Ends a fault, if it is active. Returns new delivery times for the frames that it held or slowed, which
    /// the caller must schedule.
    pub fn end_fault(&mut self, now: SimTime, id: FaultId) -> Vec<Scheduled> {
        let mut scheduled = Vec::new();
        for index in self.faults.remove(&id).unwrap_or_default() {
            let (link, frames) = (&mut self.links[index as usize], &mut self.frames);
            link.faults.retain(|active| active.id != id);
            for end in [link.plan.a, link.plan.b] {
                self.faults_at[end.index()] -= 1;
            }
            // Recompute both directions from the remaining faults, and reschedule frames that now arrive
            // earlier.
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
                    scheduled.extend(reschedule_in_flight(direction, frames, link.plan.ordered, now));
                }
            }
        }
        scheduled
    }

    /// Whether a fault stalls the receiver of a frame that its transport has already accepted.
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

    /// Whether no fault is active and no frame is held.
    pub fn is_healed(&self) -> bool {
        self.faults.is_empty()
            && self.links.iter().all(|link| {
                let base = Conditions::of_plan(&link.plan);
                link.faults.is_empty()
                    && link.directions.iter().all(|direction| {
                        direction.effective == base
                            && direction.slots().all(|slot| !self.frames.at(slot).held)
                    })
            })
    }
}

/// Schedules the held frames of channels that are no longer stalled, in send order.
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

/// Recomputes the delivery time of each frame in flight with the current bandwidth and delay. A frame that is
/// partly transmitted is counted from its start. No frame is postponed.
fn reschedule_in_flight(
    direction: &mut Direction,
    frames: &mut Frames,
    ordered: bool,
    now: SimTime,
) -> Vec<Scheduled> {
    let effective = direction.effective;
    let mut scheduled = Vec::new();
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
