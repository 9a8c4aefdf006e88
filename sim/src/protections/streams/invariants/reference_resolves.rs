//! `links/reference-resolves`: an honest delegation reference resolves if its frame was in flight for less
//! than two delivery timeouts.
//!
//! A frame is in flight from its hand-over to the channel until the receiver's transport has it. Time spent
//! waiting in its lane does not count. Two timeouts are the receiver's retention minus the sender's lease,
//! each by its own clock.

use super::prelude::*;
use crate::world::network::REPLAYED;

/// How long a sender may refer to a delegation: one delivery timeout.
const LEASE_NS: u64 = 25_000_000_000;

/// How long a receiver must keep it: two delivery timeouts longer.
const RETENTION_NS: u64 = 3 * LEASE_NS;

struct Frame {
    from: NodeId,
    to: NodeId,
    sent: SimTime,
    delivered: Option<SimTime>,
}

/// Checks the transit time of each frame that is dropped for an unknown reference.
#[derive(Default)]
pub struct ReferenceResolves {
    frames: FxHashMap<FrameNumber, Frame>,
}

/// The shortest time in flight after which a reference may be unknown, given how the clocks at both ends have run.
fn least_miss_ns(frame: &Frame, now: &Now<'_>) -> u64 {
    let since = SimTime(frame.sent.0.saturating_sub(RETENTION_NS));
    let sender = now.view.clock_span(frame.from, since, now.at);
    let receiver = now.view.clock_span(frame.to, since, now.at);
    let worst_ppm = 2 * u128::from(sender.slow_ppm.max(receiver.fast_ppm));
    let shortest = |ns: u64| u128::from(ns) * 1_000_000 / (1_000_000 + worst_ppm);
    let longest = |ns: u64| u128::from(ns) * (1_000_000 + worst_ppm) / 1_000_000;
    let least = shortest(RETENTION_NS).saturating_sub(longest(LEASE_NS) + u128::from(sender.paused_ns));
    u64::try_from(least).unwrap_or(u64::MAX)
}

impl Monitor for ReferenceResolves {
    reads!(World { FrameSent FrameDelivered FrameLost });

    fn begin(&mut self, plan: &Plan) -> bool {
        plan.config.links.references.is_some()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            // An adversary's frame may refer to anything.
            Event::World(World::FrameSent { frame, from, to, copy, .. }) if copy != REPLAYED => {
                self.frames.insert(frame, Frame { from, to, sent: now.at, delivered: None });
            }
            Event::World(World::FrameDelivered { frame, duplicate: false, .. }) => {
                if let Some(frame) = self.frames.get_mut(&frame) {
                    frame.delivered = Some(now.at);
                    found.checked();
                }
            }
            Event::World(World::FrameLost { frame: number, cause, .. }) => {
                let Some(frame) = self.frames.remove(&number) else { return };
                if cause != LossCause::REFERENCE_MISS {
                    return;
                }
                let to = frame.to;
                let transit_ns = frame.delivered.unwrap_or(now.at).0 - frame.sent.0;
                let least_ns = least_miss_ns(&frame, now);
                if transit_ns < least_ns {
                    let transit_ms = transit_ns / 1_000_000;
                    let least_ms = least_ns / 1_000_000;
                    let saw = format!(
                        "{to} dropped frame {} because it no longer knew the delegation that it refers to, though the frame was in transit for {transit_ms} ms, less than {least_ms} ms",
                        number.0
                    );
                    found.violation(to, saw);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{Ledger, message};
    use crate::protections::streams::{Config, ReferencesPlan};
    use groundhog_engine::streams::key::Class;

    /// Counts the violations if a frame arrives after `transit_ms` and is dropped for an unknown reference
    /// `waited_ms` later.
    fn missed(copy: u32, transit_ms: u64, waited_ms: u64) -> usize {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.links.references = Some(ReferencesPlan { sent: 1, received: 1 })
        });
        let mut ledger = Ledger::checking(ReferenceResolves::ID, plan);
        let frame = FrameNumber(7);
        let message = Some(message(0));
        let from = NodeId(1);
        let to = NodeId(3);
        let class = Class::E2e;
        let channel = 0;
        let bytes = 64;
        ledger.event(&Event::World(World::FrameSent {
            frame,
            message,
            copy,
            from,
            to,
            lane: class.into(),
            channel,
            bytes,
        }));
        ledger.wait_us(transit_ms * 1_000);
        ledger.event(&Event::World(World::FrameDelivered { frame, message, to, duplicate: false }));
        ledger.wait_us(waited_ms * 1_000);
        ledger.event(&Event::World(World::FrameLost { frame, message, cause: LossCause::REFERENCE_MISS }));
        ledger.finish().len()
    }

    #[test]
    fn a_reference_may_miss_only_after_two_delivery_timeouts_in_flight() {
        assert_eq!((missed(0, 49_000, 0), missed(0, 50_000, 0)), (1, 0));
        assert_eq!(missed(0, 1_000, 60_000), 1, "waiting in its lane does not count");
        assert_eq!(missed(REPLAYED, 1, 0), 0, "an adversary's frame may refer to anything");
    }
}
