//! Looking into a store changes nothing and waits for nobody: as a process.

use crate::common::{err, out};
use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output};

/// The name of a record.
const RECORD: &str = "abababababababababababababababababababab";

fn store(verb: &str, directory: &Path) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_groundhog"));
    command.args(["store", verb]).arg(directory).output().expect("the command runs")
}

fn names(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).expect("a directory");
    entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned()).collect()
}

#[test]
fn a_look_leaves_nothing_behind() {
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::write(directory.path().join(RECORD), "no record").expect("a file");
    for (verb, code) in [("list", 0), ("check", 1)] {
        let output = store(verb, directory.path());
        assert_eq!(output.status.code(), Some(code), "{}", String::from_utf8_lossy(&output.stderr));
        assert_eq!(names(directory.path()), [RECORD], "not even the file of a lock is made");
    }
}

#[test]
fn a_pipe_in_the_place_of_a_record_is_a_bad_record_and_is_not_waited_for() {
    let directory = tempfile::tempdir().expect("a directory");
    let pipe = Command::new("mkfifo").arg(directory.path().join(RECORD)).status();
    assert!(pipe.is_ok_and(|status| status.success()));
    for (verb, code) in [("list", 0), ("check", 1)] {
        let output = store(verb, directory.path());
        assert_eq!(output.status.code(), Some(code), "{}", String::from_utf8_lossy(&output.stderr));
        assert!(String::from_utf8_lossy(&output.stdout).contains("unreadable"), "{output:?}");
    }
}

#[test]
fn missing_permissions_are_reported_without_advice_to_clear() {
    const NOBODY: u32 = 65_534;
    let set_mode =
        |path: &Path, mode| std::fs::set_permissions(path, Permissions::from_mode(mode)).expect("chmod");
    let directory = tempfile::tempdir().expect("a directory");
    let closed = directory.path().join("closed");
    std::fs::create_dir(&closed).expect("a directory");
    std::fs::write(closed.join(RECORD), "").expect("a file");
    set_mode(directory.path(), 0o755);
    set_mode(&closed.join(RECORD), 0o000);

    let mut check = Command::new(env!("CARGO_BIN_EXE_groundhog"));
    if closed.metadata().expect("it exists").uid() == 0 {
        // Root ignores permissions, so run as another user, who may have no access to the build directory.
        let copy = directory.path().join("groundhog");
        assert!(Command::new("cp").arg(check.get_program()).arg(&copy).status().expect("cp runs").success());
        set_mode(&copy, 0o755);
        check = Command::new(copy);
        check.uid(NOBODY);
    }
    check.args(["store", "check"]).arg(&closed);

    set_mode(&closed, 0o000);
    let output = check.output().expect("the command runs");
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(err(&output).contains("cannot be read"), "{output:?}");

    set_mode(&closed, 0o755);
    let output = check.output().expect("the command runs");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(out(&output).contains("permissions") && !out(&output).contains("clear`"), "{output:?}");
}
