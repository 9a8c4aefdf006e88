//! Writes interim and final results to the output folder, and prints the final ones.

use super::report::ReportContents;
use super::{Results, State};
use crate::runner::campaign::monitor::{Monitor, Reason};
use crate::runner::exit::{now, print_with_statistics};
use crate::support::Result;
use crate::support::file_names::stem_among;
use crate::support::print::github;
use crate::support::target::Target;
use groundhog_reports::{Exit, PLAN, Report, RunFolder, exit, write, write_files, write_with_timelines};
use groundhog_sim::plan::Plan;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The interval between summary writes if only the number of failing seeds has changed.
const WRITE_EVERY: Duration = Duration::from_secs(5);

/// The checkpoint interval of a nightly run.
const SAVE_EVERY: Duration = Duration::from_secs(10);

impl Results<'_> {
    /// Whether to write failures. Rerunning a minimal case writes nothing by default.
    pub(super) fn writes(&self) -> bool {
        self.out.is_some() || self.shows().is_none()
    }

    /// Locks and returns the folder of one run.
    pub(super) fn folder(&self, plan: &Plan) -> Result<PathBuf> {
        let below = match &self.out {
            Some(folder) if self.is_one => return Ok(folder.path().to_owned()),
            Some(folder) => folder.path(),
            None => Path::new("out"),
        };
        let stem = stem_among(&plan.scenario, self.targets.iter().map(Target::scenario));
        let path = below.join(format!("{stem}-{}", plan.seed));
        let locked_folders = &mut self.extra().locked_folders;
        if !locked_folders.contains_key(&path) {
            locked_folders.insert(path.clone(), RunFolder::begin(&path, &now(), None)?);
        }
        Ok(path)
    }

    /// Writes the plans of new causes and an interim summary. Write errors are left for the final write to report.
    pub fn write_so_far(&self) {
        if !self.writes() {
            return;
        }
        let (causes, failed) = (self.causes(), self.tally().failed());
        let mut extra = self.extra();
        let (known, failed_then, at) = extra.written;
        let is_time = at.is_none_or(|at| {
            (failed > failed_then && at.elapsed() >= WRITE_EVERY)
                || (self.share.is_some() && at.elapsed() >= SAVE_EVERY)
        });
        if causes.len() == known && !is_time {
            return;
        }
        extra.written = (causes.len(), failed, Some(Instant::now()));
        drop(extra);
        for plan in causes.iter().map(|cause| self.plan(cause)) {
            if let Some(folder) = self.folder(&plan).ok().filter(|folder| !folder.join(PLAN).exists()) {
                let _ = write_files(&folder, &[(PLAN.to_owned(), plan.to_json())]);
            }
        }
        let _ = self.write(State::Running);
    }

    /// Writes the output folder, if there is one, and returns the path of the HTML report.
    pub(super) fn write(&self, state: State<'_>) -> Result<Option<PathBuf>> {
        let Some(folder) = &self.out else { return Ok(None) };
        let is_running = matches!(state, State::Running);
        // A worker must not overwrite the final report of a forced exit.
        let mut is_last = self.writing.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if is_running && *is_last {
            return Ok(None);
        }
        *is_last = !is_running;
        let contents = self.contents(state);
        let report = self.report(&contents);
        let exit = if is_running { Exit::Incomplete } else { report.exit };
        self.write_random(folder.path())?;
        let timelines = self.extra().timelines();
        let path = write_with_timelines(folder.path(), &Report { exit, ..report }, &timelines, is_running)?;
        self.save(folder.path(), state)?;
        Ok(Some(path))
    }

    /// Writes and prints the final results.
    pub fn finish(&self, stopped: Option<&Reason>) -> Exit {
        let state = stopped.map_or(State::Done, State::Stopped);
        let mut write_errors = std::mem::take(&mut self.extra().write_errors);
        let only = self.tally().only.take();
        let mut report_path = None;
        if let Some((plan, outcome)) = &only {
            let failures = self.contents(state).2;
            if self.out.is_some() || self.writes() && exit(&failures).is_failed() {
                let trace = self.extra().trace.take();
                write_errors.record(self.write_run_report((plan, outcome), 0, failures, trace.as_deref()));
            }
        } else {
            report_path = write_errors.record(self.write(state)).flatten();
        }
        if let Some(history) = &self.history {
            self.append_to_history(history, state, &mut write_errors);
        }
        let mut contents = self.contents(state);
        let written_exit = exit(&contents.2);
        write_errors.append_to(&mut contents.2);
        if exit(&contents.2) != written_exit {
            self.correct_verdict(&contents);
        }
        let mut report = self.report(&contents);
        let repeat = only.as_ref().map(|(plan, _)| (self.repeat)(0, plan.seed));
        report.run = only.as_ref().map(|(plan, outcome)| (plan, outcome));
        report.command = repeat.as_deref().unwrap_or(report.command);
        if self.share.is_some() {
            github::publish(&report);
        }
        print_with_statistics(&contents.2, self.summary_options.json, || {
            self.print_statistics(&report, report_path.as_deref())
        })
    }

    /// Rewrites reports that may say PASSED although a later write failed.
    fn correct_verdict(&self, contents: &ReportContents) {
        let Some(folder) = &self.out else { return };
        // Written like an interim report, without histograms: they hold no verdict, and the disk may be full.
        if write(folder.path(), &self.report(contents), true).is_err() {
            folder.mark_stale();
        }
    }

    /// Ends a command in which a run does not stop: writes and prints what is known.
    pub fn give_up(&self, monitor: &Monitor) -> Exit {
        self.finish(Some(&monitor.reason().unwrap_or(Reason::Stuck)))
    }
}
