//! Aggregates outcomes. The totals have bounded size and do not depend on the order of the seeds.

pub(crate) mod adjusted;

use crate::failure::Exit;
use crate::format::hex;
use groundhog_sim::figures::{ByName, Figure, Shape, Span, add_row};
use groundhog_sim::metrics::SETTING;
use groundhog_sim::outcome::{Cut, Outcome, Violation};
use groundhog_sim::plan::swarm::{Level, PerKind};
use groundhog_sim::plan::{Crypto, Plan};
use serde::{Deserialize, Serialize, Serializer};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The key in `Outcome::losses` for losses without a known cause.
const UNEXPLAINED: &str = "unexplained";

/// The id of the metric that counts seeds without a delivered message.
const NOTHING_DELIVERED: &str = "nothing-delivered";

/// The maximum number of seeds whose fingerprints are kept.
pub(crate) const MAX_FINGERPRINTS: usize = 100;

/// The violations of one invariant over many seeds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InvariantViolations {
    /// The invariant's id.
    pub invariant: &'static str,
    /// The total number of violations.
    pub violations: u64,
    /// The number of seeds with at least one violation.
    pub seeds: u64,
    /// The lowest such seed.
    pub first_seed: u64,
    /// The first violation of that seed.
    pub first: Violation,
}

/// The runs that share their first violated invariant. Later violations are attributed to the same cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Cause {
    /// The number of such runs.
    pub seeds: u64,
    /// All invariants violated in these runs.
    pub broken: BTreeMap<&'static str, InvariantViolations>,
}

/// The runs that one limit stopped early.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutTotal {
    /// The limit's id, such as `polls`.
    pub limit: &'static str,
    /// The number of stopped runs.
    pub seeds: u64,
    /// The lowest stopped seed.
    pub first_seed: u64,
    /// How that seed was stopped.
    pub first: Cut,
}

/// The occurrences of a tolerated deviation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviationUse {
    /// The deviation's id.
    pub deviation: &'static str,
    /// The total number of occurrences.
    pub times: u64,
    /// The number of seeds in which it occurred.
    pub seeds: u64,
    /// The maximum number of occurrences in one seed.
    #[serde(rename = "most_in_a_seed")]
    pub most: u64,
    /// The maximum allowed in one seed, if the plans set one.
    #[serde(rename = "ceiling_of_a_seed")]
    pub ceiling: Option<u64>,
}

/// A metric aggregated over seeds, without its time series.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct FigureTotal {
    /// The peak for a limit, the longest for spans, and otherwise the sum.
    #[serde(flatten)]
    pub figure: Figure,
    /// The lowest seed with that peak or span.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
}

/// The aggregated outcomes of one scenario.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Totals {
    /// The scenario, as its plans name it.
    pub scenario: String,
    /// The number of seeds that ran.
    pub seeds: u64,
    /// The number of seeds that passed.
    #[serde(rename = "seeds_passed")]
    pub passed: u64,
    /// Seeds that failed the determinism check.
    #[serde(rename = "seeds_differ")]
    pub differ: u64,
    /// The first 8 bytes of the fingerprints of the lowest seeds, for comparing versions.
    pub fingerprints: BTreeMap<u64, String>,
    /// The permitted latency increase between versions, in percent, by percentile.
    pub may_rise_percent: BTreeMap<String, u64>,
    /// The ids of the injected bugs.
    pub bugs: BTreeSet<String>,
    /// The number of seeds in which each fault kind had each swarm level. Empty without swarm testing.
    #[serde(default, skip_serializing_if = "PerKind::is_empty")]
    pub swarm: PerKind<BTreeMap<Level, u64>>,
    /// Whether signatures were replaced in any of the runs.
    pub signatures: Crypto,
    /// The maximum number of nodes in a run.
    pub nodes: u64,
    /// The total number of events.
    pub events: u64,
    /// Simulated time, summed.
    #[serde(rename = "simulated_ns")]
    pub covered_ns: u128,
    /// Messages that the workload tried to send.
    pub intended: u64,
    /// Messages dispatched at least once.
    pub dispatched: u64,
    /// Arrivals that a protection checked or held.
    pub arrived: u64,
    /// Messages lost for a known cause.
    pub lost: u64,
    /// Messages neither dispatched nor lost for a known cause, including those in flight when a run was stopped.
    pub unexplained: u64,
    /// Violations by invariant.
    #[serde(rename = "invariants_broken", serialize_with = "listed")]
    pub broken: BTreeMap<&'static str, InvariantViolations>,
    /// Failing runs by their first violated invariant.
    pub causes: BTreeMap<&'static str, Cause>,
    /// Stopped runs by the id of the limit.
    #[serde(rename = "cut", serialize_with = "listed")]
    pub cuts: BTreeMap<&'static str, CutTotal>,
    /// The tolerated deviations that occurred, by id.
    #[serde(serialize_with = "listed")]
    pub deviations: BTreeMap<&'static str, DeviationUse>,
    /// Coverage points reached.
    pub coverage: BTreeMap<&'static str, u64>,
    /// Messages lost, by cause.
    pub losses: BTreeMap<&'static str, u64>,
    /// Faults that took effect, by kind.
    pub faults: BTreeMap<&'static str, u64>,
    /// All other metrics, by id.
    #[serde(serialize_with = "adjusted::serialize_figures")]
    pub figures: ByName<FigureTotal>,
}

