//! Tests of parallel connections, loopback connections, and how a peer notices a close.

use super::*;
use crate::units::Life;

/// Two links between two nodes.
fn two_links(link: &LinkPlan) -> [LinkPlan; 2] {
    [0, 1].map(|number| LinkPlan { number, ..link.clone() })
}

impl Run {
    /// The connections of two nodes, as the first sees them.
    fn connections(&self, from: u16, to: u16) -> Vec<Connection> {
        self.network.connections(node(from), node(to)).collect()
    }
}

#[test]
fn parallel_connections_have_independent_latencies_and_ordering() {
    let mut run = Run::with_nodes(2, &two_links(&LinkPlan { jitter_us: 20_000, ..plain_link(0, 1) }));
    let [first, second] = run.connections(0, 1)[..] else { panic!("two connections") };
    assert_eq!((first.number, second.number, first.generation == second.generation), (0, 1, false));
    // Send the same frames over both connections. Each copy must get its own jitter.
    let mut equal_latencies = 0;
    for sequence in 0..100 {
        let latency = [first, second].map(|connection| {
            match run.send_over(at_ms(sequence), FORWARD, connection, sequence) {
                Sent::InFlight { latency_ns, .. } => latency_ns,
                Sent::Lost { .. } => panic!("nothing is lost here"),
            }
        });
        equal_latencies += u32::from(latency[0] == latency[1]);
    }
    assert_eq!(equal_latencies, 0);
    run.finish();
    // Each connection keeps its own order, but frames of one overtake those of the other.
    let sequences_over = |connection: Connection| {
        let arrivals =
            run.arrivals.iter().filter(move |arrival| arrival.frame.sent.generation == connection.generation);
        arrivals.map(|arrival| sequence_of(&arrival.frame.sent)).collect::<Vec<_>>()
    };
    assert!(
        sequences_over(first).is_sorted()
            && sequences_over(second).is_sorted()
            && !run.sequences().is_sorted()
    );
    assert_eq!((sequences_over(first).len(), sequences_over(second).len()), (100, 100));
}

#[test]
fn adding_a_link_does_not_change_the_random_values_of_the_first() {
    let link =
        LinkPlan { jitter_us: 20_000, loss_per_mille: 100, duplicate_per_mille: 100, ..plain_link(0, 1) };
    let arrivals = |links: &[LinkPlan]| {
        let mut run = Run::with_nodes(2, links);
        for sequence in 0..100 {
            run.send(at_ms(sequence), FORWARD, sequence);
        }
        run.finish();
        run.arrivals
    };
    assert_eq!(arrivals(&two_links(&link)), arrivals(&[link]));
}

#[test]
fn a_loopback_connection_has_two_distinct_ends() {
    let mut run = Run::with_nodes(2, &[LinkPlan { jitter_us: 20_000, ..plain_link(1, 1) }, plain_link(0, 1)]);
    let loopback = Route::new(1, 1);
    let [first] = run.connections(1, 1)[..] else { panic!("one connection") };
    // Both ends are on node 1, and each is the other end of the other.
    let (itself, second) = first.other_end(node(1));
    assert_eq!((itself, second.other_end(itself)), (node(1), (node(1), first)));
    // Send the same sequence number from each end.
    let latencies =
        [first, second].map(|connection| match run.send_over(SimTime(0), loopback, connection, 7) {
            Sent::InFlight { latency_ns, .. } => latency_ns,
            Sent::Lost { .. } => panic!("nothing is lost here"),
        });
    assert_ne!(latencies[0], latencies[1], "the two directions have independent latencies");
    run.finish();
    let mut arrival_generations: Vec<_> =
        run.arrivals.iter().map(|arrival| arrival.frame.sent.generation).collect();
    arrival_generations.sort_unstable();
    assert_eq!(
        arrival_generations,
        [first.generation, second.generation],
        "each end has what the other sent"
    );
    // Partition the direction in which the first end sends.
    run.begin_fault(FaultId(0), OneWay { from: 1, to: 1 }, LinkFault::Partition);
    run.send_over(at_ms(50), loopback, first, 8);
    run.send_over(at_ms(50), loopback, second, 9);
    run.send_over(at_ms(50), loopback, second, 10);
    assert_eq!(run.lost.len(), 1, "a one-way fault spares the other direction");
    // A crash closes both of the node's links, and loses the two frames still in flight.
    assert_eq!(run.disconnect_crashed(1).connections.len(), 2);
    assert_eq!(run.lost.len(), 3);
    // Connections reopen in order of peer, so the loopback connection is the second.
    let reopened = run.network.ready(node(1))[1];
    assert!(reopened.generation > second.generation, "generations are never reused");
}

