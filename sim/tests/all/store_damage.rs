//! Damage to a store affects only the streams whose records it touches.

use crate::support::{RecordedRun, assert_held, burst, quiet_plan, record_run};
use groundhog_engine::streams::key::{Class, Table};
use groundhog_sim::plan::{Action, Death, Fault, FaultKind, Phase, Plan, Survivors, When};
use groundhog_sim::streams::{Act, FrameName, OwnFault, RecordOf, Replay, StoreAct};
use groundhog_sim::units::{ActionId, FaultId, Life, NodeId};

const RECEIVER: NodeId = NodeId(1);
const ACT_US: u64 = 200_000;

/// Sends three messages on each of two streams and applies `act`. Then sends one more on each, and replays
/// the first message.
fn plan_of(act: StoreAct, stopped_us: u64) -> Plan {
    let mut plan = quiet_plan(2);
    plan.actions.push(burst(0, 50_000, 0, RECEIVER.0, Class::Control, 3));
    plan.actions.push(burst(1, 50_000, 0, RECEIVER.0, Class::Storage, 3));
    plan.actions.push(burst(2, 400_000, 0, RECEIVER.0, Class::Control, 1));
    plan.actions.push(burst(3, 400_000, 0, RECEIVER.0, Class::Storage, 1));
    let frame =
        FrameName { origin: NodeId(0), destination: RECEIVER, class: Class::Control, sequence: 0, copy: 0 };
    let act_again = Act::Replay(Replay::of(frame, RECEIVER, None));
    plan.actions.push(Action { id: ActionId(4), at_us: 450_000, node: NodeId(0), act: act_again.into() });
    let node = act.records().first().map_or(RECEIVER, RecordOf::holder);
    let kind = OwnFault::Store { node, act, stopped_us }.into();
    plan.faults.push(Fault { id: FaultId(0), at: When::Time { us: ACT_US }, until_us: None, kind });
    (plan.quiesce_us, plan.end_us) = (600_000, 900_000);
    plan
}

const fn record(class: Class, table: Table) -> RecordOf {
    RecordOf { origin: NodeId(0), destination: RECEIVER, class, table }
}

/// The reasons of the bad records, the number of calls refused as unavailable, and the number of dispatches
/// after the act.
fn effects(recorded: &RecordedRun) -> (Vec<String>, usize, usize) {
    let reason = |text: &str| {
        let reason = text.split(" is ").nth(1).unwrap_or_default();
        reason.split([',', ' ']).next().unwrap_or_default().to_owned()
    };
    let mut why: Vec<String> = recorded.of("bad-record").map(|line| reason(&line.text)).collect();
    why.sort();
    let answers = recorded.of("answer").chain(recorded.of("reserve"));
    let refused = answers.filter(|line| line.text.contains("stream-unavailable")).count();
    (why, refused, recorded.dispatched_between(ACT_US, 600_000))
}

#[test]
fn each_change_to_a_receivers_record_has_the_expected_effect() {
    let of = record(Class::Control, Table::Receiver);
    let other = record(Class::Storage, Table::Receiver);
    // The act, the reasons of the bad records, refused calls, dispatches among the last three messages, and
    // repeated dispatches.
    let cases: [(StoreAct, &[&str], usize, usize, u64); 13] = [
        (StoreAct::RemoveRecord { of }, &["missing"], 2, 1, 0),
        (StoreAct::RemoveMarker { of }, &[], 0, 2, 0),
        (StoreAct::UpperCase { of }, &["missing"], 2, 1, 0),
        (StoreAct::Rename { of, to: other }, &["misfiled", "missing"], 3, 0, 0),
        (StoreAct::Swap { of, with: other }, &["misfiled", "misfiled"], 3, 0, 0),
        (StoreAct::Truncate { of, to_bytes: 0 }, &["undecodable"], 2, 1, 0),
        (StoreAct::Truncate { of, to_bytes: u32::MAX }, &["undecodable"], 2, 1, 0),
        (StoreAct::FlipBit { of, bit: 1_000 }, &["undecodable"], 2, 1, 0),
        (StoreAct::Unreadable { of, sector: 0 }, &["unreadable"], 2, 1, 0),
        (StoreAct::WithoutCharge { of }, &["without-charge"], 2, 1, 0),
        (StoreAct::SharedSnapshot, &["shared-snapshot"], 0, 2, 0),
        (StoreAct::Clear { of }, &[], 0, 3, 1),
        (StoreAct::RemoveStore, &[], 0, 3, 1),
    ];
    for (act, why, refused, dispatched, again) in cases {
        let recorded = record_run(&plan_of(act, 20_000));
        assert_held(&recorded);
        let expected = (why.iter().map(|why| (*why).to_owned()).collect(), refused, dispatched);
        assert_eq!(effects(&recorded), expected, "{act:?}");
        let deviations = &recorded.outcome.deviations;
        assert_eq!(deviations.get("cleared-receiver").copied().unwrap_or(0), again, "{act:?}");
    }
}

