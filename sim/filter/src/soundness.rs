//! Rejects a [`Promise`] that is contradictory, or that a filter could satisfy by refusing everything.

use crate::promise::{Kept, Lifetime, Memory, Promise};

/// Ends the message for a promise that requires nothing.
const VACUOUS: &str = "so a filter that refuses everything would pass";

impl Promise {
    /// # Panics
    /// If the promise is contradictory, or if a filter that refuses everything would satisfy it.
    #[track_caller]
    pub(crate) fn assert_sound(&self) {
        let (Memory::Window(size) | Memory::Capacity(size, _)) = self.memory;
        let Self { first, last, .. } = *self;
        assert!(size > 0, "the size is 0, {VACUOUS}");
        assert!(first < last, "numbers({first}..={last}) holds fewer than two numbers");
        assert!(self.ahead > 0, "ahead(0) allows no item after the first, {VACUOUS}");
        if self.wraps {
            self.assert_can_wrap(size);
        }
        self.assert_times_are_sound();
        assert!((1..=4_096).contains(&self.senders), "senders({}) must be from 1 to 4,096", self.senders);
        if let Some(k) = self.may_refuse_one_in {
            assert!(k > 4, "may_refuse_one_in({k}) fails only above four in {k}, {VACUOUS}");
            assert!(k <= 100_000, "may_refuse_one_in({k}) takes too long to measure: the maximum is 100,000");
        }
        if let Some(Kept::Highest { skips }) = self.restart_keeps {
            let jump = self.longest_jump();
            assert!(skips < jump, "a restart skips {skips} numbers, but jumps are limited to {jump}");
        }
    }

    #[track_caller]
    fn assert_can_wrap(&self, size: u64) {
        let last = self.last;
        assert!(last < 1 << 56, "numbers up to {last} never wrap in practice: remove wraps()");
        let is_window = matches!(self.memory, Memory::Window(_));
        assert!(is_window, "a log cannot distinguish wrapped numbers from duplicates");
        let max_size = self.max_lag();
        assert!(
            size <= max_size,
            "a window of {size} is too large for numbers that wrap: the maximum is a quarter of the range, {max_size}"
        );
    }

    #[track_caller]
    fn assert_times_are_sound(&self) {
        if let Some(Lifetime { ms, unit_ms }) = self.lifetime {
            let is_multiple = unit_ms > 0 && ms % unit_ms == 0;
            assert!(is_multiple, "lifetime({ms}, {unit_ms}): {ms} is not a multiple of {unit_ms}");
            let future_ms = self.future_ms;
            assert!(
                future_ms.is_multiple_of(unit_ms),
                "future_timestamps({future_ms}) is not a multiple of {unit_ms}"
            );
            assert!(ms > 0, "a lifetime of 0 ms requires nothing, {VACUOUS}");
        }
        let has_lifetime = self.lifetime.is_some();
        assert!(has_lifetime || !self.refuses_expired, "refuses_expired() needs a lifetime(ms, unit_ms)");
        assert!(has_lifetime || !self.renews, "renews() needs a lifetime(ms, unit_ms)");
        assert!(has_lifetime || self.future_ms == 0, "future_timestamps() needs a lifetime(ms, unit_ms)");
    }
}
