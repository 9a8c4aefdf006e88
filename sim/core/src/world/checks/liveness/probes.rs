//! Measures the recoveries that the workload of a run did not show.
//!
//! A *probe* repeats the message that failed last. Probes follow at growing intervals until one is served. They
//! must begin while the plan is still running, where they would change it, so they get a second run of their own.

use super::Liveness;
use super::extra_messages::Purpose;
use crate::metrics::UnseenRecovery;
use crate::metrics::outages::{Outage, PRECISION_DIVISOR};
use crate::units::{Life, MessageId, SimTime};
use crate::world::World;
use crate::world::meters::Meters;
use crate::world::timeline::{QueueEntry, Timeline};
use groundhog_engine::units::Sequence;

/// Together with the interval of the probes, a period that has slowed down this far stays within an error of 5 %.
pub(super) const PERIOD_DIVISOR: u64 = 64;

const MIN_INTERVAL_NS: u64 = 1_000_000;

/// A probe waits this long for the result of the previous one, so that probes cannot overload a node.
const PATIENCE_NS: u64 = 1_000_000_000;

/// The probes for one outage of the first run.
struct Series {
    outage: Outage,
    since: SimTime,
    /// The longest recovery so far, with which the interval grows.
    longest_ns: u64,
    latest: Option<MessageId>,
    /// The number that its probes share, and the boot of the sender that issued it.
    number: Option<(Life, Sequence)>,
}

impl Series {
    fn interval_ns(&self) -> u64 {
        (self.longest_ns / PRECISION_DIVISOR).max(MIN_INTERVAL_NS)
    }
}

pub(super) struct Probes {
    series: Vec<Series>,
    unfinished: usize,
    /// When the remaining series are given up. `None` until the work is done.
    deadline: Option<SimTime>,
}

impl Probes {
    /// Sets the deadline, and returns whether all series have ended already.
    pub fn finish_by(&mut self, deadline: SimTime) -> bool {
        self.deadline = Some(deadline);
        self.unfinished == 0
    }
}

impl Liveness {
    /// Makes this the second run of its plan.
    pub fn begin_probes(
        &mut self,
        unseen: Vec<UnseenRecovery>,
        meters: &mut Meters,
        timeline: &mut Timeline,
    ) {
        let mut all = Vec::new();
        for (UnseenRecovery { outage, since, seen_ns }, index) in unseen.into_iter().zip(0..) {
            let series = Series { outage, since, longest_ns: seen_ns, latest: None, number: None };
            // An earlier recovery would not be the longest of its kind.
            let first_at = since.plus_ns(seen_ns).max(outage.last_failed_at).plus_ns(series.interval_ns());
            timeline.schedule(first_at, QueueEntry::Probe(index));
            all.push(series);
        }
        let (outages, _) = meters.messages.as_mut().expect("the first run had outages").outages();
        outages.has_probes = true;
        let probes = Probes { unfinished: all.len(), series: all, deadline: None };
        self.probes = Some(probes);
    }

    pub(super) fn probes(&mut self) -> &mut Probes {
        self.probes.as_mut().expect("this is the second run")
    }

    fn series_of(&mut self, message: MessageId) -> Option<&mut Series> {
        match self.extra_messages.get(message)?.purpose {
            Purpose::Probe { series_index } => Some(&mut self.probes().series[series_index]),
            Purpose::Retry => None,
        }
    }

    /// Whether a message is a probe that must travel as mail, although its receiver may be present.
    pub fn is_mail_probe(&mut self, message: MessageId) -> bool {
        self.series_of(message).is_some_and(|series| series.outage.flow.is_mail)
    }

    /// The number with which to sign a message for which its sender has `issued` one.
    ///
    /// A sender that reuses numbers recovers by using them up. Its probes therefore share one number, or they would
    /// cause the recovery that they measure.
    pub fn number_to_sign(&mut self, message: MessageId, life: Life, issued: Sequence) -> Sequence {
        let Some(series) = self.series_of(message).filter(|series| series.outage.is_sender_damaged) else {
            return issued;
        };
        series.number.take_if(|(issued_in, _)| *issued_in != life);
        series.number.get_or_insert((life, issued)).1
    }
}

impl World {
    /// Ends a series, or sends its next probe.
    pub(in crate::world) fn continue_probes(&mut self, index: u32) {
        let now = self.now();
        let (Some(probes), Some(meter)) = (&mut self.liveness.probes, &mut self.meters.messages) else {
            unreachable!("this is the second run")
        };
        let series = &mut probes.series[index as usize];
        let Outage { flow, newest_failed, .. } = series.outage;
        let (outages, causes) = meter.outages();
        let current = outages.current(flow);
        let has_failed_probe = current.is_some_and(|outage| outage.newest_failed.message.is_probe());
        let is_served = outages.has_served(flow, newest_failed.at) && !has_failed_probe;
        if is_served || probes.deadline.is_some_and(|deadline| now > deadline) {
            probes.unfinished -= 1;
            self.end.has_come = probes.unfinished == 0 && probes.deadline.is_some();
            return;
        }
        // A later fault can take an outage over. The time that it lasts is no recovery.
        let fault_end = current.and_then(|outage| causes.spans.get(outage.fault?).planned_end());
        let faults_end = SimTime::from_us(self.plan.quiesce_us);
        if let Some(end) = fault_end.map(|end| end.min(faults_end)).filter(|end| *end > now) {
            return self.timeline.schedule(end.plus_ns(MIN_INTERVAL_NS), QueueEntry::Probe(index));
        }
        let since = current.and_then(|outage| outage.recovering_since(causes)).unwrap_or(series.since);
        series.longest_ns = series.longest_ns.max(now.0 - since.0);
        self.timeline.schedule(now.plus_ns(series.interval_ns()), QueueEntry::Probe(index));
        let in_flight_since = series.latest.and_then(|latest| meter.in_flight_since(latest));
        let is_paused = self.nodes[flow.route.from.index()].clock.is_paused();
        if is_paused || in_flight_since.is_some_and(|since| now < since.plus_ns(PATIENCE_NS)) {
            return;
        }
        let series_index = index as usize;
        let probe = self.send_extra(Purpose::Probe { series_index }, newest_failed.message, flow.route);
        self.liveness.probes().series[series_index].latest = Some(probe);
    }
}
