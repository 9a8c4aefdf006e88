//! Upper and lower bounds on the number of streams that are charged to each introducer.
//!
//! The model reads arrivals, answers and connection changes, but not the engine's reports, so it cannot see
//! when a spent stream is retired. It therefore tracks two sets:
//!
//! - A stream is *certainly* charged from the answer to its first admission, until the clock at some
//!   admission is past the spent time of everything that it accepted.
//! - A stream is *possibly* charged from the arrival that may have started it, until long after it is spent.
//!
//! A *charge* is a stream that counts against its introducer's share of the table. An *arrival* is
//! the start of an admission, and its *answer* is the verdict or refusal. Each arrival raises the upper
//! bounds while it is pending, and its answer then updates the two sets. Methods identify a stream by its
//! index in `ReferenceSlots::streams`.
//!
//! A stream's *spent time* is the wall-clock time after which all its transactions are spent. A spent stream
//! may be retired, and a later transaction then *restarts* it, possibly under another introducer.
//!
//! A stream has at most one *main entry* among the possible charges, under the introducer that the answers
//! show. The answers can leave the real introducer or spent time open: an admission may have failed and still
//! reached the disk, or two introducers may have delivered identical copies. The stream then also gets an
//! *extra entry* for each alternative, so that every upper bound still holds.

#[doc(hidden)]
pub use crate::compat::renamed::streams::reference_slots::*;

use super::fair_claim::OverClaim;
use super::interning::Interner;
use super::prelude::*;
use crate::sorted::{SortedMap, SortedSet};
use groundhog_engine::streams::slots::SlotIndex;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// How long a spent stream may remain in the table. Each admission retires only a few, and clocks can be set
/// back.
const MAY_LINGER_MS: u64 = 600_000;

/// An arrival that has no answer yet.
struct PendingArrival {
    sequence: u64,
    /// The first 64 bits of the transaction's digest.
    digest_word: u64,
    /// Which copy of the transaction it is, and how it travelled.
    passage: Passage,
    introducer: Introducer,
    /// Other introducers that the stream was charged to at the arrival or since.
    also_charged: SmallVec<[Introducer; 1]>,
    /// Introducers of identical copies that were already answered. Such an answer may have belonged to this
    /// copy.
    duplicates_from: SmallVec<[Introducer; 1]>,
    /// The transaction's spent time.
    spent: WallMs,
    /// The node's clock at the arrival.
    wall: WallMs,
    /// Whether an earlier admission's clock was ahead of this one's.
    is_clock_behind: bool,
    /// Set if the introducer had certainly used up its fair share at the arrival, so that a new stream must
    /// be refused.
    used_up_claim: Option<OverClaim>,
    /// The value of `ReferenceSlots::introducer_moves` at the arrival.
    moves_at_arrival: u64,
}

impl PendingArrival {
    /// Every introducer whose charges this arrival may add to.
    fn candidate_introducers(&self) -> impl Iterator<Item = &Introducer> {
        std::iter::once(&self.introducer).chain(&self.also_charged).chain(&self.duplicates_from)
    }
}

/// Stream indices, each with a *key*: the stream's spent time when it was inserted. Later admissions can
/// extend the real spent time, but to save work they do not update the set. A key is instead corrected once
/// the clock has passed it.
type SpentSet = SortedSet<(WallMs, usize)>;

/// A connection has taken or freed a slot.
enum ConnectionChange {
    Opened(SlotIndex),
    Closed(SlotIndex),
}

/// The charge state of one stream.
#[derive(Default)]
struct StreamCharge {
    /// Its introducer and spent time, according to the answers so far.
    charge: Option<(Introducer, WallMs)>,
    /// The key of its main entry in the introducer's set of possibly charged streams.
    possible_key: Option<WallMs>,
    /// Its key in the set of certainly charged streams.
    certain_key: Option<WallMs>,
    pending: SmallVec<[PendingArrival; 1]>,
    /// The latest spent time among admissions that were answered while others were pending. The stream's
    /// first admission may be among the pending ones.
    spent_answered_early: Option<WallMs>,
    /// Other introducers that it may be charged to, because it may have restarted without an answer that
    /// shows it.
    possible_introducers: SortedSet<Introducer>,
}

