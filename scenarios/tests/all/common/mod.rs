//! What tests of the command share: it is called as a process, and what it printed is read as a person or a machine would.

use serde_json::Value;
use std::path::Path;
use std::process::{Child, Command, Output};

/// A quick capacity search with two keys and some infinite latencies.
pub const SMALL_SEARCH: &str = "size steady-registry --vary traffic.rate_per_s=1..60 --require p99<100ms \
    --by registry.max_entries=15,50 --set traffic.duration_ms=4000 --set traffic.warmup_ms=0 \
    --set registry.valid_for_s=2 --set crypto=keyed-hash";

/// The command with these arguments, for whoever wants to change something before it runs.
pub fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_groundhog"));
    // What cargo says to tests it says to whoever runs the command too, which then believes to be run by cargo.
    command.args(arguments).env_remove("CARGO_PKG_NAME");
    // Shrinking must reach the same minimal case on a slow machine.
    command.env("GROUNDHOG_SHRINK_TIME", "1h");
    command
}

/// What the command gives.
pub fn groundhog(arguments: &[&str]) -> Output {
    command(arguments).output().expect("the command runs")
}

/// What it gives in this folder, where it writes what it writes.
pub fn groundhog_in(folder: &Path, arguments: &[&str]) -> Output {
    command(arguments).current_dir(folder).env_remove("COLUMNS").output().expect("the command runs")
}

pub fn out(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub fn err(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// The one document that it printed.
pub fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}{}", out(output), err(output)))
}

/// What it says that everything which happened comes to.
pub fn fingerprint(output: &Output) -> String {
    let text = out(output);
    let line = text.lines().find_map(|line| line.strip_prefix("fingerprint "));
    let line = line.unwrap_or_else(|| panic!("no fingerprint: {text}{}", err(output)));
    assert!(line.len() == 64 && line.bytes().all(|digit| digit.is_ascii_hexdigit()), "{line}");
    line.to_owned()
}

/// The block of the worst violation, which starts the output, or else the last block.
pub fn block(text: &str) -> Vec<&str> {
    let first: Vec<&str> = text.lines().take_while(|line| !line.is_empty()).collect();
    if text.starts_with("FAILED   ") && first.iter().any(|line| line.starts_with("  repeat ")) {
        return first;
    }
    let mut block: Vec<&str> = text.lines().rev().take_while(|line| !line.is_empty()).collect();
    block.reverse();
    block
}

/// What stands behind a label of a block.
pub fn labelled<'t>(block: &[&'t str], label: &str) -> &'t str {
    let start = format!("  {label:<16}");
    let found = block.iter().find_map(|line| line.strip_prefix(&start));
    found.unwrap_or_else(|| panic!("no {label} in {block:#?}"))
}

/// The command that repeats the failure in [`block`], or else the last such command.
pub fn repeat(text: &str) -> &str {
    let last = text.lines().chain(block(text)).rev().find_map(|line| line.strip_prefix("  repeat          "));
    last.unwrap_or_else(|| panic!("no command to repeat it in {text}"))
}

/// What a shell makes of a line that was pasted.
pub fn pasted(line: &str) -> Output {
    Command::new("sh").args(["-c", line]).env_remove("CARGO_PKG_NAME").output().expect("there is a shell")
}

/// What a shell makes of it in this folder.
pub fn pasted_in(folder: &Path, line: &str) -> Output {
    Command::new("sh")
        .args(["-c", line])
        .env_remove("CARGO_PKG_NAME")
        .current_dir(folder)
        .output()
        .expect("there is a shell")
}

/// Signals by their numbers.
pub const HANG_UP: u32 = 1;
pub const INTERRUPT: u32 = 2;
pub const TERMINATE: u32 = 15;

/// Whether a process has a handler for a signal.
fn has_handler(process: u32, signal: u32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).expect("this test needs /proc");
    let found = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let found = found.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    found.is_some_and(|mask| mask & (1 << (signal - 1)) != 0)
}

/// Waits until a process would rather hear of a signal than end by it.
pub fn wait_until_it_listens(process: &mut Child, signal: u32) {
    while !has_handler(process.id(), signal) {
        assert!(process.try_wait().expect("it can be asked").is_none(), "it ended before it was told to");
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
}

/// Sends a signal.
pub fn send(process: &Child, signal: u32) {
    let sent = Command::new("kill").args([format!("-{signal}"), process.id().to_string()]).status();
    assert!(sent.is_ok_and(|status| status.success()));
}

/// Asserts the exit code and a part of the output. Returns standard output followed by standard error.
#[track_caller]
pub fn assert_exit(output: &Output, code: i32, expected: &str) -> String {
    let text = out(output) + &err(output);
    assert_eq!(output.status.code(), Some(code), "{text}");
    assert!(text.contains(expected), "no `{expected}` in: {text}");
    text
}

fn verdict_in(json: &str) -> String {
    serde_json::from_str::<Value>(json).expect("JSON")["verdict"].as_str().expect("a verdict").to_owned()
}

/// The verdict in a folder's `summary.json`, if that exists.
pub fn saved_verdict(folder: &Path) -> Option<String> {
    std::fs::read_to_string(folder.join("summary.json")).ok().as_deref().map(verdict_in)
}

/// The verdict of each line in a folder's `history.jsonl`.
pub fn history_verdicts(folder: &Path) -> Vec<String> {
    std::fs::read_to_string(folder.join("history.jsonl"))
        .expect("a history")
        .lines()
        .map(verdict_in)
        .collect()
}
