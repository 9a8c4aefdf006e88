//! `streams/stalled-class`: a stalled handler or channel delays only the classes that are pinned to its
//! channel.
//!
//! A message is checked if it is sent directly to its destination on another channel while a stall is active
//! between the two nodes. It must be dispatched within a bound that follows from the plan: twice the time to
//! cross the link and to process every frame that can be in flight to one node.
//!
//! It is skipped if another fault has delayed either node or their link since one bound before it was sent.

use super::prelude::*;
pub use crate::protections::streams::model::stalls::Stall;

/// The frames in flight on one link: four lanes of eight.
const FRAMES_IN_FLIGHT_PER_LINK: u64 = 32;

/// Signatures verified for one frame: the transaction's, the hop's, and a delegation for each.
const VERIFICATIONS_PER_FRAME: u64 = 4;

/// The size of a frame without its data.
const FRAME_OVERHEAD_BYTES: u64 = 1_024;

/// The disk's unit of transfer.
const BLOCK_BYTES: u64 = 4_096;

/// A message that is being timed.
#[derive(Clone, Copy)]
struct TimedMessage {
    sent_at: SimTime,
    /// Its origin, destination and class.
    ends: StreamEndpoints,
}

/// Times the messages that should bypass a stall.
#[derive(Default)]
pub struct StalledClass {
    bound_ns: u64,
    /// When each node last became ready.
    ready_at: PerNode<SimTime>,
    timed: IndexMap<MessageId, TimedMessage, FxBuildHasher>,
}

impl StalledClass {
    /// Whether a fault other than the stall has held up work between the two nodes recently enough to delay
    /// the message.
    fn was_disturbed(&self, sent_at: SimTime, (from, to, _): StreamEndpoints, now: &Now<'_>) -> bool {
        let since = SimTime(sent_at.0.saturating_sub(self.bound_ns));
        // Whether the node has restarted or was paused.
        let was_stopped = |node| {
            self.ready_at.get(node).is_some_and(|ready_at| *ready_at > since)
                || now.view.clock_span(node, since, now.at).paused_ns > 0
        };
        was_stopped(from) || was_stopped(to) || now.view.delayed_until(from, to) > Some(since)
    }

    /// Checks the time since the message was sent against the bound.
    fn check_delay(
        &self,
        message: MessageId,
        TimedMessage { sent_at, ends }: TimedMessage,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        if self.was_disturbed(sent_at, ends, now) {
            return findings.skipped();
        }
        findings.checked();
        let waited_ns = now.at.0 - sent_at.0;
        if waited_ns > self.bound_ns {
            let (from, to, class) = ends;
            let waited_ms = waited_ns / 1_000_000;
            let bound_ms = self.bound_ns / 1_000_000;
            let description = format!(
                "{class} message {message} from {from} to {to} took over {waited_ms} ms while another channel was stalled; at most {bound_ms} ms is allowed"
            );
            findings.violation(to, description);
        }
    }
}

/// Whether a stall is active between the two nodes, and no active stall blocks the class.
fn bypasses_stall(now: &Now<'_>, (from, to, class): StreamEndpoints) -> bool {
    let nodes = (from.min(to), from.max(to));
    let Some(link) = now.plan.links.iter().find(|link| (link.a, link.b) == nodes) else { return false };
    let channels = usize::from(link.channels);
    // A class is pinned to the channel of its index, modulo the number of channels.
    let mut stalled_channels =
        now.stalls.iter().filter_map(|(_, stall)| stall.channel(from, to, channels)).peekable();
    stalled_channels.peek().is_some() && stalled_channels.all(|channel| channel != class.index() % channels)
}

