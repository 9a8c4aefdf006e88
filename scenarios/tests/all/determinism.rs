//! Tests the determinism check (`--check`), which repeats a run in a second process and compares the two.
//!
//! The kinds of `--plant` named `-before` use a value from before the run started, and those named `-inside`
//! act within the simulation. The check must detect and locate a divergence; its report labels the two
//! processes `here` and `there`. The environment, reporting options and other runs must not affect a run.

use crate::common::{
    command, exit, failure_block, fingerprint, groundhog, labelled_value, run_in_shell, stderr, stdout,
    stdout_json,
};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run};
use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Output, Stdio};

/// Settings that make a run very short.
const SMALL: &[&str] = &["--set", "nodes=6", "--set", "load.bursts=24", "--set", "adversaries.replays=2"];

/// Runs the small scenario with extra options.
fn run_small(options: &[&str]) -> Output {
    let arguments = [&["run", "crash-mid-batch", "--seed", "7"], SMALL, options].concat();
    groundhog(&arguments)
}

/// Settings with so many queued sends that two map iteration orders cannot agree on all of them by chance.
const BUSY: &[&str] = &[
    "--set",
    "nodes=6",
    "--set",
    "load.bursts=240",
    "--set",
    "load.streams=4",
    "--set",
    "crypto=keyed-hash",
];

/// Runs the busy scenario with extra options.
fn run_busy(options: &[&str]) -> Output {
    let arguments = [&["run", "crash-mid-batch", "--seed", "7"], BUSY, options].concat();
    groundhog(&arguments)
}

#[test]
#[ignore = "slow"]
fn a_divergence_that_uses_no_random_number_is_located_by_event_node_and_task() {
    for plant in ["map-before", "counter-before", "entropy-inside"] {
        let output = run_busy(&["--plant", plant, "--check"]);
        let text = stdout(&output);
        assert_eq!(output.status.code(), Some(exit::NOT_DETERMINISTIC), "{plant}: {text}");
        assert!(text.starts_with("FAILED   crash-mid-batch   seed 7\n"), "{text}");
        let block = failure_block(&text);
        let headline = "FAILED   not deterministic   crash-mid-batch seed 7, at event ";
        assert!(block[0].starts_with(headline), "{plant}: {block:#?}");
        assert!(labelled_value(&block, "time").contains(" s"), "{block:#?}");
        let node = labelled_value(&block, "node");
        assert!(
            node.starts_with(|digit: char| digit.is_ascii_digit()) && node.contains(", boot "),
            "{block:#?}"
        );
        assert!(labelled_value(&block, "task").starts_with("sender of "), "{plant}: {block:#?}");
        // If the two events print alike, the report must show their differing bytes.
        let here = labelled_value(&block, "here");
        let there = labelled_value(&block, "there");
        assert!(here != there || labelled_value(&block, "bytes").contains(" here, "), "{block:#?}");
        let fits = |line: &&&str| line.chars().count() <= 80 || line.starts_with("  repeat");
        assert_eq!(block.iter().filter(|line| !fits(line)).count(), 0, "{block:#?}");
        let again = run_in_shell(labelled_value(&block, "repeat"));
        assert_eq!(again.status.code(), Some(exit::NOT_DETERMINISTIC), "{}", stdout(&again));
        assert!(stdout(&again).contains("\nFAILED   not deterministic"), "{}", stdout(&again));
    }
}

#[test]
fn the_first_diverging_seed_is_named_and_json_counts_all_of_them() {
    let options =
        ["run", "crash-mid-batch", "--seeds", "3", "--jobs", "2", "--plant", "map-before", "--check"];
    let output = groundhog(&[&options, BUSY, &["--json"]].concat());
    assert_eq!(output.status.code(), Some(exit::NOT_DETERMINISTIC));
    let summary = stdout_json(&output);
    assert_eq!(summary["verdict"], "FAILED", "{summary:#}");
    assert_eq!(
        (&summary["scenarios"][0]["seeds_differ"], &summary["scenarios"][0]["seeds_passed"]),
        (&3.into(), &0.into())
    );
    let error = stderr(&output);
    assert!(error.contains("FAILED   not deterministic   crash-mid-batch seed 0, at event "), "{error}");
}

#[test]
fn differing_metrics_with_identical_events_are_reported_as_a_ledger_defect() {
    let output = run_small(&["--plant", "figure-of-process", "--check"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::NOT_DETERMINISTIC), "{text}");
    let block = failure_block(&text);
    assert!(
        block[0].starts_with("FAILED   defect of the ledger   crash-mid-batch seed 7: identical events"),
        "{text}"
    );
    assert_eq!(labelled_value(&block, "figure"), "messages intended");
    assert_ne!(labelled_value(&block, "here"), labelled_value(&block, "there"));
    assert_eq!(run_in_shell(labelled_value(&block, "repeat")).status.code(), Some(exit::NOT_DETERMINISTIC));
}

