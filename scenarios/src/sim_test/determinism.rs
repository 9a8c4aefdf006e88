//! Checks that a plan repeats. Unlike `run --check`, it stays in one process, because a test binary has no
//! command to rerun.

use super::SimTestError;
use crate::runner::campaign::check::{divergence_failure, nondeterminism_failure, with_usual_causes};
use crate::runner::simulate::{RunSettings, gather, simulate};
use groundhog_core::ledger::compare::{Lockstep, RecordedEvent};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;

/// Runs `plan` again. If the result differs from `outcome`, two more runs locate the first differing event.
pub fn check(plan: &Plan, outcome: &Outcome) -> Result<(), SimTestError> {
    let run_settings = RunSettings::default();
    if simulate(plan, &run_settings)?.fingerprint == outcome.fingerprint {
        return Ok(());
    }
    let (_, events) =
        gather(plan, &run_settings, Vec::new(), |events, line| events.push(RecordedEvent::of(line)))?;
    let (_, lockstep) =
        gather(plan, &run_settings, Lockstep::beside(events.into_iter()), |lockstep, line| {
            lockstep.event(line);
        })?;
    let summary = format!("two runs of seed {} differ", plan.seed);
    let failure = match lockstep.end() {
        Some(divergence) => divergence_failure(&summary, &divergence),
        None => nondeterminism_failure(format!("{summary}, but the next two were equal")),
    };
    Err(SimTestError::from_failure(with_usual_causes(failure)))
}
