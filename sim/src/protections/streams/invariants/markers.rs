//! `store/markers`: after a power failure, every marker has its record, and every record that was followed by
//! a later durable batch has its marker.
//!
//! A marker is created after its record is durable, so only the next batch's directory flush makes it
//! durable. The monitor does not see batches, so it infers them from admissions: a transaction that arrives
//! after an earlier result was returned, and is itself admitted, must have been written by a later batch. A
//! node's *epoch* counts the successive batches that are proved in this way.
//!
//! A record that may have been retired may lack its marker, because the marker is removed first.
//!
//! A transaction *arrives* when it is submitted for admission, and is *answered* when the result is returned.
//! An *open* is the reading of the store at boot.
//!
//! `now.record()` and `now.transaction()` identify the current event's record and transaction.

use super::excuses;
use super::prelude::*;

/// How many epochs after a record its marker must be durable: one, for the next batch.
const EPOCHS_TO_MARK: u64 = 1;

/// How many epochs after a disk error the markers must be durable again. One batch meets the error, a second
/// creates the affected markers again, and the directory flush of a third makes them durable.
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
    last_error_epoch: Option<u64>,
    /// Whether a disk operation has failed since the node booted.
    had_error_since_boot: bool,
    /// Records that were reported, so that each is reported once.
    reported: FxHashSet<RecordName>,
}

/// Checks records and markers after each open and each power failure.
pub type Markers = PerNode<Node>;

impl Node {
    /// Reports a violation once per record. Only faults in boot `excusable_from` or later can excuse it.
    fn report(
        &mut self,
        subject: Subject,
        excusable_from: Life,
        description: String,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        let excuse = excuses::marker_or_record_changed(subject, now, excusable_from);
        // An excused case is always counted, and does not use up the record's one report.
        if excuse.is_some() || self.reported.insert(subject.record) {
            findings.violation_unless_excused(excuse, subject.node, subject, description);
        }
    }

    /// Checks a finished open, which must have marked every record and flushed the directory.
    fn check_after_open(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        let had_errors = self.had_error_since_boot;
        let reported = std::mem::take(&mut self.reported);
        // The open flushes the directory, so the markers that it leaves must already be durable. To make them
        // due at once, their records are dated to epoch 0 and the count restarts at `EPOCHS_TO_MARK`.
        *self = Self { reported, epoch: EPOCHS_TO_MARK, ..Self::default() };
        for (record, has_marker) in now.view.visible_records(node) {
            // After a disk error a marker may be missing, so that case counts as skipped.
            findings.checked_if(has_marker || !had_errors);
            if has_marker {
                self.durable_by.insert(record, 0);
            } else if !had_errors && is_file_complete(now, node, record) {
                let description = format!(
                    "{node} opened its store but left {} without a marker",
                    now.record_title(node, record)
                );
                self.report(
                    Subject::in_current_boot(node, record, now),
                    now.life(node),
                    description,
                    now,
                    findings,
                );
            }
        }
    }

    fn check_after_power_failure(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        let since_first_boot = Life(0);
        let prefix = format!("after a power failure {node} has");
        // Every marker must have its record.
        for record in now.view.visible_orphan_markers(node) {
            findings.checked();
            let description =
                format!("{prefix} the marker of {} but not the record", now.record_title(node, record));
            self.report(
                Subject::in_current_boot(node, record, now),
                since_first_boot,
                description,
                now,
                findings,
            );
        }
        // Every record must have its marker once a later batch was durable and any disk error is repaired.
        let is_repaired =
            self.last_error_epoch.is_none_or(|error_epoch| self.epoch >= error_epoch + EPOCHS_TO_REPAIR);
        let may_be_retired = |record| now.lifespans.may_be_retired(node, now.numbers.of_name(node, record));
        for (record, has_marker) in now.view.visible_records(node) {
            let durable_by = self.durable_by.get(&record);
            let had_later_batch = durable_by.is_some_and(|epoch| self.epoch >= epoch + EPOCHS_TO_MARK);
            let is_marker_overdue = !has_marker && is_repaired && had_later_batch;
            findings.checked_if(has_marker || is_repaired);
            if is_marker_overdue && is_file_complete(now, node, record) && !may_be_retired(record) {
                let title = now.record_title(node, record);
                let description =
                    format!("{prefix} {title} without its marker, though later batches were durable");
                self.report(
                    Subject::in_current_boot(node, record, now),
                    since_first_boot,
                    description,
                    now,
                    findings,
                );
            }
        }
    }
}

fn is_file_complete(now: &Now<'_>, node: NodeId, record: RecordName) -> bool {
    matches!(now.view.visible_image(node, record), RecordImage::Whole { .. })
}

