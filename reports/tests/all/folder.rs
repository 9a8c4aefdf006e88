//! Tests of the files that a run or a campaign writes to its output folder.

use crate::samples::{of_run, scenario};
use groundhog_reports::{
    Exit, FORMAT, Failure, Mark, Part, Place, Report, ReportError, SequenceDiagram, Step, Totals, write,
};
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{NodeId, SimTime};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::path::PathBuf;
use std::time::Duration;

const REPEAT: &str = "groundhog replay out/crash-mid-batch-7/at-most-once.json";

fn failure(exit: Exit) -> Failure {
    let saw = "the result of <record & name> was returned before its batch was durable";
    Failure::new(exit, "streams/at-most-once", saw).detail("also violated", "commit/release").repeat(REPEAT)
}

fn write_run(
    folder: &Path,
    plan: &Plan,
    outcome: &Outcome,
    failures: &[Failure],
) -> Result<PathBuf, ReportError> {
    of_run(plan, outcome, failures, |report| write(folder, report, false))
}

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

fn summary(folder: &Path) -> Value {
    serde_json::from_str(&fs::read_to_string(folder.join("summary.json")).unwrap()).unwrap()
}

fn assert_self_contained(page: &str) {
    for reference in ["http:", "https:", "src=", "url(", "@import", "<script", "<link", "<iframe", "data:"] {
        assert!(!page.contains(reference), "the page has {reference}");
    }
    assert!(page.split("href=\"").skip(1).all(|link| link.starts_with('#')), "a link leads out of the page");
}

/// The targets of the table of contents, in order. Asserts that each exists exactly once.
fn contents(page: &str) -> Vec<&str> {
    let links = page.split("href=\"#").skip(1).map(|link| &link[..link.find('"').unwrap()]);
    let links: Vec<&str> = links.collect();
    for link in &links {
        assert_eq!(page.matches(&format!(" id=\"{link}\"")).count(), 1, "{link}");
    }
    assert!(links.len() >= 3, "{links:?}");
    links
}

#[test]
fn a_run_writes_its_report_summary_plan_and_histograms() {
    let folder = tempfile::tempdir().unwrap();
    let plan = crate::samples::plan("crash-mid-batch", 7);
    let outcome = crate::samples::failed(7);
    let page = write_run(folder.path(), &plan, &outcome, &[failure(Exit::Broken)]).unwrap();
    assert_eq!(page, folder.path().join("report.html"));
    let files =
        ["charts", "checkpoints.txt", "histograms", "junit.xml", "plan.json", "report.html", "summary.json"];
    assert_eq!(names(folder.path()), files);
    let histograms = names(&folder.path().join("histograms"));
    assert_eq!(histograms.iter().filter(|name| name.ends_with(".hgrm")).count(), 8);
    assert_eq!(histograms.len(), 9);

    let loaded: Plan = serde_json::from_slice(&fs::read(folder.path().join("plan.json")).unwrap()).unwrap();
    assert_eq!(loaded, plan);

    let summary = summary(folder.path());
    assert_eq!(summary["format"], FORMAT);
    assert_eq!((&summary["verdict"], &summary["exit_code"]), (&"FAILED".into(), &1.into()));
    assert_eq!(
        (&summary["failures"][0]["exit"], &summary["failures"][0]["repeat"]),
        (&"FAILED".into(), &REPEAT.into())
    );
    assert_eq!(summary["fingerprint"].as_str().unwrap().len(), 64);
    assert_eq!(summary["intended"], outcome.intended);
    assert_eq!(summary["invariants_broken"][1]["invariant"], "streams/at-most-once");
    assert_eq!(summary["invariants_broken"][1]["violations"], 2);
    assert_eq!(summary["violations_listed"].as_array().unwrap().len(), 3);
    let latencies = &summary["figures"]["latency"]["latency"];
    let application = &latencies["application"]["from_intended"];
    assert_eq!((application["samples"].as_u64(), &application["p50_ns"]), (Some(15), &Value::Null));
    assert!(latencies["control"]["from_intended"]["p99_9_ns"].is_u64());

    let table = fs::read_to_string(folder.path().join("histograms/latency-control.hgrm")).unwrap();
    assert!(table.contains(&format!("Total count    = {:12}]", 60_000)));
}

