//! Decodes leases and windows from record files, and implements a reference window.
//!
//! The reference window shares no code with the engine's. It has one *slot* per sequence, unrelated to the
//! slots of connections. A slot holds a digest as a *word*: its first 64 bits, with 0 replaced by 1 so that 0
//! can mark an empty slot.

use super::prelude::*;
use super::record_format::{parse, storage_key};
use groundhog_engine::store::name::record_name;
use groundhog_engine::streams::window::Window;

/// The number of sequences that a window covers.
pub const WINDOW_SLOTS: u64 = 32;

/// A stream's window: the highest sequence, and the digests accepted among the 32 sequences up to it.
///
/// The slot of a sequence is at that sequence modulo 32. It holds the [`super::names::DigestKey::word`] of a
/// digest, or 0 if it is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReferenceWindow {
    high: Option<u64>,
    slots: [u64; WINDOW_SLOTS as usize],
}

impl ReferenceWindow {
    /// Builds a window from its highest sequence and its digest words, oldest first. The last word belongs to
    /// `high`.
    pub fn of(high: u64, accepted: &[u64; WINDOW_SLOTS as usize]) -> Self {
        let mut slots = [0; WINDOW_SLOTS as usize];
        for (below_high, word) in accepted.iter().rev().enumerate() {
            if let Some(sequence) = high.checked_sub(below_high as u64) {
                slots[Self::slot(sequence)] = *word;
            }
        }
        Self { high: Some(high), slots }
    }

    /// Converts a window that was decoded from a record.
    pub fn read(window: &Window) -> Self {
        Self::of(window.high().0, &window.slots().map(|digest| digest.map_or(0, DigestKey::word)))
    }

    const fn slot(sequence: u64) -> usize {
        (sequence % WINDOW_SLOTS) as usize
    }

    /// The highest sequence, or `None` if the stream has no window.
    pub const fn high(&self) -> Option<u64> {
        self.high
    }

    /// The lowest sequence that the window still holds a slot for.
    pub fn lowest(&self) -> u64 {
        self.high.unwrap_or(0).saturating_sub(WINDOW_SLOTS - 1)
    }

    /// The digest word accepted at `sequence`, or `None` if the slot is empty or outside the window.
    pub fn at(&self, sequence: u64) -> Option<u64> {
        let is_inside = self.high.is_some_and(|high| sequence <= high) && sequence >= self.lowest();
        let word = self.slots[Self::slot(sequence)];
        (is_inside && word != 0).then_some(word)
    }

    /// The accepted sequences in the window with their digest words, in ascending order.
    pub fn taken(&self) -> impl Iterator<Item = (u64, u64)> + '_ {
        let span = self.high.map(|high| self.lowest()..=high);
        span.into_iter().flatten().filter_map(|sequence| Some((sequence, self.at(sequence)?)))
    }

    /// The verdict for a transaction. Does not change the window.
    pub fn classify(&self, sequence: u64, word: u64) -> VerdictKind {
        let Some(high) = self.high else { return VerdictKind::First };
        if sequence > high {
            return VerdictKind::Advance;
        }
        if sequence < self.lowest() {
            return VerdictKind::Stale;
        }
        match self.slots[Self::slot(sequence)] {
            0 => VerdictKind::Late,
            accepted if accepted == word => VerdictKind::Replay,
            _ => VerdictKind::Fork,
        }
    }

    /// Returns the verdict for a transaction, and adds it to the window if it is admitted.
    pub fn observe(&mut self, sequence: u64, word: u64) -> VerdictKind {
        let verdict = self.classify(sequence, word);
        match verdict {
            VerdictKind::First => self.high = Some(sequence),
            VerdictKind::Advance => {
                let high = self.high.expect("an advance has a window");
                // Empty the slots of the skipped sequences, which still hold digests that now leave the
                // window.
                if sequence - high >= WINDOW_SLOTS {
                    self.slots = [0; WINDOW_SLOTS as usize];
                } else {
                    (high + 1..sequence).for_each(|skipped| self.slots[Self::slot(skipped)] = 0);
                }
                self.high = Some(sequence);
            }
            VerdictKind::Late => {}
            // `classify` never returns `Redelivered`, which is a verdict of custody.
            VerdictKind::Replay | VerdictKind::Fork | VerdictKind::Stale | VerdictKind::Redelivered => {
                return verdict;
            }
        }
        self.slots[Self::slot(sequence)] = word;
        verdict
    }
}

/// The name of a stream's record in a table.
pub fn record_name_of(table: Table, stream: &StreamKey) -> RecordName {
    record_name(&storage_key(table, stream))
}

/// Decodes the image of a record file. Returns `None` unless it is complete and valid.
pub fn read_record(image: &RecordImage) -> Option<Stored> {
    let RecordImage::Whole { value, .. } = image else { return None };
    parse(value).ok()
}

/// Whether the image is a valid record that belongs under `name`, rather than the record of another stream.
pub fn is_in_place(name: RecordName, image: &RecordImage) -> bool {
    read_record(image).is_some_and(|record| record_name_of(record.table(), record.key()) == name)
}

