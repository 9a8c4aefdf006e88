//! Feeds the events of streams into the metrics that all protections share: deliveries, refusals, leases, and
//! the use of each limit.
//!
//! The gauges of the receiver's table are in `usage.rs`.

use super::NO_LATENCY;
use super::causes::Tracer;
use super::refusal::Refused;
use crate::Config;
use crate::event::Observed;
use crate::event::link::{CHUNK_AFTER_COMPLETION, LinkEvent};
use crate::event::loss;
use crate::event::transaction::{MailGone, MailStep};
use groundhog_core::figures::{ByName, Figure, Shape};
use groundhog_core::latency::Latency;
use groundhog_core::ledger::event::Event;
use groundhog_core::metrics::leases::{LEASE, Leases};
use groundhog_core::metrics::token_bucket::TokenBucket;
use groundhog_core::metrics::{
    EVICTED_BY_OTHER_SENDER, Failure, Gauge, Instrument, Keeper, MAIL_CLASS, Metrics,
};
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::NodeId;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::streams::events::{Decision, EngineEvent};
use groundhog_engine::streams::key::{Class, StreamKey};
use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};
use groundhog_engine::streams::window::VerdictKind;
use std::any::Any;

pub const SENDER_TABLE: Gauge = Gauge::new("sender-table", "sender table", "streams");
pub const CONNECTION_SLOTS: Gauge = Gauge::new("connection-slots", "connection slots", "slots");
pub const QUOTA_BURST: Gauge = Gauge::new("quota-messages", "quota burst", "messages");
pub const QUOTA_BYTES: Gauge = Gauge::new("quota-bytes", "quota byte burst", "bytes");

/// The most bytes of memory that one stream uses, as the engine's memory test enforces.
const MEMORY_PER_STREAM: u64 = 2_048;

/// Mirrors the quota of one stream, to measure how much of each burst is in use.
#[derive(Default)]
struct QuotaBuckets {
    messages: TokenBucket,
    bytes: TokenBucket,
}

pub(crate) struct StreamsInstrument {
    config: Config,
    leases: Leases<StreamKey>,
    /// The number of streams in each node's sender table. It is kept here because the table survives a crash,
    /// and a gauge's reading does not.
    sender_streams: SortedMap<NodeId, u64>,
    /// The quota use of each stream at each node.
    quotas: SortedMap<NodeId, SortedMap<StreamKey, QuotaBuckets>>,
    mail_latency: Latency,
    tracer: Tracer,
}

impl StreamsInstrument {
    pub fn new(config: Config) -> Self {
        Self {
            tracer: Tracer::new(config.clone()),
            config,
            leases: Leases::default(),
            sender_streams: SortedMap::new(),
            quotas: SortedMap::new(),
            mail_latency: Latency::default(),
        }
    }

    /// Counts deliveries, refusals, losses and connections, from events observed outside the engine.
    fn on_observed(&mut self, observed: &Observed, metrics: &mut Metrics) {
        self.tracer.observe(observed, metrics);
        match *observed {
            Observed::Arrived { message: Some(message), .. } => metrics.decides(message),
            // This message is held mail, which is dispatched with `NO_LATENCY` in place of its send times.
            Observed::Dispatched { message: Some(message), intended_ns: NO_LATENCY, .. } => {
                metrics.hand_mail_to(message, Keeper::Receiver)
            }
            Observed::Mail { message: Some(message), step: MailStep::Held { .. }, .. } => {
                metrics.hand_mail_to(message, Keeper::Carriers)
            }
            Observed::Mail { message: Some(message), step: MailStep::Taken, .. } => {
                if let Some(latency_ns) = metrics.delivered_in_class(message, MAIL_CLASS) {
                    // Mail has only one latency, which serves for both the intended and the actual send.
                    self.mail_latency.record(latency_ns, latency_ns);
                }
            }
            // The application counts any further dispatch, because its namespace may refuse that.
            Observed::Dispatched { message: Some(message), transaction, .. }
                if metrics.is_undelivered(message) =>
            {
                metrics.delivered_in_class(message, transaction.stream.class.id());
            }
            Observed::Mail { message: Some(message), step: MailStep::HoldRefused { reason }, .. } => {
                metrics.fail(message, Failure::refusal(loss::HOLD_REFUSED, reason))
            }
            // An eviction from reassembly is no error of the engine, so it has only this event.
            Observed::Unverified { message: Some(message), reason, .. } => {
                metrics.fail(message, Failure::refusal(loss::UNVERIFIED, reason))
            }
            // Another copy of the chunk has come first.
            Observed::Link {
                node,
                event: LinkEvent::Chunk { message: Some(message), outcome: CHUNK_AFTER_COMPLETION, .. },
                ..
            } => metrics.fail_at(node, message, Failure::refusal(loss::VERDICT, VerdictKind::Replay.id())),
            Observed::AdmissionAbandoned { message: Some(message), .. } => {
                metrics.fail(message, Failure::of_loss(loss::CALLER_GONE))
            }
            Observed::Link { event: LinkEvent::Dropped { message: Some(message) }, .. } => {
                metrics.fail(message, Failure::of_loss(loss::DROP_AFTER_ADMISSION))
            }
            Observed::Mail {
                message: Some(message),
                node,
                transaction,
                step: MailStep::Gone { why },
                ..
            } => {
                let cause = match why {
                    // The destination has deleted it without a dispatch or a refusal.
                    MailGone::Fetched => loss::DROP_AFTER_ADMISSION,
                    MailGone::PushedOut => loss::PUSHED_OUT,
                    MailGone::Expired => loss::MAIL_EXPIRED,
                    MailGone::LostEverywhere | MailGone::CarrierLost => loss::LOST_AT_CARRIERS,
                };
                let is_evicted_by_others = why == MailGone::PushedOut
                    && !self.tracer.has_filled_inbox(transaction.stream.origin, node);
                let reason = if is_evicted_by_others { EVICTED_BY_OTHER_SENDER } else { why.id() };
                metrics.lose_mail(message, Failure { reason, ..Failure::of_loss(cause) })
            }
            Observed::ConnectionAdmitted { node, .. } => {
                metrics.update(CONNECTION_SLOTS, node, |slots| slots + 1)
            }
            Observed::ConnectionRetired { node, .. } => {
                metrics.update(CONNECTION_SLOTS, node, |slots| slots.saturating_sub(1))
            }
            _ => {}
        }
    }

