//! The queue of deferred messages, whose handler is retried while their sender's introduction is in flight.
//!
//! A deferred message was acknowledged on arrival, so nothing more is sent for it. Both the queue's length
//! and the time in it are bounded.

use super::config::ReceiptsConfig;
use crate::units::MonotonicNs;
use std::time::Duration;

crate::named! {
    /// Why a deferred message was abandoned. Its sender is not notified.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum GaveUp {
        /// The introduction that it waited for was abandoned.
        #[error("the introduction of its sender was abandoned")]
        Abandoned = "introduction-abandoned",
        /// It reached the time limit for deferral.
        #[error("its sender was not introduced within {} s", ceiling.as_secs_f64())]
        Expired { ceiling: Duration } = "held-too-long",
        /// The queue was full.
        #[error("the deferred queue is full with {capacity} messages")]
        QueueFull { capacity: usize } = "deferred-queue-full",
    }
}

/// An occupied slot in the queue. [`Deferred::hold`] takes one, and [`Deferred::leaves`] frees it.
#[derive(Debug)]
pub struct Held {
    deferred_at: MonotonicNs,
}

/// Counts the queue's occupied slots. Each message itself is owned by the task that retries its handler.
#[derive(Debug)]
pub struct Deferred {
    config: ReceiptsConfig,
    occupied: usize,
}

impl Deferred {
    /// An empty queue.
    pub const fn new(config: ReceiptsConfig) -> Self {
        Self { config, occupied: 0 }
    }

    /// The number of deferred messages.
    pub(super) const fn occupied(&self) -> usize {
        self.occupied
    }

    /// Takes a slot for a message.
    pub const fn hold(&mut self, now: MonotonicNs) -> Result<Held, GaveUp> {
        let capacity = self.config.deferred_capacity;
        if self.occupied >= capacity {
            return Err(GaveUp::QueueFull { capacity });
        }
        self.occupied += 1;
        Ok(Held { deferred_at: now })
    }

    /// Returns the delay before the handler's next run. The last run is at the time limit.
    pub(crate) fn again_after(&self, held: &Held, now: MonotonicNs) -> Result<Duration, GaveUp> {
        let ceiling = Duration::from_millis(self.config.deferred_ceiling_ms);
        let time_left = ceiling.saturating_sub(now.since(held.deferred_at));
        if time_left.is_zero() {
            return Err(GaveUp::Expired { ceiling });
        }
        Ok(time_left.min(Duration::from_millis(self.config.deferred_retry_ms.get())))
    }

    /// Frees the slot of a message that was handled or abandoned.
    pub fn leaves(&mut self, _: Held) {
        self.occupied -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::num::NonZeroU64;

    const SECOND_NS: u64 = 1_000_000_000;
    const CONFIG: ReceiptsConfig = ReceiptsConfig {
        deferred_capacity: 2,
        deferred_ceiling_ms: 10_000,
        deferred_retry_ms: NonZeroU64::new(4_000).unwrap(),
        ..ReceiptsConfig::DEFAULT
    };

    #[test]
    fn a_full_queue_refuses_until_a_slot_is_freed() {
        let mut queue = Deferred::new(CONFIG);
        let first = queue.hold(MonotonicNs(0)).unwrap();
        let _second = queue.hold(MonotonicNs(0)).unwrap();
        assert_eq!(queue.hold(MonotonicNs(0)).unwrap_err(), GaveUp::QueueFull { capacity: 2 });
        queue.leaves(first);
        assert_eq!(queue.occupied(), 1);
        queue.hold(MonotonicNs(0)).unwrap();
    }

    #[test]
    fn the_last_retry_is_at_the_time_limit() {
        let mut queue = Deferred::new(CONFIG);
        let held = queue.hold(MonotonicNs(5 * SECOND_NS)).unwrap();
        let delay_at_second = |now_s| queue.again_after(&held, MonotonicNs(now_s * SECOND_NS));
        // Deferred at 5 s, the message expires at 15 s, so the last delay is cut from 4 s to 2 s.
        assert_eq!([5, 9, 13].map(delay_at_second), [4, 4, 2].map(|s| Ok(Duration::from_secs(s))));
        assert_eq!(delay_at_second(15), Err(GaveUp::Expired { ceiling: Duration::from_secs(10) }));
    }
}
