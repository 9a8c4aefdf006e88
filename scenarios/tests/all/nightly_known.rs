//! `nightly --with` tells new failures from known ones.
//!
//! The older build is a script that removes injected bugs from the plan, and then runs this build.

use crate::common::{
    assert_exit, exit, groundhog_in, run_in_shell_at, single_spaced, stderr, stdout, stdout_json,
};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Output;

pub const THIS_BUILD: &str = env!("CARGO_BIN_EXE_groundhog");

/// Both bugs violate `registry/handled-once`.
const OLD_BUG: &str = "evicts-oldest";
const NEW_BUG: &str = "no-registry";

pub fn write_older(folder: &Path, script: &str) {
    let path = folder.join("older");
    fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

fn write_older_without(folder: &Path, bug: &str) {
    let edit = format!(r#"s/,"{bug}"//; s/"{bug}",\?//"#);
    write_older(folder, &format!("sed -u '{edit}' | '{THIS_BUILD}' \"$@\""));
}

pub fn nightly(folder: &Path, options: &str) -> Output {
    let line = format!("nightly --from 0 --jobs 1 --with ./older {options}");
    groundhog_in(folder, &Vec::from_iter(line.split(' ')))
}

fn read(folder: &Path, file: &str) -> String {
    fs::read_to_string(folder.join(file)).unwrap()
}

fn only<'s>(summary: &'s Value, list: &str) -> &'s Value {
    let [failure] = &summary[list].as_array().expect(list)[..] else { panic!("{list}: {:#}", summary[list]) };
    failure
}

#[test]
#[ignore = "slow"]
fn a_bug_of_both_builds_is_known_in_every_output() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_older_without(folder, OLD_BUG);
    let options = format!("handler-rejects --seeds 2 --random-runs 4 --bug {NEW_BUG}");
    // No night has passed yet, so the failure is known only if it is accepted.
    assert_exit(&nightly(folder, &format!("{options} --history other")), exit::FAILED, "FAILED");
    let accept = "--accept registry/handled-once;registry/matches-model";
    let first = nightly(folder, &format!("{options} --history history --commit first {accept}"));
    let text = assert_exit(&first, exit::INCOMPLETE, "KNOWN   registry/handled-once ");
    assert!(!text.contains("FAILED") && !text.contains("hint"), "{text}");
    for phrase in ["2 seeds: 2 with a known failure, 0 passed", "INCOMPLETE handler-rejects hardly tested"] {
        assert!(single_spaced(&text).contains(phrase), "{text}");
    }
    let keep = text.lines().find_map(|line| line.strip_prefix("  keep ")).expect("a command");
    assert_exit(&run_in_shell_at(folder, keep), exit::SUCCESS, "added");
    assert!(read(folder, "out/nightly/report.html").contains("<h2>KNOWN <code>registry/handled-once"));
    let junit = read(folder, "out/nightly/junit.xml");
    assert!(
        junit.contains(r#"failures="0" errors="1" skipped="1""#) && junit.contains("<skipped "),
        "{junit}"
    );
    let unsharded: Value = serde_json::from_str(&read(folder, "out/nightly/summary.json")).unwrap();

    for shard in [1, 2] {
        let output = nightly(folder, &format!("{options} --commit second --shard {shard}/2 --out {shard}"));
        assert_exit(&output, exit::INCOMPLETE, "KNOWN");
    }
    let merged = stdout_json(&groundhog_in(folder, &["merge", "1", "2", "--history", "history", "--json"]));
    assert_eq!(merged["verdict"], "INCOMPLETE");
    let known = only(&merged, "known_failures");
    assert_eq!(known["details"]["same_cause"], only(&unsharded, "known_failures")["details"]["same_cause"]);
    assert!(known["details"]["known_since"].as_str().unwrap().ends_with(", first"), "{known:#}");
    assert!(known["keep"].as_str().unwrap().contains(" out/merged/"), "{known:#}");
    let history = stdout(&groundhog_in(folder, &["history", "history", "registry/handled-once"]));
    assert!(history.contains("known since") && !history.contains("first bad commit"), "{history}");
    assert!(read(folder, "out/merged/nightly.html").contains("Known failures"));
}

#[test]
#[ignore = "slow"]
fn a_second_bug_of_the_same_invariant_is_new_and_comes_first() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_older_without(folder, NEW_BUG);
    let output =
        nightly(folder, &format!("registry-full --seeds 3 --random-runs 6 --bug {OLD_BUG} --bug {NEW_BUG}"));
    let text = assert_exit(&output, exit::FAILED, "new because");
    assert!(text.rfind("FAILED   registry/") < text.find("KNOWN   registry/"), "{text}");
    // The minimal case shows the new bug, and not the old one.
    let summary: Value = serde_json::from_str(&read(folder, "out/nightly/summary.json")).unwrap();
    let replay = only(&summary, "failures")["repeat"].as_str().unwrap();
    let case = replay.rsplit(' ').next().unwrap();
    let mut plan: Value = serde_json::from_str(&read(folder, case)).unwrap();
    plan["bugs"] = [OLD_BUG].into();
    fs::write(folder.join("old.json"), plan.to_string()).unwrap();
    assert!(
        !stdout(&groundhog_in(folder, &["replay", "old.json"])).contains("FAILED   registry/handled-once")
    );
}

