//! The limits of receipts, how much of each the devices use, and how their sends end.
//!
//! The engine does not report the size of most of its tables, so the instrument derives them from the
//! engine's events.

use super::Config;
use super::calls::BacklogLength;
use super::invariants::note;
use super::keys::RECEIPTS;
use groundhog_core::figures::ByName;
use groundhog_core::ledger::loss::LossCause;
use groundhog_core::ledger::spans::PeriodId;
use groundhog_core::metrics::token_bucket::TokenBucket;
use groundhog_core::metrics::{DEVICE_BACKLOG, Gauge, Instrument, LostAnswer, Metrics, row_of_maxima};
use groundhog_core::program::prelude::*;
use groundhog_core::protection::{Driver, Limit, Tokens, Usage};
use groundhog_engine::receipts::events::ReceiptEvent;
use groundhog_engine::receipts::{Attempt, Handled};
use rustc_hash::FxHashMap;
use std::any::Any;

const WAITS: Gauge = Gauge::new("waits", "waits for receipts", "sends");
const SEEN_TABLE: Gauge = Gauge::new("seen-table", "seen table", "attempts");
const DEFERRED: Gauge = Gauge::new("deferred", "deferred queue", "messages");
const HANDLERS: Gauge = Gauge::new("running-handlers", "running handlers", "handlers");
const INTRODUCTIONS: Gauge = Gauge::new("introduction-burst", "introduction burst", "messages");

pub(super) fn limits() -> Vec<Limit> {
    const RATE_EXHAUSTED: &str = "introduction-rate-exhausted";
    let table = |key, gauge, rank| Limit::new(key).measured_by(gauge).filled_by_messages().ranked(rank);
    vec![
        table(&RECEIPTS.waits, WAITS, 0)
            .set_by("ReceiptsConfig::waits")
            .refuses(note::WAITS_FULL)
            .driven_by(Driver::Senders),
        table(&RECEIPTS.handlers, HANDLERS, 4)
            .set_by("ReceiptsConfig::handlers")
            .unlimited_at_zero()
            .needs(&RECEIPTS.handler_ms, 200),
        table(&RECEIPTS.deferred_capacity, DEFERRED, 2)
            .set_by("ReceiptsConfig::deferred_capacity")
            .refuses("deferred-queue-full")
            .needs(&RECEIPTS.ordinary_per_mille, 900),
        Limit::new(&RECEIPTS.deferred_ceiling_ms)
            .set_by("ReceiptsConfig::deferred_ceiling_ms")
            .refuses("held-too-long"),
        Limit::new(&RECEIPTS.introductions_per_s)
            .set_by("ReceiptsConfig::introductions_per_s")
            .refuses(RATE_EXHAUSTED)
            .sized(Usage::Refill(Tokens::Introductions)),
        table(&RECEIPTS.introduction_burst, INTRODUCTIONS, 3)
            .set_by("ReceiptsConfig::introduction_burst")
            .refuses(RATE_EXHAUSTED)
            .needs(&RECEIPTS.openings_per_mille, 900),
        table(&RECEIPTS.seen_capacity, SEEN_TABLE, 1)
            .set_by("ReceiptsConfig::seen_capacity")
            .sized(Usage::Evicts),
        Limit::without_key("max_backlog", Usage::Argument("device-backlog.peak"))
            .set_by("ReceiptsConfig::max_backlog"),
    ]
}

/// The state of one device that its gauges are derived from. A crash clears it.
#[derive(Default)]
struct DeviceUsage {
    /// The attempts in its deferred queue.
    deferred: SortedSet<Attempt>,
    /// Mirrors its rate limit on introductions.
    introductions: TokenBucket,
    /// The sends that still wait because a fault has lost their message or its receipt.
    prolonged_waits: SortedMap<MessageId, PeriodId>,
}

/// Collects the metrics of one run.
pub(super) struct ReceiptsInstrument {
    config: Config,
    devices: SortedMap<NodeId, DeviceUsage>,
    sends_by_result: BTreeMap<&'static str, u64>,
    /// The sender of each message whose send has not ended.
    senders: FxHashMap<MessageId, NodeId>,
    longest_backlog: u64,
}

impl ReceiptsInstrument {
    pub fn new(config: Config) -> Self {
        let sends_by_result =
            ["acknowledged", "timed-out", "retried", "unproven"].map(|result| (result, 0)).into();
        Self {
            config,
            devices: SortedMap::new(),
            sends_by_result,
            senders: FxHashMap::default(),
            longest_backlog: 0,
        }
    }

    fn count_send(&mut self, report: &ReceiptEvent) {
        let result = match report {
            ReceiptEvent::Acknowledged { .. } => "acknowledged",
            ReceiptEvent::TimedOut { is_last: true, .. } => "timed-out",
            // A send counts as retried once, at its second attempt.
            ReceiptEvent::AttemptBegan { attempt: Attempt { number: 2, .. }, .. } => "retried",
            ReceiptEvent::SentUnproven { .. } => "unproven",
            _ => return,
        };
        *self.sends_by_result.entry(result).or_default() += 1;
    }

    /// Follows which faults fill the tables of waits, and traces the refusals of a full one.
    fn trace_waits(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        match *event {
            Event::Intended { message, node, .. } => _ = self.senders.insert(message, node),
            Event::NotSent { message, cause: LossCause::NOT_READY, .. } => _ = self.senders.remove(&message),
            Event::NotSent { message, .. } | Event::FrameLost { message: Some(message), .. } => {
                if let Some(sender) = self.senders.get(&message)
                    && let Some(fault) = metrics.failed_by(message)
                {
                    self.devices.entry(*sender).or_default().prolonged_waits.insert(message, fault);
                }
            }
            Event::Died { node, .. } => self.senders.retain(|_, sender| *sender != node),
            _ => {}
        }
        // A sender notes the result of each send.
        if let Some(NodeEvent::Noted { message, node, what, .. }) = event.seen()
            && self.senders.get(&message) == Some(&node)
        {
            self.senders.remove(&message);
            let waits = &mut self.devices.entry(node).or_default().prolonged_waits;
            waits.remove(&message);
            if what == note::WAITS_FULL && 2 * waits.len() >= self.config.waits {
                metrics.trace(message, |_, _| waits.values().next().copied());
            }
        }
    }

