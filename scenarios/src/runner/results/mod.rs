//! Collects the results of a command and writes them to the terminal and to files.
//!
//! Every output agrees with the exit code. Findings are written as they occur, so a killed command leaves its failures
//! and an INCOMPLETE summary.

pub mod causes;
pub mod failures;
pub mod history;
pub mod history_file;
pub mod overlap;
mod random;
mod report;
mod requirements;
pub mod run_identity;
pub mod saved;
mod statistics;

use crate::runner::backlog::Backlog;
use crate::runner::campaign::monitor::{GiveUp, Monitor, Reason};
use crate::runner::campaign::signals;
use crate::runner::campaign::tally::Tally;
use crate::runner::corpus::{self, CorpusResults};
use crate::runner::diagnosis::{self, Details};
use crate::runner::exit::{WriteErrors, now, print_with_statistics};
use crate::runner::explanation::Explanation;
use crate::runner::random_settings::RandomTally;
use crate::runner::shrinking::{Budget, FirstRun, shrink_from};
use crate::support::Result;
use crate::support::file_names::stem_among;
use crate::support::invocation::this_call;
use crate::support::print::{github, text};
use crate::support::simulate::{Invariants, RunSettings, gather};
use crate::support::target::{self, Source, Target};
use causes::Cause;
use failures::ShrinkResult;
use groundhog_engine::bugs::Bug;
use groundhog_reports::timeline::Timeline;
use groundhog_reports::{
    Exit, Failure, PLAN, Part, Report, Run, RunFolder, ScenarioFacts, Totals, Trace, exit, write,
    write_files, write_with_timelines,
};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::RunError;
use history::HistoryTarget;
use report::ReportContents;
use run_identity::Share;
use saved::MinimalCases;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// The maximum number of per-seed reports, and of shrunk causes if there is no deadline.
const MAX_RUN_REPORTS: usize = 20;
const MAX_SHRUNK: usize = 5;

/// The interval between summary writes if only the number of failing seeds has changed.
const WRITE_EVERY: Duration = Duration::from_secs(5);

/// The checkpoint interval of a nightly run.
const SAVE_EVERY: Duration = Duration::from_secs(10);

/// Options for the printed summary.
#[derive(clap::Args, Clone, Copy, Default)]
pub struct SummaryOptions {
    /// Print all metrics.
    #[arg(long, short)]
    pub verbose: bool,
    /// Print the summary as JSON.
    #[arg(long)]
    pub json: bool,
    /// Which invariants are checked.
    #[arg(skip)]
    pub invariants: Invariants,
    /// Whether each run is checked for determinism.
    #[arg(skip)]
    pub is_checked: bool,
}

/// Returns the command that repeats one seed of one target.
type Repeat<'a> = &'a (dyn Fn(usize, u64) -> String + Sync);

/// The results of a command in progress.
pub struct Results<'a> {
    pub targets: &'a [Target],
    /// The enabled injected bugs.
    pub bugs: &'a [Bug],
    /// The command that repeats all runs.
    pub whole: String,
    /// The command that runs one seed of one target again.
    pub repeat: Repeat<'a>,
    /// The output folder, if there is one.
    pub out: Option<RunFolder>,
    /// Whether the command has a single run, which is written directly to the output folder.
    pub is_one: bool,
    pub summary_options: SummaryOptions,
    /// The nightly run and shards that these results belong to, if any.
    pub share: Option<Share>,
    /// The history to which a nightly run is appended at the end.
    pub history: Option<HistoryTarget>,
    pub began: Instant,
    pub tally: Mutex<Tally>,
    pub extra: Mutex<ExtraResults>,
    /// Serialises writes. True once the final report has been written.
    pub writing: Mutex<bool>,
}

