//! An index of streams by spent time, overall and per introducer.
//!
//! A stream's *spent time* is the time after which all its transactions are spent, so that it can be retired.
//! The index finds the next such stream in logarithmic time.
//!
//! Nearly every admission extends its stream's spent time. To keep admissions cheap, the index is updated
//! lazily: a stream stays at its earlier *indexed time* until it reaches the front, and only then moves.

use crate::streams::key::StreamKey;
use crate::streams::record::Introducer;
use crate::units::WallMs;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// Streams ordered by indexed time.
type StreamsByTime = BTreeSet<(WallMs, StreamKey)>;

/// Receiver streams by introducer and indexed time. A stream's indexed time is never later than its spent
/// time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpentIndex {
    /// The streams of each introducer that has any.
    by_introducer: FxHashMap<Introducer, StreamsByTime>,
    /// Those introducers, ordered by their earliest indexed time.
    by_earliest: BTreeSet<(WallMs, Introducer)>,
}

impl SpentIndex {
    /// Lists a stream under the time `indexed`.
    pub fn insert(&mut self, introducer: Introducer, indexed: WallMs, stream: StreamKey) {
        self.update_introducer(introducer, |streams| _ = streams.insert((indexed, stream)));
    }

    /// Removes a stream, which must be listed under the time `indexed`.
    pub fn remove(&mut self, introducer: Introducer, indexed: WallMs, stream: StreamKey) {
        self.update_introducer(introducer, |streams| {
            assert!(streams.remove(&(indexed, stream)), "a removed stream is in the index");
        });
    }

    /// Changes a stream's indexed time.
    pub fn move_stream(
        &mut self,
        introducer: Introducer,
        old_time: WallMs,
        new_time: WallMs,
        stream: StreamKey,
    ) {
        if old_time != new_time {
            self.remove(introducer, old_time, stream);
            self.insert(introducer, new_time, stream);
        }
    }

    /// The earliest stream that is spent at `now`, among those of `only_introducer`, or among all if that is
    /// `None`.
    ///
    /// `reindex` must return a stream's actual spent time, which is never before its indexed time, and must
    /// record that as its new indexed time.
    pub fn first_spent(
        &mut self,
        only_introducer: Option<Introducer>,
        now: WallMs,
        mut reindex: impl FnMut(&StreamKey) -> WallMs,
    ) -> Option<StreamKey> {
        loop {
            // After a stream has moved, another introducer may have the earliest one.
            let introducer = match only_introducer {
                Some(introducer) => introducer,
                None => self.by_earliest.first().map(|(_, introducer)| *introducer)?,
            };
            let (indexed, stream) = *self.by_introducer.get(&introducer)?.first()?;
            if now <= indexed {
                return None;
            }
            let spent = reindex(&stream);
            assert!(spent >= indexed, "the indexed time is not after the spent time");
            if spent == indexed {
                return Some(stream);
            }
            // The entry was out of date. Correct it, and look at the front again.
            self.move_stream(introducer, indexed, spent, stream);
        }
    }

    /// Counts each introducer's streams that are spent at `now`. `spent_time_of` returns a stream's actual
    /// spent time.
    pub fn count_spent(
        &self,
        now: WallMs,
        spent_time_of: impl Fn(&StreamKey) -> WallMs,
    ) -> impl Iterator<Item = (Introducer, usize)> {
        // Only a stream whose indexed time has passed can be spent.
        let candidate_introducers = self.by_earliest.iter().take_while(move |(earliest, _)| now > *earliest);
        candidate_introducers.map(move |(_, introducer)| {
            let candidates = self.by_introducer[introducer].iter().take_while(|(indexed, _)| now > *indexed);
            let spent_streams = candidates.filter(|(_, stream)| now > spent_time_of(stream)).count();
            (*introducer, spent_streams)
        })
    }

