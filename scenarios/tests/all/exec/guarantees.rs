//! Under the guarantee that a scenario states, an external program's bug fails and its fix passes.
//!
//! The program is `cache.py`, an in-memory replay cache. `exec.parameter` is the size of its window, and its
//! arguments turn on expiry, renewal and challenges.

use super::Project;
use crate::common::exit;

const RUN: &str = "exec --scenario design.toml --seeds 2 --no-shrink";

/// A project with `cache.py`, and a two-node scenario `design.toml` that has these additional lines.
fn project(scenario_lines: &[&str]) -> Project {
    let project = Project::new();
    let scenario = format!("format = 1\nname = 'design'\nnodes = 2\n{}\n", scenario_lines.join("\n"));
    std::fs::write(project.path("design.toml"), scenario).unwrap();
    std::fs::write(project.path("cache.py"), include_str!("cache.py")).unwrap();
    project
}

#[test]
#[ignore = "needs strace and python3"]
fn a_window_is_sized_for_its_link() {
    // With 50 ms of jitter and a message every 0.1 ms, a packet can be overtaken by all 299 others. A window
    // of 129 then refuses more than the permitted 1 %.
    let project = project(&[
        "links = { ordered_per_mille = 0, jitter_us = 50_000 }",
        "load = { bursts = 1, after_quiesce_bursts = 0, messages = 300, every_us = 100 }",
        "guarantee.max_refused_percent = 1",
    ]);
    project.assert_run(
        &format!("{RUN} --set exec.parameter=129 -- python3 cache.py"),
        exit::FAILED,
        "program/refusal-bound",
    );
    project.assert_run(
        &format!("{RUN} --set exec.parameter=512 -- python3 cache.py"),
        exit::SUCCESS,
        "PASSED",
    );
    project.assert_run(
        "size design.toml --vary exec.parameter=129..512 --precision 25 --confirm-seeds 0 -- python3 cache.py",
        exit::SUCCESS,
        "The lowest exec.parameter that meets refused-new<=1%",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn a_duplicate_must_renew_its_entry() {
    let project =
        project(&["load.messages = 1", "guarantee = { horizon_ms = 60_000, horizon_from = 'last-seen' }"]);
    project.assert_run(
        &format!("{RUN} -- python3 cache.py expires"),
        exit::FAILED,
        "that a duplicate renewed",
    );
    project.assert_run(&format!("{RUN} -- python3 cache.py expires renews"), exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_window_that_is_lost_at_reboot_needs_a_challenge() {
    let project =
        project(&["load.messages = 2", "crashes.at_time = 3", "guarantee.new_packets = 'challenge'"]);
    project.assert_run(&format!("{RUN} -- python3 cache.py"), exit::FAILED, "program/acted-once");
    project.assert_run(&format!("{RUN} -- python3 cache.py challenges"), exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_cache_may_forget_at_a_restart_if_its_guarantee_says_so() {
    let project = project(&["load.messages = 2", "crashes.at_time = 3"]);
    let setting = "guarantee.restarts=forget";
    project.assert_run(&format!("{RUN} -- python3 cache.py"), exit::FAILED, setting);
    project.assert_run(&format!("{RUN} --set {setting} -- python3 cache.py"), exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn advice_does_not_hide_lost_writes() {
    let project = project(&["load.messages = 2", "crashes.at_time = 3", "crashes.power_per_mille = 1000"]);
    let shrunk = RUN.replace("--no-shrink", "");
    let run = format!("{shrunk} -- python3 cache.py saves-last");
    let text = project.assert_run(&run, exit::FAILED, "the program writes after its answer");
    assert!(!text.contains("restarts=forget"), "{text}");
    let run = format!("{RUN} --set guarantee.restarts=forget -- python3 cache.py locks");
    let text = project.assert_run(&run, exit::FAILED, "had lost writes");
    assert!(!text.contains("expected_refusals"), "{text}");
}
