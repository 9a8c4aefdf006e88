//! Writes interim and final results to the output folder, and prints the final ones.
//!
//! Interim writes keep the folder useful if the command is killed. They happen for each new cause, and
//! otherwise at limited intervals. The final write makes sure that no file claims a better verdict than the
//! exit code.

use super::report::ReportContents;
use super::{LastWrite, Results, State};
use crate::error::Result;
use crate::input::targets::Target;
use crate::process::clock::Instant;
use crate::process::print::{github, text};
use crate::runner::campaign::monitor::{Monitor, Reason};
use crate::runner::exit::print_known_failures;
use crate::runner::exit::{folder_timestamp, print_with_featured_diagram};
use crate::runner::file_names::stem_among;
use groundhog_reports::{Additions, Exit, PLAN, Report, RunFolder, exit, write_files, write_with};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The interval between summary writes if only the number of failing seeds has changed.
const SUMMARY_INTERVAL: Duration = Duration::from_secs(5);

/// The checkpoint interval of a nightly run.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(10);

/// A write holds up the workers, and takes longer as the results grow. So the interval grows with it, up to a limit.
const INTERVAL_PER_COST: u32 = 30;
const MAX_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(60);

/// The index of the scenario or plan, in a command with a single run.
const ONLY_TARGET: usize = 0;

