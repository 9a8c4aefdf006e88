//! Tests that each link fault has its effect while it is active, and that the effect ends.

use super::*;

/// Sends one frame each way at 0 ms under the fault, ends it at 50 ms, and sends again at 100 ms.
fn on_and_after(fault: LinkFault, one_way: bool) -> Run {
    let mut run = Run::new(2, &[plain(0, 1)]);
    run.begin(0, 0, 1, one_way, fault);
    assert!(!run.network.is_healed());
    run.send(SimTime(0), 0, 1, 0, 0);
    run.send(SimTime(0), 1, 0, 0, 1);
    run.run_until(at_ms(50));
    run.end(at_ms(50), 0);
    assert!(run.network.is_healed());
    run.send(at_ms(100), 0, 1, 0, 2);
    run.send(at_ms(100), 1, 0, 0, 3);
    run.finish();
    run
}

const AFTER: [(u64, u64); 2] = [(2, 110), (3, 110)];

#[test]
fn a_partition_loses_what_is_sent_until_it_ends() {
    let run = on_and_after(LinkFault::Partition, false);
    assert_eq!(run.arrived(), AFTER);
    assert!(run.lost.iter().all(|(_, cause)| *cause == LossCause::PARTITION));
    assert_eq!(run.lost.len(), 2);
}

#[test]
fn a_one_way_partition_lets_the_other_way_pass() {
    let run = on_and_after(LinkFault::Partition, true);
    assert_eq!(run.arrived(), [[(1, 10)].as_slice(), &AFTER].concat());
    assert_eq!(run.lost, [(FrameNumber(0), LossCause::PARTITION)]);
}

#[test]
fn a_partition_loses_frames_in_flight_that_arrive_during_it() {
    let mut run = Run::new(2, &[plain(0, 1)]);
    run.send(SimTime(0), 0, 1, 0, 0);
    run.send(at_ms(5), 0, 1, 0, 1);
    run.begin(0, 0, 1, false, LinkFault::Partition);
    run.run_until(at_ms(12));
    run.end(at_ms(12), 0);
    run.finish();
    assert_eq!(run.lost, [(FrameNumber(0), LossCause::PARTITION)]);
    assert_eq!(run.arrived(), [(1, 15)]);
}

#[test]
fn a_loss_fault_drops_frames_until_it_ends() {
    let run = on_and_after(LinkFault::Loss { per_mille: 1_000 }, false);
    assert_eq!(run.arrived(), AFTER);
    assert!(run.lost.iter().all(|(_, cause)| *cause == LossCause::LINK_LOSS));
    assert_eq!(run.lost.len(), 2);
}

#[test]
fn duplication_delivers_a_marked_copy_later_until_it_ends() {
    let run = on_and_after(LinkFault::Duplicate { per_mille: 1_000 }, true);
    let of_first: Vec<&Arrival> =
        run.arrivals.iter().filter(|arrival| arrival.frame.number == FrameNumber(0)).collect();
    assert_eq!(of_first.iter().map(|arrival| arrival.duplicate).collect::<Vec<_>>(), [false, true]);
    assert!(of_first[0].at < of_first[1].at);
    assert_eq!(sequence_of(&of_first[0].frame.sent), sequence_of(&of_first[1].frame.sent));
    assert_eq!(run.arrivals.len(), 5);
}

#[test]
fn a_delay_holds_frames_up_until_it_ends() {
    let run = on_and_after(LinkFault::Delay { us: 20_000 }, true);
    assert_eq!(run.arrived(), [[(1, 10), (0, 30)].as_slice(), &AFTER].concat());
    // Frames still in flight when the fault ends are rescheduled, in order.
    let mut run = Run::new(2, &[plain(0, 1)]);
    run.begin(0, 0, 1, false, LinkFault::Delay { us: 3_600_000_000 });
    run.begin(1, 0, 1, false, LinkFault::Delay { us: 7_000 });
    for sequence in 0..4 {
        run.send(at_ms(2 * sequence), 0, 1, 0, sequence);
    }
    run.run_until(at_ms(20));
    run.end(at_ms(20), 0);
    run.finish();
    assert_eq!(run.arrived(), [(0, 20), (1, 20), (2, 21), (3, 23)]);
}

