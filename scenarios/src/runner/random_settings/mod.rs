//! Runs scenarios with random legal settings, to check that verdicts are correct outside the shipped
//! configurations.
//!
//! A seed determines the scenario, the settings and the plan.
//!
//! `sample` chooses the settings, [`RandomRuns`] runs the plan and classifies the result as a [`Verdict`],
//! and [`RandomTally`] counts the verdicts.

mod sample;
mod tally;

pub use tally::{RandomTally, Verdict};

use crate::runner::campaign::monitor::{Monitor, OnForcedExit};
use crate::runner::campaign::pool;
use crate::runner::explanation::{describe_violation, explained, severity};
use crate::runner::recording::simulate_or_record;
use crate::support::scenario_file::Setting;
use crate::support::simulate::RunSettings;
use crate::support::target::{self, Source, Target};
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure, Totals};
use groundhog_sim::outcome::Cut;
use groundhog_sim::plan::{Dice, Plan};
use groundhog_sim::run::RunError;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

/// The name under which reports list these runs, which are one phase of a nightly run.
pub const PHASE: &str = "random settings";

/// The work limit of one run, in polls of its tasks. Random settings can make a run arbitrarily large, and
/// the limit keeps one seed from using up the time of the others. Such a run ends as `Verdict::TooLong`.
const MAX_POLLS: u64 = 300_000;

/// Stops the rare run whose work is not in polls, such as days of millisecond timers outside any node.
const MAX_REAL_TIME: Duration = Duration::from_secs(10);

/// Runs with random settings.
pub struct RandomRuns<'a> {
    /// The scenarios that settings are applied to.
    pub targets: &'a [Target],
    /// Injected bugs to enable.
    pub bugs: &'a [Bug],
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
    /// Runs `seeds` until the deadline. `report` receives each seed in order, with its repeat command and
    /// verdict.
    pub fn run(
        &self,
        seeds: impl Iterator<Item = u64> + Send,
        mut report: impl FnMut(u64, &str, Verdict) + Send,
    ) {
        let seeds = seeds.take_while(|_| !self.is_stopped());
        // A run that the deadline or a stop request interrupts has no result. Neither it nor any later seed
        // is reported. The reported seeds then have no gaps, so their number tells a resumed phase where to
        // continue.
        let mut is_interrupted = false;
        let work = |_worker, seed: &u64| {
            let result = self.run_seed(*seed);
            (result, self.is_stopped())
        };
        pool::run(self.jobs, seeds, work, |seed, (result, was_stopped)| {
            let (repeat, verdict) = result;
            // `TooLong` means that the run either reached its work limit or was interrupted. `was_stopped`
            // distinguishes the two.
            is_interrupted |= was_stopped && matches!(verdict, Verdict::TooLong);
            if !is_interrupted {
                report(seed, &repeat, verdict);
            }
        });
    }

    fn is_stopped(&self) -> bool {
        self.monitor.is_stopped() || Instant::now() >= self.deadline
    }

    /// Chooses a scenario and settings for `seed` and runs them. Returns the repeat command and the verdict.
    fn run_seed(&self, seed: u64) -> (String, Verdict) {
        let base_target = choose_target(self.targets, seed);
        // The settings are kept outside the closure, so that the repeat command has them even after a panic.
        let mut settings = Vec::new();
        let plan = catch_unwind(AssertUnwindSafe(|| generate(base_target, self.bugs, seed, &mut settings)));
        let mut verdict = match plan {
            Ok(Ok(plan)) => self.run_plan(plan),
            // Each setting is legal alone, but together they do not form a valid scenario.
            Ok(Err(error)) => Verdict::Contradictory(error),
            Err(_) => incomplete("groundhog itself", "generating the plan panicked"),
        };
        let repeat = self.repeat_command(base_target, seed, &settings);
        if let Verdict::Failed(failure) = &mut verdict {
            failure.repeat = Some(repeat.clone());
        }
        (repeat, verdict)
    }

    /// Runs `plan` within the work limits, and classifies the outcome.
    fn run_plan(&self, mut plan: Plan) -> Verdict {
        // Exceeding a ceiling is normally a violation, but here it only shows that the settings go beyond the
        // protection's guarantee. Ceilings change no event, so they are removed for the run and checked
        // separately below.
        let ceilings = std::mem::take(&mut plan.deviations);
        let run_settings = RunSettings { max_polls: MAX_POLLS, ..RunSettings::default() };
        let deadline = self.deadline.min(Instant::now() + MAX_REAL_TIME);
        let run = || simulate_or_record(&plan, &run_settings);
        let (outcome, recording) =
            match self.monitor.run_until(deadline, &run_settings.stop, self.on_forced_exit, run) {
                Ok(run) => run,
                Err(RunError::Plan(error)) => return Verdict::Contradictory(error.to_string()),
                Err(error) => return incomplete("groundhog itself", &error.to_string()),
            };
        // Report the most severe violation, as the repeat command will.
        if let Some(worst) = outcome.violations.iter().min_by_key(|violation| severity(violation.invariant)) {
            let failure = Failure::new(Exit::Broken, worst.invariant, describe_violation(worst));
            let run_settings =
                RunSettings { max_polls: MAX_POLLS, ..RunSettings::stopped_by(&self.monitor.stop) };
            let failure = explained(failure, &plan, &run_settings, recording.as_ref());
            return Verdict::Failed(Box::new(failure));
        }
        match outcome.cut {
            Some(Cut::Livelock { .. }) => {
                return incomplete("livelock", "tasks ran without advancing simulated time");
            }
            Some(_) => return Verdict::TooLong,
            None => {}
        }
        for (deviation, count) in &outcome.deviations {
            if ceilings.get(*deviation).is_some_and(|ceiling| count > ceiling) {
                return Verdict::ExceedsGuarantee(deviation);
            }
        }
        // Violations and early ends were handled above, and the run is not repeated to check its determinism.
        // The only result left besides a pass is that no traffic was checked.
        match Totals::of_run(&plan, &outcome, false).exit() {
            Exit::Passed => Verdict::Passed,
            _ => Verdict::NothingChecked,
        }
    }

    /// The `groundhog run` command that repeats this seed with these settings.
    fn repeat_command(&self, base_target: &Target, seed: u64, settings: &[Setting]) -> String {
        let mut arguments =
            vec!["run".to_owned(), base_target.argument.clone(), "--seed".to_owned(), seed.to_string()];
        for Setting { key, value } in settings {
            arguments.extend(["--set".to_owned(), format!("{key}={value}")]);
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

/// Samples `settings` for a scenario, and generates the plan. Fails if they contradict each other.
fn generate(
    base_target: &Target,
    bugs: &[Bug],
    seed: u64,
    settings: &mut Vec<Setting>,
) -> Result<Plan, String> {
    if let Source::Scenario(scenario) = &base_target.source {
        sample::sample(scenario, seed, settings);
    }
    // Read the settings as `run --set` does, so that the repeat command gives the same plan.
    target::find(&base_target.argument, settings).map(|targets| targets[0].plan(seed, bugs))
}

/// The plan that [`RandomRuns`] runs for `seed`, which has no ceilings on deviations.
pub fn plan_of_run(targets: &[Target], bugs: &[Bug], seed: u64) -> Result<Plan, String> {
    let mut plan = generate(choose_target(targets, seed), bugs, seed, &mut Vec::new())?;
    plan.deviations.clear();
    Ok(plan)
}

fn incomplete(subject: &str, description: &str) -> Verdict {
    Verdict::Failed(Box::new(Failure::new(Exit::Incomplete, subject, description)))
}
