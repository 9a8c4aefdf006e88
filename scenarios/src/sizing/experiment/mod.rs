//! Validates the question of `size` against its scenario, and builds the scenario of each trial.
//!
//! The *question* is `--vary`, `--by`, `--require` and the related options. The scenario's `[question]`
//! section supplies their defaults.

mod keys;
mod question;
mod range;

pub use keys::{VariedKey, exact_time, key_of, keyword_value, max_value};
pub use question::combined_question;
pub use range::{NarrowedRange, furthest};

use super::Arguments;
use super::sampling::Sampling;
use crate::error::Result;
use crate::input::axis::Axis;
use crate::input::catalogue::CATALOGUE;
use crate::input::scenario_file::question::Question;
use crate::input::scenario_file::{Setting, profile};
use crate::input::targets::Target;
use crate::requirements::column::Selector;
use crate::requirements::requirement::Requirement;
use crate::runner::options::{PlanOptions, check_seed_range};
use crate::sizing::search::{Options, PRECISION_PERCENT, Phase};
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::keys::program::GUARANTEE;
use groundhog_sim::plan::{Adjustment, Draw, Plan, Scenario};
use groundhog_sim::program::REFUSED_NEW;

/// The key that bounds the share of new messages that a protection may refuse.
const REFUSAL_BOUND: &str = GUARANTEE.max_refused_percent.path;

/// The requirement of a search for the saturation. Any search also fails a load whose backlog keeps growing.
const UNSATURATED: &str = "refused<=1%";

/// Closer to the saturation, only very long runs tell a growing backlog from a long queue.
const SATURATION_PRECISION_PERCENT: u8 = 10;

/// The values to try. A scenario stores each value as an integer, without the unit that it was written with.
pub enum Values {
    Range { low: i64, high: i64 },
    List(Vec<i64>),
}

/// How a range is searched.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Method {
    General,
    /// For the saturation with the default options, unless the scenario needs the general search.
    CalmTrials,
    OnlyCalmTrials,
}

/// Everything that decides which trials are run.
pub struct Experiment<'a> {
    /// The scenario as the command line names it.
    pub name: &'a str,
    pub varied: VariedKey,
    pub values: Values,
    /// Set if `values` is only the part of the requested range that the simulator can run.
    pub narrowed: Option<NarrowedRange>,
    /// The `--by` keys. Each combination of their values gets its own search.
    pub by: Vec<Axis>,
    pub requirements: Vec<Requirement>,
    /// The metrics to report besides the required ones.
    pub show: Vec<Selector>,
    pub method: Method,
    pub sampling: Sampling,
    /// The precision of the search, and whether a confirmation follows it.
    pub options: Options,
    /// The messages of the long run, unless it has the default. With 0 there is none.
    pub long_run: Option<u64>,
    /// Whether trials set `REFUSAL_BOUND` to 100 %. They do if `refusal_bound` has made it a requirement.
    lifts_refusal_bound: bool,
    plan_options: &'a PlanOptions,
    pub first_seed: u64,
}

