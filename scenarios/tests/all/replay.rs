//! `groundhog replay`: event selection, line widths, JSON output and exit codes.

use crate::common::{INTERRUPT, err, out, pasted, repeat, send, wait_for_signal_handler};
use serde_json::Value;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

/// Settings that make a run very short.
const SMALL: &[&str] = &["--set", "nodes=4", "--set", "load.bursts=12", "--set", "crypto=keyed-hash"];

/// An injected bug, and the invariant that it violates on the first message of any run.
const BUG: (&str, &str) = ("early-release", "commit/release");

fn command(arguments: &[&str]) -> Command {
    let mut command = crate::common::command(arguments);
    command.env_remove("COLUMNS").env_remove("NO_COLOR");
    command
}

fn groundhog(arguments: &[&str]) -> Output {
    command(arguments).output().expect("the command runs")
}

/// A plan file in a temporary directory.
struct PlanFile {
    folder: tempfile::TempDir,
}

impl PlanFile {
    fn new(scenario: &str, more: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let plan = groundhog(&[&["plan", scenario], more].concat());
        assert_eq!(plan.status.code(), Some(0), "{}", err(&plan));
        std::fs::write(folder.path().join("plan.json"), plan.stdout).expect("a file");
        Self { folder }
    }

    fn failing() -> Self {
        Self::new("crash-mid-batch", &[SMALL, &["--bug", BUG.0]].concat())
    }

    fn passing() -> Self {
        Self::new("lane-interleaving", &[SMALL, &["--seed", "2"]].concat())
    }

    fn path(&self) -> PathBuf {
        self.folder.path().join("plan.json")
    }

    fn replay(&self, more: &[&str]) -> Output {
        self.replay_at(None, more)
    }

    fn replay_at(&self, width: Option<usize>, more: &[&str]) -> Output {
        let path = self.path().display().to_string();
        let mut command = command(&[&["replay", &path], more].concat());
        if let Some(width) = width {
            command.env("COLUMNS", width.to_string());
        }
        command.output().expect("the command runs")
    }
}

/// Lines that begin with a time, which are events.
fn events(text: &str) -> Vec<&str> {
    let is_time = |word: &str| {
        word.split_once('.').is_some_and(|(whole, decimals)| {
            decimals.len() == 6 && format!("{whole}{decimals}").bytes().all(|digit| digit.is_ascii_digit())
        })
    };
    text.lines()
        .filter(|line| {
            let mut words = line.split_whitespace();
            words.next().is_some_and(is_time) && words.next() == Some("s")
        })
        .collect()
}

/// The number of events that the output reports as omitted.
fn omitted_events(text: &str) -> u64 {
    let gaps = text.lines().filter_map(|line| {
        let events = line.trim().strip_prefix("... ")?;
        events.split(' ').next()?.replace(',', "").parse::<u64>().ok()
    });
    gaps.sum()
}

fn total_events(text: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_suffix(" events"));
    line.and_then(|events| events.parse().ok()).unwrap_or_else(|| panic!("{text}"))
}

#[test]
fn the_default_view_ends_at_the_first_violation() {
    let output = PlanFile::failing().replay(&[]);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(1), "{text}{}", err(&output));
    let shown = events(&text);
    assert_eq!(shown.len(), 40, "{text}");
    assert_eq!(omitted_events(&text) + shown.len() as u64, total_events(&text), "{text}");
    let last = text.lines().position(|line| line == shown[39]).expect("the event is in the output");
    let broken = text.lines().nth(last + 1).expect("a line");
    assert!(broken.starts_with(&format!("!!! {}: ", BUG.1)), "{text}");
    assert!(text.contains("The last 40 of ") && text.contains("--all"), "{text}");
    assert!(text.contains(&format!("\nFAILED   {}", BUG.1)), "{text}");
}

