//! Every command that can work for long says so while it does, and stops when it is told to.
//!
//! No test measures a time. The work would take many minutes, so a command that ignores its stop never gets to assert.

use crate::common::{INTERRUPT, assert_exit, command, exit, groundhog_in, send_signal, stdout};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

const NETWORK: &str = "format = 1\nname = 'long'\nnodes = 100\ncrypto = 'keyed-hash'\nlinks.hubs = 4\n\
    [traffic]\nduration_ms = '10000s'\nflows = [{ from = 'spokes', to = 'hubs', rate_per_s = 100 }]\n";

/// Writes `net.toml`, and its plan with and without a bug that shows in the first second.
fn write_files(folder: &Path) {
    std::fs::write(folder.join("net.toml"), NETWORK).unwrap();
    for (name, bug) in [("passing.json", &[][..]), ("failing.json", &["--bug", "early-release"])] {
        std::fs::write(
            folder.join(name),
            stdout(&groundhog_in(folder, &[&["plan", "net.toml"], bug].concat())),
        )
        .unwrap();
    }
}

#[test]
#[ignore = "slow"]
fn each_long_command_shows_its_progress_and_reports_after_an_interrupt() {
    let folder = tempfile::tempdir().unwrap();
    write_files(folder.path());
    for line in [
        "run net.toml",
        "run net.toml --seeds 100",
        "size net.toml",
        "size net.toml --vary traffic.scale=1..2 --require p99<1s",
        "sweep net.toml",
        "shrink passing.json",
        "nightly --for 1h",
        "self-test",
        "baseline check",
        "random-settings --runs 100000",
    ] {
        let mut command = command(&Vec::from_iter(line.split(' ')));
        command.current_dir(folder.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let mut log = BufReader::new(process.stderr.take().unwrap()).lines().map_while(Result::ok);
        assert!(log.any(|line| line.starts_with("progress ")), "{line}");
        send_signal(&process, INTERRUPT);
        let output = process.wait_with_output().unwrap();
        assert_exit(&output, exit::INCOMPLETE, "INCOMPLETE");
    }
}

#[test]
#[ignore = "slow"]
fn each_time_limit_ends_even_the_first_run() {
    let folder = tempfile::tempdir().unwrap();
    write_files(folder.path());
    for line in
        ["size net.toml", "size net.toml --vary traffic.scale=1..2 --require p99<1s", "shrink passing.json"]
    {
        let output = groundhog_in(folder.path(), &Vec::from_iter(line.split(' ').chain(["--for", "1s"])));
        assert_exit(&output, exit::INCOMPLETE, "INCOMPLETE");
    }
}

#[test]
fn a_long_plan_that_fails_early_is_shrunk_from_its_start() {
    let folder = tempfile::tempdir().unwrap();
    write_files(folder.path());
    let output = groundhog_in(folder.path(), &["shrink", "failing.json"]);
    assert_exit(&output, exit::FAILED, "1 action, 0 faults, 2 nodes (from 96 actions)");
}
