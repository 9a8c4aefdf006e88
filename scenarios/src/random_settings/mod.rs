//! Runs scenarios with random legal settings, to check that verdicts are correct outside the shipped
//! configurations.
//!
//! A seed determines the scenario, the settings and the plan.
//!
//! `sample` chooses the settings, or `mix` takes those of a second scenario. For half of the seeds, `script` writes a scenario with a random script instead.
//! [`RandomRuns`] runs the plan and classifies the result as a [`Verdict`], and [`RandomTally`] counts the verdicts.

mod aim;
mod entry;
mod mix;
mod reach;
mod sample;
mod script;
mod sizes;
mod tally;

pub use reach::Reach;
pub use tally::{RandomTally, Verdict, ViolatingRun};

use crate::input::scenario_file::Setting;
use crate::input::targets::{self, Source, Target};
use crate::process::clock::Instant;
use crate::process::registration::REGISTERED;
use crate::runner::campaign::check::OlderBuild;
use crate::runner::campaign::monitor::{Monitor, OnForcedExit};
use crate::runner::campaign::{pool, signals};
use crate::runner::deliveries::Comparer;
use crate::runner::explanation::explained;
use crate::runner::recording::simulate_or_record;
use crate::runner::simulate::{RunSettings, run_options};
use crate::runner::triage::{Judgement, Novelty};
use groundhog_core::plan::dice::Dice;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure, Totals};
use groundhog_sim::outcome::Cut;
use groundhog_sim::plan::{Plan, Scenario};
use groundhog_sim::run::{RunError, run_sabotaged};
use script::RandomScript;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

/// The name under which reports list these runs, which are one phase of a nightly run.
pub const PHASE: &str = "random settings";

/// The subject of the failure if a run passes although a node has stopped serving.
const MISSED_SABOTEUR: &str = "saboteur";

/// The work limit of one run, in polls of its tasks. Random settings can make a run arbitrarily large, and
/// the limit keeps one seed from using up the time of the others. Such a run ends as `Verdict::TooLong`.
const MAX_POLLS: u64 = 300_000;

/// The same for a random script, which has few messages. One that needs more mostly waits for timers.
const MAX_SCRIPT_POLLS: u64 = 60_000;

/// The share of random scripts whose recoveries are probed, which takes a second run.
const PROBED_PER_MILLE: u64 = 100;

/// The share of passing random scripts that are repeated with a saboteur.
const SABOTAGED_PER_MILLE: u64 = 125;

/// The share of the runs without a script that mix two scenarios.
const MIXED_PER_MILLE: u64 = 500;

/// Stops the rare run whose work is not in polls, such as days of millisecond timers outside any node.
const MAX_REAL_TIME: Duration = Duration::from_secs(10);

/// Runs with random settings.
pub struct RandomRuns<'a> {
    /// The scenarios that settings are applied to.
    pub targets: &'a [Target],
    /// Injected bugs to enable.
    pub bugs: &'a [Bug],
    /// The build that decides which violations are known.
    pub older: Option<&'a OlderBuild>,
    /// Compares the deliveries of passing runs with that build.
    pub comparer: Option<Comparer<'a>>,
    /// Whether every run has a random script, instead of half of them.
    pub only_scripts: bool,
    /// Number of parallel runs.
    pub jobs: usize,
    /// When to stop.
    pub deadline: Instant,
    /// Watches memory and signals.
    pub monitor: &'a Monitor,
    /// Ends the command if a run does not stop.
    pub on_forced_exit: OnForcedExit<'a>,
    /// Formats arguments as a command to paste.
    pub command: fn(Vec<String>) -> String,
}