/// Serialises a map as a list in JSON, since each value contains its key.
fn listed<T: Serialize, S: Serializer>(all: &BTreeMap<&str, T>, serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.collect_seq(all.values())
    } else {
        all.serialize(serializer)
    }
}

/// The id of the limit that stopped a run, as shown in reports.
pub const fn cut_id(cut: &Cut) -> &'static str {
    match cut {
        Cut::Polls { .. } => "polls",
        Cut::Livelock { .. } => "livelock",
        Cut::Memory { .. } => "memory",
        Cut::Watchdog { .. } => "watchdog",
        Cut::Interrupted => "interrupted",
    }
}

impl Totals {
    /// Creates empty totals.
    pub fn new(scenario: &str) -> Self {
        Self { scenario: scenario.to_owned(), ..Self::default() }
    }

    /// The totals of one run. Set `differs` if it failed the determinism check.
    pub fn of_run(plan: &Plan, outcome: &Outcome, differs: bool) -> Self {
        let lost = outcome.losses.values().sum::<u64>() - outcome.losses.get(UNEXPLAINED).unwrap_or(&0);
        let mut faults = BTreeMap::new();
        outcome.fault_spans.iter().for_each(|span| *faults.entry(span.kind).or_default() += 1);
        for fault in plan.initial_clock_faults() {
            *faults.entry(fault.kind).or_default() += 1;
        }
        let deviation = |(id, times): (&&'static str, &u64)| {
            let ceiling = plan.deviations.get(*id).copied();
            (*id, DeviationUse { deviation: id, times: *times, seeds: 1, most: *times, ceiling })
        };
        let mut broken = BTreeMap::new();
        for first in &outcome.violations {
            let invariant = first.invariant;
            let first_seed = plan.seed;
            let none = || InvariantViolations {
                invariant,
                violations: 0,
                seeds: 1,
                first_seed,
                first: first.clone(),
            };
            broken.entry(invariant).or_insert_with(none).violations += 1;
        }
        let cause = |first: &Violation| (first.invariant, Cause { seeds: 1, broken: broken.clone() });
        let level = |(kind, level): (&String, &Level)| {
            let seeds = [Level::Off, Level::Light, Level::Heavy].map(|one| (one, u64::from(one == *level)));
            (kind.clone(), seeds.into())
        };
        let cut = outcome.cut.iter().map(|cut| {
            let limit = cut_id(cut);
            (limit, CutTotal { limit, seeds: 1, first_seed: plan.seed, first: cut.clone() })
        });
        let figure = |(id, one): (&&'static str, &Figure)| Some((*id, FigureTotal::of(one, plan.seed)?));
        let mut totals = Self {
            scenario: plan.scenario.clone(),
            seeds: 1,
            passed: u64::from(outcome.held() && !differs),
            differ: differs.into(),
            may_rise_percent: BTreeMap::new(),
            fingerprints: [(plan.seed, hex(&outcome.fingerprint[..8]))].into(),
            bugs: plan.bugs.iter().cloned().collect(),
            swarm: plan.swarm.iter().map(level).collect(),
            signatures: plan.crypto,
            nodes: plan.nodes.len() as u64,
            events: outcome.events,
            covered_ns: outcome.covered.0.into(),
            intended: outcome.intended,
            dispatched: outcome.dispatched,
            arrived: outcome.arrived,
            lost,
            unexplained: outcome.intended.saturating_sub(outcome.dispatched).saturating_sub(lost),
            causes: outcome.violations.first().map(cause).into_iter().collect(),
            broken,
            cuts: cut.collect(),
            deviations: outcome.deviations.iter().map(deviation).collect(),
            coverage: outcome.coverage.clone(),
            losses: outcome.losses.clone(),
            faults,
            figures: outcome.figures.iter().filter_map(figure).collect(),
        };
        totals.add_adjustments(adjusted::of_run(plan, outcome));
        if outcome.held() && !totals.checked_traffic() {
            let counts = Shape::Counts([("seeds", 1)].into());
            let figure = Figure::new("Seeds that delivered nothing", "seeds", counts);
            totals.figures.insert(NOTHING_DELIVERED, FigureTotal { figure, seed: None });
        }
        totals
    }

    /// The number of seeds that violated no invariant but delivered no message, and so checked nothing.
    pub(crate) fn seeds_without_delivery(&self) -> u64 {
        match self.figures.get(NOTHING_DELIVERED).map(|total| &total.figure.shape) {
            Some(Shape::Counts(counts)) => counts.values().sum(),
            _ => 0,
        }
    }

    /// Whether the invariants had traffic to judge: a delivered message or, in a plan without honest messages, an attacker's.
    pub(crate) fn checked_traffic(&self) -> bool {
        self.dispatched > 0 || (self.intended == 0 && self.arrived > 0)
    }

    /// The result of all seeds, ignoring coverage.
    pub fn exit(&self) -> Exit {
        if self.differ > 0 {
            Exit::NotDeterministic
        } else if !self.causes.is_empty() {
            Exit::Broken
        } else if !self.cuts.is_empty() {
            Exit::Incomplete
        } else if self.seeds == 0 || !self.checked_traffic() {
            Exit::NothingChecked
        } else {
            Exit::Passed
        }
    }

    /// Adds other seeds of the same scenario.
    pub fn add(&mut self, mut more: Self) {
        self.add_adjustments(more.adjustments());
        more.figures.shift_remove(adjusted::ENTRY);
        self.seeds += more.seeds;
        self.passed += more.passed;
        self.differ += more.differ;
        self.fingerprints.extend(more.fingerprints);
        while self.fingerprints.len() > MAX_FINGERPRINTS {
            self.fingerprints.pop_last();
        }
        self.bugs.extend(more.bugs);
        for (kind, seeds) in more.swarm {
            sum(self.swarm.entry(kind).or_default(), &seeds);
        }
        if more.signatures == Crypto::KeyedHash {
            self.signatures = more.signatures;
        }
        self.nodes = self.nodes.max(more.nodes);
        self.events += more.events;
        self.covered_ns += more.covered_ns;
        self.intended += more.intended;
        self.dispatched += more.dispatched;
        self.arrived += more.arrived;
        self.lost += more.lost;
        self.unexplained += more.unexplained;
        add_broken(&mut self.broken, more.broken);
        for (first, cause) in more.causes {
            let known = self.causes.entry(first).or_default();
            known.seeds += cause.seeds;
            add_broken(&mut known.broken, cause.broken);
        }
        for (limit, mut cut) in more.cuts {
            if let Some(known) = self.cuts.remove(limit) {
                let seeds = known.seeds + cut.seeds;
                cut = CutTotal { seeds, ..if known.first_seed <= cut.first_seed { known } else { cut } };
            }
            self.cuts.insert(limit, cut);
        }
        for (id, met) in more.deviations {
            let known = self.deviations.entry(id).or_default();
            // Report the strictest ceiling of any seed.
            let ceiling = known.ceiling.into_iter().chain(met.ceiling).min();
            let times = known.times + met.times;
            let seeds = known.seeds + met.seeds;
            let most = known.most.max(met.most);
            *known = DeviationUse { deviation: id, times, seeds, most, ceiling };
        }
        sum(&mut self.coverage, &more.coverage);
        sum(&mut self.losses, &more.losses);
        sum(&mut self.faults, &more.faults);
        // A metric that only some seeds report goes after its predecessor, whichever seed comes first.
        let mut next = 0;
        for (id, figure) in more.figures {
            if let Some((index, _, total)) = self.figures.get_full_mut(id) {
                total.add(&figure);
                next = index + 1;
            } else {
                self.figures.shift_insert(next, id, figure);
                next += 1;
            }
        }
        // Only some seeds may report a setting, so their order would depend on which seed finished first.
        self.figures.sort_by_cached_key(|id, total| (total.figure.unit == SETTING).then_some(*id));
    }
}

impl FigureTotal {
    /// The total of one seed, or `None` for a metric that is only a time series.
    fn of(figure: &Figure, seed: u64) -> Option<Self> {
        let (shape, seed) = match &figure.shape {
            Shape::Rates(_) | Shape::Longest(_) => return None,
            Shape::Limit { used, .. } => (Shape::Limit { used: *used, over_time: Vec::new() }, Some(seed)),
            Shape::Spans(spans) => (Shape::Spans(spans.clone()), Some(seed)),
            summed => (summed.clone(), None),
        };
        Some(Self { figure: Figure { shape, ..*figure }, seed })
    }