    fn update_gauges(&mut self, node: NodeId, report: &ReceiptEvent, metrics: &mut Metrics) {
        let config = &self.config;
        let device = self.devices.entry(node).or_default();
        match *report {
            // A wait ends with a receipt, with the last timeout, or when the caller cancels (`Abandoned`).
            ReceiptEvent::AttemptBegan { waits, .. } => metrics.set(WAITS, node, waits.into()),
            ReceiptEvent::Acknowledged { .. }
            | ReceiptEvent::TimedOut { is_last: true, .. }
            | ReceiptEvent::Abandoned { .. } => {
                metrics.update(WAITS, node, |waits| waits.saturating_sub(1));
            }
            ReceiptEvent::Recorded { kind, is_new, .. } => {
                // A full table evicts an entry for each new one.
                let capacity = config.seen_capacity.get() as u64;
                metrics.update(SEEN_TABLE, node, |seen| capacity.min(seen + u64::from(is_new)));
                if kind.is_introduction() {
                    let rate = config.introductions_per_s.get().into();
                    let burst = config.timing.introduction_burst.get().into();
                    metrics.sample_on(
                        INTRODUCTIONS,
                        Some(node),
                        device.introductions.take(metrics.now(), rate, burst),
                    );
                }
            }
            ReceiptEvent::HandlerStarted { .. } => metrics.update(HANDLERS, node, |running| running + 1),
            ReceiptEvent::HandlerEnded { attempt, handled } => {
                metrics.update(HANDLERS, node, |running| running.saturating_sub(1));
                // `NotYet` defers the message if the queue has room. Any other result ends its deferral.
                if handled != Handled::NotYet {
                    device.deferred.remove(&attempt);
                } else if device.deferred.len() < config.deferred_capacity {
                    device.deferred.insert(attempt);
                }
                metrics.set(DEFERRED, node, device.deferred.len() as u64);
            }
            // The receiver has abandoned a message that it had acknowledged.
            ReceiptEvent::GaveUp { attempt, .. } => {
                device.deferred.remove(&attempt);
                metrics.set(DEFERRED, node, device.deferred.len() as u64);
            }
            _ => {}
        }
    }
}

impl Instrument for ReceiptsInstrument {
    fn begin(&mut self, metrics: &mut Metrics) {
        let Config { waits, seen_capacity, deferred_capacity, handlers, introductions_per_s, timing, .. } =
            self.config;
        for (gauge, key, limit) in [
            (WAITS, &RECEIPTS.waits, waits as u64),
            (SEEN_TABLE, &RECEIPTS.seen_capacity, seen_capacity.get() as u64),
            (DEFERRED, &RECEIPTS.deferred_capacity, deferred_capacity as u64),
            (INTRODUCTIONS, &RECEIPTS.introduction_burst, timing.introduction_burst.get().into()),
        ] {
            metrics.declare(gauge, limit);
            metrics.limit(key, limit);
        }
        // With 0, the number of handlers is unlimited.
        if handlers > 0 {
            metrics.declare(HANDLERS, handlers.into());
        }
        metrics.limit(&RECEIPTS.handlers, handlers.into());
        metrics.limit(&RECEIPTS.introductions_per_s, introductions_per_s.get().into());
        metrics.limit(&RECEIPTS.attempts, timing.attempts.get().into());
        metrics.limit(&RECEIPTS.introduction_window_ms, timing.introduction_window_ms);
        metrics.limit(&RECEIPTS.ordinary_window_ms, timing.ordinary_window_ms);
        metrics.limit(&RECEIPTS.deferred_ceiling_ms, timing.deferred_ceiling_ms);
        metrics.limit(&RECEIPTS.receipt_after_handler, timing.is_receipt_after_handler().into());
    }

    fn event(&mut self, event: &Event<'_>, metrics: &mut Metrics) {
        self.trace_waits(event, metrics);
        if let Some((node, report)) = event.reported() {
            self.count_send(report);
            self.update_gauges(node, report, metrics);
        } else if let Some(NodeEvent::Noted { message, what: note::WAITS_FULL, .. }) = event.seen() {
            // The sender refused its own message because the wait table was full.
            metrics.refused(message, note::WAITS_FULL);
        } else if let Event::Died { node, .. } = event {
            self.devices.remove(node);
        }
    }

    fn observation(&mut self, _: NodeId, value: &dyn Any, _: &mut Metrics) {
        if let Some(&BacklogLength(messages)) = value.downcast_ref() {
            self.longest_backlog = self.longest_backlog.max(messages);
        }
        if let Some(&LostAnswer { message, fault }) = value.downcast_ref()
            && let Some(sender) = self.senders.get(&message)
        {
            self.devices.entry(*sender).or_default().prolonged_waits.insert(message, fault);
        }
    }

    fn finish(&mut self, figures: &mut ByName<Figure>) {
        let sends = Shape::Counts(std::mem::take(&mut self.sends_by_result));
        figures.insert("sends", Figure::new("Sends, by result", "sends", sends));
        let longest = row_of_maxima(&["peak"], &[self.longest_backlog]);
        figures.insert(DEVICE_BACKLOG, Figure::new("Longest backlog of a device", "", longest));
    }
}
