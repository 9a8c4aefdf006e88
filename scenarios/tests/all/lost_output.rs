//! What a command does with files and an output that it cannot write, and with files that are not its own: as a process.

use crate::common::{command, err, groundhog_in as groundhog, out};
use std::fs::File;
use std::path::Path;
use std::process::{Output, Stdio};

/// A scenario so small that a run takes no time.
const SMALL: &[&str] = &["--set", "nodes=4", "--set", "load.bursts=12", "--no-shrink"];

fn run(folder: &Path, more: &[&str]) -> Output {
    groundhog(folder, &[&["run", "crash-mid-batch"], SMALL, more].concat())
}

/// A seed that an injected bug shows in, and the injected bug.
const BROKEN: &[&str] = &["--seed", "0", "--bug", "early-release"];

#[test]
fn a_folder_that_is_gone_takes_no_verdict_away() {
    // Nothing can be made in a folder that is no longer there, whoever asks.
    let gone =
        |code: &str| format!("mkdir gone && cd gone && rmdir ../gone; exec \"$0\" \"$@\"; exit {code}");
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = [&["run", "crash-mid-batch"], SMALL, BROKEN].concat();
    let mut shell = std::process::Command::new("sh");
    shell.current_dir(folder.path()).args(["-c", &gone("9"), env!("CARGO_BIN_EXE_groundhog")]);
    let output = shell.args(&arguments).output().expect("there is a shell");
    assert_eq!(output.status.code(), Some(1), "{}{}", out(&output), err(&output));
    assert!(err(&output).contains("not written: "), "{}", err(&output));
    assert!(out(&output).starts_with("FAILED"), "{}", out(&output));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn an_output_that_is_full_hides_no_broken_invariant_and_is_no_success() {
    let folder = tempfile::tempdir().expect("a folder");
    for (series, code) in [(BROKEN, 1), (&["--seed", "0"], 3)] {
        let full = File::options().write(true).open("/dev/full").expect("this test needs /dev/full");
        let mut command = command(&[&["run", "crash-mid-batch"], SMALL, series].concat());
        command.current_dir(folder.path());
        let output = command.stdout(Stdio::from(full)).output().expect("the command runs");
        assert_eq!(output.status.code(), Some(code), "{}", err(&output));
        assert!(err(&output).starts_with("error: cannot write to standard output"), "{}", err(&output));
        assert_eq!(
            err(&output).contains("FAILED   "),
            code == 1,
            "the block is told all the same: {}",
            err(&output)
        );
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn errors_that_nobody_can_read_still_have_their_exit_code() {
    let full = File::options().write(true).open("/dev/full").expect("this test needs /dev/full");
    let ended = command(&["run", "nothing-of-this-name"]).stderr(Stdio::from(full)).status();
    assert_eq!(ended.expect("the command runs").code(), Some(2));
}

#[test]
fn a_folder_of_somebody_else_is_left_alone_and_one_run_does_not_lie_beside_another() {
    let folder = tempfile::tempdir().expect("a folder");
    let theirs = folder.path().join("theirs");
    std::fs::create_dir(&theirs).expect("a folder");
    std::fs::write(theirs.join("plan.json"), "mine").expect("a file");
    let refused = run(folder.path(), &["--seed", "0", "--out", "theirs"]);
    assert_eq!(refused.status.code(), Some(2), "{}", err(&refused));
    assert!(err(&refused).contains("groundhog did not write"), "{}", err(&refused));
    assert_eq!(out(&refused), "", "it is found before the run");
    assert_eq!(std::fs::read(theirs.join("plan.json")).expect("it is there"), b"mine");

    let at = folder.path().join("out");
    let failing = [BROKEN, &["--out", "out"]].concat();
    assert_eq!(run(folder.path(), &failing).status.code(), Some(1));
    assert_eq!(run(folder.path(), &["--seed", "1", "--out", "out"]).status.code(), Some(0));
    let summary = std::fs::read_to_string(at.join("summary.json")).expect("a summary");
    assert!(summary.contains("\"verdict\": \"PASSED\""), "{summary}");
    // A plan of the first run is found where it was moved.
    std::fs::remove_file(at.join("plan.json")).expect("the second run has one");
    let again = groundhog(folder.path(), &["replay", "out/plan.json"]);
    assert_eq!(again.status.code(), Some(1), "{}", out(&again));
    assert!(err(&again).contains("was moved by a later run; using out/earlier/"), "{}", err(&again));
}

#[test]
fn two_commands_do_not_write_into_one_folder_at_a_time() {
    let folder = tempfile::tempdir().expect("a folder");
    assert_eq!(run(folder.path(), &["--seed", "0", "--out", "out"]).status.code(), Some(0));
    let held = File::open(folder.path().join("out/.groundhog")).expect("it marks the folder");
    held.try_lock().expect("nobody else holds it");
    let refused = run(folder.path(), &["--seed", "0", "--out", "out"]);
    assert_eq!(refused.status.code(), Some(2), "{}", err(&refused));
    assert!(err(&refused).contains("another groundhog process is writing to out"), "{}", err(&refused));
    drop(held);
    assert_eq!(run(folder.path(), &["--seed", "0", "--out", "out"]).status.code(), Some(0));
}

#[test]
fn a_plan_is_shrunk_for_the_invariant_that_it_was_shrunk_for_and_never_onto_another_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let plan = groundhog(
        folder.path(),
        &[&["plan", "crash-mid-batch", "--seed", "0", "--bug", "early-release"], &SMALL[..4]].concat(),
    );
    std::fs::write(folder.path().join("plan.json"), &plan.stdout).expect("a file");
    let itself = groundhog(folder.path(), &["shrink", "plan.json", "--out", "./plan.json"]);
    assert_eq!(itself.status.code(), Some(2), "{}", out(&itself));
    assert!(err(&itself).contains("already exists"), "{}", err(&itself));
    assert_eq!(std::fs::read(folder.path().join("plan.json")).expect("it is there"), plan.stdout);
    // The invariant that it says to show, and not the first that breaks.
    let all = groundhog(folder.path(), &["run", "plan.json", "--json", "--no-shrink"]);
    let summary: serde_json::Value = serde_json::from_slice(&all.stdout).expect("JSON");
    let listed = summary["violations_listed"].as_array().expect("violations");
    let invariants: Vec<&str> = listed.iter().filter_map(|broken| broken["invariant"].as_str()).collect();
    let other = invariants
        .iter()
        .find(|invariant| **invariant != invariants[0])
        .expect("the injected bug breaks two invariants");
    let text = out(&plan).replacen("{", &format!("{{ \"shows\": \"{other}\","), 1);
    std::fs::write(folder.path().join("plan.json"), text).expect("a file");
    let small = groundhog(folder.path(), &["shrink", "plan.json", "--for", "1ms", "--json"]);
    let small: serde_json::Value = serde_json::from_slice(&small.stdout).expect("JSON");
    assert_eq!(small["invariant"], **other);
    // Somebody may have edited the smaller plan: the next one lies beside it.
    let edited = folder.path().join("plan-shrunk.json");
    std::fs::write(&edited, "mine").expect("a file");
    let next = groundhog(folder.path(), &["shrink", "plan.json", "--for", "1ms"]);
    assert_eq!(next.status.code(), Some(1), "{}", err(&next));
    assert_eq!(std::fs::read_to_string(&edited).expect("it is there"), "mine");
    assert!(folder.path().join("plan-shrunk-2.json").exists());
}
