//! Unwritable output does not hide a verdict, and existing files are not overwritten.

use crate::common::{command, exit, groundhog_in, stderr, stdout};
use std::fs::File;
use std::path::Path;
use std::process::{Output, Stdio};

/// Settings that make a run very short.
const SMALL: &[&str] = &["--set", "nodes=4", "--set", "load.bursts=12", "--no-shrink"];

fn run_small(folder: &Path, options: &[&str]) -> Output {
    groundhog_in(folder, &[&["run", "crash-mid-batch"], SMALL, options].concat())
}

/// An injected bug and a seed that detects it.
const FAILING: &[&str] = &["--seed", "0", "--bug", "early-release"];

#[test]
fn a_deleted_working_directory_does_not_hide_the_verdict() {
    // Even root cannot create files in a deleted directory.
    let script = r#"mkdir gone && cd gone && rmdir ../gone; exec "$0" "$@"; exit 9"#;
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = [&["run", "crash-mid-batch"], SMALL, FAILING].concat();
    let mut shell = std::process::Command::new("sh");
    shell.current_dir(folder.path()).args(["-c", script, env!("CARGO_BIN_EXE_groundhog")]);
    let output = shell.args(&arguments).output().expect("the shell runs");
    assert_eq!(output.status.code(), Some(exit::FAILED), "{}{}", stdout(&output), stderr(&output));
    assert!(stderr(&output).contains("not written: "), "{}", stderr(&output));
    assert!(stdout(&output).starts_with("FAILED"), "{}", stdout(&output));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn a_full_stdout_neither_hides_a_violation_nor_passes() {
    let folder = tempfile::tempdir().expect("a folder");
    for (options, code) in [(FAILING, exit::FAILED), (&["--seed", "0"], exit::INCOMPLETE)] {
        let full = File::options().write(true).open("/dev/full").expect("this test needs /dev/full");
        let mut command = command(&[&["run", "crash-mid-batch"], SMALL, options].concat());
        command.current_dir(folder.path());
        let output = command.stdout(Stdio::from(full)).output().expect("the command runs");
        assert_eq!(output.status.code(), Some(code), "{}", stderr(&output));
        assert!(stderr(&output).starts_with("error: cannot write to standard output"), "{}", stderr(&output));
        assert_eq!(
            stderr(&output).contains("FAILED   "),
            code == exit::FAILED,
            "a failure must be printed on stderr instead: {}",
            stderr(&output)
        );
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn a_full_stderr_does_not_change_the_exit_code() {
    let full = File::options().write(true).open("/dev/full").expect("this test needs /dev/full");
    let status = command(&["run", "nothing-of-this-name"]).stderr(Stdio::from(full)).status();
    assert_eq!(status.expect("the command runs").code(), Some(exit::ERROR));
}

#[test]
fn a_foreign_output_folder_is_rejected_and_an_earlier_run_is_archived() {
    let folder = tempfile::tempdir().expect("a folder");
    let foreign_folder = folder.path().join("theirs");
    std::fs::create_dir(&foreign_folder).expect("a folder");
    std::fs::write(foreign_folder.join("plan.json"), "mine").expect("a file");
    let refused = run_small(folder.path(), &["--seed", "0", "--out", "theirs"]);
    assert_eq!(refused.status.code(), Some(exit::ERROR), "{}", stderr(&refused));
    assert!(stderr(&refused).contains("groundhog did not write"), "{}", stderr(&refused));
    assert_eq!(stdout(&refused), "", "the folder must be rejected before the run");
    assert_eq!(std::fs::read(foreign_folder.join("plan.json")).expect("the file exists"), b"mine");

    // A passing run reuses the folder of a failing one.
    let out_folder = folder.path().join("out");
    let failing = [FAILING, &["--out", "out"]].concat();
    assert_eq!(run_small(folder.path(), &failing).status.code(), Some(exit::FAILED));
    assert_eq!(run_small(folder.path(), &["--seed", "1", "--out", "out"]).status.code(), Some(exit::SUCCESS));
    let summary = std::fs::read_to_string(out_folder.join("summary.json")).expect("a summary");
    assert!(summary.contains("\"verdict\": \"PASSED\""), "{summary}");
    // `replay` finds the first run's plan in the folder that it was archived to.
    std::fs::remove_file(out_folder.join("plan.json")).expect("the second run has one");
    let again = groundhog_in(folder.path(), &["replay", "out/plan.json"]);
    assert_eq!(again.status.code(), Some(exit::FAILED), "{}", stdout(&again));
    assert!(stderr(&again).contains("was moved by a later run; using out/earlier/"), "{}", stderr(&again));
}

#[test]
fn a_locked_output_folder_is_rejected() {
    let folder = tempfile::tempdir().expect("a folder");
    assert_eq!(run_small(folder.path(), &["--seed", "0", "--out", "out"]).status.code(), Some(exit::SUCCESS));
    let lock_file = File::open(folder.path().join("out/.groundhog")).expect("the marker file exists");
    lock_file.try_lock().expect("the lock is free");
    let refused = run_small(folder.path(), &["--seed", "0", "--out", "out"]);
    assert_eq!(refused.status.code(), Some(exit::ERROR), "{}", stderr(&refused));
    assert!(stderr(&refused).contains("another groundhog process is writing to out"), "{}", stderr(&refused));
    drop(lock_file);
    assert_eq!(run_small(folder.path(), &["--seed", "0", "--out", "out"]).status.code(), Some(exit::SUCCESS));
}

#[test]
fn shrink_keeps_the_plans_invariant_and_overwrites_no_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let small_settings = ["--set", "nodes=4", "--set", "load.bursts=12"];
    let plan =
        groundhog_in(folder.path(), &[&["plan", "crash-mid-batch"], FAILING, &small_settings[..]].concat());
    std::fs::write(folder.path().join("plan.json"), &plan.stdout).expect("a file");
    let onto_input = groundhog_in(folder.path(), &["shrink", "plan.json", "--out", "./plan.json"]);
    assert_eq!(onto_input.status.code(), Some(exit::ERROR), "{}", stdout(&onto_input));
    assert!(stderr(&onto_input).contains("already exists"), "{}", stderr(&onto_input));
    assert_eq!(std::fs::read(folder.path().join("plan.json")).expect("the file exists"), plan.stdout);

    // `shrink` targets the invariant in the plan's `shows` field, not the first one violated.
    let full_run = groundhog_in(folder.path(), &["run", "plan.json", "--json", "--no-shrink"]);
    let summary: serde_json::Value = serde_json::from_slice(&full_run.stdout).expect("JSON");
    let listed = summary["violations_listed"].as_array().expect("violations");
    let invariants: Vec<&str> =
        listed.iter().filter_map(|violation| violation["invariant"].as_str()).collect();
    let later_invariant = invariants
        .iter()
        .find(|invariant| **invariant != invariants[0])
        .expect("the injected bug violates two invariants");
    let text = stdout(&plan).replacen("{", &format!("{{ \"shows\": \"{later_invariant}\","), 1);
    std::fs::write(folder.path().join("plan.json"), text).expect("a file");
    let shrunk = groundhog_in(folder.path(), &["shrink", "plan.json", "--for", "1ms", "--json"]);
    let shrunk: serde_json::Value = serde_json::from_slice(&shrunk.stdout).expect("JSON");
    assert_eq!(shrunk["invariant"], **later_invariant);

    // The user may have edited the shrunk plan, so the next one gets a new name.
    let edited = folder.path().join("plan-shrunk.json");
    std::fs::write(&edited, "mine").expect("a file");
    let next = groundhog_in(folder.path(), &["shrink", "plan.json", "--for", "1ms"]);
    assert_eq!(next.status.code(), Some(exit::FAILED), "{}", stderr(&next));
    assert_eq!(std::fs::read_to_string(&edited).expect("the file exists"), "mine");
    assert!(folder.path().join("plan-shrunk-2.json").exists());
}
