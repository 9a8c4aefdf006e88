//! Collects the results of a command and writes them to the terminal and to files.
//!
//! Every output agrees with the exit code. Interim writes save findings while the command runs, so a killed
//! command leaves its failures and an INCOMPLETE summary.
//!
//! Each part of [`Results`] owns its state and its lock. `report.rs` combines them, and `output.rs` writes that. A
//! *phase* is one stage of a command, such as the seeds or the regression cases.

pub mod baselines;
pub mod causes;
mod description;
pub mod exit;
pub mod file_names;
mod findings;
mod first_violation;
mod folders;
pub mod history;
pub mod history_file;
mod interim;
pub mod merge;
mod minimal_cases;
pub mod node_state;
mod output;
pub mod overlap;
mod phases;
mod report;
pub mod requirements;
pub mod reruns;
pub mod run_identity;
pub mod saved;
mod scenario_requirements;
mod seeds;
pub mod slowdowns;
mod statistics;
pub mod survey;
mod times;
mod unfinished;
mod unmatched;
pub mod violation_output;
mod violations;

use crate::input::targets::Target;
use crate::process::clock::Instant;
use crate::process::invocation::current_command_line;
use crate::random_settings::RandomTally;
use crate::runner::campaign::monitor::Reason;
use crate::runner::campaign::tally::Tally;
use crate::runner::campaign::{Repeat, signals};
use crate::runner::corpus::{self, CorpusResults};
use crate::runner::deliveries::DeliveryTally;
use crate::runner::simulate::Invariants;
use crate::runner::triage::Phase;
use folders::OutputFolders;
use groundhog_engine::bugs::Bug;
use groundhog_reports::requirement::RequirementResult;
use groundhog_reports::{Exit, Failure, Part, RunFolder};
use history::HistoryTarget;
use interim::InterimOutput;
use minimal_cases::Shrinker;
use phases::Phases;
use run_identity::ShardSet;
use scenario_requirements::ScenarioRequirements;
use seeds::SeedResults;
use std::sync::{Mutex, MutexGuard, OnceLock};
use survey::SurveyResults;
use times::Timing;
use violations::Violations;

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

/// The results of a command in progress.
pub struct Results<'a> {
    /// The command line that repeats all runs.
    pub repeat_all_command: String,
    /// The command line that continues an unfinished nightly run, with its output folder and history.
    pub resume_command: Option<String>,
    pub summary_options: SummaryOptions,
    /// The nightly run and shards that these results belong to, if any.
    pub shard_set: Option<ShardSet>,
    /// The history to which a nightly run is appended at the end.
    pub history: Option<HistoryTarget>,
    /// When the command started.
    pub started: Instant,
    pub seeds: SeedResults<'a>,
    pub violations: Violations,
    pub timing: Timing,
    /// The comparison with the older build. Take no other lock while holding this one, or one of those below.
    pub deliveries: Mutex<DeliveryTally>,
    random: Mutex<RandomTally>,
    phases: Mutex<Phases>,
    interim: Mutex<InterimOutput>,
    /// The results of `--require`.
    required: OnceLock<Vec<RequirementResult>>,
    survey: OnceLock<SurveyResults>,
    folders: OutputFolders<'a>,
    /// Held during each write, so that writes do not overlap. True once the final report has been written.
    is_final_written: Mutex<bool>,
}

/// How far the command has got when its results are written.
#[derive(Clone, Copy)]
enum State<'r> {
    Running,
    /// All runs were stopped for this reason.
    Stopped(&'r Reason),
    Done,
}

impl<'a> Results<'a> {
    /// The files of a single run are written directly to `out`.
    pub fn new(
        targets: &'a [Target],
        bugs: &'a [Bug],
        repeat: Repeat<'a>,
        out: Option<RunFolder>,
        is_single_run: bool,
    ) -> Self {
        let tally = Mutex::new(Tally::new(targets.iter().map(Target::scenario_name), is_single_run));
        Self {
            repeat_all_command: current_command_line(),
            resume_command: None,
            summary_options: SummaryOptions::default(),
            shard_set: None,
            history: None,
            started: Instant::now(),
            seeds: SeedResults { targets, bugs, repeat, tally },
            violations: Violations::default(),
            timing: Timing::default(),
            deliveries: Mutex::default(),
            random: Mutex::default(),
            phases: Mutex::default(),
            interim: Mutex::default(),
            required: OnceLock::new(),
            survey: OnceLock::new(),
            folders: OutputFolders::new(out, targets, is_single_run),
            is_final_written: Mutex::new(false),
        }
    }

    pub fn tally(&self) -> MutexGuard<'_, Tally> {
        self.seeds.tally()
    }

    pub fn delivery_tally(&self) -> MutexGuard<'_, DeliveryTally> {
        self.deliveries.lock().expect("the lock's holders do not panic")
    }

    pub fn random(&self) -> MutexGuard<'_, RandomTally> {
        self.random.lock().expect("the lock's holders do not panic")
    }

    pub fn phases(&self) -> MutexGuard<'_, Phases> {
        self.phases.lock().expect("the lock's holders do not panic")
    }

    fn interim(&self) -> MutexGuard<'_, InterimOutput> {
        self.interim.lock().expect("the lock's holders do not panic")
    }

    pub fn shrinker(&self) -> Shrinker<'_> {
        let Self { seeds, violations, folders, .. } = self;
        Shrinker { seeds, violations, folders, save_progress: Box::new(|| self.save_progress()) }
    }

    pub fn scenario_requirements(&self) -> ScenarioRequirements<'_> {
        let has_all_seeds =
            self.shard_set.as_ref().is_none_or(|set| set.shards.len() == set.shard_count as usize);
        ScenarioRequirements::new(&self.seeds, self.is_nightly(), has_all_seeds)
    }

    /// The failed runs among the seeds and the random settings.
    pub fn failed_runs(&self) -> u64 {
        let failed_seeds = self.tally().failed_runs();
        failed_seeds + self.random().failed_runs()
    }

    /// Whether these are the results of a nightly run, or of some of its shards.
    fn is_nightly(&self) -> bool {
        self.shard_set.is_some()
    }

    /// Records a finished phase and its failures.
    pub fn add_part(&self, part: Part, failures: Vec<Failure>) {
        self.phases().add(part, failures);
        self.interim().make_due();
        self.write_so_far();
    }

    /// Like [`Self::add_part`], for a phase that has passed its violations to [`Violations::triage`].
    pub fn add_triaged_part(&self, phase: Phase, mut part: Part, failures: Vec<Failure>) {
        if self.violations.triage(phase).has_new_failure() {
            part.verdict = part.verdict.max(Exit::Broken);
        }
        self.add_part(part, failures);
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
        self.phases().backlog.set(corpus::PART, skipped);
        self.add_triaged_part(Phase::RegressionCases, part, failures);
    }
}
