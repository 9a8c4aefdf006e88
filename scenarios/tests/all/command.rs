//! Basic behaviour of the command: output, exit codes, resource limits and printed repeat commands.

use crate::common::{
    exit, failure_block, fingerprint, groundhog, groundhog_in, repeat_command, run_in_shell_at, stderr,
    stdout, stdout_json,
};
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Output;

/// Settings that make a run very short.
const SMALL: &[&str] = &["--set", "nodes=4", "--set", "load.bursts=12", "--set", "adversaries.replays=2"];

/// Runs a small scenario in its own temporary directory, so that tests do not see each other's output files.
fn run_small(target: &str, options: &[&str]) -> Output {
    let arguments = [&["run", target], SMALL, options].concat();
    groundhog_in(tempfile::tempdir().expect("a folder").path(), &arguments)
}

#[test]
fn no_arguments_prints_a_first_command_to_try() {
    let output = groundhog(&[]);
    assert_eq!(output.status.code(), Some(exit::SUCCESS));
    assert!(stdout(&output).contains("groundhog run tour --seed 7"));
}

#[test]
fn invalid_arguments_exit_with_2_and_suggest_the_nearest_name() {
    let folder = tempfile::tempdir().expect("a folder");
    let write_file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).expect("a file");
        path.display().to_string()
    };
    let mistyped_scenario =
        write_file("wrong.toml", "format = 1\nname = \"x\"\nnodes = 4\n[load]\nburst = 2\n");
    let unknown_format = write_file("old.json", "{\"format\": 7, \"groundhog\": \"9.9.9\"}");
    let not_a_plan = write_file("none.json", "{\"nodes\": 3}");
    for (arguments, expected) in [
        (vec!["run", "crash-mid-bach"], "the nearest is `crash-mid-batch`"),
        (vec!["run", "crash-mid-batch", "--bug", "early-releese"], "the nearest is `early-release`"),
        (vec!["run", "crash-mid-batch", "--set", "load.burst=2"], "the nearest is `load.bursts`"),
        (vec!["run", "crash-mid-batch", "--set", "disk=strickt"], "the nearest is `strict`"),
        (vec!["run", "crash-mid-batch", "--set", "nodes=1"], "expected an integer from 2 to 10000, found 1"),
        (vec!["run", "crash-mid-batch", "--set", "nodes"], "expected key=value"),
        (vec!["run", "crash-mid-batch", "--seeds", "0"], "--seeds"),
        (vec!["run", "crash-mid-batch", "--seed", "-1"], "invalid value '-1' for '--seed <N>'"),
        (vec!["bench", "admissions", "--rounds", "3", "--seconds", "1"], "cannot be used with"),
        (vec!["run", "crash-mid-batch", "--seed", "1", "--seeds", "2"], "cannot be used with"),
        (vec!["run", "crash-mid-batch", "--for", "10"], "such as 10m"),
        (
            vec!["run", mistyped_scenario.as_str()],
            "wrong.toml:5: load.burst: no such key; the nearest is `load.bursts`",
        ),
        (vec!["run", unknown_format.as_str()], "the plan has format 7, but this build reads format 2"),
        (vec!["run", not_a_plan.as_str()], "this is not a plan; `groundhog run --out DIR` writes one"),
        (vec!["run", "/nowhere/at/all.json"], "cannot read"),
        (vec!["explain", "streams/at-most-onse"], "the nearest is `streams/at-most-once`"),
        (vec!["replay", "crash-mid-batch"], "is not a plan"),
        (vec!["list", "marx"], "coverage"),
    ] {
        let output = groundhog(&arguments);
        assert_eq!(output.status.code(), Some(exit::ERROR), "{arguments:?}: {}", stderr(&output));
        assert!(stderr(&output).contains(expected), "{arguments:?}: {}", stderr(&output));
        assert_eq!(stdout(&output), "", "{arguments:?}");
    }
}

