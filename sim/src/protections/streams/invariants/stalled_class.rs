//! `streams/stalled-class`: a stalled handler or channel holds only the class that it is pinned to.
//!
//! Judged are messages sent straight to their destination while such a stall is on between the two, in a class of
//! another channel, with no other fault on and none within the bound before. They are dispatched within the bound,
//! which follows from the plan: the way there, and every frame that can be in flight to one node worked off ahead of
//! it, twice.

use super::prelude::*;
use crate::plan::{ClockFault, DiskFault, Fault, FaultKind, LinkFault};
use crate::protections::streams::OwnFault;

/// Frames in flight of one link: four lanes of eight.
const IN_FLIGHT_OF_A_LINK: u64 = 32;

/// Signatures verified for one frame: the transaction's, the hop's, and a delegation for each.
const VERIFICATIONS_OF_A_FRAME: u64 = 4;

/// Bytes of a frame beside its data.
const FRAME_OVERHEAD_BYTES: u64 = 1_024;

/// What a fault holds while it lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stall {
    /// The handler of a class at a node.
    Handler(NodeId, Class),
    /// A channel between two nodes, in one direction or both.
    Channel {
        /// One of them.
        from: NodeId,
        /// The other.
        to: NodeId,
        /// Whether only in this direction.
        one_way: bool,
        /// Which.
        channel: u8,
    },
}

impl Stall {
    /// What this fault holds, if it is such a one.
    pub fn of(plan: &Plan, fault: &Fault) -> Option<Self> {
        match fault.kind {
            FaultKind::Link {
                from,
                to,
                one_way,
                fault: LinkFault::StallChannel { channel } | LinkFault::StallReceiver { channel },
                ..
            } => Some(Self::Channel { from, to, one_way, channel }),
            _ => match plan.own(fault)? {
                OwnFault::StallHandler { node, class } => Some(Self::Handler(*node, *class)),
                OwnFault::Store { .. } => None,
            },
        }
    }

    /// The channel that it holds from one node to another, where there are so many.
    pub fn channel(self, sender: NodeId, receiver: NodeId, channels: usize) -> Option<usize> {
        match self {
            Self::Handler(node, class) => (node == receiver).then_some(class.index() % channels),
            Self::Channel { from, to, one_way, channel } => {
                let there = (from, to) == (sender, receiver) || !one_way && (to, from) == (sender, receiver);
                there.then_some(channel.into())
            }
        }
    }
}

/// See the module.
#[derive(Default)]
pub struct StalledClass {
    bound_ns: u64,
    others: BTreeSet<FaultId>,
    quiet_since: SimTime,
    /// When each message was sent, and between whom.
    sent: IndexMap<MessageId, (SimTime, Ends), FxBuildHasher>,
}

impl StalledClass {
    fn disturbed(&mut self, at: SimTime, found: &mut Found) {
        self.quiet_since = self.quiet_since.max(at);
        self.sent.drain(..).for_each(|_| found.skipped());
    }

    /// How long work that began under the active faults can outlast them: its duration is fixed when it begins.
    fn aftermath_ns(&self, now: &Now<'_>) -> u64 {
        let mut slowdown: u64 = 1;
        let mut delay_ns: u64 = 0;
        for fault in self.others.iter().filter_map(|id| now.fault(*id)) {
            match fault.kind {
                FaultKind::Disk { fault: DiskFault::Slow { factor }, .. }
                | FaultKind::SlowProcessor { factor, .. } => {
                    slowdown = slowdown.saturating_mul(factor.into());
                }
                FaultKind::Link { fault: LinkFault::Delay { us }, .. } => {
                    delay_ns = delay_ns.saturating_add(us.saturating_mul(1_000));
                }
                FaultKind::Link { fault: LinkFault::Bandwidth { bytes_per_s }, .. } => {
                    let queued_bytes = IN_FLIGHT_OF_A_LINK * largest_frame_bytes(&now.plan);
                    delay_ns = delay_ns.saturating_add(queued_bytes * 1_000_000_000 / bytes_per_s.max(1));
                }
                _ => {}
            }
        }
        // The bound covers at least a link's worth of frames, so this much of it covers one operation.
        let operation_ns = now.plan.record_ns().max(self.bound_ns / IN_FLIGHT_OF_A_LINK);
        operation_ns.saturating_mul(slowdown - 1).saturating_add(delay_ns).min(u64::MAX / 4)
    }

