//! Metrics common to all protections: throughput, latency over time, backlog, refusals, gauges, store footprint and changed limits.
//!
//! A protection's [`Instrument`] translates its events into calls on [`Metrics`]. The results are added to
//! [`Outcome::figures`](crate::outcome::Outcome::figures). Measuring records no events, so it does not affect
//! fingerprints.
//!
//! The measurement window is the time after the warm-up of steady traffic. Without steady traffic, it lasts
//! from the first message to the last.

mod backlog;
#[doc(hidden)]
pub mod capacity;
#[doc(hidden)]
pub mod effects;
mod flows;
#[doc(hidden)]
pub mod gauge;
mod groups;
#[doc(hidden)]
pub mod journey;
#[doc(hidden)]
pub mod leases;
mod messages;
mod meter;
mod percentiles;
#[doc(hidden)]
pub mod readings;
#[doc(hidden)]
pub mod record;
mod samples;
mod series;
#[doc(hidden)]
pub mod slices;
#[doc(hidden)]
pub mod stages;
#[doc(hidden)]
pub mod stored;
#[doc(hidden)]
pub mod token_bucket;

pub(crate) use crate::ledger::causes::FULL_DISK;
#[doc(hidden)]
pub use crate::ledger::spans::Attack;
#[doc(hidden)]
pub use crate::ledger::spans::Site;
pub(crate) use crate::ledger::totals::DISK_OPERATIONS;
pub(crate) use crate::outcome::account::FailureKind;
use crate::outcome::measurements::{Estimate, Measurements, StageTimes};
pub(crate) use capacity::RECOVERY;
pub(crate) use capacity::Tolerance;
pub(crate) use capacity::{CapacityMeter, LossLimit};
pub(crate) use effects::{EFFECT_PREFIX, FaultEffect, LOCKOUT, OTHER_CAUSES, Removal};
pub(crate) use effects::{UnseenRecovery, adopt_recoveries, outages, plan_without};
pub use gauge::Gauge;
#[doc(hidden)]
pub use journey::Failure;
#[doc(hidden)]
pub use journey::Keeper;
#[doc(hidden)]
pub use journey::WITHHELD;
pub(crate) use messages::Settled;
pub(crate) use meter::{DISK_SPACE, Meter};
#[doc(hidden)]
pub use readings::Readings;
pub(crate) use readings::{Counts, Floods, Footprint, KindEffect, Throughput};
pub(crate) use record::MessageLog;
pub(crate) use slices::MAX_SLICES;
pub(crate) use stages::busy::BusyTimes;
#[doc(hidden)]
pub use stages::progress::Move;

use crate::figures::{ByName, Cell, Figure, LimitUse, Shape};
use crate::ledger::causes::{Causes, Trail};
use crate::ledger::event::Event;
use crate::ledger::loss::LossCause;
use crate::ledger::spans::PeriodId;
use crate::plan::Key;
use crate::units::{MessageId, NodeId, SimTime};
use gauge::GaugeLog;
use groundhog_engine::host::observe::BatchNumber;
use messages::Messages;
use slices::Slices;
use std::collections::VecDeque;

