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

/// Times the messages that should bypass a stall.
#[derive(Default)]
pub struct StalledClass {
    bound_ns: u64,
    /// When each node last became ready.
    ready_at: PerNode<SimTime>,
    /// The send time and stream of each message that is being timed.
    sent: IndexMap<MessageId, (SimTime, StreamEndpoints), FxBuildHasher>,
}

impl StalledClass {
    /// Whether a fault other than the stall has held up work between the two nodes recently enough to delay the message.
    fn was_disturbed(&self, sent: SimTime, (from, to, _): StreamEndpoints, now: &Now<'_>) -> bool {
        let since = SimTime(sent.0.saturating_sub(self.bound_ns));
        let was_stopped = |node| {
            self.ready_at.get(node).is_some_and(|ready_at| *ready_at > since)
                || now.view.clock_span(node, since, now.at).paused_ns > 0
        };
        was_stopped(from) || was_stopped(to) || now.view.delayed_until(from, to) > Some(since)
    }

    fn check_delay(
        &self,
        message: MessageId,
        (sent, ends): (SimTime, StreamEndpoints),
        now: &Now<'_>,
        found: &mut Found,
    ) {
        if !found.checked_if(!self.was_disturbed(sent, ends, now)) {
            return;
        }
        let waited_ns = now.at.0 - sent.0;
        if waited_ns > self.bound_ns {
            let (from, to, class) = ends;
            let waited_ms = waited_ns / 1_000_000;
            let bound_ms = self.bound_ns / 1_000_000;
            let saw = format!(
                "{class} message {message} from {from} to {to} took over {waited_ms} ms while another channel was stalled; at most {bound_ms} ms is allowed"
            );
            found.violation(to, saw);
        }
    }
}

/// Whether a stall is active between the two nodes, and no active stall blocks the class.
fn bypasses_stall(now: &Now<'_>, (from, to, class): StreamEndpoints) -> bool {
    let nodes = (from.min(to), from.max(to));
    let Some(link) = now.plan.links.iter().find(|link| (link.a, link.b) == nodes) else { return false };
    let channels = usize::from(link.channels);
    let mut held = now.stalls.iter().filter_map(|(_, stall)| stall.channel(from, to, channels)).peekable();
    held.peek().is_some() && held.all(|channel| channel != class.index() % channels)
}

