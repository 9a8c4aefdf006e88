//! Tests that a drain pass loses no mail by the order in which it admits it.

use super::{Application, Mail, Node, Step};
use crate::bugs::Bugs;
use crate::host::disk::{DiskErrorKind, DiskPath};
use crate::host::test_machine::TestMachine;
use crate::identity::delegation::{CLOCK_TOLERANCE_MS, Signer};
use crate::locked;
use crate::streams::fixtures::{self, CRYPTO, NETWORK, NOW, receiver, signer};
use crate::streams::inbox::HeldMail;
use crate::streams::key::NetworkId;
use crate::streams::quota::{LaneQuota, QuotaConfig};
use crate::streams::verify::Verified;
use crate::streams::window::{Digest, VerdictKind};
use crate::streams::{Streams, StreamsConfig};
use crate::units::WallMs;
use bytes::Bytes;
use futures_util::FutureExt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Admitting this sequence makes sequence 0 stale.
const FAR: u64 = 32;

const AHEAD: WallMs = NOW.plus_ms(CLOCK_TOLERANCE_MS + 1);

/// The sequences that a pass has dispatched, and those that admission has refused.
#[derive(Default)]
struct Pass {
    dispatched: Mutex<Vec<u64>>,
    refused: Mutex<Vec<u64>>,
}

impl Application<()> for Pass {
    async fn dispatch(&self, (): &(), mail: &Verified, _: VerdictKind) {
        locked(&self.dispatched).push(mail.transaction().sequence.0);
    }

    fn observe(&self, (): &mut (), step: Step<'_>) {
        if let Step::Answered { message, result: Err(_), .. } = step {
            locked(&self.refused).push(message.transaction().sequence.0);
        }
    }
}

impl Pass {
    async fn run(node: &Node, inbox: impl IntoIterator<Item = Mail<()>>) -> Self {
        let pass = Self::default();
        node.drain_inbox(Vec::from_iter(inbox), &pass, drop).await;
        pass
    }
}

pub(super) async fn boot(machine: &Arc<TestMachine>, quota: Option<QuotaConfig>) -> Node {
    machine.crash();
    machine.set_wall(NOW);
    let config = StreamsConfig { quota, ..fixtures::config(Bugs::NONE) };
    Node::new(Streams::open(&machine.host(), DiskPath::new("data/store"), config).await.unwrap(), receiver)
}

fn held(origin: &Signer, sequence: u64, held: WallMs, network: NetworkId) -> (Digest, Bytes) {
    let message = fixtures::verified(fixtures::transaction(origin, sequence, 0), Bugs::NONE);
    let held = HeldMail::sign(message.payload().clone(), held, &signer(5, 6), network, CRYPTO);
    (*message.digest(), held.encoded().clone())
}

fn held_mail(origin: &Signer, sequence: u64, at: WallMs, network: NetworkId) -> Mail<()> {
    let (digest, bytes) = held(origin, sequence, at, network);
    Mail::new(digest, bytes, ())
}

pub(super) fn mail(sequence: u64) -> Mail<()> {
    held_mail(&signer(1, 2), sequence, NOW, NETWORK)
}

fn mail_ahead(sequence: u64) -> Mail<()> {
    held_mail(&signer(1, 2), sequence, AHEAD, NETWORK)
}

pub(super) fn forged_mail(sequence: u64, at: WallMs) -> Mail<()> {
    held_mail(&signer(1, 2), sequence, at, NetworkId(!NETWORK.0))
}

pub(super) fn other_mail(sequence: u64) -> Mail<()> {
    held_mail(&signer(7, 8), sequence, NOW, NETWORK)
}

/// Returns the sequences that one pass dispatches.
pub(super) async fn drain(node: &Node, inbox: impl IntoIterator<Item = Mail<()>>) -> Vec<u64> {
    let pass = Pass::default();
    node.drain_inbox(Vec::from_iter(inbox), &pass, |()| panic!("mail is discarded")).await;
    pass.dispatched.into_inner().unwrap()
}

#[tokio::test]
async fn each_stream_is_admitted_in_order_and_keeps_its_turns() {
    let node = boot(&TestMachine::new(), None).await;
    assert_eq!(drain(&node, [mail(FAR), other_mail(99), mail(0)]).await, [0, 99, FAR]);
}

