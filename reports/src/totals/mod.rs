//! Aggregates outcomes. The totals have bounded size and do not depend on the order of the seeds.
//!
//! [`Totals::of_run`] converts the outcome of one seed, and [`Totals::add`] merges totals. Of several
//! violations of an invariant, or several stopped runs, the example that is kept comes from the lowest seed.
//!
//! A `Figure` is a metric, and its `Shape` holds its values. A `Cut` is the reason why a run was stopped
//! early.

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

/// The length of the part of a fingerprint that is kept.
const FINGERPRINT_PREFIX_BYTES: usize = 8;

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
    /// The metric over all seeds. For the use of a limit this is the peak, and for time spans it is the
    /// longest one. Other metrics are summed.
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
    /// The scenario's own thresholds: the permitted increase between versions, in percent, by metric.
    pub may_rise_percent: BTreeMap<String, u64>,
    /// The ids of the injected bugs.
    pub bugs: BTreeSet<String>,
    /// The number of seeds in which each fault kind had each swarm level. Empty without swarm testing.
    #[serde(default, skip_serializing_if = "PerKind::is_empty")]
    pub swarm: PerKind<BTreeMap<Level, u64>>,
    /// The kind of signatures: the keyed hash if any of the runs used it instead of real ones.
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
    /// Messages neither dispatched nor lost for a known cause, including those in flight when a run was
    /// stopped.
    pub unexplained: u64,
    /// Violations by invariant.
    #[serde(rename = "invariants_broken", serialize_with = "serialize_as_list")]
    pub broken: BTreeMap<&'static str, InvariantViolations>,
    /// Failing runs by their first violated invariant.
    pub causes: BTreeMap<&'static str, Cause>,
    /// Stopped runs by the id of the limit.
    #[serde(rename = "cut", serialize_with = "serialize_as_list")]
    pub cuts: BTreeMap<&'static str, CutTotal>,
    /// The tolerated deviations that occurred, by id.
    #[serde(serialize_with = "serialize_as_list")]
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
fn serialize_as_list<T: Serialize, S: Serializer>(
    map: &BTreeMap<&str, T>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.collect_seq(map.values())
    } else {
        map.serialize(serializer)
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

    /// The totals of one run. Set `failed_determinism_check` if a second run of the same plan differed.
    pub fn of_run(plan: &Plan, outcome: &Outcome, failed_determinism_check: bool) -> Self {
        let all_losses: u64 = outcome.losses.values().sum();
        let lost = all_losses - outcome.losses.get(UNEXPLAINED).unwrap_or(&0);
        let mut faults = BTreeMap::new();
        for span in &outcome.fault_spans {
            *faults.entry(span.kind).or_default() += 1;
        }
        // Clocks that are wrong from the start have no span.
        for fault in plan.initial_clock_faults() {
            *faults.entry(fault.kind).or_default() += 1;
        }

        let violations = violations_by_invariant(outcome, plan.seed);
        let mut causes = BTreeMap::new();
        if let Some(first) = outcome.violations.first() {
            causes.insert(first.invariant, Cause { seeds: 1, broken: violations.clone() });
        }
        let mut cuts = BTreeMap::new();
        if let Some(cut) = &outcome.cut {
            let limit = cut_id(cut);
            cuts.insert(limit, CutTotal { limit, seeds: 1, first_seed: plan.seed, first: cut.clone() });
        }
        let mut deviations = BTreeMap::new();
        for (&id, &times) in &outcome.deviations {
            let ceiling = plan.deviations.get(id).copied();
            deviations.insert(id, DeviationUse { deviation: id, times, seeds: 1, most: times, ceiling });
        }
        let figures = outcome
            .figures
            .iter()
            .filter_map(|(id, figure)| Some((*id, FigureTotal::for_seed(figure, plan.seed)?)))
            .collect();

        let completed_without_violation = outcome.held();
        let mut totals = Self {
            scenario: plan.scenario.clone(),
            seeds: 1,
            passed: u64::from(completed_without_violation && !failed_determinism_check),
            differ: failed_determinism_check.into(),
            may_rise_percent: BTreeMap::new(),
            fingerprints: [(plan.seed, hex(&outcome.fingerprint[..FINGERPRINT_PREFIX_BYTES]))].into(),
            bugs: plan.bugs.iter().cloned().collect(),
            swarm: plan.swarm.iter().map(|(kind, level)| (kind.clone(), seeds_by_level(*level))).collect(),
            signatures: plan.crypto,
            nodes: plan.nodes.len() as u64,
            events: outcome.events,
            covered_ns: outcome.covered.0.into(),
            intended: outcome.intended,
            dispatched: outcome.dispatched,
            arrived: outcome.arrived,
            lost,
            unexplained: outcome.intended.saturating_sub(outcome.dispatched).saturating_sub(lost),
            causes,
            broken: violations,
            cuts,
            deviations,
            coverage: outcome.coverage.clone(),
            losses: outcome.losses.clone(),
            faults,
            figures,
        };
        // Adjustments are the settings that the run did not apply as requested.
        totals.add_adjustments(adjusted::run_adjustments(plan, outcome));
        if completed_without_violation && !totals.checked_traffic() {
            // This count is kept as a metric, because the released struct cannot gain a field.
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

    /// Whether the invariants had traffic to judge: a delivered message or, in a plan without honest
    /// messages, an attacker's.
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
    pub fn add(&mut self, mut other: Self) {
        // Adjusted settings are stored among the metrics, but have their own way of merging.
        self.add_adjustments(other.adjustments());
        other.figures.shift_remove(adjusted::ADJUSTMENTS_ID);
        self.seeds += other.seeds;
        self.passed += other.passed;
        self.differ += other.differ;
        self.fingerprints.extend(other.fingerprints);
        while self.fingerprints.len() > MAX_FINGERPRINTS {
            self.fingerprints.pop_last();
        }
        self.bugs.extend(other.bugs);
        for (kind, seeds) in other.swarm {
            add_counts(self.swarm.entry(kind).or_default(), &seeds);
        }
        if other.signatures == Crypto::KeyedHash {
            self.signatures = other.signatures;
        }
        self.nodes = self.nodes.max(other.nodes);
        self.events += other.events;
        self.covered_ns += other.covered_ns;
        self.intended += other.intended;
        self.dispatched += other.dispatched;
        self.arrived += other.arrived;
        self.lost += other.lost;
        self.unexplained += other.unexplained;
        add_violations(&mut self.broken, other.broken);
        for (first, cause) in other.causes {
            let existing = self.causes.entry(first).or_default();
            existing.seeds += cause.seeds;
            add_violations(&mut existing.broken, cause.broken);
        }
        for (limit, mut cut) in other.cuts {
            if let Some(existing) = self.cuts.remove(limit) {
                let seeds = existing.seeds + cut.seeds;
                let lowest_seed = if existing.first_seed <= cut.first_seed { existing } else { cut };
                cut = CutTotal { seeds, ..lowest_seed };
            }
            self.cuts.insert(limit, cut);
        }
        for (id, added) in other.deviations {
            let existing = self.deviations.entry(id).or_default();
            // Report the strictest ceiling of any seed.
            let ceiling = existing.ceiling.into_iter().chain(added.ceiling).min();
            let times = existing.times + added.times;
            let seeds = existing.seeds + added.seeds;
            let most = existing.most.max(added.most);
            *existing = DeviationUse { deviation: id, times, seeds, most, ceiling };
        }
        add_counts(&mut self.coverage, &other.coverage);
        add_counts(&mut self.losses, &other.losses);
        add_counts(&mut self.faults, &other.faults);
        self.add_figures(other.figures);
    }

    /// Merges metrics so that their order does not depend on which seed finished first.
    fn add_figures(&mut self, figures: ByName<FigureTotal>) {
        // A metric that only some seeds report goes after the one that precedes it in those seeds.
        let mut insert_index = 0;
        for (id, figure) in figures {
            if let Some((index, _, total)) = self.figures.get_full_mut(id) {
                total.add(&figure);
                insert_index = index + 1;
            } else {
                self.figures.shift_insert(insert_index, id, figure);
                insert_index += 1;
            }
        }
        // A metric with the unit `SETTING` shows a limit that differs from production. Some seeds may not
        // report it, so these metrics go last, sorted by id. All others have the key `None`, and the stable
        // sort keeps their order.
        self.figures.sort_by_cached_key(|id, total| (total.figure.unit == SETTING).then_some(*id));
    }
}

impl FigureTotal {
    /// The total of one seed, or `None` for a metric that is only a time series.
    fn for_seed(figure: &Figure, seed: u64) -> Option<Self> {
        let (shape, seed) = match &figure.shape {
            Shape::Rates(_) | Shape::Longest(_) => return None,
            Shape::Limit { used, .. } => (Shape::Limit { used: *used, over_time: Vec::new() }, Some(seed)),
            Shape::Spans(spans) => (Shape::Spans(spans.clone()), Some(seed)),
            summed => (summed.clone(), None),
        };
        Some(Self { figure: Figure { shape, ..*figure }, seed })
    }

    /// Merges the same metric of other seeds. If two peaks or longest spans are equal, the lower seed wins.
    fn add(&mut self, other: &Self) {
        let other_seed = other.seed;
        // Breaks ties: it is `Greater`, so that `other` wins, if `other` has the lower seed.
        let prefer_lower_seed = self.seed.cmp(&other_seed);
        match (&mut self.figure.shape, &other.figure.shape) {
            (Shape::Counts(total), Shape::Counts(other)) => add_counts(total, other),
            (Shape::Sizes(total), Shape::Sizes(other)) => add_counts(total, other),
            (Shape::Latency(total), Shape::Latency(other)) => {
                other.iter().for_each(|(name, latency)| total.entry(name).or_default().add(latency));
            }
            (Shape::Table { rows, .. }, Shape::Table { rows: other, .. }) => {
                other.iter().for_each(|(key, row)| add_row(rows, *key, row.clone()));
                if self.figure.unit == SETTING {
                    // Each row is one value of the setting. Keep the lowest and the highest, so that the
                    // table does not grow with the number of seeds.
                    *rows = [rows.pop_first(), rows.pop_last()].into_iter().flatten().collect();
                }
            }
            (Shape::Limit { used, .. }, Shape::Limit { used: other, .. }) => {
                // `nearness` compares the fractions of the limits that were used.
                if other.nearness(used).then(prefer_lower_seed).is_gt() {
                    *used = *other;
                    self.seed = other_seed;
                }
            }
            (Shape::Spans(total), Shape::Spans(other)) => {
                let longest = |spans: &[Span]| spans.iter().map(Span::length_ns).max();
                if longest(other).cmp(&longest(total)).then(prefer_lower_seed).is_gt() {
                    *total = other.clone();
                    self.seed = other_seed;
                }
                // Keep only the longest span.
                total.sort_by_key(|span| Reverse(span.length_ns()));
                total.truncate(1);
            }
            _ => unreachable!("a figure has one shape in every run"),
        }
    }
}

/// The violations of one run, grouped by invariant.
fn violations_by_invariant(outcome: &Outcome, seed: u64) -> BTreeMap<&'static str, InvariantViolations> {
    let mut by_invariant = BTreeMap::new();
    for violation in &outcome.violations {
        let invariant = violation.invariant;
        let entry = by_invariant.entry(invariant).or_insert_with(|| InvariantViolations {
            invariant,
            violations: 0,
            seeds: 1,
            first_seed: seed,
            first: violation.clone(),
        });
        entry.violations += 1;
    }
    by_invariant
}

/// The number of seeds at each swarm level, for a single seed: 1 at its own level and 0 at the others.
fn seeds_by_level(own_level: Level) -> BTreeMap<Level, u64> {
    [Level::Off, Level::Light, Level::Heavy].map(|level| (level, u64::from(level == own_level))).into()
}

fn add_counts<K: Copy + Ord>(into: &mut BTreeMap<K, u64>, from: &BTreeMap<K, u64>) {
    for (key, count) in from {
        *into.entry(*key).or_default() += count;
    }
}

/// Adds up the counts of each invariant, and keeps the first violation of the lowest seed.
fn add_violations(
    into: &mut BTreeMap<&'static str, InvariantViolations>,
    from: BTreeMap<&'static str, InvariantViolations>,
) {
    for (invariant, mut broken) in from {
        if let Some(existing) = into.remove(invariant) {
            let violations = existing.violations + broken.violations;
            let seeds = existing.seeds + broken.seeds;
            let first = if existing.first_seed <= broken.first_seed { existing } else { broken };
            broken = InvariantViolations { violations, seeds, ..first };
        }
        into.insert(invariant, broken);
    }
}
