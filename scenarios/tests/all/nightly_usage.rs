//! What a nightly run accepts and prints, how it continues skipped work, and how it reports slowdowns.

use crate::common::{assert_exit, exit, groundhog_in, repeat_command, run_in_shell_at, stdout, stdout_json};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Output;

const FAST_FLUSH_US: u64 = 500;

/// Runs `groundhog` in `folder` with the arguments in `line`.
fn run_line(folder: &Path, line: &str) -> Output {
    groundhog_in(folder, &line.split_whitespace().collect::<Vec<_>>())
}

/// Writes a small scenario into `mine/`.
fn write_scenario(folder: &Path, name: &str, flush_us: u64) {
    let text = format!(
        "format = 1\nname = \"{name}\"\nprotection = \"guard\"\nnodes = 3\ncrypto = \"keyed-hash\"\nseeds_per_thousand = 200\n\
         [traffic]\nrate_per_s = 20\nsenders = 2\nduration_ms = 1000\n[machines]\nflush_us = {flush_us}\n"
    );
    fs::create_dir_all(folder.join("mine")).unwrap();
    fs::write(folder.join(format!("mine/{name}.toml")), text).unwrap();
}

#[test]
fn named_scenarios_and_folders_run_every_seed_and_pass_in_a_few_lines() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_scenario(folder, "a", FAST_FLUSH_US);
    write_scenario(folder, "b", FAST_FLUSH_US);
    let output = run_line(folder, "nightly mine mine/a.toml --seeds 3 --from 0");
    assert_exit(&output, exit::SUCCESS, "6 of 6 seeds, 2 scenarios");
    assert_exit(&output, exit::SUCCESS, "note: no baseline for a, b");
    assert!(stdout(&output).lines().count() <= 8, "{}", stdout(&output));

    fs::copy(folder.join("mine/a.toml"), folder.join("copy.toml")).unwrap();
    assert_exit(&run_line(folder, "nightly mine copy.toml"), exit::ERROR, "have the same name");
    assert_exit(&run_line(folder, "nightly out"), exit::ERROR, "contains no scenario file");
    assert_exit(
        &run_line(folder, "nightly --seeds 20 --write-list list.json"),
        exit::SUCCESS,
        "only a fraction of the 20 seeds",
    );
}

#[test]
#[ignore = "slow"]
fn a_slowdown_fails_until_the_printed_command_accepts_it() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_scenario(folder, "a", FAST_FLUSH_US);
    std::fs::create_dir(folder.join("kept")).unwrap();
    std::fs::write(folder.join("kept/.gitkeep"), "").unwrap();
    assert_exit(
        &run_line(folder, "baseline update --scenario mine --baselines kept --reason first"),
        exit::SUCCESS,
        "wrote 1 baseline",
    );
    let nightly = "nightly mine --seeds 1 --from 0 --baselines kept";
    assert_exit(&run_line(folder, nightly), exit::SUCCESS, "baselines               PASSED           1 of 1");

    // Flushes become ten times as slow.
    write_scenario(folder, "a", 10 * FAST_FLUSH_US);
    let text = assert_exit(&run_line(folder, nightly), exit::METRIC_MISSED, "FAILED   slowdown");
    let html = fs::read_to_string(folder.join("out/nightly/report.html")).unwrap();
    assert!(html.contains("<b>FAILED</b>slowdown: "), "the verdict is not followed by the seeds that passed");
    assert_exit(&run_in_shell_at(folder, repeat_command(&text)), exit::METRIC_MISSED, "a latency ");
    let accept = text.lines().find_map(|line| line.trim().strip_prefix("keep")).unwrap();
    assert_exit(&run_in_shell_at(folder, accept), exit::SUCCESS, "wrote 1 baseline");
    let stored = fs::read_to_string(folder.join("kept/a.json")).unwrap();
    assert!(stored.contains("\"noise latency packet p50_ns\""), "{stored}");
    assert!(stored.contains("\"groundhog baseline check mine/a.toml --baselines kept\""), "{stored}");
    assert_exit(&run_line(folder, nightly), exit::SUCCESS, "PASSED");

    // With `--baselines`, a new scenario without a baseline leaves the run incomplete.
    write_scenario(folder, "b", FAST_FLUSH_US);
    assert_exit(&run_line(folder, nightly), exit::INCOMPLETE, "no baseline for b");
}

