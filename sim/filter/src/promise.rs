//! [`Promise`], the specification that a filter is tested against.
//!
//! The public methods build a promise. The private ones derive from it which positions a sender may offer.

use crate::Item;
use std::ops::RangeInclusive;

/// The guarantees of a filter. Start with [`Promise::window`] or [`Promise::capacity`], then add further
/// properties.
///
/// Every promise requires duplicates of an accepted item to be refused, except where it states otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promise {
    pub(crate) memory: Memory,
    /// The lowest valid sequence number.
    pub(crate) first: u64,
    /// The highest valid sequence number.
    pub(crate) last: u64,
    // Each of the following fields is explained at the builder method that sets it.
    pub(crate) wraps: bool,
    /// The limit set by [`Promise::ahead`], or `u64::MAX` if there is none.
    pub(crate) ahead: u64,
    pub(crate) lifetime: Option<Lifetime>,
    pub(crate) refuses_expired: bool,
    pub(crate) may_refuse_one_in: Option<u64>,
    pub(crate) restart_keeps: Option<Kept>,
    pub(crate) epochs: bool,
    pub(crate) forged: bool,
    /// How far a timestamp may be ahead of the receiver's clock.
    pub(crate) future_ms: u64,
    pub(crate) renews: bool,
    pub(crate) starts_empty: bool,
    /// The number of senders.
    pub(crate) senders: u32,
}

/// How much a filter remembers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Memory {
    /// A sliding window of this many numbers.
    Window(u64),
    /// A log of this many items, and what it does when it is full.
    Capacity(u64, Full),
}

/// How long an item is valid after its timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lifetime {
    pub ms: u64,
    /// The resolution of the filter's clock.
    pub unit_ms: u64,
}

/// What a log does with a new item when it is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Full {
    /// It may refuse the new item, and forgets none.
    Refuses,
    /// It accepts the new item, and may forget an old one.
    Forgets,
}

/// The state that survives a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kept {
    /// Everything, as if there had been no restart.
    All,
    /// Only the highest number. Duplicates are still refused, but new items below that number may be refused
    /// too.
    Highest {
        /// How many new numbers above the highest may be refused after each restart.
        skips: u64,
    },
}

impl Promise {
    /// A sliding window over the `n` numbers that end at the highest accepted one. New items in or above the
    /// window must be accepted. Items below the first accepted one may be refused, unless you add
    /// [`starts_empty`](Self::starts_empty).
    pub const fn window(n: u64) -> Self {
        Self::with_memory(Memory::Window(n))
    }

    /// An unordered log of up to `n` numbers or nonces. Use `u64::MAX` for an unbounded log.
    ///
    /// With `Refuses`, a new item may be refused while the log holds `n`. With `Forgets`, a duplicate may be
    /// accepted once `n` other distinct items have been offered since its acceptance, so both FIFO and LRU
    /// eviction pass.
    pub const fn capacity(n: u64, full: Full) -> Self {
        Self::with_memory(Memory::Capacity(n, full))
    }

    /// A promise with the default range of numbers and none of the optional properties.
    const fn with_memory(memory: Memory) -> Self {
        Self {
            memory,
            first: 0,
            last: (1 << 62) - 1,
            wraps: false,
            ahead: u64::MAX,
            lifetime: None,
            refuses_expired: false,
            may_refuse_one_in: None,
            restart_keeps: None,
            epochs: false,
            forged: false,
            future_ms: 0,
            renews: false,
            starts_empty: false,
            senders: 1,
        }
    }

    /// The range of valid sequence numbers, such as `1..=u32::MAX.into()`. No others are offered. The default
    /// is 0 to 2^62 - 1.
    #[must_use]
    pub const fn numbers(mut self, numbers: RangeInclusive<u64>) -> Self {
        self.first = *numbers.start();
        self.last = *numbers.end();
        self
    }

    /// Numbers wrap around from the last to the first. Items stay within a quarter of the range from the
    /// highest accepted number, and a sender starts in the first quarter.
    #[must_use]
    pub const fn wraps(mut self) -> Self {
        self.wraps = true;
        self
    }

    /// No item is more than `jump` above the highest accepted number. The first item is among the `jump`
    /// lowest numbers.
    #[must_use]
    pub const fn ahead(mut self, jump: u64) -> Self {
        self.ahead = jump;
        self
    }

    /// An item is valid for `ms` milliseconds from its timestamp; after that, either answer passes. All times
    /// are multiples of `unit_ms`, the resolution of the filter's clock.
    ///
    /// Without a lifetime, time does not advance. Omit it if the filter reads the system clock.
    #[must_use]
    pub const fn lifetime(mut self, ms: u64, unit_ms: u64) -> Self {
        self.lifetime = Some(Lifetime { ms, unit_ms });
        self
    }

