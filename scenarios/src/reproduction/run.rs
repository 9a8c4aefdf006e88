//! `groundhog run`: generates and runs plans, and reports the results.
//!
//! [`main`] runs the regression cases (only for `all`) and then the seeds, checks the requirements, shrinks
//! the failures and writes the reports.
//!
//! There are two stop flags. The monitor's flag stops the whole command. The campaign's flag stops only the
//! regression cases and the seeds. It is set together with the monitor's, and also when `--for` expires.

use crate::error::Result;
use crate::input::arguments::parse_nondeterminism;
use crate::input::durations::{YEAR, parse_real_time};
use crate::input::targets::{Source, Target};
use crate::process::clock::Instant;
use crate::process::external::with_program;
use crate::process::invocation::{command, passed_options};
use crate::process::print::progress::Progress;
use crate::process::print::text;
use crate::requirements::requirement::Requirement;
use crate::results::exit::claim_folder;
use crate::results::{Results, SummaryOptions, causes, requirements, reruns, survey};
use crate::runner::campaign::Campaign;
use crate::runner::campaign::monitor::{Limits, Monitor, Reason};
use crate::runner::campaign::series::Seeds;
use crate::runner::campaign::tally::Tally;
use crate::runner::corpus::{self, Corpus};
use crate::runner::failures;
use crate::runner::options::{Folders, Jobs, PlanOptions, Polls, check_seed_range};
use crate::runner::self_test::detection_hints;
use crate::runner::shrinking::Budget;
use crate::runner::simulate::{Invariants, RunSettings};
use clap::Args;
use groundhog_core::world::nondeterminism::Nondeterminism;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

#[derive(Args)]
#[command(arg = crate::runner::options::shrink_for())]
pub struct Arguments {
    /// A scenario name, `all`, a scenario file (.toml) or a plan (.json).
    pub target: String,
    /// The seed to run [default: 0]
    #[arg(long, value_name = "N", conflicts_with_all = ["seeds", "from", "for_time"])]
    seed: Option<u64>,
    /// Number of seeds to run. With `all`, each scenario runs the fraction set in its file.
    #[arg(long, value_name = "N", conflicts_with = "for_time", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// The first seed for --seeds or --for [default: 0]
    #[arg(long, value_name = "N")]
    from: Option<u64>,
    /// Run seeds until this time limit, such as 90s, 10m or 1h. With `all`, the limit includes the regression cases.
    #[arg(long = "for", value_name = "TIME", value_parser = parse_real_time)]
    for_time: Option<Duration>,
    #[command(flatten)]
    pub jobs: Jobs,
    #[command(flatten)]
    pub plan_options: PlanOptions,
    /// Exit with 5 unless a metric, over all seeds, meets a requirement such as 'p99<100ms'; repeatable. A scope
    /// selects messages by from, to, class and at, as in 'undelivered{to=1,at=16s..19s}==0'
    #[arg(long, value_name = "EXPR", value_parser = Requirement::parse)]
    require: Vec<Requirement>,
    /// Check only invariants of one kind.
    #[arg(long, value_enum, default_value_t)]
    pub invariants: Invariants,
    /// Check determinism: rerun each plan in a second process and report the first differing event.
    #[arg(long)]
    pub check: bool,
    /// Do not shrink failing plans. By default, the first failure of each cause is shrunk.
    #[arg(long)]
    no_shrink: bool,
    /// Write reports to this folder, moving earlier results to DIR/earlier [default: only failures are written, to
    /// out/SCENARIO-SEED]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub folders: Folders,
    #[command(flatten)]
    pub summary_options: SummaryOptions,
    #[command(flatten)]
    pub polls: Polls,
    #[command(flatten)]
    pub limits: Limits,
    /// Inject nondeterminism or a hang, to test Groundhog's own checks (see `groundhog list nondeterminism`).
    #[arg(long, value_name = "ID", value_parser = parse_nondeterminism, hide = true)]
    pub plant: Option<Nondeterminism>,
}

/// The options that a repeat command copies from this command line, if they were passed.
const REPEATED_OPTIONS: &str = "set bug swarm invariants check no-shrink max-polls max-memory watchdog plant";

