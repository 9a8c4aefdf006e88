//! Command-line options that several commands share, and the checks of their values.
//!
//! The doc comments of the `clap` fields are help text.

use crate::error::Result;
use crate::input::arguments::{parse_bug, parse_setting};
use crate::input::catalogue::scenario_of;
use crate::input::durations::parse_real_time;
use crate::input::scenario_file::{Setting, profile};
use crate::input::targets::{self, Target};
use crate::runner::shrinking::{self, Budget};
use clap::{Arg, ArgMatches, Args};
use groundhog_core::world::options::POLL_BUDGET;
use groundhog_engine::bugs::Bug;
use groundhog_sim::plan::Plan;
use std::path::PathBuf;

/// The `--corpus` option.
#[derive(Args, Clone, Debug, Default)]
pub struct Folders {
    /// A folder of regression cases to use in addition to the built-in ones; repeatable
    #[arg(long, value_name = "DIR")]
    pub corpus: Vec<PathBuf>,
}

/// The `--jobs` option.
#[derive(Args, Clone, Copy)]
pub struct Jobs {
    /// Number of parallel runs [default: number of cores]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_024))]
    jobs: Option<u16>,
}

impl Jobs {
    pub fn threads(self) -> usize {
        self.jobs.map_or_else(crate::runner::campaign::cores, usize::from)
    }

    /// The limits on shrinking one failure.
    pub fn budget(self) -> Budget {
        Budget {
            time: shrinking::time_limit(),
            jobs: self.threads(),
            max_polls: POLL_BUDGET,
            shows_progress: true,
        }
    }
}

const SHRINK_FOR: &str = "shrink-for";

/// The `--shrink-for` option. The limit applies to the whole process, so [`apply_shrink_time`] reads it for
/// every command.
pub fn shrink_for() -> Arg {
    let help = "Real-time limit for shrinking one failure [default: GROUNDHOG_SHRINK_TIME, or 60s]";
    Arg::new(SHRINK_FOR).long(SHRINK_FOR).value_name("TIME").value_parser(parse_real_time).help(help)
}

/// Sets the time limit for shrinking from `--shrink-for`, or else from the environment.
pub fn apply_shrink_time(matches: &ArgMatches) -> Result<()> {
    const SHRINK_TIME: &str = "GROUNDHOG_SHRINK_TIME";
    if let Some((_, arguments)) = matches.subcommand()
        && let Ok(Some(limit)) = arguments.try_get_one(SHRINK_FOR)
    {
        shrinking::set_time_limit(*limit);
    }
    // Only the first limit that is set takes effect, so the option overrides the variable.
    if let Some(value) = std::env::var_os(SHRINK_TIME) {
        let limit =
            parse_real_time(&value.to_string_lossy()).map_err(|error| format!("{SHRINK_TIME}: {error}"))?;
        shrinking::set_time_limit(limit);
    }
    Ok(())
}

/// The `--max-polls` option.
#[derive(Args, Clone, Copy)]
pub struct Polls {
    /// Maximum number of task polls in one run.
    #[arg(long, value_name = "N", default_value_t = POLL_BUDGET, value_parser = clap::value_parser!(u64).range(1..))]
    pub max_polls: u64,
}

/// Options for generating plans from a scenario.
#[derive(Args, Clone)]
pub struct PlanOptions {
    /// Override a scenario key, such as nodes=1000 (see `groundhog list keys`); repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_setting)]
    pub set: Vec<Setting>,
    /// Simulate this machine: nfs, laptop-ssd, or a file written by `groundhog calibrate`. --set overrides its keys.
    #[arg(long, value_name = "NAME|FILE")]
    pub profile: Option<String>,
    /// Enable an injected bug (see `groundhog list bugs`); repeatable
    #[arg(long, value_name = "ID", value_parser = parse_bug)]
    pub bug: Vec<Bug>,
    /// Swarm testing: each seed sets each fault kind to off, light or heavy (see `groundhog list faults`).
    #[arg(long)]
    swarm: bool,
}

impl PlanOptions {
    /// `--profile` and every `--set`, as settings.
    pub fn settings(&self) -> Vec<Setting> {
        self.profile.as_deref().map(profile::setting).into_iter().chain(self.set.iter().cloned()).collect()
    }

    /// Resolves `name` and applies the settings. Keeps only scenarios whose protection has the requested
    /// bugs.
    pub fn targets(&self, name: &str) -> Result<Vec<Target>> {
        let mut targets = targets::with_swarm(targets::find(name, &self.settings())?, self.swarm)?;
        let unsupported_bug = |target: &Target| {
            self.bug.iter().find(|bug| !target.protection().vocabulary().bugs.contains(bug)).copied()
        };
        let bug_missing_from_first = targets.first().and_then(unsupported_bug);
        targets.retain(|target| unsupported_bug(target).is_none());
        if targets.is_empty()
            && let Some(bug) = bug_missing_from_first
        {
            let id = bug.id();
            // Suggest the scenario that is meant to detect this bug.
            let scenario = scenario_of(bug)?;
            return Err(format!(
                "--bug {id}: the protection of {name} does not have this bug; try {scenario}"
            )
            .into());
        }
        Ok(targets)
    }

