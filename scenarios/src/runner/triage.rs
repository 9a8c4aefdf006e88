//! Collects the runs of a nightly run that violate an invariant, and tells new failures from known ones.
//!
//! A violation is *known* if the [`OlderBuild`] violates the same [`Rule`] on the plan that the last good night
//! would have run, and a run is known if all its violations are. Every phase passes each such run to [`Judgement::of`], and then to [`Triage::record`].

use crate::runner::campaign::check::OlderBuild;
use crate::runner::campaign::signals;
use crate::runner::deliveries::Comparer;
use crate::runner::explanation::{mechanism, severity};
use crate::runner::failures::{ShrinkResult, violation_failure};
use crate::runner::rule::Rule;
use groundhog_reports::Failure;
use groundhog_sim::outcome::{Outcome, Violation};
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard};

/// Where a failing run comes from. A finding prefers to show a run of an earlier variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    NewSeeds,
    RandomSettings,
    Baselines,
    SelfTest,
    Sweeps,
    RegressionCases,
    /// The minimal case of a known failure, which has turned out to be new.
    Shrinking,
    CaseSweeps,
}

impl Phase {
    /// What the phase counts, in the singular.
    pub const fn noun(self) -> &'static str {
        match self {
            Self::NewSeeds => "new seed",
            Self::RandomSettings => "random run",
            Self::Baselines => "baseline seed",
            Self::SelfTest => "self-test",
            Self::Sweeps => "sweep run",
            Self::RegressionCases => "regression case",
            Self::Shrinking => "shrunk known failure",
            Self::CaseSweeps => "case sweep run",
        }
    }

    /// The start of the folder names of its minimal cases.
    pub const fn folder_prefix(self) -> &'static str {
        match self {
            Self::NewSeeds => "",
            Self::RandomSettings => "random-",
            Self::Baselines => "baseline-",
            Self::SelfTest => "self-test-",
            Self::Sweeps => "sweep-",
            Self::RegressionCases => "case-",
            Self::Shrinking => "shrunk-",
            Self::CaseSweeps => "swept-case-",
        }
    }
}

#[derive(Clone, PartialEq, Eq)]
pub enum Novelty {
    /// There is no older build.
    NotCompared,
    New,
    /// The older build gave no result, for this reason. The run counts as new.
    Unanswered(String),
    /// A signal ended the comparison, so the run must be repeated.
    Interrupted,
    Known,
}

/// The verdict on one run that has violated an invariant.
#[derive(Clone)]
pub struct Judgement {
    pub novelty: Novelty,
    /// The first violation of each rule, in order of time. Of a new run, only the new ones.
    pub violations: Vec<Violation>,
    /// Whether the run was checked to its end and violated no outcome invariant, not even a known one.
    kept_outcomes: bool,
}

impl Judgement {
    /// Returns `None` if the run has no violation.
    pub fn of(older: Option<&OlderBuild>, plan: &Plan, outcome: &Outcome, max_polls: u64) -> Option<Self> {
        Self::against(older, Some(plan), outcome, max_polls)
    }

    /// Like [`Self::of`], if the older build must run another plan, or could not have made this run at all.
    pub fn against(
        older: Option<&OlderBuild>,
        its_plan: Option<&Plan>,
        outcome: &Outcome,
        max_polls: u64,
    ) -> Option<Self> {
        outcome.violations.first()?;
        let mut violated = BTreeSet::new();
        let mut violations = outcome.violations.clone();
        violations.retain(|violation| violated.insert(Rule::of(violation)));
        let invariants = violations.iter().map(|violation| violation.invariant);
        let kept_outcomes = outcome.cut.is_none() && mechanism::are_all(invariants);
        let Some(older) = older else {
            return Some(Self { novelty: Novelty::NotCompared, violations, kept_outcomes });
        };
        let known = match its_plan {
            Some(plan) => older.violated(plan, outcome.events, max_polls),
            None => {
                Err("the scenario or the injected bugs have changed since the last good night".to_owned())
            }
        };
        let is_new = |violation: &Violation| {
            !older.accepts(violation.invariant)
                && !known.as_ref().is_ok_and(|known| known.contains(&Rule::of(violation)))
        };
        let new = Vec::from_iter(violations.iter().filter(|violation| is_new(violation)).cloned());
        let novelty = match known {
            _ if new.is_empty() => Novelty::Known,
            Err(_) if signals::is_interrupted() => Novelty::Interrupted,
            Err(why) => Novelty::Unanswered(why),
            Ok(_) => Novelty::New,
        };
        if !new.is_empty() {
            violations = new;
        }
        Some(Self { novelty, violations, kept_outcomes })
    }

    pub fn is_known(&self) -> bool {
        self.novelty == Novelty::Known
    }

    /// Whether the run fails the command.
    pub const fn is_new(&self) -> bool {
        !matches!(self.novelty, Novelty::Known | Novelty::Interrupted)
    }

    pub fn invariants(&self) -> impl Iterator<Item = &'static str> {
        self.violations.iter().map(|violation| violation.invariant)
    }

    /// The most severe violation.
    pub fn worst(&self) -> &Violation {
        let worst = self.violations.iter().min_by_key(|violation| severity(violation.invariant));
        worst.expect("a judged run has a violation")
    }

    /// The failure for the most severe violation.
    pub fn failure(&self, repeat: impl Into<String>) -> Failure {
        let failure = violation_failure(self.worst(), repeat);
        if self.kept_outcomes { mechanism::add_note(failure) } else { failure }
    }
}

