//! Compatibility tests: files that earlier releases wrote open without loss, and their commands still work.
//!
//! `tests/released/` has a folder of such files for each release, named after the release's commit.

mod behaviour;
mod client;
mod command_line;
mod format_1;
mod inputs;
mod results;
mod stores;

use crate::common::{groundhog_in, stderr, stdout};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use tempfile::TempDir;

const FIRST_RELEASE: &str = "84f2efc";
const SECOND_RELEASE: &str = "90409bd";
const THIRD_RELEASE: &str = "7f357194";
const FOURTH_RELEASE: &str = "9721988e";
const FIFTH_RELEASE: &str = "2ba10a5b";
const SIXTH_RELEASE: &str = "fb6b8776";
const SEVENTH_RELEASE: &str = "d4ef1e9b";
const EIGHTH_RELEASE: &str = "ce059610";
const NINTH_RELEASE: &str = "e0f857b6";
const TENTH_RELEASE: &str = "6074d20a";
const ELEVENTH_RELEASE: &str = "8a16388c";
const TWELFTH_RELEASE: &str = "a103f096";
const THIRTEENTH_RELEASE: &str = "267cab6d";
const FOURTEENTH_RELEASE: &str = "267d4564";
const FIFTEENTH_RELEASE: &str = "4e919639";

/// The releases that introduced or changed baselines, histories, shard folders or stores of files.
const LATER_RELEASES: [&str; 3] = [SECOND_RELEASE, THIRD_RELEASE, FOURTH_RELEASE];

/// The releases that wrote minimal cases of built-in protections and of an `exec` program.
const RELEASES_WITH_CASES: [&str; 3] = [THIRD_RELEASE, FOURTH_RELEASE, FIFTH_RELEASE];

/// A writable copy of one release's files.
struct Fixtures(TempDir);

impl Fixtures {
    fn copy_of(release: &str) -> Self {
        let copy = tempfile::tempdir().expect("a temporary directory");
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(release).join(".");
        let cp = Command::new("cp").arg("-R").arg(source).arg(copy.path()).status();
        assert!(cp.expect("cp runs").success());
        if copy.path().join("files.tar.gz").exists() {
            let tar = Command::new("tar").args(["-xzf", "files.tar.gz"]).current_dir(copy.path()).status();
            assert!(tar.expect("tar runs").success());
        }
        Self(copy)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn text(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    fn json(&self, name: &str) -> Value {
        self.text(name).parse().expect("the file is JSON")
    }

    /// The files of a folder, relative to the fixtures' root.
    fn files(&self, folder: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(folder)).expect("the folder exists");
        let names = entries.map(|entry| entry.expect("a directory entry").file_name());
        let mut files: Vec<_> = names.map(|name| format!("{folder}/{}", name.display())).collect();
        assert!(!files.is_empty(), "{folder} is empty");
        files.sort();
        files
    }

    /// Runs the command among the fixtures and checks its exit code.
    #[track_caller]
    fn run(&self, arguments: &str, exit_code: i32) -> Output {
        let output = groundhog_in(self.0.path(), &arguments.split(' ').collect::<Vec<_>>());
        assert_eq!(
            output.status.code(),
            Some(exit_code),
            "{arguments}\n{}{}",
            stdout(&output),
            stderr(&output)
        );
        output
    }
}

/// Asserts that `current` has every value of `released` at the same path. It may have additional fields.
fn assert_keeps(current: &Value, released: &Value, path: &str) {
    match (current, released) {
        (Value::Object(_), Value::Object(fields)) => {
            for (name, field) in fields {
                assert_keeps(&current[name], field, &format!("{path}/{name}"));
            }
        }
        (Value::Array(current), Value::Array(released)) if current.len() == released.len() => {
            for (index, (current, released)) in current.iter().zip(released).enumerate() {
                assert_keeps(current, released, &format!("{path}/{index}"));
            }
        }
        _ => assert_eq!(current, released, "{path}"),
    }
}
