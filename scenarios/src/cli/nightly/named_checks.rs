//! Runs a phase of a nightly run that applies one check to each of a few names, one after another.

use super::checks::{record_skipped, time_for_all};
use super::phases::{Turn, Worker};
use crate::support::print::progress::Progress;
use groundhog_reports::{Failure, Part, exit};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The check was stopped before it had a verdict.
pub struct Stopped;

/// Takes a name, the number of threads that it may use, and a flag that stops it.
type Check = fn(&str, usize, &Arc<AtomicBool>) -> Result<Vec<Failure>, Stopped>;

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
    spent: Duration,
}

impl NamedChecks {
    pub fn new(worker: &Worker<'_>, phase: NamedPhase, names: Vec<&'static str>) -> Self {
        let waiting = if worker.results.has_part(phase.name) { Vec::new() } else { names };
        let total = waiting.len();
        Self {
            phase,
            total,
            waiting,
            skipped: Vec::new(),
            passed: 0,
            failures: Vec::new(),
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
        worker.run_until(turn.deadline, &stop, || {
            for name in names {
                let is_stopped = stop.load(Ordering::Relaxed);
                let result =
                    if is_stopped { Err(Stopped) } else { (self.phase.check)(name, worker.jobs(), &stop) };
                match result {
                    Ok(failures) if failures.is_empty() => self.passed += 1,
                    Ok(failures) => self.failures.extend(failures),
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
        let Self { phase, total, skipped, passed, mut failures, spent, .. } = self;
        if total == 0 {
            return Some(Duration::ZERO);
        }
        let finished = total - skipped.len();
        failures.extend(record_skipped(worker, phase.name, phase.plural_noun, skipped, total));
        let part = Part { what: phase.name, passed, of: total as u64, verdict: exit(&failures) };
        worker.results.add_part(part, failures);
        time_for_all(spent, finished, total)
    }
}
