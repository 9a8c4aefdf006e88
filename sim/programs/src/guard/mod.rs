//! Simulates the guard. Nodes number and sign their messages, and refuse those that they have accepted
//! before.
//!
//! This file implements `Program`. `node` is the code that each node runs,
//! `edge_calls` adds unusual input, and `invariants` checks the results. `docs/guard.md` describes the
//! protection.

mod calls;
mod causes;
mod cycles;
mod edge_calls;
mod excuse;
mod format;
mod generated_stores;
mod inherited;
mod invariants;
mod journal_copies;
pub mod keys;
mod limits;
mod metrics;
mod node;
mod observed;
mod opening;
mod restart;
mod tampering;
mod two_stores;
mod visit;

pub use observed::Observed;

use crate::edge_calls::EDGE_CALLER;
use bytes::Bytes;
use format::{CURRENT_VERSION, LEGACY_VERSION};
use groundhog_core::metrics::Instrument;
use groundhog_core::plan::Scenario;
use groundhog_core::plan::cycles::{Cycle, Load};
use groundhog_core::program::prelude::*;
use groundhog_core::program::{has_replays, settle_time};
use groundhog_core::protection::Limit;
use groundhog_core::world::World;
use groundhog_core::world::liveness::{FailedRetry, Reason};
use groundhog_engine::identity::Did;
use serde::Deserialize;
use std::sync::Arc;
use tampering::Tampering;

// Values of `guard.store`.
const FILES: u8 = 0;
const JOURNAL: u8 = 1;
const ROLLBACK: u8 = 3;

/// The values of the `[guard]` keys in a plan. Fields with a default belong to the optional sections.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
struct Config {
    copies: u32,
    again_ms: u64,
    earlier_lives: u32,
    asks_for_counter: u8,
    #[serde(default)]
    tampered_every: u32,
    #[serde(default)]
    inherited_peers: u16,
    #[serde(default)]
    misconfigured_boot: u8,
    #[serde(default)]
    probes: u32,
    #[serde(default)]
    probe_floods: u8,
    #[serde(default)]
    store: u8,
    #[serde(default)]
    open_retries: u8,
    #[serde(default)]
    reopens: u8,
    #[serde(flatten)]
    limits: limits::GuardLimits,
}

impl Config {
    /// Whether a node runs the legacy release, which keeps its counter only in memory, in the boot `life`.
    fn is_legacy(&self, node: NodeId, life: Life) -> bool {
        // This depends on the node, so that the nodes upgrade after different numbers of boots.
        let legacy_boots = u32::from(node.0) % (self.earlier_lives + 1);
        life.0 < legacy_boots
    }

    /// Whether a node's store is a journal in the boot `life`. The legacy release knows only files.
    fn has_journal(&self, node: NodeId, life: Life) -> bool {
        let is_selected = match self.store {
            FILES => false,
            JOURNAL => true,
            _ => life > Life(0) && !self.is_rolled_back(life),
        };
        is_selected && !self.is_legacy(node, life)
    }

    /// Whether the boot `life` runs a release that does not know journals, after one that does.
    const fn is_rolled_back(&self, life: Life) -> bool {
        self.store == ROLLBACK && life.0 > 0 && life.0.is_multiple_of(2)
    }

    fn record_version(&self, node: NodeId, life: Life) -> u32 {
        if self.is_legacy(node, life) { LEGACY_VERSION } else { CURRENT_VERSION }
    }

    /// How an attacker changes this copy of a message, if at all.
    fn tampering(&self, message: MessageId, copy: u32) -> Option<Tampering> {
        Tampering::for_copy(message, copy, self.tampered_every)
    }

    /// Whether `node` may start with records of `peer`.
    fn inherits(&self, node: NodeId, peer: NodeId) -> bool {
        peer != node && peer.0 < self.inherited_peers
    }

    /// Whether `node` makes edge calls to its own guard.
    fn makes_edge_calls(&self, node: NodeId) -> bool {
        node == EDGE_CALLER && (self.probes > 0 || self.probe_floods == 1)
    }

    /// An upper bound on the peers that a node knows only from edge calls and inherited records.
    ///
    /// An invariant counts a node's peers to decide whether its guard may have evicted a dormant one. It sees
    /// only the senders whose messages arrive over the network, so it adds this number to its count.
    fn unobserved_peers(&self, node: NodeId) -> usize {
        let edge_senders = if self.makes_edge_calls(node) { edge_calls::MAX_SENDERS } else { 0 };
        edge_senders + usize::from(self.inherited_peers)
    }

