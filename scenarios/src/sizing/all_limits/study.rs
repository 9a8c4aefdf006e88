//! Runs the seeds that measure and confirm all limits of a scenario.

use super::alternatives::Alternative;
use super::doubt::SHORT_RUN_MESSAGES;
use super::excerpt::Excerpt;
use super::variant::{self, Variant};
use super::{advice, judgement, refill, ungauged};
use crate::error::{CallError, Result};
use crate::input::invented_senders;
use crate::input::scenario_file::Setting;
use crate::input::scenario_file::question::Question;
use crate::input::short_runs;
use crate::input::steady_state::{self, Lengths, cannot_be_diluted, has_script};
use crate::input::streams_keys;
use crate::input::targets::{Source, Target};
use crate::process::invocation::current_command_line;
use crate::requirements::column::Unit;
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::{Check, Requirement};
use crate::runner::options::check_seed_range;
use crate::sizing::Arguments;
use crate::sizing::calm::Calm;
use crate::sizing::confirmation::has_traffic;
use crate::sizing::ending::Ending;
use crate::sizing::experiment::{scenario_of, target_with};
use crate::sizing::levels::Series;
use crate::sizing::limit::SizedLimit;
use crate::sizing::long_run::{self, Length, Stretch};
use crate::sizing::runs::{Runner, out_of_time_failure, require_options, run_command};
use crate::sizing::sampling::Randomness;
use crate::sizing::sequential::{LARGE_RUN_MESSAGES, Variation};
use crate::sizing::trials::ran_to_end;
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::traffic::log::scaled;
use groundhog_core::protection::limit::{Content, Driver};
use groundhog_reports::{Exit, Failure};
use groundhog_sim::plan::{Adjustment, Plan, Scenario};
use groundhog_sim::protection::Usage;
use std::ops::Range;
use std::sync::Arc;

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
    /// Why a requirement that is met may be missed by later traffic. It is set with `ending`.
    pub missing_headroom: Option<String>,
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

pub fn too_short(doubt: &str) -> Stop {
    let cause = format!("the runs would be too short to reach steady state: {doubt}");
    Stop::Failed(vec![Failure::new(Exit::NothingChecked, SUBJECT, cause)])
}

pub struct Study<'a> {
    pub name: &'a str,
    arguments: &'a Arguments,
    pub question: &'a Question,
    /// The scenario as it was given.
    pub scenario: Scenario,
    randomness: Randomness,
    pub limits: Vec<SizedLimit>,
    /// What the runs play instead of the whole log.
    pub excerpt: Option<Excerpt>,
    pub invents_senders: bool,
    /// The settings that make each run a long run.
    pub lengths: Vec<Setting>,
    /// Whether the runs are short, which they are until a peak is in doubt.
    is_short: bool,
    /// Set if a calm run with evenly spaced messages counts the senders, so that the others need not wait for them.
    pub even_run: Option<Calm>,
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
    /// Those that a long run would change, and that a run of the scenario's own length therefore judges.
    pub checks_as_written: Vec<Check>,
    pub failures: Vec<Failure>,
}

impl<'a> Study<'a> {
    pub fn new(name: &'a str, arguments: &'a Arguments, question: &'a Question) -> Result<Self> {
        let mut target = arguments.plan_options.unchecked_target(name)?;
        let scenario = scenario_of(&target).clone();
        Requirement::check_scopes(&question.require, &scenario).map_err(|why| format!("--require {why}"))?;
        let mut study = Self {
            name,
            arguments,
            question,
            randomness: Randomness::of(&scenario, target.swarm),
            limits: SizedLimit::all(&scenario),
            excerpt: None,
            invents_senders: false,
            scenario,
            lengths: Vec::new(),
            is_short: false,
            even_run: None,
            has_flood: false,
            has_faults: false,
            measured_seeds: 0,
            measured: None,
            last_seeds: 0..0,
            at_recommended: None,
            at_present: None,
            alternatives: Vec::new(),
            checks: Vec::new(),
            checks_as_written: Vec::new(),
            failures: Vec::new(),
        };
        study.is_short = study.may_be_short();
        study.invents_senders = invented_senders::are_used(name, &study.scenario, |key| study.is_set(key));
        if study.invents_senders {
            study.mark_invented(Driver::Senders, TRAFFIC.senders.path);
        }
        let load = Load::of(scenario_of(&target));
        if load.is_log() {
            study.size_rates(&load);
            study.select_excerpt();
        }
        study.apply_excerpt(&mut target);
        study.inspect(&arguments.plan_options.checked_plan(&target, arguments.from)?);
        Ok(study)
    }