impl Monitor for Markers {
    reads!(World { Booted Ready PowerLost DiskAnswered } Seen { Arrived Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::Seen(Observed::Arrived { node, .. }) => {
                let state = self.at(*node);
                state.pending.entry(now.transaction()).or_insert(state.epoch);
            }
            Event::Seen(Observed::Answered { node, record, answer, .. }) => {
                let state = self.at(*node);
                let arrival_epoch = state.pending.remove(&now.transaction());
                // `admits` excludes mail that is already in custody, which is dispatched again without a
                // batch.
                if answer.admits() {
                    // The result is returned only once the record is durable, so the record is durable by the
                    // start of the next epoch.
                    let durable_by = state.durable_by.entry(*record).or_insert(state.epoch + 1);
                    // A record that was retired starts again and needs a new marker.
                    if now.lifespans.may_be_retired(*node, Some(now.record())) {
                        *durable_by = state.epoch + 1;
                    }
                    // A transaction that arrived during this epoch cannot be in the batch whose result began
                    // the epoch. Its admission therefore proves that a later batch is durable.
                    if arrival_epoch == Some(state.epoch) {
                        state.epoch += 1;
                    }
                }
            }
            Event::World(World::DiskAnswered { node, error: Some(_), .. }) => {
                let state = self.at(*node);
                state.last_error_epoch = Some(state.epoch);
                state.had_error_since_boot = true;
            }
            Event::World(World::Booted { node, .. }) => self.at(*node).had_error_since_boot = false,
            Event::World(World::Ready { node, .. }) => self.at(*node).check_after_open(*node, now, findings),
            Event::World(World::PowerLost { node, .. }) => {
                self.at(*node).check_after_power_failure(*node, now, findings)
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
        HONEST, Image, Ledger, Marker, OTHER_SENDER, RECEIVER, SENDER, SHORT_LIVED_SPENT_MS,
        first_transaction, receiver_record, record_of, short_lived, transaction,
    };
    use groundhog_engine::host::disk::DiskErrorKind;
    use groundhog_engine::streams::window::VerdictKind;
    use groundhog_engine::units::WallMs;

    fn ledger() -> Ledger {
        Ledger::checking(Markers::ID, Ledger::plan())
    }

    /// Selects a different digest for each origin and each sequence below 16.
    fn digest_tag(origin: u16, sequence: u64) -> u8 {
        u8::try_from(u64::from(origin) * 16 + sequence).unwrap()
    }

    /// A complete record that holds sequence 0 from `SENDER`.
    fn first_window() -> Image {
        let sequences_and_tags = vec![(0, digest_tag(SENDER, 0))];
        Image::Window { generation: 1, ends: (SENDER, RECEIVER), sequences_and_tags }
    }

    /// The receiver admits a transaction, in a batch of its own.
    fn admit(ledger: &mut Ledger, origin: u16, sequence: u64) {
        let tag = digest_tag(origin, sequence);
        ledger.arrived_and_judged(
            RECEIVER,
            &transaction(origin, RECEIVER, sequence, tag),
            HONEST,
            VerdictKind::Advance,
        );
    }

    fn disk_error(ledger: &mut Ledger) {
        let life = ledger.life(RECEIVER);
        ledger.event(&Event::World(World::DiskAnswered {
            node: NodeId(RECEIVER),
            life,
            number: 9,
            operation: DiskOperation::FlushDirectory,
            bytes: 0,
            error: Some(DiskErrorKind::Io),
            injected: true,
        }));
    }

    /// The receiver admits a new stream and then `later_batches` messages of another; its disk may fail in
    /// between. A power failure leaves the first record without its marker. Returns the number of violations.
    fn violations_without_marker(later_batches: u64, has_disk_error: bool) -> usize {
        let mut ledger = ledger();
        admit(&mut ledger, SENDER, 0);
        if has_disk_error {
            disk_error(&mut ledger);
        }
        (0..later_batches).for_each(|sequence| admit(&mut ledger, OTHER_SENDER, sequence));
        ledger.view.set_visible(RECEIVER, receiver_record(SENDER, RECEIVER), first_window(), Marker::Missing);
        ledger.crashed_without_restart(RECEIVER, Death::Power);
        ledger.finish().len()
    }

    #[test]
    fn a_record_has_its_marker_once_a_later_batch_was_durable() {
        for (later_batches, has_disk_error, expected_violations) in [
            // No directory flush has followed the creation of the marker, so the marker may be lost.
            (0, false, 0),
            // One later batch must have made the marker durable.
            (1, false, 1),
            // After a disk error, the store has three batches (`EPOCHS_TO_REPAIR`) to repair the marker.
            (1, true, 0),
            // Four batches are more than that.
            (4, true, 1),
        ] {
            assert_eq!(
                violations_without_marker(later_batches, has_disk_error),
                expected_violations,
                "{later_batches} {has_disk_error}"
            );
        }
    }

    /// The receiver admits a short-lived stream, reads `clock_ms`, admits to that stream once more if
    /// `admits_again` is set, and then admits `later_batches` messages of another. A power failure leaves the
    /// first record without its marker. Returns the number of violations.
    fn violations_of_short_lived_stream(clock_ms: u64, admits_again: bool, later_batches: u64) -> usize {
        let mut ledger = ledger();
        ledger.arrived_and_judged(RECEIVER, &short_lived(SENDER, RECEIVER, 1), HONEST, VerdictKind::First);
        admit(&mut ledger, OTHER_SENDER, 0);
        // The second admission was a later batch, so the first marker is due unless its stream is spent.
        ledger.receiver_reads_clock_ms(clock_ms);
        if admits_again {
            let long_lived = Transaction { expires: WallMs(50_000), ..short_lived(SENDER, RECEIVER, 2) };
            ledger.arrived_and_judged(RECEIVER, &long_lived, HONEST, VerdictKind::First);
        }
        (1..=later_batches).for_each(|sequence| admit(&mut ledger, OTHER_SENDER, sequence));
        let image =
            Image::ShortLived { generation: 1, ends: (SENDER, RECEIVER), sequences_and_tags: vec![(1, 1)] };
        ledger.view.set_visible(
            RECEIVER,
            record_of(&short_lived(SENDER, RECEIVER, 1)),
            image,
            Marker::Missing,
        );
        ledger.crashed_without_restart(RECEIVER, Death::Power);
        ledger.finish().len()
    }

    #[test]
    fn a_spent_record_needs_no_marker_until_its_stream_starts_again() {
        for (clock_ms, admits_again, later_batches, expected_violations) in [
            // The stream is not spent until the clock is past `SHORT_LIVED_SPENT_MS`, so it needs its marker.
            (SHORT_LIVED_SPENT_MS, false, 1, 1),
            // The stream is spent, so its retirement may have removed the marker.
            (SHORT_LIVED_SPENT_MS + 1, false, 1, 0),
            // The new admission continues a stream that is not spent, so the original marker is still due.
            (SHORT_LIVED_SPENT_MS, true, 0, 1),
            // The stream has started again, so its new marker is due only after a later batch.
            (SHORT_LIVED_SPENT_MS + 1, true, 0, 0),
            (SHORT_LIVED_SPENT_MS + 1, true, 1, 1),
        ] {
            assert_eq!(
                violations_of_short_lived_stream(clock_ms, admits_again, later_batches),
                expected_violations,
                "{clock_ms} {admits_again} {later_batches}"
            );
        }
    }

    #[test]
    fn concurrent_admissions_do_not_prove_a_later_batch() {
        let mut ledger = ledger();
        let first = first_transaction();
        let other_digest_tag = 2;
        let second = transaction(OTHER_SENDER, RECEIVER, 0, other_digest_tag);
        ledger.arrived(RECEIVER, &first, HONEST);
        ledger.arrived(RECEIVER, &second, HONEST);
        ledger.answered(RECEIVER, &first, HONEST, Answer::Verdict(VerdictKind::First));
        ledger.answered(RECEIVER, &second, HONEST, Answer::Verdict(VerdictKind::First));
        ledger.view.set_visible(
            RECEIVER,
            receiver_record(SENDER, RECEIVER),
            Image::Window { generation: 1, ends: (SENDER, RECEIVER), sequences_and_tags: vec![(0, 1)] },
            Marker::Missing,
        );
        ledger.view.set_visible(
            RECEIVER,
            receiver_record(OTHER_SENDER, RECEIVER),
            Image::Window { generation: 1, ends: (OTHER_SENDER, RECEIVER), sequences_and_tags: vec![(0, 2)] },
            Marker::Missing,
        );
        ledger.crashed_without_restart(RECEIVER, Death::Power);
        assert_eq!(ledger.finish(), Vec::<String>::new());
    }

    #[test]
    fn an_orphan_marker_or_an_unmarked_record_after_an_open_is_a_violation() {
        // An orphan is a marker without its record.
        let mut orphan = ledger();
        orphan.view.orphans.push((NodeId(RECEIVER), receiver_record(SENDER, RECEIVER)));
        orphan.crashed_without_restart(RECEIVER, Death::Power);
        assert!(orphan.finish()[0].contains("but not the record"));

        let mut unmarked = ledger();
        unmarked.view.set_visible(
            RECEIVER,
            receiver_record(SENDER, RECEIVER),
            first_window(),
            Marker::Missing,
        );
        unmarked.restarted(RECEIVER);
        assert!(unmarked.finish()[0].contains("opened its store but left receiver record"));
    }
}
