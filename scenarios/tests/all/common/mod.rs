//! Helpers that run the `groundhog` command as a process and parse its output.

pub mod exit;
pub mod folder;

use serde_json::Value;
use std::path::Path;
use std::process::{Child, Command, Output};

/// A quick capacity search with two keys and some infinite latencies.
pub const SMALL_SEARCH: &str = "size steady-registry --vary traffic.rate_per_s=1..60 --require p99<100ms \
    --by registry.max_entries=15,50 --set traffic.duration_ms=4000 --set traffic.warmup_ms=4000 \
    --set registry.valid_for_s=2 --set crypto=keyed-hash";

/// The path of a scenario for tests that only need a nightly run's verdict. Unlike a built-in scenario, it adds
/// no regression cases, self-test or baseline to the run.
pub const TINY_SCENARIO: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/all/common/tiny.toml");

/// Builds the command without running it.
pub fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_groundhog"));
    // The child would inherit this variable from `cargo test` and conclude that cargo had started it.
    command.args(arguments).env_remove("CARGO_PKG_NAME");
    // Shrinking must reach the same minimal case on a slow machine.
    command.env("GROUNDHOG_SHRINK_TIME", "1h");
    command
}

/// Runs the command and captures its output.
pub fn groundhog(arguments: &[&str]) -> Output {
    command(arguments).output().expect("the command runs")
}

/// Runs the command in `folder`, with the default terminal width.
pub fn groundhog_in(folder: &Path, arguments: &[&str]) -> Output {
    command(arguments).current_dir(folder).env_remove("COLUMNS").output().expect("the command runs")
}

/// Maps `items` on all cores, and keeps their order.
pub fn in_parallel<T: Sync, R: Send>(items: &[T], map: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        let chunks = items.chunks(items.len().div_ceil(threads).max(1));
        let running =
            Vec::from_iter(chunks.map(|chunk| scope.spawn(|| Vec::from_iter(chunk.iter().map(&map)))));
        running.into_iter().flat_map(|thread| thread.join().expect("no item panics")).collect()
    })
}

/// Standard output as text.
pub fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Standard error as text.
pub fn stderr(output: &Output) -> String {
    // Whether a command lasts long enough to log its progress depends on the machine.
    let text = String::from_utf8_lossy(&output.stderr);
    text.split_inclusive('\n').filter(|line| !line.starts_with("progress     ")).collect()
}

/// Replaces each run of white space by one space, so that a check does not depend on how lines are wrapped.
pub fn single_spaced(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Parses standard output as one JSON document.
pub fn stdout_json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}{}", stdout(output), stderr(output)))
}

/// The run fingerprint printed on standard output.
pub fn fingerprint(output: &Output) -> String {
    let text = stdout(output);
    let line = text.lines().find_map(|line| line.strip_prefix("fingerprint "));
    let line = line.unwrap_or_else(|| panic!("no fingerprint: {text}{}", stderr(output)));
    assert!(line.len() == 64 && line.bytes().all(|digit| digit.is_ascii_hexdigit()), "{line}");
    line.to_owned()
}

/// The lines of the last paragraph, which describes the failures.
pub fn failure_block(text: &str) -> Vec<&str> {
    let mut last_paragraph: Vec<&str> = text.lines().rev().take_while(|line| !line.is_empty()).collect();
    last_paragraph.reverse();
    last_paragraph
}

/// Whether `invariant` is the heading of a failure.
pub fn reports_violation(text: &str, invariant: &str) -> bool {
    text.contains(&format!("FAILED   {invariant} "))
}

/// The text that follows `label` in a failure block, whose labels are indented and padded to 16 columns.
pub fn labelled_value<'t>(block: &[&'t str], label: &str) -> &'t str {
    let prefix = format!("  {label:<16}");
    let value = block.iter().find_map(|line| line.strip_prefix(&prefix));
    value.unwrap_or_else(|| panic!("no {label} in {block:#?}"))
}

/// The command that repeats the last failure.
pub fn repeat_command(text: &str) -> &str {
    let command = text.lines().rev().find_map(|line| line.strip_prefix("  repeat          "));
    command.unwrap_or_else(|| panic!("no command to repeat it in {text}"))
}

/// Runs `line` in a shell, as if a user had pasted it.
pub fn run_in_shell(line: &str) -> Output {
    Command::new("sh").args(["-c", line]).env_remove("CARGO_PKG_NAME").output().expect("the shell runs")
}

/// Like [`run_in_shell`], with `folder` as the working directory.
pub fn run_in_shell_at(folder: &Path, line: &str) -> Output {
    Command::new("sh")
        .args(["-c", line])
        .env_remove("CARGO_PKG_NAME")
        .current_dir(folder)
        .output()
        .expect("the shell runs")
}

// The numbers of SIGHUP, SIGINT and SIGTERM.
pub const HANG_UP: u32 = 1;
pub const INTERRUPT: u32 = 2;
pub const TERMINATE: u32 = 15;

/// Whether a process has a handler for a signal.
fn has_handler(process_id: u32, signal: u32) -> bool {
    let status =
        std::fs::read_to_string(format!("/proc/{process_id}/status")).expect("this test needs /proc");
    // `SigCgt` is the hex mask of caught signals, whose lowest bit is signal 1.
    let hex_mask = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let caught_signals = hex_mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    caught_signals.is_some_and(|mask| mask & (1 << (signal - 1)) != 0)
}

/// Whether the thread that counts signals has started. A handler is visible a moment before it works.
fn has_signal_thread(process_id: u32) -> bool {
    let mut threads = std::fs::read_dir(format!("/proc/{process_id}/task")).into_iter().flatten().flatten();
    // Linux keeps the first 15 bytes of a thread's name.
    threads.any(|thread| {
        std::fs::read_to_string(thread.path().join("comm")).is_ok_and(|name| name.trim() == "groundhog-signa")
    })
}

/// Waits until the process has installed a handler for `signal`.
pub fn wait_for_signal_handler(process: &mut Child, signal: u32) {
    while !(has_handler(process.id(), signal) && has_signal_thread(process.id())) {
        assert!(
            process.try_wait().expect("the process status is available").is_none(),
            "the process exited before it installed a handler"
        );
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
}

/// Sends a signal.
pub fn send_signal(process: &Child, signal: u32) {
    let sent = Command::new("kill").args([format!("-{signal}"), process.id().to_string()]).status();
    assert!(sent.is_ok_and(|status| status.success()));
}

/// Asserts the exit code and a part of the output. Returns standard output followed by standard error.
#[track_caller]
pub fn assert_exit(output: &Output, code: i32, expected: &str) -> String {
    let text = stdout(output) + &stderr(output);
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
