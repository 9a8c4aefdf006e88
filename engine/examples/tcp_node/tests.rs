//! Runs the client and the server as separate processes, and kills the server with SIGKILL.

use std::io::{BufRead, BufReader, Lines};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use tempfile::{TempDir, tempdir};

/// Passes the example's arguments to a child process, one per line.
const CHILD_ARGUMENTS: &str = "TCP_NODE_ARGUMENTS";

/// Separates the test harness's output from the example's.
const STARTED: &str = "example started";

/// Cargo does not tell tests where an example's binary is. Instead, a child process runs the same test as its
/// parent, and this call turns it into the example.
fn run_example_if_child() {
    let Ok(arguments) = std::env::var(CHILD_ARGUMENTS) else { return };
    let arguments: Vec<String> = arguments.lines().map(str::to_owned).collect();
    println!("\n{STARTED}");
    if let Err(error) = super::run(&arguments) {
        eprintln!("{error}");
        std::process::exit(2);
    }
    std::process::exit(0);
}

struct Process {
    child: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Process {
    fn start(command: &str, directory: &Path, port: &str, texts: &[&str]) -> Self {
        let arguments = [&[command, directory.to_str().unwrap(), port], texts].concat();
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "--nocapture", std::thread::current().name().unwrap()])
            .env(CHILD_ARGUMENTS, arguments.join("\n"))
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let output = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut process = Self { child, output };
        while process.next_line() != STARTED {}
        process
    }

    fn next_line(&mut self) -> String {
        self.output.next().expect("the process exited early").unwrap()
    }

    fn remaining_lines(&mut self) -> Vec<String> {
        self.output.by_ref().map(Result::unwrap).collect()
    }

    fn kill(mut self) -> Vec<String> {
        self.child.kill().unwrap();
        self.remaining_lines()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

/// Returns the server and its port.
fn start_server(directory: &TempDir) -> (Process, String) {
    let mut server = Process::start("serve", directory.path(), "0", &[]);
    let port = server.next_line().strip_prefix("listening on port ").unwrap().to_owned();
    (server, port)
}

/// Returns the client's output. The client exits only after the server has processed all its frames.
fn run_client(command: &str, directory: &TempDir, port: &str, texts: &[&str]) -> Vec<String> {
    let mut client = Process::start(command, directory.path(), port, texts);
    let lines = client.remaining_lines();
    assert!(client.child.wait().unwrap().success());
    lines
}

#[test]
fn a_killed_server_does_not_dispatch_replayed_frames() {
    run_example_if_child();
    let client = tempdir().unwrap();
    let store = tempdir().unwrap();

    let (server, port) = start_server(&store);
    let replies = run_client("send", &client, &port, &["one", "two"]);
    assert_eq!(replies, ["dispatched: echo one", "dispatched: echo two"]);
    assert_eq!(server.kill(), ["dispatched: one", "dispatched: two"]);

    let (server, port) = start_server(&store);
    assert!(run_client("replay", &client, &port, &[]).is_empty());
    assert_eq!(run_client("send", &client, &port, &["three"]), ["dispatched: echo three"]);
    assert_eq!(server.kill(), ["refused (replay): one", "refused (replay): two", "dispatched: three"]);

    // The control: without its store, the server does dispatch a recording again.
    let empty_store = tempdir().unwrap();
    let (server, port) = start_server(&empty_store);
    run_client("replay", &client, &port, &[]);
    assert_eq!(server.kill(), ["dispatched: three"]);
}

/// The assertions hold wherever in the burst the signal arrives.
#[test]
fn a_kill_during_a_burst_causes_no_second_dispatch() {
    run_example_if_child();
    let client = tempdir().unwrap();
    let store = tempdir().unwrap();
    let texts: Vec<&str> = "a b c d e f g h i j k l m n o p q r s t u v w x".split(' ').collect();

    let (mut server, port) = start_server(&store);
    let sender = Process::start("send", client.path(), &port, &texts);
    assert_eq!(server.next_line(), "dispatched: a");
    let dispatched = 1 + server.kill().len();
    sender.kill();

    let (server, port) = start_server(&store);
    run_client("replay", &client, &port, &[]);
    let lines = server.kill();
    let refused = lines.iter().take_while(|line| line.starts_with("refused")).count();
    // A message that was admitted just before the kill is refused although it was never dispatched.
    assert!(refused >= dispatched, "{dispatched} dispatched before the kill, then {lines:?}");
    let fresh: Vec<String> = texts[refused..].iter().map(|text| format!("dispatched: {text}")).collect();
    assert_eq!(lines[refused..], fresh);
}
