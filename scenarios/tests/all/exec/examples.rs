//! The verdicts that `docs/exec.md` lists for the examples.

use super::Project;
use std::path::Path;
use std::process::Command;

const TWICE: Option<&str> = Some("program/acted-once");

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
    for (program, violated) in [
        ("python3 nonces.py DELETE OFF", TWICE),
        ("python3 nonces.py DELETE NORMAL", TWICE),
        ("python3 nonces.py DELETE FULL", TWICE),
        ("python3 nonces.py DELETE EXTRA", None),
        ("python3 nonces.py WAL OFF", TWICE),
        ("python3 nonces.py WAL NORMAL", TWICE),
        ("python3 nonces.py WAL FULL", None),
        ("python3 nonces.py WAL EXTRA", None),
        ("node files.js nothing", TWICE),
        ("node files.js file", TWICE),
        ("node files.js directory", Some("recovery/ready")),
        ("node files.js both", None),
        ("./redb none", TWICE),
        ("./redb immediate", None),
    ] {
        let line = format!("exec --seeds 3 --set disk=strict --no-shrink -- {program}");
        project.expect(&line, violated.is_some().into(), violated.unwrap_or("PASSED"));
    }
    project.expect(
        "exec --seeds 2 --set crashes.power_per_mille=0 -- python3 nonces.py WAL OFF",
        0,
        "PASSED",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn a_sqlite_failure_names_the_lost_write_and_repeats_despite_random_salts() {
    let project = Project::new();
    let lost = "write to nonces.db-wal was not fsynced before the answer";
    project.expect("exec --seed 0 --check --no-shrink -- python3 nonces.py WAL NORMAL", 1, lost);
    assert!(
        std::fs::read(project.path("out/exec-0/acted-once-files/nonces.db")).unwrap().starts_with(b"SQLite")
    );
}
