//! Tests stalled handlers, slow processors and processing costs.

use crate::support::{
    FAULT_END_US, FAULT_START_US, QUIESCE_US, RECEIVER, RecordedRun, application_latency, burst,
    fault_during, one_way_plan, open_ended_fault, record_passing_run, record_recovering_run, record_run,
    run_with_fault,
};
use groundhog_core::plan::fault::FaultKind;
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::FaultId;
use groundhog_streams::workload::fault::OwnFault;

/// By this time, a handler call that began before the fault has returned.
const STALLED_US: u64 = FAULT_START_US + 5_000;

/// A plan that sends two classes concurrently for a second.
fn two_class_plan() -> Plan {
    let mut plan = one_way_plan();
    let action = burst(200, Class::Control).at_us(102_000).every_us(5_000).with_id(10);
    plan.actions.push(action);
    plan
}

/// The number of messages of a class that a handler finished between two times.
fn handled_count(recorded: &RecordedRun, class: Class, from_us: u64, until_us: u64) -> usize {
    let handled = recorded.events("handled").filter(|line| (from_us..until_us).contains(&line.at.as_us()));
    handled.filter(|line| line.text.contains(&format!(" {class} "))).count()
}

#[test]
fn a_stalled_handler_blocks_only_its_class_and_then_resumes() {
    let stall = OwnFault::StallHandler { node: RECEIVER, class: Class::Application }.into();
    let (faulted, fault_free) = run_with_fault(&two_class_plan(), stall);
    let handled_in_fault =
        |recorded: &RecordedRun, class| handled_count(recorded, class, STALLED_US, FAULT_END_US);
    assert_eq!(handled_in_fault(&faulted, Class::Application), 0);
    assert!(handled_in_fault(&fault_free, Class::Application) > 70);
    assert_eq!(handled_in_fault(&faulted, Class::Control), handled_in_fault(&fault_free, Class::Control));
    assert!(
        faulted.dispatched_between(STALLED_US, FAULT_END_US)
            < fault_free.dispatched_between(STALLED_US, FAULT_END_US)
    );
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended, "messages are late, not lost");
    let sent = faulted.events("send").filter(|line| line.text.contains(" application "));
    let sent_while_stalled =
        sent.filter(|line| (STALLED_US..FAULT_END_US).contains(&line.at.as_us())).count();
    // A lane has 8 transfers in flight and 16 frames of credit, so the sender soon has to wait.
    assert!(
        (8..=17).contains(&sent_while_stalled),
        "receive credit bounds what is sent: {sent_while_stalled}"
    );
}

#[test]
fn overlapping_handler_stalls_last_until_the_later_one_ends_at_quiescence() {
    let stall = || OwnFault::StallHandler { node: RECEIVER, class: Class::Application }.into();
    let mut plan = two_class_plan();
    plan.faults.push(fault_during(FaultId(0), FAULT_START_US..500_000, stall()));
    plan.faults.push(open_ended_fault(FaultId(1), 400_000, stall()));
    let recorded = record_recovering_run(&plan);
    assert_eq!(handled_count(&recorded, Class::Application, STALLED_US, QUIESCE_US), 0);
    assert_eq!(recorded.outcome.dispatched, recorded.outcome.intended);
}

#[test]
fn a_slow_processor_verifies_later_until_it_is_fast_again() {
    let slow = FaultKind::SlowProcessor { node: RECEIVER, factor: 200 };
    let (faulted, fault_free) = run_with_fault(&one_way_plan(), slow);
    let dispatched_in_fault =
        |recorded: &RecordedRun| recorded.dispatched_between(FAULT_START_US, FAULT_END_US);
    assert!(
        dispatched_in_fault(&faulted) > 0
            && dispatched_in_fault(&faulted) * 2 < dispatched_in_fault(&fault_free),
        "{} {}",
        dispatched_in_fault(&faulted),
        dispatched_in_fault(&fault_free)
    );
    assert_eq!(faulted.outcome.dispatched, faulted.outcome.intended);
    let max_latency_ns = |recorded: &RecordedRun| application_latency(recorded).from_intended.max();
    assert!(max_latency_ns(&faulted) > 10 * max_latency_ns(&fault_free));
}

#[test]
fn work_that_costs_more_takes_longer() {
    let mut plan = one_way_plan();
    let cheap = record_run(&plan);
    plan.profile.costs.verification_ns *= 10;
    plan.profile.costs.handler_ns *= 10;
    let expensive = record_passing_run(&plan);
    let min_latency_ns = |recorded: &RecordedRun| application_latency(recorded).from_intended.min();
    assert!(
        min_latency_ns(&expensive) > min_latency_ns(&cheap) + 500_000,
        "{} and {} ns",
        min_latency_ns(&expensive),
        min_latency_ns(&cheap)
    );
    assert_eq!(expensive.outcome.dispatched, cheap.outcome.dispatched);
}

#[test]
fn more_cores_verify_more_at_once() {
    let mut plan = one_way_plan();
    // Verification takes 3 ms, so with three classes at once the processor is the bottleneck.
    plan.profile.costs.verification_ns = 3_000_000;
    plan.actions.push(burst(50, Class::Control).at_us(102_000).with_id(10));
    plan.actions.push(burst(50, Class::Storage).at_us(102_000).with_id(11));
    let last_dispatch_us = |cores: u8| {
        let mut plan = plan.clone();
        plan.nodes[1].cores = cores;
        let recorded = record_passing_run(&plan);
        let before_quiescence = recorded.events("dispatch").filter(|line| line.at.as_us() < plan.quiesce_us);
        before_quiescence.last().unwrap().at.as_us()
    };
    assert!(
        last_dispatch_us(1) > last_dispatch_us(3) + 100_000,
        "{} and {}",
        last_dispatch_us(1),
        last_dispatch_us(3)
    );
}
