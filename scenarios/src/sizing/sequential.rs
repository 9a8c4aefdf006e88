//! Decides how many seeds a trial of `groundhog size` runs. A trial adds seeds in steps, *looks* at its verdict
//! after each, and stops once that is certain or more seeds are unlikely to make it so.
//!
//! The steps depend only on the results, so the number of parallel runs does not affect them.

/// The most seeds that a random trial normally runs.
pub const MAX_SEEDS: u64 = 32;

/// The most seeds that a trial runs because fewer have too few messages to prove a small share.
pub const MAX_SEEDS_FOR_SMALL_SHARE: u64 = 128;

/// The most seeds if only latencies vary between seeds.
const MAX_JITTER_SEEDS: u64 = 8;

/// A single random seed can be an exception, so it takes this many to show what most seeds do.
pub const MAJORITY_SEEDS: u64 = 3;

/// The numbers of seeds after which a trial looks at its verdict. Most are even, to keep two cores busy.
const LOOKS: [u64; 12] = [2, 4, 6, 8, 12, 16, 24, 32, 48, 64, 96, 128];

// A large run holds more evidence than a small one, so the numbers of seeds follow from numbers of messages.
const MESSAGES_TO_GUIDE: f64 = 10_000.0;
const MESSAGES_TO_REFUTE: f64 = 60_000.0;
const MESSAGES_TO_PASS: f64 = 100_000.0;
const MAX_MESSAGES: f64 = 400_000.0;

/// A run with more messages than this is large: its trial has fewer than [`MAX_SEEDS`].
pub const LARGE_RUN_MESSAGES: f64 = MAX_MESSAGES / MAX_SEEDS as f64;

/// The purpose of a trial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// Tell the search on which side of the answer the value probably is.
    Guide,
    /// Show that the value meets the requirements.
    Prove,
    /// Like `Prove`, for a value that is easier than one that was proven.
    Recheck,
    /// Show that the value fails beyond doubt.
    Refute,
}

/// The main source of differences between the seeds of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variation {
    /// Only the latencies of links and disks.
    Jitter,
    /// The time at which one evenly spaced kind of fault or burst starts.
    Phase,
    /// Chance decides when single messages arrive, or what happens to them.
    Messages,
    /// Some seeds may be much worse than most. The size of a run does not show how rare they are.
    Outliers,
}

/// What the number of seeds of a trial depends on.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    pub variation: Variation,
    /// The messages in one run.
    pub messages: f64,
    /// The independent samples of every requirement in one run. More than one if the run has batches.
    pub samples_per_seed: u64,
    /// Whether one bad seed violates some requirement.
    pub has_worst_case: bool,
    /// Whether some requirement needs a confidence bound.
    pub has_mean: bool,
    /// The fewest seeds in which the smallest required share allows enough events to be proven.
    pub seeds_for_share: u64,
}

/// What the seeds so far show about all requirements together.
#[derive(Clone, Copy, Debug)]
pub struct Standing {
    pub seeds: u64,
    pub passes: bool,
    /// Whether a pass is unlikely to be overturned by another seed.
    pub is_settled: bool,
    pub fails_clearly: bool,
    /// Whether more seeds can plausibly lead to a pass.
    pub may_pass: bool,
    /// Whether more seeds can plausibly lead to a clear failure.
    pub may_fail: bool,
}

/// The bounds on the seeds of one trial.
#[derive(Clone, Copy, Debug)]
pub struct SeedRange {
    pub first: u64,
    /// The fewest seeds with which the trial passes.
    pub to_pass: u64,
    pub max: u64,
}

impl SeedRange {
    pub const fn exactly(seeds: u64) -> Self {
        Self { first: seeds, to_pass: seeds, max: seeds }
    }

    pub fn new(goal: Goal, workload: Workload) -> Self {
        let is_random = workload.variation != Variation::Jitter;
        match goal {
            Goal::Guide | Goal::Refute if !is_random => Self::exactly(1),
            Goal::Guide => {
                let to_pass = match workload.variation {
                    Variation::Outliers => MAJORITY_SEEDS,
                    _ => workload.seeds_for(MESSAGES_TO_GUIDE, 1, MAJORITY_SEEDS),
                };
                Self {
                    first: 1,
                    to_pass,
                    max: MAJORITY_SEEDS.div_ceil(workload.samples_per_seed).max(to_pass),
                }
            }
            Goal::Refute => {
                let most = if workload.has_mean { MAX_SEEDS / 2 } else { MAJORITY_SEEDS + 1 };
                let fewest = MAJORITY_SEEDS + u64::from(workload.has_worst_case);
                Self { first: 1, to_pass: 1, max: workload.seeds_for(MESSAGES_TO_REFUTE, fewest, most) }
            }
            Goal::Recheck if workload.variation != Variation::Outliers => {
                let proof = Self::for_proof(workload);
                let to_pass = proof.to_pass.div_ceil(4);
                Self { first: proof.first.min(to_pass), to_pass, ..proof }
            }
            Goal::Prove | Goal::Recheck => Self::for_proof(workload),
        }
    }

