//! Validates the question of `size` against its scenario, and builds the scenario of each trial.
//!
//! A [`Question`] holds `--vary`, `--by`, `--require` and the related options, from the command line or from
//! the scenario's `[question]` section. An [`Axis`] is one key with its range or list of values. Scenarios
//! store every value as an integer, also decimals and keywords; [`VariedKey`] converts those to text.
//!
//! A [`Draw`] is a key's value in a scenario, which is either fixed or sampled for each seed.

use super::Arguments;
use super::sampling::Sampling;
use crate::runner::options::{PlanOptions, check_seed_range};
use crate::support::Result;
use crate::support::catalogue::{CATALOGUE, questions};
use crate::support::quantity::Unit;
use crate::support::scenario_file::question::Question;
use crate::support::scenario_file::{Setting, nearest};
use crate::support::sizing::axis::Axis;
use crate::support::sizing::requirement::Requirement;
use crate::support::sizing::search::{Options, PRECISION_PERCENT, Phase};
use crate::support::target::{self, Target};
use clap::Args;
use groundhog_reports::count;
use groundhog_reports::input::has_extension;
use groundhog_sim::plan::{Draw, Key, Notation, Scenario};
use groundhog_sim::program::REFUSED_NEW;
use std::path::Path;

/// The only numeric key that is not in a protection's vocabulary.
const NODES: &str = "nodes";

/// The key that bounds the share of new messages that a protection may refuse.
const REFUSAL_BOUND: &str = "guarantee.max_refused_percent";

/// The values to try, as the scenario stores them.
pub enum Values {
    Range { low: i64, high: i64 },
    List(Vec<i64>),
}

/// Everything that decides which trials are run.
pub struct Experiment<'a> {
    /// The scenario as the command line names it.
    pub name: &'a str,
    pub varied: VariedKey,
    pub values: Values,
    /// The `--by` keys. Each combination of their values gets its own search.
    pub by: Vec<Axis>,
    pub requirements: Vec<Requirement>,
    /// The metrics to report besides the required ones.
    pub show: Vec<String>,
    pub sampling: Sampling,
    pub options: Options,
    /// Whether trials raise the scenario's bound on refusals to 100 %, because it has become a requirement.
    lifts_refusal_bound: bool,
    plan_options: &'a PlanOptions,
    first_seed: u64,
}

impl<'a> Experiment<'a> {
    /// Combines the command line with the scenario's own question, and rejects what cannot be run.
    pub fn new(name: &'a str, arguments: &'a Arguments) -> Result<Self> {
        let plan_options = &arguments.plan_options;
        let question = combined_question(name, arguments)?;
        let vary = question.vary.ok_or_else(|| {
            format!(
                "{name} has no question of its own: add --vary KEY=LO..HI and --require, such as 'p99<100ms'"
            )
        })?;
        let has_range_options =
            arguments.question.precision.is_some() || arguments.question.confirm_seeds.is_some();
        if has_range_options && !vary.is_range {
            return Err("--precision and --confirm-seeds apply only to a range, KEY=LO..HI".into());
        }
        let mut used_keys: Vec<String> =
            plan_options.settings().into_iter().map(|setting| setting.key).collect();
        for Axis { key, .. } in question.by.iter().chain([&vary]) {
            if used_keys.contains(key) {
                return Err(format!("{key} can be in only one of --vary, --by and --set").into());
            }
            used_keys.push(key.clone());
        }
        let sampling = Sampling {
            seeds: question.seeds.map(u64::from),
            confirm_seeds: question.confirm_seeds.map(u64::from),
        };
        check_seed_range(arguments.from, sampling.max_seeds())?;

        let (varied, values) = read_values(name, arguments, &vary, &question.by)?;
        let refusal_bound = refusal_bound(name, arguments, &vary, &question.by)?;
        let lifts_refusal_bound = refusal_bound.is_some();
        let mut requirements = question.require;
        requirements.extend(refusal_bound);
        if vary.is_range && requirements.is_empty() {
            return Err(
                "a search needs --require, such as 'p99<100ms'; --vary KEY=a,b,c only measures".into()
            );
        }
        let precision_percent = question.precision.unwrap_or(PRECISION_PERCENT);
        Ok(Self {
            name,
            varied,
            values,
            by: question.by,
            requirements,
            lifts_refusal_bound,
            show: question.show,
            sampling,
            options: Options {
                precision_percent,
                confirm: vary.is_range && sampling.confirm_seeds != Some(0),
            },
            plan_options,
            first_seed: arguments.from,
        })
    }

    /// The `--by` settings of each search.
    pub fn by_combinations(&self) -> Vec<Vec<Setting>> {
        by_combinations(&self.by)
    }

    /// The scenario with the settings of one trial.
    pub fn target(&self, settings: &[Setting]) -> Result<Target> {
        let mut settings = settings.to_vec();
        if self.lifts_refusal_bound {
            settings.push(Setting { key: REFUSAL_BOUND.to_owned(), value: "100".to_owned() });
        }
        target_with(self.name, self.plan_options, &settings, self.first_seed)
    }

