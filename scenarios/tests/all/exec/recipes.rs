//! Runs each recipe of the manual against `receiver.py`, which lists its bugs.

use super::Project;
use crate::common::exit;

const PAGE: &str = include_str!("../../../../docs/http.md");

const SCENARIO: &str = "format = 1\nname = 'few'\nnodes = 3\ntime = { chaos_ms = 40, settle_ms = 100 }\n\
    links = { hubs = 1, spokes = 1, chords = 0 }\nattacks = { final_replays = 8, forgeries = 12, retries = 4 }\n\
    load = { bursts = 6, after_quiesce_bursts = 1, messages = 3, every_us = 2000 }\n";

/// A word of each heading, a bug that its recipe finds, and the invariant that the bug violates.
const RECIPES: [(&str, &str, &str); 8] = [
    ("Stripe", "forgets", "program/acted-once"),
    ("GitHub", "header-id", "program/acted-once"),
    ("Slack", "slow", "exec/acknowledged"),
    ("Shopify", "header-id", "program/acted-once"),
    ("Standard", "optional", "program/authentic"),
    ("Idempotency", "any-caller", "exec/not-lost"),
    ("object", "latest-only", "program/acted-once"),
    ("link", "never-spent", "program/acted-once"),
];

/// Runs the recipe whose heading contains `word`, and returns the output.
#[track_caller]
fn assert_recipe(word: &str, options: &str, bug: &str, code: i32, expected: &str) -> String {
    let has_word = |section: &&str| section.lines().next().unwrap().contains(word);
    let section = PAGE.split("\n### ").skip(1).find(has_word).unwrap();
    let recipe = section.split("```").nth(1).unwrap().strip_prefix("toml").unwrap();
    let project = Project::new()
        .with_file("few.toml", SCENARIO)
        .with_file("hook.toml", &format!("acted = {{ command = 'cat charges' }}{recipe}"))
        .with_file("receiver.py", include_str!("receiver.py"));
    // By default, the seeds stop at the first failure.
    let seeds = if code == exit::SUCCESS { "--seed 0" } else { "--jobs 1" };
    let service = format!("--http hook.toml -- python3 receiver.py {{listen}} {} {bug}", word.to_lowercase());
    project.assert_run(
        &format!("exec --scenario few.toml {seeds} --no-shrink {options} {service}"),
        code,
        expected,
    )
}

#[test]
#[ignore = "needs strace and python3"]
fn every_recipe_passes_a_correct_receiver_and_fails_a_faulty_one() {
    assert_eq!(PAGE.matches("\n### ").count(), RECIPES.len());
    for (word, bug, invariant) in RECIPES {
        assert_recipe(word, "", "", exit::SUCCESS, "PASSED");
        assert_recipe(word, "", bug, exit::FAILED, &format!("FAILED {invariant}"));
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_request_that_hangs_is_retried_after_the_timeout() {
    assert_recipe("Slack", "--set attacks.retries=0", "hangs-once", exit::SUCCESS, "got no answer within");
}

#[test]
#[ignore = "needs strace and python3"]
fn events_that_are_never_retried_are_counted() {
    let crashes = "--set crashes.at_time=4 --set crashes.down_us=20ms";
    assert_recipe("GitHub", crashes, "", exit::SUCCESS, "redeliveries");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_request_does_not_age_while_it_waits_for_its_turn() {
    let options =
        "--set load.bursts=1 --set load.messages=60 --set attacks.forgeries=0 --set attacks.retries=0";
    let text = assert_recipe("Stripe", options, "takes-25s", exit::SUCCESS, "PASSED");
    assert!(!text.contains("status-400"), "{text}");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_retry_can_repeat_a_header_line() {
    assert_recipe("Idempotency", "", "joins-lines", exit::FAILED, "a retry repeated a header line");
}