/// Results other than the seed tally.
#[derive(Default)]
pub struct ExtraResults {
    parts: Vec<Part>,
    /// The failures of those parts.
    failures: Vec<Failure>,
    smallest: MinimalCases,
    /// What an external program lost, by target, seed and invariant.
    diagnoses: BTreeMap<(usize, u64, &'static str), Details>,
    /// Explanations of the runs that have no minimal case, by target, seed and invariant.
    explanations: BTreeMap<(usize, u64, &'static str), Explanation>,
    random: RandomTally,
    backlog: Backlog,
    /// After how many seeds each injected bug was detected.
    detected_after: BTreeMap<String, u64>,
    /// The duration of all runs, excluding shrinking.
    ran: Option<Duration>,
    /// The time spent before this run was resumed.
    ran_before: Duration,
    /// The locked output folders of failing seeds.
    locked_folders: BTreeMap<PathBuf, RunFolder>,
    /// The trace of the only run, unless it has too many events.
    trace: Option<String>,
    /// The HTML report of each failing run, by target and seed.
    pages: BTreeMap<(usize, u64), PathBuf>,
    /// The numbers of causes and failed seeds at the last write, and its time.
    written: (usize, u64, Option<Instant>),
    write_errors: WriteErrors,
}

#[derive(Clone, Copy)]
enum State<'r> {
    Running,
    /// All runs were stopped for this reason.
    Stopped(&'r Reason),
    Done,
}

impl ExtraResults {
    /// Sorts and deduplicates, so that the order does not depend on sharding.
    fn add_failures(&mut self, failures: Vec<Failure>) {
        self.failures.extend(failures);
        self.failures.sort_by(|one, other| (&one.what, &one.saw).cmp(&(&other.what, &other.saw)));
        self.failures.dedup();
    }

    fn smallest(&self, cause: &Cause) -> Option<&ShrinkResult> {
        self.smallest.get(&cause.key()).map(|(.., smallest)| smallest)
    }

    /// The diagrams of all failures, with their hidden events.
    fn timelines(&self) -> Vec<Timeline> {
        let minimal = self.smallest.values().filter_map(|(.., smallest)| smallest.explanation());
        minimal.chain(self.explanations.values()).map(|explanation| explanation.timeline.clone()).collect()
    }
}

impl<'a> Results<'a> {
    pub fn new(targets: &'a [Target], bugs: &'a [Bug], repeat: Repeat<'a>, is_one: bool) -> Self {
        let tally = Mutex::new(Tally::new(targets.iter().map(Target::scenario), is_one));
        let whole = this_call();
        let began = Instant::now();
        let summary_options = SummaryOptions::default();
        let (out, share, history) = (None, None, None);
        let extra = Mutex::default();
        let writing = Mutex::new(false);
        Self {
            targets,
            bugs,
            whole,
            repeat,
            out,
            is_one,
            summary_options,
            share,
            history,
            began,
            tally,
            extra,
            writing,
        }
    }

    pub fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock().expect("the tally's holders do not panic")
    }

    fn extra(&self) -> MutexGuard<'_, ExtraResults> {
        self.extra.lock().expect("the lock's holders do not panic")
    }

    /// The invariant that the target was shrunk for, if the only target is a minimal case.
    fn shows(&self) -> Option<&str> {
        let [Target { source: Source::Plan(plan), .. }] = self.targets else { return None };
        plan.shows.as_deref()
    }

    fn causes(&self) -> Vec<Cause> {
        causes::of(&self.tally().by_target, self.shows())
    }

    /// The plan of a cause's reported run.
    fn plan(&self, cause: &Cause) -> Plan {
        self.targets[cause.target].plan(cause.seed, self.bugs)
    }

    /// Whether to write failures. Rerunning a minimal case writes nothing by default.
    fn writes(&self) -> bool {
        self.out.is_some() || self.shows().is_none()
    }

