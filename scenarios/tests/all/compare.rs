//! `groundhog compare` and `baseline update`: exit codes, saved baselines, and the first diverging event.

use crate::common::{exit, groundhog_in, single_spaced, stderr, stdout, stdout_json};
use std::path::Path;
use std::process::Output;

/// A small scenario whose latency may not rise at all.
const SMALL: [&str; 9] = [
    "run",
    "lane-interleaving",
    "--set",
    "nodes=4",
    "--set",
    "crypto=keyed-hash",
    "--set",
    "may_rise_percent.max=0",
    "--no-shrink",
];

const BEFORE: (&str, &str) = ("before", "200");
const SAME: (&str, &str) = ("same", "200");
const AFTER: (&str, &str) = ("after", "9000");

/// Writes a result folder for each pair of a name and a flush time.
fn write_results(folder: &Path, results: &[(&str, &str)], seed_options: &[&str]) {
    for (out_folder, flush_us) in results {
        let flush_setting = format!("machines.flush_us={flush_us}");
        let output = groundhog_in(
            folder,
            &[&SMALL[..], seed_options, &["--set", &flush_setting, "--out", out_folder]].concat(),
        );
        assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}{}", stdout(&output), stderr(&output));
    }
}

/// Asserts the exit code, and that the output contains `expected` if differences in white space are ignored.
fn assert_exit_with(output: &Output, code: i32, expected: &str) {
    let printed = stdout(output) + &stderr(output);
    let is_printed = single_spaced(&printed).contains(&single_spaced(expected));
    assert!(output.status.code() == Some(code) && is_printed, "{code} {expected}: {printed}");
}

#[test]
fn a_slowdown_fails_until_the_baseline_is_updated() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |arguments: &[&str]| groundhog_in(folder.path(), arguments);
    write_results(folder.path(), &[BEFORE, SAME, AFTER], &["--seeds", "2"]);

    // The comparison names the metric, the first differing seed and the changed setting.
    assert_exit_with(&run(&["compare", "before", "same"]), exit::SUCCESS, "Nothing differs in 1 scenario.");
    let slower = run(&["compare", "before", "after"]);
    assert_exit_with(&slower, exit::METRIC_MISSED, "FAILED   lane-interleaving latency ");
    assert!(
        stdout(&slower).contains("lane-interleaving: seed 0 is the first that differs\n"),
        "{}",
        stdout(&slower)
    );
    assert_exit_with(
        &slower,
        exit::METRIC_MISSED,
        "Only before: --set machines.flush_us=200 Only after: --set machines.flush_us=9000",
    );
    // The default output fits one screen, and `-v` adds the details.
    assert!(stdout(&slower).lines().count() <= 24, "{}", stdout(&slower));
    assert!(stdout(&run(&["compare", "before", "after", "-v"])).lines().count() > 50);
    let compared = stdout_json(&run(&["compare", "before", "after", "--json"]));
    assert_eq!(
        (&compared["verdict"], &compared["exit_code"]),
        (&"FAILED".into(), &exit::METRIC_MISSED.into())
    );
    assert_eq!(compared["scenarios"][0]["first_seed"], 0);

    // A baseline and its reason change only if the results differ.
    let update = |from: &str, reason: &str| {
        run(&["baseline", "update", from, "--reason", reason, "--baselines", "baselines"])
    };
    let saved_reason = || {
        let text = std::fs::read(folder.path().join("baselines/lane-interleaving.json")).expect("a baseline");
        serde_json::from_slice::<serde_json::Value>(&text).expect("JSON")["reason"].clone()
    };
    assert_exit_with(
        &update("before", "it begins"),
        exit::SUCCESS,
        "wrote 1 baseline to baselines: lane-interleaving.json",
    );
    assert_exit_with(
        &update("same", "again"),
        exit::SUCCESS,
        "wrote 0 baselines to baselines: all are current",
    );
    assert_eq!(saved_reason(), "it begins");
    assert_exit_with(
        &run(&["compare", "baselines", "after"]),
        exit::METRIC_MISSED,
        "FAILED   lane-interleaving latency ",
    );
    assert_exit_with(&update("after", "slower disks"), exit::SUCCESS, "  latency ");
    assert_eq!(saved_reason(), "slower disks");
    assert_exit_with(
        &run(&["compare", "baselines/lane-interleaving.json", "after"]),
        exit::SUCCESS,
        "Nothing differs",
    );

    run(&[&SMALL[..], &["--seeds", "1", "--out", "fewer"]].concat());
    assert_exit_with(&update("fewer", "no"), exit::ERROR, "use --scenario instead");

    // Results with an injected bug can be compared, but cannot become a baseline.
    let bug = ["--seeds", "2", "--bug", "early-release", "--out", "bug"];
    run(&[&SMALL[..], &bug].concat());
    assert_exit_with(&update("bug", "no"), exit::ERROR, "lane-interleaving ran with an injected bug");
    assert!(
        stdout(&run(&["compare", "baselines", "bug"])).contains("  bugs 0 "),
        "the injected bug is reported"
    );
}

