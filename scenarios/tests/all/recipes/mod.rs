//! Runs the scripts in `ci/` that schedule nightly runs, with the real command and the mock schedulers in
//! `mocks/`.
//!
//! Environment variables control the mocks:
//!
//! - `MOCK_SCENARIO` and the options in `MOCK_WORKLOAD` are what the nightly run executes, so that a test does not
//!   depend on the machine's speed.
//! - `MOCK_KNOWN` gives the executable of the last run that passed the injected bug too.
//! - `MOCK_LOST` has one digit for each task that never starts. Slurm counts from 1, Kubernetes from 0.
//! - `MOCK_TIME_LIMIT` makes Slurm send SIGTERM to every task.
//! - `MOCK_REJECT` makes Kubernetes reject the job.
//! - `MOCK_DELETE` makes Kubernetes send SIGTERM to every pod.

mod bisect;
mod five_nights;
mod github;

use crate::common::{
    TINY_SCENARIO, assert_exit, exit, history_verdicts, saved_verdict, single_spaced, stdout,
};
use regex_lite::Regex;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

// Each is the name and value of an environment variable.
const PASSING: (&str, &str) = ("MOCK_WORKLOAD", "--seeds 4");
const FAILING: (&str, &str) = ("MOCK_WORKLOAD", "--seeds 4 --bug no-registry");
const ENDLESS: (&str, &str) = ("MOCK_WORKLOAD", "");
const IMAGE: (&str, &str) = ("IMAGE", "groundhog");

fn recipe_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("ci").join(name)
}

