//! Runs the manual's lines that call `exec` from pytest and from `node --test`.

use super::Project;
use crate::common::{assert_exit, run_in_shell_at};
use std::fs;
use std::os::unix::fs::PermissionsExt;

const MANUAL: &str = include_str!("../../../../docs/exec.md");

/// Takes the place of the command on the path, and shortens its work.
const SHORT_EXEC: &str = concat!(
    "#!/bin/sh\ncommand=$1\nshift\nexec '",
    env!("CARGO_BIN_EXE_groundhog"),
    "' \"$command\" --seeds 1 --no-shrink --no-survey --answer-timeout 2m \"$@\"\n"
);

/// The first code block in `language` of the section on test suites.
fn code_block(language: &str) -> &'static str {
    let (_, section) = MANUAL.split_once("## In a test suite").unwrap();
    let (_, block) = section.split_once(&format!("```{language}\n")).unwrap();
    block.split_once("```").unwrap().0
}

/// Asserts that the test runner passes, and that it fails with Groundhog's explanation once the file
/// `wrapper` accepts every packet.
fn assert_reports_both_verdicts(project: Project, runner: &str, wrapper: &str) {
    let project = project.with_file("groundhog", SHORT_EXEC);
    fs::set_permissions(project.path("groundhog"), fs::Permissions::from_mode(0o755)).unwrap();
    let run = || run_in_shell_at(&project.path(""), &format!("PATH=\"$PWD:$PATH\" {runner}"));
    assert_exit(&run(), 0, "pass");

    let source = fs::read_to_string(project.path(wrapper)).unwrap();
    fs::write(project.path(wrapper), source.replace("\"refuse\"", "\"accept\"")).unwrap();
    assert_exit(&run(), 1, "FAILED   program/acted-once");
}

#[test]
#[ignore = "needs strace and pytest"]
fn pytest_reports_the_verdict() {
    let project = Project::new()
        .with_file("test_replays.py", code_block("python"))
        .with_file("wrapper.py", include_str!("../../../own/exec/wrappers/wrapper.py"));
    assert_reports_both_verdicts(project, "/usr/bin/python3 -m pytest", "wrapper.py");
}

#[test]
#[ignore = "needs strace and node"]
fn the_node_test_runner_reports_the_verdict() {
    let project = Project::new()
        .with_file("replays.test.mjs", code_block("js"))
        .with_file("wrapper.js", include_str!("../../../own/exec/wrappers/wrapper.js"));
    assert_reports_both_verdicts(project, "node --test", "wrapper.js");
}