impl Arguments {
    /// The seeds to run.
    pub fn seed_range(&self) -> Seeds {
        let count = if self.for_time.is_some() { None } else { self.seeds.or(Some(1)) };
        Seeds { first: self.seed.or(self.from).unwrap_or(0), count }
    }

    /// The targets to run, omitting those whose protection has none of the selected invariants.
    fn targets(&self) -> Result<Vec<Target>> {
        let mut targets = self.plan_options.targets(&self.target)?;
        let selection = self.invariants.selection();
        let has_selected_invariant = |target: &Target| {
            let protection = target.protection();
            let mut invariants = protection.vocabulary().invariants.iter();
            invariants.any(|invariant| selection.takes(invariant.id, invariant.kind))
        };
        targets.retain(has_selected_invariant);
        if targets.is_empty() {
            let kind = text::id(&self.invariants);
            let target = &self.target;
            return Err(format!(
                "--invariants {kind}: the protection of {target} has no invariants of this kind"
            )
            .into());
        }
        self.check_options(&targets)?;
        if self.require.iter().any(Requirement::names_recovery) {
            targets.iter_mut().for_each(|target| target.probes_recovery = Some(true));
        }
        if let [only] = &targets[..]
            && let Some(scenario) = only.as_scenario()
        {
            Requirement::check_scopes(&self.require, scenario).map_err(|why| format!("--require {why}"))?;
        }
        let is_single_run = self.is_single_run(&targets);
        for target in &mut targets {
            if target.swarm && target.pristine {
                target.requirements.waive();
            }
            target.note_unchecked_requirements(&self.require);
            target.check_requirements(if is_single_run { &self.require } else { &[] });
            target.requirements.of_command_line.clone_from(&self.require);
            target.scoped_metrics = Requirement::scoped_metrics(&self.require);
            target.confirmed_kinds = Requirement::kinds_to_confirm(&self.require);
            target.finds_bottleneck = is_single_run;
            target.confirmed_kinds.has_others = is_single_run && (self.out.is_some() || target.has_script());
        }
        Ok(targets)
    }

    fn is_single_run(&self, targets: &[Target]) -> bool {
        self.seeds.is_none() && self.for_time.is_none() && targets.len() == 1
    }

    /// Rejects options that do not apply to the targets.
    fn check_options(&self, targets: &[Target]) -> Result<()> {
        // A fixed plan has its own seed, so these options are an error for it.
        for target in targets {
            target.check_scenario_option("--seed", self.seed.is_some())?;
            target.check_scenario_option("--seeds", self.seeds.is_some())?;
            target.check_scenario_option("--from", self.from.is_some())?;
            target.check_scenario_option("--for", self.for_time.is_some())?;
        }
        if !self.folders.corpus.is_empty() && self.target != "all" {
            return Err("--corpus requires `run all`; to run only regression cases, use `corpus run`".into());
        }
        check_seed_range(self.from.unwrap_or(0), self.seeds.unwrap_or(1))
    }

    /// The regression cases to run before the seeds. Only `run all` has any.
    fn regression_cases(&self) -> Result<Option<Corpus>> {
        if self.target != "all" {
            return Ok(None);
        }
        let corpus = corpus::all(&self.folders.corpus)?;
        Ok(if corpus.is_empty() { None } else { Some(corpus) })
    }

    fn campaign(&self, targets: Vec<Target>) -> Campaign {
        let Arguments { invariants, plant, .. } = *self;
        let max_polls = self.polls.max_polls;
        Campaign {
            targets,
            bugs: self.plan_options.bug.clone(),
            jobs: self.jobs.threads(),
            run_settings: RunSettings { invariants, max_polls, plant, ..RunSettings::default() },
            check_every: self.check.then_some(1),
        }
    }

    /// Whether to shrink failures. A run with injected nondeterminism (`--plant`) is not shrunk, nor is a
    /// case that is already minimal.
    fn should_shrink(&self, targets: &[Target]) -> bool {
        !self.no_shrink && self.plant.is_none() && !targets.iter().any(is_minimal_case)
    }

