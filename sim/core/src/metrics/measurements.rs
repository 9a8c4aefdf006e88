//! The typed measurements of one run, or of several seeds together. Reports, requirements and sizing read these, and not
//! the [`Figure`]s in which results are stored.
//!
//! Over several seeds, counts and lengths of windows are sums, latencies are pooled, and all else is the peak. A field
//! that the runs did not measure has its default.

use super::by_node::NodeLoads;
use super::capacity::keeps_rising;
use super::{Estimate, FaultEffect, FaultSize, Gauge, Removal, TimeRange, TimeSpent};
use crate::figures::{ByName, Cell, Figure, LimitUse, Span};
use crate::latency::Latency;
use crate::plan::Resource;
use hdrhistogram::Histogram;
use std::collections::BTreeMap;

type Latencies = ByName<Latency>;
type Rows = BTreeMap<u64, Vec<Cell>>;

#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Measurements<'a> {
    /// `None` if the protection has no [`Instrument`](super::Instrument).
    pub throughput: Option<Throughput>,
    /// If runs exceeded their [`Tolerance`](super::Tolerance), how long their traffic had run.
    pub ended_early_after_us: Option<u64>,
    /// Of the whole run, by class.
    pub latency: Option<&'a Latencies>,
    /// Of the measurement window. Only runs with steady traffic have it.
    pub steady_latency: Option<&'a Latencies>,
    /// By class, and for [`TimeSpent::ALL_CLASSES`].
    pub time_spent: ByName<TimeSpent>,
    /// Only plans whose nodes have roles measure it.
    pub by_node: NodeLoads,
    /// Only a single run with a growing backlog has it.
    pub bottleneck: Option<Bottleneck>,
    /// The messages in flight at the end of the window.
    pub final_backlog: Option<u64>,
    pub peak_backlog: Option<u64>,
    /// The lowest backlog in each quarter of the window.
    pub backlog_troughs: [u64; 4],
    /// For each kind of fault in the plans.
    pub effects: Vec<KindEffect<'a>>,
    /// The longest time for which a sender was refused for a reason that is traced to no fault.
    pub lockout: Option<Estimate>,
    /// The nodes for which messages still failed an hour after their fault had ended.
    pub out_of_service: Vec<crate::units::NodeId>,
    /// For each kind of fault or burst, how many affected the steady traffic. The count may be zero.
    pub met_traffic: Counts<'a>,
    pub fault_sizes: Vec<FaultSize>,
    /// A row for each entry of a script that met no message. It counts the frames on each channel of a stalled link.
    pub(crate) unmet_entries: Option<&'a Rows>,
    /// By the index of an entry of a script, its faults and actions that found nothing to act on.
    pub(crate) ineffective_items: BTreeMap<u64, u64>,
    /// For each gauge, the number of runs in which it rose throughout the window.
    pub rising_gauges: Counts<'a>,
    pub(crate) gauges: ByName<LimitUse>,
    pub footprint: Option<Footprint>,
    pub disk_space: Option<LimitUse>,
    pub busiest_connection: Option<LimitUse>,
    pub mail_in_custody: Option<LimitUse>,
    /// The milliseconds that the replicas of a shared server took to accept a message again.
    pub reconnection: Option<LimitUse>,
    /// The periods in which a node's custody was full. If a planned one did not happen, the note says why.
    pub custody_stalls: Option<(&'a [Span], &'static str)>,
    pub floods: Option<Floods>,
    /// The most accounts that any flood had.
    pub largest_flood: Option<u64>,
    /// The requests that the streams protection refused, by reason.
    pub refusals: Counts<'a>,
    /// The packets that a program refused, by reason.
    pub refused_packets: Counts<'a>,
    /// The answers of the streams protection to admissions, by verdict.
    pub verdicts: Counts<'a>,
    /// The messages that the design of streams allows it to lose, by cause.
    pub necessary_losses: Counts<'a>,
    /// The mail by what became of it.
    pub mail: Counts<'a>,
    pub disk_operations: Counts<'a>,
    /// The cases by invariant.
    pub checked: Counts<'a>,
    pub skipped: Counts<'a>,
    /// The reasons for which a node never served a route again, and a row for each such node.
    pub unserved: Option<(&'static [&'static str], &'a Rows)>,
    /// The reasons that were no excuse for that, because a run without their cause failed too.
    pub(crate) refuted_excuses: Counts<'a>,
    /// Of an external program.
    pub redeliveries: Counts<'a>,
    pub timeouts: Counts<'a>,
    pub exits: Counts<'a>,
    pub series: TimeSeries<'a>,
    /// These two are by the name of a metric in a requirement.
    pub(crate) lower_bounds: Counts<'a>,
    pub(crate) ranges: Vec<(&'static str, TimeRange)>,
}

/// Counts by name.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts<'a>(pub(crate) Option<&'a BTreeMap<&'static str, u64>>);

impl<'a> Counts<'a> {
    pub const fn is_measured(self) -> bool {
        self.0.is_some()
    }

    /// Runs omit what they never counted.
    pub fn of(self, name: &str) -> u64 {
        self.0.and_then(|counts| counts.get(name)).copied().unwrap_or(0)
    }