    pub const fn first_seed(&self) -> u64 {
        self.arguments.from
    }

    fn is_set(&self, path: &str) -> bool {
        self.arguments.plan_options.set.iter().any(|setting| setting.key == path)
    }

    /// A requirement is about all messages, and chance can cause a peak at any time.
    fn select_excerpt(&mut self) {
        let is_calm = matches!(self.randomness.variation(), Variation::Jitter | Variation::Phase);
        if is_calm && self.question.require.is_empty() && !self.is_set(TRAFFIC.warmup_ms.path) {
            self.set_excerpt(Excerpt::select(&self.scenario, &self.limits));
        }
    }

    fn set_excerpt(&mut self, excerpt: Option<Excerpt>) {
        for limit in &mut self.limits {
            // Records and journals grow with the messages that are left out.
            limit.is_partly_used = excerpt.is_some() && limit.facts.content == Content::BytesOfSenders;
        }
        self.excerpt = excerpt;
    }

    fn apply_excerpt(&self, target: &mut Target) {
        if let (Some(excerpt), Source::Scenario(scenario)) = (&self.excerpt, &mut target.source) {
            scenario.log = Some(Arc::clone(&excerpt.log));
        }
    }

    fn needs_whole_log(&self) -> bool {
        let metrics = &self.measured.as_ref().expect("the peaks were measured").metrics;
        self.excerpt.as_ref().is_some_and(|excerpt| {
            self.has_faults || self.has_flood || !excerpt.suffices(&self.limits, metrics, &self.scenario)
        })
    }

    fn mark_invented(&mut self, invented: Driver, key: &'static str) {
        for limit in self.limits.iter_mut().filter(|limit| limit.facts.driver >= invented) {
            limit.missing_key.get_or_insert(key);
        }
    }

