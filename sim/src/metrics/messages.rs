//! Follows each message of the workload from its offer to its delivery, to measure throughput, backlog and
//! latency.
//!
//! A message joins the backlog when the workload offers it. It *settles*, and leaves the backlog, at its
//! first delivery, refusal or loss. A refused or lost message is still followed, because a retry may deliver
//! it.

use super::effects::{Failure, FaultEffects, Journey};
use super::series::{MessageSeries, UndeliveredCause};
use super::slices::Slices;
use super::{
    BACKLOG, PEAK_BACKLOG, REFUSED_MESSAGES, STEADY_LATENCY, THROUGHPUT, WARMUP, WARMUP_REFUSALS,
    row_of_maxima,
};
use crate::figures::{Figure, Shape};
use crate::latency::Latency;
use crate::ledger::causes::{Causes, Route};
use crate::units::{MessageId, SimTime};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;
use std::ops::Range;

/// A message that has left the backlog, by its first delivery, refusal or loss.
#[derive(Clone, Copy)]
pub(crate) struct Settled {
    pub message: MessageId,
    pub is_delivered: bool,
}

/// A message that was offered and has not been delivered yet.
struct Undelivered {
    journey: Journey,
    /// Whether a copy was refused or lost, so that the message has already left the backlog.
    has_failed: bool,
    /// The reason of the latest refusal.
    refusal: Option<&'static str>,
}

impl Undelivered {
    const fn cause(&self) -> UndeliveredCause {
        match (self.refusal, self.has_failed) {
            (Some(_), _) => UndeliveredCause::Refused,
            (None, true) => UndeliveredCause::Lost,
            (None, false) => UndeliveredCause::InFlight,
        }
    }
}

pub(super) struct Messages {
    /// Without a window, every message is measured.
    window: Option<Range<SimTime>>,
    /// From the first offer to the last offer, delivery or failure. It replaces a missing window in the
    /// throughput metric.
    activity: Option<Range<SimTime>>,
    undelivered: FxHashMap<MessageId, Undelivered>,
    /// The number of messages offered in the window.
    offered: u64,
    offered_in_warmup: u64,
    /// How many of the messages offered in the window were delivered, at any time.
    delivered: u64,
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
    pub series: MessageSeries,
    pub effects: FaultEffects,
    /// Messages that the current event has settled.
    pub settled: Vec<Settled>,
}

