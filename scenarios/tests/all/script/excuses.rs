//! Each reason to stay out of service excuses the route that it is true of, and no node that has stopped serving.

use super::Scripted;
use crate::common::exit;
use groundhog_sim::cases::SKIP_REASONS;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run, run_sabotaged};

/// Node 0 serves node 1 throughout, so it is the one that is sabotaged.
const SERVED: &str = "do = 'send', at_us = '100ms', node = 1, to = 0, count = 4, every_us = '100ms'";
const TROUBLED: &str = "do = 'send', at_us = '150ms', node = 2, to = 0, count = 3, every_us = '100ms'";

/// Enough for every manner of sabotage.
const SEEDS: u64 = 24;

#[track_caller]
fn assert_excuses_no_saboteur(reason: &str, keys: &str, entries: &[&str]) {
    let mut plan = Scripted::new(keys, &[&[SERVED], entries].concat()).plan("");
    plan.quiesce_us = 390_000;
    let outcome = run(&plan, RunOptions::default()).unwrap();
    assert_eq!(outcome.violations, [], "{keys}");
    assert!(outcome.counted(SKIP_REASONS, reason) > 0, "{keys}: {:?}", outcome.figures.get(SKIP_REASONS));
    assert_catches_saboteurs(plan, keys);
}

#[track_caller]
fn assert_catches_saboteurs(mut plan: Plan, keys: &str) {
    for seed in 0..SEEDS {
        plan.seed = seed;
        let (saboteur, outcome) = run_sabotaged(&plan, &RunOptions::default()).unwrap().unwrap();
        assert!(!outcome.violations.is_empty(), "{keys}: {saboteur}");
    }
}

#[test]
fn a_stopped_node_excuses_no_other() {
    let leave = "do = 'leave', at_us = '200ms', node = 2, hand_off = false";
    assert_excuses_no_saboteur("stopped", "ring.successors = 2", &[TROUBLED, leave]);
}

#[test]
fn a_damaged_record_excuses_only_its_own_route() {
    let damage = "do = 'record-truncated', at_us = '200ms', node = 0, of = { origin = 2 }";
    assert_excuses_no_saboteur("damaged-data", "", &[TROUBLED, damage]);
}

#[test]
fn a_lost_lease_excuses_only_link_local_traffic() {
    let case = include_str!("../../../corpus/link-local-after-lost-lease.json");
    let mut case: serde_json::Value = serde_json::from_str(case).unwrap();
    let mut served = case["actions"][0].clone();
    served["id"] = 2.into();
    served["at_us"] = 30_000.into();
    served["class"] = "storage".into();
    case["actions"].as_array_mut().unwrap().push(served);
    let plan = Plan::from_json(&case.to_string()).unwrap();
    let outcome = run(&plan, RunOptions::default()).unwrap();
    assert_eq!(outcome.violations, []);
    assert!(outcome.counted(SKIP_REASONS, "damaged-data") > 0);
    assert_catches_saboteurs(plan, "a lost lease");
}

#[test]
fn a_lost_lease_does_not_excuse_a_relayed_namespace() {
    let send = "do = 'send', at_us = '100ms', node = 1, via = 2, to = 0, envelopes = 1, count = 6, every_us = '100ms'";
    let removal = "do = 'store-removed', at_us = '150ms', node = 1";
    let mut plan = Scripted::new("peers.namespace_bursts = 1", &[send, removal]).plan("");
    plan.actions.retain(|action| action.at_us == 100_000);
    plan.quiesce_us = 590_000;
    assert_eq!(run(&plan, RunOptions::default()).unwrap().violations, []);
    assert_catches_saboteurs(plan, "a relayed namespace");
}

#[test]
fn a_full_table_or_disk_excuses_only_what_does_not_fit() {
    let sends = ["control", "storage", "e2e", "application"].iter().zip(1..).map(|(class, turn)| {
        format!("do = 'send', at_us = '1{turn}0ms', node = 2, to = 3, class = '{class}'")
    });
    let sends = Vec::from_iter(sends);
    let sends = Vec::from_iter(sends.iter().map(String::as_str));
    assert_excuses_no_saboteur("full-table", "config.store_budget_bytes = 1200", &sends);
    assert_excuses_no_saboteur(
        "no-space",
        "machines = { disk_capacity_bytes = '16KiB', block_bytes = 4096 }",
        &sends,
    );
}

#[test]
fn what_is_removed_under_a_running_node_still_fills_its_table_and_budget() {
    let send = "do = 'send', at_us = '100ms', node = 2, to = [1, 3]";
    let refused = "do = 'send', at_us = '300ms', node = 2, to = [1, 3], class = 'storage'";
    let lease = "node = 2, of = { origin = 2, destination = [1, 3], table = 'sender' }";
    let cleared = format!("do = 'stream-cleared', at_us = '250ms', {lease}, stopped_us = 0");
    for keys in ["config.stream_capacity = 2", "config.store_budget_bytes = 1200"] {
        assert_excuses_no_saboteur("full-table", keys, &[send, refused, &cleared]);
    }
    // The node finds the records missing when it restarts.
    let removed = format!("do = 'record-removed', at_us = '120ms', {lease}, stopped_us = 1");
    assert_excuses_no_saboteur(
        "full-table",
        "config.stream_capacity = 2",
        &[send, refused, &removed, &cleared],
    );
}

