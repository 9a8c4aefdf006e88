//! Tests of the files that a run or a campaign writes to its output folder.

use crate::samples::{
    coverage_targets, failing_outcome, passing_outcome, run_totals, sample_plan, scenario_facts,
    with_run_report, write_final,
};
use groundhog_core::latency::Latency;
use groundhog_reports::sequence_diagram::{Mark, Place, SequenceDiagram, Step};
use groundhog_reports::{Exit, FORMAT, Failure, Part, Report, ReportError, Totals};
use groundhog_sim::figures::{Figure, Shape};
use groundhog_sim::metrics::THROUGHPUT;
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{NodeId, SimTime};
use serde_json::Value;
use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::path::PathBuf;
use std::time::Duration;

const REPEAT_COMMAND: &str = "groundhog replay out/crash-mid-batch-7/at-most-once.json";

fn failure(exit: Exit) -> Failure {
    let description = "the result of <record & name> was returned before its batch was durable";
    Failure::new(exit, "streams/at-most-once", description)
        .detail("also violated", "commit/release")
        .repeat(REPEAT_COMMAND)
}

fn write_run(
    folder: &Path,
    plan: &Plan,
    outcome: &Outcome,
    failures: &[Failure],
) -> Result<PathBuf, ReportError> {
    with_run_report(plan, outcome, failures, |report| write_final(folder, report))
}

