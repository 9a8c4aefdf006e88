//! Simulates receipts, in which a device acknowledges each message and then handles it. See
//! `docs/receipts.md`.
//!
//! This file turns the scenario keys into the engine's configuration, and implements
//! [`Program`]. The `node` module runs a device, `invariants` checks it, and `edge_calls` tests extra engines
//! with `random_calls` and scripted cases.

mod calls;
mod cycles;
mod edge_calls;
mod faults;
mod invariants;
pub(crate) mod keys;
mod metrics;
mod node;
mod random_calls;
mod recent;
mod timing;
mod wire;

pub(super) use {invariants::model, random_calls::ENGINE as CALLS};

use groundhog_core::metrics::Instrument;
use groundhog_core::plan::Scenario;
use groundhog_core::plan::cycles::{Cycle, Load};
use groundhog_core::program::prelude::*;
use groundhog_core::program::{WITHHELD, settle_time};
use groundhog_core::protection::Limit;
use groundhog_core::world::World;
use groundhog_core::world::liveness::{FailedRetry, Reason};
use groundhog_engine::receipts::{Dropped, ReceiptsConfig};
use serde::Deserialize;
use std::num::{NonZeroU32, NonZeroUsize};

/// The values of the `[receipts]` keys in a plan, including those that `timing` and `faults` declare.
#[derive(Clone, Copy, Debug, Deserialize)]
struct Config {
    handler_ms: u64,
    handlers: u32,
    failing_per_mille: u64,
    hanging_per_mille: u64,
    openings_per_mille: u64,
    ordinary_per_mille: u64,
    mobile_nodes: u32,
    waits: usize,
    seen_capacity: NonZeroUsize,
    deferred_capacity: usize,
    introductions_per_s: NonZeroU32,
    #[serde(flatten)]
    timing: timing::Timing,
    #[serde(flatten)]
    faults: faults::Faults,
}

impl Config {
    /// Whether a node can read receipts. The first `mobile_nodes` nodes cannot.
    fn reads_receipts(&self, node: NodeId) -> bool {
        u32::from(node.0) >= self.mobile_nodes
    }

    fn engine_config(&self, peer: &Peer) -> ReceiptsConfig {
        let mut bugs = peer.bugs();
        if self.timing.is_receipt_after_handler() {
            // The engine offers this ordering only as an injected bug. The invariants read the key, and
            // accept the ordering if it is set.
            bugs = bugs.with(Bug::ReceiptAfterHandler);
        }
        let timing = self.timing;
        ReceiptsConfig {
            waits: self.waits,
            attempts: timing.attempts,
            // The reference model has no such limit, so `edge_calls::backlog` tests it.
            max_backlog: usize::MAX,
            seen_capacity: self.seen_capacity,
            deferred_capacity: self.deferred_capacity,
            introductions_per_s: self.introductions_per_s,
            introduction_window_ms: timing.introduction_window_ms,
            ordinary_window_ms: timing.ordinary_window_ms,
            introduction_burst: timing.introduction_burst,
            deferred_ceiling_ms: timing.deferred_ceiling_ms,
            // 0 means unlimited, which is the engine's default.
            handlers: NonZeroU32::new(self.handlers).unwrap_or(ReceiptsConfig::DEFAULT.handlers),
            reads_receipts: self.reads_receipts(peer.id()),
            bugs,
            ..ReceiptsConfig::DEFAULT
        }
    }
}

/// Receipts as a [`Program`].
pub struct Receipts;

impl Program for Receipts {
    const ID: &'static str = "receipts";
    const SECTIONS: &'static [Section] =
        &[keys::ReceiptKeys::SECTION.before(&keys::RECEIPTS.introduction_window_ms)];
    const OPTIONAL_SECTIONS: &'static [Section] =
        &[keys::ReceiptKeys::SECTION.starting_at(&keys::RECEIPTS.introduction_window_ms)];
    const BUGS: &'static [(Bug, &'static str)] = invariants::BUGS;
    const RELEASES_RESOURCES: bool = true;
    const CHECKS_REST: bool = true;
    const DEVIATIONS: &'static [Deviation] = invariants::DEVIATIONS;
    const COVERAGE: &'static [Point] = invariants::COVERAGE;
    // These refusals follow from a limit or from a failed introduction, so they can occur without a fault.
    const EXPECTED_REFUSALS: &'static [&'static str] = &[
        WITHHELD,
        "introduction-rate-exhausted",
        "introduction-abandoned",
        "held-too-long",
        "deferred-queue-full",
    ];

    fn work_ms(&self, plan: &Plan, messages: u64) -> u64 {
        let Config { handler_ms, handlers, timing, faults, .. } = plan.config.read_validated();
        // Without a limit (0), all handlers run at once.
        let handler_rounds = if handlers == 0 { 1 } else { messages.div_ceil(handlers.into()) };
        // A handler starts after its receipt is written. If that write stalls, the engine gives it up only
        // after a whole receipt window.
        let stall_ms = if faults.failed_writes_per_mille > 0 { timing.longest_window_ms() } else { 0 };
        let processor_ms =
            settle_time::work_ms(plan, messages.saturating_mul(timing.attempts.get().into()), 0);
        handler_ms.saturating_mul(handler_rounds).saturating_add(stall_ms).saturating_add(processor_ms)
    }

    fn longest_lifetime_ms(&self, plan: &Plan) -> Option<u64> {
        let Config { handler_ms, timing, .. } = plan.config.read_validated();
        Some(timing.longest_send_ms() + timing.deferred_ceiling_ms + handler_ms)
    }

    fn excuse(&self, world: &World, retry: &FailedRetry, refusal: &str) -> Option<Reason> {
        (refusal == Dropped::IntroductionRateExhausted.id() && retry.has_rival(world)).then_some(Reason::Full)
    }

    fn unused_keys(&self, scenario: &Scenario) -> Vec<(&'static str, &'static str)> {
        // Handlers hang only in runs that do not limit them.
        let (fewest_handlers, _) = scenario.distribution(&keys::RECEIPTS.handlers).bounds();
        if fewest_handlers == 0 {
            return Vec::new();
        }
        vec![(keys::RECEIPTS.hanging_per_mille.path, "set receipts.handlers=0")]
    }

    fn limits(&self) -> Vec<Limit> {
        metrics::limits()
    }

    fn cycles(&self, load: &Load<'_>) -> Vec<Cycle> {
        cycles::all(load)
    }

    fn retry_time_s(&self, load: &Load<'_>) -> Option<f64> {
        Some(cycles::retry_time_s(load))
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(metrics::ReceiptsInstrument::new(plan.config.read_validated())))
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(node::run(peer))
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        invariants::all()
    }
}