#[test]
fn settings_excuse_only_the_messages_that_they_stop() {
    let large = format!("{TROUBLED}, bytes = 2000");
    let quota = "config = { quota_messages_per_s = 100, quota_byte_burst = 1000 }";
    assert_excuses_no_saboteur("impossible-settings", quota, &[&large]);
    // Only its envelope makes a message of the namespace too large.
    let namespace = format!("{}\npeers.namespace_bursts = 1", quota.replace("1000", "100"));
    let small = format!("{TROUBLED}, bytes = 8");
    Scripted::new(&namespace, &[&small]).assert("run test.toml", exit::SUCCESS, "impossible-settings");
    // A message whose limit is delegated is charged at least 16 KiB.
    let delegated = format!("{quota}\npeers = {{ namespace_bursts = 1, message_limit_per_mille = 1000 }}");
    Scripted::new(&delegated, &[&small]).assert("run test.toml", exit::SUCCESS, "impossible-settings");
}

#[test]
fn a_link_that_loses_everything_is_healed_for_the_retries() {
    for protection in ["streams", "guard", "registry", "receipts"] {
        let keys = format!("protection = '{protection}'");
        let mut plan = Scripted::new(&keys, &[SERVED, TROUBLED]).plan("");
        plan.quiesce_us = 390_000;
        plan.links.iter_mut().filter(|link| link.b.0 == 2).for_each(|link| link.loss_per_mille = 1_000);
        let outcome = run(&plan, RunOptions::default()).unwrap();
        assert_eq!(outcome.violations, [], "{keys}");
        assert_eq!(outcome.counted(SKIP_REASONS, "lossy-link"), 0, "{keys}");
        assert_catches_saboteurs(plan, &keys);
    }
}

#[test]
fn peers_that_fill_a_guards_table_excuse_no_saboteur() {
    let keys = "protection = 'guard'\n\
        guard = { asks_for_counter = 1, max_age_ms = 20, max_skew_ms = 0, max_peers = 1 }";
    assert_excuses_no_saboteur("full-table", keys, &[&TROUBLED.replace("node = 2", "node = [2, 3]")]);
}

#[test]
fn a_quarantine_ends_on_a_lossy_link_but_a_saboteurs_does_not() {
    let keys = "protection = 'guard'\nguard.asks_for_counter = 1\nlinks.loss_per_mille = 990";
    let scenario = Scripted::new(keys, &[SERVED]);
    let outcomes =
        (0..8).map(|seed| run(&scenario.plan(&format!("--seed {seed}")), RunOptions::default()).unwrap());
    assert_eq!(Vec::from_iter(outcomes.flat_map(|outcome| outcome.violations)), []);
    assert_catches_refusals("quarantined", "protection = 'guard'\nlinks.loss_per_mille = 100");
}

#[test]
fn failed_writes_excuse_no_lasting_refusal() {
    let keys = "protection = 'receipts'\nreceipts.failed_writes_per_mille = 700";
    assert_catches_refusals("introduction-abandoned", keys);
}

#[test]
fn inherited_records_excuse_only_the_refusals_that_they_cause() {
    assert_catches_refusals("unproven", "protection = 'guard'\nguard.inherited_peers = 4");
}

/// Seeds without a served route have no saboteur.
#[track_caller]
fn assert_catches_refusals(refusal: &str, keys: &str) {
    // These are enough to pass the floor of any inherited record.
    let sends = "do = 'send', at_us = '100ms', node = [1, 2], to = 0, count = 31, every_us = '10ms'";
    let mut plan = Scripted::new(keys, &[sends]).plan("");
    plan.quiesce_us = 390_000;
    let mut caught = 0;
    for seed in 0..2 * SEEDS {
        plan.seed = seed;
        if let Some((saboteur, outcome)) = run_sabotaged(&plan, &RunOptions::default()).unwrap() {
            assert!(!outcome.violations.is_empty(), "{keys}: {saboteur}");
            caught += usize::from(saboteur.contains(refusal));
        }
    }
    assert!(caught > 0, "{keys}");
}

#[test]
fn a_late_copy_that_has_expired_excuses_no_refusal_of_the_first() {
    let keys = "protection = 'registry'\nregistry = { late_copies = 4, valid_for_s = 2 }";
    let mut plan = Scripted::new(keys, &[SERVED]).plan("");
    plan.quiesce_us = 390_000;
    assert_catches_saboteurs(plan, keys);
}

#[test]
fn the_verdict_names_a_node_only_if_its_refusals_never_end() {
    let damage = "do = 'record-truncated', at_us = '200ms', node = 0, of = { origin = 2 }";
    let streams = Scripted::new("", &[TROUBLED, damage]);
    streams.assert("run test.toml", exit::SUCCESS, "never served again by node 0 (damaged-data)");
    streams.assert("run test.toml -v", exit::SUCCESS, "skip reasons damaged-data 1");
    let quarantine = damage.replace("of = { origin = 2 }", "peer = 2");
    let guard = Scripted::new("protection = 'guard'", &[TROUBLED, &quarantine]);
    assert!(!guard.assert("run test.toml", exit::SUCCESS, "").contains("never served"));
}

#[test]
fn retries_outlast_a_clock_that_is_decades_ahead() {
    let ahead = "do = 'clock-offset', node = 1, offset_ms = 1767225600000";
    let scenario = Scripted::new("time.rest = 1", &[SERVED, TROUBLED, ahead]);
    assert!(!scenario.assert("run test.toml", exit::SUCCESS, "").contains("never served"));
}
