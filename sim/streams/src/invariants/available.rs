//! `streams/available`: a stream is not refused as unavailable or for lack of room without cause, and a
//! transaction is not refused as spent while it can still be delivered.
//!
//! Each refusal needs its own evidence:
//!
//! - Unavailable: a fault has made the stream's record bad, so that the node could not restore it at boot.
//! - Lack of room: the store has enough records for the table or some share of it to be full. This invariant
//!   does not track which share each stream is charged to, so it checks only this lower bound.
//! - Spent: the node's clock has passed the time after which no copy of the transaction can be valid.
//! - Forgotten: it has passed that time, and was set back. The node has also run for the retention, or has needed room.

use super::excuses;
use super::prelude::*;
use crate::model::fair_claim::fair_share;
use crate::model::stores::changed_record;
use groundhog_core::ledger::paged_map::PagedMap;

pub use crate::model::refusals::{CAPACITY, FORGOTTEN, SPENT, UNAVAILABLE};

/// How many of a node's first refusals for lack of room are checked.
const ALWAYS_CHECKED_REFUSALS: u64 = 16;

/// After those, one refusal in this many is checked.
const REFUSAL_SAMPLE_INTERVAL: u64 = 64;

/// Checks the reason of each refusal against the store and the clock.
#[derive(Default)]
pub(crate) struct Available {
    /// Each node's highest clock reading at any arrival, including link-local ones. A clock can be set back,
    /// so its current reading does not show whether it has passed a spent time.
    highest_clock: PerNode<WallMs>,
    capacity_refusals: PerNode<u64>,
    /// The earliest spent time of all transactions that have arrived at each node.
    earliest_spent: PerNode<Option<WallMs>>,
    /// The clock at the first arrival of each transaction.
    clock_at_arrival: PagedMap<TransactionNumber, WallMs>,
    room: NeedForRoom,
}

/// What can make a node retire a stream before the end of its retention.
#[derive(Default)]
struct NeedForRoom {
    /// One more than the highest sequence that has arrived in each stream.
    next_sequence: DenseMap<RecordNumber, u64>,
    streams: PerNode<u64>,
    /// Whether a transaction may have met the window of a spent stream.
    may_have_met_spent_window: PerNode<bool>,
}

impl NeedForRoom {
    /// `could_renew` tells whether the transaction is not spent, but an earlier one is.
    fn arrived(&mut self, node: NodeId, sequence: u64, could_renew: bool, now: &Now<'_>) {
        let next = self.next_sequence.at(now.record());
        *self.streams.at(node) += u64::from(*next == 0);
        *self.may_have_met_spent_window.at(node) |= could_renew && sequence < *next;
        *next = sequence.saturating_add(1).max(*next);
    }

    /// Whether the node is still within its first retention, and has certainly had room for every stream.
    fn must_have_kept_all(&mut self, node: NodeId, now: &Now<'_>) -> bool {
        let config = &now.plan.config;
        let running_ms = now.view.clock_span(node, SimTime(0), now.at).most_elapsed_ns(now.at.0) / 1_000_000;
        let began_empty = now.life(node) == Life(0)
            && now.view.watermarks(node).is_some_and(|watermarks| watermarks.loaded == Default::default());
        let records =
            *self.streams.at(node) + now.view.store_use(node).records + now.budget.peak_requests(node);
        let has_room = records < u64::from(config.stream_capacity)
            && now.budget.bytes(node).is_some()
            && !now.budget.may_be_tight(node, records as usize, config.options.custody_entries.get())
            && now.store(node).is_some_and(|store| !store.has_lacked_space)
            && !*self.may_have_met_spent_window.at(node);
        began_empty && running_ms + 1 < config.retention_ms && has_room
    }
}

impl Available {
    /// Counts a refusal for lack of room and returns whether to check it. A check reads the whole store, so
    /// only a sample is checked.
    fn should_check(&mut self, node: NodeId) -> bool {
        let refusals = self.capacity_refusals.at(node);
        *refusals += 1;
        *refusals <= ALWAYS_CHECKED_REFUSALS || refusals.is_multiple_of(REFUSAL_SAMPLE_INTERVAL)
    }

    /// Whether a later admission may have retired streams between the refusal and its answer.
    ///
    /// A refusal is decided when the transaction arrives, but is checked when it is answered. If streams were
    /// retired in between, the store is smaller than the one that justified the refusal.
    fn may_have_retired_since_arrival(&mut self, node: NodeId, now: &Now<'_>) -> bool {
        let highest_clock = *self.highest_clock.at(node);
        let earliest_spent = *self.earliest_spent.at(node);
        let is_anything_spent = earliest_spent.is_some_and(|spent_at| spent_at < highest_clock);
        // Only arrivals raise `highest_clock`. If it is above the reading at which the refused transaction
        // arrived, there has been another admission, which may have come later.
        let refused_arrival = self.clock_at_arrival.get(now.transaction()).copied();
        let had_later_admission = refused_arrival.is_some_and(|arrived_at| arrived_at < highest_clock);
        is_anything_spent && had_later_admission
    }

