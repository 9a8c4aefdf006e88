//! `store/markers`: after a power failure, every marker has its record, and every record that was followed by
//! a later durable batch has its marker.
//!
//! Later batches are inferred from admissions. If a transaction arrives after a record's result was returned,
//! and is itself admitted, then a later batch of the same incarnation wrote it, and that batch's directory
//! flush covered the marker. Each such step advances the node's *epoch*.
//!
//! A record that may have been retired may lack its marker, because the marker is removed first.

use super::excuses;
use super::prelude::*;

/// The epochs until a record's marker must be durable: that of the next batch.
const EPOCHS_TO_MARK: u64 = 1;

/// The epochs until markers must be durable after a disk error: the failing batch, the repairing batch and
/// the next.
const EPOCHS_TO_REPAIR: u64 = 3;

/// The epochs and durable records of one node.
#[derive(Default)]
pub struct Node {
    /// Incremented when a transaction that arrived during the current epoch is admitted.
    epoch: u64,
    /// Arrivals without an answer, with the epoch that they arrived in.
    pending: FxHashMap<TransactionNumber, u64>,
    /// For each record, the first epoch at whose start it was durable.
    durable_by: FxHashMap<RecordName, u64>,
    /// The epoch of the latest disk error.
    error_at: Option<u64>,
    /// Whether a disk operation has failed since the node booted.
    has_boot_failed_operation: bool,
    /// Records that were reported, so that each is reported once.
    reported: FxHashSet<RecordName>,
}

/// Checks records and markers after each open and each power failure.
pub type Markers = PerNode<Node>;

impl Node {
    /// Effects before incarnation `after` do not excuse the violation.
    fn report(&mut self, subject: Subject, after: Life, saw: String, now: &Now<'_>, found: &mut Found) {
        let excuse = excuses::marker_or_record_changed(subject, now, after);
        if excuse.is_some() || self.reported.insert(subject.record) {
            found.broken_unless(excuse, subject.node, subject, saw);
        }
    }

    /// Checks a finished open, which must have marked every record and flushed the directory.
    fn check_after_open(&mut self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        let had_errors = self.has_boot_failed_operation;
        *self =
            Self { reported: std::mem::take(&mut self.reported), epoch: EPOCHS_TO_MARK, ..Self::default() };
        for (record, marked) in now.view.visible_records(node) {
            found.checked_if(marked || !had_errors);
            if marked {
                self.durable_by.insert(record, 0);
            } else if !had_errors && is_whole(now, node, record) {
                let saw = format!(
                    "{node} opened its store but left {} without a marker",
                    now.record_title(node, record)
                );
                self.report(Subject::of(node, record, now), now.life(node), saw, now, found);
            }
        }
    }

    fn check_after_power_failure(&mut self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        let after = format!("after a power failure {node} has");
        for record in now.view.visible_orphan_markers(node) {
            found.checked();
            let saw = format!("{after} the marker of {} but not the record", now.record_title(node, record));
            self.report(Subject::of(node, record, now), Life(0), saw, now, found);
        }
        let is_repaired = self.error_at.is_none_or(|error| self.epoch >= error + EPOCHS_TO_REPAIR);
        let may_be_retired = |record| now.lifespans.may_be_retired(node, now.numbers.of_name(node, record));
        for (record, marked) in now.view.visible_records(node) {
            let durable_by = self.durable_by.get(&record);
            found.checked_if(marked || is_repaired);
            if !marked
                && is_repaired
                && durable_by.is_some_and(|durable_by| self.epoch >= durable_by + EPOCHS_TO_MARK)
                && is_whole(now, node, record)
                && !may_be_retired(record)
            {
                let title = now.record_title(node, record);
                let saw = format!("{after} {title} without its marker, though later batches were durable");
                self.report(Subject::of(node, record, now), Life(0), saw, now, found);
            }
        }
    }
}

fn is_whole(now: &Now<'_>, node: NodeId, record: RecordName) -> bool {
    matches!(now.view.visible_image(node, record), RecordImage::Whole { .. })
}

