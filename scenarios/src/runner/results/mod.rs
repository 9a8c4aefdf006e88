//! Collects the results of a command and writes them to the terminal and to files.
//!
//! Every output agrees with the exit code. Interim writes save findings while the command runs, so a killed
//! command leaves its failures and an INCOMPLETE summary.
//!
//! The submodules add methods to [`Results`]. A *phase* is one stage of a command. The tally holds the
//! results of the phase that runs the targets' seeds, and a [`Part`] is the result of any other phase, such
//! as the regression cases.

mod announcements;
pub mod causes;
mod deliveries;
pub mod failures;
mod finding_cases;
mod findings;
mod first_violation;
pub mod history;
pub mod history_file;
mod merge;
mod minimal_cases;
mod output;
pub mod overlap;
mod random;
mod report;
mod requirements;
mod reruns;
pub mod run_identity;
pub mod saved;
mod scenario_requirements;
mod statistics;
mod survey;
mod times;
mod unfinished;
mod unmatched;

use crate::input::targets::{Source, Target};
use crate::process::clock::Instant;
use crate::process::invocation::{current_command_line, elapsed};
use crate::runner::backlog::Backlog;
use crate::runner::campaign::Repeat;
use crate::runner::campaign::check::OlderBuild;
use crate::runner::campaign::monitor::Reason;
use crate::runner::campaign::signals;
use crate::runner::campaign::tally::Tally;
use crate::runner::corpus::{self, CorpusResults};
use crate::runner::deliveries::DeliveryTally;
use crate::runner::diagnosis::Details;
use crate::runner::exit::WriteErrors;
use crate::runner::explanation::Explanation;
use crate::runner::random_settings::RandomTally;
use crate::runner::recording::Recording;
use crate::runner::simulate::Invariants;
use crate::runner::triage::{FailingRuns, Phase, Triage};
use causes::Cause;
use failures::ShrinkResult;
use groundhog_engine::bugs::Bug;
use groundhog_reports::requirement::RequirementResult;
use groundhog_reports::timeline::Timeline;
use groundhog_reports::{Exit, Failure, Part, RunFolder};
use groundhog_sim::plan::Plan;
use groundhog_sim::program::DirectTest;
use history::HistoryTarget;
use run_identity::ShardSet;
use saved::{MinimalCases, TrendMetrics};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use times::Times;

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

/// Identifies a violation by its target, seed and invariant.
type ViolationKey = (usize, u64, &'static str);

/// The results of a command in progress.
pub struct Results<'a> {
    pub targets: &'a [Target],
    /// The enabled injected bugs.
    pub bugs: &'a [Bug],
    /// The command line that repeats all runs.
    pub repeat_all_command: String,
    /// The command line that continues an unfinished nightly run, with its output folder and history.
    pub resume_command: Option<String>,
    /// The command that runs one seed of one target again.
    pub repeat: Repeat<'a>,
    /// The output folder, if there is one.
    pub out: Option<RunFolder>,
    /// Whether the command has a single run, which is written directly to the output folder.
    pub is_single_run: bool,
    pub summary_options: SummaryOptions,
    /// The nightly run and shards that these results belong to, if any.
    pub shard_set: Option<ShardSet>,
    /// The history to which a nightly run is appended at the end.
    pub history: Option<HistoryTarget>,
    /// When the command started.
    pub started: Instant,
    /// The results of the seeds.
    pub tally: Mutex<Tally>,
    /// The build that decides which failures of a nightly run are known.
    pub older: Option<OlderBuild>,
    /// The violations of a nightly run. Lock it after `tally` and `other_results`.
    pub failing_runs: Mutex<FailingRuns>,
    /// The comparison with the older build. Take no other lock while holding this one.
    pub deliveries: Mutex<DeliveryTally>,
    /// All other results.
    pub other_results: Mutex<OtherResults>,
    /// Held during each write, so that writes do not overlap. True once the final report has been written.
    pub is_final_written: Mutex<bool>,
}