    /// Applies `change` to an introducer's streams, and updates its entry in `by_earliest`.
    fn update_introducer(&mut self, introducer: Introducer, change: impl FnOnce(&mut StreamsByTime)) {
        let streams = self.by_introducer.entry(introducer).or_default();
        let earliest_entry =
            |streams: &StreamsByTime| streams.first().map(|(indexed, _)| (*indexed, introducer));
        let old_entry = earliest_entry(streams);
        change(streams);
        let new_entry = earliest_entry(streams);
        if new_entry.is_none() {
            self.by_introducer.remove(&introducer);
        }
        if old_entry != new_entry {
            if let Some(old_entry) = old_entry {
                let was_listed = self.by_earliest.remove(&old_entry);
                assert!(was_listed, "an introducer with streams is in `by_earliest`");
            }
            self.by_earliest.extend(new_entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::Did;
    use crate::streams::key::{Class, NetworkId};
    use crate::streams::slots::SlotIndex;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    /// A distinct stream for each number, which is also every byte of its origin.
    fn stream(number: u8) -> StreamKey {
        StreamKey {
            network_id: NetworkId(1),
            origin: Did([number; 20]),
            destination: Did([0; 20]),
            class: Class::Control,
        }
    }

    /// The inverse of [`stream`].
    fn stream_number(stream: &StreamKey) -> u8 {
        stream.origin.0[0]
    }

    fn introducer(number: u8) -> Introducer {
        match number {
            0 => Introducer::Inbox,
            1 => Introducer::Own,
            slot => Introducer::Slot(SlotIndex::new(slot.into())),
        }
    }

    #[test]
    fn a_stream_is_spent_only_after_its_spent_time() {
        let mut index = SpentIndex::default();
        let spent_at_10 = |_: &StreamKey| WallMs(10);
        let spent_at_20 = |_: &StreamKey| WallMs(20);
        index.insert(introducer(0), WallMs(10), stream(1));
        assert_eq!(index.first_spent(None, WallMs(10), spent_at_10), None);
        assert_eq!(index.first_spent(None, WallMs(11), spent_at_10), Some(stream(1)));
        assert_eq!(index.first_spent(Some(introducer(1)), WallMs(11), spent_at_10), None);

        // The spent time is extended to 20 while the indexed time is still 10. A search moves the stream.
        assert_eq!(index.count_spent(WallMs(11), spent_at_20).map(|(_, spent)| spent).sum::<usize>(), 0);
        assert_eq!(
            index.first_spent(None, WallMs(11), spent_at_20),
            None,
            "its spent time is after its indexed time"
        );
        index.remove(introducer(0), WallMs(20), stream(1));
        assert_eq!(index, SpentIndex::default(), "nothing is left behind");
    }

    /// A stream in the model: its introducer, spent time and indexed time.
    #[derive(Clone, Copy)]
    struct ModelStream {
        introducer_number: u8,
        spent: u64,
        indexed: u64,
    }

    /// What `first_spent` must return. The model's keys are stream numbers.
    fn expected_first_spent(
        model: &BTreeMap<u8, ModelStream>,
        now: u64,
        only_introducer: Option<u8>,
    ) -> Option<StreamKey> {
        let spent = model
            .iter()
            .filter(|(_, entry)| now > entry.spent)
            .filter(|(_, entry)| only_introducer.is_none_or(|wanted| wanted == entry.introducer_number));
        let sort_keys =
            spent.map(|(number, entry)| (entry.spent, introducer(entry.introducer_number), stream(*number)));
        sort_keys.min().map(|(_, _, stream)| stream)
    }

    proptest! {
        #[test]
        fn the_index_matches_a_model_despite_lazy_updates(
            // Each step has a stream number, an introducer number, a new spent time and an action. Action 0
            // removes the stream. The action also selects the time of the queries that follow.
            steps in proptest::collection::vec((0u8..12, 0u8..4, 0u64..20, 0u8..6), 1..120),
        ) {
            let mut index = SpentIndex::default();
            let mut model: BTreeMap<u8, ModelStream> = BTreeMap::new();
            for (number, introducer_number, spent, action) in steps {
                match model.get(&number).copied() {
                    None => {
                        index.insert(introducer(introducer_number), WallMs(spent), stream(number));
                        model.insert(number, ModelStream { introducer_number, spent, indexed: spent });
                    }
                    Some(entry) if action == 0 => {
                        let owner = introducer(entry.introducer_number);
                        index.remove(owner, WallMs(entry.indexed), stream(number));
                        model.remove(&number);
                    }
                    // A spent time that moves back, as in an undo, must be indexed at once.
                    Some(entry) if spent < entry.indexed => {
                        let owner = introducer(entry.introducer_number);
                        index.move_stream(owner, WallMs(entry.indexed), WallMs(spent), stream(number));
                        model.insert(number, ModelStream { spent, indexed: spent, ..entry });
                    }
                    // Any other change leaves the index out of date.
                    Some(entry) => {
                        model.insert(number, ModelStream { spent, ..entry });
                    }
                }
                // The six actions give the times 0, 4, ..., 20, which span the range of spent times.
                let now = u64::from(action) * 4;
                let counted: usize = index
                    .count_spent(WallMs(now), |stream| WallMs(model[&stream_number(stream)].spent))
                    .map(|(_, spent)| spent)
                    .sum();
                prop_assert_eq!(counted, model.values().filter(|entry| now > entry.spent).count());
                for only_introducer in [None, Some(introducer_number)] {
                    let expected = expected_first_spent(&model, now, only_introducer);
                    let reindex = |stream: &StreamKey| {
                        let entry = model.get_mut(&stream_number(stream)).expect("it is in the model");
                        entry.indexed = entry.spent;
                        WallMs(entry.spent)
                    };
                    let actual = index.first_spent(only_introducer.map(introducer), WallMs(now), reindex);
                    prop_assert_eq!(actual, expected);
                }
            }
        }
    }
}
