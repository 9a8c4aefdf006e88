//! Resolves names on the command line to scenarios, plans, invariants and bugs.
//!
//! A [`Target`] is what a command runs: a scenario, which generates one plan per seed, or a fixed plan.

use crate::compat;
use crate::support::catalogue::{CATALOGUE, lacks_program, other_exec_scenarios, plans, questions};
use crate::support::print::text;
use crate::support::scenario_file::{self, Setting, nearest};
use crate::support::sizing::scope::ScopedMetric;
use crate::support::small_limits;
use groundhog_engine::bugs::Bug;
use groundhog_reports::input::{has_extension, read_text};
use groundhog_sim::metrics::ConfirmedKinds;
use groundhog_sim::plan::generator::generate_checked;
use groundhog_sim::plan::keys::TIME;
use groundhog_sim::plan::script::Script;
use groundhog_sim::plan::{Crypto, Dice, Key, Plan, PlanError, Scenario, generate, generate_swarm};
use groundhog_sim::protection::{self, Protected};
use groundhog_sim::run::Nondeterminism;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::Path;

/// A scenario or a fixed plan.
#[derive(Clone, Debug)]
pub struct Target {
    /// The name or path, as given on the command line.
    pub argument: String,
    pub source: Source,
    /// Whether this is a built-in scenario without any setting changed on the command line.
    pub pristine: bool,
    /// Whether swarm testing is on: each seed sets each fault kind to off, light or heavy.
    pub swarm: bool,
    /// If set, one seed in this many keeps the scenario's Ed25519 signatures. The others sign with a keyed
    /// hash, which is a faster stand-in.
    pub ed25519_one_in: Option<NonZeroU64>,
    pub small_limit_seeds: Option<small_limits::Seeds>,
    /// If set, one seed in this many checks `recovery/rest`, if the protection allows that.
    pub rest_one_in: Option<NonZeroU64>,
    /// Whether runs probe their recoveries. If this is not set, those of a script do.
    pub probes_recovery: Option<bool>,
    /// The kinds of fault without which a campaign runs each plan again.
    pub confirmed_kinds: ConfirmedKinds,
    /// The metrics that a campaign measures from the record of each message.
    pub scoped_metrics: Vec<ScopedMetric>,
    /// Each value but 0 runs the same plans with another task order, and other jitter of disks and links.
    pub repetition: u64,
}

/// Where plans come from.
#[derive(Clone, Debug)]
pub enum Source {
    Scenario(Box<Scenario>),
    Plan(Box<Plan>),
}

impl Target {
    pub fn new(argument: &str, source: Source) -> Self {
        Self {
            argument: argument.to_owned(),
            source,
            pristine: false,
            swarm: false,
            ed25519_one_in: None,
            small_limit_seeds: None,
            rest_one_in: None,
            probes_recovery: None,
            confirmed_kinds: ConfirmedKinds::default(),
            scoped_metrics: Vec::new(),
            repetition: 0,
        }
    }

    /// The plan of one seed, with the injected bugs. A fixed plan ignores `seed`.
    pub fn plan(&self, seed: u64, bugs: &[Bug]) -> Plan {
        let plan = match &self.source {
            Source::Scenario(scenario) if self.swarm => generate_swarm(&self.for_seed(scenario, seed), seed),
            Source::Scenario(scenario) => generate(&self.for_seed(scenario, seed), seed),
            Source::Plan(plan) => (**plan).clone(),
        };
        self.with_options(plan, seed, bugs)
    }

