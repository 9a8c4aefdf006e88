//! Resolves names on the command line to scenarios, plans, invariants and bugs.

use crate::compat;
use crate::support::catalogue::{CATALOGUE, plans, questions};
use crate::support::print::text;
use crate::support::scenario_file::{self, Setting, nearest};
use groundhog_engine::bugs::Bug;
use groundhog_reports::input::{has_extension, read_text};
use groundhog_sim::plan::{Crypto, Dice, Plan, Scenario, generate, generate_swarm};
use groundhog_sim::protection::{self, Protected};
use groundhog_sim::run::Nondeterminism;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::Path;

/// A scenario or a fixed plan.
#[derive(Clone, Debug)]
pub struct Target {
    /// The name or path, as given on the command line.
    pub argument: String,
    pub source: Source,
    /// Whether this is an unmodified catalogue scenario.
    pub pristine: bool,
    /// Whether swarm testing is on: each seed sets each fault kind to off, light or heavy.
    pub swarm: bool,
    /// If set, one seed in this many keeps the scenario's Ed25519 signatures, and the others use the keyed hash.
    pub ed25519_one_in: Option<NonZeroU64>,
}

/// Where plans come from.
#[derive(Clone, Debug)]
pub enum Source {
    Scenario(Box<Scenario>),
    Plan(Box<Plan>),
}

