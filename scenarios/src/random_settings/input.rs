//! Chooses what a seed runs: its scenario, and random settings, those of a second scenario or a random script.

use super::script::RandomScript;
use super::{mix, sample};
use crate::input::scenario_file::Setting;
use crate::input::targets::{self, Source, Target};
use crate::process::registration::REGISTERED;
use groundhog_core::plan::dice::Dice;
use groundhog_engine::bugs::Bug;
use groundhog_sim::plan::{Plan, Scenario};

/// The work limit of one run, in polls of its tasks. Random settings can make a run arbitrarily large, and
/// the limit keeps one seed from using up the time of the others. Such a run ends as `Verdict::TooLong`.
pub const MAX_POLLS: u64 = 300_000;

/// The same for a random script, which has few messages. One that needs more mostly waits for timers.
const MAX_SCRIPT_POLLS: u64 = 60_000;

/// The share of random scripts whose recoveries are probed, which takes a second run.
const PROBED_PER_MILLE: u64 = 100;

/// The share of passing random scripts that are repeated with a saboteur.
const SABOTAGED_PER_MILLE: u64 = 125;

/// The share of the runs without a script that mix two scenarios.
const MIXED_PER_MILLE: u64 = 500;

/// Chooses a scenario with a probability proportional to its share of seeds.
pub fn choose_target(targets: &[Target], seed: u64) -> &Target {
    let shares = targets.iter().map(|target| (target, target.seeds_per_thousand() as u32));
    Dice::new(seed, "random scenario", 0).weighted(&shares.collect::<Vec<_>>())
}

/// For some seeds, another scenario of the same protection.
pub fn choose_second_scenario<'t>(targets: &'t [Target], first: &Target, seed: u64) -> Option<&'t Scenario> {
    let mut dice = Dice::new(seed, "second scenario", 0);
    let others =
        targets.iter().filter(|other| other.argument != first.argument).filter_map(Target::as_scenario);
    let candidates = Vec::from_iter(others.filter(|other| other.protection == first.protection()));
    if dice.per_mille(MIXED_PER_MILLE) { dice.pick(&candidates).copied() } else { None }
}

/// Whether the protections of this command are the built-in ones. Others need not survive what a script can do,
/// such as restoring a backup or exceeding a tolerance for clocks.
pub fn allows_scripts() -> bool {
    REGISTERED.get().is_none()
}

/// A random script needs traffic, for which the random calls have no entry.
pub fn can_have_script(target: &Target) -> bool {
    !target.protection().entry_kinds().is_empty()
}

/// What a seed makes of its scenario.
pub enum RandomInput {
    Settings(Vec<Setting>),
    Script(RandomScript),
}

impl RandomInput {
    /// An empty input of the kind that `seed` has.
    pub fn new(base_target: &Target, seed: u64, only_scripts: bool) -> Self {
        let is_chosen =
            only_scripts || (allows_scripts() && Dice::new(seed, "has a script", 0).per_mille(500));
        if is_chosen && can_have_script(base_target) {
            Self::Script(RandomScript::default())
        } else {
            Self::Settings(Vec::new())
        }
    }

    pub fn is_sabotaged(&self, seed: u64) -> bool {
        matches!(self, Self::Script(_)) && Dice::new(seed, "is sabotaged", 0).per_mille(SABOTAGED_PER_MILLE)
    }

    /// The number of failed disk calls whose recovery is struck. A script takes longer to write than to run.
    pub const fn struck_recoveries(&self) -> u64 {
        match self {
            Self::Settings(_) => 1,
            Self::Script(_) => 3,
        }
    }

    pub const fn max_polls(&self) -> u64 {
        match self {
            Self::Settings(_) => MAX_POLLS,
            Self::Script(_) => MAX_SCRIPT_POLLS,
        }
    }

    /// Samples the input, and generates the plan. Fails if settings contradict each other.
    pub fn generate(
        &mut self,
        base_target: &Target,
        second: Option<&Scenario>,
        bugs: &[Bug],
        seed: u64,
    ) -> Result<Plan, String> {
        let Some(base) = base_target.as_scenario() else {
            *self = Self::Settings(Vec::new());
            return Ok(base_target.plan(seed, bugs));
        };
        let target = match self {
            Self::Settings(settings) => {
                match second {
                    Some(second) => mix::mix(base, second, seed, settings),
                    None => sample::sample(base, seed, settings),
                }
                // Read the settings as `run --set` does, so that the repeat command gives the same plan.
                targets::find(&base_target.argument, settings)?.remove(0)
            }
            Self::Script(file) => {
                let source = Source::Scenario(Box::new(file.sample(base, bugs, seed)?));
                let probes_recovery = Some(Dice::new(seed, "probes", 0).per_mille(PROBED_PER_MILLE));
                Target { probes_recovery, ..Target::new(&base_target.argument, source) }
            }
        };
        Ok(target.plan(seed, bugs))
    }
}
