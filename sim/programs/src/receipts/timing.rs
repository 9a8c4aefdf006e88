//! When receipts are sent, and how long devices wait.

use super::keys::RECEIPTS;
use groundhog_core::plan::Key;
use groundhog_engine::receipts::Kind;
use serde::Deserialize;
use std::num::NonZeroU32;
use std::time::Duration;

/// The values of the timing keys in a plan.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(default)]
pub(super) struct Timing {
    pub introduction_window_ms: u64,
    pub ordinary_window_ms: u64,
    pub attempts: NonZeroU32,
    pub introduction_burst: NonZeroU32,
    pub deferred_ceiling_ms: u64,
    receipt_after_handler: u8,
    introduced: u8,
}

/// The defaults of the keys, for plans that omit them.
impl Default for Timing {
    fn default() -> Self {
        let default_of = |key: &Key| key.default.unsigned_abs();
        let attempts = NonZeroU32::new(default_of(&RECEIPTS.attempts) as u32);
        let burst = NonZeroU32::new(default_of(&RECEIPTS.introduction_burst) as u32);
        Self {
            introduction_window_ms: default_of(&RECEIPTS.introduction_window_ms),
            ordinary_window_ms: default_of(&RECEIPTS.ordinary_window_ms),
            attempts: attempts.expect("the range starts at 1"),
            introduction_burst: burst.expect("the range starts at 1"),
            deferred_ceiling_ms: default_of(&RECEIPTS.deferred_ceiling_ms),
            receipt_after_handler: 0,
            introduced: 0,
        }
    }
}

impl Timing {
    /// The receipt window of a message of this kind.
    pub const fn window(&self, kind: Kind) -> Duration {
        Duration::from_millis(match kind {
            Kind::Opening | Kind::Reply => self.introduction_window_ms,
            Kind::Ordinary => self.ordinary_window_ms,
        })
    }

    pub fn longest_window_ms(&self) -> u64 {
        self.introduction_window_ms.max(self.ordinary_window_ms)
    }

    /// An upper bound on the time from a send until its last window closes.
    pub fn longest_send_ms(&self) -> u64 {
        const LONGEST_RETRY_DELAY_MS: u64 = 5_200;
        u64::from(self.attempts.get()) * (self.longest_window_ms() + LONGEST_RETRY_DELAY_MS)
    }

    pub const fn is_receipt_after_handler(&self) -> bool {
        self.receipt_after_handler == 1
    }

    pub const fn are_peers_introduced(&self) -> bool {
        self.introduced == 1
    }
}
