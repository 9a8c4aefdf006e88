//! `groundhog size SCENARIO` and `run --require`, on a registry whose capacity is known exactly.

use crate::common::{
    exit, groundhog_in, repeat_command, run_in_shell_at, single_spaced, stderr, stdout, stdout_json,
};
use serde_json::Value;
use std::process::Output;
use tempfile::TempDir;

/// Holds each id for up to 3 s, so 10 messages/s need 30 entries.
const SCENARIO: &str = r#"format = 1
name = "small"
protection = "registry"
nodes = 2
crypto = "keyed-hash"
question = { vary = "registry.max_entries=1..200", require = "refused==0", long_run = 500 }
traffic = { arrivals = "constant", rate_per_s = 10, duration_ms = 6000 }
registry = { valid_for_s = 2, tries = 1 }
links = { hubs = 1, spokes = 1, chords = 0 }
load = { bursts = 0, after_quiesce_bursts = 0, replays = 0 }
"#;

/// A temporary folder that has `scenario` in the file `small.toml`.
fn folder_with(scenario: &str) -> TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("small.toml"), scenario).expect("it is written");
    folder
}

/// Runs `groundhog` with the arguments in `line`, and asserts its exit code.
#[track_caller]
fn run_in(folder: &TempDir, line: &str, code: i32) -> Output {
    let output = groundhog_in(folder.path(), &Vec::from_iter(line.split_whitespace()));
    assert_eq!(output.status.code(), Some(code), "{line}: {}{}", stdout(&output), stderr(&output));
    output
}

/// Like [`run_in`], in a new folder with [`SCENARIO`].
#[track_caller]
fn run_with_scenario(line: &str, code: i32) -> Output {
    run_in(&folder_with(SCENARIO), line, code)
}

/// Sizes [`SCENARIO`] and returns the JSON result of the first search.
#[track_caller]
fn run_search(options: &str, code: i32) -> Value {
    stdout_json(&run_with_scenario(&format!("size small.toml --json {options}"), code))["searches"][0].take()
}

fn warning_kinds(search: &Value) -> Vec<&str> {
    search["warnings"]
        .as_array()
        .expect("warnings")
        .iter()
        .filter_map(|warning| warning["kind"].as_str())
        .collect()
}

#[test]
fn a_file_answers_its_own_question_and_the_repeat_command_repeats_it() {
    let folder = folder_with(SCENARIO);
    let text = stdout(&run_in(&folder, "size small.toml --require undelivered<=0.1%", exit::SUCCESS));
    let words = single_spaced(&text);
    assert!(
        words.starts_with("The lowest registry.max_entries that meets undelivered<=0.1% is 30; 29 fails."),
        "{text}"
    );
    assert!(words.contains("Full: held-ids (29 of 29). Most refusals: full."), "{text}");
    assert!(words.contains("with 2 seeds and traffic.duration_ms=12000"), "{text}");
    assert!(words.contains("long run 30 held for 510 messages in 51.0 seconds from boot"), "{text}");
    assert!(words.contains("traffic.warmup_ms=3000 to cover the expiry of ids"), "{text}");
    assert!(!text.contains("warning"), "{text}");
    assert_eq!(stdout(&run_in_shell_at(folder.path(), repeat_command(&text))), text);
}

#[test]
fn json_csv_and_the_report_agree_and_each_trial_can_be_repeated() {
    let folder = folder_with(SCENARIO);
    let csv = stdout(&run_in(
        &folder,
        "size small.toml --set traffic.rate_per_s=20 --csv --out sized",
        exit::SUCCESS,
    ));
    let read =
        |name: &str| std::fs::read_to_string(folder.path().join("sized").join(name)).expect("it is written");
    let summary: Value = serde_json::from_str(&read("summary.json")).expect("JSON");
    // 20 messages a second, each held for 3 s.
    assert_eq!(summary["last_good"], 60);
    assert_eq!(summary["first_bad"], 59);
    assert_eq!(read("trials.csv"), csv);
    assert!(read("report.html").contains("is 60; 59 fails"));
    assert!(stderr(&run_in(&folder, "compare sized sized", exit::ERROR)).contains("found that of `size`"));
    let trials = summary["searches"][0]["trials"].as_array().expect("trials");
    assert_eq!(csv.lines().count(), trials.len() + 1);
    for trial in trials {
        let line = trial["repeat"].as_str().expect("a command");
        let code = if trial["passed"] == true { exit::SUCCESS } else { exit::METRIC_MISSED };
        assert_eq!(run_in_shell_at(folder.path(), line).status.code(), Some(code), "{line}");
    }
}