    pub fn iter(self) -> impl Iterator<Item = (&'static str, u64)> + use<'a> {
        self.0.into_iter().flatten().map(|(name, count)| (*name, *count))
    }

    pub fn total(self) -> u64 {
        self.iter().map(|(_, count)| count).sum()
    }
}

/// The messages of the measurement window.
#[derive(Clone, Copy, Debug, Default)]
pub struct Throughput {
    /// The messages that were due in it.
    pub offered: u64,
    /// Those of them that arrived at any time.
    pub delivered: u64,
    /// Those of them that were refused and never arrived.
    pub refused: u64,
    /// The deliveries inside it, whenever their messages were offered.
    pub completed: u64,
    pub window_us: u64,
}

impl Throughput {
    /// The offered and the completed messages per second, unless the window has no length.
    pub fn rates(&self) -> Option<[f64; 2]> {
        let seconds = self.window_us as f64 / 1e6;
        (self.window_us > 0).then(|| [self.offered, self.completed].map(|messages| messages as f64 / seconds))
    }
}

/// The result of repeating a run with more of each resource in turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bottleneck {
    /// The one that helps most, if any helps.
    pub resource: Option<Resource>,
    /// The deliveries inside the measurement window of each repeat.
    pub completed: Vec<(Resource, u64)>,
    /// The lane window of its repeat. It has a maximum, so it may be less than twice the original.
    pub lane_window: Option<u64>,
}

impl Bottleneck {
    /// What the repeat for a resource has changed.
    pub fn change(&self, resource: Resource) -> String {
        match (resource, self.lane_window) {
            (Resource::Processor | Resource::Disk, _) => format!("twice the {}'s speed", resource.name()),
            (Resource::Link, _) => "twice the bandwidth".to_owned(),
            (Resource::LaneWindow, Some(window)) => format!("a lane window of {window}"),
            (Resource::LaneWindow, None) => "a larger lane window".to_owned(),
            (Resource::Latency, _) => "half the links' latency".to_owned(),
        }
    }
}

/// The peak of the fullest store.
#[derive(Clone, Copy, Debug, Default)]
pub struct Footprint {
    pub records: u64,
    pub memory_bytes: u64,
}

/// The streams of floods and hostile peers.
#[derive(Clone, Copy, Debug)]
pub struct Floods {
    pub opened: u64,
    pub refused: u64,
    /// The most streams in a victim's table.
    pub most_streams: u64,
    /// The honest streams that were refused below the floor of their connection, and above it.
    pub honest_refused: [u64; 2],
}

/// All that is known about one kind of fault or attack.
#[derive(Clone, Copy, Default)]
#[non_exhaustive]
pub struct KindEffect<'a> {
    pub kind: &'static str,
    pub traced: FaultEffect,
    pub recovery: Estimate,
    /// The latency of the slowest delayed message.
    pub slowest: Estimate,
    /// The result of the runs without it, if they were asked for.
    pub removal: Option<Removal>,
    /// How much sooner another recovery ends in those runs.
    pub saved_recovery: Estimate,
    /// The runs in which that recovery is of each other kind, or of the [`LOCKOUT`](super::LOCKOUT).
    pub shortened: Counts<'a>,
}

/// Only a single run has these.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct TimeSeries<'a> {
    pub throughput: Option<&'a Figure>,
    pub latency: Option<&'a Figure>,
    pub backlog: Option<&'a Figure>,
    pub gauge_samples: Option<&'a Figure>,
    /// Some of the delivered messages, each as a span from its offer to its delivery, whose label is its class.
    pub messages: &'a [Span],
    /// By kind, when its faults were in effect, in order of time.
    pub faults: ByName<&'a [Span]>,
    /// Likewise, the times from the end of each fault until its recovery.
    pub recoveries: ByName<&'a [Span]>,
}

impl<'a> Measurements<'a> {
    /// How well `value` is known, which is that of the metric with this name in a requirement.
    pub fn estimate(&self, name: &str, value: u64) -> Estimate {
        let range = self.ranges.iter().find(|(other, _)| *other == name).map(|(_, range)| *range);
        Estimate::new(value, range, self.lower_bounds.of(name) > 0)
    }

    pub fn use_of(&self, gauge: Gauge) -> Option<LimitUse> {
        self.gauges.get(gauge.id()).copied()
    }

    /// Whether the backlog of a number of seeds kept growing throughout the measurement window.
    pub fn is_overloaded(&self, seeds: u64) -> bool {
        let troughs = self.backlog_troughs.map(|sum| sum as f64 / seeds.max(1) as f64);
        self.ended_early_after_us.is_none() && keeps_rising(troughs)
    }

    pub fn effect(&self, kind: &str) -> Option<&KindEffect<'a>> {
        self.effects.iter().find(|effect| effect.kind == kind)
    }

    /// The lockout, whose kind is `None`, and the recovery from each kind of fault.
    pub fn recoveries(&self) -> impl Iterator<Item = (Option<&'static str>, Estimate)> {
        let lockout = self.lockout.map(|lockout| (None, lockout));
        lockout.into_iter().chain(self.effects.iter().map(|effect| (Some(effect.kind), effect.recovery)))
    }

    /// The latency of the delivered messages of all classes, from their intended send time. With steady traffic,
    /// it excludes the warm-up.
    pub fn pooled_latency(&self) -> Histogram<u64> {
        let mut all = Latency::default().from_intended;
        for class in self.steady_latency.or(self.latency).into_iter().flat_map(ByName::values) {
            all.add(&class.from_intended).expect("the histogram resizes itself");
        }
        all
    }
}
