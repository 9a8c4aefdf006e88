//! Property tests of the network over random sequences of sends, faults, crashes and boots.

use super::*;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// One step of a random script.
#[derive(Clone, Debug)]
enum Step {
    Send { from: u16, to: u16, connection_index: usize, lane: u8 },
    Wait { us: u64 },
    // Unless `only_this_link` is set, the fault affects all links between the same two nodes.
    BeginFault { link: prop::sample::Index, only_this_link: bool, one_way: bool, fault: LinkFault },
    // Faults are numbered from 0 as they begin. This id need not be that of an active one.
    EndFault { fault_id: u32 },
    Crash { node: u16 },
    Boot { node: u16 },
}

const NODES: u16 = 3;

fn any_lane() -> impl Strategy<Value = u8> {
    0u8..4
}

fn any_fault() -> impl Strategy<Value = LinkFault> {
    prop_oneof![
        Just(LinkFault::Partition),
        (0u16..=1_000).prop_map(|per_mille| LinkFault::Loss { per_mille }),
        (0u16..=1_000).prop_map(|per_mille| LinkFault::Duplicate { per_mille }),
        (0u64..200_000).prop_map(|us| LinkFault::Delay { us }),
        (0u64..500_000).prop_map(|bytes_per_s| LinkFault::Bandwidth { bytes_per_s }),
        (0u8..2).prop_map(|channel| LinkFault::StallChannel { channel }),
    ]
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => (0..NODES, 0..NODES, 0usize..2, any_lane())
            .prop_map(|(from, to, connection_index, lane)| Step::Send { from, to, connection_index, lane }),
        4 => (0u64..15_000).prop_map(|us| Step::Wait { us }),
        2 => (any::<prop::sample::Index>(), any::<bool>(), any::<bool>(), any_fault())
            .prop_map(|(link, only_this_link, one_way, fault)| {
                Step::BeginFault { link, only_this_link, one_way, fault }
            }),
        1 => (0u32..8).prop_map(|fault_id| Step::EndFault { fault_id }),
        1 => (0..NODES).prop_map(|node| Step::Crash { node }),
        2 => (0..NODES).prop_map(|node| Step::Boot { node }),
    ]
}

/// A link between the nodes `a` and `b`. `number` distinguishes several links between the same nodes.
fn any_link(a: u16, b: u16, number: u8) -> impl Strategy<Value = LinkPlan> {
    let latency_us = 0u64..20_000;
    let jitter_us = 0u64..20_000;
    let channels = 2u8..=4;
    let duplicate_per_mille = 0u16..300;
    let unlimited_or_low_bandwidth = prop_oneof![Just(0), 10_000u64..900_000];
    (latency_us, jitter_us, unlimited_or_low_bandwidth, channels, any::<bool>(), duplicate_per_mille)
        .prop_map(
            move |(latency_us, jitter_us, bandwidth_bytes_per_s, channels, ordered, duplicate_per_mille)| {
                LinkPlan {
                    latency_us,
                    jitter_us,
                    bandwidth_bytes_per_s,
                    channels,
                    ordered,
                    loss_per_mille: duplicate_per_mille / 3,
                    duplicate_per_mille,
                    number,
                    ..plain_link(a, b)
                }
            },
        )
}

/// Sends a frame over the route's connection with this index. Either end of a loopback connection can send,
/// so each end counts as a connection.
fn send_over_nth_connection(run: &mut Run, now: SimTime, route: Route, index: usize, sequence: u64) {
    let mut ends = Vec::new();
    for connection in run.network.connections(node(route.from), node(route.to)) {
        ends.push(connection);
        if route.from == route.to {
            let (_, other_end) = connection.other_end(node(route.to));
            ends.push(other_end);
        }
    }
    match ends.get(index) {
        Some(connection) => run.send_over(now, route, *connection, sequence),
        // `send` uses the first connection, or loses the frame if there is none.
        None => run.send(now, route, sequence),
    };
}

/// Executes the steps, ends all faults and delivers the remaining frames. Returns the number of frames sent.
fn execute_steps(run: &mut Run, links: &[LinkPlan], steps: &[Step]) -> u64 {
    let mut now = SimTime(0);
    let mut sent = 0u64;
    let mut faults_begun = 0;
    let mut alive = [true; NODES as usize];
    for step in steps {
        match *step {
            Step::Send { from, to, connection_index, lane } if alive[usize::from(from)] => {
                send_over_nth_connection(run, now, Route { from, to, lane }, connection_index, sent);
                sent += 1;
            }
            Step::Send { .. } => {}
            Step::Wait { us } => {
                now = now.plus_ns(us * 1_000);
                run.run_until(now);
            }
            Step::BeginFault { link, only_this_link, one_way, fault } => {
                let LinkPlan { a, b, number, .. } = *link.get(links);
                let number = only_this_link.then_some(number);
                run.network.begin_fault(FaultId(faults_begun), (a, b), number, one_way, fault);
                faults_begun += 1;
            }
            Step::EndFault { fault_id } => run.end_fault(now, FaultId(fault_id)),
            Step::Crash { node } => {
                alive[usize::from(node)] = false;
                run.disconnect_crashed(node);
            }
            Step::Boot { node: id } => {
                let was_alive = std::mem::replace(&mut alive[usize::from(id)], true);
                if !was_alive {
                    run.network.ready(node(id));
                }
            }
        }
    }
    let scheduled = run.network.heal_all(now);
    run.schedule(scheduled);
    run.finish();
    sent
}

