//! The output, exit codes and cleanup of `groundhog bench admissions`, using very short measurements.

use crate::common::{command, exit, stderr, stdout, stdout_json};
use serde_json::Value;
use std::path::Path;
use std::process::Output;

fn bench(directory: &Path, options: &[&str]) -> Output {
    command(&["bench", "admissions", "--dir"])
        .arg(directory)
        .args(options)
        .output()
        .expect("the command runs")
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is not a number"))
}

fn is_empty(directory: &Path) -> bool {
    std::fs::read_dir(directory).expect("the directory exists").next().is_none()
}

#[test]
fn the_table_has_a_row_per_in_flight_count_and_no_files_remain() {
    let directory = tempfile::tempdir().expect("a directory");
    let output = bench(directory.path(), &["--seconds", "0.05", "--in-flight", "1,4"]);
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stderr(&output));
    let text = stdout(&output);
    assert!(text.contains("real time") && text.contains("raw/s"), "{text}");
    let rows: Vec<Vec<&str>> = text
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>())
        .filter(|cells| cells.first().is_some_and(|first| first.parse::<u32>().is_ok()))
        .collect();
    assert_eq!(rows.iter().map(|row| row[0]).collect::<Vec<_>>(), ["1", "4"], "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert_eq!(crate::common::stderr(&output), "", "no bar without a terminal");
    assert!(is_empty(directory.path()));
}

#[test]
fn json_counts_are_consistent() {
    let directory = tempfile::tempdir().expect("a directory");
    let options = ["--seconds", "0.1", "--in-flight", "16", "--json"];
    // By default each admission opens a new stream. With `--streams 2`, all of them share two.
    let one_stream_each = stdout_json(&bench(directory.path(), &options));
    let shared_streams = stdout_json(&bench(directory.path(), &[&options[..], &["--streams", "2"]].concat()));
    for (result, streams) in [(&one_stream_each, None), (&shared_streams, Some(2))] {
        assert_eq!(result["streams"].as_u64(), streams);
        assert_eq!(result["time"], "this machine's real time");
        let row = &result["rows"][0];
        let admissions = number(&row["admissions"]);
        let batches = number(&row["batches"]);
        assert!(admissions > 0 && batches > 0, "{row}");
        assert_eq!(number(&row["transitions"]), admissions, "each admission waits for one batch: {row}");
        assert!(number(&row["latency_ns"]["max"]) > 1_000, "{row}");
        // `raw` is the same disk's rate without the engine.
        assert!(number(&row["elapsed_ns"]) > 0 && number(&row["raw"]["records"]) > 0, "{row}");
        // A percentile is only reported with at least ten samples above it.
        assert_eq!(row["latency_ns"]["p99"].is_null(), admissions < 1_000, "{row}");
        let records = number(&row["records"]);
        match streams {
            None => assert_eq!(records, admissions, "each admission writes a record of its own: {row}"),
            Some(streams) => assert!(records <= streams * batches, "streams share records: {row}"),
        }
    }
}

#[test]
fn a_killed_process_admits_nothing_twice_and_signs_no_sequence_twice() {
    let directory = tempfile::tempdir().expect("a directory");
    let output = bench(directory.path(), &["--kill", "--rounds", "3"]);
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stdout(&output));
    let text = stdout(&output);
    for expected in ["admitted twice  never", "signed twice    never", "does not show   power loss"] {
        assert!(text.contains(expected), "{text}");
    }
    assert!(is_empty(directory.path()));
}

#[test]
fn kill_results_are_reported_as_json_and_transactions_of_all_incarnations_are_resubmitted() {
    let directory = tempfile::tempdir().expect("a directory");
    let output = bench(directory.path(), &["--kill", "--rounds", "4", "--seed", "9", "--json"]);
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stdout(&output));
    let summary = stdout_json(&output);
    assert_eq!(summary["rounds"].as_array().map(Vec::len), Some(4));
    assert_eq!((number(&summary["admitted_twice"]), number(&summary["signed_twice"])), (0, 0));
    // The final boot resubmits every earlier transaction, and also signs a few new ones.
    let streams = 16;
    let new_per_stream = 4;
    let new_at_the_end = streams * new_per_stream;
    let signed = number(&summary["sequences_signed"]);
    assert_eq!(number(&summary["handed_in_at_the_end"]) + new_at_the_end, signed, "{summary}");
    assert!(number(&summary["admitted"]) >= new_at_the_end, "{summary}");
    // A kill skips at most one lease of sequence numbers.
    assert!(number(&summary["most_skipped_by_a_kill"]) <= 64, "{summary}");
}

#[test]
fn an_engine_that_forgets_is_detected() {
    let directory = tempfile::tempdir().expect("a directory");
    let options = ["--kill", "--rounds", "6", "--bug", "memory-store-after-restart"];
    let output = bench(directory.path(), &options);
    assert_eq!(output.status.code(), Some(exit::FAILED), "{}", stdout(&output));
    let text = stdout(&output);
    for invariant in ["streams/at-most-once", "streams/one-digest"] {
        assert!(text.contains(&format!("FAILED   {invariant}")), "{text}");
    }
    let last = text.lines().next_back().unwrap_or_default();
    let repeat = last.trim().strip_prefix("repeat   ").unwrap_or_else(|| panic!("{text}"));
    assert!(repeat.contains("--kill --rounds 6") && repeat.contains("--bug memory-store"), "{repeat}");
    assert!(is_empty(directory.path()), "a failure caused by an injected bug must leave no files");
}

#[test]
fn invalid_arguments_exit_with_2_before_anything_is_measured() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("file");
    std::fs::write(&file, "in the way").expect("a file");
    let cases: [(&Path, &[&str], &str); 6] = [
        (&file, &[], "cannot write"),
        (&directory.path().join("nowhere"), &["--kill"], "cannot write"),
        (directory.path(), &["--kill", "--bug", "early-releese"], "the nearest is `early-release`"),
        (directory.path(), &["--bug", "early-release"], "--kill"),
        (directory.path(), &["--kill", "--streams", "3"], "cannot be used with"),
        (directory.path(), &["--seconds", "0"], "from 0.01 to 600 seconds"),
    ];
    for (path, options, expected) in cases {
        let output = bench(path, options);
        let error = stderr(&output);
        assert_eq!(output.status.code(), Some(exit::ERROR), "{options:?}: {error}");
        assert!(error.contains(expected), "{options:?}: {error}");
        assert_eq!(stdout(&output), "", "{options:?}");
    }
}