impl RandomRuns<'_> {
    /// Runs `seeds` until the deadline. `report` receives each seed in order, with its repeat command, followed
    /// by any generated scenario file, its verdict and what it has reached.
    pub fn run(
        &self,
        seeds: impl Iterator<Item = u64> + Send,
        mut report: impl FnMut(u64, &str, Verdict, Reach) + Send,
    ) {
        let seeds = seeds.take_while(|_| !self.is_stopped());
        // A run that the deadline or a stop request interrupts has no result. Neither it nor any later seed
        // is reported. The reported seeds then have no gaps, so their number tells a resumed phase where to
        // continue.
        let mut is_interrupted = false;
        let work = |_worker, seed: &u64| {
            let mut reach = Reach::default();
            let result = self.run_seed(*seed, &mut reach);
            (result, reach, self.is_stopped())
        };
        pool::run(self.jobs, seeds, work, |seed, (result, reach, was_stopped)| {
            let (repeat, verdict) = result;
            // `TooLong` means that the run either reached its work limit or was interrupted. `was_stopped`
            // distinguishes the two.
            is_interrupted |= was_stopped && matches!(verdict, Verdict::TooLong);
            if !is_interrupted {
                report(seed, &repeat, verdict, reach);
            }
        });
    }

    fn is_stopped(&self) -> bool {
        signals::is_interrupted() || self.monitor.is_stopped() || Instant::now() >= self.deadline
    }

    /// Chooses a scenario and settings for `seed` and runs them. Returns how to repeat that, and the verdict.
    fn run_seed(&self, seed: u64, reach: &mut Reach) -> (String, Verdict) {
        let base_target = choose_target(self.targets, seed);
        let second = choose_second_scenario(self.targets, base_target, seed);
        // The input is kept outside the closure, so that a failure has it even after a panic.
        let mut input = RandomInput::new(base_target, seed, self.only_scripts);
        let plan = catch_unwind(AssertUnwindSafe(|| input.generate(base_target, second, self.bugs, seed)));
        // Saboteurs would take much of the time that is set aside for comparing scripts.
        let is_for_comparison = self.only_scripts && self.comparer.is_some();
        let mut verdict = match plan {
            Ok(Ok(mut plan)) => match self.run_plan(&mut plan, &input, reach) {
                Verdict::Passed if input.is_sabotaged(seed) && !is_for_comparison => {
                    self.repeat_with_saboteur(&plan)
                }
                verdict => verdict,
            },
            // Each setting is legal alone, but together they do not form a valid scenario.
            Ok(Err(error)) => Verdict::Contradictory(error),
            Err(_) => incomplete("groundhog itself", "generating the plan panicked"),
        };
        let repeat = self.repeat_command(base_target, seed, &input);
        if let Some(failure) = verdict.failure_mut() {
            failure.repeat = Some(repeat.clone());
            if let RandomInput::Script(file) = &input {
                failure.details.push((Failure::SCENARIO_FILE, file.to_string()));
            }
        }
        match input {
            RandomInput::Settings(_) => (repeat, verdict),
            RandomInput::Script(file) => (format!("{repeat}\n{file}"), verdict),
        }
    }

    /// Runs `plan` within the work limits, and classifies the outcome.
    fn run_plan(&self, plan: &mut Plan, input: &RandomInput, reach: &mut Reach) -> Verdict {
        let max_polls = input.max_polls();
        // Exceeding a ceiling is normally a violation, but here it only shows that the settings go beyond the
        // protection's guarantee. Ceilings change no event, so they are removed for the run and checked
        // separately below.
        let ceilings = std::mem::take(&mut plan.deviations);
        let run_settings = RunSettings { max_polls, ..RunSettings::default() };
        let deadline = self.deadline.min(Instant::now() + MAX_REAL_TIME);
        let run = || simulate_or_record(plan, &run_settings);
        let (outcome, recording) =
            match self.monitor.run_until(deadline, &run_settings.stop, self.on_forced_exit, run) {
                Ok(run) => run,
                Err(RunError::Plan(error)) => return Verdict::Contradictory(error.to_string()),
                Err(error) => return incomplete("groundhog itself", &error.to_string()),
            };
        let older_plan = self.older.is_some_and(|older| older.had_plan(plan)).then_some(&*plan);
        if let Some(judgement) = Judgement::against(self.older, older_plan, &outcome, max_polls) {
            if judgement.novelty == Novelty::Interrupted {
                return Verdict::TooLong;
            }
            // The caller adds the repeat command, which also reports the most severe violation.
            let run_settings = RunSettings { max_polls, ..RunSettings::stopped_by(&self.monitor.stop) };
            let failure = explained(judgement.failure(""), plan, &run_settings, recording.as_ref());
            return Verdict::Violated(Box::new(ViolatingRun { failure, judgement, plan: plan.clone() }));
        }
        match outcome.cut {
            Some(Cut::Livelock { .. }) => {
                return incomplete("livelock", "tasks ran without advancing simulated time");
            }
            Some(_) => return Verdict::TooLong,
            None => {}
        }
        *reach = Reach::of_finished_run(plan, &outcome, matches!(input, RandomInput::Script(_)));
        if let Some(comparer) = self.comparer {
            let run_settings = RunSettings { max_polls: 2 * max_polls, ..RunSettings::default() };
            let compare = || comparer.offer(plan, &outcome, &run_settings);
            self.monitor.run_until(self.deadline, &run_settings.stop, self.on_forced_exit, compare);
        }
        for (deviation, count) in &outcome.deviations {
            if ceilings.get(*deviation).is_some_and(|ceiling| count > ceiling) {
                return Verdict::ExceedsGuarantee(deviation);
            }
        }
        // Violations and early ends were handled above, and the run is not repeated to check its determinism.
        // The only result left besides a pass is that no traffic was checked.
        match Totals::of_run(plan, &outcome, false).exit() {
            Exit::Passed => Verdict::Passed,
            _ => Verdict::NothingChecked,
        }
    }

    /// Repeats a run that has passed with a node that stops serving, so that it must fail.
    fn repeat_with_saboteur(&self, plan: &Plan) -> Verdict {
        let run_settings = RunSettings { max_polls: MAX_POLLS, ..RunSettings::default() };
        let deadline = self.deadline.min(Instant::now() + MAX_REAL_TIME);
        let run = || run_sabotaged(plan, &run_options(&run_settings, None));
        match self.monitor.run_until(deadline, &run_settings.stop, self.on_forced_exit, run) {
            Ok(Some((_, outcome))) if !outcome.violations.is_empty() => Verdict::CaughtSaboteur,
            Ok(Some((saboteur, outcome))) if outcome.has_passed() => {
                let description = format!("the checks of liveness passed although {saboteur}");
                Verdict::MissedSaboteur(Box::new(Failure::new(Exit::Broken, MISSED_SABOTEUR, description)))
            }
            Ok(Some(_)) => Verdict::TooLong,
            Ok(None) => Verdict::Passed,
            Err(error) => incomplete("groundhog itself", &error.to_string()),
        }
    }

    fn repeat_command(&self, base_target: &Target, seed: u64, input: &RandomInput) -> String {
        let base = base_target.argument.as_str();
        let seed = &seed.to_string();
        let mut arguments = Vec::new();
        match input {
            RandomInput::Settings(settings) => {
                arguments.extend(["run", base, "--seed", seed].map(str::to_owned));
                for Setting { key, value } in settings {
                    arguments.extend(["--set".to_owned(), format!("{key}={value}")]);
                }
            }
            RandomInput::Script(_) => {
                arguments.extend(
                    ["random-settings", base, "--scripts", "--from", seed, "--runs", "1"].map(str::to_owned),
                );
            }
        }
        for bug in self.bugs.iter().filter(|bug| base_target.protection().vocabulary().bugs.contains(bug)) {
            arguments.extend(["--bug".to_owned(), bug.id().to_owned()]);
        }
        (self.command)(arguments)
    }
}

