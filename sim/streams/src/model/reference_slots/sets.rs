//! Maintains the sets of certainly and possibly charged streams.
//!
//! A stream's state has its current introducer and spent time in `charge`, and locates its entries by
//! `certain_key` and `possible_key`. Its main entry follows its `charge`. Extra entries are never updated.
//!
//! A key has *passed* once it is below `highest_clock`, the highest wall clock reading at any admission. An
//! admission can extend a stream's spent time without updating its key. A passed key is therefore corrected
//! first, and its entry is dropped only if the stream is still spent.

use super::ReferenceSlots;
use crate::model::prelude::*;

/// How long a spent stream still counts as possibly charged. The engine does not retire it at once, and it counts
/// again if the clock is set back.
pub const MAY_LINGER_MS: u64 = 600_000;

impl ReferenceSlots {
    /// The number of streams certainly charged to each introducer. It can include streams that have become
    /// spent since the last call of `drop_spent_from_certain`.
    pub(crate) const fn certain_charges(&self) -> &BTreeMap<Introducer, u64> {
        &self.certain_counts
    }

    /// An upper bound on the streams charged to each introducer seen so far, in no particular order. It
    /// includes the admissions that are still pending, because each may start a stream.
    pub(crate) fn upper_bounds(&self) -> impl Iterator<Item = (Introducer, u64)> {
        let pending_of = |introducer| self.pending_counts.get(introducer).copied().unwrap_or(0);
        let with_streams = self
            .possible
            .iter()
            .map(move |(introducer, possible)| (*introducer, possible.len() as u64 + pending_of(introducer)));
        let only_pending =
            self.pending_counts.iter().filter(|(introducer, _)| !self.possible.contains_key(introducer));
        with_streams.chain(only_pending.map(|(introducer, pending)| (*introducer, *pending)))
    }

    /// How many of the introducer's possible charges are spent at `wall`.
    pub(super) fn spent_count(&self, introducer: Introducer, wall: WallMs) -> u64 {
        let Some(possible) = self.possible.get(&introducer) else { return 0 };
        let is_extended = |(key, stream): &(WallMs, usize)| {
            let state = &self.streams[*stream];
            state.possible_key == Some(*key) && state.charge.is_some_and(|(_, spent)| spent >= wall)
        };
        possible.range(..(wall, usize::MIN)).filter(|entry| !is_extended(entry)).count() as u64
    }

    /// How many of the introducer's certain charges are unspent at `wall`, which can be later than any admission.
    pub(super) fn certain_unspent_count(&self, introducer: Introducer, wall: WallMs) -> u64 {
        let candidates = self.certain.range(..(wall, usize::MIN));
        let charges = candidates.filter_map(|(_, stream)| self.streams[*stream].charge);
        let spent = charges.filter(|(charged, spent)| *charged == introducer && *spent < wall).count();
        self.certain_counts.get(&introducer).map_or(0, |certain| certain - spent as u64)
    }

    /// Lists the stream as both possibly and certainly charged.
    pub(super) fn list_as_certain(&mut self, stream: usize) {
        self.list_as_possible(stream);
        let state = &mut self.streams[stream];
        if let (None, Some((introducer, spent))) = (state.certain_key, state.charge) {
            self.certain.insert((spent, stream));
            state.certain_key = Some(spent);
            *self.certain_counts.entry(introducer).or_default() += 1;
        }
    }

    /// Removes the stream from the certain charges.
    pub(super) fn mark_uncertain(&mut self, stream: usize) {
        let state = &mut self.streams[stream];
        if let (Some(key), Some((introducer, _))) = (state.certain_key.take(), state.charge) {
            self.certain.remove(&(key, stream));
            *self.certain_counts.entry(introducer).or_default() -= 1;
        }
    }

    /// Removes the streams that are now spent from the certain charges.
    pub(crate) fn drop_spent_from_certain(&mut self) {
        while let Some((key, stream)) = self.certain.first().copied()
            && key < self.highest_clock
        {
            self.certain.pop_first();
            let state = &mut self.streams[stream];
            let (introducer, spent) = state.charge.expect("a certainly charged stream has an introducer");
            if spent < self.highest_clock {
                state.certain_key = None;
                *self.certain_counts.entry(introducer).or_default() -= 1;
            } else {
                state.certain_key = Some(spent);
                self.certain.insert((spent, stream));
            }
        }
    }

    /// Gives the stream a main entry, unless it already has one or has no known introducer.
    pub(super) fn list_as_possible(&mut self, stream: usize) {
        let state = &mut self.streams[stream];
        if let (None, Some((introducer, spent))) = (state.possible_key, state.charge) {
            self.possible.entry(introducer).or_default().insert((spent, stream));
            state.possible_key = Some(spent);
        }
    }

    /// Adds an extra entry for the stream to the introducer's possible charges.
    ///
    /// The main entry's key is updated first. If an outdated key were equal to `spent`, the set would merge
    /// the two entries, and the next update of the main entry would remove both.
    pub(super) fn add_possible_charge(&mut self, stream: usize, introducer: Introducer, spent: WallMs) {
        self.refresh_key(stream);
        self.possible.entry(introducer).or_default().insert((spent, stream));
    }

    /// Updates the stream's key among the possible charges to its current spent time.
    fn refresh_key(&mut self, stream: usize) {
        let state = &mut self.streams[stream];
        if let (Some((introducer, spent)), Some(key)) = (state.charge, state.possible_key)
            && key != spent
        {
            let possible = self.possible.entry(introducer).or_default();
            possible.remove(&(key, stream));
            possible.insert((spent, stream));
            state.possible_key = Some(spent);
        }
    }

    /// Corrects the introducer's keys that have passed, and drops the entries that were spent more than
    /// `MAY_LINGER_MS` before a refusal was decided. A stuck disk can delay its answer for much longer.
    pub(super) fn refresh_and_prune(&mut self, introducer: Introducer, decided_at: WallMs) {
        let highest_clock = self.highest_clock;
        let possible = self.possible.entry(introducer).or_default();
        let passed_keys: Vec<_> = possible.range(..(highest_clock, usize::MIN)).copied().collect();
        for (key, stream) in passed_keys {
            if self.streams[stream].possible_key == Some(key) {
                self.refresh_key(stream);
            }
        }
        let possible = self.possible.entry(introducer).or_default();
        while let Some((spent, stream)) = possible.first().copied()
            && spent.plus_ms(MAY_LINGER_MS) < highest_clock.min(decided_at)
        {
            possible.pop_first();
            let state = &mut self.streams[stream];
            // The entry may instead be an extra one from `add_possible_charge`.
            let is_main_introducer = state.charge.is_some_and(|(main, _)| main == introducer);
            if is_main_introducer && state.possible_key == Some(spent) {
                state.possible_key = None;
            }
        }
    }
}
