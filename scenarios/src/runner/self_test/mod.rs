//! Tests whether one injected bug is detected.
//!
//! A *search* runs consecutive seeds with the bug enabled. Every search must violate the bug's outcome
//! invariant, and its mechanism invariant if it has one. As a control, the same seeds must pass without the
//! bug.

mod suite;

pub use suite::{check_all, detection_hints, failures};

use crate::error::Result;
use crate::input::catalogue::scenario_of;
use crate::input::targets::{self, Target};
use crate::process::clock::Instant;
use crate::process::external::with_program;
use crate::process::invocation::command;
use crate::runner::campaign::monitor::OnForcedExit;
use crate::runner::shrinking::{self, Budget};
use crate::runner::triage::{Judgement, Triage};
use groundhog_core::explore::shrink::{ShrinkError, Size};
use groundhog_core::protections::detected_by;
use groundhog_core::world::options::POLL_BUDGET;
use groundhog_engine::bugs::Bug;
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Crypto, Plan};
use groundhog_sim::run::{RunError, RunOptions, run};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// How soon one invariant detected the bug in each search.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Trial {
    pub invariant: &'static str,
    /// For each search, the number of seeds up to and including the first violation, or `None` if there was
    /// none.
    pub seeds: Vec<Option<u64>>,
}

impl Trial {
    /// Whether every search violated the invariant.
    pub fn detects(&self) -> bool {
        !self.seeds.is_empty() && self.seeds.iter().all(Option::is_some)
    }
}

/// The minimal case of one injected bug.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Shrunk {
    /// The seed that was shrunk.
    pub seed: u64,
    #[serde(flatten)]
    pub size: Size,
    /// Whether nothing more can be removed.
    pub one_minimal: bool,
    /// A description of the size and the time that shrinking took.
    pub words: String,
}

/// The self-test result of one bug.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Case {
    /// The injected bug's id.
    pub bug: &'static str,
    /// The scenario that was chosen for it.
    pub scenario: &'static str,
    /// The detections by the outcome invariant.
    pub outcome: Trial,
    /// The detections by the mechanism invariant, if the bug has one.
    pub mechanism: Option<Trial>,
    /// Every invariant that the searches violated, including the expected ones.
    pub broken: BTreeSet<&'static str>,
    /// The first seed that fails without the injected bug.
    pub broken_without: Option<u64>,
    /// Whether the triage has a violation that accounts for the failure of this test.
    #[serde(skip)]
    pub is_triaged: bool,
    /// The minimal case, if shrinking was requested.
    pub shrunk: Option<Shrunk>,
    /// Why shrinking failed.
    pub not_shrunk: Option<String>,
    /// The real time of this bug's whole test.
    pub real_time_ms: u64,
}

impl Case {
    /// The detections by each expected invariant.
    pub fn trials(&self) -> impl Iterator<Item = &Trial> {
        std::iter::once(&self.outcome).chain(&self.mechanism)
    }

    pub fn trials_mut(&mut self) -> impl Iterator<Item = &mut Trial> {
        std::iter::once(&mut self.outcome).chain(&mut self.mechanism)
    }

    /// Gives each trial an entry for a new search, which is filled in when its invariant detects the bug.
    fn begin_search(&mut self) {
        self.trials_mut().for_each(|trial| trial.seeds.push(None));
    }

