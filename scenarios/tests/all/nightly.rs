//! `groundhog nightly` finds and shrinks injected bugs and reports skipped work. However it ends, the exit
//! code, terminal output, JSON summary and HTML report agree.
//!
//! A running command keeps its `summary.json` up to date, so the tests watch that file to decide when to stop
//! it. The summary's `parts` are the run's phases, of which the first is the regression cases.

use crate::common::{
    TERMINATE, assert_exit, command, exit, groundhog_in, repeat_command, run_in_shell_at, send_signal,
    single_spaced, stderr, stdout, stdout_json,
};
use crate::corpus::built_in_case_count;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Child, Output, Stdio};
use std::time::Duration;

const NIGHTLY: &[&str] = &["nightly", "--from", "5", "--jobs", "2"];

/// A scenario with short runs, one regression case and one injected bug.
const SMALL_SCENARIO: &str = "handler-rejects";

fn read_summary(folder: &Path) -> Value {
    let text = std::fs::read(folder.join("summary.json")).expect("a summary");
    serde_json::from_slice(&text).expect("JSON")
}

/// Asserts that the exit code, terminal output, summary and HTML report all give this verdict.
fn assert_verdict(folder: &Path, output: &Output, code: i32, verdict: &str) {
    let text = stdout(output);
    let out_dir = folder.join("out/nightly");
    assert_eq!(output.status.code(), Some(code), "{text}{}", stderr(output));
    assert!(text.contains(&format!("\n{verdict}   ")), "{text}");
    let summary = read_summary(&out_dir);
    assert_eq!((&summary["verdict"], &summary["exit_code"]), (&verdict.into(), &code.into()));
    let html = std::fs::read_to_string(out_dir.join("report.html")).expect("an HTML report");
    assert!(html.contains(&format!("<b>{verdict}</b>")), "{verdict}");
}

/// Waits until the running command's summary satisfies `condition`.
fn wait_for_summary(process: &mut Child, out_dir: &Path, condition: impl Fn(&Value) -> bool) {
    while !out_dir.join("summary.json").exists() || !condition(&read_summary(out_dir)) {
        assert!(
            process.try_wait().expect("the process status is available").is_none(),
            "the process exited early"
        );
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Starts a nightly run and sends SIGTERM once its summary satisfies `condition`, so that the test does not
/// depend on the machine's speed.
fn nightly_until(
    folder: &Path,
    out_dir: &str,
    arguments: &[&str],
    condition: impl Fn(&Value) -> bool,
) -> Output {
    let mut nightly = command(&[NIGHTLY, &["--for", "1h", "--out", out_dir], arguments].concat());
    nightly.current_dir(folder).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = nightly.spawn().expect("the command runs");
    wait_for_summary(&mut process, &folder.join(out_dir), condition);
    send_signal(&process, TERMINATE);
    process.wait_with_output().expect("the process exits")
}

#[test]
fn an_injected_bug_is_found_and_shrunk_but_not_offered_for_the_corpus() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = [SMALL_SCENARIO, "--bug", "no-registry", "--seeds", "2"];
    let output = groundhog_in(folder.path(), &[NIGHTLY, &options].concat());
    assert_bug_was_shrunk(folder.path(), &output);
    let text = stdout(&output);
    let (first_lines, _) = text.split_once("\n\n").expect("a paragraph");
    assert!(first_lines.contains("was violated first") && first_lines.contains("engine/src/"), "{text}");
    assert!(first_lines.contains("answered") && first_lines.contains("no-registry"), "{text}");
}

#[test]
fn a_pass_says_where_its_injected_bug_would_be_found() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ["steady-guard", "--bug", "journal-flush-retried", "--seeds", "1"];
    let text = stdout(&groundhog_in(folder.path(), &[NIGHTLY, &options].concat()));
    assert!(text.contains("PASSED") && text.contains("journal-flush-retried violates"), "{text}");
}

#[test]
#[ignore = "exhaustive: runs seeds for 20 s until the first shrinking pass"]
fn exhaustive_a_run_with_a_time_limit_shrinks_a_failure_long_before_its_end() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = [SMALL_SCENARIO, "--bug", "no-registry", "--random-runs", "0"];
    let output = nightly_until(folder.path(), "out/nightly", &options, |summary| {
        summary["failures"][0]["details"]["smallest_case"].is_string()
    });
    assert_bug_was_shrunk(folder.path(), &output);
}

