//! Tests the determinism check. Injected nondeterminism (`--plant`) must be detected and located, and the
//! environment, reporting options and other runs must not affect a run.

use crate::common::{block, command, err, fingerprint, groundhog, json, labelled, out, pasted};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run};
use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Output, Stdio};

/// Settings that make a run very short.
const SMALL: &[&str] = &["--set", "nodes=6", "--set", "load.bursts=24", "--set", "adversaries.replays=2"];

/// Runs the small scenario with extra options.
fn small(options: &[&str]) -> Output {
    let all = [&["run", "crash-mid-batch", "--seed", "7"], SMALL, options].concat();
    groundhog(&all)
}

/// Settings with so many queued sends that two map iteration orders cannot agree on all of them by chance.
const BUSY: &[&str] = &["--set", "nodes=6", "--set", "load.bursts=240", "--set", "load.streams=4"];

/// Runs the busy scenario with extra options.
fn busy(options: &[&str]) -> Output {
    let all = [&["run", "crash-mid-batch", "--seed", "7"], BUSY, options].concat();
    groundhog(&all)
}

#[test]
fn a_divergence_that_uses_no_random_number_is_located_by_event_node_and_task() {
    for plant in ["map-before", "counter-before", "entropy-inside"] {
        let output = busy(&["--plant", plant, "--check"]);
        let text = out(&output);
        assert_eq!(output.status.code(), Some(4), "{plant}: {text}");
        assert!(text.starts_with("FAILED   crash-mid-batch   seed 7\n"), "{text}");
        let block = block(&text);
        let first = "FAILED   not deterministic   crash-mid-batch seed 7, at event ";
        assert!(block[0].starts_with(first), "{plant}: {block:#?}");
        assert!(labelled(&block, "time").contains(" s"), "{block:#?}");
        let node = labelled(&block, "node");
        assert!(
            node.starts_with(|digit: char| digit.is_ascii_digit()) && node.contains(", boot "),
            "{block:#?}"
        );
        assert!(labelled(&block, "task").starts_with("sender of "), "{plant}: {block:#?}");
        let (here, there) = (labelled(&block, "here"), labelled(&block, "there"));
        assert!(here != there || labelled(&block, "bytes").contains(" here, "), "{block:#?}");
        let fits = |line: &&&str| line.chars().count() <= 80 || line.starts_with("  repeat");
        assert_eq!(block.iter().filter(|line| !fits(line)).count(), 0, "{block:#?}");
        let again = pasted(labelled(&block, "repeat"));
        assert_eq!(again.status.code(), Some(4), "{}", out(&again));
        assert!(out(&again).contains("\nFAILED   not deterministic"), "{}", out(&again));
    }
}

#[test]
fn the_first_diverging_seed_is_named_and_json_counts_all_of_them() {
    let options =
        ["run", "crash-mid-batch", "--seeds", "3", "--jobs", "2", "--plant", "map-before", "--check"];
    let output = groundhog(&[&options, BUSY, &["--json"]].concat());
    assert_eq!(output.status.code(), Some(4));
    let summary = json(&output);
    assert_eq!(summary["verdict"], "FAILED", "{summary:#}");
    assert_eq!(
        (&summary["scenarios"][0]["seeds_differ"], &summary["scenarios"][0]["seeds_passed"]),
        (&3.into(), &0.into())
    );
    let error = err(&output);
    assert!(error.contains("FAILED   not deterministic   crash-mid-batch seed 0, at event "), "{error}");
}

#[test]
fn differing_metrics_with_identical_events_are_reported_as_a_ledger_defect() {
    let output = small(&["--plant", "figure-of-process", "--check"]);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(4), "{text}");
    let block = block(&text);
    assert!(
        block[0].starts_with("FAILED   defect of the ledger   crash-mid-batch seed 7: identical events"),
        "{text}"
    );
    assert_eq!(labelled(&block, "figure"), "messages intended");
    assert_ne!(labelled(&block, "here"), labelled(&block, "there"));
    assert_eq!(pasted(labelled(&block, "repeat")).status.code(), Some(4));
}

