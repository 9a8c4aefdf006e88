//! Aggregates outcomes. The totals have bounded size and do not depend on the order of the seeds.
//!
//! [`Totals::of_run`] converts the outcome of one seed, and [`Totals::add`] merges totals. Of several
//! violations of an invariant, or several stopped runs, the example that is kept comes from the lowest seed.

mod counted_seeds;
mod merge;
mod setup;
mod single_run;

use crate::failure::Exit;
use groundhog_core::figures::{ByName, Figure, LimitUse, Shape};
use groundhog_core::metrics::Readings;
use groundhog_core::metrics::capacity::fault_size::FaultSize;
use groundhog_core::outcome::account::MessageAccount;
use groundhog_core::outcome::measurements::Measurements;
use groundhog_core::outcome::{Cut, Violation};
use groundhog_core::plan::swarm::{Level, PerKind};
use groundhog_core::plan::{Adjustment, Crypto};
use groundhog_core::program::survey::Survey;
use groundhog_core::untested::Tested;
use serde::{Deserialize, Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};

/// A gauge that is full whenever commits are grouped, so it is not ranked among the limits.
pub(crate) const BUSIEST_STORE: &str = "busiest-store";

/// The metric that counts the streams of floods and hostile peers.
pub(crate) const ATTACKERS: &str = "attackers";

/// The metric that lists the periods in which a node's custody was full.
pub(crate) const CUSTODY_STALLS: &str = "custody-stalls";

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

/// The runs that were stopped early for one reason, such as the limit on task polls.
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
    /// The lowest seed with that peak or span. A summed metric has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
}

/// The aggregated outcomes of one scenario.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"), remote = "Self")]
pub struct Totals {
    /// The scenario, as its plans name it.
    pub scenario: String,
    /// The number of seeds that ran.
    pub seeds: u64,
    /// The number of seeds that passed.
    #[serde(rename = "seeds_passed")]
    pub passed: u64,
    /// The number of seeds that failed the determinism check, because two runs of them differed.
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
    /// Arrivals that the protection decided on, or held for an absent node.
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
    /// How often each coverage point was reached.
    pub coverage: BTreeMap<&'static str, u64>,
    /// Messages lost, by cause.
    pub losses: BTreeMap<&'static str, u64>,
    /// The messages in detail.
    #[doc(hidden)]
    #[serde(default)]
    pub account: MessageAccount,
    /// Faults that struck, by kind.
    pub faults: BTreeMap<&'static str, u64>,
    /// All other metrics, by id.
    pub figures: ByName<FigureTotal>,
    /// A file holds these among its figures.
    #[serde(skip)]
    pub measurements: Measurements,
    /// How the runs were set up.
    #[serde(default, skip_serializing_if = "setup::Setup::is_empty")]
    pub setup: setup::Setup,
}

/// Serialises a map as a list in JSON, since each value contains its key. Binary formats keep the map.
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

    /// The typed view of its figures and measurements.
    pub fn readings(&self) -> Readings<'_> {
        Readings::read(self.figures.iter().map(|(id, total)| (*id, &total.figure)), &self.measurements)
    }

    /// Adds what the survey of a program has found.
    pub fn add_survey(&mut self, survey: &Survey) {
        let added = FigureTotal { figure: survey.figure(), seed: None };
        self.figures.entry(Survey::METRIC).and_modify(|total| total.add(&added)).or_insert(added);
        self.measurements.add(survey.measurements());
    }

    /// Whether the invariants had traffic to judge: a delivered message, admitted mail or, in a plan without honest
    /// messages, an attacker's.
    pub(crate) fn checked_traffic(&self) -> bool {
        self.dispatched > 0 || self.account.admitted_mail > 0 || (self.intended == 0 && self.arrived > 0)
    }

    /// Each metric that is the use of a limit, with its id and its peak.
    pub(crate) fn limits_fullest_first(&self) -> Vec<(&'static str, &FigureTotal, LimitUse)> {
        let mut limits = Vec::new();
        for (id, total) in &self.figures {
            if let Shape::Limit { used, .. } = total.figure.shape
                && *id != BUSIEST_STORE
            {
                limits.push((*id, total, used));
            }
        }
        limits.sort_by(|(.., left), (.., right)| right.cmp_share_used(left));
        limits
    }

    /// The settings that any of these runs changed or left unused, and the faults that reached their planned
    /// size in none of them.
    pub fn adjustments(&self) -> Vec<Adjustment> {
        let mut adjustments = self.setup.adjustments.clone();
        for shortfall in self.measurements.fault_sizes.observed().iter().filter_map(FaultSize::shortfall) {
            shortfall.merge_into(&mut adjustments);
        }
        adjustments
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
        } else if self.seeds_with_missed_requirement() > 0 {
            Exit::Slow
        } else {
            Exit::Passed
        }
    }
}

/// The attacks and faults that reached the program in these runs.
pub fn tested(totals: &Totals) -> Tested {
    Tested::from_figures(|id| totals.figures.get(id).map(|total| &total.figure))
}
