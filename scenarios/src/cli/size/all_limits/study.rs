//! Runs the seeds that measure and confirm all limits of a scenario.

use super::limit::{Limit, Purpose, Usage};
use super::refill;
use crate::cli::size::Arguments;
use crate::cli::size::confirmation::has_traffic;
use crate::cli::size::experiment::{scenario_of, target_with};
use crate::cli::size::long_run::{self, Length, Stretch};
use crate::cli::size::runs::{Runner, out_of_time_failure, run_command};
use crate::cli::size::sampling::Randomness;
use crate::cli::size::trials::ran_to_end;
use crate::runner::options::check_seed_range;
use crate::support::scenario_file::Setting;
use crate::support::scenario_file::question::Question;
use crate::support::sizing::metrics::{Metric, Metrics};
use crate::support::sizing::requirement::{Check, Requirement};
use crate::support::sizing::steady_state::{self, cannot_be_diluted, has_script};
use crate::support::target::{Source, Target};
use crate::support::{CallError, Result};
use groundhog_reports::{Exit, Failure};
use groundhog_sim::plan::cycles::Load;
use groundhog_sim::plan::keys::TRAFFIC;
use groundhog_sim::plan::keys::streams::RELAYS;
use groundhog_sim::plan::{Action, Adjustment, Scenario};
use std::ops::Range;

/// The seeds of a measurement or a confirmation of random traffic. Each is a long run.
const SEEDS_WITH_TRAFFIC: u64 = 2;

/// Without steady traffic, runs are short and differ widely.
const SEEDS_WITHOUT_TRAFFIC: u64 = 8;

/// The seeds of a failed confirmation are measured too, and further seeds confirm the result.
const MAX_CONFIRMATIONS: u64 = 3;

/// The pooled results of some seeds with the same settings.
pub struct Runs {
    pub scenario: Scenario,
    pub seeds: u64,
    pub metrics: Metrics,
    pub adjustments: Vec<Adjustment>,
    /// The `run` command that repeats them.
    pub repeat: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Floods {
    Kept,
    Removed,
}

enum Stop {
    Invalid(CallError),
    Failed(Vec<Failure>),
}

impl From<CallError> for Stop {
    fn from(error: CallError) -> Self {
        Self::Invalid(error)
    }
}

pub struct Study<'a> {
    pub name: &'a str,
    arguments: &'a Arguments,
    question: &'a Question,
    /// The scenario as it was given.
    pub scenario: Scenario,
    randomness: Randomness,
    pub limits: Vec<Limit>,
    /// The number of relays, if the simulator has added them. It would otherwise change with the limits.
    pub relays: Option<Setting>,
    /// The settings that make each run a long run.
    lengths: Vec<Setting>,
    pub has_flood: bool,
    pub measured_seeds: u64,
    pub measured: Option<Runs>,
    pub confirmed: Option<Runs>,
    /// The user's requirements, once a run has shown their metrics.
    pub checks: Vec<Check>,
    pub failures: Vec<Failure>,
}

impl<'a> Study<'a> {
    pub fn new(name: &'a str, arguments: &'a Arguments, question: &'a Question) -> Result<Self> {
        let target = arguments.plan_options.target(name, arguments.from)?;
        let scenario = scenario_of(&target).clone();
        let adjustments = target.plan(arguments.from, &[]).adjustments();
        let added_relays =
            adjustments.iter().find(|adjusted| adjusted.key == RELAYS.relays.path && adjusted.requested == 0);
        let relays = added_relays
            .and_then(|added| Some(Setting { key: added.key.clone(), value: added.applied?.to_string() }));
        Ok(Self {
            name,
            arguments,
            question,
            randomness: Randomness::of(&scenario, target.swarm),
            limits: Limit::all(&scenario),
            scenario,
            relays,
            lengths: Vec::new(),
            has_flood: false,
            measured_seeds: 0,
            measured: None,
            confirmed: None,
            checks: Vec::new(),
            failures: Vec::new(),
        })
    }

