//! Tests that each link fault blocks, loses, duplicates or delays the intended frames, and then ends.

use crate::support::{RecordedRun, burst, fault, latency, one_way_plan, with_and_without};
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{FaultKind, LinkFault, Plan};
use groundhog_sim::streams::Act;
use groundhog_sim::units::NodeId;

fn on_link(from: u16, to: u16, one_way: bool, fault: LinkFault) -> FaultKind {
    FaultKind::Link { from: NodeId(from), to: NodeId(to), number: None, one_way, fault }
}

/// Runs `plan` with and without this fault, which lasts from 300 to 700 ms.
fn run_with_fault(plan: &Plan, kind: FaultKind) -> (RecordedRun, RecordedRun) {
    with_and_without(plan, fault(0, 300_000, 700_000, kind))
}

fn lost(recorded: &RecordedRun, cause: &str) -> u64 {
    recorded.outcome.losses.get(cause).copied().unwrap_or(0)
}

/// Dispatches of a class between two times.
fn of_class(recorded: &RecordedRun, class: Class, from_us: u64, until_us: u64) -> usize {
    let dispatched = recorded.of("dispatch").filter(|line| (from_us..until_us).contains(&line.at.as_us()));
    dispatched.filter(|line| line.text.contains(&format!("/{class}#"))).count()
}

#[test]
fn a_forward_partition_loses_messages_only_while_it_lasts() {
    for one_way in [false, true] {
        let (faulted, quiet) = run_with_fault(&one_way_plan(), on_link(0, 1, one_way, LinkFault::Partition));
        assert_eq!(faulted.dispatched_between(302_000, 700_000), 0);
        assert!(lost(&faulted, "partition") >= 8 && lost(&quiet, "partition") == 0);
        assert!(faulted.dispatched_between(700_000, 2_000_000) > 50, "messages pass again");
        assert_eq!(faulted.outcome.dispatched + lost(&faulted, "partition"), faulted.outcome.intended);
    }
}

#[test]
fn a_reverse_partition_stalls_the_lane_and_loses_nothing() {
    let (faulted, quiet) = run_with_fault(&one_way_plan(), on_link(1, 0, true, LinkFault::Partition));
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended, "messages are late, not lost");
    let during = |recorded: &RecordedRun| recorded.dispatched_between(300_000, 700_000);
    assert!(
        during(&faulted) * 2 < during(&quiet),
        "the window fills: {} of {}",
        during(&faulted),
        during(&quiet)
    );
}

#[test]
fn lost_frames_are_lost_messages() {
    let (faulted, quiet) =
        run_with_fault(&one_way_plan(), on_link(0, 1, true, LinkFault::Loss { per_mille: 500 }));
    let losses = lost(&faulted, "link-loss");
    let sent = quiet.dispatched_between(300_000, 700_000) as u64;
    assert!((sent / 4..=sent * 3 / 4).contains(&losses), "about half of {sent}: {losses}");
    let last = faulted.of("frame-lost").last().unwrap();
    assert!(last.at.as_us() <= 701_000, "none is lost after the fault");
    assert_eq!(lost(&quiet, "link-loss"), 0);
}

#[test]
fn frames_delivered_twice_are_replays_and_never_dispatched_twice() {
    let (faulted, quiet) =
        run_with_fault(&one_way_plan(), on_link(0, 1, true, LinkFault::Duplicate { per_mille: 1_000 }));
    let duplicates = |recorded: &RecordedRun| {
        recorded.of("deliver").filter(|line| line.text.contains("(duplicate)")).count() as u64
    };
    assert!(duplicates(&faulted) > 70 && duplicates(&quiet) == 0);
    assert_eq!(faulted.outcome.counted("verdicts", "replay"), duplicates(&faulted));
    assert_eq!(faulted.outcome.dispatched, quiet.outcome.dispatched);
    assert_eq!(faulted.of("dispatch").count(), quiet.of("dispatch").count());
}

