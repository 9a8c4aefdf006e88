//! Finds the baseline of a scenario: in the folder that the user named, or else among the built-in ones.

use crate::error::Result;
use crate::input::targets::Target;
use crate::process::registration::REGISTERED;
use groundhog_reports::{Measured, measured};
use std::path::Path;

/// The file name and text of each built-in baseline.
const BUILT_IN: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/baselines.rs"));

/// The baselines that a command can use.
pub struct Baselines {
    /// `None` if the user named no folder.
    named: Option<Vec<Measured>>,
    built_in: Vec<Measured>,
}

impl Baselines {
    /// Reads the baselines in `folder`, and the built-in ones.
    ///
    /// # Errors
    /// If `folder` is unreadable or holds something other than baselines.
    pub fn load(folder: Option<&Path>) -> Result<Self> {
        let named = folder.map(measured).transpose()?;
        for baseline in named.iter().flatten() {
            // The metric `seeds` is the number of seeds that ran, which can exceed the number listed.
            let recorded_seeds = baseline.fingerprints.len() as u64;
            if recorded_seeds == 0 || baseline.seeds() != Some(recorded_seeds) {
                let scenario = &baseline.scenario;
                let why = "does not list all of its seeds, so they cannot be repeated (it can list 1 to 100)";
                return Err(format!("the baseline of {scenario} {why}").into());
            }
        }
        let mut built_in = Vec::new();
        // A third-party command registers its own scenarios, to which the built-in baselines do not apply.
        if REGISTERED.get().is_none() {
            for (file, text) in BUILT_IN {
                built_in.push(serde_json::from_str(text).map_err(|error| format!("{file}: {error}"))?);
            }
        }
        Ok(Self { named, built_in })
    }

    /// Whether the user named a folder, and so expects every scenario to be checked.
    pub const fn has_named_folder(&self) -> bool {
        self.named.is_some()
    }

    /// The baseline of `target`, preferring the named folder. Built-in baselines apply only to unmodified
    /// catalogue scenarios, not to a file that shares the name of one.
    pub fn for_target(&self, target: &Target) -> Option<&Measured> {
        let built_in = if target.pristine { &self.built_in[..] } else { &[] };
        self.named
            .iter()
            .flatten()
            .chain(built_in)
            .find(|baseline| baseline.scenario == target.scenario_name())
    }

    /// The mean number of events in one seed, as an estimate of its real time.
    pub fn events_per_seed(&self, target: &Target) -> Option<u64> {
        let baseline = self.for_target(target)?;
        baseline.events()?.checked_div(baseline.seeds()?)
    }
}
