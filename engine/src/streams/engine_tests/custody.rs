//! Tests of custody: adding, redelivering, taking and expiring mail, also across failed batches and crashes.
//!
//! Mail that is admitted from the relay inbox stays in custody, and is dispatched again whenever it is
//! redelivered, until the application takes it or it is spent. Custody holds 64 mails.
//!
//! `deliver` admits a transaction as mail, `verdict` admits it as if it came over a connection, and `take`
//! removes it from custody. Each waits and returns the id of its result. `mail(origin, sequence)` signs a
//! message, and `spent(&mail)` is the last instant at which a copy of it can be valid.
//!
//! `run_until_idle` lets the node finish its writes. The result "persistence" means that the batch failed.
//! `state_digest` is a hash of the tables in memory, and `charges` counts the streams of each introducer.

use super::*;
use crate::streams::TakeError;
use crate::streams::events::CustodyStall;
use crate::streams::fixtures::{NOW, sign};
use crate::streams::quota::{LaneQuota, QuotaConfig};
use crate::streams::record::{CUSTODY_MAX_ENTRIES, RECEIVER_RECORD_MAX_BYTES};
use crate::streams::slots::SlotLimits;

const INBOX: Introducer = Introducer::Inbox;
const CONNECTION: Introducer = DEFAULT_INTRODUCER;

/// A third origin besides Alice and Bob.
const DAVE: u8 = 2;

const SHORT_MS: u64 = 1_000;
const MEDIUM_MS: u64 = 2_000;
const LONG_MS: u64 = 9_000;

/// An application message with the default lifetime.
fn mail(origin: u8, sequence: u64) -> Transaction {
    transaction_from(origin, sequence)
}

fn mail_with_lifetime(origin: u8, sequence: u64, lifetime_ms: u64) -> Transaction {
    sign(&signer_of(origin), receiver().account(), Class::Application, sequence, CONTENT, (NOW, lifetime_ms))
}

/// Has the same stream and sequence as [`mail`], but another digest.
fn conflicting_mail(origin: u8, sequence: u64) -> Transaction {
    let other_content = 9;
    transaction(&signer_of(origin), sequence, other_content)
}

impl TestNode {
    async fn deliver(&self, mail: Transaction) -> &'static str {
        self.verdict_via(INBOX, mail).await
    }

    /// Removes the mail from custody in memory. The future completes once that is durable.
    fn start_take(&self, mail: &Transaction) -> crate::streams::Taking {
        self.streams.taken(&stream_of(mail), mail.sequence, &mail.digest())
    }

    async fn take(&self, mail: &Transaction) -> &'static str {
        take_outcome_id(self.start_take(mail).await)
    }

    /// Starts a node whose custody is filled by 64 deliveries from one origin.
    async fn with_full_custody() -> Self {
        let node = TestNode::start().await;
        for sequence in 0..CUSTODY_MAX_ENTRIES as u64 {
            assert!(["first", "advance"].contains(&node.deliver(mail(ALICE, sequence)).await));
        }
        node
    }
}

fn take_outcome_id(result: Result<(), TakeError>) -> &'static str {
    result.map_or_else(|error| error.id(), |()| "taken")
}

#[tokio::test]
async fn mail_is_delivered_again_until_it_is_taken_and_never_after() {
    let node = TestNode::start().await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "first");
    for _ in 0..3 {
        assert_eq!(node.deliver(mail(ALICE, 5)).await, "redelivered");
    }
    assert_eq!(node.take(&mail(ALICE, 5)).await, "taken");
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "replay");
    assert_eq!(node.take(&mail(ALICE, 5)).await, "not-in-custody");
    let counters = node.streams.counters();
    let custody = counters.custody;
    // `taken_in` counts mail that entered custody, and `taken` mail that the application took.
    assert_eq!((custody.taken_in, custody.redelivered), (1, 3));
    assert_eq!((custody.taken, custody.not_in_custody), (1, 1));
    assert_eq!((counters.replay, node.streams.custody_len()), (1, 0));
}