fn file_names(folder: &Path) -> Vec<String> {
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
fn table_of_contents(page: &str) -> Vec<&str> {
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
    let plan = sample_plan("crash-mid-batch", 7);
    let outcome = failing_outcome(7);
    let page = write_run(folder.path(), &plan, &outcome, &[failure(Exit::Broken)]).unwrap();
    assert_eq!(page, folder.path().join("report.html"));
    let files =
        ["charts", "checkpoints.txt", "histograms", "junit.xml", "plan.json", "report.html", "summary.json"];
    assert_eq!(file_names(folder.path()), files);
    let histograms = file_names(&folder.path().join("histograms"));
    // Two histograms for each of the four classes, and one `.hlog` file.
    assert_eq!(histograms.iter().filter(|name| name.ends_with(".hgrm")).count(), 8);
    assert_eq!(histograms.len(), 9);

    let loaded: Plan = serde_json::from_slice(&fs::read(folder.path().join("plan.json")).unwrap()).unwrap();
    assert_eq!(loaded, plan);

    let summary = summary(folder.path());
    assert_eq!(summary["format"], FORMAT);
    assert_eq!(summary["verdict"], "FAILED");
    assert_eq!(summary["exit_code"], 1);
    assert_eq!(summary["failures"][0]["exit"], "FAILED");
    assert_eq!(summary["failures"][0]["repeat"], REPEAT_COMMAND);
    assert_eq!(summary["fingerprint"].as_str().unwrap().len(), 64);
    assert_eq!(summary["intended"], outcome.intended);
    assert_eq!(summary["invariants_broken"][1]["invariant"], "streams/at-most-once");
    assert_eq!(summary["invariants_broken"][1]["violations"], 2);
    assert_eq!(summary["violations_listed"].as_array().unwrap().len(), 3);
    let latencies = &summary["figures"]["latency"]["latency"];
    // The sample has 15 application messages, too few for a median, and 60,000 control messages.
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
    write_run(folder.path(), &sample_plan("a", 1), &passing_outcome(1), &[]).unwrap();
    check(&summary(folder.path()), "");
}

#[test]
fn equal_outcomes_produce_identical_files() {
    let first = tempfile::tempdir().unwrap();
    let second = tempfile::tempdir().unwrap();
    for folder in [&first, &second] {
        write_run(folder.path(), &sample_plan("a", 3), &passing_outcome(3), &[]).unwrap();
    }
    let charts = file_names(&first.path().join("charts")).into_iter().map(|name| format!("charts/{name}"));
    for name in
        file_names(first.path()).into_iter().chain(charts).filter(|name| first.path().join(name).is_file())
    {
        let contents = [&first, &second].map(|folder| fs::read(folder.path().join(&name)).unwrap());
        assert!(contents[0] == contents[1], "{name} differs");
    }
}

#[test]
fn a_count_of_violations_is_a_lower_bound_once_the_run_has_stopped_counting() {
    for (count, expected) in [(15, "15 violations of"), (16, "at least 16 violations of")] {
        let folder = tempfile::tempdir().unwrap();
        let mut outcome = failing_outcome(7);
        outcome.violations = vec![outcome.violations[0].clone(); count];
        let plan = sample_plan("crash-mid-batch", 7);
        let page = write_run(folder.path(), &plan, &outcome, &[failure(Exit::Broken)]).unwrap();
        let page = fs::read_to_string(page).unwrap();
        assert!(page.contains(expected), "{expected}");
        assert_eq!(page.contains("at least 1"), count == 16);
    }
}

#[test]
fn the_html_report_starts_with_the_failure_and_is_self_contained() {
    let folder = tempfile::tempdir().unwrap();
    let mut plan = sample_plan("crash-mid-batch", 7);
    plan.bugs = vec!["early-release".to_owned()];
    let outcome = failing_outcome(7);
    let failure = Failure { story: Some(sample_diagram()), ..failure(Exit::Broken) };
    let page = write_run(folder.path(), &plan, &outcome, &[failure]).unwrap();
    let page = fs::read_to_string(page).unwrap();
    assert_self_contained(&page);
    let chapters = [
        "throughput-and-latency",
        "overview",
        "violated-invariants",
        "limits",
        "latency",
        "other-metrics-over-time",
        "counters",
        "batches--by-their-size",
        "attackers",
        "custody-refuses-mail",
        "tolerated-deviations",
        "coverage-points",
        "fault-log",
        "run-details",
    ];
    assert_eq!(table_of_contents(&page), chapters);
    let position = |text: &str| page.find(text).unwrap_or_else(|| panic!("{text} is missing"));
    assert!(position("FAILED") < position("A result is returned before its batch is durable."));
    assert!(position("streams/at-most-once") < position(REPEAT_COMMAND));
    assert!(
        position(REPEAT_COMMAND) < position("sends &lt;control#0&gt;")
            && position("has it twice") < position("<nav")
    );
    assert_eq!(
        page.matches("class=\"lives\"").count(),
        1 + sample_diagram().steps.len(),
        "one slice of the diagram for the header and for each step"
    );
    assert!(page.contains("of &lt;record &amp; name&gt; was"), "the violation's text is escaped");
    assert!(page.contains("412 ms elapsed"), "real time is labelled as elapsed");
    let chart_count = page.matches("<svg role=\"img\"").count();
    assert_eq!(chart_count, 2 * 5, "two latency plots and three over time, each for two widths");
    assert_eq!(file_names(&folder.path().join("charts")).len(), 5, "each chart also has a file");
    for metric in outcome.figures.values() {
        assert!(page.contains(metric.title), "{} is missing", metric.title);
    }
}

#[test]
fn the_html_report_opens_with_headline_numbers_and_lists_the_fullest_limit_first() {
    let folder = tempfile::tempdir().unwrap();
    let losses = BTreeMap::from([("link-loss", 100)]);
    let mut outcome = Outcome { intended: 1_000, dispatched: 900, losses, ..passing_outcome(1) };
    // 100 latencies are enough for p50, but not for p99.
    let mut latency = Latency::default();
    (1..=100).for_each(|ns| latency.record(ns, ns));
    outcome.figures["latency"].shape = Shape::Latency([("packet", latency)].into_iter().collect());
    let counts = Shape::Counts([("offered", 1_000), ("completed", 900), ("window-us", 10_000_000)].into());
    outcome.figures.insert(THROUGHPUT, Figure::new("Throughput", "messages", counts));
    outcome.figures["shared-pool"].title = "<pool>";
    let page =
        fs::read_to_string(write_run(folder.path(), &sample_plan("a", 1), &outcome, &[]).unwrap()).unwrap();

    let (header, main) = page.split_once("<main>").unwrap();
    for text in [
        "90.0 %</b> 900 of 1,000",
        "90/s</b> of 100/s",
        "<b>50 ns</b>",
        "\u{2264} 100 ns",
        "&lt;pool&gt;: 3,328 of 3,328",
    ] {
        assert!(header.contains(text), "{text} is missing");
    }
    let rows =
        ["<td>&lt;pool&gt;", "<td>fullest table", "<td>largest store"].map(|row| main.find(row).unwrap());
    assert!(rows.is_sorted());
    assert!(!main.contains("<dt>Peak use"), "the overview does not repeat the bars");
}

/// A diagram with a message, a crash and a violation.
fn sample_diagram() -> SequenceDiagram {
    let [sender, receiver] = [1, 2].map(NodeId);
    let places = [
        (Place::At(sender, Mark::Plain), "sends <control#0>"),
        (Place::Between(sender, receiver), "control#0"),
        (Place::At(receiver, Mark::Death), "power failure"),
        (Place::Across, "all faults have ended"),
        (Place::Broken("streams/at-most-once"), "node 2 has it twice"),
    ];
    let step = |(index, (place, words)): (usize, (Place, &str))| Step {
        at: SimTime::from_us(index as u64),
        place,
        words: words.to_owned(),
        down: BTreeSet::new(),
        // The number of omitted events before this step: one before the last, and none otherwise.
        passed: index as u64 / 4,
    };
    let steps = places.into_iter().enumerate().map(step).collect();
    SequenceDiagram {
        planned: vec!["node 1 sends".to_owned()],
        nodes: vec![sender, receiver],
        steps,
        ..SequenceDiagram::default()
    }
}

#[test]
fn junit_has_a_case_for_each_pass_and_each_cause_of_failure() {
    let folder = tempfile::tempdir().unwrap();
    // Two failures with the same id, and one whose text has characters that XML forbids.
    let failures = [
        failure(Exit::Broken),
        failure(Exit::Broken),
        Failure::new(Exit::Incomplete, "polls", "\u{1b}\u{ffff}many"),
    ];
    write_run(folder.path(), &sample_plan("a", 7), &passing_outcome(7), &failures).unwrap();
    let text = fs::read_to_string(folder.path().join("junit.xml")).unwrap();
    assert!(text.contains("<testsuites tests=\"4\" failures=\"2\" errors=\"1\" time=\"0.412\">"), "{text}");
    let cases = [
        "scenario\" name=\"a\" time=\"0.412\"",
        "name=\"streams/at-most-once\"",
        "name=\"streams/at-most-once-again\"",
        "name=\"polls\" time=\"0.000\"",
    ];
    assert!(cases.iter().all(|case| text.matches(case).count() == 1), "{text}");
    assert!(text.contains("<error message=\"  many\"") && text.contains(REPEAT_COMMAND), "{text}");
}

#[test]
fn an_empty_run_has_an_html_report() {
    let folder = tempfile::tempdir().unwrap();
    let plan = Plan { actions: Vec::new(), faults: Vec::new(), ..sample_plan("empty", 1) };
    let outcome = Outcome {
        fault_spans: Vec::new(),
        figures: Default::default(),
        coverage: BTreeMap::new(),
        deviations: BTreeMap::new(),
        cut: Some(Cut::Polls { limit: 1_000_000, last: None }),
        ..passing_outcome(1)
    };
    let failures = [Failure::new(Exit::Incomplete, "polls", "too many")];
    let page = write_run(folder.path(), &plan, &outcome, &failures).unwrap();
    let page = fs::read_to_string(page).unwrap();
    assert!(page.contains("INCOMPLETE") && page.contains("too many"));
    assert!(page.contains("No data."));
    assert_eq!(summary(folder.path())["verdict"], "INCOMPLETE");
    assert_eq!(
        file_names(folder.path()),
        ["checkpoints.txt", "junit.xml", "plan.json", "report.html", "summary.json"]
    );
}

#[test]
fn the_html_report_explains_a_missing_trace() {
    let folder = tempfile::tempdir().unwrap();
    // One event more than the limit for writing a trace.
    let outcome = Outcome { events: 200_001, ..passing_outcome(1) };
    let page = write_run(folder.path(), &sample_plan("a", 1), &outcome, &[]).unwrap();
    assert!(fs::read_to_string(page).unwrap().contains("not written: the run has 200,001 events"));
}

#[test]
fn nothing_is_written_if_the_folder_cannot_be_created() {
    let root = tempfile::tempdir().unwrap();
    let file_in_the_way = root.path().join("out");
    fs::write(&file_in_the_way, "mine").unwrap();
    let error = write_run(&file_in_the_way, &sample_plan("a", 1), &passing_outcome(1), &[]).unwrap_err();
    assert_matches!(error, ReportError::Folder { .. });
    assert!(error.to_string().contains("out"), "{error}");
    assert_eq!(fs::read_to_string(&file_in_the_way).unwrap(), "mine");
    assert_eq!(file_names(root.path()), ["out"]);
}

#[test]
fn a_campaign_writes_its_verdicts_and_commands() {
    let folder = tempfile::tempdir().unwrap();
    let mut totals = Totals::new("crash-mid-batch");
    for seed in [9, 4, 7] {
        let outcome = if seed == 9 { passing_outcome(seed) } else { failing_outcome(seed) };
        totals.add(run_totals(&sample_plan("crash-mid-batch", seed), &outcome));
    }
    let mut missed_coverage = Totals::new("skewed/clocks");
    missed_coverage.add(run_totals(&sample_plan("skewed/clocks", 1), &passing_outcome(1)));
    // Enough seeds for every coverage target to be at least 1.
    missed_coverage.seeds = 1_000;
    missed_coverage.passed = 1_000;
    missed_coverage.coverage.remove("death/process/sender/directory-flush");
    let scenarios =
        [scenario_facts(totals, BTreeMap::new()), scenario_facts(missed_coverage, coverage_targets())];
    let campaign = Report {
        command: "groundhog run all --seeds 3",
        real: Duration::from_secs(2),
        scenarios: &scenarios,
        parts: &[Part { what: "regression cases", passed: 56, of: 57, verdict: Exit::Broken }],
        failures: &[failure(Exit::Broken)],
        exit: Exit::Broken,
        run: None,
        trace: None,
        ..Report::default()
    };
    write_final(folder.path(), &campaign).unwrap();
    let page = fs::read_to_string(folder.path().join("report.html")).unwrap();
    assert_self_contained(&page);
    assert!(page.contains(REPEAT_COMMAND) && page.contains("regression cases"));
    assert!(page.contains("not reached"));
    assert_eq!(table_of_contents(&page), ["summary", "scenarios", "run-details"]);
    assert_eq!(page.matches("<details class=\"scenario\" id=").count(), 2, "each scenario is folded");
    assert!(page.contains("<b>0 of 2</b> passed"));
    let summary = summary(folder.path());
    assert_eq!(summary["verdict"], "FAILED");
    assert_eq!(summary["exit_code"], 1);
    assert_eq!(summary["parts"][0]["passed"], 56);
    assert_eq!(summary["parts"][0]["verdict"], "FAILED");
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
        totals.add(run_totals(&sample_plan(name, 1), &passing_outcome(1)));
        scenario_facts(totals, BTreeMap::new())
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
        ..Report::default()
    };
    write_final(folder.path(), &campaign).unwrap();
    // Each scenario has nine histogram files.
    assert_eq!(file_names(&folder.path().join("histograms")).len(), 2 * 9);
    let page = fs::read_to_string(folder.path().join("report.html")).unwrap();
    assert!(page.contains("id=\"a-b\"") && page.contains("id=\"a-b-again\""), "each has its own anchor");
    let position = |text: &str| page.find(text).unwrap_or_else(|| panic!("{text} is missing"));
    assert!(
        position("<summary><b>2 scenarios</b>") < position("id=\"a-b\""),
        "one line holds all that passed"
    );
}
