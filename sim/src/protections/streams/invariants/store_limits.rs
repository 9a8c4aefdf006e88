//! `streams/store-bounds`: a store stays within its records and its bytes, and while it lives its record files fall by
//! retirement alone.

use super::prelude::*;

/// Records in a full store: both tables full.
pub const MOST_RECORDS: u64 = 32_768;

/// See the module.
#[derive(Default)]
pub struct StoreLimits {
    /// Records when the node was last ready, each with whether it may be retired one day; `None` while it is not.
    at_ready: PerNode<Option<Vec<(RecordName, bool)>>>,
}

/// Counts the files of receiver records that may be retired. Such a file is unlinked only after the batch that gives its place
/// to another stream, so a crash can leave both.
fn leftovers(node: NodeId, now: &Now<'_>) -> u64 {
    let is_left = |record: &RecordNumber| {
        now.lifespans.may_be_retired(node, Some(*record))
            && now.view.visible_image(node, now.numbers.name(*record)) != RecordImage::Absent
    };
    now.numbers.receiver_records(node).map(|(record, _)| record).filter(is_left).count() as u64
}

impl StoreLimits {
    fn look(&self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        found.checked();
        let config = &now.plan.config;
        let most_records = MOST_RECORDS.min(2 * u64::from(config.stream_capacity));
        let (StoreUse { records, bytes }, budget) = (now.view.store_use(node), config.store_budget_bytes);
        // An older build's snapshot may be placed in a store that is already full.
        let is_snapshot =
            |touch: &Touch| touch.node == node && touch.has_begun && touch.act == StoreAct::SharedSnapshot;
        let records = records.saturating_sub(now.acts.values().any(is_snapshot).into());
        let saw = if records > most_records && records > most_records + leftovers(node, now) {
            format!("{node} has {records} records in its store; the limit is {most_records}")
        } else if bytes > budget {
            format!("{node} has {bytes} bytes of records in its store; its budget is {budget}")
        } else if let Some(gone) = self.evicted(node, now) {
            format!("{node} lost record {gone}, which was still needed")
        } else {
            return;
        };
        found.broken(node, saw);
    }

    /// A record that was there when the node was ready, and is gone though no admission's clock was past what it accepted.
    fn evicted(&self, node: NodeId, now: &Now<'_>) -> Option<RecordName> {
        let before = self.at_ready.get(node)?.as_ref()?;
        let visible = now.view.visible_records(node);
        let is_visible = |name| visible.binary_search_by_key(&name, |(name, _)| *name).is_ok();
        let may_be_retired = |name| now.lifespans.may_be_retired(node, now.numbers.of_name(node, name));
        let gone = before.iter().find(|(name, ages)| !(is_visible(*name) || *ages && may_be_retired(*name)));
        gone.map(|(name, _)| *name)
    }
}

impl Monitor for StoreLimits {
    reads!(World { FaultBegan Ready Died });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Ready { node, .. }) => {
                *self.at_ready.at(*node) = None;
                self.look(*node, now, found);
                // A receiver's record may have been damaged after the open read it.
                let admitted = now.numbers.receiver_records(*node);
                let admitted: FxHashSet<_> = admitted.map(|(record, _)| now.numbers.name(record)).collect();
                let ages = |name| {
                    admitted.contains(&name) || window_in(&now.view.visible_image(*node, name)).is_some()
                };
                let names = now.view.visible_records(*node).into_iter();
                *self.at_ready.at(*node) = Some(names.map(|(name, _)| (name, ages(name))).collect());
            }
            Event::World(World::FaultBegan { fault }) => {
                if let Some(touch) = now.acts.get(fault) {
                    *self.at_ready.at(touch.node) = None;
                }
            }
            // A death may take what was not durable; what it leaves behind is the matter of the other invariants.
            Event::World(World::Died { node, .. }) => *self.at_ready.at(*node) = None,
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        for node in self.at_ready.numbers() {
            if self.at_ready.at(node).is_some() {
                self.look(node, now, found);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        HONEST, Image, Ledger, brief, record_of, sender_record,
    };
    use groundhog_engine::streams::window::VerdictKind;

    /// Bytes and records at the end.
    fn at_end(bytes: u64, records: u64) -> Vec<String> {
        let mut ledger = Ledger::over(StoreLimits::ID, Ledger::plan());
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

    /// Node 3 holds a lease and a window that is spent after 4,000 ms; its clock shows `clock`, and one of them is gone.
    fn gone(record: RecordName, clock: u64) -> Vec<String> {
        let mut ledger = Ledger::over(StoreLimits::ID, Ledger::plan());
        ledger.admitted(3, &brief(1, 3, 1), HONEST, VerdictKind::First);
        ledger.view.certain(3, sender_record(3, 1), Image::Lease(1, (3, 1), 63));
        ledger.view.certain(3, record_of(&brief(1, 3, 1)), Image::Brief(1, (1, 3), vec![(1, 1)]));
        ledger.restarted(3);
        ledger.clock_shows(clock);
        ledger.view.certain(3, record, Image::Absent);
        ledger.finish()
    }

    #[test]
    fn record_files_fall_by_retirement_alone() {
        let window = record_of(&brief(1, 3, 1));
        assert_eq!(gone(window, 4_001), Vec::<String>::new());
        assert!(gone(window, 4_000)[0].contains("which was still needed"));
        assert!(gone(sender_record(3, 1), u64::MAX)[0].contains("which was still needed"), "leases never");
    }
}
