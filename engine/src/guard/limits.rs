//! Limits on message age and on remembered peers.
//!
//! A message is *fresh* while its timestamp is neither too old nor too far ahead. The *horizon* is the
//! longest time for which an accepted message can stay fresh, and so could be replayed. A quarantine and the
//! idle time of a peer must both exceed it.

use crate::units::WallMs;
use serde::{Deserialize, Serialize};

/// The limits of a guard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Limits {
    /// The age of the oldest message that is fresh.
    pub max_age_ms: u64,
    /// How far ahead of this node's clock a message's time may be.
    pub max_skew_ms: u64,
    /// A peer is forgotten after this long without an accepted message.
    pub max_peer_age_ms: u64,
    /// The maximum number of peers, excluding dormant ones. Further peers are refused. A busy peer uses
    /// 36 KiB, for its current and previous Bloom filters.
    pub max_peers: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self::DEFAULT
    }
}

impl Limits {
    /// The defaults: five minutes of age and of skew, and one hour of peer age.
    pub const DEFAULT: Self =
        Self { max_age_ms: 300_000, max_skew_ms: 300_000, max_peer_age_ms: 3_600_000, max_peers: 4_096 };

    /// How long an accepted message can stay fresh: `max_skew_ms + max_age_ms`.
    pub const fn horizon_ms(&self) -> u64 {
        self.max_skew_ms.saturating_add(self.max_age_ms)
    }

    /// The length of a quarantine: just past the horizon, after which no accepted message is fresh.
    pub const fn wait_ms(&self) -> u64 {
        self.horizon_ms().saturating_add(1)
    }

    /// Checks that a peer is remembered for as long as its messages can be fresh.
    ///
    /// # Errors
    /// If `max_peer_age_ms` does not exceed the horizon.
    pub const fn check(&self) -> Result<(), PeerAgeTooShort> {
        let max_peer_age_ms = self.max_peer_age_ms;
        let horizon_ms = self.horizon_ms();
        if max_peer_age_ms > horizon_ms {
            Ok(())
        } else {
            Err(PeerAgeTooShort { max_peer_age_ms, horizon_ms })
        }
    }

    /// Checks that a timestamp is fresh at `now`.
    ///
    /// # Errors
    /// If it is too old or too far ahead.
    pub const fn freshness(&self, stamped: WallMs, now: WallMs) -> Result<(), NotFresh> {
        let age_ms = now.0.saturating_sub(stamped.0);
        let ahead_ms = stamped.0.saturating_sub(now.0);
        if age_ms > self.max_age_ms {
            Err(NotFresh::Stale { age_ms, max_age_ms: self.max_age_ms })
        } else if ahead_ms > self.max_skew_ms {
            Err(NotFresh::Future { ahead_ms, max_skew_ms: self.max_skew_ms })
        } else {
            Ok(())
        }
    }
}

/// An idle peer would be removed while its messages are still fresh.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a silent peer is forgotten after {max_peer_age_ms} ms, but its messages stay fresh for {horizon_ms} ms: \
     raise max_peer_age_ms above max_age_ms + max_skew_ms"
)]
pub struct PeerAgeTooShort {
    /// The configured peer age.
    pub max_peer_age_ms: u64,
    /// The horizon, which the peer age must exceed.
    pub horizon_ms: u64,
}

crate::named! {
    /// Why a message is not fresh.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum NotFresh {
        /// It is too old.
        #[error("the message is {age_ms} ms old; the limit is {max_age_ms} ms")]
        Stale { age_ms: u64, max_age_ms: u64 } = "stale",
        /// Its time is too far ahead of this node's clock.
        #[error("the timestamp is {ahead_ms} ms in the future; the limit is {max_skew_ms} ms")]
        Future { ahead_ms: u64, max_skew_ms: u64 } = "future",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn freshness_ends_one_millisecond_past_each_limit() {
        const NOW: u64 = 1_000_000;
        let (max_age_ms, max_skew_ms) = (300_000, 300_000);
        let cases = [
            (NOW, Ok(())),
            (NOW - 300_000, Ok(())),
            (NOW - 300_001, Err(NotFresh::Stale { age_ms: 300_001, max_age_ms })),
            (NOW + 300_000, Ok(())),
            (NOW + 300_001, Err(NotFresh::Future { ahead_ms: 300_001, max_skew_ms })),
            (0, Err(NotFresh::Stale { age_ms: NOW, max_age_ms })),
            (u64::MAX, Err(NotFresh::Future { ahead_ms: u64::MAX - NOW, max_skew_ms })),
        ];
        for (stamped, expected) in cases {
            assert_eq!(Limits::DEFAULT.freshness(WallMs(stamped), WallMs(NOW)), expected, "{stamped}");
        }
    }

    #[test]
    fn the_peer_age_must_exceed_the_sum_of_age_and_skew() {
        let check_peer_age = |max_peer_age_ms| Limits { max_peer_age_ms, ..Limits::DEFAULT }.check();
        let too_short = |max_peer_age_ms| Err(PeerAgeTooShort { max_peer_age_ms, horizon_ms: 600_000 });
        assert_eq!(Limits::DEFAULT.check(), Ok(()));
        assert_eq!(check_peer_age(600_001), Ok(()));
        assert_eq!(check_peer_age(600_000), too_short(600_000));
        assert_eq!(check_peer_age(301_000), too_short(301_000), "exceeding the age alone is not enough");
        // The sum of age and skew overflows. It must saturate instead of wrapping to a short horizon.
        let overflowing =
            Limits { max_age_ms: u64::MAX, max_skew_ms: 1, max_peer_age_ms: u64::MAX, max_peers: 1 };
        assert!(overflowing.check().is_err());
    }

    proptest! {
        /// Clocks run in nanoseconds but limits are in milliseconds. Rounding must not let a message through.
        #[test]
        fn a_fresh_message_is_stale_after_the_quarantine(
            max_age_ms in 0_u64..100, max_skew_ms in 0_u64..100, ahead_ms in 0_u64..100,
            accepted_ns in 0_u64..2_000_000, waited_ns in 0_u64..300_000_000,
        ) {
            let limits = Limits { max_age_ms, max_skew_ms, ..Limits::DEFAULT };
            let wall_clock_at = |ns: u64| WallMs(1_000 + ns / 1_000_000);
            let stamped = wall_clock_at(accepted_ns).plus_ms(ahead_ms.min(max_skew_ms));
            prop_assert!(limits.freshness(stamped, wall_clock_at(accepted_ns)).is_ok());
            let is_quarantine_over = waited_ns / 1_000_000 >= limits.wait_ms();
            if is_quarantine_over {
                prop_assert!(limits.freshness(stamped, wall_clock_at(accepted_ns + waited_ns)).is_err());
            }
        }
    }
}
