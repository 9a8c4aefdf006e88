//! Estimates when a plan's links, disks and processors finish their work, so that slow machines get a longer
//! run. A low estimate is harmless: a run continues past its planned end while its backlog shrinks.
//!
//! Each burst adds work to the serial queues along its path. The estimate is the time at which the last queue
//! empties, plus the time for the remaining disk writes and for one more message to travel end to end.

use super::draft::PlannedStream;
use super::hostile::HostileBurst;
use crate::{Act, Action, Burst, Flood, Plan, RingPlan, Route};
use groundhog_core::plan::LinkPlan;
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::units::NodeId;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::lanes::FRAME_MAX_BYTES;

/// The most records that the estimate counts for one batch. It assumes that they are written one after
/// another, so without this cap a node with many streams would make the run very long.
const MAX_SERIAL_RECORDS: u64 = 64;

/// Signatures verified for a message that arrives directly from its origin: the delegation's and the
/// transaction's.
const VERIFICATIONS: u64 = 2;

/// Signatures verified for a relayed message: the origin's two, the relay's delegation and the relay's own
/// signature.
const RELAYED_VERIFICATIONS: u64 = 4;

/// The size of a frame without its data: delegations, proofs and headers.
const FRAME_OVERHEAD_BYTES: u64 = 2_048;

/// Estimates the latest time at which all nodes become idle, in microseconds from the start of the run.
pub(crate) fn estimate_idle_us(plan: &Plan) -> u64 {
    let mut backlog = Backlog {
        plan,
        links: plan.links.iter().map(|link| ((link.a, link.b), link)).collect(),
        max_transit_ns: max_transit_ns(plan),
        queues: SortedMap::new(),
        streams: SortedMap::new(),
    };
    // No node counts as idle before all faults have ended, at `quiesce_us`.
    let mut last_sent_us = plan.quiesce_us;
    for action in &plan.actions {
        last_sent_us = last_sent_us.max(action.at_us.saturating_add(sending_us(&action.act)));
        backlog.add_action(action);
    }
    let disks_ns = backlog.remaining_writes_ns();
    let queues_empty_us = backlog.queues.values().copied().max().unwrap_or(0);
    let done_us = queues_empty_us.max(last_sent_us);
    done_us.saturating_add(disks_ns.div_ceil(1_000)).saturating_add(idle_latency_us(plan))
}

/// The time from the first frame of an action to its last.
fn sending_us(act: &Act) -> u64 {
    let series_us = |count: u32, every_us: u64| every_us.saturating_mul(count.saturating_sub(1).into());
    match act {
        &Act::Send(Burst { count, every_us, copies, copy_every_us, .. }) => {
            series_us(count, every_us).saturating_add(series_us(copies, copy_every_us))
        }
        &Act::Flood(Flood { count, every_us, .. })
        | &Act::Signalling { count, every_us, .. }
        | &Act::Hostile(HostileBurst { count, every_us, .. }) => series_us(count, every_us),
        _ => 0,
    }
}

/// An upper estimate of one message's end-to-end latency on an idle system, in microseconds.
pub(crate) fn idle_latency_us(plan: &Plan) -> u64 {
    let hops = match &plan.ring {
        Some(ring) => max_ring_hops(plan.nodes.len()).min(ring.hop_budget.into()),
        // Without a ring, a message passes at most one relay.
        None => 2,
    };
    // Each hop is a round trip: the frame and its acknowledgement.
    let links_ns = max_transit_ns(plan).saturating_mul(2 * hops);
    // Four commits: the sender's reservation of a sequence, the receiver's admission, and the batch in flight
    // that each of them waits for.
    let disks_ns = plan.record_commit_ns().saturating_mul(4);
    let hop_ns = plan.slowest(|machine| {
        let work_ns = machine.processor_time_ns(1, RELAYED_VERIFICATIONS, FRAME_OVERHEAD_BYTES);
        work_ns.saturating_add(machine.costs.handler_ns)
    });
    let processors_ns = hop_ns.saturating_mul(hops);
    links_ns.saturating_add(disks_ns).saturating_add(processors_ns).div_ceil(1_000)
}

/// Bounds the hops of a route on a ring. Each hop halves the remaining distance, and the factor 2 is a
/// margin.
fn max_ring_hops(nodes: usize) -> u64 {
    2 * u64::from(nodes.ilog2() + 1)
}

/// A resource that works serially: a node's processor, its handler of one class, or one of its lanes. A
/// lane's `next` is the node that it leads to, or `None` if the plan does not determine that node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Queue {
    Processor(NodeId),
    Handler { node: NodeId, class: Class },
    Lane { node: NodeId, next: Option<NodeId>, class: Class },
}

/// The work of the bursts that have been added so far.
struct Backlog<'a> {
    plan: &'a Plan,
    /// The links in `plan.links` by their ends, lower id first.
    links: SortedMap<(NodeId, NodeId), &'a LinkPlan>,
    max_transit_ns: u64,
    /// The time at which each queue finishes the work added so far, in microseconds.
    queues: SortedMap<Queue, u64>,
    /// The streams that each node sends, relays or receives.
    streams: SortedMap<NodeId, SortedSet<PlannedStream>>,
}

