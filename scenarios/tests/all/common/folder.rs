//! A temporary working directory with input files, in which commands run.

use super::{exit, groundhog_in, single_spaced, stderr, stdout, stdout_json};
use serde_json::Value;
use std::process::Output;
use tempfile::TempDir;

pub struct Folder(TempDir);

impl Folder {
    pub fn with(name: &str, content: impl AsRef<[u8]>) -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        folder.write(name, content);
        folder
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.0.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    pub fn path(&self) -> &std::path::Path {
        self.0.path()
    }

    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    /// Runs `groundhog` with the arguments in `line`, and asserts its exit code.
    #[track_caller]
    pub fn run(&self, line: &str, code: i32) -> Output {
        let output = groundhog_in(self.0.path(), &Vec::from_iter(line.split_whitespace()));
        assert_eq!(output.status.code(), Some(code), "{line}: {}{}", stdout(&output), stderr(&output));
        output
    }

    #[track_caller]
    pub fn json(&self, line: &str) -> Value {
        stdout_json(&self.run(line, exit::SUCCESS))
    }

    /// Returns all output on one line.
    #[track_caller]
    pub fn assert_prints(&self, line: &str, code: i32, expected: &str) -> String {
        let output = self.run(line, code);
        let text = single_spaced(&(stdout(&output) + &stderr(&output)));
        assert!(text.contains(expected), "{line}: {text}");
        text
    }
}