    /// Records the invariants that the latest seed violated. The current search has run `seeds_run` seeds.
    fn record_violations(&mut self, violated: &[&'static str], seeds_run: u64) {
        self.broken.extend(violated);
        for trial in self.trials_mut() {
            let detected_after = trial.seeds.last_mut().expect("this search has an entry");
            if detected_after.is_none() && violated.contains(&trial.invariant) {
                *detected_after = Some(seeds_run);
            }
        }
    }

    fn is_detected_in_current_search(&self) -> bool {
        self.trials().all(|trial| matches!(trial.seeds.last(), Some(Some(_))))
    }

    /// Whether every expected invariant detected the bug.
    pub fn is_detected(&self) -> bool {
        self.trials().all(Trial::detects)
    }

    /// Whether the self-test of this bug passed.
    pub fn is_passed(&self) -> bool {
        self.is_detected() && self.broken_without.is_none() && self.not_shrunk.is_none()
    }

    /// The violated invariants other than the expected ones.
    pub fn other_invariants(&self) -> Vec<&'static str> {
        let is_other = |invariant: &&str| self.trials().all(|trial| trial.invariant != *invariant);
        self.broken.iter().copied().filter(is_other).collect()
    }
}

/// The distance between the first seeds of two searches.
pub const SEARCH_SPACING: u64 = 1_000_000;

/// The number of seeds within which a search from any first seed detects each injected bug. The rarest shows in
/// about one seed of 100, so the 200 that `self-test` uses by default would often miss it by chance.
pub const SEEDS_FOR_RAREST_BUG: u64 = 2_000;

/// The options of the self-test.
pub struct SelfTestConfig<'a> {
    /// The number of seeds within which each search must detect the bug.
    pub seeds: u64,
    /// The first seed of the first search. Each further search starts [`SEARCH_SPACING`] seeds later.
    pub from: u64,
    /// The number of searches. All must succeed, so one lucky seed is not enough.
    pub searches: u64,
    /// Whether to shrink the first failing plan of each bug.
    pub shrinks: bool,
    /// The folder to write minimal cases to, if any.
    pub out: Option<&'a Path>,
    /// The number of bugs to test in parallel.
    pub jobs: usize,
    /// Becomes true when the self-test must stop early.
    pub stop: Arc<AtomicBool>,
    /// Receives the violations of the controls.
    pub triage: Option<Triage<'a>>,
    /// Ends the command if a run does not stop.
    pub on_forced_exit: OnForcedExit<'a>,
}

impl SelfTestConfig<'_> {
    pub fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}

/// The result of a seed without an injected bug.
#[derive(Clone)]
enum Control {
    Passed,
    EndedEarly,
    Violated(Judgement),
}

/// Caches the control of each scenario and seed, so that bugs with the same scenario do not repeat these runs.
#[derive(Default)]
pub struct Controls {
    by_run: Mutex<BTreeMap<(&'static str, u64), Control>>,
}

impl Controls {
    /// `run` is called only if the result is not cached, and without holding the lock.
    fn get(
        &self,
        scenario: &'static str,
        seed: u64,
        run: impl FnOnce() -> Result<Control>,
    ) -> Result<Control> {
        let cache = || self.by_run.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(control) = cache().get(&(scenario, seed)) {
            return Ok(control.clone());
        }
        let control = run()?;
        cache().insert((scenario, seed), control.clone());
        Ok(control)
    }
}

/// Tests one injected bug. Returns `None` if it was stopped early.
///
/// # Errors
/// If a plan cannot be run.
pub fn test_bug(bug: Bug, config: &SelfTestConfig<'_>, controls: &Controls) -> Result<Option<Case>> {
    let started = Instant::now();
    let scenario = scenario_of(bug)?;
    let target = targets::find(scenario, &[])?.remove(0);
    let trial = |invariant| Trial { invariant, seeds: Vec::new() };
    let (outcome_invariant, mechanism_invariant) = detected_by(bug);
    let case = Case {
        bug: bug.id(),
        scenario,
        outcome: trial(outcome_invariant),
        mechanism: mechanism_invariant.map(trial),
        ..Case::default()
    };
    let mut test = BugTest { bug, target, config, case, first_failing: None };
    for first_seed in (0..config.searches).map(|search| config.from.saturating_add(search * SEARCH_SPACING)) {
        let Some(last_seed) = test.search(first_seed)? else { return Ok(None) };
        test.run_controls(first_seed..=last_seed, controls)?;
    }
    let BugTest { mut case, first_failing, .. } = test;
    if config.shrinks
        && let Some(FailingRun { plan, fingerprint }) = &first_failing
    {
        add_minimal_case(&mut case, plan, *fingerprint, config)?;
    }
    case.real_time_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
    Ok(if config.is_stopped() { None } else { Some(case) })
}

/// A run that violated the outcome invariant.
struct FailingRun {
    plan: Plan,
    fingerprint: [u8; 32],
}

/// The test of one bug while its searches run.
struct BugTest<'a> {
    bug: Bug,
    target: Target,
    config: &'a SelfTestConfig<'a>,
    /// The results so far.
    case: Case,
    /// The run to shrink.
    first_failing: Option<FailingRun>,
}