impl Backlog<'_> {
    /// Adds the work of a burst or flood. Other actions are ignored.
    fn add_action(&mut self, action: &Action) {
        match &action.act {
            Act::Send(burst) => {
                let frames_per_message = match self.plan.config.links.chunks {
                    Some(chunks) => burst.bytes.div_ceil(chunks.chunk_bytes).max(1),
                    None => 1,
                };
                self.add_burst(action, burst, frames_per_message.into());
            }
            // A flood causes the same work as a burst of its size. It is assumed to travel over the ring,
            // unless it names a relay in `via`.
            &Act::Flood(Flood { to, via, class, count, bytes, .. }) => {
                let route = if via.is_some() { Route::Links } else { Route::Ring };
                let burst = Burst { via, route, count, bytes, ..Burst::one(to, class) };
                self.add_burst(action, &burst, 1);
            }
            &Act::Hostile(HostileBurst { to, count, bytes, .. }) => {
                let burst = Burst { route: Route::Ring, count, bytes, ..Burst::one(to, HostileBurst::CLASS) };
                self.add_burst(action, &burst, 1);
            }
            _ => {}
        }
    }

    /// The node with the most streams may still have to write each of their records twice: in the batch in
    /// flight, and in the one that gathers behind it. Returns the time for those writes.
    fn remaining_writes_ns(&self) -> u64 {
        let max_streams = self.streams.values().map(|streams| streams.len() as u64).max().unwrap_or(0);
        self.plan.record_commit_ns().saturating_mul(2 * max_streams.min(MAX_SERIAL_RECORDS))
    }

    /// Adds the work of a burst whose messages are each split into `frames_per_message` frames.
    fn add_burst(&mut self, action: &Action, burst: &Burst, frames_per_message: u64) {
        let &Action { at_us, node: from, .. } = action;
        let &Burst { to, via, class, .. } = burst;
        let frames = (u64::from(burst.count) * u64::from(burst.copies)).saturating_mul(frames_per_message);
        let bytes = frames.saturating_mul(FRAME_OVERHEAD_BYTES + u64::from(burst.bytes));
        let verifications = if burst.is_relayed() { RELAYED_VERIFICATIONS } else { VERIFICATIONS };
        let path: Vec<NodeId> = [Some(from), via, Some(to)].into_iter().flatten().collect();
        for (index, node) in path.iter().enumerate() {
            let machine = self.plan.machine(*node);
            let work_ns = machine.processor_time_ns(frames, verifications, bytes);
            let handler_work_ns = frames.saturating_mul(machine.costs.handler_ns);
            let work_us = work_ns.div_ceil(1_000 * u64::from(self.plan.nodes[node.index()].cores));
            self.add_work(Queue::Processor(*node), at_us, work_us);
            self.add_work(Queue::Handler { node: *node, class }, at_us, handler_work_ns.div_ceil(1_000));
            self.streams.entry(*node).or_default().insert(PlannedStream {
                origin: from,
                destination: to,
                class,
            });
            if let Some(next) = path.get(index + 1) {
                // On a ring, the next node is not known in advance.
                let next = (burst.route == Route::Links).then_some(*next);
                let transit_us = self.lane_work_us(*node, next, frames);
                self.add_work(Queue::Lane { node: *node, next, class }, at_us, transit_us);
            }
        }
    }

    /// How long a lane takes to carry `frames`. It has at most `lane_window` unacknowledged frames in flight,
    /// and each such window of frames is assumed to take one slowest round trip.
    fn lane_work_us(&self, node: NodeId, next: Option<NodeId>, frames: u64) -> u64 {
        let round_trip_ns = self.transit_between_ns(node, next).saturating_mul(2);
        let windows = frames.div_ceil(self.plan.config.options.lane_window.get());
        round_trip_ns.saturating_mul(windows).div_ceil(1_000)
    }

    /// Appends work that arrives at `at_us` to a queue.
    fn add_work(&mut self, queue: Queue, at_us: u64, work_us: u64) {
        // A handler may be stalled until all faults end, so assume that its work starts then.
        let begins_us = if let Queue::Handler { .. } = queue { self.plan.quiesce_us } else { 0 };
        let done_us = self.queues.entry(queue).or_insert(begins_us);
        *done_us = (*done_us).max(at_us).saturating_add(work_us);
    }

    /// How long one frame takes from `node` to `next`, or on the slowest link if theirs is not known.
    fn transit_between_ns(&self, node: NodeId, next: Option<NodeId>) -> u64 {
        let link = next.and_then(|next| self.links.get(&(node.min(next), node.max(next))));
        link.map_or(self.max_transit_ns, |link| link_transit_ns(link))
    }
}

/// How long one frame takes on the slowest link.
fn max_transit_ns(plan: &Plan) -> u64 {
    let ring_transit_ns = plan.ring.iter().map(|RingPlan { links, .. }| {
        let min_bytes_per_s = match links.bandwidth_bytes_per_s {
            // Each link samples its bandwidth from this range. 0 means unlimited, so in a range that starts
            // at 0 the slowest value is 1.
            (0, 0) => 0,
            (0, _) => 1,
            (least, _) => least,
        };
        let (_, max_latency_us) = links.latency_us;
        let (_, max_jitter_us) = links.jitter_us;
        transit_ns(max_latency_us, max_jitter_us, min_bytes_per_s)
    });
    plan.links.iter().map(link_transit_ns).chain(ring_transit_ns).max().unwrap_or(0)
}