#[test]
fn a_volume_that_ignores_case_still_reads_a_file_in_upper_case() {
    let mut plan = plan_of(StoreAct::UpperCase { of: record(Class::Control, Table::Receiver) }, 20_000);
    plan.profile.disk_ignores_case = true;
    let recorded = record_run(&plan);
    assert_held(&recorded);
    assert_eq!(effects(&recorded), (Vec::new(), 0, 2));
}

#[test]
fn a_cleared_sender_record_forks_and_a_missing_one_stops_signing() {
    let of = record(Class::Control, Table::Sender);
    let recorded = record_run(&plan_of(StoreAct::Clear { of }, 20_000));
    assert_held(&recorded);
    assert_eq!(effects(&recorded), (Vec::new(), 0, 1), "the message at sequence 0 is a fork");
    assert!(recorded.of("answer").any(|line| line.text.contains("control#0 fork")));
    assert!(recorded.outcome.deviations["cleared-sender"] >= 2, "signed twice, and refused");

    let recorded = record_run(&plan_of(StoreAct::RemoveRecord { of }, 20_000));
    assert_held(&recorded);
    assert_eq!(effects(&recorded), (vec!["missing".to_owned()], 1, 1));
}

#[test]
fn a_removed_store_is_not_recreated_under_a_running_node() {
    let recorded = record_run(&plan_of(StoreAct::RemoveStore, 0));
    assert_held(&recorded);
    assert_eq!(effects(&recorded), (Vec::new(), 0, 0), "every write fails");
    assert_eq!(recorded.of("batch-failed").count(), 2);
}

#[test]
fn a_store_beyond_its_budget_does_not_open_until_the_budget_is_raised() {
    let mut plan = plan_of(StoreAct::LowerBudget { to_bytes: 100 }, 20_000);
    plan.faults[0].until_us = Some(ACT_US + 120_000);
    let recorded = record_run(&plan);
    assert_held(&recorded);
    let failed: Vec<_> = recorded.of("open-failed").collect();
    assert!(failed.len() >= 2 && failed.iter().all(|line| line.text.contains("budget-lowered")));
    assert_eq!(recorded.of("load-failed").count(), failed.len());
    assert_eq!(effects(&recorded), (Vec::new(), 0, 2), "nothing was lost meanwhile");
}

#[test]
fn a_record_without_a_marker_is_not_removed() {
    for act in [
        StoreAct::RemoveRecord { of: record(Class::Control, Table::Sender) },
        StoreAct::UpperCase { of: record(Class::Control, Table::Sender) },
    ] {
        let mut plan = plan_of(act, 20_000);
        let kind = FaultKind::Crash {
            node: NodeId(0),
            death: Death::Power,
            down_us: 50_000,
            survivors: Some(Survivors { of: 0, kept: Vec::new() }),
        };
        plan.faults.push(Fault { id: FaultId(1), at: When::Time { us: 100_000 }, until_us: None, kind });
        // The node marks its records only if it reopens between the crash and the act.
        for (down_us, missing) in [(50_000, 1), (150_000, 0)] {
            let FaultKind::Crash { down_us: down, .. } = &mut plan.faults[1].kind else { unreachable!() };
            *down = down_us;
            let recorded = record_run(&plan);
            assert_held(&recorded);
            assert_eq!(recorded.of("bad-record").count(), missing, "{act:?}");
        }
    }
}

#[test]
fn a_node_that_opened_with_a_lower_budget_restarts_when_it_is_raised() {
    let mut plan = plan_of(StoreAct::LowerBudget { to_bytes: 64 }, 1_000);
    // The store is still empty, so it opens but has no room for any record.
    plan.faults[0].at = When::Time { us: 10_000 };
    plan.faults[0].until_us = Some(30_000);
    let recorded = record_run(&plan);
    assert_held(&recorded);
    assert_eq!(recorded.of("died").count(), 2, "once when the act begins and once when it ends");
    assert_eq!(recorded.dispatched_between(30_000, 600_000), 8);
}

#[test]
fn a_node_stopped_before_an_operation_does_not_perform_it() {
    let mut plan = plan_of(StoreAct::RemoveMarker { of: record(Class::Control, Table::Receiver) }, 20_000);
    let node = RECEIVER;
    let life = Life(0);
    let phase = Phase::Before;
    plan.faults[0].at = When::Operation { node, life, operation: 10, phase };
    let recorded = record_run(&plan);
    let died = recorded.timeline.iter().position(|line| line.kind == "died").expect("it is stopped");
    let by_first_incarnation = |text: &str| text.contains(" n1.0 ");
    let done = recorded.timeline[died..]
        .iter()
        .filter(|line| line.kind == "disk" && by_first_incarnation(&line.text));
    assert_eq!(done.count(), 0, "a crashed incarnation performs no more operations");
}
