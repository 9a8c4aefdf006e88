//! Tests of the terminal summary.

use crate::samples::{
    coverage_targets, failing_outcome, passing_outcome, run_totals, sample_plan, scenario_facts,
    with_run_report,
};
use groundhog_reports::{Exit, Failure, Part, Report, TerminalOptions, Totals, terminal};
use groundhog_sim::figures::{Figure, LimitUse, Shape, Span};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::SimTime;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::BTreeMap;
use std::time::Duration;
use unicode_width::UnicodeWidthStr;

/// The label and 64 hex digits. This line is never wrapped.
const FINGERPRINT_LINE_LENGTH: usize = "fingerprint ".len() + 64;
const OPTIONS: TerminalOptions = TerminalOptions { width: 80, colour: false, verbose: true };

/// The terminal summary of one run. It has one failure unless `exit` is `Passed`.
fn run_summary(plan: &Plan, outcome: &Outcome, exit: Exit, options: TerminalOptions) -> String {
    let failure = Failure::new(exit, "streams/at-most-once", "twice");
    let failures = if exit == Exit::Passed { Vec::new() } else { vec![failure] };
    with_run_report(plan, outcome, &failures, |report| terminal(report, options, &Default::default()))
}

fn assert_fits(text: &str, width: usize) {
    for line in text.lines().filter(|line| !line.starts_with("fingerprint ")) {
        assert!(line.chars().count() <= width, "{} columns of {width}: {line}", line.chars().count());
        assert_eq!(line, line.trim_end());
    }
}

#[test]
fn the_verdict_is_first_and_every_line_fits_eighty_columns() {
    let mut plan = sample_plan("crash-mid-batch", u64::MAX);
    plan.bugs = vec!["early-release".to_owned()];
    for (outcome, exit) in [(passing_outcome(1), Exit::Passed), (failing_outcome(2), Exit::Broken)] {
        for verbose in [false, true] {
            let text = run_summary(&plan, &outcome, exit, TerminalOptions { verbose, ..OPTIONS });
            assert_fits(&text, 80);
            assert!(text.starts_with(&format!("{}   crash-mid-batch   seed ", exit.verdict())), "{text}");
            assert!(text.contains("  injected bugs   early-release\n") && !text.contains('\x1b'));
            assert_eq!(text.contains("coverage"), verbose, "{text}");
            assert_eq!(text.contains("\n  messages "), verbose || exit == Exit::Passed, "{text}");
            assert!(text.lines().last().is_some_and(
                |last| last.starts_with("fingerprint ") && last.len() == FINGERPRINT_LINE_LENGTH
            ));
        }
    }
}

#[test]
fn a_percentile_without_ten_samples_above_is_a_dash() {
    let text = run_summary(&sample_plan("a", 7), &passing_outcome(7), Exit::Passed, OPTIONS);
    let row = |class: &str| {
        let line = text.lines().find(|line| line.trim_start().starts_with(class));
        line.unwrap().split_whitespace().map(str::to_owned).collect::<Vec<_>>()
    };
    // A row has the class, its number of samples and then the percentiles, where a latency takes two words.
    // With 15 samples, `application` has no percentile. With 900, `e2e` lacks the last two.
    assert_eq!(row("application")[2..6], ["-", "-", "-", "-"]);
    assert_eq!(row("e2e")[8..10], ["-", "-"]);
    assert!(!row("control").contains(&"-".to_owned()));
}

#[test]
fn a_missed_requirement_lists_the_limits_that_came_close_and_a_pass_lists_none() {
    let mut outcome = passing_outcome(7);
    for (id, most) in [("nearly-full", 75), ("roomy", 74)] {
        let shape = Shape::Limit { used: LimitUse { most, limit: 100 }, over_time: Vec::new() };
        outcome.figures.insert(id, Figure::new("A table", "entries", shape));
    }
    let text = run_summary(
        &sample_plan("a", 7),
        &outcome,
        Exit::Slow,
        TerminalOptions { verbose: false, ..OPTIONS },
    );
    assert!(text.contains("nearly-full") && !text.contains("roomy"), "{text}");
    let brief = TerminalOptions { verbose: false, ..OPTIONS };
    let text = run_summary(&sample_plan("a", 7), &outcome, Exit::Passed, brief);
    assert!(
        text.contains("messages") && !text.contains("nearly-full") && !text.contains("simulated"),
        "{text}"
    );
}

#[test]
fn losses_without_a_cause_are_reported() {
    let outcome = Outcome { losses: BTreeMap::from([("link-loss", 1)]), ..passing_outcome(7) };
    let text = run_summary(&sample_plan("a", 7), &outcome, Exit::Passed, OPTIONS);
    assert!(text.contains("not delivered, cause unknown"), "{text}");
}

