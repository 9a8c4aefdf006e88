//! `streams/store-bounds`: a store stays within its limits on records and bytes, and a running node removes
//! record files only by retirement.

use super::excuses;
use super::prelude::*;
use crate::invariants::{Effect, FileId, FileVersion};

/// The number of records in a store when both tables are full.
pub const MOST_RECORDS: u64 = 32_768;

/// Checks each store when its node becomes ready and when the run ends.
#[derive(Default)]
pub struct StoreLimits {
    /// The records that existed when the node became ready, each with whether it can ever be retired. `None`
    /// while the node is not ready.
    at_ready: PerNode<Option<Vec<(RecordName, bool)>>>,
}

/// Counts the files of receiver records that may be retired. Such a file is unlinked only after the batch
/// that replaces its stream with another, so a crash can leave both.
fn leftovers(node: NodeId, now: &Now<'_>) -> u64 {
    let is_left = |record: &RecordNumber| {
        now.lifespans.may_be_retired(node, Some(*record))
            && now.view.visible_image(node, now.numbers.name(*record)) != RecordImage::Absent
    };
    now.numbers.receiver_records(node).map(|(record, _)| record).filter(is_left).count() as u64
}

/// The record files that are there only because a fault has created them or brought them back.
fn added_by_faults(node: NodeId, now: &Now<'_>) -> StoreUse {
    let mut added = StoreUse::default();
    for (record, _) in now.view.visible_records(node) {
        let effects = now.view.effects_on(node, FileId::Record(record), now.life(node));
        let is_addition =
            |effect: &&Effect| effect.cause.is_unavoidable() && effect.lost == FileVersion::Absent;
        if let Some(Effect { left: FileVersion::Content(content), .. }) = effects.iter().rfind(is_addition) {
            added.records += 1;
            added.bytes += content.len() as u64;
        }
    }
    added
}

fn check_size(node: NodeId, now: &Now<'_>, found: &mut Found) {
    let config = &now.plan.config;
    let most_records = MOST_RECORDS.min(2 * u64::from(config.stream_capacity));
    let budget = config.store_budget_bytes;
    let StoreUse { records, bytes } = now.view.store_use(node);
    if records <= most_records && bytes <= budget {
        return;
    }
    let added = added_by_faults(node, now);
    if records > most_records + leftovers(node, now) + added.records {
        found.violation(
            node,
            format!("{node} has {records} records in its store; the limit is {most_records}"),
        );
    } else if bytes > budget + added.bytes {
        found.violation(
            node,
            format!("{node} has {bytes} bytes of records in its store; its budget is {budget}"),
        );
    }
}

/// Checks that each record from the open is still there, unless an admission's clock was past all that it had accepted.
fn check_kept(node: NodeId, at_ready: &[(RecordName, bool)], now: &Now<'_>, found: &mut Found) {
    let visible = now.view.visible_records(node);
    for &(record, can_retire) in at_ready {
        let is_visible = visible.binary_search_by_key(&record, |(name, _)| *name).is_ok();
        if is_visible || can_retire && now.lifespans.may_be_retired(node, now.numbers.of_name(node, record)) {
            continue;
        }
        let subject = Subject::of(node, record, now);
        let excuse = excuses::lost_evidence(subject, now, |image| *image != RecordImage::Absent);
        let saw = format!("{node} lost {}, which was still needed", now.record_title(node, record));
        found.broken_unless(excuse, node, subject, saw);
        if excuse.is_none() {
            return;
        }
    }
}

impl Monitor for StoreLimits {
    reads!(World { Ready Died });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Ready { node, .. }) => {
                found.checked();
                check_size(*node, now, found);
                let can_retire = |name| {
                    let restored = now.store(*node).and_then(|store| store.open.restored.get(&name));
                    restored.is_some_and(|restored| restored.stored.table() == Table::Receiver)
                };
                let names = now.view.visible_records(*node).into_iter();
                *self.at_ready.at(*node) = Some(names.map(|(name, _)| (name, can_retire(name))).collect());
            }
            // A crash may lose records that were not durable. Other invariants check what it leaves.
            Event::World(World::Died { node, .. }) => *self.at_ready.at(*node) = None,
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        for node in self.at_ready.numbers() {
            if let Some(at_ready) = self.at_ready.at(node) {
                found.checked();
                check_size(node, now, found);
                check_kept(node, at_ready, now, found);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        HONEST, Image, Ledger, record_of, sender_record, short_lived,
    };
    use groundhog_engine::streams::window::VerdictKind;

    /// The violations if the store has this size at the end of the run.
    fn at_end(bytes: u64, records: u64) -> Vec<String> {
        let mut ledger = Ledger::checking(StoreLimits::ID, Ledger::plan());
        ledger.restarted(3);
        ledger.view.store_use = StoreUse { bytes, records };
        ledger.finish()
    }

    #[test]
    fn a_store_stays_within_its_limits() {
        assert_eq!(at_end(40 << 20, 32_768), Vec::<String>::new());
        assert!(at_end(500, 32_769)[0].contains("32769 records"));
        assert!(at_end((40 << 20) + 1, 5)[0].contains("bytes"));
    }

    /// Node 3 holds a lease, and a window that is spent after 4,000 ms. It reads `clock`, and then `record`
    /// disappears. Returns the violations.
    fn after_removal(record: RecordName, clock: u64) -> Vec<String> {
        let mut ledger = Ledger::checking(StoreLimits::ID, Ledger::plan());
        ledger.admitted(3, &short_lived(1, 3, 1), HONEST, VerdictKind::First);
        ledger.view.set_durable(3, sender_record(3, 1), Image::Lease(1, (3, 1), 63));
        ledger.view.set_durable(
            3,
            record_of(&short_lived(1, 3, 1)),
            Image::ShortLived(1, (1, 3), vec![(1, 1)]),
        );
        ledger.restarted(3);
        ledger.clock_shows(clock);
        ledger.view.set_durable(3, record, Image::Absent);
        ledger.finish()
    }

    #[test]
    fn only_retirement_may_remove_a_record_file() {
        let window = record_of(&short_lived(1, 3, 1));
        assert_eq!(after_removal(window, 4_001), Vec::<String>::new());
        assert!(after_removal(window, 4_000)[0].contains("which was still needed"));
        assert!(
            after_removal(sender_record(3, 1), u64::MAX)[0].contains("which was still needed"),
            "leases are never retired"
        );
    }
}