#[test]
fn comparing_with_another_version_names_the_first_differing_event() {
    let folder = tempfile::tempdir().expect("a folder");
    write_results(folder.path(), &[BEFORE, AFTER], &["--seed", "1"]);
    // Imitate another version with a wrapper that changes the plan's schedule seed, so that the same plan
    // runs differently.
    let wrapper = folder.path().join("other");
    let program = env!("CARGO_BIN_EXE_groundhog");
    let script =
        format!("#!/bin/sh\nsed -u 's/\"schedule_seed\":[0-9]*/\"schedule_seed\":1/' | '{program}' \"$@\"\n");
    std::fs::write(&wrapper, script).expect("a file");
    let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&wrapper, executable).expect("the script can be made executable");
    let compare_with =
        |program: &str| groundhog_in(folder.path(), &["compare", "before", "after", "--with", program]);
    let diverged = compare_with("./other");
    assert_exit_with(
        &diverged,
        exit::METRIC_MISSED,
        "The versions diverge in lane-interleaving seed 1, at event ",
    );
    assert!(stdout(&diverged).contains("\n  here            "), "{}", stdout(&diverged));
    // The same version runs each plan identically, so the difference must be in the plans.
    assert_exit_with(&compare_with(program), exit::METRIC_MISSED, "so their generated plans differ");
    assert_exit_with(&compare_with("./nobody"), exit::ERROR, "error: --with ./nobody: ");
    assert_exit_with(&compare_with("true"), exit::ERROR, "not a groundhog executable");
}

#[test]
fn invalid_inputs_are_named_in_the_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |arguments: &[&str]| groundhog_in(folder.path(), arguments);
    assert_exit_with(&run(&["compare", "nowhere", "nowhere"]), exit::ERROR, "error: nowhere: ");
    std::fs::write(folder.path().join("x.json"), "{}").expect("a file");
    assert_exit_with(&run(&["compare", "x.json", "x.json"]), exit::ERROR, "x.json: not a baseline");
    assert_exit_with(
        &run(&["baseline", "update", ".", "--reason", "x"]),
        exit::ERROR,
        "specify the baseline folder",
    );
    let update = ["baseline", "update", "--baselines", ".", "--reason", "x"];
    assert_exit_with(&run(&update), exit::ERROR, "restore or delete that baseline");
}

#[test]
fn a_comparison_leads_with_settings_delivery_and_handlers_and_has_one_verdict() {
    let folder = tempfile::tempdir().expect("a folder");
    let scenario = r#"
        format = 1
        name = "slow"
        protection = "receipts"
        nodes = 2
        script = [{ at_us = "1s", do = "send", node = 1, to = 0 }]
        receipts = { handler_ms = "20s", receipt_after_handler = 1 }"#;
    std::fs::write(folder.path().join("slow.toml"), scenario).expect("a file");
    let run = |line: &str| stdout(&groundhog_in(folder.path(), &Vec::from_iter(line.split(' '))));
    run("run slow.toml --out a");
    run("run slow.toml --out b --set receipts.receipt_after_handler=0");
    let text = single_spaced(&run("compare a b"));
    let opening = "Only after: --set receipts.receipt_after_handler=0 before after change \
                   delivered messages 100.0 % 100.0 % handlers begun 3 1 ";
    assert!(text.starts_with(opening), "{text}");
    assert_eq!(text.matches("cannot be compared").count(), 1, "{text}");
}