/// Counts for the measurement window. `offered` messages were due in it; of those, `delivered` arrived at any time and
/// `refused` were refused and never arrived. `completed` counts deliveries inside the window, and `window-us` is its length.
pub const THROUGHPUT: &str = "throughput";
/// Counts of the messages in flight `at-start` and `at-end` of the window.
pub const BACKLOG: &str = "backlog";
/// A table with one cell: the maximum number of messages in flight.
pub const PEAK_BACKLOG: &str = "peak-backlog";
/// A table with one cell: the most messages that counted against the `max_backlog` of a device of receipts.
pub const DEVICE_BACKLOG: &str = "device-backlog";
/// Counts of the window's refused messages, by reason.
pub const REFUSED_MESSAGES: &str = "refused-messages";
/// Latency of the window's delivered messages. Only runs with `[traffic]` have it.
pub const STEADY_LATENCY: &str = "steady-latency";
/// Counts of the window's messages, by the name of their flow. Only runs with `traffic.flows` have it.
pub const FLOW_OFFERED: &str = "flow-offered";
/// Likewise, those that arrived at any time.
pub const FLOW_DELIVERED: &str = "flow-delivered";
/// Likewise, their latency.
pub const FLOW_LATENCY: &str = "flow-latency";
/// Time series of the messages `offered` and first `delivered`. Those that never arrived are counted at the time of their
/// offer, as `refused`, `lost`, `in flight at the end` or `unsent`.
pub const THROUGHPUT_OVER_TIME: &str = "throughput-over-time";
/// Time series of the `mean` and `maximum` latency, at the time of delivery, and of `p50`, `p90` and `p99`. A percentile
/// covers as many consecutive slices as it needs to have ten samples above it, and each of them holds its value. It is 0 where
/// that would take more than 24 slices.
pub const LATENCY_OVER_TIME: &str = "latency-over-time";
/// The kind of a [`FaultEffect`] that is a flood from new accounts.
pub const FLOOD: &str = "flood";
/// The kind of a [`FaultEffect`] in which a node's full custody refuses mail.
pub const CUSTODY_STALL: &str = "custody-stall";
/// The kind of a [`FaultEffect`] in which a node's application takes no mail, or takes it late.
pub const MAIL_TAKING: &str = "mail-taking";
/// The reason of a message whose batch failed because the store had used up its budget.
pub const OVER_BUDGET: &str = "over-budget";
/// The reason of mail that would still be in its inbox without the mail of other senders. The absence of its receiver
/// is then not the cause.
#[doc(hidden)]
pub const EVICTED_BY_OTHER_SENDER: &str = "evicted-by-other-sender";
/// The class of held mail, whose latency includes the time spent at carriers.
pub const MAIL_CLASS: &str = "mail";
/// The highest backlog in each slice. It has the shape of a rate, but is a level.
pub const BACKLOG_OVER_TIME: &str = "backlog-over-time";
/// For each gauge that is [sampled](Metrics::sample), by its id, the highest sample in each slice in the gauge's unit.
pub const GAUGE_SAMPLES: &str = "gauge-samples";
/// A table with one row: the peak size of the fullest store.
pub const FOOTPRINT: &str = "footprint";
/// The unit of a metric that reports a limit that differs from production. The metric's id is the scenario
/// key. It has one row for each value, whose cell holds that value and the production value.
pub const SETTING: &str = "setting";

/// Reads a protection's events and reports what they mean for the common metrics.
pub trait Instrument: Send {
    /// Called before the first event, to declare gauges and limits.
    fn begin(&mut self, _metrics: &mut Metrics) {}

    /// Called for every event. Messages that are offered, not sent or lost on a link are already accounted for.
    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics);

    /// Called for a value that `node` shows without recording an event.
    #[doc(hidden)]
    fn observation(&mut self, _node: NodeId, _value: &dyn std::any::Any, _metrics: &mut Metrics) {}

    /// Adds the instrument's own metrics at the end of the run.
    fn finish(&mut self, _figures: &mut ByName<Figure>) {}
}

/// An observation: a fault has dropped the answer to a message, such as its receipt.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub struct LostAnswer {
    pub message: MessageId,
    pub fault: PeriodId,
}

/// Collects the metrics of one run.
pub struct Metrics {
    now: SimTime,
    slices: Slices,
    pub(crate) lanes: &'static [&'static str],
    #[doc(hidden)]
    pub messages: Messages,
    /// The reasons for which a program refuses a copy in the normal course of a delivery.
    #[doc(hidden)]
    pub routine_reasons: Vec<&'static str>,
    /// The message that a node has begun to decide last, and when.
    deciding: Option<(SimTime, MessageId)>,
    /// By node, the messages that wait for a batch, oldest first.
    committing: Vec<VecDeque<(BatchNumber, MessageId)>>,
    gauges: ByName<GaugeLog>,
    /// A [`SETTING`] metric for each limit that differs from production.
    settings: ByName<Figure>,
    /// Set if the instrument has requested the [`FOOTPRINT`].
    memory_per_record: Option<u64>,
}

impl Metrics {
    /// The time of the current event.
    pub const fn now(&self) -> SimTime {
        self.now
    }

    /// Records a delivery. Returns the latency in nanoseconds if it is the message's first.
    pub fn delivered(&mut self, message: MessageId) -> Option<u64> {
        self.messages.deliver(self.now, message, None, self.lanes)
    }

