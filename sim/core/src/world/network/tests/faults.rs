//! Tests that each link fault has its effect while it is active, and that the effect ends.

use super::*;

/// Sends frame 0 forward and frame 1 backward at 0 ms under the fault, ends it at 50 ms, and sends frames 2
/// and 3 likewise at 100 ms.
fn send_during_and_after(fault: LinkFault, scope: Scope) -> Run {
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    run.begin_fault(FaultId(0), scope, fault);
    assert!(!run.network.is_healed());
    run.send(SimTime(0), FORWARD, 0);
    run.send(SimTime(0), BACKWARD, 1);
    run.run_until(at_ms(50));
    run.end_fault(at_ms(50), FaultId(0));
    assert!(run.network.is_healed());
    run.send(at_ms(100), FORWARD, 2);
    run.send(at_ms(100), BACKWARD, 3);
    run.finish();
    run
}

/// Frames 2 and 3 of `send_during_and_after`, with the normal latency.
const ARRIVALS_AFTER_FAULT: [(u64, u64); 2] = [(2, 110), (3, 110)];

#[test]
fn a_partition_loses_what_is_sent_until_it_ends() {
    let run = send_during_and_after(LinkFault::Partition, BothWays(0, 1));
    assert_eq!(run.arrived(), ARRIVALS_AFTER_FAULT);
    assert!(run.lost.iter().all(|(_, cause)| *cause == LossCause::PARTITION));
    assert_eq!(run.lost.len(), 2);
}

#[test]
fn a_one_way_partition_lets_the_other_way_pass() {
    let run = send_during_and_after(LinkFault::Partition, OneWay { from: 0, to: 1 });
    assert_eq!(run.arrived(), [[(1, 10)].as_slice(), &ARRIVALS_AFTER_FAULT].concat());
    assert_eq!(run.lost, [(FrameNumber(0), LossCause::PARTITION)]);
}

#[test]
fn a_partition_loses_frames_in_flight_that_arrive_during_it() {
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    run.send(SimTime(0), FORWARD, 0);
    run.send(at_ms(5), FORWARD, 1);
    run.begin_fault(FaultId(0), BothWays(0, 1), LinkFault::Partition);
    run.run_until(at_ms(12));
    run.end_fault(at_ms(12), FaultId(0));
    run.finish();
    assert_eq!(run.lost, [(FrameNumber(0), LossCause::PARTITION)]);
    // Frame 0 was due at 10 ms, during the partition. Frame 1 is due at 15 ms, after it.
    assert_eq!(run.arrived(), [(1, 15)]);
}

#[test]
fn a_loss_fault_drops_frames_until_it_ends() {
    let run = send_during_and_after(LinkFault::Loss { per_mille: 1_000 }, BothWays(0, 1));
    assert_eq!(run.arrived(), ARRIVALS_AFTER_FAULT);
    assert!(run.lost.iter().all(|(_, cause)| *cause == LossCause::LINK_LOSS));
    assert_eq!(run.lost.len(), 2);
}

#[test]
fn duplication_delivers_a_marked_copy_later_until_it_ends() {
    let run = send_during_and_after(LinkFault::Duplicate { per_mille: 1_000 }, OneWay { from: 0, to: 1 });
    let first_frame_arrivals: Vec<&Arrival> =
        run.arrivals.iter().filter(|arrival| arrival.frame.number == FrameNumber(0)).collect();
    assert_eq!(
        first_frame_arrivals.iter().map(|arrival| arrival.duplicate).collect::<Vec<_>>(),
        [false, true]
    );
    assert!(first_frame_arrivals[0].at < first_frame_arrivals[1].at);
    assert_eq!(
        sequence_of(&first_frame_arrivals[0].frame.sent),
        sequence_of(&first_frame_arrivals[1].frame.sent)
    );
    assert_eq!(run.arrivals.len(), 5, "the four frames and one duplicate");
}

#[test]
fn a_delay_holds_frames_up_until_it_ends() {
    // Frame 0 is delayed from 10 ms to 30 ms. Frame 1 goes the other way and is unaffected.
    let run = send_during_and_after(LinkFault::Delay { us: 20_000 }, OneWay { from: 0, to: 1 });
    assert_eq!(run.arrived(), [[(1, 10), (0, 30)].as_slice(), &ARRIVALS_AFTER_FAULT].concat());
}