    fn for_proof(workload: Workload) -> Self {
        let to_pass = match (workload.variation, workload.has_worst_case) {
            // The messages of one large run already sample the jitter, so its seeds cannot differ much.
            (Variation::Jitter, _) if !workload.has_mean && workload.messages >= MESSAGES_TO_PASS => {
                return Self::exactly(1);
            }
            (Variation::Jitter, _) => return Self { first: 2, to_pass: 2, max: MAX_JITTER_SEEDS },
            (Variation::Outliers, _) => MAX_SEEDS,
            (Variation::Phase, true) => workload.seeds_for(MAX_MESSAGES, 4, MAX_SEEDS),
            (Variation::Messages, true) => workload.seeds_for(MAX_MESSAGES, 8, MAX_SEEDS),
            (Variation::Phase, false) => workload.seeds_for(MESSAGES_TO_PASS, 4, MAX_SEEDS / 4),
            (Variation::Messages, false) => workload.seeds_for(MESSAGES_TO_PASS, 4, MAX_SEEDS / 2),
        };
        let mut max = to_pass;
        if workload.has_mean {
            max = max.max(workload.seeds_for(MAX_MESSAGES, 12, MAX_SEEDS));
            // Half of these seeds are enough if no event occurs. If even they are too many, nothing is gained.
            if workload.seeds_for_share / 2 <= MAX_SEEDS_FOR_SMALL_SHARE {
                // With large runs, a slightly safer value costs less than the proof of one with many events.
                let is_large = workload.messages > LARGE_RUN_MESSAGES;
                let seeds = if is_large {
                    (2 * workload.seeds_for_share).div_ceil(3)
                } else {
                    workload.seeds_for_share
                };
                max = max.max(seeds.min(MAX_SEEDS_FOR_SMALL_SHARE));
            }
        }
        Self { first: 2_u64.div_ceil(workload.samples_per_seed), to_pass, max }
    }

    /// The number of seeds in which a proof is meant to succeed. The rest are for a value that turns out harder
    /// than predicted. The seeds of small runs are cheap, so they go into a closer answer.
    pub fn planned(self) -> u64 {
        let planned = if self.max == MAX_SEEDS { self.max * 3 / 4 } else { self.max / 2 };
        planned.max(self.to_pass)
    }

    /// The number of seeds at a trial's next look, or `None` if it is finished.
    pub fn next_look(self, goal: Goal, standing: Standing) -> Option<u64> {
        let Standing { seeds, passes, .. } = standing;
        if seeds < self.first {
            return Some(self.first);
        }
        let needs_more = match goal {
            Goal::Refute => standing.may_fail,
            Goal::Guide if passes => seeds < self.to_pass,
            Goal::Prove | Goal::Recheck if passes => seeds < self.to_pass || !standing.is_settled,
            Goal::Guide | Goal::Prove | Goal::Recheck => standing.may_pass,
        };
        if !needs_more || standing.fails_clearly || seeds >= self.max {
            return None;
        }
        let next = match goal {
            Goal::Guide | Goal::Refute if seeds < MAJORITY_SEEDS => MAJORITY_SEEDS,
            _ => LOOKS.into_iter().find(|look| *look > seeds).unwrap_or(self.max),
        };
        let cap = if passes && seeds < self.to_pass { self.to_pass } else { self.max };
        Some(next.min(cap))
    }
}

impl Workload {
    /// The number of seeds that have `messages` in all, but at least `fewest` samples and at most `most` seeds.
    fn seeds_for(self, messages: f64, fewest: u64, most: u64) -> u64 {
        let fewest = fewest.div_ceil(self.samples_per_seed);
        ((messages / self.messages.max(1.0)).ceil() as u64).clamp(fewest, most)
    }
}
