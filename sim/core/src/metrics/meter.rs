//! Connects a run to its metrics.
//!
//! The [`Meter`] accounts for the events that mean the same in every protection, and then passes each event
//! to the protection's [`Instrument`]. At the end of the run, it adds the metrics to the outcome.

use super::gauge::{self, Gauge};
use super::messages::{Messages, Settled, class_of};
use super::outages::Outages;
use super::slices::Slices;
use super::{FOOTPRINT, Failure, FailureKind, Instrument, Metrics, Move, UnseenRecovery};
use crate::figures::{ByName, Figure, Shape};
use crate::ledger::causes::{Causes, Trail};
use crate::ledger::event::Event;
use crate::ledger::spans::FaultSpans;
use crate::outcome::Outcome;
use crate::plan::Plan;
use crate::sorted::SortedSet;
use crate::units::{FaultId, MessageId, NodeId, REPLAYED, SimTime};
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::host::observe::{BatchNumber, Step};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Only a disk with a capacity has this gauge.
pub(crate) const DISK_SPACE: Gauge = Gauge::new("disk-space", "disk space", "bytes");

/// Feeds the events of a run to an instrument.
pub(crate) struct Meter {
    instrument: Box<dyn Instrument>,
    pub metrics: Metrics,
}

impl Meter {
    /// `window` is the measurement window, if the plan has steady traffic.
    pub fn new(
        mut instrument: Box<dyn Instrument>,
        plan: &Arc<Plan>,
        window: Option<Range<SimTime>>,
        lanes: &'static [&'static str],
    ) -> Self {
        let slices = Slices::for_plan(plan);
        let mut metrics = Metrics {
            now: SimTime(0),
            slices,
            lanes,
            routine_reasons: Vec::new(),
            messages: Messages::new(Causes::new(plan, slices.width_ns()), window, slices),
            deciding: None,
            committing: vec![VecDeque::new(); plan.nodes.len()],
            gauges: ByName::default(),
            settings: ByName::default(),
            memory_per_record: None,
        };
        if plan.profile.disk_capacity_bytes > 0 {
            metrics.declare(DISK_SPACE, plan.profile.disk_capacity_bytes);
        }
        instrument.begin(&mut metrics);
        Self { instrument, metrics }
    }

    /// Reads one event, and returns the messages that are no longer in flight because of it. If the event offers a
    /// message, the workload meant to send that at `intended_at`.
    pub fn event(
        &mut self,
        now: SimTime,
        event: &Event<'_>,
        intended_at: SimTime,
    ) -> impl Iterator<Item = Settled> {
        let metrics = &mut self.metrics;
        metrics.now = now;
        record_common_event(metrics, now, event, intended_at);
        self.instrument.event(event, metrics);
        std::iter::from_fn(|| metrics.messages.settled.pop())
    }

    /// See [`Instrument::observation`].
    pub fn observe(&mut self, now: SimTime, node: NodeId, value: &dyn std::any::Any) {
        self.metrics_at(now);
        self.instrument.observation(node, value, &mut self.metrics);
    }

    /// The number of offered messages that have not settled.
    pub fn backlog(&self) -> u64 {
        self.metrics.messages.backlog.unsettled()
    }

    /// Counts the messages that were refused or lost, and have not been delivered since.
    pub fn count_failed(&self, offered_before: SimTime, only_refusals: bool) -> u64 {
        let journeys = self.metrics.messages.undelivered.values();
        let old = journeys.filter(|journey| journey.trail.offered_at < offered_before);
        let kinds = old.filter_map(|journey| Some(journey.setback.as_ref()?.failure.kind));
        kinds.filter(|kind| !only_refusals || *kind == FailureKind::Refused).count() as u64
    }

    /// The metrics, for a report between two events.
    pub const fn metrics_at(&mut self, now: SimTime) -> &mut Metrics {
        self.metrics.now = now;
        self.metrics.causes().now = now;
        &mut self.metrics
    }

    pub const fn spans(&self) -> &FaultSpans {
        &self.metrics.messages.effects.causes.spans
    }

    pub const fn outages(&mut self) -> (&mut Outages, &Causes) {
        let effects = &mut self.metrics.messages.effects;
        (&mut effects.outages, &effects.causes)
    }

    /// When a message was offered, unless it has settled.
    pub fn in_flight_since(&self, message: MessageId) -> Option<SimTime> {
        let journey = self.metrics.messages.undelivered.get(message)?;
        journey.counted_until.is_none().then_some(journey.trail.offered_at)
    }

    /// Records the space that a node's files occupy.
    pub fn set_disk_space(&mut self, node: NodeId, bytes: u64) {
        self.metrics.set(DISK_SPACE, node, bytes);
    }

    /// Adds the metrics to an outcome. `idle_faults` began but had no effect. `footprint` measures the stores,
    /// given the bytes of memory per record and the gauges.
    pub fn finish(
        mut self,
        outcome: &mut Outcome,
        idle_faults: &SortedSet<FaultId>,
        footprint: impl FnOnce(u64, &ByName<Figure>) -> Figure,
    ) -> Vec<UnseenRecovery> {
        let Metrics { slices, mut messages, gauges, settings, memory_per_record, .. } = self.metrics;
        outcome.measurements.stages = messages.stages.totals();
        outcome.periods.messages = messages.series.take_samples();
        let mut common = ByName::from_iter(messages.figures(outcome.covered));
        // Do not overwrite a third-party protection's metric with the same id.
        common.retain(|id, _| !outcome.figures.contains_key(id));
        gauge::add_figures(gauges, &mut common);
        // A width of 0 means that the protection has not chosen one for time series of its own.
        if outcome.slice_ns == 0 {
            outcome.slice_ns = slices.width_ns();
        } else if outcome.slice_ns != slices.width_ns() {
            remove_time_series(&mut common);
        }
        let figures = &mut outcome.figures;
        figures.extend(common);
        if let Some(memory_per_record) = memory_per_record {
            figures.insert(FOOTPRINT, footprint(memory_per_record, figures));
        }
        self.instrument.finish(figures);
        if let Some(groups) = messages.groups.take() {
            outcome.measurements.network = groups.finish(&messages.effects.causes.plan, figures);
        }
        let unseen = messages.effects.finish(idle_faults, outcome);
        // These are the limits that differ from production.
        outcome.figures.extend(settings);
        unseen
    }
}

