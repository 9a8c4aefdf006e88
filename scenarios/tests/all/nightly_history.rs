//! The history file of `groundhog nightly`, which has one JSON line per run, loses no entry, and no stored
//! verdict contradicts the exit code.

use crate::common::{TINY_SCENARIO, assert_exit, exit, groundhog_in, history_verdicts, saved_verdict};
use std::fs;
use std::process::Command;

const NIGHTLY: &[&str] =
    &["nightly", TINY_SCENARIO, "--from", "5", "--seeds", "2", "--history", "history.jsonl"];

#[test]
fn a_last_entry_without_a_newline_is_read_and_kept() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    assert_exit(
        &groundhog_in(folder, &[NIGHTLY, &["--bug", "no-registry"]].concat()),
        exit::FAILED,
        "FAILED",
    );
    let history = folder.join("history.jsonl");
    fs::write(&history, fs::read_to_string(&history).unwrap().trim_end()).unwrap();
    assert_exit(&groundhog_in(folder, &["history", "history.jsonl"]), exit::SUCCESS, "FAILED on");
    assert_exit(&groundhog_in(folder, NIGHTLY), exit::SUCCESS, "PASSED");
    assert_eq!(history_verdicts(folder), ["FAILED", "PASSED"]);
}

#[test]
fn both_html_reports_name_the_date_and_commit_and_show_a_trend_from_the_second_run() {
    let folder = tempfile::tempdir().unwrap();
    for (commit, has_trend) in [("first", false), ("second", true)] {
        let output = groundhog_in(folder.path(), &[NIGHTLY, &["--commit", commit]].concat());
        assert_exit(&output, exit::SUCCESS, "PASSED");
        for name in ["report.html", "nightly.html"] {
            let html = fs::read_to_string(folder.path().join("out/nightly").join(name)).unwrap();
            assert!(
                html.contains("<h1>Nightly run of 2") && html.contains(&format!(", commit {commit}</h1>"))
            );
            assert_eq!(html.contains("Seeds per nightly run"), has_trend, "{name}");
        }
    }
}

#[test]
fn another_kind_of_file_is_left_untouched_and_the_previous_verdict_is_archived() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    assert_exit(&groundhog_in(folder, NIGHTLY), exit::SUCCESS, "PASSED");
    let history = folder.join("history.jsonl");
    for content in [r#"{"format": 2}"#, r#"{"format": 2"#, r#"{"at":"home"}"#, "{\n}\n", "notes", "\0\0"] {
        fs::write(&history, content).unwrap();
        assert_exit(&groundhog_in(folder, NIGHTLY), exit::ERROR, "not a history entry");
        assert_eq!(fs::read_to_string(&history).unwrap(), content);
        assert_eq!(saved_verdict(&folder.join("out/nightly")), None);
    }
}

#[test]
fn concurrent_runs_each_add_an_entry() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    std::thread::scope(|scope| {
        for out_folder in ["a", "b", "c"] {
            scope.spawn(move || {
                assert_exit(
                    &groundhog_in(folder, &[NIGHTLY, &["--out", out_folder]].concat()),
                    exit::SUCCESS,
                    "PASSED",
                )
            });
        }
    });
    assert_eq!(history_verdicts(folder), ["PASSED"; 3]);
}

/// Runs with a limit on the size of each file, which fails writes as a full disk does and needs no
/// privileges.
fn assert_write_fails(folder: &std::path::Path, limit_bytes: usize) {
    // `ulimit -f` counts blocks. With SIGXFSZ ignored, a write fails instead of killing the process.
    const BLOCK_BYTES: usize = 1_024;
    let script = format!("trap '' XFSZ; ulimit -f {}; exec \"$0\" \"$@\"", limit_bytes / BLOCK_BYTES);
    let mut shell = Command::new("bash");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_groundhog")]).args(NIGHTLY).current_dir(folder);
    assert_exit(&shell.output().unwrap(), exit::ERROR, "not written");
}

#[test]
fn the_history_records_no_pass_if_the_report_could_not_be_written() {
    let folder = tempfile::tempdir().unwrap();
    // The limit leaves room for a history entry, but not for the reports.
    assert_write_fails(folder.path(), 2_048);
    assert_eq!(history_verdicts(folder.path()), ["INCOMPLETE"]);
    assert_eq!(saved_verdict(&folder.path().join("out/nightly")), None);
}

#[test]
fn the_report_shows_no_pass_if_the_history_could_not_be_written() {
    const LIMIT_BYTES: usize = 1 << 20;
    let folder = tempfile::tempdir().unwrap();
    let history = folder.path().join("history.jsonl");
    // The reports fit within the limit, but only the first 100 bytes of a new history entry do.
    let almost_full = " ".repeat(LIMIT_BYTES - 100);
    fs::write(&history, &almost_full).unwrap();
    assert_write_fails(folder.path(), LIMIT_BYTES);
    let report = folder.path().join("out/nightly");
    assert_eq!(saved_verdict(&report).as_deref(), Some("INCOMPLETE"));
    assert!(!report.join("nightly.html").exists());
    assert!(fs::read_to_string(history).unwrap() == almost_full, "the partial entry is removed");
}

#[test]
fn the_next_run_starts_after_the_seeds_of_the_random_settings() {
    let folder = tempfile::tempdir().unwrap();
    assert_exit(
        &groundhog_in(folder.path(), &[NIGHTLY, &["--random-runs", "6"]].concat()),
        exit::SUCCESS,
        "PASSED",
    );
    // The run starts at seed 5, and its six random runs use more seeds than its two ordinary ones.
    let entry = fs::read_to_string(folder.path().join("history.jsonl")).unwrap();
    assert_eq!(serde_json::from_str::<serde_json::Value>(&entry).unwrap()["next_seed"], 5 + 6);
}