#[test]
fn a_passing_run_shows_its_last_events() {
    let output = PlanFile::passing().replay(&["--last", "7"]);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(0), "{text}{}", err(&output));
    assert_eq!(events(&text).len(), 7, "{text}");
    assert!(
        text.contains("No invariant was violated. The last 7 of ") && text.contains("--around"),
        "{text}"
    );
    assert!(text.starts_with("... ") && !text.contains("!!!") && !text.contains("FAILED"), "{text}");
}

#[test]
fn a_named_invariant_is_shown_despite_earlier_violations_of_others() {
    let plan = PlanFile::failing();
    let text = out(&plan.replay(&["--invariant", "streams/lease", "--last", "3"]));
    assert!(
        text.contains("!!! streams/lease: ") && text.contains("first violation of streams/lease"),
        "{text}"
    );
    let text = out(&plan.replay(&["--invariant", "streams/relay-unchanged"]));
    assert!(text.contains("streams/relay-unchanged was not violated."), "{text}");
}

#[test]
fn filtered_views_show_the_verdicts_violation_and_a_time_window_omits_others() {
    // Other invariants are violated much earlier, at other nodes.
    let plan = PlanFile::new("crash-mid-batch", &["--bug", "no-directory-flush", "--seed", "2"]);
    let shows = |more: &[&str], nodes: &[&str]| {
        let text = out(&plan.replay(more));
        let verdict = "\nFAILED   streams/at-most-once   node 14 dispatched n13->n14/control";
        assert!(text.contains(verdict) && text.contains("!!! streams/at-most-once: node 14 "), "{text}");
        let columns: Vec<&str> = text.lines().next().unwrap_or_default().split_whitespace().collect();
        assert!(nodes.iter().all(|node| columns.contains(node)), "{text}");
        text
    };
    shows(&["--node", "14", "--last", "5"], &[]);
    shows(&["--columns", "--node", "14"], &["n14"]);
    shows(&["--columns", "--stream", "n13->n14/control"], &["n13", "n14"]);
    let around = shows(&["--columns", "--around", "0.4468", "--within", "0.0001"], &["n13", "n14"]);
    assert_eq!(around.matches("!!! streams/").count() + around.matches("!!! commit/").count(), 1, "{around}");
}

#[test]
fn the_all_flag_shows_every_event() {
    let text = out(&PlanFile::failing().replay(&["--all"]));
    assert_eq!(events(&text).len() as u64, total_events(&text), "{text}");
    assert_eq!(omitted_events(&text), 0);
    assert!(text.contains(&format!("!!! {}: ", BUG.1)), "{text}");
}

#[test]
fn lines_fit_the_terminal_except_fingerprints_and_commands() {
    let plan = PlanFile::failing();
    for width in [40, 80, 132] {
        for more in [&[][..], &["--all"], &["--columns"], &["--columns", "--all"]] {
            let text = out(&plan.replay_at(Some(width), more));
            let fits = |line: &&str| {
                line.starts_with("fingerprint ")
                    || line.starts_with("  repeat ")
                    || line.chars().count() <= width
            };
            let wide: Vec<&str> = text.lines().filter(|line| !fits(line)).collect();
            assert!(wide.is_empty(), "{width} {more:?}: {wide:#?}");
        }
    }
}

