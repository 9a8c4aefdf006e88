//! Collects everything that a report needs while an external program runs.
//!
//! A failure of a simulated protection is explained by running its plan again. Real processes are too slow for
//! that, and may behave differently the second time.

use crate::runner::explanation::{Evidence, Explanation};
use crate::runner::simulate::{RunSettings, gather_from, run_options, simulate};
use groundhog_core::ledger::observer::Line;
use groundhog_core::metrics::record::MessageLog;
use groundhog_exec::OperationLog;
use groundhog_reports::Trace;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunError, run_recorded, run_with_logs};
use std::collections::BTreeMap;

/// The explanation of the first violation of each invariant in one run.
pub type Explanations = BTreeMap<&'static str, Explanation>;

/// One run, with what its report needs. Only that of an external program has explanations and operations.
#[derive(Default)]
pub struct Recording {
    pub outcome: Outcome,
    pub explanations: Explanations,
    /// The content of `trace.json`. `None` if the run has too many events.
    pub trace: Option<String>,
    pub operations: OperationLog,
    pub messages: MessageLog,
}

impl Recording {
    /// Runs `plan`.
    pub fn of(plan: &Plan, run_settings: &RunSettings) -> Result<Self, RunError> {
        let on_line = |(trace, operations): &mut (Trace, OperationLog), line: &Line<'_>| {
            if !line.is_log() {
                trace.take(line);
                operations.follow(line);
            }
        };
        let (recording, (mut trace, operations)) = record(plan, run_settings, Default::default(), on_line)?;
        trace.add_counters(&recording.messages);
        Ok(Self { trace: trace.finish(plan, &recording.outcome), operations, ..recording })
    }
}

/// Runs a plan, and records the run if it is of an external program or its messages are wanted.
pub fn simulate_or_record(
    plan: &Plan,
    run_settings: &RunSettings,
) -> Result<(Outcome, Option<Recording>), RunError> {
    let recording = if plan.protection.is_external() {
        Recording::of(plan, run_settings)?
    } else if run_settings.keeps_messages {
        let (outcome, _, messages) = run_recorded(plan, run_options(run_settings, None))?;
        Recording { outcome, messages, ..Recording::default() }
    } else {
        return Ok((simulate(plan, run_settings)?, None));
    };
    Ok((recording.outcome.clone(), Some(recording)))
}

/// Passes each event and log line to `on_line`, and explains the violations if the run is of an external program.
pub fn gather_and_explain<T: Send + 'static>(
    plan: &Plan,
    run_settings: &RunSettings,
    accumulator: T,
    on_line: impl Fn(&mut T, &Line<'_>) + Send + 'static,
) -> Result<(Outcome, Explanations, T), RunError> {
    if !plan.protection.is_external() {
        let (outcome, accumulator) = gather_from(run_with_logs, plan, run_settings, accumulator, on_line)?;
        return Ok((outcome, Explanations::new(), accumulator));
    }
    let (recording, accumulator) = record(plan, run_settings, accumulator, on_line)?;
    Ok((recording.outcome, recording.explanations, accumulator))
}

/// Records everything but the trace and the operations.
fn record<T: Send + 'static>(
    plan: &Plan,
    run_settings: &RunSettings,
    accumulator: T,
    on_line: impl Fn(&mut T, &Line<'_>) + Send + 'static,
) -> Result<(Recording, T), RunError> {
    if !plan.protection.is_external() {
        let ((outcome, _, messages), accumulator) =
            gather_from(run_recorded, plan, run_settings, accumulator, on_line)?;
        return Ok((Recording { outcome, messages, ..Recording::default() }, accumulator));
    }
    let on_line = move |(evidence, accumulator): &mut (Evidence, T), line: &Line<'_>| {
        evidence.add(line);
        on_line(accumulator, line);
    };
    let accumulators = (Evidence::for_every_invariant(plan), accumulator);
    let ((outcome, effects, messages), (mut evidence, accumulator)) =
        gather_from(run_recorded, plan, run_settings, accumulators, on_line)?;
    let run = (outcome, effects);
    let mut explanations = Explanations::new();
    for invariant in run.0.violations.iter().map(|violation| violation.invariant) {
        if !explanations.contains_key(invariant) {
            explanations
                .extend(evidence.explain(plan, &run, invariant).map(|explanation| (invariant, explanation)));
        }
    }
    Ok((Recording { outcome: run.0, explanations, messages, ..Recording::default() }, accumulator))
}