fn link_transit_ns(link: &LinkPlan) -> u64 {
    transit_ns(link.latency_us, link.jitter_us, link.bandwidth_bytes_per_s)
}

/// How long a frame of the maximum size takes on a link. A bandwidth of 0 is unlimited.
fn transit_ns(latency_us: u64, jitter_us: u64, bytes_per_s: u64) -> u64 {
    let transmission_ns = (FRAME_MAX_BYTES as u64 * 1_000_000_000).checked_div(bytes_per_s).unwrap_or(0);
    latency_us.saturating_add(jitter_us).saturating_mul(1_000).saturating_add(transmission_ns)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate as streams;
    use crate::workload::benchmark_plans;
    use groundhog_core::plan::{Crypto, Plan};

    /// The time at which a modified benchmark plan becomes idle, in milliseconds. In that plan, each node
    /// sends one burst on each of its 16 streams, and all bursts start together.
    fn idle_at_ms(act: impl FnOnce(&mut Plan)) -> u64 {
        let mut plan = benchmark_plans::admissions(benchmark_plans::FEWEST_NODES, 10, Crypto::KeyedHash);
        plan.quiesce_us = 0;
        act(&mut plan);
        estimate_idle_us(&streams::Plan::of(&plan.into()).unwrap()) / 1_000
    }

    #[test]
    fn each_slower_component_adds_at_least_its_own_delay() {
        let baseline_ms = idle_at_ms(|_| ());
        type Edit = fn(&mut Plan);
        // Each edit adds a second to one component, and the estimate must grow by at least the given time.
        let slowdowns: [(Edit, u64); 7] = [
            // A round trip: the frame and its acknowledgement.
            (|plan| plan.links.iter_mut().for_each(|link| link.latency_us += 1_000_000), 2_000),
            (|plan| plan.links.iter_mut().for_each(|link| link.jitter_us += 1_000_000), 2_000),
            // At this bandwidth, a frame of the maximum size takes a second.
            (|plan| plan.links.iter_mut().for_each(|link| link.bandwidth_bytes_per_s = 65_536), 1_000),
            // `idle_latency_us` allows for four commits, and each commit flushes a file and its directory.
            (|plan| plan.profile.disk_latency.flush_ns += 1_000_000_000, 4_000),
            (|plan| plan.profile.disk_latency.flush_directory_ns += 1_000_000_000, 4_000),
            // A message has at least two signatures to verify.
            (|plan| plan.profile.costs.verification_ns += 1_000_000_000, 2_000),
            // The receiver runs its handler once for a message.
            (|plan| plan.profile.costs.handler_ns += 1_000_000_000, 1_000),
        ];
        for (index, (act, min_increase_ms)) in slowdowns.into_iter().enumerate() {
            let actual_ms = idle_at_ms(act);
            assert!(
                actual_ms >= baseline_ms + min_increase_ms,
                "{index}: {baseline_ms} ms, then {actual_ms} ms"
            );
        }
    }

    #[test]
    fn work_adds_up_only_within_one_lane_or_handler() {
        // The first burst gets `count` messages, and every other burst one.
        let set_counts = |plan: &mut Plan, count| {
            for (index, action) in plan.actions.iter_mut().enumerate() {
                action.act.change(|act: &mut Act| {
                    let Act::Send(burst) = act else {
                        unreachable!("the benchmark plan has only send actions")
                    };
                    burst.count = if index == 0 { count } else { 1 };
                });
            }
        };
        let with_slow_links_ms = |count| {
            idle_at_ms(|plan| {
                for link in &mut plan.links {
                    link.latency_us = 1_000_000;
                    link.jitter_us = 0;
                    link.bandwidth_bytes_per_s = 0;
                }
                set_counts(plan, count);
            })
        };
        // The lane window is 8 frames, so 80 messages need 10 round trips of 2 s, and 8 messages need one.
        assert_eq!(with_slow_links_ms(80) - with_slow_links_ms(8), 9 * 2_000);
        let with_slow_handlers_ms = |count| {
            idle_at_ms(|plan| {
                plan.profile.costs.handler_ns = 1_000_000_000;
                set_counts(plan, count);
            })
        };
        // Each of the 72 additional messages occupies the handler for 1 s.
        assert_eq!(with_slow_handlers_ms(80) - with_slow_handlers_ms(8), 72_000);
    }

    #[test]
    fn extreme_latencies_do_not_overflow() {
        let ms = idle_at_ms(|plan| {
            plan.links.iter_mut().for_each(|link| link.latency_us = u64::MAX / 2);
            plan.profile.disk_latency.flush_ns = u64::MAX;
            plan.profile.costs.signature_ns = u64::MAX;
        });
        assert!(ms > u64::MAX / 1_000_000, "{ms}");
    }
}
