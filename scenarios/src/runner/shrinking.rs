//! Runs the shrinker in parallel and writes its results.
//!
//! At the deadline or on Ctrl-C, it returns the smallest plan so far. The choice among candidates does not
//! depend on the number of cores.
//!
//! The search itself is in [`groundhog_sim::explore::shrink`](mod@groundhog_sim::explore::shrink). It
//! proposes *candidates*, which are simpler variants of the failing plan, and [`CandidateRunner`] runs them.
//! A result is `one_minimal` if the search finished, so that no single element can be removed.

use crate::runner::campaign::monitor::{OnForcedExit, run_with_watcher};
use crate::runner::campaign::{check, pool, signals};
use crate::runner::explanation::{Explanation, TEXT_COLUMNS, describe_violation};
use crate::runner::external_shrinking::{self, Reproduction, SAMPLE_RUNS};
use crate::support::print::progress::Progress;
use crate::support::print::text;
use crate::support::simulate::RunSettings;
use groundhog_reports::timeline::picture;
use groundhog_reports::{Failure, ReportError, counted, write_files};
use groundhog_sim::explore::shrink::{
    self as search, CandidateResult, OutOfTime, Plans, Runner, ShrinkError, Shrunk, Size,
};
use groundhog_sim::invariants::InvariantSelection;
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::outcome::Cut;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunError, RunOptions, run};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// The default time limit for shrinking one failure.
const DEFAULT_TIME: Duration = Duration::from_secs(60);

static TIME_OVERRIDE: OnceLock<Duration> = OnceLock::new();

/// Replaces the default time limit for this process. Only the first call has an effect.
pub fn set_time_limit(limit: Duration) {
    TIME_OVERRIDE.get_or_init(|| limit);
}

/// The time limit for shrinking one failure.
pub fn time_limit() -> Duration {
    TIME_OVERRIDE.get().copied().unwrap_or(DEFAULT_TIME)
}

/// How long work may continue after a stop request.
const GRACE: Duration = Duration::from_secs(300);

/// The limits on shrinking one failure.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// Real time for one failure.
    pub time: Duration,
    /// The number of parallel runs.
    pub jobs: usize,
    /// The maximum number of task polls in one run.
    pub max_polls: u64,
    /// Whether to show a progress bar.
    pub shows_progress: bool,
}

/// A shrunk plan.
#[derive(Clone, Debug)]
pub struct ShrunkPlan {
    pub shrunk: Shrunk,
    /// The seed of the original plan.
    seed: u64,
    /// The real time that shrinking took.
    pub elapsed: Duration,
    /// An internal error in a candidate run. It does not end the search.
    defect: Option<String>,
    /// How often the plan fails. Present only for an external program whose runs are not deterministic.
    reproduction: Option<Reproduction>,
}

/// Shrinks `plan` while it violates `invariant`.
///
/// `fingerprint` comes from the run that found the failure. If it is given, running `plan` again must produce
/// the same one. This check is skipped for an external program, which may not be deterministic.
pub fn shrink(
    plan: &Plan,
    invariant: &str,
    fingerprint: Option<[u8; 32]>,
    budget: &Budget,
    on_forced_exit: OnForcedExit<'_>,
) -> Result<ShrunkPlan, ShrinkError> {
    shrink_from(plan, invariant, FirstRun { fingerprint, result: None }, budget, on_forced_exit)
}

/// The results of the run that found a failure.
pub struct FirstRun {
    pub fingerprint: Option<[u8; 32]>,
    /// Its result, which saves running an external program again.
    pub result: Option<CandidateResult>,
}

