//! Tests quotas: what passes, what is refused, and the effect of disk failures and crashes.

use crate::support::{
    RECEIVER, RecordedRun, SENDER, burst, crash_of, fault_during, idle_plan, metric_counts,
    record_passing_run,
};
use groundhog_core::plan::fault::disk::DiskFault;
use groundhog_core::plan::fault::{Death, Fault, FaultKind, When};
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{Action, Plan};
use groundhog_sim::units::{FaultId, NodeId};
use groundhog_streams::config::{Config, Quota};

const PRODUCTION: Quota = Quota {
    messages_per_s: 8,
    message_burst: 32,
    bytes_per_s: 4 << 20,
    byte_burst: 64 << 20,
    records: 1_024,
};

fn plan_with_quota(nodes: u16, quota: Quota, actions: Vec<Action>) -> Plan {
    let mut plan = idle_plan(nodes);
    plan.config.change(|config: &mut Config| config.quota = Some(quota));
    plan.actions = actions;
    plan
}

fn refusal_count(recorded: &RecordedRun, reason: &str) -> u64 {
    recorded.outcome.counted("refusals", reason)
}

#[test]
fn a_long_burst_is_limited_to_the_quotas_burst_and_then_its_rate() {
    // 160 messages in 16 ms, and 100 a second later.
    let actions = [
        burst(160, Class::Application).at_us(100_000).with_id(0),
        burst(100, Class::Application).at_us(1_100_000).with_id(1),
    ];
    let recorded = record_passing_run(&plan_with_quota(2, PRODUCTION, actions.to_vec()));
    assert_eq!(recorded.dispatched_between(0, 1_000_000), 32);
    assert_eq!(recorded.outcome.dispatched, 32 + 8, "the bucket regains eight in a second");
    assert_eq!(refusal_count(&recorded, "message-rate-exhausted"), 260 - 40);
    assert_eq!(recorded.outcome.losses["refused"], 260 - 40);

    let mut without_quota = plan_with_quota(2, PRODUCTION, actions.to_vec());
    without_quota.config.change(|config: &mut Config| config.quota = None);
    assert_eq!(record_passing_run(&without_quota).outcome.dispatched, 260);
}

#[test]
fn a_message_over_the_remaining_byte_quota_is_refused_and_a_shorter_one_passes() {
    let message_of = |bytes| burst(1, Class::Storage).bytes(bytes);
    // The first message leaves about 200 bytes, which is too little for the second and enough for the third.
    let limits = Quota { bytes_per_s: 100, byte_burst: 1_000, ..PRODUCTION };
    let actions = vec![
        message_of(800).at_us(100_000).with_id(0),
        message_of(300).at_us(200_000).with_id(1),
        message_of(200).at_us(300_000).with_id(2),
    ];
    let recorded = record_passing_run(&plan_with_quota(2, limits, actions));
    assert_eq!((recorded.outcome.dispatched, refusal_count(&recorded, "byte-rate-exhausted")), (2, 1));
}

#[test]
fn duplicates_are_not_charged() {
    // 20 messages, each sent five times, leave exactly enough of the 32 tokens for 12 more.
    let copies = burst(20, Class::E2e).at_us(100_000).copies(5).copy_every_us(20_000).with_id(0);
    let later = burst(12, Class::E2e).at_us(300_000).with_id(1);
    let recorded = record_passing_run(&plan_with_quota(2, PRODUCTION, vec![copies, later]));
    assert_eq!(recorded.outcome.dispatched, 32);
    assert_eq!(recorded.outcome.counted("verdicts", "replay"), 20 * 4);
    assert_eq!(metric_counts(&recorded.outcome, "refusals").len(), 0);
}

#[test]
fn relayed_messages_are_charged_to_their_origin() {
    let relayed =
        burst(100, Class::Application).from(SENDER).to(NodeId(2)).at_us(100_000).via(RECEIVER).with_id(0);
    let relays_own = burst(20, Class::Application).from(RECEIVER).to(NodeId(2)).at_us(100_000).with_id(1);
    let recorded = record_passing_run(&plan_with_quota(4, PRODUCTION, vec![relayed, relays_own]));
    assert_eq!(recorded.outcome.dispatched, 32 + 20, "the relay's own messages have a quota of their own");
    assert_eq!(refusal_count(&recorded, "message-rate-exhausted"), 100 - 32);
}

