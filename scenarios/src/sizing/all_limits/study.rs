//! Runs the seeds that measure and confirm all limits of a scenario.

use super::alternatives::Alternative;
use super::variant::{self, Variant};
use super::{advice, refill, ungauged};
use crate::error::{CallError, Result};
use crate::input::scenario_file::Setting;
use crate::input::scenario_file::question::Question;
use crate::input::steady_state::{self, cannot_be_diluted, has_script};
use crate::input::targets::{self, Source, Target};
use crate::process::invocation::current_command_line;
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::{Check, Requirement};
use crate::runner::options::check_seed_range;
use crate::sizing::confirmation::has_traffic;
use crate::sizing::ending::Ending;
use crate::sizing::experiment::{scenario_of, target_with};
use crate::sizing::levels::Series;
use crate::sizing::limit::{SizedLimit, find, refusing};
use crate::sizing::long_run::{self, Length, Stretch};
use crate::sizing::runs::{Runner, out_of_time_failure, require_options, run_command};
use crate::sizing::sampling::Randomness;
use crate::sizing::sequential::LARGE_RUN_MESSAGES;
use crate::sizing::trials::ran_to_end;
use crate::sizing::{Arguments, rise};
use groundhog_reports::{Exit, Failure, measurement};
use groundhog_sim::plan::cycles::Load;
use groundhog_sim::plan::keys::TRAFFIC;
use groundhog_sim::plan::keys::streams::RELAYS;
use groundhog_sim::plan::{Adjustment, Plan, Scenario};
use groundhog_sim::protection::{Driver, Usage};
use groundhog_sim::traffic::log::{Log, scaled};
use std::ops::Range;

/// The seeds of a measurement or a confirmation of random traffic. Each is a long run.
const SEEDS_WITH_TRAFFIC: u64 = 2;

/// Without steady traffic, runs are short and differ widely.
const SEEDS_WITHOUT_TRAFFIC: u64 = 8;

/// The seeds of a failed confirmation are measured too, and further seeds confirm the result.
const MAX_CONFIRMATIONS: u64 = 3;

/// What a failure is about, unless a run has failed.
pub const SUBJECT: &str = "limits";

/// The pooled results of some seeds with the same settings.
pub struct Runs {
    pub scenario: Scenario,
    pub seeds: u64,
    pub metrics: Metrics,
    /// The time series of each seed.
    pub series: Vec<Series>,
    pub adjustments: Vec<Adjustment>,
    /// Set only by [`Study::run_settled`].
    pub ending: Ending,
    /// The command that repeats them.
    pub repeat: String,
}

pub enum Stop {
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
    pub question: &'a Question,
    /// The scenario as it was given.
    pub scenario: Scenario,
    randomness: Randomness,
    pub limits: Vec<SizedLimit>,
    /// The settings that make each run a long run.
    lengths: Vec<Setting>,
    pub has_flood: bool,
    pub has_faults: bool,
    pub measured_seeds: u64,
    pub measured: Option<Runs>,
    /// The seeds that judge each set of values.
    last_seeds: Range<u64>,
    pub at_recommended: Option<Runs>,
    /// `None` if no limit is raised.
    pub at_present: Option<Runs>,
    pub alternatives: Vec<Alternative>,
    /// The user's requirements, once a run has shown their metrics.
    pub checks: Vec<Check>,
    pub failures: Vec<Failure>,
}

impl<'a> Study<'a> {
    pub fn new(name: &'a str, arguments: &'a Arguments, question: &'a Question) -> Result<Self> {
        let target = arguments.plan_options.unchecked_target(name)?;
        let first_plan = arguments.plan_options.checked_plan(&target, arguments.from)?;
        let scenario = scenario_of(&target).clone();
        let mut study = Self {
            name,
            arguments,
            question,
            randomness: Randomness::of(&scenario, target.swarm),
            limits: SizedLimit::all(&scenario),
            scenario,
            lengths: Vec::new(),
            has_flood: false,
            has_faults: false,
            measured_seeds: 0,
            measured: None,
            last_seeds: 0..0,
            at_recommended: None,
            at_present: None,
            alternatives: Vec::new(),
            checks: Vec::new(),
            failures: Vec::new(),
        };
        if study.invents_senders() {
            study.mark_invented(Driver::Senders, TRAFFIC.senders.path);
        }
        study.inspect(&first_plan);
        Ok(study)
    }