    /// The command that repeats one seed of one target, with every option that affects the result.
    pub fn repeat_command(&self, target: &Target, seed: u64) -> String {
        // A minimal case is repeated with `replay`, unless `--bug` has changed it.
        if self.plan_options.bug.is_empty() && is_minimal_case(target) {
            return with_program(command(["replay", &target.argument]));
        }
        let options = passed_options(&REPEATED_OPTIONS.split(' ').collect::<Vec<_>>());
        with_program(command(["run", &target.argument]) + &target.seed_option(seed) + &options)
    }
}

/// Whether a target is a shrunk plan.
fn is_minimal_case(target: &Target) -> bool {
    matches!(&target.source, Source::Plan(plan) if plan.shows.is_some())
}

pub fn main(arguments: &Arguments) -> Result<Exit> {
    main_with_survey(arguments, None)
}

/// With a `survey_budget`, also surveys the external program, unless only a single seed is run.
pub fn main_with_survey(arguments: &Arguments, survey_budget: Option<u64>) -> Result<Exit> {
    let targets = arguments.targets()?;
    let is_single_run = arguments.is_single_run(&targets);
    if (survey_budget.is_none() || is_single_run)
        && let Some(requirement) = arguments.require.iter().find(|requirement| requirement.needs_survey())
        && targets.iter().all(|target| target.protection().is_external())
    {
        let text = &requirement.text;
        return Err(format!(
            "--require '{text}' needs the survey: use `exec` without --no-survey and --seed"
        )
        .into());
    }
    let seeds = arguments.seed_range();
    // Archive old results first, so that they cannot be mistaken for this run's.
    let out =
        arguments.out.as_ref().map(|folder| claim_folder(folder, /* resume_file */ None)).transpose()?;
    // Reject invalid settings before any run starts, by checking the plan of each target's first seed.
    targets.iter().try_for_each(|target| arguments.plan_options.check(target, seeds.first))?;
    let corpus = arguments.regression_cases()?;
    let monitor = Monitor::listen(arguments.limits)?;

    let mut campaign = arguments.campaign(targets);
    let repeat = |target: usize, seed| arguments.repeat_command(&campaign.targets[target], seed);
    campaign.run_settings.keeps_messages = is_single_run && out.is_some();
    let summary_options = SummaryOptions {
        invariants: arguments.invariants,
        is_checked: arguments.check,
        ..arguments.summary_options
    };
    let mut results = Results::new(&campaign.targets, &campaign.bugs, &repeat, out, is_single_run);
    results.summary_options = summary_options;
    results.tally().requirements.clone_from(&arguments.require);
    // Write an interim summary now. It is updated as runs finish.
    results.write_so_far();
    let progress = start_progress(&campaign, seeds, is_single_run);
    let on_forced_exit = || {
        progress.finish();
        results.finish_early(&monitor)
    };

    // Without `--for`, the deadline is too far away to matter.
    let deadline = results.started + arguments.for_time.unwrap_or(YEAR);
    let campaign_stop = &campaign.run_settings.stop;
    let run_all = || {
        if let Some(corpus) = &corpus {
            // Regression cases ignore the other options.
            let run_settings = RunSettings::stopped_by(campaign_stop);
            results.add_corpus(corpus::check_all(
                corpus,
                campaign.jobs,
                &run_settings,
                /* is_detected */ None,
                /* triage */ None,
                || {},
            ));
        }
        campaign.make_first_contact(seeds.first, &results.seeds.tally, &monitor);
        // A mistyped requirement should not cost a whole campaign. `requirements::check` reports it.
        let has_unknown_metric = OnceLock::new();
        let runs = seeds.runs(campaign.shares()).take_while(|_| has_unknown_metric.get() != Some(&true));
        let cut_short = campaign.run(runs, &results.seeds.tally, &monitor, /* triage */ None, || {
            if !arguments.require.is_empty()
                && has_unknown_metric.get().is_none()
                && let Some(answer) = requirements::has_unknown_metric(&results.tally(), &arguments.require)
            {
                has_unknown_metric.get_or_init(|| answer);
            }
            progress.step(|| results.tally().failed_runs());
            results.write_so_far();
        });
        progress.finish();
        if cut_short { monitor.reason() } else { None }
    };
    let mut stop_reason = monitor.enforce_limits(&on_forced_exit, || {
        monitor.run_until(deadline, campaign_stop, &on_forced_exit, run_all)
    });

    if let Some(budget) = survey_budget
        && !is_single_run
        && stop_reason.is_none()
    {
        // The survey has its own monitor, so that exceeding a limit ends only the survey.
        let survey_monitor = Monitor::new(arguments.limits);
        let stop = Arc::new(AtomicBool::new(false));
        let end = Instant::now() + arguments.limits.watchdog().time().min(YEAR);
        survey_monitor.enforce_limits(&on_forced_exit, || {
            survey_monitor.run_until(end, &stop, &on_forced_exit, || {
                survey::run(&results, seeds.first, budget, &arguments.require, &stop)
            });
        });
        stop_reason = survey_monitor.reason().filter(|reason| *reason == Reason::Interrupted);
    }

    let mut met_requirements = requirements::check(&results, &arguments.require);
    met_requirements.extend(results.scenario_requirements().describe_met());
    if stop_reason.is_none() && arguments.should_shrink(&campaign.targets) {
        // The shrinker handles interrupts itself.
        let budget = Budget { max_polls: arguments.polls.max_polls, ..arguments.jobs.budget() };
        results.shrinker().shrink_causes(/* deadline */ None, &budget, &on_forced_exit);
    }
    // Rerun failing seeds to write their reports. The campaign's flag is already set if `--for` has expired,
    // so these reruns use the monitor's flag instead.
    let run_settings = RunSettings { stop: Arc::clone(&monitor.stop), ..campaign.run_settings.clone() };
    monitor
        .enforce_limits(&on_forced_exit, || reruns::write_failure_reports(&results, &run_settings, &monitor));
    let exit = results.finish(stop_reason.as_ref());
    if !summary_options.json && stop_reason.is_none() && exit <= Exit::Slow {
        for requirement in met_requirements {
            let indent = "met ".len();
            text::out(&format!("met {}\n", text::wrapped(&requirement, text::width(), indent)));
        }
    }
    if !summary_options.json && exit == Exit::Passed {
        text::out(&detection_hints(&campaign.targets, &campaign.bugs));
    }
    Ok(exit)
}