/// The runs of one phase whose most severe violation is of the same rule. All are new, or all are known.
#[derive(Clone, Serialize, Deserialize)]
pub struct Bucket {
    pub phase: Phase,
    pub is_known: bool,
    pub invariant: &'static str,
    #[serde(default)]
    pub rule: Rule,
    /// The rules that any of the runs violated. The shards of earlier releases have none.
    #[serde(default)]
    pub rules: BTreeSet<Rule>,
    pub runs: u64,
    /// The number of runs that violated each invariant.
    pub violated: BTreeMap<&'static str, u64>,
    pub example: Example,
}

impl Bucket {
    pub const fn key(&self) -> (Phase, bool, &'static str, &Rule) {
        (self.phase, self.is_known, self.invariant, &self.rule)
    }

    pub fn folder_prefix(&self) -> String {
        format!("{}{}", if self.is_known { "known-" } else { "" }, self.phase.folder_prefix())
    }
}

/// The only run that a bucket keeps.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Example {
    pub failure: Failure,
    /// The seed and the scenario. The lowest is kept, so that the choice does not depend on sharding.
    pub origin: (u64, String),
    /// The plan as JSON. The shards of earlier releases do not have it.
    pub plan: Option<String>,
    /// `None` until shrinking has been tried.
    pub minimal: Option<ShrinkResult>,
    /// The file with the plan, if it was written in place of a minimal case.
    #[serde(skip)]
    pub plan_path: Option<PathBuf>,
}

impl Example {
    pub fn has_minimal_case(&self) -> bool {
        matches!(self.minimal, Some(ShrinkResult::Case { .. }))
    }

    fn is_better_than(&self, other: &Self) -> bool {
        let rank = |example: &Self| (!example.has_minimal_case(), example.minimal.is_none());
        (rank(self), &self.origin) < (rank(other), &other.origin)
    }
}

/// The failing runs of all phases. Its size depends on the number of rules, and not on that of runs.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct FailingRuns {
    /// Sorted by key. New failures of new seeds are also in the campaign's tally.
    pub buckets: Vec<Bucket>,
    /// The invariants that some run violated only in this build.
    pub new_invariants: BTreeSet<&'static str>,
    /// For each invariant, one reason why the older build gave no result for a run that violated it.
    pub unanswered: BTreeMap<&'static str, String>,
    /// The invariants of new runs that also violated an outcome invariant, or ended early.
    pub beyond_mechanism: BTreeSet<&'static str>,
}

impl FailingRuns {
    pub fn add(&mut self, bucket: Bucket) {
        let existing = match self.buckets.binary_search_by_key(&bucket.key(), Bucket::key) {
            Ok(index) => &mut self.buckets[index],
            Err(index) => return self.buckets.insert(index, bucket),
        };
        existing.runs += bucket.runs;
        existing.rules.extend(bucket.rules);
        for (invariant, runs) in bucket.violated {
            *existing.violated.entry(invariant).or_default() += runs;
        }
        if bucket.example.is_better_than(&existing.example) {
            existing.example = bucket.example;
        }
    }

    /// Whether [`Self::add`] would store the example of `bucket`.
    pub fn would_keep_example_of(&self, bucket: &Bucket) -> bool {
        let existing = self.buckets.iter().find(|existing| existing.key() == bucket.key());
        existing.is_none_or(|existing| bucket.example.is_better_than(&existing.example))
    }

    /// Adds the runs of another shard, or of an earlier attempt.
    pub fn merge(&mut self, other: Self) {
        other.buckets.into_iter().for_each(|bucket| self.add(bucket));
        self.new_invariants.extend(other.new_invariants);
        self.unanswered.extend(other.unanswered);
        self.beyond_mechanism.extend(other.beyond_mechanism);
    }
}

/// What one phase needs to judge and record its failing runs.
#[derive(Clone, Copy)]
pub struct Triage<'a> {
    pub phase: Phase,
    pub older: Option<&'a OlderBuild>,
    pub failing_runs: &'a Mutex<FailingRuns>,
    /// Gets the passing runs of a campaign.
    pub comparer: Option<Comparer<'a>>,
}

impl Triage<'_> {
    fn failing_runs(&self) -> MutexGuard<'_, FailingRuns> {
        self.failing_runs.lock().expect("the lock's holders do not panic")
    }

    /// Counts a run of `plan`, which `failure` describes.
    pub fn record(&self, judgement: &Judgement, plan: &Plan, failure: Failure) {
        let mut failing_runs = self.failing_runs();
        match &judgement.novelty {
            Novelty::Interrupted => return,
            Novelty::NotCompared | Novelty::Known => {}
            Novelty::New => failing_runs.new_invariants.extend(judgement.invariants()),
            Novelty::Unanswered(why) => {
                for invariant in judgement.invariants() {
                    // The choice must not depend on the order in which runs finish.
                    let kept = failing_runs.unanswered.entry(invariant).or_insert_with(|| why.clone());
                    *kept = why.min(kept).clone();
                }
            }
        }
        let is_known = judgement.is_known();
        if self.phase == Phase::NewSeeds && !is_known && !judgement.kept_outcomes {
            failing_runs.beyond_mechanism.extend(judgement.invariants());
        }
        let origin = (plan.seed, plan.scenario.clone());
        failing_runs.add(Bucket {
            phase: self.phase,
            is_known,
            invariant: judgement.worst().invariant,
            rule: Rule::of(judgement.worst()),
            rules: judgement.violations.iter().map(Rule::of).collect(),
            runs: 1,
            violated: judgement.invariants().map(|invariant| (invariant, 1)).collect(),
            example: Example { failure, origin, plan: Some(plan.to_json()), minimal: None, plan_path: None },
        });
    }

    /// Whether this phase has recorded a run that is not known.
    pub fn has_new_failure(&self) -> bool {
        self.failing_runs().buckets.iter().any(|bucket| bucket.phase == self.phase && !bucket.is_known)
    }
}
