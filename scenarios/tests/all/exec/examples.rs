//! The example programs in `own/exec/` get the verdicts that `docs/exec.md` lists for them.
//!
//! `nonces.py` uses SQLite, and takes its journal mode and `synchronous` setting. `files.js` takes what to
//! fsync, and the redb example takes its durability level.

use super::Project;
use crate::common::exit;
use std::path::Path;
use std::process::Command;

/// The invariant that a program violates if it accepts a message twice.
const ACTED_ONCE: &str = "program/acted-once";

/// Builds the redb example and links it into the project.
fn add_redb(project: &Project) {
    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).join("redb");
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args([
        "build",
        "--quiet",
        "--locked",
        "--manifest-path",
        "own/exec/redb/Cargo.toml",
        "--target-dir",
    ]);
    assert!(cargo.arg(&target).status().unwrap().success());
    std::os::unix::fs::symlink(target.join("debug/redb-counters"), project.path("redb")).unwrap();
}

#[test]
#[ignore = "needs strace, python3, node and the redb crate"]
fn every_setting_gets_its_documented_verdict() {
    let project = Project::new();
    add_redb(&project);
    // The safe settings pass the same seeds that expose the unsafe ones.
    for (program, violated_invariant) in [
        ("python3 nonces.py DELETE OFF", Some(ACTED_ONCE)),
        ("python3 nonces.py DELETE NORMAL", Some(ACTED_ONCE)),
        ("python3 nonces.py DELETE FULL", Some(ACTED_ONCE)),
        ("python3 nonces.py DELETE EXTRA", None),
        ("python3 nonces.py WAL OFF", Some(ACTED_ONCE)),
        ("python3 nonces.py WAL NORMAL", Some(ACTED_ONCE)),
        ("python3 nonces.py WAL FULL", None),
        ("python3 nonces.py WAL EXTRA", None),
        ("node files.js nothing", Some(ACTED_ONCE)),
        ("node files.js file", Some(ACTED_ONCE)),
        ("node files.js directory", Some("recovery/ready")),
        ("node files.js both", None),
        ("./redb none", Some(ACTED_ONCE)),
        ("./redb immediate", None),
    ] {
        let line = format!("exec --seeds 3 --set disk=strict --no-shrink -- {program}");
        match violated_invariant {
            Some(invariant) => project.assert_run(&line, exit::FAILED, invariant),
            None => project.assert_run(&line, exit::SUCCESS, "PASSED"),
        };
    }
    // Without power failures, even the least durable setting is safe.
    project.assert_run(
        "exec --seeds 2 --set crashes.power_per_mille=0 -- python3 nonces.py WAL OFF",
        exit::SUCCESS,
        "PASSED",
    );
}

#[test]
#[ignore = "needs strace"]
fn the_engine_makes_every_flush_on_real_files() {
    let project = Project::new();
    // `cargo test --tests` does not build examples.
    let build = ["build", "--quiet", "--locked", "--workspace", "--example", "exec_node"];
    assert!(Command::new(env!("CARGO")).args(build).status().unwrap().success());
    let example = Path::new(env!("CARGO_BIN_EXE_groundhog")).with_file_name("examples").join("exec_node");
    std::os::unix::fs::symlink(example, project.path("node")).unwrap();
    let exec =
        "exec --seeds 4 --no-shrink --set disk=strict --set disks.errors=2 --set disks.failed_flushes=2";
    for (store, refusal_after_error) in
        [("streams", "persistence"), ("guard-files", "not-durable"), ("guard-journal", "not-durable")]
    {
        project.assert_run(&format!("{exec} --check -- ./node {store}"), exit::SUCCESS, refusal_after_error);
    }
    // The cause of a quarantine is the damage, and not only the crash that revealed it.
    let damaged = "exec --seed 0 --no-shrink --set stores.bit_rot=2 -- ./node guard-files";
    project.assert_run(damaged, exit::FAILED, "- a flipped bit corrupted");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_sqlite_failure_names_the_lost_write_and_repeats_despite_random_salts() {
    let project = Project::new();
    let lost = "write to nonces.db-wal was not fsynced before the answer";
    project.assert_run(
        "exec --seed 0 --check --no-shrink -- python3 nonces.py WAL NORMAL",
        exit::FAILED,
        lost,
    );
    let saved_database = std::fs::read(project.path("out/exec-0/acted-once-files/nonces.db")).unwrap();
    assert!(saved_database.starts_with(b"SQLite"));
}
