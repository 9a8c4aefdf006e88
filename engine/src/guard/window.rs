//! A peer's replay window: the highest accepted sequence, the floor and a filter of recently accepted
//! sequences. When the filter, [`Recent`], rotates, the floor rises to cover the discarded sequences.
//!
//! No sequence is accepted twice. A refusal leaves the window unchanged, and an acceptance can be undone
//! exactly.

use super::recent::{Inserted, Recent};
use crate::bugs::{Bug, Bugs};
use crate::units::Sequence;

/// One peer's window.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Window {
    highest: Sequence,
    floor: Sequence,
    recent: Recent,
}

/// The position of an acceptable sequence in its window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// Above every accepted sequence.
    Advance,
    /// Below the highest: the message was reordered in flight.
    Late,
}

crate::named! {
    /// Why a sequence is refused. Neither reason proves a replay: a first arrival can get either.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum Seen {
        /// It is at or below the floor, where individual sequences are no longer tracked.
        #[error("the sequence is not above the floor {floor}")]
        Floor { floor: Sequence } = "floor",
        /// The filter of recently accepted sequences contains it.
        #[error("the sequence was already accepted")]
        Replay = "replay",
    }
}

/// What [`Window::undo`] needs to revert an acceptance.
#[derive(Debug)]
pub struct WindowUndo {
    sequence: Sequence,
    highest: Sequence,
    floor: Sequence,
    inserted: Inserted,
}

impl Window {
    /// Creates the window after a restart, with an empty filter and the floor at exactly `highest`. A lower
    /// floor would accept replays, and a higher one would refuse new messages.
    pub fn restored(highest: Sequence) -> Self {
        Self { highest, floor: highest, recent: Recent::default() }
    }

    /// The highest accepted sequence; zero before the first.
    pub const fn highest(&self) -> Sequence {
        self.highest
    }

    /// Sequences up to and including this are refused. It starts at 0, so 0 is never a valid sequence.
    pub const fn floor(&self) -> Sequence {
        self.floor
    }

    /// Judges a sequence.
    ///
    /// # Errors
    /// [`Seen`] if the sequence must be refused.
    pub fn judge(&self, sequence: Sequence) -> Result<Place, Seen> {
        if sequence <= self.floor {
            Err(Seen::Floor { floor: self.floor })
        } else if sequence > self.highest {
            Ok(Place::Advance)
        } else if self.recent.contains(sequence) {
            Err(Seen::Replay)
        } else {
            Ok(Place::Late)
        }
    }

    /// Records a sequence that [`Self::judge`] accepted. If that discards a filter, the floor is raised to
    /// cover its sequences.
    pub fn accept(&mut self, sequence: Sequence, bugs: Bugs) -> WindowUndo {
        crate::self_assert!(self.judge(sequence).is_ok(), "{sequence} was refused");
        let Self { highest, floor, .. } = *self;
        let (inserted, discarded_up_to) = self.recent.insert(sequence, highest, bugs);
        if !bugs.has(Bug::FloorNotRaised) {
            self.floor = floor.max(discarded_up_to.unwrap_or_default());
        }
        // The first rotation discards no filter. It returns a bound of 0, which is not worth logging.
        if let Some(discarded @ Sequence(1..)) = discarded_up_to {
            tracing::debug!(
                "discards the filter of sequences up to #{discarded}; the floor is #{}",
                self.floor
            );
        }
        self.highest = highest.max(sequence);
        WindowUndo { sequence, highest, floor, inserted }
    }

    /// Reverts the most recent acceptance.
    pub fn undo(&mut self, undo: WindowUndo) {
        self.recent.undo(undo.sequence, undo.inserted);
        (self.highest, self.floor) = (undo.highest, undo.floor);
    }
}

#[cfg(test)]
mod tests {
    use super::super::recent::ROTATION;
    use super::*;
    use groundhog_filter::{Filter, Highest, Item, Promise, check};
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    /// Lets `groundhog_filter::check` generate sequences and restarts for a window.
    impl Filter for Window {
        fn accepts(&mut self, item: &Item) -> bool {
            accept(self, item.number).is_ok()
        }