/// A refusal of a new stream for lack of room, with upper bounds on its introducer's charges at that time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefusedNew {
    /// The introducer of the refused stream.
    pub introducer: Introducer,
    /// An upper bound on the streams charged to the introducer, including spent ones.
    pub most: u64,
    /// The same bound without the streams that were spent at the admission. `None` if the clock had been set
    /// back.
    pub most_unspent: Option<u64>,
    /// The number of streams that the slot's current connection has started. `u64::MAX` if the introducer is
    /// not a slot.
    pub own: u64,
    /// The number of streams that changed introducer between the arrival and the answer. Both bounds include
    /// them, whichever introducers were involved.
    pub moved: u64,
}

/// What an arrival or an answer reveals about slot charges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotFinding {
    /// A new stream was refused.
    Refused(RefusedNew),
    /// A new stream was admitted, although its slot had already used up its fair share when it arrived.
    BegunBeyond(OverClaim),
    /// A connection was given a slot, although another free slot certainly had fewer streams.
    OnDirtySlot {
        /// The slot that the connection was given.
        slot: SlotIndex,
        /// The number of streams certainly charged to that slot, capped at the floor.
        charged: u64,
        /// The better slot, and an upper bound on its streams. The index is `None` for a slot that was never
        /// used.
        cleaner: (Option<SlotIndex>, u64),
    },
}

/// Bounds on the slot charges of one node.
#[derive(Default)]
pub struct ReferenceSlots {
    streams: IndexMap<RecordNumber, StreamCharge, FxBuildHasher>,
    /// The number of pending arrivals that may add to each introducer's charges.
    pending_counts: FxHashMap<Introducer, u64>,
    /// The streams that are possibly charged to each introducer.
    possible: FxHashMap<Introducer, SpentSet>,
    /// The streams that are certainly charged.
    certain: SpentSet,
    /// The number of streams in `certain` for each introducer.
    certain_counts: BTreeMap<Introducer, u64>,
    /// The highest wall clock reading at any admission.
    pub(crate) highest_clock: WallMs,
    /// The number of streams that have restarted under a different introducer. Such a stream leaves its old
    /// introducer's set, but may still have counted there when a pending arrival was refused.
    /// `bounds_at_refusal` therefore adds the moves since that arrival to its bounds.
    introducer_moves: u64,
    /// The slots that have a connection.
    occupied_slots: SortedSet<SlotIndex>,
    /// The changes since the last arrival. They are applied at the next arrival, because its clock reading
    /// determines which streams still count.
    connection_changes: Vec<ConnectionChange>,
    /// The number of streams that each slot's current connection has started.
    started_by_connection: FxHashMap<Introducer, u64>,
}

impl ReferenceSlots {
    /// Reads one event of the node, and returns what it reveals about charges. `numbers.record()` is the id
    /// of the record that this event is about.
    pub fn event(
        &mut self,
        event: &Event<'_>,
        limits: &SlotLimits,
        numbers: &Interner,
    ) -> Option<SlotFinding> {
        match event {
            Event::World(World::Booted { .. }) => self.note_boot(),
            Event::Seen(Observed::Arrived { wall, transaction, passage, introducer, .. }) => {
                return self.note_arrival(
                    numbers.record(),
                    transaction,
                    *passage,
                    *introducer,
                    *wall,
                    limits,
                );
            }
            Event::Seen(Observed::Answered { transaction, passage, answer, .. }) => {
                return self.note_answer(numbers.record(), transaction, *passage, *answer);
            }
            Event::Seen(Observed::ConnectionAdmitted { slot, .. }) => {
                self.connection_changes.push(ConnectionChange::Opened(*slot))
            }
            Event::Seen(Observed::ConnectionRetired { freed, .. }) => {
                self.connection_changes.push(ConnectionChange::Closed(freed.slot))
            }
            _ => {}
        }
        None
    }