    fn is_set(&self, path: &str) -> bool {
        self.arguments.plan_options.set.iter().any(|setting| setting.key == path)
    }

    /// Whether neither the log nor the user has chosen its senders. Those of a file describe the file's own load.
    fn invents_senders(&self) -> bool {
        if Log::of(&self.scenario).is_none_or(|log| log.senders.is_some())
            || self.is_set(TRAFFIC.senders.path)
        {
            return false;
        }
        // A log overwrites the key, so only the scenario without it shows whether the file sets it.
        let no_log = [Setting { key: TRAFFIC.log.path.to_owned(), value: String::new() }];
        let sets_senders = |target: &Target| scenario_of(target).draws.contains_key(TRAFFIC.senders.path);
        self.is_set(TRAFFIC.log.path)
            || !targets::find(self.name, &no_log).is_ok_and(|targets| targets.iter().all(sets_senders))
    }

    fn mark_invented(&mut self, invented: Driver, key: &'static str) {
        for limit in self.limits.iter_mut().filter(|limit| limit.facts.driver >= invented) {
            limit.missing_key.get_or_insert(key);
        }
    }

    fn inspect(&mut self, plan: &Plan) {
        self.has_flood |= variant::has_floods(plan);
        self.has_faults |= variant::has_faults(plan);
        let adds_relays =
            |adjusted: &Adjustment| adjusted.key == RELAYS.relays.path && adjusted.requested == 0;
        if plan.adjustments().iter().any(adds_relays) {
            self.mark_invented(Driver::Relays, RELAYS.relays.path);
        }
    }

    /// Fails only for invalid input. Anything else that goes wrong is added to `failures`.
    pub fn run(mut self, runner: &Runner<'_>) -> Result<Self> {
        match self.measure_and_confirm(runner) {
            Ok(()) => Ok(self),
            Err(Stop::Failed(failures)) => Ok(Self { failures, ..self }),
            Err(Stop::Invalid(error)) => Err(error),
        }
    }

    /// The settings that apply the recommended values.
    pub fn changes(&self) -> Vec<Setting> {
        self.limits.iter().filter_map(SizedLimit::change).collect()
    }

    /// A stand-in requirement for each gauge, by which the cycles that matter are found.
    pub fn gauge_checks(&self) -> Vec<Check> {
        self.limits.iter().filter_map(SizedLimit::gauge).map(Check::on_peak).collect()
    }

    pub fn lifted(&self) -> Vec<Setting> {
        self.limits.iter().filter_map(SizedLimit::while_measuring).collect()
    }

    fn measure_and_confirm(&mut self, runner: &Runner<'_>) -> Result<(), Stop> {
        // The peaks of a large log hardly differ between seeds.
        let logged = Log::of(&self.scenario).map_or(0, |log| scaled(&self.scenario, log.messages));
        let default_seeds = match (has_traffic(&self.scenario), self.randomness.is_random()) {
            (true, true) if (logged as f64) < LARGE_RUN_MESSAGES => SEEDS_WITH_TRAFFIC,
            (true, _) => 1,
            (false, _) => SEEDS_WITHOUT_TRAFFIC,
        };
        self.last_seeds = 0..self.question.seeds.map_or(default_seeds, u64::from);
        let confirm_seeds = self.question.confirm_seeds.map_or(self.last_seeds.end, u64::from);
        check_seed_range(self.arguments.from, self.last_seeds.end + MAX_CONFIRMATIONS * confirm_seeds)?;
        self.prepare(runner)?;
        let mut shortage = None;
        for _ in 0..MAX_CONFIRMATIONS {
            self.measure(runner, self.last_seeds.clone())?;
            if confirm_seeds > 0 {
                self.last_seeds = self.last_seeds.end..self.last_seeds.end + confirm_seeds;
            }
            let runs = self.run_settled(runner, &self.changes(), "the recommended values")?;
            shortage = self.shortage(&runs.metrics);
            self.at_recommended = Some(runs);
            if shortage.is_none() || confirm_seeds == 0 {
                break;
            }
        }
        self.try_present_values(runner)?;
        self.try_alternatives(runner)?;
        let runs = self.at_recommended.as_ref().expect("the loop has run");
        let shortage = shortage.map(|shortage| {
            format!("{shortage} at the recommended values; raise --seeds, or search with --vary")
        });
        match self.shortfall(runs).or(shortage) {
            Some(cause) => Err(failure(Exit::Slow, &cause, runs)),
            None => self.check_peaks(self.measured.as_ref().expect("the loop has run")),
        }
    }

