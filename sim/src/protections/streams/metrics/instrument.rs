//! Feeds the events of streams into the metrics that all protections share: deliveries, refusals, leases, and
//! the use of each limit.
//!
//! The gauges of the receiver's table are in `usage.rs`.

use super::NO_LATENCY;
use crate::figures::{ByName, Figure, Shape};
use crate::latency::Latency;
use crate::ledger::event::Event;
use crate::metrics::leases::{LEASE, Leases};
use crate::metrics::token_bucket::TokenBucket;
use crate::metrics::{Gauge, Instrument, Metrics};
use crate::protections::streams::Config;
use crate::protections::streams::config::{CONFIG, LANES};
use crate::protections::streams::event::Observed;
use crate::protections::streams::event::link::LinkEvent;
use crate::protections::streams::event::transaction::{Answer, MailStep};
use crate::protections::streams::workload::link_features::PEERS;
use crate::protections::streams::workload::mail::MAIL;
use crate::sorted::SortedMap;
use crate::units::NodeId;
use groundhog_engine::streams::events::{Decision, EngineEvent};
use groundhog_engine::streams::key::{Class, StreamKey};
use groundhog_engine::streams::quota::LaneQuota;
use groundhog_engine::streams::{RELAY_INBOX_MAX_MS, Tuning};
use std::any::Any;

const SENDER_TABLE: Gauge = Gauge::new("sender-table", "sender table", "streams");
const CONNECTION_SLOTS: Gauge = Gauge::new("connection-slots", "connection slots", "slots");
const QUOTA_BURST: Gauge = Gauge::new("quota-messages", "quota burst", "messages");
const QUOTA_BYTES: Gauge = Gauge::new("quota-bytes", "quota byte burst", "bytes");

/// Held mail is reported as a class of its own, because its latency includes the time spent at carriers.
const MAIL_CLASS: &str = "mail";

/// The most bytes of memory that one stream uses, as the engine's memory test enforces.
const MEMORY_PER_STREAM: u64 = 2_048;

/// Mirrors the quota of one stream, to measure how much of each burst is in use.
#[derive(Default)]
struct QuotaBuckets {
    messages: TokenBucket,
    bytes: TokenBucket,
}

/// The measuring state of one run.
pub(crate) struct StreamsInstrument {
    config: Config,
    tuning: Tuning,
    leases: Leases<StreamKey>,
    /// The number of streams in each node's sender table. It is kept here because the table survives a crash,
    /// and a gauge's reading does not.
    sender_streams: SortedMap<NodeId, u64>,
    /// The quota use of each stream at each node.
    quotas: SortedMap<NodeId, SortedMap<StreamKey, QuotaBuckets>>,
    mail_latency: Latency,
}

impl StreamsInstrument {
    pub fn new(config: Config, tuning: Tuning) -> Self {
        Self {
            config,
            tuning,
            leases: Leases::new(),
            sender_streams: SortedMap::new(),
            quotas: SortedMap::new(),
            mail_latency: Latency::default(),
        }
    }

    /// Declares each configured limit, so that reports can name those that differ from production.
    ///
    /// For most keys, the default is the production value, and `limit` assumes that. The other keys use
    /// `limit_against`, whose last argument is the production value.
    fn declare_limits(&self, metrics: &mut Metrics) {
        let config = &self.config;
        let slots = config.slot_limits();
        metrics.limit(&CONFIG.stream_capacity, config.stream_capacity.into());
        metrics.limit(&CONFIG.store_budget_bytes, config.store_budget_bytes);
        metrics.limit(&CONFIG.delegation_lifetime_ms, config.delegation_lifetime_ms);
        metrics.limit(&CONFIG.transaction_lifetime_ms, config.transaction_lifetime_ms);
        metrics.limit(&CONFIG.clock_tolerance_ms, config.clock_tolerance_ms);
        metrics.limit_against(
            &CONFIG.slots,
            slots.slots.into(),
            Config::default().slot_limits().slots.into(),
        );
        metrics.limit(&CONFIG.slot_floor, slots.floor.into());
        metrics.limit(&CONFIG.slot_pool, slots.pool.into());
        metrics.limit(&CONFIG.inbox_share, slots.inbox.into());
        metrics.limit(&CONFIG.self_share, slots.self_share.into());
        metrics.limit(&LANES.lane_window, self.tuning.lane_window.get());
        metrics.limit(&CONFIG.lease_length, self.tuning.lease_length.get());
        metrics.limit(&CONFIG.custody_entries, self.tuning.custody_entries.get() as u64);
        let rate = config.quota.map_or(0, |quota| quota.messages_per_s);
        metrics.limit_against(&CONFIG.quota_messages_per_s, rate, LaneQuota::DEFAULT.messages_per_s);
        if let Some(quota) = config.quota {
            metrics.limit(&CONFIG.quota_message_burst, quota.message_burst);
            metrics.limit(&CONFIG.quota_bytes_per_s, quota.bytes_per_s);
            metrics.limit(&CONFIG.quota_byte_burst, quota.byte_burst);
            metrics.limit(&CONFIG.quota_records, quota.records.into());
        }
        if let Some(references) = config.links.references {
            metrics.limit(&PEERS.references_received, references.received.into());
        }
        if let Some(chunks) = config.links.chunks {
            metrics.limit(&PEERS.pending_messages, chunks.pending_messages.into());
            metrics.limit(&PEERS.reassembly_bytes, chunks.cost_bytes);
            metrics.limit(&PEERS.peer_reassembly_bytes, chunks.peer_cost_bytes);
            metrics.limit(&PEERS.tombstones, chunks.tombstones.into());
        }
        metrics.limit(&PEERS.mailbox_messages, config.links.mailbox_messages.into());
        if let Some(mail) = config.mail {
            metrics.limit_against(&MAIL.lifetime_ms, mail.lifetime_ms, RELAY_INBOX_MAX_MS);
            metrics.limit(&MAIL.carrier_bytes, mail.carrier_bytes);
        }
    }