#[test]
fn starting_a_thread_is_a_violation_and_not_a_divergence() {
    let output = small(&["--plant", "thread-inside", "--check"]);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(1), "{text}");
    let block = block(&text);
    let found =
        block[0].strip_prefix("FAILED   engine/no-thread   an operating-system thread was started by task");
    assert!(found.is_some() && block[1].contains("(node "), "{block:#?}");
    let again = pasted(labelled(&block, "repeat"));
    assert_eq!((again.status.code(), fingerprint(&again)), (Some(1), fingerprint(&output)));
}

#[test]
fn an_endless_task_is_stopped_by_the_poll_limit_and_named() {
    let output = small(&["--plant", "task-without-end"]);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(3), "{text}");
    let block = block(&text);
    assert!(block[0].starts_with("INCOMPLETE   livelock   crash-mid-batch: 4,000,000 polls"), "{block:#?}");
    assert!(
        labelled(&block, "node").contains(", boot ") && labelled(&block, "task").starts_with("sender of ")
    );
    let budget = small(&["--plant", "task-without-end", "--max-polls", "50000", "--check"]);
    let text = out(&budget);
    let block = crate::common::block(&text);
    assert_eq!(budget.status.code(), Some(3), "{text}");
    assert!(
        block[0].starts_with("INCOMPLETE   polls   crash-mid-batch: more than 50,000 polls"),
        "{block:#?}"
    );
    assert!(labelled(&block, "task").starts_with("sender of "));
    let again = pasted(labelled(&block, "repeat"));
    assert_eq!((again.status.code(), fingerprint(&again)), (Some(3), fingerprint(&budget)));
}

#[test]
fn a_task_that_never_yields_is_stopped_by_the_watchdog() {
    let output = small(&["--plant", "loop-without-end", "--watchdog", "200ms"]);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(3), "{text}");
    assert!(
        block(&text)[0]
            .starts_with("INCOMPLETE   real time   seed 7 of crash-mid-batch took more than 200 ms"),
        "{text}"
    );
}

#[test]
fn clocks_and_maps_of_the_standard_library_are_simulated_inside_a_run() {
    for plant in ["clock-inside", "map-inside"] {
        let output = small(&["--plant", plant, "--check"]);
        assert_eq!(output.status.code(), Some(0), "{plant}: {}", out(&output));
        assert_eq!(fingerprint(&output), fingerprint(&small(&["--plant", plant])), "{plant}");
        assert_ne!(fingerprint(&output), fingerprint(&small(&[])), "{plant} must affect the run");
    }
}

