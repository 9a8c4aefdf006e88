//! Runs the scripts in `ci/` that schedule nightly runs, with the real command and the mock schedulers in
//! `mocks/`.
//!
//! Environment variables control the mocks:
//!
//! - `MOCK_WORKLOAD` is what the nightly run executes, so that a test does not depend on the machine's speed.
//! - `MOCK_LOST` has one digit for each task that never starts. Slurm counts from 1, Kubernetes from 0.
//! - `MOCK_TIME_LIMIT` makes Slurm send SIGTERM to every task.
//! - `MOCK_REJECT` makes Kubernetes reject the job.

mod bisect;
mod github;

use crate::common::{assert_exit, exit, history_verdicts, saved_verdict, stdout};
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

// Each is the name and value of an environment variable.
const PASSING: (&str, &str) = ("MOCK_WORKLOAD", "handler-rejects --seeds 4");
const FAILING: (&str, &str) = ("MOCK_WORKLOAD", "handler-rejects --seeds 4 --bug no-registry");
const ENDLESS: (&str, &str) = ("MOCK_WORKLOAD", "handler-rejects");

fn recipe_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("ci").join(name)
}

/// A command that finds the mocks first on its path.
fn mocked_command(program: impl AsRef<OsStr>, folder: &Path) -> Command {
    let path =
        format!("{}/tests/all/recipes/mocks:{}", env!("CARGO_MANIFEST_DIR"), std::env::var("PATH").unwrap());
    let mut command = Command::new(program);
    command.current_dir(folder).env_clear().env("PATH", path).env("HOME", folder);
    command.envs([("REAL_GROUNDHOG", env!("CARGO_BIN_EXE_groundhog")), PASSING]);
    // No test here looks at a minimal case.
    command.env("GROUNDHOG_SHRINK_TIME", "1ms");
    command
}

/// Runs a script of `ci/` in `folder`, with additional environment variables.
fn run_recipe(folder: &Path, script_and_arguments: &[&str], variables: &[(&str, &str)]) -> Output {
    let (script, arguments) = script_and_arguments.split_first().unwrap();
    mocked_command(recipe_path(script), folder)
        .args(arguments)
        .envs(variables.iter().copied())
        .output()
        .unwrap()
}

/// The run folder that the Slurm recipe printed.
fn run_folder(output: &Output) -> String {
    stdout(output).split_whitespace().find(|word| word.starts_with("runs/")).unwrap().to_owned()
}

#[test]
fn cron_prints_only_if_the_run_did_not_pass() {
    let folder = tempfile::tempdir().unwrap();
    let passed = run_recipe(folder.path(), &["cron.sh", "."], &[]);
    assert_eq!(assert_exit(&passed, exit::SUCCESS, ""), "");
    assert_exit(&run_recipe(folder.path(), &["cron.sh", "."], &[FAILING]), exit::FAILED, "FAILED");
    assert_eq!(history_verdicts(folder.path()), ["PASSED", "FAILED"]);
}

#[test]
fn slurm_reruns_one_task_with_the_original_settings_and_build() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let first = run_recipe(folder, &["slurm.sh"], &[("SHARDS", "3"), ("MOCK_LOST", "2")]);
    assert_exit(&first, exit::INCOMPLETE, "shard 2 of 3 is missing");

    // Install a broken "upgrade". The rerun of task 2 must use the first run's build instead.
    let upgraded = folder.join(".cargo/bin/groundhog");
    fs::create_dir_all(upgraded.parent().unwrap()).unwrap();
    std::os::unix::fs::symlink("/bin/sh", upgraded).unwrap();
    assert_exit(
        &run_recipe(folder, &["slurm.sh", &run_folder(&first), "2"], &[]),
        exit::SUCCESS,
        "4 of 4 seeds",
    );
    assert_eq!(history_verdicts(folder), ["INCOMPLETE", "PASSED"]);
}

