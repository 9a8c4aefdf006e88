//! Tests that each kind of crash happens at each kind of crash point, and that the node recovers.

use crate::support::{RecordedRun, one_way_plan, with_and_without};
use groundhog_engine::host::observe::Step;
use groundhog_sim::plan::{Death, Fault, FaultKind, Phase, Plan, Table, When};
use groundhog_sim::units::{FaultId, Life, NodeId, SimTime};

const RECEIVER: NodeId = NodeId(1);

fn crash(at: When, death: Death) -> Fault {
    let kind = FaultKind::Crash { node: RECEIVER, death, down_us: 100_000, survivors: None };
    Fault { id: FaultId(0), at, until_us: None, kind }
}

/// Runs `plan` with and without a crash of the receiver. Asserts that it reboots, and loses messages only
/// while it is down.
fn assert_crash_and_recovery(plan: &Plan, at: When, death: Death) -> (RecordedRun, RecordedRun) {
    let (faulted, quiet) = with_and_without(plan, crash(at, death));
    let died: Vec<_> = faulted.of("died").collect();
    assert_eq!(died.len(), 1, "one crash");
    assert_eq!(crate::support::counts(&faulted.outcome, "deaths").len(), 1);
    let boots: Vec<_> = faulted.of("boot").filter(|line| line.node == Some(RECEIVER)).collect();
    assert_eq!(boots.len(), 2);
    assert_eq!(boots[1].at.as_us() - died[0].at.as_us(), 100_000, "it is down as long as planned");
    assert_eq!(faulted.of("power-lost").count(), usize::from(death == Death::Power));
    assert_eq!(quiet.outcome.dispatched, quiet.outcome.intended);
    assert!(faulted.outcome.dispatched < faulted.outcome.intended, "messages are lost while it is down");
    let lost: u64 = faulted.outcome.losses.values().sum();
    assert_eq!(faulted.outcome.dispatched + lost, faulted.outcome.intended);
    let ready = faulted.of("ready").last().expect("it opens again").at;
    assert!(faulted.of("dispatch").any(|line| line.at > ready), "and works again");
    (faulted, quiet)
}

const CRASH_KINDS: [Death; 2] = [Death::Process, Death::Power];

#[test]
fn a_node_crashes_at_a_time_and_reboots() {
    for death in CRASH_KINDS {
        let (faulted, _) = assert_crash_and_recovery(&one_way_plan(), When::Time { us: 500_000 }, death);
        assert_eq!(faulted.of("died").next().unwrap().at, SimTime::from_us(500_000));
    }
}

#[test]
fn a_node_crashes_before_during_and_after_a_disk_operation() {
    for death in CRASH_KINDS {
        for phase in [Phase::Before, Phase::Partly, Phase::After] {
            let operation = 60;
            let at = When::Operation { node: RECEIVER, life: Life(0), operation, phase };
            let (faulted, _) = assert_crash_and_recovery(&one_way_plan(), at, death);
            let died = faulted.timeline.iter().position(|line| line.kind == "died").unwrap();
            let answered = |number: u64| {
                let word = format!("op {number} ");
                faulted.timeline[..died].iter().any(|line| {
                    let here = line.kind == "disk" && line.node == Some(RECEIVER);
                    here && line.text.contains(&word)
                })
            };
            assert!(answered(operation - 1), "{phase:?}: operations before it are answered");
            assert!(!answered(operation), "{phase:?}: it is not");
        }
    }
}

#[test]
fn a_node_crashes_at_a_commit_step_counted_by_table() {
    for death in CRASH_KINDS {
        for (step, count) in [(Step::Gathering, 3), (Step::Renamed, 2), (Step::BeforeRelease, 1)] {
            for table in [None, Some(Table::Receiver)] {
                let node = RECEIVER;
                let life = Life(0);
                let at = When::Step { node, life, step, table, count };
                let (faulted, _) = assert_crash_and_recovery(&one_way_plan(), at, death);
                let died = faulted.timeline.iter().position(|line| line.kind == "died").unwrap();
                let steps = faulted.timeline[..died].iter().filter(|line| {
                    let here = line.kind == "step" && line.node == Some(RECEIVER);
                    here && line.text[35..].starts_with(step.id())
                });
                assert_eq!(steps.count(), count as usize, "{step:?}");
            }
        }
    }
}

