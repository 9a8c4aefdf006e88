//! The guard's scenarios reach every refusal reason and report correct metrics.

use crate::common::folder::Folder;
use crate::common::{exit, groundhog_in, stdout_json};
use serde_json::Value;

/// The metrics of a run that must pass.
fn metrics_of(arguments: &str) -> Value {
    let arguments: Vec<_> =
        ["run", "--no-shrink", "--json"].into_iter().chain(arguments.split(' ')).collect();
    let mut summary = stdout_json(&groundhog_in(tempfile::tempdir().unwrap().path(), &arguments));
    assert_eq!(summary["verdict"], "PASSED", "{}", summary["failures"]);
    summary["figures"].take()
}

#[test]
fn every_refusal_reason_occurs() {
    for (run, reasons) in [
        ("idle-peers --seed 1", "full invalid-signature own replay stale"),
        ("inherited-records --seed 1", "floor not-durable quarantined unproven unsupported"),
        ("skew-at-the-edge --seed 0 --set guard.max_skew_ms=0 --set load.messages=5", "future"),
    ] {
        let metrics = metrics_of(run);
        for reason in reasons.split(' ') {
            assert!(metrics["refused"]["counts"][reason].as_u64() > Some(0), "{run}: {reason}");
        }
    }
}

/// The guard's invariants check the restored state. The metric only confirms that a batch failed in this
/// seed.
#[test]
fn a_failed_batch_restores_the_aliases_and_key_of_a_peer() {
    let metrics = metrics_of("inherited-records --seed 2");
    assert!(metrics["refused"]["counts"]["not-durable"].as_u64() > Some(0));
}

#[test]
fn processor_costs_do_not_excuse_a_wait_for_the_disk() {
    let run =
        "run journal-full-disk --bug one-flush-at-a-time --set traffic.duration_ms=50 --no-shrink --json";
    let summary =
        stdout_json(&groundhog_in(tempfile::tempdir().unwrap().path(), &Vec::from_iter(run.split(' '))));
    assert!(summary["failures"].to_string().contains("guard/commit-cost"), "{}", summary["failures"]);
}

#[test]
fn a_stale_replay_of_a_lost_message_is_not_an_outage() {
    // Half of the messages are lost, and are replayed ten minutes later, when they are stale.
    let metrics = metrics_of(
        "restart-rejoin --seed 0 --set links.loss_per_mille=500 --set crashes.at_time=0 \
         --set crashes.in_commit=0 --set load.messages=1 --set load.replays=100 \
         --set load.replay_after_ms=600000 --set links.ordered_per_mille=0",
    );
    assert!(metrics["refused"]["counts"]["stale"].as_u64() > Some(0));
    // The table `starts` has a row per node. This column counts the new messages that a node refused after a
    // boot, and must not include those replays.
    const REFUSED_COLUMN: usize = 1;
    let table = &metrics["starts"]["table"];
    assert_eq!(table["columns"][REFUSED_COLUMN], "messages refused before");
    assert_eq!(table["rows"]["0"][REFUSED_COLUMN], 0);
}

#[test]
fn a_new_lease_must_remove_idle_peers() {
    let scenario = r#"
        format = 1
        name = "lease"
        protection = "guard"
        nodes = 2
        script = [{ do = "send", at_us = "1s", node = 1, to = 0 }, { do = "send", at_us = "2h", node = 0, to = 1 }]
    "#;
    let folder = Folder::with("lease.toml", scenario);
    folder.run("run lease.toml", exit::SUCCESS);
    folder.assert_prints(
        "run lease.toml --bug never-forgets --no-shrink",
        exit::FAILED,
        "node 0 kept an idle peer",
    );
}