    /// Applies the queued connection changes, and adds a pending arrival. Returns a finding if one of the new
    /// connections was given the wrong slot.
    fn note_arrival(
        &mut self,
        record: RecordNumber,
        transaction: &Transaction,
        passage: Passage,
        introducer: Introducer,
        wall: WallMs,
        limits: &SlotLimits,
    ) -> Option<SlotFinding> {
        let is_clock_behind = wall < self.highest_clock;
        self.highest_clock = self.highest_clock.max(wall);
        let finding = self.apply_connection_changes(limits);
        let stream = self.stream_index(record);
        // The fair share limits only new streams. A spent stream may have been retired, and is then new too.
        let may_start_stream =
            self.streams[stream].charge.is_none_or(|(_, spent)| spent < self.highest_clock);
        let used_up_claim = if may_start_stream { self.over_claim(introducer, limits) } else { None };
        let state = &mut self.streams[stream];
        let mut also_charged: SmallVec<[Introducer; 1]> = SmallVec::new();
        if let Some((current_introducer, _)) = state.charge
            && current_introducer != introducer
        {
            also_charged.push(current_introducer);
        }
        for candidate in [introducer].iter().chain(&also_charged) {
            *self.pending_counts.entry(*candidate).or_default() += 1;
        }
        state.pending.push(PendingArrival {
            sequence: transaction.sequence.0,
            digest_word: DigestKey::word(&transaction.digest),
            passage,
            introducer,
            also_charged,
            duplicates_from: SmallVec::new(),
            spent: spent(transaction),
            wall,
            is_clock_behind,
            used_up_claim,
            moves_at_arrival: self.introducer_moves,
        });
        finding
    }

    /// The index of the record's stream, which is added if it is new.
    fn stream_index(&mut self, record: RecordNumber) -> usize {
        let entry = self.streams.entry(record);
        let index = entry.index();
        entry.or_default();
        index
    }

    /// Records an admission's clock reading. The shared model calls this for every arrival, including
    /// link-local ones, because any admission can retire the streams that are spent by then.
    pub(crate) fn saw_clock(&mut self, wall: WallMs) {
        self.highest_clock = self.highest_clock.max(wall);
    }

    /// Applies the queued connection changes. Returns the first wrong choice of a slot, if any.
    fn apply_connection_changes(&mut self, limits: &SlotLimits) -> Option<SlotFinding> {
        let mut finding = None;
        for change in std::mem::take(&mut self.connection_changes) {
            match change {
                ConnectionChange::Opened(slot) => {
                    finding = finding.or_else(|| self.find_less_used_slot(slot, limits));
                    self.occupied_slots.insert(slot);
                    self.started_by_connection.insert(Introducer::Slot(slot), 0);
                }
                ConnectionChange::Closed(slot) => _ = self.occupied_slots.remove(&slot),
            }
        }
        finding
    }

    /// Resets a stream to the record that the node has restored after a fault changed it. `charge` is the
    /// record's introducer and spent time.
    ///
    /// The stream only raises the upper bounds: an open restores a record even if its introducer has filled
    /// its share since.
    pub(super) fn restore(&mut self, record: RecordNumber, charge: Option<(Introducer, WallMs)>) {
        let stream = self.stream_index(record);
        self.mark_uncertain(stream);
        let state = std::mem::take(&mut self.streams[stream]);
        if let (Some(key), Some((introducer, _))) = (state.possible_key, state.charge) {
            self.possible.entry(introducer).or_default().remove(&(key, stream));
        }
        self.streams[stream].charge = charge;
        if let Some((introducer, _)) = charge {
            self.streams[stream].possible_introducers.insert(introducer);
        }
        self.list_as_possible(stream);
    }