fn assert_bug_was_shrunk(folder: &Path, output: &Output) {
    assert_verdict(folder, output, exit::FAILED, "FAILED");
    let text = stdout(output);
    assert!(text.contains("\n  minimal case    "), "{text}");
    assert!(text.contains("\nreport   out/nightly/report.html\n"), "{text}");
    assert!(!text.contains("corpus add"), "an injected bug must not be offered for the corpus: {text}");
    let line = repeat_command(&text);
    assert!(line.contains(" replay out/nightly/"), "{line}");
    let again = run_in_shell_at(folder, line);
    assert_eq!(again.status.code(), Some(exit::FAILED), "{line}: {}", stderr(&again));
}

/// Creates `corpus/` with a case of [`SMALL_SCENARIO`] that has more restarts than the scenario tolerates.
pub fn write_failing_corpus(folder: &Path) {
    let plan = groundhog_in(
        folder,
        &["plan", SMALL_SCENARIO, "--set", "crashes.at_time=8", "--set", "crypto=keyed-hash"],
    );
    std::fs::write(folder.join("plan.json"), plan.stdout).expect("a file");
    let add = ["corpus", "add", "plan.json", "--corpus", "corpus", "--reason", "a test"];
    assert_exit(&groundhog_in(folder, &add), exit::SUCCESS, "added");
}

#[test]
fn a_stale_case_passes_with_a_command_that_renews_it_if_the_self_test_detects_its_bug() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let corpus = folder.join("corpus");
    std::fs::create_dir(&corpus).expect("a folder");
    let case = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus/panic-keeps-id.json");
    let case = std::fs::read_to_string(case).expect("a regression case");
    // The plan never fills the registry, so this bug cannot show.
    std::fs::write(corpus.join("x.json"), case.replace("panic-keeps-id", "evicts-oldest")).expect("a file");
    let output =
        groundhog_in(folder, &[NIGHTLY, &[SMALL_SCENARIO, "--seeds", "1", "--corpus", "corpus"]].concat());
    let text = single_spaced(&assert_exit(&output, exit::SUCCESS, "PASSED"));
    assert!(
        text.contains("case x violates nothing, but no longer shows the injected bug evicts-oldest"),
        "{text}"
    );

    let notes = stderr(&output);
    let renewal = notes.lines().find(|line| line.contains(" corpus add ")).expect("a command");
    assert_exit(&run_in_shell_at(folder, renewal), exit::SUCCESS, "added");
    assert_exit(
        &groundhog_in(folder, &["corpus", "run", "x", "--corpus", "corpus"]),
        exit::SUCCESS,
        "PASSED",
    );
}

