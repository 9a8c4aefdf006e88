//! Sends frames and delivers them, applying a link's bandwidth, latency, loss and duplication.
//!
//! The network does not enforce a lane's window, but reports when a lost frame stops counting against it: the
//! time at which the sender *gives up* on the frame.

use super::Network;
use super::frame::{Frame, FrameHandle, LinkGeneration, Outgoing, Scheduled, Transit};
use super::link::Link;
use super::signal::RETRY_NS;
use crate::ledger::loss::LossCause;
use crate::random::{Identity, Purpose};
use crate::units::{FrameNumber, NodeId, SimTime};

/// The maximum number of frames in flight or held in one direction of a link. Further frames are lost as
/// [`LossCause::LANE_FULL`].
pub const MAX_FRAMES_PER_DIRECTION: u32 = 65_536;

/// The result of sending a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    /// The frame is in flight.
    InFlight {
        /// The delivery to schedule.
        scheduled: Scheduled,
        /// The sampled latency including jitter, without queueing or faults.
        latency_ns: u64,
    },
    /// The frame is lost.
    Lost {
        /// The cause of the loss.
        cause: LossCause,
        /// When the sender's transport gives up on it, which advances the lane's window.
        given_up_at: SimTime,
    },
}

/// The result of a delivery that was due.
#[derive(Clone, Debug)]
pub enum Delivery {
    /// The receiver's transport has the frame.
    Delivered {
        /// The frame.
        frame: Frame,
        /// Whether it was delivered before.
        duplicate: bool,
        /// A duplicate delivery to schedule.
        again: Option<Scheduled>,
    },
    /// The channel is stalled. The frame is rescheduled when the fault ends.
    Held,
    /// An earlier frame in its ordered channel must be delivered first. Retry at this time, after that frame.
    Postponed(SimTime),
    /// The link was partitioned when the frame arrived.
    Lost {
        /// The frame.
        frame: Frame,
        /// The cause of the loss.
        cause: LossCause,
        /// When the sender's transport gives up on it.
        given_up_at: SimTime,
    },
    /// There is nothing to deliver: the connection closed, the frame was rescheduled, or it was a duplicate
    /// that was lost.
    Gone,
}

/// Why a frame was lost as it was sent, and when the sender's transport gives up on it.
struct Loss {
    cause: LossCause,
    given_up_at: SimTime,
}

impl Network {
    /// Sends a frame. Returns its number, and whether it is in flight or lost.
    ///
    /// # Panics
    /// If the connection is open but has no such channel.
    pub fn send(&mut self, now: SimTime, outgoing: Outgoing) -> (FrameNumber, Sent) {
        let number = FrameNumber(self.next_frame_number);
        self.next_frame_number += 1;
        match self.put_in_flight(now, number, outgoing) {
            Ok(in_flight) => (number, in_flight),
            Err(Loss { cause, given_up_at }) => (number, Sent::Lost { cause, given_up_at }),
        }
    }

    /// When at most `bytes` will be waiting to leave the sender of a connection, or `None` if it is closed.
    ///
    /// The frames of a stalled channel have left, so they take no room from other channels.
    pub fn drains_to(
        &self,
        bytes: u32,
        (from, to): (NodeId, NodeId),
        generation: LinkGeneration,
    ) -> Option<SimTime> {
        let link = &self.links[self.connected_link(from, to, generation)? as usize];
        let direction = &link.directions[link.side(from, generation)];
        Some(SimTime(
            direction.busy_until.0.saturating_sub(direction.conditions.transmission_ns(bytes as usize)),
        ))
    }

    /// When the last queued byte leaves `from` on its open connections to `to`.
    pub(in crate::world) fn transmits_until(&self, from: NodeId, to: NodeId) -> SimTime {
        let open = self.links_between(from, to).filter(|(_, link)| link.up);
        let ends = open.map(|(_, link)| link.directions[link.side(from, link.generation)].busy_until);
        ends.max().unwrap_or_default()
    }

    /// Whether a frame's link would lose it even without a fault.
    pub(in crate::world) fn loses_anyway(&self, outgoing: &Outgoing) -> bool {
        self.connected_link(outgoing.from, outgoing.to, outgoing.generation).is_some_and(|index| {
            let link = &self.links[index as usize];
            let side = link.side(outgoing.from, outgoing.generation);
            let identity = link.identity(self.random.identity(outgoing.identity), side);
            identity.draw(Purpose::Loss).chance_per_mille(link.plan.loss_per_mille)
        })
    }

    /// Transmits a frame, and stores it until its delivery is due.
    #[inline]
    fn put_in_flight(&mut self, now: SimTime, number: FrameNumber, outgoing: Outgoing) -> Result<Sent, Loss> {
        let Some(link_index) = self.connected_link(outgoing.from, outgoing.to, outgoing.generation) else {
            let cause = self.disconnection_cause(outgoing.from, outgoing.to);
            return Err(Loss { cause, given_up_at: now });
        };
        let link = &mut self.links[link_index as usize];
        assert!(outgoing.channel < link.plan.channels, "the connection has this channel");
        let side = link.side(outgoing.from, outgoing.generation);
        let identity = link.identity(self.random.identity(outgoing.identity), side);
        let transmitted_at = link.transmit(now, side, identity, outgoing.bytes.len())?;
        let latency_ns = link.sample_latency_ns(identity);

        let direction = &mut link.directions[side];
        let conditions = direction.conditions;
        let channel = &mut direction.channels[usize::from(outgoing.channel)];
        let mut deliver_at = transmitted_at.plus_ns(latency_ns).plus_ns(conditions.delay_ns);
        if link.plan.ordered {
            deliver_at = deliver_at.max(channel.last_deliver_at);
            channel.last_deliver_at = deliver_at;
        }

        let will_duplicate =
            identity.draw(Purpose::Duplicate).chance_per_mille(conditions.duplicate_per_mille);
        let transit = Transit {
            frame: Frame { number, sent: outgoing, link: link_index, side, identity },
            transmitted_at,
            latency_ns,
            deliver_at,
            held: false,
            duplicate: false,
            will_duplicate,
        };
        let handle = self.frames.push(&mut channel.chain, transit);
        Ok(Sent::InFlight { scheduled: Scheduled { handle, deliver_at }, latency_ns })
    }

