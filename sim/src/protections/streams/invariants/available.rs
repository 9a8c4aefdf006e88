//! `streams/available`: no stream is refused as unavailable, none for lack of room while there is room, and no transaction
//! as spent while it can be delivered.
//!
//! Only damage that the open really met excuses an unavailable stream. Through whom a stream came is not
//! seen here: a share may be met once as many records are held as it takes to meet the smallest.

use super::excuses;
use super::prelude::*;
use crate::invariants::EffectKind;
use crate::protections::streams::model::fair_claim::fair_share;
use crate::protections::streams::model::stores::changed_record;

pub use crate::protections::streams::model::refusals::{CAPACITY, SPENT, UNAVAILABLE};

/// See the module.
#[derive(Default)]
pub struct Available {
    /// The latest reading at an admission, whichever window judged that.
    latest: PerNode<WallMs>,
    refusals: PerNode<u64>,
    /// The earliest instant at which anything that arrived at a node is spent.
    first_spent: PerNode<Option<WallMs>>,
    /// The clock at the first arrival of each transaction.
    arrived: Each<TransactionNumber, Option<WallMs>>,
}

impl Available {
    /// A look at a store reads all of it: of many refusals at a node for lack of room only some are looked at, the first
    /// ones all.
    fn looks(&mut self, node: NodeId) -> bool {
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
        needs: u64,
        may_have_shrunk: bool,
        now: &Now<'_>,
        found: &mut Found,
    ) {
        if !self.looks(node) {
            return found.skipped();
        }
        let mut records = now.view.store_use(node).records;
        if records < needs {
            records += records_without_file(node, now);
        }
        if found.checked_if(records >= needs || !may_have_shrunk) && records < needs {
            let saw = format!(
                "{node} refused a new stream for lack of room, but its store holds {records} records and no limit is reached before {needs}"
            );
            found.broken(node, saw);
        }
    }
}

/// The records that keep their place in the node's tables although their files are gone.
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

/// The fewest streams with which some introducer is at a limit: a share of its own is full, or so many slots are above their
/// floors that whoever has no slot, and so no floor, has its claim.
fn least_at_limit(limits: &SlotLimits) -> u64 {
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
            Event::Seen(Seen::Arrived { node, wall, transaction, .. }) => {
                self.arrived.at(now.transaction()).get_or_insert(*wall);
                let first_spent = self.first_spent.at(*node).get_or_insert(spent(transaction));
                *first_spent = spent(transaction).min(*first_spent);
                let latest = self.latest.at(*node);
                *latest = (*latest).max(*wall);
            }
            Event::Seen(Seen::Answered { node, transaction, answer: Answer::Refused(SPENT), .. }) => {
                let saw = "refused a transaction as expired, but its clock never passed the expiry time";
                found.checked();
                let is_early = *self.latest.at(*node) <= spent(transaction);
                found.broken(*node, is_early.then(|| format!("{node} {saw}")));
            }
            Event::Seen(Seen::Answered { node, answer: Answer::Refused(CAPACITY), .. }) => {
                let needs = capacity.min(least_at_limit(&now.limits));
                let may_have_shrunk = self.may_have_retired_since_arrival(*node, now);
                self.refused_as_full(*node, needs, may_have_shrunk, now, found);
            }
            Event::Seen(Seen::ReserveAnswered { node, refusal: Some(CAPACITY), .. }) => {
                self.refused_as_full(*node, capacity, false, now, found);
            }
            Event::Seen(Seen::Answered { node, record, answer: Answer::Refused(UNAVAILABLE), .. }) => {
                refused_as_unavailable(*node, Some(*record), now, found);
            }
            Event::Seen(Seen::ReserveAnswered { message, node, refusal: Some(UNAVAILABLE), .. }) => {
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
    use crate::protections::streams::invariants::fake::{HONEST, Ledger, brief, message, transaction};

    fn refused(reason: &'static str, records: u64) -> usize {
        let mut ledger = Ledger::over(Available::ID, Ledger::plan());
        ledger.view.store_use = StoreUse { records, bytes: 0 };
        ledger.arrived(3, &transaction(1, 3, 1, 1), HONEST);
        ledger.answered(3, &transaction(1, 3, 1, 1), HONEST, Answer::Refused(reason));
        ledger.finish().len()
    }

    #[test]
    fn an_unavailable_stream_and_a_lack_of_room_with_room_break_it() {
        assert_eq!(refused(UNAVAILABLE, 1), 1);
        assert_eq!(refused(CAPACITY, 629), 1);
        assert_eq!(refused(CAPACITY, 630), 0);
        assert_eq!(refused("sequence-exhausted", 0), 0);
    }

    #[test]
    fn the_sender_s_table_has_no_limit_but_its_own() {
        for (records, breaks) in [(16_383, 1), (16_384, 0)] {
            let mut ledger = Ledger::over(Available::ID, Ledger::plan());
            ledger.view.store_use = StoreUse { records, bytes: 0 };
            let (message, node, life) = (message(0), NodeId(3), ledger.life(3));
            let refusal = Some(CAPACITY);
            ledger.event(&Event::Seen(Seen::ReserveAnswered { message, node, life, answer: None, refusal }));
            assert_eq!(ledger.finish().len(), breaks, "{records}");
        }
    }

    #[test]
    fn nine_slots_above_their_floors_are_the_fewest_streams_with_which_a_tenth_introducer_has_its_claim() {
        assert_eq!(least_at_limit(&SLOTS), 333 + 9 * 33);
        assert_eq!(least_at_limit(&SlotLimits { inbox: 5, ..SLOTS }), 5);
    }

    #[test]
    fn a_transaction_is_spent_once_the_clock_was_past_its_last_instant() {
        for (clock, breaks) in [(4_000, 1), (4_001, 0)] {
            let mut ledger = Ledger::over(Available::ID, Ledger::plan());
            ledger.clock_shows(clock);
            ledger.answered(3, &brief(1, 3, 1), HONEST, Answer::Refused(SPENT));
            assert_eq!(ledger.finish().len(), breaks, "{clock}");
        }
    }
}