impl Monitor for StalledClass {
    reads!(World { FaultBegan FaultEnded Ready FrameSent FrameLost } Seen { Unverified Answered AdmissionAbandoned Dispatched });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.bound_ns = bound_ns(plan);
        // The monitor receives events only if the plan has a stall.
        plan.faults.iter().any(|fault| Stall::of(plan, fault).is_some())
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            // A new stall may hold up the class of a message in flight.
            Event::World(World::FaultBegan { .. }) => {
                self.timed.retain(|_, timed| bypasses_stall(now, timed.ends))
            }
            Event::World(World::FaultEnded { fault })
                if now.fault(*fault).is_some_and(|fault| Stall::of(&now.plan, fault).is_some()) =>
            {
                // Check the messages that are still in flight against the time that they have taken so far.
                self.end(now, findings);
            }
            Event::World(World::Ready { node, .. }) => *self.ready_at.at(*node) = now.at,
            // Copy 0 is the original, as opposed to a retransmission.
            Event::World(World::FrameSent { message: Some(message), copy: 0, from, to, lane, .. })
                if !now.stalls.is_empty() =>
            {
                let ends = (*from, *to, (*lane).into());
                let is_relayed = now.burst(*message).is_some_and(|(_, burst)| burst.is_relayed());
                if bypasses_stall(now, ends) {
                    if is_relayed {
                        return findings.skipped();
                    }
                    self.timed.insert(*message, TimedMessage { sent_at: now.at, ends });
                }
            }
            // The remaining events matter only for messages that are being timed.
            _ if self.timed.is_empty() => {}
            Event::Seen(Observed::Dispatched { message: Some(message), .. }) => {
                if let Some(timed) = self.timed.swap_remove(message) {
                    self.check_delay(*message, timed, now, findings);
                }
            }
            // Keep timing an admitted message until its dispatch.
            Event::Seen(Observed::Answered { answer, .. }) if answer.dispatches() => {}
            // A message that is lost or refused will never be dispatched.
            Event::World(World::FrameLost { message: Some(message), .. })
            | Event::Seen(Observed::Unverified { message: Some(message), .. })
            | Event::Seen(Observed::Answered { message: Some(message), .. })
            | Event::Seen(Observed::AdmissionAbandoned { message: Some(message), .. }) => {
                self.timed.swap_remove(message);
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        for (message, timed) in std::mem::take(&mut self.timed) {
            self.check_delay(message, timed, now, findings);
        }
    }
}

fn largest_frame_bytes(plan: &Plan) -> u64 {
    let bytes = plan.actions.iter().map(|action| match &action.act {
        Act::Send(burst) => u64::from(burst.bytes),
        Act::Flood(flood) => u64::from(flood.bytes),
        _ => 0,
    });
    bytes.max().unwrap_or(0) + FRAME_OVERHEAD_BYTES
}

