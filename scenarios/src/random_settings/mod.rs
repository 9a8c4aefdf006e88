//! Runs scenarios with random legal settings, to check that verdicts are correct outside the shipped
//! configurations.
//!
//! A seed determines the scenario, the settings and the plan.
//!
//! `sample` chooses the settings, or `mix` takes those of a second scenario. For half of the seeds, `script` writes a scenario with a random script instead.
//! [`RandomRuns`] runs the plan and classifies the result as a [`Verdict`], and [`RandomTally`] counts the verdicts. If a
//! disk call has failed in a run that passes, `recovery` adds faults for further runs.

mod aim;
mod entry;
mod input;
mod mix;
mod reach;
mod recovery;
mod sample;
mod script;
mod sizes;
mod tally;

pub use input::{allows_scripts, can_have_script};
pub use reach::Reach;
pub use tally::{RandomTally, Verdict, ViolatingRun};

use crate::input::scenario_file::Setting;
use crate::input::targets::Target;
use crate::process::clock::Instant;
use crate::runner::campaign::check::OlderBuild;
use crate::runner::campaign::monitor::{Monitor, OnForcedExit};
use crate::runner::campaign::{pool, signals};
use crate::runner::deliveries::Comparer;
use crate::runner::explanation::explained;
use crate::runner::recording::simulate_or_record;
use crate::runner::simulate::{RunSettings, gather, run_options};
use crate::runner::triage::{Judgement, Novelty};
use groundhog_core::plan::dice::Dice;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure, Totals};
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunError, run_sabotaged};
use input::{MAX_POLLS, RandomInput, choose_second_scenario, choose_target};
use recovery::{DiskCalls, MAX_ADDED_FAULTS, may_fail_calls};
use std::collections::BTreeMap;
use std::convert::identity;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

/// The name under which reports list these runs, which are one phase of a nightly run.
pub const PHASE: &str = "random settings";

