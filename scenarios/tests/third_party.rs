//! Tests a third-party command built with `main_with`. This binary is both the test and the command: it runs
//! itself as a child process.

#[path = "all/guarantees/designs.rs"]
mod designs;

use groundhog_scenarios::{Own, main_with};
use groundhog_sim::metrics::{Gauge, Instrument, Metrics};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::protected;
use groundhog_sim::protection::Limit;
use std::process::{Command, ExitCode};

// Exit codes of the command.
const SUCCESS: i32 = 0;
const FAILED: i32 = 1;
const ERROR: i32 = 2;
const NOT_DETERMINISTIC: i32 = 4;

/// Refuses every packet, declares a bug that no scenario detects, and panics while seed 13 is being planned.
struct Idle;

impl Program for Idle {
    const ID: &'static str = "idle";
    const BUGS: &'static [(Bug, &'static str)] = &[(Bug::NoDirectoryFlush, "program/acted-once")];

    fn work_ms(&self, plan: &groundhog_sim::plan::Plan, _messages: u64) -> u64 {
        assert!(plan.seed != 13, "unlucky seed");
        1_000
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            peer.ready();
            loop {
                if let Work::Packet(packet) = peer.next().await {
                    peer.refuse(packet, "idle");
                }
            }
        })
    }
}

/// Prints while it works. With `chatty.leaks_pid` its packets differ from process to process.
struct Chatty;

groundhog_sim::section! {
    /// Settings of the test.
    CHATTY ChattyKeys chatty {
        /// Whether the process id decides the packet size.
        leaks_pid = 0, 0..=1;
    }
}

impl Program for Chatty {
    const ID: &'static str = "chatty";
    const SECTIONS: &'static [Section] = &[ChattyKeys::SECTION];

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let config = peer.config::<BTreeMap<String, usize>>();
            let size = config["leaks_pid"] * std::process::id() as usize;
            // Output that resembles the JSON which the processes of a determinism check exchange.
            println!("{{\"booted\": true}}");
            peer.ready();
            loop {
                print!("unfinished {{");
                match peer.next().await {
                    Work::Send(message) => peer.send(&message, vec![0; size].into()),
                    Work::Packet(packet) => peer.act(packet),
                }
            }
        })
    }
}

/// Remembers every packet, and refuses new ones once its table is full.
struct Table;

groundhog_sim::section! {
    /// Settings of the test.
    TABLE TableKeys table {
        /// The packets that a node remembers.
        rows = 1_000, 1..=1_000_000;
    }
}

const ROWS: Gauge = Gauge::new("rows", "rows in use", "rows");

impl Program for Table {
    const ID: &'static str = "table";
    const SECTIONS: &'static [Section] = &[TableKeys::SECTION];

    fn limits(&self) -> Vec<Limit> {
        vec![
            Limit::new(&TABLE.rows)
                .measured_by(ROWS)
                .refuses("no-row")
                .set_by("Table::rows")
                .filled_by_messages(),
        ]
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(Rows(plan.config.fields()["rows"].as_u64()?)))
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![judged(Explained::default())]
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut free_rows = peer.config::<BTreeMap<String, u64>>()["rows"];
            peer.ready();
            loop {
                match peer.next().await {
                    Work::Send(message) => peer.send(&message, vec![0].into()),
                    Work::Packet(packet) if free_rows == 0 => peer.refuse(packet, "no-row"),
                    Work::Packet(packet) => {
                        free_rows -= 1;
                        peer.act(packet);
                    }
                }
            }
        })
    }
}

/// Measures a `Table` with this number of rows.
struct Rows(u64);

impl Instrument for Rows {
    fn begin(&mut self, metrics: &mut Metrics) {
        metrics.declare(ROWS, self.0);
    }

    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        if let Some(NodeEvent::Acted { node, .. }) = event.seen() {
            metrics.update(ROWS, node, |rows| rows + 1);
        }
    }
}

/// The name and TOML text of the command's built-in scenarios.
const SCENARIOS: &[(&str, &str)] = &[
    (
        "chat",
        "format = 1\nname = \"chat\"\nprotection = \"chatty\"\nnodes = 2\n[load]\nmessages = 2\nreplays = 0\n",
    ),
    (
        "rows",
        "format = 1\nname = 'rows'\nprotection = 'table'\nnodes = 2\n\
         load = { bursts = 0, after_quiesce_bursts = 0, replays = 0 }\n\
         script = [{ do = 'send', at_us = '1s', node = 1, to = 0, count = 20 }]",
    ),
    ("reordering", include_str!("all/guarantees/reordering.toml")),
    ("quiet", "format = 1\nname = \"quiet\"\nabout = \"Nothing happens.\"\nnodes = 2\n"),
    ("mistyped", "format = 1\nname = \"mistyped\"\nnodes = 2\n[load]\nburst = 2\n"),
];

/// Set in the child process to make it act as the command. Arguments cannot signal that, because cargo also
/// passes arguments to tests.
const ACT_AS_COMMAND: &str = "GROUNDHOG_STRANGER";

/// Runs this binary as the command, and returns its output and exit code.
fn run_as_command(arguments: &[&str]) -> (String, Option<i32>) {
    let mut command = Command::new(std::env::current_exe().expect("the path of this binary"));
    let folder = tempfile::tempdir().expect("a folder");
    command.current_dir(folder.path());
    let output = command
        .args(arguments)
        .env(ACT_AS_COMMAND, "")
        .env("COLUMNS", "200")
        .output()
        .expect("the command runs");
    (String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(), output.status.code())
}