/// The longest that a message may take if no stall blocks it.
fn bound_ns(plan: &Plan) -> u64 {
    // The most frames that can be in flight to one node.
    let links_of = |node| plan.links.iter().filter(|link| [link.a, link.b].contains(&node)).count() as u64;
    let max_links = plan.nodes.iter().map(|node| links_of(node.id)).max().unwrap_or(0).max(1);
    let frames_per_link =
        FRAMES_IN_FLIGHT_PER_LINK.max(Class::ALL.len() as u64 * plan.tuning.lane_window.get());
    let frames_in_flight = max_links * frames_per_link;
    let frame_bytes = largest_frame_bytes(plan);

    // Crossing the slowest link behind all its frames. A bandwidth of 0 is unlimited.
    let latency_us = plan.links.iter().map(|link| link.latency_us + link.jitter_us).max().unwrap_or(0);
    let ns_at_one_byte_per_s = frames_per_link * frame_bytes * 1_000_000_000;
    let transmissions_ns =
        plan.links.iter().filter_map(|link| ns_at_one_byte_per_s.checked_div(link.bandwidth_bytes_per_s));
    let network_ns = 1_000 * latency_us + transmissions_ns.max().unwrap_or(0);

    // Writing a batch with one record for each frame. A record takes up to four metadata operations.
    let disk = plan.disk_latency_bound();
    let blocks = frame_bytes.div_ceil(BLOCK_BYTES);
    let record_ns = 4 * disk.metadata_ns + blocks * disk.transfer_ns + disk.flush_ns;
    let batch_ns = frames_in_flight * record_ns + disk.flush_directory_ns;
    let batch_ns = batch_ns + batch_ns.saturating_mul(disk.jitter_per_mille.into()) / 1_000;

    // Verifying, hashing, decoding and handling one frame.
    let costs = &plan.profile.costs;
    let frame_kib = frame_bytes.div_ceil(1_024);
    let work_ns = VERIFICATIONS_PER_FRAME * costs.verification_ns
        + frame_kib * (2 * costs.hash_kib_ns + costs.code_kib_ns)
        + costs.handler_ns;

    // A message waits for at most two batches: the one being written, and its own. The total is doubled as a
    // margin.
    2 * (network_ns + 2 * batch_ns + frames_in_flight * work_ns)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Fault, FaultKind, LinkPlan, When};
    use crate::protections::streams::OwnFault;
    use crate::protections::streams::invariants::fake::{
        Ledger, RECEIVER, SENDER, first_transaction, message, plan_of_a_burst,
    };
    use crate::units::FrameNumber;

    /// The faults of [`plan`].
    const CONTROL_STALL: FaultId = FaultId(0);
    const SLOW_PROCESSOR: FaultId = FaultId(1);
    const E2E_STALL: FaultId = FaultId(2);

    /// A fault that begins while the message is in flight.
    #[derive(Clone, Copy)]
    struct OtherFault {
        fault: FaultId,
        /// Whether it holds up any work.
        has_delayed: bool,
    }

    #[derive(Clone, Copy, PartialEq, Eq)]
    enum Fate {
        Dispatched,
        StillInFlight,
    }

    /// A plan with three faults at the receiver: a stalled control handler, a slow processor and a stalled
    /// e2e handler.
    fn plan() -> crate::plan::Plan {
        let message_count = 9;
        let mut plan = plan_of_a_burst(SENDER, RECEIVER, message_count);
        plan.links.push(LinkPlan {
            a: NodeId(SENDER),
            b: NodeId(RECEIVER),
            number: 0,
            latency_us: 1_000,
            jitter_us: 0,
            bandwidth_bytes_per_s: 0,
            channels: 4,
            ordered: true,
            loss_per_mille: 0,
            duplicate_per_mille: 0,
        });
        let kinds = [
            OwnFault::StallHandler { node: NodeId(RECEIVER), class: Class::Control }.into(),
            FaultKind::SlowProcessor { node: NodeId(RECEIVER), factor: 2 },
            OwnFault::StallHandler { node: NodeId(RECEIVER), class: Class::E2e }.into(),
        ];
        // The times in the plan do not matter, because the test records each fault's events itself.
        for (kind, id) in kinds.into_iter().zip(0..) {
            plan.faults.push(Fault { id: FaultId(id), at: When::Time { us: 0 }, until_us: Some(1), kind });
        }
        plan
    }

    /// Sends a message of `class` while the control handler is stalled, and ends the stall `wait_us` later.
    /// Returns the violations.
    fn violations_after(class: Class, wait_us: u64, other: Option<OtherFault>, fate: Fate) -> Vec<String> {
        let mut ledger = Ledger::checking(StalledClass::ID, plan());
        // Send the message at 1 s, well after the start of the run.
        ledger.wait_us(1_000_000);
        ledger.event(&Event::World(World::FaultBegan { fault: CONTROL_STALL }));
        ledger.event(&Event::World(World::FrameSent {
            frame: FrameNumber(0),
            message: Some(message(0)),
            copy: 0,
            from: NodeId(SENDER),
            to: NodeId(RECEIVER),
            lane: class.into(),
            channel: 0,
            bytes: 100,
        }));
        if let Some(OtherFault { fault, has_delayed }) = other {
            ledger.event(&Event::World(World::FaultBegan { fault }));
            if has_delayed {
                // Make the fake view report that work was held up for the whole wait.
                ledger.view.delayed_until = Some(SimTime::from_us(1_000_000 + wait_us));
            }
        }
        ledger.wait_us(wait_us);
        if fate == Fate::Dispatched {
            ledger.message_dispatched(message(0), &first_transaction());
        }
        ledger.event(&Event::World(World::FaultEnded { fault: CONTROL_STALL }));
        ledger.finish()
    }

    #[test]
    fn unstalled_classes_are_dispatched_within_the_bound() {
        // The bound of this plan is between 5 ms and 500 ms.
        assert_eq!(violations_after(Class::E2e, 5_000, None, Fate::Dispatched), Vec::<String>::new());
        for fate in [Fate::Dispatched, Fate::StillInFlight] {
            let descriptions = violations_after(Class::E2e, 500_000, None, fate);
            assert!(
                descriptions.len() == 1 && descriptions[0].contains("took over 500 ms"),
                "{descriptions:?}"
            );
        }
        assert_eq!(
            violations_after(Class::Control, 500_000, None, Fate::Dispatched),
            Vec::<String>::new(),
            "the stalled class itself"
        );
        for (fault, has_delayed, expected_violations, why) in [
            (SLOW_PROCESSOR, true, 0, "a slow processor has held up the receiver"),
            (SLOW_PROCESSOR, false, 1, "a slow processor has had no effect"),
            (E2E_STALL, false, 0, "its own class is stalled while it is in flight"),
        ] {
            let descriptions = violations_after(
                Class::E2e,
                500_000,
                Some(OtherFault { fault, has_delayed }),
                Fate::Dispatched,
            );
            assert_eq!(descriptions.len(), expected_violations, "{why}");
        }
    }
}