#[test]
fn a_full_quota_table_admits_a_new_origin_once_another_is_replenished() {
    let four_from = |origin| burst(4, Class::Control).from(origin).to(RECEIVER);
    // The table has room for one origin. The sender leaves it once its bucket is full again, which takes
    // 500 ms. Node 2 is refused until then.
    let actions = vec![
        four_from(SENDER).at_us(100_000).with_id(0),
        four_from(NodeId(2)).at_us(200_000).with_id(1),
        four_from(NodeId(2)).at_us(700_000).with_id(2),
    ];
    let recorded = record_passing_run(&plan_with_quota(3, Quota { records: 1, ..PRODUCTION }, actions));
    assert_eq!(refusal_count(&recorded, "quota-table-capacity-exhausted"), 4);
    assert_eq!(recorded.outcome.dispatched, 8);
}

#[test]
fn a_restart_forgets_what_an_origin_has_used() {
    let long_burst = || burst(60, Class::Application);
    let mut plan = plan_with_quota(
        2,
        Quota { messages_per_s: 1, ..PRODUCTION },
        vec![long_burst().at_us(100_000).with_id(0), long_burst().at_us(500_000).with_id(1)],
    );
    let kind = crash_of(RECEIVER, Death::Process, 20_000);
    plan.faults.push(Fault::new(FaultId(0), When::Time { us: 300_000 }, kind, None));
    // With a crash between the bursts, each finds a full bucket of 32.
    assert_eq!(record_passing_run(&plan).outcome.dispatched, 64);
    plan.faults.clear();
    assert_eq!(record_passing_run(&plan).outcome.dispatched, 32);
}

#[test]
fn failed_batches_are_refunded() {
    // Two origins exceed their quotas while disk faults fail batches. The run's invariants check the refunds.
    let limits = Quota { messages_per_s: 200, message_burst: 20, records: 2, ..PRODUCTION };
    let actions = (0..12).map(|id| {
        let from = [0, 2][id as usize % 2];
        let class = Class::ALL[id as usize % 4];
        burst(120, class)
            .from(NodeId(from))
            .to(RECEIVER)
            .at_us(100_000 + 40_000 * u64::from(id))
            .every_us(400)
            .with_id(id)
    });
    let mut plan = plan_with_quota(3, limits, actions.collect());
    for (id, at_us, kind) in [
        (0, 150_000, DiskFault::FailedFlush),
        (1, 250_000, DiskFault::FailedDirectoryFlush { read_only: false }),
        (2, 350_000, DiskFault::Error),
        (3, 450_000, DiskFault::FailedDirectoryFlush { read_only: false }),
    ] {
        let disk_fault =
            FaultKind::Disk { node: RECEIVER, fault: kind, operations: Vec::new(), skip: 3, count: 2 };
        plan.faults.push(fault_during(FaultId(id), at_us..at_us + 80_000, disk_fault));
    }
    let recorded = record_passing_run(&plan);
    assert!(recorded.outcome.counted("verdicts", "failed-batch") > 10);
    assert!(refusal_count(&recorded, "message-rate-exhausted") > 100);
    let lost: u64 = recorded.outcome.losses.values().sum();
    assert_eq!(recorded.outcome.dispatched + lost, recorded.outcome.intended);
}

#[test]
fn a_plan_omits_an_absent_quota_and_rejects_a_limit_of_zero() {
    let plan = plan_with_quota(2, PRODUCTION, Vec::new());
    let text = plan.to_json();
    assert_eq!(Plan::from_json(&text).unwrap(), plan);
    let zero_burst = text.replace("\"message_burst\": 32", "\"message_burst\": 0");
    let error = Plan::from_json(&zero_burst).unwrap_err().to_string();
    assert_eq!(
        error,
        "config: the quota of lane control has message_burst = 0, so nothing would ever pass: set it to at least 1"
    );
    let mut without_quota = plan;
    without_quota.config.change(|config: &mut Config| config.quota = None);
    assert!(!without_quota.to_json().contains("quota"));
    assert_eq!(Plan::from_json(&without_quota.to_json()).unwrap(), without_quota);
}