#[test]
fn a_low_bandwidth_queues_frames_until_it_ends() {
    // 1,000 bytes at 1,000,000 bytes a second: 1 ms each.
    let run = on_and_after(LinkFault::Bandwidth { bytes_per_s: 50_000 }, true);
    assert_eq!(run.arrived(), [[(1, 10), (0, 30)].as_slice(), &AFTER].concat());
    let link = LinkPlan { bandwidth_bytes_per_s: 1_000_000, ..plain(0, 1) };
    let mut run = Run::new(2, &[link]);
    run.begin(0, 0, 1, false, LinkFault::Bandwidth { bytes_per_s: 1 });
    for sequence in 0..4 {
        run.send(SimTime(0), 0, 1, 0, sequence);
    }
    run.run_until(at_ms(100));
    run.end(at_ms(100), 0);
    run.send(at_ms(100), 0, 1, 1, 4);
    run.finish();
    assert_eq!(run.arrived(), [(0, 111), (1, 112), (2, 113), (3, 114), (4, 115)]);
}

#[test]
fn a_stalled_channel_holds_its_frames_and_no_others_until_it_ends() {
    let mut run = Run::new(2, &[plain(0, 1)]);
    run.begin(0, 0, 1, true, LinkFault::StallChannel { channel: 1 });
    for sequence in 0..3 {
        run.send(at_ms(sequence), 0, 1, 1, sequence);
        run.send(at_ms(sequence), 0, 1, 0, 10 + sequence);
        run.send(at_ms(sequence), 1, 0, 1, 20 + sequence);
    }
    run.run_until(at_ms(50));
    assert_eq!(run.arrived(), [(10, 10), (20, 10), (11, 11), (21, 11), (12, 12), (22, 12)]);
    assert_eq!(run.network.in_flight(), 3);
    run.send(at_ms(50), 0, 1, 1, 3);
    // A frame that is due exactly when the stall ends still arrives after the held ones.
    run.run_until(SimTime(60 * MS - 1));
    run.end(at_ms(60), 0);
    run.finish();
    assert_eq!(run.arrived()[6..], [(0, 60), (1, 60), (2, 60), (3, 60)]);
}

#[test]
fn a_stall_holds_second_deliveries_too() {
    let mut run = Run::new(2, &[LinkPlan { duplicate_per_mille: 1_000, ..plain(0, 1) }]);
    run.send(SimTime(0), 0, 1, 0, 0);
    run.run_until(at_ms(10));
    run.begin(0, 0, 1, false, LinkFault::StallChannel { channel: 0 });
    run.run_until(at_ms(90));
    assert_eq!(run.arrivals.len(), 1);
    run.end(at_ms(90), 0);
    run.finish();
    assert_eq!(run.arrived(), [(0, 10), (0, 90)]);
}

#[test]
fn faults_combine_and_end_independently() {
    let mut run = Run::new(2, &[plain(0, 1)]);
    run.begin(0, 0, 1, false, LinkFault::StallChannel { channel: 0 });
    run.begin(1, 1, 0, false, LinkFault::StallChannel { channel: 0 });
    run.begin(2, 0, 1, false, LinkFault::Delay { us: 1_000 });
    run.begin(3, 0, 1, false, LinkFault::Delay { us: 2_000 });
    run.send(SimTime(0), 0, 1, 0, 0);
    run.send(SimTime(0), 0, 1, 1, 1);
    run.run_until(at_ms(20));
    assert_eq!(run.arrived(), [(1, 13)]);
    run.end(at_ms(20), 0);
    run.run_until(at_ms(30));
    assert_eq!(run.arrived().len(), 1);
    run.end(at_ms(30), 1);
    run.end(at_ms(30), 2);
    run.send(at_ms(30), 0, 1, 1, 2);
    run.finish();
    assert_eq!(run.arrived()[1..], [(0, 30), (2, 42)]);
}

const EVERY_KIND: [LinkFault; 8] = [
    LinkFault::Partition,
    LinkFault::Loss { per_mille: 1_000 },
    LinkFault::Duplicate { per_mille: 1_000 },
    LinkFault::Delay { us: 60_000_000 },
    LinkFault::Bandwidth { bytes_per_s: 10 },
    LinkFault::StallChannel { channel: 0 },
    LinkFault::StallReceiver { channel: 0 },
    LinkFault::DropConnection,
];