impl Messages {
    pub fn new(causes: Causes, window: Option<Range<SimTime>>, slices: Slices) -> Self {
        Self {
            window,
            activity: None,
            undelivered: FxHashMap::default(),
            offered: 0,
            offered_in_warmup: 0,
            delivered: 0,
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

    fn is_warmup(&self, at: SimTime) -> bool {
        self.window.as_ref().is_some_and(|window| at < window.start)
    }

    fn set_backlog(&mut self, now: SimTime, backlog: u64) {
        self.activity.get_or_insert(now..now).end = now;
        self.series.change_backlog(now, self.backlog, backlog);
        self.backlog = backlog;
        self.peak_backlog = self.peak_backlog.max(backlog);
        // These are overwritten until the window starts or ends, and so keep the backlog at that instant.
        if self.is_warmup(now) {
            self.backlog_at_start = backlog;
        }
        if self.window.as_ref().is_none_or(|window| now < window.end) {
            self.backlog_at_end = backlog;
        }
    }

    pub fn offer(&mut self, now: SimTime, message: MessageId, route: Route) {
        let journey = Journey::new(route);
        self.undelivered.insert(message, Undelivered { journey, has_failed: false, refusal: None });
        self.series.offer(now);
        self.offered += u64::from(self.is_measured(now));
        self.offered_in_warmup += u64::from(self.is_warmup(now));
        self.set_backlog(now, self.backlog + 1);
    }

    /// The journey of a message, unless it has been delivered.
    pub fn journey(&mut self, message: MessageId) -> Option<(&mut Journey, &Causes)> {
        Some((&mut self.undelivered.get_mut(&message)?.journey, &self.effects.causes))
    }

    pub fn is_undelivered(&self, message: MessageId) -> bool {
        self.undelivered.contains_key(&message)
    }

    /// When a message was offered, unless it has settled.
    pub fn in_flight_since(&self, message: MessageId) -> Option<SimTime> {
        self.undelivered
            .get(&message)
            .filter(|state| !state.has_failed)
            .map(|state| state.journey.route.offered_at)
    }

    /// Records that a copy was refused or lost.
    pub fn fail(&mut self, now: SimTime, message: MessageId, failure: Failure) {
        let Some(state) = self.undelivered.get_mut(&message) else { return };
        self.effects.fail(message, &mut state.journey, failure);
        if let Failure::Refused(reason) = failure {
            state.refusal = Some(reason);
        }
        if !state.has_failed {
            state.has_failed = true;
            self.set_backlog(now, self.backlog - 1);
            self.settled.push(Settled { message, is_delivered: false });
        }
    }

    /// Records a delivery. Returns the latency in nanoseconds if it is the message's first.
    pub fn deliver(&mut self, now: SimTime, message: MessageId, class: Option<&'static str>) -> Option<u64> {
        let state = self.undelivered.remove(&message)?;
        let was_in_backlog = !state.has_failed;
        let backlog = if was_in_backlog { self.backlog - 1 } else { self.backlog };
        // Set it even if it is unchanged, because every delivery extends `activity`.
        self.set_backlog(now, backlog);
        if was_in_backlog {
            self.settled.push(Settled { message, is_delivered: true });
        }
        let latency_ns = now.0 - state.journey.route.offered_at.0;
        self.series.deliver(now, latency_ns, class);
        self.effects.deliver(message, &state.journey);
        self.completed += u64::from(self.is_measured(now));
        if self.is_measured(state.journey.route.offered_at) {
            self.delivered += 1;
            if self.window.is_some() {
                // Record the latency both from the offer and from the first frame that was sent.
                let route = &state.journey.route;
                let sent_at = route.hops.first().map_or(route.offered_at, |hop| hop.sent_at);
                self.latency.record(latency_ns, now.0 - sent_at.0);
            }
        }
        Some(latency_ns)
    }

    /// Counts the messages that were refused or lost, and have not been delivered since.
    pub fn count_failed(&self, offered_before: SimTime, only_refusals: bool) -> u64 {
        let has_failed =
            |state: &&Undelivered| if only_refusals { state.refusal.is_some() } else { state.has_failed };
        let failed = self.undelivered.values().filter(has_failed);
        failed.filter(|state| state.journey.route.offered_at < offered_before).count() as u64
    }

    /// Counts the messages that were refused and never delivered, by the last reason given. `is_counted` takes the
    /// time of a message's offer.
    fn refusals_by_reason(&self, is_counted: impl Fn(SimTime) -> bool) -> BTreeMap<&'static str, u64> {
        let mut refusals = BTreeMap::new();
        let counted = self.undelivered.values().filter(|state| is_counted(state.journey.route.offered_at));
        for reason in counted.filter_map(|state| state.refusal) {
            *refusals.entry(reason).or_default() += 1;
        }
        refusals
    }

    /// The length of the measured time. `run_end` is inside the window if the run was stopped early.
    fn window_us(&self, run_end: SimTime) -> u64 {
        let Some(window) = self.window.as_ref().or(self.activity.as_ref()) else { return 0 };
        window.end.min(run_end).as_us().saturating_sub(window.start.as_us())
    }

    /// The metrics of a run that ended at `end`.
    pub fn figures(&mut self, end: SimTime) -> Vec<(&'static str, Figure)> {
        let refusals = self.refusals_by_reason(|at| self.is_measured(at));
        let throughput = [
            ("offered", self.offered),
            ("delivered", self.delivered),
            ("refused", refusals.values().sum()),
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
                Figure::new("Refused messages, by reason", "messages", Shape::Counts(refusals)),
            ),
        ];
        if self.offered_in_warmup > 0 {
            let undelivered =
                self.undelivered.values().filter(|state| self.is_warmup(state.journey.route.offered_at));
            let counts = [("offered", self.offered_in_warmup), ("undelivered", undelivered.count() as u64)];
            figures.push((WARMUP, Figure::new("Warm-up", "messages", Shape::Counts(counts.into()))));
            let refusals = Shape::Counts(self.refusals_by_reason(|at| self.is_warmup(at)));
            figures.push((WARMUP_REFUSALS, Figure::new("Refused in the warm-up", "messages", refusals)));
        }
        if self.window.is_some() {
            let latency =
                Shape::Latency([("traffic", std::mem::take(&mut self.latency))].into_iter().collect());
            figures.push((STEADY_LATENCY, Figure::new("Latency after the warm-up", "messages", latency)));
        }
        for (message, state) in &self.undelivered {
            self.series.never_delivered(state.journey.route.offered_at, state.cause());
            self.effects.never_delivered(*message, &state.journey);
        }
        self.series.change_backlog(end, self.backlog, self.backlog);
        figures.extend(std::mem::take(&mut self.series).figures());
        figures
    }
}
