//! The verdicts of a stream's 32-slot window. They depend only on the window, the sequence number and the
//! digest.
//!
//! A *slot* here is the place for one sequence's digest, and is unrelated to connection slots. Every
//! acceptance can be undone, because its batch may fail or the quota may refuse the transaction afterwards.

use crate::units::Sequence;

/// How many sequences a window retains.
pub const WINDOW_SLOTS: u64 = 32;

/// How far below the highest sequence the window reaches.
pub(crate) const WINDOW_BACKTRACK: u64 = WINDOW_SLOTS - 1;

/// Identifies a transaction; see [`Transaction::digest`](super::transaction::Transaction::digest).
pub type Digest = [u8; 32];

crate::named! {
    /// The window's verdict on a transaction.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    #[repr(u8)]
    pub enum VerdictKind {
        /// The first transaction of a stream without a window.
        First = "first",
        /// Moves the window to a higher sequence.
        Advance = "advance",
        /// Fills an empty slot inside the window.
        Late = "late",
        /// The same digest at an occupied sequence.
        Replay = "replay",
        /// Another digest at an occupied sequence.
        Fork = "fork",
        /// Below the retained window.
        Stale = "stale",
        /// Mail that was admitted earlier and not yet taken. It bypasses the window.
        Redelivered = "redelivered",
    }
}

impl VerdictKind {
    /// Whether the transaction enters its window.
    pub const fn admits(self) -> bool {
        matches!(self, VerdictKind::First | VerdictKind::Advance | VerdictKind::Late)
    }

    /// Whether the transaction may be dispatched: it enters its window, or is in relay custody.
    pub const fn dispatches(self) -> bool {
        self.admits() || matches!(self, VerdictKind::Redelivered)
    }
}

/// A verdict with its details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant says what its fields are")]
pub enum Verdict {
    /// See [`VerdictKind::First`].
    First,
    /// See [`VerdictKind::Advance`].
    Advance,
    /// See [`VerdictKind::Late`].
    Late,
    /// See [`VerdictKind::Replay`].
    Replay,
    /// See [`VerdictKind::Fork`]. Holds the digest in the slot and the incoming one.
    Fork { accepted: Digest, incoming: Digest },
    /// See [`VerdictKind::Stale`]. Holds the lowest sequence in the window.
    Stale { retained_min: Sequence },
    /// See [`VerdictKind::Redelivered`]. A window never returns it.
    Redelivered,
}

impl Verdict {
    /// The verdict without its details.
    pub const fn kind(self) -> VerdictKind {
        match self {
            Verdict::First => VerdictKind::First,
            Verdict::Advance => VerdictKind::Advance,
            Verdict::Late => VerdictKind::Late,
            Verdict::Replay => VerdictKind::Replay,
            Verdict::Fork { .. } => VerdictKind::Fork,
            Verdict::Stale { .. } => VerdictKind::Stale,
            Verdict::Redelivered => VerdictKind::Redelivered,
        }
    }
}

/// The highest accepted sequence and the digests of the 32 sequences up to it.
///
/// The digests form a ring indexed by `sequence mod 32`, and a bitmap marks the valid ones. An advance clears
/// bits and writes one digest. Cleared digests stay in the ring, so an undo only has to restore the bitmap
/// and that one digest.
#[derive(Clone)]
pub struct Window {
    /// The highest accepted sequence.
    high: Sequence,
    /// Bit `i` is set if `digests[i]` holds an accepted digest.
    occupied: u32,
    digests: Box<[Digest; WINDOW_SLOTS as usize]>,
}

/// The data that [`Window::undo`] needs to undo an acceptance.
#[derive(Clone, Copy, Debug)]
pub struct WindowUndo {
    previous_high: Sequence,
    previous_occupied: u32,
    /// The sequence that was accepted.
    sequence: Sequence,
    /// What the ring held at that sequence's index.
    previous_digest: Digest,
}

/// Why stored slots are not a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each variant says what its fields are")]
pub enum InvalidWindow {
    /// The slot of the highest sequence is empty.
    #[error("the slot of the highest sequence {high} is empty")]
    HighestEmpty { high: Sequence },
    /// A slot below sequence zero is set. `slot` is its index in the stored order, not in the ring.
    #[error("slot {slot} is set, which lies below sequence 0 when the highest is {high}")]
    BelowZero { slot: usize, high: Sequence },
}

impl Window {
    /// The window after the first transaction of a stream. Any sequence is allowed.
    pub fn first(sequence: Sequence, digest: Digest) -> Self {
        let mut window = Self {
            high: sequence,
            occupied: 0,
            digests: Box::new([Digest::default(); WINDOW_SLOTS as usize]),
        };
        window.set(sequence, digest);
        window
    }

    /// The highest accepted sequence.
    pub const fn high(&self) -> Sequence {
        self.high
    }

    /// The lowest sequence in the window. Lower ones are stale.
    pub const fn retained_min(&self) -> Sequence {
        Sequence(self.high.0.saturating_sub(WINDOW_BACKTRACK))
    }