impl<'a> Experiment<'a> {
    /// Rejects a question that cannot be run.
    pub fn new(name: &'a str, arguments: &'a Arguments, question: Question) -> Result<Self> {
        let plan_options = &arguments.plan_options;
        let mut vary = question.vary.into_iter().next().expect("a search has a key to vary");
        // Only the command line's own options are checked, not the scenario's defaults.
        let has_range_options =
            arguments.question.precision.is_some() || arguments.question.confirm_seeds.is_some();
        if has_range_options && !vary.is_range {
            return Err("--precision and --confirm-seeds apply only to a range, KEY=LO..HI".into());
        }
        check_keys_are_distinct(plan_options, &vary, &question.by)?;
        let sampling = Sampling {
            seeds: question.seeds.map(u64::from),
            confirm_seeds: question.confirm_seeds.map(u64::from),
        };
        check_seed_range(arguments.from, sampling.max_seeds())?;

        let mut narrowed = None;
        let (varied, mut values) = match read_values(name, arguments, &vary, &question.by) {
            Err(error) if vary.is_range => {
                let part = range::runnable_part(name, arguments, &vary, &by_combinations(&question.by));
                let (varied, part) = part.ok_or(error)?;
                let [low, high] = narrowed.insert(part).ends;
                vary.values = vec![varied.format(low), varied.format(high)];
                (varied, Values::Range { low, high })
            }
            result => result?,
        };
        if let Values::Range { low, high } = &mut values
            && let Some(part) = range::without_unlimited(varied, [*low, *high])
        {
            *low = narrowed.insert(part).ends[0];
        }
        let refusal_bound = refusal_bound(name, arguments, &vary, &question.by)?;
        let lifts_refusal_bound = refusal_bound.is_some();
        let mut requirements = question.require;
        requirements.extend(refusal_bound);
        let mut default_precision = PRECISION_PERCENT;
        let mut method = Method::General;
        if vary.is_range && requirements.is_empty() && vary.key == TRAFFIC.scale.path {
            let options = [
                question.seeds,
                question.confirm_seeds,
                question.long_run,
                question.precision.map(u32::from),
            ];
            if options.iter().all(Option::is_none) {
                method = Method::CalmTrials;
            }
            requirements.push(Requirement::parse(UNSATURATED)?);
            default_precision = SATURATION_PRECISION_PERCENT;
        }
        if vary.is_range && requirements.is_empty() {
            return Err(
                "a search needs --require, such as 'p99<100ms'; --vary KEY=a,b,c only measures".into()
            );
        }
        let skips_confirmation = sampling.confirm_seeds == Some(0);
        let mut long_run = question.long_run.map(u64::from);
        if long_run.is_none() && skips_confirmation {
            long_run = Some(0);
        } else if long_run.is_some_and(|messages| messages > 0) {
            if skips_confirmation && vary.is_range {
                return Err("--long-run needs a confirmation: raise --confirm-seeds".into());
            }
            if requirements.is_empty() {
                return Err("--long-run needs --require, such as 'p99<100ms'".into());
            }
        }
        let precision_percent = question.precision.unwrap_or(default_precision);
        Ok(Self {
            name,
            varied,
            values,
            narrowed,
            by: question.by,
            requirements,
            lifts_refusal_bound,
            show: Selector::parse_list(&question.show).map_err(|why| format!("--show {why}"))?,
            method,
            sampling,
            options: Options { precision_percent, confirm: vary.is_range && !skips_confirmation },
            long_run,
            plan_options,
            first_seed: arguments.from,
        })
    }

    /// The scenario with the settings of one trial.
    pub fn target(&self, settings: &[Setting]) -> Result<Target> {
        let mut settings = settings.to_vec();
        if self.lifts_refusal_bound {
            settings.push(Setting { key: REFUSAL_BOUND.to_owned(), value: "100".to_owned() });
        }
        let names_recovery = self.requirements.iter().any(Requirement::names_recovery)
            || self.show.iter().any(Selector::is_recovery);
        let target = target_with(self.name, self.plan_options, &settings, Some(self.first_seed))?;
        Requirement::check_scopes(&self.requirements, scenario_of(&target))
            .map_err(|why| format!("--require {why}"))?;
        let confirmed_kinds = Requirement::kinds_to_confirm(&self.requirements);
        let mut scoped_metrics = Requirement::scoped_metrics(&self.requirements);
        scoped_metrics.extend(self.show.iter().filter_map(|metric| metric.scoped.clone()));
        Ok(Target { probes_recovery: Some(names_recovery), confirmed_kinds, scoped_metrics, ..target })
    }

    pub fn first_plan(&self, target: &Target) -> Plan {
        target.plan(self.first_seed, &self.plan_options.bug)
    }

    /// The settings that the first seed of `target` does not apply as requested.
    pub fn planned_adjustments(&self, target: &Target) -> Vec<Adjustment> {
        self.first_plan(target).adjustments()
    }

    /// Whether the command line or the question sets a key, as opposed to the scenario.
    pub fn sets_key(&self, key: &str) -> bool {
        key == self.varied.path()
            || self.by.iter().any(|by| by.key == key)
            || self.plan_options.set.iter().any(|setting| setting.key == key)
    }

    /// Names the source of the speeds of the simulated disk and processor.
    pub fn machine(&self) -> String {
        let setting = self.plan_options.set.iter().rfind(|setting| setting.key == profile::KEY);
        match setting.map(|setting| &setting.value).or(self.plan_options.profile.as_ref()) {
            Some(name) => format!("the profile {name}"),
            None => format!("the machine that {} describes", self.name),
        }
    }

    /// Whether the scenario is a general one from the catalogue, whose values the user has not chosen.
    pub fn is_from_catalogue(&self) -> bool {
        CATALOGUE.iter().any(|entry| entry.name == self.name)
    }

    /// Whether the user has chosen the value of a key, on the command line or in a question's file.
    pub fn fixes_key(&self, scenario: &Scenario, key: &str) -> bool {
        self.sets_key(key) || (!self.is_from_catalogue() && scenario.get(key).is_some())
    }

    /// The phase whose verdicts the answer rests on.
    pub const fn decisive_phase(&self) -> Phase {
        if self.options.confirm { Phase::Confirm } else { Phase::Search }
    }

    pub fn is_decisive(&self, phase: Phase) -> bool {
        phase == self.decisive_phase()
    }
}