    /// Removes the record's stream from the certain charges.
    pub(crate) fn mark_record_uncertain(&mut self, record: RecordNumber) {
        if let Some(stream) = self.streams.get_index_of(&record) {
            self.mark_uncertain(stream);
        }
    }

    /// Removes the stream from the certain charges.
    fn mark_uncertain(&mut self, stream: usize) {
        let state = &mut self.streams[stream];
        if let (Some(key), Some((introducer, _))) = (state.certain_key.take(), state.charge) {
            self.certain.remove(&(key, stream));
            *self.certain_counts.entry(introducer).or_default() -= 1;
        }
    }

    /// Resets the volatile state. Arrivals that were never answered may still have become durable.
    fn note_boot(&mut self) {
        self.occupied_slots.clear();
        self.connection_changes.clear();
        self.started_by_connection.clear();
        self.pending_counts.clear();
        for stream in 0..self.streams.len() {
            self.streams[stream].spent_answered_early = None;
            let arrivals = std::mem::take(&mut self.streams[stream].pending);
            arrivals.iter().for_each(|arrival| self.note_possibly_durable(stream, arrival));
        }
    }

    /// An unanswered or failed admission may have reached the disk, where the next incarnation will find it.
    fn note_possibly_durable(&mut self, stream: usize, arrival: &PendingArrival) {
        for introducer in arrival.candidate_introducers() {
            self.add_possible_charge(stream, *introducer, arrival.spent);
        }
        for introducer in [arrival.introducer].iter().chain(&arrival.duplicates_from) {
            self.note_possible_start(stream, *introducer);
        }
    }

    /// Notes that a first admission through `introducer` may be durable without an answer. The stream's
    /// charge is then uncertain until another first admission is answered.
    fn note_possible_start(&mut self, stream: usize, introducer: Introducer) {
        let state = &mut self.streams[stream];
        if state.charge.is_some_and(|(charged, _)| charged == introducer) {
            return;
        }
        state.possible_introducers.insert(introducer);
        self.mark_uncertain(stream);
    }

    /// Adds an extra entry for the stream to the introducer's possible charges.
    ///
    /// The main entry's key is updated first. If an outdated key were equal to `spent`, the set would merge
    /// the two entries, and the next update of the main entry would remove both.
    fn add_possible_charge(&mut self, stream: usize, introducer: Introducer, spent: WallMs) {
        self.refresh_key(stream);
        self.possible.entry(introducer).or_default().insert((spent, stream));
    }

    /// Updates the stream's key among the possible charges to its real spent time.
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

    /// Matches an answer with its pending arrival, and updates the charges according to the verdict.
    fn note_answer(
        &mut self,
        record: RecordNumber,
        transaction: &Transaction,
        passage: Passage,
        answer: Answer,
    ) -> Option<SlotFinding> {
        let sequence = transaction.sequence.0;
        let digest_word = DigestKey::word(&transaction.digest);
        let (stream, _record, state) = self.streams.get_full_mut(&record)?;
        let arrivals = &mut state.pending;
        let matches_answer = |arrival: &PendingArrival| {
            (arrival.sequence, arrival.digest_word, arrival.passage) == (sequence, digest_word, passage)
        };
        let index = arrivals.iter().position(matches_answer)?;
        let arrival = arrivals.remove(index);
        // If two introducers delivered identical copies, the answer may belong to either.
        let mut copy_introducers = arrival.duplicates_from.clone();
        for other in arrivals {
            if matches_answer(other) && other.introducer != arrival.introducer {
                copy_introducers.push(other.introducer);
                other.duplicates_from.push(arrival.introducer);
                *self.pending_counts.entry(arrival.introducer).or_default() += 1;
            }
        }
        for introducer in arrival.candidate_introducers() {
            *self.pending_counts.entry(*introducer).or_default() -= 1;
        }
        match answer {
            Answer::Verdict(VerdictKind::First) => {
                self.record_start(stream, &arrival, &copy_introducers);
                self.drop_spent_from_certain();
                // With copies from several introducers, it is not known whose share was used.
                if copy_introducers.is_empty() {
                    return arrival.used_up_claim.map(SlotFinding::BegunBeyond);
                }
            }
            Answer::Verdict(verdict) if verdict.dispatches() => self.record_continuation(stream, &arrival),
            Answer::Refused(super::refusals::CAPACITY) if copy_introducers.is_empty() => {
                return Some(SlotFinding::Refused(self.bounds_at_refusal(&arrival)));
            }
            Answer::FailedBatch | Answer::Unscheduled => self.note_possibly_durable(stream, &arrival),
            Answer::Verdict(_) | Answer::Refused(_) => {}
        }
        None
    }