    /// Fails only for invalid input. Anything else that goes wrong is added to `failures`.
    pub fn run(&mut self, runner: &Runner<'_>) -> Result<()> {
        match self.measure_and_confirm(runner) {
            Ok(()) => {}
            Err(Stop::Failed(failures)) => self.failures = failures,
            Err(Stop::Invalid(error)) => return Err(error),
        }
        Ok(())
    }

    /// The settings that apply the recommended values.
    pub fn changes(&self) -> Vec<Setting> {
        self.limits.iter().filter_map(Limit::change).chain(self.relays.clone()).collect()
    }

    /// A stand-in requirement for each gauge, by which the cycles that matter are found.
    pub fn gauge_checks(&self) -> Vec<Check> {
        self.limits.iter().filter_map(Limit::gauge).map(Check::on_peak).collect()
    }

    fn lifted(&self) -> Vec<Setting> {
        self.limits.iter().filter_map(Limit::while_measuring).chain(self.relays.clone()).collect()
    }

    fn measure_and_confirm(&mut self, runner: &Runner<'_>) -> Result<(), Stop> {
        let default_seeds = match (has_traffic(&self.scenario), self.randomness.is_random()) {
            (true, true) => SEEDS_WITH_TRAFFIC,
            (true, false) => 1,
            (false, _) => SEEDS_WITHOUT_TRAFFIC,
        };
        let mut seeds = 0..self.question.seeds.map_or(default_seeds, u64::from);
        let confirm_seeds = self.question.confirm_seeds.map_or(seeds.end, u64::from);
        check_seed_range(self.arguments.from, seeds.end + MAX_CONFIRMATIONS * confirm_seeds)?;
        self.prepare(runner)?;
        let mut confirmations = 0;
        loop {
            self.measure(runner, seeds.clone())?;
            if confirm_seeds == 0 {
                return Ok(());
            }
            seeds = seeds.end..seeds.end + confirm_seeds;
            runner.progress.describe("confirming the recommended values".to_owned());
            let runs = self.run_seeds(runner, &self.changes(), seeds.clone(), Floods::Kept)?;
            confirmations += 1;
            let Some(shortage) = self.shortage(&runs.metrics) else {
                self.check_service(&runs)?;
                self.confirmed = Some(runs);
                return Ok(());
            };
            if confirmations == MAX_CONFIRMATIONS {
                let cause =
                    format!("{shortage} at the recommended values; raise --seeds, or search with --vary");
                return Err(failure(Exit::Slow, &cause, &runs));
            }
        }
    }

    /// Sizes the refill rates, on which the use of burst allowances depends, and chooses the length of the runs.
    fn prepare(&mut self, runner: &Runner<'_>) -> Result<(), Stop> {
        let mut load = Load::of(&self.scenario);
        if has_traffic(&self.scenario) && load.rate_per_s <= 0.0 {
            // Only a run shows the rate of a closed loop.
            let pilot = self.run_seeds(runner, &self.lifted(), 0..1, Floods::Kept)?;
            if let Some(Metric::Rate(offered)) = pilot.metrics.get("offered") {
                load.rate_per_s = offered;
            }
        }
        for limit in &mut self.limits {
            if let Usage::Refill(tokens) = limit.usage {
                let mean_rate = refill::mean_rate(tokens, &load);
                limit.mean_rate = Some(mean_rate);
                limit.peak = mean_rate.ceil() as u64;
                limit.is_settled = true;
            }
        }
        let checks = self.gauge_checks();
        let target = self.target(&self.lifted())?;
        let trial = scenario_of(&target);
        let messages = long_run::messages(trial, self.question.long_run.map(u64::from));
        let is_set = |key: &str| self.arguments.plan_options.set.iter().any(|setting| setting.key == key);
        self.lengths =
            steady_state::lengthen(trial, &checks, /* has random messages */ false, is_set).settings;
        if messages > 0 && !is_set(TRAFFIC.warmup_ms.path) {
            self.lengths.extend(steady_state::log_warmup_for_gauges(trial, &checks));
        }
        let stretch = Stretch { trial, checks: &checks, messages, offered_per_s: load.rate_per_s };
        if messages > 0
            && let Some(long_run) = stretch.to(Length::LongRuns(1.0), /* fixed */ &[])
        {
            self.lengths.retain(|short| long_run.settings.iter().all(|long| long.key != short.key));
            self.lengths.extend(long_run.settings);
        }
        let target = self.target(&self.lifted())?;
        match steady_state::uncovered_cycles(scenario_of(&target), &checks, &Metrics::default()) {
            Some(doubt) => {
                let cause = format!("the runs would be too short to reach steady state: {doubt}");
                Err(Stop::Failed(vec![Failure::new(Exit::NothingChecked, "limits", cause)]))
            }
            None => Ok(()),
        }
    }