#[test]
fn a_delay_makes_messages_late_and_is_over_when_it_ends() {
    let (faulted, quiet) =
        run_with_fault(&one_way_plan(), on_link(0, 1, true, LinkFault::Delay { us: 50_000 }));
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended);
    assert_eq!(faulted.dispatched_between(303_000, 350_000), 0, "what is sent first arrives 50 ms later");
    assert!(quiet.dispatched_between(303_000, 350_000) > 5);
    let late = latency(&faulted).from_intended.max();
    assert!(late >= 50_000_000, "{late} ns");
    let arrivals = |recorded: &RecordedRun| -> Vec<_> {
        let delivered = recorded.of("deliver").filter(|line| line.at.as_us() > 720_000);
        delivered.map(|line| line.at).collect()
    };
    assert_eq!(arrivals(&faulted), arrivals(&quiet), "frames sent later are as fast as without the fault");
}

#[test]
fn a_bandwidth_fault_lowers_throughput_until_it_ends() {
    let narrow = LinkFault::Bandwidth { bytes_per_s: 20_000 };
    let (faulted, quiet) = run_with_fault(&one_way_plan(), on_link(0, 1, true, narrow));
    let during = |recorded: &RecordedRun| recorded.dispatched_between(320_000, 700_000);
    assert!(during(&faulted) > 0, "some pass");
    assert!(during(&faulted) * 2 < during(&quiet), "{} of {}", during(&faulted), during(&quiet));
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended, "the rest passes afterwards");
}

#[test]
fn a_low_bandwidth_link_has_higher_latency() {
    let mut plan = one_way_plan();
    let fast = crate::support::record_run(&plan);
    plan.links[0].bandwidth_bytes_per_s = 500_000;
    let slow = crate::support::record_run(&plan);
    crate::support::assert_held(&slow);
    let min_latency = |recorded: &RecordedRun| latency(recorded).from_sent.min();
    assert!(
        min_latency(&slow) > min_latency(&fast) + 500_000,
        "{} and {} ns",
        min_latency(&slow),
        min_latency(&fast)
    );
    assert_eq!(slow.outcome.dispatched, slow.outcome.intended);
}

#[test]
fn a_stalled_channel_blocks_only_its_class() {
    for kind in [LinkFault::StallChannel { channel: 1 }, LinkFault::StallReceiver { channel: 1 }] {
        let mut plan = one_way_plan();
        for (id, class) in (10..).zip(Class::ALL) {
            let mut action = burst(id, 310_000, 0, 1, class, 30);
            action.act.change(|act: &mut Act| {
                if let Act::Send(burst) = act {
                    burst.every_us = 2_000;
                }
            });
            plan.actions.push(action);
        }
        let (faulted, quiet) = run_with_fault(&plan, on_link(0, 1, true, kind));
        let held = Class::ALL[1];
        assert_eq!(of_class(&faulted, held, 310_000, 700_000), 0, "{kind:?}");
        assert_eq!(of_class(&quiet, held, 310_000, 700_000), 30);
        assert_eq!(of_class(&faulted, held, 700_000, 2_000_000), 30, "{kind:?}: all of it passes after");
        for class in Class::ALL.into_iter().filter(|class| *class != held) {
            let during = |recorded| of_class(recorded, class, 310_000, 700_000);
            assert_eq!(during(&faulted), during(&quiet), "{class}");
        }
    }
}

#[test]
fn an_open_ended_link_fault_ends_at_quiescence() {
    for kind in
        [LinkFault::Partition, LinkFault::StallChannel { channel: 3 }, LinkFault::Loss { per_mille: 1_000 }]
    {
        let mut lasting = fault(0, 300_000, 0, on_link(0, 1, false, kind));
        lasting.until_us = None;
        let (faulted, _) = with_and_without(&one_way_plan(), lasting);
        assert_eq!(faulted.dispatched_between(302_000, 2_000_000), 0, "{kind:?}");
        let ended = faulted.of("fault-ended").next().unwrap();
        assert_eq!(ended.at.as_us(), 2_000_000);
    }
}
