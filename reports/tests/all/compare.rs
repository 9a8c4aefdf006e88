//! Tests of comparisons: what differs, where two runs diverge, and which thresholds are exceeded.

use crate::samples::{held, of_run, plan, scenario};
use groundhog_reports::{Exit, Failure, Measured, Report, Totals, compare, exit, measured, write};
use groundhog_sim::figures::Shape;
use groundhog_sim::outcome::Outcome;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// Writes the outcomes of each scenario to a folder and loads its metrics. Each scenario allows p99 to rise
/// by 5 %.
fn campaign(scenarios: &[(&str, &[Outcome])]) -> Vec<Measured> {
    let facts = |(name, outcomes): &(&str, &[Outcome])| {
        let mut totals = Totals::new(name);
        totals.may_rise_percent = BTreeMap::from([("p99".to_owned(), 5)]);
        (0..)
            .zip(*outcomes)
            .for_each(|(seed, outcome)| totals.add(Totals::of_run(&plan(name, seed), outcome, false)));
        scenario(totals, BTreeMap::new())
    };
    let scenarios: Vec<_> = scenarios.iter().map(facts).collect();
    let report = Report {
        command: "groundhog run all",
        real: Duration::ZERO,
        scenarios: &scenarios,
        parts: &[],
        failures: &[],
        exit: Exit::Passed,
        run: None,
        trace: None,
    };
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), &report, false).unwrap();
    measured(folder.path()).unwrap()
}

fn run(outcome: &Outcome) -> Vec<Measured> {
    let folder = tempfile::tempdir().unwrap();
    of_run(&plan("one", 7), outcome, &[], |report| write(folder.path(), report, false)).unwrap();
    measured(folder.path()).unwrap()
}

/// Adds `messages` samples of `ns` to the latency of `class`, and changes the fingerprint.
fn slower(mut outcome: Outcome, class: &str, messages: u64, ns: u64) -> Outcome {
    let Shape::Latency(latencies) = &mut outcome.figures["latency"].shape else { panic!("another shape") };
    (0..messages).for_each(|_| latencies[class].record(ns, ns));
    outcome.fingerprint[0] ^= 1;
    outcome
}

fn first_line(before: &[Measured], after: &[Measured]) -> String {
    compare(before, after).0.text(200).lines().next().unwrap().to_owned()
}

fn judged(before: &[Measured], after: &[Measured]) -> (Exit, Vec<Failure>) {
    let failures = compare(before, after).1;
    (exit(&failures), failures)
}

