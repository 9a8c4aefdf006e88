//! Runs the nightly workflow `ci/github.yml` and the action that installs Groundhog on a mock of GitHub
//! Actions: `run` steps in a shell, and the cache and artifact actions as local copies.
//!
//! The workflow has a job `build`, a matrix job `shard`, and a job `night` that merges the shards and keeps
//! the history in the cache.

use super::{FAILING, PASSING, mocked_command, read_yaml, recipe_path};
use crate::common::{history_verdicts, stderr, stdout};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use yaml_rust2::Yaml;

const INSTALL_ACTION: &str = "./.github/actions/install";

/// What GitHub keeps between jobs. Caches and artifacts are paths on the runners of finished jobs.
struct MockGitHub {
    /// Holds the runners' folders and the log of compilations.
    folder: tempfile::TempDir,
    /// By key, oldest first. An entry cannot be replaced.
    caches: Vec<(String, PathBuf)>,
    /// By run number and name.
    artifacts: BTreeMap<(u32, String), PathBuf>,
}

/// The values that differ between executions of a job.
#[derive(Clone, Copy)]
struct JobContext {
    run: u32,
    attempt: u32,
    shard: i64,
    /// The environment variable, as name and value, that makes the nightly run pass or fail.
    workload: (&'static str, &'static str),
}

/// The state of one job.
struct Runner {
    context: JobContext,
    workspace: PathBuf,
    temp: PathBuf,
    /// Whether the last restore found its exact key.
    is_cache_hit: bool,
}

impl Runner {
    /// The text of a YAML value, with its `${{ ... }}` expressions replaced.
    fn expand(&self, value: &Yaml) -> String {
        let outputs = fs::read_to_string(self.temp.join("outputs")).unwrap_or_default();
        value
            .as_str()
            .unwrap_or_default()
            .replace("${{ github.run_number }}", &self.context.run.to_string())
            .replace("${{ github.run_id }}", &self.context.run.to_string())
            .replace("${{ github.run_attempt }}", &self.context.attempt.to_string())
            .replace("${{ matrix.shard }}", &self.context.shard.to_string())
            .replace("${{ runner.temp }}", self.temp.to_str().unwrap())
            .replace("${{ steps.sources.outputs.key }}", outputs.trim().trim_start_matches("key="))
    }

    /// Creates a stand-in for the sources, which change with each run.
    fn check_out(&self) {
        for folder in [INSTALL_ACTION, ".cargo", "engine", "reports", "scenarios", "sim"] {
            fs::create_dir_all(self.workspace.join(folder)).unwrap();
        }
        fs::write(self.workspace.join("Cargo.toml"), "").unwrap();
        fs::write(self.workspace.join("engine/lib.rs"), self.context.run.to_string()).unwrap();
    }
}

fn runs_after_failure(job_or_step: &Yaml) -> bool {
    job_or_step["if"].as_str() == Some("always()")
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-RT").args([from, to]).status().unwrap().success());
}

impl MockGitHub {
    fn new() -> Self {
        Self { folder: tempfile::tempdir().unwrap(), caches: Vec::new(), artifacts: BTreeMap::new() }
    }

    fn build_log(&self) -> PathBuf {
        self.folder.path().join("builds")
    }

    /// Returns whether every job succeeded.
    fn run_workflow(&mut self, context: JobContext) -> bool {
        let jobs = &read_yaml(&recipe_path("github.yml"))["jobs"];
        assert_eq!(jobs["shard"]["needs"].as_str(), Some("build"));
        assert!(self.run_job(&jobs["build"], context));
        let mut succeeded = true;
        for shard in jobs["shard"]["strategy"]["matrix"]["shard"].as_vec().unwrap() {
            succeeded &=
                self.run_job(&jobs["shard"], JobContext { shard: shard.as_i64().unwrap(), ..context });
        }
        if succeeded || runs_after_failure(&jobs["night"]) {
            succeeded &= self.run_job(&jobs["night"], context);
        }
        succeeded
    }

    /// Runs a job on a new runner. Returns whether it succeeded.
    fn run_job(&mut self, job: &Yaml, context: JobContext) -> bool {
        let new_folder = || tempfile::tempdir_in(&self.folder).unwrap().keep();
        let mut runner = Runner { context, workspace: new_folder(), temp: new_folder(), is_cache_hit: false };
        let succeeded = self.run_steps(&job["steps"], &mut runner);
        let added_path = fs::read_to_string(runner.temp.join("path")).unwrap();
        assert!(Path::new(added_path.trim()).join("groundhog").is_file());
        succeeded
    }

