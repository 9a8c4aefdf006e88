//! Runs the GitHub workflow: `run` steps in a shell, and the cache and artifact actions as local copies.

use super::{FAILING, PASSING, mocked, read_yaml, recipe_path};
use crate::common::{err, history_verdicts, out};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use yaml_rust2::Yaml;

/// What GitHub keeps between jobs. Each value is a path in the workspace of a finished job.
#[derive(Default)]
struct MockGitHub {
    workspaces: Vec<tempfile::TempDir>,
    /// By key, oldest first. An entry cannot be replaced.
    caches: Vec<(String, PathBuf)>,
    /// By run number and name.
    artifacts: BTreeMap<(u32, String), PathBuf>,
}

#[derive(Clone, Copy)]
struct JobContext {
    run: u32,
    attempt: u32,
    shard: i64,
    workload: (&'static str, &'static str),
}

impl JobContext {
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
            let output = mocked("bash", workspace.path())
                .args(["-ec", &script])
                .envs([context.workload])
                .output()
                .unwrap();
            println!("$ {script}\n{}{}", out(&output), err(&output));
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
                if let Some((_, saved)) =
                    self.caches.iter().rfind(|(key, _)| key.starts_with(&input("restore-keys")))
                {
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
                        assert!(
                            Command::new("cp")
                                .arg("-R")
                                .arg(saved.join("."))
                                .arg(&path)
                                .status()
                                .unwrap()
                                .success()
                        );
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
    for (run, attempt, workload) in [(1, 1, FAILING), (1, 2, PASSING), (2, 1, PASSING)] {
        assert_eq!(github.run_workflow(JobContext { run, attempt, shard: 0, workload }), workload == PASSING);
    }
    let (_, newest) = github.caches.last().unwrap();
    assert_eq!(history_verdicts(newest.parent().unwrap()), ["FAILED", "PASSED", "PASSED"]);
}