    fn for_seed<'a>(&self, scenario: &'a Scenario, seed: u64) -> Cow<'a, Scenario> {
        match &self.keys_of_seed(seed)[..] {
            [] => Cow::Borrowed(scenario),
            keys => Cow::Owned(small_limits::applied(scenario, keys)),
        }
    }

    /// The limits of the engine that this seed shrinks, with their values.
    pub fn small_limits(&self, seed: u64) -> Vec<(&'static Key, i64)> {
        let (Some(seeds), Some(scenario)) = (self.small_limit_seeds, self.as_scenario()) else {
            return Vec::new();
        };
        small_limits::choose(scenario, seed, seeds)
    }

    /// The keys that a nightly run changes for this seed, with their values.
    fn keys_of_seed(&self, seed: u64) -> Vec<(&'static Key, i64)> {
        let mut keys = self.small_limits(seed);
        if let (Some(one_in), Some(scenario)) = (self.rest_one_in, self.as_scenario())
            && scenario.protection.can_check_rest()
            && !scenario.draws.contains_key(TIME.rest.path)
            && Dice::new(seed, &format!("rest of {}", scenario.name), 0).below(one_in.get()) == 0
        {
            keys.push((&TIME.rest, 1));
        }
        keys
    }

    /// The values of `--set` with which `run` generates the plan of this seed.
    pub fn settings_of_seed(&self, seed: u64) -> Vec<String> {
        let keys = self.keys_of_seed(seed).into_iter();
        let mut settings = Vec::from_iter(keys.map(|(key, value)| format!("{}={value}", key.path)));
        if self.replaces_ed25519(seed) {
            settings.push("crypto=keyed-hash".to_owned());
        }
        settings
    }

    fn with_options(&self, mut plan: Plan, seed: u64, bugs: &[Bug]) -> Plan {
        if self.replaces_ed25519(seed) {
            plan.crypto = Crypto::KeyedHash;
        }
        if let Some(probes_recovery) = self.probes_recovery {
            plan.set_probes_recovery(probes_recovery);
        }
        if self.repetition > 0 {
            plan.schedule_seed = Dice::new(plan.schedule_seed, "repetition", self.repetition).bits();
            // A task order alone hardly moves messages relative to faults. The plan's seed sets the jitter.
            plan.seed ^= self.repetition << u32::BITS;
        }
        // With several targets, a bug may belong to another target's protection.
        let protection = self.protection();
        let known = &protection.vocabulary().bugs;
        for bug in bugs.iter().filter(|bug| known.contains(bug)) {
            if !plan.bugs.iter().any(|id| id == bug.id()) {
                plan.bugs.push(bug.id().to_owned());
            }
        }
        plan
    }

    /// Like [`Self::plan`], but validates it, without generating all of it if it is too large.
    pub fn checked_plan(&self, seed: u64, bugs: &[Bug]) -> std::result::Result<Plan, PlanError> {
        let plan = match &self.source {
            Source::Scenario(scenario) => generate_checked(&self.for_seed(scenario, seed), seed, self.swarm)?,
            Source::Plan(plan) => plan.check().map(|()| (**plan).clone())?,
        };
        Ok(self.with_options(plan, seed, bugs))
    }

    /// Whether this seed runs as if with `--set crypto=keyed-hash`.
    fn replaces_ed25519(&self, seed: u64) -> bool {
        let (Some(one_in), Some(scenario)) = (self.ed25519_one_in, self.as_scenario()) else { return false };
        let may_use_ed25519 = scenario.crypto.iter().any(|(crypto, _)| *crypto == Crypto::Ed25519);
        // Use a random stream derived from the seed, instead of `seed % one_in`. A scenario may run only
        // every Nth seed, and then none of its seeds might be a multiple of `one_in`.
        let keeps_ed25519 = || Dice::new(seed, "keeps ed25519", 0).below(one_in.get()) == 0;
        may_use_ed25519 && !keeps_ed25519()
    }

    /// The scenario, unless this is a fixed plan.
    pub fn as_scenario(&self) -> Option<&Scenario> {
        if let Source::Scenario(scenario) = &self.source { Some(scenario) } else { None }
    }

    pub fn has_script(&self) -> bool {
        match &self.source {
            Source::Scenario(scenario) => !Script::of(scenario).is_empty(),
            Source::Plan(plan) => plan.has_script(),
        }
    }

    /// How many of every 1,000 seeds this target runs if there are several targets.
    pub fn seeds_per_thousand(&self) -> u64 {
        self.as_scenario().map_or(1_000, |scenario| scenario.seeds_per_thousand.into())
    }

    /// The scenario's name, as plans carry it.
    pub fn scenario_name(&self) -> &str {
        match &self.source {
            Source::Scenario(scenario) => &scenario.name,
            Source::Plan(plan) => &plan.scenario,
        }
    }

    /// The permitted latency increase between versions, in percent, by percentile.
    pub fn may_rise_percent(&self) -> BTreeMap<String, u64> {
        self.as_scenario().map(|scenario| scenario.may_rise_percent.clone()).unwrap_or_default()
    }

    /// The protection that its nodes run.
    pub fn protection(&self) -> Protected {
        match &self.source {
            Source::Scenario(scenario) => scenario.protection,
            Source::Plan(plan) => plan.protection,
        }
    }

    /// The text to append to a command so that it runs this seed. A fixed plan needs none.
    pub fn seed_option(&self, seed: u64) -> String {
        self.as_scenario().map_or_else(String::new, |_| format!(" --seed {seed}"))
    }

    /// Checks an `option` that applies only to scenarios. Fails if it is given and this is a fixed plan.
    pub fn check_scenario_option(&self, option: &str, is_given: bool) -> Result<(), String> {
        if !is_given || self.as_scenario().is_some() {
            return Ok(());
        }
        let plan = &self.argument;
        Err(format!("{option} applies only to scenarios, but {plan} is a fixed plan"))
    }
}

