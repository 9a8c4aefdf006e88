//! Tests of delivery without faults, and of opening and closing connections.

use super::*;

#[test]
fn a_frame_takes_its_latency_and_arrives_whole() {
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    run.send(at_ms(5), FORWARD.on_lane(2), 3);
    run.finish();
    let [arrival] = &run.arrivals[..] else { panic!("one arrival") };
    assert_eq!((arrival.at, arrival.duplicate), (at_ms(15), false));
    assert_eq!((sequence_of(&arrival.frame.sent), arrival.frame.sent.bytes.len()), (3, 1_000));
    assert_eq!(run.network.in_flight(), 0);
}

#[test]
fn an_ordered_channel_keeps_order_under_jitter_and_an_unordered_one_does_not() {
    for ordered in [true, false] {
        let mut run = Run::with_nodes(2, &[LinkPlan { jitter_us: 20_000, ordered, ..plain_link(0, 1) }]);
        for sequence in 0..100 {
            run.send(at_ms(sequence), FORWARD, sequence);
        }
        run.finish();
        let sequences = run.sequences();
        assert_eq!(sequences.len(), 100);
        assert_eq!(sequences.is_sorted(), ordered);
    }
}

#[test]
fn channels_do_not_wait_for_each_other() {
    let mut run = Run::with_nodes(2, &[LinkPlan { jitter_us: 20_000, ..plain_link(0, 1) }]);
    for sequence in 0..100 {
        // Each millisecond, send one frame on each of the four lanes. Each lane has its own channel.
        run.send(at_ms(sequence / 4), FORWARD.on_lane((sequence % 4) as u8), sequence);
    }
    run.finish();
    assert!(!run.sequences().is_sorted());
    for lane in 0..4 {
        let lane_arrivals = run.arrivals.iter().filter(|arrival| arrival.frame.sent.lane == Lane(lane));
        assert!(lane_arrivals.map(|arrival| arrival.frame.number).is_sorted());
    }
}

#[test]
fn jitter_stays_within_its_bound_and_is_used() {
    let mut run = Run::with_nodes(2, &[LinkPlan { jitter_us: 2_000, ordered: false, ..plain_link(0, 1) }]);
    let mut latencies_ns = Vec::new();
    for sequence in 0..500 {
        let Sent::InFlight { latency_ns, scheduled, .. } = run.send(SimTime(0), FORWARD, sequence) else {
            panic!("nothing is lost here")
        };
        assert_eq!(scheduled.deliver_at, SimTime(latency_ns));
        latencies_ns.push(latency_ns);
    }
    latencies_ns.sort_unstable();
    latencies_ns.dedup();
    // Nearly all 500 latencies differ, and they come within 0.1 ms of both ends of the range from 10 to 12
    // ms.
    assert!(latencies_ns.len() > 490);
    assert!(latencies_ns[0] >= 10 * MS && latencies_ns[0] < 10 * MS + 100_000);
    assert!(latencies_ns.last().is_some_and(|highest| (12 * MS - 100_000..=12 * MS).contains(highest)));
}

#[test]
fn bandwidth_sends_one_frame_after_the_other_in_each_direction() {
    // 1,000 bytes at 100,000 bytes a second: 10 ms each.
    let mut run = Run::with_nodes(2, &[LinkPlan { bandwidth_bytes_per_s: 100_000, ..plain_link(0, 1) }]);
    for sequence in 0..3 {
        run.send(SimTime(0), FORWARD.on_lane(sequence as u8), sequence);
    }
    run.send(SimTime(0), BACKWARD, 9);
    run.send(at_ms(100), FORWARD, 4);
    run.finish();
    // The first three queue although their lanes differ. Frame 9 goes the other way, and frame 4 finds the
    // link idle.
    assert_eq!(run.arrived(), [(0, 20), (9, 20), (1, 30), (2, 40), (4, 120)]);
}

#[test]
fn loss_and_duplication_occur_at_the_rates_in_the_plan() {
    let link = LinkPlan { loss_per_mille: 200, duplicate_per_mille: 100, ..plain_link(0, 1) };
    let mut run = Run::with_nodes(2, &[link]);
    for sequence in 0..2_000 {
        run.send(SimTime(sequence), FORWARD, sequence);
    }
    run.finish();
    let duplicates = run.arrivals.iter().filter(|arrival| arrival.duplicate).count();
    // Expect 20% of 2,000 frames to be lost, and 10% of the other 1,600 to be duplicated.
    assert!(run.lost.len().abs_diff(400) < 80, "{}", run.lost.len());
    assert!(duplicates.abs_diff(160) < 50, "{duplicates}");
    assert_eq!(run.arrivals.len(), 2_000 - run.lost.len() + duplicates);
    assert!(run.lost.iter().all(|(_, cause)| *cause == LossCause::LINK_LOSS));
}

#[test]
fn nothing_passes_without_a_link_or_a_live_connection() {
    let mut run = Run::with_nodes(3, &[plain_link(0, 1)]);
    let is_lost_to = |sent, expected| matches!(sent, Sent::Lost { cause, .. } if cause == expected);
    // Node 2 has no link.
    assert!(is_lost_to(run.send(SimTime(0), Route::new(0, 2), 0), LossCause::CONNECTION_CLOSED));
    run.disconnect_crashed(1);
    assert!(is_lost_to(run.send(SimTime(0), FORWARD, 1), LossCause::RECEIVER_NOT_READY));
    let reconnected = run.network.ready(node(1));
    assert_eq!(
        reconnected,
        [Connection { peer: node(0), number: 0, generation: LinkGeneration(2), channels: 4 }]
    );
    // The new connection does not carry a frame that names the old one.
    let stale = outgoing(FORWARD, LinkGeneration(1), 2);
    assert!(is_lost_to(run.send_frame(SimTime(0), stale), LossCause::CONNECTION_CLOSED));
    run.send(SimTime(0), FORWARD, 3);
    run.finish();
    assert_eq!(run.sequences(), [3]);
}