/// Random links and a script. Every pair of nodes is linked, nodes 0 and 1 twice, and node 2 also to itself.
fn any_run() -> impl Strategy<Value = (Vec<LinkPlan>, Vec<Step>)> {
    let ends_and_numbers = [(0, 1, 0), (0, 2, 0), (1, 2, 0), (0, 1, 1), (2, 2, 0)];
    let links = Vec::from(ends_and_numbers.map(|(a, b, number)| any_link(a, b, number)));
    (links, proptest::collection::vec(any_step(), 0..200))
}

proptest! {
    #[test]
    fn each_frame_is_delivered_once_or_lost_once((links, steps) in any_run()) {
        let mut run = Run::with_nodes(NODES, &links);
        let sent = execute_steps(&mut run, &links, &steps);
        prop_assert_eq!(run.network.in_flight(), 0);
        // How often each frame was delivered or lost, not counting duplicates.
        let mut outcome_counts: BTreeMap<FrameNumber, u32> = BTreeMap::new();
        let mut delivered = BTreeSet::new();
        let mut duplicated = BTreeSet::new();
        for arrival in &run.arrivals {
            if arrival.duplicate {
                prop_assert!(delivered.contains(&arrival.frame.number), "a duplicate follows its original");
                prop_assert!(duplicated.insert(arrival.frame.number), "at most one duplicate");
            } else {
                delivered.insert(arrival.frame.number);
                *outcome_counts.entry(arrival.frame.number).or_default() += 1;
            }
        }
        for (number, _) in &run.lost {
            *outcome_counts.entry(*number).or_default() += 1;
        }
        prop_assert_eq!(outcome_counts.len() as u64, sent);
        prop_assert!(outcome_counts.values().all(|count| *count == 1));
    }

    #[test]
    fn an_ordered_channel_never_reorders((links, steps) in any_run()) {
        let mut run = Run::with_nodes(NODES, &links);
        execute_steps(&mut run, &links, &steps);
        let mut latest_by_channel = BTreeMap::new();
        for Arrival { frame, .. } in run.arrivals.iter().filter(|arrival| !arrival.duplicate) {
            let channel = (frame.link, frame.side, frame.sent.channel);
            if links[frame.link as usize].ordered
                && let Some(earlier) = latest_by_channel.insert(channel, frame.number)
            {
                prop_assert!(earlier < frame.number);
            }
        }
    }

    #[test]
    fn the_same_calls_give_the_same_run((links, steps) in any_run()) {
        let runs = [(); 2].map(|()| {
            let mut run = Run::with_nodes(NODES, &links);
            execute_steps(&mut run, &links, &steps);
            (run.arrivals, run.lost)
        });
        prop_assert_eq!(&runs[0], &runs[1]);
    }

    // Shrinking removes messages from a plan, and the failure must not vanish because the others move.
    #[test]
    fn removing_one_message_does_not_change_other_arrivals(
        // Each send is its time in microseconds, its lane, and whether it goes from node 1 to node 0.
        mut sends in proptest::collection::vec((0u64..50_000, any_lane(), any::<bool>()), 2..60),
        removed: prop::sample::Index,
        loss_per_mille in 0u16..500,
        duplicate_per_mille in 0u16..500,
    ) {
        let link = LinkPlan {
            jitter_us: 30_000, ordered: false, loss_per_mille, duplicate_per_mille, ..plain_link(0, 1)
        };
        sends.sort_by_key(|(us, ..)| *us);
        let removed = removed.index(sends.len()) as u64;
        // The arrivals of all frames except the removed one, when the frame `without` is not sent.
        let outcome = |without: Option<u64>| {
            let mut run = Run::with_nodes(2, std::slice::from_ref(&link));
            for (sequence, (us, lane, is_backward)) in (0u64..).zip(&sends) {
                if Some(sequence) == without {
                    continue;
                }
                let route = if *is_backward { BACKWARD } else { FORWARD };
                run.send(SimTime(us * 1_000), route.on_lane(*lane), sequence);
            }
            run.finish();
            let mut arrivals: Vec<(u64, bool, SimTime)> = run.arrivals.iter()
                .map(|arrival| (sequence_of(&arrival.frame.sent), arrival.duplicate, arrival.at))
                .filter(|(sequence, ..)| *sequence != removed)
                .collect();
            arrivals.sort_unstable();
            arrivals
        };
        prop_assert_eq!(outcome(None), outcome(Some(removed)));
    }

    #[test]
    fn removing_one_message_does_not_change_other_latencies_on_an_ordered_slow_link(
        count in 2u64..40, removed: prop::sample::Index, jitter_us in 0u64..50_000,
    ) {
        let link = LinkPlan {
            jitter_us, bandwidth_bytes_per_s: 200_000, loss_per_mille: 200, ..plain_link(0, 1)
        };
        let removed = removed.index(count as usize) as u64;
        // Each frame's sampled latency, or `None` if it is lost, when the frame `without` is not sent.
        let latencies = |without: Option<u64>| {
            let mut run = Run::with_nodes(2, std::slice::from_ref(&link));
            let send = |sequence| match run.send(SimTime(sequence * 1_000), FORWARD.on_lane(2), sequence) {
                Sent::InFlight { latency_ns, .. } => (sequence, Some(latency_ns)),
                Sent::Lost { .. } => (sequence, None),
            };
            (0..count).filter(|sequence| Some(*sequence) != without).map(send).collect::<Vec<_>>()
        };
        let mut expected = latencies(None);
        expected.retain(|(sequence, _)| *sequence != removed);
        prop_assert_eq!(expected, latencies(Some(removed)));
    }
}