fn check_keys_are_distinct(plan_options: &PlanOptions, vary: &Axis, by: &[Axis]) -> Result<()> {
    let mut used_keys: Vec<String> = plan_options.settings().into_iter().map(|setting| setting.key).collect();
    for Axis { key, .. } in by.iter().chain([vary]) {
        if used_keys.contains(key) {
            return Err(format!("{key} can be in only one of --vary, --by and --set").into());
        }
        used_keys.push(key.clone());
    }
    Ok(())
}

/// The varied key and its values as the scenario stores them. Every combination with the `--by` values is
/// loaded, so that an invalid one is reported before anything runs.
fn read_values(name: &str, arguments: &Arguments, vary: &Axis, by: &[Axis]) -> Result<(VariedKey, Values)> {
    // Every combination gives the same key and values, so those of the last one are returned. `Nodes` is only
    // a placeholder, which the loop overwrites.
    let mut varied = VariedKey::Nodes;
    let mut values = Vec::new();
    for by_settings in by_combinations(by) {
        values.clear();
        for setting in vary.settings() {
            let settings: Vec<Setting> = by_settings.iter().cloned().chain([setting]).collect();
            let target = target_with(name, &arguments.plan_options, &settings, Some(arguments.from))?;
            let (key, value) = VariedKey::read(scenario_of(&target), &vary.key).ok_or_else(|| {
                format!("--vary {}: expected a numeric key and numbers; --by takes any key", vary.key)
            })?;
            varied = key;
            values.push(value);
        }
    }
    if !vary.is_range {
        return Ok((varied, Values::List(values)));
    }
    match values[..] {
        [low, high] if low < high => Ok((varied, Values::Range { low, high })),
        _ => Err(format!("--vary {}: LO must be less than HI", vary.key).into()),
    }
}

/// The scenario's bound on refused new messages as a requirement, if it sets one. Exceeding the bound
/// normally violates an invariant, but a search has to exceed it in order to find the first failing value.
fn refusal_bound(name: &str, arguments: &Arguments, vary: &Axis, by: &[Axis]) -> Result<Option<Requirement>> {
    // Any trial will do, so take the first value of each axis.
    let settings: Vec<Setting> = by.iter().chain([vary]).flat_map(|axis| axis.settings().take(1)).collect();
    let target = target_with(name, &arguments.plan_options, &settings, Some(arguments.from))?;
    let scenario = scenario_of(&target);
    let Some(key) = key_of(scenario, REFUSAL_BOUND) else { return Ok(None) };
    let is_an_axis = settings.iter().any(|setting| setting.key == REFUSAL_BOUND);
    match scenario.distribution(key) {
        // A bound at its default value adds no requirement.
        Draw::Fixed(bound) if !is_an_axis && bound == key.default => Ok(None),
        Draw::Fixed(bound) if !is_an_axis => {
            Ok(Some(Requirement::parse(&format!("{REFUSED_NEW}<={}%", key.format(bound)))?))
        }
        _ => {
            Err(format!("{REFUSAL_BOUND} is a requirement of the search, so it must be a single value")
                .into())
        }
    }
}

/// Every combination of the values of `by`. The last key changes fastest.
pub fn by_combinations(by: &[Axis]) -> Vec<Vec<Setting>> {
    let Some((last, others)) = by.split_last() else { return vec![Vec::new()] };
    let extend =
        |prefix: Vec<Setting>| last.settings().map(move |setting| [&prefix[..], &[setting]].concat());
    by_combinations(others).into_iter().flat_map(extend).collect()
}

/// Loads the scenario `name` with `settings` in addition to those of the command line. With a `seed`, it also checks
/// that plan, which is slow for a large log.
pub fn target_with(
    name: &str,
    options: &PlanOptions,
    settings: &[Setting],
    seed: Option<u64>,
) -> Result<Target> {
    let mut options = options.clone();
    options.set.extend_from_slice(settings);
    let target = seed.map_or_else(|| options.unchecked_target(name), |seed| options.target(name, seed));
    target.map_err(|error| format!("trial with {}: {error}", assignments(settings)).into())
}

/// The scenario of a trial. Every trial sets the varied key, and a fixed plan fails to load with any setting,
/// so the target is never a plan.
pub fn scenario_of(target: &Target) -> &Scenario {
    target.as_scenario().expect("a plan accepts no settings")
}

/// `KEY=VALUE`.
pub fn assignment(setting: &Setting) -> String {
    format!("{}={}", setting.key, setting.value)
}

/// `KEY=VALUE and KEY=VALUE`.
pub fn assignments(settings: &[Setting]) -> String {
    Vec::from_iter(settings.iter().map(assignment)).join(" and ")
}
