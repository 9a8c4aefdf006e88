//! The scenarios and injected bugs of the last nightly run that passed.
//!
//! A failure is known only if that night would have had it. Its executable alone cannot show that, because it fails an
//! edited scenario just as this build does.

use crate::input::scenario_file::profile;
use crate::input::targets::{self, Target};
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_engine::bugs::Bug;
use groundhog_reports::format::hex;
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::path::Path;

/// A scenario, as the history records it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedScenario {
    text: String,
    /// A digest of the profile and of the traffic log that it names. A log is too large to record.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    files: String,
}

impl RecordedScenario {
    pub fn of(target: &Target) -> Self {
        let file: toml::Value = toml::from_str(&target.text).unwrap_or_else(|_| toml::Table::new().into());
        let digest_of = |key: &str| {
            let name = key.split('.').try_fold(&file, |table, part| table.get(part))?.as_str()?;
            let content = std::fs::read(Path::new(&target.argument).with_file_name(name)).ok()?;
            Some(hex(&Sha256::digest(content)))
        };
        let files = [profile::KEY, TRAFFIC.log.path].into_iter().filter_map(digest_of).collect();
        Self { text: target.text.to_string(), files }
    }
}

/// How the last good night differs from this one. Shards get it with their seed list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastGoodNight {
    bugs: Vec<String>,
    /// The text of each scenario that has changed since. `None` if the scenario is new, or names other files.
    changed: BTreeMap<String, Option<String>>,
}

impl LastGoodNight {
    pub fn new(bugs: &[String], scenarios: &BTreeMap<&str, &RecordedScenario>, targets: &[Target]) -> Self {
        let mut changed = BTreeMap::new();
        for target in targets {
            let current = RecordedScenario::of(target);
            let recorded = scenarios.get(target.scenario_name()).copied();
            if recorded != Some(&current) {
                let repeatable = recorded.filter(|recorded| recorded.files == current.files);
                changed.insert(
                    target.scenario_name().to_owned(),
                    repeatable.map(|recorded| recorded.text.clone()),
                );
            }
        }
        Self { bugs: bugs.to_vec(), changed }
    }

    /// The scenario and the plan that it would have had for this seed. `None` if it could not have run the seed.
    pub fn run_of(&self, target: &Target, seed: u64, bugs: &[Bug]) -> Option<(Target, Plan)> {
        let mut target = target.clone();
        if let Some(text) = self.changed.get(target.scenario_name()) {
            let earlier =
                targets::scenario_target(&target.argument, &target.argument, text.as_ref()?, &[]).ok()?;
            target.source = earlier.source;
            target.requirements = earlier.requirements;
        }
        let bugs = Vec::from_iter(bugs.iter().copied().filter(|bug| self.has_bug(bug.id())));
        let plan = target.checked_plan(seed, &bugs).ok()?;
        Some((target, plan))
    }

    /// Whether it would have generated the same plan.
    pub fn has_plan(&self, plan: &Plan) -> bool {
        self.has_scenario(&plan.scenario) && plan.bugs.iter().all(|id| self.has_bug(id))
    }

    pub fn has_scenario(&self, name: &str) -> bool {
        !self.changed.contains_key(name)
    }

    fn has_bug(&self, id: &str) -> bool {
        self.bugs.iter().any(|bug| bug == id)
    }
}