#[test]
fn a_failing_regression_case_fails_and_running_out_of_time_is_incomplete() {
    let folder = tempfile::tempdir().expect("a folder");
    write_failing_corpus(folder.path());
    // The regression cases are built in, so a nightly job can run from any directory.
    let out_folder = folder.path().join("out/nightly").display().to_string();
    let corpus = folder.path().join("corpus").display().to_string();
    let failed =
        nightly_until(Path::new("/"), &out_folder, &[SMALL_SCENARIO, "--corpus", &corpus], |summary| {
            summary["parts"][0]["verdict"].is_string()
        });
    assert_verdict(folder.path(), &failed, exit::FAILED, "FAILED");
    let summary = read_summary(&folder.path().join("out/nightly"));
    assert_eq!(summary["parts"][0]["verdict"], "FAILED", "{summary:#}");
    // The scenario's built-in case and the failing one.
    assert_eq!(summary["parts"][0]["of"], 2);

    // A second run in the same folder takes the whole catalogue, and has no time to check anything.
    let short = groundhog_in(folder.path(), &[NIGHTLY, &["--for", "1ms", "--history", "history"]].concat());
    assert_verdict(folder.path(), &short, exit::INCOMPLETE, "INCOMPLETE");
    assert_eq!(read_summary(&folder.path().join("out/nightly"))["parts"][0]["of"], built_in_case_count());
    let text = stdout(&short);
    assert!(!text.contains("FAILED") && text.matches("INCOMPLETE").count() == 1, "{text}");
    assert!(text.contains("nothing failed, but time ran out\n  left            baselines "), "{text}");
    let html = std::fs::read_to_string(folder.path().join("out/nightly/report.html")).expect("a report");
    assert_eq!(html.matches("<h2>INCOMPLETE").count(), 1, "the unfinished phases share one box");
    assert!(html.contains("No seed completed") && !html.contains("NOTHING CHECKED"));
    let history = stdout(&groundhog_in(folder.path(), &["history", "history"]));
    let trend = std::fs::read_to_string(folder.path().join("out/nightly/nightly.html")).expect("a report");
    assert!(!history.contains("first bad commit") && !trend.contains("first bad commit"), "{history}");
    let earlier =
        std::fs::read_dir(folder.path().join("out/nightly/earlier")).expect("the first run was archived");
    assert_eq!(earlier.count(), 1, "the first run must be archived in one folder");
    // A run that fails to start must not leave the previous run's summary in place.
    let rejected = groundhog_in(folder.path(), &[NIGHTLY, &["--corpus", "mistyped"]].concat());
    assert_eq!(rejected.status.code(), Some(exit::ERROR), "{}", stdout(&rejected));
    assert!(!folder.path().join("out/nightly/summary.json").exists());
}

#[test]
#[ignore = "slow"]
fn the_case_sweeps_of_the_next_run_continue_where_these_stopped() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let options = [SMALL_SCENARIO, "--history", "history"];
    let part = |summary: &Value, what: &str| {
        summary["parts"].as_array().into_iter().flatten().find(|part| part["what"] == what).cloned()
    };
    // That phase follows the sweeps, which end early because the only case is small.
    nightly_until(folder, "out/nightly", &options, |summary| part(summary, "random settings").is_some());
    let sweeps = part(&read_summary(&folder.join("out/nightly")), "case sweeps").expect("the phase has run");
    assert!(sweeps["of"].as_u64() > Some(0) && sweeps["passed"] == sweeps["of"], "{sweeps}");
    let next_turn = || {
        groundhog_in(folder, &[NIGHTLY, &options, &["--write-list", "list"]].concat());
        let list: Value = serde_json::from_slice(&std::fs::read(folder.join("list")).unwrap()).unwrap();
        list["sweep_turn"].as_u64().expect("the history has a turn")
    };
    let first = next_turn();
    // Even a run that finishes no turn moves on.
    groundhog_in(folder, &[NIGHTLY, &options, &["--for", "1ns"]].concat());
    assert_eq!(next_turn(), first + 1);
}

/// Kills the command as soon as its summary lists a failure, and returns the summary left behind.
fn kill_after_failure(folder: &Path, arguments: &[&str], out_dir: &str) -> Value {
    let mut process = command(arguments);
    let mut process = process.current_dir(folder).stdout(Stdio::null()).spawn().expect("the command runs");
    let out_dir = folder.join(out_dir);
    wait_for_summary(&mut process, &out_dir, |summary| !summary["failures"][0].is_null());
    process.kill().expect("the process is running");
    process.wait().expect("the process exits");
    let html = std::fs::read_to_string(out_dir.join("report.html")).expect("an HTML report");
    assert!(html.contains("<b>INCOMPLETE</b>"));
    read_summary(&out_dir)
}

#[test]
fn a_killed_run_leaves_its_failures_in_an_incomplete_summary() {
    let folder = tempfile::tempdir().expect("a folder");
    write_failing_corpus(folder.path());
    let nightly = [NIGHTLY, &[SMALL_SCENARIO, "--for", "1h", "--corpus", "corpus"]].concat();
    let campaign =
        ["run", "crash-mid-batch", "--seeds", "1000000", "--bug", "early-release", "--out", "many"];
    for (arguments, out_dir) in [(&nightly[..], "out/nightly"), (&campaign, "many")] {
        let summary = kill_after_failure(folder.path(), arguments, out_dir);
        assert_eq!(
            (&summary["verdict"], &summary["exit_code"]),
            (&"INCOMPLETE".into(), &exit::INCOMPLETE.into())
        );
        assert_eq!(summary["failures"][0]["exit"], "FAILED", "{summary:#}");
    }
    assert!(folder.path().join("many/crash-mid-batch-0/plan.json").exists(), "the failing plan");
    // The same nightly command resumes the killed run. The memory limit only ends it quickly.
    let resume =
        ["nightly", SMALL_SCENARIO, "--for", "1h", "--corpus", "corpus", "--from", "5", "--max-memory", "1"];
    let resumed = groundhog_in(folder.path(), &resume);
    assert!(stderr(&resumed).contains("resuming an interrupted nightly run"), "{}", stderr(&resumed));
}