#[tokio::test]
async fn only_inbox_deliveries_enter_custody_or_are_redelivered() {
    let node = TestNode::start().await;
    assert_eq!(node.verdict_via(CONNECTION, mail(ALICE, 5)).await, "first");
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "replay", "it came over a connection first");
    assert_eq!(node.take(&mail(ALICE, 5)).await, "not-in-custody");
    assert_eq!(node.deliver(mail(ALICE, 6)).await, "advance");
    for other in [CONNECTION, Introducer::Own] {
        assert_eq!(node.verdict_via(other, mail(ALICE, 6)).await, "replay", "{other}");
    }
    let fork = conflicting_mail(ALICE, 6);
    assert_eq!(node.deliver(fork).await, "fork", "another digest is not in custody");
    assert_eq!(node.deliver(mail(ALICE, 6)).await, "redelivered");
    assert_eq!(node.streams_charged_to(INBOX), 0, "the stream stays charged to its introducer");
}

#[tokio::test]
async fn a_redelivery_bypasses_window_and_quota_and_changes_nothing() {
    let limits = LaneQuota { messages_per_s: 1, message_burst: 40, ..LaneQuota::DEFAULT };
    let quota = Some(QuotaConfig::new([limits; 4]).unwrap());
    let config = StreamsConfig { quota, ..fixtures::config(Bugs::NONE) };
    let node = TestNode::start_with(config).await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "first");
    // These 38 messages move the window past the mail. Together with the mail, they use 39 messages of the
    // burst of 40.
    for sequence in 6..44 {
        assert_eq!(node.verdict(mail(ALICE, sequence)).await, "advance");
    }
    assert_eq!(node.verdict(mail(ALICE, 5)).await, "stale", "the window has passed it");
    run_until_idle().await;
    let digest = node.streams.state_digest();
    let charges = node.streams.charges();
    let quotas = node.streams.quota_records();
    node.take_disk_log();
    for _ in 0..3 {
        assert_eq!(node.deliver(mail(ALICE, 5)).await, "redelivered");
    }
    run_until_idle().await;
    assert!(node.take_disk_log().is_empty(), "nothing is written");
    assert_eq!((node.streams.state_digest(), node.streams.charges()), (digest, charges));
    assert_eq!(node.streams.quota_records(), quotas, "no quota is used");
    // The redeliveries have left the last message of the burst, so exactly one more is admitted.
    assert_eq!(node.verdict(mail(ALICE, 44)).await, "advance");
    assert_eq!(node.verdict(mail(ALICE, 45)).await, "message-rate-exhausted");
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "redelivered", "although the quota is exhausted");
}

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
    assert_eq!(node.deliver(mail(DAVE, 0)).await, "relay-custody-full", "from every origin");
    assert_eq!((node.streams.state_digest(), node.streams.charges()), (digest, charges));
    assert_eq!(node.streams.counters().custody.refused_full, 2);
    assert_eq!(node.deliver(mail(ALICE, 0)).await, "redelivered", "below the window, and custody is full");
    let fork = conflicting_mail(ALICE, 63);
    assert_eq!(node.deliver(fork).await, "relay-custody-full", "checked before the window");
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

#[tokio::test]
async fn an_entry_expires_after_its_last_instant_and_not_at_it() {
    let node = TestNode::start().await;
    let short_lived = mail_with_lifetime(ALICE, 1, SHORT_MS);
    let long_lived = mail_with_lifetime(ALICE, 2, MEDIUM_MS);
    assert_eq!(node.deliver(short_lived.clone()).await, "first");
    assert_eq!(node.deliver(long_lived.clone()).await, "advance");
    node.set_wall_clock(spent(&short_lived));
    assert_eq!(node.deliver(short_lived.clone()).await, "redelivered");
    node.set_wall_clock(spent(&short_lived).plus_ms(1));
    assert_eq!(node.take(&short_lived).await, "not-in-custody", "a take also expires entries");
    assert_eq!(node.deliver(short_lived).await, "spent");
    assert_eq!(node.deliver(long_lived.clone()).await, "redelivered");
    assert_eq!((node.streams.custody_len(), node.streams.counters().custody.expired), (1, 1));
    node.set_wall_clock(spent(&long_lived).plus_ms(1));
    assert_eq!(node.deliver(long_lived).await, "spent");
    assert_eq!((node.streams.custody_len(), node.stream_count(Table::Receiver)), (0, 0));
}

