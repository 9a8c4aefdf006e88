//! Simulates the registry. Each node is a server with one registry, and a client of the nodes that it is
//! linked to.
//!
//! This file implements `Program`. `node` is the code that each node runs,
//! `random_calls` adds unusual input, and `invariants` checks the results. `docs/registry.md` describes the
//! protection.

mod calls;
mod cycles;
mod invariants;
pub(crate) mod keys;
mod metrics;
mod node;
mod random_calls;

pub use node::observed::Observed;
pub(super) use {invariants::model, random_calls::ENGINE as CALLS};

use crate::edge_calls::EDGE_CALLER;
use calls::ExtraRegistry;
use groundhog_core::invariants::refusal_kinds::refusal_kinds;
use groundhog_core::metrics::Instrument;
use groundhog_core::plan::Scenario;
use groundhog_core::plan::cycles::{Cycle, Load};
use groundhog_core::plan::traffic::ExtraAccounts;
use groundhog_core::program::prelude::*;
use groundhog_core::program::settle_time;
use groundhog_core::protection::Limit;
use groundhog_core::world::World;
use groundhog_core::world::liveness::{FailedRetry, Reason};
use node::client::Client;
use node::server::Server;
use node::visit::Visited;
use serde::Deserialize;
use std::sync::Arc;

refusal_kinds! {
    Expired = "expired",
    TooFar = "too-far",
    Forgotten = "forgotten",
    Invalid = "invalid",
    AlreadyReceived = "already-received",
    Full = "full",
    OldCertificate = "old-certificate",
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
    /// This configuration, with the limits of an extra registry.
    const fn with_limits_of(self, extra: ExtraRegistry) -> Self {
        Self { max_entries: extra.max_entries, max_lifetime_s: extra.max_lifetime_s, ..self }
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
    const SECTIONS: &'static [Section] =
        &[keys::RegistryKeys::SECTION.before(&keys::REGISTRY.cancelled_per_mille)];
    const OPTIONAL_SECTIONS: &'static [Section] =
        &[keys::RegistryKeys::SECTION.starting_at(&keys::REGISTRY.cancelled_per_mille)];
    const BUGS: &'static [(Bug, &'static str)] = invariants::BUGS;
    const RELEASES_RESOURCES: bool = true;
    const CHECKS_REST: bool = true;
    const DEVIATIONS: &'static [Deviation] = invariants::DEVIATIONS;
    const COVERAGE: &'static [Point] = invariants::COVERAGE;
    // `registry/true-refusal` checks each of these.
    const EXPECTED_REFUSALS: &'static [&'static str] = {
        use RefusalKind::*;
        &[Expired.id(), TooFar.id(), Forgotten.id(), Invalid.id(), Full.id(), OldCertificate.id()]
    };

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        invariants::all()
    }

    /// An upper bound on the time to finish the messages. They run concurrently, and share only the processors.
    fn work_ms(&self, plan: &Plan, messages: u64) -> u64 {
        let config: Config = plan.config.read_validated();
        let Config { tries, again_ms, authentication_ms, handler_ms, late_copies, valid_for_s, .. } = config;
        let forgeries = u64::from(config.forged_per_mille > 0);
        let copies =
            (forgeries + tries * config.connections + late_copies) * config.release_policies().len() as u64;
        let processor_ms = settle_time::work_ms(plan, messages.saturating_mul(copies), 0);
        // The late copies start shortly before the message expires.
        let late_copies_ms =
            if late_copies == 0 { 0 } else { valid_for_s * 1_000 + late_copies * LATE_COPY_INTERVAL_MS };
        let last_submission_ms = tries.saturating_mul(again_ms).max(late_copies_ms);
        last_submission_ms.saturating_add(authentication_ms + handler_ms).saturating_add(processor_ms)
    }

    fn longest_lifetime_ms(&self, plan: &Plan) -> Option<u64> {
        let config: Config = plan.config.read_validated();
        Some(
            (config.lifetime_limit_s() + 1) * 1_000
                + config.authentication_ms
                + config.handler_ms
                + groundhog_core::invariants::retention::RETENTION_MS,
        )
    }

    fn excuse(&self, world: &World, retry: &FailedRetry, refusal: &str) -> Option<Reason> {
        let config: Config = world.plan.config.read_validated();
        // An expiry has 32 bits, so no message is valid after the year 2106.
        let has_expiry = u32::try_from(world.wall_now(retry.from).0 / 1_000 + config.valid_for_s).is_ok();
        let expiry_ms = (retry.sent_at.as_us() / 1_000_000 + config.valid_for_s + 1) * 1_000;
        match RefusalKind::of(refusal)? {
            RefusalKind::Full if config.entry_limit() == 0 => Some(Reason::Settings),
            RefusalKind::Full if retry.has_rival(world) => Some(Reason::Full),
            RefusalKind::Expired if world.now().as_us() / 1_000 >= expiry_ms || !has_expiry => {
                Some(Reason::Settings)
            }
            RefusalKind::TooFar if config.valid_for_s > config.lifetime_limit_s() => Some(Reason::Settings),
            _ => None,
        }
    }

    fn unused_keys(&self, scenario: &Scenario) -> Vec<(&'static str, &'static str)> {
        let mut unused = Vec::new();
        if scenario.distribution(&keys::REGISTRY.tries).bounds() == (1, 1) {
            unused.push((keys::REGISTRY.again_ms.path, "raise registry.tries"));
        }
        if scenario.distribution(&keys::REGISTRY.rejected_per_mille).bounds() == (0, 0) {
            unused.push((keys::REGISTRY.panics_per_mille.path, "set registry.rejected_per_mille=100"));
        }
        unused
    }

    fn limits(&self) -> Vec<Limit> {
        metrics::limits()
    }

    fn cycles(&self, load: &Load<'_>) -> Vec<Cycle> {
        cycles::all(load)
    }

    fn retry_time_s(&self, _load: &Load<'_>) -> Option<f64> {
        // `work_ms` includes all tries.
        Some(0.0)
    }

    fn instrument(&self, plan: &Plan) -> Option<Box<dyn Instrument>> {
        let signers = (plan.nodes.len() + ExtraAccounts::of(plan).all().len()) as u64;
        Some(Box::new(metrics::RegistryInstrument { config: plan.config.read_validated(), signers }))
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let config: Config = peer.config();
            let mut server = Server::new(&peer, config);
            let client = Arc::new(Client::new(&peer, config));
            peer.start("answers", Arc::clone(&client).read_answers());
            let visited = Arc::new(server.visited());
            peer.node.on_visit(&visited, Visited::visit);
            peer.node.on_snapshot(&visited, |visited, _| {
                Vec::from_iter(visited.registries.iter().map(|registry| registry.snapshot()))
            });
            peer.ready();
            if peer.id() == EDGE_CALLER {
                random_calls::start(&peer, config);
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
