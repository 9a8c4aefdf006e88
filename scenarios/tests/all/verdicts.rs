//! Verdicts outside the shipped settings, and the evidence that reports give for them.
//!
//! This covers `groundhog random-settings`, runs that exceed a protection's guarantee, and the number of
//! cases that each invariant checked or skipped.

use crate::common::{exit, groundhog_in, run_in_shell_at, single_spaced, stderr, stdout, stdout_json};
use std::path::Path;
use std::process::Output;
use tempfile::tempdir;

/// Runs `groundhog` with the arguments in `line`, and asserts its exit code.
fn run_expecting(folder: &Path, line: &str, exit_code: i32) -> Output {
    let output = groundhog_in(folder, &line.split_whitespace().collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(exit_code), "{line}\n{}{}", stdout(&output), stderr(&output));
    output
}

#[test]
fn random_settings_find_an_injected_bug_and_the_repeat_command_shows_it() {
    let folder = tempdir().expect("a folder");
    let line = "random-settings same-id-everywhere --runs 4 --no-shrink --json";
    assert_eq!(stdout_json(&run_expecting(folder.path(), line, exit::SUCCESS))["runs"], 4);
    let tally =
        stdout_json(&run_expecting(folder.path(), &format!("{line} --bug no-registry"), exit::FAILED));
    let failures = tally["failed"]["registry/handled-once"].as_object().expect("failures by seed");
    let failure =
        failures.values().find(|failure| failure["details"]["scenario_file"].is_null()).expect("a failure");
    let repeat = failure["repeat"].as_str().expect("a command");
    let again = stdout_json(&run_in_shell_at(folder.path(), &format!("{repeat} --no-shrink --json")));
    assert_eq!(again["failures"][0]["saw"], failure["saw"]);
}

#[test]
fn a_nightly_run_prints_failures_when_it_finds_them_and_counts_random_runs_under_their_cause() {
    let folder = tempdir().expect("a folder");
    let line = "nightly same-id-everywhere --from 0 --seeds 1 --random-runs 4 --bug no-registry --json";
    let output = run_expecting(folder.path(), line, exit::FAILED);
    let log = stderr(&output);
    let found = log.lines().next().and_then(|line| line.strip_prefix("found        registry/handled-once, "));
    assert!(found.is_some_and(|rest| rest.contains(" run same-id-everywhere --seed 0 ")), "{log}");

    let summary = stdout_json(&output);
    let [failure] = &summary["failures"].as_array().expect("failures")[..] else { panic!("{summary:#}") };
    let runs = failure["details"]["same_cause"].as_str().expect("the runs of each phase");
    assert!(runs.starts_with("1 new seed, ") && runs.contains(" random run"), "{runs}");
    assert!(failure["details"]["smallest_case"].is_string(), "{failure:#}");
}

#[test]
fn a_mechanism_failure_says_that_the_outcome_invariants_held_only_if_they_were_checked() {
    let folder = tempdir().expect("a folder");
    let note = |options: &str| {
        let line = format!("run --seed 0 --no-shrink --json --set crypto=keyed-hash {options}");
        let summary = stdout_json(&run_expecting(folder.path(), &line, exit::FAILED));
        summary["failures"][0]["details"]["mechanism_only"].as_str().map(str::to_owned)
    };
    let options = "lane-interleaving --bug lane-window-64";
    assert!(note(options).is_some_and(|note| note.ends_with("conformance/scheduler.rs")));
    assert_eq!(note(&format!("{options} --invariants mechanism")), None);
    assert_eq!(note("crash-mid-batch --bug early-release"), None);
}

#[test]
fn the_repeat_command_of_a_nightly_seed_shows_its_small_limits() {
    let folder = tempdir().expect("a folder");
    // The second shard has only the second seed.
    let line = "nightly same-id-everywhere --from 1 --seeds 2 --shard 2/2 --bug no-registry";
    let log = stderr(&run_expecting(folder.path(), line, exit::FAILED));
    let repeat = log.lines().find_map(|line| line.split_once("repeat with ")).expect("a failure").1;
    assert!(repeat.contains(" --set registry.max_entries="), "{repeat}");
}

