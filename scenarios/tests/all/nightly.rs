//! `groundhog nightly` finds and shrinks injected bugs and reports skipped work. However it ends, the exit
//! code, terminal output, JSON summary and HTML report agree.

use crate::common::{TERMINATE, command, err, groundhog_in, json, out, pasted_in, repeat, send};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Child, Output, Stdio};
use std::time::Duration;

const NIGHTLY: &[&str] = &["nightly", "--from", "5", "--jobs", "2"];

/// Reads `summary.json` in `folder`.
fn summary(folder: &Path) -> Value {
    let text = std::fs::read(folder.join("summary.json")).expect("a summary");
    serde_json::from_slice(&text).expect("JSON")
}

/// Asserts that the exit code, terminal output, summary and HTML report all give this verdict.
fn assert_verdict(folder: &Path, output: &Output, code: i32, verdict: &str) {
    let (text, out_dir) = (out(output), folder.join("out/nightly"));
    assert_eq!(output.status.code(), Some(code), "{text}{}", err(output));
    assert!(text.contains(&format!("\n{verdict}   ")), "{text}");
    let summary = summary(&out_dir);
    assert_eq!((&summary["verdict"], &summary["exit_code"]), (&verdict.into(), &code.into()));
    let page = std::fs::read_to_string(out_dir.join("report.html")).expect("an HTML report");
    assert!(page.contains(&format!("<b>{verdict}</b>")), "{verdict}");
}

