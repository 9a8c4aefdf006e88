//! Follows each message of the workload from its offer to its delivery, to measure throughput, backlog and
//! latency.
//!
//! A message joins the backlog when the workload offers it. It *settles*, and leaves the backlog, at its
//! first delivery, refusal or loss. A refused or lost message is still followed, because a retry may deliver
//! it.

use super::effects::FaultEffects;
use super::journey::{Failure, FailureKind, Journey, Setback};
use super::record::{MessageLog, MessageRecord};
use super::series::MessageSeries;
use super::slices::Slices;
use super::{
    BACKLOG, PEAK_BACKLOG, REFUSED_MESSAGES, STEADY_LATENCY, THROUGHPUT, WARMUP, WARMUP_REFUSALS,
    row_of_maxima,
};
use crate::figures::{Figure, Shape};
use crate::latency::Latency;
use crate::ledger::causes::{Causes, Route};
use crate::ledger::paged_map::PagedMap;
use crate::ledger::spans::PeriodId;
use crate::outcome::Outcome;
use crate::units::{Lane, MessageId, SimTime};
use rustc_hash::FxHashSet;
use std::collections::BTreeMap;
use std::ops::Range;

/// A message that has left the backlog, by its first delivery, refusal or loss.
#[derive(Clone, Copy)]
pub(crate) struct Settled {
    pub message: MessageId,
    pub is_delivered: bool,
}

/// The messages that were offered in one part of a run. They are known to be undelivered only at its end.
#[derive(Default)]
struct Counts {
    offered: u64,
    undelivered: u64,
    refused: BTreeMap<&'static str, u64>,
}

pub(crate) struct Messages {
    /// Without a window, every message is measured.
    window: Option<Range<SimTime>>,
    /// From the first offer to the last offer, delivery or failure. It replaces a missing window in the
    /// throughput metric.
    activity: Option<Range<SimTime>>,
    pub(super) undelivered: PagedMap<MessageId, Journey>,
    pub log: Option<MessageLog>,
    /// Before, in and after the window.
    counts: [Counts; 3],
    /// The faults that the messages of the window have met.
    pub met_in_window: FxHashSet<PeriodId>,
    /// The number of messages delivered in the window, whenever they were offered.
    completed: u64,
    /// The latency of the messages offered in the window. Recorded only if there is a window.
    latency: Latency,
    pub backlog: u64,
    /// The backlog at the start of the window.
    backlog_at_start: u64,
    /// The backlog at the end of the window, or at the end of the run if there is no window.
    backlog_at_end: u64,
    peak_backlog: u64,
    /// Throughput and latency over time.
    pub(super) series: MessageSeries,
    pub(super) effects: FaultEffects,
    /// Messages that the current event has settled.
    pub settled: Vec<Settled>,
}

impl Messages {
    pub(super) fn new(causes: Causes, window: Option<Range<SimTime>>, slices: Slices) -> Self {
        Self {
            window,
            activity: None,
            undelivered: PagedMap::default(),
            log: None,
            counts: Default::default(),
            met_in_window: FxHashSet::default(),
            completed: 0,
            latency: Latency::default(),
            backlog: 0,
            backlog_at_start: 0,
            backlog_at_end: 0,
            peak_backlog: 0,
            series: MessageSeries::new(slices),
            effects: FaultEffects::new(causes),
            settled: Vec::new(),
        }
    }

    fn is_measured(&self, at: SimTime) -> bool {
        self.window.as_ref().is_none_or(|window| window.contains(&at))
    }

    fn counts_at(&mut self, at: SimTime) -> &mut Counts {
        let [warmup, measured, later] = &mut self.counts;
        match &self.window {
            Some(window) if at < window.start => warmup,
            Some(window) if at >= window.end => later,
            _ => measured,
        }
    }