#[tokio::test]
async fn full_custody_is_reported_and_admits_mail_again_once_its_earliest_entry_is_spent() {
    let node = TestNode::start().await;
    // Fill custody. Mail 9 is spent first.
    for sequence in 0..64 {
        let lifetime_ms = if sequence == 9 { SHORT_MS } else { MEDIUM_MS };
        assert!(
            ["first", "advance"]
                .contains(&node.deliver(mail_with_lifetime(ALICE, sequence, lifetime_ms)).await)
        );
    }
    let until = spent(&mail_with_lifetime(ALICE, 9, SHORT_MS));
    // Returns each report that custody became full, refused mail or has room again (`Over`), with the number
    // of mails in custody after it.
    let take_stall_events = |node: &TestNode| -> Vec<(CustodyStall, u32)> {
        let reports = node.take_events().into_iter();
        reports
            .filter_map(|event| match event {
                EngineEvent::CustodyStall { stall, held, .. } => Some((stall, held)),
                _ => None,
            })
            .collect()
    };
    assert_eq!(take_stall_events(&node), vec![(CustodyStall::Full { until }, 64)]);
    node.set_wall_clock(until);
    assert_eq!(node.deliver(mail_with_lifetime(DAVE, 0, LONG_MS)).await, "relay-custody-full");
    assert_eq!(take_stall_events(&node), vec![(CustodyStall::Refused { until }, 64)]);
    node.set_wall_clock(until.plus_ms(1));
    assert_eq!(node.deliver(mail_with_lifetime(DAVE, 0, LONG_MS)).await, "first");
    assert_eq!(take_stall_events(&node), vec![], "one expired and one was added, so it stayed full");
    assert_eq!(node.streams.custody_len(), 64);
    assert_eq!(node.take(&mail_with_lifetime(DAVE, 0, LONG_MS)).await, "taken");
    assert_eq!(take_stall_events(&node), vec![(CustodyStall::Over, 63)]);
}

#[tokio::test]
async fn a_restart_restores_custody_from_the_records() {
    let mut node = TestNode::with_full_custody().await;
    assert_eq!(node.take(&mail(ALICE, 3)).await, "taken");
    node.restart().await;
    assert_eq!(node.streams.custody_len(), 63);
    // The window covers sequences 32 to 63. Mail 3 is below it, so it is refused as stale and not as a
    // replay. If the restart had put it back into custody, it would be redelivered.
    assert_eq!(node.deliver(mail(ALICE, 3)).await, "stale", "taken mail is not restored");
    assert_eq!(node.deliver(mail(ALICE, 63)).await, "redelivered");
    assert_eq!(node.deliver(mail(ALICE, 64)).await, "advance");
    assert_eq!(node.deliver(mail(ALICE, 65)).await, "relay-custody-full");
}

#[tokio::test]
async fn an_expired_entry_leaves_its_record_at_the_next_write() {
    let mut node = TestNode::start().await;
    let short_lived = mail_with_lifetime(ALICE, 1, SHORT_MS);
    assert_eq!(node.deliver(short_lived.clone()).await, "first");
    // This keeps the stream from being retired when the mail expires.
    assert_eq!(node.verdict_via(CONNECTION, mail_with_lifetime(ALICE, 2, LONG_MS)).await, "advance");
    node.set_wall_clock(spent(&short_lived).plus_ms(1));
    let other_origin = 9;
    assert_eq!(node.verdict(mail(other_origin, 1)).await, "first", "any admission expires entries");
    assert_eq!(node.streams.custody_len(), 0);
    node.restart().await;
    assert_eq!(node.streams.custody_len(), 1, "the record was not written since");
    assert_eq!(node.verdict(mail_with_lifetime(ALICE, 3, LONG_MS)).await, "advance");
    assert_eq!(node.streams.custody_len(), 0);
    node.restart().await;
    assert_eq!(node.streams.custody_len(), 0);
}

