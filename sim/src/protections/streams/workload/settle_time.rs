//! Estimates when a plan's links, disks and processors finish their work, so that slow machines get a longer
//! run. If the estimate is too low, the world drains the backlog.

use crate::plan::LinkPlan;
use crate::protections::streams::{Act, Action, Burst, Flood, Plan, RingPlan, Route};
use crate::units::NodeId;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::lanes::FRAME_MAX_BYTES;
use std::collections::{BTreeMap, BTreeSet};

/// Streams of one node whose records wait for each other: one batch in flight and one that gathers on top of it.
const RECORDS_IN_A_ROW: u64 = 64;

/// Signatures verified for one message, the delegation's and the transaction's, on its origin's own connection.
const VERIFICATIONS: u64 = 2;

/// The same behind a relay, which signs too.
const RELAYED_VERIFICATIONS: u64 = 4;

/// What a frame says beside its message's data: delegations, proofs, headers.
const PROOF_BYTES: u64 = 2_048;

/// When the nodes are at rest at the latest, in microseconds since the run began.
pub(crate) fn at_rest_us(plan: &Plan) -> u64 {
    let mut work = Work {
        plan,
        links: plan.links.iter().map(|link| ((link.a, link.b), link)).collect(),
        longest_passage_ns: longest_passage_ns(plan),
        queues: BTreeMap::new(),
        streams: BTreeMap::new(),
    };
    let mut last_sent_us = plan.quiesce_us;
    for action in &plan.actions {
        last_sent_us = last_sent_us.max(action.at_us.saturating_add(sending_us(&action.act)));
        match &action.act {
            Act::Send(burst) => {
                let chunks = plan.config.links.chunks;
                let pieces = chunks.map_or(1, |chunks| burst.bytes.div_ceil(chunks.chunk_bytes)).max(1);
                work.sent(action, burst, pieces.into());
            }
            &Act::Flood(Flood { to, via, class, count, bytes, .. }) => {
                let route = if via.is_some() { Route::Links } else { Route::Ring };
                work.sent(action, &Burst { via, route, count, bytes, ..Burst::one(to, class) }, 1);
            }
            _ => {}
        }
    }
    let streams = work.streams.values().map(|streams| streams.len() as u64).max().unwrap_or(0);
    let on_disks_ns = plan.record_ns().saturating_mul(2 * streams.min(RECORDS_IN_A_ROW));
    let done_us = work.queues.values().copied().max().unwrap_or(0).max(last_sent_us);
    done_us.saturating_add(on_disks_ns.div_ceil(1_000)).saturating_add(way_us(plan))
}

/// The time from the first frame of an action to its last.
fn sending_us(act: &Act) -> u64 {
    let series_us = |count: u32, every_us: u64| every_us.saturating_mul(count.saturating_sub(1).into());
    match *act {
        Act::Send(Burst { count, every_us, copies, copy_every_us, .. }) => {
            series_us(count, every_us).saturating_add(series_us(copies, copy_every_us))
        }
        Act::Flood(Flood { count, every_us, .. }) | Act::Signalling { count, every_us, .. } => {
            series_us(count, every_us)
        }
        _ => 0,
    }
}

/// How long one message may be under way while nothing else is, in microseconds.
pub(crate) fn way_us(plan: &Plan) -> u64 {
    let hops = plan.ring.as_ref().map_or(2, |ring| hops(plan.nodes.len()).min(ring.hop_budget.into()));
    let on_links = longest_passage_ns(plan).saturating_mul(2 * hops);
    // Its reservation, its admission, and for each the batch that is in flight before it.
    let on_disks = plan.record_ns().saturating_mul(4);
    let work_ns = plan.profile.work_ns((1, RELAYED_VERIFICATIONS), PROOF_BYTES);
    let on_processors = work_ns.saturating_add(plan.profile.costs.handler_ns).saturating_mul(hops);
    on_links.saturating_add(on_disks).saturating_add(on_processors).div_ceil(1_000)
}

