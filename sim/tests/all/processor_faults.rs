//! Tests stalled handlers, slow processors and processing costs.

use crate::support::{RecordedRun, burst, fault, latency, one_way_plan, record_run, with_and_without};
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{FaultKind, Plan};
use groundhog_sim::streams::{Act, OwnFault};
use groundhog_sim::units::NodeId;

const RECEIVER: NodeId = NodeId(1);

/// A plan that sends two classes concurrently for a second.
fn two_classes() -> Plan {
    let mut plan = one_way_plan();
    let mut action = burst(10, 102_000, 0, 1, Class::Control, 200);
    action.act.change(|act: &mut Act| {
        if let Act::Send(burst) = act {
            burst.every_us = 5_000;
        }
    });
    plan.actions.push(action);
    plan
}

fn handled(recorded: &RecordedRun, class: Class, from_us: u64, until_us: u64) -> usize {
    let handled = recorded.of("handled").filter(|line| (from_us..until_us).contains(&line.at.as_us()));
    handled.filter(|line| line.text.contains(&format!(" {class} "))).count()
}

#[test]
fn a_stalled_handler_blocks_only_its_class_and_then_resumes() {
    let stall = OwnFault::StallHandler { node: RECEIVER, class: Class::Application }.into();
    let (faulted, quiet) = with_and_without(&two_classes(), fault(0, 300_000, 700_000, stall));
    let during = |recorded: &RecordedRun, class| handled(recorded, class, 305_000, 700_000);
    assert_eq!(during(&faulted, Class::Application), 0);
    assert!(during(&quiet, Class::Application) > 70);
    assert_eq!(during(&faulted, Class::Control), during(&quiet, Class::Control));
    assert!(faulted.dispatched_between(305_000, 700_000) < quiet.dispatched_between(305_000, 700_000));
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended, "messages are late, not lost");
    let sent = faulted.of("send").filter(|line| line.text.contains(" application "));
    let held = sent.filter(|line| (305_000..700_000).contains(&line.at.as_us())).count();
    assert!((8..=17).contains(&held), "receive credit bounds what is sent: {held}");
}

#[test]
fn overlapping_handler_stalls_last_until_the_later_one_ends_at_quiescence() {
    let stall = || OwnFault::StallHandler { node: RECEIVER, class: Class::Application }.into();
    let mut plan = two_classes();
    plan.faults.push(fault(0, 300_000, 500_000, stall()));
    let mut lasting = fault(1, 400_000, 0, stall());
    lasting.until_us = None;
    plan.faults.push(lasting);
    let recorded = record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    assert_eq!(handled(&recorded, Class::Application, 305_000, 2_000_000), 0);
    assert_eq!(recorded.outcome.dispatched, recorded.outcome.intended);
}

#[test]
fn a_slow_processor_verifies_later_until_it_is_fast_again() {
    let slow = FaultKind::SlowProcessor { node: RECEIVER, factor: 200 };
    let (faulted, quiet) = with_and_without(&one_way_plan(), fault(0, 300_000, 700_000, slow));
    let during = |recorded: &RecordedRun| recorded.dispatched_between(300_000, 700_000);
    assert!(
        during(&faulted) > 0 && during(&faulted) * 2 < during(&quiet),
        "{} {}",
        during(&faulted),
        during(&quiet)
    );
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended);
    let late = |recorded: &RecordedRun| latency(recorded).from_intended.max();
    assert!(late(&faulted) > 10 * late(&quiet));
}

#[test]
fn work_that_costs_more_takes_longer() {
    let mut plan = one_way_plan();
    let cheap = record_run(&plan);
    plan.profile.costs.verification_ns *= 10;
    plan.profile.costs.handler_ns *= 10;
    let expensive = record_run(&plan);
    crate::support::assert_held(&expensive);
    let min_latency = |recorded: &RecordedRun| latency(recorded).from_intended.min();
    assert!(
        min_latency(&expensive) > min_latency(&cheap) + 500_000,
        "{} and {} ns",
        min_latency(&expensive),
        min_latency(&cheap)
    );
    assert_eq!(expensive.outcome.dispatched, cheap.outcome.dispatched);
}

#[test]
fn more_cores_verify_more_at_once() {
    let mut plan = one_way_plan();
    plan.profile.costs.verification_ns = 3_000_000;
    plan.actions.push(burst(10, 102_000, 0, 1, Class::Control, 50));
    plan.actions.push(burst(11, 102_000, 0, 1, Class::Storage, 50));
    let last = |cores: u8| {
        let mut plan = plan.clone();
        plan.nodes[1].cores = cores;
        let recorded = record_run(&plan);
        crate::support::assert_held(&recorded);
        let before = recorded.of("dispatch").filter(|line| line.at.as_us() < plan.quiesce_us);
        before.last().unwrap().at.as_us()
    };
    assert!(last(1) > last(3) + 100_000, "{} and {}", last(1), last(3));
}