#[tokio::test(start_paused = true)]
async fn failed_writes_cost_no_mail_and_keep_its_order() {
    for failures in 1..=4 {
        let machine = TestMachine::new();
        let node = boot(&machine, None).await;
        (0..failures).for_each(|_| machine.fail("write", "", DiskErrorKind::Io));
        assert_eq!(
            drain(&node, (0..64).map(mail)).await.len() + drain(&node, (0..64).map(mail)).await.len(),
            64
        );
    }
    let machine = TestMachine::new();
    let node = boot(&machine, None).await;
    machine.fail("write", "", DiskErrorKind::Io);
    assert_eq!(drain(&node, [mail(0), other_mail(99), mail(FAR)]).await, [0, FAR, 99]);
}

#[tokio::test]
async fn a_full_inbox_takes_two_batches() {
    let machine = TestMachine::new();
    let node = boot(&machine, None).await;
    machine.take_disk_log();
    assert_eq!(drain(&node, (0..64).map(mail)).await, Vec::from_iter(0..64));
    let log = machine.take_disk_log();
    assert_eq!(log.iter().filter(|line| line.starts_with("flush directory")).count(), 2, "{log:?}");
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_group_whose_mail_is_lost_does_not_fill_custody() {
    let node = boot(&TestMachine::new(), None).await;
    assert!(drain(&node, (0..64).map(mail)).now_or_never().is_none());
    let taker = Taker(&node, Mutex::new(0));
    node.drain_inbox((0..10).map(other_mail).collect(), &taker, drop).await;
    assert_eq!(*locked(&taker.1), 10);
}

#[tokio::test(start_paused = true)]
async fn passes_that_never_wait_for_the_disk_still_deliver_mail() {
    let node = boot(&TestMachine::new(), None).await;
    drain(&node, [other_mail(0)]).await;
    let pass = Pass::default();
    for newest in 0..10 {
        assert!(node.drain_inbox((0..=newest).map(mail).collect(), &pass, drop).now_or_never().is_none());
        tokio::time::sleep(Duration::from_secs(1)).await;
        // This pass finishes, but has nothing to dispatch.
        drain(&node, [other_mail(0)]).await;
    }
    assert_eq!(*locked(&pass.dispatched), Vec::from_iter(0..9));
}

/// Never finishes a dispatch, and counts the mail that is admitted.
struct Stuck(Mutex<usize>);

impl Application<()> for Stuck {
    async fn dispatch(&self, (): &(), _: &Verified, _: VerdictKind) {
        std::future::pending().await
    }

    fn observe(&self, (): &mut (), step: Step<'_>) {
        *locked(&self.0) += usize::from(matches!(step, Step::Admitting { .. }));
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_handler_of_a_single_mail_does_not_end_the_grouping() {
    let node = boot(&TestMachine::new(), None).await;
    for inbox in [vec![other_mail(0)], vec![other_mail(1)], (0..10).map(mail).collect()] {
        let mails = inbox.len();
        let stuck = Stuck(Mutex::new(0));
        let pass = node.drain_inbox(inbox, &stuck, drop);
        assert!(tokio::time::timeout(Duration::from_secs(1), pass).await.is_err());
        assert_eq!(*locked(&stuck.0), mails);
    }
}

#[tokio::test(start_paused = true)]
async fn after_two_passes_timed_out_in_their_first_dispatch_the_next_dispatches_at_once() {
    let node = boot(&TestMachine::new(), None).await;
    for expected_admissions in [10, 10, 1] {
        let stuck = Stuck(Mutex::new(0));
        let pass = node.drain_inbox((0..10).map(mail).collect(), &stuck, drop);
        assert!(tokio::time::timeout(Duration::from_secs(1), pass).await.is_err());
        assert_eq!(*locked(&stuck.0), expected_admissions);
    }
}

#[tokio::test]
async fn full_custody_is_delivered_again_whatever_digests_the_carrier_gives() {
    let machine = TestMachine::new();
    drain(&boot(&machine, None).await, (0..64).map(mail)).await;
    let renamed = (0..64).map(|sequence| Mail { digest: [sequence as u8; 32], ..mail(sequence) });
    let node = boot(&machine, None).await;
    assert_eq!(drain(&node, std::iter::once(other_mail(99)).chain(renamed)).await, Vec::from_iter(0..64));
}

#[tokio::test]
async fn a_message_that_is_a_window_ahead_waits_until_the_mail_is_durable() {
    let machine = TestMachine::new();
    let node = boot(&machine, None).await;
    let is_stopped = |origin: &Signer, sequence| {
        node.mail_gate.pass(&fixtures::transaction(origin, sequence, 0), &mut None).now_or_never().is_none()
    };
    let mut pass = Box::pin(drain(&node, [mail(0), mail(1)]));
    assert!((&mut pass).now_or_never().is_none());
    assert!(is_stopped(&signer(1, 2), FAR));
    assert!(!is_stopped(&signer(1, 2), FAR - 1) && !is_stopped(&signer(7, 8), FAR));

    // A cancelled pass opens the gate, and the next one delivers its mail.
    drop(pass);
    assert!(!is_stopped(&signer(1, 2), FAR));
    assert_eq!(drain(&node, [mail(0), mail(1)]).await, [0, 1]);
}

/// Takes each mail as it is dispatched.
struct Taker<'a>(&'a Node, Mutex<usize>);

impl Application<()> for Taker<'_> {
    async fn dispatch(&self, (): &(), mail: &Verified, _: VerdictKind) {
        self.0.take_mail(mail.stream(), mail.transaction().sequence, mail.digest()).await.unwrap();
        *locked(&self.1) += 1;
    }
}

#[tokio::test]
async fn one_pass_delivers_more_than_custody_holds_if_the_application_takes_it() {
    let node = boot(&TestMachine::new(), None).await;
    let taker = Taker(&node, Mutex::new(0));
    node.drain_inbox((0..150).map(mail).collect(), &taker, drop).await;
    assert_eq!(*locked(&taker.1), 150);
}

#[tokio::test]
async fn mail_that_is_held_ahead_holds_up_neither_its_window_nor_more_mail_than_itself() {
    for held in [AHEAD, NOW.plus_ms(9 * 60_000)] {
        for followers in [[1, FAR - 1], [FAR, FAR + 1]] {
            let node = boot(&TestMachine::new(), None).await;
            let ahead = held_mail(&signer(1, 2), 0, held, NETWORK);
            assert_eq!(drain(&node, followers.map(mail).into_iter().chain([ahead])).await, followers);
        }
    }
}

#[tokio::test]
async fn a_delivered_message_that_a_stranger_holds_ahead_holds_up_nothing() {
    let node = boot(&TestMachine::new(), None).await;
    drain(&node, [mail(0)]).await;
    let wrapped = Mail::new([0; 32], held(&signer(1, 2), 0, AHEAD, NETWORK).1, ());
    assert_eq!(drain(&node, [wrapped, mail(FAR)]).await, [FAR]);
}

#[tokio::test]
async fn the_custody_limit_of_one_stream_does_not_pause_the_others() {
    let config = StreamsConfig { quota: None, ..fixtures::config(Bugs::NONE) };
    let machine = TestMachine::new();
    machine.set_wall(NOW);
    let config = StreamsConfig { custody_entries: 256.try_into().unwrap(), ..config };
    let streams = Streams::open(&machine.host(), DiskPath::new("data/store"), config).await;
    let node = Node::new(streams.unwrap(), receiver);
    let pass = Pass::run(&node, (0..128).map(mail).chain([other_mail(999)])).await;
    assert_eq!(locked(&pass.dispatched).last(), Some(&999));
    assert_eq!(*locked(&pass.refused), [64], "the stream is tried once");
}

#[tokio::test]
async fn the_default_quota_admits_a_full_inbox_in_one_pass() {
    let node = boot(&TestMachine::new(), Some(QuotaConfig::DEFAULT)).await;
    assert_eq!(drain(&node, (0..64).map(mail)).await, Vec::from_iter(0..64));
}

#[tokio::test]
async fn a_full_table_of_quotas_holds_up_no_mail() {
    let lane = LaneQuota { bytes_per_s: 1, records: 1, ..LaneQuota::DEFAULT };
    let node = boot(&TestMachine::new(), Some(QuotaConfig::new([lane; 4]).unwrap())).await;
    assert_eq!(drain(&node, [other_mail(99), mail(0), mail(1)]).await, [99, 0, 1]);
}

#[tokio::test]
async fn mail_pays_for_exactly_its_bytes() {
    let mail_bytes = fixtures::transaction(&signer(1, 2), 0, 0).data().len() as u64;
    let lane = LaneQuota { bytes_per_s: 1, byte_burst: 2 * mail_bytes, ..LaneQuota::DEFAULT };
    let node = boot(&TestMachine::new(), Some(QuotaConfig::new([lane; 4]).unwrap())).await;
    let pass = Pass::run(&node, (0..3).map(mail)).await;
    assert_eq!(*locked(&pass.dispatched), [0, 1]);
    assert_eq!(*locked(&pass.refused), [2]);
}

/// Returns the number of mails that arrive if 20 are held ahead, and 64 is ready and has these 20 followers.
async fn arrivals_with_followers(follower: fn(u64) -> Mail<()>) -> usize {
    let machine = TestMachine::new();
    let node = boot(&machine, None).await;
    let inbox = || (0..20).map(mail_ahead).chain([mail(64)]).chain((65..85).map(follower));
    let first = Pass::run(&node, inbox()).await;
    machine.set_wall(AHEAD);
    let second = Pass::run(&node, inbox()).await;
    [first, second].iter().map(|pass| locked(&pass.dispatched).len()).sum()
}

#[tokio::test]
async fn forged_followers_make_no_mail_stale() {
    assert_eq!(arrivals_with_followers(|sequence| forged_mail(sequence, NOW)).await, 21);
    assert_eq!(arrivals_with_followers(|sequence| forged_mail(sequence, AHEAD)).await, 21);
}

#[tokio::test]
async fn followers_that_must_wait_anyway_make_no_mail_stale() {
    assert_eq!(arrivals_with_followers(mail_ahead).await, 41);
}

#[tokio::test]
async fn copies_of_one_follower_count_once() {
    assert_eq!(arrivals_with_followers(|_| mail(65)).await, 22);
}

#[tokio::test]
async fn ready_mail_goes_on_if_it_outnumbers_the_earlier_mail_that_waits() {
    let node = boot(&TestMachine::new(), None).await;
    let inbox = [mail_ahead(0), mail(FAR), mail_ahead(FAR + 1), mail_ahead(FAR + 2), mail(FAR + 3)];
    assert_eq!(drain(&node, inbox).await, [FAR, FAR + 3]);
}

#[tokio::test]
async fn copies_that_a_stranger_holds_ahead_do_not_hold_up_their_originals() {
    let node = boot(&TestMachine::new(), None).await;
    assert_eq!(drain(&node, [mail_ahead(0), mail(0), mail(FAR)]).await, [0, FAR]);
}

#[tokio::test]
async fn a_carrier_cannot_reorder_mail_with_the_digest_of_one_in_custody() {
    let machine = TestMachine::new();
    drain(&boot(&machine, None).await, [mail(0)]).await;
    let node = boot(&machine, None).await;
    let mislabelled = Mail { digest: mail(0).digest, ..mail(FAR + 1) };
    assert!(drain(&node, [mail_ahead(1), mislabelled]).await.is_empty());
}

#[tokio::test]
async fn mail_that_is_held_ahead_may_hold_up_as_much_mail_unless_it_is_forged() {
    let machine = TestMachine::new();
    let node = boot(&machine, None).await;
    assert!(drain(&node, [mail_ahead(0), mail(FAR)]).await.is_empty());
    machine.set_wall(AHEAD);
    assert_eq!(drain(&node, [mail_ahead(0), mail(FAR)]).await, [0, FAR]);

    let node = boot(&TestMachine::new(), None).await;
    assert_eq!(drain(&node, [forged_mail(0, AHEAD), mail(FAR)]).await, [FAR]);
}

#[tokio::test]
async fn mail_that_no_bucket_can_hold_does_not_pause_its_stream() {
    let quota = QuotaConfig::new([LaneQuota { byte_burst: 1, ..LaneQuota::DEFAULT }; 4]).unwrap();
    let node = boot(&TestMachine::new(), Some(quota)).await;
    drain(&node, [mail(0), mail(1)]).await;
    assert_eq!(node.streams().counters().quota.total(), 2, "both are tried");
}

#[tokio::test]
async fn full_custody_does_not_keep_its_own_mail_from_the_application() {
    let machine = TestMachine::new();
    let custody = || (1..=64).map(mail);
    assert_eq!(drain(&boot(&machine, None).await, custody()).await.len(), 64);
    let restarted = boot(&machine, None).await;
    assert_eq!(drain(&restarted, [other_mail(0)].into_iter().chain(custody())).await.len(), 64);
}
