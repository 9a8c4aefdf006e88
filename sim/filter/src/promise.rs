//! The specification that a filter is tested against.

use crate::Item;
use std::ops::RangeInclusive;

/// The guarantees of a filter. Start with [`Promise::window`] or [`Promise::capacity`], then add further properties.
///
/// Every promise requires duplicates of an accepted item to be refused, except where it states otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promise {
    pub(crate) memory: Memory,
    pub(crate) first: u64,
    pub(crate) last: u64,
    pub(crate) wraps: bool,
    pub(crate) ahead: u64,
    pub(crate) lifetime: Option<Lifetime>,
    pub(crate) refuses_expired: bool,
    pub(crate) may_refuse_one_in: Option<u64>,
    pub(crate) restart_keeps: Option<Kept>,
    pub(crate) epochs: bool,
    pub(crate) forged: bool,
    pub(crate) future_ms: u64,
    pub(crate) renews: bool,
    pub(crate) starts_empty: bool,
    pub(crate) senders: u32,
}

/// How much a filter remembers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Memory {
    Window(u64),
    Capacity(u64, Full),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lifetime {
    pub ms: u64,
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
    /// Only the highest number. Duplicates are still refused, but new items below that number may be refused too.
    Highest {
        /// How many new numbers above the highest may be refused after each restart.
        skips: u64,
    },
}

impl Promise {
    /// A sliding window over the `n` numbers that end at the highest accepted one. New items in or above the window
    /// must be accepted. Items below the first accepted one may be refused, unless you add
    /// [`starts_empty`](Self::starts_empty).
    pub const fn window(n: u64) -> Self {
        Self::remembering(Memory::Window(n))
    }

    /// An unordered log of up to `n` numbers or nonces. Use `u64::MAX` for an unbounded log.
    ///
    /// With `Refuses`, a new item may be refused while the log holds `n`. With `Forgets`, a duplicate may be accepted
    /// once `n` other distinct items have been offered since its acceptance, so both FIFO and LRU eviction pass.
    pub const fn capacity(n: u64, full: Full) -> Self {
        Self::remembering(Memory::Capacity(n, full))
    }