fn main() -> ExitCode {
    if std::env::var_os(ACT_AS_COMMAND).is_some() {
        return main_with(Own {
            protections: vec![
                protected(Idle),
                protected(Chatty),
                protected(designs::Cache),
                protected(Table),
            ],
            scenarios: SCENARIOS,
            corpus: &[],
        });
    }
    // Each row has the arguments, the exit code, a text that the output must have, and one that it must not.
    for (arguments, code, expected, forbidden) in [
        // The plans and documented behaviours of the built-in protections are not available.
        (&["list"][..], SUCCESS, "quiet, mistyped\n", "behaviours"),
        (&["list"], SUCCESS, "\n1 injected bug  ", "group-commit"),
        (&["run", "group-commit"], ERROR, "unknown scenario or file `group-commit`", "idle"),
        // An injected bug that no scenario detects is reported.
        (
            &["explain", "no-directory-flush"],
            SUCCESS,
            "add `detects = [\"no-directory-flush\"]` to one",
            "docs/",
        ),
        (&["self-test"], ERROR, "error: no scenario detects no-directory-flush: add", "defect"),
        // A panic during plan generation fails that seed, and the violations of the other seeds are still
        // reported.
        (
            &["run", "quiet", "--from", "12", "--seeds", "3"],
            FAILED,
            "seed 13 of quiet panicked outside the simulation: unlucky seed",
            "Poison",
        ),
        // An embedded scenario has no file path, so errors use its name.
        (&["run", "mistyped"], ERROR, "error: scenario mistyped:5: load.burst: no such key", "toml"),
        // A third-party protection can be sized without extra code.
        (
            &[
                "size",
                "chat",
                "--vary",
                "traffic.rate_per_s=1..40",
                "--set=load.bursts=0",
                "--require",
                "goodput<=10/s",
            ],
            SUCCESS,
            "The highest traffic.rate_per_s that meets goodput<=10/s is",
            "not bracket",
        ),
        // A bound on refusals is the requirement of a search, not a violation.
        (
            &["size", "reordering", "--vary", "cache.window=129..1024"],
            SUCCESS,
            "The lowest cache.window that meets refused-new<=1% is 4",
            "FAILED",
        ),
        // Nondeterminism is reported with its usual causes.
        (
            &["run", "chat", "--check", "--set", "chatty.leaks_pid=1"],
            NOT_DETERMINISTIC,
            "usual causes",
            "INCOMPLETE",
        ),
        // Output of node code does not disturb the comparison of two processes.
        (&["run", "chat", "--check"], SUCCESS, "a second process produced identical results", "INCOMPLETE"),
        (
            &["run", "chat", "--check", "--set", "chatty.leaks_pid=1"],
            NOT_DETERMINISTIC,
            "there           send",
            "INCOMPLETE",
        ),
        // `explain` knows the registered protections' terms, but not those of the built-in ones.
        (&["explain", "idle"], SUCCESS, "idle   replay protection", "streams"),
        (&["explain", "replay"], SUCCESS, "replay   command", "verdict"),
        (&["explain", "quarantined"], ERROR, "see its source", "sender"),
    ] {
        let (printed, exit_code) = run_as_command(arguments);
        assert_eq!(exit_code, Some(code), "{arguments:?}: {printed}");
        assert!(printed.contains(expected) && !printed.contains(forbidden), "{arguments:?}: {printed}");
    }
    replay_shows_the_logs_of_the_selected_node();
    a_declared_limit_is_sized_randomised_and_reported();
    ExitCode::SUCCESS
}

fn a_declared_limit_is_sized_randomised_and_reported() {
    let (sized, _) = run_as_command(&["size", "rows", "--seeds", "1", "--set", "table.rows=5"]);
    assert!(sized.contains("--set table.rows=25") && sized.contains("Table::rows"), "{sized}");

    let out = tempfile::tempdir().expect("a folder");
    let out_path = out.path().to_string_lossy();
    let (report, _) =
        run_as_command(&["run", "rows", "--seed", "0", "-v", "--set", "table.rows=5", "--out", &out_path]);
    assert!(report.contains("table.rows cost 15 messages"), "{report}");
    let page = std::fs::read_to_string(out.path().join("report.html")).expect("a report");
    assert!(page.contains("15</b> table.rows: 5 of 5"));

    // Random values from the key's whole range would hardly ever be this small.
    let (random, _) = run_as_command(&["random-settings", "rows", "--runs", "30", "--verbose"]);
    let is_small = |line: &&str| {
        [1, 2, 3, 8].iter().any(|rows| format!("{line} ").contains(&format!("table.rows={rows} ")))
    };
    assert!(random.lines().filter(is_small).count() >= 5, "{random}");
}

fn replay_shows_the_logs_of_the_selected_node() {
    let plan = tempfile::NamedTempFile::with_suffix(".json").expect("a file");
    let (plan_json, _) = run_as_command(&["plan", "reordering", "--set", "load.messages=1"]);
    std::fs::write(&plan, plan_json).expect("the file is writable");
    let (timeline, _) = run_as_command(&["replay", &plan.path().to_string_lossy(), "--all", "--node", "1"]);
    let logs: Vec<&str> = timeline.lines().filter(|line| line.ends_with("cache is empty")).collect();
    // Both nodes log this line when they start. `n1.0` is node 1 in its boot 0.
    assert!(logs.len() == 1 && logs[0].contains("0.000000 s n1.0"), "{timeline}");
}