#[test]
fn an_unknown_plant_is_rejected_and_help_omits_plants() {
    let output = small(&["--plant", "map"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(err(&output).contains("the nearest is `map-before`"));
    assert!(!out(&groundhog(&["run", "--help"])).contains("plant "));
    assert!(out(&groundhog(&["list", "plants"])).contains("map-before"));
    assert!(!out(&groundhog(&["list"])).contains("map-before"));
    assert!(out(&groundhog(&["explain", "thread-inside"])).contains("engine/no-thread"));
}

#[test]
fn the_environment_and_reporting_options_do_not_change_the_fingerprint() {
    let plain = fingerprint(&small(&[]));
    let folder = tempfile::tempdir().expect("a folder");
    let at = folder.path().display().to_string();
    for view in [
        &["--jobs", "2"][..],
        &["--invariants", "outcome"],
        &["--invariants", "mechanism", "--check"],
        &["--out", &at],
    ] {
        assert_eq!(fingerprint(&small(view)), plain, "{view:?}");
    }
    assert_eq!(json(&small(&["--json"]))["fingerprint"], plain.as_str());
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
    assert_eq!(fingerprint(&output), plain);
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

fn plan(scenario: &str, seed: &str) -> Plan {
    let shortened =
        SHORTENED.iter().filter(|(name, _)| *name == scenario).flat_map(|(_, settings)| *settings);
    let settings: Vec<&str> = shortened.flat_map(|setting| ["--set", setting]).collect();
    let output = groundhog(&[&["plan", scenario, "--seed", seed], &settings[..]].concat());
    Plan::from_json(&out(&output)).expect("the command prints a plan")
}

fn scenarios() -> Vec<String> {
    let listed = json(&groundhog(&["list", "scenarios", "--json"]));
    let names =
        listed["scenarios"].as_array().expect("a list").iter().map(|scenario| scenario["name"].as_str());
    names.map(|name| name.expect("a name").to_owned()).collect()
}

fn outcome(plan: &Plan) -> Outcome {
    run(plan, RunOptions::default()).expect("the plan runs")
}

/// Runs the plan in a fresh process, and returns its fingerprint and metrics.
fn run_in_fresh_process(plan: &Plan) -> (String, BTreeMap<String, String>) {
    let mut process = command(&["say-checkpoints", "--max-polls", "200000000", "--invariants", "all"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("the command runs");
    let mut input = process.stdin.take().expect("stdin is piped");
    writeln!(input, "{}", serde_json::to_string(plan).expect("JSON")).expect("the process reads the plan");
    let output = process.wait_with_output().expect("the process exits");
    drop(input);
    let reported = &json(&output)["outcome"];
    let figures = serde_json::from_value(reported["figures"].clone()).expect("figures");
    (reported["fingerprint"].as_str().expect("a fingerprint").to_owned(), figures)
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// One scenario of each protection.
fn sample() -> [String; 4] {
    ["crash-mid-batch", "restart-rejoin", "registry-full", "wait-table-full"].map(String::from)
}

#[test]
fn runs_in_one_process_do_not_affect_each_other() {
    assert_independent_of_earlier_runs(&sample());
    assert_independent_of_parallel_runs(&sample());
}

#[test]
#[ignore = "exhaustive: runs every scenario ten times"]
fn runs_in_one_process_do_not_affect_each_other_in_any_scenario() {
    let scenarios = scenarios();
    assert!(scenarios.len() >= 3, "{scenarios:?}");
    assert!(SHORTENED.iter().all(|(name, _)| scenarios.iter().any(|known| known == name)), "{scenarios:?}");
    assert_independent_of_earlier_runs(&scenarios);
    assert_independent_of_parallel_runs(&scenarios);
}

/// Runs seeds A, B and A in this process, and A alone in another.
fn assert_independent_of_earlier_runs(scenarios: &[String]) {
    for scenario in scenarios {
        let (a, b) = (plan(scenario, "11"), plan(scenario, "12"));
        let [first, between, again] = [&a, &b, &a].map(outcome);
        assert!(first == again, "{scenario}: an earlier run changed the outcome");
        // A named plan is the same for every seed.
        assert_eq!(first.fingerprint == between.fingerprint, a == b, "{scenario}");
        let (fingerprint, figures) = run_in_fresh_process(&a);
        assert_eq!(fingerprint, hex(&first.fingerprint), "{scenario}");
        assert_eq!(figures, first.values(), "{scenario}");
    }
}

fn assert_independent_of_parallel_runs(scenarios: &[String]) {
    let plans: Vec<Plan> =
        scenarios.iter().flat_map(|name| ["11", "12"].map(|seed| plan(name, seed))).collect();
    let alone: Vec<Outcome> = plans.iter().map(outcome).collect();
    std::thread::scope(|scope| {
        let running: Vec<_> =
            plans.iter().chain(&plans).map(|plan| scope.spawn(move || outcome(plan))).collect();
        for (parallel, alone) in running.into_iter().zip(alone.iter().chain(&alone)) {
            assert!(parallel.join().expect("the run ends") == *alone);
        }
    });
}
