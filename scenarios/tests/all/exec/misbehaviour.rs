//! Programs and arguments that `exec` cannot test, and programs with defects other than a missing fsync.

use super::Project;
use crate::common::{INTERRUPT, assert_exit, send};
use std::process::Stdio;
use std::time::Duration;

#[test]
fn without_strace_only_process_crashes_are_tested() {
    let project = Project::new();
    let without_strace = |line| project.command(line).env("PATH", project.path("tmp")).output().unwrap();
    assert_exit(&without_strace("exec -- /bin/sh markers.sh nosync"), 2, "--no-trace");
    let untraced = without_strace("exec --seeds 3 --no-trace -- /bin/sh markers.sh nosync");
    assert_exit(&untraced, 0, "Not tested without tracing: power failures");
    project.expect("exec --seeds 3 --no-trace --no-shrink -- sh markers.sh forget", 1, "program/acted-once");
}

#[test]
fn invalid_arguments_and_unresponsive_programs_are_reported() {
    let project = Project::new();
    project.expect("exec --no-trace -- ./missing", 2, "is not an executable file");
    project.expect("exec --no-trace --set disks.errors=1 -- sh", 2, "disk errors cannot be injected");
    project.expect("exec --no-trace --set crashes.power_per_mille=1 -- sh", 2, "only process crashes");
    project.expect("exec --no-trace -- sh missing.sh", 3, "exited before its first answer");
    project.expect("exec --no-trace --answer-timeout 50ms -- sleep 600", 3, "did not answer");
}

#[test]
fn a_plan_holds_no_command() {
    let project = Project::new();
    project.expect("exec --seed 0 --no-trace --out one -- sh markers.sh nosync", 0, "PASSED");
    assert!(!std::fs::read_to_string(project.path("one/plan.json")).unwrap().contains("markers"));
    project.expect("replay one/plan.json", 2, "-- COMMAND");
    assert_exit(&crate::common::groundhog(&["plan", "--", "crash-mid-batch"]), 0, "crash-mid-batch");
}

#[test]
#[ignore = "needs strace and python3"]
fn protocol_errors_and_unobservable_writes_are_incomplete() {
    let project = Project::new();
    let log = format!("log {}", project.path("log.txt").display());
    for (mode, cause) in [
        ("chatter", "malformed answer `hello`"),
        ("twice", "more than one line"),
        ("oversized", "longer than 16384 bytes"),
        ("symlink", "(backup), which is not modelled"),
        ("mmap", "changes journal through mmap and also flushes it"),
        ("untraced", "hidden changed in a way that the trace does not show"),
        (&log, "outside its working directory"),
    ] {
        let text = project.expect(&format!("exec --seed 0 -- python3 journal.py {mode}"), 3, cause);
        assert!(text.contains("INCOMPLETE") && text.contains("handling"), "{text}");
    }
    project.expect(&format!("exec --seed 0 --allow log.txt -- python3 journal.py {log}"), 0, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn variations_of_a_journal_get_their_verdicts() {
    let project = Project::new();
    for (mode, code, expected) in [
        ("dsync", 0, "PASSED"),
        ("late", 1, "write to journal was not fsynced before the answer"),
        ("reuse", 1, "exec/number-once"),
        ("exit", 1, "out of cheese"),
    ] {
        project.expect(&format!("exec --seeds 3 --no-shrink -- python3 journal.py {mode}"), code, expected);
    }
    project.expect("exec --seed 0 --check -- python3 journal.py random", 4, "not deterministic");
}

#[test]
#[ignore = "needs strace and python3"]
fn an_interrupt_leaves_no_process_or_directory() {
    let project = Project::new();
    let hanging = project.path("hanging");
    let mut command = project.command("exec --allow hanging -- python3 journal.py hang");
    let mut groundhog = command.arg(&hanging).stdout(Stdio::piped()).spawn().unwrap();
    while !hanging.exists() {
        assert_eq!(groundhog.try_wait().unwrap(), None);
        std::thread::sleep(Duration::from_millis(10));
    }
    send(&groundhog, INTERRUPT);
    assert_exit(&groundhog.wait_with_output().unwrap(), 3, "interrupted");
    project.assert_clean();
}