/// Waits until the running command's summary satisfies `condition`.
fn wait_for(process: &mut Child, out_dir: &Path, condition: impl Fn(&Value) -> bool) {
    while !out_dir.join("summary.json").exists() || !condition(&summary(out_dir)) {
        assert!(
            process.try_wait().expect("the process status is available").is_none(),
            "the process exited early"
        );
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Starts a nightly run and sends SIGTERM once its summary satisfies `condition`, so that the test does not
/// depend on the machine's speed.
fn nightly_until(at: &Path, out_dir: &str, arguments: &[&str], condition: impl Fn(&Value) -> bool) -> Output {
    let mut night = command(&[NIGHTLY, &["--for", "1h", "--out", out_dir], arguments].concat());
    let night = night.current_dir(at).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut night = night.spawn().expect("the command runs");
    wait_for(&mut night, &at.join(out_dir), condition);
    send(&night, TERMINATE);
    night.wait_with_output().expect("the process exits")
}

#[test]
fn an_injected_bug_is_found_and_shrunk_but_not_offered_for_the_corpus() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ["crash-mid-batch", "--bug", "early-release", "--random-runs", "0"];
    let output = nightly_until(folder.path(), "out/nightly", &options, |summary| {
        summary["failures"][0]["details"]["smallest_case"].is_string()
    });
    assert_verdict(folder.path(), &output, 1, "FAILED");
    let text = out(&output);
    assert!(text.contains("\n  minimal case    "), "{text}");
    assert!(text.contains("\nreport   out/nightly/report.html\n"), "{text}");
    assert!(!text.contains("corpus add"), "an injected bug must not be offered for the corpus: {text}");
    let line = repeat(&text);
    assert!(line.contains(" replay out/nightly/"), "{line}");
    let again = pasted_in(folder.path(), line);
    assert_eq!(again.status.code(), Some(1), "{line}: {}", err(&again));
}

/// Creates `corpus/` with a regression case that names an invariant that it does not violate.
fn failing_corpus(folder: &Path) {
    let corpus = folder.join("corpus");
    std::fs::create_dir(&corpus).expect("a folder");
    let case = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus/partial-undo.json");
    let case = std::fs::read_to_string(case).expect("a regression case");
    std::fs::write(corpus.join("x.json"), case.replace("streams/verdict", "streams/mail")).expect("a file");
}

#[test]
fn a_failing_regression_case_fails_and_running_out_of_time_is_incomplete() {
    let folder = tempfile::tempdir().expect("a folder");
    failing_corpus(folder.path());
    // The regression cases are built in, so a nightly job can run from any directory.
    let at = |below: &str| folder.path().join(below).display().to_string();
    let (out_folder, corpus) = (at("out/nightly"), at("corpus"));
    let failed = nightly_until(Path::new("/"), &out_folder, &["--corpus", &corpus], |summary| {
        summary["parts"][0]["verdict"].is_string()
    });
    assert_verdict(folder.path(), &failed, 1, "FAILED");
    let summary = summary(&folder.path().join("out/nightly"));
    assert_eq!(summary["parts"][0]["verdict"], "FAILED", "{summary:#}");
    let built_in = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus")).expect("a folder");
    assert_eq!(summary["parts"][0]["of"], built_in.count() + 1);

    let short = groundhog_in(folder.path(), &[NIGHTLY, &["--for", "1ms"]].concat());
    assert_verdict(folder.path(), &short, 3, "INCOMPLETE");
    let text = out(&short);
    assert!(
        !text.contains("FAILED") && text.contains("INCOMPLETE   self-test   time ran out before"),
        "{text}"
    );
    assert!(text.contains(" injected bugs:") && text.contains("--for 1ms --from 5"), "{text}");
    let earlier =
        std::fs::read_dir(folder.path().join("out/nightly/earlier")).expect("the first run was archived");
    assert_eq!(earlier.count(), 1, "the first run must be archived in one folder");
    // A run that fails to start must not leave the previous run's summary in place.
    let wrong = groundhog_in(folder.path(), &[NIGHTLY, &["--corpus", "mistyped"]].concat());
    assert_eq!(wrong.status.code(), Some(2), "{}", out(&wrong));
    assert!(!folder.path().join("out/nightly/summary.json").exists());
}

/// Kills the command as soon as its summary lists a failure, and returns the summary left behind.
fn kill_after_failure(folder: &Path, arguments: &[&str], out_dir: &str) -> Value {
    let mut process = command(arguments);
    let mut process = process.current_dir(folder).stdout(Stdio::null()).spawn().expect("the command runs");
    let out_dir = folder.join(out_dir);
    wait_for(&mut process, &out_dir, |summary| !summary["failures"][0].is_null());
    process.kill().expect("the process is running");
    process.wait().expect("the process exits");
    let page = std::fs::read_to_string(out_dir.join("report.html")).expect("an HTML report");
    assert!(page.contains("<b>INCOMPLETE</b>"));
    summary(&out_dir)
}

#[test]
fn a_killed_run_leaves_its_failures_in_an_incomplete_summary() {
    let folder = tempfile::tempdir().expect("a folder");
    failing_corpus(folder.path());
    let night = [NIGHTLY, &["--for", "1h", "--corpus", "corpus"]].concat();
    let series = ["run", "crash-mid-batch", "--seeds", "1000000", "--bug", "early-release", "--out", "many"];
    for (arguments, out_dir) in [(&night[..], "out/nightly"), (&series, "many")] {
        let summary = kill_after_failure(folder.path(), arguments, out_dir);
        assert_eq!((&summary["verdict"], &summary["exit_code"]), (&"INCOMPLETE".into(), &3.into()));
        assert_eq!(summary["failures"][0]["exit"], "FAILED", "{summary:#}");
    }
    assert!(folder.path().join("many/crash-mid-batch-0/plan.json").exists(), "the failing plan");
    let resumed = groundhog_in(
        folder.path(),
        &[&night[..1], &["--for", "1h", "--corpus", "corpus", "--from", "5", "--max-memory", "1"]].concat(),
    );
    assert!(err(&resumed).contains("resuming an interrupted nightly run"), "{}", err(&resumed));
}

/// The contents of the files below `folder`, with wall-clock durations removed.
fn files(folder: &Path) -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(folder).expect("a folder").flatten() {
        let (name, path) = (entry.file_name().into_string().expect("a name"), entry.path());
        if path.is_dir() {
            files.extend(
                self::files(&path).into_iter().map(|(below, text)| (format!("{name}/{below}"), text)),
            );
        } else if ![".groundhog", "night.msgpack", "nightly.html"].contains(&name.as_str()) {
            files.insert(name, without_times(&std::fs::read_to_string(path).expect("a text")));
        }
    }
    files
}

/// Removes wall-clock durations from `text`.
fn without_times(text: &str) -> String {
    let before = [
        "shrunk in ",
        "\"real_ms\": ",
        " time=\"",
        "Real time</dt><dd>",
        "scenarios, in ",
        "scenarios passed, in ",
        "nightly run, in ",
    ];
    before.iter().fold(text.to_owned(), |text, marker| {
        let mut parts = text.split(marker);
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |text, part| {
            let part =
                part.trim_start_matches(|letter: char| letter.is_ascii_digit() || ".,".contains(letter));
            let unit = [" ms", " s", ""].into_iter().find_map(|unit| part.strip_prefix(unit));
            text + marker + unit.unwrap_or_default()
        })
    })
}