    /// Returns whether all steps succeeded.
    fn run_steps(&mut self, steps: &Yaml, runner: &mut Runner) -> bool {
        let mut succeeded = true;
        for step in steps.as_vec().unwrap() {
            let is_due = match step["if"].as_str() {
                None => succeeded,
                Some("always()") => true,
                Some("inputs.accept") => false,
                // That step changes a setting of the kernel, which belongs to whoever runs the tests.
                Some("runner.environment == 'github-hosted' && !job.container.id") => false,
                Some("steps.cache.outputs.cache-hit != 'true'") => succeeded && !runner.is_cache_hit,
                Some(other) => panic!("no mock for {other}"),
            };
            if !is_due {
                continue;
            }
            match step["uses"].as_str() {
                Some(INSTALL_ACTION) => {
                    let action = read_yaml(&recipe_path("../..").join(INSTALL_ACTION).join("action.yml"));
                    succeeded &= self.run_steps(&action["runs"]["steps"], runner);
                }
                Some(action) => self.run_action(action, &step["with"], runner),
                None => succeeded &= self.run_script(&runner.expand(&step["run"]), runner),
            }
        }
        succeeded
    }

    fn run_script(&self, script: &str, runner: &Runner) -> bool {
        let output = mocked_command("bash", &runner.workspace)
            .args(["-eo", "pipefail", "-c", script])
            .envs([runner.context.workload])
            .env("MOCK_BUILD_LOG", self.build_log())
            .env("RUNNER_TEMP", &runner.temp)
            .env("GITHUB_ACTION_PATH", runner.workspace.join(INSTALL_ACTION))
            .env("GITHUB_OUTPUT", runner.temp.join("outputs"))
            .env("GITHUB_PATH", runner.temp.join("path"))
            .output()
            .unwrap();
        println!("$ {script}\n{}{}", stdout(&output), stderr(&output));
        output.status.success()
    }

    fn run_action(&mut self, action: &str, inputs: &Yaml, runner: &mut Runner) {
        let input = |name: &str| runner.expand(&inputs[name]);
        let path = runner.workspace.join(input("path"));
        match action.split_once('@').unwrap().0 {
            "actions/checkout" => runner.check_out(),
            "actions/cache/restore" => {
                let prefix = input(if inputs["restore-keys"].is_badvalue() { "key" } else { "restore-keys" });
                let newest_match = self.caches.iter().rfind(|(key, _)| key.starts_with(&prefix));
                runner.is_cache_hit = newest_match.is_some_and(|(key, _)| *key == input("key"));
                if let Some((_, saved)) = newest_match {
                    copy(saved, &path);
                }
            }
            "actions/cache/save" => {
                if self.caches.iter().all(|(key, _)| *key != input("key")) {
                    self.caches.push((input("key"), path));
                }
            }
            "actions/upload-artifact" => {
                assert!(path.exists(), "nothing to upload at {}", path.display());
                let replaced = self.artifacts.insert((runner.context.run, input("name")), path);
                assert!(replaced.is_none() || inputs["overwrite"].as_bool() == Some(true));
            }
            "actions/download-artifact" => {
                assert_eq!(
                    inputs["merge-multiple"].as_bool(),
                    Some(true),
                    "no mock for a folder per artifact"
                );
                for ((run, name), saved) in &self.artifacts {
                    if *run == runner.context.run && name.starts_with(input("pattern").trim_end_matches('*'))
                    {
                        copy(saved, &path);
                    }
                }
            }
            other => panic!("no mock for {other}"),
        }
    }
}

#[test]
#[ignore = "slow"]
fn each_revision_is_compiled_once_and_the_history_keeps_failing_runs_and_reruns() {
    let mut github = MockGitHub::new();
    // Run 1 fails and is rerun, and run 2 follows.
    for (run, attempt, workload) in [(1, 1, FAILING), (1, 2, PASSING), (2, 1, PASSING)] {
        let succeeded = github.run_workflow(JobContext { run, attempt, shard: 0, workload });
        assert_eq!(succeeded, workload == PASSING);
        let compilations = fs::read_to_string(github.build_log()).unwrap().lines().count();
        assert_eq!(compilations, run as usize);
    }
    let (_, newest) = github.caches.last().unwrap();
    assert_eq!(history_verdicts(newest.parent().unwrap()), ["FAILED", "PASSED", "PASSED"]);
    let kept = github.caches.iter().filter_map(|(key, _)| key.strip_prefix("last-green-"));
    assert_eq!(Vec::from_iter(kept), ["1-2", "2-1"]);
    // Only the shards of run 2 had an executable to compare with.
    let runners = fs::read_dir(github.folder.path()).unwrap().flatten();
    let calls =
        runners.filter_map(|runner| fs::read_to_string(runner.path().join("groundhog.arguments")).ok());
    assert_eq!(calls.filter(|calls| calls.contains("--with last-green/groundhog")).count(), 2);
}