    /// Counts deliveries, refusals, losses and connections, from events observed outside the engine.
    fn on_observed(&mut self, observed: &Observed, metrics: &mut Metrics) {
        match *observed {
            // This message is held mail, which is dispatched with `NO_LATENCY` in place of its send times.
            Observed::Dispatched { message: Some(message), intended_ns: NO_LATENCY, .. } => {
                if let Some(latency_ns) = metrics.delivered_in_class(message, MAIL_CLASS) {
                    // `record` takes the latencies from the intended and the actual send. Mail has only one.
                    self.mail_latency.record(latency_ns, latency_ns);
                }
            }
            Observed::Dispatched { message: Some(message), transaction, .. } => {
                metrics.delivered_in_class(message, transaction.stream.class.id());
            }
            Observed::Answered { message: Some(message), answer: Answer::Refused(reason), .. }
            | Observed::ReserveAnswered { message, refusal: Some(reason), .. }
            | Observed::Mail { message: Some(message), step: MailStep::HoldRefused { reason }, .. }
            | Observed::Unverified { message: Some(message), reason, .. } => metrics.refused(message, reason),
            // Any other answer that does not dispatch the message loses it.
            Observed::Answered { message: Some(message), answer, .. } if !answer.dispatches() => {
                metrics.lost(message)
            }
            Observed::AdmissionAbandoned { message: Some(message), .. }
            | Observed::Link { event: LinkEvent::Dropped { message: Some(message) }, .. }
            | Observed::Mail { message: Some(message), step: MailStep::Gone { .. }, .. } => {
                metrics.lost(message)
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
            EngineEvent::Quota { stream, charge, .. } => {
                let Some(quota) = self.config.quota else { return };
                let QuotaBuckets { messages, bytes } =
                    self.quotas.entry(node).or_default().entry(stream).or_default();
                // `take` and `take_many` return how much of the burst is in use, and take nothing if too few
                // tokens are left. The message gauge counts every attempt, and the byte gauge counts only the
                // messages that the quota allowed.
                let used = messages.take(metrics.now(), quota.messages_per_s, quota.message_burst);
                metrics.sample(QUOTA_BURST, used);
                if charge.refused.is_none() {
                    let used = bytes.take_many(
                        charge.data_bytes,
                        metrics.now(),
                        quota.bytes_per_s,
                        quota.byte_burst,
                    );
                    metrics.sample(QUOTA_BYTES, used);
                }
            }
            _ => {}
        }
    }
}

impl Instrument for StreamsInstrument {
    fn begin(&mut self, metrics: &mut Metrics) {
        Class::ALL.iter().for_each(|class| metrics.declare_class(class.id()));
        metrics.declare(SENDER_TABLE, self.config.stream_capacity.into());
        metrics.declare(CONNECTION_SLOTS, self.config.slot_limits().slots.into());
        metrics.declare(LEASE, self.tuning.lease_length.get());
        if let Some(quota) = self.config.quota {
            metrics.declare(QUOTA_BURST, quota.message_burst);
            metrics.declare(QUOTA_BYTES, quota.byte_burst);
        }
        metrics.measure_store(MEMORY_PER_STREAM);
        super::buffer_gauges::declare(&self.config, metrics);
        self.declare_limits(metrics);
    }

    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        if let Event::Seen { event } = *event
            && let Some(observed) = (event as &dyn Any).downcast_ref()
        {
            self.on_observed(observed, metrics);
        } else if let Some((node, report)) = event.reported() {
            self.on_reported(node, report, metrics);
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

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        self.leases.finish(figures);
        if self.config.mail.is_some()
            && let Some(Figure { shape: Shape::Latency(classes), .. }) = figures.get_mut("latency")
        {
            classes.insert(MAIL_CLASS, std::mem::take(&mut self.mail_latency));
        }
    }
}
