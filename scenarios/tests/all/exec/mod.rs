//! Tests `groundhog exec` with real programs, and provides the [`Project`] folder in which they run.
//!
//! The programs are the scripts beside this file and the examples in `own/exec/`. Each script's header lists
//! its modes. Tests that need strace or an interpreter are ignored by default.

mod attacks;
mod clocks;
mod commands;
mod confinement;
mod crashes;
mod diagnosis;
mod disk_errors;
mod effects;
mod examples;
mod guarantees;
mod holds;
mod http;
mod machines;
mod misbehaviour;
mod ordinary;
mod own_server;
mod real_servers;
mod recipes;
mod remedies;
mod replies;
mod secrets;
mod shared_server;
mod signatures;
mod stamps;
mod starts;
mod survey;
mod system_calls;
mod test_suites;
mod workers;

use crate::common::{self, assert_exit, single_spaced};
use std::path::PathBuf;
use std::process::{Command, Output};
use tempfile::TempDir;

/// The file name and source of the programs that every project contains.
const PROGRAMS: [(&str, &str); 5] = [
    ("nonces.py", include_str!("../../../own/exec/nonces.py")),
    ("files.js", include_str!("../../../own/exec/files.js")),
    ("journal.py", include_str!("journal.py")),
    ("table.py", include_str!("table.py")),
    ("markers.sh", include_str!("markers.sh")),
];

/// A working directory that contains the programs and has its own `TMPDIR`.
struct Project(TempDir);

impl Project {
    fn new() -> Self {
        let project = Self(TempDir::new().unwrap());
        std::fs::create_dir(project.path("tmp")).unwrap();
        for (name, source) in PROGRAMS {
            std::fs::write(project.path(name), source).unwrap();
        }
        project
    }

    /// Adds a file to the project.
    fn with_file(self, name: &str, source: &str) -> Self {
        std::fs::write(self.path(name), source).unwrap();
        self
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Builds a `groundhog` command that runs in the project. `line` is split into words as a shell would.
    fn command(&self, line: &str) -> Command {
        let words = shlex::split(line).unwrap();
        let words = words.iter().map(String::as_str).flat_map(|word| match word {
            // A survey takes longer than most tests, so a test must ask for it.
            "exec" if line.starts_with("exec ") && !line.contains("-survey") => vec![word, "--no-survey"],
            // Skipping site packages shortens each start.
            "python3" => vec![word, "-S"],
            // The default timeout would make the tests depend on the machine's speed.
            "--" if !line.contains("--answer-timeout") => vec!["--answer-timeout=2m", word],
            _ => vec![word],
        });
        let mut command = common::command(&words.collect::<Vec<_>>());
        command.current_dir(self.0.path()).env("TMPDIR", self.path("tmp")).env("COLUMNS", "200");
        command
    }

    /// Runs `groundhog` with the arguments in `line`, and asserts that it cleans up.
    fn run(&self, line: &str) -> Output {
        let output = self.command(line).output().unwrap();
        self.assert_clean();
        output
    }

    /// Runs `line`, and asserts its exit code and that its output, ignoring line breaks, contains `expected`.
    /// Returns standard output followed by standard error.
    #[track_caller]
    fn assert_run(&self, line: &str, code: i32, expected: &str) -> String {
        let text = assert_exit(&self.run(line), code, "");
        assert!(single_spaced(&text).contains(expected), "no `{expected}` in: {text}");
        text
    }

    /// Asserts that no temporary directory is left, and no process that was started in one.
    fn assert_clean(&self) {
        assert_eq!(self.path("tmp").read_dir().unwrap().count(), 0);
        assert_eq!(self.processes(), Vec::<PathBuf>::new());
    }

    /// The running processes that were started in a temporary directory. Without `/proc`, none is found.
    fn processes(&self) -> Vec<PathBuf> {
        let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let is_inside = |process: &PathBuf| {
            process.join("cwd").read_link().is_ok_and(|directory| directory.starts_with(self.path("tmp")))
        };
        entries.map(|entry| entry.path()).filter(is_inside).collect()
    }
}
