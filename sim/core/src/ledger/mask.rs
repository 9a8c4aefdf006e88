//! Sets of event kinds, with which an invariant selects the events that it reads.

/// The exclusive upper bound on the numbers of the event kinds that a mask can select one by one.
pub const KIND_NUMBERS: usize = 64;

/// The mask of these variants of [`EventKind`](super::event::EventKind).
#[doc(hidden)]
#[macro_export]
macro_rules! event_kinds {
    ($($kind:ident),+) => {
        $crate::ledger::mask::EventMask::of(&[$($crate::ledger::event::EventKind::$kind as u8),+])
    };
}
pub use event_kinds;

/// A set of event kinds. Bit N is set if it contains the kind with number N.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventMask(u64);

impl EventMask {
    /// Every kind.
    pub const ALL: Self = Self(u64::MAX);

    /// No kind.
    pub const NONE: Self = Self(0);

    /// The set of the kinds with these numbers.
    pub const fn of(numbers: &[u8]) -> Self {
        let mut bits = 0;
        let mut index = 0;
        while index < numbers.len() {
            bits |= 1 << numbers[index];
            index += 1;
        }
        Self(bits)
    }

    /// Whether the set contains the kind with this number. Only [`Self::ALL`] contains the kinds from
    /// [`KIND_NUMBERS`] up.
    pub const fn holds(self, number: u8) -> bool {
        if number as usize >= KIND_NUMBERS {
            return self.0 == Self::ALL.0;
        }
        (self.0 >> number) & 1 == 1
    }
}
