//! Plans, regression cases, scenarios and summaries of the first release (format 1) are migrated when they
//! are read.
//!
//! That release had other names for many fields: `flaws` for injected bugs, `law` for an invariant and
//! `limits` for tolerated deviations. A case's invariant and reason were in a TOML side file next to its
//! plan.

use super::{FIRST_RELEASE, Fixtures};
use crate::common::{exit, stderr, stdout, stdout_json};
use groundhog_reports::measured;
use groundhog_sim::plan::Plan;
use serde_json::{Value, json};
use std::fs;

/// Every number in a document, sorted.
fn numbers(value: &Value) -> Vec<String> {
    let mut all_numbers: Vec<String> = match value {
        Value::Object(fields) => fields.values().flat_map(numbers).collect(),
        Value::Array(items) => items.iter().flat_map(numbers).collect(),
        Value::Number(number) => vec![number.to_string()],
        _ => Vec::new(),
    };
    all_numbers.sort();
    all_numbers
}

#[test]
fn migrated_plans_keep_every_number() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    let files = [fixtures.files("plans"), fixtures.files("corpus")].concat();
    for file in files.iter().filter(|file| file.ends_with(".json")) {
        let plan = Plan::from_json(&fixtures.text(file)).unwrap_or_else(|error| panic!("{file}: {error}"));
        // The migration renames fields, so only the numbers are compared, with the format's version set back.
        let migrated = json!(Plan { format: 1, ..plan });
        assert_eq!(numbers(&migrated), numbers(&fixtures.json(file)), "{file}");
    }
}

#[test]
fn a_mistake_in_an_old_plan_is_reported() {
    let text = Fixtures::copy_of(FIRST_RELEASE).text("corpus/no-custody.json");
    for (correct, wrong, expected_in_error) in [
        ("\"send\"", "\"sned\"", "sned"),
        ("\"copies\"", "\"kopies\"", "kopies"),
        ("\"limits\"", "\"bugs\": [], \"limits\"", "flaws"),
        ("{\"step\": {", "{\"stop\": {", "`at`"),
    ] {
        let error = Plan::from_json(&text.replace(correct, wrong)).expect_err(wrong).to_string();
        assert!(error.contains(expected_in_error), "{error}");
    }
}

#[test]
#[ignore = "slow"]
fn every_regression_case_holds_and_fails_with_its_injected_bug() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    // The prefix `old-` distinguishes these cases from the built-in ones.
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
    // The release had 57 cases, of which 52 have an injected bug.
    assert_eq!(with_bug, 52);
    let report = stdout(&fixtures.run(&format!("corpus {} --corpus corpus", names.join(" ")), exit::SUCCESS));
    assert!(report.contains("57 of 57"), "{report}");
}

#[test]
fn side_files_supply_the_invariant_date_and_reason() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    let case = stdout_json(&fixtures.run("plan corpus/no-custody.json", exit::SUCCESS));
    assert_eq!(case["shows"], "streams/mail");
    let reason = "The smallest case that shows the flaw no-custody.";
    assert_eq!(case["regression"], json!({ "added": "2026-12-01", "reason": reason }));
    assert_eq!(
        stdout_json(&fixtures.run("plan minimal/shrunk-streams-lease.json", exit::SUCCESS))["shows"],
        "streams/lease"
    );

    fs::write(fixtures.path("corpus/no-custody.toml"), "format = 1").expect("written");
    let error = stderr(&fixtures.run("corpus list --corpus corpus", exit::ERROR));
    assert!(error.contains("no-custody.toml") && error.contains("`law`"), "{error}");
}

#[test]
#[ignore = "slow"]
fn old_section_names_mean_the_same_as_the_new_ones() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    let files = fixtures.files("scenarios");
    assert_eq!(files.len(), 23);
    for file in files {
        let current =
            fixtures.text(&file).replace("[engines]", "[config]").replace("[limits]", "[deviations]");
        fs::write(fixtures.path("current.toml"), current).expect("written");
        // The load is in neither section, and a week of it takes seconds to generate.
        let plan =
            |file: &str| fixtures.run(&format!("plan {file} --set load.bursts=20"), exit::SUCCESS).stdout;
        assert!(plan(&file) == plan("current.toml"), "{file}");
    }
    let plan =
        stdout_json(&fixtures.run("plan two-allocators --set engines.stream_capacity=777", exit::SUCCESS));
    assert_eq!(plan["config"]["stream_capacity"], 777);

    // A key may not be set under both names of its section.
    let both = "format = 1\nname = 'x'\nnodes = 2\nengines.slots = 8\nconfig.slots = 9";
    fs::write(fixtures.path("both.toml"), both).expect("written");
    assert!(
        stderr(&fixtures.run("plan both.toml", exit::ERROR)).contains("config.slots: this key is set twice")
    );
}

#[test]
fn summaries_load_under_the_current_metric_names() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    // Each row has a result folder, a metric's current name, and the JSON pointer to it in the old summary.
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
        let scenario_results = measured(&fixtures.path(folder)).expect("the summary loads").remove(0);
        let metrics = scenario_results.figures;
        let summary = fixtures.json(&format!("{folder}/summary.json"));
        assert_eq!(metrics.get(metric), Some(summary.pointer(old_path).expect(old_path)), "{metric}");
    }
    fixtures.run("run scenarios/custody-churn.toml --set nodes=3 --seeds 3 --out today", exit::SUCCESS);
    // These seeds now generate other crashes, and deliver too few messages for the scenario's latency
    // threshold.
    let comparison = stdout_json(&fixtures.run("compare campaign today --json", exit::INCOMPLETE));
    assert_eq!(comparison["scenarios"][0]["same_seeds"], true);
    assert_eq!(comparison["scenarios"][0]["first_seed"], Value::Null, "format 1 has no fingerprints");
}

#[test]
fn an_output_folder_is_reused_unless_it_holds_other_files() {
    let fixtures = Fixtures::copy_of(FIRST_RELEASE);
    let summary = fixtures.text("run/summary.json");
    fs::write(fixtures.path("run/notes.txt"), "mine").expect("written");
    fixtures.run("run plans/group-commit.json --out run", exit::ERROR);
    fs::remove_file(fixtures.path("run/notes.txt")).expect("removed");
    fixtures.run("run plans/group-commit.json --out run", exit::SUCCESS);
    assert_eq!(fixtures.text("run/earlier/unknown/summary.json"), summary);
}