impl Monitor for StalledClass {
    reads!(World { FaultBegan FaultEnded Ready FrameSent FrameLost } Seen { Unverified Answered AdmissionAbandoned Dispatched });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.bound_ns = bound_ns(plan);
        plan.faults.iter().any(|fault| Stall::of(plan, fault).is_some())
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            // A new stall may hold up the class of a message in flight.
            Event::World(World::FaultBegan { .. }) => {
                self.sent.retain(|_, (_, ends)| bypasses_stall(now, *ends))
            }
            Event::World(World::FaultEnded { fault })
                if now.fault(*fault).is_some_and(|fault| Stall::of(&now.plan, fault).is_some()) =>
            {
                self.end(now, found);
            }
            Event::World(World::Ready { node, .. }) => *self.ready_at.at(*node) = now.at,
            Event::World(World::FrameSent { message: Some(message), copy: 0, from, to, lane, .. })
                if !now.stalls.is_empty() =>
            {
                let ends = (*from, *to, (*lane).into());
                let is_relayed = now.burst(*message).is_some_and(|(_, burst)| burst.is_relayed());
                if bypasses_stall(now, ends) {
                    if is_relayed {
                        return found.skipped();
                    }
                    self.sent.insert(*message, (now.at, ends));
                }
            }
            _ if self.sent.is_empty() => {}
            Event::Seen(Observed::Dispatched { message: Some(message), .. }) => {
                if let Some(sent) = self.sent.swap_remove(message) {
                    self.check_delay(*message, sent, now, found);
                }
            }
            Event::Seen(Observed::Answered { answer, .. }) if answer.dispatches() => {}
            Event::World(World::FrameLost { message: Some(message), .. })
            | Event::Seen(Observed::Unverified { message: Some(message), .. })
            | Event::Seen(Observed::Answered { message: Some(message), .. })
            | Event::Seen(Observed::AdmissionAbandoned { message: Some(message), .. }) => {
                self.sent.swap_remove(message);
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        for (message, sent) in std::mem::take(&mut self.sent) {
            self.check_delay(message, sent, now, found);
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
    let links = |node| plan.links.iter().filter(|link| [link.a, link.b].contains(&node)).count() as u64;
    let most_links = plan.nodes.iter().map(|node| links(node.id)).max().unwrap_or(0).max(1);
    let link_frames = FRAMES_IN_FLIGHT_PER_LINK.max(Class::ALL.len() as u64 * plan.tuning.lane_window.get());
    let in_flight = most_links * link_frames;
    let frame_bytes = largest_frame_bytes(plan);
    let transit_us = plan.links.iter().map(|link| link.latency_us + link.jitter_us).max().unwrap_or(0);
    let link_bytes_times_ns_per_s = link_frames * frame_bytes * 1_000_000_000;
    let wire = plan
        .links
        .iter()
        .filter_map(|link| link_bytes_times_ns_per_s.checked_div(link.bandwidth_bytes_per_s));
    let disk = plan.disk_latency_bound();
    let blocks = frame_bytes.div_ceil(4_096);
    let record_ns = 4 * disk.metadata_ns + blocks * disk.transfer_ns + disk.flush_ns;
    let batch_ns = in_flight * record_ns + disk.flush_directory_ns;
    let batch_ns = batch_ns + batch_ns.saturating_mul(disk.jitter_per_mille.into()) / 1_000;
    let costs = &plan.profile.costs;
    let work_ns = VERIFICATIONS_PER_FRAME * costs.verification_ns
        + frame_bytes.div_ceil(1_024) * (2 * costs.hash_kib_ns + costs.code_kib_ns)
        + costs.handler_ns;
    2 * (1_000 * transit_us + wire.max().unwrap_or(0) + 2 * batch_ns + in_flight * work_ns)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Fault, FaultKind, LinkPlan, When};
    use crate::protections::streams::OwnFault;
    use crate::protections::streams::invariants::fake::{Ledger, message, plan_of_a_burst, transaction};
    use crate::units::{FrameNumber, Life};
    use groundhog_engine::streams::window::VerdictKind;

    /// A plan with three faults at node 3: a stalled control handler, a slow processor and a stalled e2e
    /// handler.
    fn plan() -> crate::plan::Plan {
        let mut plan = plan_of_a_burst(1, 3, 9);
        let latency_us = 1_000;
        let jitter_us = 0;
        let loss_per_mille = 0;
        let duplicate_per_mille = 0;
        let bandwidth_bytes_per_s = 0;
        let a = NodeId(1);
        let b = NodeId(3);
        let channels = 4;
        let ordered = true;
        plan.links.push(LinkPlan {
            a,
            b,
            number: 0,
            latency_us,
            jitter_us,
            bandwidth_bytes_per_s,
            channels,
            ordered,
            loss_per_mille,
            duplicate_per_mille,
        });
        let kinds = [
            OwnFault::StallHandler { node: NodeId(3), class: Class::Control }.into(),
            FaultKind::SlowProcessor { node: NodeId(3), factor: 2 },
            OwnFault::StallHandler { node: NodeId(3), class: Class::E2e }.into(),
        ];
        for (kind, id) in kinds.into_iter().zip(0..) {
            plan.faults.push(Fault { id: FaultId(id), at: When::Time { us: 0 }, until_us: Some(1), kind });
        }
        plan
    }

    /// `other` is another fault that begins, and whether it holds up any work.
    fn violations_after(
        class: Class,
        wait_us: u64,
        other: Option<(FaultId, bool)>,
        dispatched: bool,
    ) -> Vec<String> {
        let mut ledger = Ledger::checking(StalledClass::ID, plan());
        ledger.wait_us(1_000_000);
        ledger.event(&Event::World(World::FaultBegan { fault: FaultId(0) }));
        let frame = FrameNumber(0);
        let message = Some(message(0));
        let bytes = 100;
        let from = NodeId(1);
        let to = NodeId(3);
        let copy = 0;
        let channel = 0;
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
        if let Some((fault, _)) = other {
            ledger.event(&Event::World(World::FaultBegan { fault }));
        }
        if other.is_some_and(|(_, has_delayed)| has_delayed) {
            ledger.view.delayed_until = Some(SimTime::from_us(1_000_000 + wait_us));
        }
        ledger.wait_us(wait_us);
        let sent = transaction(1, 3, 0, 1);
        let node = to;
        let life = Life(0);
        let verdict = VerdictKind::First;
        if dispatched {
            ledger.event(&Event::Seen(Observed::Dispatched {
                message,
                node,
                life,
                transaction: sent,
                verdict,
                intended_ns: 0,
                sent_ns: 0,
            }));
        }
        ledger.event(&Event::World(World::FaultEnded { fault: FaultId(0) }));
        ledger.finish()
    }

    #[test]
    fn unstalled_classes_are_dispatched_within_the_bound() {
        assert_eq!(violations_after(Class::E2e, 5_000, None, true), Vec::<String>::new());
        for dispatched in [true, false] {
            let saw = violations_after(Class::E2e, 500_000, None, dispatched);
            assert!(saw.len() == 1 && saw[0].contains("took over 500 ms"), "{saw:?}");
        }
        assert_eq!(
            violations_after(Class::Control, 500_000, None, true),
            Vec::<String>::new(),
            "the stalled class itself"
        );
        for (other, has_delayed, violations, why) in [
            (1, true, 0, "a slow processor has held up the receiver"),
            (1, false, 1, "a slow processor has had no effect"),
            (2, false, 0, "its own class is stalled while it is in flight"),
        ] {
            let saw = violations_after(Class::E2e, 500_000, Some((FaultId(other), has_delayed)), true);
            assert_eq!(saw.len(), violations, "{why}");
        }
    }
}
