//! The guard's journal: sweeps of its crash points, its gain on NFS, and `groundhog store` on a real one.

use crate::common::{exit, groundhog_in, stdout, stdout_json};
use groundhog_engine::guard::{Guard, GuardConfig, JournalOptions, Message};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use groundhog_engine::identity::{Did, NetworkId};
use groundhog_engine::units::Sequence;
use serde_json::{Value, json};
use std::num::NonZeroU64;
use std::path::Path;

const PEER: Did = Did([2; 20]);

fn run_in(folder: &Path, command: &str, code: i32) -> Value {
    let output = groundhog_in(folder, &command.split(' ').chain(["--json"]).collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(code), "{command}: {output:?}");
    stdout_json(&output)
}

fn run(command: &str, code: i32) -> Value {
    run_in(tempfile::tempdir().unwrap().path(), command, code)
}

#[test]
fn appends_and_a_compaction_pass_at_every_crash_point() {
    let sweep = "sweep journal-commits --node 0 --depth 0 --no-shrink";
    run(sweep, exit::SUCCESS);
    // This bug affects only a compaction, so the plan has one.
    run(&format!("{sweep} --bug journal-no-directory-flush --first"), exit::FAILED);
}

#[test]
#[ignore = "slow"]
fn an_import_passes_at_every_crash_point() {
    // The import is the recovery from a crash at the end of the last commit of the first boot. A release that
    // knows only files starts after each crash of the import.
    let summary = run("sweep journal-import --node 0 --depth 1 --from 0.04277 --no-shrink", exit::SUCCESS);
    assert_eq!(summary["points"]["done"], summary["points"]["of"]);
}

#[test]
fn a_message_costs_one_signature_and_one_verification() {
    let summary = run("run steady-guard --seeds 1 --set traffic.duration_ms=1000", exit::SUCCESS);
    let scenario = &summary["scenarios"][0];
    for operation in ["signatures", "verifications"] {
        assert_eq!(scenario["figures"]["crypto-operations"]["counts"][operation], scenario["dispatched"]);
    }
}

#[test]
fn damage_quarantines_peers_and_crashes_do_not() {
    let quarantined = |scenario: &str| {
        let summary = run(&format!("run {scenario} --seeds 4 --no-shrink"), exit::SUCCESS);
        summary["scenarios"][0]["figures"]["refused"]["counts"]["quarantined"].as_u64().unwrap_or(0)
    };
    assert!(quarantined("journal-damage") > 0);
    assert_eq!(quarantined("journal-crashes"), 0);
}

#[test]
fn only_the_journal_serves_more_messages_than_nfs_serves_flushes() {
    let trial =
        "run guard-stores --set traffic.rate_per_s=400 --set traffic.duration_ms=2000 --require p99<100ms";
    run(&format!("{trial} --set guard.store=journal --no-shrink"), exit::SUCCESS);
    run(&format!("{trial} --set guard.store=files --no-shrink"), exit::METRIC_MISSED);
}

/// Starts a guard on the journal in `folder/guard`, issues a sequence, and returns whether it accepts the
/// sequence 7 of [`PEER`].
fn boot_and_receive(folder: &Path) -> bool {
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let host = NativeMachine::new(folder).unwrap().host();
        let config = GuardConfig::new(NetworkId(1), Did([1; 20]));
        let options = JournalOptions::default();
        let guard = Guard::open_journal(&host, DiskPath::new("guard"), config, options).await.unwrap();
        guard.issue(NonZeroU64::MIN).await.unwrap();
        let message = Message { from: PEER, sequence: Sequence(7), stamped: host.wall_now(), shown: None };
        guard.judge(message).await.is_ok()
    })
}

#[test]
fn store_lists_clears_and_checks_a_journal() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    assert!(boot_and_receive(folder));
    let listed = run_in(folder, "store list guard", exit::SUCCESS);
    let records = listed["records"].as_array().unwrap();
    assert!(records.iter().any(|record| record["leased"] == 1_000), "{listed}");
    assert!(records.iter().any(|record| record["peer"] == json!(PEER) && record["high"] == 7), "{listed}");
    assert_eq!(run_in(folder, "store check guard", exit::SUCCESS)["foreign"], json!([]));

    assert!(!boot_and_receive(folder));
    let cleared = groundhog_in(folder, &["store", "clear", "guard", &PEER.to_string(), "--yes"]);
    assert!(stdout(&cleared).contains("removed 1 record"), "{cleared:?}");
    assert!(boot_and_receive(folder));

    let path = folder.join("guard/records.journal");
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[0] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    assert_eq!(run_in(folder, "store check guard", exit::FAILED)["journal"]["incomplete"], true);

    // The lease is lost with the journal.
    std::fs::remove_file(path).unwrap();
    let checked = stdout(&groundhog_in(folder, &["store", "check", "guard"]));
    assert!(checked.contains("records.journal is missing"), "{checked}");
    let cleared = groundhog_in(folder, &["store", "clear", "guard", "lease", "--yes"]);
    assert!(stdout(&cleared).contains("removed 1 record"), "{cleared:?}");
    assert_eq!(run_in(folder, "store check guard", exit::FAILED)["bad"], json!([]));
}
