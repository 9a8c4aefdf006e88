//! Runs the example as child processes of a test.

use std::fs::File;
use std::io::{BufRead, BufReader, Lines};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

/// The environment variable that passes the example's arguments to a child process, one per line.
const CHILD_ARGUMENTS: &str = "TCP_NODE_ARGUMENTS";

/// The line that separates the test harness's output from the example's.
const STARTED: &str = "example started";

/// The file in a process's directory that gets its standard error.
pub const ERRORS: &str = "errors.log";

/// In a child process, runs `example` and exits. In the parent, does nothing. Every test must call it first.
///
/// Cargo does not give tests the path of an example's binary. Instead, a child process runs the same test as
/// its parent, and this call turns it into the example.
pub fn run_if_child(example: impl FnOnce(&[String]) -> u8) {
    let Ok(arguments) = std::env::var(CHILD_ARGUMENTS) else { return };
    let arguments: Vec<String> = arguments.lines().map(str::to_owned).collect();
    println!("\n{STARTED}");
    std::process::exit(example(&arguments).into());
}

/// A running child process. Dropping it kills the child.
pub struct Process {
    child: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Process {
    /// Runs the example with the arguments `COMMAND DIRECTORY PORT TEXT...`, and waits until it has started.
    /// `command` is split at spaces, as in `guard serve`.
    pub fn start(command: &str, directory: &Path, port: &str, texts: &[&str]) -> Self {
        let mut arguments: Vec<&str> = command.split(' ').collect();
        arguments.extend([directory.to_str().unwrap(), port]);
        arguments.extend(texts);
        // The test harness names each thread after its test, so the child runs only the current test.
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "--nocapture", std::thread::current().name().unwrap()])
            .env(CHILD_ARGUMENTS, arguments.join("\n"))
            .stdout(Stdio::piped())
            .stderr(File::create(directory.join(ERRORS)).unwrap())
            .spawn()
            .unwrap();
        let output = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut process = Self { child, output };
        while process.next_line() != STARTED {}
        process
    }

    pub fn next_line(&mut self) -> String {
        self.output.next().expect("the process exited early").unwrap()
    }

    fn remaining_lines(&mut self) -> Vec<String> {
        self.output.by_ref().map(Result::unwrap).collect()
    }

    /// Sends SIGKILL, and returns the output that has not been read.
    pub fn kill(mut self) -> Vec<String> {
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

/// Starts a server on a free port, and returns it with that port.
pub fn start_server(command: &str, directory: impl AsRef<Path>) -> (Process, String) {
    let mut server = Process::start(command, directory.as_ref(), "0", &[]);
    let port = server.next_line().strip_prefix("listening on port ").unwrap().to_owned();
    (server, port)
}

/// Runs a client until it exits, and returns its exit code and its output.
pub fn run_to_exit(
    command: &str,
    directory: impl AsRef<Path>,
    port: &str,
    texts: &[&str],
) -> (i32, Vec<String>) {
    let mut client = Process::start(command, directory.as_ref(), port, texts);
    let lines = client.remaining_lines();
    (client.child.wait().unwrap().code().unwrap(), lines)
}

/// Runs a client until it exits successfully, and returns its output. The client exits only after the server
/// has processed all its frames.
pub fn run_client(command: &str, directory: impl AsRef<Path>, port: &str, texts: &[&str]) -> Vec<String> {
    let (code, lines) = run_to_exit(command, &directory, port, texts);
    assert_eq!(code, 0, "{:?}", std::fs::read_to_string(directory.as_ref().join(ERRORS)));
    lines
}
