//! Follows each message of the workload from its offer to its delivery, to measure throughput, backlog and
//! latency.
//!
//! A message *settles* at its first delivery, refusal or loss, or as mail when its receiver admits it. It is followed
//! until it is delivered, because a retry may still do that.

use super::backlog::Backlog;
use super::effects::FaultEffects;
use super::flows::FlowMeter;
use super::groups::GroupMeter;
use super::journey::{Failure, Journey, Setback};
use super::record::{MessageLog, MessageRecord};
use super::series::MessageSeries;
use super::slices::Slices;
use super::stages::groups::Groups;
use super::{BusyTimes, Move, REFUSED_MESSAGES, STEADY_LATENCY, THROUGHPUT, Throughput};
use crate::figures::{Figure, Shape};
use crate::latency::Latency;
use crate::ledger::causes::{Causes, Trail};
use crate::ledger::paged_map::PagedMap;
use crate::ledger::spans::PeriodId;
use crate::outcome::Outcome;
use crate::outcome::account::{FailureKind, Loss, MessageAccount, Offer, Period};
use crate::units::{Lane, MessageId, SimTime};
use rustc_hash::FxHashSet;
use std::collections::BTreeMap;
use std::ops::Range;

/// A message that has just settled.
#[derive(Clone, Copy)]
pub struct Settled {
    pub message: MessageId,
    pub is_delivered: bool,
}

