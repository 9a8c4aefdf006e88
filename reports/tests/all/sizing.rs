//! Tests the HTML report and charts of a capacity search (`groundhog size`).

use groundhog_reports::sizing::{Metric, Search, SearchReport, Trial};
use groundhog_reports::unit::Unit;
use std::collections::BTreeMap;
use std::fs;

/// The requirement: p99 latency stays below 100 ms.
const P99_LIMIT_NS: f64 = 1e8;
/// With this capacity, the trials up to 370 per second pass, and the three above fail.
const CAPACITY_PER_S: f64 = 455.0;

/// Trials of a queue that serves `capacity` messages per second.
fn sample_search(capacity: f64) -> Search {
    let mut search = Search { label: capacity.to_string(), ..Search::default() };
    for rate in [10.0, 1_000.0, 100.0, 320.0, 560.0, 420.0, 370.0] {
        // The p99 of an M/M/1 queue is ln(100) / (capacity - rate) seconds, and infinite beyond its capacity.
        let p99 = 4.6e9 / f64::max(capacity - rate, 0.0);
        let mut trial = Trial { value: rate, passed: p99 < P99_LIMIT_NS, ..Trial::default() };
        trial.label = format!("{rate}/s");
        let measured = [("p99", p99), ("offered", rate), ("delivered", capacity.min(rate))];
        trial.measured = measured.map(|(name, value)| (name.to_owned(), value)).into();
        search.trials.push(trial);
    }
    search.last_good =
        search.trials.iter().filter(|trial| trial.passed).map(|trial| trial.value).reduce(f64::max);
    search.first_bad =
        search.trials.iter().filter(|trial| !trial.passed).map(|trial| trial.value).reduce(f64::min);
    search
}

/// A report with one search for each capacity.
fn sample_report(capacities: &[f64]) -> SearchReport {
    let bounds = vec![("p99<100ms".to_owned(), P99_LIMIT_NS)];
    let p99 = Metric { name: "p99".to_owned(), unit: Unit::Nanoseconds, bounds };
    let rate = |name: &str| Metric { name: name.to_owned(), unit: Unit::PerSecond, bounds: Vec::new() };
    SearchReport {
        title: "Lane <rate>".to_owned(),
        answer: "One lane carries 370/s.".to_owned(),
        varied_key: "rate".to_owned(),
        repeat: "groundhog size lane".to_owned(),
        metrics: vec![p99, rate("offered"), rate("delivered"), rate("unmeasured")],
        searches: capacities.iter().copied().map(sample_search).collect(),
        ..SearchReport::default()
    }
}

/// The HTML report, and the charts by file name.
fn write_report(report: &SearchReport) -> (String, BTreeMap<String, String>) {
    let folder = tempfile::tempdir().unwrap();
    let page = fs::read_to_string(report.write(folder.path()).unwrap()).unwrap();
    let files = fs::read_dir(folder.path().join("charts")).unwrap().map(Result::unwrap);
    let read = |file: fs::DirEntry| {
        (file.file_name().into_string().unwrap(), fs::read_to_string(file.path()).unwrap())
    };
    (page, files.map(read).collect())
}

#[test]
fn charts_mark_the_requirement_and_the_answer() {
    let (page, charts) = write_report(&sample_report(&[CAPACITY_PER_S]));
    // 370 and 420 are close together on an axis from 10 to 1,000.
    let names = ["offered-delivered-by-rate.svg", "p99-by-rate-near-the-boundary.svg", "p99-by-rate.svg"];
    assert_eq!(Vec::from_iter(charts.keys()), names);
    assert!(charts[names[1]].contains("\n420/s\n") && !charts[names[1]].contains("\n10/s\n"));
    for text in
        ["required: p99&lt;100ms", "last good: 370/s", "first bad: 420/s", "infinite (undelivered)", "xmlns="]
    {
        assert!(charts["p99-by-rate.svg"].contains(text), "{text}");
    }
    assert!(page.contains("Lane &lt;rate&gt;"));
    assert_eq!(page.matches(">PASSED<").count(), 4);
    assert_eq!(page.matches(">FAILED<").count(), 3);
}

#[test]
fn a_trial_shows_its_seeds_and_what_is_uncertain_about_it() {
    let mut report = sample_report(&[CAPACITY_PER_S]);
    let trial = report.searches[0].trials.iter_mut().find(|trial| !trial.passed).unwrap();
    trial.is_unsure = true;
    trial.seeds = 77;
    trial.measured.insert("p99".to_owned(), 123e6);
    trial.sparse.insert("p99".to_owned());
    let (page, _) = write_report(&report);
    for text in [">unsure<", ">77<", ">~123 ms<", "fewer than ten samples"] {
        assert_eq!(page.matches(text).count(), 1, "{text}");
    }
}

#[test]
fn a_flat_metric_has_no_chart_unless_it_crosses_its_threshold() {
    let mut report = sample_report(&[CAPACITY_PER_S]);
    for trial in &mut report.searches[0].trials {
        let p99 = P99_LIMIT_NS + if trial.passed { -1.0 } else { 1.0 };
        trial.measured = [("p99".to_owned(), p99), ("offered".to_owned(), 50.0)].into();
    }
    let (page, charts) = write_report(&report);
    assert!(charts.keys().all(|name| name.starts_with("p99")), "{:?}", charts.keys());
    assert!(page.contains("all trials are within 2 %: offered."));
}

#[test]
fn a_second_key_adds_a_heat_map_with_a_cell_per_trial() {
    let mut report = sample_report(&[200.0, CAPACITY_PER_S, 900.0]);
    report.by = Some("disk".to_owned());
    let (_, charts) = write_report(&report);
    let heat_map = &charts["heat-map-of-p99-by-rate-and-disk.svg"];
    // Three searches of seven trials.
    assert_eq!(heat_map.matches("<title>").count(), 3 * 7);
    assert!(heat_map.contains("disk = 200") && heat_map.contains("<title>46 ms at 100/s</title>"));
}

#[test]
fn every_colour_has_a_dark_variant() {
    let (_, charts) = write_report(&sample_report(&[CAPACITY_PER_S]));
    for chart in charts.values() {
        let (_, dark) = chart.split_once("prefers-color-scheme: dark").unwrap();
        let colours: Vec<&str> = chart.split("=\"#").skip(1).map(|rest| &rest[..6]).collect();
        assert!(colours.len() > 10);
        assert!(colours.iter().all(|colour| dark.contains(&format!("[fill='#{colour}']"))), "{colours:?}");
    }
}

#[test]
fn a_single_extreme_trial_is_drawn() {
    for value in [0.0, 1e-9, -3.0, 1e19, f64::INFINITY] {
        let mut report = sample_report(&[CAPACITY_PER_S]);
        // XML forbids these characters.
        report.by = Some("\u{ffff}\u{1b}".to_owned());
        let mut trial = Trial { value, label: value.to_string(), passed: true, ..Trial::default() };
        trial.measured.insert("offered".to_owned(), value);
        report.searches[0].trials = vec![trial];
        let (_, charts) = write_report(&report);
        assert_eq!(charts.len(), 2);
        assert!(
            charts.values().all(|chart| !chart.contains("NaN") && !chart.contains(['\u{ffff}', '\u{1b}']))
        );
    }
}
