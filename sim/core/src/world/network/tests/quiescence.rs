//! Tests with all kinds of link fault at once. No fault has an effect on other links, or after quiescence.

use super::*;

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

/// The number of frames that are sent on each link during the faults, one per millisecond.
const FRAMES_PER_LINK: u64 = 20;

/// Links three nodes in a triangle, starts `faults` on every link, and sends frames around the triangle.
fn send_under_faults(faults: impl Iterator<Item = LinkFault>) -> Run {
    let links = [plain_link(0, 1), plain_link(1, 2), LinkPlan { ordered: false, ..plain_link(0, 2) }];
    let mut run = Run::with_nodes(3, &links);
    let scopes = [OneWay { from: 0, to: 1 }, BothWays(2, 1), BothWays(0, 2)];
    let mut next_id = 0;
    for fault in faults {
        for scope in scopes {
            run.begin_fault(FaultId(next_id), scope, fault);
            next_id += 1;
        }
    }
    for sequence in 0..FRAMES_PER_LINK {
        for route in [Route::new(0, 1), Route::new(1, 2), Route::new(2, 0)] {
            run.send(at_ms(sequence), route, sequence);
        }
    }
    run
}

/// The number of frames that have arrived, not counting duplicates.
fn originals_arrived(run: &Run) -> usize {
    run.arrivals.iter().filter(|arrival| !arrival.duplicate).count()
}

/// Ends the faults at 500 ms. The frames in flight, and a new frame in each direction of each link, must then
/// all arrive within one latency. `kinds_mask` only identifies the case in a failure message.
fn check_recovery(mut run: Run, kinds_mask: u32) {
    let quiescence = at_ms(500);
    run.run_until(quiescence);
    let scheduled = run.network.heal_all(quiescence);
    run.schedule(scheduled);
    assert!(run.network.is_healed());
    let arrived_before = originals_arrived(&run);
    let lost_before = run.lost.len();

    let directions = [(0, 1), (1, 0), (1, 2), (2, 1), (0, 2), (2, 0)];
    for (from, to) in directions {
        run.send(quiescence, Route::new(from, to).on_lane(1), 77);
    }
    run.run_until(quiescence.plus_ns(10 * MS));

    let sent = 3 * FRAMES_PER_LINK as usize + directions.len();
    assert_eq!(originals_arrived(&run) + lost_before, sent, "kinds {kinds_mask:b}");
    assert!(originals_arrived(&run) - arrived_before >= directions.len());
    assert_eq!(run.lost.len(), lost_before);
    run.finish();
    assert_eq!(run.network.in_flight(), 0);
}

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
    // Each mask is a non-empty subset, in which bit N selects `EVERY_KIND[N]`.
    for kinds_mask in 1u32..(1 << EVERY_KIND.len()) {
        let selected = (0..EVERY_KIND.len()).filter(|index| kinds_mask & (1 << *index) != 0);
        let run = send_under_faults(selected.map(|index| EVERY_KIND[index]));
        check_recovery(run, kinds_mask);
    }
}

#[test]
fn a_fault_of_another_link_changes_nothing() {
    let arrivals = |faulty: bool| {
        let mut run =
            Run::with_nodes(3, &[LinkPlan { jitter_us: 9_000, ..plain_link(0, 1) }, plain_link(1, 2)]);
        if faulty {
            for (id, fault) in (0..).zip(EVERY_KIND) {
                run.begin_fault(FaultId(id), BothWays(1, 2), fault);
            }
        }
        for sequence in 0..50 {
            run.send(at_ms(sequence), FORWARD, sequence);
        }
        run.finish();
        assert_eq!(run.arrivals.len(), 50);
        run.arrivals
    };
    assert_eq!(arrivals(false), arrivals(true));
}
