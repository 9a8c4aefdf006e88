//! Two versions are compared by what they wrote: how it ends, what becomes a baseline, and where they part.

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

/// What the older version gave, and what a newer one gives whose disks flush in no time or slowly.
fn written(folder: &Path, seeds: &[&str]) {
    for (to, flush) in [("before", "200"), ("same", "200"), ("after", "9000")] {
        let flush = format!("machines.flush_us={flush}");
        let output = groundhog_in(folder, &[&SMALL[..], seeds, &["--set", &flush, "--out", to]].concat());
        assert_eq!(output.status.code(), Some(0), "{}{}", out(&output), err(&output));
    }
}

fn ends(output: &Output, code: i32, says: &str) {
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let said = out(output) + &err(output);
    let is_said = words(&said).contains(&words(says));
    assert!(output.status.code() == Some(code) && is_said, "{code} {says}: {said}");
}

#[test]
fn what_rises_too_far_fails_and_what_is_right_becomes_the_baseline() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |arguments: &[&str]| groundhog_in(folder.path(), arguments);
    written(folder.path(), &["--seeds", "2"]);
    ends(&run(&["compare", "before", "same"]), 0, "Nothing differs in 1 scenario.");
    let slower = run(&["compare", "before", "after"]);
    ends(&slower, 5, "FAILED   lane-interleaving latency ");
    assert!(
        out(&slower).contains("lane-interleaving: seed 0 is the first that differs\n"),
        "{}",
        out(&slower)
    );
    ends(&slower, 5, "Only before: --set machines.flush_us=200 Only after: --set machines.flush_us=9000");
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
    ends(&update("before", "it begins"), 0, "wrote 1 baseline to baselines: lane-interleaving.json");
    ends(&update("same", "again"), 0, "wrote 0 baselines to baselines");
    assert_eq!(reason(), "it begins");
    ends(&run(&["compare", "baselines", "after"]), 5, "FAILED   lane-interleaving latency ");
    ends(&update("after", "slower disks"), 0, "  latency ");
    assert_eq!(reason(), "slower disks");
    ends(&run(&["compare", "baselines/lane-interleaving.json", "after"]), 0, "Nothing differs");

    let bug = ["--seeds", "2", "--bug", "early-release", "--out", "bug"];
    run(&[&SMALL[..], &bug].concat());
    ends(&update("bug", "no"), 2, "lane-interleaving ran with an injected bug");
    assert!(out(&run(&["compare", "baselines", "bug"])).contains("  bugs 0 "), "it is told");
}

#[test]
fn another_version_names_the_first_event_that_differs() {
    let folder = tempfile::tempdir().expect("a folder");
    written(folder.path(), &["--seed", "1"]);
    // To us a version is another when it does something else with the same plan.
    let (other, program) = (folder.path().join("other"), env!("CARGO_BIN_EXE_groundhog"));
    let script =
        format!("#!/bin/sh\nsed -u 's/\"schedule_seed\":[0-9]*/\"schedule_seed\":1/' | '{program}' \"$@\"\n");
    std::fs::write(&other, script).expect("a file");
    let allowed = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&other, allowed).expect("it is ours");
    let with =
        |program: &str| groundhog_in(folder.path(), &["compare", "before", "after", "--with", program]);
    let parted = with("./other");
    ends(&parted, 5, "The versions diverge in lane-interleaving seed 1, at event ");
    assert!(out(&parted).contains("\n  here            "), "{}", out(&parted));
    ends(&with(program), 5, "so their generated plans differ");
    ends(&with("./nobody"), 2, "error: --with ./nobody: ");
    ends(&with("true"), 2, "not a groundhog executable");
}

#[test]
fn what_cannot_be_compared_is_named() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |arguments: &[&str]| groundhog_in(folder.path(), arguments);
    ends(&run(&["compare", "nowhere", "nowhere"]), 2, "error: nowhere: ");
    std::fs::write(folder.path().join("x.json"), "{}").expect("a file");
    ends(&run(&["compare", "x.json", "x.json"]), 2, "x.json: not a baseline");
    ends(&run(&["baseline", "update", ".", "--reason", "x"]), 2, "specify the baseline folder");
}
