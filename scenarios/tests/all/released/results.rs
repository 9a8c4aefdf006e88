//! Results of earlier releases can still be compared, merged and extended: summaries, baselines, histories
//! and the output folders of nightly shards.
//!
//! Among each release's files, `run/` is the output of one run, `shard-1/` and `shard-2/` are the shards of a
//! nightly run, `merged/` is their merge, and `baselines/` was made from that.

use super::{
    ELEVENTH_RELEASE, FOURTEENTH_RELEASE, FOURTH_RELEASE, Fixtures, LATER_RELEASES, NINTH_RELEASE,
    TENTH_RELEASE, TWELFTH_RELEASE, assert_keeps,
};
use crate::common::{exit, stdout, stdout_json};
use groundhog_reports::measured;
use serde_json::{Value, json};

#[test]
fn a_summary_and_the_baseline_made_from_it_agree() {
    for fixtures in LATER_RELEASES.map(Fixtures::copy_of) {
        // `measured` loads the metrics (`figures`) of each scenario in a folder.
        let baseline = measured(&fixtures.path("baselines")).expect("the baseline loads").remove(0);
        assert_eq!(Value::from(baseline.figures), fixtures.json("baselines/registry-full.json")["figures"]);
        let comparison = stdout_json(&fixtures.run("compare baselines merged --json", exit::SUCCESS));
        assert_eq!(comparison["scenarios"][0]["differences"], json!([]));
    }
}

#[test]
fn current_runs_can_be_compared_with_released_results() {
    for fixtures in LATER_RELEASES.map(Fixtures::copy_of) {
        let seeds = fixtures.json("baselines/registry-full.json")["figures"]["seeds"].clone();
        fixtures.run(
            &format!("run scenarios/registry-full.toml --seeds {seeds} --swarm --out campaign"),
            exit::SUCCESS,
        );
        fixtures.run("compare baselines campaign", exit::SUCCESS);
        fixtures.run("compare merged campaign", exit::SUCCESS);
        fixtures.run("run run/plan.json --out single", exit::SUCCESS);
        fixtures.run("compare run single", exit::SUCCESS);

        let current = fixtures.json("single/summary.json");
        for field in fixtures.json("run/summary.json").as_object().expect("an object").keys() {
            assert!(current.get(field).is_some(), "summaries no longer have `{field}`");
        }
    }
}

#[test]
fn a_script_still_meets_its_baseline_with_noise() {
    let check = "baseline check scenarios/script.toml --baselines baselines";
    Fixtures::copy_of(NINTH_RELEASE).run(check, exit::SUCCESS);
}

#[test]
fn repeated_entries_give_the_same_messages_in_the_same_columns() {
    let fixtures = Fixtures::copy_of(TENTH_RELEASE);
    fixtures.run("run scenarios/repeats.toml --out today", exit::SUCCESS);
    let [released, current] = ["messages.csv", "today/messages.csv"].map(|file| fixtures.text(file));
    assert!(current.starts_with(released.lines().next().expect("a header")), "{current}");
    // The columns up to the outcome do not depend on the engine's speed.
    let offers =
        |text: &str| Vec::from_iter(text.lines().map(|row| Vec::from_iter(row.split(',').take(5)).join(",")));
    assert_eq!(offers(&current), offers(&released));
}

#[test]
fn the_table_of_limits_keeps_its_fields_and_its_peaks() {
    let fixtures = Fixtures::copy_of(ELEVENTH_RELEASE);
    let mut released = fixtures.json("size-limits.json");
    // Each of the log's six receiver records now has an issue time of six bytes.
    let mut limits = released["limits"].as_array_mut().expect("a list").iter_mut();
    let budget =
        limits.find(|limit| limit["key"] == "config.store_budget_bytes").expect("the store's budget");
    budget["peak"] = (budget["peak"].as_u64().expect("a number") + 6 * 6).into();
    // This is the changelog's step for keeping a scenario's disk.
    let line = "size scenarios/log.toml --json --jobs 1 --set machines.block_bytes=512";
    let current = stdout_json(&fixtures.run(line, exit::SUCCESS));
    // The other fields are advice, which may improve.
    let assert_keeps_fields = |current: &Value, released: &Value, pinned: &[&str]| {
        for (name, value) in released.as_object().expect("an object") {
            let field = current.get(name).unwrap_or_else(|| panic!("no `{name}` in {current}"));
            assert!(field == value || !pinned.contains(&name.as_str()), "{name} was {value}: {current}");
        }
    };
    assert_keeps_fields(&current, &released, &["format", "kind", "verdict", "exit_code", "question"]);
    let limits = current["limits"].as_array().expect("a list");
    for released in released["limits"].as_array().expect("a list") {
        let limit = limits.iter().find(|limit| limit["key"] == released["key"]);
        assert_keeps_fields(
            limit.unwrap_or_else(|| panic!("{released} is missing")),
            released,
            &["present", "peak"],
        );
    }
}

