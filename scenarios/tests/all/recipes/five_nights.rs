//! Every output of a night tells the same story, whatever has changed since the last good one.

use super::{FAILING, PASSING, run_recipe};
use crate::common::{assert_exit, exit, groundhog_in, history_verdicts, single_spaced, stdout};
use serde_json::Value;
use std::fs;
use std::path::Path;

const REQUIREMENT: &str = "undelivered==0";

fn write_scenario(folder: &Path, max_entries: u32) {
    let scenario = format!(
        "format = 1\nname = 'shop'\nprotection = 'registry'\nnodes = 2\ncrypto = 'keyed-hash'\nrequire = ['{REQUIREMENT}']\n\
         script = [{{ at_us = '1s', do = 'send', node = 0, to = 1, count = 30, every_us = '1ms' }}]\n\
         [registry]\nconnections = 2\nmax_entries = {max_entries}\n"
    );
    fs::write(folder.join("shop.toml"), scenario).unwrap();
}

/// Plays one night, and checks that all outputs give the scenario this verdict. Returns what cron would mail.
fn play(folder: &Path, variable: (&str, &str), exit_code: i32, scenario_verdict: &str) -> String {
    // The last good executable is this build, with all its injected bugs.
    let variables = [("MOCK_SCENARIO", "shop.toml"), ("MOCK_KNOWN", "1"), variable];
    let mail = single_spaced(&assert_exit(&run_recipe(folder, &["cron.sh", "."], &variables), exit_code, ""));
    let verdict = if exit_code == exit::SUCCESS { "PASSED" } else { "FAILED" };
    assert_eq!(mail.contains("new seeds FAILED"), verdict == "FAILED", "{mail}");
    let read = |file: &str| fs::read_to_string(folder.join(file)).unwrap();

    let summary: Value = read("out/nightly/summary.json").parse().unwrap();
    assert_eq!(summary["verdict"], verdict);
    let not_passed = 4 - summary["scenarios"][0]["seeds_passed"].as_u64().unwrap();
    assert_eq!(not_passed == 0, scenario_verdict == "PASSED");

    let html = read("out/nightly/report.html");
    let (_, headline) = html.split_once("class=\"verdict").unwrap();
    assert!(headline.split_once("</p>").unwrap().0.contains(verdict), "{headline}");
    assert_eq!(html.contains(">KNOWN<"), scenario_verdict == "KNOWN");

    let junit = read("out/nightly/junit.xml");
    assert_eq!(junit.contains("<failure "), verdict == "FAILED", "{junit}");
    assert_eq!(junit.contains("<skipped "), scenario_verdict == "KNOWN", "{junit}");
    assert_eq!(junit.contains(" name=\"shop\""), scenario_verdict == "PASSED", "{junit}");

    let entry: Value = read("history.jsonl").lines().last().unwrap().parse().unwrap();
    assert_eq!(entry["scenarios"]["shop"]["failed"], not_passed);
    assert_eq!(history_verdicts(folder).last().unwrap(), verdict);
    mail
}

#[test]
#[ignore = "slow"]
fn an_edited_limit_fails_until_it_is_accepted_and_a_bug_fails_again() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write_scenario(folder, 100);
    play(folder, PASSING, exit::SUCCESS, "PASSED");
    write_scenario(folder, 20);
    for _ in 0..2 {
        let mail = play(folder, PASSING, exit::METRIC_MISSED, "FAILED");
        assert!(mail.contains("--accept undelivered==0"), "{mail}");
    }
    play(folder, ("ACCEPT", REQUIREMENT), exit::SUCCESS, "KNOWN");
    let mail = play(folder, FAILING, exit::FAILED, "FAILED");
    assert!(mail.contains("FAILED registry/handled-once"), "{mail}");
    // The acceptance outlasts its night.
    play(folder, PASSING, exit::SUCCESS, "KNOWN");

    // The night with the bug has no value, because a violation distorts it.
    let trend = stdout(&groundhog_in(folder, &["history", "history.jsonl", "shop", REQUIREMENT]));
    let values = Vec::from_iter(trend.lines().skip(2).filter_map(|row| row.split(' ').next_back()));
    assert_eq!(values, ["0", "10", "10", "10", "10"], "{trend}");
}

#[test]
#[ignore = "slow"]
fn an_accepted_edit_passes_later_nights_although_it_exceeds_a_baseline() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let night = |accept: &str, code: i32, expected: &str| {
        let variables =
            [("MOCK_SCENARIO", "shop.toml"), ("MOCK_KNOWN", "1"), ("BASELINES", "base"), ("ACCEPT", accept)];
        assert_exit(&run_recipe(folder, &["cron.sh", "."], &variables), code, expected);
    };
    write_scenario(folder, 100);
    groundhog_in(
        folder,
        &["baseline", "update", "--scenario", "shop.toml", "--baselines", "base", "--reason", "new"],
    );
    night("", exit::SUCCESS, "");
    write_scenario(folder, 20);
    night("", exit::METRIC_MISSED, "'undelivered==0;slowdown'");
    night("undelivered==0;slowdown", exit::SUCCESS, "");
    night("", exit::SUCCESS, "");
    write_scenario(folder, 10);
    night("", exit::METRIC_MISSED, "slowdown");
}
