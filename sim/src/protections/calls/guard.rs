//! Calls a guard, on either store.

use super::call::{Input, NETWORK, ReadSetting, Unit, Verb};
use super::caller::{Caller, Target, keys_of, locked};
use crate::units::SimTime;
use crate::world::DATA_DIRECTORY;
use futures_util::future::BoxFuture;
use groundhog_engine::guard::{Connection, Guard, GuardConfig, JournalOptions};
use groundhog_engine::guard::{envelope::Envelope, limits::Limits, regime::Shown};
use groundhog_engine::{host::disk::DiskPath, units::Sequence};
use std::num::NonZeroU64;
use std::sync::Arc;

/// The interval between cleanups, and the size of a filter.
pub const CONSTANTS: &[(Unit, u64)] = &[(Unit::Ms, 60_000), (Unit::Count, 8_000)];

/// Whether a guard may have discarded a peer's floor, which only idle removal and a migration do.
#[derive(Default)]
pub struct PeerHistory {
    accepted_at: SimTime,
    is_durable: bool,
    /// The latest time at which that may have happened.
    forgotten_at: Option<SimTime>,
}

pub struct Config {
    limits: Limits,
    options: JournalOptions,
    lease_length: u64,
    /// The boot that opens a journal, and imports any files. The first is 1.
    journal_boot: u64,
}

pub fn configure(read: ReadSetting<'_>) -> Config {
    let max_age_ms = read("max_age_ms", Unit::Ms, 300_000);
    let max_skew_ms = read("max_skew_ms", Unit::Ms, 300_000);
    let max_peer_age_ms = max_age_ms + max_skew_ms + read("peer_age_above_horizon_ms", Unit::Ms, 3_000_000);
    let max_peers = read("max_peers", Unit::Count, 4_096) as usize;
    let mut options = JournalOptions::default();
    options.max_dormant_peers = read("max_dormant_peers", Unit::Count, 16_384) as usize;
    options.spare_bytes = read("spare_bytes", Unit::Bytes, 262_144) as u32;
    let limits = Limits { max_age_ms, max_skew_ms, max_peer_age_ms, max_peers };
    let lease_length = read("lease_length", Unit::Count, 1_000);
    Config { limits, options, lease_length, journal_boot: read("journal_boot", Unit::Count, 2) }
}

pub async fn open(caller: Caller, config: Config) -> Option<Arc<dyn Target>> {
    let Config { limits, options, lease_length, journal_boot } = config;
    let peer = &caller.peer;
    let defaults = GuardConfig::new(NETWORK, peer.key_pair().public().did());
    let config = GuardConfig { crypto: peer.crypto(), limits, bugs: peer.bugs(), ..defaults };
    let root = DiskPath::new(DATA_DIRECTORY);
    let guard = if u64::from(peer.life().0) + 1 < journal_boot {
        Guard::open_with_dormant_limit(peer.host(), root, config, options.max_dormant_peers).await
    } else {
        Guard::open_journal(peer.host(), root, config, options).await
    };
    let guard = guard.ok()?.with_lease_length(NonZeroU64::new(lease_length)?);
    Some(Arc::new(OpenGuard { caller, guard, limits }))
}

struct OpenGuard {
    caller: Caller,
    guard: Guard,
    limits: Limits,
}

impl OpenGuard {
    /// Updates the history before a verdict, and again after an acceptance. Returns `forgotten_at`.
    fn track(&self, input: &Input, shows_durable: bool, is_accepted: bool) -> Option<SimTime> {
        let now = self.caller.peer.node.alive(|world| world.now())?;
        let mut history = locked(&self.caller.history);
        let peer = history.guard_peers.entry(input.account).or_default();
        let is_idle = now.0 - peer.accepted_at.0 >= self.limits.max_peer_age_ms * 1_000_000;
        // A dormant peer can be evicted, and must then migrate again.
        peer.is_durable &= !is_idle;
        if is_idle || (shows_durable && !peer.is_durable) {
            peer.forgotten_at = Some(now);
        }
        if is_accepted {
            peer.accepted_at = peer.accepted_at.max(input.step.at);
            peer.is_durable |= shows_durable;
        }
        peer.forgotten_at
    }

    async fn receive(&self, input: &Input) -> Result<(), &'static str> {
        let Input { step, account, .. } = input;
        let header = (Sequence(input.sequence), input.stamped);
        let content = (0, vec![0; step.get("bytes") as usize + 1].into());
        let mut envelope =
            Envelope::sign(&keys_of(*account), header, content, step.network(), self.caller.peer.crypto());
        envelope.payload = step.tampered(&envelope.payload);
        let otherwise = step.has("shows_unproven").then_some(Shown::Unproven);
        let shown = if step.has("shows_durable") { Some(Shown::Durable) } else { otherwise };
        let connection = Connection { peer: keys_of(account + step.get("relay")).public().did(), shown };
        let shows_durable = step.has("shows_durable") && !step.has("relay") && !step.is_forged();
        self.track(input, shows_durable, false);
        self.guard.receive(&envelope, connection).await.map_err(|refused| refused.reason.id())?;
        let forgotten_at = self.track(input, shows_durable, true);
        self.caller.acted(input, |since, _| forgotten_at >= Some(since));
        Ok(())
    }
}

impl Target for OpenGuard {
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(async move {
            match input.step.verb {
                Verb::Receive | Verb::Repeat => self.receive(&input).await?,
                Verb::Send => {
                    let count = NonZeroU64::MIN.saturating_add(input.step.get("bytes"));
                    let issued = self.guard.issue(count).await.map_err(|error| error.id())?;
                    self.caller.issued(&input, [0; 2], issued.first.0, issued.last.0);
                }
                // A failed removal changes nothing.
                Verb::Tend => _ = self.guard.clean_up().await,
                Verb::OpenStreams | Verb::OpenGuard => {}
            }
            Ok(())
        })
    }
}
