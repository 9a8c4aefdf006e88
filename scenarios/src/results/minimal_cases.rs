//! Shrinks one failing run of each cause or finding to a minimal case, and saves it.

use super::causes::Cause;
use super::findings::Finding;
use super::folders::OutputFolders;
use super::seeds::SeedResults;
use super::violations::Violations;
use crate::error::Result;
use crate::process::clock::Instant;
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::campaign::signals;
use crate::runner::failures::{ShrinkResult, case_name, replay_command};
use crate::runner::rule::Rule;
use crate::runner::shrinking::{Budget, Criterion, FirstRun, ShrunkPlan, shrink_from};
use crate::runner::simulate::{RunSettings, simulate};
use crate::runner::triage::{Bucket, Example, Judgement, Phase};
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};

/// The number of examples of a known finding that are shrunk and then compared again. A large plan can show a new
/// bug beside the known one.
const RECHECKED_EXAMPLES: usize = 3;

/// The maximum number of causes to shrink if there is no deadline.
const MAX_SHRUNK: usize = 5;

pub struct Shrinker<'r> {
    pub(super) seeds: &'r SeedResults<'r>,
    pub(super) violations: &'r Violations,
    pub(super) folders: &'r OutputFolders<'r>,
    /// Called after each minimal case, in case the command is killed.
    pub(super) save_progress: Box<dyn Fn() + 'r>,
}

