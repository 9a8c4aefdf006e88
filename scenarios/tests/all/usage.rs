//! Command-line usage: rejecting impossible or empty requests, the scope of `run all`, and `explain`.

use crate::common::{exit, groundhog_in, stderr, stdout};
use crate::corpus::built_in_case_count;
use std::path::Path;
use std::process::Command;

/// Asserts exit code 2, an error that contains `expected`, and an empty standard output.
fn assert_rejected(folder: &Path, arguments: &[&str], expected: &str) {
    let output = groundhog_in(folder, arguments);
    assert_eq!(
        output.status.code(),
        Some(exit::ERROR),
        "{arguments:?}: {}{}",
        stdout(&output),
        stderr(&output)
    );
    assert!(stderr(&output).contains(expected), "{arguments:?}: {}", stderr(&output));
    assert_eq!(stdout(&output), "", "{arguments:?}");
}

#[test]
fn a_setting_that_makes_a_plan_impossible_is_named_by_every_command() {
    let folder = tempfile::tempdir().expect("a folder");
    let one_slot = ["skewed-clocks", "--set", "config.slots=1"];
    for command in ["run", "plan", "sweep"] {
        assert_rejected(
            folder.path(),
            &[&[command], &one_slot[..]].concat(),
            "--set config.slots=1 produces",
        );
    }
    assert_rejected(
        folder.path(),
        &[&["run"], &one_slot[..], &["--seeds", "4", "--json"]].concat(),
        "produces a plan that",
    );
}

#[test]
fn a_mistyped_requirement_stops_the_command_after_the_first_seed() {
    let folder = tempfile::tempdir().expect("a folder");
    let line = "run steady-registry --seeds 9999 --jobs 1 --set traffic.duration_ms=1s --require godput>1/s --require throughput>1/s";
    let output = groundhog_in(folder.path(), &Vec::from_iter(line.split(' ')));
    assert_eq!(output.status.code(), Some(exit::ERROR));
    let text = stdout(&output) + &stderr(&output);
    assert!(text.contains("1 of 1 seed") && text.contains("`goodput`"), "{text}");
    assert_eq!(text.matches("unknown metric").count(), 1, "{text}");
}

#[test]
fn a_request_that_would_check_nothing_is_rejected() {
    let folder = tempfile::tempdir().expect("a folder");
    for (arguments, expected) in [
        (vec!["sweep", "group-commit", "--depth", "0", "--from", "100"], "has no crash point from 100"),
        (vec!["sweep", "group-commit", "--from", "1", "--until", "0"], "has no crash point"),
        // The first seed is `u64::MAX - 1`.
        (vec!["run", "crash-mid-batch", "--from", "18446744073709551614", "--seeds", "5"], "only 2 remain"),
        (vec!["self-test", "early-release", "--from", "18446744073709551614"], "but only 2 remain"),
        (vec!["nightly", "--corpus", "/proc/zz"], "/proc/zz: No such file"),
        (vec!["run", "crash-mid-batch", "--corpus", "."], "--corpus requires `run all`"),
        (
            vec!["exec", "--no-trace", "--invariants", "mechanism", "--", "true"],
            "has no invariants of this kind",
        ),
    ] {
        assert_rejected(folder.path(), &arguments, expected);
    }
}

#[test]
fn a_pipe_or_a_device_is_rejected_as_input() {
    let folder = tempfile::tempdir().expect("a folder");
    let pipe = folder.path().join("pipe.json");
    assert!(Command::new("mkfifo").arg(&pipe).status().is_ok_and(|status| status.success()));
    assert_rejected(folder.path(), &["run", "pipe.json"], "not a regular file");
    std::os::unix::fs::symlink("/dev/zero", folder.path().join("zero.toml")).expect("a link");
    assert_rejected(folder.path(), &["run", "zero.toml"], "not a regular file");
    assert_rejected(folder.path(), &["run", "/dev/zero"], "neither a scenario");
}

#[test]
#[ignore = "slow"]
fn run_all_starts_every_scenario_and_passes_every_regression_case_from_any_directory() {
    let folder = tempfile::tempdir().expect("a folder");
    // The poll limit cuts every scenario's run short, but does not apply to the regression cases.
    let output =
        groundhog_in(folder.path(), &["run", "all", "--seeds", "1", "--max-polls", "2000", "--json"]);
    let summary: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let scenarios = summary["scenarios"].as_array().expect("scenarios");
    assert!(scenarios.len() > 20 && scenarios.iter().all(|scenario| scenario["seeds"] == 1), "{summary:#}");
    // The regression cases are built in, so they run from any working directory.
    let cases = &summary["parts"][0];
    assert_eq!((&cases["what"], &cases["passed"]), (&"regression cases".into(), &cases["of"]), "{summary:#}");
    assert_eq!(cases["of"], built_in_case_count(), "{summary:#}");
    assert_eq!((&summary["verdict"], output.status.code()), (&"INCOMPLETE".into(), Some(exit::INCOMPLETE)));
}

#[test]
fn explain_and_a_passing_run_suggest_the_command_that_detects_a_bug() {
    let folder = tempfile::tempdir().expect("a folder");
    let explained = groundhog_in(folder.path(), &["explain", "keyed-by-delegatee"]);
    let command = "groundhog run skewed-clocks --bug keyed-by-delegatee --seeds 200";
    for expected in ["streams/one-digest", "skewed-clocks", command] {
        assert!(stdout(&explained).contains(expected), "{}", stdout(&explained));
    }
    // This scenario does not detect the bug, so its pass points to the one that does.
    let small = ["--set", "nodes=4", "--set", "load.bursts=4", "--seed", "0"];
    let arguments = [&["run", "lane-interleaving", "--bug", "never-retired"], &small[..]].concat();
    let passed = groundhog_in(folder.path(), &arguments);
    assert_eq!(passed.status.code(), Some(exit::SUCCESS), "{}", stdout(&passed));
    assert!(
        stdout(&passed).contains("run retirement --bug never-retired --seeds 200"),
        "{}",
        stdout(&passed)
    );
}

#[test]
fn explain_defines_summary_terms_and_suggests_names_for_partial_ones() {
    let folder = tempfile::tempdir().expect("a folder");
    for (word, expected) in [
        ("power-failure", "power-failure   crash"),
        ("receiver-crash", "receiver-crash   cause of loss"),
        ("advance", "advance   verdict"),
        ("persistence", "persistence   refusal"),
        ("partition", "partition   fault"),
        ("no-space", "Periods in which a disk is full."),
    ] {
        let output = groundhog_in(folder.path(), &["explain", word]);
        assert_eq!(output.status.code(), Some(exit::SUCCESS), "{word}: {}", stderr(&output));
        assert!(stdout(&output).contains(expected), "{word}: {}", stdout(&output));
    }
    let partial = groundhog_in(folder.path(), &["explain", "conservation"]);
    assert_eq!(partial.status.code(), Some(exit::ERROR));
    assert!(stderr(&partial).contains("`streams/conservation`"), "{}", stderr(&partial));
}
