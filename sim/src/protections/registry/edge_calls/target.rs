//! An extra registry that receives edge calls. It has its own limits, and is separate from the registries that
//! serve the workload.

use crate::plan::Dice;
use crate::program::Peer;
use crate::protections::edge_calls::one_of;
use crate::protections::extra_host::extra_host;
use crate::protections::registry::Config;
use crate::protections::registry::calls::{self, ExtraRegistry, RegistryId, Verdict};
use groundhog_engine::registry::{Certificate, Message, Registry, RegistryConfig, WhenRejected};
use std::time::Duration;

/// The value of `releases_rejected` for the default policy, under which the id of a message that the handler
/// rejects stays in the registry.
const KEEPS_REJECTED: bool = false;

/// The target of edge calls: a registry, with what the caller must know about it. Each clone acts as a separate
/// connection.
#[derive(Clone)]
pub struct Target {
    pub peer: Peer,
    /// Tells the reference model which registry a call goes to, and what its limits are.
    id: RegistryId,
    /// How far ahead its messages may expire.
    pub lifetime_s: u64,
    registry: Registry,
}

impl Target {
    /// `number` distinguishes the registry from the other extra registries of this boot.
    pub fn with_defaults(peer: &Peer, number: u32) -> Self {
        let extra = ExtraRegistry { number, ..ExtraRegistry::default() };
        Self::new(peer, extra, KEEPS_REJECTED, RegistryConfig::default())
    }

    pub fn with_max_entries(peer: &Peer, number: u32, max_entries: i64) -> Self {
        let extra = ExtraRegistry { number, max_entries, ..ExtraRegistry::default() };
        Self::new(peer, extra, KEEPS_REJECTED, RegistryConfig { max_entries, ..RegistryConfig::default() })
    }

    pub fn with_random_limits(peer: &Peer, number: u32, dice: &mut Dice) -> Self {
        // The extremes are negative limits, 0 for the default, and values that a narrower integer type would
        // truncate. Two in five registries get one.
        let extreme = one_of(dice, &[i64::MIN, -2, 0, 1 << 16, 1 << 32, (1 << 32) + 1, i64::MAX]);
        let max_entries = one_of(dice, &[1, 2, 5, extreme, extreme]);
        let max_lifetime_s = one_of(dice, &[0, 1, 3, (1 << 16) + 1, u32::MAX]);
        let releases_rejected = dice.per_mille(500);
        let when_rejected = if releases_rejected { WhenRejected::Release } else { WhenRejected::Keep };
        let config =
            RegistryConfig { max_entries, max_lifetime_s, when_rejected, ..RegistryConfig::default() };
        Self::new(peer, ExtraRegistry { number, max_entries, max_lifetime_s }, releases_rejected, config)
    }

    /// `extra` and `releases_rejected` describe the registry to the reference model, and `config` configures
    /// the engine. They must agree.
    fn new(peer: &Peer, extra: ExtraRegistry, releases_rejected: bool, config: RegistryConfig) -> Self {
        Self {
            peer: peer.clone(),
            id: RegistryId { releases_rejected, extra: Some(extra) },
            // This resolves a limit of 0 to the default.
            lifetime_s: Config::default().with_limits_of(extra).lifetime_limit_s(),
            registry: Registry::new(&extra_host(peer), RegistryConfig { bugs: peer.bugs(), ..config }),
        }
    }

    /// Submits a message. `authenticate` gives its certificate, if it has one, or `Err` for a forgery.
    /// `handle` gives the handler's verdict, or `None` to cancel the submission.
    pub async fn submit(
        &self,
        message: Message,
        authenticate: impl Future<Output = Result<Option<Certificate>, ()>>,
        handle: impl Future<Output = Option<Verdict>>,
    ) {
        calls::submit(&self.peer, &self.registry, self.id, message, authenticate, handle).await;
    }

    /// Submits a message that passes authentication and that the handler accepts.
    pub async fn submit_acceptable(&self, message: Message, certificate: Option<Certificate>) {
        self.submit(message, async { Ok(certificate) }, async { Some(Ok(())) }).await;
    }

    /// Returns `result` after a delay.
    pub async fn delayed<T>(&self, delay_ms: u64, result: T) -> T {
        if delay_ms > 0 {
            self.peer.host().sleep(Duration::from_millis(delay_ms)).await;
        }
        result
    }
}