#[test]
fn quiescence_ends_every_combination_of_faults() {
    // The exhaustive match fails to compile for a new kind of fault, as a reminder to add it to `EVERY_KIND`.
    for fault in EVERY_KIND {
        match fault {
            LinkFault::Partition
            | LinkFault::Loss { .. }
            | LinkFault::Duplicate { .. }
            | LinkFault::Delay { .. }
            | LinkFault::Bandwidth { .. }
            | LinkFault::StallChannel { .. }
            | LinkFault::StallReceiver { .. }
            | LinkFault::DropConnection => {}
        }
    }
    let links = [plain(0, 1), plain(1, 2), LinkPlan { ordered: false, ..plain(0, 2) }];
    for kinds in 1u32..256 {
        let mut run = Run::new(3, &links);
        for (index, fault) in (0u32..).zip(EVERY_KIND).filter(|(index, _)| kinds >> index & 1 == 1) {
            run.begin(10 * index, 0, 1, true, fault);
            run.begin(10 * index + 1, 2, 1, false, fault);
            run.begin(10 * index + 2, 0, 2, false, fault);
        }
        for sequence in 0..20 {
            run.send(at_ms(sequence), 0, 1, 0, sequence);
            run.send(at_ms(sequence), 1, 2, 0, sequence);
            run.send(at_ms(sequence), 2, 0, 0, sequence);
        }
        run.run_until(at_ms(500));
        let scheduled = run.network.heal_all(at_ms(500));
        run.schedule(scheduled);
        assert!(run.network.is_healed());
        // Frames in flight arrive within one latency, and new frames are unaffected.
        run.arrivals.retain(|arrival| !arrival.duplicate);
        let (before, lost) = (run.arrivals.len(), run.lost.len());
        for (from, to) in [(0, 1), (1, 0), (1, 2), (2, 1), (0, 2), (2, 0)] {
            run.send(at_ms(500), from, to, 1, 77);
        }
        run.run_until(at_ms(510));
        run.arrivals.retain(|arrival| !arrival.duplicate);
        assert_eq!(run.arrivals.len() + lost, 66, "kinds {kinds:b}");
        assert!(run.arrivals.len() - before >= 6);
        assert_eq!(run.lost.len(), lost);
        run.finish();
        assert_eq!(run.network.in_flight(), 0);
    }
}

#[test]
fn a_signal_arrives_once_a_partition_or_delay_ends() {
    for (fault, retries) in [(LinkFault::Partition, 3), (LinkFault::Delay { us: 3_600_000_000 }, 4)] {
        let mut run = Run::new(2, &[plain(0, 1)]);
        run.send(SimTime(0), 0, 1, 0, 0);
        run.finish();
        // Only its own direction is touched.
        run.begin(0, 1, 0, true, fault);
        let path = run.arrivals[0].frame.return_path();
        let (signal, mut due) = run.network.signal(at_ms(10), SignalKind::Credit, &path).unwrap();
        assert_eq!(due, at_ms(20));
        let mut attempts = 0;
        let arrived_at = loop {
            if due >= at_ms(500) {
                run.end(at_ms(500), 0);
            }
            match run.network.signal_arrives(due, &signal) {
                SignalArrival::Arrived => break due,
                SignalArrival::Retry(later) => {
                    assert!(later > due);
                    due = later;
                    attempts += 1;
                }
                SignalArrival::Gone => panic!("the connection is open"),
            }
        };
        assert!(arrived_at < SimTime(500 * MS + RETRY_NS), "{arrived_at}");
        assert!(attempts >= 3 && attempts <= retries, "{attempts}");
    }
}

#[test]
fn a_fault_of_another_link_changes_nothing() {
    let arrivals = |faulty: bool| {
        let mut run = Run::new(3, &[LinkPlan { jitter_us: 9_000, ..plain(0, 1) }, plain(1, 2)]);
        if faulty {
            for (id, fault) in (0..).zip(EVERY_KIND) {
                run.begin(id, 1, 2, false, fault);
            }
        }
        for sequence in 0..50 {
            run.send(at_ms(sequence), 0, 1, 0, sequence);
        }
        run.finish();
        assert_eq!(run.arrivals.len(), 50);
        run.arrivals
    };
    assert_eq!(arrivals(false), arrivals(true));
}

#[test]
fn a_lost_frame_is_given_up_soon_even_at_the_lowest_bandwidth() {
    let mut run = Run::new(2, &[plain(0, 1)]);
    run.begin(0, 0, 1, false, LinkFault::Bandwidth { bytes_per_s: 1 });
    run.begin(1, 0, 1, false, LinkFault::Loss { per_mille: 1_000 });
    let sent = run.send(SimTime(0), 0, 1, 0, 0);
    let given_up_at = SimTime(RETRY_NS + 20 * MS);
    assert_eq!(sent, Sent::Lost { cause: LossCause::LINK_LOSS, given_up_at });
    assert_eq!(run.lost, [(FrameNumber(0), LossCause::LINK_LOSS)]);
    assert_eq!(SECOND / RETRY_NS, 5);
}
