//! `groundhog corpus`: adding a regression case with its invariant and reason, running it under 16 schedule
//! seeds, and failing once it no longer detects its bug.

use crate::common::{assert_exit, command, err, groundhog, groundhog_in, out, pasted, repeat};
use std::path::Path;

/// Writes a small plan with the injected bug, and returns its path.
fn plan(folder: &Path, bug: &str) -> String {
    let small = ["--set", "nodes=4", "--set", "load.bursts=12", "--set", "crypto=keyed-hash", "--bug", bug];
    let output = groundhog(&[&["plan", "crash-mid-batch", "--seed", "3"], &small[..]].concat());
    let path = folder.join(format!("{bug}.json"));
    std::fs::write(&path, &output.stdout).expect("a file");
    path.display().to_string()
}

#[test]
fn a_case_can_be_added_replaced_listed_and_run() {
    let folder = tempfile::tempdir().expect("a folder");
    let plan = plan(folder.path(), "early-release");
    let corpus = folder.path().join("corpus").display().to_string();
    let add = |reason: &str, more: &[&str]| {
        let add = ["corpus", "add", &plan, "--name", "x", "--reason", reason, "--corpus", &corpus];
        groundhog(&[&add[..], more].concat())
    };
    let several = add("a test", &[]);
    assert_eq!(several.status.code(), Some(2), "{}", out(&several));
    let error = err(&several);
    assert!(error.contains("commit/release") && error.contains("--invariant"), "{error}");
    let wrong = add("a test", &["--invariant", "streams/markers"]);
    assert_eq!(wrong.status.code(), Some(2), "{}", err(&wrong));
    let release = ["--invariant", "commit/release"];
    let added = add("a test", &release);
    assert_eq!(added.status.code(), Some(0), "{}", err(&added));
    let runs = out(&added).lines().last().map(pasted).expect("the last line is a command that runs the case");
    assert!(out(&runs).starts_with("PASSED   1 of 1 regression case, "), "{}", out(&added));
    let other = add("another", &release);
    assert_eq!(other.status.code(), Some(2), "{}", out(&other));
    assert!(err(&other).contains("reason: a test") && err(&other).contains("--replace"), "{}", err(&other));
    assert_eq!(add("another", &[&release[..], &["--replace"]].concat()).status.code(), Some(0));
    let listed = out(&groundhog(&["corpus", "list", "--corpus", &corpus]));
    assert!(listed.contains("x\n  commit/release") && listed.contains("another"), "{listed}");
    let passed = groundhog(&["corpus", "run", "x", "--corpus", &corpus]);
    assert_eq!(passed.status.code(), Some(0), "{}", out(&passed));
    assert!(out(&passed).starts_with("PASSED   1 of 1 regression case, "), "{}", out(&passed));
}

#[test]
fn a_case_that_no_longer_detects_its_bug_fails_and_so_does_its_repeat_command() {
    let folder = tempfile::tempdir().expect("a folder");
    let (plan, corpus) = (plan(folder.path(), "early-release"), folder.path().join("corpus"));
    let at = corpus.display().to_string();
    let add = ["corpus", "add", &plan, "--reason", "a test", "--corpus", &at, "--name", "x"];
    groundhog(&[&add[..], &["--invariant", "commit/release"]].concat());
    let path = corpus.join("x.json");
    let text = std::fs::read_to_string(&path).expect("the case was written");
    std::fs::write(&path, text.replace("commit/release", "streams/one-digest")).expect("a file");
    let failed = groundhog(&["corpus", "run", "x", "--corpus", &at]);
    assert_eq!(failed.status.code(), Some(1), "{}", out(&failed));
    let text = out(&failed);
    assert!(text.contains("FAILED   streams/one-digest") && text.contains("early-release"), "{text}");
    let again = pasted(repeat(&text));
    assert_eq!(again.status.code(), Some(1), "{}", err(&again));
    assert!(out(&again).contains("FAILED   streams/one-digest"), "{}", out(&again));
}

#[test]
fn a_case_fails_if_it_violates_an_invariant_other_than_its_own() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |line: &str| groundhog_in(folder.path(), &line.split(' ').collect::<Vec<_>>());
    let plan = run("plan two-allocators --set deviations.forks-by-two-allocators=0 --set crypto=keyed-hash");
    std::fs::write(folder.path().join("plan.json"), plan.stdout).expect("a file");
    assert_exit(
        &run("corpus add plan.json --invariant commit/release --corpus corpus --name x --reason test"),
        0,
        "added",
    );
    assert_exit(&run("corpus run x --corpus corpus"), 1, "FAILED   streams/");
}

#[test]
fn a_missing_folder_an_empty_folder_and_an_unknown_name_are_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    let at = folder.path().display().to_string();
    let none = groundhog(&["corpus", "--corpus", "/nowhere/at/all"]);
    assert_eq!(none.status.code(), Some(2));
    assert!(err(&none).contains("/nowhere/at/all: No such file"), "{}", err(&none));
    let empty = groundhog(&["corpus", "run", "partial-undo", "--corpus", &at]);
    assert_eq!(empty.status.code(), Some(3), "{}", out(&empty));
    assert!(out(&empty).contains("NOTHING CHECKED   regression cases"), "{}", out(&empty));
    let unknown = groundhog(&["corpus", "run", "x"]);
    assert_eq!(unknown.status.code(), Some(2));
    assert!(err(&unknown).contains("unknown regression case `x`"), "{}", err(&unknown));
}

#[test]
fn the_list_fits_the_terminal() {
    for columns in [40, 80] {
        let list = command(&["corpus", "list"])
            .env("COLUMNS", columns.to_string())
            .output()
            .expect("the command runs");
        // Only indented lines must fit. Case names are never wrapped, so that they can be copied.
        let too_long =
            out(&list).lines().find(|line| line.starts_with(' ') && line.len() > columns).map(str::to_owned);
        assert_eq!(too_long, None);
    }
}

#[test]
fn every_built_in_case_passes() {
    let folder = tempfile::tempdir().expect("a folder");
    let output = groundhog_in(folder.path(), &["corpus"]);
    assert_eq!(output.status.code(), Some(0), "{}{}", out(&output), err(&output));
    let cases =
        std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus")).expect("the folder exists");
    assert!(out(&output).starts_with(&format!("PASSED   {0} of {0} ", cases.count())), "{}", out(&output));
}
