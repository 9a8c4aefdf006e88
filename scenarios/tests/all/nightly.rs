//! A night as a process: it finds what is planted, cuts it down, and says what it had no time for. Exit code, terminal, JSON and page
//! agree, however it ends.

use crate::common::{TERMINATE, command, err, groundhog_in, json, out, pasted_in, repeat, send};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Child, Output, Stdio};
use std::time::Duration;

const NIGHT: &[&str] = &["nightly", "--from", "5", "--jobs", "2"];

/// The summary that lies in a folder.
fn summary(folder: &Path) -> Value {
    let text = std::fs::read(folder.join("summary.json")).expect("a summary");
    serde_json::from_slice(&text).expect("JSON")
}

/// Exit code, terminal, summary and page say this.
fn says(folder: &Path, output: &Output, code: i32, verdict: &str) {
    let (text, left) = (out(output), folder.join("out/nightly"));
    assert_eq!(output.status.code(), Some(code), "{text}{}", err(output));
    assert!(text.contains(&format!("\n{verdict}   ")), "{text}");
    let summary = summary(&left);
    assert_eq!((&summary["verdict"], &summary["exit_code"]), (&verdict.into(), &code.into()));
    let page = std::fs::read_to_string(left.join("report.html")).expect("a page");
    assert!(page.contains(&format!("<b>{verdict}</b>")), "{verdict}");
}

