//! Tests of `commit/undo-digest`.

use super::*;
use crate::Quota;
use crate::invariants::fake::*;
use groundhog_engine::streams::quota::{MessageLimit, QuotaCharge};
use groundhog_engine::units::MonotonicNs;

const VALUE_BYTES: u32 = 9;

/// The digest of tables that hold generation 1 of these records, without a quota.
fn digest_of(ledger: &Ledger, records: &[RecordName]) -> [u8; 32] {
    let records = records.iter().map(|record| (*record, 1)).collect();
    expected_digest(NodeId(RECEIVER), &records, None, &ledger.view).unwrap()
}

/// The store opens with generation 1 as its latest, so the next batch is number 2.
fn opened() -> Report<'static> {
    Report::Commit(CommitEvent::Opened { restored: 0, unrestorable: 0, next_batch: BatchNumber(2) })
}

#[test]
fn tables_must_match_the_durable_records_after_a_rollback() {
    let records = [receiver_record(SENDER, RECEIVER), sender_record(RECEIVER, SENDER)];
    let both_records = &records[..];
    let only_first_record = &records[..1];
    // In each case the node opens a store with both records, and its first batch fails. The engine then
    // reports a digest of `records_in_tables`.
    for (records_in_tables, is_second_intact, is_violation) in [
        // The rollback is correct.
        (both_records, true, false),
        // The rollback has lost the second record.
        (only_first_record, true, true),
        // The second record was already torn at the open, so the tables never held it.
        (only_first_record, false, false),
    ] {
        let mut ledger = Ledger::checking(UndoDigest::ID, Ledger::plan());
        ledger.view.set_durable(RECEIVER, records[0], Image::window(1, &[(5, 5)]));
        ledger.view.set_durable(
            RECEIVER,
            records[1],
            Image::Lease { generation: 1, ends: (RECEIVER, SENDER), lease_end: 63 },
        );
        // The digest is computed from the disk, so compute it before the second record is torn.
        let state_digest = digest_of(&ledger, records_in_tables);
        if !is_second_intact {
            ledger.view.set_durable(RECEIVER, records[1], Image::Torn);
        }
        ledger.engine_reported(RECEIVER, opened());
        let batch = BatchNumber(2);
        let written = [(records[0], Some(VALUE_BYTES))];
        ledger
            .commit_reported(RECEIVER, CommitEvent::BatchClosed { batch, records: &written, transitions: 1 });
        ledger.commit_reported(RECEIVER, CommitEvent::BatchFailed { batch, undone: 1, state_digest });
        assert_eq!(ledger.finish().len(), usize::from(is_violation));
    }
}

#[test]
fn a_rollback_must_keep_the_charges_of_released_results() {
    let limits = Quota { messages_per_s: 1, message_burst: 2, bytes_per_s: 10, byte_burst: 100, records: 1 };
    for (is_kept, expected_violations) in [(true, 0), (false, 1)] {
        let mut ledger = Ledger::configured(UndoDigest::ID, |config| config.quota = Some(limits));
        let transition = TransitionNumber(0);
        let stream = stream(SENDER, RECEIVER);
        let at = MonotonicNs(5);
        let limit = MessageLimit::Enforced;
        let charge = QuotaCharge { at, data_bytes: 10, limit, refused: None };
        let decision = Decision::Refused { reason: "any" };
        // A call charges a message to its origin's quota, and the `LinkLocal` event completes the call
        // without writing a record. No batch is unfinished, so the result is released to the caller at once.
        // The rollback of a later batch must therefore keep the charge.
        let mut quota = ReferenceQuota::default();
        for event in [
            opened(),
            Report::Own(EngineEvent::Quota { transition, stream, charge }),
            Report::Own(EngineEvent::LinkLocal { transition, stream, decision }),
        ] {
            quota.event(&event, &limits);
            ledger.engine_reported(RECEIVER, event);
        }
        // Compute the digest that the engine reports, with or without the charge.
        let quota = is_kept.then_some(&quota);
        let state_digest =
            expected_digest(NodeId(RECEIVER), &IndexMap::default(), quota, &ledger.view).unwrap();
        let batch = BatchNumber(2);
        ledger.commit_reported(RECEIVER, CommitEvent::BatchClosed { batch, records: &[], transitions: 1 });
        ledger.commit_reported(RECEIVER, CommitEvent::BatchFailed { batch, undone: 1, state_digest });
        assert_eq!(ledger.finish().len(), expected_violations, "kept: {is_kept}");
    }
}

#[test]
fn a_rollback_is_checked_only_if_the_latest_durable_value_is_on_disk() {
    let record = receiver_record(SENDER, RECEIVER);
    // Batches 2 and 3 write the same record. Batch 2 becomes durable, and batch 3 fails with a wrong
    // digest. The invariant needs the value from batch 2 to compute the right digest.
    for (generation, is_violation) in [
        // The disk holds only an older value, as if it had lost the write of batch 2.
        (1, false),
        // The disk holds the durable value, so the wrong digest is detected.
        (2, true),
        // The failed batch has overwritten the durable value.
        (3, false),
    ] {
        let mut ledger = Ledger::checking(UndoDigest::ID, Ledger::plan());
        ledger.engine_reported(RECEIVER, opened());
        for batch in [2, 3] {
            let batch = BatchNumber(batch);
            let written = [(record, Some(VALUE_BYTES))];
            ledger.commit_reported(
                RECEIVER,
                CommitEvent::BatchClosed { batch, records: &written, transitions: 1 },
            );
            if batch.0 == 2 {
                ledger.commit_reported(RECEIVER, CommitEvent::BatchDurable { batch });
            }
        }
        ledger.view.set_durable(RECEIVER, record, Image::Generation(generation));
        ledger.batch_failed(RECEIVER, BatchNumber(3), 1);
        assert_eq!(ledger.finish().len(), usize::from(is_violation), "batch {generation} is visible");
    }
}
