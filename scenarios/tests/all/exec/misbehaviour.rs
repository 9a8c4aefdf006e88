//! Programs and arguments that `groundhog exec` cannot test, and programs with defects other than a missing
//! fsync.

use super::Project;
use crate::common::{INTERRUPT, assert_exit, exit, groundhog, send_signal};
use std::process::Stdio;
use std::time::Duration;

#[test]
fn without_strace_only_process_crashes_are_tested() {
    let project = Project::new();
    // `PATH` is an empty folder, so strace is not found.
    let without_strace = |line| project.command(line).env("PATH", project.path("tmp")).output().unwrap();
    assert_exit(&without_strace("exec -- /bin/sh markers.sh nosync"), exit::ERROR, "--no-trace");
    let untraced = without_strace("exec --seeds 3 --no-trace -- /bin/sh markers.sh nosync");
    assert_exit(&untraced, exit::SUCCESS, "Not tested without tracing: power failures");
    project.assert_run(
        "exec --seeds 3 --no-trace --no-shrink -- sh markers.sh forget",
        exit::FAILED,
        "program/acted-once",
    );
}

#[test]
fn invalid_arguments_and_unresponsive_programs_are_reported() {
    let project = Project::new();
    project.assert_run("exec --no-trace -- ./missing", exit::ERROR, "is not an executable file");
    project.assert_run(
        "exec --no-trace --set disks.stuck=1 -- sh",
        exit::ERROR,
        "gets disk errors only from",
    );
    project.assert_run(
        "exec --no-trace --set crashes.power_per_mille=1 -- sh",
        exit::ERROR,
        "only process crashes",
    );
    project.assert_run(
        "exec --no-trace -- sh missing.sh",
        exit::INCOMPLETE,
        "exited before its first answer",
    );
    project.assert_run(
        "exec --no-trace --answer-timeout 50ms -- sleep infinity",
        exit::INCOMPLETE,
        "did not answer",
    );
}

#[test]
fn a_plan_holds_no_command() {
    let project = Project::new();
    project.assert_run("exec --seed 0 --no-trace --out one -- sh markers.sh nosync", exit::SUCCESS, "PASSED");
    assert!(!std::fs::read_to_string(project.path("one/plan.json")).unwrap().contains("markers"));
    project.assert_run("replay one/plan.json", exit::ERROR, "-- COMMAND");
    assert_exit(&groundhog(&["plan", "--", "crash-mid-batch"]), exit::SUCCESS, "crash-mid-batch");
}

#[test]
#[ignore = "needs strace and python3"]
fn protocol_errors_and_unobservable_writes_are_incomplete() {
    let project = Project::new();
    let log_mode = format!("log {}", project.path("log.txt").display());
    for (mode, cause) in [
        ("chatter", "[answer: `hello`"),
        ("twice", "more than one line"),
        ("oversized", "longer than 16384 bytes"),
        ("symlink", "(backup), which is not modelled"),
        ("mmap", "changes journal through mmap and also flushes it"),
        ("untraced", "hidden changed in a way that the trace does not show"),
        (&log_mode, "outside its working directory"),
    ] {
        let text = project.assert_run(
            &format!("exec --seed 0 -- python3 journal.py {mode}"),
            exit::INCOMPLETE,
            cause,
        );
        // The report quotes the program's stderr, which is "handling a packet".
        assert!(text.contains("INCOMPLETE") && text.contains("handling"), "{text}");
    }
    project.assert_run(
        &format!("exec --seed 0 --allow log.txt -- python3 journal.py {log_mode}"),
        exit::SUCCESS,
        "log.txt, which survives every simulated crash",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn variations_of_a_journal_get_their_verdicts() {
    let project = Project::new();
    for (mode, code, expected) in [
        ("dsync", exit::SUCCESS, "PASSED"),
        ("late", exit::FAILED, "write to journal was not fsynced before the answer"),
        ("reuse", exit::FAILED, "exec/number-once"),
        ("exit", exit::FAILED, "out of cheese"),
    ] {
        // By default, the seeds stop at the first failure.
        let seeds = if code == exit::SUCCESS { "--seeds 3" } else { "" };
        project.assert_run(&format!("exec {seeds} --no-shrink -- python3 journal.py {mode}"), code, expected);
    }
    project.assert_run(
        "exec --seed 0 --check -- python3 journal.py random",
        exit::NOT_DETERMINISTIC,
        "not deterministic",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn an_interrupt_leaves_no_process_or_directory() {
    let project = Project::new();
    // The program creates this file once it hangs.
    std::fs::create_dir(project.path("signals")).unwrap();
    let hanging = project.path("signals/hanging");
    let mut command = project.command("exec --allow signals -- python3 journal.py hang");
    let mut groundhog = command.arg(&hanging).stdout(Stdio::piped()).spawn().unwrap();
    while !hanging.exists() {
        assert_eq!(groundhog.try_wait().unwrap(), None);
        std::thread::sleep(Duration::from_millis(10));
    }
    send_signal(&groundhog, INTERRUPT);
    assert_exit(&groundhog.wait_with_output().unwrap(), exit::INCOMPLETE, "interrupted");
    project.assert_clean();
}