    fn late(&self, at: SimTime, message: MessageId, (sent, ends): (SimTime, Ends), found: &mut Found) {
        found.checked();
        let waited_ns = at.0 - sent.0;
        if waited_ns > self.bound_ns {
            let (from, to, class) = ends;
            let (waited_ms, bound_ms) = (waited_ns / 1_000_000, self.bound_ns / 1_000_000);
            let saw = format!(
                "{class} message {message} from {from} to {to} took over {waited_ms} ms while another channel was stalled; at most {bound_ms} ms is allowed"
            );
            found.broken(to, saw);
        }
    }

    fn began(&mut self, id: FaultId, now: &Now<'_>, found: &mut Found) {
        if now.stalls.iter().any(|(stall, _)| *stall == id) {
            // One that holds a message under way is no stall beside it.
            self.sent.retain(|_, (_, ends)| is_beside_a_stall(now, *ends));
            return;
        }
        // These are over at once; what follows from them is another event.
        let is_over = |fault: &Fault| match &fault.kind {
            FaultKind::Crash { .. } => true,
            FaultKind::Clock { fault, .. } => {
                matches!(fault, ClockFault::Step { .. } | ClockFault::BehindAtBoot { .. })
            }
            _ => false,
        };
        if !now.fault(id).is_none_or(is_over) {
            self.others.insert(id);
        }
        self.disturbed(now.at, found);
    }
}

/// Whether a stall that is on lies between the two, and none of those holds the class.
fn is_beside_a_stall(now: &Now<'_>, (from, to, class): Ends) -> bool {
    let nodes = (from.min(to), from.max(to));
    let Some(link) = now.plan.links.iter().find(|link| (link.a, link.b) == nodes) else { return false };
    let channels = usize::from(link.channels);
    let mut held = now.stalls.iter().filter_map(|(_, stall)| stall.channel(from, to, channels)).peekable();
    held.peek().is_some() && held.all(|channel| channel != class.index() % channels)
}