#[test]
fn an_unwritable_output_folder_is_rejected_before_the_run() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("file");
    std::fs::write(&file, "in the way").expect("a file");
    let path_below_file = file.join("out").display().to_string();
    let output = run_small("crash-mid-batch", &["--seed", "1", "--out", &path_below_file]);
    assert_eq!(output.status.code(), Some(exit::ERROR));
    assert!(stderr(&output).contains("--out"), "{}", stderr(&output));
    assert_eq!(stdout(&output), "");
    assert_eq!(std::fs::read(&file).expect("the file still exists"), b"in the way");
}

#[test]
fn one_seed_has_one_fingerprint_however_it_is_run() {
    let folder = tempfile::tempdir().expect("a folder");
    let out_folder = folder.path().display().to_string();
    let first = run_small("crash-mid-batch", &["--seed", "3", "--out", &out_folder]);
    let again = run_small("crash-mid-batch", &["--seed", "3", "--jobs", "2", "--check"]);
    assert_eq!(fingerprint(&first), fingerprint(&again));
    let plan = folder.path().join("plan.json").display().to_string();
    let run_from_plan = groundhog(&["run", &plan]);
    let replayed = groundhog(&["replay", &plan, "--all"]);
    assert_eq!(fingerprint(&first), fingerprint(&run_from_plan));
    assert_eq!(fingerprint(&first), fingerprint(&replayed));
    assert!(stdout(&replayed).lines().count() > 100);
    assert_ne!(fingerprint(&first), fingerprint(&run_small("crash-mid-batch", &["--seed", "4"])));
}

#[test]
fn many_seeds_give_one_combined_fingerprint_for_any_number_of_jobs() {
    let run_with_jobs = |jobs| {
        run_small(
            "lane-interleaving",
            &["--seeds", "4", "--from", "2", "--set", "crypto=keyed-hash", "--jobs", jobs],
        )
    };
    let one_job = run_with_jobs("1");
    let three_jobs = run_with_jobs("3");
    assert_eq!(fingerprint(&one_job), fingerprint(&three_jobs));
    assert_eq!(one_job.status.code(), three_jobs.status.code());
}

#[test]
fn the_output_folder_has_every_report_and_no_partial_files() {
    let folder = tempfile::tempdir().expect("a folder");
    let out_folder = folder.path().display().to_string();
    run_small("skewed-clocks", &["--seed", "1", "--out", &out_folder]);
    let mut names: Vec<String> = std::fs::read_dir(folder.path())
        .expect("a folder")
        .map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned())
        .collect();
    names.sort();
    for name in ["histograms", "junit.xml", "plan.json", "report.html", "summary.json", "trace.json"] {
        assert!(names.iter().any(|file_name| file_name == name), "{names:?}");
    }
    assert!(names.iter().all(|name| !name.ends_with(".partial")), "{names:?}");
    let trace = std::fs::read(folder.path().join("trace.json")).expect("a trace");
    assert_valid_trace(&serde_json::from_slice(&trace).expect("JSON"));
}

/// Asserts that a viewer can display the trace: every event's process and thread is named, and every flow (an
/// arrow between two events) that ends has a start.
///
/// In the Chrome trace format, the phase `ph` is an event's type: `i` is an instant, `X` a span, and `s` and
/// `f` the start and finish of a flow.
fn assert_valid_trace(trace: &Value) {
    let events = trace["traceEvents"].as_array().expect("events");
    // The values of `field` in the events whose name or phase is `kind`.
    let field_values = |kind: &str, field: &str| -> BTreeSet<String> {
        let matching = events.iter().filter(|event| event["name"] == kind || event["ph"] == kind);
        matching.map(|event| event[field].to_string()).collect()
    };
    let processes = field_values("process_name", "pid");
    let threads = field_values("thread_name", "tid");
    for event in events.iter().filter(|event| event["ph"] == "i" || event["ph"] == "X") {
        assert!(processes.contains(&event["pid"].to_string()) && event["ts"].is_f64(), "{event}");
        assert!(threads.contains(&event["tid"].to_string()) || event["tid"] == event["pid"], "{event}");
    }
    let begun = field_values("s", "id");
    let ended = field_values("f", "id");
    assert!(!ended.is_empty() && ended.is_subset(&begun), "{} of {}", ended.len(), begun.len());
}

