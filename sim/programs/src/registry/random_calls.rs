//! The [random calls](crate::calls) of a registry, which the reference model checks.

use super::Config;
use super::calls::{self, ExtraRegistry, RegistryId};
use crate::calls::arguments::{ARG, Argument};
use crate::calls::call::Input;
use crate::calls::call::Verb::{OpenRegistry, Receive, Repeat};
use crate::calls::caller::{Caller, Repeatable};
use crate::calls::engine::{Engine, Opener, Target, Unit};
use crate::calls::extra;
use crate::calls::extra::FixedCalls;
use crate::calls::settings::{Setting, Settings};
use futures_util::future::{BoxFuture, Either, pending, ready, select};
use groundhog_core::program::Peer;
use groundhog_engine::identity::signing::sha256;
use groundhog_engine::registry::{
    Certificate, Message, MessageId, Registry, RegistryConfig, Rejection, WhenRejected,
};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

pub const ENGINE: Engine = Engine {
    opening: OpenRegistry,
    content: &[ARG.ahead_ms, ARG.behind_ms, ARG.longest_lifetime, ARG.expiry_bit],
    delivery: &[
        ARG.flipped_bit,
        ARG.authentication_ms,
        ARG.handler_ms,
        ARG.fails,
        ARG.panics,
        ARG.uncertified,
        ARG.at_expiry,
        // The id, the signer and the number of its certificate.
        Argument { unit: Unit::Bit(256 + 256 + 64), ..ARG.lookalike_bit },
    ],
    other_calls: &[],
    constants: &[(Unit::Ms, 1_000)],
    configure,
};

/// A message waits for its expiry only if that is near. This exceeds the default lifetime.
const MAX_WAIT_MS: u64 = 2_000_000;

/// A negative limit leaves no room, but a message that expires in its authentication is refused for that.
const NO_ROOM: FixedCalls = FixedCalls {
    settings: &[("max_entries", -1)],
    calls: &[(0, Receive, "", &[]), (0, Receive, "", &[(ARG.authentication_ms, 1_000)])],
};

/// The third signer replaces the first, so only that one may then use an older certificate. The certificate of a
/// message that is refused does not count.
const SIGNERS: FixedCalls = FixedCalls {
    settings: &[("max_entries", 2)],
    calls: &[
        (0, Receive, "", &[(ARG.sequence, 5)]),
        (2_000, Receive, "", &[(ARG.sequence, 5), (ARG.account, 1)]),
        (4_000, Receive, "", &[(ARG.sequence, 5), (ARG.account, 2)]),
        (6_000, Receive, "", &[(ARG.sequence, 4), (ARG.account, 1)]),
        (8_000, Receive, "", &[(ARG.sequence, 4), (ARG.account, 2)]),
        (10_000, Receive, "", &[(ARG.sequence, 4)]),
        (12_000, Receive, "", &[(ARG.sequence, 5), (ARG.ahead_ms, 1_000), (ARG.more, 2)]),
        (16_000, Receive, "", &[(ARG.sequence, 6)]),
    ],
};

/// Overfills a default registry, which must still recognise a duplicate, and lets all its ids expire.
const FLOOD: FixedCalls = FixedCalls {
    settings: &[],
    calls: &[
        (0, Receive, "flood", &[(ARG.longest_lifetime, 1), (ARG.more, 10_000)]),
        (0, Repeat, "flood", &[]),
        (1_801_000, Receive, "", &[(ARG.uncertified, 1)]),
    ],
};

/// Starts the calls that `probes` and `probe_floods` ask for.
pub(super) fn start(peer: &Peer, config: Config) {
    if config.probe_floods == 1 {
        extra::start(peer, &ENGINE, &[&NO_ROOM, &SIGNERS, &FLOOD], config.probes);
    } else if config.probes > 0 {
        extra::start(peer, &ENGINE, &[&NO_ROOM, &SIGNERS], config.probes);
    }
}