/// Chooses a scenario with a probability proportional to its share of seeds.
fn choose_target(targets: &[Target], seed: u64) -> &Target {
    let shares = targets.iter().map(|target| (target, target.seeds_per_thousand() as u32));
    Dice::new(seed, "random scenario", 0).weighted(&shares.collect::<Vec<_>>())
}

/// For some seeds, another scenario of the same protection.
fn choose_second_scenario<'t>(targets: &'t [Target], first: &Target, seed: u64) -> Option<&'t Scenario> {
    let mut dice = Dice::new(seed, "second scenario", 0);
    let others =
        targets.iter().filter(|other| other.argument != first.argument).filter_map(Target::as_scenario);
    let candidates = Vec::from_iter(others.filter(|other| other.protection == first.protection()));
    if dice.per_mille(MIXED_PER_MILLE) { dice.pick(&candidates).copied() } else { None }
}

/// Whether the protections of this command are the built-in ones. Others need not survive what a script can do,
/// such as restoring a backup or exceeding a tolerance for clocks.
pub fn allows_scripts() -> bool {
    REGISTERED.get().is_none()
}

/// A random script needs traffic, for which the random calls have no entry.
pub fn can_have_script(target: &Target) -> bool {
    !target.protection().entry_kinds().is_empty()
}

/// What a seed makes of its scenario.
enum RandomInput {
    Settings(Vec<Setting>),
    Script(RandomScript),
}

impl RandomInput {
    /// An empty input of the kind that `seed` has.
    fn new(base_target: &Target, seed: u64, only_scripts: bool) -> Self {
        let is_chosen =
            only_scripts || (allows_scripts() && Dice::new(seed, "has a script", 0).per_mille(500));
        if is_chosen && can_have_script(base_target) {
            Self::Script(RandomScript::default())
        } else {
            Self::Settings(Vec::new())
        }
    }

    fn is_sabotaged(&self, seed: u64) -> bool {
        matches!(self, Self::Script(_)) && Dice::new(seed, "is sabotaged", 0).per_mille(SABOTAGED_PER_MILLE)
    }

    const fn max_polls(&self) -> u64 {
        match self {
            Self::Settings(_) => MAX_POLLS,
            Self::Script(_) => MAX_SCRIPT_POLLS,
        }
    }

    /// Samples the input, and generates the plan. Fails if settings contradict each other.
    fn generate(
        &mut self,
        base_target: &Target,
        second: Option<&Scenario>,
        bugs: &[Bug],
        seed: u64,
    ) -> Result<Plan, String> {
        let Some(base) = base_target.as_scenario() else {
            *self = Self::Settings(Vec::new());
            return Ok(base_target.plan(seed, bugs));
        };
        let target = match self {
            Self::Settings(settings) => {
                match second {
                    Some(second) => mix::mix(base, second, seed, settings),
                    None => sample::sample(base, seed, settings),
                }
                // Read the settings as `run --set` does, so that the repeat command gives the same plan.
                targets::find(&base_target.argument, settings)?.remove(0)
            }
            Self::Script(file) => {
                let source = Source::Scenario(Box::new(file.sample(base, bugs, seed)?));
                let probes_recovery = Some(Dice::new(seed, "probes", 0).per_mille(PROBED_PER_MILLE));
                Target { probes_recovery, ..Target::new(&base_target.argument, source) }
            }
        };
        Ok(target.plan(seed, bugs))
    }
}

fn incomplete(subject: &str, description: &str) -> Verdict {
    Verdict::Failed(Box::new(Failure::new(Exit::Incomplete, subject, description)))
}