    /// Checks a refusal for lack of room. No limit can be reached with fewer than `required` records, so a
    /// smaller store is a violation. If the store `may_have_shrunk` since the refusal, a smaller size proves
    /// nothing, and the case is skipped.
    fn check_capacity_refusal(
        &mut self,
        node: NodeId,
        required: u64,
        may_have_shrunk: bool,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        if !self.should_check(node) {
            return findings.skipped();
        }
        let mut records = now.view.store_use(node).records;
        if records < required {
            records += records_without_file(node, now);
        }
        let is_justified = records >= required;
        let is_decidable = is_justified || !may_have_shrunk;
        findings.checked_if(is_decidable);
        if is_decidable && !is_justified {
            let description = format!(
                "{node} refused a new stream for lack of room, but its store holds {records} records and no limit is reached before {required}"
            );
            findings.violation(node, description);
        }
    }
}

/// The number of records that have no file but still take up room in the node's tables. A running node does
/// not notice that a file was removed, and a bad record keeps its place until it is cleared.
fn records_without_file(node: NodeId, now: &Now<'_>) -> u64 {
    let effects = now.view.effects(node, now.life(node));
    let removed =
        effects.iter().filter(|effect| effect.kind == EffectKind::Removed).filter_map(changed_record);
    let bad = now.store(node).into_iter().flat_map(|store| store.bad.keys().copied());
    let records: SortedSet<RecordName> = removed.chain(bad).collect();
    records.into_iter().filter(|record| now.view.visible_image(node, *record) == RecordImage::Absent).count()
        as u64
}

/// Reports a refusal as unavailable, unless a fault had damaged the record.
///
/// `record` is `None` if the stream is unknown, as it is for a lookup on the ring. Any of the node's bad
/// records may then be the reason.
fn check_unavailable_refusal(node: NodeId, record: Option<RecordName>, now: &Now<'_>, findings: &mut Found) {
    findings.checked();
    // The crash of the previous boot decided what this boot read, so that boot's faults count too.
    let subject = record.map(|record| Subject::in_current_boot(node, record, now).since_previous_boot());
    let excuse = match subject {
        Some(subject) => excuses::damaged_at_open(subject, now),
        None => {
            let mut bad = now.store(node).into_iter().flat_map(|store| store.bad.keys());
            bad.find_map(|record| excuses::damaged_at_open(Subject::in_current_boot(node, *record, now), now))
        }
    };
    let description = format!("{node} refused a stream as unavailable, but no fault had damaged its record");
    findings.violation_unless_excused(excuse, node, subject, description);
}

/// The fewest streams that a table can hold when it rightly refuses a new one because a share is full.
///
/// The full share is that of the inbox, that of the node itself, or a fair share of the pool. A fair share
/// shrinks as more introducers use the pool, but each of those adds streams of its own. This therefore tries
/// every number of them.
fn fewest_streams_at_a_limit(limits: &SlotLimits) -> u64 {
    // The `claimants` are the introducers that use the pool: slots above their floor, and
    // `Introducer::Slotless`, which has no floor. In the smallest table, the refused claimant is `Slotless`
    // and so holds only its fair share. Each other claimant is just one stream above its floor.
    let at_fair_share = (1..=u32::from(limits.slots)).map(|claimants| {
        let streams_of_others = u64::from(claimants - 1) * u64::from(limits.floor + 1);
        u64::from(fair_share(limits, claimants)) + streams_of_others
    });
    let shares = [limits.inbox, limits.self_share].map(u64::from);
    at_fair_share.chain(shares).min().unwrap_or(0)
}