#[test]
fn slurm_requests_enough_time_and_resumes_a_task_that_hit_the_limit() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let variables = [ENDLESS, ("TIME", "1d"), ("SHARDS", "2"), ("MOCK_TIME_LIMIT", "1")];
    let first = run_recipe(folder, &["slurm.sh"], &variables);
    assert_exit(&first, exit::INCOMPLETE, "shard 2 of 2 was killed");
    // The limit is in minutes: one day plus 15.
    assert!(fs::read_to_string(folder.join("sbatch.arguments")).unwrap().contains(" --time=1455 "));

    let run = run_folder(&first);
    assert_exit(
        &run_recipe(folder, &["slurm.sh", &run, "2"], &[("MOCK_TIME_LIMIT", "1")]),
        exit::INCOMPLETE,
        "INCOMPLETE",
    );
    let log = fs::read_to_string(folder.join(run).join("shard-2.log")).unwrap();
    assert!(log.contains("resuming an interrupted"), "{log}");
}

#[test]
fn a_cluster_that_starts_no_shard_does_not_report_the_previous_verdict() {
    let image = ("IMAGE", "groundhog");
    for (script_and_arguments, report, outage) in [
        (&["kubernetes.sh", "."][..], "merged", ("MOCK_LOST", "0123")),
        (&["kubernetes.sh", "."], "merged", ("MOCK_REJECT", "1")),
        (&["slurm.sh"], "out/merged", ("MOCK_LOST", "1234")),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let report = folder.path().join(report);
        assert_exit(
            &run_recipe(folder.path(), script_and_arguments, &[image]),
            exit::SUCCESS,
            "4 of 4 seeds",
        );
        assert_eq!(saved_verdict(&report).as_deref(), Some("PASSED"));
        assert_exit(
            &run_recipe(folder.path(), script_and_arguments, &[image, outage]),
            exit::ERROR,
            "none of the folders",
        );
        assert_eq!(saved_verdict(&report), None);
        assert_eq!(history_verdicts(folder.path()), ["PASSED"]);
    }
}

#[test]
fn kubernetes_reports_a_lost_pod_and_a_failing_one() {
    let folder = tempfile::tempdir().unwrap();
    let run =
        |variable| run_recipe(folder.path(), &["kubernetes.sh", "."], &[("IMAGE", "a/b@sha256:0"), variable]);
    assert_exit(&run(("MOCK_LOST", "2")), exit::INCOMPLETE, "shard 3 of 4 is missing");
    assert_exit(&run(FAILING), exit::FAILED, "registry/handled-once");
    assert_eq!(history_verdicts(folder.path()), ["INCOMPLETE", "FAILED"]);
    let job = read_yaml(&folder.path().join("job.yaml"));
    assert_eq!(job["spec"]["template"]["spec"]["containers"][0]["image"].as_str(), Some("a/b@sha256:0"));
}

#[test]
fn kubernetes_derives_its_deadline_from_the_duration_and_requests_memory() {
    let folder = tempfile::tempdir().unwrap();
    let variables = [ENDLESS, ("IMAGE", "groundhog"), ("TIME", "1d"), ("MOCK_REJECT", "1")];
    run_recipe(folder.path(), &["kubernetes.sh", "."], &variables);
    let job = &read_yaml(&folder.path().join("job.yaml"))["spec"];
    // Twice the duration, so that a shard can resume once, plus an hour for scheduling.
    assert_eq!(job["activeDeadlineSeconds"].as_i64(), Some(2 * 86_400 + 3_600));
    let resources = &job["template"]["spec"]["containers"][0]["resources"];
    assert_eq!(resources["requests"]["memory"].as_str(), Some("6Gi"));
}

fn read_yaml(path: &Path) -> yaml_rust2::Yaml {
    yaml_rust2::YamlLoader::load_from_str(&fs::read_to_string(path).unwrap()).unwrap().remove(0)
}
