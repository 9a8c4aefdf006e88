//! Measures where the real time of a command goes.

use super::report::ReportContents;
use crate::process::clock::Instant;
use crate::process::invocation::elapsed;
use crate::runner::campaign::tally::Tally;
use groundhog_reports::format::real;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

const SLOWEST_JOBS: usize = 5;

/// A *job* is a new seed of a nightly run, or other work that takes its place on a worker.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Times {
    by_part: BTreeMap<String, Duration>,
    /// The time that the workers spent on jobs, and the time that they had for them.
    busy: Duration,
    available: Duration,
    /// The longest first, each with its name.
    slowest: Vec<(Duration, String)>,
    /// By worker.
    #[serde(skip)]
    running: BTreeMap<usize, (Instant, String)>,
    /// For merged shards, the real time of the slowest.
    #[serde(skip)]
    pub(super) of_slowest_shard: Option<Duration>,
    /// The time that the command had spent before it was resumed.
    #[serde(skip)]
    pub(super) before_resume: Duration,
}

impl Times {
    /// The real time so far.
    pub(super) fn run_time(&self) -> Duration {
        self.of_slowest_shard.unwrap_or_else(|| self.before_resume + elapsed())
    }

    fn add_job(&mut self, time: Duration, name: String) {
        let index = self.slowest.partition_point(|(other_time, _)| *other_time >= time);
        self.slowest.insert(index, (time, name));
        self.slowest.truncate(SLOWEST_JOBS);
    }

    /// Adds the times of another shard, or of an earlier attempt.
    pub(super) fn merge(&mut self, other: Self, run_time: Duration) {
        // Shards run in parallel, so the whole run takes as long as the slowest.
        self.of_slowest_shard = self.of_slowest_shard.max(Some(run_time));
        for (part, time) in other.by_part {
            *self.by_part.entry(part).or_default() += time;
        }
        self.busy += other.busy;
        self.available += other.available;
        other.slowest.into_iter().for_each(|(time, name)| self.add_job(time, name));
    }
}

/// The times of a command in progress.
#[derive(Default)]
pub struct Timing(Mutex<Times>);

impl Timing {
    pub(super) fn times(&self) -> MutexGuard<'_, Times> {
        self.0.lock().expect("the lock's holders do not panic")
    }

    pub fn add_time_of_part(&self, part: &str, time: Duration) {
        *self.times().by_part.entry(part.to_owned()).or_default() += time;
    }

    /// Calls `job`, and returns the time that it took. A job that is stopped counts too.
    pub fn time_job(&self, worker: usize, name: String, job: impl FnOnce()) -> Duration {
        let began = Instant::now();
        self.times().running.insert(worker, (began, name.clone()));
        job();
        let time = began.elapsed();
        let mut times = self.times();
        times.running.remove(&worker);
        times.add_job(time, name);
        time
    }

    pub fn add_time_of_workers(&self, busy: Duration, available: Duration) {
        let mut times = self.times();
        times.busy += busy;
        times.available += available;
    }

    /// The name of the job that has been running longest, and for how long.
    pub fn oldest_job(&self) -> Option<(String, Duration)> {
        let times = self.times();
        let (began, name) = times.running.values().min()?;
        Some((name.clone(), began.elapsed()))
    }

    /// The time of each scenario and of each part.
    pub(super) fn of_report(
        &self,
        contents: &ReportContents,
        tally: &Tally,
    ) -> (Vec<Duration>, Vec<Duration>) {
        let time_of = |name: &str| {
            let results = tally.by_target.iter().find(|results| results.totals.scenario == name);
            results.map(|results| results.time).unwrap_or_default()
        };
        let by_part = &self.times().by_part;
        (
            contents.scenarios.iter().map(|scenario| time_of(&scenario.totals.scenario)).collect(),
            contents.parts.iter().map(|part| by_part.get(part.what).copied().unwrap_or_default()).collect(),
        )
    }

    /// How busy the workers were, and the slowest jobs, if there were any.
    pub(super) fn describe_jobs(&self) -> Vec<(&'static str, String)> {
        let times = self.times();
        let mut details = Vec::new();
        if let Some(percent) = (100 * times.busy.as_nanos()).checked_div(times.available.as_nanos()) {
            details.push(("Workers", format!("busy for {percent}% of the time of new seeds")));
        }
        let slowest =
            Vec::from_iter(times.slowest.iter().map(|(time, name)| format!("{name} ({})", real(*time))));
        if !slowest.is_empty() {
            details.push(("Slowest runs", slowest.join(", ")));
        }
        details
    }
}