#[test]
fn frames_in_flight_are_rescheduled_in_order_when_a_delay_ends() {
    // Frames are sent at 0, 2, 4 and 6 ms, under delays of an hour and of 7 ms. The first ends at 20 ms.
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    run.begin_fault(FaultId(0), BothWays(0, 1), LinkFault::Delay { us: 3_600_000_000 });
    run.begin_fault(FaultId(1), BothWays(0, 1), LinkFault::Delay { us: 7_000 });
    for sequence in 0..4 {
        run.send(at_ms(2 * sequence), FORWARD, sequence);
    }
    run.run_until(at_ms(20));
    run.end_fault(at_ms(20), FaultId(0));
    run.finish();
    // With the latency and the remaining delay, the frames are due at 17, 19, 21 and 23 ms. The first two are
    // already overdue at 20 ms, so they arrive at once.
    assert_eq!(run.arrived(), [(0, 20), (1, 20), (2, 21), (3, 23)]);
}

#[test]
fn a_low_bandwidth_queues_frames_until_it_ends() {
    // At 50,000 bytes a second, a frame takes 20 ms to leave.
    let run = send_during_and_after(LinkFault::Bandwidth { bytes_per_s: 50_000 }, OneWay { from: 0, to: 1 });
    assert_eq!(run.arrived(), [[(1, 10), (0, 30)].as_slice(), &ARRIVALS_AFTER_FAULT].concat());
}

#[test]
fn queued_frames_leave_at_the_speed_of_the_link_when_a_low_bandwidth_ends() {
    // At 1 byte a second, four frames are still queued when the fault ends at 100 ms. They and a fifth frame
    // then take 1 ms each to leave, and 10 ms more to arrive.
    let link = LinkPlan { bandwidth_bytes_per_s: 1_000_000, ..plain_link(0, 1) };
    let mut run = Run::with_nodes(2, &[link]);
    run.begin_fault(FaultId(0), BothWays(0, 1), LinkFault::Bandwidth { bytes_per_s: 1 });
    for sequence in 0..4 {
        run.send(SimTime(0), FORWARD, sequence);
    }
    run.run_until(at_ms(100));
    run.end_fault(at_ms(100), FaultId(0));
    run.send(at_ms(100), FORWARD.on_lane(1), 4);
    run.finish();
    assert_eq!(run.arrived(), [(0, 111), (1, 112), (2, 113), (3, 114), (4, 115)]);
}

#[test]
fn a_stalled_channel_holds_its_frames_and_no_others_until_it_ends() {
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    run.begin_fault(FaultId(0), OneWay { from: 0, to: 1 }, LinkFault::StallChannel { channel: 1 });
    for sequence in 0..3 {
        // Only the first of these three frames is stalled. The second takes another channel, and the third
        // goes the other way.
        run.send(at_ms(sequence), FORWARD.on_lane(1), sequence);
        run.send(at_ms(sequence), FORWARD, 10 + sequence);
        run.send(at_ms(sequence), BACKWARD.on_lane(1), 20 + sequence);
    }
    run.run_until(at_ms(50));
    assert_eq!(run.arrived(), [(10, 10), (20, 10), (11, 11), (21, 11), (12, 12), (22, 12)]);
    assert_eq!(run.network.in_flight(), 3);
    run.send(at_ms(50), FORWARD.on_lane(1), 3);
    // Frame 3 is due at 60 ms, exactly when the stall ends, and must not overtake the held frames. Stop 1 ns
    // earlier, so that the stall ends first.
    run.run_until(SimTime(60 * MS - 1));
    run.end_fault(at_ms(60), FaultId(0));
    run.finish();
    assert_eq!(run.arrived()[6..], [(0, 60), (1, 60), (2, 60), (3, 60)]);
}

#[test]
fn a_stall_holds_duplicates_too() {
    // The link duplicates every frame. The stall begins between the original and its duplicate.
    let mut run = Run::with_nodes(2, &[LinkPlan { duplicate_per_mille: 1_000, ..plain_link(0, 1) }]);
    run.send(SimTime(0), FORWARD, 0);
    run.run_until(at_ms(10));
    run.begin_fault(FaultId(0), BothWays(0, 1), LinkFault::StallChannel { channel: 0 });
    run.run_until(at_ms(90));
    assert_eq!(run.arrivals.len(), 1);
    run.end_fault(at_ms(90), FaultId(0));
    run.finish();
    assert_eq!(run.arrived(), [(0, 10), (0, 90)]);
}

