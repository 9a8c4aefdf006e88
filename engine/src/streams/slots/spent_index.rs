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
    /// `reindex` must return a stream's actual spent time, which is never before its indexed time. This
    /// method moves the stream to that time, so `reindex` must also update the caller's own copy of the
    /// indexed time, which `remove` needs.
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
#[path = "spent_index_tests.rs"]
mod tests;
