//! Damage to a store affects only the streams whose records it touches.
//!
//! A *store act* changes a node's files from outside, as an operator or a failing disk would. The node is
//! usually stopped meanwhile, and finds the damage when it reopens its store.

use crate::support::{
    RECEIVER, RecordedRun, SENDER, action_at, burst, idle_plan, record_passing_run, record_run,
};
use groundhog_core::plan::fault::{Death, Fault, FaultKind, Phase, Survivors, When};
use groundhog_engine::streams::key::{Class, Table};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{ActionId, FaultId, Life};
use groundhog_streams::workload::acts::{Act, FrameName, Replay};
use groundhog_streams::workload::fault::OwnFault;
use groundhog_streams::workload::store_acts::{RecordOf, StoreAct};

const ACT_US: u64 = 200_000;
/// How long the node is usually stopped for the act.
const STOPPED_US: u64 = 20_000;
/// With this stop time, the act changes the store under a running node.
const NOT_STOPPED: u64 = 0;

/// Sends three messages on each of two streams and applies `act`. Then sends one more on each, and replays
/// the first message.
fn plan_with_act(act: StoreAct, stopped_us: u64) -> Plan {
    let mut plan = idle_plan(2);
    plan.actions.push(burst(3, Class::Control).at_us(50_000).with_id(0));
    plan.actions.push(burst(3, Class::Storage).at_us(50_000).with_id(1));
    plan.actions.push(burst(1, Class::Control).at_us(400_000).with_id(2));
    plan.actions.push(burst(1, Class::Storage).at_us(400_000).with_id(3));
    let frame =
        FrameName { origin: SENDER, destination: RECEIVER, class: Class::Control, sequence: 0, copy: 0 };
    let replay = Act::Replay(Replay::of(frame, RECEIVER, None));
    plan.actions.push(action_at(ActionId(4), 450_000, SENDER, replay));
    let node = act.records().first().map_or(RECEIVER, RecordOf::holder);
    let kind = OwnFault::Store { node, act, stopped_us }.into();
    plan.faults.push(Fault::new(FaultId(0), When::Time { us: ACT_US }, kind, None));
    plan.quiesce_us = 600_000;
    plan.end_us = 900_000;
    plan
}

const fn record(class: Class, table: Table) -> RecordOf {
    RecordOf { origin: SENDER, destination: RECEIVER, class, table }
}

/// What a store act led to.
#[derive(Debug, PartialEq)]
struct Effects<'r> {
    /// The reason for each bad record that the node reported, sorted.
    bad_records: Vec<&'r str>,
    /// The number of calls refused because their stream was unavailable.
    refused: usize,
    /// How many of the last three messages were dispatched: the two new ones and the replay.
    dispatched: usize,
}

/// Reads the reason from a timeline line that contains ` is REASON`.
fn bad_record_reason(text: &str) -> &str {
    let rest = text.split(" is ").nth(1).unwrap_or_default();
    rest.split([',', ' ']).next().unwrap_or_default()
}

fn effects(recorded: &RecordedRun) -> Effects<'_> {
    let mut bad_records: Vec<&str> =
        recorded.events("bad-record").map(|line| bad_record_reason(&line.text)).collect();
    bad_records.sort_unstable();
    let answers = recorded.events("answer").chain(recorded.events("reserve"));
    let refused = answers.filter(|line| line.text.contains("stream-unavailable")).count();
    Effects { bad_records, refused, dispatched: recorded.dispatched_between(ACT_US, 600_000) }
}

#[test]
fn each_change_to_a_receivers_record_has_the_expected_effect() {
    let control = record(Class::Control, Table::Receiver);
    let storage = record(Class::Storage, Table::Receiver);
    // The new control message and the replay are refused. The storage message passes.
    let control_unavailable = |reason| Effects { bad_records: vec![reason], refused: 2, dispatched: 1 };
    let both_unavailable = |bad_records| Effects { bad_records, refused: 3, dispatched: 0 };
    // Both new messages pass, and the replay is recognised.
    let harmless = |bad_records| Effects { bad_records, refused: 0, dispatched: 2 };
    // The replay state is gone, so the replay is dispatched too.
    let forgotten = || Effects { bad_records: Vec::new(), refused: 0, dispatched: 3 };
    let cases = [
        (StoreAct::RemoveRecord { of: control }, control_unavailable("missing")),
        (StoreAct::RemoveMarker { of: control }, harmless(Vec::new())),
        (StoreAct::UpperCase { of: control }, control_unavailable("missing")),
        (StoreAct::Rename { of: control, to: storage }, both_unavailable(vec!["misfiled", "missing"])),
        (StoreAct::Swap { of: control, with: storage }, both_unavailable(vec!["misfiled", "misfiled"])),
        (StoreAct::Truncate { of: control, to_bytes: 0 }, control_unavailable("undecodable")),
        (StoreAct::Truncate { of: control, to_bytes: u32::MAX }, control_unavailable("undecodable")),
        (StoreAct::FlipBit { of: control, bit: 1_000 }, control_unavailable("undecodable")),
        (StoreAct::Unreadable { of: control, sector: 0 }, control_unavailable("unreadable")),
        (StoreAct::WithoutCharge { of: control }, control_unavailable("without-charge")),
        (StoreAct::SharedSnapshot, harmless(vec!["shared-snapshot"])),
        (StoreAct::Clear { of: control }, forgotten()),
        (StoreAct::RemoveStore, forgotten()),
    ];
    for (act, expected) in cases {
        let recorded = record_passing_run(&plan_with_act(act, STOPPED_US));
        assert_eq!(effects(&recorded), expected, "{act:?}");
        // A dispatched replay must be counted as a tolerated deviation.
        let tolerated_replays = recorded.outcome.deviations.get("cleared-receiver").copied().unwrap_or(0);
        assert_eq!(tolerated_replays, u64::from(expected == forgotten()), "{act:?}");
    }
}