#[tokio::test]
async fn a_drain_pass_that_reads_no_mail_leaves_custody_unchanged() {
    let mut node = TestNode::start().await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "first");
    // Report a pass over the relay inbox that found nothing.
    node.streams.drained(&[]);
    run_until_idle().await;
    assert_eq!(node.streams.custody_len(), 1);
    node.restart().await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "redelivered");
}

#[tokio::test]
async fn a_take_returns_only_when_its_batch_is_durable() {
    let node = TestNode::start().await;
    assert_eq!(node.deliver(mail(ALICE, 5)).await, "first");
    run_until_idle().await;
    node.block_commits();
    let mut taking = node.start_take(&mail(ALICE, 5));
    let mut second_take = node.start_take(&mail(ALICE, 5));
    let mut delivered = node.admit_via(INBOX, mail(ALICE, 5));
    run_until_idle().await;
    assert!((&mut taking).now_or_never().is_none());
    assert!((&mut second_take).now_or_never().is_none(), "a refusal waits too");
    assert!((&mut delivered).now_or_never().is_none());
    node.unblock_commits();
    assert_eq!(
        (take_outcome_id(taking.await), take_outcome_id(second_take.await)),
        ("taken", "not-in-custody")
    );
    assert_eq!(outcome_id(delivered.await), "replay");
}

#[tokio::test]
async fn a_redelivery_waits_for_the_batch_that_admitted_it() {
    let node = TestNode::start().await;
    node.block_commits();
    let first = node.admit_via(INBOX, mail(ALICE, 5));
    let mut again = node.admit_via(INBOX, mail(ALICE, 5));
    run_until_idle().await;
    assert!((&mut again).now_or_never().is_none());
    node.unblock_commits();
    assert_eq!((outcome_id(first.await), outcome_id(again.await)), ("first", "redelivered"));
}

#[tokio::test]
async fn a_failed_batch_undoes_all_custody_changes() {
    for operation in ["create", "write", "flush", "rename", "flush directory"] {
        let mut node = TestNode::start().await;
        // Put six mails into custody: five from Alice, and a short-lived one from Dave.
        let short_lived = mail_with_lifetime(DAVE, 1, SHORT_MS);
        for sequence in 0..5 {
            assert!(["first", "advance"].contains(&node.deliver(mail(ALICE, sequence)).await));
        }
        assert_eq!(node.deliver(short_lived.clone()).await, "first");
        run_until_idle().await;
        let digest = node.streams.state_digest();
        let before = node.streams.counters().custody;

        // Make every kind of custody change while the next batch is set to fail. Dave's mail expires, and two
        // of Alice's mails are taken. New mail arrives for Alice's existing stream and for Bob's new one, and
        // Bob's mail is then redelivered.
        node.set_wall_clock(spent(&short_lived).plus_ms(1));
        node.fail_next_disk_operation(operation);
        let takes = [node.start_take(&mail(ALICE, 2)), node.start_take(&mail(ALICE, 0))];
        let admissions = [mail(ALICE, 9), mail(BOB, 0), mail(BOB, 0)].map(|mail| node.admit_via(INBOX, mail));
        for taking in takes {
            assert_eq!(take_outcome_id(taking.await), "persistence", "{operation}");
        }
        for admitting in admissions {
            assert_eq!(outcome_id(admitting.await), "persistence", "{operation}");
        }
        assert_eq!(node.streams.state_digest(), digest, "{operation}: memory is as it was");
        let after = node.streams.counters().custody;
        assert_eq!(after.taken_in, before.taken_in, "{operation}: the new mail is not counted");
        assert_eq!(after.taken, 0, "{operation}: the takes are not counted");
        assert_eq!(after.expired, 0, "{operation}: the expiry is not counted");

        // Set the clock back, or the next delivery would expire Dave's mail again. The expired mail and the
        // taken mail must be back in custody, and the two mails that failed must be admitted as new.
        node.set_wall_clock(WallMs(0));
        assert_eq!(node.deliver(short_lived.clone()).await, "redelivered", "{operation}");
        assert_eq!(node.deliver(mail(ALICE, 2)).await, "redelivered", "{operation}");
        assert_eq!(node.deliver(mail(ALICE, 9)).await, "advance", "{operation}");
        assert_eq!(node.deliver(mail(BOB, 0)).await, "first", "{operation}");
        run_until_idle().await;
        // The six original mails and the two that were just added.
        let before_restart = node.streams.custody_len();
        node.restart().await;
        assert_eq!((node.streams.custody_len(), before_restart), (8, 8), "{operation}");
    }
}

