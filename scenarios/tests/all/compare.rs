//! `groundhog compare` and `baseline update`: exit codes, saved baselines, and the first diverging event.

use crate::common::{err, groundhog_in, json, out};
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

/// Writes three result folders: `before`, an identical `same`, and `after` with slower flushes.
fn write_results(folder: &Path, seeds: &[&str]) {
    for (to, flush) in [("before", "200"), ("same", "200"), ("after", "9000")] {
        let flush = format!("machines.flush_us={flush}");
        let output = groundhog_in(folder, &[&SMALL[..], seeds, &["--set", &flush, "--out", to]].concat());
        assert_eq!(output.status.code(), Some(0), "{}{}", out(&output), err(&output));
    }
}

fn assert_exit_with(output: &Output, code: i32, expected: &str) {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let printed = out(output) + &err(output);
    let is_printed = words(&printed).contains(&words(expected));
    assert!(output.status.code() == Some(code) && is_printed, "{code} {expected}: {printed}");
}

#[test]
fn a_slowdown_fails_until_the_baseline_is_updated() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |arguments: &[&str]| groundhog_in(folder.path(), arguments);
    write_results(folder.path(), &["--seeds", "2"]);
    assert_exit_with(&run(&["compare", "before", "same"]), 0, "Nothing differs in 1 scenario.");
    let slower = run(&["compare", "before", "after"]);
    assert_exit_with(&slower, 5, "FAILED   lane-interleaving latency ");
    assert!(
        out(&slower).contains("lane-interleaving: seed 0 is the first that differs\n"),
        "{}",
        out(&slower)
    );
    assert_exit_with(
        &slower,
        5,
        "Only before: --set machines.flush_us=200 Only after: --set machines.flush_us=9000",
    );
    assert!(out(&slower).lines().count() <= 24, "{}", out(&slower));
    assert!(out(&run(&["compare", "before", "after", "-v"])).lines().count() > 50);
    let compared = json(&run(&["compare", "before", "after", "--json"]));
    assert_eq!((&compared["verdict"], &compared["exit_code"]), (&"FAILED".into(), &5.into()));
    assert_eq!(compared["scenarios"][0]["first_seed"], 0);

    let update = |from: &str, reason: &str| {
        run(&["baseline", "update", from, "--reason", reason, "--baselines", "baselines"])
    };
    let reason = || {
        let text = std::fs::read(folder.path().join("baselines/lane-interleaving.json")).expect("a baseline");
        serde_json::from_slice::<serde_json::Value>(&text).expect("JSON")["reason"].clone()
    };
    assert_exit_with(
        &update("before", "it begins"),
        0,
        "wrote 1 baseline to baselines: lane-interleaving.json",
    );
    assert_exit_with(&update("same", "again"), 0, "wrote 0 baselines to baselines");
    assert_eq!(reason(), "it begins");
    assert_exit_with(&run(&["compare", "baselines", "after"]), 5, "FAILED   lane-interleaving latency ");
    assert_exit_with(&update("after", "slower disks"), 0, "  latency ");
    assert_eq!(reason(), "slower disks");
    assert_exit_with(&run(&["compare", "baselines/lane-interleaving.json", "after"]), 0, "Nothing differs");

    let bug = ["--seeds", "2", "--bug", "early-release", "--out", "bug"];
    run(&[&SMALL[..], &bug].concat());
    assert_exit_with(&update("bug", "no"), 2, "lane-interleaving ran with an injected bug");
    assert!(
        out(&run(&["compare", "baselines", "bug"])).contains("  bugs 0 "),
        "the injected bug is reported"
    );
}

#[test]
fn comparing_with_another_version_names_the_first_differing_event() {
    let folder = tempfile::tempdir().expect("a folder");
    write_results(folder.path(), &["--seed", "1"]);
    // Imitate another version with a wrapper that changes the plan's schedule seed, so that the same plan
    // runs differently.
    let (other, program) = (folder.path().join("other"), env!("CARGO_BIN_EXE_groundhog"));
    let script =
        format!("#!/bin/sh\nsed -u 's/\"schedule_seed\":[0-9]*/\"schedule_seed\":1/' | '{program}' \"$@\"\n");
    std::fs::write(&other, script).expect("a file");
    let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&other, executable).expect("the script can be made executable");
    let with =
        |program: &str| groundhog_in(folder.path(), &["compare", "before", "after", "--with", program]);
    let diverged = with("./other");
    assert_exit_with(&diverged, 5, "The versions diverge in lane-interleaving seed 1, at event ");
    assert!(out(&diverged).contains("\n  here            "), "{}", out(&diverged));
    assert_exit_with(&with(program), 5, "so their generated plans differ");
    assert_exit_with(&with("./nobody"), 2, "error: --with ./nobody: ");
    assert_exit_with(&with("true"), 2, "not a groundhog executable");
}

#[test]
fn invalid_inputs_are_named_in_the_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |arguments: &[&str]| groundhog_in(folder.path(), arguments);
    assert_exit_with(&run(&["compare", "nowhere", "nowhere"]), 2, "error: nowhere: ");
    std::fs::write(folder.path().join("x.json"), "{}").expect("a file");
    assert_exit_with(&run(&["compare", "x.json", "x.json"]), 2, "x.json: not a baseline");
    assert_exit_with(&run(&["baseline", "update", ".", "--reason", "x"]), 2, "specify the baseline folder");
}
