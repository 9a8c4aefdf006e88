//! Runs many seeds of one or more targets in parallel.
//!
//! A target is identified by its index in [`Campaign::targets`]. The [`pool`] runs the seeds, the [`monitor`]
//! stops them on a signal or an exceeded limit, [`check`] repeats some of them in a child process to test
//! determinism, and the [`tally`] adds up the results.
//!
//! The flag `run_settings.stop` ends the campaign. It is set when the monitor stops the whole command, and
//! also by the caller when the campaign's own time is over.

pub mod check;
pub mod executable;
mod execution;
mod first_contact;
pub mod monitor;
pub mod pool;
pub mod required;
pub mod series;
pub mod signals;
pub mod tally;

pub use execution::Execution;

use crate::input::targets::Target;
use crate::process::clock::Instant;
use crate::process::external;
use crate::process::registration::REGISTERED;
use crate::requirements::requirement::Requirement;
use crate::runner::bottleneck;
use crate::runner::diagnosis;
use crate::runner::recording::{Recording, simulate_or_record};
use crate::runner::simulate::{RunSettings, simulate_unchecked};
use crate::runner::triage::Triage;
use groundhog_core::executor;
use groundhog_core::metrics::effects::experiment::confirm_costs;
use groundhog_engine::bugs::Bug;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::RunError;
use monitor::{Monitor, Reason};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use tally::Tally;

/// Each kind of fault costs a run, so random faults of more kinds get only the experiments that a requirement names.
const MAX_RANDOM_KINDS: usize = 2;

/// Experiments that nobody has asked for repeat no probes that took more events than this.
const MAX_OPTIONAL_PROBE_EVENTS: u64 = 20_000;

/// The default number of parallel runs.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
}

/// The targets to run and the options of their runs.
pub struct Campaign {
    pub targets: Vec<Target>,
    /// The injected bugs to enable.
    pub bugs: Vec<Bug>,
    pub jobs: usize,
    /// How each plan is run.
    pub run_settings: RunSettings,
    /// One seed in this many is checked for determinism.
    pub check_every: Option<u64>,
}

/// Takes the index of a target and a seed, and returns the command that repeats that run.
pub type Repeat<'a> = &'a (dyn Fn(usize, u64) -> String + Sync);

/// An outcome with any determinism failure, or the reason why the plan could not run.
pub type RunResult = Result<(Outcome, Option<Failure>), Box<Failure>>;

/// The cause of a stopped run, according to the monitor.
fn stop_cause(monitor: &Monitor) -> Cut {
    match monitor.reason() {
        Some(Reason::Memory { limit_bytes, .. }) => Cut::Memory { limit_bytes },
        Some(Reason::RunTime { limit, .. }) => {
            Cut::Watchdog { limit_ms: u64::try_from(limit.time().as_millis()).unwrap_or(u64::MAX) }
        }
        _ => Cut::Interrupted,
    }
}

/// Whether one run must be checked for determinism because the build lacks madsim, the executor that
/// intercepts the standard library's clocks and entropy. Third-party code could then read them unnoticed.
pub fn needs_check_without_madsim() -> bool {
    let runs_third_party_rust = !external::is_active() && REGISTERED.get().is_some();
    !executor::INTERCEPTS_STD && runs_third_party_rust
}

/// Whether this run gets that check. Only the first call returns true, and it prints a note.
fn claim_check_without_madsim() -> bool {
    static CLAIMED: AtomicBool = AtomicBool::new(false);
    if !needs_check_without_madsim() || CLAIMED.swap(true, Ordering::Relaxed) {
        return false;
    }
    crate::process::print::text::err(
        "note: without --cfg madsim, std clocks and entropy are real; checking one seed for determinism\n",
    );
    true
}

/// Whether the campaign can end early. Runs of an external program are expensive, so its campaign can end at
/// the first error, such as a timeout, or at the first violation.
fn needs_no_more_seeds(tally: &Tally) -> bool {
    tally.is_futile() || has_first_violation(tally)
}

/// Whether the campaign was to end at the first violation, and has found it.
fn has_first_violation(tally: &Tally) -> bool {
    external::stops_at_first_violation() && tally.has_failed_program()
}

