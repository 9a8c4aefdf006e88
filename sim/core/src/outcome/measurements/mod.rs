//! What the simulator measures for Groundhog's own reports, requirements and sizing, beside the documented figures.
//!
//! [`Measurements`] belong to one run, or to several seeds together. Only `metrics::stored` knows how a file
//! holds them.

mod bottleneck;
mod estimate;
mod fault_sizes;
mod groups;
mod removal;
mod stages;

pub use bottleneck::{Bottleneck, Part, Resource, Upgrade};
pub(crate) use estimate::RangeTotal;
pub use estimate::{Estimate, TimeRange};
pub use fault_sizes::FaultSizes;
pub(crate) use fault_sizes::{Largest, Quantity};
pub use groups::{GroupUse, LinkUse, NetworkUse, PER_MILLE};
pub use removal::Delays;
pub(crate) use removal::RemovalTotal;
pub(crate) use stages::{GroupTotal, StageTotals};
pub use stages::{Stage, StageTimes, TimeSpent};

use crate::figures::{Span, add_counts};
use crate::units::NodeId;
use serde::Serialize;
use std::collections::BTreeMap;

type CountsByName = BTreeMap<&'static str, u64>;

/// The frames of messages that each channel of a link has carried while a fault stalled one of them.
pub(crate) type FramesByChannel = [u64; 4];

/// A field that the runs did not measure has its default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Measurements {
    /// The runs that exceeded their tolerance for losses.
    pub(crate) runs_ended_early: u64,
    /// How long the traffic of those runs had lasted, in all.
    pub ended_early_after_us: Option<u64>,
    /// By class, and for [`TimeSpent::ALL_CLASSES`].
    pub(crate) stages: BTreeMap<&'static str, StageTotals>,
    pub network: NetworkUse,
    /// Only a single run with a growing backlog has it.
    pub bottleneck: Option<Bottleneck>,
    /// The lowest backlog in each quarter of the window, summed over the runs with steady traffic.
    pub(crate) backlog_troughs: Option<[u64; 4]>,
    /// For each node, the runs in which messages for it still failed an hour after their fault had ended.
    pub out_of_service: BTreeMap<NodeId, u64>,
    /// For each kind of fault or burst, how many affected the steady traffic. The count may be zero.
    pub met_traffic: Option<CountsByName>,
    pub fault_sizes: FaultSizes,
    /// By their index, the entries of a script that met no message.
    pub(crate) unmet_entries: BTreeMap<u64, FramesByChannel>,
    /// For each gauge, the number of runs in which it rose throughout the window.
    pub rising_gauges: CountsByName,
    /// The most accounts that any flood had.
    pub largest_flood: Option<u64>,
    /// By the name of a metric in a requirement, the runs in which it is only a lower bound. It is `None` if no run had
    /// one, and in the results of early releases.
    pub(crate) lower_bounds: Option<CountsByName>,
    /// By the name of a time in a requirement.
    pub(crate) ranges: BTreeMap<&'static str, RangeTotal>,
    /// By kind of fault, the results of the runs without it.
    pub(crate) removals: BTreeMap<&'static str, RemovalTotal>,
}

impl Measurements {
    /// Adds those of other runs. The order in which runs are added makes no difference.
    pub fn add(&mut self, other: Self) {
        self.runs_ended_early += other.runs_ended_early;
        if let Some(traffic_us) = other.ended_early_after_us {
            *self.ended_early_after_us.get_or_insert_default() += traffic_us;
        }
        for (class, stages) in other.stages {
            self.stages.entry(class).or_default().add(&stages);
        }
        self.network.add(other.network);
        self.bottleneck = self.bottleneck.take().or(other.bottleneck);
        if let Some(troughs) = other.backlog_troughs {
            add_each(self.backlog_troughs.get_or_insert_default(), &troughs);
        }
        add_counts(&mut self.out_of_service, &other.out_of_service);
        if let Some(met_traffic) = &other.met_traffic {
            add_counts(self.met_traffic.get_or_insert_default(), met_traffic);
        }
        self.fault_sizes.add(&other.fault_sizes);
        for (entry, frames) in other.unmet_entries {
            add_each(self.unmet_entries.entry(entry).or_default(), &frames);
        }
        add_counts(&mut self.rising_gauges, &other.rising_gauges);
        self.largest_flood = self.largest_flood.max(other.largest_flood);
        if let Some(lower_bounds) = &other.lower_bounds {
            add_counts(self.lower_bounds.get_or_insert_default(), lower_bounds);
        }
        for (name, range) in other.ranges {
            self.ranges.entry(name).or_default().add(range);
        }
        for (kind, removal) in other.removals {
            self.removals.entry(kind).or_default().add(&removal);
        }
    }

    /// Records for one run whether the metric with this name in a requirement is only a lower bound.
    pub fn set_lower_bound(&mut self, name: &'static str, is_lower_bound: bool) {
        if is_lower_bound {
            self.lower_bounds.get_or_insert_default().insert(name, 1);
        } else if let Some(names) = &mut self.lower_bounds {
            names.remove(name);
        }
    }

    /// Records the range of a time in one run.
    pub(crate) fn set_range(&mut self, name: &'static str, range: TimeRange) {
        self.ranges.insert(name, range.into());
    }

    /// How well `value` is known, which is that of the metric with this name in a requirement.
    pub fn estimate(&self, name: &str, value: u64) -> Estimate {
        let runs = self.lower_bounds.as_ref().and_then(|runs| runs.get(name));
        Estimate::new(value, self.ranges.get(name).map(RangeTotal::range), runs.is_some_and(|runs| *runs > 0))
    }

    /// By class, and for [`TimeSpent::ALL_CLASSES`].
    pub fn time_spent(&self) -> BTreeMap<&'static str, TimeSpent> {
        self.stages.iter().filter_map(|(class, stages)| Some((*class, stages.means()?))).collect()
    }
}

fn add_each<const N: usize>(sums: &mut [u64; N], others: &[u64; N]) {
    sums.iter_mut().zip(others).for_each(|(sum, other)| *sum += other);
}

/// When things happened in one run, for its charts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RunPeriods {
    /// Some of the delivered messages, each as a span from its offer to its delivery, whose label is its class.
    pub messages: Vec<Span>,
    /// By kind, when its faults were in effect, in order of time.
    pub faults: BTreeMap<&'static str, Vec<Span>>,
    /// Likewise, the times from the end of each fault until its recovery.
    pub recoveries: BTreeMap<&'static str, Vec<Span>>,
}
