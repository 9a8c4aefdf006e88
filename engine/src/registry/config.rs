//! The limits of a registry, and the validity of messages. Expiry is in whole seconds of this node's wall
//! clock, and includes the last second.

use super::{Message, NotReserved};
use crate::bugs::{Bug, Bugs};
use crate::units::WallMs;
use serde::{Deserialize, Serialize};

/// The default capacity, in ids.
pub const DEFAULT_MAX_ENTRIES: usize = 10_000;

/// The default maximum lifetime of a message, in seconds.
pub const DEFAULT_MAX_LIFETIME_S: u32 = 1_800;

/// What becomes of an id whose handler rejects its message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WhenRejected {
    /// The id stays reserved until it expires. Nothing is handled twice, but the sender cannot retry.
    #[default]
    Keep,
    /// The id is released. The sender can retry, but side effects before the rejection are repeated.
    Release,
}

/// The limits of a registry.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RegistryConfig {
    /// The capacity in ids, and in signers whose certificate number is remembered. 0 means
    /// [`DEFAULT_MAX_ENTRIES`], and a negative value refuses every message.
    pub max_entries: i64,
    /// The maximum lifetime of a message, in seconds. 0 means [`DEFAULT_MAX_LIFETIME_S`].
    pub max_lifetime_s: u32,
    /// What becomes of an id whose handler rejects its message.
    pub when_rejected: WhenRejected,
    /// Injected bugs.
    #[serde(skip)]
    pub bugs: Bugs,
}

impl RegistryConfig {
    /// The effective capacity in ids. 0 selects the default, and a negative value leaves no room. Each of the
    /// two injected bugs misreads one of these cases.
    pub(super) fn capacity(&self) -> usize {
        match self.max_entries {
            0 if self.bugs.has(Bug::ZeroIsUnlimited) => usize::MAX,
            0 => DEFAULT_MAX_ENTRIES,
            ..0 if self.bugs.has(Bug::NegativeIsUsual) => DEFAULT_MAX_ENTRIES,
            ..0 => 0,
            positive => usize::try_from(positive).unwrap_or(usize::MAX),
        }
    }

    /// Checks that a message has not expired, and does not expire too far ahead. `now` is rounded down to
    /// whole seconds, so a message is valid to the end of its last second.
    pub(super) fn check_lifetime(&self, message: &Message, now: WallMs) -> Result<(), NotReserved> {
        let (expires_at_s, now_s) = (message.expires_at_s, now.0 / 1_000);
        if now_s > expires_at_s.into() && !self.bugs.has(Bug::LifetimeUnchecked) {
            return Err(NotReserved::Expired { expires_at_s, now_s });
        }
        let longest_s = if self.max_lifetime_s == 0 { DEFAULT_MAX_LIFETIME_S } else { self.max_lifetime_s };
        if u64::from(expires_at_s) > now_s + u64::from(longest_s) {
            return Err(NotReserved::TooFarAhead { expires_at_s, now_s, longest_s });
        }
        Ok(())
    }

    /// Whether an id stops counting against the limit, which is exactly when its message has expired.
    pub(super) fn is_forgettable(&self, expires_at_s: u32, now: WallMs) -> bool {
        let expires_at_s = u64::from(expires_at_s);
        let now_s = now.0 / 1_000;
        now_s > expires_at_s
            || (self.bugs.has(Bug::ForgottenAtExpiry) && now_s == expires_at_s)
            || (self.bugs.has(Bug::ForgottenWithinTheSecond) && now.0 > expires_at_s * 1_000)
    }
}