#[test]
fn every_number_of_a_summary_is_an_integer() {
    fn check(value: &Value, path: &str) {
        match value {
            Value::Number(number) => assert!(!number.is_f64(), "{path} is {number}"),
            Value::Array(items) => items.iter().for_each(|item| check(item, path)),
            Value::Object(fields) => {
                fields.iter().for_each(|(name, field)| check(field, &format!("{path}/{name}")));
            }
            _ => {}
        }
    }
    let folder = tempfile::tempdir().unwrap();
    write_run(folder.path(), &crate::samples::plan("a", 1), &crate::samples::held(1), &[]).unwrap();
    check(&summary(folder.path()), "");
}

#[test]
fn equal_outcomes_produce_identical_files() {
    let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    for folder in [&one, &two] {
        write_run(folder.path(), &crate::samples::plan("a", 3), &crate::samples::held(3), &[]).unwrap();
    }
    let charts = names(&one.path().join("charts")).into_iter().map(|name| format!("charts/{name}"));
    for name in names(one.path()).into_iter().chain(charts).filter(|name| one.path().join(name).is_file()) {
        let both = [&one, &two].map(|folder| fs::read(folder.path().join(&name)).unwrap());
        assert!(both[0] == both[1], "{name} differs");
    }
}

#[test]
fn the_html_report_starts_with_the_failure_and_is_self_contained() {
    let folder = tempfile::tempdir().unwrap();
    let mut plan = crate::samples::plan("crash-mid-batch", 7);
    plan.bugs = vec!["early-release".to_owned()];
    let outcome = crate::samples::failed(7);
    let failure = Failure { story: Some(story()), ..failure(Exit::Broken) };
    let page = write_run(folder.path(), &plan, &outcome, &[failure]).unwrap();
    let page = fs::read_to_string(page).unwrap();
    assert_self_contained(&page);
    let chapters = [
        "throughput-and-latency",
        "overview",
        "violated-invariants",
        "latency",
        "other-metrics-over-time",
        "limits",
        "counters",
        "batches--by-their-size",
        "attackers",
        "custody-refuses-mail",
        "tolerated-deviations",
        "coverage-points",
        "fault-log",
        "run-details",
    ];
    assert_eq!(contents(&page), chapters);
    let position = |text: &str| page.find(text).unwrap_or_else(|| panic!("{text} is missing"));
    assert!(position("FAILED") < position("A result is returned before its batch is durable."));
    assert!(position("streams/at-most-once") < position(REPEAT));
    assert!(
        position(REPEAT) < position("sends &lt;control#0&gt;") && position("has it twice") < position("<nav")
    );
    assert_eq!(
        page.matches("class=\"lives\"").count(),
        1 + story().steps.len(),
        "one slice of the diagram for the header and for each step"
    );
    assert!(page.contains("of &lt;record &amp; name&gt; was"), "the violation's text is escaped");
    assert!(page.contains("412 ms elapsed"), "real time is labelled as elapsed");
    let figures = page.matches("<svg role=\"img\"").count();
    assert_eq!(figures, 2 * 6, "two latency plots, three over time and the faults, each for two widths");
    assert_eq!(names(&folder.path().join("charts")).len(), 6, "each chart also has a file");
    for total in outcome.figures.values() {
        assert!(page.contains(total.title), "{} is missing", total.title);
    }
}

