//! Shrinking through the command: the minimal case, the invariant that it preserves, and the files written.

use crate::common::{
    INTERRUPT, assert_exit, command, exit, failure_block, groundhog_in, labelled_value, repeat_command,
    reports_violation, run_in_shell_at, send_signal, stderr, stdout, stdout_json, wait_for_signal_handler,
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

fn read_plan(path: &Path) -> Value {
    let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_str(&text).expect("a plan is JSON")
}

/// The number of actions and faults in a plan.
fn plan_size(plan: &Value) -> usize {
    ["actions", "faults"].iter().map(|list| plan[list].as_array().map_or(0, Vec::len)).sum()
}

/// Writes the plan of [`FAILING`], changed by `options`, to `plan.json` in `folder`.
fn write_failing_plan(folder: &Path, options: &[&str]) {
    let output = groundhog_in(folder, &[&["plan"], FAILING, options].concat());
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stderr(&output));
    std::fs::write(folder.join("plan.json"), output.stdout).expect("a file");
}

#[test]
fn a_failure_shrinks_to_a_small_plan_that_the_repeat_command_reproduces() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ["--invariants", "outcome", "--set", "load.bursts=40"];
    let output = groundhog_in(folder.path(), &[&["run"], FAILING, &options].concat());
    assert_eq!(output.status.code(), Some(exit::FAILED), "{}", stderr(&output));
    let text = stdout(&output);
    let block = failure_block(&text);
    assert_eq!(block.iter().filter(|line| line.starts_with("FAILED")).count(), 1, "one cause: {text}");
    let invariant = block[0].split_whitespace().nth(1).expect("an invariant");
    assert!(labelled_value(&Vec::from_iter(text.lines()), "minimal case").contains(" (from "), "{text}");
    assert_eq!(crate::common::stderr(&output), "", "no bar without a terminal");

    // The run's folder has the original plan, and the minimal case and its diagram under the invariant's
    // name.
    let run_folder = folder.path().join("out/crash-mid-batch-0");
    assert!(plan_size(&read_plan(&run_folder.join("plan.json"))) > 20, "the original plan must be saved too");
    assert!(run_folder.join("report.html").exists());
    let file_stem = invariant.rsplit('/').next().expect("a name");
    let minimal = read_plan(&run_folder.join(file_stem).with_extension("json"));
    assert!(plan_size(&minimal) <= 5 && minimal["nodes"].as_array().is_some_and(|nodes| nodes.len() <= 3));
    assert_eq!(minimal["shows"], invariant);
    let diagram =
        std::fs::read_to_string(run_folder.join(file_stem).with_extension("txt")).expect("the diagram file");
    assert!(diagram.starts_with(&format!("{invariant}\n")) && diagram.contains("Shrunk from"), "{diagram}");

    let repeat_line = repeat_command(&text);
    assert!(
        repeat_line.ends_with(&format!("replay out/crash-mid-batch-0/{file_stem}.json")),
        "{repeat_line}"
    );
    let again = run_in_shell_at(folder.path(), repeat_line);
    assert_eq!(again.status.code(), Some(exit::FAILED));
    let again = stdout(&again);
    // The timeline ends at the violation, and the failure block has the same first line.
    assert!(again.contains(&format!("!!! {invariant}\n")), "{again}");
    let headline = |text: &str| failure_block(text)[0].to_owned();
    assert_eq!(headline(&again), headline(&text));
    // Running a minimal case neither shrinks it again nor archives its folder.
    let run =
        groundhog_in(folder.path(), &["run", repeat_line.split_whitespace().next_back().expect("a path")]);
    assert_eq!(run.status.code(), Some(exit::FAILED), "{}", stdout(&run));
    assert!(!stdout(&run).contains("minimal case"), "{}", stdout(&run));
    assert!(!run_folder.join("earlier").exists());
}

#[test]
fn shrink_keeps_the_violation_that_run_reports_and_names_settings_by_their_keys() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |line: &str| stdout(&groundhog_in(folder.path(), &Vec::from_iter(line.split(' '))));
    // This seed violates `commit/undo-digest` first.
    let text = run("run custody-churn --bug custody-not-undone --seed 10 --no-shrink --out out");
    assert!(reports_violation(&text, "streams/at-most-once") && text.contains("first violated"), "{text}");
    let text = run("shrink out/plan.json --for 1s");
    assert!(reports_violation(&text, "streams/at-most-once"), "{text}");
    let timeline = std::fs::read_to_string(folder.path().join("out/plan-shrunk.txt")).expect("a timeline");
    assert!(timeline.contains("mail.drain_every_ms") && !timeline.contains("copy 42"), "{timeline}");
}

#[test]
fn no_shrink_disables_shrinking() {
    let folder = tempfile::tempdir().expect("a folder");
    let output = groundhog_in(folder.path(), &[&["run"], FAILING, &["--no-shrink"]].concat());
    assert_eq!(output.status.code(), Some(exit::FAILED));
    let text = stdout(&output);
    assert!(!text.contains("minimal case") && repeat_command(&text).ends_with("--no-shrink"), "{text}");
}

