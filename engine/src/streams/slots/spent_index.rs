//! An index of streams by spent time.
//!
//! A stream's *spent time* is the time after which all its transactions are spent, so that it can be retired.
//! The index finds the next such stream in logarithmic time.
//!
//! Nearly every admission extends its stream's spent time. To keep admissions cheap, the index is updated
//! lazily: a stream stays at its earlier *indexed time* until it reaches the front, and only then moves.

use crate::streams::key::StreamKey;
use crate::units::WallMs;
use std::collections::BTreeSet;

/// Receiver streams by indexed time. A stream's indexed time is never later than its spent time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpentIndex(BTreeSet<(WallMs, StreamKey)>);

impl SpentIndex {
    /// Lists a stream under the time `indexed`.
    pub fn insert(&mut self, indexed: WallMs, stream: StreamKey) {
        self.0.insert((indexed, stream));
    }

    /// Removes a stream, which must be listed under the time `indexed`.
    pub fn remove(&mut self, indexed: WallMs, stream: StreamKey) {
        assert!(self.0.remove(&(indexed, stream)), "a removed stream is in the index");
    }

    /// Changes a stream's indexed time.
    pub fn move_stream(&mut self, old_time: WallMs, new_time: WallMs, stream: StreamKey) {
        self.remove(old_time, stream);
        self.insert(new_time, stream);
    }

    /// The earliest stream that is spent at `now`.
    ///
    /// `reindex` must return a stream's actual spent time, which is never before its indexed time. This
    /// method moves the stream to that time, so `reindex` must also update the caller's own copy of the
    /// indexed time, which `remove` needs.
    pub fn first_spent(
        &mut self,
        now: WallMs,
        mut reindex: impl FnMut(&StreamKey) -> WallMs,
    ) -> Option<StreamKey> {
        loop {
            let (indexed, stream) = *self.0.first()?;
            if now <= indexed {
                return None;
            }
            let spent = reindex(&stream);
            assert!(spent >= indexed, "the indexed time is not after the spent time");
            if spent == indexed {
                return Some(stream);
            }
            // The entry was out of date. Correct it, and look at the front again.
            self.move_stream(indexed, spent, stream);
        }
    }
}

#[cfg(test)]
#[path = "spent_index_tests.rs"]
mod tests;
