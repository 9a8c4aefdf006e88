//! Follows each message of the workload from the time it is offered until it is delivered.

use super::series::{MessageSeries, Shortfall};
use super::slices::Slices;
use super::{BACKLOG, PEAK_BACKLOG, REFUSED_MESSAGES, STEADY_LATENCY, THROUGHPUT, maxima};
use crate::figures::{Figure, Shape};
use crate::latency::Latency;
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

struct Undelivered {
    offered: SimTime,
    sent: Option<SimTime>,
    has_failed: bool,
    refusal: Option<&'static str>,
}

impl Undelivered {
    const fn shortfall(&self) -> Shortfall {
        match (self.refusal, self.has_failed) {
            (Some(_), _) => Shortfall::Refused,
            (None, true) => Shortfall::Lost,
            (None, false) => Shortfall::InFlight,
        }
    }
}

#[derive(Default)]
pub(super) struct Messages {
    /// Without a window, every message is measured.
    window: Option<Range<SimTime>>,
    /// From the first to the last change of the backlog.
    activity: Option<Range<SimTime>>,
    undelivered: FxHashMap<MessageId, Undelivered>,
    offered: u64,
    delivered: u64,
    completed: u64,
    latency: Latency,
    backlog: u64,
    backlog_at_start: u64,
    backlog_at_end: u64,
    peak_backlog: u64,
    pub series: MessageSeries,
    /// Messages that the current event has settled.
    pub settled: Vec<Settled>,
}

impl Messages {
    pub fn new(window: Option<Range<SimTime>>, slices: Slices) -> Self {
        Self { window, series: MessageSeries::new(slices), ..Self::default() }
    }

    fn is_measured(&self, at: SimTime) -> bool {
        self.window.as_ref().is_none_or(|window| window.contains(&at))
    }

    fn set_backlog(&mut self, now: SimTime, backlog: u64) {
        self.activity.get_or_insert(now..now).end = now;
        self.backlog = backlog;
        self.peak_backlog = self.peak_backlog.max(backlog);
        if self.window.as_ref().is_some_and(|window| now < window.start) {
            self.backlog_at_start = backlog;
        }
        if self.window.as_ref().is_none_or(|window| now < window.end) {
            self.backlog_at_end = backlog;
        }
    }

    pub fn offer(&mut self, now: SimTime, message: MessageId) {
        self.undelivered
            .insert(message, Undelivered { offered: now, sent: None, has_failed: false, refusal: None });
        self.series.offer(now);
        self.offered += u64::from(self.is_measured(now));
        self.set_backlog(now, self.backlog + 1);
    }

    pub fn send(&mut self, now: SimTime, message: MessageId) {
        if self.window.is_some()
            && let Some(state) = self.undelivered.get_mut(&message)
        {
            state.sent.get_or_insert(now);
        }
    }

    pub fn fail(&mut self, now: SimTime, message: MessageId, refusal: Option<&'static str>) {
        let Some(state) = self.undelivered.get_mut(&message) else { return };
        state.refusal = refusal.or(state.refusal);
        if !state.has_failed {
            state.has_failed = true;
            self.set_backlog(now, self.backlog - 1);
            self.settled.push(Settled { message, is_delivered: false });
        }
    }

    pub fn deliver(&mut self, now: SimTime, message: MessageId, class: Option<&'static str>) -> Option<u64> {
        let state = self.undelivered.remove(&message)?;
        self.set_backlog(now, self.backlog - u64::from(!state.has_failed));
        if !state.has_failed {
            self.settled.push(Settled { message, is_delivered: true });
        }
        let latency_ns = now.0 - state.offered.0;
        self.series.deliver(now, latency_ns, class);
        self.completed += u64::from(self.is_measured(now));
        if self.is_measured(state.offered) {
            self.delivered += 1;
            if self.window.is_some() {
                self.latency.record(latency_ns, now.0 - state.sent.unwrap_or(state.offered).0);
            }
        }
        Some(latency_ns)
    }

    /// The metrics of a run that ended at `end`, which is inside the window if the run was stopped early.
    pub fn figures(mut self, end: SimTime) -> Vec<(&'static str, Figure)> {
        let mut refusals = BTreeMap::new();
        let measured = self.undelivered.values().filter(|state| self.is_measured(state.offered));
        for reason in measured.filter_map(|state| state.refusal) {
            *refusals.entry(reason).or_default() += 1;
        }
        let window = self.window.clone().or(self.activity).unwrap_or_default();
        let throughput = [
            ("offered", self.offered),
            ("delivered", self.delivered),
            ("refused", refusals.values().sum()),
            ("completed", self.completed),
            ("window-us", window.end.min(end).as_us().saturating_sub(window.start.as_us())),
        ];
        let backlog = [("at-start", self.backlog_at_start), ("at-end", self.backlog_at_end)];
        let mut figures = vec![
            (THROUGHPUT, Figure::new("Throughput", "messages", Shape::Counts(throughput.into()))),
            (BACKLOG, Figure::new("Backlog", "messages", Shape::Counts(backlog.into()))),
            (PEAK_BACKLOG, Figure::new("Peak backlog", "", maxima(&["peak"], &[self.peak_backlog]))),
            (
                REFUSED_MESSAGES,
                Figure::new("Refused messages, by reason", "messages", Shape::Counts(refusals)),
            ),
        ];
        if self.window.is_some() {
            let latency = Shape::Latency([("traffic", self.latency)].into_iter().collect());
            figures.push((STEADY_LATENCY, Figure::new("Latency after the warm-up", "messages", latency)));
        }
        for state in self.undelivered.values() {
            self.series.never_delivered(state.offered, state.shortfall());
        }
        figures.extend(self.series.figures());
        figures
    }
}
