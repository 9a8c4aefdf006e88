//! Simulates the guard. Nodes number and sign their messages, and refuse those that they have accepted
//! before.

mod invariants;
mod limits;
mod metrics;
mod node;

pub use node::Observed;

use crate::metrics::Instrument;
use crate::plan::Scenario;
use crate::plan::draw::clocks::TOLERANCE_MS;
use crate::program::prelude::*;
use crate::program::settle_time::work_ms;
use bytes::Bytes;
use serde::Deserialize;

crate::section! {
    /// The behaviour of guard nodes.
    GUARD Keys guard {
        /// Number of times that a node sends each message.
        copies = 1, 1..=1_000;
        /// Delay before a node resends a message, in milliseconds.
        again_ms = 2_000, 1..=604_800_000;
        /// Maximum difference between any two clocks, in milliseconds.
        clock_tolerance_ms = 1_000, TOLERANCE_MS;
        /// Maximum number of incarnations in which a node runs a legacy release, whose counter restarts at each boot.
        earlier_lives = 0, 0..=10;
        /// If 1, connections advertise whether the sender's counter is durable, and guards check it.
        asks_for_counter = 0, 0..=1;
    }
}

/// What the keys say.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
struct Config {
    copies: u32,
    again_ms: u64,
    earlier_lives: u32,
    asks_for_counter: u8,
    #[serde(flatten)]
    limits: limits::GuardLimits,
}

impl Config {
    /// Whether a node runs the earlier release in this life.
    fn is_earlier(&self, node: NodeId, life: Life) -> bool {
        life.0 < u32::from(node.0) % (self.earlier_lives + 1)
    }

    /// Whether it asks others where their numbers come from.
    fn asks(&self, node: NodeId, life: Life) -> bool {
        self.asks_for_counter == 1 && !self.is_earlier(node, life)
    }
}

/// The protection.
#[derive(Clone, Copy, Debug)]
pub struct Guard;

impl Program for Guard {
    const ID: &'static str = "guard";
    const SECTIONS: &'static [Section] = &[Keys::SECTION];
    const OPTIONAL_SECTIONS: &'static [Section] = &[limits::LimitKeys::SECTION];
    const BUGS: &'static [(Bug, &'static str)] = invariants::BUGS;
    const DEVIATIONS: &'static [Deviation] = invariants::DEVIATIONS;
    const COVERAGE: &'static [Point] = invariants::COVERAGE;
    // `guard/true-refusal` checks each of these.
    const EXPECTED_REFUSALS: &'static [&'static str] =
        &["stale", "future", "replay", "floor", "quarantined", "full"];

    /// What waits is saved together: a message waits for the record before its own, at its sender and at its receiver.
    fn work_ms(&self, plan: &Plan, messages: u64) -> u64 {
        let Config { copies, again_ms, .. } = plan.config.said();
        work_ms(plan, messages, 4).saturating_add(u64::from(copies - 1) * again_ms)
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        limits::conflict(scenario)
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(metrics::GuardInstrument::new(plan.config.said())))
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(node::live(peer))
    }

    fn altered(&self, packet: &Bytes) -> Bytes {
        node::respelled(packet)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        invariants::all()
    }
}
