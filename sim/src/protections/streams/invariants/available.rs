//! `streams/available`: a stream is not refused as unavailable or for lack of room without cause, and a
//! transaction is not refused as spent while it can still be delivered.
//!
//! Only damage that the open really met excuses an unavailable stream. This invariant ignores introducers, so
//! it accepts a refusal for lack of room once the store has enough records to reach the smallest limit.

use super::excuses;
use super::prelude::*;
use crate::invariants::EffectKind;
use crate::protections::streams::model::fair_claim::fair_share;
use crate::protections::streams::model::stores::changed_record;

pub use crate::protections::streams::model::refusals::{CAPACITY, SPENT, UNAVAILABLE};

/// Checks the reason of each refusal against the store and the clock.
#[derive(Default)]
pub struct Available {
    /// Each node's highest clock reading at an admission, including link-local ones.
    latest: PerNode<WallMs>,
    refusals: PerNode<u64>,
    /// The earliest instant at which anything that arrived at a node is spent.
    first_spent: PerNode<Option<WallMs>>,
    /// The clock at the first arrival of each transaction.
    arrived: DenseMap<TransactionNumber, Option<WallMs>>,
}

impl Available {
    /// Counts a refusal for lack of room and returns whether to check it. A check reads the whole store, so
    /// only a node's first 16 refusals and every 64th are checked.
    fn should_check(&mut self, node: NodeId) -> bool {
        let refusals = self.refusals.at(node);
        *refusals += 1;
        *refusals <= 16 || refusals.is_multiple_of(64)
    }

    /// Whether a later admission may have retired streams between the refusal and its answer.
    fn may_have_retired_since_arrival(&mut self, node: NodeId, now: &Now<'_>) -> bool {
        let latest = *self.latest.at(node);
        let instants = [*self.first_spent.at(node), *self.arrived.at(now.transaction())];
        instants.into_iter().all(|instant| instant.is_some_and(|instant| instant < latest))
    }

    fn refused_as_full(
        &mut self,
        node: NodeId,
        required: u64,
        may_have_shrunk: bool,
        now: &Now<'_>,
        found: &mut Found,
    ) {
        if !self.should_check(node) {
            return found.skipped();
        }
        let mut records = now.view.store_use(node).records;
        if records < required {
            records += records_without_file(node, now);
        }
        if found.checked_if(records >= required || !may_have_shrunk) && records < required {
            let saw = format!(
                "{node} refused a new stream for lack of room, but its store holds {records} records and no limit is reached before {required}"
            );
            found.violation(node, saw);
        }
    }
}

/// The number of records that still count towards the node's tables although their files are gone.
fn records_without_file(node: NodeId, now: &Now<'_>) -> u64 {
    let effects = now.view.effects(node, now.life(node));
    let removed =
        effects.iter().filter(|effect| effect.kind == EffectKind::Removed).filter_map(changed_record);
    let bad = now.store(node).into_iter().flat_map(|store| store.bad.keys().copied());
    let records: BTreeSet<RecordName> = removed.chain(bad).collect();
    records.into_iter().filter(|record| now.view.visible_image(node, *record) == RecordImage::Absent).count()
        as u64
}

/// `record` is `None` for a search, whose stream is not observed. Any of the node's bad records may then be the reason.
fn refused_as_unavailable(node: NodeId, record: Option<RecordName>, now: &Now<'_>, found: &mut Found) {
    found.checked();
    let subject = record.map(|record| Subject::of(node, record, now).since_previous_boot());
    let excuse = match subject {
        Some(subject) => excuses::damaged_at_open(subject, now),
        None => {
            let mut bad = now.store(node).into_iter().flat_map(|store| store.bad.keys());
            bad.find_map(|record| excuses::damaged_at_open(Subject::of(node, *record, now), now))
        }
    };
    let saw = format!("{node} refused a stream as unavailable, but no fault had damaged its record");
    found.broken_unless(excuse, node, subject, saw);
}

/// The fewest streams with which any introducer can be at a limit. Either the inbox's or the node's own share
/// is full, or enough slots are above their floors that an introducer without a slot has used up its claim.
fn fewest_streams_at_a_limit(limits: &SlotLimits) -> u64 {
    let claimed = (1..=u32::from(limits.slots)).map(|over_floor| {
        let others = u64::from(over_floor - 1) * u64::from(limits.floor + 1);
        u64::from(fair_share(limits, over_floor)) + others
    });
    let shares = [limits.inbox, limits.self_share].map(u64::from);
    claimed.chain(shares).min().unwrap_or(0)
}

