//! The phase of a nightly run that sweeps the smallest plans of the stores with one disk error.

use super::named_checks::{Checked, NamedPhase, Stopped};
use super::phases::Worker;
use crate::input::targets::read_plan;
use crate::process::invocation::command;
use crate::runner::campaign::pool;
use crate::runner::triage::{Judgement, Phase};
use groundhog_core::explore::sweep::errors::{ErrorJob, ErrorSweep};
use groundhog_core::explore::sweep::history::Findings;
use groundhog_core::explore::sweep::{Settings, Survey};
use groundhog_core::world::options::POLL_BUDGET;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::run::RunOptions;
use groundhog_sim::units::{NodeId, SimTime};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The name of the phase in the report, in failures and in the backlog.
pub const SWEEPS: &str = "error sweeps";

/// One built-in plan, and how far it is swept.
pub struct SweptPlan {
    pub name: &'static str,
    /// The number of crashes after the first.
    depth: u8,
    /// The time of the first fault.
    within_ms: Range<u64>,
}

/// The others would make the phase too long. The last two fill the disk in a batch of several records, so that the
/// sweep's error strikes that batch, its clean-up or its retry.
pub const PLANS: [SweptPlan; 4] = [
    SweptPlan { name: "guard-files", depth: 1, within_ms: 0..1_000 },
    SweptPlan { name: "new-record", depth: 1, within_ms: 0..1_000 },
    SweptPlan { name: "mixed-peers", depth: 0, within_ms: 700_006..700_100 },
    SweptPlan { name: "mixed-batch", depth: 0, within_ms: 7_010..7_100 },
];

/// The node whose store these plans change.
const RECEIVER: NodeId = NodeId(1);

pub const PHASE: NamedPhase = NamedPhase { name: SWEEPS, plural_noun: "plans", check };

fn check(name: &str, worker: &Worker<'_>, stop: &Arc<AtomicBool>) -> Result<Checked, Stopped> {
    let triage = worker.results.violations.triage(Phase::Sweeps);
    let SweptPlan { depth, within_ms, .. } =
        PLANS.into_iter().find(|plan| plan.name == name).expect("it is listed");
    let scope = format!(
        "--depth {depth} --from {}ms --until {}ms --node {}",
        within_ms.start, within_ms.end, RECEIVER.0
    );
    let repeat = command(["sweep", name, "--errors", "1", "--first"].into_iter().chain(scope.split(' ')));
    let plan = read_plan(name).expect("a built-in plan is valid");
    let within = SimTime::from_us(within_ms.start * 1_000)..SimTime::from_us(within_ms.end * 1_000);
    let settings = Settings { depth, within, ..Settings::default() };
    // With an empty survey, a violation of the plan itself counts too.
    let survey = Survey::default();
    let run = |_, job: &ErrorJob| {
        let ledger = LedgerOptions { unhashed: true, ..LedgerOptions::default() };
        let options = RunOptions { ledger, stop: Arc::clone(stop), ..RunOptions::default() };
        let result = job.run(options).map(|(finished, _)| finished);
        let judgement = result.as_ref().ok().and_then(|finished| {
            let violations = finished.result.violations.clone();
            let outcome = Outcome { violations, cut: finished.result.cut.clone(), ..Outcome::default() };
            Judgement::of(triage.older, &job.plan, &outcome, POLL_BUDGET)
        });
        (result, judgement)
    };
    let mut triaged = None;
    let mut runner = |jobs: Vec<ErrorJob>| {
        let mut results = Vec::new();
        let jobs = jobs.into_iter().take_while(|_| !stop.load(Ordering::Relaxed));
        pool::run(worker.jobs(), jobs, run, |job, (result, judgement)| {
            if let Some(judgement) = judgement {
                triage.record(&judgement, &job.plan, judgement.failure(&repeat));
                triaged = triaged.max(Some(if judgement.is_new() { Exit::Broken } else { Exit::Passed }));
            }
            results.push(result);
        });
        (!stop.load(Ordering::Relaxed)).then_some(results)
    };
    let mut sweep = ErrorSweep::new(&plan, &survey, &settings, /* errors */ 1);
    sweep.explore(RECEIVER, &mut runner, &mut |_| {}).map_err(|_| Stopped)?;
    let unfinished =
        unfinished_run("error sweep", name, &sweep.tally.findings).map(|failure| failure.repeat(&repeat));
    // A violation may be the reason why a run did not go as predicted.
    let failures = if triaged == Some(Exit::Broken) { Vec::new() } else { Vec::from_iter(unfinished) };
    Ok(Checked { failures, triaged })
}

pub fn unfinished_run(subject: &str, name: &str, findings: &Findings) -> Option<Failure> {
    let example = findings.failed.as_ref().or(findings.cut.as_ref())?;
    // Unlike skipped work, a run that cannot finish is a finding, so it must not have the phase's name.
    Some(Failure::new(Exit::Incomplete, subject, format!("{name}: {}", example.saw)))
}