#[test]
fn faults_combine_and_end_independently() {
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    // Two faults stall channel 0, and two more delay all channels by 3 ms in total.
    run.begin_fault(FaultId(0), BothWays(0, 1), LinkFault::StallChannel { channel: 0 });
    run.begin_fault(FaultId(1), BothWays(1, 0), LinkFault::StallChannel { channel: 0 });
    run.begin_fault(FaultId(2), BothWays(0, 1), LinkFault::Delay { us: 1_000 });
    run.begin_fault(FaultId(3), BothWays(0, 1), LinkFault::Delay { us: 2_000 });
    run.send(SimTime(0), FORWARD, 0);
    run.send(SimTime(0), FORWARD.on_lane(1), 1);
    run.run_until(at_ms(20));
    assert_eq!(run.arrived(), [(1, 13)]);
    run.end_fault(at_ms(20), FaultId(0));
    run.run_until(at_ms(30));
    // The second stall still holds frame 0.
    assert_eq!(run.arrived().len(), 1);
    run.end_fault(at_ms(30), FaultId(1));
    run.end_fault(at_ms(30), FaultId(2));
    run.send(at_ms(30), FORWARD.on_lane(1), 2);
    run.finish();
    // Frame 0 is released at once. Frame 2 is subject to the remaining delay of 2 ms.
    assert_eq!(run.arrived()[1..], [(0, 30), (2, 42)]);
}

/// Returns flow-control credit for a frame at 10 ms, through a fault that lasts until 500 ms. Checks that
/// this signal arrives within one retry of the fault's end, and returns the number of retries.
fn retries_of_signal_under(fault: LinkFault) -> u32 {
    let fault_end = at_ms(500);
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    run.send(SimTime(0), FORWARD, 0);
    run.finish();
    run.begin_fault(FaultId(0), OneWay { from: 1, to: 0 }, fault);
    let path = run.arrivals[0].frame.return_path();
    let (signal, mut due) = run.network.signal(at_ms(10), SignalKind::Credit, &path).unwrap();
    assert_eq!(due, at_ms(20));
    let mut retries = 0;
    while let SignalArrival::Retry(later) = run.network.signal_arrives(due, &signal) {
        assert!(later > due);
        due = later;
        retries += 1;
        if due >= fault_end {
            run.end_fault(fault_end, FaultId(0));
        }
    }
    assert_eq!(run.network.signal_arrives(due, &signal), SignalArrival::Arrived);
    assert!(due < fault_end.plus_ns(RETRY_NS), "{due}");
    retries
}

#[test]
fn a_signal_arrives_once_a_partition_ends() {
    // `RETRY_NS` is 200 ms, so the signal is held back at 20, 220 and 420 ms, and arrives at 620 ms.
    assert_eq!(retries_of_signal_under(LinkFault::Partition), 3);
}

#[test]
fn a_signal_arrives_once_a_delay_ends() {
    // The signal is retried as under a partition, instead of waiting out the hour. The exact count is not
    // important.
    let retries = retries_of_signal_under(LinkFault::Delay { us: 3_600_000_000 });
    assert!((3..=4).contains(&retries), "{retries}");
}

#[test]
fn a_lost_frame_is_given_up_soon_even_at_the_lowest_bandwidth() {
    let mut run = Run::with_nodes(2, &[plain_link(0, 1)]);
    run.begin_fault(FaultId(0), BothWays(0, 1), LinkFault::Bandwidth { bytes_per_s: 1 });
    run.begin_fault(FaultId(1), BothWays(0, 1), LinkFault::Loss { per_mille: 1_000 });
    let sent = run.send(SimTime(0), FORWARD, 0);
    // The frame would take 1,000 s to leave. The sender's transport gives up on it, which advances the lane's
    // window, after one retry interval and a round trip.
    let given_up_at = SimTime(RETRY_NS + 20 * MS);
    assert_eq!(sent, Sent::Lost { cause: LossCause::LINK_LOSS, given_up_at });
    assert_eq!(run.lost, [(FrameNumber(0), LossCause::LINK_LOSS)]);
}