/// The subject of the failure if a run passes although a node has stopped serving.
const MISSED_SABOTEUR: &str = "saboteur";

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
        // The repeat command of such a run names only one scenario, so it cannot mix two.
        let is_mixed = second.is_some() && matches!(input, RandomInput::Settings(_));
        let may_add_faults = allows_scripts() && !is_for_comparison && !is_mixed;
        let mut has_added_faults = false;
        let mut verdict = match plan {
            Ok(Ok(mut plan)) => {
                // Exceeding a ceiling is normally a violation, but here it only shows that the settings go beyond the
                // protection's guarantee. Ceilings change no event, so they are removed and checked separately.
                let ceilings = std::mem::take(&mut plan.deviations);
                let mut calls = (may_add_faults && may_fail_calls(&plan)).then(DiskCalls::default);
                let outcome = self.run_plan(&plan, &input, &mut calls);
                match outcome
                    .map_or_else(identity, |outcome| self.classify(&plan, &input, &outcome, &ceilings, reach))
                {
                    Verdict::Passed
                        if let Some(failure) = self.strike_recoveries(&plan, &input, calls, reach) =>
                    {
                        has_added_faults = true;
                        failure
                    }
                    Verdict::Passed if input.is_sabotaged(seed) && !is_for_comparison => {
                        self.repeat_with_saboteur(&plan)
                    }
                    verdict => verdict,
                }
            }
            // Each setting is legal alone, but together they do not form a valid scenario.
            Ok(Err(error)) => Verdict::Contradictory(error),
            Err(_) => incomplete("groundhog itself", "generating the plan panicked"),
        };
        let repeat = self.repeat_command(base_target, seed, &input, has_added_faults);
        if let Some(failure) = verdict.failure_mut() {
            failure.repeat = Some(repeat.clone());
            if !has_added_faults && let RandomInput::Script(file) = &input {
                failure.details.push((Failure::SCENARIO_FILE, file.to_string()));
            }
        }
        match input {
            RandomInput::Settings(_) => (repeat, verdict),
            RandomInput::Script(file) => (format!("{repeat}\n{file}"), verdict),
        }
    }

    /// Repeats a run that has passed, each time with one more fault in the recovery from the one before. Returns the
    /// verdict of a run that fails.
    fn strike_recoveries(
        &self,
        original: &Plan,
        input: &RandomInput,
        calls: Option<DiskCalls>,
        reach: &mut Reach,
    ) -> Option<Verdict> {
        let original_calls = calls?;
        let dice = &mut Dice::new(original.seed, "faults in a recovery", 0);
        for _ in 0..input.struck_recoveries() {
            let mut plan = original.clone();
            let mut failure = original_calls.pick_failure(dice)?;
            let mut latest_calls = None;
            for _ in 0..MAX_ADDED_FAULTS {
                let calls = latest_calls.as_ref().unwrap_or(&original_calls);
                let Some(struck) = calls.strike_after(failure, &mut plan, dice) else { break };
                failure = struck;
                reach.faults_in_recoveries += 1;
                latest_calls = Some(DiskCalls::default());
                match self.run_plan(&plan, input, &mut latest_calls) {
                    Ok(_) => {}
                    Err(Verdict::TooLong) => return None,
                    Err(verdict) => return Some(verdict),
                }
            }
        }
        None
    }

    /// Runs `plan` within the work limits, and lists its disk calls if `calls` is set. An error is the verdict of a
    /// run that has violated an invariant, or did not finish.
    fn run_plan(
        &self,
        plan: &Plan,
        input: &RandomInput,
        calls: &mut Option<DiskCalls>,
    ) -> Result<Outcome, Verdict> {
        let max_polls = input.max_polls();
        let run_settings = RunSettings { max_polls, ..RunSettings::default() };
        let deadline = self.deadline.min(Instant::now() + MAX_REAL_TIME);
        let run = || {
            let Some(empty) = calls.take() else { return simulate_or_record(plan, &run_settings) };
            let (outcome, listed) =
                gather(plan, &run_settings, empty, |calls, line| calls.follow(line.event))?;
            *calls = Some(listed);
            Ok((outcome, None))
        };
        let (outcome, recording) =
            match self.monitor.run_until(deadline, &run_settings.stop, self.on_forced_exit, run) {
                Ok(run) => run,
                Err(RunError::Plan(error)) => return Err(Verdict::Contradictory(error.to_string())),
                Err(error) => return Err(incomplete("groundhog itself", &error.to_string())),
            };
        let older_plan = self.older.is_some_and(|older| older.had_plan(plan)).then_some(plan);
        if let Some(judgement) = Judgement::against(self.older, older_plan, &outcome, max_polls) {
            if judgement.novelty == Novelty::Interrupted {
                return Err(Verdict::TooLong);
            }
            // The caller adds the repeat command, which also reports the most severe violation.
            let run_settings = RunSettings { max_polls, ..RunSettings::stopped_by(&self.monitor.stop) };
            let failure = explained(judgement.failure(""), plan, &run_settings, recording.as_ref());
            return Err(Verdict::Violated(Box::new(ViolatingRun { failure, judgement, plan: plan.clone() })));
        }
        match outcome.cut {
            Some(Cut::Livelock { .. }) => {
                Err(incomplete("livelock", "tasks ran without advancing simulated time"))
            }
            Some(_) => Err(Verdict::TooLong),
            None => Ok(outcome),
        }
    }

    /// Classifies a run that has finished without a violation, and compares it with the older build.
    fn classify(
        &self,
        plan: &Plan,
        input: &RandomInput,
        outcome: &Outcome,
        ceilings: &BTreeMap<String, u64>,
        reach: &mut Reach,
    ) -> Verdict {
        *reach = Reach::of_finished_run(plan, outcome, matches!(input, RandomInput::Script(_)));
        if let Some(comparer) = self.comparer {
            let run_settings = RunSettings { max_polls: 2 * input.max_polls(), ..RunSettings::default() };
            let compare = || comparer.offer(plan, outcome, &run_settings);
            self.monitor.run_until(self.deadline, &run_settings.stop, self.on_forced_exit, compare);
        }
        for (deviation, count) in &outcome.deviations {
            if ceilings.get(*deviation).is_some_and(|ceiling| count > ceiling) {
                return Verdict::ExceedsGuarantee(deviation);
            }
        }
        // Violations and early ends were handled above, and the run is not repeated to check its determinism.
        // The only result left besides a pass is that no traffic was checked.
        match Totals::of_run(plan, outcome, false).exit() {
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

    fn repeat_command(
        &self,
        base_target: &Target,
        seed: u64,
        input: &RandomInput,
        has_added_faults: bool,
    ) -> String {
        let base = base_target.argument.as_str();
        let seed = &seed.to_string();
        let mut arguments = Vec::new();
        match input {
            RandomInput::Settings(_) if has_added_faults => {
                arguments.extend(["random-settings", base, "--from", seed, "--runs", "1"].map(str::to_owned));
            }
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

fn incomplete(subject: &str, description: &str) -> Verdict {
    Verdict::Failed(Box::new(Failure::new(Exit::Incomplete, subject, description)))
}