    /// Updates the gauges of leases, the sender table and quotas, from the engine's reports.
    fn on_reported(&mut self, node: NodeId, report: &EngineEvent, metrics: &mut Metrics) {
        match *report {
            EngineEvent::Transition {
                stream,
                staged,
                decision: Decision::Reserved { first, last, .. },
                ..
            } => {
                let writes_record = staged.is_some();
                let is_new_stream =
                    self.leases.reserve((node, stream), first.0..=last.0, writes_record, metrics);
                let streams = self.sender_streams.entry(node).or_default();
                // If a stream's first record is lost, the stream leaves the table but stays in this count.
                // The count is therefore capped at the table's capacity.
                *streams = (*streams + u64::from(is_new_stream)).min(self.config.stream_capacity.into());
                metrics.set(SENDER_TABLE, node, *streams);
            }
            EngineEvent::Quota { stream, charge, .. } => self.sample_quota(node, stream, &charge, metrics),
            EngineEvent::TableUse { used } => super::usage::record_readings(node, used, metrics),
            _ => {}
        }
    }

    /// Samples how much of the stream's two bursts is in use. The message gauge counts every attempt except
    /// mail, and the byte gauge counts only the messages that the quota allowed.
    fn sample_quota(&mut self, node: NodeId, stream: StreamKey, charge: &QuotaCharge, metrics: &mut Metrics) {
        let Some(quota) = self.config.quota else { return };
        let buckets = self.quotas.entry(node).or_default().entry(stream).or_default();
        if charge.limit != MessageLimit::Mail {
            // A bucket takes nothing if too few tokens are left.
            let messages_in_use =
                buckets.messages.take(metrics.now(), quota.messages_per_s, quota.message_burst);
            metrics.sample_on(QUOTA_BURST, Some(node), messages_in_use);
        }
        if charge.refused.is_none() {
            let bytes_in_use = buckets.bytes.take_many(
                charge.data_bytes,
                metrics.now(),
                quota.bytes_per_s,
                quota.byte_burst,
            );
            metrics.sample_on(QUOTA_BYTES, Some(node), bytes_in_use);
        }
    }
}

impl Instrument for StreamsInstrument {
    fn begin(&mut self, metrics: &mut Metrics) {
        Class::ALL.iter().for_each(|class| metrics.declare_class(class.id()));
        metrics.declare(SENDER_TABLE, self.config.stream_capacity.into());
        metrics.declare(CONNECTION_SLOTS, self.config.slot_limits().slots.into());
        metrics.declare(LEASE, self.config.options.lease_length.get());
        if let Some(quota) = self.config.quota {
            metrics.declare(QUOTA_BURST, quota.message_burst);
            metrics.declare(QUOTA_BYTES, quota.byte_burst);
        }
        metrics.measure_store(MEMORY_PER_STREAM);
        super::buffer_gauges::declare(&self.config, metrics);
        super::limits::declare(&self.config, metrics);
    }

    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        if let Event::Seen { event } = *event
            && let Some(observed) = (event as &dyn Any).downcast_ref()
        {
            self.on_observed(observed, metrics);
        } else if let Some((node, report)) = event.reported() {
            self.on_reported(node, report, metrics);
        } else if let Event::Commit { node, event: CommitEvent::BatchClosed { records, .. }, .. } = *event {
            self.tracer.batch_closed(node, records);
        } else if let Event::Commit { node, event: CommitEvent::BatchDurable { .. }, .. } = *event {
            self.tracer.update_stored_flood(node, metrics);
        } else if let Event::Died { node, .. } = event {
            // Quotas are kept in memory, so a crash refills them.
            self.quotas.remove(node);
        } else if let Event::Ready { node, .. } = event
            && let Some(streams) = self.sender_streams.get(node)
        {
            // The crash has reset the gauge, but the node has restored its table.
            metrics.set(SENDER_TABLE, *node, *streams);
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, metrics: &mut Metrics) {
        if let Some(refused) = value.downcast_ref::<Refused>() {
            self.tracer.trace(node, refused, metrics);
            metrics.fail_at(node, refused.message, refused.failure);
        }
    }

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        self.leases.finish(figures);
        if self.config.mail.is_some()
            && let Some(Figure { shape: Shape::Latency(classes), .. }) = figures.get_mut("latency")
        {
            classes.insert(MAIL_CLASS, std::mem::take(&mut self.mail_latency));
        }
    }
}
