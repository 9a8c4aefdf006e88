//! `links/reference-resolves`: an honest reference resolves if its frame was under way for less than two delivery bounds.
//!
//! Under way is from the hand-over to the channel until the receiver's transport has the frame; how long it then waits in its
//! lane does not count. Two delivery bounds are the receiver's retention less the sender's lease, each by its own clock.

use super::prelude::*;
use crate::world::network::REPLAYED;

/// How long a sender may refer to a delegation: the specified delivery bound.
const LEASE_NS: u64 = 25_000_000_000;

/// How long a receiver must keep it: two delivery bounds longer.
const RETENTION_NS: u64 = 3 * LEASE_NS;

struct Frame {
    from: NodeId,
    to: NodeId,
    sent: SimTime,
    delivered: Option<SimTime>,
}

/// See the module.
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
                let missed = self.frames.remove(&number).filter(|_| cause == LossCause::REFERENCE_MISS);
                let Some(frame) = missed else { return };
                let to = frame.to;
                let transit_ns = frame.delivered.unwrap_or(now.at).0 - frame.sent.0;
                let least_ns = least_miss_ns(&frame, now);
                if transit_ns < least_ns {
                    let (transit_ms, least_ms) = (transit_ns / 1_000_000, least_ns / 1_000_000);
                    let saw = format!(
                        "{to} dropped frame {} because it no longer knew the delegation that it refers to, though the frame was in transit for {transit_ms} ms, less than {least_ms} ms",
                        number.0
                    );
                    found.broken(to, saw);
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

    /// A frame of this copy arrives after so long and misses so long after that.
    fn missed(copy: u32, transit_ms: u64, waited_ms: u64) -> usize {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.links.references = Some(ReferencesPlan { sent: 1, received: 1 })
        });
        let mut ledger = Ledger::over(ReferenceResolves::ID, plan);
        let (frame, message, from, to) = (FrameNumber(7), Some(message(0)), NodeId(1), NodeId(3));
        let (class, channel, bytes) = (Class::E2e, 0, 64);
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
    fn only_a_frame_that_was_under_way_for_two_delivery_bounds_may_miss() {
        assert_eq!((missed(0, 49_000, 0), missed(0, 50_000, 0)), (1, 0));
        assert_eq!(missed(0, 1_000, 60_000), 1, "waiting in its lane does not count");
        assert_eq!(missed(REPLAYED, 1, 0), 0, "an adversary's");
    }
}