#[test]
fn shards_merge_to_the_totals_that_the_release_computed() {
    for fixtures in LATER_RELEASES.map(Fixtures::copy_of) {
        let current = stdout_json(&fixtures.run("merge shard-2 shard-1 --json", exit::SUCCESS));
        let mut released = fixtures.json("merged/summary.json");
        assert_keeps(&current["parts"], &released["parts"], "parts");
        // These depend on the coverage points of the version that merges, and are not stored in a shard.
        let totals = released["scenarios"][0].as_object_mut().expect("an object");
        totals.retain(|field, _| field != "point_rates" && field != "coverage_not_judged");
        assert_keeps(&current["scenarios"], &released["scenarios"], "scenarios");
    }
}

#[test]
fn a_shard_keeps_the_settings_that_its_runs_did_not_apply() {
    let fixtures = Fixtures::copy_of(FOURTH_RELEASE);
    let merged = stdout_json(&fixtures.run("merge adjusted-shard --json", exit::SUCCESS));
    let released = fixtures.json("adjusted-shard/summary.json");
    assert_eq!(merged["scenarios"][0]["adjusted"][0]["key"], "network.delay_us");
    assert_keeps(&merged["scenarios"][0]["adjusted"], &released["scenarios"][0]["adjusted"], "adjusted");
}

#[test]
fn a_failed_shard_keeps_its_failure_and_minimal_case() {
    for fixtures in LATER_RELEASES.map(Fixtures::copy_of) {
        let merged = stdout_json(&fixtures.run("merge failed-shard --out today --json", exit::FAILED));
        assert_eq!(merged["failures"][0]["what"], "registry/handled-once");
        // The folder of the failing run sorts last.
        let entries = fixtures.files("failed-shard");
        let run_folder =
            entries.last().and_then(|folder| folder.strip_prefix("failed-shard/")).expect("a run's folder");
        let case = format!("{run_folder}/handled-once.json");
        assert_eq!(fixtures.text(&format!("today/{case}")), fixtures.text(&format!("failed-shard/{case}")));
    }
}

#[test]
fn a_known_failure_stays_known_in_a_shard_and_in_a_history() {
    let fixtures = Fixtures::copy_of(TWELFTH_RELEASE);
    let merge = "merge known-shard --history history.jsonl --out today --json";
    let known = &stdout_json(&fixtures.run(merge, exit::SUCCESS))["known_failures"][0];
    assert_eq!(known["details"]["same_cause"], "2 new seeds, 1 random run");
    assert_eq!(known["details"]["known_since"], "2027-01-04, a103f096");
    fixtures.run("replay today/known-handler-rejects-0/handled-once.json", exit::FAILED);
}

#[test]
fn a_history_is_read_and_extended_by_a_run_of_a_released_seed_list() {
    for fixtures in LATER_RELEASES.map(Fixtures::copy_of) {
        let overview = stdout(&fixtures.run("history history.jsonl", exit::SUCCESS));
        assert!(overview.starts_with("2 night") && overview.contains("registry/handled-once"), "{overview}");

        let before = fixtures.text("history.jsonl");
        fixtures.run("nightly --list seed-list.json --out listed", exit::SUCCESS);
        fixtures.run("merge listed --history history.jsonl", exit::SUCCESS);
        let after = fixtures.text("history.jsonl");
        let added: Value =
            after.strip_prefix(&before).expect("old entries are kept").parse().expect("one entry");
        // This is the seed after the last one in the released list.
        assert_eq!(added["next_seed"], 8);
    }
}

#[test]
fn a_shard_a_baseline_and_a_history_with_stages_and_scenario_files_are_used() {
    let fixtures = Fixtures::copy_of(FOURTEENTH_RELEASE);
    let merged = stdout_json(&fixtures.run("merge shard --json", exit::SUCCESS));
    assert_keeps(&merged["parts"], &fixtures.json("shard/summary.json")["parts"], "parts");
    let baseline = measured(&fixtures.path("baselines")).expect("the baseline loads").remove(0);
    assert_eq!(Value::from(baseline.figures), fixtures.json("baselines/crash.json")["figures"]);

    fixtures.run("nightly --list seed-list.json --out listed", exit::SUCCESS);
    fixtures.run("merge listed --history history.jsonl", exit::SUCCESS);
    let overview = stdout(&fixtures.run("history history.jsonl", exit::SUCCESS));
    assert!(overview.starts_with("2 nightly runs"), "{overview}");
}