#[tokio::test]
async fn a_crash_at_any_point_of_a_take_hands_mail_over_at_most_once() {
    let prepared_node = async || {
        let node = TestNode::start().await;
        assert_eq!(node.deliver(mail(ALICE, 5)).await, "first");
        assert_eq!(node.deliver(mail(ALICE, 6)).await, "advance");
        run_until_idle().await;
        node
    };
    // Count the disk operations of a run without a crash.
    let operation_count = {
        let node = prepared_node().await;
        node.take_disk_log();
        assert_eq!(node.take(&mail(ALICE, 5)).await, "taken");
        run_until_idle().await;
        u32::try_from(node.take_disk_log().len()).unwrap()
    };
    assert!(operation_count >= 5, "create, write, flush, rename, flush directory");
    let mut crashes_that_kept_custody = 0;
    // The last crash point is beyond the last operation, so that the take completes first.
    for crash_point in 1..=operation_count + 1 {
        let mut node = prepared_node().await;
        // The disk stops after this many operations, and the restart then crashes the node.
        node.machine.hang_after(crash_point);
        let taking = node.start_take(&mail(ALICE, 5));
        run_until_idle().await;
        let result_before_crash = taking.now_or_never().map(take_outcome_id);
        node.restart().await;
        assert!(node.streams.unrestorable().is_empty(), "crash point {crash_point}");
        let after_restart = node.deliver(mail(ALICE, 5)).await;
        // A take that has returned must survive the crash. One that has not returned may have become durable
        // or not.
        match result_before_crash {
            Some(result) => {
                assert_eq!((result, after_restart), ("taken", "replay"), "crash point {crash_point}")
            }
            None => assert!(
                ["replay", "redelivered"].contains(&after_restart),
                "crash point {crash_point}: {after_restart}"
            ),
        }
        if after_restart == "redelivered" {
            crashes_that_kept_custody += 1;
            assert_eq!(node.take(&mail(ALICE, 5)).await, "taken", "crash point {crash_point}");
        }
        assert_eq!(node.take(&mail(ALICE, 5)).await, "not-in-custody", "crash point {crash_point}");
        assert_eq!(
            node.deliver(mail(ALICE, 6)).await,
            "redelivered",
            "crash point {crash_point}: others stay"
        );
    }
    let operations_before_rename = ["create", "write", "flush"].len();
    assert!(
        crashes_that_kept_custody >= operations_before_rename,
        "before the rename the mail is still in custody"
    );
}