/// Records what an event means for the metrics of any protection.
fn record_common_event(metrics: &mut Metrics, now: SimTime, event: &Event<'_>, intended_at: SimTime) {
    metrics.causes().event(now, event);
    follow_stages(metrics, now, event);
    if let Event::FrameSent { from, to, .. } = *event
        && metrics.messages.is_measured(now)
        && let Some(groups) = &mut metrics.messages.groups
    {
        groups.count_frame(from, to);
    }
    match *event {
        Event::Intended { message, node, to, lane } => {
            let class = class_of(lane, metrics.lanes);
            metrics.messages.offer(message, Trail::new(intended_at, node, to, lane), class)
        }
        Event::FrameSent { message: Some(message), from, to, channel, .. } => {
            if let Some((journey, _)) = metrics.messages.journey(message) {
                journey.trail.send(now, from, to, channel);
            }
            let effects = &mut metrics.messages.effects;
            if let Some(stalled_links) = &mut effects.stalled_links {
                stalled_links.count_frame((from, to), channel, &effects.causes);
            }
        }
        Event::FrameDelivered { message: Some(message), to, .. } => {
            if let Some((journey, _)) = metrics.messages.journey(message) {
                journey.trail.arrive(now, to);
            }
        }
        Event::NotSent { message, cause, .. } | Event::FrameLost { message: Some(message), cause, .. } => {
            // A loss on the way to a relay has been traced already.
            let (node, _) = event.place();
            metrics.trace(message, |causes, trail| {
                causes.loss(trail.lane, cause, node.unwrap_or(trail.sender), trail.receiver)
            });
            metrics.messages.fail(now, message, Failure::of_loss(cause));
        }
        Event::Died { node, .. } => {
            // A crash resets the node's reading of every gauge.
            for readings in metrics.gauges.values_mut() {
                readings.update(now, node, |_| 0);
            }
            if let Some(log) = &mut metrics.messages.log {
                log.reset_gauges(now, node);
            }
        }
        _ => {}
    }
}

/// Records how an event moves messages from stage to stage.
fn follow_stages(metrics: &mut Metrics, now: SimTime, event: &Event<'_>) {
    match *event {
        Event::FrameSent { frame, message: Some(message), copy, from, to, .. } if copy != REPLAYED => {
            metrics.follow(message, Move::Sent(frame, (from, to)));
        }
        Event::FrameDelivered { frame, message: Some(message), to, .. } => {
            metrics.follow(message, Move::Arrived(frame, to));
        }
        Event::FrameLost { frame, message: Some(message), .. } => metrics.follow(message, Move::Lost(frame)),
        Event::NotSent { message, .. } => metrics.follow(message, Move::Dropped),
        Event::Commit { node, event: CommitEvent::Step { step: Step::Gathering, batch, .. }, .. } => {
            if let Some((_, message)) = metrics.deciding.take().filter(|(at, _)| *at == now) {
                metrics.committing[node.index()].push_back((batch, message));
                metrics.follow(message, Move::JoinedBatch(node));
            }
        }
        Event::Commit { node, event: CommitEvent::BatchDurable { batch }, .. } => {
            end_batches(metrics, node, Some(batch));
        }
        // A failure also undoes the next batch.
        Event::Commit { node, event: CommitEvent::BatchFailed { .. }, .. } => {
            end_batches(metrics, node, None)
        }
        Event::DiskAnswered { node, .. } => metrics.messages.busy.add_disk_calls(now, node, -1),
        Event::Died { node, .. } => {
            metrics.messages.busy.crash(now, node);
            end_batches(metrics, node, None);
        }
        _ => {}
    }
}

/// Ends the batches of a node up to `last`, or all of them.
fn end_batches(metrics: &mut Metrics, node: NodeId, last: Option<BatchNumber>) {
    let has_ended = |(batch, _): &mut (BatchNumber, MessageId)| last.is_none_or(|last| *batch <= last);
    while let Some((_, message)) = metrics.committing[node.index()].pop_front_if(has_ended) {
        metrics.follow(message, Move::LeftBatch(node));
    }
}

/// Removes the common time series. An outcome has one slice width, so they cannot be kept if a protection
/// sets another.
fn remove_time_series(figures: &mut ByName<Figure>) {
    figures.retain(|_, figure| !matches!(figure.shape, Shape::Rates(_) | Shape::Longest(_)));
    for figure in figures.values_mut() {
        if let Shape::Limit { over_time, .. } = &mut figure.shape {
            over_time.clear();
        }
    }
}
