//! Unwritable output does not hide a verdict, and existing files are not overwritten.

use crate::common::{command, err, groundhog_in as groundhog, out};
use std::fs::File;
use std::path::Path;
use std::process::{Output, Stdio};

/// Settings that make a run very short.
const SMALL: &[&str] = &["--set", "nodes=4", "--set", "load.bursts=12", "--no-shrink"];

fn run(folder: &Path, more: &[&str]) -> Output {
    groundhog(folder, &[&["run", "crash-mid-batch"], SMALL, more].concat())
}

/// An injected bug and a seed that detects it.
const FAILING: &[&str] = &["--seed", "0", "--bug", "early-release"];

#[test]
fn a_deleted_working_directory_does_not_hide_the_verdict() {
    // Even root cannot create files in a deleted directory.
    let gone =
        |code: &str| format!("mkdir gone && cd gone && rmdir ../gone; exec \"$0\" \"$@\"; exit {code}");
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = [&["run", "crash-mid-batch"], SMALL, FAILING].concat();
    let mut shell = std::process::Command::new("sh");
    shell.current_dir(folder.path()).args(["-c", &gone("9"), env!("CARGO_BIN_EXE_groundhog")]);
    let output = shell.args(&arguments).output().expect("the shell runs");
    assert_eq!(output.status.code(), Some(1), "{}{}", out(&output), err(&output));
    assert!(err(&output).contains("not written: "), "{}", err(&output));
    assert!(out(&output).starts_with("FAILED"), "{}", out(&output));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn a_full_stdout_neither_hides_a_violation_nor_passes() {
    let folder = tempfile::tempdir().expect("a folder");
    for (series, code) in [(FAILING, 1), (&["--seed", "0"], 3)] {
        let full = File::options().write(true).open("/dev/full").expect("this test needs /dev/full");
        let mut command = command(&[&["run", "crash-mid-batch"], SMALL, series].concat());
        command.current_dir(folder.path());
        let output = command.stdout(Stdio::from(full)).output().expect("the command runs");
        assert_eq!(output.status.code(), Some(code), "{}", err(&output));
        assert!(err(&output).starts_with("error: cannot write to standard output"), "{}", err(&output));
        assert_eq!(
            err(&output).contains("FAILED   "),
            code == 1,
            "a failure must be printed on stderr instead: {}",
            err(&output)
        );
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn a_full_stderr_does_not_change_the_exit_code() {
    let full = File::options().write(true).open("/dev/full").expect("this test needs /dev/full");
    let status = command(&["run", "nothing-of-this-name"]).stderr(Stdio::from(full)).status();
    assert_eq!(status.expect("the command runs").code(), Some(2));
}

#[test]
fn a_foreign_output_folder_is_rejected_and_an_earlier_run_is_archived() {
    let folder = tempfile::tempdir().expect("a folder");
    let theirs = folder.path().join("theirs");
    std::fs::create_dir(&theirs).expect("a folder");
    std::fs::write(theirs.join("plan.json"), "mine").expect("a file");
    let refused = run(folder.path(), &["--seed", "0", "--out", "theirs"]);
    assert_eq!(refused.status.code(), Some(2), "{}", err(&refused));
    assert!(err(&refused).contains("groundhog did not write"), "{}", err(&refused));
    assert_eq!(out(&refused), "", "the folder must be rejected before the run");
    assert_eq!(std::fs::read(theirs.join("plan.json")).expect("the file exists"), b"mine");

    let at = folder.path().join("out");
    let failing = [FAILING, &["--out", "out"]].concat();
    assert_eq!(run(folder.path(), &failing).status.code(), Some(1));
    assert_eq!(run(folder.path(), &["--seed", "1", "--out", "out"]).status.code(), Some(0));
    let summary = std::fs::read_to_string(at.join("summary.json")).expect("a summary");
    assert!(summary.contains("\"verdict\": \"PASSED\""), "{summary}");
    // `replay` finds the first run's plan in the folder that it was archived to.
    std::fs::remove_file(at.join("plan.json")).expect("the second run has one");
    let again = groundhog(folder.path(), &["replay", "out/plan.json"]);
    assert_eq!(again.status.code(), Some(1), "{}", out(&again));
    assert!(err(&again).contains("was moved by a later run; using out/earlier/"), "{}", err(&again));
}

#[test]
fn a_locked_output_folder_is_rejected() {
    let folder = tempfile::tempdir().expect("a folder");
    assert_eq!(run(folder.path(), &["--seed", "0", "--out", "out"]).status.code(), Some(0));
    let lock_file = File::open(folder.path().join("out/.groundhog")).expect("the marker file exists");
    lock_file.try_lock().expect("the lock is free");
    let refused = run(folder.path(), &["--seed", "0", "--out", "out"]);
    assert_eq!(refused.status.code(), Some(2), "{}", err(&refused));
    assert!(err(&refused).contains("another groundhog process is writing to out"), "{}", err(&refused));
    drop(lock_file);
    assert_eq!(run(folder.path(), &["--seed", "0", "--out", "out"]).status.code(), Some(0));
}

#[test]
fn shrink_keeps_the_plans_invariant_and_overwrites_no_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let plan = groundhog(
        folder.path(),
        &[&["plan", "crash-mid-batch", "--seed", "0", "--bug", "early-release"], &SMALL[..4]].concat(),
    );
    std::fs::write(folder.path().join("plan.json"), &plan.stdout).expect("a file");
    let itself = groundhog(folder.path(), &["shrink", "plan.json", "--out", "./plan.json"]);
    assert_eq!(itself.status.code(), Some(2), "{}", out(&itself));
    assert!(err(&itself).contains("already exists"), "{}", err(&itself));
    assert_eq!(std::fs::read(folder.path().join("plan.json")).expect("the file exists"), plan.stdout);
    // `shrink` targets the invariant in the plan's `shows` field, not the first one violated.
    let all = groundhog(folder.path(), &["run", "plan.json", "--json", "--no-shrink"]);
    let summary: serde_json::Value = serde_json::from_slice(&all.stdout).expect("JSON");
    let listed = summary["violations_listed"].as_array().expect("violations");
    let invariants: Vec<&str> = listed.iter().filter_map(|broken| broken["invariant"].as_str()).collect();
    let other = invariants
        .iter()
        .find(|invariant| **invariant != invariants[0])
        .expect("the injected bug violates two invariants");
    let text = out(&plan).replacen("{", &format!("{{ \"shows\": \"{other}\","), 1);
    std::fs::write(folder.path().join("plan.json"), text).expect("a file");
    let small = groundhog(folder.path(), &["shrink", "plan.json", "--for", "1ms", "--json"]);
    let small: serde_json::Value = serde_json::from_slice(&small.stdout).expect("JSON");
    assert_eq!(small["invariant"], **other);
    // The user may have edited the shrunk plan, so the next one gets a new name.
    let edited = folder.path().join("plan-shrunk.json");
    std::fs::write(&edited, "mine").expect("a file");
    let next = groundhog(folder.path(), &["shrink", "plan.json", "--for", "1ms"]);
    assert_eq!(next.status.code(), Some(1), "{}", err(&next));
    assert_eq!(std::fs::read_to_string(&edited).expect("the file exists"), "mine");
    assert!(folder.path().join("plan-shrunk-2.json").exists());
}