#[test]
fn losses_without_a_cause_are_not_among_the_main_causes() {
    let losses = BTreeMap::from([("refused", 60), ("unexplained", 30)]);
    let outcome = Outcome { intended: 100, dispatched: 10, losses, ..passing_outcome(7) };
    let text = run_summary(&sample_plan("a", 7), &outcome, Exit::Passed, OPTIONS);
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    assert!(text.contains("(most: refused 60), 30 not delivered, cause unknown"), "{text}");
}

#[test]
fn colour_changes_nothing_but_colour() {
    let plan = sample_plan("a", 7);
    let outcome = failing_outcome(7);
    let summary_with_colour =
        |colour| run_summary(&plan, &outcome, Exit::Broken, TerminalOptions { colour, ..OPTIONS });
    let plain = summary_with_colour(false);
    let coloured = summary_with_colour(true);
    assert_ne!(plain, coloured);
    let bold_red = "\x1b[1;31m";
    let reset = "\x1b[0m";
    assert_eq!(coloured.replace(bold_red, "").replace(reset, ""), plain);
}

#[test]
fn a_campaign_has_a_line_for_each_thing_checked_and_the_verdict_last() {
    let scenarios = ["crash-mid-batch", "a-scenario-with-a-very-long-name"].map(|name| {
        let mut totals = Totals::new(name);
        for seed in 0..4 {
            let outcome = if seed == 2 { failing_outcome(seed) } else { passing_outcome(seed) };
            totals.add(run_totals(&sample_plan(name, seed), &outcome));
        }
        scenario_facts(totals, coverage_targets())
    });
    let report = Report {
        command: "groundhog run all --seeds 4",
        real: Duration::from_secs(1),
        scenarios: &scenarios,
        parts: &[Part { what: "regression cases", passed: 57, of: 57, verdict: Exit::Passed }],
        failures: &[],
        exit: Exit::Broken,
        run: None,
        trace: None,
        ..Report::default()
    };
    assert_eq!(
        terminal(&report, TerminalOptions { verbose: false, ..OPTIONS }, &Default::default()),
        "  regression cases        PASSED           57 of 57
  crash-mid-batch         FAILED           3 of 4 seeds passed
  a-scenario-with-a-very-long-name
                          FAILED           3 of 4 seeds passed
  excused         36 violations: failed-batch-landed 36
FAILED   6 of 8 seeds of 2 scenarios passed, in 1.00 s of real time
"
    );
    let narrow =
        terminal(&report, TerminalOptions { verbose: false, width: 40, ..OPTIONS }, &Default::default());
    assert!(narrow.contains("  crash-mid-batch\n    FAILED           3 of 4 seeds passed\n"), "{narrow}");
    let text = terminal(&report, OPTIONS, &Default::default());
    assert_fits(&text, 80);
    assert!(text.contains("death/process/sender/directory-flush"), "{text}");
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 24,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn every_line_fits_any_width(width in 40_u16..140, name in "\\PC{0,60}", control in "[\\x00-\\x1f]{0,3}") {
        let plan = sample_plan("a", 3);
        let mut outcome = failing_outcome(3);
        let label = format!("{name}{control}end");
        let stall = Span { label, from: SimTime(0), until: SimTime(5) };
        outcome.figures["custody-stalls"].shape = Shape::Spans(vec![stall]);
        let text = run_summary(&plan, &outcome, Exit::Broken, TerminalOptions { width, ..OPTIONS });
        for line in text.lines().filter(|line| !line.starts_with("fingerprint ")) {
            prop_assert!(line.width() <= usize::from(width), "{}", line);
            prop_assert!(!line.chars().any(char::is_control));
        }
    }
}

#[test]
fn excused_violations_are_counted_by_deviation_for_a_run_and_for_a_campaign() {
    let plan = sample_plan("crash-mid-batch", 1);
    let deviations = BTreeMap::from([("cancelled-caller", 1), ("failed-batch-landed", 3)]);
    let outcome = Outcome { deviations, ..passing_outcome(1) };
    let options = TerminalOptions { width: 100, verbose: false, ..OPTIONS };
    let check = |report: &Report<'_>, expected: &str| {
        let text = terminal(report, options, &Default::default());
        assert!(text.contains(&format!("  excused         {expected}\n")), "{text}");
        let folder = tempfile::tempdir().expect("a folder");
        // An interim report is enough, and omits the charts.
        let page = groundhog_reports::write(folder.path(), report, true).expect("it is written");
        let page = std::fs::read_to_string(page).expect("a page");
        assert!(page.contains(&format!("<dt>Excused</dt><dd>{expected}</dd>")), "{expected}");
    };
    with_run_report(&plan, &outcome, &[], |report| {
        check(report, "4 violations: failed-batch-landed 3, cancelled-caller 1");
        let scenarios = [report.scenarios[0].clone(), report.scenarios[0].clone()];
        check(
            &Report { scenarios: &scenarios, run: None, ..*report },
            "8 violations: failed-batch-landed 6, cancelled-caller 2",
        );
    });
    let without_deviations = Outcome { deviations: BTreeMap::new(), ..outcome };
    assert!(!run_summary(&plan, &without_deviations, Exit::Passed, options).contains("excused"));
}