/// Greedy hops over fingers halve the distance.
fn hops(nodes: usize) -> u64 {
    2 * u64::from(nodes.ilog2() + 1)
}

/// What does one thing after the other: a node's processor, its handler of a class, or a lane of its, by the next node as far
/// as the plan says which.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Queue {
    Processor(NodeId),
    Handler(NodeId, Class),
    Lane(NodeId, Option<NodeId>, Class),
}

struct Work<'a> {
    plan: &'a Plan,
    links: BTreeMap<(NodeId, NodeId), &'a LinkPlan>,
    longest_passage_ns: u64,
    /// When each has done all that came so far.
    queues: BTreeMap<Queue, u64>,
    streams: BTreeMap<NodeId, BTreeSet<(NodeId, NodeId, Class)>>,
}

impl Work<'_> {
    /// An action sends a burst, each message of it in so many pieces.
    fn sent(&mut self, action: &Action, burst: &Burst, pieces: u64) {
        let (at_us, from, &Burst { to, via, class, .. }) = (action.at_us, action.node, burst);
        let frames = (u64::from(burst.count) * u64::from(burst.copies)).saturating_mul(pieces);
        let bytes = frames.saturating_mul(PROOF_BYTES + u64::from(burst.bytes));
        let verifications = if burst.is_relayed() { RELAYED_VERIFICATIONS } else { VERIFICATIONS };
        let work_ns = self.plan.profile.work_ns((frames, verifications), bytes);
        let handled_ns = frames.saturating_mul(self.plan.profile.costs.handler_ns);
        let way: Vec<NodeId> = [Some(from), via, Some(to)].into_iter().flatten().collect();
        for (place, node) in way.iter().enumerate() {
            let work_us = work_ns.div_ceil(1_000 * u64::from(self.plan.nodes[node.index()].cores));
            self.takes(Queue::Processor(*node), at_us, work_us);
            self.takes(Queue::Handler(*node, class), at_us, handled_ns.div_ceil(1_000));
            self.streams.entry(*node).or_default().insert((from, to, class));
            if let Some(next) = way.get(place + 1) {
                // On a ring nobody knows who is next.
                let next = Some(*next).filter(|_| burst.route == Route::Links);
                // A transfer leaves its lane's window when the sender knows that it came; the slowest of a window decides.
                let round_trip_ns = self.passage_ns(*node, next).saturating_mul(2);
                let passage_us = round_trip_ns
                    .saturating_mul(frames.div_ceil(self.plan.tuning.lane_window.get()))
                    .div_ceil(1_000);
                self.takes(Queue::Lane(*node, next, class), at_us, passage_us);
            }
        }
    }

    fn takes(&mut self, queue: Queue, at_us: u64, work_us: u64) {
        // What stands still until faults end has everything before it.
        let begins_us = if let Queue::Handler(..) = queue { self.plan.quiesce_us } else { 0 };
        let done_us = self.queues.entry(queue).or_insert(begins_us);
        *done_us = (*done_us).max(at_us).saturating_add(work_us);
    }

    fn passage_ns(&self, node: NodeId, next: Option<NodeId>) -> u64 {
        let link = next.and_then(|next| self.links.get(&(node.min(next), node.max(next))));
        link.map_or(self.longest_passage_ns, |link| passage_of_ns(link))
    }
}

/// How long one frame takes on the slowest link.
fn longest_passage_ns(plan: &Plan) -> u64 {
    let of_ring = plan.ring.iter().map(|RingPlan { links, .. }| {
        let slowest = match links.bandwidth_bytes_per_s {
            (0, most) => most.min(1),
            (least, _) => least,
        };
        passage_ns(links.latency_us.1, links.jitter_us.1, slowest)
    });
    plan.links.iter().map(passage_of_ns).chain(of_ring).max().unwrap_or(0)
}

