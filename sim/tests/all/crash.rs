//! Tests that each kind of crash happens at each kind of crash point, and that the node recovers.

use crate::support::{
    RECEIVER, RecordedRun, TimelineLine, crash_of, metric_counts, one_way_plan, record_passing_run,
    record_recovering_run, record_run, run_with_and_without,
};
use groundhog_core::plan::crash_model::CrashModel;
use groundhog_core::plan::fault::{Death, Fault, Phase, When};
use groundhog_engine::host::observe::Step;
use groundhog_engine::streams::key::Table;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{FaultId, Life, SimTime};

const DOWN_US: u64 = 100_000;
const CRASH_KINDS: [Death; 2] = [Death::Process, Death::Power];

fn receiver_crash(at: When, death: Death) -> Fault {
    let kind = crash_of(RECEIVER, death, DOWN_US);
    Fault::new(FaultId(0), at, kind, None)
}

/// Runs `plan` with and without a crash of the receiver. Asserts that it reboots, and loses messages only
/// while it is down.
fn assert_crash_and_recovery(plan: &Plan, at: When, death: Death) -> (RecordedRun, RecordedRun) {
    let (faulted, fault_free) = run_with_and_without(plan, receiver_crash(at, death));
    let crashes: Vec<_> = faulted.events("died").collect();
    assert_eq!(crashes.len(), 1, "one crash");
    assert_eq!(metric_counts(&faulted.outcome, "deaths").len(), 1);
    let boots: Vec<_> = faulted.events_at(RECEIVER, "boot").collect();
    assert_eq!(boots.len(), 2);
    assert_eq!(boots[1].at.as_us() - crashes[0].at.as_us(), DOWN_US, "it is down as long as planned");
    assert_eq!(faulted.events("power-lost").count(), usize::from(death == Death::Power));
    assert_eq!(fault_free.outcome.dispatched, fault_free.outcome.intended);
    assert!(faulted.outcome.dispatched < faulted.outcome.intended, "messages are lost while it is down");
    let lost: u64 = faulted.outcome.losses.values().sum();
    assert_eq!(faulted.outcome.dispatched + lost, faulted.outcome.intended);
    let ready_at = faulted.events("ready").last().expect("it opens again").at;
    assert!(faulted.events("dispatch").any(|line| line.at > ready_at), "the node dispatches again");
    (faulted, fault_free)
}

/// The receiver's events of one kind before the first crash.
fn events_before_crash<'r>(recorded: &'r RecordedRun, kind: &str) -> Vec<&'r TimelineLine> {
    let crash_index = recorded.timeline.iter().position(|line| line.kind == "died").unwrap();
    let earlier = recorded.timeline[..crash_index].iter();
    earlier.filter(|line| line.kind == kind && line.node == Some(RECEIVER)).collect()
}

#[test]
fn a_node_crashes_at_a_time_and_reboots() {
    for death in CRASH_KINDS {
        let (faulted, _) = assert_crash_and_recovery(&one_way_plan(), When::Time { us: 500_000 }, death);
        assert_eq!(faulted.events("died").next().unwrap().at, SimTime::from_us(500_000));
    }
}

#[test]
fn a_node_crashes_before_during_and_after_a_disk_operation() {
    for death in CRASH_KINDS {
        for phase in [Phase::Before, Phase::Partly, Phase::After] {
            let operation = 60;
            let at = When::Operation { node: RECEIVER, life: Life(0), operation, phase };
            let (faulted, _) = assert_crash_and_recovery(&one_way_plan(), at, death);
            let disk_events = events_before_crash(&faulted, "disk");
            let answered = |number: u64| {
                let label = format!("op {number} ");
                disk_events.iter().any(|line| line.text.contains(&label))
            };
            assert!(answered(operation - 1), "{phase:?}: operations before it are answered");
            assert!(!answered(operation), "{phase:?}: the interrupted operation is not answered");
        }
    }
}

#[test]
fn a_node_crashes_at_a_commit_step_counted_by_table() {
    for death in CRASH_KINDS {
        // The node crashes when it reaches `step` of a group commit for the `count`th time.
        for (step, count) in [(Step::Gathering, 3), (Step::Renamed, 2), (Step::BeforeRelease, 1)] {
            for table in [None, Some(Table::Receiver)] {
                let at = When::Step { node: RECEIVER, life: Life(0), step, table, count };
                let (faulted, _) = assert_crash_and_recovery(&one_way_plan(), at, death);
                let step_events = events_before_crash(&faulted, "step");
                let steps = step_events.iter().filter(|line| line.details().starts_with(step.id()));
                assert_eq!(steps.count(), count as usize, "{step:?}");
            }
        }
    }
}

