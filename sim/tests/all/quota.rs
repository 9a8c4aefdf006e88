//! Tests quotas: what passes, what is refused, and the effect of disk failures and crashes.

use crate::support::{RecordedRun, assert_held, burst, fault, quiet_plan, record_run};
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{Action, Death, DiskFault, Fault, FaultKind, Plan, When};
use groundhog_sim::streams::{Act, Config, Quota};
use groundhog_sim::units::{FaultId, NodeId};

const RECEIVER: NodeId = NodeId(1);

/// The production limits.
const PRODUCTION: Quota = Quota {
    messages_per_s: 8,
    message_burst: 32,
    bytes_per_s: 4 << 20,
    byte_burst: 64 << 20,
    records: 1_024,
};

fn plan(nodes: u16, quota: Quota, actions: Vec<Action>) -> Plan {
    let mut plan = quiet_plan(nodes);
    plan.config.change(|config: &mut Config| config.quota = Some(quota));
    plan.actions = actions;
    plan
}

fn refused(recorded: &RecordedRun, reason: &str) -> u64 {
    recorded.outcome.counted("refusals", reason)
}

fn run_checked(plan: &Plan) -> RecordedRun {
    let recorded = record_run(plan);
    assert_held(&recorded);
    recorded
}

#[test]
fn a_long_burst_is_limited_to_the_quotas_burst_and_then_its_rate() {
    // 160 messages in 16 ms, and 100 a second later.
    let actions = [(0, 100_000, 160), (1, 1_100_000, 100)];
    let actions =
        actions.map(|(id, at_us, count)| burst(id, at_us, 0, RECEIVER.0, Class::Application, count));
    let recorded = run_checked(&plan(2, PRODUCTION, actions.to_vec()));
    assert_eq!(recorded.dispatched_between(0, 1_000_000), 32);
    assert_eq!(recorded.outcome.dispatched, 32 + 8, "a second gains eight");
    assert_eq!(refused(&recorded, "message-rate-exhausted"), 260 - 40);
    assert_eq!(recorded.outcome.losses["refused"], 260 - 40);

    let mut without = plan(2, PRODUCTION, actions.to_vec());
    without.config.change(|config: &mut Config| config.quota = None);
    assert_eq!(run_checked(&without).outcome.dispatched, 260);
}

#[test]
fn a_message_over_the_remaining_byte_quota_is_refused_and_a_shorter_one_passes() {
    let bytes = |id, at_us, bytes| {
        let mut one = burst(id, at_us, 0, RECEIVER.0, Class::Storage, 1);
        one.act.change(|act: &mut Act| {
            let Act::Send(burst) = act else { panic!("a burst") };
            burst.bytes = bytes;
        });
        one
    };
    let limits = Quota { bytes_per_s: 100, byte_burst: 1_000, ..PRODUCTION };
    let actions = vec![bytes(0, 100_000, 800), bytes(1, 200_000, 300), bytes(2, 300_000, 200)];
    let recorded = run_checked(&plan(2, limits, actions));
    assert_eq!((recorded.outcome.dispatched, refused(&recorded, "byte-rate-exhausted")), (2, 1));
}

#[test]
fn duplicates_are_not_charged() {
    let mut copies = burst(0, 100_000, 0, RECEIVER.0, Class::E2e, 20);
    copies.act.change(|act: &mut Act| {
        let Act::Send(sent) = act else { panic!("a burst") };
        (sent.copies, sent.copy_every_us) = (5, 20_000);
    });
    let later = burst(1, 300_000, 0, RECEIVER.0, Class::E2e, 12);
    let recorded = run_checked(&plan(2, PRODUCTION, vec![copies, later]));
    assert_eq!(recorded.outcome.dispatched, 32);
    assert_eq!(
        (
            recorded.outcome.counted("verdicts", "replay"),
            crate::support::counts(&recorded.outcome, "refusals").len()
        ),
        (80, 0)
    );
}

