//! Judges each seed by the requirements of its scenario, and keeps the worst one.

use crate::input::samples::Samples;
use crate::input::targets::Target;
use crate::requirements::judgement::judge_seed;
use crate::requirements::metrics::Metrics;
use crate::requirements::requirement::Requirement;
use crate::runner::recording::Recording;
use groundhog_reports::Totals;
use groundhog_reports::requirement::Standing;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The seeds that were judged by one requirement.
#[derive(Clone, Serialize, Deserialize)]
pub struct JudgedSeeds {
    pub counts: BTreeMap<Standing, u64>,
    pub worst: JudgedSeed,
    /// Of all these seeds together, if the requirement needs a number of messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub samples: Option<Samples>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct JudgedSeed {
    pub standing: Standing,
    /// See `Judgement::badness`.
    badness: f64,
    pub seed: u64,
    #[serde(default)]
    pub value: Option<f64>,
    /// The value and what it covers, or why the requirement is invalid.
    pub observed: String,
    /// Whether it ran as a seed of a baseline, without the settings that a nightly run gives a new seed.
    #[serde(default)]
    pub is_of_baseline: bool,
}

/// By the text of the requirement.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Required(pub BTreeMap<String, JudgedSeeds>);

impl Required {
    /// Judges nothing unless the run has passed, because a violation or an early end distorts its metrics.
    pub(super) fn of_run(
        target: &Target,
        (plan, outcome): (&Plan, &Outcome),
        recording: Option<&Recording>,
        is_known: impl Fn(&str) -> bool,
    ) -> Self {
        let requirements = target.requirements_of(plan);
        let mut required = Self::default();
        if requirements.is_empty() || !outcome.has_passed() {
            return required;
        }
        let mut scoped = Vec::new();
        for metric in Requirement::scoped_metrics(requirements) {
            let messages = &recording.expect("a run with a scope keeps its messages").messages;
            scoped.push(metric.measure(plan, messages, outcome.covered));
        }
        let totals = Totals::of_run(plan, outcome, /* failed_determinism_check */ false);
        let metrics = Metrics::with_scoped(&totals, &scoped);
        let judgements = judge_seed(requirements, &metrics, |check| target.doubt(check, &metrics));
        for (requirement, judgement) in requirements.iter().zip(judgements) {
            let standing = match &judgement {
                Ok(judgement) if judgement.standing == Standing::Missed && is_known(&requirement.text) => {
                    Standing::Known
                }
                Ok(judgement) => judgement.standing,
                Err(_) => Standing::Invalid,
            };
            let badness = judgement.as_ref().ok().and_then(|judgement| judgement.badness(requirement));
            let value = judgement.as_ref().ok().and_then(|judgement| judgement.value);
            let observed = judgement.map_or_else(|why| why, |judgement| judgement.to_string());
            let worst = JudgedSeed {
                standing,
                badness: badness.unwrap_or(f64::MIN),
                seed: plan.seed,
                value,
                observed,
                is_of_baseline: false,
            };
            let samples =
                requirement.resolve(&[&metrics]).ok().and_then(|check| target.samples(&check, &metrics));
            let seeds = JudgedSeeds { counts: [(standing, 1)].into(), worst, samples };
            required.0.insert(requirement.text.clone(), seeds);
        }
        required
    }

    pub fn worst(&self) -> Option<Standing> {
        self.0.values().map(|seeds| seeds.worst.standing).max()
    }

    /// Adds other seeds. Of equally bad ones the lowest is kept, so their order does not matter.
    pub fn add(&mut self, other: Self) {
        for (text, other) in other.0 {
            let Some(seeds) = self.0.get_mut(&text) else {
                self.0.insert(text, other);
                continue;
            };
            for (standing, count) in other.counts {
                *seeds.counts.entry(standing).or_default() += count;
            }
            seeds.samples = seeds.samples.into_iter().chain(other.samples).reduce(Samples::merged);
            let rank =
                |judged: &JudgedSeed| (judged.standing, judged.badness, std::cmp::Reverse(judged.seed));
            if rank(&other.worst) > rank(&seeds.worst) {
                seeds.worst = other.worst;
            }
        }
    }
}