#[test]
fn starting_a_thread_is_a_violation_and_not_a_divergence() {
    let output = run_small(&["--plant", "thread-inside", "--check"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::FAILED), "{text}");
    let block = failure_block(&text);
    let headline = "FAILED   engine/no-thread   an operating-system thread was started by task";
    assert!(block[0].starts_with(headline) && block[1].contains("(node "), "{block:#?}");
    let again = run_in_shell(labelled_value(&block, "repeat"));
    assert_eq!((again.status.code(), fingerprint(&again)), (Some(exit::FAILED), fingerprint(&output)));
}

#[test]
fn an_endless_task_is_stopped_by_the_poll_limit_and_named() {
    let output = run_small(&["--plant", "task-without-end"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::INCOMPLETE), "{text}");
    let block = failure_block(&text);
    assert!(block[0].starts_with("INCOMPLETE   livelock   crash-mid-batch: 4,000,000 polls"), "{block:#?}");
    assert!(
        labelled_value(&block, "node").contains(", boot ")
            && labelled_value(&block, "task").starts_with("sender of ")
    );

    // A lower limit on polls stops the run before the livelock is confirmed.
    let limited = run_small(&["--plant", "task-without-end", "--max-polls", "50000", "--check"]);
    let text = stdout(&limited);
    let block = failure_block(&text);
    assert_eq!(limited.status.code(), Some(exit::INCOMPLETE), "{text}");
    assert!(
        block[0].starts_with("INCOMPLETE   polls   crash-mid-batch: more than 50,000 polls"),
        "{block:#?}"
    );
    assert!(labelled_value(&block, "task").starts_with("sender of "));
    let again = run_in_shell(labelled_value(&block, "repeat"));
    assert_eq!((again.status.code(), fingerprint(&again)), (Some(exit::INCOMPLETE), fingerprint(&limited)));
}

#[test]
#[ignore = "slow"]
fn a_task_that_never_yields_is_stopped_by_the_watchdog() {
    let output = run_small(&["--plant", "loop-without-end", "--watchdog", "200ms"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::INCOMPLETE), "{text}");
    assert!(
        failure_block(&text)[0]
            .starts_with("INCOMPLETE   real time   seed 7 of crash-mid-batch took more than 200 ms"),
        "{text}"
    );
}

#[test]
fn clocks_and_maps_of_the_standard_library_are_simulated_inside_a_run() {
    for plant in ["clock-inside", "map-inside"] {
        let output = run_small(&["--plant", plant, "--check"]);
        assert_eq!(output.status.code(), Some(exit::SUCCESS), "{plant}: {}", stdout(&output));
        assert_eq!(fingerprint(&output), fingerprint(&run_small(&["--plant", plant])), "{plant}");
        assert_ne!(fingerprint(&output), fingerprint(&run_small(&[])), "{plant} must affect the run");
    }
}

#[test]
fn an_unknown_plant_is_rejected_and_help_omits_plants() {
    let output = run_small(&["--plant", "map"]);
    assert_eq!(output.status.code(), Some(exit::ERROR));
    assert!(stderr(&output).contains("the nearest is `map-before`"));
    assert!(!stdout(&groundhog(&["run", "--help"])).contains("plant "));
    assert!(stdout(&groundhog(&["list", "plants"])).contains("map-before"));
    assert!(!stdout(&groundhog(&["list"])).contains("map-before"));
    assert!(stdout(&groundhog(&["explain", "thread-inside"])).contains("engine/no-thread"));
}

#[test]
fn the_environment_and_reporting_options_do_not_change_the_fingerprint() {
    let expected = fingerprint(&run_small(&[]));
    let folder = tempfile::tempdir().expect("a folder");
    let out_folder = folder.path().display().to_string();
    for options in [
        &["--jobs", "2"][..],
        &["--invariants", "outcome"],
        &["--invariants", "mechanism", "--check"],
        &["--out", &out_folder],
    ] {
        assert_eq!(fingerprint(&run_small(options)), expected, "{options:?}");
    }
    assert_eq!(stdout_json(&run_small(&["--json"]))["fingerprint"], expected.as_str());
    let variables = [
        ("RUST_LOG", "trace"),
        ("RUST_BACKTRACE", "full"),
        ("MADSIM_TEST_SEED", "5"),
        ("MADSIM_TEST_CHECK_DETERMINISM", "1"),
        ("MADSIM_ALLOW_SYSTEM_THREAD", "1"),
        ("TZ", "Pacific/Kiritimati"),
        ("LC_ALL", "tr_TR.UTF-8"),
        ("COLUMNS", "40"),
    ];
    let arguments = [&["run", "crash-mid-batch", "--seed", "7"], SMALL].concat();
    let output = command(&arguments).envs(variables).output().expect("the command runs");
    assert_eq!(fingerprint(&output), expected);
}