    /// Records a stream's first admission. The stream is charged to the arrival's introducer, or to one of
    /// `copy_introducers`, which delivered identical copies.
    fn record_start(&mut self, stream: usize, arrival: &PendingArrival, copy_introducers: &[Introducer]) {
        self.mark_uncertain(stream);
        let state = &mut self.streams[stream];
        state.possible_introducers.clear();
        // Within one batch, a later admission can be answered before the stream's first.
        let spent = state
            .spent_answered_early
            .take()
            .map_or(arrival.spent, |early_spent| early_spent.max(arrival.spent));
        if let (Some(key), Some((introducer, _))) = (state.possible_key.take(), state.charge) {
            self.possible.entry(introducer).or_default().remove(&(key, stream));
            self.introducer_moves += u64::from(introducer != arrival.introducer);
        }
        state.charge = Some((arrival.introducer, spent));
        self.list_as_certain(stream);
        // A pending arrival may extend the stream's lifetime, which then counts against this introducer.
        for unanswered in &mut self.streams[stream].pending {
            if unanswered.introducer != arrival.introducer
                && !unanswered.also_charged.contains(&arrival.introducer)
            {
                unanswered.also_charged.push(arrival.introducer);
                *self.pending_counts.entry(arrival.introducer).or_default() += 1;
            }
        }
        for introducer in copy_introducers {
            self.add_possible_charge(stream, *introducer, spent);
            self.note_possible_start(stream, *introducer);
        }
        for introducer in std::iter::once(&arrival.introducer).chain(copy_introducers) {
            if let Some(started) = self.started_by_connection.get_mut(introducer) {
                *started += 1;
            }
        }
    }

    /// Records an admission to an existing stream, which may extend its lifetime.
    fn record_continuation(&mut self, stream: usize, arrival: &PendingArrival) {
        let arrival_spent = arrival.spent;
        for introducer in self.streams[stream].possible_introducers.clone() {
            self.add_possible_charge(stream, introducer, arrival_spent);
        }
        let state = &mut self.streams[stream];
        let has_pending = !state.pending.is_empty();
        let latest_spent = state.spent_answered_early.map_or(arrival_spent, |early| early.max(arrival_spent));
        state.spent_answered_early = if has_pending { Some(latest_spent) } else { None };
        let Some((_, spent)) = &mut state.charge else { return };
        // If the stream seemed spent at this arrival, a pending arrival has either restarted or extended it.
        // A restart may have changed its introducer, so the charge is then uncertain.
        let is_certain = !has_pending || *spent >= arrival.wall;
        *spent = arrival_spent.max(*spent);
        if state.possible_introducers.is_empty() && is_certain {
            self.list_as_certain(stream);
            return;
        }
        self.mark_uncertain(stream);
        self.list_as_possible(stream);
    }

