//! Runs the engine's example nodes as processes, and passes their logs to `groundhog judge`.
//!
//! The servers and clients are child processes of this test binary. Each test starts with `run_if_child`,
//! which makes such a child run the example instead of the test.

#[path = "../../engine/examples/tcp_node/nodes/mod.rs"]
mod nodes;
#[path = "../../engine/examples/tcp_node/process.rs"]
mod process;

use groundhog_engine::bugs::{Bug, Bugs};
use process::{run_client, run_if_child, run_to_exit, start_server};
use std::process::Command;
use tempfile::tempdir;

// Exit codes of `groundhog judge`.
const AGREES: i32 = 0;
const DISAGREES: i32 = 1;

/// Runs the example node and returns its exit code. The first argument names an injected bug, or is `none`.
fn run_example(arguments: &[String]) -> u8 {
    let bugs = [Bug::MemoryStoreAfterRestart, Bug::RestartGap, Bug::RegistryPerConnection];
    let bug = bugs.into_iter().find(|bug| bug.id() == arguments[0]);
    nodes::exit_code(&arguments[1..], bug.map_or(Bugs::NONE, |bug| Bugs::NONE.with(bug)))
}

/// Sends messages before and after the server is killed, and judges its log. Returns the exit code and the
/// standard error of `groundhog judge`.
fn run_and_judge(protection: &str, bug: &str) -> (Option<i32>, String) {
    let client_directory = tempdir().unwrap();
    let server_directory = tempdir().unwrap();
    let serve = format!("{bug} {protection} serve");
    let send = format!("none {protection} send");

    let (server, port) = start_server(&serve, &server_directory);
    run_client(&send, &client_directory, &port, &["one", "two"]);
    server.kill();
    let (server, port) = start_server(&serve, &server_directory);
    // The protection and the bug decide whether a message is refused, which is exit code 1.
    let run_answered = |command: &str, texts| {
        let (code, lines) = run_to_exit(command, &client_directory, &port, texts);
        assert!(code <= 1, "{command}: {lines:?}");
    };
    // Replay the earlier messages to the restarted server. The receipts example is not sent replays.
    if protection != "receipts" {
        run_answered(&format!("none {protection} replay"), &[]);
    }
    run_answered(&send, &["three"]);
    server.kill();

    let mut judge = Command::new(env!("CARGO_BIN_EXE_groundhog"));
    let output = judge
        .args(["judge", "--strict", protection])
        .arg(server_directory.path().join("verdicts.log"))
        .output()
        .unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn the_log_of_each_example_node_agrees_with_the_engine() {
    run_if_child(run_example);
    for (protection, verdict_count) in [("streams", 5), ("guard", 5), ("registry", 20), ("receipts", 5)] {
        let (code, report) = run_and_judge(protection, "none");
        assert_eq!(code, Some(AGREES), "{protection}: {report}");
        assert!(
            report.contains(&format!("compared {verdict_count} observed verdicts")),
            "{protection}: {report}"
        );
    }
}

#[test]
fn a_node_with_an_injected_bug_is_caught() {
    run_if_child(run_example);
    for (protection, bug, disagreement) in [
        ("streams", Bug::MemoryStoreAfterRestart, "observed `first`, expected `replay`"),
        ("guard", Bug::RestartGap, "observed `floor`, expected `accept`"),
        ("registry", Bug::RegistryPerConnection, "observed `accept`, expected `already-received`"),
    ] {
        let (code, report) = run_and_judge(protection, bug.id());
        assert!(code == Some(DISAGREES) && report.contains(disagreement), "{protection}: {report}");
    }
}
