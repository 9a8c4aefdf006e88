//! Adds to the limits of a network with flows how far its load can grow with them.

use super::study::Study;
use crate::error::Result;
use crate::input::axis::Axis;
use crate::input::scenario_file::question::Question;
use crate::sizing::Arguments;
use crate::sizing::answer::Status;
use crate::sizing::experiment::{Experiment, Method, Values};
use crate::sizing::output::Results;
use crate::sizing::runs::Runner;
use crate::sizing::trials::run_experiment;
use groundhog_core::plan::Notation;
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_reports::Failure;

/// The search covers the scales from 1 up to this one, unless that has more messages per second than the next.
const MAX_SCALE: f64 = 1_000.0;
const MAX_RATE_PER_S: f64 = 20_000.0;

const GENERAL_SEARCH: &str = "To find how far the load can grow, add --vary traffic.scale=1..100.";

/// The sentence on the saturation, and what went wrong in its runs. `None` if the study has no flows or no advice.
pub fn growth(
    study: &Study<'_>,
    arguments: &Arguments,
    runner: &Runner<'_>,
) -> Result<Option<(String, Vec<Failure>)>> {
    let rate_per_s = Load::of(&study.scenario).rate_per_s;
    if study.scenario.flows.is_empty() || !study.failures.is_empty() || rate_per_s <= 0.0 {
        return Ok(None);
    }
    let highest = (MAX_RATE_PER_S / rate_per_s).clamp(2.0, MAX_SCALE).floor() as i64;
    if study.scenario.get(TRAFFIC.scale.path).is_some() {
        return Ok(Some((GENERAL_SEARCH.to_owned(), Vec::new())));
    }
    // Only the scenario as it is written is known to be valid, so the range is widened afterwards.
    let vary = Axis::parse(&format!("{}=0.5..1", TRAFFIC.scale.path))?;
    let question = Question {
        vary: vec![vary],
        require: Vec::new(),
        seeds: None,
        confirm_seeds: None,
        long_run: None,
        ..study.question.clone()
    };
    let mut experiment = Experiment::new(study.name, arguments, question)?;
    experiment.method = Method::OnlyCalmTrials;
    experiment.values = Values::Range { low: Notation::ONE / 10, high: highest * Notation::ONE };
    let limits = study.changes().into_iter();
    experiment.by =
        limits.map(|limit| Axis { key: limit.key, values: vec![limit.value], is_range: false }).collect();
    let measurements = run_experiment(runner, &experiment)?;
    let failures = measurements.failures.clone();
    let Results { searches, .. } = Results::new(&experiment, measurements);
    let sentence = searches.into_iter().next().and_then(|(search, answer)| {
        let keeps_up = format!("With these limits, the network keeps up with {highest} times its load.");
        let sentence = if answer.status == Status::AllPass { Some(keeps_up) } else { answer.saturation };
        let omission =
            if search.saturation?.omits_faults { " That is without its faults and attacks." } else { "" };
        Some(sentence? + omission)
    });
    Ok(Some((sentence.unwrap_or_else(|| GENERAL_SEARCH.to_owned()), failures)))
}
