//! `groundhog replay`: event selection, line widths, JSON output and exit codes.
//!
//! The command prints a timeline with one event per line. A line that starts with `!!!` is a violation, and
//! one that starts with `...` counts omitted events.

use crate::common::{
    INTERRUPT, exit, failure_block, repeat_command, run_in_shell, send_signal, single_spaced, stderr, stdout,
    wait_for_signal_handler,
};
use serde_json::Value;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

/// Settings that make a run very short.
const SMALL: &[&str] = &["--set", "nodes=4", "--set", "load.bursts=12", "--set", "crypto=keyed-hash"];

const BUG: &str = "early-release";

/// The invariant that [`BUG`] violates on the first message of any run.
const INVARIANT: &str = "commit/release";

/// The number of events that the default view shows.
const DEFAULT_EVENTS: usize = 40;

/// Builds the command with the default terminal width and colour setting.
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
    fn new(scenario: &str, options: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let plan = groundhog(&[&["plan", scenario], options].concat());
        assert_eq!(plan.status.code(), Some(exit::SUCCESS), "{}", stderr(&plan));
        std::fs::write(folder.path().join("plan.json"), plan.stdout).expect("a file");
        Self { folder }
    }

    fn failing() -> Self {
        Self::new("crash-mid-batch", &[SMALL, &["--bug", BUG]].concat())
    }

    fn passing() -> Self {
        Self::new("lane-interleaving", &[SMALL, &["--seed", "2"]].concat())
    }

    fn path(&self) -> PathBuf {
        self.folder.path().join("plan.json")
    }

    fn replay(&self, options: &[&str]) -> Output {
        self.replay_with_width(None, options)
    }

    fn replay_with_width(&self, width: Option<usize>, options: &[&str]) -> Output {
        let path = self.path().display().to_string();
        let mut command = command(&[&["replay", &path], options].concat());
        if let Some(width) = width {
            command.env("COLUMNS", width.to_string());
        }
        command.output().expect("the command runs")
    }
}

/// The lines that show an event. They start with a time, such as `0.003876 s`.
fn event_lines(text: &str) -> Vec<&str> {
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

/// The nodes in the header of a diagram.
fn diagram_columns(text: &str) -> Vec<&str> {
    let header = text.lines().find(|line| line.starts_with("             n"));
    header.unwrap_or_default().split_whitespace().collect()
}

/// The number of events in the whole run, from the line `N events`.
fn total_events(text: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_suffix(" events"));
    line.and_then(|events| events.parse().ok()).unwrap_or_else(|| panic!("{text}"))
}

#[test]
fn the_default_view_ends_at_the_first_violation() {
    let output = PlanFile::failing().replay(&[]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::FAILED), "{text}{}", stderr(&output));
    let shown = event_lines(&text);
    assert_eq!(shown.len(), DEFAULT_EVENTS, "{text}");
    assert_eq!(omitted_events(&text) + shown.len() as u64, total_events(&text), "{text}");
    let last_event_index =
        text.lines().position(|line| line == shown[DEFAULT_EVENTS - 1]).expect("the event is in the output");
    let violation = text.lines().nth(last_event_index + 1).expect("a line");
    assert!(violation.starts_with(&format!("!!! {INVARIANT}: ")), "{text}");
    assert!(text.contains("The last 40 of ") && text.contains("--all"), "{text}");
    assert!(text.contains(&format!("\nFAILED   {INVARIANT}")), "{text}");
}