/// An error message for an unknown `name`, which suggests the nearest of `names`. `kind` is the noun for what
/// was expected, such as `bug`.
pub fn unknown_name_error<'n>(kind: &str, name: &str, names: impl Iterator<Item = &'n str>) -> String {
    unknown_name_error_in("list", kind, name, names)
}

/// Like [`unknown_name_error`], but refers the user to `groundhog {list}` if no name is near.
pub fn unknown_name_error_in<'n>(
    list: &str,
    kind: &str,
    name: &str,
    names: impl Iterator<Item = &'n str>,
) -> String {
    let near = nearest(name, names).map(|near| format!("the nearest is `{near}`"));
    let near = near.unwrap_or_else(|| format!("see `groundhog {list}`"));
    format!("unknown {kind} `{name}`; {near}")
}

/// Returns a function for `map_err` that prefixes an I/O error with `path`.
pub fn error_with_path(path: &Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

/// Parses the id of an invariant.
pub fn parse_invariant(id: &str) -> Result<String, String> {
    let id = compat::invariant(id);
    let ids = || protection::invariants().into_iter().map(|invariant| invariant.id);
    ids()
        .find(|known| *known == id)
        .map(str::to_owned)
        .ok_or_else(|| unknown_name_error("invariant", id, ids()))
}

/// Parses the id of an injected bug.
pub fn parse_bug(id: &str) -> Result<Bug, String> {
    protection::bug(id)
        .ok_or_else(|| unknown_name_error("bug", id, protection::bugs().iter().map(|bug| bug.id())))
}

/// Parses the value of `--plant`: a kind of nondeterminism to inject, to test the determinism check.
pub fn parse_nondeterminism(id: &str) -> Result<Nondeterminism, String> {
    Nondeterminism::from_id(id)
        .ok_or_else(|| unknown_name_error("plant", id, Nondeterminism::ALL.iter().map(|kind| kind.id())))
}

/// Parses `key=value`.
pub fn parse_setting(text: &str) -> Result<Setting, String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => {
            Ok(Setting { key: key.trim().to_owned(), value: value.trim().to_owned() })
        }
        _ => Err("expected key=value".to_owned()),
    }
}

/// Reads a plan from a file or from the catalogue.
///
/// # Errors
/// If `name` is not a valid plan.
pub fn read_plan(name: &str) -> Result<Plan, String> {
    match find(name, &[])?.pop().map(|target| target.source) {
        Some(Source::Plan(plan)) => Ok(*plan),
        _ => Err(format!("{name} is not a plan; create one with `groundhog plan` or `groundhog run --out`")),
    }
}

