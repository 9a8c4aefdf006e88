//! `groundhog store list` and `check` only inspect a store: they create no file, do not block on a special
//! file, and report missing permissions as such.

use crate::common::{exit, stderr, stdout};
use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output};

/// A valid file name for a record: 40 hex digits.
const RECORD: &str = "abababababababababababababababababababab";

fn run_store_command(subcommand: &str, directory: &Path) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_groundhog"));
    command.args(["store", subcommand]).arg(directory).output().expect("the command runs")
}

fn file_names(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).expect("a directory");
    entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned()).collect()
}

#[test]
fn inspecting_a_store_creates_no_file() {
    let directory = tempfile::tempdir().expect("a directory");
    // The record is invalid, so `check` fails.
    std::fs::write(directory.path().join(RECORD), "no record").expect("a file");
    for (subcommand, code) in [("list", exit::SUCCESS), ("check", exit::FAILED)] {
        let output = run_store_command(subcommand, directory.path());
        assert_eq!(output.status.code(), Some(code), "{}", stderr(&output));
        assert_eq!(file_names(directory.path()), [RECORD], "not even a lock file is created");
    }
}

#[test]
fn a_pipe_in_the_place_of_a_record_is_a_bad_record_and_is_not_waited_for() {
    let directory = tempfile::tempdir().expect("a directory");
    let pipe = Command::new("mkfifo").arg(directory.path().join(RECORD)).status();
    assert!(pipe.is_ok_and(|status| status.success()));
    for (subcommand, code) in [("list", exit::SUCCESS), ("check", exit::FAILED)] {
        let output = run_store_command(subcommand, directory.path());
        assert_eq!(output.status.code(), Some(code), "{}", stderr(&output));
        assert!(stdout(&output).contains("unreadable"), "{output:?}");
    }
}

#[test]
fn missing_permissions_are_reported_without_advice_to_clear() {
    const NOBODY: u32 = 65_534;
    let set_mode =
        |path: &Path, mode| std::fs::set_permissions(path, Permissions::from_mode(mode)).expect("chmod");
    let directory = tempfile::tempdir().expect("a directory");
    let store_directory = directory.path().join("closed");
    std::fs::create_dir(&store_directory).expect("a directory");
    std::fs::write(store_directory.join(RECORD), "").expect("a file");
    set_mode(directory.path(), 0o755);
    set_mode(&store_directory.join(RECORD), 0o000);

    let mut check = Command::new(env!("CARGO_BIN_EXE_groundhog"));
    if store_directory.metadata().expect("it exists").uid() == 0 {
        // Root ignores permissions, so run as another user, who may have no access to the build directory.
        let copy = directory.path().join("groundhog");
        assert!(Command::new("cp").arg(check.get_program()).arg(&copy).status().expect("cp runs").success());
        set_mode(&copy, 0o755);
        check = Command::new(copy);
        check.uid(NOBODY);
    }
    check.args(["store", "check"]).arg(&store_directory);

    // An unreadable directory is an error.
    set_mode(&store_directory, 0o000);
    let output = check.output().expect("the command runs");
    assert_eq!(output.status.code(), Some(exit::ERROR), "{output:?}");
    assert!(stderr(&output).contains("cannot be read"), "{output:?}");

    // An unreadable record fails the check, but clearing it would be the wrong remedy.
    set_mode(&store_directory, 0o755);
    let output = check.output().expect("the command runs");
    assert_eq!(output.status.code(), Some(exit::FAILED), "{output:?}");
    assert!(stdout(&output).contains("permissions") && !stdout(&output).contains("clear`"), "{output:?}");
}
