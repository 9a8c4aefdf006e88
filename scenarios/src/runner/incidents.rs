//! Published incidents. The simulation must reproduce their measurements with and without the injected bug.

use crate::support::Result;
use crate::support::invocation::command;
use crate::support::target::{self, Target};
use groundhog_reports::{count, duration};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::run::{RunOptions, run};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// One incident. `incidents.toml` documents the fields.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Incident {
    /// The injected bug's id.
    pub bug: String,
    /// Where it was published.
    pub source: String,
    /// What happened.
    pub about: String,
    target: String,
    #[serde(default)]
    seed: u64,
    /// The allowed difference between a simulated metric and the published one.
    pub tolerance_percent: u64,
    figures: Vec<Figure>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Figure {
    about: String,
    figure: String,
    row: Option<u64>,
    name: String,
    with: Option<u64>,
    without: Option<u64>,
    unit: Option<Unit>,
}

/// The unit of a time.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Unit {
    Ms = 1_000_000,
    S = 1_000_000_000,
}

/// A published number and the simulated one. Times are in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub struct Compared {
    published: Option<u64>,
    simulated: u64,
    is_time: bool,
}

impl Compared {
    /// Formats the published and the simulated number.
    pub fn words(&self) -> [String; 2] {
        [self.published, Some(self.simulated)].map(|number| match (number, self.is_time) {
            (None, _) => "-".to_owned(),
            (Some(0), true) => "never".to_owned(),
            (Some(ns), true) => duration(ns),
            (Some(number), false) => count(number),
        })
    }
}

pub fn all() -> &'static [Incident] {
    static INCIDENTS: LazyLock<BTreeMap<String, Vec<Incident>>> =
        LazyLock::new(|| toml::from_str(include_str!("incidents.toml")).expect("a test reads it"));
    &INCIDENTS["incident"]
}

impl Incident {
    /// The command that reproduces the incident.
    ///
    /// # Errors
    /// If its scenario or plan does not exist.
    pub fn command(&self) -> Result<String> {
        Ok(command(["run", &self.target, "--bug", &self.bug]) + &self.target()?.seed_option(self.seed))
    }

    fn target(&self) -> Result<Target> {
        Ok(target::find(&self.target, &[])?.remove(0))
    }

    /// Simulates the incident. Returns each metric's description, and its values with and without the bug.
    ///
    /// # Errors
    /// If it cannot be run.
    pub fn compare(&self) -> Result<Vec<(&str, [Compared; 2])>> {
        let target = self.target()?;
        let bug = target::bug(&self.bug)?;
        let run = |bugs: &[_]| run(&target.plan(self.seed, bugs), RunOptions::default());
        let (with, without) = (run(&[bug])?, run(&[])?);
        let compared = |figure: &Figure, outcome: &Outcome, published: Option<u64>| Compared {
            published: published.map(|number| number * figure.unit.map_or(1, |unit| unit as u64)),
            simulated: outcome.counted_in(&figure.figure, figure.row, &figure.name),
            is_time: figure.unit.is_some(),
        };
        let both = |figure: &Figure| {
            [compared(figure, &with, figure.with), compared(figure, &without, figure.without)]
        };
        Ok(self.figures.iter().map(|figure| (figure.about.as_str(), both(figure))).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_incident_matches_its_published_metrics_with_and_without_the_bug() {
        for incident in all() {
            for (about, both) in incident.compare().expect("it can be run") {
                assert!(both.iter().any(|one| one.published.is_some()), "{about}: nothing was published");
                for Compared { published, simulated, .. } in both {
                    let Some(published) = published else { continue };
                    let percent = incident.tolerance_percent;
                    let is_near = published.abs_diff(simulated) * 100 <= published * percent;
                    assert!(is_near, "{}, {about}: {published} was published, not {simulated}", incident.bug);
                }
            }
        }
    }
}