/// Resolves `name` and applies `settings`. The name is a built-in scenario, sizing question or plan, a file
/// path, or `all`. Only `all` gives several targets.
pub fn find(name: &str, settings: &[Setting]) -> Result<Vec<Target>, String> {
    let scenarios = CATALOGUE.iter().filter(|entry| name == "all" || entry.name == name);
    let sizing_questions = questions().iter().filter(|entry| entry.name == name);
    let exec_scenario = other_exec_scenarios().find(|entry| entry.name == name);
    if lacks_program(name) {
        return Err(format!("{name} tests an external program; end the command with `-- COMMAND`"));
    }
    let mut targets = Vec::new();
    for entry in scenarios.chain(sizing_questions).chain(exec_scenario) {
        let source = scenario_source(&format!("scenario {}", entry.name), entry.text, settings)?;
        targets.push(Target { pristine: settings.is_empty(), ..Target::new(entry.name, source) });
    }
    if !targets.is_empty() {
        return Ok(targets);
    }
    let path = Path::new(name);
    let target = if let Some(entry) = plans().iter().find(|entry| entry.name == name) {
        plan_target(name, entry.text, settings)?
    } else if has_extension(path, "toml") {
        Target::new(name, scenario_source(name, &read_current_or_archived(path)?, settings)?)
    } else if has_extension(path, "json") {
        plan_target(name, &read_current_or_archived(path)?, settings)?
    } else if path.extension().is_none() && !path.exists() {
        let entries = CATALOGUE.iter().chain(plans()).chain(questions()).chain(other_exec_scenarios());
        let names = entries.map(|entry| entry.name).chain(["all"]);
        return Err(unknown_name_error("scenario or file", name, names));
    } else {
        return Err(format!("{name} is neither a scenario (.toml) nor a plan (.json)"));
    };
    Ok(vec![target])
}

/// Parses the TOML of a scenario. `file` names it in errors.
fn scenario_source(file: &str, text: &str, settings: &[Setting]) -> Result<Source, String> {
    let scenario = scenario_file::read(file, text, settings).map_err(|error| error.to_string())?;
    Ok(Source::Scenario(Box::new(scenario)))
}

/// Parses the JSON of a fixed plan. Fails if there are `settings`, which apply only to scenarios.
fn plan_target(name: &str, text: &str, settings: &[Setting]) -> Result<Target, String> {
    let mut plan = compat::side_files::parse_plan(Path::new(name), text)?;
    plan.mark_as_fixed();
    for warning in plan.ignored_triggers() {
        text::err(format_args!("warning: {name}: {warning}\n"));
    }
    let target = Target::new(name, Source::Plan(Box::new(plan)));
    // `--profile` arrives as one of the settings. Check it first, so that the error names the right option.
    let has_profile = settings.iter().any(|setting| setting.key == scenario_file::profile::KEY);
    target.check_scenario_option("--profile", has_profile)?;
    target.check_scenario_option("--set", !settings.is_empty())?;
    Ok(target)
}

/// Sets swarm testing on every target. Enabling it for a fixed plan is an error.
pub fn with_swarm(mut targets: Vec<Target>, swarm: bool) -> Result<Vec<Target>, String> {
    for target in &mut targets {
        target.check_scenario_option("--swarm", swarm)?;
        target.swarm = swarm;
    }
    Ok(targets)
}

/// Reads a file. A later run with the same output folder archives earlier output, so if the file was moved
/// that way, this reads it from its new place and prints a note.
pub fn read_current_or_archived(path: &Path) -> Result<String, String> {
    let text = read_text(path).or_else(|error| {
        let moved = groundhog_reports::moved(path).ok_or(error)?;
        text::err(format_args!(
            "note: {} was moved by a later run; using {}\n",
            path.display(),
            moved.display()
        ));
        read_text(&moved)
    });
    text.map_err(|error| format!("cannot read {}: {error}", path.display()))
}