impl Results<'_> {
    /// Whether failures are written to disk. They are, unless the command only reruns a minimal case and has
    /// no output folder.
    pub(super) fn writes_failures(&self) -> bool {
        self.out.is_some() || self.minimal_case_invariant().is_none()
    }

    /// Returns the folder for the files of the run of `plan`. A single run uses the output folder itself. Any
    /// other run gets its own folder, which is locked at its first use.
    pub(super) fn folder(&self, plan: &Plan) -> Result<PathBuf> {
        self.folder_with_prefix("", plan)
    }

    /// Like [`Self::folder`], for a run that could have the scenario and seed of another.
    pub(super) fn folder_with_prefix(&self, prefix: &str, plan: &Plan) -> Result<PathBuf> {
        let parent = match &self.out {
            Some(folder) if self.is_single_run => return Ok(folder.path().to_owned()),
            Some(folder) => folder.path(),
            None => Path::new("out"),
        };
        let stem = stem_among(&plan.scenario, self.targets.iter().map(Target::scenario_name));
        let path = parent.join(format!("{prefix}{stem}-{}", plan.seed));
        let locked_folders = &mut self.other_results().locked_folders;
        if !locked_folders.contains_key(&path) {
            locked_folders.insert(path.clone(), RunFolder::begin(&path, &folder_timestamp(), None)?);
        }
        Ok(path)
    }

    /// Writes the plans of new causes and an interim summary. Write errors are left for the final write to
    /// report.
    pub fn write_so_far(&self) {
        if !self.writes_failures() {
            return;
        }
        let causes = self.causes();
        let failed_seeds = self.tally().failed_runs();
        let mut other_results = self.other_results();
        let last_write = other_results.last_write;
        let is_due = self.is_interim_write_due(last_write, failed_seeds);
        let written_cause_count = last_write.causes;
        let have_causes_changed = causes.len() != written_cause_count;
        if !have_causes_changed && !is_due {
            return;
        }
        let began = Instant::now();
        other_results.last_write =
            LastWrite { causes: causes.len(), failed_seeds, at: Some(began), ..last_write };
        drop(other_results);
        for plan in causes.iter().map(|cause| self.plan(cause)) {
            if let Ok(folder) = self.folder(&plan)
                && !folder.join(PLAN).exists()
            {
                let _ = write_files(&folder, &[(PLAN.to_owned(), plan.to_json())]);
                self.other_results().interim_folders.insert(folder);
            }
        }
        let _ = self.write(State::Running);
        self.other_results().last_write.cost = began.elapsed();
    }

    /// Removes the plan of each run that showed a cause only until an earlier seed had finished. Which runs those
    /// are depends on timing.
    fn remove_displaced_plans(&self) {
        let interim_folders = std::mem::take(&mut self.other_results().interim_folders);
        if interim_folders.is_empty() {
            return;
        }
        let current =
            Vec::from_iter(self.causes().iter().filter_map(|cause| self.folder(&self.plan(cause)).ok()));
        let mut other_results = self.other_results();
        for folder in interim_folders {
            // The other file is the marker. Any further one has been written for another purpose.
            let has_only_plan = std::fs::read_dir(&folder).is_ok_and(|files| files.count() == 2);
            if has_only_plan
                && !current.contains(&folder)
                && other_results.locked_folders.remove(&folder).is_some()
            {
                let _ = std::fs::remove_dir_all(folder);
            }
        }
    }

    /// Whether enough time has passed since `last_write` to report more failing seeds, or to save the state
    /// of a nightly run.
    fn is_interim_write_due(&self, last_write: LastWrite, failed_seeds: u64) -> bool {
        let Some(written_at) = last_write.at else { return true };
        let has_new_failures = failed_seeds > last_write.failed_seeds;
        let is_summary_due = has_new_failures && written_at.elapsed() >= SUMMARY_INTERVAL;
        let interval =
            (last_write.cost * INTERVAL_PER_COST).clamp(CHECKPOINT_INTERVAL, MAX_CHECKPOINT_INTERVAL);
        let is_checkpoint_due = self.is_nightly() && written_at.elapsed() >= interval;
        is_summary_due || is_checkpoint_due
    }

    /// Writes the output folder, if there is one, and returns the path of the HTML report.
    pub(super) fn write(&self, state: State<'_>) -> Result<Option<PathBuf>> {
        let Some(folder) = &self.out else { return Ok(None) };
        let is_running = matches!(state, State::Running);
        // After `finish_early`, workers may still be running. They must not overwrite the final report.
        let mut is_final_written =
            self.is_final_written.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if is_running && *is_final_written {
            return Ok(None);
        }
        *is_final_written = !is_running;
        let contents = self.contents(state);
        let report = self.report(&contents);
        // An interim report must not look like a finished one if the command is killed.
        let exit = if is_running { Exit::Incomplete } else { report.exit };
        self.write_random_settings_tally(folder.path())?;
        self.write_plans_that_deliver_less(folder.path())?;
        let timelines = self.other_results().timelines();
        let nights = self.nights_for_report(&contents);
        let requirements = self.requirement_results();
        let shrunk_invariants = self.shrunk_invariants();
        let mut additions = Additions::default();
        let (scenario_times, part_times) = self.measured_times(&contents);
        additions.scenario_times = &scenario_times;
        additions.part_times = &part_times;
        let details = self.describe_jobs();
        additions.details = &details;
        additions.shrunk_invariants = &shrunk_invariants;
        additions.timelines = &timelines;
        additions.nights = &nights;
        additions.requirements = &requirements;
        additions.known = &contents.known;
        let path = write_with(folder.path(), &Report { exit, ..report }, &additions, is_running)?;
        // Save the checkpoint, from which a nightly run can be resumed or merged.
        self.save(folder.path(), state)?;
        Ok(Some(path))
    }

    /// Writes and prints the final results. `stopped` is the reason if the runs were stopped early.
    pub fn finish(&self, stopped: Option<&Reason>) -> Exit {
        let state = stopped.map_or(State::Done, State::Stopped);
        self.withdraw_unmatched();
        if stopped.is_none() {
            self.remove_displaced_plans();
        }
        let mut write_errors = std::mem::take(&mut self.other_results().write_errors);
        // A command with a single run writes the report of that run. Any other writes a report of all runs.
        let single_run = self.tally().single_run.take();
        let report_path = if let Some((plan, outcome)) = &single_run {
            write_errors.record(self.write_single_run(plan, outcome, state));
            self.other_results().report_paths.get(&(ONLY_TARGET, plan.seed)).cloned()
        } else {
            write_errors.record(self.write(state)).flatten()
        };
        if let Some(history) = &self.history {
            self.append_to_history(history, state, &mut write_errors);
        }

        // A write error fails a command that would pass, and the files written so far must then say so too.
        let mut contents = self.contents(state);
        let written_exit = exit(&contents.failures);
        write_errors.append_to(&mut contents.failures);
        if exit(&contents.failures) != written_exit {
            self.correct_verdict(&contents);
        }

        // The report of a single run shows that run, and the command that repeats its seed.
        let mut report = self.report(&contents);
        let repeat_command = single_run.as_ref().map(|(plan, _)| (self.repeat)(ONLY_TARGET, plan.seed));
        report.run = single_run.as_ref().map(|(plan, outcome)| (plan, outcome));
        report.command = repeat_command.as_deref().unwrap_or(report.command);
        if self.is_nightly() {
            github::publish(&report, &contents.known);
        }
        let failures = self.with_one_unfinished_verdict(&contents.failures, state);
        self.print_statistics(&report, &contents.known, report_path.as_deref());
        self.note_unchecked_requirements();
        if self.delivery_tally().is_unchecked() {
            text::err(
                "warning: no deliveries were compared, because the older build could not run any plan\n",
            );
        }
        let follows_a_failure = self.is_nightly();
        let exit = print_with_featured_diagram(&failures, self.summary_options.json, follows_a_failure);
        print_known_failures(&contents.known, self.summary_options.json);
        exit
    }

    /// Writes the report of the command's only run. Without an output folder, only a failure is written.
    fn write_single_run(&self, plan: &Plan, outcome: &Outcome, state: State<'_>) -> Result<()> {
        let failures = self.contents(state).failures;
        let must_write = self.out.is_some() || (self.writes_failures() && exit(&failures).is_failed());
        if !must_write {
            return Ok(());
        }
        let recording = self.tally().single_recording.clone();
        self.write_run_report((plan, outcome), ONLY_TARGET, failures, recording.as_deref())
    }

    /// Rewrites reports that may say PASSED although a later write failed.
    fn correct_verdict(&self, contents: &ReportContents) {
        let Some(folder) = &self.out else { return };
        // Written like an interim report, without histograms: they hold no verdict, and the disk may be full.
        let mut additions = Additions::default();
        additions.known = &contents.known;
        if write_with(folder.path(), &self.report(contents), &additions, true).is_err() {
            // Rename the outdated reports instead, so that nothing reads their verdict.
            folder.mark_stale();
        }
    }

    /// Writes and prints the results so far. The monitor calls this before it exits the process because a run
    /// ignores a stop request.
    pub fn finish_early(&self, monitor: &Monitor) -> Exit {
        self.finish(Some(&monitor.reason().unwrap_or(Reason::Stuck)))
    }
}
