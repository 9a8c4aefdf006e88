//! Tests of comparisons: what differs, where two runs diverge, and which thresholds are exceeded.

use crate::samples::{
    failing_outcome, passing_outcome, run_totals, sample_plan, scenario_facts, with_run_report, write_final,
};
use groundhog_reports::{Exit, Failure, Measured, Report, Totals, compare, exit, measured};
use groundhog_sim::figures::Shape;
use groundhog_sim::outcome::Outcome;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

const FOUR_SECONDS_NS: u64 = 4_000_000_000;

/// Writes the outcomes of each scenario to a folder and loads its metrics. Each scenario allows p99 to rise
/// by 5 %.
fn measure_campaign(scenarios: &[(&str, &[Outcome])]) -> Vec<Measured> {
    let mut facts = Vec::new();
    for &(name, outcomes) in scenarios {
        let mut totals = Totals::new(name);
        totals.may_rise_percent = BTreeMap::from([("p99".to_owned(), 5)]);
        for (seed, outcome) in (0..).zip(outcomes) {
            totals.add(run_totals(&sample_plan(name, seed), outcome));
        }
        facts.push(scenario_facts(totals, BTreeMap::new()));
    }
    let report = Report {
        command: "groundhog run all",
        real: Duration::ZERO,
        scenarios: &facts,
        parts: &[],
        failures: &[],
        exit: Exit::Passed,
        run: None,
        trace: None,
        ..Report::default()
    };
    let folder = tempfile::tempdir().unwrap();
    write_final(folder.path(), &report).unwrap();
    measured(folder.path()).unwrap()
}

/// Writes the report of one run, seed 7 of the scenario `one`, and loads its metrics.
fn measure_run(outcome: &Outcome) -> Vec<Measured> {
    let folder = tempfile::tempdir().unwrap();
    with_run_report(&sample_plan("one", 7), outcome, &[], |report| write_final(folder.path(), report))
        .unwrap();
    measured(folder.path()).unwrap()
}

/// Adds `messages` samples of `latency_ns` to the latency of `class`, and changes the fingerprint.
fn with_slow_messages(mut outcome: Outcome, class: &str, messages: u64, latency_ns: u64) -> Outcome {
    let Shape::Latency(latencies) = &mut outcome.figures["latency"].shape else { panic!("another shape") };
    (0..messages).for_each(|_| latencies[class].record(latency_ns, latency_ns));
    outcome.fingerprint[0] ^= 1;
    outcome
}

/// The comparison as text, wrapped to `width` columns.
fn comparison_text(before: &[Measured], after: &[Measured], width: usize) -> String {
    let (comparison, _) = compare(before, after);
    comparison.text(width)
}

fn last_line(before: &[Measured], after: &[Measured]) -> String {
    comparison_text(before, after, 200).lines().last().unwrap().to_owned()
}

/// The thresholds that `after` exceeds, or that cannot be checked.
fn comparison_failures(before: &[Measured], after: &[Measured]) -> Vec<Failure> {
    let (_, failures) = compare(before, after);
    failures
}

fn verdict(before: &[Measured], after: &[Measured]) -> Exit {
    exit(&comparison_failures(before, after))
}

fn verdict_and_failures(before: &[Measured], after: &[Measured]) -> (Exit, Vec<Failure>) {
    let failures = comparison_failures(before, after);
    (exit(&failures), failures)
}