#[test]
fn events_are_filtered_by_node_by_stream_and_by_time() {
    let plan = PlanFile::failing();
    let json: Value =
        serde_json::from_slice(&std::fs::read(plan.path()).expect("the plan")).expect("valid JSON");
    let action = json["actions"].as_array().expect("actions").iter().find(|action| action["do"] == "send");
    let action = action.expect("the plan has a send action");
    let (from, send) = (&action["node"], action);
    let stream = format!("n{from}->n{}/{}", send["to"], send["class"].as_str().expect("a class"));

    let of_node = out(&plan.replay(&["--all", "--node", "1"]));
    // A violation and the event that caused it are shown even if they belong to another node.
    let lines: Vec<&str> = of_node.lines().collect();
    let precedes_violation = |line: &str| {
        let index = lines.iter().position(|other| *other == line).unwrap_or_default();
        lines.get(index + 1).is_some_and(|next| next.starts_with("!!! "))
    };
    let expected = |line: &&str| {
        let at = line.split_whitespace().nth(2).unwrap_or_default();
        at == "n1"
            || at.starts_with("n1.")
            || line.contains(" fault")
            || line.contains("lost")
            || precedes_violation(line)
    };
    let shown = events(&of_node);
    let unexpected: Vec<&&str> = shown.iter().filter(|line| !expected(line)).collect();
    assert!(shown.len() > 20 && unexpected.is_empty(), "{unexpected:#?}");

    let of_stream = out(&plan.replay(&["--all", "--stream", &stream]));
    assert!(events(&of_stream).iter().any(|line| line.contains(&format!("{stream}#0"))), "{of_stream}");
    // The abbreviated form, and the form that violation messages use.
    let short = format!("{from}->{}/{}", send["to"], &send["class"].as_str().expect("a class")[..2]);
    let long = format!("node {from}->node {}/{}#0", send["to"], send["class"].as_str().expect("a class"));
    for written in [short, long] {
        assert_eq!(out(&plan.replay(&["--all", "--stream", &written])), of_stream, "{written}");
    }

    let around = out(&plan.replay(&["--around", "0.5", "--within", "0.25"]));
    let seconds = |line: &&str| line.split_whitespace().next().and_then(|time| time.parse::<f64>().ok());
    let shown = events(&around);
    assert!(
        !shown.is_empty() && shown.iter().filter_map(seconds).all(|at| (0.25..=0.75).contains(&at)),
        "{around}"
    );
}

#[test]
fn traffic_of_any_protection_is_filtered() {
    let plan = PlanFile::new("frozen-snapshot", &[]);
    let text = out(&plan.replay(&["--all", "--json", "--stream", "/p"]));
    let mut streams = text.lines().filter_map(|line| {
        let event: Value = serde_json::from_str(line).expect(line);
        event["stream"].as_str().map(str::to_owned)
    });
    let stream = streams.next_back().expect("an event has a stream");
    let text = out(&plan.replay(&["--all", "--stream", &stream]));
    assert!(stream.ends_with("/packet") && text.contains(&format!(" of {stream}.")), "{stream}: {text}");
}

#[test]
fn json_has_one_object_per_line_and_ends_with_the_verdict() {
    let plan = PlanFile::failing();
    let output = plan.replay(&["--json"]);
    let lines: Vec<Value> =
        out(&output).lines().map(|line| serde_json::from_str(line).expect(line)).collect();
    let (last, events) = lines.split_last().expect("there are lines");
    assert_eq!(events.len(), 40);
    for event in events {
        assert!(event["index"].is_u64() && event["at_us"].is_u64() && event["kind"].is_string(), "{event}");
        let streams = event["streams"].as_array().expect("streams");
        assert_eq!(event["stream"].is_string(), streams.len() == 1, "{event}");
    }
    let broken = &events[39];
    assert_eq!(broken["broken"][0], BUG.1, "{broken}");
    assert_eq!(last["fingerprint"].as_str().map(str::len), Some(64));
    assert!(
        last["violations"].as_array().is_some_and(|violations| violations[0]["invariant"] == BUG.1),
        "{last}"
    );
    assert!(last["events"].as_u64() > broken["index"].as_u64());
    // The failure block goes to stderr, so that stdout stays valid JSON lines.
    assert!(err(&output).contains(&format!("FAILED   {}", BUG.1)), "{}", err(&output));
    let whole = out(&plan.replay(&["--json", "--all"]));
    assert_eq!(whole.lines().count() as u64, last["events"].as_u64().expect("a number") + 1);
}