#[test]
fn four_merged_shards_equal_one_unsharded_run() {
    let (whole, shards) = (tempfile::tempdir().expect("a folder"), tempfile::tempdir().expect("a folder"));
    let night = |folder: &Path, more: &[&str]| {
        let scenarios = ["nightly", "same-id-everywhere", "handler-rejects", "registry-flood"];
        let options = ["--from", "5", "--seeds", "4", "--bug", "no-registry"];
        groundhog_in(folder, &[&scenarios, &options[..], more].concat())
    };
    let one = night(whole.path(), &["--history", "history"]);
    assert_verdict(whole.path(), &one, 1, "FAILED");
    let folders = ["1/4", "2/4", "3/4", "4/4"].map(|shard| {
        let out = shard.replace('/', "-of-");
        let done = night(shards.path(), &["--shard", shard, "--out", &out]);
        assert!(matches!(done.status.code(), Some(0 | 1)), "{shard}: {}{}", self::out(&done), err(&done));
        out
    });
    // The order of the shards must not matter.
    let mut merge = vec!["merge", "--out", "out/nightly", "--history", "history"];
    merge.extend(folders.iter().rev().map(String::as_str));
    let merged = groundhog_in(shards.path(), &merge);
    assert_verdict(shards.path(), &merged, 1, "FAILED");
    assert_eq!(without_times(&out(&merged)), without_times(&out(&one)));
    let (one, merged) = (files(&whole.path().join("out/nightly")), files(&shards.path().join("out/nightly")));
    assert!(
        one.keys().any(|name| name.ends_with(".hlog"))
            && one.keys().any(|name| name.ends_with("/handled-once.json"))
    );
    assert_eq!(one.keys().collect::<Vec<_>>(), merged.keys().collect::<Vec<_>>());
    for (name, text) in &one {
        let first_difference = text.lines().zip(merged[name].lines()).find(|(one, merged)| one != merged);
        assert!(*text == merged[name], "{name}: {first_difference:#?}");
    }

    let history_entry = |folder: &Path| {
        assert!(folder.join("out/nightly/nightly.html").exists());
        let line = std::fs::read_to_string(folder.join("history")).expect("a history");
        let mut night: Value = serde_json::from_str(&line).expect("one line of JSON");
        let fields = night.as_object_mut().expect("an object");
        assert!(fields.remove("at").is_some() && fields.remove("real_ms").is_some());
        assert_eq!(fields["next_seed"], 9);
        night
    };
    assert_eq!(history_entry(whole.path()), history_entry(shards.path()));
    let printed =
        out(&groundhog_in(whole.path(), &["history", "history", "registry/handled-once with no-registry"]));
    assert_eq!(out(&groundhog_in(whole.path(), &["history", "history", "registry/handled-once"])), printed);
    assert!(printed.contains("first bad commit") && printed.contains("\n  repeat  "), "{printed}");
    let history = std::fs::read_to_string(whole.path().join("history")).expect("a history");
    std::fs::write(whole.path().join("history"), format!("{history}{}", &history[..50])).expect("a file");
    let printed = out(&groundhog_in(whole.path(), &["history", "history"]));
    assert!(
        printed.starts_with("1 nightly run\n")
            && printed.contains("\nThe last entry of the file is incomplete"),
        "{printed}"
    );

    // A missing shard must not count as a shard that passed.
    let missing = groundhog_in(shards.path(), &["merge", &folders[0], &folders[2], "--json"]);
    let result = json(&missing);
    let all = result["failures"].as_array().expect("failures");
    for shard in [2, 4] {
        let is_missing = |failure: &&Value| failure["saw"] == format!("shard {shard} of 4 is missing");
        let repeat = all.iter().find(is_missing).and_then(|failure| failure["repeat"].as_str());
        assert!(repeat.is_some_and(|repeat| repeat.ends_with(&format!(" --shard {shard}/4"))), "{result:#}");
    }
    for (call, expected) in [
        (&["merge", &folders[0], &folders[0]][..], "duplicates shard 1"),
        (&["merge", "nowhere"], "nowhere"),
        (&["merge", &folders[0], "--out", "."], "use a different folder"),
    ] {
        let wrong = groundhog_in(shards.path(), call);
        assert!(
            wrong.status.code() == Some(2) && err(&wrong).contains(expected),
            "{call:?}: {}",
            err(&wrong)
        );
    }
}