impl Shrinker<'_> {
    /// Shrinks and saves one run of each cause that has no minimal case yet, until `deadline`.
    pub fn shrink_causes(
        &self,
        deadline: Option<Instant>,
        budget: &Budget,
        on_forced_exit: OnForcedExit<'_>,
    ) {
        // Start with the most severe, because there may not be time for all.
        for cause in self.seeds.causes().iter().rev() {
            // Each cause may use half of the remaining time, so that later ones get some too.
            let available_time = match deadline {
                Some(deadline) => deadline.saturating_duration_since(Instant::now()) / 2,
                None => budget.time,
            };
            let shrunk_causes = self.violations.examined().minimal.len();
            let is_shrunk = self.violations.examined().minimal.contains_key(&cause.key());
            if is_shrunk || available_time.is_zero() || signals::is_interrupted() {
                continue;
            }
            let plan = self.seeds.plan(cause);
            let first_run = self.first_run(cause);
            let has_reached_limit = deadline.is_none() && shrunk_causes >= MAX_SHRUNK;
            let minimal = match self.folders.folder(&plan) {
                _ if has_reached_limit => {
                    ShrinkResult::No(format!("at most {MAX_SHRUNK} causes are shrunk per command"))
                }
                Err(error) => ShrinkResult::No(error.to_string()),
                Ok(folder) => {
                    let budget = Budget { time: budget.time.min(available_time), ..*budget };
                    let rule = self
                        .violations
                        .has_several_findings(&self.seeds.causes(), cause.invariant)
                        .then(|| Rule::of(&cause.violation));
                    let shrunk = shrink_from(
                        &plan,
                        cause.invariant,
                        first_run,
                        Criterion::Violation {
                            rule: rule.as_ref(),
                            excluded: self.violations.older_with(&plan),
                        },
                        &budget,
                        on_forced_exit,
                    );
                    ShrinkResult::of(shrunk, &folder)
                }
            };
            self.violations.examined().minimal.insert(cause.key(), (cause.target, cause.seed, minimal));
            (self.save_progress)();
        }
    }

    /// What is known about the original run of `cause`. Its fingerprint is known only if the command had a
    /// single run. Only an external program has a recording.
    fn first_run(&self, cause: &Cause) -> FirstRun {
        let fingerprint = self.seeds.tally().single_run.as_ref().map(|(_, outcome)| outcome.fingerprint);
        FirstRun { fingerprint, recording: self.seeds.recording(cause) }
    }

    /// Shrinks the examples that need it, the new ones first, until `deadline`.
    pub fn shrink_findings(&self, deadline: Instant, budget: &Budget, on_forced_exit: OnForcedExit<'_>) {
        while let Some(bucket) = self.next_to_shrink() {
            // Each may use half of the remaining time, so that later work gets some too.
            let available_time = deadline.saturating_duration_since(Instant::now()) / 2;
            if available_time.is_zero() || signals::is_interrupted() {
                return;
            }
            let budget = Budget { time: budget.time.min(available_time), ..*budget };
            let minimal = self
                .shrink_example(&bucket, &budget, on_forced_exit)
                .unwrap_or_else(|error| ShrinkResult::No(error.to_string()));
            self.edit_example(&bucket, |example| example.minimal = Some(minimal));
            (self.save_progress)();
        }
    }

    /// Whether [`Self::shrink_causes`] or [`Self::shrink_findings`] has work.
    pub fn has_unshrunk_failure(&self) -> bool {
        let is_unshrunk = |cause: &Cause| self.violations.examined().minimal(cause).is_none();
        self.seeds.causes().iter().any(is_unshrunk) || self.next_to_shrink().is_some()
    }

    fn next_to_shrink(&self) -> Option<Bucket> {
        let causes = self.seeds.causes();
        let failing_runs = self.violations.failing_runs();
        let new = Finding::new_ones(&causes, &failing_runs);
        let known = Finding::known_ones(&failing_runs);
        let without_seed = new.iter().filter(|finding| finding.causes.is_empty());
        let of_new = without_seed.filter_map(|finding| finding.buckets.first());
        let of_known = known.iter().flat_map(|finding| finding.buckets.iter().take(RECHECKED_EXAMPLES));
        of_new.chain(of_known).copied().find(|bucket| bucket.example.minimal.is_none()).cloned()
    }

    fn edit_example(&self, bucket: &Bucket, edit: impl FnOnce(&mut Example)) {
        let mut failing_runs = self.violations.failing_runs();
        let stored = failing_runs.buckets.iter_mut().find(|stored| stored.key() == bucket.key());
        edit(&mut stored.expect("buckets are never removed").example);
    }

    fn shrink_example(
        &self,
        bucket: &Bucket,
        budget: &Budget,
        on_forced_exit: OnForcedExit<'_>,
    ) -> Result<ShrinkResult> {
        let plan = plan_of(&bucket.example)?;
        let excluded = if bucket.is_known { None } else { self.violations.older_with(&plan) };
        let rule = (!bucket.is_known
            && self.violations.has_several_findings(&self.seeds.causes(), bucket.invariant))
        .then_some(&bucket.rule);
        let first_run = FirstRun { fingerprint: None, recording: None };
        let shrunk = shrink_from(
            &plan,
            bucket.invariant,
            first_run,
            Criterion::Violation { rule, excluded },
            budget,
            on_forced_exit,
        )?;
        if bucket.is_known && self.record_if_new(&shrunk, bucket)? {
            return Ok(ShrinkResult::No("shrinking it led to a new failure".to_owned()));
        }
        Ok(ShrinkResult::of(Ok(shrunk), &self.folders.folder_with_prefix(&bucket.folder_prefix(), &plan)?))
    }

    /// Compares the minimal case of a known failure with the older build. Returns whether it is new.
    fn record_if_new(&self, minimal: &ShrunkPlan, bucket: &Bucket) -> Result<bool> {
        let plan = &minimal.shrunk.plan;
        let run_settings = RunSettings::default();
        let outcome = simulate(plan, &run_settings)?;
        let triage = self.violations.triage(Phase::Shrinking);
        let judgement = Judgement::of(triage.older, plan, &outcome, run_settings.max_polls);
        let Some(judgement) = judgement.filter(Judgement::is_new) else { return Ok(false) };
        let folder = self.folders.folder_with_prefix(Phase::Shrinking.folder_prefix(), plan)?;
        let path = write_plan(&folder, bucket.invariant, plan)?;
        triage.record(&judgement, plan, judgement.failure(replay_command(&path)));
        Ok(true)
    }

    /// Writes the plan of each finding that will be shown without a minimal case.
    pub(super) fn save_unshrunk_plans(&self) {
        let causes = self.seeds.causes();
        let failing_runs = self.violations.failing_runs().clone();
        let new = Finding::new_ones(&causes, &failing_runs);
        for finding in new.into_iter().chain(Finding::known_ones(&failing_runs)) {
            if let Some(bucket) = finding.best_bucket()
                && finding.causes.is_empty()
                && !bucket.example.has_minimal_case()
                && let Ok(plan) = plan_of(&bucket.example)
            {
                let folder = self.folders.folder_with_prefix(&bucket.folder_prefix(), &plan);
                let written = folder.and_then(|folder| write_plan(&folder, bucket.invariant, &plan));
                let path = self.folders.record(written);
                self.edit_example(bucket, |example| example.plan_path = path);
            }
        }
    }
}

pub(super) fn plan_of(example: &Example) -> Result<Plan> {
    Ok(Plan::from_json(example.plan.as_deref().ok_or("an earlier release has not saved the plan")?)?)
}

fn write_plan(folder: &Path, invariant: &str, plan: &Plan) -> Result<PathBuf> {
    let name = format!("{}-plan.json", case_name(invariant));
    Ok(write_files(folder, &[(name, plan.to_json())])?.swap_remove(0))
}