#[test]
fn the_headline_reports_latency_changes_and_differing_scenarios() {
    let both = [held(0), held(1)];
    let before = campaign(&[("a", &both), ("b", &both)]);
    let same = "Not slower: no latency rose (compared: p50, p99).";
    assert_eq!(first_line(&before, &before), format!("{same} Nothing differs in 2 scenarios."));
    assert_eq!(judged(&before, &before).0, Exit::Passed);

    let after = campaign(&[("a", &both), ("b", &[held(0), slower(held(1), "e2e", 90, 4_000_000_000)])]);
    let line = first_line(&before, &after);
    assert!(line.starts_with("Slower: latency e2e p99 of b rose by "), "{line}");
    assert!(line.ends_with(" %. 1 of 2 scenarios differ."), "{line}");
    assert_eq!(first_line(&after, &before), format!("{same} 1 of 2 scenarios differ."));
    let text = compare(&before, &after).0.text(80);
    assert!(text.contains("\nb: seed 1 is the first that differs\n"), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
}

#[test]
fn a_count_that_is_named_like_a_percentile_is_not_judged_as_a_latency() {
    let mut before = campaign(&[("a", &[held(0)])]);
    let mut after = before.clone();
    for (measured, count) in [(&mut before, 1_000_000_u64), (&mut after, 9_000_000_000)] {
        for name in ["waits max_ns", "waits p99_ns"] {
            measured[0].figures.insert(name.to_owned(), count.into());
        }
    }
    assert_eq!(judged(&before, &after), (Exit::Passed, Vec::new()));
    assert!(first_line(&before, &after).starts_with("Not slower"));
}

#[test]
fn a_latency_that_rises_further_than_its_scenario_allows_fails() {
    let mut before = campaign(&[("a", &[held(0)])]);
    let mut after = campaign(&[("a", &[slower(held(0), "storage", 900, 4_000_000_000)])]);
    assert_eq!(judged(&before, &after).1.len(), 1, "results without costs have no default thresholds");
    for measured in [&mut before, &mut after] {
        measured[0].figures.insert("disk-operations flushes".to_owned(), 1_u64.into());
    }
    let (exit, failures) = judged(&before, &after);
    assert_eq!(exit, Exit::Slow);
    for (percentile, limit) in [("p99", "the limit is 5 %"), ("p90", "the limit is 25 %")] {
        let failure =
            failures.iter().find(|failure| failure.what == format!("a latency storage {percentile}"));
        assert!(failure.is_some_and(|failure| failure.saw.ends_with(limit)), "{failures:?}");
    }
    assert_eq!(judged(&after, &before).0, Exit::Passed, "it may fall");

    let mut quiet = held(0);
    quiet.figures.shift_remove("latency");
    let quiet = campaign(&[("a", &[quiet])]);
    let (exit, failures) = judged(&quiet, &after);
    assert_eq!((exit, failures[0].what.as_str()), (Exit::NothingChecked, "a p99"));
}

#[test]
fn costs_are_judged_per_delivered_message_and_deliveries_per_intended_one() {
    let with = |intended: u64, delivered: u64, flushes: u64| {
        let mut measured = campaign(&[("a", &[held(0)])]);
        for (key, value) in
            [("intended", intended), ("dispatched", delivered), ("disk-operations flushes", flushes)]
        {
            measured[0].figures.insert(key.to_owned(), value.into());
        }
        measured
    };
    let exceeded = |before: &[Measured], after: &[Measured]| -> Vec<String> {
        judged(before, after).1.iter().map(|failure| format!("{} {}", failure.what, failure.saw)).collect()
    };
    let before = with(100, 100, 200);
    assert!(exceeded(&before, &with(100, 100, 220)).is_empty());
    assert!(exceeded(&before, &with(200, 196, 400)).is_empty());
    let mut slower = with(100, 100, 300);
    assert_eq!(exceeded(&before, &slower), ["a flushes per message rose by 50.0 %; the limit is 10 %"]);
    assert!(first_line(&before, &slower).starts_with("Slower: a flushes per message"));
    slower[0].may_rise_percent.insert("flushes".to_owned(), 50);
    assert!(exceeded(&before, &slower).is_empty());
    assert_eq!(
        exceeded(&with(100, 100, 0), &before),
        ["a flushes per message rose from zero; the limit is 10 %"]
    );
    assert_eq!(
        exceeded(&before, &with(100, 97, 194)),
        ["a delivered messages fell from 100.0 % to 97.0 %; the limit is 2 percentage points"]
    );
}

#[test]
fn sides_with_too_few_messages_pass_only_if_nothing_differs() {
    let mut before = held(7);
    before.figures.shift_remove("latency");
    let mut after = before.clone();
    after.events += 1;
    let before = run(&before);
    let after = run(&after);
    let (exit, failures) = judged(&before, &after);
    assert!(exit == Exit::NothingChecked && failures[0].saw.ends_with("run more seeds"), "{failures:?}");
    assert_eq!(judged(&before, &before).0, Exit::Passed);
    assert_eq!(first_line(&before, &before), "Not slower. Nothing differs in 1 scenario.");
    let mut killed = campaign(&[("a", &[])]);
    killed[0].may_rise_percent.clear();
    assert_eq!(judged(&killed, &killed).0, Exit::NothingChecked, "no seed was run");
}

#[test]
fn a_new_metric_is_not_a_difference_but_a_new_violation_is() {
    let mut outcome = held(7);
    outcome.figures.shift_remove("latency");
    let before = run(&outcome);
    let mut after = before.clone();
    after[0].figures.insert("backlog".to_owned(), 3.into());
    assert_eq!(judged(&before, &after).0, Exit::Passed);
    let expected = "Not slower. Nothing differs in 1 scenario. Not compared: 1 new metric.";
    assert_eq!(first_line(&before, &after), expected);
    assert!(!compare(&before, &after).0.scenarios[0].is_same(), "a baseline update must record it");
    assert!(!first_line(&after, &before).contains("Nothing differs"), "a removed metric is a difference");

    after[0].figures.insert("invariants_broken world/new violations".to_owned(), 1.into());
    assert!(first_line(&before, &after).starts_with("Newly violated: world/new."));
}

#[test]
fn the_point_of_divergence_is_reported_as_precisely_as_it_is_known() {
    let report_text = |before: &[Measured], after: &[Measured]| compare(before, after).0.text(200);
    let many: Vec<Outcome> = vec![held(0); 101];
    let mut late = many.clone();
    late[100].events += 1;
    let before = campaign(&[("a", &many)]);
    let after = campaign(&[("a", &late), ("new", &many[..1])]);
    let text = report_text(&before, &after);
    assert!(text.contains("\na: the first seed that differs comes after 99\n"), "{text}");
    assert!(text.lines().next().unwrap().ends_with(" Only one side has new."), "{text}");
    let fewer = report_text(&campaign(&[("a", &many[..9])]), &campaign(&[("a", &many[..8])]));
    let both = "\na: the common seeds are identical. Totals are not comparable, because the first side ran different seeds:";
    assert!(fewer.contains(both) && fewer.starts_with("Latency cannot be compared: "), "{fewer}");
    let (exit, failures) = judged(&campaign(&[("a", &many[..9])]), &campaign(&[("a", &many[..8])]));
    assert!(exit == Exit::NothingChecked && failures[0].saw.ends_with("the same seeds"), "{failures:?}");
    let mut without_thresholds = campaign(&[("a", &many[..8])]);
    without_thresholds[0].may_rise_percent.clear();
    assert_eq!(judged(&campaign(&[("a", &many[..9])]), &without_thresholds).0, Exit::NothingChecked);
    let counted = report_text(&campaign(&[("a", &many[..1])]), &campaign(&[("a", &late[100..])]));
    assert!(
        counted.contains("\na: the events are identical, but metrics are computed differently\n"),
        "{counted}"
    );
}

#[test]
fn the_first_differing_checkpoint_bounds_the_divergence() {
    let before = held(7);
    let mut after = slower(before.clone(), "control", 1, 1);
    after.checkpoints[2] = [2; 8];
    after.checkpoints[3] = [3; 8];
    let text = compare(&run(&before), &run(&after)).0.text(80);
    let head = "one: seed 7 is the first that differs, among events 2,048 to 3,071\n";
    assert!(text.contains(head), "{text}");
}

/// Collects the JSON pointer of every unsigned integer in `value`.
fn numbers(value: &Value, at: &str, found: &mut Vec<String>) {
    match value {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, value)| {
                numbers(value, &format!("{at}/{}", name.replace('/', "~1")), found)
            });
        }
        Value::Array(items) => {
            (0..)
                .zip(items)
                .for_each(|(index, item): (u32, _)| numbers(item, &format!("{at}/{index}"), found));
        }
        value => found.extend(value.is_u64().then(|| at.to_owned())),
    }
}