#[test]
fn a_crash_closes_connections_and_returns_each_frame_once_with_its_cause() {
    let mut run = Run::with_nodes(3, &[plain_link(0, 1), plain_link(1, 2)]);
    // The network numbers frames from 0 in the order of sending, so here a frame's number is its sequence.
    // Node 1 crashes at 15 ms. By then:
    // - frames 0 and 1, between nodes 0 and 1, have arrived at 10 ms;
    // - frame 2, to node 1, and frame 3, from node 1, are stalled on the link to node 2;
    // - frame 4, sent to node 1 at 9 ms, is in flight.
    run.begin_fault(FaultId(0), BothWays(2, 1), LinkFault::StallChannel { channel: 0 });
    for (from, to, sequence) in [(0, 1, 0), (1, 0, 1), (2, 1, 2), (1, 2, 3)] {
        run.send(SimTime(0), Route::new(from, to), sequence);
    }
    run.run_until(at_ms(9));
    run.send(at_ms(9), FORWARD, 4);
    run.run_until(at_ms(15));
    assert_eq!(run.sequences(), [0, 1]);
    let closed = run.disconnect_crashed(1);
    let peers: Vec<NodeId> = closed.connections.iter().map(|connection| connection.peer).collect();
    assert_eq!(peers, [node(0), node(2)]);
    let causes: Vec<_> = closed.lost.iter().map(|(frame, cause)| (frame.number.0, *cause)).collect();
    let expected =
        [(2, LossCause::RECEIVER_CRASH), (3, LossCause::SENDER_CRASH), (4, LossCause::RECEIVER_CRASH)];
    assert_eq!(causes, expected);
    assert_eq!(run.network.in_flight(), 0);
    // None of those frames reaches the next incarnation.
    run.network.ready(node(1));
    run.end_fault(at_ms(20), FaultId(0));
    run.finish();
    assert_eq!(run.sequences(), [0, 1]);
    // Disconnecting is idempotent: the first call closes the new connections, and the second finds none.
    run.disconnect_crashed(1);
    assert!(run.disconnect_crashed(1).connections.is_empty());
}

#[test]
fn a_full_direction_drops_frames_without_affecting_the_other() {
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    for sequence in 0..u64::from(MAX_FRAMES_PER_DIRECTION) {
        run.send(SimTime(0), FORWARD, sequence);
    }
    assert!(run.lost.is_empty());
    // The limit is shared by all lanes of a direction, so the first of these two frames is lost.
    run.send(SimTime(0), FORWARD.on_lane(1), 1);
    run.send(SimTime(0), BACKWARD, 1);
    assert_eq!(run.lost.iter().map(|(_, cause)| *cause).collect::<Vec<_>>(), [LossCause::LANE_FULL]);
}

#[test]
fn a_replayed_frame_has_its_own_latency() {
    let mut run =
        Run::with_nodes(2, &[LinkPlan { jitter_us: 1_000_000, ordered: false, ..plain_link(0, 1) }]);
    let original = outgoing(FORWARD, LinkGeneration(1), 5);
    let mut latencies = Vec::new();
    // A frame's random values are derived from its identity, which is four arbitrary numbers. Here the last
    // one tells the replays apart. Replay 0 is sent twice, and only those two frames have equal latencies.
    for replay in [0, 0, 1, 2] {
        let identity = [0, 1, 5, replay];
        let sent = run.send_frame(SimTime(0), Outgoing { identity, ..original.clone() });
        let Sent::InFlight { latency_ns, .. } = sent else { panic!("nothing is lost here") };
        latencies.push(latency_ns);
    }
    assert_eq!(latencies[0], latencies[1]);
    assert!(latencies[1] != latencies[2] && latencies[2] != latencies[3] && latencies[0] != latencies[3]);
}

#[test]
fn signals_return_after_the_latency_of_their_own_direction() {
    let mut run = Run::with_nodes(2, &[LinkPlan { jitter_us: 5_000, ..plain_link(0, 1) }]);
    run.send(SimTime(0), FORWARD, 0);
    run.finish();
    // A signal is a credit or a delivery notice, which a frame's receiver returns to its sender.
    let path = run.arrivals[0].frame.return_path();
    let now = run.arrivals[0].at;
    let send_signal = |kind| run.network.signal(now, kind, &path).unwrap();
    let (credit, credit_at) = send_signal(SignalKind::Credit);
    let (_, notice_at) = send_signal(SignalKind::DeliveryNotice);
    // Each signal takes the 10 ms of latency, plus its own jitter of up to 5 ms.
    assert_ne!(credit_at, notice_at);
    for at in [credit_at, notice_at] {
        assert!((now.plus_ns(10 * MS)..=now.plus_ns(15 * MS)).contains(&at));
    }
    assert_eq!(run.network.signal_arrives(credit_at, &credit), SignalArrival::Arrived);
    // A signal ends with its connection, even if the nodes reconnect.
    run.disconnect_crashed(0);
    assert_eq!(run.network.signal_arrives(credit_at, &credit), SignalArrival::Gone);
    run.network.ready(node(0));
    assert_eq!(run.network.signal_arrives(credit_at, &credit), SignalArrival::Gone);
    assert_eq!(run.network.signal(credit_at, SignalKind::Credit, &path), None);
}