    /// An item must be refused once it is older than its lifetime.
    #[must_use]
    pub const fn refuses_expired(mut self) -> Self {
        self.refuses_expired = true;
        self
    }

    /// One new item in `k` may be refused by chance, as in a Bloom filter. The check fails above four times
    /// that rate.
    #[must_use]
    pub const fn may_refuse_one_in(mut self, k: u64) -> Self {
        self.may_refuse_one_in = Some(k);
        self
    }

    /// The filter survives restarts, which the check performs by calling
    /// [`Filter::restart`](crate::Filter::restart).
    #[must_use]
    pub const fn restart_keeps(mut self, kept: Kept) -> Self {
        self.restart_keeps = Some(kept);
        self
    }

    /// Numbering restarts in each new epoch. New items from an older epoch may be refused.
    #[must_use]
    pub const fn epochs(mut self) -> Self {
        self.epochs = true;
        self
    }

    /// Forged items must be refused and must not affect later answers.
    #[must_use]
    pub const fn forged(mut self) -> Self {
        self.forged = true;
        self
    }

    /// Timestamps may be up to `ms` ahead of the receiver's clock. The [`lifetime`](Self::lifetime) still
    /// counts from the timestamp, so such an item must be remembered for longer. A new item exactly `ms`
    /// ahead may be refused.
    #[must_use]
    pub const fn future_timestamps(mut self, ms: u64) -> Self {
        self.future_ms = ms;
        self
    }

    /// A duplicate renews its entry: an accepted item must be refused for as long as each duplicate arrives
    /// less than one [`lifetime`](Self::lifetime) after the previous arrival.
    #[must_use]
    pub const fn renews(mut self) -> Self {
        self.renews = true;
        self
    }

    /// The window starts empty: a new item inside it must be accepted even if its number is below the first
    /// one received. This is always required of a log.
    #[must_use]
    pub const fn starts_empty(mut self) -> Self {
        self.starts_empty = true;
        self
    }

    /// The filter serves `count` senders, at most 4,096, which use the same numbers and nonces independently.
    /// Each has its own window and epoch; the capacity of a log may be shared. Use
    /// [`with_sender`](crate::with_sender) or implement
    /// [`Filter::accepts_from`](crate::Filter::accepts_from).
    #[must_use]
    pub const fn senders(mut self, count: u32) -> Self {
        self.senders = count;
        self
    }

    /// Whether a sender can reach this position.
    pub(crate) const fn is_valid_position(&self, position: u64) -> bool {
        position >= self.first && (self.wraps || position <= self.last)
    }

    /// The number of valid sequence numbers. Use it only if numbers wrap, because it overflows for the full
    /// range of `u64`.
    fn number_count(&self) -> u64 {
        self.last - self.first + 1
    }

    /// The item at this position, issued and received at the start time.
    pub(crate) fn item(&self, position: u64) -> Item {
        let offset = position - self.first;
        let wrapped_offset = if self.wraps { offset % self.number_count() } else { offset };
        let number = self.first + wrapped_offset;
        let start_ms = self.start_ms();
        Item { position, number, issued_ms: start_ms, now_ms: start_ms, ..Item::new(number) }
    }

    /// The same item at another position.
    pub(crate) fn with_position(&self, item: Item, position: u64) -> Item {
        Item { position, number: self.item(position).number, ..item }
    }

    /// The start time. It is far from zero, like a real clock, so that a filter can subtract a lifetime or
    /// the allowance for future timestamps from it.
    pub(crate) fn start_ms(&self) -> u64 {
        const HEADROOM_FACTOR: u64 = 1_000;
        self.lifetime.map_or(0, |Lifetime { ms, .. }| ms.max(self.future_ms) * HEADROOM_FACTOR)
    }

    /// Whether a sender's first item can have this position.
    pub(crate) fn may_start_at(&self, position: u64) -> bool {
        let skipped = position - self.first;
        let is_within_jump_limit = skipped < self.ahead || self.ahead == u64::MAX;
        // If numbers wrap, `max_lag` is a quarter of the range, and a sender starts in the first quarter.
        skipped <= self.max_lag() && is_within_jump_limit
    }

    /// How far above the highest accepted position the next may be. If numbers wrap, the quarter of the range
    /// in `max_lag` limits both directions.
    pub(crate) fn longest_jump(&self) -> u64 {
        self.ahead.min(self.max_lag())
    }

    /// How far below the highest accepted position an item may be. If numbers wrap, this is a quarter of the
    /// range, so that a filter can always tell an old number from a new one.
    pub(crate) fn max_lag(&self) -> u64 {
        if self.wraps { self.number_count() / 4 } else { u64::MAX }
    }
}
