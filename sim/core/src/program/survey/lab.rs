//! Runs the experiments of a survey, and notes what any of them can show.

use super::bench::Bench;
use super::experiment::{Experiment, PlannedReplay, Traffic};
use super::observations::{MessageRecord, Observations, ReplayResult};
use super::{DEFAULT_BUDGET, Full, Limit, Refusals, Replay, Survey};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// A program is full if it refuses this many new packets in a row. Fewer may be the false positives of a filter.
const REFUSALS_IF_FULL: usize = 8;

/// A replay that was accepted.
#[derive(Clone)]
pub(super) struct Hit {
    /// It ends with the replay.
    pub experiment: Experiment,
    pub replay: PlannedReplay,
    /// The last tick at which a replay of an older packet was refused.
    pub intact_until: u64,
}

/// The results of the replays of one run, up to the first that was accepted.
#[derive(Default)]
pub(super) struct Results {
    /// In order of time.
    pub refused: Vec<PlannedReplay>,
    pub hit: Option<Hit>,
}

impl Results {
    pub fn of(experiment: &Experiment, seen: &Observations) -> Self {
        let mut refused: Vec<PlannedReplay> = Vec::new();
        for (index, &replay) in experiment.replays.iter().enumerate() {
            match seen.replay_of(experiment.originals_before(replay.original)) {
                ReplayResult::Unknown => {}
                ReplayResult::Refused => refused.push(replay),
                ReplayResult::Accepted => {
                    let older = refused.iter().rfind(|older| older.original < replay.original);
                    let mut experiment = experiment.until(replay.at);
                    experiment.replays.truncate(index + 1);
                    let hit = Hit { experiment, replay, intact_until: older.map_or(0, |older| older.at) };
                    return Self { refused, hit: Some(hit) };
                }
            }
        }
        Self { refused, hit: None }
    }
}

pub(super) struct Lab<'a> {
    pub bench: Bench,
    pub survey: Survey,
    /// How the program answers a packet that it accepts.
    pub usual_answer: Option<&'static str>,
    /// The work of a new packet in a burst.
    pub work_per_packet: u64,
    pub stop: &'a Arc<AtomicBool>,
    /// The originals of the longest burst so far.
    longest_burst: usize,
}

impl<'a> Lab<'a> {
    pub const fn new(bench: Bench, survey: Survey, stop: &'a Arc<AtomicBool>) -> Self {
        Self { bench, survey, usual_answer: None, work_per_packet: 1, stop, longest_burst: 0 }
    }

    /// Runs an experiment whose size is limited. Its budget only guards against a program that is never idle.
    pub fn observe(&mut self, experiment: &Experiment) -> Observations {
        self.observe_within(experiment, DEFAULT_BUDGET + 2 * self.survey.budget)
    }

    pub fn run(&mut self, experiment: &Experiment) -> Results {
        Results::of(experiment, &self.observe(experiment))
    }

    /// Runs a burst until it has spent the budget. The replays and their originals come on top.
    pub fn run_within_budget(&mut self, experiment: &Experiment) -> Results {
        let allowed_work = self.survey.budget + 2 * experiment.replays.len() as u64;
        Results::of(experiment, &self.observe_within(experiment, allowed_work))
    }

    fn observe_within(&mut self, experiment: &Experiment, budget: u64) -> Observations {
        // A program that hangs would cost a timeout in every experiment.
        if self.survey.error.is_some() {
            return Observations::default();
        }
        let mut seen = Observations::of(&self.bench, experiment, budget, self.stop);
        self.survey.has_real_clock |= seen.has_real_clock;
        self.survey.error = seen.error.take().map(|error| (error, self.bench.plan(experiment)));
        let originals = seen.originals();
        if experiment.traffic == Traffic::Burst && originals.len() > self.longest_burst {
            self.longest_burst = originals.len();
            self.work_per_packet = (seen.work / originals.len() as u64).max(1);
            self.note_refusals(experiment, originals);
        }
        seen
    }

    /// Makes `hit` the accepted side of `limit`.
    pub fn record(&self, hit: &Hit, limit: &mut Limit) {
        let PlannedReplay { rung, original, at } = hit.replay;
        limit.accepted = Some(rung);
        limit.replay = Replay {
            earlier_packets: hit.experiment.originals_before(original) as u64,
            sent_us: self.bench.time_us(original),
            replayed_us: self.bench.time_us(at + 1),
            least_age_us: (at - original) * self.bench.interval_us + self.bench.interval_us / 2,
        };
        limit.plan = Some(self.bench.plan(&hit.experiment));
    }

    /// The new packets that were refused in an experiment that has one in each tick.
    pub fn refusals(&self, experiment: &Experiment, originals: &[MessageRecord]) -> Option<Refusals> {
        let first = originals.iter().position(|new| self.is_refused(new))?;
        Some(Refusals {
            has_many_senders: experiment.traffic == Traffic::ManySenders,
            count: originals.iter().filter(|new| self.is_refused(new)).count() as u64,
            sent: originals.len() as u64,
            preceding: first as u64,
            reason: originals[first].answer.expect("a refusal has a reason"),
            plan: self.bench.plan(&experiment.until(first as u64)),
        })
    }

    pub fn is_accepted(&self, new: &MessageRecord) -> bool {
        new.has_effect() && new.answer == self.usual_answer
    }

    fn is_refused(&self, new: &MessageRecord) -> bool {
        new.answer.is_some() && new.answer != self.usual_answer
    }

    fn note_refusals(&mut self, experiment: &Experiment, originals: &[MessageRecord]) {
        let mut rows = originals.windows(REFUSALS_IF_FULL);
        let full_at = rows.position(|row| row.iter().all(|new| self.is_refused(new)));
        self.survey.refusals = self.refusals(experiment, &originals[..full_at.unwrap_or(originals.len())]);
        self.survey.full = full_at.map(|first| Full {
            packets: first as u64,
            reason: originals[first].answer.expect("a refusal has a reason"),
            plan: self.bench.plan(&experiment.until(first as u64)),
        });
    }
}