    /// Raises the peak of each limit to its use in these seeds.
    fn measure(&mut self, runner: &Runner<'_>, seeds: Range<u64>) -> Result<(), Stop> {
        runner.progress.describe("measuring the peaks".to_owned());
        self.settle_flood_defences(runner, seeds.clone())?;
        let mut runs = self.run_seeds(runner, &self.lifted(), seeds.clone(), Floods::Kept)?;
        while let Some(index) =
            self.limits.iter().position(|limit| !limit.is_lifted && refuses(limit, &runs.metrics))
        {
            self.limits[index].is_lifted = true;
            runs = self.run_seeds(runner, &self.lifted(), seeds.clone(), Floods::Kept)?;
        }
        self.limits
            .iter_mut()
            .filter(|limit| !limit.is_settled)
            .for_each(|limit| limit.observe(&runs.metrics));
        self.measured_seeds += runs.seeds;
        self.checks = self.resolve_requirements(&runs.metrics)?;
        let result = self.check_service(&runs).and_then(|()| self.check_peaks(&runs));
        self.measured = Some(runs);
        result
    }

    /// If these seeds have a flood, sizes the limits that confine it in runs without it.
    fn settle_flood_defences(&mut self, runner: &Runner<'_>, seeds: Range<u64>) -> Result<(), Stop> {
        let is_defence = |limit: &&mut Limit| limit.purpose == Purpose::FloodDefence;
        let target = self.target(&[])?;
        let has_flood = |offset| target.plan(self.arguments.from + offset, &[]).actions.iter().any(is_flood);
        self.has_flood |= seeds.clone().any(has_flood);
        if !self.has_flood {
            return Ok(());
        }
        self.limits.iter_mut().filter(is_defence).for_each(|limit| limit.is_settled = false);
        let honest = self.run_seeds(runner, &self.lifted(), seeds, Floods::Removed)?;
        for limit in self.limits.iter_mut().filter(is_defence) {
            limit.observe(&honest.metrics);
            limit.is_settled = true;
        }
        Ok(())
    }

    fn resolve_requirements(&self, metrics: &Metrics) -> Result<Vec<Check>> {
        let mut checks = Vec::new();
        for requirement in &self.question.require {
            let check = requirement.resolve(&[metrics]).map_err(|why| format!("--require {why}"))?;
            let is_diluted = has_script(&self.scenario) && !cannot_be_diluted(&check);
            if !self.lengths.is_empty() && (is_diluted || check.depends_on_duration()) {
                let text = &requirement.text;
                return Err(format!(
                    "--require '{text}' would change its meaning in a long run: add --vary KEY=LO..HI"
                )
                .into());
            }
            checks.push(check);
        }
        Ok(checks)
    }

    /// Fails if the nodes do not serve the load, whatever their limits are.
    fn check_service(&self, runs: &Runs) -> Result<(), Stop> {
        let metrics = &runs.metrics;
        let cause = if metrics.delivers_nothing() {
            "nothing is delivered".to_owned()
        } else if metrics.is_overloaded {
            "the backlog keeps growing: the machine or its links cannot carry this load".to_owned()
        } else if let Some(missed) = self.checks.iter().find(|check| !check.holds(metrics)) {
            format!("{} is missed: {}", missed.requirement.text, missed.describe_observed(metrics))
        } else {
            return Ok(());
        };
        Err(failure(Exit::Slow, &cause, runs))
    }