/// Like [`shrink`], for a caller that has kept more of the first run.
pub fn shrink_from(
    plan: &Plan,
    invariant: &str,
    first_run: FirstRun,
    budget: &Budget,
    on_forced_exit: OnForcedExit<'_>,
) -> Result<ShrunkPlan, ShrinkError> {
    let started = Instant::now();
    let original_size = Size::of(plan);
    let bar = budget.shows_progress.then(|| Progress::new(None, "runs"));
    let progress = |current_size: Size, runs: u64| {
        if let Some(bar) = &bar {
            bar.set_position(
                runs,
                &format!("shrinking {invariant}: {}", describe_sizes(original_size, current_size)),
            );
        }
    };
    let deadline = started + budget.time;
    let stop = Arc::new(AtomicBool::new(false));
    // A watcher thread calls this repeatedly, until it requests the stop.
    let poll_stop = || {
        if signals::is_interrupted() {
            text::err("stopping after the current runs; interrupt again to exit immediately\n");
        }
        let must_stop = signals::is_interrupted() || Instant::now() >= deadline;
        stop.store(must_stop, Ordering::Relaxed);
        must_stop
    };
    let mut runner = CandidateRunner {
        jobs: budget.jobs,
        deadline,
        stop: Arc::clone(&stop),
        max_polls: budget.max_polls,
        candidate_polls: budget.max_polls,
        progress: &progress,
        defect: None,
    };
    // If the search is still running `GRACE` after a stop, the watcher calls `on_forced_exit` and exits.
    let (shrunk, reproduction) = run_with_watcher(GRACE, poll_stop, on_forced_exit, || {
        if plan.protection.is_external() {
            let run_settings = RunSettings { max_polls: budget.max_polls, ..RunSettings::default() };
            // An external program may not be deterministic, so this also measures how often the plan fails.
            let shrunk =
                external_shrinking::shrink(plan, invariant, first_run.result, &mut runner, &run_settings);
            shrunk.map(|(shrunk, reproduction)| (shrunk, Some(reproduction)))
        } else {
            search::shrink(plan, invariant, &mut runner, first_run.fingerprint).map(|shrunk| (shrunk, None))
        }
    })?;
    // A plan that always fails identically needs no note on how often it fails.
    let reproduction = reproduction.filter(|reproduction| !reproduction.is_exact());
    Ok(ShrunkPlan {
        shrunk,
        seed: plan.seed,
        elapsed: started.elapsed(),
        defect: runner.defect,
        reproduction,
    })
}

/// The failure for a plan that did not repeat its violation or its fingerprint when it was run again.
pub fn flaky_failure(error: &ShrinkError) -> Failure {
    check::with_usual_causes(check::nondeterminism_failure(match error {
        ShrinkError::Flaky(runs) => runs.to_string(),
        error => error.to_string(),
    }))
}

/// Describes a shrunk plan's size, such as `1 action, 2 faults, 2 nodes (from 214 actions)`.
pub fn describe_sizes(original: Size, shrunk: Size) -> String {
    let parts = [(shrunk.actions, "action"), (shrunk.faults, "fault"), (shrunk.nodes, "node")];
    let final_size = parts.map(|(number, noun)| counted(number as u64, noun)).join(", ");
    let original_size = format!(" (from {})", counted(original.actions as u64, "action"));
    if original.actions == shrunk.actions { final_size } else { final_size + &original_size }
}

impl ShrunkPlan {
    /// A one-line summary of the size and the time taken.
    pub fn summary(&self) -> String {
        let stopped = if self.shrunk.one_minimal { "" } else { ", stopped early" };
        let sizes = describe_sizes(self.shrunk.from, self.shrunk.to);
        let reproduction = self.reproduction.as_ref().map(|reproduction| format!("; {reproduction}"));
        format!(
            "{sizes}, shrunk in {:.1} s{stopped}{}",
            self.elapsed.as_secs_f64(),
            reproduction.unwrap_or_default()
        )
    }

    /// Whether the shrunk plan passed in all the runs that measured how often it fails. This can happen only
    /// with an external program that is not deterministic.
    pub fn never_reproduces(&self) -> bool {
        self.reproduction.as_ref().is_some_and(|reproduction| reproduction.failures == 0)
    }

    /// Runs the plan again to explain its violation.
    pub fn explain(&self) -> Option<Explanation> {
        let Shrunk { plan, violation, .. } = &self.shrunk;
        // A program that is not deterministic may need several runs to fail again.
        let attempts = if self.reproduction.is_some() { SAMPLE_RUNS } else { 1 };
        (0..attempts)
            .find_map(|_| Explanation::best_effort(plan, violation.invariant, &RunSettings::default()))
    }

    /// The text file next to the plan: the violation, the plan in words, the cause and the diagram.
    fn description(&self, explanation: Option<&Explanation>) -> String {
        let Shrunk { plan, violation, .. } = &self.shrunk;
        let indented = |sentences: &[String]| -> String {
            sentences
                .iter()
                .map(|sentence| format!("  {}\n", text::wrapped(sentence, TEXT_COLUMNS, 4)))
                .collect()
        };
        let bugs = match &plan.bugs[..] {
            [] => String::new(),
            bugs => format!(", injected bug {}", bugs.join(", ")),
        };
        let (violation_text, plan_text, cause_text) = match explanation {
            Some(Explanation { description, plan: plan_sentences, settings, cause, timeline, .. }) => {
                let mut sentences = plan_sentences.clone();
                if !settings.is_empty() {
                    sentences.push(format!("settings: {}", settings.join(", ")));
                }
                // `story` selects the events of the sequence diagram, and `picture` draws it as text.
                let diagram = picture(timeline.story(), TEXT_COLUMNS);
                let cause_text = format!("Cause:\n\n{}\n{diagram}", indented(cause));
                (description.clone(), indented(&sentences), cause_text)
            }
            None => (
                describe_violation(violation),
                indented(&plan.sentences()),
                "Another run of this plan did not show the violation.\n".to_owned(),
            ),
        };
        let violation_text = text::wrapped(&violation_text, TEXT_COLUMNS, 2);
        format!(
            "{}\n  {violation_text}\n\nShrunk from {} seed {}{bugs}:\n\n{plan_text}\n{cause_text}",
            violation.invariant, plan.scenario, self.seed
        )
    }

