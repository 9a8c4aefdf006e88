//! Follows each admission from its arrival to its answer, to keep bounds on the number of streams that are
//! charged to each introducer.
//!
//! While an arrival is pending, it raises the upper bound of every introducer that it may be charged to. Its
//! answer shows whether it started the stream, continued it or was refused. After a failed batch, a shutdown
//! or a crash, the admission may have reached the disk, so it remains a possible charge.
//!
//! A stream's `charge` is its introducer and spent time according to the answers so far.

use super::{ReferenceSlots, RefusedNew};
use crate::model::fair_claim::OverClaim;
use crate::model::prelude::*;
use crate::model::refusals::CAPACITY;

/// What matches an answer with its arrival in a stream. An answer does not name the introducer, so copies
/// from different introducers can have the same id.
#[derive(Clone, Copy, PartialEq)]
struct CopyId {
    sequence: u64,
    /// The first 64 bits of the transaction's digest.
    digest_word: u64,
    /// Which copy of the transaction it is, and how it travelled.
    passage: Passage,
}

impl CopyId {
    fn new(transaction: &Transaction, passage: Passage) -> Self {
        Self { sequence: transaction.sequence.0, digest_word: DigestKey::word(&transaction.digest), passage }
    }
}

pub(super) struct PendingArrival {
    copy: CopyId,
    introducer: Introducer,
    /// Other introducers that the stream may have been charged to at the arrival or since. If this arrival continues
    /// the stream, it prolongs their charge instead of adding to its own introducer's.
    also_charged: SmallVec<Introducer, 1>,
    /// Introducers of identical copies that were already answered. Such an answer may have belonged to this
    /// copy.
    duplicates_from: SmallVec<Introducer, 1>,
    /// The transaction's spent time.
    spent: WallMs,
    /// The node's clock at the arrival.
    wall: WallMs,
    /// Whether the clock was set back, so that an earlier admission saw a later time.
    is_clock_behind: bool,
    /// Set if the introducer had certainly used up its fair share at the arrival, so that a new stream must
    /// be refused.
    exhausted_share: Option<OverClaim>,
    /// The number of streams that had restarted under another introducer by the time of the arrival.
    moves_at_arrival: u64,
}

impl PendingArrival {
    /// Every introducer whose charges this arrival may add to.
    fn candidate_introducers(&self) -> impl Iterator<Item = &Introducer> {
        std::iter::once(&self.introducer).chain(&self.also_charged).chain(&self.duplicates_from)
    }
}

impl ReferenceSlots {
    /// Applies the queued connection changes, and adds a pending arrival. Returns a finding if one of the new
    /// connections was given the wrong slot.
    pub(super) fn note_arrival(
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
        let exhausted_share = if may_start_stream { self.over_claim(introducer, limits) } else { None };
        let state = &mut self.streams[stream];
        let known = state.charge.map(|(introducer, _)| introducer);
        let possible = state.possible_introducers.iter().copied().filter(|other| Some(*other) != known);
        let also_charged: SmallVec<Introducer, 1> =
            possible.chain(known).filter(|other| *other != introducer).collect();
        for candidate in [introducer].iter().chain(&also_charged) {
            *self.pending_counts.entry(*candidate).or_default() += 1;
        }
        state.pending.push(PendingArrival {
            copy: CopyId::new(transaction, passage),
            introducer,
            also_charged,
            duplicates_from: SmallVec::new(),
            spent: spent(transaction),
            wall,
            is_clock_behind,
            exhausted_share,
            moves_at_arrival: self.introducer_moves,
        });
        finding
    }

    /// Matches an answer with its pending arrival, and updates the charges according to the verdict.
    pub(super) fn note_answer(
        &mut self,
        record: RecordNumber,
        transaction: &Transaction,
        passage: Passage,
        answer: Answer,
    ) -> Option<SlotFinding> {
        let (stream, _record, state) = self.streams.get_full_mut(&record)?;
        let copy = CopyId::new(transaction, passage);
        let index = state.pending.iter().position(|arrival| arrival.copy == copy)?;
        let arrival = state.pending.remove(index);
        let copy_introducers = self.note_identical_copies(stream, &arrival);
        for introducer in arrival.candidate_introducers() {
            *self.pending_counts.entry(*introducer).or_default() -= 1;
        }
        match answer {
            Answer::Verdict(VerdictKind::First) => {
                self.record_start(stream, &arrival, &copy_introducers);
                self.drop_spent_from_certain();
                // With copies from several introducers, it is not known whose share was used.
                if copy_introducers.is_empty() {
                    return arrival.exhausted_share.map(SlotFinding::BegunBeyond);
                }
            }
            Answer::Verdict(verdict) if verdict.dispatches() => self.record_continuation(stream, &arrival),
            Answer::Refused(CAPACITY) if copy_introducers.is_empty() => {
                return Some(SlotFinding::Refused(self.bounds_at_refusal(&arrival)));
            }
            Answer::FailedBatch | Answer::Unscheduled => self.note_possibly_durable(stream, &arrival),
            Answer::Verdict(_) | Answer::Refused(_) => {}
        }
        None
    }