#[test]
fn a_step_on_another_table_causes_no_crash() {
    let node = RECEIVER;
    let life = Life(0);
    let step = Step::Renamed;
    let at = When::Step { node, life, step, table: Some(Table::Sender), count: 1 };
    let mut plan = one_way_plan();
    plan.faults.push(crash(at, Death::Power));
    let recorded = crate::support::record_run(&plan);
    crate::support::assert_held(&recorded);
    assert_eq!(recorded.of("died").count(), 0, "the receiver writes no leases");
    assert_eq!(recorded.of("fault").count(), 0);
}

#[test]
fn a_node_crashes_at_a_task_poll() {
    for death in CRASH_KINDS {
        let mut crash_times = Vec::new();
        for poll in [200, 400] {
            let at = When::Poll { node: RECEIVER, life: Life(0), poll };
            let (faulted, _) = assert_crash_and_recovery(&one_way_plan(), at, death);
            crash_times.push(faulted.of("died").next().unwrap().at);
        }
        assert!(crash_times[0] < crash_times[1], "a later poll is later");
    }
}

#[test]
fn a_crash_can_target_a_later_incarnation() {
    let mut plan = one_way_plan();
    plan.faults.push(crash(When::Time { us: 300_000 }, Death::Process));
    let at = When::Operation { node: RECEIVER, life: Life(1), operation: 2, phase: Phase::Partly };
    plan.faults.push(Fault { id: FaultId(1), ..crash(at, Death::Power) });
    let recorded = crate::support::record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    let died: Vec<_> = recorded.of("died").map(|line| line.text.as_str()).collect();
    assert!(died[0].contains("n1.0") && died[0].contains("process-crash"), "{died:?}");
    assert!(died[1].contains("n1.1") && died[1].contains("power-failure"), "while it opens: {died:?}");
    assert_eq!(crate::support::counts(&recorded.outcome, "deaths").values().sum::<u64>(), 2);
}

#[test]
fn a_node_that_is_down_at_quiescence_boots_then() {
    let mut plan = one_way_plan();
    let mut fault = crash(When::Time { us: 1_900_000 }, Death::Power);
    fault.kind =
        FaultKind::Crash { node: RECEIVER, death: Death::Power, down_us: 10_000_000, survivors: None };
    plan.faults.push(fault);
    let recorded = crate::support::record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    let booted = recorded.of("boot").last().unwrap();
    assert_eq!((booted.at, booted.node), (SimTime::from_us(plan.quiesce_us), Some(RECEIVER)));
    assert_eq!(recorded.dispatched_between(plan.quiesce_us, plan.end_us), 50);
}

#[test]
fn a_crash_point_after_quiescence_is_ignored() {
    let mut plan = one_way_plan();
    let quiet = crate::support::record_run(&plan);
    let operations = |until: u64| {
        let answered = quiet.of("disk");
        answered.filter(|line| line.node == Some(RECEIVER) && line.at < SimTime::from_us(until)).count()
            as u64
    };
    let operation = operations(plan.quiesce_us) + 3;
    assert!(operation < operations(plan.end_us), "the operation happens");
    let at = When::Operation { node: RECEIVER, life: Life(0), operation, phase: Phase::After };
    plan.faults.push(crash(at, Death::Power));
    let recorded = crate::support::record_run(&plan);
    crate::support::assert_held(&recorded);
    assert_eq!(recorded.outcome.fingerprint, quiet.outcome.fingerprint);
}

#[test]
fn a_crash_of_a_node_that_is_down_is_ignored() {
    let mut plan = one_way_plan();
    plan.faults.push(crash(When::Time { us: 300_000 }, Death::Process));
    plan.faults.push(Fault { id: FaultId(1), ..crash(When::Time { us: 350_000 }, Death::Power) });
    let recorded = crate::support::record_run(&plan);
    crate::support::assert_held(&recorded);
    crate::support::assert_faults_ended(&recorded);
    assert_eq!(recorded.of("died").count(), 1);
    assert_eq!(recorded.of("fault").count(), 1);
}
