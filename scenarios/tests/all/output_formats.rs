//! Output files meet the expectations of other tools: the summary's JSON schema and trace viewers.

use crate::common::{SMALL_SEARCH, exit, groundhog_in, stderr, stdout};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use tempfile::TempDir;

const SCHEMA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/summary.schema.json");

/// Runs a command line and returns its output folder.
fn output_of(line: &str, exit_code: i32) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let arguments: Vec<&str> = line.split(' ').chain(["--out", "."]).collect();
    let output = groundhog_in(folder.path(), &arguments);
    assert_eq!(output.status.code(), Some(exit_code), "{line}: {}{}", stdout(&output), stderr(&output));
    folder
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

fn validate_against_schema(summary: &Path) -> Output {
    // System packages are installed for this interpreter, which may not be the first on the path.
    let mut python = Command::new("/usr/bin/python3");
    python
        .args(["-m", "jsonschema", SCHEMA, "--instance"])
        .arg(summary)
        .output()
        .expect("Python is installed")
}

#[test]
#[ignore = "needs python3-jsonschema"]
fn every_kind_of_summary_matches_the_schema() {
    let commands = [
        ("run crash-mid-batch --seed 7", exit::SUCCESS),
        ("run crash-mid-batch --seed 7 --max-polls 100", exit::INCOMPLETE),
        ("run handler-rejects --seeds 2 --bug no-registry --no-shrink", exit::FAILED),
        ("size slot-floor --floor 4 --pool 40 --slots 1 --rotations 0", exit::SUCCESS),
        ("size custody --lost 1 --lifetimes 600", exit::SUCCESS),
        (SMALL_SEARCH, exit::SUCCESS),
        ("size steady-guard --long-run 0", exit::SUCCESS),
    ];
    for (line, exit_code) in commands {
        let folder = output_of(line, exit_code);
        let path = folder.path().join("summary.json");
        let result = validate_against_schema(&path);
        assert!(result.status.success(), "{line}: {}", stderr(&result));

        // The schema must also reject something.
        let mut summary = read_json(&path);
        summary["kind"] = "unknown".into();
        fs::write(&path, summary.to_string()).unwrap();
        assert!(!validate_against_schema(&path).status.success(), "{line}: the schema accepts any kind");
    }
}

/// A trace viewer draws a flow as an arrow, and attaches each end to the event at that thread and time. Only
/// the send or the delivery may be there.
///
/// In the Chrome trace format, the phase `ph` is an event's type: `X` is a span, `i` an instant, and `s` and
/// `f` the start and finish of a flow. The timestamp `ts` is in microseconds.
#[test]
fn each_end_of_a_flow_touches_exactly_one_event() {
    let folder = output_of("run crash-mid-batch --seed 7", exit::SUCCESS);
    let trace = read_json(&folder.path().join("trace.json"));
    let events = trace["traceEvents"].as_array().unwrap();
    let events_of_phase = |phase: &'static str| events.iter().filter(move |event| event["ph"] == phase);
    let thread_and_ns = |event: &Value| {
        let thread = event["tid"].as_u64().unwrap();
        let ns = (event["ts"].as_f64().unwrap() * 1_000.0).round() as i64;
        (thread, ns)
    };
    let mut names_at: BTreeMap<_, Vec<&Value>> = BTreeMap::new();
    for event in events_of_phase("X").chain(events_of_phase("i")) {
        names_at.entry(thread_and_ns(event)).or_default().push(&event["name"]);
    }
    let deliveries = events_of_phase("X").filter(|event| event["name"] == "deliver").count();
    assert!(deliveries > 100);
    for (phase, expected) in [("s", "send"), ("f", "deliver")] {
        assert_eq!(events_of_phase(phase).count(), deliveries);
        for (thread, ns) in events_of_phase(phase).map(thread_and_ns) {
            let touching = names_at.range((thread, ns - 1)..=(thread, ns + 1)).flat_map(|(_, names)| names);
            assert_eq!(touching.copied().collect::<Vec<_>>(), [expected], "thread {thread} at {ns} ns");
        }
    }
}
