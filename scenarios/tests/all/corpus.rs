//! `groundhog corpus`: adding a regression case with its invariant and reason, running it under 16 schedule
//! seeds, and failing once it no longer detects its bug.

use crate::common::{
    assert_exit, command, exit, groundhog, groundhog_in, repeat_command, run_in_shell, stderr, stdout,
};
use std::path::Path;

/// Writes a small plan with the injected bug, and returns its path.
fn write_plan(folder: &Path, bug: &str) -> String {
    let small = ["--set", "nodes=4", "--set", "load.bursts=12", "--set", "crypto=keyed-hash", "--bug", bug];
    let output = groundhog(&[&["plan", "crash-mid-batch", "--seed", "3"], &small[..]].concat());
    let path = folder.join(format!("{bug}.json"));
    std::fs::write(&path, &output.stdout).expect("a file");
    path.display().to_string()
}

#[test]
fn a_case_can_be_added_replaced_listed_and_run() {
    let folder = tempfile::tempdir().expect("a folder");
    let plan = write_plan(folder.path(), "early-release");
    let corpus = folder.path().join("corpus").display().to_string();
    let add = |reason: &str, options: &[&str]| {
        let add = ["corpus", "add", &plan, "--name", "x", "--reason", reason, "--corpus", &corpus];
        groundhog(&[&add[..], options].concat())
    };

    // The plan violates several invariants, so one of them must be named.
    let ambiguous = add("a test", &[]);
    assert_eq!(ambiguous.status.code(), Some(exit::ERROR), "{}", stdout(&ambiguous));
    let error = stderr(&ambiguous);
    assert!(error.contains("commit/release") && error.contains("--invariant"), "{error}");
    let not_violated = add("a test", &["--invariant", "streams/markers"]);
    assert_eq!(not_violated.status.code(), Some(exit::ERROR), "{}", stderr(&not_violated));
    let release_invariant = ["--invariant", "commit/release"];
    let added = add("a test", &release_invariant);
    assert_eq!(added.status.code(), Some(exit::SUCCESS), "{}", stderr(&added));
    let case_run = stdout(&added)
        .lines()
        .last()
        .map(run_in_shell)
        .expect("the last line is a command that runs the case");
    assert!(stdout(&case_run).starts_with("PASSED   1 of 1 regression case, "), "{}", stdout(&added));

    // An existing case is only overwritten with `--replace`.
    let same_name = add("another", &release_invariant);
    assert_eq!(same_name.status.code(), Some(exit::ERROR), "{}", stdout(&same_name));
    assert!(
        stderr(&same_name).contains("reason: a test") && stderr(&same_name).contains("--replace"),
        "{}",
        stderr(&same_name)
    );
    assert_eq!(
        add("another", &[&release_invariant[..], &["--replace"]].concat()).status.code(),
        Some(exit::SUCCESS)
    );
    let listed = stdout(&groundhog(&["corpus", "list", "--corpus", &corpus]));
    assert!(listed.contains("x\n  commit/release") && listed.contains("another"), "{listed}");
    let passed = groundhog(&["corpus", "run", "x", "--corpus", &corpus]);
    assert_eq!(passed.status.code(), Some(exit::SUCCESS), "{}", stdout(&passed));
    assert!(stdout(&passed).starts_with("PASSED   1 of 1 regression case, "), "{}", stdout(&passed));
}

#[test]
fn a_case_that_no_longer_detects_its_bug_fails_and_so_does_its_repeat_command() {
    let folder = tempfile::tempdir().expect("a folder");
    let plan = write_plan(folder.path(), "early-release");
    let corpus = folder.path().join("corpus");
    let corpus_path = corpus.display().to_string();
    let add = ["corpus", "add", &plan, "--reason", "a test", "--corpus", &corpus_path, "--name", "x"];
    groundhog(&[&add[..], &["--invariant", "commit/release"]].concat());
    // No listing fails in this plan, so the other bug does not show.
    let path = corpus.join("x.json");
    let text = std::fs::read_to_string(&path).expect("the case was written");
    std::fs::write(&path, text.replace("early-release", "listing-error-skipped")).expect("a file");
    let failed = groundhog(&["corpus", "run", "x", "--corpus", &corpus_path]);
    assert_eq!(failed.status.code(), Some(exit::FAILED), "{}", stdout(&failed));
    let text = stdout(&failed);
    assert!(
        text.contains("FAILED   stale case   x violates nothing") && text.contains("listing-error-skipped"),
        "{text}"
    );
    let again = run_in_shell(repeat_command(&text));
    assert_eq!(again.status.code(), Some(exit::FAILED), "{}", stderr(&again));
    assert!(stdout(&again).contains("FAILED   stale case"), "{}", stdout(&again));
}

#[test]
fn a_case_fails_if_it_violates_an_invariant_other_than_its_own() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |line: &str| groundhog_in(folder.path(), &line.split(' ').collect::<Vec<_>>());
    // This plan has no injected bug. It violates a streams invariant because no fork is tolerated.
    let plan = run("plan two-allocators --set deviations.forks-by-two-allocators=0 --set crypto=keyed-hash");
    std::fs::write(folder.path().join("plan.json"), plan.stdout).expect("a file");
    assert_exit(
        &run("corpus add plan.json --invariant commit/release --corpus corpus --name x --reason test"),
        exit::SUCCESS,
        "added",
    );
    assert_exit(&run("corpus run x --corpus corpus"), exit::FAILED, "FAILED   streams/");
}

#[test]
fn a_missing_folder_an_empty_folder_and_an_unknown_name_are_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    let corpus_path = folder.path().display().to_string();
    let missing = groundhog(&["corpus", "--corpus", "/nowhere/at/all"]);
    assert_eq!(missing.status.code(), Some(exit::ERROR));
    assert!(stderr(&missing).contains("/nowhere/at/all: No such file"), "{}", stderr(&missing));
    let empty = groundhog(&["corpus", "run", "partial-undo", "--corpus", &corpus_path]);
    assert_eq!(empty.status.code(), Some(exit::INCOMPLETE), "{}", stdout(&empty));
    assert!(stdout(&empty).contains("NOTHING CHECKED   regression cases"), "{}", stdout(&empty));
    let unknown = groundhog(&["corpus", "run", "x"]);
    assert_eq!(unknown.status.code(), Some(exit::ERROR));
    assert!(stderr(&unknown).contains("unknown regression case `x`"), "{}", stderr(&unknown));
}

#[test]
fn the_list_fits_the_terminal() {
    for columns in [40, 80] {
        let list = command(&["corpus", "list"])
            .env("COLUMNS", columns.to_string())
            .output()
            .expect("the command runs");
        // Only indented lines must fit. Case names are never wrapped, so that they can be copied.
        let too_long = stdout(&list)
            .lines()
            .find(|line| line.starts_with(' ') && line.len() > columns)
            .map(str::to_owned);
        assert_eq!(too_long, None);
    }
}

/// The number of regression cases in the repository.
pub fn built_in_case_count() -> usize {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").read_dir().expect("the folder exists").count()
}

#[test]
#[ignore = "exhaustive: repeats the cases that the test of `run all` passes"]
fn exhaustive_the_command_without_arguments_passes_every_built_in_case() {
    let folder = tempfile::tempdir().expect("a folder");
    let output = groundhog_in(folder.path(), &["corpus"]);
    let text = assert_exit(&output, exit::SUCCESS, "");
    assert!(text.starts_with(&format!("PASSED   {0} of {0} ", built_in_case_count())), "{text}");
    assert!(
        !stderr(&output).contains("note:"),
        "a built-in case shows another invariant: {}",
        stderr(&output)
    );
}
