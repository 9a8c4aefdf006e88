//! Files of the first release, which are migrated when they are read.

use super::{FIRST_RELEASE, Fixtures};
use crate::common::{err, json, out};
use groundhog_reports::measured;
use groundhog_sim::plan::Plan;
use serde_json::{Value, json};
use std::fs;

/// Every number in a document, sorted.
fn numbers(value: &Value) -> Vec<String> {
    let mut found: Vec<String> = match value {
        Value::Object(fields) => fields.values().flat_map(numbers).collect(),
        Value::Array(items) => items.iter().flat_map(numbers).collect(),
        Value::Number(number) => vec![number.to_string()],
        _ => Vec::new(),
    };
    found.sort();
    found
}

#[test]
fn migrated_plans_keep_every_number() {
    let fixtures = Fixtures::of(FIRST_RELEASE);
    let files = [fixtures.files("plans"), fixtures.files("corpus")].concat();
    for file in files.iter().filter(|file| file.ends_with(".json")) {
        let plan = Plan::from_json(&fixtures.text(file)).unwrap_or_else(|error| panic!("{file}: {error}"));
        assert_eq!(numbers(&json!(Plan { format: 1, ..plan })), numbers(&fixtures.json(file)), "{file}");
    }
}

#[test]
fn a_mistake_in_an_old_plan_is_reported() {
    let text = Fixtures::of(FIRST_RELEASE).text("corpus/no-custody.json");
    for (correct, wrong, named) in [
        ("\"send\"", "\"sned\"", "sned"),
        ("\"copies\"", "\"kopies\"", "kopies"),
        ("\"limits\"", "\"bugs\": [], \"limits\"", "flaws"),
        ("{\"step\": {", "{\"stop\": {", "`at`"),
    ] {
        let error = Plan::from_json(&text.replace(correct, wrong)).expect_err(wrong).to_string();
        assert!(error.contains(named), "{error}");
    }
}

#[test]
fn every_regression_case_holds_and_fails_with_its_injected_bug() {
    let fixtures = Fixtures::of(FIRST_RELEASE);
    // The prefix tells these cases from the built-in ones.
    let mut names = Vec::new();
    let mut with_bug = 0;
    for file in fixtures.files("corpus") {
        let renamed = file.replace("corpus/", "old-");
        if let Some(name) = renamed.strip_suffix(".json") {
            names.push(name.to_owned());
            with_bug += Plan::from_json(&fixtures.text(&file)).expect("it loads").bugs.len();
        }
        fs::rename(fixtures.path(&file), fixtures.path("corpus").join(renamed)).expect("renamed");
    }
    assert_eq!(with_bug, 52);
    let report = out(&fixtures.run(&format!("corpus {} --corpus corpus", names.join(" ")), 0));
    assert!(report.contains("57 of 57"), "{report}");
}

#[test]
fn side_files_supply_the_invariant_date_and_reason() {
    let fixtures = Fixtures::of(FIRST_RELEASE);
    let case = json(&fixtures.run("plan corpus/no-custody.json", 0));
    assert_eq!(case["shows"], "streams/mail");
    let reason = "The smallest case that shows the flaw no-custody.";
    assert_eq!(case["regression"], json!({ "added": "2026-12-01", "reason": reason }));
    assert_eq!(json(&fixtures.run("plan minimal/shrunk-streams-lease.json", 0))["shows"], "streams/lease");

    fs::write(fixtures.path("corpus/no-custody.toml"), "format = 1").expect("written");
    let error = err(&fixtures.run("corpus list --corpus corpus", 2));
    assert!(error.contains("no-custody.toml") && error.contains("`law`"), "{error}");
}

#[test]
fn old_section_names_mean_the_same_as_the_new_ones() {
    let fixtures = Fixtures::of(FIRST_RELEASE);
    let files = fixtures.files("scenarios");
    assert_eq!(files.len(), 23);
    for file in files {
        let current =
            fixtures.text(&file).replace("[engines]", "[config]").replace("[limits]", "[deviations]");
        fs::write(fixtures.path("current.toml"), current).expect("written");
        assert!(
            fixtures.run(&format!("plan {file}"), 0).stdout == fixtures.run("plan current.toml", 0).stdout,
            "{file}"
        );
    }
    let plan = json(&fixtures.run("plan two-allocators --set engines.stream_capacity=777", 0));
    assert_eq!(plan["config"]["stream_capacity"], 777);

    let both = "format = 1\nname = 'x'\nnodes = 2\nengines.slots = 8\nconfig.slots = 9";
    fs::write(fixtures.path("both.toml"), both).expect("written");
    assert!(err(&fixtures.run("plan both.toml", 2)).contains("config.slots: this key is set twice"));
}

#[test]
fn summaries_load_under_the_current_metric_names() {
    let fixtures = Fixtures::of(FIRST_RELEASE);
    for (folder, metric, old_path) in [
        ("run", "latency control max_ns", "/latency/0/max_ns"),
        ("run", "latency control uncorrected max_ns", "/latency/1/max_ns"),
        ("run", "mail-in-custody most", "/bounds/1/most"),
        ("run", "verdicts replay", "/verdicts/replay"),
        ("run", "batches 1", "/batch_sizes/0/batches"),
        ("campaign", "seeds_passed", "/scenarios/0/seeds_held"),
        ("campaign", "coverage window/late", "/scenarios/0/marks/window~1late"),
        ("flood", "attackers 5 streams opened", "/floods/0/streams_taken"),
    ] {
        let metrics = measured(&fixtures.path(folder)).expect("it loads").remove(0).figures;
        let summary = fixtures.json(&format!("{folder}/summary.json"));
        assert_eq!(metrics.get(metric), Some(summary.pointer(old_path).expect(old_path)), "{metric}");
    }
    fixtures.run("run scenarios/custody-churn.toml --set nodes=3 --seeds 3 --out today", 0);
    // These seeds now generate other crashes, and deliver too few messages for the scenario's latency threshold.
    let comparison = json(&fixtures.run("compare campaign today --json", 3));
    assert_eq!(comparison["scenarios"][0]["same_seeds"], true);
    assert_eq!(comparison["scenarios"][0]["first_seed"], Value::Null, "format 1 has no fingerprints");
}

#[test]
fn an_output_folder_is_reused_unless_it_holds_other_files() {
    let fixtures = Fixtures::of(FIRST_RELEASE);
    let summary = fixtures.text("run/summary.json");
    fs::write(fixtures.path("run/notes.txt"), "mine").expect("written");
    fixtures.run("run plans/group-commit.json --out run", 2);
    fs::remove_file(fixtures.path("run/notes.txt")).expect("removed");
    fixtures.run("run plans/group-commit.json --out run", 0);
    assert_eq!(fixtures.text("run/earlier/unknown/summary.json"), summary);
}
