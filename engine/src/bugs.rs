//! Injected bugs, which are used to show that the invariants detect real mistakes.
//!
//! Without the `bugs` feature, [`Bugs`] has size zero and every bug is disabled at compile time.

use std::ops::Range;

/// A mistake that can be enabled in a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bug {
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
    pub const fn list<const N: usize>(texts: [[&'static str; 2]; N]) -> [Self; N] {
        let mut bugs = [Self { bit: 0, id: "", entry: "", summary: "" }; N];
        let mut place = 0;
        while place < N {
            let [id, summary] = texts[place];
            bugs[place] = Self::listed(OUTSIDE, place as u8, [id, "", summary]);
            place += 1;
        }
        bugs
    }

    pub(crate) const fn listed(bits: Range<u8>, place: u8, texts: [&'static str; 3]) -> Self {
        assert!(place < bits.end - bits.start, "this list of injected bugs is full");
        let [id, entry, summary] = texts;
        Self { bit: bits.start + place, id, entry, summary }
    }
}

/// The bits of what protections share.
pub(crate) const SHARED: Range<u8> = 0..32;

/// The bits of each protection's own list: a run has one protection, so they may mean something else to another.
pub(crate) const OWN: Range<u8> = 32..96;

/// The bits of a protection from outside, which may use any of these engines, with their bugs.
const OUTSIDE: Range<u8> = 96..128;

/// A list of injected bugs: `ALL`, and each by its name as a constant of [`Bug`].
macro_rules! list {
    ($bits:ident $page:literal; $($name:ident $id:literal $summary:literal;)*) => {
        #[repr(u8)]
        enum Place { $($name,)* }

        #[doc(hidden)]
        #[expect(non_upper_case_globals, reason = "they are matched on like the variants of an enum")]
        impl $crate::bugs::Bug {
            $(#[doc = $summary]
            pub const $name: Self =
                Self::listed($crate::bugs::$bits, Place::$name as u8, [$id, $page, $summary]);)*
        }

        /// Every injected bug of this list, in its order.
        pub const ALL: &[$crate::bugs::Bug] = &[$($crate::bugs::Bug::$name,)*];
    };
}
pub(crate) use list;

/// A set of injected bugs in an engine's configuration: never global, `Copy`, and of size zero without the feature `bugs`.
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
    fn bugs_take_no_space_in_a_real_node() {
        assert_eq!(std::mem::size_of::<Bugs>(), 0);
        assert!(!Bugs::NONE.has(Bug::EarlyRelease));
    }
}