    /// Declares a class of messages, a kind of traffic with its own time series. Time series list the classes
    /// in this order.
    pub fn declare_class(&mut self, class: &'static str) {
        self.messages.series.declare_class(class);
    }

    /// Like [`delivered`](Self::delivered), and also counts the message in the time series of its class.
    pub fn delivered_in_class(&mut self, message: MessageId, class: &'static str) -> Option<u64> {
        self.messages.deliver(self.now, message, Some(class), self.lanes)
    }

    /// Records a refusal, with a reason in kebab case. A later delivery overrides it.
    pub fn refused(&mut self, message: MessageId, reason: &'static str) {
        let is_routine = self.routine_reasons.contains(&reason);
        self.fail(message, Failure { is_routine, ..Failure::refusal(LossCause::REFUSED, reason) });
    }

    /// Records that a message was lost without being refused. A later delivery overrides it.
    pub fn lost(&mut self, message: MessageId) {
        self.fail(message, Failure::of_loss(LossCause::new(0, 0, "lost")));
    }

    #[doc(hidden)]
    pub fn fail(&mut self, message: MessageId, failure: Failure) {
        self.follow(message, Move::Dropped);
        self.messages.fail(self.now, message, failure);
    }

    #[doc(hidden)]
    pub fn follow(&mut self, message: MessageId, step: Move) {
        self.messages.follow(self.now, message, step);
    }

    /// Records that a node is deciding a message. If a change joins a batch at this instant, the message waits for it.
    #[doc(hidden)]
    pub const fn decides(&mut self, message: MessageId) {
        self.deciding = Some((self.now, message));
    }

    #[doc(hidden)]
    pub const fn causes(&mut self) -> &mut Causes {
        &mut self.messages.effects.causes
    }

    /// Names the fault behind the next refusal or loss of a message, unless one has been named already.
    #[doc(hidden)]
    pub fn trace(&mut self, message: MessageId, find: impl FnOnce(&Causes, &Trail) -> Option<PeriodId>) {
        if let Some((journey, causes)) = self.messages.journey(message)
            && journey.traced.is_none()
        {
            journey.traced = find(causes, &journey.trail);
        }
    }

    /// Records that a message goes to carriers, because its receiver is absent.
    #[doc(hidden)]
    pub fn became_mail(&mut self, message: MessageId) {
        self.follow(message, Move::BecameMail);
        if let Some((journey, causes)) = self.messages.journey(message) {
            journey.trail.is_mail = true;
            journey.diverted_by = journey.diverted_by.or_else(|| causes.absence(journey.trail.receiver));
            if let Some(record) = self.messages.record(message) {
                record.class = MAIL_CLASS;
            }
        }
    }

    /// Records who has a mail now.
    #[doc(hidden)]
    pub fn hand_mail_to(&mut self, message: MessageId, keeper: Keeper) {
        let Some((journey, _)) = self.messages.journey(message) else { return };
        // Carriers may be given another copy of a mail that its receiver has admitted.
        if journey.keeper != Some(Keeper::Receiver) {
            journey.keeper = Some(keeper);
        }
        if keeper == Keeper::Receiver {
            self.messages.account.admitted_mail += 1;
            self.messages.settle(self.now, Settled { message, is_delivered: true });
        }
    }

    /// Records that no carrier has a mail any more. The application may still take one that was admitted.
    #[doc(hidden)]
    pub fn lose_mail(&mut self, message: MessageId, failure: Failure) {
        if let Some((journey, _)) = self.messages.journey(message)
            && journey.keeper.take() == Some(Keeper::Receiver)
        {
            // The admission has overcome every earlier failure.
            journey.setback = None;
        }
        self.fail(message, failure);
    }

    /// Like [`fail`](Self::fail), for a copy that `node` has refused.
    #[doc(hidden)]
    pub fn fail_at(&mut self, node: NodeId, message: MessageId, failure: Failure) {
        match self.messages.journey(message) {
            Some((journey, _)) if journey.survives_refusal_by(node) => {
                journey.traced = None;
                self.messages.settle(self.now, Settled { message, is_delivered: false });
            }
            _ => self.fail(message, failure),
        }
    }

    /// Records that a fault has dropped the answer to a message.
    pub(crate) fn lose_answer(&mut self, LostAnswer { message, fault }: LostAnswer) {
        self.messages.effects.lose_answer(message, fault);
    }