#[test]
fn the_trend_names_the_commits_between_which_latency_changed() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_scenario(folder, "a", FAST_FLUSH_US);
    // Each run has other new seeds, which must not show as a step. The trend needs no baseline.
    for (commit, flush_us) in [("one", FAST_FLUSH_US), ("two", FAST_FLUSH_US), ("<three>", 2 * FAST_FLUSH_US)]
    {
        write_scenario(folder, "a", flush_us);
        run_line(folder, &format!("nightly mine --seeds 1 --history h.jsonl --commit {commit}"));
    }
    for name in ["report.html", "nightly.html"] {
        let html = fs::read_to_string(folder.join("out/nightly").join(name)).unwrap();
        assert!(html.contains("Latency at p50 of a") && html.contains("Throughput of a"), "{name}");
        assert!(html.contains("two..&lt;three&gt;") && !html.contains("one..two"), "{name}");
        assert!(!html.contains("<three>"), "{name}");
    }
}

#[test]
fn a_baseline_whose_seeds_violate_an_invariant_does_not_count_as_passed() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let scenario = "format = 1\nname = \"a\"\nprotection = \"registry\"\nnodes = 2\ncrypto = \"keyed-hash\"\n\
                    [load]\nbursts = 4\nreplays = 20\n[crashes]\nat_time = 4\n";
    fs::write(folder.join("a.toml"), scenario).unwrap();
    let update = "baseline update --scenario a.toml --baselines kept --reason first";
    assert_exit(&run_line(folder, update), exit::SUCCESS, "wrote 1 baseline");

    // The runs stay the same, but what the restarts cause is no longer tolerated.
    fs::write(folder.join("a.toml"), format!("{scenario}[deviations]\nhandled-again-after-restart = 0\n"))
        .unwrap();
    let nightly = run_line(folder, "nightly a.toml --seeds 1 --from 0 --baselines kept");
    assert_exit(&nightly, exit::FAILED, "baselines               FAILED           0 of 1");
}

#[test]
fn a_run_that_times_out_leaves_its_work_to_the_next_and_blames_no_commit() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let nightly = "nightly handler-rejects registry-flood --for 1ns --from 0";
    let due_phases = |options: &str| {
        assert_exit(&run_line(folder, &format!("{nightly} {options}")), exit::INCOMPLETE, "time ran out");
        let history = fs::read_to_string(folder.join("history.jsonl")).unwrap();
        let entry: Value = serde_json::from_str(history.lines().last().unwrap()).unwrap();
        entry["backlog"]["order"].as_array().unwrap().clone()
    };
    // A run that finishes nothing moves the head of the queue to its end. It learns the queue from the same
    // output folder, or else from the history.
    let mut expected = due_phases("--history history.jsonl");
    expected.rotate_left(1);
    assert_eq!(due_phases("--history history.jsonl --out other"), expected);
    fs::remove_file(folder.join("history.jsonl")).unwrap();
    expected.rotate_left(1);
    assert_eq!(due_phases("--history history.jsonl --out other"), expected);

    let overview =
        assert_exit(&run_line(folder, "history history.jsonl"), exit::SUCCESS, "timed out or stopped early");
    assert!(!overview.contains("first bad commit"), "{overview}");
}

#[test]
fn a_run_reports_that_it_continues_one_that_timed_out() {
    let folder = tempfile::tempdir().unwrap();
    let nightly = "nightly registry-flood --for 1ns --from 0 --out night --history history.jsonl";
    let note = "note: continuing the previous run";
    let first = assert_exit(&run_line(folder.path(), nightly), exit::INCOMPLETE, "time ran out");
    assert!(!first.contains(note), "{first}");
    assert!(repeat_command(&first).ends_with(nightly), "{first}");
    assert_exit(&run_in_shell_at(folder.path(), repeat_command(&first)), exit::INCOMPLETE, note);
}

#[test]
fn built_in_baselines_have_the_costs_and_noise_that_nightly_runs_compare() {
    let baselines =
        groundhog_reports::measured(&Path::new(env!("CARGO_MANIFEST_DIR")).join("baselines")).unwrap();
    for baseline in baselines {
        assert!(
            baseline.has_costs() && baseline.has_noise(),
            "run `groundhog baseline update` for {}",
            baseline.scenario
        );
    }
}

#[test]
fn a_minimal_case_with_only_attacker_traffic_passes() {
    let folder = tempfile::tempdir().unwrap();
    let case = fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus/any-free-slot.json")).unwrap();
    let mut plan: Value = serde_json::from_slice(&case).unwrap();
    plan["bugs"] = Value::Array(Vec::new());
    fs::write(folder.path().join("plan.json"), plan.to_string()).unwrap();
    let output = run_line(folder.path(), "run plan.json --json");
    assert_exit(&output, exit::SUCCESS, "PASSED");
    // The workload itself sends no message.
    assert_eq!(stdout_json(&output)["intended"], 0);
}