#[test]
fn a_change_of_any_metric_in_a_summary_is_detected() {
    let folder = tempfile::tempdir().unwrap();
    of_run(&plan("one", 7), &crate::samples::failed(7), &[], |report| write(folder.path(), report, false))
        .unwrap();
    let path = folder.path().join("summary.json");
    let before = measured(folder.path()).unwrap();
    let summary: Value = serde_json::from_str(&fs::read_to_string(&path).unwrap()).unwrap();
    let mut all = Vec::new();
    numbers(&summary, "", &mut all);
    // Skip what is not compared: run metadata, the details of first violations, and the seed that came
    // nearest to a limit.
    let ignored = ["/format", "/real_ms", "/exit_code", "/seed", "/schedule_seed", "/violations_listed"];
    all.retain(|at| !at.contains("/first/") && !at.ends_with("/seed"));
    all.retain(|at| {
        !ignored.iter().any(|prefix| {
            at.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        })
    });
    assert!(all.len() > 150, "{}", all.len());
    for at in all {
        let mut changed = summary.clone();
        let number = changed.pointer_mut(&at).unwrap();
        *number = (number.as_u64().unwrap() + 1).into();
        fs::write(&path, changed.to_string()).unwrap();
        assert!(!first_line(&before, &measured(folder.path()).unwrap()).contains("Nothing differs"), "{at}");
    }
}

#[test]
fn a_missing_or_unsupported_summary_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let error = |folder: &Path| measured(folder).unwrap_err().to_string();
    assert!(error(folder.path()).contains("summary.json: ") && error(folder.path()).contains("run --out"));
    fs::write(folder.path().join("summary.json"), "{\"format\": 2}").unwrap();
    assert!(error(folder.path()).ends_with("expected format 3, found 2"));
}