    fn set_backlog(&mut self, now: SimTime, backlog: u64) {
        self.activity.get_or_insert(now..now).end = now;
        self.series.change_backlog(now, self.backlog, backlog);
        self.backlog = backlog;
        self.peak_backlog = self.peak_backlog.max(backlog);
        // These are overwritten until the window starts or ends, and so keep the backlog at that instant.
        if self.window.as_ref().is_some_and(|window| now < window.start) {
            self.backlog_at_start = backlog;
        }
        if self.window.as_ref().is_none_or(|window| now < window.end) {
            self.backlog_at_end = backlog;
        }
    }

    pub fn offer(&mut self, message: MessageId, route: Route, class: &'static str) {
        let Route { offered_at, sender: from, receiver: to, .. } = route;
        if let Some(log) = &mut self.log {
            let record = MessageRecord { message, from, to, class, offered_at, ..MessageRecord::default() };
            *log.records.get_or_default(message) = record;
        }
        self.undelivered.remove(message);
        self.undelivered.get_or_insert_with(message, || Journey::new(route));
        self.series.offer(offered_at);
        self.counts_at(offered_at).offered += 1;
        self.set_backlog(offered_at, self.backlog + 1);
    }

    pub fn record(&mut self, message: MessageId) -> Option<&mut MessageRecord> {
        self.log.as_mut()?.records.get_mut(message)
    }

    /// The journey of a message, unless it has been delivered.
    pub(super) fn journey(&mut self, message: MessageId) -> Option<(&mut Journey, &Causes)> {
        Some((self.undelivered.get_mut(message)?, &self.effects.causes))
    }

    /// Records that a copy was refused or lost.
    pub fn fail(&mut self, now: SimTime, message: MessageId, failure: Failure) {
        let Some(journey) = self.undelivered.get_mut(message) else { return };
        let was_in_backlog = journey.setback.is_none();
        self.effects.fail(message, journey, failure);
        if was_in_backlog {
            self.set_backlog(now, self.backlog - 1);
            self.settled.push(Settled { message, is_delivered: false });
        }
    }

    /// Records a delivery. Returns the latency in nanoseconds if it is the message's first.
    pub fn deliver(&mut self, now: SimTime, message: MessageId, class: Option<&'static str>) -> Option<u64> {
        if let Some(record) = self.record(message) {
            record.times_acted += 1;
        }
        let journey = self.undelivered.remove(message)?;
        let was_in_backlog = journey.setback.is_none();
        // Set it even if it is unchanged, because every delivery extends `activity`.
        self.set_backlog(now, self.backlog - u64::from(was_in_backlog));
        if was_in_backlog {
            self.settled.push(Settled { message, is_delivered: true });
        }
        let route = &journey.route;
        let latency_ns = now.0 - route.offered_at.0;
        self.series.deliver(now, latency_ns, class);
        let (fault, met) = self.effects.deliver(message, &journey);
        self.completed += u64::from(self.is_measured(now));
        if self.window.is_some() && self.is_measured(route.offered_at) {
            // Record the latency both from the offer and from the first frame that was sent.
            let sent_at = route.hops.first().map_or(route.offered_at, |hop| hop.sent_at);
            self.latency.record(latency_ns, now.0 - sent_at.0);
            self.met_in_window.extend(&met);
        }
        if let Some(record) = self.record(message) {
            let class = class.unwrap_or(record.class);
            *record = MessageRecord { class, ended_at: now, fault, met, ..std::mem::take(record) };
        }
        Some(latency_ns)
    }

    /// Withdraws a delivery that was only presumed, which needs the log. The histograms keep its latency.
    pub fn retract(&mut self, message: MessageId, failure: Failure) {
        let Some(record) = self.record(message).filter(|record| record.times_acted > 0) else { return };
        record.times_acted = 0;
        let MessageRecord { from, to, offered_at, ended_at, .. } = *record;
        self.series.retract(ended_at, ended_at.0 - offered_at.0);
        self.completed -= u64::from(self.is_measured(ended_at));
        let journey = Journey::new(Route::new(offered_at, from, to, Lane(0)));
        self.undelivered.get_or_insert_with(message, || journey).fail(failure, None, &self.effects.causes);
    }