#[test]
fn a_fault_affects_the_numbered_link_or_all_links_between_two_nodes() {
    for (number, expected_lost) in [(Some(0), vec![0, 2]), (Some(1), vec![1, 3]), (None, vec![0, 1, 2, 3])] {
        let mut run = Run::with_nodes(2, &two_links(&plain_link(0, 1)));
        run.begin_fault_on_link(FaultId(3), BothWays(1, 0), number, LinkFault::Partition);
        // Frames 0 and 2 take link 0, and frames 1 and 3 take link 1.
        for (sequence, connection) in (0..).zip(run.connections(0, 1).into_iter().cycle().take(4)) {
            run.send_over(SimTime(0), FORWARD, connection, sequence);
        }
        assert_eq!(run.lost.iter().map(|(frame, _)| frame.0).collect::<Vec<_>>(), expected_lost);
        run.end_fault(at_ms(1), FaultId(3));
        assert!(run.network.is_healed());
    }
}

#[test]
fn a_dropped_connection_reopens_with_a_new_generation_when_the_fault_ends() {
    let mut run = Run::with_nodes(2, &two_links(&plain_link(0, 1)));
    let [first, second] = run.connections(0, 1)[..] else { panic!("two connections") };
    run.send_over(SimTime(0), FORWARD, first, 0);
    run.send_over(SimTime(0), FORWARD, second, 1);
    // Drop the connection of link 0, with one frame in flight on each link. Only its own frame is lost.
    run.begin_fault_on_link(FaultId(7), BothWays(0, 1), Some(first.number), LinkFault::DropConnection);
    let lost = run.network.disconnect(node(0), &first).expect("the connection is open");
    assert_eq!(lost.iter().map(|(frame, _)| frame.number.0).collect::<Vec<_>>(), [0]);
    assert!(run.network.disconnect(node(0), &first).is_none(), "the connection is already closed");
    assert_eq!((run.connections(0, 1), run.network.connect_ready().len()), (vec![second], 0));
    // While the fault lasts, a restart reconnects only link 1. Link 0 follows when the fault ends.
    run.disconnect_crashed(1);
    let [after_restart] = run.network.ready(node(1))[..] else {
        panic!("a restart does not bring the first back")
    };
    run.end_fault(SimTime(0), FaultId(7));
    let [(_, reopened)] = run.network.connect_ready()[..] else { panic!("the first link reconnects") };
    assert_eq!((after_restart.number, reopened.number), (1, 0));
    assert!(second.generation < after_restart.generation && after_restart.generation < reopened.generation);
    assert!(run.network.connect_ready().is_empty(), "both connections are open");
}

/// Whether the node that closes a connection notifies its peer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Closer {
    Notifies,
    Silent,
}

const NEVER: SimTime = SimTime(u64::MAX);

/// When node 1 notices that node 0 closed their connection at time 0. `fault` affects the direction of the
/// notification until `fault_end`.
fn close_noticed_at(closer: Closer, fault: Option<LinkFault>, fault_end: SimTime) -> SimTime {
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    let [connection] = run.connections(1, 0)[..] else { panic!("one connection") };
    if let Some(fault) = fault {
        run.begin_fault(FaultId(0), OneWay { from: 0, to: 1 }, fault);
    }
    let unnoticed = UnnoticedClose { node: node(1), life: Life(0), connection, closed_at: SimTime(0) };
    let mut now = SimTime(0);
    while let Some(later) = run.network.notices_later(now, &unnoticed, closer == Closer::Silent) {
        assert!(later > now);
        now = later;
        if now >= fault_end {
            run.end_fault(now, FaultId(0));
        }
    }
    now
}

#[test]
fn the_notification_of_a_close_takes_the_latency_plus_any_delay() {
    assert_eq!(close_noticed_at(Closer::Notifies, None, NEVER), at_ms(10));
    let delay = LinkFault::Delay { us: 50_000 };
    assert_eq!(close_noticed_at(Closer::Notifies, Some(delay), NEVER), at_ms(10 + 50));
}

#[test]
fn a_blocked_close_is_noticed_after_the_fault_or_at_the_idle_timeout() {
    let fault_end = at_ms(500);
    let within_one_retry = fault_end..=fault_end.plus_ns(RETRY_NS);
    for fault in [LinkFault::Partition, LinkFault::Delay { us: 3_600_000_000 }] {
        let noticed_at = close_noticed_at(Closer::Notifies, Some(fault), fault_end);
        assert!(within_one_retry.contains(&noticed_at), "{fault:?}");
        assert_eq!(close_noticed_at(Closer::Notifies, Some(fault), NEVER), SimTime(IDLE_TIMEOUT_NS));
    }
}

#[test]
fn a_silent_close_is_noticed_at_the_idle_timeout() {
    assert_eq!(close_noticed_at(Closer::Silent, None, NEVER), SimTime(IDLE_TIMEOUT_NS));
}
