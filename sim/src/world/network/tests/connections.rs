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

    fn tear_down(&mut self, fault: u32, number: Option<u8>) {
        let ends = (node(0), node(1));
        self.network.begin_fault(FaultId(fault), ends, number, false, LinkFault::DropConnection);
    }
}

#[test]
fn parallel_connections_have_independent_latencies_and_ordering() {
    let mut run = Run::new(2, &two_links(&LinkPlan { jitter_us: 20_000, ..plain(0, 1) }));
    let [one, other] = run.connections(0, 1)[..] else { panic!("two connections") };
    assert_eq!((one.number, other.number, one.generation == other.generation), (0, 1, false));
    let mut alike = 0;
    for sequence in 0..100 {
        let latency = [one, other].map(|by| match run.send_over(at_ms(sequence), 0, by, 0, sequence) {
            Sent::InFlight { latency_ns, .. } => latency_ns,
            Sent::Lost { .. } => panic!("nothing is lost here"),
        });
        alike += u32::from(latency[0] == latency[1]);
    }
    assert_eq!(alike, 0);
    run.finish();
    let by = |connection: Connection| {
        let arrivals =
            run.arrivals.iter().filter(move |at| at.frame.sent.generation == connection.generation);
        arrivals.map(|arrival| sequence_of(&arrival.frame.sent)).collect::<Vec<_>>()
    };
    assert!(by(one).is_sorted() && by(other).is_sorted() && !run.sequences().is_sorted());
    assert_eq!((by(one).len(), by(other).len()), (100, 100));
}

#[test]
fn adding_a_link_does_not_change_the_random_values_of_the_first() {
    let link = LinkPlan { jitter_us: 20_000, loss_per_mille: 100, duplicate_per_mille: 100, ..plain(0, 1) };
    let arrivals = |links: &[LinkPlan]| {
        let mut run = Run::new(2, links);
        for sequence in 0..100 {
            run.send(at_ms(sequence), 0, 1, 0, sequence);
        }
        run.finish();
        run.arrivals
    };
    assert_eq!(arrivals(&two_links(&link)), arrivals(&[link]));
}

#[test]
fn a_loopback_connection_has_two_distinct_ends() {
    let mut run = Run::new(2, &[LinkPlan { jitter_us: 20_000, ..plain(1, 1) }, plain(0, 1)]);
    let [one] = run.connections(1, 1)[..] else { panic!("one connection") };
    let (itself, other) = one.other_end(node(1));
    assert_eq!((itself, other.other_end(itself)), (node(1), (node(1), one)));
    let latencies = [one, other].map(|by| match run.send_over(SimTime(0), 1, by, 0, 7) {
        Sent::InFlight { latency_ns, .. } => latency_ns,
        Sent::Lost { .. } => panic!("nothing is lost here"),
    });
    assert_ne!(latencies[0], latencies[1], "the two directions have independent latencies");
    run.finish();
    let mut came_by: Vec<_> = run.arrivals.iter().map(|arrival| arrival.frame.sent.generation).collect();
    came_by.sort_unstable();
    assert_eq!(came_by, [one.generation, other.generation], "each end has what the other sent");
    run.begin(0, 1, 1, true, LinkFault::Partition);
    run.send_over(at_ms(50), 1, one, 0, 8);
    run.send_over(at_ms(50), 1, other, 0, 9);
    run.send_over(at_ms(50), 1, other, 0, 10);
    assert_eq!(run.lost.len(), 1, "a one-way fault spares the other direction");
    assert_eq!(run.disconnect_crashed(1).connections.len(), 2);
    assert_eq!(run.lost.len(), 3);
    let again = run.network.ready(node(1))[1];
    assert!(again.generation > other.generation, "generations are never reused");
}

#[test]
fn a_fault_affects_the_numbered_link_or_all_links_between_two_nodes() {
    for (number, lost) in [(Some(0), vec![0, 2]), (Some(1), vec![1, 3]), (None, vec![0, 1, 2, 3])] {
        let mut run = Run::new(2, &two_links(&plain(0, 1)));
        let ends = (node(1), node(0));
        run.network.begin_fault(FaultId(3), ends, number, false, LinkFault::Partition);
        for (sequence, by) in (0..).zip(run.connections(0, 1).into_iter().cycle().take(4)) {
            run.send_over(SimTime(0), 0, by, 0, sequence);
        }
        assert_eq!(run.lost.iter().map(|(frame, _)| frame.0).collect::<Vec<_>>(), lost);
        run.end(at_ms(1), 3);
        assert!(run.network.is_healed());
    }
}

#[test]
fn a_dropped_connection_reopens_with_a_new_generation_when_the_fault_ends() {
    let mut run = Run::new(2, &two_links(&plain(0, 1)));
    let [first, second] = run.connections(0, 1)[..] else { panic!("two connections") };
    run.send_over(SimTime(0), 0, first, 0, 0);
    run.send_over(SimTime(0), 0, second, 0, 1);
    run.tear_down(7, Some(0));
    let lost = run.network.disconnect(node(0), &first).expect("the connection is open");
    assert_eq!(lost.iter().map(|(frame, _)| frame.number.0).collect::<Vec<_>>(), [0]);
    assert!(run.network.disconnect(node(0), &first).is_none(), "the connection is already closed");
    assert_eq!((run.connections(0, 1), run.network.connect_ready().len()), (vec![second], 0));
    run.disconnect_crashed(1);
    let [other] = run.network.ready(node(1))[..] else { panic!("a restart does not bring the first back") };
    run.end(SimTime(0), 7);
    let [(_, again)] = run.network.connect_ready()[..] else { panic!("the first link reconnects") };
    assert_eq!((other.number, again.number), (1, 0));
    assert!(second.generation < other.generation && other.generation < again.generation);
    assert!(run.network.connect_ready().is_empty(), "both connections are open");
}

#[test]
fn a_peer_notices_a_close_by_notification_or_idle_timeout() {
    // The time at which a node notices that its peer closed at time 0, with `fault` active until `ends_at`.
    let noticed_at = |fault: Option<LinkFault>, ends_at: SimTime, mute: bool| {
        let mut run = Run::new(2, &[plain(0, 1)]);
        let [connection] = run.connections(1, 0)[..] else { panic!("one connection") };
        if let Some(fault) = fault {
            run.begin(0, 0, 1, true, fault);
        }
        let unnoticed = UnnoticedClose { node: node(1), life: Life(0), connection, closed_at: SimTime(0) };
        let mut now = SimTime(0);
        while let Some(later) = run.network.notices_later(now, &unnoticed, mute) {
            assert!(later > now);
            now = later;
            if now >= ends_at {
                run.end(now, 0);
            }
        }
        now
    };
    let (half, never) = (at_ms(500), SimTime(u64::MAX));
    assert_eq!(noticed_at(None, never, false), at_ms(10));
    assert_eq!(noticed_at(Some(LinkFault::Delay { us: 50_000 }), never, false), at_ms(60));
    for fault in [LinkFault::Partition, LinkFault::Delay { us: 3_600_000_000 }] {
        assert!((half..=half.plus_ns(RETRY_NS)).contains(&noticed_at(Some(fault), half, false)), "{fault:?}");
        assert_eq!(noticed_at(Some(fault), never, false), SimTime(IDLE_TIMEOUT_NS));
    }
    assert_eq!(noticed_at(None, never, true), SimTime(IDLE_TIMEOUT_NS));
}