impl Campaign {
    /// Runs each pair of seed and target index, calling `progress` after each. Returns whether any run was
    /// skipped or stopped. The tally is shared so that the monitor can report it before a forced exit.
    ///
    /// With `triage`, each violating run is judged and recorded there, and only its new violations count as
    /// causes in the tally.
    pub fn run(
        &self,
        runs: impl Iterator<Item = (u64, usize)> + Send,
        tally: &Mutex<Tally>,
        monitor: &Monitor,
        triage: Option<(Triage<'_>, Repeat<'_>)>,
        progress: impl Fn() + Sync,
    ) -> bool {
        let execution = Execution::new(self, tally, monitor, triage);
        let is_decided = || tally.lock().is_ok_and(|tally| needs_no_more_seeds(&tally));
        pool::run(
            self.jobs,
            runs.take_while(|_| !execution.must_skip_run() && !is_decided()),
            |worker, run| execution.execute(worker, *run),
            |run, executed| {
                execution.record(run, executed);
                progress();
            },
        );
        execution.is_cut_short()
    }

    /// For each target, how many of every 1,000 seeds it runs. A single target runs every seed.
    pub fn shares(&self) -> Vec<u64> {
        let is_alone = self.targets.len() == 1;
        let share = |target: &Target| if is_alone { 1_000 } else { target.seeds_per_thousand() };
        self.targets.iter().map(share).collect()
    }

    /// Runs one plan under the monitor's limits, and sets `cut_short` if the run is stopped.
    ///
    /// Returns `None` if the run was stopped because the time allotted to this campaign is over. That is not
    /// a failure, so the run is discarded.
    fn run_monitored(
        &self,
        worker: usize,
        target: usize,
        plan: &Plan,
        monitor: &Monitor,
        cut_short: &AtomicBool,
    ) -> Option<(RunResult, Option<Recording>)> {
        let mut run_settings = self.run_settings.clone();
        let requirements = self.targets[target].requirements_of(plan);
        run_settings.keeps_messages |= !self.targets[target].scoped_metrics.is_empty()
            || !Requirement::scoped_metrics(requirements).is_empty();
        let run = || simulate_or_record(plan, &run_settings);
        let began = Instant::now();
        let (mut result, recording) = match monitor.track_run(worker, target, plan.seed, run) {
            Ok((outcome, recording)) => {
                // The check repeats the run, so it has a real-time limit of its own.
                let check = || self.check_determinism(target, plan, outcome);
                (monitor.track_repetition(worker, target, plan.seed, began.elapsed(), check), recording)
            }
            Err(error) => (Err(Box::new(self.run_failure(target, plan, &error))), None),
        };
        if let Ok((outcome, _)) = &mut result {
            let mut kinds = self.targets[target].confirmed_kinds.clone();
            kinds.required.extend(Requirement::kinds_to_confirm(requirements).required);
            kinds.has_others &= plan.has_script() || outcome.readings().effects.len() <= MAX_RANDOM_KINDS;
            let spares_probes =
                kinds.required.is_empty() && outcome.probing_events > MAX_OPTIONAL_PROBE_EVENTS;
            let run = |variant: &Plan| {
                let mut variant = variant.clone();
                if spares_probes {
                    variant.set_probes_recovery(false);
                }
                monitor.track_run(worker, target, plan.seed, || {
                    let (outcome, _, log) = simulate_unchecked(&variant, &self.run_settings).ok()?;
                    Some((outcome, log))
                })
            };
            let log = recording.as_ref().map(|recording| &recording.messages);
            confirm_costs(plan, outcome, log, &kinds, &run);
            if self.targets[target].finds_bottleneck {
                bottleneck::add_if_overloaded(plan, outcome, |variant| Some(run(variant)?.0));
            }
            // A requirement cannot be judged without its experiment.
            if !kinds.required.is_empty() && self.run_settings.stop.load(Ordering::Relaxed) {
                outcome.cut.get_or_insert(Cut::Interrupted);
            }
        }
        if let Ok((outcome, _)) = &mut result
            && outcome.cut == Some(Cut::Interrupted)
        {
            cut_short.store(true, Ordering::Relaxed);
            // If the monitor did not ask for the stop, the campaign's time is over or its result is known.
            let is_out_of_time = !monitor.is_stopped();
            if is_out_of_time {
                return None;
            }
            outcome.cut = Some(stop_cause(monitor));
        }
        Some((result, recording))
    }

