//! Tests that no clock makes a node admit a transaction of a retired stream again, and of what that costs.

use super::{DAVE, NO_FILES, SHORT_MS, after_spent, record_of, short_lived, with_lifetime};
use crate::bugs::Bugs;
use crate::host::disk::DiskErrorKind;
use crate::identity::delegation::Signer;
use crate::store::frame;
use crate::store::name::record_path;
use crate::store::watermark::WATERMARK_PREFIX;
use crate::streams::engine::tests::{
    ALICE, BOB, CONTENT, DEFAULT_INTRODUCER, TestNode, outcome_id, run_until_idle, signer_of, store_root,
};
use crate::streams::fixtures::{CRYPTO, NETWORK, NOW, receiver, sign};
use crate::streams::key::Class;
use crate::streams::payload::Payload;
use crate::streams::record::Introducer;
use crate::streams::transaction::{LIFETIME_MAX_MS, Transaction};
use crate::streams::verify::Verifier;
use crate::streams::{Arrival, spent};
use crate::units::WallMs;
use futures_util::FutureExt;
use std::num::NonZeroU64;

const HOUR_MS: u64 = 3_600_000;

fn issued_at(origin: &Signer, sequence: u64, issued: WallMs) -> Transaction {
    sign(origin, receiver().account(), Class::Control, sequence, CONTENT, (issued, SHORT_MS))
}

impl TestNode {
    /// Sets the clock to the transaction's issue time, and admits it.
    async fn verdict_when_issued(&self, transaction: &Transaction) -> &'static str {
        self.set_wall_clock(transaction.issued);
        let payload = Payload::sign(transaction.clone(), &receiver(), NETWORK, CRYPTO);
        let verified =
            Verifier::new(NETWORK, CRYPTO, Bugs::NONE).verify(payload, transaction.issued).unwrap();
        let arrival = Arrival { introducer: DEFAULT_INTRODUCER, link: None, witness: &receiver() };
        outcome_id(self.streams.admit(&verified, arrival).await)
    }

    /// Signs the node's next transaction to itself.
    async fn own_transaction(&self, issued: WallMs) -> Transaction {
        let reserving =
            self.streams.reserve(&receiver(), receiver().account(), Class::Control, NonZeroU64::MIN);
        issued_at(&receiver(), reserving.await.unwrap().first.0, issued)
    }

    /// Sets the clock, and retires the spent streams with an admission that is refused.
    async fn retire_at(&self, now: WallMs) {
        self.set_wall_clock(now);
        assert_eq!(self.verdict(short_lived(DAVE, 0)).await, "spent");
        run_until_idle().await;
    }

    fn watermark_files(&self) -> Vec<String> {
        let mut names = self.machine.file_names(&store_root());
        names.retain(|name| name.starts_with(WATERMARK_PREFIX));
        names
    }
}

async fn after_admitting(transaction: &Transaction) -> TestNode {
    let node = TestNode::start().await;
    assert_eq!(node.verdict_when_issued(transaction).await, "first");
    run_until_idle().await;
    node
}

#[tokio::test]
async fn a_retired_transaction_is_refused_after_the_clock_is_set_back() {
    let original = short_lived(ALICE, 5);
    let mut node = after_admitting(&original).await;
    node.retire_at(after_spent(1)).await;
    assert_eq!(node.files_of(&original), NO_FILES);
    assert_eq!(node.verdict_when_issued(&original).await, "forgotten");
    node.restart().await;
    assert_eq!(node.verdict_when_issued(&original).await, "forgotten");

    // The new window has an empty slot for the original's sequence.
    assert_eq!(node.verdict_when_issued(&issued_at(&signer_of(ALICE), 6, NOW.plus_ms(1))).await, "first");
    assert_eq!(node.verdict_when_issued(&original).await, "forgotten");
    assert_eq!(node.watermark_files().len(), 1);
}

#[tokio::test]
async fn no_crash_or_error_separates_a_stream_that_starts_again_from_the_watermark() {
    let original = short_lived(ALICE, 5);
    let next = issued_at(&signer_of(ALICE), 6, after_spent(1));
    for failing in [None, Some("create"), Some("rename"), Some("flush directory")] {
        for crash_point in 1..=20 {
            let mut node = after_admitting(&original).await;
            failing.inspect(|operation| node.fail_next_disk_operation(operation));
            node.machine.hang_after(crash_point);
            for _ in 0..2 {
                node.verdict_when_issued(&next).now_or_never();
                run_until_idle().await;
            }
            node.clear_disk_failures();
            node.restart().await;
            let verdict = node.verdict_when_issued(&original).await;
            assert!(["replay", "forgotten"].contains(&verdict), "{failing:?} at {crash_point}: {verdict}");
        }
    }
}