#[test]
fn the_answer_does_not_depend_on_the_number_of_jobs() {
    let options = "--set traffic.arrivals=poisson --require refused<=10% --precision 10 --jobs";
    assert_eq!(
        run_search(&format!("{options} 1"), exit::SUCCESS),
        run_search(&format!("{options} 3"), exit::SUCCESS)
    );
}

#[test]
fn a_gauge_leads_to_the_answer_of_a_key_that_is_not_its_limit() {
    let question = "--set registry.max_entries=500 --vary registry.valid_for_s=1..400 --long-run 0";
    let result = run_search(question, exit::SUCCESS);
    let values =
        Vec::from_iter(result["trials"].as_array().expect("trials").iter().map(|trial| &trial["value"]));
    // The ids that are held at 1 s and 20 s show that 49 s need all 500 entries.
    assert_eq!(values[..5], [1, 20, 400, 50, 49], "{result}");
    assert_eq!(result["last_good"], 49);
}

#[test]
fn an_allowed_share_lowers_the_estimate_from_the_peak_to_a_quantile() {
    let first_estimate = |requirement: &str| {
        let load = "--set traffic.arrivals=poisson --set traffic.duration_ms=60s --seeds 1 --confirm-seeds 1 --precision 50";
        let question =
            format!("{load} --vary registry.max_entries=2..2000 --long-run 0 --require {requirement}");
        // The first two trials are the low end and the middle of the range.
        run_search(&question, exit::SUCCESS)["trials"][2]["value"].as_u64().expect("a third trial")
    };
    assert!(first_estimate("refused<=20%") + 5 < first_estimate("refused==0"));
}

#[test]
fn a_trial_that_ended_early_reports_what_it_measured() {
    let load = "--set traffic.rate_per_s=100 --set traffic.duration_ms=60s --set time.settle_ms=100";
    let result =
        run_search(&format!("{load} --vary registry.max_entries=100..400 --long-run 0"), exit::SUCCESS);
    assert_eq!(result["last_good"], 300);
    let mut trials = result["trials"].as_array().expect("trials").iter();
    let failed = trials.find(|trial| trial["value"] == 299).expect("the failing value");
    assert!(failed["ended_early"] == true && failed["messages"].as_u64() < Some(6_000), "{result}");
    assert!(failed["verdict"] == "fail" && failed["metrics"]["refused"].as_f64() >= Some(1.0), "{result}");
    let cause = "a run ended early because refused==0 could no longer hold. Full: held-ids (299 of 299).";
    assert!(result["binding_limit"].as_str().is_some_and(|text| text.contains(cause)), "{result}");
}

#[test]
fn a_trial_that_ended_in_its_warm_up_has_metrics_and_is_marked_in_csv() {
    let load = "--set traffic.rate_per_s=100 --set traffic.warmup_ms=60s --set time.settle_ms=100";
    let question = "--vary registry.max_entries=100..400 --long-run 0 --show offered,p50";
    let csv = stdout(&run_with_scenario(&format!("size small.toml {load} {question} --csv"), exit::SUCCESS));
    let rows = Vec::from_iter(csv.lines().map(|line| Vec::from_iter(line.split(','))));
    assert_eq!(
        rows[0][4..],
        [
            "refused",
            "offered_per_s",
            "p50_ns",
            "verdict",
            "long_run",
            "ended_early",
            "lower_bounds",
            "overloaded"
        ]
    );
    let ended = rows.iter().find(|row| row[9] == "true").unwrap_or_else(|| panic!("{csv}"));
    let [refused, offered, p50_ns] = [4, 5, 6].map(|column| ended[column].parse::<f64>().expect("a number"));
    assert!(refused >= 1.0 && (99.0..101.0).contains(&offered) && (1.0..1e8).contains(&p50_ns), "{csv}");
}