#[test]
fn relayed_messages_are_charged_to_their_origin() {
    let mut relayed = burst(0, 100_000, 0, 2, Class::Application, 100);
    relayed.act.change(|act: &mut Act| {
        let Act::Send(sent) = act else { panic!("a burst") };
        sent.via = Some(RECEIVER);
    });
    let own = burst(1, 100_000, 1, 2, Class::Application, 20);
    let recorded = run_checked(&plan(4, PRODUCTION, vec![relayed, own]));
    assert_eq!(recorded.outcome.dispatched, 32 + 20, "the relay's own messages have a quota of their own");
    assert_eq!(refused(&recorded, "message-rate-exhausted"), 68);
}

#[test]
fn a_full_quota_table_admits_a_new_origin_once_another_is_replenished() {
    let to_receiver = |id, at_us, from| burst(id, at_us, from, RECEIVER.0, Class::Control, 4);
    let actions = vec![to_receiver(0, 100_000, 0), to_receiver(1, 200_000, 2), to_receiver(2, 700_000, 2)];
    let recorded = run_checked(&plan(3, Quota { records: 1, ..PRODUCTION }, actions));
    assert_eq!(refused(&recorded, "quota-table-capacity-exhausted"), 4);
    assert_eq!(recorded.outcome.dispatched, 8);
}

#[test]
fn a_restart_forgets_what_an_origin_has_used() {
    let long = |id, at_us| burst(id, at_us, 0, RECEIVER.0, Class::Application, 60);
    let mut crashed =
        plan(2, Quota { messages_per_s: 1, ..PRODUCTION }, vec![long(0, 100_000), long(1, 500_000)]);
    let kind = FaultKind::Crash { node: RECEIVER, death: Death::Process, down_us: 20_000, survivors: None };
    crashed.faults.push(Fault { id: FaultId(0), at: When::Time { us: 300_000 }, until_us: None, kind });
    assert_eq!(run_checked(&crashed).outcome.dispatched, 64);
    crashed.faults.clear();
    assert_eq!(run_checked(&crashed).outcome.dispatched, 32);
}

#[test]
fn failed_batches_are_refunded() {
    let limits = Quota { messages_per_s: 200, message_burst: 20, records: 2, ..PRODUCTION };
    let actions = (0..12).map(|id| {
        let from = [0, 2][id as usize % 2];
        let class = Class::ALL[id as usize % 4];
        let mut long = burst(id, 100_000 + 40_000 * u64::from(id), from, RECEIVER.0, class, 120);
        long.act.change(|act: &mut Act| {
            let Act::Send(sent) = act else { panic!("a burst") };
            sent.every_us = 400;
        });
        long
    });
    let mut failing = plan(3, limits, actions.collect());
    for (id, at_us, kind) in [
        (0, 150_000, DiskFault::FailedFlush),
        (1, 250_000, DiskFault::FailedDirectoryFlush { read_only: false }),
        (2, 350_000, DiskFault::Error),
        (3, 450_000, DiskFault::FailedDirectoryFlush { read_only: false }),
    ] {
        let on_disk =
            FaultKind::Disk { node: RECEIVER, fault: kind, operations: Vec::new(), skip: 3, count: 2 };
        failing.faults.push(fault(id, at_us, at_us + 80_000, on_disk));
    }
    let recorded = run_checked(&failing);
    assert!(recorded.outcome.counted("verdicts", "failed-batch") > 10);
    assert!(refused(&recorded, "message-rate-exhausted") > 100);
    let lost: u64 = recorded.outcome.losses.values().sum();
    assert_eq!(recorded.outcome.dispatched + lost, recorded.outcome.intended);
}

#[test]
fn a_plan_omits_an_absent_quota_and_rejects_a_limit_of_zero() {
    let plan = plan(2, PRODUCTION, Vec::new());
    let text = plan.to_json();
    assert_eq!(Plan::from_json(&text).unwrap(), plan);
    let zero = text.replace("\"message_burst\": 32", "\"message_burst\": 0");
    let error = Plan::from_json(&zero).unwrap_err().to_string();
    assert_eq!(
        error,
        "config: the quota of lane control has message_burst = 0, so nothing would ever pass: set it to at least 1"
    );
    let mut without = plan;
    without.config.change(|config: &mut Config| config.quota = None);
    assert!(!without.to_json().contains("quota"));
    assert_eq!(Plan::from_json(&without.to_json()).unwrap(), without);
}