    /// Whether the command line or the question sets a key, as opposed to the scenario.
    pub fn sets_key(&self, key: &str) -> bool {
        key == self.varied.path()
            || self.by.iter().any(|by| by.key == key)
            || self.plan_options.set.iter().any(|setting| setting.key == key)
    }

    /// Whether the verdicts of a phase are the ones that the answer rests on.
    pub fn is_decisive(&self, phase: Phase) -> bool {
        phase == Phase::Confirm || !self.options.confirm
    }
}

/// The key that `--vary` names.
#[derive(Clone, Copy)]
pub enum VariedKey {
    /// The number of nodes.
    Nodes,
    /// A key of a section, such as `traffic.senders`.
    Section(&'static Key),
}

impl VariedKey {
    pub fn path(self) -> &'static str {
        match self {
            Self::Nodes => NODES,
            Self::Section(key) => key.path,
        }
    }

    /// Formats a stored value the way `--set` accepts it.
    pub fn format(self, value: i64) -> String {
        match self {
            Self::Nodes => value.to_string(),
            Self::Section(key) => key.format(value),
        }
    }

    /// A stored value with its unit, such as `1.285 s`. It is exact, because rounding could make an answer
    /// unsafe.
    pub fn readable(self, value: i64) -> String {
        let is_decimal = matches!(self, Self::Section(key) if key.notation() == Notation::Decimal);
        let sign = if value < 0 { "-" } else { "" };
        let number =
            if is_decimal { self.format(value) } else { format!("{sign}{}", count(value.unsigned_abs())) };
        match Unit::of(self.path()) {
            Unit::CountPerSecond => format!("{number}/s"),
            Unit::BytesPerSecond => format!("{number} B/s"),
            // A key that counts single bytes.
            Unit::Bytes(1) => format!("{number} B"),
            Unit::Time(unit_ns) if !is_decimal => {
                format!("{sign}{}", exact_time(u128::from(value.unsigned_abs()) * unit_ns.unsigned_abs()))
            }
            Unit::PER_MILLE if !is_decimal => format!("{}%", value as f64 / 10.0),
            _ => number,
        }
    }

    /// A stored value as a JSON number.
    pub fn number(self, value: i64) -> serde_json::Number {
        self.format(value).parse().expect("only numeric keys are varied")
    }

    pub fn setting(self, value: i64) -> Setting {
        Setting { key: self.path().to_owned(), value: self.format(value) }
    }

    /// The key and its value in a scenario, if that is a single number.
    fn read(scenario: &Scenario, path: &str) -> Option<(Self, i64)> {
        if path == NODES {
            return Some((Self::Nodes, scenario.nodes.into()));
        }
        let key = key_of(scenario, path)?;
        match (key.notation(), scenario.draw(key)) {
            (Notation::Integer | Notation::Decimal, Draw::Fixed(value)) => Some((Self::Section(key), value)),
            _ => None,
        }
    }
}

/// The options of the command line, with the scenario's `[question]` as their defaults.
fn combined_question(name: &str, arguments: &Arguments) -> Result<Question> {
    let settings = arguments.plan_options.settings();
    let entries = || questions().iter().chain(CATALOGUE.iter());
    let text = match entries().find(|entry| entry.name == name) {
        Some(entry) => entry.text.to_owned(),
        None if has_extension(Path::new(name), "toml") => target::read_current_or_archived(Path::new(name))?,
        None if name == "all" || name.contains('.') => {
            return Err(format!("{name}: expected one question, scenario or scenario file (.toml)").into());
        }
        None => {
            let size_command = Arguments::augment_args(clap::Command::new("size"));
            let mut names: Vec<&str> = entries().map(|entry| entry.name).collect();
            names.extend(size_command.get_subcommands().map(clap::Command::get_name));
            let hint = match nearest(name, names.into_iter()) {
                Some(similar) => format!("the nearest is `{similar}`"),
                None => "see `list questions` and `list scenarios`".to_owned(),
            };
            return Err(format!("unknown question or scenario `{name}`; {hint}").into());
        }
    };
    let mut defaults = Question::of_file(name, &text, &settings)?;
    let given = arguments.question.clone();
    if defaults.vary.is_none() && given.vary.is_none() {
        // Report a misspelled key first, because it may be why there is no question.
        arguments.plan_options.targets(name)?;
    }
    // Setting or varying the file's `by` key replaces the file's list of values.
    let overridden: Vec<&String> =
        settings.iter().map(|setting| &setting.key).chain(given.vary.iter().map(|vary| &vary.key)).collect();
    defaults.by.retain(|by| !overridden.contains(&&by.key));
    // Each option that the command line omits is taken from the file.
    Ok(given.or(defaults))
}