/// A diagram with a message, a crash and a violation.
fn story() -> SequenceDiagram {
    let [one, two] = [1, 2].map(NodeId);
    let places = [
        (Place::At(one, Mark::Plain), "sends <control#0>"),
        (Place::Between(one, two), "control#0"),
        (Place::At(two, Mark::Death), "power failure"),
        (Place::Across, "all faults have ended"),
        (Place::Broken("streams/at-most-once"), "node 2 has it twice"),
    ];
    let step = |(at, (place, words)): (usize, (Place, &str))| Step {
        at: SimTime::from_us(at as u64),
        place,
        words: words.to_owned(),
        down: BTreeSet::new(),
        passed: at as u64 / 4,
    };
    let steps = places.into_iter().enumerate().map(step).collect();
    SequenceDiagram {
        planned: vec!["node 1 sends".to_owned()],
        nodes: vec![one, two],
        steps,
        ..SequenceDiagram::default()
    }
}

#[test]
fn junit_has_a_case_for_each_pass_and_each_cause_of_failure() {
    let folder = tempfile::tempdir().unwrap();
    let failures = [
        failure(Exit::Broken),
        failure(Exit::Broken),
        Failure::new(Exit::Incomplete, "polls", "\u{1b}\u{ffff}many"),
    ];
    write_run(folder.path(), &crate::samples::plan("a", 7), &crate::samples::held(7), &failures).unwrap();
    let text = fs::read_to_string(folder.path().join("junit.xml")).unwrap();
    assert!(text.contains("<testsuites tests=\"4\" failures=\"2\" errors=\"1\" time=\"0.412\">"), "{text}");
    let cases = [
        "scenario\" name=\"a\" time=\"0.412\"",
        "name=\"streams/at-most-once\"",
        "name=\"streams/at-most-once-again\"",
        "name=\"polls\" time=\"0.000\"",
    ];
    assert!(cases.iter().all(|case| text.matches(case).count() == 1), "{text}");
    assert!(text.contains("<error message=\"  many\"") && text.contains(REPEAT), "{text}");
}

#[test]
fn an_empty_run_has_an_html_report() {
    let folder = tempfile::tempdir().unwrap();
    let plan = Plan { actions: Vec::new(), faults: Vec::new(), ..crate::samples::plan("empty", 1) };
    let outcome = Outcome {
        fault_spans: Vec::new(),
        figures: Default::default(),
        coverage: BTreeMap::new(),
        deviations: BTreeMap::new(),
        cut: Some(Cut::Polls { limit: 1_000_000, last: None }),
        ..crate::samples::held(1)
    };
    let failures = [Failure::new(Exit::Incomplete, "polls", "too many")];
    let page = write_run(folder.path(), &plan, &outcome, &failures).unwrap();
    let page = fs::read_to_string(page).unwrap();
    assert!(page.contains("INCOMPLETE") && page.contains("too many"));
    assert!(page.contains("No data."));
    assert_eq!(summary(folder.path())["verdict"], "INCOMPLETE");
    assert_eq!(
        names(folder.path()),
        ["checkpoints.txt", "junit.xml", "plan.json", "report.html", "summary.json"]
    );
}

#[test]
fn the_html_report_explains_a_missing_trace() {
    let folder = tempfile::tempdir().unwrap();
    let outcome = Outcome { events: 200_001, ..crate::samples::held(1) };
    let page = write_run(folder.path(), &crate::samples::plan("a", 1), &outcome, &[]).unwrap();
    assert!(fs::read_to_string(page).unwrap().contains("not written: the run has 200,001 events"));
}

#[test]
fn nothing_is_written_if_the_folder_cannot_be_created() {
    let root = tempfile::tempdir().unwrap();
    let blocker = root.path().join("out");
    fs::write(&blocker, "mine").unwrap();
    let refused =
        write_run(&blocker, &crate::samples::plan("a", 1), &crate::samples::held(1), &[]).unwrap_err();
    assert!(matches!(refused, ReportError::Folder { .. }), "{refused}");
    assert!(refused.to_string().contains("out"), "{refused}");
    assert_eq!(fs::read_to_string(&blocker).unwrap(), "mine");
    assert_eq!(names(root.path()), ["out"]);
}