#[test]
fn early_ends_do_not_hide_the_violation_for_which_no_value_passes() {
    // The registry is full long before its first id expires.
    let question = "size steady-registry --bug never-makes-room --set registry.valid_for_s=600 \
                    --vary registry.max_entries=100..800 --require refused==0";
    run_with_scenario(question, exit::FAILED);
}

#[test]
fn undelivered_messages_fail_a_latency_requirement() {
    let result = run_search("--require p99<1h", exit::SUCCESS);
    assert_eq!(result["last_good"], 30);
    assert_eq!(result["trials"][0]["metrics"]["p99"], "infinite");
    assert_eq!(warning_kinds(&result), ["few-samples"]);
}

#[test]
fn a_range_that_does_not_bracket_the_answer_gives_none() {
    for (range, code, status) in
        [("40..90", exit::SUCCESS, "all-pass"), ("1..20", exit::METRIC_MISSED, "none-pass")]
    {
        let result = run_search(&format!("--vary registry.max_entries={range}"), code);
        assert_eq!(result["status"], status);
        assert_eq!(result["last_good"], Value::Null);
        assert!(result["answer"].as_str().is_some_and(|answer| answer.contains("does not bracket")));
    }
}

#[test]
fn a_gross_miss_takes_one_seed_and_a_value_in_doubt_is_unsure() {
    let poisson = "--set traffic.arrivals=poisson";
    let result = run_search(
        &format!("{poisson} --require refused<=1% --confirm-seeds 2 --precision 50"),
        exit::METRIC_MISSED,
    );
    let lowest = &result["trials"][0];
    assert_eq!((&lowest["verdict"], &lowest["seeds"]), (&"fail".into(), &1.into()), "{result}");
    // Two seeds of 120 messages cannot prove 1 %, even without any refusal.
    let highest = result["trials"].as_array().and_then(|trials| trials.last()).expect("a trial");
    assert_eq!(highest["metrics"]["refused%"], 0.0);
    assert_eq!((&highest["verdict"], &highest["passed"]), (&"unsure".into(), &false.into()), "{result}");
    let advice = "too short to tell, so set traffic.duration_ms=50000";
    assert!(result["answer"].as_str().is_some_and(|answer| answer.contains(advice)), "{result}");
}

#[test]
fn another_limit_that_binds_ends_the_search_and_is_named() {
    let result =
        run_search("--set registry.max_entries=5 --vary registry.handler_ms=1..100", exit::METRIC_MISSED);
    let answer = result["answer"].as_str().expect("a sentence");
    assert!(answer.contains("another limit binds, registry.max_entries (full)"), "{answer}");
    assert_eq!(result["trials"].as_array().map(Vec::len), Some(3));
}

#[test]
fn a_time_limit_stops_only_a_search_that_needs_more() {
    assert_eq!(run_search("--for 1h", exit::SUCCESS), run_search("", exit::SUCCESS));
    let result = run_search("--for 50ms --seeds 100000", exit::INCOMPLETE);
    assert_eq!((&result["status"], &result["last_good"]), (&"stopped".into(), &Value::Null));
}

#[test]
fn a_stopped_search_reports_its_bracket_and_does_not_call_it_safe() {
    // The polls of a run grow with its length, so a limit on them stops the search at its confirmation.
    let result = run_search("--max-polls 600", exit::INCOMPLETE);
    assert_eq!(
        result["so_far"],
        serde_json::json!({"safe": null, "passed": 30, "not_passed": 29}),
        "{result}"
    );
    assert_eq!(result["notes"][0], "The gauge held-ids suggests 30. That is only an estimate.");
}

