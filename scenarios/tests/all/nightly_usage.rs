//! What a nightly run accepts and prints, how it continues skipped work, and how it reports slowdowns.

use crate::common::{assert_exit, groundhog_in, json, out, pasted_in, repeat};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Output;

fn call(folder: &Path, line: &str) -> Output {
    groundhog_in(folder, &line.split_whitespace().collect::<Vec<_>>())
}

/// Writes a small scenario into `mine/`.
fn write_scenario(folder: &Path, name: &str, flush_us: u64) {
    let text = format!(
        "format = 1\nname = \"{name}\"\nprotection = \"guard\"\nnodes = 3\ncrypto = \"keyed-hash\"\nseeds_per_thousand = 200\n\
         [traffic]\nrate_per_s = 20\nduration_ms = 2000\n[machines]\nflush_us = {flush_us}\n"
    );
    fs::create_dir_all(folder.join("mine")).unwrap();
    fs::write(folder.join(format!("mine/{name}.toml")), text).unwrap();
}

#[test]
fn named_scenarios_and_folders_run_every_seed_and_pass_in_a_few_lines() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_scenario(folder, "a", 500);
    write_scenario(folder, "b", 500);
    let night = call(folder, "nightly mine mine/a.toml --seeds 3 --from 0");
    assert_exit(&night, 0, "6 of 6 seeds, 2 scenarios");
    assert_exit(&night, 0, "note: no baseline for a, b");
    assert!(out(&night).lines().count() <= 8, "{}", out(&night));

    fs::copy(folder.join("mine/a.toml"), folder.join("copy.toml")).unwrap();
    assert_exit(&call(folder, "nightly mine copy.toml"), 2, "have the same name");
    assert_exit(&call(folder, "nightly out"), 2, "contains no scenario file");
    assert_exit(
        &call(folder, "nightly --seeds 20 --write-list list.json"),
        0,
        "only a fraction of the 20 seeds",
    );
}

#[test]
fn a_slowdown_fails_until_the_printed_command_accepts_it() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_scenario(folder, "a", 500);
    assert_exit(
        &call(folder, "baseline update --scenario mine --baselines kept --reason first"),
        0,
        "wrote 1 baseline",
    );
    let nightly = "nightly mine --seeds 1 --from 0 --baselines kept";
    assert_exit(&call(folder, nightly), 0, "baselines               PASSED           1 of 1");

    write_scenario(folder, "a", 5_000);
    let text = assert_exit(&call(folder, nightly), 5, "FAILED   slowdown");
    assert_exit(&pasted_in(folder, repeat(&text)), 5, "a latency ");
    let accept = text.lines().find_map(|line| line.trim().strip_prefix("keep")).unwrap();
    assert_exit(&pasted_in(folder, accept), 0, "wrote 1 baseline");
    assert_exit(&call(folder, nightly), 0, "PASSED");

    write_scenario(folder, "b", 500);
    assert_exit(&call(folder, nightly), 3, "no baseline for b");
}

#[test]
fn a_run_that_times_out_leaves_its_work_to_the_next_and_blames_no_commit() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let nightly = "nightly handler-rejects registry-flood --for 1ns --from 0";
    let skipped_first = |options: &str| {
        let summary = json(&call(folder, &format!("{nightly} --json {options}")));
        let failures = summary["failures"].as_array().unwrap();
        let failure = failures.iter().find(|failure| failure["what"] == "baselines").unwrap();
        failure["saw"].as_str().unwrap().split([':', ',']).nth(1).unwrap().trim().to_owned()
    };
    // The cheap scenario gets the first turn and the other one the next, through the output folder or through the history.
    assert_eq!(skipped_first("--history history.jsonl"), "registry-flood");
    assert_eq!(skipped_first(""), "handler-rejects");
    assert_eq!(skipped_first("--history history.jsonl --out other"), "handler-rejects");

    let overview = assert_exit(&call(folder, "history history.jsonl"), 0, "timed out or stopped early");
    assert!(!overview.contains("first bad commit"), "{overview}");
}

#[test]
fn a_run_reports_that_it_continues_one_that_timed_out() {
    let folder = tempfile::tempdir().unwrap();
    let nightly = "nightly registry-flood --for 1ns --from 0";
    let note = "note: continuing the previous run";
    let first = assert_exit(&call(folder.path(), nightly), 3, "time ran out");
    assert!(!first.contains(note), "{first}");
    assert_exit(&call(folder.path(), nightly), 3, note);
}

#[test]
fn built_in_baselines_have_the_costs_that_nightly_runs_compare() {
    let baselines =
        groundhog_reports::measured(&Path::new(env!("CARGO_MANIFEST_DIR")).join("baselines")).unwrap();
    for baseline in baselines {
        assert!(baseline.has_costs(), "run `groundhog baseline update` for {}", baseline.scenario);
    }
}

#[test]
fn a_minimal_case_with_only_attacker_traffic_passes() {
    let folder = tempfile::tempdir().unwrap();
    let case = fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus/any-free-slot.json")).unwrap();
    let mut plan: Value = serde_json::from_slice(&case).unwrap();
    plan["bugs"] = Value::Array(Vec::new());
    fs::write(folder.path().join("plan.json"), plan.to_string()).unwrap();
    let output = call(folder.path(), "run plan.json --json");
    assert_exit(&output, 0, "PASSED");
    assert_eq!(json(&output)["intended"], 0);
}
