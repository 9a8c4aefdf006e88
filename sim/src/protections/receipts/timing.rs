//! The keys for when receipts are sent and how long devices wait.

use groundhog_engine::receipts::ReceiptsConfig;
use serde::Deserialize;
use std::num::NonZeroU32;

crate::section! {
    /// When receipts are sent, and how long devices wait.
    TIMING TimingKeys receipts {
        /// How long the sender of an introduction waits for the receipt of one attempt, in milliseconds.
        introduction_window_ms = 10_000, 1_000..=600_000;
        /// How long the sender of an ordinary message waits for the receipt of one attempt, in milliseconds.
        ordinary_window_ms = 5_000, 1_000..=600_000;
        /// Introductions that a node accepts at once after a pause.
        introduction_burst = 32, 1..=1_000_000;
        /// How long a node holds a message whose sender is not introduced yet, in milliseconds.
        deferred_ceiling_ms = 60_000, 0..=600_000;
        /// 1 sends the receipt when the handler has finished. With 0, it is sent before the handler starts.
        receipt_after_handler = 0, 0..=1;
    }
}

/// The values of [`TIMING`] in a plan.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(default)]
pub(super) struct Timing {
    pub introduction_window_ms: u64,
    pub ordinary_window_ms: u64,
    pub introduction_burst: NonZeroU32,
    pub deferred_ceiling_ms: u64,
    receipt_after_handler: u8,
}

impl Default for Timing {
    fn default() -> Self {
        let production = ReceiptsConfig::SEED;
        Self {
            introduction_window_ms: production.introduction_window_ms,
            ordinary_window_ms: production.ordinary_window_ms,
            introduction_burst: production.introduction_burst,
            deferred_ceiling_ms: production.deferred_ceiling_ms,
            receipt_after_handler: 0,
        }
    }
}

impl Timing {
    pub fn longest_window_ms(&self) -> u64 {
        self.introduction_window_ms.max(self.ordinary_window_ms)
    }

    pub const fn is_receipt_after_handler(&self) -> bool {
        self.receipt_after_handler == 1
    }
}