    /// Writes the plan and its `.txt` description.
    pub fn write(&self, file: &Path, explanation: Option<&Explanation>) -> Result<(), ReportError> {
        if let Some(why) = &self.defect {
            text::err(format_args!(
                "note: the simulator failed on a shrink candidate, please report it: {why}\n"
            ));
        }
        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        let files = [
            (format!("{name}.json"), self.shrunk.plan.to_json()),
            (format!("{name}.txt"), self.description(explanation)),
        ];
        write_files(folder_of(file), &files).map(drop)
    }
}

/// The folder that a file is in.
pub fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// A candidate's poll budget per event of the original run. It is orders of magnitude more than a run needs.
const POLLS_PER_EVENT: u64 = 100;

/// The poll budget that every candidate gets in addition.
const BASE_POLLS: u64 = 1_000_000;

/// Runs shrink candidates in parallel.
pub struct CandidateRunner<'a> {
    pub jobs: usize,
    /// No candidate is run after this.
    pub deadline: Instant,
    /// Set to stop the candidates in progress.
    pub stop: Arc<AtomicBool>,
    /// The maximum number of task polls in a run of the original plan.
    pub max_polls: u64,
    /// The maximum number of task polls in a candidate run. `Runner::run` derives it from the size of the
    /// original run, so that a candidate that loops is stopped early.
    pub candidate_polls: u64,
    /// Receives the current size and the number of runs.
    pub progress: &'a (dyn Fn(Size, u64) + Sync),
    /// An internal error in a candidate run. It does not end the search.
    pub defect: Option<String>,
}

impl CandidateRunner<'_> {
    /// Runs one candidate, checking only `invariant`. Returns `None` if time ran out.
    fn run_candidate(&self, invariant: &str, plan: &Plan) -> Option<Result<CandidateResult, RunError>> {
        if self.stop.load(Ordering::Relaxed) || Instant::now() >= self.deadline {
            return None;
        }
        // A candidate needs no fingerprint, so its events are not hashed.
        let ledger =
            LedgerOptions { invariants: only_invariant(invariant), unhashed: true, ..Default::default() };
        let stop = Arc::clone(&self.stop);
        let poll_budget = self.candidate_polls;
        let outcome = run(plan, RunOptions { ledger, poll_budget, stop, ..RunOptions::default() });
        // `cut` is the reason why the run ended early. An interrupted run has no usable result.
        match outcome.map(|outcome| CandidateResult::of(&outcome, invariant)) {
            Ok(CandidateResult { cut: Some(Cut::Interrupted), .. }) => None,
            result => Some(result),
        }
    }
}

fn only_invariant(invariant: &str) -> InvariantSelection {
    InvariantSelection::Ids([invariant.to_owned()].into())
}

