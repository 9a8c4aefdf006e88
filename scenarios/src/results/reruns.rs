//! Reruns failing seeds to collect the details of each failure, and writes their reports.
//!
//! A campaign keeps only totals, so the details come from running a seed again. One seed is rerun for each
//! [`Cause`]. Reruns for traces and explanations go through [`Monitor::track_run`], so that the real-time
//! limit applies to them. An external program is not rerun if its run was [recorded](crate::runner::recording).

use super::causes::Cause;
use super::description::Describer;
use super::report::ReportContents;
use super::{Results, causes};
use crate::error::Result;
use crate::input::targets;
use crate::process::external::with_program;
use crate::process::invocation::{self, passed_options};
use crate::process::print::text;
use crate::runner::campaign::monitor::Monitor;
use crate::runner::diagnosis;
use crate::runner::explanation::Explanation;
use crate::runner::failures::ShrinkResult;
use crate::runner::recording::Recording;
use crate::runner::simulate::RunSettings;
use groundhog_reports::folder::PLAN;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::{Exit, Failure, Report, Run, ScenarioFacts, Totals, Trace, write};
use groundhog_sim::plan::Plan;
use groundhog_sim::units::MessageId;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The maximum number of per-seed reports.
const MAX_RUN_REPORTS: usize = 20;

/// Reruns are serial, so the monitor tracks them all under one worker index.
const WORKER: usize = 0;

/// Reruns the first failing seed of each cause with tracing, and writes its report.
pub fn write_failure_reports(results: &Results<'_>, run_settings: &RunSettings, monitor: &Monitor) {
    save_aborted_plans(results);
    results.shrinker().save_unshrunk_plans();
    // Causes are sorted with the most severe last.
    for cause in results.seeds.causes().iter().rev().take_while(|_| !monitor.is_stopped()) {
        explain_unshrunk(results, cause, run_settings, monitor);
        diagnose(results, cause);
    }
    let single_run =
        results.tally().single_run.as_ref().map(|(plan, outcome)| (plan.clone(), outcome.events));
    if let Some((plan, events)) = single_run {
        // The report of a single run is written when the command finishes. Only its trace is needed here.
        trace_single_run(results, &plan, events, run_settings, monitor);
    } else {
        write_report_per_cause(results, run_settings, monitor);
    }
}

/// Saves the plans in which an external program hung or could not be simulated.
fn save_aborted_plans(results: &Results<'_>) {
    if !results.tally().has_aborted_program() || !results.writes_failures() {
        return;
    }
    for (index, target) in results.seeds.targets.iter().enumerate() {
        let Some((seed, failure)) = results.tally().by_target[index].failed.clone() else { continue };
        if failure.exit != Exit::Incomplete || target.as_scenario().is_none() {
            continue;
        }
        let plan = target.plan(seed, results.seeds.bugs);
        let written = results.folders.folder(&plan).and_then(|folder| {
            write_files(&folder, &[(PLAN.to_owned(), plan.to_json())])?;
            Ok(folder.join(PLAN).display().to_string())
        });
        let Some(path) = results.folders.record(written) else { continue };
        results.tally().by_target[index].failed = Some((seed, failure.detail("saved plan", path)));
    }
}

/// Reruns and reports the most severe causes, up to `MAX_RUN_REPORTS`.
fn write_report_per_cause(results: &Results<'_>, run_settings: &RunSettings, monitor: &Monitor) {
    // Order the causes by severity alone. `results.seeds.causes()` would prefer the invariant that a replayed
    // minimal case was shrunk for.
    let causes = causes::group_by_cause(&results.tally().by_target, None);
    for cause in causes.iter().rev().take(MAX_RUN_REPORTS) {
        let plan = results.seeds.plan(cause);
        let recording = match results.seeds.recording(cause) {
            Some(recording) => Ok(recording),
            None => monitor.track_run(WORKER, cause.target, cause.seed, || {
                Recording::of(&plan, run_settings).map(Arc::new)
            }),
        };
        // An interrupted rerun differs from the original run.
        if monitor.is_stopped() || run_settings.stop.load(Ordering::Relaxed) {
            break;
        }
        let written = recording.map_err(Into::into).and_then(|recording| {
            let failures = vec![Describer::new(results).failure(cause)];
            write_run_report(results, (&plan, &recording.outcome), cause.target, failures, Some(&recording))
        });
        results.folders.record(written);
    }
}

/// Stores the trace of the command's only run, which had `events` events, if its report will be written.
fn trace_single_run(
    results: &Results<'_>,
    plan: &Plan,
    events: u64,
    run_settings: &RunSettings,
    monitor: &Monitor,
) {
    let will_write_report =
        results.folders.out.is_some() || (results.writes_failures() && results.tally().failed_runs() > 0);
    if !will_write_report {
        return;
    }
    if events > Trace::MOST_EVENTS {
        text::err(format_args!("note: trace.json is not written: {}\n", Trace::why_omitted(events)));
    } else if !plan.protection.is_external() && !monitor.is_stopped() {
        let rerun = monitor.track_run(WORKER, 0, plan.seed, || Recording::of(plan, run_settings));
        if let Ok(recording) = rerun
            && !monitor.is_stopped()
        {
            results.tally().single_recording = Some(Arc::new(recording));
        }
    }
}