/// `lanes` names the class of each lane.
pub(super) fn class_of(lane: Lane, lanes: &[&'static str]) -> &'static str {
    lanes.get(usize::from(lane.0)).unwrap_or(&"traffic")
}

pub struct Messages {
    /// Without a window, every message is measured.
    window: Option<Range<SimTime>>,
    /// From the first offer to the last offer, delivery or failure. It replaces a missing window in the
    /// throughput metric.
    activity: Option<Range<SimTime>>,
    pub(super) undelivered: PagedMap<MessageId, Journey>,
    pub log: Option<MessageLog>,
    /// Messages are known to be undelivered only at the end of the run.
    pub account: MessageAccount,
    /// The faults that the messages of the window have met.
    pub met_in_window: FxHashSet<PeriodId>,
    /// The number of messages delivered in the window, whenever they were offered.
    completed: u64,
    /// The latency of the messages offered in the window, by class. Recorded only if there is a window.
    latency: BTreeMap<&'static str, Latency>,
    flows: FlowMeter,
    pub(super) groups: Option<GroupMeter>,
    pub busy: BusyTimes,
    /// The stages of the messages offered in the window.
    pub(super) stages: Groups,
    pub(super) backlog: Backlog,
    /// Throughput and latency over time.
    pub(super) series: MessageSeries,
    pub(super) effects: FaultEffects,
    /// Messages that the current event has settled.
    pub settled: Vec<Settled>,
}

impl Messages {
    pub(super) fn new(causes: Causes, window: Option<Range<SimTime>>, slices: Slices) -> Self {
        Self {
            backlog: Backlog::new(window.clone(), slices),
            window,
            activity: None,
            undelivered: PagedMap::default(),
            log: None,
            account: MessageAccount::default(),
            met_in_window: FxHashSet::default(),
            completed: 0,
            latency: BTreeMap::new(),
            flows: FlowMeter::new(&causes.plan),
            groups: GroupMeter::new(&causes.plan),
            busy: BusyTimes::new(causes.plan.nodes.len()),
            stages: Groups::default(),
            series: MessageSeries::new(slices),
            effects: FaultEffects::new(causes),
            settled: Vec::new(),
        }
    }

    pub(super) fn is_measured(&self, at: SimTime) -> bool {
        self.period_at(at) == Period::Measured
    }

    fn period_at(&self, at: SimTime) -> Period {
        match &self.window {
            Some(window) if at < window.start => Period::WarmUp,
            Some(window) if at >= window.end => Period::AfterTraffic,
            _ => Period::Measured,
        }
    }

    fn record_activity(&mut self, now: SimTime) {
        let activity = self.activity.get_or_insert(now..now);
        *activity = activity.start.min(now)..activity.end.max(now);
    }

    pub fn offer(&mut self, message: MessageId, trail: Trail, class: &'static str) {
        let Trail { offered_at, sender: from, receiver: to, .. } = trail;
        let is_measured = self.is_measured(offered_at);
        let flow = self.flows.flow_of(message).map(|flow| {
            flow.offered += u64::from(is_measured);
            flow.name
        });
        if let Some(log) = &mut self.log {
            let via = log.relay_of(message, &self.effects.causes.plan);
            let record = MessageRecord { message, from, to, class, offered_at, ..MessageRecord::default() };
            *log.records.get_or_default(message) =
                MessageRecord { offered_class: class, flow, via, ..record };
        }
        self.undelivered.remove(message);
        self.undelivered.get_or_insert_with(message, || Journey::new(trail));
        self.series.offer(offered_at);
        *self.account.offered.entry(Offer { period: self.period_at(offered_at), class }).or_default() += 1;
        self.record_activity(offered_at);
        let now = self.effects.causes.now;
        self.backlog.add(now);
        if offered_at < now {
            self.effects.causes.record_late_handover(from, offered_at);
            self.backlog.add_past_wait(offered_at..now);
            self.record_activity(now);
        }
    }

    pub fn record(&mut self, message: MessageId) -> Option<&mut MessageRecord> {
        self.log.as_mut()?.records.get_mut(message)
    }

    /// The journey of a message, unless it has been delivered.
    pub(super) fn journey(&mut self, message: MessageId) -> Option<(&mut Journey, &Causes)> {
        Some((self.undelivered.get_mut(message)?, &self.effects.causes))
    }

    /// Records a step of any copy. Call it before the step changes the message's journey.
    pub fn follow(&mut self, now: SimTime, message: MessageId, step: Move) {
        let Some(journey) = self.undelivered.get_mut(message) else { return };
        let mut progress = journey.progress.take().unwrap_or_else(|| Box::new(journey.resumed_progress()));
        progress.follow(now, step, &self.busy);
        if matches!(step, Move::Dropped | Move::Lost(_))
            && let Some(record) = self.log.as_mut().and_then(|log| log.records.get_mut(message))
        {
            record.stages = progress.times_at(now, &self.busy);
        }
        if !progress.has_failed() {
            journey.progress = Some(progress);
        }
    }

    /// Records that a copy was refused or lost.
    pub fn fail(&mut self, now: SimTime, message: MessageId, failure: Failure) {
        let Some(journey) = self.undelivered.get_mut(message) else { return };
        self.effects.fail(message, journey, failure);
        self.settle(now, Settled { message, is_delivered: false });
    }

    /// Records that a message stays undelivered, although nothing of it is in flight now.
    pub fn settle(&mut self, now: SimTime, settled: Settled) {
        let Some(journey) = self.undelivered.get_mut(settled.message) else { return };
        if let Some(counted_until) = &mut journey.counted_until {
            *counted_until = self.backlog.extend(*counted_until, now);
        } else {
            journey.counted_until = Some(self.backlog.settle(now));
            self.record_activity(now);
            self.settled.push(settled);
        }
    }

    /// Counts an act on a message that was delivered before.
    pub fn act_again(&mut self, message: MessageId) {
        self.account.duplicates += 1;
        if let Some(record) = self.record(message) {
            record.times_acted += 1;
        }
    }

    /// Records a delivery. Returns the latency in nanoseconds if it is the message's first.
    pub fn deliver(
        &mut self,
        now: SimTime,
        message: MessageId,
        class: Option<&'static str>,
        lanes: &[&'static str],
    ) -> Option<u64> {
        let Some(journey) = self.undelivered.remove(message) else {
            self.act_again(message);
            return None;
        };
        self.record_activity(now);
        if let Some(counted_until) = journey.counted_until {
            self.backlog.extend(counted_until, now);
        } else {
            self.backlog.remove(now);
            self.settled.push(Settled { message, is_delivered: true });
        }
        let trail = &journey.trail;
        let latency_ns = now.0 - trail.offered_at.0;
        self.series.deliver(now, latency_ns, class);
        let (fault, met) = self.effects.deliver(message, &journey);
        let completed = u64::from(self.is_measured(now));
        self.completed += completed;
        let is_measured = self.is_measured(trail.offered_at);
        let offered_class = class_of(trail.lane, lanes);
        if let Some(groups) = &mut self.groups {
            groups.group_of(trail.receiver).received += completed;
        }
        let stages = journey.stages_at(now, &self.busy);
        if is_measured {
            self.stages.add(class.unwrap_or(offered_class), stages);
        }
        if self.window.is_some() && is_measured {
            // Record the latency both from the offer and from the first frame that was sent.
            let sent_at = trail.hops.first().map_or(trail.offered_at, |hop| hop.sent_at);
            self.latency
                .entry(class.unwrap_or(offered_class))
                .or_default()
                .record(latency_ns, now.0 - sent_at.0);
            if let Some(flow) = self.flows.flow_of(message) {
                flow.latency.record(latency_ns, now.0 - sent_at.0);
            }
            self.met_in_window.extend(&met);
        }
        if let Some(record) = self.record(message) {
            let class = class.unwrap_or(record.class);
            let times_acted = record.times_acted + 1;
            *record = MessageRecord {
                class,
                ended_at: now,
                fault,
                met,
                times_acted,
                stages,
                ..std::mem::take(record)
            };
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
        let mut journey = Journey::new(Trail::new(offered_at, from, to, Lane(0)));
        journey.fail(failure, None, &self.effects.causes);
        let now = self.effects.causes.now;
        self.backlog.add(now);
        journey.counted_until = Some(self.backlog.settle(now));
        self.undelivered.get_or_insert_with(message, || journey);
    }

    /// Counts the messages that are undelivered at the end of the run. `lanes` names the class of each lane.
    pub fn conclude(&mut self, outcome: &mut Outcome, lanes: &[&'static str]) {
        let undelivered = std::mem::take(&mut self.undelivered);
        let mut losses = BTreeMap::new();
        for (message, journey @ Journey { trail, .. }) in undelivered.iter() {
            let mut setback = journey.conclusion(&self.effects.causes);
            setback.met.extend(setback.fault);
            self.effects.never_delivered(message, trail, &setback);
            let Setback { failure, fault, at: failed_at, latest_at: ended_at, latest_failure, met } = setback;
            if failure.kind == FailureKind::Waiting
                && let Some(counted_until) = journey.counted_until
            {
                self.backlog.extend_to_end(counted_until);
            }
            self.series.never_delivered(trail.offered_at, failure.kind);
            *losses.entry(failure.loss).or_default() += 1;
            let loss = Loss {
                period: self.period_at(trail.offered_at),
                class: class_of(trail.lane, lanes),
                is_mail: trail.is_mail,
                outcome: failure.kind,
                reason: failure.reason,
                cause: failure.loss,
                fault: fault.map(|fault| self.effects.causes.spans.get(fault).kind),
            };
            *self.account.undelivered.entry(loss).or_default() += 1;
            if self.is_measured(trail.offered_at) {
                self.met_in_window.extend(&met);
                if let Some(flow) = self.flows.flow_of(message) {
                    flow.undelivered += 1;
                }
            }
            if let Some(record) = self.log.as_mut().and_then(|log| log.records.get_mut(message)) {
                if failure.kind == FailureKind::Waiting {
                    record.stages = journey.stages_at(self.effects.causes.now, &self.busy);
                }
                let last_reason = (latest_failure.reason != failure.reason).then_some(latest_failure.reason);
                let failure = Some(Box::new(*failure));
                let was_retried = ended_at > failed_at;
                *record = MessageRecord {
                    ended_at,
                    was_retried,
                    failure,
                    last_reason,
                    fault,
                    met,
                    ..std::mem::take(record)
                };
            }
        }
        outcome.account.clone_from(&self.account);
        // The event reader of a third-party protection may have counted its messages itself.
        if outcome.intended == 0 {
            outcome.intended = self.account.offered();
            outcome.dispatched = outcome.intended - undelivered.len() as u64;
            outcome.losses = losses;
        }
        if let Some(log) = &mut self.log {
            for (message, fault) in &self.effects.lost_answers {
                if let Some(record) = log.records.get_mut(*message) {
                    record.met.push(*fault);
                }
            }
            let Causes { spans, now, .. } = &self.effects.causes;
            log.faults = spans.iter().map(|(_, period)| (period.kind, period.span(*now))).collect();
            log.usual_latency_ns = self.effects.causes.usual_latency_ns();
        }
    }

    /// The length of the measured time. `run_end` is inside the window if the run was stopped early.
    fn window_us(&self, run_end: SimTime) -> u64 {
        let Some(window) = self.window.as_ref().or(self.activity.as_ref()) else { return 0 };
        window.end.min(run_end).as_us().saturating_sub(window.start.as_us())
    }

    /// The metrics of a run that ended at `end`.
    pub fn figures(&mut self, end: SimTime) -> Vec<(&'static str, Figure)> {
        let undelivered = self.account.share_in(Period::Measured, |_| true);
        let refused = self.account.by_reason(|loss| loss.period == Period::Measured && loss.is_refusal());
        let throughput = Throughput {
            offered: undelivered.offered,
            delivered: undelivered.offered - undelivered.messages,
            refused: refused.values().sum(),
            completed: self.completed,
            window_us: self.window_us(end),
        };
        let [backlog, peak_backlog, backlog_over_time] = self.backlog.figures(end);
        let mut figures = vec![
            (THROUGHPUT, throughput.figure()),
            backlog,
            peak_backlog,
            (
                REFUSED_MESSAGES,
                Figure::new("Refused messages, by reason", "messages", Shape::Counts(refused)),
            ),
        ];
        if self.window.is_some() {
            let latency = Shape::Latency(std::mem::take(&mut self.latency).into_iter().collect());
            figures.push((STEADY_LATENCY, Figure::new("Latency after the warm-up", "messages", latency)));
        }
        figures.extend(self.flows.figures());
        figures.push(backlog_over_time);
        figures.extend(std::mem::take(&mut self.series).figures());
        figures
    }
}