/// Settings that scale down the longest scenarios, because these tests run each plan several times in a debug
/// build. Counts that apply to the whole run are reduced along with its duration.
const SHORTENED: &[(&str, &[&str])] = &[
    (
        "week-of-churn",
        &[
            "time.chaos_ms=7200000",
            "load.bursts=800",
            "ring.leaves=12",
            "crashes.at_time=8",
            "network.partitions=10",
        ],
    ),
    ("all-faults", &["nodes=50", "adversaries.flood_keys=20"]),
    ("full-batch", &["peers.hostile_messages=100"]),
];

fn shortened_plan(scenario: &str, seed: &str) -> Plan {
    let shortened =
        SHORTENED.iter().filter(|(name, _)| *name == scenario).flat_map(|(_, settings)| *settings);
    let settings: Vec<&str> = shortened.flat_map(|setting| ["--set", setting]).collect();
    let output = groundhog(&[&["plan", scenario, "--seed", seed], &settings[..]].concat());
    Plan::from_json(&stdout(&output)).expect("the command prints a plan")
}

fn scenario_names() -> Vec<String> {
    let listed = stdout_json(&groundhog(&["list", "scenarios", "--json"]));
    let names =
        listed["scenarios"].as_array().expect("a list").iter().map(|scenario| scenario["name"].as_str());
    names.map(|name| name.expect("a name").to_owned()).collect()
}

fn outcome(plan: &Plan) -> Outcome {
    run(plan, RunOptions::default()).expect("the plan runs")
}

/// Runs the plan in a fresh process, and returns its fingerprint and metrics.
fn run_in_fresh_process(plan: &Plan) -> (String, BTreeMap<String, String>) {
    // This hidden command is the second process of `--check`. It reads a plan from standard input.
    let mut process = command(&["say-checkpoints", "--max-polls", "200000000", "--invariants", "all"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("the command runs");
    let mut input = process.stdin.take().expect("stdin is piped");
    writeln!(input, "{}", serde_json::to_string(plan).expect("JSON")).expect("the process reads the plan");
    let output = process.wait_with_output().expect("the process exits");
    drop(input);
    let reported = &stdout_json(&output)["outcome"];
    let figures = serde_json::from_value(reported["figures"].clone()).expect("figures");
    (reported["fingerprint"].as_str().expect("a fingerprint").to_owned(), figures)
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// One scenario of each protection.
fn sample_scenarios() -> [String; 4] {
    ["crash-mid-batch", "restart-rejoin", "registry-full", "wait-table-full"].map(String::from)
}

#[test]
fn runs_in_one_process_do_not_affect_each_other() {
    assert_independent(&sample_scenarios());
}

#[test]
#[ignore = "exhaustive: runs every scenario eight times"]
fn exhaustive_runs_in_one_process_do_not_affect_each_other_in_any_scenario() {
    let scenarios = scenario_names();
    assert!(scenarios.len() >= 3, "{scenarios:?}");
    assert!(SHORTENED.iter().all(|(name, _)| scenarios.iter().any(|known| known == name)), "{scenarios:?}");
    assert_independent(&scenarios);
}

fn assert_independent(scenarios: &[String]) {
    let runs =
        Vec::from_iter(scenarios.iter().flat_map(|scenario| assert_independent_of_earlier_runs(scenario)));
    assert_independent_of_parallel_runs(&runs);
}

/// Runs seeds A, B and A in this process, and A alone in another. Returns the plans and outcomes of A and B.
fn assert_independent_of_earlier_runs(scenario: &str) -> [(Plan, Outcome); 2] {
    let plan_a = shortened_plan(scenario, "11");
    let plan_b = shortened_plan(scenario, "12");
    let [first_a, only_b, second_a] = [&plan_a, &plan_b, &plan_a].map(outcome);
    assert!(first_a == second_a, "{scenario}: an earlier run changed the outcome");
    // The two seeds must differ, unless the scenario is a fixed plan that ignores the seed.
    assert_eq!(first_a.fingerprint == only_b.fingerprint, plan_a == plan_b, "{scenario}");
    let (fingerprint, metrics) = run_in_fresh_process(&plan_a);
    assert_eq!(fingerprint, hex(&first_a.fingerprint), "{scenario}");
    assert_eq!(metrics, first_a.values(), "{scenario}");
    [(plan_a, first_a), (plan_b, only_b)]
}

/// Runs each plan twice, all in parallel, and expects the outcome that it had alone.
fn assert_independent_of_parallel_runs(runs: &[(Plan, Outcome)]) {
    std::thread::scope(|scope| {
        let running: Vec<_> = runs
            .iter()
            .chain(runs)
            .map(|(plan, alone)| (scope.spawn(move || outcome(plan)), alone))
            .collect();
        for (parallel, alone) in running {
            assert!(parallel.join().expect("the run ends") == *alone);
        }
    });
}