/// Waits until the summary that a command writes meanwhile says this.
fn wait_for(process: &mut Child, left: &Path, says: impl Fn(&Value) -> bool) {
    while !left.join("summary.json").exists() || !says(&summary(left)) {
        assert!(process.try_wait().expect("it can be asked").is_none(), "it ended by itself");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// What a night gives that is told to end once its summary says this: how long that takes is the machine's business.
fn night_until(at: &Path, left: &str, arguments: &[&str], says: impl Fn(&Value) -> bool) -> Output {
    let mut night = command(&[NIGHT, &["--for", "1h", "--out", left], arguments].concat());
    let night = night.current_dir(at).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut night = night.spawn().expect("it runs");
    wait_for(&mut night, &at.join(left), says);
    send(&night, TERMINATE);
    night.wait_with_output().expect("it ends")
}

#[test]
fn a_night_with_a_bug_names_the_invariant_and_cuts_it_down_apart_from_the_corpus() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ["crash-mid-batch", "--bug", "early-release", "--random-runs", "0"];
    let output = night_until(folder.path(), "out/nightly", &options, |summary| {
        summary["failures"][0]["details"]["smallest_case"].is_string()
    });
    says(folder.path(), &output, 1, "FAILED");
    let text = out(&output);
    assert!(text.contains("\n  smallest case   "), "{text}");
    assert!(text.contains("\nreport   out/nightly/report.html\n"), "{text}");
    assert!(!text.contains("corpus add"), "what was planted is no business of the corpus: {text}");
    let line = repeat(&text);
    assert!(line.contains(" replay out/nightly/"), "{line}");
    let again = pasted_in(folder.path(), line);
    assert_eq!(again.status.code(), Some(1), "{line}: {}", err(&again));
}

/// A folder with a regression case that says to show what it does not.
fn failing_corpus(folder: &Path) {
    let corpus = folder.join("corpus");
    std::fs::create_dir(&corpus).expect("a folder");
    let case = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus/partial-undo.json");
    let case = std::fs::read_to_string(case).expect("a regression case");
    std::fs::write(corpus.join("x.json"), case.replace("streams/verdict", "streams/mail")).expect("a file");
}

#[test]
fn a_night_with_a_failing_regression_case_fails_and_one_without_time_is_incomplete() {
    let folder = tempfile::tempdir().expect("a folder");
    failing_corpus(folder.path());
    // As a nightly job does that stands anywhere: the regression cases come with the command.
    let at = |below: &str| folder.path().join(below).display().to_string();
    let (out_folder, corpus) = (at("out/nightly"), at("corpus"));
    let failed = night_until(Path::new("/"), &out_folder, &["--corpus", &corpus], |summary| {
        summary["parts"][0]["verdict"].is_string()
    });
    says(folder.path(), &failed, 1, "FAILED");
    let summary = summary(&folder.path().join("out/nightly"));
    assert_eq!(summary["parts"][0]["verdict"], "FAILED", "{summary:#}");
    let built_in = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus")).expect("a folder");
    assert_eq!(summary["parts"][0]["of"], built_in.count() + 1);

    let short = groundhog_in(folder.path(), &[NIGHT, &["--for", "1ms"]].concat());
    says(folder.path(), &short, 3, "INCOMPLETE");
    let text = out(&short);
    assert!(
        !text.contains("FAILED") && text.contains("INCOMPLETE   self-test   time ran out before"),
        "{text}"
    );
    assert!(text.contains(" injected bugs:") && text.contains("--for 1ms --from 5"), "{text}");
    let earlier = std::fs::read_dir(folder.path().join("out/nightly/earlier")).expect("it was moved");
    assert_eq!(earlier.count(), 1, "what the first night left is whole and apart");
    // Whoever reads the folder of a night that could not begin must not find the night before.
    let wrong = groundhog_in(folder.path(), &[NIGHT, &["--corpus", "mistyped"]].concat());
    assert_eq!(wrong.status.code(), Some(2), "{}", out(&wrong));
    assert!(!folder.path().join("out/nightly/summary.json").exists());
}

/// Kills a command as soon as its summary names a failure; gives the summary that it leaves.
fn killed(folder: &Path, arguments: &[&str], left: &str) -> Value {
    let mut process = command(arguments);
    let mut process = process.current_dir(folder).stdout(Stdio::null()).spawn().expect("it runs");
    let left = folder.join(left);
    wait_for(&mut process, &left, |summary| !summary["failures"][0].is_null());
    process.kill().expect("it is there");
    process.wait().expect("it ends");
    let page = std::fs::read_to_string(left.join("report.html")).expect("a page");
    assert!(page.contains("<b>INCOMPLETE</b>"));
    summary(&left)
}

#[test]
fn what_is_killed_leaves_what_it_found_and_says_that_it_is_incomplete() {
    let folder = tempfile::tempdir().expect("a folder");
    failing_corpus(folder.path());
    let night = [NIGHT, &["--for", "1h", "--corpus", "corpus"]].concat();
    let series = ["run", "crash-mid-batch", "--seeds", "1000000", "--bug", "early-release", "--out", "many"];
    for (arguments, left) in [(&night[..], "out/nightly"), (&series, "many")] {
        let summary = killed(folder.path(), arguments, left);
        assert_eq!((&summary["verdict"], &summary["exit_code"]), (&"INCOMPLETE".into(), &3.into()));
        assert_eq!(summary["failures"][0]["exit"], "FAILED", "{summary:#}");
    }
    assert!(folder.path().join("many/crash-mid-batch-0/plan.json").exists(), "the failing plan");
    let goes_on = groundhog_in(
        folder.path(),
        &[&night[..1], &["--for", "1h", "--corpus", "corpus", "--from", "5", "--max-memory", "1"]].concat(),
    );
    assert!(err(&goes_on).contains("resuming an interrupted nightly run"), "{}", err(&goes_on));
}

/// Every file below a folder with what it holds, without what a clock says.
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

/// The same text, with nothing where real time stands.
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
fn four_shards_leave_what_one_whole_night_leaves() {
    let (whole, shards) = (tempfile::tempdir().expect("a folder"), tempfile::tempdir().expect("a folder"));
    let night = |folder: &Path, more: &[&str]| {
        let scenarios = ["nightly", "same-id-everywhere", "handler-rejects", "registry-flood"];
        let options = ["--from", "5", "--seeds", "4", "--bug", "no-registry"];
        groundhog_in(folder, &[&scenarios, &options[..], more].concat())
    };
    let one = night(whole.path(), &["--history", "history"]);
    says(whole.path(), &one, 1, "FAILED");
    let folders = ["1/4", "2/4", "3/4", "4/4"].map(|shard| {
        let out = shard.replace('/', "-of-");
        let done = night(shards.path(), &["--shard", shard, "--out", &out]);
        assert!(matches!(done.status.code(), Some(0 | 1)), "{shard}: {}{}", self::out(&done), err(&done));
        out
    });
    // In whatever order they come.
    let mut merge = vec!["merge", "--out", "out/nightly", "--history", "history"];
    merge.extend(folders.iter().rev().map(String::as_str));
    let merged = groundhog_in(shards.path(), &merge);
    says(shards.path(), &merged, 1, "FAILED");
    assert_eq!(without_times(&out(&merged)), without_times(&out(&one)));
    let (one, merged) = (files(&whole.path().join("out/nightly")), files(&shards.path().join("out/nightly")));
    assert!(
        one.keys().any(|name| name.ends_with(".hlog"))
            && one.keys().any(|name| name.ends_with("/handled-once.json"))
    );
    assert_eq!(one.keys().collect::<Vec<_>>(), merged.keys().collect::<Vec<_>>());
    for (name, text) in &one {
        let unlike = text.lines().zip(merged[name].lines()).find(|(one, merged)| one != merged);
        assert!(*text == merged[name], "{name}: {unlike:#?}");
    }

    let remembered = |folder: &Path| {
        assert!(folder.join("out/nightly/nightly.html").exists());
        let line = std::fs::read_to_string(folder.join("history")).expect("a history");
        let mut night: Value = serde_json::from_str(&line).expect("one line of JSON");
        let fields = night.as_object_mut().expect("an object");
        assert!(fields.remove("at").is_some() && fields.remove("real_ms").is_some());
        assert_eq!(fields["next_seed"], 9);
        night
    };
    assert_eq!(remembered(whole.path()), remembered(shards.path()));
    let told =
        out(&groundhog_in(whole.path(), &["history", "history", "registry/handled-once with no-registry"]));
    assert_eq!(out(&groundhog_in(whole.path(), &["history", "history", "registry/handled-once"])), told);
    assert!(told.contains("first bad commit") && told.contains("\n  repeat  "), "{told}");
    let history = std::fs::read_to_string(whole.path().join("history")).expect("a history");
    std::fs::write(whole.path().join("history"), format!("{history}{}", &history[..50])).expect("a file");
    let told = out(&groundhog_in(whole.path(), &["history", "history"]));
    assert!(
        told.starts_with("1 nightly run\n") && told.contains("\nThe last entry of the file is incomplete"),
        "{told}"
    );

    // A machine that never came back is no machine that found nothing.
    let missing = groundhog_in(shards.path(), &["merge", &folders[0], &folders[2], "--json"]);
    let told = json(&missing);
    let all = told["failures"].as_array().expect("failures");
    for shard in [2, 4] {
        let is_missing = |failure: &&Value| failure["saw"] == format!("shard {shard} of 4 is missing");
        let repeat = all.iter().find(is_missing).and_then(|failure| failure["repeat"].as_str());
        assert!(repeat.is_some_and(|repeat| repeat.ends_with(&format!(" --shard {shard}/4"))), "{told:#}");
    }
    for (call, says) in [
        (&["merge", &folders[0], &folders[0]][..], "duplicates shard 1"),
        (&["merge", "nowhere"], "nowhere"),
        (&["merge", &folders[0], "--out", "."], "use a different folder"),
    ] {
        let wrong = groundhog_in(shards.path(), call);
        assert!(wrong.status.code() == Some(2) && err(&wrong).contains(says), "{call:?}: {}", err(&wrong));
    }
}