    /// Resolves `name` to exactly one target, and checks its plan for `seed`.
    pub fn target(&self, name: &str, seed: u64) -> Result<Target> {
        let target = self.unchecked_target(name)?;
        self.check(&target, seed).map(|()| target)
    }

    /// Resolves `name` to exactly one target.
    pub fn unchecked_target(&self, name: &str) -> Result<Target> {
        let mut targets = self.targets(name)?;
        if targets.len() != 1 {
            return Err(format!("expected one scenario or plan, but `{name}` selects several").into());
        }
        Ok(targets.remove(0))
    }

    /// Rejects an invalid plan, naming the responsible setting if there is one. For an unmodified catalogue
    /// scenario, the run reports an internal error instead.
    pub fn check(&self, target: &Target, seed: u64) -> Result<()> {
        let is_unmodified = target.pristine && !target.swarm;
        if is_unmodified {
            return Ok(());
        }
        self.checked_plan(target, seed).map(drop)
    }

    /// The plan of `seed`, or an error that names the setting that makes it invalid.
    pub fn checked_plan(&self, target: &Target, seed: u64) -> Result<Plan> {
        target.checked_plan(seed, &self.bug).map_err(|why| {
            let blamed = self.blamed_options(target, seed);
            format!("{blamed} produces a plan that cannot be run: {why}; use a different value").into()
        })
    }

    /// The options that make the plan of `seed` invalid, as the user wrote them. This is a single setting if
    /// removing it is enough, and otherwise all of them. Without settings, it is the target's name.
    fn blamed_options(&self, target: &Target, seed: u64) -> String {
        let settings = self.settings();
        let is_valid_without = |index: &usize| {
            let others = [&settings[..*index], &settings[index + 1..]].concat();
            let Ok(mut targets) = targets::find(&target.argument, &others) else { return false };
            let Some(reduced) = targets.pop() else { return false };
            let reduced = Target { swarm: target.swarm, ..reduced };
            reduced.checked_plan(seed, &[]).is_ok()
        };
        // The profile comes first in `settings`. Try it last, to blame a --set before the profile that it
        // conflicts with.
        let first_set = settings.len() - self.set.len();
        let mut suspects = (first_set..settings.len()).chain(0..first_set);
        let blamed = match suspects.find(is_valid_without) {
            Some(index) => &settings[index..=index],
            None => &settings[..],
        };
        if blamed.is_empty() {
            return target.argument.clone();
        }
        let as_option = |setting: &Setting| match setting.key.as_str() {
            profile::KEY => format!("--profile {}", setting.value),
            key => format!("--set {key}={}", setting.value),
        };
        blamed.iter().map(as_option).collect::<Vec<_>>().join(" ")
    }
}

/// Rejects `count` consecutive seeds starting at `from` if they would exceed the largest seed.
pub fn check_seed_range(from: u64, count: u64) -> Result<()> {
    let last = u64::MAX;
    let seeds_after_first = last - from;
    if count.saturating_sub(1) <= seeds_after_first {
        return Ok(());
    }
    let remaining = seeds_after_first + 1;
    let problem =
        format!("{count} seeds were requested, but only {remaining} remain up to the largest seed, {last}");
    Err(format!("--from {from}: {problem}").into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The error for seed 0 of `scenario` with these `--set` values, or `None` if its plan is valid.
    fn rejection(scenario: &str, settings: &[&str]) -> Option<String> {
        let set = settings.iter().map(|setting| parse_setting(setting).expect("it is a setting")).collect();
        let plan_options = PlanOptions { set, profile: None, bug: Vec::new(), swarm: false };
        plan_options.target(scenario, 0).err().map(|error| error.to_string())
    }

    #[test]
    fn the_setting_that_makes_a_plan_impossible_is_named() {
        for (scenario, settings, culprit) in [
            ("crash-mid-batch", &["links.channels=2", "crashes.at_time=1000000"][..], "crashes.at_time"),
            ("reference-misses", &["peers.chunk_bytes=1000"], "peers.chunk_bytes"),
            ("skewed-clocks", &["config.slots=1"], "config.slots"),
            ("retirement", &["load.bytes=60000000"], "load.bytes"),
        ] {
            let error =
                rejection(scenario, settings).unwrap_or_else(|| panic!("{scenario} {settings:?} can be run"));
            assert!(error.starts_with(&format!("--set {culprit}=")), "{error}");
        }
        // Settings that leave the plan valid are accepted.
        assert_eq!(rejection("crash-mid-batch", &["nodes=8"]), None);
        assert_eq!(rejection("ring-churn", &["scenes.floods=1"]), None);
    }
}