    /// Attempts to deliver a frame that is due.
    ///
    /// # Panics
    /// If the frame is not due yet.
    pub fn deliver(&mut self, now: SimTime, handle: FrameHandle) -> Delivery {
        let Some(slot) = self.frames.find(handle) else { return Delivery::Gone };
        let transit = self.frames.at(slot);
        assert!(transit.deliver_at <= now, "no frame arrives early");
        let Frame { number, side, .. } = transit.frame;
        let channel = transit.frame.sent.channel;
        let link = &mut self.links[transit.frame.link as usize];
        assert!(link.up, "a frame never outlives its connection");
        let direction = &mut link.directions[side];
        if direction.conditions.stalls(channel) {
            self.frames.at_mut(slot).held = true;
            return Delivery::Held;
        }

        let chain = if transit.duplicate {
            &mut direction.duplicates
        } else {
            &mut direction.channels[usize::from(channel)].chain
        };
        let oldest_slot = *chain.front().expect("the frame is in its chain");
        let must_keep_order = link.plan.ordered && !transit.duplicate;
        if must_keep_order && oldest_slot != slot {
            let earlier = self.frames.at(oldest_slot);
            assert!(earlier.frame.number < number);
            return Delivery::Postponed(earlier.deliver_at.max(now));
        }
        let transit = self.frames.remove(chain, slot);
        self.arrive(now, transit)
    }

    /// Hands a frame that has left its chain to the receiver, unless the link is partitioned.
    #[inline]
    fn arrive(&mut self, now: SimTime, transit: Transit) -> Delivery {
        let link = &self.links[transit.frame.link as usize];
        if link.directions[transit.frame.side].conditions.partition {
            if transit.duplicate {
                return Delivery::Gone;
            }
            // The sender gives up when the acknowledgement would have reached it.
            let given_up_at = now.plus_ns(link.latency_ns());
            return Delivery::Lost { frame: transit.frame, cause: LossCause::PARTITION, given_up_at };
        }
        let is_loop = link.is_loop();
        let again = transit.will_duplicate.then(|| self.put_duplicate_in_flight(now, &transit));
        // From here on, the frame names its connection as the receiver knows it. That matters only on a link
        // from a node to itself, whose two ends have different generations (connection numbers).
        let mut frame = transit.frame;
        frame.sent.generation = frame.sent.generation.at_other_end(is_loop);
        Delivery::Delivered { frame, duplicate: transit.duplicate, again }
    }

    /// Stores a copy of a frame that arrives now. The copy is due strictly later, by up to a round trip.
    fn put_duplicate_in_flight(&mut self, now: SimTime, original: &Transit) -> Scheduled {
        let link = &mut self.links[original.frame.link as usize];
        let random = original.frame.identity.draw(Purpose::DuplicateLatency);
        let delay_ns = random.below(link.round_trip_ns().saturating_add(1));
        let deliver_at = now.plus_ns(1 + delay_ns);
        let copy = Transit { deliver_at, duplicate: true, will_duplicate: false, ..original.clone() };
        let duplicates = &mut link.directions[original.frame.side].duplicates;
        Scheduled { handle: self.frames.push(duplicates, copy), deliver_at }
    }
}

impl Link {
    /// Queues a frame of `bytes` behind those that are still leaving the sender. Returns the time at which
    /// its last byte leaves.
    #[inline]
    fn transmit(
        &mut self,
        now: SimTime,
        side: usize,
        identity: Identity,
        bytes: usize,
    ) -> Result<SimTime, Loss> {
        let round_trip_ns = self.round_trip_ns();
        let direction = &mut self.directions[side];
        let conditions = direction.conditions;
        if conditions.partition {
            return Err(Loss { cause: LossCause::PARTITION, given_up_at: now.plus_ns(round_trip_ns) });
        }
        if direction.frame_count() >= MAX_FRAMES_PER_DIRECTION as usize {
            return Err(Loss { cause: LossCause::LANE_FULL, given_up_at: now.plus_ns(round_trip_ns) });
        }
        // A frame uses bandwidth even if it is then lost.
        let transmitted_at = direction.busy_until.max(now).plus_ns(conditions.transmission_ns(bytes));
        direction.busy_until = transmitted_at;
        if identity.draw(Purpose::Loss).chance_per_mille(conditions.loss_per_mille) {
            // Count at most one retransmission interval of queueing, so that a backlog at low bandwidth
            // cannot delay giving up indefinitely.
            let left_at = transmitted_at.min(now.plus_ns(RETRY_NS));
            return Err(Loss { cause: LossCause::LINK_LOSS, given_up_at: left_at.plus_ns(round_trip_ns) });
        }
        Ok(transmitted_at)
    }

    /// The link's latency plus the jitter of one frame.
    #[inline]
    fn sample_latency_ns(&self, identity: Identity) -> u64 {
        let jitter_ns = identity.draw(Purpose::Latency).below(self.jitter_ns().saturating_add(1));
        self.latency_ns().saturating_add(jitter_ns)
    }
}