impl Monitor for Markers {
    reads!(World { Booted Ready PowerLost DiskAnswered } Seen { Arrived Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::Seen(Observed::Arrived { node, .. }) => {
                let state = self.at(*node);
                state.pending.entry(now.transaction()).or_insert(state.epoch);
            }
            Event::Seen(Observed::Answered { node, record, answer, .. }) => {
                let state = self.at(*node);
                let arrived = state.pending.remove(&now.transaction());
                // Mail that is already in custody is dispatched again without a batch.
                if answer.admits() {
                    let durable_by = state.durable_by.entry(*record).or_insert(state.epoch + 1);
                    // A record that was retired starts again and needs a new marker.
                    if now.lifespans.may_be_retired(*node, Some(now.record())) {
                        *durable_by = state.epoch + 1;
                    }
                    state.epoch += u64::from(arrived == Some(state.epoch));
                }
            }
            Event::World(World::DiskAnswered { node, error: Some(_), .. }) => {
                let state = self.at(*node);
                state.error_at = Some(state.epoch);
                state.has_boot_failed_operation = true;
            }
            Event::World(World::Booted { node, .. }) => self.at(*node).has_boot_failed_operation = false,
            Event::World(World::Ready { node, .. }) => self.at(*node).check_after_open(*node, now, found),
            Event::World(World::PowerLost { node, .. }) => {
                self.at(*node).check_after_power_failure(*node, now, found)
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Death, DiskOperation};
    use crate::protections::streams::event::transaction::Transaction;
    use crate::protections::streams::invariants::fake::{
        HONEST, Image, Ledger, receiver_record, record_of, short_lived, transaction,
    };
    use groundhog_engine::host::disk::DiskErrorKind;
    use groundhog_engine::streams::window::VerdictKind;
    use groundhog_engine::units::WallMs;

    fn ledger() -> Ledger {
        Ledger::checking(Markers::ID, Ledger::plan())
    }

    fn admitted(ledger: &mut Ledger, origin: u16, sequence: u64) {
        let tag = u8::try_from(u64::from(origin) * 16 + sequence).unwrap();
        ledger.admitted(3, &transaction(origin, 3, sequence, tag), HONEST, VerdictKind::Advance);
    }

    fn disk_error(ledger: &mut Ledger) {
        let node = NodeId(3);
        let life = ledger.life(3);
        let number = 9;
        let operation = DiskOperation::FlushDirectory;
        let bytes = 0;
        let error = Some(DiskErrorKind::Io);
        ledger.event(&Event::World(World::DiskAnswered {
            node,
            life,
            number,
            operation,
            bytes,
            error,
            injected: true,
        }));
    }

    /// Node 3 has admitted a new stream and then `later` messages of another; its disk may fail in between.
    fn unmarked_after(later: u64, error: bool) -> usize {
        let mut ledger = ledger();
        admitted(&mut ledger, 1, 0);
        if error {
            disk_error(&mut ledger);
        }
        (0..later).for_each(|sequence| admitted(&mut ledger, 2, sequence));
        ledger.view.visible(3, receiver_record(1, 3), Image::Window(1, (1, 3), vec![(0, 16)]), false);
        ledger.crashed_without_restart(3, Death::Power);
        ledger.finish().len()
    }

    #[test]
    fn a_record_has_its_marker_once_a_later_batch_was_durable() {
        assert_eq!((unmarked_after(0, false), unmarked_after(1, false)), (0, 1));
        assert_eq!((unmarked_after(1, true), unmarked_after(4, true)), (0, 1));
    }

    /// Node 3 admits a stream that is spent after 4,000 ms, reads `clock`, admits to that stream once more if
    /// `again` is set, and then admits `later` messages of another. A power failure leaves the first record
    /// without its marker. Returns the number of violations.
    fn unmarked_at(clock: u64, again: bool, later: u64) -> usize {
        let mut ledger = ledger();
        ledger.admitted(3, &short_lived(1, 3, 1), HONEST, VerdictKind::First);
        admitted(&mut ledger, 2, 0);
        ledger.clock_shows(clock);
        if again {
            let again = Transaction { expires: WallMs(50_000), ..short_lived(1, 3, 2) };
            ledger.admitted(3, &again, HONEST, VerdictKind::First);
        }
        (1..=later).for_each(|sequence| admitted(&mut ledger, 2, sequence));
        let image = Image::ShortLived(1, (1, 3), vec![(1, 1)]);
        ledger.view.visible(3, record_of(&short_lived(1, 3, 1)), image, false);
        ledger.crashed_without_restart(3, Death::Power);
        ledger.finish().len()
    }

    #[test]
    fn a_spent_record_needs_no_marker_until_its_stream_starts_again() {
        assert_eq!((unmarked_at(4_000, false, 1), unmarked_at(4_001, false, 1)), (1, 0));
        assert_eq!((unmarked_at(4_000, true, 0), unmarked_at(4_001, true, 0)), (1, 0));
        assert_eq!(unmarked_at(4_001, true, 1), 1, "a later batch was durable");
    }

    #[test]
    fn concurrent_admissions_do_not_prove_a_later_batch() {
        let mut ledger = ledger();
        let first = transaction(1, 3, 0, 1);
        let second = transaction(2, 3, 0, 2);
        ledger.arrived(3, &first, HONEST);
        ledger.arrived(3, &second, HONEST);
        ledger.answered(3, &first, HONEST, Answer::Verdict(VerdictKind::First));
        ledger.answered(3, &second, HONEST, Answer::Verdict(VerdictKind::First));
        ledger.view.visible(3, receiver_record(1, 3), Image::Window(1, (1, 3), vec![(0, 1)]), false);
        ledger.view.visible(3, receiver_record(2, 3), Image::Window(1, (2, 3), vec![(0, 2)]), false);
        ledger.crashed_without_restart(3, Death::Power);
        assert_eq!(ledger.finish(), Vec::<String>::new());
    }

    #[test]
    fn an_orphan_marker_or_an_unmarked_record_after_an_open_is_a_violation() {
        let mut orphan = ledger();
        orphan.view.orphans.push((NodeId(3), receiver_record(1, 3)));
        orphan.crashed_without_restart(3, Death::Power);
        assert!(orphan.finish()[0].contains("but not the record"));

        let mut unmarked = ledger();
        unmarked.view.visible(3, receiver_record(1, 3), Image::Window(1, (1, 3), vec![(0, 16)]), false);
        unmarked.restarted(3);
        assert!(unmarked.finish()[0].contains("opened its store but left receiver record"));
    }
}
