//! Shrinking through the command: the minimal case, the invariant that it preserves, and the files written.

use crate::common::{
    INTERRUPT, assert_exit, block, command, err, groundhog_in, json, labelled, out, pasted_in, repeat, send,
    wait_for_signal_handler,
};
use serde_json::Value;
use std::path::Path;
use std::process::Stdio;

/// A scenario that shrinks quickly, with an injected bug that its first seed detects.
const FAILING: &[&str] = &[
    "crash-mid-batch",
    "--seed",
    "0",
    "--bug",
    "early-release",
    "--set",
    "nodes=8",
    "--set",
    "crypto=keyed-hash",
];

fn plan_of(path: &Path) -> Value {
    let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_str(&text).expect("a plan is JSON")
}

fn items(plan: &Value) -> usize {
    ["actions", "faults"].iter().map(|list| plan[list].as_array().map_or(0, Vec::len)).sum()
}

/// Writes the failing plan into a folder, changed by `more` settings.
fn failing_plan(folder: &Path, more: &[&str]) {
    let output = groundhog_in(folder, &[&["plan"], FAILING, more].concat());
    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
    std::fs::write(folder.join("plan.json"), output.stdout).expect("a file");
}

#[test]
fn a_failure_shrinks_to_a_small_plan_that_the_repeat_command_reproduces() {
    let folder = tempfile::tempdir().expect("a folder");
    let output = groundhog_in(folder.path(), &[&["run"], FAILING, &["--invariants", "outcome"]].concat());
    assert_eq!(output.status.code(), Some(1), "{}", err(&output));
    let text = out(&output);
    let block = block(&text);
    assert_eq!(block.iter().filter(|line| line.starts_with("FAILED")).count(), 1, "one cause: {text}");
    let invariant = block[0].split_whitespace().nth(1).expect("an invariant");
    assert!(labelled(&block, "minimal case").contains(" (from "), "{text}");
    assert_eq!(output.stderr, b"", "no progress without a terminal");
    let written = folder.path().join("out/crash-mid-batch-0");
    assert!(items(&plan_of(&written.join("plan.json"))) > 20, "the original plan must be saved too");
    assert!(written.join("report.html").exists());
    let name = invariant.rsplit('/').next().expect("a name");
    let small = plan_of(&written.join(name).with_extension("json"));
    assert!(items(&small) <= 5 && small["nodes"].as_array().is_some_and(|nodes| nodes.len() <= 3));
    assert_eq!(small["shows"], invariant);
    let diagram =
        std::fs::read_to_string(written.join(name).with_extension("txt")).expect("the diagram file");
    assert!(diagram.starts_with(&format!("{invariant}\n")) && diagram.contains("Shrunk from"), "{diagram}");
    let last = repeat(&text);
    assert!(last.ends_with(&format!("replay out/crash-mid-batch-0/{name}.json")), "{last}");
    let again = pasted_in(folder.path(), last);
    assert_eq!(again.status.code(), Some(1));
    let again = out(&again);
    // The timeline ends at the violation, and the failure block has the same first line.
    assert!(again.contains(&format!("!!! {invariant}: ")), "{again}");
    let head = |text: &str| crate::common::block(text)[0].to_owned();
    assert_eq!(head(&again), head(&text));
    // Running a minimal case neither shrinks it again nor archives its folder.
    let run = groundhog_in(folder.path(), &["run", last.split_whitespace().next_back().expect("a path")]);
    assert_eq!((run.status.code(), out(&run).contains("minimal case")), (Some(1), false), "{}", out(&run));
    assert!(!written.join("earlier").exists());
}

#[test]
fn no_shrink_disables_shrinking() {
    let folder = tempfile::tempdir().expect("a folder");
    let output = groundhog_in(folder.path(), &[&["run"], FAILING, &["--no-shrink"]].concat());
    assert_eq!(output.status.code(), Some(1));
    let text = out(&output);
    assert!(!text.contains("minimal case") && repeat(&text).ends_with("--no-shrink"), "{text}");
}

