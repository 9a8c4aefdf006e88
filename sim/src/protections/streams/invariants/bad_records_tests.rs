//! Tests of `streams/bad-records`.

use super::*;
use crate::invariants::EffectCause;
use crate::plan::Death;
use crate::protections::streams::invariants::fake::{HONEST, Image, Ledger, receiver_record, transaction};
use groundhog_engine::host::disk::DiskErrorKind;

fn ledger() -> Ledger {
    Ledger::checking(BadRecords::ID, Ledger::plan())
}

fn answered(ledger: &mut Ledger, origin: u16, answer: Answer) {
    let sent = transaction(origin, 3, 1, 1);
    ledger.arrived(3, &sent, HONEST);
    ledger.answered(3, &sent, HONEST, answer);
}

/// Boots node 3 with `image` as its record of node 1's stream, or with only the marker if `orphan` is set. It
/// then answers nodes 1 and 2. Returns the violations.
fn after_a_boot(image: Image, orphan: bool, to_bad_stream: Answer, to_good_stream: Answer) -> Vec<String> {
    let mut ledger = ledger();
    let bad = receiver_record(1, 3);
    let good = receiver_record(2, 3);
    if orphan {
        ledger.view.orphans.push((NodeId(3), bad));
    } else {
        ledger.view.visible(3, bad, image, true);
    }
    ledger.view.visible(3, good, Image::Window(1, (2, 3), vec![(0, 2)]), true);
    ledger.crashed(3, Death::Process);
    ledger.restarted(3);
    answered(&mut ledger, 1, to_bad_stream);
    answered(&mut ledger, 2, to_good_stream);
    ledger.finish()
}

const REFUSED: Answer = Answer::Refused(UNAVAILABLE);
const FIRST: Answer = Answer::Verdict(VerdictKind::First);

#[test]
fn a_bad_record_refuses_its_own_stream_and_no_other() {
    let misfiled = || Image::Window(1, (2, 3), vec![(0, 2)]);
    for (image, orphan, why) in [
        (Image::Torn, false, "incomplete or unreadable"),
        (misfiled(), false, "the record of another stream"),
        (Image::Absent, true, "its record is missing"),
    ] {
        assert_eq!(after_a_boot(image.clone(), orphan, REFUSED, FIRST), Vec::<String>::new(), "{why}");
        let served = after_a_boot(image.clone(), orphan, FIRST, FIRST);
        assert!(served.len() == 1 && served[0].contains(why), "{served:?}");
        let refused = after_a_boot(image, orphan, REFUSED, REFUSED);
        assert!(refused.len() == 1 && refused[0].contains("its record is intact"), "{refused:?}");
    }
}

#[test]
fn a_bad_record_is_kept_until_a_fault_changes_it() {
    for (cause, violations) in
        [(Some(EffectCause::Operator), 0), (Some(EffectCause::PowerFailure), 0), (None, 1)]
    {
        let mut ledger = ledger();
        let record = receiver_record(1, 3);
        ledger.apply_fault(3, record, EffectCause::FlippedBit, Image::Torn);
        ledger.restarted(3);
        match cause {
            Some(cause) => ledger.apply_fault(3, record, cause, Image::Absent),
            None => ledger.view.set_durable(3, record, Image::Absent),
        }
        ledger.crashed(3, Death::Power);
        assert_eq!(ledger.finish().len(), violations, "{cause:?}");
    }
}

#[test]
fn a_node_whose_store_is_removed_admits_nothing_new_until_it_restarts() {
    let mut ledger = ledger();
    ledger.restarted(3);
    let before = transaction(1, 3, 9, 9);
    ledger.arrived(3, &before, HONEST);
    ledger.remove_store(3);
    ledger.answered(3, &before, HONEST, FIRST);
    answered(&mut ledger, 1, Answer::FailedBatch);
    ledger.admitted(3, &transaction(2, 3, 7, 7), HONEST, VerdictKind::First);
    ledger.restarted(3);
    ledger.admitted(3, &transaction(2, 3, 8, 8), HONEST, VerdictKind::First);
    let saw = ledger.finish();
    assert!(saw.len() == 1 && saw[0].contains("#7, but the directory"), "{saw:?}");
}

#[test]
fn a_link_local_window_admits_without_a_store_directory() {
    for (link, expected_violations) in [(None, 1), (Some(1), 0)] {
        let mut ledger = ledger();
        ledger.restarted(3);
        ledger.remove_store(3);
        ledger.admitted(3, &transaction(1, 3, 9, 9), Passage { link, ..HONEST }, VerdictKind::First);
        assert_eq!(ledger.finish().len(), expected_violations);
    }
}

#[test]
fn a_node_may_create_a_directory_that_was_removed_before_it_was_ready() {
    let mut ledger = ledger();
    ledger.remove_store(3);
    answered(&mut ledger, 1, FIRST);
    assert_eq!(ledger.finish(), Vec::<String>::new());
}

#[test]
fn a_store_is_read_by_its_open_and_never_again() {
    let mut ledger = ledger();
    let read = |ledger: &mut Ledger| {
        let node = NodeId(3);
        let life = ledger.life(3);
        let number = 9;
        let operation = DiskOperation::Read;
        let bytes = 0;
        let error = None::<DiskErrorKind>;
        ledger.event(&Event::World(World::DiskAnswered {
            node,
            life,
            number,
            operation,
            bytes,
            error,
            injected: false,
        }));
    };
    read(&mut ledger);
    ledger.restarted(3);
    read(&mut ledger);
    assert!(ledger.finish()[0].contains("read its store again"));
}
