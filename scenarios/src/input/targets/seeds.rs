//! Generates the plan of each seed of a target, with the settings that vary from seed to seed.

use super::{Source, Target};
use crate::input::small_limits;
use crate::requirements::requirement::Requirement;
use groundhog_core::plan::dice::Dice;
use groundhog_core::plan::generator::generate_checked;
use groundhog_core::plan::keys::TIME;
use groundhog_engine::bugs::Bug;
use groundhog_sim::plan::{Crypto, Key, Plan, PlanError, Scenario, generate, generate_swarm};
use std::borrow::Cow;

/// Each `repetition` but 0 gives the plan another task order, and other jitter of disks and links.
pub fn reordered(mut plan: Plan, repetition: u64) -> Plan {
    if repetition > 0 {
        plan.schedule_seed = Dice::new(plan.schedule_seed, "repetition", repetition).bits();
        // A task order alone hardly moves messages relative to faults. The plan's seed sets the jitter.
        plan.seed ^= repetition << u32::BITS;
    }
    plan
}

impl Target {
    /// The plan of one seed, with the injected bugs. A fixed plan ignores `seed`.
    pub fn plan(&self, seed: u64, bugs: &[Bug]) -> Plan {
        let plan = match &self.source {
            Source::Scenario(scenario) if self.is_swarm_seed(seed) => {
                generate_swarm(&self.for_seed(scenario, seed), seed)
            }
            Source::Scenario(scenario) => generate(&self.for_seed(scenario, seed), seed),
            Source::Plan(plan) => (**plan).clone(),
        };
        self.with_options(plan, seed, bugs)
    }

    fn for_seed<'a>(&self, scenario: &'a Scenario, seed: u64) -> Cow<'a, Scenario> {
        let mut scenario = match &self.keys_of_seed(seed)[..] {
            [] => Cow::Borrowed(scenario),
            keys => Cow::Owned(small_limits::applied(scenario, keys)),
        };
        let required = Requirement::scoped_metrics(&self.requirements.of_each_seed);
        if self.scoped_metrics.iter().chain(&required).any(|metric| metric.scope.names_role()) {
            scenario.to_mut().records_roles = true;
        }
        scenario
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
        if self.requirements_of(&plan).iter().any(Requirement::names_recovery) {
            plan.set_probes_recovery(true);
        }
        plan = reordered(plan, self.repetition);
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
    pub fn checked_plan(&self, seed: u64, bugs: &[Bug]) -> Result<Plan, PlanError> {
        let plan = match &self.source {
            Source::Scenario(scenario) => {
                generate_checked(&self.for_seed(scenario, seed), seed, self.is_swarm_seed(seed))?
            }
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
}
