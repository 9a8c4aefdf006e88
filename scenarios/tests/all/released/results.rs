//! Summaries, baselines, histories and shard folders.

use super::{Fixtures, LATER_RELEASES, assert_keeps};
use crate::common::{json, out};
use groundhog_reports::measured;
use serde_json::{Value, json};

#[test]
fn a_summary_and_the_baseline_made_from_it_agree() {
    for fixtures in LATER_RELEASES.map(Fixtures::of) {
        let baseline = measured(&fixtures.path("baselines")).expect("the baseline loads").remove(0);
        assert_eq!(Value::from(baseline.figures), fixtures.json("baselines/registry-full.json")["figures"]);
        let comparison = json(&fixtures.run("compare baselines merged --json", 0));
        assert_eq!(comparison["scenarios"][0]["differences"], json!([]));
    }
}

#[test]
fn current_runs_can_be_compared_with_released_results() {
    for fixtures in LATER_RELEASES.map(Fixtures::of) {
        let seeds = fixtures.json("baselines/registry-full.json")["figures"]["seeds"].clone();
        fixtures.run(&format!("run scenarios/registry-full.toml --seeds {seeds} --swarm --out campaign"), 0);
        fixtures.run("compare baselines campaign", 0);
        fixtures.run("compare merged campaign", 0);
        fixtures.run("run run/plan.json --out single", 0);
        fixtures.run("compare run single", 0);

        let current = fixtures.json("single/summary.json");
        for field in fixtures.json("run/summary.json").as_object().expect("an object").keys() {
            assert!(current.get(field).is_some(), "summaries no longer have `{field}`");
        }
    }
}

#[test]
fn shards_merge_to_the_totals_that_the_release_computed() {
    for fixtures in LATER_RELEASES.map(Fixtures::of) {
        let current = json(&fixtures.run("merge shard-2 shard-1 --json", 0));
        let mut released = fixtures.json("merged/summary.json");
        assert_keeps(&current["parts"], &released["parts"], "parts");
        // These depend on the coverage points of the version that merges, and are not stored in a shard.
        let totals = released["scenarios"][0].as_object_mut().expect("an object");
        totals.retain(|field, _| field != "point_rates" && field != "coverage_not_judged");
        assert_keeps(&current["scenarios"], &released["scenarios"], "scenarios");
    }
}

#[test]
fn a_failed_shard_keeps_its_failure_and_minimal_case() {
    for fixtures in LATER_RELEASES.map(Fixtures::of) {
        let merged = json(&fixtures.run("merge failed-shard --out today --json", 1));
        assert_eq!(merged["failures"][0]["what"], "registry/handled-once");
        let folders = fixtures.files("failed-shard");
        let run =
            folders.last().and_then(|folder| folder.strip_prefix("failed-shard/")).expect("a run's folder");
        let case = format!("{run}/handled-once.json");
        assert_eq!(fixtures.text(&format!("today/{case}")), fixtures.text(&format!("failed-shard/{case}")));
    }
}

#[test]
fn a_history_is_read_and_extended_by_a_run_of_a_released_seed_list() {
    for fixtures in LATER_RELEASES.map(Fixtures::of) {
        let overview = out(&fixtures.run("history history.jsonl", 0));
        assert!(overview.starts_with("2 night") && overview.contains("registry/handled-once"), "{overview}");

        let before = fixtures.text("history.jsonl");
        fixtures.run("nightly --list seed-list.json --out listed", 0);
        fixtures.run("merge listed --history history.jsonl", 0);
        let after = fixtures.text("history.jsonl");
        let added: Value =
            after.strip_prefix(&before).expect("old entries are kept").parse().expect("one entry");
        assert_eq!(added["next_seed"], 8);
    }
}
