//! The configuration of the receipt protocol on one *device*, which is this protocol's term for a node.

use super::frame::Kind;
use super::waits::ATTEMPTS;
use crate::bugs::Bugs;
use serde::Deserialize;
use std::num::{NonZeroU32, NonZeroU64, NonZeroUsize};
use std::time::Duration;

/// How a device's receipts are set up.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ReceiptsConfig {
    /// The number of attempts that the receiver remembers in its seen table, to recognise duplicates.
    pub seen_capacity: NonZeroUsize,
    /// The maximum number of sends waiting for a receipt.
    pub waits: usize,
    /// The number of attempts after which a send gives up.
    pub attempts: NonZeroU32,
    /// A message is taken while fewer than this many wait for their receipt or their handler. If a few senders
    /// have filled that backlog, the others have a reserve of up to half as many more. All
    /// [claimed](super::Sender::Claimed) senders count as one.
    pub max_backlog: usize,
    /// How long the sender of an introduction waits for the receipt of one attempt.
    pub introduction_window_ms: u64,
    /// How long the sender of an ordinary message waits for the receipt of one attempt.
    pub ordinary_window_ms: u64,
    /// The sustained rate limit on introductions, shared by all senders.
    pub introductions_per_s: NonZeroU32,
    /// The burst size of that limit.
    pub introduction_burst: NonZeroU32,
    /// The maximum number of messages deferred until their sender is introduced.
    pub deferred_capacity: usize,
    /// The maximum time for which a message is deferred.
    pub deferred_ceiling_ms: u64,
    /// The interval at which the handler of a deferred message is called again.
    pub deferred_retry_ms: NonZeroU64,
    /// How many handlers run at once. With 1 they run in the order in which their receipts were sent.
    pub handlers: NonZeroU32,
    /// Whether this device can receive receipts. If not, a send completes once it is written, without
    /// confirmation.
    pub reads_receipts: bool,
    /// The enabled injected bugs.
    #[serde(skip)]
    pub bugs: Bugs,
}

impl ReceiptsConfig {
    /// The production configuration; see `docs/receipts.md`.
    pub const DEFAULT: ReceiptsConfig = ReceiptsConfig {
        seen_capacity: NonZeroUsize::new(1_024).unwrap(),
        waits: 256,
        attempts: ATTEMPTS,
        max_backlog: 1_024,
        introduction_window_ms: 10_000,
        ordinary_window_ms: 5_000,
        introductions_per_s: NonZeroU32::new(8).unwrap(),
        introduction_burst: NonZeroU32::new(32).unwrap(),
        deferred_capacity: 64,
        deferred_ceiling_ms: 60_000,
        deferred_retry_ms: NonZeroU64::new(1_000).unwrap(),
        handlers: NonZeroU32::MAX,
        reads_receipts: true,
        bugs: Bugs::NONE,
    };

    /// How long a sender waits for the receipt of one attempt.
    pub const fn window(&self, kind: Kind) -> Duration {
        let is_introduction = kind.is_introduction();
        let window_ms = if is_introduction { self.introduction_window_ms } else { self.ordinary_window_ms };
        Duration::from_millis(window_ms)
    }
}

impl Default for ReceiptsConfig {
    fn default() -> Self {
        Self::DEFAULT
    }
}