    /// Lists the stream as both possibly and certainly charged.
    fn list_as_certain(&mut self, stream: usize) {
        self.list_as_possible(stream);
        let state = &mut self.streams[stream];
        if let (None, Some((introducer, spent))) = (state.certain_key, state.charge) {
            self.certain.insert((spent, stream));
            state.certain_key = Some(spent);
            *self.certain_counts.entry(introducer).or_default() += 1;
        }
    }

    fn list_as_possible(&mut self, stream: usize) {
        let state = &mut self.streams[stream];
        if let (None, Some((introducer, spent))) = (state.possible_key, state.charge) {
            self.possible.entry(introducer).or_default().insert((spent, stream));
            state.possible_key = Some(spent);
        }
    }

    /// Computes upper bounds on the charges of a refused arrival's introducer.
    fn bounds_at_refusal(&mut self, arrival: &PendingArrival) -> RefusedNew {
        let pending = self.pending_counts.get(&arrival.introducer).copied().unwrap_or(0);
        let started = self.started_by_connection.get(&arrival.introducer).copied().unwrap_or(u64::MAX);
        self.refresh_and_prune(arrival.introducer);
        let possible = self.possible.entry(arrival.introducer).or_default();
        let unspent = possible.iter().rev().take_while(|(spent, _)| *spent >= arrival.wall).count();
        // The refusal was decided before this answer, and streams may have moved in between.
        let moved = self.introducer_moves - arrival.moves_at_arrival;
        RefusedNew {
            introducer: arrival.introducer,
            most: possible.len() as u64 + pending + moved,
            own: started,
            most_unspent: (!arrival.is_clock_behind).then_some(unspent as u64 + pending + moved),
            moved,
        }
    }

    /// Corrects the introducer's keys that have passed, and drops the entries that were spent more than
    /// `MAY_LINGER_MS` ago.
    fn refresh_and_prune(&mut self, introducer: Introducer) {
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
            && spent.plus_ms(MAY_LINGER_MS) < highest_clock
        {
            possible.pop_first();
            let state = &mut self.streams[stream];
            // The entry may instead be an extra one from `add_possible_charge`.
            let is_own_entry = state.charge.is_some_and(|(charged, _)| charged == introducer);
            if is_own_entry && state.possible_key == Some(spent) {
                state.possible_key = None;
            }
        }
    }

    /// The number of streams certainly charged to each introducer. It can include streams that have become
    /// spent since the last call of `drop_spent_from_certain`.
    pub const fn surely(&self) -> &BTreeMap<Introducer, u64> {
        &self.certain_counts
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

    /// Looks for a free slot that certainly has fewer streams than `slot`, which is about to be taken.
    fn find_less_used_slot(&mut self, slot: SlotIndex, limits: &SlotLimits) -> Option<SlotFinding> {
        self.drop_spent_from_certain();
        // Slots are compared only by how much of their floor is used.
        let floor = u64::from(limits.floor);
        let charged = self.certain_counts.get(&Introducer::Slot(slot)).copied()?.min(floor);
        if charged == 0 {
            return None;
        }
        let capped_slot_bound = |(introducer, most): (Introducer, u64)| match introducer {
            Introducer::Slot(slot) => Some((slot, most.min(floor))),
            Introducer::Inbox | Introducer::Own | Introducer::Slotless => None,
        };
        let mut free: SortedMap<SlotIndex, u64> = self.upper_bounds().filter_map(capped_slot_bound).collect();
        free.retain(|other, _| !self.occupied_slots.contains(other));
        // A slot that is neither in `free` nor occupied has never been used, and so is empty.
        if free.len() + self.occupied_slots.len() < usize::from(limits.slots) {
            return Some(SlotFinding::OnDirtySlot { slot, charged, cleaner: (None, 0) });
        }
        let (other, most) = free.into_iter().find(|(other, most)| *other != slot && *most < charged)?;
        Some(SlotFinding::OnDirtySlot { slot, charged, cleaner: (Some(other), most) })
    }

    /// An upper bound on the streams charged to each introducer seen so far, in no particular order.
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
}