impl Monitor for StalledClass {
    reads!(World { FaultBegan FaultEnded Died Ready FrameSent FrameLost } Seen { Unverified Answered AdmissionAbandoned Dispatched });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.bound_ns = bound_ns(plan);
        plan.faults.iter().any(|fault| Stall::of(plan, fault).is_some())
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::FaultBegan { fault }) => self.began(*fault, now, found),
            Event::World(World::FaultEnded { fault }) => {
                if self.others.contains(fault) {
                    self.disturbed(now.at.plus_ns(self.aftermath_ns(now)), found);
                    self.others.remove(fault);
                }
                if now.fault(*fault).is_some_and(|fault| Stall::of(&now.plan, fault).is_some()) {
                    self.end(now, found);
                }
            }
            Event::World(World::Died { .. }) | Event::World(World::Ready { .. }) => {
                self.disturbed(now.at, found)
            }
            Event::World(World::FrameSent { message: Some(message), copy: 0, from, to, lane, .. })
                if !now.stalls.is_empty() =>
            {
                let ends = (*from, *to, (*lane).into());
                let is_quiet = self.others.is_empty() && now.at >= self.quiet_since.plus_ns(self.bound_ns);
                let is_relayed = now.burst(*message).is_some_and(|(_, burst)| burst.is_relayed());
                if is_beside_a_stall(now, ends) {
                    if !is_quiet || is_relayed {
                        return found.skipped();
                    }
                    self.sent.insert(*message, (now.at, ends));
                }
            }
            _ if self.sent.is_empty() => {}
            Event::Seen(Seen::Dispatched { message: Some(message), .. }) => {
                if let Some(sent) = self.sent.swap_remove(message) {
                    self.late(now.at, *message, sent, found);
                }
            }
            Event::Seen(Seen::Answered { answer, .. }) if answer.dispatches() => {}
            Event::World(World::FrameLost { message: Some(message), .. })
            | Event::Seen(Seen::Unverified { message: Some(message), .. })
            | Event::Seen(Seen::Answered { message: Some(message), .. })
            | Event::Seen(Seen::AdmissionAbandoned { message: Some(message), .. }) => {
                self.sent.swap_remove(message);
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        for (message, sent) in std::mem::take(&mut self.sent) {
            self.late(now.at, message, sent, found);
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

fn bound_ns(plan: &Plan) -> u64 {
    let links = |node| plan.links.iter().filter(|link| [link.a, link.b].contains(&node)).count() as u64;
    let most_links = plan.nodes.iter().map(|node| links(node.id)).max().unwrap_or(0).max(1);
    let in_flight = most_links * IN_FLIGHT_OF_A_LINK;
    let frame_bytes = largest_frame_bytes(plan);
    let way_us = plan.links.iter().map(|link| link.latency_us + link.jitter_us).max().unwrap_or(0);
    let of_a_link = IN_FLIGHT_OF_A_LINK * frame_bytes * 1_000_000_000;
    let wire = plan.links.iter().filter_map(|link| of_a_link.checked_div(link.bandwidth_bytes_per_s));
    let disk = plan.disk_latency_bound();
    let blocks = frame_bytes.div_ceil(4_096);
    let record_ns = 4 * disk.metadata_ns + blocks * disk.transfer_ns + disk.flush_ns;
    let batch_ns = in_flight * record_ns + disk.flush_directory_ns;
    let batch_ns = batch_ns + batch_ns.saturating_mul(disk.jitter_per_mille.into()) / 1_000;
    let costs = &plan.profile.costs;
    let work_ns = VERIFICATIONS_OF_A_FRAME * costs.verification_ns
        + frame_bytes.div_ceil(1_024) * (2 * costs.hash_kib_ns + costs.code_kib_ns)
        + costs.handler_ns;
    2 * (1_000 * way_us + wire.max().unwrap_or(0) + 2 * batch_ns + in_flight * work_ns)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Fault, LinkPlan, When};
    use crate::protections::streams::invariants::fake::{Ledger, message, plan_of_a_burst, transaction};
    use crate::units::{FrameNumber, Life};
    use groundhog_engine::streams::window::VerdictKind;

    /// Control of node 3 is stalled; its other faults are a slow processor and a stall of another class.
    fn plan() -> crate::plan::Plan {
        let mut plan = plan_of_a_burst(1, 3, 9);
        let (latency_us, jitter_us) = (1_000, 0);
        let (loss_per_mille, duplicate_per_mille, bandwidth_bytes_per_s) = (0, 0, 0);
        let (a, b, channels, ordered) = (NodeId(1), NodeId(3), 4, true);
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

    fn took(class: Class, wait_us: u64, other_fault: Option<FaultId>, dispatched: bool) -> Vec<String> {
        let mut ledger = Ledger::over(StalledClass::ID, plan());
        ledger.wait_us(1_000_000);
        ledger.event(&Event::World(World::FaultBegan { fault: FaultId(0) }));
        let (frame, message, bytes) = (FrameNumber(0), Some(message(0)), 100);
        let (from, to, copy, channel) = (NodeId(1), NodeId(3), 0, 0);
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
        if let Some(fault) = other_fault {
            ledger.event(&Event::World(World::FaultBegan { fault }));
        }
        ledger.wait_us(wait_us);
        let sent = transaction(1, 3, 0, 1);
        let (node, life, verdict) = (to, Life(0), VerdictKind::First);
        if dispatched {
            ledger.event(&Event::Seen(Seen::Dispatched {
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
    fn classes_beside_a_stalled_one_are_dispatched_within_the_bound() {
        assert_eq!(took(Class::E2e, 5_000, None, true), Vec::<String>::new());
        for dispatched in [true, false] {
            let saw = took(Class::E2e, 500_000, None, dispatched);
            assert!(saw.len() == 1 && saw[0].contains("took over 500 ms"), "{saw:?}");
        }
        assert_eq!(
            took(Class::Control, 500_000, None, true),
            Vec::<String>::new(),
            "the stalled class itself"
        );
        for (other, why) in
            [(1, "another fault is on"), (2, "its own class is stalled while it is under way")]
        {
            let saw = took(Class::E2e, 500_000, Some(FaultId(other)), true);
            assert_eq!(saw, Vec::<String>::new(), "{why}");
        }
    }
}
