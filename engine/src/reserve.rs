//! A durable counter that reserves numbers in blocks. Numbers are handed out from memory, and only the end of
//! the block, the lease, is written to disk.
//!
//! No number is handed out twice, even across crashes, provided that the caller uses a number only after the
//! lease that covers it is durable. A reservation that would overflow fails and changes nothing.

use std::num::NonZeroU64;

/// Numbers `first..=last`, and the end of the lease that covers them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reserved {
    /// The first number.
    pub first: u64,
    /// The last number.
    pub last: u64,
    /// The last number that the lease covers.
    pub lease: u64,
    /// Whether the lease grew, and must be written.
    pub writes: bool,
}

/// A leased counter. A new one starts at zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counter {
    last_used: Option<u64>,
    lease: Option<u64>,
}

impl Counter {
    /// Restores a counter after a restart. It skips the whole durable lease, because any number in it may
    /// have been used.
    pub const fn resume(lease: u64) -> Self {
        Self { last_used: Some(lease), lease: Some(lease) }
    }

    /// The last number of the lease; `None` before the first reservation.
    pub const fn lease(&self) -> Option<u64> {
        self.lease
    }

    /// The last number handed out or skipped; `None` before the first reservation.
    pub(crate) const fn last_used(&self) -> Option<u64> {
        self.last_used
    }

    /// Hands out the next `count` numbers. If they exceed the lease, it grows to cover them and at least
    /// `block` numbers starting at the first. Returns `None`, and changes nothing, if fewer than `count`
    /// numbers remain.
    pub fn reserve(&mut self, count: NonZeroU64, block: NonZeroU64) -> Option<Reserved> {
        let first = match self.last_used {
            None => 0,
            Some(last) => last.checked_add(1)?,
        };
        let last = first.checked_add(count.get() - 1)?;
        let is_covered = self.lease.is_some_and(|lease| last <= lease);
        let lease = match self.lease {
            Some(lease) if is_covered => lease,
            _ => last.max(first.saturating_add(block.get() - 1)),
        };
        assert!(last <= lease && self.lease.is_none_or(|old_lease| old_lease <= lease), "a lease only grows");
        *self = Self { last_used: Some(last), lease: Some(lease) };
        Some(Reserved { first, last, lease, writes: !is_covered })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::ops::RangeInclusive;

    const BLOCK: NonZeroU64 = NonZeroU64::new(64).unwrap();

    fn reserve(counter: &mut Counter, count: u64) -> Option<Reserved> {
        counter.reserve(NonZeroU64::new(count).unwrap(), BLOCK)
    }

    /// The result of a reservation that must write a lease that ends at `lease`.
    fn with_new_lease(numbers: RangeInclusive<u64>, lease: u64) -> Option<Reserved> {
        Some(Reserved { first: *numbers.start(), last: *numbers.end(), lease, writes: true })
    }

    /// The result of a reservation that fits in the existing `lease`.
    fn within_lease(numbers: RangeInclusive<u64>, lease: u64) -> Option<Reserved> {
        Some(Reserved { first: *numbers.start(), last: *numbers.end(), lease, writes: false })
    }

    #[test]
    fn a_lease_is_written_once_for_64_single_reservations() {
        let mut counter = Counter::default();
        assert_eq!(reserve(&mut counter, 1), with_new_lease(0..=0, 63));
        for number in 1..64 {
            assert_eq!(reserve(&mut counter, 1), within_lease(number..=number, 63));
        }
        assert_eq!(reserve(&mut counter, 1), with_new_lease(64..=64, 127));
    }

    fn counter_at(last_used: u64, lease: u64) -> Counter {
        Counter { last_used: Some(last_used), lease: Some(lease) }
    }

    #[test]
    fn a_reservation_of_a_block_or_more_leases_exactly_its_numbers() {
        assert_reserves(Counter::default(), 100, with_new_lease(0..=99, 99));
        assert_reserves(Counter::default(), 64, with_new_lease(0..=63, 63));
    }

    #[test]
    fn only_a_reservation_past_the_lease_writes_a_new_one() {
        assert_reserves(counter_at(10, 63), 53, within_lease(11..=63, 63));
        // The new lease is one block from the first reserved number: 11..=74.
        assert_reserves(counter_at(10, 63), 54, with_new_lease(11..=64, 74));
    }

    #[test]
    fn a_restart_skips_the_whole_lease() {
        assert_reserves(Counter::resume(63), 1, with_new_lease(64..=64, 127));
    }

    #[test]
    fn every_number_up_to_the_maximum_can_be_reserved_and_none_beyond_it() {
        const MAX: u64 = u64::MAX;
        // Near the end of the range, the lease saturates and the last number is still available.
        assert_reserves(Counter::resume(MAX - 10), 1, with_new_lease(MAX - 9..=MAX - 9, MAX));
        assert_reserves(counter_at(MAX - 1, MAX), 1, within_lease(MAX..=MAX, MAX));

        // A reservation after or across the last number is refused, also after a restart.
        assert_reserves(counter_at(MAX, MAX), 1, None);
        assert_reserves(counter_at(MAX - 2, MAX), 3, None);
        assert_reserves(Counter::resume(MAX), 1, None);

        // All remaining numbers can be reserved at once.
        assert_reserves(counter_at(0, 63), MAX, with_new_lease(1..=MAX, MAX));
    }

    /// Checks the result of reserving `count` numbers, and that a refusal changes nothing.
    #[track_caller]
    fn assert_reserves(before: Counter, count: u64, expected: Option<Reserved>) {
        let mut counter = before;
        assert_eq!(reserve(&mut counter, count), expected);
        if expected.is_none() {
            assert_eq!(counter, before, "a refusal changes nothing");
        }
    }

    /// The largest reservation in the property test, and therefore its longest lease.
    const MAX_COUNT: u64 = 199;

    proptest! {
        #[test]
        fn no_number_is_handed_out_twice_over_restarts(
            // A new counter, or one resumed from any lease or from one near the end of the range.
            initial_lease in prop_oneof![Just(None), any::<u64>().prop_map(Some), (u64::MAX - 300..).prop_map(Some)],
            steps in proptest::collection::vec((1..MAX_COUNT + 1, any::<bool>()), 1..60),
        ) {
            let mut counter = initial_lease.map_or_else(Counter::default, Counter::resume);
            let mut durable_lease = initial_lease;
            let mut highest = initial_lease;
            let mut handed_out = 0u64;
            let mut writes = 0u64;
            let mut restarts = 0u64;
            for (count, restarts_first) in steps {
                if restarts_first && let Some(lease) = durable_lease {
                    counter = Counter::resume(lease);
                    restarts += 1;
                }
                let Some(reserved) = reserve(&mut counter, count) else { continue };
                prop_assert!(highest.is_none_or(|highest| reserved.first > highest));
                prop_assert_eq!(reserved.last - reserved.first, count - 1);
                if reserved.writes {
                    durable_lease = Some(reserved.lease);
                    writes += 1;
                }
                prop_assert!(durable_lease >= Some(reserved.last), "exposed beyond the durable lease");
                let skipped = reserved.first - highest.map_or(0, |highest| highest + 1);
                prop_assert!(skipped <= MAX_COUNT, "a restart skips at most what one lease covers");
                highest = Some(reserved.last);
                handed_out += count;
            }
            // Without a restart, any two consecutive leases hand out at least one block between them. That
            // allows two writes per block, plus one for the first lease and one after each restart.
            prop_assert!(writes <= handed_out.div_ceil(BLOCK.get()) * 2 + restarts + 1);
        }
    }
}