impl Monitor for Available {
    reads!(Seen { Arrived Answered ReserveAnswered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let capacity = u64::from(now.plan.config.stream_capacity);
        match event {
            Event::Seen(Observed::Arrived { node, wall, transaction, .. }) => {
                self.clock_at_arrival.get_or_insert_with(now.transaction(), || *wall);
                let earliest_spent = self.earliest_spent.at(*node).get_or_insert(spent(transaction));
                *earliest_spent = spent(transaction).min(*earliest_spent);
                let could_renew = *earliest_spent < *wall && *wall <= spent(transaction);
                self.room.arrived(*node, transaction.sequence.0, could_renew, now);
                let highest_clock = self.highest_clock.at(*node);
                *highest_clock = (*highest_clock).max(*wall);
            }
            Event::Seen(Observed::Answered { node, transaction, answer: Answer::Refused(SPENT), .. }) => {
                let detail = "refused a transaction as expired, but its clock never passed the expiry time";
                findings.checked();
                if *self.highest_clock.at(*node) <= spent(transaction) {
                    findings.violation(*node, format!("{node} {detail}"));
                }
            }
            Event::Seen(Observed::Answered {
                node, transaction, answer: Answer::Refused(FORGOTTEN), ..
            }) => {
                findings.checked();
                if !now.lifespans.is_past(*node, spent(transaction)) {
                    let detail =
                        "refused a transaction as forgotten, but its clock never passed the spent time";
                    findings.violation(*node, format!("{node} {detail}"));
                } else if self.room.must_have_kept_all(*node, now) {
                    let detail = "refused a transaction as forgotten, but had room to retain every stream";
                    findings.violation(*node, format!("{node} {detail}"));
                }
            }
            Event::Seen(Observed::Answered { node, answer: Answer::Refused(CAPACITY), .. }) => {
                let required = capacity.min(fewest_streams_at_a_limit(&now.limits));
                let may_have_shrunk = self.may_have_retired_since_arrival(*node, now);
                self.check_capacity_refusal(*node, required, may_have_shrunk, now, findings);
            }
            Event::Seen(Observed::ReserveAnswered { node, refusal: Some(CAPACITY), .. }) => {
                // The sender table has no shares, and its records are never retired.
                self.check_capacity_refusal(*node, capacity, false, now, findings);
            }
            Event::Seen(Observed::Answered {
                node, record, answer: Answer::Refused(UNAVAILABLE), ..
            }) => {
                check_unavailable_refusal(*node, Some(*record), now, findings);
            }
            Event::Seen(Observed::ReserveAnswered { message, node, refusal: Some(UNAVAILABLE), .. }) => {
                let record = now.stream_of(*message).map(|stream| record_name_of(Table::Sender, &stream));
                check_unavailable_refusal(*node, record, now, findings);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_engine::streams::slots::DEFAULT_SUCCESSORS;

    use crate::invariants::fake::*;

    const SLOTS: SlotLimits = SlotLimits::for_successors(DEFAULT_SUCCESSORS);

    /// Nine slots with one stream more than their floor of 32, and a tenth claimant with a tenth of the pool
    /// of 3,328, rounded up.
    const FEWEST_STREAMS_AT_A_LIMIT: u64 = 9 * 33 + 333;

    /// The number of violations if a node whose store has `records` refuses a transaction.
    fn violations_after_refusal(reason: &'static str, records: u64) -> usize {
        let mut ledger = Ledger::checking(Available::ID, Ledger::plan());
        ledger.view.store_use = StoreUse { records, bytes: 0 };
        ledger.arrived(RECEIVER, &with_sequence(1), HONEST);
        ledger.answered(RECEIVER, &with_sequence(1), HONEST, Answer::Refused(reason));
        ledger.finish().len()
    }

    #[test]
    fn an_unjustified_refusal_is_a_violation() {
        // No fault has damaged a record, so no stream may be unavailable.
        assert_eq!(violations_after_refusal(UNAVAILABLE, 1), 1);
        assert_eq!(violations_after_refusal(CAPACITY, FEWEST_STREAMS_AT_A_LIMIT - 1), 1);
        assert_eq!(violations_after_refusal(CAPACITY, FEWEST_STREAMS_AT_A_LIMIT), 0);
        // This invariant does not judge other reasons.
        assert_eq!(violations_after_refusal("sequence-exhausted", 0), 0);
    }

    #[test]
    fn the_sender_table_is_limited_only_by_its_capacity() {
        // The default `stream_capacity`.
        let capacity = 16_384;
        for (records, expected_violations) in [(capacity - 1, 1), (capacity, 0)] {
            let mut ledger = Ledger::checking(Available::ID, Ledger::plan());
            ledger.view.store_use = StoreUse { records, bytes: 0 };
            ledger.reservation_refused(RECEIVER, CAPACITY);
            assert_eq!(ledger.finish().len(), expected_violations, "{records}");
        }
    }

    #[test]
    fn the_default_limits_are_first_reached_with_nine_slots_above_their_floors() {
        assert_eq!(fewest_streams_at_a_limit(&SLOTS), FEWEST_STREAMS_AT_A_LIMIT);
        assert_eq!(fewest_streams_at_a_limit(&SlotLimits { inbox: 5, ..SLOTS }), 5);
    }

    #[test]
    fn a_refusal_as_spent_or_forgotten_needs_a_clock_past_the_spent_time() {
        for (clock_ms, expected_violations) in [(SHORT_LIVED_SPENT_MS, 1), (SHORT_LIVED_SPENT_MS + 1, 0)] {
            for reason in [SPENT, FORGOTTEN] {
                let mut ledger = Ledger::checking(Available::ID, Ledger::plan());
                ledger.receiver_reads_clock_ms(clock_ms);
                ledger.answered(RECEIVER, &short_lived(SENDER, RECEIVER, 1), HONEST, Answer::Refused(reason));
                assert_eq!(ledger.finish().len(), expected_violations, "{reason} at {clock_ms}");
            }
        }
    }
}