fn passage_of_ns(link: &LinkPlan) -> u64 {
    passage_ns(link.latency_us, link.jitter_us, link.bandwidth_bytes_per_s)
}

fn passage_ns(latency_us: u64, jitter_us: u64, bytes_per_s: u64) -> u64 {
    let sent_ns = (FRAME_MAX_BYTES as u64 * 1_000_000_000).checked_div(bytes_per_s).unwrap_or(0);
    latency_us.saturating_add(jitter_us).saturating_mul(1_000).saturating_add(sent_ns)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Crypto, Plan};
    use crate::protections::streams;
    use crate::protections::streams::workload::yardstick;

    /// When a plan is at rest that differs from the yardstick's in one thing, in milliseconds.
    fn at_rest_ms(differs: impl FnOnce(&mut Plan)) -> u64 {
        let mut plan = yardstick::admissions(9, 10, Crypto::KeyedHash);
        plan.quiesce_us = 0;
        differs(&mut plan);
        at_rest_us(&streams::Plan::of(&plan.into()).unwrap()) / 1_000
    }

    #[test]
    fn whatever_is_slower_takes_longer_and_no_less_than_its_own_share() {
        let as_it_is_ms = at_rest_ms(|_| ());
        type Differs = fn(&mut Plan);
        let slower: [(Differs, u64); 7] = [
            // There, and known to be there.
            (|plan| plan.links.iter_mut().for_each(|link| link.latency_us += 1_000_000), 2_000),
            (|plan| plan.links.iter_mut().for_each(|link| link.jitter_us += 1_000_000), 2_000),
            (|plan| plan.links.iter_mut().for_each(|link| link.bandwidth_bytes_per_s = 65_536), 1_000),
            // The reservation's record with its marker, and the admission's.
            (|plan| plan.profile.disk_latency.flush_ns += 1_000_000_000, 4_000),
            (|plan| plan.profile.disk_latency.flush_directory_ns += 1_000_000_000, 4_000),
            (|plan| plan.profile.costs.verification_ns += 1_000_000_000, 2_000),
            (|plan| plan.profile.costs.handler_ns += 1_000_000_000, 1_000),
        ];
        for (place, (differs, least_ms)) in slower.into_iter().enumerate() {
            let saw_ms = at_rest_ms(differs);
            assert!(saw_ms >= as_it_is_ms + least_ms, "{place}: {as_it_is_ms} ms, then {saw_ms} ms");
        }
    }

    #[test]
    fn what_waits_in_one_lane_or_for_one_handler_adds_up_and_other_lanes_do_not() {
        let burst = |plan: &mut Plan, count| {
            for (place, action) in plan.actions.iter_mut().enumerate() {
                action.act.change(|act: &mut Act| {
                    let Act::Send(burst) = act else { unreachable!("the yardstick sends and does no more") };
                    burst.count = if place == 0 { count } else { 1 };
                });
            }
        };
        let slow = |count| {
            at_rest_ms(|plan| {
                for link in &mut plan.links {
                    (link.latency_us, link.jitter_us, link.bandwidth_bytes_per_s) = (1_000_000, 0, 0);
                }
                burst(plan, count);
            })
        };
        // Eight pass at once: of 80, ten times as many round trips as of 8.
        assert_eq!(slow(80) - slow(8), 9 * 2_000);
        let handled = |count| {
            at_rest_ms(|plan| {
                plan.profile.costs.handler_ns = 1_000_000_000;
                burst(plan, count);
            })
        };
        assert_eq!(handled(80) - handled(8), 72_000);
    }

    #[test]
    fn the_longest_that_a_plan_can_say_is_no_overflow() {
        let ms = at_rest_ms(|plan| {
            plan.links.iter_mut().for_each(|link| link.latency_us = u64::MAX / 2);
            plan.profile.disk_latency.flush_ns = u64::MAX;
            plan.profile.costs.signature_ns = u64::MAX;
        });
        assert!(ms > u64::MAX / 1_000_000, "{ms}");
    }
}