    /// Runs exactly these settings, and raises the metrics to their settled levels.
    pub fn run_settled(&self, runner: &Runner<'_>, settings: &[Setting], title: &str) -> Result<Runs, Stop> {
        runner.progress.describe(format!("testing {title}"));
        let mut runs = self.run_seeds(runner, settings, self.last_seeds.clone(), Variant::AsPlanned)?;
        let misses = |metrics: &Metrics| self.checks.iter().filter(|check| !check.holds(metrics)).count();
        let measured_misses = misses(&runs.metrics);
        runs.ending = Ending::settle(&runs.scenario, &mut runs.metrics, &runs.series);
        if runs.ending.overflow.is_some() || misses(&runs.metrics) > measured_misses {
            // `run` would end before it shows that.
            runs.repeat = current_command_line();
        }
        Ok(runs)
    }

    /// This also shows when an exceeded rate limit first refuses, because all other runs use a higher rate.
    fn try_present_values(&mut self, runner: &Runner<'_>) -> Result<(), Stop> {
        if self.limits.iter().any(SizedLimit::is_raised) {
            let runs = self.run_settled(runner, &[], "the present values")?;
            for rate in self.limits.iter_mut().filter(|limit| matches!(limit.usage, Usage::Refill(_))) {
                if Some(rate.measured) > rate.present {
                    rate.first_loss_s = ungauged::first_loss_s(rate, &runs);
                }
            }
            self.at_present = Some(runs);
        }
        Ok(())
    }