/// Results other than the seed tally, and the state of the output.
#[derive(Default)]
pub struct OtherResults {
    /// The finished phases other than the seeds.
    parts: Vec<Part>,
    /// The failures of those parts.
    failures: Vec<Failure>,
    /// The results of `--require`.
    requirements: Vec<RequirementResult>,
    /// The lines that report the survey of an external program.
    survey_summary: String,
    /// The survey's tests of the requirements, by their text.
    direct_tests: BTreeMap<String, DirectTest>,
    /// The result of shrinking each cause.
    minimal: MinimalCases,
    /// What an external program lost in the crashes before each violation.
    diagnoses: BTreeMap<ViolationKey, Details>,
    /// Explanations of the violations that have no minimal case.
    explanations: BTreeMap<ViolationKey, Explanation>,
    /// The results of the random-settings phase.
    random: RandomTally,
    /// The work that a nightly run had no time for, and leaves to the next.
    backlog: Backlog,
    /// Where the case sweeps of the next nightly run begin.
    next_sweep_turn: Option<u64>,
    /// An estimate of the time limit with which a nightly run would have left nothing.
    full_run_time: Option<Duration>,
    /// After how many seeds each injected bug was detected.
    detected_after: BTreeMap<String, u64>,
    trend_metrics: TrendMetrics,
    times: Times,
    /// For merged shards, the real time of the slowest.
    run_time: Option<Duration>,
    /// The time that the command had spent before it was resumed.
    run_time_before_resume: Duration,
    /// The output folders of failing seeds. Keeping them here keeps them locked against other commands.
    locked_folders: BTreeMap<PathBuf, RunFolder>,
    /// Those of them that got a plan before all seeds had finished.
    interim_folders: BTreeSet<PathBuf>,
    /// The HTML report of each failing run, by target and seed.
    report_paths: BTreeMap<(usize, u64), PathBuf>,
    /// The subjects of the failures that were printed when they were found.
    announced: BTreeSet<String>,
    last_write: LastWrite,
    write_errors: WriteErrors,
}

/// The progress at the last interim write, which determines when the next one is due.
#[derive(Clone, Copy, Default)]
struct LastWrite {
    /// The number of distinct failure causes.
    causes: usize,
    failed_seeds: u64,
    /// `None` makes the next write due immediately.
    at: Option<Instant>,
    /// How long the last finished write took.
    cost: Duration,
}

/// How far the command has got when its results are written.
#[derive(Clone, Copy)]
enum State<'r> {
    Running,
    /// All runs were stopped for this reason.
    Stopped(&'r Reason),
    Done,
}

impl OtherResults {
    /// Adds failures, sorted by subject and description and without duplicates, so that the list does not
    /// depend on sharding.
    fn add_failures(&mut self, failures: Vec<Failure>) {
        self.failures.extend(failures);
        self.failures.sort_by(|one, other| (&one.what, &one.saw).cmp(&(&other.what, &other.saw)));
        self.failures.dedup();
    }

    /// The real time so far.
    fn run_time(&self) -> Duration {
        self.run_time.unwrap_or_else(|| self.run_time_before_resume + elapsed())
    }

    /// The result of shrinking `cause`, if that has been tried.
    fn minimal(&self, cause: &Cause) -> Option<&ShrinkResult> {
        self.minimal.get(&cause.key()).map(|(_target, _seed, shrink_result)| shrink_result)
    }

    /// The timeline of each violation that has an explanation, including the events that its diagram hides.
    fn timelines(&self) -> Vec<Timeline> {
        let shrunk = self.minimal.values().filter_map(|(.., shrink_result)| shrink_result.explanation());
        shrunk.chain(self.explanations.values()).map(|explanation| explanation.timeline.clone()).collect()
    }
}

impl<'a> Results<'a> {
    pub fn new(targets: &'a [Target], bugs: &'a [Bug], repeat: Repeat<'a>, is_single_run: bool) -> Self {
        let tally = Mutex::new(Tally::new(targets.iter().map(Target::scenario_name), is_single_run));
        let repeat_all_command = current_command_line();
        let started = Instant::now();
        let summary_options = SummaryOptions::default();
        let other_results = Mutex::default();
        let is_final_written = Mutex::new(false);
        Self {
            targets,
            bugs,
            repeat_all_command,
            repeat,
            resume_command: None,
            out: None,
            is_single_run,
            summary_options,
            shard_set: None,
            history: None,
            started,
            tally,
            older: None,
            failing_runs: Mutex::default(),
            deliveries: Mutex::default(),
            other_results,
            is_final_written,
        }
    }