    /// Fails if the real peaks may be higher than those of these runs.
    fn check_peaks(&self, runs: &Runs) -> Result<(), Stop> {
        if let Some(limit) = self.limits.iter().find(|limit| limit.peak >= limit.highest()) {
            return Err(failure(Exit::Slow, &format!("even the highest {} is full", limit.key.path), runs));
        }
        match steady_state::doubt(&runs.scenario, &self.gauge_checks(), &runs.metrics) {
            Some(doubt) => {
                Err(failure(Exit::NothingChecked, &format!("there is no steady state: {doubt}"), runs))
            }
            None => Ok(()),
        }
    }

    /// Why runs at the recommended values do not confirm them, as a clause.
    fn shortage(&self, metrics: &Metrics) -> Option<String> {
        let binds = |limit: &&Limit| (!limit.is_settled && limit.is_full(metrics)) || refuses(limit, metrics);
        if let Some(limit) = self.limits.iter().find(binds) {
            return Some(format!("{} is full", limit.key.path));
        }
        // A limit in bytes refuses before it is quite full, and the gauges of a flood's limits are full anyway.
        let lifted = &self.measured.as_ref().expect("the peaks were measured").metrics;
        let refuses_anew = metrics.share("refused") > 0.0 && lifted.share("refused") <= 0.0;
        refuses_anew.then(|| "messages are refused".to_owned())
    }

    fn target(&self, limits: &[Setting]) -> Result<Target> {
        let Arguments { plan_options, from, .. } = self.arguments;
        let target = target_with(self.name, plan_options, &[limits, &self.lengths].concat(), *from)?;
        let names_recovery = self.question.require.iter().any(Requirement::names_recovery);
        let confirmed_kinds = Requirement::kinds_to_confirm(&self.question.require);
        Ok(Target { probes_recovery: Some(names_recovery), confirmed_kinds, ..target })
    }

    /// `seeds` are offsets from `--from`.
    fn run_seeds(
        &self,
        runner: &Runner<'_>,
        limits: &[Setting],
        seeds: Range<u64>,
        floods: Floods,
    ) -> Result<Runs, Stop> {
        let target = self.target(limits)?;
        let first_seed = self.arguments.from + seeds.start;
        let run_of = |offset| {
            let mut target = target.clone();
            if floods == Floods::Removed {
                let mut plan = target.plan(self.arguments.from + offset, &[]);
                plan.actions.retain(|action| !is_flood(action));
                target.source = Source::Plan(Box::new(plan));
            }
            (target, offset)
        };
        let mut results = runner.run(seeds.map(run_of).collect());
        let is_complete = results.iter().all(ran_to_end);
        let mut pooled = results.remove(0);
        results.into_iter().for_each(|other| pooled.add(other));
        let settings = [limits, &self.lengths].concat();
        let mut failures = runner.failures(&pooled, self.name, &settings);
        if !is_complete && runner.is_out_of_time() {
            failures.push(out_of_time_failure());
        }
        if !is_complete || !failures.is_empty() {
            return Err(Stop::Failed(failures));
        }
        let seeds = pooled.totals.seeds;
        Ok(Runs {
            scenario: scenario_of(&target).clone(),
            seeds,
            metrics: Metrics::of(&pooled.totals),
            adjustments: pooled.totals.adjustments(),
            repeat: run_command(self.name, &settings, &format!(" --from {first_seed} --seeds {seeds}")),
        })
    }
}

fn failure(exit: Exit, cause: &str, runs: &Runs) -> Stop {
    Stop::Failed(vec![Failure::new(exit, "limits", cause).repeat(&runs.repeat)])
}

/// Whether a limit without a gauge has refused a message.
fn refuses(limit: &Limit, metrics: &Metrics) -> bool {
    matches!(limit.usage, Usage::AtMost { refusal, .. } if metrics.share(&format!("refused-messages.{refusal}")) > 0.0)
}

/// Whether it floods a node with transactions, signalling or mail.
fn is_flood(action: &Action) -> bool {
    let fields = action.act.fields();
    let kind = fields.get("act").or_else(|| fields.get("do"));
    kind.is_some_and(|kind| kind == "flood" || kind == "signalling")
}
