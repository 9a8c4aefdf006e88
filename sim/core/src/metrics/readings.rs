//! A typed view of the results of one run, or of several seeds together. Reports, requirements and sizing read it, so that
//! they need not look up a documented [`Figure`] by its id.
//!
//! Over several seeds, counts and lengths of windows are sums, latencies are pooled, and all else is the peak. A field
//! that the runs did not measure has its default.

use super::{Estimate, FaultEffect, Gauge, Measurements, Removal};
use crate::figures::{ByName, Cell, Figure, LimitUse, Span};
use crate::latency::Latency;
use hdrhistogram::Histogram;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Deref;

type Latencies = ByName<Latency>;
type Rows = BTreeMap<u64, Vec<Cell>>;

/// The documented figures of some results. It dereferences to their [`Measurements`].
#[derive(Clone, Default)]
#[non_exhaustive]
#[doc(hidden)]
pub struct Readings<'a> {
    pub(super) measurements: Cow<'a, Measurements>,
    /// `None` if the protection has no [`Instrument`](super::Instrument).
    pub throughput: Option<Throughput>,
    /// Of the whole run, by class.
    pub latency: Option<&'a Latencies>,
    /// Of the measurement window. Only runs with steady traffic have it.
    pub steady_latency: Option<&'a Latencies>,
    pub(super) flow_offered: Counts<'a>,
    pub(super) flow_delivered: Counts<'a>,
    pub flow_latency: Option<&'a Latencies>,
    /// The messages in flight at the end of the window.
    pub final_backlog: Option<u64>,
    pub peak_backlog: Option<u64>,
    /// For each kind of fault in the plans.
    pub effects: Vec<KindEffect<'a>>,
    /// The longest time for which a sender was refused for a reason that is traced to no fault.
    pub lockout: Option<Estimate>,
    /// By the index of an entry of a script, its faults and actions that found nothing to act on.
    pub(crate) ineffective_items: BTreeMap<u64, u64>,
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
}

impl Deref for Readings<'_> {
    type Target = Measurements;

    fn deref(&self) -> &Measurements {
        &self.measurements
    }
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

/// The messages of one flow that were offered in the measurement window.
#[derive(Clone, Copy)]
pub struct FlowResult<'a> {
    pub name: &'static str,
    pub offered: u64,
    pub delivered: u64,
    /// Of the delivered ones, from their intended send time.
    pub latency: &'a Histogram<u64>,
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
}

impl<'a> Readings<'a> {
    pub fn use_of(&self, gauge: Gauge) -> Option<LimitUse> {
        self.gauges.get(gauge.id()).copied()
    }

    /// In the order of the scenario.
    pub fn flows(&self) -> Vec<FlowResult<'a>> {
        let flow = |(name, latency): (&&'static str, &'a Latency)| FlowResult {
            name,
            offered: self.flow_offered.of(name),
            delivered: self.flow_delivered.of(name),
            latency: &latency.from_intended,
        };
        self.flow_latency.into_iter().flatten().map(flow).collect()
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
