//! `links/reference-resolves`: an honest delegation reference resolves if its frame was in flight for less
//! than two delivery timeouts.
//!
//! The sender may refer to a delegation for one delivery timeout (its lease), and the receiver must keep it
//! for three (its retention). Each measures this by its own clock. That leaves two timeouts for the frame.
//!
//! A frame is in flight from its hand-over to the channel until the receiver's transport has it. Time spent
//! waiting in its lane does not count.

use super::prelude::*;
use crate::event::loss;
use groundhog_core::world::network::REPLAYED;

/// How long a sender may refer to a delegation: one delivery timeout.
const LEASE_NS: u64 = 25_000_000_000;

/// How long a receiver must keep it: two delivery timeouts longer.
const RETENTION_NS: u64 = 3 * LEASE_NS;

/// The scale of clock drift, which is given in parts per million.
const MILLION: u128 = 1_000_000;

struct Frame {
    from: NodeId,
    to: NodeId,
    sent_at: SimTime,
    delivered_at: Option<SimTime>,
}

/// Checks the transit time of each frame that is dropped for an unknown reference.
#[derive(Default)]
pub(crate) struct ReferenceResolves {
    frames: FxHashMap<FrameNumber, Frame>,
}

/// The shortest time in flight after which a reference may be unknown, given how the clocks at both ends have
/// run.
fn min_transit_for_miss_ns(frame: &Frame, now: &Now<'_>) -> u64 {
    let since = SimTime(frame.sent_at.0.saturating_sub(RETENTION_NS));
    let sender = now.view.clock_span(frame.from, since, now.at);
    let receiver = now.view.clock_span(frame.to, since, now.at);
    // A fast receiver shortens the retention in true time. A slow or paused sender lengthens the lease. The
    // result must be a lower bound, so the larger drift is applied to both clocks. It is also doubled: a
    // clock that is slow by p stretches a duration by 1 / (1 - p), which is slightly more than 1 + p.
    let worst_ppm = 2 * u128::from(sender.slow_ppm.max(receiver.fast_ppm));
    let shortest_retention_ns = u128::from(RETENTION_NS) * MILLION / (MILLION + worst_ppm);
    let longest_lease_ns =
        u128::from(LEASE_NS) * (MILLION + worst_ppm) / MILLION + u128::from(sender.paused_ns);
    u64::try_from(shortest_retention_ns.saturating_sub(longest_lease_ns)).unwrap_or(u64::MAX)
}

impl Monitor for ReferenceResolves {
    reads!(World { FrameSent FrameDelivered FrameLost });

    fn begin(&mut self, plan: &Plan) -> bool {
        plan.config.links.references.is_some()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match *event {
            // An adversary's frame may refer to anything.
            Event::World(World::FrameSent { frame, from, to, copy, .. }) if copy != REPLAYED => {
                self.frames.insert(frame, Frame { from, to, sent_at: now.at, delivered_at: None });
            }
            Event::World(World::FrameDelivered { frame, duplicate: false, .. }) => {
                if let Some(frame) = self.frames.get_mut(&frame) {
                    frame.delivered_at = Some(now.at);
                    findings.checked();
                }
            }
            Event::World(World::FrameLost { frame: number, cause, .. }) => {
                let Some(frame) = self.frames.remove(&number) else { return };
                if cause != loss::REFERENCE_MISS {
                    return;
                }
                let to = frame.to;
                let transit_ns = frame.delivered_at.unwrap_or(now.at).0 - frame.sent_at.0;
                let min_transit_ns = min_transit_for_miss_ns(&frame, now);
                if transit_ns < min_transit_ns {
                    let transit_ms = transit_ns / 1_000_000;
                    let min_transit_ms = min_transit_ns / 1_000_000;
                    let description = format!(
                        "{to} dropped frame {} because it no longer knew the delegation that it refers to, though the frame was in transit for {transit_ms} ms, less than {min_transit_ms} ms",
                        number.0
                    );
                    findings.violation(to, description);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ReferencesPlan;
    use crate::invariants::fake::{Ledger, RECEIVER, message};

    /// Counts the violations if a frame arrives after `transit_ms` and is dropped for an unknown reference
    /// `waited_ms` later.
    fn violations_after_miss(copy: u32, transit_ms: u64, waited_ms: u64) -> usize {
        let mut ledger = Ledger::configured(ReferenceResolves::ID, |config| {
            config.links.references = Some(ReferencesPlan { sent: 1, received: 1 })
        });
        let frame = FrameNumber(7);
        let message = Some(message(0));
        let to = NodeId(RECEIVER);
        ledger.frame_sent(frame, message, copy, Class::E2e);
        ledger.wait_us(transit_ms * 1_000);
        ledger.event(&Event::World(World::FrameDelivered { frame, message, to, duplicate: false }));
        ledger.wait_us(waited_ms * 1_000);
        ledger.event(&Event::World(World::FrameLost { frame, message, cause: loss::REFERENCE_MISS }));
        ledger.finish().len()
    }

    #[test]
    fn a_reference_may_miss_only_after_two_delivery_timeouts_in_flight() {
        let original = 0;
        // Two delivery timeouts are 50 seconds.
        assert_eq!(violations_after_miss(original, 49_000, 0), 1);
        assert_eq!(violations_after_miss(original, 50_000, 0), 0);
        assert_eq!(violations_after_miss(original, 1_000, 60_000), 1, "waiting in its lane does not count");
        assert_eq!(violations_after_miss(REPLAYED, 1, 0), 0, "an adversary's frame may refer to anything");
    }
}