#[test]
fn a_passing_run_shows_its_last_events() {
    let output = PlanFile::passing().replay(&["--last", "7"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{text}{}", stderr(&output));
    assert_eq!(event_lines(&text).len(), 7, "{text}");
    assert!(
        text.contains("No invariant was violated. The last 7 of ") && text.contains("--around"),
        "{text}"
    );
    assert!(text.starts_with("... ") && !text.contains("!!!") && !text.contains("FAILED"), "{text}");
}

#[test]
fn a_named_invariant_is_shown_despite_earlier_violations_of_others() {
    let plan = PlanFile::failing();
    let text = stdout(&plan.replay(&["--invariant", "streams/lease", "--last", "3"]));
    assert!(
        text.contains("!!! streams/lease: ") && text.contains("first violation of streams/lease"),
        "{text}"
    );
    let text = stdout(&plan.replay(&["--invariant", "streams/relay-unchanged"]));
    assert!(text.contains("streams/relay-unchanged was not violated."), "{text}");
}

#[test]
fn filtered_views_keep_the_reported_violation_and_a_time_window_omits_others() {
    // Other invariants are violated much earlier, at other nodes.
    let plan = PlanFile::new("crash-mid-batch", &["--bug", "no-directory-flush", "--seed", "2"]);
    // Asserts that the view has the violation and a column for each of these nodes, and returns its text.
    let assert_view = |options: &[&str], expected_columns: &[&str]| {
        let text = stdout(&plan.replay(options));
        let verdict = "FAILED streams/at-most-once node 14 dispatched n13->n14/control";
        assert!(single_spaced(&failure_block(&text).concat()).contains(verdict), "{text}");
        assert!(text.contains("!!! streams/at-most-once"), "{text}");
        let columns = diagram_columns(&text);
        assert!(expected_columns.iter().all(|node| columns.contains(node)), "{text}");
        text
    };
    assert_view(&["--node", "14", "--last", "5"], &[]);
    assert_view(&["--columns", "--node", "14"], &["n14"]);
    assert_view(&["--columns", "--stream", "n13->n14/control"], &["n13", "n14"]);
    let around = assert_view(&["--columns", "--around", "0.3180", "--within", "0.0001"], &["n13", "n14"]);
    assert_eq!(around.matches("!!! streams/").count() + around.matches("!!! commit/").count(), 1, "{around}");
}

#[test]
fn the_all_flag_shows_every_event() {
    let text = stdout(&PlanFile::failing().replay(&["--all"]));
    assert_eq!(event_lines(&text).len() as u64, total_events(&text), "{text}");
    assert_eq!(omitted_events(&text), 0);
    assert!(text.contains(&format!("!!! {INVARIANT}: ")), "{text}");
}

#[test]
fn lines_fit_the_terminal_except_fingerprints_and_commands() {
    let plan = PlanFile::failing();
    for width in [40, 80, 132] {
        for options in [&[][..], &["--all"], &["--columns"], &["--columns", "--all"]] {
            let text = stdout(&plan.replay_with_width(Some(width), options));
            let fits = |line: &&str| {
                line.starts_with("fingerprint ")
                    || line.starts_with("  repeat ")
                    || line.chars().count() <= width
            };
            let wide: Vec<&str> = text.lines().filter(|line| !fits(line)).collect();
            assert!(wide.is_empty(), "{width} {options:?}: {wide:#?}");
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
    let from = &action["node"];
    let to = &action["to"];
    let class = action["class"].as_str().expect("a class");
    let stream = format!("n{from}->n{to}/{class}");

    let node_view = stdout(&plan.replay(&["--all", "--node", "1"]));
    // A violation and the event that caused it are shown even if they belong to another node.
    let lines: Vec<&str> = node_view.lines().collect();
    let precedes_violation = |line: &str| {
        let index = lines.iter().position(|other| *other == line).unwrap_or_default();
        lines.get(index + 1).is_some_and(|next| next.starts_with("!!! "))
    };
    let is_expected = |line: &&str| {
        // The third word is the node, optionally with its boot number.
        let node = line.split_whitespace().nth(2).unwrap_or_default();
        node == "n1"
            || node.starts_with("n1.")
            || line.contains(" fault")
            || line.contains("lost")
            || precedes_violation(line)
    };
    let shown = event_lines(&node_view);
    let unexpected: Vec<&&str> = shown.iter().filter(|line| !is_expected(line)).collect();
    assert!(shown.len() > 20 && unexpected.is_empty(), "{unexpected:#?}");

    let stream_view = stdout(&plan.replay(&["--all", "--stream", &stream]));
    assert!(
        event_lines(&stream_view).iter().any(|line| line.contains(&format!("{stream}#0"))),
        "{stream_view}"
    );
    // The abbreviated form, and the form that violation messages use.
    let short = format!("{from}->{to}/{}", &class[..2]);
    let long = format!("node {from}->node {to}/{class}#0");
    for spelling in [short, long] {
        assert_eq!(stdout(&plan.replay(&["--all", "--stream", &spelling])), stream_view, "{spelling}");
    }

    let around = stdout(&plan.replay(&["--around", "0.5", "--within", "0.25"]));
    let seconds = |line: &&str| line.split_whitespace().next().and_then(|time| time.parse::<f64>().ok());
    let shown = event_lines(&around);
    assert!(
        !shown.is_empty() && shown.iter().filter_map(seconds).all(|time| (0.25..=0.75).contains(&time)),
        "{around}"
    );
}

#[test]
fn traffic_of_any_protection_is_filtered() {
    let plan = PlanFile::new("frozen-snapshot", &[]);
    // A program's only class of traffic is `packet`, which `/p` abbreviates.
    let text = stdout(&plan.replay(&["--all", "--json", "--stream", "/p"]));
    let mut streams = text.lines().filter_map(|line| {
        let event: Value = serde_json::from_str(line).expect(line);
        event["stream"].as_str().map(str::to_owned)
    });
    let stream = streams.next_back().expect("an event has a stream");
    let text = stdout(&plan.replay(&["--all", "--stream", &stream]));
    assert!(stream.ends_with("/packet") && text.contains(&format!(" of {stream}.")), "{stream}: {text}");
}

#[test]
fn json_has_one_object_per_line_and_ends_with_the_verdict() {
    let plan = PlanFile::failing();
    let output = plan.replay(&["--json"]);
    let lines: Vec<Value> =
        stdout(&output).lines().map(|line| serde_json::from_str(line).expect(line)).collect();
    let (summary, events) = lines.split_last().expect("there are lines");
    assert_eq!(events.len(), DEFAULT_EVENTS);
    for event in events {
        assert!(event["index"].is_u64() && event["at_us"].is_u64() && event["kind"].is_string(), "{event}");
        let streams = event["streams"].as_array().expect("streams");
        assert_eq!(event["stream"].is_string(), streams.len() == 1, "{event}");
    }
    let violation = &events[DEFAULT_EVENTS - 1];
    assert_eq!(violation["broken"][0], INVARIANT, "{violation}");
    assert_eq!(summary["fingerprint"].as_str().map(str::len), Some(64));
    assert!(
        summary["violations"].as_array().is_some_and(|violations| violations[0]["invariant"] == INVARIANT),
        "{summary}"
    );
    assert!(summary["events"].as_u64() > violation["index"].as_u64());
    // The failure block goes to stderr, so that stdout stays valid JSON lines.
    assert!(stderr(&output).contains(&format!("FAILED   {INVARIANT}")), "{}", stderr(&output));
    let all_events = stdout(&plan.replay(&["--json", "--all"]));
    assert_eq!(all_events.lines().count() as u64, summary["events"].as_u64().expect("a number") + 1);
}

#[test]
fn invalid_arguments_exit_with_2_and_list_valid_values() {
    let plan = PlanFile::failing();
    for (options, expected) in [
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
        let output = plan.replay(options);
        assert_eq!(output.status.code(), Some(exit::ERROR), "{options:?}: {}", stderr(&output));
        assert!(stderr(&output).contains(expected), "{options:?}: {}", stderr(&output));
        assert_eq!(stdout(&output), "", "{options:?}");
    }
}

#[test]
fn the_repeat_command_reproduces_the_verdict() {
    let plan = PlanFile::failing();
    for (options, code, expected) in [
        (&[][..], exit::FAILED, format!("FAILED   {INVARIANT}")),
        (&["--max-polls", "50"], exit::INCOMPLETE, "INCOMPLETE   polls".to_owned()),
    ] {
        let output = plan.replay(options);
        let text = stdout(&output);
        assert_eq!(output.status.code(), Some(code), "{text}{}", stderr(&output));
        let repeat = repeat_command(&text);
        let repeated = run_in_shell(repeat);
        assert_eq!(repeated.status.code(), Some(code), "{repeat}: {}", stderr(&repeated));
        assert!(text.contains(&expected) && stdout(&repeated).contains(&expected), "{}", stdout(&repeated));
    }
}

#[test]
fn a_diagram_states_that_nothing_was_violated_only_after_a_complete_passing_run() {
    let states_pass = |plan: PlanFile, options: &[&str]| {
        stdout(&plan.replay(&[&["--columns"], options].concat())).contains("No invariant was violated.")
    };
    assert!(states_pass(PlanFile::passing(), &[]));
    assert!(!states_pass(PlanFile::passing(), &["--max-polls", "50"]));
    assert!(!states_pass(PlanFile::failing(), &[]));
}

#[test]
fn columns_show_the_nodes_that_take_part_and_end_with_the_invariant() {
    let plan = PlanFile::failing();
    let output = plan.replay(&["--columns", "--invariant", "streams/lease"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::FAILED), "{text}");
    let nodes = diagram_columns(&text);
    assert!((1..=3).contains(&nodes.len()) && nodes.iter().all(|node| node.starts_with('n')), "{text}");
    assert!(text.contains("!!! streams/lease: ") && text.contains("\nfingerprint "), "{text}");
    let selected = stdout(&plan.replay(&["--columns", "--node", "2", "--node", "0", "--all"]));
    assert_eq!(diagram_columns(&selected), ["n0", "n2"], "{selected}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn ctrl_c_stops_a_long_command_as_incomplete() {
    let long = PlanFile::new("crash-mid-batch", &["--set", "nodes=2000", "--set", "crypto=keyed-hash"]);
    let path = long.path().display().to_string();
    for (arguments, expected_in_repeat) in [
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
        send_signal(&process, INTERRUPT);
        // Until its output is read, a command that fills the pipe blocks and cannot finish before it sees the
        // signal.
        std::thread::sleep(std::time::Duration::from_millis(300));
        let output = process.wait_with_output().expect("the process exits");
        let text = stdout(&output);
        assert_eq!(output.status.code(), Some(exit::INCOMPLETE), "{arguments:?}: {}", stderr(&output));
        let mut lines_from_end = text.lines().rev();
        let repeat_line = lines_from_end.next().expect("a repeat line");
        let headline = lines_from_end.next().expect("a headline");
        assert!(headline.starts_with("INCOMPLETE   interrupted"), "{headline}");
        assert!(
            repeat_line.starts_with("  repeat ") && repeat_line.contains(&expected_in_repeat),
            "{repeat_line}"
        );
    }
}
