//! Executes a sweep: first the survey, and then the crash points, one part at a time.

use super::journal::{Part, append_part, open_journal};
use super::{Sweep, SweepState};
use crate::error::{Result, error_with_path};
use crate::runner::campaign::pool;
use crate::runner::simulate::{RunSettings, simulate};
use groundhog_core::explore::sweep;
use groundhog_core::explore::sweep::errors::{ErrorJob, ErrorSweep, ErrorTally};
use groundhog_core::explore::sweep::{Job, JobResult, Runner, Survey, Tally};
use groundhog_core::untested::Tested;
use groundhog_core::words::count;
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::run::{RunError, RunOptions};
use groundhog_sim::units::{NodeId, SimTime};
use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::sync::Arc;

/// Crash points per thread in one journal entry.
const POINTS_PER_THREAD: u64 = 4;

/// Runs a job of either kind of sweep.
type RunJob<J, T> = fn(&J, RunOptions) -> Result<(T, Tested), RunError>;

impl Sweep<'_> {
    /// Sweeps and journals all parts. Returns whether the sweep is complete.
    pub(super) fn run_all_parts(&self) -> Result<bool> {
        // The survey needs a `&mut` runner. The runner is the shared reference itself, which can update the
        // sweep's state through its lock.
        let mut runner = self;
        self.progress.describe("listing the crash points, in one run for each node".to_owned());
        let survey = match Survey::of(&self.plan, &self.settings, &mut runner) {
            Ok(survey) => survey,
            Err(stopped) => {
                self.state().stopped = Some(stopped);
                return Ok(false);
            }
        };
        self.state().survey.clone_from(&survey);
        self.progress.describe(format!("0 of {} points", count(survey.points())));
        self.record_missed_entries()?;
        let fails_without_crash = !survey.broken.is_empty();
        if self.arguments.first && fails_without_crash {
            return Ok(false);
        }
        if self.arguments.errors > 0 {
            return self.run_with_errors(&survey);
        }
        if survey.points() == 0 {
            return Err(self.nothing_to_sweep().into());
        }
        let (journal, journaled_parts) =
            open_journal(&self.journal_path).map_err(error_with_path(&self.journal_path))?;
        let next_point_by_node = self.resume(journaled_parts);
        let points_per_part = POINTS_PER_THREAD * self.arguments.jobs.threads() as u64;
        for node in &survey.nodes {
            let mut next_point = next_point_by_node.get(&node.node).copied().unwrap_or(node.points.start);
            while next_point < node.points.end {
                let points = next_point..node.points.end.min(next_point + points_per_part);
                next_point = points.end;
                if !self.run_part(&survey, node.node, points, &journal) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    fn record_missed_entries(&self) -> Result<()> {
        if self.plan.has_script() {
            let run = || simulate(&self.plan, &RunSettings::stopped_by(&self.monitor.stop));
            let outcome = self.monitor.track_run(0, 0, self.plan.seed, run)?;
            self.state().missed_entries = self.plan.missed_entries(&outcome);
        }
        Ok(())
    }

    /// Runs the histories of each node. Returns whether the sweep is complete.
    fn run_with_errors(&self, survey: &Survey) -> Result<bool> {
        let mut sweep = ErrorSweep::new(&self.plan, survey, &self.settings, self.arguments.errors);
        let mut runner =
            |jobs: Vec<ErrorJob>| self.run_jobs(jobs, ErrorJob::run, |finished| &finished.result);
        // The survey lists only first boots, and a node may have calls to fail only in a later one.
        let all_nodes = || self.plan.nodes.iter().map(|node| node.id).collect();
        let nodes = if self.settings.nodes.is_empty() { all_nodes() } else { self.settings.nodes.clone() };
        for &node in &nodes {
            let mut on_progress = |tally: &ErrorTally| {
                let mut state = self.state();
                state.with_errors.clone_from(tally);
                let tested = std::mem::take(&mut state.tested_in_part);
                state.tested.add(&tested);
                self.progress.set_position(state.runs, &format!("{node}{}", state.violations_suffix()));
            };
            if let Err(stopped) = sweep.explore(node, &mut runner, &mut on_progress) {
                self.state().stopped = Some(stopped);
                return Ok(false);
            }
            if let Some(surveyed) = survey.nodes.iter().find(|surveyed| surveyed.node == node) {
                self.state().finished_points += surveyed.points.end - surveyed.points.start;
            }
        }
        let has_added_faults = self.state().total_runs() > nodes.len() as u64;
        if has_added_faults { Ok(true) } else { Err(self.nothing_to_sweep().into()) }
    }

    /// Adds the parts that an earlier process finished. Returns the point at which each of their nodes
    /// continues.
    fn resume(&self, journaled_parts: Vec<Part>) -> BTreeMap<NodeId, u64> {
        // Parts finish in order, so each node continues at the end of its last journaled part.
        let mut next_point_by_node = BTreeMap::new();
        for part in journaled_parts {
            next_point_by_node.insert(part.node, part.points.end);
            self.state().add(part);
        }
        let resumed = self.state().finished_points;
        self.state().resumed_points = resumed;
        next_point_by_node
    }

    /// Sweeps and journals one part. Returns false if the sweep was stopped or the journal could not be
    /// written.
    fn run_part(&self, survey: &Survey, node: NodeId, points: Range<u64>, journal: &File) -> bool {
        let mut runner = self;
        let (tally, stopped) =
            sweep::explore(&self.plan, survey, &self.settings, node, points.clone(), &mut runner);
        if stopped.is_some() {
            // Keep the findings but not the counts (`levels`), which a resumed sweep would repeat.
            self.state().tally.add(Tally { levels: Vec::new(), ..tally });
            self.state().stopped = stopped;
            return false;
        }
        let tested = std::mem::take(&mut self.state().tested_in_part);
        let part = Part { node, points, tally, tested };
        let written = append_part(journal, &part);
        let mut state = self.state();
        state.add(part);
        state.write_error = written.err().map(|error| error.to_string());
        let violations = state.violations_suffix();
        let message =
            format!("{} of {} points{violations}", count(state.finished_points), count(survey.points()));
        self.progress.set_position(state.runs, &message);
        state.write_error.is_none()
    }

    /// An empty sweep is an error, because it would always pass.
    fn nothing_to_sweep(&self) -> String {
        let within = &self.settings.within;
        let until =
            if within.end == SimTime(u64::MAX) { "the end".to_owned() } else { within.end.to_string() };
        let scenario = self.target.scenario_name();
        let from = within.start;
        let end = SimTime::from_us(self.plan.quiesce_us);
        let advice = "change --from, --until or --node";
        format!("{scenario} has no crash point from {from} until {until}: its faults end at {end}; {advice}")
    }
}

impl SweepState {
    fn add(&mut self, part: Part) {
        self.finished_points += part.points.end - part.points.start;
        self.tally.add(part.tally);
        self.tested.add(&part.tested);
    }

    fn violations_suffix(&self) -> String {
        match self.violating_runs {
            0 => String::new(),
            runs => format!(", {runs} runs violated an invariant"),
        }
    }
}

impl Runner for &Sweep<'_> {
    fn run(&mut self, jobs: Vec<Job>) -> Option<Vec<Result<JobResult, RunError>>> {
        self.run_jobs(jobs, Job::run_counting, |result| result)
    }
}

impl Sweep<'_> {
    /// Executes runs in parallel. Returns `None` to end the sweep.
    fn run_jobs<J: Send, T: Send>(
        &self,
        jobs: Vec<J>,
        run: RunJob<J, T>,
        result_of: fn(&T) -> &JobResult,
    ) -> Option<Vec<Result<T, RunError>>> {
        if self.arguments.first && self.state().violating_runs > 0 {
            return None;
        }
        let run_job = |worker, job: &J| {
            let invariants = self.arguments.invariants.selection();
            // Events are not hashed, because a sweep needs no fingerprints.
            let ledger = LedgerOptions { invariants, unhashed: true, ..LedgerOptions::default() };
            let options =
                RunOptions { ledger, stop: Arc::clone(&self.monitor.stop), ..RunOptions::default() };
            self.monitor.track_run(worker, 0, self.plan.seed, || run(job, options))
        };
        let mut results = Vec::with_capacity(jobs.len());
        let jobs = jobs.into_iter().take_while(|_| !self.monitor.is_stopped());
        pool::run(self.arguments.jobs.threads(), jobs, run_job, |_, result| {
            self.progress.step(|| 0);
            results.push(result);
        });
        if self.monitor.is_stopped() {
            return None;
        }
        let mut state = self.state();
        for (finished, tested) in results.iter().flatten() {
            state.tested_in_part.add(tested);
            state.violating_runs += u64::from(!result_of(finished).violations.is_empty());
        }
        state.runs += results.len() as u64;
        Some(results.into_iter().map(|result| result.map(|(finished, _)| finished)).collect())
    }
}
