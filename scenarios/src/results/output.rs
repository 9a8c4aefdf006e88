//! Writes interim and final results to the output folder, and prints the final ones.
//!
//! Interim writes keep the folder useful if the command is killed. They happen for each new cause, and
//! otherwise at limited intervals. The final write makes sure that no file claims a better verdict than the
//! exit code.

use super::report::ReportContents;
use super::{Results, State, history, reruns, saved, statistics, unfinished, unmatched};
use crate::error::Result;
use crate::process::clock::Instant;
use crate::process::print::progress::Progress;
use crate::process::print::{github, text};
use crate::results::exit::{print_known_failures, print_with_featured_diagram};
use crate::runner::campaign::monitor::{Monitor, Reason};
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::{Exit, Report, exit, write};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use std::path::PathBuf;

const RANDOM_SETTINGS_FILE: &str = "random-settings.json";

/// The index of the scenario or plan, in a command with a single run.
const ONLY_TARGET: usize = 0;

impl Results<'_> {
    /// Whether failures are written to disk. They are, unless the command only reruns a minimal case and has
    /// no output folder.
    pub(super) fn writes_failures(&self) -> bool {
        self.folders.out.is_some() || self.seeds.minimal_case_invariant().is_none()
    }

    /// Writes the plans of new causes and an interim summary. Write errors are left for the final write to
    /// report.
    pub fn write_so_far(&self) {
        if !self.writes_failures() {
            return;
        }
        let causes = self.seeds.causes();
        let failed_seeds = self.tally().failed_runs();
        if !self.interim().begin_write(causes.len(), failed_seeds, self.is_nightly()) {
            return;
        }
        let began = Instant::now();
        for cause in &causes {
            self.folders.write_interim_plan(&self.seeds.plan(cause));
        }
        self.save_progress();
        self.interim().cost = began.elapsed();
    }

    /// The final write reports any error.
    pub fn save_progress(&self) {
        let _ = self.write(State::Running);
    }

    /// Prints a line with a repeat command for each invariant or other subject that has failed for the first time.
    pub fn announce_new_failures(&self, progress: &Progress) {
        // Scenarios are needed only for their coverage, which is not judged before the end.
        for failure in self.all_failures(/* scenarios */ &[], State::Running) {
            self.interim().announce(&failure, progress);
        }
    }

    /// Writes the output folder, if there is one, and returns the path of the HTML report.
    pub(super) fn write(&self, state: State<'_>) -> Result<Option<PathBuf>> {
        let Some(folder) = &self.folders.out else { return Ok(None) };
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
        write_files(folder.path(), &self.files_of_phases())?;
        let timelines = self.violations.timelines();
        let nights = history::nights_for_report(self, &contents);
        let shrunk_invariants = self.violations.shrunk_invariants();
        let (scenario_times, part_times) = self.timing.of_report(&contents, &self.tally());
        let report = Report {
            exit,
            scenario_times: &scenario_times,
            part_times: &part_times,
            details: &self.timing.describe_jobs(),
            shrunk_invariants: &shrunk_invariants,
            timelines: &timelines,
            nights: &nights,
            ..report
        };
        let path = write(folder.path(), &report, is_running)?;
        // Save the checkpoint, from which a nightly run can be resumed or merged.
        saved::save(self, folder.path(), state)?;
        Ok(Some(path))
    }

    /// The tally of the random settings, if that phase ran, and the plans that deliver less than in the older build.
    fn files_of_phases(&self) -> Vec<(String, String)> {
        let mut files = Vec::from_iter(
            self.delivery_tally().findings().map(|(file, finding)| (file.clone(), finding.plan.clone())),
        );
        let random = self.random();
        if random.runs > 0 {
            files.push((RANDOM_SETTINGS_FILE.to_owned(), text::as_json(&*random)));
        }
        files
    }

    /// Writes and prints the final results. `stopped` is the reason if the runs were stopped early.
    pub fn finish(&self, stopped: Option<&Reason>) -> Exit {
        let state = stopped.map_or(State::Done, State::Stopped);
        let withdrawn = unmatched::withdraw(&mut self.tally());
        self.phases().add_failures(Vec::from_iter(withdrawn));
        if stopped.is_none() {
            self.folders
                .remove_displaced_plans(self.seeds.causes().iter().map(|cause| self.seeds.plan(cause)));
        }
        let mut write_errors = self.folders.take_errors();
        // A command with a single run writes the report of that run. Any other writes a report of all runs.
        let single_run = self.tally().single_run.take();
        let report_path = if let Some((plan, outcome)) = &single_run {
            write_errors.record(self.write_single_run(plan, outcome, state));
            self.folders.report_path(ONLY_TARGET, plan.seed)
        } else {
            write_errors.record(self.write(state)).flatten()
        };
        if let Some(history) = &self.history {
            history.append(self, state, &mut write_errors);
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
        let repeat_command = single_run.as_ref().map(|(plan, _)| (self.seeds.repeat)(ONLY_TARGET, plan.seed));
        report.run = single_run.as_ref().map(|(plan, outcome)| (plan, outcome));
        report.command = repeat_command.as_deref().unwrap_or(report.command);
        if self.is_nightly() {
            github::publish(&report, &contents.known);
        }
        let failures = unfinished::with_one_verdict(self, &contents.failures, state);
        statistics::print(self, &report, report_path.as_deref());
        self.note_unused_acceptances(&contents.known);
        let follows_a_failure = self.is_nightly();
        let exit = print_with_featured_diagram(&failures, self.summary_options.json, follows_a_failure);
        print_known_failures(&contents.known, self.summary_options.json);
        exit
    }

    /// Writes the report of the command's only run. Without an output folder, only a failure is written.
    fn write_single_run(&self, plan: &Plan, outcome: &Outcome, state: State<'_>) -> Result<()> {
        let failures = self.contents(state).failures;
        let must_write =
            self.folders.out.is_some() || (self.writes_failures() && exit(&failures).is_failed());
        if !must_write {
            return Ok(());
        }
        let recording = self.tally().single_recording.clone();
        reruns::write_run_report(self, (plan, outcome), ONLY_TARGET, failures, recording.as_deref())
    }

    /// Rewrites reports that may say PASSED although a later write failed.
    fn correct_verdict(&self, contents: &ReportContents) {
        let Some(folder) = &self.folders.out else { return };
        // Written like an interim report, without histograms: they hold no verdict, and the disk may be full.
        if write(folder.path(), &self.report(contents), true).is_err() {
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
