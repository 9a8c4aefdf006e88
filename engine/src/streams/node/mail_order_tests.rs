//! Tests that a drain pass loses no mail by the order in which it admits it.

use super::{Application, Mail, Node};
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
use crate::streams::{Streams, StreamsConfig, Tuning};
use crate::units::WallMs;
use bytes::Bytes;
use std::sync::{Arc, Mutex};

/// Admitting this sequence makes sequence 0 stale.
const FAR: u64 = 32;

const AHEAD: WallMs = NOW.plus_ms(CLOCK_TOLERANCE_MS + 1);

#[derive(Default)]
struct Dispatched(Mutex<Vec<u64>>);

impl Application<()> for Dispatched {
    async fn dispatch(&self, (): &(), mail: &Verified, _: VerdictKind) {
        locked(&self.0).push(mail.transaction().sequence.0);
    }
}

async fn boot(machine: &Arc<TestMachine>, quota: Option<QuotaConfig>) -> Node {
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

fn mail(sequence: u64) -> Mail<()> {
    held_mail(&signer(1, 2), sequence, NOW, NETWORK)
}

fn other_mail(sequence: u64) -> Mail<()> {
    held_mail(&signer(7, 8), sequence, NOW, NETWORK)
}

/// Returns the sequences that one pass dispatches.
async fn drain(node: &Node, inbox: impl IntoIterator<Item = Mail<()>>) -> Vec<u64> {
    let dispatched = Dispatched::default();
    node.drain_inbox(Vec::from_iter(inbox), &dispatched, |()| panic!("mail is discarded")).await;
    dispatched.0.into_inner().unwrap()
}

#[tokio::test]
async fn each_stream_is_admitted_in_order_and_keeps_its_turns() {
    let node = boot(&TestMachine::new(), None).await;
    assert_eq!(drain(&node, [mail(FAR), other_mail(99), mail(0)]).await, [0, 99, FAR]);
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_is_tried_again_at_the_next_turn_of_its_stream() {
    let machine = TestMachine::new();
    let node = boot(&machine, None).await;
    machine.fail("write", "", DiskErrorKind::NoSpace);
    assert_eq!(drain(&node, [mail(0), other_mail(99), mail(FAR)]).await, [99, 0, FAR]);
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
    let tuning = Tuning { custody_entries: 256.try_into().unwrap(), ..Tuning::default() };
    let machine = TestMachine::new();
    machine.set_wall(NOW);
    let streams = Streams::open_tuned(&machine.host(), DiskPath::new("data/store"), config, tuning).await;
    let node = Node::new(streams.unwrap(), receiver);
    assert_eq!(drain(&node, (0..=64).map(mail).chain([other_mail(99)])).await.last(), Some(&99));
}

#[tokio::test]
async fn mail_that_is_held_ahead_may_hold_up_as_much_mail_unless_it_is_forged() {
    let machine = TestMachine::new();
    let node = boot(&machine, None).await;
    let inbox = |network| [held_mail(&signer(1, 2), 0, AHEAD, network), mail(FAR)];
    assert!(drain(&node, inbox(NETWORK)).await.is_empty());
    machine.set_wall(AHEAD);
    assert_eq!(drain(&node, inbox(NETWORK)).await, [0, FAR]);

    let node = boot(&TestMachine::new(), None).await;
    assert_eq!(drain(&node, inbox(NetworkId(!NETWORK.0))).await, [FAR]);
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