    /// Sizes the refill rates, on which the use of burst allowances depends, and chooses the length of the runs.
    fn prepare(&mut self, runner: &Runner<'_>) -> Result<(), Stop> {
        let mut load = Load::of(&self.scenario);
        if has_traffic(&self.scenario) && load.rate_per_s <= 0.0 {
            // Only a run shows the rate of a closed loop.
            let pilot = self.run_seeds(runner, &self.lifted(), 0..1, Variant::AsPlanned)?;
            if let Some(offered) = pilot.metrics.offered_per_s {
                load.rate_per_s = offered;
            }
        }
        for limit in &mut self.limits {
            if let Usage::Refill(tokens) = limit.usage {
                let mean_rate = refill::rate(tokens, &load, u64::MAX);
                limit.mean_rate = Some(mean_rate);
                limit.measured = mean_rate.ceil() as u64;
            }
        }
        advice::recommend(&mut self.limits, &self.scenario);
        let checks = self.gauge_checks();
        let target = self.target(&self.lifted())?;
        let trial = scenario_of(&target);
        let messages = long_run::messages(trial, self.question.long_run.map(u64::from));
        let is_set = |key: &str| self.is_set(key);
        self.lengths =
            steady_state::lengthen(trial, &checks, /* has random messages */ false, is_set).settings;
        if messages > 0 && !self.is_set(TRAFFIC.warmup_ms.path) {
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
                Err(Stop::Failed(vec![Failure::new(Exit::NothingChecked, SUBJECT, cause)]))
            }
            None => Ok(()),
        }
    }

    /// Raises the peak of each limit to its use in these seeds.
    fn measure(&mut self, runner: &Runner<'_>, seeds: Range<u64>) -> Result<(), Stop> {
        let target = self.target(&[])?;
        // The plan of the first seed has been inspected already.
        for offset in seeds.clone().filter(|offset| *offset > 0) {
            self.inspect(&target.plan(self.arguments.from + offset, &[]));
        }
        if self.has_flood {
            self.settle_flood_defences(runner, &seeds)?;
        }
        let runs = self.run_raising_ungauged(runner, seeds.clone())?;
        self.observe(&runs);
        if self.has_faults && !self.has_flood {
            self.observe_variant(runner, &seeds, Variant::Calm)?;
        }
        self.note_evictions(&runs.metrics);
        rise::estimate(&mut self.limits, &runs.scenario);
        advice::recommend(&mut self.limits, &self.scenario);
        self.measured_seeds += runs.seeds;
        self.checks = self.resolve_requirements(&runs.metrics)?;
        self.measured = Some(runs);
        Ok(())
    }

    /// Sizes the limits that confine a flood in runs without it.
    fn settle_flood_defences(&mut self, runner: &Runner<'_>, seeds: &Range<u64>) -> Result<(), Stop> {
        let is_defence = |limit: &&mut SizedLimit| limit.facts.confines_floods;
        self.limits.iter_mut().filter(is_defence).for_each(|limit| limit.is_settled = false);
        self.observe_variant(runner, seeds, Variant::WithoutFloods)?;
        if self.has_faults {
            self.observe_variant(runner, seeds, Variant::Calm)?;
        }
        self.limits.iter_mut().filter(is_defence).for_each(|limit| limit.is_settled = true);
        advice::recommend(&mut self.limits, &self.scenario);
        Ok(())
    }

    fn observe_variant(
        &mut self,
        runner: &Runner<'_>,
        seeds: &Range<u64>,
        variant: Variant,
    ) -> Result<(), Stop> {
        let removed = if variant == Variant::Calm { "faults" } else { "floods" };
        runner.progress.describe(format!("measuring the peaks without {removed}"));
        let runs = self.run_seeds(runner, &self.lifted(), seeds.clone(), variant)?;
        self.observe(&runs);
        Ok(())
    }

    fn observe(&mut self, runs: &Runs) {
        for limit in self.limits.iter_mut().filter(|limit| !limit.is_settled) {
            limit.observe(&runs.metrics, &runs.series);
        }
    }

    fn resolve_requirements(&self, metrics: &Metrics) -> Result<Vec<Check>> {
        let mut checks = Vec::new();
        for requirement in &self.question.require {
            let check = requirement.resolve(&[metrics]).map_err(|why| format!("--require {why}"))?;
            let is_diluted = has_script(&self.scenario) && !cannot_be_diluted(&check);
            // A longer run moves only random faults.
            let keeps_period =
                check.column.has_fixed_period() && (has_script(&self.scenario) || !self.has_faults);
            if !self.lengths.is_empty() && !keeps_period && (is_diluted || check.depends_on_duration()) {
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

    /// Why the values of settled runs do not serve the load, with a remedy.
    pub fn shortfall(&self, Runs { metrics, ending, .. }: &Runs) -> Option<String> {
        let mut causes = ending.symptoms();
        let mut declared = self.scenario.protection.all_limits();
        declared.retain(|limit| find(&self.limits, limit.name).is_some());
        let refusing = refusing(declared, metrics).map_or_else(Vec::new, |refusal| refusal.limits);
        let losing = refusing.iter().filter_map(|limit| find(&self.limits, limit.name));
        // Several limits can refuse for the same reason. A floor refuses only once the pool has.
        let losing = losing.max_by_key(|limit| is_short(limit));
        if let Some(limit) = losing {
            let percent = measurement(100.0 * limit.losses(metrics));
            causes.insert(0, format!("{} still loses {percent}% of the messages", limit.path));
        }
        for check in self.checks.iter().filter(|check| !check.holds(metrics)) {
            causes.push(format!(
                "{} is missed: {}",
                check.requirement.text,
                check.describe_observed(metrics)
            ));
        }
        let remedy = match losing.or_else(|| find(&self.limits, ending.overflow?.key)) {
            Some(SizedLimit { missing_key: Some(key), .. }) => format!("; set {key} to size it"),
            Some(SizedLimit { usage: Usage::Fixed(..), .. }) => {
                "; no key changes it, so lower the load or the faults".into()
            }
            Some(_) if !self.alternatives.is_empty() => "; the alternative prevents that".into(),
            Some(_) => "; no tested value prevents that, so lower the load or the faults".into(),
            None if ending.is_overloaded => "; the machine or its links cannot carry this load".into(),
            None => String::new(),
        };
        (!causes.is_empty()).then(|| causes.join(", and ") + &remedy)
    }

    /// Fails if the real peaks may be higher than those of these runs.
    fn check_peaks(&self, runs: &Runs) -> Result<(), Stop> {
        let is_cut_off = |limit: &&SizedLimit| limit.gauge().is_some() && limit.measured >= limit.highest;
        if let Some(limit) = self.limits.iter().find(is_cut_off) {
            return Err(failure(Exit::Slow, &format!("even the highest {} is full", limit.path), runs));
        }
        match steady_state::doubt(&runs.scenario, &self.gauge_checks(), &runs.metrics) {
            Some(doubt) => {
                Err(failure(Exit::NothingChecked, &format!("there is no steady state: {doubt}"), runs))
            }
            None => Ok(()),
        }
    }

    /// Why runs at the recommended values call for higher ones, as a clause.
    fn shortage(&self, metrics: &Metrics) -> Option<String> {
        let binds = |limit: &&SizedLimit| {
            let is_free = !limit.is_settled && !limit.is_held_back() && limit.missing_key.is_none();
            (is_free && limit.is_full(metrics)) || ungauged::needs_raise(limit, metrics)
        };
        if let Some(limit) = self.limits.iter().find(binds) {
            return Some(format!("{} is reached", limit.path));
        }
        // A limit in bytes refuses before it is quite full, and the gauges of a flood's limits are full anyway.
        let lifted = &self.measured.as_ref().expect("the peaks were measured").metrics;
        let refuses_anew = metrics.refused_share > 0.0 && lifted.refused_share <= 0.0;
        let is_expected = self.limits.iter().any(|limit| is_short(limit) && limit.losses(metrics) > 0.0);
        (refuses_anew && !is_expected).then(|| "messages are refused".to_owned())
    }

    fn target(&self, limits: &[Setting]) -> Result<Target> {
        // A run reports an invalid plan.
        let settings = [limits, &self.lengths].concat();
        let target = target_with(self.name, &self.arguments.plan_options, &settings, None)?;
        let names_recovery = self.question.require.iter().any(Requirement::names_recovery);
        let confirmed_kinds = Requirement::kinds_to_confirm(&self.question.require);
        let scoped_metrics = Requirement::scoped_metrics(&self.question.require);
        Ok(Target { probes_recovery: Some(names_recovery), confirmed_kinds, scoped_metrics, ..target })
    }

    /// `seeds` are offsets from `--from`.
    pub fn run_seeds(
        &self,
        runner: &Runner<'_>,
        limits: &[Setting],
        seeds: Range<u64>,
        variant: Variant,
    ) -> Result<Runs, Stop> {
        let target = self.target(limits)?;
        runner.expect_traffic_of(scenario_of(&target));
        let first_seed = self.arguments.from + seeds.start;
        let run_of = |offset| {
            let mut target = target.clone();
            if variant != Variant::AsPlanned {
                let mut plan = target.plan(self.arguments.from + offset, &[]);
                variant.apply(&mut plan);
                target.source = Source::Plan(Box::new(plan));
            }
            (target, offset)
        };
        let runs = runner.run_over_time(seeds.map(run_of).collect(), /* tolerance */ None);
        let (mut results, series): (Vec<_>, Vec<_>) =
            runs.into_iter().map(|(results, over_time)| (results, over_time.series)).unzip();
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
        let options =
            format!(" --from {first_seed} --seeds {seeds}{}", require_options(&self.question.require));
        Ok(Runs {
            scenario: scenario_of(&target).clone(),
            seeds,
            metrics: pooled.metrics(),
            series,
            adjustments: pooled.totals.adjustments(),
            ending: Ending::default(),
            repeat: run_command(self.name, &settings, &options),
        })
    }
}

fn failure(exit: Exit, cause: &str, runs: &Runs) -> Stop {
    Stop::Failed(vec![Failure::new(exit, SUBJECT, cause).repeat(&runs.repeat)])
}

/// Whether the measured load exceeds the recommended value.
fn is_short(limit: &SizedLimit) -> bool {
    limit.gauge().is_some() && limit.recommended.is_some_and(|value| value < limit.measured)
}
