//! An index of streams by spent time, overall and per introducer.
//!
//! It finds the next spent stream in logarithmic time. Nearly every admission extends its stream's spent
//! time, so the index is updated lazily: a stream stays at its earlier *indexed time* until it reaches the
//! front, and only then moves. An admission therefore does not have to update the index.

use crate::streams::key::StreamKey;
use crate::streams::record::Introducer;
use crate::units::WallMs;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// Streams ordered by indexed time.
type Streams = BTreeSet<(WallMs, StreamKey)>;

/// Receiver streams by introducer and indexed time. A stream's indexed time is never later than its spent
/// time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpentIndex {
    /// The streams of each introducer that has any.
    by_introducer: FxHashMap<Introducer, Streams>,
    /// Those introducers, ordered by their earliest indexed time.
    first: BTreeSet<(WallMs, Introducer)>,
}

impl SpentIndex {
    pub fn insert(&mut self, introducer: Introducer, spent: WallMs, stream: StreamKey) {
        self.changed(introducer, |streams| _ = streams.insert((spent, stream)));
    }

    pub fn remove(&mut self, introducer: Introducer, spent: WallMs, stream: StreamKey) {
        self.changed(introducer, |streams| {
            assert!(streams.remove(&(spent, stream)), "a removed stream is in the index");
        });
    }

    /// Moves a stream from indexed time `before` to `now`.
    pub fn change(&mut self, introducer: Introducer, (before, now): (WallMs, WallMs), stream: StreamKey) {
        if before != now {
            self.remove(introducer, before, stream);
            self.insert(introducer, now, stream);
        }
    }

    /// The earliest stream that is spent at `now`, of the introducer `of` or of all.
    ///
    /// `reindex` must return a stream's actual spent time, which is never before its indexed time, and must
    /// record that as its new indexed time.
    pub fn first_spent(
        &mut self,
        of: Option<Introducer>,
        now: WallMs,
        mut reindex: impl FnMut(&StreamKey) -> WallMs,
    ) -> Option<StreamKey> {
        loop {
            // After a stream has moved, another introducer may have the earliest one.
            let introducer = of.or_else(|| self.first.first().map(|(_, introducer)| *introducer))?;
            let (indexed, stream) = *self.by_introducer.get(&introducer)?.first()?;
            if now <= indexed {
                return None;
            }
            let spent = reindex(&stream);
            assert!(spent >= indexed, "the indexed time is not after the spent time");
            if spent == indexed {
                return Some(stream);
            }
            self.change(introducer, (indexed, spent), stream);
        }
    }

    /// Counts each introducer's streams that are spent at `now`. `spent` returns a stream's actual spent
    /// time.
    pub fn spent(
        &self,
        now: WallMs,
        spent: impl Fn(&StreamKey) -> WallMs,
    ) -> impl Iterator<Item = (Introducer, usize)> {
        let may_be = self.first.iter().take_while(move |(first, _)| now > *first);
        may_be.map(move |(_, introducer)| {
            let streams = self.by_introducer[introducer].iter().take_while(|(indexed, _)| now > *indexed);
            (*introducer, streams.filter(|(_, stream)| now > spent(stream)).count())
        })
    }

    /// Applies `change` to an introducer's streams, and updates its entry in `first`.
    fn changed(&mut self, introducer: Introducer, change: impl FnOnce(&mut Streams)) {
        let streams = self.by_introducer.entry(introducer).or_default();
        let first_of = |streams: &Streams| streams.first().map(|(spent, _)| (*spent, introducer));
        let before = first_of(streams);
        change(streams);
        let now = first_of(streams);
        if now.is_none() {
            self.by_introducer.remove(&introducer);
        }
        if before != now {
            let is_known = before.is_none_or(|before| self.first.remove(&before));
            assert!(is_known, "the earliest stream of an introducer is in `first`");
            self.first.extend(now);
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

    fn stream(number: u8) -> StreamKey {
        StreamKey {
            network_id: NetworkId(1),
            origin: Did([number; 20]),
            destination: Did([0; 20]),
            class: Class::Control,
        }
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
        let (at_10, at_20) = (|_: &StreamKey| WallMs(10), |_: &StreamKey| WallMs(20));
        index.insert(introducer(0), WallMs(10), stream(1));
        assert_eq!(index.first_spent(None, WallMs(10), at_10), None);
        assert_eq!(index.first_spent(None, WallMs(11), at_10), Some(stream(1)));
        assert_eq!(index.first_spent(Some(introducer(1)), WallMs(11), at_10), None);
        assert_eq!(index.spent(WallMs(11), at_20).map(|(_, spent)| spent).sum::<usize>(), 0);
        assert_eq!(
            index.first_spent(None, WallMs(11), at_20),
            None,
            "its spent time is after its indexed time"
        );
        index.remove(introducer(0), WallMs(20), stream(1));
        assert_eq!(index, SpentIndex::default(), "nothing is left behind");
    }

    /// A stream in the model: its introducer, spent time and indexed time.
    #[derive(Clone, Copy)]
    struct ModelStream {
        by: u8,
        spent: u64,
        indexed: u64,
    }

    fn first(model: &BTreeMap<u8, ModelStream>, now: u64, of: Option<u8>) -> Option<StreamKey> {
        let spent = model.iter().filter(|(_, entry)| now > entry.spent && of.is_none_or(|of| of == entry.by));
        let by_instant = spent.map(|(number, entry)| (entry.spent, introducer(entry.by), stream(*number)));
        by_instant.min().map(|(_, _, stream)| stream)
    }

    proptest! {
        #[test]
        fn the_index_matches_a_model_despite_lazy_updates(
            steps in proptest::collection::vec((0u8..12, 0u8..4, 0u64..20, 0u8..6), 1..120),
        ) {
            let mut index = SpentIndex::default();
            let mut model: BTreeMap<u8, ModelStream> = BTreeMap::new();
            for (number, by, spent, action) in steps {
                match model.get(&number).copied() {
                    None => {
                        index.insert(introducer(by), WallMs(spent), stream(number));
                        model.insert(number, ModelStream { by, spent, indexed: spent });
                    }
                    Some(entry) if action == 0 => {
                        index.remove(introducer(entry.by), WallMs(entry.indexed), stream(number));
                        model.remove(&number);
                    }
                    Some(entry) if spent < entry.indexed => {
                        index.change(introducer(entry.by), (WallMs(entry.indexed), WallMs(spent)), stream(number));
                        model.insert(number, ModelStream { spent, indexed: spent, ..entry });
                    }
                    Some(entry) => {
                        model.insert(number, ModelStream { spent, ..entry });
                    }
                }
                let now = u64::from(action) * 4;
                let counted: usize = index
                    .spent(WallMs(now), |stream| WallMs(model[&stream.origin.0[0]].spent))
                    .map(|(_, spent)| spent)
                    .sum();
                prop_assert_eq!(counted, model.values().filter(|entry| now > entry.spent).count());
                for of in [None, Some(by)] {
                    let expected = first(&model, now, of);
                    let reindex = |stream: &StreamKey| {
                        let entry = model.get_mut(&stream.origin.0[0]).expect("an indexed stream is in the model");
                        entry.indexed = entry.spent;
                        WallMs(entry.spent)
                    };
                    prop_assert_eq!(index.first_spent(of.map(introducer), WallMs(now), reindex), expected);
                }
            }
        }
    }
}