#[tokio::test]
async fn a_crash_at_any_point_of_an_inbox_admission_leaves_the_mail_deliverable() {
    for is_new_stream in [true, false] {
        let prepared_node = async || {
            let node = TestNode::start().await;
            if !is_new_stream {
                assert_eq!(node.deliver(mail(ALICE, 4)).await, "first");
            }
            run_until_idle().await;
            node
        };
        // Count the disk operations of a run without a crash.
        let operation_count = {
            let node = prepared_node().await;
            node.take_disk_log();
            assert!(["first", "advance"].contains(&node.deliver(mail(ALICE, 5)).await));
            run_until_idle().await;
            u32::try_from(node.take_disk_log().len()).unwrap()
        };
        for crash_point in 1..=operation_count + 1 {
            let mut node = prepared_node().await;
            // The disk stops after this many operations, and the restart then crashes the node.
            node.machine.hang_after(crash_point);
            let admitting = node.admit_via(INBOX, mail(ALICE, 5));
            run_until_idle().await;
            let result_before_crash = admitting.now_or_never().map(outcome_id);
            node.restart().await;
            assert!(node.streams.unrestorable().is_empty(), "crash point {crash_point}");
            let after_restart = node.deliver(mail(ALICE, 5)).await;
            // If the admission has returned, the mail must be in custody. Otherwise the crash may have undone
            // the admission, and the mail is then admitted as new. It must never be refused.
            let expected: &[&str] = match result_before_crash {
                Some(_) => &["redelivered"],
                None => &["redelivered", "first", "advance"],
            };
            assert!(
                expected.contains(&after_restart),
                "crash point {crash_point}: {after_restart} after {result_before_crash:?}"
            );
            assert_eq!(node.take(&mail(ALICE, 5)).await, "taken", "crash point {crash_point}");
            assert_eq!(node.deliver(mail(ALICE, 5)).await, "replay", "crash point {crash_point}");
        }
    }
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

#[cfg(feature = "bugs")]
mod injected_bugs {
    use super::*;

    async fn start_with_bug(bug: Bug) -> TestNode {
        TestNode::start_with(fixtures::config(Bugs::NONE.with(bug))).await
    }

    #[tokio::test]
    async fn custody_needs_replay_loses_mail_that_fell_below_the_window() {
        let node = start_with_bug(Bug::CustodyNeedsReplay).await;
        assert_eq!(node.deliver(mail(ALICE, 0)).await, "first");
        assert_eq!(node.deliver(mail(ALICE, 0)).await, "redelivered");
        // Move the window of 32 sequences past mail 0. A correct node would still redeliver it.
        assert_eq!(node.deliver(mail(ALICE, 40)).await, "advance");
        assert_eq!(node.deliver(mail(ALICE, 0)).await, "stale");
    }

    #[tokio::test]
    async fn without_custody_a_redelivery_is_a_replay() {
        let node = start_with_bug(Bug::NoCustody).await;
        assert_eq!(node.deliver(mail(ALICE, 0)).await, "first");
        assert_eq!((node.deliver(mail(ALICE, 0)).await, node.streams.custody_len()), ("replay", 0));
    }

    #[tokio::test]
    async fn custody_dropped_by_an_empty_drain_pass_is_gone_after_a_restart_too() {
        let mut node = start_with_bug(Bug::CustodyDroppedOnAbsentCarrier).await;
        assert_eq!(node.deliver(mail(ALICE, 0)).await, "first");
        node.streams.drained(&[]);
        run_until_idle().await;
        assert_eq!(node.deliver(mail(ALICE, 0)).await, "replay");
        node.restart().await;
        assert_eq!(node.deliver(mail(ALICE, 0)).await, "replay");
    }

    #[tokio::test]
    async fn custody_not_undone_redelivers_mail_that_was_never_admitted() {
        let node = start_with_bug(Bug::CustodyNotUndone).await;
        assert_eq!(node.deliver(mail(ALICE, 0)).await, "first");
        node.fail_next_disk_operation("rename");
        assert_eq!(node.deliver(mail(ALICE, 1)).await, "persistence");
        assert_eq!(node.deliver(mail(ALICE, 1)).await, "redelivered");
    }
}
