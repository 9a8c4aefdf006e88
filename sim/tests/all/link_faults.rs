//! Tests that each link fault blocks, loses, duplicates or delays the intended frames, and then ends.
//!
//! Checks for silence begin a few milliseconds after the fault, because earlier messages are still being
//! admitted.

use crate::support::{
    FAULT_END_US, FAULT_START_US, QUIESCE_US, RECEIVER, RecordedRun, SENDER, application_latency, burst,
    one_way_plan, open_ended_fault, record_passing_run, record_run, run_with_and_without, run_with_fault,
};
use groundhog_core::plan::fault::FaultKind;
use groundhog_core::plan::fault::link::LinkFault;
use groundhog_engine::streams::key::Class;
use groundhog_sim::units::FaultId;

/// A fault of the direction in which the messages travel.
fn forward(fault: LinkFault) -> FaultKind {
    FaultKind::Link { from: SENDER, to: RECEIVER, number: None, one_way: true, fault }
}

/// A fault of the direction in which the receiver returns acknowledgements and credit.
fn reverse(fault: LinkFault) -> FaultKind {
    FaultKind::Link { from: RECEIVER, to: SENDER, number: None, one_way: true, fault }
}

fn both_ways(fault: LinkFault) -> FaultKind {
    FaultKind::Link { from: SENDER, to: RECEIVER, number: None, one_way: false, fault }
}

fn lost_to(recorded: &RecordedRun, cause: &str) -> u64 {
    recorded.outcome.losses.get(cause).copied().unwrap_or(0)
}

/// Dispatches of a class between two times.
fn dispatched_in_class(recorded: &RecordedRun, class: Class, from_us: u64, until_us: u64) -> usize {
    let dispatched =
        recorded.events("dispatch").filter(|line| (from_us..until_us).contains(&line.at.as_us()));
    dispatched.filter(|line| line.text.contains(&format!("/{class}#"))).count()
}

#[test]
fn a_forward_partition_loses_messages_only_while_it_lasts() {
    for partition in [both_ways(LinkFault::Partition), forward(LinkFault::Partition)] {
        let (faulted, fault_free) = run_with_fault(&one_way_plan(), partition);
        assert_eq!(faulted.dispatched_between(302_000, FAULT_END_US), 0);
        assert!(lost_to(&faulted, "partition") >= 8 && lost_to(&fault_free, "partition") == 0);
        assert!(faulted.dispatched_between(FAULT_END_US, QUIESCE_US) > 50, "messages pass again");
        assert_eq!(faulted.outcome.dispatched + lost_to(&faulted, "partition"), faulted.outcome.intended);
    }
}

#[test]
fn a_reverse_partition_stalls_the_lane_and_loses_nothing() {
    let (faulted, fault_free) = run_with_fault(&one_way_plan(), reverse(LinkFault::Partition));
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended, "messages are late, not lost");
    let dispatched_in_fault =
        |recorded: &RecordedRun| recorded.dispatched_between(FAULT_START_US, FAULT_END_US);
    assert!(
        dispatched_in_fault(&faulted) * 2 < dispatched_in_fault(&fault_free),
        "the window fills: {} of {}",
        dispatched_in_fault(&faulted),
        dispatched_in_fault(&fault_free)
    );
}

#[test]
fn lost_frames_are_lost_messages() {
    let (faulted, fault_free) = run_with_fault(&one_way_plan(), forward(LinkFault::Loss { per_mille: 500 }));
    let losses = lost_to(&faulted, "link-loss");
    let sent = fault_free.dispatched_between(FAULT_START_US, FAULT_END_US) as u64;
    assert!((sent / 4..=sent * 3 / 4).contains(&losses), "about half of {sent}: {losses}");
    let last_loss = faulted.events("frame-lost").last().unwrap();
    assert!(last_loss.at.as_us() <= 701_000, "none is lost after the fault");
    assert_eq!(lost_to(&fault_free, "link-loss"), 0);
}

#[test]
fn frames_delivered_twice_are_replays_and_never_dispatched_twice() {
    let (faulted, fault_free) =
        run_with_fault(&one_way_plan(), forward(LinkFault::Duplicate { per_mille: 1_000 }));
    let duplicates = |recorded: &RecordedRun| {
        recorded.events("deliver").filter(|line| line.text.contains("(duplicate)")).count() as u64
    };
    assert!(duplicates(&faulted) > 70 && duplicates(&fault_free) == 0);
    assert_eq!(faulted.outcome.counted("verdicts", "replay"), duplicates(&faulted));
    assert_eq!(faulted.outcome.dispatched, fault_free.outcome.dispatched);
    assert_eq!(faulted.events("dispatch").count(), fault_free.events("dispatch").count());
}