/// Explains the original run of a cause that has no minimal case.
fn explain_unshrunk(results: &Results<'_>, cause: &Cause, run_settings: &RunSettings, monitor: &Monitor) {
    let has_too_many_events =
        results.tally().single_run.as_ref().is_some_and(|(_, outcome)| outcome.events > Trace::MOST_EVENTS);
    let recording = results.seeds.recording(cause);
    if (has_too_many_events && recording.is_none())
        || matches!(results.violations.examined().minimal(cause), Some(ShrinkResult::Case { .. }))
    {
        return;
    }
    let explanation = monitor.track_run(WORKER, cause.target, cause.seed, || {
        let mut explanation = match recording {
            Some(recording) => recording.explanations.get(cause.invariant).cloned(),
            None => Explanation::best_effort(&results.seeds.plan(cause), cause.invariant, run_settings),
        }?;
        explanation.test_cause(cause.invariant, run_settings);
        explanation.test_forgetting(&results.seeds.plan(cause), run_settings);
        Some(explanation)
    });
    if let Some(explanation) = explanation {
        results
            .violations
            .examined()
            .explanations
            .insert((cause.target, cause.seed, cause.invariant), explanation);
    }
}

/// Works out what an external program lost in the crashes before a violation, from the minimal case if
/// there is one. Does nothing for other protections.
fn diagnose(results: &Results<'_>, cause: &Cause) {
    if !results.seeds.targets[cause.target].protection().is_external() {
        return;
    }
    let plan = results.seeds.plan(cause);
    let folder = if results.writes_failures() { results.folders.folder(&plan).ok() } else { None };
    let minimal_plan = match results.violations.examined().minimal(cause) {
        Some(ShrinkResult::Case { path: Some(path), .. }) => targets::read_plan(&path.to_string_lossy()).ok(),
        _ => None,
    };
    // An explanation may already hold the diagnosis.
    let key = (cause.target, cause.seed, cause.invariant);
    let examined = results.violations.examined();
    let explanation =
        examined.minimal(cause).and_then(ShrinkResult::explanation).or(examined.explanations.get(&key));
    let known_diagnosis = explanation.and_then(Explanation::diagnosis);
    // Release the lock, which is taken again below.
    drop(examined);
    let details = diagnosis::details(
        &minimal_plan.unwrap_or(plan),
        cause.invariant,
        known_diagnosis,
        folder.as_deref(),
    );
    results.violations.examined().diagnoses.insert(key, details);
}

/// Writes the report of one run.
pub(super) fn write_run_report(
    results: &Results<'_>,
    run: Run<'_>,
    target: usize,
    failures: Vec<Failure>,
    recording: Option<&Recording>,
) -> Result<()> {
    let (plan, outcome) = run;
    let is_nondeterministic =
        results.tally().by_target[target].differs.as_ref().is_some_and(|(seed, _)| *seed == plan.seed);
    let may_rise_percent = results.seeds.targets[target].may_rise_percent();
    let mut totals = Totals { may_rise_percent, ..Totals::of_run(plan, outcome, is_nondeterministic) };
    if totals.passed > 0 && failures.iter().any(|failure| failure.exit == Exit::Slow) {
        totals.passed = 0;
        totals.record_missed_requirement();
    }
    // A single seed has no coverage targets, so it needs no reason for not judging them.
    let scenario = ScenarioFacts { totals, coverage: BTreeMap::new(), not_judged: None };
    // Requirements are judged over all seeds.
    let requirements = if results.folders.is_single_run { results.requirement_results() } else { Vec::new() };
    let contents = ReportContents {
        scenarios: vec![scenario],
        parts: Vec::new(),
        failures,
        known: Vec::new(),
        requirements,
    };
    let repeat = (results.seeds.repeat)(target, plan.seed);
    // The command of one seed leaves out the requirements.
    let has_requirements = results.folders.is_single_run && results.required.get().is_some();
    let command = if has_requirements { &results.repeat_all_command } else { &repeat };
    let trace = recording.and_then(|recording| recording.trace.as_deref());
    let report = Report { command, run: Some(run), trace, ..results.report(&contents) };
    let timelines = results.violations.timelines();
    let shrunk_invariants = results.violations.shrunk_invariants();
    let folder = results.folders.folder(plan)?;
    let follow = |message: MessageId| {
        let path = folder.join(PLAN);
        let words = ["replay", &path.to_string_lossy(), "--message", &message.to_string()];
        with_program(invocation::command(words) + &passed_options(&["max-polls"]))
    };
    let report = Report {
        messages: recording.map(|recording| (&recording.messages, &follow as _)),
        shrunk_invariants: &shrunk_invariants,
        timelines: &timelines,
        ..report
    };
    // An interim report would omit the chart and histogram files.
    let report_path = write(&folder, &report, false)?;
    results.folders.set_report_path(target, plan.seed, report_path);
    Ok(())
}