    /// Returns the other introducers that delivered a copy identical to the `answered` one. The answer may
    /// belong to any of these copies, so those that are still pending get the introducer of `answered` as a
    /// candidate.
    fn note_identical_copies(&mut self, stream: usize, answered: &PendingArrival) -> SmallVec<Introducer, 1> {
        let mut copy_introducers = answered.duplicates_from.clone();
        for other in &mut self.streams[stream].pending {
            if other.copy == answered.copy && other.introducer != answered.introducer {
                copy_introducers.push(other.introducer);
                other.duplicates_from.push(answered.introducer);
                *self.pending_counts.entry(answered.introducer).or_default() += 1;
            }
        }
        copy_introducers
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
        // If the stream existed before, it was retired and has restarted, so its old charge ends.
        if let (Some(key), Some((introducer, _))) = (state.possible_key.take(), state.charge) {
            self.possible.entry(introducer).or_default().remove(&(key, stream));
            self.introducer_moves += u64::from(introducer != arrival.introducer);
        }
        state.charge = Some((arrival.introducer, spent));
        self.list_as_certain(stream);
        self.charge_pending_arrivals_to(stream, arrival.introducer);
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

    /// Makes the stream's new introducer a candidate of its pending arrivals. They may extend the stream's
    /// lifetime, which then counts against that introducer.
    fn charge_pending_arrivals_to(&mut self, stream: usize, introducer: Introducer) {
        for arrival in &mut self.streams[stream].pending {
            if arrival.introducer != introducer && !arrival.also_charged.contains(&introducer) {
                arrival.also_charged.push(introducer);
                *self.pending_counts.entry(introducer).or_default() += 1;
            }
        }
    }

    /// Records an admission to an existing stream, which may extend its lifetime.
    fn record_continuation(&mut self, stream: usize, arrival: &PendingArrival) {
        let arrival_spent = arrival.spent;
        // If the stream seemed spent at this arrival, a pending arrival has either restarted or extended it.
        // An abandoned one is never answered, so the doubt about the introducer must outlast this answer.
        let state = &self.streams[stream];
        if state.charge.is_some_and(|(_, spent)| spent < arrival.wall) {
            let starters: Vec<Introducer> =
                state.pending.iter().flat_map(PendingArrival::candidate_introducers).copied().collect();
            starters.into_iter().for_each(|introducer| self.note_possible_start(stream, introducer));
        }
        for introducer in self.streams[stream].possible_introducers.clone() {
            self.add_possible_charge(stream, introducer, arrival_spent);
        }
        let state = &mut self.streams[stream];
        let has_pending = !state.pending.is_empty();
        let latest_spent = state.spent_answered_early.map_or(arrival_spent, |early| early.max(arrival_spent));
        state.spent_answered_early = if has_pending { Some(latest_spent) } else { None };
        let Some((_, spent)) = &mut state.charge else { return };
        *spent = arrival_spent.max(*spent);
        if state.possible_introducers.is_empty() {
            self.list_as_certain(stream);
            return;
        }
        self.mark_uncertain(stream);
        self.list_as_possible(stream);
    }

    /// Computes upper bounds on the charges of a refused arrival's introducer: `most` includes spent streams,
    /// and `most_unspent` does not. The second is unknown if the clock was set back.
    fn bounds_at_refusal(&mut self, arrival: &PendingArrival) -> RefusedNew {
        let pending = self.pending_counts.get(&arrival.introducer).copied().unwrap_or(0);
        // Only a slot has a connection. For other introducers, the number of started streams has no bound.
        let started = self.started_by_connection.get(&arrival.introducer).copied().unwrap_or(u64::MAX);
        self.refresh_and_prune(arrival.introducer, arrival.wall);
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

    /// Resets the volatile state. Arrivals that were never answered may still have become durable.
    pub(super) fn note_boot(&mut self) {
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
        // An earlier admission of the same batch may have started the stream.
        let possible = self.streams[stream].possible_introducers.clone();
        for introducer in arrival.candidate_introducers().chain(possible.iter()) {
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
}