#[test]
#[ignore = "slow"]
fn another_rule_of_a_known_invariant_is_new_and_names_the_last_good_commit() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let options = format!("handler-rejects --seeds 1 --bug {NEW_BUG}");
    write_older_without(folder, OLD_BUG);
    assert_exit(&nightly(folder, &options), exit::INCOMPLETE, "KNOWN");
    assert_exit(
        &nightly(folder, "handler-rejects --seeds 1 --history history --commit good"),
        exit::SUCCESS,
        "",
    );
    write_older(folder, &format!("'{THIS_BUILD}' \"$@\" | sed -u 's/ again / too late /g'"));
    assert_exit(&nightly(folder, &options), exit::FAILED, "new because");
    let text =
        assert_exit(&nightly(folder, &format!("{options} --history history --commit bad")), exit::FAILED, "");
    assert!(text.lines().any(|line| line.starts_with("  last good") && line.ends_with(", good")), "{text}");
}

#[test]
#[ignore = "slow"]
fn a_failure_is_new_if_the_older_build_gives_no_result() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let options = format!("handler-rejects --seeds 1 --bug {NEW_BUG}");
    assert_exit(&nightly(folder, &options), exit::ERROR, "--with ./older: ");
    for (script, reason) in [
        ("echo 'unknown field' >&2; exit 2", "printed no result (exit status: 2): unknown field"),
        ("echo '{\"outcome\": 1}'", "printed no result (exit status: 0)"),
        ("kill -KILL $$", "printed no result (signal: 9"),
    ] {
        write_older(folder, script);
        let text = single_spaced(&assert_exit(&nightly(folder, &options), exit::FAILED, "FAILED"));
        assert!(text.contains(&format!("new because ./older {reason}")), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn a_failing_regression_case_is_known_only_if_the_older_build_fails_it_too() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    crate::nightly::write_failing_corpus(folder);
    let options = "handler-rejects --seeds 1 --corpus corpus --json";
    write_older_without(folder, NEW_BUG);
    let summary = stdout_json(&nightly(folder, options));
    assert_eq!(summary["verdict"], "PASSED", "{:#}", summary["failures"]);
    assert_eq!(only(&summary, "known_failures")["details"]["same_cause"], "1 regression case");

    write_older(folder, "true");
    let summary = stdout_json(&nightly(folder, options));
    assert_eq!((&summary["verdict"], &summary["parts"][0]["verdict"]), (&"FAILED".into(), &"FAILED".into()));
    assert!(only(&summary, "failures")["details"]["smallest_case"].is_string());
}

#[test]
#[ignore = "slow"]
fn a_failing_baseline_seed_is_counted_under_its_cause_and_can_be_known() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let scenario = stdout(&groundhog_in(folder, &["explain", "handler-rejects", "--file"]));
    let mut scenario: toml::Table = scenario.parse().unwrap();
    fs::write(folder.join("s.toml"), scenario.to_string()).unwrap();
    let update = "baseline update --scenario s.toml --baselines b --reason first";
    assert_exit(&groundhog_in(folder, &Vec::from_iter(update.split(' '))), exit::SUCCESS, "");
    // The scenario does not tolerate so many restarts.
    scenario.insert("crashes".to_owned(), toml::toml! { at_time = 8 }.into());
    fs::write(folder.join("s.toml"), scenario.to_string()).unwrap();

    for (script, verdict, list) in [
        (format!("exec '{THIS_BUILD}' \"$@\""), "INCOMPLETE", "known_failures"),
        ("true".to_owned(), "FAILED", "failures"),
    ] {
        write_older(folder, &script);
        let summary = stdout_json(&nightly(folder, "s.toml --seeds 2 --baselines b --json"));
        assert_eq!(summary["verdict"], verdict, "{:#}", summary["failures"]);
        let runs = only(&summary, list)["details"]["same_cause"].as_str().unwrap();
        assert!(runs.contains(" baseline seed"), "{runs}");
    }
}

#[test]
#[ignore = "slow"]
fn a_violation_that_an_edit_of_the_scenario_causes_is_new_only_with_a_history() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_older(folder, &format!("exec '{THIS_BUILD}' \"$@\""));
    let mut scenario: toml::Table =
        stdout(&groundhog_in(folder, &["explain", "handler-rejects", "--file"])).parse().unwrap();
    fs::write(folder.join("s.toml"), scenario.to_string()).unwrap();
    let options = "s.toml --seeds 2 --history history";
    assert_exit(&nightly(folder, options), exit::SUCCESS, "PASSED");
    // The scenario does not tolerate so many restarts.
    scenario.insert("crashes".to_owned(), toml::toml! { at_time = 8 }.into());
    fs::write(folder.join("s.toml"), scenario.to_string()).unwrap();
    assert_exit(&nightly(folder, options), exit::FAILED, "--accept registry/");
    let misspelt = nightly(folder, &format!("{options} --accept other"));
    assert_exit(&misspelt, exit::FAILED, "minimal case");
    assert!(stderr(&misspelt).contains("--accept other matches no failure"));

    let without_history = nightly(folder, "s.toml --seeds 2");
    assert_exit(&without_history, exit::INCOMPLETE, "hardly tested");
}