#[test]
fn a_volume_that_ignores_case_still_reads_a_file_in_upper_case() {
    let mut plan =
        plan_with_act(StoreAct::UpperCase { of: record(Class::Control, Table::Receiver) }, STOPPED_US);
    plan.profile.disk_ignores_case = true;
    let recorded = record_passing_run(&plan);
    assert_eq!(effects(&recorded), Effects { bad_records: Vec::new(), refused: 0, dispatched: 2 });
}

#[test]
fn a_cleared_sender_record_forks_and_a_missing_one_stops_signing() {
    let sender_record = record(Class::Control, Table::Sender);
    let recorded = record_passing_run(&plan_with_act(StoreAct::Clear { of: sender_record }, STOPPED_US));
    assert_eq!(
        effects(&recorded),
        Effects { bad_records: Vec::new(), refused: 0, dispatched: 1 },
        "the message at sequence 0 is a fork"
    );
    assert!(recorded.events("answer").any(|line| line.text.contains("control#0 fork")));
    assert!(recorded.outcome.deviations["cleared-sender"] >= 2, "signed twice, and refused");

    let recorded =
        record_passing_run(&plan_with_act(StoreAct::RemoveRecord { of: sender_record }, STOPPED_US));
    assert_eq!(effects(&recorded), Effects { bad_records: vec!["missing"], refused: 1, dispatched: 1 });
}

#[test]
fn a_removed_store_is_not_recreated_under_a_running_node() {
    let recorded = record_passing_run(&plan_with_act(StoreAct::RemoveStore, NOT_STOPPED));
    assert_eq!(
        effects(&recorded),
        Effects { bad_records: Vec::new(), refused: 0, dispatched: 0 },
        "every write fails"
    );
    assert_eq!(recorded.events("batch-failed").count(), 2);
}

#[test]
fn a_store_beyond_its_budget_does_not_open_until_the_budget_is_raised() {
    let mut plan = plan_with_act(StoreAct::LowerBudget { to_bytes: 100 }, STOPPED_US);
    plan.faults[0].until_us = Some(ACT_US + 120_000);
    let recorded = record_passing_run(&plan);
    let failed_opens: Vec<_> = recorded.events("open-failed").collect();
    assert!(failed_opens.len() >= 2 && failed_opens.iter().all(|line| line.text.contains("budget-lowered")));
    assert_eq!(recorded.events("load-failed").count(), failed_opens.len());
    assert_eq!(
        effects(&recorded),
        Effects { bad_records: Vec::new(), refused: 0, dispatched: 2 },
        "nothing was lost meanwhile"
    );
}

#[test]
fn a_record_without_a_marker_is_not_removed() {
    for act in [
        StoreAct::RemoveRecord { of: record(Class::Control, Table::Sender) },
        StoreAct::UpperCase { of: record(Class::Control, Table::Sender) },
    ] {
        let mut plan = plan_with_act(act, STOPPED_US);
        // A power failure that keeps no unflushed change loses the record's marker. The act skips a record
        // without a marker, whose removal no node could detect.
        let kind = FaultKind::Crash {
            node: SENDER,
            death: Death::Power,
            down_us: 50_000,
            survivors: Some(Survivors { of: 0, kept: Vec::new() }),
        };
        plan.faults.push(Fault::new(FaultId(1), When::Time { us: 100_000 }, kind, None));
        // The node marks its records only if it reopens between the crash and the act.
        for (down_us, bad_record_count) in [(50_000, 1), (150_000, 0)] {
            let FaultKind::Crash { down_us: planned_down_us, .. } = &mut plan.faults[1].kind else {
                unreachable!()
            };
            *planned_down_us = down_us;
            let recorded = record_passing_run(&plan);
            assert_eq!(recorded.events("bad-record").count(), bad_record_count, "{act:?}");
        }
    }
}

#[test]
fn a_node_that_opened_with_a_lower_budget_restarts_when_it_is_raised() {
    let mut plan = plan_with_act(StoreAct::LowerBudget { to_bytes: 64 }, 1_000);
    // The store is still empty, so it opens but has no room for any record.
    plan.faults[0].at = When::Time { us: 10_000 };
    plan.faults[0].until_us = Some(30_000);
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.events("died").count(), 2, "once when the act begins and once when it ends");
    assert_eq!(recorded.dispatched_between(30_000, 600_000), 8);
}

#[test]
fn a_node_stopped_before_an_operation_does_not_perform_it() {
    let mut plan =
        plan_with_act(StoreAct::RemoveMarker { of: record(Class::Control, Table::Receiver) }, STOPPED_US);
    plan.faults[0].at =
        When::Operation { node: RECEIVER, life: Life(0), operation: 10, phase: Phase::Before };
    let recorded = record_run(&plan);
    let crash_index = recorded.timeline.iter().position(|line| line.kind == "died").expect("it is stopped");
    let by_first_incarnation = |text: &str| text.contains(" n1.0 ");
    let later_operations = recorded.timeline[crash_index..]
        .iter()
        .filter(|line| line.kind == "disk" && by_first_incarnation(&line.text));
    assert_eq!(later_operations.count(), 0, "a crashed incarnation performs no more operations");
}
