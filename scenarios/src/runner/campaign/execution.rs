//! Executes single runs of a campaign, and adds them to its tally.

use super::monitor::Monitor;
use super::required::Required;
use super::tally::{RunSummary, Tally};
use super::{Campaign, Repeat, has_first_violation, signals};
use crate::process::clock::Instant;
use crate::runner::triage::{Judgement, Novelty, Triage};
use groundhog_reports::requirement::Standing;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::plan::Plan;
use std::any::Any;
use std::cell::LazyCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

/// A campaign in progress. A run is a seed and the index of a target.
pub struct Execution<'a> {
    campaign: &'a Campaign,
    tally: &'a Mutex<Tally>,
    monitor: &'a Monitor,
    triage: Option<(Triage<'a>, Repeat<'a>)>,
    cut_short: AtomicBool,
}

pub struct FinishedRun {
    /// A fixed plan has its own seed.
    plan_seed: u64,
    summary: Result<RunSummary, Box<Failure>>,
    judged: Option<(Judgement, Plan)>,
    required: Required,
    time: Duration,
}

/// `None` if the run was skipped or discarded, and an error if it panicked outside the simulation.
type Executed = std::thread::Result<Option<FinishedRun>>;

impl<'a> Execution<'a> {
    pub const fn new(
        campaign: &'a Campaign,
        tally: &'a Mutex<Tally>,
        monitor: &'a Monitor,
        triage: Option<(Triage<'a>, Repeat<'a>)>,
    ) -> Self {
        Self { campaign, tally, monitor, triage, cut_short: AtomicBool::new(false) }
    }

    /// Whether any run was skipped or stopped.
    pub(super) fn is_cut_short(&self) -> bool {
        self.cut_short.load(Ordering::Relaxed)
    }

    /// Whether a stop was requested. If so, records that it prevented a run.
    pub(super) fn must_skip_run(&self) -> bool {
        let is_stopped = self.campaign.run_settings.stop.load(Ordering::Relaxed);
        self.cut_short.fetch_or(is_stopped, Ordering::Relaxed);
        is_stopped
    }

    pub fn execute(&self, worker: usize, (seed, target): (u64, usize)) -> Executed {
        let Campaign { targets, bugs, run_settings, .. } = self.campaign;
        let keep_run = self.tally.lock().is_ok_and(|tally| tally.keep_single_run);
        let executed = catch_unwind(AssertUnwindSafe(|| {
            if self.must_skip_run() {
                return None;
            }
            let began = Instant::now();
            self.lock_tally().unfinished.insert((target, seed));
            let plan = targets[target].plan(seed, bugs);
            let (result, recording) =
                self.campaign.run_monitored(worker, target, &plan, self.monitor, &self.cut_short)?;
            let older = self.triage.and_then(|(triage, _)| triage.older);
            // Only a run that fails needs it.
            let older_run = LazyCell::new(|| match older?.last_good_night.as_ref() {
                Some(night) => night.run_of(&targets[target], seed, bugs),
                None => Some((targets[target].clone(), plan.clone())),
            });
            let judgement = match (self.triage, &result) {
                (Some((triage, _)), Ok((outcome, _))) => {
                    if let Some(comparer) = triage.comparer {
                        comparer.offer(&plan, outcome, run_settings);
                    }
                    outcome.violations.first().and_then(|_| {
                        let older_plan = older_run.as_ref().map(|(_, plan)| plan);
                        Judgement::against(older, older_plan, outcome, run_settings.max_polls)
                    })
                }
                _ => None,
            };
            if judgement.as_ref().is_some_and(|judgement| judgement.novelty == Novelty::Interrupted) {
                return None;
            }
            let mut required = Required::default();
            if let Ok((outcome, _)) = &result {
                let is_known = |text: &str| {
                    let Some(older) = older else { return false };
                    older.accepts(text)
                        || older_run.as_ref().is_some_and(|(target, plan)| {
                            target
                                .requirements
                                .of_each_seed
                                .iter()
                                .any(|requirement| requirement.text == text)
                                && older.misses(text, plan, outcome.events, run_settings)
                        })
                };
                required = Required::of_run(&targets[target], (&plan, outcome), recording.as_ref(), is_known);
                // The stop may have kept the older build from showing that a miss is known.
                let has_miss = required.worst() == Some(Standing::Missed);
                if has_miss && older.is_some() && self.must_skip_run() {
                    return None;
                }
            }
            let plan_seed = plan.seed;
            let judged = judgement.map(|judgement| (judgement, plan.clone()));
            let mut summary =
                RunSummary::new(plan, result, recording, keep_run, &targets[target].scoped_metrics);
            if let Ok(summary) = &mut summary {
                if !targets[target].small_limits(seed).is_empty() {
                    summary.record_shrunk_limits();
                }
                summary.record_requirements(&required);
            }
            Some(FinishedRun { plan_seed, summary, judged, required, time: began.elapsed() })
        }));
        if !signals::is_interrupted() {
            self.lock_tally().unfinished.remove(&(target, seed));
        }
        executed
    }

    fn lock_tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock().expect("the tally's holders do not panic")
    }

    pub fn record(&self, (seed, target): (u64, usize), executed: Executed) {
        let mut tally = self.lock_tally();
        match executed {
            // Which later seeds have finished depends on the number of cores, so none counts.
            _ if has_first_violation(&tally) => {}
            Ok(Some(FinishedRun { plan_seed, mut summary, judged, required, time })) => {
                if let (Some((triage, repeat)), Some((judgement, plan)), Ok(summary)) =
                    (self.triage, judged, &mut summary)
                {
                    triage.record(&judgement, &plan, judgement.failure(repeat(target, plan_seed)));
                    summary.keep_new_causes(&judgement);
                }
                tally.add_summary(target, plan_seed, summary);
                tally.by_target[target].time += time;
                tally.by_target[target].required.add(required);
            }
            // Leave the seed for a resumed campaign.
            Ok(None) => tally.by_target[target].postpone(seed),
            Err(panic) => {
                let failure = panic_failure(self.campaign.targets[target].scenario_name(), seed, &*panic);
                tally.by_target[target].fail(seed, failure);
            }
        }
        if has_first_violation(&tally) {
            self.campaign.run_settings.stop.store(true, Ordering::Relaxed);
        }
    }
}

/// Reports a panic outside the simulation, such as in a protection's plan generator, as the failure of one
/// seed.
fn panic_failure(scenario: &str, seed: u64, panic: &(dyn Any + Send)) -> Failure {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    let message = formatted.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message");
    let description = format!("seed {seed} of {scenario} panicked outside the simulation: {message}");
    Failure::new(Exit::Incomplete, "groundhog itself", description)
}