#[tokio::test]
async fn a_stream_that_is_retired_in_its_first_batch_raises_the_watermark() {
    let original = short_lived(ALICE, 5);
    let mut node = TestNode::start().await;
    let admitting = node.admit(original.clone());
    node.retire_at(after_spent(1)).await;
    assert_eq!(outcome_id(admitting.await), "first");
    node.restart().await;
    assert_eq!(node.verdict_when_issued(&original).await, "forgotten");
}

#[tokio::test]
async fn a_correct_clock_admits_mail_that_is_older_than_a_retired_stream() {
    let mail = sign(&signer_of(BOB), receiver().account(), Class::Application, 0, CONTENT, (NOW, SHORT_MS));
    let later = issued_at(&signer_of(ALICE), 5, NOW.plus_ms(1));
    let node = after_admitting(&later).await;
    node.retire_at(spent(&later).plus_ms(1)).await;
    assert_eq!(node.files_of(&later), NO_FILES);
    assert_eq!(node.verdict_via(Introducer::Inbox, mail).await, "first");
}

#[tokio::test]
async fn a_corrected_clock_admits_whatever_was_issued_after_the_forgotten_transactions() {
    let long_lived = with_lifetime(ALICE, 5, LIFETIME_MAX_MS);
    let mut node = after_admitting(&long_lived).await;
    // The issue time must come from the record.
    node.restart().await;
    node.retire_at(NOW.plus_ms(1_000 * HOUR_MS)).await;
    assert_eq!(node.verdict_when_issued(&issued_at(&signer_of(BOB), 0, NOW)).await, "forgotten");
    assert_eq!(node.verdict_when_issued(&issued_at(&signer_of(BOB), 1, NOW.plus_ms(1))).await, "first");
}

#[tokio::test]
async fn transactions_to_itself_under_a_wrong_clock_block_no_new_ones() {
    for restarts in [false, true] {
        let mut node = TestNode::start().await;
        let while_ahead = node.own_transaction(NOW.plus_ms(HOUR_MS)).await;
        assert_eq!(node.verdict_when_issued(&while_ahead).await, "first");
        node.retire_at(spent(&while_ahead).plus_ms(1)).await;
        if restarts {
            node.restart().await;
        }
        assert_eq!(node.verdict_when_issued(&short_lived(ALICE, 0)).await, "first");
        assert_eq!(node.verdict_when_issued(&node.own_transaction(NOW).await).await, "first");
        assert_eq!(node.verdict_when_issued(&while_ahead).await, "forgotten");
    }
}

#[tokio::test]
async fn clearing_the_watermark_ends_the_refusals_after_all_clocks_were_ahead() {
    let while_ahead = issued_at(&signer_of(ALICE), 0, NOW.plus_ms(HOUR_MS));
    let mut node = after_admitting(&while_ahead).await;
    node.retire_at(spent(&while_ahead).plus_ms(1)).await;
    node.set_wall_clock(NOW);
    let error = node.admit(short_lived(BOB, 0)).await.unwrap_err();
    assert!(error.to_string().contains("store clear DIR watermark"), "{error}");

    node.machine.crash();
    let host = node.machine.host();
    let notes = store_root().join("forgotten.notes.txt");
    host.close(host.create(&notes).await.unwrap());
    crate::store::inspect::clear_watermark(&host, &store_root()).await.unwrap();
    host.remove(&notes).await.expect("a file that is no watermark stays");
    node.restart().await;
    assert_eq!(node.verdict(short_lived(BOB, 0)).await, "first");
}

#[tokio::test]
async fn a_full_disk_gets_its_first_watermark_without_a_new_file() {
    let original = short_lived(ALICE, 5);
    let mut node = after_admitting(&original).await;
    for _ in 0..10 {
        node.machine.fail("create", WATERMARK_PREFIX, DiskErrorKind::NoSpace);
    }
    node.retire_at(after_spent(1)).await;
    assert_eq!(node.files_of(&original), NO_FILES);
    node.restart().await;
    assert_eq!(node.verdict_when_issued(&original).await, "forgotten");
}

#[tokio::test]
async fn a_record_without_an_issue_time_is_covered_up_to_its_expiry() {
    let original = short_lived(ALICE, 5);
    let mut node = after_admitting(&original).await;
    let path = record_path(&store_root(), record_of(&original));
    let frame::Frame { header, mut record } = frame::decode(&node.machine.content(&path).unwrap()).unwrap();
    record.value.truncate(record.value.len() - postcard::to_vec(&NOW).unwrap().len());
    node.machine.put(&path, &frame::encode(header.generation, header.durable, &record));
    node.restart().await;
    assert_eq!(node.verdict_when_issued(&original).await, "replay");

    node.retire_at(after_spent(1)).await;
    let expiring_at_once =
        |issued| sign(&signer_of(BOB), receiver().account(), Class::Control, 0, CONTENT, (issued, 0));
    assert_eq!(node.verdict_when_issued(&expiring_at_once(original.expires())).await, "forgotten");
    assert_eq!(node.verdict_when_issued(&expiring_at_once(original.expires().plus_ms(1))).await, "first");
}