    fn add(&mut self, Self { figure: more, seed }: &Self) {
        match (&mut self.figure.shape, &more.shape) {
            (Shape::Counts(total), Shape::Counts(more)) => sum(total, more),
            (Shape::Sizes(total), Shape::Sizes(more)) => sum(total, more),
            (Shape::Latency(total), Shape::Latency(more)) => {
                more.iter().for_each(|(name, latency)| total.entry(name).or_default().add(latency));
            }
            (Shape::Table { rows, .. }, Shape::Table { rows: more, .. }) => {
                more.iter().for_each(|(key, row)| add_row(rows, *key, row.clone()));
                if self.figure.unit == SETTING {
                    // The range is enough, and does not grow with the number of seeds.
                    *rows = [rows.pop_first(), rows.pop_last()].into_iter().flatten().collect();
                }
            }
            (Shape::Limit { used, .. }, Shape::Limit { used: more, .. }) => {
                if more.nearness(used).then(self.seed.cmp(seed)).is_gt() {
                    *used = *more;
                    self.seed = *seed;
                }
            }
            (Shape::Spans(total), Shape::Spans(more)) => {
                let longest = |spans: &[Span]| spans.iter().map(Span::length_ns).max();
                if longest(more).cmp(&longest(total)).then(self.seed.cmp(seed)).is_gt() {
                    *total = more.clone();
                    self.seed = *seed;
                }
                total.sort_by_key(|span| Reverse(span.length_ns()));
                total.truncate(1);
            }
            _ => unreachable!("a figure has one shape in every run"),
        }
    }
}

fn sum<K: Copy + Ord>(into: &mut BTreeMap<K, u64>, from: &BTreeMap<K, u64>) {
    for (key, count) in from {
        *into.entry(*key).or_default() += count;
    }
}

fn add_broken(
    into: &mut BTreeMap<&'static str, InvariantViolations>,
    from: BTreeMap<&'static str, InvariantViolations>,
) {
    for (invariant, mut broken) in from {
        if let Some(known) = into.remove(invariant) {
            let violations = known.violations + broken.violations;
            let seeds = known.seeds + broken.seeds;
            let first = if known.first_seed <= broken.first_seed { known } else { broken };
            broken = InvariantViolations { violations, seeds, ..first };
        }
        into.insert(invariant, broken);
    }
}