#[test]
fn invalid_arguments_exit_with_2_and_list_valid_values() {
    let plan = PlanFile::failing();
    for (more, expected) in [
        (&["--stream", "n0->n0/control"][..], "the plan has no such stream; it has n"),
        (&["--stream", "alice/application"], "such as n3->n1/control"),
        (&["--stream", "3/mail"], "control, storage, e2e, application"),
        (&["--node", "4"], "the plan has nodes 0 to 3"),
        (&["--node", "x"], "expected a node's number"),
        (&["--invariant", "streams/leese"], "the nearest is `streams/lease`"),
        (&["--last", "0"], "from 1 to 1000000"),
        (&["--last", "4", "--all"], "cannot be used with"),
        (&["--all", "--around", "1"], "cannot be used with"),
        (&["--columns", "--json"], "cannot be used with"),
        (&["--within", "1"], "--around"),
    ] {
        let output = plan.replay(more);
        assert_eq!(output.status.code(), Some(2), "{more:?}: {}", err(&output));
        assert!(err(&output).contains(expected), "{more:?}: {}", err(&output));
        assert_eq!(out(&output), "", "{more:?}");
    }
}

#[test]
fn the_repeat_command_reproduces_the_verdict() {
    let plan = PlanFile::failing();
    for (more, code, word) in [
        (&[][..], 1, format!("FAILED   {}", BUG.1)),
        (&["--max-polls", "50"], 3, "INCOMPLETE   polls".to_owned()),
    ] {
        let output = plan.replay(more);
        let text = out(&output);
        assert_eq!(output.status.code(), Some(code), "{text}{}", err(&output));
        let repeat = repeat(&text);
        let pasted = pasted(repeat);
        assert_eq!(pasted.status.code(), Some(code), "{repeat}: {}", err(&pasted));
        assert!(text.contains(&word) && out(&pasted).contains(&word), "{}", out(&pasted));
    }
}

#[test]
fn columns_show_the_nodes_that_take_part_and_end_with_the_invariant() {
    let plan = PlanFile::failing();
    let output = plan.replay(&["--columns", "--invariant", "streams/lease"]);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(1), "{text}");
    let header = text.lines().next().unwrap_or_default();
    let nodes: Vec<&str> = header.split_whitespace().collect();
    assert!((1..=3).contains(&nodes.len()) && nodes.iter().all(|node| node.starts_with('n')), "{text}");
    assert!(text.contains("!!! streams/lease: ") && text.contains("\nfingerprint "), "{text}");
    let asked = out(&plan.replay(&["--columns", "--node", "2", "--node", "0", "--all"]));
    assert_eq!(asked.split_whitespace().take(2).collect::<Vec<_>>(), ["n0", "n2"], "{asked}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn ctrl_c_stops_a_long_command_as_incomplete() {
    let long = PlanFile::new("crash-mid-batch", &["--set", "nodes=2000", "--set", "crypto=keyed-hash"]);
    let path = long.path().display().to_string();
    for (arguments, repeats) in [
        (vec!["replay", &path, "--all"], format!("replay {path} --all")),
        (vec!["self-test", "--seeds", "100000"], "self-test --seeds 100000".to_owned()),
        (
            vec!["bench", "world", "--messages", "50000000"],
            "bench world --repeat 3 --messages 50000000".to_owned(),
        ),
    ] {
        let mut process = command(&arguments);
        let mut process =
            process.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the command runs");
        wait_for_signal_handler(&mut process, INTERRUPT);
        send(&process, INTERRUPT);
        // Until its output is read, a command that fills the pipe blocks and cannot finish before it sees the
        // signal.
        std::thread::sleep(std::time::Duration::from_millis(300));
        let output = process.wait_with_output().expect("the process exits");
        let text = out(&output);
        assert_eq!(output.status.code(), Some(3), "{arguments:?}: {}", err(&output));
        let block: Vec<&str> = text.lines().rev().take(2).collect();
        assert!(block[1].starts_with("INCOMPLETE   interrupted"), "{block:?}");
        assert!(block[0].starts_with("  repeat ") && block[0].contains(&repeats), "{block:?}");
    }
}
