//! Runs the nightly workflow `ci/github.yml` on a mock of GitHub Actions: `run` steps in a shell, and the
//! cache and artifact actions as local copies.
//!
//! The workflow has a matrix job `shard`, and a job `night` that merges the shards and keeps the history in
//! the cache.

use super::{FAILING, PASSING, mocked_command, read_yaml, recipe_path};
use crate::common::{history_verdicts, stderr, stdout};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use yaml_rust2::Yaml;

/// What GitHub keeps between jobs. Caches and artifacts are paths in the workspaces of finished jobs.
#[derive(Default)]
struct MockGitHub {
    /// Kept so that those paths stay valid.
    workspaces: Vec<tempfile::TempDir>,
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

impl JobContext {
    /// The text of a YAML value, with its `${{ ... }}` expressions replaced.
    fn expand(self, value: &Yaml) -> String {
        value
            .as_str()
            .unwrap_or_default()
            .replace("${{ github.run_number }}", &self.run.to_string())
            .replace("${{ github.run_id }}", &self.run.to_string())
            .replace("${{ github.run_attempt }}", &self.attempt.to_string())
            .replace("${{ matrix.shard }}", &self.shard.to_string())
    }
}

fn runs_after_failure(job_or_step: &Yaml) -> bool {
    job_or_step["if"].as_str() == Some("always()")
}

impl MockGitHub {
    /// Returns whether every job succeeded.
    fn run_workflow(&mut self, context: JobContext) -> bool {
        let jobs = &read_yaml(&recipe_path("github.yml"))["jobs"];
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

    /// Runs a job's steps in a new workspace. Returns whether all succeeded.
    fn run_job(&mut self, job: &Yaml, context: JobContext) -> bool {
        let workspace = tempfile::tempdir().unwrap();
        let mut succeeded = true;
        for step in job["steps"].as_vec().unwrap() {
            if !succeeded && !runs_after_failure(step) {
                continue;
            }
            if let Some(action) = step["uses"].as_str() {
                self.run_action(action, &step["with"], workspace.path(), context);
                continue;
            }
            let script = context.expand(&step["run"]);
            let output = mocked_command("bash", workspace.path())
                .args(["-ec", &script])
                .envs([context.workload])
                .output()
                .unwrap();
            println!("$ {script}\n{}{}", stdout(&output), stderr(&output));
            succeeded &= output.status.success();
        }
        self.workspaces.push(workspace);
        succeeded
    }

    fn run_action(&mut self, action: &str, inputs: &Yaml, workspace: &Path, context: JobContext) {
        let input = |name: &str| context.expand(&inputs[name]);
        let path = workspace.join(input("path"));
        match action.split_once('@').unwrap().0 {
            "actions/checkout" => {}
            "actions/cache/restore" => {
                let newest_match =
                    self.caches.iter().rfind(|(key, _)| key.starts_with(&input("restore-keys")));
                if let Some((_, saved)) = newest_match {
                    fs::copy(saved, path).unwrap();
                }
            }
            "actions/cache/save" => {
                if self.caches.iter().all(|(key, _)| *key != input("key")) {
                    self.caches.push((input("key"), path));
                }
            }
            "actions/upload-artifact" => {
                assert!(path.exists(), "nothing to upload at {}", path.display());
                let replaced = self.artifacts.insert((context.run, input("name")), path);
                assert!(replaced.is_none() || inputs["overwrite"].as_bool() == Some(true));
            }
            "actions/download-artifact" => {
                for ((run, name), saved) in &self.artifacts {
                    if *run == context.run && name.starts_with(input("pattern").trim_end_matches('*')) {
                        let copied = Command::new("cp").arg("-R").arg(saved.join(".")).arg(&path).status();
                        assert!(copied.unwrap().success());
                    }
                }
            }
            other => panic!("no mock for {other}"),
        }
    }
}

#[test]
fn the_history_keeps_failing_runs_and_reruns() {
    let mut github = MockGitHub::default();
    // Run 1 fails and is rerun, and run 2 follows.
    for (run, attempt, workload) in [(1, 1, FAILING), (1, 2, PASSING), (2, 1, PASSING)] {
        let succeeded = github.run_workflow(JobContext { run, attempt, shard: 0, workload });
        assert_eq!(succeeded, workload == PASSING);
    }
    let (_, newest) = github.caches.last().unwrap();
    assert_eq!(history_verdicts(newest.parent().unwrap()), ["FAILED", "PASSED", "PASSED"]);
}