/// The varied key and its values as the scenario stores them. Every combination with the `--by` values is
/// loaded, so that an invalid one is reported before anything runs.
fn read_values(name: &str, arguments: &Arguments, vary: &Axis, by: &[Axis]) -> Result<(VariedKey, Values)> {
    // Every combination gives the same key and values, so those of the last one are returned.
    let mut varied = VariedKey::Nodes;
    let mut values = Vec::new();
    for by_settings in by_combinations(by) {
        values.clear();
        for setting in vary.settings() {
            let settings: Vec<Setting> = by_settings.iter().cloned().chain([setting]).collect();
            let target = target_with(name, &arguments.plan_options, &settings, arguments.from)?;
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
    let target = target_with(name, &arguments.plan_options, &settings, arguments.from)?;
    let scenario = scenario_of(&target);
    let Some(key) = key_of(scenario, REFUSAL_BOUND) else { return Ok(None) };
    let is_varied = settings.iter().any(|setting| setting.key == REFUSAL_BOUND);
    match scenario.draw(key) {
        // A bound at its default value adds no requirement.
        Draw::Fixed(bound) if !is_varied && bound == key.default => Ok(None),
        Draw::Fixed(bound) if !is_varied => {
            Ok(Some(Requirement::parse(&format!("{REFUSED_NEW}<={}%", key.format(bound)))?))
        }
        _ => {
            Err(format!("{REFUSAL_BOUND} is a requirement of the search, so it must be a single value")
                .into())
        }
    }
}

/// Every combination of the values of `by`. The last key changes fastest.
fn by_combinations(by: &[Axis]) -> Vec<Vec<Setting>> {
    let Some((last, others)) = by.split_last() else { return vec![Vec::new()] };
    let mut combinations = Vec::new();
    for prefix in by_combinations(others) {
        for setting in last.settings() {
            let mut combination = prefix.clone();
            combination.push(setting);
            combinations.push(combination);
        }
    }
    combinations
}

/// Loads the scenario `name` with `settings` in addition to those of the command line.
fn target_with(name: &str, plan_options: &PlanOptions, settings: &[Setting], seed: u64) -> Result<Target> {
    let mut plan_options = plan_options.clone();
    plan_options.set.extend_from_slice(settings);
    plan_options
        .target(name, seed)
        .map_err(|error| format!("trial with {}: {error}", assignments(settings)).into())
}

pub fn scenario_of(target: &Target) -> &Scenario {
    target.as_scenario().expect("a plan accepts no settings")
}

/// The largest value that a key can have, or 0 if the protection has no such key.
pub fn max_value(scenario: &Scenario, path: &str) -> i64 {
    let Some(key) = key_of(scenario, path) else { return 0 };
    let (_, highest) = scenario.draw(key).bounds();
    highest
}

/// The value of a key that takes one of several words.
pub fn keyword_value(scenario: &Scenario, path: &str) -> Option<String> {
    Some(key_of(scenario, path)?.format(max_value(scenario, path)))
}

/// The definition of a key, if the scenario's protection has it.
pub fn key_of(scenario: &Scenario, path: &str) -> Option<&'static Key> {
    scenario.protection.vocabulary().keys().find(|key| key.path == path)
}

/// `KEY=VALUE`.
pub fn assignment(setting: &Setting) -> String {
    format!("{}={}", setting.key, setting.value)
}

/// `KEY=VALUE and KEY=VALUE`.
pub fn assignments(settings: &[Setting]) -> String {
    Vec::from_iter(settings.iter().map(assignment)).join(" and ")
}

/// A duration without rounding. Minutes and longer units are used only for whole numbers of them.
pub fn exact_time(ns: u128) -> String {
    const SECOND_NS: u128 = 1_000_000_000;
    let long_units = [(86_400 * SECOND_NS, "d"), (3_600 * SECOND_NS, "h"), (60 * SECOND_NS, "min")];
    if let Some((unit_ns, unit)) =
        long_units.into_iter().find(|(unit_ns, _)| ns >= *unit_ns && ns.is_multiple_of(*unit_ns))
    {
        return format!("{} {unit}", ns / unit_ns);
    }
    let units = [(SECOND_NS, "s"), (1_000_000, "ms"), (1_000, "us"), (1, "ns")];
    let (unit_ns, unit) = units.into_iter().find(|(unit_ns, _)| ns >= *unit_ns).unwrap_or(units[0]);
    let decimals = unit_ns.ilog10() as usize;
    let number = format!("{}.{:0decimals$}", ns / unit_ns, ns % unit_ns);
    format!("{} {unit}", number.trim_end_matches('0').trim_end_matches('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_readable_and_exact() {
        let durations_ns = [0, 7, 500_000, 10_000_000, 1_285_000_000, 90_000_000_000, 300_000_000_000];
        let texts = durations_ns.map(exact_time);
        assert_eq!(texts, ["0 s", "7 ns", "500 us", "10 ms", "1.285 s", "90 s", "5 min"]);
    }
}