    /// Counts the messages that are undelivered at the end of the run.
    pub fn conclude(&mut self, outcome: &mut Outcome) {
        let undelivered = std::mem::take(&mut self.undelivered);
        let mut losses = BTreeMap::new();
        for (message, journey @ Journey { route, .. }) in undelivered.iter() {
            let mut setback = journey.conclusion(&self.effects.causes);
            setback.met.extend(setback.fault);
            self.effects.never_delivered(message, route, &setback);
            let Setback { failure, fault, at: ended_at, met } = setback;
            self.series.never_delivered(route.offered_at, failure.kind);
            *losses.entry(failure.loss).or_default() += 1;
            let counts = self.counts_at(route.offered_at);
            counts.undelivered += 1;
            if failure.kind == FailureKind::Refused {
                *counts.refused.entry(failure.reason).or_default() += 1;
            }
            if self.is_measured(route.offered_at) {
                self.met_in_window.extend(&met);
            }
            if let Some(record) = self.record(message) {
                let failure = Some(Box::new(failure));
                *record = MessageRecord { ended_at, failure, fault, met, ..std::mem::take(record) };
            }
        }
        // The monitor of a third-party protection may have counted its messages itself.
        if outcome.intended == 0 {
            outcome.intended = self.counts.iter().map(|counts| counts.offered).sum();
            outcome.dispatched = outcome.intended - undelivered.len() as u64;
            outcome.losses = losses;
        }
        if let Some(log) = &mut self.log {
            let Causes { spans, now, .. } = &self.effects.causes;
            log.faults = spans.iter().map(|(_, period)| (period.kind, period.span(*now))).collect();
        }
    }

    /// The length of the measured time. `run_end` is inside the window if the run was stopped early.
    fn window_us(&self, run_end: SimTime) -> u64 {
        let Some(window) = self.window.as_ref().or(self.activity.as_ref()) else { return 0 };
        window.end.min(run_end).as_us().saturating_sub(window.start.as_us())
    }

    /// The metrics of a run that ended at `end`.
    pub fn figures(&mut self, end: SimTime) -> Vec<(&'static str, Figure)> {
        let [warmup, Counts { offered, undelivered, refused }, _] = std::mem::take(&mut self.counts);
        let throughput = [
            ("offered", offered),
            ("delivered", offered - undelivered),
            ("refused", refused.values().sum()),
            ("completed", self.completed),
            ("window-us", self.window_us(end)),
        ];
        let backlog = [("at-start", self.backlog_at_start), ("at-end", self.backlog_at_end)];
        let mut figures = vec![
            (THROUGHPUT, Figure::new("Throughput", "messages", Shape::Counts(throughput.into()))),
            (BACKLOG, Figure::new("Backlog", "messages", Shape::Counts(backlog.into()))),
            (PEAK_BACKLOG, Figure::new("Peak backlog", "", row_of_maxima(&["peak"], &[self.peak_backlog]))),
            (
                REFUSED_MESSAGES,
                Figure::new("Refused messages, by reason", "messages", Shape::Counts(refused)),
            ),
        ];
        if warmup.offered > 0 {
            let counts = [("offered", warmup.offered), ("undelivered", warmup.undelivered)];
            figures.push((WARMUP, Figure::new("Warm-up", "messages", Shape::Counts(counts.into()))));
            let refusals = Shape::Counts(warmup.refused);
            figures.push((WARMUP_REFUSALS, Figure::new("Refused in the warm-up", "messages", refusals)));
        }
        if self.window.is_some() {
            let latency =
                Shape::Latency([("traffic", std::mem::take(&mut self.latency))].into_iter().collect());
            figures.push((STEADY_LATENCY, Figure::new("Latency after the warm-up", "messages", latency)));
        }
        self.series.change_backlog(end, self.backlog, self.backlog);
        figures.extend(std::mem::take(&mut self.series).figures());
        figures
    }
}