fn configure(settings: &mut Settings) -> Opener {
    let releases_rejected = settings.flag("releases_rejected");
    let when_rejected = if releases_rejected { WhenRejected::Release } else { WhenRejected::Keep };
    // A registry allocates nothing by its limits, and takes its own default for a limit of 0.
    let entries = Setting::new("max_entries", super::SPECIFIED_ENTRIES as i64);
    let max_entries = settings.read_given(Setting { range: i64::MIN..=i64::MAX, ..entries }).unwrap_or(0);
    let lifetime = Setting::new("max_lifetime_ms", i64::from(super::SPECIFIED_LIFETIME_S) * 1_000);
    let lifetime_ms = settings.read_given(Setting { range: 0..=i64::from(u32::MAX) * 1_000, ..lifetime });
    let max_lifetime_s = lifetime_ms.map_or(0, |ms| ms.unsigned_abs().div_ceil(1_000) as u32);
    Box::new(move |caller| {
        let config = RegistryConfig { max_entries, max_lifetime_s, when_rejected, bugs: caller.peer.bugs() };
        let extra = ExtraRegistry { number: caller.extra.unwrap_or(0), max_entries, max_lifetime_s };
        let target = CalledRegistry {
            registry: Registry::new(&caller.host(), config),
            id: RegistryId { releases_rejected, extra: Some(extra) },
            lifetime_s: Config::default().with_limits_of(extra).lifetime_limit_s(),
            caller,
        };
        Box::pin(ready(Some(Arc::new(target) as _)))
    })
}

struct CalledRegistry {
    caller: Caller,
    registry: Registry,
    id: RegistryId,
    lifetime_s: u64,
}

impl CalledRegistry {
    /// An id always has the same expiry, as it would if it were a digest of its message.
    fn message_of(&self, input: &Input) -> (Message, Certificate) {
        let with = &input.step.with;
        let expiry_s =
            input.stamped.0 / 1_000 + with.longest_lifetime.map_or(0, |nth| self.lifetime_s + nth.get() - 1);
        let flipped = with.expiry_bit.map_or(0, |bit| 1 << (bit.get() - 1));
        let expires_at_s = u32::try_from(expiry_s).unwrap_or(u32::MAX) ^ flipped;
        let mut id = sha256(&[&input.unique_bytes()]);
        let mut signer = sha256(&[&input.account.to_be_bytes()]);
        let mut number = input.sequence.to_be_bytes();
        input.step.make_lookalike(&mut [&mut id, &mut signer, &mut number]);
        (
            Message { id: MessageId(id), expires_at_s },
            Certificate { signer, number: u64::from_be_bytes(number) },
        )
    }

    async fn receive(&self, input: &Input) -> Result<(), &'static str> {
        let Self { caller, id, .. } = self;
        let with = &input.step.with;
        let (message, certificate) = self.message_of(input);
        if let Some(nth) = with.at_expiry {
            let edge_ms = u64::from(message.expires_at_s) * 1_000 + [0, 999, 1_000][nth.get() as usize - 1];
            let wait_ms = edge_ms.saturating_sub(caller.peer.host().wall_now().0);
            caller.stall(if wait_ms <= MAX_WAIT_MS { wait_ms } else { 0 }).await;
        }
        // The model must see how a handler ends, so the callbacks decide in which of them a cancellation falls.
        let authenticated_us = with.authentication_ms * 1_000;
        let is_cancelled_early = with.cancel_us.is_some_and(|cancel_us| cancel_us < authenticated_us);
        let authenticate = async {
            if is_cancelled_early {
                pending::<()>().await;
            }
            caller.stall(with.authentication_ms).await;
            if input.step.is_forged() { Err(()) } else { Ok((!with.uncertified).then_some(certificate)) }
        };
        let handle = async {
            let is_released = id.releases_rejected && (with.fails || with.panics);
            if !is_released && with.lookalike_bit.is_none() {
                caller.acted(input, Repeatable::AfterRestart);
            }
            let left_us = with.cancel_us.map_or(u64::MAX, |cancel_us| cancel_us - authenticated_us);
            if left_us < with.handler_ms * 1_000 {
                caller.stall_for(Duration::from_micros(left_us)).await;
                return None;
            }
            caller.stall(with.handler_ms).await;
            Some(match (with.panics, with.fails) {
                (true, _) => Err(Rejection::Panicked),
                (false, true) => Err(Rejection::Rejected(())),
                (false, false) => Ok(()),
            })
        };
        // Each call is a connection, with a clone of its own.
        let registry = self.registry.clone();
        let submission = pin!(calls::submit(&caller.peer, &registry, *id, message, authenticate, handle));
        let cancellation =
            if is_cancelled_early { caller.cancellation(&input.step) } else { Box::pin(pending()) };
        match select(submission, cancellation).await {
            Either::Left((Some(Err(rejection)), _)) => Err(rejection.id()),
            _ => Ok(()),
        }
    }
}

impl Target for CalledRegistry {
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(async move { self.receive(&input).await })
    }

    fn cancels_its_calls(&self) -> bool {
        true
    }
}