    /// An upper bound on the messages that a node verifies per workload message: that message, and the edge calls
    /// that can be queued before it.
    const fn load_factor(&self) -> u64 {
        if self.probes > 0 || self.probe_floods == 1 { 1 + edge_calls::MAX_CONCURRENT } else { 1 }
    }

    /// Whether nodes use invalid limits in the boot `life`, so that their guards must refuse to open.
    fn is_misconfigured(&self, life: Life) -> bool {
        self.misconfigured_boot == 1 && life == Life(0)
    }

    /// Whether a node checks that its peers' counters are durable.
    fn checks_counters(&self, node: NodeId, life: Life) -> bool {
        self.asks_for_counter == 1 && !self.is_legacy(node, life)
    }
}

/// The guard as a [`Program`].
#[derive(Clone, Copy, Debug)]
pub struct Guard;

impl Program for Guard {
    const ID: &'static str = "guard";
    const SECTIONS: &'static [Section] = &[keys::GuardKeys::SECTION.before(&keys::GUARD.max_peers)];
    const OPTIONAL_SECTIONS: &'static [Section] =
        &[keys::GuardKeys::SECTION.starting_at(&keys::GUARD.max_peers)];
    const BUGS: &'static [(Bug, &'static str)] = invariants::BUGS;
    const RELEASES_RESOURCES: bool = true;
    const CHECKS_REST: bool = true;
    const CHECKS_RESTART: bool = true;
    const DEVIATIONS: &'static [Deviation] = invariants::DEVIATIONS;
    const COVERAGE: &'static [Point] = invariants::COVERAGE;
    // `guard/true-refusal` and `guard/verdict` check each of these.
    const EXPECTED_REFUSALS: &'static [&'static str] = &[
        "stale",
        "future",
        "forgotten",
        "replay",
        "floor",
        "quarantined",
        "full",
        "unsupported",
        "unproven",
    ];
    const OTHER_REFUSALS: &'static [&'static str] = &[excuse::RefusalKind::NotDurable.id()];
    const LEASE_KEY: Option<&'static str> = Some(format::LEASE_KEY);
    const PEER_KEY: Option<fn(Did) -> Arc<str>> = Some(format::canonical_key);

    fn work_ms(&self, plan: &Plan, messages: u64) -> u64 {
        // Waiting messages share a commit, so the disk time does not grow with their number. At its sender, a
        // message waits for the record that is being written and then for its own. The same happens at its
        // receiver, which makes four records.
        const RECORDS_PER_MESSAGE: u64 = 4;
        let config: Config = plan.config.read_validated();
        // If `probe_floods` is 1, a message may also wait for the records of all peers that the flood adds.
        let records = RECORDS_PER_MESSAGE + u64::from(config.probe_floods) * edge_calls::FLOOD_RECORDS;
        let resending_ms = u64::from(config.copies - 1) * config.again_ms;
        let messages_with_edge_calls = messages.saturating_mul(config.load_factor());
        settle_time::work_ms(plan, messages_with_edge_calls, records).saturating_add(resending_ms)
    }

    fn longest_lifetime_ms(&self, plan: &Plan) -> Option<u64> {
        let Config { limits, .. } = plan.config.read_validated();
        let quarantine_ms = limits.max_age_ms + limits.max_skew_ms;
        Some(quarantine_ms + limits.max_peer_age_ms + edge_calls::CLEANUP_INTERVAL_MS)
    }

    fn conflict(&self, scenario: &Scenario) -> Option<(&'static str, String)> {
        limits::find_conflict(scenario)
    }

    fn unused_keys(&self, scenario: &Scenario) -> Vec<(&'static str, &'static str)> {
        let mut unused = Vec::new();
        if scenario.distribution(&keys::GUARD.copies).bounds() == (1, 1) {
            unused.push((keys::GUARD.again_ms.path, "raise guard.copies"));
        }
        if !has_replays(scenario) {
            unused.push((keys::GUARD.tampered_every.path, "set load.replays=20"));
        }
        unused
    }

    fn limits(&self) -> Vec<Limit> {
        limits::all()
    }

    fn cycles(&self, load: &Load<'_>) -> Vec<Cycle> {
        cycles::all(load)
    }

    fn retry_time_s(&self, _load: &Load<'_>) -> Option<f64> {
        // `work_ms` includes all copies.
        Some(0.0)
    }

    fn excuse(&self, world: &World, retry: &FailedRetry, refusal: &str) -> Option<Reason> {
        excuse::of(world, retry, refusal)
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(metrics::GuardInstrument::new(plan.config.read_validated())))
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(node::run(peer))
    }

    /// How an attacker alters a replay without breaking its signature: it spells the sender's name
    /// differently.
    fn altered(&self, packet: &Bytes) -> Bytes {
        node::respell_sender(packet)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        invariants::all()
    }
}