#[test]
fn a_delay_makes_messages_late_and_is_over_when_it_ends() {
    let (faulted, fault_free) = run_with_fault(&one_way_plan(), forward(LinkFault::Delay { us: 50_000 }));
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended);
    assert_eq!(faulted.dispatched_between(303_000, 350_000), 0, "what is sent first arrives 50 ms later");
    assert!(fault_free.dispatched_between(303_000, 350_000) > 5);
    let max_latency_ns = application_latency(&faulted).from_intended.max();
    assert!(max_latency_ns >= 50_000_000, "{max_latency_ns} ns");
    let later_arrivals = |recorded: &RecordedRun| -> Vec<_> {
        let delivered = recorded.events("deliver").filter(|line| line.at.as_us() > 720_000);
        delivered.map(|line| line.at).collect()
    };
    assert_eq!(
        later_arrivals(&faulted),
        later_arrivals(&fault_free),
        "frames sent later are as fast as without the fault"
    );
}

#[test]
fn a_bandwidth_fault_lowers_throughput_until_it_ends() {
    let low_bandwidth = LinkFault::Bandwidth { bytes_per_s: 20_000 };
    let (faulted, fault_free) = run_with_fault(&one_way_plan(), forward(low_bandwidth));
    let dispatched_in_fault = |recorded: &RecordedRun| recorded.dispatched_between(320_000, FAULT_END_US);
    assert!(dispatched_in_fault(&faulted) > 0, "some pass");
    assert!(
        dispatched_in_fault(&faulted) * 2 < dispatched_in_fault(&fault_free),
        "{} of {}",
        dispatched_in_fault(&faulted),
        dispatched_in_fault(&fault_free)
    );
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended, "the rest passes afterwards");
}

#[test]
fn a_low_bandwidth_link_has_higher_latency() {
    let mut plan = one_way_plan();
    let fast = record_run(&plan);
    plan.links[0].bandwidth_bytes_per_s = 500_000;
    let slow = record_passing_run(&plan);
    let min_latency = |recorded: &RecordedRun| application_latency(recorded).from_sent.min();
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
        // Every class sends 30 messages during the fault.
        for (id, class) in (10..).zip(Class::ALL) {
            let action = burst(30, class).at_us(310_000).every_us(2_000).with_id(id);
            plan.actions.push(action);
        }
        let (faulted, fault_free) = run_with_fault(&plan, forward(kind));
        // Each class has its own channel, and channel 1 is the stalled one.
        let stalled_class = Class::ALL[1];
        assert_eq!(dispatched_in_class(&faulted, stalled_class, 310_000, FAULT_END_US), 0, "{kind:?}");
        assert_eq!(dispatched_in_class(&fault_free, stalled_class, 310_000, FAULT_END_US), 30);
        assert_eq!(
            dispatched_in_class(&faulted, stalled_class, FAULT_END_US, QUIESCE_US),
            30,
            "{kind:?}: all of it passes after"
        );
        for class in Class::ALL.into_iter().filter(|class| *class != stalled_class) {
            let dispatched_in_fault = |recorded| dispatched_in_class(recorded, class, 310_000, FAULT_END_US);
            assert_eq!(dispatched_in_fault(&faulted), dispatched_in_fault(&fault_free), "{class}");
        }
    }
}

#[test]
fn an_open_ended_link_fault_ends_at_quiescence() {
    for kind in
        [LinkFault::Partition, LinkFault::StallChannel { channel: 3 }, LinkFault::Loss { per_mille: 1_000 }]
    {
        let lasting = open_ended_fault(FaultId(0), FAULT_START_US, both_ways(kind));
        let (faulted, _) = run_with_and_without(&one_way_plan(), lasting);
        assert_eq!(faulted.dispatched_between(302_000, QUIESCE_US), 0, "{kind:?}");
        let ended = faulted.events("fault-ended").next().unwrap();
        assert_eq!(ended.at.as_us(), QUIESCE_US);
    }
}
