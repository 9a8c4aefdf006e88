//! Shrinks and saves the examples of findings. `minimal_cases.rs` does that for the new failures of new seeds.

use super::causes::Cause;
use super::failures::{ShrinkResult, case_name, replay_command};
use super::findings::Finding;
use super::{Results, State};
use crate::error::Result;
use crate::process::clock::Instant;
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::campaign::signals;
use crate::runner::shrinking::{Budget, Criterion, FirstRun, ShrunkPlan, shrink_from};
use crate::runner::simulate::{RunSettings, simulate};
use crate::runner::triage::{Bucket, Example, Judgement, Phase};
use groundhog_reports::write_files;
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};

/// The number of examples of a known finding that are shrunk and then compared again. A large plan can show a new
/// bug beside the known one.
const RECHECKED_EXAMPLES: usize = 3;

impl Results<'_> {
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
            // Save the progress. The final write reports any error.
            let _ = self.write(State::Running);
        }
    }

    /// Whether [`Self::shrink_causes`] or [`Self::shrink_findings`] has work.
    pub fn has_unshrunk_failure(&self) -> bool {
        let is_unshrunk = |cause: &Cause| self.other_results().minimal(cause).is_none();
        self.causes().iter().any(is_unshrunk) || self.next_to_shrink().is_some()
    }

    fn next_to_shrink(&self) -> Option<Bucket> {
        let causes = self.causes();
        let failing_runs = self.failing_runs();
        let new = Finding::new_ones(&causes, &failing_runs);
        let known = Finding::known_ones(&failing_runs);
        let without_seed = new.iter().filter(|finding| finding.causes.is_empty());
        let of_new = without_seed.filter_map(|finding| finding.buckets.first());
        let of_known = known.iter().flat_map(|finding| finding.buckets.iter().take(RECHECKED_EXAMPLES));
        of_new.chain(of_known).copied().find(|bucket| bucket.example.minimal.is_none()).cloned()
    }

    fn edit_example(&self, bucket: &Bucket, edit: impl FnOnce(&mut Example)) {
        let mut failing_runs = self.failing_runs();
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
        let excluded = if bucket.is_known { None } else { self.older.as_ref() };
        let rule = (!bucket.is_known && self.has_several_findings(bucket.invariant)).then_some(&bucket.rule);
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
        Ok(ShrinkResult::of(Ok(shrunk), &self.folder_with_prefix(&bucket.folder_prefix(), &plan)?))
    }

    /// Compares the minimal case of a known failure with the older build. Returns whether it is new.
    fn record_if_new(&self, minimal: &ShrunkPlan, bucket: &Bucket) -> Result<bool> {
        let plan = &minimal.shrunk.plan;
        let run_settings = RunSettings::default();
        let outcome = simulate(plan, &run_settings)?;
        let triage = self.triage(Phase::Shrinking);
        let judgement = Judgement::of(triage.older, plan, &outcome, run_settings.max_polls);
        let Some(judgement) = judgement.filter(Judgement::is_new) else { return Ok(false) };
        let folder = self.folder_with_prefix(Phase::Shrinking.folder_prefix(), plan)?;
        let path = write_plan(&folder, bucket.invariant, plan)?;
        triage.record(&judgement, plan, judgement.failure(replay_command(&path)));
        Ok(true)
    }

    /// Writes the plan of each finding that will be shown without a minimal case.
    pub(super) fn save_unshrunk_plans(&self) {
        let causes = self.causes();
        let failing_runs = self.failing_runs().clone();
        let new = Finding::new_ones(&causes, &failing_runs);
        for finding in new.into_iter().chain(Finding::known_ones(&failing_runs)) {
            if let Some(bucket) = finding.best_bucket()
                && finding.causes.is_empty()
                && !bucket.example.has_minimal_case()
                && let Ok(plan) = plan_of(&bucket.example)
            {
                let folder = self.folder_with_prefix(&bucket.folder_prefix(), &plan);
                let written = folder.and_then(|folder| write_plan(&folder, bucket.invariant, &plan));
                let path = self.other_results().write_errors.record(written);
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