    /// The fault that has last dropped an answer to a message.
    pub(crate) fn answer_lost_by(&self, message: MessageId) -> Option<PeriodId> {
        self.messages.effects.lost_answers.get(&message).copied()
    }

    /// The fault that has made an undelivered message fail.
    #[doc(hidden)]
    pub fn failed_by(&mut self, message: MessageId) -> Option<PeriodId> {
        let (journey, _) = self.messages.journey(message)?;
        journey.failed_by()
    }

    #[doc(hidden)]
    pub fn is_undelivered(&self, message: MessageId) -> bool {
        self.messages.undelivered.contains_key(message)
    }

    /// Records that a delivered message is acted on again, if `find` names a fault for that.
    #[doc(hidden)]
    pub fn duplicated(&mut self, message: MessageId, find: impl FnOnce(&Causes) -> Option<PeriodId>) {
        if let Some(fault) = find(self.causes()) {
            self.messages.effects.duplicate(fault);
            if let Some(record) = self.messages.record(message) {
                record.duplicated_by.push(fault);
            }
        }
    }

    /// Declares a gauge and the limit that applies to each node.
    pub fn declare(&mut self, gauge: Gauge, limit: u64) {
        self.gauges.insert(gauge.id, GaugeLog::new(gauge, limit, self.slices));
    }

    /// Sets a node's reading of a gauge, if that was declared. A crash resets it to zero.
    pub fn set(&mut self, gauge: Gauge, node: NodeId, value: u64) {
        self.update(gauge, node, |_| value);
    }

    /// Like [`set`](Self::set), but computes the reading from the previous one.
    pub fn update(&mut self, gauge: Gauge, node: NodeId, change: impl FnOnce(u64) -> u64) {
        if let Some(readings) = self.gauges.get_mut(gauge.id) {
            let value = readings.update(self.now, node, change);
            self.record_reading(gauge, Some(node), value);
        }
    }

    /// Records a gauge's value at this instant only, for a quantity whose decreases are not observed. Charts show samples as
    /// dots. Do not mix this with [`set`](Self::set) on one gauge.
    pub fn sample(&mut self, gauge: Gauge, value: u64) {
        self.sample_on(gauge, None, value);
    }

    /// Like [`sample`](Self::sample), with the node under which a trace shows it.
    #[doc(hidden)]
    pub fn sample_on(&mut self, gauge: Gauge, node: Option<NodeId>, value: u64) {
        if let Some(readings) = self.gauges.get_mut(gauge.id) {
            readings.sample(self.now, value);
            self.record_reading(gauge, node, value);
        }
    }

    /// Keeps a reading for the trace and for the table of groups, if the run has them.
    #[doc(hidden)]
    pub fn record_reading(&mut self, gauge: Gauge, node: Option<NodeId>, value: u64) {
        if let Some((groups, node)) = self.messages.groups.as_mut().zip(node) {
            groups.read_gauge(gauge.id, node, value);
        }
        if let Some(log) = &mut self.messages.log {
            log.record_gauge(self.now, gauge, node, value);
        }
    }

    /// Declares the value of a limit whose default is the production value. Reports name it if the two differ.
    pub fn limit(&mut self, key: &Key, value: u64) {
        self.limit_against(key, value, key.default.unsigned_abs());
    }

    /// Like [`limit`](Self::limit), for a key whose default is not the production value.
    pub fn limit_against(&mut self, key: &Key, value: u64, production: u64) {
        if value != production {
            let rows = [(value, vec![Cell::Limit(LimitUse { most: value, limit: production })])].into();
            let table = Shape::Table { columns: &["production"], rows };
            self.settings.insert(key.path, Figure::new(key.path, SETTING, table));
        }
    }

    /// Requests the [`FOOTPRINT`] of the record store, given an upper bound on the bytes of memory per record.
    pub fn measure_store(&mut self, memory_per_record: u64) {
        self.memory_per_record = Some(memory_per_record);
    }
}

/// A table with one row, whose cells keep their maximum when seeds are combined.
#[doc(hidden)]
pub fn row_of_maxima(columns: &'static [&'static str], values: &[u64]) -> Shape {
    let cells = values.iter().copied().map(Cell::maximum);
    Shape::Table { columns, rows: [(0, cells.collect())].into() }
}