/// The last sequence that the image of a sender's record covers.
pub(crate) fn lease_in(image: &RecordImage) -> Option<u64> {
    match read_record(image)? {
        Stored::Sender { leased, .. } => Some(leased.0),
        Stored::Receiver { .. } => None,
    }
}

/// Whether the image of a receiver's record prevents a dispatch of the transaction with this sequence and
/// digest word.
pub(crate) fn record_refuses(image: &RecordImage, sequence: u64, word: u64) -> bool {
    window_in(image).is_some_and(|window| !window.classify(sequence, word).dispatches())
}

/// The window that the image of a receiver's record holds.
pub fn window_in(image: &RecordImage) -> Option<ReferenceWindow> {
    match read_record(image)? {
        Stored::Receiver { window, .. } => Some(ReferenceWindow::read(&window)),
        Stored::Sender { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_engine::streams::record::{encode_receiver, encode_sender};
    use groundhog_engine::units::Sequence;

    #[test]
    fn records_encoded_by_the_engine_are_decoded_correctly() {
        let stream = crate::invariants::fake::stream(1, 3);
        let image_of = |value| RecordImage::Whole { generation: 1, value };
        let lease = image_of(encode_sender(&stream, Sequence(63)));
        assert_eq!(read_record(&lease), Some(Stored::Sender { key: stream, leased: Sequence(63) }));

        // The engine's window and the reference get the same transactions. Each digest repeats one byte.
        let mut window = Window::first(Sequence(40), [1; 32]);
        let mut reference = ReferenceWindow::default();
        reference.observe(40, DigestKey::word(&[1; 32]));
        // These are one late transaction, one advance, and two that are then stale.
        for (sequence, digest_byte) in [(20, 2), (50, 3), (9, 4), (18, 5)] {
            let verdict = window.observe(Sequence(sequence), &[digest_byte; 32]).0.kind();
            assert_eq!(verdict, reference.observe(sequence, DigestKey::word(&[digest_byte; 32])));
        }
        // A truncated record does not decode, and a complete one yields the reference window.
        let value = encode_receiver(&stream, &window, &[], Introducer::Inbox, WallMs(900), WallMs(800));
        assert_eq!(read_record(&image_of(value.slice(..value.len() - 1))), None);
        let read = read_record(&image_of(value.clone()));
        assert!(matches!(read, Some(Stored::Receiver { key, spent: WallMs(900), .. }) if key == stream));
        assert_eq!(window_in(&image_of(value)), Some(reference));
    }

    #[test]
    fn a_window_covers_exactly_32_sequences() {
        let mut window = ReferenceWindow::default();
        // The arguments are a sequence and an arbitrary digest word. The window starts as 9..=40.
        assert_eq!(window.observe(40, 1), VerdictKind::First);
        assert_eq!(window.observe(9, 2), VerdictKind::Late, "the 31 sequences below the first are late");
        assert_eq!(window.observe(8, 3), VerdictKind::Stale);
        assert_eq!(window.observe(40, 1), VerdictKind::Replay);
        assert_eq!(window.observe(40, 9), VerdictKind::Fork);
        assert_eq!(window.observe(71, 4), VerdictKind::Advance, "a gap of 31 keeps one old slot");
        assert_eq!(window.at(40), Some(1));
        assert_eq!(window.observe(103, 5), VerdictKind::Advance, "a gap of 32 keeps none");
        assert_eq!(window.taken().collect::<Vec<_>>(), vec![(103, 5)]);
        assert_eq!(window.observe(u64::MAX, 6), VerdictKind::Advance);
        assert_eq!(window.observe(u64::MAX - 31, 7), VerdictKind::Late);
        assert_eq!(window.observe(u64::MAX - 32, 8), VerdictKind::Stale);
    }

    #[test]
    fn nothing_is_stale_until_the_window_passes_sequence_31() {
        let mut window = ReferenceWindow::default();
        assert_eq!(window.observe(3, 1), VerdictKind::First);
        assert_eq!(window.observe(0, 2), VerdictKind::Late);
        assert_eq!(window.observe(31, 3), VerdictKind::Advance);
        assert_eq!(window.observe(0, 2), VerdictKind::Replay);
        assert_eq!(window.observe(32, 4), VerdictKind::Advance);
        assert_eq!(window.observe(0, 2), VerdictKind::Stale);
    }

    #[test]
    fn a_constructed_window_equals_an_observed_one() {
        // With a highest sequence of 40, the indices 31, 30 and 0 are the sequences 40, 39 and 9.
        let mut accepted = [0; 32];
        accepted[31] = 3;
        accepted[30] = 2;
        accepted[0] = 1;
        let mut observed = ReferenceWindow::default();
        for (sequence, word) in [(9, 1), (39, 2), (40, 3)] {
            observed.observe(sequence, word);
        }
        assert_eq!(observed, ReferenceWindow::of(40, &accepted));
        // With a highest sequence of 1, only the indices 31 and 30 are sequences.
        assert_eq!(ReferenceWindow::of(1, &accepted).taken().count(), 2, "there is no slot below sequence 0");
    }
}