    /// Locks and returns the folder of one run.
    fn folder(&self, plan: &Plan) -> Result<PathBuf> {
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

    /// Whether a phase other than the seeds, such as the regression cases, has finished.
    pub fn has_part(&self, what: &str) -> bool {
        self.extra().parts.iter().any(|part| part.what == what)
    }

    /// Records a finished phase and its failures.
    pub fn add_part(&self, part: Part, failures: Vec<Failure>) {
        let mut extra = self.extra();
        extra.parts.push(part);
        extra.add_failures(failures);
        extra.written.2 = None;
        drop(extra);
        self.write_so_far();
    }

    /// Records what a phase with `total` items had no time for. See [`Backlog::set`].
    pub fn set_skipped(&self, phase: &str, skipped: Vec<String>, total: usize) {
        self.extra().backlog.set(phase, skipped, total);
    }

    /// Records the number of seeds that it took to detect an injected bug.
    pub fn add_detection(&self, bug: &str, seeds: u64) {
        self.extra().detected_after.insert(bug.to_owned(), seeds);
    }

    pub fn add_corpus(&self, corpus_results: CorpusResults) {
        let why = if signals::is_interrupted() { "interrupted before" } else { "time ran out before" };
        let left =
            (!corpus_results.left.is_empty()).then(|| corpus::left(corpus_results.left.len() as u64, why));
        self.set_skipped(corpus::PART, corpus_results.left.clone(), corpus_results.part().of as usize);
        self.add_part(corpus_results.part(), corpus_results.failures.into_iter().chain(left).collect());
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

    /// Stops the clock, so that the reported duration excludes shrinking.
    pub fn runs_are_done(&self) {
        self.extra().ran = Some(self.began.elapsed());
    }

    /// The real time spent on runs so far.
    fn ran(&self, extra: &ExtraResults) -> Duration {
        extra.ran.unwrap_or_else(|| extra.ran_before + self.began.elapsed())
    }

    /// Shrinks and saves one run of each new cause, until `end`.
    pub fn shrink_causes(&self, end: Option<Instant>, budget: &Budget, give_up: GiveUp<'_>) {
        // Start with the most severe, because there may not be time for all.
        for cause in self.causes().iter().rev() {
            let left = end.map_or(budget.time, |end| end.saturating_duration_since(Instant::now()) / 2);
            let done = self.extra().smallest.len();
            let is_known = self.extra().smallest.contains_key(&cause.key());
            if is_known || left.is_zero() || signals::is_interrupted() {
                continue;
            }
            let plan = self.plan(cause);
            let fingerprint = self.tally().only.as_ref().map(|(_, outcome)| outcome.fingerprint);
            let seen = self.tally().by_target[cause.target].first_violation(cause.invariant, cause.seed);
            let smallest = match self.folder(&plan) {
                _ if end.is_none() && done >= MAX_SHRUNK => {
                    ShrinkResult::No(format!("at most {MAX_SHRUNK} causes are shrunk per command"))
                }
                Err(error) => ShrinkResult::No(error.to_string()),
                Ok(folder) => {
                    let budget = Budget { time: budget.time.min(left), ..*budget };
                    let shrunk =
                        shrink_from(&plan, cause.invariant, FirstRun { fingerprint, seen }, &budget, give_up);
                    ShrinkResult::of(shrunk, &folder)
                }
            };
            self.extra().smallest.insert(cause.key(), (cause.target, cause.seed, smallest));
            let _ = self.write(State::Running);
        }
    }

    /// Writes the output folder, if there is one, and returns the path of the HTML report.
    fn write(&self, state: State<'_>) -> Result<Option<PathBuf>> {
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

    /// Reruns the first failing seed of each cause with tracing, and writes its report.
    pub fn write_failing(&self, run_settings: &RunSettings, monitor: &Monitor) {
        for cause in self.causes().iter().rev().take_while(|_| !monitor.is_stopped()) {
            self.explain_unshrunk(cause, run_settings, monitor);
            self.diagnose(cause);
        }
        let only = self.tally().only.as_ref().map(|(plan, outcome)| (plan.clone(), outcome.events));
        if let Some((plan, events)) = only {
            let is_written = self.out.is_some() || self.writes() && self.tally().failed() > 0;
            if is_written && events <= Trace::MOST_EVENTS && !monitor.is_stopped() {
                let again = monitor.run(0, 0, plan.seed, || traced(&plan, run_settings));
                self.extra().trace =
                    again.ok().filter(|_| !monitor.is_stopped()).and_then(|(_, trace)| trace);
            } else if is_written && events > Trace::MOST_EVENTS {
                text::err(format_args!("note: trace.json is not written: {}\n", Trace::why_omitted(events)));
            }
            return;
        }
        let causes = causes::of(&self.tally().by_target, None);
        for cause in causes.iter().rev().take(MAX_RUN_REPORTS) {
            let plan = self.plan(cause);
            let outcome = monitor.run(0, cause.target, cause.seed, || traced(&plan, run_settings));
            // An interrupted rerun differs from the original run.
            if monitor.is_stopped() || run_settings.stop.load(Ordering::Relaxed) {
                break;
            }
            let written = outcome.map_err(Into::into).and_then(|(outcome, trace)| {
                let failures = vec![self.failure(cause, &self.tally(), &self.extra())];
                self.write_run_report((&plan, &outcome), cause.target, failures, trace.as_deref())
            });
            self.extra().write_errors.record(written);
        }
    }

    /// Explains the original run of a cause that has no minimal case.
    fn explain_unshrunk(&self, cause: &Cause, run_settings: &RunSettings, monitor: &Monitor) {
        let is_long =
            self.tally().only.as_ref().is_some_and(|(_, outcome)| outcome.events > Trace::MOST_EVENTS);
        if is_long || matches!(self.extra().smallest(cause), Some(ShrinkResult::Case { .. })) {
            return;
        }
        let plan = self.plan(cause);
        let explanation = monitor
            .run(0, cause.target, cause.seed, || Explanation::of(&plan, cause.invariant, run_settings));
        if let Ok(Some(explanation)) = explanation {
            self.extra().explanations.insert((cause.target, cause.seed, cause.invariant), explanation);
        }
    }

    /// Explains a failure of an external program, from its minimal case if there is one.
    fn diagnose(&self, cause: &Cause) {
        if !self.targets[cause.target].protection().is_external() {
            return;
        }
        let plan = self.plan(cause);
        let folder = if self.writes() { self.folder(&plan).ok() } else { None };
        let minimal = match self.extra().smallest(cause) {
            Some(ShrinkResult::Case { path: Some(path), .. }) => target::plan(&path.to_string_lossy()).ok(),
            _ => None,
        };
        let key = (cause.target, cause.seed, cause.invariant);
        let extra = self.extra();
        let explanation =
            extra.smallest(cause).and_then(ShrinkResult::explanation).or(extra.explanations.get(&key));
        let known = explanation.and_then(Explanation::diagnosis);
        drop(extra);
        let details = diagnosis::details(&minimal.unwrap_or(plan), cause.invariant, known, folder.as_deref());
        self.extra().diagnoses.insert(key, details);
    }

    /// Writes the report of one run.
    fn write_run_report(
        &self,
        run: Run<'_>,
        target: usize,
        failures: Vec<Failure>,
        trace: Option<&str>,
    ) -> Result<()> {
        let (plan, outcome) = run;
        let differs =
            self.tally().by_target[target].differs.as_ref().is_some_and(|(seed, _)| *seed == plan.seed);
        let may_rise_percent = self.targets[target].may_rise_percent();
        let totals = Totals { may_rise_percent, ..Totals::of_run(plan, outcome, differs) };
        let scenario = ScenarioFacts { totals, coverage: BTreeMap::new(), not_judged: None };
        let (all, repeat) = ((vec![scenario], Vec::new(), failures), (self.repeat)(target, plan.seed));
        let report = Report { command: &repeat, run: Some(run), trace, ..self.report(&all) };
        let timelines = self.extra().timelines();
        let page = write_with_timelines(&self.folder(plan)?, &report, &timelines, false)?;
        self.extra().pages.insert((target, plan.seed), page);
        Ok(())
    }
}

/// Reruns a plan to record its trace. A run with too many events has none.
fn traced(plan: &Plan, run_settings: &RunSettings) -> Result<(Outcome, Option<String>), RunError> {
    let (outcome, trace) = gather(plan, run_settings, Trace::default(), Trace::take)?;
    let trace = trace.finish(plan, &outcome);
    Ok((outcome, trace))
}