    /// Whether the run of this seed is due for a determinism check.
    fn is_check_due(&self, target: usize, seed: u64) -> bool {
        // All targets of a nightly run start with the same seed. The offset spreads their checks over seeds.
        let offset_seed = seed.wrapping_add(target as u64);
        self.check_every.is_some_and(|every| offset_seed.is_multiple_of(every))
    }

    /// The failure for a plan that could not be run.
    fn run_failure(&self, target: usize, plan: &Plan, error: &RunError) -> Failure {
        match error {
            // The user's settings caused this. In an unmodified scenario it would be Groundhog's bug.
            RunError::Plan(why) if !self.targets[target].pristine => {
                let description =
                    format!("the plan of seed {} cannot be run: {why}; change the settings", plan.seed);
                Failure::new(Exit::Wrong, &plan.scenario, description)
            }
            error => diagnosis::abort_failure(error),
        }
    }

    /// Checks a run for determinism if its seed is due for that.
    fn check_determinism(&self, target: usize, plan: &Plan, outcome: Outcome) -> RunResult {
        let is_checked = claim_check_without_madsim() || self.is_check_due(target, plan.seed);
        // A run that was stopped in real time is not repeatable.
        let is_repeatable = matches!(outcome.cut, None | Some(Cut::Polls { .. } | Cut::Livelock { .. }));
        if !is_checked || !is_repeatable {
            return Ok((outcome, None));
        }
        match check::rerun_and_compare(plan, &outcome, &self.run_settings) {
            Ok(difference) => Ok((outcome, difference)),
            // The interrupt may have killed the check's child process too.
            Err(_) if self.run_settings.stop.load(Ordering::Relaxed) => Ok((outcome, None)),
            Err(error) => {
                Err(Box::new(Failure::new(Exit::Incomplete, "groundhog itself", format!("--check: {error}"))))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::arguments::parse_setting;
    use crate::input::targets;
    use crate::runner::campaign::monitor::Limits;

    enum StopRequest {
        BeforeFirstRun,
        AfterLastRun,
    }

    /// Runs two small seeds. Returns whether the campaign was cut short, and the number of finished runs.
    fn run_two_seeds(stop: StopRequest) -> (bool, u64) {
        let settings = ["nodes=2", "load.bursts=2", "crypto=keyed-hash"];
        let settings = settings.map(|setting| parse_setting(setting).expect("it is a setting"));
        let monitor = Monitor::new(Limits::NONE);
        monitor.stop.store(matches!(stop, StopRequest::BeforeFirstRun), Ordering::Relaxed);
        let campaign = Campaign {
            targets: targets::find("lane-interleaving", &settings).expect("it is in the catalogue"),
            bugs: Vec::new(),
            jobs: 1,
            run_settings: RunSettings::stopped_by(&monitor.stop),
            check_every: None,
        };
        let tally = Mutex::new(Tally::new(std::iter::once("lane-interleaving"), false));
        let finished_runs = std::sync::atomic::AtomicU64::new(0);
        let runs = (0..2).map(|seed| (seed, 0));
        let cut_short = campaign.run(runs, &tally, &monitor, /* triage */ None, || {
            // Request a stop once the second run has finished.
            if finished_runs.fetch_add(1, Ordering::Relaxed) == 1 {
                campaign.run_settings.stop.store(true, Ordering::Relaxed);
            }
        });
        (cut_short, finished_runs.into_inner())
    }

    #[test]
    fn a_stop_after_the_last_run_does_not_cut_the_campaign_short() {
        assert_eq!(run_two_seeds(StopRequest::AfterLastRun), (false, 2));
        assert_eq!(run_two_seeds(StopRequest::BeforeFirstRun), (true, 0));
    }
}
