//! Calls a guard, on either store.

use super::call::{Input, Verb};
use super::caller::{Caller, Repeatable};
use super::engine::{Engine, FLIPPED_BIT, NETWORK, Opener, ReadSetting, Target, Unit};
use crate::world::DATA_DIRECTORY;
use futures_util::future::BoxFuture;
use groundhog_engine::guard::{
    Connection, Guard, GuardConfig, JournalOptions, envelope::Envelope, limits::Limits, regime::Shown,
};
use groundhog_engine::{host::disk::DiskPath, units::Sequence};
use std::num::NonZeroU64;
use std::sync::Arc;

pub const ENGINE: Engine = Engine {
    content: &[("ahead_ms", Unit::Ms), ("behind_ms", Unit::Ms)],
    delivery: &[
        FLIPPED_BIT,
        ("relay", Unit::UpTo(7)),
        ("other_network", Unit::Flag),
        ("shows_nothing", Unit::Choice),
        ("shows_unproven", Unit::Choice),
    ],
    other_calls: &[(Verb::Send, &[("more_sequences", Unit::Count)]), (Verb::Tend, &[])],
    // The interval between cleanups, and the size of a filter.
    constants: &[(Unit::Ms, 60_000), (Unit::Count, 8_000)],
    configure,
};

fn configure(read: ReadSetting<'_>) -> Opener {
    let max_age_ms = read("max_age_ms", Unit::Ms, 300_000);
    let max_skew_ms = read("max_skew_ms", Unit::Ms, 300_000);
    let max_peer_age_ms = max_age_ms + max_skew_ms + read("peer_age_above_horizon_ms", Unit::Ms, 3_000_000);
    let max_peers = read("max_peers", Unit::Count, 4_096) as usize;
    let limits = Limits { max_age_ms, max_skew_ms, max_peer_age_ms, max_peers };
    let mut options = JournalOptions::default();
    let max_dormant_peers = read("max_dormant_peers", Unit::Count, 16_384) as usize;
    options.spare_bytes = read("spare_bytes", Unit::Bytes, 262_144) as u32;
    let lease_length = read("lease_length", Unit::Count, 1_000).try_into().expect("a setting is not 0");
    // This boot opens a journal, and imports any files. The first is 1.
    let journal_boot = read("journal_boot", Unit::UpTo(3), 2);
    let open = async move |caller: Caller| {
        let peer = &caller.peer;
        let defaults = GuardConfig::new(NETWORK, caller.account);
        let config = GuardConfig {
            crypto: peer.crypto(),
            limits,
            max_dormant_peers,
            lease_length,
            bugs: peer.bugs(),
            ..defaults
        };
        let root = DiskPath::new(DATA_DIRECTORY);
        let guard = if u64::from(peer.life().0) + 1 < journal_boot {
            Guard::open(peer.host(), root, config).await
        } else {
            Guard::open_journal(peer.host(), root, config, options).await
        };
        let guard = guard.ok()?;
        Some(Arc::new(OpenGuard { caller, guard }) as _)
    };
    Box::new(move |caller| Box::pin(async move { open(caller).await }))
}

struct OpenGuard {
    caller: Caller,
    guard: Guard,
}

impl OpenGuard {
    async fn receive(&self, input: &Input) -> Result<(), &'static str> {
        let Input { step, account, .. } = input;
        let header = (Sequence(input.sequence), input.stamped);
        let content = (0, input.unique_bytes().to_vec().into());
        let keys = self.caller.keys_of(*account);
        let mut envelope = Envelope::sign(&keys, header, content, step.network(), self.caller.peer.crypto());
        envelope.payload = step.tampered(&envelope.payload);
        let regime = if step.has("shows_unproven") { Shown::Unproven } else { Shown::Durable };
        let shown = (!step.has("shows_nothing")).then_some(regime);
        let connection =
            Connection { peer: self.caller.keys_of(account + step.get("relay")).public().did(), shown };
        self.guard.receive(&envelope, connection).await.map_err(|refused| refused.reason.id())?;
        self.caller.acted(input, Repeatable::Never);
        Ok(())
    }
}

impl Target for OpenGuard {
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(async move {
            match input.step.verb {
                Verb::Receive | Verb::Repeat => self.receive(&input).await?,
                Verb::Send => {
                    let count = NonZeroU64::MIN.saturating_add(input.step.get("more_sequences"));
                    let issued = self.guard.issue(count).await.map_err(|error| error.id())?;
                    self.caller.issued(&input, [0; 2], issued.first.0, issued.last.0);
                }
                // A failed removal changes nothing.
                Verb::Tend => _ = self.guard.clean_up().await,
                _ => unreachable!("only the first action opens an engine"),
            }
            Ok(())
        })
    }
}