#[test]
fn a_step_on_another_table_causes_no_crash() {
    let at = When::Step {
        node: RECEIVER,
        life: Life(0),
        step: Step::Renamed,
        table: Some(Table::Sender),
        count: 1,
    };
    let mut plan = one_way_plan();
    plan.faults.push(receiver_crash(at, Death::Power));
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.events("died").count(), 0, "the receiver writes no leases");
    assert_eq!(recorded.events("fault").count(), 0);
}

#[test]
fn a_node_crashes_at_a_task_poll() {
    for death in CRASH_KINDS {
        let mut crash_times = Vec::new();
        for poll in [200, 400] {
            let at = When::Poll { node: RECEIVER, life: Life(0), poll };
            let (faulted, _) = assert_crash_and_recovery(&one_way_plan(), at, death);
            crash_times.push(faulted.events("died").next().unwrap().at);
        }
        assert!(crash_times[0] < crash_times[1], "a later poll is later");
    }
}

#[test]
fn a_crash_can_target_a_later_incarnation() {
    let mut plan = one_way_plan();
    plan.faults.push(receiver_crash(When::Time { us: 300_000 }, Death::Process));
    let at = When::Operation { node: RECEIVER, life: Life(1), operation: 2, phase: Phase::Partly };
    plan.faults.push(Fault { id: FaultId(1), ..receiver_crash(at, Death::Power) });
    let recorded = record_recovering_run(&plan);
    let crashes: Vec<_> = recorded.events("died").map(|line| line.text.as_str()).collect();
    // `n1.0` is boot 0 of node 1.
    assert!(crashes[0].contains("n1.0") && crashes[0].contains("process-crash"), "{crashes:?}");
    assert!(
        crashes[1].contains("n1.1") && crashes[1].contains("power-failure"),
        "while it opens: {crashes:?}"
    );
    assert_eq!(metric_counts(&recorded.outcome, "deaths").values().sum::<u64>(), 2);
}

#[test]
fn a_node_that_is_down_at_quiescence_boots_then() {
    let mut plan = one_way_plan();
    let mut fault = receiver_crash(When::Time { us: 1_900_000 }, Death::Power);
    fault.kind = crash_of(RECEIVER, Death::Power, 10_000_000);
    plan.faults.push(fault);
    let recorded = record_recovering_run(&plan);
    let booted = recorded.events("boot").last().unwrap();
    assert_eq!((booted.at, booted.node), (SimTime::from_us(plan.quiesce_us), Some(RECEIVER)));
    assert_eq!(recorded.dispatched_between(plan.quiesce_us, plan.end_us), 50);
}

#[test]
fn a_crash_point_after_quiescence_is_ignored() {
    let mut plan = one_way_plan();
    let fault_free = record_run(&plan);
    let operations_before = |until_us: u64| {
        let disk_events = fault_free.events_at(RECEIVER, "disk");
        disk_events.filter(|line| line.at < SimTime::from_us(until_us)).count() as u64
    };
    // Choose an operation that the receiver reaches only after quiescence.
    let operation = operations_before(plan.quiesce_us) + 3;
    assert!(operation < operations_before(plan.end_us), "the operation happens");
    let at = When::Operation { node: RECEIVER, life: Life(0), operation, phase: Phase::After };
    plan.faults.push(receiver_crash(at, Death::Power));
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.outcome.fingerprint, fault_free.outcome.fingerprint);
}

#[test]
fn an_old_plan_ignores_a_crash_of_a_node_that_is_down() {
    let mut plan = Plan { crashes: CrashModel::oldest(), ..one_way_plan() };
    plan.faults.push(receiver_crash(When::Time { us: 300_000 }, Death::Process));
    plan.faults.push(Fault { id: FaultId(1), ..receiver_crash(When::Time { us: 350_000 }, Death::Power) });
    let recorded = record_recovering_run(&plan);
    assert_eq!(recorded.events("died").count(), 1);
    assert_eq!(recorded.events("fault").count(), 1);
}
