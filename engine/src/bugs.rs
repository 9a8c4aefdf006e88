//! Injected bugs, which are used to show that the invariants detect real mistakes.
//!
//! Each [`Bug`] owns one bit of the 128-bit set [`Bugs`]. Engine code calls [`Bugs::has`] at the point where
//! the mistake would be made. Bugs are declared in lists, and each list gets a range of the bits.
//!
//! Without the `bugs` feature, [`Bugs`] has size zero and every bug is disabled at compile time.

use std::ops::Range;

/// A mistake that can be enabled in a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bug {
    /// The index of its bit in [`Bugs`].
    bit: u8,
    id: &'static str,
    /// The manual page that describes the correct behaviour. Empty for a third-party protection.
    pub entry: &'static str,
    /// What an engine with this bug does, in one sentence.
    pub summary: &'static str,
}

impl Bug {
    /// Its id on the command line and in plans.
    pub const fn id(self) -> &'static str {
        self.id
    }

    /// Declares a third-party protection's bugs as `[id, summary]` pairs. Use a single list per protection,
    /// because [`Bugs`] cannot distinguish bugs of different lists.
    pub const fn list<const N: usize>(ids_and_summaries: [[&'static str; 2]; N]) -> [Self; N] {
        let mut bugs = [Self { bit: 0, id: "", entry: "", summary: "" }; N];
        let mut index = 0;
        while index < N {
            let [id, summary] = ids_and_summaries[index];
            bugs[index] = Self::in_list(THIRD_PARTY, index as u8, [id, "", summary]);
            index += 1;
        }
        bugs
    }

    /// Creates the bug at `index` of a list that owns the range `bits`.
    pub(crate) const fn in_list(
        bits: Range<u8>,
        index: u8,
        [id, manual_page, summary]: [&'static str; 3],
    ) -> Self {
        assert!(index < bits.end - bits.start, "this list of injected bugs is full");
        Self { bit: bits.start + index, id, entry: manual_page, summary }
    }
}

/// Bits for the bugs of the code that protections share: the store and group commit.
pub(crate) const SHARED: Range<u8> = 0..32;

/// Bits for a built-in protection's bugs. A run has only one protection, so all of them reuse this range.
pub(crate) const BUILT_IN_PROTECTION: Range<u8> = 32..96;

/// Bits for a third-party protection's bugs. They are separate because it may use a built-in engine and its
/// bugs.
const THIRD_PARTY: Range<u8> = 96..128;

/// Declares a list of injected bugs: an associated constant of [`Bug`] for each, and `ALL`.
///
/// The input is the name of a bit range, such as `SHARED`, and a manual page. One `Name "id" "Summary.";`
/// per bug follows.
macro_rules! list {
    ($bits:ident $page:literal; $($name:ident $id:literal $summary:literal;)*) => {
        // The discriminants of this enum number the bugs in declaration order.
        #[repr(u8)]
        enum IndexInList { $($name,)* }

        #[doc(hidden)]
        #[expect(non_upper_case_globals, reason = "they are matched on like the variants of an enum")]
        impl $crate::bugs::Bug {
            $(#[doc = $summary]
            pub const $name: Self =
                Self::in_list($crate::bugs::$bits, IndexInList::$name as u8, [$id, $page, $summary]);)*
        }

        /// Every injected bug of this list, in declaration order.
        pub const ALL: &[$crate::bugs::Bug] = &[$($crate::bugs::Bug::$name,)*];
    };
}
pub(crate) use list;

/// The injected bugs that an engine's configuration enables. It has size zero without the `bugs` feature.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bugs {
    #[cfg(feature = "bugs")]
    bits: u128,
}

impl Bugs {
    /// The empty set, for production.
    pub const NONE: Bugs = Bugs {
        #[cfg(feature = "bugs")]
        bits: 0,
    };

    /// Whether `bug` is enabled.
    #[inline]
    pub const fn has(self, bug: Bug) -> bool {
        #[cfg(feature = "bugs")]
        {
            self.bits & (1 << bug.bit) != 0
        }
        #[cfg(not(feature = "bugs"))]
        {
            let _ = bug;
            false
        }
    }

    /// This set with one more injected bug.
    #[cfg(feature = "bugs")]
    #[must_use]
    pub const fn with(self, bug: Bug) -> Bugs {
        Bugs { bits: self.bits | (1 << bug.bit) }
    }
}

#[cfg(all(test, not(feature = "bugs")))]
mod tests {
    use super::*;

    #[test]
    fn bugs_has_size_zero_without_the_feature() {
        assert_eq!(std::mem::size_of::<Bugs>(), 0);
        assert!(!Bugs::NONE.has(Bug::EarlyRelease));
    }
}