#[test]
fn the_headline_reports_latency_changes_and_differing_scenarios() {
    let two_seeds = [passing_outcome(0), passing_outcome(1)];
    let before = measure_campaign(&[("a", &two_seeds), ("b", &two_seeds)]);
    let not_slower = "Not slower: no latency rose (compared: p50, p99).";
    assert_eq!(last_line(&before, &before), format!("{not_slower} Nothing differs in 2 scenarios."));
    assert_eq!(verdict(&before, &before), Exit::Passed);

    let after = measure_campaign(&[
        ("a", &two_seeds),
        ("b", &[passing_outcome(0), with_slow_messages(passing_outcome(1), "e2e", 90, FOUR_SECONDS_NS)]),
    ]);
    let line = last_line(&before, &after);
    assert!(line.starts_with("Slower: b latency e2e p99 rose by "), "{line}");
    assert!(line.ends_with("; the limit is 5 %. 1 of 2 scenarios differ."), "{line}");
    assert_eq!(last_line(&after, &before), format!("{not_slower} 1 of 2 scenarios differ."));
    let text = comparison_text(&before, &after, 80);
    assert!(text.starts_with("b: seed 1 is the first that differs\n"), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
}

#[test]
fn a_count_that_is_named_like_a_percentile_is_not_judged_as_a_latency() {
    let mut before = measure_campaign(&[("a", &[passing_outcome(0)])]);
    let mut after = before.clone();
    for (measured, count) in [(&mut before, 1_000_000_u64), (&mut after, 9_000_000_000)] {
        for name in ["waits max_ns", "waits p99_ns"] {
            measured[0].figures.insert(name.to_owned(), count.into());
        }
    }
    assert_eq!(verdict_and_failures(&before, &after), (Exit::Passed, Vec::new()));
    assert!(last_line(&before, &after).starts_with("Not slower"));
}

#[test]
fn a_latency_that_rises_further_than_its_scenario_allows_fails() {
    let mut before = measure_campaign(&[("a", &[passing_outcome(0)])]);
    let mut after = measure_campaign(&[(
        "a",
        &[with_slow_messages(passing_outcome(0), "storage", 900, FOUR_SECONDS_NS)],
    )]);
    assert_eq!(
        comparison_failures(&before, &after).len(),
        1,
        "results without costs have no default thresholds"
    );
    // With a cost metric, the default thresholds apply too.
    for measured in [&mut before, &mut after] {
        measured[0].figures.insert("disk-operations flushes".to_owned(), 1_u64.into());
    }
    let (exit, failures) = verdict_and_failures(&before, &after);
    assert_eq!(exit, Exit::Slow);
    for (percentile, limit) in [("p99", "the limit is 5 %"), ("p90", "the limit is 25 %")] {
        let failure =
            failures.iter().find(|failure| failure.what == format!("a latency storage {percentile}"));
        assert!(failure.is_some_and(|failure| failure.saw.ends_with(limit)), "{failures:?}");
    }
    assert_eq!(verdict(&after, &before), Exit::Passed, "it may fall");

    let mut without_latency = passing_outcome(0);
    without_latency.figures.shift_remove("latency");
    let without_latency = measure_campaign(&[("a", &[without_latency])]);
    let (exit, failures) = verdict_and_failures(&without_latency, &after);
    assert_eq!((exit, failures[0].what.as_str()), (Exit::NothingChecked, "a p99"));
}

#[test]
fn costs_are_judged_per_delivered_message_and_deliveries_per_intended_one() {
    struct Counts {
        intended: u64,
        delivered: u64,
        flushes: u64,
    }
    let with_counts = |Counts { intended, delivered, flushes }: Counts| {
        let mut measured = measure_campaign(&[("a", &[passing_outcome(0)])]);
        for (key, value) in
            [("intended", intended), ("dispatched", delivered), ("disk-operations flushes", flushes)]
        {
            measured[0].figures.insert(key.to_owned(), value.into());
        }
        measured
    };
    let exceeded = |before: &[Measured], after: &[Measured]| -> Vec<String> {
        comparison_failures(before, after)
            .iter()
            .map(|failure| format!("{} {}", failure.what, failure.saw))
            .collect()
    };
    // By default, flushes per message may rise by 10 %, and the delivered share may fall by 2 points.
    let before = with_counts(Counts { intended: 100, delivered: 100, flushes: 200 });
    assert!(
        exceeded(&before, &with_counts(Counts { intended: 100, delivered: 100, flushes: 220 })).is_empty()
    );
    assert!(
        exceeded(&before, &with_counts(Counts { intended: 200, delivered: 196, flushes: 400 })).is_empty()
    );
    let mut slower = with_counts(Counts { intended: 100, delivered: 100, flushes: 300 });
    assert_eq!(exceeded(&before, &slower), ["a flushes per message rose by 50.0 %; the limit is 10 %"]);
    assert!(last_line(&before, &slower).starts_with("Costlier: a flushes per message"));
    slower[0].may_rise_percent.insert("flushes".to_owned(), 50);
    assert!(exceeded(&before, &slower).is_empty());
    assert_eq!(
        exceeded(&with_counts(Counts { intended: 100, delivered: 100, flushes: 0 }), &before),
        ["a flushes per message rose from zero; the limit is 10 %"]
    );
    assert_eq!(
        exceeded(&before, &with_counts(Counts { intended: 100, delivered: 97, flushes: 194 })),
        ["a delivered messages fell from 100.0 % to 97.0 %; the limit is 2 percentage points"]
    );
}

#[test]
fn a_slowdown_must_exceed_the_noise_of_a_stored_baseline_as_well_as_the_threshold() {
    let run = measure_campaign(&[("a", &[passing_outcome(0)])]).remove(0);
    let latency = run.figures.keys().find(|key| key.ends_with("p50_ns")).unwrap().clone();
    let with = |key: &str, value: u64| {
        let mut changed = run.clone();
        for key in [&latency, "disk-operations flushes", "intended", "dispatched"] {
            changed.figures.insert(key.to_owned(), 100.into());
        }
        changed.figures.insert(key.to_owned(), value.into());
        changed
    };
    for (key, repetitions, tolerated, too_much, limit) in [
        (latency.as_str(), [90, 110], 155, 156, "15 % plus 40.0 % for noise"),
        ("disk-operations flushes", [105, 110], 130, 131, "10 % plus 20.0 % for noise"),
        ("intended", [100, 125], 172, 173, "2 percentage points plus 40.0 % for noise"),
    ] {
        let mut baseline = with(key, 100);
        assert!(!comparison_failures(&[baseline.clone()], &[with(key, tolerated)]).is_empty(), "{key}");
        baseline.record_noise(&repetitions.map(|value| with(key, value)).each_ref());
        // The noise of the flushes is exactly twice their threshold, and other metrics need the number of messages.
        assert_eq!(baseline.too_noisy().contains(&key.to_owned()), key == latency, "{key}");
        let mut stored: [Measured; 1] = [serde_json::from_str(&baseline.baseline("first")).unwrap()];
        assert_eq!(stored[0].figures[key].is_null(), key == latency, "{key}");
        assert!(last_line(&stored, &[with(key, 100)]).contains("Nothing differs"), "{key}");
        // A baseline of an earlier release has kept it.
        stored[0].figures.insert(key.to_owned(), 100.into());
        assert!(last_line(&stored, &[with(key, 100)]).contains("Nothing differs"), "{key}");
        assert!(comparison_failures(&stored, &[with(key, tolerated)]).is_empty(), "{key}");
        let failures = comparison_failures(&stored, &[with(key, too_much)]);
        assert!(failures[0].saw.ends_with(limit), "{failures:?}");
        if key == latency {
            let line = last_line(&stored, &[with(key, tolerated)]);
            assert!(line.starts_with("Within the thresholds plus 40.0 % for noise: "), "{line}");
        }
    }
}

#[test]
fn a_baseline_with_an_invalid_number_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let valid = measure_campaign(&[("a", &[passing_outcome(0)])]).remove(0);
    for key in ["noise flushes", "latency e2e p50_ns", "disk-operations flushes", "dispatched"] {
        for value in [serde_json::json!(-5), serde_json::json!("5")] {
            let mut baseline = valid.clone();
            baseline.figures.insert(key.to_owned(), value);
            fs::write(folder.path().join("a.json"), baseline.baseline("first")).unwrap();
            let error = measured(folder.path()).unwrap_err().to_string();
            assert!(error.contains(&format!("`{key}` must be a whole number")), "{error}");
        }
    }
}

