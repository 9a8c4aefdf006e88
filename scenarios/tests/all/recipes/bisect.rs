//! Runs the bisection recipe with the real git and the real command. Only the build is simulated.

use super::{mocked, recipe_path};
use crate::common::{assert_exit, groundhog, out};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Output;

/// A mock of cargo. The file `state` specifies whether the commit builds. A good commit is one that tolerates the case's fault.
const CARGO: &str = r#"#!/bin/sh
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

fn git(folder: &Path, arguments: &[&str]) -> Output {
    let mut git = mocked("git", folder);
    git.env("PATH", format!("{}:{}", folder.display(), std::env::var("PATH").unwrap()));
    git.args(["-c", "user.name=Test", "-c", "user.email=test@example.com"]).args(arguments).output().unwrap()
}

#[test]
fn bisection_finds_the_first_bad_commit_and_skips_those_that_do_not_build() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    fs::write(folder.join("cargo"), CARGO).unwrap();
    fs::set_permissions(folder.join("cargo"), fs::Permissions::from_mode(0o755)).unwrap();
    let case = folder.join("case.json");
    let failed = "run two-allocators --seed 0 --set deviations.forks-by-two-allocators=0 --set crypto=keyed-hash --json --out";
    let out_folder = folder.join("failed").display().to_string();
    let failed = groundhog(&[&failed.split(' ').collect::<Vec<_>>()[..], &[&out_folder]].concat());
    let summary: Value = serde_json::from_slice(&failed.stdout).unwrap();
    let repeat = summary["failures"][0]["repeat"].as_str().unwrap();
    fs::copy(repeat.split(' ').find(|word| word.ends_with(".json")).unwrap(), &case).unwrap();

    assert_exit(&git(folder, &["init"]), 0, "");
    for (number, state) in ["good", "good", "broken", "broken", "good", "bad", "bad"].iter().enumerate() {
        fs::write(folder.join("state"), format!("{state}\n{number}\n")).unwrap();
        git(folder, &["add", "state"]);
        assert_exit(&git(folder, &["commit", "-m", &format!("Change {number}")]), 0, "");
    }
    git(folder, &["bisect", "start", "HEAD", "HEAD~6"]);
    let script = recipe_path("bisect.sh");
    assert_exit(
        &git(folder, &["bisect", "run", script.to_str().unwrap(), "case.json"]),
        0,
        "first bad commit",
    );
    assert_eq!(out(&git(folder, &["log", "-1", "--format=%s", "refs/bisect/bad"])), "Change 5\n");
    assert!(out(&git(folder, &["bisect", "log"])).contains("# skip: "));
}