impl BugTest<'_> {
    /// Runs seeds with the bug until every expected invariant is violated, or the search has used all its
    /// seeds. Returns the last seed that it ran, or `None` if it was stopped.
    fn search(&mut self, first_seed: u64) -> Result<Option<u64>> {
        self.case.begin_search();
        let mut last_seed = first_seed;
        for seed in first_seed..first_seed.saturating_add(self.config.seeds) {
            if self.config.is_stopped() {
                return Ok(None);
            }
            last_seed = seed;
            // Only the run that will be shrunk needs a fingerprint.
            let needs_fingerprint = self.config.shrinks && self.first_failing.is_none();
            let (plan, outcome) = self.run_seed(seed, &[self.bug], needs_fingerprint)?;
            let violated: Vec<_> = outcome.violations.iter().map(|violation| violation.invariant).collect();
            if violated.contains(&self.case.outcome.invariant) {
                self.first_failing.get_or_insert(FailingRun { plan, fingerprint: outcome.fingerprint });
            }
            let seeds_run = seed - first_seed + 1;
            self.case.record_violations(&violated, seeds_run);
            if self.case.is_detected_in_current_search() {
                break;
            }
        }
        Ok(Some(last_seed))
    }

    /// Runs `seeds` without the bug, up to the first failure that is not known.
    fn run_controls(&mut self, seeds: RangeInclusive<u64>, controls: &Controls) -> Result<()> {
        if self.case.broken_without.is_some() {
            return Ok(());
        }
        for seed in seeds.take_while(|_| !self.config.is_stopped()) {
            match controls.get(self.case.scenario, seed, || self.run_control(seed))? {
                Control::Passed => {}
                Control::Violated(judgement) if judgement.is_known() => {
                    if self.case.broken_without.is_none() {
                        self.case.broken_without = Some(seed);
                        // A known violation does not explain a missed bug, which may be a new gap in the checks.
                        self.case.is_triaged = self.record(&judgement, seed) && self.case.is_detected();
                    }
                }
                failed => {
                    self.case.broken_without = Some(seed);
                    self.case.is_triaged =
                        matches!(failed, Control::Violated(judgement) if self.record(&judgement, seed));
                    break;
                }
            }
        }
        Ok(())
    }

    fn run_control(&self, seed: u64) -> Result<Control> {
        let (plan, outcome) = self.run_seed(seed, &[], /* needs_fingerprint */ false)?;
        let older = self.config.triage.and_then(|triage| triage.older);
        Ok(match Judgement::of(older, &plan, &outcome, POLL_BUDGET) {
            Some(judgement) => Control::Violated(judgement),
            None if outcome.has_passed() => Control::Passed,
            None => Control::EndedEarly,
        })
    }

    /// Passes a failing control to the triage. Returns whether there is one.
    fn record(&self, judgement: &Judgement, seed: u64) -> bool {
        let Some(triage) = self.config.triage else { return false };
        let repeat =
            command(["run", self.case.scenario, "--seed", &seed.to_string(), "--set", "crypto=keyed-hash"]);
        triage.record(judgement, &self.plan(seed, &[]), judgement.failure(with_program(repeat)));
        true
    }

    /// The keyed hash is faster than signatures.
    fn plan(&self, seed: u64, bugs: &[Bug]) -> Plan {
        Plan { crypto: Crypto::KeyedHash, ..self.target.plan(seed, bugs) }
    }

    fn run_seed(
        &self,
        seed: u64,
        bugs: &[Bug],
        needs_fingerprint: bool,
    ) -> Result<(Plan, Outcome), RunError> {
        let plan = self.plan(seed, bugs);
        // Skipping the fingerprint saves time.
        let ledger = LedgerOptions { unhashed: !needs_fingerprint, ..LedgerOptions::default() };
        let stop = Arc::clone(&self.config.stop);
        let outcome = run(&plan, RunOptions { ledger, stop, ..RunOptions::default() })?;
        Ok((plan, outcome))
    }
}

