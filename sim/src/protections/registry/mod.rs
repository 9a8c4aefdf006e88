//! Simulates the registry. Each node is a server with one registry, and a client of the nodes that it is
//! linked to.
//!
//! This file declares the scenario keys and implements `Program`. `node` is the code that each node runs,
//! `probes` adds edge-case calls, and `invariants` checks the results. `docs/registry.md` describes the
//! protection.

mod calls;
mod invariants;
mod metrics;
mod node;
mod probes;

pub use node::observed::Observed;

use crate::metrics::Instrument;
use crate::plan::Scenario;
use crate::plan::generator::clocks::TOLERANCE_MS;
use crate::program::prelude::*;
use crate::protections::probes::PROBER;
use calls::ProbedRegistry;
use node::client::Client;
use node::server::Server;
use serde::Deserialize;
use std::sync::Arc;

crate::section! {
    /// Each node's registry and its clients.
    REGISTRY Keys registry {
        /// Maximum number of ids in a registry. 0 means 10,000; a negative value refuses every message.
        max_entries = 0, -1..=100_000_000;
        /// Maximum remaining lifetime of an accepted message, in seconds. 0 means 1,800.
        max_lifetime_s = 0, 0..=1_000_000;
        /// Policy for the ids of rejected messages: 0 keeps them, 1 releases them, 2 runs both policies side by side.
        when_rejected = 0, 0..=2;
        /// How long messages are valid, in seconds.
        valid_for_s = 60, 0..=1_000_000;
        /// Connections over which a client submits each message at the same time.
        connections = 1, 1..=64;
        /// Maximum number of submissions per message. A client retries after a timeout or a temporary refusal.
        tries = 3, 1..=1_000;
        /// How long a client waits before it submits a message again, in milliseconds.
        again_ms = 200, 1..=604_800_000;
        /// Number of duplicates that a client submits 500 ms apart, starting in a message's last valid second.
        late_copies = 0, 0..=1_000;
        /// Share of messages that are overtaken by a forged copy, per 1,000.
        forged_per_mille = 0, 0..=1_000;
        /// Messages that a client signs before it changes to its next certificate; 0 never changes it.
        certificate_messages = 1_000, 0..=1_000_000;
        /// Maximum time to authenticate a message, in milliseconds.
        authentication_ms = 0, 0..=604_800_000;
        /// Maximum running time of a message's handler, in milliseconds.
        handler_ms = 10, 0..=604_800_000;
        /// Share of messages that the handler rejects once or twice before accepting them, per 1,000.
        rejected_per_mille = 0, 0..=1_000;
        /// Share of rejecting handlers that panic instead, per 1,000.
        panics_per_mille = 0, 0..=1_000;
        /// Maximum difference between any two clocks, in milliseconds.
        clock_tolerance_ms = 1_000, TOLERANCE_MS;
    }
}

crate::section! {
    /// Faults of the registry's caller.
    FAULTS FaultKeys registry {
        /// Share of submissions that the server cancels while their handler runs, per 1,000.
        cancelled_per_mille = 0, 0..=1_000;
    }
}

/// The specified defaults. They are repeated here so that the invariants notice a change in the engine.
const SPECIFIED_ENTRIES: usize = 10_000;
const SPECIFIED_LIFETIME_S: u32 = 1_800;

/// Time between two late copies of a message.
const LATE_COPY_INTERVAL_MS: u64 = 500;

/// The values of the `[registry]` keys in a plan.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
struct Config {
    max_entries: i64,
    max_lifetime_s: u32,
    when_rejected: u8,
    valid_for_s: u64,
    connections: u64,
    tries: u64,
    again_ms: u64,
    late_copies: u64,
    forged_per_mille: u64,
    certificate_messages: u64,
    authentication_ms: u64,
    handler_ms: u64,
    rejected_per_mille: u64,
    panics_per_mille: u64,
    // The remaining keys belong to optional sections, so a plan may lack them.
    #[serde(default)]
    cancelled_per_mille: u64,
    #[serde(default)]
    probes: u32,
    #[serde(default)]
    probe_floods: u8,
}

