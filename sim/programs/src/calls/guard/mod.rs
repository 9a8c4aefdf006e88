//! Calls a guard, on either store.

mod reasons;

pub(super) use reasons::Reasons;

use super::arguments::ARG;
use super::call::{Input, Verb};
use super::caller::{Caller, Repeatable, locked};
use super::engine::{Engine, NETWORK, Opener, Target, Unit};
use super::machine::MachineOptions;
use super::settings::{Setting, Settings};
use crate::guard::keys::GUARD;
use futures_util::future::BoxFuture;
use groundhog_core::world::DATA_DIRECTORY;
use groundhog_engine::guard::{
    Connection, Guard, GuardConfig, IssueError, JournalOptions, Refused, envelope::Envelope, limits::Limits,
    regime::Shown,
};
use groundhog_engine::{host::disk::DiskPath, units::Sequence};
use std::num::NonZeroU64;
use std::sync::Arc;

pub const ENGINE: Engine = Engine {
    opening: Verb::OpenGuard,
    content: &[ARG.ahead_ms, ARG.behind_ms],
    delivery: &[ARG.flipped_bit, ARG.relay, ARG.other_network, ARG.shows_nothing, ARG.shows_unproven],
    other_calls: &[(Verb::Send, &[ARG.more_sequences]), (Verb::Tend, &[])],
    // The interval between cleanups, and the size of a filter.
    constants: &[(Unit::Ms, 60_000), (Unit::Count, 8_000)],
    configure,
};

fn configure(settings: &mut Settings) -> Opener {
    let mut limits = Limits::DEFAULT;
    let margin_ms = limits.max_peer_age_ms - limits.horizon_ms();
    let margin_ms: u64 = settings.read(Setting::new("peer_age_above_horizon_ms", margin_ms as i64));
    limits.max_age_ms = settings.key(&GUARD.max_age_ms);
    limits.max_skew_ms = settings.key(&GUARD.max_skew_ms);
    limits.max_peer_age_ms = limits.horizon_ms() + margin_ms;
    limits.max_peers = settings.key(&GUARD.max_peers);
    let max_dormant_peers = settings.key(&GUARD.max_dormant_peers);
    let lease_length = settings.key(&GUARD.lease_length);
    let mut options = JournalOptions::default();
    options.spare_bytes = settings.key_as("spare_bytes", &GUARD.journal_spare_bytes);
    // This boot opens a journal, and imports any files. The first is 1.
    let journal_boot = settings.read(Setting { unit: Unit::UpTo(3), ..Setting::new("journal_boot", 2) });
    let machine = MachineOptions::read(settings);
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
        let host = machine.host(&caller);
        let guard = if u64::from(peer.life().0) + 1 < journal_boot {
            Guard::open(&host, root, config).await
        } else {
            Guard::open_journal(&host, root, config, options).await
        };
        let guard = guard.ok()?;
        Some(Arc::new(OpenGuard { caller, guard, limits }) as _)
    };
    Box::new(move |caller| Box::pin(async move { open(caller).await }))
}

struct OpenGuard {
    caller: Caller,
    guard: Guard,
    limits: Limits,
}

impl OpenGuard {
    async fn receive(&self, input: &Input) -> Result<(), &'static str> {
        let Input { step, account, .. } = input;
        let header = (Sequence(input.sequence), input.stamped);
        let content = (0, input.unique_bytes().to_vec().into());
        let keys = self.caller.keys_of(*account);
        let mut envelope = Envelope::sign(&keys, header, content, step.network(), self.caller.peer.crypto());
        envelope.payload = step.tampered(&envelope.payload);
        let regime = if step.with.shows_unproven { Shown::Unproven } else { Shown::Durable };
        let shown = (!step.with.shows_nothing).then_some(regime);
        let connection =
            Connection { peer: self.caller.keys_of(account + step.with.relay).public().did(), shown };
        let ticket = locked(&self.caller.history).guard.submit(input, self.caller.peer.life());
        if let Err(Refused { reason, .. }) = self.guard.receive(&envelope, connection).await {
            let is_confirmed = locked(&self.caller.history).guard.confirm(ticket, input, &reason, self);
            self.caller.justify(format_args!("message {}", input.id), reason.id(), is_confirmed);
            return Err(reason.id());
        }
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
                    let count = NonZeroU64::MIN.saturating_add(input.step.with.more_sequences);
                    let issued = self.guard.issue(count).await.map_err(|error| {
                        let is_of_disk = matches!(error, IssueError::Unreadable | IssueError::NotDurable(_));
                        self.caller.justify(
                            "a sequence",
                            error.id(),
                            is_of_disk && self.caller.has_disk_failed(),
                        );
                        error.id()
                    })?;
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
