//! Runs a phase of a nightly run that applies one check to each of a few names, one after another.

use super::checks::{record_skipped, time_for_all};
use super::phases::{Turn, Worker};
use crate::process::clock::Instant;
use crate::process::print::progress::Progress;
use groundhog_reports::{Exit, Failure, Part, exit};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The check was stopped before it had a verdict.
pub struct Stopped;

/// The result of one check.
pub struct Checked {
    pub failures: Vec<Failure>,
    /// The verdict on the violations that went to the triage, if there were any.
    pub triaged: Option<Exit>,
}

impl From<Vec<Failure>> for Checked {
    fn from(failures: Vec<Failure>) -> Self {
        Self { failures, triaged: None }
    }
}

/// Takes a name, and a flag that stops it.
type Check = fn(&str, &Worker<'_>, &Arc<AtomicBool>) -> Result<Checked, Stopped>;

pub struct NamedPhase {
    pub name: &'static str,
    /// What the names stand for.
    pub plural_noun: &'static str,
    pub check: Check,
}

pub struct NamedChecks {
    phase: NamedPhase,
    total: usize,
    waiting: Vec<&'static str>,
    skipped: Vec<String>,
    passed: u64,
    failures: Vec<Failure>,
    triaged: Option<Exit>,
    spent: Duration,
}

impl NamedChecks {
    pub fn new(worker: &Worker<'_>, phase: NamedPhase, names: Vec<&'static str>) -> Self {
        let waiting = if worker.results.phases().has_finished(phase.name) { Vec::new() } else { names };
        let total = waiting.len();
        Self {
            phase,
            total,
            waiting,
            skipped: Vec::new(),
            passed: 0,
            failures: Vec::new(),
            triaged: None,
            spent: Duration::ZERO,
        }
    }

    pub fn run(&mut self, worker: &Worker<'_>, turn: Turn<'_>) {
        let names = turn.take(&mut self.waiting, |name| name);
        if names.is_empty() {
            return;
        }
        let began = Instant::now();
        let stop: Arc<AtomicBool> = Arc::default();
        let progress = Progress::new(Some(names.len() as u64), self.phase.name);
        worker.run_part(self.phase.name, turn.deadline, &stop, || {
            for name in names {
                let is_stopped = stop.load(Ordering::Relaxed);
                let result = if is_stopped { Err(Stopped) } else { (self.phase.check)(name, worker, &stop) };
                match result {
                    Ok(Checked { failures, triaged: None }) if failures.is_empty() => self.passed += 1,
                    Ok(Checked { failures, triaged }) => {
                        self.failures.extend(failures);
                        self.triaged = self.triaged.max(triaged);
                    }
                    Err(Stopped) => self.skipped.push(name.to_owned()),
                }
                progress.step(/* failures */ || 0);
            }
        });
        progress.finish();
        self.spent += began.elapsed();
    }

    /// Adds the phase's row to the report, and estimates the time that all checks need.
    pub fn report(self, worker: &Worker<'_>) -> Option<Duration> {
        let Self { phase, total, skipped, passed, mut failures, triaged, spent, .. } = self;
        if total == 0 {
            return Some(Duration::ZERO);
        }
        let finished = total - skipped.len();
        failures.extend(record_skipped(worker, phase.name, phase.plural_noun, skipped, total));
        let verdict = exit(&failures).max(triaged.unwrap_or(Exit::Passed));
        let part = Part { what: phase.name, passed, of: total as u64, verdict };
        worker.results.add_part(part, failures);
        time_for_all(spent, finished, total)
    }
}