#[test]
fn the_shrunk_plan_is_written_next_to_its_input_and_is_the_same_for_any_job_count() {
    let folder = tempfile::tempdir().expect("a folder");
    failing_plan(folder.path(), &[]);
    let invariant = "streams/old-or-new";
    let shrink = |more: &[&str]| {
        groundhog_in(folder.path(), &[&["shrink", "plan.json", "--invariant", invariant], more].concat())
    };
    let output = shrink(&["--jobs", "1"]);
    assert_eq!(output.status.code(), Some(1), "{}", err(&output));
    let text = out(&output);
    assert!(text.contains("The plan is minimal"), "{text}");
    assert!(text.contains("The same plan without early-release does not violate"), "{text}");
    assert!(labelled(&block(&text), "plan").contains("at "), "{text}");
    assert!(block(&text)[0].starts_with(&format!("FAILED   {invariant} ")), "{text}");
    let line = repeat(&text);
    assert!(line.ends_with("replay plan-shrunk.json"), "{line}");
    let again = pasted_in(folder.path(), line);
    assert_eq!(again.status.code(), Some(1), "{line}: {}", err(&again));
    assert!(out(&again).contains(&format!("FAILED   {invariant} ")), "{}", out(&again));

    let as_json = shrink(&["--jobs", "3", "--out", "other/small.json", "--json"]);
    assert_eq!(as_json.status.code(), Some(1), "{}", err(&as_json));
    let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).expect("a file");
    assert_eq!(read("plan-shrunk.json"), read("other/small.json"));
    assert_eq!(read("plan-shrunk.txt"), read("other/small.txt"));
    let result = json(&as_json);
    assert_eq!((&result["invariant"], &result["plan"]), (&invariant.into(), &"other/small.json".into()));
    assert_eq!((&result["one_minimal"], &result["holds_without_bugs"]), (&true.into(), &true.into()));
    assert!(result["from"]["actions"].as_u64() > result["to"]["actions"].as_u64(), "{result}");
    assert_eq!(
        result["words"].as_array().map(Vec::len),
        Some(items(&plan_of(&folder.path().join("other/small.json"))))
    );

    let again = groundhog_in(folder.path(), &["shrink", "plan-shrunk.json", "--invariant", invariant]);
    assert_eq!(again.status.code(), Some(1));
    assert!(out(&again).contains("The plan is minimal"), "{}", out(&again));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn a_deadline_and_an_interrupt_leave_a_plan_that_still_fails() {
    let folder = tempfile::tempdir().expect("a folder");
    failing_plan(folder.path(), &[]);
    let invariant = ["--invariant", "streams/old-or-new"];
    let timed_out =
        groundhog_in(folder.path(), &[&["shrink", "plan.json", "--for", "1ms"], &invariant[..]].concat());
    assert_eq!(timed_out.status.code(), Some(1), "{}", err(&timed_out));
    assert!(out(&timed_out).contains("Time ran out"), "{}", out(&timed_out));

    failing_plan(folder.path(), &["--set", "nodes=400"]);
    let arguments =
        [&["shrink", "plan.json", "--for", "1h", "--out", "interrupted.json"], &invariant[..]].concat();
    let interrupt_after = |delay_ms: u64| {
        let mut shrink = command(&arguments)
            .current_dir(folder.path())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the command runs");
        wait_for_signal_handler(&mut shrink, INTERRUPT);
        std::thread::sleep(std::time::Duration::from_millis(delay_ms));
        send(&shrink, INTERRUPT);
        shrink.wait_with_output().expect("the process exits")
    };
    // A signal that arrives before the failure is reproduced gives exit code 3 and no plan. Then wait longer.
    let mut attempts = (0..12).map(|attempt| interrupt_after(500 << attempt));
    let output = attempts.find(|output| output.status.code() != Some(3)).expect("shrinking starts");
    assert_eq!(output.status.code(), Some(1), "{}", out(&output));
    let again = groundhog_in(folder.path(), &["run", "interrupted.json", "--no-shrink"]);
    assert!(out(&again).contains("FAILED   streams/old-or-new "), "{}", out(&again));
}

#[test]
fn the_environment_sets_the_default_time_limit() {
    let folder = tempfile::tempdir().expect("a folder");
    failing_plan(folder.path(), &[]);
    for (limit, code, expected) in
        [("1ns", 1, "Time ran out"), ("soon", 2, "GROUNDHOG_SHRINK_TIME: expected")]
    {
        let mut shrink = command(&["shrink", "plan.json"]);
        shrink.current_dir(folder.path()).env("GROUNDHOG_SHRINK_TIME", limit);
        assert_exit(&shrink.output().expect("the command runs"), code, expected);
    }
}

#[test]
fn invalid_input_exits_with_2_and_gives_the_reason() {
    let folder = tempfile::tempdir().expect("a folder");
    failing_plan(folder.path(), &[]);
    let mut passing = plan_of(&folder.path().join("plan.json"));
    passing["bugs"] = Value::Array(Vec::new());
    std::fs::write(folder.path().join("holding.json"), passing.to_string()).expect("a file");
    for (arguments, expected) in [
        (
            vec!["holding.json"],
            "holding.json violates no invariant in this build: there is nothing to shrink",
        ),
        (vec!["plan.json", "--invariant", "streams/old-or-mew"], "the nearest is `streams/old-or-new`"),
        (vec!["plan.json", "--invariant", "streams/stalled-class"], "does not violate streams/stalled-class"),
        (vec!["plan.json", "--out", "small.txt"], "expected a file name that ends with .json"),
        (vec!["crash-mid-batch"], "is not a plan"),
        (vec!["nowhere.json"], "cannot read"),
        (vec!["plan.json", "--for", "0s"], "such as 10m"),
    ] {
        let output = groundhog_in(folder.path(), &[&["shrink"], &arguments[..]].concat());
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {}", err(&output));
        assert!(err(&output).contains(expected), "{arguments:?}: {}", err(&output));
        assert_eq!(out(&output), "", "{arguments:?}");
    }
    let entries: Vec<_> = std::fs::read_dir(folder.path()).expect("a folder").collect();
    assert_eq!(entries.len(), 2, "nothing was written");
    let polls = groundhog_in(folder.path(), &["shrink", "plan.json", "--max-polls", "50"]);
    assert_eq!(polls.status.code(), Some(3), "{}", err(&polls));
    assert!(out(&polls).starts_with("\nINCOMPLETE   plan.json"), "{}", out(&polls));
}