    pub fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock().expect("the tally's holders do not panic")
    }

    /// The failed runs among the seeds and the random settings.
    pub fn failed_runs(&self) -> u64 {
        let failed_seeds = self.tally().failed_runs();
        failed_seeds + self.with_random(|tally| tally.failed_runs())
    }

    /// Locks the results other than the seed tally.
    fn other_results(&self) -> MutexGuard<'_, OtherResults> {
        self.other_results.lock().expect("the lock's holders do not panic")
    }

    fn failing_runs(&self) -> MutexGuard<'_, FailingRuns> {
        self.failing_runs.lock().expect("the lock's holders do not panic")
    }

    pub const fn triage(&self, phase: Phase) -> Triage<'_> {
        Triage { phase, older: self.older.as_ref(), failing_runs: &self.failing_runs, comparer: None }
    }

    /// Whether these are the results of a nightly run, or of some of its shards.
    fn is_nightly(&self) -> bool {
        self.shard_set.is_some()
    }

    /// The invariant that the target was shrunk for, if the only target is a minimal case.
    fn minimal_case_invariant(&self) -> Option<&str> {
        let [Target { source: Source::Plan(plan), .. }] = self.targets else { return None };
        plan.shows.as_deref()
    }

    fn causes(&self) -> Vec<Cause> {
        // These violations will be withdrawn, so they are not worth shrinking.
        if self.is_unmatched() {
            return Vec::new();
        }
        causes::group_by_cause(&self.tally().by_target, self.minimal_case_invariant())
    }

    /// The plan of a cause's reported run.
    fn plan(&self, cause: &Cause) -> Plan {
        self.targets[cause.target].plan(cause.seed, self.bugs)
    }

    /// The recording of a cause's reported run, if it is of an external program and this process made it.
    fn recording(&self, cause: &Cause) -> Option<Arc<Recording>> {
        self.tally().by_target[cause.target].first_violation(cause.invariant, cause.seed)
    }

    /// Whether a phase other than the seeds, such as the regression cases, has finished.
    pub fn has_part(&self, phase: &str) -> bool {
        self.other_results().parts.iter().any(|part| part.what == phase)
    }

    /// Records a finished phase and its failures.
    pub fn add_part(&self, part: Part, failures: Vec<Failure>) {
        let mut other_results = self.other_results();
        other_results.parts.push(part);
        other_results.add_failures(failures);
        // Make an interim write due at once.
        other_results.last_write.at = None;
        // The write takes this lock too.
        drop(other_results);
        self.write_so_far();
    }

    /// Like [`Self::add_part`], for a phase that has passed its violations to [`Self::triage`].
    pub fn add_triaged_part(&self, phase: Phase, mut part: Part, failures: Vec<Failure>) {
        if self.triage(phase).has_new_failure() {
            part.verdict = part.verdict.max(Exit::Broken);
        }
        self.add_part(part, failures);
    }

    /// Records what a phase had no time for.
    pub fn set_skipped(&self, phase: &str, skipped: Vec<String>) {
        self.other_results().backlog.set(phase, skipped);
    }

    pub fn set_next_sweep_turn(&self, turn: u64) {
        self.other_results().next_sweep_turn = Some(turn);
    }

    /// See [`Backlog::keep_order_of`].
    pub fn keep_backlog_order_of(&self, previous: &Backlog) {
        self.other_results().backlog.keep_order_of(previous);
    }

    /// Keeps the metrics of repeated baselines that the trend of the nightly runs shows.
    pub fn add_trend_metrics(&self, by_scenario: TrendMetrics) {
        self.other_results().trend_metrics.extend(by_scenario);
    }

    /// Records the number of seeds that it took to detect an injected bug.
    pub fn add_detection(&self, bug: &str, seeds: u64) {
        self.other_results().detected_after.insert(bug.to_owned(), seeds);
    }

    /// Records the phase of the regression cases, including those that were skipped.
    pub fn add_corpus(&self, corpus_results: CorpusResults) {
        corpus_results.print_notes();
        let part = corpus_results.part();
        let CorpusResults { skipped, mut failures, .. } = corpus_results;
        if !skipped.is_empty() {
            let why = if signals::is_interrupted() { "interrupted before" } else { "time ran out before" };
            failures.push(corpus::skipped_failure(skipped.len() as u64, why));
        }
        self.set_skipped(corpus::PART, skipped);
        self.add_triaged_part(Phase::RegressionCases, part, failures);
    }
}