/// The contents of the files below `folder`, by relative path, with wall-clock durations removed. The lock
/// file, the saved state and the history report are left out.
fn comparable_files(folder: &Path) -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(folder).expect("a folder").flatten() {
        let name = entry.file_name().into_string().expect("a name");
        let path = entry.path();
        if path.is_dir() {
            for (relative_path, text) in comparable_files(&path) {
                files.insert(format!("{name}/{relative_path}"), text);
            }
        } else if ![".groundhog", "night.msgpack", "nightly.html"].contains(&name.as_str()) {
            files.insert(name, without_times(&std::fs::read_to_string(path).expect("a text")));
        }
    }
    files
}

/// Removes wall-clock durations from `text`.
fn without_times(text: &str) -> String {
    // Each of these is followed by a duration or a date.
    let markers = [
        "Nightly run of ",
        "shrunk in ",
        "\"real_ms\": ",
        " time=\"",
        "Real time</dt><dd>",
        "scenarios, in ",
        "scenarios passed, in ",
        "nightly run, in ",
    ];
    let mut text = text.to_owned();
    // These run details consist of times.
    if let Some(start) = text.find("<dt>Workers</dt>") {
        let length = text[start..].find("</dl>").expect("the list ends");
        text.replace_range(start..start + length, "");
    }
    for marker in markers {
        let mut parts: Vec<&str> = text.split(marker).collect();
        for part in &mut parts[1..] {
            *part = strip_leading_duration(part);
        }
        text = parts.join(marker);
    }
    text
}

/// Removes a number such as `1,234.5`, and its unit if it has one, from the start of `text`.
fn strip_leading_duration(text: &str) -> &str {
    let rest = text.trim_start_matches(|letter: char| letter.is_ascii_digit() || ".,-".contains(letter));
    rest.strip_prefix(" ms").or_else(|| rest.strip_prefix(" s")).unwrap_or(rest)
}

#[test]
#[ignore = "slow"]
fn four_merged_shards_equal_one_unsharded_run() {
    let unsharded_folder = tempfile::tempdir().expect("a folder");
    let unsharded_folder = unsharded_folder.path();
    let sharded_folder = tempfile::tempdir().expect("a folder");
    let sharded_folder = sharded_folder.path();
    let nightly = |folder: &Path, more_options: &[&str]| {
        let scenarios = ["nightly", "same-id-everywhere", SMALL_SCENARIO];
        let options = ["--from", "5", "--seeds", "4", "--bug", "no-registry"];
        groundhog_in(folder, &[&scenarios, &options[..], more_options].concat())
    };
    let unsharded = nightly(unsharded_folder, &["--history", "history"]);
    assert_verdict(unsharded_folder, &unsharded, exit::FAILED, "FAILED");

    let shard_folders = ["1/4", "2/4", "3/4", "4/4"].map(|shard| {
        let out_folder = shard.replace('/', "-of-");
        let output = nightly(sharded_folder, &["--shard", shard, "--out", &out_folder]);
        let has_verdict = matches!(output.status.code(), Some(exit::SUCCESS | exit::FAILED));
        assert!(has_verdict, "{shard}: {}{}", stdout(&output), stderr(&output));
        out_folder
    });
    // The order of the shards must not matter.
    let mut merge = vec!["merge", "--out", "out/nightly", "--history", "history"];
    merge.extend(shard_folders.iter().rev().map(String::as_str));
    let merged = groundhog_in(sharded_folder, &merge);
    assert_verdict(sharded_folder, &merged, exit::FAILED, "FAILED");

    assert_eq!(without_times(&stdout(&merged)), without_times(&stdout(&unsharded)));
    assert_same_files(&unsharded_folder.join("out/nightly"), &sharded_folder.join("out/nightly"));
    assert_eq!(history_entry(unsharded_folder), history_entry(sharded_folder));
    // These checks reuse the results above, which are expensive to produce.
    assert_history_command_shows_the_failure(unsharded_folder);
    assert_bad_merges_are_reported(sharded_folder, &shard_folders[0], &shard_folders[2]);
}