    pub fn inspect(&mut self, plan: &Plan) {
        self.has_flood |= variant::has_floods(plan);
        self.has_faults |= variant::has_faults(plan);
        let adds_relays =
            |adjusted: &Adjustment| adjusted.key == streams_keys::RELAYS && adjusted.requested == 0;
        if plan.adjustments().iter().any(adds_relays) {
            self.mark_invented(Driver::Relays, streams_keys::RELAYS);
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
        let is_known_otherwise = |limit: &SizedLimit| {
            (limit.is_partly_used && self.excerpt.is_none())
                || (limit.holds_senders() && self.even_run.is_some())
        };
        let measured_in_full = self.limits.iter().filter(|limit| !is_known_otherwise(limit));
        measured_in_full.filter_map(SizedLimit::gauge).map(Check::on_peak).collect()
    }

    pub fn lifted(&self) -> Vec<Setting> {
        self.limits.iter().filter_map(SizedLimit::while_measuring).collect()
    }

    fn measure_and_confirm(&mut self, runner: &Runner<'_>) -> Result<(), Stop> {
        // The peaks of a large log hardly differ between seeds.
        let logged = self.scenario.log.as_ref().map_or(0, |log| scaled(&self.scenario, log.messages));
        let default_seeds = match (has_traffic(&self.scenario), self.randomness.is_random()) {
            (true, true) if (logged as f64) < LARGE_RUN_MESSAGES && !self.is_large_network() => {
                SEEDS_WITH_TRAFFIC
            }
            (true, _) => 1,
            (false, _) => SEEDS_WITHOUT_TRAFFIC,
        };
        self.last_seeds = 0..self.question.seeds.map_or(default_seeds, u64::from);
        let confirm_seeds = self.question.confirm_seeds.map_or(self.last_seeds.end, u64::from);
        check_seed_range(self.arguments.from, self.last_seeds.end + MAX_CONFIRMATIONS * confirm_seeds)?;
        let unmeasured = self.limits.clone();
        self.prepare(runner)?;
        let mut shortage = None;
        for _ in 0..MAX_CONFIRMATIONS {
            self.measure(runner, self.last_seeds.clone())?;
            if self.needs_whole_log() || (self.is_short && self.is_in_doubt()) {
                self.is_short = false;
                self.lengths.clear();
                self.limits = unmeasured;
                self.measured_seeds = 0;
                self.measured = None;
                self.at_recommended = None;
                self.set_excerpt(None);
                return self.measure_and_confirm(runner);
            }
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
        self.judge(shortage)?;
        self.judge_as_written(runner)
    }

    fn judge_as_written(&mut self, runner: &Runner<'_>) -> Result<(), Stop> {
        if self.checks_as_written.is_empty() {
            return Ok(());
        }
        runner.progress.describe("testing the requirements".to_owned());
        self.lengths.clear();
        let runs = self.run_seeds(runner, &self.changes(), self.last_seeds.clone(), Variant::AsPlanned)?;
        judgement::judge_checks(&self.checks_as_written, &runs)
    }

    /// Runs exactly these settings, and raises the metrics to their settled levels.
    pub fn run_settled(&self, runner: &Runner<'_>, settings: &[Setting], title: &str) -> Result<Runs, Stop> {
        runner.progress.describe(format!("testing {title}"));
        let mut runs = self.run_seeds(runner, settings, self.last_seeds.clone(), Variant::AsPlanned)?;
        let misses = |metrics: &Metrics| self.checks.iter().filter(|check| !check.holds(metrics)).count();
        let measured_misses = misses(&runs.metrics);
        runs.ending = Ending::settle(&runs.scenario, &mut runs.metrics, &runs.series);
        if self.randomness.is_sample && self.question.confirm_seeds != Some(0) {
            // The headroom would fill a raised limit, and so miss any share of it.
            let is_raised = |gauge: &str| {
                self.limits.iter().any(|limit| limit.is_raised() && limit.gauge() == Some(gauge))
            };
            let mut checks = self.checks.clone();
            checks.retain(|check| check.column.unit != Unit::Percent || !is_raised(&check.column.name));
            runs.missing_headroom = runs.ending.tight_requirement(&checks, &runs.metrics);
        }
        let fails_later = runs.ending.overflow.is_some() || runs.missing_headroom.is_some();
        if fails_later || misses(&runs.metrics) > measured_misses {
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

    /// The use of burst allowances depends on the refill rates, so those are sized before any run.
    fn size_rates(&mut self, load: &Load<'_>) {
        for limit in &mut self.limits {
            if let Usage::Refill(tokens) = limit.usage {
                let mean_rate = *limit.mean_rate.get_or_insert_with(|| refill::rate(tokens, load, u64::MAX));
                limit.measured = mean_rate.ceil() as u64;
            }
        }
        advice::recommend(&mut self.limits, &self.scenario);
    }

    /// Sizes the refill rates, and chooses the length of the runs.
    fn prepare(&mut self, runner: &Runner<'_>) -> Result<(), Stop> {
        let scenario = self.scenario.clone();
        let mut load = Load::of(&scenario);
        if has_traffic(&self.scenario) && load.rate_per_s <= 0.0 {
            // Only a run shows the rate of a closed loop.
            let pilot = self.run_seeds(runner, &self.lifted(), 0..1, Variant::AsPlanned)?;
            if let Some(offered) = pilot.metrics.offered_per_s {
                load.rate_per_s = offered;
            }
        }
        self.size_rates(&load);
        self.spare_slow_gauges();
        let checks = self.gauge_checks();
        let target = self.target(&self.lifted())?;
        let trial = scenario_of(&target);
        let given =
            if self.is_short { Some(SHORT_RUN_MESSAGES) } else { self.question.long_run.map(u64::from) };
        let messages = long_run::messages(trial, given);
        let is_set = |key: &str| self.is_set(key);
        self.lengths =
            steady_state::lengthen(trial, &checks, /* has random messages */ false, is_set).settings;
        if messages > 0 && !self.is_set(TRAFFIC.warmup_ms.path) && self.excerpt.is_none() {
            self.lengths.extend(steady_state::log_warmup_for_gauges(trial, &checks));
        }
        let stretch = Stretch { trial, checks: &checks, messages, offered_per_s: load.rate_per_s };
        let suffices = |lengthened: &Scenario| {
            load.rate_per_s * Lengths::of(&Load::of(lengthened)).whole_ms() / 1e3 >= messages as f64
                && short_runs::uncovered_without_faults(lengthened, &checks).is_none()
        };
        if messages > 0
            && !(self.is_short && suffices(scenario_of(&self.target(&self.lifted())?)))
            && let Some(long_run) = stretch.to(Length::LongRuns(1.0), /* fixed */ &[])
        {
            self.lengths.retain(|short| long_run.settings.iter().all(|long| long.key != short.key));
            self.lengths.extend(long_run.settings);
        }
        let target = self.target(&self.lifted())?;
        match short_runs::uncovered_without_faults(scenario_of(&target), &checks) {
            Some(doubt) => Err(too_short(&doubt)),
            None => Ok(()),
        }
    }

    pub fn resolve_requirements(&mut self, metrics: &Metrics) -> Result<()> {
        self.checks.clear();
        self.checks_as_written.clear();
        for requirement in &self.question.require {
            let check = requirement.resolve(&[metrics]).map_err(|why| format!("--require {why}"))?;
            let is_diluted = has_script(&self.scenario) && !cannot_be_diluted(&check);
            // A longer run moves only random faults.
            let keeps_period =
                check.column.has_fixed_period() && (has_script(&self.scenario) || !self.has_faults);
            if !self.lengths.is_empty() && !keeps_period && (is_diluted || check.depends_on_duration()) {
                self.checks_as_written.push(check);
            } else {
                self.checks.push(check);
            }
        }
        Ok(())
    }

    pub fn target(&self, limits: &[Setting]) -> Result<Target> {
        // A run reports an invalid plan.
        let settings = [limits, &self.lengths].concat();
        let mut target = target_with(self.name, &self.arguments.plan_options, &settings, None)?;
        self.apply_excerpt(&mut target);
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
        let (mut results, mut series): (Vec<_>, Vec<_>) =
            runs.into_iter().map(|(results, over_time)| (results, over_time.series)).unzip();
        let is_complete = results.iter().all(ran_to_end);
        let mut pooled = results.remove(0);
        results.into_iter().for_each(|other| pooled.add(other));
        let settings = [limits, &self.lengths].concat();
        let mut failures = runner.failures(&pooled, self.name, &settings);
        let options = format!(" --from {first_seed} --seeds {}", pooled.totals.seeds);
        let mut repeat =
            run_command(self.name, &settings, &(options + &require_options(&self.question.require)));
        if let Some(excerpt) = &self.excerpt {
            series.iter_mut().for_each(|series| excerpt.complete(series, &self.limits));
            // `run` would play other messages.
            repeat = current_command_line();
            failures = failures.into_iter().map(|failure| failure.repeat(&repeat)).collect();
        }
        if !is_complete && runner.is_out_of_time() {
            failures.push(out_of_time_failure());
        }
        if !is_complete || !failures.is_empty() {
            return Err(Stop::Failed(failures));
        }
        Ok(Runs {
            scenario: scenario_of(&target).clone(),
            seeds: pooled.totals.seeds,
            metrics: pooled.metrics(),
            series,
            adjustments: pooled.totals.adjustments(),
            ending: Ending::default(),
            missing_headroom: None,
            repeat,
        })
    }
}