/// Shrinks a plan that violated the outcome invariant, and stores the result or the reason for failure in
/// `case`. Writes the minimal case if there is an output folder.
fn add_minimal_case(
    case: &mut Case,
    plan: &Plan,
    fingerprint: [u8; 32],
    config: &SelfTestConfig<'_>,
) -> Result<()> {
    // Bugs are already tested in parallel, so each one is shrunk with a single job.
    let budget =
        Budget { time: shrinking::time_limit(), jobs: 1, max_polls: POLL_BUDGET, shows_progress: false };
    match shrinking::shrink(plan, case.outcome.invariant, Some(fingerprint), &budget, config.on_forced_exit) {
        Ok(minimal) => {
            if let Some(folder) = config.out {
                let file = folder.join(format!("{}.json", groundhog_reports::format::file_stem(case.bug)));
                minimal.write(&file, minimal.explain().as_ref())?;
            }
            case.shrunk = Some(Shrunk {
                seed: plan.seed,
                size: minimal.shrunk.to,
                one_minimal: minimal.shrunk.one_minimal,
                words: minimal.summary(),
            });
        }
        Err(ShrinkError::Run(error)) => return Err(error.into()),
        Err(error) => case.not_shrunk = Some(error.to_string()),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trial(invariant: &'static str, seeds: &[Option<u64>]) -> Trial {
        Trial { invariant, seeds: seeds.to_vec() }
    }

    fn case(outcome: Trial, mechanism: Option<Trial>, broken: &[&'static str]) -> Case {
        Case { outcome, mechanism, broken: broken.iter().copied().collect(), ..Case::default() }
    }

    #[test]
    fn only_the_expected_invariants_count_as_detecting_a_bug() {
        // Each trial has two searches. `Some(n)` is a detection after n seeds, and `None` is a miss.
        let always = || trial("outcome", &[Some(1), Some(2)]);
        let partly = || trial("outcome", &[Some(1), None]);
        let never = || trial("mechanism", &[None, None]);
        for (case, is_detected, has_no_other_violation) in [
            (case(always(), None, &["outcome"]), true, true),
            (case(always(), None, &["outcome", "other"]), true, false),
            (case(partly(), None, &["outcome"]), false, true),
            (case(always(), Some(never()), &["outcome"]), false, true),
            (case(always(), Some(never()), &["outcome", "other"]), false, false),
            (case(never(), None, &[]), false, true),
            (case(trial("outcome", &[]), None, &[]), false, true),
        ] {
            assert_eq!((case.is_detected(), case.is_passed()), (is_detected, is_detected), "{case:?}");
            assert_eq!(case.other_invariants().is_empty(), has_no_other_violation, "{case:?}");
        }
        let mut failed_control = case(always(), None, &["outcome"]);
        failed_control.broken_without = Some(3);
        assert!(
            !failed_control.is_passed(),
            "an invariant that breaks without the injected bug proves nothing"
        );
        assert_eq!(case(always(), None, &["other", "outcome"]).other_invariants(), ["other"]);
    }
}
