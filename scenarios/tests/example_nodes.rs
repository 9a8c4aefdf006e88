//! Runs the engine's example nodes as processes, and passes their logs to `groundhog judge`.

#[path = "../../engine/examples/tcp_node/nodes/mod.rs"]
mod nodes;
#[path = "../../engine/examples/tcp_node/process.rs"]
mod process;

use groundhog_engine::bugs::{Bug, Bugs};
use process::{run_client, run_if_child, start_server};
use std::process::Command;
use tempfile::tempdir;

/// The example, with a first argument that names an injected bug or is `none`.
fn example(arguments: &[String]) -> u8 {
    let bugs = [Bug::MemoryStoreAfterRestart, Bug::RestartGap, Bug::RegistryPerConnection];
    let bug = bugs.into_iter().find(|bug| bug.id() == arguments[0]);
    nodes::exit_code(&arguments[1..], bug.map_or(Bugs::NONE, |bug| Bugs::NONE.with(bug)))
}

/// Sends messages before and after a kill, and returns the exit code and the report of judging the server's log.
fn judged(protection: &str, bug: &str) -> (Option<i32>, String) {
    let client = tempdir().unwrap();
    let directory = tempdir().unwrap();
    let serve = format!("{bug} {protection} serve");
    let send = format!("none {protection} send");

    let (server, port) = start_server(&serve, &directory);
    run_client(&send, &client, &port, &["one", "two"]);
    server.kill();
    let (server, port) = start_server(&serve, &directory);
    if protection != "receipts" {
        run_client(&format!("none {protection} replay"), &client, &port, &[]);
    }
    run_client(&send, &client, &port, &["three"]);
    server.kill();

    let mut judge = Command::new(env!("CARGO_BIN_EXE_groundhog"));
    let output = judge
        .args(["judge", "--strict", protection])
        .arg(directory.path().join("verdicts.log"))
        .output()
        .unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn the_log_of_each_example_node_agrees_with_the_engine() {
    run_if_child(example);
    for (protection, verdicts) in [("streams", 5), ("guard", 5), ("registry", 20), ("receipts", 5)] {
        let (code, report) = judged(protection, "none");
        assert_eq!(code, Some(0), "{protection}: {report}");
        assert!(report.contains(&format!("compared {verdicts} observed verdicts")), "{protection}: {report}");
    }
}

#[test]
fn a_node_with_an_injected_bug_is_caught() {
    run_if_child(example);
    for (protection, bug, disagreement) in [
        ("streams", Bug::MemoryStoreAfterRestart, "observed `first`, expected `replay`"),
        ("guard", Bug::RestartGap, "observed `floor`, expected `accept`"),
        ("registry", Bug::RegistryPerConnection, "observed `accept`, expected `already-received`"),
    ] {
        let (code, report) = judged(protection, bug.id());
        assert!(code == Some(1) && report.contains(disagreement), "{protection}: {report}");
    }
}