#[test]
fn the_shrunk_plan_is_written_next_to_its_input_and_is_the_same_for_any_job_count() {
    let folder = tempfile::tempdir().expect("a folder");
    write_failing_plan(folder.path(), &[]);
    let invariant = "streams/old-or-new";
    let shrink = |options: &[&str]| {
        groundhog_in(folder.path(), &[&["shrink", "plan.json", "--invariant", invariant], options].concat())
    };
    let output = shrink(&["--jobs", "1"]);
    assert_eq!(output.status.code(), Some(exit::FAILED), "{}", stderr(&output));
    let text = stdout(&output);
    assert!(text.contains("The plan is minimal"), "{text}");
    assert!(text.contains("The same plan without early-release does not violate"), "{text}");
    assert!(labelled_value(&Vec::from_iter(text.lines()), "plan").contains("at "), "{text}");
    assert!(reports_violation(&text, invariant), "{text}");
    let line = repeat_command(&text);
    assert!(line.ends_with("replay plan-shrunk.json"), "{line}");
    let again = run_in_shell_at(folder.path(), line);
    assert_eq!(again.status.code(), Some(exit::FAILED), "{line}: {}", stderr(&again));
    assert!(reports_violation(&stdout(&again), invariant), "{}", stdout(&again));

    // Three jobs give the same plan and diagram as one.
    let as_json = shrink(&["--jobs", "3", "--out", "other/small.json", "--json"]);
    assert_eq!(as_json.status.code(), Some(exit::FAILED), "{}", stderr(&as_json));
    let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).expect("a file");
    assert_eq!(read("plan-shrunk.json"), read("other/small.json"));
    assert_eq!(read("plan-shrunk.txt"), read("other/small.txt"));
    let result = stdout_json(&as_json);
    assert_eq!((&result["invariant"], &result["plan"]), (&invariant.into(), &"other/small.json".into()));
    assert_eq!((&result["one_minimal"], &result["holds_without_bugs"]), (&true.into(), &true.into()));
    assert!(result["from"]["actions"].as_u64() > result["to"]["actions"].as_u64(), "{result}");
    assert_eq!(
        result["words"].as_array().map(Vec::len),
        Some(plan_size(&read_plan(&folder.path().join("other/small.json"))))
    );

    // A minimal case cannot be shrunk further.
    let again = groundhog_in(folder.path(), &["shrink", "plan-shrunk.json", "--invariant", invariant]);
    assert_eq!(again.status.code(), Some(exit::FAILED));
    assert!(stdout(&again).contains("The plan is minimal"), "{}", stdout(&again));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn a_deadline_and_an_interrupt_leave_a_plan_that_still_fails() {
    let folder = tempfile::tempdir().expect("a folder");
    write_failing_plan(folder.path(), &[]);
    let invariant = ["--invariant", "streams/old-or-new"];
    let timed_out =
        groundhog_in(folder.path(), &[&["shrink", "plan.json", "--for", "1ms"], &invariant[..]].concat());
    assert_eq!(timed_out.status.code(), Some(exit::FAILED), "{}", stderr(&timed_out));
    assert!(stdout(&timed_out).contains("Time ran out"), "{}", stdout(&timed_out));

    // This plan takes long enough to shrink that the signal arrives first.
    write_failing_plan(folder.path(), &["--set", "nodes=100"]);
    let arguments =
        [&["shrink", "plan.json", "--for", "1h", "--out", "interrupted.json"], &invariant[..]].concat();
    let interrupt_after = |delay_ms: u64| {
        // On a busy machine, the previous attempt may have saved a plan that it had no time to confirm.
        let _ = std::fs::remove_file(folder.path().join("interrupted.json"));
        let mut shrink = command(&arguments)
            .current_dir(folder.path())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the command runs");
        wait_for_signal_handler(&mut shrink, INTERRUPT);
        std::thread::sleep(std::time::Duration::from_millis(delay_ms));
        send_signal(&shrink, INTERRUPT);
        shrink.wait_with_output().expect("the process exits")
    };
    // A signal that arrives before the failure is reproduced leaves no plan, so retry with twice the delay.
    let mut attempts = (0..14).map(|attempt| interrupt_after(100 << attempt));
    let output =
        attempts.find(|output| output.status.code() != Some(exit::INCOMPLETE)).expect("shrinking starts");
    assert_eq!(output.status.code(), Some(exit::FAILED), "{}", stdout(&output));
    let again = groundhog_in(folder.path(), &["run", "interrupted.json", "--no-shrink"]);
    assert!(reports_violation(&stdout(&again), "streams/old-or-new"), "{}", stdout(&again));
}

#[test]
fn the_environment_sets_the_default_time_limit() {
    let folder = tempfile::tempdir().expect("a folder");
    write_failing_plan(folder.path(), &[]);
    for (limit, code, expected) in
        [("1ns", exit::FAILED, "Time ran out"), ("soon", exit::ERROR, "GROUNDHOG_SHRINK_TIME: expected")]
    {
        let mut shrink = command(&["shrink", "plan.json"]);
        shrink.current_dir(folder.path()).env("GROUNDHOG_SHRINK_TIME", limit);
        assert_exit(&shrink.output().expect("the command runs"), code, expected);
    }
}

#[test]
fn invalid_input_exits_with_2_and_gives_the_reason() {
    let folder = tempfile::tempdir().expect("a folder");
    write_failing_plan(folder.path(), &[]);
    let mut passing = read_plan(&folder.path().join("plan.json"));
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
        assert_eq!(output.status.code(), Some(exit::ERROR), "{arguments:?}: {}", stderr(&output));
        assert!(stderr(&output).contains(expected), "{arguments:?}: {}", stderr(&output));
        assert_eq!(stdout(&output), "", "{arguments:?}");
    }
    let entries: Vec<_> = std::fs::read_dir(folder.path()).expect("a folder").collect();
    assert_eq!(entries.len(), 2, "nothing was written");
    let poll_limited = groundhog_in(folder.path(), &["shrink", "plan.json", "--max-polls", "50"]);
    assert_eq!(poll_limited.status.code(), Some(exit::INCOMPLETE), "{}", stderr(&poll_limited));
    assert!(stdout(&poll_limited).starts_with("\nINCOMPLETE   plan.json"), "{}", stdout(&poll_limited));
}