#[test]
fn sides_with_too_few_messages_pass_only_if_no_metric_differs_or_one_is_a_baseline() {
    let mut before = passing_outcome(7);
    before.figures.shift_remove("latency");
    let mut after = before.clone();
    after.events += 1;
    let before = measure_run(&before);
    let after = measure_run(&after);
    let (exit, failures) = verdict_and_failures(&before, &after);
    assert!(exit == Exit::NothingChecked && failures[0].saw.ends_with("run more seeds"), "{failures:?}");
    assert_eq!(verdict(&before, &before), Exit::Passed);
    assert_eq!(last_line(&before, &before), "Not slower. Nothing differs in 1 scenario.");
    let mut reordered = before.clone();
    reordered[0].fingerprints.values_mut().for_each(|fingerprint| fingerprint.push('0'));
    assert_eq!(verdict(&before, &reordered), Exit::Passed, "only the events differ");
    let mut baseline = before.clone();
    baseline[0].reason = Some("recorded".to_owned());
    assert_eq!(verdict(&baseline, &after), Exit::Passed, "a baseline cannot run more seeds");
    assert!(last_line(&baseline, &after).contains("too few messages to compare latency"));
    let mut no_seeds = measure_campaign(&[("a", &[])]);
    no_seeds[0].may_rise_percent.clear();
    assert_eq!(verdict(&no_seeds, &no_seeds), Exit::NothingChecked, "no seed was run");
}