impl Runner for CandidateRunner<'_> {
    /// The index and result of the first candidate that violates `invariant`.
    fn first_broken(
        &mut self,
        invariant: &str,
        candidates: &mut Plans<'_>,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
        // The result is decided by the first candidate, in order, that violates the invariant or runs out of
        // time.
        let mut decision = Ok(None);
        let decided = AtomicBool::new(false);
        let mut candidate_index = 0;
        let mut defect = None;
        // The first closure runs in parallel. The second receives the results in the order of the candidates.
        pool::run(
            self.jobs,
            candidates.take_while(|_| !decided.load(Ordering::Relaxed)),
            |_, plan| self.run_candidate(invariant, plan),
            |_, result| {
                match result {
                    // Candidates that were already running when an earlier one decided are ignored.
                    _ if decided.load(Ordering::Relaxed) => {}
                    None => decision = Err(OutOfTime),
                    // `breaks` means that the candidate violates the invariant.
                    Some(Ok(result)) if result.breaks() => decision = Ok(Some((candidate_index, result))),
                    // The candidate passes, or simplifying it made the plan invalid.
                    Some(Ok(_) | Err(RunError::Plan(_))) => {}
                    Some(Err(error)) => defect = Some(error.to_string()),
                }
                decided.store(!matches!(decision, Ok(None)), Ordering::Relaxed);
                candidate_index += 1;
            },
        );
        self.defect = self.defect.take().or(defect);
        decision
    }

    /// Runs one plan with its fingerprint, even after the deadline.
    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError> {
        let ledger = LedgerOptions { invariants: only_invariant(invariant), ..LedgerOptions::default() };
        let outcome = run(plan, RunOptions { ledger, poll_budget: self.max_polls, ..RunOptions::default() })?;
        // Bound later candidates by the size of this run, so that one that loops does not use up the time.
        let polls = outcome.events.saturating_mul(POLLS_PER_EVENT).saturating_add(BASE_POLLS);
        self.candidate_polls = polls.min(self.max_polls);
        Ok(CandidateResult::of(&outcome, invariant))
    }

    /// Reports progress.
    fn at(&mut self, smallest: Size, runs: u64) {
        (self.progress)(smallest, runs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::plan::Crypto;
    use groundhog_sim::streams::benchmark_plans;
    use std::time::Duration;

    const INVARIANT: &str = "commit/release";

    /// A plan without faults or bugs, in which each action sends one message.
    fn passing_plan(action_count: usize) -> Plan {
        // `admissions` needs at least nine nodes.
        let nodes = 9;
        let messages_per_stream = 1;
        let mut plan = benchmark_plans::admissions(nodes, messages_per_stream, Crypto::KeyedHash);
        plan.actions.truncate(action_count);
        plan
    }

    /// Shrinks a plan of six actions whose injected bug violates [`INVARIANT`].
    fn shrink_buggy_plan(fingerprint: Option<[u8; 32]>, time: Duration) -> Result<ShrunkPlan, ShrinkError> {
        let mut plan = passing_plan(6);
        plan.bugs.push("early-release".to_owned());
        let budget = Budget { time, jobs: 2, max_polls: 10_000_000, shows_progress: false };
        shrink(&plan, INVARIANT, fingerprint, &budget, &|| unreachable!("every run ends"))
    }

    #[test]
    fn a_plan_shrinks_to_a_minimal_case_unless_time_has_run_out() {
        let minimal = shrink_buggy_plan(None, Duration::from_secs(600)).expect("it shrinks");
        assert!(minimal.shrunk.one_minimal && minimal.defect.is_none());
        // The bug returns a result before its batch is durable. One message between two nodes shows that.
        assert_eq!((minimal.shrunk.to.actions, minimal.shrunk.to.nodes), (1, 2), "{:?}", minimal.shrunk.plan);
        // Without any time, the size after shrinking (`to`) is the original size (`from`).
        let unshrunk = shrink_buggy_plan(None, Duration::ZERO).expect("the plan violates the invariant");
        assert_eq!((unshrunk.shrunk.to, unshrunk.shrunk.one_minimal), (unshrunk.shrunk.from, false));
    }

    #[test]
    fn a_changed_fingerprint_is_reported_as_nondeterminism() {
        // Claim that the first run had a fingerprint that no real run has.
        let error = shrink_buggy_plan(Some([9; 32]), Duration::from_secs(600)).expect_err("no run has it");
        let ShrinkError::Flaky(flaky) = &error else { panic!("{error}") };
        // The second run violates the invariant again, but its fingerprint is not the given one.
        assert!(flaky.broke_again && flaky.first == [9; 32], "{error}");
        assert!(error.to_string().starts_with("not deterministic"), "{error}");
    }

    #[test]
    fn the_first_candidate_in_order_wins_on_any_number_of_cores_and_none_after_the_deadline() {
        // A short plan that passes, and the same plan with a bug that violates `commit/release`.
        let sound = passing_plan(2);
        let mut buggy = sound.clone();
        buggy.bugs.push("early-release".to_owned());
        let plans = [sound, buggy];
        const SOUND: usize = 0;
        const BUGGY: usize = 1;
        // The plan and schedule seed of each candidate. The first buggy one has index 2.
        let runs = [(SOUND, 1), (SOUND, 2), (BUGGY, 3), (SOUND, 4), (BUGGY, 5), (BUGGY, 6)];
        let plan = |(index, schedule_seed): (usize, u64)| Plan { schedule_seed, ..plans[index].clone() };
        let batch = || runs.into_iter().map(plan);
        for jobs in [1, 2, 5] {
            let runner = |time| CandidateRunner {
                jobs,
                deadline: Instant::now() + time,
                stop: Arc::default(),
                max_polls: 1_000_000,
                candidate_polls: 1_000_000,
                progress: &|_, _| (),
                defect: None,
            };
            let mut in_time = runner(Duration::from_secs(600));
            let found = in_time.first_broken("commit/release", &mut batch()).expect("there is time");
            let (candidate_index, result) = found.expect("the injected bug shows");
            assert_eq!(
                (candidate_index, result.broken.map(|broken| broken.invariant)),
                (2, Some("commit/release"))
            );
            // No candidate violates this other invariant.
            assert_eq!(in_time.first_broken("streams/one-digest", &mut batch()), Ok(None));
            assert_eq!(runner(Duration::ZERO).first_broken("commit/release", &mut batch()), Err(OutOfTime));
        }
    }
}