    /// The digest accepted at `sequence`, if it is retained.
    pub fn accepted(&self, sequence: Sequence) -> Option<&Digest> {
        let is_in_window = sequence >= self.retained_min() && sequence <= self.high;
        let is_accepted = is_in_window && self.occupied & slot_bit(sequence) != 0;
        is_accepted.then(|| &self.digests[slot_index(sequence)])
    }

    /// The slots in the order in which a record stores them: from 31 below the highest sequence up to the
    /// highest. Slots that would be below sequence zero are empty.
    pub fn slots(&self) -> [Option<&Digest>; WINDOW_SLOTS as usize] {
        std::array::from_fn(|slot| {
            let distance_from_high = WINDOW_BACKTRACK - slot as u64;
            let sequence = self.high.0.checked_sub(distance_from_high)?;
            self.accepted(Sequence(sequence))
        })
    }

    /// Rebuilds a window from stored slots, in the order of [`Self::slots`].
    ///
    /// # Errors
    /// [`InvalidWindow`]: the highest slot must be set, and those below sequence zero empty.
    pub fn restore(
        high: Sequence,
        slots: &[Option<Digest>; WINDOW_SLOTS as usize],
    ) -> Result<Self, InvalidWindow> {
        let Some(highest) = slots[WINDOW_BACKTRACK as usize] else {
            return Err(InvalidWindow::HighestEmpty { high });
        };
        let mut window = Self::first(high, highest);
        for (slot, digest) in slots.iter().enumerate() {
            let Some(digest) = digest else { continue };
            match high.0.checked_sub(WINDOW_BACKTRACK - slot as u64) {
                Some(sequence) => window.set(Sequence(sequence), *digest),
                None => return Err(InvalidWindow::BelowZero { slot, high }),
            }
        }
        Ok(window)
    }

    /// Returns the verdict on a transaction. If the verdict admits it, records it and also returns an undo.
    pub fn observe(&mut self, sequence: Sequence, digest: &Digest) -> (Verdict, Option<WindowUndo>) {
        let stored_digest = self.digests[slot_index(sequence)];
        let verdict = if sequence > self.high {
            Verdict::Advance
        } else if sequence < self.retained_min() {
            Verdict::Stale { retained_min: self.retained_min() }
        } else if self.occupied & slot_bit(sequence) == 0 {
            Verdict::Late
        } else if stored_digest == *digest {
            Verdict::Replay
        } else {
            Verdict::Fork { accepted: stored_digest, incoming: *digest }
        };
        if !verdict.kind().admits() {
            return (verdict, None);
        }
        let undo = WindowUndo {
            previous_high: self.high,
            previous_occupied: self.occupied,
            sequence,
            previous_digest: stored_digest,
        };
        if sequence > self.high {
            self.clear_lowest_slots(sequence.0 - self.high.0);
            self.high = sequence;
        }
        self.set(sequence, *digest);
        (verdict, Some(undo))
    }

    /// Undoes the latest acceptance that has not been undone yet.
    pub fn undo(&mut self, undo: &WindowUndo) {
        self.high = undo.previous_high;
        self.occupied = undo.previous_occupied;
        self.digests[slot_index(undo.sequence)] = undo.previous_digest;
    }

    /// Clears the lowest `gap` slots before the window advances by `gap`.
    fn clear_lowest_slots(&mut self, gap: u64) {
        assert!(gap > 0, "an advance moves upwards");
        if gap >= WINDOW_SLOTS {
            self.occupied = 0;
        } else {
            // The slots that leave have the same ring indexes as the `gap` sequences after `high`. So take a
            // mask of `gap` one bits, rotate it to the index of `high + 1`, and clear those bits.
            let gap_mask = (1u32 << gap) - 1;
            let first_index = u32::try_from((self.high.0 + 1) % WINDOW_SLOTS).expect("below 32");
            self.occupied &= !gap_mask.rotate_left(first_index);
        }
    }

    fn set(&mut self, sequence: Sequence, digest: Digest) {
        self.occupied |= slot_bit(sequence);
        self.digests[slot_index(sequence)] = digest;
    }
}

impl PartialEq for Window {
    fn eq(&self, other: &Self) -> bool {
        self.high == other.high && self.slots() == other.slots()
    }
}

impl Eq for Window {}

impl std::fmt::Debug for Window {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Window(high {}, occupied {:032b})", self.high, self.occupied)
    }
}

/// A sequence's index in the ring of digests.
const fn slot_index(sequence: Sequence) -> usize {
    (sequence.0 % WINDOW_SLOTS) as usize
}

/// The mask of a sequence's bit in the `occupied` bitmap.
const fn slot_bit(sequence: Sequence) -> u32 {
    1 << slot_index(sequence)
}

/// Like [`Window::observe`], but if there is no window, creates one and returns `First`. That has no undo:
/// to revert it, set `window` to `None`.
pub fn observe(
    window: &mut Option<Window>,
    sequence: Sequence,
    digest: &Digest,
) -> (Verdict, Option<WindowUndo>) {
    match window {
        Some(window) => window.observe(sequence, digest),
        None => {
            *window = Some(Window::first(sequence, *digest));
            (Verdict::First, None)
        }
    }
}

#[cfg(test)]
#[path = "window_tests.rs"]
mod tests;
