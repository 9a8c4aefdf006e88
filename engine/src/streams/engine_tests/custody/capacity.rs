//! Custody holds at most 64 mails, and the relay inbox may open only its share of streams.

use super::{DAVE, INBOX, LONG_MS, MEDIUM_MS, SHORT_MS, conflicting_mail, mail, mail_with_lifetime};
use crate::bugs::Bugs;
use crate::host::test_machine::RecordedCommitEvent;
use crate::streams::engine::tests::{ALICE, BOB, TestNode, run_until_idle};
use crate::streams::events::{CustodyStall, EngineEvent};
use crate::streams::key::Table;
use crate::streams::record::{Introducer, RECEIVER_RECORD_MAX_BYTES};
use crate::streams::slots::SlotLimits;
use crate::streams::transaction::spent;
use crate::streams::{StreamsConfig, fixtures};

#[tokio::test]
async fn full_custody_refuses_new_mail_but_allows_redelivery() {
    let node = TestNode::with_full_custody().await;
    assert_eq!(node.streams.custody_len(), 64);
    run_until_idle().await;
    let digest = node.streams.state_digest();
    let charges = node.streams.charges();
    let refused = node.admit_via(INBOX, mail(ALICE, 64)).await.unwrap_err();
    assert_eq!(refused.id(), "relay-custody-full");
    let text = refused.to_string();
    assert!(text.contains("custody is full with 64 of 64 mails"), "{text}");
    assert_eq!(node.deliver(mail(DAVE, 0)).await, "relay-custody-full", "other origins are refused too");
    assert_eq!((node.streams.state_digest(), node.streams.charges()), (digest, charges));
    assert_eq!(node.streams.counters().custody.refused_full, 2);
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "redelivered", "below the window, and custody is full");
    let fork = conflicting_mail(ALICE, 63);
    assert_eq!(node.deliver(fork).await, "relay-custody-full", "custody is checked before the window");
    assert_eq!(node.verdict(mail(BOB, 0)).await, "first", "connections are unaffected");
    assert_eq!(node.take(&mail(ALICE, 7)).await, "taken");
    assert_eq!(node.deliver(mail(ALICE, 64)).await, "advance");
    assert_eq!(node.deliver(mail(DAVE, 0)).await, "relay-custody-full");
}

#[tokio::test]
async fn mail_refused_by_full_custody_is_not_charged_to_the_inbox_share() {
    let node = TestNode::with_full_custody().await;
    let charged = node.streams_charged_to(INBOX);
    // Only Alice has a stream, so mail from each of these four origins would open a new one.
    for origin in DAVE..DAVE + 4 {
        assert_eq!(node.deliver(mail(origin, 0)).await, "relay-custody-full");
    }
    assert_eq!(node.streams_charged_to(INBOX), charged);
    assert_eq!(node.stream_count(Table::Receiver), 1);
}

/// A report that custody became full, refused mail or has room again (`Over`).
#[derive(Debug, PartialEq)]
struct StallReport {
    stall: CustodyStall,
    mails_held: u32,
}

fn take_stall_reports(node: &TestNode) -> Vec<StallReport> {
    let as_report = |event: EngineEvent| match event {
        EngineEvent::CustodyStall { stall, held, .. } => Some(StallReport { stall, mails_held: held }),
        _ => None,
    };
    node.take_events().into_iter().filter_map(as_report).collect()
}

#[tokio::test]
async fn full_custody_is_reported_and_admits_mail_again_once_its_earliest_entry_is_spent() {
    let node = TestNode::start().await;
    // Fill custody. Mail 9 is spent first.
    for sequence in 0..64 {
        let lifetime_ms = if sequence == 9 { SHORT_MS } else { MEDIUM_MS };
        node.deliver_new(mail_with_lifetime(ALICE, sequence, lifetime_ms)).await;
    }
    // Custody stays full up to and including this time.
    let until = spent(&mail_with_lifetime(ALICE, 9, SHORT_MS));
    assert_eq!(
        take_stall_reports(&node),
        [StallReport { stall: CustodyStall::Full { until }, mails_held: 64 }]
    );

    let new_mail = mail_with_lifetime(DAVE, 0, LONG_MS);
    node.set_wall_clock(until);
    assert_eq!(node.deliver(new_mail.clone()).await, "relay-custody-full");
    assert_eq!(
        take_stall_reports(&node),
        [StallReport { stall: CustodyStall::Refused { until }, mails_held: 64 }]
    );

    node.set_wall_clock(until.plus_ms(1));
    assert_eq!(node.deliver(new_mail.clone()).await, "first");
    assert!(take_stall_reports(&node).is_empty(), "one expired and one was added, so custody stayed full");
    assert_eq!(node.streams.custody_len(), 64);

    assert_eq!(node.take(&new_mail).await, "taken");
    assert_eq!(take_stall_reports(&node), [StallReport { stall: CustodyStall::Over, mails_held: 63 }]);
}

#[tokio::test]
async fn a_record_with_full_custody_is_within_the_size_limit() {
    let node = TestNode::with_full_custody().await;
    run_until_idle().await;
    // Each closed batch lists its records with their sizes.
    let largest_per_batch = node.take_commit_events().into_iter().filter_map(|event| match event {
        RecordedCommitEvent::Closed { records, .. } => records.iter().filter_map(|(_, bytes)| *bytes).max(),
        _ => None,
    });
    let largest_bytes = largest_per_batch.max().unwrap() as usize;
    // The record must at least hold the 64 digests of 32 bytes.
    assert!(largest_bytes <= RECEIVER_RECORD_MAX_BYTES && largest_bytes > 64 * 32, "{largest_bytes}");
}

#[tokio::test]
async fn a_new_stream_from_mail_is_limited_by_the_inbox_share() {
    // The inbox may open two streams. The limits for connections play no part.
    let slots = SlotLimits { slots: 2, floor: 2, pool: 1, inbox: 2, self_share: 2 };
    let node = TestNode::start_with(StreamsConfig { slots, ..fixtures::config(Bugs::NONE) }).await;
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "first");
    assert_eq!(node.deliver(mail(DAVE, 0)).await, "first");
    assert_eq!(node.deliver(mail(BOB, 0)).await, "stream-capacity-exceeded");
    assert_eq!(node.streams.custody_len(), 2, "what is refused is not in custody");
    assert_eq!(
        node.verdict_via(Introducer::Own, mail(BOB, 0)).await,
        "first",
        "signalling has its own share"
    );
}