impl Monitor for Available {
    reads!(Seen { Arrived Answered ReserveAnswered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let capacity = u64::from(now.plan.config.stream_capacity);
        match event {
            Event::Seen(Observed::Arrived { node, wall, transaction, .. }) => {
                self.arrived.at(now.transaction()).get_or_insert(*wall);
                let first_spent = self.first_spent.at(*node).get_or_insert(spent(transaction));
                *first_spent = spent(transaction).min(*first_spent);
                let latest = self.latest.at(*node);
                *latest = (*latest).max(*wall);
            }
            Event::Seen(Observed::Answered { node, transaction, answer: Answer::Refused(SPENT), .. }) => {
                let saw = "refused a transaction as expired, but its clock never passed the expiry time";
                found.checked();
                let is_early = *self.latest.at(*node) <= spent(transaction);
                found.violation(*node, is_early.then(|| format!("{node} {saw}")));
            }
            Event::Seen(Observed::Answered { node, answer: Answer::Refused(CAPACITY), .. }) => {
                let required = capacity.min(fewest_streams_at_a_limit(&now.limits));
                let may_have_shrunk = self.may_have_retired_since_arrival(*node, now);
                self.refused_as_full(*node, required, may_have_shrunk, now, found);
            }
            Event::Seen(Observed::ReserveAnswered { node, refusal: Some(CAPACITY), .. }) => {
                self.refused_as_full(*node, capacity, false, now, found);
            }
            Event::Seen(Observed::Answered {
                node, record, answer: Answer::Refused(UNAVAILABLE), ..
            }) => {
                refused_as_unavailable(*node, Some(*record), now, found);
            }
            Event::Seen(Observed::ReserveAnswered { message, node, refusal: Some(UNAVAILABLE), .. }) => {
                let record = now.stream_of(*message).map(|stream| record_name_of(Table::Sender, &stream));
                refused_as_unavailable(*node, record, now, found);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_engine::streams::slots::DEFAULT_SUCCESSORS;

    const SLOTS: SlotLimits = SlotLimits::for_successors(DEFAULT_SUCCESSORS);
    use crate::invariants::StoreUse;
    use crate::protections::streams::invariants::fake::{HONEST, Ledger, message, short_lived, transaction};

    fn refused(reason: &'static str, records: u64) -> usize {
        let mut ledger = Ledger::checking(Available::ID, Ledger::plan());
        ledger.view.store_use = StoreUse { records, bytes: 0 };
        ledger.arrived(3, &transaction(1, 3, 1, 1), HONEST);
        ledger.answered(3, &transaction(1, 3, 1, 1), HONEST, Answer::Refused(reason));
        ledger.finish().len()
    }

    #[test]
    fn an_unjustified_refusal_is_a_violation() {
        assert_eq!(refused(UNAVAILABLE, 1), 1);
        assert_eq!(refused(CAPACITY, 629), 1);
        assert_eq!(refused(CAPACITY, 630), 0);
        assert_eq!(refused("sequence-exhausted", 0), 0);
    }

    #[test]
    fn the_sender_table_is_limited_only_by_its_capacity() {
        for (records, expected_violations) in [(16_383, 1), (16_384, 0)] {
            let mut ledger = Ledger::checking(Available::ID, Ledger::plan());
            ledger.view.store_use = StoreUse { records, bytes: 0 };
            let message = message(0);
            let node = NodeId(3);
            let life = ledger.life(3);
            let refusal = Some(CAPACITY);
            ledger.event(&Event::Seen(Observed::ReserveAnswered {
                message,
                node,
                life,
                answer: None,
                refusal,
            }));
            assert_eq!(ledger.finish().len(), expected_violations, "{records}");
        }
    }

    #[test]
    fn the_default_limits_are_first_reached_with_nine_slots_above_their_floors() {
        assert_eq!(fewest_streams_at_a_limit(&SLOTS), 333 + 9 * 33);
        assert_eq!(fewest_streams_at_a_limit(&SlotLimits { inbox: 5, ..SLOTS }), 5);
    }

    #[test]
    fn a_refusal_as_spent_needs_a_clock_past_the_spent_time() {
        for (clock, expected_violations) in [(4_000, 1), (4_001, 0)] {
            let mut ledger = Ledger::checking(Available::ID, Ledger::plan());
            ledger.clock_shows(clock);
            ledger.answered(3, &short_lived(1, 3, 1), HONEST, Answer::Refused(SPENT));
            assert_eq!(ledger.finish().len(), expected_violations, "{clock}");
        }
    }
}
