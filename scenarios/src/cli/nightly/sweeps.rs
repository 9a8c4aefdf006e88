//! The phase of a nightly run that sweeps the smallest plans of the stores with one disk error.

use super::named_checks::{NamedPhase, Stopped};
use crate::runner::campaign::pool;
use crate::support::invocation::command;
use crate::support::target::read_plan;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::explore::sweep::errors::{ErrorJob, ErrorSweep};
use groundhog_sim::explore::sweep::history::Findings;
use groundhog_sim::explore::sweep::{Settings, Survey, SweepError};
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::run::RunOptions;
use groundhog_sim::units::NodeId;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The name of the phase in the report, in failures and in the backlog.
pub const SWEEPS: &str = "error sweeps";

/// The built-in plans that are swept. The others would take the phase beyond a minute.
pub const PLANS: [&str; 2] = ["guard-files", "new-record"];

/// The node whose store these plans change.
const RECEIVER: NodeId = NodeId(1);

pub const PHASE: NamedPhase = NamedPhase { name: SWEEPS, plural_noun: "plans", check };

fn check(name: &str, threads: usize, stop: &Arc<AtomicBool>) -> Result<Vec<Failure>, Stopped> {
    let findings = sweep(name, threads, stop).map_err(|_| Stopped)?;
    Ok(Vec::from_iter(first_failure(name, &findings)))
}

fn sweep(name: &str, threads: usize, stop: &Arc<AtomicBool>) -> Result<Findings, SweepError> {
    let plan = read_plan(name).expect("a built-in plan is valid");
    let settings = Settings { depth: 1, ..Settings::default() };
    // With an empty survey, a violation of the plan itself counts too.
    let survey = Survey::default();
    let run = |_, job: &ErrorJob| {
        let ledger = LedgerOptions { unhashed: true, ..LedgerOptions::default() };
        let options = RunOptions { ledger, stop: Arc::clone(stop), ..RunOptions::default() };
        job.run(options).map(|(finished, _)| finished)
    };
    let mut runner = |jobs: Vec<ErrorJob>| {
        let mut results = Vec::new();
        pool::run(threads, jobs.into_iter(), run, |_, result| results.push(result));
        (!stop.load(Ordering::Relaxed)).then_some(results)
    };
    let mut sweep = ErrorSweep::new(&plan, &survey, &settings, /* errors */ 1);
    sweep.explore(RECEIVER, &mut runner, &mut |_| {})?;
    Ok(sweep.tally.findings)
}

fn first_failure(name: &str, findings: &Findings) -> Option<Failure> {
    let violation = findings.broken.iter().next();
    let violation = violation.map(|(invariant, example)| (Exit::Broken, invariant.as_str(), example));
    let unfinished = findings.failed.as_ref().or(findings.cut.as_ref());
    // Unlike skipped work, a run that cannot finish is a finding, so it must not have the phase's name.
    let unfinished = unfinished.map(|example| (Exit::Incomplete, "error sweep", example));
    let (verdict, subject, example) = violation.or(unfinished)?;
    let repeat = command(["sweep", name, "--errors", "1", "--node", &RECEIVER.0.to_string(), "--first"]);
    Some(Failure::new(verdict, subject, format!("{name}: {}", example.saw)).repeat(repeat))
}
