//! Adds the saved state of another process to the current results, to resume a nightly run or to merge its
//! shards.

use super::Results;
use super::failures::ShrinkResult;
use super::finding_cases::plan_of;
use super::saved::{MinimalCases, Saved};
use crate::error::Result;
use crate::error::error_with_path;
use crate::process::invocation::quote;
use crate::runner::explanation::Explanation;
use crate::runner::simulate::RunSettings;
use crate::runner::triage::{FailingRuns, Phase};
use groundhog_reports::input::read_text;
use groundhog_reports::{Exit, Failure, Part, write_files};
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};

impl Results<'_> {
    /// Resumes from the state that was saved in `folder`.
    ///
    /// A part with fewer passed checks than its total may only have run out of time. So if any part is
    /// incomplete or has failed, all parts and their failures are discarded, and the resumed run repeats
    /// those phases. The results of the seeds are always kept.
    pub fn resume(&self, mut saved: Saved, folder: &Path) {
        let passed_fully = |part: &Part| part.passed >= part.of && part.verdict == Exit::Passed;
        if !saved.parts.iter().all(passed_fully) {
            saved.parts.clear();
            saved.failures.clear();
        }
        // Any other phase that has a failing run is repeated, and would count it twice.
        if let Some(failing_runs) = &mut saved.failing_runs {
            let continued = [Phase::NewSeeds, Phase::RandomSettings, Phase::Shrinking, Phase::CaseSweeps];
            failing_runs.buckets.retain(|bucket| continued.contains(&bucket.phase));
        }
        let saved_run_time = saved.ran;
        // Marking it as over keeps it from being reported as a killed shard.
        self.add_saved(Saved { is_over: true, ..saved }, folder);
        // `add_saved` has set `run_time` to a final value, which suits a merge. This run continues, so clear
        // it. The run time is then the saved time plus the time since this process started.
        let mut other_results = self.other_results();
        other_results.run_time = None;
        other_results.run_time_before_resume = saved_run_time;
    }

    /// Adds what another process saved in `folder`.
    pub fn add_saved(&self, mut saved: Saved, folder: &Path) {
        self.add_failing_runs(saved.take_failing_runs(), folder);
        self.delivery_tally().merge(saved.deliveries);
        self.tally()
            .by_target
            .iter_mut()
            .zip(saved.by_target)
            .for_each(|(target_results, other)| target_results.add(other));
        let mut other_results = self.other_results();
        // Shards run in parallel, so the whole run takes as long as the slowest.
        other_results.run_time = other_results.run_time.max(Some(saved.ran));
        for part in saved.parts {
            add_to_same_phase(&mut other_results.parts, part);
        }
        other_results.add_failures(saved.failures);
        other_results.detected_after.extend(saved.detected_after);
        other_results.trend_metrics.extend(saved.trend_metrics);
        other_results.times.merge(saved.times);
        other_results.random.merge(saved.random);
        other_results.backlog.merge(saved.backlog);
        // The slowest shard decides, so that no turn is left out.
        other_results.next_sweep_turn =
            other_results.next_sweep_turn.into_iter().chain(saved.next_sweep_turn).min();
        drop(other_results);
        if !saved.is_over {
            let shards = saved.shard_set.shards.iter().map(|number| (*number, folder.to_owned()));
            self.add_unfinished(shards, saved.shard_set.shard_count, "was killed");
        }
        self.add_minimal_cases(saved.minimal, folder);
    }

    fn add_failing_runs(&self, mut saved: FailingRuns, folder: &Path) {
        for bucket in &mut saved.buckets {
            let is_kept = self.failing_runs().would_keep_example_of(bucket);
            if is_kept
                && let Ok(plan) = plan_of(&bucket.example)
                && let Some(case) = bucket.example.minimal.take()
            {
                let destination = (bucket.folder_prefix(), &plan);
                let imported = self.import_case(case, destination, bucket.invariant, folder);
                // If the file is gone, the saved plan is shrunk again or written instead.
                if !matches!(imported, ShrinkResult::Case { path: None, .. }) {
                    bucket.example.minimal = Some(imported);
                }
            }
        }
        self.failing_runs().merge(saved);
    }

    /// Adds the minimal cases that another process saved in `folder`.
    fn add_minimal_cases(&self, cases: MinimalCases, folder: &Path) {
        for (key, (target, seed, saved_case)) in cases {
            // Keep the case with the lowest target and seed, which an unsharded run would have shrunk.
            let existing = self.other_results().minimal.get(&key).map(|(target, seed, _)| (*target, *seed));
            if existing.is_none_or(|existing| (target, seed) < existing) {
                let plan = self.targets[target].plan(seed, self.bugs);
                let (_, preserved_invariant) = key;
                let imported_case =
                    self.import_case(saved_case, (String::new(), &plan), preserved_invariant, folder);
                self.other_results().minimal.insert(key, (target, seed, imported_case));
            }
        }
    }

    /// Reports a shard folder that cannot be read.
    pub fn add_unreadable(&self, error: String) {
        self.other_results().add_failures(vec![Failure::new(Exit::Wrong, "files", error)]);
    }

    /// Reports missing or incomplete shards, each with the command that repeats it into its folder.
    pub fn add_unfinished(&self, shards: impl Iterator<Item = (u32, PathBuf)>, shard_count: u32, why: &str) {
        // `--shard` must come before the arguments that name an external program, which end the command line.
        let program = self.shard_set.as_ref().map_or("", |shard_set| &shard_set.program);
        let options = self.repeat_all_command.strip_suffix(program).unwrap_or(&self.repeat_all_command);
        let failure = |(number, folder): (u32, PathBuf)| {
            let description = format!("shard {number} of {shard_count} {why}");
            let out = quote(&folder.to_string_lossy());
            let repeat = format!("{options} --out {out} --shard {number}/{shard_count}{program}");
            Failure::new(Exit::Incomplete, "night", description).repeat(repeat)
        };
        self.other_results().add_failures(shards.map(failure).collect());
    }

    /// Copies a minimal case from a shard's folder to this output folder, and rebuilds its explanation, which
    /// is not saved. `destination` is the prefix and the original plan that name its new folder.
    fn import_case(
        &self,
        minimal: ShrinkResult,
        destination: (String, &Plan),
        invariant: &str,
        shard_folder: &Path,
    ) -> ShrinkResult {
        let ShrinkResult::Case { words: summary, violation, path: Some(path), .. } = minimal else {
            return minimal;
        };
        let (path, explanation, copy_note) = match self.copy_case(&path, shard_folder, destination, invariant)
        {
            Ok((path, explanation)) => (Some(path), explanation.map(Box::new), String::new()),
            Err(error) => (None, None, format!(", not copied: {error}")),
        };
        ShrinkResult::Case { words: summary + &copy_note, violation, path, explanation }
    }

    /// Copies the files of the minimal case that a shard saved at `saved_path`. Returns the new path of its
    /// plan, and its explanation.
    fn copy_case(
        &self,
        saved_path: &Path,
        shard_folder: &Path,
        (prefix, original_plan): (String, &Plan),
        invariant: &str,
    ) -> Result<(PathBuf, Option<Explanation>)> {
        // The shard's folder may have moved, so only the last two components of the saved path are used.
        let case_folder =
            shard_folder.join(saved_path.parent().and_then(Path::file_name).unwrap_or_default());
        let plan_name = Path::new(saved_path.file_name().unwrap_or_default());
        let description_name = plan_name.with_extension("txt");
        let mut files = Vec::new();
        for name in [plan_name, description_name.as_path()] {
            let file = case_folder.join(name);
            files.push((name.display().to_string(), read_text(&file).map_err(error_with_path(&file))?));
        }
        let (_, plan_json) = &files[0];
        let minimal_plan = Plan::from_json(plan_json)?;
        // The first use of a plan's output folder archives the files that are already in it.
        // Those can be the files being copied, so they had to be read first.
        let output_folder = self.folder_with_prefix(&prefix, original_plan)?;
        // The paths are returned in the order of `files`, so the plan's is the first.
        let plan_path = write_files(&output_folder, &files)?.swap_remove(0);
        Ok((plan_path, Explanation::best_effort(&minimal_plan, invariant, &RunSettings::default())))
    }
}

/// Adds the counts of `part` to the part with the same name (`what`), or appends it if there is none.
fn add_to_same_phase(parts: &mut Vec<Part>, part: Part) {
    let Some(existing) = parts.iter_mut().find(|existing| existing.what == part.what) else {
        parts.push(part);
        return;
    };
    existing.passed += part.passed;
    existing.of += part.of;
    existing.verdict = existing.verdict.max(part.verdict);
}