        fn restart(&mut self) {
            *self = Self::restored(self.highest());
        }
    }

    fn accept(window: &mut Window, sequence: u64) -> Result<Place, Seen> {
        let place = window.judge(Sequence(sequence))?;
        window.accept(Sequence(sequence), Bugs::NONE);
        Ok(place)
    }

    #[test]
    fn judge_handles_boundary_sequences() {
        let floor = |floor| Err(Seen::Floor { floor: Sequence(floor) });
        let mut window = Window::default();
        assert_eq!(accept(&mut window, 0), floor(0), "0 is never a valid sequence");
        assert_eq!(accept(&mut window, 10), Ok(Place::Advance));
        assert_eq!(accept(&mut window, 10), Err(Seen::Replay));
        assert_eq!(accept(&mut window, 1), Ok(Place::Late));
        assert_eq!(accept(&mut window, 1), Err(Seen::Replay));
        assert_eq!(accept(&mut window, u64::MAX), Ok(Place::Advance));
        let mut window = Window::restored(Sequence(10));
        assert_eq!(accept(&mut window, 10), floor(10));
        assert_eq!(accept(&mut window, 9), floor(10), "a late message is indistinguishable from a replay");
        assert_eq!(accept(&mut window, 11), Ok(Place::Advance));
    }

    #[test]
    fn a_window_accepts_each_sequence_once_over_jumps_and_restarts() {
        for width in [1, 64, 1_000] {
            // Reordering within `width` is accepted, apart from the filter's rare false positives. A restart
            // keeps exactly the highest sequence.
            let promise = Promise::window(width).numbers(1..=u64::MAX / 2).may_refuse_one_in(1_000);
            check(promise.restart_keeps(Highest { skips: 0 }), Window::default);
        }
    }

    #[test]
    fn rotation_admits_no_replay_and_keeps_accepting_late_sequences() {
        let mut window = Window::default();
        let rotation = u64::from(ROTATION);
        // Accept enough to discard the first filter, but leave out every hundredth sequence.
        for sequence in (1..=3 * rotation).filter(|sequence| sequence % 100 != 0) {
            assert_eq!(accept(&mut window, sequence), Ok(Place::Advance));
        }
        // Every replay is refused, by a filter or by the floor.
        for sequence in (1..=3 * rotation).filter(|sequence| sequence % 100 != 0) {
            assert!(accept(&mut window, sequence).is_err());
        }
        // The floor has not risen into the last third, which the filters still cover.
        assert!(window.floor() <= Sequence(2 * rotation), "{}", window.floor());
        // The recent sequences that were left out can still arrive late.
        let late = (2 * rotation + 1..3 * rotation).filter(|sequence| sequence % 100 == 0);
        let refused = late.filter(|sequence| accept(&mut window, *sequence).is_err()).count();
        assert!(refused <= 1, "{refused} of 80 were false positives");
    }

    proptest! {
        #[test]
        fn a_window_accepts_each_sequence_once_and_undoes_exactly(
            sequences in proptest::collection::vec((1u64..60, any::<bool>()), 1..80),
            restart_step in 0usize..80,
        ) {
            let mut window = Window::default();
            let mut accepted = BTreeSet::new();
            for (step, (sequence, write_fails)) in sequences.into_iter().enumerate() {
                if step == restart_step {
                    window = Window::restored(window.highest());
                }
                let before = window.clone();
                let Ok(place) = window.judge(Sequence(sequence)) else { continue };
                let is_new_highest = accepted.last().is_none_or(|highest| sequence > *highest);
                prop_assert_eq!(place == Place::Advance, is_new_highest);
                let undo = window.accept(Sequence(sequence), Bugs::NONE);
                prop_assert!(window.judge(Sequence(sequence)).is_err());
                if write_fails {
                    window.undo(undo);
                    prop_assert!(window == before);
                } else {
                    prop_assert!(accepted.insert(sequence), "{} twice", sequence);
                }
            }
        }
    }
}