/// A command that finds the mocks first on its path.
fn mocked_command(program: impl AsRef<OsStr>, folder: &Path) -> Command {
    let path =
        format!("{}/tests/all/recipes/mocks:{}", env!("CARGO_MANIFEST_DIR"), std::env::var("PATH").unwrap());
    let mut command = Command::new(program);
    command.current_dir(folder).env_clear().env("PATH", path).env("HOME", folder);
    command.envs([
        ("REAL_GROUNDHOG", env!("CARGO_BIN_EXE_groundhog")),
        ("MOCK_SCENARIO", TINY_SCENARIO),
        PASSING,
    ]);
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
#[ignore = "slow"]
fn each_script_compares_failures_with_the_executable_of_the_last_run_that_passed() {
    for script_and_arguments in [&["cron.sh", "."][..], &["slurm.sh"], &["kubernetes.sh", "."]] {
        let folder = tempfile::tempdir().unwrap();
        let accepted = ("ACCEPT", "registry/handled-once;registry/matches-model");
        let nights = [
            ("1", FAILING, ("ACCEPT", "")),
            ("2", PASSING, ("ACCEPT", "")),
            ("3", FAILING, accepted),
            ("4", FAILING, ("ACCEPT", "")),
        ];
        for (commit, workload, option) in nights {
            assert_eq!(folder.path().join("last-green/groundhog").exists(), commit > "2");
            let variables =
                [IMAGE, workload, option, ("COMMIT", commit), ("MOCK_KNOWN", "1"), ("SHARDS", "1")];
            run_recipe(folder.path(), script_and_arguments, &variables);
        }
        // The accepted bug is in every seed, so that night tests too little to become the last good one.
        assert_eq!(history_verdicts(folder.path()), ["FAILED", "PASSED", "INCOMPLETE", "FAILED"]);
    }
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
#[ignore = "slow"]
fn a_cluster_that_starts_no_shard_does_not_report_the_previous_verdict() {
    for (script_and_arguments, report, outage) in [
        (&["kubernetes.sh", "."][..], "merged", ("MOCK_LOST", "0123")),
        (&["kubernetes.sh", "."], "merged", ("MOCK_REJECT", "1")),
        (&["slurm.sh"], "out/merged", ("MOCK_LOST", "1234")),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let report = folder.path().join(report);
        assert_exit(
            &run_recipe(folder.path(), script_and_arguments, &[IMAGE]),
            exit::SUCCESS,
            "4 of 4 seeds",
        );
        assert_eq!(saved_verdict(&report).as_deref(), Some("PASSED"));
        assert_exit(
            &run_recipe(folder.path(), script_and_arguments, &[IMAGE, outage]),
            exit::ERROR,
            "none of the folders",
        );
        assert_eq!(saved_verdict(&report), None);
        assert_eq!(history_verdicts(folder.path()), ["PASSED"]);
    }
}

#[test]
#[ignore = "slow"]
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
fn kubernetes_derives_its_deadline_from_the_duration() {
    let folder = tempfile::tempdir().unwrap();
    let variables = [ENDLESS, IMAGE, ("TIME", "1d"), ("MOCK_REJECT", "1")];
    run_recipe(folder.path(), &["kubernetes.sh", "."], &variables);
    let job = &read_yaml(&folder.path().join("job.yaml"))["spec"];
    // Twice the duration, so that a shard can resume once, plus an hour for scheduling.
    assert_eq!(job["activeDeadlineSeconds"].as_i64(), Some(2 * 86_400 + 3_600));
}

#[test]
fn kubernetes_resumes_a_deleted_pod() {
    let folder = tempfile::tempdir().unwrap();
    let variables = [ENDLESS, IMAGE, ("MOCK_LOST", "123"), ("MOCK_DELETE", "1")];
    run_recipe(folder.path(), &["kubernetes.sh", "."], &variables);
    let log = fs::read_to_string(folder.path().join("pod-0.log")).unwrap();
    assert_eq!(log.matches("resuming an interrupted").count(), 2, "{log}");
}

/// A pod that is deleted and one that reaches a limit are both INCOMPLETE.
#[test]
fn kubernetes_does_not_replace_a_pod_that_reached_its_memory_limit() {
    let folder = tempfile::tempdir().unwrap();
    let variables = [ENDLESS, IMAGE, ("TIME", "1m"), ("MOCK_LOST", "123"), ("MEMORY", "4Mi")];
    run_recipe(folder.path(), &["kubernetes.sh", "."], &variables);
    let log = fs::read_to_string(folder.path().join("pod-0.log")).unwrap();
    assert!(single_spaced(&log).contains("the limit is 1,048,576"), "{log}");
    let calls = fs::read_to_string(folder.path().join("groundhog.arguments")).unwrap();
    assert_eq!(calls.matches("--shard").count(), 1, "{calls}");
}

/// The manual allows a quarter of the scheduler's limit, and asks for 600 MiB per job.
#[test]
fn a_shard_limits_its_jobs_and_memory_to_fit_the_request() {
    let pattern = Regex::new(r"--jobs (\d+) --max-memory (\d+)").unwrap();
    for (script_and_arguments, setting, expected) in [
        (&["slurm.sh"][..], ("SBATCH_MEM_PER_NODE", ""), ["4", "2560"]),
        (&["slurm.sh"], ("SBATCH_MEM_PER_NODE", "16G"), ["4", "4096"]),
        (&["kubernetes.sh", "."], ("JOBS", ""), ["4", "2560"]),
        (&["kubernetes.sh", "."], ("JOBS", "2"), ["2", "2560"]),
    ] {
        let folder = tempfile::tempdir().unwrap();
        run_recipe(folder.path(), script_and_arguments, &[IMAGE, setting, ("MOCK_LOST", "123")]);
        let calls = fs::read_to_string(folder.path().join("groundhog.arguments")).unwrap();
        let options = pattern.captures(&calls);
        assert_eq!(options.map(|options| options.extract().1), Some(expected), "{calls}");
    }
}

#[test]
fn the_history_records_the_commit_of_the_recipes_checkout_unless_one_is_given() {
    let checkout = tempfile::tempdir().unwrap();
    let script = "cp -R \"$0\" ci && git init -q && \
        git -c user.name=Test -c user.email=test@example.com commit -q --allow-empty -m Test && git rev-parse HEAD";
    let head = mocked_command("sh", checkout.path()).args(["-c", script]).arg(recipe_path("")).output();
    let head = assert_exit(&head.unwrap(), exit::SUCCESS, "");

    for (name, arguments) in [("cron.sh", &["."][..]), ("slurm.sh", &[]), ("kubernetes.sh", &["."])] {
        for (given, expected) in [("", head.trim()), ("v1 $x", "v1 $x")] {
            let folder = tempfile::tempdir().unwrap();
            let mut recipe = mocked_command(checkout.path().join("ci").join(name), folder.path());
            recipe.args(arguments).envs([IMAGE, ("COMMIT", given), ("MOCK_LOST", "123")]).output().unwrap();
            let history = fs::read_to_string(folder.path().join("history.jsonl")).unwrap();
            let entry: serde_json::Value = serde_json::from_str(&history).unwrap();
            assert_eq!(entry["commit"], expected, "{name}");
        }
    }
}

fn read_yaml(path: &Path) -> yaml_rust2::Yaml {
    yaml_rust2::YamlLoader::load_from_str(&fs::read_to_string(path).unwrap()).unwrap().remove(0)
}
