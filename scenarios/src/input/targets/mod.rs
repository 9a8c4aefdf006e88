//! A [`Target`] is what a command runs: a scenario, which generates one plan per seed, or a fixed plan.

mod departures;
mod find;
mod requirements;
mod seeds;

pub use find::{find, read_current_or_archived, read_plan, scenario_target};
pub use seeds::reordered;

use crate::input::scenario_file::question::FileRequirements;
use crate::input::small_limits;
use crate::requirements::scope::ScopedMetric;
use groundhog_core::metrics::effects::experiment::ConfirmedKinds;
use groundhog_sim::plan::{Plan, Scenario};
use groundhog_sim::protection::Protected;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;

/// A scenario or a fixed plan.
#[derive(Clone, Debug)]
pub struct Target {
    /// The name or path, as given on the command line.
    pub argument: String,
    pub source: Source,
    /// The scenario file, without any settings. Empty for a plan.
    pub text: Arc<str>,
    /// Whether this is a built-in scenario without any setting changed on the command line.
    pub pristine: bool,
    /// The keys that the command line sets.
    pub set_keys: Vec<String>,
    /// Whether swarm testing is on: each seed sets each fault kind to off, light or heavy.
    pub swarm: bool,
    /// If set, one seed in this many keeps the scenario's Ed25519 signatures. The others sign with a keyed
    /// hash, which is a faster stand-in.
    pub ed25519_one_in: Option<NonZeroU64>,
    /// The seeds that run with small limits of the engine.
    pub small_limit_seeds: Option<small_limits::Seeds>,
    /// If set, one seed in this many checks `recovery/rest`, if the protection allows that.
    pub rest_one_in: Option<NonZeroU64>,
    /// Whether runs probe their recoveries. By default, only runs with a script do.
    pub probes_recovery: Option<bool>,
    /// The kinds of fault that get the experiment, which is a second run without that kind.
    pub confirmed_kinds: ConfirmedKinds,
    /// Whether a run with a growing backlog is repeated to find its bottleneck.
    pub finds_bottleneck: bool,
    /// The metrics that a campaign measures from the record of each message.
    pub scoped_metrics: Vec<ScopedMetric>,
    pub requirements: FileRequirements,
    /// Whether a campaign checks the requirements of each seed. See [`Self::requirements_of`].
    pub checks_requirements: bool,
    /// If set, this seed and some others run without swarm testing, so that the requirements apply.
    pub first_plain_seed: Option<u64>,
    /// See [`reordered`].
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
            text: Arc::default(),
            pristine: false,
            set_keys: Vec::new(),
            swarm: false,
            ed25519_one_in: None,
            small_limit_seeds: None,
            rest_one_in: None,
            probes_recovery: None,
            confirmed_kinds: ConfirmedKinds::default(),
            finds_bottleneck: false,
            scoped_metrics: Vec::new(),
            requirements: FileRequirements::default(),
            checks_requirements: false,
            first_plain_seed: None,
            repetition: 0,
        }
    }

    /// The scenario, unless this is a fixed plan.
    pub fn as_scenario(&self) -> Option<&Scenario> {
        if let Source::Scenario(scenario) = &self.source { Some(scenario) } else { None }
    }

    pub fn has_script(&self) -> bool {
        match &self.source {
            Source::Scenario(scenario) => !scenario.script.is_empty(),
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

/// Sets swarm testing on every target. Enabling it for a fixed plan is an error.
pub fn with_swarm(mut targets: Vec<Target>, swarm: bool) -> Result<Vec<Target>, String> {
    for target in &mut targets {
        target.check_scenario_option("--swarm", swarm)?;
        target.swarm = swarm;
    }
    Ok(targets)
}