#[test]
fn a_campaign_writes_its_verdicts_and_commands() {
    let folder = tempfile::tempdir().unwrap();
    let mut totals = Totals::new("crash-mid-batch");
    for seed in [9, 4, 7] {
        let outcome = if seed == 9 { crate::samples::held(seed) } else { crate::samples::failed(seed) };
        totals.add(Totals::of_run(&crate::samples::plan("crash-mid-batch", seed), &outcome, false));
    }
    let mut other = Totals::new("skewed/clocks");
    other.add(Totals::of_run(&crate::samples::plan("skewed/clocks", 1), &crate::samples::held(1), false));
    // Enough seeds for every coverage target to be at least 1.
    other.seeds = 1_000;
    other.passed = 1_000;
    other.coverage.remove("death/process/sender/directory-flush");
    let scenarios = [scenario(totals, BTreeMap::new()), scenario(other, crate::samples::coverage())];
    let campaign = Report {
        command: "groundhog run all --seeds 3",
        real: Duration::from_secs(2),
        scenarios: &scenarios,
        parts: &[Part { what: "regression cases", passed: 56, of: 57, verdict: Exit::Broken }],
        failures: &[failure(Exit::Broken)],
        exit: Exit::Broken,
        run: None,
        trace: None,
    };
    write(folder.path(), &campaign, false).unwrap();
    let page = fs::read_to_string(folder.path().join("report.html")).unwrap();
    assert_self_contained(&page);
    assert!(page.contains(REPEAT) && page.contains("regression cases"));
    assert!(page.contains("not reached"));
    assert_eq!(contents(&page), ["summary", "scenarios", "run-details"]);
    assert_eq!(page.matches("<details class=\"scenario\" id=").count(), 2, "each scenario is folded");
    assert!(page.contains("0 of 2 passed"));
    let summary = summary(folder.path());
    assert_eq!((&summary["verdict"], &summary["exit_code"]), (&"FAILED".into(), &1.into()));
    assert_eq!(
        (&summary["parts"][0]["passed"], &summary["parts"][0]["verdict"]),
        (&56.into(), &"FAILED".into())
    );
    assert_eq!(summary["scenarios"][0]["seeds_passed"], 1);
    assert_eq!(summary["scenarios"][0]["invariants_broken"][0]["first_seed"], 4);
    assert_eq!(summary["scenarios"][1]["verdict"], "FAILED");
    let missed = &summary["scenarios"][1]["coverage_missed"];
    assert_eq!(missed[0]["point"], "death/process/sender/directory-flush");
    let rates = summary["scenarios"][1]["point_rates"].as_array().unwrap();
    let rate = rates.iter().find(|rate| rate["point"] == missed[0]["point"]).unwrap();
    assert_eq!((&rate["standing"], &rate["due_in_1000_seeds"]), (&"unreached".into(), &50.into()));
    assert_eq!(summary["scenarios"][1]["coverage_not_judged"], Value::Null);
    assert!(folder.path().join("histograms/skewed-clocks-latency-e2e.hgrm").is_file());
}

#[test]
fn scenarios_whose_names_make_one_file_name_keep_their_own_files() {
    let folder = tempfile::tempdir().unwrap();
    let scenarios = ["a/b", "a-b"].map(|name| {
        let mut totals = Totals::new(name);
        totals.add(Totals::of_run(&crate::samples::plan(name, 1), &crate::samples::held(1), false));
        scenario(totals, BTreeMap::new())
    });
    let campaign = Report {
        command: "groundhog run all",
        real: Duration::ZERO,
        scenarios: &scenarios,
        parts: &[],
        failures: &[],
        exit: Exit::Passed,
        run: None,
        trace: None,
    };
    write(folder.path(), &campaign, false).unwrap();
    assert_eq!(names(&folder.path().join("histograms")).len(), 2 * 9);
    let page = fs::read_to_string(folder.path().join("report.html")).unwrap();
    assert!(page.contains("id=\"a-b\"") && page.contains("id=\"a-b-again\""), "each has its own anchor");
}