impl Config {
    /// This configuration, with the limits of an extra registry that the probes call.
    const fn with_limits_of(self, probed: ProbedRegistry) -> Self {
        Self { max_entries: probed.max_entries, max_lifetime_s: probed.max_lifetime_s, ..self }
    }

    /// The maximum number of ids in a registry.
    fn entry_limit(&self) -> usize {
        match self.max_entries {
            ..0 => 0,
            0 => SPECIFIED_ENTRIES,
            entries => usize::try_from(entries).unwrap_or(usize::MAX),
        }
    }

    /// How far ahead messages may expire, in seconds.
    const fn lifetime_limit_s(&self) -> u64 {
        let limit_s = if self.max_lifetime_s == 0 { SPECIFIED_LIFETIME_S } else { self.max_lifetime_s };
        limit_s as u64
    }

    /// One entry for each of a node's registries: whether it releases the ids of rejected messages.
    const fn release_policies(&self) -> &'static [bool] {
        match self.when_rejected {
            0 => &[false],
            1 => &[true],
            _ => &[false, true],
        }
    }
}

/// The registry as a [`Program`].
#[derive(Clone, Copy, Debug)]
pub struct Registry;

impl Program for Registry {
    const ID: &'static str = "registry";
    const SECTIONS: &'static [Section] = &[Keys::SECTION];
    const OPTIONAL_SECTIONS: &'static [Section] = &[FaultKeys::SECTION, probes::ProbeKeys::SECTION];
    const BUGS: &'static [(Bug, &'static str)] = invariants::BUGS;
    const RELEASES_RESOURCES: bool = true;
    const DEVIATIONS: &'static [Deviation] = invariants::DEVIATIONS;
    const COVERAGE: &'static [Point] = invariants::COVERAGE;
    // `registry/true-refusal` checks each of these.
    const EXPECTED_REFUSALS: &'static [&'static str] =
        &["expired", "too-far", "invalid", "full", "old-certificate"];

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        invariants::all()
    }

    /// An upper bound on the time to finish the messages. They run concurrently, so their number is
    /// irrelevant.
    fn work_ms(&self, plan: &Plan, _: u64) -> u64 {
        let Config { tries, again_ms, authentication_ms, handler_ms, late_copies, valid_for_s, .. } =
            plan.config.read_validated();
        // The late copies start shortly before the message expires.
        let late_copies_ms =
            if late_copies == 0 { 0 } else { valid_for_s * 1_000 + late_copies * LATE_COPY_INTERVAL_MS };
        let last_submission_ms = tries.saturating_mul(again_ms).max(late_copies_ms);
        last_submission_ms.saturating_add(authentication_ms + handler_ms)
    }

    fn unused_keys(&self, scenario: &Scenario) -> Vec<(&'static str, &'static str)> {
        let mut unused = Vec::new();
        if scenario.distribution(&REGISTRY.tries).bounds() == (1, 1) {
            unused.push((REGISTRY.again_ms.path, "raise registry.tries"));
        }
        if scenario.distribution(&REGISTRY.rejected_per_mille).bounds() == (0, 0) {
            unused.push((REGISTRY.panics_per_mille.path, "set registry.rejected_per_mille"));
        }
        unused
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        Some(Box::new(metrics::RegistryInstrument { config: plan.config.read_validated() }))
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let config: Config = peer.config();
            let mut server = Server::new(&peer, config);
            let client = Arc::new(Client::new(&peer, config));
            peer.start("answers", Arc::clone(&client).read_answers());
            peer.ready();
            if peer.id() == PROBER && (config.probes > 0 || config.probe_floods == 1) {
                peer.start("prober", probes::run(peer.clone(), config));
            }
            loop {
                match peer.next().await {
                    Work::Send(message) => client.start_submissions(message),
                    Work::Packet(packet) => server.receive(packet),
                }
            }
        })
    }
}