/// Shows the simulated time that a single run has reached, or else the number of finished runs.
fn start_progress(campaign: &Campaign, seeds: Seeds, is_single_run: bool) -> Progress {
    if is_single_run {
        let end_us = campaign.targets[0].plan(seeds.first, &campaign.bugs).end_us;
        Progress::for_single_run(Arc::clone(&campaign.run_settings.reached_us), end_us)
    } else {
        Progress::new(seeds.run_count(&campaign.shares()), "runs")
    }
}

/// The failures of one run of a fixed plan. `describe` adds details to each violation.
pub fn failures_of_run(
    plan: &Plan,
    outcome: &Outcome,
    repeat: &str,
    describe: impl Fn(Failure, &causes::Cause) -> Failure,
) -> Vec<Failure> {
    let mut tally = Tally::new(std::iter::once(plan.scenario.as_str()), /* keep_single_run */ false);
    tally.add(0, plan.clone(), Ok((outcome.clone(), None)));
    let causes = causes::group_by_cause(&tally.by_target, plan.shows.as_deref());
    let violations =
        causes.iter().map(|cause| describe(failures::violation_failure(&cause.violation, repeat), cause));
    // Failures other than violations, such as a run that ended early.
    let other_failures = failures::target_failures(
        &tally.by_target[0],
        /* all_stopped */ false,
        &|_seed| repeat.to_owned(),
    );
    let mut failures: Vec<Failure> = violations.chain(other_failures).collect();
    // A run without any other failure still fails if it delivered no message, because it has checked nothing.
    if failures.is_empty() {
        failures.extend(failures::nothing_checked_failure(&tally.by_target[0].totals));
    }
    failures
}