#[test]
fn run_and_list_each_print_one_json_document() {
    let output = run_small("crash-mid-batch", &["--seed", "2", "--json"]);
    assert_eq!(stdout_json(&output)["scenario"], "crash-mid-batch");
    let listed = stdout_json(&groundhog(&["list", "--json"]));
    assert!(listed["scenarios"].as_array().is_some_and(|scenarios| scenarios.len() >= 3));
}

/// The injected bug violates an invariant in every seed that restarts a sender.
#[test]
fn the_printed_repeat_command_reproduces_the_failure() {
    let folder = tempfile::tempdir().expect("a folder");
    let first = groundhog_in(
        folder.path(),
        &[
            "run",
            "crash-mid-batch",
            "--seeds",
            "2",
            "--set",
            "nodes=8",
            "--bug",
            "early-release",
            "--set",
            "load.copies={ min = 1, max = 2 }",
            "--no-shrink",
        ],
    );
    assert_eq!(first.status.code(), Some(exit::FAILED), "{}", stdout(&first));
    let text = stdout(&first);
    assert!(!text.contains("minimal case"), "{text}");
    let failed = failure_block(&text).into_iter().rfind(|line| line.starts_with("FAILED   "));
    let invariant =
        failed.and_then(|line| line.split_whitespace().nth(1)).unwrap_or_else(|| panic!("{text}"));
    let again = run_in_shell_at(folder.path(), repeat_command(&text));
    assert_eq!(again.status.code(), Some(exit::FAILED), "{}: {}", repeat_command(&text), stderr(&again));
    assert!(stdout(&again).contains(&format!("FAILED   {invariant}")), "{}", stdout(&again));
}

#[test]
fn exceeding_the_poll_limit_is_incomplete() {
    let output = run_small("crash-mid-batch", &["--seed", "1", "--max-polls", "50"]);
    assert_eq!(output.status.code(), Some(exit::INCOMPLETE), "{}{}", stdout(&output), stderr(&output));
    let text = stdout(&output);
    assert!(text.contains("INCOMPLETE   polls") && text.contains("--max-polls 50"), "{text}");
}

#[test]
fn exceeding_the_watchdog_or_the_memory_limit_is_incomplete() {
    for (limit, expected) in
        [(["--watchdog", "1ns"], "INCOMPLETE   real time"), (["--max-memory", "1"], "INCOMPLETE   memory")]
    {
        let options = [&["--seeds", "100000", "--jobs", "1"], &limit[..]].concat();
        let output = run_small("lane-interleaving", &options);
        assert_eq!(output.status.code(), Some(exit::INCOMPLETE), "{}{}", stdout(&output), stderr(&output));
        assert!(stdout(&output).contains(expected), "{}", stdout(&output));
    }
}

#[test]
fn seeds_run_until_the_time_budget_is_spent() {
    // Double the budget until this machine finishes more than one seed in it.
    let run_for = |ms: u64| run_small("crash-mid-batch", &["--for", &format!("{ms}ms"), "--json"]);
    let mut attempts = (0..14).map(|attempt| run_for(100 << attempt));
    let output = attempts
        .find(|output| stdout_json(output)["scenarios"][0]["seeds"].as_u64() > Some(1))
        .expect("seeds are run");
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stderr(&output));
    // One seed of this scenario needs hundreds of times the budget, and is stopped.
    let output = groundhog(&["run", "all-faults", "--for", "50ms"]);
    assert_eq!(output.status.code(), Some(exit::INCOMPLETE), "{}", stdout(&output));
    assert!(stdout(&output).contains("no seed completed within the time limit"), "{}", stdout(&output));
}