#[test]
fn a_shard_does_not_fail_because_small_limits_refused_every_message() {
    let folder = tempdir().expect("a folder");
    let line = "nightly guard-defaults --from 55 --seeds 2 --shard 2/2 --random-runs 0 --json";
    let summary = stdout_json(&run_expecting(folder.path(), line, exit::SUCCESS));
    assert_eq!(summary["scenarios"][0]["verdict"], "NOTHING CHECKED");
}

#[test]
fn seeds_with_small_limits_do_not_miss_a_coverage_target() {
    let folder = tempdir().expect("a folder");
    let line = "nightly journal-full-disk --from 1 --seeds 20 --random-runs 0 --json";
    let summary = stdout_json(&run_expecting(folder.path(), line, exit::SUCCESS));
    let mut points = summary["scenarios"][0]["point_rates"].as_array().expect("a list").iter();
    let point = points.find(|point| point["point"] == "limit/journal-disk").expect("a point");
    assert_eq!(point["standing"], "reached");
    assert!(point["at_least"].as_u64().is_some_and(|due| (10..20).contains(&due)), "{point}");
}

#[test]
fn shards_of_the_random_phase_add_up_to_the_whole() {
    let folder = tempdir().expect("a folder");
    let nightly = "nightly handler-rejects --from 0 --seeds 2 --random-runs 5";
    for shard in 1..=2 {
        run_expecting(folder.path(), &format!("{nightly} --shard {shard}/2 --out {shard}"), exit::SUCCESS);
    }
    run_expecting(folder.path(), "merge 1 2 --out merged", exit::SUCCESS);
    let merged = std::fs::read_to_string(folder.path().join("merged/random-settings.json"));
    let unsharded =
        run_expecting(folder.path(), "random-settings handler-rejects --runs 5 --json", exit::SUCCESS);
    assert_eq!(merged.expect("the tally is written"), stdout(&unsharded));
}

#[test]
fn a_failure_beyond_a_guarantee_names_the_key_that_accepts_it() {
    let folder = tempdir().expect("a folder");
    for (settings, key) in [
        ("handler-rejects --set crashes.at_time=8", "deviations.handled-again-after-restart"),
        ("two-allocators --set deviations.forks-by-two-allocators=0", "deviations.forks-by-two-allocators"),
    ] {
        let line = format!("run {settings} --set crypto=keyed-hash --seeds 2 --no-shrink --json");
        let description =
            stdout_json(&run_expecting(folder.path(), &line, exit::FAILED))["failures"][0]["saw"].to_string();
        assert!(
            description.contains("exceeds what the protection guarantees") && description.contains(key),
            "{description}"
        );
        run_expecting(folder.path(), &format!("{line} --set {key}=1000000"), exit::SUCCESS);
    }
}

#[test]
fn every_built_in_invariant_counts_its_cases() {
    let folder = tempdir().expect("a folder");
    // One scenario for each built-in protection, in the order of `protections::all`.
    let scenarios = ["two-allocators", "restart-rejoin", "handler-rejects", "lost-receipts"];
    for (protection, scenario) in groundhog_sim::protections::all().iter().zip(scenarios) {
        let summary = stdout_json(&run_expecting(
            folder.path(),
            &format!("run {scenario} --seed 0 --set time.rest=1 --json"),
            exit::SUCCESS,
        ));
        let checked = &summary["figures"]["cases-checked"]["counts"];
        let invariants = &protection.vocabulary().invariants;
        for invariant in invariants {
            assert!(checked[invariant.id].is_u64(), "{}", invariant.id);
        }
        // The first invariant of each protection judges at least every delivery.
        assert!(checked[invariants[0].id].as_u64() >= summary["dispatched"].as_u64(), "{scenario}");
    }
}

#[test]
fn an_invariant_that_skips_every_case_is_named() {
    let folder = tempdir().expect("a folder");
    let printed = stdout(&run_expecting(
        folder.path(),
        "run lost-receipts --seed 0 --set receipts.receipt_after_handler=1 --out run",
        exit::SUCCESS,
    ));
    let words = single_spaced(&printed);
    assert!(words.contains("receipts/load-falls skipped every case"), "{printed}");
    let report = std::fs::read_to_string(folder.path().join("run/report.html")).expect("a report");
    assert!(report.contains("Cases by invariant"));
}

#[test]
fn honest_streams_above_a_small_floor_may_take_part_of_the_pool() {
    let folder = tempdir().expect("a folder");
    run_expecting(folder.path(), "size slot-floor --floor 1 --slots 64 --rotations 0", exit::SUCCESS);
}
