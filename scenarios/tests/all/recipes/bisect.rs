//! Runs the bisection recipe, `ci/bisect.sh`, with the real git and the real command. Only the build is
//! simulated.
//!
//! The test saves a failing case, and creates a repository whose commits differ only in a file `state`. A
//! mock of cargo reads that file and acts like a build that is `good`, `bad` or `broken`.

use super::{mocked_command, recipe_path};
use crate::common::{assert_exit, exit, groundhog, stdout};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Output;

/// A mock of cargo. It fails for a `broken` commit. Otherwise `cargo run` executes the real command with the
/// arguments after `--`.
///
/// For `corpus run bisected --corpus FOLDER` in a `good` commit, it first raises the case's ceiling on
/// tolerated forks from 0 to 1,000,000, so that the case passes.
const MOCK_CARGO: &str = r#"#!/bin/sh
read -r state <state
[ "$state" != broken ] || exit 101
[ "$1" = run ] || exit 0
while [ "$1" != -- ]; do shift; done
shift
if [ "$state $2" = "good run" ]; then
  sed -i 's/\("forks-by-two-allocators": *\)0/\11000000/' "$5/bisected.json"
fi
exec "$REAL_GROUNDHOG" "$@"
"#;

/// Runs git in `folder`, which is first on the path so that the recipe finds the mock of cargo.
fn git(folder: &Path, arguments: &[&str]) -> Output {
    let mut git = mocked_command("git", folder);
    git.env("PATH", format!("{}:{}", folder.display(), std::env::var("PATH").unwrap()));
    git.args(["-c", "user.name=Test", "-c", "user.email=test@example.com"]).args(arguments).output().unwrap()
}

#[test]
fn bisection_finds_the_first_bad_commit_and_skips_those_that_do_not_build() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    fs::write(folder.join("cargo"), MOCK_CARGO).unwrap();
    fs::set_permissions(folder.join("cargo"), fs::Permissions::from_mode(0o755)).unwrap();

    // A run that tolerates no fork fails. Its repeat command names the file of the minimal case.
    let line = "run two-allocators --seed 0 --set deviations.forks-by-two-allocators=0 --set crypto=keyed-hash --json --out";
    let out_folder = folder.join("failed").display().to_string();
    let arguments: Vec<&str> = line.split(' ').chain([out_folder.as_str()]).collect();
    let summary: Value = serde_json::from_slice(&groundhog(&arguments).stdout).unwrap();
    let repeat = summary["failures"][0]["repeat"].as_str().unwrap();
    let minimal_case = repeat.split(' ').find(|word| word.ends_with(".json")).unwrap();
    fs::copy(minimal_case, folder.join("case.json")).unwrap();

    // Commit 5 is the first bad one, and commits 2 and 3 do not build.
    assert_exit(&git(folder, &["init"]), exit::SUCCESS, "");
    for (number, state) in ["good", "good", "broken", "broken", "good", "bad", "bad"].iter().enumerate() {
        fs::write(folder.join("state"), format!("{state}\n{number}\n")).unwrap();
        git(folder, &["add", "state"]);
        assert_exit(&git(folder, &["commit", "-m", &format!("Change {number}")]), exit::SUCCESS, "");
    }
    git(folder, &["bisect", "start", "HEAD", "HEAD~6"]);
    let script = recipe_path("bisect.sh");
    assert_exit(
        &git(folder, &["bisect", "run", script.to_str().unwrap(), "case.json"]),
        exit::SUCCESS,
        "first bad commit",
    );
    assert_eq!(stdout(&git(folder, &["log", "-1", "--format=%s", "refs/bisect/bad"])), "Change 5\n");
    assert!(stdout(&git(folder, &["bisect", "log"])).contains("# skip: "));
}