impl Target {
    /// The plan of one seed, with the injected bugs. A fixed plan ignores `seed`.
    pub fn plan(&self, seed: u64, bugs: &[Bug]) -> Plan {
        let mut plan = match &self.source {
            Source::Scenario(scenario) if self.swarm => generate_swarm(scenario, seed),
            Source::Scenario(scenario) => generate(scenario, seed),
            Source::Plan(plan) => (**plan).clone(),
        };
        if self.replaces_ed25519(seed) {
            plan.crypto = Crypto::KeyedHash;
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

    /// Whether this seed runs as if with `--set crypto=keyed-hash`.
    pub fn replaces_ed25519(&self, seed: u64) -> bool {
        let (Some(one_in), Some(scenario)) = (self.ed25519_one_in, self.as_scenario()) else { return false };
        // Choose pseudo-randomly instead of by `seed % one_in`. A scenario may run only every Nth seed, and then none of
        // its seeds might be a multiple of `one_in`.
        scenario.crypto.iter().any(|(crypto, _)| *crypto == Crypto::Ed25519)
            && Dice::new(seed, "keeps ed25519", 0).below(one_in.get()) != 0
    }

    /// The scenario, unless this is a fixed plan.
    pub fn as_scenario(&self) -> Option<&Scenario> {
        if let Source::Scenario(scenario) = &self.source { Some(scenario) } else { None }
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

    /// The `--seed` option with a leading space, or nothing for a fixed plan.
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

/// An error message for an unknown name, with a suggestion.
pub fn unknown<'n>(kind: &str, name: &str, names: impl Iterator<Item = &'n str>) -> String {
    unknown_in("list", kind, name, names)
}

/// Like [`unknown`], for names that the subcommand `list` prints.
pub fn unknown_in<'n>(list: &str, kind: &str, name: &str, names: impl Iterator<Item = &'n str>) -> String {
    let near = nearest(name, names).map(|near| format!("the nearest is `{near}`"));
    let near = near.unwrap_or_else(|| format!("see `groundhog {list}`"));
    format!("unknown {kind} `{name}`; {near}")
}

/// Returns a function for `map_err` that prefixes an I/O error with `path`.
pub fn error_with_path(path: &Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

/// Parses the id of an invariant.
pub fn invariant(id: &str) -> Result<String, String> {
    let id = compat::invariant(id);
    let ids = || protection::invariants().into_iter().map(|invariant| invariant.id);
    ids().find(|known| *known == id).map(str::to_owned).ok_or_else(|| unknown("invariant", id, ids()))
}

/// Parses the id of an injected bug.
pub fn bug(id: &str) -> Result<Bug, String> {
    protection::bug(id).ok_or_else(|| unknown("bug", id, protection::bugs().iter().map(|bug| bug.id())))
}

/// Parses the value of `--plant`: a kind of nondeterminism to inject, to test the determinism check.
pub fn nondeterminism(id: &str) -> Result<Nondeterminism, String> {
    Nondeterminism::from_id(id)
        .ok_or_else(|| unknown("plant", id, Nondeterminism::ALL.iter().map(|kind| kind.id())))
}

/// Parses `key=value`.
pub fn setting(text: &str) -> Result<Setting, String> {
    let setting = text.split_once('=').map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned()));
    let setting = setting.filter(|(key, _)| !key.is_empty()).map(|(key, value)| Setting { key, value });
    setting.ok_or_else(|| "expected key=value".to_owned())
}

/// Reads a plan from a file or from the catalogue.
///
/// # Errors
/// If `name` is not a valid plan.
pub fn plan(name: &str) -> Result<Plan, String> {
    match find(name, &[])?.pop().map(|target| target.source) {
        Some(Source::Plan(plan)) => Ok(*plan),
        _ => Err(format!("{name} is not a plan; create one with `groundhog plan` or `groundhog run --out`")),
    }
}

/// Resolves a catalogue name, `all` or a file path.
pub fn find(name: &str, settings: &[Setting]) -> Result<Vec<Target>, String> {
    let target = |argument, source, pristine| Target {
        argument,
        source,
        pristine,
        swarm: false,
        ed25519_one_in: None,
    };
    let scenario = |file: &str, text: &str| -> Result<Source, String> {
        let scenario = scenario_file::read(file, text, settings).map_err(|error| error.to_string())?;
        Ok(Source::Scenario(Box::new(scenario)))
    };
    let plan = |text: &str| -> Result<Target, String> {
        let plan = compat::side_files::parse_plan(Path::new(name), text)?;
        let plan = target(name.to_owned(), Source::Plan(Box::new(plan)), false);
        plan.check_scenario_option(
            "--profile",
            settings.iter().any(|setting| setting.key == scenario_file::profile::KEY),
        )?;
        plan.check_scenario_option("--set", !settings.is_empty()).map(|()| plan)
    };
    let known = CATALOGUE.iter().filter(|entry| name == "all" || entry.name == name);
    let known = known.chain(questions().iter().filter(|entry| entry.name == name)).map(|entry| {
        let source = scenario(&format!("scenario {}", entry.name), entry.text)?;
        Ok(target(entry.name.to_owned(), source, settings.is_empty()))
    });
    let known = known.collect::<Result<Vec<_>, String>>()?;
    if !known.is_empty() {
        return Ok(known);
    }
    if let Some(known) = plans().iter().find(|plan| plan.name == name) {
        return Ok(vec![plan(known.text)?]);
    }
    let path = Path::new(name);
    let found = match path.extension() {
        _ if has_extension(path, "toml") => target(name.to_owned(), scenario(name, &text_of(path)?)?, false),
        _ if has_extension(path, "json") => plan(&text_of(path)?)?,
        None if !path.exists() => {
            let names =
                CATALOGUE.iter().chain(plans()).chain(questions()).map(|entry| entry.name).chain(["all"]);
            return Err(unknown("scenario or file", name, names));
        }
        _ => return Err(format!("{name} is neither a scenario (.toml) nor a plan (.json)")),
    };
    Ok(vec![found])
}

/// Sets swarm testing on every target. Enabling it for a fixed plan is an error.
pub fn swarmed(mut targets: Vec<Target>, swarm: bool) -> Result<Vec<Target>, String> {
    for target in &mut targets {
        target.check_scenario_option("--swarm", swarm)?;
        target.swarm = swarm;
    }
    Ok(targets)
}

/// Reads a file, or its archived copy if a later run moved it.
pub fn text_of(path: &Path) -> Result<String, String> {
    let text = read_text(path).or_else(|error| {
        let moved = groundhog_reports::moved(path).ok_or(error)?;
        let (was, is) = (path.display(), moved.display());
        text::err(format_args!("note: {was} was moved by a later run; using {is}\n"));
        read_text(&moved)
    });
    text.map_err(|error| format!("cannot read {}: {error}", path.display()))
}
