//! Tests of `commit/cost`.

use super::*;
use crate::invariants::fake::*;
use DiskOperation::{Create, Flush, FlushDirectory, Read, Rename, Write};

fn violations_of_batch(delay_us: u64, operations: &[DiskOperation]) -> Vec<String> {
    violations_of_records(&[SENDER], delay_us, operations)
}

/// The violations of one batch with a new record for each of the `origins`, which starts after `delay_us` and
/// performs `operations`.
fn violations_of_records(origins: &[u16], delay_us: u64, operations: &[DiskOperation]) -> Vec<String> {
    let node = NodeId(RECEIVER);
    let life = Life(0);
    let mut ledger = Ledger::checking(Cost::ID, Ledger::plan());
    ledger.event(&Event::World(World::Ready { node, life }));
    ledger.step_reported(RECEIVER, Step::Gathering);
    // The admission gives batch 1 its first record, so the batch is due at once.
    ledger.engine_reported(RECEIVER, first_admission());
    // By default, each event advances the fake ledger's time, which would count as a delay.
    ledger.stop_time();
    ledger.wait_us(delay_us);
    let records =
        &Vec::from_iter(origins.iter().map(|origin| (receiver_record(*origin, RECEIVER), Some(100))));
    ledger.commit_reported(
        RECEIVER,
        CommitEvent::BatchClosed { batch: BatchNumber(1), transitions: 1, records },
    );
    for (number, &operation) in (0..).zip(operations) {
        let answer =
            World::DiskAnswered { node, life, number, operation, bytes: 0, error: None, injected: false };
        ledger.event(&Event::World(answer));
        if operation == FlushDirectory {
            ledger.batch_durable(RECEIVER, BatchNumber(1));
        }
    }
    ledger.finish()
}

#[test]
fn a_batch_may_not_use_more_operations_than_it_needs() {
    // A new record's marker is created last, once the directory flush has made the record durable.
    // The second write is that of the note.
    let needed = [Create, Write, Write, Flush, Rename, FlushDirectory, Create];
    assert_eq!(violations_of_batch(0, &needed), Vec::<String>::new());
    for extra in [Create, Write, Flush, Rename, FlushDirectory, Read] {
        let violations = violations_of_batch(0, &[&needed[..], &[extra]].concat());
        assert!(violations.len() == 1 && violations[0].contains("did one more"), "{violations:?}");
    }
}

#[test]
fn the_note_may_precede_the_files_of_a_batch_but_they_start_together() {
    for (operations, is_concurrent) in
        [([Create, Create, Write], true), ([Write, Create, Create], true), ([Write, Create, Write], false)]
    {
        let violations = violations_of_records(&[SENDER, OTHER_SENDER], 0, &operations);
        let is_reported = violations.iter().any(|text| text.contains("concurrently"));
        assert_eq!(is_reported, !is_concurrent, "{violations:?}");
    }
}

#[test]
fn a_batch_may_not_wait_while_the_disk_is_idle() {
    let delay_us = 1;
    assert!(violations_of_batch(delay_us, &[])[0].contains("left its disk idle"));
}

#[test]
fn only_a_call_that_met_a_full_batch_may_be_refused_as_overloaded() {
    // How the transaction arrived is irrelevant.
    let refuse = |ledger: &mut Ledger| {
        ledger.answered(RECEIVER, &first_transaction(), RETRANSMITTED, Answer::Refused(OVERLOADED));
    };
    let mut ledger = Ledger::checking(Cost::ID, Ledger::plan());
    ledger.stop_time();
    ledger.step_reported(RECEIVER, Step::Gathering);
    for _ in 0..BATCH_LIMIT {
        ledger.engine_reported(RECEIVER, first_admission());
    }
    ledger.arrived(RECEIVER, &first_transaction(), RETRANSMITTED);
    ledger.batch_closed(RECEIVER, BatchNumber(1));
    // The answer may come after the full batch has closed.
    refuse(&mut ledger);
    // The next call finds an empty batch.
    ledger.arrived(RECEIVER, &first_transaction(), RETRANSMITTED);
    refuse(&mut ledger);
    assert_eq!(ledger.finish(), ["node 3 refused a call as overloaded before its batch had 65536 entries"]);
}

#[test]
fn an_open_writes_markers_only_after_a_flush_of_its_records() {
    for (flushes, expected) in [(true, None), (false, Some("before its records"))] {
        let node = NodeId(RECEIVER);
        let life = Life(0);
        let mut ledger = Ledger::checking(Cost::ID, Ledger::plan());
        ledger.step_reported(RECEIVER, Step::OpenRewritten);
        if flushes {
            ledger.disk_answered(RECEIVER, FlushDirectory, None);
        }
        ledger.step_reported(RECEIVER, Step::OpenMarked);
        ledger.event(&Event::World(World::Ready { node, life }));
        let violations = ledger.finish();
        assert_eq!(violations.len(), expected.iter().len(), "{violations:?}");
        assert!(expected.is_none_or(|text| violations[0].contains(text)), "{violations:?}");
    }
}
