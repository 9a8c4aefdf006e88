//! Published real-world incidents, each of which an injected bug reproduces.
//!
//! `incidents.toml` lists them with their published measurements. A run with the bug must match the
//! measurements of the incident, and a run without it must match those that were published for correct code.

use crate::error::Result;
use crate::input::arguments::parse_bug;
use crate::input::targets::{self, Target};
use crate::process::invocation::command;
use groundhog_core::words::count;
use groundhog_reports::format::duration;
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
    /// The scenario or plan that reproduces it.
    target: String,
    #[serde(default)]
    seed: u64,
    /// The allowed difference between a simulated metric and the published one.
    pub tolerance_percent: u64,
    figures: Vec<PublishedMetric>,
}

/// One published measurement, and where an outcome holds the simulated one.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct PublishedMetric {
    about: String,
    /// The metric, or table of metrics, in the outcome.
    figure: String,
    /// The row of a table. Without it, all rows are summed.
    row: Option<u64>,
    /// The counter or column within `figure`.
    name: String,
    /// The published value with the bug.
    with: Option<u64>,
    /// The published value without the bug.
    without: Option<u64>,
    /// Present if the values are times.
    unit: Option<Unit>,
}

/// The unit of a time. The discriminant is its length in nanoseconds.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Unit {
    Ms = 1_000_000,
    S = 1_000_000_000,
}

/// A published number and the simulated one. Times are in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub struct Comparison {
    published: Option<u64>,
    simulated: u64,
    is_time: bool,
}

impl Comparison {
    /// Formats the published and the simulated number. A time of 0 means that the event never happened.
    pub fn formatted(&self) -> [String; 2] {
        [self.published, Some(self.simulated)].map(|number| match (number, self.is_time) {
            (None, _) => "-".to_owned(),
            (Some(0), true) => "never".to_owned(),
            (Some(ns), true) => duration(ns),
            (Some(number), false) => count(number),
        })
    }
}

/// Every incident in `incidents.toml`.
pub fn all() -> &'static [Incident] {
    static INCIDENTS: LazyLock<BTreeMap<String, Vec<Incident>>> =
        LazyLock::new(|| toml::from_str(include_str!("incidents.toml")).expect("a test reads it"));
    // The file is a list of `[[incident]]` tables.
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
        // The name of a scenario or plan matches exactly one target.
        Ok(targets::find(&self.target, &[])?.remove(0))
    }

    /// Simulates the incident. Returns each metric's description, and its values with and without the bug.
    ///
    /// # Errors
    /// If it cannot be run.
    pub fn compare(&self) -> Result<Vec<(&str, [Comparison; 2])>> {
        let target = self.target()?;
        let bug = parse_bug(&self.bug)?;
        let run = |bugs: &[_]| run(&target.plan(self.seed, bugs), RunOptions::default());
        let with_bug = run(&[bug])?;
        let without_bug = run(&[])?;
        let compared = |metric: &PublishedMetric, outcome: &Outcome, published: Option<u64>| {
            // Times are scaled to nanoseconds.
            let scale = metric.unit.map_or(1, |unit| unit as u64);
            Comparison {
                published: published.map(|number| number * scale),
                simulated: outcome.counted_in(&metric.figure, metric.row, &metric.name),
                is_time: metric.unit.is_some(),
            }
        };
        let with_and_without = |metric: &PublishedMetric| {
            [compared(metric, &with_bug, metric.with), compared(metric, &without_bug, metric.without)]
        };
        Ok(self.figures.iter().map(|metric| (metric.about.as_str(), with_and_without(metric))).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_incident_matches_its_published_metrics_with_and_without_the_bug() {
        for incident in all() {
            for (about, with_and_without) in incident.compare().expect("it can be run") {
                assert!(
                    with_and_without.iter().any(|value| value.published.is_some()),
                    "{about}: nothing was published"
                );
                for Comparison { published, simulated, .. } in with_and_without {
                    let Some(published) = published else { continue };
                    let percent = incident.tolerance_percent;
                    let is_near = published.abs_diff(simulated) * 100 <= published * percent;
                    assert!(is_near, "{}, {about}: {published} was published, not {simulated}", incident.bug);
                }
            }
        }
    }
}
