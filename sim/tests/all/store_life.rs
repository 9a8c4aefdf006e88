//! Tests clean shutdowns, and disk errors that follow other ones.

use crate::support::{
    QUIESCE_US, RECEIVER, RecordedRun, disk_fault_of, fault_during, one_way_plan, open_ended_fault,
    outcome_of, record_passing_run, record_recovering_run,
};
use groundhog_core::plan::fault::FaultKind;
use groundhog_core::plan::fault::disk::{DiskFault, DiskOperation};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::FaultId;
use serde_json::{Value, json};

const SHUTDOWN_US: u64 = 320_000;

fn shutdown(fields: &Value) -> FaultKind {
    let mut fault = json!({ "kind": "shutdown", "node": RECEIVER, "stopped_us": 1_000 });
    fault.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    serde_json::from_value(fault).unwrap()
}

/// Shuts the receiver down while its disk hangs, with one batch in flight and another gathering.
fn run_shutdown(disk_hangs_until_us: u64) -> RecordedRun {
    let mut plan = one_way_plan();
    let stuck = disk_fault_of(RECEIVER, DiskFault::Stuck { fails: false }, &[], 0);
    plan.faults.push(fault_during(FaultId(0), 300_000..disk_hangs_until_us, stuck));
    plan.faults.push(open_ended_fault(FaultId(1), SHUTDOWN_US, shutdown(&json!({}))));
    record_recovering_run(&plan)
}

fn exit_us(recorded: &RecordedRun) -> u64 {
    recorded.events_at(RECEIVER, "died").next().expect("the receiver exits").at.as_us()
}

#[test]
fn a_node_that_shuts_down_writes_both_pending_batches_and_dispatches_nothing() {
    let recorded = run_shutdown(350_000);
    let exit_us = exit_us(&recorded);
    assert!((350_000..360_000).contains(&exit_us), "{exit_us}");
    let durable = recorded.events_at(RECEIVER, "batch-durable");
    assert_eq!(durable.filter(|line| (SHUTDOWN_US..exit_us).contains(&line.at.as_us())).count(), 2);
    assert_eq!(recorded.dispatched_between(SHUTDOWN_US, exit_us), 0);
    assert!(recorded.dispatched_between(exit_us, QUIESCE_US) > 100);
}

#[test]
fn a_node_that_is_still_closing_is_killed_when_the_faults_end() {
    assert_eq!(exit_us(&run_shutdown(QUIESCE_US)), QUIESCE_US);
}

#[test]
fn an_invalid_shutdown_is_rejected() {
    for (fields, expected) in
        [(json!({ "node": 7 }), "7"), (json!({ "options": {} }), "unknown field `options`")]
    {
        let mut plan = one_way_plan();
        plan.faults.push(open_ended_fault(FaultId(0), SHUTDOWN_US, shutdown(&fields)));
        let error = plan.check().unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn second_errors_follow_an_injected_one_until_the_faults_end() {
    let mut plan = one_way_plan();
    let failed_write = disk_fault_of(RECEIVER, DiskFault::Error, &[DiskOperation::Write], 1);
    plan.faults.push(open_ended_fault(FaultId(0), 300_000, failed_write));
    assert_eq!(record_passing_run(&plan).faulty_disk_results(), 1);

    let mut fields = serde_json::to_value(&plan).unwrap();
    fields["groundhog_disk_model"] = json!({ "second_error_per_mille": 1_000 });
    let plan = Plan::from_json(&fields.to_string()).unwrap();
    let recorded = record_passing_run(&plan);
    assert!(recorded.faulty_disk_results() > 1);
    // The outcome lists the planned fault, and each second error.
    let spans = outcome_of(&plan).fault_spans;
    assert_eq!(spans.len(), recorded.faulty_disk_results());
    assert_eq!(recorded.dispatched_between(QUIESCE_US, 2 * QUIESCE_US), 50);
}

#[test]
fn a_second_error_can_fail_the_read_of_the_note() {
    let mut plan = one_way_plan();
    let failed_writes = disk_fault_of(RECEIVER, DiskFault::Error, &[DiskOperation::Write], 40);
    plan.faults.push(open_ended_fault(FaultId(0), 100_000, failed_writes));
    plan.faults.push(open_ended_fault(FaultId(1), SHUTDOWN_US, shutdown(&json!({}))));
    let mut fields = serde_json::to_value(&plan).unwrap();
    fields["groundhog_disk_model"] = json!({ "second_error_per_mille": 1_000, "second_error_at_note": true });
    fields["groundhog_crashes"] = json!({ "store_note": true });
    let plan = Plan::from_json(&fields.to_string()).unwrap();
    let fails_read = |seed| {
        let outcome = outcome_of(&Plan { seed, ..plan.clone() });
        assert_eq!(outcome.violations, []);
        outcome.fault_spans.iter().any(|span| span.label.contains("failed read"))
    };
    assert!((0..20).any(fails_read));
}