    const fn remembering(memory: Memory) -> Self {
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

    /// The range of valid sequence numbers, such as `1..=u32::MAX.into()`. No others are offered. The default is 0 to
    /// 2^62 - 1.
    #[must_use]
    pub const fn numbers(mut self, numbers: RangeInclusive<u64>) -> Self {
        self.first = *numbers.start();
        self.last = *numbers.end();
        self
    }

    /// Numbers wrap around from the last to the first. Items stay within a quarter of the range from the highest
    /// accepted number, and a sender starts in the first quarter.
    #[must_use]
    pub const fn wraps(mut self) -> Self {
        self.wraps = true;
        self
    }

    /// No item is more than `jump` above the highest accepted number. The first item is among the `jump` lowest
    /// numbers.
    #[must_use]
    pub const fn ahead(mut self, jump: u64) -> Self {
        self.ahead = jump;
        self
    }

    /// An item is valid for `ms` milliseconds from its timestamp; after that, either answer passes. All times are
    /// multiples of `unit_ms`, the resolution of the filter's clock.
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

    /// One new item in `k` may be refused by chance, as in a Bloom filter. The check fails above four times that rate.
    #[must_use]
    pub const fn may_refuse_one_in(mut self, k: u64) -> Self {
        self.may_refuse_one_in = Some(k);
        self
    }

    /// The filter survives restarts, which the check performs by calling [`Filter::restart`](crate::Filter::restart).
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

    /// Timestamps may be up to `ms` ahead of the receiver's clock. The [`lifetime`](Self::lifetime) still counts from
    /// the timestamp, so such an item must be remembered for longer. A new item exactly `ms` ahead may be refused.
    #[must_use]
    pub const fn future_timestamps(mut self, ms: u64) -> Self {
        self.future_ms = ms;
        self
    }

    /// A duplicate renews its entry: an accepted item must be refused for as long as each duplicate arrives less than
    /// one [`lifetime`](Self::lifetime) after the previous arrival.
    #[must_use]
    pub const fn renews(mut self) -> Self {
        self.renews = true;
        self
    }

    /// The window starts empty: a new item inside it must be accepted even if its number is below the first one
    /// received. This is always required of a log.
    #[must_use]
    pub const fn starts_empty(mut self) -> Self {
        self.starts_empty = true;
        self
    }

    /// The filter serves `count` senders, at most 4,096, which use the same numbers and nonces independently. Each has
    /// its own window and epoch; the capacity of a log may be shared. Use [`with_sender`](crate::with_sender) or
    /// implement [`Filter::accepts_from`](crate::Filter::accepts_from).
    #[must_use]
    pub const fn senders(mut self, count: u32) -> Self {
        self.senders = count;
        self
    }

    /// Whether a sender can reach this position.
    pub(crate) const fn uses(&self, position: u64) -> bool {
        position >= self.first && (self.wraps || position <= self.last)
    }

    /// The item at this position, issued and received at the start time.
    pub(crate) fn item(&self, position: u64) -> Item {
        let above = position - self.first;
        let number = self.first + if self.wraps { above % (self.last - self.first + 1) } else { above };
        let start_ms = self.start_ms();
        Item { position, number, issued_ms: start_ms, now_ms: start_ms, ..Item::new(number) }
    }

    /// The same item at another position.
    pub(crate) fn moved(&self, item: Item, position: u64) -> Item {
        Item { position, number: self.item(position).number, ..item }
    }

    /// The start time. It is far from zero, like a real clock, so that a filter can subtract a lifetime from it.
    pub(crate) fn start_ms(&self) -> u64 {
        self.lifetime.map_or(0, |Lifetime { ms, .. }| ms.max(self.future_ms) * 1_000)
    }

    /// Whether a sender's first item can have this position.
    pub(crate) fn may_begin(&self, position: u64) -> bool {
        let skipped = position - self.first;
        skipped <= self.longest_age() && (skipped < self.ahead || self.ahead == u64::MAX)
    }

    /// How far above the highest accepted position the next may be.
    pub(crate) fn longest_jump(&self) -> u64 {
        self.ahead.min(self.longest_age())
    }

    /// How far below the highest accepted position an item may be.
    pub(crate) fn longest_age(&self) -> u64 {
        if self.wraps {
            (self.last - self.first + 1) / 4
        } else {
            u64::MAX
        }
    }

    /// # Panics
    /// If the promise is contradictory, or if a filter that refuses everything would satisfy it.
    #[track_caller]
    pub(crate) fn assert_sound(&self) {
        let nothing = "so a filter that refuses everything would pass";
        let (Memory::Window(n) | Memory::Capacity(n, _)) = self.memory;
        let Self { first, last, .. } = *self;
        assert!(n > 0, "the size is 0, {nothing}");
        assert!(first < last, "numbers({first}..={last}) holds fewer than two numbers");
        assert!(self.ahead > 0, "ahead(0) allows no item after the first, {nothing}");
        if self.wraps {
            assert!(last < 1 << 56, "numbers up to {last} never wrap in practice: remove wraps()");
            let is_window = matches!(self.memory, Memory::Window(_));
            assert!(is_window, "a log cannot distinguish wrapped numbers from duplicates");
            let most = self.longest_age();
            assert!(
                n <= most,
                "a window of {n} is too large for numbers that wrap: the maximum is a quarter of the range, {most}"
            );
        }
        if let Some(Lifetime { ms, unit_ms }) = self.lifetime {
            let is_multiple = unit_ms > 0 && ms % unit_ms == 0;
            assert!(is_multiple, "lifetime({ms}, {unit_ms}): {ms} is not a multiple of {unit_ms}");
            let future_ms = self.future_ms;
            assert!(
                future_ms % unit_ms == 0,
                "future_timestamps({future_ms}) is not a multiple of {unit_ms}"
            );
            assert!(ms > 0, "a lifetime of 0 ms requires nothing, {nothing}");
        }
        let has_lifetime = self.lifetime.is_some() || !self.refuses_expired;
        assert!(has_lifetime, "refuses_expired() needs a lifetime(ms, unit_ms)");
        assert!(self.lifetime.is_some() || !self.renews, "renews() needs a lifetime(ms, unit_ms)");
        assert!(
            self.lifetime.is_some() || self.future_ms == 0,
            "future_timestamps() needs a lifetime(ms, unit_ms)"
        );
        assert!((1..=4_096).contains(&self.senders), "senders({}) must be from 1 to 4,096", self.senders);
        if let Some(k) = self.may_refuse_one_in {
            assert!(k > 4, "may_refuse_one_in({k}) fails only above four in {k}, {nothing}");
            assert!(k <= 100_000, "may_refuse_one_in({k}) takes too long to measure: the maximum is 100,000");
        }
        if let Some(Kept::Highest { skips }) = self.restart_keeps {
            let jump = self.longest_jump();
            assert!(skips < jump, "a restart skips {skips} numbers, but jumps are limited to {jump}");
        }
    }
}