#[test]
fn a_new_metric_is_not_a_difference_but_a_new_violation_is() {
    let mut outcome = passing_outcome(7);
    outcome.figures.shift_remove("latency");
    let before = measure_run(&outcome);
    let mut after = before.clone();
    after[0].figures.insert("backlog".to_owned(), 3.into());
    assert_eq!(verdict(&before, &after), Exit::Passed);
    let expected = "Not slower. Nothing differs in 1 scenario. Not compared: 1 new metric.";
    assert_eq!(last_line(&before, &after), expected);
    assert!(!compare(&before, &after).0.scenarios[0].is_same(), "a baseline update must record it");
    assert!(!last_line(&after, &before).contains("Nothing differs"), "a removed metric is a difference");

    after[0].figures.insert("invariants_broken world/new violations".to_owned(), 1.into());
    assert!(last_line(&before, &after).starts_with("Newly violated: world/new."));
}

#[test]
fn the_point_of_divergence_is_reported_as_precisely_as_it_is_known() {
    let report_text = |before: &[Measured], after: &[Measured]| comparison_text(before, after, 200);
    // Only the first 100 seeds keep their fingerprints, so a difference in the 101st cannot be located
    // exactly.
    let outcomes: Vec<Outcome> = vec![passing_outcome(0); 101];
    let mut last_differs = outcomes.clone();
    last_differs[100].events += 1;
    let before = measure_campaign(&[("a", &outcomes)]);
    let after = measure_campaign(&[("a", &last_differs), ("new", &outcomes[..1])]);
    let text = report_text(&before, &after);
    assert!(text.starts_with("a: the first seed that differs comes after 99\n"), "{text}");
    assert!(text.lines().last().unwrap().ends_with(" Only one side has new."), "{text}");
    // The two sides ran different numbers of seeds.
    let fewer_seeds_text =
        report_text(&measure_campaign(&[("a", &outcomes[..9])]), &measure_campaign(&[("a", &outcomes[..8])]));
    let different_seeds_note = "a: the common seeds are identical. Metrics are not comparable, because the first side ran different seeds:";
    assert!(
        fewer_seeds_text.starts_with(different_seeds_note) && !fewer_seeds_text.contains('%'),
        "{fewer_seeds_text}"
    );
    let (exit, failures) = verdict_and_failures(
        &measure_campaign(&[("a", &outcomes[..9])]),
        &measure_campaign(&[("a", &outcomes[..8])]),
    );
    assert!(exit == Exit::NothingChecked && failures[0].saw.ends_with("the same seeds"), "{failures:?}");
    let mut without_thresholds = measure_campaign(&[("a", &outcomes[..8])]);
    without_thresholds[0].may_rise_percent.clear();
    assert_eq!(
        verdict(&measure_campaign(&[("a", &outcomes[..9])]), &without_thresholds),
        Exit::NothingChecked
    );
    // The fingerprints are equal, but a metric is not.
    let same_events_text = report_text(
        &measure_campaign(&[("a", &outcomes[..1])]),
        &measure_campaign(&[("a", &last_differs[100..])]),
    );
    assert!(
        same_events_text.starts_with("a: the events are identical, but metrics are computed differently\n"),
        "{same_events_text}"
    );
}

#[test]
fn the_first_differing_checkpoint_bounds_the_divergence() {
    let before = passing_outcome(7);
    let mut after = with_slow_messages(before.clone(), "control", 1, 1);
    // A checkpoint is a hash taken after every 1,024 events. The third is the first that differs.
    after.checkpoints[2] = [2; 8];
    after.checkpoints[3] = [3; 8];
    let text = comparison_text(&measure_run(&before), &measure_run(&after), 80);
    let head = "one: seed 7 is the first that differs, among events 2,048 to 3,071\n";
    assert!(text.contains(head), "{text}");
}

/// Collects the JSON pointer of every unsigned integer in `value`.
fn collect_number_pointers(value: &Value, pointer: &str, pointers: &mut Vec<String>) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                // A JSON pointer escapes `/` as `~1`.
                let escaped_name = name.replace('/', "~1");
                collect_number_pointers(field, &format!("{pointer}/{escaped_name}"), pointers);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect_number_pointers(item, &format!("{pointer}/{index}"), pointers);
            }
        }
        value if value.is_u64() => pointers.push(pointer.to_owned()),
        _ => {}
    }
}