/// Asserts that two output folders have the same files, which include histograms and a minimal case.
fn assert_same_files(unsharded_folder: &Path, merged_folder: &Path) {
    let unsharded = comparable_files(unsharded_folder);
    let merged = comparable_files(merged_folder);
    assert!(unsharded.keys().any(|name| name.ends_with(".hlog")));
    assert!(unsharded.keys().any(|name| name.ends_with("/handled-once.json")));
    assert_eq!(unsharded.keys().collect::<Vec<_>>(), merged.keys().collect::<Vec<_>>());
    for (name, text) in &unsharded {
        let first_difference = text.lines().zip(merged[name].lines()).find(|(left, right)| left != right);
        assert!(*text == merged[name], "{name}: {first_difference:#?}");
    }
}

/// The only entry of the file `history`, without its wall-clock fields.
fn history_entry(folder: &Path) -> Value {
    assert!(folder.join("out/nightly/nightly.html").exists());
    let line = std::fs::read_to_string(folder.join("history")).expect("a history");
    let mut entry: Value = serde_json::from_str(&line).expect("one line of JSON");
    let fields = entry.as_object_mut().expect("an object");
    assert!(fields.remove("at").is_some() && fields.remove("real_ms").is_some());
    assert_eq!(fields["next_seed"], 9, "the run used seeds 5 to 8");
    entry
}

fn assert_history_command_shows_the_failure(folder: &Path) {
    // A failure can be selected with or without the name of its injected bug.
    let printed =
        stdout(&groundhog_in(folder, &["history", "history", "registry/handled-once with no-registry"]));
    assert_eq!(stdout(&groundhog_in(folder, &["history", "history", "registry/handled-once"])), printed);
    assert!(printed.contains("first bad commit") && printed.contains("\n  repeat  "), "{printed}");

    // Append the start of a second entry, as an interrupted write would.
    let history = std::fs::read_to_string(folder.join("history")).expect("a history");
    std::fs::write(folder.join("history"), format!("{history}{}", &history[..50])).expect("a file");
    let printed = stdout(&groundhog_in(folder, &["history", "history"]));
    assert!(printed.starts_with("1 nightly run\n"), "{printed}");
    assert!(printed.contains("\nThe last entry of the file is incomplete"), "{printed}");
}

/// `shard_1` and `shard_3` are the output folders of two out of four shards.
fn assert_bad_merges_are_reported(folder: &Path, shard_1: &str, shard_3: &str) {
    // A missing shard must not count as a shard that passed.
    let summary = stdout_json(&groundhog_in(folder, &["merge", shard_1, shard_3, "--json"]));
    let failures = summary["failures"].as_array().expect("failures");
    for shard in [2, 4] {
        let is_missing = |failure: &&Value| failure["saw"] == format!("shard {shard} of 4 is missing");
        let repeat = failures.iter().find(is_missing).and_then(|failure| failure["repeat"].as_str());
        let options = format!(" --out {} --shard {shard}/4", shard_1.replace('1', &shard.to_string()));
        assert!(repeat.is_some_and(|repeat| repeat.ends_with(&options)), "{summary:#}");
    }
    for (arguments, expected) in [
        (&["merge", shard_1, shard_1][..], "duplicates shard 1"),
        (&["merge", "nowhere"], "nowhere"),
        (&["merge", shard_1, "--out", "."], "use a different folder"),
    ] {
        let rejected = groundhog_in(folder, arguments);
        assert_eq!(rejected.status.code(), Some(exit::ERROR), "{arguments:?}: {}", stderr(&rejected));
        assert!(stderr(&rejected).contains(expected), "{arguments:?}: {}", stderr(&rejected));
    }
}
