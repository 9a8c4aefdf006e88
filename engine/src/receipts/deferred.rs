//! The messages whose sender's introduction is in flight: they are held, and their handler is tried again.
//!
//! Promise: a message that is held was answered when it arrived, so nothing is sent for it here, whatever becomes of it. The
//! queue is bounded, and nothing stays in it longer than its ceiling.

use super::config::ReceiptsConfig;
use crate::units::MonotonicNs;
use std::time::Duration;

crate::named! {
    /// Why a message was given up whose handler could not do its work yet. Its sender is not told.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum GaveUp {
        /// The introduction that it waited for was abandoned.
        #[error("the introduction of its sender was abandoned")]
        Abandoned = "introduction-abandoned",
        /// It was held as long as may be.
        #[error("its sender was not introduced within {} s", ceiling.as_secs_f64())]
        Expired { ceiling: Duration } = "held-too-long",
        /// There was no place for it.
        #[error("the deferred queue is full with {capacity} messages")]
        QueueFull { capacity: usize } = "deferred-queue-full",
    }
}

/// A place in the queue, given back to [`Deferred::leaves`].
#[derive(Debug)]
pub struct Held {
    since: MonotonicNs,
}

/// The queue's places. Each message is kept by the task that tries its handler.
#[derive(Debug)]
pub struct Deferred {
    config: ReceiptsConfig,
    held: usize,
}

impl Deferred {
    /// An empty queue.
    pub const fn new(config: ReceiptsConfig) -> Self {
        Self { config, held: 0 }
    }

    /// How many messages are held.
    #[cfg(test)]
    pub(super) const fn held(&self) -> usize {
        self.held
    }

    /// A message takes a place.
    ///
    /// # Errors
    /// [`GaveUp::QueueFull`].
    pub const fn hold(&mut self, now: MonotonicNs) -> Result<Held, GaveUp> {
        let capacity = self.config.deferred_capacity;
        if self.held >= capacity {
            return Err(GaveUp::QueueFull { capacity });
        }
        self.held += 1;
        Ok(Held { since: now })
    }

    /// How long to wait before the handler is tried again. The last try is at the ceiling.
    ///
    /// # Errors
    /// [`GaveUp::Expired`].
    pub fn again_after(&self, held: &Held, now: MonotonicNs) -> Result<Duration, GaveUp> {
        let ceiling = Duration::from_millis(self.config.deferred_ceiling_ms);
        let left = ceiling.saturating_sub(now.since(held.since));
        if left.is_zero() {
            return Err(GaveUp::Expired { ceiling });
        }
        Ok(left.min(Duration::from_millis(self.config.deferred_retry_ms.get())))
    }

    /// A message was handled or given up.
    pub fn leaves(&mut self, _: Held) {
        self.held -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::num::NonZeroU64;

    const S: u64 = 1_000_000_000;
    const CONFIG: ReceiptsConfig = ReceiptsConfig {
        deferred_capacity: 2,
        deferred_ceiling_ms: 10_000,
        deferred_retry_ms: NonZeroU64::new(4_000).unwrap(),
        ..ReceiptsConfig::SEED
    };

    #[test]
    fn a_full_queue_refuses_until_one_leaves() {
        let mut queue = Deferred::new(CONFIG);
        let first = queue.hold(MonotonicNs(0)).unwrap();
        let _second = queue.hold(MonotonicNs(0)).unwrap();
        assert_eq!(queue.hold(MonotonicNs(0)).unwrap_err(), GaveUp::QueueFull { capacity: 2 });
        queue.leaves(first);
        assert_eq!(queue.held(), 1);
        queue.hold(MonotonicNs(0)).unwrap();
    }

    #[test]
    fn the_last_try_is_at_the_ceiling() {
        let mut queue = Deferred::new(CONFIG);
        let held = queue.hold(MonotonicNs(5 * S)).unwrap();
        let after = |now_s| queue.again_after(&held, MonotonicNs(now_s * S));
        assert_eq!([5, 9, 13].map(after), [4, 4, 2].map(|s| Ok(Duration::from_secs(s))));
        assert_eq!(after(15), Err(GaveUp::Expired { ceiling: Duration::from_secs(10) }));
    }
}