#[test]
fn a_change_of_any_metric_in_a_summary_is_detected() {
    let folder = tempfile::tempdir().unwrap();
    with_run_report(&sample_plan("one", 7), &failing_outcome(7), &[], |report| {
        write_final(folder.path(), report)
    })
    .unwrap();
    let path = folder.path().join("summary.json");
    let before = measured(folder.path()).unwrap();
    let summary: Value = serde_json::from_str(&fs::read_to_string(&path).unwrap()).unwrap();
    let mut pointers = Vec::new();
    collect_number_pointers(&summary, "", &mut pointers);
    // Skip what is not compared: run metadata, the details of first violations, and the seed that came
    // nearest to a limit.
    let ignored = ["/format", "/real_ms", "/exit_code", "/seed", "/schedule_seed", "/violations_listed"];
    pointers.retain(|pointer| !pointer.contains("/first/") && !pointer.ends_with("/seed"));
    for field in ignored {
        pointers.retain(|pointer| pointer != field && !pointer.starts_with(&format!("{field}/")));
    }
    assert!(pointers.len() > 150, "{}", pointers.len());
    for pointer in pointers {
        let mut changed = summary.clone();
        let number = changed.pointer_mut(&pointer).unwrap();
        *number = (number.as_u64().unwrap() + 1).into();
        fs::write(&path, changed.to_string()).unwrap();
        assert!(
            !last_line(&before, &measured(folder.path()).unwrap()).contains("Nothing differs"),
            "{pointer}"
        );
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

#[test]
fn the_headline_and_the_brief_table_rest_on_the_same_rows() {
    let before = measure_campaign(&[("a", &[passing_outcome(0)])]);
    let raised = |key: &str, percent: u64| {
        let mut after = before.clone();
        after[0].may_rise_percent.insert("p50".to_owned(), 15);
        after[0].fingerprints.values_mut().for_each(|fingerprint| fingerprint.push('0'));
        let value = after[0].number(key).expect(key);
        after[0].figures.insert(key.to_owned(), (value * (100 + percent) / 100).into());
        // These changes are larger, and would fill the table.
        for index in 0..12 {
            after[0].figures.insert(format!("losses cause-{index}"), 1_000_000.into());
        }
        after[0].figures.insert("refusals stream-capacity-exceeded".to_owned(), 9_000_000.into());
        compare(&before, &after).0.brief(200)
    };
    for (key, percent, headline, row) in [
        ("latency e2e p50_ns", 20, "Slower: a latency e2e p50 rose", "latency e2e p50"),
        ("latency e2e p50_ns", 2, "Within the thresholds: latency e2e p50 of a rose", "latency e2e p50"),
        ("latency e2e max_ns", 2, "but latency e2e max of a rose", "latency e2e max"),
    ] {
        let text = raised(key, percent);
        let (table, verdict) = text.split_once("\n\n").expect("a table");
        let rows = Vec::from_iter(table.lines().map(str::trim_start));
        assert!(rows[1].starts_with("delivered messages") && rows[2].starts_with(row), "{text}");
        assert!(verdict.contains(headline), "{text}");
        assert!(table.contains("refusals stream-capacity-exceeded"), "{text}");
    }
}

#[test]
fn rescued_messages_are_no_slowdown_and_hide_none() {
    let side = |offered: u64, latencies: &[(u64, u64)]| {
        let mut outcome = passing_outcome(0);
        outcome.figures["latency"].shape =
            Shape::Latency([("e2e", Default::default())].into_iter().collect());
        outcome.intended = offered;
        outcome.dispatched = latencies.iter().map(|(messages, _)| messages).sum();
        for (messages, latency_ns) in latencies {
            outcome = with_slow_messages(outcome, "e2e", *messages, *latency_ns);
        }
        measure_campaign(&[("a", &[outcome])])
    };
    let before = side(2_000, &[(1_000, 100)]);
    for rescued in [20, 1_000] {
        assert_eq!(verdict(&before, &side(2_000, &[(1_000, 100), (rescued, 900)])), Exit::Passed);
        assert_eq!(verdict(&before, &side(2_000, &[(980, 100), (20 + rescued, 900)])), Exit::Slow);
    }
    let doubled_load = side(4_000, &[(1_000, 100), (1_000, 900)]);
    assert_eq!(verdict(&before, &doubled_load), Exit::Slow, "no larger share was delivered");
}