#[test]
fn doubtful_answers_carry_a_warning() {
    let reversed = "size small.toml --require refused==0 --require held-ids>=30%";
    assert!(stdout(&run_with_scenario(reversed, exit::INCOMPLETE)).contains("not monotonic"));
    for (options, kind) in [
        ("--require losses.partition==0 --vary registry.max_entries=40..200", "never-counted"),
        ("--require backlog<10", "fewer-deliveries"),
        ("--set registry.tries=1 --set registry.again_ms=7", "adjusted"),
        (
            "--set traffic.arrivals=poisson --set registry.certificate_messages=0 --seeds 1 --confirm-seeds 0 --long-run 0",
            "few-samples",
        ),
    ] {
        assert_eq!(warning_kinds(&run_search(options, exit::SUCCESS)), [kind], "{options}");
    }
}

#[test]
fn a_bound_on_a_total_is_confirmed_without_a_longer_run() {
    // The run lasts two lifetimes of 3 s. With 25 entries, each refuses 5 of its 30 messages.
    assert_eq!(run_search("--require refused<=10", exit::SUCCESS)["last_good"], 25);
}

#[test]
fn a_violated_invariant_or_an_unfinished_run_is_never_a_pass() {
    let violated = run_search("--bug evicts-oldest", exit::FAILED);
    assert_eq!(violated["trials"][0]["passed"], false);
    assert_eq!(run_search("--max-polls 10", exit::INCOMPLETE)["status"], "stopped");
}

#[test]
fn run_checks_requirements() {
    let met = stdout(&run_with_scenario(
        "run small.toml --set traffic.warmup_ms=3s --require held-ids<=30 --require goodput>9/s",
        exit::SUCCESS,
    ));
    assert!(met.contains("met held-ids<=30: 30 ("), "{met}");
    let missed = stdout_json(&run_with_scenario(
        "run small.toml --seeds 2 --require held-ids<30 --json",
        exit::METRIC_MISSED,
    ));
    assert_eq!(missed["failures"][0]["what"], "held-ids<30");
    let unknown = stdout(&run_with_scenario("run small.toml --require held-id<30", exit::ERROR));
    assert!(unknown.contains("`held-ids`") && !unknown.contains("PASSED"), "{unknown}");
}

#[test]
fn an_invalid_question_exits_with_2_and_names_the_cause() {
    for (options, cause) in [
        ("--vary registry.max_entrys=1..9", "the nearest is `registry.max_entries`"),
        ("--by trafic.senders=1,2", "the nearest is `traffic.senders`"),
        ("--require undeliverd<1%", "the nearest is `undelivered`"),
        ("--require losses.partiton==0", "the nearest is `losses.partition`"),
        ("--show godput", "the nearest is `goodput`"),
        ("--require p99<100", "expected a time"),
        ("--require p99", "in quotes"),
        ("--vary registry.max_entries=9..1", "LO must be less than HI"),
        ("--vary registry.max_entries=1..1.5", "expected an integer"),
        ("--vary traffic.arrivals=constant,poisson", "numeric key"),
        ("--vary nodes=2..3 --vary traffic.senders=1..9", "--by traffic.senders=a,b,c"),
        ("--set registry.max_entries=5", "only one of"),
        ("--confirm-seeds 0", "--long-run needs a confirmation"),
    ] {
        let output = run_with_scenario(&format!("size small.toml {options}"), exit::ERROR);
        assert!(stderr(&output).contains(cause), "{options}: {}", stderr(&output));
    }
    assert!(
        stderr(&run_with_scenario("size steady-guard --precision 5", exit::ERROR)).contains("add --vary")
    );
    let malformed = folder_with(&SCENARIO.replace("refused==0", "refused"));
    assert!(
        stderr(&run_in(&malformed, "size small.toml", exit::ERROR))
            .contains("small.toml:6: question.require")
    );
}
